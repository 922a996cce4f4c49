"""The settings of Postfix for each trait, and the programs that run beside it."""
import sys
from pathlib import Path

from lib.lab import Process, run
from lib.routing import SUBMISSION_PORT
from lib.sites import Site

DOMAINS = "beijing.test shanghai.test"
CATCH_ALL_DOMAIN, LOCAL_DOMAIN = "old-name.test", "office.test"


class Companion(Process):
    """A server of the mail host. It burns and returns with that host."""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__(site.cluster.lab, f"{name}-{site.name}")
        self.machine, self.port = site.feed.machine, self.lab.port()
        self.command: tuple = ()
        site.programs.append(self)

    def start(self) -> None:
        self.spawn(*self.command)
        self.wait_for_port(self.port)


def configure(site: Site, traits: set[str], database: Path, users: list[str],
              aliases: dict[str, list[str]], etc_aliases: dict[str, str]) -> None:
    def table(name: str, query: str, rows: dict[str, str]) -> str:
        file = postfix.config_dir / name
        if "sql" in traits:
            file.write_text(f"dbpath = {database}\nquery = {query}\n")
            return f"proxy:sqlite:{file}"
        file.write_text("".join(f"{key} {value}\n" for key, value in rows.items()))
        return f"texthash:{file}"

    postfix, settings = site.postfix, site.postfix.settings
    postfix.config_dir.mkdir(parents=True)
    postfix.make_directories()  # Dovecot starts first, and has its sockets there
    mailboxes = table("mailboxes", "SELECT email FROM mailbox WHERE email = '%s' AND active = 1",
                      {user: user for user in users})
    settings |= {
        "myhostname": f"mx.{site.name}.test", "virtual_mailbox_domains": DOMAINS,
        "virtual_transport": "lmtp:unix:private/dovecot-lmtp", "virtual_mailbox_maps": mailboxes,
        "virtual_alias_domains": CATCH_ALL_DOMAIN, "default_transport": "smtp:[127.0.0.1]:1",
        "virtual_alias_maps": table("virtual", "SELECT destination FROM alias WHERE source = '%s'",
                                    {key: ",".join(to) for key, to in aliases.items()})}
    if "plus_addressing" in traits:
        settings["recipient_delimiter"] = "+"
    if "quota" in traits:
        settings["smtpd_recipient_restrictions"] = "check_policy_service unix:private/quota-status"
    if etc_aliases:
        file = postfix.config_dir / "aliases"
        file.write_text("".join(f"{name} {to}\n" for name, to in etc_aliases.items()))
        postfix.services.append("local unix - n n - - local")
        settings |= {"mydestination": f"$myhostname {LOCAL_DOMAIN}",
                     "alias_maps": f"texthash:{file}",
                     "local_recipient_maps": "$alias_maps", "biff": "no"}
    if "submission" in traits:
        tls = site.dovecot.dir / "tls"
        settings |= {"smtpd_tls_cert_file": f"{tls}.crt", "smtpd_tls_key_file": f"{tls}.key",
                     "smtpd_sasl_type": "dovecot", "smtpd_sasl_path": "private/auth",
                     "smtpd_sender_login_maps": mailboxes}
        postfix.services.append(f"""{site.address}:{SUBMISSION_PORT} inet n - n - - smtpd
  -o syslog_name={postfix.name}/submission
  -o smtpd_tls_security_level=encrypt
  -o smtpd_sasl_auth_enable=yes
  # users may send only under their own name
  -o smtpd_sender_restrictions=reject_sender_login_mismatch
  -o smtpd_relay_restrictions=permit_sasl_authenticated,reject
  -o milter_macro_daemon_name=ORIGINATING""")
    if "milter" in traits:
        settings |= {"smtpd_milters": f"inet:127.0.0.1:{start_opendkim(site)}",
                     "non_smtpd_milters": "$smtpd_milters"}
    if "content_filter" in traits:
        filter, returns = Companion(site, "filter"), postfix.lab.port()
        filter.command = (sys.executable, "-IS", Path(__file__).with_name("filter.py"),
                          filter.port, returns)
        filter.start()
        settings["content_filter"] = f"scan:[127.0.0.1]:{filter.port}"
        postfix.services += [
            "scan unix - - n - 4 smtp -o smtp_send_xforward_command=yes",
            f"""127.0.0.1:{returns} inet n - n - - smtpd
  -o content_filter=
  -o myhostname=filter.{site.name}.test
  -o smtpd_recipient_restrictions=
  -o smtpd_authorized_xforward_hosts=127.0.0.0/8
  -o receive_override_options=no_unknown_recipient_checks,no_address_mappings,no_milters"""]


def start_opendkim(site: Site) -> int:
    opendkim, directory = Companion(site, "opendkim"), site.postfix.config_dir
    run("openssl", "genrsa", "-out", directory / "dkim.key", 1024)
    (directory / "opendkim.conf").write_text(
        f"Socket inet:{opendkim.port}@127.0.0.1\nMode s\nDomain ledger.test\nSelector mail\n"
        f"KeyFile {directory}/dkim.key\nRequireSafeKeys no\nNameservers 127.0.0.1\n")
    opendkim.command = ("/usr/sbin/opendkim", "-f", "-x", directory / "opendkim.conf")
    opendkim.start()
    return opendkim.port
