/* The checks of `clusterctl doctor`, one row each. A check judges the facts of one run, and notes a
 * result for each node, host or domain. The worst result counts. A check that notes nothing is not
 * known, and never passes. Only the checks of dns.h ask anybody. */
#ifndef MQ_CTL_WATCH_CHECK_H
#define MQ_CTL_WATCH_CHECK_H

#include "base/cluster_settings.h"
#include "ctl/model/cluster_view.h"
#include "ctl/output/screen.h"
#include "proto/mail_sums.h"

#define CHECKS_MAX       64u
#define CHECK_VALUE_SIZE 600u
#define CHECK_GROUPS     "cluster|machines|mail|stores|dns|habits"

/* From good to bad. */
enum check_result { CHECK_NONE, CHECK_PASSED, CHECK_UNKNOWN, CHECK_FAILED };

struct outcome { /* zeroed at first */
    enum check_result result;
    char value[CHECK_VALUE_SIZE]; /* the notes with this result */
    uint64_t sum;                 /* of the names of their objects */
};

/* object: what the note is about. It begins the note, unless it is empty. */
void outcome_note(struct outcome *o, enum check_result result, const char *object,
                  const char *format, ...) __attribute__((format(printf, 4, 5)));
const char *outcome_word(const struct outcome *o);

static inline enum check_result check_that(bool holds)
{
    return holds ? CHECK_PASSED : CHECK_FAILED;
}

/* The facts of one run. All pointers are borrowed. */
struct checkup {
    const struct cluster_view *view;
    const Mq__StatusView *v; /* of that view */
    struct mail_sums sums;
    uint64_t now_ms;                         /* of this machine */
    uint64_t own_expires_ms;                 /* 0: we have no certificate */
    const struct cluster_settings *settings; /* NULL, as the journal: there is no quorum */
    const json_t *backup, *drill;            /* from the journal; NULL: there was none */
    json_t *queue_hosts; /* a key for each host with a queue in the record; NULL: not known */
    struct outcome node_settings;
    const json_t *of_stores; /* the messages of ctl/model/copy_check.h */
    unsigned store_pairs;    /* that were compared */
    struct dns *dns;
};

struct check {
    const char *name, *group, *limit, *cure;
    /* A check has one of these, or `once` and `of_host`: */
    void (*once)(const struct checkup *f, struct outcome *o);
    void (*of_node)(const struct checkup *f, const Mq__NodeView *n, struct outcome *o);
    void (*of_shard)(const struct checkup *f, const struct view_shard *s, struct outcome *o);
    void (*of_host)(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o);
    const char *objects; /* of its messages in of_stores, each between two blanks */
};

extern const struct check checks[];
extern const size_t checks_n;

/* Adds the notes of the check to the outcome. */
void check_run(const struct check *k, const struct checkup *f, struct outcome *o);
/* NULL: there is none with this name. */
const struct check *check_find(const char *name);
/* Is this message of checkup.of_stores a finding of the check? */
bool check_owns(const struct check *k, const json_t *message);

#endif
