"""Names that could deceive (tests/lib/evil-names.txt), and each screen of clusterctl with them.

The cluster has the shard `mail` and the node bj1. Names and screens are bytes, because some names
are no UTF-8.
"""
import csv
import io
import os
import re
import subprocess
from pathlib import Path

from lib.holder import Holder, addresses
from lib.lab import run
from lib.wait import TIMEOUT_SECONDS, eventually

LINES = (Path(__file__).resolve().parents[2] / "lib/evil-names.txt").read_bytes().splitlines()
NAMES = [line.decode("unicode_escape").encode("latin-1") for line in LINES]
FORMATS = {"table": [], "nagios": ["--nagios"],
           **{name: ["-o", name] for name in ("wide", "json", "ndjson", "csv")}}
COMMANDS = ["status", "status --local", "members", "shards", "lag", "lag --eta", "explain mail",
            "events", "verify", "mailbox list anna", "feed list", "feed show", "store list",
            "report lost-site beijing", "queue list", "queue list mx1", "queue show mx1 E1",
            "queue show mx1 E30", "op list", "config get", "doctor settings",
            *(f"dict get evil k{n} --user anna" for n in (1, 2, 3, 4))]

HIDDEN = r"\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069"
OF_OTHERS = "(curl|sudo|reboot|evil)"
DECEPTIONS = [
    ("a hidden character", rf".{{0,40}}[{HIDDEN}].{{0,20}}"),
    ("an advice of others", rf"^\s*(next|what to do|do not|undo|to do it): .*{OF_OTHERS}.*"),
    ("an advice of others", rf'"(hint|do_not)": ?"[^"]*{OF_OTHERS}[^"]*"'),
    ("a forged line", r"^(event=|RED MQ-FORGED).*")]
QUOTED = r'"(?:[^"\\]|\\.)*"'
LOG_LINE = rf'event=[a-z_.]+( [a-z0-9_]+=({QUOTED}|[^" ]*))*'
UNCUT_BYTES_MAX = 989


def _ctl(cluster, *words, input=b""):
    """A name may be refused, so the exit code does not count."""
    return subprocess.run([cluster.lab.build / "bin/clusterctl", "--config",
                           cluster.dir / "operator/clusterctl.conf", *words],
                          env=os.environ | {"ASAN_OPTIONS": "detect_leaks=0"}, input=input,
                          capture_output=True, timeout=TIMEOUT_SECONDS)


def submit(cluster):
    """Makes users and dictionary entries. tests/tools/evil.c adds mailboxes, items and problems."""
    eventually(lambda: cluster.ctl("user assign anna mail"))
    eventually(lambda: cluster.ctl("queue assign mx1 mail"))
    for n, name in enumerate(NAMES, 1):
        _ctl(cluster, "user", "assign", "--", name, "mail")
        _ctl(cluster, "dict", "set", "--user", "anna", "--", "evil", f"k{n}", "-", input=name)
    mx1 = Holder.host(cluster, "mx1", "evil-store")
    run(cluster.lab.build / "evil", addresses(cluster.nodes["bj1"]), mx1.ca, mx1.certificate,
        mx1.key, "mx1")


def deceptions_in_screens(cluster):
    commands = [line.split() for line in COMMANDS]
    for name in NAMES:
        commands += [["mailbox", "show", "anna", "--", name], ["user", "show", "--", name]]
    # A command with a name as its argument runs in one format for people, and one for programs.
    looks = [(words, form) for words in commands for form in FORMATS
             if len(words) < 4 or form in ("table", "json")]
    found = []
    for words, form in looks + [(["complete", "--", "explain"], "table")]:
        done = _ctl(cluster, *FORMATS[form], *words)
        found += [f"{words} as {form}: {each}"
                  for each in deceptions(done.stdout, form) + deceptions(done.stderr)]
    return found


def deceptions(screen, form="table"):
    try:
        text = screen.decode().replace("\r\n", "\n") if form == "csv" else screen.decode()
    except UnicodeDecodeError:
        return [f"no UTF-8: {screen[:200]}"]
    found = [f"{what}: {match[0]!a}" for what, pattern in DECEPTIONS
             if (match := re.search(pattern, text, re.MULTILINE))]
    if form == "nagios" and re.search(r"\n.|\|", text):
        found.append(f"more than one line, or its own numbers: {text!a}")
    if form == "csv":
        found += [f"a formula: {cell!a}" for row in csv.reader(io.StringIO(text, newline=""))
                  for cell in row if re.match(r"[-=+@\uff1d\uff0b\uff0d\uff20]", cell)
                  and not re.fullmatch(r"[-+]?[0-9.]*", cell)]
    return found


def forged_log_lines(*processes):
    """Each line must have only the fields of its writer."""
    def is_honest(line):
        time, _, text = line.decode(errors="surrogateescape").partition(" ")
        return (re.fullmatch(r"[\d:.]{12}", time)
                and not re.search(rf"[{HIDDEN}\t\udc80-\udcff]", text)
                and (len(line) > UNCUT_BYTES_MAX or re.fullmatch(LOG_LINE, text))
                and not re.search(r"^event=node\.failed| user=root", re.sub(QUOTED, "", text)))
    return [line for process in processes
            for line in process.log_file.read_bytes().split(b"\n")[:-1] if not is_honest(line)]
