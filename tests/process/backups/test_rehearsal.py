#!/usr/bin/env python3
"""After a rehearsal, the tools name all that is left of it, and delete that only with --flush."""

import struct
from pathlib import Path

import helpers  # noqa: F401
from lib import check_eq, run, temp_dir
from members import Member, Members, check_says
from released_state import done

WATCHDOG_SECONDS = 300
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
FENCED = "redis.call('FENCEMIN', KEYS[1], ARGV[1]) return redis.call('SET', KEYS[1], 'tried')"
DAY_MS = 86_400_000


def rehearse(node: Member, token: int) -> None:
    """Each of these fails if an earlier rehearsal with a higher token has left something."""
    done(node, "EVAL", FENCED, 1, "k", token)
    check_eq(done(node, "MSETNX", "a", 1, "b", 1, "c", 1, "d", 1), 1, "new keys")
    done(node, "FUNCTION", "LOAD", LIBRARY)
    check_eq((done(node, "LOCK.LIST")[1], done(node, "SESSION.LIST")), ([], []), "leases")
    done(node, "LOCK.ACQUIRE", "a", "me", "TTL", DAY_MS, "DELAY", 60000)
    done(node, "LOCK.ACQUIRE", "b", done(node, "SESSION.OPEN", "TTL", DAY_MS))


def test_an_import_and_a_restore_are_repeated() -> None:
    node = Members(1, 4).start().nodes[0]
    done(node, "FLUSHALL")
    dump, bad, backup = (Path(temp_dir(), name) for name in ("dump", "bad", "backup"))
    dump.write_bytes(b"REDIS0004\0\1k\1v\xff")
    bad.write_bytes(b"REDIS0004\xfe\x10\0\1k\1v\xff")
    done(node, "ACL", "SETUSER", "kept")
    node.verb("import", dump)
    node.verb("backup", backup)
    rehearse(node, 9)
    check_says(node.verb("import", dump), "nothing was changed", "--flush")
    everything = "keys, functions, marks of FENCEMIN or queued buckets, named locks"
    check_says(node.verb("restore", backup, status=1), everything, "--flush")
    node.verb("import", bad, "--flush", status=1)
    node.verb("restore", bad, "--flush", status=1)
    check_eq(done(node, "DBSIZE"), 5, "keys after runs that were refused")
    done(node, "FLUSHALL")
    check_says(node.verb("import", dump, status=1), "marks of FENCEMIN", "--flush")
    check_says(node.verb("import", dump, "--flush"), "FENCEMIN: 1", "imported keys: 1")
    rehearse(node, 8)
    done(node, "ACL", "SETUSER", "tried")
    check_says(node.verb("restore", backup, "--flush", "--lock-delay", 0), "deletes keys: 5")
    with node.client() as client:
        check_says(client.call("DOUGONG", "LOAD", "FLUSH", 3), "NOTEMPTY")
    check_eq(done(node, "MGET", "k", "a"), [b"v", None], "keys after a flush that came late")
    check_eq(sorted(done(node, "ACL", "USERS")), [b"default", b"kept"], "users")
    rehearse(node, 7)


def test_an_unfinished_load_is_given_up() -> None:
    node = Members(1, 1).start().nodes[0]
    done(node, "FLUSHALL")
    dump = Path(temp_dir(), "dump")
    dump.write_bytes(b"REDIS0004\0\1k\1v\xff")
    with node.client() as client:
        done(client, "DOUGONG", "LOAD", "BEGIN", "rehearsal")
        done(client, "SET", "left", 1)
    check_says(node.verb("import", dump, status=1), "rehearsal", "--flush")
    check_says(node.verb("import", dump, "--flush"), "unfinished")
    check_eq(done(node, "KEYS", "*"), [b"k"], "keys")
    switch = "--follow", node.address(), "--switch", "--flush"
    check_says(node.verb("import", *switch, status=2), "without --switch")


def test_a_flush_takes_the_rights_to_delete() -> None:
    node = Members(1, 1).start().nodes[0]
    done(node, "FLUSHALL")
    dump = Path(temp_dir(), "dump")
    dump.write_bytes(b"REDIS0004\0\1k\1v\xff")
    rehearse(node, 9)
    flush = "DOUGONG", "LOAD", "FLUSH", 0
    step = "DOUGONG", "ZNODES", "{06S}z", struct.pack(">iqqq", 6, 1, 0, 0)
    done(node, "ACL", "SETUSER", "mover", "on", "nopass")
    with node.client() as client:
        done(client, "AUTH", "mover", "any")
        for lack in "-flushall", "-function|flush", "-fencemin", "resetkeys ~?":
            done(node, "ACL", "SETUSER", "mover", "~*", "+@all", *lack.split())
            check_says(client.call(*flush), "NOPERM")
        for lack in "zk|write", "zk|super":
            done(node, "ACL", "SETUSER", "mover", "~*", "+@all", f"-{lack}")
            check_says(client.call(*flush, "ZNODES"), "NOPERM", lack)
            check_says(client.call(*step), "NOPERM", lack)
    words = "import", dump, "--flush", "--user", "mover", "--pass", "any"
    done(node, "ACL", "SETUSER", "mover", "-flushall")
    check_says(node.verb(*words, status=1), "+flushall")
    check_eq((done(node, "DBSIZE"), len(done(node, "LOCK.LIST")[1])), (5, 2), "keys and locks")
    done(node, "ACL", "SETUSER", "mover", "+flushall")
    check_says(node.verb(*words), "imported keys: 1")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
