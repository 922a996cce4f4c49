/* Which users the feed follows. */
#include "mailhost/mailbox/user_filter.h"

#include <stdlib.h>
#include <unistd.h>

#include "tests/lib/check.h"

static struct user_filter filter;
static struct feed_config config;

static const char debian[] =
    "root:x:0:0:root:/root:/bin/bash\n"
    "backup:x:34:34:backup:/var/backups:/usr/sbin/nologin\n"
    "nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin\n"
    "systemd-network:x:998:998:systemd:/:/usr/sbin/nologin\n"
    "old:x:501:501::/home/old:/usr/sbin/nologin\n"
    "anna:x:1000:1000::/home/anna:/bin/bash\n"
    "box:x:1001:1001::/nonexistent:/usr/sbin/nologin\n";

static void read_settings(const char *first, const char *second)
{
    char path[] = "/tmp/mq-test-passwd-XXXXXX";
    int fd = mkstemp(path);
    CHECK(fd >= 0 && write(fd, debian, sizeof(debian) - 1) == sizeof(debian) - 1);
    close(fd);
    user_filter_begin(&filter);
    user_filter_setting(&filter, "passdb/0/driver=pam");
    user_filter_setting(&filter, first);
    user_filter_setting(&filter, second);
    user_filter_ready(&filter, &config, path);
    unlink(path);
}

static bool follows(const char *name)
{
    return user_filter_follows(&filter, &config, name);
}

static void accounts_of_services_are_left_out_and_people_are_not(void)
{
    user_filter_init(&filter);
    config = (struct feed_config){.iterate = true};
    read_settings("userdb/0/driver=passwd", "userdb/0/args=");
    CHECK(!follows("nobody"));
    CHECK(!follows("backup"));
    CHECK(!follows("systemd-network"));
    CHECK(follows("anna"));
    CHECK(follows("old")); /* old systems gave people such a uid */
    CHECK(follows("box"));
    CHECK(follows("of-ldap"));
    user_filter_deinit(&filter);
}

static void another_database_may_have_a_person_of_that_name(void)
{
    user_filter_init(&filter);
    config = (struct feed_config){.iterate = true};
    read_settings("userdb/0/driver=passwd", "userdb/1/driver=sql");
    CHECK(follows("backup"));
    read_settings("userdb/0/driver=static", "");
    CHECK(follows("backup"));
    read_settings("userdb/first/driver=first", "userdb/first/driver=passwd"); /* 2.4 */
    CHECK(!follows("backup"));
    config.iterate = false; /* users_file names the users */
    read_settings("userdb/0/driver=passwd", "");
    CHECK(follows("backup"));
    user_filter_deinit(&filter);
}

static void patterns_choose_and_leave_out(void)
{
    user_filter_init(&filter);
    config = (struct feed_config){.iterate = true,
                                  .users = {.n = 2, .items = {"*@a.example", "backup"}},
                                  .exclude_users = {.n = 1, .items = {"test?@*"}}};
    read_settings("userdb/0/driver=passwd", "");
    CHECK(follows("anna@a.example"));
    CHECK(follows("backup")); /* named: the administrator knows better */
    CHECK(!follows("anna@b.example"));
    CHECK(!follows("test1@a.example"));
    user_filter_deinit(&filter);
}

CHECK_MAIN
{
    RUN(accounts_of_services_are_left_out_and_people_are_not);
    RUN(another_database_may_have_a_person_of_that_name);
    RUN(patterns_choose_and_leave_out);
}
