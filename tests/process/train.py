#!/usr/bin/env python3
"""Runs the main workloads through each node, so that an instrumented build leaves its profile."""

import itertools
import json
import random

import zk
from cluster import Cluster
from lib import check, check_eq, run, wait_until
from load import info
from workloads import CLIENTS, PATIENCE_SECONDS, RELEASE, VALUE, WORKLOADS, Workload, check_replies
from workloads import fill, run_round, script

WATCHDOG_SECONDS = 600
SUBSCRIBERS = 20  # on each node
LARGE_BYTES = 16384
COLD_CACHE = "4mb"
COLD_KEYS = 60_000
COLD_COLLECTIONS = 3000
FIELDS = 10
BATCH = 1000


def text(size=100):
    return random.randbytes(size // 2).hex()


def lock_pair(i):
    name = f"held:{i}"
    return [("SET", name, "token", "NX", "PX", 3_600_000), script(RELEASE, 1, name, "token")]


def document_visit(i):
    name = f"document:{i % 100}"
    document = json.dumps({"lines": [{"name": VALUE, "price": 0.5, "gift": False}] * 9, "n": i})
    return [
        ("JSON.SET", name, "$", document),
        ("JSON.NUMINCRBY", name, "$.n", 1),
        ("JSON.GET", name, "$.n"),
        ("BF.INSERT", "seen", "CAPACITY", 100_000, "ITEMS", i),
    ]


def cold(verb, kind, count, rest=tuple, pipeline=1):
    return Workload(lambda _: [(verb, f"{kind}:{random.randrange(count)}", *rest())], pipeline, ())


# These have no budgets of instructions.
CACHED = {
    "rpop": Workload(lambda _: [("RPOP", "active")], 1, ()),  # "take" has filled this list.
    "lock": Workload(lock_pair, 1, ()),
    "json": Workload(document_visit, 1, ()),
}
PUBLISH = {"publish": Workload(lambda _: [("PUBLISH", "news", VALUE)], 1, ())}
COLD = {
    "get": cold("GET", "key", COLD_KEYS),
    "get-16": cold("GET", "key", COLD_KEYS, pipeline=16),
    "set": cold("SET", "key", COLD_KEYS, lambda: [text()]),
    "set-16": cold("SET", "key", COLD_KEYS, lambda: [text()], 16),
    "hset": cold("HSET", "hash", COLD_COLLECTIONS, lambda: [random.randrange(FIELDS), text()]),
    "zadd": cold("ZADD", "zset", COLD_COLLECTIONS, lambda: [random.randrange(FIELDS), text()]),
    "set-large": Workload(lambda i: [("SET", f"large:{i}", text(LARGE_BYTES))], 1, ()),
    "get-large": Workload(lambda i: [("GET", f"large:{i}")], 1, ()),
}


def start(groups, options):
    cluster = Cluster(3, groups, ["--request-timeout", "60s", *options])
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    return cluster


def stop(cluster):
    check_eq(cluster.stop_all(), [0, 0, 0], "only a clean exit writes the profile")


def run_workloads(cluster, workloads, rounds):
    for name, workload in workloads.items():
        random.seed(name)
        numbers = itertools.count()
        for node in cluster.nodes:
            clients = [node.client(PATIENCE_SECONDS) for _ in range(CLIENTS)]
            # Rounds of one client give the work of each turn and entry its real weight.
            for some in [clients, *[clients[:1]] * 10] * rounds:
                run_round(node, some, workload, numbers)
            for client in clients:
                client.close()


def train(groups, rounds, options):
    cluster = start(groups, options)
    fill(cluster)
    run_workloads(cluster, WORKLOADS | CACHED, rounds)
    # The messages are few enough to stay unread.
    subscribers = [node.client(PATIENCE_SECONDS) for node in cluster.nodes * SUBSCRIBERS]
    check_replies([client.call("SUBSCRIBE", "news") for client in subscribers])
    run_workloads(cluster, PUBLISH, rounds)
    for client in subscribers:
        client.close()
    stop(cluster)


def test_one_group():
    train(1, 15, ["--io-threads", "1"])


def test_many_groups_with_threads():
    train(16, 3, ["--io-threads", "2", "--io-threads-always-active"])


def test_cold_rows():
    cluster = start(1, ["--io-threads", "1", "--cache-memory", COLD_CACHE])
    random.seed("cold")
    commands = [("SET", f"key:{i}", text()) for i in range(COLD_KEYS)]
    for i in range(COLD_COLLECTIONS):
        pairs = [word for field in range(FIELDS) for word in (field, text())]
        commands += [("HSET", f"hash:{i}", *pairs), ("ZADD", f"zset:{i}", *pairs)]
    random.shuffle(commands)
    with cluster.nodes[0].client(PATIENCE_SECONDS) as client:
        for at in range(0, len(commands), BATCH):
            check_replies(client.pipeline(commands[at : at + BATCH]))
    before = info(cluster.nodes[0])["store_cache_misses"]
    run_workloads(cluster, COLD, 6)
    misses = info(cluster.nodes[0])["store_cache_misses"] - before
    check(misses > COLD_KEYS // 100, f"only {misses} rows were cold")
    stop(cluster)


def test_zookeeper():
    cluster = zk.Cluster(more=["--request-timeout", "60s"])
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    for node in cluster.nodes:
        wait_until(lambda: zk.serves(node.zk_port), PATIENCE_SECONDS, "the port serves")
        with zk.Client(node.zk_port, seconds=PATIENCE_SECONDS) as client:
            queue, lock = (client.ok(zk.create("/", mode=zk.SEQUENTIAL)) for _ in range(2))
            requests = [
                *[zk.create(f"{queue}/", bytes(100), zk.SEQUENTIAL)] * 5,
                *[zk.set_data(queue, bytes(100))] * 5,
                *[zk.get(queue)] * 5,
                zk.create(f"{lock}/holder", mode=zk.EPHEMERAL),
                zk.children(lock),
                zk.exists(f"{lock}/holder", watch=True),
                zk.delete(f"{lock}/holder"),
            ]
            for _ in range(300):
                check_eq({reply.error for reply in client.pipeline(requests)}, {0}, "the errors")
    stop(cluster)


run(
    [test_one_group, test_many_groups_with_threads, test_cold_rows, test_zookeeper],
    WATCHDOG_SECONDS,
)
