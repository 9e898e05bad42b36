#!/usr/bin/env python3
"""A change of one user does not cost what all users do, on any node."""

from pathlib import Path
from typing import Any

import helpers  # noqa: F401
import lib
from cluster import Cluster
from lib import ReplyError, check, check_eq, long
from logins import ask, launch, settled
from released import VERSION_0_1, binary_of
from timed_cluster import TimedCluster

USERS_MAX = 4096


def adding(numbers: range, pattern_bytes: int = 8) -> list[list[Any]]:
    return [["ACL", "SETUSER", f"u{n}", "on", "nopass", f"~{n:0{pattern_bytes}}"] for n in numbers]


def change(cluster: Cluster, commands: list[list[Any]], gateway: int = 0) -> None:
    with cluster.nodes[gateway].client() as client:
        for command in commands:
            reply = client.call(*command)
            check(not isinstance(reply, ReplyError), f"{command[:3]}: {reply}")


def check_agreement(cluster: Cluster, count: int) -> None:
    lists = [settled(node, "ACL LIST") for node in cluster.nodes]
    check_eq(len(lists[0]), count, "users")
    check(all(other == lists[0] for other in lists), "the nodes have different users")


def loop_ms(cluster: Cluster) -> list[float]:
    paths = [Path(f"/proc/{node.process.pid}/schedstat") for node in cluster.nodes]
    return [int(path.read_text().split()[0]) / 1e6 for path in paths]


def costs(cluster: Cluster, count: int) -> list[float]:
    """Returns the milliseconds of each node's loop for one SETUSER, and then for one DELUSER."""
    added = adding(range(USERS_MAX, USERS_MAX + count))
    found = []
    for commands in (added, [["ACL", "DELUSER", command[2]] for command in added]):
        before = loop_ms(cluster)
        change(cluster, commands)
        found += [round((now - then) / count, 3) for now, then in zip(loop_ms(cluster), before)]
    return found


def check_costs(few: list[float], many: list[float]) -> None:
    print(f"    ms with few users {few}, with many {many}")
    check(all(b < 4 * a for a, b in zip(few, many)), "a change costs as much as all users")


def test_cost() -> None:
    """Large users fill the room of all in few commands."""
    cluster = Cluster(groups=1).start()
    few = costs(cluster, 100)
    change(cluster, adding(range(128), 16_000))
    check_costs(few, costs(cluster, 100))
    check_agreement(cluster, 129)


@long("src/security/acl/", "src/gateway/users/")
def test_at_the_limits() -> None:
    cluster = TimedCluster().start()
    few = costs(cluster, 200)
    filling = adding(range(USERS_MAX - 1), 460)
    with cluster.in_short_turns("adding users"):
        change(cluster, filling[:-200])
        check_costs(few, costs(cluster, 200))
        change(cluster, filling[-200:], gateway=1)
    check("at most 4096 users" in ask(cluster.nodes[2], "ACL SETUSER more"), "one too many")
    cluster.nodes[2].kill()
    launch(cluster.nodes[2])
    cluster.wait_ready()
    with cluster.in_short_turns("listing and removing all"):
        check_agreement(cluster, USERS_MAX)
        change(cluster, [["ACL", "DELUSER", *(command[2] for command in filling)]], gateway=2)
    check_agreement(cluster, 1)


@long("src/security/acl/", "src/gateway/users/")
def test_beside_a_released_build() -> None:
    cluster = Cluster(groups=1)
    old = cluster.nodes[2]
    old.binary = binary_of(VERSION_0_1)
    cluster.start()
    for turn in range(6):
        if turn == 3:
            check_eq(old.stop(), 0, "exit status")
            old.binary = lib.BINARY
            launch(old)
            cluster.wait_ready()
        change(cluster, adding(range(20 * turn, 20 * turn + 20)), gateway=turn % 3)
        check_agreement(cluster, 20 * turn + 21)


if __name__ == "__main__":
    lib.run([test_cost, test_at_the_limits, test_beside_a_released_build], 600)
