"""Five nodes run under load and kill -9. Every answer agrees with what they have stored.

Every acknowledged write is there once, nothing that was refused is there, every unknown outcome
becomes known, and the digests are equal. At the small size the nodes have sanitizers, and two of
them run the next release. The full size takes two minutes, with at least 500 writes a second.
"""

import pytest


@pytest.mark.quick
@pytest.mark.seconds(40, full=150)
def test_nothing_acknowledged_is_lost(run, build, full, scratch):
    if not full:
        run("ledger.sh", build.asan, 20, 5, 1, 1, scratch, CLUSTER_NEXT="bj2 sh1", LEDGER_RATE=400)
        return
    output = run("ledger.sh", build.release, 120, 14, 2, 500, scratch)
    killed, leaders, all_five = map(int, (scratch / "killed").read_text().split())
    assert killed >= 15 and leaders >= 5 and all_five >= 2
    assert output.number(r"unknown (\d+): ") > 0
    assert output.number(r"resolved by a retry (\d+) ") > 0
