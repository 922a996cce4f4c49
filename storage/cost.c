/* One case for each command, by the limits that its handler keeps (storage/apply_*.c). */
#include "storage/cost.h"

#include "proto/states.h"
#include "storage/apply.h"

#define BASE_ROWS   16u /* owner, lease, session, answer */
#define CHANGE_ROWS 16u /* changing one row costs as much as looking at so many */
#define BYTES_A_ROW 64u /* written */

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t uids(uint32_t first, uint32_t last)
{
    return last < first ? 0 : (uint64_t)last - first + 1;
}

/* Apply looks at all rows between the UIDs, and changes the listed and the removed ones. */
static uint64_t report_rows(const Mq__Report *r)
{
    uint64_t looks = 0;
    if (r->deleted) {
        return 0; /* ticks take the rows away */
    }
    if (r->from_modseq == 0) {
        looks = r->last ? UINT32_MAX : uids(r->first_uid, r->last_uid);
    }
    for (size_t i = 0; r->from_modseq != 0 && i < r->n_vanished; i++) {
        looks += uids(r->vanished[i]->first, r->vanished[i]->last);
    }
    return least(looks, REPORT_SCAN_MAX) +
           (least(looks, REPORT_REMOVALS_MAX) + r->n_messages) * CHANGE_ROWS;
}

uint32_t command_cost(const Mq__Command *c, size_t size)
{
    uint64_t rows = BASE_ROWS + size / BYTES_A_ROW;
    switch (c->body_case) {
        case MQ__COMMAND__BODY_REPORT:
            rows += report_rows(c->report);
            break;
        case MQ__COMMAND__BODY_READ_BACK:
            rows += c->read_back->n_messages * CHANGE_ROWS;
            break;
        case MQ__COMMAND__BODY_DICT:
            rows += c->dict->n_ops * 2 * CHANGE_ROWS; /* the entry and its expiry row */
            break;
        case MQ__COMMAND__BODY_QUEUE_REPORT:
            rows += (c->queue_report->n_items + c->queue_report->n_missing) * 2 * CHANGE_ROWS;
            break;
        case MQ__COMMAND__BODY_QUEUE_OUTCOME:
            rows += c->queue_outcome->n_events * 2 * CHANGE_ROWS;
            break;
        case MQ__COMMAND__BODY_HOME_MOVE:
            rows += REPORT_SCAN_MAX; /* the sender does not say how many users the shard has */
            break;
        case MQ__COMMAND__BODY_HOME_CONFIRM: /* HOME_TELLS may drop mailboxes */
            rows += c->home_confirm->word == HOME_TELLS ? REPORT_SCAN_MAX : 2 * CHANGE_ROWS;
            break;
        case MQ__COMMAND__BODY_SESSION_CLOSE:
            rows += SESSION_WINDOW * CHANGE_ROWS; /* its answers */
            break;
        default:
            rows += 2 * CHANGE_ROWS;
            break;
    }
    return (uint32_t)least(rows, UINT32_MAX);
}
