#include "node/health/finding.h"

#include <string.h>

const char *finding_name(enum finding_kind kind)
{
    static const char *const names[FINDING_KINDS] = {
        "TWO_LEADERS",   "DIVERGENCE",
        "SUPERSEDED",    "OLD_CLUSTER",
        "WENT_BACK",     "NO_QUORUM",
        "SITE_DOWN",     "WITNESS_DOWN",
        "DC_LINK_CUT",   "ASYMMETRIC",
        "SOLE_SITE",     "WRITES_REFUSED",
        "DISK_EMPTY",    "REVOKED",
        "NODE_FROZEN",   "NODE_DOWN",
        "MEMBER_CHANGE", "SUSPENDED",
        "DRAINED",       "NODE_UNHEARD",
        "UNCONFIRMED",   "LINK_CUT",
        "STARTING",      "QUORUM_LOST",
        "NO_LEADER",     "QUORUM_MARGIN",
        "AMNESIA",       "OUTDATED",
        "REPLICA_STATE", "NODE_STATE",
        "DISK_LOW",      "TABLE_FULL",
        "SLOW_DISK",     "CROWDED",
        "LAG",           "CERT_RELOAD",
        "CERT_EXPIRES",  "CLOCK_OFFSET",
        "FLAPPING",      "STALE_LEADER",
        "DURABILITY",    "LEADER_MOVED",
        "AWAY",          "STALLED",
        "LEVEL",         "UNSEALED",
        "FAILING_OVER",  "FAILED_OVER",
        "FEED_SILENT",   "FEED_SWEEP_LATE",
        "FEED_WINDOW",   "",
        "FEED_PROBLEMS", "COPY_BEHIND",
        "MAIL_ONCE",     "MAIL_UNKNOWN",
        "HOME_DOWN",     "UNARMED",
        "FORECAST",      "DOVEADM_OPEN",
        "BACKUP",        "HELD",
        "DELETED",
    };
    return names[kind];
}

void findings_init(struct findings *f)
{
    f->n = 0;
    f->left_out = 0;
    f->severity = SEVERITY_OK;
}

static bool weighs_more(enum severity severity, enum finding_kind kind, const struct finding *than)
{
    return severity != than->severity ? severity > than->severity : kind < than->kind;
}

/* The list is full. Replace the least severe finding if the new one is more severe; otherwise drop
 * the new one. */
static struct finding *slot_in_full(struct findings *f, enum finding_kind kind,
                                    enum severity severity)
{
    struct finding *least = &f->items[0];
    for (unsigned i = 1; i < f->n; i++) {
        least = weighs_more(f->items[i].severity, f->items[i].kind, least) ? least : &f->items[i];
    }
    return weighs_more(severity, kind, least) ? least : &f->scrap;
}

struct finding *findings_add(struct findings *f, enum finding_kind kind, enum severity severity,
                             const char *object)
{
    bool full = f->n == FINDINGS_MAX;
    struct finding *at = full ? slot_in_full(f, kind, severity) : &f->items[f->n++];
    struct sentence s;
    f->left_out += full ? 1 : 0;
    f->severity = severity_higher(f->severity, severity);
    at->kind = kind;
    at->id = finding_name(kind);
    at->feed = at->problem = at->cause = at->named_n = 0;
    at->users = 0;
    at->severity = severity;
    at->since_ms = AGE_UNKNOWN;
    at->text[0] = at->next[0] = at->avoid[0] = '\0';
    sentence_init(&s, at->object, sizeof(at->object));
    sentence_add(&s, "%s", object);
    return at;
}

bool findings_have(const struct findings *f, enum finding_kind kind)
{
    for (unsigned i = 0; i < f->n; i++) {
        if (f->items[i].kind == kind) {
            return true;
        }
    }
    return false;
}

static bool is_failover(const struct finding *f)
{
    return f->kind == FINDING_FAILING_OVER || f->kind == FINDING_FAILED_OVER;
}

static bool before(const struct finding *a, const struct finding *b)
{
    if (a->severity != b->severity) {
        return a->severity > b->severity;
    }
    if (is_failover(a) != is_failover(b)) { /* it says what the users feel of its causes */
        return is_failover(a);
    }
    if (a->kind != b->kind) {
        return a->kind < b->kind;
    }
    int order = strcmp(a->object, b->object);
    return order != 0 ? order < 0 : strcmp(a->text, b->text) < 0;
}

/* Sorts by insertion, because there are few findings. The slot for dropped findings is free by
 * now, and holds the one that moves. */
void findings_sort(struct findings *f)
{
    for (unsigned i = 1; i < f->n; i++) {
        unsigned at = i;
        f->scrap = f->items[i];
        while (at > 0 && before(&f->scrap, &f->items[at - 1])) {
            f->items[at] = f->items[at - 1];
            at--;
        }
        f->items[at] = f->scrap;
    }
}

void finding_text(struct finding *f, struct sentence *out_s)
{
    sentence_init(out_s, f->text, sizeof(f->text));
}

void finding_next(struct finding *f, struct sentence *out_s)
{
    sentence_init(out_s, f->next, sizeof(f->next));
}

void finding_avoid(struct finding *f, struct sentence *out_s)
{
    sentence_init(out_s, f->avoid, sizeof(f->avoid));
}

void name_list_add(struct name_list *l, const char *name)
{
    if (l->n++ < NAMES_SHOWN_MAX) {
        sentence_add(l->s, "%s%s", l->n > 1 ? " " : "", name);
    }
}

void name_list_end(struct name_list *l)
{
    if (l->n > NAMES_SHOWN_MAX) {
        sentence_add(l->s, " and %u more", l->n - NAMES_SHOWN_MAX);
    }
}
