/* No accepted mail is lost with a site (docs/design/shadows.md). A handle; a feed has one if
 * [postfix] shadow is not off. It joins these parts:
 *
 *   Postfix -> milter_port -> capture -> spool -> mirror -> the partner's intake -> its spool
 *   the nodes order a takeover -> replay -> Postfix
 *
 * It also decides each 250 (shadows_verdict), asks the quorum to go on alone, removes what the
 * partner has taken over, and says what is not protected. */
#ifndef MQ_MAILHOST_SHADOW_SHADOWS_H
#define MQ_MAILHOST_SHADOW_SHADOWS_H

#include "mailhost/queue/queue_set.h"
#include "mailhost/shadow/capture.h"
#include "mailhost/shadow/intake.h"
#include "mailhost/shadow/postfix_setup.h"
#include "mailhost/shadow/replay.h"

#define SHADOWS_PASS_MS    500u
#define SHADOWS_ANSWER_MS  25000u  /* for a message; with `require`, from its last progress */
#define SHADOWS_WAIT_MS    540000u /* in all; a sender gives up after 10 minutes (RFC 5321) */
#define SHADOWS_QUORUM_MS  2000u   /* a client waits so long for the quorum */
#define SHADOWS_ASK_MS     300u    /* between two questions to the quorum */
#define SHADOWS_CHECK_MS   60000u  /* between two looks at the settings of Postfix */
#define SHADOWS_RECHECK_MS 5000u   /* instead, while they do not fit */
#define SHADOWS_CLEAR_MS   60000u  /* at most, until Postfix may start */
#define SHADOWS_STOP_MS    3000u

struct verdict_facts {
    bool requires;
    enum status failed; /* why this host's own shadow has failed */
    bool synced, mirrored;
    bool silent;       /* the partner is silent */
    bool may_be_alone; /* by the quorum, or by a partner that has stopped */
    bool refused;      /* the quorum has not allowed that in time */
    bool late;
};
enum shadows_verdict { SHADOWS_WAIT, SHADOWS_ACCEPT, SHADOWS_DEFER };
/* Pure. */
enum shadows_verdict shadows_verdict(const struct verdict_facts *f);

struct shadows {
    /* Set by the owner before; borrowed. It also sets replay.takes_mail. */
    struct loop *loop;
    const struct feed_config *config;
    struct tls_context *const *tls;
    struct homes *homes;
    struct problems *problems;
    const struct queue_set *queues;
    void *arg;

    struct spool spool;
    struct door door;
    struct milter_port port;
    struct capture capture;
    struct mirror mirror;
    struct intake intake;
    struct replay replay;
    Mq__HostShadows status;
    /* Times are those of the loop, unless they say otherwise. */
    uint64_t pass_ms, stop_ms;
    uint64_t unsent;    /* shadows that the partner needs, and lacks */
    bool full;          /* the own spool takes nothing */
    uint64_t unable_ms; /* since when it is full, or the helper does not answer; 0: neither */
    uint64_t late_ms;   /* when the last message was deferred for being late; 0: it was not */
    /* What the nodes have said: */
    uint64_t settings_ms, settings_version;
    struct queue_order own_order, partner_order;
    bool recorded;               /* the record has this host as alone */
    uint64_t emergency_until_ms; /* Unix time */
    char allowed[SETTING_TEXT_MAX];
    /* To be alone: */
    bool granted, ends; /* ends: the question under way would end the time alone */
    struct call call;
    uint64_t ask_ms;
    /* The settings of Postfix. The thread has `plan` and `planned` while `checks` is true. */
    bool checks;
    uv_work_t check;
    uint64_t check_ms, changed_ns; /* changed_ns: of main.cf and master.cf, added up */
    struct postfix_plan plan;
    struct local_domains local;
    enum status planned;
    enum status setup; /* BUSY: not known yet. CONFLICT: `unfit` names a setting */
    char unfit[SETUP_NAME_SIZE];
};

/* An error of spool_open(). shadows_deinit() must follow in any case. */
enum status shadows_open(struct shadows *s, struct error *e);
void shadows_start(struct shadows *s);
void shadows_turn(struct shadows *s);
void shadows_tick(struct shadows *s);
/* The nodes have answered a status that left at sent_ms. */
void shadows_settings(struct shadows *s, const Mq__FeedAnswer *a, uint64_t sent_ms);
/* May Postfix start? The question has been open since since_ms. */
bool shadows_are_cleared(const struct shadows *s, uint64_t since_ms);
/* The user's last store has lost all mail since safe_ms. generation: as in struct spool_user. The
 * same loss may be told again. Returns true when the disk has it. */
bool shadows_lose(struct shadows *s, const char *user, uint64_t safe_ms, uint64_t generation);
/* This store has turned out to have the user's mail up to a later time. */
void shadows_raise(struct shadows *s, const char *user, uint64_t safe_ms);
/* Begins the end. Returns true when the feed may close; until then it must be called again. */
bool shadows_stop(struct shadows *s);
/* The memory stays until the loop has run out. */
void shadows_close(struct shadows *s);
void shadows_deinit(struct shadows *s);

#endif
