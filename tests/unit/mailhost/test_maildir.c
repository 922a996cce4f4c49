/* A folder takes the place of an INBOX, in a real directory. */
#include "mailhost/helper/maildir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "tests/lib/check.h"

#define UIDLIST     "dovecot-uidlist"
#define LOCK        UIDLIST ".lock"
#define UNUSED_LIST "3 V7 N1 G5a\n"

static const struct maildir inbox = {".", "."}, work = {".work", ".work"};

static void put(const char *path, const char *text)
{
    int fd = creat(path, 0600);
    CHECK_EQ(write(fd, text, strlen(text)), strlen(text));
    CHECK_EQ(close(fd), 0);
}

static void make_folders(char *top)
{
    CHECK(mkdtemp(top) != NULL && chdir(top) == 0);
    CHECK(mkdir("cur", 0700) == 0 && mkdir(".work", 0700) == 0);
    CHECK(mkdir(".work/cur", 0700) == 0 && mkdir(".work/new", 0700) == 0);
    put(".work/new/1", "");
    put(".work/" UIDLIST, "");
    put(UIDLIST, UNUSED_LIST);
}

static void check_replaced_and_remove(const char *top)
{
    CHECK(unlink("cur/1") == 0 && unlink(UIDLIST) == 0);
    CHECK(rmdir("cur") == 0 && rmdir(".work/new") == 0 && rmdir(".work") == 0);
    CHECK_EQ(rmdir(top), 0);
}

/* The caller has emptied the INBOX already. A failure would leave the copy without these UIDs. */
static void the_swap_waits_while_dovecot_has_the_lock(void)
{
    char top[] = "/tmp/mq-test-maildir-XXXXXX";
    make_folders(top);
    put(LOCK, "");
    pid_t dovecot = fork();
    if (dovecot == 0) {
        usleep(200000);
        _exit(access("cur/1", F_OK) == 0 || unlink(LOCK) != 0);
    }
    int status = -1;
    CHECK(maildir_replace(&inbox, &work));
    CHECK(waitpid(dovecot, &status, 0) == dovecot && status == 0);
    check_replaced_and_remove(top);
}

static void an_inbox_that_has_given_out_a_uid_is_not_replaced(void)
{
    static const char *const used[] = {"3 V7 N2 G5a\n", "3 V7 N10 G5a\n", UNUSED_LIST "1 :new\n",
                                       ""};
    char top[] = "/tmp/mq-test-maildir-XXXXXX";
    make_folders(top);
    for (size_t i = 0; i < sizeof(used) / sizeof(used[0]); i++) {
        put(UIDLIST, used[i]);
        CHECK(!maildir_replace(&inbox, &work) && errno == ENOTEMPTY);
    }
    put("cur/.nfs0001", "");
    CHECK(!maildir_restart_uids(&inbox, &work, 8, "5a") && errno == ENOTEMPTY);
    CHECK_EQ(unlink("cur/.nfs0001"), 0);

    /* A kill after this step must leave the INBOX with its GUID. */
    char text[64] = "";
    CHECK(maildir_restart_uids(&inbox, &work, 8, "5a"));
    int fd = open(UIDLIST, O_RDONLY);
    CHECK(read(fd, text, sizeof(text) - 1) > 0 && close(fd) == 0);
    CHECK_STR_EQ(text, "3 V8 N1 G5a\n");
    CHECK(maildir_replace(&inbox, &work));
    check_replaced_and_remove(top);
}

CHECK_MAIN
{
    RUN(the_swap_waits_while_dovecot_has_the_lock);
    RUN(an_inbox_that_has_given_out_a_uid_is_not_replaced);
}
