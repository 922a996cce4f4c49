"""mbsync: a real mail program that remembers UIDs, and downloads only what it takes for new."""
from collections import Counter

from lib.dovecot import PASSWORD
from lib.lab import run
from lib.ledger import MESSAGE_ID

CONFIG = """IMAPStore server
Host {at.dovecot.address}
Port {at.imap_port}
User {user}
Pass {password}
SSLType None
AuthMechs LOGIN

MaildirStore local
Path {directory}/
Inbox {directory}/INBOX

Channel all
Far :server:
Near :local:
Patterns *
Create Near
Sync PullNew
SyncState *
"""


class Mbsync:
    def __init__(self, lab, user, at):
        self._dir = lab.dir / f"mbsync-{user}"
        self._dir.mkdir()
        (self._dir / "rc").write_text(CONFIG.format(at=at, user=user, password=PASSWORD,
                                                    directory=self._dir))

    def pulls(self):
        """Syncs, and returns how often each id was downloaded so far. It deletes no message."""
        run("mbsync", "--config", self._dir / "rc", "all")
        return Counter(MESSAGE_ID.search(file.read_bytes())[1].decode()
                       for part in ("new", "cur") for file in self._dir.glob(f"*/{part}/*"))
