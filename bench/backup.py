#!/usr/bin/env python3
"""Backup and restore of three nodes: rates, what clients notice, and memory at ten times the size.

    bench/run backup [--seconds 4] [--repeats 3] [--only rates | memory] [--mib 1024]

The run of 10 GiB uses a single node, and needs 30 GB of disk space.
"""

import argparse
import os
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

from goals import Client
from growth import pauses_ms
from lib import BINARY, FOLDER, Dougong, Figures, Report, die_with_parent, joined, run_bench
from nodes import P99_TIMES_MAX, cluster, fill, paced, wait_idle

FILE = FOLDER / "backup"
BACKUP_RATE_MIN = 50
RESTORE_RATE_MIN = 25
PAUSE_MS_MAX = 100
SETS_PER_SECOND = 5000
MEMORY_TIMES_MAX = 1.25
# Caches that are full at both sizes show whether anything else grows.
SMALL_CACHE = ("--cache-memory", "128mb")


class Cost(NamedTuple):
    rate: float  # MB of values a second
    tool_mib: float
    node_mib: float


def resident_mib(pid: int) -> float:
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGESIZE") / 2**20


def run_verb(system: Dougong, verb: str, size: int) -> Cost:
    node, tool_mib, node_mib = system.servers[0], 0.0, 0.0
    words = [BINARY, verb, str(FILE), "--connect", f"127.0.0.1:{node.port}"]
    began = time.monotonic()
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as tool:
        while tool.poll() is None:
            tool_mib = max(tool_mib, resident_mib(tool.pid))
            node_mib = max(node_mib, resident_mib(node.process.pid))
            time.sleep(0.05)
    if tool.returncode != 0:
        raise RuntimeError(f"{verb} has failed")
    return Cost(size / 1e6 / (time.monotonic() - began), tool_mib, node_mib)


def restore(nodes: int, more: tuple[str, ...], size: int) -> Cost:
    with cluster(nodes, more) as system:
        system.servers[0].ask(b"FLUSHALL\r\n")
        cost = run_verb(system, "restore", size)
    FILE.unlink()
    return cost


def rates_of(options: argparse.Namespace, groups: int) -> Report:
    client, runs, more = Client(options.seconds), list[Figures](), ("--groups", str(groups))
    size = options.mib << 20
    with cluster(3, more) as system:
        fill(system, size)
        wait_idle(system)
        idle = run_verb(system, "backup", size).rate
        FILE.unlink()
        with paced(client, system, "single", SETS_PER_SECOND, runs):
            time.sleep(options.seconds * options.repeats)
        with paced(client, system, "single", SETS_PER_SECOND, runs):
            busy = run_verb(system, "backup", size).rate
        FILE.unlink()
        wait_idle(system)
        pause = max(pauses_ms(system, lambda: run_verb(system, "backup", size)))
    back, (normal, during) = restore(3, more, size).rate, runs
    line = f"| {groups} | {idle:.0f} / {busy:.0f} | {back:.0f} | {pause:.0f} "
    holds = {
        "backup": idle >= BACKUP_RATE_MIN,
        "backup among clients": busy >= BACKUP_RATE_MIN,
        "restore": back >= RESTORE_RATE_MIN,
        "slowest SET": pause < PAUSE_MS_MAX,
        "p99": during.p99 <= P99_TIMES_MAX * normal.p99,
    }
    missed = [f"- with `--groups {groups}`: {name}" for name, is_met in holds.items() if not is_met]
    return [f"{line}| {normal.p99:.2f} / {during.p99:.2f} |"], missed


def rates(options: argparse.Namespace) -> Report:
    one, many = rates_of(options, 1), rates_of(options, 16)
    return [
        "",
        "| groups | backup MB/s: idle / among clients | restore MB/s | slowest SET, ms "
        "| p99 ms: before / during |",
        "|---|---:|---:|---:|---:|",
        *one[0],
        *many[0],
        f"| required | ≥ {BACKUP_RATE_MIN} | ≥ {RESTORE_RATE_MIN} | < {PAUSE_MS_MAX} "
        f"| ≤ {P99_TIMES_MAX:.0f} × |",
    ], one[1] + many[1]


def memory(options: argparse.Namespace) -> Report:
    lines = ["", "| peak MiB | backup: tool | node | restore: tool | node |", "|---" * 5 + "|"]
    rows, size = [], options.mib << 20
    for times in 1, 10:
        with cluster(1, SMALL_CACHE) as system:
            fill(system, times * size)
            wait_idle(system)
            taken = run_verb(system, "backup", times * size)
        rows.append([*taken[1:], *restore(1, SMALL_CACHE, times * size)[1:]])
        lines.append(
            f"| {times * options.mib:,} MiB | "
            + " | ".join(f"{mib:.0f}" for mib in rows[-1])
            + " |"
        )
    grows = any(large > MEMORY_TIMES_MAX * small for small, large in zip(*rows))
    return lines, ["- memory grows with the data"] if grows else []


def measure(options: argparse.Namespace) -> Report:
    return joined([part(options) for part in (rates, memory) if options.only in part.__name__])


def add_size(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mib", type=int, default=1024, help="of the data")


if __name__ == "__main__":
    run_bench("Backup", "backup", __doc__, measure, add_size)
