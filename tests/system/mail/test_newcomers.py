"""Users get a shard without a command, also when two sites report them at once."""
import re

import pytest

from lib.reporting import Reporter, Store, assign
from lib.wait import eventually

USERS = [f"n{n}" for n in range(10)]
EXIT_REFUSED, EXIT_USAGE = 20, 64
# A list may have no more rules, and no more bytes.
MOST_RULES = " ".join(f"*@department-{n}.of-the-university-of-beijing.test=mail-beijing"
                      for n in range(10, 42))
CONFIRMED = "--confirm users.shard --reason test"


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(40)
def test_new_users_get_a_shard_by_themselves(cluster, lab):
    def shards(user=""):
        return [row["shard"] for row in cluster.ask(f"user list {user}")["users"]]

    def reports(user):
        """Returns how many stores have reported the INBOX."""
        return sum(len(box["stores"]) for box in cluster.ask(f"mailbox list {user}")["mailboxes"])

    def comes(user, store):
        store.add_user(user)
        store.save(user)

    cluster.start()
    beijing, shanghai = Store(lab, "beijing"), Store(lab, "shanghai")
    feeds = Reporter(cluster, beijing), Reporter(cluster, shanghai, "shanghai")
    for store in (beijing, shanghai):
        store.start(*USERS)
        for user in USERS:
            store.save(user)

    # Both sites report the same users, and the leader of the directory dies meanwhile.
    for feed in feeds:
        feed.start()
    eventually(shards)
    leader = eventually(lambda: [cluster.nodes[row["leader"]] for row in
                                 cluster.ask("shards")["shards"] if row["name"] == "directory"][0])
    leader.kill()
    for user in USERS:
        eventually(lambda: reports(user), equals=2)
    leader.start()
    eventually(lambda: len(shards()), equals=len(USERS))

    comes("anna", beijing)
    comes("chen", shanghai)
    eventually(lambda: shards("anna"), equals=["mail-beijing"])
    eventually(lambda: shards("chen"), equals=["mail-shanghai"])
    cluster.ctl("user assign chen mail-beijing", code=EXIT_REFUSED)

    # A mistyped name is a problem until it is corrected, and gets no shard.
    with shanghai.users_file.open("a") as users:
        users.write("chne\n")
    eventually(lambda: "MQ-FEED-USER-UNKNOWN" in cluster.details())
    eventually(lambda: shards("chne"), equals=[])
    shanghai.write_users()
    eventually(lambda: "MQ-FEED-USER-UNKNOWN" not in cluster.details())

    # An operator undoes a wrong assignment.
    assign(cluster, "mail-shanghai", "dora")
    comes("dora", beijing)
    eventually(lambda: reports("dora"), equals=1)
    cluster.ctl("user remove dora --confirm dora --reason test")
    eventually(lambda: reports("dora"), equals=1)
    assert shards("dora") == ["mail-beijing"]
    cluster.ctl("user remove dora --plan")
    cluster.ctl("user rename dora dora.li")
    assert reports("dora.li") == 1

    cluster.ctl(f"config set users.shard *=mail-bejing {CONFIRMED}", code=EXIT_REFUSED)
    cluster.ctl(f"config set users.shard '{MOST_RULES}' {CONFIRMED}")
    said = cluster.ctl(f"config set users.shard *=none {CONFIRMED}").stdout
    cluster.ctl(re.search(r"(?m)^undo: clusterctl (.*) --plan$", said)[1] + f" {CONFIRMED}")
    assert cluster.ask("config get users.shard")["settings"][0]["value"] == MOST_RULES
    cluster.ctl(f"config set users.shard '{MOST_RULES.replace('@', '@the-old-')}' --plan",
                code=EXIT_USAGE)

    # Without a rule, a new user gets no shard.
    cluster.change("config set users.shard *=none", confirm="users.shard")
    for node in cluster.nodes_at("beijing"):
        eventually(lambda: cluster.ask(f"--node {node.name} --local config get users.shard")
                   ["settings"][0]["value"], equals="*=none")
    comes("stranger", beijing)
    feeds[0].wait_for_log("event=feed.user_unassigned user=stranger")
    eventually(lambda: "MQ-FEED-UNASSIGNED" in cluster.details())
