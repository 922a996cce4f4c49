#include "mailhost/helper/self_probe_steps.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "mailhost/helper/map.h"

#define CLIENT "127.77.81.1" /* no real client has this address, so none suffers a penalty */

/* The name is new each time, so that Dovecot's auth cache does not have it. Some passdbs depend on
 * the domain. */
static int try_login(struct doveadm_server *s)
{
    char name[2 * USER_NAME_MAX], said[1024];
    const char *domain = strrchr(s->user, '@');
    text_format(name, sizeof(name), MAP_TRIAL "%" PRIu64 "%s", clock_wall_ms(&clock_system),
                domain != NULL ? domain : "");
    bool passes = doveadm_server_spawn(s,
                                       WORDS("auth", "test", "-x", "service=imap", "-x",
                                             ("rip=" CLIENT), "-x", "no-penalty", name, "probe"),
                                       STDOUT_FILENO, said, sizeof(said));
    if (strstr(said, "  code=temp_fail\n") != NULL || strstr(said, "  temp\n") != NULL) {
        if (doveadm_server_spawn(s, WORDS("auth", "lookup", s->user), STDOUT_FILENO, said,
                                 sizeof(said))) {
            return SELF_PROBE_PASSED; /* an earlier passdb has the users */
        }
        (void)doveadm_server_fail(s, DSYNC_FAILED, "a passdb does not answer");
        return SELF_PROBE_NO_LOGIN;
    }
    (void)doveadm_server_fail(s, DSYNC_FAILED, "doveadm auth test has failed");
    return passes || s->exit_code == EX_NOPERM ? SELF_PROBE_PASSED : EX_UNAVAILABLE;
}

/* Only errors of the whole disk count. [copy] disk_reserve judges the room for bytes. */
static int try_disk(struct doveadm_server *s, const char *directory)
{
    int fd = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    bool written = fd >= 0 && write(fd, "", 1) == 1 && fdatasync(fd) == 0;
    if (!written && (errno == EROFS || errno == EIO || (errno == ENOSPC && fd < 0))) {
        (void)doveadm_server_fail(s, DSYNC_FAILED, "the mail disk takes no file: %s",
                                  strerror(errno));
        return SELF_PROBE_NO_STORE;
    }
    return SELF_PROBE_PASSED; /* the process ends, and the file with it */
}

int self_probe_steps(struct doveadm_server *s)
{
    int end = try_login(s);
    if (end != SELF_PROBE_PASSED || !doveadm_server_connect(s)) {
        return end != SELF_PROBE_PASSED ? end : EX_UNAVAILABLE;
    }
    if (doveadm_server_field(s, "uid") == NULL && s->end != DSYNC_NO_USER) {
        bool is_lost = s->lost;
        (void)doveadm_server_fail(s, DSYNC_FAILED, "the userdb does not answer");
        return is_lost ? EX_UNAVAILABLE : SELF_PROBE_NO_LOGIN;
    }
    const char *path = doveadm_server_run(s, WORDS("mailbox path", "-t", "mailbox", "INBOX"))
                           ? doveadm_server_value(s)
                           : NULL;
    return path != NULL ? try_disk(s, path) : SELF_PROBE_PASSED;
}
