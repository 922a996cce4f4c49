/* Three lists, one after the other; a message of the last one is stranded if no other has it. */
#include "mailhost/copy/stranded.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

static void next_step(struct stranded *s, enum status status);

/* ---- what the home has and had ---- */

/* Facts about a GUID. A UID is a fact, too: the home has or had the message under it. */
#define FACT_AT_HOME (UINT64_C(1) << 32) /* it need not go there */
#define FACT_COPIED  (UINT64_C(2) << 32) /* the copy needs no other message with this GUID */

static struct uuid hash_of(struct bytes guid, uint64_t fact)
{
    char text[MESSAGE_GUID_MAX + 1];
    struct uuid hash;
    XXH128_hash_t h = XXH3_128bits_withSeed(text, message_guid(guid, text), fact);
    memcpy(hash.bytes, &h, sizeof(hash.bytes));
    return hash;
}

static void know(struct stranded *s, struct bytes guid, uint64_t fact)
{
    struct uuid hash = hash_of(guid, fact);
    s->failed = s->failed != OK ? s->failed : buffer_append(&s->known, &hash, sizeof(hash));
}

static void take_row(struct stranded *s, const Mq__MessageRow *m)
{
    struct bytes guid = {m->message->guid.data, m->message->guid.len};
    const char *here = s->config->store;
    bool at_home = uuid_zero(&s->q.source), home = user_record_has(m, s->q.home);
    bool home_damaged = user_record_damaged(m, s->q.home) && !m->disputed;
    bool copy_damaged = !at_home && user_record_damaged(m, here) && !m->disputed;
    bool copy = user_record_has(m, here) && !copy_damaged;
    bool wanted = m->expunged && s->q.deleted_ms != 0 &&
                  (uint64_t)m->message->internal_date >= s->q.deleted_ms;
    bool sound = home && !home_damaged && !m->expunged, deleted = home && m->expunged && !wanted;
    s->gap |= sound && !copy && m->message->uid < s->q.copy_uidnext;
    if (copy_damaged || deleted || (sound && uuid_zero(&s->q.staged))) {
        know(s, guid, FACT_AT_HOME);
    }
    if (deleted || (sound && copy)) {
        know(s, guid, FACT_COPIED);
    }
    if (home) {
        know(s, guid, m->message->uid);
    }
    if (at_home && home_damaged && s->damage_n < STRANDED_MAX) {
        s->damage[s->damage_n++] =
            (struct stranded_damage){hash_of(guid, 0), m->message->uid, false};
    }
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct stranded *s = r->arg;
    for (size_t i = 0; i < result->n_messages; i++) {
        take_row(s, result->messages[i]);
    }
    return s->failed == OK;
}

static void on_record(struct user_record *r, enum status status)
{
    struct stranded *s = r->arg;
    next_step(s, status != OK ? status : s->failed);
}

/* ---- what it lacks ---- */

static int compare_hashes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static bool knows(const struct stranded *s, struct bytes guid, uint64_t fact)
{
    struct uuid hash = hash_of(guid, fact);
    return s->known.size > 0 && bsearch(&hash, s->known.data, s->known.size / sizeof(hash),
                                        sizeof(hash), compare_hashes) != NULL;
}

static void look_for(struct stranded *s, uint32_t uid, struct bytes guid)
{
    bool known = knows(s, guid, FACT_AT_HOME);
    struct uuid hash = hash_of(guid, 0);
    if (uid >= s->q.below_uid && !known) {
        s->unsure = true;
        return;
    }
    s->highest_uid = uid;
    s->compared++;
    bool goes = known || (s->uids.n < STRANDED_MAX && uid_set_add(&s->uids, uid));
    for (uint32_t i = 0; i < s->damage_n; i++) {
        s->damage[i].came |= goes && uuid_equal(&s->damage[i].hash, &hash);
    }
    if (!uuid_zero(&s->q.source) && knows(s, guid, FACT_COPIED) && !knows(s, guid, uid)) {
        (void)uid_set_add(&s->surplus, uid);
    }
}

/* ---- the lists of Dovecot ---- */

static enum status on_message(struct message_list *l, uint32_t uid, struct bytes guid)
{
    struct stranded *s = l->arg;
    bool damaged = false;
    for (uint32_t i = 0; i < s->damage_n; i++) {
        damaged |= s->damage[i].uid == uid;
    }
    if (s->step == STRANDED_COPY) {
        look_for(s, uid, guid);
    } else if (!damaged) {
        know(s, guid, FACT_AT_HOME);
    }
    return s->failed;
}

static void on_listed(struct message_list *l, enum status status)
{
    struct stranded *s = l->arg;
    s->list = NULL;
    free(l);
    next_step(s, status);
}

static void list(struct stranded *s, const struct uuid *mailbox)
{
    s->list = calloc(1, sizeof(*s->list));
    if (s->list != NULL) {
        s->list->message = on_message;
        s->list->done = on_listed;
        s->list->arg = s;
    }
    if (s->list == NULL ||
        message_list_start(s->list, s->loop, s->config, s->q.user, mailbox) != OK) {
        free(s->list);
        s->list = NULL;
        next_step(s, STATUS_NO_MEMORY);
    }
}

/* ---- the steps ---- */

static void finish(struct stranded *s, enum status status)
{
    s->step = STRANDED_IDLE;
    buffer_deinit(&s->known);
    for (uint32_t i = 0; i < s->damage_n; i++) {
        if (s->damage[i].came) {
            (void)uid_set_add(&s->surplus, s->damage[i].uid);
        }
    }
    s->done(s, status);
}

static void next_step(struct stranded *s, enum status status)
{
    bool at_home = uuid_zero(&s->q.source);
    if (status != OK || s->step == STRANDED_COPY) {
        finish(s, status);
    } else if (s->step == STRANDED_RECORD && (at_home || !uuid_zero(&s->q.staged))) {
        s->step = STRANDED_HOME;
        list(s, at_home ? &s->q.mailbox : &s->q.staged);
    } else {
        s->step = STRANDED_COPY;
        if (s->known.size > 0) {
            qsort(s->known.data, s->known.size / sizeof(struct uuid), sizeof(struct uuid),
                  compare_hashes);
        }
        list(s, at_home ? NULL : &s->q.source);
    }
}

void stranded_find(struct stranded *s, const struct stranded_question *q)
{
    s->step = STRANDED_RECORD;
    s->q = *q;
    s->highest_uid = s->compared = s->damage_n = 0;
    s->gap = s->unsure = false;
    s->failed = OK;
    memset(&s->uids, 0, sizeof(s->uids));
    memset(&s->surplus, 0, sizeof(s->surplus));
    buffer_init(&s->known, STRANDED_KNOWN_MAX);
    s->record.uplink = s->uplink;
    s->record.user = q->user;
    s->record.mailbox = &s->q.mailbox;
    s->record.page = on_page;
    s->record.done = on_record;
    s->record.arg = s;
    user_record_ask(&s->record);
}

void stranded_cancel(struct stranded *s)
{
    if (s->list != NULL) {
        child_kill(&s->list->child);
    }
}
