/* The messages between the feed (mailhost/dovecot/dsync.h) and a worker of its helper
 * (dsync_worker.h). The feed sends an order and a text. The worker answers with one or two words,
 * each with a text. Both are the same program, so the structs travel as they are. */
#ifndef MQ_MAILHOST_HELPER_DSYNC_ORDER_H
#define MQ_MAILHOST_HELPER_DSYNC_ORDER_H

#include "mailhost/helper/doveadm_command.h"
#include "proto/renames.h"
#include "proto/states.h"
#include "proto/undelete.h"

/* For about 2,200 mailboxes. A run without a state is slower, and copies the same. */
#define DSYNC_STATE_MAX   (128u * 1024u)
#define DSYNC_MAILBOX_MAX 1000u /* bytes of a name */
#define DSYNC_WHY_MAX     1024

/* UIDs and MODSEQs that a lost home may have given out, and never reported. A takeover leaves as
 * many (mailhost/takeover_plan.h), but only in the mailboxes that the new home has. */
#define NUMBERS_UNSEEN 100000u

enum dsync_task {
    /* Runs of dsync: */
    DSYNC_COPY,    /* this store has the user's copy. It must not have the mailbox `guid` */
    DSYNC_HOME,    /* it is the home. The text is the state in base64, or empty */
    DSYNC_PULL,    /* the home gets WORK_REJOIN of the copy */
    DSYNC_RESTORE, /* the home gets a mailbox back. Without a run if it has the mailbox */
    DSYNC_PUSH,    /* the home sends all of the mailbox `guid` */
    DSYNC_REFILL,  /* the copy takes that in a work folder with the GUID `staged` */
    /* No runs: */
    DSYNC_CONNECT, /* connects to Dovecot. It has no answer */
    DSYNC_WHY,     /* fails with the error that Dovecot has logged in the last run, if any */
    DSYNC_RAISE,   /* the mailbox `name` gives out at least `uidnext` and `modseq` from now on */
    /* If this store lacks mail, `source` is the home's INBOX: */
    DSYNC_SETTLE, /* new folders get more than `uidvalidity`, and all raises reach the disk */
    DSYNC_PROBE,  /* makes the folder WORK_PROBE with this `guid`, or removes it if that is 0 */
    /* No runs. The text of DSYNC_OK has these values (doveadm_value): */
    DSYNC_LIST, /* of each mailbox: name, messages, UIDNEXT, UIDVALIDITY, HIGHESTMODSEQ, GUID */
    DSYNC_OWN,  /* the name of each mailbox in the namespace of the INBOX */
    DSYNC_SUBSCRIBED, /* each subscribed name */
    /* The messages in `guid` from `modseq` on, and the one with the sequence number `messages`: */
    DSYNC_CHANGES, /* UID, GUID, MODSEQ, flags, date, size */
    DSYNC_UIDS,    /* no run. The text of DSYNC_OK has the UIDs in `guid`, as IMAP writes them */
    DSYNC_STAMPS,  /* no run; see stamp.h */
    DSYNC_ACCOUNT, /* no run (account.h). The text of DSYNC_OK is a struct account_answer */
    DSYNC_ORPHANS, /* no run (orphans.h) */
    /* No runs (work_folder.h). The text has UIDs, as IMAP writes them: */
    DSYNC_LEND,
    DSYNC_KEEP,
    DSYNC_REPLACE,
    DSYNC_REPLACE_DAMAGED,
    DSYNC_SWAP,
    DSYNC_SALVAGE,
    DSYNC_PRUNE,        /* the messages go to the kept mail (kept.h); a uint64_t counts them */
    DSYNC_PRUNE_FOLDER, /* the same, and then the mailbox goes if it is empty */
    /* No runs (undelete.h): */
    DSYNC_UNDELETE_LEND, /* the text of DSYNC_OK is a struct dsync_mailbox */
    DSYNC_UNDELETE_KEEP,
    DSYNC_UNDELETE_HERE,
    DSYNC_FLAGS, /* no run. The messages in the text get the flags in `name`, and no others */
    DSYNC_READ,  /* no run (reader.h). The text has UIDs; that of DSYNC_OK is a struct reading */
    /* No run (received.h). The text has queue IDs, and that of DSYNC_OK has those that were found.
     * With UIDs of `source` before the IDs, it has the UIDs that were found. */
    DSYNC_RECEIVED,
    DSYNC_TASKS
};

/* Work folders that may be left over, and go before the task. */
enum dsync_tidy { TIDY_NOTHING, TIDY_PROBE, TIDY_REJOIN, TIDY_ALL };

/* `staged` begins with so many bytes of `guid`, so a takeover knows where its mail belongs. Dovecot
 * fills these bytes with the time in nanoseconds. */
#define STAGED_SHARED_BYTES 8u

struct dsync_mailbox {
    struct uuid guid;
    struct uuid source; /* its GUID in the copy, if that differs. DSYNC_COPY: the home's INBOX */
    struct uuid staged; /* that of the work folder which will take its place */
    uint32_t uidvalidity, uidnext;
    uint64_t modseq, messages;
    uint8_t subscribed;
    char name[DSYNC_MAILBOX_MAX + 1];
};

/* The record and the home give these facts. A GUID proves no rename, because `cp` keeps it. */
struct formers {
    char names[RENAMES_MAX][USER_NAME_MAX + 1]; /* from the record; the unused ones are empty */
    uint8_t has_twin; /* the home has had the INBOX in another directory, too */
    uint8_t is_early; /* the feed has not read the record since the first run with this INBOX */
};

/* Has the store that this name has come from reported since? */
enum old_home { OLD_HOME_HEARD, OLD_HOME_AWAY, OLD_HOME_UNKNOWN };

struct account_question {
    uint64_t ended_ms;      /* as the record has it */
    uint64_t reported_ms;   /* wall clock. The record has all messages up to then; 0: not known */
    struct renames renames; /* as the record has them */
    struct uuid successor;  /* the same */
    struct uuid inbox;      /* the user may have had it under another name; or zero */
    uint8_t has_left;       /* the record says that the account with `inbox` has left that name */
    uint8_t dormant;        /* bit i: the new name of renames.all[i] is that of an absent account */
    uint8_t old_home;       /* enum old_home */
    uint8_t comes; /* a failover brings the user here, or the absent account has moved here */
    uint8_t lacks; /* this store has `inbox`, but not all mail of the user */
    uint8_t at_home;
    uint8_t forgotten;  /* the record has no row of the name */
    uint8_t replaced;   /* a visit has found that the INBOX is gone, or is another one */
    uint8_t home_lives; /* at another store, so mail that has gone here ends no account */
    uint8_t only_files; /* Dovecot is not asked while the mail of an absent user is still there */
    uint8_t asked;      /* the record has judged the INBOX that was found here, or need not */
};

struct account_answer {
    uint64_t absent_ms;  /* wall clock. 0: the user is not absent, or this host has never had it */
    uint64_t ended_ms;   /* the last end of this name that a record has had */
    uint64_t unsure;     /* no look has seen the name of the ended account vanish */
    uint64_t written_ms; /* of an absent user at home: its newest message after reported_ms; or 0 */
    struct uuid inbox;   /* of this store, or for an absent user as noted; zero: it has none */
    struct uuid successor;  /* of an ended account: the INBOX that has its name; or zero */
    struct uuid lost;       /* the noted INBOX, if this user alone has lost it at home */
    struct renames renames; /* those of the question, with all that this store knows */
    uint64_t other;         /* hash_bytes() of another name that `inbox` has had here; or 0 */
    uint64_t has_twin;      /* look_has_twin() of `inbox` */
    uint64_t awaited;       /* as `other`: a name that still has the INBOX of the question */
    uint64_t has_wanted;    /* a copy with KEPT_WANTED may be new to the search for orphans */
    uint32_t unasked;       /* the INBOX is older than all notes, and may be a former owner's */
    uint32_t state;         /* enum account_state */
};

struct dsync_order {
    uint32_t task; /* enum dsync_task */
    uint32_t tidy; /* enum dsync_tidy */
    char user[USER_NAME_MAX + 1];
    struct folder_names names;
    struct dsync_mailbox mailbox;
    struct undelete undelete;
    struct formers formers; /* of mailbox.source, or of account.inbox */
    struct account_question account;
};

enum dsync_end {
    DSYNC_RUNS,         /* not yet */
    DSYNC_OK,           /* at the copy: Dovecot has closed the stream, whatever the reason */
    DSYNC_MORE,         /* a part is done; the same order does the rest */
    DSYNC_AGAIN,        /* mailboxes have changed meanwhile; run again without a state */
    DSYNC_NO_USER,      /* this Dovecot does not know the user */
    DSYNC_SAME_STORAGE, /* the copy has the mailbox that it must not have */
    DSYNC_FAILED
};

/* Its text has the first bytes of the stream (DSYNC_RUNS), the state (DSYNC_OK), or the reason. */
struct dsync_word {
    uint32_t end; /* enum dsync_end */
};

#endif
