#!/usr/bin/env python3
"""Values up to the limit in a cluster: no loop computes long for them, small writes of others go on,
and one that a kill -9 meets is whole or was never there.

Other work on this machine can delay any write and cause an election, so both are only shown. The
simulator judges them in virtual time (sim/clients/largest_value.h).

SEED=n repeats the random choices of a run (not its timing).
"""

import contextlib
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Optional

import helpers  # noqa: F401
from cluster import Cluster, Node, group_of
from lib import Client, check, check_eq, long, run, seed, wait_until
from timed_cluster import LOADED_TURN_MS_MAX, TimedCluster

MIB = 1 << 20
LARGE_BYTES = 64 * MIB  # LIMIT_VALUE_BYTES in src/base/limits.h
SEVERAL_PIECES_BYTES = 5 * MIB
WRITERS = 16
WAIT_SECONDS = 60
WATCHDOG_SECONDS = 600
KEY = "large"

SEED = seed()


def large_value(number: int, size: int) -> bytes:
    """Nothing a disk could shrink."""
    return random.Random(SEED + number).randbytes(size)


# ---- who must not wait ---------------------------------------------------------------------------


def write_small(cluster: Cluster, is_done: threading.Event) -> list[float]:
    """Writes to all groups but that of the large values, and returns how long each write took."""
    keys = [key for g, key in cluster.keys.items() if g != group_of(KEY, cluster.groups)]
    took: list[float] = []
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.client(WAIT_SECONDS)) for node in cluster.nodes]
        while not took or not is_done.wait(0.005):
            key = keys[len(took) // len(clients) % len(keys)]
            started = time.monotonic()
            check_eq(clients[len(took) % len(clients)].call("SET", key, len(took)), "OK", key)
            took.append(time.monotonic() - started)
    return took


@contextlib.contextmanager
def beside_small_writes(what: str) -> Iterator[Cluster]:
    cluster = TimedCluster(groups=16)
    cluster.start()
    terms = sum(cluster.terms().values())
    is_done = threading.Event()
    with cluster.in_short_turns(what, LOADED_TURN_MS_MAX), ThreadPoolExecutor() as pool:
        others = pool.submit(write_small, cluster, is_done)
        try:
            yield cluster
        finally:
            is_done.set()
        took = others.result()
    elections = sum(cluster.terms().values()) - terms
    print(
        f"    {len(took)} small writes in at most {max(took) * 1000:.0f} ms, {elections} elections"
    )
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def start_cluster() -> Cluster:
    return Cluster(groups=4, more=["--request-timeout", str(WAIT_SECONDS * 1000)]).start()


def leader_of(cluster: Cluster) -> Node:
    """Of the group that has the large values."""
    group = group_of(KEY, cluster.groups)
    wait_until(lambda: group in cluster.leaders(), WAIT_SECONDS, "the group has a leader")
    return cluster.nodes[cluster.leaders()[group] - 1]


# ---- no faults -----------------------------------------------------------------------------------


def check_values(size: int) -> None:
    with beside_small_writes(f"values of {size // MIB} MiB") as cluster:
        leader = leader_of(cluster)
        gateway = next(node for node in cluster.nodes if node is not leader)
        for number, node in enumerate((leader, gateway)):
            value = large_value(number, size)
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
            print(f"    {size // MIB} MiB through {where}: SET {wrote:.2f} s, GET {read:.2f} s")


def test_values_of_several_pieces() -> None:
    check_values(SEVERAL_PIECES_BYTES)


@long(
    "src/replication/consensus/",
    "src/replication/peer/",
    "src/base/protocol/",
    "src/ports/front/",
    "src/gateway/session/",
)
def test_values_at_the_limit() -> None:
    check_values(LARGE_BYTES)


def write_megabytes(node: Node, number: int, count: int) -> None:
    """One client of many: its own key, in turn with all groups."""
    value = large_value(number, MIB)
    with node.client(WAIT_SECONDS) as client:
        for at in range(count):
            key = f"mib:{number}:{at % 8}"
            check_eq(client.call("SET", key, value), "OK", f"SET {key}")


def check_many_clients(mib_each: int) -> None:
    what = f"{WRITERS} clients with {mib_each} MiB each"
    with beside_small_writes(what) as cluster, ThreadPoolExecutor(WRITERS) as pool:
        writers = [
            pool.submit(write_megabytes, cluster.nodes[i % 3], i, mib_each) for i in range(WRITERS)
        ]
        for writer in writers:
            writer.result()


@long("src/shard/writes/", "src/replication/peer/")
def test_many_clients_with_a_megabyte() -> None:
    check_many_clients(1)


@long(
    "src/replication/consensus/",
    "src/replication/peer/",
    "src/base/protocol/",
    "src/ports/front/",
    "src/gateway/session/",
)
def test_many_clients_with_megabytes() -> None:
    check_many_clients(24)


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

    def check_leader() -> Node:
        cluster.wait_ready(cluster.living(), WAIT_SECONDS)
        leader = leader_of(cluster)
        check(read(leader) == value, f"the replica of node {leader.number} holds something else")
        return leader

    first = check_leader()
    first.kill()
    second = check_leader()
    second.kill()
    first.spawn()  # It lacks what the second one wrote, so only the third can be elected.
    check_leader()
    second.spawn()
    cluster.wait_ready(seconds=WAIT_SECONDS)


def check_deaths(size: int, kills: int) -> None:
    rng = random.Random(SEED)
    cluster = start_cluster()
    before = large_value(0, size)
    with cluster.nodes[0].client(WAIT_SECONDS) as client:
        check_eq(client.call("SET", KEY, before), "OK", "SET")  # The first one takes far longer.
        started = time.monotonic()
        check_eq(client.call("SET", KEY, before), "OK", "SET")
        usual_seconds = time.monotonic() - started
    for number in range(1, kills + 1):
        victim = leader_of(cluster)
        is_gateway = number % 2 == 0
        gateway = victim if is_gateway else rng.choice([n for n in cluster.nodes if n != victim])
        value = large_value(number, size)
        seconds = rng.uniform(0.05, 0.7) * usual_seconds
        reply = set_while_dying(victim, gateway, value, seconds)
        cluster.wait_ready(cluster.living(), WAIT_SECONDS)
        victim.spawn()
        cluster.wait_ready(seconds=WAIT_SECONDS)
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


@long("src/shard/writes/", "src/replication/peer/")
def test_death_of_the_leader_meanwhile() -> None:
    check_deaths(SEVERAL_PIECES_BYTES, kills=2)


@long(
    "src/replication/consensus/",
    "src/replication/peer/",
    "src/base/protocol/",
    "src/ports/front/",
    "src/gateway/session/",
)
def test_death_of_the_leader_at_the_limit() -> None:
    check_deaths(LARGE_BYTES, kills=3)


def check_restarts(large_bytes: int) -> None:
    """With large entries in their logs, and right after the last one was acknowledged."""
    cluster = start_cluster()
    sizes = {f"{KEY}:{i}": large_bytes if i % 2 == 0 else MIB + i for i in range(4)}
    for number, (key, size) in enumerate(sizes.items()):
        with cluster.nodes[number % 3].client(WAIT_SECONDS) as client:
            check_eq(client.call("SET", key, large_value(number, size)), "OK", f"SET {key}")
    for how in (cluster.kill_all, cluster.stop_all):
        how()
        started = time.monotonic()
        cluster.spawn()
        cluster.wait_ready(seconds=WAIT_SECONDS)
        print(f"    ready {time.monotonic() - started:.1f} s after {how.__name__}")
        for number, (key, size) in enumerate(sizes.items()):
            with cluster.nodes[(number + 1) % 3].client(WAIT_SECONDS) as client:
                check(client.call("GET", key) == large_value(number, size), f"GET {key}")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def test_restart_of_all() -> None:
    check_restarts(SEVERAL_PIECES_BYTES)


@long(
    "src/replication/consensus/",
    "src/replication/peer/",
    "src/base/protocol/",
    "src/ports/front/",
    "src/gateway/session/",
)
def test_restart_of_all_at_the_limit() -> None:
    check_restarts(LARGE_BYTES)


run(
    [
        test_values_of_several_pieces,
        test_values_at_the_limit,
        test_many_clients_with_a_megabyte,
        test_many_clients_with_megabytes,
        test_death_of_the_leader_meanwhile,
        test_death_of_the_leader_at_the_limit,
        test_restart_of_all,
        test_restart_of_all_at_the_limit,
    ],
    WATCHDOG_SECONDS,
)
