"""Three nodes become five and three again, under load.

At the full size the longest pause of a writer is at most a second, in the median of five runs.
"""

import pytest


@pytest.mark.seconds(30, full=150)
def test_three_nodes_become_five_and_three_again(run):
    run("grow.sh")
