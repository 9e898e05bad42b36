#!/usr/bin/env python3
"""Three simulated hosts of 16 cores, with four nodes each beside one node each.

    bench/run cores

It needs `make build-rates`, and gives the same figures on a busy machine. Groups and I/O threads
are what the servers would choose. The last lines name what is missed.
"""

import argparse

from growth import simulate
from lib import Report, run_bench

HOSTS, CORES, SIBLINGS = 3, 16, 4
ROUNDS = 30
# Both clusters get the same clients. Those that are judged are 200 for each of twelve nodes, as in
# `growth`. The others show how much the gain depends on that.
JUDGED_CLIENTS = 2400
CLIENTS = (96, 1500, JUDGED_CLIENTS)
GAINS_MIN = {"set": 3.5, "get": 2.4}
P99_MS_MAX = 5


def rates(nodes: int, clients: int) -> list[dict[str, float]]:
    machines = ["--hosts", HOSTS, "--cores", CORES, "--nodes", nodes]
    return simulate(*machines, "--clients", clients // nodes, "--rounds", ROUNDS, *GAINS_MIN)


def measure(_: argparse.Namespace) -> Report:
    names = [f"{side} | p99 ms | Cores used" for side in ("1 node each", f"{SIBLINGS} nodes each")]
    lines = ["", f"| Simulated | {' | '.join(names)} | Ratio | Required |", "|---|" + "---:|" * 8]
    missed = []
    for clients in CLIENTS:
        sides = rates(HOSTS, clients), rates(HOSTS * SIBLINGS, clients)
        for (load, least), one, many in zip(GAINS_MIN.items(), *sides):
            name, gain = f"{load.upper()}, {clients:,} clients", many["rate"] / one["rate"]
            cells = [f"{r['rate']:,.0f} /s | {r['p99_ms']:.2f} | {r['cores']}" for r in (one, many)]
            wanted = f"≥ {least}, p99 < {P99_MS_MAX} ms" if clients == JUDGED_CLIENTS else "–"
            lines.append(f"| {name} | {' | '.join(cells)} | {gain:.2f} | {wanted} |")
            if clients == JUDGED_CLIENTS and (gain < least or many["p99_ms"] >= P99_MS_MAX):
                missed.append(f"- {name}: {gain:.2f} at a p99 of {many['p99_ms']:.2f} ms")
    return lines, missed


if __name__ == "__main__":
    run_bench("Many cores", "cores", __doc__, measure)
