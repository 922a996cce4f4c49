"""One message is followed across a takeover. In an emergency, strangers must wait."""
import smtplib

import pytest
from selenium.webdriver import Keys

from lib import shadows
from lib.console import Browser, Console
from lib.dovecot import PASSWORD
from lib.shadows import ANNA, CHEN, LATER, answer_to
from lib.wait import TIMEOUT_SECONDS, eventually

pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def answer(site, client, sender="sender@ledger.test", login=None):
    def send():
        with smtplib.SMTP("127.0.0.1", site.smtp_port, "client.test", TIMEOUT_SECONDS,
                          source_address=(client, 0)) as smtp:
            if login:
                smtp.login(login, PASSWORD)
            smtp.sendmail(sender, CHEN, "Subject: in an emergency\r\n\r\n")
    return answer_to(send)


def check_the_emergency(sites, cluster, lab):
    partners = lab.dir / "partners"
    partners.write_text("127.0.7.0/24  # a supplier\npartner.test\n")
    cluster.ctl(f"emergency on --for 1h --allow {partners}")
    for site, user in zip(sites, (ANNA, CHEN)):
        eventually(lambda: answer(site, "127.0.9.9"), equals=451)
        assert answer(site, "127.0.7.7") == answer(site, "127.0.9.9", "x@partner.test") == 250
        assert answer(site, "127.0.9.9", login=user) == 250
    assert "emergency off" in eventually(lambda: cluster.findings()["MQ-EMERGENCY"])["hint"]
    cluster.ctl("emergency on --for 2s")
    for site in sites:
        eventually(lambda: answer(site, "127.0.9.9"), equals=250)
    eventually(lambda: "MQ-EMERGENCY" not in cluster.findings())


@pytest.mark.seconds(80)
def test_a_message_is_followed_and_an_emergency_ends(sites, beijing, shanghai, cluster, lab, ledger,
                                                     full):
    for site in sites:
        port = lab.port()
        site.dovecot.config.append(f"service auth {{\ninet_listener sasl {{\nport = {port}\n}}\n}}")
        site.postfix.settings |= {
            "smtpd_sasl_auth_enable": "yes", "smtpd_sasl_type": "dovecot",
            "smtpd_sasl_path": f"inet:127.0.0.{2 + (site is shanghai)}:{port}"}
    outside = shadows.start(sites, ledger, full)
    check_the_emergency(sites, cluster, lab)

    def steps(key):
        return [(row["store"], row["step"]) for row in cluster.ask(f"trace '{key}'")["steps"]]

    [delivered] = ledger.client(ANNA).gets_mail(at=beijing)
    eventually(lambda: sorted(steps(f"<{delivered}>")), equals=[
        ("beijing", step) for step in ("accepted", "copied", "delivered", "shadowed")])
    [waiting] = outside.gets_mail(LATER, at=beijing)
    [queued] = eventually(beijing.postfix.queue)
    eventually(lambda: ("beijing", "deferred") in steps(waiting))
    beijing.burn()
    outside.opens()
    eventually(lambda: set(steps(waiting)), seconds=120, equals={
        *(("beijing", step) for step in ("shadowed", "deferred", "taken over", "replayed")),
        ("shanghai", "accepted"), ("shanghai", "sent")})
    assert set(steps(queued["queue_id"])) == set(steps(waiting))
    screen = cluster.ctl(f"trace {waiting}").stdout
    print(screen)
    assert "mail-beijing has not answered" in screen
    assert steps("unknown@ledger.test") == []
    if full:
        browser = Browser(Console(cluster).start())
        browser.shows("queues")
        browser.driver.find_element("id", "message").send_keys(f"<{waiting}>", Keys.ENTER)
        browser.shows("queues", queued["queue_id"], "replayed", "missing from mail-beijing")
        assert browser.errors() == []
