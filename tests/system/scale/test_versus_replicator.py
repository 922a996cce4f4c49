"""Rate, delay and processor time of copying over a real link, beside Dovecot 2.3's replicator.

Two pairs of Dovecots get the same load in turn. One pair has the replicator, the other one two
feeds. Both pairs use TLS and the same link, which also delays the nodes. Processor time is that of
both mail hosts: all processes of Dovecot, and the feeds with all that they start. Each figure is
the median of the ratios of five rounds.
"""
import contextlib
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from types import SimpleNamespace

import pytest

from lib.dovecot import Dovecot
from lib.lab import run
from lib.measure import change_flags, clients_change_flags, copy_delays, processor_ms
from lib.wait import eventually

USERS = [f"u{n}@beijing.test" for n in range(400)]
ROUNDS = 5
FLOOD = 100  # deliveries a second, which is more than either pair can copy
pytestmark = [pytest.mark.full_only, pytest.mark.root, pytest.mark.dovecot23,
              pytest.mark.seconds(600)]


def make_replicators(lab, link):
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=localhost", "-keyout", lab.dir / "key", "-out", lab.dir / "cert")
    pair, ports = (Dovecot(lab, "one"), Dovecot(lab, "other")), (lab.port(), lab.port())
    for dovecot, port, other_port in zip(pair, ports, reversed(ports)):
        other_port = link.route(dovecot.name, "replica", other_port)
        dovecot.version, dovecot.format = "2.3", "maildir"
        # Each host needs a name of its own. dsync chooses by it where to lock, so with one name
        # the runs of the two directions block each other.
        dovecot.config += [f"""
import_environment = DOVECOT_HOSTDOMAIN=host{port}.test
stats_writer_socket_path =
ssl = yes
ssl_cert = <{lab.dir}/cert
ssl_key = <{lab.dir}/key
ssl_client_ca_file = {lab.dir}/cert
doveadm_password = secret
mail_plugins = notify replication
service doveadm {{
  service_count = 1000
  inet_listener {{
    port = {port}
    ssl = yes
  }}
}}
service aggregator {{
  fifo_listener replication-notify-fifo {{
    mode = 0666
  }}
  unix_listener replication-notify {{
    mode = 0666
  }}
}}
service replicator {{
  process_min_avail = 1
}}
plugin {{
  mail_replica = tcps:localhost:{other_port}
}}"""]
    return pair


@pytest.fixture
def pairs(sites, beijing, shanghai, lab, link, round_trip_ms):
    """Gives ours and theirs. Both have copied all users once."""
    one, other = make_replicators(lab, link)
    for dovecot in (one, beijing.dovecot):
        for user, folder in itertools.product(USERS, ("", ".Read")):
            dovecot.write_file(user, folder, b"Subject: old\n\ntext\n")
    beijing.dovecot.version = shanghai.dovecot.version = "2.3"
    sites.start(*USERS, format="maildir", delay_ms=round_trip_ms // 2,
                feed={"dovecot.sweep_interval": "10s", "feed.lease_ttl": "15s"},  # the defaults
                settings={"raft.heartbeat": "50ms"})
    other.start(*USERS)
    one.start(*USERS)

    def settle():
        eventually(sites.cluster.says_all_mail_is_twice, seconds=600)

    @contextlib.contextmanager
    def our_turn():
        settle()
        yield

    @contextlib.contextmanager
    def their_turn():
        settle()
        for site in sites:  # our sweeps must not slow the replicator down
            site.feed.freeze()
        yield
        for site in sites:  # they sweep at different times, because real hosts share no processor
            site.feed.thaw()
            time.sleep(3)

    # A sync of the replicator sometimes hangs for minutes. Its figures leave out these messages.
    both = (SimpleNamespace(home=beijing.dovecot, copy=shanghai.dovecot, turn=our_turn, loses=False,
                            hosts=[part for site in sites for part in (site.dovecot, site.feed)]),
            SimpleNamespace(home=one, copy=other, turn=their_turn, loses=True, hosts=[one, other]))
    in_turn(both, lambda pair: delays(pair, 40, len(USERS) / 40))
    return both


def delays(pair, rate, seconds):
    found = copy_delays(pair.home, pair.copy, USERS, rate, seconds, patience_seconds=15)
    assert pair.loses or found.missing == 0
    return found


def in_turn(pairs, measure):
    figures = []
    for pair in pairs:
        with pair.turn():
            figures.append(measure(pair))
    return figures


def ratio(what, measure_both):
    rounds = [measure_both() for _ in range(ROUNDS)]
    found = median(a / b for a, b in rounds)
    print(f"{what}: {found:.2f} (" + ", ".join(f"{a:.1f} / {b:.1f}" for a, b in rounds) + ")")
    return found


@pytest.mark.parametrize("round_trip_ms, aim", [(30, 1.5), (100, 3)])
def test_more_changes_a_second_stay_in_step(pairs, aim):
    """A flood shows the most that a pair copies. No higher rate can stay in step."""
    theirs = []

    def flood():
        figures = in_turn(pairs, lambda pair: delays(pair, FLOOD, 4).per_second)
        theirs.append(figures[1])
        return figures

    ratio("messages a second in a flood, ours / theirs", flood)
    with pairs[0].turn():
        steady = delays(pairs[0], aim * median(theirs), 60)
    print(f"ours at {aim * median(theirs):.1f} a second for 60 s: {steady}")
    assert steady.growth_ms < 500 and steady.per_second > 0.95 * aim * median(theirs)


@pytest.mark.parametrize("round_trip_ms", [30])
def test_mail_is_sooner_at_the_copy_and_flags_cost_less(pairs):
    def cost_ms(pair, users=USERS[:50]):
        def client(n):
            time.sleep(n / 5)
            pair.home.deliver(users[n])
            change_flags(pair.home, users[n], "Read")

        before_ms = processor_ms(*pair.hosts)
        with ThreadPoolExecutor(len(users)) as pool:
            list(pool.map(client, range(len(users))))
        time.sleep(5)  # for the last runs; to ask for their flags would cost time
        used_ms = processor_ms(*pair.hosts) - before_ms
        assert pair.loses or all(
            pair.home.contents(user) == pair.copy.contents(user) for user in users[-5:])
        return used_ms / len(users)

    def beside_flags():
        with pairs[0].turn(), clients_change_flags(pairs[0].home, USERS[200:], 5, "Read"):
            time.sleep(12)  # until the first clients pause
            beside = delays(pairs[0], 5, 10).p50_ms
        with pairs[0].turn():
            time.sleep(5)
            return beside, delays(pairs[0], 5, 10).p50_ms

    delay = ratio("ms until one message is at the copy, ours / theirs",
                  lambda: in_turn(pairs, lambda pair: delays(pair, 2, 10).p50_ms))
    cost = ratio("processor ms of a delivery and ten flag changes, ours / theirs",
                 lambda: in_turn(pairs, cost_ms))
    slowed = ratio("ms of new mail with flag changes / without", beside_flags)
    assert delay <= 0.8 and cost <= 0.5 and slowed <= 1.5
