/* Only the files of a visit use this header. */
#ifndef MQ_MAILHOST_MAILBOX_VISIT_INTERNAL_H
#define MQ_MAILHOST_MAILBOX_VISIT_INTERNAL_H

#include "mailhost/mailbox/visit.h"

/* Decides what comes next; called when a child or a question is back. */
void visit_advance(struct visit *v);
/* Ends the visit. The first call decides how; later ones only check whether everything is back. */
void visit_over(struct visit *v, enum visit_end end, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* All that was listed is reported. Ends the visit: FAILED when something could not be read. */
void visit_reported(struct visit *v);
void visit_ask_init(struct visit *v);
/* Asks until there is an answer that counts, then visit_advance() (or visit_over()). */
void visit_ask(struct visit *v, int kind);
/* Nothing is open any more: the visit is done. */
void visit_closed(struct visit *v);
void visit_add_box(struct visit *v, const struct listing_row *row);
/* Sorts the mailboxes by their GUIDs. */
void visit_sort_boxes(struct visit *v);
void visit_quick_start(struct visit *v);
/* The next mailbox of a quick visit, or its end. */
void visit_quick_next(struct visit *v);
/* Fills v->box for the mailbox box_at, as v->pull has read it. */
void visit_fill_box(struct visit *v, bool subscribed);
/* Submits the page of v->pull. */
void visit_report_page(struct visit *v);
void visit_session_start(struct visit *v);
void visit_session_advance(struct visit *v);
/* The cluster refuses this mailbox. The visit goes on with the user's others. */
void visit_session_discard(struct visit *v);
/* The mailbox of the slice under way needs a full comparison. */
void visit_session_resync(struct visit *v);
/* The slice under way is applied: the roster moves, the next slice or page follows. */
void visit_slice_applied(struct visit *v, const struct report_place *place);
bool visit_box_differs(struct visit *v, const struct visit_box *b);
/* Decides whether the losses of this visit are held. False: that is not known yet, and the visit is
 * over. */
bool visit_judge_losses(struct visit *v);
/* The name as reports have it. */
void visit_report_name(const struct visit *v, const char *name, char out[MAILBOX_NAME_MAX + 1]);

#endif
