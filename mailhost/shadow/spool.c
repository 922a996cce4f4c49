/* The notes have these kinds of lines. A tab separates their fields:
 *
 *   head ID PARTNER_ID GAP_MS FOLLOWED OBEYED EXCUSED POSITION
 *   shadow SIDE ID SINCE_MS RAW_SIZE FLAGS STATE STATE_MS SUCCESSOR
 *   note SIDE ID OUTCOME AT_MS ADDRESS
 *   gone SIDE ID
 *   user LOST_MS SAFE_MS GENERATION CHANGED_MS NAME
 *   replayed ID NAME */
#include "mailhost/shadow/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/random.h"
#include "mailhost/shadow/ownerless.h"
#include "mailhost/shadow/spool_file.h"

#define FIELDS       9u
#define BLOCK_BYTES  4096u
#define REMOVALS_MAX 1000u /* in one sweep */
#define USER_BUCKETS (SPOOL_BUCKETS / 16)

static const char *const prefixes[SIDES] = {"own.", "partner."};

static uint64_t wall_ms(void)
{
    return clock_wall_ms(&clock_system);
}

/* ---- the table ---- */

static size_t bucket_of(const char *id)
{
    return hash_bytes(HASH_START, id, strlen(id)) % SPOOL_BUCKETS;
}

struct spool_name spool_name(const struct shadow *x)
{
    struct spool_name n;
    snprintf(n.text, sizeof(n.text), "%s%s", prefixes[x->side], x->id);
    return n;
}

struct shadow *spool_find(const struct spool *s, enum side side, const char *id)
{
    struct shadow *x = s->buckets[bucket_of(id)];
    while (x != NULL && (x->side != side || strcmp(x->id, id) != 0)) {
        x = x->next;
    }
    return x;
}

static struct shadow *find_or_add(struct spool *s, enum side side, const char *id)
{
    struct shadow *x = spool_find(s, side, id), **first = &s->buckets[bucket_of(id)];
    if (x != NULL || !queue_id_valid(id) || (x = calloc(1, sizeof(*x))) == NULL) {
        return x;
    }
    uint64_t made_ms = side == SIDE_OWN ? queue_id_us(id) / 1000 : 0;
    snprintf(x->id, sizeof(x->id), "%s", id);
    x->side = side;
    x->state_ms = x->seen_ms = wall_ms();
    x->since_ms = made_ms != 0 && made_ms < x->state_ms ? made_ms : x->state_ms;
    x->next = *first;
    *first = x;
    list_push_back(&s->all, &x->link);
    s->n++;
    return x;
}

struct shadow *spool_add(struct spool *s, enum side side, const char *id)
{
    struct shadow *x =
        s->n < SPOOL_SHADOWS_MAX ? find_or_add(s, side, id) : spool_find(s, side, id);
    s->head.gap_ms = x == NULL ? wall_ms() : s->head.gap_ms;
    return x;
}

static uint64_t on_disk(uint64_t bytes)
{
    return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

static void set_size(struct spool *s, struct shadow *x, uint32_t size, uint32_t raw_size)
{
    s->files[x->side] += (uint64_t)(size > 0) - (x->size > 0);
    s->bytes += (uint64_t)size - x->size;
    s->raw_bytes += (uint64_t)raw_size - x->raw_size;
    s->disk_bytes += on_disk(size) - on_disk(x->size);
    x->size = size;
    x->raw_size = raw_size;
}

static void forget_notes(struct shadow *x)
{
    while (x->notes_n > 0) {
        free(x->notes[--x->notes_n].address);
    }
    free(x->notes);
    x->notes = NULL;
}

static void forget(struct spool *s, struct shadow *x)
{
    struct shadow **at = &s->buckets[bucket_of(x->id)];
    while (*at != x) {
        at = &(*at)->next;
    }
    *at = x->next;
    s->n--;
    list_remove(&x->link);
    list_remove(&x->untold);
    list_remove(&x->unsent);
    list_remove(&x->due);
    forget_notes(x);
    free(x);
}

struct spool_user *spool_user(struct spool *s, const char *name, bool adds)
{
    struct spool_user **first =
        &s->users[hash_bytes(HASH_START, name, strlen(name)) % USER_BUCKETS];
    struct spool_user *u = *first;
    while (u != NULL && strcmp(u->name, name) != 0) {
        u = u->next;
    }
    if (u == NULL && adds && (u = calloc(1, sizeof(*u) + strlen(name) + 1)) != NULL) {
        memcpy(u->name, name, strlen(name) + 1);
        buffer_init(&u->replayed, SPOOL_REPLAYED_MAX);
        u->next = *first;
        *first = u;
    }
    return u;
}

/* With a full list the oldest IDs go. */
static void remember_replay(struct spool_user *u, const char *id)
{
    char word[1 + QUEUE_ID_SIZE];
    size_t n = (size_t)snprintf(word, sizeof(word), " %.31s", id);
    while (u->replayed.size + n > SPOOL_REPLAYED_MAX) {
        const uint8_t *second = memchr(u->replayed.data + 1, ' ', u->replayed.size - 1);
        buffer_consume(&u->replayed, (size_t)(second - u->replayed.data));
    }
    (void)buffer_append(&u->replayed, word, n);
}

static struct note *raise_note(struct shadow *x, const char *address, enum outcome outcome,
                               uint64_t at_ms)
{
    struct note *n = shadow_note(x, address, true);
    if (n == NULL || outcome < n->outcome || (outcome == n->outcome && outcome != OUTCOME_STORED)) {
        x->in_store |= n == NULL;
        return NULL;
    }
    n->outcome = (uint8_t)outcome;
    n->at_ms = at_ms;
    x->in_store |= outcome >= OUTCOME_MARKED && outcome != OUTCOME_SENT;
    return n;
}

/* ---- writing the notes ---- */

uint64_t spool_save_head(struct spool *s)
{
    const struct spool_head *h = &s->head;
    return state_file_add(
        &s->file, "head\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%d\t%s",
        h->id, h->partner_id, h->gap_ms, h->followed, h->obeyed, h->excused, h->position);
}

static void save_shadow(struct spool *s, const struct shadow *x)
{
    state_file_add(&s->file, "shadow\t%u\t%s\t%" PRIu64 "\t%u\t%u\t%u\t%" PRIu64 "\t%s", x->side,
                   x->id, x->since_ms, x->raw_size, x->flags, x->state, x->state_ms, x->successor);
}

static void save_note(struct spool *s, const struct shadow *x, const struct note *n)
{
    state_file_add(&s->file, "note\t%u\t%s\t%u\t%" PRIu64 "\t%s", x->side, x->id, n->outcome,
                   n->at_ms, n->address);
}

static void save_user(struct spool *s, const struct spool_user *u)
{
    state_file_add(&s->file, "user\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%s",
                   u->lost_ms, u->safe_ms, u->generation, u->changed_ms, u->name);
}

static void save_users(struct spool *s, const struct spool_user *u)
{
    for (; u != NULL; u = u->next) {
        const char *ids = (const char *)u->replayed.data;
        if (wall_ms() > u->changed_ms + SHADOW_TAKEN_MS) {
            continue;
        }
        save_user(s, u);
        for (size_t at = 0, end = 1; end <= u->replayed.size; end++) {
            if (end == u->replayed.size || ids[end] == ' ') {
                state_file_add(&s->file, "replayed\t%.*s\t%s", (int)(end - at - 1), ids + at + 1,
                               u->name);
                at = end;
            }
        }
    }
}

static void save_all(struct state_file *f)
{
    struct spool *s = container_of(f, struct spool, file);
    (void)spool_save_head(s);
    list_each(at, &s->all)
    {
        const struct shadow *x = container_of(at, struct shadow, link);
        save_shadow(s, x);
        for (const struct note *n = x->notes; n != NULL && n < x->notes + x->notes_n; n++) {
            save_note(s, x, n);
        }
    }
    for (size_t i = 0; i < USER_BUCKETS; i++) {
        save_users(s, s->users[i]);
    }
}

/* ---- changes ---- */

void spool_trace(struct spool *s, const struct shadow *x, enum trace_step step, const char *address,
                 const char *other)
{
    const struct feed_config *c = s->config;
    trace_add(&s->trace, x->side == SIDE_OWN ? c->store : c->copies[COPY_PARTNER].store, x->id,
              step, address, other);
}

static void has_changed(struct spool *s, struct shadow *x)
{
    x->judged = 0;
    if (x->side == SIDE_OWN && !list_linked(&x->untold)) {
        list_push_back(&s->untold, &x->untold);
    }
}

void spool_stored(struct spool *s, struct shadow *x, struct bytes packed, const char *message_id)
{
    s->free_bytes -= s->free_bytes < packed.size ? s->free_bytes : packed.size;
    set_size(s, x, (uint32_t)packed.size, spool_file_raw_size(packed));
    x->judged = 0;
    save_shadow(s, x);
    spool_trace(s, x, x->side == SIDE_OWN ? TRACE_ACCEPTED : TRACE_SHADOWED, "", message_id);
}

void spool_set_state(struct spool *s, struct shadow *x, enum shadow_state state, uint64_t at_ms)
{
    static const enum trace_step steps[SHADOW_STATES] = {[SHADOW_HELD] = TRACE_HELD,
                                                         [SHADOW_VANISHED] = TRACE_VANISHED,
                                                         [SHADOW_REQUEUED] = TRACE_HANDED,
                                                         [SHADOW_DELETED] = TRACE_REMOVED};
    if (state == x->state) {
        return;
    }
    x->state = state;
    x->state_ms = at_ms;
    x->flags &= ~(unsigned)(SHADOW_ALARMS | SHADOW_COPIED);
    x->flags = state == SHADOW_HELD    ? x->flags | SHADOW_WAS_HELD
               : state == SHADOW_WAITS ? x->flags & ~(unsigned)SHADOW_WAS_HELD
                                       : x->flags;
    s->sync_ms = state == SHADOW_HELD ? 0 : s->sync_ms;
    save_shadow(s, x);
    has_changed(s, x);
    if (steps[state] != 0) {
        spool_trace(s, x, steps[state], "", state == SHADOW_REQUEUED ? x->successor : "");
    }
}

void spool_note(struct spool *s, struct shadow *x, const char *address, enum outcome outcome,
                uint64_t at_ms, const char *other)
{
    static const enum trace_step steps[OUTCOMES] = {
        [OUTCOME_DEFERRED] = TRACE_DEFERRED, [OUTCOME_SENT] = TRACE_SENT,
        [OUTCOME_BOUNCED] = TRACE_HANDED,    [OUTCOME_STORED] = TRACE_DELIVERED,
        [OUTCOME_FOUND] = TRACE_FOUND,       [OUTCOME_REPLAYED] = TRACE_REPLAYED,
        [OUTCOME_MARKED] = TRACE_DELIVERED};
    struct note *n = raise_note(x, address, outcome, at_ms);
    if (n == NULL) {
        return;
    }
    n->told = false;
    save_note(s, x, n);
    has_changed(s, x);
    bool passed_on = outcome <= OUTCOME_SENT && other[0] != '\0';
    if (outcome == OUTCOME_REPLAYED && strcmp(other, OWNERLESS) == 0) {
        spool_trace(s, x, TRACE_HELD, address, "");
    } else if (address[0] != '\0' && steps[outcome] != 0) {
        spool_trace(s, x, passed_on ? TRACE_HANDED : steps[outcome], address, other);
    }
}

void spool_flag(struct spool *s, struct shadow *x, enum shadow_flag flag, bool on)
{
    if (((x->flags & flag) != 0) != on) {
        x->flags ^= flag;
        x->judged = 0;
        save_shadow(s, x);
    }
}

void spool_lose(struct spool *s, struct spool_user *u, uint64_t lost_ms, uint64_t safe_ms,
                uint64_t generation)
{
    u->changed_ms = s->lost_ms = wall_ms();
    u->lost_ms = lost_ms;
    u->safe_ms = safe_ms;
    u->generation = generation;
    s->version++;
    s->sync_ms = 0;
    save_user(s, u);
}

void spool_replayed(struct spool *s, const char *user, const char *id)
{
    struct spool_user *u = spool_user(s, user, true);
    if (u != NULL) {
        u->changed_ms = wall_ms();
        remember_replay(u, id);
        save_user(s, u);
        state_file_add(&s->file, "replayed\t%s\t%s", id, user);
    }
}

/* ---- room ---- */

enum status spool_room(const struct spool *s, uint64_t bytes)
{
    return s->disk_bytes + bytes <= s->config->spool_bytes_max && bytes <= s->free_bytes &&
                   s->n < SPOOL_SHADOWS_MAX
               ? OK
               : STATUS_NO_SPACE;
}

void spool_drop_file(struct spool *s, struct shadow *x)
{
    if (x->size > 0 && unlinkat(s->directory, spool_name(x).text, 0) == 0) {
        s->free_bytes += s->free_bytes > 0 ? on_disk(x->size) : 0;
    }
    set_size(s, x, 0, 0);
}

/* A tenth of the room stays ready for what comes before the next sweep. */
static bool is_tight(const struct spool *s)
{
    uint64_t ready = s->config->spool_bytes_max / 10;
    return s->disk_bytes + ready > s->config->spool_bytes_max ||
           s->free_bytes < s->disk_bytes / 10 || s->n > SPOOL_SHADOWS_MAX / 10 * 9;
}

static void measure_disk(struct spool *s)
{
    struct statvfs v;
    if (fstatvfs(s->directory, &v) == 0) {
        s->free_bytes =
            v.f_bavail > v.f_blocks / 10 ? (v.f_bavail - v.f_blocks / 10) * v.f_frsize : 0;
    }
}

static bool goes(const struct spool *s, enum shadow_fate fate)
{
    return fate != FATE_STAYS && (fate != FATE_MAY_GO || is_tight(s));
}

/* The accounts of a shadow are looked up only if its own time would change something. */
static bool sweep_one(struct spool *s, struct shadow *x, uint64_t now_ms)
{
    bool seems_copied = x->state == SHADOW_ENDED && x->in_store && x->state_ms < s->safe_ms &&
                        (x->flags & (SHADOW_COPIED | SHADOW_TAKEN)) == 0;
    if (!seems_copied && !goes(s, shadow_fate(x, x->state_ms, s->safe_ms, now_ms))) {
        return false;
    }
    uint64_t counted_ms = s->counted_ms(s, x);
    enum shadow_fate fate = shadow_fate(x, counted_ms, s->safe_ms, now_ms);
    if (seems_copied && counted_ms < s->safe_ms) {
        spool_flag(s, x, SHADOW_COPIED, true);
        if (counted_ms == x->state_ms) { /* an account that has left may have had no copy of it */
            spool_trace(s, x, TRACE_COPIED, "", "");
        }
    }
    if (!goes(s, fate)) {
        return false;
    }
    if (shadow_at_risk(x, s->safe_ms) && x->state_ms > s->evicted_ms) {
        s->evicted_ms = x->state_ms;
        s->head.gap_ms = x->state_ms > s->head.gap_ms ? x->state_ms : s->head.gap_ms;
        (void)spool_save_head(s);
    }
    spool_drop_file(s, x);
    if (fate == FATE_LOSES_FILE) {
        forget_notes(x);
    } else {
        state_file_add(&s->file, "gone\t%u\t%s", x->side, x->id);
        forget(s, x);
    }
    return true;
}

void spool_sweep(struct spool *s)
{
    uint64_t now_ms = wall_ms();
    unsigned removed = 0;
    measure_disk(s);
    list_each_safe(at, &s->all)
    {
        if (removed < REMOVALS_MAX) {
            removed += sweep_one(s, container_of(at, struct shadow, link), now_ms);
        }
    }
}

void spool_turn(struct spool *s, bool now)
{
    if (!s->file.writes && s->file.added > s->file.synced &&
        (now || uv_now(s->loop) >= s->sync_ms)) {
        s->sync_ms = uv_now(s->loop) + SPOOL_NOTES_MS;
        state_file_turn(&s->file, s->loop);
    }
}

/* ---- the start ---- */

static bool take_of_shadow(struct spool *s, char *const field[], const uint64_t v[], unsigned n)
{
    struct shadow *x = v[1] < SIDES ? find_or_add(s, (enum side)v[1], field[2]) : NULL;
    if (x != NULL && n == 9 && strcmp(field[0], "shadow") == 0 && v[6] < SHADOW_STATES) {
        x->since_ms = v[3];
        x->raw_size = (uint32_t)v[4]; /* take_file() counts it */
        x->flags = (unsigned)v[5];
        x->state = (enum shadow_state)v[6];
        x->state_ms = v[7];
        snprintf(x->successor, sizeof(x->successor), "%s", field[8]);
    } else if (x != NULL && n == 6 && strcmp(field[0], "note") == 0 && v[3] < OUTCOMES) {
        (void)raise_note(x, field[5], (enum outcome)v[3], v[4]);
    } else if (x != NULL && strcmp(field[0], "gone") == 0) {
        forget(s, x);
    } else {
        return false;
    }
    return true;
}

static bool take_line(struct state_file *f, char *line)
{
    struct spool *s = container_of(f, struct spool, file);
    char *field[FIELDS];
    uint64_t v[FIELDS];
    unsigned n = 0;
    struct spool_user *u;
    do {
        field[n] = strsep(&line, "\t");
        v[n] = strtoull(field[n], NULL, 10);
    } while (++n < FIELDS && line != NULL);
    if (n == 8 && strcmp(field[0], "head") == 0) {
        s->head = (struct spool_head){v[1], v[2], v[3], v[4], v[5], v[6] != 0, ""};
        snprintf(s->head.position, sizeof(s->head.position), "%s", field[7]);
    } else if (n == 6 && strcmp(field[0], "user") == 0 && (u = spool_user(s, field[5], true))) {
        u->lost_ms = v[1];
        u->safe_ms = v[2];
        u->generation = v[3];
        u->changed_ms = v[4];
        s->lost_ms = u->lost_ms > s->lost_ms ? u->lost_ms : s->lost_ms;
    } else if (n == 3 && strcmp(field[0], "replayed") == 0 && (u = spool_user(s, field[2], true))) {
        remember_replay(u, field[1]);
    } else {
        return n >= 3 && take_of_shadow(s, field, v, n);
    }
    return true;
}

static bool take_file(struct spool *s, const char *name)
{
    struct stat st;
    if (strstr(name, SPOOL_FILE_FRESH) != NULL) {
        (void)unlinkat(s->directory, name, 0);
    }
    for (enum side side = 0; side < SIDES; side++) {
        size_t n = strlen(prefixes[side]);
        if (strncmp(name, prefixes[side], n) == 0 && queue_id_valid(name + n)) {
            struct shadow *x = find_or_add(s, side, name + n);
            if (x == NULL || fstatat(s->directory, name, &st, 0) != 0) {
                return false;
            }
            uint32_t raw_size = x->raw_size != 0 ? x->raw_size : (uint32_t)st.st_size;
            x->raw_size = 0;
            set_size(s, x, (uint32_t)st.st_size, raw_size);
        }
    }
    return true;
}

static bool read_files(struct spool *s)
{
    DIR *d = fdopendir(openat(s->directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const struct dirent *entry;
    while (d != NULL && (errno = 0, entry = readdir(d)) != NULL && take_file(s, entry->d_name)) {
    }
    int why = errno;
    list_each(at, &s->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        x->raw_size = x->size > 0 ? x->raw_size : 0;
    }
    return d != NULL && closedir(d) == 0 && (errno = why) == 0;
}

enum status spool_open(struct spool *s, struct error *e)
{
    const struct feed_config *c = s->config;
    struct random r;
    list_init(&s->all);
    list_init(&s->untold);
    s->version = 1;
    bool made = mkdirat(c->state, "shadows", 0700) == 0 ? fsync(c->state) == 0 : errno == EEXIST;
    s->directory = made ? openat(c->state, "shadows", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    s->trace.directory = s->directory;
    s->file = (struct state_file){.directory = s->directory, .name = "notes", .add_all = save_all};
    enum status notes = state_file_read(&s->file, take_line);
    if (s->directory < 0 || !read_files(s)) {
        return error_set(e, status_from_errno(errno), "cannot read the spool %s/shadows: %s",
                         c->state_directory, strerror(errno));
    }
    if (notes != OK) {
        log_error("event=shadow.notes_lost why=\"%s\" then=\"a takeover may double mail\"",
                  status_text(notes));
    }
    if (notes != OK || s->head.position[0] == '\0') {
        s->head.gap_ms = wall_ms();
    }
    random_init_system(&r);
    s->head.id = s->head.id != 0 ? s->head.id : random_u64(&r) | 1;
    (void)spool_save_head(s);
    measure_disk(s);
    return OK;
}

void spool_deinit(struct spool *s)
{
    list_each_safe(at, &s->all)
    {
        forget(s, container_of(at, struct shadow, link));
    }
    for (size_t i = 0; i < USER_BUCKETS; i++) {
        for (struct spool_user *u; (u = s->users[i]) != NULL; free(u)) {
            s->users[i] = u->next;
            buffer_deinit(&u->replayed);
        }
    }
    trace_deinit(&s->trace);
    state_file_deinit(&s->file);
    if (s->directory >= 0) {
        close(s->directory);
    }
}
