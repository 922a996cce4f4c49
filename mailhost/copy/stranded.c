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
#define FACT_DELETED (UINT64_C(3) << 32) /* value: rank_of() its UID */
#define FACT_LACKS   (UINT64_C(4) << 32) /* the home has no sound one; value: a rank */
#define FACT_TEXT    (UINT64_C(5) << 32) /* value: what both stores have read */
#define FACT_MOVED   (UINT64_C(6) << 32) /* maybe, and no run has followed */
#define FACT_LISTED  (UINT64_C(7) << 32) /* by Dovecot, in the step STRANDED_HOME */
/* For the next four, the UID of the message is added to the kind. */
#define FACT_GONE    (UINT64_C(8) << 32)
#define FACT_DAMAGED (UINT64_C(9) << 32)  /* at home, and it is sound in the copy */
#define FACT_SOLE    (UINT64_C(10) << 32) /* only the copy has it. value: what it has read */
#define FACT_SHAPE   (UINT64_C(11) << 32) /* of such a message. value: shape_of() it */
/* Facts about two numbers. */
#define FACT_GAP    (UINT64_C(12) << 32) /* shape, and text or 0; value: its UID at home */
#define FACT_STAGED (UINT64_C(13) << 32) /* a UID, and 0 */

struct fact {
    uint8_t hash[12]; /* of the GUID and the kind */
    uint32_t value;   /* not 0 */
};

static struct uuid hash_of(struct bytes guid, uint64_t kind)
{
    char text[MESSAGE_GUID_MAX + 1];
    struct uuid hash;
    XXH128_hash_t h = XXH3_128bits_withSeed(text, message_guid(guid, text), kind);
    memcpy(hash.bytes, &h, sizeof(hash.bytes));
    return hash;
}

static void know(struct stranded *s, struct bytes guid, uint64_t kind, uint32_t value)
{
    struct uuid hash = hash_of(guid, kind);
    struct fact fact = {.value = value};
    memcpy(fact.hash, hash.bytes, sizeof(fact.hash));
    s->failed = s->failed != OK ? s->failed : buffer_append(&s->known, &fact, sizeof(fact));
}

#define NUMBERS(a, b) ((struct bytes){(const uint8_t *)(uint32_t[]){a, b}, 2 * sizeof(uint32_t)})

static uint32_t shape_of(const Mq__Message *m)
{
    return (uint32_t)XXH3_64bits_withSeed(&m->size, sizeof(m->size), (uint64_t)m->internal_date) |
           1;
}

/* knows() returns the lowest value of a fact, and so that of the highest UID. */
static uint32_t rank_of(uint32_t uid)
{
    return UINT32_MAX - uid;
}

/* A deletion during the repair may be that of the message which has just come home. An earlier one
 * does not count against a live row: the user has moved the message out and back again. */
static void take_tombstone(struct stranded *s, const Mq__MessageRow *m, struct bytes guid)
{
    uint64_t at_ms = (uint64_t)m->message->internal_date;
    if (s->q.deleted_ms != 0 && at_ms >= s->q.deleted_ms) {
        return;
    }
    know(s, guid, FACT_DELETED, rank_of(m->message->uid));
    know(s, guid, FACT_GONE + m->message->uid, 1);
    if (at_ms > s->q.gained_ms) {
        know(s, guid, FACT_MOVED, 1);
    }
    if (at_ms >= s->q.ordered_ms) {
        know(s, guid, FACT_AT_HOME, 1);
        know(s, guid, FACT_COPIED, 1);
    }
}

static void take_live_row(struct stranded *s, const Mq__MessageRow *m, struct bytes guid, bool home)
{
    const char *here = s->config->store;
    ProtobufCBinaryData hash = m->message->body_hash;
    uint32_t uid = m->message->uid;
    uint32_t text = hash.len >= sizeof(text) && !m->disputed ? get_le32(hash.data) | 1 : 0;
    bool at_home = uuid_zero(&s->q.source), swaps = !uuid_zero(&s->q.staged);
    bool home_damaged = user_record_damaged(m, s->q.home) && !m->disputed;
    bool copy_damaged = !at_home && user_record_damaged(m, here) && !m->disputed;
    bool copy = user_record_has(m, here) && !copy_damaged, sound = home && !home_damaged;
    s->disputed |= m->disputed && home && copy;
    if (sound && !copy && uid < s->q.copy_uidnext) {
        s->gap = true;
        know(s, NUMBERS(shape_of(m->message), 0), FACT_GAP, uid);
        know(s, NUMBERS(shape_of(m->message), text), FACT_GAP, uid);
    }
    if (copy && !home) {
        know(s, guid, FACT_SHAPE + uid, shape_of(m->message));
    }
    s->recorded += copy && uid < s->q.copy_uidnext;
    if (!swaps && (copy_damaged || sound)) {
        know(s, guid, FACT_AT_HOME, 1);
    }
    if (!sound) {
        know(s, guid, FACT_LACKS, home || m->held ? 1 : rank_of(uid));
    } else if (copy) {
        know(s, guid, FACT_COPIED, 1);
    }
    if (copy && text != 0 && !home_damaged) {
        know(s, guid, home ? FACT_TEXT : FACT_SOLE + uid, text);
    }
    if (home_damaged && copy && !at_home) {
        know(s, guid, FACT_DAMAGED + uid, 1);
    }
    if (at_home && home_damaged && s->damage_n < STRANDED_MAX) {
        s->damage[s->damage_n++] = (struct stranded_damage){hash_of(guid, 0), uid, false};
    }
}

static void take_row(struct stranded *s, const Mq__MessageRow *m)
{
    struct bytes guid = {m->message->guid.data, m->message->guid.len};
    bool home = user_record_has(m, s->q.home);
    if (home) {
        know(s, guid, m->message->uid, 1);
    }
    if (!m->expunged) {
        take_live_row(s, m, guid, home);
    } else if (home) {
        take_tombstone(s, m, guid);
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

static int compare_facts(const void *a, const void *b)
{
    const struct fact *x = a, *y = b;
    int order = memcmp(x->hash, y->hash, sizeof(x->hash));
    return order != 0 ? order : (x->value > y->value) - (x->value < y->value);
}

/* Returns the value of the fact; 0: it is not known. */
static uint32_t knows(const struct stranded *s, struct bytes guid, uint64_t kind)
{
    const struct fact *facts = (const struct fact *)s->known.data;
    struct uuid hash = hash_of(guid, kind);
    size_t n = s->known.size / sizeof(*facts), low = 0;
    for (size_t high = n; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (memcmp(facts[middle].hash, hash.bytes, sizeof(facts->hash)) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < n && memcmp(facts[low].hash, hash.bytes, sizeof(facts->hash)) == 0
               ? facts[low].value
               : 0;
}

/* The home may have damaged the message, and then have moved it. Then the text that only the copy
 * has is the sound one. */
static bool has_other_text(const struct stranded *s, uint32_t uid, struct bytes guid)
{
    uint32_t own = knows(s, guid, FACT_SOLE + uid), other = knows(s, guid, FACT_TEXT);
    return own != 0 && other != 0 && own != other;
}

/* A repair with the other copy may have brought the message home under a higher UID. If the user
 * has deleted it there, the old row does not count. A held or a damaged one always does. */
static bool is_deleted(const struct stranded *s, struct bytes guid)
{
    uint32_t deleted = knows(s, guid, FACT_DELETED), lacks = knows(s, guid, FACT_LACKS);
    return deleted != 0 && (lacks == 0 || deleted < lacks);
}

/* A Maildir keeps the GUIDs of copied mail in its list of UIDs. If a Dovecot that has opened the
 * INBOX before a swap writes this list, the same files get new UIDs and GUIDs. Such a message is
 * the twin of one that the copy seems to lack: it has the same date, size and text. */
static bool has_twin(struct stranded *s, uint32_t uid, struct bytes guid)
{
    uint32_t shape = knows(s, guid, FACT_SHAPE + uid), text = knows(s, guid, FACT_SOLE + uid);
    uint32_t twin = shape == 0 ? 0 : knows(s, NUMBERS(shape, text), FACT_GAP);
    s->unreported |= twin != 0 && text == 0 && s->q.copy_unread;
    return twin != 0 && text != 0 &&
           (uuid_zero(&s->q.staged) || knows(s, NUMBERS(twin, 0), FACT_STAGED));
}

static void look_for(struct stranded *s, uint32_t uid, struct bytes guid)
{
    bool at_copy = !uuid_zero(&s->q.source);
    bool deleted = is_deleted(s, guid);
    bool known =
        (deleted || knows(s, guid, FACT_AT_HOME) || (at_copy && knows(s, guid, FACT_GONE + uid))) &&
        !knows(s, guid, FACT_DAMAGED + uid);
    struct uuid hash = hash_of(guid, 0);
    known = known || has_twin(s, uid, guid);
    if (uid < s->q.copy_uidnext) {
        s->recorded -= s->recorded > 0;
    } else {
        s->unreported |= !known && s->recorded > 0; /* these may be the lost ones */
    }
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
    bool moved = knows(s, guid, FACT_MOVED) && !knows(s, guid, FACT_LISTED);
    bool surplus = at_copy && (deleted || knows(s, guid, FACT_COPIED)) && !knows(s, guid, uid) &&
                   !has_other_text(s, uid, guid);
    s->moved |= moved;
    s->surplus_waits |= surplus && moved;
    if (surplus && !moved) {
        (void)uid_set_add(&s->surplus, uid);
    }
}

/* ---- the lists of Dovecot ---- */

static enum status on_message(struct message_list *l, uint32_t uid, struct bytes guid)
{
    struct stranded *s = l->arg;
    bool damaged = false;
    for (uint32_t i = 0; i < s->damage_n; i++) {
        struct stranded_damage *d = &s->damage[i];
        if (s->step == STRANDED_HOME && d->uid == uid) {
            /* A home that went back to a snapshot has other, sound mail under this UID. */
            struct uuid hash = hash_of(guid, 0);
            damaged = guid.size == 0 || uuid_equal(&d->hash, &hash);
            d->hash = damaged ? d->hash : (struct uuid){{0}};
        }
    }
    if (s->step == STRANDED_COPY) {
        look_for(s, uid, guid);
    } else if (!damaged) {
        know(s, guid, FACT_AT_HOME, 1);
        know(s, guid, FACT_LISTED, 1);
        if (s->gap) {
            know(s, NUMBERS(uid, 0), FACT_STAGED, 1);
        }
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
            qsort(s->known.data, s->known.size / sizeof(struct fact), sizeof(struct fact),
                  compare_facts);
        }
        list(s, at_home ? NULL : &s->q.source);
    }
}

void stranded_find(struct stranded *s, const struct stranded_question *q)
{
    s->step = STRANDED_RECORD;
    s->q = *q;
    s->highest_uid = s->compared = s->damage_n = s->recorded = 0;
    s->gap = s->unsure = s->unreported = s->disputed = s->moved = s->surplus_waits = false;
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
