/* `mailfeed configure` puts our own file into Dovecot's conf.d (mailhost/dovecot/own_file.h). Root
 * runs it, and it blocks. It changes no file that the administrator has made for Dovecot.
 *
 *   1. It reads Dovecot's settings, and refuses those beside which the file would do harm.
 *   2. It shows the file, and asks.
 *   3. It makes the directory for kept mail, and with [routing] hosts the map. It writes the file.
 *   4. It reads the settings again. They must have retention, and doveadm must have lost no plugin.
 *   5. If Dovecot runs, it reloads Dovecot. Then doveadm-server must know the kept namespace,
 *      and LMTP must follow the map (trial.h).
 *   6. For routing, Postfix may need the new port of LMTP. If Postfix uses the unix socket of
 *      Dovecot, the command makes that change, and an undo takes it back. Any other change could
 *      alter how mail is delivered, so the command only names it.
 *
 * If step 4 or 5 fails, the earlier state comes back. A second run changes and reloads nothing. */
#ifndef MQ_MAILHOST_CONFIGURE_H
#define MQ_MAILHOST_CONFIGURE_H

#include "mailhost/base/feed_config.h"

enum configure_mode {
    CONFIGURE_ASK,         /* without a terminal it only shows the file, and fails */
    CONFIGURE_YES,         /* it does not ask */
    CONFIGURE_SHOWN,       /* only for configure_postfix(): as YES, after a PRINT */
    CONFIGURE_PRINT,       /* it prints the settings, and changes nothing */
    CONFIGURE_UNDO,        /* it removes the file and the map, and leaves the kept mail */
    CONFIGURE_UNDO_POSTFIX /* only for configure_postfix() */
};

/* With [routing] hosts, config->store must be set. Tells its steps on stdout. Dovecot's own
 * complaints go to stderr. CANCELED: nobody has agreed. INVALID, CONFLICT, NOT_FOUND, PERMISSION:
 * `e` names what the administrator must change. IO: a file or doveadm has failed. */
enum status configure_run(const struct feed_config *config, enum configure_mode mode,
                          struct error *e);

/* Brings the settings of Postfix in line with [postfix] shadow (mailhost/shadow/postfix_setup.h),
 * and reloads it. CANCELED, CONFLICT and IO as above. */
enum status configure_postfix(const struct feed_config *c, enum configure_mode mode,
                              struct error *e);
/* Step 6: gives a setting of Postfix the value `transport`, if it names a unix socket of Dovecot.
 * Otherwise it does nothing. CANCELED and IO as above. */
enum status configure_transport(const struct feed_config *c, const char *setting,
                                const char *transport, enum configure_mode mode, struct error *e);
/* Keeps a transport that was changed so at the address of this host. IO as above. */
enum status configure_transport_again(const struct feed_config *c, struct error *e);
/* `mailfeed configure --shadows`: adds `shadow = require` to `file`, restarts the feed by systemd,
 * and then changes Postfix. c was loaded from that file. CANCELED, CONFLICT and IO as above. */
enum status configure_shadows(struct feed_config *c, const char *file, enum configure_mode mode,
                              struct error *e);
/* `mailfeed wait`. false: the feed has not said in time that Postfix may start.
 * queue: NULL, or the absolute path of the queue directory. With it, c and postconf are not asked,
 * because the host of a container has neither. */
bool configure_wait(const struct feed_config *c, const char *queue);

/* `mailfeed erase` uses these steps, too. */
/* Sets config->names. IO. */
enum status configure_read_names(struct feed_config *config, struct error *e);
/* Asks at the terminal. CANCELED: the answer is not yes, or there is no terminal. */
enum status configure_ask(const char *question, struct error *e);

#endif
