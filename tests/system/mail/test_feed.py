"""mailfeed runs between a real Dovecot and a cluster that misbehaves. The record stays true."""

import pytest


@pytest.mark.root
@pytest.mark.seconds(200)
def test_the_record_equals_what_doveadm_says(run):
    run("feed.sh")
