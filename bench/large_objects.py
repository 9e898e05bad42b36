#!/usr/bin/env python3
"""Collections and large strings on three nodes, checked against the required ratios.

    bench/run collections [PART...] [--seconds 1] [--repeats 3] [--elements N] [--big-mib N]

growth  changes in objects of ten times the elements, and strings of 10 MB beside 100 bytes
rates   common commands beside SET, and beside Redis and Valkey
big     far more lists and hashes than the cache holds, with checked answers and no election

The last lines name what is missed. A run of all parts is saved in build/bench-results.
"""

import argparse
import hashlib
import random
import socket
import time
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import islice
from typing import Callable

from goals import SET_50, UNIT_OF, VALUE, AnyCell, Client, Goal, Load, Loaded, add_once, compare
from goals import is_side_by_side, once, request
from lib import NODES, RUN_SECONDS_MAX, Cell, Dougong, Figures, Report, System, chosen_parts, joined
from lib import run_bench, running
from rivals import SIDE_BY_SIDE, add_systems, chosen

CLIENTS = 50
FILL_BATCH = 100_000
SHORT_STRINGS = 5000
RANGED_ELEMENTS = 5000
SHORT_BYTES = 100
LONG_BYTES = 10_000_000
GROWTH_MAX = 1.5
STRING_GROWTH_MAX = 3.0
BIG_CACHE_MIB = 64
BIG_OBJECTS = 32
BIG_VALUE_BYTES = 512
BIG_BATCH = 256
BIG_SAMPLES = 2000

Words = tuple[object, ...]
Place = tuple[str, int]  # a key and the number of an element
Exchange = tuple[bytes, bytes]  # a request and the reply that it must get


def converse(system: System, exchanges: Iterable[Exchange], pipeline: int = 1, at: int = 0) -> None:
    """Sends the requests to one server, and fails at the first wrong reply."""
    address, left = ("127.0.0.1", system.servers[at].port), iter(exchanges)
    with socket.create_connection(address, RUN_SECONDS_MAX) as conn, conn.makefile("rb") as stream:
        while batch := list(islice(left, pipeline)):
            conn.sendall(b"".join(sent for sent, _ in batch))
            for sent, wanted in batch:
                got = stream.readline()
                if wanted.startswith(got):
                    got += stream.read(len(wanted) - len(got))
                if got != wanted:
                    raise RuntimeError(f"{system.name}: {sent[:60]!r} got {got[:200]!r}")


def integer(number: int) -> bytes:
    return b":%d\r\n" % number


def element(number: int) -> str:
    return f"{number:020d}"


def additions(key: str, numbers: range, value: Callable[[int], str] = element) -> Exchange:
    """Extends an object, of the type that the key's name says, that has all lower numbers."""
    if key.startswith("list"):
        return request("RPUSH", key, *map(value, numbers)), integer(numbers.stop)
    if key.startswith("set"):
        return request("SADD", key, *map(element, numbers)), integer(len(numbers))
    if key.startswith("zset"):
        scored = [word for n in numbers for word in (n, element(n))]
        return request("ZADD", key, *scored), integer(len(numbers))
    words = [word for n in numbers for word in (element(n), value(n))]
    return request("HSET", key, *words), integer(len(numbers))


def fill(system: System, key: str, count: int, value: Callable[[int], str] = element) -> None:
    batches = (range(count)[n : n + FILL_BATCH] for n in range(0, count, FILL_BATCH))
    converse(system, (additions(key, numbers, value) for numbers in batches))


# ---- growth --------------------------------------------------------------------------------------

# Each gets the object's size and a random place in it. All but APPEND leave the size as it is.
Unit = Callable[[int, int], list[Words]]
CHANGES: dict[str, Unit] = {
    "LPUSH and RPOP": lambda n, at: [("LPUSH", f"list{n}", element(at)), ("RPOP", f"list{n}")],
    "LSET": lambda n, at: [("LSET", f"list{n}", at, element(-at))],
    "HSET": lambda n, at: [("HSET", f"hash{n}", element(at), element(-at))],
    "SREM and SADD": lambda n, at: [(verb, f"set{n}", element(at)) for verb in ("SREM", "SADD")],
    "ZADD": lambda n, at: [("ZADD", f"zset{n}", random.randrange(n), element(at))],
    "ZADD and ZPOPMIN": lambda n, at: [("ZADD", f"zset{n}", -1, -at), ("ZPOPMIN", f"zset{n}")],
    "ZRANGE of 100": lambda n, at: [("ZRANGE", f"zset{n}", at, at + 99)],
}
STRING_COMMANDS: dict[str, Unit] = {
    "SETBIT": lambda n, at: [("SETBIT", f"string{n}", at * 8, bit) for bit in (1, 0)],
    "SETRANGE": lambda n, at: [("SETRANGE", f"string{n}", at, at % 10)],
    "GETRANGE": lambda n, at: [("GETRANGE", f"string{n}", at, at + 9)],
    # Appends to a single short string would soon make it a long one.
    "APPEND": lambda n, at: [("APPEND", f"string{n}" if n > SHORT_BYTES else any_short(), "x")],
}


def any_short() -> str:
    return f"short{random.randrange(SHORT_STRINGS)}"


def load_of(name: str, unit: Unit, size: int) -> Load:
    def encoded() -> tuple[bytes, int]:
        commands = unit(size, random.randrange(size))
        return b"".join(request(*words) for words in commands), len(commands)

    UNIT_OF[name] = encoded
    return Load(name, name, CLIENTS, 1)


def growth(options: argparse.Namespace) -> Report:
    counts, sizes = (options.elements, options.elements // 10), (LONG_BYTES, SHORT_BYTES)
    goals = []
    for units, pair, noun, most in (
        (CHANGES, counts, "elements", GROWTH_MAX),
        (STRING_COMMANDS, sizes, "bytes", STRING_GROWTH_MAX),
    ):
        for name, unit in units.items():
            large, small = (load_of(f"{name}, {n:,} {noun}", unit, n) for n in pair)
            goals += [Goal(large, small, "p50", most), Goal(large, small, "cpu_us", None)]
    strings = {f"string{n}": n for n in sizes} | {
        f"short{n}": SHORT_BYTES for n in range(SHORT_STRINGS)
    }
    with running([Dougong]) as [system]:
        for count in counts:
            for kind in ("list", "hash", "set", "zset"):
                fill(system, f"{kind}{count}", count)
        converse(
            system, ((request("SET", k, "x" * n), b"+OK\r\n") for k, n in strings.items()), 500
        )
        return compare([Loaded(system, Client(options.seconds))], goals, options)


# ---- rates ---------------------------------------------------------------------------------------


def cell_of(name: str, *words: str) -> Cell:
    return Cell(f"{name}, {CLIENTS} clients", "", CLIENTS, 1, False, (words,))


LPUSH = cell_of("LPUSH", "LPUSH", "pushed", VALUE)
RPOP = cell_of("RPOP", "RPOP", "list-popped")
HSET = cell_of("HSET", "HSET", "fields", "field:__rand_int__", VALUE)
SADD = cell_of("SADD", "SADD", "added", "member:__rand_int__")
ZADD = cell_of("ZADD", "ZADD", "scored", "__rand_int__", "member:__rand_int__")
ZPOPMIN = cell_of("ZPOPMIN", "ZPOPMIN", "zset-popped")
ZRANGE = cell_of("ZRANGE of 100", "ZRANGE", "zset", "0", "99")
LRANGE = cell_of("LRANGE of 100", "LRANGE", "list", "0", "99")
HGETALL = cell_of("HGETALL of 100", "HGETALL", "hash")
WRITES = (LPUSH, RPOP, HSET, SADD, ZADD, ZPOPMIN)
RATES = [
    *(Goal(cell, "redis", "rate", 0.8, 1.0) for cell in (*WRITES, LRANGE, HGETALL, ZRANGE)),
    *(Goal(cell, SET_50, "rate", 0.9) for cell in WRITES),
]


class Filled(Loaded):
    """Adds what a run of pops takes, since popping from an absent key costs next to nothing."""

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        if cell == RPOP:
            with self.unmeasured():
                fill(self.system, "list-popped", requests, lambda _: VALUE)
        if cell == ZPOPMIN:
            with self.unmeasured():
                fill(self.system, "zset-popped", requests)
        return super().measure(cell, requests)


def is_elsewhere(goal: Goal) -> bool:
    """`bench/run cached` has these."""
    return is_side_by_side(goal) and goal.cell in (RPOP, ZADD)


def rates(options: argparse.Namespace) -> Report:
    goals = once(RATES, options, is_elsewhere, (SET_50, LPUSH, RPOP, ZADD))
    client = Client(options.seconds)
    with running(chosen(SIDE_BY_SIDE, options)) as systems:
        for system in systems:
            fill(system, "list", RANGED_ELEMENTS)
            fill(system, "hash", 100)
            fill(system, "zset", RANGED_ELEMENTS)
        return compare([Filled(system, client) for system in systems], goals, options)


# ---- more than the cache holds -------------------------------------------------------------------


class SmallCache(Dougong):
    more = ("--cache-memory", f"{BIG_CACHE_MIB}mb")


def big_value(key: str, number: int) -> str:
    return hashlib.shake_128(f"{key} {number}".encode()).hexdigest(BIG_VALUE_BYTES // 2)


def big_visits(keys: list[str], count: int, changed: dict[Place, str]) -> Iterator[Exchange]:
    """Reads what has been changed before, then reads and changes random places."""
    places = [(random.choice(keys), random.randrange(count)) for _ in range(BIG_SAMPLES)]
    writes = []  # They come last, because each read would wait for the write before it.
    for key, at in dict.fromkeys([*changed, *places]):
        old = changed.get((key, at), big_value(key, at))
        new = changed[key, at] = big_value(old, at)
        wanted = f"${len(old)}\r\n{old}\r\n".encode()
        if key.startswith("list"):
            yield request("LINDEX", key, at), wanted
            writes.append((request("LSET", key, at, new), b"+OK\r\n"))
        else:
            yield request("HGET", key, element(at)), wanted
            writes.append((request("HSET", key, element(at), new), integer(0)))
    yield from writes


def big(options: argparse.Namespace) -> Report:
    keys = [f"{kind}{n}" for n in range(BIG_OBJECTS // 2) for kind in ("list", "hash")]
    count = (options.big_mib << 20) // BIG_VALUE_BYTES // len(keys)
    batches = [range(count)[n : n + BIG_BATCH] for n in range(0, count, BIG_BATCH)]
    changed: dict[Place, str] = {}
    with running([SmallCache]) as [system]:
        terms, started = data_terms(system), time.monotonic()
        converse(system, (additions(k, b, partial(big_value, k)) for k in keys for b in batches), 8)
        filled = time.monotonic()
        for at in range(NODES):
            converse(system, big_visits(keys, count, changed), CLIENTS, at)
        elections = data_terms(system) - terms
        line = (
            f"{options.big_mib} MiB of lists and hashes with {BIG_CACHE_MIB} MiB of cache: written "
            f"in {filled - started:.0f} s; {len(changed):,} places read and changed through all "
            f"nodes in {time.monotonic() - filled:.0f} s, all answers right; {elections} elections"
        )
    return ["", line], [f"- {elections} elections, wanted none"] if elections else []


def data_terms(system: Dougong) -> int:
    """Group 0 has no keys, and may still be in its first election when the others are ready."""
    (terms,) = system.values("GROUPS", ["term"])
    return sum(map(int, terms[1:]))


# ---- main ----------------------------------------------------------------------------------------

PARTS = {"growth": growth, "rates": rates, "big": big}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    add_systems(parser)
    add_once(parser)
    parser.set_defaults(seconds=1.0)
    parser.add_argument("--elements", type=int, default=1_000_000, help="of the larger objects")
    parser.add_argument("--big-mib", type=int, default=1024)


def measure(options: argparse.Namespace) -> Report:
    return joined(part(options) for part in chosen_parts(PARTS, options.parts))


if __name__ == "__main__":
    run_bench("Collections", "collections", __doc__, measure, add_options)
