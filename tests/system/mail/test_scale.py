"""A new cluster takes in all messages of a real Dovecot, at a measured cost.

The full size has 1,000,000 messages in 2,000 mailboxes, in three rounds. A node of the other site
must agree with doveadm on every mailbox, and on every message of five users. No process may use
over 64 MiB. The test prints times, rates, memory, and what 10^9 messages would cost.
"""
import os
import re
import shutil
import time
from contextlib import suppress
from statistics import median
from types import SimpleNamespace

import pytest

from lib.cluster import ini
from lib.dovecot import OWNER
from lib.lab import Process, run
from lib.measure import processor_ms
from lib.reporting import (THREE_SITES, Reporter, Store, assign, descendants, numbers, proc,
                           wait_until_recorded)
from lib.replicas import DEFAULT_TIMERS
from lib.wait import eventually

BOXES_A_USER, SECONDS_MAX, MEMORY_KIB_MAX, SEGMENT_MIB = 10, 1800, 65536, 4
MAP_BYTES = 256 << 30  # of a shard
COUNTS = ("guid", "messages", "uidnext", "highestmodseq")


def make_mail(store, per_box):
    """All mailboxes have hard links to the same files. Their dates span ten years."""
    model, random = store.dir / "model", store.lab.random
    for name in ("cur", "new", "tmp"):
        (model / name).mkdir(parents=True)
    for n in range(1, per_box + 1):
        text = f"Subject: message {n}\n\n{'x':>{random.randrange(1, 2000)}}\n"
        date = 1500000000 + n * (300000000 // per_box)
        flags = "".join(flag for flag, share in zip("FRSab", (0.05, 0.125, 0.8, 0.1, 0.25))
                        if random.random() < share)
        file = model / (f"cur/{date}.M{random.randrange(100000, 400000)}"
                        f"P{random.randrange(1000, 33768)}.mx1,S={len(text)},W={len(text) + 3}"
                        f":2,{flags}")
        file.write_text(text)
        os.utime(file, (date, date))
    for user in store.users:
        for folder in ("", *(f".Folder{n}" for n in range(1, BOXES_A_USER))):
            box = store.home(user) / "Maildir" / folder
            shutil.copytree(model, box, copy_function=os.link)
            (box / "dovecot-keywords").write_text("0 $Label1\n1 NonJunk\n")
    run("chown", "-R", f"{OWNER.pw_uid}:{OWNER.pw_gid}", store.homes)


def counts(users, mailboxes_of):
    return sorted((user, *(str(box[field]) for field in COUNTS))
                  for user in users for box in mailboxes_of(user))


def own_seconds(process):
    ticks = proc(process.pid, "stat").rpartition(") ")[2].split()[11:13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def written_bytes(process):
    """write_bytes would count whole folios of the page cache, and show ten times as much."""
    return int(re.search(r"wchar: (\d+)", proc(process.pid, "io"))[1])


def anonymous_mib_below(process):
    return sum(int(kib) for pid in descendants(process.pid)
               for kib in re.findall(r"RssAnon:\s*(\d+)", proc(pid, "status"))) / 1024


def last_segment(node):
    """The head of each file of the log has the number of its segment."""
    found = [0]
    for file in node.dir.glob("data/log/*.log"):
        with suppress(OSError), file.open("rb") as segment:
            found.append(int.from_bytes(segment.read(56)[48:], "little"))
    return max(found)


def synchronise(cluster, store, feed, messages):
    """Waits until sh1 has all, and returns the seconds since the call."""
    began, quarters, feed_mib, dovecot_mib = time.monotonic(), [0], 0, 0
    while True:
        time.sleep(0.2)  # the growing pauses of eventually() would spoil the figure
        held = {"mailboxes": 0, "messages": 0}
        with suppress(AssertionError, LookupError):
            held = cluster.ask("--node sh1 --local store list")["stores"][0]
        seconds = time.monotonic() - began
        assert feed.is_running() and seconds < SECONDS_MAX, held
        quarters += [seconds] * (4 * int(held["messages"]) // messages + 1 - len(quarters))
        feed_mib = max(feed_mib, anonymous_mib_below(feed))
        dovecot_mib = max(dovecot_mib, anonymous_mib_below(store))
        if (int(held["mailboxes"]), int(held["messages"])) == (len(store.users) * BOXES_A_USER,
                                                               messages):
            print(f"synchronised in {seconds:.1f} s, {messages / seconds:.0f} messages a second; "
                  f"load {os.getloadavg()[0]:.1f}\n  seconds of each quarter:",
                  *(f"{b - a:.1f}" for a, b in zip(quarters, quarters[1:])),
                  f"\n  most anonymous memory below the feed: {feed_mib:.1f} MiB, "
                  f"below Dovecot's master: {dovecot_mib:.1f} MiB")
            return seconds


def one_round(cluster, store, messages, full):
    """Starts a new cluster and a new feed on the same mail, and returns their figures."""
    for node in cluster.nodes.values():
        node.stop()
    shutil.rmtree(cluster.dir, ignore_errors=True)
    for cache in store.homes.glob("*/Maildir/**/dovecot.index.cache"):
        cache.unlink()  # as in a store whose mail was never read by IMAP
    cluster.lab.node_settings = {}
    cluster.create(**THREE_SITES, settings=DEFAULT_TIMERS if full else None)
    nodes, sz1 = list(cluster.nodes.values()), cluster.nodes["sz1"]
    with (sz1.dir / "mailquorumd.conf").open("a") as config:  # so that they can be counted
        config.write(ini({"raft.segment_bytes": f"{SEGMENT_MIB}MB"}))
    cluster.start_nodes()
    assign(cluster, "mail", *store.users)
    feed = Reporter(cluster, store, settings={"dovecot.sweep_interval": "10s",
                                              "feed.lease_ttl": "15s"})
    feed.dial(nodes)

    before = {node: (own_seconds(node), written_bytes(node)) for node in nodes}
    dovecot_ms, segment = processor_ms(store), last_segment(sz1)
    feed.start()
    watch = Process(cluster.lab, "memwatch")
    watch.spawn(cluster.lab.build / "memwatch", "--interval", 50,
                *(process.pid for process in (feed, *nodes)))
    seconds = synchronise(cluster, store, feed, messages)
    mail_host = (processor_ms(feed, store) - dovecot_ms) / 1000
    print(f"  processor of the mail host: {mail_host:.2f} s, of it mailfeed {own_seconds(feed)} s "
          f"and Dovecot's services {(processor_ms(store) - dovecot_ms) / 1000} s")
    used = {node.name: own_seconds(node) - before[node][0] for node in nodes}
    written = {node.name: (written_bytes(node) - before[node][1]) / messages for node in nodes}
    watch.stop()
    kib = {row["pid"]: row["most_kib"] for row in map(numbers, watch.log().splitlines()[-4:])}
    for process in (feed, *nodes):
        print(f"  {process.name}: at most {kib[process.pid] / 1024:.1f} MiB of anonymous memory")
    for name in used:
        print(f"  {name}: {used[name]:.2f} s; {written[name]:.1f} bytes a message for log, store "
              "and peers")
    assert max(kib.values()) < MEMORY_KIB_MAX
    leader = eventually(lambda: [row["leader"] for row in cluster.ask("shards")["shards"]
                                 if row["name"] == "mail"][0])

    truth = counts(store.users, store.mailboxes)
    assert len(truth) == len(store.users) * BOXES_A_USER
    assert truth == counts(store.users, lambda user: cluster.ask(
        f"--node sh1 --local mailbox list {user}")["mailboxes"])
    wait_until_recorded(cluster, ["sh1"], store, cluster.lab.random.sample(store.users, 5))
    feed.stop()
    return SimpleNamespace(seconds=seconds, mail_host=mail_host, leader=used.pop(leader),
                           follower=max(used.values()), written=written["sz1"],
                           log=((last_segment(sz1) - segment) * SEGMENT_MIB << 20) / messages)


def bytes_a_message(cluster, messages):
    """Stops a follower to read its database, and returns the bytes of the pages in use."""
    def per_message(line, *names):
        return ", ".join(f"{name} {numbers(line)[name] / messages:.1f}" for name in names)

    sz1 = cluster.nodes["sz1"]
    sz1.stop()
    outputs = [run(cluster.lab.build / "db_bytes", file.parent).stdout
               for file in sz1.dir.glob("data/shards/*/*/data.mdb")]
    said = next(each for each in outputs if re.search("(?m)^table message rows=[1-9]", each))
    file, row = (re.search(f"(?m)^{start} .*", said)[0] for start in ("file", "message"))
    print("store of sz1, bytes a message:", per_message(file, "allocated", "used", "free"))
    for name, table in re.findall(r"(?m)^table (\S+) (rows=[1-9].*)", said):
        print(f"  table {name}: {numbers(table)['rows']} rows fill {numbers(table)['fill']} % of "
              "its leaves;", per_message(table, "leaf", "branch", "overflow"))
    print("  a message row:",
          per_message(row, "key", "fixed", "guid", "keywords", "hash", "node", "slack"))
    sz1.start()
    print(f"sz1 follows again {seconds_of(cluster.wait_until_whole):.1f} s after its start")
    return numbers(file)["used"] / messages


def seconds_of(function, *arguments):
    began = time.monotonic()
    function(*arguments)
    return time.monotonic() - began


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(30, full=1800)
def test_all_messages_reach_the_other_site(cluster, lab, full):
    messages, mailboxes, rounds = (1000000, 2000, 3) if full else (5000, 50, 1)
    store = Store(lab)
    store.start(*(f"u{n}" for n in range(mailboxes // BOXES_A_USER)))
    make_mail(store, messages // mailboxes)
    print(f"Dovecot has indexed it in {seconds_of(counts, store.users, store.mailboxes):.1f} s")

    rounds = [one_round(cluster, store, messages, full) for _ in range(rounds)]
    size, last = bytes_a_message(cluster, messages), rounds[-1]
    save = seconds_of(cluster.ctl, f"snapshot save {lab.dir}/snapshot --timeout 3m")
    verify = seconds_of(cluster.ctl, "verify --deep --timeout 3m")

    times, save_rate = 1e9 / messages, (lab.dir / "snapshot").stat().st_size / save
    print(f"medians of {len(rounds)} rounds, and what 10^9 messages would take:")
    for name, text in (("seconds", "until sh1 has all"), ("mail_host", "processor, mail host"),
                       ("leader", "processor, leader"), ("follower", "processor, busier follower")):
        seconds = median(getattr(each, name) for each in rounds)
        print(f"  {text}: {seconds:.2f} s; {seconds * times / 3600:.1f} h")
    print(f"""10^9 messages in {mailboxes * times:.0f} mailboxes (a byte a message is a GB):
  disk: {size:.1f} GB of pages on each node; the map of a shard holds {MAP_BYTES / 1e9:.0f} GB
  memory: a feed keeps 88 bytes a mailbox, {88 * mailboxes * times / 1e6:.0f} MB if one had all
  log: {last.log:.1f} GB with the padding of batches; with the store {last.written:.1f} GB of writes
  a new node: {size * 1e9 / save_rate / 60:.0f} min at the {save_rate / 1e6:.0f} MB/s of a snapshot
  verify --deep: {verify:.1f} s here, from memory; {verify * times / 60:.0f} min""")
