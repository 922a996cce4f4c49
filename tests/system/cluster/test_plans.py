"""A dangerous command changes something only after its plan was confirmed, and is still true."""
import os
import pty
import select
import shlex

from lib.cluster import THREE_NODES

CHANGE = "config set raft.preference no"
EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED = 21, 22


class Terminal:
    """clusterctl as a person runs it."""

    def __init__(self, cluster, line):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execv(cluster.lab.build / "bin/clusterctl",
                     ["clusterctl", "--config", cluster.dir / "operator/clusterctl.conf",
                      *shlex.split(line)])
        self.screen = ""

    def shows(self, text):
        while text not in self.screen:
            assert select.select([self.fd], [], [], 60)[0], f"no {text!r} in: {self.screen}"
            self.screen += os.read(self.fd, 4096).decode()

    def answers(self, question, answer):
        self.shows(question)
        os.write(self.fd, f"{answer}\n".encode())

    def exit_code(self):
        code = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        os.close(self.fd)
        return code


def test_only_a_confirmed_plan_that_is_still_true_is_applied(cluster):
    def setting():
        row, = cluster.ask("config get raft.preference")["settings"]
        return row["value"], row["reason"]

    cluster.start(THREE_NODES)
    cluster.ctl(CHANGE, code=EXIT_NOT_CONFIRMED)
    cluster.ctl(f"{CHANGE} --confirm no --reason test", code=EXIT_NOT_CONFIRMED)
    other = cluster.ask("config set raft.preference yes --plan")["hash"]
    cluster.ctl(f"{CHANGE} --apply {other} --reason test", code=EXIT_PLAN_STALE)
    assert Terminal(cluster, f"{CHANGE} --plan").exit_code() == 0

    careless = Terminal(cluster, CHANGE)
    careless.shows("PLAN ")
    careless.answers("type raft.preference: ", "yes")
    assert careless.exit_code() == EXIT_NOT_CONFIRMED

    slow = Terminal(cluster, f"{CHANGE} --reason slow")
    slow.shows("type raft.preference: ")
    cluster.change("config set limits.node_requests_max 9999", confirm="limits.node_requests_max")
    slow.answers("type raft.preference: ", "raft.preference")
    assert slow.exit_code() == EXIT_PLAN_STALE
    assert setting() == (None, None)

    careful = Terminal(cluster, CHANGE)
    careful.answers("type raft.preference: ", "raft.preference")
    careful.answers("Reason", "CHG-90")
    assert careful.exit_code() == 0
    assert setting() == ("no", "CHG-90")


def test_the_hash_of_a_plan_names_the_new_leader(cluster):
    cluster.start(THREE_NODES)
    plan = cluster.ask("shard lead mail-beijing --to sh1 --plan")
    apply = f"--apply {plan['hash']} --reason test"
    cluster.ctl(f"shard lead mail-shanghai {apply}", code=EXIT_PLAN_STALE)
    assert "is led by sh1" in cluster.screen(f"shard lead mail-beijing {apply}", code=0)
    cluster.ctl(f"shard lead mail-beijing {apply}", code=EXIT_PLAN_STALE)
