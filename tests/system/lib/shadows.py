"""Two sites with shadows, the mail servers of the rest of the world, and clients that send a lot.

Mail for REMOTE goes out at once. Mail for LATER gets a 451 until outside.opens().
"""
import contextlib
import random
import re
import smtplib
import socketserver
import threading
import time
from collections import Counter, namedtuple

from lib.clients import Smtp
from lib.places import Foreign
from lib.routing import with_many_logins
from lib.wait import eventually

ANNA, BORIS, CHEN = "anna@beijing.test", "boris@beijing.test", "chen@shanghai.test"
REMOTE, LATER = "far@remote.test", "slow@later.test"
Arrival = namedtuple("Arrival", "time mail rcpts text")


class Outside(socketserver.ThreadingTCPServer):
    """An SMTP server with a ledger of its own. `accepted` has what our Postfixes owe it."""
    daemon_threads, request_queue_size = True, 100

    def __init__(self, lab, ledger):
        super().__init__(("127.0.0.1", lab.port()), _Session)
        self.ledger, self.accepted, self.arrivals, self.is_open = ledger, set(), [], False
        ledger.foreign_hosts.append(self)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.cleanups += [self.shutdown, self.server_close]

    def opens(self):
        self.is_open = True

    def gets_mail(self, address, at, count=1, size=1000):
        ids = []
        with Smtp("127.0.0.1", at.smtp_port) as smtp:
            for _ in range(count):
                id, text = self.ledger.compose(address, size)
                smtp.sendmail("sender@ledger.test", address, text)
                self.accepted.add(id)
                ids.append(id)
        return ids

    def deliveries(self):
        """Returns (place, text) for each recipient of each arrival."""
        return [(Foreign(self, re.search("<(.*?)>", line)[1]), each.text)
                for each in list(self.arrivals) for line in each.rcpts]

    def counts(self):
        return Counter(self.ledger.identify(each.text) for each in list(self.arrivals))

    def lost(self):
        return sorted(self.accepted - set(self.counts()))

    def doubled(self):
        return sorted(id for id, n in self.counts().items() if id and n > 1)

    def handle_error(self, request, address):
        """A Postfix has burnt in the middle of a session."""


class _Session(socketserver.StreamRequestHandler):
    def handle(self):
        mail, rcpts, answer = "", [], "220 outside.test"
        while self.wfile.write(f"{answer}\r\n".encode()) and (line := self.rfile.readline()):
            line, answer = line.decode().strip(), "250 ok"
            verb = line[:4].upper()
            if verb == "EHLO":
                answer = "250-outside.test\r\n250-DSN\r\n250-8BITMIME\r\n250 SMTPUTF8"
            elif verb == "MAIL":
                mail, rcpts = line, []
            elif verb == "RCPT" and "@later.test" in line and not self.server.is_open:
                answer = "451 later"
            elif verb == "RCPT":
                rcpts.append(line)
            elif verb == "DATA":
                self.wfile.write(b"354 go on\r\n")
                self.server.arrivals.append(Arrival(time.time(), mail, rcpts, self.read_text()))
            elif verb == "QUIT":
                answer = "221 bye"

    def read_text(self):
        lines = []
        while (line := self.rfile.readline()) != b".\r\n":
            if not line:
                raise EOFError
            lines.append(line.removeprefix(b"."))
        return b"".join(lines)


def start(sites, ledger, full, *users, shadow="require", mode="auto", **more):
    """Returns the Outside, when each user has a message in both stores, and all is protected."""
    lab, users = sites.cluster.lab, users or (ANNA, BORIS, CHEN)
    outside = Outside(lab, ledger)
    way = f"smtp:[127.0.0.1]:{outside.server_address[1]}"
    for site in sites:
        site.postfix.choose_version()
        site.postfix.settings |= {
            "transport_maps": f"inline:{{remote.test={way}, later.test={way}, ledger.test={way}}}",
            "lmtp_destination_recipient_limit": 1, "lmtp_destination_concurrency_limit": 2}
        site.dovecot.config.append(with_many_logins)
    sites.start(*users, postfix=True, shadow=shadow, mode=mode, delay_ms=15, **more)
    for site in sites:
        eventually(lambda: sites.cluster.ctl(f"queue assign {site.feed.name} mail-{site.name}"))
    for user in users:
        ledger.client(user).appends(at=sites.home_of(user))
    sites.wait_until_equal(*users)
    wait_until_protected(sites.cluster, "promised" if shadow == "require" else "so_far")
    if mode == "auto":
        eventually(sites.stage, equals="armed")
    return outside


def wait_until_protected(cluster, state="promised"):
    __tracebackhide__ = True
    eventually(lambda: cluster.ask("status")["accepted_mail"]["state"], equals=state)


def said_by(site):
    """Returns what the feed says of its shadows."""
    return site.cluster.ask(f"feed show {site.feed.name}")["feeds"][0]["shadows"]


def spool_of(site):
    return site.feed.settings["feed.state_directory"] / "shadows"


def stop_copying(user, to):
    """Only the copy of this user fails from now on. Returns the function that ends that."""
    home = to.dovecot.home(user)
    home.chmod(0)
    return lambda: home.chmod(0o700)


def wait_until_replayed(site):
    """Afterwards nothing more arrives, so a message that is not doubled now never will be."""
    __tracebackhide__ = True
    eventually(lambda: site.feed.events("replay.ordered"), seconds=120)
    eventually(lambda: "FAILED_OVER" in site.cluster.findings() or
               site.cluster.ask("status")["failover"] != "auto", seconds=120)
    eventually(lambda: said_by(site)["replays_left"], equals=0, seconds=600)
    eventually(site.postfix.queue, equals=[], seconds=600)


@contextlib.contextmanager
def senders(sites, ledger, outside, clients=8, pause_seconds=0.0):
    """Half of the clients send at each site. Gives the list of (time, site, id) of each 250."""
    accepted, ends = [], threading.Event()

    def send(site, draw):
        while not ends.wait(pause_seconds):
            to = draw.choice((ANNA, BORIS, CHEN, REMOTE, LATER))
            try:
                [id] = (outside.gets_mail(to, at=site) if to in (REMOTE, LATER)
                        else ledger.client(to).gets_mail(at=site))
                accepted.append((time.time(), site, id))
            except OSError:
                ends.wait(0.2)

    threads = [threading.Thread(target=send, args=(list(sites)[n % 2], random.Random(n)))
               for n in range(clients)]
    for thread in threads:
        thread.start()
    try:
        yield accepted
    finally:
        ends.set()
        for thread in threads:
            thread.join()


def answer_to(send):
    """Returns the code that a client gets."""
    try:
        send()
    except smtplib.SMTPRecipientsRefused as error:
        return next(iter(error.recipients.values()))[0]
    except smtplib.SMTPResponseException as error:
        return error.smtp_code
    return 250
