"""At no socket that we open can a stranger store mail or learn a name.

The test lists the sockets of a site that has all parts of the quickstart. A new kind of socket
fails it. A local account tries each one, too.
"""
import contextlib
import os
import re
import smtplib
import socket
from pathlib import Path

import pytest

from lib import routing
from lib.cluster import THREE_NODES
from lib.console import Console, with_password
from lib.dovecot import versions
from lib.lab import run
from lib.wait import TIMEOUT_SECONDS, eventually

ANNA, BO, NOBODY = "anna@beijing.test", "bo@shanghai.test", "nobody@beijing.test"
UNFOLLOWED = "test-1@beijing.test"
STRANGER, RELAY, LOCAL = "127.0.0.66", "127.0.0.67", "127.0.0.1"
AS_LOCAL_ACCOUNT = ("setpriv", "--reuid=4711", "--regid=4711", "--clear-groups")
CONNECT = "import socket, sys; socket.socket(socket.AF_UNIX).connect(sys.argv[1])"
DIAL = ("import socket, sys; "
        "socket.create_connection((sys.argv[1], 24), None, (sys.argv[2], 0)).recv(1)")
PATHS = ("/serving", "/metrics", "/v1/users?match=a", f"/v1/mailboxes?user={ANNA}")
LISTENER = re.compile(r"^(\S+) +LISTEN +\d+ +\d+ +(\S+) .*?pid=(\d+)", re.MULTILINE)
pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def listeners(*processes):
    """Returns (address, port) of each TCP socket, and the path of each unix socket."""
    groups, ports, paths = {process.pid for process in processes}, set(), set()
    for kind, place, pid in LISTENER.findall(run("ss", "-lnptxH").stdout):
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            if groups & {os.getpgid(int(pid)), int(parent_of(pid))}:
                address, _, port = place.rpartition(":")
                if kind == "tcp":
                    ports.add((address, int(port)))
                else:
                    paths.add(Path(place))
    return ports, paths


def parent_of(pid):
    """The helper of a feed has a session of its own."""
    leader = os.getsid(int(pid))
    return re.search(r"PPid:\s*(\d+)", Path(f"/proc/{leader}/status").read_text())[1]


def answer_to(request, end, source):
    said = b""
    with socket.create_connection(end, TIMEOUT_SECONDS, (source, 0)) as s:
        with contextlib.suppress(ConnectionError):
            s.sendall(request.encode())
            s.settimeout(0.5)
            with contextlib.suppress(TimeoutError):
                while piece := s.recv(65536):
                    said += piece
    return said.decode(errors="replace")


def delivers(user, at, source):
    """Returns the last answer of LMTP, without the name and the id of the session."""
    with contextlib.closing(smtplib.LMTP(at.dovecot.address, 24, "client.test", (source, 0),
                                         TIMEOUT_SECONDS)) as lmtp:
        lmtp.ehlo()
        lmtp.docmd(f"XCLIENT ADDR={at.dovecot.address}")
        lmtp.ehlo()
        lmtp.mail("forged@ledger.test")
        code, text = lmtp.rcpt(user)
        if code == 250:
            code, text = lmtp.data("Subject: forged\n\n")
        return code, re.sub(r"<.*?>|\(.*\)", "", text.decode())


def is_shut(site, source):
    """Each name gets the same answer, so the answer tells nothing."""
    answers = {delivers(user, site, source) for user in (ANNA, BO, NOBODY, UNFOLLOWED)}
    print(f"{site.name} answers {source}:", answers)
    return [code for code, _ in answers] == [451]


def account_reaches(site, source, uid=4711):
    """A program may dial from each address of its host, also from that of a mail host."""
    done = run("setpriv", f"--reuid={uid}", "/usr/bin/python3", "-c", DIAL, site.dovecot.address,
               source, code=None)
    assert done.returncode == 0 or "ConnectionRefusedError" in done.stderr, done.stderr
    return done.returncode == 0


def start(sites, **more):
    sites.beijing.dovecot.version, sites.shanghai.dovecot.version = versions()[0], versions()[-1]
    sites.start(ANNA, BO, UNFOLLOWED, nodes=THREE_NODES, feed={"dovecot.exclude_users": "test-*"},
                **more)


@pytest.mark.seconds(50)
def test_each_socket_knows_its_caller(sites, beijing, shanghai, cluster, ledger):
    start(sites, dovecot=routing.without_listener, postfix=True, shadow="require", mode="auto")
    for site in sites:
        for user in (ANNA, BO):
            ledger.client(user).appends(at=site)
            ledger.client(user).gets_mail(at=site)
    eventually(lambda: ledger.lost(beijing), equals=[])
    nodes, console = cluster.nodes.values(), Console(cluster).start()
    eventually(lambda: ANNA in console.get("/v1/users")[1])

    ports, paths = listeners(console, *nodes, beijing.feed, beijing.guard, shanghai.feed,
                             shanghai.guard)
    print("Our sockets:", *sorted(ports), *sorted(paths), sep="\n  ")
    assert ports == {(LOCAL, each.port) for each in (console, *nodes)} | {
        end for site in sites for end in (
            (LOCAL, site.copy_port), (site.address, 7413),
            (LOCAL, int(site.feed.settings["dovecot.hints"].split(":")[1])))}
    assert {path.name for path in paths} - {"s"} == {"sock", "socket", "milter"}  # s: of a run

    for end in ports:
        for source in (STRANGER, LOCAL):
            for path in PATHS:
                said = answer_to(f"GET {path} HTTP/1.0\r\n\r\n", end, source)
                assert not re.search("anna|bo@|INBOX", said), (end, path)
    for directory in (cluster.dir, *(node.dir for node in nodes)):
        directory.chmod(0o755)  # as /run/mailquorum
    for path in paths:
        said = run(*AS_LOCAL_ACCOUNT, "/usr/bin/python3", "-c", CONNECT,
                   beijing.postfix.dir / "queue" / path, code=1).stderr  # the milter's is relative
        assert "PermissionError" in said or path.name == "s", said

    for path in ("/", "/v1/status", "/v1/users", "/metrics/../v1/users"):
        assert console.get(path, {})[0] == console.get(path, with_password(""))[0] == 401
    eventually(lambda: "\nmailquorum_up 1" in console.get("/metrics", {})[1])

    assert is_shut(beijing, STRANGER) and is_shut(shanghai, STRANGER)
    assert not any(account_reaches(site, source) for site in sites
                   for source in (LOCAL, beijing.address, shanghai.address))
    run("nft", "flush", "ruleset")  # as after a boot
    assert account_reaches(beijing, LOCAL)
    run(beijing.feed.ours("mailfeed"), "check", beijing.feed.config_file)
    assert not account_reaches(beijing, LOCAL)
    assert beijing.dovecot.number(ANNA, "messages") == shanghai.dovecot.number(BO, "messages") == 4


@pytest.mark.seconds(30)
@pytest.mark.parametrize("is_ours", [True, False])
def test_port_24_takes_the_clients_that_root_names(sites, is_ours):
    """The mode is `observe`, as right after `clusterctl join`. A mistyped name opens nothing."""
    start(sites, dovecot=routing.without_listener if is_ours else None, mode="observe")
    for site in sites:
        assert delivers(UNFOLLOWED, site, RELAY)[0] == (451 if is_ours else 250)
        site.feed.settings["routing.lmtp_clients"] = f"{RELAY} www-dta www-data"
        site.feed.configure("--yes")
        eventually(lambda: [delivers(NOBODY, site, source)[0] for source in (STRANGER, RELAY)],
                   equals=[451, 550])
    sites.set_mode("manual")
    for site in sites:
        assert is_shut(site, STRANGER)
        assert account_reaches(site, LOCAL, uid="www-data") and not account_reaches(site, LOCAL)
        assert delivers(ANNA, site, RELAY)[0] == delivers(BO, site, RELAY)[0] == 250
