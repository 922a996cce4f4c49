#include "proto/store_facts.h"

#include <string.h>

#include "base/hash.h"

void store_facts_add_user(struct store_facts *f, const char *user)
{
    uint64_t hash = hash_bytes(HASH_START, user, strlen(user));
    f->users[hash % STORE_USERS] += hash;
}

bool store_facts_lacks(const struct store_facts *has, const struct store_facts *lacks,
                       const char *user)
{
    uint64_t hash = hash_bytes(HASH_START, user, strlen(user));
    return has->users[hash % STORE_USERS] - lacks->users[hash % STORE_USERS] == hash;
}

void store_facts_encode(const struct store_facts *f, Mq__StoreFacts *m)
{
    mq__store_facts__init(m);
    m->version = f->version;
    m->traits = f->traits;
    m->quota_bytes = f->quota_bytes;
    m->free_bytes = f->free_bytes;
    m->uidl_format = f->uidl_format;
    m->separator = (uint8_t)f->separator;
    m->prefix = (char *)(uintptr_t)f->prefix;
    m->probe = f->probe;
    m->probe_reason = (char *)(uintptr_t)f->probe_reason;
    m->n_users = STORE_USERS;
    m->users = (uint64_t *)(uintptr_t)f->users;
}

bool store_facts_decode(const Mq__StoreFacts *m, struct store_facts *f)
{
    size_t prefix_size = strlen(m->prefix) + 1, reason_size = strlen(m->probe_reason) + 1;
    memset(f, 0, sizeof(*f));
    if (m->n_users != STORE_USERS || m->separator > '~' || prefix_size > sizeof(f->prefix) ||
        m->probe >= STORE_PROBES || reason_size > sizeof(f->probe_reason)) {
        return false;
    }
    f->version = m->version;
    f->traits = m->traits;
    f->quota_bytes = m->quota_bytes;
    f->free_bytes = m->free_bytes;
    f->uidl_format = m->uidl_format;
    f->separator = (char)m->separator;
    memcpy(f->prefix, m->prefix, prefix_size);
    f->probe = (enum store_probe)m->probe;
    memcpy(f->probe_reason, m->probe_reason, reason_size);
    memcpy(f->users, m->users, sizeof(f->users));
    return true;
}
