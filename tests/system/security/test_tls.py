"""A node refuses every wrong way to connect to its TLS port, logs why, and keeps serving."""
import contextlib
import itertools
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import time

import pytest

from lib.holder import (NO_POSTFIX, NO_USERS, Holder, addresses, all_voters_follow, patient,
                        start_one_shard, with_certificate)
from lib.lab import run
from lib.wait import TIMEOUT_SECONDS, eventually
from lib.wire import dial

ALPN = "mailquorum-client/1"
EVE = "mq://operator/eve?role=admin"
WRITE = "dict set prefs key x --user alice"
CA_CONFIG = """[ca]
default_ca = d
[d]
database = {0}/index.txt
new_certs_dir = {0}
rand_serial = yes
default_md = sha256
policy = p
unique_subject = no
[p]
commonName = optional
"""
OLD_TLS = "unsupported protocol|version"
# The certificate, the options of `openssl s_client`, and the reason that the node must log.
WRONG_CLIENTS = [
    (None, f"-alpn {ALPN}", "did not return a certificate"),
    ("expired", f"-alpn {ALPN}", "certificate has expired"),
    ("early", f"-alpn {ALPN}", "not yet valid"),
    ("foreign", f"-alpn {ALPN}", "unable to get local issuer"),
    ("self-signed", f"-alpn {ALPN}", "self.signed"),
    ("nameless", f"-alpn {ALPN}", "no mq:// name"),
    ("twofold", f"-alpn {ALPN}", "more than one mq:// identity"),
    ("king", f"-alpn {ALPN}", "malformed mq:// name"),
    ("website", f"-alpn {ALPN}", "purpose"),
    ("good", "-alpn mailquorum-peer/1", "operator's certificate may not speak mailquorum-peer"),
    ("good", f"-alpn {ALPN} -tls1_2", OLD_TLS),
    ("good", f"-alpn {ALPN} -tls1_1 -cipher DEFAULT@SECLEVEL=0", OLD_TLS),
    ("good", f"-alpn {ALPN} -tls1 -cipher DEFAULT@SECLEVEL=0", OLD_TLS),
    ("good", f"-alpn {ALPN} -ciphersuites TLS_AES_128_CCM_SHA256", "no shared cipher"),
    ("good", f"-alpn {ALPN} -groups P-521", "no suitable key share|no suitable groups"),
    ("good", "-alpn h2", "no application protocol"),
    ("good", "", "names no protocol")]
WRONG_BYTES = [
    (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "http request"),
    (b"EHLO mail.example\r\nMAIL FROM:<a@b>\r\n", "wrong version number|unknown|packet length"),
    (bytes.fromhex("160301ffff01"), "record|length"),  # a record that is too long
    (bytes.fromhex("160301010001ffffff0303") + bytes(250), "excessive message size"),
    (bytes.fromhex("802e010002001500000010") + bytes(37), f"names no protocol|{OLD_TLS}"),  # SSL 2
    (bytes.fromhex("1603010200010001fc0303"), "no handshake within")]  # half of a handshake
YEAR = 365 * 86400


class Certificates:
    """Certificates that clusterctl would never issue. Their dates are seconds from now."""

    def __init__(self, cluster):
        self.cluster, self.dir = cluster, cluster.lab.dir / "certificates"
        self.dir.mkdir()
        (self.dir / "index.txt").touch()
        (self.dir / "ca.conf").write_text(CA_CONFIG.format(self.dir))
        run(cluster.lab.build / "bin/clusterctl", "cert", "ca", "init", "--out", self.dir / "other",
            "--name", "other")
        self.make("good", EVE)
        self.make("soon", EVE, end=9.5 * 86400)
        self.make("expired", EVE, end=-YEAR)
        self.make("early", EVE, start=YEAR)
        self.make("foreign", EVE, signer=self.dir / "other/ca")
        self.make("self-signed", EVE, signer="self")
        self.make("nameless")
        self.make("twofold", EVE, "mq://node/sh1")
        self.make("king", "mq://operator/eve?role=king")
        self.make("website", EVE, usage="serverAuth")
        self.make("mx1", "mq://host/mx1?site=s&store=s")
        self.make("bj1", "mq://node/bj1")
        self.make("expired-bj1", "mq://node/bj1", end=-YEAR)
        self.make("sh1", "mq://node/sh1")

    def make(self, name, *uris, start=-2 * YEAR, end=9 * YEAR, usage="clientAuth,serverAuth",
             signer=None):
        path, signer = self.dir / name, signer or self.cluster.dir / "ca/ca"
        names = "subjectAltName = " + ",".join(f"URI:{uri}" for uri in uris) if uris else ""
        path.with_suffix(".ext").write_text(
            f"basicConstraints = critical,CA:false\nextendedKeyUsage = {usage}\n{names}\n")
        run(*f"openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name}"
             f" -keyout {path}.key -out {path}.csr".split())
        signing = (f"-selfsign -keyfile {path}.key" if signer == "self"
                   else f"-cert {signer}.crt -keyfile {signer}.key")
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + each))
                      for each in (start, end))
        run(*f"openssl ca -batch -notext -config {self.dir}/ca.conf {signing} -in {path}.csr "
             f"-out {path}.crt -extfile {path}.ext -startdate {start} -enddate {end}".split())

    def __getitem__(self, name):
        return Holder(self.cluster, self.dir / f"{name}.crt")


class Port:
    """The TLS port of bj1. Each case dials from its own address, which tells its log lines."""

    def __init__(self, cluster, certificates):
        self.cluster, self.lab, self.certificates = cluster, cluster.lab, certificates
        self.node = cluster.nodes["bj1"]
        self._sources = (f"127.{n}.0.1" for n in itertools.count(20))
        self._source = "127.0.0.1"

    def serves(self):
        assert self.node.is_running()
        self.cluster.ctl(f"--node bj1 --timeout {patient(10)}s {WRITE}")

    def refuses(self, reason, connect):
        """The node logs only some refusals in each second, so the client may have to come again."""
        self._source = next(self._sources)
        line = f'MQ-CONNECTION-REFUSED address={self._source} .*text=".*({reason})'

        def is_logged():
            if re.search(line, self.node.log()):
                return True
            connect()
            raise AssertionError(f"bj1 has not logged: {line}")
        eventually(is_logged)

    @contextlib.contextmanager
    def openssl(self, line, certificate, stdin=subprocess.PIPE):
        """Its input stays open, because the end of the input would end the connection."""
        words = ["openssl", *line.split(), "-CAfile", self.cluster.dir / "operator/ca.crt"]
        if certificate:
            holder = self.certificates[certificate]
            words += ["-cert", holder.certificate, "-key", holder.key]
        with (self.lab.dir / f"{words[1]}.out").open("w") as out, \
                subprocess.Popen(words, stdin=stdin, stdout=out, stderr=out, bufsize=0) as process:
            try:
                yield process
            finally:
                process.kill()

    def client(self, certificate="good", options=f"-alpn {ALPN}", typed=b"", stdin=subprocess.PIPE):
        """Returns what s_client has printed when the connection ends."""
        with self.openssl(f"s_client -connect {addresses(self.node)} -bind {self._source}:0 "
                          f"{options}", certificate, stdin) as client:
            if typed:
                client.stdin.write(typed)
            client.wait(patient(7))
        return (self.lab.dir / "s_client.out").read_text(errors="replace")

    @contextlib.contextmanager
    def other_server(self, certificate, options):
        port = self.lab.port()
        with self.openssl(f"s_server -accept 127.0.0.1:{port} -alpn {ALPN} -quiet {options}",
                          certificate):
            eventually(lambda: socket.create_connection(("127.0.0.1", port))).close()
            yield f"127.0.0.1:{port}"

    def connect(self, data):
        connection = socket.create_connection(("127.0.0.1", self.node.port), TIMEOUT_SECONDS,
                                              (self._source, 0))
        connection.sendall(data)
        return connection

    def send(self, data):
        """Returns when the node has closed the connection."""
        with contextlib.suppress(ConnectionError), self.connect(data) as connection:
            connection.settimeout(patient(7))
            try:
                while connection.recv(4096):
                    pass
            except TimeoutError:
                pytest.fail(f"bj1 keeps the connection after {data[:40]}")


def wrong_handshakes_are_refused(port):
    for certificate, options, reason in WRONG_CLIENTS:
        port.refuses(reason, lambda: port.client(certificate, options))
    for data, reason in WRONG_BYTES:
        port.refuses(reason, lambda: port.send(data))
    port.serves()


def tls_is_talked_into_nothing(port, lab):
    # The right certificate is let in, and stays until its hello is overdue. It gets no ticket.
    session = lab.dir / "session"
    port.refuses("no handshake within",
                 lambda: port.client(options=f"-alpn {ALPN} -sess_out {session}"))
    said = (lab.dir / "s_client.out").read_text(errors="replace")
    assert "Verification: OK" in said and "New Session Ticket" not in said
    assert not session.exists()

    # Another server with the name of bj1 gives a ticket that allows early data.
    with port.other_server("bj1", "-early_data -max_early_data 16384") as server, \
            port.openssl(f"s_client -connect {server} -alpn {ALPN} -sess_out {session}", None):
        ticket = eventually(lambda: "END SSL SESSION" in (text := session.read_text()) and text)
    session.write_text(ticket)
    (lab.dir / "early").write_bytes(lab.random.randbytes(4000))
    port.refuses("early data|decryption failed|record", lambda: port.client(
        options=f"-alpn {ALPN} -sess_in {session} -early_data {lab.dir}/early"))

    # If a read of its input begins with R, s_client renegotiates. With K, it changes its keys.
    eventually(lambda: re.search("RENEGOTIATING\n(ERROR\n)?.*error", port.client(typed=b"R\n")))
    with subprocess.Popen(r"exec tr '\0' K </dev/zero", shell=True, stdout=subprocess.PIPE) as keys:
        port.refuses("changes its keys again and again", lambda: port.client(stdin=keys.stdout))
    port.client(typed=b"K\n" * 300)
    port.serves()


def half_open_connections_keep_nobody_out(port, cluster):
    before = len(port.node.log())
    with contextlib.ExitStack() as connections:
        for _ in range(400):
            connections.enter_context(port.connect(bytes.fromhex("160301020001")))
        port.serves()
        eventually(lambda: all_voters_follow(cluster))
        logs(port.node, "connection.refused .*(no handshake within|too many)", before)


def no_node_starts_with_wrong_files(bj1, lab, certificates):
    shutil.copy(certificates["bj1"].key, certificates.dir / "open.key")
    (certificates.dir / "open.key").chmod(0o644)
    for certificate, key, reason in (("bj1", "open", "mode 0644.*chmod 600"),
                                     ("bj1", "sh1", "does not belong to the certificate"),
                                     ("expired-bj1", "expired-bj1", "certificate has expired"),
                                     ("sh1", "sh1", "sh1"),
                                     ("foreign", "foreign", "unable to get local issuer")):
        text = with_certificate(bj1.dir / "mailquorumd.conf", certificates[certificate].certificate,
                                certificates.dir / f"{key}.key")
        (lab.dir / "twin.conf").write_text(
            re.sub("(?m)^data_directory = .*", f"data_directory = {lab.dir}/twin", text))
        done = run(lab.build / "bin/mailquorumd", "--config", lab.dir / "twin.conf", code=None)
        assert done.returncode != 0 and re.search(reason, done.stdout + done.stderr)


def logs(process, pattern, since=0):
    return eventually(lambda: re.search(f"event={pattern}", process.log()[since:]))


def reload(process, event="tls.reloaded"):
    before = len(process.log())
    os.kill(process.pid, signal.SIGHUP)
    logs(process, event, before)


def install(holder, node):
    shutil.copy(holder.key, node.dir / "node.key")
    shutil.copy(holder.certificate, node.dir / "node.crt")


def a_node_reloads_only_a_right_certificate(port, cluster, bj1, certificates):
    def disconnections():
        return sum(node.log().count("event=peer.disconnected") for node in cluster.nodes.values())

    def status_names_bj1():
        return "bj1 could not reload its certificates" in cluster.details()

    install(certificates["expired-bj1"], bj1)
    reload(bj1, "tls.reload_refused message=MQ-TLS-FILES.*expired")
    install(certificates["sh1"], bj1)
    reload(bj1, "tls.reload_refused message=MQ-TLS-NAME")

    before, eve = disconnections(), certificates["good"]
    install(certificates["bj1"], bj1)
    reload(bj1)
    port.serves()
    assert disconnections() == before
    with eventually(lambda: dial(bj1.port, eve.certificate, eve.key, ALPN)) as connection:
        shown = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))
    assert shown == certificates["bj1"].certificate.read_text()

    (bj1.dir / "node.crt").write_text("broken\n")
    reload(bj1, "tls.reload_refused message=MQ-TLS-FILES")
    eventually(status_names_bj1)
    install(certificates["bj1"], bj1)
    reload(bj1)
    eventually(status_names_bj1, equals=False)


def old_connections_end(port, bj1, certificates):
    """recovery/revoke has the connections of stolen certificates."""
    stay = f"hostile --node {addresses(bj1)} --mode stay"  # it ends with 0 when the node closes
    certificates.make("brief", "mq://operator/brief?role=admin", end=patient(6))
    assert certificates["brief"].background(stay).wait() == 0
    logs(bj1, "connection.refused .*the certificate of operator brief has expired")

    oldest, others = certificates["good"].background(stay), []
    eventually(lambda: "connected" in oldest.log())
    for _ in range(40):
        reload(bj1)
        others.append(certificates["good"].background(stay))
    assert oldest.wait() == 0
    port.serves()
    port.lab.kill(others)


def a_feed_stays_connected_through_reloads(bj1, mx1):
    if os.geteuid() == 0:  # the feed reloads as its own user
        for file in (mx1.certificate, mx1.key):
            shutil.chown(file, "daemon")
    feed = mx1.feed({"bj1": bj1.port},
                    {"tls.ca": shutil.copy(mx1.ca, mx1.key.parent), **NO_POSTFIX, **NO_USERS})
    logs(feed, "feed.connected")
    for _ in range(40):
        reload(feed)
    mx1.certificate.write_text("broken\n")
    reload(feed, "tls.reload_refused message=MQ-TLS-FILES")
    assert "event=feed.disconnected" not in feed.log()
    feed.stop()


def the_log_says_who_did_it(cluster, bj1, eve, mx1):
    def is_logged_once(line, request, holder=eve, name="operator/eve", event="changed",
                       nodes=(bj1,)):
        serial = run("openssl", "x509", "-in", holder.certificate, "-noout", "-serial").stdout
        pattern = (f"event=request.{event} .*identity={name} {serial.strip()} "
                   rf'address=\S+ request="{request}')
        before = {node: len(node.log()) for node in nodes}
        holder.ctl(f"--node bj1 {line}", code=None)
        eventually(lambda: sum(len(re.findall(pattern, node.log()[before[node]:]))
                               for node in nodes), equals=1)

    write_secret = "dict set prefs key secret --user alice"
    is_logged_once("user assign bob mail", "user_assign: user bob")
    is_logged_once("config set raft.preference no --reason CHG-1 --confirm raft.preference",
                   "config_set: key raft.preference")
    is_logged_once(write_secret, "dict: user alice")
    is_logged_once("verify --deep", "verify")
    is_logged_once("queue assign mx1 mail", "user_assign: user queue/mx1")
    is_logged_once("mailbox touch alice", "touch: user alice")
    # The snapshot comes from the node that first has a checkpoint which is new enough.
    is_logged_once(f"snapshot save {cluster.lab.dir}/snapshot", "snapshot of shard 0",
                   nodes=cluster.nodes.values())
    is_logged_once(write_secret, "dict: user alice", mx1, "host/mx1", "refused")
    assert "secret" not in bj1.log()
    assert re.search(r"operator eve \(certificate .*user_assign: user bob.*applied",
                     cluster.ctl("events -o json", code=None).stdout)


def clusterctl_checks_both_certificates(port, cluster, certificates):
    assert re.search("warning: the certificate of operator eve.* expires in 9d",
                     certificates["soon"].ctl(f"--node bj1 {WRITE}").stderr)
    assert certificates["good"].ctl(f"--node bj1 {WRITE}").stderr == ""
    for certificate, options, reason in (("good", "", "certificate is not a node's"),
                                         ("expired-bj1", "", "expired"),
                                         ("foreign", "", "unable to get local issuer"),
                                         ("bj1", "-tls1_2", OLD_TLS)):
        with port.other_server(certificate, f"-Verify 1 {options}") as server:
            done = cluster.ctl(f"--node {server} status", code=None)
        assert done.returncode in (30, 31) and re.search(reason, done.stdout + done.stderr)


@pytest.mark.seconds(70)
def test_a_node_refuses_each_wrong_connection(cluster, lab, build):
    lab.build = build.asan  # at both sizes
    bj1, sh1, sz1 = start_one_shard(cluster, "alice")
    certificates = Certificates(cluster)
    port = Port(cluster, certificates)

    wrong_handshakes_are_refused(port)
    tls_is_talked_into_nothing(port, lab)
    half_open_connections_keep_nobody_out(port, cluster)
    no_node_starts_with_wrong_files(bj1, lab, certificates)
    a_node_reloads_only_a_right_certificate(port, cluster, bj1, certificates)
    old_connections_end(port, bj1, certificates)
    clusterctl_checks_both_certificates(port, cluster, certificates)
    the_log_says_who_did_it(cluster, bj1, certificates["good"], certificates["mx1"])
    a_feed_stays_connected_through_reloads(bj1, certificates["mx1"])

    port.serves()
    eventually(lambda: all_voters_follow(cluster))
    assert [node.stop() for node in (bj1, sh1, sz1)] == [0, 0, 0]
