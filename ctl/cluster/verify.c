/* clusterctl verify compares the digests of all replicas at one index. With --deep each replica
 * also reads every row of its newest checkpoint, and compares their digest with the checkpoint's
 * own. That digest is not shown, because the replicas have different checkpoints. The command names
 * a replica that differs with node, shard and index. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/client/ctl.h"
#include "base/text.h"

static const struct column columns[] = {{"SHARD", "shard", AS_IS},
                                        {"NODE", "node", AS_IS},
                                        {"INDEX", "index", AS_IS},
                                        {"DIGEST", "digest", AS_IS},
                                        {0}};

static const char *verdict_text(const Mq__VerifyRow *row)
{
    return !row->known ? "?" : row->ok ? "ok" : row->disputed ? "DISPUTED" : "DIFFERS";
}

static void row_show(const Mq__Layout *f, const Mq__VerifyRow *row, bool deep, struct screen *s)
{
    const Mq__LayoutShard *shard = layout_shard(f, row->shard);
    const Mq__LayoutNode *node = layout_node(f, row->node);
    struct bytes digest = {row->digest.data, row->digest.len};
    bool read = deep && row->known && row->checkpoint != 0;
    screen_row(s, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o}", "shard",
                            json_text_or_null(shard != NULL ? shard->name : NULL), "node",
                            json_text_or_null(node != NULL ? node->name : NULL), "index",
                            json_u64_or_null(row->known, row->index), "digest",
                            row->known && digest.size > 0 ? json_hex(digest) : json_null(),
                            "checkpoint", json_u64_or_null(read, row->checkpoint), "rows",
                            json_count_or_null(read, row->rows), "ok",
                            row->known ? json_boolean(row->ok) : json_null(), "disputed",
                            row->disputed, "text", json_text(row->text)));
    screen_cell(s, "VERDICT", "%s", verdict_text(row));
}

/* Writes the names of the shard's replicas that did not answer to `text`. Returns the first such
 * replica, or NULL when all answered. */
static const Mq__VerifyRow *silent_names(const Mq__Layout *f, const Mq__VerifyView *v,
                                         uint32_t shard, char *text, size_t size)
{
    const Mq__VerifyRow *first = NULL;
    size_t at = 0;
    text[0] = '\0';
    for (size_t i = 0; i < v->n_rows; i++) {
        const Mq__LayoutNode *node = layout_node(f, v->rows[i]->node);
        if (v->rows[i]->shard != shard || v->rows[i]->known) {
            continue;
        }
        int more = at < size ? snprintf(text + at, size - at, "%s%s", first != NULL ? " " : "",
                                        node != NULL ? node->name : "?")
                             : 0;
        at += more > 0 ? (size_t)more : 0;
        first = first != NULL ? first : v->rows[i];
    }
    return first;
}

static void differs_message(const Mq__Layout *f, const Mq__VerifyRow *row, const char *shard,
                            bool silent, struct screen *s)
{
    const Mq__LayoutNode *node = layout_node(f, row->node);
    const char *name = node != NULL ? node->name : "?";
    char text[600];
    text_format(text, sizeof(text), "node %s shard %s: the replica differs: %s", name, shard,
                row->text);
    screen_message(s, "DIVERGENCE", SEVERITY_RED, name, text,
                   silent
                       ? "bring back the silent nodes, then stop this node and remove its database"
                       : "stop this node and remove its database. It fetches a snapshot when it "
                         "starts");
}

static void disputed_message(const Mq__VerifyRow *row, const char *shard, struct screen *s)
{
    char text[300];
    snprintf(
        text, sizeof(text),
        "shard %s index %" PRIu64
        ": the replicas differ, and it is not known which one is right, because no majority of "
        "those that answered agrees",
        shard, row->index);
    screen_message(s, "DIVERGENCE", SEVERITY_RED, shard, text,
                   "bring back every node, then clusterctl verify --deep");
    screen_message_more(s, 0, "empty any database");
}

/* Adds one message for each replica that is known to be wrong. A shard gets one message if it is
 * not known which replica is wrong, and one for all its silent replicas. */
static void messages_show(const Mq__Layout *f, const Mq__VerifyView *v, struct screen *s)
{
    uint32_t shard_before = UINT32_MAX, disputed = UINT32_MAX;
    for (size_t i = 0; i < v->n_rows; i++) {
        const Mq__VerifyRow *row = v->rows[i];
        const Mq__LayoutShard *shard = layout_shard(f, row->shard);
        const char *name = shard != NULL ? shard->name : "?";
        char silent[200], text[600];
        const Mq__VerifyRow *silent_first = silent_names(f, v, row->shard, silent, sizeof(silent));
        if (row->known && !row->ok && !row->disputed) {
            differs_message(f, row, name, silent_first != NULL, s);
        } else if (row->disputed && row->shard != disputed) {
            disputed_message(row, name, s);
            disputed = row->shard;
        }
        if (silent_first != NULL && row->shard != shard_before) {
            text_format(text, sizeof(text), "shard %s: not verified on %s%s%s", name, silent,
                        silent_first->text[0] != '\0' ? ": " : "", silent_first->text);
            screen_message(s, "NOT_VERIFIED", SEVERITY_YELLOW, name, text, "");
        }
        shard_before = row->shard;
    }
}

enum status run_verify(struct ctl *c)
{
    Mq__AdminVerify verify = MQ__ADMIN_VERIFY__INIT;
    Mq__Admin admin = ADMIN_OF(VERIFY, verify, &verify);
    Mq__AdminResult *result;
    const Mq__Layout *f;
    bool deep = c->arguments.options.deep;
    unsigned bad = 0, unknown = 0;
    if (ctl_layout(c, &f) != OK) {
        return c->error.status;
    }
    verify.deep = deep;
    if (ctl_admin(c, SHARD_DIRECTORY, &admin, 0, &result) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "verify");
    screen_table(s, "rows", columns);
    if (deep) {
        screen_column(s, "CHECKPOINT", "checkpoint", AS_IS);
        screen_column(s, "ROWS", "rows", AS_IS);
        screen_note(
            s,
            "The replicas are compared by DIGEST at INDEX. Each replica has also checked all "
            "ROWS of its own newest CHECKPOINT.");
    }
    screen_column(s, "VERDICT", NULL, AS_IS);
    screen_column(s, "", "text", AS_IS);
    size_t n = result->verify != NULL ? result->verify->n_rows : 0;
    for (size_t i = 0; i < n; i++) {
        const Mq__VerifyRow *row = result->verify->rows[i];
        row_show(f, row, deep, s);
        bad += row->known && !row->ok;
        unknown += !row->known;
    }
    if (n > 0) {
        messages_show(f, result->verify, s);
    }
    screen_set(s, "deep", json_boolean(deep));
    s->verdict = true;
    s->severity = bad > 0 ? SEVERITY_RED : unknown > 0 || n == 0 ? SEVERITY_YELLOW : SEVERITY_OK;
    screen_summary(s, "%s %s: %u %s, %u not verified", COUNT(n, "replica", "replicas"),
                   deep ? "verified from every row" : "compared", bad,
                   bad == 1 ? "differs" : "differ", unknown);
    mq__admin_result__free_unpacked(result, NULL);
    s->code = bad > 0        ? EXIT_CRITICAL
              : unknown == n ? EXIT_NO_QUORUM
              : unknown > 0  ? EXIT_DEGRADED
                             : EXIT_HEALTHY;
    return OK;
}
