/* clusterctl op list: the long-running operations of the nodes. An operation is named
 * NODE-NUMBER. */
#include <inttypes.h>
#include <string.h>

#include "ctl/client/fleet.h"
#include "base/text.h"
#include "ctl/model/operation.h"
#include "proto/words.h"

#define OP_ID_SIZE (NAME_MAX_BYTES + 32)

static const char *op_id_format(const char *node, const Mq__OperationRow *row,
                                char text[OP_ID_SIZE])
{
    snprintf(text, OP_ID_SIZE, "%.*s-%" PRIu64, NAME_MAX_BYTES, node, row->id);
    return text;
}

static const char *state_of(const Mq__OperationRow *row, char text[64])
{
    char span[SPAN_TEXT_SIZE];
    if (!row->running) {
        snprintf(text, 64, "%s %s ago", row->outcome == OK ? "done" : "FAILED",
                 span_format(row->ended_ms, span));
    } else {
        snprintf(text, 64, "%s", operation_stalled(row) ? "STALLED" : "running");
    }
    return text;
}

static json_t *row_json(const char *node, const Mq__OperationRow *row)
{
    char id[OP_ID_SIZE];
    uint64_t eta_ms = 0;
    bool eta = operation_eta(row, &eta_ms);
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:o}", "id",
        json_text(op_id_format(node, row, id)), "node", json_text(node), "kind",
        json_text(words_operation(row->kind)), "object", json_text(row->object), "step",
        json_text(row->step), "waits_for", json_text_or_null(row->waits), "done",
        json_count(row->done), "total", json_count_or_null(row->total > 0, row->total), "unit",
        json_text(words_operation_unit(row->kind)), "elapsed_seconds",
        json_seconds(true, row->elapsed_ms), "rate_per_second",
        operation_rate(row) > 0 ? json_real(operation_rate(row)) : json_null(), "eta_seconds",
        json_seconds(eta, eta_ms), "running", row->running, "stalled", operation_stalled(row),
        "outcome", row->running ? json_null() : json_text(status_name((enum status)row->outcome)));
}

static void show_operation(const char *node, const Mq__OperationRow *row, struct screen *s)
{
    char text[OPERATION_TEXT_SIZE], state[64], span[SPAN_TEXT_SIZE], id[OP_ID_SIZE];
    screen_line(s, "%s  %s of %s: %s, %s", op_id_format(node, row, id), words_operation(row->kind),
                row->object, state_of(row, state), span_format(row->elapsed_ms, span));
    screen_line(s, "    %s", operation_format(row, text, sizeof(text)));
    json_array_append_new(json_object_get(s->data, "operations"), row_json(node, row));
    if (operation_stalled(row)) {
        char message[400];
        text_format(message, sizeof(message), "%s of %s on %s has not moved for %s: %s",
                    words_operation(row->kind), row->object, node, span_format(row->still_ms, span),
                    row->waits[0] != '\0' ? row->waits : row->step);
        screen_message(s, "OP_STALLED", SEVERITY_YELLOW, id, message, "");
        s->severity = SEVERITY_YELLOW;
    }
}

enum status run_op_list(struct ctl *c)
{
    Mq__AdminOperations body = MQ__ADMIN_OPERATIONS__INIT;
    Mq__Admin admin = ADMIN_OF(OPERATIONS, operations, &body);
    struct fleet *f;
    if (fleet_open(c, &f) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "operations");
    s->answer = true;
    screen_set(s, "operations", json_array());
    for (unsigned i = 0; i < f->n; i++) {
        Mq__AdminResult *result = NULL;
        const Mq__OperationsView *v =
            fleet_ask(c, &f->nodes[i], &admin, &result) == OK ? result->operations : NULL;
        for (size_t k = 0; v != NULL && k < v->n_rows; k++) {
            show_operation(v->node, v->rows[k], s);
        }
        mq__admin_result__free_unpacked(result, NULL);
    }
    fleet_source(c, f, s);
    s->code = fleet_judge(f, s);
    if (s->lines.size == 0 && s->code != EXIT_UNREACHABLE) {
        screen_summary(s, "no operation runs on the nodes that answer");
    }
    fleet_close(f);
    return OK;
}
