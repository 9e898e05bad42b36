#!/usr/bin/env python3
"""The main workloads stay within their budgets of instructions, as callgrind counts them.

A figure is what the loop of one node executes for one unit, such as a command or a transaction,
outside the kernel. The nodes' time passes 256 times slower meanwhile, which makes up for callgrind
and for a busy machine. Otherwise a slow run would have more heartbeats, sample more hot keys, and
cut more entries and scripts short.

WORKLOADS=get,set chooses rows. PROFILES=DIR keeps their profiles for callgrind_annotate.
"""

import os
import platform
import random
import re
import shutil
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from clocks import SlowTime
from cluster import Cluster, Node
from lib import Skipped, check, free_port, long, run, temp_dir
from workloads import CLIENTS, PATIENCE_SECONDS, WORKLOADS, check_replies, fill, run_round

WATCHDOG_SECONDS = 400
ROUNDS = 8
# Callgrind counts `rep movsb` once for each byte, and the CPU's model decides from which size on libc
# uses it. With these thresholds, libc copies and fills in loops of vector instructions.
TUNABLES = ":".join(f"glibc.cpu.x86_rep_{name}_threshold={2**30}" for name in ("movsb", "stosb"))


class CountedNode(Node):
    def __init__(self, cluster, number):
        super().__init__(cluster, number, free_port())
        self.folder = Path(temp_dir())
        self.pipes = f"--vgdb-prefix={self.folder}/pipe"
        self.environment = [f"GLIBC_TUNABLES={TUNABLES}"]

    def argv(self):
        options = ["--tool=callgrind", "--instr-atstart=no", "--separate-threads=yes", self.pipes]
        return ["valgrind", *options, f"--callgrind-out-file={self.folder}/out", *super().argv()]

    def tell(self, *words):
        argv = ["vgdb", self.pipes, f"--pid={self.process.pid}", "--max-invoke-ms=10", *words]
        subprocess.run(argv, capture_output=True, timeout=PATIENCE_SECONDS, check=True)

    def count(self, name):
        """Returns the instructions of the loop since the last call."""
        self.tell("dump")
        [profile] = self.folder.glob("out.*-01")
        total = int(re.search(r"^totals: (\d+)", profile.read_text(), re.MULTILINE)[1])
        if "PROFILES" in os.environ:
            shutil.copy(profile, Path(os.environ["PROFILES"], name))
        profile.unlink()
        return total


def start():
    """Returns the leader and a follower."""
    patience = ["--election-timeout", "5s", "--request-timeout", "60s", "--cache-memory", "256mb"]
    cluster = Cluster(0, 1, [*patience, "--io-threads", "1"])
    cluster.nodes += [CountedNode(cluster, number) for number in (1, 2, 3)]
    slow_time = SlowTime(cluster.nodes)
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    fill(cluster)
    slow_time.begin()
    number = cluster.leaders()[1]
    return cluster.nodes[number - 1], cluster.nodes[number % 3]


def wait_applied(follower):
    with follower.client(PATIENCE_SECONDS) as reader:
        reader.call("EXISTS", "key")  # This waits for the entries, and costs less than polling.


def measure(name, leader, follower):
    workload = WORKLOADS[name]
    random.seed(name)
    gateway = follower if workload.is_on_follower else leader
    clients = [gateway.client(PATIENCE_SECONDS) for _ in range(CLIENTS)]
    numbers = iter(range((ROUNDS + 1) * CLIENTS * workload.pipeline))
    run_round(gateway, clients, workload, numbers)
    wait_applied(follower)
    for node in (leader, follower):
        node.count("before")  # Callgrind's own "zero" leaves some counters standing.
    for _ in range(ROUNDS):
        run_round(gateway, clients, workload, numbers)
    wait_applied(follower)
    totals = leader.count(f"{name}.leader"), follower.count(f"{name}.follower")
    for client in clients:
        client.close()
    return [total // (ROUNDS * CLIENTS * workload.pipeline) for total in totals]


@long("src/", "adapters/", "meson.build")
def test_workloads_keep_their_budgets():
    if platform.machine() != "x86_64":
        raise Skipped("the budgets are those of x86-64")
    nodes = start()
    for node in nodes:
        with node.client(PATIENCE_SECONDS) as client:  # A round may take seconds.
            check_replies([client.call("CONFIG", "SET", "slowlog-log-slower-than", 10**9)])
        node.tell("instrumentation", "on")
    over = []
    for name in os.environ.get("WORKLOADS", ",".join(WORKLOADS)).split(","):
        figures, budgets = measure(name, *nodes), WORKLOADS[name].budgets
        print(f"  {name}: leader {figures[0]}, follower {figures[1]}", flush=True)
        if any(figure > budget for figure, budget in zip(figures, budgets)):
            over.append(f"{name} takes {figures} of {budgets}")
    check(not over, "; ".join(over))


run([test_workloads_keep_their_budgets], WATCHDOG_SECONDS)
