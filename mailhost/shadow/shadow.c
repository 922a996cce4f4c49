#include "mailhost/shadow/shadow.h"

#include <stdlib.h>
#include <string.h>

#include "mailhost/queue/postqueue.h"

void shadow_address(struct bytes address, bool quoted, char out[SHADOW_ADDRESS_SIZE])
{
    size_t n = 0;
    for (size_t i = 0; i < address.size && n < SHADOW_ADDRESS_SIZE - 1; i++) {
        if (quoted && address.data[i] == '"') {
            continue;
        }
        i += quoted && address.data[i] == '\\' && i + 1 < address.size;
        out[n++] = (char)(address.data[i] != '\0' ? address.data[i] : '?');
    }
    out[n] = '\0';
    feed_text_clean(out, SHADOW_ADDRESS_SIZE - 1);
}

struct note *shadow_note(struct shadow *s, const char *address, bool adds)
{
    uint32_t low = 0, high = s->notes_n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = strcmp(address, s->notes[middle].address);
        if (order == 0) {
            return &s->notes[middle];
        }
        low = order > 0 ? middle + 1 : low;
        high = order > 0 ? high : middle;
    }
    char *copy = adds && s->notes_n < SHADOW_NOTES_MAX ? strdup(address) : NULL;
    struct note *all = copy != NULL ? realloc(s->notes, (s->notes_n + 1) * sizeof(*all)) : NULL;
    if (all == NULL) {
        free(copy);
        return NULL;
    }
    memmove(all + low + 1, all + low, (s->notes_n++ - low) * sizeof(*all));
    all[low] = (struct note){.address = copy, .told = true};
    s->notes = all;
    return &all[low];
}

/* An end without notes may have been a delivery. */
bool shadow_at_risk(const struct shadow *s, uint64_t safe_ms)
{
    return shadow_waits(s) ||
           (s->state_ms >= safe_ms &&
            (s->in_store || (s->state <= SHADOW_ENDED && s->notes_n == 0 && s->size > 0)));
}

enum shadow_fate shadow_fate(const struct shadow *s, uint64_t counted_ms, uint64_t safe_ms,
                             uint64_t now_ms)
{
    if (shadow_waits(s) || s->users > 0 || s->replays || (s->flags & SHADOW_GIVEN) != 0 ||
        counted_ms == UINT64_MAX) {
        return FATE_STAYS;
    }
    bool vanished = s->state == SHADOW_VANISHED && s->size > 0;
    bool old = now_ms > counted_ms + SHADOW_KEPT_MS;
    if (!old && (vanished || safe_ms <= counted_ms + SHADOW_SAFE_MS)) {
        bool last_copy =
            vanished && (s->notes_n > 0 || (s->flags & (SHADOW_ALARMS | SHADOW_WAS_HELD)) != 0);
        return last_copy || (s->flags & SHADOW_TAKEN) != 0 ? FATE_STAYS : FATE_MAY_GO;
    }
    if ((s->flags & SHADOW_TAKEN) != 0 && now_ms <= s->state_ms + SHADOW_TAKEN_MS) {
        return s->size > 0 ? FATE_LOSES_FILE : FATE_STAYS;
    }
    return FATE_GOES;
}
