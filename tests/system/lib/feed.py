"""The mailfeed beside a Dovecot. A change of `settings` holds from its next start.

Each start of the Dovecot runs `mailfeed configure` first.
"""
import contextlib
import fcntl
import itertools
import os
import re
from pathlib import Path

from lib.cluster import ini
from lib.lab import Process, run
from lib.wait import eventually


class Feed(Process):
    def __init__(self, cluster, site, dovecot):
        """The store has the name of its site, and the mail host is called mail-SITE."""
        super().__init__(cluster.lab, f"mail-{site}")
        self.cluster, self.site, self.dovecot = cluster, site, dovecot
        self.site_in_certificate = site
        self.copy_port, hints_port = self.lab.port(), self.lab.port()
        self.config_file = self.lab.dir / f"{self.name}.conf"
        self._certificate = cluster.dir / f"hosts/{self.name}.crt"
        dovecot.before_start = self._configure_anew
        self.settings = {
            "feed.user": "daemon",
            "feed.state_directory": self.lab.dir / f"{self.name}.state",
            "feed.lease_ttl": "5s",  # a feed that was killed waits so long for its old lease
            "tls.ca": cluster.dir / "operator/ca.crt",
            "tls.certificate": self._certificate,
            "tls.key": self._certificate.with_suffix(".key"),
            "dovecot.config": dovecot.config_file,
            "dovecot.users_file": dovecot.users_file,
            "dovecot.hints": f"127.0.0.1:{hints_port}",
            "dovecot.sweep_interval": self.lab.sweep_interval,
            "postfix.enabled": "no",
            "copy.listen": f"127.0.0.1:{self.copy_port}",
            "copy.kept_directory": dovecot.kept,
        }

    def issue_certificate(self):
        if not self._certificate.exists():
            run(self.lab.program("clusterctl"), "cert", "issue", "host", self.name,
                "--site", self.site_in_certificate, "--store", self.site,
                "--ca", self.cluster.dir / "ca", "--out", self._certificate.parent)

    def start(self, wrapper=()):
        self.issue_certificate()
        self._write_config()
        self.spawn(*wrapper, self.ours("mailfeed"), self.config_file)

    def configure(self, *options, code=0):
        """Runs `mailfeed configure`, and returns what it prints."""
        __tracebackhide__ = True
        self._write_config()
        done = run(self.ours("mailfeed"), "configure", *options, self.config_file, code=code)
        return done.stdout + done.stderr

    def _configure_anew(self):
        # A test may go back from 2.4 to 2.3, which cannot read the file of 2.4.
        for file in self.dovecot.dir.glob("conf.d/*mailquorum*"):
            file.unlink()
        self.configure("--yes")

    def _write_config(self):
        nodes = [f"{node.name}@127.0.0.1:{node.port}" for node in self.cluster.nodes_at(self.site)]
        fresh = self.config_file.with_suffix(".new")  # `mailfeed wait` may read it meanwhile
        fresh.write_text(ini({"feed.nodes": " ".join(nodes) or "none@127.0.0.1:1",
                              "dovecot.doveadm": self.dovecot.quick_doveadm(), **self.settings}))
        fresh.rename(self.config_file)

    def crash(self):
        """Sends kill -9 to the feed alone. Its helper must notice that by itself."""
        self.kill(children=False)

    def helpers(self):
        """Returns the ids of all processes below the feed."""
        def below(pid):
            children = run("pgrep", "-P", pid, code=None).stdout.split()
            return [each for child in children for each in (child, *below(child))]
        return below(self.pid)

    @contextlib.contextmanager
    def delays(self, call, name, pids, at="enter"):
        """Each such call with this name or directory waits 5 s at its "enter" or "exit".

        Gives a function that counts the calls which have begun.
        """
        strace, calls = Process(self.lab, "strace"), f"/^{call}"
        strace.spawn("strace", "-f", "--quiet=exit", "-P", name, "-e", f"trace={calls}",
                     "--signal=none", "-e", f"inject={calls}:delay_{at}=5s", "-p", ",".join(pids))
        try:
            eventually(lambda: "attached" in strace.log())
            yield lambda: strace.log().count(f"{call}(")
        finally:
            strace.kill()

    @contextlib.contextmanager
    def crashes_in(self, call, name, at="enter", of_helper=True):
        """As delays(). At the end all processes get kill -9, and the feed starts again."""
        with self.delays(call, name, self.helpers() if of_helper else [str(self.pid)], at) as calls:
            yield calls
            self.freeze()
            run("kill", "-9", *self.helpers(), code=None)
        self.kill()
        self.start()

    @contextlib.contextmanager
    def looks_wait(self):
        """No look at an account ends meanwhile. Gives a function that lists the waiting helpers."""
        notes = os.open(self.dovecot.kept / ".accounts", os.O_RDONLY)
        fcntl.flock(notes, fcntl.LOCK_EX)
        yield lambda: re.findall(rf"-> FLOCK .* (\d+) \S+:{os.fstat(notes).st_ino} ",
                                 Path("/proc/locks").read_text())
        os.close(notes)

    @property
    def notes(self):
        return self.settings["feed.state_directory"] / "shadows/notes"

    @contextlib.contextmanager
    def crashes_before_note(self, line):
        """At the end the spool loses the first new line that matches, and all later ones."""
        before, pattern = self.notes.read_text(), re.compile(f"(?m)^.{{9}}{line}")
        yield
        lost = eventually(lambda: pattern.search(self.notes.read_text(), len(before)))
        self.crash()
        assert self.notes.read_text().startswith(before)  # the feed has only appended
        os.truncate(self.notes, lost.start())
        self.start()

    def wait_for_sweeps(self, count):
        def sweeps():  # each start of the feed counts from 1
            numbers = re.findall(r"event=feed\.status sweep=([1-9]\d*)", self.log())
            return len(list(itertools.groupby(numbers)))
        before = sweeps()
        eventually(lambda: sweeps() >= before + count)

    def events(self, name):
        """Returns the lines of the log with this event."""
        return [line for line in self.log().splitlines() if f"event={name} " in f"{line} "]
