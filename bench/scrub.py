#!/usr/bin/env python3
"""SET and GET while a scrub runs, beside the same cluster between two scrubs.

    bench/run scrub [--seconds 1] [--rounds 50]

The interval is so short that scrubs come and go, and the data so small that they keep about their
usual pace. A run counts as one with a scrub if bytes were compared during it.
"""

import argparse
from statistics import mean

from goals import Client, Figures, Load
from lib import Report, run_bench
from nodes import cluster, count_info, wait_idle

RATE_MIN, P99_MAX = 0.95, 1.2
INTERVAL = "20s"
SET = Load("SET, 50 clients", "single", 50, 1)
GET = Load("GET, 50 clients", "get", 50, 1)


def measure(options: argparse.Namespace) -> Report:
    client, loads = Client(options.seconds), (SET, GET)
    runs: dict[tuple[str, bool], list[Figures]] = {}
    with cluster(3, ("--scrub-interval", INTERVAL)) as system:
        client.load_dataset(system)
        wait_idle(system)
        for load in loads * options.rounds:
            before = count_info(system, "scrub_bytes")
            figures, _ = client.timed(system, load, options.seconds)
            has_scrubbed = count_info(system, "scrub_bytes") > before
            runs.setdefault((load.name, has_scrubbed), []).append(figures)
    lines = ["", "| beside no scrub | runs with; without | rate | p99 |", "|---|---:|---:|---:|"]
    missed = []
    for load in loads:
        during, without = runs[load.name, True], runs[load.name, False]
        rate = mean(run.rate for run in during) / mean(run.rate for run in without)
        p99 = mean(run.p99 for run in during) / mean(run.p99 for run in without)
        lines.append(f"| {load.name} | {len(during)}; {len(without)} | {rate:.2f} | {p99:.2f} |")
        if rate < RATE_MIN or p99 > P99_MAX:
            missed.append(f"- {load.name} during a scrub: rate {rate:.2f}, p99 {p99:.2f}")
    return [*lines, f"| required | | ≥ {RATE_MIN} | ≤ {P99_MAX} |"], missed


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(seconds=1)
    parser.add_argument("--rounds", type=int, default=50, help="of one run for each command")


if __name__ == "__main__":
    run_bench("The scrub", "scrub", __doc__, measure, add_options)
