#!/usr/bin/env python3
"""The cached workloads that are hardest to win, on three nodes beside a Redis that syncs.

    bench/run cached [PART...] [--seconds 2] [--repeats 3] [--only TEXT] [--systems dougong,redis]

commands  GET, RPOP, ZADD, scripts and PUBLISH, with the same requirements on leader and follower
values    SET of 16 KB: its rate and its p99

Each workload gets new servers, so its figures are the same with --only. The last lines name what is
missed.
"""

import argparse
from contextlib import ExitStack

from goals import GET_16, GET_50, KEY_BLANK, AnyCell, Client, Drawn, Goal, Loaded, Runs, report
from goals import add_once, once, run_all, value_blank
from large_objects import RPOP, ZADD, Filled
from lib import Dougong, Report, System, chosen_parts, joined, run_bench, running
from pubsub import MANY, Subscribed
from rivals import SIDE_BY_SIDE, Redis, add_systems, chosen
from scripts import PAIR, TAKE, Scripted

READS = (GET_50, GET_16)
LARGE = Drawn("SET of 16 KB, 50 clients", ("SET", f"key:{KEY_BLANK}", value_blank(16384)), 10_000)
PARTS = {
    "commands": [
        Goal(cell, Redis.name, "rate", 1.0 if cell in READS else 0.9, 1.5, follower_share=1)
        for cell in (*READS, RPOP, ZADD, TAKE, PAIR, MANY)
    ],
    "values": [Goal(LARGE, Redis.name, "rate", 0.9, 1.2), Goal(LARGE, Redis.name, "p99", 2, 1)],
}


def prepared(system: System, cell: AnyCell, client: Client, stack: ExitStack) -> Loaded:
    if cell == MANY:
        return Subscribed(system, client, stack)
    if cell in (TAKE, PAIR):
        scripted = Scripted(system, client)
        scripted.load_scripts()
        return scripted
    if cell in READS:
        client.load_dataset(system)
    return Filled(system, client)


def run_part(goals: list[Goal], options: argparse.Namespace) -> Report:
    goals = [goal for goal in goals if options.only.lower() in goal.cell.name.lower()]
    goals = once(goals, options, controls=(*READS, ZADD, PAIR))
    client, runs = Client(options.seconds), Runs()
    for cell in dict.fromkeys(goal.cell for goal in goals):
        kinds = [k for k in chosen(SIDE_BY_SIDE, options) if cell != LARGE or k in (Dougong, Redis)]
        with running(kinds) as systems, ExitStack() as stack:
            loaded = [prepared(system, cell, client, stack) for system in systems]
            runs |= run_all(loaded, [goal for goal in goals if goal.cell == cell], options)
    return report(goals, runs)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    add_systems(parser)
    add_once(parser)
    parser.set_defaults(seconds=2.0)


def measure(options: argparse.Namespace) -> Report:
    return joined(run_part(goals, options) for goals in chosen_parts(PARTS, options.parts))


if __name__ == "__main__":
    run_bench("Cached work", "cached", __doc__, measure, add_options)
