/* A folder takes the place of an INBOX, in a real directory. */
#include "mailhost/helper/maildir.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "tests/lib/check.h"

#define LOCK "dovecot-uidlist.lock"

static void touch(const char *path)
{
    CHECK_EQ(close(creat(path, 0600)), 0);
}

/* The caller has emptied the INBOX already. A failure would leave the copy without these UIDs. */
static void the_swap_waits_while_dovecot_has_the_lock(void)
{
    char top[] = "/tmp/mq-test-maildir-XXXXXX";
    CHECK(mkdtemp(top) != NULL && chdir(top) == 0);
    CHECK(mkdir("cur", 0700) == 0 && mkdir(".work", 0700) == 0);
    CHECK(mkdir(".work/cur", 0700) == 0 && mkdir(".work/new", 0700) == 0);
    touch(".work/new/1");
    touch(".work/dovecot-uidlist");
    touch(LOCK);
    pid_t dovecot = fork();
    if (dovecot == 0) {
        usleep(200000);
        _exit(access("cur/1", F_OK) == 0 || unlink(LOCK) != 0);
    }
    int status = -1;
    CHECK(maildir_replace(&(struct maildir){".", "."}, &(struct maildir){".work", ".work"}));
    CHECK(waitpid(dovecot, &status, 0) == dovecot && status == 0);
    CHECK(unlink("cur/1") == 0 && unlink("dovecot-uidlist") == 0);
    CHECK(rmdir("cur") == 0 && rmdir(".work/new") == 0 && rmdir(".work") == 0);
    CHECK_EQ(rmdir(top), 0);
}

CHECK_MAIN
{
    RUN(the_swap_waits_while_dovecot_has_the_lock);
}
