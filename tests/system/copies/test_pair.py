"""clusterctl copy pair, status and off; limits; public folders; two hosts with one storage."""
import base64
import re
import time

import pytest

from lib.cluster import EXIT_YELLOW
from lib.wait import eventually

ANNA, BOSS = "anna@beijing.test", "boss@beijing.test"
NAMESPACES = {"copy.namespaces": f"Archive/ Public/={BOSS}"}
pytestmark = pytest.mark.seconds(30)


def with_namespaces(dovecot):
    """The INBOX has the prefix of an old Courier, and the archive lies on another volume."""
    public = dovecot.make_directory(dovecot.dir / "public")
    archive_place, public_place = {
        "2.3": ("location = maildir:~/archive", f"location = maildir:{public}:INDEXPVT=~/public"),
        "2.4": ("mail_path = ~/archive",
                f"mail_path = {public}\n  mail_index_private_path = ~/public"),
    }[dovecot.version]
    return f"""
namespace inbox {{
  prefix = INBOX/
}}
namespace archive {{
  prefix = Archive/
  separator = /
  {archive_place}
}}
namespace public {{
  type = public
  prefix = Public/
  separator = /
  {public_place}
}}"""


def save(site, user, folder, size=10):
    body = base64.encodebytes(site.dovecot.lab.random.randbytes(size)).decode()
    site.dovecot.adm(f"save -u {user} -m {folder}", input=f"Subject: x\n\n{body}")


def public_mail(site):
    return site.dovecot.fetch(ANNA, "mailbox guid", "mailbox Public/*")


def start_with_namespaces(sites, **more):
    sites.start(ANNA, BOSS, format="maildir", dovecot=with_namespaces, feed=NAMESPACES, **more)
    sites.beijing.dovecot.adm(f"mailbox create -u {ANNA} Archive/2020 Public/News INBOX/Sent")
    for user, folder in ((ANNA, "INBOX"), (ANNA, "Archive/2020"), (ANNA, "Public/News"),
                         (BOSS, "INBOX")):
        save(sites.beijing, user, folder)


def switch_off(cluster, site):
    cluster.change("copy off", confirm=site.name)
    eventually(lambda: 'to=""' in site.feed.events("copy.partner")[-1])
    eventually(lambda: cluster.copy_status(site.name)["to"], equals=None)


def test_copy_pair_proposes_the_only_choice_and_refuses_nonsense(sites, cluster):
    start_with_namespaces(sites, paired=False)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=4)
    assert cluster.copy_status("beijing")["to"] is None
    eventually(lambda: cluster.ctl("doctor stores"))

    eventually(lambda: re.search("beijing sends 4 messages.*shanghai@mail-shanghai:",
                                 cluster.screen("copy pair --plan")))
    eventually(lambda: "name two mail stores" in cluster.screen("copy pair beijing beijing --plan"))
    eventually(lambda: "no feed of store" in cluster.screen("copy pair beijing rome --plan"))


def test_a_first_copy_keeps_its_limit_and_delays_no_important_user(sites, beijing, cluster):
    # Anna's mail would take ten minutes, so even a slow test sees the copy under way.
    limit = 20_000
    sites.start(ANNA, BOSS, paired=False, feed={"copy.important_users": "boss@*",
                                                "copy.busy_hours": "00:00-24:00",
                                                "copy.busy_bandwidth_max": limit})
    for _ in range(20):
        save(beijing, ANNA, "INBOX", size=450_000)
    save(beijing, BOSS, "INBOX")
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=21)

    def shows_a_limited_rate():
        status = cluster.copy_status("beijing")
        return (status["eta_seconds"] or 0) > 3 and status["bytes_per_second"] < 2 * limit

    cluster.change("config set copy.delay_max 10s", confirm="copy.delay_max")
    sites.pair()
    eventually(shows_a_limited_rate)
    eventually(lambda: cluster.ctl("copy status", code=EXIT_YELLOW))
    eventually(lambda: re.search(r"mail of beijing:.*ETA \d", cluster.screen("lag --eta")))
    sites.wait_until_equal(BOSS)
    assert sites.differences(ANNA) != []

    cluster.change("config set copy.delay_max 60s", confirm="copy.delay_max")
    beijing.feed.stop()
    del beijing.feed.settings["copy.busy_bandwidth_max"]
    beijing.feed.start()
    sites.wait_until_equal(ANNA)
    eventually(lambda: cluster.ctl("copy status"))


def test_all_namespaces_are_copied_and_public_folders_restored(sites, beijing, shanghai, cluster):
    start_with_namespaces(sites)
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.number(ANNA, "messages", "Archive/2020") == 1
    save(beijing, ANNA, "Public/News")
    news = public_mail(beijing)
    assert len(news) == 2
    eventually(lambda: public_mail(shanghai), equals=news)
    eventually(lambda: cluster.ctl("copy status"))
    eventually(cluster.says_all_mail_is_twice)

    # A feed may write an index there at any moment, so the folder goes in one step.
    (beijing.dovecot.dir / "public/.News").rename(beijing.dovecot.dir / "lost")
    eventually(lambda: public_mail(shanghai), equals=[])
    cluster.change(f"undelete {BOSS} --since 1h", confirm=BOSS)
    eventually(lambda: [public_mail(site) for site in sites], equals=[news, news])


def test_copy_off_stops_the_copying_and_copy_pair_goes_on(sites, beijing, cluster):
    sites.start(ANNA, paired=False)
    beijing.dovecot.deliver(ANNA)
    sites.pair()
    sites.wait_until_equal(ANNA)

    switch_off(cluster, beijing)
    beijing.dovecot.deliver(ANNA)
    eventually(lambda: re.search("YELLOW .*MAIL_ONCE.*copy pair", cluster.screen("status")))
    assert sites.differences(ANNA) != []

    sites.pair()
    sites.wait_until_equal(ANNA)


def test_two_hosts_with_one_storage_are_no_two_copies(sites, beijing, shanghai, cluster):
    shanghai.dovecot.version = beijing.dovecot.version
    shanghai.dovecot.homes = beijing.dovecot.homes
    sites.start(ANNA, format="maildir", paired=False)
    beijing.dovecot.deliver(ANNA)
    sites.pair()
    eventually(lambda: "sees the same files" in cluster.details(code=EXIT_YELLOW))


@pytest.mark.root
def test_the_copy_goes_on_at_the_one_address_that_answers(sites, beijing, ledger, lab, link,
                                                          monkeypatch):
    def resolve_to(*numbers):
        hosts.write_text("".join(f"127.0.0.{n} localhost\n" for n in numbers))

    def spawn(*command, spawn=beijing.feed.spawn):
        spawn("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts,
              *command)

    hosts, anna = lab.dir / "hosts", ledger.client(ANNA)
    resolve_to(1)
    hosts.chmod(0o644)
    monkeypatch.setattr(beijing.feed, "spawn", spawn)
    sites.start(ANNA, paired=False, delay_ms=15)
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: sites.cluster.home_of(ANNA), equals="beijing")
    sites.pair()
    sites.wait_until_equal(ANNA)

    # Four lanes dial at once while mail waits. Their failures must not skip an address.
    failed_dials = len(beijing.feed.events("copy.unreachable"))
    resolve_to(6, 7, 8, 9)
    link.cut("*>mail-shanghai")
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: beijing.feed.events("copy.unreachable")[failed_dials:])
    time.sleep(5)  # two more rounds (COPIER_DIAL_MS), so the feed has the new addresses
    resolve_to(6, 7, 8, 1)
    link.heal()
    sites.wait_until_equal(ANNA)
