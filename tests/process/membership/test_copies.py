#!/usr/bin/env python3
"""Directories are restored, cloned and emptied, as an operator of virtual machines would do it."""

import os
import shutil
import signal
import subprocess
import time

import helpers  # noqa: F401
from cluster import Cluster, Node, as_dict
from lib import (
    BINARY,
    ReplyError,
    Server,
    check,
    check_eq,
    run,
    temp_dir,
    wait_until,
)

WAIT_SECONDS = 30
WATCHDOG_SECONDS = 400
HALTED = 70
REFUSED = 1
LINEAGE = 9  # the first level that recognises copies
YOUNG_SECONDS = 10  # So long after its first start, any member's call stops a cluster of one.
OUTDATED = "gone back in time"
PATIENT = ["--request-timeout", str(WAIT_SECONDS * 1000)]


def ask(node: Server, *words: object) -> object:
    with node.client() as client:
        return client.call(*words)


def status(node: Server) -> dict:
    try:
        reply = ask(node, "DOUGONG", "STATUS")
        return as_dict(reply) if isinstance(reply, list) else {}
    except (OSError, EOFError):
        return {}


def wait_healthy(nodes: list) -> None:
    def is_well(node: Server) -> bool:
        facts = status(node)
        return facts.get("healthy") == 1 and facts["level"] >= LINEAGE

    for node in nodes:
        wait_until(lambda: is_well(node), WAIT_SECONDS, f"port {node.port} is healthy")


def wait_connected(node: Node, other: Node) -> None:
    def is_connected() -> bool:
        return node.cluster.rows(node, "NODES")[other.number - 1]["connected"] == 1

    wait_until(is_connected, WAIT_SECONDS, f"node {node.number} reaches node {other.number}")


def start(count: int = 3, groups: int = 1) -> Cluster:
    cluster = Cluster(count, groups, PATIENT).start()
    wait_healthy(cluster.nodes)
    return cluster


def log_of(node: Server) -> str:
    with open(node.output) as log:
        return log.read()


def copy_of(node: Server) -> str:
    """A node that runs stands still meanwhile, as for the snapshot of a disk."""
    copy = temp_dir() + "/copy"
    is_running = node.is_running()
    if is_running:
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
    subprocess.run(["cp", "-a", "--sparse=always", node.data, copy], check=True)
    if is_running:
        node.process.send_signal(signal.SIGCONT)
    return copy


def cold_copy_of(cluster: Cluster, node: Node) -> str:
    node.stop()
    copy = copy_of(node)
    node.start()
    wait_healthy(cluster.nodes)
    return copy


def restore(node: Server, copy: str) -> None:
    node.kill()
    shutil.rmtree(node.data)
    subprocess.run(["cp", "-a", "--sparse=always", copy, node.data], check=True)


def write(node: Server, prefix: str) -> list[str]:
    keys = [f"{prefix}:{i}" for i in range(20)]
    for key in keys:
        check_eq(ask(node, "SET", key, "x"), "OK", f"SET {key}")
    return keys


def check_keys(nodes: list, keys: list[str]) -> None:
    for node in nodes:
        check_eq(ask(node, "MGET", *keys), [b"x"] * len(keys), f"the keys at port {node.port}")


def check_ends(node: Server, code: int, *texts: str) -> None:
    node.spawn()
    check_eq(node.wait(WAIT_SECONDS), code, f"the exit status after: {node.said()}")
    last = log_of(node).splitlines()[-1]
    check(all(text in last for text in texts), f"the last line is: {last}")


def rebuild(node: Server, *options: str) -> None:
    done = subprocess.run([BINARY, "rebuild", "--data", node.data, *options], capture_output=True)
    check_eq(done.returncode, 0, f"rebuild says {done.stderr!r}")


def wait_voting(node: Server) -> None:
    def votes() -> bool:
        lines = ask(node, "INFO").decode().split()
        facts = dict(line.split(":", 1) for line in lines if ":" in line)
        return facts["groups_voting"] == facts["groups_here"]

    wait_until(votes, WAIT_SECONDS, "the rebuilt node votes")


def check_spares_another(cluster: Cluster, node: Node, keys: list[str]) -> None:
    """The node is of use again: it makes a majority with one other."""
    node.start()
    wait_voting(node)
    wait_healthy(cluster.nodes)
    other, last = [n for n in cluster.nodes if n is not node]
    other.stop()
    keys = keys + write(node, "after")
    check_keys([node, last], keys)


def clone(copy: str, *seeds: Server) -> Server:
    joins = [word for seed in seeds for word in ("--join", f"127.0.0.1:{seed.port + 10000}")]
    return Server(data=copy, node_options=joins)


def test_a_restored_node_halts_and_is_rebuilt() -> None:
    cluster = start(groups=16)
    node = cluster.nodes[2]
    copy = cold_copy_of(cluster, node)
    keys = write(node, "before")
    restore(node, copy)
    check_ends(node, HALTED, OUTDATED, f"dougong rebuild --data {node.data}")
    check_ends(node, REFUSED, OUTDATED)
    check(any(OUTDATED in log_of(n) for n in cluster.nodes[:2]), "no other node says why")
    check_eq(status(cluster.nodes[0])["healthy"], 0, "healthy without the node")
    rebuild(node)
    check_spares_another(cluster, node, keys)


def test_a_copy_from_before_a_rebuild_is_rebuilt_at_once() -> None:
    """The copy has a lower start number than the groups know, and then a lower replica epoch."""
    cluster = start()
    node = cluster.nodes[0]
    copy = cold_copy_of(cluster, node)
    keys = write(node, "before")
    restore(node, copy)
    rebuild(node)
    node.start()
    wait_voting(node)
    keys += write(node, "between")
    restore(node, copy)
    check_ends(node, HALTED, OUTDATED)
    rebuild(node)
    check_spares_another(cluster, node, keys)


def test_the_only_witness_remembers_after_its_death() -> None:
    """The copy is of a running node, so only the length of its log gives it away."""
    cluster = start()
    ignorant, node, witness = cluster.nodes
    ignorant.stop()
    write(witness, "first")
    copy = copy_of(node)
    keys = write(witness, "second")
    cluster.kill_all()
    restore(node, copy)
    witness.start()
    witness.kill()
    witness.start()
    check_ends(node, HALTED, OUTDATED)
    ignorant.start()
    check_keys([ignorant, witness], keys)


def test_hearsay_does_not_replace_what_a_witness_has_seen() -> None:
    """The copy first meets a node that knows nothing, which then tells of its later start."""
    cluster = start(count=5)
    ignorant, absent, node, witness, _ = cluster.nodes
    ignorant.stop()
    absent.stop()
    copy = copy_of(node)
    node.stop()
    node.start()
    wait_connected(witness, node)
    witness.stop()
    cluster.kill_all()
    restore(node, copy)
    ignorant.start()
    for _ in range(2):
        node.start()
        wait_connected(ignorant, node)
        node.stop()
    witness.start()
    wait_connected(witness, ignorant)
    ignorant.stop()
    check_ends(node, HALTED, OUTDATED)


def test_an_original_halts_when_its_complete_copy_has_taken_over() -> None:
    cluster = start()
    node = cluster.nodes[2]
    node.process.send_signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    successor = clone(temp_dir() + "/copy", cluster.nodes[0])
    shutil.copytree(node.data, successor.data)
    successor.start()
    wait_healthy([*cluster.nodes[:2], successor])
    node.process.send_signal(signal.SIGCONT)
    check_eq(node.wait(WAIT_SECONDS), HALTED, f"the exit status after: {node.said()}")
    check_keys([successor], write(successor, "moved"))


def test_backups_of_different_times_need_a_waiver() -> None:
    cluster = start()
    keys = write(cluster.nodes[0], "before")
    copies = [cold_copy_of(cluster, node) for node in cluster.nodes]
    cluster.kill_all()
    for node, copy in zip(cluster.nodes, copies):
        restore(node, copy)
    cluster.nodes[2].start()
    for node in cluster.nodes[:2]:
        check_ends(node, HALTED, OUTDATED)
    rebuild(cluster.nodes[1], "--keep-data")
    cluster.nodes[1].start()
    rebuild(cluster.nodes[0])
    check_spares_another(cluster, cluster.nodes[0], keys)


def test_a_twin_is_refused() -> None:
    cluster = start()
    node = cluster.nodes[2]
    check_eq(ask(node, "SET", "job", "alice", "NX"), "OK", "the first SET NX")
    for copy in (cold_copy_of(cluster, node), copy_of(node)):
        twin = clone(copy, cluster.nodes[0])
        check_ends(twin, HALTED, "is a twin", "--join")
        check_ends(twin, REFUSED, "is a twin")
    check_eq(log_of(node).count("twin refused"), 2, "the lines of the original")
    check_eq(ask(node, "SET", "job", "bob", "NX"), None, "the second SET NX")
    wait_healthy(cluster.nodes)


def test_a_backup_beside_the_live_cluster_does_no_harm() -> None:
    cluster = start()
    cluster.stop_all()
    clones = [clone(copy_of(node)) for node in cluster.nodes]
    cluster.start()
    wait_healthy(cluster.nodes)
    keys = write(cluster.nodes[0], "live")
    for copy in clones:
        copy.node_options = clone(copy.data, *clones).node_options
        copy.spawn()
    for copy in clones:
        check_eq(copy.wait(WAIT_SECONDS), HALTED, f"the exit status after: {copy.said()}")
    wait_healthy(cluster.nodes)
    check_keys(cluster.nodes, keys)


def grown_cluster() -> list[Server]:
    first = Server().start()
    nodes = [first] + [clone(temp_dir(), first).start() for _ in range(2)]

    def has_three_voters() -> bool:
        return all(as_dict(row)["voters"] == 3 for row in ask(nodes[1], "DOUGONG", "GROUPS"))

    wait_healthy(nodes)
    wait_until(has_three_voters, WAIT_SECONDS, "three voters")
    return nodes


def test_an_emptied_member_does_not_serve_alone() -> None:
    """A node that has joined may be started without --join, so it can found a cluster too."""
    nodes = grown_cluster()
    for node in nodes[:2]:
        node.kill()
        kept = node.data
        node.data, node.node_options = temp_dir(), []
        check_ends(node, HALTED, "a cluster has a member at its address", "--join")
        check_ends(node, REFUSED, "a cluster has a member at its address")
        node.data = kept
        node.start()
        wait_healthy(nodes)


def test_a_stale_member_stops_no_other_cluster() -> None:
    first, stale, last = grown_cluster()
    for node in (first, stale, last):
        node.kill()
    first.data = temp_dir()
    first.start()
    keys = write(first, "unrelated")
    time.sleep(YOUNG_SECONDS)
    stale.start()
    wait_until(lambda: "another cluster" in log_of(first), WAIT_SECONDS, "the call is refused")
    check(not isinstance(ask(first, "SET", "still", "x"), ReplyError), "the cluster takes writes")
    check_keys([first], keys)


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
