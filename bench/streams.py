#!/usr/bin/env python3
"""Streams on three nodes, beside SET, beside Redis, and at ten times the length.

    bench/run streams [--seconds 4] [--repeats 3] [--only rates | growth] [--entries N]

tests/process/commands/test_streams_scale.py times the turns of the loop with a million pending entries.
"""

import argparse
import random
import struct

from goals import SET_50, VALUE, AnyCell, Client, Goal, Load, Loaded, add_once, once, report
from goals import request, run_all
from large_objects import CLIENTS, GROWTH_MAX, SmallCache, Unit, cell_of, converse, load_of
from lib import FOLDER, Cell, Dougong, Figures, Report, System, joined, output_of, run_bench
from lib import running
from nodes import wait_idle
from rivals import SIDE_BY_SIDE, add_systems, chosen

FILL_ENTRIES = 500_000
READING = ("sensor", "__rand_int__", "value", "__rand_int__")
# A worker acknowledges what was delivered so many reads earlier, which is sure to have happened.
ACK_DISTANCE = 4 * CLIENTS


def ask(system: System, *words: str) -> str:
    return str(output_of("redis-cli", "-p", str(system.servers[0].port), *words))


def fill(system: System, key: str, length: int) -> None:
    """The ids are 1-0, 1-1 and so on."""
    cell = Cell("fill", "", 4, 250, False, (("XADD", key, "1-*", *READING),))
    while (missing := length - int(ask(system, "XLEN", key))) > 0:
        system.measure(cell, max(1000, min(missing, FILL_ENTRIES)))


def work_on(key: str, count: int, name: str = "") -> Load:
    return Load(f"XREADGROUP and XACK of {count}{name}", f"{key} {count}", CLIENTS, 1)


class Worked(Loaded):
    """Each run of XREADGROUP and XACK gets a new group, which starts at a random entry."""

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        if not isinstance(cell, Load) or not cell.name.startswith("XREADGROUP"):
            return super().measure(cell, requests)
        key, count = cell.test.split()[0], int(cell.test.split()[1])
        self.system.find_leader()
        first = random.randint(1, int(ask(self.system, "XLEN", key)) - requests * count)
        create = request("XGROUP", "CREATE", key, "workers", f"1-{first - 1}")
        converse(self.system, [(create, b"+OK\r\n")])
        with open(FOLDER / "work", "wb") as file:
            for number in range(requests):
                reader = ("GROUP", "workers", f"worker-{number % CLIENTS}", "COUNT", count)
                done = first + max(0, number - ACK_DISTANCE) * count
                unit = request("XREADGROUP", *reader, "STREAMS", key, ">")
                unit += request("XACK", key, "workers", *(f"1-{done + n}" for n in range(count)))
                file.write(struct.pack("II", len(unit), 2) + unit)
        figures = self.client.send(self.system, cell, requests, file.name, "in-order")
        pending = int(ask(self.system, "XPENDING", key, "workers"))
        if not 0 < pending <= 2 * ACK_DISTANCE * count:
            raise RuntimeError(f"{self.name} has {pending} entries pending after {cell.name}")
        converse(self.system, [(request("XGROUP", "DESTROY", key, "workers"), b":1\r\n")])
        return figures

    def count(self, cell: AnyCell, seconds: float) -> int:
        """A fast machine must not read beyond the end of the stream."""
        wanted = super().count(cell, seconds)
        if not cell.name.startswith("XREADGROUP"):
            return wanted
        key, each = cell.test.split()
        return min(wanted, int(ask(self.system, "XLEN", key)) // int(each) - 1)


def rates(options: argparse.Namespace) -> Report:
    goals = [Goal(work_on("jobs", count), "redis", "rate", 0.7) for count in (1, 10)]
    for how in "=~":
        words = ("XADD", how, "MAXLEN", how, "10000", "*", "f", VALUE)
        cell = cell_of(f"XADD MAXLEN {how} 10000", *words)
        goals += [Goal(cell, SET_50, "rate", 0.9), Goal(cell, "redis", "rate", 0.8, 1.0)]
    goals = once(goals, options, controls=[SET_50])
    client = Client(options.seconds)
    with running(chosen(SIDE_BY_SIDE, options)) as started:
        for system in started:
            fill(system, "jobs", int(max(0.4, options.seconds) * FILL_ENTRIES))
        systems: list[Loaded] = [Worked(system, client) for system in started]
        return report(goals, run_all(systems, goals, options))


COMMANDS: dict[str, Unit] = {
    "XADD": lambda n, at: [("XADD", n, "1-*", "sensor", at, "value", at)],
    "XREVRANGE of the last 10": lambda n, at: [("XREVRANGE", n, "+", "-", "COUNT", 10)],
    "XRANGE of 10 anywhere": lambda n, at: [("XRANGE", n, f"1-{at}", "+", "COUNT", 10)],
}


def trimming(length: int, at: int) -> list[tuple[object, ...]]:
    return [("XADD", length, "MAXLEN", length, "1-*", "sensor", at, "value", at)]


def by_length(cells: list[Load]) -> list[Goal]:
    return [Goal(cells[0], cells[1], "p50", GROWTH_MAX), Goal(cells[0], cells[1], "cpu_us", None)]


def growth(options: argparse.Namespace) -> Report:
    """Trimming comes last, since the other commands count on the first ids."""
    lengths = (options.entries, options.entries // 10)
    goals = by_length([work_on(str(n), 1, f", {n:,} entries") for n in lengths])
    for name, unit in COMMANDS.items():
        goals += by_length([load_of(f"{name}, {n:,} entries", unit, n) for n in lengths])
    last = by_length([load_of(f"XADD MAXLEN, {n:,} entries", trimming, n) for n in lengths])
    with running([SmallCache]) as [system]:
        assert isinstance(system, Dougong)
        for length in lengths:
            fill(system, str(length), length)
        wait_idle(system)
        systems: list[Loaded] = [Worked(system, Client(options.seconds))]
        runs = run_all(systems, goals, options) | run_all(systems, last, options)
        return report(goals + last, runs)


def measure(options: argparse.Namespace) -> Report:
    return joined([part(options) for part in (rates, growth) if options.only in part.__name__])


def add_options(parser: argparse.ArgumentParser) -> None:
    add_systems(parser)
    add_once(parser)
    parser.add_argument("--entries", type=int, default=10_000_000, help="of the longer stream")


if __name__ == "__main__":
    run_bench("Streams", "streams", __doc__, measure, add_options)
