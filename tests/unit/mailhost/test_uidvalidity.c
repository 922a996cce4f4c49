/* Dovecot's counter of UIDVALIDITY, in a real directory. */
#include "mailhost/helper/uidvalidity.h"

#include <errno.h>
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

static void only_an_empty_counter_below_the_floor_rises(void)
{
    char top[] = "/tmp/mq-test-uidvalidity-XXXXXX", control[100];
    CHECK(mkdtemp(top) != NULL && chdir(top) == 0);
    snprintf(control, sizeof(control), "%s/mailboxes/INBOX/dbox-Mails", top);
    CHECK(!uidvalidity_raise(control, 0x20) && errno == ENOENT);
    make_file(COUNTER, 8);
    make_file(COUNTER ".00000001", 1);
    make_file(COUNTER ".original", 0);
    CHECK(!uidvalidity_raise(control, 0x20) && errno == ENOENT);
    make_file(COUNTER ".0000001e", 0);
    make_file(COUNTER ".0000001f", 0);
    make_file(COUNTER ".00000021", 0);
    CHECK(uidvalidity_raise(control, 0x20));
    CHECK(unlink(COUNTER) == 0 && unlink(COUNTER ".00000020") == 0);
    CHECK(unlink(COUNTER ".00000021") == 0);
    CHECK(unlink(COUNTER ".00000001") == 0 && unlink(COUNTER ".original") == 0);
    CHECK_EQ(rmdir(top), 0);
}

static void no_answer_of_dovecot_names_no_counter(void)
{
    CHECK(!uidvalidity_raise("", 1) && errno == ENOENT);
}

static void each_home_counts_above_the_one_before_and_above_its_folders(void)
{
    const uint32_t now_s = 1800000000;
    CHECK_EQ(uidvalidity_plan(now_s, now_s - 5, 0), now_s);
    CHECK_EQ(uidvalidity_plan(now_s, now_s - 5, 2), now_s + 2 * UIDVALIDITY_ROOM);
    CHECK_EQ(uidvalidity_plan(now_s, now_s - 5, 3), now_s + 3 * UIDVALIDITY_ROOM);
    CHECK_EQ(uidvalidity_plan(now_s, now_s + 9000, 2), now_s + 9000 + 2 * UIDVALIDITY_ROOM);
    CHECK_EQ(uidvalidity_plan(now_s, UINT32_MAX, 0), now_s); /* another server has chosen it */
}

CHECK_MAIN
{
    RUN(only_an_empty_counter_below_the_floor_rises);
    RUN(no_answer_of_dovecot_names_no_counter);
    RUN(each_home_counts_above_the_one_before_and_above_its_folders);
}
