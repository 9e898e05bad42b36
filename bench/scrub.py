#!/usr/bin/env python3
"""SET and GET while a scrub runs, beside the same cluster between two scrubs.

    bench/run scrub [--keys 8000] [--seconds 1] [--rounds 50]

The interval is so short that scrubs come and go. With the default number of keys they keep the pace
that a node has with up to 10 GiB and the default interval; more keys raise it in proportion. A run
counts as one with a scrub if a chunk was compared during it, and the medians are compared.
"""

import argparse
from statistics import median

from goals import KEY_BLANK, Client, Drawn, Figures, value_blank
from lib import Report, run_bench
from nodes import cluster, count_info, wait_idle

RATE_MIN, P99_MAX = 0.95, 1.2
INTERVAL = "10s"
CLIENTS = 50
CHUNK_BYTES_MIN = 100_000  # The scrub of the metadata group compares far less.
WORDS = (("SET", f"key:{KEY_BLANK}", value_blank(100)), ("GET", f"key:{KEY_BLANK}"))


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    loads = [Drawn(words[0], words, options.keys, "uniform", CLIENTS) for words in WORDS]
    requests = {load.name: options.keys for load in loads}
    runs: dict[tuple[str, bool], list[Figures]] = {}
    with cluster(3, ("--scrub-interval", INTERVAL)) as system:
        client.draw(system, loads[0]._replace(order="shuffled"), options.keys)
        wait_idle(system)
        for load in loads * options.rounds:
            before = count_info(system, "scrub_bytes")
            figures = client.draw(system, load, requests[load.name])
            requests[load.name] = int(figures.rate * options.seconds)
            has_scrubbed = count_info(system, "scrub_bytes") > before + CHUNK_BYTES_MIN
            runs.setdefault((load.name, has_scrubbed), []).append(figures)
    lines = ["", "| beside no scrub | runs with; without | rate | p99 |", "|---|---:|---:|---:|"]
    missed = []
    for load in loads:
        during, without = runs[load.name, True], runs[load.name, False]
        rate = median(run.rate for run in during) / median(run.rate for run in without)
        p99 = median(run.p99 for run in during) / median(run.p99 for run in without)
        lines.append(f"| {load.name} | {len(during)}; {len(without)} | {rate:.2f} | {p99:.2f} |")
        if rate < RATE_MIN or p99 > P99_MAX:
            missed.append(f"- {load.name} during a scrub: rate {rate:.2f}, p99 {p99:.2f}")
    return [*lines, f"| required | | ≥ {RATE_MIN} | ≤ {P99_MAX} |"], missed


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(seconds=1)
    parser.add_argument("--keys", type=int, default=8000, help="with values of 100 bytes")
    parser.add_argument("--rounds", type=int, default=50, help="of one run for each command")


if __name__ == "__main__":
    run_bench("The scrub", "scrub", __doc__, measure, add_options)
