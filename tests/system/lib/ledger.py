"""What real SMTP, IMAP and POP3 clients were told. Tests judge by it, not by the product's report.

    anna = ledger.client("anna@beijing.test")
    anna.gets_mail(at=beijing, count=10)    # the ledger notes each 250
    anna.reads(at=beijing)                  # it notes which message each UID names
    assert ledger.lost(shanghai) == []      # it logs in there, and reads all mail

`at` is a Site. The ledger knows a message by its Message-ID, and ignores mail that it has not sent.
A refusal or a broken connection raises OSError.
The message of such an attempt may exist or not, but never twice. Threads may share a ledger.

Mail for an alias ends in several places: mailboxes, foreign hosts and pipes.

    with ledger.sending("info@beijing.test", [Mailbox(anna), Pipe(tickets)]) as text:
        smtp.sendmail(sender, "info@beijing.test", text)
    assert ledger.missing(shanghai) == ledger.surplus(shanghai) == []
"""
import contextlib
import hashlib
import imaplib
import itertools
import poplib
import random
import re
import time
from collections import Counter
from email.utils import formatdate

from lib.clients import Imap, Lmtp, Pop3, Smtp
from lib.dovecot import PASSWORD
from lib.places import Mailbox, Pipe
from lib.wait import DEADLINE_SECONDS, PAUSE_SECONDS_MAX

MESSAGE_ID = re.compile(rb"Message-ID: <(\d+@ledger\.test)>")
FOLDER_IS_GONE = re.compile(r"\[NONEXISTENT]|Mailbox (doesn't exist|was deleted)|is inconsistent"
                            r"|LOGOUT => socket error")  # imaplib ignores the BYE with the cause
LIST_REPLY = re.compile(r'\(.*?\) "." "?(.*?)"?')
REJOIN = "mailquorum-work-rejoin"  # stranded mail passes through this folder on its way home
OF_OTHERS = ("Shared/", "Public/")  # folders that the user sees, and does not own


class Ledger:
    def __init__(self):
        self._clients = {}
        self._serials = itertools.count(1)
        self._digests = {}
        self.foreign_hosts = []  # each Outside adds itself
        self._sent = set()  # the ids of sending()
        self._owed = set()  # (place, id) after a 250
        self._allowed = {}  # for each attempt: how often (place, id) may exist

    def client(self, user):
        return self._clients.setdefault(user, Client(self, user))

    def forget(self, user):
        """For an account that can no longer log in. Returns its client."""
        return self._clients.pop(user)

    def admit(self, client):
        """The account of this client can log in again, perhaps under another name."""
        self._clients[client.user] = client

    def lost(self, at):
        """Returns (user, id) of accepted mail that no folder has unchanged, and no user deleted."""
        return self._judge(lambda client: client.accepted - client.deleting - set(client.reads(at)))

    def destroyed(self, at):
        """As lost(), but mail that the store keeps after its deletion still counts."""
        def find(client):
            present = set(client.reads(at))  # first, because mail goes from here to there
            kept = {self.identify(re.sub(rb"\r?\n", b"\r\n", file.read_bytes()))
                    for file in at.dovecot.kept_files(client.user)}
            return client.accepted - client.deleting - present - kept
        return self._judge(find)

    def doubled(self, at):
        """Returns (user, id) of mail that is there twice, in any folders.

        IMAP reads one folder after the other, and so may meet a message before and after its move
        from REJOIN. If the user has that folder, a double counts when it is still there much later.
        """
        def find(client):
            deadline = time.monotonic() + DEADLINE_SECONDS
            while True:
                folders = client.reads_by_folder(at)
                counts = Counter(id for ids in folders.values() for id in ids)
                twice = [id for id, n in counts.items() if n > 1]
                if not (twice and any(REJOIN in name for name in folders)
                        and time.monotonic() < deadline):
                    return twice
                time.sleep(PAUSE_SECONDS_MAX)
        return self._judge(find)

    def undeleted(self, at):
        """Returns (user, id) of mail that is there, although its deletion was confirmed."""
        return self._judge(lambda client: client.deleted & {
            id for ids in client.reads_by_folder(at).values() for id in ids})

    def renumbered(self):
        """Returns (user, id) of mail that had two UIDs in one folder, or two POP3 UIDLs."""
        def find(client):
            counts = Counter((id, place) for place, _, id in set(client.numbers))
            return {id for (id, place), n in counts.items()
                    if n > self._allowed.get((Mailbox(client, place), id), 1)}
        return self._judge(find)

    def reused_numbers(self):
        """Returns (user, (folder, number)) of each UID or UIDL that has named two messages."""
        def find(client):
            counts = Counter((place, number) for place, number, _ in set(client.numbers))
            return [key for key, n in counts.items() if n > 1]
        return self._judge(find)

    @contextlib.contextmanager
    def sending(self, address, places, size=1000, times_max=1):
        """Gives a new text. If the block ends without an error, each place must get it."""
        id, text = self.compose(address, size)
        self._sent.add(id)
        self._allowed |= {(place, id): times_max for place in places}
        yield text
        self._owed |= {(place, id) for place in places}
        for place in places:
            if isinstance(place, Mailbox):
                place.client.accepted.add(id)

    def may_double(self, ids):
        """Each place of this mail of sending() may get it twice."""
        self._allowed |= {key: max(2, n) for key, n in dict(self._allowed).items() if key[1] in ids}

    def missing(self, at):
        """Returns (place, id) of each accepted recipient of sending() that has not arrived."""
        assert self._owed, "The ledger has no mail to judge by."
        return _named(set(self._owed) - set(self._arrivals(at)))

    def surplus(self, at):
        """Returns (place, id) of mail of sending() that is too often in a place, or in a wrong one.

        A damaged copy counts, and so does a bounce that quotes the message.
        """
        return _named(key for key, n in self._arrivals(at).items()
                      if key[1] in self._sent and n > self._allowed.get(key, 0))

    def _arrivals(self, at):
        places = {place for place, _ in set(self._allowed)}
        texts = [each for host in self.foreign_hosts for each in host.deliveries()]
        texts += [(place, text) for place in places if isinstance(place, Pipe)
                  for text in place.texts()]
        found = Counter((place if self.identify(text) else f"{place} (changed)", match[1].decode())
                        for place, text in texts if (match := MESSAGE_ID.search(text)))
        for client in list(self._clients.values()):
            for folder, ids in client.reads_by_folder(at).items():
                place = Mailbox(client, folder)
                if place in places or not folder.startswith(OF_OTHERS):
                    found.update((place, id) for id in ids
                                 if REJOIN not in folder or id not in client.accepted)
            found.update((f"{Mailbox(client, folder)} (changed)", id)
                         for folder, id in set(client.damaged))
        return found

    def _judge(self, find):
        clients = list(self._clients.values())
        assert any(client.accepted for client in clients), "The ledger has no mail to judge by."
        return sorted((client.user, item) for client in clients for item in find(client))

    def compose(self, user, size):
        id = f"{next(self._serials)}@ledger.test"
        body = random.Random(id).randbytes(size // 2).hex("\n", 36).replace("\n", "\r\n")
        # Postfix would add a missing Date behind these headers, and so change the digest.
        text = (f"Message-ID: <{id}>\r\nFrom: sender@ledger.test\r\nTo: {user}\r\n"
                f"Date: {formatdate()}\r\nSubject: {id}\r\n\r\n.a dot\r\n{body}\r\n").encode()
        self._digests[id] = hashlib.sha256(text).digest()
        return id, text

    def identify(self, text):
        """Returns the id of an unchanged message, or None. Servers add headers only in front."""
        if match := MESSAGE_ID.search(text):
            id = match[1].decode()
            if self._digests.get(id) == hashlib.sha256(text[match.start():]).digest():
                return id
        return None


class Client:
    """One user. Each step uses a new connection, and returns the ids of its messages."""

    def __init__(self, ledger, user):
        self.ledger, self.user = ledger, user
        self.accepted = set()
        self.deleting = set()  # the client has asked for the deletion
        self.deleted = set()  # the server has confirmed it
        self.damaged = set()  # (folder, id) of each changed text that the client has read
        self.numbers = set()  # (folder, (UIDVALIDITY, UID), id), or ("POP3", UIDL, id)

    def gets_mail(self, at, count=1, size=1000):
        """Postfix delivers later. Let a user without an INBOX append first.

        Dovecot may double a message if two of its processes make the same mdbox INBOX at once.
        """
        with Smtp("127.0.0.1", at.smtp_port) as smtp:
            return self._submit(count, size,
                                lambda text: smtp.sendmail("sender@ledger.test", self.user, text))

    def gets_mail_by_lmtp(self, at, count=1, size=1000):
        with Lmtp(at.dovecot.address, at.dovecot.lmtp_port) as lmtp:
            return self._submit(count, size,
                                lambda text: lmtp.sendmail("sender@ledger.test", self.user, text))

    def gets_files(self, at, count=1, directory=""):
        """This is the fastest way to much mail. It needs a Maildir, and no running Dovecot."""
        return self._submit(count, 10, lambda text: at.dovecot.write_file(
            self.user, directory, text.replace(b"\r\n", b"\n")))

    def appends(self, at, count=1, size=1000, folder="INBOX"):
        with self.imap(at) as imap:
            return self.appends_in(imap, count, size, folder)

    def appends_in(self, imap, count=1, size=1000, folder="INBOX"):
        return self._submit(count, size,
                            lambda text: _ok(imap.append(f'"{folder}"', None, None, text)))

    def _submit(self, count, size, send):
        ids = []
        for _ in range(count):
            id, text = self.ledger.compose(self.user, size)
            send(text)
            self.accepted.add(id)
            ids.append(id)
        return ids

    def logs_in(self, at):
        with contextlib.suppress(OSError), self.imap(at):
            return True
        return False

    def reads(self, at):
        """Mail in REJOIN has not come home yet. It is not copied, and may be deleted there."""
        return [id for folder, ids in self.reads_by_folder(at).items() if REJOIN not in folder
                for id in ids]

    def reads_by_folder(self, at):
        """Reads all folders by IMAP, and changes no flag."""
        def folders(imap):
            return [LIST_REPLY.fullmatch(line.decode())[1]
                    for line in _ok(imap.list()) if rb"\Noselect" not in line]

        while True:
            listed = None
            try:
                with self.imap(at) as imap:
                    listed = folders(imap)
                    return {folder: self.reads_in(imap, folder) for folder in listed}
            except OSError as error:  # the feed deletes a folder, perhaps the selected one
                if listed is None or not FOLDER_IS_GONE.search(str(error)):
                    raise
                with self.imap(at) as imap:
                    if folders(imap) == listed:
                        raise

    def reads_in(self, imap, folder="INBOX"):
        return [id for id, _ in self._read(imap, folder)]

    def deletes(self, ids, at, folder="INBOX"):
        with self.imap(at) as imap:
            found = [(id, uid) for id, uid in self._read(imap, folder, readonly=False) if id in ids]
            assert {id for id, _ in found} == set(ids), f"{folder} lacks some of {ids}."
            uids = ",".join(uid for _, uid in found)
            self.deleting.update(ids)
            _ok(imap.uid("STORE", uids, "+FLAGS", r"(\Deleted)"))
            _ok(imap.uid("EXPUNGE", uids))
            self.deleted.update(ids)

    def moves(self, ids, to, at, folder="INBOX"):
        with self.imap(at) as imap:
            uids = [uid for id, uid in self._read(imap, folder, readonly=False) if id in ids]
            imap.create(f'"{to}"')  # it may exist
            _ok(imap.uid("MOVE", ",".join(uids), f'"{to}"'))

    def _read(self, imap, folder, readonly=True):
        """Selects the folder, and returns (id, UID) of its messages."""
        _ok(imap.select(f'"{folder}"', readonly))
        uidvalidity = int(imap.response("UIDVALIDITY")[1][0])
        found = []
        for part in _ok(imap.uid("FETCH", "1:*", "(BODY.PEEK[])")):
            if isinstance(part, tuple) and (id := self.ledger.identify(part[1])):
                uid = re.search(r"UID (\d+)", part[0].decode())[1]
                self.numbers.add((folder, (uidvalidity, int(uid)), id))
                found.append((id, uid))
            elif isinstance(part, tuple) and (match := MESSAGE_ID.search(part[1])):
                self.damaged.add((folder, match[1].decode()))
        return found

    def pops(self, at, delete=False):
        """Fetches the INBOX by POP3. Dovecot marks this mail as seen."""
        with self.pop3(at) as pop3:
            ids = []
            for number, uidl in (line.decode().split() for line in pop3.uidl()[1]):
                if id := self.ledger.identify(b"\r\n".join([*pop3.retr(number)[1], b""])):
                    self.numbers.add(("POP3", uidl, id))
                    ids.append(id)
                    if delete:
                        self.deleting.add(id)
                        pop3.dele(number)
            pop3.quit()
            self.deleted.update(ids if delete else ())
            return ids

    @contextlib.contextmanager
    def imap(self, at):
        """Gives an imaplib session that is logged in."""
        try:
            with Imap(at.dovecot.address, at.imap_port) as imap:
                imap.login(self.user, PASSWORD)
                yield imap
        except imaplib.IMAP4.error as error:
            raise OSError(f"IMAP of {self.user}: {error}") from error

    @contextlib.contextmanager
    def pop3(self, at):
        """Gives a poplib session that is logged in."""
        try:
            with contextlib.closing(Pop3(at.dovecot.address, at.pop3_port)) as pop3:
                pop3.user(self.user)
                pop3.pass_(PASSWORD)
                yield pop3
        except poplib.error_proto as error:
            raise OSError(f"POP3 of {self.user}: {error}") from error


def _named(arrivals):
    return sorted((str(place), id) for place, id in arrivals)


def _ok(reply):
    status, data = reply
    if status != "OK":
        raise imaplib.IMAP4.error(f"{status} {data}")
    return data
