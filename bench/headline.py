#!/usr/bin/env python3
"""Ten common workloads, beside a Redis that syncs every write and one with its default settings.

    bench/run headline [--seconds 4] [--repeats 3] [--only TEXT]

Each run lasts its seconds, whatever the rate. Its CPU time is that of all servers until they have
come to rest, so no run is charged the work of another.
"""

import argparse
import random
import sys
import time

from goals import UNIT_OF, VALUE, Client, Load, request, spread, write_units
from lib import KEYS, LULL_SECONDS, Dougong, Figures, Report, System, record, run_bench, running
from lib import typical
from rivals import DefaultRedis, Redis
from scripts import Scripted, acquisition, release

KINDS = (Dougong, Redis, DefaultRedis)
CLIENTS = 50


def lock_pair() -> tuple[bytes, int]:
    number = random.randrange(KEYS)
    return acquisition(number) + release(number), 2


def scored() -> tuple[bytes, int]:
    return request("ZADD", "scored", random.randrange(KEYS), f"member:{random.randrange(KEYS)}"), 1


UNIT_OF.update(lock=lock_pair, zadd=scored, lpush=lambda: (request("LPUSH", "pushed", VALUE), 1))

GET = Load("GET", "get", CLIENTS, 1)
SET = Load("SET", "single", CLIENTS, 1)
LONE = Load("SET, 1 client", "single", 1, 1)
READS = (GET, Load("GET, pipeline 16", "get-16", CLIENTS, 1, each=16))
WRITES = (
    SET,
    Load("SET, pipeline 16", "set-16", CLIENTS, 1, each=16),
    LONE,
    Load("INCR", "incr", CLIENTS, 1),
    Load("MULTI, SET, SET, EXEC", "transaction", CLIENTS, 1),
    Load("SET NX PX and a script that releases it", "lock", CLIENTS, 1),
    Load("ZADD to one sorted set", "zadd", CLIENTS, 1),
    # This comes last, because its list makes every later snapshot and AOF rewrite longer.
    Load("LPUSH to one list", "lpush", CLIENTS, 1),
)


def run(client: Client, system: System, load: Load, seconds: float) -> Figures:
    system.find_leader()
    system.settle()
    before = system.cpu_seconds()
    figures, commands = client.timed(system, load, seconds)
    if isinstance(system, Dougong) and load in WRITES:
        time.sleep(LULL_SECONDS)
    system.settle()
    figures = figures._replace(cpu_us=(system.cpu_seconds() - before) * 1e6 / commands)
    record("runs", cell=load.name, system=system.name, **figures._asdict())
    print(f"{load.name} | {system.name}: {figures}", file=sys.stderr)
    return figures


def compare(client: Client, systems: list[System], load: Load, options: argparse.Namespace) -> str:
    write_units(load.test)
    runs: dict[str, list[Figures]] = {system.name: [] for system in systems}
    for repeat in range(options.repeats):
        # Every other round goes backwards, so that no system always comes first.
        for system in systems[:: -1 if repeat % 2 else 1]:
            runs[system.name].append(run(client, system, load, options.seconds))
    texts = []
    for name, own in runs.items():
        figures, rates = typical(own), spread([each.rate for each in own])
        costs = {"p50": round(figures.p50, 3), "cpu_us": round(figures.cpu_us, 1)}
        record("rates", load=load.name, system=name, spread=[round(x) for x in rates], **costs)
        texts.append(f"{figures.rate:,.0f} /s, {figures.cpu_us:.1f} µs of CPU")
    return f"| {load.name} | {' | '.join(texts)} |"


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    loads = [load for load in READS + WRITES if options.only.lower() in load.name.lower()]
    with running(KINDS) as systems:
        for system in systems:
            client.load_dataset(system)
            Scripted(system, client).load_scripts()
        time.sleep(LULL_SECONDS)
        rows = [compare(client, systems, load, options) for load in loads]
    head = ["", f"| Workload | {' | '.join(k.name for k in KINDS)} |", "|---|---:|---:|---:|"]
    return head + rows if rows else [], []


if __name__ == "__main__":
    run_bench("Headline", "headline", __doc__, measure)
