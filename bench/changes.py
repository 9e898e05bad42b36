#!/usr/bin/env python3
"""What the history costs SET, what a delta costs, and how fast a reader and a standby follow.

    bench/run changes [--seconds 4] [--repeats 3] [--only history | delta | reader | standby]
                      [--mb 1000] [--every 2]

Deltas are measured on one node, with a tenth of --mb and then with all. The other parts have three
nodes, and the standby is a further node on the same machine.
"""

import argparse
import contextlib
import random
import subprocess
import time
from pathlib import Path
from statistics import median
from typing import Callable, Iterator

from background import PEAK, fill, percentile
from eviction import Connection
from goals import Client, Load, request
from lib import BINARY, FOLDER, Dougong, Figures, Report, die_with_parent, joined, run_bench
from nodes import CLIENTS, JOIN_SECONDS_MAX, VALUE_BYTES, cluster, paced, wait_idle

HISTORY = ("--history-time", "1h")
LOADS = [PEAK, Load("SET, 50 clients, pipeline 16", "single", CLIENTS, 16)]
RATE_TIMES_MIN = 0.9
CHANGED_KEYS = 100
DELTAS = 9
DELTA_TIMES_MAX = 1.5  # A delta takes so few milliseconds that runs differ by nearly as much.
READER_SAMPLES = 300
READER_MS_MAX = 10
POLL_SECONDS = 0.01
STANDBY_INTERVALS = 10
# A delta may wait for one interval, and take one each to be written and to be applied.
AGE_INTERVALS_MAX = 3


@contextlib.contextmanager
def following(system: Dougong, *words: str) -> Iterator[Callable[[Callable[[], object]], None]]:
    """Runs a tool with --follow, and yields a function that waits for a condition meanwhile."""
    argv = [BINARY, *words, "--follow", "--connect", f"127.0.0.1:{system.servers[0].port}"]

    def wait_for(is_true: Callable[[], object]) -> None:
        end = time.monotonic() + JOIN_SECONDS_MAX
        while not is_true():
            if tool.poll() is not None or time.monotonic() > end:
                raise RuntimeError(f"{words[0]} --follow does not go on")
            time.sleep(POLL_SECONDS)

    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as tool:
        try:
            yield wait_for
        finally:
            tool.kill()


def history(options: argparse.Namespace) -> Report:
    lines = ["", "| a second | with history | beside without |", "|---|---:|---:|"]
    client, missed = Client(options.seconds), []

    def rate_of(system: Dougong, load: Load) -> float:
        system.find_leader()
        rate = client.timed(system, load, options.seconds)[0].rate
        system.settle()
        return rate

    with cluster(3) as plain, cluster(3, HISTORY) as keeping:
        client.load_dataset(plain)
        client.load_dataset(keeping)
        for load in LOADS:
            pairs = [(rate_of(plain, load), rate_of(keeping, load)) for _ in range(options.repeats)]
            on = median(b for _, b in pairs)
            ratio = round(median(b / a for a, b in pairs), 2)
            lines.append(f"| {load.name} | {on:,.0f} | {ratio:.2f} |")
            missed += [f"- {load.name}: {ratio:.2f} with history"] * (ratio < RATE_TIMES_MIN)
    return [*lines, f"| required | | ≥ {RATE_TIMES_MIN} |"], missed


def delta_cost(system: Dougong, folder: Path) -> list[float]:
    """Returns the medians of the file's KiB, and of the node's CPU ms from the change until it."""
    conn, costs = Connection(system.servers[0]), []

    def deltas() -> list[Path]:
        return sorted(folder.glob("*.delta"))

    with following(system, "backup", str(folder), "--every", "500ms") as wait_for:
        wait_for(deltas)
        for _ in range(DELTAS):
            count = len(deltas())
            keys = random.sample(range(10**9), CHANGED_KEYS)
            conn.pipeline(
                [request("SET", k, random.randbytes(VALUE_BYTES // 2).hex()) for k in keys]
            )
            before = system.cpu_seconds()
            wait_for(lambda: len(deltas()) > count)
            costs.append(
                (deltas()[count].stat().st_size / 1024, (system.cpu_seconds() - before) * 1000)
            )
    return [median(column) for column in zip(*costs)]


def delta(options: argparse.Namespace) -> Report:
    lines = ["", f"| a delta of {CHANGED_KEYS} keys | KiB | node's CPU ms |", "|---|---:|---:|"]
    rows = []
    for mb in options.mb // 10, options.mb:
        with cluster(1, (*HISTORY, "--snapshot-rate", "1gb")) as system:
            fill(Client(options.seconds), system, mb * 10**6)
            wait_idle(system)
            rows.append(delta_cost(system, system.folder / "deltas"))
        lines.append(f"| beside {mb:,} MB | {rows[-1][0]:.0f} | {rows[-1][1]:.1f} |")
    grows = any(large > DELTA_TIMES_MAX * small for small, large in zip(*rows))
    lines.append(f"| required | ≤ {DELTA_TIMES_MAX} × | ≤ {DELTA_TIMES_MAX} × |")
    return lines, ["- the cost of a delta grows with the data"] * grows


def reader_ms(system: Dougong) -> Iterator[float]:
    """Times each change from when its SET is sent, to another node than the reader's."""
    writer, blocked = Connection(system.servers[0]), Connection(system.servers[1])
    position = blocked.call("CHANGES.POSITION")
    for number in range(READER_SAMPLES):
        began, changes = 0.0, []
        while not changes:
            blocked.socket.sendall(request("CHANGES.READ", position.decode(), "BLOCK", 5000))
            if not began:
                time.sleep(POLL_SECONDS)
                began = time.monotonic()
                writer.socket.sendall(request("SET", f"changed:{number}", number))
            position, _, changes, *_ = blocked.read()
        yield (time.monotonic() - began) * 1000
        writer.read()


def reader(_: argparse.Namespace) -> Report:
    lines = ["", "| from SET to a blocked reader | p50 ms | p99 ms |", "|---|---:|---:|"]
    missed = []
    for groups in 1, 16:
        with cluster(3, (*HISTORY, "--groups", str(groups))) as system:
            times = list(reader_ms(system))
        p50, p99 = percentile(times, 50), percentile(times, 99)
        lines.append(f"| `--groups {groups}` | {p50:.1f} | {p99:.1f} |")
        missed += [f"- a reader with `--groups {groups}`: {p99:.1f} ms"] * (p99 > READER_MS_MAX)
    return [*lines, f"| required | | ≤ {READER_MS_MAX} |"], missed


def standby(options: argparse.Namespace) -> Report:
    client, folder, ages = Client(options.seconds), FOLDER / "standby", []
    every = f"{options.every * 1000:.0f}ms"
    runs: list[Figures] = []
    with cluster(3, HISTORY) as source, cluster(1) as target:

        def age_seconds() -> float:
            return int(target.servers[0].info("everything")["standby_age_ms"]) / 1000

        client.load_dataset(source)
        rate = median(client.timed(source, PEAK, 1)[0].rate for _ in range(options.repeats)) / 2
        with following(source, "backup", str(folder), "--every", every) as wait_for_source:
            wait_for_source(lambda: list(folder.glob("*.full")))
            with following(target, "restore", str(folder), "--flush") as wait_for:
                wait_for(lambda: 0 < age_seconds() < options.every)
                with paced(client, source, PEAK.test, rate, runs):
                    for _ in range(20 * STANDBY_INTERVALS):
                        time.sleep(options.every / 20)
                        ages.append(age_seconds())
    first, second = max(ages[: len(ages) // 2]), max(ages[len(ages) // 2 :])
    most = AGE_INTERVALS_MAX * options.every
    return [
        "",
        "| a standby | SETs a second: half the peak / done | highest age, s: first half / second |",
        "|---|---:|---:|",
        f"| `--every {every}` | {rate:,.0f} / {runs[0].rate:,.0f} | {first:.1f} / {second:.1f} |",
        f"| required | | ≤ {most:g} |",
    ], ["- the standby does not keep up"] * (
        max(ages) > most or runs[0].rate < RATE_TIMES_MIN * rate
    )


def measure(options: argparse.Namespace) -> Report:
    parts: list[Callable[[argparse.Namespace], Report]] = [history, delta, reader, standby]
    return joined([part(options) for part in parts if options.only in part.__name__])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mb", type=int, default=1000, help="of the larger data")
    parser.add_argument("--every", type=float, default=2, help="seconds between a standby's deltas")


if __name__ == "__main__":
    run_bench("Changes", "changes", __doc__, measure, add_options)
