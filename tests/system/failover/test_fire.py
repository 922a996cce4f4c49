"""A site burns in the mode `auto`. Nobody types anything, and its users read on."""
import re
import threading
import time
from collections import Counter

import pytest

from lib import builds
from lib.front_end import FrontEnd
from lib.mbsync import Mbsync
from lib.routing import answer_of_lmtp, with_many_logins
from lib.wait import eventually

BO = "bo@shanghai.test"
FOLDERS = (".Sent", ".Drafts", ".Trash", ".Work")
pytestmark = pytest.mark.root


def seconds_to_login(clients, door, since):
    """Each client tries once a second, as a mail program does."""
    def tries(client):
        eventually(lambda: client.logs_in(door), seconds=600)
        waits.append(time.monotonic() - since)

    waits = []
    threads = [threading.Thread(target=tries, args=(client,)) for client in clients]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(waits) == len(clients)
    return sorted(waits)


def shows(cluster, lines_max, first, *others):
    """Checks the screen that the person on call reads."""
    screen = cluster.ctl("status", code=None).stdout
    text = " ".join(screen.split())
    assert re.match(first, text) and all(re.search(other, text) for other in others), screen
    assert len(screen.splitlines()) <= lines_max, screen
    print(screen)
    return True


@pytest.mark.seconds(150, full=3000)
@pytest.mark.sanitized(*builds.ALL)
def test_users_read_on_and_go_home(sites, beijing, shanghai, cluster, ledger, full, monkeypatch):
    if full:  # after the takeover the feed needs minutes to report all users
        monkeypatch.setenv("MQ_PATIENCE", "10")
    users = [f"u{n}@beijing.test" for n in range(2000 if full else 2)]
    at_work = [ledger.client(user) for user in users[::10]]
    for user in users:
        for folder in ("", *FOLDERS[:4 if full else 1]):
            ledger.client(user).gets_files(at=beijing, directory=folder)
    sites.start(*users, BO, format="maildir", postfix=True, delay_ms=15, mode="auto",
                dovecot=with_many_logins)
    for site in sites:
        cluster.ctl(f"queue assign {site.feed.name} mail-{site.name}")
    door = FrontEnd(sites)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=0, seconds=1800)
    for client in at_work:
        client.appends(at=door)
        client.reads(at=door)
    sites.wait_until_read_back(at_work[-1].user)
    eventually(lambda: sites.stage() == "armed" and cluster.severity() in ("ok", "blue"))
    eventually(lambda: shows(cluster, 6, rf"(OK|BLUE) {len(users) + 1} users are served, and",
                             rf"beijing \S+ up {len(users)} ", "Failover: auto"))

    beijing.feed.freeze()
    beijing.guard.ctl("serve 2h")  # on a slow machine the steps until the fire outlast the lease
    anna = at_work[0]
    frozen_at = time.time()
    stranded = anna.appends(at=door, count=2)
    anna.reads(at=door)
    mbsync = Mbsync(cluster.lab, anna.user, at=door)
    assert mbsync.pulls() == Counter(anna.accepted)
    beijing.burn()
    fire = time.monotonic()
    beijing.guard.ctl("serve 0s")
    assert answer_of_lmtp(anna.user, shanghai) == 451
    anna.gets_mail(at=shanghai)  # it waits in the queue
    waits = seconds_to_login(at_work, door, fire)
    eventually(lambda: "FAILED_OVER" in cluster.findings(), seconds=600)
    all_open = time.monotonic() - fire
    print(f"First login after {waits[0]:.1f} s, last after {waits[-1]:.1f} s. "
          f"All users are open after {all_open:.1f} s.")
    eventually(lambda: shows(cluster, 12, f"ORANGE FAILED_OVER: .* all {len(users) + 1} users",
                             "Mail that beijing held .* ago has a copy", "next: bring",
                             r"beijing \S+ \? 0 \? "))
    print(cluster.ctl("explain", code=None).stdout)
    eventually(lambda: ledger.lost(door), equals=[(anna.user, id) for id in sorted(stranded)])
    # The report admits the stranded mail.
    assert eventually(lambda: cluster.reported_up_to("beijing")) <= frozen_at
    anna.appends(at=door)
    assert mbsync.pulls() == Counter(anna.accepted)
    advice = eventually(lambda: cluster.findings()["FAILED_OVER"])["hint"]
    assert not shanghai.guard.has_killed()

    # Its Dovecot starts only with the new map, so its first session goes to Shanghai.
    beijing.come_back()
    eventually(lambda: anna.appends(at=beijing))
    assert "MQ-ROUTE-SPLIT" not in beijing.feed.log()
    eventually(lambda: ledger.lost(door), equals=[], seconds=200)
    assert "failback beijing" in eventually(lambda: cluster.findings()["FAILED_OVER"])["hint"]
    eventually(sites.stage, equals="armed")
    assert "BLOCKS only a host that is silent for 60s" in cluster.screen("explain")
    failback = re.search(r"clusterctl (failback \S+)", advice)[1]
    cluster.change(f"{failback} --no-wait", confirm="beijing")
    eventually(lambda: {(row["home"], row["next"]) for row in cluster.ask("home list")["homes"]
                        if row["user"] != BO}, equals={("beijing", "")}, seconds=240)
    assert cluster.home_of(BO) == "shanghai"
    eventually(lambda: ledger.lost(door), equals=[])
    assert ledger.doubled(door) == ledger.reused_numbers() == []
    assert {id for _, id in ledger.renumbered()} == set(stranded)
    downloads = mbsync.pulls()
    assert [id for id in anna.accepted if downloads[id] != 1 + (id in stranded)] == []
    print(cluster.ctl("events", code=None).stdout)
    assert not full or (waits[0] <= 30 and waits[-1] <= 45 and all_open <= 90)
