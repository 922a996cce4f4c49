/* Judges whether the loss of a site would cost mail that Postfix has accepted. The answer comes
 * from the last status of each feed (mq.HostShadows), and from the times in which the record has a
 * host as alone. `status`, the loss report, the metrics and the doctor all ask here. Pure. */
#ifndef MQ_PROTO_QUEUE_COVER_H
#define MQ_PROTO_QUEUE_COVER_H

#include "base/sentence.h"
#include "proto/api.pb-c.h"

/* From bad to good. */
enum cover_state {
    COVER_OFF,     /* no host makes shadows */
    COVER_UNKNOWN, /* a host has not counted yet, or has delivered mail of which it has no list */
    COVER_GAPS,    /* some mail is unprotected, or a host accepts mail without a shadow now */
    COVER_SO_FAR,  /* all mail is protected, but a host would go on accepting when it is cut off */
    COVER_PROMISED /* no accepted mail would be lost */
};

/* Mail whose shadows are gone. It needs its copy. */
enum old_mail {
    OLD_MAIL_UNCOUNTED, /* the leader of a shard has not reported */
    OLD_MAIL_ONCE,      /* some has waited long for its copy, or a store has lost it */
    OLD_MAIL_COPIED
};

struct queue_cover {
    enum cover_state state;
    uint64_t unprotected; /* messages, at least */
    /* Unix time. All mail that was accepted before is protected. 0: that is not known. */
    uint64_t protected_ms;
    enum old_mail old_mail;
};

/* v: feeds_judge() has seen it. site: the one that is lost; NULL for any one site. */
struct queue_cover queue_cover_of(const Mq__StatusView *v, const char *site);
/* Adds one sentence about the state, without the full stop. */
void queue_cover_text(const struct queue_cover *c, struct sentence *out_s);
/* The sentence for programs: "off", "unknown", "gaps", "new_mail_only", "so_far" or "promised". */
const char *queue_cover_name(const struct queue_cover *c);

#endif
