#!/usr/bin/env python3
"""DOUGONG CATALOG gives scripts in pieces, believes no bytes, and keeps them out of sight."""

import hashlib
import struct

import helpers  # noqa: F401
from lib import ReplyError, check, check_eq, run, wait_until
from logins import whole_log
from members import SETTLE_SECONDS, Members, check_says

WATCHDOG_SECONDS = 200
LIBRARY = b"#!lua name=lib\nredis.register_function('one', function() return 1 end)"
TRANSIENT = ("TRYAGAIN", "CLUSTERDOWN", "UNKNOWNRESULT")
MIB = 1 << 20


def ask(client, *words):
    replies = []

    def is_final():
        replies.append(client.call(*words))
        return not (isinstance(replies[-1], ReplyError) and replies[-1].startswith(TRANSIENT))

    wait_until(is_final, SETTLE_SECONDS, f"an answer to {words[0]}")
    return replies[-1]


def catalog(client, *words):
    return ask(client, "DOUGONG", "CATALOG", *words)


def values_of(records):
    while records:
        end = 5 + struct.unpack_from("<I", records, 1)[0]
        yield records[5:end]
        records = records[end:]


def libraries(text):
    """Only the text is true."""
    items = (b"other", b"0" * 40, text, b"")
    return b"\1" + b"".join(struct.pack("<I", len(item)) + item for item in items)


def test_scripts_come_in_pieces() -> None:
    scripts = [b"return %d" % i + b" " * 20000 for i in range(40)] + [b"", b" " * MIB]
    with Members(1).start().nodes[0].client() as client:
        for script in scripts:
            ask(client, "SCRIPT", "LOAD", script)
        cursor, pieces = 0, []
        while cursor != 0 or not pieces:
            cursor, records = catalog(client, "SCRIPTS", cursor)
            pieces.append(records)
        check(len(pieces) > 1, "several pieces")
        check(sorted(values_of(b"".join(pieces))) == sorted(scripts), "each script comes once")
        for words in (("SCRIPTS", -1), ("SCRIPTS", "x"), ("SCRIPTS",), ("READ", 1), ("ELSE",)):
            check_says(catalog(client, *words), "ERR")


def test_only_sound_records_are_stored() -> None:
    node = Members(1).start().nodes[0]
    good = libraries(LIBRARY)
    with node.client() as client:
        check_says(catalog(client, "STORE", "LIBRARIES", good), "ERR", "loads")
        ask(client, "FLUSHALL")
        client.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        check_eq(ask(client, "DOUGONG", "LOAD", "BEGIN", "a"), "OK", "BEGIN")
        for bad in (b"", b"\2", good[:-1], good + good[1:], libraries(b"("), b"\1" * (8 * MIB + 2)):
            check_says(catalog(client, "STORE", "LIBRARIES", bad), "ERR")
        for words in (("SCRIPT", "("), ("SCRIPT", " " * (MIB + 1)), ("USERS", "hush"), ("X", "")):
            check_says(catalog(client, "STORE", *words), "ERR")
        check_eq(catalog(client, "READ"), [0, 0, 0, 0, b""], "the catalog")
        for _ in range(2):
            check_eq(catalog(client, "STORE", "LIBRARIES", good), "OK", "STORE")
        check_eq(ask(client, "FCALL", "one", 0), 1, "the function")
        digest = hashlib.sha1(LIBRARY).hexdigest().encode()
        check(digest in catalog(client, "READ")[4], "the digest is computed anew")
        check(
            "hush" not in f"{client.call('SLOWLOG', 'GET', -1)}{whole_log(node)}",
            "users are hidden",
        )


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
