#!/usr/bin/env python3
"""Long streams and long pending lists: the turns of the loop, sweeping, and the limits."""

import helpers  # noqa: F401
from cluster import Cluster
from lib import Client, check, check_eq, long, run, wait_until
from load import info
from timed_cluster import ELEMENTS, WAIT_SECONDS, TimedCluster, check_cost

BATCH = 10_000
DELIVERIES_MAX = 131_072
STREAMS_MAX = 16_384
ENTRY_BYTES_MAX = 64 << 20
CHANGE_BYTES_MAX = 48 * 1024
WATCHDOG_SECONDS = 280
ADD_AND_COUNT = "redis.call('XADD', KEYS[1], '*', 'f', 'v') return redis.call('INCR', KEYS[2])"


def fill(client: Client, key: str, count: int) -> None:
    for first in range(0, count, BATCH):
        client.send(client.encode("XADD", key, "1-*", "f", "v") * BATCH)
        ids = [client.read() for _ in range(BATCH)]
        check_eq(ids[-1], b"1-%d" % (first + BATCH - 1), "XADD")
    check_eq(client.call("XGROUP", "CREATE", key, "g", 0), "OK", "XGROUP CREATE")


def deliver(client: Client, key: str, consumer: str) -> int:
    reply = client.call("XREADGROUP", "GROUP", "g", consumer, "STREAMS", key, ">")
    return len(reply[0][1]) if reply else 0


@long("src/model/keyspace/", "src/command/stream/")
def test_a_million_pending() -> None:
    cluster = TimedCluster().start()
    with cluster.leader().client(WAIT_SECONDS) as c:
        fill(c, "key", ELEMENTS)
        with cluster.in_short_turns("XREADGROUP"):
            check_eq(deliver(c, "key", "ann"), DELIVERIES_MAX, "entries without COUNT")
            while deliver(c, "key", "bob"):
                pass
        with cluster.in_short_turns("XPENDING, XINFO and XAUTOCLAIM"):
            check_eq(c.call("XPENDING", "key", "g")[0], ELEMENTS, "pending entries")
            check_eq(c.call("XPENDING", "key", "g", "IDLE", 10**9, "-", "+", 1), [], "idle ones")
            check_eq(c.call("XINFO", "GROUPS", "key")[0][5], ELEMENTS, "XINFO")
            reply = c.call("XAUTOCLAIM", "key", "g", "eve", 0, "-", "COUNT", ELEMENTS, "JUSTID")
            check_eq(reply[0], b"1-%d" % DELIVERIES_MAX, "the cursor")
        acks = [("XACK", "key", "g", f"1-{n}") for n in range(DELIVERIES_MAX, ELEMENTS, 5000)]
        check(all(check_cost(cluster, acks, "row_bytes_written", CHANGE_BYTES_MAX)), "XACK")
        with cluster.in_short_turns("DELCONSUMER"):
            check_eq(c.call("XGROUP", "DELCONSUMER", "key", "g", "eve"), DELIVERIES_MAX, "eve's")
            left = ELEMENTS - DELIVERIES_MAX - len(acks)
            check_eq(c.call("XPENDING", "key", "g")[0], left, "pending entries")
        with cluster.in_short_turns("XTRIM and DESTROY"):
            check_eq(c.call("XTRIM", "key", "MAXLEN", 1), ELEMENTS - 1, "XTRIM")
            check_eq(c.call("XGROUP", "DESTROY", "key", "g"), 1, "DESTROY")
    check_eq(cluster.counts("pages"), [0, 0, 0], "pages")


def test_a_sweep_yields_and_outlasts_a_kill() -> None:
    """Scripts compare the versions that a sweep raises, at a leader and at a gateway."""
    cluster = Cluster(count=1, groups=2).start()
    node, key, far = cluster.nodes[0], f"{{{cluster.keys[1]}}}", f"{{{cluster.keys[2]}}}"
    with node.client(WAIT_SECONDS) as c:
        fill(c, key, 2 * BATCH)
        check_eq(deliver(c, key, "ann"), 2 * BATCH, "XREADGROUP")
        check_eq(c.call("XGROUP", "DELCONSUMER", key, "g", "ann"), 2 * BATCH, "DELCONSUMER")
        for count in range(1, 6):
            for counter in (f"{key}near", far):
                check_eq(c.call("EVAL", ADD_AND_COUNT, 2, key, counter), count, "EVAL")
        c.pipeline([("XTRIM", key, "MAXLEN", 10), ("RENAME", key, far)])
    node.kill()
    cluster.start()
    with node.client(WAIT_SECONDS) as c:
        check_eq(len(c.call("XRANGE", far, "-", "+")), 10, "entries")
    names = ("chores", "pages", "pages_to_remove")
    wait_until(lambda: not any(map(info(node).get, names)), WAIT_SECONDS, "the sweep")


@long("src/command/stream/")
def test_limits() -> None:
    with Cluster(count=1, groups=1).start().nodes[0].client(WAIT_SECONDS) as c:
        value = b"v" * (ENTRY_BYTES_MAX - 40)
        reply = c.call("XADD", "s", 1, "f", value + b"v")
        check_eq(reply, "ERR Elements are too large to be stored", "XADD")
        check_eq([c.call("XADD", "s", n, "f", value) for n in (1, 2)], [b"1-0", b"2-0"], "XADD")
        c.call("XGROUP", "CREATE", "s", "g", 0)
        check_eq([deliver(c, "s", "ann") for _ in range(3)], [1, 1, 0], "entries that fit a reply")
        check_eq(c.call("XAUTOCLAIM", "s", "g", "bob", 0, "-")[0], b"2-0", "the cursor")
        check(c.call("XRANGE", "s", "-", "+").startswith("ERR the reply would be"), "XRANGE")
        too_many = f"ERR more than {STREAMS_MAX} streams in one command"
        for count, wanted in ((STREAMS_MAX, None), (STREAMS_MAX + 1, too_many)):
            check_eq(c.call("XREAD", "STREAMS", *range(count), *[0] * count), wanted, "XREAD")


if __name__ == "__main__":
    run(
        [test_a_million_pending, test_a_sweep_yields_and_outlasts_a_kill, test_limits],
        WATCHDOG_SECONDS,
    )
