"""An hour of mail at both sites, with a random fault every minute or two, and no operator.

First a site burns, and its users leave and return by themselves. Then programs are killed or
frozen, links are cut, disks are full, and sites reboot. Each fault ends again, but the next one
does not wait until the cluster has recovered.

A restart would hide a leak. So nothing kills the programs of Mailquorum at one of the two sites.
MQ_SOAK_SECONDS shortens the full size.
"""
import contextlib
import itertools
import os
import shutil
import threading
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

import pytest

from lib import routing, shadows
from lib.lab import run
from lib.shadows import ANNA, BORIS, CHEN
from lib.wait import eventually

USERS = (ANNA, BORIS, CHEN)
DISK_SIZE = "8g"  # a tmpfs takes only the memory that its files need
SAMPLES_MIN = 60  # of one process, to judge its growth
pytestmark = pytest.mark.root


class Faults:
    """Each fault lasts for a `with` block."""

    def __init__(self, sites):
        self.sites, self.cluster, self.random = sites, sites.cluster, sites.cluster.lab.random
        self.mortal, self.spared = self.random.sample(list(sites), 2)
        self.disks = {}  # for each one, the program that may give up when it is full

    def mount_disks(self, disks):
        self.disks |= disks
        for path in disks:
            self.cluster.lab.mount_disk(path, DISK_SIZE)

    def in_random_order(self):
        kinds = (self.kill, self.freeze, self.cut, self.full_disk, self.reboot)
        while True:
            yield from self.random.sample(kinds, len(kinds))

    @contextlib.contextmanager
    def kill(self):
        site = self.mortal
        process = self.random.choice([site.feed, site.guard, site.dovecot, site.postfix,
                                      self.spared.dovecot, self.spared.postfix,
                                      *self.cluster.nodes_at(site.name)])
        process.kill()
        if process is site.guard:  # as systemd does. A host without a guard has no fence
            process.start()
        yield f"{process.name} is killed"
        if process is not site.guard:
            process.start()

    @contextlib.contextmanager
    def freeze(self):
        site = self.random.choice(list(self.sites))
        process = self.random.choice([site.feed, site.dovecot, site.postfix,
                                      self.random.choice(list(self.cluster.nodes.values()))])
        process.freeze()
        yield f"{process.name} is frozen"
        process.thaw()

    @contextlib.contextmanager
    def cut(self):
        link, way = self.sites.link, self.random.choice(("cut", "silent"))
        site_of = {node.name: node.site for node in self.cluster.nodes.values()}
        site_of |= {site.feed.name: site.name for site in self.sites}
        ends = self.random.choice((["beijing"], ["shanghai"], ["witness"], ["beijing", "shanghai"]))
        routes = [route for route in link.routes()
                  if set(ends) <= {site_of[name] for name in route.split(">")}]
        for route in routes:
            link.command(way, route)
        yield f"the links of {' with '.join(ends)} are {way}"
        for route in routes:
            link.cut(route)  # a silent connection has lost bytes
            link.heal(route)

    @contextlib.contextmanager
    def full_disk(self):
        path, process = self.random.choice(list(self.disks.items()))
        run("mount", "-o", f"remount,size={shutil.disk_usage(path).used + 2**24}", path)
        run("sh", "-c", 'cat /dev/zero >"$0"', path / "ballast", code=1)
        yield f"{path.relative_to(self.cluster.lab.dir)} is full"
        (path / "ballast").unlink()
        run("mount", "-o", f"remount,size={DISK_SIZE}", path)
        if not process.is_running():  # as systemd does
            assert process.wait() > 0, f"{process.name} has crashed."
            process.start()

    @contextlib.contextmanager
    def reboot(self, orderly=None):
        site = self.mortal
        orderly = self.random.random() < 0.5 if orderly is None else orderly
        if orderly:
            site.feed.stop()
        site.burn()
        for file in (site.dovecot.dir / "guard.run").iterdir():
            file.unlink()
        yield f"{site.name} is {'shut down' if orderly else 'without power'}"
        site.come_back()
        if orderly:
            site.feed.start()


class Growth:
    """The memory and the descriptors of each process, and of the root helper of a feed."""

    def __init__(self, processes):
        self.processes, self.samples = processes, defaultdict(list)

    def sample(self):
        for process in self.processes:
            with contextlib.suppress(OSError, IndexError, AttributeError):  # it is down
                own = Path(f"/proc/{process.pid}")
                children = (own / f"task/{own.name}/children").read_text().split()
                for each in (own, *(Path("/proc", child) for child in children)):
                    if (each / "exe").readlink() == (own / "exe").readlink():
                        kib = int((each / "status").read_text().split("RssAnon:")[1].split()[0])
                        self.samples[process.name, each.name].append(
                            (kib, len(os.listdir(each / "fd"))))

    def judge(self, spared):
        """The first third of a life fills the caches. A median ignores the peaks of the faults."""
        lives = {key: each for key, each in self.samples.items() if len(each) >= SAMPLES_MIN}
        assert {process.name for process in spared} <= {name for name, _ in lives}
        grown = []
        for (name, pid), samples in lives.items():
            n = len(samples) // 3
            kib, files = zip(*(map(median, zip(*samples[i * n:][:n])) for i in range(3)))
            print(f"{name} ({pid}), {len(samples)} samples: {kib} KiB, {files} descriptors")
            # A process has fewer connections while a site is down, and a feed has some pools.
            if kib[2] > 1.1 * max(kib[:2]) + 2048 or files[2] > max(files[:2]) + 10:
                grown.append(name)
        assert grown == []


@contextlib.contextmanager
def every(seconds, work):
    def repeat():
        while not ends.wait(seconds):
            with contextlib.suppress(OSError):
                work()

    ends, thread = threading.Event(), threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()


@pytest.mark.seconds(110, full=3900)
def test_no_mail_is_lost_and_all_heals_by_itself(sites, cluster, lab, ledger, full, monkeypatch):
    def start_nodes(start=cluster.start_nodes):
        faults.mount_disks({node.dir / "data": node for node in cluster.nodes.values()})
        start()

    def reads():
        user, site = next(doors)
        ledger.client(user).reads(at=site)

    def strays():
        return [user for user in USERS if cluster.home_of(user) != sites.home_of(user).name]

    faults, doors = Faults(sites), itertools.cycle(itertools.product(USERS, sites))
    monkeypatch.setattr(cluster, "start_nodes", start_nodes)
    for site in sites:
        site.dovecot.users.append(routing.PROBE)
        state = site.feed.settings["feed.state_directory"]
        faults.mount_disks({site.dovecot.homes: site.dovecot, state: site.feed})
        shutil.chown(state, site.feed.settings["feed.user"])
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full, feed=routing.with_probes(lab))
    for key, value in {"interval_min": "0s", "return_after": "10s" if full else "2s"}.items():
        cluster.change(f"config set failover.{key} {value}", confirm=f"failover.{key}")
    spared = [faults.spared.feed, faults.spared.guard, *cluster.nodes_at(faults.spared.name)]
    growth = Growth([*cluster.nodes.values(), *(p for s in sites for p in (s.feed, s.guard))])
    began, count = time.monotonic(), 0

    with (shadows.senders(sites, ledger, outside, clients=4, pause_seconds=1) as accepted,
          every(5, reads), every(5, growth.sample)):
        eventually(lambda: len(accepted) >= 10 and sites.stage() == "armed")
        with faults.reboot(orderly=False):
            eventually(strays, equals=[u for u in USERS if sites.home_of(u) is faults.mortal])
            eventually(lambda: "by themselves" in cluster.findings()["FAILED_OVER"]["hint"])
        eventually(strays, equals=[], seconds=200)
        before = len(accepted)
        eventually(lambda: "the cluster sends home" in cluster.screen("events"))
        eventually(lambda: len(accepted) >= before + 20)
        doubled, = eventually(lambda: [ledger.doubled(faults.mortal)])
        assert not {id for _, id in doubled} & {id for _, _, id in accepted[before:]}

        seconds = int(os.environ.get("MQ_SOAK_SECONDS", 3600))
        for fault in faults.in_random_order():
            if time.monotonic() - began > seconds if full else count == 1:
                break
            period = lab.random.uniform(60, 120) if full else 4
            lasts, count = lab.random.uniform(2, 0.7 * period), count + 1
            outside.is_open = False  # so each fault meets mail that waits in the queues
            with fault() as what:
                print(f"{time.strftime('%T')} {what}, for {lasts:.0f} s.")
                time.sleep(lasts)
            outside.opens()
            time.sleep(period - lasts)
        last = time.time()
        eventually(lambda: {site for at, site, _ in accepted if at > last}, equals=set(sites),
                   seconds=200)

    eventually(strays, equals=[], seconds=700)  # a move that has failed waits up to ten minutes
    eventually(outside.lost, equals=[], seconds=200)
    for site in sites:
        eventually(site.postfix.queue, equals=[], seconds=200)
        eventually(lambda: ledger.lost(site), equals=[], seconds=700)
    eventually(lambda: sites.differences(*USERS), equals=[], seconds=700)
    eventually(lambda: (sites.stage(), strays()), equals=("armed", []), seconds=200)
    # After many faults the blue DURABILITY stays for ten minutes (DURABILITY_QUIET_MS_MAX).
    eventually(lambda: cluster.severity() in ("ok", "ok" if full else "blue"), seconds=700)
    assert ledger.reused_numbers() == []
    # A server that is killed before its 250 gets the message again, so SMTP allows these.
    print(f"{count + 1} faults, {len(accepted)} accepted, 0 lost. Twice in a mailbox: "
          f"{ledger.doubled(sites.beijing)}. Twice outside: {outside.doubled()}.")
    if full:
        growth.judge(spared)
