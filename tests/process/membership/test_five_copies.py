#!/usr/bin/env python3
"""With five copies any two nodes may fail, and a serving cluster goes there and back."""

import subprocess
from itertools import combinations
from typing import Sequence

import helpers  # noqa: F401
from lib import BINARY, check_eq, long, run, wait_until
from load import Load, is_whole
from members import SETTLE_SECONDS, VERB_SECONDS, Dataset, Member, Members, check_says
from siblings import servers

WATCHDOG_SECONDS = 600
FIVE = ["--copies", "5"]


def wait_status(node: Member, field: str, value: int) -> None:
    wait_until(lambda: node.status()[field] == value, SETTLE_SECONDS, f"{field} is {value}")


def restart(node: Member, options: Sequence[str]) -> None:
    check_eq(node.stop(), 0, "exit status")
    node.options = list(options)
    node.start()


def survive(cluster: Members, pair: Sequence[Member]) -> None:
    """Kills two nodes right after some writes. The others must have those, and take more."""
    name = "-".join(str(node.number) for node in pair)
    data = Dataset(pair[0], 60, 10, name)
    for node in pair:
        node.kill()
    survivor = cluster.living()[0]
    words = [word for key in cluster.keys_named("after") for word in (key, name)]
    wait_until(lambda: survivor.call("MSET", *words) == "OK", SETTLE_SECONDS, "writes resume")
    for node in cluster.living():
        data.verify(node)
    check_eq(survivor.call("PUBLISH", "news", name), 0, "PUBLISH")
    check_eq(survivor.status()["failures_tolerated"], 0, "failures tolerated")


def test_a_serving_cluster_goes_to_five_and_back() -> None:
    cluster = Members(5, 4, ["--requirepass", "secret"]).start()
    first = cluster.nodes[0]
    load = Load(cluster.nodes, keys=200, pipeline=2)
    load.start()
    load.wait_writes(20, SETTLE_SECONDS)
    check_says(first.verb("copies", 5), "the cluster keeps 5 copies\n")
    check_eq(first.call("CONFIG", "GET", "copies"), [b"copies", b"5"], "CONFIG GET")
    check_eq(first.call("WAIT", 2, 0), 2, "WAIT")
    check_says(first.call("DOUGONG", "DOCTOR"), "survives 2 more failures")
    check_says(first.call("DOUGONG", "METRICS"), "dougong_cluster_failures_tolerated 2")
    check_says(first.verb("remove", 5, status=1), "five voters")
    survive(cluster, cluster.nodes[3:])
    for node in cluster.nodes[3:]:
        node.start()
    check_says(first.verb("copies", 3), "the cluster keeps 3 copies\n")
    load.wait_writes(20, SETTLE_SECONDS)
    load.finish().verify(first, "after both changes")
    cluster.wait_placed(lambda row: row["group"] == 0 or len(row["replicas"]) == 3, "three copies")


def test_what_cannot_be_done_is_refused() -> None:
    cluster = Members(1).start()
    node = cluster.nodes[0]
    for count in ("4", "7", "0", "five"):
        Member(2, ["--copies", count]).check_refuses("or 5 to survive two", 2)
        check_says(node.verb("copies", count, status=2), "or 5 to survive two")
        check_says(node.call("DOUGONG", "COPIES", count), "or 5 to survive two")
    check_says(node.verb("copies", 5, status=1), "need five nodes", "has 1")
    check_says(node.call("CONFIG", "SET", "copies", 5), "DOUGONG COPIES")
    check_says(node.verb("copies"), "keeps 3 copies")
    local = subprocess.run([BINARY, "local", "--data", node.data, *FIVE], capture_output=True)
    check_says(local.stderr, "needs --nodes 5")


@long("src/planning/placement/redundancy.c", "src/cluster/map/")
def test_the_option_counts_when_it_changes() -> None:
    cluster = Members(3, 2).start()
    first, second, _ = cluster.nodes
    data = Dataset(first, 20, 10)
    restart(first, FIVE)
    wait_status(second, "copies", 5)
    data.verify(first)
    check_says(second.verb("doctor", status=1), "no fifth voter in 3 of 3 groups")
    check_says(second.status()["healing"], "fewer than five voters in 3 of 3 groups")
    cluster.more = ["--copies", "3"]
    for _ in range(2):
        cluster.join().wait_said("--copies 3 is not in force")
    cluster.wait_voters(cluster.nodes)
    restart(second, ["--copies", "3"])
    wait_status(first, "copies", 3)
    restart(first, FIVE)
    cluster.wait_healthy()
    check_says(first.call("DOUGONG", "DOCTOR"), "Node 1 has --copies 5, but the cluster keeps 3")
    data.verify(first)


@long("src/program/verbs/copies.c", "src/replication/consensus/members.c")
def test_going_back_just_after_two_failures_stops_no_group() -> None:
    cluster = Members(5, 16, FIVE).start()
    first = cluster.nodes[0]
    data = Dataset(first, 100, 10)
    survive(cluster, cluster.nodes[3:])
    done = subprocess.run(first.verb_words("copies", 3), capture_output=True, timeout=VERB_SECONDS)
    check_says(done, "the order stands" if done.returncode != 0 else "keeps 3 copies")
    Dataset(first, 100, 10, "later")
    for node in cluster.nodes[3:]:
        node.start()
    cluster.wait_placed(lambda row: row["group"] == 0 or len(row["voting"]) == 3, "three voters")
    data.verify(cluster.nodes[4])


@long("src/planning/placement/founding.c", "src/program/main/siblings/")
def test_three_servers_of_two_nodes_begin_with_five_voters() -> None:
    first, second, _ = made = servers([2, 2, 2], [*FIVE, "--requirepass", "secret"])
    for server in made:
        server.spawn()

    def writes(server: Member, key: str) -> bool:
        try:
            with server.client() as client:
                if client.call("SET", key, 1) != "OK":
                    return False
                check_eq(client.call("WAIT", 2, 1) >= 2, True, "two followers have it")
                return True
        except (OSError, EOFError):
            return False

    wait_until(lambda: writes(first, "first"), SETTLE_SECONDS, "the first write")
    first.kill_with_nodes()
    wait_until(lambda: writes(second, "second"), SETTLE_SECONDS, "writes resume")
    check_eq(second.call("GET", "first"), b"1", "the first write")


@long("src/planning/placement/", "src/replication/consensus/")
def test_each_pair_may_fail() -> None:
    for groups in (1, 16):
        cluster = Members(5, groups, FIVE).start()
        for pair in combinations(cluster.nodes, 2):
            survive(cluster, pair)
            for node in pair:
                node.start()
            cluster.wait_healthy()
        for node in cluster.nodes:
            node.kill()


@long("src/replication/consensus/members.c", "src/cluster/members/")
def test_two_nodes_are_rebuilt_at_once_and_two_are_replaced() -> None:
    cluster = Members(5, 2, FIVE).start()
    data = Dataset(cluster.nodes[0], 60, 10)
    survive(cluster, cluster.nodes[:2])
    for node in cluster.nodes[:2]:
        subprocess.run([BINARY, "rebuild", "--data", node.data], check=True, capture_output=True)
        node.start()
    for node in cluster.nodes[:2]:
        wait_until(lambda: is_whole(cluster, node), SETTLE_SECONDS, "it votes again")
    cluster.wait_healthy()
    lost = cluster.nodes[2:4]
    survive(cluster, lost)
    for node in lost:
        cluster.join()
        cluster.remove(node)
    cluster.wait_voters(cluster.living())
    survive(cluster, cluster.living()[1:3])
    data.verify(cluster.nodes[-1])


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
