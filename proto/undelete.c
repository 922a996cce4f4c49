#include "proto/undelete.h"

/* FNV-1a */
uint64_t undelete_folder(const char *name)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (; *name != '\0'; name++) {
        hash = (hash ^ (uint8_t)*name) * UINT64_C(0x100000001b3);
    }
    return hash != 0 ? hash : 1;
}

bool undelete_covers(const struct undelete *u, const char *name)
{
    return u->folder == 0 || u->folder == undelete_folder(name);
}

struct undelete undelete_decode(const Mq__Undelete *m)
{
    return m != NULL ? (struct undelete){m->since_ms, m->folder, m->moved != 0}
                     : (struct undelete){0};
}

void undelete_encode(const struct undelete *u, Mq__Undelete *out)
{
    mq__undelete__init(out);
    out->since_ms = u->since_ms;
    out->folder = u->folder;
    out->moved = u->moved;
}
