"""Fresh machines on which an administrator types the blocks of docs/quickstart.md at a terminal.

The machines have only what that page asks for: systemd, ssh, names, and on a mail host Dovecot and
Postfix. The test needs the mark `container`. MQ_PACKAGES=DIR names packages that were built for the
same release of Debian. The block that builds them is then left out.
"""
import contextlib
import os
import pty
import re
import smtplib
import subprocess
from types import SimpleNamespace

from lib.cluster import Cluster
from lib.containers import copy_sources
from lib.dovecot import PASSWORD
from lib.lab import run
from lib.machines import BOTH_DOVECOTS, DOVECOT, TOP, Machine
from lib.routing import issue
from lib.wait import TIMEOUT_SECONDS

BLOCK = re.compile(r"<!-- ([a-z ]+): ([^,>]+)(?:, (\w+))? -->\n```sh\n(.*?)```", re.DOTALL)
DOCKERFILE = """FROM mailquorum-base:{release}
ENV DEBIAN_FRONTEND=noninteractive
RUN apt-get update -qq && apt-get install -y --no-install-recommends systemd-sysv dbus \\
    openssh-server openssh-client ca-certificates {more} && rm -r /var/lib/apt/lists/*
# Unlike our base image, a server keeps the documents and examples of its packages.
RUN sed -i '/share.doc/d' /etc/dpkg/dpkg.cfg.d/99mmdebstrap
"""
LMTP_FOR_POSTFIX = """
service lmtp {
  unix_listener /var/spool/postfix/private/dovecot-lmtp {
    user = postfix
  }
}
"""
# What an administrator answers to any command.
ANSWERS = {r"\[y/N\] $": "y", r"To do it, type (\S+): $": r"\1", "for the record: $": "set-up"}


def blocks(*kinds):
    """The blocks of these kinds, in the order of the page."""
    return [SimpleNamespace(kind=kind, machines=machines.split(), tag=tag, text=text)
            for kind, machines, tag, text in BLOCK.findall((TOP / "docs/quickstart.md").read_text())
            if kind in kinds]


class Server(Machine):
    directory = "/root"

    def types(self, script, *answers, code=0):
        """Returns the screen. answers: for the questions that ANSWERS lacks, in their order."""
        __tracebackhide__ = True
        ours, theirs = pty.openpty()
        shell = subprocess.Popen(["docker", "exec", "-it", "-w", self.directory, self.container,
                                  "bash", "-ec", script], stdin=theirs, stdout=theirs,
                                 stderr=theirs, start_new_session=True)
        os.close(theirs)
        screen, answered, waiting = "", 0, list(answers)
        with open(ours, "r+b", buffering=0) as terminal, contextlib.suppress(OSError):
            while piece := terminal.read(65536):  # EIO ends it
                screen += piece.decode(errors="replace")
                known = [match.expand(answer) for question, answer in ANSWERS.items()
                         if (match := re.search(question, screen[answered:]))]
                if known or (waiting and re.search(waiting[0][0], screen[answered:])):
                    terminal.write(f"{known[0] if known else waiting.pop(0)[1]}\n".encode())
                    answered = len(screen)
        screen = screen.replace("\r", "")
        assert code in (None, shell.wait()), f"{self.node}: {script}\n{screen[-4000:]}"
        return screen

    def unit(self, name):
        """What systemd knows of a unit."""
        lines = self.sh(f"systemctl show {name}").stdout.splitlines()
        return dict(line.split("=", 1) for line in lines if "=" in line)

    def accepts_mail(self, client):
        id, text = client.ledger.compose(client.user, 1000)
        with smtplib.SMTP(self.address, 25, "client.test", TIMEOUT_SECONDS) as smtp:
            smtp.sendmail("sender@ledger.test", client.user, text)
        client.accepted.add(id)
        return id


class Quickstart(Cluster):
    """clusterctl runs on `desk`."""

    def __init__(self, lab, tag, run_long):
        super().__init__(lab)
        self.network, self._run_long = f"mq{tag}", run_long
        self.machines, self.desk, self.release, self.has_spare = {}, None, None, False

    def boot(self, release, nodes, mail_hosts=(), domain=".example.org"):
        """Gives `admin` the sources, and ssh as root to the others."""
        self.release = release
        self._run_long("docker/base-image.sh", release)
        run("docker", "network", "create", self.network)
        for name in ("admin", *nodes, *mail_hosts):
            self.machines[name] = Server(self.network, name, name + domain)
            self.machines[name].boot(self._image(name in mail_hosts))
        admin = self.machines["admin"]
        key = admin.sh("""ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
            echo StrictHostKeyChecking accept-new >~/.ssh/config
            cat ~/.ssh/id_ed25519.pub""").stdout
        for machine in self.machines.values():
            machine.sh("mkdir -p ~/.ssh; cat >~/.ssh/authorized_keys", input=key)
        admin.directory = "/srv/mailquorum"
        copy_sources(self.lab, admin.container, admin.directory)
        admin.sh("mkdir -p /srv/mailquorum/build/deb")
        if "MQ_PACKAGES" in os.environ:
            admin.put(f"{os.environ['MQ_PACKAGES']}/.", "/srv/mailquorum/build/deb")
        return self.machines.values()

    def _image(self, has_mail):
        """The images stay for the next run."""
        name = f"mailquorum-{'mailhost' if has_mail else 'machine'}:{self.release}"
        context = self.lab.dir / "image"
        context.mkdir(exist_ok=True)
        (context / "Dockerfile").write_text(DOCKERFILE.format(
            release=self.release, more="dovecot-imapd dovecot-lmtpd postfix" * has_mail))
        self._run_long("docker", "build", "-q", "-t", name, context)
        return name

    def start_mail(self, host, *users):
        """Postfix delivers to the unix socket of Dovecot, as most guides have it."""
        ca, tls = self.lab.dir / "mail-ca", self.lab.dir / "tls"
        if not ca.with_suffix(".crt").exists():
            issue(ca)
        issue(tls, host.node, by=ca)
        host.put(f"{ca}.crt", "/usr/local/share/ca-certificates/")
        for file in (f"{tls}.crt", f"{tls}.key"):
            host.put(file, "/etc/dovecot/")
        host.sh("cat >/etc/dovecot/dovecot.conf", input=DOVECOT[
            "2.3" if self.release == 12 else "2.4"] + LMTP_FOR_POSTFIX + BOTH_DOVECOTS)
        host.sh("cat >/etc/dovecot/users", input="".join(
            f"{user}:{{PLAIN}}{PASSWORD}:5000:5000::/srv/vmail/{user}\n" for user in users))
        host.sh(f"""update-ca-certificates; install -d -o 5000 /srv/vmail
            postconf myhostname={host.node} mydestination= virtual_mailbox_domains=example.org \\
                virtual_transport=lmtp:unix:private/dovecot-lmtp smtpd_peername_lookup=no
            systemctl enable dovecot postfix; systemctl restart dovecot postfix""")

    def applies(self, block):
        left_out = {"build": "MQ_PACKAGES" in os.environ, "debian12": self.release != 12,
                    "own_users": self.has_spare}
        return not left_out.get(block.tag)

    def ctl(self, line, code=0):
        __tracebackhide__ = True
        return self.desk.sh(f"clusterctl {line}", code=code)

    def remove(self, show_logs):
        if show_logs and self.desk:
            print(self.ctl("status -v", code=None).stdout)
        for machine in self.machines.values():
            if show_logs:
                print(machine.node, machine.sh(
                    "journalctl -q -u 'mail*' -u dovecot -u 'postfix*' | "
                    "grep -vE 'feed.status|imap[-(]' | tail -n 40", code=None).stdout)
            machine.remove()
        run("docker", "network", "rm", self.network, code=None)
