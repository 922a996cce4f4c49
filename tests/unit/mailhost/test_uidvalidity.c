/* Dovecot's counter of UIDVALIDITY, in a real directory. */
#include "mailhost/helper/uidvalidity.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/lib/check.h"

#define COUNTER "dovecot-uidvalidity"

static void make_file(const char *path, off_t size)
{
    int fd = creat(path, 0600);
    CHECK(ftruncate(fd, size) == 0 && close(fd) == 0);
}

static void only_an_empty_counter_that_is_behind_the_clock_goes(void)
{
    char top[] = "/tmp/mq-test-uidvalidity-XXXXXX", control[100];
    CHECK(mkdtemp(top) != NULL && chdir(top) == 0);
    snprintf(control, sizeof(control), "%s/mailboxes/INBOX/dbox-Mails", top);
    CHECK(uidvalidity_restart(control, 0x20)); /* there is none yet */
    make_file(COUNTER, 8);
    make_file(COUNTER ".0000001e", 0);
    make_file(COUNTER ".0000001f", 0);
    make_file(COUNTER ".00000020", 0);
    make_file(COUNTER ".00000001", 1);
    make_file(COUNTER ".original", 0);
    CHECK(uidvalidity_restart(control, 0x20));
    CHECK(unlink(COUNTER) == 0 && unlink(COUNTER ".00000020") == 0);
    CHECK(unlink(COUNTER ".00000001") == 0 && unlink(COUNTER ".original") == 0);
    CHECK_EQ(rmdir(top), 0);
}

static void no_answer_of_dovecot_is_a_failure(void)
{
    CHECK(!uidvalidity_restart("", 1));
}

CHECK_MAIN
{
    RUN(only_an_empty_counter_that_is_behind_the_clock_goes);
    RUN(no_answer_of_dovecot_is_a_failure);
}
