#!/usr/bin/env python3
"""A restore brings the newest users, functions and settings, and no load opens above the limit."""

import re
import subprocess
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
from lib import BINARY, check, check_eq, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, VERB_SECONDS, Member, Members, Dataset, check_says, facts_of
from released import binary_of
from released_state import done

WATCHDOG_SECONDS = 300
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
SMALL_CACHE = ["--maxmemory", "50kb", "--maxmemory-policy", "allkeys-lru"]
SETTINGS = {
    "maxmemory": "1000000",
    "maxmemory-policy": "volatile-ttl",
    "maxmemory-databases": "0,1,7",
    "notify-keyspace-events": "xE",
}


def lone(*options: str) -> Member:
    node = Members(1, 4, options).start().nodes[0]
    done(node, "FLUSHALL")
    return node


def file_of(*words: Any, binary: str = BINARY) -> Path:
    """Runs a verb whose last argument is the file that it writes."""
    file = Path(temp_dir(), "file")
    subprocess.run([binary, *words, file], capture_output=True, timeout=VERB_SECONDS, check=True)
    return file


def backup(node: Member) -> Path:
    return file_of("backup", "--connect", node.address())


def rescue(node: Member, binary: str = BINARY) -> Path:
    return file_of("rescue", "--accept-loss", "--data", node.data, binary=binary)


def test_the_settings_come_with_the_keys() -> None:
    old, new = lone(*SMALL_CACHE), lone(*SMALL_CACHE)
    done(old, "CONFIG", "SET", *(word for pair in SETTINGS.items() for word in pair))
    dataset = Dataset(old, 100, 2000)
    check_says(new.verb("restore", backup(old)), "in force", "volatile-ttl")
    check_eq(facts_of(done(new, "CONFIG", "GET", *SETTINGS)), SETTINGS, "the settings")
    new.kill()
    new.start()
    dataset.verify(new)
    check_eq(done(new, "CONFIG", "GET", "maxmemory")[1], b"1000000", "after a restart")


def test_events_of_new_keys_outlast_a_restore() -> None:
    old, new = lone(), lone()
    done(old, "CONFIG", "SET", "notify-keyspace-events", "AKn")
    new.verb("restore", backup(old))
    with new.client() as listener:
        listener.call("SUBSCRIBE", "__keyspace@0__:k")
        done(new, "SET", "k", 1)
        check_eq(listener.read()[2], b"new", "the first event")


def refused_bytes(node: Member, *words: Any) -> int:
    said = node.verb(*words, status=1)
    check_eq(node.call("DBSIZE"), 0, "an open and empty cluster")
    return int(re.findall(r"the data has (?:about )?(\d+) bytes", said)[0])


def counted_bytes(node: Member) -> int:
    return sum(done(node, "MEMORY", "USAGE", key) for key in done(node, "KEYS", "*"))


def test_a_restore_must_fit_to_the_byte() -> None:
    old, new = lone(), lone(*SMALL_CACHE)
    done(old, "SET", "string", "x" * 60_000, "EX", 9999)
    done(old, "SADD", "set", *range(3000))
    size = counted_bytes(old)
    check_eq(refused_bytes(new, "restore", backup(old)), size, "without settings")
    done(old, "CONFIG", "SET", "maxmemory", size - 1)
    file = backup(old)
    check_eq(refused_bytes(new, "restore", file, "--keep-settings"), size, "the new limit")
    done(new, "CONFIG", "SET", "maxmemory", size)
    check_eq(refused_bytes(new, "restore", file), size, "the backup's limit")
    new.verb("restore", file, "--keep-settings")
    check_eq(counted_bytes(new), size, "what is there")


def check_estimate(node: Member, commands: Any, excess: float) -> None:
    with node.client(SETTLE_SECONDS) as client:
        client.pipeline([("CONFIG", "SET", "maxmemory", 0), ("FLUSHALL",), *commands])
    dump = file_of("export", backup(node))
    done(node, "FLUSHALL")
    done(node, "CONFIG", "SET", "maxmemory", 1)
    estimate = refused_bytes(node, "import", dump)
    done(node, "CONFIG", "SET", "maxmemory", estimate)
    node.verb("import", dump)
    size = counted_bytes(node)
    check(size <= estimate <= size * excess + 200, f"{commands[0][0]}: {estimate} for {size}")


def test_an_import_knows_its_size_beforehand() -> None:
    node = lone()
    pairs = [word for n in range(2000) for word in (n, f"name:{n}")]
    stream = [("XADD", "k", "*", "field", n) for n in range(300)]
    for commands in (
        [("SET", "k", "x" * 1_100_000), ("SET", "short", "x", "EX", 9999)],
        [("RPUSH", "k", *pairs)],
        [("HSET", "k", *pairs), ("HSET", "small", *pairs[:1000])],
        [("HSET", "k", *pairs), ("HEXPIRE", "k", 9999, "FIELDS", 900, *range(900))],
        [("SADD", "k", *pairs), ("SADD", "small", *range(10**9, 10**9 + 500))],
        [("ZADD", "k", *pairs), ("ZADD", "small", *pairs[:250])],
        [*stream, "XGROUP CREATE k g 0".split(), "XREADGROUP GROUP g c STREAMS k >".split()],
    ):
        check_estimate(node, commands, 1.04)


def shapes(count: int, size: int) -> Iterator[list[Any]]:
    names = [f"{n * 7919 % count}".rjust(size if n % 4 else 1, "x") for n in range(count)]
    for key in "k", "long" * 200:
        yield [("SET", f"{key}{n}", names[n], "EX", 9999) for n in range(min(count, 50))]
    for words in "RPUSH k", "SADD k", "PFADD k", "ZADD k -0", "XADD k * field":
        yield [(*words.split(), name) for name in names]
    yield [("HSET", "k", name, 1) for name in names]
    yield [("HSETEX", "k", "EX", 9999, "FIELDS", 1, name, name) for name in names]
    yield [("XGROUP", "CREATE", "k", name, 0, "MKSTREAM") for name in names[:300]]
    stream: list[Any] = [("XADD", "k", "*", name, 1) for name in names]
    for group in "ab":
        stream += [("XGROUP", "CREATE", "k", group, 0)]
        for name in names[:100]:
            stream += [("XREADGROUP", "GROUP", group, name, "COUNT", 60, "STREAMS", "k", ">")]
    yield stream
    if count > 100:  # It goes in pieces, with stand-ins for the pending entries.
        yield [*stream, ("XTRIM", "k", "MAXLEN", 0), ("XADD", "k", "*", "large", "x" * 2_200_000)]


@long("src/model/keyspace/", "src/program/migrate/", "src/command/rdb/")
def test_no_shape_is_larger_than_its_estimate() -> None:
    node = lone()
    for count, size, copies in (3, 1, 99), (70, 60, 30), (9, 2040, 9), (6000, 1, 0), (3000, 999, 0):
        for commands in shapes(count, size):
            check_estimate(node, [*commands, *[("COPY", "k", n) for n in range(copies)]], 1.15)


def three_states(binary: str) -> tuple[Member, Path, Path, Path]:
    """Returns a rescue, a later backup and a still later rescue, each with one user of its own."""
    node = Member(1)
    node.binary = binary
    files = []
    for number in range(3):
        node.start()
        wait_until(lambda: node.status()["healthy"], SETTLE_SECONDS, "healthy")
        done(node, "ACL", "SETUSER", number)
        done(node, "ACL", "DELUSER", number - 1)
        done(node, "FUNCTION", "LOAD", "REPLACE", LIBRARY.replace("1", str(number)))
        done(node, "CONFIG", "SET", "maxmemory", 1000 + number)
        done(node, "SET", "state", number)
        taken = backup(node) if number == 1 else None
        node.kill()
        files.append(taken or rescue(node))
    return node, files[0], files[1], files[2]


def check_state(number: int, limit: int, *words: Any) -> None:
    node = lone()
    node.verb("restore", *words)
    check_eq(done(node, "ACL", "USERS"), [b"%d" % number, b"default"], "the users")
    check_eq(done(node, "FCALL", "one", 0), number, "the function")
    check_eq(int(done(node, "CONFIG", "GET", "maxmemory")[1]), limit, "the limit")


def test_the_newest_catalog_wins() -> None:
    _, before, taken, after = three_states(BINARY)
    check_state(1, 1001, before, taken)
    check_state(2, 1002, after, taken, before)


@long("src/program/backup/", "src/program/rescue/")
def test_the_newest_catalog_wins_among_released_files() -> None:
    node, before, taken, after = three_states(binary_of(18))
    check_state(1, 0, before, taken)
    check_state(2, 1002, after, taken)
    silent = rescue(node, binary_of(18))
    check_says(lone().verb("restore", silent, taken, status=1), "--catalog-from")
    check_state(2, 0, silent, taken, "--catalog-from", silent)
    check_state(1, 0, silent, taken, "--catalog-from", taken)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
