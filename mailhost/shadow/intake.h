/* Takes the shadows of the partner, on a connection of the gate (mirror.h sends them). A handle.
 *
 * A file is confirmed when it is synced. A newer connection ends the one before. A waiting message
 * that the partner no longer names has vanished: the partner may have lost its disk. Once a message
 * is taken over, nothing that the partner says ends it. */
#ifndef MQ_MAILHOST_SHADOW_INTAKE_H
#define MQ_MAILHOST_SHADOW_INTAKE_H

#include "mailhost/shadow/mirror.h"

struct intake_file {
    struct intake *intake;
    struct shadow *shadow; /* NULL: it is free */
    struct buffer packed;
    uint32_t size;
    char message_id[MESSAGE_ID_MAX + 1];
    uv_work_t work; /* x->writes is true while the thread has it */
    enum status status;
};

struct intake {
    struct spool *spool; /* borrowed; the owner sets it. All else is zero at first */
    struct connection *connection;
    uint32_t connections;
    struct intake_file files[2 * MIRROR_SLOTS]; /* those of the last connection may still sync */
    enum status failed;                         /* why the last file failed; holds until again_ms */
    uint64_t again_ms;
    uint64_t stop_line; /* of the notes; the answers wait for it */
    unsigned answers_owed;
    /* What the partner has said: */
    bool whole, complete; /* complete: at its last word, this host had all its accepted mail */
    bool replayed;
    uint64_t protected_ms, takeover;
    uint64_t heard_ms;   /* Unix time; 0: not since the start */
    struct buffer taken; /* own IDs, of QUEUE_ID_SIZE each; the owner empties it */
};

/* MALFORMED, WRONG_CLUSTER, NO_MEMORY. */
enum status intake_frame(struct intake *in, struct connection *c, struct bytes payload);
/* Any connection of the gate has ended. */
void intake_closed(struct intake *in, const struct connection *c);
void intake_tick(struct intake *in);
/* After the loop has run out. */
void intake_deinit(struct intake *in);

#endif
