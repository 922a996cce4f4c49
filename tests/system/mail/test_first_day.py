"""After each event of a first day, status, Nagios and the loss report say what Dovecot says.

Two mail hosts with mail from before are attached to a new cluster, as quickstart.md says. Dovecot,
Postfix, a node and a whole site stop, freeze or return. There is no false alarm on the way.
"""

import pytest

pytestmark = pytest.mark.root


@pytest.mark.seconds(200)
def test_the_screens_are_true_after_each_event(run):
    run("first_day.sh")


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(600)
def test_they_are_true_on_debian_13(run_on_debian13):
    run_on_debian13("mailquorumd mailfeed clusterctl", "tests/system/mail/first_day.sh")
