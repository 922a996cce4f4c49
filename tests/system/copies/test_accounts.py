"""An account ends only when its name and its mail have gone at the home. Its copy then expires.

failover/accounts has the same around a fire.
"""
import shutil

import pytest

from lib.wait import eventually

USERS = [f"user{n}@beijing.test" for n in range(6)]
LEFT, OTHERS = USERS[0], USERS[1:]
pytestmark = pytest.mark.root


def start(sites, ledger, **more):
    sites.start(*USERS, **more)
    for user in USERS:
        ledger.client(user).appends(at=sites.beijing, count=2)
    sites.wait_until_equal(*USERS)
    eventually(sites.cluster.says_all_mail_is_twice)
    for site in sites:  # the helpers have noted where the mail is
        eventually(lambda: len(list(site.dovecot.kept.glob(".accounts/.????????*"))), len(USERS))


def remove(sites, *users, account="absent"):
    for site in sites:
        site.dovecot.users = [user for user in site.dovecot.users if user not in users]
        site.dovecot.write_users()
    for user in users:
        wait_until(sites, user, account)


def add(sites, *users):
    for site in sites:
        for user in users:
            site.dovecot.add_user(user)


def wait_until(sites, user, account):
    __tracebackhide__ = True
    eventually(lambda: sites.cluster.ask(f"home show {user}")["account"], equals=account)


def wait_for_sweeps(site):
    sweeps = len(site.feed.events("feed.status"))
    eventually(lambda: len(site.feed.events("feed.status")) > sweeps + 3)


def ended(site):
    return list(site.dovecot.kept.glob(".ended/*/*/0"))


@pytest.mark.seconds(50)
def test_no_accident_ends_an_account(sites, beijing, shanghai, cluster, lab, ledger):
    disk = lab.dir / "disk"
    lab.mount_disk(disk, "2g")
    beijing.dovecot.homes.rmdir()
    beijing.dovecot.homes.symlink_to(beijing.dovecot.make_directory(disk / "homes"))
    start(sites, ledger, feed={"copy.disk_reserve": "1MB"})

    print("The user database is half loaded.")
    remove(sites, *USERS[:4])
    eventually(lambda: cluster.answer("status")["summary"].startswith("2 users are served"))
    add(sites, *USERS[1:4])
    eventually(lambda: cluster.answer("status")["summary"].startswith("5 users are served"))
    eventually(cluster.says_all_mail_is_twice)

    print("A disk is missing, and so are the users whose database lies on it.")
    beijing.feed.freeze()
    for site in sites:
        site.dovecot.users[1:] = []
        site.dovecot.write_users()
    beijing.dovecot.homes.unlink()
    beijing.feed.thaw()
    wait_until(sites, USERS[1], "absent")
    wait_for_sweeps(beijing)
    beijing.feed.freeze()
    shutil.rmtree(beijing.dovecot.homes, ignore_errors=True)
    beijing.dovecot.homes.symlink_to(disk / "homes")
    beijing.feed.thaw()
    add(sites, *set(OTHERS) - set(beijing.dovecot.users))
    eventually(lambda: cluster.answer("status")["summary"].startswith("5 users are served"))
    eventually(cluster.says_all_mail_is_twice)

    print("The home loses all mail. Only the copy has that of the disabled account.")
    beijing.feed.freeze()
    for user in USERS:
        shutil.rmtree(beijing.dovecot.home(user))
    beijing.feed.thaw()
    eventually(lambda: "MQ-FEED-INBOX-REPLACED" in cluster.findings())
    wait_for_sweeps(beijing)
    assert cluster.ask(f"home show {LEFT}")["account"] == "absent"
    add(sites, LEFT)
    wait_until(sites, LEFT, "open")
    assert ended(shanghai) == ledger.lost(shanghai) == []


@pytest.mark.seconds(50)
def test_the_copy_of_an_ended_account_is_kept_and_expires(sites, beijing, shanghai, cluster, lab,
                                                          ledger, seed):
    def scripts_apart(dovecot):
        path = dovecot.make_directory(dovecot.dir / "scripts")
        return {"2.3": f"plugin {{\nsieve = file:{path}/%u;active={path}/%u.sieve\n}}",
                "2.4": f"sieve_script personal {{\npath = {path}/%{{user}}\n"
                       f"active_path = {path}/%{{user}}.sieve\n}}"}[dovecot.version]

    if seed % 2:  # the copy cannot leave its disk
        lab.mount_disk(shanghai.dovecot.homes, "2g")
    start(sites, ledger, dovecot=scripts_apart, feed={"copy.disk_reserve": "1MB"})
    beijing.dovecot.adm(f"sieve put -u {LEFT} -a away", input='redirect "left@remote.test";\n')
    ledger.client(LEFT).appends(at=beijing)
    eventually(lambda: "ACTIVE" in shanghai.dovecot.adm(f"sieve list -u {LEFT}"))
    sites.wait_until_equal(LEFT)
    beijing.dovecot.adm(f"sieve deactivate -u {LEFT}")

    print("The mail goes first, and the name later. A new person gets the name.")
    old = ledger.forget(LEFT)
    eventually(lambda: shutil.rmtree(beijing.dovecot.home(LEFT)), equals=None)
    remove(sites, LEFT, account="ended")
    [copy] = eventually(lambda: ended(shanghai))
    eventually(cluster.says_all_mail_is_twice)
    add(sites, LEFT)
    new = ledger.client(LEFT)
    new.appends(at=beijing)
    eventually(lambda: set(new.reads(at=shanghai)), equals=new.accepted)
    assert "ACTIVE" not in shanghai.dovecot.adm(f"sieve list -u {LEFT}")

    print("The steps of docs/copying.md bring the old mail to a user whom the operator names.")
    heir, mail = ledger.client(OTHERS[0]), lab.dir / "old-mail"
    shutil.copytree(copy / "Maildir", mail)
    for path in (mail, *mail.rglob("*")):
        shutil.chown(path, copy.stat().st_uid, copy.stat().st_gid)
    beijing.dovecot.adm(f"import -u {heir.user} {shanghai.dovecot.format}:{mail} Old all")
    assert set(heir.reads(at=beijing)) == heir.accepted | old.accepted

    print("The retention ends.")
    place = copy.resolve()
    shanghai.feed.stop()
    shanghai.feed.settings["copy.retention"] = "2s"
    shanghai.feed.start()
    eventually(lambda: not place.exists() and not ended(shanghai))
    assert ledger.lost(shanghai) == []

    print("One command takes several users out of the record.")
    remove(sites, *USERS[4:])
    cluster.change("user remove 'user[45]@*'", confirm="'user[45]@*'")
    eventually(lambda: [row["user"] for row in cluster.ask("user list")["users"]], USERS[:4])


@pytest.mark.seconds(30)
def test_a_renamed_account_keeps_its_copy_although_its_name_comes_first(sites, beijing, shanghai,
                                                                        cluster, ledger):
    new = "married@beijing.test"
    start(sites, ledger)
    copy = (shanghai.dovecot.home(LEFT) / "Maildir").stat().st_ino
    remove(sites, LEFT)
    add(sites, new)
    assert ledger.client(new).reads(at=shanghai) == []  # that makes an INBOX there
    beijing.dovecot.replace_home(new, beijing.dovecot.home(LEFT))
    sites.wait_until_equal(new)
    wait_until(sites, LEFT, "ended")
    eventually(cluster.says_all_mail_is_twice)
    assert (shanghai.dovecot.home(new) / "Maildir").stat().st_ino == copy


@pytest.mark.seconds(40)
def test_an_absent_account_whose_copy_is_lost_stays_at_its_home(sites, beijing, shanghai, cluster,
                                                                ledger):
    start(sites, ledger, mode="manual")
    remove(sites, *USERS[:2])
    shutil.rmtree(shanghai.dovecot.home(LEFT))
    cluster.ctl("switchover beijing --confirm beijing --reason test")
    assert [cluster.home_of(user) for user in USERS[:2]] == ["beijing", "shanghai"]
    wait_for_sweeps(shanghai)
    add(sites, *USERS[:2])
    eventually(lambda: ledger.lost(beijing), equals=[])
    sites.wait_until_equal(*USERS)
