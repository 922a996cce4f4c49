/* Both steps list messages, and compare them by the hashes of their GUIDs. */
#include "mailhost/helper/undelete.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/text.h"
#include "mailhost/base/mailbox_name.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/helper/kept.h"
#include "mailhost/helper/reader.h"
#include "mailhost/helper/work_folder.h"

#define RUN(s, ...) doveadm_server_run(s, WORDS(__VA_ARGS__))
#define PAGE        10000u /* messages in one answer of Dovecot */
/* In a UID: the message lies in the second folder of its mailbox, KEPT_REPLACED. */
#define UID_REPLACED 0x80000000u

struct folder {
    struct folder_name name;
    struct uuid guid; /* of a kept folder: that of the mailbox whose mail it has */
    bool noted;       /* it is kept mail whose mailbox is known */
    bool replaced;    /* by a repair */
    uint64_t messages;
};

struct message {
    struct uuid id; /* first, for compare_ids() */
    const struct folder *folder;
    uint64_t saved_s;
    uint32_t uid;
};

struct lists {
    struct buffer folders, messages;
};

#define EACH(type, x, list) \
    for (type *x = (type *)(list).data; x < (type *)((list).data + (list).size); x++)

static struct uuid hash_of(const char *text)
{
    struct uuid id;
    XXH128_hash_t h = XXH3_128bits(text, strlen(text));
    memcpy(id.bytes, &h, sizeof(id.bytes));
    return id;
}

static bool append(struct doveadm_server *s, struct buffer *list, const void *item, size_t size)
{
    list->size_max = UNDELETE_LIST_MAX;
    return buffer_append(list, item, size) == OK ||
           doveadm_server_fail(s, DSYNC_FAILED,
                               "the user has too much mail for the helper's memory");
}

static bool is_kept(const struct folder *f)
{
    return strncmp(f->name.text, KEPT_PREFIX, strlen(KEPT_PREFIX)) == 0;
}

/* ---- lists ---- */

/* A file that is listed as a folder makes the command fail, but it still prints all others. */
static bool list_folders(struct doveadm_server *s, const char *prefix, struct lists *l)
{
    const char *name, *messages, *guid;
    bool answered = doveadm_server_list(s, "messages guid", prefix);
    if (!answered && prefix != NULL && strcmp(prefix, KEPT_PREFIX) == 0) {
        return false;
    }
    while ((name = doveadm_server_value(s)) != NULL &&
           (messages = doveadm_server_value(s)) != NULL &&
           (guid = doveadm_server_value(s)) != NULL) {
        struct folder f = {.messages = strtoull(messages, NULL, 10)};
        snprintf(f.name.text, sizeof(f.name.text), "%s", name);
        answered = uuid_parse(guid, &f.guid) && append(s, &l->folders, &f, sizeof(f));
        if (!answered) {
            break;
        }
    }
    return answered;
}

/* Pages go by sequence numbers, which fall when a message is expunged. So the last page comes
 * first: a message may then be listed twice, but none is missed. */
static bool list_messages(struct doveadm_server *s, const struct folder *f, struct buffer *out)
{
    char page[48], own_guid[UUID_TEXT_SIZE];
    bool by_guid =
        !is_kept(f) && strpbrk(f->name.text, "*%") != NULL; /* Dovecot takes a name for a pattern */
    uuid_format(&f->guid, own_guid);
    const char *uid, *guid, *saved;
    for (uint64_t n = (f->messages + PAGE - 1) / PAGE; n > 0; n--) {
        snprintf(page, sizeof(page), "%llu:%llu", (unsigned long long)((n - 1) * PAGE + 1),
                 (unsigned long long)(n * PAGE));
        /* With the GUID alone, doveadm cuts the page down to the size of another folder. */
        if (!RUN(s, "fetch", "uid guid date.saved.unixtime", "mailbox", f->name.text, page,
                 by_guid ? "mailbox-guid" : NULL, own_guid)) {
            return false;
        }
        while ((uid = doveadm_server_value(s)) != NULL &&
               (guid = doveadm_server_value(s)) != NULL &&
               (saved = doveadm_server_value(s)) != NULL) {
            struct message m = {
                hash_of(guid), f, strtoull(saved, NULL, 10),
                (uint32_t)strtoul(uid, NULL, 10) | (f->replaced ? UID_REPLACED : 0)};
            if (!append(s, out, &m, sizeof(m))) {
                return false;
            }
        }
    }
    return true;
}

static void sort(struct buffer *messages, int (*compare)(const void *, const void *))
{
    if (messages->size > 0) {
        qsort(messages->data, messages->size / sizeof(struct message), sizeof(struct message),
              compare);
    }
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare_places(const void *a, const void *b)
{
    const struct message *x = a, *y = b;
    int order = compare_ids(&x->folder->guid, &y->folder->guid);
    return order != 0 ? order : compare_numbers(x->uid, y->uid);
}

/* Within one second the older mailbox counts as the first. Its GUID has the time of its
 * creation. */
static int compare_losses(const void *a, const void *b)
{
    const struct message *x = a, *y = b;
    int order = compare_ids(x, y);
    order = order != 0 ? order : compare_numbers(y->folder->noted, x->folder->noted);
    order = order != 0 ? order : compare_numbers(x->folder->replaced, y->folder->replaced);
    order = order != 0 ? order : compare_numbers(x->saved_s, y->saved_s);
    order = order != 0 ? order
                       : compare_numbers(get_le32(x->folder->guid.bytes + 4),
                                         get_le32(y->folder->guid.bytes + 4));
    return order != 0 ? order : compare_places(x, y);
}

/* Leaves the messages for which `stays` holds, and of these only the first one with each GUID. */
static void select_once(struct buffer *messages, const void *arg,
                        bool (*stays)(const struct message *m, const void *arg))
{
    struct message *first = (struct message *)messages->data, *out = first;
    sort(messages, compare_losses);
    EACH(struct message, m, *messages)
    {
        if (stays(m, arg) && (out == first || compare_ids(m, out - 1) != 0)) {
            *out++ = *m;
        }
    }
    messages->size = (size_t)(out - first) * sizeof(*out);
    sort(messages, compare_places);
}

/* ---- at the store that has kept the mail ---- */

static bool is_recent(const struct message *m, const void *order)
{
    return m->saved_s >= ((const struct undelete *)order)->since_ms / 1000;
}

static void name_origin(struct doveadm_server *s, const struct folder *f, struct dsync_mailbox *out)
{
    if (!f->noted || !kept_name(s, &f->guid, out->name)) {
        snprintf(out->name, sizeof(out->name), UNDELETE_UNKNOWN_NAME);
    }
}

/* The administrator may name a folder as it is called now, or as it was called then. */
static bool is_covered(struct doveadm_server *s, const struct dsync_order *o,
                       const struct folder *f)
{
    struct dsync_mailbox origin;
    struct folder_name now;
    name_origin(s, f, &origin);
    if (undelete_covers(&o->undelete, origin.name)) {
        return true;
    }
    bool found = f->noted && work_folder_find(s, &f->guid, &now) && now.text[0] != '\0';
    if (found) {
        mailbox_name_swap_separator(now.text, o->names.separator);
    }
    return found && undelete_covers(&o->undelete, now.text);
}

/* false: the folder has damaged mail. */
static bool take_name(struct folder *f)
{
    char guid[UUID_TEXT_SIZE];
    const char *name = f->name.text + strlen(KEPT_PREFIX);
    text_format(guid, sizeof(guid), "%.*s", UUID_TEXT_SIZE - 1, name);
    const char *suffix = name + strlen(guid);
    bool ours = uuid_parse(guid, &f->guid);
    f->replaced = ours && strcmp(suffix, KEPT_REPLACED) == 0;
    f->noted = f->replaced || (ours && suffix[0] == '\0');
    f->guid = f->noted ? f->guid : hash_of(f->name.text);
    return !ours || strcmp(suffix, KEPT_DAMAGED) != 0;
}

/* Dovecot has also kept the work folders of repairs, and all that was moved through them. At a home
 * that is all that has no noted mailbox, so it is left out there. */
static bool list_kept(struct doveadm_server *s, const struct dsync_order *o, struct lists *l)
{
    if (!kept_prepare(s, NULL) || !doveadm_server_keeps(s) || !list_folders(s, KEPT_PREFIX, l)) {
        return false;
    }
    EACH(struct folder, f, l->folders)
    {
        if (is_kept(f) && take_name(f) && (f->noted || o->task != DSYNC_UNDELETE_HERE) &&
            is_covered(s, o, f) && !list_messages(s, f, &l->messages)) {
            return false;
        }
    }
    select_once(&l->messages, &o->undelete, is_recent);
    return true;
}

static bool lend_batch(struct doveadm_server *s, const struct dsync_order *o, const struct lists *l,
                       struct dsync_mailbox *at)
{
    static struct uid_set uids;
    const struct folder *from = NULL;
    struct folder_name work = work_folder_name(o, WORK_REJOIN);
    struct message last = {.folder = &(struct folder){.guid = at->guid}, .uid = at->uidnext};
    memset(&uids, 0, sizeof(uids));
    EACH(struct message, m, l->messages)
    {
        if (compare_places(m, &last) <= 0) {
            continue;
        }
        if ((from != NULL && m->folder != from) || uids.n == UNDELETE_BATCH_MAX ||
            !uid_set_add(&uids, m->uid & ~UID_REPLACED)) {
            break;
        }
        from = m->folder;
    }
    work_folder_remove(s, o, WORK_REJOIN);
    at->messages = uids.n;
    if (from == NULL) {
        return true;
    }
    at->guid = from->guid;
    at->uidnext = uids.last | (from->replaced ? UID_REPLACED : 0);
    name_origin(s, from, at);
    return RUN(s, "mailbox create", "--", work.text) &&
           RUN(s, "copy", "--", work.text, "mailbox", from->name.text, "uid", uids.text);
}

/* One file that cannot be read would fail the run of the whole batch. The kept file stays. */
static bool drop_unreadable(struct doveadm_server *s, const struct dsync_order *o,
                            struct dsync_mailbox *at)
{
    struct uuid work;
    char uids[48];
    uint64_t dropped = 0;
    bool done = RUN(s, "mailbox status", "--", "guid", work_folder_name(o, WORK_REJOIN).text);
    const char *guid = doveadm_server_value(s) != NULL ? doveadm_server_value(s) : NULL;
    done = done && guid != NULL && uuid_parse(guid, &work);
    for (unsigned first = 1; done && first <= at->messages; first += READER_MESSAGES_MAX) {
        snprintf(uids, sizeof(uids), "%u:%u", first, first + READER_MESSAGES_MAX - 1);
        done = reader_drop_unreadable(s, &work, uids, &dropped);
    }
    at->messages -= dropped;
    return done;
}

static bool lend_next(struct doveadm_server *s, const struct dsync_order *o, const struct lists *l,
                      struct dsync_mailbox *at)
{
    bool done, found;
    do {
        done = lend_batch(s, o, l, at);
        found = done && at->messages > 0;
        done = found ? drop_unreadable(s, o, at) : done;
    } while (done && found && at->messages == 0);
    return done;
}

static bool free_lists(struct lists *l, bool result)
{
    buffer_deinit(&l->folders);
    buffer_deinit(&l->messages);
    return result;
}

bool undelete_lend(struct doveadm_server *s, const struct dsync_order *o, struct dsync_mailbox *at)
{
    struct lists l = {0};
    return free_lists(&l, list_kept(s, o, &l) && lend_next(s, o, &l, at));
}

/* ---- at home ---- */

static bool is_lacking(const struct message *m, const void *known)
{
    const struct buffer *b = known;
    return b->size == 0 ||
           bsearch(m, b->data, b->size / sizeof(*m), sizeof(*m), compare_ids) == NULL;
}

/* target: empty if the user has no such folder. */
static bool find_lacking(struct doveadm_server *s, const struct dsync_order *o,
                         const struct dsync_mailbox *folder, const char *target,
                         struct lists *known, struct buffer *out_lacking)
{
    struct folder_name work = work_folder_name(o, WORK_REJOIN);
    bool moved = o->undelete.moved && strcmp(folder->name, UNDELETE_UNKNOWN_NAME) != 0;
    struct setting_list more; /* not all namespaces: a virtual folder would show the lent mail */
    feed_config_namespaces(s->config, s->user, &more);
    if (!list_folders(s, o->names.prefix, known) ||
        (!doveadm_server_lists_inbox(o->names.prefix) && !list_folders(s, NULL, known))) {
        return false;
    }
    for (unsigned i = 0; i < more.n; i++) {
        if (!list_folders(s, more.items[i], known)) {
            return false;
        }
    }
    EACH(struct folder, f, known->folders)
    {
        bool lent = strcmp(f->name.text, work.text) == 0;
        bool counts =
            moved ? strcmp(f->name.text, target) == 0 : strstr(f->name.text, WORK_FOLDER) == NULL;
        if ((lent || counts) && !list_messages(s, f, lent ? out_lacking : &known->messages)) {
            return false;
        }
    }
    if (out_lacking->size / sizeof(struct message) < folder->messages) {
        return doveadm_server_fail(s, DSYNC_FAILED, "not all kept messages of %s have come",
                                   folder->name);
    }
    sort(&known->messages, compare_ids);
    select_once(out_lacking, &known->messages, is_lacking);
    return true;
}

bool undelete_keep(struct doveadm_server *s, const struct dsync_order *o,
                   const struct dsync_mailbox *folder)
{
    static struct uid_set uids;
    struct lists known = {0};
    struct buffer lacking = {0};
    struct folder_name target, work = work_folder_name(o, WORK_REJOIN);
    if (!work_folder_find(s, &folder->guid, &target)) {
        return false;
    }
    if (target.text[0] == '\0') {
        snprintf(target.text, sizeof(target.text), "%s%s",
                 strcmp(folder->name, UNDELETE_UNKNOWN_NAME) == 0 ? o->names.prefix : "",
                 folder->name);
        mailbox_name_swap_separator(target.text, o->names.separator);
    }
    bool done = find_lacking(s, o, folder, target.text, &known, &lacking), exists = false;
    memset(&uids, 0, sizeof(uids));
    EACH(struct message, m, lacking)
    {
        (void)uid_set_add(&uids, m->uid); /* the UIDs of a batch are small, so all fit */
    }
    EACH(struct folder, f, known.folders)
    {
        exists = exists || strcmp(f->name.text, target.text) == 0;
    }
    buffer_deinit(&lacking);
    done = free_lists(&known, done) &&
           (uids.n == 0 ||
            ((exists || RUN(s, "mailbox create", "-s", "--", target.text)) &&
             RUN(s, "flags remove", "--", "\\Deleted", "mailbox", work.text, "all") &&
             RUN(s, "move", "--", target.text, "mailbox", work.text, "uid", uids.text)));
    if (done) {
        work_folder_remove(s, o, WORK_REJOIN);
    }
    return done;
}

bool undelete_here(struct doveadm_server *s, const struct dsync_order *o)
{
    struct lists l = {0};
    struct dsync_mailbox at = {0};
    bool done = list_kept(s, o, &l);
    do {
        done = done && lend_next(s, o, &l, &at) && (at.messages == 0 || undelete_keep(s, o, &at));
    } while (done && at.messages > 0);
    return free_lists(&l, done);
}
