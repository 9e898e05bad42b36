#!/usr/bin/env python3
"""The main workloads stay within their budgets of instructions, as callgrind counts them.

A figure is what the loop of one node executes for one unit, such as a command or a transaction,
outside the kernel. Unlike time it hardly depends on what else the machine does.

WORKLOADS=get,set chooses rows. PROFILES=DIR keeps their profiles for callgrind_annotate.
"""

import hashlib
import os
import platform
import random
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Callable, NamedTuple

from cluster import Cluster, Node
from lib import Client, ReplyError, Skipped, check, free_port, long, run, temp_dir, wait_until

WATCHDOG_SECONDS = 400
PATIENCE_SECONDS = 120
CLIENTS = 50
ROUNDS = 8
KEYS = 4000
VALUE = "x" * 128
RELEASE = (
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"
)
TAKE = """local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
          if job then redis.call('HSET', KEYS[3], job, ARGV[1]) end
          return job"""


def any_of(kind):
    return f"{kind}:{random.randrange(KEYS):012d}"


def script(text, *words):
    return ("EVALSHA", hashlib.sha1(text.encode()).hexdigest(), *words)


def stock(i):
    """Returns the commands that store what the workloads find."""
    return [
        ("MSET", f"key:{i:012d}", VALUE, f"counter:{i:012d}", i),
        ("SET", f"lock:{i}", "token", "PX", 3_600_000),
    ]


class Workload(NamedTuple):
    unit: Callable  # returns the commands of the unit with this number
    pipeline: int
    budgets: tuple  # of the leader, and of the follower that has the clients if one has them
    is_on_follower: bool = False


def get(_):
    return [("GET", any_of("key"))]


def set_(_):
    return [("SET", any_of("key"), VALUE)]


# A budget is a tenth above the figure, plus the heartbeats of a slow run. Scripts get more, because
# the leader starts one anew that outlasts its turn.
WORKLOADS = {
    "get": Workload(get, 1, (15000, 3200)),
    "get-16": Workload(get, 16, (7300, 700)),
    "get-16-follower": Workload(get, 16, (700, 7100), True),
    "set": Workload(set_, 1, (18500, 8600)),
    "set-16": Workload(set_, 16, (13700, 6400)),
    "set-16-follower": Workload(set_, 16, (9800, 13600), True),
    "incr-16": Workload(lambda _: [("INCR", any_of("counter"))], 16, (12600, 6300)),
    "multi": Workload(lambda i: [("MULTI",), *set_(i), *set_(i), ("EXEC",)], 1, (57000, 22200)),
    "lpush": Workload(lambda _: [("LPUSH", "list", VALUE)], 1, (21500, 12900)),
    "hset": Workload(lambda _: [("HSET", "hash", any_of("element"), VALUE)], 1, (23900, 14800)),
    "sadd": Workload(lambda _: [("SADD", "set", any_of("other"))], 1, (21800, 13800)),
    "zadd": Workload(
        lambda i: [("ZADD", "zset", random.randrange(KEYS), any_of("element"))], 1, (31600, 23500)
    ),
    "xadd": Workload(lambda _: [("XADD", "stream", "*", "field", VALUE)], 1, (24300, 15300)),
    "release": Workload(lambda i: [script(RELEASE, 1, f"lock:{i}", "token")], 1, (70000, 17700)),
    "take": Workload(
        lambda i: [script(TAKE, 3, "list", "active", "deadlines", i)], 1, (140000, 35200)
    ),
}


class CountedNode(Node):
    def __init__(self, cluster, number):
        super().__init__(cluster, number, free_port())
        self.folder = Path(temp_dir())
        self.pipes = f"--vgdb-prefix={self.folder}/pipe"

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
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    elements = [f"element:{i:012d}" for i in range(KEYS)]
    commands = [("SCRIPT", "LOAD", RELEASE), ("SCRIPT", "LOAD", TAKE)]
    commands += [("RPUSH", "list", *elements), ("SADD", "set", *elements)]
    commands += [("HSET", "hash", *(word for name in elements for word in (name, VALUE)))]
    commands += [("ZADD", "zset", *(word for pair in enumerate(elements) for word in pair))]
    commands += [command for i in range(KEYS) for command in stock(i)]
    with cluster.nodes[0].client(PATIENCE_SECONDS) as client:
        check_replies(client.pipeline(commands))
    number = cluster.leaders()[1]
    return cluster.nodes[number - 1], cluster.nodes[number % 3]


def check_replies(replies):
    wrong = [reply for reply in replies if reply is None or isinstance(reply, ReplyError)]
    check(not wrong, f"replies: {wrong[:3]}")


def run_round(node, clients, workload, numbers):
    """The node is stopped while the commands arrive, so that they always share one turn."""
    size = range(workload.pipeline)
    batches = [[c for _ in size for c in workload.unit(next(numbers))] for _ in clients]
    node.process.send_signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    for client, batch in zip(clients, batches):
        client.send(b"".join(Client.encode(*command) for command in batch))
    node.process.send_signal(signal.SIGCONT)
    for client, batch in zip(clients, batches):
        check_replies([client.read() for _ in batch])


def wait_applied(leader, follower):
    def applied(node):
        return node.cluster.rows(node, "GROUPS")[1]["applied"]

    index = applied(leader)
    wait_until(lambda: applied(follower) >= index, PATIENCE_SECONDS, "the follower has all entries")


def measure(name, leader, follower):
    workload = WORKLOADS[name]
    random.seed(name)
    gateway = follower if workload.is_on_follower else leader
    clients = [gateway.client(PATIENCE_SECONDS) for _ in range(CLIENTS)]
    numbers = iter(range((ROUNDS + 1) * CLIENTS * workload.pipeline))
    run_round(gateway, clients, workload, numbers)
    wait_applied(leader, follower)
    for node in (leader, follower):
        node.count("before")  # Callgrind's own "zero" leaves some counters standing.
    for _ in range(ROUNDS):
        run_round(gateway, clients, workload, numbers)
    with follower.client(PATIENCE_SECONDS) as reader:
        reader.call("EXISTS", "key")  # This waits for the entries, and costs less than polling.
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
        with node.client(PATIENCE_SECONDS) as client:  # Under callgrind every command is slow.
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
