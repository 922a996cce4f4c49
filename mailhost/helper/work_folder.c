/* Sequences of doveadm commands. The order of the commands makes them safe to repeat. */
#include "mailhost/helper/work_folder.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/text.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/helper/drain.h"
#include "mailhost/helper/maildir.h"
#include "mailhost/helper/reader.h"
#include "mailhost/helper/uidvalidity.h"

#define RUN(s, ...)   doveadm_server_run(s, WORDS(__VA_ARGS__))
#define WORK_SCRIPTS  WORK_FOLDER "scripts" /* exists until a restored INBOX has its attributes */
#define LIST_PAGE     10000u                /* messages in one answer */
#define REPLACE_TRIES 5                     /* while new mail keeps coming */

struct word {
    char text[UUID_TEXT_SIZE];
};

static struct word number(uint64_t n)
{
    struct word w;
    snprintf(w.text, sizeof(w.text), "%" PRIu64, n);
    return w;
}

static struct word hex(const struct uuid *guid)
{
    struct word w;
    uuid_format(guid, w.text);
    return w;
}

static struct folder_name joined(const char *first, const char *second)
{
    struct folder_name name;
    text_format(name.text, sizeof(name.text), "%s%s", first, second);
    return name;
}

struct folder_name work_folder_name(const struct dsync_order *o, const char *folder)
{
    return joined(o->names.prefix, folder);
}

struct folder_name work_folder_own(const struct folder_names *names, const char *folder)
{
    struct folder_name name;
    text_format(name.text, sizeof(name.text), "%s-%.*s", folder, NAME_MAX_BYTES, names->store);
    for (char *at = name.text; *at != '\0'; at++) {
        *at = isalnum((unsigned char)*at) ? *at : '-'; /* no separator, and no pattern */
    }
    return name;
}

/* The folder that will replace o->mailbox. Dovecot renames only inside one namespace. */
static struct folder_name staged_name(const struct doveadm_server *s, const struct dsync_order *o,
                                      const char *folder)
{
    struct setting_list more;
    const char *prefix = o->names.prefix;
    feed_config_namespaces(s->config, o->user, &more);
    for (unsigned i = 0; i < more.n; i++) {
        if (strncmp(o->mailbox.name, more.items[i], strlen(more.items[i])) == 0) {
            prefix = more.items[i];
        }
    }
    return joined(prefix, folder);
}

static struct folder_name restore_name(const struct doveadm_server *s, const struct dsync_order *o)
{
    return staged_name(s, o, joined(WORK_FOLDER, hex(&o->mailbox.guid).text).text);
}

/* ---- questions ---- */

/* The first value of the answer; empty: the command has failed. */
static struct folder_name ask(struct doveadm_server *s, const char *const *words)
{
    const char *value = doveadm_server_run(s, words) ? doveadm_server_value(s) : NULL;
    return joined(value != NULL ? value : "", "");
}

/* Dovecot takes the name for a pattern, so the answer may have other mailboxes, too. */
static struct folder_name status_of(struct doveadm_server *s, const char *field, const char *name)
{
    const char *listed, *value;
    bool answered = RUN(s, "mailbox status", "--", field, name);
    while (answered && (listed = doveadm_server_value(s)) != NULL &&
           (value = doveadm_server_value(s)) != NULL) {
        if (strcmp(listed, name) == 0) {
            return joined(value, "");
        }
    }
    return joined("", "");
}

static uint64_t count_of(struct doveadm_server *s, const char *field, const char *name)
{
    return strtoull(status_of(s, field, name).text, NULL, 10);
}

static struct folder_name path_of(struct doveadm_server *s, const char *type, const char *name)
{
    return ask(s, WORDS("mailbox path", "-t", type, "--", name));
}

/* A file that is listed as a folder makes the command fail, but it still prints all others. After a
 * crash an empty work folder may have the GUID of the mailbox that it has become. */
static bool find_among(struct doveadm_server *s, const char *const *listing,
                       const struct uuid *guid, size_t guid_bytes, struct folder_name *out)
{
    const char *name, *its;
    bool answered = doveadm_server_run(s, listing);
    while ((name = doveadm_server_value(s)) != NULL && (its = doveadm_server_value(s)) != NULL) {
        answered = true;
        if (strncmp(its, hex(guid).text, 2 * guid_bytes) == 0 &&
            (out->text[0] == '\0' || strstr(name, WORK_FOLDER) == NULL)) {
            *out = joined(name, "");
        }
    }
    return answered;
}

/* Compares only the first bytes of the GUID. */
static bool find(struct doveadm_server *s, const struct uuid *guid, size_t guid_bytes,
                 struct folder_name *out)
{
    char prefix[SETTING_ITEM_MAX];
    out->text[0] = '\0';
    return find_among(s, WORDS("mailbox status", "guid", "*", "*"), guid, guid_bytes, out) &&
           (!feed_config_public(s->config, s->user, prefix) ||
            find_among(s, WORDS("mailbox status", "guid", joined(prefix, "*").text), guid,
                       guid_bytes, out));
}

bool work_folder_find(struct doveadm_server *s, const struct uuid *guid, struct folder_name *out)
{
    return find(s, guid, sizeof(*guid), out);
}

/* ---- single steps ---- */

/* Other commands make Dovecot log an error. Only for a pattern it looks whether a folder exists. */
static bool is_listed(struct doveadm_server *s, const char *name)
{
    return ask(s, WORDS("mailbox list", "--", joined(name, "%").text)).text[0] != '\0';
}

static void remove_named(struct doveadm_server *s, struct folder_name name)
{
    if (is_listed(s, name.text)) {
        (void)RUN(s, "mailbox delete", "--", name.text);
    }
}

void work_folder_remove(struct doveadm_server *s, const struct dsync_order *o, const char *folder)
{
    remove_named(s, work_folder_name(o, folder));
}

void work_folder_remove_refills(struct doveadm_server *s, const struct dsync_order *o)
{
    struct setting_list more;
    work_folder_remove(s, o, WORK_REFILL);
    feed_config_namespaces(s->config, o->user, &more);
    for (unsigned i = 0; i < more.n; i++) {
        remove_named(s, joined(more.items[i], WORK_REFILL));
    }
}

/* A work folder gets another GUID if somebody opens it while Dovecot makes it. So this checks the
 * GUID afterwards. The folder may exist already. */
static bool create_with_guid(struct doveadm_server *s, const struct uuid *guid, const char *name)
{
    (void)RUN(s, "mailbox create", "-g", hex(guid).text, "--", name);
    return strcmp(status_of(s, "guid", name).text, hex(guid).text) == 0 ||
           RUN(s, "mailbox update", "--mailbox-guid", hex(guid).text, "--", name);
}

bool work_folder_probe(struct doveadm_server *s, const struct dsync_order *o)
{
    struct folder_name probe = work_folder_own(&o->names, WORK_PROBE);
    work_folder_remove(s, o, probe.text);
    return uuid_zero(&o->mailbox.guid) ||
           create_with_guid(s, &o->mailbox.guid, work_folder_name(o, probe.text).text);
}

bool work_folder_raise(struct doveadm_server *s, const struct dsync_order *o, const char *name)
{
    return RUN(s, "mailbox update", "--min-next-uid", number(o->mailbox.uidnext).text,
               "--min-highest-modseq", number(o->mailbox.modseq).text, "--", name);
}

bool work_folder_lend(struct doveadm_server *s, const struct dsync_order *o, const char *uids)
{
    struct folder_name name = work_folder_name(o, WORK_REJOIN);
    remove_named(s, name);
    (void)RUN(s, "mailbox create", "--", name.text); /* it may exist */
    return RUN(s, "copy", "--", name.text, "mailbox-guid", hex(&o->mailbox.source).text, "uid",
               uids);
}

bool work_folder_keep(struct doveadm_server *s, const struct dsync_order *o, const char *uids)
{
    struct folder_name name;
    if (!work_folder_find(s, &o->mailbox.guid, &name)) {
        return false;
    }
    if (name.text[0] == '\0') {
        return doveadm_server_fail(s, DSYNC_FAILED, "the home no longer has %s", o->mailbox.name);
    }
    if (uids[0] != '\0' && !RUN(s, "move", "--", name.text, "mailbox",
                                work_folder_name(o, WORK_REJOIN).text, "uid", uids)) {
        return false;
    }
    work_folder_remove(s, o, WORK_REJOIN);
    return true;
}

/* ---- raised numbers reach the disk ---- */

/* Syncs the file system that has this directory, or would have it. An empty path needs nothing. */
static bool sync_disk(struct folder_name path)
{
    for (char *slash; (slash = strrchr(path.text, '/')) != NULL; *slash = '\0') {
        int fd = open(path.text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0) {
            int failure = syncfs(fd) == 0 ? 0 : errno;
            close(fd);
            errno = failure;
            return failure == 0;
        }
        if (errno != ENOENT && errno != ENOTDIR) {
            return false;
        }
    }
    return true;
}

/* Returns an errno, or 0. ENOENT: the disks are synced, but there is no counter. */
static int settle_files(struct folder_name control, struct folder_name index, uint32_t floor)
{
    int failure = uidvalidity_raise(control.text, floor) ? 0 : errno;
    bool synced = sync_disk(control) && (strcmp(index.text, control.text) == 0 || sync_disk(index));
    return synced ? failure : errno;
}

/* name: of any folder in the namespace. NFS with root_squash lets in only the user. */
static int settle_namespace(struct doveadm_server *s, const char *name, uint32_t floor)
{
    struct folder_name control = path_of(s, "control", name), index = path_of(s, "index", name);
    struct doveadm_account user;
    int failure = settle_files(control, index, floor);
    if ((failure == EACCES || failure == EPERM) && doveadm_server_account(s, &user)) {
        (void)setfsgid(user.gid);
        (void)setfsuid(user.uid);
        failure = settle_files(control, index, floor);
        (void)setfsuid(geteuid());
        (void)setfsgid(getegid());
    }
    return failure;
}

bool work_folder_settle(struct doveadm_server *s, const struct dsync_order *o)
{
    uint64_t now_s = clock_wall_ms(&clock_system) / 1000;
    uint32_t floor = uidvalidity_plan(now_s, o->mailbox.uidvalidity, 0);
    struct setting_list more;
    feed_config_namespaces(s->config, o->user, &more);
    for (unsigned i = 0; i <= more.n; i++) {
        struct folder_name probe = joined(i == 0 ? o->names.prefix : more.items[i - 1],
                                          work_folder_own(&o->names, WORK_PROBE).text);
        const char *name = i == 0 ? "INBOX" : probe.text;
        int failure = settle_namespace(s, name, floor);
        if (failure == ENOENT) { /* Dovecot makes the counter with a folder, if it uses one */
            (void)RUN(s, "mailbox create", "--", probe.text);
            failure = settle_namespace(s, probe.text, floor);
            remove_named(s, probe);
            (void)settle_namespace(s, name, floor); /* or a power cut brings the folder back */
        }
        if (s->lost) {
            return false;
        }
        if (failure != 0 && failure != ENOENT) {
            log_warn("event=helper.not_settled user=%s why=\"%s\"", s->user, strerror(failure));
            return doveadm_server_fail(s, DSYNC_FAILED, "cannot raise and sync the numbers: %s",
                                       strerror(failure));
        }
    }
    return true;
}

/* ---- a folder takes the place of an empty one ---- */

static bool move_children(struct doveadm_server *s, char separator, const char *from,
                          const char *to)
{
    struct folder_name pattern = joined(from, (char[]){separator, '%', '\0'}), child, last = {""};
    size_t n = strlen(from);
    while (child = ask(s, WORDS("mailbox list", "--", pattern.text)),
           strncmp(child.text, pattern.text, n + 1) == 0 && strcmp(child.text, last.text) != 0) {
        if (!RUN(s, "mailbox rename", "--", child.text, joined(to, child.text + n).text)) {
            return false;
        }
        last = child;
    }
    return true;
}

/* A failure may leave the INBOX with the next UIDVALIDITY. It keeps its GUID. */
static bool replace_maildir(struct doveadm_server *s, const char *staged, const char *staged_path)
{
    struct folder_name path = path_of(s, "mailbox", "INBOX"),
                       control = path_of(s, "control", "INBOX"),
                       staged_control = path_of(s, "control", staged),
                       guid = status_of(s, "guid", "INBOX");
    const struct maildir inbox = {path.text, control.text},
                         from = {staged_path, staged_control.text};
    uint32_t uidvalidity = (uint32_t)count_of(s, "uidvalidity", "INBOX");
    if (guid.text[0] == '\0' || uidvalidity == 0) {
        return false;
    }
    uidvalidity = uidvalidity % UINT32_MAX + 1;
    bool restarted = maildir_restart_uids(&inbox, &from, uidvalidity, guid.text);
    /* A session that knows the old UIDs could flag or move the new messages with these UIDs. */
    if (restarted &&
        !(RUN(s, "mailbox update", "--uid-validity", number(uidvalidity).text, "INBOX") &&
          drain_kick(s))) {
        return false;
    }
    if (!restarted || !maildir_replace(&inbox, &from)) {
        return doveadm_server_fail(s, DSYNC_FAILED, "cannot replace the Maildir %s: %s", path.text,
                                   strerror(errno));
    }
    (void)RUN(s, "mailbox delete", "-e", "--", staged);
    return RUN(s, "search", "mailbox", "INBOX", "uid", "1"); /* makes Dovecot index it anew */
}

static bool replace(struct doveadm_server *s, const struct dsync_order *o, const char *staged,
                    const char *name)
{
    struct folder_name path = path_of(s, "mailbox", staged);
    if (strcmp(name, "INBOX") == 0 && maildir_exists(path.text)) {
        return replace_maildir(s, staged, path.text);
    }
    /* A deleted mailbox with folders below it may still answer with its GUID. */
    if (status_of(s, "messages", name).text[0] != '\0' &&
        !RUN(s, "mailbox delete", "-e", "--", name)) {
        return false;
    }
    if (RUN(s, "mailbox rename", "--", staged, name)) {
        return true;
    }
    /* In most layouts a name is taken as long as folders lie below it. */
    if (move_children(s, o->names.separator, name, staged)) {
        (void)RUN(s, "mailbox delete", "-e", "--", name);
    }
    if (RUN(s, "mailbox rename", "--", staged, name)) {
        return true;
    }
    (void)move_children(s, o->names.separator, staged, name);
    return false;
}

/* ---- refill ---- */

bool work_folder_stage(struct doveadm_server *s, const struct dsync_order *o)
{
    struct folder_name staged = staged_name(s, o, WORK_REFILL);
    struct folder_name guid = status_of(s, "guid", staged.text);
    if (strcmp(guid.text, hex(&o->mailbox.staged).text) == 0) {
        return true;
    }
    if (strcmp(guid.text, hex(&o->mailbox.guid).text) == 0 && /* a swap has failed half way */
        count_of(s, "uidvalidity", staged.text) == o->mailbox.uidvalidity &&
        count_of(s, "messages", staged.text) > 0) {
        return RUN(s, "mailbox update", "--mailbox-guid", hex(&o->mailbox.staged).text, "--",
                   staged.text);
    }
    remove_named(s, staged);
    return count_of(s, "uidnext", staged.text) > 1
               ? doveadm_server_fail(s, DSYNC_FAILED, "cannot remove the folder %s", staged.text)
               : create_with_guid(s, &o->mailbox.staged, staged.text) &&
                     RUN(s, "mailbox update", "--uid-validity", number(o->mailbox.uidvalidity).text,
                         "--", staged.text);
}

static bool salvage_restore(struct doveadm_server *s, const struct dsync_order *o,
                            const char *refilled);

/* The folder gets its GUID even if it did not exist. Dovecot remembers deleted GUIDs, and dsync
 * never makes such a folder again. */
bool work_folder_swap(struct doveadm_server *s, const struct dsync_order *o, const char *uids,
                      bool (*give_up)(struct doveadm_server *s, const struct dsync_order *o,
                                      const char *uids))
{
    const struct dsync_mailbox *m = &o->mailbox;
    struct folder_name name, staged = staged_name(s, o, WORK_REFILL);
    if (!salvage_restore(s, o, staged.text) || !work_folder_find(s, &m->source, &name)) {
        return false;
    }
    bool exists = name.text[0] != '\0';
    name = exists ? name : joined(m->name, "");
    if (!exists && count_of(s, "messages", name.text) > 0) {
        return true; /* another folder has the name; the next run renames it */
    }
    if (exists && count_of(s, "messages", name.text) > m->messages) {
        return doveadm_server_fail(s, DSYNC_FAILED, "%s gets mail at the copy", name.text);
    }
    if (exists && !give_up(s, o, uids)) {
        return false;
    }
    /* replace_maildir() raises the UIDVALIDITY of the empty INBOX, and may fail after that. It must
     * stay below the one at home, because dsync gives two empty mailboxes the higher one. */
    if (exists && strcmp(name.text, "INBOX") == 0 && count_of(s, "messages", "INBOX") == 0 &&
        !RUN(s, "mailbox update", "--uid-validity", "1", "INBOX")) {
        return false;
    }
    /* The GUID changes first. Otherwise a crash could leave a folder that looks like new mail. */
    return RUN(s, "mailbox update", "--mailbox-guid", hex(&m->guid).text, "--", staged.text) &&
           replace(s, o, staged.text, name.text);
}

/* ---- restore ---- */

struct listed {
    XXH128_hash_t guid; /* first, for compare_guids() */
    uint32_t uid;
};

static int compare_guids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(XXH128_hash_t));
}

/* out: of struct listed, in the order of the UIDs. With the GUID alone, doveadm would cut each page
 * down to the size of the first folder that it opens. */
static bool list_messages(struct doveadm_server *s, const char *name, struct uuid *out_guid,
                          struct buffer *out)
{
    const char *uid, *guid;
    struct folder_name its = status_of(s, "guid", name);
    uint64_t messages = count_of(s, "messages", name);
    bool listed = messages == 0 || uuid_parse(its.text, out_guid);
    for (uint64_t first = 1; listed && first <= messages; first += LIST_PAGE) {
        struct folder_name from = joined(number(first).text, ":");
        listed = RUN(s, "fetch", "uid guid", "mailbox", name, "mailbox-guid", its.text,
                     joined(from.text, number(first + LIST_PAGE - 1).text).text);
        while (listed && (uid = doveadm_server_value(s)) != NULL &&
               (guid = doveadm_server_value(s)) != NULL) {
            struct listed m = {XXH3_128bits(guid, strlen(guid)), (uint32_t)strtoul(uid, NULL, 10)};
            listed = buffer_append(out, &m, sizeof(m)) == OK;
        }
    }
    return listed;
}

/* Some messages of the home's mailbox, and the restored ones with the same GUIDs. */
struct doubles {
    struct uuid mailbox, staged;
    uint32_t uids[READER_MESSAGES_MAX], staged_uids[READER_MESSAGES_MAX], n;
};

static const struct read_message *find_readable(const struct reading *r, uint32_t uid)
{
    for (const struct read_message *m = r->messages; m < r->messages + r->n; m++) {
        if (m->uid == uid && m->readable) {
            return m;
        }
    }
    return NULL;
}

static bool read_all(struct doveadm_server *s, const struct uuid *mailbox, const uint32_t *uids,
                     uint32_t n, struct reading *out)
{
    char text[READER_MESSAGES_MAX * sizeof(",4294967295")];
    for (size_t i = 0, at = 0; i < n; i++) {
        at += (size_t)snprintf(text + at, sizeof(text) - at, ",%" PRIu32, uids[i]);
    }
    return reader_read(s, mailbox, text + 1, out);
}

/* If two texts differ, both stay: the one from the copy may be the damaged one. */
static bool drop_equal(struct doveadm_server *s, struct doubles *d)
{
    static struct reading own, staged;
    static struct uid_set equal;
    memset(&equal, 0, sizeof(equal));
    if (!read_all(s, &d->mailbox, d->uids, d->n, &own) ||
        !read_all(s, &d->staged, d->staged_uids, d->n, &staged)) {
        return false;
    }
    for (uint32_t i = 0; i < d->n; i++) {
        const struct read_message *a = find_readable(&own, d->uids[i]),
                                  *b = find_readable(&staged, d->staged_uids[i]);
        if (b != NULL && (a == NULL || memcmp(a->hash, b->hash, sizeof(a->hash)) == 0)) {
            (void)uid_set_add(&equal, d->uids[i]);
        }
    }
    d->n = 0;
    return equal.n == 0 ||
           RUN(s, "expunge", "mailbox-guid", hex(&d->mailbox).text, "uid", equal.text);
}

/* A mailbox that has lost only its list of UIDs is a new one for Dovecot, with the old messages. */
static bool drop_doubles(struct doveadm_server *s, const char *staged, const char *name)
{
    struct doubles d = {.n = 0};
    struct buffer restored = {0}, own = {0};
    bool done =
        list_messages(s, staged, &d.staged, &restored) && list_messages(s, name, &d.mailbox, &own);
    const size_t size = sizeof(struct listed), n = restored.size / size;
    if (n > 0) {
        qsort(restored.data, n, size, compare_guids);
    }
    for (size_t i = 0; done && n > 0 && i < own.size / size; i++) {
        const struct listed *m = (const struct listed *)own.data + i,
                            *twin = bsearch(m, restored.data, n, size, compare_guids);
        if (twin != NULL) {
            d.uids[d.n] = m->uid;
            d.staged_uids[d.n++] = twin->uid;
        }
        done = d.n < READER_MESSAGES_MAX || drop_equal(s, &d);
    }
    buffer_deinit(&restored);
    buffer_deinit(&own);
    return done && (d.n == 0 || drop_equal(s, &d));
}

static bool move_what_it_lacks(struct doveadm_server *s, const char *mailbox, const char *staged,
                               struct uuid guid)
{
    struct uuid its;
    if (!uuid_parse(status_of(s, "guid", mailbox).text, &its)) {
        return false;
    }
    /* With one GUID each message would be its own double. The next try still finds the mailbox. */
    guid.bytes[STAGED_SHARED_BYTES] ^= uuid_equal(&its, &guid);
    return RUN(s, "mailbox update", "--mailbox-guid", hex(&guid).text, "--", staged) &&
           drop_doubles(s, mailbox, staged) &&
           RUN(s, "move", "--", mailbox, "mailbox-guid", hex(&guid).text, "all");
}

/* replace() may have moved the folders below the mailbox to this one. */
static bool is_empty(struct doveadm_server *s, const char *staged)
{
    return strcmp(status_of(s, "messages", staged).text, "0") == 0 &&
           RUN(s, "mailbox list", "--", joined(staged, "*").text) &&
           doveadm_server_value(s) != NULL && doveadm_server_value(s) == NULL;
}

/* The mailbox may come back, so its work folder needs a GUID that is not like its own. */
static struct word unlike(struct uuid guid)
{
    XXH128_hash_t other = XXH3_128bits(&guid, sizeof(guid));
    memcpy(&guid, &other, sizeof(guid));
    return hex(&guid);
}

/* The work folder goes if it is empty, and otherwise becomes a folder of the user. */
static bool dissolve(struct doveadm_server *s, const char *staged, struct word guid)
{
    struct folder_name name;
    if (is_empty(s, staged)) {
        (void)RUN(s, "mailbox delete", "-e", "--", staged);
        return true;
    }
    text_format(name.text, sizeof(name.text), "%.*sRecovered-%.8s",
                (int)(strstr(staged, WORK_FOLDER) - staged), staged, guid.text);
    return RUN(s, "mailbox update", "--mailbox-guid", guid.text, "--", staged) &&
           RUN(s, "mailbox subscribe", "--", name.text) &&
           RUN(s, "mailbox rename", "--", staged, name.text);
}

/* This store was the home, and a failover has cut its restore short. That work folder has the GUID
 * of the mailbox, and may have new mail that exists nowhere else. */
static bool salvage_restore(struct doveadm_server *s, const struct dsync_order *o,
                            const char *refilled)
{
    struct folder_name left = restore_name(s, o);
    struct word guid = unlike(o->mailbox.staged);
    return !is_listed(s, left.text) ||
           (RUN(s, "mailbox update", "--mailbox-guid", guid.text, "--", left.text) &&
            drop_doubles(s, refilled, left.text) && dissolve(s, left.text, guid));
}

/* dsync does not copy a work folder, and a later repair would remove this one. */
bool work_folder_salvage(struct doveadm_server *s, const char *name)
{
    struct folder_name mailbox;
    struct uuid guid;
    if (strstr(name, WORK_REFILL) == NULL || !uuid_parse(status_of(s, "guid", name).text, &guid) ||
        !find(s, &guid, STAGED_SHARED_BYTES, &mailbox)) {
        return doveadm_server_fail(s, DSYNC_FAILED, "cannot look at the folder %s", name);
    }
    /* One damaged message can make each try fail. The user must get a home in spite of that. */
    if (mailbox.text[0] != '\0' && strstr(mailbox.text, WORK_FOLDER) == NULL &&
        !move_what_it_lacks(s, mailbox.text, name, guid) && s->lost) {
        return false;
    }
    return dissolve(s, name, unlike(guid));
}

static bool put_in_place(struct doveadm_server *s, const struct dsync_order *o, const char *staged,
                         const char *name)
{
    const struct dsync_mailbox *m = &o->mailbox;
    if (count_of(s, "messages", staged) < m->messages) {
        return doveadm_server_fail(s, DSYNC_FAILED, "the copy did not send all messages of %s",
                                   name);
    }
    if (!work_folder_raise(s, o, staged)) {
        return false;
    }
    for (int i = 0; i < REPLACE_TRIES; i++) {
        struct folder_name guid = status_of(s, "guid", name);
        if (strcmp(guid.text, hex(&m->guid).text) == 0) {
            return true;
        }
        if ((guid.text[0] == '\0' ||
             ((i > 0 || drop_doubles(s, staged, name)) &&
              RUN(s, "move", "--", staged, "mailbox-guid", guid.text, "all"))) &&
            replace(s, o, staged, name)) {
            return true;
        }
    }
    /* The new mail must not stay where nobody reports or copies it. */
    if (status_of(s, "guid", name).text[0] != '\0' || RUN(s, "mailbox create", "--", name)) {
        (void)RUN(s, "move", "--", name, "mailbox", staged, "uid",
                  joined(number(m->uidnext - NUMBERS_UNSEEN).text, ":4294967294").text);
    }
    return false;
}

bool work_folder_restore(struct doveadm_server *s, const struct dsync_order *o,
                         bool (*pull)(struct doveadm_server *s, const struct dsync_order *o))
{
    const struct dsync_mailbox *m = &o->mailbox;
    struct folder_name name, staged = restore_name(s, o),
                             scripts = work_folder_name(o, WORK_SCRIPTS);
    bool inbox = strcmp(m->name, "INBOX") == 0;
    if (!work_folder_find(s, &m->guid, &name)) {
        return false;
    }
    if (name.text[0] != '\0' && strcmp(name.text, staged.text) != 0) {
        /* Sieve scripts travel as attributes of the INBOX, and only when it has this name. */
        if (inbox && status_of(s, "guid", scripts.text).text[0] != '\0') {
            (void)RUN(s, "mailbox delete", "-e", "--", staged.text);
            /* A Maildir has got a new index, which has forgotten the raised MODSEQ. */
            if (!pull(s, o) || !work_folder_raise(s, o, name.text)) {
                return false;
            }
            work_folder_remove(s, o, WORK_SCRIPTS);
        }
        bool old_backup = count_of(s, "uidnext", name.text) + NUMBERS_UNSEEN < m->uidnext;
        return !old_backup || work_folder_raise(s, o, name.text);
    }
    /* Only a younger mailbox gives way. UIDVALIDITY is a time in Dovecot. */
    uint64_t rival = count_of(s, "uidvalidity", m->name);
    bool taken = rival != 0 && rival < m->uidvalidity;
    struct folder_name place = joined(m->name, taken ? joined("-", hex(&m->guid).text).text : "");
    if (inbox && taken) {
        return true; /* the copy has made this one; a repair brings its mail home */
    }
    if (inbox) {
        (void)RUN(s, "mailbox create", "--", scripts.text); /* it may exist */
    }
    bool restored = (name.text[0] != '\0' || create_with_guid(s, &m->guid, staged.text)) &&
                    RUN(s, "mailbox update", "--uid-validity", number(m->uidvalidity).text, "--",
                        staged.text) &&
                    pull(s, o) && put_in_place(s, o, staged.text, place.text);
    if (restored && m->subscribed) {
        (void)RUN(s, "mailbox subscribe", "--", place.text);
    }
    return restored && (!inbox || doveadm_server_fail(s, DSYNC_MORE, "its attributes follow"));
}
