"""Heavy loads. Each must end in success or in clear refusals."""

import random
import re
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from typing import Any

from cluster import Cluster, Node
from containers import MIB
from lib import Client, ReplyError, check, check_eq, wait_until

SECONDS = 240
NOISE = random.Random(1).randbytes(64 * MIB)
REFUSAL = re.compile(
    "--memory-limit|--buffer-memory|MiB of memory|too large|^EXECABORT|"
    "take all the memory|more replies wait"
)
Command = Sequence[object]


def figure(node: Node, name: str) -> int:
    with node.client(SECONDS) as client:
        return int(re.findall(rf"\n{name}:(\d+)", client.call("INFO", "all").decode())[0])


def call(node: Node, *command: object) -> Any:
    with node.client(SECONDS) as client:
        return client.call(*command)


def check_answered(client: Client, count: int, may_fail: bool = True) -> bool:
    """Returns False after a refusal."""
    try:
        for _ in range(count):
            reply = client.read()
            if isinstance(reply, ReplyError):
                check(may_fail and REFUSAL.search(reply), reply)
                return False
    except (ConnectionError, EOFError):
        # An evicted client that is slow to read loses the error with its connection.
        check(may_fail, "a connection has ended")
        return False
    return True


def at_once(
    cluster: Cluster,
    clients: int,
    pipelines: Callable[[int], Iterable[Sequence[Command]]],
    may_fail: bool = True,
) -> None:
    """Spreads the clients over the nodes. Each ends at its first refusal."""
    nodes = cluster.living()

    def work(number: int) -> None:
        with nodes[number % len(nodes)].client(SECONDS) as client:
            for commands in pipelines(number):
                with suppress(ConnectionError):  # The reason is among the replies.
                    client.send(b"".join(client.encode(*command) for command in commands))
                if not check_answered(client, len(commands), may_fail):
                    return

    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(work, range(clients)))
    for node in nodes:
        node.check_memory()


def fill(cluster: Cluster, mib: int, prefix: str = "k") -> None:
    """Writes values that cannot be compressed, which fills the caches too."""

    def pipelines(client: int) -> Iterable[list[Command]]:
        for i in range(client, mib, 4):
            yield [("SET", f"{prefix}:{i}:{k}", piece(i + k * MIB, 1 << 16)) for k in range(16)]

    at_once(cluster, 4, pipelines, may_fail=False)


def piece(offset: int, size: int) -> bytes:
    return NOISE[offset : offset + size]


def values(cluster: Cluster, size: int, writers: int, readers: int) -> None:
    value = NOISE[:size]
    check_eq(call(cluster.nodes[0], "SET", "large:0", value), "OK", "a lone SET")
    check(call(cluster.nodes[1], "GET", "large:0") == value, "the value has changed")
    at_once(cluster, writers, lambda i: [[("SET", f"large:{i}", value)]])
    at_once(cluster, readers, lambda i: [[("GET", f"large:{i // 3 % writers}")]])
    at_once(cluster, 3, lambda _: [[("MGET", *(f"large:{i}" for i in range(writers)))]])


def elements(cluster: Cluster, count: int, readers: int = 0) -> None:
    value = NOISE[: figure(cluster.nodes[0], "element_bytes_max")]
    at_once(cluster, 3, lambda i: ([("HSET", f"h:{k}", "f", value)] for k in range(i, count, 3)))
    at_once(cluster, readers or 2 * count, lambda i: [[("HGET", f"h:{i % count}", "f")]])


def copies(cluster: Cluster) -> None:
    """Short commands that write and read 64 MiB."""
    at_once(cluster, 3, lambda i: [[("SETRANGE", f"{{{i}}}sparse", 64 * MIB - 1, "x")]], False)
    at_once(cluster, 3, lambda i: [[("BITOP", "NOT", f"{{{i}}}dense", f"{{{i}}}sparse")]])
    at_once(cluster, 3, lambda i: [[("GET", f"{{{i}}}sparse")]])
    at_once(cluster, 1, lambda _: [[("GETDEL", "{0}sparse")]])


def transactions(cluster: Cluster, mib: int, keys: int) -> None:
    def multi(prefix: str) -> list[Command]:
        sets = [("SET", f"{prefix}:{k}", piece(k, 1 << 16)) for k in range(16 * mib)]
        return [("MULTI",), *sets, ("EXEC",)]

    at_once(cluster, 3, lambda i: [multi(f"multi:{i}")])
    at_once(cluster, 1, lambda _: [[("MSET", *(k // 2 for k in range(2 * keys)))]])


def scripts(cluster: Cluster) -> None:
    hoard = "local s, t = string.rep('x', 2^20), {} for i = 1, 240 do t[i] = s .. i end"
    write = "local s = string.rep('x', 2^19) for i = 1, 240 do redis.call('RPUSH', KEYS[1], s) end"
    at_once(cluster, 6, lambda i: [[("EVAL", hoard, 0)]])
    at_once(cluster, 3, lambda i: [[("EVAL", write, 1, f"script:{i}")]])


def slow_readers(cluster: Cluster, clients: int, size: int) -> None:
    """They ask for much and read nothing, until each node has evicted some."""
    keys = list(cluster.keys.values())
    at_once(cluster, 1, lambda _: ([("SET", key, NOISE[:size])] for key in keys), may_fail=False)
    before = {node: figure(node, "evicted_clients") for node in cluster.nodes}
    with ExitStack() as stack:
        nodes = cluster.nodes * clients
        for i, client in enumerate([stack.enter_context(node.client(SECONDS)) for node in nodes]):
            client.send(client.encode("GET", keys[i % len(keys)]) * 50)
        for node, count in before.items():
            wait_until(lambda: figure(node, "evicted_clients") > count, SECONDS, "an eviction")


def samples(key: bytes) -> list[Command]:
    """Those of another type than the key's fail alike on all replicas."""
    sizes: list[Command] = [("HSTRLEN", key, "f"), ("LLEN", key), ("SCARD", key), ("XLEN", key)]
    return [("OBJECT", "VERSION", key), ("GETRANGE", key, -16, -1), *sizes]


def check_equal(cluster: Cluster) -> None:
    """Stale reads show each node's own replicas."""
    cluster.wait_ready(seconds=SECONDS)
    keys = call(cluster.nodes[0], "KEYS", "*:*")

    def state(node: Node) -> object:
        with node.client(SECONDS) as client:
            check_eq(client.call("CLIENT", "STALENESS", 60000), "OK", "CLIENT STALENESS")
            return client.pipeline([command for key in keys for command in samples(key)])

    def applied(node: Node) -> object:
        return [row["applied"] for row in cluster.rows(node, "GROUPS") if row["group"] > 0]

    def agree(on: Callable[[Node], object]) -> bool:
        first, *others = map(on, cluster.nodes)
        return all(other == first for other in others)

    wait_until(lambda: agree(applied), SECONDS, "all replicas have caught up")
    check(agree(state), "the replicas differ")


def crash(cluster: Cluster) -> None:
    """Each node must replay its log within its limit, too."""
    print(f"  peaks of {[node.check_memory() for node in cluster.nodes]} MiB before the crash")
    cluster.kill_all()
    cluster.spawn()
    check_equal(cluster)
