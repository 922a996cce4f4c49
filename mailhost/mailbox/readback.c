/* batch_over() is the one place where a batch ends. */
#include "mailhost/mailbox/readback.h"

#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"

static void start_lanes(struct readback *r);

static uint64_t now_ms(const struct readback *r)
{
    return uv_now(r->world->loop);
}

/* ---- who has work ---- */

/* The pass goes on at this UID, or before. 0: it need not go on. */
static void want(struct readback_box *b, enum read_pass pass, uint32_t uid)
{
    uint32_t *at = &b->from_uid[pass];
    *at = uid != 0 && (*at == 0 || uid < *at) ? uid : *at;
}

/* The pause after a batch is its share of the interval. It follows the count of the store, which is
 * far too low until a feed that has just started has visited its users. A store may also shrink
 * below the size of the batch. */
static bool pause_is_over(const struct readback *r)
{
    uint64_t messages = r->messages > r->scrubbed_n ? r->messages : r->scrubbed_n;
    uint64_t share_ms = r->world->config->scrub_interval_ms / 2 * r->scrubbed_n / (messages + 1);
    return now_ms(r) >= r->scrub_at_ms + share_ms;
}

static bool may_scrub(const struct readback *r, const struct feed_user *u)
{
    return u->readback.hurries || (u == r->scrubbed && pause_is_over(r));
}

/* NULL: no mailbox has work for this pass. */
static struct feed_mailbox *find_work(struct feed_user *u, enum read_pass pass)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        if (u->mailboxes[i].present && u->mailboxes[i].readback.from_uid[pass] != 0) {
            return &u->mailboxes[i];
        }
    }
    return NULL;
}

static void enqueue(struct readback *r, struct feed_user *u)
{
    if (!u->readback.busy && !list_linked(&u->readback.due)) {
        list_push_back(&r->due, &u->readback.due);
    }
}

static void want_again(struct feed_user *u)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        struct readback_box *b = &u->mailboxes[i].readback;
        want(b, PASS_UNREAD, b->left_over);
        want(b, PASS_DAMAGED, b->damaged > 0);
    }
}

static void rest(struct readback *r, struct feed_user *u)
{
    struct readback_user *x = &u->readback;
    if (!list_linked(&x->resting)) {
        x->rest_until_ms =
            now_ms(r) + backoff_ms(READBACK_REST_MIN_MS, x->rests++, READBACK_REST_MAX_MS);
        list_push_back(&r->resting, &x->resting);
    }
}

/* The user has no work now. What is not settled is read again later. */
static void settle(struct readback *r, struct feed_user *u)
{
    uint64_t damaged = 0, left_over = 0;
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        damaged += u->mailboxes[i].present ? u->mailboxes[i].readback.damaged : 0;
        left_over += u->mailboxes[i].present && u->mailboxes[i].readback.left_over;
    }
    u->readback.hurries = false;
    if (damaged == 0 && u->loaded) {
        problem_clear(r->world->problems, PROBLEM_DAMAGED, u->name);
        buffer_deinit(&u->copy[COPY_PARTNER].unreadable);
    }
    if (damaged + left_over > 0) {
        rest(r, u);
    } else {
        u->readback.rests = 0;
        list_remove(&u->readback.resting);
    }
}

void readback_wake(struct readback *r, struct feed_user *u)
{
    if (r->open && !list_linked(&u->readback.in_turn)) {
        list_push_back(&r->in_turn, &u->readback.in_turn);
    }
    if (r->open) {
        enqueue(r, u);
        start_lanes(r);
    }
}

void readback_again(struct readback *r, struct feed_user *u)
{
    u->readback.rests = 0;
    list_remove(&u->readback.resting);
    want_again(u);
    readback_wake(r, u);
}

/* Returns whether a mailbox was last scrubbed before this time. */
static bool want_scrub(struct feed_user *u, uint64_t before_ms)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        struct readback_box *b = &u->mailboxes[i].readback;
        want(b, PASS_SCRUB, b->from_uid[PASS_SCRUB] == 0 && b->scrubbed_ms < before_ms);
    }
    return find_work(u, PASS_SCRUB) != NULL;
}

void readback_now(struct readback *r, struct feed_user *u, uint64_t before_ms)
{
    u->readback.hurries = u->readback.hurries || want_scrub(u, before_ms);
    readback_wake(r, u);
}

void readback_mailbox(struct readback *r, struct feed_user *u, const struct uuid *mailbox)
{
    struct feed_mailbox *m = feed_user_find(u, mailbox);
    if (m != NULL) {
        want(&m->readback, PASS_SCRUB, 1);
        u->readback.hurries = true;
        readback_wake(r, u);
    }
}

/* ---- the end of a batch ---- */

/* failure: NULL if the record has the batch. */
static void batch_over(struct readback_lane *l, const char *failure)
{
    struct readback *r = l->owner;
    struct feed_user *u = l->user;
    struct feed_mailbox *m = feed_user_find(u, &l->mailbox);
    l->user = NULL;
    u->readback.busy = false;
    u->readback.failures = failure != NULL ? u->readback.failures + 1 : 0;
    if (m != NULL) {
        want(&m->readback, l->pass, failure != NULL ? l->first_uid : l->next_uid);
        m->readback.scrub_ms = l->pass == PASS_SCRUB ? l->scrub_ms : m->readback.scrub_ms;
    }
    if (l->pass == PASS_SCRUB && u == r->scrubbed && r->wrong_n == 0) {
        r->scrub_at_ms = now_ms(r);
        r->scrubbed_n = l->listed_n;
    }
    if (!r->open) {
        return;
    }
    if (u == r->scrubbed && u->readback.failures >= READBACK_FAILURES_MAX) {
        r->scrubbed = NULL;
    }
    if (failure != NULL) {
        log_warn("event=readback.failed user=%s why=\"%s\"", u->name, failure);
        rest(r, u);
    } else {
        enqueue(r, u);
    }
}

static void say_damage(struct readback_lane *l, const Mq__ResultReport *answer)
{
    const struct feed_user *u = l->user;
    struct problem_facts facts = {.cause = answer->disputed ? CAUSE_PARTNER : CAUSE_NONE,
                                  .names = {l->reading.mailbox, l->reading.why},
                                  .numbers = {0, answer->damaged_uid}};
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        facts.numbers[0] += u->mailboxes[i].present ? u->mailboxes[i].readback.damaged : 0;
    }
    for (uint32_t i = l->reading.n; i > 0; i--) { /* the reason is that of the first one */
        if (!l->reading.messages[i - 1].readable) {
            facts.cause = CAUSE_UNREAD;
            facts.numbers[1] = l->reading.messages[i - 1].uid;
        }
    }
    if (problem_find(l->owner->world->problems, PROBLEM_DAMAGED, u->name) == NULL) {
        log_warn("event=readback.damaged user=%s mailbox=\"%s\" uid=%llu why=\"%s\"", u->name,
                 l->reading.mailbox, (unsigned long long)facts.numbers[1], l->reading.why);
    }
    problem_raise(l->owner->world->problems, PROBLEM_DAMAGED, u->name, clock_wall_ms(&clock_system),
                  &facts);
}

static void on_recorded(struct call *c)
{
    struct readback_lane *l = c->arg;
    struct feed_mailbox *m = feed_user_find(l->user, &l->mailbox);
    const Mq__ResultReport *answer =
        c->status == OK && c->result != NULL && c->result->body_case == MQ__RESULT__BODY_REPORT
            ? c->result->report
            : NULL;
    if (answer != NULL && m != NULL) {
        m->readback.damaged = answer->damaged;
        m->readback.scrubbed_ms = answer->scrubbed_ms;
        m->readback.left_over = answer->unread_uid != 0;
    }
    if (answer != NULL && answer->damaged_uid != 0) {
        say_damage(l, answer);
    }
    /* The record takes no empty mailbox with another UIDVALIDITY from a copy. dsync may give that
     * UIDVALIDITY to the home afterwards, and then the copy must report it again. */
    if (c->status == STATUS_NOT_FOUND && l->user->state == USER_IDLE) {
        feed_user_unload(l->user);
    }
    batch_over(l, answer != NULL ? NULL : status_text(c->status));
    start_lanes(l->owner);
}

/* ---- the steps of a batch ---- */

static bool is_paced(const struct readback_lane *l)
{
    return l->pass == PASS_SCRUB && l->user == l->owner->scrubbed && !l->user->readback.hurries;
}

static void compare_flags(struct readback_lane *l)
{
    struct readback *r = l->owner;
    bool repeated = uuid_equal(&r->wrong_in, &l->mailbox);
    r->wrong_in = (struct uuid){0};
    r->wrong_n = 0;
    for (uint32_t i = 0, k = 0; !repeated && !l->user->leads && i < l->listed_n; i++) {
        const struct read_message *read = &l->reading.messages[k];
        if (k < l->reading.n && read->uid == l->listed[i].uid) {
            r->wrong[r->wrong_n] = l->listed[i];
            r->wrong_n += read->readable && read->flags != l->listed[i].flags;
            k++;
        }
    }
    if (r->wrong_n > 0) {
        r->wrong_in = l->mailbox;
        r->scrub_at_ms = now_ms(r) + READBACK_FLAGS_MS;
        r->scrubbed_n = 0;
        l->next_uid = l->first_uid;
    }
}

static void record(struct readback_lane *l)
{
    Mq__MessageRead rows[READER_MESSAGES_MAX], *pointers[READER_MESSAGES_MAX];
    Mq__ReadBack body = MQ__READ_BACK__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    command.body_case = MQ__COMMAND__BODY_READ_BACK;
    command.read_back = &body;
    body.user = l->user->name;
    body.store = (char *)l->owner->world->config->store;
    body.mailbox = (ProtobufCBinaryData){sizeof(l->mailbox), l->mailbox.bytes};
    body.uidvalidity = l->uidvalidity;
    body.scrubbed_ms = l->pass == PASS_SCRUB && l->next_uid == 0 ? l->scrub_ms : 0;
    body.messages = pointers;
    for (; body.n_messages < l->reading.n; body.n_messages++) {
        struct read_message *x = &l->reading.messages[body.n_messages];
        Mq__MessageRead *row = pointers[body.n_messages] = &rows[body.n_messages];
        mq__message_read__init(row);
        row->uid = x->uid;
        row->hash = (ProtobufCBinaryData){x->readable ? sizeof(x->hash) : 0, x->hash};
    }
    l->call = (struct call){.user = l->user->name, .done = on_recorded, .arg = l};
    enum status s = call_start(&l->call, l->owner->world->uplink, &command.base);
    if (s != OK) {
        batch_over(l, status_text(s));
    }
}

/* Returns whether the list has grown. */
static bool note_unreadable(struct buffer *list, const struct deletion *d, bool readable)
{
    size_t at = 0;
    while (at < list->size && memcmp(list->data + at, d, sizeof(*d)) != 0) {
        at += sizeof(*d);
    }
    if (at < list->size && readable) {
        list->size -= sizeof(*d);
        memmove(list->data + at, list->data + list->size, sizeof(*d));
    }
    return at == list->size && !readable && at < READBACK_UNREADABLE_MAX * sizeof(*d) &&
           buffer_append(list, d, sizeof(*d)) == OK;
}

static void on_read(struct dsync *d)
{
    struct readback_lane *l = container_of(d, struct readback_lane, dovecot);
    bool found = false;
    if (d->end != DSYNC_OK || d->state.size != sizeof(l->reading)) {
        batch_over(l, d->task == DSYNC_FLAGS && d->end == DSYNC_OK ? NULL : d->why);
        return;
    }
    memcpy(&l->reading, d->state.data, sizeof(l->reading));
    /* A work folder gets the GUID of a mailbox before it takes its place, and that step may fail.
     * Its sound messages would make the repair believe that the mailbox has them. */
    if (strstr(l->reading.mailbox, WORK_FOLDER) != NULL) {
        batch_over(l, "a repair has not put the mailbox in its place yet");
        return;
    }
    for (const struct read_message *x = l->reading.messages; x < l->reading.messages + l->reading.n;
         x++) {
        found |=
            note_unreadable(&l->user->copy[COPY_PARTNER].unreadable,
                            &(struct deletion){.mailbox = l->mailbox, .uid = x->uid}, x->readable);
    }
    if (found) {
        l->owner->found(l->owner, l->user);
    }
    if (is_paced(l)) {
        compare_flags(l);
    }
    record(l);
}

/* Returns their sum, as struct read_message has it. */
static uint64_t flags_of(const Mq__Message *m, struct sentence *out_text)
{
    static const char *const names[] = {"\\Seen", "\\Answered", "\\Flagged", "\\Deleted",
                                        "\\Draft"};
    uint64_t sum = 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        if ((m->flags & (1u << i)) != 0) {
            sum += reader_flag(names[i], strlen(names[i]));
            sentence_add(out_text, "%s%s", out_text->used > 0 ? " " : "", names[i]);
        }
    }
    for (size_t i = 0; i < m->n_keywords; i++) {
        sum += reader_flag(m->keywords[i], strlen(m->keywords[i]));
        sentence_add(out_text, "%s%s", out_text->used > 0 ? " " : "", m->keywords[i]);
    }
    return sum;
}

static void take_rows(struct readback_lane *l, const Mq__QueryResult *page, struct uid_set *uids)
{
    uint64_t bytes = 0;
    size_t i = 0;
    char text[16];
    struct sentence unused;
    sentence_init(&unused, text, sizeof(text));
    for (; i < page->n_messages && i < READER_MESSAGES_MAX && bytes < READBACK_BYTES_MAX &&
           page->messages[i]->message != NULL;
         i++) {
        const Mq__Message *m = page->messages[i]->message;
        l->next_uid = m->uid + 1;
        if (user_record_has(page->messages[i], l->owner->world->config->store)) {
            l->listed[l->listed_n++] =
                (struct read_message){.uid = m->uid, .flags = flags_of(m, &unused)};
            bytes += m->size;
            (void)uid_set_add(uids, m->uid);
        }
    }
    l->next_uid = page->more || i < page->n_messages ? l->next_uid : 0;
}

/* One order takes the wrong messages that need the same flags. Returns whether it has begun. */
static bool correct_flags(struct readback_lane *l, const Mq__QueryResult *page)
{
    struct readback *r = l->owner;
    struct dsync_mailbox order = {.guid = l->mailbox};
    struct uid_set uids = {0};
    uint64_t chosen = 0;
    for (size_t i = 0; i < page->n_messages && page->messages[i]->message != NULL; i++) {
        const Mq__Message *m = page->messages[i]->message;
        char text[sizeof(order.name)];
        struct sentence s;
        sentence_init(&s, text, sizeof(text));
        uint64_t flags = flags_of(m, &s);
        for (struct read_message *x = r->wrong; x < r->wrong + r->wrong_n; x++) {
            if (x->uid == m->uid && x->flags == flags && !s.cut &&
                (uids.n == 0 || flags == chosen)) {
                chosen = flags;
                memcpy(order.name, text, strlen(text) + 1);
                (void)uid_set_add(&uids, m->uid);
                x->uid = 0;
            }
        }
    }
    if (uids.n == 0 ||
        dsync_start(&l->dovecot, DSYNC_FLAGS, l->user->name, &order, uids.text) != OK) {
        return false;
    }
    log_info("event=readback.flags_corrected user=%s uids=%.200s", l->user->name, uids.text);
    l->next_uid = l->first_uid;
    return true;
}

static void on_listed(struct call *c)
{
    struct readback_lane *l = c->arg;
    struct uid_set uids = {0};
    if (c->status != OK || !l->owner->open) {
        batch_over(l, status_text(c->status));
        return;
    }
    l->scrub_ms = l->first_uid == 1 ? c->rows->applied_ms : l->scrub_ms;
    if (is_paced(l) && uuid_equal(&l->owner->wrong_in, &l->mailbox) && !l->user->leads &&
        correct_flags(l, c->rows)) {
        return;
    }
    take_rows(l, c->rows, &uids);
    if (uids.n == 0) {
        record(l); /* its answer says what is left */
        return;
    }
    enum status s = dsync_start(&l->dovecot, DSYNC_READ, l->user->name,
                                &(struct dsync_mailbox){.guid = l->mailbox}, uids.text);
    if (s != OK) {
        batch_over(l, status_text(s));
    }
}

static void begin_batch(struct readback_lane *l, struct feed_user *u, struct feed_mailbox *m,
                        enum read_pass pass)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMessages body = MQ__QUERY_MESSAGES__INIT;
    char *store = (char *)l->owner->world->config->store;
    u->readback.busy = true;
    l->user = u;
    l->mailbox = m->guid;
    l->uidvalidity = m->cursor.uidvalidity;
    l->pass = pass;
    l->first_uid = m->readback.from_uid[pass];
    l->scrub_ms = m->readback.scrub_ms;
    l->next_uid = l->listed_n = l->reading.n = m->readback.from_uid[pass] = 0;
    query.body_case = MQ__QUERY__BODY_MESSAGES;
    query.messages = &body;
    body.user = u->name;
    body.mailbox = (ProtobufCBinaryData){sizeof(l->mailbox), l->mailbox.bytes};
    body.after_uid = l->first_uid - 1;
    body.limit = READER_MESSAGES_MAX;
    body.unread = pass == PASS_UNREAD ? store : body.unread;
    body.damaged = pass == PASS_DAMAGED ? store : body.damaged;
    l->call = (struct call){.user = u->name, .done = on_listed, .arg = l};
    enum status s = call_start(&l->call, l->owner->world->uplink, &query.base);
    if (s != OK) {
        batch_over(l, status_text(s));
    }
}

static void serve(struct readback_lane *l, struct feed_user *u)
{
    enum read_pass passes = may_scrub(l->owner, u) ? PASSES : PASS_SCRUB;
    for (enum read_pass pass = PASS_UNREAD; pass < passes; pass++) {
        struct feed_mailbox *m = find_work(u, pass);
        if (m != NULL) {
            begin_batch(l, u, m, pass);
            return;
        }
    }
    settle(l->owner, u);
}

static void start_lanes(struct readback *r)
{
    bool may = r->open && r->world->config->copies[COPY_PARTNER].store[0] != '\0' &&
               uplink_ready(r->world->uplink);
    for (struct readback_lane *l = r->lanes; may && l < r->lanes + READBACK_LANES; l++) {
        while (l->user == NULL && !list_empty(&r->due)) {
            serve(l, container_of(list_pop(&r->due), struct feed_user, readback.due));
        }
    }
}

/* ---- the owner ---- */

static void next_in_turn(struct readback *r)
{
    uint64_t wall_ms = clock_wall_ms(&clock_system),
             age_ms = r->world->config->scrub_interval_ms / 2;
    struct feed_user *u = r->scrubbed;
    if (u != NULL && !u->readback.busy && find_work(u, PASS_SCRUB) == NULL) {
        r->scrubbed = NULL;
    }
    for (unsigned i = 0; r->scrubbed == NULL && i < READBACK_TURNS_MAX && !list_empty(&r->in_turn);
         i++) {
        u = container_of(list_pop(&r->in_turn), struct feed_user, readback.in_turn);
        list_push_back(&r->in_turn, &u->readback.in_turn);
        r->wrong_n = 0;
        r->scrubbed = want_scrub(u, wall_ms > age_ms ? wall_ms - age_ms : 1) ? u : NULL;
    }
    if (r->scrubbed != NULL &&
        (r->scrubbed->readback.failures == 0 || !list_linked(&r->scrubbed->readback.resting))) {
        enqueue(r, r->scrubbed);
    }
}

void readback_tick(struct readback *r)
{
    if (!r->open) {
        return;
    }
    list_each_safe(n, &r->resting)
    {
        struct feed_user *u = container_of(n, struct feed_user, readback.resting);
        if (u->readback.rest_until_ms <= now_ms(r)) {
            list_remove(n);
            want_again(u);
            enqueue(r, u);
        }
    }
    if (pause_is_over(r)) {
        next_in_turn(r);
    }
    start_lanes(r);
}

void readback_start(struct readback *r)
{
    r->open = true;
    list_init(&r->due);
    list_init(&r->resting);
    list_init(&r->in_turn);
    for (struct readback_lane *l = r->lanes; l < r->lanes + READBACK_LANES; l++) {
        l->owner = r;
        l->dovecot.ended = on_read;
        dsync_init(&l->dovecot, r->world->loop, r->world->config);
    }
}

void readback_stop(struct readback *r)
{
    bool was_open = r->open;
    r->open = false;
    for (unsigned i = 0; was_open && i < READBACK_LANES; i++) {
        dsync_close(&r->lanes[i].dovecot, dsync_ignore);
    }
}
