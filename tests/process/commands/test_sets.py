#!/usr/bin/env python3
"""Sets and sorted sets on three nodes: a million members in short turns, and keys that are busy."""

import contextlib
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster
from lib import Client, Server, check, check_eq, long, run, sample_or_all, wait_until
from timed_cluster import BULK, ELEMENTS, WAIT_SECONDS, Command, TimedCluster, check_cost, element

SAMPLES = 200
ZRANK_PAGES_MAX = 8
BUSY_READS = 20
READERS = 30
MEMORY_BYTES_MAX = 64 << 20
WATCHDOG_SECONDS = 280


def timed(cluster: TimedCluster, wanted: Any, *words: object) -> None:
    with cluster.in_short_turns(str(words[0])):
        started = time.monotonic()
        check_eq(cluster.call(*words), wanted, str(words[0]))
        print(f"    {words[0]}: {time.monotonic() - started:.1f} s")


def fill(cluster: TimedCluster, key: str, count: int) -> None:
    head = Client.encode("SADD", key).removeprefix(b"*2\r\n")
    with cluster.leader().client(WAIT_SECONDS) as client:
        client.send(b"*%d\r\n" % (2 + count) + head + b"".join([BULK % n for n in range(count)]))
        check_eq(client.read(), count, "SADD")


def check_ranks(cluster: TimedCluster, key: str, numbers: list[int]) -> None:
    reads: list[Command] = [("ZRANK", key, element(n)) for n in numbers]
    check_eq(check_cost(cluster, reads, "pages_read", ZRANK_PAGES_MAX), numbers, "ZRANK")


@long("src/model/keyspace/", "src/command/")
def test_a_million_members() -> None:
    cluster = TimedCluster().start()
    numbers = random.Random(4).sample(range(ELEMENTS), SAMPLES)
    fill(cluster, "set", ELEMENTS)
    check_eq(cluster.call("SADD", "few", element(0), element(ELEMENTS)), 2, "SADD")
    timed(cluster, ELEMENTS + 1, "SUNIONSTORE", "union", "set", "few")
    timed(cluster, ELEMENTS + 1, "SORT", "union", "STORE", "list")
    for n in numbers[:10]:
        check_eq(cluster.call("LINDEX", "list", n), element(n), "LINDEX")
    timed(cluster, ELEMENTS + 1, "ZUNIONSTORE", "zset", 2, "set", "few", "AGGREGATE", "MAX")
    check_ranks(cluster, "zset", numbers)
    with cluster.in_short_turns("DUMP"):
        payload = cluster.call("DUMP", "zset")
    timed(cluster, "OK", "RESTORE", "restored", 0, payload)
    check_ranks(cluster, "restored", numbers)


@long("src/shard/reads/", "src/gateway/txn/")
def test_long_reads_take_turns() -> None:
    """Each needs some 10 MiB, so together they would exceed the bound several times."""
    count = ELEMENTS // 8
    cluster = Cluster(count=1, groups=2, more=["--request-timeout", str(WAIT_SECONDS * 1000)])
    node, full, other = cluster.start().nodes[0], cluster.keys[1], cluster.keys[2]
    clients = [node.client(WAIT_SECONDS) for _ in range(READERS)]
    clients[0].call("DEL", full, other)
    check_eq(clients[0].call("SADD", full, *map(element, range(count))), count, "SADD")
    clients[0].call("SADD", other, element(0))
    before = node.memory_bytes("VmHWM")
    for words, wanted in (
        (("SINTERCARD", 1, full), count),
        (("ZDIFF", 3, full, other, full), []),  # This one runs at the gateway.
    ):
        for client in clients:
            client.send(client.encode(*words))
        check_eq([client.read() for client in clients], [wanted] * READERS, words[0])
        more = node.memory_bytes("VmHWM") - before
        check(more <= MEMORY_BYTES_MAX, f"{READERS} of {words[0]} took {more} bytes")


def test_a_union_between_groups() -> None:
    """The gateway fetches each operand once, and not in ever longer parts."""
    count = ELEMENTS // sample_or_all(20, 5)
    cluster = TimedCluster(groups=2).start()
    source, target = cluster.keys[1], cluster.keys[2]
    cluster.call("DEL", source)
    fill(cluster, source, count)
    wait_until(lambda: len(cluster.leaders()) == cluster.groups + 1, WAIT_SECONDS, "leaders")
    pages, before = max(cluster.counts("pages")), sum(cluster.counts("pages_read"))
    timed(cluster, count, "ZUNIONSTORE", target, 1, source)
    read = sum(cluster.counts("pages_read")) - before
    check(pages <= read < 2 * pages, f"{read} pages were read for a set of {pages}")
    check_eq(cluster.call("ZRANK", target, element(count - 1)), count - 1, "ZRANK")


@contextlib.contextmanager
def written_by(node: Server, *pipelines: list[Command]) -> Iterator[None]:
    """Sends each pipeline again and again, until the block ends."""
    is_done = threading.Event()

    def write(commands: list[Command]) -> None:
        with node.client() as client:
            while not is_done.is_set():
                client.pipeline(commands)

    with ThreadPoolExecutor(len(pipelines)) as pool:
        futures = [pool.submit(write, commands) for commands in pipelines]
        try:
            yield
        finally:
            is_done.set()
    for future in futures:
        future.result()


def test_reads_of_busy_keys_between_groups() -> None:
    """Writers move a member to and fro, so each read must see it exactly once, and none starves."""
    cluster = TimedCluster(groups=2).start()
    left, right = cluster.keys[1], cluster.keys[2]
    moves: list[Command] = [("SMOVE", left, right, "it"), ("SMOVE", right, left, "it")]
    churn: list[Command] = [(verb, left, "x") for verb in ("SADD", "SREM")] * 10
    with cluster.nodes[1].client(WAIT_SECONDS) as client:
        client.pipeline([("DEL", left, right), ("SADD", left, "it")])
        with written_by(cluster.nodes[0], moves, churn):
            for _ in range(BUSY_READS):
                reply = client.call("ZUNION", 2, left, right, "WITHSCORES")
                check_eq(reply[:2], [b"it", b"1"], f"ZUNION gave {reply!r}")


if __name__ == "__main__":
    run(
        [
            test_a_million_members,
            test_long_reads_take_turns,
            test_a_union_between_groups,
            test_reads_of_busy_keys_between_groups,
        ],
        WATCHDOG_SECONDS,
    )
