"""Accounts come and go around a fire, and nobody types anything.

The administrator changes the user database, and the directories of the host that has the mail.
No person ever sees another one's mail, and `status` counts only the people who have an account.
"""
import itertools
import re
import shutil
import time

import pytest

from lib import routing, shadows
from lib.lab import run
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
        self.names = set(users)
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

    def hires(self, user):
        self.database.add(user)
        self.names.add(user)
        return self.ledger.client(user)

    def gets_uncopied_mail(self, user):
        """Shanghai's shadow knows of the delivery. Returns what shadows.stop_copying() does."""
        beijing, client = self.sites.beijing, self.ledger.client(user)
        copy_again = shadows.stop_copying(user, to=self.sites.shanghai)
        [last] = client.gets_mail(at=beijing)
        eventually(lambda: last in client.reads(at=beijing))
        delivered = time.time()
        eventually(lambda: f"to=<{user}>" in beijing.postfix.log() and time.time() > delivered + 3)
        return copy_again

    def wait_until(self, user, account):
        """A feed needs one sweep to see a change."""
        __tracebackhide__ = True
        eventually(lambda: self.cluster.ask(f"home show {user}")["account"], equals=account)

    def users_in_status(self):
        """No change of an account is an alarm."""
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
        eventually(self.cluster.says_all_mail_is_twice)
        shadows.wait_until_protected(self.cluster)
        eventually(self.sites.stage, equals="armed")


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

    print("Beijing returns with the mail of all who have left.")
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
    for site in sites:  # the helpers have noted where the mail is
        eventually(lambda: len(list(site.dovecot.kept.glob(".accounts/.????????*"))), equals=13)
    office.disables(archived)
    beijing.dovecot.home(archived).rename(beijing.dovecot.home("archive"))
    office.disables(uncopied)
    office.wait_until(uncopied, "absent")
    shutil.rmtree(shanghai.dovecot.home(uncopied))  # as after a new disk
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


@pytest.mark.seconds(80)
def test_a_fire_in_the_middle_of_a_rename_costs_no_mail(sites, beijing, shanghai, cluster, ledger,
                                                        full):
    """Each one has mail without a copy. Anna moves to the domain of the other site.

    Her directory has its new name before the fire. Boris is renamed before his replay.
    """
    names = {ANNA: "anna@shanghai.test", BORIS: f"new-{BORIS}"}
    stay = [f"stays{n}@beijing.test" for n in range(3)]
    office = Office(sites, ledger, full, [ANNA, BORIS, CHEN, *stay])
    for site in sites:  # the helpers have noted where the mail is
        eventually(lambda: len(list(site.dovecot.kept.glob(".accounts/.????????*"))), equals=6)
    copy_again = office.gets_uncopied_mail(ANNA)
    anna = office.disables(ANNA)
    office.wait_until(ANNA, "absent")
    copy_again()
    eventually(lambda: beijing.dovecot.home(ANNA).rename(beijing.dovecot.home(names[ANNA])))
    eventually(lambda: f"for the new name: {ANNA}" in cluster.details())
    beijing.feed.wait_for_sweeps(2)  # the safe time passes her message
    copy_again = office.gets_uncopied_mail(BORIS)

    beijing.burn()
    copy_again()
    boris = office.disables(BORIS)
    shanghai.dovecot.home(BORIS).rename(shanghai.dovecot.home(names[BORIS]))
    eventually(lambda: "2 renamed accounts" in cluster.details(), seconds=120)
    shadows.wait_until_replayed(shanghai)

    print("New people get the old names, and then the new names are enabled.")
    for user in (ANNA, BORIS):
        office.wait_until(user, "ended")
        office.database.change("UPDATE mailbox SET email = ? WHERE email = ?", names[user], user)
        office.hires(user)
    office.all_is_well(at=shanghai)
    for client in (anna, boris):
        client.user = names[client.user]
        office.enables(client)
    office.all_is_well(at=shanghai)
    assert office.outside.arrivals == []  # no bounce

    beijing.come_back()
    office.all_is_copied()
    assert ledger.doubled(shanghai) == []
