#include "mailhost/dovecot/doveadm.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define FAILED ": Failed to lookup mailbox status: "

/* `auth-master: userdb list: connect(/run/dovecot/auth-userdb) failed: Connection refused` */
static bool says_unreachable(const char *line)
{
    const char *at = strstr(line, "auth-master: ");
    at = at == NULL ? NULL : strstr(at, ": connect(");
    return at != NULL && (strstr(at, ") failed: Connection refused") != NULL ||
                          strstr(at, ") failed: No such file or directory") != NULL);
}

/* `doveadm(USER): Error: Mailbox NAME: Failed to lookup mailbox status: Mailbox doesn't exist:
 * NAME` */
static bool says_absent(const char *line)
{
    return strstr(line, FAILED "Mailbox doesn't exist: ") != NULL;
}

/* Is this a debug line or a warning? The name of a folder in an error may look like one. */
static bool says_no_error(const char *line)
{
    bool chat = strstr(line, ": Debug: ") != NULL || strstr(line, ": Info: ") != NULL ||
                strstr(line, ": Warning: ") != NULL;
    return chat && strstr(line, ": Error: ") == NULL && strstr(line, ": Fatal: ") == NULL &&
           strstr(line, ": Panic: ") == NULL;
}

static bool ends_with(const char *line, const char *end)
{
    size_t n = strlen(line), end_n = strlen(end);
    return n >= end_n && strcmp(line + n - end_n, end) == 0;
}

/* Dovecot lists some entries that it can never open. Such an entry is a file beside the mailboxes
 * (.dovecot.sieve in a Maildir, notes.txt beside mbox files), or a directory whose name is that of
 * no mailbox, such as `.Old.` with the dot as separator. */
static bool says_file(const char *line)
{
    return ends_with(line, " failed: Not a directory") ||
           strstr(line, FAILED "Invalid mailbox name: ") != NULL ||
           ends_with(line, FAILED "Mailbox isn't a valid mbox file");
}

bool doveadm_harmless(struct child *c, const char *line)
{
    c->unreachable = c->unreachable || says_unreachable(line);
    bool file = says_file(line);
    c->status_explained = c->status_explained || file;
    return file || says_absent(line) || says_no_error(line);
}

bool doveadm_file_name(const char *line, char *out_name, size_t size)
{
    static const char before[] = ": Mailbox ";
    const char *name = strstr(line, before), *end = strstr(line, FAILED);
    if (!says_file(line) || name == NULL || end == NULL || end < name + sizeof(before) - 1) {
        return false;
    }
    name += sizeof(before) - 1;
    size_t n = (size_t)(end - name);
    if (n >= size) {
        return false;
    }
    memcpy(out_name, name, n);
    out_name[n] = '\0';
    return true;
}

bool doveadm_listing_whole(const struct child *c)
{
    return child_succeeded(c) || (!c->timed_out && !c->killed && c->signal == 0 &&
                                  c->error_lines > 0 && c->error_lines == c->error_lines_harmless &&
                                  (c->exit_status == DOVEADM_EX_NOTFOUND || c->status_explained));
}

static enum status start(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                         struct doveadm_question *q, const char *user, int file)
{
    strncpy(q->user, user != NULL ? user : "", sizeof(q->user) - 1);
    q->names = f->names;
    c->harmless = c->harmless == NULL ? doveadm_harmless : c->harmless;
    c->status_explained = false;
    if (file >= 0) {
        fcntl(file, F_ADD_SEALS, HELPER_SEALS); /* the helper checks the seals */
    }
    return child_ask(c, loop, f->helper, q, file, f->pull_deadline_ms);
}

enum status doveadm_start(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                          enum doveadm_ask ask, const char *user, int file)
{
    return start(c, loop, f, &(struct doveadm_question){.ask = ask}, user, file);
}

enum status doveadm_start_map(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                              struct doveadm_question *q, int file)
{
    return start(c, loop, f, q, NULL, file);
}

bool doveadm_continue_public(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                             const char *user)
{
    char prefix[SETTING_ITEM_MAX];
    if (c->asked != DOVEADM_STATUS || !doveadm_listing_whole(c) ||
        !feed_config_public(f, user, prefix)) {
        return false;
    }
    if (doveadm_start(c, loop, f, DOVEADM_PUBLIC, user, -1) == OK) {
        return true;
    }
    c->killed = true; /* the listing is not whole */
    return false;
}

enum status doveadm_start_messages(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                                   const char *user, const struct uuid *mailbox)
{
    struct doveadm_question q = {.ask = DOVEADM_REJOINING};
    if (mailbox != NULL) {
        q = (struct doveadm_question){.ask = DOVEADM_MESSAGES, .mailbox = *mailbox};
    }
    return start(c, loop, f, &q, user, -1);
}

enum status doveadm_setting(const char *line, struct buffer *settings)
{
    const char *value = strchr(line, '=');
    size_t n = value == NULL ? 0 : (size_t)(value - line);
    uint8_t *at;
    if (!doveadm_expunges(line, n)) {
        return OK;
    }
    enum status s = buffer_reserve(settings, n + sizeof("=0"), &at);
    if (s == OK) {
        memcpy(at, line, n);
        memcpy(at + n, "=0", sizeof("=0"));
        settings->size += n + sizeof("=0");
    }
    return s;
}

enum status doveadm_start_session(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                                  const char *user, const struct buffer *settings)
{
    int file = memfd_create("settings", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (file < 0 || write(file, settings->data, settings->size) != (ssize_t)settings->size) {
        close(file);
        return STATUS_NO_MEMORY;
    }
    enum status s = doveadm_start(c, loop, f, DOVEADM_SESSION, user, file);
    close(file);
    return s;
}

bool doveadm_prints_sections(const struct child *c)
{
    return strstr(c->error, "invalid option -- 'S'") != NULL;
}
