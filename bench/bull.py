#!/usr/bin/env python3
"""What a job of Bull costs with 16 groups beside one, if its keys have no common tag."""

import argparse
import os
import statistics
import subprocess
import time
from typing import NamedTuple

from groups import ManyGroups, OneGroup
from lib import NODES, ROOT, RUN_SECONDS_MAX, Dougong, Report, run_bench, running

CONCURRENCIES = (1, 20)
JOBS_PER_SECOND = 250  # sizes a run
CPU_RATIO_MAX = 3


class Cost(NamedTuple):
    rate: float  # jobs per second
    cpu_ms: float  # of all nodes, for one job
    errors: int


def work(system: Dougong, queue: str, jobs: int, concurrency: int) -> Cost:
    words = (ROOT / "bench/bull.js", system.servers[0].port, queue, jobs, concurrency)
    start, cpu_before = time.monotonic(), system.cpu_seconds()
    errors = subprocess.check_output(
        ["node", *map(str, words)],
        env={"NODE_PATH": str(ROOT / "tests/clients/node_modules"), **os.environ},
        timeout=RUN_SECONDS_MAX,
    )
    took = time.monotonic() - start
    system.settle()
    cpu_ms = 1000 * (system.cpu_seconds() - cpu_before)
    return Cost(jobs / took, cpu_ms / jobs, len(errors.splitlines()))


def median(runs: tuple[Cost, ...]) -> Cost:
    rates, cpus, errors = zip(*runs)
    return Cost(statistics.median(rates), statistics.median(cpus), sum(errors))


def measure(options: argparse.Namespace) -> Report:
    lines = [
        "",
        "| producers and workers | jobs/s, 1 group | 16 groups | CPU ms a job, 1 group | 16 groups "
        f"| ratio (≤ {CPU_RATIO_MAX}) | errors |",
        "|---|" + "---:|" * 6,
    ]
    jobs, missed = int(JOBS_PER_SECOND * options.seconds), []
    with running((OneGroup, ManyGroups), NODES) as systems:
        for concurrency in (c for c in CONCURRENCIES if options.only in str(c)):
            runs = [
                [work(system, f"q{concurrency}.{i}", jobs, concurrency) for system in systems]
                for i in range(options.repeats)
            ]
            one, many = map(median, zip(*runs))
            ratio, errors = round(many.cpu_ms / one.cpu_ms, 1), one.errors + many.errors
            lines.append(
                f"| {concurrency} | {one.rate:,.0f} | {many.rate:,.0f} | {one.cpu_ms:.2f} "
                f"| {many.cpu_ms:.2f} | {ratio:.1f} | {errors} |"
            )
            if ratio > CPU_RATIO_MAX or errors:
                missed.append(
                    f"- Bull, {concurrency} of each: {ratio:.1f} times the CPU, {errors} errors"
                )
    return lines, missed


if __name__ == "__main__":
    run_bench("Bull", "bull", __doc__, measure)
