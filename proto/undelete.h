/* An administrator's choice of the deleted mail that the copies must give back. */
#ifndef MQ_PROTO_UNDELETE_H
#define MQ_PROTO_UNDELETE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/command.pb-c.h"

struct undelete {
    uint64_t since_ms; /* Unix time; 0: nothing is wanted */
    uint64_t folder;   /* undelete_folder(); 0: all folders */
    uint8_t moved;     /* also messages that the user has in another folder now */
};

/* A hash of a folder's name, as the record spells it. It is never 0. */
uint64_t undelete_folder(const char *name);
bool undelete_covers(const struct undelete *u, const char *name);
/* m: may be NULL. */
struct undelete undelete_decode(const Mq__Undelete *m);
void undelete_encode(const struct undelete *u, Mq__Undelete *out);

#endif
