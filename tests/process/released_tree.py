"""A tree of znodes that one build writes, and another must find unchanged and in working order.

As in released_state.py, a tag keeps several such trees apart.
"""

import contextlib
import hashlib
from types import SimpleNamespace
from typing import Any

import zk
from cluster import Node
from lib import Server, check, check_eq, free_port, wait_until

SECRET = "app:secret"
SESSION_SECONDS = 60
SESSION_MS = 3_600_000  # A restart gives a session its full time again.
TTL_MS = (1 << 40) - 1  # the longest, which is 34 years
WIDTH = 300  # The names of so many children have pages.

Tree = dict[str, Any]  # what the writer was told, as JSON can hold it


def with_zookeeper(node: Server) -> Server:
    """From its next start, the node also listens on its `zk_port`."""
    node.zk_port = free_port()
    words = ["--listen-zookeeper", f"127.0.0.1:{node.zk_port}"]
    words += ["--zookeeper-max-session-timeout", f"{SESSION_MS}ms"]
    if isinstance(node, Node):
        node.more += words
    else:
        node.node_options = [*node.node_options, *words]
    return node


def connect(node: Server, resume: Any = None) -> zk.Client:
    clients: list[zk.Client] = []

    def opens() -> bool:
        with contextlib.suppress(EOFError, ConnectionError):
            clients.append(zk.Client(node.zk_port, SESSION_MS, resume))
        return bool(clients)

    wait_until(opens, SESSION_SECONDS, "a session")
    return clients[0]


def digests(client: zk.Client, top: str) -> dict[str, str]:
    """One for the data, ACLs and Stats of each child of `top` with all below it."""
    found = {}
    for name in client.ok(zk.children(top)):
        znodes = sorted(zk.tree_of(client, f"{top}/{name}").items())
        found[name] = hashlib.sha256(repr(znodes).encode()).hexdigest()[:16]
    return found


def write_tree(node: Server, tag: str) -> Tree:
    """Its session stays open."""
    top = f"/{tag}"
    requests = [
        zk.create(top),
        zk.create(f"{top}/null", None),
        zk.create(f"{top}/größe", b"x" * 70_000),
        zk.create(f"{top}/private", b"old"),
        zk.multi(zk.create(f"{top}/private/below"), zk.set_data(f"{top}/private", b"new")),
        zk.set_acl(f"{top}/private", [(zk.ALL, "digest", zk.digest(SECRET))]),
        zk.create(f"{top}/queue"),
        *[zk.create(f"{top}/queue/item-", b"%d" % i, zk.SEQUENTIAL) for i in range(WIDTH)],
        zk.delete(f"{top}/queue/item-0000000007"),
        zk.create(f"{top}/container", mode=zk.CONTAINER),
        zk.create(f"{top}/container/child"),
        zk.create(f"{top}/ttl", mode=zk.TTL, ttl=TTL_MS),
        zk.create(f"{top}/ephemeral", mode=zk.EPHEMERAL),
    ]
    with connect(node) as client:
        client.ok(zk.auth(SECRET))
        check_eq({reply.error for reply in client.pipeline(requests)}, {0}, "errors")
        session = {"session": client.session, "password": client.password.hex()}
        return {"top": top, "znodes": digests(client, top), "zxid": client.zxid, **session}


def check_tree(node: Server, tree: Tree, is_restored: bool = False) -> None:
    """It can be repeated. A restore ends the sessions, and with them the ephemerals."""
    top, wanted = tree["top"], dict(tree["znodes"])
    old = SimpleNamespace(**{**tree, "password": bytes.fromhex(tree["password"])})
    if is_restored:
        del wanted["ephemeral"]
    with connect(node, None if is_restored else old) as client:
        check(is_restored or client.session == old.session, "the session has ended")
        check_eq(client.call(zk.get(f"{top}/private")).error, zk.NO_AUTH, "without a login")
        client.ok(zk.auth(SECRET))
        check_eq(digests(client, top), wanted, f"the znodes of {top}")
        path, stat = client.ok(zk.create(f"{top}/new-", mode=zk.SEQUENTIAL, opcode=15))
        check(int(path[-10:]) >= len(tree["znodes"]), f"{path} repeats a number")
        check(stat.czxid > old.zxid, "a zxid has gone back")
        client.ok(zk.delete(path))
