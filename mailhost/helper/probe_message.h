/* Tries what a copy needs of this host's Dovecot, because a check of settings misses what it does
 * not know. It runs in a process of the helper, and blocks.
 *
 *   1. doveadm-server saves a small message into a work folder of the user, as dsync would.
 *   2. An IMAP session reads the message back.
 *   3. doveadm-server deletes the message, and must then find it among the kept mail.
 *   4. The folder and the kept message are removed.
 *
 * A note in [copy] kept_directory names the user and the GUID of the message meanwhile. So after a
 * crash the next probe does step 4 first. Only that note decides which kept message is removed. */
#ifndef MQ_MAILHOST_HELPER_PROBE_MESSAGE_H
#define MQ_MAILHOST_HELPER_PROBE_MESSAGE_H

#include "mailhost/helper/doveadm_server.h"

/* Tries it as s->user. After a failure s->why has the reason. */
enum store_probe probe_message_try(struct doveadm_server *s, const struct folder_names *names);

#endif
