"""The users and aliases of the ordinary site in SQL. One file stands for a replicated database."""
import contextlib
import sqlite3
from pathlib import Path

from lib.dovecot import PASSWORD

QUOTA_BYTES = 10**9


class Accounts:
    def __init__(self, file: Path) -> None:
        self.file = file
        self.change("CREATE TABLE mailbox (email TEXT PRIMARY KEY, password, quota, active)")
        self.change("CREATE TABLE alias (source, destination)")

    def add(self, user: str) -> None:
        self.change("INSERT INTO mailbox VALUES (?, ?, ?, 1)",
                    user, "{PLAIN}" + PASSWORD, QUOTA_BYTES)

    def add_alias(self, source: str, destinations: list[str]) -> None:
        for destination in destinations:
            self.change("INSERT INTO alias VALUES (?, ?)", source, destination)

    def disable(self, user: str) -> None:
        self.change("UPDATE mailbox SET active = 0 WHERE email = ?", user)

    def change(self, statement: str, *values: str | int) -> None:
        with contextlib.closing(sqlite3.connect(self.file, timeout=60)) as db, db:
            db.execute(statement, values)
