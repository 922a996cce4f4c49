/* clusterctl config get and set: the settings of the whole cluster, which the directory holds.
 *
 * The value "default" takes the setting away: each node's file counts again. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cluster_settings.h"
#include "base/text.h"
#include "ctl/cli/moment.h"
#include "ctl/client/config.h"

/* ---- get ---- */

static const struct column get_columns[] = {{"KEY", "key", AS_IS},
                                            {"VALUE", "value", OR_DASH},
                                            {"DEFAULT", "default", AS_IS},
                                            {"CHANGED", NULL, OR_DASH},
                                            {"BY", "author", OR_DASH},
                                            {"WHY OR WHAT", "help", AS_IS},
                                            {0}};

/* The one setting that rises is the feature level. A cluster begins with that of its release. */
static const char *default_of(struct ctl *c, const struct cluster_setting *row, char *out,
                              size_t size)
{
    const Mq__Layout *f;
    snprintf(out, size, "%s", row->row.fallback);
    if (row->rises && ctl_layout(c, &f) == OK && f->first_level != 0) {
        snprintf(out, size, "%u", f->first_level);
    }
    return out;
}

static void get_row(struct ctl *c, const struct cluster_setting *row, const Mq__Settings *all,
                    struct screen *s)
{
    char key[CLUSTER_SETTING_KEY_MAX], moment[MOMENT_TEXT_SIZE], text[SETTING_TEXT_MAX];
    const Mq__Setting *set = config_find(all, cluster_setting_key(row, key));
    screen_row(s, json_pack("{s:o, s:o, s:s, s:s, s:o, s:o, s:o, s:o}", "key", json_text(key),
                            "value", set != NULL ? json_text(set->value) : json_null(), "default",
                            default_of(c, row, text, sizeof(text)), "help", row->row.help,
                            "changed", set != NULL ? json_time(set->changed_ms) : json_null(),
                            "author", set != NULL ? json_text(set->author) : json_null(), "serial",
                            set != NULL ? json_text(set->serial) : json_null(), "reason",
                            set != NULL ? json_text(set->reason) : json_null()));
    if (set != NULL) {
        screen_cell(s, "CHANGED", "%s", moment_format(set->changed_ms, moment));
        screen_cell(s, "WHY OR WHAT", "%s", set->reason);
    }
}

enum status run_config_get(struct ctl *c)
{
    const struct cluster_setting *only = NULL;
    Mq__QueryResult *result;
    struct error e = {0};
    if (c->arguments.args_n > 0 &&
        (only = cluster_setting_find(c->arguments.args[0], &e)) == NULL) {
        return ctl_usage(c, "%s", e.text);
    }
    if (config_fetch(c, &result) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "config");
    screen_set(s, "version", json_u64(result->settings->version));
    screen_table(s, "settings", get_columns);
    for (size_t i = 0; i < cluster_setting_rows_n; i++) {
        if (only == NULL || only == &cluster_setting_rows[i]) {
            get_row(c, &cluster_setting_rows[i], result->settings, s);
        }
    }
    if (only == NULL) {
        screen_note(s,
                    "- = not set for the cluster: the file of each node decides, or the default");
    }
    mq__query_result__free_unpacked(result, NULL);
    return OK;
}

/* ---- set ---- */

/* A list has blanks and stars, so a shell needs it in quotes, and on one line. */
static void show_undo(struct plan *p, const struct config_change *w, bool rises)
{
    const char *before = w->before[0] != '\0' ? w->before : "default";
    const char *quote = text_word(before, NULL) != NULL ? "" : "'";
    p->s->verbatim = !p->c->arguments.options.quiet;
    if (rises) {
        screen_line(p->s, "there is no undo, because this setting can only rise");
    } else {
        screen_line(p->s, "undo: clusterctl config set %s %s%s%s --plan", w->key, quote,
                    strchr(before, '\'') == NULL ? before : "VALUE", quote);
    }
}

static enum status set_make(struct plan *p, void *arg)
{
    struct config_change *w = arg;
    const struct cluster_setting *row = cluster_setting_find(w->key, NULL);
    if (config_read(p->c, w) != OK) {
        return p->c->error.status;
    }
    config_plan(p, w);
    if (plan_stale(p)) {
        return OK; /* plan_run refuses it, and that says more than the checks below */
    }
    if (row->rises && w->before[0] == '\0') { /* it is in no node's file */
        default_of(p->c, row, w->before, sizeof(w->before));
    }
    if (strcmp(w->before, w->value) == 0) {
        return ctl_refuse(p->c, STATUS_EXISTS, "%s is %s already", w->key,
                          w->value[0] != '\0' ? w->value : "not set");
    }
    if (row->rises && strtoull(w->value, NULL, 10) < strtoull(w->before, NULL, 10)) {
        return ctl_refuse(p->c, STATUS_INVALID, "%s is %s already, and can only rise", w->key,
                          w->before);
    }
    screen_set(p->s, "key", json_text(w->key));
    screen_set(p->s, "before", json_text_or_null(w->before));
    screen_set(p->s, "value", json_text_or_null(w->value));
    screen_set(p->s, "effect", json_text(row->effect));
    screen_summary(p->s, "%s changes on all nodes", w->key);
    screen_line(p->s, "  old: %s", w->before[0] != '\0' ? w->before : "(not set)");
    screen_line(p->s, "  new: %s", w->value[0] != '\0' ? w->value : "(not set)");
    show_undo(p, w, row->rises);
    screen_note(p->s, "%s", row->effect);
    return OK;
}

static enum status set_apply(struct plan *p, void *arg)
{
    const struct config_change *w = arg;
    screen_summary(p->s, "done: %s is %s on all nodes", w->key,
                   w->value[0] != '\0' ? w->value : "what each node's file says");
    return config_write(p->c, w);
}

enum status run_config_set(struct ctl *c)
{
    static const struct plan_ops ops = {"config_set", set_make, set_apply};
    char key[CLUSTER_SETTING_KEY_MAX];
    struct error e = {0};
    const char *value = strcmp(c->arguments.args[1], "default") == 0 ? "" : c->arguments.args[1];
    const struct cluster_setting *row = cluster_setting_find(c->arguments.args[0], &e);
    if (row == NULL || (value[0] != '\0' && cluster_setting_check(row, value, NULL, &e) != OK)) {
        return ctl_usage(c, "%s", e.text);
    }
    ctl_doing(c, "setting %s", cluster_setting_key(row, key));
    return plan_run(c, &ops, &(struct config_change){.key = key, .value = value});
}

/* ---- pause and resume ---- */

static enum status pause_make(struct plan *p, void *arg)
{
    struct config_change *w = arg;
    bool pauses = w->value[0] != '\0';
    if (config_read(p->c, w) != OK) {
        return p->c->error.status;
    }
    config_plan(p, w);
    p->needless = strcmp(w->before, w->value) == 0;
    screen_summary(p->s, "%s",
                   p->needless ? (pauses ? "failover is paused already" : "failover is not paused")
                   : pauses
                       ? "no host is fenced, and no user moves by itself, until clusterctl resume"
                       : "in the mode auto a lost host is fenced again, and its users move");
    return OK;
}

static enum status pause_apply(struct plan *p, void *arg)
{
    screen_note(p->s, "clusterctl explain says whether both mail hosts have followed");
    return config_write(p->c, arg);
}

static enum status set_paused(struct ctl *c, const char *value)
{
    return plan_run(c, &(struct plan_ops){c->arguments.command->words, pause_make, pause_apply},
                    &(struct config_change){.key = "failover.paused", .value = value});
}

enum status run_pause(struct ctl *c)
{
    return set_paused(c, "yes");
}

enum status run_resume(struct ctl *c)
{
    return set_paused(c, "");
}
