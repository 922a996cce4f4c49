#include "mailhost/base/uid_set.h"

#include <stdio.h>

#define RANGE_SIZE sizeof(",4294967295:4294967295")

bool uid_set_add(struct uid_set *s, uint32_t uid)
{
    if (s->n == 0 || uid != s->last + 1) {
        if (s->size + RANGE_SIZE > sizeof(s->text)) {
            return false;
        }
        s->range_at = s->size;
        s->first = uid;
    }
    char *at = s->text + s->range_at;
    const char *comma = s->range_at > 0 ? "," : "";
    int n = uid == s->first ? snprintf(at, RANGE_SIZE, "%s%u", comma, uid)
                            : snprintf(at, RANGE_SIZE, "%s%u:%u", comma, s->first, uid);
    s->size = s->range_at + (size_t)n;
    s->last = uid;
    s->n++;
    return true;
}
