"""clusterctl never hangs, and its output has the promised form.

It runs with and without a terminal. Events, settings and operations report what really happened.
security/evil-names shows that hostile names deceive nobody.
"""
import json
import os
import re
import shlex
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from lib.cluster import EXIT_NO_QUORUM, EXIT_YELLOW
from lib.lab import run
from lib.replicas import (ONE_SHARD, THREE_SITES, assign, broken_musts, leader_of, others,
                          wait_until_all_follow)
from lib.wait import eventually

pytestmark = pytest.mark.sanitized()
DOCS = Path(__file__).resolve().parents[3] / "docs"
EXIT_REFUSED, EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED, EXIT_OUTCOME_UNKNOWN = 20, 21, 22, 24
EXIT_NO_ANSWER, EXIT_DENIED, EXIT_USAGE, EXIT_CONFIG = 30, 31, 64, 78
VIEWS = ["status", "members", "shards", "lag", "verify", "user show anna", "mailbox list anna",
         "events", "config get", "doctor settings", "op list", "feed list"]
ENVELOPE = {"api", "as_of", "cluster", "data", "kind", "messages", "severity", "source", "summary"}
COUNT = re.compile(r"(^|_)(bytes|messages|mailboxes|users|entries|unseen|open|rows|total|done"
                   r"|stores)(_|$)")
# This is what bash does when somebody presses Tab.
TAB = ('source <(clusterctl completion bash); COMP_WORDS=(clusterctl "$@") COMP_CWORD=$#; '
       '_clusterctl; printf "%s\\n" "${COMPREPLY[@]}"')


@pytest.fixture(autouse=True)
def shell(lab, monkeypatch):
    monkeypatch.setenv("PATH", f"{lab.build}/bin", prepend=":")
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    for name in ("NO_COLOR", "MAILQUORUM_CONFIG"):
        monkeypatch.delenv(name, raising=False)


def clusterctl(line, code=0, input=""):
    """Runs without the configuration of a cluster, unless the line names one."""
    __tracebackhide__ = True
    return run("clusterctl", *shlex.split(line), code=code, input=input)


def names(line):
    return [row.split("\t")[0] for row in clusterctl(f"complete -- {line}").stdout.splitlines()]


def nouns():
    found = set(names("''")) - {"help"}
    assert found
    return found


def bash_offers(line):
    return run("bash", "-c", TAB, "bash", *shlex.split(line)).stdout.splitlines()


def too_wide(text):
    return [line for line in text.splitlines() if len(line) > 100]


def any_answer(cluster, line):
    """Returns the JSON answer, whatever the exit code says about the cluster."""
    return json.loads(cluster.ctl(f"{line} -o json", code=None).stdout)


def counts_as_strings(value, key=""):
    if isinstance(value, dict):
        return [found for name, each in value.items() for found in counts_as_strings(each, name)]
    if isinstance(value, list):
        return [found for each in value for found in counts_as_strings(each)]
    return [key] if isinstance(value, str) and COUNT.search(key) else []


def tells_pager(cluster, code, word):
    line = cluster.ctl("status --nagios", code=code).stdout
    return re.fullmatch(rf"MAILQUORUM {word} - [^|\n]*\n", line)


def events(cluster, kind, text=""):
    return [event for event in any_answer(cluster, "events")["data"]["events"]
            if event["id"] == f"MQ-EVENT-{kind}" and text in event["text"]]


def operations(cluster, flags, kind):
    found = any_answer(cluster, f"op list {flags}")["data"]["operations"]
    return [operation for operation in found if operation["kind"] == kind]


# ---- without a cluster ---------------------------------------------------------------------------

@pytest.mark.seconds(2)
def test_every_noun_has_help_and_a_manual_page_in_good_roff(lab):
    clusterctl(f"man {lab.dir}")
    for noun in nouns():
        text = clusterctl(f"help {noun}").stdout
        assert clusterctl(f"{noun} --help").stdout == text
        assert too_wide(text) == []
        assert (lab.dir / f"clusterctl-{noun}.1").read_text()
    for program in ("mailquorumd", "mailfeed"):
        (lab.dir / f"{program}.8").write_text(run(program, "--man").stdout)
        (lab.dir / f"{program}.conf.5").write_text(run(program, "--man-config").stdout)
    messages = run("awk", "-v", "version=0", "-f", DOCS / "messages-man.awk", DOCS / "messages.md")
    (lab.dir / "mailquorum-messages.7").write_text(messages.stdout)
    for page in lab.dir.glob("*.?"):
        groff = run("groff", "-man", "-Tutf8", "-ww", "-z", page)
        assert groff.stdout + groff.stderr == ""


@pytest.mark.seconds(1)
def test_a_mistake_in_the_command_line_gets_its_code_and_advice():
    for line in ("", "mailbox", "statsu", "status --nod x"):
        clusterctl(line, code=EXIT_USAGE)
    for line in ("statsu -o json", "status --nod x --output=ndjson"):
        answer = json.loads(clusterctl(line, code=EXIT_USAGE).stdout)
        assert (answer["kind"], answer["severity"]) == ("error", "yellow")
        assert answer["summary"] and len(answer["messages"]) == 1
    assert 'did you mean "mailbox list"' in clusterctl("mailbox lst li", code=EXIT_USAGE).stderr


@pytest.mark.seconds(1)
def test_a_missing_configuration_is_named_in_each_format(lab):
    status = f"--config {lab.dir}/none status"
    assert re.search(f"no configuration {lab.dir}/none.*--config FILE.*MAILQUORUM_CONFIG"
                     ".*--node unix:", clusterctl(status, code=EXIT_CONFIG).stderr)
    answer = json.loads(clusterctl(f"{status} -o json", code=None).stdout)
    assert (answer["severity"], answer["messages"][0]["id"]) == ("red", "NOT_FOUND")
    line = clusterctl(f"{status} --nagios", code=3).stdout
    assert line.startswith("MAILQUORUM UNKNOWN - there is no configuration")


@pytest.mark.seconds(1)
def test_a_missing_socket_gets_advice(lab):
    said = clusterctl(f"--node unix:{lab.dir}/none status", code=None).stderr
    assert "systemctl status mailquorumd" in said


@pytest.mark.seconds(1)
def test_shells_complete_nouns_verbs_flags_and_choices():
    assert "mailbox" in bash_offers("mailb")
    assert "changes" in bash_offers("mailbox ch")
    assert "--since" in bash_offers("mailbox changes --si")
    assert "ndjson" in bash_offers("status -o n")
    assert "ndjson" in bash_offers("status --output = nd")
    run("zsh", "-n", input=clusterctl("completion zsh").stdout)


# ---- with a cluster ------------------------------------------------------------------------------

@pytest.mark.seconds(60)
def test_clusterctl_never_hangs_and_tells_the_truth(cluster, lab):
    cluster.create(THREE_SITES, shards=ONE_SHARD)
    cluster.start_nodes()
    assign(cluster, "anna", "mail")
    nodes, config = list(cluster.nodes.values()), cluster.dir / "operator/clusterctl.conf"

    answers_have_the_promised_form(cluster, config, lab)
    events_say_what_happened_and_why(cluster, config, lab)
    settings_and_operations_report_what_each_node_does(cluster, nodes)
    it_ends_in_time_when_nodes_do_not_answer(cluster, nodes, config)
    assert broken_musts(cluster) == []


def answers_have_the_promised_form(cluster, config, lab):
    def users(pattern=""):
        return [(row["user"], row["shard"]) for row in cluster.ask(f"user list {pattern}")["users"]]

    def has_64_bits_as_strings():
        shard = cluster.ask("shards")["shards"][0]
        index = shard["replicas"][0]["applied_index"]
        return isinstance(shard["term"], str) and isinstance(index, str)

    def leads():
        lists = [site["leads"] for site in cluster.ask("status")["sites"]]
        assert all(isinstance(each, list) for each in lists)
        return sorted(sum(lists, []))

    def has_a_line_for_each_look():
        looks = cluster.ctl("status --watch --interval 300ms --timeout 2s -o json").stdout
        return len([json.loads(line) for line in looks.splitlines()]) >= 2

    def on_terminal(flags="", variables="TERM=xterm"):
        return run("script", "-qefc", f"{variables} clusterctl --config {config} status {flags}",
                   "/dev/null", code=None).stdout

    clusterctl(f"--config {config} user assign - mail", input="bob@a.example\n\nbo smith\n")
    assert len(re.findall(r"(?m) mail *$", cluster.ctl("user list").stdout)) == 3
    assert users("bo*") == [("bo smith", "mail"), ("bob@a.example", "mail")]
    # Completion waits only 300 ms for a node, and a busy machine can take longer.
    eventually(lambda: "mail" in bash_offers(f"--config {config} shard lead m"))
    eventually(lambda: "sh1" in bash_offers(f"--config {config} shard lead mail --to ''"))
    wrong = lab.dir / "wrong.conf"
    wrong.write_text(re.sub(r"(?m)^id *=.*", "id = " + 2 * "0123456789abcdef", config.read_text()))
    denied = clusterctl(f"--config {wrong} status", code=EXIT_DENIED)
    assert "belongs to another cluster" in denied.stderr

    for view in VIEWS:
        answer = any_answer(cluster, view)
        assert set(answer) == ENVELOPE and answer["api"] == "v1", view
        assert set(answer["cluster"]) >= {"name", "id", "epoch"}, view
        assert set(answer["source"]) >= {"node", "consistency", "age_seconds"}, view
        assert answer["severity"] in ("ok", "blue", "yellow", "orange", "red"), view
        assert counts_as_strings(answer["data"]) == [], view
        assert cluster.ctl(f"{view} -o ndjson", code=None).stdout.count("\n") == 1, view
        assert too_wide(cluster.ctl(view, code=None).stdout) == [], view
        csv = cluster.ctl(f"{view} -o csv", code=None)
        assert csv.stdout or csv.returncode == EXIT_USAGE, view
    cluster.ctl("mailbox show anna INBOX -o csv", code=EXIT_USAGE)
    eventually(has_64_bits_as_strings)
    eventually(leads, equals=["directory", "mail"])

    eventually(lambda: tells_pager(cluster, 0, "OK"))
    assert cluster.ctl("status --exit-when-healthy --timeout 20s").stdout.count("\n") > 3
    # One look is not enough: a new node looks healthy for a moment, before its replicas are open.
    assert cluster.ctl("status --watch --exit-when-healthy -o json").stdout.count('"api"') >= 2
    eventually(has_a_line_for_each_look)
    nobody = cluster.ctl("--node 127.0.0.1:9 status --exit-when-healthy --timeout 2s",
                         code=EXIT_NO_ANSWER)
    assert len(re.findall(".+", nobody.stderr)) <= 3

    assert "\033[3" in on_terminal()
    assert "\033[3" not in on_terminal("--no-color")
    assert "\033[3" not in on_terminal(variables="TERM=xterm NO_COLOR=1")
    dumb, piped = on_terminal(variables="TERM=dumb"), cluster.ctl("status", code=None).stdout
    assert "\033" not in dumb and "nodes" in dumb
    assert "\033" not in piped and re.search("(?m)^(OK|BLUE|YELLOW|ORANGE) ", piped)

    with subprocess.Popen(["clusterctl", "--config", config, "events"], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as writer:
        writer.stdout.close()  # the reader of the pipe goes away
        assert writer.stderr.read() == b""


def events_say_what_happened_and_why(cluster, config, lab):
    out, errors = lab.dir / "follow.out", lab.dir / "follow.errors"
    with out.open("w") as stdout, errors.open("w") as stderr:
        follower = subprocess.Popen(["clusterctl", "--config", config, "events", "--follow",
                                     "--since", "1s", "-o", "ndjson"], stdout=stdout, stderr=stderr)
    lab.cleanups += [follower.kill, follower.wait]
    assert events(cluster, "START", "started") and events(cluster, "LEADER", "leads shard mail")
    cluster.ctl("events --since yesterday", code=EXIT_USAGE)

    lead = f"shard lead mail --to {others(cluster, leader_of(cluster, 'mail'))[0].name}"
    cluster.ctl(lead, code=EXIT_NOT_CONFIRMED)
    cluster.ctl(f"{lead} --confirm mail", code=EXIT_USAGE)  # the reason is missing
    cluster.ctl(f"{lead} --confirm mail --reason CHG-88")
    eventually(lambda: events(cluster, "SWITCHOVER", "CHG-88"))
    times = [event["time"] for event in cluster.ask("events")["events"]]
    assert times == sorted(times) and len(times) > 5
    elections = [event["text"].split(" (before")[0] for event in events(cluster, "LEADER")]
    assert len(elections) == len(set(elections))  # though each node has seen them

    dead = leader_of(cluster, "mail")
    dead.kill()
    eventually(lambda: events(cluster, "PEER-LOST", f"lost {dead.name}"))
    eventually(lambda: any(event["object"] == "mail" and "not connected" in event["text"]
                           for event in events(cluster, "LEADER", f"(before: {dead.name})")))
    cluster.ctl("events", code=EXIT_YELLOW)
    eventually(lambda: re.search(f"MQ-EVENT-PEER-LOST.*lost {dead.name}", out.read_text()))
    eventually(lambda: f"{dead.name} does not answer" in errors.read_text())
    dead.start()
    wait_until_all_follow(cluster)
    eventually(lambda: f"{dead.name} answers again" in errors.read_text())
    follower.terminate()
    follower.wait()
    assert all(json.loads(line) for line in out.read_text().splitlines())


def settings_and_operations_report_what_each_node_does(cluster, nodes):
    def running(key, flags=""):
        rows = any_answer(cluster, f"doctor settings {flags}")["data"]["settings"]
        return [row for row in rows if row["key"] == key]

    def compares_at_one_index():
        rows = any_answer(cluster, "verify --deep")["data"]["rows"]
        good = [x for x in rows if x["ok"] and x["rows"] is not None and int(x["checkpoint"]) > 0]
        return len(good) == 6 and len({(x["shard"], x["index"], x["digest"]) for x in rows}) == 2

    _, sh1, sz1 = nodes
    change = "config set raft.preference no"
    cluster.ctl("config set raft.preferance no", code=EXIT_USAGE)
    cluster.ctl("config set raft.checkpoint_interval 1ms", code=EXIT_USAGE)
    apply = f"{change} --apply {cluster.ask(f'{change} --plan')['hash']} --reason CHG-90"
    cluster.ctl(apply)
    cluster.ctl(apply, code=EXIT_PLAN_STALE)
    kept, = cluster.ask("config get raft.preference")["settings"]
    assert (kept["value"], kept["reason"]) == ("no", "CHG-90")
    assert kept["author"] and kept["changed"]
    eventually(lambda: [(row["running"], row["file"]) for row in running("raft.preference")],
               equals=[("no", "yes")] * 3)
    eventually(lambda: events(cluster, "SETTING", "CHG-90"))

    limit = "limits.node_requests_max"
    sz1.kill()
    cluster.ctl(f"config set {limit} 9999 --confirm {limit} --reason CHG-91")
    sz1.start()
    wait_until_all_follow(cluster)
    eventually(lambda: [row["running"] for row in running(limit, "--node sz1")].count("9999") == 1)
    same = cluster.ctl("config set cluster.feature_level 1 --plan", code=EXIT_REFUSED)
    assert "is 2 already" in same.stderr
    cluster.ctl("config set raft.preference default --confirm raft.preference --reason CHG-92")

    eventually(compares_at_one_index)
    slow = sh1 if leader_of(cluster, "directory") is sz1 else sz1
    rest = " ".join(f"--node {node.name}" for node in others(cluster, slow))
    slow.freeze()
    verify = cluster.background(f"{rest} verify --deep")
    eventually(lambda: any(each["unit"] == "replicas" and int(each["total"]) > 0
                           for each in operations(cluster, rest, "verify --deep")))
    slow.thaw()
    wait_until_all_follow(cluster)
    verify.kill()

    for node in nodes:
        node.stop()
    shutil.rmtree(slow.dir / "data/shards/1")
    slow.start()
    eventually(lambda: any(each["running"] and "member" in (each["waits_for"] or "")
                           for each in operations(cluster, f"--node {slow.name}", "snapshot")))
    for node in others(cluster, slow):
        node.start()
    wait_until_all_follow(cluster)
    eventually(lambda: any((each["object"], each["outcome"]) == ("mail", "OK")
                           for each in operations(cluster, f"--node {slow.name}", "snapshot")))


def it_ends_in_time_when_nodes_do_not_answer(cluster, nodes, config):
    def says_why_it_is_not_green(view):
        answer = any_answer(cluster, view)
        return (answer["severity"] != "ok" and answer["summary"]
                and "bj1" in str(answer["messages"])
                and re.match("(YELLOW|ORANGE|RED) ", cluster.ctl(view, code=None).stdout))

    def in_two_seconds(line, seconds_max=30):
        began = time.monotonic()
        done = cluster.ctl(f"--timeout 2s {line}", code=None)
        if time.monotonic() - began > seconds_max:
            pytest.fail(f"{line} has ended late.")  # eventually() does not try this again
        return done

    bj1, sh1, _ = nodes
    bj1.kill()
    for view in ("members", "shards", "lag", "explain mail"):
        eventually(lambda: says_why_it_is_not_green(view))
    eventually(lambda: tells_pager(cluster, 1, "WARNING"))
    eventually(lambda: "mail" in bash_offers(f"--config {config} explain m"))

    sh1.freeze()  # now one node refuses, one is silent, and one answers
    # On a busy machine the third node can miss its turn.
    seconds_max = 1 + 3 * float(os.environ["MQ_PATIENCE"])
    eventually(lambda: "sz1 hears" in in_two_seconds("status", seconds_max).stdout, seconds=2)
    sh1.thaw()
    bj1.start()
    wait_until_all_follow(cluster)

    for node in nodes:
        node.freeze()
    for line in ("status", "dict set a b c --user anna", "events"):
        assert in_two_seconds(line).returncode in (EXIT_NO_ANSWER, EXIT_OUTCOME_UNKNOWN,
                                                   EXIT_NO_QUORUM, EXIT_REFUSED)
    assert tells_pager(cluster, 2, "CRITICAL")
    eventually(lambda: "bj1" in names(f"--config {config} status --node ''"))  # from the file
