#!/usr/bin/env python3
"""Values up to the limit in a cluster: no leader is lost to them, small writes of others do not wait
behind them, and one that a kill -9 meets is whole or was never there.

SEED=n repeats the random choices of a run (not its timing).
"""

import multiprocessing
import os
import random
import threading
import time
from multiprocessing.synchronize import Event
from typing import Optional

from cluster import Cluster, Node, group_of
from lib import Client, Skipped, check, check_eq, die_with_parent, run, seed, wait_until
from load import is_whole

MIB = 1 << 20
LARGE_BYTES = 64 * MIB  # LIMIT_VALUE_BYTES in src/base/limits.h
# What a loop may compute before it answers somebody else. Other work on this machine may make a
# write wait for longer, so that is shown and not judged; the simulator judges virtual time.
BUSY_SECONDS_MAX = 0.5
# Such a part of the machine, at most, may have other work if its elections are to count.
COMPANY_MAX = 0.25
CORES = os.cpu_count() or 1
WRITERS = 16
WRITERS_SECONDS = 6
KILLS = 3
LEADERS_ROUNDS_MAX = 12
WAIT_SECONDS = 60
WATCHDOG_SECONDS = 280
KEY = "large"

SEED = seed()


def large_value(number: int, size: int = LARGE_BYTES) -> bytes:
    """Nothing a disk could shrink."""
    return random.Random(SEED + number).randbytes(size)


# ---- who must not wait ---------------------------------------------------------------------------


class Waits:
    """How long small writes took at most: by the clock, and in the time a loop computed meanwhile."""

    def __init__(self) -> None:
        self.count = 0
        self.clock = 0.0
        self.busy = 0.0
        self.wrong = ""


def write_small(cluster: Cluster, keys: list[str], is_done: Event, results: "Results") -> None:
    """In a process of its own: the test's large values must not keep it from looking at the clock."""
    die_with_parent()
    waits = Waits()
    clients = [node.client(WAIT_SECONDS) for node in cluster.nodes]
    while not is_done.is_set() and not waits.wrong:
        client = clients[waits.count % len(clients)]
        key = keys[waits.count // len(clients) % len(keys)]
        busy = [node.cpu_seconds(of_loop=True) for node in cluster.nodes]
        started = time.monotonic()
        reply = client.call("SET", key, str(waits.count))
        waits.clock = max(waits.clock, time.monotonic() - started)
        for node, before in zip(cluster.nodes, busy):
            waits.busy = max(waits.busy, node.cpu_seconds(of_loop=True) - before)
        waits.wrong = "" if reply == "OK" else f"SET {key}: {reply!r}"
        waits.count += 1
        time.sleep(0.001)
    results.put(waits)


Results = multiprocessing.Queue


class Company:
    """What else this machine did: nodes that get no CPU for an election time-out do elect anew."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.started = self.now()

    def now(self) -> tuple[float, float]:
        """CPU seconds of all processes but those that stand back (nice), and those of this test."""
        with open("/proc/stat") as stat:
            user, _nice, system, _idle, _iowait, *more = map(int, stat.readline().split()[1:9])
        everybody = (user + system + sum(more)) / os.sysconf("SC_CLK_TCK")
        return everybody, time.process_time() + sum(n.cpu_seconds() for n in self.cluster.nodes)

    def seconds(self) -> float:
        (everybody, ours), (everybody_before, ours_before) = self.now(), self.started
        return everybody - everybody_before - (ours - ours_before)


class Others:
    """Writes small values to all groups but that of the large ones, and watches for elections."""

    def __init__(self, cluster: Cluster) -> None:
        wait_until(lambda: len(cluster.leaders()) == cluster.groups + 1, 20, "leaders")
        self.cluster = cluster
        self.terms = [cluster.terms(node) for node in cluster.nodes]
        keys = [key for g, key in cluster.keys.items() if g != group_of(KEY, cluster.groups)]
        self.is_done = multiprocessing.Event()
        self.results: Results = multiprocessing.Queue()
        words = (cluster, keys, self.is_done, self.results)
        self.process = multiprocessing.Process(target=write_small, args=words, daemon=True)
        self.process.start()
        self.company = Company(cluster)
        self.started = time.monotonic()

    def finish(self) -> None:
        company = self.company.seconds() / (time.monotonic() - self.started) / CORES
        self.is_done.set()
        waits = self.results.get(timeout=WAIT_SECONDS)
        self.process.join(WAIT_SECONDS)
        print(
            f"    {waits.count} small writes of others: the longest took {waits.clock * 1000:.0f} ms, "
            f"a loop computed {waits.busy * 1000:.0f} ms meanwhile; {company:.0%} of the machine "
            "had other work"
        )
        check_eq(waits.wrong, "", "reply to a small write")
        check(waits.count > 0, "no small write")
        after = [self.cluster.terms(node) for node in self.cluster.nodes]
        before, now = (sum(sum(t.values()) for t in terms) for terms in (self.terms, after))
        if now != before and company > COMPANY_MAX:
            raise Skipped(f"others took {company:.0%} of this machine, and an election took place")
        check_eq(now, before, "sum of all terms: an election took place")
        check(waits.busy < BUSY_SECONDS_MAX, f"others waited for {waits.busy:.1f} s of computing")


def leader_of(cluster: Cluster) -> Node:
    """Of the group that has the large values."""
    group = group_of(KEY, cluster.groups)
    wait_until(lambda: group in cluster.leaders(), WAIT_SECONDS, "the group has a leader")
    return cluster.nodes[cluster.leaders()[group] - 1]


# ---- no faults -----------------------------------------------------------------------------------


def test_values_at_the_limit() -> None:
    cluster = Cluster().start()
    others = Others(cluster)
    leader = leader_of(cluster)
    gateway = next(node for node in cluster.nodes if node is not leader)
    for number, node in enumerate((leader, gateway)):
        value = large_value(number)
        with node.client(WAIT_SECONDS) as client:
            started = time.monotonic()
            check_eq(client.call("SET", KEY, value), "OK", "SET")
            wrote = time.monotonic() - started
        for reader in (gateway, leader):
            with reader.client(WAIT_SECONDS) as client:
                started = time.monotonic()
                check(client.call("GET", KEY) == value, f"GET through node {reader.number}")
                read = time.monotonic() - started
        where = "its leader" if node is leader else "another node"
        print(f"    64 MiB through {where}: SET {wrote:.2f} s, then GET {read:.2f} s")
    others.finish()
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def write_megabytes(node: Node, number: int, until: float, counts: list[int]) -> None:
    """One client of many: its own key, in turn with all groups."""
    value = large_value(number, MIB)
    with node.client(WAIT_SECONDS) as client:
        while time.monotonic() < until:
            key = f"mib:{number}:{counts[number] % 8}"
            check_eq(client.call("SET", key, value), "OK", f"SET {key}")
            counts[number] += 1


def test_many_clients_with_megabytes() -> None:
    cluster = Cluster().start()
    others = Others(cluster)
    counts = [0] * WRITERS
    until = time.monotonic() + WRITERS_SECONDS
    threads = [
        threading.Thread(target=write_megabytes, args=(cluster.nodes[i % 3], i, until, counts))
        for i in range(WRITERS)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(WRITERS_SECONDS + WAIT_SECONDS)
    print(f"    {WRITERS} clients wrote {sum(counts)} MiB in {WRITERS_SECONDS} s")
    check(min(counts) > 0, f"writes of each client: {counts}")
    others.finish()
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


# ---- deaths --------------------------------------------------------------------------------------


def set_while_dying(victim: Node, gateway: Node, value: bytes, seconds: float) -> Optional[str]:
    """The reply to a SET through the gateway, whose leader dies so much later; None: none came."""
    killer = threading.Timer(seconds, victim.process.kill)
    killer.start()
    try:
        with gateway.client(WAIT_SECONDS) as client:
            return str(client.call("SET", KEY, value))
    except (OSError, EOFError):
        return None
    finally:
        killer.join()
        victim.process.wait(WAIT_SECONDS)


def read(node: Node) -> bytes:
    with Client(node.port, WAIT_SECONDS) as client:
        value = client.call("GET", KEY)
    if not isinstance(value, bytes):
        raise AssertionError(f"GET: {value!r}"[:300])
    return value


def check_replicas(cluster: Cluster, value: bytes) -> None:
    """Whoever leads answers from its own rows: so each node has to lead once, and say the same."""
    led = set()
    for _ in range(LEADERS_ROUNDS_MAX):
        leader = leader_of(cluster)
        led.add(leader.number)
        check(read(leader) == value, f"the replica of node {leader.number} holds something else")
        if len(led) == len(cluster.nodes):
            return
        leader.kill()
        cluster.wait_ready(cluster.living(), WAIT_SECONDS)
        leader.spawn()
        cluster.wait_ready()
        wait_until(lambda: is_whole(cluster, leader), WAIT_SECONDS, "it votes again")
    check(False, f"only nodes {led} have led")


def test_death_of_the_leader_meanwhile() -> None:
    rng = random.Random(SEED)
    cluster = Cluster(groups=4).start()
    before = large_value(0)
    with cluster.nodes[0].client(WAIT_SECONDS) as client:
        check_eq(client.call("SET", KEY, before), "OK", "SET")
    for number in range(1, KILLS + 1):
        victim = leader_of(cluster)
        is_gateway = number % 2 == 0
        gateway = victim if is_gateway else rng.choice([n for n in cluster.nodes if n != victim])
        value = large_value(number)
        seconds = rng.uniform(0.05, 0.8)
        reply = set_while_dying(victim, gateway, value, seconds)
        cluster.wait_ready(cluster.living(), WAIT_SECONDS)
        victim.spawn()
        cluster.wait_ready()
        now = read(victim)
        is_new = now == value
        found = "new" if is_new else "old" if now == before else "another"
        through = "itself" if is_gateway else "another node"
        print(
            f"    leader killed after {seconds:.2f} s of a SET through {through}: {str(reply)[:13]}, "
            f"then the {found} value"
        )
        check(
            found != "another", f"{len(now)} bytes that are neither the old value nor the new one"
        )
        check(is_new or reply != "OK", "an acknowledged value is lost")
        is_refused = reply is not None and reply.startswith("CLUSTERDOWN")
        check(not (is_new and is_refused), f"it was set, though the reply was {reply}")
        before = now
    check_replicas(cluster, before)
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def test_restart_of_all() -> None:
    """With large entries in their logs, and right after the last one was acknowledged."""
    cluster = Cluster(groups=4).start()
    keys = [f"{KEY}:{i}" for i in range(4)]
    for number, key in enumerate(keys):
        size = LARGE_BYTES if number % 2 == 0 else MIB + number
        with cluster.nodes[number % 3].client(WAIT_SECONDS) as client:
            check_eq(client.call("SET", key, large_value(number, size)), "OK", f"SET {key}")
    for how in (cluster.kill_all, cluster.stop_all):
        how()
        started = time.monotonic()
        cluster.spawn()
        cluster.wait_ready(seconds=WAIT_SECONDS)
        print(f"    ready {time.monotonic() - started:.1f} s after {how.__name__}")
        for number, key in enumerate(keys):
            size = LARGE_BYTES if number % 2 == 0 else MIB + number
            with cluster.nodes[(number + 1) % 3].client(WAIT_SECONDS) as client:
                check(client.call("GET", key) == large_value(number, size), f"GET {key}")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


run(
    [
        test_values_at_the_limit,
        test_many_clients_with_megabytes,
        test_death_of_the_leader_meanwhile,
        test_restart_of_all,
    ],
    WATCHDOG_SECONDS,
)
