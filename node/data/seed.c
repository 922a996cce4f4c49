#include "node/data/seed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/config.h"

#define PIECE_BYTES 65536u

struct seed {
    char path[CONFIG_PATH_MAX + 32];
    struct sm_descriptor descriptor;
};

static void path_of(const char *bootstrap_file, shard_id shard, struct seed *s)
{
    const char *slash = strrchr(bootstrap_file, '/');
    snprintf(s->path, sizeof(s->path), "%.*sshard-%u.seed",
             slash != NULL ? (int)(slash + 1 - bootstrap_file) : 0, bootstrap_file, shard);
}

bool seed_exists(const char *bootstrap_file, shard_id shard)
{
    struct seed s;
    path_of(bootstrap_file, shard, &s);
    return access(s.path, F_OK) == 0;
}

struct seed *seed_new(const char *bootstrap_file, const Mq__LayoutSeed *m,
                      const struct shard_options *o)
{
    struct seed *s = calloc(1, sizeof(*s));
    struct block *configuration;
    if (s == NULL || shard_first_configuration(o, &configuration) != OK) {
        free(s);
        return NULL;
    }
    path_of(bootstrap_file, o->shard, s);
    s->descriptor = (struct sm_descriptor){.epoch = o->epoch,
                                           .index = m->index,
                                           .term = m->term,
                                           .configuration = configuration,
                                           .configuration_index = m->index,
                                           .size = m->size,
                                           .level = m->level};
    memcpy(s->descriptor.digest, m->digest.data, sizeof(s->descriptor.digest));
    return s;
}

void seed_free(struct seed *s)
{
    if (s != NULL) {
        block_unref(s->descriptor.configuration);
        free(s);
    }
}

enum status seed_install(const struct seed *s, const struct state_machine *m,
                         struct uuid *out_environment, struct error *e)
{
    uint8_t piece[PIECE_BYTES];
    struct sm_install *install = NULL;
    FILE *file = fopen(s->path, "re");
    enum status status = file == NULL ? status_from_errno(errno)
                                      : m->ops->install_begin(m->self, &s->descriptor, &install);
    for (uint64_t at = 0, n; status == OK && at < s->descriptor.size; at += n) {
        n = fread(piece, 1, sizeof(piece), file);
        status = n == 0 ? STATUS_CORRUPT : m->ops->install_write(install, at, piece, n);
    }
    if (file != NULL) {
        fclose(file);
    }
    if (status == OK) {
        status = m->ops->install_commit(install, out_environment, e);
    } else {
        m->ops->install_abort(install);
    }
    return status == OK ? OK
                        : error_set(e, status, "%s: %s. Copy it there again, and restart this node",
                                    s->path, status_text(status));
}
