#include "mailhost/shadow/local_domains.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/spawn.h"
#include "mailhost/base/postconf.h"

#define BETWEEN ", \t\n"

void local_domains_take(const char *answer, struct local_domains *out)
{
    const char *list = strchr(answer, '\n');
    bool is_local = strcspn(answer, ":\n") == strlen("local") && strncmp(answer, "local", 5) == 0;
    *out = (struct local_domains){.are_known = list != NULL && !is_local};
    if (list != NULL && is_local && strlen(list) < sizeof(out->list)) {
        out->are_known = strpbrk(list, ":/") == NULL;
        snprintf(out->list, sizeof(out->list), "%s", list);
    }
}

void local_domains_read(const struct feed_config *c, const atomic_bool *canceled,
                        struct local_domains *out)
{
    struct buffer b = {0};
    bool answered = postconf_run(c->postconf, postconf_first(c),
                                 WORDS("-xh", "local_transport", "mydestination"), canceled, &b);
    local_domains_take(answered ? (const char *)b.data : "", out);
    buffer_deinit(&b);
}

bool local_domains_have(const struct local_domains *d, const char *address)
{
    const char *domain = strrchr(address, '@');
    bool found = !d->are_known;
    for (const char *at = d->list; !found && domain != NULL && *at != '\0';) {
        at += strspn(at, BETWEEN);
        size_t n = strcspn(at, BETWEEN);
        found = n > 0 && n == strlen(domain + 1) && strncasecmp(at, domain + 1, n) == 0;
        at += n;
    }
    return found;
}
