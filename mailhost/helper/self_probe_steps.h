/* The steps of mailhost/self_probe.h. They run in a process of the helper, and block. They need no
 * account, and change no mailbox.
 *
 *   1. A login with a name that does not exist. Each passdb must answer that it lacks the name.
 *      If one fails, another one must have a real user.
 *   2. The userdb must answer for a real user.
 *   3. The disk of that user must take a file without a name, and sync it. */
#ifndef MQ_MAILHOST_HELPER_SELF_PROBE_STEPS_H
#define MQ_MAILHOST_HELPER_SELF_PROBE_STEPS_H

#include "mailhost/helper/doveadm_server.h"

/* The exit code of DOVEADM_SELF_PROBE. Any other one says nothing about Dovecot. */
enum self_probe_end { SELF_PROBE_PASSED, SELF_PROBE_NO_LOGIN = 10, SELF_PROBE_NO_STORE };

/* Probes with s->user, who may be unknown by now. After a failure s->why has the reason. */
int self_probe_steps(struct doveadm_server *s);

#endif
