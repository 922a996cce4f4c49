"""The places in which the mail for a recipient can end. Ledger.sending() takes them."""
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Mailbox:
    client: Any  # of the ledger
    folder: str = "INBOX"

    def __str__(self) -> str:
        return f"{self.folder} of {self.client.user}"


@dataclass(frozen=True)
class Foreign:
    outside: Any  # lib/shadows.py
    address: str

    def texts(self) -> list[bytes]:
        return [text for place, text in self.outside.deliveries() if place == self]

    def __str__(self) -> str:
        return f"foreign {self.address}"


@dataclass(frozen=True)
class Pipe:
    """A command in /etc/aliases, such as a ticket system. It keeps each message as a file."""

    directory: Path

    def command(self) -> str:
        self.directory.mkdir(exist_ok=True)
        self.directory.chmod(0o777)
        return f'"|f=$(mktemp -p {self.directory}) && cat >$f && mv $f $f.mail"'

    def texts(self) -> list[bytes]:
        return [file.read_bytes().replace(b"\n", b"\r\n")
                for file in self.directory.glob("*.mail")]

    def __str__(self) -> str:
        return f"pipe {self.directory.name}"
