#!/usr/bin/env python3
"""Nodes join, leave, die and come back while clients use all of them."""

import shutil
import subprocess
import time

import helpers  # noqa: F401
from history import History
from lib import BINARY, check, check_eq, long, run, wait_until
from load import info, is_whole
from members import HALTED, REMOVED, SETTLE_SECONDS, Member, Members, Dataset, check_says

WATCHDOG_SECONDS = 280
TAKEOVER_SECONDS = 30
DOWN_OUT_SECONDS = 3
TICK_SECONDS = 0.2  # NODE_MEMBERS_MS
MIB = 1 << 20


def fill_up(cluster: Members) -> Dataset:
    return Dataset(cluster.nodes[0], 200, 1000)


def verify(cluster: Members, dataset: Dataset) -> None:
    for node in cluster.living():
        dataset.verify(node)


# ---- growing and shrinking -----------------------------------------------------------------------


def grow_and_shrink(cluster: Members) -> None:
    """The founder is among those that go, and so is the node that leads then."""
    dataset, history = fill_up(cluster), History(cluster)
    for count in (3, 5):
        while len(cluster.nodes) < count:
            history.add(cluster.join(cluster.nodes[-1].peer()))
        cluster.wait_healthy()
        copies = count if cluster.groups == 1 else 3
        for row in cluster.nodes[-1].table("GROUPS"):
            wanted = (copies, 3) if row["group"] > 0 else (count, count)
            check_eq((len(row["replicas"]), len(row["voting"])), wanted, f"copies, voters: {row}")
        history.go_on()
    cluster.remove(history.excuse(cluster.nodes[0]))
    history.go_on()
    cluster.remove(history.excuse(cluster.leader()))
    cluster.wait_healthy()
    cluster.wait_voters(cluster.living())
    check_eq([node.status()["nodes"] for node in cluster.living()], [3, 3, 3], "nodes")
    history.go_on()
    history.excuse(cluster.leader()).kill()
    history.finish()
    verify(cluster, dataset)
    check_eq(cluster.stop_all(), [0, 0], "exit status")


@long("src/cluster/", "src/node/", "src/planning/placement/")
def test_one_three_five_three_nodes() -> None:
    grow_and_shrink(Members(1).start())


def test_one_three_five_three_nodes_with_several_groups() -> None:
    grow_and_shrink(Members(1, groups=4).start())


# ---- machines that are lost ----------------------------------------------------------------------


def replace_lost(cluster: Members, is_address_same: bool) -> None:
    dataset, history = fill_up(cluster), History(cluster)
    lost = history.excuse(cluster.leader())
    lost.kill()
    shutil.rmtree(lost.data)
    history.go_on()
    new = cluster.guest(cluster.living()[0].peer())
    new.port = lost.port if is_address_same else new.port
    history.add(new.start())
    cluster.remove(lost)
    cluster.wait_healthy()
    cluster.wait_voters(cluster.living())
    cluster.wait_placed(lambda row: len(row["replicas"]) == 3, "three copies")
    for other in cluster.living()[:2]:
        history.excuse(other).kill()
        history.go_on()
        history.add(other.start())
        cluster.wait_healthy()
    history.finish()
    verify(cluster, dataset)


def test_two_commands_replace_a_lost_machine() -> None:
    replace_lost(Members(3, groups=4).start(), is_address_same=False)


@long("src/cluster/", "src/node/", "src/planning/placement/")
def test_the_new_machine_has_the_address_of_the_lost_one() -> None:
    replace_lost(Members(3).start(), is_address_same=True)


@long("src/cluster/", "src/planning/placement/")
def test_a_fourth_node_takes_the_place_of_a_dead_one() -> None:
    """Nobody gives a command, and nothing is copied."""
    cluster = Members(3).start()
    dataset, fourth = fill_up(cluster), cluster.join()
    cluster.wait_healthy()
    cluster.wait_voters(cluster.nodes[:3])
    history, copies = History(cluster), info(fourth)["snapshots_taken"]
    dead = history.excuse(cluster.leader())
    dead.kill()
    died = time.monotonic()
    cluster.wait_voters(cluster.living(), TAKEOVER_SECONDS)
    print(f"    the fourth node voted {time.monotonic() - died:.1f} s after the death")
    check_eq(info(fourth)["snapshots_taken"], copies, "snapshots")
    check_says(fourth.status()["healing"], f"node {dead.number} is down")
    second = history.excuse(cluster.living()[0])
    second.kill()
    history.go_on()
    for node in (dead, second):
        history.add(node.start())
    cluster.wait_healthy()
    history.finish()
    verify(cluster, dataset)


@long("src/cluster/", "src/planning/placement/")
def test_copies_are_made_anew_after_down_out() -> None:
    cluster = Members(4, groups=4, more=["--down-out", f"{DOWN_OUT_SECONDS}s"]).start()
    dataset, history = fill_up(cluster), History(cluster)
    dead, first = cluster.nodes[3], cluster.nodes[0]
    died = time.monotonic()
    history.excuse(dead).kill()
    wait_until(lambda: first.about(dead)["health"] == "out", SETTLE_SECONDS, "it is out")
    check(time.monotonic() - died > DOWN_OUT_SECONDS - TICK_SECONDS, "it was out too early")
    cluster.wait_placed(lambda row: sorted(row["replicas"]) == [1, 2, 3], "copies on the others")
    cluster.wait_voters(cluster.living())
    check_says(first.status()["healing"], "node 4 has been down for longer than --down-out")
    history.excuse(first).kill()
    history.go_on()
    for node in (first, dead):
        history.add(node.start())
    cluster.wait_healthy()
    history.finish()
    verify(cluster, dataset)


# ---- nodes that come back ------------------------------------------------------------------------


def snapshots_after_missing(cluster: Members, node: Member, mib: int) -> int:
    """Kills the node, and counts the snapshots that it needs for what is written meanwhile."""
    node.kill()
    dataset = Dataset(cluster.living()[0], 16 * mib, MIB // 16, f"missed {mib}")
    written = cluster.leader().table("GROUPS")[1]["applied"]
    node.start()
    wait_until(lambda: node.table("GROUPS")[1]["applied"] >= written, SETTLE_SECONDS, "caught up")
    dataset.verify(node)
    taken: int = info(node)["snapshots_taken"]
    return taken


@long("src/replication/consensus/", "src/shard/snapshot/")
def test_a_node_that_returns_copies_only_the_difference() -> None:
    """The others keep it in a quarter of --buffer-memory, even when their logs have dropped it."""
    small = ["--buffer-memory", "128mb", "--cache-memory", "8mb", "--log-size", "4mb"]
    cluster = Members(3, more=small).start()
    check_eq(snapshots_after_missing(cluster, cluster.leader(), 24), 0, "snapshots for 24 MiB")
    check(snapshots_after_missing(cluster, cluster.leader(), 48) > 0, "no snapshot for 48 MiB")


def wait_addresses(cluster: Members) -> None:
    wanted = [(node.peer(), node.address(), 1) for node in cluster.nodes]
    cluster.wait_all(
        lambda node: [(r["peer"], r["client"], r["connected"]) for r in node.table("NODES")]
        == wanted,
        "the new addresses",
        SETTLE_SECONDS,
    )
    cluster.wait_healthy()


def test_nodes_come_back_under_other_addresses() -> None:
    cluster = Members(3).start()
    dataset, joined = fill_up(cluster), cluster.join()
    cluster.wait_healthy()
    joined.origin = []
    for node in (cluster.nodes[0], cluster.nodes[2], joined):
        node.kill()
        node.move()
        node.start()
        wait_addresses(cluster)
    check_eq(cluster.stop_all(), [0] * 4, "exit status")
    for node in cluster.nodes:
        node.move()
    for node in cluster.nodes:
        node.origin += ["--join", cluster.nodes[1].peer()]
        node.start()
    wait_addresses(cluster)
    cluster.nodes[1].kill()
    cluster.wait_ready(cluster.living())
    verify(cluster, dataset)


@long("src/cluster/", "src/planning/placement/")
def test_a_joined_node_is_rebuilt() -> None:
    cluster = Members(1, groups=2).start()
    dataset, _, third = fill_up(cluster), cluster.join(), cluster.join()
    cluster.wait_healthy()
    history = History(cluster)
    history.excuse(third).kill()
    words = [BINARY, "rebuild", "--data", third.data]
    subprocess.run(words, capture_output=True, check=True, timeout=SETTLE_SECONDS)
    history.add(third.start())
    wait_until(lambda: is_whole(cluster, third), SETTLE_SECONDS, "it votes again")
    check_eq(third.status()["node"], 3, "its number")
    founder = history.excuse(cluster.nodes[0])
    founder.kill()
    history.go_on()
    history.add(founder.start())  # with the same words as when it was alone
    cluster.wait_healthy()
    history.finish()
    verify(cluster, dataset)


def test_removed_nodes_stay_out() -> None:
    """One is removed while it runs, and one while it is down. An emptied directory joins anew."""
    cluster = Members(5).start()
    first, *_, running, down = cluster.nodes
    dataset = fill_up(cluster)
    down.kill()
    cluster.remove(down)
    cluster.remove(running)
    running.check_refuses(REMOVED)
    down.check_refuses(REMOVED, HALTED)
    shown = [(row["state"], row["connected"], row["replicas"]) for row in first.verb_json("nodes")]
    check_eq(shown, [("member", True, 2)] * 3 + [("gone", False, 0)] * 2, "nodes")
    check_says(first.verb("drain", down.number, "--undo", status=1), "cannot be undone")
    first.verb("remove", down.number)
    shutil.rmtree(down.data)
    again = cluster.guest(first.peer())
    again.data, again.port = down.data, down.port
    check_eq(again.start().status()["node"], 6, "its new number")
    cluster.wait_healthy()
    verify(cluster, dataset)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
