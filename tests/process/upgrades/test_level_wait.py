#!/usr/bin/env python3
"""Commands of the newest level work from the moment that a node takes connections."""

import subprocess
import time

import helpers  # noqa: F401
from cluster import Cluster
from lib import START_SECONDS, Client, Server, check, check_eq, run, wait_until
from load import info
from members import Members

PATIENT = ["--request-timeout", "15000"]
TIMEOUT_MS = 300
WATCHDOG_SECONDS = 120


def push_at_once(node: Server) -> Client:
    """Starts the node, and sends LPUSH on the first connection that it takes."""
    node.spawn()
    end = time.monotonic() + START_SECONDS
    while True:
        try:
            client = node.client()
            client.send(client.encode("LPUSH", "list", "x"))
            return client
        except ConnectionRefusedError:
            check(time.monotonic() < end, f"it takes no connection: {node.said()}")
            time.sleep(0.001)


def reply_of(client: Client) -> object:
    with client:
        return client.read()


def test_one_node() -> None:
    node = Server(node_options=PATIENT)
    for length in (1, 2):
        check_eq(reply_of(push_at_once(node)), length, "LPUSH")
        node.kill()


def test_new_restarted_and_rebuilt_nodes() -> None:
    cluster = Cluster(groups=1, more=PATIENT)
    for lengths in ({1, 2, 3}, {4, 5, 6}):
        cluster.stop_all()
        clients = [push_at_once(node) for node in cluster.nodes]
        check_eq({reply_of(client) for client in clients}, lengths, "LPUSH")
    node = cluster.nodes[2]
    check_eq(node.stop(), 0, "exit status")
    words = [node.binary, "rebuild", "--data", node.data]
    subprocess.run(words, capture_output=True, check=True, timeout=START_SECONDS)
    check_eq(reply_of(push_at_once(node)), 7, "LPUSH on a rebuilt node")


def test_node_without_replicas_while_another_is_away() -> None:
    cluster = Members(5, more=PATIENT).start()
    away, empty = cluster.nodes[4], cluster.join()
    check_eq(info(empty)["groups_here"], 0, "replicas")
    check_eq([away.stop(), empty.stop()], [0, 0], "exit status")
    check_eq(reply_of(push_at_once(empty)), 1, "LPUSH")


def test_the_wait_ends() -> None:
    """A pipeline waits once, not once for each command, and what was refused never runs."""
    cluster = Cluster(groups=1, more=["--request-timeout", str(TIMEOUT_MS)])
    first, *others = cluster.nodes
    with first.start().client() as client:
        for _ in range(2):
            started = time.monotonic()
            for reply in client.pipeline([("LPUSH", "list", "x")] * 500):
                check(str(reply).startswith("CLUSTERDOWN not all nodes"), f"LPUSH: {reply}")
            waited_ms = (time.monotonic() - started) * 1000
            check(TIMEOUT_MS / 2 < waited_ms < TIMEOUT_MS * 50, f"it waited {waited_ms} ms")
        for node in others:
            node.spawn()
        wait_until(lambda: client.call("LLEN", "list") == 0, START_SECONDS, "an empty list")


def test_kill_and_stop_while_waiting() -> None:
    node = Cluster(groups=1, more=PATIENT).nodes[0]
    with push_at_once(node), node.client() as other:
        wait_until(lambda: info(node)["blocked_clients"] == 1, START_SECONDS, "LPUSH waits")
        check(other.call("CLIENT", "KILL", "TYPE", "normal") >= 1, "CLIENT KILL")
        other.send(other.encode("LPUSH", "list", "x"))
        wait_until(lambda: info(node)["blocked_clients"] == 1, START_SECONDS, "the other waits")
        check_eq(node.stop(), 0, "exit status")


if __name__ == "__main__":
    run(
        [
            test_one_node,
            test_new_restarted_and_rebuilt_nodes,
            test_node_without_replicas_while_another_is_away,
            test_the_wait_ends,
            test_kill_and_stop_while_waiting,
        ],
        WATCHDOG_SECONDS,
    )
