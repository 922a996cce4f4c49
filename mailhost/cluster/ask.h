/* One question to the cluster, asked until there is an answer that counts. A handle; its owner has
 * one question at a time.
 *
 *   ask_begin() -> (the lease first, if the question needs one) -> build() -> a node -> answered()
 *
 * answered() is told a verdict, and decides how it goes on:
 *   VERDICT_APPLIED  the answer counts. After that to ASK_ACQUIRE or ASK_RENEW: ask_go_on()
 *   VERDICT_AGAIN    no answer that counts, or no connection: ask_again(), until the owner gives up
 *   VERDICT_LEASE    the lease is lost: ask_lease_lost()
 *   any other        the same question would get the same answer
 *
 * The payload is made anew for each try, because the lease may be another one by then. */
#ifndef MQ_MAILHOST_CLUSTER_ASK_H
#define MQ_MAILHOST_CLUSTER_ASK_H

#include <uv.h>

#include "base/identity.h"
#include "mailhost/base/feed_config.h"
#include "mailhost/cluster/call.h"
#include "proto/unpack.h"

#define ASK_RETRY_MIN_MS 100u
#define ASK_RETRY_MAX_MS 2000u
#define ASK_LEASE_MARGIN 2u /* a lease is renewed when less than ttl / this is left */
#define ASK_WHY_SIZE     200u

struct ask_lease { /* of one user and store; zeroed: none */
    bool held;
    struct token token;
    uint64_t until_ms; /* of the loop's clock */
};

enum ask_verdict {
    VERDICT_APPLIED,
    VERDICT_AGAIN,      /* ask the same again, after a while */
    VERDICT_LEASE,      /* acquire the lease again, and then ask the same */
    VERDICT_RESUME,     /* the cluster has other cursors: read them again */
    VERDICT_RESYNC,     /* start with a full comparison */
    VERDICT_SPLIT,      /* it is too big: send half of it */
    VERDICT_UNASSIGNED, /* no shard has this user */
    VERDICT_REFUSED     /* give up for now; the next sweep tries again */
};

enum ask_state {
    ASK_IDLE,
    ASK_WAITS, /* for an answer */
    ASK_RESTS, /* before the next try */
    ASK_CLOSED
};

/* Owners number their own questions from ASK_OWN on. */
enum ask_kind { ASK_NOTHING, ASK_ACQUIRE, ASK_RENEW, ASK_OWN };
enum ask_needs { ASK_QUERY = 1 /* it changes nothing */, ASK_LEASED = 2 };

struct ask {
    /* Set by the owner before ask_init(); borrowed. */
    struct uplink *uplink;
    const struct feed_config *config;
    const char *holder; /* of the lease */
    const char *user, *store;
    const char *site; /* of the store; "": not told */
    struct ask_lease *lease;
    /* Appends the payload of a->kind. */
    enum status (*build)(struct ask *a, struct buffer *out);
    /* a->call has the answer, and a->text the reason of a failure. */
    void (*answered)(struct ask *a, enum ask_verdict verdict);
    void (*closed)(struct ask *a); /* the last call: the memory is the owner's again */
    void *arg;
    /* The question. */
    enum ask_state state;
    int kind, kind_after_lease; /* enum ask_kind, or one of the owner's */
    unsigned needs, needs_after_lease;
    uint64_t since_ms, sent_ms, rest_ms;
    struct call call;
    const char *text;
    uint32_t refusal;       /* proto/refusal.h; 0: it was not refused */
    char why[ASK_WHY_SIZE]; /* the cluster's reason to refuse it */
    struct buffer payload;
    uv_timer_t timer;
};

void ask_init(struct ask *a, uv_loop_t *loop);
/* ASK_IDLE only; closed() comes later. */
void ask_close(struct ask *a);
/* ASK_IDLE only. needs: enum ask_needs. */
void ask_begin(struct ask *a, int kind, unsigned needs);
/* Sends the same question again, at once. */
void ask_send(struct ask *a);
/* Sends the same question again after a rest of 100 ms, which doubles up to 2 s. */
void ask_again(struct ask *a);
/* Asks the question that needed the lease. Without such a question the state stays ASK_IDLE. */
void ask_go_on(struct ask *a);
void ask_lease_lost(struct ask *a);
/* Cancels the next try. An answer that is under way still comes. */
void ask_give_up(struct ask *a);
bool ask_lease_enough(const struct ask *a);

/* Appends the command that gives a lease back. NO_MEMORY. */
enum status ask_pack_release(const char *user, const char *store, struct token token,
                             struct buffer *out);
/* After a refused ASK_ACQUIRE: who holds the lease. The text is borrowed from the answer. */
const char *ask_holder(const struct ask *a);

#endif
