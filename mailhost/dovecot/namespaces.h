/* Tells which mailboxes are the user's own, by the namespaces of RFC 2342 as the server names them.
 * Pure.
 *
 * The feed of its owner reports a mailbox that others share, and no feed reports a public one:
 * otherwise the cluster would have it many times, under each of its names. A name belongs to the
 * namespace with the longest prefix that it begins with. INBOX, and a name that fits no prefix, are
 * the user's own. TOO_BIG: there are more than NAMESPACES_MAX, or a prefix is over its maximum. */
#ifndef MQ_MAILHOST_DOVECOT_NAMESPACES_H
#define MQ_MAILHOST_DOVECOT_NAMESPACES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

#define NAMESPACES_MAX       32u
#define NAMESPACE_PREFIX_MAX 255u

struct mail_namespace {
    char prefix[NAMESPACE_PREFIX_MAX +
                1]; /* UTF-8, the server's separator, as doveadm prints names */
    bool personal;
};

struct namespaces {
    struct mail_namespace items[NAMESPACES_MAX];
    uint32_t n;
    uint64_t hash; /* over all of them, in their order; 0 = not known */
};

/* prefix as IMAP has it. MALFORMED, TOO_BIG. */
enum status namespaces_add(struct namespaces *s, const char *prefix, size_t size, bool personal);
bool namespaces_own(const struct namespaces *s, const char *name);

#endif
