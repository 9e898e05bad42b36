#!/usr/bin/env python3
"""Watches of ZooKeeper's clients across nodes and faults."""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import helpers  # noqa: F401
import zk
from lib import check, check_eq, free_port, long, run, wait_until
from members import Members

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
ROUNDS = 30
STALL_SECONDS = 5  # after which a feed with a leader reports a gap
NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n"


def start(count, groups=1, more=()):
    cluster = Members(count, groups, more)
    for node in cluster.nodes:
        node.zk_port = free_port()
        node.options += ["--listen-zookeeper", f"127.0.0.1:{node.zk_port}"]
    return cluster.start()


def check_order(client, writer):
    """Each event lies between the read that has set its watch and the first that shows more."""
    seen = client.ok(zk.get("/a", watch=True))[1].version
    for _ in range(ROUNDS):
        writer.send(zk.set_data("/a", b""))
        while (version := client.ok(zk.get("/a", watch=True))[1].version) == seen:
            check_eq(client.events, [], "events before the change shows")
        check_eq(client.events, [(zk.DATA, "/a")], "events when it shows")
        client.events, seen = [], version
        check_eq(writer.read().error, 0, "the write")
    client.ok(zk.set_data("/a", b""))
    check_eq(client.events, [(zk.DATA, "/a")], "events before the reply to its own write")


def check_restoring(first, second, writer):
    for path in "/same", "/changed", "/gone":
        writer.ok(zk.create(path))
    with zk.Client(first.zk_port) as old:
        old.ok(zk.sync())
    writer.ok(zk.multi(zk.set_data("/changed", b""), zk.delete("/gone"), zk.create("/new")))
    client = zk.Client(second.zk_port, resume=old)
    paths = ["/same", "/changed", "/gone"], ["/new", "/later"], ["/", "/same"], ["/a"], ["/new"]
    client.ok(zk.set_watches(old.zxid, *paths))
    missed = [
        (zk.DATA, "/changed"),
        (zk.DELETED, "/gone"),
        (zk.CREATED, "/new"),
        (zk.CHILDREN, "/"),
    ]
    check_eq(client.events_so_far(), missed, "missed events")
    writer.ok(zk.set_data("/changed", b""))
    for request, event in [
        (zk.delete("/same"), (zk.DELETED, "/same")),
        (zk.create("/later"), (zk.CREATED, "/later")),
        (zk.create("/a/b"), (zk.CHILDREN, "/a")),
        (zk.create("/new/b"), (zk.CREATED, "/new/b")),
    ]:
        writer.ok(request)
        check_eq(client.event(), event, "the event of a restored watch")
    check_eq(client.events_so_far(), [], "further events")


def test_events_keep_their_place_on_each_node_and_over_a_reconnect():
    cluster = start(4, 4)
    cluster.wait_planned()
    writer = zk.Client(cluster.nodes[0].zk_port)
    writer.ok(zk.create("/a"))
    for node in cluster.nodes:
        check_order(zk.Client(node.zk_port), writer)
    check_restoring(*cluster.nodes[2:], writer)


@contextmanager
def watched_writes(nodes):
    """Meanwhile, a client of each node must get each change once, on its first connection."""
    clients = [zk.Client(node.zk_port) for node in nodes]
    for client in clients:
        client.ok(zk.add_watch("/", recursive=True))
    is_over = Event()

    def write_once():
        for writer in clients:
            path = writer.ok(zk.create("/n", mode=zk.SEQUENTIAL))
            for client in clients:
                check_eq(client.event(), (zk.CREATED, path), "the next event")

    def write():
        while not is_over.wait(0.01):
            write_once()

    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writing.result()
    write_once()


@long("src/ports/watches/", "src/messaging/notify/", "src/node/node_notify.c")
def test_watches_outlast_splits_moves_and_elections():
    cluster = start(4, more=["--request-timeout", "30s"])
    with watched_writes(cluster.nodes):
        cluster.nodes[0].verb("split", 1)
        cluster.nodes[0].verb("split", 1)
        drained = cluster.leader()
        drained.verb("drain", drained.number)
        cluster.wait_voters([node for node in cluster.nodes if node is not drained])
    leader = cluster.leader()
    with watched_writes([node for node in cluster.nodes if node is not leader]):
        leader.kill()


@long("src/node/node_notify.c", "src/ports/front/zookeeper/outage.c")
def test_watches_outlast_the_loss_of_the_majority():
    cluster = start(3, more=["--zookeeper-max-session-timeout", "10m"])
    node, *others = cluster.nodes
    client = zk.Client(node.zk_port, 600_000)
    client.call(zk.exists("/a", watch=True))
    for other in others:
        other.kill()
    wait_until(lambda: zk.word(node.zk_port, "isro") == "null", WAIT_SECONDS, "it gives up")
    for word, text in ("srvr", NOT_SERVING), ("isro", "null"), ("ruok", "imok"):
        check_eq(zk.word(node.zk_port, word), text, word)
    time.sleep(STALL_SECONDS)
    others[0].start()
    wait_until(lambda: zk.word(node.zk_port, "isro") == "rw", WAIT_SECONDS, "it serves")
    client.ok(zk.create("/a"))
    check_eq(client.events, [(zk.CREATED, "/a")], "the events")


@long("src/ports/watches/", "src/node/node_notify.c")
def test_a_node_that_takes_a_snapshot_serves_watches():
    small = ["--log-size", "2mb", "--buffer-memory", "16mb"]
    cluster = start(3, more=[*small, "--snapshot-rate", "1kb"])
    first, _, node = cluster.nodes
    node.stop()
    for number in range(250):
        value = random.Random(number).randbytes(60_000)
        wait_until(lambda: first.call("SET", number, value) == "OK", WAIT_SECONDS, "a write")
    node.start()
    taking = b"snapshots_taking:1"
    wait_until(lambda: taking in node.call("INFO", "everything"), WAIT_SECONDS, "a snapshot")
    plain, watching = zk.Client(node.zk_port), zk.Client(node.zk_port)
    check_eq(watching.call(zk.exists("/a", watch=True)).error, zk.NO_NODE, "the answer")
    plain.ok(zk.create("/a"))
    watching.ok(zk.exists("/a"))
    check_eq(watching.events, [(zk.CREATED, "/a")], "events")
    check(taking in node.call("INFO", "everything"), "the snapshot has ended too early")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
