#!/usr/bin/python3
"""mirror.py FILE [PREFIX] keeps a copy of the strings with that prefix in a file of SQLite.

The position is committed together with the rows, so the program may be killed at any time. While
progress.whole is 1, the file has no part of a transaction. Values beyond history-value-bytes are
fetched, and may be too new. If those keep changing, it commits all the same, with whole = 0.
"""

import sqlite3
import sys
import time
from typing import Any

from nodes import retry
from redis import Redis, ResponseError
from redis.crc import key_slot

AHEAD_SECONDS_MAX = 1
SCHEMA = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS strings (key BLOB PRIMARY KEY, slot INTEGER, value BLOB);
    CREATE TABLE IF NOT EXISTS progress (prefix BLOB, position BLOB, whole INTEGER);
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
    try:
        for key, value in zip(keys, call("MGET", *keys) if keys else []):
            put(db, key, value)
    except ResponseError as error:
        if len(keys) > 1:
            # Together the values may be too large for one reply.
            fetch(db, keys[::2])
            fetch(db, keys[1::2])
        elif "permissions to access" in str(error):
            put(db, keys[0], None)  # SCAN also lists keys that the user may not read.
        else:
            raise


def apply(db: sqlite3.Connection, changes: list[Any]) -> bool:
    """Returns whether it has fetched a value, which may be ahead of the position."""
    wanted = set()
    for event, _database, key, kind, _version, value in changes:
        if event == b"flushed":
            db.execute("DELETE FROM strings WHERE slot BETWEEN ? AND ?", value)
        elif event == b"set" and kind == b"string" and value is None:
            wanted.add(key)
        else:
            put(db, key, value)
    # A call for each change would be slower than the writers.
    fetch(db, list(wanted))
    return bool(wanted)


def copy(db: sqlite3.Connection, prefix: bytes) -> bytes:
    """The scan sees each key at another time. The changes since its start even that out."""
    position: bytes = call("CHANGES.POSITION")
    db.execute("DELETE FROM strings")
    cursor = None
    while cursor != 0:
        cursor, keys = call("SCAN", cursor or 0, "COUNT", 1000)
        fetch(db, [key for key in keys if key.startswith(prefix)])
        # A long scan may outlast the history, so the position moves along.
        position, _, changes, _ = call("CHANGES.READ", position, "PREFIX", prefix, "COUNT", 10000)
        apply(db, changes)
    return position


def follow(db: sqlite3.Connection, prefix: bytes, position: bytes) -> None:
    is_ahead, committed = True, time.monotonic()
    while True:
        wait_ms = 1 if is_ahead else 1000
        reply = call("CHANGES.READ", position, "PREFIX", prefix, "BLOCK", wait_ms, "WHOLE")
        position, is_whole, changes, behind = reply
        is_ahead = apply(db, changes) or (is_ahead and behind > 0)
        is_overdue = time.monotonic() > committed + AHEAD_SECONDS_MAX
        if (is_whole and not is_ahead) or (is_ahead and is_overdue):
            db.execute("DELETE FROM progress")
            db.execute("INSERT INTO progress VALUES (?, ?, ?)", [prefix, position, not is_ahead])
            db.commit()
            committed = time.monotonic()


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
