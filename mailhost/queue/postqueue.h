/* What `postqueue -j` prints, read as it comes: one JSON object a line. Pure.
 *
 * A message may have 50,000 recipients, in a line of 6 MB; as one JSON value it would take 30 MB
 * more. So each recipient is read as soon as it is whole, and the item when its line ends. The
 * parser keeps only what the cluster records, so its memory is bounded.
 *
 * postqueue_input() takes bytes until they end or on_item() returns false. postqueue_end() says
 * whether they ended between two objects. A line that is no such object makes `bad` grow and is
 * skipped: the listing is then not a complete one. Unknown members of an object are ignored. Texts
 * come out as UTF-8 without control characters ('?' stands for others). */
#ifndef MQ_MAILHOST_QUEUE_POSTQUEUE_H
#define MQ_MAILHOST_QUEUE_POSTQUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define POSTQUEUE_ID_MAX         31u
#define POSTQUEUE_ADDRESS_MAX    320u
#define POSTQUEUE_REPLY_MAX      200u /* what is longer is cut */
#define POSTQUEUE_RECIPIENTS_MAX 64u
#define POSTQUEUE_TEXT_MAX       (16u * 1024u)

struct postqueue_recipient {
    char address[POSTQUEUE_ADDRESS_MAX + 1];
    char orig_address[POSTQUEUE_ADDRESS_MAX + 1]; /* empty: not told */
    char reply[POSTQUEUE_REPLY_MAX + 1];          /* empty: not told */
};

struct postqueue_item {
    char id[POSTQUEUE_ID_MAX + 1];
    int state; /* Mq__QueueItem__State */
    bool forced_expire;
    uint64_t arrival, size;
    char sender[POSTQUEUE_ADDRESS_MAX + 1]; /* empty: the null sender */
    uint32_t recipients_n, recipients_omitted;
    struct postqueue_recipient recipients[POSTQUEUE_RECIPIENTS_MAX];
};

enum postqueue_place { BETWEEN_LINES, IN_ITEM, IN_RECIPIENTS, IN_RECIPIENT, IN_BAD_LINE };

struct postqueue {
    enum postqueue_place place;
    unsigned depth; /* of brackets */
    bool in_string;
    bool dropping;   /* the string is too long */
    unsigned escape; /* characters of an escape still to come; 5: the one behind the backslash */
    char text[POSTQUEUE_TEXT_MAX]; /* of the item, without its recipients; then of a recipient */
    size_t text_n, string_at, recipient_at;
    uint32_t bad, items;
    struct postqueue_item item;
    struct postqueue_recipient recipient;
    /* false: enough for now; the input stops behind this item. The item is borrowed for the
     * call. */
    bool (*on_item)(struct postqueue *p, const struct postqueue_item *item);
    void *arg;
};

/* on_item and arg are the caller's to set before. */
void postqueue_begin(struct postqueue *p);
/* Returns how many bytes it took. That is less than size only if on_item() returned false. */
size_t postqueue_input(struct postqueue *p, const char *data, size_t size);
/* Did the input end between two objects, and without a bad line? */
bool postqueue_end(const struct postqueue *p);

/* Makes the text well-formed UTF-8 without control characters, in place. It keeps whole characters,
 * and at most `max` bytes. */
void feed_text_clean(char *text, size_t max);

#endif
