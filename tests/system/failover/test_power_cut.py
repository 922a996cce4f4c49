"""The new home loses power right after a takeover. It gives out no number of the old home again."""
import shutil
import time

import pytest

from lib.dovecot import FORMATS
from lib.lab import run
from lib.wait import eventually

pytestmark = pytest.mark.root


class Disk:
    """An ext4 in a file. That file has only what was synced, or what is older than 30 s."""

    def __init__(self, dovecot):
        self.dovecot, self.path = dovecot, dovecot.homes
        self.image = dovecot.dir / "disk"
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image, "128M")
        self._mount()
        dovecot.lab.cleanups.append(lambda: run("umount", "-l", self.path))

    def _mount(self):
        run("mount", "-o", "loop,commit=600", self.image, self.path)
        self.dovecot.make_directory(self.path)

    def sync(self):
        run("sync", "-f", self.path)

    def loses_power(self):
        run("cp", "--sparse=always", self.image, f"{self.image}.cut")
        run("umount", "-l", self.path)
        self.image.with_suffix(".cut").replace(self.image)
        self._mount()
        for lock in self.path.rglob("*.lock"):  # Dovecot would wait two minutes for it
            lock.unlink()


def set_counter(top, value):
    """As if the user had made many folders within seconds."""
    for file in top.glob("dovecot-uidvalidity*"):
        file.unlink()
    for suffix, text in ("", f"{value:08x}"), (f".{value:08x}", ""):
        file = top / f"dovecot-uidvalidity{suffix}"
        file.write_text(text)
        shutil.chown(file, top.stat().st_uid, top.stat().st_gid)


def start_as_on_nfs(feed):
    """With root_squash, root has no rights in the directories of the users."""
    feed.settings["feed.state_directory"].chmod(0o755)
    feed.spawn("setpriv", "--bounding-set", "-dac_override,-dac_read_search,-fowner",
               feed.ours("mailfeed"), feed.config_file)


@pytest.mark.seconds(45, full=200)
def test_a_power_cut_right_after_a_takeover_reuses_no_uid(sites, beijing, shanghai, cluster, lab,
                                                          ledger, full):
    formats = {f"{format}{n}@beijing.test": format
               for format in FORMATS for n in range(10 if full else 1)}
    clients = [ledger.client(user) for user in formats]
    disk = Disk(shanghai.dovecot)
    for site in sites:
        field = {"2.3": "userdb_mail={}:~/Maildir", "2.4": "userdb_mail_driver={}"}
        for user, format in formats.items():
            site.dovecot.set_userdb_fields(user, field[site.dovecot.version].format(format))

    def writes(client, at):
        with client.imap(at) as imap:
            imap.create("Sent")
            for folder in ("INBOX", "Sent"):
                client.appends_in(imap, folder=folder)
        return client.reads(at)

    def all_write(at):
        for client in clients:  # a command fails when Dovecot meets an index that was cut off
            eventually(lambda: writes(client, at))

    sites.start(*formats, feed={"copy.disk_reserve": "1MB"})
    for client in clients:
        client.appends(at=beijing)
    for user in formats:
        sites.wait_until_read_back(user)
    for site in sites:
        site.feed.stop()
    ahead = int(time.time()) + 500
    for user in formats:
        for site in sites:
            set_counter(site.dovecot.home(user) / "Maildir", ahead)
    uncounted = lab.random.choice(list(formats))  # this copy has no counter at all
    (shanghai.dovecot.home(uncounted) / f"Maildir/dovecot-uidvalidity.{ahead:08x}").unlink()
    all_write(at=beijing)  # no report and no copy has this mail, or this folder
    beijing.dovecot.kill()

    start_as_on_nfs(shanghai.feed)
    disk.sync()
    cluster.change("failover beijing --old-host-is-off burnt", confirm="beijing")
    eventually(lambda: len(shanghai.feed.events("home.taken")) >= len(formats))
    lab.kill([shanghai.feed, shanghai.dovecot])
    disk.loses_power()

    shanghai.dovecot.start()
    all_write(at=shanghai)
    assert ledger.reused_numbers() == []
    assert shanghai.dovecot.number(uncounted, "uidvalidity", "Sent") > ahead + 1
    # Beijing might have become the home a moment before, whatever it has reported.
    assert shanghai.dovecot.number(uncounted, "uidnext") > 500000
