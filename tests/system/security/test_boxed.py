"""mailfeed works from a systemd sandbox that stops attacks. Needs Docker.

It follows a real Dovecot and a Postfix as a user without rights. A program in the sandbox of its
units can write no crontab, and read neither the node's key nor the memory of another process.
Without the sandbox it can. At the small size the seed draws Debian 12 or 13.
"""

import pytest


@pytest.mark.container
@pytest.mark.seconds(200, full=400)
def test_the_sandbox_lets_the_feed_work_and_stops_attacks(run, full, seed):
    run("boxed.sh", "all" if full else 12 + seed % 2)
