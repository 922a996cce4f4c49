/* Fuzzes the port to which Dovecot's event exporters post. Each request lies inside the received
 * bytes. Each user name is one that the feed can work with. The bytes after a request do not change
 * that request. */
#include "mailhost/dovecot/hint_request.h"

#include <stdlib.h>
#include <string.h>

#include "base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t at = 0;
    while (at <= size) {
        struct hint hint, again;
        size_t used = 0, used_again = 0;
        if (hint_request_take(data + at, size - at, &used, &hint) != OK) {
            return 0;
        }
        must(used > 0 && used <= size - at);
        must(hint.user[0] == '\0' || doveadm_user_valid(hint.user));
        must(hint_request_take(data + at, used, &used_again, &again) == OK);
        must(used == used_again && strcmp(hint.user, again.user) == 0);
        at += used;
    }
    return 0;
}
