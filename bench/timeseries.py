#!/usr/bin/env python3
"""Time series on one node: adds beside SET, the size of a sample, and what ranges cost.

    bench/run timeseries [--repeats 3] [--only adds|size|ranges]

The last lines name what is missed.
"""

import argparse
import random
import statistics
import time
from collections.abc import Callable, Iterator

from goals import VALUE, Client, Load, request, save_units
from lib import Dougong, Report, System, joined, run_bench, running
from search import Connection

SERIES = 10_000
BUCKET_SAMPLES = 60
PIPELINE = 16
SECOND_MS = 1000
HOUR_SAMPLES = 3600
MILLION = 1_000_000
SIZED_SERIES = 10
MADD_SAMPLES = 1000
STREAM_PAGE = 10_000
QUERIES = 300


def judged(line: str, holds: bool) -> Report:
    return ["", line], [] if holds else [f"- {line}"]


def pipelined(connection: Connection, commands: list[tuple[object, ...]]) -> None:
    for at in range(0, len(commands), 100):
        for words in commands[at : at + 100]:
            connection.send(*words)
        for _ in commands[at : at + 100]:
            connection.take()


def minute(kind: str, number: int) -> Iterator[bytes]:
    """Each series gets a sample in turn, and all close their buckets at once, halfway through."""
    first = number * BUCKET_SAMPLES + BUCKET_SAMPLES // 2
    for second in range(first, first + BUCKET_SAMPLES):
        commands = [
            request("SET", f"set:{i}", VALUE)
            if kind == "set"
            else request("TS.ADD", f"{kind}:{i}", second * SECOND_MS, 200 + (i + second) % 7)
            for i in range(SERIES)
        ]
        yield from (b"".join(commands[at : at + PIPELINE]) for at in range(0, SERIES, PIPELINE))


def measure_adds(system: System, options: argparse.Namespace) -> Report:
    connection, client = Connection(system), Client(options.seconds)
    rule = "AGGREGATION", "avg", BUCKET_SAMPLES * SECOND_MS
    for kind in "plain", "ruled", "means":
        labels = "LABELS", "kind", kind, "device"
        pipelined(connection, [("TS.CREATE", f"{kind}:{i}", *labels, i) for i in range(SERIES)])
    rules = [("TS.CREATERULE", f"ruled:{i}", f"means:{i}", *rule) for i in range(SERIES)]
    pipelined(connection, rules)
    rates: dict[str, list[float]] = {"set": [], "plain": [], "ruled": []}
    units = SERIES * BUCKET_SAMPLES // PIPELINE
    for number in range(options.repeats * 2):
        for kind, own in rates.items():
            source = save_units(kind, minute(kind, number), PIPELINE)
            system.settle()
            load = Load(kind, "", 50, 1, each=PIPELINE)
            own.append(client.send(system, load, units, source, "in-order").rate)
    if len(connection.call("TS.RANGE", f"means:{SERIES - 1}", "-", "+")) != options.repeats * 2:
        raise RuntimeError("a rule has not closed one bucket in each run")
    reports = []
    for kind, what, required in ("plain", "", 0.7), ("ruled", ", each with a rule,", 0.5):
        ratio = statistics.median(own / beside for own, beside in zip(rates[kind], rates["set"]))
        line = (
            f"Pipelined TS.ADD over {SERIES:,} series{what} makes "
            f"{statistics.median(rates[kind]):,.0f} a second, {ratio:.2f} of SET (at least {required})."
        )
        reports.append(judged(line, ratio >= required))
    return joined(reports)


def fill(connection: Connection, key: str, count: int) -> None:
    """The series has one sample a second, of an integer that changes by at most 2."""
    draw, value = random.Random(key), 1000
    connection.call("TS.CREATE", key)
    for first in range(0, count, MADD_SAMPLES):
        words: list[object] = []
        for second in range(first, first + MADD_SAMPLES):
            value += draw.randint(-2, 2)
            words += key, second * SECOND_MS, value
        connection.call("TS.MADD", *words)


def measure_size(system: System, _: argparse.Namespace) -> Report:
    connection = Connection(system)
    for i in range(SIZED_SERIES):
        fill(connection, f"sized:{i}", MILLION)
    info = connection.call("TS.INFO", "sized:0")
    in_pages = int(info[info.index(b"memoryUsage") + 1]) / MILLION
    system.settle()
    system.servers[0].process.terminate()  # A node that stops writes all its rows to tables.
    system.servers[0].process.wait()
    size = sum(table.stat().st_size for table in system.folder.rglob("*.sst"))
    each = size / (SIZED_SERIES * MILLION)
    if each == 0:
        raise RuntimeError("the store has no tables")
    line = f"A sample takes {in_pages:.2f} bytes in its page, and {each:.2f} on disk (at most 3)."
    return judged(line, each <= 3)


def seconds_of(work: Callable[[], object]) -> float:
    started = time.perf_counter()
    work()
    return time.perf_counter() - started


def read_hours(connection: Connection, key: str, count: int) -> None:
    """The reply is one aggregate, so that this client's parser does not hide the node's work."""
    for _ in range(QUERIES):
        first = random.randrange(count - HOUR_SAMPLES) * SECOND_MS
        hour = HOUR_SAMPLES * SECOND_MS
        words = first, first + hour - 1, "ALIGN", "start", "AGGREGATION", "count", hour
        if int(connection.call("TS.RANGE", key, *words)[0][1]) != HOUR_SAMPLES:
            raise RuntimeError(f"an hour of {key} has not {HOUR_SAMPLES} samples")


def read_stream(connection: Connection) -> None:
    """The replies are only skipped, as a PING behind them shows their end."""
    for first in range(0, MILLION, STREAM_PAGE):
        connection.send("XRANGE", "stream", first + 1, "+", "COUNT", STREAM_PAGE)
        connection.send("PING")
        connection.file.flush()
        tail = b""
        while not tail.endswith(b"+PONG\r\n"):
            tail = tail[-8:] + connection.file.read1(1 << 20)  # type: ignore[attr-defined]


def measure_ranges(system: System, options: argparse.Namespace) -> Report:
    connection = Connection(system)
    fill(connection, "short", MILLION // 10)
    fill(connection, "long", MILLION)
    pipelined(connection, [("XADD", "stream", i + 1, "v", 1000 + i % 7) for i in range(MILLION)])
    system.settle()
    mean = "TS.RANGE", "long", "-", "+", "AGGREGATION", "avg", MILLION * SECOND_MS
    runs = [
        (
            seconds_of(lambda: read_hours(connection, "long", MILLION)),
            seconds_of(lambda: read_hours(connection, "short", MILLION // 10)),
            seconds_of(lambda: connection.call(*mean)),
            seconds_of(lambda: read_stream(connection)),
        )
        for _ in range(options.repeats * 2)
    ]
    growth = statistics.median(long / short for long, short, _, _ in runs)
    gain = statistics.median(stream / own for _, _, own, stream in runs)
    hour = (
        f"An hour out of {MILLION:,} samples takes "
        f"{statistics.median(run[0] for run in runs) / QUERIES * 1e6:.0f} µs, {growth:.2f} times as "
        "long as out of a tenth of them (at most 1.5)."
    )
    whole = (
        f"Their mean takes {statistics.median(run[2] for run in runs) * 1e3:.1f} ms, and is "
        f"{gain:.0f} times as fast as reading them from a stream (at least 20)."
    )
    return joined([judged(hour, growth <= 1.5), judged(whole, gain >= 20)])


PARTS = {"adds": measure_adds, "size": measure_size, "ranges": measure_ranges}


def measure(options: argparse.Namespace) -> Report:
    reports = []
    for name, part in PARTS.items():
        if options.only in name:
            with running((Dougong,), 1) as (system,):
                reports.append(part(system, options))
    return joined(reports)


if __name__ == "__main__":
    run_bench("Time series", "timeseries", __doc__, measure)
