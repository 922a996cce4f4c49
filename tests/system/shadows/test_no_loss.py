"""Aliases of users, a filter by pipe and a replay that bounces lose no accepted mail in a fire."""
import smtplib
import socket
import socketserver
import threading
import time

import pytest

from lib import shadows
from lib.lab import run
from lib.shadows import ANNA, BORIS, CHEN, LATER
from lib.wait import TIMEOUT_SECONDS, eventually

DANA, ERIK = "dana@shanghai.test", "erik@shanghai.test"
pytestmark = pytest.mark.root


def send(ledger, port, to, owner):
    """Returns the ID of a message for the address `to`, which belongs in the INBOX of `owner`."""
    id, text = ledger.compose(owner, 1000)
    with smtplib.SMTP("127.0.0.1", port, "client.test", TIMEOUT_SECONDS) as smtp:
        smtp.sendmail("sender@ledger.test", to, text)
    return id


@pytest.mark.seconds(80)
def test_mail_that_a_user_of_the_survivor_has_passed_on(sites, beijing, shanghai, cluster, lab,
                                                        ledger, full):
    """local(8) delivers to Anna itself for Chen. For Dana it forwards under a new queue ID.

    The fire comes between Erik's own mailbox and Anna's, so that no note has her address.
    """
    never_greets = socket.create_server(("127.0.0.1", lab.port()))
    lab.cleanups.append(never_greets.close)
    beijing.postfix.settings["mailbox_transport_maps"] = (
        f"inline:{{slow=lmtp:inet:127.0.0.1:{never_greets.getsockname()[1]}}}")
    for site in sites:
        erik = f"{ERIK}, slow@beijing.test, {ANNA}" if site is beijing else f"{ERIK}, {ANNA}"
        site.postfix.services.append("local unix - n n - - local")
        site.postfix.settings |= {
            "mydestination": "beijing.test, shanghai.test", "local_recipient_maps": "",
            "mailbox_transport": "$default_transport",
            "alias_maps": f"inline:{{chen={ANNA}, {{dana={DANA}, boris@elsewhere.test}}, "
                          f"{{erik={erik}}}}}",
            "virtual_alias_maps": f"inline:{{boris@elsewhere.test={BORIS}}}"}
    shadows.start(sites, ledger, full, ANNA, BORIS, CHEN, DANA, ERIK)
    copy_again = [shadows.stop_copying(user, to=shanghai) for user in (ANNA, BORIS)]
    for site in sites:
        ledger.client(ANNA).accepted.add(send(ledger, site.smtp_port, CHEN, ANNA))
        ledger.client(BORIS).accepted.add(send(ledger, site.smtp_port, DANA, BORIS))
    eventually(lambda: ledger.lost(beijing), equals=[])
    cut_off = send(ledger, beijing.smtp_port, ERIK, ERIK)
    eventually(lambda: cut_off in ledger.client(ERIK).reads(at=shanghai))
    assert cut_off not in ledger.client(ANNA).reads(at=beijing)
    ledger.client(ANNA).accepted.add(cut_off)
    delivered = time.time()
    eventually(lambda: cluster.reported_up_to("beijing") > delivered)  # the notes have travelled

    beijing.burn()
    for each in copy_again:
        each()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=120)


def with_pipe_filter(site, lab):
    """Returns a port whose mail passes pipe(8) and sendmail, as it does for SpamAssassin.

    postdrop takes no private configuration from a user, so a thread of the test runs sendmail.
    """
    class Session(socketserver.StreamRequestHandler):
        def handle(self):
            sender, *to = self.rfile.readline().decode().split()
            run("/usr/sbin/sendmail", "-C", site.postfix.config_dir, "-oi", "-f", sender, *to,
                input=self.rfile.read().decode())

    port, server = lab.port(), socketserver.ThreadingTCPServer(("127.0.0.1", lab.port()), Session)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.cleanups += [server.shutdown, server.server_close]
    script = lab.dir / f"scan-{site.name}"
    script.write_text("#!/usr/bin/python3\nimport socket, sys\n"
                      f"s = socket.create_connection({server.server_address})\n"
                      "s.sendall(' '.join(sys.argv[1:]).encode() + b'\\n')\n"
                      "s.sendall(sys.stdin.buffer.read())\ns.shutdown(1)\ns.recv(1)\n")
    script.chmod(0o755)
    site.postfix.choose_version = lambda: None  # the programs of Debian 13 come without Python
    site.postfix.services += [
        f"127.0.0.1:{port} inet n - n - 10 smtpd -o content_filter=scan "
        "-o receive_override_options=no_address_mappings",
        f"scan unix - n n - - pipe user=nobody argv={script} ${{sender}} ${{recipient}}"]
    return port


@pytest.mark.seconds(80)
def test_mail_for_a_namesake_at_a_foreign_domain(sites, beijing, shanghai, cluster, lab, ledger,
                                                 full):
    """Users have no domain. Anna's mail also goes to anna@later.test, which defers it."""
    filters, change = {site: with_pipe_filter(site, lab) for site in sites}, cluster.change
    cluster.change = lambda line, confirm: change(
        "config set users.shard 'queue/*=home anna=mail-beijing *=mail-shanghai'"
        if "users.shard" in line else line, confirm)
    sites.home_of = lambda user: beijing if user == "anna" else shanghai
    for site in sites:
        site.dovecot.version = "2.3"
        site.dovecot.config.append("auth_username_format = %Ln")
        site.postfix.settings["virtual_alias_maps"] = (
            f"inline:{{ {{{ANNA} = {ANNA}, anna@later.test}} }}")
    outside = shadows.start(sites, ledger, full, "anna", "chen")
    send(ledger, filters[shanghai], LATER, LATER)  # pipe(8) logs "sent" for that domain
    ledger.client("anna").accepted.add(send(ledger, filters[beijing], ANNA, ANNA))
    eventually(lambda: ledger.lost(beijing), equals=[])
    delivered = time.time()
    sites.wait_until_equal("anna")
    # Otherwise the first pass through the filter is replayed, which would hide the loss.
    eventually(lambda: cluster.reported_up_to("beijing") > delivered + 3)

    beijing.burn()
    outside.opens()
    eventually(lambda: any("<anna@later.test>" in line for each in list(outside.arrivals)
                           for line in each.rcpts), seconds=120)


def with_quota(dovecot):
    return {"2.3": "mail_plugins = quota\nplugin {\n  quota = count:User quota\n"
                   "  quota_vsizes = yes\n  quota_rule = *:storage=1M\n  quota_grace = 0\n}",
            "2.4": "mail_plugins {\n  quota = yes\n}\nquota_storage_grace = 0\n"
                   'quota "User quota" {\n  quota_storage_size = 1M\n}'}[dovecot.version]


@pytest.mark.seconds(120)
def test_the_original_of_a_replay_that_bounces(sites, beijing, shanghai, ledger, full):
    """The copy still has a large message that Anna has deleted, so the replay finds no room."""
    outside = shadows.start(sites, ledger, full, ANNA, dovecot=with_quota)
    anna = ledger.client(ANNA)
    old = anna.appends(at=beijing, size=700_000)
    sites.wait_until_read_back(ANNA)
    copy_again = shadows.stop_copying(ANNA, to=shanghai)
    anna.deletes(old, at=beijing)
    anna.gets_mail(at=beijing, size=600_000)
    eventually(lambda: ledger.lost(beijing), equals=[])

    beijing.burn()
    copy_again()
    eventually(lambda: [each for each in outside.arrivals if b"Undelivered Mail" in each.text],
               seconds=120)
    beijing.come_back()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=120)
