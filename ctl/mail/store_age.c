#include "ctl/mail/store_age.h"

#include <string.h>

enum status store_ages_fetch(struct ctl *c, bool names, struct store_ages *out_a)
{
    Mq__AdminStatus status = MQ__ADMIN_STATUS__INIT;
    Mq__Admin admin = ADMIN_OF(STATUS, status, &status);
    status.local = true; /* feeds are in the memory of each node */
    out_a->feeds = NULL;
    enum status s = store_sums_fetch(c, names, &out_a->sums);
    return s == OK ? ctl_admin(c, 0, &admin, CALL_REPEAT, &out_a->feeds) : s;
}

void store_ages_free(struct store_ages *a)
{
    store_sums_free(&a->sums);
    mq__admin_result__free_unpacked(a->feeds, NULL);
    a->feeds = NULL;
}

struct record_age store_age(const struct store_ages *a, const char *store)
{
    if (a->feeds == NULL || a->feeds->status == NULL) {
        return (struct record_age){.state = RECORD_NO_FEED};
    }
    return record_age_of(a->feeds->status, store, store_sums_of(&a->sums, store).complete_ms);
}

void store_age_show(const struct store_ages *a, const char *store, struct screen *s)
{
    char text[400];
    struct sentence line;
    struct record_age age = store_age(a, store);
    if (json_object_get(s->data, "ages") == NULL) {
        screen_set(s, "ages", json_array());
    }
    json_t *rows = json_object_get(s->data, "ages");
    json_t *name = json_text(store);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (json_equal(json_object_get(json_array_get(rows, i), "store"), name)) {
            json_decref(name);
            return;
        }
    }
    json_array_append_new(
        rows, json_pack("{s:o, s:o, s:b}", "store", name, "age_seconds",
                        json_seconds(age.known, age.ms), "old", age.state != RECORD_FRESH));
    sentence_init(&line, text, sizeof(text));
    record_age_text(&age, store, &line);
    screen_line(s, "  %s%s", text,
                age.state != RECORD_FRESH ? ". It is not known what it has now" : "");
}
