#!/usr/bin/env python3
"""The bytes that count towards maxmemory are those that clients have stored, also in old data."""

import helpers  # noqa: F401
from cluster import Cluster
from lib import BINARY, Server, check, check_eq, long, run, wait_until
from load import info
from released import VERSION_0_1, binary_of, levels, unpack
from upgrades.test_upgrade import exchange, status, todays_level
from visitors import Visitors

SECONDS = 60
WATCHDOG_SECONDS = 280
DATABASES = 16
HUGE = "x" * 100_000
ITEM_BYTES = 4  # what a list adds to each element


def usage(node: Server) -> int:
    total = 0
    with node.client() as client:
        for database in range(DATABASES):
            client.call("SELECT", database)
            asks = [("MEMORY", "USAGE", key) for key in client.call("KEYS", "*")]
            total += sum(size or 0 for size in client.pipeline(asks))
    return total


def set_limit(node: Server, limit: str) -> None:
    level = todays_level()
    wait_until(lambda: status(node)["level"] == level, SECONDS, "the level rises")
    with node.client() as client:
        check_eq(client.call("CONFIG", "SET", "maxmemory", limit), "OK", "CONFIG SET")


def wait_counted(node: Server) -> None:
    wait_until(lambda: 0 < usage(node) == info(node)["used_memory"], SECONDS, "all is counted")


def test_a_queue_forgets_its_huge_elements() -> None:
    """Many times the limit passes through a list and a stream, whose other elements are small."""
    node = Server().start()
    set_limit(node, "4mb")
    with node.client() as client:
        for _ in range(8):
            commands = [("RPUSH", "list", *[HUGE] * 10, *["job"] * 2000)]
            commands += [("XADD", "stream", "*", "f", v) for v in [HUGE] * 10 + ["job"] * 300]
            client.pipeline(commands)
            check(usage(node) > 20 * len(HUGE), "no write is refused")
            client.pipeline([("LTRIM", "list", -2000, -1), ("XTRIM", "stream", "MAXLEN", 300)])
            wait_until(lambda: usage(node) < 30_000, SECONDS, "only small elements count")
        check(client.call("MEMORY", "USAGE", "list") > 2000 * (3 + ITEM_BYTES), "all of them do")
    wait_counted(node)


def test_released_directories_are_counted() -> None:
    for level in levels():
        node = Server(data=str(unpack(level, "one") / "1")).start()
        set_limit(node, "1gb")
        wait_counted(node)
        check_eq(node.stop(), 0, "exit status")


@long("src/model/keyspace/bands.c", "src/model/keyspace/tree/", "src/shard/upkeep/chores.c")
def test_an_upgraded_cluster_is_counted_while_it_serves() -> None:
    cluster = Cluster(groups=2)
    first = cluster.nodes[0]
    for node in cluster.nodes:
        node.binary = binary_of(VERSION_0_1)
    cluster.start()
    with first.client() as client:
        client.pipeline([("SET", f"old:{i}", "v" * 100) for i in range(20_000)])
        check_eq(client.call("RPUSH", "queue", *[HUGE] * 40), 40, "RPUSH")
    visitors = Visitors(cluster.nodes)
    for number in (1, 2, 3):
        exchange(cluster, number, BINARY)
    set_limit(first, "1gb")
    exchange(cluster, 2, BINARY)
    with first.client() as client:
        groups = len(cluster.rows(first, "GROUPS"))
        wait_until(lambda: isinstance(client.call("DOUGONG", "SPLIT"), list), SECONDS, "a plan")
        wait_until(lambda: len(cluster.rows(first, "GROUPS")) > groups, SECONDS, "a split")
        visitors.finish()
        visitors.verify(first)
        for node in cluster.nodes:
            wait_counted(node)
        check_eq(client.call("MEMORY", "USAGE", "queue") // len(HUGE), 40, "the old queue")


if __name__ == "__main__":
    run(
        [
            test_a_queue_forgets_its_huge_elements,
            test_released_directories_are_counted,
            test_an_upgraded_cluster_is_counted_while_it_serves,
        ],
        WATCHDOG_SECONDS,
    )
