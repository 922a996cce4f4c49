"""The code blocks of docs/quickstart.md run unchanged on fresh Debian. Needs Docker.

Debian 12 gets three nodes, and Debian 13 five. At the small size the seed draws one of them. To
install a package starts nothing. The watchdog kills a node that stands still, and systemd does not
retry a wrong configuration. `purge` leaves nothing behind, and asks before it deletes data.
"""

import pytest


@pytest.mark.container
@pytest.mark.seconds(700, full=1400)
def test_the_quickstart_works_word_by_word(run, full, seed):
    run("packages.sh", "all" if full else 12 + seed % 2)
