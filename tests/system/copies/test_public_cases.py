"""Settings from public reports: each one is copied well, or refused before pairing.

The small size gives all cases to one pair of sites at once. The full size also tries each alone.
"""
import re
import time

import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.dovecot import IS_ROOT, OWNER, with_indexes_apart
from lib.lab import run
from lib.wait import eventually

ANNA = "anna@beijing.test"


def by_version(for_2_3, for_2_4):
    return lambda dovecot: {"2.3": for_2_3, "2.4": for_2_4}[dovecot.version]


def plugin(name, dovecot):
    return by_version(f"mail_plugins = $mail_plugins {name}\n",
                      f"mail_plugins {{\n  {name} = yes\n}}\n")(dovecot)


def together_and_alone(cases):
    alone = [pytest.param([name], id=name, marks=pytest.mark.full_only) for name in cases]
    return pytest.mark.parametrize("names", [pytest.param(list(cases), id="all"), *alone])


# ---- cases that must work

def with_virtual_folder(dovecot):
    folder = dovecot.make_directory(dovecot.make_directory(dovecot.dir / "virtual") / "All")
    (folder / "dovecot-virtual").write_text("*\n  all\n")
    place = by_version(f"location = virtual:{folder.parent}:INDEX=~/virtual",
                       f"mail_driver = virtual\n  mail_path = {folder.parent}\n"
                       "  mail_index_path = ~/virtual")(dovecot)
    return plugin("virtual", dovecot) + f"""
namespace virtual {{
  prefix = Virtual/
  separator = /
  {place}
}}"""


def with_lazy_expunge(dovecot):
    return plugin("lazy_expunge", dovecot) + by_version(
        "plugin {\n  lazy_expunge = EXPUNGED\n}", "lazy_expunge_mailbox = EXPUNGED")(dovecot)


def with_doveadm_as_vmail(dovecot):
    """Dovecot 2.4 cannot start such a doveadm-server unless that may read the configuration."""
    user = f"user = {OWNER.pw_name}"
    return f"service doveadm {{\n  {user}\n}}\n" + by_version(
        "", f"service config {{\n  unix_listener config {{\n    {user}\n  }}\n}}")(dovecot)


def with_compression(dovecot):
    return by_version(plugin("zlib", dovecot) + "plugin {\n  zlib_save = gz\n}",
                      plugin("mail_compress", dovecot) + "mail_compress_write_method = gz")(dovecot)


def with_attachments_apart(dovecot):
    path = dovecot.make_directory(dovecot.dir / "attachments")
    return by_version(f"mail_attachment_dir = {path}\nmail_attachment_min_size = 1",
                      f"mail_ext_attachment_path = {path}\nmail_ext_attachment_min_size = 1\n"
                      "mail_ext_attachment {\n  fs posix {\n  }\n}")(dovecot)


WORK = {
    "right-key": lambda dovecot: with_keys("one", "one")(dovecot),
    "compression": with_compression,
    "attachments-apart": with_attachments_apart,
    "indexes-apart": with_indexes_apart,
    "automatic-folder": "namespace inbox {\n  mailbox Sent {\n    auto = subscribe\n  }\n}",
    "no-hard-links": "maildir_copy_with_hardlinks = no",
    "doveadm-as-vmail": with_doveadm_as_vmail,
    "virtual": with_virtual_folder,
    "lazy-expunge": with_lazy_expunge,
}


@together_and_alone(WORK)
@pytest.mark.seconds(20)
def test_mail_and_deletions_are_copied(sites, beijing, shanghai, cluster, ledger, names):
    def stored(site):
        """Reads no virtual folder, whose messages would count twice."""
        return [row for pattern in ("INBOX", "EXPUNGE*")
                for row in site.dovecot.fetch(ANNA, "mailbox uid guid", f"mailbox {pattern}")]

    for site in sites:
        site.dovecot.config += [WORK[name] for name in names]
    sites.start(ANNA, format=beijing.dovecot.format, paired=False, nodes=THREE_NODES)
    anna = ledger.client(ANNA)
    ids = anna.gets_mail_by_lmtp(at=beijing, count=6)
    eventually(lambda: cluster.ctl("doctor stores"))
    sites.pair()
    eventually(lambda: stored(shanghai), equals=stored(beijing))

    anna.deletes(ids[:3], at=beijing)
    assert len(stored(beijing)) == (6 if "lazy-expunge" in names else 3)
    eventually(lambda: stored(shanghai), equals=stored(beijing))
    eventually(cluster.says_all_mail_is_twice)


# ---- cases that must be refused; only Beijing has the setting

REFUSED = {
    "courier-prefix": ("prefix", "namespace inbox {\n  prefix = INBOX/\n}"),
    "pop3-format": ("pop3_uidl_format", by_version("pop3_uidl_format = %v.%u",
                                                   "pop3_uidl_format = %{uidvalidity}.%{uid}")),
    "mbox-drafts": ("mbox", by_version("mail_location = mbox:~/mail", "mail_driver = mbox")),
}


@together_and_alone(REFUSED)
@pytest.mark.seconds(12)
def test_the_pair_is_refused(sites, beijing, cluster, names):
    def findings():
        return sorted(message["object"] for message in cluster.answer("doctor stores")["messages"])

    beijing.dovecot.config += [REFUSED[name][1] for name in names]
    sites.start(ANNA, format="mdbox", paired=False, nodes=THREE_NODES)
    eventually(findings, equals=sorted(REFUSED[name][0] for name in names))
    eventually(lambda: "this would be refused" in
               cluster.screen("copy pair --confirm beijing --reason test"))


# ---- cases that only the probe message finds; only Shanghai has the setting

def with_keys(public, private):
    def text(dovecot):
        for name in {public, private}:
            if not (key := dovecot.dir / f"{name}.key").exists():
                run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "group:P-256",
                    "-out", key)
                run("openssl", "pkey", "-in", key, "-pubout", "-out", key.with_suffix(".pub"))
                key.chmod(0o644)
        public_file, private_file = dovecot.dir / f"{public}.pub", dovecot.dir / f"{private}.key"
        return plugin("mail_crypt", dovecot) + by_version(f"""
plugin {{
  mail_crypt_global_public_key = <{public_file}
  mail_crypt_global_private_key = <{private_file}
  mail_crypt_save_version = 2
}}""", f"""
crypt_global_public_key_file = {public_file}
crypt_global_private_key main {{
  crypt_private_key_file = {private_file}
}}""")(dovecot)
    return text


@pytest.mark.parametrize("stores", repairs.RUNS)
@pytest.mark.seconds(35)
def test_the_probe_message_refuses_a_copy_that_nobody_could_read(sites, beijing, shanghai, cluster,
                                                                 ledger, seed, stores):
    def is_refused(words):
        eventually(lambda: re.search(f"store shanghai could not {words}.*this would be refused",
                                     cluster.screen("copy pair --confirm beijing --reason test")))

    def change_to(*config):
        copy.config = list(config)
        copy.write_config()
        copy.adm("reload")

    anna, copy = ledger.client(ANNA), shanghai.dovecot
    sites.choose_stores(stores, seed)
    copy.config += [with_keys("one", "two")]
    sites.start(ANNA, paired=False, nodes=THREE_NODES)
    anna.gets_mail_by_lmtp(at=beijing, count=5)
    is_refused("read back")  # wrong-key

    if copy.version == "2.4":  # `doveadm -c FILE exec imap` of 2.3 ignores protocol imap
        change_to("protocol imap {\n  mail_path = ~/other\n}")
        is_refused("read back a probe message: .IMAP does not give")

    copy.kept.chmod(0o700 if IS_ROOT else 0o500)  # the owner of the mail cannot enter
    change_to(with_keys("one", "one"))
    is_refused("delete and keep")

    copy.kept.chmod(0o711)
    sites.pair()
    eventually(lambda: ledger.lost(shanghai), equals=[])
    sites.wait_until_equal(ANNA)
    for site in sites:
        assert repairs.WORK_FOLDER not in site.dovecot.adm(f"mailbox list -u {ANNA}")
        assert site.dovecot.kept_files(ANNA) == []


@pytest.mark.seconds(15)
def test_a_crash_leaves_no_probe_message_behind(sites, beijing, cluster):
    def catches_a_probe():
        """A feed probes once after its start, and a stall of this test can miss that."""
        beijing.feed.stop()
        probes, until = len(beijing.feed.events("feed.probed")), time.monotonic() + 60
        beijing.feed.start()
        while len(beijing.feed.events("feed.probed")) == probes and time.monotonic() < until:
            if any(home.homes.glob(f"*/Maildir/.{repairs.WORK_FOLDER}message-beijing")):
                return True
            time.sleep(0.002)

    home, bo = beijing.dovecot, "bo@beijing.test"
    sites.start(ANNA, format="maildir", paired=False, nodes=THREE_NODES)
    eventually(lambda: cluster.ctl("doctor stores"))
    eventually(catches_a_probe)
    beijing.feed.crash()

    # The next probe takes another user.
    home.add_user(bo)
    beijing.feed.settings["dovecot.users"] = bo
    beijing.feed.start()
    eventually(lambda: any(bo in line for line in beijing.feed.events("feed.probed")))
    assert repairs.WORK_FOLDER not in home.adm(f"mailbox list -u {ANNA}")
    assert home.kept_files(ANNA) == []


# ---- damaged files

def with_tiny_quota(dovecot):
    return plugin("quota", dovecot) + by_version(
        "plugin {\n  quota = count:User\n  quota_vsizes = yes\n  quota_rule = *:bytes=100\n}",
        "quota user {\n  quota_storage_size = 100\n}")(dovecot)


@pytest.mark.seconds(50)
def test_damaged_maildirs_are_repaired_also_over_quota(sites, beijing, shanghai, cluster, ledger):
    emptied, cut, uidlist, crs = users = [f"{name}@beijing.test" for name in
                                          ("emptied", "cut", "uidlist", "crs")]
    for user in users:
        ledger.client(user).gets_files(at=beijing, count=5)
    beijing.dovecot.write_file(crs, "", b"Subject: cr-cr-lf\r\r\n\r\r\ntext\r\r\n")
    sites.start(*users, format="maildir", nodes=THREE_NODES, dovecot=with_tiny_quota,
                feed={"copy.scrub_interval": "6s"})
    eventually(lambda: ledger.lost(shanghai), equals=[])
    eventually(cluster.says_all_mail_is_twice)

    for file in shanghai.dovecot.message_files(emptied):
        file.write_bytes(b"")
    file = beijing.dovecot.message_files(cut)[1]
    file.write_bytes(file.read_bytes()[:100])
    for file in (beijing.dovecot.home(uidlist) / "Maildir").glob("dovecot*"):
        file.unlink()
    eventually(lambda: [user for user in (emptied, cut, uidlist)
                        if user not in cluster.details()], equals=[])
    assert re.search(r"UID 2 in mailbox \W?INBOX", cluster.details())

    eventually(lambda: len(cluster.ask("repair beijing --plan")["users"]), equals=3)
    cluster.change("repair beijing", confirm="beijing")
    eventually(lambda: cluster.ask("copy status")["repairs"], equals=[], seconds=120)
    sites.wait_until_equal(emptied, cut, uidlist)
    eventually(cluster.says_all_mail_is_twice)
    for site in sites:
        assert ledger.lost(site) == ledger.doubled(site) == []
        assert [site.dovecot.number(user, "messages") for user in users] == [5, 5, 5, 6]


@pytest.mark.seconds(40)
def test_mail_that_has_new_guids_at_the_copy_is_not_doubled(sites, beijing, shanghai, cluster,
                                                            ledger):
    """A Dovecot that has opened the INBOX before a swap does this to the list of UIDs."""
    ledger.client(ANNA).gets_files(at=beijing, count=5)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES)
    sites.wait_until_read_back(ANNA)
    beijing.feed.freeze()
    maildir = shanghai.dovecot.home(ANNA) / "Maildir"
    head = (maildir / "dovecot-uidlist").read_text().splitlines()[0]
    (maildir / "dovecot-uidlist").write_text(re.sub(r" N\d+", " N6", head) + "\n")
    for directory in ("new", "cur"):
        (maildir / directory).touch()
    eventually(lambda: shanghai.dovecot.number(ANNA, "uidnext"), equals=11)

    cluster.change(f"repair {ANNA}", confirm=ANNA)
    beijing.feed.thaw()
    eventually(lambda: cluster.ask("copy status")["repairs"], equals=[], seconds=120)
    sites.wait_until_equal(ANNA)
    assert ledger.lost(beijing) == ledger.doubled(beijing) == []


@pytest.mark.seconds(25)
def test_a_missing_attachment_stops_no_other_mail(sites, beijing, shanghai, cluster):
    def save(subject, kind):
        beijing.dovecot.adm(f"save -u {ANNA}", input=f"Subject: {subject}\nMIME-Version: 1.0\n"
                            f"Content-Type: multipart/mixed; boundary=b\n\n--b\n"
                            f"Content-Type: {kind}\n\n{subject * 100}\n--b--\n")

    sites.start(ANNA, format="mdbox", paired=False, nodes=THREE_NODES,
                dovecot=with_attachments_apart)
    for subject, kind in (("one", "text/plain"), ("two", "application/pdf"), ("3", "text/plain")):
        save(subject, kind)
    [file] = (beijing.dovecot.dir / "attachments").glob("*/*/*-*")
    file.unlink()
    sites.pair()
    eventually(lambda: shanghai.dovecot.fetch(ANNA, "uid"), equals=[("1",), ("3",)])
    eventually(lambda: re.search(r"UID 2 in mailbox \W?INBOX.*No such file",
                                 cluster.details()))
