"""`status` names four problems of a mail host, and says what to do.

They are a locked mailbox, a doveadm that hangs, a feed without a node, and a node without a quorum.
"""
import re

import pytest

from lib.cluster import EXIT_NO_QUORUM, EXIT_YELLOW
from lib.reporting import Reporter, Store, assign
from lib.wait import eventually


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(60)
def test_status_names_each_problem_and_the_next_step(cluster, lab):
    def status(code=None):
        done = cluster.ctl("status --node sh1 -o wide", code)
        return done.stdout + done.stderr

    def wait_until_named(pattern, code=EXIT_YELLOW):
        def look():
            screen = status(code)
            assert re.search(pattern, screen) and "next: " in screen, screen
            return screen
        print(eventually(look, seconds=90))

    def wait_until_reported(user, messages):
        eventually(lambda: [box["messages"] for box in
                            cluster.ask(f"mailbox list {user}")["mailboxes"]], equals=[messages])

    cluster.start()
    store = Store(lab)
    store.start("anna", "bo")
    assign(cluster, "mail-beijing", "anna", "bo")
    store.save("anna")
    store.save("bo")
    Reporter(cluster, store, settings={
        "dovecot.doveadm": store.doveadm_that_hangs(), "dovecot.pull_deadline": "5s",
        "dovecot.locked_after": "5s", "feed.lease_ttl": "15s"}).start()
    wait_until_reported("anna", 1)
    wait_until_reported("bo", 1)

    holder = store.hold_lock("bo")
    store.save("anna")
    store.write_file("bo", "", b"Subject: two\n\ntext\n")
    wait_until_named(f"MQ-FEED-USER-STUCK.*bo.*{holder.pid}")
    wait_until_reported("anna", 2)  # she does not wait for bo
    holder.kill()
    eventually(lambda: "MQ-FEED-USER-STUCK" not in status())

    store.add_user("hang")
    assign(cluster, "mail-beijing", "hang")
    wait_until_named("MQ-FEED-(USER|USER-STUCK|SWEEP).*hang")

    lab.burn(cluster.nodes_at("beijing"))
    wait_until_named("FEED_SILENT.*mail-beijing")

    cluster.nodes["wit1"].kill()
    wait_until_named("NO[ _]QUORUM", EXIT_NO_QUORUM)
