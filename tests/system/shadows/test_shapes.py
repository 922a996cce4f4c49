"""A replay equals its original below one new Received line, whatever Postfix has done to it."""
import re
import smtplib
from collections import Counter

import pytest

from lib import shadows
from lib.lab import Process
from lib.shadows import ANNA, REMOTE
from lib.wait import TIMEOUT_SECONDS, eventually

RECEIVED = re.compile(rb"Received: .*\r\n(?:[ \t].*\r\n)*")
RSPAMD = """
options {{ filters = ""; disable_hyperscan = true; url_tld = "{dir}/tld"; tempdir = "{dir}";
           dns {{ nameserver = ["127.0.0.1:1"]; }} }}
logging {{ type = "console"; level = "warning"; }}
actions {{ reject = 15; }}
lua = "{dir}/rule.lua";
worker "rspamd_proxy" {{ bind_socket = "127.0.0.1:{port}"; milter = true; count = 1;
                         upstream "local" {{ default = true; self_scan = true; }} }}
"""
RULE = """
rspamd_config:register_symbol{name = 'EDIT', type = 'idempotent', callback = function(task)
  task:set_milter_reply{add_headers = {['X-Scanned'] = 'by rspamd'},
                        change_from = 'srs@ledger.test'}
end}
"""
SIEVE = f'require ["vacation", "copy"];\nredirect :copy "{REMOTE}";\nvacation "away";\n'
pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def start_rspamd(lab):
    rspamd, port, dir = Process(lab, "rspamd"), lab.port(), lab.dir / "rspamd"
    dir.mkdir()
    dir.chmod(0o777)
    for name, text in {"conf": RSPAMD.format(dir=dir, port=port), "rule.lua": RULE,
                       "tld": "test\n"}.items():
        (dir / name).write_text(text)
    rspamd.spawn("rspamd", "-f", "-c", dir / "conf", "-u", "nobody", "-g", "nogroup",
                 "--var", f"DBDIR={dir}", "--var", f"RUNDIR={dir}")
    rspamd.wait_for_port(port)
    return port


def prepare(site, lab, rspamd_port, filter_port, returns):
    """Returns the ports with an editing milter and with a content filter."""
    edits, filters = lab.port(), lab.port()
    site.postfix.settings |= {
        "message_size_limit": 100 << 20, "mailbox_size_limit": 0, "smtpd_recipient_limit": 10000,
        "smtp_destination_recipient_limit": 10000, "smtputf8_enable": "yes",
        "virtual_alias_maps": "inline:{ {self@remote.test = self@remote.test, also@remote.test} }",
        "smtpd_sender_restrictions": "check_sender_access inline:{ held@ledger.test=HOLD, "
                                     "{ turned@ledger.test = REDIRECT other@remote.test } }"}
    site.postfix.services += [
        f"127.0.0.1:{port} inet n - n - 10 smtpd -o {option}" for port, option in (
            (edits, f"smtpd_milters=inet:127.0.0.1:{rspamd_port}"),
            (lab.port(), "content_filter=smtp:[127.0.0.1]:1"),  # a replay must take the right one
            (filters, f"content_filter=smtp:[127.0.0.1]:{filter_port}"),
            (returns, "receive_override_options=no_milters -o myhostname=filter.test"))]
    plugin = {"2.3": "mail_plugins = $mail_plugins sieve", "2.4": "mail_plugins {\nsieve = yes\n}"}
    site.dovecot.config.append(lambda dovecot: f"submission_host = 127.0.0.1:{site.smtp_port}\n"
                                               f"protocol lmtp {{\n{plugin[dovecot.version]}\n}}")
    return edits, filters


def send(port, subject, to=(REMOTE,), sender="sender@ledger.test", body=b".a dot\r\n", mail="",
         rcpt="", bdat=False):
    text = f"From: {sender}\r\nTo: {to[0]}\r\nSubject: {subject}\r\n\r\n".encode() + body
    with smtplib.SMTP("127.0.0.1", port, "client.test", TIMEOUT_SECONDS) as smtp:
        smtp.command_encoding = "utf-8"
        smtp.ehlo()
        for line in (f"MAIL FROM:<{sender}> {mail}", *(f"RCPT TO:<{each}> {rcpt}" for each in to)):
            assert smtp.docmd(line)[0] == 250, line
        if bdat:
            smtp.send(b"BDAT %d LAST\r\n%s" % (len(text), text))
        assert (smtp.getreply() if bdat else smtp.data(text))[0] == 250


def subject_of(text):
    return re.search(rb"^Subject: (.*)\r$", text, re.MULTILINE)[1].decode()


@pytest.mark.seconds(80, full=200)
def test_each_replay_equals_its_original(sites, beijing, shanghai, cluster, lab, ledger, full):
    rspamd_port, filter_port = start_rspamd(lab), lab.port()  # only Shanghai's filter is used
    edits, filters = prepare(beijing, lab, rspamd_port, filter_port, returns=lab.port())
    prepare(shanghai, lab, rspamd_port, filter_port, returns=filter_port)
    beijing.postfix.settings["defer_transports"] = "smtp"
    outside = shadows.start(sites, ledger, full)
    (beijing.dovecot.home(ANNA) / ".dovecot.sieve").write_text(SIEVE)
    port, many = beijing.smtp_port, [f"r{n}@remote.test" for n in range(5000 if full else 300)]
    send(port, "alias", to=["self@remote.test"])
    send(port, "dsn", mail="RET=HDRS ENVID=a+2Bb", rcpt="NOTIFY=FAILURE ORCPT=rfc822;o@x.test")
    send(port, "utf8", to=["李@remote.test"], mail="SMTPUTF8 BODY=8BITMIME", rcpt="NOTIFY=DELAY",
         body="雪\r\n".encode())
    send(port, "quoted", to=['"a b"@remote.test'], sender="")
    send(port, "bdat", bdat=True, body=b".\r\n" + b"long " * 150 + b"\r\n")
    send(port, "large", body=lab.random.randbytes((25 if full else 1) << 20).hex("\n", 36)
         .replace("\n", "\r\n").encode() + b"\r\n")
    send(port, "many", to=many)
    send(port, "redirect", to=[REMOTE, "second@remote.test"], sender="turned@ledger.test")
    send(port, "hold", sender="held@ledger.test")
    send(edits, "milter")
    send(filters, "filter")
    send(port, "sieve", to=[ANNA])
    eventually(lambda: Counter(item["queue_name"] for item in beijing.postfix.queue()),
               equals={"deferred": 12, "hold": 1})
    originals = [beijing.postfix.tool("postcat", "-bhq", item["queue_id"]).encode()
                 .replace(b"\n", b"\r\n") for item in beijing.postfix.queue()]
    originals = {subject_of(text): text for text in originals}
    sites.wait_until_equal(ANNA)
    eventually(lambda: "held" in cluster.screen("trace " + next(
        item["queue_id"] for item in beijing.postfix.queue() if item["queue_name"] == "hold")))
    beijing.burn()

    eventually(lambda: len(outside.arrivals), equals=12, seconds=200)
    eventually(lambda: [item["queue_name"] for item in shanghai.postfix.queue()], equals=["hold"])
    shanghai.postfix.tool("postsuper", "-H", "ALL")
    shanghai.postfix.tool("postqueue", "-f")
    shadows.wait_until_replayed(shanghai)
    got = {subject_of(each.text): each for each in outside.arrivals}
    assert len(outside.arrivals) == len(got) and got.keys() == originals.keys()
    for subject, text in originals.items():
        passes = 2 if subject == "filter" else 1
        assert RECEIVED.sub(b"", got[subject].text, passes) == text, subject

    def to(subject):
        return sorted(re.match("RCPT TO:<(.*?)>", line)[1] for line in got[subject].rcpts)
    assert to("alias") == ["also@remote.test", "self@remote.test"]
    assert to("many") == sorted(many) and to("redirect") == ["other@remote.test"]
    assert to("utf8") == ["李@remote.test"] and "SMTPUTF8" in got["utf8"].mail
    assert to("quoted") == ['"a b"@remote.test'] and "FROM:<>" in got["quoted"].mail
    assert {"RET=HDRS", "ENVID=a+2Bb"} <= set(got["dsn"].mail.split())
    assert {"NOTIFY=FAILURE", "ORCPT=rfc822;o@x.test"} <= set(got["dsn"].rcpts[0].split())
    assert "NOTIFY=DELAY" in got["utf8"].rcpts[0].split()
    assert b"X-Scanned: by rspamd" in got["milter"].text and "<srs@" in got["milter"].mail
    assert b"by filter.test" in got["filter"].text


@pytest.mark.seconds(15)
def test_configure_changes_postfix_and_undoes_that(sites, beijing, lab, ledger):
    prepare(beijing, lab, rspamd_port=1, filter_port=2, returns=lab.port())
    beijing.postfix.settings["smtpd_milters"] = "inet:127.0.0.1:1"
    beijing.dovecot.start(ANNA)
    beijing.postfix.start()
    before = beijing.postfix.tool("postconf", "-n"), beijing.postfix.tool("postconf", "-M")
    beijing.feed.settings |= {"postfix.enabled": "yes", "postfix.shadow": "prefer",
                              "postfix.config_directories": beijing.postfix.config_dir}
    assert "add --yes" in beijing.feed.configure(code=1)
    assert "Postfix was reloaded" in beijing.feed.configure("--yes")
    assert "Postfix are up to date" in beijing.feed.configure("--yes")
    assert beijing.postfix.tool("postconf", "-h", "smtpd_milters").endswith("$mailquorum_milter\n")

    beijing.feed.configure("--undo-postfix")
    assert before == (beijing.postfix.tool("postconf", "-n"),
                      beijing.postfix.tool("postconf", "-M").replace(" -o smtpd_milters=\n", "\n"))
    beijing.postfix.tool("postconf", "smtpd_milter_maps=static:DISABLE")
    assert "its setting smtpd_milter_maps" in beijing.feed.configure("--yes", code=1)
