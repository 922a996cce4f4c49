"""The fixtures themselves: a burnt machine is silent, and the ledger sees each wrong delivery."""
import socket
from types import SimpleNamespace

import pytest

from lib.clients import Smtp
from lib.dovecot import Dovecot
from lib.places import Foreign, Mailbox, Pipe
from lib.shadows import ANNA, BORIS, REMOTE, Outside

pytestmark = [pytest.mark.root, pytest.mark.seconds(5)]


def test_a_burnt_machine_sends_nothing_until_it_starts(lab):
    burnt, living = Dovecot(lab, "burnt"), Dovecot(lab, "living")
    for dovecot in (burnt, living):
        dovecot.start(ANNA)
    with (socket.create_connection((burnt.address, burnt.imap_port)) as old,
          socket.create_connection((living.address, living.imap_port)) as other):
        while b"ready" not in old.recv(1000):
            pass
        lab.burn([burnt])
        old.settimeout(1)
        old.sendall(b"a NOOP\r\n")
        with pytest.raises(TimeoutError):
            old.recv(1)
        with pytest.raises(TimeoutError):
            socket.create_connection((burnt.address, burnt.imap_port), 1)
        other.sendall(b"a LOGOUT\r\n")
        assert b"a OK" in other.makefile("rb").read()

        burnt.start()
        old.settimeout(60)
        with pytest.raises(ConnectionResetError):
            old.recv(1)


def test_the_ledger_names_what_is_missing_and_what_is_too_much(lab, ledger):
    def save(user, text):
        with ledger.client(user).imap(site) as imap:
            imap.append("INBOX", None, None, text)

    def send(address, text):
        with Smtp(*outside.server_address) as smtp:
            smtp.sendmail("", address, text)

    def places(rows):
        return [place for place, _ in rows]

    dovecot, outside, pipe = Dovecot(lab, "mx"), Outside(lab, ledger), Pipe(lab.dir)
    dovecot.start(ANNA, BORIS)
    site = SimpleNamespace(dovecot=dovecot, imap_port=dovecot.imap_port)
    owed = [Mailbox(ledger.client(ANNA)), Foreign(outside, REMOTE), pipe]
    with ledger.sending("info@beijing.test", owed) as text:
        assert places(ledger.surplus(site)) == []
    assert places(ledger.missing(site)) == sorted(map(str, owed))

    save(ANNA, text)
    send(REMOTE, text)
    (lab.dir / "1.mail").write_bytes(text.replace(b"\r\n", b"\n"))
    assert ledger.missing(site) == ledger.surplus(site) == []

    save(ANNA, text)
    save(ANNA, text[:-100])
    save(BORIS, text)
    send("sender@ledger.test", b"Subject: a bounce\r\n\r\n" + text + b"--end\r\n")
    with ledger.sending("nobody@beijing.test", []) as refused:
        send("stranger@remote.test", refused)
    assert places(ledger.surplus(site)) == [
        f"INBOX of {ANNA}", f"INBOX of {ANNA} (changed)", f"INBOX of {BORIS}",
        "foreign sender@ledger.test (changed)", "foreign stranger@remote.test"]
