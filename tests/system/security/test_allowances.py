"""When one certificate fills a shared table, another one still gets its first entry.

A host of a real cluster names stores until it is refused. Unit tests fill the other tables, and
tests/house/messages.sh checks that the documents name every maximum.
"""
import re

import pytest

from lib.holder import Holder, addresses, start_one_shard
from lib.wait import eventually


def names_stores(cluster, host, options=""):
    eventually(lambda: cluster.ctl(f"queue assign {host} mail"))
    return Holder.host(cluster, host, store=host).tool(
        f"greedy --nodes {addresses(*cluster.nodes.values())} --host {host} {options}")


@pytest.mark.sanitized()
@pytest.mark.seconds(20)
def test_a_full_table_has_room_for_another_certificate(cluster):
    start_one_shard(cluster)
    assert names_stores(cluster, "mx9").startswith("taken=2048 status=FULL ")  # half of the table
    assert names_stores(cluster, "mx1", "--most 1").startswith("taken=1 ")
    eventually(lambda: re.search("TABLE_FULL.*mx9", cluster.ctl("status -o wide", None).stdout))
