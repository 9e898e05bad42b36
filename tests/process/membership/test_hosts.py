#!/usr/bin/env python3
"""With several nodes on each of three hosts, no host has a majority, and any host may fail."""

import subprocess

import helpers  # noqa: F401
from lib import BINARY, check_eq, long, run, wait_until
from load import Load
from members import SETTLE_SECONDS, Dataset, Member, Members, check_says

WATCHDOG_SECONDS = 240


def listed(hosts: str) -> Members:
    """Each letter is the host of a founder."""
    cluster = Members(len(hosts), 4, ["--down-out", "2s"])
    for node, host in zip(cluster.nodes, hosts):
        node.options += ["--host", host]
    return cluster


def crowded_groups(node: Member) -> list[int]:
    """Returns the groups that would stop with some host."""
    hosts = {row["node"]: row["host"] for row in node.table("NODES")}
    votes = {row["group"]: [hosts[n] for n in row["voting"]] for row in node.table("GROUPS")}
    return [group for group, at in votes.items() if 2 * max(map(at.count, at)) >= len(at)]


def test_a_host_is_lost_right_after_the_first_write() -> None:
    cluster = listed("aabbcc")
    lost, last = cluster.nodes[:2], cluster.nodes[-1]
    cluster.spawn()
    cluster.wait_ready([last], SETTLE_SECONDS)
    data = Dataset(last, 40, 100)
    for node in lost:
        node.kill()
    cluster.wait_ready([last], SETTLE_SECONDS)

    def is_stuck() -> bool:
        is_out = all(last.about(node)["health"] == "out" for node in lost)
        return is_out and {row["action"] for row in last.table("MOVES")} == {"stuck"}

    wait_until(is_stuck, SETTLE_SECONDS, "the lost host keeps its votes")
    check_eq(crowded_groups(last), [], "crowded groups after --down-out")
    check_says(last.verb("moves"), "another host would get a majority")
    check_says(last.verb("remove", 1), "lack a voter", "node 1 is removed")
    for row in last.table("GROUPS"):
        check_eq(len({3, 4} & set(row["voting"])), 1, f"votes of host b in {row}")
        check_eq(len({5, 6} & set(row["voting"])), 1, f"votes of host c in {row}")
    cluster.remove(lost[1])
    cluster.wait_healthy()
    check_says(last.verb("doctor", status=1), "shares the host")
    data.verify(last)


@long("src/cluster/", "src/replication/consensus/", "src/planning/placement/")
def test_two_hosts_grow_to_three_and_a_sibling_takes_over_under_load() -> None:
    cluster = listed("aabb").start()
    first, second = cluster.nodes[:2]
    load = Load([first], pipeline=5)
    load.start()
    third = cluster.guest(first.peer())
    third.options += ["--host", "c"]
    third.start()
    wait_until(lambda: not crowded_groups(first), SETTLE_SECONDS, "the third host votes")
    check_says(first.verb("drain", third.number), "nowhere to go")
    first.verb("drain", third.number, "--undo")
    check_eq(load.refused, {}, "refused writes")
    second.kill()
    wait_until(lambda: first.about(second)["replicas"] == 0, SETTLE_SECONDS, "copies are remade")
    check_eq(crowded_groups(first), [], "crowded groups")
    for node in cluster.nodes[2:4]:
        node.kill()
    load.wait_writes(100, SETTLE_SECONDS)
    load.finish().verify(third, "with two of five nodes")


@long("src/cluster/", "src/replication/consensus/", "src/planning/placement/")
def test_both_nodes_of_a_host_are_rebuilt_with_five_copies() -> None:
    cluster = listed("aabbc")
    for node in cluster.nodes:
        node.options += ["--copies", "5"]
    cluster.start()
    rebuilt, last = cluster.nodes[:2], cluster.nodes[-1]
    data = Dataset(last, 200, 1000)
    for node in rebuilt:
        node.kill()
        subprocess.run([BINARY, "rebuild", "--data", node.data], check=True, capture_output=True)
    for node in rebuilt:
        node.spawn()
    cluster.wait_ready(rebuilt, SETTLE_SECONDS)
    cluster.wait_placed(lambda row: (row["voters"], row["learners"]) == (5, 0), "all five vote")
    for node in cluster.nodes[2:4]:
        node.kill()
    cluster.wait_ready(rebuilt, SETTLE_SECONDS)
    data.verify(rebuilt[0])


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
