/* OP_ADMIN: what an operator asks of the cluster. Each question is a task of one or more steps that
 * ends in one AdminResult. This file starts the task; assigner.h, event_watch.h and
 * operation_watch.h declare theirs, and the others are declared here. */
#ifndef MQ_NODE_ADMIN_H
#define MQ_NODE_ADMIN_H

#include "node/admin/task.h"

struct observation;
struct verdict;

#define STATUS_QUORUM_MS_MAX 2000u /* so long a status waits for a majority to confirm it */

/* Fails with NO_MEMORY. */
enum status admin_init(struct admin *a, struct service *s);
void admin_deinit(struct admin *a);
void admin_tick(struct admin *a, uint64_t now_ms);
/* service->admin_start */
void admin_start(struct request *r);

void status_view_start(struct request *r, const Mq__AdminStatus *a);
/* Judges as for `status`, for the pager. quorum: a read of the directory has just succeeded. It
 * calls `judged` at once, unless memory is missing. The arguments are borrowed for that call. */
typedef void status_judged(void *arg, const struct observation *o, const Mq__StatusView *view,
                           const struct verdict *verdict);
void status_view_judge(const struct admin *admin, bool quorum, status_judged *judged, void *arg);
/* Gives the forecaster its next sample, when that is due. */
void status_view_tick(struct admin *admin, uint64_t now_ms);
void switchover_start(struct request *r, const Mq__AdminSwitchover *a);
void entry_skip_start(struct request *r, const Mq__AdminEntrySkip *a);
void verify_start(struct request *r, const Mq__AdminVerify *a);
/* config_admin.c */
void config_view_start(struct request *r);
void config_set_start(struct request *r, const Mq__AdminConfigSet *a);

#endif
