"""`status` and `explain` name each situation, what the cluster survives, and what to do.

Real processes are killed and stopped. They lose a site, the quorum, links in one or both
directions, and their power. The unit test test_rules_situations checks the table of the rules.
"""
import json
import re
import time

import pytest

from lib.cluster import EXIT_NO_QUORUM, EXIT_RED, EXIT_YELLOW
from lib.lab import run
from lib.replicas import DEFAULT_TIMERS, assign, leader_of, load
from lib.wait import eventually

# The exit codes that a screen may have. A healthy cluster is yellow if this disk is nearly full.
OK, WELL, WARNING, RED = [0], [0, EXIT_YELLOW], [EXIT_YELLOW], [EXIT_RED]
NO_QUORUM, NO_ANSWER = [EXIT_NO_QUORUM], [30]
# The witness soon cuts what a site behind a cut link lacks. Its log has two segments or more, as in
# a real cluster.
SHORT_LOGS = {"raft.segment_bytes": "4MB", "raft.log_retain": "3MB", "raft.witness_log": "9MB"}


class Operator:
    """An operator who asks only these nodes."""

    def __init__(self, cluster, names):
        self.cluster = cluster
        self.flags = "".join(f" --node {name}" for name in names.split())

    def reads(self, line, codes, *patterns):
        """Repeats the command until it has one of the codes and all patterns. Returns its text."""
        def look():
            done = self.cluster.ctl(f"{line}{self.flags} --timeout 5s", code=None)
            text = done.stdout + done.stderr
            missing = [x for x in patterns if not re.search(x, re.sub(r"[ \n]+", " ", text))]
            assert done.returncode in codes and not missing, f"{done.returncode} {missing}\n{text}"
            return text
        return eventually(look)

    def sees(self, codes, *patterns, flags=""):
        """The long `status` has all patterns. The short one has the same first line."""
        first_line = [pattern for pattern in patterns if pattern.startswith("^")]
        short = self.reads(f"status {flags}", codes, *first_line)
        assert short.count("\n") <= 12, short
        self.reads(f"status -o wide {flags}", codes, *patterns)

    def gets(self, line, condition, code=None):
        """Repeats the command until its JSON answer fulfils the condition."""
        def look():
            answer = json.loads(self.cluster.ctl(f"{line}{self.flags} -o json", code).stdout)
            assert answer["kind"] != "error" and condition(answer), answer
            return True
        eventually(look)

    def waits_until_calm(self):
        def is_calm(status):
            return (status["source"]["consistency"] == "quorum"
                    and status["data"]["survives"]["text"]
                    == "survives the loss of any 1 site or any 2 nodes"
                    and all(x["id"] == "DISK_LOW" or x["severity"] == "blue"
                            for x in status["messages"]))
        self.cluster.wait_until_whole()
        self.gets("status", is_calm)


@pytest.mark.sanitized()
@pytest.mark.seconds(90)
def test_each_failure_has_its_name(cluster, lab, link):
    def at(names=""):
        return Operator(cluster, names)

    cluster.create(settings=DEFAULT_TIMERS | SHORT_LOGS, link=link)
    bj1, bj2 = cluster.nodes_at("beijing")
    for node, other in ((bj1, bj2), (bj2, bj1)):  # create() has routes only between sites
        file, port = node.dir / "bootstrap.pb", link.route(node.name, other.name, other.port)
        file.write_bytes(file.read_bytes().replace(b"127.0.0.1:%d" % other.port,
                                                   b"127.0.0.1:%d" % port))
    link.start()
    cluster.start_nodes()
    at("sh1").waits_until_calm()

    a_node_is_healthy_then_killed_then_frozen(cluster, at)
    links_are_cut_or_work_one_way(cluster, lab, link, at)
    a_site_is_lost_then_the_quorum_then_all_power(cluster, lab, at)


def cut_the_data_centres_apart(link):
    link.cut("bj?>sh?")
    link.cut("sh?>bj?")


def lose_all_bytes(link, source, target):
    link.command("forward-silent", f"{source}>{target}")
    link.command("backward-silent", f"{target}>{source}")


def a_node_is_healthy_then_killed_then_frozen(cluster, at):
    def has_all_candidates(answer):
        candidates = answer["data"]["candidates"]
        return ([len(each["conditions"]) for each in candidates] == [6] * 5
                and sum(each["may_lead"] for each in candidates) == 4)

    def has_the_whole_finding(status):
        finding = status["messages"][0]
        return (status["severity"] == "yellow" and finding["id"] == "NODE_DOWN"
                and finding["since"] and finding["do_not"] and finding["hint"]
                and status["data"]["survives"]["any_nodes"] == 1)

    at("sh1").reads("lag --eta", WELL, "ETA>5.00s", "mail-beijing bj. .*never")
    at("sh1").reads("explain mail-shanghai", WELL, r"led by sh. \(shanghai\) since ",
                    "wit1 NO, a witness only votes")
    at().gets("explain mail-shanghai", has_all_candidates)
    at("sh1").sees(WELL, "^(OK|BLUE|YELLOW) ", "LOCAL VIEW: this is what sh1 knows by itself",
                   "sh1 hears 5 of 5 nodes", flags="--local")

    dead = leader_of(cluster, "mail-beijing")
    dead.kill()
    at("sh1 sh2").sees(
        WARNING, rf"^YELLOW .*{dead.name} \(beijing\) has been DOWN since .*no mailquorumd runs "
        "there", "NOT of site shanghai", f"next: start mailquorumd on {dead.name}", "do not: empty",
        "4 of 5 nodes are up, 3 of 3 shards have a leader")
    at("sh1 sh2").reads("explain mail-beijing", WARNING, f"{dead.name} was not heard",
                        f"{dead.name} NO, not heard for")
    at().gets("status", has_the_whole_finding)
    dead.start()
    at("sh1").waits_until_calm()

    frozen = leader_of(cluster, "mail-shanghai")
    other = "sh2" if frozen.name == "sh1" else "sh1"
    frozen.freeze()
    at("bj1 bj2").sees(
        WARNING, rf"^YELLOW .*{frozen.name} \(shanghai\) has been FROZEN since .*nothing answers",
        "kill -CONT", "do not: start a second")
    at("bj1 bj2").reads("explain mail-shanghai", WARNING, f"led by {other}",
                        f"{frozen.name} was not heard")
    time.sleep(3)  # a node does not report a shorter stop
    frozen.thaw()
    at("bj1 bj2").sees(WELL, f"{frozen.name} stood still for")
    at("bj1").waits_until_calm()


def links_are_cut_or_work_one_way(cluster, lab, link, at):
    def while_beijing_leads(cut):
        """A node that has just started may not follow yet. The cut then costs Beijing its lead."""
        def keeps_the_lead():
            link.heal()
            at("sh1").waits_until_calm()
            cut(link)
            at("bj1 bj2 wit1").reads("status", WARNING, "^ORANGE (ASYMMETRIC|DC_LINK_CUT) ")
            shards = cluster.ctl("shards --node bj1 --node bj2 --timeout 5s -o json", code=None)
            return [each["site"] for each in json.loads(shards.stdout)["data"]["shards"]
                    if each["name"] != "mail-shanghai"] == ["beijing"] * 2
        eventually(keeps_the_lead)

    while_beijing_leads(cut_the_data_centres_apart)
    at("bj1 bj2 wit1").sees(
        WARNING, "^ORANGE .*no connection between beijing and shanghai since",
        "each site serves the shards that it leads",
        "survives the loss of site beijing or shanghai, but NOT of site witness",
        "[35] of 5 nodes are up, 3 of 3 shards have a leader")
    at("bj1 bj2 wit1").reads("explain mail-shanghai", WARNING, "led by sh")
    # Shanghai cannot reach the leader of the directory. It must still report the cut link.
    at("sh1").sees(
        NO_QUORUM, "^ORANGE DC_LINK_CUT .*no connection between beijing and shanghai",
        "view of sh1 is not confirmed: it does not hear bj., which leads the directory.* its side "
        "of the network: mail-shanghai")
    at("sh1").reads("explain mail-shanghai", NO_QUORUM, "led by sh")
    link.heal()
    at("sh1").waits_until_calm()

    # This cut lasts longer than the witness keeps what Shanghai lacks. Then Beijing burns.
    # Shanghai also lacks the incident in the directory. The witness must not cut it with the mail.
    assign(cluster, "anna", "mail-beijing")
    while_beijing_leads(cut_the_data_centres_apart)
    at("bj1 wit1").sees(WARNING, "^ORANGE .*no connection between")
    at("bj1").reads("incident show", OK, "has been open for")
    run(*load(cluster, "writer", "bj1 bj2"), "--user", "anna", "--fill", 100000, "--value", 200)
    at("bj1 wit1").sees(
        WARNING, "survives the loss of site shanghai, but NOT of site beijing or witness",
        r"ORANGE SOLE_SITE: beijing alone holds \d+ entr(y|ies) of mail-beijing",
        "do not: stop nodes of beijing")
    lab.burn(cluster.nodes_at("beijing"))
    at("sh1 sh2 wit1").sees(
        RED, "^RED QUORUM_LOST: no quorum for mail-beijing: ",
        "next: bring back at least 1 of bj1 bj2. Only their disks may have what sh1 sh2 must fetch")
    link.heal()
    cluster.nodes["bj1"].start()  # one of the disks is enough
    at("sh1 sh2").sees(WARNING, "^YELLOW NODE_DOWN .*bj2", "3 of 3 shards have a leader")
    cluster.nodes["bj2"].start()

    while_beijing_leads(lambda link: lose_all_bytes(link, source="bj?", target="sh?"))
    at("sh1").sees(
        NO_QUORUM, "^ORANGE (ASYMMETRIC|DC_LINK_CUT) .*"
        "(no message from beijing has reached shanghai|no connection between)",
        "does not hear bj., which leads the directory")
    link.heal()
    at("sh1").waits_until_calm()

    lose_all_bytes(link, source="*", target="bj1")
    at("sh1 sh2").sees(
        WARNING, "^ORANGE ASYMMETRIC .*no message of another node has reached bj1 since",
        "next: look at the network towards bj1")
    at("bj1").sees(
        NO_QUORUM, r"^RED NO_QUORUM .*bj1 hears 1 of 5 nodes \(bj1\), which is no majority",
        "bring back ANY 2 of bj2 sh1 sh2 wit1", "NO QUORUM VIEW")
    at("bj1").reads("explain mail-beijing", NO_QUORUM, "without a majority the leader is not known")
    link.heal()
    at("sh1").waits_until_calm()


def a_site_is_lost_then_the_quorum_then_all_power(cluster, lab, at):
    def finds_only_silence(answer):
        left = [row["ok"] for row in answer["data"]["rows"] if row["node"].startswith("sh")]
        return (answer["severity"] == "yellow" and left == [True] * 6
                and {message["id"] for message in answer["messages"]} == {"NOT_VERIFIED"})

    def counts_every_voter(answer):
        return [(x["voters"], x["voters_up"]) for x in answer["data"]["shards"]] == [(5, 2)] * 3

    bj1, bj2, sh1, sh2, wit1 = cluster.nodes.values()
    lab.burn([bj1, bj2])
    at("sh1 sh2").sees(
        WARNING, r"^ORANGE .*beijing has been DOWN since .*\(0 of 2 nodes heard by sh1 sh2 wit1\)",
        "survives no further loss", r"next: bring back any node of beijing \(bj1 bj2\)",
        "the loss of one more node stops ", "3 of 5 nodes are up, 3 of 3 shards have a leader")
    at("sh1 sh2").reads(
        "explain mail-beijing", WARNING, "led by sh",
        "prefers beijing. Who could lead there: bj1 NO, not heard .*bj2 NO, not heard")
    at("sh1").reads("lag --eta", WARNING, r"mail-beijing sh. .*bj1 \+1 down",
                    r"mail-shanghai sh. .*bj1 \+1 down")
    at("sh1").gets("verify --timeout 5s", finds_only_silence, code=EXIT_YELLOW)
    at("sh1").gets("verify --deep --timeout 15s", finds_only_silence, code=EXIT_YELLOW)

    wit1.kill()
    at("sh1").sees(
        NO_QUORUM, r"^RED NO_QUORUM .*sh1 hears 2 of 5 nodes \(sh1 sh2\), which is no majority. "
        "It has not heard bj1 bj2 wit1 since", "bring back ANY 1 of bj1 bj2 wit1")
    at("sh1").sees(NO_QUORUM, "^RED NO_QUORUM .*sh1 hears 2 of 5 nodes", flags="--local")
    at("bj1 sh1 wit1").gets("shards --timeout 9s", counts_every_voter)
    wit1.start()
    at("sh1 sh2").sees(WARNING, "^ORANGE .*beijing has been DOWN")

    lab.burn([sh1, sh2, wit1])
    at("sh1 sh2").sees(NO_ANSWER, ".")
    cluster.start_nodes()
    at("sh1").waits_until_calm()
    cluster.ctl("verify --deep")
