/* "did you mean ...": finds the candidate that is nearest to a word, if it is near enough to be a
 * typing mistake. */
#ifndef MQ_BASE_SUGGESTION_H
#define MQ_BASE_SUGGESTION_H

#define SUGGESTION_WORD_MAX 64

struct suggestion {
    const char *word; /* borrowed */
    const char *best; /* borrowed from the candidates; NULL when nothing is near */
    unsigned distance;
    char text[SUGGESTION_WORD_MAX + 20];
};

void suggestion_init(struct suggestion *s, const char *word);
void suggestion_offer(struct suggestion *s, const char *candidate);
/* The end of a sentence: ", did you mean BEST?", or `otherwise` when nothing is near. It lives as
 * long as s does. */
const char *suggestion_text(struct suggestion *s, const char *otherwise);
/* Counts insertions, deletions, replacements, and swaps of neighbours. SUGGESTION_WORD_MAX when a
 * word is too long. */
unsigned edit_distance(const char *a, const char *b);

#endif
