#include "proto/queue_cover.h"

#include <string.h>

#include "proto/mail_sums.h"
#include "proto/queue_order.h"
#include "proto/record_age.h"

static bool is_alone(const Mq__StatusView *v, const char *store)
{
    size_t n = strlen(store);
    for (size_t i = 0; i < v->n_alone; i++) {
        if (strncmp(v->alone[i], store, n) == 0 && v->alone[i][n] == '=') {
            return alone_time_lasts(alone_time_decode(v->alone[i] + n + 1));
        }
    }
    return false;
}

static void lower(struct queue_cover *c, enum cover_state state, uint64_t protected_ms)
{
    c->state = state < c->state ? state : c->state;
    c->protected_ms = protected_ms < c->protected_ms ? protected_ms : c->protected_ms;
}

/* Only the partner knows whether a silent host was excused from asking the quorum. */
static void judge_lost_host(const Mq__StatusView *v, const Mq__FeedView *feed,
                            struct queue_cover *c)
{
    const Mq__FeedStatus *f = feed->status;
    const Mq__HostShadows *own = f->shadows;
    const Mq__FeedView *partner = record_feed(v, f->copy_to);
    const Mq__HostShadows *other =
        partner != NULL && !partner->silent ? partner->status->shadows : NULL;
    c->unprotected += own->unprotected;
    if (own->protected_ms == 0 || !v->quorum) {
        lower(c, COVER_UNKNOWN, 0);
    } else if (own->unprotected > 0 || !own->captures || other == NULL || is_alone(v, f->store) ||
               (own->mode != SHADOWS_REQUIRE && !own->paired)) {
        lower(c, COVER_GAPS, own->protected_ms);
    } else {
        bool promises = own->mode == SHADOWS_REQUIRE && other->trusts_partner;
        lower(c,
              promises       ? COVER_PROMISED
              : feed->silent ? COVER_GAPS
                             : COVER_SO_FAR,
              own->protected_ms);
    }
}

/* A host that survives may have delivered mail to the lost store. Its own shadow saves that. */
static void judge_other_host(const Mq__HostShadows *own, struct queue_cover *c)
{
    c->unprotected += own->unshadowed;
    if (own->protected_ms == 0) {
        lower(c, COVER_UNKNOWN, 0);
    } else if (own->unshadowed > 0 || !own->captures) {
        lower(c, COVER_GAPS, own->protected_ms);
    } else if (own->mode != SHADOWS_REQUIRE) {
        lower(c, COVER_SO_FAR, UINT64_MAX);
    }
}

static enum old_mail judge_old_mail(const Mq__StatusView *v)
{
    const Mq__Finding *mail = v->verdict != NULL ? v->verdict->mail : NULL;
    struct mail_sums sums;
    mail_sums_read(v, &sums);
    if ((mail != NULL && strcmp(mail->id, "MAIL_ONCE") == 0) || mail_sums_hold(&sums) ||
        record_inbox_is_lost(v) || record_lacks_absent_mail(v)) {
        return OLD_MAIL_ONCE;
    }
    return sums.whole ? OLD_MAIL_COPIED : OLD_MAIL_UNCOUNTED;
}

struct queue_cover queue_cover_of(const Mq__StatusView *v, const char *site)
{
    struct queue_cover c = {
        .state = COVER_PROMISED, .protected_ms = UINT64_MAX, .old_mail = judge_old_mail(v)};
    bool any = false, found = false;
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f == NULL) {
            continue; /* a node may send anything */
        }
        bool lost = site == NULL || strcmp(f->site, site) == 0;
        any |= f->shadows != NULL;
        found |= lost;
        if (f->shadows != NULL && lost) {
            judge_lost_host(v, v->feeds[i], &c);
        } else if (f->shadows != NULL) {
            judge_other_host(f->shadows, &c);
        } else if (f->has_postfix) {
            c.unprotected += lost && f->queue != NULL ? f->queue->messages : 0;
            lower(&c, COVER_GAPS, 0);
        }
    }
    if (!any || !found) {
        lower(&c, any ? COVER_UNKNOWN : COVER_OFF, 0);
    }
    c.protected_ms = c.protected_ms != UINT64_MAX ? c.protected_ms : 0;
    return c;
}

static bool covers_new_mail_only(const struct queue_cover *c)
{
    return c->state >= COVER_SO_FAR && c->old_mail != OLD_MAIL_COPIED;
}

void queue_cover_text(const struct queue_cover *c, struct sentence *out_s)
{
    if (c->state == COVER_OFF) {
        sentence_add(out_s, "Queued mail has no copy");
    } else if (covers_new_mail_only(c)) {
        sentence_add(out_s, c->old_mail == OLD_MAIL_ONCE
                                ? "Shadows protect only new mail; older mail needs its copy"
                                : "Shadows protect new mail; older mail is not counted now");
    } else if (c->state == COVER_PROMISED) {
        sentence_add(out_s, "No accepted mail would be lost; APPEND and flags may");
    } else if (c->state == COVER_SO_FAR) {
        sentence_add(out_s, "Accepted mail is safe so far; APPEND and flags lag");
    } else if (c->unprotected > 0) {
        sentence_add(out_s, "%s%s not protected", c->state == COVER_UNKNOWN ? "At least " : "",
                     COUNT(c->unprotected, "accepted message is", "accepted messages are"));
    } else {
        sentence_add(out_s, c->state == COVER_GAPS
                                ? "A host accepts mail without a shadow at the other site"
                                : "It is not known yet whether all accepted mail is protected");
    }
}

const char *queue_cover_name(const struct queue_cover *c)
{
    static const char *const names[] = {"off", "unknown", "gaps", "so_far", "promised"};
    if (covers_new_mail_only(c)) {
        return c->old_mail == OLD_MAIL_ONCE ? "new_mail_only" : names[COVER_UNKNOWN];
    }
    return names[c->state];
}
