/* Writes of a shard: from a request to an entry, and from the applied entry back to the request.
 *
 * shard_submit() copies the command into the open batch. The batch becomes an entry when it is
 * full, or when no part of the node's log is on its way to disk. So the next batch fills up while
 * one sync runs.
 *
 * Every replica applies the log in its order. So the log accepts only as much as can be applied in
 * a moment, in bytes and in cost. Other commands wait here, and clients take turns.
 *
 * Each submitted entry waits in a ring until apply returns its results. When the leadership ends,
 * requests in entries are *unknown*: they may still be applied. Requests in the open batch are
 * *refused*: they never left this node. */
#include <stdlib.h>

#include "base/must.h"
#include "raft/shard_internal.h"

void shard_writer_init(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    batch_builder_init(&w->builder);
    list_init(&w->open);
    list_init(&w->backlog);
    list_init(&w->applied);
    list_init(&w->finished);
    fair_init(&w->turns);
    w->entries = calloc(PENDING_ENTRIES_MAX, sizeof(*w->entries));
}

void shard_writer_deinit(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    batch_builder_deinit(&w->builder);
    free(w->entries);
    w->entries = NULL;
}

static void finish(struct shard *s, struct shard_submit *r, enum submit_outcome outcome,
                   enum status status)
{
    r->outcome = outcome;
    r->status = status;
    block_unref(r->kept);
    r->kept = NULL;
    list_remove(&r->link);
    list_push_back(&s->writer.finished, &r->link);
    s->dirty = true;
}

/* Each answer of apply passes here, also that to a command which a session has repeated. */
static void answer_applied(struct shard *s)
{
    struct list *applied = &s->writer.applied;
    if (list_empty(applied)) {
        return;
    }
    struct second_site second = shard_second_site(s);
    while (!list_empty(applied)) {
        struct shard_submit *r = container_of(applied->next, struct shard_submit, link);
        r->cross_site = r->index <= second.index;
        if (second.awaited && !r->cross_site) {
            return;
        }
        s->answered_index = r->index > s->answered_index ? r->index : s->answered_index;
        finish(s, r, SUBMIT_APPLIED, r->status);
    }
}

/* A client may have as many bytes waiting as are still free. So no client can take all the room. */
static bool has_allowance(const struct shard *s, const struct shard_submit *r)
{
    const struct shard_writer *w = &s->writer;
    const struct fair_item *first = fair_first(&w->turns, r->client);
    uint64_t waits = first != NULL ? first->client_bytes : 0;
    return w->log_load.bytes + w->backlog_bytes + waits + batch_item_size(r->command.size) <=
           s->host->o.pending_bytes_max;
}

static enum status admit(const struct shard *s, const struct shard_submit *r)
{
    if (!shard_active(s) || s->role != ENGINE_LEADER) {
        return s->leader != 0 ? STATUS_NOT_LEADER : STATUS_NO_LEADER;
    }
    if (shard_witness(s) || s->lost) {
        return STATUS_NOT_LEADER; /* it hands over at once */
    }
    if (r->command.size > COMMAND_BYTES_MAX) {
        return STATUS_TOO_BIG;
    }
    if (!has_allowance(s, r)) {
        return STATUS_OVERLOAD;
    }
    if (s->state == SHARD_STOPPED) {
        return STATUS_BUSY; /* it would never be applied here, and perhaps nowhere */
    }
    if (s->applier.paused_until_ms != 0 || s->applier.due.disk_low ||
        !log_has_room(s->host->log, batch_item_size(r->command.size))) {
        return STATUS_NO_SPACE;
    }
    return shard_protects(s) ? STATUS_UNPROTECTED : OK;
}

static void add_load(struct load *l, struct load more)
{
    l->bytes += more.bytes;
    l->cost += more.cost;
}

static void take_load(struct load *l, struct load less)
{
    l->bytes -= less.bytes;
    l->cost -= less.cost;
}

static struct pending_entry *pending_at(struct shard_writer *w, uint32_t i)
{
    return &w->entries[(w->entries_first + i) % PENDING_ENTRIES_MAX];
}

/* Drops the oldest entry, which is applied or no longer ours. The log has room again. */
static void drop_entry(struct shard_writer *w)
{
    take_load(&w->log_load, pending_at(w, 0)->load);
    w->entries_first = (w->entries_first + 1) % PENDING_ENTRIES_MAX;
    w->entries_n--;
}

static void remember_entry(struct shard *s, uint64_t index)
{
    struct shard_writer *w = &s->writer;
    struct pending_entry *p = pending_at(w, w->entries_n);
    w->entries_n++;
    p->index = index;
    p->load = w->open_load;
    w->open_load = (struct load){0, 0};
    list_init(&p->submits);
    list_splice(&p->submits, &w->open);
}

/* Makes the open batch the payload of entry `index`, and empties the builder. */
static enum status encode(struct shard *s, uint64_t index, struct block **out_payload)
{
    struct batch_builder *b = &s->writer.builder;
    const struct state_machine *m = &s->o.machine;
    struct batch_header header = {.shard = s->o.shard,
                                  .level = s->host->o.level,
                                  .epoch = s->o.epoch,
                                  .time_ms = shard_time_ms(s)};
    struct bytes batch;
    if (m->ops->seal == NULL) {
        return batch_builder_finish(b, &header, out_payload);
    }
    enum status status = batch_builder_close(b, &header, &batch);
    if (status == OK) {
        status = m->ops->seal(m->self, index, engine_term(s->engine), batch, out_payload);
    }
    if (status == OK) {
        batch_builder_clear(b);
    }
    return status;
}

/* Makes one entry of the open batch. False: the batch stays open (the window is full, a transfer
 * runs, or the time is not known). */
static bool close_batch(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    if (w->builder.count == 0) {
        return true;
    }
    uint64_t last = engine_last_index(s->engine);
    if (w->entries_n == PENDING_ENTRIES_MAX || last - s->commit >= 256 || shard_handing_over(s) ||
        s->muted || !shard_time_begin(s)) {
        return false;
    }
    uint64_t index = last + 1;
    struct block *block;
    if (encode(s, index, &block) != OK) {
        return false;
    }
    struct engine_entry entry = {
        .term = engine_term(s->engine), .type = ENTRY_COMMAND, .payload = block};
    remember_entry(s, index); /* before the step, which may end the leadership and all requests */
    enum status status = engine_submit(s->engine, host_now(s->host), &entry, 1);
    block_unref(block);
    if (status != OK) {
        shard_writer_lost(s); /* conservative: unknown */
    }
    shard_check_engine(s, status, "submit");
    return status == OK;
}

static bool log_can_take(const struct shard *s)
{
    return log_queued_bytes(s->host->log) == 0;
}

/* The log accepts as much as can be applied in a moment. An empty log accepts any command. */
static bool has_room(const struct shard *s, const struct shard_submit *r)
{
    const struct load *l = &s->writer.log_load;
    return l->bytes == 0 ||
           (l->cost + r->cost <= SHARD_COST_MAX &&
            l->bytes + batch_item_size(r->command.size) <= s->host->o.pending_bytes_max / 2);
}

/* Adds a command to the open batch. FULL: not possible now. */
static enum status add_to_batch(struct shard *s, struct shard_submit *r)
{
    struct shard_writer *w = &s->writer;
    struct batch_item item = {r->command, r->session, r->sequence, r->author};
    struct load load = {batch_item_size(r->command.size), r->cost};
    if (!has_room(s, r)) {
        return STATUS_FULL;
    }
    enum status status = batch_builder_add(&w->builder, &item);
    if (status == STATUS_FULL && close_batch(s) && s->role == ENGINE_LEADER) {
        status = batch_builder_add(&w->builder, &item);
    }
    if (status == OK) {
        r->ordinal = w->builder.count - 1;
        add_load(&w->open_load, load);
        add_load(&w->log_load, load);
    }
    return status;
}

static void wait_for_turn(struct shard *s, struct shard_submit *r)
{
    struct shard_writer *w = &s->writer;
    r->turn = (struct fair_item){
        .client = r->client, .cost = r->cost, .bytes = batch_item_size(r->command.size)};
    fair_add(&w->turns, &r->turn);
    w->backlog_bytes += r->turn.bytes;
    list_push_back(&w->backlog, &r->link);
}

static void leave_backlog(struct shard *s, struct shard_submit *r)
{
    fair_remove(&s->writer.turns, &r->turn);
    s->writer.backlog_bytes -= r->turn.bytes;
    list_remove(&r->link);
}

static void drop_backlog(struct shard *s, struct shard_submit *r, enum status why)
{
    leave_backlog(s, r);
    finish(s, r, SUBMIT_REFUSED, why);
}

static void drain_backlog(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    struct fair_item *next;
    while (s->role == ENGINE_LEADER && (next = fair_next(&w->turns)) != NULL) {
        struct shard_submit *r = container_of(next, struct shard_submit, turn);
        enum status status = add_to_batch(s, r);
        if (status == STATUS_FULL) {
            return;
        }
        if (status != OK) {
            drop_backlog(s, r, status);
            continue;
        }
        leave_backlog(s, r);
        list_push_back(&w->open, &r->link);
        block_unref(r->kept);
        r->kept = NULL;
    }
}

static void propose_tick(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    const struct sm_due *due = &s->applier.due;
    if (w->tick_pending || s->o.tick_command == NULL || due->due_ms == 0 || shard_witness(s) ||
        !shard_time_begin(s)) {
        return;
    }
    if (shard_time_ms(s) < due->due_ms || w->builder.count > 0 || s->applier.paused_until_ms != 0 ||
        due->disk_low || shard_protects(s) || !log_has_room(s->host->log, 4096)) {
        return; /* a pending batch carries the time as well; the next turn checks again */
    }
    struct batch_item item = {.command = {s->o.tick_command->data, s->o.tick_command->size}};
    if (batch_builder_add(&w->builder, &item) == OK) {
        w->tick_pending = true;
        w->tick_index = engine_last_index(s->engine) + 1;
        close_batch(s);
    }
}

void shard_writer_turn(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    if (s->role != ENGINE_LEADER) {
        return;
    }
    if (w->tick_pending && s->applier.visible >= w->tick_index) {
        w->tick_pending = false;
    }
    propose_tick(s);
    drain_backlog(s);
    if (w->builder.count > 0 && log_can_take(s)) {
        close_batch(s);
        drain_backlog(s);
    }
}

void shard_writer_tick(struct shard *s, uint64_t now_ms)
{
    struct shard_writer *w = &s->writer;
    list_each_safe(n, &w->open)
    {
        struct shard_submit *r = container_of(n, struct shard_submit, link);
        if (r->deadline_ms <= now_ms) {
            finish(s, r, SUBMIT_UNKNOWN, STATUS_TIMEOUT); /* its bytes are in the batch */
        }
    }
    list_each_safe(b, &w->backlog)
    {
        struct shard_submit *r = container_of(b, struct shard_submit, link);
        if (r->deadline_ms <= now_ms) {
            drop_backlog(s, r, STATUS_TIMEOUT); /* it never left */
        }
    }
    for (uint32_t i = 0; i < w->entries_n; i++) {
        list_each_safe(m, &pending_at(w, i)->submits)
        {
            struct shard_submit *r = container_of(m, struct shard_submit, link);
            if (r->deadline_ms <= now_ms) {
                finish(s, r, SUBMIT_UNKNOWN, STATUS_TIMEOUT);
            }
        }
    }
}

void shard_writer_lost(struct shard *s)
{
    struct shard_writer *w = &s->writer;
    while (w->entries_n > 0) {
        struct pending_entry *p = pending_at(w, 0);
        while (!list_empty(&p->submits)) {
            finish(s, container_of(p->submits.next, struct shard_submit, link), SUBMIT_UNKNOWN,
                   STATUS_UNKNOWN_OUTCOME);
        }
        drop_entry(w);
    }
    while (!list_empty(&w->open)) {
        finish(s, container_of(w->open.next, struct shard_submit, link), SUBMIT_REFUSED,
               STATUS_NOT_LEADER);
    }
    while (!list_empty(&w->backlog)) {
        drop_backlog(s, container_of(w->backlog.next, struct shard_submit, link),
                     STATUS_NOT_LEADER);
    }
    batch_builder_clear(&w->builder);
    take_load(&w->log_load, w->open_load);
    w->open_load = (struct load){0, 0};
    w->tick_pending = false;
}

static struct shard_submit *find_submit(struct pending_entry *p, uint32_t ordinal)
{
    list_each(n, &p->submits)
    {
        struct shard_submit *r = container_of(n, struct shard_submit, link);
        if (r->ordinal == ordinal) {
            return r;
        }
        if (r->ordinal > ordinal) {
            return NULL;
        }
    }
    return NULL;
}

/* Passes results to their requests. They come in the order of the log, so they belong to the first
 * entry of the ring. */
void shard_writer_results(struct shard *s, const struct sm_results *results, uint64_t applied)
{
    struct shard_writer *w = &s->writer;
    uint64_t term = s->engine != NULL ? engine_term(s->engine) : 0;
    for (uint32_t i = 0; i < results->count; i++) {
        struct sm_result *result = &results->items[i];
        struct pending_entry *p = w->entries_n > 0 ? pending_at(w, 0) : NULL;
        while (p != NULL && p->index < result->index) {
            must(list_empty(&p->submits));
            drop_entry(w);
            p = w->entries_n > 0 ? pending_at(w, 0) : NULL;
        }
        struct shard_submit *r =
            p != NULL && p->index == result->index ? find_submit(p, result->ordinal) : NULL;
        if (r == NULL) {
            block_unref(result->payload);
            continue;
        }
        r->index = result->index;
        r->term = term;
        r->result = result->payload;
        s->writes_total++;
        r->status = result->status;
        list_remove(&r->link);
        list_push_back(&w->applied, &r->link);
        s->dirty = true;
    }
    while (w->entries_n > 0 && pending_at(w, 0)->index <= applied) {
        struct pending_entry *p = pending_at(w, 0);
        while (!list_empty(&p->submits)) { /* apply gave no result for it */
            finish(s, container_of(p->submits.next, struct shard_submit, link), SUBMIT_UNKNOWN,
                   STATUS_UNKNOWN_OUTCOME);
        }
        drop_entry(w);
    }
}

void shard_writer_complete(struct shard *s)
{
    struct list done;
    list_init(&done);
    answer_applied(s);
    list_splice(&done, &s->writer.finished);
    for (struct list *n = list_pop(&done); n != NULL; n = list_pop(&done)) {
        struct shard_submit *r = container_of(n, struct shard_submit, link);
        r->done(r);
    }
}

void shard_submit(struct shard *s, struct shard_submit *r)
{
    struct shard_writer *w = &s->writer;
    r->index = 0;
    r->term = 0;
    r->result = NULL;
    r->cross_site = false;
    r->kept = NULL;
    r->link = (struct list){NULL, NULL};
    s->dirty = true;
    enum status status = admit(s, r);
    if (status != OK) {
        finish(s, r, SUBMIT_REFUSED, status);
        return;
    }
    status = list_empty(&w->backlog) ? add_to_batch(s, r) : STATUS_FULL;
    if (status == OK) {
        list_push_back(&w->open, &r->link);
        return;
    }
    if (status == STATUS_FULL && s->role != ENGINE_LEADER) { /* closing the batch ended it */
        status = STATUS_NOT_LEADER;
    } else if (status == STATUS_FULL) {
        r->kept = block_copy(r->command.data, r->command.size);
        status = r->kept != NULL ? OK : STATUS_NO_MEMORY;
    }
    if (status != OK) {
        finish(s, r, SUBMIT_REFUSED, status);
        return;
    }
    r->command.data = r->kept->data;
    wait_for_turn(s, r);
}
