"""Beijing and Shanghai: two mail hosts that copy their mail to each other, beside a cluster.

Both Dovecots know all users. A user is NAME@beijing.test or NAME@shanghai.test, and the domain
names the first home. A test may add Singapore as the third site.
"""
import functools
import itertools
import shutil
from collections import Counter

from lib import routing
from lib.cluster import FIVE_NODES, THREE_NODES
from lib.dovecot import FORMATS, Dovecot, versions
from lib.feed import Feed
from lib.guard import Guard
from lib.postfix import Postfix
from lib.wait import eventually

ADDRESSES = {"beijing": "127.0.0.2", "shanghai": "127.0.0.3", "singapore": "127.0.0.4"}


class Site:
    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.address = ADDRESSES[name]  # of the mail host, if it has routing
        self.dovecot = Dovecot(cluster.lab, name)
        self.postfix = Postfix(cluster.lab, name, self.dovecot)
        self.feed = Feed(cluster, name, self.dovecot)
        self.guard = Guard(self)
        self.programs = [self.feed, self.dovecot, self.guard, self.postfix]  # of the mail host
        for program in self.programs:
            program.machine = self.feed.name
        # Clients and the other site dial these ports.
        self.imap_port, self.pop3_port = self.dovecot.imap_port, self.dovecot.pop3_port
        self.smtp_port, self.copy_port = self.postfix.smtp_port, self.feed.copy_port

    def burn(self):
        """The mail host and the nodes of this site fall silent at one moment. The disks stay."""
        self._end(self.cluster.lab.burn)

    def kill(self):
        """As burn(), but the machines reset each connection. No real fire does that."""
        self._end(self.cluster.lab.kill)

    def _end(self, how):
        everything = self.programs + self.cluster.nodes_at(self.name)
        self._burnt = [process for process in everything if process.is_running()]
        how(everything)

    def loses_message_files(self, *users):
        """Removes all messages of these Maildirs between two looks of the feed. Indexes stay."""
        self.feed.freeze()
        for user in users:
            for file in self.dovecot.message_files(user):
                file.unlink()
        self.feed.thaw()

    def lose_disks(self):
        """After burn(): the next start has new machines."""
        for directory in (self.dovecot.homes, self.dovecot.kept):
            shutil.rmtree(directory)
        self.dovecot.make_directory(self.dovecot.homes)
        shutil.rmtree(self.feed.settings["feed.state_directory"])
        for node in self.cluster.nodes_at(self.name):
            shutil.rmtree(node.dir / "data")

    def come_back(self):
        for process in reversed(self._burnt):
            process.start()


class Sites:
    def __init__(self, cluster, link):
        self.cluster, self.link = cluster, link
        self.beijing, self.shanghai = Site(cluster, "beijing"), Site(cluster, "shanghai")
        self._all = [self.beijing, self.shanghai]

    def __iter__(self):
        return iter(self._all)

    def add_singapore(self):
        """Before the start, which then needs the node STANDBY and paired=False."""
        self._all.append(Site(self.cluster, "singapore"))
        return self._all[-1]

    def choose_stores(self, run, seed):
        """Before the start: runs 0 to 3 of one seed have each pair of versions, and each format."""
        pair = (run + seed) % 4
        self.beijing.dovecot.version = versions()[-(pair // 2)]
        self.shanghai.dovecot.version = versions()[-(pair % 2)]
        self.beijing.dovecot.format = FORMATS[(run + seed) % 3]
        self.shanghai.dovecot.format = FORMATS[(run + seed + seed // 3) % 3]

    def start(self, *users, format=None, dovecot=None, feed=None, postfix=False, paired=True,
              delay_ms=None, nodes=None, settings=None, mode=None, shadow=None):
        """Starts both sites. The seed draws the version and the format of each Dovecot.

        format    the format of both stores, for a test that touches their files
        dovecot   one more part for Dovecot.config
        feed      more settings for both feeds
        postfix   each site has a Postfix, too
        shadow    the value of [postfix] shadow
        paired    the feeds copy from the start; otherwise they wait for pair()
        delay_ms  the sites talk through the link, which delays each direction so long
        nodes     by default three at the small size, and five at the full size
        settings  more settings for all nodes
        mode      the hosts can route, and failover.mode has this value. It needs root.
                  Sites that are not paired wait for set_mode()
        """
        link = None if delay_ms is None else self.link
        lab = self.cluster.lab
        if lab.is_small:  # these tests are not about the nodes
            settings = {"raft.heartbeat": "200ms"} | (settings or {})
        self.cluster.create(nodes or (THREE_NODES if lab.is_small else FIVE_NODES), settings, link)
        ways = list(zip(self, itertools.cycle((self.shanghai, self.beijing))))
        if link:  # a store has one address, so with three sites both senders share a route
            for site, other in zip(self._all[1:] + self._all[:1], self):
                other.copy_port = link.route(site.feed.name, other.feed.name, other.copy_port)
            link.start(delay_ms)
        if mode:
            routing.prepare(self, feed or {})
        for site, other in ways:
            site.dovecot.format = format or site.dovecot.format
            site.dovecot.config.append(dovecot or "")
            if mode == "auto" and shadow:
                site.guard.fence_postfix()
            if mode == "auto":
                site.guard.start()
            site.dovecot.start(*users)
            if shadow:
                site.feed.settings["postfix.shadow"] = shadow
                site.postfix.configure = functools.partial(site.feed.configure, "--yes")
            if postfix:
                site.feed.settings |= {"postfix.enabled": "yes",
                                       "postfix.config_directories": site.postfix.config_dir}
                site.postfix.start()
                site.feed.settings["postfix.postqueue"] = site.postfix.postqueue
            if paired:
                site.feed.settings["copy.to"] = f"{other.name}@127.0.0.1:{other.copy_port}"
            site.feed.settings |= feed or {}
        self.cluster.start_nodes()
        self.cluster.change("config set users.shard '*@beijing.test=mail-beijing "
                            "*@shanghai.test=mail-shanghai'", confirm="users.shard")
        for site in self:
            site.feed.start()
        for site in self:  # Dovecot drops its hints until then
            eventually(lambda: site.feed.events("feed.started"))
            if shadow:
                site.postfix.wait_for_port(site.postfix.smtp_port)
        if paired and mode in ("manual", "auto"):
            self.set_mode(mode)

    def set_mode(self, mode):
        """Returns when each Dovecot follows the mode, and takes mail for all users."""
        self.cluster.change(f"config set failover.mode {mode}", confirm="failover.mode")
        for site in self:
            eventually(lambda: routing.is_in_force(site, mode.replace("auto", "manual")))
        for site in self:  # a user without mail gets a home only now
            for user in site.dovecot.users:
                eventually(lambda: routing.answer_of_lmtp(user, site), equals=250)
        if mode == "auto":
            eventually(self.stage, equals="armed")

    def retry_soon(self):
        """Before the start: Postfix.retry_soon() at each site."""
        for site in self:
            site.postfix.retry_soon()

    def stage(self):
        return self.cluster.ask("explain")["pairs"][0]["stage"]

    def pair(self):
        addresses = " ".join(f"{site.name}@localhost:{site.copy_port}" for site in self)
        self.cluster.change(f"copy pair {addresses}", confirm="beijing")

    def home_of(self, user):
        """Returns the site that the user's domain names."""
        return self.beijing if user.endswith("@beijing.test") else self.shanghai

    def differences(self, *users):
        """Returns what only one of the two stores has. It reads the stores, not the record."""
        found = []
        beijing, *others = (Counter(site.dovecot.contents(*users)) for site in self)
        for site, other in zip(self._all[1:], others):
            found += [("only beijing", *item) for item in beijing - other]
            found += [(f"only {site.name}", *item) for item in other - beijing]
        return found

    def wait_until_equal(self, *users):
        __tracebackhide__ = True
        eventually(lambda: self.differences(*users), equals=[])

    def wait_until_noted(self, *users):
        """Both helpers know where the mail is. A copy may have had an INBOX of its own before."""
        __tracebackhide__ = True
        for user, site in itertools.product(users, self):
            eventually(lambda: site.dovecot.table(f"mailbox status -u {user} guid INBOX")[0][1]
                       in (site.dovecot.kept / ".accounts" / user).read_text())

    def wait_until_read_back(self, user):
        """Both feeds have read the INBOX. The OK of status may be older than its last message."""
        __tracebackhide__ = True
        cluster, home = self.cluster, self.home_of(user)
        self.wait_until_equal(user)
        eventually(lambda: [int(row["uidnext"]) for row in
                            cluster.ask(f"mailbox show {user} INBOX")["mailbox"]["stores"]],
                   equals=[home.dovecot.number(user, "uidnext")] * 2)
        eventually(lambda: cluster.copy_status(home.name)["messages_left"], equals=0)
        eventually(cluster.says_all_mail_is_twice)
