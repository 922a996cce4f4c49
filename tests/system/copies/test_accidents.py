"""An accident at the home does not reach the copy, and the copy takes over from a lost site."""
import pytest

from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@shanghai.test"


@pytest.mark.seconds(45)
def test_mail_that_no_client_has_deleted_stays_until_it_is_released(sites, beijing, shanghai,
                                                                    cluster):
    sites.start(ANNA, format="maildir")
    beijing.dovecot.deliver(ANNA, 40)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    beijing.loses_message_files(ANNA)
    beijing.dovecot.deliver(ANNA, 2)
    eventually(cluster.held_users, equals={ANNA})
    eventually(lambda: shanghai.dovecot.number(ANNA, "messages"), equals=42)

    eventually(lambda: cluster.apply_plan(f"held release {ANNA}"))
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.number(ANNA, "messages") == 2


@pytest.mark.seconds(30)
def test_a_store_that_is_not_mounted_empties_no_copy(sites, beijing, shanghai, cluster, lab):
    sites.start(LI)
    shanghai.dovecot.deliver(LI, 20)
    sites.wait_until_equal(LI)
    eventually(cluster.says_all_mail_is_twice)
    before = beijing.dovecot.contents(LI)

    volume = shanghai.dovecot.home(LI).rename(lab.dir / "volume")
    shanghai.dovecot.deliver(LI, 2)  # Dovecot makes a new INBOX for them
    eventually(lambda: "MQ-COPY-USER" in cluster.findings())
    assert beijing.dovecot.contents(LI) == before

    shanghai.dovecot.replace_home(LI, volume)
    shanghai.dovecot.deliver(LI)
    sites.wait_until_equal(LI)
    assert beijing.dovecot.number(LI, "messages") == 21


@pytest.mark.seconds(45)
def test_the_users_of_a_lost_site_get_another_home(sites, beijing, shanghai, cluster, lab):
    # More users than a feed takes over at the same time (TAKEOVER_USERS), and before all others.
    unreadable = [f"a{n}@beijing.test" for n in range(1, 10)]
    sites.start(ANNA, *unreadable)
    for user in (ANNA, *unreadable):
        beijing.dovecot.deliver(user)
    sites.wait_until_equal(ANNA, *unreadable)
    eventually(cluster.says_all_mail_is_twice)
    for user in unreadable:
        (lab.dir / "file").touch()
        shanghai.dovecot.replace_home(user, lab.dir / "file")

    lab.burn([beijing.feed, beijing.dovecot])
    uidnext = shanghai.dovecot.number(ANNA, "uidnext")
    cluster.change("home set --store beijing --to shanghai --old-host-is-off killed", "beijing")
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    assert [user for user in unreadable if cluster.home_of(user) == "shanghai"] == []
    # The new home repeats no UID that the lost site may have given out.
    assert shanghai.dovecot.number(ANNA, "uidnext") >= uidnext + 100_000
    shanghai.dovecot.deliver(ANNA, 3)

    beijing.dovecot.start()
    beijing.feed.start()
    sites.wait_until_equal(ANNA)
    assert beijing.dovecot.number(ANNA, "messages") == 4
