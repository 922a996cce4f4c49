/* What one of five replicas tells the others is a promise: a vote, what it has stored, a confirmed
 * read, an answered write. Each must hold
 * when power fails or the lead changes in the next moment. A disk that hangs and packets that a
 * test makes hold that moment open. */
#define NODES 5
#include "tests/unit/raft/host_world.h"

#include "proto/peer.pb-c.h"
#include "raft/message.h"

static struct shard *shard_of(uint32_t node)
{
    return host_find_shard(nodes[node].host, SHARD);
}

static uint64_t term_of(uint32_t node)
{
    return engine_term(shard_of(node)->engine);
}

static void lose_packets(void)
{
    for (struct list *l = list_pop(&network); l != NULL; l = list_pop(&network)) {
        struct packet *p = container_of(l, struct packet, link);
        block_unref(p->frame);
        free(p);
    }
}

/* `to` gets it from the node `from`, in the epoch of the shard. */
static void tell(uint32_t from, uint32_t to, struct engine_message *m)
{
    struct message_envelope env = {
        .shard = SHARD, .epoch = {1, 42, 0}, .from = 100 + from, .to = 100 + to};
    m->from = env.from;
    m->to = env.to;
    struct block *b;
    CHECK_EQ(message_encode(&env, m, &b), OK);
    struct frame f = frame_of(b);
    host_receive(nodes[to].host, from, &f);
    host_turn(nodes[to].host);
    block_unref(b);
}

/* Asks for a real vote, also from who has a leader. */
static void ask_vote(uint32_t from, uint32_t to, uint64_t term, uint64_t last_index)
{
    struct engine_message m = {.kind = MESSAGE_VOTE, .term = term, .version = 2};
    m.vote.candidate = 100 + from;
    m.vote.last_index = last_index;
    m.vote.last_term = last_index == 0 ? 0 : term;
    m.vote.disrupt_leader = true;
    tell(from, to, &m);
}

static int votes_on_their_way(uint32_t from)
{
    int n = 0;
    list_each(l, &network)
    {
        struct packet *p = container_of(l, struct packet, link);
        struct frame f = frame_of(p->frame);
        struct message_envelope env;
        struct message_in in;
        if (p->from == from && f.kind == FRAME_RAFT && message_decode(&f, &env, &in) == OK) {
            n += in.message.kind == MESSAGE_VOTE_RESULT && in.message.vote_result.granted;
            message_in_deinit(&in);
        }
    }
    return n;
}

static void a_vote_is_told_when_it_is_on_disk_also_in_a_term_that_is_known(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t voter = leader() % NODES + 1, candidate = voter % NODES + 1;
    uint64_t term = term_of(voter) + 1;
    ask_vote(candidate, voter, term, 0); /* its log is too old: refused, and the term is known */
    work(&nodes[voter]);
    host_turn(nodes[voter].host);
    CHECK_EQ(term_of(voter), term);
    CHECK_EQ(votes_on_their_way(voter), 0);
    lose_packets();
    nodes[voter].hung = 1u << LANE_LOG;
    ask_vote(candidate, voter, term, 1000);
    work(&nodes[voter]);
    host_turn(nodes[voter].host);
    CHECK_EQ(shard_of(voter)->log_state.vote, 100 + candidate);
    CHECK_EQ(votes_on_their_way(voter), 0);
    nodes[voter].hung = 0;
    work(&nodes[voter]);
    host_turn(nodes[voter].host);
    CHECK_EQ(votes_on_their_way(voter), 1);
    end();
}

/* Right after a start the library knows only the last checkpoint that its log names, and the db
 * may have a newer one. */
static void no_leader_replaces_what_is_applied(void)
{
    begin();
    write_some(20);
    run(100);
    uint32_t victim = leader() % NODES + 1, liar = victim % NODES + 1;
    struct toy *t = &nodes[victim].toy;
    stop(victim);
    t->durable.index = t->position.index;
    t->durable.term = t->position.term;
    t->durable_sum = t->sum;
    start(victim);
    while (shard_of(victim)->engine == NULL) {
        lose_packets();
        step();
    }
    lose_packets();
    struct shard *s = shard_of(victim);
    uint64_t last = log_last_index(s->host->log, SHARD), term = term_of(victim);
    CHECK(s->applier.applied > engine_commit(s->engine));
    struct engine_entry other = {.term = term + 1, .type = ENTRY_BARRIER};
    struct engine_message m = {.kind = MESSAGE_APPEND, .term = term + 1, .version = 2};
    m.append.entries = &other;
    m.append.n = 1;
    m.append.prev_index = s->applier.applied - 2;
    m.append.prev_term = log_entry_find(s->host->log, SHARD, m.append.prev_index)->term;
    tell(liar, victim, &m);
    CHECK_EQ(log_last_index(s->host->log, SHARD), last);
    CHECK_EQ(term_of(victim), term);
    write_some(3);
    check_equal();
    end();
}

/* Runs the oldest job of the log, and none after it. */
static void finish_one_sync(struct world_node *n)
{
    list_each_safe(l, &n->executor.queue)
    {
        struct job *j = container_of(l, struct job, link);
        if (j->lane == LANE_LOG) {
            list_remove(l);
            j->work(j);
            j->done(j);
            return;
        }
    }
    CHECK(false);
}

static void only_what_one_sync_wrote_counts_as_stored(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t follower = leader() % NODES + 1;
    struct shard *s = shard_of(follower);
    uint64_t before = s->stored;
    CHECK_EQ(before, log_last_index(host_log(nodes[follower].host), SHARD));
    nodes[follower].hung = 1u << LANE_LOG;
    write_some(1); /* its sync begins */
    run(5);
    write_some(2); /* they wait for the next one */
    run(5);
    CHECK_EQ(log_last_index(host_log(nodes[follower].host), SHARD), before + 3);
    host_turn(nodes[follower].host);
    CHECK_EQ(s->stored, before);
    CHECK_EQ(engine_last_stored(s->engine), before);
    CHECK(s->commit > before); /* and yet nothing is applied before it is stored */
    CHECK_EQ(nodes[follower].toy.position.index, before);
    finish_one_sync(&nodes[follower]);
    host_turn(nodes[follower].host);
    CHECK_EQ(s->stored, before + 1);
    CHECK_EQ(engine_last_stored(s->engine), before + 1);
    nodes[follower].hung = 0;
    run(20);
    CHECK_EQ(engine_last_stored(s->engine), before + 3);
    end();
}

/* A newer leader replaces an entry by another one of the same index: only the disk knows the old
 * one. */
static void an_entry_that_replaces_a_stored_one_is_not_stored(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t follower = leader() % NODES + 1, from = follower % NODES + 1;
    struct shard *s = shard_of(follower);
    uint64_t last = s->stored, term = term_of(follower);
    const struct log_entry *before = log_entry_find(host_log(nodes[follower].host), SHARD, last);
    struct engine_entry entry = {.term = term, .type = ENTRY_BARRIER};
    struct engine_message m = {.kind = MESSAGE_APPEND, .term = term + 1};
    m.append.prev_index = last;
    m.append.prev_term = before->term;
    m.append.commit = last;
    m.append.n = 1;
    m.append.entries = &entry;
    tell(from, follower, &m); /* not committed */
    work(&nodes[follower]);
    host_turn(nodes[follower].host);
    CHECK_EQ(s->stored, last + 1);
    nodes[follower].hung = 1u << LANE_LOG;
    entry.term = m.term = term + 2;
    tell(follower % NODES + 2 > NODES ? 1 : follower % NODES + 2, follower, &m);
    CHECK_EQ(log_entry_find(host_log(nodes[follower].host), SHARD, last + 1)->term, term + 2);
    CHECK_EQ(s->stored, last);
    nodes[follower].hung = 0;
    work(&nodes[follower]);
    host_turn(nodes[follower].host);
    CHECK_EQ(s->stored, last + 1);
    end();
}

static struct shard_submit submit_of(uint8_t command[20], uint64_t deadline_ms)
{
    return (struct shard_submit){
        .command = {command, 20}, .deadline_ms = deadline_ms, .done = on_submit};
}

static void a_write_that_followers_have_is_unknown_when_the_lead_ends(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader();
    uint8_t command[20] = {9};
    struct shard_submit r = submit_of(command, UINT64_MAX);
    nodes[l].hung = 1u << LANE_LOG;
    answered = 0;
    shard_submit(shard_of(l), &r);
    host_turn(nodes[l].host);
    CHECK(!list_empty(&network)); /* it is under way, and not on the leader's disk */
    CHECK(shard_of(l)->stored < engine_last_index(shard_of(l)->engine));
    CHECK_EQ(answered, 0);
    ask_vote(l % NODES + 1, l, term_of(l) + 1, 0);
    CHECK(!shard_is_leader(shard_of(l)));
    CHECK_EQ(answered, 1);
    CHECK_EQ(r.outcome, SUBMIT_UNKNOWN);
    nodes[l].hung = 0;
    end();
}

/* It is in the batch and goes with the next entry. */
static void a_write_whose_time_is_over_in_an_open_batch_is_unknown(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader();
    uint64_t applied = nodes[l].toy.position.index;
    uint8_t command[20] = {9};
    struct shard_submit first = submit_of(command, UINT64_MAX);
    struct shard_submit second = submit_of(command, now_ms + 10);
    nodes[l].hung = 1u << LANE_LOG;
    answered = 0;
    shard_submit(shard_of(l), &first);
    host_turn(nodes[l].host);
    shard_submit(shard_of(l), &second); /* its batch waits for the log */
    run(20);
    CHECK_EQ(second.outcome, SUBMIT_UNKNOWN);
    nodes[l].hung = 0;
    run(100);
    CHECK_EQ(first.outcome, SUBMIT_APPLIED);
    CHECK_EQ(nodes[l].toy.position.index, applied + 2);
    end();
}

static void a_refused_write_is_not_applied_when_its_node_leads_again(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader(), next = l % NODES + 1;
    uint64_t sum = nodes[l].toy.sum;
    uint8_t command[20] = {9};
    struct shard_submit r = submit_of(command, UINT64_MAX);
    CHECK_EQ(shard_transfer(shard_of(l), next), OK);
    answered = 0;
    shard_submit(shard_of(l), &r); /* its batch waits for the end of the handover */
    run(100);
    CHECK_EQ(leader(), next);
    CHECK_EQ(r.outcome, SUBMIT_REFUSED);
    CHECK_EQ(shard_transfer(shard_of(next), l), OK);
    run(300);
    CHECK_EQ(leader(), l);
    CHECK_EQ(nodes[l].toy.sum, sum);
    end();
}

/* ---- reads ---- */

static void send_round(enum frame_kind kind, uint32_t from, uint32_t to, uint64_t term,
                       uint64_t round)
{
    Mq__ReadRound m = MQ__READ_ROUND__INIT;
    uint8_t header[128];
    struct block *b;
    m.shard = SHARD;
    m.epoch_number = 1;
    m.epoch_id = 42;
    m.from = 100 + from;
    m.to = 100 + to;
    m.term = term;
    m.round = round;
    size_t size = mq__read_round__pack(&m, header);
    CHECK_EQ(frame_block_new(kind, (struct bytes){header, size}, (struct bytes){NULL, 0}, &b), OK);
    struct frame f = frame_of(b);
    host_receive(nodes[to].host, from, &f);
    host_turn(nodes[to].host);
    block_unref(b);
}

static void confirm_round(uint32_t from, uint32_t to, uint64_t term, uint64_t round)
{
    send_round(FRAME_READ_ACK, from, to, term, round);
}

/* A leader that has just asked for the round of this read; nobody got the question. An earlier
 * round was answered by all. */
static uint32_t begin_read(struct shard_read *read)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader();
    *read = (struct shard_read){.deadline_ms = UINT64_MAX, .done = on_read};
    answered = 0;
    shard_read(shard_of(l), read);
    run(100);
    CHECK_EQ(answered, 1);
    answered = 0;
    shard_read(shard_of(l), read);
    host_turn(nodes[l].host);
    CHECK(shard_of(l)->reader.round.running);
    lose_packets();
    return l;
}

static void a_read_needs_three_of_five_voters(void)
{
    struct shard_read read;
    uint32_t l = begin_read(&read), second = l % NODES + 1, third = second % NODES + 1;
    uint64_t round = shard_of(l)->reader.round.number, term = term_of(l);
    confirm_round(second, l, term, round);
    confirm_round(second, l, term, round); /* twice is still one */
    CHECK_EQ(answered, 0);
    confirm_round(third, l, term, round);
    CHECK_EQ(answered, 1);
    CHECK_EQ(read.status, OK);
    end();
}

static void a_standby_confirms_no_read(void)
{
    struct shard_read read;
    standby = NODES;
    uint32_t l = begin_read(&read), second = l % (NODES - 1) + 1, third = second % (NODES - 1) + 1;
    uint64_t round = shard_of(l)->reader.round.number, term = term_of(l);
    confirm_round(second, l, term, round);
    confirm_round(standby, l, term, round);
    CHECK_EQ(answered, 0);
    confirm_round(third, l, term, round);
    CHECK_EQ(answered, 1);
    end();
    standby = 0;
}

static void only_answers_to_this_round_and_term_confirm_a_read(void)
{
    struct shard_read read;
    uint32_t l = begin_read(&read);
    uint64_t round = shard_of(l)->reader.round.number, term = term_of(l);
    for (uint32_t i = 1; i <= NODES; i++) {
        if (i != l) {
            confirm_round(i, l, term, round - 1);
            confirm_round(i, l, term, round + 1);
            confirm_round(i, l, term - 1, round);
        }
    }
    CHECK_EQ(answered, 0);
    run(200); /* it asks again */
    CHECK_EQ(answered, 1);
    CHECK_EQ(read.status, OK);
    end();
}

/* A leader's answer: `id` was asked when this index was committed. */
static void tell_index(uint32_t from, uint32_t to, uint64_t id, uint64_t index)
{
    Mq__ReadIndex m = MQ__READ_INDEX__INIT;
    uint8_t header[160];
    struct block *b;
    m.shard = SHARD;
    m.epoch_number = 1;
    m.epoch_id = 42;
    m.from = 100 + from;
    m.to = 100 + to;
    m.id = id;
    m.index = index;
    size_t size = mq__read_index__pack(&m, header);
    CHECK_EQ(frame_block_new(FRAME_READ_INDEX_ACK, (struct bytes){header, size},
                             (struct bytes){NULL, 0}, &b),
             OK);
    struct frame f = frame_of(b);
    host_receive(nodes[to].host, from, &f);
    host_turn(nodes[to].host);
    block_unref(b);
}

/* A write may have been answered between the question and this read. */
static void a_read_that_came_after_the_question_waits_for_the_next_answer(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader(), follower = l % NODES + 1;
    struct shard *s = shard_of(follower);
    struct shard_read first = {.deadline_ms = UINT64_MAX, .done = on_read}, later = first;
    answered = 0;
    shard_read(s, &first);
    host_turn(nodes[follower].host); /* it asks */
    shard_read(s, &later);
    tell_index(l, follower, first.id, s->applier.visible);
    CHECK_EQ(answered, 1);
    CHECK_EQ(first.status, OK);
    run(100);
    CHECK_EQ(answered, 2);
    CHECK_EQ(later.status, OK);
    end();
}

static void no_follower_names_the_index_of_a_read(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t l = leader(), reader = l % NODES + 1, other = reader % NODES + 1;
    struct shard_read read = {.deadline_ms = UINT64_MAX, .done = on_read};
    answered = 0;
    shard_read(shard_of(reader), &read);
    host_turn(nodes[reader].host); /* it asks */
    tell_index(other, reader, read.id, 1);
    CHECK_EQ(answered, 0);
    tell_index(l, reader, read.id, shard_of(reader)->applier.visible);
    CHECK_EQ(answered, 1);
    end();
}

/* Its question was under way while another one was elected. */
static void no_voter_of_a_newer_term_confirms_an_old_leader(void)
{
    struct shard_read read;
    uint32_t old = begin_read(&read), voter = old % NODES + 1;
    uint64_t round = shard_of(old)->reader.round.number, term = term_of(old);
    ask_vote(old, voter, term + 1, 0);
    CHECK_EQ(term_of(voter), term + 1);
    work(&nodes[voter]); /* the term is on disk: nothing is held back any more */
    host_turn(nodes[voter].host);
    lose_packets();
    send_round(FRAME_READ_ROUND, old, voter, term, round);
    CHECK(list_empty(&network));
    send_round(FRAME_READ_ROUND, old, voter, term + 1, round);
    CHECK(!list_empty(&network));
    end();
}

/* The moment that real processes hardly ever hit: the old leader does not know yet that there is a
 * newer one. */
static void an_old_leader_that_still_believes_answers_no_read(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t old = leader();
    struct shard_read read = {.deadline_ms = UINT64_MAX, .done = on_read};
    nodes[old].up = false; /* cut off, and without time of its own */
    write_some(2);         /* a new leader commits */
    CHECK(leader() != old);
    CHECK(shard_is_leader(shard_of(old)));
    answered = 0;
    shard_read(shard_of(old), &read);
    for (int i = 0; i < 5; i++) {
        work(&nodes[old]);
        host_turn(nodes[old].host);
    }
    CHECK(shard_is_leader(shard_of(old)));
    CHECK_EQ(answered, 0);
    nodes[old].up = true;
    for (int i = 0; i < 3000 && answered == 0; i++) {
        step();
    }
    CHECK_EQ(answered, 1);
    CHECK(read.status != OK || read.index >= 5);
    check_equal();
    end();
}

/* Until then it does not know which entries of earlier terms are committed. */
static void a_new_leader_answers_no_read_before_it_has_committed_in_its_term(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t old = leader(), next = old % NODES + 1;
    struct shard_read read = {.deadline_ms = UINT64_MAX, .done = on_read};
    CHECK_EQ(shard_transfer(shard_of(old), next), OK);
    for (int i = 0; i < 1000 && !shard_is_leader(shard_of(next)); i++) {
        step();
    }
    CHECK(shard_is_leader(shard_of(next)));
    answered = 0;
    shard_read(shard_of(next), &read);
    run(100);
    CHECK_EQ(answered, 1);
    CHECK_EQ(read.status, OK);
    CHECK_EQ(log_entry_find(host_log(nodes[next].host), SHARD, read.index)->term, term_of(next));
    end();
}

/* The caller begins its transaction in done(): it would miss a write that was answered. */
static void a_read_begins_when_its_index_is_visible_on_the_replica_that_answers(void)
{
    begin();
    write_some(3);
    run(100);
    uint32_t reader = leader() % NODES + 1;
    struct toy *t = &nodes[reader].toy;
    struct shard_read read = {.deadline_ms = UINT64_MAX, .done = on_read};
    nodes[reader].hung = 1u << LANE_APPLY;
    write_some(1);
    answered = 0;
    shard_read(shard_of(reader), &read);
    run(100);
    CHECK(read.index > t->position.index);
    CHECK_EQ(answered, 0);
    t->commit_status = t->begin_status = STATUS_NO_SPACE; /* applied, and not yet committed */
    nodes[reader].hung = 0;
    run(100);
    CHECK_EQ(t->position.index, read.index);
    CHECK_EQ(answered, 0);
    t->commit_status = t->begin_status = OK;
    for (int i = 0; i < 2000 && answered == 0; i++) {
        step();
    }
    CHECK_EQ(answered, 1);
    CHECK_EQ(read.status, OK);
    CHECK_EQ(t->committed, read.index);
    end();
}

CHECK_MAIN
{
    RUN(a_vote_is_told_when_it_is_on_disk_also_in_a_term_that_is_known);
    RUN(no_leader_replaces_what_is_applied);
    RUN(only_what_one_sync_wrote_counts_as_stored);
    RUN(an_entry_that_replaces_a_stored_one_is_not_stored);
    RUN(a_write_that_followers_have_is_unknown_when_the_lead_ends);
    RUN(a_write_whose_time_is_over_in_an_open_batch_is_unknown);
    RUN(a_refused_write_is_not_applied_when_its_node_leads_again);
    RUN(a_read_needs_three_of_five_voters);
    RUN(a_standby_confirms_no_read);
    RUN(only_answers_to_this_round_and_term_confirm_a_read);
    RUN(a_read_that_came_after_the_question_waits_for_the_next_answer);
    RUN(no_follower_names_the_index_of_a_read);
    RUN(no_voter_of_a_newer_term_confirms_an_old_leader);
    RUN(an_old_leader_that_still_believes_answers_no_read);
    RUN(a_new_leader_answers_no_read_before_it_has_committed_in_its_term);
    RUN(a_read_begins_when_its_index_is_visible_on_the_replica_that_answers);
}
