/* The parser of dsync's stream: fields, escapes, bodies, and what it refuses. */
#include "mailhost/dovecot/dsync_stream.h"

#include "mailhost/base/dsync_state.h"
#include "tests/lib/check.h"

#define GREETING                           \
    "VERSION\tdsync\t3\t5\n"               \
    "Buid_next\tnew_field\tmailbox_guid\n" \
    "Nname\tmailbox_guid\n"                \
    "Muid\tstream\n"                       \
    "Zsomething\n"                         \
    ".\n"

static struct dsync_stream stream;
static struct dsync_item item;

/* Takes one item after the other, until `text` is used up. */
static enum status take(const char *text, size_t size)
{
    enum status status = OK;
    for (size_t at = 0, used; at < size && status == OK; at += used) {
        status = dsync_stream_take(&stream, (const uint8_t *)text + at, size - at, &used, &item);
    }
    return status;
}

static enum status take_text(const char *text)
{
    return take(text, strlen(text));
}

static void begin(void)
{
    dsync_stream_deinit(&stream);
    dsync_stream_init(&stream);
    CHECK_OK(take_text(GREETING));
}

static bool is(struct bytes b, const char *text)
{
    return b.data != NULL && b.size == strlen(text) && memcmp(b.data, text, b.size) == 0;
}

static void the_greeting_tells_the_order_of_the_fields(void)
{
    begin();
    CHECK_OK(take_text("B12\tx\tabc\n"));
    CHECK_EQ(item.kind, 'B');
    CHECK(is(item.value[ITEM_UIDNEXT], "12"));
    CHECK(is(item.value[ITEM_MAILBOX], "abc"));
    CHECK(is(item.raw, "B12\tx\tabc\n"));
}

static void an_absent_field_is_not_an_empty_one(void)
{
    begin();
    CHECK_OK(take_text("B\002\tx\t\n"));
    CHECK(item.value[ITEM_UIDNEXT].data == NULL);
    CHECK(is(item.value[ITEM_MAILBOX], ""));
    CHECK_OK(take_text("B12\n"));
    CHECK(item.value[ITEM_MAILBOX].data == NULL);
    CHECK_OK(take_text("B\002\002\n")); /* a value that begins with \002 */
    CHECK(item.value[ITEM_UIDNEXT].data != NULL);
}

static void a_line_may_come_in_pieces(void)
{
    begin();
    CHECK_EQ(take_text("B12"), STATUS_BUSY);
    CHECK_EQ(take_text("\tx\tab"), STATUS_BUSY);
    CHECK_OK(take_text("c\n"));
    CHECK(is(item.value[ITEM_MAILBOX], "abc"));
    CHECK_OK(take_text(".\n"));
    CHECK_EQ(item.kind, ITEM_END);
}

static void a_body_ends_at_a_line_with_one_dot(void)
{
    static const char *const bodies[] = {
        "\r\n.\r\n",           "text\r\n.\r\n",
        "text\n.\n",           "..\r\n...\r\n..x\n\n\r\n.\r\n",
        ".x\r\n.\r\n", /* old Dovecots do not double a dot in the first byte */
        "x.\r\n.\r.\r\n.\r\n", "\r\n..\r\nB1\r\n.\r\n",
    };
    for (size_t i = 0; i < sizeof(bodies) / sizeof(*bodies); i++) {
        for (size_t cut = 1; cut < strlen(bodies[i]); cut++) {
            begin();
            CHECK_OK(take_text("M1\t\n"));
            CHECK_OK(take(bodies[i], cut));
            CHECK(stream.state != STREAM_ITEMS);
            CHECK_OK(take_text(bodies[i] + cut));
            CHECK_EQ(item.kind, ITEM_TEXT);
            CHECK_OK(take_text("B7\n"));
            CHECK(is(item.value[ITEM_UIDNEXT], "7"));
        }
    }
    CHECK_OK(take_text("M1\nB7\n")); /* without `stream` there is no body */
    CHECK_EQ(item.kind, 'B');
}

static void what_we_do_not_understand_is_refused(void)
{
    begin();
    CHECK_EQ(take_text("Zvalue\n"), STATUS_MALFORMED); /* it was announced, and that is no help */
    begin();
    CHECK_EQ(take_text("Sabc\n"), STATUS_MALFORMED); /* the greeting has no S */
    begin();
    CHECK_EQ(take_text("Nname\tguid\tmore\n"), STATUS_MALFORMED);
    begin();
    CHECK_EQ(take_text("\n"), STATUS_MALFORMED);
    begin();
    CHECK_EQ(take_text("Nname\r\n"), STATUS_MALFORMED);
    begin();
    CHECK_EQ(take("Nna\0me\n", 7), STATUS_MALFORMED);
}

static void a_value_that_dovecot_would_read_in_another_way_is_refused(void)
{
    static const char *const lines[] = {"M1\t\001\002\n", "M1\t\002\0010\n", "M1\t\002\001\n",
                                        "N\001INBOX\n",   "N\002INBOX\n",    "NINBOX\0010\n"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        begin();
        CHECK_EQ(take_text(lines[i]), STATUS_MALFORMED);
    }
    begin();
    CHECK_OK(take_text("N\002\002a\0011\001t\001r\001n\002\n"));
}

static void another_major_version_is_refused(void)
{
    dsync_stream_init(&stream);
    CHECK_OK(take_text("\n+\nVERSION\tdsync\t3\t99\n"));
    dsync_stream_init(&stream);
    CHECK_EQ(take_text("VERSION\tdsync\t4\t0\n"), STATUS_VERSION);
    dsync_stream_init(&stream);
    CHECK_EQ(take_text("VERSION\tdsync\t30\t0\n"), STATUS_VERSION);
    dsync_stream_init(&stream);
    CHECK_EQ(take_text("-NOUSER\n"), STATUS_MALFORMED);
}

static void a_line_has_a_maximum(void)
{
    char *line = malloc(DSYNC_LINE_MAX + 1);
    CHECK(line != NULL);
    memset(line, 'N', DSYNC_LINE_MAX);
    line[DSYNC_LINE_MAX - 1] = '\n';
    begin();
    CHECK_OK(take(line, DSYNC_LINE_MAX));
    CHECK_EQ(take(line, 1000), STATUS_BUSY);
    CHECK_OK(take(line + 1000, DSYNC_LINE_MAX - 1000));
    line[DSYNC_LINE_MAX - 1] = 'N';
    line[DSYNC_LINE_MAX] = '\n';
    CHECK_EQ(take(line, DSYNC_LINE_MAX + 1), STATUS_TOO_BIG);
    begin();
    CHECK_EQ(take(line, DSYNC_LINE_MAX), STATUS_BUSY);
    CHECK_EQ(take(line, 1), STATUS_TOO_BIG);
    free(line);
}

static void an_item_is_written_as_the_sender_would(void)
{
    struct buffer out = {0};
    begin();
    struct bytes value[ITEM_FIELDS] = {[ITEM_MAILBOX] = {(const uint8_t *)"abc", 3}};
    CHECK_OK(dsync_stream_write(&stream, 'B', value, &out));
    CHECK(is((struct bytes){out.data, out.size}, "B\002\t\002\tabc\n"));
    buffer_clear(&out);
    value[ITEM_MAILBOX].data = NULL;
    value[ITEM_UIDNEXT] = (struct bytes){(const uint8_t *)"5", 1};
    CHECK_OK(dsync_stream_write(&stream, 'B', value, &out));
    CHECK(is((struct bytes){out.data, out.size}, "B5\n"));
    buffer_clear(&out);
    CHECK_OK(dsync_escape((struct bytes){(const uint8_t *)"a\tb\n\r\001\0c", 8}, &out));
    CHECK(is((struct bytes){out.data, out.size}, "a\001tb\001n\001r\0011\0010c"));
    buffer_deinit(&out);
}

static void a_number_has_digits_only(void)
{
    uint64_t n = 0;
    CHECK(dsync_number((struct bytes){(const uint8_t *)"4294967296", 10}, &n));
    CHECK_EQ(n, 4294967296u);
    CHECK(!dsync_number((struct bytes){(const uint8_t *)"12x", 3}, &n));
    CHECK(!dsync_number((struct bytes){(const uint8_t *)"", 0}, &n));
    CHECK(!dsync_number((struct bytes){0}, &n));
    CHECK(!dsync_number((struct bytes){(const uint8_t *)"18446744073709551616", 20}, &n));
}

static void a_state_has_the_digest_of_the_listing_that_its_run_saw(void)
{
    static const char text[] =
        "AQAAAAEAAAAAAAAAAAAAAAAAAAAHAAAACQAAAAwAAAAAAAAAAAAAAAAAAAADAAAA"
        "AgAAAAAAAAAAAAAAAAAAAAcAAAAAAAAAAQAAAAAAAAAAAAAAAAAAAAMAAABjcmMh";
    uint64_t digest = dsync_state_digest((struct bytes){(const uint8_t *)text, sizeof(text) - 1});
    uint64_t empty = dsync_state_part(&(struct uuid){{2}}, 1, 1);
    CHECK(digest == empty + dsync_state_part(&(struct uuid){{1}}, 10, 12));
    CHECK(digest != empty + dsync_state_part(&(struct uuid){{1}}, 10, 13));
    CHECK(digest != empty + dsync_state_part(&(struct uuid){{1}}, 11, 12));
}

/* Mailboxes 1, 2 and 3 have the MODSEQs 12, 20 and 30. Python has encoded both states. */
static void a_state_claims_no_more_than_the_listing_before_its_run(void)
{
    char state[] =
        "AQAAAAEAAAAAAAAAAAAAAAAAAAAHAAAACQAAAAwAAAAAAAAAAAAAAAAAAAADAAAA"
        "AgAAAAAAAAAAAAAAAAAAAAcAAAAFAAAAFAAAAAAAAAAAAAAAAAAAAAUAAAADAAAA"
        "AAAAAAAAAAAAAAAABwAAAAgAAAAeAAAAAAAAAAAAAAAAAAAACAAAAFEX2KY=";
    static const char limited[] =
        "AQAAAAEAAAAAAAAAAAAAAAAAAAAHAAAACQAAAAsAAAAAAAAAAAAAAAAAAAADAAAA"
        "AgAAAAAAAAAAAAAAAAAAAAcAAAAFAAAAFAAAAAAAAAAAAAAAAAAAAAUAAAADAAAA"
        "AAAAAAAAAAAAAAAABwAAAAgAAAAeAAAAAAAAAAAAAAAAAAAACAAAALpev5g=";
    dsync_state_limit(state, (struct dsync_listed[]){{{{2}}, 21}, {{{4}}, 1}, {{{1}}, 11}}, 3);
    CHECK(strcmp(state, limited) == 0);
}

static void a_state_of_an_unknown_format_is_dropped(void)
{
    char state[] = "AgAAAAEAAAAAAAAAAAAAAAAAAAAHAAAA";
    dsync_state_limit(state, (struct dsync_listed[]){{{{1}}, 11}}, 1);
    CHECK(state[0] == '\0');
}

CHECK_MAIN
{
    RUN(a_state_has_the_digest_of_the_listing_that_its_run_saw);
    RUN(a_state_claims_no_more_than_the_listing_before_its_run);
    RUN(a_state_of_an_unknown_format_is_dropped);
    RUN(the_greeting_tells_the_order_of_the_fields);
    RUN(an_absent_field_is_not_an_empty_one);
    RUN(a_line_may_come_in_pieces);
    RUN(a_body_ends_at_a_line_with_one_dot);
    RUN(what_we_do_not_understand_is_refused);
    RUN(a_value_that_dovecot_would_read_in_another_way_is_refused);
    RUN(another_major_version_is_refused);
    RUN(a_line_has_a_maximum);
    RUN(an_item_is_written_as_the_sender_would);
    RUN(a_number_has_digits_only);
    dsync_stream_deinit(&stream);
}
