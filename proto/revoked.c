#include "proto/revoked.h"

#include <string.h>

bool revocation_valid(const Mq__Revocation *r)
{
    size_t size = strlen(r->name);
    return r->kind >= TLS_NODE && r->kind <= TLS_OPERATOR && size > 0 && size <= NAME_MAX_BYTES &&
           strspn(r->name, "abcdefghijklmnopqrstuvwxyz0123456789-.") == size;
}

/* Returns the index of the entry, or n if there is none. */
static size_t find(Mq__Revocation *const *list, size_t n, uint32_t kind, const char *name)
{
    size_t i = 0;
    while (i < n && (list[i]->kind != kind || strcmp(list[i]->name, name) != 0)) {
        i++;
    }
    return i;
}

uint64_t revoked_before_ms(Mq__Revocation *const *list, size_t n, uint32_t kind, const char *name)
{
    size_t i = find(list, n, kind, name);
    return i < n ? list[i]->before_ms : 0;
}

enum status revoked_add(struct revoked *r, const Mq__Revocation *more)
{
    if (!revocation_valid(more)) {
        return STATUS_INVALID;
    }
    if (more->before_ms <= revoked_before_ms(r->list, r->n, more->kind, more->name)) {
        return STATUS_EXISTS;
    }
    size_t i = find(r->list, r->n, more->kind, more->name);
    if (i == REVOKED_MAX) {
        return STATUS_FULL;
    }
    r->list[i] = &r->items[i];
    mq__revocation__init(r->list[i]);
    r->items[i].kind = more->kind;
    r->items[i].name = memmove(r->names[i], more->name, strlen(more->name) + 1);
    r->items[i].before_ms = more->before_ms;
    r->n += i == r->n;
    return OK;
}

bool revoked_has(const struct revoked *r, const struct tls_identity *certificate)
{
    return certificate->issued_ms <
           revoked_before_ms(r->list, r->n, certificate->kind, certificate->name);
}
