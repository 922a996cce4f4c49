#include "node/health/deleted.h"

#include <string.h>

#include "base/hash.h"
#include "base/text.h"

struct held {
    uint64_t mailboxes, messages;
    const char *users[DELETED_NAMED];
    unsigned users_n;
    bool more_users;
};

static struct held sum_held(const struct observation *o)
{
    struct held h = {0};
    for (const struct observed_shard *s = o->shards; s < o->shards + o->shards_n; s++) {
        const struct deleted_mail *d = &s->deleted;
        h.mailboxes += d->held_mailboxes;
        h.messages += d->held_messages;
        h.more_users |= d->more_held_users || h.users_n + d->held_users_n > DELETED_NAMED;
        for (unsigned i = 0; i < d->held_users_n && h.users_n < DELETED_NAMED; i++) {
            h.users[h.users_n++] = d->held_users[i];
        }
    }
    return h;
}

/* One more user is news for the pager. When a whole store is held, users are added all day. So the
 * pager does not learn of users beyond those that fit. */
static void tell_pager(const struct held *h, struct finding *at)
{
    at->users = h->users_n + h->more_users;
    for (unsigned i = 0; i < h->users_n && !h->more_users; i++) {
        at->named[at->named_n++] =
            (uint32_t)hash_bytes(HASH_START, h->users[i], strlen(h->users[i]));
    }
}

static void held(const struct observation *o, struct findings *f)
{
    char name[TEXT_NAME_SIZE];
    struct sentence s;
    struct held h = sum_held(o);
    if (h.mailboxes == 0) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_HELD, SEVERITY_RED, "");
    tell_pager(&h, at);
    finding_text(at, &s);
    if (h.users_n == 0) { /* a witness gets no names */
        sentence_add(&s, "users have");
    } else {
        sentence_add(&s, "%s%s", h.more_users ? "more than " : "",
                     COUNT(h.users_n, "user has", "users have"));
    }
    sentence_add(&s, " lost %s in %s", COUNT(h.messages, "message", "messages"),
                 COUNT(h.mailboxes, "mailbox", "mailboxes"));
    for (unsigned i = 0; i < h.users_n; i++) {
        sentence_add(&s, "%s%s%s", i > 0 ? " " : " (", text_name(h.users[i], name),
                     i + 1 == h.users_n ? ")" : "");
    }
    sentence_add(&s, ". This looks like an accident, so no copy deletes this mail");
    finding_next(at, &s);
    sentence_add(&s,
                 "clusterctl repair %s --plan. If the mail is to stay gone, or no copy has it: "
                 "clusterctl held list",
                 h.users_n > 0 ? text_word(h.users[0], "USER") : "USER");
}

static void large(const struct observation *o, struct findings *f)
{
    char name[TEXT_NAME_SIZE], since[DATE_TEXT_SIZE];
    struct sentence s;
    const struct deleted_mail *most = NULL;
    uint64_t users = 0;
    for (const struct observed_shard *x = o->shards; x < o->shards + o->shards_n; x++) {
        const struct deleted_mail *d = &x->deleted;
        users += d->large_users;
        if (d->large_users > 0 && (most == NULL || d->largest_messages > most->largest_messages)) {
            most = d;
        }
    }
    if (most == NULL) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_DELETED, SEVERITY_BLUE, "");
    finding_text(at, &s);
    sentence_add(&s, "%s of %s were deleted", COUNT(most->largest_messages, "message", "messages"),
                 text_name(most->largest_user, name));
    if (users > 1) {
        sentence_add(&s, ", and much mail of %s", COUNT(users - 1, "more user", "more users"));
    }
    sentence_add(&s, ". A copy keeps deleted mail until its retention ends");
    finding_next(at, &s);
    sentence_add(&s, "if that was a mistake: clusterctl undelete %s --since %s --plan",
                 text_word(most->largest_user, "USER"), date_format(most->largest_since_ms, since));
}

void deleted_judge(const struct observation *o, struct findings *f)
{
    held(o, f);
    large(o, f);
}
