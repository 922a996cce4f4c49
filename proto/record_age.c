#include "proto/record_age.h"

#include <string.h>

#include "base/text.h"
#include "proto/words.h"

static enum record_state state_of(const Mq__StatusView *v, const struct record_age *a)
{
    if (a->feed == NULL || a->feed->silent) {
        return RECORD_NO_FEED;
    }
    const Mq__FeedStatus *s = a->feed->status;
    if (record_feed_problem(s, PROBLEM_DOVECOT) != NULL) {
        return RECORD_NO_DOVECOT;
    }
    uint64_t ms = a->known ? a->ms : record_ms_since(v, s->started_ms);
    if (ms > v->delay_max_ms + RECORD_LATE_SWEEPS * (s->sweep_interval_ms + s->sweep_took_ms)) {
        return RECORD_LATE;
    }
    return !a->known ? RECORD_FIRST : ms > v->delay_max_ms ? RECORD_SLOW : RECORD_FRESH;
}

struct record_age record_age_of(const Mq__StatusView *v, const char *store, uint64_t complete_ms)
{
    struct record_age a = {.known = complete_ms != 0, .feed = record_feed(v, store)};
    a.ms = a.known ? record_ms_since(v, complete_ms) : 0;
    if (store[0] != '\0') {
        a.state = state_of(v, &a);
    } else {
        a.state = !a.known ? RECORD_FIRST : a.ms > v->delay_max_ms ? RECORD_SLOW : RECORD_FRESH;
    }
    return a;
}

void record_age_text(const struct record_age *a, const char *store, struct sentence *out_s)
{
    char name[TEXT_NAME_SIZE], span[SPAN_TEXT_SIZE];
    if (store[0] != '\0') {
        sentence_add(out_s, "store %s", text_name(store, name));
    } else {
        sentence_add(out_s, "a store");
    }
    if (a->known) {
        sentence_add(out_s, " last reported all its mail %s ago", span_format(a->ms, span));
    } else {
        sentence_add(out_s, " has not reported all its mail yet");
    }
    if (a->state == RECORD_NO_DOVECOT) {
        sentence_add(out_s, ", and its Dovecot does not answer");
    } else if (a->state == RECORD_NO_FEED) {
        sentence_add(out_s, ", and its feed is silent");
    }
}

const char *record_count_format(uint64_t n, bool old, char text[COUNT_TEXT_SIZE])
{
    text_format(text, COUNT_TEXT_SIZE, "%s%llu", old ? "at least " : "", (unsigned long long)n);
    return old && n == 0 ? "?" : text;
}

static unsigned rank_of(const Mq__FeedView *f)
{
    return (f->status->facts != NULL ? 2u : 0u) + (f->silent ? 0u : 1u);
}

const Mq__FeedView *record_feed(const Mq__StatusView *v, const char *store)
{
    const Mq__FeedView *found = NULL;
    for (size_t i = 0; store[0] != '\0' && i < v->n_feeds; i++) {
        const Mq__FeedView *f = v->feeds[i];
        if (f->status != NULL && strcmp(f->status->store, store) == 0 &&
            (found == NULL || rank_of(f) > rank_of(found) ||
             (rank_of(f) == rank_of(found) && f->silent && f->age_ms < found->age_ms))) {
            found = f;
        }
    }
    return found;
}

/* A third store copies to the first one, too. But only a partner keeps shadows. */
const char *record_partner(const Mq__StatusView *v, const char *store)
{
    const Mq__FeedView *own = record_feed(v, store);
    const char *found = "";
    unsigned n = 0;
    if (own != NULL || store[0] == '\0') {
        return own != NULL ? own->status->copy_to : "";
    }
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f == NULL || strcmp(f->copy_to, store) != 0 ||
            record_feed(v, f->store) != v->feeds[i]) {
            continue;
        }
        if (f->shadows != NULL) {
            return f->store;
        }
        found = f->store;
        n++;
    }
    return n == 1 ? found : "";
}

bool record_inbox_is_lost(const Mq__StatusView *v)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *s = v->feeds[i]->status;
        if (s != NULL && s->inboxes_replaced > 0 && record_feed(v, s->store) == v->feeds[i]) {
            return true;
        }
    }
    return false;
}

bool record_lacks_absent_mail(const Mq__StatusView *v)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *s = v->feeds[i]->status;
        if (s != NULL && record_feed_problem(s, PROBLEM_ABSENT) != NULL &&
            record_feed(v, s->store) == v->feeds[i]) {
            return true;
        }
    }
    return false;
}

const Mq__FeedProblem *record_feed_problem(const Mq__FeedStatus *s, uint32_t kind)
{
    for (size_t i = 0; i < s->n_problems; i++) {
        if (s->problems[i]->kind == kind) {
            return s->problems[i];
        }
    }
    return NULL;
}
