#!/usr/bin/env python3
"""Clusters of released builds are upgraded while they serve, and go back while one node is old."""

import helpers  # noqa: F401
from backups.test_replay import AT_ONCE, Source, Tool, wait_reply
from cluster import Cluster
from lib import BINARY, check_eq, long, run, wait_until
from members import Members
from released import (
    FIRST,
    FIRST_WITH_STATE,
    FIRST_WITH_TREE,
    VERSION_0_1,
    VERSION_0_2,
    VERSION_0_3,
    binary_of,
    split,
)
from released_state import check_state, write_state
from released_tree import check_tree, with_zookeeper, write_tree
from upgrades.test_upgrade import LEVEL_SECONDS, check_old_refuses, exchange, status, todays_level
from visitors import Visitors

WATCHDOG_SECONDS = 600


def upgrade_with_a_way_back(level: int, groups: int) -> None:
    """Two nodes are upgraded and go back, and then all three are upgraded. What either build writes
    in between, the other one reads."""
    old, today = binary_of(level), todays_level()
    cluster = Cluster(groups=groups)
    first = cluster.nodes[0]
    for node in cluster.nodes:
        node.binary = old
        if level >= FIRST_WITH_TREE:
            with_zookeeper(node)
    cluster.start()
    wait_until(lambda: status(first).get("level", FIRST) == level, LEVEL_SECONDS, f"level {level}")
    visitors = Visitors(cluster.nodes)
    states, trees = [], []
    steps = [(1, BINARY), (2, BINARY), (1, old), (2, old), (3, BINARY), (2, BINARY), (1, BINARY)]
    for step, (number, binary) in enumerate(steps):
        check_eq(status(first).get("level", FIRST), level, "the level while one node is old")
        if level >= FIRST_WITH_STATE and step in (0, 2):  # Node 1 is old, and then new.
            with first.client() as client:
                states.append(write_state(client, f"step{step}"))
                if level >= FIRST_WITH_TREE:
                    trees.append(write_tree(first, f"step{step}"))
                    split(client, 1)
        visitors.check()
        exchange(cluster, number, binary)
        if states:
            check_state(cluster.nodes[number - 1], states[-1])
        if trees:
            check_tree(cluster.nodes[number - 1], trees[-1])
    for node in cluster.nodes:
        wait_until(lambda: status(node)["level"] == today, LEVEL_SECONDS, f"level {today}")
    visitors.check()
    print(f"    {visitors.finish()}")
    visitors.verify(first)
    for state in states:
        check_state(first, state)
    for tree in trees:
        check_tree(first, tree)
    check_old_refuses(first, old)


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_upgrade_of_the_first_release() -> None:
    upgrade_with_a_way_back(FIRST, groups=2)


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_upgrade_of_0_1() -> None:
    upgrade_with_a_way_back(VERSION_0_1, groups=4)


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_upgrade_of_0_2() -> None:
    upgrade_with_a_way_back(VERSION_0_2, groups=2)


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_upgrade_of_0_3() -> None:
    upgrade_with_a_way_back(VERSION_0_3, groups=2)


@long("src/program/backup/", "src/model/format/", "src/shard/standby/", "src/gateway/backups/")
def test_upgrade_of_a_standby_and_its_source() -> None:
    """The standby goes first, under the old tools. The new ones then go on with the same files."""
    old = binary_of(VERSION_0_3)
    active, passive = Members(3, 2), Members(3, 2)
    for node in active.nodes + passive.nodes:
        node.binary = old
    source, reader = Source(active), passive.start().nodes[0]
    reader.call("FLUSHALL")
    backup = source.node.verb_words("backup", "--follow", source.folder, "--every", "200ms")
    restore = reader.verb_words("restore", source.folder, "--follow")

    def check_follows() -> None:
        wait_reply(reader, "LLEN steps", source.node.call("RPUSH", "steps", "x" * 3000))

    for cluster, tools in (passive, old), (active, BINARY):
        with Tool([tools, *backup[1:]]), Tool([tools, *restore[1:]]):
            for node in cluster.nodes:
                check_follows()
                exchange(cluster, node.number, BINARY)
            cluster.wait_all(lambda n: n.status()["level"] > VERSION_0_3, "a level", LEVEL_SECONDS)
            check_follows()
    active.kill_all()
    reader.verb("restore", source.folder, "--promote", *AT_ONCE)
    check_eq(reader.call("RPUSH", "steps", "last"), 9, "the length after the promotion")


if __name__ == "__main__":
    run(
        [
            test_upgrade_of_the_first_release,
            test_upgrade_of_0_1,
            test_upgrade_of_0_2,
            test_upgrade_of_0_3,
            test_upgrade_of_a_standby_and_its_source,
        ],
        WATCHDOG_SECONDS,
    )
