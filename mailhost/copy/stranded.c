/* Three lists, one after the other; a message of the last one is stranded if no other has it. */
#include "mailhost/copy/stranded.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

static void next_step(struct stranded *s, enum status status);

/* ---- what the home has and had ---- */

static struct uuid hash_of(struct bytes guid)
{
    char text[MESSAGE_GUID_MAX + 1];
    struct uuid hash;
    XXH128_hash_t h = XXH3_128bits(text, message_guid(guid, text));
    memcpy(hash.bytes, &h, sizeof(hash.bytes));
    return hash;
}

static enum status add_known(struct stranded *s, struct bytes guid)
{
    struct uuid hash = hash_of(guid);
    return buffer_append(&s->known, &hash, sizeof(hash));
}

static bool has_store(const Mq__MessageRow *m, const char *store)
{
    size_t i = 0;
    while (i < m->n_stores && strcmp(m->stores[i], store) != 0) {
        i++;
    }
    return i < m->n_stores;
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct stranded *s = r->arg;
    enum status status = OK;
    for (size_t i = 0; i < result->n_messages && status == OK; i++) {
        const Mq__MessageRow *m = result->messages[i];
        bool wanted = m->expunged && s->q.deleted_too &&
                      (uint64_t)m->message->internal_date >= s->q.deleted_ms;
        bool home = has_store(m, s->q.home) && !wanted;
        s->gap = s->gap || (home && !m->expunged && m->message->uid < s->q.copy_uidnext &&
                            !has_store(m, s->config->store));
        ProtobufCBinaryData guid = m->message->guid;
        status = home ? add_known(s, (struct bytes){guid.data, guid.len}) : OK;
    }
    s->failed = status;
    return status == OK;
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

static enum status look_for(struct stranded *s, uint32_t uid, struct bytes guid)
{
    struct uuid hash = hash_of(guid);
    bool known = s->known.size > 0 && bsearch(&hash, s->known.data, s->known.size / sizeof(hash),
                                              sizeof(hash), compare_hashes) != NULL;
    if (uid >= s->q.below_uid && !known) {
        s->unsure = true;
        return OK;
    }
    s->highest_uid = uid;
    if (!known && s->uids.n < STRANDED_MAX) {
        (void)uid_set_add(&s->uids, uid);
    }
    return OK;
}

/* ---- the lists of Dovecot ---- */

static enum status on_message(struct message_list *l, uint32_t uid, struct bytes guid)
{
    struct stranded *s = l->arg;
    return s->step == STRANDED_HOME ? add_known(s, guid) : look_for(s, uid, guid);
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
    s->done(s, status);
}

static void next_step(struct stranded *s, enum status status)
{
    bool at_home = uuid_zero(&s->q.source);
    if (status != OK || s->step == STRANDED_COPY) {
        finish(s, status);
    } else if (s->step == STRANDED_RECORD && at_home) {
        s->step = STRANDED_HOME;
        list(s, &s->q.mailbox);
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
    s->highest_uid = 0;
    s->gap = s->unsure = false;
    s->failed = OK;
    memset(&s->uids, 0, sizeof(s->uids));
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
