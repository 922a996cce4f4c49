"""`report lost-site` says what the stores of two sites really hold."""
import json
import os
import re
import signal
import time

import pytest

from lib.cluster import EXIT_YELLOW
from lib.reporting import Reporter, Store, assign, unix_time
from lib.wait import eventually

USERS, COPIED = ["anna", "bo", "carl", "dora", "emil"], ["anna", "carl"]
FAILOVER = "failover anna --confirm anna --reason test --to"


class TwoStores:
    """An administrator copies two users from Beijing to Shanghai. The feeds only report."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.beijing, self.shanghai = Store(cluster.lab, "beijing"), Store(cluster.lab, "shanghai")
        self.beijing_feed = Reporter(cluster, self.beijing)
        self.shanghai_feed = Reporter(cluster, self.shanghai, "shanghai")

    def start(self):
        self.cluster.start()
        self.cluster.change("config set users.shard *=none", confirm="users.shard")
        assign(self.cluster, "mail-beijing", *USERS)
        self.beijing.start(*USERS, "stranger")
        self.shanghai.start(*COPIED)
        for user in USERS:
            self.beijing.create(user, "Work", "Empty")
            self.beijing.save(user, "INBOX", 5)
            self.beijing.save(user, "Work", 3)
        self.copy()
        self.beijing_feed.start()
        self.shanghai_feed.start()

    def copy(self):
        for user in COPIED:  # a copy that was changed needs a second run
            eventually(lambda: self.beijing.back_up(user, to=self.shanghai), equals=None)

    def only_in_beijing(self):
        """Returns the time of saving for each (user, mailbox GUID, UID, GUID, size)."""
        def held(store, users):
            return {(user, *row[:-1]): int(row[-1]) for user in users for row in
                    store.fetch(user, "mailbox-guid uid guid size.virtual date.saved.unixtime")}
        copied = {message[:3] for message in held(self.shanghai, COPIED)}
        return {message: saved for message, saved in held(self.beijing, USERS).items()
                if message[:3] not in copied}

    def report(self, node):
        said = self.cluster.ctl(f"--node {node} -o json report lost-site beijing")
        return json.loads(said.stdout)["data"]

    def true_report(self, node, messages):
        report, truth = self.report(node), self.only_in_beijing()
        assert listed(report) == sorted(truth)
        assert report["totals"]["messages"] == len(truth) == messages
        return report


def listed(report):
    return sorted((box["user"], box["guid"], str(each["uid"]), bytes.fromhex(each["guid"]).decode(),
                   str(each["size_bytes"]))
                  for box in report["mailboxes"] for each in box["messages"])


def each_node_knows_the_feeds_and_their_problems(cluster):
    for node in ("bj1", "sh2"):
        eventually(lambda: [feed["silent"] is False and feed["users"] >= 1
                            and feed["sweep_end"] is not None for feed in
                            cluster.ask(f"--node {node} feed list")["feeds"]], equals=[True, True])
    eventually(lambda: re.search("MQ-FEED-UNASSIGNED .*stranger",
                                 cluster.screen("feed show mail-beijing")))
    eventually(lambda: "MQ-FEED-UNASSIGNED" in cluster.details(code=EXIT_YELLOW))
    assign(cluster, "mail-beijing", "stranger")  # who has no INBOX, which is another problem
    eventually(lambda: all(problem["id"] != "MQ-FEED-UNASSIGNED" for problem in
                           cluster.ask("feed show mail-beijing")["feeds"][0]["problems"]))


def three_users_exist_only_in_beijing(cluster, stores):
    def of_beijing():  # a feed may report an empty mailbox after all messages
        report = stores.true_report("bj1", messages=24)
        return (report["nothing"], sorted(row["user"] for row in report["users"]),
                report["totals"]["mailboxes"])

    def of_shanghai():
        report = cluster.ask("report lost-site shanghai")
        assert [each for each in report["windows"] if each["at_lost_site"]][-1]["reported_up_to"]
        return report["nothing"], report["unproved"], report["totals"]["messages_held_there"]

    eventually(of_beijing, equals=(False, ["bo", "dora", "emil"], 9))
    eventually(of_shanghai, equals=(True, ["users-unreported", "no-queue"], 16))


def changes_at_home_count_and_those_of_a_copy_do_not(cluster, stores):
    def work_of_carl():
        box = cluster.ask("mailbox show carl Work")["mailbox"]
        return box["messages"], [row["store"] for row in box["stores"] if row["lead"]]

    def lack(line, since):
        return [(row["messages_missing"], row[since] is not None)
                for row in cluster.ask(line)["stores"] if row["store"] == "shanghai"
                and row.get("shard", "mail-beijing") == "mail-beijing"]

    stores.beijing.save("anna", count=2)
    stores.beijing.save("bo", count=2)
    stores.beijing.adm("expunge -u carl mailbox Work uid 2")
    stores.beijing.adm(r"flags add -u anna '\Flagged' mailbox INBOX uid 1")
    stores.shanghai.adm(r"flags add -u anna '\Draft' mailbox INBOX uid 2")
    stores.shanghai.adm("expunge -u anna mailbox Work uid 1")
    eventually(lambda: stores.true_report("sh2", messages=24 + 4 + 1)["copies_behind_seconds"])
    eventually(lambda: [each["flags"] for each in
                        cluster.ask("mailbox show anna INBOX --messages")["messages"]
                        if each["uid"] <= 2], equals=[[r"\Flagged"], []])
    eventually(work_of_carl, equals=(2, ["beijing"]))
    eventually(lambda: lack("store list", "behind_seconds"), equals=[(3, True)])
    eventually(lambda: lack("home show anna", "missing_since"), equals=[(3, True)])
    eventually(lambda: {row["site"]: row["messages_only_there"] for row in
                        cluster.ask("status")["rpo"]["sites"]},
               equals={"beijing": 29, "shanghai": 0})
    assert cluster.ctl("-o csv report lost-site beijing").stdout.count("\nmessage,") == 29


def another_home_is_planned_and_the_plan_is_taken_back(cluster, stores):
    def homes():
        home = cluster.ask("home show anna")
        return home["home"], home["next"] or None

    eventually(homes, equals=("beijing", None))
    assert cluster.ctl(f"{FAILOVER} shanghai", code=None).returncode != 0  # both would take mail
    os.kill(stores.shanghai_feed.pid, signal.SIGSTOP)  # or it would carry the plan out
    cluster.ctl(f"{FAILOVER} shanghai --old-host-is-off test --no-wait")
    eventually(homes, equals=("beijing", "shanghai"))
    cluster.ctl(f"{FAILOVER} beijing")
    eventually(homes, equals=("beijing", None))
    stores.shanghai_feed.thaw()


def a_mailbox_that_only_the_copy_still_has_is_no_loss(cluster, stores):
    stores.beijing.adm("mailbox delete -u carl -s Work")
    eventually(lambda: [(row["store"], row["lead"]) for row in
                        cluster.ask("mailbox show carl Work")["mailbox"]["stores"]],
               equals=[("shanghai", True)])
    eventually(lambda: cluster.ask("report lost-site shanghai")["totals"]["messages"], equals=0)
    stores.copy()
    eventually(lambda: sorted(box["name"] for box in cluster.ask("mailbox list carl")["mailboxes"]),
               equals=["Empty", "INBOX"])
    eventually(lambda: stores.true_report("bj1", messages=26))


def after_a_fire_all_unlisted_mail_lies_in_the_stated_window(cluster, stores):
    stores.beijing_feed.crash()
    time.sleep(1.1)  # Dovecot tells the time of saving in whole seconds
    stores.beijing.save("anna")
    stores.beijing.save("bo")
    lost = stores.only_in_beijing()
    cluster.lab.burn([*cluster.nodes_at("beijing"), stores.beijing])
    stores.beijing.dir.rename(cluster.lab.dir / "burnt")
    report = eventually(lambda: stores.report("sh1"))
    position = [unix_time(window["reported_up_to"]) for window in report["windows"]
                if window["at_lost_site"] and window["shard"] == "mail-beijing"][0]
    unlisted = lost.keys() - set(listed(report))
    assert listed(report) == sorted(lost.keys() - unlisted)
    assert [lost[message] >= position for message in unlisted] == [True, True]


def a_node_that_starts_later_learns_of_the_silent_feed(cluster):
    eventually(lambda: re.search("FEED_SILENT.*mail-beijing",
                                 cluster.ctl("--node sh1 status -o wide", code=None).stdout))
    cluster.nodes["sh2"].kill()
    cluster.nodes["sh2"].start()
    eventually(lambda: [feed["host"] for feed in
                        cluster.ask("--node sh2 --local feed list")["feeds"] if feed["silent"]],
               equals=["mail-beijing"])


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(50)
def test_each_site_knows_what_the_other_one_holds(cluster):
    stores = TwoStores(cluster)
    stores.start()
    each_node_knows_the_feeds_and_their_problems(cluster)
    three_users_exist_only_in_beijing(cluster, stores)
    changes_at_home_count_and_those_of_a_copy_do_not(cluster, stores)
    another_home_is_planned_and_the_plan_is_taken_back(cluster, stores)
    stores.copy()
    eventually(lambda: stores.true_report("bj2", messages=26))
    a_mailbox_that_only_the_copy_still_has_is_no_loss(cluster, stores)
    after_a_fire_all_unlisted_mail_lies_in_the_stated_window(cluster, stores)
    a_node_that_starts_later_learns_of_the_silent_feed(cluster)
