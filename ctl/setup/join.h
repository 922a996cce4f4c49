/* The join file (proto/join.proto) has all the files of one machine. `init`, `member add` and
 * `member replace` write it where the CA is. `clusterctl join` installs it on that machine:
 *
 *   1. It checks that the packages are there, and that this is the right machine.
 *   2. It shows its plan. At a terminal it asks. A script needs --yes to change a mail server.
 *   3. It writes the files. A configuration that exists stays.
 *   4. It starts node and console, runs `mailfeed configure`, and starts the feed with its guard.
 *      The first feed that reports a user becomes the home. A spare may have old mail, so it first
 *      gives the cluster a rule that keeps all users at the other site.
 *   5. It deletes the file.
 *
 * After a failure the same command with the same file goes on. */
#ifndef MQ_CTL_SETUP_JOIN_H
#define MQ_CTL_SETUP_JOIN_H

#include <limits.h>

#include "ctl/client/ctl.h"
#include "proto/join.pb-c.h"

struct invitation {
    char path[PATH_MAX];
    char part[PATH_MAX]; /* its name while the cluster may still refuse the layout */
};

/* Issues a certificate, notes its date in n, which is a node of the layout, and writes the file.
 * If the CA lies beside the files of a mail host with the same name, the file has these too.
 * Fails as cert_issue does, with NOT_FOUND without the log key, or with NO_MEMORY. */
enum status invitation_begin(struct invitation *i, const struct ctl *c, const Mq__Layout *layout,
                             Mq__LayoutNode *n, struct error *e);
/* Gives the file its name, or removes it. Fails with an error of the disk. */
enum status invitation_end(struct invitation *i, bool taken, struct error *e);

/* Writes dir/NAME.join from the directories that `init` has made in dir: those of the node and of
 * the mail host with this name, and for a data node that of the console. head has all fields but
 * the parts. Fails with NO_MEMORY, or an error of the disk. */
enum status join_file_pack(const char *dir, const Mq__JoinFile *head, struct error *e);

#endif
