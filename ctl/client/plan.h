/* The one way in which a dangerous command plans, gets its confirmation, and applies.
 *
 *   --plan                         Shows the plan and its hash, and changes nothing.
 *   --apply HASH --reason TEXT     Applies the plan if it still has this hash.
 *   --confirm NAME --reason TEXT   Plans and applies at once. NAME is the first argument.
 *   none of them, at a terminal    Shows the plan, and asks for the name and a reason. The command
 *                                  then runs again with --apply, because time has passed.
 *   none of them, elsewhere        Shows the plan, changes nothing, and exits with 22.
 *
 * The hash covers the cluster, the command, and the facts that make() adds. */
#ifndef MQ_CTL_CLIENT_PLAN_H
#define MQ_CTL_CLIENT_PLAN_H

#include "ctl/client/ctl.h"

struct plan {
    struct ctl *c;
    struct screen *s;
    const char *name;  /* to confirm; make() sets it if there is no argument and no --store */
    char undo[300];    /* may be empty */
    bool needless;     /* there is nothing to do, and the summary says so */
    bool refused;      /* a precondition does not hold */
    const char *lacks; /* a flag that the command needs beside --apply; a literal or NULL */
    uint64_t sum;
};

struct plan_ops {
    const char *kind; /* of the screen */
    /* Reads, and changes nothing. It writes the effect as the summary of p->s. */
    enum status (*make)(struct plan *p, void *arg);
    /* Writes a new summary. The lines and the data of the plan stay, and its notes are gone. */
    enum status (*apply)(struct plan *p, void *arg);
};

/* Fails with NOT_CONFIRMED for a wrong name, with PLAN_STALE, and with the errors of `ops`. A
 * command that is not marked as dangerous needs no confirmation. */
enum status plan_run(struct ctl *c, const struct plan_ops *ops, void *arg);
/* Asks c->question, and puts the answer into the options. Fails with NOT_CONFIRMED. */
enum status plan_ask(struct ctl *c);

/* For make(): adds a fact to the hash. The plan becomes stale when this fact changes. */
void plan_add_text(struct plan *p, const char *text);
void plan_add_number(struct plan *p, uint64_t number);
/* For make(): records a precondition in the data. */
void plan_check(struct plan *p, const char *name, bool holds, const char *text);
/* True if --apply names another hash than that of the facts so far. */
bool plan_stale(const struct plan *p);

#endif
