#!/usr/bin/env python3
"""Fits the prices of sim/measure/rates.c to the CPU time of three real nodes.

    bench/run prices [--seconds 4] [--repeats 3]

The real nodes give their CPU time, socket calls and syncs for a request. The simulator gives the
basic blocks of the same load. The prices are those with the least squares of the relative errors.
"""

import argparse
import statistics
from pathlib import Path

from goals import Client, Load
from groups import ManyGroups, OneGroup
from growth import simulate
from lib import NODES, Dougong, Report, run_bench, running
from shares import SMALL

# Each is named as in the simulator.
LOADS = (
    Load("get", "get", 200, 1),
    Load("get", "get", 10, 1),
    Load("get-pipeline", "get-16", 30, 1, each=16),
    Load("set", "single", 200, 1),
    Load("set", "single", 10, 1),
    Load("set-pipeline", "set-16", 30, 1, each=16),
)
COSTS = ("basic block", "socket write, with a read", "sync")
OPTIONS = (*SMALL, "--io-threads", "1")
SWEEPS = 1000


class One(OneGroup):
    more = OPTIONS


class Many(ManyGroups):
    more = ManyGroups.more + OPTIONS


def counters(system: Dougong) -> list[float]:
    """Returns the CPU microseconds, the writes of the loops, and the syncs of all nodes."""
    loops = (Path(f"/proc/{s.process.pid}/task/{s.process.pid}/io") for s in system.servers)
    writes = sum(int(path.read_text().split("syscw:")[1].split()[0]) for path in loops)
    syncs = sum(server.info("everything")["log_batches"] for server in system.servers)
    return [1e6 * system.cpu_seconds(), writes, syncs]


def observe(system: Dougong, client: Client, load: Load, seconds: float) -> list[float]:
    before = counters(system)
    _, requests = client.timed(system, load, seconds)
    return [(now - then) / requests for now, then in zip(counters(system), before)]


def cost_of(counts: list[float], prices: list[float]) -> float:
    return sum(count * price for count, price in zip(counts, prices))


def fit(samples: list[list[float]]) -> list[float]:
    """Uses coordinate descent, which keeps the prices from becoming negative."""
    rows = [[count / cpu_us for count in counts] for cpu_us, *counts in samples]
    prices = [0.0] * len(COSTS)
    for at in list(range(len(COSTS))) * SWEEPS:
        slope = sum(row[at] * (1 - cost_of(row, prices)) for row in rows)
        prices[at] = max(0.0, prices[at] + slope / sum(row[at] ** 2 for row in rows))
    return prices


def measure(options: argparse.Namespace) -> Report:
    client, samples = Client(options.seconds), {}
    for groups, kind in (1, One), (16, Many):
        with running([kind], NODES) as (system,):
            client.load_dataset(system)
            for load in LOADS:
                words = ["--groups", groups, "--gateways", 1, "--clients", load.clients]
                (simulated,) = simulate(*words, "--rounds", 20, load.name)
                runs = [
                    observe(system, client, load, options.seconds) for _ in range(options.repeats)
                ]
                cpu_us, writes, syncs = map(statistics.median, zip(*runs))
                name = f"{load.name}, {load.clients} clients, {groups} groups"
                samples[name] = [cpu_us, simulated["blocks"], writes, syncs]
    prices = fit(list(samples.values()))
    lines = ["", *(f"- {name}: {1000 * price:,.1f} ns" for name, price in zip(COSTS, prices)), ""]
    lines += ["| A request | Blocks | Writes | Syncs | CPU µs | Error |", "|---|" + "---:|" * 5]
    for name, (cpu_us, *counts) in samples.items():
        cells = " | ".join(f"{figure:,.2f}" for figure in (*counts, cpu_us))
        lines.append(f"| {name} | {cells} | {cost_of(counts, prices) / cpu_us - 1:+.0%} |")
    return lines, []


if __name__ == "__main__":
    run_bench("Prices", "prices", __doc__, measure)
