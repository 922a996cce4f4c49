#include "proto/refusal.h"

static const struct {
    enum status status;
    const char *name;
    const char *text;
} refusals[REFUSAL_COUNT] = {{OK, "NONE", ""},
#define REFUSAL_ROW(name, status, text) {STATUS_##status, #name, text},
                             REFUSAL_LIST(REFUSAL_ROW)
#undef REFUSAL_ROW
};

enum status refusal_status(enum refusal r)
{
    return (unsigned)r < REFUSAL_COUNT ? refusals[r].status : STATUS_INTERNAL;
}

const char *refusal_text(enum refusal r)
{
    return (unsigned)r < REFUSAL_COUNT ? refusals[r].text : "";
}

const char *refusal_name(enum refusal r)
{
    return (unsigned)r < REFUSAL_COUNT ? refusals[r].name : "?";
}
