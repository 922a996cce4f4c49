/* Each chunk of users goes through two listings. doveadm reads their names from a memory file,
 * which it opens as /dev/fd/3. */
#include "mailhost/mailbox/sweep.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/helper/stamp.h"
#include "mailhost/mailbox/stuck.h"
#include "mailhost/dovecot/doveadm.h"

static void chunk_next(struct sweep *s);
static void stamps_next(struct sweep *s);

void sweep_init(struct sweep *s, struct visit_world *world, struct roster *roster)
{
    s->world = world;
    s->roster = roster;
    s->step = SWEEP_IDLE;
    s->memory_file = -1;
    buffer_init(&s->users, SWEEP_FILE_MAX);
    buffer_init(&s->apart, SWEEP_FILE_MAX);
    buffer_init(&s->settings, DOVEADM_SETTINGS_BYTES_MAX);
    user_filter_init(&s->filter);
}

void sweep_deinit(struct sweep *s)
{
    buffer_deinit(&s->users);
    buffer_deinit(&s->apart);
    buffer_deinit(&s->settings);
    user_filter_deinit(&s->filter);
    if (s->world != NULL) { /* else the feed did not get that far */
        buffer_deinit(&s->world->session_settings);
    }
    listing_deinit(&s->listing);
}

static void finish(struct sweep *s, enum status status)
{
    s->step = SWEEP_IDLE;
    listing_deinit(&s->listing);
    buffer_clear(&s->users);
    s->done(s, status);
}

/* ---- users ---- */

static void name_refused(struct sweep *s, const char *name)
{
    if (s->names_refused++ == 0) { /* one line a sweep */
        log_warn("event=feed.user_refused user=\"%.255s\" why=\"doveadm cannot be asked for it\"",
                 name);
    }
    problem_raise(s->world->problems, PROBLEM_USER_NAME, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {name}, .numbers = {s->names_refused}});
}

static void user_add(struct sweep *s, const char *name)
{
    struct feed_user *u;
    if (!user_filter_follows(&s->filter, s->world->config, name)) {
        return;
    }
    if (!doveadm_user_valid(name)) {
        name_refused(s, name);
        return;
    }
    if (roster_get(s->roster, name, &u) != OK) {
        s->world->counters->users_refused++; /* the feed says how many, with the maximum */
        return;
    }
    if (u->seen == s->number) {
        return;
    }
    u->seen = s->number;
    u->unnamed = 0;
    s->users_seen++;
    if (u->unread_ms != 0 && u->unread_ms <= uv_now(s->world->loop) && u->state == USER_IDLE) {
        feed_user_unload(u);
    }
    /* A listing does not tell whether Dovecot knows a user without mail by now. */
    bool unknown = u->unknown > 0 && u->patient_until_ms <= uv_now(s->world->loop);
    char prefix[SETTING_ITEM_MAX];
    bool public = feed_config_public(s->world->config, name, prefix);     /* in no common listing */
    if (!u->loaded || u->apart || u->failures > 0 || unknown || public) { /* visited by itself */
        if (stuck_holder_ended(u)) {
            u->patient_until_ms = 0;
        }
        s->dirty(s, u);
    }
    u->stamp = 0;
    u->listed = public || u->slow ? s->number : 0; /* no listing shows that these are unchanged */
    if ((u->loaded || s->lists_all) && !u->slow &&
        buffer_append(u->apart ? &s->apart : &s->users, name, strlen(name) + 1) != OK) {
        s->world->counters->users_refused++;
    }
}

/* A line of the users file: blanks around the name do not count. A line that begins with '#' is a
 * comment. */
static void users_take_line(struct sweep *s, char *line)
{
    line += strspn(line, " \t");
    size_t n = strlen(line);
    while (n > 0 && strchr(" \t\r", line[n - 1]) != NULL) {
        n--;
    }
    line[n] = '\0';
    if (n > 0 && line[0] != '#') {
        user_add(s, line);
    }
}

/* A NUL would end the name, or the whole list. So it becomes another control character, and the
 * name is refused. */
static void replace_nuls(char *text, size_t n)
{
    for (char *at = text; (at = memchr(at, '\0', n - (size_t)(at - text))) != NULL;) {
        *at = '\1';
    }
}

static enum status users_read_file(struct sweep *s)
{
    const char *path = s->world->config->users_file;
    struct buffer text;
    buffer_init(&text, SWEEP_FILE_MAX);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enum status status = fd < 0 ? STATUS_NOT_FOUND : OK;
    ssize_t n = 1;
    while (status == OK && n > 0) {
        uint8_t *at;
        status = buffer_reserve(&text, 65536, &at);
        n = status == OK ? read(fd, at, 65535) : 0;
        status = n < 0 ? STATUS_IO : status;
        text.size += n > 0 ? (size_t)n : 0;
    }
    if (fd >= 0) {
        close(fd);
    }
    if (status == OK && text.size > 0) {
        replace_nuls((char *)text.data, text.size);
        text.data[text.size] = '\0'; /* room was left for it */
        char *rest = (char *)text.data, *line;
        while ((line = strsep(&rest, "\n")) != NULL) {
            users_take_line(s, line);
        }
    }
    buffer_deinit(&text);
    if (status != OK) {
        log_error("event=feed.users_file_unreadable path=%s why=\"%s\"", path, status_text(status));
    }
    return status;
}

static void take_namespaces(struct sweep *s)
{
    struct namespace_settings *old = &s->world->configured, *new = &s->namespaces;
    for (uint32_t i = 0; i < old->n; i++) {
        if (!namespace_settings_unlisted(new, old->items[i].prefix)) {
            problem_clear(s->world->problems, PROBLEM_NAMESPACE, old->items[i].prefix);
        }
    }
    for (uint32_t i = 0; i < new->n; i++) {
        if (namespace_settings_unlisted(new, new->items[i].prefix)) {
            problem_raise(s->world->problems, PROBLEM_NAMESPACE, new->items[i].prefix,
                          clock_wall_ms(&clock_system), &(struct problem_facts){0});
        }
    }
    *old = *new;
}

static void take_setting(struct sweep *s, const char *line)
{
    user_filter_setting(&s->filter, line);
    namespace_settings_take(&s->namespaces, line);
    if (s->step == SWEEP_SETTINGS && doveadm_setting(line, &s->settings) != OK) {
        child_kill(&s->child);
    }
}

static void take_line(struct sweep *s, char *line)
{
    if (s->step == SWEEP_USERS && line[0] != '\0') {
        user_add(s, line);
    } else if (s->step == SWEEP_SETTINGS) {
        take_setting(s, line);
    } else if (s->step == SWEEP_SECTIONS) {
        const char *setting = config_sections_take(&s->sections, line);
        if (setting != NULL) {
            take_setting(s, setting);
        }
    }
}

static void lines_output(struct child *c, const uint8_t *data, size_t size)
{
    struct sweep *s = c->arg;
    for (size_t i = 0; i < size; i++) {
        char x = data[i] == '\n' ? '\0' : data[i] == '\0' ? '\1' : (char)data[i];
        if (s->listing.line.size >= LISTING_LINE_MAX - 1 ||
            buffer_append(&s->listing.line, &x, 1) != OK) {
            s->listing.overlong = true;
            buffer_clear(&s->listing.line);
        }
        if (x == '\0') {
            if (!s->listing.overlong) {
                take_line(s, (char *)s->listing.line.data);
            } else if (s->step == SWEEP_USERS) {
                name_refused(s, "...");
            }
            s->listing.overlong = false;
            buffer_clear(&s->listing.line);
        }
    }
}

static void users_known(struct sweep *s)
{
    s->world->nobody_listed = s->users_seen == 0;
    stamps_next(s);
}

static void listings_start(struct sweep *s)
{
    s->users_at = s->chunk_from = 0;
    s->before_listings_us = s->cpu_us;
    s->apart_from = s->users.size;
    if (buffer_append(&s->users, s->apart.data, s->apart.size) != OK) {
        finish(s, STATUS_TOO_BIG);
        return;
    }
    chunk_next(s);
}

static void users_ended(struct child *c)
{
    struct sweep *s = c->arg;
    s->cpu_us += c->cpu_us;
    if (s->stopping) {
        finish(s, STATUS_CANCELED);
        return;
    }
    if (!child_succeeded(c)) {
        log_error(
            "event=feed.iterate_failed exit=%lld signal=%d timed_out=%d error=\"%s\" hint=\"a "
            "userdb that cannot iterate needs users_file\"",
            (long long)c->exit_status, c->signal, c->timed_out, c->error);
        s->cause = CAUSE_NO_LIST;
        finish(s, c->unreachable || c->timed_out ? STATUS_UNREACHABLE : STATUS_IO);
        return;
    }
    s->answered = true;
    users_known(s);
}

/* ---- stamps ---- */

/* Drops the users of the chunk who need no listing. stamps: NULL if there are none. */
static void take_stamps(struct sweep *s, const struct stamps *stamps)
{
    for (size_t at = s->chunk_from, i = 0, size; at < s->users_at; at += size, i++) {
        const char *name = (const char *)s->users.data + at;
        struct feed_user *u = roster_find(s->roster, name);
        bool in_turn = s->stamped_n++ - s->turn_at < SWEEP_IN_TURN;
        size = strlen(name) + 1;
        u->stamp = stamps != NULL ? stamps->users[i] : 0;
        if (in_turn || u->stamp == 0 || u->stamp != u->clean_stamp || u->pending_since_ms != 0) {
            memmove(s->users.data + s->kept, name, size);
            s->kept += size;
            s->kept_n++;
            s->changed_n += u->stamp != 0 && u->stamp != u->clean_stamp;
        }
    }
    s->chunk_from = s->users_at;
}

static void on_stamps(struct dsync *d)
{
    struct sweep *s = d->arg;
    const struct stamps *stamps = (const void *)d->state.data;
    if (s->stopping) {
        finish(s, STATUS_CANCELED);
        return;
    }
    if (d->end != DSYNC_OK || d->state.size != sizeof(*stamps)) {
        s->users_at = s->users.size; /* all the others are listed */
        stamps = NULL;
    }
    s->cpu_us += stamps != NULL ? stamps->cpu_us : 0;
    take_stamps(s, stamps);
    stamps_next(s);
}

static enum status ask_stamps(struct sweep *s)
{
    struct buffer text = {0};
    enum status status = OK;
    const char *first = (const char *)s->users.data + s->users_at;
    for (unsigned i = 0; status == OK && i < STAMP_USERS_MAX && s->users_at < s->users.size; i++) {
        struct feed_user *u = roster_find(s->roster, (const char *)s->users.data + s->users_at);
        uint32_t folders = 0;
        for (uint32_t k = 0; k < u->mailboxes_n; k++) {
            folders += u->mailboxes[k].present;
        }
        status = stamp_ask(&text, u->name, folders, u->stamp_misled);
        u->stamp_misled = false;
        s->users_at += strlen(u->name) + 1;
    }
    s->stamper->ended = on_stamps;
    s->stamper->arg = s;
    status = status == OK ? buffer_append(&text, "", 1) : status;
    status = status == OK ? dsync_start(s->stamper, DSYNC_STAMPS, first, NULL, (char *)text.data)
                          : status;
    buffer_deinit(&text);
    return status;
}

static void stamps_next(struct sweep *s)
{
    s->step = SWEEP_STAMPS;
    bool pays = s->stamper != NULL && s->users_seen > SWEEP_IN_TURN &&
                s->world->config->names.separator != '\0';
    if (pays && s->users_at < s->users.size && ask_stamps(s) == OK) {
        return;
    }
    s->users_at = s->users.size;
    take_stamps(s, NULL);
    s->users.size = s->kept;
    if (s->turn_at < s->stamped_n) {
        s->turn_at += SWEEP_IN_TURN;
    }
    if (s->turn_at >= s->stamped_n && s->started_ms >= s->round_ms + SWEEP_ROUND_MS) {
        s->turn_at = 0;
        s->round_ms = s->started_ms;
    }
    listings_start(s);
}

/* The stamp is older than the listing, so any later change gives another one. */
static void keep_stamp(struct sweep *s, struct feed_user *u)
{
    if (s->whole) {
        bool clean = u->loaded && u->pending_since_ms == 0 && u->state == USER_IDLE;
        u->stamp_misled = !clean && u->stamp != 0 && u->stamp == u->clean_stamp;
        u->clean_stamp = clean ? u->stamp : 0;
    }
}

/* ---- chunks ---- */

static enum status chunk_file(struct sweep *s)
{
    s->memory_file = memfd_create("users", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (s->memory_file < 0) {
        return status_from_errno(ENOMEM);
    }
    size_t at = s->chunk_from, end = at < s->apart_from ? s->apart_from : s->users.size;
    s->chunk_n = 0;
    while (at < end && s->chunk_n < SWEEP_USERS_MAX) {
        const char *name = (const char *)s->users.data + at;
        size_t n = strlen(name);
        char line[USER_NAME_MAX + 2];
        memcpy(line, name, n);
        line[n] = '\n';
        if (write(s->memory_file, line, n + 1) != (ssize_t)(n + 1)) {
            return STATUS_IO;
        }
        s->chunk_n++;
        at += n + 1;
    }
    s->users_at = at;
    return OK;
}

static void each_of_chunk(struct sweep *s, void (*each)(struct sweep *s, struct feed_user *u))
{
    for (size_t at = s->chunk_from; at < s->users_at;) {
        const char *name = (const char *)s->users.data + at;
        struct feed_user *u = roster_find(s->roster, name);
        at += strlen(name) + 1;
        if (u != NULL) {
            each(s, u);
        }
    }
}

static void make_dirty(struct sweep *s, struct feed_user *u)
{
    s->dirty(s, u);
}

static void make_slow(struct sweep *s, struct feed_user *u)
{
    (void)s;
    u->slow = true;
}

/* Has this sweep seen it, or one that began later? */
static bool seen_since(const struct sweep *s, uint32_t seen)
{
    return (int32_t)(seen - s->number) >= 0;
}

static void compare_seen(struct sweep *s, struct feed_user *u)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        if (u->mailboxes[i].present && !seen_since(s, u->mailboxes[i].seen)) {
            s->dirty(s, u);
            return;
        }
    }
}

static void compare_subscribed(struct sweep *s, struct feed_user *u)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        const struct feed_mailbox *m = &u->mailboxes[i];
        if (m->present && m->subscribed != seen_since(s, m->subscribed_seen)) {
            u->subscriptions_changed = u->quick = true;
            s->dirty(s, u);
            return;
        }
    }
}

static void on_status_row(void *arg, const struct listing_row *row)
{
    struct sweep *s = arg;
    struct feed_user *u = roster_find(s->roster, row->user);
    if (u != NULL && u->unknown > 0) {
        u->patient_until_ms = 0; /* Dovecot knows this user now */
    }
    if (u == NULL || !visit_maybe_own(s->world, u, row->name)) {
        return;
    }
    if (s->whole) {
        uint64_t numbers[] = {row->uidvalidity, row->uidnext, row->highestmodseq, row->messages};
        u->listed += hash_bytes(feed_name_hash(row->name), numbers, sizeof(numbers));
    }
    if (!u->loaded) {
        return;
    }
    if ((row->has & LISTING_HAS_STATUS) != LISTING_HAS_STATUS) {
        s->dirty(s, u);
        return;
    }
    struct feed_mailbox *m = feed_user_find(u, &row->guid);
    char name[MAILBOX_NAME_MAX + 1];
    memcpy(name, row->name, sizeof(name));
    mailbox_name_swap_separator(name, s->world->separator);
    if (m != NULL && m->twin_hash != 0 && m->twin_hash == feed_name_hash(name)) {
        return;
    }
    if (m != NULL) {
        m->seen = s->world->looks;
        u->patient_until_ms = m->missed ? 0 : u->patient_until_ms;
    }
    if (m == NULL || m->missed || roster_differs(m, row, feed_name_hash(name))) {
        u->quick |= m != NULL && m->present && !m->missed; /* a missed mailbox needs a full visit */
        s->dirty(s, u);
    }
}

static void on_subscription_row(void *arg, const struct listing_row *row)
{
    struct sweep *s = arg;
    struct feed_user *u = roster_find(s->roster, row->user);
    char name[MAILBOX_NAME_MAX + 1];
    memcpy(name, row->name, sizeof(name));
    mailbox_name_swap_separator(name, s->world->separator);
    uint64_t hash = feed_name_hash(name);
    for (uint32_t i = 0; u != NULL && i < u->mailboxes_n; i++) {
        if (u->mailboxes[i].name_hash == hash) {
            u->mailboxes[i].subscribed_seen = s->world->looks;
        }
    }
}

/* ---- listings ---- */

static void on_output(struct child *c, const uint8_t *data, size_t size)
{
    struct sweep *s = c->arg;
    if (listing_input(&s->listing, data, size) != OK) {
        child_kill(c);
    }
}

static void count_idle(struct sweep *s, struct feed_user *u)
{
    s->idle_n += u->state == USER_IDLE;
}

/* A visit reads subscriptions too, unless it is a quick one. */
static bool somebody_stays_unvisited(struct sweep *s)
{
    s->idle_n = 0;
    each_of_chunk(s, count_idle);
    return s->idle_n > 0;
}

static void start_listing(struct sweep *s, enum sweep_step step);

static void on_ended(struct child *c)
{
    struct sweep *s = c->arg;
    s->cpu_us += c->cpu_us;
    close(s->memory_file);
    s->memory_file = -1;
    listing_end(&s->listing);
    if (s->stopping) {
        finish(s, STATUS_CANCELED);
        return;
    }
    if (c->unreachable) {
        finish(s, STATUS_UNREACHABLE);
        return;
    }
    bool whole = doveadm_listing_whole(c) && s->listing.bad == 0;
    s->answered = s->answered || whole;
    if (s->chunk_from >= s->apart_from) {
        if (c->timed_out) {
            each_of_chunk(s, make_slow); /* until their own visits show which one is slow */
        }
    } else if (!whole) {
        log_warn(
            "event=feed.sweep_listing_failed users=%u timed_out=%d exit=%lld signal=%d bad_rows=%u "
            "error=\"%s\" then=\"each is visited\"",
            s->chunk_n, c->timed_out, (long long)c->exit_status, c->signal, s->listing.bad,
            c->error);
        each_of_chunk(s, make_dirty);
    } else if (s->step == SWEEP_STATUS) {
        each_of_chunk(s, compare_seen);
        if (s->world->quick || somebody_stays_unvisited(s)) {
            start_listing(s, SWEEP_SUBSCRIPTIONS);
            return;
        }
    } else {
        each_of_chunk(s, compare_subscribed);
        each_of_chunk(s, keep_stamp);
    }
    s->chunk_from = s->users_at;
    chunk_next(s);
}

static void start_listing(struct sweep *s, enum sweep_step step)
{
    bool status_step = step == SWEEP_STATUS;
    s->step = step;
    listing_deinit(&s->listing);
    listing_init(&s->listing, status_step ? on_status_row : on_subscription_row, s);
    enum status status = chunk_file(s);
    s->child.output = on_output;
    s->child.ended = on_ended;
    s->child.arg = s;
    if (status == OK) {
        status = doveadm_start(&s->child, s->world->loop, s->world->config,
                               status_step ? DOVEADM_STATUS_ALL : DOVEADM_SUBSCRIBED, NULL,
                               s->memory_file);
    }
    if (status != OK) {
        if (s->memory_file >= 0) {
            close(s->memory_file);
            s->memory_file = -1;
        }
        log_error("event=feed.sweep_failed why=\"%s\"", status_text(status));
        finish(s, status);
    }
}

static void chunk_next(struct sweep *s)
{
    if (s->stopping) {
        finish(s, STATUS_CANCELED);
    } else if (s->chunk_from >= s->users.size) {
        finish(s, OK);
    } else {
        start_listing(s, SWEEP_STATUS);
    }
}

static void users_start(struct sweep *s)
{
    s->step = SWEEP_USERS;
    if (!s->world->config->iterate) {
        enum status status = users_read_file(s);
        if (status != OK) {
            finish(s, status);
        } else {
            users_known(s);
        }
        return;
    }
    s->child.ended = users_ended;
    enum status status =
        doveadm_start(&s->child, s->world->loop, s->world->config, DOVEADM_USERS, NULL, -1);
    if (status != OK) {
        finish(s, status);
    }
}

static void settings_start(struct sweep *s, enum sweep_step step);

static void settings_ended(struct child *c)
{
    struct sweep *s = c->arg;
    s->cpu_us += c->cpu_us;
    if (s->stopping) {
        finish(s, STATUS_CANCELED);
        return;
    }
    if (s->step == SWEEP_SETTINGS && doveadm_prints_sections(c)) {
        s->sections = (struct config_sections){0};
        settings_start(s, SWEEP_SECTIONS);
        return;
    }
    if (!child_succeeded(c)) {
        log_error(
            "event=feed.config_failed exit=%lld signal=%d timed_out=%d error=\"%s\" then=\"nobody "
            "is visited until one sweep has read Dovecot's autoexpunge settings\"",
            (long long)c->exit_status, c->signal, c->timed_out, c->error);
        finish(s, STATUS_IO);
        return;
    }
    struct buffer old = s->world->session_settings;
    s->world->session_settings = s->settings;
    s->settings = old;
    take_namespaces(s);
    user_filter_ready(&s->filter, s->world->config, "/etc/passwd");
    users_start(s);
}

static void settings_start(struct sweep *s, enum sweep_step step)
{
    s->step = step;
    s->child.ended = settings_ended;
    s->child.arg = s;
    enum status status =
        doveadm_start(&s->child, s->world->loop, s->world->config,
                      step == SWEEP_SETTINGS ? DOVEADM_CONFIG : DOVEADM_SETTINGS, NULL, -1);
    if (status != OK) {
        finish(s, status);
    }
}

static void begin(struct sweep *s)
{
    must(s->step == SWEEP_IDLE);
    s->world->looks = s->world->looks + 1 == 0 ? 1 : s->world->looks + 1;
    s->number = s->world->looks;
    s->started_ms = uv_now(s->world->loop);
    s->cpu_us = 0;
    s->answered = false;
    s->cause = CAUSE_NONE;
    s->users_at = s->chunk_from = 0;
}

enum status sweep_add(struct sweep *s, const struct feed_user *u)
{
    must(s->step == SWEEP_IDLE);
    return buffer_append(&s->users, u->name, strlen(u->name) + 1);
}

void sweep_look(struct sweep *s)
{
    begin(s);
    s->apart_from = s->users.size;
    chunk_next(s);
}

void sweep_start(struct sweep *s)
{
    begin(s);
    s->whole = true;
    s->users_seen = 0;
    s->stamped_n = s->kept_n = s->changed_n = 0;
    s->kept = s->before_listings_us = 0;
    s->names_refused = 0;
    buffer_clear(&s->users);
    buffer_clear(&s->apart);
    buffer_clear(&s->settings);
    user_filter_begin(&s->filter);
    s->namespaces.n = 0;
    s->world->counters->sweeps++;
    listing_deinit(&s->listing);
    listing_init(&s->listing, on_status_row, s);
    s->child.output = lines_output;
    settings_start(s, SWEEP_SETTINGS);
}

uint64_t sweep_vain_us(const struct sweep *s)
{
    return s->cpu_us -
           (s->changed_n > 0 ? (s->cpu_us - s->before_listings_us) * s->changed_n / s->kept_n : 0);
}

void sweep_stop(struct sweep *s)
{
    if (s->step != SWEEP_IDLE) {
        s->stopping = true;
        child_kill(&s->child);
    }
    if (s->step == SWEEP_STAMPS) {
        dsync_cancel(s->stamper);
    }
}
