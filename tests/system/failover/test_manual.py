"""A site burns in the mode `manual`. One command moves its users, and one brings them back."""
import re
import shutil
import time

import pytest

from lib import builds
from lib.cluster import THREE_NODES
from lib.routing import answer_of_lmtp
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
pytestmark = pytest.mark.root


@pytest.mark.seconds(160)
@pytest.mark.sanitized(*builds.ALL)
def test_users_read_on_and_the_last_mail_comes_home_by_itself(sites, beijing, shanghai, cluster,
                                                              ledger):
    sites.start(ANNA, BO, postfix=True, delay_ms=15, nodes=THREE_NODES, mode="manual")
    for site in sites:
        cluster.ctl(f"queue assign {site.feed.name} mail-{site.name}")
    anna = ledger.client(ANNA)
    anna.appends(at=shanghai, count=3)
    sites.wait_until_read_back(ANNA)
    failover = "failover beijing --old-host-is-off burnt"
    assert "still serves its users" in cluster.screen(f"{failover} --confirm beijing --reason test")

    beijing.feed.freeze()
    stranded = anna.appends(at=beijing, count=2)
    anna.reads(at=beijing)
    beijing.burn()
    assert answer_of_lmtp(ANNA, shanghai) == 451
    anna.gets_mail(at=shanghai)  # it waits in the queue
    eventually(lambda: "use clusterctl failover" in cluster.screen("switchover beijing --plan"))
    assert "--old-host-is-off" in cluster.screen("failover beijing --confirm beijing --reason test")
    end = eventually(lambda: cluster.screen(f"{failover} --confirm beijing --reason test", code=0))
    eventually(lambda: ledger.lost(shanghai), equals=[(ANNA, id) for id in sorted(stranded)])

    # The old host needs no Dovecot to get its map.
    for node in cluster.nodes_at("beijing"):
        node.start()
    beijing.feed.start()
    eventually(lambda: f"{ANNA}:::::::noauthenticate mailquorum=shanghai" in "".join(
        (beijing.dovecot.dir / "map" / name).read_text() for name in ("homes", "moves")))
    beijing.dovecot.start()
    anna.appends(at=beijing)
    eventually(lambda: ledger.lost(beijing), equals=[], seconds=200)

    cluster.change(re.search(r"clusterctl (failback \S+)", end)[1], confirm="beijing")
    assert [cluster.home_of(user) for user in (ANNA, BO)] == ["beijing", "shanghai"]
    eventually(lambda: ledger.lost(shanghai), equals=[])
    assert ledger.doubled(shanghai) == ledger.reused_numbers() == []
    assert {id for _, id in ledger.renumbered()} == set(stranded)


@pytest.mark.seconds(50)
def test_mail_for_a_silent_site_does_not_hold_up_other_mail(sites, beijing, shanghai, ledger):
    """Postfix would need minutes for Bo's mail, if each delivery waited 30 s for Shanghai."""
    beijing.postfix.settings["lmtp_destination_concurrency_limit"] = 2  # 20 need much more mail
    sites.start(ANNA, BO, postfix=True, nodes=THREE_NODES, mode="manual")
    anna, bo = ledger.client(ANNA), ledger.client(BO)
    for client in (anna, bo):
        client.appends(at=beijing)

    shanghai.burn()
    bo.gets_mail(at=beijing, count=20)
    anna.gets_mail(at=beijing)
    eventually(lambda: set(anna.reads(at=beijing)), equals=anna.accepted)
    assert "timed out" not in beijing.dovecot.log().lower()  # Dovecot does that after 30 s

    shanghai.come_back()
    eventually(lambda: ledger.lost(beijing), equals=[])


@pytest.mark.seconds(90)
def test_a_user_who_waits_for_the_new_home_is_red_and_then_repeats_no_uidvalidity(
        sites, beijing, shanghai, cluster, ledger):
    sites.start(ANNA, nodes=THREE_NODES, mode="manual")
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)
    shanghai.feed.stop()

    def uses_a_new_folder(site):
        site.dovecot.adm(f"mailbox create -u {ANNA} Sent")
        eventually(lambda: anna.appends(at=site, folder="Sent"))
        eventually(lambda: anna.reads(at=site))

    # Both counters are equal if a new user's first message is copied within its second.
    home, copy = (site.dovecot.home(ANNA) / "Maildir" for site in sites)
    for file in copy.glob("dovecot-uidvalidity*"):
        file.unlink()
    for file in home.glob("dovecot-uidvalidity*"):
        shutil.chown(shutil.copy(file, copy), file.stat().st_uid, file.stat().st_gid)
    uses_a_new_folder(beijing)
    beijing.burn()
    cluster.change("failover beijing --old-host-is-off burnt --no-wait", confirm="beijing")
    beijing.come_back()
    assert eventually(lambda: cluster.findings()["MQ-HOME-CLOSED"])["severity"] == "red"
    assert "is served" not in cluster.screen("status")
    eventually(lambda: not anna.logs_in(beijing))

    beijing.feed.stop()  # or its folder might come home first
    shanghai.feed.start()
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    uses_a_new_folder(shanghai)
    assert ledger.reused_numbers() == []


@pytest.mark.seconds(100)
def test_mail_that_goes_round_the_map_is_red_and_comes_home(sites, beijing, shanghai, cluster,
                                                            ledger):
    sites.start(ANNA, nodes=THREE_NODES, mode="manual")
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)

    # Dovecot in Shanghai follows a wrong map for a while.
    def serves_anna():
        moves = shanghai.dovecot.dir / "map/moves"
        moves.write_text(f"{ANNA}:::::::noauthenticate mailquorum=shanghai\n")
        anna.gets_mail_by_lmtp(at=shanghai)
        time.sleep(1)
        return cluster.findings()["MQ-ROUTE-SPLIT"]

    finding = eventually(serves_anna)
    assert finding["severity"] == "red" and ANNA in finding["text"]
    shanghai.feed.stop()
    shanghai.feed.start()
    eventually(lambda: ledger.lost(beijing), equals=[], seconds=200)
    assert ledger.doubled(beijing) == []
