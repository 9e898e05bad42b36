#!/usr/bin/python3
"""mirror.py FILE [PREFIX] keeps a copy of the strings with that prefix in a file of SQLite.

The position is committed together with the rows, so the program may be killed at any time. It
commits only at whole positions, so readers of the file never see a part of a transaction.
"""

import sqlite3
import sys
from typing import Any

from nodes import retry
from redis import Redis, ResponseError
from redis.crc import key_slot

SCHEMA = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS strings (key BLOB PRIMARY KEY, slot INTEGER, value BLOB);
    CREATE TABLE IF NOT EXISTS progress (prefix BLOB, position BLOB);
"""


def call(*words: object) -> Any:
    def step(r: Redis) -> Any:
        return r.execute_command(*words, NEVER_DECODE=True)

    return retry(step)


def put(db: sqlite3.Connection, key: bytes, value: bytes | None) -> None:
    if value is None:
        db.execute("DELETE FROM strings WHERE key = ?", [key])
    else:
        db.execute("REPLACE INTO strings VALUES (?, ?, ?)", [key, key_slot(key), value])


def fetch(db: sqlite3.Connection, keys: list[bytes]) -> None:
    for key, value in zip(keys, call("MGET", *keys) if keys else []):
        put(db, key, value)


def apply(db: sqlite3.Connection, changes: list[Any]) -> None:
    for event, _database, key, kind, _version, value in changes:
        if event == b"flushed":
            db.execute("DELETE FROM strings WHERE slot BETWEEN ? AND ?", value)
        elif event == b"set" and kind == b"string" and value is None:
            fetch(db, [key])  # It is beyond history-value-bytes, so we may get a later value.
        else:
            put(db, key, value)


def copy(db: sqlite3.Connection, prefix: bytes) -> bytes:
    """The scan sees each key at another time. The changes since its start even that out."""
    position: bytes = call("CHANGES.POSITION")
    db.execute("DELETE FROM strings")
    cursor, behind = None, 1
    while cursor != 0:
        cursor, keys = call("SCAN", cursor or 0, "COUNT", 1000)
        fetch(db, [key for key in keys if key.startswith(prefix)])
    while behind > 0:
        position, _, changes, behind = call("CHANGES.READ", position, "PREFIX", prefix)
        apply(db, changes)
    return position


def follow(db: sqlite3.Connection, prefix: bytes, position: bytes) -> None:
    while True:
        reply = call("CHANGES.READ", position, "PREFIX", prefix, "BLOCK", 1000, "WHOLE")
        position, is_whole, changes, _ = reply
        apply(db, changes)
        if is_whole:
            db.execute("DELETE FROM progress")
            db.execute("INSERT INTO progress VALUES (?, ?)", [prefix, position])
            db.commit()


def main(path: str, prefix: bytes) -> None:
    db = sqlite3.connect(path)
    db.executescript(SCHEMA)
    stored = db.execute("SELECT position FROM progress WHERE prefix = ?", [prefix]).fetchone()
    while True:
        try:
            follow(db, prefix, stored[0] if stored else copy(db, prefix))
        except ResponseError as error:
            if not str(error).startswith("GONE"):
                sys.exit(str(error))
            print(f"copying all keys again: {error}", flush=True)
            stored = None


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(sys.argv[1], "".join(sys.argv[2:]).encode())
