#!/usr/bin/env python3
"""Locks, znodes, watches, waits, subscriptions and tracked keys, each beyond its share."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
import zk
from cluster import Node
from containers import MIB, check_refused, contained
from heavy import SECONDS, call, figure
from lib import Client, ReplyError, allow_files, check, check_eq, free_port, run, wait_until

SHARE = 16 * MIB
# Long names fill a share with few commands.
NAME = "n" * 4000


@contextmanager
def within(node: Node, mib: int) -> Iterator[None]:
    """The caches take their part of this too."""
    before = node.memory_bytes()
    yield
    grown = (node.memory_bytes("VmHWM") - before) // MIB
    check(grown <= mib, f"the node has grown by {grown} MiB")


@contextmanager
def small_node(mib: int, groups: int = 1) -> Iterator[Any]:
    port = free_port()
    with contained([256], groups, ["--listen-zookeeper", f"127.0.0.1:{port}"]) as cluster:
        node: Any = cluster.nodes[0]
        node.zk_port = port
        wait_until(lambda: zk.serves(port), SECONDS, "the port of ZooKeeper")
        with within(node, mib):
            yield node


def count_until_refused(attempt: Callable[[int], object], most: int) -> int:
    for n in range(most + 1):
        if isinstance(reply := attempt(n), ReplyError):
            check_refused(reply)
            return n
    raise AssertionError(f"more than {most} were accepted")


def opens_session(node: Any) -> bool:
    with suppress(EOFError, ConnectionError):
        zk.Client(node.zk_port).drop()
        return True
    return False


def test_the_locks_of_all_groups_have_one_share() -> None:
    with small_node(80, groups=4) as node, node.client(SECONDS) as client:
        owner = client.call("SESSION.OPEN", "TTL", 600_000)

        def acquire(n: int) -> object:
            return client.call("LOCK.ACQUIREALL", 2, f"{n}:a{NAME}", f"{n}:b{NAME}", owner)

        most = SHARE // (2 * 2 * len(NAME))
        check(count_until_refused(acquire, most) > most * 3 // 4, "the share is not used")
        count_until_refused(lambda _: client.call("SESSION.OPEN", "TTL", 600_000), 4000)
        wait_until(lambda: not opens_session(node), SECONDS, "a refused session of ZooKeeper")
        reason = "no room for more sessions with the memory"
        wait_until(lambda: reason in Path(node.output).read_text(), SECONDS, "the log")

        client.close()
        node.kill()
        node.start()
        for command in (("SESSION.KEEPALIVE", owner), ("LOCK.ACQUIRE", f"0:a{NAME}", owner)):
            check(not isinstance(call(node, *command), ReplyError), f"{command[0]} is refused")
        check_refused(call(node, "LOCK.ACQUIRE", "new", "me", "DATA", bytes(65536)))
        call(node, "SESSION.CLOSE", owner)
        check(isinstance(call(node, "LOCK.ACQUIRE", "new", "me"), list), "no lock after the close")
        wait_until(lambda: opens_session(node), SECONDS, "a session of ZooKeeper")


def test_a_small_node_limits_the_subscriptions_and_waits_of_others() -> None:
    with contained([1024, 256], 1) as cluster, ExitStack() as stack:
        large, small = cluster.nodes
        wait_until(lambda: figure(large, "element_bytes_max") == 2 * MIB, SECONDS, "the limit")
        first, second, waiter, other = (
            stack.enter_context(node.client(SECONDS)) for node in (large, small, large, large)
        )
        with within(small, 32):
            most = SHARE // (15 * len(NAME))
            count = count_until_refused(lambda n: first.call("SSUBSCRIBE", f"{n}{NAME * 15}"), most)
            last = f"{count - 1}{NAME * 15}"
            wait_until(lambda: call(small, "PUBSUB", "SHARDNUMSUB", last)[1], SECONDS, "all names")
            check_refused(second.call("SUBSCRIBE", NAME * 16))
            count_until_refused(lambda n: second.call("PSUBSCRIBE", f"{n:0200}"), 200)
            first.close()
            wait_until(lambda: isinstance(second.call("SUBSCRIBE", last), list), SECONDS, "room")

        with within(small, 48):
            keys = [f"{n}{NAME}" for n in range(1200)]
            waiter.send(waiter.encode("BLPOP", *keys, 0))
            wait_until(lambda: figure(large, "blocked_clients") == 1, SECONDS, "the waiter")
            check_refused(other.call("BLPOP", *keys[:200], 0))
            call(small, "RPUSH", keys[-1], "job")
            check_eq(waiter.read()[1], b"job", "the element")
            check_eq(other.call("BLPOP", *keys[:200], 0.01), None, "a wait after that")


def tracking(stack: ExitStack, node: Node, *options: object) -> tuple[Client, object]:
    client = stack.enter_context(node.client(SECONDS))
    return client, client.call("CLIENT", "TRACKING", "ON", *options)


def test_tracked_keys_give_way_and_prefixes_are_refused() -> None:
    with small_node(80) as node, ExitStack() as stack:
        reader, _ = tracking(stack, node)
        for n in range(30):
            reader.call("MGET", *(f"{n}:{k}{NAME}" for k in range(100)))
        wait_until(lambda: figure(node, "tracking_total_keys") > 1500, SECONDS, "tracked keys")
        check(figure(node, "tracking_total_keys") < SHARE // 2 // len(NAME), "too many keys")
        prefixes: Sequence[str] = [w for k in range(256) for w in ("PREFIX", f"{k:01024}")]
        count_until_refused(lambda _: tracking(stack, node, "BCAST", *prefixes)[1], 16)
        stack.close()
        wait_until(lambda: tracking(stack, node, "BCAST", *prefixes)[1] == "OK", SECONDS, "room")


def test_a_long_key_is_not_copied_for_each_tracking_client() -> None:
    allow_files(4096)
    with small_node(48) as node, ExitStack() as stack:
        for _ in range(1500):
            client = stack.enter_context(node.client(SECONDS))
            client.send(b"HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n")
        wait_until(lambda: figure(node, "tracking_clients") == 1500, SECONDS, "all clients")
        call(node, "SET", NAME * 16, 1)
        heard = b""
        while b"invalidate\r\n_\r\n" not in heard:
            heard += (more := client.socket.recv(1 << 16))
            check(more and NAME.encode() not in heard, "the last client has got no null")


def test_watches_count_as_buffers_of_their_clients() -> None:
    with small_node(112) as node, ExitStack() as stack:
        for _ in range(6):
            with suppress(EOFError, ConnectionError):
                client = stack.enter_context(node.client(SECONDS))
                client.call("WATCH", *(f"{k}{NAME * 15}" for k in range(130)))
        wait_until(lambda: figure(node, "evicted_clients") > 0, SECONDS, "an eviction")
        stack.close()
        watcher, count = zk.Client(node.zk_port), 0
        with suppress(EOFError, ConnectionError):
            for count in range(100):
                watcher.ok(zk.set_watches(0, exist=[f"/{count}:{k}{NAME}" for k in range(100)]))
        check(30 < count < 60, f"the watcher was closed after {count} hundred paths")
        zk.Client(node.zk_port).ok(zk.add_watch("/"))


def test_requests_for_znodes_have_budgets() -> None:
    with small_node(112) as node:
        client = zk.Client(node.zk_port)
        client.ok(zk.create("/large", bytes(1_000_000)))
        check_eq(len(client.ok(zk.multi_read(*[zk.get("/large")] * 9))), 9, "the parts")
        reply = client.call(zk.multi_read(*[zk.get("/large")] * 10))
        check_eq(reply.error, zk.MARSHALLING_ERROR, "a multiRead beyond the limit")

        paths = [f"/{n}" for n in range(1500)]
        client.pipeline([zk.create(path, bytes(15_000)) for path in paths])
        results = client.ok(zk.multi(*(zk.set_data(path, b"") for path in paths)))
        check(zk.BAD_ARGUMENTS in [value for _, value in results], "no part was refused")
        check_eq(len(client.ok(zk.get("/0"))[0]), 15_000, "the data after the refusal")
        client.ok(zk.multi(*map(zk.delete, paths)))
        check_eq(client.call(zk.exists("/0")).error, zk.NO_NODE, "a deleted znode")


def test_a_session_with_long_ephemerals_ends_in_small_steps() -> None:
    with small_node(128) as node:
        owner = zk.Client(node.zk_port)
        for n in range(25):
            paths = [f"/{n}:{k}{NAME}" for k in range(200)]
            owner.ok(zk.multi(*(zk.create(path, mode=zk.EPHEMERAL) for path in paths)))
        owner.close()
        client = zk.Client(node.zk_port)
        wait_until(lambda: client.ok(zk.descendants("/")) < 10, SECONDS, "the end of all")


if __name__ == "__main__":
    run(
        [
            test_the_locks_of_all_groups_have_one_share,
            test_a_small_node_limits_the_subscriptions_and_waits_of_others,
            test_tracked_keys_give_way_and_prefixes_are_refused,
            test_a_long_key_is_not_copied_for_each_tracking_client,
            test_watches_count_as_buffers_of_their_clients,
            test_requests_for_znodes_have_budgets,
            test_a_session_with_long_ephemerals_ends_in_small_steps,
        ],
        900,
    )
