"""A private Postfix that relays to a Dovecot. It uses no file of the system's one, and needs root.

A test may change `settings` (main.cf) and `services` (master.cf) before the start.
"""
import json
import os
import re
import shutil

from lib import debian13
from lib.lab import Process, run

QUEUE_DIRECTORIES = ("active bounce corrupt defer deferred flush hold incoming maildrop pid "
                     "private public saved trace").split()
# A retry that finds a message still locked leaves it in `incoming`, until qmgr wakes up.
SERVICES = """
pickup     unix       n - n 2     1 pickup
cleanup    unix       n - n -     0 cleanup
qmgr       unix       n - n 5     1 qmgr
tlsmgr     unix       - - n 1000? 1 tlsmgr
rewrite    unix       - - n -     - trivial-rewrite
bounce     unix       - - n -     0 bounce
defer      unix       - - n -     0 bounce
trace      unix       - - n -     0 bounce
flush      unix       n - n 1000? 0 flush
proxymap   unix       - - n -     - proxymap
smtp       unix       - - n -     - smtp
lmtp       unix       - - n -     - lmtp
showq      unix       n - n -     - showq
error      unix       - - n -     - error
retry      unix       - - n -     - error
anvil      unix       - - n -     1 anvil
scache     unix       - - n -     1 scache
postlog    unix-dgram n - n -     1 postlogd
"""


class Postfix(Process):
    def __init__(self, lab, name, dovecot):
        super().__init__(lab, f"postfix-{name}")
        self.smtp_port = lab.port()
        self.listeners = [f"127.0.0.1:{self.smtp_port}"]
        self.services = []
        self.version = None  # that of this machine
        self.postqueue = "/usr/sbin/postqueue"
        self.configure = lambda: None  # for shadows, a Feed runs `mailfeed configure` here
        self.init = None  # a Guard puts the words here that start Postfix in its cgroup
        self._files = None
        self.dir = lab.dir / self.name
        self.config_dir = self.dir / "etc"
        self.settings = {
            "compatibility_level": "3.6",
            "queue_directory": self.dir / "queue",
            "data_directory": self.dir / "data",
            "maillog_file": self.log_file,
            "maillog_file_prefixes": lab.dir,
            "multi_instance_name": self.name,
            "multi_instance_enable": "yes",
            "myhostname": f"{self.name}.test",
            "mydestination": "",
            "alias_maps": "",
            "mynetworks": "127.0.0.0/8",
            "inet_interfaces": "127.0.0.1",
            "inet_protocols": "ipv4",
            "default_transport": f"lmtp:inet:127.0.0.1:{dovecot.lmtp_port}",
            "smtp_dns_support_level": "disabled",
            "smtpd_peername_lookup": "no",
            "smtpd_relay_restrictions": "permit_mynetworks, reject",
            "enable_long_queue_ids": "yes",
            "in_flow_delay": "0s",
        }

    def retry_soon(self):
        """Before the start, for a test that judges whether deferred mail arrives, and not when.

        Postfix's default back-off is 5 to 10 minutes.
        """
        self.settings |= {"queue_run_delay": "1s", "minimal_backoff_time": "1s",
                          "maximal_backoff_time": "2s"}

    def choose_version(self):
        """The seed draws 3.7 or 3.10, where both can run."""
        if run("/usr/sbin/postconf", "-dh", "mail_version").stdout.startswith("3.7."):
            self.version = self.lab.random.choice((None, "3.10"))

    def make_directories(self):
        """`postfix check` would do that, but it takes seconds."""
        for path in (self.dir / "data", *(self.dir / "queue" / name for name in QUEUE_DIRECTORIES)):
            path.mkdir(parents=True, exist_ok=True)
            shutil.chown(path, "postfix", "postdrop")

    def start(self):
        self.config_dir.mkdir(parents=True, exist_ok=True)
        self.log_file.touch()  # Postfix 3.9 and later would make it unreadable for the feed
        self.make_directories()
        smtpds = [f"{each} inet n - n - 100 smtpd" for each in self.listeners]
        files = {"main.cf": "".join(f"{key} = {value}\n" for key, value in self.settings.items()),
                 "master.cf": "\n".join(smtpds + self.services) + SERVICES}
        if files != self._files:
            self._files = files
            for name, text in files.items():
                (self.config_dir / name).write_text(text)
                os.utime(self.config_dir / name, (0, 0))  # Postfix waits while main.cf is new
            self.configure()
        # `postfix start` would detach the master, and the lab could not be sure of its pid.
        master = self.tool("postconf", "-h", "daemon_directory").strip() + "/master"
        if self.version:
            print(f"{self.name} starts: {self.version}")
            with self.lab.machine_network():
                master = debian13.programs() / "master"
            self.postqueue = debian13.unprivileged(self.lab, "sbin/postqueue")
        if self.init:  # it waits for the feed. With -d the master stays in the process group
            self.spawn(*self.init, master, "-d", "-c", self.config_dir)
        else:
            self.spawn(master, "-c", self.config_dir)
            self.wait_for_port(self.smtp_port)

    def tool(self, name, *arguments):
        """Runs postqueue, postsuper or another tool for this Postfix, and returns its output."""
        return run(f"/usr/sbin/{name}", "-c", self.config_dir, *arguments).stdout

    def unanswered(self):
        """Returns the Message-IDs whose delivery broke off between the text and its answer."""
        log = self.log_file.read_text(errors="replace")
        broken = re.findall(r"(\w+): to=.*(?:connection lost|lost connection|shutting down)"
                            r".*end of data", log, re.IGNORECASE)
        return {id for queue_id, id in re.findall(r"(\w+): message-id=<(.*?)>", log)
                if queue_id in broken}

    def queue(self):
        listing = run(self.postqueue, "-c", self.config_dir, "-j").stdout
        return [json.loads(line) for line in listing.splitlines()]
