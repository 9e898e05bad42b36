"""Workers in BRPOP on four lists, with 16 groups beside one. This is a part of blocking.py."""

import argparse
import random
import selectors
import socket
import statistics
import time
from contextlib import ExitStack
from typing import NamedTuple

from goals import VALUE, request
from groups import ManyGroups, OneGroup
from lib import RUN_SECONDS_MAX, Figures, Report, System, running

TITLE = "four lists"
LISTS = ("urgent", "high", "normal", "low")
POP = request("BRPOP", *LISTS, 0)
POPPED = {request(key, VALUE) for key in LISTS}
CPU_RATIO_MAX = 3.0


class Jobs(NamedTuple):
    name: str
    workers: int  # on all nodes, like the producers
    per_second: int  # This sizes a run; it is no pace.
    producers: int = 1  # Without any, all jobs are there before the workers come.
    per_push: int = 1
    is_paced: bool = False  # A push waits until all earlier jobs are taken.


CELLS = [
    Jobs("bursts of 400 jobs, 400 workers", 400, 4000, per_push=400, is_paced=True),
    Jobs("one job at a time, 400 workers", 400, 300, is_paced=True),
    Jobs("one job at a time, 1 worker", 1, 300, is_paced=True),
    Jobs("3 producers, 400 workers", 400, 1000, producers=3),
    Jobs("30 producers, 400 workers", 400, 3000, producers=30),
    Jobs("3 producers, 6 workers", 6, 600, producers=3),
    Jobs("a backlog, 400 workers", 400, 6000, producers=0),
    Jobs("a backlog, 6 workers", 6, 1000, producers=0),
    Jobs("a backlog, 1 worker", 1, 400, producers=0),
]


def connect(system: System, count: int, stack: ExitStack) -> list[socket.socket]:
    ports = [system.servers[i % len(system.servers)].port for i in range(count)]
    return [stack.enter_context(socket.create_connection(("127.0.0.1", p))) for p in ports]


def serve(cell: Jobs, jobs: int, ready: selectors.BaseSelector, idle: list[socket.socket]) -> None:
    """Lets the idle producers push until all jobs are taken. Any error reply ends the bench."""
    pushes = [request("LPUSH", key, *[VALUE] * cell.per_push) for key in LISTS]
    producers, choose, pushed, taken = set(idle), random.Random(1).choice, 0, 0
    while taken < jobs:
        while idle and pushed < jobs and not (cell.is_paced and taken < pushed):
            idle.pop().sendall(choose(pushes))
            pushed += cell.per_push
        events = ready.select(RUN_SECONDS_MAX)
        if not events:
            raise RuntimeError(f"{cell.name}: nobody takes job {taken}")
        for key, _ in events:
            reply = key.data.recv(4096)
            if key.data in producers and reply.startswith(b":"):
                idle.append(key.data)
            elif reply in POPPED:
                taken += 1
                key.data.sendall(POP)
            else:
                raise RuntimeError(f"{cell.name}: got {reply[:200]!r}")


def run_once(system: System, cell: Jobs, seconds: float) -> Figures:
    unit = len(LISTS) * cell.per_push
    jobs = max(1, round(cell.per_second * seconds / unit)) * unit
    with ExitStack() as stack:
        ready = stack.enter_context(selectors.DefaultSelector())
        workers = connect(system, cell.workers, stack)
        producers = connect(system, cell.producers, stack)
        for conn in workers + producers:
            ready.register(conn, selectors.EVENT_READ, conn)
        for key in [] if producers else LISTS:
            system.servers[0].ask(request("LPUSH", key, *[VALUE] * (jobs // len(LISTS))))
        for worker in workers if producers else []:
            worker.sendall(POP)
        system.settle()
        started, cpu = time.monotonic(), system.cpu_seconds()
        for worker in [] if producers else workers:
            worker.sendall(POP)
        serve(cell, jobs, ready, producers)
        rate, cpu = jobs / (time.monotonic() - started), system.cpu_seconds() - cpu
    system.settle()
    return Figures(rate, 0, 0, cpu / jobs * 1e6)


def compare_groups(options: argparse.Namespace) -> Report:
    cells = [cell for cell in CELLS if options.only in f"{TITLE}: {cell.name}"]
    if not cells:
        return [], []
    lines = [
        "",
        f"| BRPOP on {TITLE} | jobs/s, 1 group | 16 groups | CPU µs, 1 group | 16 groups | ratio |",
        "|---|---:|---:|---:|---:|---:|",
    ]
    missed = []
    with running((OneGroup, ManyGroups)) as (one, many):
        for cell in cells:
            runs = [
                [run_once(system, cell, options.seconds) for system in (one, many)]
                for _ in range(options.repeats)
            ]
            rates = [statistics.median(f.rate for f in own) for own in zip(*runs)]
            costs = [statistics.median(f.cpu_us for f in own) for own in zip(*runs)]
            figures, ratio = " | ".join(f"{x:,.0f}" for x in rates + costs), costs[1] / costs[0]
            lines.append(f"| {cell.name} | {figures} | {ratio:.1f} |")
            if round(ratio, 1) > CPU_RATIO_MAX:
                missed.append(f"- {TITLE}, {cell.name}: {ratio:.1f} times the CPU of one group")
    return [*lines, f"| required | | | | | ≤ {CPU_RATIO_MAX:g} |"], missed
