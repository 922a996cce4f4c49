#include "mailhost/copy/throttle.h"

/* 0 is no limit. */
static uint64_t stricter(uint64_t a, uint64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

struct copy_limits throttle_limits(const struct feed_config *c, unsigned minute)
{
    const struct copy_limits *always = &c->copy_limits, *busy = &c->busy_limits;
    bool began = minute >= c->busy_from_minute, ended = minute >= c->busy_to_minute;
    if (c->busy_from_minute <= c->busy_to_minute ? !began || ended : !began && ended) {
        return *always;
    }
    return (struct copy_limits){stricter(always->runs, busy->runs),
                                stricter(always->bytes_per_s, busy->bytes_per_s),
                                stricter(always->cpu_percent, busy->cpu_percent)};
}

static void pay(uint64_t *paid_us, uint64_t now_ms, uint64_t cost_us)
{
    uint64_t now_us = now_ms * 1000, latest_us = now_us + THROTTLE_PAUSE_MAX_MS * 1000ull;
    uint64_t at_us = (*paid_us > now_us ? *paid_us : now_us) + cost_us;
    *paid_us = at_us < latest_us ? at_us : latest_us;
}

void throttle_charge(struct throttle *t, uint64_t now_ms, uint64_t bytes, uint64_t cpu_us)
{
    if (t->limits.bytes_per_s != 0) {
        pay(&t->bytes_paid_us, now_ms, bytes * 1000000 / t->limits.bytes_per_s);
    }
    if (t->limits.cpu_percent != 0) {
        pay(&t->cpu_paid_us, now_ms, cpu_us * 100 / t->limits.cpu_percent);
    }
    for (unsigned i = 0; i < THROTTLE_SECONDS && t->second < now_ms / 1000; i++) {
        t->sent[++t->second % THROTTLE_SECONDS] = 0;
    }
    t->second = now_ms / 1000;
    t->sent[t->second % THROTTLE_SECONDS] += bytes;
}

bool throttle_pauses(const struct throttle *t, uint64_t now_ms)
{
    uint64_t allowed_us = (now_ms + THROTTLE_BURST_MS) * 1000;
    return t->bytes_paid_us > allowed_us || t->cpu_paid_us > allowed_us;
}

uint64_t throttle_rate(const struct throttle *t, uint64_t now_ms)
{
    uint64_t bytes = 0, seconds = 1, now = now_ms / 1000;
    for (uint64_t age = now - t->second; age < THROTTLE_SECONDS && age <= now; age++) {
        uint64_t sent = t->sent[(now - age) % THROTTLE_SECONDS];
        bytes += sent;
        seconds = sent > 0 ? age + 1 : seconds;
    }
    return bytes / seconds;
}
