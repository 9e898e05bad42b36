#!/usr/bin/env python3
"""p99 of SET at half the peak rate during a backup, a join and a split, beside the same without.

    bench/run background [--seconds 4] [--repeats 3] [--only backup | join | split] [--mb 1000]

The loop is open: a SET is due at a fixed time whatever the replies do, and is timed from then.
Each event follows --seconds of the same load, and all of those together are the run without.
The peak is the median of --repeats runs of a second.
"""

import argparse
import subprocess
import sys
import time
from array import array
from statistics import median
from typing import Callable

from goals import KEY_BLANK, Client, Drawn, Load, value_blank
from lib import BINARY, FOLDER, Dougong, Report, record, run_bench
from nodes import CLIENTS, JOIN_SECONDS_MAX, VALUE_BYTES, add_node, cluster, paced
from nodes import wait_healthy, wait_idle

REQUIRED, GOAL = 2, 1.3
PEAK = Load("SET, 50 clients", "single", CLIENTS, 1)
TIMES = FOLDER / "times"


def fill(client: Client, system: Dougong, size: int) -> None:
    words, keys = ("SET", f"data:{KEY_BLANK}", value_blank(VALUE_BYTES)), size // VALUE_BYTES
    loading = Drawn("loading", words, keys, "shuffled", CLIENTS, 16)
    client.draw(system, loading, keys, JOIN_SECONDS_MAX)


def run_verb(system: Dougong, *words: str) -> None:
    address = f"127.0.0.1:{system.servers[0].port}"
    subprocess.run([BINARY, *words, "--connect", address], stdout=subprocess.DEVNULL, check=True)


def backup(system: Dougong) -> None:
    run_verb(system, "backup", str(FOLDER / "backup"))


def join(system: Dougong) -> None:
    add_node(system)
    wait_healthy(system, 4, JOIN_SECONDS_MAX)


def split(system: Dougong) -> None:
    run_verb(system, "split")


def restore_three(system: Dougong) -> None:
    """Takes a joined node out again, so that each event meets the same cluster."""
    if len(system.servers) > system.count:
        run_verb(system, "remove", str(len(system.servers)))
        system.servers.pop().stop()
    system.settle()
    system.find_leader()


def percentile(times: list[float], percent: float) -> float:
    return sorted(times)[round((len(times) - 1) * percent / 100)]


def report(title: str, rate: float, runs: dict[str, list[float]]) -> Report:
    lines = ["", f"| {title} | seconds | p50 ms | p99 ms | slowest ms | p99 beside without |"]
    lines.append("|---|---:|---:|---:|---:|---:|")
    missed, usual = [], percentile(runs["without"], 99)
    for name, times in runs.items():
        p50, p99, slowest = (percentile(times, percent) for percent in (50, 99, 100))
        seconds, ratio = len(times) / rate, round(p99 / usual, 2)
        record("events", event=name, seconds=seconds, p50=p50, p99=p99, slowest=slowest)
        figures = f"{seconds:.1f} | {p50:.2f} | {p99:.2f} | {slowest:.0f} | {ratio:.2f}"
        lines.append(f"| {name} | {figures} |")
        missed += [f"- p99 during a {name}: {ratio:.2f} times that without"] * (ratio > REQUIRED)
    return [*lines, f"| required; goal | | | | | ≤ {REQUIRED}; {GOAL} |"], missed


def measure(options: argparse.Namespace) -> Report:
    events = [event for event in (backup, join, split) if options.only in event.__name__]
    if not events:
        return [], []
    client, runs = Client(options.seconds), {"without": list[float]()}

    def times_during(event: Callable[[Dougong], None]) -> list[float]:
        with paced(client, system, PEAK.test, rate, [], str(TIMES)):
            event(system)
        return array("f", TIMES.read_bytes()).tolist()

    with cluster(3) as system:
        fill(client, system, options.mb * 10**6)
        client.load_dataset(system)
        wait_idle(system)
        system.find_leader()
        rate = median(client.timed(system, PEAK, 1)[0].rate for _ in range(options.repeats)) / 2
        for event in events:
            restore_three(system)
            runs["without"] += times_during(lambda _: time.sleep(options.seconds))
            runs[event.__name__] = times_during(event)
            print(*report(event.__name__, rate, runs)[0][3:-1], sep="\n", file=sys.stderr)
    return report(f"{rate:,.0f} SETs a second beside {options.mb:,} MB", rate, runs)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mb", type=int, default=1000, help="of the data")


if __name__ == "__main__":
    run_bench("Background work", "background", __doc__, measure, add_options)
