/* The tables of sentences, and the code that fills the parameters of a message into a row. */
#include "proto/words.h"

#include "base/sentence.h"
#include "base/status.h"
#include "base/text.h"
#include "proto/pair.h"

/* ---- problems of feeds ---- */

static const char *const problem_ids[] = {
    [PROBLEM_USER] = "MQ-FEED-USER",
    [PROBLEM_USER_STUCK] = "MQ-FEED-USER-STUCK",
    [PROBLEM_INBOX_REPLACED] = "MQ-FEED-INBOX-REPLACED",
    [PROBLEM_UNASSIGNED] = "MQ-FEED-UNASSIGNED",
    [PROBLEM_SWEEP] = "MQ-FEED-SWEEP",
    [PROBLEM_POSITION] = "MQ-FEED-POSITION",
    [PROBLEM_USERS_MAX] = "MQ-FEED-USERS-MAX",
    [PROBLEM_QUEUE_UNASSIGNED] = "MQ-FEED-QUEUE-UNASSIGNED",
    [PROBLEM_QUEUE_POSTFIX] = "MQ-FEED-QUEUE-POSTFIX",
    [PROBLEM_QUEUE_SWEEP] = "MQ-FEED-QUEUE-SWEEP",
    [PROBLEM_QUEUE_LOG] = "MQ-FEED-QUEUE-LOG",
    [PROBLEM_QUEUE_GAP] = "MQ-FEED-QUEUE-GAP",
    [PROBLEM_QUEUE_WORDLESS] = "MQ-FEED-QUEUE-WORDLESS",
    [PROBLEM_QUEUE_LEASE] = "MQ-FEED-QUEUE-LEASE",
    [PROBLEM_QUEUE_REFUSED] = "MQ-FEED-QUEUE-REFUSED",
    [PROBLEM_QUEUE_FULL] = "MQ-FEED-QUEUE-FULL",
    [PROBLEM_USER_NAME] = "MQ-FEED-USER-NAME",
    [PROBLEM_MESSAGE] = "MQ-FEED-MESSAGE",
    [PROBLEM_SAME_GUID] = "MQ-FEED-SAME-GUID",
    [PROBLEM_DOVECOT] = "MQ-FEED-DOVECOT",
    [PROBLEM_QUEUE_DOWN] = "MQ-FEED-QUEUE-DOWN",
    [PROBLEM_DIVERGED] = "MQ-FEED-DIVERGED",
    [PROBLEM_USER_UNKNOWN] = "MQ-FEED-USER-UNKNOWN",
    [PROBLEM_NAMESPACE] = "MQ-FEED-NAMESPACE",
    [PROBLEM_COPY] = "MQ-COPY-USER",
    [PROBLEM_DAMAGED] = "MQ-COPY-DAMAGED",
    [PROBLEM_COPY_FEED] = "MQ-COPY-FEED",
    [PROBLEM_COPY_PORT] = "MQ-COPY-PORT",
    [PROBLEM_STATE] = "MQ-FEED-STATE",
    [PROBLEM_CLUSTER] = "MQ-FEED-CLUSTER",
    [PROBLEM_HOME] = "MQ-HOME-UNCONFIRMED",
    [PROBLEM_TAKEOVER] = "MQ-HOME-WAITS",
    [PROBLEM_DISK_LOW] = "MQ-COPY-DISK-LOW",
    [PROBLEM_DISK_FULL] = "MQ-COPY-DISK-FULL",
    [PROBLEM_ROUTING] = "MQ-ROUTE-HOST",
    [PROBLEM_PROXY] = "MQ-ROUTE-PROXY",
    [PROBLEM_UNROUTED] = "MQ-ROUTE-USER",
    [PROBLEM_SPLIT] = "MQ-ROUTE-SPLIT",
    [PROBLEM_HANDOVER] = "MQ-HOME-STAYS",
    [PROBLEM_GUARD] = "MQ-GUARD-UNFIT",
    [PROBLEM_FENCED] = "MQ-GUARD-FENCED",
    [PROBLEM_FORCED] = "MQ-GUARD-FORCED",
    [PROBLEM_PROBE] = "MQ-PROBE-DOVECOT",
    [PROBLEM_PROBE_SMTP] = "MQ-PROBE-SMTP",
    [PROBLEM_PROBE_PARTNER] = "MQ-PROBE-PARTNER",
    [PROBLEM_CLOSED] = "MQ-HOME-CLOSED",
    [PROBLEM_PROBE_USER] = "MQ-PROBE-USER",
    [PROBLEM_SERVING_PORT] = "MQ-ROUTE-SERVING",
    [PROBLEM_SHADOW_SETUP] = "MQ-SHADOW-SETUP",
    [PROBLEM_SHADOW_FILE] = "MQ-SHADOW-FILE",
    [PROBLEM_SHADOW_SPOOL] = "MQ-SHADOW-SPOOL",
    [PROBLEM_ALONE] = "MQ-SHADOW-ALONE",
    [PROBLEM_DEFERS] = "MQ-SHADOW-DEFERS",
    [PROBLEM_UNPROTECTED] = "MQ-SHADOW-UNPROTECTED",
    [PROBLEM_VANISHED] = "MQ-SHADOW-VANISHED",
    [PROBLEM_REPLAY] = "MQ-SHADOW-REPLAY",
    [PROBLEM_EMERGENCY] = "MQ-EMERGENCY",
    [PROBLEM_PARTNER_QUEUE] = "MQ-SHADOW-WAITS",
    [PROBLEM_QUEUE_FORGEABLE] = "MQ-FEED-QUEUE-FORGEABLE",
    [PROBLEM_ABSENT] = "MQ-COPY-ABSENT",
    [PROBLEM_ORPHANS] = "MQ-COPY-ORPHANS",
};

#define LOOK_AT_USER                                                                  \
    "look at this user with doveadm on that host. The log of mailfeed there has the " \
    "message of Dovecot. The feed tries again, each time later, up to 5 minutes. "    \
    "`clusterctl mailbox touch` makes it try at once"
#define LOOK_AT_MESSAGE                                                                           \
    "the log of Dovecot on that host has the file and the reason: often another owner, or a key " \
    "that is missing"
#define LOOK_AT_COPY                                                                      \
    "the feed tries again, each time later, up to 5 minutes. It also looks for messages " \
    "that Dovecot cannot read, and leaves them out"
#define BIND_FEED                                                                                 \
    "one mail host still follows the cluster from before a restore or clusterctl recover. After " \
    "recover, add a node of its site (clusterctl member add). After a restore, see "              \
    "docs/runbook.md"
#define GIVE_BACK                                                                          \
    "clusterctl status -v says what is used up. clusterctl store forget and queue forget " \
    "remove what is gone"
#define LOOK_AT_POSTCONF \
    "run postconf -c DIRECTORY on that host, and check [postfix] config_directories"
#define MAKE_ROOM                                                                                 \
    "enlarge this disk, or make room there. Kept mail goes only at the end of [copy] retention. " \
    "If it has grown suddenly, look for an attack before you shorten that"
#define FOR_A_NEW_PERSON(user) \
    "If a new person has the name: clusterctl held release " user " --plan"
#define OR_REMOVE(what) "If nobody needs that mail, remove " what ". A replay then waits in a file"
#define CONFIGURE       "run mailfeed configure on that host"
#define HANDOVER_AGAIN                                                                           \
    "see what else clusterctl status -v finds. The feed tries again, each time later, up to 10 " \
    "minutes. clusterctl home show USER says how to stop the move"
#define STOP_THE_MOVE "undo that change, or stop the move: clusterctl home show %n has the command"
#define NAME_THOSE \
    "name the instances that matter in [postfix] config_directories, and restart mailfeed"

/* The parameters come in their order: %n the next name; the next number as %u a number, %d a span
 * of ms, %t a Unix time in ms, %s an enum status, %b bytes. In a hint %n is a word of a
 * command. {one|many} follows the number before it. */
static const struct problem_row {
    enum problem_kind kind;
    enum problem_cause cause;
    const char *text, *hint;
} problem_rows[] = {
    {PROBLEM_USER, CAUSE_NONE, "the mail of this user could not be reported %u times in a row",
     LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_SILENT,
     "the mail of this user could not be reported %u times in a row: Dovecot hangs", LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_REFUSED,
     "the mail of this user could not be reported %u times in a row: the cluster refuses a report: "
     "%s",
     LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_UNLISTED,
     "the mail of this user could not be reported %u times in a row: Dovecot does not list all "
     "mailboxes of this user",
     LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_UNREAD,
     "the mail of this user could not be reported %u times in a row: %u {mailbox|mailboxes} could "
     "not be read{:|; one is} %n",
     LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_UNINDEXED,
     "%u visits in a row failed: Dovecot has the indexes of %u {mailbox|mailboxes} in memory only, "
     "so the feed cannot see what changes there; one is %n",
     "the log of Dovecot on that host says why. Make room on the volume of its indexes. If "
     "mail_location has INDEX=MEMORY, put a directory there"},
    {PROBLEM_USER, CAUSE_UIDS_REUSED,
     "%u visits in a row failed: in %u {mailbox|mailboxes} new messages have the numbers (UIDs) of "
     "old ones, so they are not recorded, and mail programs may show wrong ones. One is %n",
     "this happens after a backup was restored. Give the mailbox another UIDVALIDITY on that host: "
     "doveadm mailbox update --uid-validity NUMBER. docs/messages.md says how"},
    {PROBLEM_USER, CAUSE_DIED,
     "the mail of this user could not be reported %u times in a row: the IMAP session ends at "
     "mailbox %n",
     LOOK_AT_USER},
    {PROBLEM_USER, CAUSE_NO_INBOX,
     "%u visits in a row failed: Dovecot lists no INBOX of this user, so nothing is sure",
     "run doveadm mailbox list -u USER on that host; has a namespace inbox = yes?"},
    {PROBLEM_USER, CAUSE_FULL,
     "the mail of this user could not be reported %u times in a row: the cluster has no room for "
     "more of this host",
     GIVE_BACK},
    {PROBLEM_USER_STUCK, CAUSE_NONE,
     "Dovecot has not answered for %d. No process was seen that holds a lock",
     "look at this user with doveadm on that host"},
    {PROBLEM_USER_STUCK, CAUSE_LOCKED,
     "Dovecot has not answered for %d: pid %u, %d old, holds the lock; its command: %n",
     "look at this process. If you end it, the mail of this user goes on"},
    {PROBLEM_USER_STUCK, CAUSE_LOCKED_FILE,
     "Dovecot has not answered for %d: pid %u, %d old, holds %n; its command: %n",
     "look at this process. If you end it, the mail of this user goes on"},
    {PROBLEM_USER_STUCK, CAUSE_LOCKED_FAR,
     "Dovecot has not answered for %d: pid %u on host %n holds %n",
     "look at this process. If you end it, the mail of this user goes on"},
    {PROBLEM_INBOX_REPLACED, CAUSE_NONE,
     "the INBOX is gone or was replaced. Perhaps the mail store is not mounted. Nothing of this "
     "user is reported as deleted",
     "if the mail store is not mounted, mount it. If its disk is lost: clusterctl repair STORE "
     "--plan. If only this "
     "user's mail is lost: clusterctl repair USER --plan. " FOR_A_NEW_PERSON("USER")},
    {PROBLEM_UNASSIGNED, CAUSE_NONE,
     "%u {user has|users have} no shard, so {its|their} mail is not recorded{:|; one is} %n",
     "clusterctl user assign %n SHARD"},
    {PROBLEM_SWEEP, CAUSE_NONE, "the last look at all mailboxes failed: %s",
     "look at the log of mailfeed on that host"},
    {PROBLEM_SWEEP, CAUSE_NO_LIST, "Dovecot cannot list its users, so no mail is recorded",
     "some user databases cannot do that, such as `static`. Write the names into a file, one a "
     "line. In mailfeed.conf replace iterate = yes by users_file = FILE, and restart mailfeed"},
    {PROBLEM_POSITION, CAUSE_NONE,
     "the cluster refuses the mail store %n, because another site has a store of this name",
     "give this mail host a certificate with a store name that no other site uses: clusterctl cert "
     "issue host HOST --site SITE --store STORE"},
    {PROBLEM_POSITION, CAUSE_FULL, "the cluster has no room for the store %n of this host",
     GIVE_BACK},
    {PROBLEM_USERS_MAX, CAUSE_NONE,
     "the mail of %u {user|users} is not recorded, because [feed] users_max is %u",
     "raise [feed] users_max"},
    {PROBLEM_QUEUE_UNASSIGNED, CAUSE_NONE,
     "the mail queue of %n has no shard, so it is not recorded",
     "clusterctl queue assign %n SHARD"},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_NONE, "the queue of this Postfix is not followed: postconf fails",
     LOOK_AT_POSTCONF},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_SILENT,
     "the queue of this Postfix is not followed: postconf hangs", LOOK_AT_POSTCONF},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_NAME_TAKEN,
     "the queue of this Postfix is not followed: another one is named %n, too",
     "give each instance a multi_instance_name in its main.cf"},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_NO_NAME,
     "the queue of the Postfix of %n is not followed: the last part of its directory is too long "
     "or cannot be a name",
     NAME_THOSE},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_TOO_MANY,
     "the queue of the Postfix of %n is not followed, because mailfeed follows at most %u "
     "instances",
     NAME_THOSE},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_NOT_ADDED, "the queue of the Postfix of %n is not followed: %s",
     NAME_THOSE},
    {PROBLEM_QUEUE_POSTFIX, CAUSE_INSTANCES,
     "postmulti -l fails, hangs, or names no instance, so new instances are not followed",
     "set [postfix] config_directories"},
    {PROBLEM_QUEUE_SWEEP, CAUSE_NONE,
     "postqueue did not list the whole queue: it failed or was cut off",
     "run postqueue -c DIRECTORY -j on that host"},
    {PROBLEM_QUEUE_SWEEP, CAUSE_SILENT,
     "postqueue did not list the whole queue: it hangs, and has printed nothing for %d",
     "run postqueue -c DIRECTORY -j on that host, and check its disk"},
    {PROBLEM_QUEUE_FORGEABLE, CAUSE_NONE,
     "any account of this host can write into the log %n, and so mark waiting mail as delivered",
     "set [postfix] log = journal, and restart mailfeed. If Postfix has a maillog_file, take the "
     "right to write it away from others instead"},
    {PROBLEM_QUEUE_LOG, CAUSE_NONE,
     "the log %n cannot be read (%s), so it is not known what becomes of messages that leave the "
     "queue",
     "set [postfix] log to the file that Postfix writes, and let mailfeed read it"},
    {PROBLEM_QUEUE_GAP, CAUSE_NONE,
     "lines of the log %n from about %t to %t may have been missed. The outcome of messages that "
     "left the queue then may be unknown",
     "there is nothing to do for these messages. For the future, keep one rotated log uncompressed "
     "(delaycompress)"},
    {PROBLEM_QUEUE_WORDLESS, CAUSE_NONE,
     "messages leave the queue, but the log %n has no line of %n. Their outcome is unknown",
     "check that this Postfix writes to this log. Set [postfix] log to its file, or to journal"},
    {PROBLEM_QUEUE_WORDLESS, CAUSE_STRANGE,
     "messages leave the queue, but mailfeed does not understand the lines of the log %n. Their "
     "outcome is unknown. One line begins with %n",
     "let the syslog daemon write lines in its default format, or set [postfix] log = journal"},
    {PROBLEM_QUEUE_LEASE, CAUSE_NONE, "another feed reports this queue: %n",
     "run one mailfeed on each host: stop the other one, or give each its own certificate "
     "(clusterctl cert issue host)"},
    {PROBLEM_QUEUE_REFUSED, CAUSE_NONE, "the cluster refused a report of the queue: %s",
     "check that feed and nodes run the same release. The log of mailfeed on that host says what "
     "was refused"},
    {PROBLEM_QUEUE_REFUSED, CAUSE_FULL,
     "this queue is not recorded: the cluster has no room for more of this host", GIVE_BACK},
    {PROBLEM_QUEUE_FULL, CAUSE_NONE,
     "the queue has more than %u messages, or this host has no memory for them",
     "look at the queue. Messages above this number are not recorded"},
    {PROBLEM_SAME_GUID, CAUSE_NONE,
     "mailbox %n is not recorded: it has the GUID of mailbox %n, so it is a copy of its files, or "
     "an "
     "alias",
     "if it is a copy: make a new mailbox, move the messages there with doveadm move, and delete "
     "it"},
    {PROBLEM_MESSAGE, CAUSE_NONE,
     "Dovecot cannot read a message in mailbox %n: UID %u. The record has it without its size",
     LOOK_AT_MESSAGE},
    {PROBLEM_MESSAGE, CAUSE_SEVERAL,
     "Dovecot cannot read messages in mailbox %n: UIDs from %u to %u. The record has them without "
     "their sizes",
     LOOK_AT_MESSAGE},
    {PROBLEM_USER_NAME, CAUSE_NONE,
     "the mail of %u {user|users} is not recorded, because doveadm would misunderstand {its "
     "name:|their names; one is} %n",
     "rename them: use UTF-8 without control characters, * and ?, no blank at an end, and no - at "
     "the beginning. Or leave them out: [dovecot] exclude_users"},
    {PROBLEM_USER_UNKNOWN, CAUSE_NONE,
     "the file users_file names this user, but Dovecot does not know the user",
     "correct the name in this file, or remove it. If the user exists, repair Dovecot's user "
     "database"},
    {PROBLEM_NAMESPACE, CAUSE_NONE,
     "the folders of this namespace are not recorded, because Dovecot does not list them (list = "
     "no)",
     "set list = children for this namespace, and reload Dovecot"},
    {PROBLEM_NAMESPACE, CAUSE_UNSET,
     "these public folders are not copied, because Dovecot no longer knows their user %n",
     "put this user back into the user database; it needs no password"},
    {PROBLEM_DOVECOT, CAUSE_NONE,
     "Dovecot on %n does not answer, so changes of its mailboxes are not recorded",
     "start Dovecot on %n (systemctl start dovecot). Its log says why it ended"},
    {PROBLEM_DIVERGED, CAUSE_NONE,
     "the copy of this user at %n has other messages under the same numbers: %u of them are not in "
     "the record",
     "clusterctl repair USER --plan brings these messages home, and makes the copy equal"},
    {PROBLEM_QUEUE_DOWN, CAUSE_NONE, "Postfix on %n does not run, so it delivers no mail",
     "start Postfix on %n (systemctl start postfix). Its log says why it ended"},
    {PROBLEM_COPY, CAUSE_NONE,
     "the mail of this user is not copied to store %n: %u tries in a row failed: %n", LOOK_AT_COPY},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_DONE),
     "store %n lacks some mail of this user, although it was copied there",
     "the copy has lost these messages, or a broken link has left a gap: clusterctl repair USER "
     "--plan. The log of Dovecot on both hosts names other reasons"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_NO_HOME),
     "the mail of this user is not copied, because the record does not know where its home is",
     "clusterctl failover USER --to STORE"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_NO_USER),
     "the mail of this user is not copied, because store %n does not know the user",
     "create the user there. Both sites need the same user database, and the user lists of both "
     "feeds must spell the name alike"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_UNSURE),
     "the mail of this user is not copied to store %n, because the feed there cannot check it now",
     "check that this feed reaches a node: clusterctl feed list. If it does, its log names an "
     "account that it cannot open"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_DIVERGED),
     "store %n has mail of this user that the home never had. New mail is still copied",
     "clusterctl repair %n --plan brings it home. If more comes, find out who delivers "
     "there: mail and logins of this user belong to the home"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_NOT_KEPT),
     "store %n does not follow the deletions of this user, because it cannot keep deleted mail: %n",
     "run mailfeed configure on that host, and look whether its [copy] kept_directory has room"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_REPLACED),
     "the mail of this user is not copied, because the INBOX at home and that in store %n are two "
     "different mailboxes",
     "look whether the mail store of the home is mounted. If its disk is lost, or after a "
     "failover: clusterctl "
     "repair USER --plan. " FOR_A_NEW_PERSON("USER")},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_SAME_STORAGE),
     "the mail exists only once: the host of store %n sees the same files as this one",
     "give each site a storage of its own. Two hosts that mount the same one are one mail store"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_NOT_REPAIRED),
     "the repair of this user with store %n does not get further: %n",
     "remove this cause, and the repair goes on by itself. New mail is still copied, if it can be"},
    {PROBLEM_DAMAGED, CAUSE_NONE,
     "%u {message is damaged:|messages are damaged. One is} UID %u in mailbox %n. Its text is not "
     "the one that was copied",
     "clusterctl repair USER --plan replaces such mail from the other site"},
    {PROBLEM_DAMAGED, CAUSE_UNREAD,
     "%u {message is damaged:|messages are damaged. One is} UID %u in mailbox %n. Dovecot cannot "
     "read it: %n",
     "if the other site has such mail, clusterctl repair USER --plan replaces it. Otherwise fix "
     "or "
     "remove its file. All other mail is still copied"},
    {PROBLEM_DAMAGED, CAUSE_PARTNER,
     "%u {message is damaged:|messages are damaged. One is} UID %u in mailbox %n. The other site "
     "has another text, and it is not known which one is right",
     "read it at both sites with doveadm fetch. Then: clusterctl repair USER --good STORE --plan"},
    {PROBLEM_COPY_FEED, CAUSE_NONE, "no mail is copied to store %n: its feed does not answer at %n",
     "check that mailfeed runs there, and that the firewall lets this host "
     "through"},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_OTHER_CLUSTER),
     "the mail of this user is not copied, because the feed of store %n belongs to another cluster",
     BIND_FEED},
    {PROBLEM_COPY, CAUSE_OF_COPY(MAIL_END_DISK_FULL),
     "the mail of this user is not copied, because a disk of store %n is full",
     "make room there. The copying then goes on by itself"},
    {PROBLEM_DISK_LOW, CAUSE_NONE,
     "the disk with %n has only %b left. Below %b this store takes no more copies", MAKE_ROOM},
    {PROBLEM_DISK_FULL, CAUSE_NONE,
     "no mail is copied to this store, because the disk with %n has only %b left. [copy] "
     "disk_reserve is %b",
     MAKE_ROOM},
    {PROBLEM_COPY_PORT, CAUSE_NONE,
     "no mail is copied to this store, because the feed cannot listen at %n",
     "end the program that listens there (ss -ltnp), or change [copy] listen. The feed tries "
     "again by itself, and its log has the reason"},
    {PROBLEM_STATE, CAUSE_NONE,
     "the feed cannot write to %n (%s), so it takes no mail of new users, and no user moves here",
     "make room on this volume, or repair it. The feed tries again by itself"},
    {PROBLEM_STATE, CAUSE_UNSET,
     "the feed has no state directory, so it forgets its cluster and the homes when it restarts",
     "set [feed] state_directory = /var/lib/mailfeed, and restart mailfeed"},
    {PROBLEM_CLUSTER, CAUSE_NONE, "the feed has refused node %n, which belongs to another cluster",
     "switch off the nodes of the old cluster. Take them out of [feed] nodes, and restart "
     "mailfeed"},
    {PROBLEM_CLUSTER, CAUSE_PARTNER,
     "no mail is copied to this store, because the feed of store %n belongs to another cluster",
     BIND_FEED},
    {PROBLEM_HOME, CAUSE_NONE,
     "the record has forgotten the home of %u {user|users}{:|; one is} %n. The feed knows store %n "
     "as the home, and keeps the direction of the copying",
     "if this is where the user's mail is delivered, confirm it: clusterctl failover %n --to %n "
     "--plan"},
    {PROBLEM_TAKEOVER, CAUSE_NONE,
     "%u {user waits|users wait} for this store to become the home. The mailboxes of %n could not "
     "be prepared",
     "the log of mailfeed on that host has the reason (home.not_taken). The feed tries again"},
    {PROBLEM_TAKEOVER, CAUSE_UNSET,
     "%u {user waits|users wait} for this store to become the home. The record has %n, whom "
     "mailfeed.conf of this host leaves out",
     "if that is intended, as for a probe account: clusterctl user remove %n --uncopied --plan"},
    {PROBLEM_TAKEOVER, CAUSE_NO_NAME,
     "%u {user waits|users wait} for this store to become the home. The name %n has a copy "
     "here with the INBOX of %n",
     "that account was renamed or copied just before the fire. MQ-HOME-WAITS in messages.md has "
     "the next step for each case"},
    {PROBLEM_TAKEOVER, CAUSE_NO_COPY,
     "%u {user waits|users wait} for this store to become the home. It has no copy of %n",
     "look whether the mail store is mounted. To let this user begin with an empty mailbox, "
     "save a message for the user on that host with doveadm save -u USER <FILE"},
    {PROBLEM_ROUTING, CAUSE_NONE,
     "Dovecot does not ask the map, so it serves users who live elsewhere from their copy",
     CONFIGURE},
    {PROBLEM_ROUTING, CAUSE_UNSET, "this host cannot route, because [routing] hosts lacks store %n",
     "add it in mailfeed.conf on that host (docs/failover.md). Then run mailfeed configure, and "
     "restart mailfeed"},
    {PROBLEM_ROUTING, CAUSE_NO_MAP, "the map in %n cannot be written, so it follows no move",
     "make room on this volume, or " CONFIGURE},
    {PROBLEM_ROUTING, CAUSE_POSTFIX,
     "Postfix delivers mail without the map. Its main.cf needs the line %n = %n",
     "on that host: postconf -e %n=%n && postfix reload"},
    {PROBLEM_ROUTING, CAUSE_INSTANCES,
     "postconf fails, so it is not known whether Postfix delivers by the map", LOOK_AT_POSTCONF},
    {PROBLEM_ROUTING, CAUSE_NO_LMTP, "Dovecot's LMTP takes no mail at port 24 of %n: %n",
     "check that dovecot-lmtpd is installed, and that `protocols` has lmtp. Then " CONFIGURE},
    {PROBLEM_ROUTING, CAUSE_NO_PROXY, "Dovecot's LMTP does not follow the map. It has answered %n",
     CONFIGURE},
    {PROBLEM_ROUTING, CAUSE_ANY_CERTIFICATE,
     "Dovecot accepts a certificate with a wrong name from the host of store %n", CONFIGURE},
    {PROBLEM_PROXY, CAUSE_NONE, "mail cannot be passed on to the host of store %n: %n",
     "that host needs port 24 open, and a certificate with its name in [routing] hosts. Dovecot's "
     "log on this host says what has failed. After a change of Dovecot, run mailfeed configure"},
    {PROBLEM_PROXY, CAUSE_NO_IMAP,
     "logins cannot be passed on to the host of store %n, which offers no STARTTLS at port 143: %n",
     "open the ports 143, 110, 587 and 4190 between the mail hosts, also if clients use others"},
    {PROBLEM_UNROUTED, CAUSE_NONE,
     "%u {user has|users have} no line in the map, and so no mail while the hosts route{:|; one "
     "is} "
     "%n",
     "clusterctl home show %n says whether the user has a home. A name may have only letters, "
     "digits and . - _ @ +"},
    {PROBLEM_SPLIT, CAUSE_NONE,
     "this store has taken or changed mail of %n, who lives in store %n and does not see that",
     "find what goes round the map there, such as dovecot-lda or a master user, and stop it. New "
     "mail comes home by itself"},
    {PROBLEM_HANDOVER, CAUSE_NONE,
     "%u {user waits|users wait} for a switchover. %n is still served here, because the last mail "
     "did not reach the next home in time",
     HANDOVER_AGAIN},
    {PROBLEM_HANDOVER, CAUSE_PARTNER,
     "%u {user waits|users wait} for a switchover. %n is still served here, because the two stores "
     "have different mail",
     "see clusterctl held list, and clusterctl repair %n --plan. The feed tries again by itself"},
    {PROBLEM_HANDOVER, CAUSE_NO_COPY,
     "%u {user waits|users wait} for a switchover. The mail of %n is no longer copied to the next "
     "home",
     STOP_THE_MOVE},
    {PROBLEM_HANDOVER, CAUSE_UNSET,
     "%u {user waits|users wait} for a switchover. In the mode observe nothing would keep %n out "
     "of the old home",
     STOP_THE_MOVE},
    {PROBLEM_HANDOVER, CAUSE_LOCKED,
     "%u {user waits|users wait} for a switchover. %n is still served here, because a session or a "
     "delivery does not end",
     "doveadm who %n on that host shows it. The feed tries again by itself"},
    {PROBLEM_HANDOVER, CAUSE_SILENT,
     "%u {user waits|users wait} for a switchover. The next home has not taken %n over in time",
     HANDOVER_AGAIN},
    {PROBLEM_TAKEOVER, CAUSE_BEHIND,
     "%u {user waits|users wait} for this store to become the home. The copy of %n was further "
     "behind than failover.max_lag",
     "see what is missing, and open the user: clusterctl failover --user %n --plan. Or wait for "
     "the old home"},
    {PROBLEM_TAKEOVER, CAUSE_FORMER,
     "%u {user waits|users wait} for this store to become the home. The copy of %n may be the mail "
     "of a former owner of this name",
     "if it is the same person: clusterctl failover --user %n --plan. " FOR_A_NEW_PERSON("%n")},
    {PROBLEM_ABSENT, CAUSE_NONE,
     "%u disabled {account has|accounts have} mail at one site only, because Dovecot cannot copy "
     "an account that it does not know{:|; one is} %n",
     "enable %n at both sites until clusterctl status is OK. If nobody needs that mail, remove its "
     "directory at the home"},
    {PROBLEM_ABSENT, CAUSE_FORMER,
     "%u {account lacks|accounts lack} the mail that another store has from an earlier use of the "
     "name{:|; one is} %n",
     "if it is the same person: clusterctl repair %n --plan. " FOR_A_NEW_PERSON("%n")},
    {PROBLEM_ABSENT, CAUSE_UNSET,
     "%u {user has|users have} no copy here, because only the Dovecot of the home knows {the "
     "name:|the names; one is} %n",
     "give both sites the same user database, or add %n to that of this host"},
    {PROBLEM_ABSENT, CAUSE_DELIVERY,
     "the last mail of %u disabled {account|accounts} waits on this host for a replay{:|; one is} "
     "%n",
     "enable %n. " OR_REMOVE("its directory at the home")},
    {PROBLEM_ABSENT, CAUSE_NO_NAME,
     "the last mail of %u renamed {account|accounts} is at one site only, and waits for the new "
     "{name:|names; one was} %n",
     "enable the name to which you have moved the directory of %n. " OR_REMOVE("that directory")},
    {PROBLEM_ABSENT, CAUSE_BEHIND,
     "%u {copy|copies} of an ended account may have mail that a renamed user lacks{:|; one is} "
     "%n/0, for %n",
     "bring that mail back as MQ-COPY-ABSENT in messages.md says. Then let the copy expire: "
     "rm %n/wanted"},
    {PROBLEM_ABSENT, CAUSE_UNREAD,
     "it is not known whether a renamed user lacks mail, because %n cannot be read",
     "look at %n on that host, and at its disk"},
    {PROBLEM_ORPHANS, CAUSE_NONE,
     "%u mail {directory is|directories are} not copied, because Dovecot knows no such "
     "{account:|accounts; one is} %n",
     "to give that mail a copy, enable %n at both sites until it is copied. If it needs none, do "
     "nothing, or move it out of the directory that has the mail of your users"},
    {PROBLEM_CLOSED, CAUSE_NONE,
     "%u {user has|users have} no mail. A failover has closed this store for them, and the next "
     "home "
     "has not opened them",
     "clusterctl status -v says why. If this host is well, let it serve them again: clusterctl "
     "switchover %n --to %n --plan"},
    {PROBLEM_GUARD, CAUSE_NONE,
     "Dovecot runs outside the cgroups of mailguard, so this host cannot be fenced",
     "start Dovecot with systemctl, or give mailguard the right cgroup (docs/failover.md)"},
    {PROBLEM_GUARD, CAUSE_SILENT, "mailguard does not answer at %n, so this host cannot be fenced",
     "on that host: systemctl start mailguard"},
    {PROBLEM_FENCED, CAUSE_NONE,
     "this host hears neither a quorum nor its partner, and has stopped Dovecot to be safe. Its "
     "users have no mail",
     "bring back a node or the link. If you know that the other mail host is off, run on this one: "
     "mailguard serve 2h"},
    {PROBLEM_FORCED, CAUSE_NONE,
     "root lets this host serve without a lease for another %d, so two hosts may serve one user",
     "keep the other mail host off. When a quorum is back, run on this one: mailguard serve 0s"},
    {PROBLEM_PROBE, CAUSE_NONE, "nobody can log in there, because Dovecot does not greet: %n",
     "look at the log of Dovecot on that host. If Dovecot hangs or has ended: systemctl restart "
     "dovecot"},
    {PROBLEM_PROBE, CAUSE_LOGIN, "logins fail there: %n",
     "check the user database and the mail disk of that host. The log of Dovecot there has the "
     "reason"},
    {PROBLEM_PROBE, CAUSE_DELIVERY, "no mail can be delivered there: %n",
     "check whether the mail disk of that host is full. The log of Dovecot there has the reason"},
    {PROBLEM_PROBE_SMTP, CAUSE_NONE, "this host takes no mail, because Postfix does not greet: %n",
     "start Postfix on that host, or look at its log. It must listen at the host's address in "
     "[routing] hosts or [probe] smtp_address, at the port [probe] smtp_port"},
    {PROBLEM_PROBE_PARTNER, CAUSE_NONE, "from here, the probe of the host of store %n fails: %n",
     "check the ports 24 and 143 between the mail hosts, and that both have the same [probe] user"},
    {PROBLEM_PROBE_PARTNER, CAUSE_SMTP, "from here, Postfix of store %n does not greet: %n",
     "check [probe] smtp_port, and that this port is open between the mail hosts"},
    {PROBLEM_PROBE_USER, CAUSE_NONE,
     "logins and deliveries are not probed, because the probe user cannot be used: %n",
     "check the account of [probe] user, and that the feed can read [probe] password_file"},
    {PROBLEM_PROBE_USER, CAUSE_UNSET,
     "this host would take no users in a failover, because it cannot prove that it could serve "
     "them: %n",
     "the log of Dovecot there has the reason. If logins and deliveries work, give the feed a "
     "[probe] user (docs/failover.md)"},
    {PROBLEM_SERVING_PORT, CAUSE_NONE,
     "load balancers take this host for dead, because the feed cannot listen at %n",
     "the log of mailfeed has the reason. Free this port, or change [routing] serving"},
    {PROBLEM_SHADOW_SETUP, CAUSE_NONE,
     "Postfix may accept mail without a shadow, because its setting %n does not fit", CONFIGURE},
    {PROBLEM_SHADOW_SETUP, CAUSE_INSTANCES,
     "postconf fails, so it is not known whether Postfix asks for shadows", LOOK_AT_POSTCONF},
    {PROBLEM_SHADOW_SETUP, CAUSE_SILENT,
     "no shadows are made, because the helper cannot use the queue directory of Postfix: %s",
     "run postconf queue_directory on that host, and look at that disk. The feed tries again"},
    {PROBLEM_SHADOW_SETUP, CAUSE_SEVERAL,
     "this host has %u instances of Postfix, and only the first one makes shadows",
     "name the one that accepts your mail first in [postfix] config_directories. The mail of the "
     "others stays unprotected"},
    {PROBLEM_SHADOW_FILE, CAUSE_NONE, "the message %n has got no shadow: %s",
     "look at the log of mailfeed on that host. In the mode require, the sender has got a 451"},
    {PROBLEM_SHADOW_FILE, CAUSE_STRANGE,
     "the message %n has got no shadow, because its queue file has an unknown format: %n",
     "install a release of Mailquorum that knows this Postfix. In the mode require such mail gets "
     "a 451, so set [postfix] shadow = prefer until then, restart mailfeed, and run mailfeed "
     "configure"},
    {PROBLEM_SHADOW_SPOOL, CAUSE_NONE, "the spool in %n takes no shadows: %s",
     "make room on this disk, or raise [postfix] spool_max. A tenth of the disk must stay free"},
    {PROBLEM_SHADOW_SPOOL, CAUSE_FULL,
     "the spool in %n has given up the shadows of delivered mail that is not copied yet",
     "clusterctl copy status shows what waits for its copy. If the spool is too small, raise "
     "[postfix] spool_max"},
    {PROBLEM_ALONE, CAUSE_NONE,
     "this host accepts mail without a second shadow, because store %n takes none: %s",
     "check that mailfeed runs there. If that host has no shadows yet, run there: mailfeed "
     "configure --shadows"},
    {PROBLEM_ALONE, CAUSE_UNSET,
     "this host accepts mail without a second shadow, because its store has no partner",
     "clusterctl copy pair"},
    {PROBLEM_DEFERS, CAUSE_NONE,
     "Postfix answers all new mail with 451. It gets no second shadow, and no quorum lets this "
     "host go on alone",
     "bring back the link or the nodes. If the other site is off for good: set [postfix] shadow = "
     "prefer on that host, restart mailfeed, and run mailfeed configure"},
    {PROBLEM_DEFERS, CAUSE_SILENT,
     "Postfix answers new mail with 451, because its shadows are not made in time",
     "look at the log of mailfeed on that host, at the disk of its spool, and at the link"},
    {PROBLEM_DEFERS, CAUSE_UNSET,
     "Postfix answers all new mail with 451. It still asks our milter, and [postfix] shadow is off",
     "run mailfeed configure --undo-postfix on that host"},
    {PROBLEM_UNPROTECTED, CAUSE_NONE,
     "%u accepted {message has|messages have} no shadow at the other site{:|; the oldest is} %n",
     "clusterctl trace %n shows its way. Delivered mail is safe when it has its copy"},
    {PROBLEM_VANISHED, CAUSE_NONE,
     "%u {message has|messages have} left the queue without a line in the log{:|; one is} %n",
     "after postsuper -d ALL there is nothing to do. If the queue was lost, replay the shadows "
     "within two days: clusterctl queue takeover HOST --plan"},
    {PROBLEM_VANISHED, CAUSE_PARTNER,
     "this host has %u {shadow|shadows} of waiting mail that its partner no longer knows{:|; one "
     "is} %n",
     "the partner has lost its disk. Replay this mail, and name the partner's host: clusterctl "
     "queue takeover HOST --plan"},
    {PROBLEM_REPLAY, CAUSE_NONE, "%u {message waits|messages wait} for the replay",
     "wait. Mail of a user who has no home yet follows when the user has one"},
    {PROBLEM_REPLAY, CAUSE_REFUSED,
     "%u {message waits|messages wait} for the replay. That of %n has failed: %n",
     "check that Postfix runs on that host, and " CONFIGURE ". The feed tries again"},
    {PROBLEM_REPLAY, CAUSE_FORMER,
     "%u delivered {message is|messages are} held, because the recipient's account has "
     "ended since",
     "see on that host whose mail it is: less %n/ownerless/*.eml. MQ-SHADOW-REPLAY in messages.md "
     "has the next steps"},
    {PROBLEM_REPLAY, CAUSE_UNREAD,
     "it is not known whether delivered mail is held, because %n/ownerless cannot be read: %s",
     "give %n/ownerless to the account of the feed ([feed] user), with the mode 0700"},
    {PROBLEM_PARTNER_QUEUE, CAUSE_NONE,
     "%u accepted {message waits|messages wait} in the queue at store %n, whose host is silent",
     "if that host is off and stays away, let this one deliver the mail: clusterctl queue takeover "
     "%n --plan"},
    {PROBLEM_EMERGENCY, CAUSE_NONE,
     "until %t this host takes mail only from users who have logged in, and from the listed "
     "partners",
     "to end that earlier: clusterctl emergency off"},
};

/* The row without a cause stands for causes that this version does not know. */
static const struct problem_row *problem_row(const Mq__FeedProblem *t)
{
    const struct problem_row *found = NULL;
    for (size_t i = 0; i < sizeof(problem_rows) / sizeof(problem_rows[0]); i++) {
        const struct problem_row *row = &problem_rows[i];
        if (row->kind == t->kind && (row->cause == CAUSE_NONE || row->cause == t->cause)) {
            found = row;
        }
    }
    return found;
}

/* ---- sentences ---- */

struct parameters {
    char *const *names;
    const uint64_t *numbers;
    size_t names_n, numbers_n;
};

/* "2026-12-18 09:41Z": days are counted in eras of 400 years that begin in March. */
static void add_time(struct sentence *s, uint64_t unix_ms)
{
    uint64_t days = unix_ms / 86400000 + 719468, minutes = unix_ms / 60000 % 1440;
    uint64_t day = days % 146097, year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
    day -= 365 * year + year / 4 - year / 100;
    uint64_t month = (5 * day + 2) / 153; /* 0: March */
    day -= (153 * month + 2) / 5;
    year += days / 146097 * 400 + (month >= 10);
    sentence_add(s, "%llu-%02u-%02u %02u:%02uZ", (unsigned long long)year,
                 (unsigned)(month < 10 ? month + 3 : month - 9), (unsigned)day + 1,
                 (unsigned)minutes / 60, (unsigned)minutes % 60);
}

static void add_number(struct sentence *s, char kind, uint64_t n)
{
    char text[SPAN_TEXT_SIZE];
    if (kind == 'd') {
        sentence_add(s, "%s", span_format(n, text));
    } else if (kind == 'b') {
        sentence_add(s, "%s", size_format(n, text));
    } else if (kind == 's') {
        sentence_add(s, "%s", status_text((enum status)(n < STATUS_COUNT ? n : STATUS_COUNT)));
    } else if (kind == 't') {
        add_time(s, n);
    } else {
        sentence_add(s, "%llu", (unsigned long long)n);
    }
}

/* A parameter that was not sent becomes a question mark. */
static void fill(char *out, size_t size, const char *row, struct parameters p, bool command)
{
    struct sentence s;
    char name[TEXT_NAME_SIZE];
    bool one = false, skips = false;
    sentence_init(&s, out, size);
    for (; *row != '\0'; row++) {
        if (*row == '{' || *row == '|' || *row == '}') {
            skips = *row == (one ? '|' : '{');
        } else if (skips) {
            continue;
        } else if (*row != '%') {
            sentence_add(&s, "%c", *row);
        } else if (*++row == 'n') {
            const char *next = p.names_n > 0 ? *p.names : "?";
            sentence_add(&s, "%s", command ? text_word(next, "NAME") : text_name(next, name));
            p.names += p.names_n > 0;
            p.names_n -= p.names_n > 0;
        } else if (p.numbers_n > 0) {
            add_number(&s, *row, *p.numbers);
            one = *p.numbers++ == 1;
            p.numbers_n--;
        } else {
            sentence_add(&s, "?");
        }
    }
}

void words_of_problem(const Mq__FeedProblem *t, struct words *out)
{
    struct parameters p = {t->names, t->numbers, t->n_names, t->n_numbers};
    const struct problem_row *row = problem_row(t);
    if (row == NULL) {
        struct sentence s;
        out->id = "MQ-FEED-UNKNOWN";
        sentence_init(&s, out->text, sizeof(out->text));
        sentence_add(&s, "a problem with the number %u, which this version does not know", t->kind);
        out->hint[0] = '\0';
        return;
    }
    out->id = problem_ids[row->kind];
    fill(out->text, sizeof(out->text), row->text, p, false);
    fill(out->hint, sizeof(out->hint), row->hint, p, true);
}

enum severity problem_severity(uint32_t kind, uint32_t mode)
{
    bool of_routing = kind == PROBLEM_ROUTING || kind == PROBLEM_UNROUTED || kind == PROBLEM_SPLIT;
    return kind == PROBLEM_INBOX_REPLACED || kind == PROBLEM_DISK_FULL || kind == PROBLEM_FENCED ||
                   kind == PROBLEM_FORCED || kind == PROBLEM_PROBE || kind == PROBLEM_CLOSED ||
                   (of_routing && mode >= MODE_MANUAL)
               ? SEVERITY_RED
           : kind == PROBLEM_PROBE_SMTP || kind == PROBLEM_DEFERS ? SEVERITY_ORANGE
           : kind == PROBLEM_ORPHANS                              ? SEVERITY_BLUE
                                                                  : SEVERITY_YELLOW;
}

/* ---- states of nodes ---- */

void words_of_replica(uint32_t state, uint32_t fetched_percent, const char *details,
                      struct sentence *out_s)
{
    static const char *const names[] = {"opening",          "ok",      "installing", "restarting",
                                        "environment lost", "stopped", "OUTDATED",   "AMNESIA",
                                        "refused",          "closed"};
    if (state == SHARD_INSTALLING) {
        sentence_add(out_s, "installing %u%%", fetched_percent);
    } else if (state > SHARD_CLOSED) {
        sentence_add(out_s, "in state %u, which this version does not know", state);
    } else {
        sentence_add(out_s, "%s%s%s", names[state], details[0] != '\0' ? ": " : "", details);
    }
}

void words_of_node(uint32_t state, const char *details, struct sentence *out_s)
{
    static const char *const words[] = {[NODE_RUNNING] = "ok",
                                        [NODE_STOPPING] = "stopping",
                                        [NODE_BOOTSTRAPPING] = "waiting for the others",
                                        [NODE_EMPTIED] = "its data directory is empty",
                                        [NODE_WENT_BACK] = "WENT BACK",
                                        [NODE_WENT_BACK_VOTED] = "WENT BACK",
                                        [NODE_RETIRED] = "RETIRED"};
    bool told = details[0] != '\0' && state > NODE_STOPPING;
    sentence_add(out_s, "%s", told || state > NODE_RETIRED ? details : words[state]);
}

void words_of_lag(uint32_t course, uint64_t eta_ms, struct sentence *out_s)
{
    char span[SPAN_TEXT_SIZE];
    switch (course) {
        case LAG_NEVER:
            sentence_add(out_s, "never");
            break;
        case LAG_BREACH:
            sentence_add(out_s, "in %s", span_format(eta_ms, span));
            break;
        case LAG_CLEARS:
            sentence_add(out_s, "below in %s", span_format(eta_ms, span));
            break;
        case LAG_NOT_FALLING:
            sentence_add(out_s, "not falling");
            break;
        default:
            sentence_add(out_s, "?");
    }
}

const char *words_lag_course(uint32_t course)
{
    static const char *const names[] = {"", "unknown", "never", "breach", "clears", "not_falling"};
    return course <= LAG_NOT_FALLING ? names[course] : "unknown";
}

const char *words_operation(uint32_t kind)
{
    static const char *const names[] = {"unknown", "snapshot", "checkpoint", "verify",
                                        "verify --deep"};
    return kind <= OPERATION_VERIFY_DEEP ? names[kind] : "unknown";
}

const char *words_operation_unit(uint32_t kind)
{
    return kind == OPERATION_SNAPSHOT                                  ? "bytes"
           : kind == OPERATION_VERIFY || kind == OPERATION_VERIFY_DEEP ? "replicas"
                                                                       : "";
}

const char *words_mail_end(uint32_t end)
{
    static const char *const names[] = {"done",     "again",        "waits",         "not_kept",
                                        "diverged", "not_repaired", "failed",        "lost",
                                        "no_user",  "not_home",     "no_home",       "unsure",
                                        "replaced", "same_storage", "other_cluster", "disk_full"};
    return end < MAIL_ENDS ? names[end] : "unknown";
}

const char *words_repair(uint32_t repair)
{
    static const char *const names[] = {"none", "repair", "seed"};
    return repair < REPAIRS ? names[repair] : "unknown";
}

const char *words_account(uint32_t account)
{
    static const char *const names[] = {"open", "absent", "ended"};
    return account < ACCOUNTS ? names[account] : "unknown";
}

const char *words_service(uint32_t service)
{
    return service == SERVICE_UP ? "up" : service == SERVICE_DOWN ? "down" : "?";
}

const char *words_mode(uint32_t mode)
{
    return mode == MODE_OBSERVE  ? "observe"
           : mode == MODE_MANUAL ? "manual"
           : mode == MODE_AUTO   ? "auto"
                                 : "unknown";
}

const char *words_pair_stage(uint32_t stage)
{
    static const char *const words[PAIR_STAGES] = {"unarmed", "arming", "armed",
                                                   "refused", "taken",  "moved"};
    return stage < PAIR_STAGES ? words[stage] : "unknown";
}

const char *words_shadow_mode(uint32_t mode)
{
    static const char *const words[] = {"off", "prefer", "require"};
    return mode <= SHADOWS_REQUIRE ? words[mode] : "unknown";
}

const char *words_trace_step(uint32_t step)
{
    static const char *const words[TRACE_STEPS] = {
        "accepted", "shadowed", "held",     "deferred",   "delivered", "sent",    "passed on",
        "copied",   "removed",  "vanished", "taken over", "found",     "replayed"};
    return step < TRACE_STEPS ? words[step] : "unknown";
}

const char *words_durability(bool cross_site)
{
    return cross_site ? "cross-site" : "majority";
}
