"""Eight accidents at the home destroy nothing at the copy, and an ordinary day holds nobody.

Each accident has a user of its own. At the end the copy must have each message of the ledger, in a
folder or among its kept mail. A message may only be missing if its user has deleted it.
"""
import time

import pytest

from lib.wait import eventually

FOLDERS_AS_DIRECTORIES = {"2.3": "userdb_mail=maildir:~/Maildir:LAYOUT=fs",
                          "2.4": "userdb_mailbox_list_layout=fs"}


@pytest.mark.seconds(80, full=400)
def test_no_accident_takes_mail_from_the_copy(sites, beijing, shanghai, cluster, ledger, lab, full):
    def user(name, folders):
        client = ledger.client(f"{name}@beijing.test")
        for directory, count in folders.items():
            client.gets_files(at=beijing, count=count, directory=directory)
        users.append(client.user)
        return client

    def is_noted(client):
        return client.user in cluster.findings().get("DELETED", {}).get("text", "")

    def lacks(site, client):
        return client.accepted - client.deleting - set(client.reads(at=site))

    home, users = beijing.dovecot, []
    few, stray, moves, old, last = (user(name, {"": 30})
                                    for name in ("few", "stray", "moves", "old", "last"))
    trash = user("trash", {"": 150, ".Work": 150})
    pop3 = user("pop3", {})
    ordinary = {few.user, trash.user, pop3.user}
    volume = user("volume", {"": 40})
    layout = user("layout", {"": 10, "Work": 10, "Work/2026": 10, "Sent": 10})
    half = user("half", {"": 2000 if full else 400})
    fast = user("fast", {"": 6000 if full else 300, ".Work": 1})
    locked = [user(f"locked{n}", {"": 1} | {f".Box{i}": 4 for i in range(20 if full else 5)})
              for n in range(25 if full else 1)]
    rubbish = trash.gets_files(at=beijing, count=150, directory=".Trash")
    home.set_userdb_fields(layout.user, FOLDERS_AS_DIRECTORIES[home.version])
    sites.start(*users, format="maildir")
    # A login would give the POP3 user, who has no mail yet, an INBOX at the copy only.
    with_mail = [each for each in users if each != pop3.user]
    for each in with_mail:
        eventually(lambda: lacks(shanghai, ledger.client(each)), equals=set(), seconds=120)
    if full:
        sites.wait_until_equal(*with_mail)
    eventually(cluster.says_all_mail_is_twice)

    # 1. The copy gets a message of its own. `status` needs half a minute for that, so it is first.
    stray.gets_mail_by_lmtp(at=shanghai)
    stray.gets_files(at=beijing, count=5)
    eventually(lambda: lacks(shanghai, stray), equals=set())

    # An ordinary day.
    few.deletes(sorted(few.accepted)[:2], at=beijing)
    trash.deletes(rubbish, at=beijing, folder="Trash")
    for _ in range(6):
        pop3.gets_mail_by_lmtp(at=beijing, count=25)
        eventually(lambda: lacks(shanghai, pop3), equals=set())
        pop3.pops(at=beijing, delete=True)
        eventually(lambda: cluster.ask(f"home show {pop3.user}")["messages"], equals=0)
    if full:
        eventually(lambda: sites.differences(*ordinary), equals=[], seconds=60)
    assert cluster.held_users() == set()

    # 2. A volume is not mounted. Dovecot makes a new INBOX, and the ledger ignores its mail.
    home.home(volume.user).rename(lab.dir / "volume")
    home.deliver(volume.user, 2)
    eventually(lambda: volume.user in cluster.details())

    # 3. The layout of the folders is lost.
    home.set_userdb_fields(layout.user, "")
    eventually(lambda: layout.user in cluster.held_users())

    # 4. Half of a mailbox is removed with rm, while a run is under way.
    count = len(half.accepted)
    half.gets_files(at=beijing, count=count * 15 // 100)
    remove_oldest_files(home, half.user, count // 2)
    eventually(lambda: is_noted(half))

    # 5. A script deletes 50 messages a second.
    for first in range(1, len(fast.accepted) - 1, 50):
        began = time.monotonic()
        home.adm(f"expunge -u {fast.user} mailbox INBOX uid {first}:{first + 49}")
        time.sleep(max(0, began + 1 - time.monotonic()))
    eventually(lambda: is_noted(fast))

    # 6. A script encrypts all mailboxes of many users.
    for client in locked:
        encrypt(home, client.user, seconds_a_file=0.003 if full else 0)

    # 7. Mail moves during runs.
    for n in range(10 if full else 3):
        moves.gets_files(at=beijing, count=3)
        home.adm(f"mailbox create -u {moves.user} Moved{n}")
        home.adm(f"move -u {moves.user} Moved{n} mailbox INBOX uid {3 * n + 1}:{3 * n + 3}")

    # 8. A feed comes back with an old generation, and with deletions of a former home.
    beijing.feed.freeze()
    cluster.change(f"failover {old.user} --to shanghai --old-host-is-off test", confirm=old.user)
    eventually(lambda: cluster.home_of(old.user), equals="shanghai")
    letters = old.gets_mail_by_lmtp(at=shanghai, count=5)
    home.adm(f"expunge -u {old.user} mailbox INBOX uid 1:20")
    beijing.feed.thaw()

    # The copy follows these deletions after all earlier ones that are not held.
    last.deletes(sorted(last.accepted)[:5], at=beijing)
    eventually(lambda: last.deleted & set(last.reads(at=shanghai)), equals=set())
    sites.wait_until_equal(moves.user, *ordinary)
    eventually(lambda: set(letters) <= set(old.reads(at=beijing)))
    eventually(lambda: stray.user in cluster.details())

    # New mail still reaches the copy.
    for client in (stray, layout, half, fast, *locked):
        client.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: ledger.destroyed(shanghai), equals=[])
    assert cluster.held_users() <= {client.user for client in (layout, *locked)}
    print(f"{sum(len(ledger.client(each).accepted) for each in users)} messages, 8 accidents")


def remove_oldest_files(dovecot, user, count):
    time.sleep(0.5)  # a run for the newest mail begins
    for file in dovecot.message_files(user)[:count]:
        file.unlink(missing_ok=True)


def encrypt(dovecot, user, seconds_a_file):
    for file in sorted(dovecot.message_files(user)):
        file.with_name(file.name.split(":")[0] + ".locked").write_text("locked")
        file.unlink(missing_ok=True)
        if seconds_a_file:
            time.sleep(seconds_a_file)
