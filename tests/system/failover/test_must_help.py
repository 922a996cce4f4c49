"""A failover must help. Users have mail again by themselves, as they would without Mailquorum."""
import contextlib
import re
import shutil
import socket

import pytest

from lib import shadows
from lib.dovecot import PASSWORD
from lib.lab import run
from lib.ordinary import dovecot as ordinary
from lib.ordinary.accounts import Accounts
from lib.shadows import ANNA, BORIS, LATER
from lib.wait import DEADLINE_SECONDS, eventually

pytestmark = pytest.mark.root


@contextlib.contextmanager
def session_that_must_end(user, at):
    """A mail program in IDLE sends nothing, so only the server can tell it of a failover."""
    with socket.create_connection((at.dovecot.address, 143), DEADLINE_SECONDS) as client:
        lines = client.makefile("rb")
        lines.readline()
        client.sendall(f"a LOGIN {user} {PASSWORD}\r\nb SELECT INBOX\r\nc IDLE\r\n".encode())
        next(line for line in lines if line.startswith(b"+ "))
        yield
        with contextlib.suppress(ConnectionResetError):
            lines.read()


@pytest.mark.seconds(110)
def test_a_fire_after_the_crash_of_a_spare_moves_users_and_sessions(sites, beijing, shanghai,
                                                                    cluster, ledger, full):
    outside = shadows.start(sites, ledger, full, ANNA)  # Shanghai has no users
    outside.gets_mail(LATER, at=shanghai)
    shanghai.burn()
    outside.opens()
    eventually(sites.stage, equals="moved")
    eventually(outside.lost, equals=[])
    shanghai.come_back()
    eventually(sites.stage, equals="armed")
    assert "failover.interval_min holds no failover back" in cluster.screen("explain")

    with session_that_must_end(ANNA, at=shanghai):
        beijing.burn()
        eventually(lambda: ledger.lost(shanghai), equals=[])


@pytest.mark.seconds(90)
def test_users_do_not_move_to_a_full_disk(sites, beijing, shanghai, cluster, lab, ledger, full):
    lab.mount_disk(shanghai.dovecot.homes, "64m")
    shadows.start(sites, ledger, full, ANNA, feed={"copy.disk_reserve": "1MB"})
    anna = ledger.client(ANNA)
    run("sh", "-c", 'cat /dev/zero >>"$0"', shanghai.dovecot.homes / "ballast", code=1)
    eventually(lambda: "MQ-COPY-DISK-FULL" in cluster.findings())

    beijing.burn()
    eventually(lambda: re.search(r"ok +beijing has been silent .* BLOCKS shanghai .* full disk",
                                 cluster.screen("explain")))
    beijing.come_back()
    eventually(lambda: anna.gets_mail_by_lmtp(at=beijing, size=50_000))
    assert ledger.lost(beijing) == []


@pytest.mark.seconds(90)
def test_users_do_not_move_to_a_host_that_cannot_log_in_or_store(sites, beijing, shanghai, cluster,
                                                                 lab, ledger, full):
    """No host has a probe account. Shanghai breaks just before Beijing is away."""
    def finding():
        return cluster.findings()["MQ-PROBE-DOVECOT"]["text"]

    database = Accounts(lab.dir / "accounts.db")
    database.add(ANNA)
    shanghai.dovecot.passdb = lambda dovecot: ordinary.sql(dovecot, database.file)
    lab.mount_disk(shanghai.dovecot.homes, "64m")
    shadows.start(sites, ledger, full, ANNA, feed={"copy.disk_reserve": "1MB"})
    anna = ledger.client(ANNA)
    sites.wait_until_read_back(ANNA)

    database.change("ALTER TABLE mailbox RENAME COLUMN password TO gone")
    beijing.burn()
    eventually(lambda: "logins fail there" in finding())
    eventually(lambda: run("mount", "-o", "remount,ro", shanghai.dovecot.homes))
    database.change("ALTER TABLE mailbox RENAME COLUMN gone TO password")
    eventually(lambda: "Read-only file system" in finding())
    eventually(lambda: re.search(r"ok +beijing has been silent .* BLOCKS shanghai",
                                 cluster.screen("explain")))
    beijing.come_back()
    eventually(lambda: anna.gets_mail_by_lmtp(at=beijing))
    assert (cluster.home_of(ANNA), ledger.lost(beijing)) == ("beijing", [])


@pytest.mark.seconds(130)
def test_the_old_home_serves_the_users_who_could_not_move(sites, beijing, shanghai, cluster, ledger,
                                                          full):
    """Shanghai's mail volume is not mounted. Beijing returns without the mail of Boris."""
    shadows.start(sites, ledger, full, ANNA, BORIS)
    anna = ledger.client(ANNA)
    for user in (ANNA, BORIS):
        sites.wait_until_read_back(user)
    shanghai.dovecot.homes.chmod(0o500)
    for user in (ANNA, BORIS):
        shutil.rmtree(shanghai.dovecot.home(user))
    anna.gets_mail(at=beijing)
    eventually(lambda: ledger.lost(beijing), equals=[])

    beijing.burn()
    eventually(lambda: "MQ-HOME-WAITS" in cluster.findings())
    shutil.rmtree(beijing.dovecot.home(BORIS))
    beijing.come_back()
    for site in sites:
        eventually(lambda: set(anna.reads(at=site)), equals=anna.accepted)
    eventually(lambda: "1 user has no mail" in cluster.findings()["MQ-HOME-CLOSED"]["text"])
    assert not ledger.client(BORIS).logs_in(beijing)
    assert len(anna.reads(at=beijing)) == len(anna.accepted)  # no replay has doubled her mail
