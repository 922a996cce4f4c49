"""Makes real mail hosts of the sites: each has an address, the standard ports and a certificate.

Dovecot's proxy dials the standard ports, so this needs root, whose tests have a network of their
own. That traffic does not pass the link, and so has no delay.
"""
import contextlib
import smtplib
import time

from lib.dovecot import PASSWORD
from lib.lab import run
from lib.wait import TIMEOUT_SECONDS

SIEVE_PORT, SUBMISSION_PORT = 4190, 587
PROBE = "probe@probe.test"


def prepare(sites, feed_settings):
    """Before the start of the Dovecots."""
    directory = sites.cluster.lab.dir
    issue(directory / "mail-ca")
    for site in sites:
        dovecot, address = site.dovecot, site.address
        dovecot.address, dovecot.lmtp_port = address, 24
        dovecot.lab.doors[dovecot.machine].add((address,))
        site.imap_port, site.pop3_port = dovecot.imap_port, dovecot.pop3_port = 143, 110
        issue(dovecot.dir / "tls", f"mx.{site.name}.test", by=directory / "mail-ca")
        dovecot.config.insert(0, _with_tls)
        if site.postfix.settings["default_transport"].startswith("lmtp:"):
            site.postfix.settings["default_transport"] = f"lmtp:inet:{address}:24"
        site.postfix.listeners.append(f"{address}:25")
        site.feed.issue_certificate()
        site.feed.settings["dovecot.sweep_interval"] = dovecot.lab.routed_sweep_interval
        site.feed.settings |= feed_settings | {
            "routing.hosts": " ".join(f"{each.name}=mx.{each.name}.test@{each.address}"
                                      for each in sites),
            "routing.ca": directory / "mail-ca.crt",
            "routing.directory": dovecot.dir / "map"}


def with_probes(lab):
    """Returns the settings for the feeds. The Dovecots must know the user PROBE."""
    file = lab.dir / "probe-password"
    file.write_text(f"{PASSWORD}\n")
    return {"probe.user": PROBE, "probe.password_file": file,
            "dovecot.exclude_users": f"probe {PROBE}"}


def issue(path, name=None, by=None):
    """Writes PATH.crt and PATH.key: a CA, or a certificate of the CA `by`."""
    signed = ("-CA", f"{by}.crt", "-CAkey", f"{by}.key", "-addext", f"subjectAltName=DNS:{name}",
              "-addext", "basicConstraints=CA:FALSE") if by else ()
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-keyout", f"{path}.key", "-out", f"{path}.crt", "-subj", f"/CN={name or path.name}",
        *signed)


def _with_tls(dovecot):
    """Without the penalty, a test need not wait after a wrong password."""
    tls = dovecot.dir / "tls"
    return {"2.3": f"ssl_cert = <{tls}.crt\nssl_key = <{tls}.key",
            "2.4": f"ssl_server_cert_file = {tls}.crt\nssl_server_key_file = {tls}.key"
            }[dovecot.version] + f"""
ssl = yes
hostname = {dovecot.name}.test
auth_failure_delay = 0
service anvil {{
  unix_listener anvil-auth-penalty {{
    mode = 0
  }}
}}"""


def with_many_logins(dovecot):
    """`mailfeed configure` advises this for Dovecot 2.3."""
    return "service imap-login {\n  service_count = 0\n}" if dovecot.version == "2.3" else ""


def without_listener(dovecot):
    """As in the quickstart, `mailfeed configure` then opens port 24."""
    return "service lmtp {\n  inet_listener lmtp {\n    port = 0\n  }\n}"


def is_in_force(site, mode):
    """Dovecot looks at its files once a second."""
    routes = site.dovecot.dir / "map/routes"
    return (routes.read_text().startswith(f"# mode {mode}\n")
            and time.time() > routes.stat().st_ctime + 1.2)


@contextlib.contextmanager
def delivery(user, at):
    """Gives an LMTP session after RCPT, and the code of that answer."""
    with contextlib.closing(smtplib.LMTP(at.dovecot.address, 24, "client.test",
                                         timeout=TIMEOUT_SECONDS)) as lmtp:
        lmtp.ehlo()
        lmtp.mail("sender@ledger.test")
        yield lmtp, lmtp.rcpt(user)[0]


def answer_of_lmtp(user, at):
    with delivery(user, at) as (_, code):
        return code
