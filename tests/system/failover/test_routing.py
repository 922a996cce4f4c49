"""In the mode `manual` each login and each delivery reaches the user's home, from either site."""
import base64
import imaplib
import smtplib
import socket
import sqlite3
import time

import pytest

from lib import routing
from lib.cluster import THREE_NODES
from lib.dovecot import OWNER, PASSWORD, passwd_file, versions, with_attributes
from lib.ldap import ldap, start_slapds
from lib.routing import answer_of_lmtp
from lib.wait import TIMEOUT_SECONDS, eventually

ANNA, BO, NEW = "anna@beijing.test", "bo@shanghai.test", "new@shanghai.test"
NOBODY = "nobody@shanghai.test"
pytestmark = [pytest.mark.root, pytest.mark.seconds(45)]


def login_answer(user, at, password=PASSWORD):
    with imaplib.IMAP4(at.dovecot.address, at.imap_port, TIMEOUT_SECONDS) as imap:
        try:
            return imap.login(user, password)[0]
        except imaplib.IMAP4.error as error:
            return str(error).split("]")[0].split("[")[-1]


def is_deferred(user, at):
    return (answer_of_lmtp(user, at), login_answer(user, at)) == (451, "UNAVAILABLE")


def logins(site, service, user):
    """Counts the sessions that this Dovecot has served itself."""
    return sum(f"{service}({user})" in line and "Disconnected" in line
               for line in site.dovecot.log().splitlines())


def puts_sieve_script(user, at):
    plain = base64.b64encode(f"\0{user}\0{PASSWORD}".encode()).decode()
    with socket.create_connection((at.dovecot.address, routing.SIEVE_PORT), TIMEOUT_SECONDS) as s:
        lines = s.makefile()
        for command in ("", f'AUTHENTICATE "PLAIN" "{plain}"\r\n', 'PUTSCRIPT "mine" "keep;"\r\n',
                        "LOGOUT\r\n"):
            s.sendall(command.encode())
            assert next(line for line in lines if line[0] != '"').startswith("OK")


def test_each_protocol_reaches_the_home(sites, beijing, shanghai, cluster, ledger):
    def more_protocols(dovecot):
        return with_attributes(dovecot) + f"""
protocols = imap pop3 lmtp sieve submission
submission_relay_host = 127.0.0.1
submission_relay_port = {beijing.smtp_port}"""

    beijing.dovecot.version, shanghai.dovecot.version = versions()[0], versions()[-1]
    sites.start(ANNA, BO, dovecot=more_protocols, postfix=True, nodes=THREE_NODES, mode="manual")
    cluster.change("config set copy.to 'beijing=off shanghai=off'", confirm="copy.to")
    for site in sites:  # from here on a store has only the mail that was given to it
        eventually(lambda: site.feed.events('copy.partner to=""'))

    for user, home, other in ((ANNA, beijing, shanghai), (BO, shanghai, beijing)):
        client = ledger.client(user)
        for site in sites:
            client.appends(at=site)
            client.gets_mail(at=site)
        eventually(lambda: home.dovecot.number(user, "messages"), equals=4)
        assert len(client.pops(at=other)) == 4
        puts_sieve_script(user, at=other)
        with smtplib.SMTP(other.dovecot.address, routing.SUBMISSION_PORT, "client.test",
                          TIMEOUT_SECONDS) as submission:
            submission.login(user, PASSWORD)
            submission.sendmail(user, user, "Subject: a note\n\n")
        eventually(lambda: home.dovecot.number(user, "messages"), equals=5)
        eventually(lambda: logins(home, "submission", user))
        assert other.dovecot.number(user, "messages") == 0
        assert "mine" in home.dovecot.adm(f"sieve list -u {user}")
        assert other.dovecot.adm(f"sieve list -u {user}") == ""
        proxied = [line for line in home.dovecot.log().splitlines()
                   if f"user=<{user}>" in line and f"rip={other.dovecot.address}" in line]
        assert proxied == []  # the home logs the address of the client

    for site in sites:
        assert login_answer(ANNA, site, "wrong") == "AUTHENTICATIONFAILED"
        assert login_answer(NOBODY, site) == "AUTHENTICATIONFAILED"
        assert answer_of_lmtp(NOBODY, site) == 550

    # No mail server waits for a program of ours.
    cluster.lab.kill([beijing.feed, shanghai.feed, *cluster.nodes.values()])
    ledger.client(ANNA).gets_mail_by_lmtp(at=shanghai)
    ledger.client(BO).appends(at=beijing)
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []


def test_a_user_without_a_line_is_deferred_and_never_served_from_a_copy(sites, beijing, shanghai,
                                                                        cluster, ledger):
    odd, unfollowed = "o'neil@beijing.test", "test-1@shanghai.test"
    sites.start(ANNA, BO, unfollowed, nodes=THREE_NODES, mode="manual",
                feed={"dovecot.exclude_users": "test-*"})
    ledger.client(unfollowed).gets_mail_by_lmtp(at=beijing)
    assert beijing.dovecot.number(unfollowed, "messages") == 1

    for site in sites:
        site.dovecot.add_account(NEW)
    assert is_deferred(NEW, beijing) and is_deferred(NEW, shanghai)
    for site in sites:
        site.dovecot.write_users()
    eventually(lambda: ledger.client(NEW).gets_mail_by_lmtp(at=beijing))
    assert cluster.home_of(NEW) == "shanghai"
    assert shanghai.dovecot.number(NEW, "messages") == 1

    # The file lists all users, and has nothing but names that can add no field.
    for file in (beijing.dovecot.dir / "map").iterdir():
        assert (file.stat().st_mode & 0o777, file.owner(), file.group()) == (0o640, "root",
                                                                             "dovecot")
        assert odd not in file.read_text()

    beijing.feed.stop()
    for name in ("homes", "moves", "routes"):
        (beijing.dovecot.dir / "map" / name).write_text("")
    eventually(lambda: is_deferred(BO, beijing))
    (beijing.dovecot.dir / "map/routes").unlink()
    time.sleep(1.2)
    assert is_deferred(BO, beijing) and is_deferred(ANNA, beijing)

    # The feed needs no node to write the map again.
    cluster.lab.kill(cluster.nodes.values())
    beijing.feed.start()
    eventually(lambda: ledger.client(BO).gets_mail_by_lmtp(at=beijing))
    assert shanghai.dovecot.number(BO, "messages") == 1


@pytest.mark.parametrize("newest", [False, True])
def test_no_wrong_file_lets_anybody_in_or_bounces_mail(sites, beijing, shanghai, newest):
    for site in sites:
        site.dovecot.version = versions()[-newest]
    sites.start(ANNA, BO, nodes=THREE_NODES, mode="manual")
    for site in sites:
        site.feed.stop()

    own_file = max((beijing.dovecot.dir / "conf.d").iterdir(), key=lambda f: f.stat().st_size)
    right = own_file.read_text()
    beijing.dovecot.before_start = lambda: None
    for rule in ("return-ok", "continue", "continue-ok"):
        beijing.dovecot.stop()
        edited = right.replace("    driver = ", f"    result_success = {rule}\n    driver = ")
        own_file.write_text(edited.replace("=login/", "=lmtp/").replace("= login/", "= lmtp/")
                            if rule == "return-ok" else edited)
        beijing.dovecot.start()
        for user in (ANNA, BO, NOBODY, "mailquorum-trial-beijing"):
            for password in ("wrong", "*"):
                assert login_answer(user, beijing, password) == "AUTHENTICATIONFAILED"

    # The two sites point at each other.
    beijing.dovecot.stop()
    own_file.write_text(right)
    (beijing.dovecot.dir / "map/moves").write_text(
        f"{ANNA}:::::::noauthenticate mailquorum=shanghai\n")
    beijing.dovecot.start()
    assert answer_of_lmtp(ANNA, beijing) == answer_of_lmtp(ANNA, shanghai) == 451


def test_the_mode_starts_only_after_each_trial(sites, beijing, shanghai, cluster):
    def is_refused(why):
        line = "config set failover.mode manual --confirm failover.mode --reason test"
        eventually(lambda: why in cluster.screen(line))

    def finding(id):
        return eventually(lambda: cluster.findings()[id], seconds=90)

    sites.start(ANNA, BO, postfix=True, nodes=THREE_NODES, mode="observe")
    assert answer_of_lmtp(BO, beijing) == 250  # observe serves whoever comes
    cluster.change("config set users.shard '*=home'", confirm="users.shard")
    is_refused("each rule of users.shard must name a shard")
    cluster.change("config set users.shard 'queue/*=home *=mail-shanghai'", confirm="users.shard")

    # Somebody else has Shanghai's address, and Postfix in Shanghai goes round the map.
    routing.issue(cluster.lab.dir / "other-ca")
    shanghai.dovecot.stop()
    routing.issue(shanghai.dovecot.dir / "tls", "mx.shanghai.test", cluster.lab.dir / "other-ca")
    shanghai.postfix.tool("postconf", "virtual_mailbox_domains = example.org")
    line = "virtual_transport = lmtp:inet:127.0.0.3:24"
    shanghai.dovecot.before_start = lambda: None
    shanghai.dovecot.start()
    assert line in shanghai.feed.configure("--yes", code=1)
    for site in sites:
        site.feed.stop()
        site.feed.start()
    assert line in finding("MQ-ROUTE-HOST")["text"]
    assert "store shanghai" in finding("MQ-ROUTE-PROXY")["text"]
    is_refused("has not passed the trial")

    # The transport is ours, from a time in which the host had another address.
    shanghai.postfix.tool("postconf", "virtual_transport = $mailquorum_lmtp",
                          "mailquorum_lmtp = lmtp:inet:127.0.0.99:24")
    assert "mailquorum_lmtp = lmtp:inet:127.0.0.3:24" in shanghai.feed.configure("--yes")
    shanghai.dovecot.stop()
    routing.issue(shanghai.dovecot.dir / "tls", "mx.shanghai.test", cluster.lab.dir / "mail-ca")
    shanghai.dovecot.start()
    sites.set_mode("manual")
    assert "must name a shard" in cluster.screen(
        "config set users.shard default --confirm users.shard --reason test")

    # No password goes to a host with a wrong certificate.
    shanghai.dovecot.stop()
    routing.issue(shanghai.dovecot.dir / "tls", "mx.other.test", cluster.lab.dir / "mail-ca")
    shanghai.dovecot.start()
    assert is_deferred(BO, beijing)
    assert f"user=<{BO}>" not in shanghai.dovecot.log()

    for file in (beijing.dovecot.dir / "conf.d").iterdir():
        file.unlink()
    eventually(lambda: "does not ask the map" in finding("MQ-ROUTE-HOST")["text"])
    assert finding("MQ-ROUTE-HOST")["severity"] == "red"


def test_sessions_through_the_proxy_of_dovecot_2_4_do_not_hang(sites, beijing, shanghai, ledger):
    beijing.dovecot.version = shanghai.dovecot.version = versions()[-1]
    sites.start(BO, nodes=THREE_NODES, mode="manual")
    with ledger.client(BO).imap(beijing) as imap:
        ledger.client(BO).appends_in(imap)
    for _ in range(40):
        assert ledger.lost(beijing) == []


def sql(dovecot):
    """The cache must not keep a home. A static userdb asks the passdbs who exists."""
    file, home = dovecot.dir / "users.db", f"{dovecot.homes}/%{{user}}"
    with sqlite3.connect(file) as db:
        db.execute("CREATE TABLE IF NOT EXISTS users (name PRIMARY KEY, password)")
        db.executemany("REPLACE INTO users VALUES (?, ?)",
                       [(user, "{PLAIN}" + PASSWORD) for user in dovecot.users])
    query = "SELECT password FROM users WHERE name = '%{user}'"
    (dovecot.dir / "sql.conf").write_text(
        f"driver = sqlite\nconnect = {file}\npassword_query = {query}\n")
    (dovecot.dir / "empty").touch()
    return "auth_cache_size = 1M\n" + {"2.3": f"""
passdb {{
  driver = passwd-file
  args = {dovecot.dir}/empty
}}
passdb {{
  driver = sql
  args = {dovecot.dir}/sql.conf
}}
userdb {{
  driver = static
  args = uid={OWNER.pw_uid} gid={OWNER.pw_gid} home={home}
}}""", "2.4": f"""
passdb passwd-file {{
  passwd_file_path = {dovecot.dir}/empty
}}
sql_driver = sqlite
sqlite_path = {file}
passdb sql {{
  query = {query}
}}
userdb static {{
  fields {{
    uid = {OWNER.pw_uid}
    gid = {OWNER.pw_gid}
    home = {home}
  }}
}}"""}[dovecot.version]


@pytest.mark.parametrize("passdb", [sql, ldap])
def test_the_administrators_database_checks_the_password(sites, beijing, shanghai, cluster, ledger,
                                                         passdb):
    beijing.dovecot.version, shanghai.dovecot.version = versions()[0], versions()[-1]
    beijing.dovecot.passdb = shanghai.dovecot.passdb = passdb
    if passdb is ldap:
        start_slapds(cluster.lab, (ANNA, BO))
    sites.start(ANNA, BO, nodes=THREE_NODES, mode="observe")
    assert answer_of_lmtp(NOBODY, beijing) == answer_of_lmtp(NOBODY, shanghai) == 550
    sites.set_mode("manual")

    def each_user_works():
        for site in sites:
            for user in (ANNA, BO):
                eventually(lambda: ledger.client(user).appends(at=site))
                ledger.client(user).gets_mail_by_lmtp(at=site)
            assert login_answer(BO, site, "wrong") == "AUTHENTICATIONFAILED"
            assert answer_of_lmtp(NOBODY, site) == 550

    each_user_works()
    cluster.change(f"switchover {ANNA} {BO}", confirm=ANNA)
    each_user_works()
    sites.wait_until_equal(ANNA, BO)
    assert ledger.lost(beijing) == ledger.doubled(beijing) == []


def test_lmtp_needs_no_answer_from_pam(sites, beijing, shanghai, ledger):
    """The test adds no account to this machine, so nobody can log in."""
    def pam(dovecot):
        return passwd_file(dovecot, ["userdb"]) + {"2.3": "passdb {\n  driver = pam\n}",
                                                   "2.4": "passdb pam {\n}"}[dovecot.version]

    beijing.dovecot.version, shanghai.dovecot.version = versions()[0], versions()[-1]
    beijing.dovecot.passdb = shanghai.dovecot.passdb = pam
    sites.start(ANNA, BO, nodes=THREE_NODES, mode="observe")
    ledger.client(ANNA).gets_mail_by_lmtp(at=beijing)
    ledger.client(BO).gets_mail_by_lmtp(at=shanghai)
    sites.set_mode("manual")
    ledger.client(ANNA).gets_mail_by_lmtp(at=shanghai)
    ledger.client(BO).gets_mail_by_lmtp(at=beijing)
    assert beijing.dovecot.number(ANNA, "messages") == shanghai.dovecot.number(BO, "messages") == 2
