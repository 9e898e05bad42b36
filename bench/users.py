#!/usr/bin/env python3
"""What logging in costs the other clients of a node, and what a user's rules cost each GET.

    bench/run users [--seconds 4] [--repeats 3]

All loads go to the leader of three nodes and take turns. Each ratio is the median of neighbouring
runs. The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from goals import request
from lib import RUN_SECONDS_MAX, Cell, Dougong, Figures, Report, System, calibrate, measured
from lib import run_bench, running

P99_RATIO_MAX = 1.2
# One worker, and what the loop needs for a few replies a second.
CORES_MAX = 1.05
RIGHT_PER_SECOND = 100
WRONG_CLIENTS = 32
RULES = "on >secret ~session:* ~cache:* ~key:* +@read +@write +@connection -@dangerous".split()

AS_DEFAULT = Cell("GET", "get", 50, 1, False)
AS_USER = AS_DEFAULT._replace(commands=(("--user", "app", "-a", "secret", "-t", "get"),))

Logins = Callable[[int, threading.Event], None]


class Unthrottled(Dougong):
    """Guessers on one address then cost as much as those on many."""

    more = (*Dougong.more, "--wrong-password-delay", "0")


def log_in(port: int, user: str, password: str, wanted: bytes) -> None:
    with socket.create_connection(("127.0.0.1", port), RUN_SECONDS_MAX) as conn:
        conn.sendall(request("AUTH", user, password))
        if not (got := conn.recv(4096)).startswith(wanted):
            raise RuntimeError(f"AUTH got {got!r}")


def log_in_rightly(port: int, stop: threading.Event) -> None:
    due = time.monotonic()
    while not stop.wait(max(0.0, due - time.monotonic())):
        log_in(port, "app", "secret", b"+OK")
        due += 1 / RIGHT_PER_SECOND


def guess(port: int, stop: threading.Event) -> None:
    """This user never logs in, so no node remembers its password and each guess takes scrypt."""
    while not stop.is_set():
        log_in(port, "absent", f"{time.monotonic_ns()}", b"-WRONGPASS")


@contextmanager
def beside(system: System, logins: list[Logins]) -> Iterator[None]:
    stop = threading.Event()
    with ThreadPoolExecutor(max(1, len(logins))) as pool:
        clients = [pool.submit(work, system.servers[0].port, stop) for work in logins]
        try:
            yield
        finally:
            stop.set()
        for client in clients:
            client.result()


LOADS: dict[str, tuple[Cell, list[Logins]]] = {
    "the default user": (AS_DEFAULT, []),
    "a user with rules": (AS_USER, []),
    f"the same, {RIGHT_PER_SECOND} right AUTHs a second": (AS_USER, [log_in_rightly]),
    f"the same, {WRONG_CLIENTS} clients that guess": (AS_USER, [guess] * WRONG_CLIENTS),
}


def cores_of_guessing(system: System, seconds: float) -> float:
    node = system.servers[0]
    with beside(system, [guess] * WRONG_CLIENTS):
        before, started = node.cpu_seconds(), time.monotonic()
        time.sleep(seconds)
        return (node.cpu_seconds() - before) / (time.monotonic() - started)


def run_loads(system: System, options: argparse.Namespace) -> list[list[Figures]]:
    requests = calibrate(system, AS_USER, options.seconds)
    runs: list[list[Figures]] = [[] for _ in LOADS]
    for _ in range(options.repeats):
        for figures, (cell, logins) in zip(runs, LOADS.values()):
            with beside(system, logins):
                figures.append(measured(system, cell, requests, can_rest=not logins))
            system.settle()
    return runs


def measure(options: argparse.Namespace) -> Report:
    with running([Unthrottled]) as [system]:
        for user in "app", "absent":
            if (
                got := system.servers[0].ask(request("ACL", "SETUSER", user, *RULES))
            ) != b"+OK\r\n":
                raise RuntimeError(f"ACL SETUSER got {got!r}")
        system.measure(AS_DEFAULT._replace(test="set"), 100000)
        runs = run_loads(system, options)
        cores = cores_of_guessing(system, options.seconds)
    ratios = [statistics.median(a.p99 / b.p99 for a, b in zip(run, runs[1])) for run in runs]
    lines = ["", "| GET, 50 clients | rate : user's | p99 ms | p99 : user's | CPU : user's |"]
    lines.append("|---|" + "---:|" * 4)
    medians = [[*map(statistics.median, zip(*run))] for run in runs]
    for name, own, ratio in zip(LOADS, medians, ratios):
        rate, cpu = own[0] / medians[1][0], own[3] / medians[1][3]
        lines.append(f"| {name} | {rate:.2f} | {own[2]:.2f} | {ratio:.2f} | {cpu:.2f} |")
    lines += ["", f"With only the guessing clients, their node uses {cores:.2f} cores."]
    missed = [f"- p99 with right AUTHs: above {P99_RATIO_MAX}"] * (ratios[2] > P99_RATIO_MAX)
    missed += ["- guessing: more than one worker"] * (cores > CORES_MAX)
    return lines, missed


if __name__ == "__main__":
    run_bench("Users", "users", __doc__, measure)
