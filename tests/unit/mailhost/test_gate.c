/* A feed lets only the configured store copy mail to its own. */
#include "mailhost/copy/gate.h"

#include "tests/lib/check.h"

static void only_hosts_of_the_configured_store_copy_mail_here(void)
{
    struct feed_config c = {.copies = {{.store = "beijing"}, {.store = "singapore"}}};
    struct tls_identity who = {.kind = TLS_HOST, .name = "mx1", .store = "beijing"};
    CHECK(gate_admits(&c, &who));
    who = (struct tls_identity){.kind = TLS_HOST, .name = "mx3", .store = "singapore"};
    CHECK(gate_admits(&c, &who));
    who = (struct tls_identity){.kind = TLS_HOST, .name = "mx9", .store = "other"};
    CHECK(!gate_admits(&c, &who));
    who = (struct tls_identity){.kind = TLS_OPERATOR, .name = "wang", .role = "admin"};
    CHECK(!gate_admits(&c, &who));
    c.copies[COPY_PARTNER].store[0] = '\0';
    CHECK(!gate_admits(&c, &who));
}

CHECK_MAIN
{
    RUN(only_hosts_of_the_configured_store_copy_mail_here);
}
