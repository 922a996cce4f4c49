"""Each hazard of log, checkpoints, installs and identity has a test that needs its rule.

The full size removes each rule from a copy of the sources, and the test with the hazard's name must
fail. The small size checks that each test passes, and that each edit still applies.
"""
import re
import shutil
from pathlib import Path

import pytest

from lib.lab import Process

TOP = Path(__file__).resolve().parents[3]
HAZARDS = set("W1 W2 W3 W4 W5 W6 K0 K1 K2 K3 K4 I1 I2 I4".split())
# The rules of the log have switches. Their tests run with each rule on and off.
SWITCHED = re.findall(r"(?m)^ *RUN\((W[1-5]_\w*)\);",
                      (TOP / "tests/unit/raft/test_log_hazards.c").read_text())
# Each row has a program, its test, the file with the rule, the old text and the new text.
EDITS = [
    ("test_host", "W6_a_log_that_ends_below_its_db_is_refused",
     "raft/shard_start.c", "if (!s->lost && s->applier.applied > last",
     "if (false && s->applier.applied > last"),
    ("test_engine", "W6_a_log_that_does_not_reach_its_snapshot_is_refused",
     "raft/engine.c", "s->start_index > s->snapshot.index + 1 || last < s->snapshot.index",
     "s->start_index > s->snapshot.index + 1 + (1u << 30)"),
    ("test_hazards_k", "K0_a_start_is_the_pinned_checkpoint_however_much_was_written_since",
     "storage/env.c", "s = write_metas(o->disk, env->file, m);", "(void)write_metas;"),
    ("test_hazards_k", "K0_a_start_is_the_pinned_checkpoint_however_much_was_written_since",
     "storage/env.c", "    *out_pin = p;\n    return OK;",
     "    mdb_txn_reset(p->txn);\n    *out_pin = p;\n    return OK;"),
    ("test_hazards_k", "K0_the_old_pin_stays_until_the_next_side_file_is_durable",
     "storage/checkpoint.c", "    s->in_flight = c;",
     "    env_pin_free(s->durable->pin);\n    s->durable->pin = NULL;\n    s->in_flight = c;"),
    ("test_host_hazards", "K1_a_snapshot_is_the_durable_checkpoint",
     "raft/shard_checkpoint.c", "    shard_put_state(s);\n    uint64_t cut", "    uint64_t cut"),
    ("test_host_hazards", "K1_a_checkpoint_that_is_not_durable_is_no_snapshot",
     "raft/shard_checkpoint.c", "work_finish(struct job *j)\n{",
     "work_finish(struct job *j)\n"
     "{\n"
     "    struct shard_checkpointer *early = container_of(j, struct shard_checkpointer, job);\n"
     "    struct shard *of = container_of(early, struct shard, checkpointer);\n"
     "    tell_engine(of, of->applier.applied, of->log_state.term, 1,"
     " of->configurations[0].block);"),
    ("test_host_hazards", "K2_a_snapshot_goes_on_where_its_connection_broke",
     "raft/snapshot_source.c", "bool same = p->shard == s &&",
     "bool same = false && p->shard == s &&"),
    ("test_hazards_k", "K2_a_snapshot_that_is_not_what_its_source_said_is_refused",
     "storage/snapshot.c", "!digest_equal(sum, i->descriptor.digest)", "false"),
    ("test_host", "K3_a_replica_that_the_log_no_longer_reaches_gets_a_snapshot",
     "raft/shard_install.c", "s->log_state.environment = *environment;", "(void)environment;"),
    ("test_hazards_k", "K3_an_environment_is_there_when_it_is_whole_and_not_before",
     "storage/snapshot.c", "    *out_i = i;",
     "    checkpoint_write(i->options.disk, i->directory, &i->descriptor);\n"
     "    memcpy(i->descriptor.meta.bytes, d->meta.bytes, ENV_META_BYTES);\n"
     "    checkpoint_write(i->options.disk, i->directory, &i->descriptor);\n"
     "    *out_i = i;"),
    ("test_host_hazards", "K4_a_repair_outside_the_log_is_not_taken",
     "raft/shard_install.c", "if (!installable(s, d)) {", "if (false && !installable(s, d)) {"),
    ("test_layout", "I1_a_replaced_disk_never_bootstraps_even_with_another_blank_one",
     "node/data/layout.c", "if (g->heard && g->knows_us) {", "if (false) {"),
    ("test_layout", "I1_it_waits_while_one_has_not_greeted",
     "node/data/layout.c", "if (missing > 0) {", "if (false) {"),
    ("test_data_directory", "I1_bootstrapped_born_and_acquainted_are_kept",
     "node/data/data_directory.c", "d->acquainted[v] = true;", "(void)v;"),
    ("test_data_directory", "I2_every_start_is_a_new_life",
     "node/data/data_directory.c", "d->incarnation++;", ""),
    ("test_data_directory", "I2_a_bootstrapped_node_without_its_incarnation_is_refused",
     "node/data/data_directory.c", "s != STATUS_NOT_FOUND || d->bootstrapped",
     "s != STATUS_NOT_FOUND"),
    ("test_data_directory", "I4_a_second_process_is_refused",
     "node/data/data_directory.c", "flock(d->lock_fd, LOCK_EX | LOCK_NB) != 0", "false"),
    ("test_data_directory", "I4_a_plain_clone_is_refused",
     "node/data/data_directory.c", "|| !same_lock_file(d, r)", ""),
    ("test_data_directory", "I4_a_clone_that_got_the_same_inode_is_refused",
     "node/data/data_directory.c", "born_ns == d->born_ns;", "true;"),
    ("test_data_directory", "I4_another_node_cluster_or_bootstrap_is_refused",
     "node/data/data_directory.c", "!uuid_equal(&u, &d->bootstrap_id)", "false"),
]


def passes(lab, program, test):
    """Returns False if the test fails, crashes or hangs."""
    process = Process(lab, f"{test}.{len(lab.processes)}")
    process.spawn("timeout", 120, program, test)
    if process.wait(seconds=300) != 0:
        return False
    assert f"ok 1 {test}" in process.log(), f"{program} has no test {test}."
    return True


@pytest.mark.sanitized()
@pytest.mark.seconds(5)
def test_each_hazard_has_a_test_that_passes_with_its_rule(lab):
    tests = {("test_log_hazards", test) for test in SWITCHED} | {row[:2] for row in EDITS}
    assert {test[:2] for _, test in tests} == HAZARDS
    for program, test in sorted(tests):
        assert passes(lab, lab.build / program, test)
    for _, _, file, old, new in EDITS:
        assert old != new and old in (TOP / file).read_text(), f"{file} has not got: {old}"


@pytest.mark.full_only
@pytest.mark.seconds(400)
def test_each_of_these_tests_fails_without_its_rule(lab, run):
    source, mutants = lab.dir / "source", lab.dir / "mutants"
    shutil.copytree(TOP, source, symlinks=True,
                    ignore=lambda folder, _: ["build", ".git"] if folder == str(TOP) else [])
    run("cmake", "-S", source, "-B", mutants, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug", nice=10)
    survivors = []
    for program, test, file, old, new in EDITS:
        original = (TOP / file).read_text()
        (source / file).write_text(original.replace(old, new, 1))
        run("ninja", "--quiet", "-C", mutants, program, nice=10)
        if passes(lab, mutants / program, test):
            survivors.append(f"{test} passes although {file} has not got: {old}")
        (source / file).write_text(original)
    assert survivors == []
