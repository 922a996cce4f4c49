"""`mailfeed configure` gives a running Dovecot hints and retention, and leaves no trace."""
import http.server
import json
import threading

import pytest

from lib.dovecot import versions
from lib.wait import eventually

ANNA = "anna@beijing.test"
pytestmark = pytest.mark.seconds(4)


@pytest.fixture
def dovecot(beijing):
    beijing.dovecot.before_start = lambda: None
    return beijing.dovecot


@pytest.fixture
def hints(beijing):
    """Listens instead of the feed. It is a list with the fields of each event."""
    events = []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            events.append(event["fields"])
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    host, port = beijing.feed.settings["dovecot.hints"].split(":")
    with http.server.ThreadingHTTPServer((host, int(port)), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield events
        server.shutdown()


def files(dovecot):
    return {file.name: file.read_bytes()
            for file in (dovecot.config_file, *dovecot.dir.glob("conf.d/*"))}


def test_deleted_mail_is_kept_until_the_file_is_removed(beijing, dovecot):
    def server_deletes(uid):
        dovecot.adm(f"expunge -S {dovecot.dir}/run/doveadm-server -u {ANNA} mailbox INBOX "
                    f"uid {uid}")

    def kept():
        return [*dovecot.kept.rglob("cur/*"), *dovecot.kept.rglob("new/*")]

    dovecot.start(ANNA)
    dovecot.deliver(ANNA, 2)
    before = files(dovecot)
    assert "lazy_expunge" in beijing.feed.configure("--print")
    assert "add --yes" in beijing.feed.configure(code=1)
    assert files(dovecot) == before and not dovecot.kept.exists()

    (dovecot.kept / "homes").mkdir(parents=True)
    assert "has other files" in beijing.feed.configure("--yes", code=1)
    (dovecot.kept / "homes").rmdir()

    assert "The file works" in beijing.feed.configure("--yes")
    assert files(dovecot).items() > before.items()
    assert "reloaded" not in beijing.feed.configure()
    dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")  # the administrator deletes for good
    dovecot.make_directory(dovecot.kept / ANNA / "mail")
    server_deletes(2)
    assert len(kept()) == 1 and dovecot.fetch(ANNA, "uid") == []

    assert "was removed" in beijing.feed.configure("--undo")
    assert files(dovecot) == before and len(kept()) == 1


@pytest.mark.parametrize("newest", [False, True])
def test_each_change_sends_a_hint_with_nothing_but_user_and_command(beijing, ledger, hints, newest):
    def hints_of(step):
        """Repeats the step, because Dovecot drops a hint that takes long."""
        eventually(lambda: (step(), user in [fields["user"] for fields in hints])[1])

    def fetches(client, item):
        with client.imap(beijing) as imap:
            imap.select()
            assert imap.uid("FETCH", "1", item)[0] == "OK"

    steps = {"gets-mail": lambda client: client.gets_mail_by_lmtp(at=beijing),
             "appends": lambda client: client.appends(at=beijing),
             "pops": lambda client: client.pops(at=beijing),
             "reads": lambda client: fetches(client, "(UID BODY[TEXT])"),
             "reads-rfc822": lambda client: fetches(client, "(RFC822)")}
    beijing.dovecot.version = versions()[-newest]
    beijing.dovecot.start("peeks", *steps)
    fetches(ledger.client("peeks"), "(RFC822.SIZE RFC822.HEADER BODY BODY.PEEK[])")
    for user, step in steps.items():
        hints_of(lambda: step(ledger.client(user)))
    assert {fields.pop("user") for fields in hints} == set(steps)
    assert {fields.pop("cmd_name", "") for fields in hints} == {"", "APPEND", "UID FETCH"}
    assert not any(hints)


def test_a_dovecot_that_does_not_read_the_file_gets_the_line_to_add(beijing, dovecot):
    dovecot.start(ANNA)
    without = dovecot.config_file.read_text().replace("!include_try conf.d/*.conf\n", "")
    dovecot.config_file.write_text(without)
    line = beijing.feed.configure("--yes", code=1).splitlines()[-1]
    assert not (dovecot.dir / "conf.d").exists()

    dovecot.config_file.write_text(f"{without}{line}\n")
    assert "The file works" in beijing.feed.configure("--yes")


@pytest.mark.dovecot23
def test_a_file_that_dovecot_2_3_reads_too_early_is_taken_back(beijing, dovecot):
    dovecot.version = "2.3"
    dovecot.start(ANNA)
    with dovecot.config_file.open("a") as config:
        config.write("mail_plugins = $mail_plugins zlib\n")
    before = files(dovecot)
    assert "would lose the plugin zlib" in beijing.feed.configure("--yes", code=1)
    assert files(dovecot) == before


@pytest.mark.root
@pytest.mark.dovecot23
def test_dovecot_2_4_starts_beside_the_file_of_2_3(beijing, dovecot):
    dovecot.version = "2.3"
    dovecot.start(ANNA)
    beijing.feed.configure("--yes")
    dovecot.stop()

    dovecot.version = "2.4"
    dovecot.start()
    assert "The file works" in beijing.feed.configure("--yes")
    assert sorted(files(dovecot)) == ["dovecot.conf", "zz-mailquorum.conf"]
