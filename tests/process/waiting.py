"""Helpers for tests whose clients block."""

import select
from collections.abc import Sequence

from cluster import Cluster, Node, group_of
from lib import Client, ReplyError, Server, check, shorten, wait_until

WAIT_SECONDS = 60
PATIENT = ["--request-timeout", str(WAIT_SECONDS * 1000)]


def call(node: Server, *words: object):
    with node.client(WAIT_SECONDS) as client:
        return client.call(*words)


def check_error(reply: object, start: str, what: str) -> None:
    is_right = isinstance(reply, ReplyError) and reply.startswith(start)
    check(is_right, f"{what}: got {shorten(reply)}, wanted {start}")


def info(node: Server, name: str) -> int:
    return int(call(node, "INFO").decode().partition(f"\n{name}:")[2].split()[0])


def wait_for_blocked(node: Server, count: int) -> None:
    wait_until(lambda: info(node, "blocked_clients") == count, WAIT_SECONDS, f"{count} wait")


def block(node: Server, *words: object, behind: bytes = b"") -> Client:
    before, client = info(node, "blocked_clients"), node.client(WAIT_SECONDS)
    client.send(client.encode(*words) + behind)
    wait_for_blocked(node, before + 1)
    return client


def wait_for_tickets(node: Node) -> None:
    """A pop of a string is refused only after its notice, which follows the earlier tickets."""
    for key in node.cluster.keys.values():
        check_error(call(node, "BLPOP", key, 0), "WRONGTYPE", "a pop of a string")


def line_up(nodes: Sequence[Node], *words: object) -> list[Client]:
    waiters = []
    for node in nodes:
        waiters.append(block(node, *words))
        wait_for_tickets(node)
    return waiters


def answered(clients: Sequence[Client], seconds: float = WAIT_SECONDS) -> list[Client]:
    ready = select.select([client.socket for client in clients], [], [], seconds)[0]
    return [client for client in clients if client.socket in ready]


def leader_of(cluster: Cluster, key: str) -> Node:
    group, found = group_of(key, cluster.groups), {}
    wait_until(lambda: found.update(cluster.leaders()) or group in found, WAIT_SECONDS, "a leader")
    return cluster.nodes[found[group] - 1]


def others(cluster: Cluster, node: Node) -> list[Node]:
    return [other for other in cluster.nodes if other is not node]
