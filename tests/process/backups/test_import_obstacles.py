#!/usr/bin/env python3
"""One run of an import names all that is in its way, and has written nothing by then."""

import struct
from pathlib import Path

import helpers  # noqa: F401
from lib import check, check_eq, run, temp_dir
from members import Members, check_says
from released_state import done

WATCHDOG_SECONDS = 300
REGISTER = b"redis.register_function('%s', function() return 7 end)"
FIRST_ID = struct.pack(">QQ", 1, 0)


def strings(*texts: bytes) -> bytes:
    return b"".join(struct.pack(">H", 0x4000 | len(text)) + text for text in texts)


def library(name: bytes, code: bytes) -> bytes:
    return b"\xf5" + strings(b"#!lua name=%s\n%s" % (name, code))


def stream(key: bytes, live: int = 1, length: int = 1, last: int = 1, owned: int = 1) -> bytes:
    """It has the entry 1-0, which is pending in one group. The defaults are the true numbers."""
    body = b"".join(bytes([item, 1]) for item in (live, 0, 1, 8, 0, 2, 0, 0, 9, 4))
    node = strings(FIRST_ID, struct.pack("<IH", len(body) + 7, 10) + body + b"\xff")
    consumer = b"\1c" + bytes(8) + b"\1" + struct.pack(">QQ", owned, 0)
    group = b"\1g\1\0\1" + FIRST_ID + bytes(8) + b"\1\1" + consumer
    return b"\x0f" + strings(key) + b"\1" + node + bytes([length, last, 0, 1]) + group


def dump_of(*items: bytes) -> Path:
    path = Path(temp_dir(), "dump.rdb")
    path.write_bytes(b"REDIS0010" + b"".join(items) + b"\xff" + bytes(8))
    return path


def test_each_obstacle_is_named_and_can_be_skipped() -> None:
    node = Members(1, 1).start().nodes[0]
    done(node, "FLUSHALL")
    odd = {"long": stream(b"long", length=3), "node": stream(b"node", live=2)}
    odd |= {"short": stream(b"short", length=0), "behind": stream(b"behind", last=0)}
    bad = {
        "syntax": library(b"syntax", b"if"),
        "raises": library(b"raises", b"redis.call('PING')"),
        "idle": library(b"idle", b"local a"),
        "clash": library(b"clash", REGISTER % b"a" + REGISTER % b"F"),
        "k": b"\0" + strings(b"k", b"second"),
        "set": b"\2\3set\2" + strings(b"m", b"m"),
        "packed": b"\x10" + strings(b"packed", b"no listpack"),
        "pending": stream(b"pending", owned=2),
    }
    early = b"\xf6" + strings(b"early", b"LUA") + b"\1" + strings(b"about", REGISTER % b"a")
    first = library(b"good", REGISTER % b"f"), b"\0" + strings(b"k", b"first")
    dump = dump_of(*first, *bad.values(), *odd.values(), early)
    names = [f'"{name}"' for name in bad | odd]
    done(node, "CONFIG", "SET", "maxmemory", 100)
    check_says(node.verb("import", dump, status=1), *names, "(8 in all)", "maxmemory of 100")
    check_eq((done(node, "DBSIZE"), done(node, "FUNCTION", "LIST")), (0, []), "an open cluster")
    done(node, "CONFIG", "SET", "maxmemory", 0)
    check_says(node.verb("import", dump, "--skip"), *names, "keys: 5, libraries: 2; left out: 8")
    check_eq([done(node, "FCALL", name, 0) for name in "af"], [7, 7], "functions")
    check_eq(done(node, "GET", "k"), b"first", "a key that came twice")
    for key in odd:
        pending = done(node, "XREADGROUP", "GROUP", "g", "c", "STREAMS", key, 0)[0][1]
        check_eq((done(node, "XLEN", key), pending), (1, [[b"1-0", [b"8", b"9"]]]), key)


def test_missing_rights_are_named() -> None:
    node = Members(1, 1).start().nodes[0]
    done(node, "FLUSHALL")
    dump = dump_of(b"\0" + strings(b"theirs", b"v"), stream(b"ours", length=2))
    rights = "on >secret ~ours ~dougong:* +@all -xsetid -watch -function -zadd -acl"
    done(node, "ACL", "SETUSER", "mover", *rights.split())
    words = "import", dump, "--user", "mover", "--pass", "secret"
    said = node.verb(*words, status=1)
    check_says(said, '"theirs"', "XSETID", "WATCH", "FUNCTION")
    check(said.count("cannot send") == 4, said)
    check_eq(done(node, "DBSIZE"), 0, "an open cluster")
    done(node, "ACL", "SETUSER", "mover", "~theirs", "+xsetid", "+watch", "+function")
    check_says(node.verb(*words), "imported keys: 2")


def released_id(dump: Path) -> str:
    """Returns the id that released tools give to the load of this file."""
    data, crc = dump.read_bytes()[:-8], 0
    for _ in range(2):
        crc = 0
        for byte in data:
            crc ^= byte
            for _ in range(8):
                crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
        data = struct.pack("<Q", crc)
    return f"import-1-{crc:016x}"


def test_the_load_of_an_older_tool_goes_on_if_its_batches_are_the_same() -> None:
    node = Members(1, 1).start().nodes[0]
    done(node, "FLUSHALL")
    key = b"\0" + strings(b"k", b"v")
    twice = b"\2\3set\2" + strings(b"m", b"m")
    for odd in key + key, twice, stream(b"s", owned=2), b"\xfc" + b"\xff" * 8 + key:
        dump = dump_of(odd)
        done(node, "DOUGONG", "LOAD", "BEGIN", released_id(dump))
        check_says(node.verb("import", dump, "--skip", status=1), released_id(dump), "--flush")
        done(node, "DOUGONG", "LOAD", "ABORT")
    dump = dump_of(key, stream(b"s"), b"\xfe\x10" + key)
    done(node, "DOUGONG", "LOAD", "BEGIN", released_id(dump))
    check_says(node.verb("import", dump, "--skip"), "imported keys: 2")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
