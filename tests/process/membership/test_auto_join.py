#!/usr/bin/env python3
"""Nodes that all have the same --cluster found, join and replace (MOVE-13 to MOVE-15, HTTP-5)."""

import http.client
import json
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Optional

import helpers  # noqa: F401
from certificates import log_of
from lib import BINARY, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import HALTED, SETTLE_SECONDS, Member, Members, Dataset, check_says

WATCHDOG_SECONDS = 300
QUIET_SECONDS = 8  # for which new founders wait
CATCHING_UP = "the node is catching up"
NEEDED = "a majority needs this node"


class Pods(Members):
    def __init__(self, groups: Optional[int] = None, more: Sequence[str] = ()) -> None:
        super().__init__(3, groups, ["--auto-join", *more])
        for node in self.nodes:
            node.options += ["--http", f"127.0.0.1:{free_port()}"]

    def start(self) -> "Pods":
        self.spawn()
        for node in self.nodes:
            wait_probe(node, "ok")
        super().wait_healthy()
        return self

    def start_quickly(self) -> "Pods":
        """The founders get --auto-join only at their next start, and so need not wait."""
        for node in self.nodes:
            node.options.remove("--auto-join")
        self.start()
        for node in self.nodes:
            node.options.append("--auto-join")
        return self

    def add(self, *options: str) -> Member:
        node = self.guest("")
        node.options += options
        node.origin = self.nodes[0].origin
        node.start()
        return node


def probe(node: Member, path: str = "/startupz") -> str:
    check(node.is_running(), f"node {node.number} ended: {node.said()}")
    address = node.options[node.options.index("--http") + 1]
    connection = http.client.HTTPConnection(address, timeout=SETTLE_SECONDS)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        return "ok" if response.status == 200 else str(json.load(response)["error"])
    except OSError as error:
        return str(error)
    finally:
        connection.close()


def wait_probe(node: Member, wanted: str, path: str = "/startupz") -> None:
    wait_until(lambda: probe(node, path) == wanted, SETTLE_SECONDS, f"{path} says {wanted!r}")


def lose_directories(*nodes: Member) -> None:
    for node in nodes:
        node.kill()
    for node in nodes:
        node.data = temp_dir()
        node.output += ".new"
        node.spawn()


def bring_back(node: Member, data: str) -> None:
    node.kill()
    node.data = data
    node.spawn()


def init(node: Member, *words: str, status: int = 0) -> str:
    argv = [BINARY, "init", "--data", node.data, *words]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=WATCHDOG_SECONDS)
    check_eq(done.returncode, status, f"exit status of init ({done.stderr})")
    return done.stdout + done.stderr


def send_signal(nodes: Sequence[Member], number: int) -> None:
    for node in nodes:
        node.process.send_signal(number)


def three_zones() -> Pods:
    """The cluster can lose the zone of its founders."""
    cluster = Pods(more=["--split", "off", "--election-timeout", "1000"])
    for node in cluster.nodes:
        node.options += ["--zone", "a"]
    cluster.start_quickly()
    for zone in "bbc":
        cluster.add("--zone", zone)
    cluster.wait_placed(
        lambda row: 2 * sum(n <= 3 for n in row["voting"]) < len(row["voting"]), "zones are used"
    )
    cluster.wait_healthy()
    return cluster


def check_none_founds(*nodes: Member) -> None:
    time.sleep(QUIET_SECONDS + 2)
    for node in nodes:
        wait_probe(node, "the node is joining")


def wait_states(node: Member, wanted: str) -> None:
    def has_them() -> bool:
        return [row["state"] for row in node.table("NODES")] == wanted.split()

    wait_until(has_them, SETTLE_SECONDS, f"the nodes are {wanted}")


def test_nodes_found_replace_and_join() -> None:
    cluster = Pods(more=["--requirepass", "sesame"]).start()
    first, second, _ = cluster.nodes
    check("refused" not in log_of(first), log_of(first))
    dataset = Dataset(first, 20, 100)
    late = first.data
    lose_directories(first)
    wait_probe(first, "ok")
    second.kill()  # The probe has promised that another node may go.
    dataset.verify(first)
    second.start()
    dataset.verify(cluster.add())
    wait_states(first, "gone member member member member")
    check_eq(first.stop(), 0, "exit status")
    check_eq(first.start().status()["node"], 4, "the number after a restart")
    bring_back(first, late)
    wait_probe(first, "ok")
    wait_states(first, "gone member member gone member member")
    dataset.verify(first)
    check(Path(late, "replaced.1/store").is_dir(), "the old data is not kept")


def test_founders_await_init() -> None:
    cluster = Pods(more=["--await-init", "--requirepass", "sesame"])
    first, second, third = cluster.nodes
    check_says(init(first, "--timeout", "100ms", status=1), "no node has started")
    cluster.spawn()
    first.wait_said("run `dougong init`")
    check_says(init(second), "is founded")
    wait_probe(first, "ok")
    dataset = Dataset(first, 20, 100)
    check_says(init(second), "exists already")
    late = [node.data for node in cluster.nodes]
    cluster.wait_healthy()
    lose_directories(*cluster.nodes)
    check_none_founds(*cluster.nodes)
    bring_back(second, late[1])
    third.wait_said("the cluster exists")
    check_says(init(third, status=1), "only joins")
    bring_back(first, late[0])
    wait_probe(third, "ok")
    dataset.verify(third)


@long("src/cluster/identity/")
def test_a_second_cluster_gives_way() -> None:
    cluster = three_zones()
    founders, others = cluster.nodes[:3], cluster.nodes[3:]
    dataset = Dataset(others[0], 20, 100)
    send_signal(others, signal.SIGSTOP)
    lose_directories(*founders)
    for node in founders:
        wait_probe(node, "ok")
    send_signal(others, signal.SIGCONT)
    for node in founders:
        check_eq(node.wait(SETTLE_SECONDS), HALTED, "exit status")
        node.check_refuses("of a second cluster")
    wait_until(
        lambda: "second-cluster" in str(others[0].call("DOUGONG", "DOCTOR")),
        SETTLE_SECONDS,
        "the finding",
    )
    check_says("".join(map(log_of, others)), "second_cluster peer=")
    lose_directories(*founders)
    wait_states(others[0], "gone " * 3 + "member " * 6)
    wait_probe(founders[0], "ok")
    dataset.verify(founders[0])


@long("src/cluster/identity/rivals.c", "src/replication/peer/peers_connect.c")
def test_members_call_the_addresses_of_removed_founders() -> None:
    cluster = three_zones()
    founders, other = cluster.nodes[:3], cluster.nodes[3]
    for node in founders:
        cluster.remove(node)
    founders[0].check_refuses("was removed")
    lose_directories(*founders)
    wait_states(other, "gone " * 3 + "member " * 6)


@long("src/cluster/identity/rivals.c")
def test_a_leftover_node_does_not_stop_a_cluster_that_was_founded_on_purpose() -> None:
    cluster = Pods().start_quickly()
    founders = list(cluster.nodes)
    leftover = cluster.add()
    leftover.kill()
    for node in founders:
        node.options.append("--await-init")
    lose_directories(*founders)
    init(founders[0])
    leftover.spawn()
    for node in founders:
        node.wait_said(f"second_cluster peer={leftover.peer()}")
    check_says(founders[0].call("DOUGONG", "DOCTOR"), "second-cluster")
    Dataset(founders[0], 20, 100).verify(founders[1])


@long("src/cluster/members/stand_ins.c")
def test_stand_ins_wait_while_a_group_needs_the_old_volumes() -> None:
    cluster = Pods(16).start_quickly()
    cluster.add()
    cluster.add()
    cluster.wait_healthy()
    dataset = Dataset(cluster.nodes[0], 100, 100)
    voters = [cluster.nodes[n - 1] for n in cluster.nodes[0].table("GROUPS")[1]["voting"]]
    late = [node.data for node in voters[:2]]
    send_signal(voters[:2], signal.SIGSTOP)  # As after a loss of power, connections stay open.
    for node in voters[:2]:
        lose_directories(node)
        node.wait_said("has no majority")
    for node in voters[:2]:
        node.kill()
    for node, data in zip(voters, late):
        node.data = data
        node.start()
    cluster.wait_healthy()
    wait_states(voters[2], "member " * 5)
    dataset.verify(voters[0])


def test_it_needs_three_founders_or_a_seed() -> None:
    node = Member(1, ["--auto-join"])
    for node.origin in ([], ["--cluster", f"{node.peer()},{Member(2).peer()}"]):
        node.check_refuses("three founders or more, or --join", 2)
    for option in "--await-init", "--rejoin":
        Member(1, [option]).check_refuses("needs --auto-join", 2)


def test_the_list_is_checked_as_for_a_founder() -> None:
    node = Member(1, ["--auto-join"])
    node.origin = ["--cluster", ",".join(f"{'x' * 255}:{port}" for port in range(1, 17))]
    node.check_refuses("1 to 255 characters")


@long("src/cluster/members/auto_join.c", "src/cluster/members/join.c")
def test_new_directories_wait_for_a_founder_that_is_down() -> None:
    cluster = Pods(16).start()
    first, second, third = cluster.nodes
    dataset = Dataset(first, 100, 100)
    kept = second.data
    third.kill()
    lose_directories(first, second)
    check_none_founds(first, second)
    second.kill()
    second.data = kept
    for node in cluster.nodes[1:]:
        node.origin = ["--join", ",".join(other.peer() for other in cluster.nodes)]
        node.spawn()
    wait_probe(first, "ok")
    lose_directories(third)
    wait_probe(third, "ok")
    wait_states(first, "gone member gone member member")
    dataset.verify(third)


@long("src/cluster/members/auto_join.c", "src/replication/peer/peers_connect.c")
def test_a_later_member_keeps_new_founders_from_founding() -> None:
    cluster = Pods().start()
    founders = list(cluster.nodes)
    cluster.add()
    cluster.wait_healthy()
    lose_directories(*founders)
    founders[0].wait_said("node 4 shows that the cluster exists")
    for node in founders:
        node.wait_said("has no majority")
    for node in cluster.nodes:
        node.kill()
    for node in founders:
        node.spawn()
    check_none_founds(*founders)


@long("src/cluster/members/catch_up.c")
def test_a_node_has_not_started_while_it_is_behind() -> None:
    cluster = Pods(more=["--log-size", "2mb", "--cache-memory", "4mb"])
    first, second, third = cluster.start().nodes

    def restart_others(*options: str) -> None:
        for node in (first, second):
            node.stop()
            node.options += options
            node.spawn()
        wait_probe(first, "ok")

    def check_behind() -> None:
        wait_probe(third, "ok", "/readyz")
        time.sleep(2)
        check_eq(probe(third), CATCHING_UP, "the probe")
        wait_probe(first, NEEDED, "/stopz")
        wait_probe(third, "ok", "/stopz")

    third.stop()
    dataset = Dataset(first, 400, 50_000)
    restart_others("--snapshot-rate", "64kb")
    third.spawn()
    check_behind()
    lose_directories(third)
    check_behind()
    restart_others("--snapshot-rate", "64mb")
    wait_probe(third, "ok")
    first.kill()
    dataset.verify(third)


def test_a_node_may_stop_only_while_the_others_are_a_majority() -> None:
    first, second, third = Pods().start_quickly().nodes
    wait_probe(first, "ok", "/stopz")
    check_eq(probe(first, "/stopz?forever=yes"), "the node is a member", "the probe")
    third.kill()
    wait_probe(first, NEEDED, "/stopz")
    lose_directories(second)
    for path in "/stopz?forever=yes", "/stopz":
        wait_probe(second, "ok", path)


@long("src/cluster/identity/directory.c", "src/cluster/members/stand_ins.c")
def test_a_removed_node_rejoins_only_with_the_option() -> None:
    cluster = Pods().start_quickly()
    first = cluster.nodes[0]
    dataset = Dataset(first, 20, 100)
    node = cluster.add()

    def check_rejoins(number: int) -> None:
        node.spawn()
        node.wait_said(f"replaced node={number - 1}")
        wait_until(lambda: first.table("NODES")[-1]["node"] == number, SETTLE_SECONDS, "a join")
        wait_until(lambda: first.table("NODES")[-1]["connected"], SETTLE_SECONDS, "a connection")
        cluster.wait_healthy()
        dataset.verify(node)

    first.verb("remove", 4)
    check_eq(node.wait(), 0, "exit status")
    node.check_refuses("was removed")
    node.options.append("--rejoin")
    check_rejoins(5)
    wait_until(lambda: first.table("MOVES") == [], SETTLE_SECONDS, "the copies are made")
    node.stop()
    first.verb("remove", 5)
    check_rejoins(6)
    argv = [BINARY, "rescue", "--data", f"{node.data}/replaced.2", "--accept-loss", "rescued"]
    done = subprocess.run(argv, cwd=temp_dir(), capture_output=True, text=True)
    check_eq(done.returncode, 0, f"exit status of rescue ({done.stderr})")
    check_says(done.stdout + done.stderr, "20 keys")


if __name__ == "__main__":
    run(
        [
            test_nodes_found_replace_and_join,
            test_founders_await_init,
            test_a_second_cluster_gives_way,
            test_a_leftover_node_does_not_stop_a_cluster_that_was_founded_on_purpose,
            test_members_call_the_addresses_of_removed_founders,
            test_stand_ins_wait_while_a_group_needs_the_old_volumes,
            test_it_needs_three_founders_or_a_seed,
            test_the_list_is_checked_as_for_a_founder,
            test_new_directories_wait_for_a_founder_that_is_down,
            test_a_later_member_keeps_new_founders_from_founding,
            test_a_node_has_not_started_while_it_is_behind,
            test_a_node_may_stop_only_while_the_others_are_a_majority,
            test_a_removed_node_rejoins_only_with_the_option,
        ],
        WATCHDOG_SECONDS,
    )
