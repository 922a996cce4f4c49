/* A small array, by (host, store). A status is checked before it is kept, because it is shown to
 * people and passed on. */
#include "node/data/feed_table.h"

#include <string.h>

#include "proto/unknown.h"
#include "proto/words.h"

void feed_table_deinit(struct feed_table *t)
{
    for (uint32_t i = 0; i < t->n; i++) {
        mq__feed_status__free_unpacked(t->words[i].status, NULL);
    }
    t->n = 0;
}

static bool problems_ok(const Mq__FeedStatus *s)
{
    bool ok = s->n_problems <= FEED_PROBLEMS_MAX;
    for (size_t i = 0; ok && i < s->n_problems; i++) {
        ok = s->problems[i]->n_names <= PROBLEM_NAMES_MAX &&
             s->problems[i]->n_numbers <= PROBLEM_NUMBERS_MAX;
    }
    return ok;
}

static bool status_ok(const Mq__FeedStatus *s)
{
    size_t host = strlen(s->host), store = strlen(s->store);
    return host > 0 && host <= FEED_STORE_BYTES_MAX && store <= FEED_STORE_BYTES_MAX &&
           strlen(s->site) <= NAME_MAX_BYTES && strlen(s->version) <= NAME_MAX_BYTES &&
           problems_ok(s) && unknown_fields_ok(&s->base);
}

uint64_t feed_word_age_ms(const struct feed_word *w, uint64_t now_ms)
{
    return now_ms - w->heard_ms; /* heard_ms may lie before 0 and wrap: the difference is right */
}

/* A host that gets or loses its Dovecot keeps its slot. */
static struct feed_word *find(struct feed_table *t, const Mq__FeedStatus *s)
{
    struct feed_word *changed = NULL;
    for (struct feed_word *w = t->words; w < t->words + t->n; w++) {
        if (strcmp(w->status->host, s->host) != 0) {
            continue;
        }
        if (strcmp(w->status->store, s->store) == 0) {
            return w;
        }
        changed = w->status->store[0] == '\0' || s->store[0] == '\0' ? w : changed;
    }
    return changed;
}

/* A free slot, or the slot of the feed that is silent longest. NULL: no feed is silent. */
static struct feed_word *free_slot(struct feed_table *t, uint64_t now_ms)
{
    struct feed_word *oldest = NULL;
    if (t->n < FEEDS_MAX) {
        struct feed_word *w = &t->words[t->n++];
        w->status = NULL;
        return w;
    }
    for (uint32_t i = 0; i < t->n; i++) {
        if (oldest == NULL ||
            feed_word_age_ms(&t->words[i], now_ms) > feed_word_age_ms(oldest, now_ms)) {
            oldest = &t->words[i];
        }
    }
    return feed_word_age_ms(oldest, now_ms) > FEED_SILENT_MS ? oldest : NULL;
}

enum status feed_table_put(struct feed_table *t, struct bytes status, const char *node,
                           uint64_t certificate_expires_ms, uint64_t age_ms, uint64_t now_ms)
{
    if (status.size > FEED_STATUS_BYTES_MAX) {
        return STATUS_TOO_BIG;
    }
    Mq__FeedStatus *s =
        status.size > 0 ? mq__feed_status__unpack(NULL, status.size, status.data) : NULL;
    enum status result = s != NULL && status_ok(s) ? OK : STATUS_MALFORMED;
    struct feed_word *w = result == OK ? find(t, s) : NULL;
    if (w != NULL && feed_word_age_ms(w, now_ms) < age_ms) {
        result = STATUS_OLD;
    }
    if (result == OK && w == NULL) {
        w = age_ms < FEED_FORGET_MS ? free_slot(t, now_ms) : NULL;
        result = w == NULL ? STATUS_FULL : OK;
    }
    if (result != OK) {
        mq__feed_status__free_unpacked(s, NULL);
        return result;
    }
    mq__feed_status__free_unpacked(w->status, NULL);
    w->status = s;
    w->heard_ms = now_ms - age_ms;
    w->certificate_expires_ms = certificate_expires_ms;
    size_t size = strnlen(node, NAME_MAX_BYTES);
    memcpy(w->node, node, size);
    w->node[size] = '\0';
    return OK;
}

void feed_table_forget(struct feed_table *t, uint64_t now_ms)
{
    for (uint32_t i = t->n; i > 0; i--) {
        if (feed_word_age_ms(&t->words[i - 1], now_ms) >= FEED_FORGET_MS) {
            mq__feed_status__free_unpacked(t->words[i - 1].status, NULL);
            t->words[i - 1] = t->words[--t->n];
        }
    }
}
