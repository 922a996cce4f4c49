/* The decisions of a takeover (docs/design/shadows.md). Pure; replay.h carries them out. */
#ifndef MQ_MAILHOST_SHADOW_REPLAY_PLAN_H
#define MQ_MAILHOST_SHADOW_REPLAY_PLAN_H

#include "mailhost/shadow/shadow.h"
#include "proto/queue_order.h"
#include "proto/renames.h"

#define REPLAY_CLOCKS_MS 2000u    /* by which the clocks of a host and a node may differ */
#define REPLAY_LATE_MS   60000u   /* a dying host may still send shadows for so long */
#define REPLAY_ORDER_MS  3600000u /* an order takes no mail that is so much younger */
#define REPLAY_LOOKS     3u       /* after so many failed looks the mail is replayed without one */
#define REPLAY_CHECKS    6u       /* looks for a replayed message */
#define REPLAY_CHECK_MS  500u     /* from the replay to the first one; it doubles for each next */

/* Does this order for the partner take over this shadow? It also takes back what the partner had
 * taken from us. protected_ms: what has ended before is safe, with its bounces. */
bool replay_takes(const struct shadow *x, struct queue_order order, uint64_t protected_ms);

/* Returns the rename of the account that has surely got this delivery, or NULL. at_ms: of its note.
 * unsure_ms: as in the record. vacant_ms: since then no account has the name, or UINT64_MAX. */
const struct rename *replay_find_rename(const struct shadow *x, uint64_t at_ms,
                                        const struct renames *renames, uint64_t unsure_ms,
                                        uint64_t vacant_ms);

struct replay_facts {
    bool successor;     /* the message has gone on under an ID with a shadow */
    bool has_user;      /* the address is that of a known user */
    bool expands;       /* local(8) delivers to it, so an alias or a .forward may add addresses */
    bool absent;        /* the account is disabled, or its new name is not enabled yet */
    bool knows_renames; /* the feed has read the record since its start */
    bool unsettled;     /* the mailboxes of this user may still gain old mail */
    uint64_t lost_ms;   /* as in struct spool_user */
    uint64_t safe_ms;
    uint64_t left_ms;   /* since then, after that loss, another store is the home; 0: none is */
    uint64_t former_ms; /* an account of this name ended then, and no rename leads on; or 0 */
    bool was_open;      /* as in struct spool_user */
    bool vacant;        /* no open account has the name */
    bool restored;      /* the home is there, and still has the mail of each owner */
    uint64_t heard_ms;  /* the partner was alive at that time; 0: not known */
    uint64_t now_ms;
};

/* LOOK searches the mailbox before a replay, and CHECK after it. A replay to an absent account
 * would bounce mail that was delivered long ago. So PARK keeps it, perhaps for years. HOLD writes
 * a file (ownerless.h), because nobody knows who has the mailbox of that time now. */
enum replay_step {
    REPLAY_SKIP,
    REPLAY_PARK,
    REPLAY_WAIT,
    REPLAY_CHECK,
    REPLAY_SEND,
    REPLAY_HOLD,
    REPLAY_LOOK
};

/* For one recipient of the file. */
enum replay_step replay_plan(const struct shadow *x, const struct note *n,
                             const struct replay_facts *f);

#endif
