#!/usr/bin/env python3
"""TLS between nodes: switching a running cluster, joining, and certificates for the wrong host."""

import socket
import struct
import time
from pathlib import Path

import helpers  # noqa: F401
from certificates import HOST, TlsNode, await_line, client_files, log_of, must, node_files, path
from cluster import Cluster, Node
from lib import BINARY, PEER_DISTANCE, Server, check, check_eq, long, run, wait_until

WATCHDOG_SECONDS = 200
REQUIRED = ["--tls-cluster", "yes"]
TCP_ESTABLISHED = "01"


def links(cluster: Cluster) -> set[str]:
    """The connections to the peer ports, each by the address that it comes from."""
    host = "%08X" % struct.unpack("=I", socket.inet_aton(HOST))
    ports = {f"{host}:{node.port + PEER_DISTANCE:04X}" for node in cluster.nodes}
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {row[2] for row in rows if row[1] in ports and row[3] == TCP_ESTABLISHED}


def await_all_connected(cluster: Cluster) -> None:
    def is_connected() -> bool:
        rows = [row for node in cluster.nodes for row in cluster.rows(node, "NODES")]
        return all(row["connected"] == 1 for row in rows)

    wait_until(is_connected, 20, "all nodes are connected")


def change(node: Node, *words: str) -> str:
    with node.client() as client:
        return str(client.call("CONFIG", "SET", *words))


def test_a_cluster_switches_node_by_node() -> None:
    cluster = Cluster(groups=1).start()
    for node in cluster.nodes:
        check_eq(node.stop(), 0, "exit status")
        cluster.wait_ready(cluster.living())
        node.more = ["--tls-cluster", "optional", *node_files()]
        node.start()
        await_all_connected(cluster)
    before = links(cluster)
    for node in cluster.nodes:
        check_eq(change(node, "tls-cluster", "yes"), "OK", "CONFIG SET")
        check(cluster.takes_writes(node), f"node {node.number} takes no writes")
    check("only a restart" in change(cluster.nodes[0], "tls-cluster", "no"), "it can be weakened")
    check_eq(len(before), 3, "connections")
    last = cluster.nodes[2]
    last.stop()
    last.more = []
    last.start()
    await_line(last, "it speaks TLS, but tls-cluster is off here")
    await_line(cluster.nodes[0], "tls_refused port=peers to=", "does not answer in TLS")
    check_eq(len(links(cluster) & before), 1, "connections that were encrypted all along")
    check_eq([row["connected"] for row in cluster.rows(last, "NODES")], [0, 0, 1], "a plain node")


def test_a_restart_logs_no_warning() -> None:
    """The first node dials the second again at once, and meets it while it ends."""
    cluster = Cluster(count=2, groups=1, more=[*REQUIRED, *node_files()]).start()
    first, second = cluster.nodes
    for _ in range(2):
        time.sleep(1)  # Only a connection that has lasted is dialled again at once.
        check_eq(second.stop(), 0, "exit status")
        with socket.create_server((HOST, second.port + PEER_DISTANCE)) as ending:
            ending.settimeout(20)
            ending.accept()[0].close()
        second.start()
        await_all_connected(cluster)
    for node in cluster.nodes:
        check("tls_refused" not in log_of(node), f"node {node.number} warns: {log_of(node)}")


def test_a_cluster_switches_without_restarts() -> None:
    cluster = Cluster(count=2, groups=1).start()
    plain = links(cluster)
    files = [word.removeprefix("--") for word in node_files()]
    for words in ([*files, "tls-cluster", "optional"], ["tls-cluster", "yes"]):
        for node in cluster.nodes:
            check_eq(change(node, *words), "OK", "CONFIG SET")
    wait_until(lambda: not links(cluster) & plain, 10, "the plain connection ends")
    cluster.wait_ready()


@long("src/replication/peer/", "src/cluster/members/auto_join.c")
def test_founders_with_and_without_tls_join_by_themselves() -> None:
    cluster = Cluster(groups=1, more=["--auto-join"])
    cluster.nodes[2].more = ["--tls-cluster", "optional", *node_files()]
    cluster.start()


def test_a_founder_for_another_host_is_refused_both_ways() -> None:
    cluster = Cluster(groups=1, more=REQUIRED)
    first, wrong, last = cluster.nodes
    for node in cluster.nodes:
        node.more = node_files("elsewhere" if node is wrong else "node")
    cluster.spawn()
    await_line(wrong, "tls_flawed", "not for the host of")
    await_line(first, "tls_refused port=peers to=", "its certificate is for another host")
    await_line(last, "peer_refused node=2", "the certificate is for another host")
    await_line(wrong, "peer_refused_us node=3", "the certificate is for another host")
    check(all("cluster formed" not in log_of(node) for node in cluster.nodes), "it has formed")
    check_eq(change(wrong, *(word.removeprefix("--") for word in node_files())), "OK", "a new one")
    cluster.wait_ready()


def test_joining_needs_the_certificate_of_a_node() -> None:
    first = TlsNode(more=REQUIRED).start()

    def joiner(port: int, *options: str) -> Server:
        node = Server(node_options=["--join", f"{HOST}:{port}", *options])
        node.spawn()
        return node

    peer_port = first.port + PEER_DISTANCE
    elsewhere = joiner(peer_port, *REQUIRED, *node_files("elsewhere"))
    as_client = [
        "--tls-client-cert-file",
        path("app.crt"),
        "--tls-client-key-file",
        path("app.key"),
    ]
    client = joiner(peer_port, *REQUIRED, *node_files(), *as_client)
    plain = joiner(peer_port)
    await_line(elsewhere, "cannot join: its certificate is not for the host of its --peer")
    await_line(client, "cannot join yet: the certificate names no host")
    await_line(plain, "cannot join yet: TLS is required between nodes")
    await_line(joiner(first.port, *REQUIRED, *node_files()), "joined node=2")
    access = ["--connect", f"{HOST}:{first.tls_port}", *client_files()]
    shown = must(BINARY, "ring", *access)
    check_eq(len(shown.splitlines()), 3, f"the lines of {shown}")
    must(BINARY, "drain", "2", "--undo", *access)


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
