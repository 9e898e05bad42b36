#!/usr/bin/env python3
"""`healthy` is no on every node while a voter makes no progress, and `healing` names it."""

import signal
import time
from pathlib import Path
from typing import Any, Sequence

import helpers  # noqa: F401
from cluster import Cluster, Node
from lib import Server, check, check_eq, run, wait_until
from members import facts_of
from replication.test_leader import SlowCluster, Writer

WAIT_SECONDS = 30
STALL_SECONDS = 6  # A voter that stands still for so long has been reported.
WATCHDOG_SECONDS = 200


def health(node: Server) -> list[Any]:
    with node.client() as client:
        facts = facts_of(client.call("DOUGONG", "STATUS"))
    return [facts["healthy"], facts["healing"]]


def wait_healthy(nodes: Sequence[Server]) -> None:
    for node in nodes:
        wait_until(lambda: health(node) == [1, ""], WAIT_SECONDS, "the cluster is healthy")


def wait_stalled(nodes: Sequence[Server], stalled: Node) -> None:
    text = f"node {stalled.number} makes no progress in "
    for node in nodes:
        wait_until(lambda: text in health(node)[1], WAIT_SECONDS, f"a node says: {text}")
        check_eq(health(node)[0], 0, "healthy")


def check_nobody_stalls(nodes: Sequence[Server], what: str) -> None:
    """On a busy machine there may be an election, so `healthy` counts only at the end."""
    end = time.monotonic() + STALL_SECONDS
    while time.monotonic() < end:
        check_eq([health(node)[1] for node in nodes], [""] * len(nodes), what)
        time.sleep(0.1)
    wait_healthy(nodes)


def follower_of(cluster: Cluster) -> Node:
    """It leads no group."""
    return next(node for node in cluster.nodes if node.number not in cluster.leaders().values())


def write(node: Server) -> None:
    with node.client() as client:
        check_eq(client.call("SET", "key", "value"), "OK", "SET")


class HangingCluster(SlowCluster):
    """A node's syncs do not return while its switch exists."""

    def __init__(self) -> None:
        super().__init__()
        for node in self.nodes:
            node.environment.append("SLOW_SYNCS_HANG=1")

    def hang(self, node: Node) -> Path:
        self.switch(node).touch()
        return self.switch(node)


def test_a_follower_whose_disk_hangs() -> None:
    """It stays connected and answers heartbeats. It lacks nothing until there is a write."""
    cluster = HangingCluster().start()
    wait_healthy(cluster.nodes)
    follower = follower_of(cluster)
    switch = cluster.hang(follower)
    write(cluster.nodes[follower.number % 3])
    wait_stalled(cluster.nodes, follower)
    switch.unlink()
    wait_healthy(cluster.nodes)
    check_nobody_stalls(cluster.nodes, "an idle cluster")


def test_a_leader_whose_disk_hangs() -> None:
    cluster = HangingCluster().start()
    wait_healthy(cluster.nodes)
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    switch = cluster.hang(leader)
    with leader.client() as client:
        client.send(client.encode("SET", "key", "value"))
        wait_stalled(cluster.nodes, leader)
    switch.unlink()
    wait_healthy(cluster.nodes)


def test_a_paused_follower() -> None:
    """It is named as stalled or as not connected, whichever is noticed first."""
    cluster = Cluster(groups=1).start()
    wait_healthy(cluster.nodes)
    follower = follower_of(cluster)
    others = [node for node in cluster.nodes if node is not follower]
    follower.process.send_signal(signal.SIGSTOP)
    write(others[0])
    for node in others:
        wait_until(lambda: health(node)[0] == 0, WAIT_SECONDS, "the cluster is not healthy")
        check(health(node)[1].startswith(f"node {follower.number} "), f"healing: {health(node)}")
    follower.process.send_signal(signal.SIGCONT)
    wait_healthy(cluster.nodes)


def test_a_follower_that_is_slow_and_always_behind() -> None:
    cluster = SlowCluster().start()
    wait_healthy(cluster.nodes)
    follower = follower_of(cluster)
    cluster.switch(follower).touch()
    writer = Writer(cluster.nodes[follower.number % 3])
    check_nobody_stalls(cluster.nodes, "a busy cluster")
    writer.finish()


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
