#!/usr/bin/env python3
"""The slowest SETs at half the peak rate, over write-backs and compactions, beside Redis.

    bench/run tail [--seconds 4] [--repeats 3] [--only "128 B" | "1024 B"]

The loop is open: a SET is due at a fixed time whatever the replies do, and is timed from then.
Both systems get the same rate, which is half the peak of the slower. Percentiles are of all runs.
"""

import argparse
import base64
import os
import statistics
import time
from array import array
from collections import Counter
from pathlib import Path

from goals import TITLES, Client, Load, request, save_units
from lib import FOLDER, LULL_SECONDS, NODES, VALUE_BYTES, Dougong, Report, System, joined, record
from lib import run_bench, running
from nodes import CLIENTS, PACED_TASKS
from rivals import Redis

# Both sets of keys exceed the write buffer. The larger values cause compactions within a minute.
KEYS_BY_SIZE = {VALUE_BYTES: 300_000, 1024: 100_000}
REQUIRED, GOAL = 2, 1
PEAK_RUNS = 3
PEAK_REQUESTS = 20000
SHOWN = (50, 99, 99.9, 100)
PLOTTED = tuple(100 - 10 ** (2 - step / 10) for step in range(3, 41))
TIMES = FOLDER / "times"


def sets_of(size: int) -> str:
    """The values are random text, so that neither system can make much less of them."""
    values = (
        base64.b64encode(os.urandom(size * 3 // 4)).decode() for _ in range(KEYS_BY_SIZE[size])
    )
    return save_units("sets", (request("SET", f"key:{n:012d}", v) for n, v in enumerate(values)))


def send(client: Client, system: System, tasks: int, count: int, *source: str) -> float:
    system.find_leader()
    rate = client.send(system, Load("SET", "", CLIENTS, tasks), count, *source).rate
    system.settle()
    return rate


def tables_of(system: System) -> set[Path]:
    return set(system.folder.rglob("*.sst"))


def background_work(system: System) -> Counter[str]:
    """Sums it over all servers."""
    fields = {"aof_rewrites": "AOF rewrites", "store_folds": "write-backs"}
    infos = [server.info("persistence") for server in system.servers]
    return Counter({name: sum(i.get(field, 0) for i in infos) for field, name in fields.items()})


class Tail:
    """The latencies of one system, and what it did in the background meanwhile."""

    def __init__(self, system: System) -> None:
        self.system = system
        self.times = array("f")
        self.work = Counter[str]()

    def run(self, client: Client, units: str, rate: float, seconds: float) -> None:
        work, tables = background_work(self.system), tables_of(self.system)
        send(client, self.system, PACED_TASKS, int(rate * seconds), units, str(rate), str(TIMES))
        self.times.frombytes(TIMES.read_bytes())
        self.work += background_work(self.system) - work
        self.work += Counter({"tables compacted": len(tables - tables_of(self.system))})

    def percentiles(self, wanted: tuple[float, ...]) -> list[float]:
        times = sorted(self.times)
        return [times[round((len(times) - 1) * percent / 100)] for percent in wanted]

    def row(self, peak: float) -> str:
        shown = " | ".join(f"{ms:.1f}" for ms in self.percentiles(SHOWN))
        work = ", ".join(f"{count} {name}" for name, count in self.work.items()) or "nothing"
        return f"| {TITLES[self.system.name]} | {peak:,.0f} | {shown} | {work} |"


def compare(size: int, options: argparse.Namespace) -> Report:
    client, units = Client(options.seconds), sets_of(size)
    with running((Redis, Dougong), NODES) as systems:
        for system in systems:
            send(client, system, 16, KEYS_BY_SIZE[size], units, "in-order")
        runs = [
            [send(client, s, 1, PEAK_REQUESTS, units) for s in systems] for _ in range(PEAK_RUNS)
        ]
        peaks = [statistics.median(own) for own in zip(*runs)]
        rate, tails = min(peaks) / 2, [Tail(system) for system in systems]
        for tail in tails * options.repeats:
            time.sleep(LULL_SECONDS)
            for system in systems:
                system.settle()
            tail.run(client, units, rate, options.seconds)
    for tail in tails:
        times = [round(ms, 3) for ms in tail.percentiles(SHOWN + PLOTTED)]
        shown, ms = times[: len(SHOWN)], times[len(SHOWN) :]
        record("tails", size=size, system=tail.system.name, rate=round(rate), shown=shown, ms=ms)
    (theirs,), (ours,) = (tail.percentiles((99.9,)) for tail in tails)
    ratio = round(ours / theirs, 2)
    lines = [
        "",
        f"| {rate:,.0f} SETs of {size} B a second, for {options.seconds * options.repeats:g} s "
        "| peak /s | p50 ms | p99 ms | p99.9 ms | slowest ms | meanwhile, on all servers |",
        "|---|---:|---:|---:|---:|---:|---|",
        *map(Tail.row, tails, peaks),
        f"| ratio (required ≤ {REQUIRED}, goal {GOAL}) | | | | {ratio:.2f} | | |",
    ]
    return lines, [f"- p99.9 with {size} B: {ratio:.2f} times that of Redis"] * (ratio > REQUIRED)


def measure(options: argparse.Namespace) -> Report:
    return joined([compare(size, options) for size in KEYS_BY_SIZE if options.only in f"{size} B"])


if __name__ == "__main__":
    run_bench("Tail latency", "tail", __doc__, measure)
