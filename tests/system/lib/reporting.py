"""A feed that only reports, and the comparison of the cluster's record with what doveadm says.

Both sides of the comparison are lists of these rows:

    ("mailbox", user, GUID, UIDVALIDITY, UIDNEXT, HIGHESTMODSEQ, messages, subscribed, name)
    ("message", user, GUID of the mailbox, UID, GUID, MODSEQ, size, date, flag...)
"""
import contextlib
import re
import shutil
from collections import Counter
from datetime import datetime
from pathlib import Path
from shlex import quote

from lib.dovecot import Dovecot, versions
from lib.feed import Feed
from lib.lab import Process
from lib.wait import eventually

# For Cluster.create: each of three sites has all data.
THREE_SITES = {"nodes": {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"},
               "shards": "[shard mail]\npreference = beijing shanghai\nshared_dict = yes\n"}
MAILBOX_FIELDS = ("guid", "uidvalidity", "uidnext", "highestmodseq", "messages")
BOXES = ("INBOX", "Work", "Work/2026", "Entwürfe & Co", 'Q "x" \\ y')


class Store(Dovecot):
    """A Dovecot with Maildirs. It has the version of this machine, unless the test names one."""

    def __init__(self, lab, name="beijing", version=None):
        super().__init__(lab, name)
        self.version, self.format = version or versions()[0], "maildir"

    def save(self, user, mailbox="INBOX", count=1):
        for n in range(count):
            body = "x" * self.lab.random.randrange(1, 3000)
            self.adm(f"save -u {user} -m {quote(mailbox)}",
                     input=f"From: li@example.org\r\nSubject: {n}\r\n\r\n{body}\r\n")

    def create(self, user, *mailboxes):
        self.adm(f"mailbox create -u {user} {' '.join(map(quote, mailboxes))}")

    def import_big_mailbox(self, user):
        """Makes Big/INBOX with 2,500 messages, and flags them all by one command."""
        mbox = self.make_directory(self.dir / "import") / "inbox"
        mbox.write_text("".join(f"From x@y.org Mon Jan  1 00:00:00 2024\nSubject: {n}\n\nb\n\n"
                                for n in range(2500)))
        mbox.chmod(0o666)
        self.adm(f"-o mail_fsync=never import -u {user} mbox:{mbox.parent} Big all")
        self.adm(rf"flags add -u {user} '\Flagged' mailbox Big/INBOX all")
        assert self.number(user, "messages", "Big/INBOX") == 2500

    def change_at_random(self, users, count):
        """The users need the BOXES. Dovecot may refuse a change, as it does with real clients."""
        pick, number = self.lab.random.choice, self.lab.random.randint
        for _ in range(count):
            user, box, other = pick(users), quote(pick(BOXES)), quote(pick(BOXES))
            flags = pick((r"\Seen", r"\Flagged", r"\Answered \Draft", "$Forwarded kw1", "kw2"))
            u, uid = f"-u {user}", f"mailbox {box} uid {number(1, 20)}"
            attempts = pick([
                *4 * [[f"save {u} -m {box}"]],
                *2 * [[f"flags {pick(('add', 'remove'))} {u} '{flags}' {uid}:{number(1, 20)}"]],
                *2 * [[f"expunge {u} mailbox {box} uid {number(1, 30)}:{number(1, 30)}"]],
                [f"copy {u} {other} {uid}"],
                [f"move {u} {other} {uid}"],
                [f"mailbox rename {u} Temp Temp2", f"mailbox rename {u} Temp2 Temp",
                 f"mailbox create {u} Temp"],
                pick(([f"mailbox subscribe {u} {box}"], [f"mailbox unsubscribe {u} {box}"],
                      [f"mailbox delete {u} -s Temp", f"mailbox delete {u} -s Temp2"]))])
            for line in attempts:
                with contextlib.suppress(AssertionError):
                    self.adm(line, input=f"Subject: random\r\n\r\n{'x' * number(1, 3000)}\r\n")
                    break

    def back_up(self, user, to):
        """Copies the user to the other store, as a site without Mailquorum does."""
        # doveadm names its configuration in the environment of its children. The /usr of
        # lib/debian13.py has no env.
        env = shutil.copy("/usr/bin/env", self.dir)
        self.adm(f"backup -u {user} {env} -i PATH=/usr/bin "
                 f"/usr/bin/doveadm -c {to.config_file} dsync-server -u {user}")

    def hold_lock(self, user):
        """Returns a process that has locked the index log of the INBOX, as a hung imap would."""
        holder = Process(self.lab, "hold_lock")
        holder.spawn(self.lab.build / "hold_lock", self.home(user) / "Maildir/dovecot.index.log")
        eventually(lambda: "held" in holder.log())
        return holder

    def doveadm_that_hangs(self):
        """Returns a doveadm that never answers if -u or the list of users names the user hang."""
        program = self.dir / "doveadm"
        program.write_text(f"""#!/bin/sh
case " $* " in
    *" hang "*) exec sleep 1000 ;;
    *" /dev/fd/3 "*) grep -qx hang /dev/fd/3 && exec sleep 1000 ;;
esac
exec {self.program("doveadm")} "$@"
""")
        program.chmod(0o755)
        return program

    def mailboxes(self, user):
        """Returns a dict for each mailbox. doveadm chooses the order of the fields."""
        # One star names only the folders of a namespace without a prefix.
        said = self.adm(f"-f tab mailbox status -u {user} '{' '.join(MAILBOX_FIELDS)}' * *",
                        code=None)
        rows = [line.split("\t") for line in said.splitlines()]
        return [dict(zip(map(str.lower, rows[0]), row)) for row in rows[1:]]

    def truth(self, users, without=()):
        """Returns the rows, but not those of mailboxes whose names begin as one of `without`."""
        rows = []
        for user in users:
            subscribed = self.adm(f"mailbox list -u {user} -s * *").splitlines()
            rows += [("mailbox", user, *(box[field] for field in MAILBOX_FIELDS),
                      box["mailbox"] in subscribed, box["mailbox"])
                     for box in self.mailboxes(user) if not box["mailbox"].startswith(without)]
            messages = self.table(f"fetch -u {user} 'mailbox mailbox-guid uid guid modseq "
                                  "size.virtual date.received.unixtime flags' all", code=None)
            rows += [("message", user, *fields, *sorted(set(flags.split()) - {r"\Recent"}))
                     for box, *fields, flags in messages if not box.startswith(without)]
        assert rows, "doveadm lists nothing."
        return rows


class Reporter(Feed):
    """It copies nothing, and keeps no state. Without `hints`, its Dovecot sends none."""

    def __init__(self, cluster, dovecot, site="beijing", name=None, hints=False, settings=None):
        super().__init__(cluster, name or site, dovecot)
        self.site = site
        if not hints:
            dovecot.before_start = lambda: None
        del self.settings["feed.state_directory"], self.settings["copy.listen"]
        # Tests delete much at once, and compare the record with the store.
        self.settings |= {"dovecot.mass_deletions": "delete", "dovecot.sweep_interval": "1s",
                          "feed.lease_ttl": "3s", **(settings or {})}

    def dial(self, nodes):
        self.settings["feed.nodes"] = " ".join(f"{node.name}@127.0.0.1:{node.port}"
                                               for node in nodes if node.site != "witness")

    def run_with(self, option):
        """Runs mailfeed to its end, and returns the exit code."""
        self.issue_certificate()
        self._write_config()
        self.spawn(self.lab.build / "bin/mailfeed", option, self.config_file)
        return self.wait()

    def counts(self, name):
        """Returns the value that this counter had after each sweep."""
        return [numbers(line)[name] for line in self.events("feed.status") if f" {name}=" in line]

    def wait_for_log(self, pattern):
        __tracebackhide__ = True
        eventually(lambda: re.search(pattern, self.log()) is not None or pattern, equals=True)


def numbers(line):
    """Returns the NAME=NUMBER of a line as a dict."""
    return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line)}


def assign(cluster, shard, *users):
    for user in users:
        eventually(lambda: cluster.ctl(f"user assign {user} {shard}"))


def record(cluster, node, users):
    """Returns the rows that this node holds itself."""
    rows, local = [], f"--node {node} --local"
    for user in users:
        for listed in cluster.ask(f"{local} mailbox list {user}")["mailboxes"]:
            shown = cluster.ask(f"{local} mailbox show {user} {listed['guid']} --messages")
            box = shown["mailbox"]
            rows.append(("mailbox", user, *(str(box[field]) for field in MAILBOX_FIELDS),
                         bool(box["subscribed"]), box["name"]))
            rows += [("message", user, box["guid"], str(each["uid"]),
                      bytes.fromhex(each["guid"]).decode(), str(each["modseq"]),
                      str(each["size_bytes"]), str(unix_time(each["internal_date"])),
                      *sorted(each["flags"] + each["keywords"])) for each in shown["messages"]]
    return rows


def unix_time(text):
    return int(datetime.fromisoformat(text).timestamp())


def differences(truth, recorded):
    truth, recorded = Counter(truth), Counter(recorded)
    return ([("only doveadm", *row) for row in truth - recorded]
            + [("only the record", *row) for row in recorded - truth])


def wait_until_recorded(cluster, nodes, store, users):
    """Waits until each of the named nodes holds exactly what doveadm says."""
    __tracebackhide__ = True
    for node in nodes:
        eventually(lambda: differences(store.truth(users), record(cluster, node, users)),
                   equals=[], seconds=120)


def proc(pid, name):
    """Returns a file of /proc, or nothing if the process has ended."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/{name}").read_text(errors="replace")
    return ""


def descendants(pid):
    return [each for child in map(int, proc(pid, f"task/{pid}/children").split())
            for each in (child, *descendants(child))]


# ---- parts of dovecot.conf, for Dovecot.config

def with_public_namespace(dovecot):
    path = dovecot.make_directory(dovecot.dir / "public")
    place = {"2.3": f"location = maildir:{path}:INDEXPVT=~/public",
             "2.4": f"mail_driver = maildir\n  mail_path = {path}\n"
                    "  mail_index_private_path = ~/public"}
    return f"""
namespace public {{
  type = public
  prefix = Public/
  separator = /
  subscriptions = no
  {place[dovecot.version]}
}}"""


def with_traps(dovecot):
    """Each session expunges old mail in three folders, and writes the file last-login."""
    return """
namespace inbox {
  mailbox Trash {
    autoexpunge = 1s
  }
  mailbox Old/* {
    autoexpunge = 1s
  }
  mailbox "Sent Items" {
    autoexpunge_max_mails = 1
  }
}""" + {"2.3": """
mail_plugins = last_login
plugin {
  last_login_dict = file:%s/last-login
}""", "2.4": """
mail_plugins {
  last_login = yes
}
last_login {
  dict file {
    path = %s/last-login
  }
}"""}[dovecot.version] % dovecot.homes
