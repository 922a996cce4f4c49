/* The journal: what the cluster remembers for people. It consists of dictionary entries of the
 * directory, in one namespace that each viewer may read.
 *
 *   incident/~NUMBER                  mq.Incident; the directory's leader writes it
 *   events/NUMBER/NODE/LIFE/SEQUENCE  mq.EventsView; each node writes its own, during an incident
 *   report/NUMBER                     JSON, by `clusterctl incident close`
 *   backup, drill, doctor             JSON about the last one, by clusterctl
 *
 * Numbers have eight hex digits. ~NUMBER is the complement, so the newest incident comes first. */
#ifndef MQ_PROTO_JOURNAL_H
#define MQ_PROTO_JOURNAL_H

#define JOURNAL           "mailquorum.journal"
#define JOURNAL_INCIDENTS "incident/"
#define JOURNAL_INCIDENT  JOURNAL_INCIDENTS "%08x"
#define JOURNAL_EVENTS    "events/%08x/"
#define JOURNAL_REPORTS   "report/"
#define JOURNAL_REPORT    JOURNAL_REPORTS "%08x"
#define JOURNAL_KEY_SIZE  160u
#define JOURNAL_KEEP_MS   (400 * UINT64_C(86400000)) /* then an entry expires */

#endif
