"""Accounts come and go around a fire, and nobody types anything.

The administrator changes the user database, and the directories of the host that has the mail.
No person ever sees another one's mail, and `status` counts only the people who have an account.
"""
import contextlib
import itertools
import os
import re
import shutil
import time
from pathlib import Path

import pytest

from lib import routing, shadows
from lib.lab import run, with_clock
from lib.ordinary import dovecot as ordinary
from lib.ordinary.accounts import Accounts
from lib.ordinary.traits import POSTMASTER, WORKING
from lib.shadows import ANNA, BORIS, CHEN, LATER
from lib.wait import eventually

MOMENTS = ("before", "during", "after", "returned")
FATES = ("disabled", "deleted", "renamed", "given away")
OF_A_FIRE = {"FAILING_OVER", "HOME_DOWN"}  # the only red findings that may appear
RAISE = 100_000
pytestmark = pytest.mark.root


class Office:
    """The administrator of the user database. The ledger has only the people who can log in."""

    def __init__(self, sites, ledger, full, users, lists_disabled=False, **more):
        def sql(dovecot):
            text = ordinary.sql(dovecot, self.database.file)
            if not lists_disabled:
                return text
            where = "AS user FROM mailbox WHERE active = 1"
            for file in dovecot.dir.glob("dovecot-sql.conf.ext"):
                file.write_text(file.read_text().replace(where, "AS user FROM mailbox"))
            return text.replace(where, "AS user FROM mailbox")

        self.sites, self.ledger, self.cluster = sites, ledger, sites.cluster
        self.database = Accounts(self.cluster.lab.dir / "accounts.db")
        self.names, self.deletes_held_mail = set(users), False
        for user in users:
            self.database.add(user)
        for site in sites:
            site.dovecot.passdb = sql
            del site.feed.settings["dovecot.users_file"]
            site.feed.settings["dovecot.iterate"] = "yes"
        self.outside = shadows.start(sites, ledger, full, *users, **more)

    def disables(self, user):
        self.database.disable(user)
        self.names.remove(user)
        return self.ledger.forget(user)

    def enables(self, client):
        self.database.change("UPDATE mailbox SET active = 1 WHERE email = ?", client.user)
        self.names.add(client.user)
        self.ledger.admit(client)

    def deletes(self, user, at):
        self.database.change("DELETE FROM mailbox WHERE email = ?", user)
        self.names.remove(user)
        self.ledger.forget(user)
        eventually(lambda: shutil.rmtree(at.dovecot.home(user)), equals=None)

    def renames(self, user, to, at):
        client = self.disables(user)
        eventually(lambda: at.dovecot.home(user).rename(at.dovecot.home(to)))
        self.database.change("UPDATE mailbox SET email = ? WHERE email = ?", to, user)
        client.user = to
        self.enables(client)

    def moves_directory(self, client, to):
        """The account is disabled, and stays so."""
        home = self.sites.beijing.dovecot.home
        eventually(lambda: home(client.user).rename(home(to)))
        self.database.change("UPDATE mailbox SET email = ? WHERE email = ?", to, client.user)
        client.user = to

    def lets_days_pass(self):
        """Only Shanghai's shadows and kept mail notice that."""
        feed = self.sites.shanghai.feed
        for wrapper in ((*with_clock("+3d"), "FAKETIME_DONT_FAKE_MONOTONIC=1"), ()):
            feed.stop()
            feed.start(wrapper)
            feed.wait_for_sweeps(2 if wrapper else 1)
        eventually(self.sites.stage, equals="armed")

    def hires(self, user):
        self.database.add(user)
        self.names.add(user)
        return self.ledger.client(user)

    def gets_uncopied_mail(self, *users):
        """Shanghai's shadows know of the deliveries. Returns the function that lets copies work."""
        beijing = self.sites.beijing
        ends = [shadows.stop_copying(user, to=self.sites.shanghai) for user in users]
        for client in map(self.ledger.client, users):
            [last] = client.gets_mail(at=beijing)
            eventually(lambda: last in client.reads(at=beijing))
            eventually(lambda: f"to=<{client.user}>" in beijing.postfix.log())
        delivered = time.time()
        eventually(lambda: time.time() > delivered + 3)
        return lambda: [end() for end in ends]

    def wait_until(self, user, account):
        """A feed needs one sweep to see a change."""
        __tracebackhide__ = True
        eventually(lambda: self.cluster.ask(f"home show {user}")["account"], equals=account)

    def _tidy(self):
        """A host that returns brings shadows of ended accounts, which are then held."""
        for file in held_mail(self.sites.shanghai) if self.deletes_held_mail else []:
            file.unlink()

    def users_in_status(self):
        """No change of an account is an alarm."""
        self._tidy()
        status = self.cluster.answer("status")
        red = {each["id"] for each in status["messages"] if each["severity"] == "red"}
        if red - OF_A_FIRE - {"NO_QUORUM", "NO_LEADER"}:
            pytest.fail(f"status is red: {self.cluster.details()}")
        served = re.search(r"serves all (\d+) users|(\d+) users are served", status["summary"])
        assert served, status["summary"]
        return int(served[1] or served[2])

    def all_is_well(self, at):
        """Each person has all own mail, and no other. Status counts exactly these people."""
        def lacks(client):
            self.users_in_status()
            found = set(client.reads(at))
            if found - client.accepted:
                pytest.fail(f"{client.user} sees mail of another one: {found - client.accepted}")
            return client.accepted - found

        for name in sorted(self.names):
            eventually(lambda: lacks(self.ledger.client(name)), equals=set())
        eventually(self.users_in_status, equals=len(self.names))
        assert self.ledger.reused_numbers() == []

    def all_is_copied(self):
        self.sites.wait_until_equal(*self.names)
        eventually(lambda: self._tidy() or self.cluster.says_all_mail_is_twice())
        shadows.wait_until_protected(self.cluster)
        eventually(self.sites.stage, equals="armed")


def held_mail(site):
    return list(site.feed.settings["feed.state_directory"].glob("ownerless/*.eml"))


def saves_held_mail(site, file, user):
    site.dovecot.adm(f"save -u {user}", input=file.read_text())


def moves_to_another_disk(user, at):
    run("cp", "-aT", at.dovecot.home(user), at.dovecot.home(f"new-{user}"))
    eventually(lambda: shutil.rmtree(at.dovecot.home(user)), equals=None)


def ended(site, user):
    return list(site.dovecot.kept.glob(f".ended/{user}/*/0"))


@pytest.mark.seconds(130, full=400)
@pytest.mark.parametrize("run", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                      for n in (1, 2, 3))])
def test_accounts_come_and_go_around_a_fire(sites, beijing, shanghai, cluster, lab, ledger, full,
                                            seed, run):
    def change_accounts(moment, at):
        for user in lab.random.sample(sorted(fates), len(fates)):
            when, fate = fates[user]
            if when == moment and fate == "disabled":
                disabled.append(office.disables(user))
            elif when == moment and fate == "renamed":
                office.renames(user, f"new-{user}", at)
            elif when == moment:
                office.deletes(user, at)

    def with_fate(moment, fate):
        return [user for user in fates if fates[user] == (moment, fate)]

    def hire(moment, gets_mail_at):
        for user in with_fate(moment, "given away"):
            office.wait_until(user, "ended")
            client = office.hires(user)
            if gets_mail_at:
                eventually(lambda: client.appends(at=gets_mail_at))

    combinations = list(itertools.product(MOMENTS, FATES))
    drawn = combinations + lab.random.choices(combinations, k=34 if full else 0)
    fates = {f"user{n}@beijing.test": each for n, each in enumerate(drawn)}
    others = [ANNA, CHEN, *(f"stays{n}@beijing.test" for n in range(8 if full else 2))]
    disabled, regretted = [], {}
    sites.choose_stores(run, seed)
    if (run + seed // 4) % 2:  # the copy of an ended account cannot leave its disk
        lab.mount_disk(shanghai.dovecot.homes, "2g")
    office = Office(sites, ledger, full, [*fates, *others], feed={"copy.disk_reserve": "1MB"})
    for user in fates:  # each one has a folder, and the copy keeps a deleted message
        client = ledger.client(user)
        filed, regretted[user] = client.appends(at=beijing, count=2)
        client.moves([filed], to="Work", at=beijing)
        client.reads(at=beijing)
    office.all_is_copied()
    for user, id in regretted.items():
        ledger.client(user).deletes([id], at=beijing)
        ledger.client(user).accepted.remove(id)
        if fates[user][0] == "after":  # its shadow outlives the account, and must not be held
            ledger.client(user).gets_mail(at=beijing)
    office.all_is_copied()

    print("Accounts change before the fire. A renamed one keeps its copy.")
    copies = {user: (shanghai.dovecot.home(user) / "Maildir").stat().st_ino
              for user in with_fate("before", "renamed")}
    change_accounts("before", at=beijing)
    hire("before", gets_mail_at=lab.random.choice([beijing, None]))
    office.all_is_well(at=beijing)
    office.all_is_copied()
    assert copies == {user: (shanghai.dovecot.home(f"new-{user}") / "Maildir").stat().st_ino
                      for user in copies}
    for user in with_fate("before", "deleted"):
        eventually(lambda: ended(shanghai, user))
        assert not shanghai.dovecot.home(user).exists()

    print("Beijing burns. Accounts change during the failover, and after it.")
    beijing.burn()
    time.sleep(lab.random.uniform(0, 15))
    change_accounts("during", at=shanghai)
    hire("during", gets_mail_at=shanghai)
    office.all_is_well(at=shanghai)
    change_accounts("after", at=shanghai)
    office.enables(disabled.pop(0))
    hire("after", gets_mail_at=lab.random.choice([shanghai, None]))
    office.all_is_well(at=shanghai)
    shadows.wait_until_replayed(shanghai)

    print("Beijing returns with the mail of all who have left. The record must still know them.")
    for user in with_fate("after", "deleted"):
        for how in ("--plan", f"--confirm {user} --reason test"):
            refused = cluster.ctl(f"user remove {user} {how}", code=None)
            assert refused.returncode != 0 and "beijing has not reported since" in refused.stderr
    beijing.come_back()
    office.all_is_copied()
    change_accounts("returned", at=shanghai)
    hire("returned", gets_mail_at=shanghai)
    office.all_is_well(at=beijing)
    office.all_is_copied()

    print("The users go home, also those who are disabled. Then these return.")
    cluster.change("failback beijing", confirm="beijing")
    assert {cluster.home_of(client.user) for client in disabled} == {"beijing"}
    for client in disabled:
        office.enables(client)
    office.all_is_well(at=beijing)
    office.all_is_copied()

    print("No undelete gives old mail to a new person.")
    for user in (user for moment in MOMENTS for user in with_fate(moment, "given away")):
        eventually(lambda: ledger.client(user).appends(at=beijing))
        sites.wait_until_read_back(user)
        cluster.change(f"undelete {user} --since 1h --moved", confirm=user)
        eventually(lambda: cluster.ask(f"home show {user}")["repair"], equals=None)
    office.all_is_well(at=beijing)


@pytest.mark.seconds(80)
def test_a_disabled_account_that_is_still_listed_disturbs_no_failover(sites, beijing, shanghai,
                                                                      cluster, ledger, full):
    """In iRedMail user_query asks for active = 1, and iterate_query does not."""
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN], lists_disabled=True)
    sites.wait_until_read_back(BORIS)
    boris = office.disables(BORIS)
    assert [routing.answer_of_lmtp(BORIS, site) for site in sites] == [550, 550]
    office.outside.gets_mail(LATER, at=beijing)
    office.all_is_well(at=beijing)
    office.all_is_copied()

    beijing.burn()
    office.outside.opens()
    office.all_is_well(at=shanghai)
    eventually(office.outside.lost, equals=[])
    eventually(lambda: routing.answer_of_lmtp(BORIS, shanghai), equals=550)
    office.enables(boris)
    eventually(lambda: boris.logs_in(at=shanghai))
    assert shanghai.dovecot.number(BORIS, "uidnext") > RAISE
    office.all_is_well(at=shanghai)


@pytest.mark.in_turn
@pytest.mark.seconds(150)
def test_no_failover_opens_mail_that_may_be_of_a_former_owner(sites, beijing, shanghai, cluster,
                                                              lab, ledger, full):
    """No feed has seen these names vanish, or has the mail to compare."""
    users = [f"{name}@beijing.test" for name in
             "given damaged reused removed disabled uncopied archived paused".split()]
    given, damaged, reused, removed, disabled, uncopied, archived, paused = users
    waiting = users[:5]
    stay = [f"stays{n}@beijing.test" for n in range(4)]
    office = Office(sites, ledger, full, [*users, CHEN, *stay])
    sites.wait_until_noted(*office.names)
    office.disables(archived)
    beijing.dovecot.home(archived).rename(beijing.dovecot.home("archive"))
    office.disables(uncopied)
    office.wait_until(uncopied, "absent")
    with shanghai.feed.looks_wait():  # as after a new disk
        shutil.rmtree(shanghai.dovecot.home(uncopied))
        (shanghai.dovecot.kept / ".accounts" / uncopied).unlink()
    left_over = lab.dir / "left-over"  # release 1.0.0 kept the copy of a removed account
    run("cp", "-a", shanghai.dovecot.home(CHEN), left_over)
    shanghai.dovecot.replace_home(reused, left_over)
    shanghai.dovecot.adm(f"mailbox update -u {reused} --uid-validity {2**30} INBOX")
    ledger.forget(given)
    cluster.change(f"user remove {removed}", confirm=removed)
    for user in (given, damaged, removed, disabled):
        eventually(lambda: shutil.rmtree(beijing.dovecot.home(user)), equals=None)
    for user in (given, removed, disabled):
        ledger.client(user).gets_mail(at=beijing)
    for user in (given, damaged, removed, disabled):
        eventually(lambda: "another person's" in cluster.screen(f"home show {user}"))
    office.disables(disabled)
    office.wait_until(disabled, "absent")
    copy_again = office.gets_uncopied_mail(paused)

    print("Beijing burns. Five users wait, and status has a command for each answer.")
    beijing.burn()
    copy_again()
    on_leave = office.disables(paused)
    eventually(lambda: ledger.client(stay[0]).logs_in(shanghai), seconds=120)
    eventually(lambda: re.search("5 users wait.*former owner",
                                 cluster.findings()["MQ-HOME-WAITS"]["text"]))
    assert not any(ledger.client(user).logs_in(shanghai) for user in waiting)
    assert f"failover --user {given}" in cluster.screen(f"held release {given} --plan")
    assert "held release" in cluster.screen(f"failover --user {given} --plan")
    cluster.change(f"held release {given}", confirm=given)
    cluster.change(f"failover --user {damaged} --old-host-is-off burnt", confirm=damaged)
    [first] = eventually(lambda: held_mail(shanghai))
    saves_held_mail(shanghai, first, given)  # it came before the doubt
    first.unlink()
    for client in (ledger.client(given), ledger.client(damaged)):
        eventually(lambda: set(client.reads(at=shanghai)), equals=client.accepted)

    print("The last message of a disabled account has waited for it. An archive stays closed.")
    office.wait_until(paused, "absent")
    office.enables(on_leave)
    eventually(lambda: set(on_leave.reads(at=shanghai)), equals=on_leave.accepted)
    office.database.change("UPDATE mailbox SET active = 1 WHERE email = ?", archived)
    eventually(lambda: ledger.client(archived).reads(at=shanghai), equals=[])

    print("A new person gets a name whose old mail is only in Beijing. Then Beijing returns.")
    office.database.change("UPDATE mailbox SET active = 1 WHERE email = ?", uncopied)
    new = ledger.client(uncopied)
    eventually(lambda: new.logs_in(shanghai))
    beijing.come_back()
    eventually(lambda: cluster.ask(f"home show {uncopied}")["stores"][0]["store"], "beijing")
    eventually(lambda: f"held release {uncopied}" in cluster.details())
    cluster.ctl("repair beijing --confirm beijing --reason test", code=None)
    assert cluster.ask(f"home show {uncopied}")["repair"] is None
    assert new.reads(at=shanghai) == []
    cluster.change(f"held release {uncopied}", confirm=uncopied)
    eventually(lambda: ended(beijing, uncopied))
    new.appends(at=shanghai)
    eventually(lambda: len(cluster.ask(f"home show {given}")["stores"]), equals=2)
    cluster.change(f"repair {given}", confirm=given)  # the first mail has made an INBOX there, too
    for client in (ledger.client(given), new):
        sites.wait_until_equal(client.user)
        assert set(client.reads(at=shanghai)) == client.accepted


@pytest.mark.seconds(40)
def test_status_says_that_public_folders_need_their_user(ordinary, cluster):
    ordinary.start(**{trait: trait in ("sql", "public_folder") for trait in WORKING})
    ordinary.accounts.disable(POSTMASTER)
    assert POSTMASTER in eventually(lambda: cluster.findings()["MQ-FEED-NAMESPACE"])["text"]
    assert not cluster.says_all_mail_is_twice()


@pytest.mark.in_turn
@pytest.mark.seconds(210)
def test_a_fire_in_the_middle_of_a_rename_costs_no_mail(sites, beijing, shanghai, cluster, ledger,
                                                        full):
    """Each one has mail without a copy.

    Anna moves to the domain of the other site, and a second Anna leaves that name, too. Both
    directories have their new names before the fire. Boris is renamed before his replay.
    """
    def has_found_replay(client):
        return re.search(rf"replayed\t\w+\t{client.user}\n", shanghai.feed.notes.read_text())

    second_name = f"second-{ANNA}"
    names = {ANNA: "anna@shanghai.test", BORIS: f"new-{BORIS}"}
    stay = [f"stays{n}@beijing.test" for n in range(3)]
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, *stay])
    sites.wait_until_noted(*office.names)
    copy_again = office.gets_uncopied_mail(ANNA)
    anna = office.disables(ANNA)
    office.wait_until(ANNA, "absent")
    copy_again()
    office.moves_directory(anna, to=names[ANNA])
    eventually(lambda: f"for the new name: {ANNA}" in cluster.details())

    print("The second Anna comes and goes.")
    second = office.hires(ANNA)
    eventually(lambda: second.appends(at=beijing))
    office.wait_until(ANNA, "open")
    sites.wait_until_equal(ANNA)
    sites.wait_until_noted(ANNA)
    copy_again = office.gets_uncopied_mail(ANNA)
    office.disables(ANNA)
    office.wait_until(ANNA, "absent")
    copy_again()
    office.moves_directory(second, to=second_name)
    eventually(lambda: len(ended(shanghai, ANNA)), equals=2)
    copy_again = office.gets_uncopied_mail(BORIS)

    beijing.burn()
    copy_again()
    boris = office.disables(BORIS)
    shanghai.dovecot.home(BORIS).rename(shanghai.dovecot.home(names[BORIS]))
    eventually(lambda: "2 renamed accounts" in cluster.details(), seconds=120)
    shadows.wait_until_replayed(shanghai)

    print("New people get the old names, and then the new names are enabled.")
    office.wait_until(BORIS, "ended")
    office.database.change("UPDATE mailbox SET email = ? WHERE email = ?", names[BORIS], BORIS)
    for user in (ANNA, BORIS):
        office.hires(user)
    office.all_is_well(at=shanghai)
    boris.user = names[BORIS]
    with shanghai.feed.crashes_in("renameat", shanghai.dovecot.home(anna.user)) as renames:
        office.enables(anna)
        eventually(renames)
    office.all_is_well(at=shanghai)
    eventually(lambda: has_found_replay(anna))

    print("The feed dies before it has noted a replay, and then before it has checked one.")
    for client, lost in ((boris, r"note\t1\t\w+\t7\t"), (second, r"replayed\t")):
        with shanghai.feed.crashes_before_note(lost):
            office.enables(client)
            office.all_is_well(at=shanghai)
        eventually(lambda: has_found_replay(client))
    office.all_is_well(at=shanghai)
    assert office.outside.arrivals == []  # no bounce

    beijing.come_back()
    office.all_is_copied()
    assert ledger.doubled(shanghai) == []


@pytest.mark.in_turn
@pytest.mark.seconds(150)
def test_mail_around_a_quick_change_of_owner_is_not_lost_or_mixed_up(sites, beijing, shanghai,
                                                                     cluster, ledger, full):
    """A script is faster than the sweeps. Two other names are removed from the record."""
    def name(local):
        return f"{local}@beijing.test"

    def deliver(*clients):
        for client in clients:
            [last] = client.gets_mail(at=beijing)
            eventually(lambda: last in client.reads(at=beijing))

    def differences_after_release(*clients):
        """Dovecot gives an INBOX a new GUID, too, if it was open during the swap."""
        for user in (client.user for client in clients):
            if "another person's" in cluster.screen(f"home show {user}"):
                cluster.change(f"held release {user}", confirm=user)
        return sites.differences(*(client.user for client in clients))

    def held():
        return {file: re.search(r"\d+@ledger\.test", file.read_text())[0]
                for file in held_mail(shanghai)}

    users = [name(local) for local in "left right heir leaver dormant gone".split()]
    stay = [name(f"stays{n}") for n in range(4)]
    office = Office(sites, ledger, full, [*users, CHEN, *stay])
    sites.wait_until_noted(*office.names)
    left, right, heir, leaver = map(ledger.client, users[:4])
    dormant, gone = users[4:]
    office.disables(dormant)
    office.deletes(gone, at=beijing)
    office.wait_until(dormant, "absent")
    eventually(lambda: ended(shanghai, gone))
    beijing.feed.wait_for_sweeps(2)
    for user in (dormant, gone):
        eventually(lambda: cluster.ctl(f"user remove {user} --plan"))
        cluster.change(f"user remove {user}", confirm=user)

    print("Two names are swapped. An older account is copied onto a third, as mv does to a disk.")
    deliver(left, right, leaver)
    sites.wait_until_equal(*users[:4])
    for client in (left, right, heir):
        office.disables(client.user)
    for client, to in ((left, "spare"), (right, "left"), (left, "right")):
        office.moves_directory(client, to=name(to))
    office.deletes(leaver.user, at=beijing)
    run("cp", "-aT", beijing.dovecot.home(heir.user), beijing.dovecot.home(leaver.user))
    shutil.rmtree(beijing.dovecot.home(heir.user))
    office.database.change("UPDATE mailbox SET email = ? WHERE email = ?", leaver.user, heir.user)
    heir.user = leaver.user
    for client in (left, right, heir):
        office.enables(client)
    deliver(left, right, heir)
    eventually(lambda: differences_after_release(heir, left, right), equals=[])
    office.wait_until(dormant, "absent")
    office.all_is_copied()
    eventually(lambda: shadows.said_by(beijing)["replays_left"], equals=0)
    eventually(beijing.postfix.queue, equals=[])
    office.all_is_well(at=beijing)

    print("Mail without a copy follows a quick rename onto a deleted name, through a fire.")
    copy_again = office.gets_uncopied_mail(left.user)
    old_name, ousted = left.user, stay[0]
    before = set(left.accepted)
    with shanghai.feed.looks_wait():  # so it takes no mail for the new name
        with beijing.feed.looks_wait():
            office.deletes(ousted, at=beijing)
            office.renames(old_name, to=ousted, at=beijing)
            deliver(left)
            eventually(lambda: f"to=<{ousted}>" in beijing.postfix.log())
            delivered = time.time()
            eventually(lambda: time.time() > delivered + 2)
        eventually(lambda: f"user={ousted} account=open" in beijing.feed.log())
        office.wait_until(old_name, "ended")
        eventually(lambda: "MQ-FEED-INBOX-REPLACED" not in cluster.findings())
        beijing.burn()
        copy_again()
    [ownerless] = left.accepted - before
    eventually(lambda: set(left.reads(at=shanghai)), equals=before, seconds=120)

    print("No log says who got the last message. It waits outside Postfix, also after a crash.")
    eventually(lambda: ownerless in held().values())
    eventually(lambda: shadows.said_by(shanghai)["replays_left"], equals=0)
    waiting = held()
    shanghai.feed.crash()
    shanghai.feed.start()
    shanghai.feed.wait_for_sweeps(1)
    hint = eventually(lambda: re.search(r"held.*less (\S+)/\*\.eml", cluster.details()))
    assert {file.parent for file in waiting} == {Path(hint[1])} and held() == waiting
    assert shadows.said_by(shanghai)["unprotected"] >= len(waiting)
    Path(hint[1]).chmod(0)
    eventually(lambda: "not known whether delivered mail is held" in cluster.details())
    assert shadows.said_by(shanghai)["protected_up_to"] is None
    Path(hint[1]).chmod(0o700)
    eventually(shanghai.postfix.queue, equals=[])  # `postsuper -H ALL` has nothing to release
    for file, id in waiting.items():
        if id == ownerless:
            assert file.read_text().startswith(f"Delivered-To: {left.user}\n")
            saves_held_mail(shanghai, file, left.user)
        file.unlink()
    eventually(lambda: "MQ-SHADOW-REPLAY" not in cluster.findings())
    office.all_is_well(at=shanghai)

    print("New people get the names that were removed.")
    office.deletes_held_mail = True
    office.database.change("DELETE FROM mailbox WHERE email = ?", dormant)
    shutil.rmtree(shanghai.dovecot.home(dormant))
    office.wait_until(dormant, "ended")
    for user in (dormant, gone):
        office.hires(user)
    shadows.wait_until_replayed(shanghai)
    office.all_is_well(at=shanghai)
    beijing.come_back()
    eventually(lambda: ended(beijing, dormant))
    office.all_is_well(at=beijing)


@pytest.mark.in_turn
@pytest.mark.seconds(170)
def test_no_order_of_renames_gives_mail_to_the_wrong_person(sites, beijing, shanghai, cluster,
                                                            ledger, full):
    """Each one has mail without a copy, and is disabled. The fire comes days later."""
    def name(local):
        return f"{local}@beijing.test"

    users = [name(local) for local in "left right leaver heir undone twice".split()]
    stay = [name(f"stays{n}") for n in range(3)]
    office = Office(sites, ledger, full, [*users, CHEN, *stay])
    sites.wait_until_noted(*office.names)
    copy_again = office.gets_uncopied_mail(*users)
    left, right, leaver, heir, undone, twice = (office.disables(user) for user in users)
    for user in users:
        office.wait_until(user, "absent")
    copy_again()

    print("Two names are swapped, and a third is given away. No sweep sees a step between.")
    beijing.feed.freeze()
    for client, to in ((left, "spare"), (right, "left"), (left, "right")):
        office.moves_directory(client, to=name(to))
    shutil.rmtree(beijing.dovecot.home(leaver.user))
    office.database.change("DELETE FROM mailbox WHERE email = ?", leaver.user)
    for client, to in ((heir, "leaver"), (undone, "mistake"), (twice, "second")):
        office.moves_directory(client, to=name(to))
    beijing.feed.thaw()
    for user in users:
        office.wait_until(user, "ended")

    print("One rename is taken back. Another account is disabled again before it has a copy.")
    office.moves_directory(undone, to=name("undone"))
    shanghai.dovecot.make_directory(shanghai.dovecot.home(twice.user))
    copy_again = shadows.stop_copying(twice.user, to=shanghai)
    office.enables(twice)
    eventually(lambda: (beijing.dovecot.kept / ".accounts" / twice.user).exists())
    office.disables(twice.user)
    office.wait_until(twice.user, "absent")
    copy_again()
    office.lets_days_pass()

    beijing.burn()
    eventually(lambda: ledger.client(stay[0]).logs_in(shanghai), seconds=120)
    for client in (left, right, heir, undone, twice):
        office.enables(client)
    office.all_is_well(at=shanghai)

    print("New people get names under which Beijing still has renamed directories.")
    office.deletes_held_mail = True
    office.renames(right.user, to=name("third"), at=shanghai)
    office.deletes(left.user, at=shanghai)
    office.wait_until(left.user, "ended")
    new = office.hires(left.user)
    eventually(lambda: new.appends(at=shanghai))
    office.wait_until(name("left"), "ended")
    with contextlib.ExitStack() as crash:
        with beijing.feed.looks_wait() as has_begun:  # until strace is there
            beijing.come_back()
            eventually(has_begun)
            renames = crash.enter_context(beijing.feed.crashes_in("renameat", new.user, at="exit"))
        eventually(lambda: renames() and not beijing.dovecot.home(new.user).exists())
    sites.wait_until_equal(new.user)
    late = office.hires(name("left"))
    eventually(lambda: late.appends(at=shanghai))
    office.all_is_copied()
    doubled = {user for user, _ in ledger.doubled(shanghai)}
    assert doubled <= {right.user}  # renamed after its replay, as docs/shadows.md says


@pytest.mark.seconds(170)
def test_a_move_to_another_disk_costs_no_mail_in_a_fire(sites, beijing, shanghai, cluster, ledger,
                                                        full):
    """Such a move proves no rename, so the mail is copied anew.

    The former names of Anna and Boris stay in the user database. Boris' directory is only renamed.
    """
    def copy_of(user):
        return (shanghai.dovecot.home(user) / "Maildir").stat().st_ino

    def imports_wanted_copy(client, former, at):
        [copy] = eventually(lambda: ended(at, former))
        eventually(lambda: f"{copy}, for {client.user}" in cluster.details())
        old_mail = shanghai.dovecot.home(f"old-mail-{former}")
        run("cp", "-a", copy / "Maildir", old_mail)
        shanghai.dovecot.adm(f"import -u {client.user} {at.dovecot.format}:{old_mail} Old all")
        assert client.accepted <= set(client.reads(at=shanghai))
        return copy

    def lets_expire(copy):
        copy.with_name("wanted").unlink()
        eventually(lambda: str(copy) not in cluster.details())

    users = [f"{name}@beijing.test" for name in "before paused after a b c d".split()]
    before, paused, after = users[:3]
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, *users])
    sites.wait_until_noted(*office.names)
    anna, boris = map(ledger.forget, (ANNA, BORIS))
    early, on_leave = map(office.disables, (before, paused))
    whole, copies_again = copy_of(BORIS), []
    for user in (before, paused):
        shanghai.dovecot.make_directory(shanghai.dovecot.home(f"new-{user}"))
        copies_again.append(shadows.stop_copying(f"new-{user}", to=shanghai))
    for user in (ANNA, before, paused):
        moves_to_another_disk(user, at=beijing)
    beijing.dovecot.home(BORIS).rename(beijing.dovecot.home(f"new-{BORIS}"))
    for user in (ANNA, BORIS):
        eventually(lambda: "another person's" in cluster.screen(f"home show {user}"))
    for user in (before, paused):
        office.wait_until(user, "ended")
    for client in (anna, boris, early, on_leave):
        client.user = f"new-{client.user}"
        office.database.add(client.user)
        ledger.admit(client)
    sites.wait_until_equal(anna.user, boris.user)
    assert copy_of(boris.user) == whole
    for client in (early, on_leave):
        eventually(lambda: cluster.ask(f"home show {client.user}")["stores"])
        eventually(lambda: (beijing.dovecot.kept / ".accounts" / client.user).exists())
    office.database.disable(on_leave.user)
    office.wait_until(on_leave.user, "absent")
    cluster.change(f"held release {ANNA}", confirm=ANNA)
    eventually(lambda: ended(shanghai, ANNA))
    copies_again.append(shadows.stop_copying(after, to=shanghai))
    ledger.client(after).appends(at=beijing)

    print("Beijing burns before two new copies have begun. One of these users is disabled.")
    with shanghai.feed.crashes_in("symlinkat", "wanted") as marks:
        beijing.burn()
        for copy_again in copies_again:
            copy_again()
        eventually(marks, seconds=120)
    for client in (anna, boris):
        eventually(lambda: set(client.reads(at=shanghai)), equals=client.accepted, seconds=120)
    for user in (ANNA, BORIS):
        assert eventually(lambda: [ledger.client(user).reads(at=shanghai)]) == [[]]
    eventually(lambda: "2 copies of an ended account" in cluster.details())

    print("All former copies outlast the retention, and status names each wanted one.")
    eventually(lambda: ended(shanghai, ANNA)[0].with_name("held").exists())
    shanghai.feed.crash()
    shanghai.feed.settings["copy.retention"] = "2s"
    shanghai.feed.start()
    eventually(lambda: "2 copies of an ended account" in cluster.details())
    mark = ended(shanghai, before)[0].with_name("wanted")
    mark.rename(f"{mark}.aside")
    mark.touch()  # a mark that cannot be read still counts
    eventually(lambda: f"{mark.parent} cannot be read" in cluster.details())
    os.rename(f"{mark}.aside", mark)
    assert not early.logs_in(shanghai)
    office.database.change("UPDATE mailbox SET active = 1 WHERE email = ?", on_leave.user)
    for client, former in ((early, before), (on_leave, paused)):
        shanghai.dovecot.adm(f"save -u {client.user}", input="Subject: welcome\n\nhello\n")
        eventually(lambda: client.logs_in(shanghai), seconds=120)
        copy = imports_wanted_copy(client, former, at=shanghai)
        if client is early:
            lets_expire(copy)

    print("Another account moves after the fire. Only Beijing has its last message.")
    eventually(lambda: ledger.client(after).logs_in(shanghai))
    late = office.disables(after)
    moves_to_another_disk(after, at=shanghai)
    office.wait_until(after, "ended")
    late.user = f"new-{after}"
    office.database.add(late.user)
    eventually(lambda: late.reads(at=shanghai))
    assert ended(shanghai, ANNA) and ended(shanghai, before)

    print("Beijing returns. Only the wanted copy stays.")
    beijing.come_back()
    eventually(lambda: not ended(shanghai, ANNA) and not ended(shanghai, before), seconds=120)
    eventually(lambda: not copy.with_name("held").exists())
    shanghai.feed.wait_for_sweeps(2)
    assert copy.exists()
    lets_expire(copy)
    lets_expire(imports_wanted_copy(late, after, at=beijing))

    print("A repair gives the opened users their own INBOX back. That is no new person.")
    for user in (early.user, on_leave.user):
        eventually(lambda: len(cluster.ask(f"home show {user}")["stores"]), equals=2)
        cluster.change(f"repair {user}", confirm=user)
    sites.wait_until_equal(early.user, on_leave.user)
    shanghai.feed.wait_for_sweeps(2)
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.in_turn
@pytest.mark.seconds(110)
def test_no_twin_gets_the_mail_of_the_other(sites, beijing, shanghai, ledger, full):
    """cp gives two accounts one GUID. One model is disabled, one deleted, and one renamed."""
    def twin_of(model):
        twin = ledger.client(f"twin-{model.user}")
        run("cp", "-aT", beijing.dovecot.home(model.user), beijing.dovecot.home(twin.user))
        twin.accepted |= model.accepted
        return twin

    names = [f"{name}@beijing.test" for name in "disabled deleted renamed".split()]
    office = Office(sites, ledger, full, [*names, CHEN])
    sites.wait_until_noted(*office.names)
    disabled, deleted, renamed = models = [ledger.client(name) for name in names]
    twins = [twin_of(model) for model in models]
    for model in models:
        model.appends(at=beijing)
        sites.wait_until_read_back(model.user)
    office.disables(disabled.user)
    office.wait_until(disabled.user, "absent")
    for twin in twins:
        office.hires(twin.user)
    office.all_is_copied()
    for site in sites:
        eventually(lambda: len(list(site.dovecot.kept.glob(".accounts/.*+"))), equals=3)

    copy_again = office.gets_uncopied_mail(deleted.user)
    for model in (deleted, renamed):
        office.disables(model.user)
    office.wait_until(deleted.user, "absent")
    copy_again()
    shutil.rmtree(beijing.dovecot.home(deleted.user))
    office.moves_directory(renamed, to=f"new-{renamed.user}")
    for name in names[1:]:
        office.wait_until(name, "ended")

    print("A twin is renamed, and keeps its copy. The feed dies when it holds a message.")
    twin, former = twins[1], twins[1].user
    copy = (shanghai.dovecot.home(former) / "Maildir").stat().st_ino
    office.renames(former, to=f"new-{former}", at=beijing)
    sites.wait_until_equal(twin.user)
    assert (shanghai.dovecot.home(twin.user) / "Maildir").stat().st_ino == copy
    ownerless = shanghai.feed.settings["feed.state_directory"] / "ownerless"
    with shanghai.feed.crashes_in("renameat", ownerless, at="exit", of_helper=False) as renames:
        beijing.burn()
        eventually(lambda: renames() and held_mail(shanghai), seconds=120)
    [file] = held_mail(shanghai)
    file.unlink()  # its directory was not synced, so a power cut would have taken it
    eventually(lambda: held_mail(shanghai), equals=[file])
    shadows.wait_until_replayed(shanghai)
    for model in (disabled, renamed):
        office.enables(model)
    office.all_is_well(at=shanghai)


@pytest.mark.full_only
@pytest.mark.seconds(250)
def test_a_second_fire_keeps_each_former_copy_that_a_user_may_need(sites, beijing, shanghai,
                                                                   cluster, ledger, full):
    """Shanghai is the home by a failover. Each account moves to another disk."""
    def moves(user, at):
        client = office.disables(user)
        moves_to_another_disk(user, at)
        office.wait_until(user, "ended")
        client.user = f"new-{user}"
        return client

    def is_kept(user, at):
        return [copy.with_name("wanted").is_symlink() for copy in ended(at, user)] == [True]

    users = [f"{name}@beijing.test" for name in "unknown paused behind late".split()]
    unknown, paused, behind, late = users
    office = Office(sites, ledger, full, [*users, CHEN, *(f"stays{n}@beijing.test" for n in "123")])
    for setting in ("failover.interval_min 0s", "failover.max_lag 20s"):
        cluster.change(f"config set {setting}", confirm=setting.split()[0])
    beijing.burn()
    office.all_is_well(at=shanghai)
    beijing.come_back()
    office.all_is_copied()

    print("A new name that stays disabled has no copy, and status says so.")
    name = moves(unknown, at=shanghai).user
    eventually(lambda: name in cluster.findings()["MQ-COPY-ORPHANS"]["text"])

    print("Two new copies have their INBOX, but not all mail. One of these users is disabled.")
    clients = [moves(user, at=shanghai) for user in (paused, behind)]
    for client in clients:
        office.database.add(client.user)
        ledger.admit(client)
        sites.wait_until_read_back(client.user)
        eventually(lambda: (beijing.dovecot.kept / ".accounts" / client.user).exists())
    copies_again = [shadows.stop_copying(client.user, to=beijing) for client in clients]
    for client in clients:
        client.appends(at=shanghai)
    written = time.time()
    eventually(lambda: time.time() > written + 40)
    office.database.disable(clients[0].user)
    office.wait_until(clients[0].user, "absent")
    copies_again.append(shadows.stop_copying(late, to=beijing))
    ledger.client(late).appends(at=shanghai)
    shanghai.burn()
    for copy_again in copies_again:
        copy_again()
    eventually(lambda: ledger.client(late).logs_in(beijing), seconds=120)
    eventually(lambda: is_kept(paused, at=beijing) and is_kept(behind, at=beijing))
    assert not clients[1].logs_in(beijing)

    print("Only Shanghai has the last message of an account that moves after the fire.")
    client = moves(late, at=beijing)
    office.database.add(client.user)
    eventually(lambda: client.reads(at=beijing))
    shanghai.come_back()
    eventually(lambda: is_kept(late, at=shanghai), seconds=120)


@pytest.mark.full_only
@pytest.mark.seconds(130)
def test_a_repair_ends_a_rename_that_the_home_has_never_told(sites, beijing, shanghai, cluster,
                                                             ledger, full):
    new = f"new-{ANNA}"
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, "stays@beijing.test"])
    sites.wait_until_noted(*office.names)
    beijing.feed.freeze()
    office.renames(ANNA, to=new, at=beijing)
    beijing.burn()
    eventually(lambda: ledger.client(new).appends(at=shanghai), seconds=120)
    beijing.come_back()
    eventually(lambda: cluster.findings()["MQ-COPY-USER"], seconds=120)
    cluster.change(f"repair {new}", confirm=new)
    office.all_is_well(at=shanghai)
    shutil.rmtree(shanghai.dovecot.home(ANNA))
    shanghai.feed.wait_for_sweeps(2)
    office.all_is_copied()
    assert "another person's" not in cluster.screen(f"home show {new}")


@pytest.mark.full_only
@pytest.mark.seconds(250)
def test_user_remove_costs_no_mail_in_a_second_fire(sites, beijing, shanghai, cluster, ledger,
                                                    full):
    """The record counts the generations of a removed user anew. Boris is removed too late."""
    def is_reported_again(user):
        return cluster.home_of(user) == "beijing" and cluster.ask(f"home show {user}")["stores"]

    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, "stays@beijing.test"])
    cluster.change("config set failover.interval_min 0s", confirm="failover.interval_min")
    beijing.burn()
    office.all_is_well(at=shanghai)
    beijing.come_back()
    office.all_is_copied()
    cluster.change("failback beijing", confirm="beijing")
    office.all_is_copied()

    copy_again = office.gets_uncopied_mail(ANNA)
    beijing.feed.wait_for_sweeps(3)  # a message that is reported anew then seems to be younger
    refused = cluster.ctl(f"user remove {ANNA} --confirm {ANNA} --reason test", code=None)
    assert refused.returncode != 0 and "at one site only" in refused.stderr
    cluster.change(f"user remove {ANNA} --uncopied", confirm=ANNA)
    eventually(lambda: is_reported_again(ANNA))
    shanghai.feed.wait_for_sweeps(2)
    shanghai.feed.stop()
    shanghai.feed.start()
    eventually(sites.stage, equals="armed")
    beijing.feed.freeze()
    cluster.change(f"user remove {BORIS}", confirm=BORIS)
    beijing.burn()
    copy_again()
    anna = ledger.client(ANNA)
    eventually(lambda: set(anna.reads(at=shanghai)), equals=anna.accepted, seconds=120)
    assert BORIS in eventually(lambda: cluster.findings()["MQ-ROUTE-USER"])["text"]
    hint = re.search(r"clusterctl (failover .*) --plan", cluster.screen(f"home show {BORIS}"))
    cluster.change(f"{hint[1].replace('STORE', 'shanghai')} --old-host-is-off burnt", confirm=BORIS)
    boris = ledger.client(BORIS)
    eventually(lambda: set(boris.reads(at=shanghai)), equals=boris.accepted)


@pytest.mark.full_only
@pytest.mark.seconds(150)
def test_the_advice_of_status_ends_the_wait_of_an_excluded_and_of_a_moved_user(
        sites, beijing, shanghai, cluster, ledger, full):
    """Anna is excluded with uncopied mail. Boris changes the shard just before the fire."""
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, "stays@beijing.test"])
    copy_again = office.gets_uncopied_mail(ANNA)
    for site in sites:
        site.feed.stop()
        site.feed.settings["dovecot.exclude_users"] = ANNA
        site.feed.configure("--yes", code=None)
        site.feed.start()
    copy_again()
    eventually(sites.stage, equals="armed")
    beijing.feed.wait_for_sweeps(2)
    beijing.feed.freeze()
    cluster.ctl(f"user move {BORIS} mail-shanghai")
    beijing.burn()

    waits = eventually(lambda: cluster.findings()["MQ-HOME-WAITS"], seconds=120)
    cluster.change(re.search("clusterctl (user remove .*) --plan", waits["hint"])[1], confirm=ANNA)
    cluster.change(f"failover --user {BORIS} --to shanghai --old-host-is-off burnt", confirm=BORIS)
    boris, anna = ledger.client(BORIS), ledger.client(ANNA)
    eventually(lambda: set(boris.reads(at=shanghai)), equals=boris.accepted)
    shadows.wait_until_replayed(shanghai)
    eventually(lambda: set(anna.reads(at=shanghai)), equals=anna.accepted)
    eventually(lambda: not {"MQ-HOME-WAITS", "MQ-SHADOW-REPLAY"} & set(cluster.findings()))


@pytest.mark.full_only
@pytest.mark.seconds(110)
def test_a_delivery_that_is_noted_after_the_end_of_its_account_gets_no_new_owner(
        sites, beijing, shanghai, ledger, full):
    """Shanghai's clock makes each note late. With right clocks the log and the link do that."""
    renamed = [f"renamed{n}@beijing.test" for n in range(5)]  # more than search at the same time
    stay = [f"stays{n}@beijing.test" for n in range(3)]
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, *renamed, *stay])
    sites.wait_until_noted(*office.names)
    shanghai.feed.stop()
    shanghai.feed.start((*with_clock("+4m"), "FAKETIME_DONT_FAKE_MONOTONIC=1"))
    eventually(sites.stage, equals="armed")
    for client in map(ledger.client, (ANNA, BORIS, *renamed)):
        [last] = eventually(lambda: client.gets_mail(at=beijing))
        eventually(lambda: last in client.reads(at=beijing))
    sites.wait_until_equal(*office.names)
    office.deletes(ANNA, at=beijing)
    for user in (BORIS, *renamed):
        office.renames(user, to=f"new-{user}", at=beijing)
    for user in (ANNA, BORIS, *renamed):
        office.wait_until(user, "ended")
    for new in map(office.hires, (ANNA, BORIS)):
        eventually(lambda: new.appends(at=beijing))
    sites.wait_until_equal(*office.names)
    copy_again = office.gets_uncopied_mail(stay[0])
    beijing.burn()
    copy_again()
    eventually(lambda: ledger.client(ANNA).logs_in(shanghai), seconds=120)
    shadows.wait_until_replayed(shanghai)
    for client in map(ledger.client, office.names):
        eventually(lambda: set(client.reads(at=shanghai)), equals=client.accepted)
