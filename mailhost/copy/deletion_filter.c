#include "mailhost/copy/deletion_filter.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "mailhost/helper/doveadm_command.h"

#define SIEVE_SCRIPTS "vendor/vendor.dovecot/pvt/server/sieve/files/" /* their keys begin so */

/* Later than any change of the copy. */
static const struct bytes far_future = {(const uint8_t *)"9999999999", 10};

void deletion_filter_init(struct deletion_filter *b, const struct deletion_filter_rules *rules)
{
    *b = (struct deletion_filter){.rules = *rules};
    dsync_stream_init(&b->home);
    dsync_stream_init(&b->copy);
    buffer_init(&b->states, DELETION_FILTER_FOLDERS_MAX * sizeof(struct deletion_filter_folder));
    buffer_init(&b->home_tree, DELETION_FILTER_FOLDERS_MAX * sizeof(struct deletion_filter_folder));
    buffer_init(&b->copy_tree, DELETION_FILTER_FOLDERS_MAX * sizeof(struct deletion_filter_folder));
    buffer_init(&b->names, DELETION_FILTER_NAMES_MAX);
    buffer_init(&b->unsubscribed, DELETION_FILTER_NAMES_MAX);
    buffer_init(&b->tail, DELETION_FILTER_TAIL_MAX);
    buffer_init(&b->fill, DELETION_FILTER_FILL_MAX);
    buffer_init(&b->waiting, DELETION_FILTER_WAITING_MAX);
}

void deletion_filter_deinit(struct deletion_filter *b)
{
    struct buffer *const buffers[] = {&b->states,  &b->home_tree,    &b->copy_tree, &b->names,
                                      &b->deleted, &b->unsubscribed, &b->tail,      &b->waiting,
                                      &b->fill,    &b->swapped};
    for (size_t i = 0; i < sizeof(buffers) / sizeof(*buffers); i++) {
        buffer_deinit(buffers[i]);
    }
    dsync_stream_deinit(&b->home);
    dsync_stream_deinit(&b->copy);
}

static enum status end_run(struct deletion_filter *b, enum deletion_filter_end end,
                           const char *format, ...) __attribute__((format(printf, 3, 4)));
static enum status end_run(struct deletion_filter *b, enum deletion_filter_end end,
                           const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    b->end = end;
    text_format_list(b->why, sizeof(b->why), format, arguments);
    va_end(arguments);
    text_cut(b->why, sizeof(b->why));
    return STATUS_CONFLICT;
}

static enum status pass(struct deletion_filter *b, const struct dsync_item *item,
                        struct buffer *out)
{
    (void)b;
    return buffer_append(out, item->raw.data, item->raw.size);
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static bool contains(struct bytes value, const char *text)
{
    return value.size > 0 && memmem(value.data, value.size, text, strlen(text)) != NULL;
}

/* ---- folders ---- */

#define GUID_DIGITS (UUID_TEXT_SIZE - 1)

/* The GUID is the first member of struct deletion_filter_folder. */
static int compare_guids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static size_t count(const struct buffer *folders)
{
    return folders->size / sizeof(struct deletion_filter_folder);
}

static void sort(struct buffer *folders)
{
    if (folders->size > 0) {
        qsort(folders->data, count(folders), sizeof(struct deletion_filter_folder), compare_guids);
    }
}

static const struct deletion_filter_folder *find(const struct buffer *folders,
                                                 const struct uuid *guid)
{
    return folders->size == 0 ? NULL
                              : bsearch(guid, folders->data, count(folders),
                                        sizeof(struct deletion_filter_folder), compare_guids);
}

/* A node of a tree. Directories without mail have no GUID. */
static enum status add_node(struct deletion_filter *b, struct buffer *tree,
                            const struct dsync_item *item)
{
    struct deletion_filter_folder f = {.name_at = (uint32_t)b->names.size};
    struct bytes name = item->value[ITEM_NAME];
    if (item->value[ITEM_MAILBOX].data == NULL) {
        return OK;
    }
    f.name_n = (uint32_t)name.size;
    if (!dsync_uuid(item->value[ITEM_MAILBOX], &f.guid) || name.size == 0 ||
        !dsync_number(item->value[ITEM_UIDNEXT], &f.uidnext)) {
        return STATUS_MALFORMED;
    }
    enum status status = buffer_append(&b->names, name.data, name.size);
    return status != OK ? status : buffer_append(tree, &f, sizeof(f));
}

static struct bytes name_of(const struct deletion_filter *b, const struct deletion_filter_folder *f)
{
    return (struct bytes){b->names.data + f->name_at, f->name_n};
}

/* ---- the totals of a mailbox ---- */

/* For a state without a common message, dsync compares the whole mailbox. */
static enum status on_state(struct deletion_filter *b, const struct dsync_item *item,
                            struct buffer *out)
{
    struct deletion_filter_folder f = {0};
    uint64_t last_uid;
    if (!dsync_uuid(item->value[ITEM_MAILBOX], &f.guid) ||
        !dsync_number(item->value[ITEM_LAST_UID], &last_uid) || last_uid >= UINT32_MAX) {
        return STATUS_MALFORMED;
    }
    if (last_uid == 0) {
        return OK; /* it says nothing, and could replace a state that we have noted */
    }
    enum status status = buffer_append(&b->states, &f, sizeof(f));
    return status != OK ? status : pass(b, item, out);
}

static enum status read_box(const struct dsync_item *item, struct deletion_filter_folder *out_box)
{
    struct deletion_filter_folder f = {0};
    if (!dsync_uuid(item->value[ITEM_MAILBOX], &f.guid) ||
        !dsync_number(item->value[ITEM_UIDNEXT], &f.uidnext) || f.uidnext > UINT32_MAX ||
        !dsync_number(item->value[ITEM_MESSAGES], &f.messages) || f.messages > f.uidnext) {
        return STATUS_MALFORMED;
    }
    (void)dsync_number(item->value[ITEM_HIGHESTMODSEQ], &f.modseq);
    *out_box = f;
    return OK;
}

static enum status on_box(struct deletion_filter *b, const struct dsync_item *item,
                          struct buffer *out)
{
    enum status status = read_box(item, &b->home_box);
    b->copy_box = (struct deletion_filter_folder){0};
    b->filling = FILL_UNKNOWN;
    b->last_uid = b->fill_uid = 0;
    b->fill_at = 0;
    buffer_clear(&b->fill);
    return status != OK ? status : pass(b, item, out);
}

/* ---- the changes of a mailbox ---- */

/* `fill` has a UID, an escaped GUID and a line feed for each message. */
enum status deletion_filter_fill(struct deletion_filter *b, uint32_t uid, struct bytes guid)
{
    if (uid <= b->fill_uid) {
        return STATUS_INVALID;
    }
    b->fill_uid = uid;
    enum status status = buffer_append(&b->fill, &uid, sizeof(uid));
    status = status != OK ? status : dsync_escape(guid, &b->fill);
    return status != OK ? status : buffer_append(&b->fill, "\n", 1);
}

static enum status write_saved(const struct deletion_filter *b, uint32_t uid, struct bytes guid,
                               struct buffer *out)
{
    char number[16];
    size_t number_n = (size_t)snprintf(number, sizeof(number), "%" PRIu32, uid);
    struct bytes value[ITEM_FIELDS] = {[ITEM_TYPE] = {(const uint8_t *)"s", 1},
                                       [ITEM_UID] = {(const uint8_t *)number, number_n},
                                       [ITEM_GUID] = guid};
    return dsync_stream_write(&b->home, 'C', value, out);
}

/* Writes the copy's messages that come before `uid`, the home's next change. With `at` it also
 * writes the message `uid`. */
static enum status fill_up(struct deletion_filter *b, uint64_t uid, bool at, struct buffer *out)
{
    enum status status = OK;
    const uint8_t *end = b->fill.data + b->fill.size;
    while (b->fill_at < b->fill.size && status == OK) {
        uint32_t next;
        const uint8_t *guid = b->fill.data + b->fill_at + sizeof(next);
        memcpy(&next, guid - sizeof(next), sizeof(next));
        if (next > uid) {
            break;
        }
        const uint8_t *line_end = memchr(guid, '\n', (size_t)(end - guid));
        b->fill_at = (size_t)(line_end - b->fill.data) + 1;
        if (next > b->last_uid && (next < uid || at)) {
            status = write_saved(b, next, (struct bytes){guid, (size_t)(line_end - guid)}, out);
        }
    }
    return status;
}

/* The home's list goes on with `uid`. BUSY: it has a gap, in which the copy may have messages. */
static enum status fill_gap(struct deletion_filter *b, uint64_t uid, bool at, struct buffer *out)
{
    bool gap = (at || uid > b->last_uid + 1) && b->last_uid + 1 < b->copy_box.uidnext;
    if (b->filling == FILL_UNKNOWN && gap && b->copy_box.messages > 0) {
        b->filling = FILL_ASKED;
        b->wanted = b->home_box.guid;
        return STATUS_BUSY;
    }
    return fill_up(b, uid, at, out);
}

#define FLAGS_ALL 0x1fu /* without \Recent */

/* whole: all flags count as changed. */
static enum status pass_flags(struct deletion_filter *b, const struct dsync_item *item, bool whole,
                              struct buffer *out)
{
    char flags[16] = "", added[16], removed[16], modseq[24];
    struct bytes value[ITEM_FIELDS];
    memcpy(value, item->value, sizeof(value));
    snprintf(modseq, sizeof(modseq), "%" PRIu64,
             whole && b->home_box.modseq > b->copy_box.modseq ? b->home_box.modseq
                                                              : b->copy_box.modseq + 1);
    value[ITEM_MODSEQ] = bytes_of(modseq);
    if (value[ITEM_FLAGS].size > 0 && value[ITEM_FLAGS].size < sizeof(flags)) {
        memcpy(flags, value[ITEM_FLAGS].data, value[ITEM_FLAGS].size);
    }
    unsigned has = (unsigned)strtoul(flags, NULL, 16) & FLAGS_ALL;
    snprintf(added, sizeof(added), "%x", has);
    snprintf(removed, sizeof(removed), "%x", FLAGS_ALL & ~has);
    value[ITEM_FLAGS_ADDED] = whole ? bytes_of(added) : value[ITEM_FLAGS_ADDED];
    value[ITEM_FLAGS_REMOVED] = whole ? bytes_of(removed) : value[ITEM_FLAGS_REMOVED];
    return dsync_stream_write(&b->home, 'C', value, out);
}

/* Dovecot 2.4 sends no time for a deleted Sieve script, so the script of the copy would count as
 * newer. Other attributes keep their time, because the copy would give ours to their files. */
static enum status on_attribute(struct deletion_filter *b, const struct dsync_item *item,
                                struct buffer *out)
{
    char above[24];
    struct bytes value[ITEM_FIELDS];
    uint64_t modseq;
    memcpy(value, item->value, sizeof(value));
    if (value[ITEM_TYPE].size == 0 || value[ITEM_KEY].data == NULL) {
        return STATUS_MALFORMED; /* Dovecot needs both */
    }
    if (!dsync_number(value[ITEM_MODSEQ], &modseq) || modseq <= b->copy_box.modseq) {
        snprintf(above, sizeof(above), "%" PRIu64, b->copy_box.modseq + 1);
        value[ITEM_MODSEQ] = bytes_of(above);
    }
    if (value[ITEM_DELETED].data != NULL && value[ITEM_CHANGED].data == NULL &&
        contains(value[ITEM_KEY], SIEVE_SCRIPTS)) {
        value[ITEM_CHANGED] = far_future;
    }
    return dsync_stream_write(&b->home, 'A', value, out);
}

/* Dovecot panics at a GUID that it cannot read. */
static enum status on_expunge(struct deletion_filter *b, const struct dsync_item *item)
{
    struct deletion d = {.mailbox = b->home_box.guid, .uid = (uint32_t)b->last_uid};
    bool named = dsync_uuid(item->value[ITEM_GUID], &d.guid);
    if (!named && item->value[ITEM_GUID].data != NULL) {
        return STATUS_MALFORMED;
    }
    if (named && b->rules.left_out != NULL && d.uid < b->copy_box.uidnext) {
        b->rules.left_out(b->rules.arg, &d);
    }
    return OK;
}

static bool is_unreadable(const struct deletion_filter *b, const struct uuid *mailbox,
                          const struct dsync_item *change)
{
    struct deletion d = {.mailbox = *mailbox};
    struct bytes type = change->value[ITEM_TYPE], list = b->rules.unreadable;
    uint64_t uid;
    bool found = false;
    if (type.size == 1 && type.data[0] == 's' && dsync_number(change->value[ITEM_UID], &uid)) {
        d.uid = (uint32_t)uid;
        for (size_t at = 0; at + sizeof(d) <= list.size; at += sizeof(d)) {
            found = found || memcmp(list.data + at, &d, sizeof(d)) == 0;
        }
    }
    return found;
}

static enum status on_change(struct deletion_filter *b, const struct dsync_item *item,
                             struct buffer *out)
{
    uint64_t uid = UINT64_MAX, modseq;
    struct bytes type = item->value[ITEM_TYPE];
    bool ends = item->kind == ITEM_END, lists_all = find(&b->states, &b->home_box.guid) == NULL;
    if (!uuid_equal(&b->home_box.guid, &b->copy_box.guid)) {
        return STATUS_MALFORMED; /* the home must have seen the copy's totals */
    }
    if (!ends &&
        (type.size != 1 || memchr("esf", type.data[0], 3) == NULL ||
         !dsync_number(item->value[ITEM_UID], &uid) || uid <= b->last_uid || uid > UINT32_MAX)) {
        return STATUS_MALFORMED;
    }
    bool expunge = !ends && type.data[0] == 'e';
    bool refills = b->rules.way == MAIL_REFILL;
    bool skips = is_unreadable(b, refills ? &b->rules.source : &b->home_box.guid, item);
    enum status status = lists_all ? fill_gap(b, uid, expunge || skips, out) : OK;
    if (status != OK || ends) {
        return status != OK ? status : pass(b, item, out);
    }
    b->last_uid = uid;
    if (expunge || skips) {
        return expunge ? on_expunge(b, item) : OK;
    }
    if (type.data[0] == 's' && b->rules.offered != NULL && item->value[ITEM_GUID].size > 0) {
        b->rules.offered(b->rules.arg,
                         &(struct deletion){b->home_box.guid, dsync_guid128(item->value[ITEM_GUID]),
                                            (uint32_t)uid});
    }
    bool whole = lists_all && b->rules.follows;
    bool behind = type.data[0] == 'f' && dsync_number(item->value[ITEM_MODSEQ], &modseq) &&
                  modseq <= b->copy_box.modseq;
    return whole || behind ? pass_flags(b, item, whole, out) : pass(b, item, out);
}

/* ---- the trees of folders ---- */

static enum status on_home_node(struct deletion_filter *b, const struct dsync_item *item,
                                struct buffer *out)
{
    struct bytes value[ITEM_FIELDS];
    (void)out;
    if (b->rules.way == MAIL_REFILL) {
        return OK;
    }
    memcpy(value, item->value, sizeof(value));
    if (contains(value[ITEM_NAME], KEPT_NAME "\001t\001t")) {
        return end_run(b, DELETION_FILTER_BROKEN, "the home names the kept mail of the copy");
    }
    value[ITEM_RENAMED] = value[ITEM_SUBSCRIPTION] = far_future;
    /* Maildir++ and Dovecot 2.4 would make a mailbox of a directory that only holds folders. */
    if (value[ITEM_MAILBOX].data == NULL) {
        value[ITEM_EXISTENCE] = (struct bytes){(const uint8_t *)"n", 1};
    }
    enum status status = add_node(b, &b->home_tree, item);
    return status != OK ? status : dsync_stream_write(&b->home, 'N', value, &b->tail);
}

/* A rename leaves the subscription to the old name behind, and the home may never have known that
 * name. So each subscription without a mailbox ends, unless the home's tree then names it again. */
static enum status on_copy_node(struct deletion_filter *b, const struct dsync_item *item)
{
    const struct bytes *node = item->value;
    if (node[ITEM_MAILBOX].data != NULL || node[ITEM_SUBSCRIBED].data == NULL) {
        return add_node(b, &b->copy_tree, item);
    }
    struct bytes value[ITEM_FIELDS] = {[ITEM_NAME] = node[ITEM_NAME],
                                       [ITEM_EXISTENCE] = {(const uint8_t *)"n", 1},
                                       [ITEM_SUBSCRIPTION] = far_future};
    return dsync_stream_write(&b->home, 'N', value, &b->unsubscribed);
}

static enum status on_home_tree(struct deletion_filter *b, const struct dsync_item *item,
                                struct buffer *out)
{
    (void)out;
    return pass(b, item, &b->tail);
}

/* Appends a list "HASH time HASH time", with far_future for each time. */
static enum status postdate(struct bytes list, struct buffer *out)
{
    enum status status = OK;
    bool in_time = false;
    for (size_t i = 0; i < list.size && status == OK; i++) {
        bool blank = list.data[i] == ' ';
        status = blank || !in_time ? buffer_append(out, &list.data[i], 1) : OK;
        in_time = in_time != blank;
        if (status == OK && blank && in_time) {
            status = buffer_append(out, far_future.data, far_future.size);
        }
    }
    return status;
}

/* UNSUBSCRIBES has the names that are neither subscribed nor a folder at home any more. */
static enum status on_deletes(struct deletion_filter *b, const struct dsync_item *item,
                              struct buffer *out)
{
    struct bytes value[ITEM_FIELDS];
    struct buffer unsubscribes = {0};
    (void)out;
    sort(&b->states);
    sort(&b->home_tree);
    memcpy(value, item->value, sizeof(value));
    enum status status =
        buffer_append(&b->deleted, value[ITEM_MAILBOXES].data, value[ITEM_MAILBOXES].size);
    value[ITEM_MAILBOXES] = value[ITEM_DIRS] = (struct bytes){0};
    status = status != OK ? status : postdate(value[ITEM_UNSUBSCRIBES], &unsubscribes);
    value[ITEM_UNSUBSCRIBES] = (struct bytes){unsubscribes.data, unsubscribes.size};
    status = status != OK ? status : dsync_stream_write(&b->home, 'D', value, &b->tail);
    buffer_deinit(&unsubscribes);
    return status;
}

/* The list is "GUID time GUID time". */
static void name_deleted_folders(const struct deletion_filter *b)
{
    struct deletion d = {0};
    for (size_t at = 0; b->rules.left_out != NULL && at + GUID_DIGITS < b->deleted.size; at++) {
        if ((at == 0 || b->deleted.data[at - 1] == ' ') &&
            dsync_uuid((struct bytes){b->deleted.data + at, GUID_DIGITS}, &d.mailbox) &&
            find(&b->copy_tree, &d.mailbox) != NULL) {
            b->rules.left_out(b->rules.arg, &d);
        }
    }
}

/* Lets the copy rename a folder to NAME-GUID. */
static enum status put_aside(struct deletion_filter *b, const struct deletion_filter_folder *f,
                             struct buffer *out)
{
    char guid[UUID_TEXT_SIZE];
    struct buffer name = {0};
    struct bytes old = name_of(b, f);
    uuid_format(&f->guid, guid);
    b->renamed = true;
    enum status status = buffer_append(&name, old.data, old.size);
    status = status != OK ? status : buffer_append(&name, "-", 1);
    status = status != OK ? status : buffer_append(&name, guid, GUID_DIGITS);
    if (status == OK) {
        struct bytes value[ITEM_FIELDS] = {[ITEM_NAME] = {name.data, name.size},
                                           [ITEM_EXISTENCE] = {(const uint8_t *)"y", 1},
                                           [ITEM_MAILBOX] = {(const uint8_t *)guid, GUID_DIGITS},
                                           [ITEM_RENAMED] = far_future};
        status = dsync_stream_write(&b->home, 'N', value, out);
    }
    buffer_deinit(&name);
    return status;
}

/* Does the home use this folder's name for another one? */
static bool name_is_taken(const struct deletion_filter *b, const struct deletion_filter_folder *f)
{
    struct bytes name = name_of(b, f);
    const struct deletion_filter_folder *at = (const void *)b->home_tree.data;
    for (size_t i = 0; i < count(&b->home_tree); i++) {
        if (at[i].name_n == name.size &&
            memcmp(name_of(b, &at[i]).data, name.data, name.size) == 0) {
            return true;
        }
    }
    return false;
}

/* A store writes '_' for a separator that it cannot have in a name. */
static bool keeps_its_name(const struct deletion_filter *b, const struct deletion_filter_folder *f)
{
    const struct deletion_filter_folder *at_home = find(&b->home_tree, &f->guid);
    struct bytes name = name_of(b, f), wanted = name_of(b, at_home != NULL ? at_home : f);
    bool same = name.size == wanted.size;
    for (size_t i = 0; same && i < name.size; i++) {
        bool separator = wanted.data[i] == '.' || wanted.data[i] == '/';
        same = name.data[i] == wanted.data[i] || (separator && name.data[i] == '_');
    }
    return same;
}

/* Runs when both trees are complete. */
static enum status judge_trees(struct deletion_filter *b, struct buffer *out)
{
    enum status status = b->copy_tree_whole ? OK : STATUS_MALFORMED;
    if (status == OK && count(&b->home_tree) > 0) { /* the end of an empty tree may have passed */
        status = buffer_append(out, b->unsubscribed.data, b->unsubscribed.size);
    }
    const struct deletion_filter_folder *at = (const void *)b->copy_tree.data;
    for (size_t i = 0; i < count(&b->copy_tree) && status == OK; i++) {
        const struct deletion_filter_folder *f = &at[i];
        b->renamed = b->renamed || !keeps_its_name(b, f);
        if (f->uidnext <= 1 || find(&b->home_tree, &f->guid) != NULL || !name_is_taken(b, f)) {
            continue; /* a folder that never had mail may be merged, such as a new INBOX */
        }
        struct bytes name = name_of(b, f);
        status = name.size == 5 && memcmp(name.data, "INBOX", 5) == 0
                     ? end_run(b, DELETION_FILTER_REPLACED,
                               "the INBOX at home is another one than in the copy")
                     : put_aside(b, f, out);
    }
    if (status == OK) {
        name_deleted_folders(b);
    }
    status = status != OK ? status : buffer_append(out, b->tail.data, b->tail.size);
    buffer_clear(&b->tail);
    return status;
}

/* ---- the streams ---- */

static bool is_copied(const struct deletion_filter *b, struct bytes prefix)
{
    const struct setting_list *l = b->rules.namespaces;
    unsigned i = 0;
    while (i < l->n && (strlen(l->items[i]) != prefix.size || !contains(prefix, l->items[i]))) {
        i++;
    }
    return i < l->n;
}

/* list: prefixes with a line feed between them. The first one is that of the home's INBOX. */
static enum status write_namespaces(struct deletion_filter *b, struct bytes list,
                                    struct buffer *out)
{
    const uint8_t *end = list.data + list.size, *at = memmem(list.data, list.size, "\001n", 2);
    enum status status = dsync_escape(bytes_of(b->rules.prefix), out);
    for (const uint8_t *next; at != NULL && status == OK; at = next) {
        next = memmem(at + 2, (size_t)(end - at - 2), "\001n", 2);
        size_t size = (size_t)((next != NULL ? next : end) - at);
        status = is_copied(b, (struct bytes){at + 2, size - 2})
                     ? buffer_append(out, at, size)
                     : end_run(b, DELETION_FILTER_BROKEN,
                               "the home sends a namespace that [copy] namespaces does not name "
                               "at the copy");
    }
    return status;
}

static enum status on_hello(struct deletion_filter *b, const struct dsync_item *item,
                            struct buffer *out)
{
    static const enum dsync_field harmless[] = {
        ITEM_HOSTNAME, ITEM_SYNC_TYPE, ITEM_REQUESTS, ITEM_HASHED_HEADERS, ITEM_ALT_CHAR,
        ITEM_COMMITS,  ITEM_RECEIVES,  ITEM_SENDS,    ITEM_KEEPS,          ITEM_EXCLUDES};
    const struct bytes *said = item->value;
    struct bytes value[ITEM_FIELDS] = {0};
    struct buffer namespaces = {0};
    bool to_copy = b->rules.way <= MAIL_REFILL;
    char staged[UUID_TEXT_SIZE];
    if ((said[ITEM_RECEIVES].data != NULL) != to_copy ||
        (said[ITEM_SENDS].data != NULL) == to_copy || said[ITEM_KEEPS].data == NULL) {
        return end_run(b, DELETION_FILTER_BROKEN, "the home runs another command than `%s`",
                       to_copy ? "doveadm sync -1" : "doveadm sync -1 -R");
    }
    if (contains(said[ITEM_ONLY_NAME], KEPT_NAME) || contains(said[ITEM_NAMESPACES], KEPT_NAME)) {
        return end_run(b, DELETION_FILTER_BROKEN, "the home names the kept mail of the copy");
    }
    for (size_t i = 0; i < sizeof(harmless) / sizeof(*harmless); i++) {
        value[harmless[i]] = said[harmless[i]];
    }
    if (!to_copy) {
        value[ITEM_ONLY_NAME] = said[ITEM_ONLY_NAME];
        value[ITEM_ONLY_GUID] = said[ITEM_ONLY_GUID];
    } else if (b->rules.way == MAIL_REFILL) {
        uuid_format(&b->rules.staged, staged);
        value[ITEM_ONLY_GUID] = bytes_of(staged);
    }
    enum status status = said[ITEM_NAMESPACES].size > 0
                             ? write_namespaces(b, said[ITEM_NAMESPACES], &namespaces)
                             : OK;
    value[ITEM_NAMESPACES] =
        (struct bytes){namespaces.size > 0 ? namespaces.data : NULL, namespaces.size};
    status = status != OK ? status : dsync_stream_write(&b->home, 'H', value, out);
    buffer_deinit(&namespaces);
    return status;
}

static enum status on_mail(struct deletion_filter *b, const struct dsync_item *item,
                           struct buffer *out)
{
    return b->rules.has_sdbox && item->value[ITEM_STREAM].data == NULL ? OK : pass(b, item, out);
}

/* Dovecot at home sends its items in this order. A mailbox that is alike on both sides, or that the
 * copy has just lost, has only its item B. If it was the last one, then the end of all mailboxes
 * looks like the end of its attributes. */
static const struct {
    enum deletion_filter_phase phase;
    char kind;
    enum deletion_filter_phase next;
    enum status (*take)(struct deletion_filter *b, const struct dsync_item *item,
                        struct buffer *out);
} steps[] = {
    {DELETION_FILTER_HELLO, 'H', DELETION_FILTER_STATES, on_hello},
    {DELETION_FILTER_STATES, 'S', DELETION_FILTER_STATES, on_state},
    {DELETION_FILTER_STATES, ITEM_END, DELETION_FILTER_TREE, pass},
    {DELETION_FILTER_STATES, 'N', DELETION_FILTER_TREE,
     on_home_node}, /* a run without a state has no such list */
    {DELETION_FILTER_TREE, 'N', DELETION_FILTER_TREE, on_home_node},
    {DELETION_FILTER_TREE, ITEM_END, DELETION_FILTER_DELETES, on_home_tree},
    {DELETION_FILTER_TREE, 'D', DELETION_FILTER_MAILBOXES,
     on_deletes}, /* no state, and no folder at all */
    {DELETION_FILTER_DELETES, 'D', DELETION_FILTER_MAILBOXES, on_deletes},
    {DELETION_FILTER_MAILBOXES, 'B', DELETION_FILTER_ATTRIBUTES, on_box},
    {DELETION_FILTER_MAILBOXES, ITEM_END, DELETION_FILTER_DONE, pass},
    {DELETION_FILTER_ATTRIBUTES, 'B', DELETION_FILTER_ATTRIBUTES, on_box},
    {DELETION_FILTER_ATTRIBUTES, 'A', DELETION_FILTER_ATTRIBUTES, on_attribute},
    {DELETION_FILTER_ATTRIBUTES, ITEM_END, DELETION_FILTER_CHANGES, pass},
    {DELETION_FILTER_CHANGES, 'C', DELETION_FILTER_CHANGES, on_change},
    {DELETION_FILTER_CHANGES, ITEM_END, DELETION_FILTER_MAILS, on_change},
    {DELETION_FILTER_MAILS, 'M', DELETION_FILTER_MAILS, on_mail},
    {DELETION_FILTER_MAILS, ITEM_END, DELETION_FILTER_COMMON, pass},
    {DELETION_FILTER_COMMON, 'S', DELETION_FILTER_MAILBOXES, pass},
};

static bool is_inbox(const struct dsync_item *node)
{
    struct bytes name = node->value[ITEM_NAME];
    return node->value[ITEM_MAILBOX].data != NULL && name.size == 5 &&
           memcmp(name.data, "INBOX", 5) == 0;
}

/* In a refill, an item that names a mailbox must name `from`. This changes the GUID to `to`. */
static enum status swap_guid(struct deletion_filter *b, struct dsync_item *item,
                             const struct uuid *from, const struct uuid *to)
{
    struct bytes *value = &item->value[ITEM_MAILBOX];
    struct uuid named;
    char text[UUID_TEXT_SIZE];
    if (b->rules.way != MAIL_REFILL || (item->kind != 'B' && item->kind != 'S')) {
        return OK;
    }
    if (!dsync_uuid(*value, &named) || !uuid_equal(&named, from)) {
        return STATUS_MALFORMED;
    }
    size_t at = (size_t)(value->data - item->raw.data);
    buffer_clear(&b->swapped);
    enum status status = buffer_append(&b->swapped, item->raw.data, item->raw.size);
    if (status == OK) {
        uuid_format(to, text);
        value->data = memcpy(b->swapped.data + at, text, GUID_DIGITS);
        item->raw.data = b->swapped.data;
    }
    return status;
}

static enum status on_home_item(struct deletion_filter *b, const struct dsync_item *item,
                                struct buffer *out)
{
    b->finished |= item->kind == 'X';
    if (b->rules.way == MAIL_REFILL) { /* a text belongs to the item before it */
        b->drops = item->kind == ITEM_TEXT ? b->drops : item->kind == 'A';
        if (b->drops) {
            return OK;
        }
    }
    if (b->rules.way == MAIL_LOST && item->kind == 'N') {
        b->home_inbox = b->home_inbox || is_inbox(item);
        return OK;
    }
    if (item->kind == ITEM_TEXT || item->kind == 'X' ||
        (b->rules.way > MAIL_REFILL && b->phase != DELETION_FILTER_HELLO)) {
        return pass(b, item, out);
    }
    enum status status =
        b->phase == DELETION_FILTER_MAILBOXES && b->tail.size > 0 ? judge_trees(b, out) : OK;
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps) && status == OK; i++) {
        if (steps[i].phase == b->phase && steps[i].kind == item->kind) {
            status = steps[i].take(b, item, out);
            b->phase = status == OK ? steps[i].next : b->phase;
            return status;
        }
    }
    return status != OK ? status : STATUS_MALFORMED;
}

/* Sieve scripts are attributes of the INBOX. In a folder of another name they would become plain
 * METADATA. A text belongs to the item before it. */
static bool stays_in_copy(struct deletion_filter *b, const struct dsync_item *item)
{
    b->copy_inbox = b->copy_inbox || (item->kind == 'N' && is_inbox(item));
    if (item->kind != ITEM_TEXT) {
        b->drops = item->kind == 'N' || (item->kind == 'A' && b->copy_inbox && !b->home_inbox);
    }
    return b->drops;
}

static enum status on_copy_item(struct deletion_filter *b, struct dsync_item *item,
                                struct buffer *out)
{
    b->finished |= item->kind == 'F';
    if (b->rules.way == MAIL_LOST && stays_in_copy(b, item)) {
        return OK;
    }
    enum status status = OK;
    if (b->rules.way > MAIL_REFILL) {
        status = item->kind == 'B' ? read_box(item, &b->copy_box) : OK;
        bool skips = item->kind == 'C' && is_unreadable(b, &b->copy_box.guid, item);
        return status != OK || skips ? status : pass(b, item, out);
    }
    if (item->kind == 'C' || item->kind == 'M' || item->kind == 'A') {
        return end_run(b, DELETION_FILTER_BROKEN, "the copy sends mail, and should only take it");
    }
    if (item->kind == 'N') {
        return b->copy_tree_whole ? STATUS_MALFORMED : on_copy_node(b, item);
    }
    if (item->kind == 'D') {
        sort(&b->copy_tree);
        b->copy_tree_whole = true;
        if (b->rules.way == MAIL_REFILL) { /* the copy may have deleted this very mailbox */
            item->value[ITEM_MAILBOXES] = item->value[ITEM_DIRS] = (struct bytes){0};
            return dsync_stream_write(&b->copy, 'D', item->value, out);
        }
    } else if (item->kind == 'B') {
        status = read_box(item, &b->copy_box);
    }
    status = status != OK ? status : swap_guid(b, item, &b->rules.staged, &b->rules.source);
    return status != OK ? status : pass(b, item, out);
}

/* Sets the reason for the end of the run, unless there is one already. */
static enum status broken(struct deletion_filter *b, enum status status, const char *whose)
{
    if (b->end == DELETION_FILTER_RUNS) {
        end_run(b, DELETION_FILTER_BROKEN, "the dsync stream of the %s: %s", whose,
                status_text(status));
    }
    return status;
}

static enum status read_home(struct deletion_filter *b, const uint8_t *data, size_t size,
                             struct buffer *out)
{
    size_t used = 0;
    struct dsync_item item;
    enum status status = OK;
    for (size_t at = 0; status == OK; at += used) {
        status = dsync_stream_take(&b->home, data + at, size - at, &used, &item);
        if (status == STATUS_BUSY) {
            return OK;
        }
        status = status != OK ? status : swap_guid(b, &item, &b->rules.source, &b->rules.staged);
        status = status != OK ? status : on_home_item(b, &item, out);
        if (status == STATUS_BUSY) { /* the item comes again */
            status = buffer_append(&b->waiting, item.raw.data, item.raw.size);
            at += used;
            status = status != OK ? status : buffer_append(&b->waiting, data + at, size - at);
            return status != OK ? broken(b, status, "home") : STATUS_BUSY;
        }
    }
    return broken(b, status, "home");
}

enum status deletion_filter_from_home(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out)
{
    if (b->end != DELETION_FILTER_RUNS) {
        return STATUS_CONFLICT;
    }
    if (b->filling == FILL_ASKED) {
        enum status status = buffer_append(&b->waiting, data, size);
        return status != OK ? broken(b, status, "home") : STATUS_BUSY;
    }
    return read_home(b, data, size, out);
}

enum status deletion_filter_filled(struct deletion_filter *b, struct buffer *out)
{
    struct buffer waiting = b->waiting;
    buffer_init(&b->waiting, DELETION_FILTER_WAITING_MAX);
    b->filling = FILL_KNOWN;
    enum status status = read_home(b, waiting.data, waiting.size, out);
    buffer_deinit(&waiting);
    return status;
}

enum status deletion_filter_from_copy(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out)
{
    size_t used = 0;
    struct dsync_item item;
    enum status status = b->end == DELETION_FILTER_RUNS ? OK : STATUS_CONFLICT;
    for (size_t at = 0; status == OK; at += used) {
        status = dsync_stream_take(&b->copy, data + at, size - at, &used, &item);
        if (status == STATUS_BUSY) {
            return OK;
        }
        status = status != OK ? status : on_copy_item(b, &item, out);
    }
    return broken(b, status, "copy");
}

const char *deletion_filter_goodbye(const struct deletion_filter *b, bool to_copy)
{
    const struct dsync_stream *s = to_copy ? &b->home : &b->copy;
    return s->state == STREAM_ITEMS ? "X\n" : "";
}
