"""A new cluster takes in all messages of a real Dovecot, at a measured cost.

The full size has 1,000,000 messages in 2,000 mailboxes, in three rounds. A node of the other site
must agree with doveadm on every mailbox, and on every message of five users. No process may use
over 64 MiB. The test prints times, rates, memory, and what 10^9 messages would cost.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(30, full=1800)
def test_all_messages_reach_the_other_site(run, full):
    if full:
        run("scale.sh", 1000000, 2000)
    else:
        run("scale.sh", 5000, 50, ROUNDS=1)
