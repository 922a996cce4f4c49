"""Real clients find their mail at the copy, under the numbers that the home has told them."""
import pytest

from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@shanghai.test"
pytestmark = pytest.mark.root


@pytest.mark.quick
@pytest.mark.seconds(20, full=60)
def test_mail_that_came_by_smtp_is_read_at_the_copy(sites, beijing, shanghai, ledger, full):
    count = 1000 if full else 10
    anna, li = ledger.client(ANNA), ledger.client(LI)
    sites.start(ANNA, LI, postfix=True, delay_ms=30)

    anna.appends(at=beijing, size=300_000)
    li.appends(at=shanghai)
    letters = anna.gets_mail(at=beijing, count=count)
    li.gets_mail(at=shanghai, count=count)
    eventually(lambda: set(anna.pops(at=beijing)), equals=anna.accepted)
    eventually(lambda: ledger.lost(shanghai) + ledger.lost(beijing), equals=[])
    anna.deletes(letters[:2], at=beijing)
    eventually(lambda: ledger.undeleted(shanghai), equals=[])

    beijing.burn()
    assert not anna.logs_in(at=beijing)
    assert set(anna.pops(at=shanghai)) == anna.accepted - anna.deleted
    assert ledger.lost(shanghai) == []
    assert ledger.doubled(shanghai) == []
    assert ledger.renumbered() == []
    assert ledger.reused_numbers() == []


@pytest.mark.seconds(25)
def test_mail_that_came_while_the_link_was_cut_follows(sites, beijing, shanghai, link, ledger):
    anna = ledger.client(ANNA)
    sites.start(ANNA, postfix=True, delay_ms=30)
    anna.gets_mail(at=beijing)
    eventually(lambda: ledger.lost(shanghai), equals=[])

    failed_dials = len(beijing.feed.events("copy.unreachable"))
    link.cut("mail-*")  # the nodes keep their quorum
    late, = anna.gets_mail(at=beijing)
    eventually(lambda: ledger.lost(beijing), equals=[])
    eventually(lambda: beijing.feed.events("copy.unreachable")[failed_dials:])
    assert ledger.lost(shanghai) == [(ANNA, late)]

    link.heal()
    eventually(lambda: ledger.lost(shanghai), equals=[])
    assert ledger.doubled(shanghai) == []
    assert ledger.renumbered() == []
