/* Dovecot takes the UIDVALIDITY of a new folder from a counter of the user's namespace. The counter
 * begins at the time of the first folder, and rises by 1. So a home and its copy may count through
 * the same numbers. After a move, a new folder would then repeat the name, UIDVALIDITY and UIDs of
 * a former one, which RFC 9051, section 2.3.1.1, forbids.
 *
 * The counter is the name of an empty file, dovecot-uidvalidity.HEX. No command of doveadm sets
 * it. */
#ifndef MQ_MAILHOST_HELPER_UIDVALIDITY_H
#define MQ_MAILHOST_HELPER_UIDVALIDITY_H

#include <stdbool.h>
#include <stdint.h>

#define UIDVALIDITY_ROOM        1000u     /* folders that a lost home has made, and not reported */
#define UIDVALIDITY_AHEAD_S_MAX 10000000u /* a number that is further ahead came from no counter */

/* A counter above those of all earlier homes. These may be ahead of the clock, so each generation
 * takes one more room. known: the UIDVALIDITY of a folder, or 0. now_s: Unix time. Pure. */
uint32_t uidvalidity_plan(uint64_t now_s, uint32_t known, uint64_t generation);
/* Raises the counter to at least `floor`. It changes only empty files with the name of a counter,
 * so a user's links can do no harm.
 * control: the absolute path of the control directory of a folder, which need not exist.
 * false, with errno. ENOENT: Dovecot has made no counter there. */
bool uidvalidity_raise(const char *control, uint32_t floor);

#endif
