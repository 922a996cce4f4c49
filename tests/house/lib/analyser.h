/* The analyser reads one file at a time. This header tells it what it cannot see in other files. */
#include "base/error.h"
#include "base/must.h"

#define never_ok(call)              \
    ({                              \
        enum status never = (call); \
        must(never != OK);          \
        never;                      \
    })

#define error_set(...)       never_ok(error_set(__VA_ARGS__))
#define status_from_errno(n) never_ok(status_from_errno(n))
