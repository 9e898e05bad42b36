#!/usr/bin/env python3
"""Reads on a node that follows see all that was acknowledged before, on any node, at once."""

import threading

from cluster import shared_cluster
from lib import check, check_eq, run

ROUNDS = 2000
PIPELINES = 100
WATCHDOG_SECONDS = 120


def leader_and_follower(cluster):
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    return leader, next(node for node in cluster.nodes if node is not leader)


def followed(node):
    """Reads that the node answered though another one leads."""
    with node.client() as client:
        info = client.call("INFO", "all").decode()
    lines = [line for line in info.splitlines() if line.startswith("reads_followed:")]
    check_eq(len(lines), 1, "lines of INFO about reads at followers")
    return int(lines[0].split(":")[1])


def test_get_at_a_follower_behind_a_set_through_the_leader():
    cluster = shared_cluster(groups=1)
    leader, follower = leader_and_follower(cluster)
    before = followed(follower)
    with leader.client() as writer, follower.client() as reader:
        for i in range(ROUNDS):
            check_eq(writer.call("SET", "k", str(i)), "OK", "SET through the leader")
            check_eq(reader.call("GET", "k"), str(i).encode(), "GET at a follower right behind it")
    count = followed(follower) - before
    check(count > ROUNDS / 2, f"the follower has answered only {count} of {ROUNDS} reads")


def test_a_client_of_a_follower_reads_its_own_writes():
    cluster = shared_cluster(groups=1)
    _, follower = leader_and_follower(cluster)
    with follower.client() as client:
        for i in range(PIPELINES):
            commands = []
            expected = []
            for j in range(5):
                commands += [("SET", "k", f"{i}.{j}"), ("GET", "k"), ("MGET", "k", "none")]
                value = f"{i}.{j}".encode()
                expected += ["OK", value, [value, None]]
            check_eq(client.pipeline(commands), expected, "a pipeline of writes and reads")


def test_no_read_is_older_than_one_before_it():
    """One client writes 1, 2, 3 …; another goes from node to node and must never see it fall."""
    cluster = shared_cluster(groups=1)
    leader, _ = leader_and_follower(cluster)
    is_done = threading.Event()

    def write():
        with leader.client() as client:
            while not is_done.is_set():
                client.call("INCR", "n")

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    newest = 0
    clients = [node.client() for node in cluster.nodes]
    for i in range(ROUNDS):
        value = int(clients[i % len(clients)].call("GET", "n") or 0)
        check(value >= newest, f"{value} was read behind {newest}")
        newest = value
    is_done.set()
    writer.join(WATCHDOG_SECONDS)
    check(newest > 0, "nothing was written")


if __name__ == "__main__":
    run(
        [
            test_get_at_a_follower_behind_a_set_through_the_leader,
            test_a_client_of_a_follower_reads_its_own_writes,
            test_no_read_is_older_than_one_before_it,
        ],
        WATCHDOG_SECONDS,
    )
