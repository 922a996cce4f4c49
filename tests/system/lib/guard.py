"""The mailguard of a mail host, and the cgroup that it fences. It needs root.

A shell loop stands for systemd: it asks `mailguard check`, starts Dovecot in the cgroup, and after
Dovecot's end waits until somebody starts it again. With shadows it does the same for Postfix.
"""
import contextlib
import os
import signal
import tempfile
from pathlib import Path

from lib.lab import Process, run
from lib.wait import eventually

INIT = """
cgroup=$1 directory=$2 check=$3; shift 3
while :; do
    rm -f "$directory/run/master.pid"
    eval "$check" && sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$cgroup" "$@"
    read -r _ <"$directory/start"
done"""


def hierarchies():
    """Returns one directory for each version of cgroups that this machine has.

    In version 2 it is the caller's own cgroup, which counts the processor time of the test.
    """
    top, own = Path("/sys/fs/cgroup"), Path("/proc/self/cgroup").read_text().partition("0::/")[2]
    return [path for path in (top / own.strip(), top / "unified" / own.strip(), top / "pids")
            if (path / "cgroup.procs").exists()]


class Cgroup:
    """A new, empty cgroup. The lab kills its processes, and removes it."""

    def __init__(self, lab, parent):
        self.path = Path(tempfile.mkdtemp(prefix="mq.", dir=parent))
        lab.cleanups.insert(0, lambda: eventually(lambda: self.kill() or self.path.rmdir() is None))

    def processes(self):
        return [int(pid) for pid in (self.path / "cgroup.procs").read_text().split()]

    def kill(self):
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


class Guard(Process):
    def __init__(self, site):
        super().__init__(site.cluster.lab, f"guard-{site.name}")
        self.site, self.cgroup = site, None
        self._of_postfix = ()
        self._starts = f"echo >{site.dovecot.dir}/start"

    @property
    def _command(self):
        return [self.ours("mailguard"), "--state", self.site.dovecot.dir / "guard",
                "--run", self.site.dovecot.dir / "guard.run"]

    def fence_postfix(self):
        """Before the start. As in `postfix start`, postsuper repairs the queue first."""
        postfix, feed = self.site.postfix, self.site.feed
        cgroup = Cgroup(self.lab, hierarchies()[0])
        postfix.dir.mkdir(exist_ok=True)
        os.mkfifo(postfix.dir / "start")
        check = (f"{' '.join(map(str, self._command))} check postfix && "
                 f"{self.ours('mailfeed')} wait {feed.config_file} && "
                 f"{{ postsuper -c {postfix.config_dir} || true; }}")
        postfix.init = ("sh", "-c", INIT, "init", cgroup.path, postfix.dir, check)
        self._of_postfix = ("--postfix", cgroup.path,
                            "--start-postfix", f"echo >{postfix.dir}/start")

    def start(self):
        dovecot = self.site.dovecot
        if self.cgroup is None:
            self.cgroup = Cgroup(self.lab, self.lab.random.choice(hierarchies()))
            os.mkfifo(dovecot.dir / "start")
            dovecot.init = ("sh", "-c", INIT, "init", self.cgroup.path, dovecot.dir,
                            " ".join(map(str, [*self._command, "check"])))
            self.site.feed.settings["routing.guard"] = dovecot.dir / "guard.run/socket"
        self.spawn(*self._command, "--user", "daemon", "--start", self._starts, *self._of_postfix,
                   self.cgroup.path)

    def ctl(self, line, code=0):
        return run(*self._command, *line.split(), code=code).stdout

    def start_dovecot(self):
        """As an administrator does with systemctl."""
        run("sh", "-c", self._starts)

    def is_armed(self):
        return (self.site.dovecot.dir / "guard/armed").exists()

    def has_killed(self):
        return "event=guard.kills" in self.log()
