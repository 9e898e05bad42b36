#!/usr/bin/env python3
"""Applications move one at a time: `dougong import --zookeeper HOST:PORT/PATH`."""

import struct

import helpers  # noqa: F401
import zk
from lib import check, check_eq, long, run, temp_dir
from members import check_says, facts_of
from test_zookeeper_tools import (
    LOGIN,
    PRIVATE,
    WATCHDOG_SECONDS,
    at,
    call,
    dougong,
    figures,
    lone,
    relay,
    session,
    take_step,
    znode,
)
from zk import tree_of

NO_NODE, NO_AUTH = -101, -102
CREATED, DELETED, DATA, CHILDREN = range(1, 5)
STAGE, REPLACE, GRAFT = range(7, 10)
TOP = "/apps/kafka"


def plant(client, width=3):
    requests = [
        zk.create("/apps", b"shared", acl=PRIVATE),
        zk.create("/apps/kafka2"),
        zk.create("/apps/kafka2/held", mode=zk.EPHEMERAL),
        zk.create(TOP, b"x" * 1_000_000),
        zk.create(f"{TOP}/q", None),
    ]
    item = zk.create(f"{TOP}/q/", b"1", zk.SEQUENTIAL)
    requests += [zk.multi(*[item] * min(1000, left)) for left in range(width, 0, -1000)]
    check_eq({reply.error for reply in client.pipeline(requests)}, {0}, "errors")


def move(source, node, path, *more, status=0):
    address = f"127.0.0.1:{source.zk_port}{path}"
    return dougong("import", *at(node), "--zookeeper", address, *more, status=status)


def move_amid(source, nodes, action, *more, status=0):
    """The action comes when all is loaded, and is being compared."""
    with relay(source.zk_port, TOP, {3: action}) as address:
        words = "--zookeeper", address + TOP, *LOGIN, *more
        return dougong("import", *at(*nodes), *words, status=status)


def stage(node, number, top, kind=STAGE):
    return call(node, "DOUGONG", "ZNODES", "{06S}z", struct.pack(">iqqq", kind, number, 0, 0) + top)


def test_a_subtree_arrives_at_once_in_a_tree_that_is_in_use():
    source, node = lone(), lone(2)
    old, new = session(source), session(node)
    plant(old)
    old.ok(zk.create("/solr", b"solr"))
    new.ok(zk.create("/held", mode=zk.EPHEMERAL))
    new.pipeline([zk.exists(path, watch=True) for path in (TOP, f"{TOP}/q")])

    def meanwhile():
        old.ok(zk.create("/apps/other"))
        check_eq(session(node).call(zk.get(f"{TOP}/q")).error, NO_NODE, "a staged znode")
        check_says(move(source, node, "/apps", *LOGIN, "--skip", status=1), f"{TOP} has an unfin")
        move(source, node, "/solr")
        check_eq((new.ok(zk.descendants("/")), new.events_so_far()), (5, []), "what clients see")
        findings = facts_of(call(node, "DOUGONG", "DOCTOR"))["findings"]
        check("subtree-closed" in [facts_of(f)["id"] for f in findings], "the doctor's finding")

    check_says(move_amid(source, [node], meanwhile), "compared 5 znodes")
    check_eq(new.events_so_far(), [(CREATED, TOP), (CREATED, f"{TOP}/q")], "events")
    check_eq(tree_of(new, TOP), tree_of(old, TOP), "the subtree")
    ancestor = new.ok(zk.get("/apps"))[0], new.ok(zk.get_acl("/apps"))[0]
    check_eq(ancestor, (b"shared", PRIVATE), "the ancestor")
    check_eq(new.ok(zk.create(f"{TOP}/q/", mode=zk.SEQUENTIAL))[-2:], "03", "the next number")

    check_says(move(source, node, TOP, status=1), "exists in the cluster", "--flush")
    new.ok(zk.create(f"{TOP}/q/held", mode=zk.EPHEMERAL))
    check_says(move(source, node, TOP, "--flush", status=1), "has ephemerals")
    new.ok(zk.delete(f"{TOP}/q/held"))
    seen = new.zxid
    move(source, node, TOP, "--flush")
    new.ok(zk.set_watches(seen, data=[f"{TOP}/q", "/solr"], child=[TOP]))
    check_eq(new.events_so_far(), [(DATA, f"{TOP}/q"), (CHILDREN, TOP)], "missed events")
    check_eq(tree_of(new, TOP), tree_of(old, TOP), "the subtree after a flush")

    check_says(move(source, node, "/apps/kafka2", status=1), "held is ephemeral")
    move(source, node, "/apps/kafka2", "--skip")
    check_says(move(source, node, "/apps", "--skip", status=1), "may not be read")
    check_says(move(source, node, "/nothing", "--flush", status=1), "does not exist")
    check_says(move(source, node, "/", *LOGIN, "--skip", status=1), "HOST:PORT/PATH")
    for path in "/apps/", "//apps", "/apps/../solr", "/\1", "/a" * 257, "/zookeeper/quota":
        move(source, node, path, status=2)
    check_eq((len(tree_of(new)), figures(node)["znodes"]), (13, 13), "all znodes")


def test_a_failed_import_is_repeated_or_given_up_even_after_a_restore():
    source, node, restored, file = lone(), lone(), lone(), f"{temp_dir()}/file"
    old, new = session(source), session(node)
    plant(old, 1100)
    new.ok(zk.create("/apps"))
    before = tree_of(new), figures(node)
    said = move_amid(source, [node], lambda: old.ok(zk.set_data(TOP, b"")), status=1)
    check_says(said, f"{TOP} has changed", f"{TOP} stays closed")
    check_eq(new.call(zk.create(TOP)).error, NO_AUTH, "an application that comes too early")
    dougong("backup", file, *at(node))
    dougong("restore", "--abort", *at(node))
    check_eq((tree_of(new), figures(node)), before, "the tree")
    new.ok(zk.create(TOP))

    call(restored, "FLUSHALL")
    dougong("restore", file, "--lock-delay", 0, *at(restored))
    check_eq(tree_of(session(restored)), before[0], "the restored tree")
    old.ok(zk.delete(f"{TOP}/q/0000000007"))
    for target in node, restored:
        check_says(move(source, target, TOP), "compared 1101 znodes")


def test_zxids_stay_above_those_of_all_sources():
    node, restored, file = lone(), lone(), f"{temp_dir()}/file"
    client = session(node)
    for number, (top, zxid) in enumerate([(b"/high", 1 << 60), (b"/low", 5)], 1):
        check_eq(stage(node, number, top), "OK", "the first step")
        check_eq(take_step(node, GRAFT, number, znode(top), nodes=1, zxid=zxid), "OK", "the last")
    dougong("backup", file, *at(node))
    client.pipeline([zk.set_data("/", b"lost")] * 20)
    call(restored, "FLUSHALL")
    dougong("restore", file, "--lock-delay", 0, *at(restored))
    check(session(restored).call(zk.create("/a")).zxid > client.zxid > 1 << 60, "the next zxid")
    call(node, "ACL", "SETUSER", "default", "-zk|super")
    check_says(stage(node, 3, b"/low", REPLACE), "NOPERM")


@long("src/program/rescue/", "src/model/znode/")
def test_a_rescue_keeps_a_half_imported_subtree_hidden():
    source, node, restored, file = lone(), lone(), lone(), f"{temp_dir()}/file"
    old, new = session(source), session(node)
    plant(old)
    new.ok(zk.create("/apps"))
    before = tree_of(new)
    move_amid(source, [node], lambda: old.ok(zk.set_data(TOP, b"")), status=1)
    node.kill()
    dougong("rescue", "--data", node.data, file, "--accept-loss")
    call(restored, "FLUSHALL")
    dougong("restore", file, "--lock-delay", 0, *at(restored))
    check_eq(tree_of(session(restored)), before, "the restored tree")
    move(source, restored, TOP)
    check_eq(tree_of(session(restored), TOP), tree_of(old, TOP), "the subtree")


@long("src/program/migrate/zookeeper/", "src/model/znode/")
def test_a_large_subtree_from_zookeeper_outlives_the_leader():
    source, cluster = zk.ZooKeeper().start(), zk.Cluster(3, 16).start()
    old = session(source)
    plant(old)
    # Long names make the events too large, with far fewer znodes than would be too many.
    old.pipeline([zk.create(f"{TOP}/q/{'x' * 2000}", mode=zk.SEQUENTIAL)] * 1200)
    wanted = tree_of(old, TOP)
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    node = next(node for node in cluster.nodes if node is not leader)
    clients = []

    def meanwhile():
        leader.kill()
        for path in TOP, f"{TOP}/q":
            clients.append(session(node))
            clients[-1].call(zk.exists(path, watch=True))

    move_amid(source, [leader, node], meanwhile)
    above, below = clients
    check_eq(above.events_so_far(), [(CREATED, TOP)], "the event of the top")
    check_eq(below.socket.recv(1), b"", "a connection that has missed an event")
    again = zk.Client(node.zk_port, resume=below)
    again.ok(zk.set_watches(below.zxid, exist=[f"{TOP}/q"]))
    check_eq(again.events_so_far(), [(CREATED, f"{TOP}/q")], "the missed event")
    move(source, node, TOP, "--flush")
    check_eq(tree_of(session(node), TOP), wanted, "the subtree")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
