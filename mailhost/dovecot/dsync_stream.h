/* The stream that two Dovecots exchange while they synchronize a user (dsync, protocol 3). A struct
 * reads one direction of it, in pieces of any size. Pure.
 *
 *   greeting    VERSION\tdsync\t3\t5\n, then for each kind of item its letter and the names of its
 *               fields, then .\n (the copy's side begins with the lines "" and "+" of doveadm)
 *   items       a letter, the values with a tab between them, \n
 *   .\n         ends a list of items
 *   body        after an M or A that has the field `stream`: lines up to one that is a single dot.
 *               A dot at the beginning of a line is doubled
 *
 * The order of the fields depends on the version of Dovecot, so the names in the greeting count.
 * \002 is a field that is absent. Values stay escaped: \001t is a tab, \001n a line feed.
 *
 * A stream that breaks these rules is MALFORMED. So is an item with an unknown letter or a needless
 * escape, and a greeting that names a kind or a field twice, or escapes a name. Nothing may pass
 * that Dovecot could read in another way than we do. */
#ifndef MQ_MAILHOST_DOVECOT_DSYNC_STREAM_H
#define MQ_MAILHOST_DOVECOT_DSYNC_STREAM_H

#include "base/buffer.h"
#include "base/identity.h"

#define DSYNC_LINE_MAX    (1024u * 1024u) /* 374 bytes were seen; deleted folders need 44 each */
#define DSYNC_KINDS       "HSNDBACRMFX"
#define DSYNC_COLUMNS_MAX 64u

/* The fields that we need, and their names in the greeting. */
#define DSYNC_FIELD_LIST(X)                     \
    X(RECEIVES, "backup_recv")                  \
    X(KEEPS, "no_backup_overwrite")             \
    X(SENDS, "backup_send")                     \
    X(HOSTNAME, "hostname")                     \
    X(NAMESPACES, "sync_ns_prefix")             \
    X(ONLY_NAME, "sync_box")                    \
    X(ONLY_GUID, "sync_box_guid")               \
    X(SYNC_TYPE, "sync_type")                   \
    X(EXCLUDES, "exclude_mailboxes")            \
    X(REQUESTS, "send_mail_requests")           \
    X(HASHED_HEADERS, "hashed_headers")         \
    X(ALT_CHAR, "alt_char")                     \
    X(COMMITS, "import_commit_msgs_interval")   \
    X(MAILBOX, "mailbox_guid")                  \
    X(LAST_UID, "last_common_uid")              \
    X(NAME, "name")                             \
    X(EXISTENCE, "existence")                   \
    X(UIDVALIDITY, "uid_validity")              \
    X(UIDNEXT, "uid_next")                      \
    X(RENAMED, "last_renamed_or_created")       \
    X(SUBSCRIBED, "subscribed")                 \
    X(SUBSCRIPTION, "last_subscription_change") \
    X(SEPARATOR, "hierarchy_sep")               \
    X(ESCAPE, "escape_char")                    \
    X(MAILBOXES, "mailboxes")                   \
    X(DIRS, "dirs")                             \
    X(UNSUBSCRIBES, "unsubscribes")             \
    X(MESSAGES, "messages_count")               \
    X(TYPE, "type")                             \
    X(UID, "uid")                               \
    X(GUID, "guid")                             \
    X(KEY, "key")                               \
    X(VALUE, "value")                           \
    X(DELETED, "deleted")                       \
    X(CHANGED, "last_change")                   \
    X(STREAM, "stream")                         \
    X(HIGHESTMODSEQ, "highest_modseq")          \
    X(HEADERS, "hdr_hash")                      \
    X(MODSEQ, "modseq")                         \
    X(PRIVATE_MODSEQ, "pvt_modseq")             \
    X(FLAGS_ADDED, "add_flags")                 \
    X(FLAGS_REMOVED, "remove_flags")            \
    X(FLAGS, "final_flags")                     \
    X(KEYWORDS_RESET, "keywords_reset")         \
    X(KEYWORDS, "keyword_changes")              \
    X(RECEIVED, "received_timestamp")           \
    X(SIZE, "virtual_size")

enum dsync_field {
    ITEM_NO_FIELD,
#define DSYNC_FIELD_ENUM(field, name) ITEM_##field,
    DSYNC_FIELD_LIST(DSYNC_FIELD_ENUM)
#undef DSYNC_FIELD_ENUM
        ITEM_FIELDS
};

#define ITEM_TEXT '\0' /* a line of the greeting, or a piece of a body */
#define ITEM_END  '.'  /* of a list */

struct dsync_item {
    char kind;                       /* its letter, or one of the two above */
    struct bytes raw;                /* what to pass on */
    struct bytes value[ITEM_FIELDS]; /* data is NULL: absent */
};

enum stream_state {
    STREAM_GREETS,
    STREAM_FIELDS,
    STREAM_ITEMS,
    /* of a body: */
    STREAM_BODY,
    STREAM_LINE, /* its next byte begins a line */
    STREAM_DOT,
    STREAM_DOT_CR
};

struct dsync_stream {
    enum stream_state state;
    struct buffer line;                     /* a line that began in an earlier piece */
    bool line_whole;                        /* `line` was handed out as the last item */
    uint8_t columns_n[sizeof(DSYNC_KINDS)]; /* 0: the greeting has no such item */
    uint8_t columns[sizeof(DSYNC_KINDS)][DSYNC_COLUMNS_MAX]; /* enum dsync_field */
};

void dsync_stream_init(struct dsync_stream *s);
void dsync_stream_deinit(struct dsync_stream *s);
/* OK: *out_item is next; its bytes are valid until the next call. BUSY: all bytes are used, and it
 * needs more. MALFORMED, VERSION (another major version), TOO_BIG (over DSYNC_LINE_MAX), NO_MEMORY:
 * the stream is lost. *out_used is set in every case. */
enum status dsync_stream_take(struct dsync_stream *s, const uint8_t *data, size_t size,
                              size_t *out_used, struct dsync_item *out_item);
/* Appends an item as the sender of this stream would write it. Only the fields above are in it.
 * TOO_BIG, NO_MEMORY. */
enum status dsync_stream_write(const struct dsync_stream *s, char kind,
                               const struct bytes value[ITEM_FIELDS], struct buffer *out);

/* Appends a text, escaped as a value. TOO_BIG, NO_MEMORY. */
enum status dsync_escape(struct bytes text, struct buffer *out);
/* The GUID of a message as an expunge has it: itself if it has 128 bits in hex, else a hash. */
struct uuid dsync_guid128(struct bytes guid);
/* 32 hex digits in a value. false: absent, or something else. */
bool dsync_uuid(struct bytes value, struct uuid *out_guid);
/* A decimal number in a value. false: absent, or none. */
bool dsync_number(struct bytes value, uint64_t *out_n);

#endif
