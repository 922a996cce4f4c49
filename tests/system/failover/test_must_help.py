"""A failover must help. Users have mail again by themselves, as they would without Mailquorum."""
import pytest

from lib import shadows
from lib.shadows import ANNA, LATER
from lib.wait import eventually

pytestmark = pytest.mark.root


@pytest.mark.seconds(110)
def test_the_crash_of_a_spare_does_not_begin_the_hour(sites, beijing, shanghai, cluster, ledger,
                                                      full):
    outside = shadows.start(sites, ledger, full, ANNA)  # Shanghai has no users
    outside.gets_mail(LATER, at=shanghai)
    shanghai.burn()
    outside.opens()
    eventually(sites.stage, equals="moved")
    eventually(outside.lost, equals=[])
    shanghai.come_back()
    eventually(sites.stage, equals="armed")
    assert "failover.interval_min holds no failover back" in cluster.screen("explain")

    beijing.burn()
    eventually(lambda: ledger.lost(shanghai), equals=[])
