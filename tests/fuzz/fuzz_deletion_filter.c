/* Any bytes as the two directions of a run of dsync. Whatever the pieces, the same passes and the
 * run ends in the same way. What passes to a copy that receives is a stream that the parser
 * understands, and has no deletion.
 *
 *   input: u8 flags, u8 size of the pieces, then bytes of the home; ff: the other side goes on.
 *   Both sides have named their fields before. */
#include "mailhost/copy/deletion_filter.h"

#include <string.h>

#include "base/must.h"

#define FIELDS                                                                   \
    "VERSION\tdsync\t3\t5\n"                                                     \
    "Hhostname\tbackup_recv\tno_backup_overwrite\tsync_ns_prefix\tbackup_send\n" \
    "Smailbox_guid\tlast_common_uid\tlast_messages_count\n"                      \
    "Nname\texistence\tmailbox_guid\tuid_next\tlast_renamed_or_created"          \
    "\tsubscribed\tlast_subscription_change\n"                                   \
    "Dhierarchy_sep\tescape_char\tmailboxes\tdirs\tunsubscribes\n"               \
    "Bmailbox_guid\tuid_next\tmessages_count\n"                                  \
    "Atype\tkey\tstream\nRguid\tuid\nMguid\tuid\tstream\n"                       \
    "Ctype\tuid\tguid\tmodseq\tfinal_flags\tadd_flags\tremove_flags\n.\n"
#define HELLO "Hx\t\t\n"

#define REFILLS 1u
#define FOLLOWS 2u
/* Only with all of these bits do both sides say hello by themselves. Then bits 2 to 4 are the
 * enum mail_way. */
#define GREETS 0xe0u

#define SWITCH 0xff

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum status take(struct deletion_filter *b, bool from_home, const uint8_t *data, size_t size,
                        struct buffer *to_copy, struct buffer *to_home)
{
    if (!from_home) {
        return deletion_filter_from_copy(b, data, size, to_home);
    }
    enum status status = deletion_filter_from_home(b, data, size, to_copy);
    while (status == STATUS_BUSY) {
        static const struct bytes guid = {(const uint8_t *)"g\t\n", 3};
        for (uint32_t uid = 1; uid < 20; uid += 3) {
            must(deletion_filter_fill(b, uid, guid) == OK);
        }
        status = deletion_filter_filled(b, to_copy);
    }
    return status;
}

static enum mail_way way_of(uint8_t flags)
{
    return (flags & GREETS) == GREETS ? (enum mail_way)((flags & ~GREETS) / 4 % MAIL_WAYS)
           : (flags & REFILLS) != 0   ? MAIL_REFILL
                                      : MAIL_TO_COPY;
}

static void on_named(void *arg, const struct deletion *d)
{
    (void)arg;
    must(d->uid != 0 || uuid_zero(&d->guid));
}

static enum deletion_filter_end run(const uint8_t *data, size_t size, size_t piece, uint8_t flags,
                                    struct buffer *to_copy)
{
    static const struct setting_list namespaces = {1, {"Public/"}};
    const char *start = (flags & GREETS) == GREETS ? FIELDS : FIELDS HELLO;
    struct buffer to_home = {0};
    struct deletion_filter b;
    struct deletion bad = {.uid = 7};
    memset(&bad.mailbox, 0x11, sizeof(bad.mailbox));
    deletion_filter_init(
        &b, &(struct deletion_filter_rules){.way = way_of(flags),
                                            .follows = (flags & FOLLOWS) != 0,
                                            .source = bad.mailbox,
                                            .unreadable = {(const uint8_t *)&bad, sizeof(bad)},
                                            .prefix = "",
                                            .namespaces = &namespaces,
                                            .left_out = on_named,
                                            .offered = on_named});
    bool from_home = true;
    must(take(&b, true, (const uint8_t *)start, strlen(start), to_copy, &to_home) == OK);
    must(take(&b, false, (const uint8_t *)start, strlen(start), to_copy, &to_home) == OK);
    enum status status = OK;
    for (size_t at = 0, n; at < size && status == OK; at += n) {
        const uint8_t *end = memchr(data + at, SWITCH, size - at);
        n = end == NULL ? size - at : (size_t)(end - data) - at;
        if (n == 0) {
            from_home = !from_home;
            n = 1;
            continue;
        }
        n = n < piece ? n : piece;
        status = take(&b, from_home, data + at, n, to_copy, &to_home);
    }
    enum deletion_filter_end how = b.end;
    must((status == OK) == (how == DELETION_FILTER_RUNS));
    must((how == DELETION_FILTER_RUNS) == (b.why[0] == '\0'));
    must(strlen(deletion_filter_goodbye(&b, true)) + strlen(deletion_filter_goodbye(&b, false)) <=
         4);
    deletion_filter_deinit(&b);
    buffer_deinit(&to_home);
    return how;
}

static void read_again(const struct buffer *passed)
{
    struct dsync_stream s;
    struct dsync_item item;
    enum status status = OK;
    dsync_stream_init(&s);
    for (size_t at = 0, used; at < passed->size && status == OK; at += used) {
        status = dsync_stream_take(&s, passed->data + at, passed->size - at, &used, &item);
        must(used > 0 || status != OK);
        if (status == OK) {
            must(item.kind != 'C' || item.value[ITEM_TYPE].data[0] != 'e');
            must(item.kind != 'D' || item.value[ITEM_MAILBOXES].data == NULL);
        }
    }
    must(status == OK);
    dsync_stream_deinit(&s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer whole = {0}, parts = {0};
    if (size < 2) {
        return 0;
    }
    enum deletion_filter_end end = run(data + 2, size - 2, size, data[0], &whole);
    must(run(data + 2, size - 2, (size_t)data[1] + 1, data[0], &parts) == end);
    must(whole.size == parts.size && memcmp(whole.data, parts.data, whole.size) == 0);
    if (way_of(data[0]) <= MAIL_REFILL) { /* on the way home the copy only sends */
        read_again(&whole);
    }
    buffer_deinit(&whole);
    buffer_deinit(&parts);
    return 0;
}
