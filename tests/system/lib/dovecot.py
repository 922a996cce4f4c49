"""A private Dovecot 2.3 or 2.4 with IMAP, POP3 and LMTP. It uses no file of the system's Dovecot.

A test may change `version`, `format` and `config` before the start. Under root the mail belongs
to the user nobody; otherwise it belongs to the caller.
"""
import functools
import grp
import os
import pwd
import re
import shlex
import shutil
import smtplib
import time
from pathlib import Path

from lib import debian13
from lib.lab import Process, run
from lib.wait import TIMEOUT_SECONDS, eventually

FORMATS = ("maildir", "sdbox", "mdbox")
PASSWORD = "secret"
IS_ROOT = os.getuid() == 0
OWNER = pwd.getpwnam("nobody") if IS_ROOT else pwd.getpwuid(os.getuid())
QUICK_DOVEADM = """#!/bin/sh
[ "$1 $2" = "-c {dir}/dovecot.conf" ] || exec {doveadm} "$@"
config=$2 started={dir}/run/master.pid socket={dir}/run/config
shift 2
runs_with_these_files() {{
    [ -w $socket ] && read -r pid <$started && [ -e "/proc/$pid/cwd" ] || return
    for file in "$config" {dir}/conf.d {dir}/conf.d/*; do
        [ ! -e "$file" ] || [ $started -nt "$file" ] || return
    done
}}
show_config() {{
    answer="{dir}/run/answer {version} $*"
    export DUMP_CAPABILITY=1 # or doveconf starts managesieve, which starts doveconf
    runs_with_these_files 2>/dev/null || exec {doveconf} -c "$config" "$@"
    if ! [ "$answer" -nt $started ]; then
        text=$({doveconf} -c "$config" "$@") || exit
        printf '%s\\n' "$text" >"$answer.$$" && mv "$answer.$$" "$answer"
    fi
    exec cat "$answer"
}}
take_short_way() {{
    while [ "$1" = -o ] || [ "$1" = -f ]; do shift 2; done
    case $1 in
        config) shift; show_config "$@" ;;
        mailbox|fetch|search|save|flags|expunge|user|who)
            runs_with_these_files 2>/dev/null && config=$socket ;;
    esac
}}
take_short_way "$@"
exec {doveadm} -c "$config" "$@"
"""


@functools.cache
def versions():
    """Returns the versions that can run here. The first one is that of this machine."""
    own = run("/usr/sbin/dovecot", "--version").stdout[:3]
    return ("2.3", "2.4") if own == "2.3" and IS_ROOT else (own,)


class Dovecot(Process):
    def __init__(self, lab, name):
        super().__init__(lab, f"dovecot-{name}")
        self.version, self.format = lab.random.choice(versions()), lab.random.choice(FORMATS)
        self.config = []  # texts for dovecot.conf, or functions that make one for this Dovecot
        self.imap_port, self.pop3_port, self.lmtp_port = lab.port(), lab.port(), lab.port()
        self.address, self.passdb = "127.0.0.1", passwd_file  # the second is a part of the config
        self.dir = lab.dir / name
        self.config_file, self.users_file = self.dir / "dovecot.conf", self.dir / "users"
        self.site_file = self.config_file  # it gets the settings; with stock files it is another
        self.homes, self.kept = self.dir / "home", self.dir / "kept"
        self.before_start = lambda: None  # a Feed runs `mailfeed configure` here
        self.init = None  # a Guard puts the words here that start Dovecot in its cgroup
        self.is_quick = lab.is_small  # see quick_doveadm()
        self.users = []
        self._userdb_fields = {}
        self._passwd_time = 0
        self.make_directory(self.homes)

    def start(self, *new_users):
        self.users += new_users
        self.write_users()
        self.write_config()
        self.quick_doveadm()  # before the threads of a test can write it at once
        self.before_start()
        print(f"{self.name} starts: {self.version}, {self.format}")
        # After a kill, the old pid may belong to another process, and Dovecot would not start.
        (self.dir / "run/master.pid").unlink(missing_ok=True)
        self.spawn(*self.init or (), self.program("dovecot"), "-F", "-c", self.config_file)
        if new_users or not self.init:  # an armed host starts it only with a lease
            self.wait_for_port(self.imap_port, self.address)

    def write_config(self):
        texts = [part(self) if callable(part) else part for part in
                 (_base, self.passdb, *self.config)]
        if self.site_file == self.config_file:
            texts.append("!include_try conf.d/*.conf")
        self.site_file.write_text("\n".join(texts) + "\n")

    def program(self, name):
        if self.version != versions()[0]:
            with self.lab.machine_network():
                return debian13.programs() / name
        return Path("/usr/sbin" if name == "dovecot" else "/usr/bin") / name

    def quick_doveadm(self):
        """Returns a doveadm that needs less processor time, if `is_quick`.

        With -c FILE each doveadm runs doveconf first. This one asks the running Dovecot for the
        settings. It hands `doveadm config` straight to doveconf, and keeps the answer until a file
        changes. Rare commands read the file, because some cannot use the socket: `exec` starts
        another program, `import` gives up root.
        """
        if not self.is_quick:
            return self.program("doveadm")
        script = self.dir / f"doveadm-{self.version}"
        if not script.exists():
            script.write_text(QUICK_DOVEADM.format(dir=self.dir, doveadm=self.program("doveadm"),
                                                   doveconf=self.program("doveconf"),
                                                   version=self.version))
            script.chmod(0o755)
        return script

    def add_user(self, user):
        self.add_account(user)
        self.write_users()

    def add_account(self, user):
        """Dovecot knows the user. The feed's list has the name only after write_users()."""
        self.users.append(user)
        self._write_passwd()
        eventually(lambda: self.adm(f"user {user}"))  # Dovecot looks at the file once a second

    def remove_user(self, user):
        """Takes the user out of the user database. The mail stays on the disk."""
        self.users.remove(user)
        self.write_users()

    def set_userdb_fields(self, user, fields):
        """Gives one user settings of their own, such as "userdb_mail=...". It acts in a second."""
        self._userdb_fields[user] = fields
        self.write_users()

    def write_users(self):
        new = self.dir / "users.new"  # a feed takes an empty list for an accident
        new.write_text("".join(f"{user}\n" for user in self.users))
        new.rename(self.users_file)
        self._write_passwd()

    def _write_passwd(self):
        new = self.dir / "passwd.new"
        new.write_text("".join(f"{user}:{{PLAIN}}{PASSWORD}:{OWNER.pw_uid}:{OWNER.pw_gid}::"
                               f"{self.home(user)}::{self._userdb_fields.get(user, '')}\n"
                               for user in self.users))
        # Dovecot compares the time of the file in whole seconds, so each change needs a new one.
        self._passwd_time = max(self._passwd_time + 1, int(time.time()))
        os.utime(new, (self._passwd_time, self._passwd_time))
        new.rename(self.dir / "passwd")

    # ---- through Dovecot

    def adm(self, line, input="", code=0):
        """Runs doveadm with the words of `line`, and returns its output."""
        __tracebackhide__ = True
        creates = code == 0 and line.startswith("mailbox create")
        done = run(self.quick_doveadm(), "-c", self.config_file, *shlex.split(line),
                   input=input, code=None if creates else code)
        # If a feed opens a Maildir while doveadm makes it, doveadm says that it has existed.
        assert not creates or done.returncode == 0 or re.fullmatch(
            r"(.*Mailbox already exists\n)+", done.stderr), f"{line}: {done.stderr}"
        assert "User no longer exists" not in done.stderr, f"{line}: {done.stderr}"  # with -F
        return done.stdout

    def table(self, line, code=0, input=""):
        """Returns the rows that a doveadm command prints, as tuples."""
        try:
            output = self.adm(f"-f tab {line}", input, code)
        except AssertionError as error:  # a feed has made the user's first index at the same time
            if "Resource deadlock avoided" not in str(error):
                raise
            output = self.adm(f"-f tab {line}", input, code)
        rows = output.splitlines()[1:]
        return [tuple(row.split("\t")) for row in rows]

    def fetch(self, user, fields, query="all"):
        """Returns a sorted list with a tuple for each message: fetch(ANNA, "mailbox uid")."""
        return sorted(self.table(f"fetch -u {user} '{fields}' {query}"))

    def number(self, user, field, mailbox="INBOX"):
        """Returns messages, uidnext, uidvalidity or highestmodseq of a mailbox."""
        return int(self.table(f"mailbox status -u {user} {field} '{mailbox}'")[0][1])

    def deliver(self, user, count=1):
        """Delivers messages by LMTP. The ledger does not learn of them."""
        with smtplib.LMTP(self.address, self.lmtp_port, "client.test",
                          timeout=TIMEOUT_SECONDS) as lmtp:
            for n in range(count):
                body = "x" * self.lab.random.randrange(1, 2000)
                lmtp.sendmail("li@example.org", user, f"Subject: message {n}\n\n{body}\n")

    def contents(self, *users):
        """Returns all that a client can notice of the mail, as sorted rows (user, kind, ...)."""
        def rows(command, words="", code=0):
            return self.table(f"{command} -F - {words}", code, "".join(f"{u}\n" for u in users))

        messages = [(user, "message", *row, *sorted(set(flags.split()) - {r"\Recent"}))
                    for user, *row, flags in
                    rows("fetch", "'mailbox uid guid date.received size.physical flags' all")]
        # After a kill, Dovecot may say that a folder without mail of its own does not exist.
        folders = rows("mailbox status", "'guid uidvalidity uidnext messages' *", code=None)
        return sorted(messages + [(user, "folder", *row) for user, *row in folders]
                      + [(user, "subscribed", name) for user, name in rows("mailbox list -s")])

    def set_attributes(self, user):
        """Gives the user a new Sieve script, METADATA and an ACL. It needs with_attributes."""
        n = self.lab.random.randrange(10**6)
        self.adm(f"sieve put -u {user} -a filter", input=f"keep; # {n}\n")
        self.adm(f"mailbox metadata set -u {user} INBOX /private/comment 'note {n}'")
        self.adm(f"acl set -u {user} INBOX user=friend{n} lookup read")

    def attributes(self, user):
        return [self.adm(f"sieve list -u {user}"), self.adm(f"sieve get -u {user} filter"),
                self.adm(f"mailbox metadata get -u {user} INBOX /private/comment"),
                *sorted(self.table(f"acl get -u {user} INBOX"))]

    # ---- behind Dovecot's back

    def home(self, user):
        return self.homes / user

    def make_directory(self, path):
        """Makes a directory in which Dovecot may store mail."""
        path.mkdir(parents=True, exist_ok=True)
        os.chown(path, OWNER.pw_uid, OWNER.pw_gid)
        return path

    def write_file(self, user, directory, text):
        """Puts a message into a directory of the Maildir: "" is the INBOX, ".Work" a folder."""
        path = self.make_directory(self.home(user))
        for part in Path("Maildir", directory).parts:
            path = self.make_directory(path / part)
        tmp, new, _ = (self.make_directory(path / name) for name in ("tmp", "new", "cur"))
        file = tmp / "{}.M{:09}.test".format(*divmod(time.time_ns(), 10**9))
        file.write_bytes(text)
        os.chown(file, OWNER.pw_uid, OWNER.pw_gid)
        file.rename(new / file.name)

    def message_files(self, user):
        """Returns the messages of a Maildir, the oldest first."""
        files = [*self.home(user).rglob("cur/*"), *self.home(user).rglob("new/*")]
        return sorted(files, key=lambda file: file.name)

    def kept_files(self, user):
        """Returns the messages that this store keeps after their deletion."""
        kept = self.dir / "kept" / user
        return [*kept.glob("mail/.*/cur/*"), *kept.glob("mail/.*/new/*")]

    def replace_home(self, user, source):
        """Moves `source` to the place of the home, which Dovecot may make again at any moment."""
        def replace():
            shutil.rmtree(self.home(user), ignore_errors=True)
            return source.rename(self.home(user))
        eventually(replace)


# ---- parts of dovecot.conf, for Dovecot.config

def _base(dovecot):
    internal, login = ("dovecot", "dovenull") if IS_ROOT else (OWNER.pw_name, OWNER.pw_name)
    chroot = "" if IS_ROOT else "chroot ="
    of_version = {"2.3": f"""
disable_plaintext_auth = no
mail_location = {dovecot.format}:~/Maildir""", "2.4": f"""
dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
auth_allow_cleartext = yes
mail_driver = {dovecot.format}
mail_path = ~/Maildir"""}
    return of_version[dovecot.version] + f"""
protocols = imap pop3 lmtp
base_dir = {dovecot.dir}/run
state_dir = {dovecot.dir}/state
log_path = {dovecot.log_file}
listen = {dovecot.address}
ssl = no
default_internal_user = {internal}
default_internal_group = {grp.getgrgid(pwd.getpwnam(internal).pw_gid).gr_name}
default_login_user = {login}
first_valid_uid = 1
first_valid_gid = 1
mailbox_list_index = yes
namespace inbox {{
  inbox = yes
  separator = /
}}
service anvil {{
  {chroot}
}}
service lmtp {{
  inet_listener lmtp {{
    port = {dovecot.lmtp_port}
  }}
}}""" + "".join(f"""
service {name}-login {{
  {chroot}
  inet_listener {name} {{
    port = {port}
  }}
  inet_listener {name}s {{
    port = 0
  }}
}}""" for name, port in (("imap", dovecot.imap_port), ("pop3", dovecot.pop3_port)))


def passwd_file(dovecot, kinds=("passdb", "userdb")):
    block = {"2.3": "{} {{\n  driver = passwd-file\n  args = {}\n}}\n",
             "2.4": "{} passwd-file {{\n  passwd_file_path = {}\n}}\n"}[dovecot.version]
    return "".join(block.format(kind, dovecot.dir / "passwd") for kind in kinds)


def with_indexes_apart(dovecot):
    return {"2.3": f"mail_location = {dovecot.format}:~/Maildir:INDEX=~/index:CONTROL=~/control",
            "2.4": "mail_index_path = ~/index\nmail_control_path = ~/control"}[dovecot.version]


def with_attributes(dovecot):
    """Switches on Sieve scripts, METADATA and ACLs."""
    return {"2.3": """
mail_attribute_dict = file:%h/attributes
mail_plugins = acl
plugin {
  acl = vfile
  sieve = file:~/sieve;active=~/active.sieve
}""", "2.4": """
mail_attribute {
  dict file {
    path = %{home}/attributes
  }
}
mail_plugins {
  acl = yes
}
acl_driver = vfile
sieve_script personal {
  path = ~/sieve
  active_path = ~/active.sieve
}"""}[dovecot.version]
