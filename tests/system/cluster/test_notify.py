"""notify_command gets each new finding and its end once, whichever node sends the page."""
import pytest

from lib.pager import Pager
from lib.wait import eventually

NODES = {"bj1": "beijing", "sh1": "shanghai", "sh2": "shanghai", "sh3": "shanghai",
         "wit1": "witness"}


@pytest.mark.seconds(70)
def test_another_node_neither_repeats_nor_loses_a_page(cluster, lab):
    pager = Pager(lab)
    cluster.start(NODES, settings=pager.settings)
    bj1, sh1, sh2, _, wit1 = cluster.nodes.values()

    def is_told(finding):
        """A node that ends before it has noted its page leaves it to the next one."""
        return any(f'finding="{finding}"' in node.log() for node in cluster.nodes.values())

    wit1.kill()
    eventually(lambda: is_told("WITNESS_DOWN witness"))

    bj1.stop()  # it has led the directory, and has sent the page
    eventually(lambda: is_told("SITE_DOWN beijing"))

    sh1.stop()
    sh2.kill()
    eventually(lambda: pager.pages("red NO_QUORUM: sh3"))

    for node in (bj1, sh1, sh2, wit1):
        node.start()
    for finding in ("WITNESS_DOWN witness", "SITE_DOWN beijing", "NO_QUORUM"):
        eventually(lambda: pager.pages(f"ok ENDED: {finding}"))
    assert len(pager.pages("yellow WITNESS_DOWN")) == 1
    assert len(pager.pages("orange SITE_DOWN: site beijing")) == 1
