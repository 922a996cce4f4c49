/* Questions to doveadm. This process has no right to run it: the helper (helper.h) does, with one
 * of the command lines of doveadm_command.h. */
#ifndef MQ_MAILHOST_DOVECOT_DOVEADM_H
#define MQ_MAILHOST_DOVECOT_DOVEADM_H

#include "mailhost/process/child.h"
#include "proto/states.h"

/* user: NULL unless the question is about one user. file: has the users of a question about
 * several, or is -1. NO_MEMORY, as child_ask(). */
enum status doveadm_start(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                          enum doveadm_ask ask, const char *user, int file);
/* Lists the messages of one mailbox (DOVEADM_MESSAGES). NULL: DOVEADM_REJOINING. NO_MEMORY. */
enum status doveadm_start_messages(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                                   const char *user, const struct uuid *mailbox);
/* DOVEADM_MAP_HOMES, DOVEADM_MAP_MOVES or DOVEADM_DRAIN, with its file. NO_MEMORY. */
enum status doveadm_start_map(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                              struct doveadm_question *q, int file);
/* If this line of `doveadm config` is an autoexpunge setting, this appends KEY=0 and a NUL for the
 * session. NO_MEMORY, TOO_BIG. */
enum status doveadm_setting(const char *line, struct buffer *settings);
/* An IMAP session of this user on the child's pipes; settings as doveadm_setting made them.
 * NO_MEMORY. */
enum status doveadm_start_session(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                                  const char *user, const struct buffer *settings);
/* Did a listing name all mailboxes? Yes, also when doveadm could not open some because they do not
 * exist. Dovecot's list index goes on naming mailboxes that were deleted, and then `mailbox status`
 * complains each time and ends with EX_NOHOST. Files beside the mailboxes are listed, too, and then
 * it ends with EX_TEMPFAIL or EX_DATAERR. */
bool doveadm_listing_whole(const struct child *c);
/* The default harmless() of a child of doveadm_start(). */
bool doveadm_harmless(struct child *c, const char *line);
/* Does this line say that an entry of the listing is a file and no mailbox? If so, out_name gets
 * its name. */
bool doveadm_file_name(const char *line, char *out_name, size_t size);
/* Is this a Dovecot 2.4, which answers DOVEADM_SETTINGS and not DOVEADM_CONFIG? */
bool doveadm_prints_sections(const struct child *c);
/* DOVEADM_STATUS has ended. If it was whole and the user has a public namespace, this starts the
 * child again for DOVEADM_PUBLIC, and returns true. No single command lists both. */
bool doveadm_continue_public(struct child *c, uv_loop_t *loop, const struct feed_config *f,
                             const char *user);

#endif
