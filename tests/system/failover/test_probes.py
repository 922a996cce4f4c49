"""Probes name a broken mail server while the cluster is well, and front ends avoid its host."""
import socket

import pytest

from lib import routing
from lib.cluster import THREE_NODES
from lib.front_end import SERVING_PORT, FrontEnd, serving
from lib.routing import PROBE
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
pytestmark = pytest.mark.root


def of_probes(cluster):
    return {id: each["severity"] for id, each in cluster.findings().items() if "PROBE" in id}


@pytest.mark.seconds(120)
def test_each_fault_is_named_once(sites, beijing, shanghai, cluster, ledger):
    sites.start(ANNA, BO, PROBE, nodes=THREE_NODES, mode="manual", postfix=True,
                feed=routing.with_probes(cluster.lab))
    letter = ledger.client(PROBE).gets_mail_by_lmtp(at=shanghai)
    for site in sites:
        eventually(lambda: serving(site), equals=(200, "This host serves users."))
    eventually(lambda: any(f"user=<{PROBE}>" in line and f"rip={beijing.dovecot.address}" in line
                           and "TLS" in line for line in shanghai.dovecot.log().splitlines()),
               seconds=120)
    eventually(lambda: beijing.dovecot.number(PROBE, "messages"), equals=0)
    eventually(lambda: of_probes(cluster), equals={})

    print("Postfix ends in Shanghai, and Dovecot hangs in Beijing.")
    door = FrontEnd(sites)
    shanghai.postfix.kill()
    beijing.dovecot.freeze()
    eventually(lambda: of_probes(cluster),
               equals={"MQ-PROBE-DOVECOT": "red", "MQ-PROBE-SMTP": "orange"})
    assert "nobody can log in" in cluster.answer("status")["summary"]
    eventually(lambda: [serving(site)[0] for site in sites], equals=[503, 200])
    eventually(lambda: "imap/beijing is DOWN" in door.log())
    ledger.client(BO).appends(at=door)
    ledger.client(BO).appends(at=door)
    beijing.dovecot.thaw()
    shanghai.postfix.start()
    eventually(lambda: of_probes(cluster), equals={})

    print("A wrong password is no fault of the host.")
    (cluster.lab.dir / "probe-password").write_text("wrong\n")
    eventually(lambda: of_probes(cluster), equals={"MQ-PROBE-USER": "yellow"})
    eventually(lambda: [serving(site)[0] for site in sites], equals=[200, 200])
    assert ledger.client(PROBE).reads(at=shanghai) == letter


@pytest.mark.seconds(50)
def test_clients_avoid_an_old_map_and_need_no_program_of_ours(sites, beijing, shanghai, cluster,
                                                              ledger):
    sites.start(ANNA, BO, nodes=THREE_NODES, mode="observe")
    eventually(lambda: serving(beijing),
               equals=(503, "This host does not send users to their home."))
    sites.set_mode("manual")
    for site in sites:
        eventually(lambda: serving(site)[0], equals=200)
    idlers = [socket.create_connection((beijing.dovecot.address, SERVING_PORT)) for _ in range(200)]
    idlers[-1].sendall(b"x" * 10000)
    assert (serving(beijing)[0], serving(beijing, "/")[0]) == (200, 404)

    cluster.lab.kill(cluster.nodes.values())
    beijing.feed.crash()
    beijing.feed.start()
    eventually(lambda: serving(beijing), equals=(503, "The map of this host may be out of date."))
    assert serving(shanghai)[0] == 200
    door = FrontEnd(sites)
    cluster.lab.kill([beijing.feed, shanghai.feed])
    eventually(lambda: "imap has no server available" in door.log().replace("'", ""))
    ledger.client(ANNA).appends(at=door)
