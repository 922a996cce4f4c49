"""The record of a real Postfix queue equals `postqueue -j`, and each outcome equals the log.

Messages go through two instances, with deferrals, holds, releases, requeues, deletions, expiries
and bounces: 300 at the small size, and 5,000 at the full size. A feed is killed, and the output of
postqueue is cut off at random. No message is recorded as gone while it is there.
"""
import grp
import json
import re
import shutil
import smtplib
import time
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest

from lib.holder import Holder, all_voters_follow, start_one_shard
from lib.lab import Process, run
from lib.postfix import Postfix
from lib.wait import TIMEOUT_SECONDS, eventually

pytestmark = pytest.mark.root
HERE = Path(__file__).resolve().parent
REASON_CHARS_MAX = 197


def program(lab, name, text):
    """Writes a program that the feed runs as its own user. It may leave files beside itself."""
    path = lab.dir / "fakes" / name
    path.parent.mkdir(exist_ok=True)
    path.parent.chmod(0o777)
    path.write_text(text)
    path.chmod(0o755)
    return path


def start_feed(mx1, nodes, **postfix):
    return mx1.feed({node.name: node.port for node in nodes}, {
        "feed.lease_ttl": "5s", "dovecot.enabled": "no", "postfix.enabled": "yes",
        "postfix.interval": "1s", **{f"postfix.{key}": value for key, value in postfix.items()}})


def stops_cleanly(feed):
    feed.stop()
    assert "event=feed.stopped code=0" in feed.log()


# ---- a real Postfix ------------------------------------------------------------------------------

class Relay(Postfix):
    """It relays each domain to its port, and defers all other mail. It retries only on demand."""

    def __init__(self, lab, name, ports):
        super().__init__(lab, name, SimpleNamespace(lmtp_port=None))
        routes = " ".join(f"{domain}=smtp:[127.0.0.1]:{port}" for domain, port in ports.items())
        self.settings |= {"transport_maps": f"inline:{{ {routes} }}",
                          "default_transport": "retry:4.4.1 this route is not given",
                          "smtpd_client_connection_count_limit": 0}

    def send(self, sender, *recipients):
        with smtplib.SMTP("127.0.0.1", self.smtp_port, "client.test", TIMEOUT_SECONDS) as smtp:
            assert smtp.sendmail(sender, recipients, "Subject: x\n\nx\n") == {}

    def some_ids(self, state, count):
        ids = [item["queue_id"] for item in self.queue() if item["queue_name"] == state]
        return self.lab.random.sample(ids, min(count, len(ids)))

    def wait_until_idle(self):
        eventually(lambda: {item["queue_name"] for item in self.queue()} <= {"deferred", "hold"})

    def has_a_busy_day(self, count):
        for sender, domain, percent in (("s@src.test", "ok.test", 45), ("s@ok.test", "no.test", 10),
                                        ("s@src.test", "far.test", 45)):
            run("/usr/sbin/smtp-source", "-m", count * percent // 100, "-s", 8, "-l", 300,
                "-f", sender, "-t", f"u{self.lab.random.randrange(32768)}@{domain}",
                f"127.0.0.1:{self.smtp_port}")
        self.send("several@src.test", "a@ok.test", "b@far.test", "c@ok.test", "d@far.test")
        # The operator holds, releases, requeues, deletes and expires messages.
        for state, option, one_in in (("deferred", "-h", 20), ("hold", "-H", 40),
                                      ("deferred", "-r", 20), ("deferred", "-d", 20),
                                      ("deferred", "-e", 40)):
            run("/usr/sbin/postsuper", "-c", self.config_dir, option, "-",
                input="".join(f"{id}\n" for id in self.some_ids(state, count // one_in + 1)))
        if self.lab.random.randrange(3) == 0:
            self.tool("postqueue", "-f")


def start_sink(lab, port, *options):
    sink = Process(lab, "sink")
    sink.spawn("/usr/sbin/smtp-sink", "-u", "postfix", *options, f"127.0.0.1:{port}", 1000)
    sink.wait_for_port(port)
    return sink


def queued(relays):
    return {(item["queue_id"], item["queue_name"], item["sender"].replace("MAILER-DAEMON", ""),
             item["message_size"],
             *sorted((to["address"], to.get("delay_reason", "")[:REASON_CHARS_MAX])
                     for to in item["recipients"]))
            for relay in relays for item in relay.queue()}


def recorded_as_queued(cluster):
    return {(item["id"], item["state"], item["sender"], int(item["bytes"]),
             *sorted((to["address"], (to.get("reply") or "")[:REASON_CHARS_MAX])
                     for to in item["recipients"] if to["outcome"] == "open"))
            for item in cluster.ask("queue list mx1")["items"]}


def recorded_outcomes(cluster):
    """Returns (id, recipient, outcome) for the items that have left the queue."""
    items = eventually(lambda: cluster.ask("queue list mx1 --closed"))["items"]
    return [(item["id"], to["address"], to["outcome"])
            for item in items if item.get("closed") for to in item["recipients"]]


def logged_outcomes(relays):
    """The key is (id, recipient), or the id alone for all other recipients of that item."""
    outcomes = {}
    for tag, id, text in re.findall(r"/(\w+)\[\d+\]: (\w+): (.*)",
                                    "".join(relay.log() for relay in relays)):
        if found := re.match(r"to=<(.*?)>,.*?, status=(sent|bounced)", text):
            outcomes[id, found[1]] = "delivered" if found[2] == "sent" else "bounced"
        elif tag == "qmgr" and re.search("status=(force-)?expired, returned", text):
            outcomes[id] = "expired"
        elif (tag, text) == ("qmgr", "removed"):
            outcomes.setdefault(id, "unknown")
        elif (tag, text) == ("postsuper", "removed"):
            outcomes[id] = "deleted"
        elif tag == "pickup" and (found := re.search(r"orig_id=(\w+)", text)):
            outcomes[found[1]] = "requeued"
    return outcomes


def differences(cluster, relays):
    real, recorded = queued(relays), recorded_as_queued(cluster)
    ended, logged = recorded_outcomes(cluster), logged_outcomes(relays)
    return ([f"only Postfix has {item}" for item in real - recorded]
            + [f"only the record has {item}" for item in recorded - real]
            + [f"{id} to {to} is {right}, not {outcome}" for id, to, outcome in ended
               if (right := logged.get((id, to), logged.get(id, "open"))) != outcome])


def closed_but_queued(cluster, relays):
    """The record is read first, so an item that leaves meanwhile is in neither set."""
    return {id for id, _, _ in recorded_outcomes(cluster)} & {item[0] for item in queued(relays)}


@pytest.mark.seconds(30, full=400)
def test_items_and_outcomes_equal_those_of_postfix(cluster, lab, full):
    messages, rounds = (5000, 20) if full else (300, 4)
    nodes, mx1 = start_one_shard(cluster), Holder.host(cluster, "mx1", "store-a")
    ports = {domain: lab.port() for domain in ("ok.test", "no.test", "far.test")}
    start_sink(lab, ports["ok.test"])
    start_sink(lab, ports["no.test"], "-f", "rcpt")
    relays = a, b = Relay(lab, "a", ports), Relay(lab, "b", ports)
    a.start()
    b.start()
    postqueue = program(lab, "postqueue", (HERE / "cut_postqueue.py").read_text())
    cut, cuts = postqueue.with_name("cut"), postqueue.with_name("cuts")
    settings = {"config_directories": f"{a.config_dir} {b.config_dir}", "postqueue": postqueue}
    cluster.change("config set users.shard '*=none'", confirm="users.shard")
    feed = start_feed(mx1, nodes, **settings)
    eventually(lambda: "MQ-FEED-QUEUE-UNASSIGNED" in feed.log())
    eventually(lambda: cluster.ctl("queue assign mx1 mail"))

    cut.touch()
    for n in range(1, rounds + 1):
        a.has_a_busy_day(messages * 8 // 10 // rounds)
        b.has_a_busy_day(messages * 2 // 10 // rounds)
        assert closed_but_queued(cluster, relays) == set()
        if n == rounds // 2:
            feed.kill(children=False)
            feed = start_feed(mx1, nodes, **settings)
        elif n == rounds // 2 + 1:
            leader = eventually(lambda: cluster.nodes[{
                row["name"]: row["leader"] for row in cluster.ask("shards")["shards"]}["mail"]])
            leader.kill()
        time.sleep(0 if full else 0.7)  # a small round is shorter than the interval of the feed
    leader.start()
    eventually(cuts.exists)
    assert closed_but_queued(cluster, relays) == set()
    cut.unlink()

    # The far server comes up. It takes some of the deferred messages, and later it bounces some.
    for relay in relays:
        relay.wait_until_idle()
    for options in ((), ("-f", "rcpt")):
        far = start_sink(lab, ports["far.test"], *options)
        for relay in relays:
            for id in relay.some_ids("deferred", messages // 20 + 2):
                relay.tool("postqueue", "-i", id)
        for relay in relays:
            relay.wait_until_idle()
        far.kill()

    eventually(lambda: differences(cluster, relays), equals=[])
    assert closed_but_queued(cluster, relays) == set()
    ended, queues = recorded_outcomes(cluster), cluster.ask("queue list")["queues"]
    unknown = {id for id, _, outcome in ended if outcome == "unknown"}
    assert sum(int(queue["unexplained"]) for queue in queues) == len(unknown)
    assert queued(relays) and ended
    eventually(lambda: all_voters_follow(cluster))
    cluster.ctl("verify --deep")
    stops_cleanly(feed)
    print(f"{len(queued(relays))} items are queued, {cuts.stat().st_size} listings were cut, and "
          f"the outcomes are {dict(Counter(outcome for _, _, outcome in ended))}")


@pytest.mark.seconds(5)
def test_the_feed_needs_the_groups_of_its_package(lab):
    """NoNewPrivileges= of its unit disables the set-group-id bit of postqueue."""
    def postfix_makes_the_queue():  # with its own modes
        shutil.rmtree(relay.dir / "queue")
        (relay.dir / "queue").mkdir()
        relay.tool("postfix", "check")

    def as_feed(groups, *command):
        done = run("setpriv", "--reuid", "nobody", "--regid", "nogroup", groups, "--no-new-privs",
                   "--inh-caps=-all", "--bounding-set=-all", *command, code=None)
        return done.stdout + done.stderr

    sysusers = (HERE.parents[2] / "packaging/sysusers.d/mailfeed.conf").read_text()
    groups = ",".join(set(re.findall(r"(?m)^m mailfeed (\S+)", sysusers))
                      & {group.gr_name for group in grp.getgrall()})
    relay = Relay(lab, "mx1", {"closed.test": lab.port()})
    relay.configure = postfix_makes_the_queue
    relay.start()
    relay.send("a@example.org", "b@closed.test")
    relay.wait_until_idle()
    log = lab.dir / "mail.log"
    log.write_text("a line")
    log.chmod(0o640)
    shutil.chown(log, group="adm")

    for command, content in (((relay.postqueue, "-c", relay.config_dir, "-j"), '"b@closed.test"'),
                             (("cat", log), "a line")):
        assert content in as_feed(f"--groups={groups}", *command)
        assert "denied" in as_feed("--clear-groups", *command)


# ---- a Postfix whose programs only print what the test has prepared ------------------------------

class FakePostfix:
    def __init__(self, cluster, lab):
        self.bj1 = start_one_shard(cluster)[0]
        eventually(lambda: cluster.ctl("queue assign mx1 mail"))
        self.mx1, self.dir = Holder.host(cluster, "mx1", "store-a"), lab.dir / "fakes"
        self.arrival, self.cursor = int(time.time()) - 100, 0
        self.programs = {name: program(lab, name, text) for name, text in {
            "postqueue": f"#!/bin/sh\nexec cat {self.dir}/listing\n",
            "postconf": f"#!/bin/sh\necho 'postfix\n{self.dir}/mail.log\n'\n",
            "postmulti": f"#!/bin/sh\necho '-       -       y       {self.dir}'\n",
            "journalctl": (HERE / "fake_journalctl.py").read_text()}.items()}
        for name in ("listing", "mail.log", "journal"):
            (self.dir / name).touch()

    def start_feed(self, **settings):
        return start_feed(self.mx1, [self.bj1], **self.programs, **settings)

    def item(self, id, size=1, sender="s@src.test", to="bo@far.test", reason="later"):
        return json.dumps({
            "queue_name": "deferred", "queue_id": id, "arrival_time": self.arrival,
            "message_size": size, "forced_expire": False, "sender": sender,
            "recipients": [{"address": to, "delay_reason": reason}]}) + "\n"

    def lists(self, items):
        (self.dir / "listing.new").write_text("".join(items))
        (self.dir / "listing.new").rename(self.dir / "listing")

    def has(self, *ids):
        self.lists(map(self.item, ids))

    def logs(self, tag, text, seconds_after_arrival=50):
        self.cursor += 1
        with (self.dir / "journal").open("a") as journal:
            print(json.dumps({
                "__CURSOR": f"s={self.cursor}", "SYSLOG_FACILITY": "2", "MESSAGE": text,
                "__REALTIME_TIMESTAMP": f"{self.arrival + seconds_after_arrival}000000",
                "SYSLOG_IDENTIFIER": f"postfix/{tag}"}, separators=(",", ":")), file=journal)


def sweeps(feed, count, listed, seconds=60):
    """Waits for so many whole sweeps over `listed` items. Returns the fields of their log lines."""
    def look():
        lines = re.findall(rf"=feed.queue_status .*complete=1 .*listed={listed} .*", feed.log())
        return len(lines) >= count and [dict(re.findall(r"(\w+)=(\S+)", line)) for line in lines]
    return eventually(look, seconds=seconds)


@pytest.mark.seconds(20)
def test_outcomes_come_from_the_journal(cluster, lab):
    def state(id):
        item = cluster.ask(f"queue show mx1 {id}")["items"][0]
        return item["outcome"] if item.get("closed") else item["state"]

    postfix = FakePostfix(cluster, lab)
    attempt = "to=<bo@far.test>, relay=x, delay=1, delays=1/0/0/0"
    postfix.has("one", "two", "three", "four", "five")
    feed = postfix.start_feed(log="journal")  # postmulti names the instance
    sweeps(feed, 2, listed=5)
    eventually(lambda: state("four"), equals="deferred")

    postfix.has("two", "three", "four", "five")
    postfix.logs("smtp", f"one: {attempt}, dsn=2.0.0, status=sent (250 ok)")
    postfix.logs("qmgr", "one: removed")
    eventually(lambda: state("one"), equals="delivered")

    feed.kill(children=False)
    postfix.has("three", "four", "five")
    postfix.logs("postsuper", "two: removed")
    feed = postfix.start_feed(log="journal")
    eventually(lambda: state("two"), equals="deleted")
    assert "--after-cursor=s=" in (postfix.dir / "journalctl.args").read_text()

    postfix.has("four", "five")
    eventually(lambda: state("three"), equals="unknown")  # the log is late
    postfix.logs("smtp", f"three: {attempt}, dsn=5.0.0, status=bounced (550 no)")
    postfix.logs("qmgr", "three: removed")
    eventually(lambda: state("three"), equals="bounced")

    postfix.has("four")
    postfix.logs("qmgr", "five: removed", seconds_after_arrival=-30)  # the clock was set back
    eventually(lambda: state("five"), equals="unknown")
    assert state("four") == "deferred"
    eventually(lambda: "event=feed.journal_ended" in feed.log())
    assert cluster.ask("queue list")["queues"][0]["site"] == "beijing"

    forget = "queue forget mx1 --confirm mx1 --reason test"
    assert "a feed still reports it" in Holder(cluster).is_refused(forget)
    stops_cleanly(feed)
    cluster.ctl(forget)
    assert cluster.ask("queue list")["queues"] == []
    answer = json.loads(cluster.ctl("-o json queue show mx1 four", code=None).stdout)
    assert not (answer.get("data") or {}).get("items")


@pytest.mark.full_only
@pytest.mark.seconds(100)
def test_a_queue_of_100000_messages_costs_little(cluster, lab):
    def mib(key):
        status = Path(f"/proc/{feed.pid}/status").read_text()
        return int(re.search(rf"{key}:\s*(\d+)", status)[1]) // 1024

    count, postfix = 100000, FakePostfix(cluster, lab)
    settings = {"config_directories": postfix.dir, "log": postfix.dir / "mail.log"}
    feed = postfix.start_feed(**settings)
    sweeps(feed, 1, listed=0)
    print(f"Without a queue, the feed has {mib('VmRSS')} MiB.")

    postfix.lists(postfix.item(
        f"4jY{i:08}z1Sx", 500 + i % 9000, f"s{i % 977}@src.test", f"user{i}@far.test",
        f"connect to mx.far.test[192.0.2.{i % 250}]:25: Connection timed out")
        for i in range(count))
    first, at_rest, *_ = sweeps(feed, 2, listed=count, seconds=300)
    print(f"With {count} items, the first sweep takes {first['took_ms']} ms, and one at rest "
          f"{at_rest['took_ms']} ms. The feed has {mib('VmHWM')} MiB at most.")

    feed.kill(children=False)
    feed = postfix.start_feed(**settings)
    again = sweeps(feed, 1, listed=count, seconds=300)[0]
    print(f"After a restart, the sweep takes {again['took_ms']} ms and {mib('VmHWM')} MiB.")
    assert again["changed"] == "0"
    assert int(cluster.ask("queue list")["queues"][0]["open"]) == count
