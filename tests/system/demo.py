"""The story of ./demo.sh: Beijing burns, its users read on, and later they go home.

    demo.py BIN [-v] [--keep]

Real clients and their ledger judge each claim before the demo prints it. The first false claim ends
the demo. Without options the output has at most 60 lines, and cluster/demo checks that.
"""
import contextlib
import itertools
import os
import re
import shlex
import shutil
import signal
import sys
import threading
import time
import traceback
from pathlib import Path

from lib.cluster import Cluster
from lib.dovecot import PASSWORD, versions
from lib.front_end import FrontEnd
from lib.lab import Lab, run
from lib.ledger import Ledger
from lib.routing import with_many_logins
from lib.shadows import wait_until_protected
from lib.sites import Sites
from lib.wait import eventually

NAMES = {"beijing": "anna chen dan fang hui jing kai lan", "shanghai": "bo ping rui tao"}
OF_THIS_MACHINE = {"DISK_LOW", "MQ-COPY-DISK-LOW", "SLOW_DISK"}  # status may show these findings
APPEND_EVERY_SECONDS = 10
ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
VERBOSE, KEEP = "-v" in sys.argv[2:], "--keep" in sys.argv[2:]
SCREEN = sys.stdout  # main() hides what the libraries print


class Demo:
    def __init__(self, lab):
        self.lab, self.cluster, self.ledger = lab, Cluster(lab), Ledger()
        self.sites = Sites(self.cluster, link=None)
        self.beijing, self.shanghai = self.sites
        self.people = [Person(self.ledger.client(f"{name}@{site}.test"), site)
                       for site, names in NAMES.items() for name in names.split()]
        self.users = [person.client.user for person in self.people]
        self.movers = [person for person in self.people if person.site == "beijing"]
        self.others = [person for person in self.people if person.site == "shanghai"]
        self.door = None  # HAProxy
        self.stranded = set()  # (user, id)

    def all_is_well(self):
        heading("1. Beijing and Shanghai run Postfix, Dovecot and Mailquorum, in the mode auto.")
        for site in self.sites:
            site.dovecot.version = versions()[0]
            del site.feed.settings["feed.lease_ttl"]  # a short timer of the tests
        self.lab.routed_sweep_interval = "10s"
        self.sites.start(*self.users, format="maildir", postfix=True, mode="auto",
                         shadow="require", dovecot=with_many_logins)
        for site in self.sites:
            eventually(lambda: self.cluster.ctl(f"queue assign {site.feed.name} mail-{site.name}"))
        self.door = FrontEnd(self.sites)
        for person, site in itertools.product(self.people, self.sites):
            person.client.gets_mail(at=site, count=2)
        self.wait_until_delivered()
        self.wait_until_copied()
        eventually(self.sites.stage, equals="armed")
        wait_until_protected(self.cluster)
        eventually(self.faults, equals=set())
        say(f"{len(self.people)} users read and save mail through one address (HAProxy). "
            "Mail arrives at both sites.")
        self.show("status")
        self.detail("status -v", "explain", "copy status")

    def beijing_burns(self):
        heading("2. Beijing burns: all its programs get kill -9. No operator types anything.")
        queued = self.fill_the_queue()
        safe = self.accepted()
        for person in self.people:
            person.starts_work(self.door)
        self.wait_until_all_read()
        anna = self.movers[0].client
        fire = time.monotonic()
        self.beijing.feed.freeze()  # so that each run has mail that was not copied
        last = {(anna.user, id) for id in anna.appends(at=self.beijing, count=3)}
        self.beijing.burn()
        safe |= {(person.client.user, id) for person in self.people
                 for id in eventually(lambda: person.client.gets_mail(at=self.shanghai))}
        self.wait_until_all_read()
        say(f"Beijing's {len(self.movers)} users read on after {waits(self.movers, fire)}. "
            f"Shanghai's users waited {waits(self.others, fire)}.")

        eventually(lambda: "FAILED_OVER" in self.cluster.findings())
        eventually(lambda: safe & set(self.ledger.lost(self.door)), equals=set())
        eventually(self.shanghai.postfix.queue, equals=[])
        self.stranded = set(eventually(lambda: self.ledger.lost(self.door)))
        assert last <= self.stranded, "Shanghai has mail that Beijing's feed cannot have copied."
        assert not self.shanghai.guard.has_killed(), "Shanghai's guard has stopped Dovecot."
        say(f"Shanghai has delivered all new mail, and the {queued} messages of Beijing's queue.")
        say(f"{len(self.stranded)} messages that users saved are stranded. "
            f"The demo stopped the copying just before the last {len(last)}.")
        self.show("status")
        self.detail("status -v", "explain", "report lost-site beijing --limit 5")

    def fill_the_queue(self):
        def sends():
            for person in self.movers:
                person.client.gets_mail(at=self.beijing)
            return sum(item["queue_name"] == "deferred" for item in self.beijing.postfix.queue())

        self.beijing.postfix.tool("postconf", "defer_transports=lmtp")
        self.beijing.postfix.tool("postfix", "reload")
        eventually(sends)
        return len(self.beijing.postfix.queue())

    def beijing_returns(self):
        heading("3. Beijing returns with its disks.")
        began = time.monotonic()
        self.beijing.postfix.tool("postconf", "defer_transports=")
        self.beijing.come_back()
        eventually(lambda: self.ledger.lost(self.door), equals=[], seconds=200)
        say(f"The stranded messages reached their users by themselves, after {since(began)} s.")
        self.cluster.wait_until_whole()
        eventually(lambda: "failback beijing" in self.cluster.findings()["FAILED_OVER"]["hint"])
        self.detail("failback beijing --plan")

    def users_go_home(self):
        began = time.monotonic()
        self.show("failback beijing --confirm beijing --reason demo", code=0)
        self.wait_until_all_read()
        for person in self.people:
            home = self.cluster.home_of(person.client.user)
            assert home == person.site, f"{person.client.user} lives at {home}."
        say(f"Beijing's users are at home. The move made them wait {waits(self.movers, began)}.")
        for person in self.people:
            person.ends_work()
        self.wait_until_copied()
        eventually(self.faults, equals=set())
        self.show("status")
        self.detail("status -v", "verify --deep")
        if VERBOSE:
            events = self.cluster.ctl("events", code=None).stdout
            print_screen("events  # only those of the failover",
                         "".join(re.findall(r".*MQ-EVENT-FAILOVER.*\n(?:  .*\n)*", events)))

    def clients_count(self):
        heading("4. The clients read all their mail again, and compare it with their own notes.")
        self.wait_until_delivered()
        for site in self.sites:
            assert "status=bounced" not in site.postfix.log(), f"Mail has bounced in {site.name}."
        assert not (found := self.ledger.doubled(self.door)), f"Mail is there twice: {found}"
        assert not (found := self.ledger.reused_numbers()), f"UIDs name two messages: {found}"
        found = set(self.ledger.renumbered()) - self.stranded
        assert not found, f"Mail has new UIDs: {found}"
        say("No UID ever named two messages. All but the stranded messages kept their UIDs.")
        read = {(each.client.user, id) for each in self.people
                for id in each.client.reads(self.door)}
        accepted = self.accepted()
        return (f"{len(accepted)} messages accepted, {len(accepted & read)} delivered, "
                f"{len(accepted - read)} lost, {len(self.ledger.doubled(self.door))} doubled.")

    def hints(self):
        """The servers have a network of their own, so each client must enter it."""
        inside = f"nsenter --net=/proc/{os.getpid()}/ns/net"
        scripts = {"clusterctl": f"exec {inside} {shlex.quote(str(self.lab.build))}/bin/clusterctl "
                                 f'--config {self.cluster.dir}/operator/clusterctl.conf "$@"',
                   "end": f"grep -qs demo.py /proc/{os.getpid()}/cmdline && kill {os.getpid()} &&\n"
                          f"while [ -e /proc/{os.getpid()}/ns/net ]; do sleep 0.1; done"}
        for name, text in scripts.items():
            (self.lab.dir / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.lab.dir / name).chmod(0o755)
        anna = self.users[0]
        heading("It is left running. Try this as root:")
        say(f"alias clusterctl={self.lab.dir}/clusterctl")
        say("clusterctl status -v; clusterctl events; clusterctl report lost-site beijing")
        say(f"doveadm -c {self.beijing.dovecot.config_file} flags add -u {anna} "
            r"'\Answered' mailbox INBOX 1")
        say(f"clusterctl --node sh2 --local mailbox show {anna} INBOX --messages")
        say(f"clusterctl switchover --user {anna}")
        say(f"A mail client needs `{inside}`, 127.0.0.1:{self.door.imap_port} "
            f"and the password {PASSWORD}.")
        say(f"to end it: {self.lab.dir}/end")

    def accepted(self):
        return {(each.client.user, id) for each in self.people for id in set(each.client.accepted)}

    def faults(self):
        return {id for id, finding in self.cluster.findings().items()
                if finding["severity"] != "blue"} - OF_THIS_MACHINE

    def wait_until_copied(self):
        self.sites.wait_until_equal(*self.users)
        eventually(lambda: [self.cluster.copy_status(site.name)["messages_left"]
                            for site in self.sites], equals=[0, 0])

    def wait_until_delivered(self):
        for site in self.sites:
            eventually(site.postfix.queue, equals=[])
        eventually(lambda: self.ledger.lost(self.door), equals=[])

    def wait_until_all_read(self):
        """The second answer from now belongs to a question that was asked after now."""
        counts = [len(person.answers) + 2 for person in self.people]
        eventually(lambda: [person.client.user for person, count in zip(self.people, counts)
                            if len(person.answers) < count], equals=[], seconds=200)

    def show(self, line, code=None):
        """Prints the real screen. An election can refuse a change for a moment."""
        done = eventually(lambda: self.cluster.ctl(line, code))
        print_screen(line, done.stdout or done.stderr)

    def detail(self, *lines):
        for line in lines if VERBOSE else ():
            self.show(line)


class Person:
    """Keeps an IMAP session, asks it each second, and saves a message now and then."""

    def __init__(self, client, site):
        self.client, self.site = client, site
        self.answers = []  # the time of each one
        self._ends, self._thread = threading.Event(), None

    def starts_work(self, door):
        self._thread = threading.Thread(target=self._work, args=(door,), daemon=True)
        self._thread.start()

    def ends_work(self):
        assert self._thread.is_alive(), f"The client of {self.client.user} has failed."
        self._ends.set()
        self._thread.join()

    def _work(self, door):
        while not self._ends.wait(1):
            with contextlib.suppress(OSError), self.client.imap(door) as imap:
                while not self._ends.is_set():
                    self.client.reads_in(imap)
                    self.answers.append(time.monotonic())
                    if len(self.answers) % APPEND_EVERY_SECONDS == 1:
                        self.client.appends_in(imap)
                    self._ends.wait(1)


def waits(people, began):
    """Names the range of the longest times that these people had no answer since `began`."""
    longest = [round(max(after - max(before, began)
                         for before, after in itertools.pairwise(person.answers) if after > began))
               for person in people]
    return " to ".join(map(str, sorted({min(longest), max(longest)}))) + " s"


def since(began):
    return round(time.monotonic() - began)


def heading(text):
    bold = SCREEN.isatty() and not os.environ.get("NO_COLOR")
    print(f"\n\033[1m{text}\033[0m" if bold else f"\n{text}", file=SCREEN, flush=True)


def say(text):
    print(f"   {text}", file=SCREEN, flush=True)


def print_screen(line, text):
    say(f"$ clusterctl {line}")
    for row in text.splitlines():
        say(f"| {row}".rstrip())


def on_ending_signals(handler):
    for number in ENDING_SIGNALS:
        signal.signal(number, handler)


def end(lab, code, keeps_files=False):
    """A signal handler calls this, too. An exception could get lost in a mail library."""
    on_ending_signals(signal.SIG_IGN)  # a second Ctrl-C must not stop the clean-up
    lab.end()
    # The lab does not know a short program, or a server whose start the signal has interrupted.
    for child, kill in itertools.product(run("pgrep", "-P", os.getpid(), code=None).stdout.split(),
                                         (os.killpg, os.kill)):
        with contextlib.suppress(ProcessLookupError):
            kill(int(child), signal.SIGKILL)
    if not keeps_files:
        shutil.rmtree(lab.dir, ignore_errors=True)
    os._exit(code)


def fork_for_keep():
    """Only the parent of the servers can end them safely, so a child runs the demo and stays.

    Returns in the child, with the function that lets the caller's shell go on.
    """
    reader, writer = os.pipe()
    if child := os.fork():
        on_ending_signals(lambda *_: os.kill(child, signal.SIGTERM))
        os.close(writer)
        sys.exit(0 if os.read(reader, 1) else os.waitstatus_to_exitcode(os.wait()[1]))
    os.setsid()

    def detach():
        for descriptor in (0, 1, 2):
            os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
        os.write(writer, b".")
    return detach


def explain_failure(demo):
    traceback.print_exc()
    with contextlib.redirect_stdout(sys.stderr):
        demo.cluster.show_status()
        for process in demo.lab.processes:
            if VERBOSE or KEEP or process.has_crashed():
                process.show_log()
        print(f"FAILED, see above. The files stay in {demo.lab.dir}" if KEEP else
              "FAILED, see above. With --keep the demo shows all logs, and keeps its files.")


def main():
    began, code = time.monotonic(), 1
    detach = fork_for_keep() if KEEP else None
    sys.stdout = open(os.devnull, "w")
    lab = Lab(Path(sys.argv[1]).resolve().parent, seed=0, machine_network=None)
    on_ending_signals(lambda *_: end(lab, 130))
    demo = Demo(lab)
    try:
        demo.all_is_well()
        demo.beijing_burns()
        demo.beijing_returns()
        demo.users_go_home()
        count = demo.clients_count()
        crashed = [process.name for process in lab.processes if process.has_crashed()]
        assert not crashed, f"Programs have crashed: {crashed}"
        say(f"The demo took {since(began)} s." + ("" if VERBOSE else " ./demo.sh -v shows more."))
        say(count)
        if KEEP:
            demo.hints()
            detach()
            threading.Event().wait()
        code = 0
    except BrokenPipeError:
        pass  # the reader of the output has ended
    except Exception:
        explain_failure(demo)
    finally:
        end(lab, code, keeps_files=KEEP)


if __name__ == "__main__":
    main()
