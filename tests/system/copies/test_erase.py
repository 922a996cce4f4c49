"""`mailfeed erase` removes a user's copy and kept mail at once, and never the mail of a home."""
import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.lab import run as run_program
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@beijing.test"


def erase(site, *words, code=0):
    done = run_program(site.feed.lab.build / "bin/mailfeed", "erase", *words,
                       site.feed.config_file, code=code)
    return done.stdout + done.stderr


def with_public_folders(dovecot):
    public = dovecot.make_directory(dovecot.dir / "public")
    place = {"2.3": f"location = maildir:{public}",
             "2.4": f"mail_driver = maildir\n  mail_path = {public}"}[dovecot.version]
    return f"namespace public {{\ntype = public\nprefix = Public/\nseparator = /\n{place}\n}}"


def files_with_mail(site, user):
    """Looks behind Dovecot's back, because an mdbox frees its room late."""
    return [file for top in (site.dovecot.home(user), site.dovecot.kept / user)
            for file in top.rglob("*") if file.is_file() and b".a dot" in file.read_bytes()]


@pytest.mark.parametrize("run", repairs.RUNS)
@pytest.mark.seconds(20)
def test_root_erases_one_copy_and_no_home(sites, beijing, shanghai, ledger, seed, run):
    anna, bo, copy = ledger.client(ANNA), ledger.client(BO), shanghai.dovecot
    sites.choose_stores(run, seed)
    sites.start(ANNA, BO, nodes=THREE_NODES, dovecot=with_public_folders)
    for client in (anna, bo):
        letters = client.gets_mail_by_lmtp(at=beijing, count=5)
        client.moves(letters[:2], to="Work/Old", at=beijing)
        sites.wait_until_equal(client.user)
        client.deletes(letters[2:3], at=beijing)
    sites.wait_until_equal(ANNA, BO)

    assert "is the home" in erase(beijing, ANNA, "--yes", code=1)
    assert "takes this name for" in erase(shanghai, ANNA.upper(), "--yes", code=1)
    assert "name one user" in erase(shanghai, "*", "--yes", code=1)
    assert "cannot" in erase(shanghai, "..", "--yes", code=1)
    assert "4 messages in" in erase(shanghai, ANNA, code=1)  # it has no terminal to ask at
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []

    beijing.feed.stop()
    copy.adm(f"mailbox create -u {ANNA} Public/News")
    copy.adm(f"save -u {ANNA} -m Public/News", input="Subject: for all\n\nx\n")
    erase(shanghai, ANNA, "--yes")
    assert files_with_mail(shanghai, ANNA) == []
    assert "Work" not in copy.adm(f"mailbox list -u {ANNA}")
    assert copy.number(BO, "messages", "Public/News") == 1
    assert len(bo.reads(at=shanghai)) == 4 and copy.kept_files(BO)

    copy.users.remove(BO)
    copy.add_user("new@beijing.test")
    eventually(lambda: "cannot find the folders" in erase(shanghai, BO, code=1))
    erase(shanghai, BO, "--yes")
    assert not (copy.kept / BO).exists()


@pytest.mark.seconds(15)
def test_undelete_and_erase_find_an_inbox_outside_the_prefix(sites, beijing, shanghai, cluster):
    home, copy = beijing.dovecot, shanghai.dovecot
    sites.start(ANNA, nodes=THREE_NODES, format="sdbox",
                dovecot=lambda _: "namespace inbox {\n  prefix = Mail/\n}")
    home.deliver(ANNA, 3)
    sites.wait_until_equal(ANNA)
    home.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")
    eventually(lambda: copy.number(ANNA, "messages"), equals=2)
    cluster.change(f"undelete {ANNA} --since 1h", confirm=ANNA)
    eventually(lambda: copy.number(ANNA, "messages"), equals=3)
    eventually(cluster.says_all_mail_is_twice)

    beijing.feed.stop()
    assert "3 messages in" in erase(shanghai, ANNA, "--yes")
    assert copy.number(ANNA, "messages") == 0
