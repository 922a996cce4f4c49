/* The data directory: to which node it belongs, and that only one process works on it (I1, I2 and
 * I4 in docs/design/agreement.md).
 *
 *   DATA/lock          held with flock() by the running process
 *   DATA/identity      cluster, bootstrap, node, format, machine, inode and birth of the lock file;
 *                      bootstrapped or not; shards that were born here
 *   DATA/incarnation   counter, nonce, nonce before: written durably at every start
 *   DATA/peers         first nodes that this node has seen bootstrapped. A node whose disk was
 *                      replaced learns from it that it was bootstrapped before
 *   DATA/layout        the newest nodes and shards (layout_watch.h)
 *   DATA/succeeds      is empty; see `succeeds` below
 *   DATA/former-TIME/  the same files of a life that has ended. The operator deletes them
 *   DATA/log/          raft/log            DATA/shards/<id>/  storage
 *
 * Opening blocks and runs before the loop. Each refusal says what to do; docs/messages.md has the
 * message ids. Changes while the node runs go through a job (data_directory_save). */
#ifndef MQ_NODE_DATA_DIRECTORY_H
#define MQ_NODE_DATA_DIRECTORY_H

#include "base/disk.h"
#include "base/error.h"
#include "base/executor.h"
#include "base/identity.h"
#include "base/random.h"
#include "node/data/record_file.h"
#include "proto/layout.h"

/* 2: stores have places, sums and positions; 3: feature levels; 4: allowances, authors, sealed
 * logs; 5: users that nobody had to assign, held deletions, stores heard by their own feed only;
 * 6: homes, stores that have different messages under one UID, and users who end; 7: tags of
 * entries */
#define DATA_FORMAT 7u

struct data_save {
    struct job job;
    struct data_directory *owner;
    struct executor *executor;
    struct record_file identity, peers;
    enum status status;
    bool running, again;
};

struct data_directory {
    char path[512], log_path[528];
    struct disk *disk;
    int lock_fd;
    /* the node to which it belongs */
    struct uuid cluster, bootstrap_id;
    node_id node;
    char name[NAME_MAX_BYTES + 1];
    char machine[33]; /* a hash of the machine id */
    uint64_t inode;   /* of the lock file */
    uint64_t born_ns; /* when it was born, ns since 1970; 0: this file system doesn't say */
    bool fresh;       /* made by this start */
    bool succeeds;    /* it has had the data of a cluster that `recover` has replaced */
    /* I1 */
    bool bootstrapped;
    uint64_t disk_id;               /* random, drawn when the directory was made */
    uint64_t joined;                /* LayoutNode.joined when it was bootstrapped */
    bool born[SHARDS_MAX];          /* by shard id; larger ids are never bootstrapped here */
    bool acquainted[NODES_MAX + 1]; /* first nodes that were seen bootstrapped */
    /* I2 */
    uint64_t incarnation, nonce, previous_nonce;
    struct data_save *save;
    /* Called on the loop when a save is durable, or failed. */
    void (*saved)(void *arg, enum status s);
    void *saved_arg;
};

struct data_directory_options {
    const char *path;
    struct disk *disk;
    struct random *random;
    struct uuid cluster, bootstrap_id;
    node_id node;
    const char *name;
    bool anew;                /* what the directory holds goes into DATA/former-TIME/ first */
    const Mq__Layout *layout; /* the same if this cluster succeeds that of the data; may be NULL */
};

/* message_id gets the id of the refusal. Errors: LOCKED, WRONG_CLUSTER, WRONG_NODE, WRONG_FORMAT,
 * CORRUPT, NO_MEMORY, or a failure of the disk. */
enum status data_directory_open(struct data_directory *d, const struct data_directory_options *o,
                                const char **out_message_id, struct error *e);
/* Writes identity and peers durably, in a job; calls saved() after the last change is durable. */
void data_directory_save(struct data_directory *d, struct executor *e);
void data_directory_close(struct data_directory *d);

#endif
