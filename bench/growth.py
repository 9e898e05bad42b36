#!/usr/bin/env python3
"""How rates grow with the nodes, and how long a split pauses its slots.

    bench/run growth [--seconds 4] [--repeats 3] [--only scale | simulated | pause] [--mb 100 1000]

For `scale` each node gets the same small share of a core, so that the nodes limit the rate and the
machine does not. That needs the right to make cgroups. `simulated` needs `make build-rates`, and
gives the same figures on a busy machine. The last lines name what is missed.
"""

import argparse
import binascii
import itertools
import socket
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Callable, NamedTuple

from goals import spread
from lib import BINARY, NODES, ROOT, RUN_SECONDS_MAX, SLOTS, Dougong, Report, bold, joined
from lib import record, run_bench
from nodes import cluster, fill, wait_idle
from shares import KEYS, SHARE, Rationed, Traffic, rate

SIZES_MB = (100, 1000)
LOWER_MS_MAX = 100
UPPER_MS_MAX = 1000
SIMULATOR = ROOT / "build/rates/dougong-rates"
CONTROLS = 3
SIMULATED_NODES = (3, 9, 24)
# These are what is required, and the goal.
WANTED_OF_24_NODES = (1.9, 2.6)
WANTED_OF_16_GROUPS = (0.7, 0.9)


class Row(NamedTuple):
    name: str
    traffic: Traffic
    simulated: str  # the same load in the simulator
    wanted: tuple[float, float]  # of nine nodes


ROWS = (
    Row("GET", Traffic("GET", 200, 1), "get", (2.6, 3)),
    Row("SET", Traffic("SET", 200, 1), "set", (2.6, 3)),
    Row("GET, pipeline 16", Traffic("GET", 30, 16), "get-pipeline", (1.3, 2)),
    Row("SET, pipeline 16", Traffic("SET", 30, 16), "set-pipeline", (1.0, 1.5)),
    Row("SET, pipeline 16, order by key", Traffic("SET", 30, 16, True), "set-by-key", (2.2, 3)),
)
GROUP_ROWS = {row.name: row.simulated for row in ROWS if row.traffic.depth > 1} | {
    "GET, 50 tasks on one connection": "get-shared",
    "SET, 50 tasks on one connection": "set-shared",
}


# ---- the pause of a split ------------------------------------------------------------------------


def key_in(slot: int) -> bytes:
    keys = (b"probe:%d" % number for number in itertools.count())
    return next(key for key in keys if binascii.crc_hqx(key, 0) % SLOTS == slot)


def longest_write_ms(port: int, key: bytes, end: threading.Event) -> float:
    longest = 0.0
    with socket.create_connection(("127.0.0.1", port), RUN_SECONDS_MAX) as conn:
        while not end.wait(0.001):
            began = time.monotonic()
            conn.sendall(b"SET %s 1\r\n" % key)
            if (reply := conn.recv(1024)) != b"+OK\r\n":
                raise RuntimeError(f"SET got {reply!r}")
            longest = max(longest, time.monotonic() - began)
    return 1000 * longest


def pauses_ms(system: Dougong, event: Callable[[], object]) -> list[float]:
    """Returns the slowest SET through any node around the event, in the first slot and the last."""
    end, keys = threading.Event(), [key_in(0), key_in(SLOTS - 1)]
    with ThreadPoolExecutor(len(keys) * len(system.servers)) as pool:
        sides = [
            [pool.submit(longest_write_ms, server.port, key, end) for server in system.servers]
            for key in keys
        ]
        try:
            time.sleep(1)
            event()
            time.sleep(1)
        finally:
            end.set()
    return [max(probe.result() for probe in side) for side in sides]


def pause(options: argparse.Namespace) -> Report:
    lines = ["", "| slowest SET, ms | without a split | lower slots | upper slots |"]
    lines.append("|---|---:|---:|---:|")
    missed = []
    for size in options.mb:
        with cluster(3) as system:
            fill(system, size * 10**6)
            wait_idle(system)
            words = [BINARY, "split", "--connect", f"127.0.0.1:{system.servers[0].port}"]
            usual = max(pauses_ms(system, lambda: None))
            lower, upper = pauses_ms(system, lambda: subprocess.check_output(words))
        lines.append(f"| {size:,} MB | {usual:.0f} | {lower:.0f} | {upper:.0f} |")
        if lower >= LOWER_MS_MAX or upper >= UPPER_MS_MAX:
            missed.append(f"- a split of {size} MB: {lower:.0f} ms and {upper:.0f} ms")
    return [*lines, f"| required | | < {LOWER_MS_MAX} | < {UPPER_MS_MAX:,} |"], missed


# ---- more nodes ----------------------------------------------------------------------------------


def head(title: str, *columns: str) -> Report:
    names = [*columns, "Required", "Goal"]
    return ["", f"| {title} | {' | '.join(names)} |", "|---|" + "---:|" * len(names)], []


def judged(
    name: str, what: str, rates: list[float], ratio: float, wanted: tuple[float, float]
) -> Report:
    is_met = round(ratio, 2) >= wanted[0]
    missed = [] if is_met else [f"- {name}, {what}: {ratio:.2f}, at least {wanted[0]:g}"]
    cells = [name, *(f"{each:,.0f} /s" for each in rates)]
    cells += [f"{ratio:.2f}" if is_met else bold(f"{ratio:.2f}", missed[0])]
    cells += [f"≥ {n:g}" for n in wanted]
    return [f"| {' | '.join(cells)} |"], missed


def scale(options: argparse.Namespace) -> Report:
    """Nine nodes take turns with the control: three clusters of three, which are loaded together.

    Both have as many processes, clients and keys, so what it costs to share a machine cancels out.
    """
    rounds: dict[Row, list[tuple[float, float]]] = {row: [] for row in ROWS}
    with ExitStack() as stack:
        nine = Rationed(CONTROLS * NODES, KEYS, stack)
        control = [Rationed(NODES, KEYS // CONTROLS, stack) for _ in range(CONTROLS)]
        for row in ROWS * options.repeats:
            of_three = rate(control, row.traffic, options.seconds) / CONTROLS
            of_nine = rate([nine], row.traffic, options.seconds)
            print(f"{row.name}: {of_three:.0f} and {of_nine:.0f} /s", file=sys.stderr)
            rounds[row].append((of_three, of_nine))
    title = f"With {SHARE:.0%} of a core each, for each CPU second"
    reports = [head(title, "3 nodes", f"9 nodes, {nine.groups} groups", "Ratio")]
    for row, pairs in rounds.items():
        gains = spread([of_nine / of_three for of_three, of_nine in pairs])
        rates = [statistics.median(side) for side in zip(*pairs)]
        record("shares", load=row.name, rates=rates, spread=gains)
        reports.append(judged(row.name, "9 nodes beside 3", rates, gains[1], row.wanted))
    return joined(reports)


def simulate(*words: object) -> list[dict[str, float]]:
    """Returns the figures of each load among these arguments of the simulator."""
    if not SIMULATOR.exists():
        raise RuntimeError("the simulator is missing; run: make build-rates")
    done = subprocess.run([str(SIMULATOR), *map(str, words)], capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"the simulator has failed: {done.stdout[-300:]}{done.stderr[-300:]}")
    lines = (line.rpartition(": ")[2].split() for line in done.stdout.splitlines())
    return [{name: float(n) for name, n in (f.split("=") for f in fields)} for fields in lines]


def simulated(_: argparse.Namespace) -> Report:
    sizes = [simulate("--nodes", n, *(row.simulated for row in ROWS)) for n in SIMULATED_NODES]
    reports = [head("Simulated", *(f"{n} nodes" for n in SIMULATED_NODES), "24 beside 9")]
    for row, runs in zip(ROWS, zip(*sizes)):
        rates = [run["rate"] for run in runs]
        record("gains", load=row.name, nodes=SIMULATED_NODES, rates=rates)
        ratio = rates[2] / rates[1]
        reports.append(judged(row.name, "24 nodes beside 9", rates, ratio, WANTED_OF_24_NODES))
    splits = [simulate("--groups", groups, *GROUP_ROWS.values()) for groups in (1, 16)]
    reports.append(head("Simulated, 3 nodes", "1 group", "16 groups", "Ratio"))
    for name, runs in zip(GROUP_ROWS, zip(*splits)):
        rates = [run["rate"] for run in runs]
        ratio = rates[1] / rates[0]
        reports.append(judged(name, "16 groups beside one", rates, ratio, WANTED_OF_16_GROUPS))
    return joined(reports)


def measure(options: argparse.Namespace) -> Report:
    parts = (pause, scale, simulated)
    return joined([part(options) for part in parts if options.only in part.__name__])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mb", type=int, nargs="+", default=SIZES_MB, help="of data in a split")


if __name__ == "__main__":
    run_bench("Growth", "growth", __doc__, measure, add_options)
