"""After `mailfeed configure --undo` the host's configuration is byte for byte the old one."""
import pytest

from lib.cluster import THREE_NODES
from lib.routing import answer_of_lmtp
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"


def files(site):
    """Returns all configuration of Dovecot and Postfix, and the map."""
    dovecot = site.dovecot
    found = (dovecot.config_file, *dovecot.dir.glob("conf.d/*"), *dovecot.dir.glob("map*"),
             *site.postfix.config_dir.iterdir())
    return {file: file.is_file() and file.read_bytes() for file in found}


@pytest.mark.root
@pytest.mark.seconds(15)
def test_undo_needs_observe_and_leaves_nothing(sites, beijing, shanghai, ledger):
    beijing.dovecot.before_start = lambda: None
    sites.start(ANNA, BO, postfix=True, nodes=THREE_NODES, mode="observe")
    beijing.feed.stop()
    before, settings = files(beijing), beijing.dovecot.adm("config -n")

    assert "Dovecot follows the map" in beijing.feed.configure("--yes")
    assert "reloaded" not in beijing.feed.configure()
    beijing.feed.start()
    sites.set_mode("manual")
    ledger.client(BO).gets_mail_by_lmtp(at=beijing)
    routed = files(beijing)
    assert "failover.mode observe" in beijing.feed.configure("--undo", code=1)
    assert files(beijing) == routed

    sites.set_mode("observe")
    assert "was removed" in beijing.feed.configure("--undo")
    assert files(beijing) == before
    assert beijing.dovecot.adm("config -n") == settings
    eventually(lambda: answer_of_lmtp(ANNA, beijing), equals=250)
    assert ledger.lost(shanghai) == []
