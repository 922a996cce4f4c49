"""`status` names four problems of a mail host, and says what to do.

They are a locked mailbox, a doveadm that hangs, a feed without a node, and a node without a quorum.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(60)
def test_status_names_each_problem_and_the_next_step(run):
    run("problems.sh")
