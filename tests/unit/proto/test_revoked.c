/* Tests which certificates the list of revoked ones covers, and that it only grows. */
#include "proto/revoked.h"

#include <stdio.h>

#include "tests/lib/check.h"

static struct revoked list;

static enum status add(uint32_t kind, const char *name, uint64_t before_ms)
{
    Mq__Revocation r = {.kind = kind, .name = (char *)(uintptr_t)name, .before_ms = before_ms};
    return revoked_add(&list, &r);
}

static bool has(enum tls_identity_kind kind, const char *name, uint64_t issued_ms)
{
    struct tls_identity i = {.kind = kind, .issued_ms = issued_ms};
    snprintf(i.name, sizeof(i.name), "%s", name);
    return revoked_has(&list, &i);
}

static void only_the_older_certificates_of_that_holder_are_revoked(void)
{
    list.n = 0;
    CHECK(!has(TLS_HOST, "mx1", 0));
    CHECK_OK(add(TLS_HOST, "mx1", 5000));
    CHECK(has(TLS_HOST, "mx1", 4000));
    CHECK(!has(TLS_HOST, "mx1", 5000));
    CHECK(!has(TLS_HOST, "mx10", 4000));
    CHECK(!has(TLS_NODE, "mx1", 4000));
}

static void an_older_entry_takes_nothing_back(void)
{
    list.n = 0;
    CHECK_OK(add(TLS_NODE, "wit1", 5000));
    CHECK_EQ(add(TLS_NODE, "wit1", 3000), STATUS_EXISTS);
    CHECK(has(TLS_NODE, "wit1", 4000));
    CHECK_OK(add(TLS_NODE, "wit1", 7000));
    CHECK(has(TLS_NODE, "wit1", 6000));
    CHECK_EQ(list.n, 1);
}

static void what_no_certificate_can_name_is_refused(void)
{
    char name[NAME_MAX_BYTES + 2];
    snprintf(name, sizeof(name), "%0*d", NAME_MAX_BYTES + 1, 0);
    CHECK_EQ(add(TLS_NOBODY, "li", 1), STATUS_INVALID);
    CHECK_EQ(add(TLS_OPERATOR + 1, "li", 1), STATUS_INVALID);
    CHECK_EQ(add(TLS_OPERATOR, "", 1), STATUS_INVALID);
    CHECK_EQ(add(TLS_OPERATOR, "li\thome", 1), STATUS_INVALID);
    CHECK_EQ(add(TLS_OPERATOR, name, 1), STATUS_INVALID);
}

static void a_full_list_takes_no_new_name_but_a_later_time(void)
{
    char name[16];
    list.n = 0;
    for (unsigned i = 0; i < REVOKED_MAX; i++) {
        snprintf(name, sizeof(name), "n%u", i);
        CHECK_OK(add(TLS_OPERATOR, name, 1000));
    }
    CHECK_EQ(add(TLS_OPERATOR, "li", 1000), STATUS_FULL);
    CHECK_OK(add(TLS_OPERATOR, "n7", 2000));
}

CHECK_MAIN
{
    RUN(only_the_older_certificates_of_that_holder_are_revoked);
    RUN(an_older_entry_takes_nothing_back);
    RUN(what_no_certificate_can_name_is_refused);
    RUN(a_full_list_takes_no_new_name_but_a_later_time);
}
