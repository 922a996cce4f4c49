"""Crowds of strangers and greedy clients lock out neither an administrator nor a feed.

400 to 1,500 of them connect to one node, or to all. The small size draws two of the 14 crowds. At
the full size an open connection waits 2 s at most, and there are no more changes of leader than
without a crowd.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(25, full=350)
def test_a_crowd_keeps_nobody_out(run, full):
    run("strangers.sh", 10 if full else 3)


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(700)
def test_it_keeps_nobody_out_with_the_libuv_of_debian_13(run_on_debian13):
    run_on_debian13("mailquorumd mailfeed clusterctl crowd linkproxy writer",
                    "tests/system/security/strangers.sh 10")
