"""Starts the ordinary site, and does what its people do. The ledger learns of each message."""
import contextlib
import functools
import itertools
from collections import Counter
from collections.abc import Iterable, Iterator

from lib import routing, shadows
from lib.clients import Imap, Smtp
from lib.dovecot import PASSWORD
from lib.lab import run
from lib.ledger import Ledger
from lib.ordinary import dovecot, postfix, traits
from lib.ordinary.accounts import Accounts
from lib.ordinary.traits import (ANNA, AWAY, BORIS, CHEN, DISABLED, FORWARDS, FULL, LEAVER, MASTER,
                                 MASTER_PASSWORD, POSTMASTER)
from lib.places import Foreign, Mailbox, Pipe
from lib.shadows import REMOTE, answer_to
from lib.sites import Site, Sites
from lib.wait import eventually

SENDER, PRIVATE, PARTNER = "sender@ledger.test", "dave@remote.test", "partner@remote.test"
SCRIPTS = {
    "vacation": (AWAY, 'require "vacation";\nvacation :days 7 :subject "Away" "Back on Monday";\n'),
    "redirect": (FORWARDS, f'require "copy";\nredirect :copy "{PRIVATE}";\n'),
    "plus_addressing": (BORIS, 'require ["fileinto", "subaddress", "envelope", "mailbox"];\n'
                        'if envelope :detail "to" "lists" { fileinto :create "Lists"; }\n')}
FULL_QUOTA_BYTES = 10_000


class Ordinary:
    def __init__(self, sites: Sites, ledger: Ledger, full: bool) -> None:
        self.sites, self.ledger, self.full = sites, ledger, full
        self.lab = sites.cluster.lab
        self.accounts = Accounts(self.lab.dir / "accounts.db")
        self.tickets = Pipe(self.lab.dir / "tickets")
        self.traits: set[str] = set()
        self.users: list[str] = []
        self._survivor: Site | None = None
        self._senders = (f"friend{n}@ledger.test" for n in itertools.count())
        self._answers_max: dict[str, int] = {}  # for each sender who must learn of the vacation

    def start(self, **switches: bool) -> None:
        """Returns when all mail is protected. A switch is the name of a trait."""
        self.traits = on = traits.draw(self.lab.random, switches, self.full)
        print("The site has:", *sorted(on), "\nIt lacks:", *sorted(traits.WORKING.keys() - on))
        self.users = [ANNA, BORIS, CHEN, *(user for trait, user in traits.USER_OF_TRAIT.items()
                                           if trait in on)]
        aliases = {"info@beijing.test": [ANNA, CHEN, PARTNER],
                   f"@{postfix.CATCH_ALL_DOMAIN}": [BORIS]} if "aliases" in on else {}
        etc_aliases = {"root": ANNA} if "cron" in on else {}
        if "etc_aliases" in on:
            etc_aliases["support"] = f"{BORIS}, {PARTNER}, {self.tickets.command()}"
        for user in self.users:
            self.accounts.add(user)
        for source, destinations in aliases.items():
            self.accounts.add_alias(source, destinations)
        for site in self.sites:
            dovecot.configure(site.dovecot, on, self.accounts.file,
                              site.postfix.dir / "queue/private", site.smtp_port)
            postfix.configure(site, on, self.accounts.file, self.users, aliases, etc_aliases)
            if "sql" in on:
                del site.feed.settings["dovecot.users_file"]
                site.feed.settings["dovecot.iterate"] = "yes"
            if "public_folder" in on and "unnamed_public_folder" not in on:
                site.feed.settings["copy.namespaces"] = f"Public/={POSTMASTER}"
        if "public_folder" in on:
            dovecot.make_public_folder(self.sites.beijing.dovecot, "Team")
        if "disabled_account" in on:
            self.accounts.add(DISABLED)
            self.accounts.disable(DISABLED)
            self.sites.beijing.dovecot.write_file(DISABLED, "", b"Subject: old\n\n")
        self.outside = shadows.start(self.sites, self.ledger, self.full, *self.users)
        self._settle_in()

    def _settle_in(self) -> None:
        home = self.sites.beijing.dovecot
        for trait, (user, script) in SCRIPTS.items():
            if trait in self.traits:
                home.adm(f"sieve put -u {user} -a main", input=script)
                self.ledger.client(user).appends(at=self.sites.beijing)
                eventually(lambda: "main ACTIVE" in self.sites.shanghai.dovecot.adm(
                    f"sieve list -u {user}"))
        if "shared_folder" in self.traits:
            home.adm(f"mailbox create -u {ANNA} Team")
            home.adm(f"acl set -u {ANNA} Team user={self._guest()} lookup read write insert")
        if "quota" in self.traits:
            self.accounts.change("UPDATE mailbox SET quota = ? WHERE email = ?",
                                 FULL_QUOTA_BYTES, FULL)
            for site in self.sites:
                site.dovecot.set_userdb_fields(FULL, "userdb_{}={}{}".format(
                    *dovecot.quota_field(site.dovecot), FULL_QUOTA_BYTES))
        self.sites.wait_until_equal(*self.users)
        if "leaver" in self.traits:
            self.accounts.disable(LEAVER)
            self.users.remove(LEAVER)
            self.ledger.forget(LEAVER)

    # ---- what people do

    def day(self, at: Site) -> None:
        self.mail_arrives(at)
        self.people_work(at)

    def mail_arrives(self, at: Site, during_failover: bool = False) -> None:
        """This Postfix accepts one message for each kind of recipient, and by each way in."""
        def times_max(address: str) -> int:
            """The survivor replays each queue file that it has handed on during the failover.

            For a minute it also replays the new mail for /etc/aliases of a host that has returned.
            """
            if "handed_on_once" in self.traits:
                return 1
            is_local = address in (self._local("root", at), self._local("support", at))
            if during_failover:
                return 1 + is_local + ("content_filter" in self.traits)
            return 1 + (is_local and self._survivor not in (None, at))

        self._survivor = at if during_failover else self._survivor
        for address, places in self.routes(at).items():
            self.sends(address, places, at, times_max=times_max(address))
        if "vacation" in self.traits:
            sender = SENDER if "vacation_memory" in self.traits else next(self._senders)
            self.sends(AWAY, [self.inbox(AWAY)], at, sender, times_max=times_max(AWAY))
            self._answers_max[sender] = times_max(sender)  # the answer passes the filter, too
        if "cron" in self.traits:
            root = self._local("root", at)
            with self.ledger.sending(root, [self.inbox(ANNA)], times_max=times_max(root)) as text:
                run("/usr/sbin/sendmail", "-C", at.postfix.config_dir, "-i", "-f", SENDER, root,
                    input=text.decode().replace("\r\n", "\n"))
                eventually(lambda: list((at.postfix.dir / "queue/maildrop").iterdir()), equals=[])

    def people_work(self, at: Site) -> None:
        """They use what needs a login, and try what the site must refuse."""
        self._appends(ANNA, "INBOX", [self.inbox(ANNA)], at)
        if "submission" in self.traits:
            for user, to in ((ANNA, CHEN), (CHEN, ANNA)):
                self.submits(user, to, at)
        if "shared_folder" in self.traits:
            guest, folder = self._guest(), f"Shared/{ANNA}/Team"
            self._appends(guest, folder, [self.inbox(ANNA, "Team")], at)
            self._appends(ANNA, "Team", [self.inbox(ANNA, "Team")], at)
        if "public_folder" in self.traits:
            self._appends(ANNA, "Public/Team", [self.inbox(BORIS, "Public/Team")], at)
        if "master_user" in self.traits:
            with self.ledger.sending(BORIS, [self.inbox(BORIS)]) as text, \
                    Imap(at.address, at.imap_port) as imap:
                imap.login(f"{BORIS}*{MASTER}", MASTER_PASSWORD)
                assert imap.append("INBOX", None, None, text)[0] == "OK"
            assert self.ledger.identify(text) in self.ledger.client(BORIS).reads(at), \
                "The master user has not written at the home of the mailbox."
        refused = {"quota": FULL, "disabled_account": DISABLED, "leaver": LEAVER}
        for address in ("nobody@beijing.test",
                        *(user for trait, user in refused.items() if trait in self.traits)):
            answer = answer_to(functools.partial(self.sends, address, [], at,
                                                 size=2 * FULL_QUOTA_BYTES))
            assert answer // 100 == 5, f"{at.name} answers {answer} to mail for {address}."

    def routes(self, at: Site) -> dict[str, list]:
        """Returns the places in which the mail for each address must end."""
        anna, boris, chen = map(self.inbox, (ANNA, BORIS, CHEN))
        partner = Foreign(self.outside, PARTNER)
        of_traits = {
            "aliases": {"info@beijing.test": [anna, chen, partner],
                        f"anything@{postfix.CATCH_ALL_DOMAIN}": [boris]},
            "plus_addressing": {"boris+lists@beijing.test": [self.inbox(BORIS, "Lists")],
                                "Chen+Shop@Shanghai.TEST": [chen]},
            "etc_aliases": {self._local("support", at): [boris, partner, self.tickets]}}
        routes = {ANNA: [anna], CHEN: [chen], REMOTE: [Foreign(self.outside, REMOTE)]}
        if "redirect" in self.traits:
            routes[FORWARDS] = [self.inbox(FORWARDS), Foreign(self.outside, PRIVATE)]
        for trait in sorted(of_traits.keys() & self.traits):
            routes |= of_traits[trait]
        return routes

    def sends(self, address: str, places: Iterable, at: Site, sender: str = SENDER,
              **more: int) -> None:
        with self.ledger.sending(address, places, **more) as text, Smtp(at.address, 25) as smtp:
            smtp.sendmail(sender, address, text)

    def submits(self, user: str, to: str, at: Site) -> None:
        places = [self.inbox(to), Foreign(self.outside, REMOTE)]
        with self.ledger.sending(to, places) as text, \
                Smtp(at.address, routing.SUBMISSION_PORT) as smtp:
            smtp.starttls()
            smtp.login(user, PASSWORD)
            smtp.sendmail(user, [to, REMOTE], text)

    @contextlib.contextmanager
    def queue_is_stuck(self, at: Site) -> Iterator[None]:
        """This Postfix accepts mail, and delivers none. It may burn meanwhile."""
        at.postfix.tool("postconf", "defer_transports = lmtp smtp local scan")
        reloads = at.postfix.log().count("reload -- version")
        at.postfix.tool("postfix", "reload")
        eventually(lambda: at.postfix.log().count("reload -- version") > reloads)
        yield
        at.postfix.tool("postconf", "-X", "defer_transports")
        if at.postfix.is_running():
            at.postfix.tool("postfix", "reload")

    def inbox(self, user: str, folder: str = "INBOX") -> Mailbox:
        return Mailbox(self.ledger.client(user), folder)

    def _local(self, name: str, at: Site) -> str:
        """Returns the address of a name in /etc/aliases."""
        by_host = "host_names" in self.traits
        return f"{name}@mx.{at.name}.test" if by_host else f"{name}@{postfix.LOCAL_DOMAIN}"

    def _guest(self) -> str:
        return CHEN if "guest_of_other_site" in self.traits else BORIS

    def _appends(self, user: str, folder: str, places: list, at: Site) -> None:
        client = self.ledger.client(user)
        with self.ledger.sending(user, places) as text, client.imap(at) as imap:
            answer = imap.append(f'"{folder}"', None, None, text)
            assert answer[0] == "OK", f"{user} cannot save into {folder}: {answer}"
            client.reads_in(imap, folder)  # the ledger notes which message each UID names

    # ---- what the ledger cannot see

    def wrong_answers(self) -> dict[str, int]:
        """Returns each sender who has got no answer of the vacation script, or too many."""
        counts = Counter(sender for sender in self._answers_max
                         for text in Foreign(self.outside, sender).texts()
                         if b"Subject: Away" in text)
        return {sender: counts[sender] for sender, times_max in self._answers_max.items()
                if not 1 <= counts[sender] <= times_max}

    def unmarked(self) -> list[tuple[str, bytes]]:
        """Returns (id, header) of mail for REMOTE that has gone round the milter or the filter."""
        marks = {"milter": b"DKIM-Signature:", "content_filter": b"X-Filtered:"}
        return [(self.ledger.identify(text), header)
                for text in Foreign(self.outside, REMOTE).texts()
                for trait, header in marks.items() if trait in self.traits and header not in text]
