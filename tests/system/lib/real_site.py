"""One mail host as an administrator has it, and one node that records its mail.

The feed only looks: it has no hints, makes no copies, and `mailfeed configure` has not run.
Mail is a dict with the number of messages in each folder, such as {"INBOX": 3, "Sent": 2}.
"""
import contextlib
import os
import re
import shutil
import smtplib
import stat
from datetime import datetime
from pathlib import Path
from shlex import quote

from lib.dovecot import OWNER, Dovecot, versions
from lib.feed import Feed
from lib.lab import Process, run
from lib.postfix import Postfix
from lib.wait import TIMEOUT_SECONDS, eventually

ANNA = "anna"
SHARD = "[shard mail]\npreference = beijing\n"
INDEXES = re.compile(r"dovecot.*\.index|dovecot-uidlist")
COMPLAINT = re.compile(r"event=feed\.((visit|sweep_listing|mailbox)_failed|listing_incomplete"
                       r"|mailbox_skipped|user_refused).*")


def with_own_files(program, wrapper, files):
    """Writes a wrapper in which the program sees other files: {"/etc/hosts": its replacement}."""
    mounts = "".join(f"mount --bind {own} {path} && " for path, own in files.items())
    wrapper.parent.mkdir(parents=True, exist_ok=True)
    wrapper.write_text(f"#!/bin/sh\nexec unshare -m sh -c '{mounts}exec {program} \"$@\"' - \"$@\"")
    wrapper.chmod(0o755)
    return wrapper


class RealSite:
    def __init__(self, cluster, newest):
        """With `newest`, the host has the Dovecot and the Postfix of Debian 13."""
        self.cluster, self.lab = cluster, cluster.lab
        self.dovecot = Dovecot(self.lab, "beijing")
        self.dovecot.version, self.dovecot.format = versions()[-newest], "maildir"
        self.dovecot.is_quick = False  # these tests are about what doveadm makes of each file
        self.feed = Feed(cluster, "beijing", self.dovecot)
        self.dovecot.before_start = lambda: None
        for name in ("feed.state_directory", "dovecot.hints", "copy.listen", "copy.kept_directory"):
            del self.feed.settings[name]
        self.feed.settings |= {"feed.lease_ttl": "3s", "dovecot.mass_deletions": "delete",
                               "dovecot.sweep_interval": "1s", "dovecot.sweep_cpu": 100,
                               "dovecot.pull_deadline": f"{TIMEOUT_SECONDS}s"}
        self.adm, self.home = self.dovecot.adm, self.dovecot.home(ANNA)
        self.maildir = self.home / "Maildir"
        self.separator = "/"  # that of Dovecot; the record always has /
        self._postfixes, self._files = [], None

    def either(self, of_23, of_24):
        return of_23 if self.dovecot.version == "2.3" else of_24

    def start(self, *config, users=(ANNA,), assigned=None):
        """Starts the node and Dovecot. `assigned` are the users who get a shard; by default all."""
        if not self.cluster.nodes:
            self.cluster.create({"bj1": "beijing"}, shards=SHARD)
        for node in self.cluster.nodes.values():
            node.start()
        self.dovecot.config += [self.either("stats_writer_socket_path =", ""), *config]
        self.dovecot.start(*users)
        self.cluster.wait_until_whole()
        for user in users if assigned is None else assigned:
            self.assign(user)

    def assign(self, user):
        eventually(lambda: self.cluster.ctl(f"user assign {quote(user)} mail"))

    def edit_config(self, old, new):
        file, fresh = self.dovecot.config_file, self.dovecot.dir / "dovecot.new"
        assert old in file.read_text()
        fresh.write_text(file.read_text().replace(old, new))
        fresh.rename(file)

    def start_feed(self, iterate=False):
        """With `iterate`, Dovecot lists the users. From here on, the store must not change."""
        settings = self.feed.settings
        settings.pop("dovecot.users_file" if iterate else "dovecot.iterate", None)
        settings |= ({"dovecot.iterate": "yes"} if iterate else
                     {"dovecot.users_file": self.dovecot.users_file})
        if self._postfixes:
            directories = " ".join(str(each.config_dir) for each in self._postfixes)
            settings |= {"postfix.enabled": "yes", "postfix.interval": "1s",
                         "postfix.config_directories": directories,
                         "postfix.postqueue": self._postfixes[0].postqueue}
        self.accept_changes()
        self.feed.start()
        if self._postfixes:
            eventually(lambda: self.cluster.ctl(f"queue assign {self.feed.name} mail"))

    # ---- the store

    def save(self, mail, flags=None, user=ANNA):
        """Makes the folders if need be. All messages of these folders get the flags."""
        for folder, count in mail.items():
            who, where = f"-u {quote(user)}", quote(folder)
            if folder != "INBOX":
                self.adm(f"mailbox create {who} {where}", code=None)
            for n in range(count):
                body = "x" * self.lab.random.randrange(1, 300)
                self.adm(f"save {who} -m {where}",
                         input=f"From: a@example.org\r\nSubject: {folder} {n}\r\n\r\n{body}\r\n")
            if flags:
                self.adm(f"flags add {who} {quote(flags)} mailbox {where} all")

    def copy_folder(self, folder, *names):
        """Copies a folder of the Maildir as a script would, without the files of Dovecot."""
        for name in names:
            shutil.copytree(self.maildir / f".{folder}", self.maildir / f".{name}",
                            ignore=shutil.ignore_patterns("dovecot*"))
        self.chown_home()
        self.listed()  # gives each new folder its UIDVALIDITY

    def rename_messages(self, unwanted):
        """Removes a pattern from the name of each file in the INBOX, and then its indexes."""
        for file in [*self.maildir.glob("cur/*"), *self.maildir.glob("new/*")]:
            file.rename(self.maildir / "cur" / (re.sub(f"{unwanted}|:2,.*", "", file.name) + ":2,"))
        for file in [*self.maildir.glob("dovecot[.-]*index*"), self.maildir / "dovecot-uidlist"]:
            file.unlink()
        self.adm(f"fetch -u {ANNA} uid mailbox INBOX")

    def file_of(self, uid):
        """After rename_messages()."""
        (guid,), = self.dovecot.fetch(ANNA, "guid", f"mailbox INBOX uid {uid}")
        return self.maildir / f"cur/{guid}:2,"

    def chown_home(self):
        run("chown", "-R", f"{OWNER.pw_uid}:{OWNER.pw_gid}", self.home)

    def listed(self, user=ANNA, fields="messages"):
        """Returns a dict for each folder that Dovecot can open."""
        # One star names only the folders of a namespace without a prefix.
        lines = self.adm(f"-f tab mailbox status -u {quote(user)} '{fields}' * *", code=None)
        header, *rows = (line.split("\t") for line in lines.split("\n"))
        return [dict(zip(map(str.lower, header), row)) for row in rows if len(row) == len(header)]

    def accept_changes(self):
        """A test calls it after it has changed the store itself, while the feed runs."""
        self._files = self._list_files()

    def changes(self):
        return [] if self._files is None else sorted(self._files ^ self._list_files())

    def _list_files(self):
        files = set()
        for directory, _, names in os.walk(self.dovecot.homes):
            for file in (Path(directory, name) for name in names if not INDEXES.match(name)):
                with contextlib.suppress(FileNotFoundError):  # a lock has ended
                    if stat.S_ISREG((status := file.lstat()).st_mode):
                        files.add((str(file), status.st_size, status.st_mtime_ns))
        return files

    # ---- the record

    def _ask_node(self, line):
        return self.cluster.ask(f"--node bj1 --local mailbox {line}")

    def folders(self, user=ANNA):
        boxes = self._ask_node(f"list {quote(user)}")["mailboxes"]
        mail = {box["name"]: int(box["messages"]) for box in boxes}
        assert len(mail) == len(boxes), f"Two folders have one name: {boxes}"
        return mail

    def inbox(self):
        return self._ask_node(f"show {ANNA} INBOX --messages")["messages"]

    def counts(self, mail, user=ANNA):
        """Waits until the node has these folders, with so many messages."""
        __tracebackhide__ = True
        eventually(lambda: self.folders(user), equals=mail)

    def holds(self, mail, user=ANNA):
        """As counts(). The node must also say of each folder and message what doveadm says."""
        __tracebackhide__ = True
        self.counts(mail, user)

        def differences():
            truth, record = self._truth(user), self._record(user)
            return ([("only Dovecot", *row) for row in truth - record]
                    + [("only the node", *row) for row in record - truth])
        eventually(differences, equals=[])

    def _truth(self, user):
        subscribed = self.adm(f"mailbox list -u {quote(user)} -s * *", code=None).split("\n")
        slashes = str.maketrans(f"{self.separator}/", f"/{self.separator}")
        rows = {(box["mailbox"].translate(slashes), box["mailbox"] in subscribed, box["guid"],
                 box["uidvalidity"], box["uidnext"], box["highestmodseq"], box["messages"])
                for box in self.listed(user, "guid uidvalidity uidnext highestmodseq messages")}
        fields = "mailbox-guid uid guid modseq size.virtual date.received.unixtime flags"
        for *row, flags in self.dovecot.table(f"fetch -u {quote(user)} '{fields}' all", code=None):
            rows.add((*row, *sorted(set(flags.split()) - {r"\Recent"})))
        return rows

    def _record(self, user):
        rows = set()
        for listed in self._ask_node(f"list {quote(user)}")["mailboxes"]:
            shown = self._ask_node(f"show {quote(user)} {listed['guid']} --messages")
            box = shown["mailbox"]
            rows.add((box["name"], box["subscribed"], *(str(box[field]) for field in (
                "guid", "uidvalidity", "uidnext", "highestmodseq", "messages"))))
            rows |= {(box["guid"], str(each["uid"]), bytes.fromhex(each["guid"]).decode(),
                      str(each["modseq"]), str(each["size_bytes"]),
                      str(int(datetime.fromisoformat(each["internal_date"]).timestamp())),
                      *sorted(each["flags"] + each["keywords"])) for each in shown["messages"]}
        return rows

    # ---- what the product says

    def says(self, pattern):
        __tracebackhide__ = True
        eventually(lambda: re.search(pattern, self.cluster.details()))

    def says_not(self, pattern):
        __tracebackhide__ = True
        eventually(lambda: re.findall(pattern, self.cluster.details()), equals=[])

    def has_no_problem(self):
        """Waits for two more sweeps, in which the feed must not complain."""
        before = self.feed.log()
        self.feed.wait_for_sweeps(2)
        complaint = COMPLAINT.search(self.feed.log(), len(before))
        assert not complaint, complaint[0]

    # ---- Postfix

    def start_postfix(self, routes, name="in", services=(), **settings):
        """Mail for a domain without a route waits. Only `postqueue -f` tries it again."""
        postfix = Postfix(self.lab, name, self.dovecot)
        postfix.version = None if self.dovecot.version == versions()[0] else "3.10"
        postfix.services += services
        pairs = ", ".join(f"{domain}={route}" for domain, route in routes.items())
        postfix.settings |= {"transport_maps": f"inline:{{{pairs}}}" if routes else "",
                             "default_transport": f"smtp:[127.0.0.1]:{self.lab.port()}", **settings}
        postfix.start()
        self._postfixes.append(postfix)
        return postfix

    def start_sink(self, port):
        sink = Process(self.lab, "smtp-sink")
        sink.spawn("/usr/sbin/smtp-sink", "-u", "postfix", f"127.0.0.1:{port}", 100)
        sink.wait_for_port(port)

    def send(self, recipient):
        """Gives a message to the first Postfix, and returns its queue id."""
        with smtplib.SMTP("127.0.0.1", self._postfixes[0].smtp_port, "client.test",
                          timeout=TIMEOUT_SECONDS) as smtp:
            smtp.ehlo()
            smtp.mail("s@src.test")
            smtp.rcpt(recipient)
            return smtp.data("Subject: x\n\nx\n")[1].decode().split("queued as ")[1]

    def item(self, id):
        return self.cluster.ask(f"queue show {self.feed.name} {id}")["items"][0]

    def has_fate(self, id, fate):
        """Waits until the node gives a message this outcome, or this state while it is queued."""
        __tracebackhide__ = True
        eventually(lambda: (item := self.item(id))["outcome" if item["closed"] else "state"],
                   equals=fate)
