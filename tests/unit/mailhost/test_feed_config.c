/* What a feed follows when its file does not say so. */
#include "mailhost/base/feed_config.h"

#include <stdlib.h>
#include <unistd.h>

#include "mailhost/helper/doveadm_command.h"
#include "tests/lib/check.h"

static struct feed_config config;

static enum status load(const char *postfix)
{
    char path[] = "/tmp/mq-test-feed-config-XXXXXX";
    struct error e = {0};
    int fd = mkstemp(path);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "w");
    CHECK(f != NULL);
    fprintf(f,
            "[feed]\nnodes = n1@127.0.0.1:7410\n[tls]\nca = a\ncertificate = b\nkey = c\n"
            "[dovecot]\ndoveadm = /bin/true\niterate = yes\n"
            "[postfix]\npostconf = /bin/true\nconfig_directories = /tmp\n%s\n",
            postfix);
    CHECK_EQ(fclose(f), 0);
    enum status s = feed_config_load(path, &config, &e);
    unlink(path);
    return s;
}

static void a_postfix_that_is_there_is_followed(void)
{
    CHECK_OK(load("postqueue = /bin/true"));
    CHECK(config.postfix);
    CHECK_OK(load("postqueue = /bin/true\nenabled = no"));
    CHECK(!config.postfix);
}

static void one_that_is_not_there_is_missed_only_if_the_file_names_it(void)
{
    CHECK_OK(load("postqueue = /no/postqueue"));
    CHECK(!config.postfix);
    CHECK_EQ(load("postqueue = /no/postqueue\nenabled = yes"), STATUS_NOT_FOUND);
}

static void settings_for_copying_are_checked(void)
{
    CHECK_OK(load("enabled = no\n[copy]\nto = b@mx2:7411\nbusy_hours = 22:30-06:00"));
    CHECK_STR_EQ(config.copies[COPY_PARTNER].store, "b");
    CHECK_EQ(config.busy_from_minute, 1350);
    CHECK_EQ(load("enabled = no\n[copy]\nto = mx2:7411"), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nbusy_hours = 8-18"), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nbusy_runs_max = 1"), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nnamespaces = A/=bo B/=bo"), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nnamespaces = " KEPT_PREFIX), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nkept_directory = kept"), STATUS_INVALID);
    CHECK_EQ(load("enabled = no\n[copy]\nkept_directory = /srv/%u"), STATUS_INVALID);
    CHECK_OK(load("enabled = no\n[dovecot]\nhints = off\n[copy]\nretention = 1s"));
    CHECK(config.hints[0] == '\0' && config.retention_ms == 1000);
    CHECK_OK(load("enabled = no\n[copy]\nnamespaces = Old/ A/=bo"));
    CHECK(feed_config_is_public(&config, "bo", "A/x") &&
          !feed_config_is_public(&config, "li", "A/x"));
}

CHECK_MAIN
{
    RUN(a_postfix_that_is_there_is_followed);
    RUN(settings_for_copying_are_checked);
    RUN(one_that_is_not_there_is_missed_only_if_the_file_names_it);
}
