"""All nodes are dead, and new mail still reaches the other store, also when both feeds restart.

The full size keeps the nodes dead for ten minutes under load. The record catches up afterwards.
"""
import contextlib
import time

import pytest

from lib.repairs import mail_keeps_coming
from lib.wait import eventually


@pytest.mark.seconds(40, full=780)
def test_mail_is_copied_while_the_nodes_are_dead(sites, beijing, shanghai, cluster, ledger, lab,
                                                 full):
    def gets_mail_and_flags():
        for client in clients:
            home = sites.home_of(client.user)
            client.gets_mail_by_lmtp(at=home)
            # Dovecot sends no hint for this. Only a sweep finds it.
            home.dovecot.adm(f"flags add -u {client.user} $Step{next(steps)} mailbox INBOX uid 1")
        sites.wait_until_equal(*users)

    def load_for(seconds):
        """At the full size: mail keeps coming, and each message is at the copy a little later."""
        end = time.monotonic() + seconds
        with contextlib.ExitStack() as load:
            for client in clients:
                load.enter_context(mail_keeps_coming(client, at=sites.home_of(client.user)))
            while time.monotonic() < end:
                client = lab.random.choice(clients)
                copy = shanghai if sites.home_of(client.user) is beijing else beijing
                accepted = {(id,) for id in set(client.accepted)}
                eventually(lambda: accepted - set(copy.dovecot.fetch(client.user, "hdr.subject")),
                           equals=set())
                time.sleep(2)

    users = [f"u{n}@{site.name}.test" for site in sites for n in range(3 if full else 1)]
    clients, steps = [ledger.client(user) for user in users], iter(range(100))
    sites.start(*users, paired=False)
    sites.pair()  # so the partner stands in no configuration file
    gets_mail_and_flags()
    eventually(cluster.says_all_mail_is_twice)
    for user in users:  # a feed learns the home of a new user some seconds after the record
        home = sites.home_of(user)
        file = home.feed.settings["feed.state_directory"] / "homes"
        eventually(lambda: f"\t{home.name}\t{user}\n" in file.read_text())

    lab.burn(list(cluster.nodes.values()))
    gets_mail_and_flags()
    if full:
        load_for(300)

    # Both feeds restart. Mail comes while they are dead, and afterwards.
    for site in sites:
        site.feed.crash()
    for client in clients:
        client.gets_mail_by_lmtp(at=sites.home_of(client.user))
    for site in sites:
        site.feed.start()
    sites.wait_until_equal(*users)
    gets_mail_and_flags()
    if full:
        load_for(300)

    # One node is back, and has no majority. A feed that is connected to it waits for nothing.
    connections = len(beijing.feed.events("feed.connected"))
    cluster.nodes["bj1"].start()
    eventually(lambda: len(beijing.feed.events("feed.connected")) > connections)
    gets_mail_and_flags()

    for node in cluster.nodes.values():
        if not node.is_running():
            node.start()
    for client in clients:
        eventually(lambda: [row["messages"] for row in
                            cluster.ask(f"home show {client.user}")["stores"]],
                   equals=[len(client.accepted)] * 2, seconds=120)
    eventually(cluster.says_all_mail_is_twice)
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []
    print(f"{sum(len(client.accepted) for client in clients)} messages, all at both sites")
