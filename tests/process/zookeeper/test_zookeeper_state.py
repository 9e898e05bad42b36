#!/usr/bin/env python3
"""ZooKeeper's tree and its sessions outlast what happens to the keys and to their group."""

import random
import re

import helpers  # noqa: F401
import zk
from lib import ReplyError, check, check_eq, free_port, long, run, wait_until
from members import SETTLE_SECONDS, Members

WATCHDOG_SECONDS = 600


def with_port(node):
    node.zk_port = free_port()
    node.options = [*node.options, "--listen-zookeeper", f"127.0.0.1:{node.zk_port}"]
    return node


def start(count, more=()):
    cluster = Members(count, more=more)
    node = with_port(cluster.nodes[0])
    cluster.start()
    return cluster, node, connect(node)


def connect(node, resume=None):
    wait_until(lambda: zk.serves(node.zk_port), SETTLE_SECONDS, "the port serves")
    return zk.Client(node.zk_port, resume=resume)


def test_flush_eviction_split_and_kill():
    cluster, node, client = start(3)
    client.ok(zk.create("/mine", b"x", zk.EPHEMERAL))
    before = client.ok(zk.get("/mine"))
    check_eq(node.call("FLUSHALL"), "OK", "FLUSHALL")
    with node.client() as redis:
        for words in [("SELECT", 18), ("ZKREAD", ""), ("ZKWRITE", ""), ("ZKFREE", "")]:
            check(isinstance(redis.call(*words), ReplyError), f"{words} is accepted")
        check_eq(redis.call("KEYS", "*"), [], "the keys")
        for policy in ["noeviction", "allkeys-lru"]:
            settings = ["maxmemory", "1mb", "maxmemory-policy", policy]
            check_eq(redis.call("CONFIG", "SET", *settings), "OK", policy)
            redis.pipeline([("SET", f"{policy}:{n}", bytes(50000)) for n in range(60)])
            check(0 < redis.call("DBSIZE") < 60, "the limit has no effect, or counts the tree")
            client.ok(zk.create(f"/{policy}", bytes(1000000)))
    node.verb("split")
    client.ok(zk.create("/split"))
    cluster.kill_all()
    cluster.spawn()
    client = connect(node, client)
    check_eq(client.ok(zk.get("/mine")), before, "the ephemeral")
    client.close()
    names = ["allkeys-lru", "noeviction", "split", "zookeeper"]
    check_eq(connect(node).ok(zk.children("/")), names, "the nodes without the session")


@long("src/shard/znodes/", "src/model/znode/")
def test_a_tree_beyond_the_cache_moves_to_another_node():
    cluster, first, client = start(1, ["--cache-memory", "16mb"])
    chunks = [range(at, at + 100) for at in range(0, 6000, 100)]

    def data(number):
        return random.Random(number).randbytes(500 if number % 2 else 50000)

    def path(number):
        return f"/big/{number:010}"

    def wait_with_pings(condition, what):
        wait_until(lambda: client.call(zk.PING) and condition(), SETTLE_SECONDS, what)

    client.ok(zk.create("/big"))
    for chunk in chunks:
        creates = [zk.create("/big/", data(n), zk.EPHEMERAL_SEQUENTIAL) for n in chunk]
        check_eq([r.value for r in client.pipeline(creates)], list(map(path, chunk)), "paths")
    # The first node gets two successors.
    second, third = (with_port(cluster.guest(first.peer())) for _ in range(2))
    for node in second, third:
        node.start()
        client.ok(zk.PING)
    client = connect(second, client)
    client.call(zk.exists("/moved", watch=True))
    wait_with_pings(lambda: all(len(g["voting"]) == 3 for g in first.table("GROUPS")), "3 voters")
    check_eq(second.call("DOUGONG", "REMOVE", first.number, "FORCE"), "OK", "REMOVE")
    wait_with_pings(lambda: not first.is_running(), "the first node has left")
    for node in second, third:
        with node.client() as redis:
            metrics = redis.call("DOUGONG", "METRICS")
        received = re.search(rb"\ndougong_snapshots_received_bytes_total (\d+)", metrics)
        check(int(received[1]) > 100_000_000, "the tree has not come by a snapshot")
    connect(third).ok(zk.create("/moved"))
    check_eq(client.event()[1], "/moved", "the event of a watch")
    client = connect(third, client)
    for chunk in chunks:
        found = [reply.value[0] for reply in client.pipeline([zk.get(path(n)) for n in chunk])]
        check(found == list(map(data, chunk)), f"the data of {chunk}")
    client.send(zk.CLOSE)
    other = connect(second)
    wait_until(lambda: not other.ok(zk.children("/big")), SETTLE_SECONDS, "the ephemerals go")


if __name__ == "__main__":
    run(
        [test_flush_eviction_split_and_kill, test_a_tree_beyond_the_cache_moves_to_another_node],
        WATCHDOG_SECONDS,
    )
