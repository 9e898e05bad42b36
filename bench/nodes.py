#!/usr/bin/env python3
"""A fourth node joins behind a long backlog, and five nodes share the reads of one group.

    bench/run nodes [--seconds 4] [--repeats 3] [--only backlog | reads]

The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import base64
import contextlib
import os
import statistics
import subprocess
import time
from typing import Iterator

from goals import Client, request, write_units
from large_objects import converse
from lib import BINARY, RUN_SECONDS_MAX, Cell, Dougong, Figures, Report, Server, calibrate
from lib import die_with_parent, free_port, joined, output_of, run_bench

VALUE_BYTES = 1024
JOIN_SECONDS_MAX = 600
IDLE_CORES = 0.1
CLIENTS = 50
# A connection of the paced client may have so many requests under way.
PACED_TASKS = 1000
P99_TIMES_MAX = 2.0
P99_MS_ALLOWED = 10.0
READS_TIMES_MIN = 1.4
# The writes during this snapshot are more than twice what a leader may keep in memory.
BACKLOG_DATA_BYTES = 600 << 20
BACKLOG_OPTIONS = ("--snapshot-rate", "16mb", "--buffer-memory", "128mb")
BACKLOG_LOAD = ("set-4k", 1024.0)
READS = [
    Cell("GET, 60 clients", "get", 60, 1, True),
    Cell("GET, 60 clients, pipeline 16", "get", 60, 16, True),
    # With few clients for each node, few reads share a request for the read index.
    Cell("GET, 600 clients", "get", 600, 1, True),
]


def wait_healthy(system: Dougong, nodes: int, seconds: float) -> None:
    """Starts no program for that, which would take CPU time from what is measured meanwhile."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        status = system.servers[0].ask(b"DOUGONG STATUS\r\n")
        if b"\nhealthy\r\n:1\r" in status and b"\nnodes\r\n:%d\r" % nodes in status:
            return
        system.check_alive()
        time.sleep(0.2)
    raise RuntimeError(f"{nodes} nodes are not healthy after {seconds} s")


@contextlib.contextmanager
def cluster(nodes: int, more: tuple[str, ...] = ()) -> Iterator[Dougong]:
    system = Dougong(nodes)
    system.more = more
    try:
        system.start()
        system.wait_ready()
        wait_healthy(system, nodes, RUN_SECONDS_MAX)
        system.find_leader()
        yield system
    finally:
        system.stop()


def fill(system: Dougong, size: int) -> None:
    """The values are random text, so that the store cannot make much less of them."""
    values = (base64.b64encode(os.urandom(VALUE_BYTES * 3 // 4)).decode() for _ in iter(int, 1))
    keys = range(size // VALUE_BYTES)
    converse(system, ((request("SET", k, v), b"+OK\r\n") for k, v in zip(keys, values)), 256)


def wait_idle(system: Dougong) -> None:
    """Compactions go on after heavy writing, and would count against what is measured next."""
    for _ in range(JOIN_SECONDS_MAX):
        before = sum(server.cpu_seconds() for server in system.servers)
        time.sleep(1)
        if sum(server.cpu_seconds() for server in system.servers) - before < IDLE_CORES:
            return
    raise RuntimeError("the nodes do not come to rest")


@contextlib.contextmanager
def paced(
    client: Client, system: Dougong, test: str, rate: float, out: list[Figures], *times: str
) -> Iterator[None]:
    """Sends SETs at this rate while the block runs, and then adds their figures to `out`."""
    counts = [system.servers[0].port, CLIENTS, PACED_TASKS, int(rate * JOIN_SECONDS_MAX)]
    words = [str(word) for word in (client.program, *counts, write_units(test), rate, *times)]
    with subprocess.Popen(words, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as load:
        try:
            yield
        finally:
            load.terminate()
        said, _ = load.communicate()
    if load.returncode != 0:
        raise RuntimeError("the load has failed")
    out.append(Figures(*map(float, said.split())))


def add_node(system: Dougong) -> None:
    port, peer, seed = free_port(), free_port(), system.values("NODES", ["peer"])[0][0]
    name = f"joined-{len(system.servers) + 1}"
    argv = [BINARY, "server", "--data", str(system.folder / name), "--join", seed]
    argv += ["--listen", f"127.0.0.1:{port}", "--listen-peers", f"127.0.0.1:{peer}"]
    argv += ["--peer", f"127.0.0.1:{system.announced(len(system.servers) + 1, peer)}"]
    system.servers.append(Server(name, port, [*argv, *system.more]))


def count_info(system: Dougong, *names: str) -> int:
    """Sums these fields of INFO over all nodes."""
    lines = []
    for server in system.servers:
        words = ("redis-cli", "-p", str(server.port), "INFO", "everything")
        lines += output_of(*words, is_whole=True).splitlines()
    return sum(int(line.split(":")[1]) for line in lines if line.split(":")[0] in names)


def join_under(
    options: argparse.Namespace, system: Dougong, test: str, rate: float, what: str
) -> Report:
    client, runs = Client(options.seconds), list[Figures]()
    wait_idle(system)
    system.find_leader()
    before = count_info(system, "snapshots_sent", "snapshots_failed")
    with paced(client, system, test, rate, runs):
        time.sleep(options.seconds * options.repeats)
    with paced(client, system, test, rate, runs):
        started = time.monotonic()
        add_node(system)
        wait_healthy(system, 4, JOIN_SECONDS_MAX)
        seconds = time.monotonic() - started
    snapshots = count_info(system, "snapshots_sent", "snapshots_failed") - before
    throttled = count_info(system, "snapshots_throttled_seconds")
    normal, joining = runs
    allowed = max(P99_TIMES_MAX * normal.p99, P99_MS_ALLOWED)
    lines = [
        "",
        f"A fourth node took {what}: {seconds:.1f} s, of which writes were slowed for {throttled} s.",
        "",
        "| | SET/s | p50 ms | p99 ms | snapshots |",
        "|---|---:|---:|---:|---:|",
        f"| before | {normal.rate:,.0f} | {normal.p50:.2f} | {normal.p99:.2f} | |",
        f"| joining | {joining.rate:,.0f} | {joining.p50:.2f} | {joining.p99:.2f} | {snapshots} |",
        f"| required | | | ≤ {allowed:.2f} | ≤ 1 |",
    ]
    is_met = joining.p99 <= allowed and snapshots <= 1
    return lines, [] if is_met else [f"- {what}: p99 {joining.p99:.2f} ms, {snapshots} snapshots"]


def backlog(options: argparse.Namespace) -> Report:
    with cluster(3, BACKLOG_OPTIONS) as system:
        fill(system, BACKLOG_DATA_BYTES)
        return join_under(options, system, *BACKLOG_LOAD, "600 MiB at 4 MiB/s of writes")


def per_busiest_second(system: Dougong, cell: Cell, requests: int) -> float:
    before = [server.cpu_seconds() for server in system.servers]
    system.measure(cell, requests)
    system.settle()
    return requests / max(s.cpu_seconds() - cpu for s, cpu in zip(system.servers, before))


def reads(options: argparse.Namespace) -> Report:
    lines = [
        "",
        "| GETs per CPU second of the busiest node | 3 nodes | 5 nodes | ratio | required |",
        "|---|---:|---:|---:|---:|",
    ]
    missed = []
    with cluster(3) as three, cluster(5) as five:
        for system in (three, five):
            Client(options.seconds).load_dataset(system)
        for cell in READS:
            requests = calibrate(three, cell, options.seconds)
            rounds = [
                [per_busiest_second(system, cell, requests) for system in (three, five)]
                for _ in range(options.repeats)
            ]
            of_three, of_five = map(statistics.median, zip(*rounds))
            ratio = round(of_five / of_three, 2)
            figures = f"{of_three:,.0f} | {of_five:,.0f} | {ratio:.2f} | ≥ {READS_TIMES_MIN}"
            lines.append(f"| {cell.name} | {figures} |")
            missed += (
                [f"- {cell.name}, five nodes beside three: {ratio:.2f}"]
                if ratio < READS_TIMES_MIN
                else []
            )
    return lines, missed


def measure(options: argparse.Namespace) -> Report:
    parts = (backlog, reads)
    return joined([part(options) for part in parts if options.only in part.__name__])


if __name__ == "__main__":
    run_bench("Nodes", "nodes", __doc__, measure)
