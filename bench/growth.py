#!/usr/bin/env python3
"""How long a split pauses its slots, and what six and nine nodes do beside three.

    bench/run growth [--seconds 4] [--repeats 3] [--only pause | scale] [--mb 100 1000]

For `scale` each node gets the same small share of a core, so that the nodes limit the rate and the
machine does not. That needs the right to make cgroups. The last lines name what is missed.
"""

import argparse
import binascii
import itertools
import os
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Callable

from goals import Client, Load, spread
from lib import BINARY, LULL_SECONDS, RUN_SECONDS_MAX, Dougong, Report, joined, record, run_bench
from nodes import cluster, fill, wait_healthy, wait_idle

SLOTS = 16384
SIZES_MB = (100, 1000)
LOWER_MS_MAX = 100
UPPER_MS_MAX = 1000
NODE_COUNTS = (3, 6, 9)
# The clients are those of one node.
LOADS = (
    Load("GET", "get", 200, 1, True),
    Load("SET", "single", 200, 1, True),
    Load("GET, pipeline 16", "get-16", 30, 1, True, each=16),
    Load("SET, pipeline 16", "set-16", 30, 1, True, each=16),
)
TIMES_MIN = 1.8  # for nine nodes, without pipelines
GROWTH_SECONDS_MAX = 180
QUOTA_US, PERIOD_US = 2000, 40000
# The nodes are twenty times slower than usual, so they need more patience.
SLOWED = ("--election-timeout", "2000", "--request-timeout", "30000", "--io-threads", "1")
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


class Quota:
    """A cgroup of version 1 or 2. It lies below our own, whose limits thus stay in force."""

    def __init__(self, name: str) -> None:
        self.is_v1 = Path("/sys/fs/cgroup/cpu/cpu.cfs_quota_us").exists()
        lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
        own = next(p for _, names, p in lines if ("cpu" if self.is_v1 else "") in names.split(","))
        parent = Path("/sys/fs/cgroup", "cpu" if self.is_v1 else "", own.lstrip("/"))
        self.path = parent / f"dougong-bench-{os.getpid()}-{name}"

    def limit(self, is_limited: bool) -> None:
        if self.is_v1:
            (self.path / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (self.path / "cpu.cfs_quota_us").write_text(str(QUOTA_US if is_limited else -1))
        else:
            (self.path / "cpu.max").write_text(f"{QUOTA_US if is_limited else 'max'} {PERIOD_US}")


@contextmanager
def quota(name: str) -> Iterator[Quota]:
    with ExitStack() as stack:
        made = Quota(name)
        try:
            made.path.mkdir()
            stack.callback(made.path.rmdir)
            made.limit(False)
        except OSError as error:
            raise RuntimeError(f"cannot give a node its share of a core: {error}") from error
        yield made


def wait_even(system: Dougong) -> int:
    """Waits until groups are split, moved and led evenly. Returns their number."""
    nodes = system.count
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


class Rationed:
    """A cluster whose nodes have their quotas during a run, and catch up without them after it."""

    def __init__(self, nodes: int, client: Client, stack: ExitStack) -> None:
        # A cgroup can be removed only after its node has ended.
        self.quotas = [stack.enter_context(quota(f"{nodes}-{n}")) for n in range(nodes)]
        self.system = stack.enter_context(cluster(nodes, SLOWED + QUICK))
        self.client = client
        for own, server in zip(self.quotas, self.system.servers):
            (own.path / "cgroup.procs").write_text(str(server.process.pid))
        self.groups = wait_even(self.system)
        client.load_dataset(self.system)

    def rate(self, load: Load, seconds: float) -> float:
        load = load._replace(clients=load.clients * self.system.count)
        for own in self.quotas:
            own.limit(True)
        try:
            figures, _ = self.client.timed(self.system, load, seconds)
        finally:
            for own in self.quotas:
                own.limit(False)
        self.system.settle()
        print(f"{load.name} | {self.system.count} nodes: {figures.rate:.0f}/s", file=sys.stderr)
        return figures.rate


def scale(options: argparse.Namespace) -> Report:
    """The clusters take turns, as the machine's speed drifts. Three nodes are the unit."""
    client, missed = Client(options.seconds), []
    with ExitStack() as stack:
        clusters = [Rationed(nodes, client, stack) for nodes in NODE_COUNTS]
        time.sleep(LULL_SECONDS)
        for each in clusters:
            each.system.settle()
        heads = " | ".join(f"{c.system.count} nodes, {c.groups} groups" for c in clusters[1:])
        lines = ["", f"| With {QUOTA_US / PERIOD_US:.0%} of a core each | 3 nodes | {heads} |"]
        lines.append("|---|" + "---:|" * len(clusters))
        for load in LOADS:
            rounds = [
                [each.rate(load, options.seconds) for each in clusters]
                for _ in range(options.repeats)
            ]
            lines.append(f"| {load.name} | {statistics.median(r[0] for r in rounds):,.0f} /s |")
            for at, each in enumerate(clusters[1:], 1):
                gains = spread([rates[at] / rates[0] for rates in rounds])
                nodes, gain = each.system.count, round(gains[1], 2)
                record("gains", load=load.name, nodes=nodes, groups=each.groups, spread=gains)
                lines[-1] += f" {gain:.2f} × |"
            if load.each == 1 and gain < TIMES_MIN:
                missed.append(f"- {load.name}, nine beside three: {gain:.2f}, at least {TIMES_MIN}")
    return lines, missed


def measure(options: argparse.Namespace) -> Report:
    return joined([part(options) for part in (pause, scale) if options.only in part.__name__])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mb", type=int, nargs="+", default=SIZES_MB, help="of data in a split")


if __name__ == "__main__":
    run_bench("Growth", "growth", __doc__, measure, add_options)
