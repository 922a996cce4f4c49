/* The helper is the feed's second process. It has the rights that doveadm needs, and runs doveadm
 * for the feed. The feed itself talks to the network, parses, and has no rights.
 *
 *   feed:    sends a question, with a socket, the three pipes of the new child, and perhaps a file
 *   helper:  forks a keeper for this one child
 *   keeper:  checks the question, starts doveadm on the pipes, and tells the child's pid by the
 *            socket
 *   feed:    sends a signal's number by the socket, or closes it (also by its own death)
 *   keeper:  sends the signal; at the end it tells how the child ended, and ends too
 *
 * The words of each command line are fixed (doveadm_command.c). Settings and lists of users pass a
 * filter (answer_filter.h). All other output goes straight to the feed. When a keeper is killed,
 * the kernel kills its child.
 *
 * To copy mail, the feed asks for workers instead (dsync_worker.h), and so it does for shadows
 * (queue_door.h). They stay for as long as the feed holds their sockets. The feed's side of all
 * this is mailhost/process/helper_client.h.
 *
 * Root executes this room, and of the lower rooms only these parts:
 *   - base/settings.h and mailhost/base/feed_config.h read the configuration, and look up values
 *   - uid_set.h, mailbox_name.h and queue_id.h of mailhost/base/, and proto/undelete.h: all pure
 *   - mailhost/base/postconf.h
 *   - small functions of base/ for text, buffers, UUIDs and the clock
 * Under systemd that is all, because the feed never is root. When root starts the feed by hand,
 * main() also reads the key and the certificates (proto/tls.h), and opens the socket to the helper.
 * Then it calls helper_give_up_rights(), before it makes its loop or reads from any socket. */
#ifndef MQ_MAILHOST_HELPER_HELPER_H
#define MQ_MAILHOST_HELPER_HELPER_H

#include <sys/socket.h>

#include "mailhost/helper/doveadm_command.h"

#define HELPER_SEALS       (F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK)
#define HELPER_WORKERS_MAX 256u

/* The descriptors that come with a question, in their order. */
enum { FD_FEED, FD_IN, FD_OUT, FD_ERR, FD_FILE, FDS_MAX };

union helper_control { /* aligned for the kernel */
    struct cmsghdr header;
    char bytes[CMSG_SPACE(FDS_MAX * sizeof(int))];
};

struct helper_word { /* from the keeper */
    int32_t pid;     /* the child runs; 0: it has ended, and this is the last word */
    int32_t status;  /* as waitpid says it */
    uint64_t cpu_us; /* of the child, and of the processes that it waited for */
};

/* Starts a helper with the rights of this process. Returns the socket to it, or -1 and errno. */
int helper_start(const struct feed_config *config);
/* The helper itself: answers the feed at this socket, and returns when the feed has ended. */
void helper_serve(int socket, const struct feed_config *config);
/* A root process becomes this user for good. reads_queue: it keeps the groups that may read mail
 * queue and logs. Any other process stays as it is. NOT_FOUND: there is no such user without
 * rights. PERMISSION: the kernel refuses. */
enum status helper_give_up_rights(const char *user, bool reads_queue, struct error *e);

#endif
