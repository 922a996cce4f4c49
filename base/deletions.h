/* Is so much lost mail an ordinary day, or an accident?
 *
 * A lost folder layout, a wrong script and an unmounted volume look like deletions. One function
 * decides which of them are believed at once, and which are held until an administrator has looked.
 * It belongs to base/ because two programs need it that share nothing else: the feed, which reports
 * deletions to the record, and the copier of mail, which carries them to the other site.
 *
 *   deletions_init()    begins with what the user has lost in the last 24 hours
 *   deletions_count()   for each mailbox: what it had at the last look, and what it has now
 *   deletions_judge()   DELETIONS_PASS, or the limit that holds them
 *
 * Messages that turn up in another mailbox of the user were moved. They do not count as lost. But a
 * script that encrypts mail leaves as many messages as before, in the same mailboxes. So it counts,
 * too, when many messages of a user are replaced at once.
 *
 * An ordinary day holds nobody:
 * - Trash and Junk lose as much as they like.
 * - A POP3 client empties the INBOX again and again: it has deleted most of what ever came there,
 *   and the user has little mail elsewhere. Up to DELETIONS_POP3_MAX messages count as fetched. */
#ifndef MQ_BASE_DELETIONS_H
#define MQ_BASE_DELETIONS_H

#include <stdbool.h>
#include <stdint.h>

#define DELETIONS_DAY_MS        (24u * 3600 * 1000)
#define DELETIONS_FEW           3u
#define DELETIONS_USER_MIN      100u /* with DELETIONS_USER_PERCENT of the user's messages */
#define DELETIONS_USER_PERCENT  20u
#define DELETIONS_USER_MAX      1000u /* whatever the user has */
#define DELETIONS_MAILBOX_MIN   100u  /* a mailbox with more than that loses half */
#define DELETIONS_FOLDERS_MIN   2u    /* with mail, at once, and more than half of them */
#define DELETIONS_REPLACED_MIN  10u   /* with DELETIONS_USER_PERCENT, at once */
#define DELETIONS_STORE_MIN     1000u /* with DELETIONS_STORE_PERCENT of the store's messages */
#define DELETIONS_STORE_PERCENT 2u
#define DELETIONS_STORE_USER    10u  /* beyond the limit of the store, less than that passes */
#define DELETIONS_POP3_KEEPS    100u /* messages outside INBOX, Trash and Junk: less is POP3 */
#define DELETIONS_POP3_MAX      5000u

enum mailbox_use { MAILBOX_KEEPS, MAILBOX_INBOX, MAILBOX_TRASH /* and Junk */ };

struct deletions_box {
    enum mailbox_use use;
    uint64_t ever;       /* messages that it has had in its life (UIDNEXT - 1) */
    uint64_t came;       /* those of them that are new since the last look */
    uint64_t had, has;   /* messages */
    uint64_t lost_today; /* before this look */
    bool went_back;      /* its UIDNEXT has fallen, which no client can do */
    bool gone;           /* the store no longer lists it */
};

/* What a user or a store had when its 24 hours began, and what it has lost since. */
struct deletions_day {
    uint64_t since_ms; /* 0: nothing is lost yet */
    uint64_t had, lost;
};

struct deletions {
    struct deletions_day day; /* the user's */
    uint64_t had, has;        /* messages in all mailboxes */
    uint64_t gained;          /* by mailboxes that grew */
    uint64_t keeps_had, keeps_lost, inbox_lost;
    uint64_t keeps_replaced, inbox_replaced; /* went while as many new ones came */
    uint32_t folders_had, folders_lost;      /* with mail, without the INBOX */
    bool half;                               /* a large mailbox has lost half of its messages */
    bool inbox_half, went_back;
    bool inbox_kept; /* it still had most of what ever came there */
};

enum deletions_limit {
    DELETIONS_PASS,
    DELETIONS_OF_FOLDERS,
    DELETIONS_OF_MAILBOX,
    DELETIONS_OF_USER,
    DELETIONS_REPLACED,
    DELETIONS_OF_STORE,
    DELETIONS_WENT_BACK /* to an old snapshot; any number of messages is too many then */
};

/* name: UTF-8 with '/'. A folder below Trash is Trash, too. */
enum mailbox_use deletions_use(const char *name);
void deletions_init(struct deletions *d, const struct deletions_day *day);
void deletions_count(struct deletions *d, const struct deletions_box *b);
/* The messages that count as lost. */
uint64_t deletions_lost(const struct deletions *d);
enum deletions_limit deletions_judge(const struct deletions *d, const struct deletions_day *store);
const char *deletions_limit_name(enum deletions_limit limit);
/* Adds what was lost. A new day begins when the last one is over. had: before this loss. */
void deletions_note(struct deletions_day *day, uint64_t now_ms, uint64_t had, uint64_t lost);
/* Forgets a day that is over. */
void deletions_pass_day(struct deletions_day *day, uint64_t now_ms);

#endif
