/* What the other site must know of a mail store before one copies its mail to the other: the feed
 * sends it with its status, and `clusterctl doctor stores` compares two of them. No password, no
 * key and no list of users is in it. Pure. */
#ifndef MQ_PROTO_STORE_FACTS_H
#define MQ_PROTO_STORE_FACTS_H

#include <stdbool.h>

#include "proto/api.pb-c.h"

#define COPY_PORT         7411u /* where a feed takes the mail of other stores */
#define STORE_PREFIX_SIZE 64u
#define STORE_REASON_SIZE 128u
#define STORE_USERS       64u

/* How Dovecot is configured. These bits travel: only append. */
enum store_trait {
    STORE_SIEVE = 1,
    STORE_ACL = 2,
    STORE_METADATA = 4,
    STORE_CRYPT = 8,
    STORE_CRYPT_PASSWORD = 16, /* a user's key needs the user's password */
    STORE_PUBLIC = 32,         /* there are mailboxes that no user owns */
    /* dsync leaves out a namespace with a location of its own. */
    STORE_APART = 64,
    STORE_INBOX_APART = 128,
    STORE_DOTLESS = 256,       /* a folder's name can have no dot */
    STORE_DOVEADM_PORT = 512,  /* dsync asks for a proxy first, which it may not, and fails */
    STORE_RETENTION = 1024,    /* the running Dovecot keeps deleted mail (mailfeed configure) */
    STORE_DOVEADM_OPEN = 2048, /* doveadm-server listens at a TCP port */
    STORE_MBOX = 4096,
    STORE_NO_INDEX = 8192,        /* the indexes are in memory only */
    STORE_PLUGIN_MISSING = 16384, /* doveadm lacks a plugin that decides how mail is stored */
    STORE_VIRTUAL_COPIED = 32768, /* [copy] namespaces names a virtual namespace */
    STORE_ROUTING = 65536         /* each protocol asks the map first */
};

/* What became of the probe message (mailhost/helper/probe_message.h). These numbers travel. */
enum store_probe {
    STORE_PROBE_UNTRIED,
    STORE_PROBE_PASSED,
    STORE_PROBE_NOT_SAVED,
    STORE_PROBE_NOT_READ,
    STORE_PROBE_NOT_KEPT,
    STORE_PROBES
};

struct store_facts {
    uint32_t version, traits;
    uint64_t quota_bytes, free_bytes;
    uint64_t uidl_format; /* a hash of pop3_uidl_format; 0: the default */
    char separator;
    char prefix[STORE_PREFIX_SIZE];
    enum store_probe probe;
    char probe_reason[STORE_REASON_SIZE]; /* of a failure, in the words of Dovecot */
    /* These sums show which users two stores do not have in common, and name no user. The hash of a
     * name is added to one of these sums. So if two sums differ by just this hash, one store has
     * the name, and the other has not. */
    uint64_t users[STORE_USERS];
};

void store_facts_add_user(struct store_facts *f, const char *user);
/* True if the first store has this user, and the second lacks it. False is no proof: with many such
 * users, two of them may be in one sum. */
bool store_facts_lacks(const struct store_facts *has, const struct store_facts *lacks,
                       const char *user);

/* out_m borrows from f. */
void store_facts_encode(const struct store_facts *f, Mq__StoreFacts *out_m);
/* false: it is not what store_facts_encode() makes. */
bool store_facts_decode(const Mq__StoreFacts *m, struct store_facts *out_f);

#endif
