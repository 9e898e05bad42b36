#!/usr/bin/env python3
"""ZooKeeper's C client on three nodes, beside three ZooKeeper servers.

    bench/run zookeeper [--seconds 1] [--repeats 3] [--only TEXT] [--alone]

The sessions are spread evenly over the servers. --only takes a regular expression for the rows,
such as "lock|memory". A whole run takes 5 minutes and is saved in build/bench-results.
"""

import argparse
import re
import time

from goals import TITLES, Goal, cpu_lines, report, run_all
from lib import Dougong, Figures, Report, free_port, joined, record, run_bench, run_together
from lib import running, typical
from locks import Locking, Rounds, ZooKeeper, build, rounds_in
from state import status_bytes

SESSIONS = 50
ZNODES = 100000
ZNODES_PER_RUN = 20000  # A cold ZooKeeper could exceed the time limit of a run.
MEMORY_SHARE_MAX = 0.25
FIRINGS = 9
FIRING_MS_MAX = 100
WARM_UP_SECONDS = 8
IDLE_SECONDS = 10

SET_DATA = Rounds("setData", SESSIONS, "own", "set")
GET_DATA = Rounds("getData", SESSIONS, "own", "get")
CREATE = Rounds("create", SESSIONS, "own", "create")
WATCHES = Rounds("10,000 watches on one znode fire", 10000, "shared", "watch")
MEMORY = f"memory (RSS) of all servers with {ZNODES:,} znodes"
ALTERNATING = [
    Rounds(f"one session alternates, {depth} under way, {place}", depth, "own", "alternate", 0, far)
    for depth in (1, 4, 100)
    for place, far in (("leader", False), ("follower", True))
]
GOALS = [
    Goal(SET_DATA, ZooKeeper.name, "rate", 2.0),
    Goal(GET_DATA, ZooKeeper.name, "rate", 1.0),
    Goal(Rounds("lock recipe, own locks", SESSIONS, "own", "lock"), ZooKeeper.name, "rate", 2.0),
    Goal(Rounds("lock recipe, one lock", SESSIONS, "shared", "lock"), ZooKeeper.name, "rate", 2.0),
    Goal(CREATE, ZooKeeper.name, "rate", 2.0),
    *(Goal(cell, ZooKeeper.name, "rate", 1.0) for cell in ALTERNATING),
]


class Original(ZooKeeper):
    heap = ("-Xmx1000m",)  # as in zkServer.sh; a fixed size would count as used memory


class WithPort(Dougong):
    def start(self) -> None:
        self.ports: dict[int, int] = {}
        super().start()

    def options_of(self, port: int) -> tuple[str, ...]:
        self.ports[port] = free_port()
        return "--listen-zookeeper", f"127.0.0.1:{self.ports[port]}"


class Sessions(Locking):
    def measure(self, cell: Rounds, rounds: int) -> Figures:
        self.system.find_leader()
        ports = [server.port for server in self.system.servers]
        if cell.is_on_follower:
            ports.reverse()
        if isinstance(self.system, WithPort):
            ports = [self.system.ports[port] for port in ports]
        words = [self.program, ports[0], cell.clients, rounds, cell.lock, 0, cell.kind, *ports[1:]]
        try:
            (text,) = run_together([list(map(str, words))])
        except RuntimeError as failure:
            raise RuntimeError(f"{TITLES[self.name]}: {failure}") from None
        return Figures(*map(float, text.splitlines()[-1].split()))

    def warm_up(self, cell: Rounds, rounds: int) -> float:
        end = time.monotonic() + WARM_UP_SECONDS
        rate = self.measure(cell, rounds).rate
        while time.monotonic() < end:
            rate = self.measure(cell, rounds_in(cell, rate)).rate
        self.settle()
        return rate

    def fill(self) -> float:
        """Returns the memory afterwards. This precedes any row, because it warms ZooKeeper up."""
        for _ in range(ZNODES // ZNODES_PER_RUN):
            self.measure(CREATE, ZNODES_PER_RUN)
        self.settle()
        return self.resident_mib()

    def resident_mib(self) -> float:
        return sum(map(status_bytes, self.system.servers)) / (1 << 20)


def memory_row(when: str, sizes: list[float]) -> Report:
    name = f"{MEMORY}, {when}"
    share = round(sizes[0] / sizes[1], 2) if sizes[1:] else 0
    texts = " | ".join(f"{size:,.0f} MiB" for size in sizes)
    missed = [f"- {name}: {share:.2f} of ZooKeeper's"] if share > MEMORY_SHARE_MAX else []
    return [f"| {name} | {texts} | ≤ {MEMORY_SHARE_MAX} × |"], missed


def memory(systems: list[Sessions], loaded: list[float]) -> Report:
    """This comes first, while both have done the same work."""
    time.sleep(IDLE_SECONDS)
    idle = [each.resident_mib() for each in systems]
    return joined([memory_row("just created", loaded), memory_row(f"{IDLE_SECONDS} s idle", idle)])


def watches(systems: list[Sessions]) -> Report:
    """This comes last. Each system is stopped, since the sessions would expire beside the next."""
    runs = []
    for each in systems:
        runs.append(each.measure(WATCHES, FIRINGS * WATCHES.clients))
        each.system.stop()
    texts = " | ".join(f"{run.p50:.0f} / {run.p99:.0f} ms" for run in runs)
    missed = [f"- {WATCHES.name}: {runs[0].p50:.0f} ms"] if runs[0].p50 > FIRING_MS_MAX else []
    return [f"| {WATCHES.name}, median / worst | {texts} | median ≤ {FIRING_MS_MAX} ms |"], missed


def measure(options: argparse.Namespace) -> Report:
    only = re.compile(options.only, re.IGNORECASE)
    goals = [goal for goal in GOALS if only.search(goal.cell.name)]
    # Debian cannot install the development files of both variants of the library.
    program = build("zookeeper_load", "-l:libzookeeper_st.so.2")
    with running([WithPort] if options.alone else [WithPort, Original]) as started:
        systems = [Sessions(system, program) for system in started]
        loaded = [each.fill() for each in systems]
        rows = [memory(systems, loaded)] if only.search(MEMORY) else []
        runs = run_all(systems, goals, options)
        rows += [watches(systems)] if only.search(WATCHES.name) else []
    for (load, system), own in runs.items():
        record("medians", load=load, system=system, rate=round(typical(own).rate))
    titles = " | ".join(TITLES[each.name] for each in systems)
    head = ["", f"| | {titles} | Required |", "|---|---:|" + "---:|" * len(systems)] if rows else []
    return joined([report(goals, runs), (cpu_lines(goals, runs) + head, []), *rows])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--alone", action="store_true", help="without ZooKeeper")
    parser.set_defaults(seconds=1.0)


if __name__ == "__main__":
    run_bench("ZooKeeper's clients", "zookeeper", __doc__, measure, add_options)
