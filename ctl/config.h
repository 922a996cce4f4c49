/* The settings of the whole cluster, for commands that change one of them. */
#ifndef MQ_CTL_CONFIG_H
#define MQ_CTL_CONFIG_H

#include "base/setting_text.h"
#include "ctl/ctl.h"

#define HASH_TEXT_SIZE 17

struct config_change {
    const char *key;
    const char *value;             /* "" = taken away */
    char before[SETTING_TEXT_MAX]; /* "" = not set */
    uint64_t version;
    char hash[HASH_TEXT_SIZE];
};

/* Fills `before` and `version` for the key. */
enum status config_read(struct ctl *c, struct config_change *w, struct call_answer *a,
                        enum exit_code *out_code);
/* Fills `hash` for the value. Refuses if --apply names another one. */
enum status config_plan(struct ctl *c, struct config_change *w, enum exit_code *out_code);
/* Refused if any setting has changed since config_read(). */
enum status config_write(struct ctl *c, const struct config_change *w, struct call_answer *a,
                         enum exit_code *out_code);

#endif
