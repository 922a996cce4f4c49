/* AdminConfig: every setting with its value in the file, in the cluster and in force.
 * AdminConfigSet: a setting of the cluster is checked here, then the directory keeps it. */
#include "node/admin/admin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cluster_settings.h"
#include "base/setting_text.h"
#include "base/text.h"
#include "node/data/user_rule.h"
#include "node/config.h"
#include "node/data/cluster_config.h"
#include "node/data/feed_table.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/net/link.h"
#include "node/self.h"
#include "proto/level.h"
#include "proto/net/loop.h"

/* ---- config get ---- */

#define ROWS_MAX  SETTINGS_TABLE_MAX
#define TEXTS_MAX 4

struct config_answer {
    Mq__ConfigRow rows[ROWS_MAX];
    Mq__ConfigRow *pointers[ROWS_MAX];
    char texts[ROWS_MAX][TEXTS_MAX][SETTING_TEXT_MAX];
    char keys[ROWS_MAX][2 * CLUSTER_SETTING_KEY_MAX];
    struct config fallback;
};

static const char *cluster_value(const struct cluster_config *c, const char *key)
{
    for (size_t i = 0; c->settings != NULL && i < c->settings->n_settings; i++) {
        if (strcmp(c->settings->settings[i]->key, key) == 0) {
            return c->settings->settings[i]->value;
        }
    }
    return "";
}

static void row_fill(struct admin *admin, struct config_answer *a, size_t i,
                     const struct setting *row)
{
    struct cluster_config *c = admin->cluster_config;
    Mq__ConfigRow *to = &a->rows[i];
    size_t size = SETTING_TEXT_MAX;
    mq__config_row__init(to);
    snprintf(a->keys[i], sizeof(a->keys[i]), "%.60s.%.60s", row->section, row->key);
    to->key = a->keys[i];
    to->own = row->fallback == NULL || row->type == SETTING_TYPE_STRING;
    to->file = (char *)(uintptr_t)setting_value_format(row, &c->file, a->texts[i][0], size);
    to->running =
        (char *)(uintptr_t)setting_value_format(row, admin->self->config, a->texts[i][1], size);
    to->fallback = row->fallback != NULL ? (char *)(uintptr_t)setting_value_format(
                                               row, &a->fallback, a->texts[i][2], size)
                                         : to->fallback;
    snprintf(a->texts[i][3], size, "%s", cluster_value(c, to->key));
    to->cluster = a->texts[i][3];
    a->pointers[i] = to;
}

void config_view_start(struct request *r)
{
    struct admin *admin = r->service->admin;
    struct cluster_config *c = admin->cluster_config;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    Mq__ConfigView view = MQ__CONFIG_VIEW__INIT;
    struct config_answer *a = calloc(1, sizeof(*a));
    struct error e = {0};
    size_t table_n;
    const struct setting *table = config_settings(&table_n);
    if (a == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    (void)settings_defaults(table, table_n, NULL, &a->fallback, &e);
    for (size_t i = 0; i < table_n && i < ROWS_MAX; i++) {
        row_fill(admin, a, i, &table[i]);
        view.n_rows++;
    }
    view.node = admin->self->config->name;
    view.version = c->settings != NULL ? c->settings->version : 0;
    view.text = c->problem;
    view.rows = a->pointers;
    result.config = &view;
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &result);
    free(a);
}

/* ---- config set ---- */

static void on_set(struct request *own, const struct response *a)
{
    struct request *r = own->arg;
    Mq__Result *said = a->outcome == MQ__OUTCOME__OUTCOME_REFUSED
                           ? mq__result__unpack(NULL, a->payload.size, a->payload.data)
                           : NULL;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    task_finish(r, a->outcome, a->status,
                said != NULL && said->text[0] != '\0' ? said->text : a->text, &result);
    mq__result__free_unpacked(said, NULL);
}

/* Every node must be connected and say that it understands the level, because the others could not
 * go on. A node that is stopping may come back with the old release. */
static enum status check_level(struct admin *admin, uint64_t level, struct error *e)
{
    if (level <= admin->cluster_config->level) {
        return error_set(e, STATUS_INVALID,
                         "the cluster has feature level %u already: it only rises",
                         admin->cluster_config->level);
    }
    for (uint32_t i = 0; i < admin->self->layout->nodes_n; i++) {
        const struct layout_node *f = &admin->self->layout->nodes[i];
        uint64_t age_ms;
        const Mq__NodeView *said = view_find(admin->views, f->node, &age_ms);
        bool self = f == admin->self->me;
        if (!self && (said == NULL || !links_find(admin->links, f->node)->up)) {
            return error_set(e, STATUS_UNREACHABLE,
                             "%s is not heard, so nobody knows what it understands: start it first",
                             f->name);
        }
        uint32_t most = self ? release_level : said->feature_level;
        if (most < level) {
            return error_set(
                e, STATUS_VERSION,
                "%s understands feature levels up to %u: install the new release there "
                "first",
                f->name, most);
        }
    }
    return OK;
}

/* In the mode `manual` a home gets the passwords of its users. So no host may claim a user. */
static enum status check_rules(const struct setting_list *rules, struct error *e)
{
    return !user_rules_trust_hosts(rules)
               ? OK
               : error_set(e, STATUS_CONFLICT,
                           "while the hosts route, each rule of users.shard must name a shard, not "
                           "`home`. For example: clusterctl config set users.shard 'queue/*=home "
                           "*=SHARD'");
}

/* A store that copies its mail can be a home. A host that is silent may not route at all. */
static enum status check_trials(const struct admin *admin, const struct feed_table *feeds,
                                bool fences, struct error *e)
{
    char name[TEXT_NAME_SIZE];
    unsigned copying = 0;
    for (const struct feed_word *w = feeds->words; w < feeds->words + feeds->n; w++) {
        const Mq__FeedStatus *s = w->status;
        bool heard =
            !s->stopping && feed_word_age_ms(w, admin->self->loop->now_ms) <= FEED_SILENT_MS;
        if (s->copy_to[0] != '\0' && (!heard || !s->can_route)) {
            return error_set(e, STATUS_CONFLICT,
                             "the mail host %s %s. clusterctl feed show %s says more",
                             text_name(s->host, name),
                             heard ? "has not passed the trial of its routing" : "is silent",
                             text_word(s->host, "HOST"));
        }
        if (s->copy_to[0] != '\0' && fences && !s->can_fence) {
            return error_set(
                e, STATUS_CONFLICT,
                "the mail host %s cannot be fenced. It needs a mailguard that runs, "
                "and that has Dovecot in its cgroups: systemctl status mailguard dovecot",
                text_name(s->host, name));
        }
        copying += s->copy_to[0] != '\0';
    }
    return copying >= 2 ? OK
                        : error_set(e, STATUS_CONFLICT,
                                    "no two mail stores copy their mail to each other. First: "
                                    "clusterctl copy pair --plan");
}

/* Checks what apply cannot check, because it sees only the state. */
static enum status check(struct service *service, const Mq__AdminConfigSet *a, struct error *e)
{
    struct admin *admin = service->admin;
    struct cluster_settings s;
    const struct cluster_setting *row = cluster_setting_find(a->key, e);
    if (row == NULL) {
        return e->status;
    }
    if (a->reason[0] == '\0') {
        return error_set(e, STATUS_INVALID, "a reason is missing: it goes into the record");
    }
    cluster_config_defaults(admin->cluster_config, &s); /* an empty value means the default */
    enum status status = a->value[0] == '\0' ? OK : cluster_setting_check(row, a->value, &s, e);
    if (status == OK && MODE_OBSERVE + s.mode >= MODE_MANUAL) {
        bool fences = MODE_OBSERVE + s.mode == MODE_AUTO;
        /* The way back from `auto` must be open while a host is away. */
        status = fences || admin->cluster_config->mode != MODE_AUTO
                     ? check_trials(admin, service->feeds, fences, e)
                     : OK;
        return status == OK ? check_rules(&admin->cluster_config->user_shards, e) : status;
    }
    if (status == OK && strcmp(a->key, "users.shard") == 0 &&
        admin->cluster_config->mode >= MODE_MANUAL) {
        status = check_rules(&s.user_shards, e);
    }
    if (status == OK && row->row.type == SETTING_TYPE_LIST) {
        return user_rules_check(&s.user_shards, shards_layout(admin->shards), e);
    }
    return status == OK && row->rises ? check_level(admin, s.feature_level, e) : status;
}

void config_set_start(struct request *r, const Mq__AdminConfigSet *a)
{
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__SettingSet set = MQ__SETTING_SET__INIT;
    struct error e = {0};
    uint8_t packed[2 * SETTING_TEXT_MAX];
    if (check(r->service, a, &e) != OK) {
        request_refuse(r, e.status, e.text);
        return;
    }
    set.key = a->key;
    set.value = a->value;
    set.reason = a->reason;
    set.expected_version = a->expected_version;
    command.body_case = MQ__COMMAND__BODY_SETTING_SET;
    command.setting_set = &set;
    if (mq__command__get_packed_size(&command) > sizeof(packed)) {
        request_refuse(r, STATUS_TOO_BIG, "the reason is too long");
        return;
    }
    struct bytes payload = {packed, mq__command__pack(&command, packed)};
    struct request *own = request_new_own(r->service, MQ__OP__OP_SUBMIT, SHARD_DIRECTORY, payload,
                                          r->deadline_ms, on_set, r);
    if (own == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    own->asker.identity = r->asker.identity;
    request_advance(own);
}
