/* Which settings of Postfix and Dovecot let a host route, and what root writes into the map. */
#include "mailhost/delivery_path.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mailhost/dovecot/dovecot_settings.h"
#include "mailhost/helper/map.h"
#include "mailhost/retry.h"
#include "tests/lib/check.h"
#include "tests/lib/remove_tree.h"

static struct feed_config config = {
    .store = "beijing",
    .routes = {{"beijing", "mx1", "10.1.0.5"}, {"shanghai", "mx2", "10.2.0.5"}},
    .routes_n = 2};

#define VIRTUAL "virtual_mailbox_domains = example.org\nvirtual_transport = "

static const char *fault_of(const char *main_cf, uint32_t version)
{
    char text[1000], *rest = text, *line;
    struct delivery_path p = {0};
    snprintf(text, sizeof(text),
             "mydestination = localhost\nlocal_transport = local:mx1\ndefault_transport = smtp\n"
             "lmtp unix - - y - - lmtp\nmine unix - - y - - lmtp -v\nsmtp unix - - y - - smtp\n"
             "dovecot unix - n n - - pipe flags=DRhu argv=/usr/lib/dovecot/deliver\n%s",
             main_cf);
    while ((line = strsep(&rest, "\n")) != NULL) {
        delivery_path_take(&p, line);
    }
    const char *fault = delivery_path_fault(&p, &config, version);
    return fault != NULL ? fault : "";
}

static void postfix_must_deliver_by_lmtp_to_port_24(void)
{
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:inet:10.1.0.5:24", 203), "");
    CHECK_STR_EQ(fault_of(VIRTUAL "mine:[127.0.0.1]", 203), "");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:unix:private/dovecot-lmtp", 204), "");
    CHECK_STR_EQ(fault_of("mailbox_transport = lmtp:inet:10.1.0.5:24", 203), "");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:unix:private/dovecot-lmtp", 203), "virtual_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:inet:10.1.0.5:2003", 204), "virtual_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:inet:10.2.0.5:24", 204), "virtual_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "dovecot", 204), "virtual_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "virtual", 204), "virtual_transport");
    CHECK_STR_EQ(fault_of("relay_transport = dovecot", 204), "relay_transport");
    CHECK_STR_EQ(fault_of("", 204), "mailbox_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:mx1\nhome_mailbox = Maildir/", 204), "mailbox_transport");
    CHECK_STR_EQ(fault_of(VIRTUAL "lmtp:mx1\nlocal_transport = dovecot", 204), "local_transport");
}

static const struct route_settings *settings_of(const char *dovecot_conf)
{
    static struct dovecot_settings s;
    char text[1000], *rest = text, *line;
    memset(&s, 0, sizeof(s));
    snprintf(text, sizeof(text), "%s", dovecot_conf);
    while ((line = strsep(&rest, "\n")) != NULL) {
        dovecot_settings_take(&s, line);
    }
    return &s.routing;
}

static enum status check_of(const char *dovecot_conf, uint32_t version)
{
    struct error e = {0};
    return route_settings_check(settings_of(dovecot_conf), version, &e);
}

static void a_proxy_needs_tls_and_the_password(void)
{
    CHECK_OK(check_of("auth_mechanisms = plain LOGIN\nservice x {\n  ssl = no\n}", 203));
    CHECK_EQ(check_of("ssl = no", 203), STATUS_INVALID);
    CHECK_EQ(check_of("auth_mechanisms = plain cram-md5", 203), STATUS_INVALID);
    CHECK_EQ(check_of("auth_mechanisms {\n  gssapi = yes\n}", 204), STATUS_INVALID);
    CHECK_EQ(check_of("ssl_verify_client_cert = yes", 203), STATUS_INVALID);
}

#define LISTENER(name, lines) "service lmtp {\n  inet_listener " name " {\n" lines "\n  }\n}"

static void only_a_listener_of_the_administrator_spares_ours(void)
{
    CHECK(route_settings_listens(settings_of(LISTENER("lmtp", "port = 24")), "10.1.0.5"));
    CHECK(!route_settings_listens(settings_of(LISTENER("lmtp", "port = 25")), "10.1.0.5"));
    CHECK(!route_settings_listens(settings_of(LISTENER("mailquorum", "port = 24")), "10.1.0.5"));
    CHECK(!route_settings_listens(settings_of(LISTENER("lmtp", "address = ::1\nport = 24")),
                                  "10.1.0.5"));
    CHECK(!route_settings_listens(settings_of("listen = 127.0.0.1\n" LISTENER("x", "port = 24")),
                                  "10.1.0.5"));
}

static void a_passdb_before_ours_goes_round_the_map(void)
{
    CHECK_STR_EQ(route_settings_unrouted(settings_of(
                     "protocol imap {\npassdb {\nname = mailquorum-imap\n}\npassdb {\n}\n}\n"
                     "protocol pop3 {\npassdb sql {\n}\npassdb mailquorum-pop3 {\n}\n}")),
                 "pop3");
}

static const char *write_moves(const char *pairs, time_t *out_time)
{
    static char text[1000];
    char path[FEED_PATH_MAX + 10];
    struct error e = {0};
    struct stat st;
    FILE *in = fmemopen((char *)(uintptr_t)pairs, strlen(pairs), "r");
    CHECK_OK(map_write_users(&config, MAP_MOVES, in, &e));
    fclose(in);
    snprintf(path, sizeof(path), "%s/" MAP_MOVES, config.map_directory);
    CHECK_EQ(stat(path, &st), 0);
    *out_time = st.st_mtime;
    in = fopen(path, "r");
    text[fread(text, 1, sizeof(text) - 1, in)] = '\0';
    fclose(in);
    return text;
}

static void a_feed_chooses_no_address_and_adds_no_field(void)
{
    time_t first, second;
    snprintf(config.map_directory, FEED_PATH_MAX, "/tmp/mq-map-XXXXXX");
    CHECK(mkdtemp(config.map_directory) != NULL);
    CHECK_STR_EQ(write_moves("shanghai a:::::::host=evil\nshanghai a b\nshanghai %u\nalone\n"
                             "beijing mailquorum-trial-beijing\nhost=evil anna\n",
                             &first),
                 "anna:::::::noauthenticate mailquorum=_unknown\n");
    CHECK_STR_EQ(write_moves("shanghai anna\n", &second),
                 "anna:::::::noauthenticate mailquorum=shanghai\n");
    CHECK(second > first); /* the size is the same, so Dovecot would not read it */
    (void)write_moves("shanghai anna\n", &first);
    CHECK_EQ(first, second);
    remove_tree(config.map_directory);
}

static void only_mail_that_a_server_of_this_host_has_deferred_is_tried_again(void)
{
    const char *own = "10.1.0.5";
    CHECK(retry_is_local("host mx1[10.1.0.5] said: 451 4.4.0 Remote server not answering", own));
    CHECK(retry_is_local("host mx1[private/dovecot-lmtp] said: 451 4.4.0", own));
    CHECK(retry_is_local("delivery temporarily suspended: connect to localhost[::1]:24", own));
    CHECK(!retry_is_local("host far.test[10.1.0.50] said: 451 [10.1.0.5] is greylisted", own));
    CHECK(!retry_is_local("deferred transport", own) && !retry_is_local("[", own));
}

CHECK_MAIN
{
    RUN(only_mail_that_a_server_of_this_host_has_deferred_is_tried_again);
    RUN(postfix_must_deliver_by_lmtp_to_port_24);
    RUN(a_proxy_needs_tls_and_the_password);
    RUN(only_a_listener_of_the_administrator_spares_ours);
    RUN(a_passdb_before_ours_goes_round_the_map);
    RUN(a_feed_chooses_no_address_and_adds_no_field);
}
