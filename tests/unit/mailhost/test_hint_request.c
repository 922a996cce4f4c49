/* Requests of an event exporter: whole, in pieces, one behind another, and what is none. */
#include "mailhost/dovecot/hint_request.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mailhost/dovecot/hints.h"
#include "mailhost/base/local_address.h"
#include "tests/lib/check.h"

static struct hint hint;
static size_t used;

static enum status take(const char *text)
{
    return hint_request_take((const uint8_t *)text, strlen(text), &used, &hint);
}

static const char event[] =
    "POST / HTTP/1.1\r\nHost: 127.0.0.1:4000\r\nContent-Type: application/json\r\n"
    "content-LENGTH:  93\r\n\r\n"
    "{\"event\":\"mail_expunged\",\"categories\":[\"mail\"],\"fields\":{\"user\":\"anna@x.org\","
    "\"uid\":5}     }\r\n";

static void an_event_of_dovecot_names_its_user(void)
{
    CHECK_OK(take(event));
    CHECK_STR_EQ(hint.user, "anna@x.org");
    CHECK_EQ(hint.kind, HINT_EVENT);
    CHECK_EQ(used, sizeof(event) - 1);
}

static void the_command_says_what_may_have_changed(void)
{
    static const struct {
        const char *command;
        enum user_hint kind;
    } rows[] = {{"UID STORE", HINT_FLAGS}, {"fetch", HINT_FLAGS},     {"UID MOVE", HINT_MESSAGES},
                {"RENAME", HINT_EVENT},    {"SUBSCRIBE", HINT_EVENT}, {"UID ", HINT_EVENT}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        char line[100];
        snprintf(line, sizeof(line), "{\"fields\":{\"user\":\"anna\",\"cmd_name\":\"%s\"}}\n",
                 rows[i].command);
        CHECK_OK(take(line));
        CHECK_EQ(hint.kind, rows[i].kind);
    }
}

static void a_request_in_pieces_is_one_when_it_is_whole(void)
{
    for (size_t n = 0; n + 1 < sizeof(event); n++) {
        CHECK_EQ(hint_request_take((const uint8_t *)event, n, &used, &hint), STATUS_BUSY);
    }
}

static void requests_behind_another_are_taken_one_by_one(void)
{
    char two[2 * sizeof(event)];
    snprintf(two, sizeof(two), "%s%s", event, event);
    CHECK_OK(take(two));
    CHECK_EQ(used, sizeof(event) - 1);
    CHECK_OK(take(two + used));
}

static void other_notifiers_have_the_user_on_top(void)
{
    CHECK_OK(take(
        "PUT /x HTTP/1.1\r\nContent-Length: 34\r\n\r\n{\"user\":\"bo\",\"event\":\"messageNew\"}"));
    CHECK_STR_EQ(hint.user, "bo");
}

static void what_names_no_user_is_answered_and_nothing_else(void)
{
    CHECK_OK(take("GET / HTTP/1.1\r\n\r\n"));
    CHECK_STR_EQ(hint.user, "");
    CHECK_OK(take("POST / HTTP/1.1\r\nContent-Length: 4\r\n\r\n[1,2"));
    CHECK_STR_EQ(hint.user, "");
    CHECK_OK(take("POST / HTTP/1.1\r\nContent-Length: 12\r\n\r\n{\"user\":\"-\"}"));
    CHECK_STR_EQ(hint.user, ""); /* no name a feed can use */
    CHECK_OK(take("POST / HTTP/1.1\r\nContent-Length: 10\r\n\r\n{\"user\":7}"));
    CHECK_STR_EQ(hint.user, "");
}

static void events_may_come_alone_one_a_line(void)
{
    static const char lines[] = "{\"fields\":{\"user\":\"anna\"}}\n{\"user\":\"bo\"}\n{\"us";
    CHECK_OK(take(lines));
    CHECK_STR_EQ(hint.user, "anna");
    size_t first = used;
    CHECK_OK(take(lines + first));
    CHECK_STR_EQ(hint.user, "bo");
    CHECK_EQ(take(lines + first + used), STATUS_BUSY);
    static char endless[HINT_BODY_MAX + 1];
    memset(endless, '{', HINT_BODY_MAX);
    CHECK_EQ(take(endless), STATUS_TOO_BIG);
}

static void what_is_no_request_is_refused(void)
{
    CHECK_EQ(take("POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n"), STATUS_MALFORMED);
    CHECK_EQ(take("POST / HTTP/1.1\r\nContent-Length: \r\n\r\n"), STATUS_MALFORMED);
    CHECK_EQ(take("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
             STATUS_MALFORMED);
    CHECK_EQ(take("POST / HTTP/1.1\r\nContent-Length: 65537\r\n\r\n"), STATUS_TOO_BIG);
    CHECK_EQ(take("POST / HTTP/1.1\r\nContent-Length: 99999999999999999999999\r\n\r\n"),
             STATUS_TOO_BIG);
    static char header[HINT_HEADER_MAX + 2];
    memset(header, 'x', HINT_HEADER_MAX + 1);
    CHECK_EQ(take(header), STATUS_TOO_BIG);
}

static void hints_are_taken_on_this_host_only(void)
{
    struct sockaddr_storage a;
    struct error e = {0};
    CHECK_OK(local_address_parse("127.0.0.1:4000", &a, &e));
    CHECK_OK(local_address_parse("[::1]:4000", &a, &e));
    CHECK_OK(local_address_parse("unix:/run/mailfeed/hints", &a, &e));
    static const char *const bad[] = {"10.0.0.1:4000", "127.0.0.1", "127.0.0.1:0",
                                      "127.0.0.1:x",   "[::]:4000", "localhost:400",
                                      ":4000",         "0.0.0.0:1", "unix:hints"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        CHECK_EQ(local_address_parse(bad[i], &a, &e), STATUS_INVALID);
    }
}

static void on_user(struct hints *h, const struct hint *heard_of)
{
    const char *name = heard_of->user;
    snprintf(h->arg, USER_NAME_MAX + 1, "%s", name);
}

static void a_unix_socket_is_for_its_owner_and_group(void)
{
    char directory[] = "/tmp/mq-test-hints-XXXXXX", address[128], heard[USER_NAME_MAX + 1] = "";
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    struct hints h = {.user = on_user, .arg = heard};
    struct error e = {0};
    struct stat found;
    uv_loop_t loop;
    CHECK(mkdtemp(directory) != NULL);
    snprintf(a.sun_path, sizeof(a.sun_path), "%s/hints", directory);
    snprintf(address, sizeof(address), "unix:%s", a.sun_path);
    int old = socket(AF_UNIX, SOCK_STREAM, 0); /* of a feed that was killed */
    CHECK_EQ(bind(old, (struct sockaddr *)&a, sizeof(a)), 0);
    close(old);
    CHECK_EQ(uv_loop_init(&loop), 0);
    CHECK_OK(hints_open(&h, &loop, address, &e));
    CHECK_EQ(stat(a.sun_path, &found), 0);
    CHECK_EQ(found.st_mode & 0777, 0660u);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK_EQ(connect(fd, (struct sockaddr *)&a, sizeof(a)), 0);
    CHECK_EQ(write(fd, "{\"user\":\"anna\"}\n", 16), 16);
    while (h.requests == 0) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_STR_EQ(heard, "anna");
    close(fd);
    hints_close(&h);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK_EQ(uv_loop_close(&loop), 0);
    CHECK_EQ(rmdir(directory), 0);
}

CHECK_MAIN
{
    RUN(an_event_of_dovecot_names_its_user);
    RUN(the_command_says_what_may_have_changed);
    RUN(a_request_in_pieces_is_one_when_it_is_whole);
    RUN(requests_behind_another_are_taken_one_by_one);
    RUN(other_notifiers_have_the_user_on_top);
    RUN(what_names_no_user_is_answered_and_nothing_else);
    RUN(what_is_no_request_is_refused);
    RUN(events_may_come_alone_one_a_line);
    RUN(hints_are_taken_on_this_host_only);
    RUN(a_unix_socket_is_for_its_owner_and_group);
}
