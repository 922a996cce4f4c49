"""A dead voter, the witness and an emptied node are replaced under load.

Each is replaced again with a kill, a freeze, a cut and a full disk in the middle. At the small size
the seed draws one node and one fault. Nothing acknowledged is lost, and afterwards the cluster
survives the loss of a site.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(40, full=500)
def test_a_node_is_replaced_although_a_second_fault_comes(run):
    run("replace.sh")
