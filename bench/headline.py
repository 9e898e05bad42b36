#!/usr/bin/env python3
"""Ten common workloads: one node beside a single Redis, and three beside a replicated one.

    bench/run headline [--seconds 4] [--repeats 3] [--only TEXT] [--systems redis-cluster,etcd]

The single Redis has its default settings, while the replicated one syncs every write. The further
systems of --systems take their turns in GET and SET. Each run lasts its seconds, whatever the rate.
Its CPU time is that of all servers until they have come to rest, so no run is charged the work of
another. The last lines name what is missed.
"""

import argparse
import random
import sys
import time

import cached
import large_objects
from goals import GET_16, GET_50, GOALS, SET_16, SET_50, TRANSACTION, UNIT_OF, VALUE, AnyCell
from goals import Client, Goal, Load, Runs, pairwise, request, spread
from lib import KEYS, LULL_SECONDS, Dougong, Figures, OneNode, Report, RespSystem, System, calibrate
from lib import joined, record, run_bench, running, typical
from rivals import DefaultRedis, Etcd, Kvrocks, Redis, RedisCluster, SingleRedis, add_systems
from rivals import chosen
from scripts import PAIR, Scripted, acquisition, release

# Each Dougong, with the Redis that has as many copies.
PAIRS = ((OneNode.name, DefaultRedis.name), (Dougong.name, Redis.name))
KINDS = (OneNode, DefaultRedis, Dougong, Redis)
FURTHER = (SingleRedis, Kvrocks, RedisCluster, Etcd)
NAMES = {
    OneNode.name: "Dougong, 1 node",
    DefaultRedis.name: "Default Redis",
    Dougong.name: "Dougong, 3 nodes",
    Redis.name: "Syncing Redis",
    SingleRedis.name: "One Redis that syncs",
    Kvrocks.name: "Kvrocks",
    RedisCluster.name: "Redis Cluster",
    Etcd.name: "etcd",
}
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
# The same workloads in the other benchmarks, which have their requirements. The first one counts.
CELLS: dict[str, AnyCell] = {
    "get": GET_50,
    "get-16": GET_16,
    "single": SET_50,
    "set-16": SET_16,
    "transaction": TRANSACTION,
    "lock": PAIR,
    "zadd": large_objects.ZADD,
    "lpush": large_objects.LPUSH,
}
REQUIRED = [*cached.PARTS["commands"], *GOALS, *large_objects.RATES]


def cell_of(load: Load) -> AnyCell:
    return CELLS.get(load.test, load) if load.clients == CLIENTS else load


def run(client: Client, system: System, load: Load, seconds: float) -> Figures:
    system.find_leader()
    # The client of etcd cannot run for a given time.
    commands = calibrate(system, cell_of(load), seconds) if isinstance(system, Etcd) else 0
    system.settle()
    before = system.cpu_seconds()
    if commands:
        figures = system.measure(cell_of(load), commands)
    else:
        figures, commands = client.timed(system, load, seconds)
    if isinstance(system, Dougong) and load in WRITES:
        time.sleep(LULL_SECONDS)
    system.settle()
    cpu_us = (system.cpu_seconds() - before) * 1e6 / commands
    figures = figures._replace(rate=round(figures.rate), cpu_us=cpu_us)
    record("runs", cell=load.name, system=system.name, **figures._asdict())
    print(f"{load.name} | {system.name}: {figures}", file=sys.stderr)
    return figures


def take_turns(
    client: Client, systems: list[System], loads: list[Load], options: argparse.Namespace
) -> Runs:
    runs: Runs = {}
    for load in loads:
        for repeat in range(options.repeats):
            # Every other round goes backwards, so that no system always comes first.
            for system in systems[:: -1 if repeat % 2 else 1]:
                figures = run(client, system, load, options.seconds)
                runs.setdefault((load.name, system.name), []).append(figures)
    return runs


def rate_lines(loads: list[Load], kinds: list[type[System]], runs: Runs) -> Report:
    lines = ["", f"| Rate, CPU of all servers | {' | '.join(NAMES[k.name] for k in kinds)} |"]
    lines.append("|---|" + "---:|" * len(kinds))
    for load in loads:
        texts = []
        for kind in kinds:
            own = runs[load.name, kind.name]
            figures, rates = typical(own), [round(x) for x in spread([each.rate for each in own])]
            costs = {"p50": round(figures.p50, 3), "cpu_us": round(figures.cpu_us, 1)}
            record("rates", load=load.name, system=kind.name, spread=rates, **costs)
            texts.append(f"{rates[1]:,} /s, {costs['cpu_us']} µs")
        lines.append(f"| {load.name} | {' | '.join(texts)} |")
    return lines if loads and kinds else [], []


def judged(loads: list[Load], runs: Runs) -> Report:
    """A ratio is that of the medians, as on the page on performance."""
    goals: dict[tuple[str, str], Goal] = {}
    medians: Runs = {}
    for load in loads:
        cell = cell_of(load)
        medians |= {
            (cell.name, s): [typical(own)] for (n, s), own in runs.items() if n == load.name
        }
        for goal in REQUIRED:
            if goal.cell == cell and goal.by == "rate" and (cell.name, goal.beside) in medians:
                goals.setdefault((cell.name, goal.beside), goal)
    return pairwise(list(goals.values()), medians)


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    loads = [load for load in READS + WRITES if options.only.lower() in load.name.lower()]
    common = [load for load in loads if load in (GET, SET)]
    further = chosen(FURTHER, options) if common else []
    with running(KINDS) as systems:
        with running(further) as others:
            for system in systems + others:
                if isinstance(system, RespSystem):
                    client.load_dataset(system)
            time.sleep(LULL_SECONDS)
            runs = take_turns(client, systems + others, common, options)
        for system in systems:
            Scripted(system, client).load_scripts()
        time.sleep(LULL_SECONDS)
        runs |= take_turns(client, systems, [load for load in loads if load not in common], options)
    tables = rate_lines(loads, [*KINDS], runs), rate_lines(common, further, runs)
    return joined([*tables, judged(loads, runs)])


if __name__ == "__main__":
    run_bench("Headline", "headline", __doc__, measure, lambda p: add_systems(p, FURTHER))
