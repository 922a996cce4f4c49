#include "mailhost/helper/doveadm_command.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"

bool doveadm_user_valid(const char *user)
{
    size_t n = strnlen(user, USER_NAME_MAX + 1);
    if (n == 0 || n > USER_NAME_MAX || user[0] == ' ' || user[n - 1] == ' ' || user[0] == '-') {
        return false; /* doveadm would take a name with - for an option */
    }
    for (size_t at = 0, size; at < n; at += size) {
        uint32_t code;
        size = text_character(user + at, n - at, &code);
        if (size == 0 || code < ' ' || code == 0x7f || code == '*' || code == '?') {
            return false; /* * and ? name other users too */
        }
    }
    return true;
}

bool doveadm_user_allowed(const struct feed_config *f, const char *user)
{
    return doveadm_user_valid(user) && feed_config_follows(f, user);
}

bool doveadm_expunges(const char *name, size_t n)
{
    static const char *const ends[] = {"/autoexpunge", "/autoexpunge_max_mails"};
    for (size_t i = 0; i < sizeof(ends) / sizeof(*ends); i++) {
        size_t end = strlen(ends[i]);
        if (n > end && memcmp(name + n - end, ends[i], end) == 0) {
            return true;
        }
    }
    return false;
}

/* These options keep a look at mail from changing it. Dovecot ignores those of another version.
 * Debug lines show fields of the userdb, which may be keys. The last two let a session read folders
 * to which an ACL gives their owner no rights: their mail is copied, too. */
static const char *const leave_alone[] = {
    "mail_debug=no",
    "auth_debug=no",
    "log_debug=",
    "plugin/last_login_dict=",           /* 2.3 */
    "mail_plugins/last_login=no",        /* 2.4 */
    "*/mailbox_autoexpunge=0",           /* 2.4 */
    "*/mailbox_autoexpunge_max_mails=0", /* 2.4 */
    "plugin/acl=",                       /* 2.3 */
    "acl_driver="                        /* 2.4 */
};
#define LEAVE_ALONE_N (sizeof(leave_alone) / sizeof(*leave_alone))

#define WORDS_MAX   10
#define THE_USER    ""
#define THE_PUBLIC  "{*}"
#define THE_MAILBOX "{}"
/* One star stands for the folders of a namespace without a prefix only. With two patterns Dovecot
 * looks through all personal namespaces and compares each folder, whatever its prefix. */
#define ALL "*", "*"

static const struct {
    bool user, file; /* does it name a user, and is there a file with it? */
    const char *words[WORDS_MAX];
} questions[] = {
    [DOVEADM_CONFIG] = {false, false, {"config", "-S", "-f", "service=imap"}},
    [DOVEADM_USERS] = {false, false, {"user", "*"}},
    [DOVEADM_STATUS] = {true,
                        false,
                        {"-f", "tab", "mailbox", "status", "-u", THE_USER, STATUS_FIELDS, ALL}},
    [DOVEADM_STATUS_ALL] =
        {false, true, {"-f", "tab", "mailbox", "status", "-F", "/dev/fd/3", STATUS_FIELDS, ALL}},
    [DOVEADM_SUBSCRIBED] = {false,
                            true,
                            {"-f", "tab", "mailbox", "list", "-s", "-F", "/dev/fd/3", ALL}},
    [DOVEADM_SESSION] = {true, true, {"exec", "imap", "-u", THE_USER}},
    [DOVEADM_MESSAGES] = {true,
                          false,
                          {"-f", "tab", "fetch", "-u", THE_USER, "uid guid", "mailbox-guid",
                           THE_MAILBOX}},
    [DOVEADM_REJOINING] = {true,
                           false,
                           {"-f", "tab", "fetch", "-u", THE_USER, "uid guid", "mailbox",
                            ("*" WORK_REJOIN)}},
    [DOVEADM_SETTINGS] = {false, false, {"config", "-n"}},
    [DOVEADM_PUBLIC] = {true,
                        false,
                        {"-f", "tab", "mailbox", "status", "-u", THE_USER, STATUS_FIELDS,
                         THE_PUBLIC}},
    [DOVEADM_PATH] = {true, false, {"mailbox", "path", "-t", "mailbox", "-u", THE_USER, "INBOX"}},
    [DOVEADM_KEPT] = {true, false, {NULL}}, /* only checked here */
    [DOVEADM_PROBE] = {true, false, {NULL}},
    [DOVEADM_SELF_PROBE] = {true, false, {NULL}},
    [DOVEADM_MAP_HOMES] = {false, true, {NULL}},
    [DOVEADM_MAP_MOVES] = {false, true, {NULL}},
    [DOVEADM_DRAIN] = {false, true, {NULL}},
};
#define QUESTIONS_N (sizeof(questions) / sizeof(*questions))

static bool question_valid(const struct feed_config *f, const struct doveadm_question *q, bool file)
{
    return q->ask < QUESTIONS_N && file == questions[q->ask].file &&
           memchr(q->user, '\0', sizeof(q->user)) != NULL &&
           memchr(q->names.prefix, '\0', sizeof(q->names.prefix)) != NULL &&
           memchr(q->names.store, '\0', sizeof(q->names.store)) != NULL &&
           (q->ask < DOVEADM_MAP_HOMES || f->routes_n > 0) && q->lost <= f->routes_n &&
           (questions[q->ask].user ? doveadm_user_allowed(f, q->user) : q->user[0] == '\0');
}

/* Each line of the file must name a user about whom the feed may ask. */
static bool users_allowed(const struct feed_config *f, int file)
{
    char line[USER_NAME_MAX + 1];
    ssize_t n;
    for (off_t at = 0; (n = pread(file, line, sizeof(line), at)) > 0;) {
        char *end = memchr(line, '\n', (size_t)n);
        if (end == NULL || memchr(line, '\0', (size_t)(end - line)) != NULL) {
            return false;
        }
        *end = '\0';
        if (!doveadm_user_allowed(f, line)) {
            return false;
        }
        at += end + 1 - line;
    }
    return n == 0;
}

/* The settings stay in memory until this process ends. false: the file holds something else. */
static bool map_settings(int file, const char **out_text, size_t *out_size, size_t *out_n)
{
    struct stat st;
    *out_n = *out_size = 0;
    if (fstat(file, &st) != 0 || st.st_size > (off_t)DOVEADM_SETTINGS_BYTES_MAX) {
        return false;
    }
    if (st.st_size == 0) {
        return true;
    }
    size_t size = (size_t)st.st_size;
    const char *text = mmap(NULL, size, PROT_READ, MAP_PRIVATE, file, 0);
    bool valid = text != MAP_FAILED && text[size - 1] == '\0';
    for (size_t at = 0; valid && at < size; at += strlen(text + at) + 1) {
        size_t n = strcspn(text + at, "=");
        valid = doveadm_expunges(text + at, n) && strcmp(text + at + n, "=0") == 0;
        ++*out_n;
    }
    *out_text = text;
    *out_size = size;
    return valid;
}

static size_t add_leave_alone(const char **argv)
{
    for (size_t i = 0; i < LEAVE_ALONE_N; i++) {
        argv[2 * i] = "-o";
        argv[2 * i + 1] = leave_alone[i];
    }
    return 2 * LEAVE_ALONE_N;
}

const char **doveadm_command(const struct feed_config *f, const struct doveadm_question *q,
                             int file)
{
    static char mailbox[UUID_TEXT_SIZE],
        pattern[SETTING_ITEM_MAX + 1]; /* a process runs one command */
    const char *settings = NULL;
    size_t n = 0, size = 0, settings_n = 0;
    bool session = q->ask == DOVEADM_SESSION;
    bool has_users =
        file >= 0 && !session && q->ask != DOVEADM_MAP_HOMES && q->ask != DOVEADM_MAP_MOVES;
    if (!question_valid(f, q, file >= 0) || (has_users && !users_allowed(f, file)) ||
        (session && !map_settings(file, &settings, &size, &settings_n))) {
        return NULL;
    }
    if (q->ask == DOVEADM_PUBLIC) {
        if (!feed_config_public(f, q->user, pattern)) {
            return NULL;
        }
        memcpy(pattern + strlen(pattern), "*", sizeof("*"));
    }
    const char **argv = calloc(4 + WORDS_MAX + 4 * LEAVE_ALONE_N + 2 * settings_n, sizeof(*argv));
    if (argv == NULL) {
        return NULL;
    }
    argv[n++] = f->doveadm;
    if (f->doveadm_config[0] != '\0') {
        argv[n++] = "-c";
        argv[n++] = f->doveadm_config;
    }
    n += add_leave_alone(argv + n);
    uuid_format(&q->mailbox, mailbox);
    for (const char *const *word = questions[q->ask].words; *word != NULL; word++) {
        argv[n++] = strcmp(*word, THE_USER) == 0      ? q->user
                    : strcmp(*word, THE_MAILBOX) == 0 ? mailbox
                    : strcmp(*word, THE_PUBLIC) == 0  ? pattern
                                                      : *word;
    }
    if (session) {
        n += add_leave_alone(argv + n); /* doveadm does not pass its own options on to imap */
    }
    for (size_t at = 0; at < size; at += strlen(argv[n - 1]) + 1) {
        argv[n++] = "-o";
        argv[n++] = settings + at;
    }
    return argv;
}
