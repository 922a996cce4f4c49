/* failover.pair.SLOT = CLUSTER STORE STORE STAGE FAILED_MS MOVED_MS AWAY, a bit for each store */
#include "node/failover/pairs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cluster_settings.h"

_Static_assert(NAME_MAX_BYTES == 63, "decode() has this number");

static bool decode(const Mq__Setting *s, const struct uuid *cluster, struct pair *p)
{
    char id[UUID_TEXT_SIZE];
    unsigned stage, away = 0;
    uuid_format(cluster, id);
    *p = (struct pair){.number = s->version, .since_ms = s->changed_ms};
    if (strncmp(s->value, id, strlen(id)) != 0 ||
        sscanf(s->value + strlen(id), "%63s %63s %u %" SCNu64 " %" SCNu64 " %u", p->stores[0],
               p->stores[1], &stage, &p->failed_ms, &p->moved_ms, &away) < 5) {
        return false;
    }
    p->stage = (enum pair_stage)stage;
    p->away[0] = (away & 1) != 0;
    p->away[1] = (away & 2) != 0;
    return stage < PAIR_STAGES;
}

void pairs_read(const Mq__Settings *all, const struct uuid *cluster, struct pairs *out)
{
    memset(out, 0, sizeof(*out));
    for (size_t i = 0; all != NULL && i < all->n_settings; i++) {
        struct pair p;
        unsigned slot;
        if (sscanf(all->settings[i]->key, PAIR_SETTING "%u", &slot) == 1 && slot < PAIRS_MAX &&
            decode(all->settings[i], cluster, &p)) {
            out->slots[slot] = p;
        }
    }
}

void pairs_encode(const struct pair *p, unsigned slot, const struct uuid *cluster,
                  char out_key[PAIR_KEY_SIZE], char out_value[PAIR_VALUE_SIZE])
{
    char id[UUID_TEXT_SIZE];
    uuid_format(cluster, id);
    snprintf(out_key, PAIR_KEY_SIZE, PAIR_SETTING "%u", slot);
    snprintf(out_value, PAIR_VALUE_SIZE, "%s %s %s %u %" PRIu64 " %" PRIu64 " %d", id, p->stores[0],
             p->stores[1], p->stage, p->failed_ms, p->moved_ms, p->away[0] + 2 * p->away[1]);
}

static unsigned rank(const struct pair *p, unsigned host)
{
    return p->stage == PAIR_MOVED && host == 1 ? 1 : p->stage == PAIR_UNARMED ? 2 : 3;
}

const struct pair *pairs_find(const struct pairs *all, const char *store, unsigned *out_host)
{
    const struct pair *found = NULL;
    for (const struct pair *p = all->slots; p < all->slots + PAIRS_MAX; p++) {
        for (unsigned host = 0; p->number != 0 && host < 2; host++) {
            if (strcmp(p->stores[host], store) == 0 &&
                (found == NULL || rank(p, host) > rank(found, *out_host))) {
                found = p;
                *out_host = host;
            }
        }
    }
    return found;
}
