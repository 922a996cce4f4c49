/* The revoked certificates that clusterctl knows (ctl.h). It learns them from each status and each
 * layout, and keeps them in a file beside the certificate of the CA. So it refuses a stolen node
 * before it has asked another one, and a restore knows more than its backup.
 *
 * The file is a layout with this one field. A program that may not write there, as the console,
 * has the list only in memory. */
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/disk.h"
#include "base/text.h"
#include "ctl/client/ctl.h"
#include "proto/unpack.h"

#define FILE_NAME "revoked.pb"

static bool find_file(const struct ctl *c, char out_path[PATH_MAX])
{
    char ca[sizeof(c->config.ca)];
    text_format(out_path, PATH_MAX, "%s/" FILE_NAME, dirname(memcpy(ca, c->config.ca, sizeof(ca))));
    return c->config.ca[0] != '\0';
}

/* A stolen node must not be able to revoke future certificates. True: the list has grown. */
static bool add(struct ctl *c, Mq__Revocation *const *list, size_t n)
{
    bool more = false;
    for (size_t i = 0; i < n; i++) {
        more |= list[i]->before_ms <= clock_wall_ms(&clock_system) &&
                revoked_add(&c->revoked, list[i]) == OK;
    }
    return more;
}

void revocations_load(struct ctl *c)
{
    char path[PATH_MAX];
    uint8_t *data = NULL;
    size_t size;
    if (find_file(c, path) && disk_read_file(&disk_posix, path, &data, &size) == OK) {
        Mq__Layout *m = mq__layout__unpack(NULL, size, data);
        (void)(m != NULL && add(c, m->revoked, m->n_revoked));
        mq__layout__free_unpacked(m, NULL);
    }
    free(data);
}

/* Several commands may run at once, so each one has a new file of its own. */
void revocations_learn(struct ctl *c, Mq__Revocation *const *list, size_t n)
{
    char path[PATH_MAX], fresh[PATH_MAX + 8];
    Mq__Layout m = MQ__LAYOUT__INIT;
    if (!add(c, list, n) || !find_file(c, path)) {
        return;
    }
    revocations_load(c);
    m.revoked = c->revoked.list;
    m.n_revoked = c->revoked.n;
    text_format(fresh, sizeof(fresh), "%s.XXXXXX", path);
    struct block *b = pack_block(&m.base);
    int fd = b != NULL ? mkstemp(fresh) : -1;
    if (fd >= 0) {
        if (write(fd, b->data, b->size) != (ssize_t)b->size || fchmod(fd, 0644) != 0 ||
            fsync(fd) != 0 || rename(fresh, path) != 0) {
            (void)unlink(fresh);
        }
        close(fd);
    }
    block_unref(b);
}
