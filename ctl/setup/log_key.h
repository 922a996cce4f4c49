/* Finds the log key of a cluster (proto/seal.h) on the machine where clusterctl runs.
 *
 * With --log-key, only that file counts. Otherwise the search takes the first of these files that
 * has the key: the file that a node's configuration names, the installed log.key, and those that
 * `init` has left in the neighbours of the CA's directory or of the operator's directory. */
#ifndef MQ_CTL_SETUP_LOG_KEY_H
#define MQ_CTL_SETUP_LOG_KEY_H

#include <limits.h>

#include "ctl/client/ctl.h"
#include "proto/seal.h"

struct log_key {
    char path[PATH_MAX];
    struct seal *keys; /* all of that file; the caller frees them with seal_free */
};

/* id 0: any key. Fails with NOT_FOUND and a sentence that says what to do. */
enum status log_key_find(const struct ctl *c, uint64_t id, struct log_key *out_k, struct error *e);
/* The key that has sealed this snapshot file. Also fails as snapshot_file_key_id does. */
enum status log_key_find_for_file(const struct ctl *c, const char *file, struct log_key *out_k,
                                  struct error *e);

#endif
