#include "raft/rules/marks.h"

#include <string.h>

void marks_begin_life(struct marks_past *p, uint64_t life, uint64_t sequence)
{
    if (p->n == MARKS_LIVES_MAX) {
        memmove(&p->lives[0], &p->lives[1], --p->n * sizeof(p->lives[0]));
    }
    p->lives[p->n].life = life;
    p->lives[p->n++].sequence = sequence;
}

bool marks_forgotten(const struct marks_past *p, uint64_t durable, const struct mark *m)
{
    for (uint64_t i = 0; i < p->n; i++) {
        if (p->lives[i].life == m->life) {
            return i + 1 < p->n ? m->sequence >= p->lives[i + 1].sequence : m->sequence > durable;
        }
    }
    /* An unknown life is either older than the list, or a life that this disk has never seen. */
    return m->life != 0 && m->sequence >= p->lives[0].sequence;
}

/* The mark of another life may be the only proof. It stays until its node has checked it. */
bool marks_replaces(const struct mark *kept, const struct marks_note *note)
{
    if (note->own.life == kept->life) {
        return note->own.sequence > kept->sequence;
    }
    return note->own.life != 0 && (kept->life == 0 || note->checked == kept->mac);
}
