"""An account ends only when its name and its mail have gone at the home. Its copy then expires.

failover/accounts has the same around a fire.
"""
import contextlib
import re
import shutil
import time

import pytest

from lib import shadows
from lib.dovecot import with_indexes_apart
from lib.lab import run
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
    sites.wait_until_noted(*USERS)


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
    shutil.rmtree(beijing.dovecot.home(USERS[5]))
    wait_until(sites, USERS[5], "ended")
    wait_for_sweeps(beijing)
    eventually(lambda: cluster.ctl("user remove 'user[45]@*' --plan"))
    cluster.change("user remove 'user[45]@*'", confirm="'user[45]@*'")
    wait_until(sites, USERS[4], "absent")  # it still has its mail
    wait_for_sweeps(beijing)
    assert [row["user"] for row in cluster.ask("user list")["users"]] == USERS[:5]
    assert "never reported" not in cluster.ctl("report lost-site beijing", code=None).stdout


@pytest.mark.seconds(30)
def test_a_renamed_account_keeps_its_copy_although_its_name_comes_first(sites, beijing, shanghai,
                                                                        cluster, ledger):
    new = "married@beijing.test"
    start(sites, ledger)
    copy = (shanghai.dovecot.home(LEFT) / "Maildir").stat().st_ino
    remove(sites, LEFT)
    add(sites, new)
    assert ledger.client(new).reads(at=shanghai) == []  # that makes an INBOX there
    beijing.feed.stop()  # a run that is due at this moment would copy the mail anew
    beijing.dovecot.replace_home(new, beijing.dovecot.home(LEFT))
    beijing.feed.start()
    sites.wait_until_equal(new)
    wait_until(sites, LEFT, "ended")
    eventually(cluster.says_all_mail_is_twice)
    assert (shanghai.dovecot.home(new) / "Maildir").stat().st_ino == copy
    for command in (f"user remove {LEFT} --plan", f"user move {LEFT} mail-shanghai"):
        assert "30 days after the rename" in cluster.ctl(command, code=None).stderr


@pytest.mark.in_turn
@pytest.mark.seconds(30)
def test_a_store_that_lists_no_user_calls_no_mail_reported(sites, beijing, cluster, ledger):
    """Dovecot still knows these users, so they get mail."""
    def behind_seconds():
        return max(row["behind_seconds"] for row in cluster.ask("store list")["stores"]
                   if row["store"] == "beijing")

    start(sites, ledger)
    beijing.dovecot.users_file.write_text("")
    beijing.feed.wait_for_sweeps(2)
    eventually(lambda: behind_seconds() > 15)


@pytest.mark.in_turn
@pytest.mark.seconds(40)
def test_an_ended_account_stays_in_the_record_until_its_copy_knows(sites, beijing, shanghai,
                                                                   cluster, ledger):
    """The account is the last one of its shard, and the feed of the copy starts anew."""
    start(sites, ledger, mode="manual")
    cluster.ctl(f"user move {LEFT} mail-shanghai")
    eventually(lambda: len(cluster.ask(f"home show {LEFT}")["stores"]), equals=2)
    eventually(cluster.says_all_mail_is_twice)
    shanghai.feed.stop()
    remove(sites, LEFT)
    shutil.rmtree(beijing.dovecot.home(LEFT))
    ledger.forget(LEFT)
    wait_until(sites, LEFT, "ended")
    removal = f"user remove {LEFT} --confirm {LEFT} --reason test"
    assert "shanghai has not reported since" in cluster.ctl(removal, code=None).stderr
    shanghai.feed.start()
    eventually(lambda: cluster.ctl(removal))
    eventually(lambda: ended(shanghai))
    assert not shanghai.dovecot.home(LEFT).exists()


@pytest.mark.in_turn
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


def without_copy(cluster):
    """How many disabled accounts have mail at one site only, as `status` says."""
    text = cluster.findings().get("MQ-COPY-ABSENT", {"text": "0 disabled"})["text"]
    return int(re.search(r"(\d+) disabled", text)[1])


@pytest.mark.seconds(45)
def test_a_removed_account_ends_at_a_home_of_another_site(sites, beijing, shanghai, cluster,
                                                          ledger):
    """One account is disabled before `user remove`. The record has not seen the other one go."""
    disabled, hasty = users = USERS[:2]
    start(sites, ledger)
    cluster.ctl("switchover beijing --old-host-is-off test --confirm beijing --reason test")
    remove(sites, disabled)
    eventually(lambda: cluster.ctl(f"user remove {disabled} --confirm {disabled} --reason test"))
    eventually(lambda: cluster.home_of(disabled), equals="shanghai")
    wait_until(sites, disabled, "absent")
    shanghai.feed.stop()
    for site in sites:
        site.dovecot.remove_user(hasty)
    cluster.change(f"user remove {hasty}", confirm=hasty)
    for user in users:
        eventually(lambda: shutil.rmtree(shanghai.dovecot.home(user)), equals=None)
        ledger.forget(user)
    shanghai.feed.start()
    eventually(lambda: {path.parts[-3] for path in ended(beijing)}, equals=set(users))

    print("New people get the names, and no command is needed.")
    add(sites, *users)
    for new in map(ledger.client, users):
        eventually(lambda: new.appends(at=shanghai))
        eventually(lambda: set(new.reads(at=beijing)), equals=new.accepted)
    eventually(cluster.says_all_mail_is_twice)
    assert "MQ-HOME-UNCONFIRMED" not in cluster.findings()


@pytest.mark.seconds(30)
def test_a_rename_takes_the_copy_although_its_news_overtakes_a_sync(sites, beijing, shanghai,
                                                                    ledger):
    def copy_of(user):
        return (shanghai.dovecot.home(user) / "Maildir").stat().st_ino

    new_name = "married@beijing.test"
    start(sites, ledger)
    whole = copy_of(LEFT)
    with contextlib.ExitStack() as slow:
        with beijing.feed.looks_wait():
            with shanghai.feed.looks_wait() as waiting:
                for site in sites:
                    site.dovecot.remove_user(LEFT)
                [looks] = eventually(waiting)
            beijing.dovecot.home(LEFT).rename(beijing.dovecot.home(new_name))
            add(sites, new_name)
            eventually(lambda: shanghai.feed.log().count("waits for the end of its former") > 1)
            others = set(shanghai.feed.helpers()) - {looks}
            eventually(slow.enter_context(shanghai.feed.delays("openat", new_name, others)))
        eventually(lambda: ended(shanghai))
    sites.wait_until_equal(new_name)
    assert copy_of(new_name) == whole


@pytest.mark.seconds(150)
def test_status_counts_each_disabled_account_without_a_whole_copy(sites, beijing, shanghai, cluster,
                                                                  ledger, seed):
    whole, behind, unreported, connected = USERS[:4]
    start(sites, ledger, dovecot=with_indexes_apart if seed % 2 else None)
    remove(sites, whole)
    wait_for_sweeps(beijing)
    assert without_copy(cluster) == 0

    print("Only the user database of the copy lacks a name.")
    shanghai.dovecot.remove_user(USERS[5])
    eventually(lambda: USERS[5] in cluster.findings()["MQ-COPY-ABSENT"]["text"], seconds=90)
    shanghai.dovecot.add_user(USERS[5])
    eventually(cluster.says_all_mail_is_twice)

    print("The copy of one account fails. Another one gets mail while the feed is down.")
    copy_again = shadows.stop_copying(behind, to=shanghai)
    ledger.client(behind).gets_mail_by_lmtp(at=beijing)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)
    for command in (f"user remove {behind} --plan", f"user move {behind} mail-shanghai"):
        assert "at one site only" in cluster.ctl(command, code=None).stderr
    remove(sites, behind)
    copy_again()
    eventually(lambda: without_copy(cluster), equals=1)
    beijing.feed.stop()
    ledger.client(unreported).gets_mail_by_lmtp(at=beijing)
    for site in sites:
        site.dovecot.remove_user(unreported)
    eventually(lambda: beijing.dovecot.adm(f"user {unreported}", code=67) is not None)
    beijing.feed.start()
    eventually(lambda: without_copy(cluster), equals=2)

    print("A session outlives its account, and saves a message.")
    with ledger.client(connected).imap(beijing) as imap:
        remove(sites, connected)
        ledger.client(connected).appends_in(imap)
    eventually(lambda: without_copy(cluster), equals=3)
    assert not re.search("two sites|: 0 messages", cluster.details())
    refused = cluster.ctl(f"user remove {behind} --uncopied --plan", code=None)
    assert refused.returncode != 0 and "one site only" in refused.stdout + refused.stderr

    print("A switchover leaves these accounts where their mail is. The advice cures them.")
    cluster.ctl("switchover beijing --old-host-is-off test --confirm beijing --reason test")
    assert [cluster.home_of(user) for user in USERS[:4]] == ["shanghai", *["beijing"] * 3]
    add(sites, *USERS[1:4])
    sites.wait_until_equal(*OTHERS)
    eventually(cluster.says_all_mail_is_twice)

    print("Shanghai gets a new mail host, which has never seen the name of a disabled account.")
    cluster.ctl(f"switchover {' '.join([whole, *USERS[4:]])} --to beijing --old-host-is-off test "
                f"--confirm {whole} --reason test")
    shanghai.feed.stop()
    for directory in (*shanghai.dovecot.homes.iterdir(), shanghai.dovecot.kept / ".accounts",
                      shanghai.feed.settings["feed.state_directory"]):
        shutil.rmtree(directory)
    shanghai.feed.start()
    eventually(lambda: without_copy(cluster), equals=1)
    add(sites, whole)
    sites.wait_until_equal(*USERS)
    eventually(cluster.says_all_mail_is_twice)
    assert ledger.lost(shanghai) == []


@pytest.mark.in_turn
@pytest.mark.seconds(70)
def test_the_order_and_the_speed_of_an_administrator_do_not_matter(sites, beijing, shanghai,
                                                                   cluster, ledger):
    def outlast_the_retention():
        shanghai.feed.settings["copy.retention"] = "2s"
        shanghai.feed.start()
        shanghai.feed.wait_for_sweeps(2)
        seen = time.time()
        eventually(lambda: time.time() > seen + 3)
        shanghai.feed.stop()

    renamed, removed, hasty, given = USERS[:4]
    new_name = "married@beijing.test"
    start(sites, ledger)

    print("A disabled account is renamed, and stays disabled for longer than the retention.")
    copy = (shanghai.dovecot.home(renamed) / "Maildir").stat().st_ino
    remove(sites, renamed, removed)
    beijing.dovecot.home(renamed).rename(beijing.dovecot.home(new_name))
    eventually(lambda: ended(shanghai))
    shanghai.feed.stop()
    outlast_the_retention()

    print("It is enabled, and disabled again before the new name has the copy.")
    add(sites, new_name)
    eventually(lambda: (beijing.dovecot.kept / ".accounts" / new_name).exists())
    beijing.feed.wait_for_sweeps(2)
    remove(sites, new_name)
    outlast_the_retention()
    shanghai.feed.settings["copy.retention"] = "7d"
    shanghai.feed.start()
    add(sites, new_name)
    sites.wait_until_equal(new_name)
    eventually(lambda: not list(shanghai.dovecot.kept.glob(".ended/*/*/held")))
    assert (shanghai.dovecot.home(new_name) / "Maildir").stat().st_ino == copy

    print("The record forgets two users before the feed has seen their mail go.")
    beijing.feed.stop()
    for site in sites:
        site.dovecot.remove_user(hasty)
    for user in (removed, hasty):
        cluster.change(f"user remove {user}", confirm=user)
        eventually(lambda: shutil.rmtree(beijing.dovecot.home(user)), equals=None)
    beijing.feed.start()
    eventually(lambda: {path.parts[-3] for path in ended(shanghai)}, equals={removed, hasty})

    print("A name goes to a new person at once. That looks like an accident of this user.")
    for user in (renamed, removed, hasty, given):
        ledger.forget(user)
    eventually(lambda: shutil.rmtree(beijing.dovecot.home(given)), equals=None)
    new = ledger.client(given)
    new.appends(at=beijing)
    eventually(lambda: "another person's" in cluster.screen(f"home show {given}"))
    eventually(lambda: "held release USER" in cluster.findings()["MQ-FEED-INBOX-REPLACED"]["hint"])
    assert "new person" in cluster.screen("repair beijing --confirm beijing --reason test")
    cluster.ctl("undelete beijing --since 1h --confirm beijing --reason test", code=None)
    assert cluster.ask(f"home show {given}")["repair"] is None
    cluster.apply_plan(f"held release {given}")
    for site in sites:
        eventually(lambda: set(new.reads(at=site)), equals=new.accepted)
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.in_turn
@pytest.mark.seconds(65)
def test_a_script_may_rename_faster_than_a_feed_looks(sites, beijing, shanghai, cluster, ledger):
    """Two names are swapped, and a third one goes to an older account. A copy is no rename."""
    def copy_of(user):
        return (shanghai.dovecot.home(user) / "Maildir").stat().st_ino

    heir, left, right, model, victim, leaver = USERS
    start(sites, ledger)
    names = {heir: leaver, left: right, right: left}
    copies = {name: copy_of(user) for user, name in names.items()}
    home = beijing.dovecot.home
    beijing.feed.freeze()
    run("cp", "-a", home(model), home("spare"))
    for user, name in (("spare", victim), (heir, leaver), (left, "spare"), (right, left),
                       ("spare", right)):
        beijing.dovecot.replace_home(name, home(user))
    for site in sites:
        site.dovecot.users.remove(heir)
        site.dovecot.write_users()
    beijing.feed.thaw()
    sites.wait_until_equal(*copies)
    assert {name: copy_of(name) for name in copies} == copies
    assert [path.parts[-3] for path in ended(shanghai)] == [leaver]
    cluster.change(f"undelete {leaver} --since 1h --moved", confirm=leaver)
    eventually(lambda: cluster.ask(f"home show {leaver}")["repair"], equals=None)
    for user, name in names.items():
        assert set(ledger.client(name).reads(at=beijing)) == ledger.client(user).accepted

    print("A new user begins with a copy of a directory. The two keep their own mail.")
    twin = "twin@beijing.test"
    run("cp", "-a", home(right), home(twin))
    add(sites, twin)
    sites.wait_until_equal(twin, right)
    assert copy_of(right) == copies[right]

    print("A successor gets such a copy only when its model has left, with later mail.")
    successor = "successor@beijing.test"
    run("cp", "-a", home(leaver), home(successor))
    given = set(ledger.client(leaver).reads(at=beijing))
    _, deleted = ledger.client(leaver).appends(at=beijing, count=2)
    sites.wait_until_equal(leaver)
    ledger.client(leaver).deletes([deleted], at=beijing)
    eventually(lambda: shanghai.dovecot.kept_files(leaver))
    remove(sites, leaver)
    shutil.rmtree(home(leaver))
    eventually(lambda: len(ended(shanghai)), equals=2)
    add(sites, successor)
    sites.wait_until_equal(successor)
    assert set(ledger.client(successor).reads(at=beijing)) == given
    assert len(ended(shanghai)) == 2 and not shanghai.dovecot.kept_files(successor)

    print("By mistake the user database gives one user the directory of another. No account ends.")
    beijing.dovecot.set_userdb_fields(left, f"userdb_home={home(model)}")
    eventually(lambda: "another person's" in cluster.screen(f"home show {left}"))
    assert copy_of(left) == copies[left]


@pytest.mark.in_turn
@pytest.mark.seconds(130)
def test_mail_from_before_the_cluster_is_named_and_goes_to_no_new_person(sites, beijing, shanghai,
                                                                         cluster, ledger):
    """Release 1.0.0 left the copy of each removed account in its place."""
    def put_file(user, site):
        site.dovecot.write_file(user, "", ledger.compose(user, 100)[1].replace(b"\r", b""))

    def orphans():
        return sorted(int(n) for n in re.findall(r"(\d+) mail director", cluster.details()))

    def only_there():
        return [site["messages_only_there"] for site in cluster.ask("status")["rpo"]["sites"]]

    dormant, *left = (f"{name}@beijing.test"
                      for name in "dormant idle same busy late next wed early last".split())
    idle, same, busy, late, hired, wed, early, last = left
    put_file(dormant, beijing)
    for user in left:
        put_file(user, shanghai)
    uids = shanghai.dovecot.home(hired) / "Maildir/dovecot-uidlist"
    uids.write_text(f"3 V{2**30} N1 G0100000000000040{'1' * 16}\n")  # a GUID of 2004
    shutil.chown(uids, uids.parent.stat().st_uid)
    sites.start(*USERS, format="maildir", mode="manual")
    for user in USERS[2:4]:  # these accounts are much older than the copies that were left
        beijing.dovecot.adm(f"mailbox update -u {user} --uid-validity {2**30} INBOX")
    for user in USERS:
        assert 0 not in only_there()
        ledger.client(user).appends(at=beijing)
    eventually(orphans, equals=[1, 8])
    eventually(cluster.says_all_mail_is_twice)
    eventually(lambda: re.search(r"MQ-COPY-ORPHANS.* mail-beijing \w+ 6 \? ",
                                 cluster.screen("status")))
    assert cluster.screen("status -v").count("besides any directories of no account") == 2
    assert only_there() == [None, None]

    run("cp", "-a", shanghai.dovecot.home(hired), cluster.lab.dir / "moved")  # as to a new disk
    shanghai.dovecot.replace_home(hired, cluster.lab.dir / "moved")

    print("An account that was disabled comes back. New people get two of the old names.")
    with shanghai.feed.crashes_in("renameat", idle) as notes:  # the record has the doubt by then
        add(sites, dormant, idle)
        eventually(notes, equals=2)
    assert eventually(lambda: [ledger.client(idle).reads(at=shanghai)]) == [[]]
    eventually(lambda: "another person's" in cluster.screen(f"home show {idle}"))
    cluster.change(f"held release {idle}", confirm=idle)
    eventually(lambda: ledger.client(idle).appends(at=shanghai))
    sites.wait_until_equal(dormant, idle)
    for user in (same, busy):
        put_file(user, beijing)
        add(sites, user)
        eventually(lambda: "another person's" in cluster.screen(f"home show {user}"))
    assert "opens the old mail" in cluster.screen(f"repair {same} --plan")
    cluster.change(f"repair {same}", confirm=same)
    eventually(lambda: not re.search("another|under way", cluster.screen(f"home show {same}")))
    sites.wait_until_equal(same)
    assert len(ledger.client(same).reads(at=beijing)) == 2
    assert "MQ-FEED-INBOX-REPLACED" not in cluster.findings()
    assert "new person" in cluster.screen("repair beijing --plan")
    eventually(orphans, equals=[5])

    print("Three accounts are renamed to old names. The copy of another one lacks its new name.")
    renamed = {USERS[0]: wed, USERS[1]: "married@beijing.test", USERS[2]: early, USERS[3]: last}
    sites.wait_until_equal(*renamed)
    remove(sites, *renamed)
    for user, name in renamed.items():
        beijing.dovecot.home(user).rename(beijing.dovecot.home(name))
    married = renamed[USERS[1]]
    beijing.dovecot.add_user(married)
    add(sites, early, last)
    for user in renamed:
        wait_until(sites, user, "ended")
    for user in (early, last):
        eventually(lambda: "another person's" in cluster.screen(f"home show {user}"))
    eventually(lambda: cluster.ask(f"home show {married}")["stores"][0]["messages"], equals=1)

    print("No failover of the store opens old mail, also for a name that comes after the fire.")
    beijing.burn()
    shanghai.dovecot.add_user(married)
    cluster.change(f"held release {early}", confirm=early)
    cluster.change("failover beijing --old-host-is-off burnt --no-wait", confirm="beijing")
    eventually(lambda: len(ledger.client(dormant).reads(at=shanghai)), equals=1)
    eventually(lambda: set(ledger.client(idle).reads(at=shanghai)), ledger.client(idle).accepted)
    eventually(lambda: "former owner" in cluster.findings()["MQ-HOME-WAITS"]["text"])
    assert not ledger.client(busy).logs_in(shanghai)
    for user in (late, hired, wed):
        shanghai.dovecot.add_user(user)
    for user in (late, hired, wed):
        eventually(lambda: "failover --user" in cluster.screen(f"home show {user}"))
        assert not ledger.client(user).logs_in(shanghai)
    for user in (hired, wed, last):
        cluster.change(f"held release {user}", confirm=user)
    for user, name in renamed.items():
        client = ledger.client(name)
        eventually(lambda: set(client.reads(at=shanghai)), equals=ledger.client(user).accepted)
    assert eventually(lambda: [ledger.client(hired).reads(at=shanghai)]) == [[]]
    cluster.change(f"failover --user {late} --old-host-is-off burnt", confirm=late)
    eventually(lambda: len(ledger.client(late).reads(at=shanghai)), equals=1)
