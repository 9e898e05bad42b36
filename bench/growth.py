#!/usr/bin/env python3
"""How long a split pauses its slots, and what a cluster gains as it grows from 3 nodes to 12.

    bench/run growth [--seconds 4] [--repeats 3] [--only pause | scale] [--mb 100 1000]

The last lines name what is missed.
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
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

from goals import Client
from lib import BINARY, RUN_SECONDS_MAX, Cell, Dougong, Report, calibrate, joined, record, run_bench
from nodes import add_node, cluster, fill, per_busiest_second, wait_healthy, wait_idle

SLOTS = 16384
SIZES_MB = (100, 1000)
LOWER_MS_MAX = 100
UPPER_MS_MAX = 1000
NODE_COUNTS = (3, 5, 6, 9, 12)
CLIENTS_PER_NODE = 30
TIMES_MIN = 1.8  # for nine nodes
GROWTH_SECONDS_MAX = 180
QUICK = ("--split-after", "5s", "--spread-after", "2s")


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


def grow(system: Dougong, nodes: int) -> int:
    """Waits until groups are split, moved and led evenly. Returns their number."""
    while len(system.servers) < nodes:
        add_node(system)
    wait_healthy(system, nodes, GROWTH_SECONDS_MAX)
    for _ in range(GROWTH_SECONDS_MAX):
        system.wait_ready()  # A disk is judged by its last writes, and a slow one leads nothing.
        (splits,), (healthy,) = system.values("STATUS", ["splits", "healthy"])
        leaders = system.values("GROUPS", ["leader"])[0][1:]
        is_even = max(Counter(leaders).values()) < len(leaders) / nodes + 1
        is_split = nodes <= 5 or f"enough for {nodes} nodes" in splits
        if is_split and is_even and healthy == "1":
            return len(leaders)
        time.sleep(1)
    raise RuntimeError(f"{nodes} nodes do not come to rest: {splits}; leaders {leaders}")


def compare(pair: list[Dougong], test: str, options: argparse.Namespace) -> tuple[float, float]:
    """Returns the second's rate and gain. The two take turns, as the machine's speed drifts."""
    cells = [Cell(test, test, CLIENTS_PER_NODE * len(s.servers), 1, True) for s in pair]
    loads = [(s, cell, calibrate(s, cell, options.seconds)) for s, cell in zip(pair, cells)]
    rounds = [[per_busiest_second(*load) for load in loads] for _ in range(options.repeats)]
    return statistics.median(b for _, b in rounds), statistics.median(b / a for a, b in rounds)


def scale(options: argparse.Namespace) -> Report:
    lines = ["", "Requests per CPU second of the busiest node:", ""]
    lines += ["| nodes | groups | SET | ratio | GET | ratio |", "|---:|---:|---:|---:|---:|---:|"]
    gains: dict[str, dict[int, float]] = {test: {} for test in ("set", "get")}
    client = Client(options.seconds)
    with cluster(NODE_COUNTS[0]) as base, cluster(NODE_COUNTS[0], QUICK) as system:
        client.load_dataset(base)
        for nodes in NODE_COUNTS:
            lines.append(f"| {nodes} | {grow(system, nodes)} |")
            client.load_dataset(system)  # New copies have cold caches.
            for test in gains:
                rate, gains[test][nodes] = compare([base, system], test, options)
                record("gains", command=test.upper(), nodes=nodes, gain=gains[test][nodes])
                lines[-1] += f" {rate:,.0f} | {gains[test][nodes]:.2f} |"
            print(lines[-1], file=sys.stderr)
    lines.append(f"| required of 9 | | | ≥ {TIMES_MIN} | | ≥ {TIMES_MIN} |")
    return lines, [
        f"- {t.upper()}, nine nodes beside three: {g[9]:.2f}"
        for t, g in gains.items()
        if g[9] < TIMES_MIN
    ]


def measure(options: argparse.Namespace) -> Report:
    return joined([part(options) for part in (pause, scale) if options.only in part.__name__])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mb", type=int, nargs="+", default=SIZES_MB, help="of data in a split")


if __name__ == "__main__":
    run_bench("Growth", "growth", __doc__, measure, add_options)
