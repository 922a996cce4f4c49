"""The old host returns. It sends nothing twice, and its stranded mail doubles nothing."""
import re
import shutil
import smtplib

import pytest

from lib import shadows
from lib.lab import run
from lib.machines import COPY_PORT, NODE_PORT
from lib.shadows import ANNA, CHEN, LATER
from lib.wait import TIMEOUT_SECONDS, eventually

WAYS = ("its disk", "a copy of its disk", "a cut")
pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


@pytest.mark.seconds(120, full=200)
@pytest.mark.parametrize("turn", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                       for n in (1, 2))])
def test_nothing_arrives_twice(sites, beijing, shanghai, cluster, link, ledger, full, seed, turn):
    way = WAYS[(seed + turn) % len(WAYS)]
    print(f"Beijing returns from {way}.")
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full)
    anna = ledger.client(ANNA)
    copy_again = shadows.stop_copying(ANNA, to=shanghai)
    for site in sites:
        anna.gets_mail(at=site, count=3)
    appended = anna.appends(at=beijing)
    outside.gets_mail(LATER, at=beijing, count=20 if full else 5)
    eventually(lambda: ledger.lost(beijing), equals=[])
    eventually(lambda: len(beijing.postfix.queue()), equals=len(outside.accepted))

    link.silence("mail-beijing>*")
    count = 50 if full else 5
    unprotected = eventually(lambda: outside.gets_mail(LATER, at=beijing))
    unprotected += outside.gets_mail(LATER, at=beijing, count=count - 1)
    eventually(lambda: shadows.said_by(beijing)["unprotected"], equals=count)
    before = len(shanghai.postfix.log())
    if way == "a cut":
        for routes in ("*bj*", "*mail-beijing*"):
            link.silence(routes)
        eventually(beijing.guard.has_killed)
    else:
        beijing.burn()
    copy_again()
    eventually(lambda: ledger.lost(shanghai), equals=[(ANNA, *appended)], seconds=200)
    outside.opens()
    eventually(outside.lost, equals=sorted(unprotected))
    shadows.wait_until_replayed(shanghai)
    # A real Postfix would try again only after minutes.
    assert re.findall(f"to=<{ANNA}>.*status=deferred.*", shanghai.postfix.log()[before:]) == []

    link.heal()
    if way == "a copy of its disk":  # the files get other inodes
        queue = beijing.postfix.dir / "queue"
        queue.rename(f"{queue}.burnt")
        run("cp", "-a", f"{queue}.burnt", queue)
        shutil.rmtree(f"{queue}.burnt")
    if way != "a cut":
        beijing.come_back()
    eventually(outside.lost, equals=[], seconds=200)
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
    sites.wait_until_equal(ANNA)
    eventually(beijing.postfix.queue, equals=[])
    assert outside.doubled() == ledger.doubled(shanghai) == []
    shadows.wait_until_protected(cluster)
    assert "MQ-SHADOW-VANISHED" not in cluster.findings()


@pytest.mark.seconds(45)
def test_it_keeps_what_the_partner_has_not_replayed(sites, beijing, shanghai, cluster, ledger,
                                                    full):
    outside = shadows.start(sites, ledger, full, mode="manual")
    outside.gets_mail(LATER, at=beijing, count=3)
    for site in sites:
        site.postfix.kill()
    eventually(lambda: "will replay the mail that waits" in
               cluster.screen("queue takeover mail-beijing --plan"))
    cluster.change("queue takeover mail-beijing", confirm="mail-beijing")
    eventually(lambda: beijing.feed.events("shadow.cleared"))
    beijing.postfix.start()
    assert beijing.postfix.queue() == []

    shanghai.feed.crash()
    outside.opens()
    eventually(lambda: cluster.ask("feed show mail-shanghai")["feeds"][0]["age_seconds"] > 5)
    cluster.change("queue takeover mail-shanghai", confirm="mail-shanghai")
    eventually(outside.lost, equals=[])


@pytest.mark.seconds(45)
def test_nodes_that_start_after_the_fire_know_who_takes_over(sites, beijing, shanghai, cluster,
                                                             ledger, full):
    """A node keeps the status of the feeds in memory, and does not believe the witness."""
    outside = shadows.start(sites, ledger, full, mode="manual")
    cluster.change("config set copy.delay_max 10s", confirm="copy.delay_max")
    outside.gets_mail(LATER, at=beijing, count=3)
    beijing.burn()
    cluster.lab.kill(cluster.nodes_at("shanghai"))
    for node in cluster.nodes_at("shanghai"):
        node.start()
    outside.opens()
    eventually(lambda: "failover beijing --to shanghai" in cluster.findings()["HOME_DOWN"]["hint"])
    eventually(lambda: "will replay the mail that waits" in
               cluster.screen("queue takeover beijing --plan"))
    cluster.change("failover beijing --old-host-is-off burnt", confirm="beijing")
    eventually(lambda: ledger.lost(shanghai) + outside.lost(), equals=[])


@pytest.mark.seconds(60)
def test_the_queue_of_a_lost_spare_is_not_forgotten(sites, shanghai, cluster, ledger, full):
    shanghai.feed.site_in_certificate = "pudong"  # so its site and its store differ in name
    outside = shadows.start(sites, ledger, full, ANNA, mode="manual")
    outside.gets_mail(LATER, at=shanghai, count=3)
    shanghai.burn()
    outside.opens()
    waits = eventually(lambda: cluster.findings()["MQ-SHADOW-WAITS"])
    assert "3 accepted messages wait" in waits["text"]
    for advice in (waits["hint"], cluster.screen("failover shanghai --plan"),
                   cluster.screen("failover pudong --plan")):
        assert advice.count("clusterctl queue takeover shanghai --plan") == 1
    cluster.change("queue takeover shanghai", confirm="shanghai")
    eventually(outside.lost, equals=[])
    eventually(lambda: "MQ-SHADOW-WAITS" not in cluster.findings())


@pytest.mark.container
@pytest.mark.full_only
@pytest.mark.seconds(900)
def test_the_same_holds_under_systemd(machines, ledger):
    """Debian's own Postfix, set up as docs/shadows.md says. Only the units stop and start it."""
    beijing, shanghai = machines.hosts
    machines.start(ANNA, CHEN, packages="postfix")
    machines.change("config set failover.interval_min 0s", confirm="failover.interval_min")
    for host in machines.hosts:
        host.sh(f"""postconf mynetworks=0.0.0.0/0 defer_transports=smtp smtpd_peername_lookup=no \\
                'virtual_mailbox_domains=beijing.test shanghai.test' \\
                virtual_transport=lmtp:inet:{host.address}:24
            systemctl restart postfix
            printf '[postfix]\\nshadow = require\\n' >>/etc/mailquorum/mailfeed.conf
            systemctl restart mailfeed; mailfeed configure --yes""")

    def send(to):
        id, text = ledger.compose(ANNA, 1000)
        with smtplib.SMTP(beijing.address, 25, "client.test", TIMEOUT_SECONDS) as smtp:
            smtp.sendmail("sender@ledger.test", to, text)
        return id

    def waiting(host):
        return host.sh("postqueue -j").stdout.count(LATER)

    def postfix_runs():
        return beijing.sh("postfix status", code=None).returncode == 0

    for turn, way in enumerate(("a cut", "its disk"), start=1):
        shadows.wait_until_protected(machines)
        machines.wait_until_armed()
        ledger.client(ANNA).accepted.add(eventually(lambda: send([ANNA, LATER])))
        if way == "a cut":
            for other in (shanghai, machines.witness):
                for port in (NODE_PORT, COPY_PORT):
                    beijing.cut(other, port, silently=True)
                    other.cut(beijing, port, silently=True)
            eventually(postfix_runs, equals=False)
        else:
            beijing.burn()
        eventually(lambda: waiting(shanghai), equals=turn)
        eventually(lambda: ledger.lost(shanghai), equals=[])
        if way == "its disk":
            beijing.come_back()
        for machine in machines.all:
            machine.heal()
        eventually(postfix_runs)
        assert waiting(beijing) == 0
        machines.change("failback beijing", confirm="beijing")
        eventually(lambda: ledger.lost(beijing) + ledger.doubled(beijing), equals=[])
