"""A cluster of five is saved, destroyed and restored on three other machines.

Users, homes, messages and entries are equal afterwards, and both feeds report and copy again.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(50)
def test_a_restored_cluster_has_the_same_records(run, build, full):
    run("restore.sh", MQ_BUILD_ASAN=build.release if full else build.asan)
