/* The journal: what the cluster remembers for people. It consists of dictionary entries of the
 * directory, in one namespace that each viewer may read.
 *
 *   incident/~NUMBER                  mq.Incident; the directory's leader writes it
 *   events/NUMBER/NODE/LIFE/SEQUENCE  mq.EventsView; each node writes its own, during an incident
 *   report/NUMBER                     JSON, by `clusterctl incident close`
 *   backup, drill, doctor             JSON about the last one, by clusterctl
 *   backup-failed/NODE                empty; it exists while the last daily backup there has failed
 *
 * Numbers have eight hex digits. ~NUMBER is the complement, so the newest incident comes first. */
#ifndef MQ_PROTO_JOURNAL_H
#define MQ_PROTO_JOURNAL_H

#define JOURNAL               "mailquorum.journal"
#define JOURNAL_INCIDENTS     "incident/"
#define JOURNAL_INCIDENT      JOURNAL_INCIDENTS "%08x"
#define JOURNAL_EVENTS        "events/%08x/"
#define JOURNAL_REPORTS       "report/"
#define JOURNAL_REPORT        JOURNAL_REPORTS "%08x"
#define JOURNAL_BACKUP        "backup"
#define JOURNAL_BACKUP_FAILED JOURNAL_BACKUP "-failed/"
#define JOURNAL_KEY_SIZE      160u
#define JOURNAL_KEEP_MS       (400 * UINT64_C(86400000)) /* then an entry expires */
/* The nodes have no parser for JSON. They read the time of a backup from its first member. */
#define JOURNAL_BACKUP_BEGINS "{\"time_ms\":"
#define BACKUP_MS_MAX         (2 * UINT64_C(86400000)) /* an older one is a finding */

#endif
