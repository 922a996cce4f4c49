/* Feature levels: how nodes of two releases keep one replicated state.
 *
 * The level of the cluster says which commands there are and what apply answers and writes. The
 * leader stamps each batch with it. A node applies every level up to release_level exactly as the
 * release did that had it first. An operator raises the cluster's level when all nodes run a
 * release that understands it (docs/upgrade.md). It never falls.
 *
 * A change of what apply does needs a new level: docs/upgrade.md says how to write one. */
#ifndef MQ_PROTO_LEVEL_H
#define MQ_PROTO_LEVEL_H

#include "proto/command.pb-c.h"

/* The record knows which accounts are absent or have ended (proto/states.h). */
#define FEATURE_LEVEL_ACCOUNTS 2u
/* Stands for the next release in tests. No release uses it. */
#define FEATURE_LEVEL_TEST 1000u

/* The highest level that this release understands. */
extern const uint32_t release_level;

/* The first level that has this command with these fields. */
uint32_t command_level(const Mq__Command *c);

#endif
