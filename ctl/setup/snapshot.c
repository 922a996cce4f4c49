/* clusterctl snapshot save writes a file with a checkpoint of every shard (snapshot_save.h). In a
 * directory it names the file itself, and deletes old ones.
 *
 * clusterctl snapshot inspect shows what such a file holds. It checks every byte and needs no
 * node. */
#include "ctl/setup/snapshot.h"

#include <errno.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "ctl/client/journal.h"
#include "ctl/setup/log_key.h"
#include "ctl/setup/snapshot_save.h"

#define FILES_KEPT     3u         /* in a directory, of each ending */
#define FREE_BYTES_MIN (1u << 30) /* a directory may be on the disk of a node, which must go on */

static const struct column columns[] = {
    {"SHARD", "shard", AS_IS}, {"STATE", "state", AS_IS},       {"EPOCH", "epoch", AS_IS},
    {"INDEX", "index", AS_IS}, {"TERM", "term", AS_IS},         {"SIZE", "size_bytes", AS_SIZE},
    {"FROM", "node", OR_DASH}, {"DIGEST", "digest", WIDE_ONLY}, {0}};

/* ---- the screen ---- */

struct showing {
    struct screen *s;
    uint64_t taken_ms;
    unsigned shards[3]; /* by their Mq__SnapshotState */
};

void snapshot_warn(struct screen *s, const Mq__SnapshotFileShard *m)
{
    char text[2 * ERROR_TEXT_MAX];
    bool missing = m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING;
    if (m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_CONFIRMED) {
        return;
    }
    if (missing) {
        text_format(text, sizeof(text),
                    "The file lacks shard %s, because no node gave it (%s). A restore makes this "
                    "shard empty.",
                    m->name, m->reason);
    } else {
        text_format(text, sizeof(text),
                    "No quorum has confirmed shard %s. The file has the checkpoint of %s, which "
                    "may lack acknowledged changes.",
                    m->name, m->node);
    }
    screen_message(s, missing ? "SHARD_MISSING" : "SHARD_UNCONFIRMED", SEVERITY_YELLOW, m->name,
                   text, "");
    s->severity = SEVERITY_YELLOW;
    s->code = EXIT_DEGRADED;
}

static enum status on_head(void *arg, const Mq__SnapshotFileHead *m)
{
    struct showing *i = arg;
    struct uuid cluster;
    memcpy(cluster.bytes, m->cluster_id.data, sizeof(cluster.bytes));
    uuid_format(&cluster, i->s->cluster_id);
    snprintf(i->s->cluster_name, sizeof(i->s->cluster_name), "%s", m->cluster_name);
    i->taken_ms = m->taken_ms;
    screen_table(i->s, "shards", columns);
    return OK;
}

static enum status on_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    static const char *const states[] = {"confirmed", "unconfirmed", "missing"};
    struct showing *i = arg;
    i->shards[m->state]++;
    screen_row(i->s, json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "shard",
                               json_text(m->name), "state", states[m->state], "epoch",
                               json_u64(m->epoch_number), "epoch_id", json_u64(m->epoch_id),
                               "index", json_u64(m->index), "term", json_u64(m->term), "size_bytes",
                               json_count(m->size), "node", json_text_or_null(m->node), "digest",
                               json_hex((struct bytes){m->digest.data, m->digest.len})));
    snapshot_warn(i->s, m);
    return OK;
}

/* "3 shards", or "3 shards (1 unconfirmed, 0 missing)". */
static const char *shards_text(const struct showing *i, char out[80])
{
    text_format(out, 80, i->s->code == EXIT_HEALTHY ? "%s" : "%s (%u unconfirmed, %u missing)",
                COUNT(i->s->rows_n, "shard", "shards"),
                i->shards[MQ__SNAPSHOT_STATE__SNAPSHOT_UNCONFIRMED],
                i->shards[MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING]);
    return out;
}

/* ---- inspect ---- */

enum status run_snapshot_inspect(struct ctl *c)
{
    const char *path = c->arguments.args[0];
    struct screen *s = ctl_screen(c, "snapshot");
    struct showing i = {.s = s};
    struct snapshot_visitor visitor = {.head = on_head, .shard = on_shard, .arg = &i};
    struct log_key key;
    char age[SPAN_TEXT_SIZE], shards[80];
    enum status status = log_key_find_for_file(c, path, &key, &c->error);
    status = status == OK ? snapshot_file_read(path, key.keys, &visitor, &c->error) : status;
    seal_free(key.keys);
    if (status != OK) {
        return status;
    }
    s->verdict = true;
    screen_summary(s, "%s is intact: %s of cluster %s, taken %s ago", path, shards_text(&i, shards),
                   s->cluster_name, age_format(clock_wall_ms(&clock_system), i.taken_ms, age));
    screen_note(s, "cluster %s, opened with %s", s->cluster_id, key.path);
    screen_set(s, "file", json_text(path));
    screen_set(s, "taken", json_time(i.taken_ms));
    screen_set(s, "cluster_id", json_text(s->cluster_id));
    screen_set(s, "log_key", json_text(key.path));
    return OK;
}

/* ---- save ---- */

/* Deletes the oldest files STEM-TIME.ENDING. The new file stays, even if the clock went back. */
static enum status prune(const char *stem, const char *ending, const char *new, struct error *e)
{
    char pattern[PATH_MAX];
    glob_t files = {0};
    enum status s = OK;
    text_format(pattern, sizeof(pattern), "%s-????????T??????.???Z.%s", stem, ending);
    (void)glob(pattern, 0, NULL, &files);
    for (size_t i = 0, left = files.gl_pathc; s == OK && left > FILES_KEPT; i++) {
        const char *old = files.gl_pathv[i];
        if (strcmp(old, new) != 0) {
            left--;
            s = unlink(old) == 0 ? OK
                                 : error_set(e, status_from_errno(errno),
                                             "%s is saved, but the old %s cannot be deleted: %s",
                                             new, old, strerror(errno));
        }
    }
    globfree(&files);
    return s;
}

/* A file with a warning has its own ending, so that it never displaces a complete file. */
static enum status publish_in_directory(struct snapshot_writer *w, const char *stem,
                                        const struct showing *i, char out_path[PATH_MAX],
                                        struct error *e)
{
    const char *ending = i->s->code == EXIT_HEALTHY ? "mqsnap" : "incomplete.mqsnap";
    time_t seconds = (time_t)(i->taken_ms / 1000);
    struct tm tm;
    char when[32];
    (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%S", gmtime_r(&seconds, &tm));
    text_format(out_path, PATH_MAX, "%s-%s.%03uZ.%s", stem, when, (unsigned)(i->taken_ms % 1000),
                ending);
    enum status s = snapshot_writer_publish(w, out_path, e);
    return s == OK ? prune(stem, ending, out_path, e) : s;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static enum status save(struct ctl *c, const Mq__Layout *f, bool quorum, struct showing *i,
                        char out_path[PATH_MAX])
{
    const char *given = c->arguments.args[0];
    struct snapshot_visitor visitor = {.head = on_head, .shard = on_shard, .arg = i};
    struct snapshot_writer *w = NULL;
    char stem[PATH_MAX], cluster[9];
    bool directory = is_directory(given);
    /* A restored cluster has another id, so it deletes no file of the cluster before it. */
    hex_format((struct bytes){f->cluster_id.data, f->cluster_id.len}, cluster, sizeof(cluster));
    text_format(stem, sizeof(stem), "%s/cluster-%s", given, cluster);
    text_format(out_path, PATH_MAX, "%s", given);
    enum status s = snapshot_save_open(c, f, directory ? stem : given, &w);
    if (s == OK && directory) {
        snapshot_writer_keep_free(w, FREE_BYTES_MIN);
    }
    s = s == OK ? snapshot_save_shards(c, f, quorum ? SAVE_CONFIRMED : SAVE_LOCAL, w) : s;
    s = s == OK ? snapshot_writer_finish(w, &visitor, &c->error) : s;
    if (s == OK) {
        s = directory ? publish_in_directory(w, stem, i, out_path, &c->error)
                      : snapshot_writer_publish(w, given, &c->error);
    }
    snapshot_writer_free(w);
    return s;
}

enum status run_snapshot_save(struct ctl *c)
{
    struct screen *s = ctl_screen(c, "snapshot");
    struct showing i = {.s = s};
    const Mq__Layout *f;
    char path[PATH_MAX], shards[80], failed[JOURNAL_KEY_SIZE];
    bool quorum;
    enum status status = snapshot_save_layout(c, &f, &quorum);
    c->arguments.options.local = !quorum; /* the answer then names no quorum as its source */
    if (status != OK) {
        return status;
    }
    text_format(failed, sizeof(failed), JOURNAL_BACKUP_FAILED "%s", c->answer.node);
    status = save(c, f, quorum, &i, path);
    /* The daily backup has the configuration of its node, and saves into a directory. */
    if (c->config.bootstrap[0] != '\0' && is_directory(c->arguments.args[0])) {
        journal_mark(c, failed, status != OK || s->code != EXIT_HEALTHY);
    }
    if (status != OK) {
        return status;
    }
    s->verdict = s->code != EXIT_HEALTHY;
    if (!s->verdict) {
        journal_tell(c, JOURNAL_BACKUP, json_object());
    }
    screen_summary(s, "saved %s into %s%s", shards_text(&i, shards), path,
                   s->verdict ? ""
                              : ". The file has everything that was acknowledged before the "
                                "command started");
    screen_set(s, "file", json_text(path));
    return OK;
}
