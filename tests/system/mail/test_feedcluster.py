"""mailfeed reports real mail to a real cluster whose leaders are killed. The record stays true."""
import time

import pytest

from lib.reporting import BOXES, THREE_SITES, Reporter, Store, assign, wait_until_recorded
from lib.wait import eventually

USERS = ["anna", "bo", "carl"]
CHANGES = "mailbox changes anna Big/INBOX --since"
EXIT_REFUSED = 20


def changes(cluster, since, options=""):
    """Returns (UID, is expunged) of all pages. A page starts where the one before has ended."""
    found = []
    for _ in range(100):
        page = cluster.ask(f"{CHANGES} {since} {options}")
        found += [(change["uid"], change["expunged"]) for change in page["changes"]]
        since = page["next_since"]
        if page["complete"] or not options:
            break
    return sorted(found)


@pytest.mark.root
@pytest.mark.seconds(100)
def test_every_node_holds_what_doveadm_says(cluster, lab, build):
    def wait_until_true(*nodes):
        wait_until_recorded(cluster, nodes or cluster.nodes, store, USERS)

    lab.build = build.asan  # at the full size, too
    cluster.create(**THREE_SITES)
    cluster.start_nodes()
    cluster.change("config set users.shard *=none", confirm="users.shard")
    assign(cluster, "mail", *USERS)
    store = Store(lab)
    store.start(*USERS, "unassigned")
    for user in USERS:
        store.create(user, *BOXES[1:])
        store.save(user)
    feed = Reporter(cluster, store, settings={"dovecot.sweep_cpu": 100})
    feed.dial(cluster.nodes.values())
    feed.start()
    store.change_at_random(USERS, 60)
    wait_until_true()

    store.change_at_random(USERS, 20)
    leader = eventually(lambda: [cluster.nodes[row["leader"]] for row in
                                 cluster.ask("shards")["shards"] if row["name"] == "mail"][0])
    leader.kill()
    store.change_at_random(USERS, 40)
    wait_until_true(*cluster.nodes.keys() - {leader.name})
    leader.start()

    feed.crash()
    store.change_at_random(USERS, 20)
    feed.dial([cluster.nodes["sz1"]])
    feed.start()
    wait_until_true()

    store.import_big_mailbox("anna")
    time.sleep(1.5)  # the expunge is likely to meet a report that is under way
    store.adm("expunge -u anna mailbox Big/INBOX uid 100:1900")
    wait_until_true("bj1")

    since = eventually(lambda: cluster.ask("mailbox show anna Big/INBOX"))["mailbox"]["change"]
    store.adm(r"flags add -u anna '\Answered' mailbox Big/INBOX all")
    store.adm("expunge -u anna mailbox Big/INBOX uid 2001:2100")
    wait_until_true("bj1")
    expected = [(uid, 2001 <= uid <= 2100) for uid in (*range(1, 100), *range(1901, 2501))]
    assert changes(cluster, since) == expected
    assert changes(cluster, since, "--limit 50") == expected
    cluster.ctl(f"{CHANGES} 999999999", code=EXIT_REFUSED)

    # A touch reaches the feed of the user, and not that of another store.
    store.save("bo")
    (lab.dir / "nobody").touch()
    other = Reporter(cluster, store, "shanghai",
                     settings={"dovecot.users_file": lab.dir / "nobody"})
    other.start()
    eventually(lambda: other.events("feed.status"))
    cluster.ctl("mailbox touch bo INBOX")
    eventually(lambda: any(feed.counts("hints")))
    wait_until_true("sh1")
    other.stop()
    assert other.events("feed.stopped") and not any(other.counts("hints"))
    assert cluster.ctl("mailbox touch bob INBOX", code=None).returncode != 0

    assert feed.log().count("event=feed.user_unassigned user=unassigned") == 2  # once a start
    feed.stop()
    assert "event=feed.stopped code=0" in feed.log().splitlines()[-1]
    cluster.ctl("verify --deep")
