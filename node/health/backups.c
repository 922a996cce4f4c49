#include "node/health/backups.h"

#include "base/text.h"
#include "proto/journal.h"

#define CURE "systemctl start mailquorumd-backup. If that fails: journalctl -u mailquorumd-backup"

void backups_judge(const struct observation *o, struct findings *f)
{
    char span[SPAN_TEXT_SIZE];
    if (o->backup_age_ms > BACKUP_MS_MAX) {
        struct finding *at = findings_add(f, FINDING_BACKUP, SEVERITY_YELLOW, "");
        text_format(at->text, sizeof(at->text), "the record has had no complete backup for %s",
                    span_format(o->backup_age_ms, span));
        text_format(at->next, sizeof(at->next), "on a data node: " CURE);
    }
    for (const struct observed_node *n = o->nodes; n < o->nodes + o->nodes_n; n++) {
        if (n->backup_failed) {
            struct finding *at = findings_add(f, FINDING_BACKUP, SEVERITY_YELLOW, n->name);
            text_format(at->text, sizeof(at->text),
                        "the last backup on %s has failed, or is not complete", n->name);
            text_format(at->next, sizeof(at->next), "on %s: " CURE, n->name);
        }
    }
}
