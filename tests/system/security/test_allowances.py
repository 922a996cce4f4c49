"""When one certificate fills a shared table, another one still gets its first entry.

A host of a real cluster names stores until it is refused. Unit tests fill the other tables, and
tests/house/messages.sh checks that the documents name every maximum.
"""

import pytest


@pytest.mark.seconds(20)
def test_a_full_table_has_room_for_another_certificate(run):
    run("allowances.sh")
