#include "ctl/setup/log_key.h"

#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <sys/stat.h>

#include "ctl/setup/snapshot_file.h"

#define INSTALLED_KEY "/etc/mailquorum/log.key"

struct search {
    uint64_t id;
    struct log_key *found;
    struct error why; /* the last file that exists and does not help */
};

static bool try_file(struct search *s, const char *path)
{
    struct seal *keys = NULL;
    struct error e = {0};
    enum status status = path[0] != '\0' ? seal_load(path, &keys, &e) : STATUS_NOT_FOUND;
    if (status == OK && (s->id == 0 || seal_has(keys, s->id))) {
        text_format(s->found->path, sizeof(s->found->path), "%s", path);
        s->found->keys = keys;
        return true;
    }
    if (status == OK) {
        (void)error_set(&s->why, STATUS_NO_KEY, "%s has another key", path);
    } else if (status != STATUS_NOT_FOUND) {
        s->why = e;
    }
    seal_free(keys);
    return false;
}

/* A neighbour may belong to a stranger, as in /tmp. That key would open the stranger's own
 * snapshot, so only keys of the directory's owner count. */
static bool try_neighbours(struct search *s, const char *directory)
{
    char pattern[PATH_MAX];
    struct stat own, key;
    glob_t files = {0};
    bool found = false;
    if (stat(directory, &own) != 0) {
        return false;
    }
    text_format(pattern, sizeof(pattern), "%s/../*/log.key", directory);
    (void)glob(pattern, 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc && !found; i++) {
        found = lstat(files.gl_pathv[i], &key) == 0 && key.st_uid == own.st_uid &&
                try_file(s, files.gl_pathv[i]);
    }
    globfree(&files);
    return found;
}

static bool try_neighbours_of_file(struct search *s, const char *file)
{
    char copy[PATH_MAX];
    text_format(copy, sizeof(copy), "%s", file != NULL ? file : "");
    return copy[0] != '\0' && try_neighbours(s, dirname(copy));
}

enum status log_key_find(const struct ctl *c, uint64_t id, struct log_key *out_k, struct error *e)
{
    const struct options *o = &c->arguments.options;
    struct search s = {.id = id, .found = out_k};
    out_k->keys = NULL;
    (void)error_set(&s.why, STATUS_NOT_FOUND, "found no file %s",
                    o->log_key != NULL ? o->log_key : "log.key");
    bool found = o->log_key != NULL
                     ? try_file(&s, o->log_key)
                     : try_file(&s, c->config.log_key) || try_file(&s, INSTALLED_KEY) ||
                           try_neighbours(&s, o->ca != NULL ? o->ca : "ca") ||
                           try_neighbours_of_file(&s, ctl_config_given(c)) ||
                           try_neighbours_of_file(&s, c->config.ca);
    return found ? OK
                 : error_set(e, STATUS_NOT_FOUND,
                             "the log key %016" PRIx64
                             " is needed (%.250s). What to do: fetch "
                             "log.key from a data node of that cluster or from your copy of it, "
                             "keep its mode 600, and name it with --log-key",
                             id, s.why.text);
}

enum status log_key_find_for_file(const struct ctl *c, const char *file, struct log_key *out_k,
                                  struct error *e)
{
    uint64_t id;
    out_k->keys = NULL;
    enum status s = snapshot_file_key_id(file, &id, e);
    if (s == OK && (s = log_key_find(c, id, out_k, e)) != OK) {
        (void)error_prefix(e, "%s is encrypted", file);
    }
    return s;
}
