/* The reasons for which apply refuses a command, each with its status and its words.
 *
 * A session stores the number and status of a refusal, so that a retry gets the first answer. They
 * are replicated. So new rows go to the end, and no row changes its status without a new feature
 * level (docs/upgrade.md). The words are added by the node that answers, and may change at any
 * time. */
#ifndef MQ_PROTO_REFUSAL_H
#define MQ_PROTO_REFUSAL_H

#include "base/status.h"

#define REFUSAL_LIST(X)                                                                            \
    X(LEVEL_TEST, NOT_FOUND, "no such entry (test level)")                                         \
    X(NOT_A_COMMAND, MALFORMED, "not a command")                                                   \
    X(USER_NAME, INVALID, "a user's name has 1 to 255 bytes of UTF-8")                             \
    X(USER_ELSEWHERE, MOVED, "the user belongs to another shard")                                  \
    X(SESSION_UNKNOWN, NO_SESSION, "unknown session: open a new one")                              \
    X(SEQUENCE_ZERO, INVALID, "sequences start at 1")                                              \
    X(SEQUENCE_OLD, OLD, "below the session's window")                                             \
    X(CLIENT_NAME, INVALID, "a client's name has up to 255 bytes of UTF-8")                        \
    X(SESSIONS_FULL, FULL,                                                                         \
      "this certificate has used up its allowance of the shard's sessions. Try again later")       \
    X(SESSION_CLOSED, NO_SESSION, "unknown session")                                               \
    X(LAYOUT_ELSEWHERE, INVALID, "only the directory has a layout")                                \
    X(LAYOUT_INCOMPLETE, INVALID, "the layout is not complete")                                    \
    X(LAYOUT_TOO_BIG, TOO_BIG, "the layout is too big")                                            \
    X(BOOTSTRAPPED_OTHERWISE, EXISTS, "the cluster was bootstrapped with another layout")          \
    X(ASSIGN_ELSEWHERE, INVALID, "users are assigned by the directory")                            \
    X(ASSIGN_NAMES, INVALID, "a user's name has 1 to 255 bytes of UTF-8, a priority up to 63")     \
    X(ASSIGN_SHARD, NOT_FOUND, "no such shard in the layout")                                      \
    X(ASSIGNED_OTHERWISE, CONFLICT, "the user is assigned to another shard")                       \
    X(OWNER_NAMES, INVALID, "a user's name has 1 to 255 bytes of UTF-8, its home up to 63")        \
    X(OWNER_OLD, CONFLICT, "a later generation of this owner is known")                            \
    X(OWNERS_FULL, FULL, "the shard has no user numbers left")                                     \
    X(SETTING_ELSEWHERE, INVALID, "settings are kept by the directory")                            \
    X(SETTING_TEXT, INVALID, "the key, the value or the reason is too long, or is not valid text") \
    X(SETTING_CHANGED, PLAN_STALE, "a setting has changed since then")                             \
    X(SETTING_UNKNOWN, NOT_FOUND, "the cluster has no such setting")                               \
    X(SETTINGS_FULL, FULL, "the cluster has no room for more settings")                            \
    X(STORE_NAME, INVALID, "a store's name has 1 to 255 bytes of UTF-8")                           \
    X(STORES_FULL, FULL,                                                                           \
      "this certificate has used up its allowance of the shard's stores. clusterctl store forget " \
      "removes old ones")                                                                          \
    X(SITE_NAME, INVALID, "a site's name has 1 to 63 bytes of UTF-8")                              \
    X(STORE_MOVED, INVALID,                                                                        \
      "another site has already reported a store of this name. Give this store its own name")      \
    X(HOLDER_NAME, INVALID, "a holder's name has 1 to 255 bytes of UTF-8")                         \
    X(LEASE_HELD, CONFLICT, "another holder has the lease")                                        \
    X(LEASE_OVER, STALE_TOKEN, "the lease has ended, or there is a newer one")                     \
    X(DICT_NAMESPACE, INVALID, "a namespace has 1 to 63 bytes of UTF-8")                           \
    X(DICT_KEY, TOO_BIG, "a key has 1 to 4,096 bytes")                                             \
    X(DICT_VALUE, TOO_BIG, "a value has up to 65,536 bytes")                                       \
    X(DICT_TTL, INVALID, "an entry lives up to a hundred years")                                   \
    X(DICT_KIND, INVALID, "an operation is set, unset or increment")                               \
    X(DICT_NOT_A_NUMBER, CONFLICT, "the entry is not a number")                                    \
    X(DICT_ABSENT, CONFLICT, "no such entry to increment")                                         \
    X(DICT_OVERFLOW, CONFLICT, "the number would overflow")                                        \
    X(DICT_OPERATIONS, TOO_BIG, "a transaction has 1 to 1,000 operations")                         \
    X(DICT_INCREMENTS, TOO_BIG, "a transaction has up to 90 increments")                           \
    X(MESSAGE_FIELDS, INVALID,                                                                     \
      "a message has a UID below 4294967295, up to 1 TiB, a GUID and hash of up to 64 bytes, and " \
      "known flags")                                                                               \
    X(MESSAGE_KEYWORDS, TOO_BIG, "a message has up to 64 keywords")                                \
    X(KEYWORD_TEXT, INVALID, "a keyword has 1 to 255 bytes of UTF-8")                              \
    X(KEYWORD_ORDER, INVALID, "keywords are sorted and differ")                                    \
    X(PAGE_TOO_BIG, TOO_BIG, "a page has up to 1,000 messages and 1,000 vanished ranges")          \
    X(MAILBOX_NAME, INVALID,                                                                       \
      "a mailbox has a name of 1 to 1,000 bytes of UTF-8 and a UIDVALIDITY")                       \
    X(PAGE_RANGE, INVALID, "a range ends before it begins")                                        \
    X(MESSAGE_ORDER, INVALID, "messages have ascending UIDs inside the page")                      \
    X(VANISHED_ORDER, INVALID, "vanished ranges ascend")                                           \
    X(REPORT_NAMES, INVALID, "a report names a store and a mailbox GUID of 16 bytes")              \
    X(REPORT_LEASE, STALE_TOKEN, "no live lease of this user and store has that token")            \
    X(UIDVALIDITY_FOLLOWS, CONFLICT, "another store leads this mailbox, with another UIDVALIDITY") \
    X(UIDVALIDITY_COMPARE, RESYNC, "a new UIDVALIDITY begins with a full comparison")              \
    X(UIDVALIDITY_BUSY, BUSY, "another store reports a new UIDVALIDITY at the moment")             \
    X(UIDVALIDITY_LATER, CONFLICT, "another store has a later UIDVALIDITY of this mailbox")        \
    X(PAGE_FOLLOWS_NONE, RESYNC, "no page of this range is known: begin at from_modseq 0")         \
    X(PAGE_NOT_NEXT, NOT_NEXT, "the page does not follow: resume where the answer says")           \
    X(STORE_LEADS_NOW, RESYNC, "this store leads the mailbox from now on: begin at from_modseq 0") \
    X(COMPARE_FIRST, RESYNC, "a full comparison is needed: begin at from_modseq 0")                \
    X(RANGE_NOT_NEXT, NOT_NEXT, "the range does not follow the cursor")                            \
    X(MAILBOX_STORES_FULL, FULL,                                                                   \
      "a mailbox can have 16 stores, and this certificate has used up its allowance. clusterctl "  \
      "store forget removes old ones")                                                             \
    X(MAILBOXES_FULL, FULL,                                                                        \
      "a user can have 20,000 mailboxes, and one certificate may report 10,000 of them")           \
    X(UID_REUSED, CONFLICT, "a UID has another GUID than before: UIDVALIDITY must change")         \
    X(MAILBOX_GUID, INVALID, "a mailbox GUID has 16 bytes")                                        \
    X(MAILBOX_UNKNOWN, NOT_FOUND, "no such mailbox")                                               \
    X(ITEM_FIELDS, INVALID,                                                                        \
      "an item has a queue id of up to 31 letters and digits, a state, and a sender of up to 320 " \
      "bytes of UTF-8")                                                                            \
    X(ITEM_RECIPIENTS, TOO_BIG, "an item has up to 64 recipients, others are counted")             \
    X(RECIPIENT_FIELDS, INVALID,                                                                   \
      "a recipient has an address of up to 320 bytes of UTF-8, a reply of up to 200, and no "      \
      "outcome yet")                                                                               \
    X(SWEEP_TOO_BIG, TOO_BIG, "a page has up to 300 items and 500 missing ones")                   \
    X(SWEEP_FIELDS, INVALID,                                                                       \
      "a sweep has a time, and only a complete one says what is missing or ends")                  \
    X(SWEEP_SITE, INVALID, "a site's name has up to 63 bytes of UTF-8")                            \
    X(QUEUE_ID, INVALID, "a queue id has up to 31 letters and digits")                             \
    X(SWEEP_NOT_NEXT, NOT_NEXT, "not the next page, nor the first of a later sweep")               \
    X(SWEEP_RESYNC, RESYNC, "not a difference to the last complete sweep")                         \
    X(QUEUE_FULL, FULL,                                                                            \
      "there is no room for more messages of this queue, or this certificate has used up its "     \
      "allowance of the shard")                                                                    \
    X(EVENTS_TOO_MANY, TOO_BIG, "up to 500 events at a time")                                      \
    X(LOG_POSITION, INVALID, "a position has up to 400 bytes of UTF-8")                            \
    X(EVENT_FIELDS, INVALID, "an event has a queue id, a kind, and texts within their limits")     \
    X(QUEUE_NAMES, INVALID, "a queue belongs to queue/HOST, and its instance has a name")          \
    X(QUEUE_LEASE, STALE_TOKEN, "the lease of this queue has ended, or there is a newer one")      \
    X(MAILBOX_SIZE, TOO_BIG, "the messages of a mailbox have up to 64 PiB")                        \
    X(QUEUE_GOING, RESYNC, "this queue is being removed from the record: begin anew")              \
    X(QUEUE_REPORTED, CONFLICT, "a feed reports this queue: stop mailfeed on that host first")     \
    X(QUEUE_UNKNOWN, NOT_FOUND, "there is no such queue")                                          \
    X(MAILBOX_NUMBERS, FULL, "the shard has no mailbox numbers left")                              \
    X(STORE_GOING, BUSY, "this store is being removed from the record: try again in a minute")     \
    X(STORE_UNKNOWN, NOT_FOUND, "there is no such store")                                          \
    X(STORE_HEARD, CONFLICT,                                                                       \
      "a feed has reported this store in the last 10 minutes. Stop the feed, and try again "       \
      "later")                                                                                     \
    X(STORE_QUEUED, CONFLICT,                                                                      \
      "a recorded mail queue has this name. clusterctl queue forget HOST removes it")              \
    X(DICT_FULL, FULL,                                                                             \
      "this certificate has used up its allowance of the shard's dictionary. clusterctl dict "     \
      "unset makes room")                                                                          \
    X(USERS_FULL, FULL,                                                                            \
      "this mail host has reported as many new users as it may. clusterctl user assign adds more") \
    X(USER_GOING, BUSY, "this user is being removed from the record: try again in a minute")       \
    X(USER_BACK, CONFLICT, "this user has mail again")                                             \
    X(USER_UNKNOWN, NOT_FOUND, "there is no such user")                                            \
    X(USER_EXISTS, CONFLICT, "there is a user of the new name already")                            \
    X(USER_JOBS, BUSY, "the shard is removing something: try again in a minute")                   \
    X(HOME_TEXT, INVALID, "a reason has up to 200 bytes of UTF-8")                                 \
    X(HOME_CHANGED, PLAN_STALE, "the home of a user has changed since the plan")                   \
    X(HOME_OLD_HOST, CONFLICT,                                                                     \
      "the present home may still take mail. Switch its mail server off, and say how with "        \
      "--old-host-is-off TEXT")                                                                    \
    X(HOME_NOT_NEXT, CONFLICT, "this store is not the next home of the user, or no longer")        \
    X(LAYOUT_CHANGED, PLAN_STALE, "the nodes or shards of the cluster have changed since then")    \
    X(SHARD_HAS_USERS, CONFLICT, "the shard still has users. Move them with clusterctl user move") \
    X(MOVE_ENTRIES, CONFLICT, "the user has dictionary entries, which a move would lose")          \
    X(MOVE_UNSETTLED, CONFLICT,                                                                    \
      "the stores of the user must be equal first. See clusterctl mailbox list and held list")     \
    X(MOVE_SILENT, CONFLICT, "a store of the user is silent. See clusterctl store list")           \
    X(STORE_STRANGER, CONFLICT, "this store is not the user's home, its partner or the next home") \
    X(USER_FENCED, STALE_TOKEN, "the directory has another leader now")                            \
    X(HOME_UNHEARD, CONFLICT,                                                                      \
      "a store has not reported since this user moved or ended, and would keep the old mail. "     \
      "Wait for it (clusterctl store list). Only if it is retired: clusterctl store forget")       \
    X(USER_UNCOPIED, CONFLICT,                                                                     \
      "some mail of this user is at one site only. Try again when it is copied; a disabled "       \
      "account must be enabled for that. See clusterctl copy status")                              \
    X(MOVE_ENDED, CONFLICT,                                                                        \
      "this account has ended, so no feed would report it in the other shard. "                    \
      "Use clusterctl user remove")                                                                \
    X(USER_RENAMED, CONFLICT,                                                                      \
      "an account has had this name, and was renamed. After a fire the name leads its last mail "  \
      "to the new one. Try again 30 days after the rename")

enum refusal {
    REFUSAL_NONE,
#define REFUSAL_ENUM(name, status, text) REFUSAL_##name,
    REFUSAL_LIST(REFUSAL_ENUM)
#undef REFUSAL_ENUM
        REFUSAL_COUNT
};

enum status refusal_status(enum refusal r);
/* Empty for NONE, and for a number of a later version. */
const char *refusal_text(enum refusal r);
/* The name in the list, "NONE", or "?" for a number of a later version. */
const char *refusal_name(enum refusal r);

#endif
