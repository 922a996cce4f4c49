/* Names what has failed. The facts are: which node hears which, when each was last heard, and how
 * connections end.
 *
 *   NODE_DOWN       no node hears it
 *   NODE_FROZEN     the same, but it accepts connections and never answers
 *   SITE_DOWN, WITNESS_DOWN
 *                   the same for all nodes of a site
 *   LINK_CUT        two living nodes do not hear each other; DC_LINK_CUT: two whole sites
 *   ASYMMETRIC      the same in one direction only; also a node that was heard for a while after it
 *                   had stopped hearing others
 *   NO_QUORUM       the observer reaches no majority, or did not ask and hears none. It then claims
 *                   nothing about the others. Also when the directory has no known leader
 *   UNCONFIRMED     the observer hears a majority, but not the directory's leader; beside other
 *                   findings */
#ifndef MQ_NODE_HEALTH_FAILURE_H
#define MQ_NODE_HEALTH_FAILURE_H

#include "node/health/finding.h"

#define ONE_WAY_MS_MIN 1500u /* others heard a node for so long after it last heard them */

void failure_judge(const struct observation *o, struct findings *f);

#endif
