/* clusterctl verify: the digests of all copies at one index. With --deep each copy also reads every
 * pair of its newest checkpoint, and compares the digest that they give with the checkpoint's own.
 * That digest is not shown: copies have different checkpoints, so it is not the others' digest.
 * A copy that differs is named with node, shard and index. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/ctl.h"
#include "base/text.h"

static const Mq__FoundingShard *shard_by_id(const Mq__Founding *f, uint32_t shard)
{
    for (size_t i = 0; i < f->n_shards; i++) {
        if (f->shards[i]->shard == shard) {
            return f->shards[i];
        }
    }
    return NULL;
}

static const char *verdict_text(const Mq__VerifyRow *row)
{
    return !row->known ? "?" : row->ok ? "ok" : row->disputed ? "DISPUTED" : "DIFFERS";
}

static void row_show(const Mq__Founding *f, const Mq__VerifyRow *row, bool deep, struct screen *s,
                     json_t *rows)
{
    const Mq__FoundingShard *shard = shard_by_id(f, row->shard);
    const Mq__FoundingNode *node = layout_node(f, row->node);
    struct bytes digest = {row->digest.data, row->digest.len};
    bool read = deep && row->known && row->checkpoint != 0;
    char hex[40];
    hex_format(digest, hex, sizeof(hex));
    screen_cell(s, "%s", shard != NULL ? shard->name : "?");
    screen_cell(s, "%s", node != NULL ? node->name : "?");
    screen_cell(s, row->known ? "%" PRIu64 : "?", row->index);
    screen_cell(s, "%s", row->known && digest.size > 0 ? hex : "?");
    if (deep) {
        screen_cell(s, read ? "%" PRIu64 : "?", row->checkpoint);
        screen_cell(s, read ? "%" PRIu64 : "?", row->rows);
    }
    screen_cell(s, "%s", verdict_text(row));
    screen_cell(s, "%s", row->text);
    json_array_append_new(rows, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o}", "shard",
                                          json_text(shard != NULL ? shard->name : ""), "node",
                                          json_text(node != NULL ? node->name : ""), "index",
                                          json_u64_or_null(row->known, row->index), "digest",
                                          row->known ? json_hex(digest) : json_null(), "checkpoint",
                                          json_u64_or_null(read, row->checkpoint), "rows",
                                          json_count_or_null(read, row->rows), "ok",
                                          row->known ? json_boolean(row->ok) : json_null(),
                                          "disputed", row->disputed, "text", json_text(row->text)));
}

/* Writes the names of the shard's copies that did not answer to `text`. Returns the first such
 * copy, or NULL when all answered. */
static const Mq__VerifyRow *silent_names(const Mq__Founding *f, const Mq__VerifyView *v,
                                         uint32_t shard, char *text, size_t size)
{
    const Mq__VerifyRow *first = NULL;
    size_t at = 0;
    text[0] = '\0';
    for (size_t i = 0; i < v->n_rows; i++) {
        const Mq__FoundingNode *node = layout_node(f, v->rows[i]->node);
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

static void differs_message(const Mq__Founding *f, const Mq__VerifyRow *row, const char *shard,
                            bool silent, struct screen *s)
{
    const Mq__FoundingNode *node = layout_node(f, row->node);
    const char *name = node != NULL ? node->name : "?";
    char text[600];
    text_format(text, sizeof(text), "node %s shard %s: the copy differs: %s", name, shard,
                row->text);
    screen_message(
        s, "DIVERGENCE", SEVERITY_RED, name, text,
        silent ? "bring back the silent nodes, then stop this node and remove its store"
               : "stop this node and remove its store. It fetches a new copy when it starts");
}

static void disputed_message(const Mq__VerifyRow *row, const char *shard, struct screen *s)
{
    char text[300];
    snprintf(text, sizeof(text),
             "shard %s index %" PRIu64
             ": the copies differ, and it is not known which one is right, because no majority of "
             "those that answered agrees",
             shard, row->index);
    screen_message(s, "DIVERGENCE", SEVERITY_RED, shard, text,
                   "bring back every node, then clusterctl verify --deep");
    screen_message_more(s, 0, "empty any store");
}

/* Adds one message for each copy that is known to be wrong. A shard gets one message if it is not
 * known which copy is wrong, and one for all its silent copies. */
static void messages_show(const Mq__Founding *f, const Mq__VerifyView *v, struct screen *s)
{
    uint32_t shard_before = UINT32_MAX, disputed = UINT32_MAX;
    for (size_t i = 0; i < v->n_rows; i++) {
        const Mq__VerifyRow *row = v->rows[i];
        const Mq__FoundingShard *shard = shard_by_id(f, row->shard);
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

enum exit_code run_verify(struct ctl *c)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminVerify verify = MQ__ADMIN_VERIFY__INIT;
    Mq__AdminResult *result;
    struct call_answer a = {0};
    struct screen s;
    const Mq__Founding *f;
    enum exit_code code;
    bool deep = c->arguments.options.deep;
    unsigned bad = 0, unknown = 0;
    if (ctl_founding(c, &f, &code) != OK) {
        return code;
    }
    verify.deep = deep;
    admin.body_case = MQ__ADMIN__BODY_VERIFY;
    admin.verify = &verify;
    if (ctl_admin(c, SHARD_DIRECTORY, &admin, 0, &a, &result, &code) != OK) {
        return code;
    }
    screen_init(&s, "verify");
    ctl_source(c, &s, &a);
    screen_columns(&s, "SHARD", "NODE", "INDEX", "DIGEST", NULL);
    if (deep) {
        screen_columns(&s, "CHECKPOINT", "PAIRS", NULL);
        screen_note(&s,
                    "The copies are compared by DIGEST at INDEX. Each copy has also checked all "
                    "PAIRS of its own newest CHECKPOINT.");
    }
    screen_columns(&s, "VERDICT", "", NULL);
    json_t *rows = json_array();
    size_t n = result->verify != NULL ? result->verify->n_rows : 0;
    for (size_t i = 0; i < n; i++) {
        const Mq__VerifyRow *row = result->verify->rows[i];
        row_show(f, row, deep, &s, rows);
        bad += row->known && !row->ok;
        unknown += !row->known;
    }
    if (n > 0) {
        messages_show(f, result->verify, &s);
    }
    json_object_set_new(s.data, "deep", json_boolean(deep));
    json_object_set_new(s.data, "rows", rows);
    s.verdict = true;
    s.severity = bad > 0 ? SEVERITY_RED : unknown > 0 || n == 0 ? SEVERITY_YELLOW : SEVERITY_OK;
    snprintf(s.summary, sizeof(s.summary), "%s %s: %u %s, %u not verified",
             COUNT(n, "copy", "copies"), deep ? "verified from every pair" : "compared", bad,
             bad == 1 ? "differs" : "differ", unknown);
    mq__admin_result__free_unpacked(result, NULL);
    return ctl_finish(c, &s,
                      bad > 0        ? EXIT_CRITICAL
                      : unknown == n ? EXIT_NO_QUORUM
                      : unknown > 0  ? EXIT_DEGRADED
                                     : EXIT_HEALTHY);
}
