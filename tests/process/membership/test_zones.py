#!/usr/bin/env python3
"""Leaders stay near, or in the zone that an operator prefers, and non-voting nodes only learn."""

import subprocess

import helpers  # noqa: F401
from distant import Distant
from lib import BINARY, Client, check, check_eq, free_port, long, run, wait_until
from members import SETTLE_SECONDS, Dataset, Member, Members, check_says

WATCHDOG_SECONDS = 240
QUICK = ["--spread-after", "2s"]


def wait_leaders(cluster: Members, numbers: set[int]) -> None:
    def holds(node: Member) -> bool:
        return {row["leader"] for row in node.table("GROUPS")} == numbers

    cluster.wait_all(holds, f"{numbers} lead", SETTLE_SECONDS)


def wait_finding(node: Member, text: str) -> None:
    wait_until(lambda: text in str(node.call("DOUGONG", "DOCTOR")), SETTLE_SECONDS, text)


def start_with_far_third(cluster: Distant) -> None:
    for node, zone in zip(cluster.nodes, "abc"):
        node.options += ["--zone", zone]
    cluster.relay.link(1, 3, 70)
    cluster.relay.link(2, 3, 70)
    cluster.start()


def test_a_far_node_leads_only_while_its_zone_is_preferred() -> None:
    with Distant(3, 4, [*QUICK, "--requirepass", "secret"]) as cluster:
        start_with_far_third(cluster)
        first, _, far = cluster.nodes
        wait_leaders(cluster, {1, 2})
        check_says(first.verb("prefer", "d", status=1), "no node has this --zone")
        check_says(first.verb("prefer", status=2), "either a ZONE or --undo")
        check_says(first.call("DOUGONG", "PREFER", "c"), "syntax")
        first.verb("prefer", "c")
        wait_leaders(cluster, {3})
        check_eq([row["preferred"] for row in first.table("NODES")], [0, 0, 1], "preferred")
        check_eq(far.stop(), 0, "exit status")
        wait_finding(first, "not in the preferred zone c")
        first.verb("prefer", "--undo")
        check_eq(first.about(far)["preferred"], 0, "preferred after --undo")


@long("src/cluster/", "src/planning/doctor/")
def test_the_doctor_names_a_far_leader() -> None:
    with Distant(3, 1, ["--spread-after", "1h", "--election-timeout", "2s"]) as cluster:
        cluster.start()
        leader = cluster.leader()
        for number in {1, 2, 3} - {leader.number}:
            cluster.relay.link(leader.number, number, 40)
        wait_finding(leader, f"Node {leader.number} leads")
        check_says(leader.verb("doctor", status=1), "far from the other nodes")


@long("src/cluster/", "src/node/node_topology.c")
def test_cluster_clients_of_one_group_are_not_sent_far() -> None:
    ports = [free_port() for _ in range(3)]

    def masters_at(port: int) -> set[int]:
        with Client(port) as client:
            return {row[2][1] for row in client.call("CLUSTER", "SLOTS") if row[1] > row[0]}

    with Distant(3, 1, QUICK) as cluster:
        for node, port in zip(cluster.nodes, ports):
            node.options += ["--listen-cluster-clients", f"127.0.0.1:{port}"]
        start_with_far_third(cluster)
        for port in ports:
            wait_until(lambda: masters_at(port) == set(ports[:2]), SETTLE_SECONDS, "near masters")


def test_a_non_voting_founder_gives_up_its_votes_and_follows_a_split() -> None:
    cluster = Members(4, 2)
    first, _, third, learner = cluster.nodes
    learner.options += ["--non-voting"]
    cluster.start()
    data = Dataset(learner, 20, 10)
    cluster.wait_voters(cluster.nodes[:3])
    first.verb("split")
    cluster.wait_placed(lambda row: row["applied"] and row["learners"] == 1, "all have all groups")
    data.verify(learner)
    check_eq([row["non_voting"] for row in first.table("NODES")], [0, 0, 0, 1], "non_voting")
    check_says(first.verb("remove", 3, status=1), "--non-voting do not count")
    check_eq(third.stop(), 0, "exit status")
    third.options += ["--non-voting"]
    third.start()
    wait_finding(first, "Node 3 has --non-voting, but still votes")


def test_non_voting_nodes_are_part_of_no_majority() -> None:
    Member(1, ["--non-voting"]).check_refuses("needs three others that vote")
    cluster = Members(1, 2).start()
    voter = cluster.nodes[0]
    data = Dataset(voter, 20, 10)
    cluster.more = ["--non-voting"]
    learners = [cluster.join(), cluster.join()]
    cluster.wait_placed(lambda row: row["learners"] == 2 and row["voters"] == 1, "two learners")
    cluster.wait_healthy()
    for learner in learners:
        data.verify(learner)
        master = learner.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        check_eq(int(master[1]), voter.port, "the master")
        learner.kill()
    check_eq(voter.call("PUBLISH", "news", "1"), 0, "PUBLISH")
    check_eq(voter.stop(), 0, "exit status")
    rebuild = subprocess.run([BINARY, "rebuild", "--data", voter.data], capture_output=True)
    check(rebuild.returncode != 0 and b"no majority" in rebuild.stderr, f"{rebuild}")
    voter.start()
    data.verify(voter)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
