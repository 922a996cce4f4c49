/* What Dovecot of this host is like, for `clusterctl doctor` (proto/store_facts.h). A handle.
 *
 *   facts_look   after each complete sweep, which has named the users. With a partner it rests
 *                for FACTS_REST_MS, because it costs a third of a small store's sweep
 *   SETTINGS     `doveadm config -n`: version, plugins, namespaces, quota (dovecot_settings.h)
 *   PATH         where Dovecot keeps the mail of one user
 *   SPACE        what is free there
 *   KEPT_SPACE   what is free for kept mail; only with a partner
 *   KEPT         whether the running Dovecot has the retention of its files; until it says yes
 *   PROBE        a probe message (helper/probe_message.h); only with retention, and no partner
 *
 * When a question fails, nothing is known until the next sweep: an old answer could hide that
 * somebody has just changed a setting. */
#ifndef MQ_MAILHOST_FACTS_H
#define MQ_MAILHOST_FACTS_H

#include "mailhost/dovecot/dovecot_settings.h"
#include "mailhost/mailbox/roster.h"
#include "mailhost/process/child.h"

#define FACTS_REST_MS  5000u
#define FACTS_DISKS_MS 60000u
#define FACTS_LINE_MAX 1024u /* a longer line is cut; none of our settings is so long */

/* The feed sees no key of Dovecot, and so no change of one. So the probe message is repeated. */
#define FACTS_PASSED_MS     600000u
#define FACTS_FAILED_MS     1000u /* twice as long after each failure */
#define FACTS_FAILED_MAX_MS 60000u

enum facts_step {
    FACTS_IDLE,
    FACTS_SETTINGS,
    FACTS_PATH,
    FACTS_SPACE,
    FACTS_KEPT_SPACE,
    FACTS_KEPT,
    FACTS_PROBE
};

enum { DISK_OF_MAIL, DISK_OF_KEPT, FACTS_DISKS };

struct facts_disk { /* from the last answer, also if a later question has failed */
    char path[USER_NAME_MAX + 1];
    uint64_t free_bytes, total_bytes; /* total_bytes 0: not known */
};

struct facts_probe {
    enum store_probe result;
    char reason[STORE_REASON_SIZE];
    uint64_t settings_hash; /* of the settings with which it was tried */
    uint64_t again_ms;
    unsigned failures;
};

struct facts {
    uv_loop_t *loop;
    struct feed_config *config; /* gets its `names` and `has_sdbox` here */ /* borrowed */
    struct store_facts known; /* the result of the last look; version 0: nothing is known */
    enum facts_step step;
    struct child child;
    struct dovecot_settings settings; /* being read */
    uint64_t settings_hash, looked_ms, measured_ms;
    struct facts_probe probe;
    struct facts_disk disks[FACTS_DISKS];
    const char *user;       /* this user's mail shows the disk; borrowed from the roster */
    const char *other_user; /* the one before `user`, or NULL; borrowed as well */
    char line[FACTS_LINE_MAX];
    size_t line_n;
    uint64_t cpu_us; /* of all looks; the owner clears it */
    bool keeps;      /* KEPT has said yes, and the files have had retention ever since */
    bool disks_only; /* this look comes from facts_tick() */
    bool stopping;
};

/* f is zeroed at first, with loop and config set. sweep: the number of the one that has ended. */
void facts_look(struct facts *f, struct roster *roster, uint32_t sweep);
/* Measures the disks again after FACTS_DISKS_MS. A forecast cannot wait for a long sweep. */
void facts_tick(struct facts *f);
/* The memory stays until the loop has ended. */
void facts_stop(struct facts *f);

#endif
