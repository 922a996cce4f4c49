/* Pages as commands of the cluster, and the meaning of its answers. Pure.
 *
 *   report_slice() cuts from a page what fits one command -> report_encode() -> it is submitted
 *   -> report_judge(): APPLIED -> the next slice
 *
 * A slice is a range of UIDs. The cursor of the cluster moves slice by slice, and to `to` with the
 * last slice of the last page. An unknown outcome is simply tried again: if the slice was applied
 * after all, the answer is NOT_NEXT with a place inside the slice or right behind it, and that is
 * APPLIED, too. TOO_BIG: the slice touches more rows than one command may, so half of it is
 * sent. */
#ifndef MQ_MAILHOST_MAILBOX_REPORT_H
#define MQ_MAILHOST_MAILBOX_REPORT_H

#include "base/identity.h"
#include "mailhost/dovecot/imap_pull.h"
#include "mailhost/cluster/ask.h"

#define REPORT_RANGES_MAX 1000u

struct report_box {                  /* what every page of a mailbox says */
    const char *user, *store, *name; /* name: UTF-8 with '/' */
    struct uuid guid;
    struct token lease;
    uint32_t uidvalidity, uidnext;
    uint64_t highestmodseq, from_modseq, to_modseq;
    bool subscribed;
    bool hold; /* an accident, and no client, has removed what is gone (accident.h) */
    bool home_elsewhere, reads_back;
};

struct report_slice {
    uint32_t first_uid, last_uid;
    uint32_t messages_at, messages_n; /* of the page */
    uint32_t ranges_at, ranges_n;     /* of the page's vanished; clipped when encoded */
    bool last;                        /* ends the last page */
};

/* The slice of the page from first_uid on; last_uid_max narrows it (UINT32_MAX: as much as
 * fits). */
struct report_slice report_slice(const struct pull_page *page, uint32_t first_uid,
                                 uint32_t last_uid_max);
/* Returns the last UID of the first half of the slice, or 0 if it cannot be halved. */
uint32_t report_half(const struct pull_page *page, const struct report_slice *s);
/* Appends an encoded mq.Command. NO_MEMORY. */
enum status report_encode(const struct report_box *box, const struct pull_page *page,
                          const struct report_slice *s, struct buffer *out);
enum status report_encode_deleted(const struct report_box *box, struct buffer *out);

/* Where the cluster stands after a slice. An applied slice may have ended early (it would have
 * taken away too many rows). */
struct report_place {
    bool finished;     /* the whole range is applied */
    uint32_t next_uid; /* else: go on from here; 0 = behind the slice */
    bool counted;      /* the record believes that this store has `messages` */
    bool leads;        /* the record follows this store */
    bool homeless;     /* the record has no home of the user */
    uint64_t messages;
    uint64_t diverged; /* UIDs under which this store has another message than the record */
    uint32_t unread_uid, damaged; /* these three as mq.StoreCursor has them */
    uint64_t scrubbed_ms;
};
/* Compares the number of messages in the record with that in the store (exists), once a range is
 * whole. known_excess is a difference that even a full comparison did not settle. true: changes
 * were missed, because a server that lost its index log gives out old MODSEQs again. */
bool report_count_differs(const struct report_place *place, uint32_t exists, int64_t known_excess);
/* Refines the verdict on a slice. If an earlier try was applied after all, the cluster refuses the
 * next one with a place inside the slice or right behind it. That counts as APPLIED, too.
 * *out_place is set with APPLIED. */
enum ask_verdict report_judge(enum ask_verdict verdict, const Mq__Result *result,
                              const struct report_box *box, const struct report_slice *slice,
                              struct report_place *out_place);
struct pull_cursor report_cursor(const Mq__StoreCursor *c);

#endif
