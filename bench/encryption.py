#!/usr/bin/env python3
"""One node with encryption at rest beside one without.

    bench/run encryption [--seconds 4] [--repeats 3] [--only TEXT]

Uncached reads have ten times as much data as cache. Their files are in the kernel's page cache, so
that no disk hides the cost. The last lines name what is missed.
"""

import argparse
import secrets

from cold import Data, Stored
from goals import Client, Goal, Loaded, Runs, add_once, once, pairwise, run_all
from lib import FOLDER, VALUE_BYTES, Dougong, Report, run_bench, running

KEY_FILE = FOLDER / "data.key"
PLAIN = "unencrypted"
SMALL_CACHE_MIB = 8
# Each has the nodes' options, their data, and the part of the plain rate that a workload must reach.
SETUPS = {
    "cached": (
        (),
        Data(VALUE_BYTES, 2, SMALL_CACHE_MIB, 2),
        {"get": 0.99, "get-16": 0.99, "set": 0.9, "set-16": 0.9},
    ),
    "uncached": (
        ("--cache-memory", f"{SMALL_CACHE_MIB}mb"),
        Data(VALUE_BYTES, 10, SMALL_CACHE_MIB, 10),
        {"get": 0.8, "get-16": 0.8},
    ),
}


def goals_of(setup: str) -> list[Goal]:
    _, data, required = SETUPS[setup]
    cells = {data.workload(name, "uniform"): part for name, part in required.items()}
    return [
        Goal(cell._replace(name=cell.name.replace(str(data), setup)), PLAIN, "rate", part)
        for cell, part in cells.items()
    ]


def compare(setup: str, goals: list[Goal], options: argparse.Namespace) -> Runs:
    more, data, _ = SETUPS[setup]
    encrypted = type("Encrypted", (Dougong,), {"more": (*more, "--data-key-file", str(KEY_FILE))})
    plain = type("Plain", (Dougong,), {"more": more, "name": PLAIN})
    client = Client(options.seconds)
    with running((encrypted, plain), 1) as systems:
        if [system.servers[0].info("all")["data_encrypted"] for system in systems] != [1, 0]:
            raise RuntimeError("exactly one of the nodes must be encrypted")
        for system in systems:
            Stored(system, client).load(data.loading("SET"))
        return run_all([Loaded(system, client) for system in systems], goals, options)


def measure(options: argparse.Namespace) -> Report:
    KEY_FILE.touch(0o600)
    KEY_FILE.write_text(secrets.token_hex(32))
    goals: list[Goal] = []
    runs: Runs = {}
    for setup in SETUPS:
        if own := [goal for goal in goals_of(setup) if options.only in goal.cell.name]:
            goals += own
            runs |= compare(setup, own, options)
    controls = [goal.cell for goal in goals_of("cached")]
    return pairwise(once(goals, options, controls=controls, systems=[PLAIN]), runs)


if __name__ == "__main__":
    run_bench("Encryption at rest", "encryption", __doc__, measure, add_once)
