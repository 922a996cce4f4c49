"""Delay and processor time of copying, as ratios to those of the replicator of Dovecot 2.3.

Two pairs of Dovecots with 200 users get the same load in turn. One pair has the replicator, the
other one two feeds. Both pairs use TLS, as two sites would. Processor time is that of both mail
hosts: all processes of Dovecot, the delivery included, and the feeds with all that they start.
Our Dovecots always have the file of `mailfeed configure`, and the replicator has two settings.
The nodes are counted separately, because they are other machines.
"""
import time
from statistics import median

import pytest

from lib.dovecot import Dovecot, versions
from lib.lab import run
from lib.measure import copy_delays, processor_ms
from lib.wait import eventually

USERS = [f"u{n}@beijing.test" for n in range(200)]
ROUNDS, ROUND_SECONDS = 5, 10
SETTINGS = {"defaults": "", "tuned": "service doveadm {\n  service_count = 1000\n}"}
AIMS = {("defaults", 20): {"p50": 0.5, "processor": 0.7}, ("tuned", 20): {"p50": 1}}
pytestmark = [pytest.mark.full_only, pytest.mark.root, pytest.mark.seconds(300)]


def start_replicators(lab, settings):
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=localhost", "-keyout", lab.dir / "key", "-out", lab.dir / "cert")
    pair, ports = (Dovecot(lab, "one"), Dovecot(lab, "other")), (lab.port(), lab.port())
    for dovecot, port, other_port in zip(pair, ports, reversed(ports)):
        dovecot.version, dovecot.format = "2.3", "maildir"
        # Each host needs a name of its own. dsync chooses by it where to lock, so with one name
        # the runs of the two directions block each other.
        dovecot.config += [settings, f"""
import_environment = DOVECOT_HOSTDOMAIN=host{port}.test
stats_writer_socket_path =
ssl = yes
ssl_cert = <{lab.dir}/cert
ssl_key = <{lab.dir}/key
ssl_client_ca_file = {lab.dir}/cert
doveadm_password = secret
mail_plugins = notify replication
service doveadm {{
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
        dovecot.start(*USERS)
    return pair


def measure_ours(sites, rate, seconds):
    hosts = [part for site in sites for part in (site.dovecot, site.feed)]
    nodes = sites.cluster.nodes.values()
    hosts_ms, nodes_ms = processor_ms(*hosts), processor_ms(*nodes)
    delays = copy_delays(sites.beijing.dovecot, sites.shanghai.dovecot, USERS, rate, seconds)
    assert delays.missing == 0
    eventually(sites.cluster.says_all_mail_is_twice)
    return {"p50": delays.p50_ms, "p99": delays.p99_ms,
            "processor": (processor_ms(*hosts) - hosts_ms) / delays.arrived,
            "nodes": (processor_ms(*nodes) - nodes_ms) / delays.arrived}


def measure_theirs(sites, replicators, rate, seconds):
    for site in sites:  # our sweeps must not slow the replicator down
        site.feed.freeze()
    hosts_ms = processor_ms(*replicators)
    # A sync of the replicator sometimes hangs for minutes. Its figures leave out these messages.
    delays = copy_delays(*replicators, USERS, rate, seconds, patience_seconds=15)
    figures = {"p50": delays.p50_ms, "p99": delays.p99_ms, "left behind": delays.missing,
               "processor": (processor_ms(*replicators) - hosts_ms) / delays.arrived}
    for site in sites:  # they sweep at different times, because real hosts share no processor
        site.feed.thaw()
        time.sleep(3)
    eventually(sites.cluster.says_all_mail_is_twice)
    return figures


@pytest.mark.parametrize("rate", [20, 100])
@pytest.mark.parametrize("settings", SETTINGS)
def test_copying_keeps_its_aims_beside_the_replicator(sites, lab, settings, rate):
    if versions()[0] != "2.3":
        pytest.skip("only Dovecot 2.3 has the replicator")
    for site in sites:
        site.dovecot.version = "2.3"
    sites.start(*USERS, format="maildir",
                feed={"dovecot.sweep_interval": "10s", "feed.lease_ttl": "15s"})  # the defaults
    replicators = start_replicators(lab, SETTINGS[settings])
    measure_ours(sites, 200, 7)  # first copies do not count
    measure_theirs(sites, replicators, 200, 7)

    rounds = [(measure_ours(sites, rate, ROUND_SECONDS),
               measure_theirs(sites, replicators, rate, ROUND_SECONDS)) for _ in range(ROUNDS)]
    for figures in rounds:
        print("ours: {}; theirs: {}".format(*(
            ", ".join(f"{name} {value:.1f}" for name, value in each.items()) for each in figures)))
    ratios = {name: round(median(ours[name] / theirs[name] for ours, theirs in rounds), 2)
              for name in ("p50", "p99", "processor")}
    print(f"{settings}, {rate} deliveries a second, ours / theirs: {ratios}")
    for name, aim in AIMS.get((settings, rate), {}).items():
        assert ratios[name] <= aim, name
