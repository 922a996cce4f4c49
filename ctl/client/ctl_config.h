/* clusterctl.conf: which cluster, who we are, where its nodes are. Made by clusterctl init.
 *
 * The mailquorumd.conf of a node serves too. Requests then go to the socket of that node, and its
 * certificate fetches snapshots. */
#ifndef MQ_CTL_CLIENT_CTL_CONFIG_H
#define MQ_CTL_CLIENT_CTL_CONFIG_H

#include "base/identity.h"
#include "base/settings.h"

#define CTL_CONFIG_FILE  "/etc/mailquorum/clusterctl.conf"
#define NODE_CONFIG_FILE "/etc/mailquorum/mailquorumd.conf" /* if the other does not exist */

struct revoked;

struct ctl_config {
    char cluster_name[NAME_MAX_BYTES + 1];
    char cluster_id_text[UUID_TEXT_SIZE];
    struct uuid cluster_id; /* zero = not checked */
    char ca[512], certificate[512], key[512];
    struct setting_list nodes;         /* NAME@HOST:PORT */
    char socket[108];                  /* of a node on this machine; empty = none */
    char log_key[512], bootstrap[512]; /* only from the file of a node; empty = none */
    const struct revoked *revoked;     /* no setting; borrowed. NULL: there is no list */
    struct serve_config {              /* a text is empty if the file has none */
        char listen[128];
        char certificate[512], key[512], password_file[512], client_ca[512];
    } serve;
};

/* Fails with INVALID, or with the error of reading the file (NOT_FOUND, PERMISSION). */
enum status ctl_config_load(const char *file, struct ctl_config *out_c, struct error *e);
/* Every key, for the manual page. */
const struct setting *ctl_config_settings(size_t *out_n);

#endif
