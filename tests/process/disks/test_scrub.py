#!/usr/bin/env python3
"""Replicas check each other: rows that are changed, lost, added or damaged in a stopped node."""

import ctypes
import ctypes.util
import random
import re
import shutil
from pathlib import Path

import helpers  # noqa: F401
from disks.test_damage import flip, tables
from lib import check, check_eq, long, run, sample_or_all, wait_until
from members import SETTLE_SECONDS, Members, check_says
from searching import wait_built

KEYS = 2000
SYNCS = 5  # Each scrub has the store synced, which reports a compaction that has failed.
ROCKSDB = ctypes.CDLL(ctypes.util.find_library("rocksdb"))
PASSWORD = ["--requirepass", "a-long-enough-password"]


def rocksdb(name, result, *args):
    function = getattr(ROCKSDB, "rocksdb_" + name)
    function.restype = result
    value = function(*args)
    return ctypes.c_void_p(value) if result is ctypes.c_void_p else value


def sized(data):
    return data, ctypes.c_size_t(len(data))


def alter(node, key, change):
    """Stops the node, and puts the rows that `change` makes of the key's row. None deletes one."""
    node.stop()
    error, size = ctypes.c_char_p(), ctypes.c_size_t()
    failed, pointer = ctypes.byref(error), ctypes.c_void_p
    options = rocksdb("options_create", pointer)
    store = rocksdb("open", pointer, options, f"{node.data}/store".encode(), failed)
    check_eq(error.value, None, "opening the store")
    rows = rocksdb("create_iterator", pointer, store, rocksdb("readoptions_create", pointer))

    def read(part):
        return ctypes.string_at(rocksdb(part, pointer, rows, ctypes.byref(size)), size.value)

    rocksdb("iter_seek_to_first", None, rows)
    while not read("iter_key").endswith(key + b"\0\0"):
        rocksdb("iter_next", None, rows)
        check(rocksdb("iter_valid", ctypes.c_bool, rows), f"no row has {key}")
    changes = change(read("iter_key"), read("iter_value"))
    rocksdb("iter_destroy", None, rows)
    writing = rocksdb("writeoptions_create", pointer)
    for name, value in changes.items():
        words = sized(name) + (sized(value) if value else ())
        rocksdb("put" if value else "delete", None, store, writing, *words, failed)
    rocksdb("flush", None, store, rocksdb("flushoptions_create", pointer), failed)
    check_eq(error.value, None, "writing the store")
    rocksdb("close", None, store)
    node.start()


def changed(letter):
    return lambda name, value: {name: value[:-1] + letter}


def lost(name, _value):
    return {name: None}


def added(name, value):
    return {name[:-2] + b"x\0\0": value}


def filled(count, groups, more=(), value=lambda: b"right", prefixes=()):
    """Each prefix has an index. They come first, so that no node is still building afterwards."""
    cluster = Members(count, groups, more).start()
    for name, prefix in zip("ijk", prefixes):
        reply = cluster.nodes[0].call("FT.CREATE", name, "PREFIX", 1, prefix, "SCHEMA", "g", "TAG")
        check_eq(reply, "OK", "FT.CREATE")
        wait_built(cluster.nodes[0], name)
    with cluster.nodes[0].client() as client:
        client.pipeline([("SET", f"key:{i}", value()) for i in range(KEYS)])
    cluster.nodes[0].verb("verify")  # After this every replica has applied all keys.
    return cluster


def findings(node):
    return str(node.call("DOUGONG", "DOCTOR"))


def stale_value(node, key):
    with node.client() as client:
        return client.pipeline([("READONLY",), ("GET", key)])[-1]


def test_verify_heals_a_row_that_is_changed_lost_or_added():
    for groups, more in sample_or_all([(1, PASSWORD)], [(1, PASSWORD), (16, [])]):
        cluster = filled(3, groups, more)
        check_says(cluster.nodes[0].verb("verify"), f"all {groups + 1} groups", "replaced 0")
        check_says(cluster.nodes[0].verb("doctor"), "The last scrub is 0 min old.")
        for node, change in zip(cluster.nodes, (changed(b"!"), lost, added), strict=True):
            alter(node, b"key:7", change)
            cluster.wait_healthy()
            said = cluster.nodes[0].verb("verify")
            check_says(
                said, f"the replica on node {node.number} is damaged or differs", "replaced 1"
            )
            check_says(findings(node), "replica-replaced", f"Node {node.number} had a replica")
            cluster.wait_voters(cluster.nodes)
            check_eq(stale_value(node, "key:7"), b"right", "the healed row")
        cluster.stop_all()


def test_the_scrub_finds_it_without_being_asked():
    cluster = filled(3, 1, ["--scrub-interval", "1s"])
    node = cluster.leader()
    alter(node, b"key:7", changed(b"!"))
    wait_until(lambda: "replica-replaced" in findings(node), SETTLE_SECONDS, "the finding")
    wait_until(lambda: "replica created" in node.said(), SETTLE_SECONDS, "a new replica")
    cluster.wait_voters(cluster.nodes)
    check_eq(stale_value(node, "key:7"), b"right", "the healed row")
    check_says(cluster.leader().call("INFO").decode(), "scrub_replaced_groups:1")


def test_nothing_is_discarded_without_a_majority():
    cluster = filled(3, 1)
    first, second, _ = cluster.nodes
    for node, letter in ((first, b"!"), (second, b"?")):
        alter(node, b"key:7", changed(letter))
        cluster.wait_healthy()
    check_says(first.verb("verify", status=1), "group 1", "no majority agrees")
    check_says(findings(first), "replicas-differ")
    check(not any("replica dropped" in node.said() for node in cluster.nodes), "a dropped replica")
    alter(second, b"key:7", changed(b"t"))
    check_says(first.verb("verify"), "the replica on node 1", "replaced 1")
    check("replicas-differ" not in findings(first), "the finding outlasts its cause")


def damage(cluster, node):
    node.stop()
    table = max(tables(node), key=lambda path: path.stat().st_size)
    flip(table, [table.stat().st_size // 2])
    node.start()
    cluster.wait_healthy()


def damaged(count, prefixes=("",)):
    """The check of an index reads the damaged keys too."""
    cluster = filled(count, 1, value=lambda: random.randbytes(1000), prefixes=prefixes)
    damage(cluster, cluster.nodes[-1])
    return cluster


def wait_rebuilt(cluster):
    """The last node closes its port to rebuild itself. Until its next start, only its log tells."""
    node = cluster.nodes[-1]
    node.wait_said("store_damaged")
    node.wait_said("ready listen=", after="rebuild data=")
    cluster.wait_healthy()


def with_damaged_head(count):
    """The start has just read that block. A long prefix ends the block of a head, so the middle one
    of three has a block that no group's read meets."""
    prefixes = [random.randbytes(8000) for _ in range(3)]
    cluster = filled(count, 1, prefixes=prefixes)
    node = cluster.nodes[-1]
    node.stop()
    node.start()
    cluster.wait_healthy()
    marks = [prefix[4000:4016] for prefix in prefixes]
    table = [table for table in tables(node) if marks[-1] in table.read_bytes()][-1]
    places = sorted(table.read_bytes().rindex(m) for m in marks if m in table.read_bytes())
    flip(table, [places[len(places) // 2]])
    for each in cluster.nodes:
        each.call("DOUGONG", "VERIFY")
    return cluster


def test_a_scrub_meets_damage_in_the_head_of_an_index():
    cluster = with_damaged_head(3)
    wait_rebuilt(cluster)
    (alone,) = with_damaged_head(1).nodes
    wait_until(lambda: "store-damaged" in findings(alone), SETTLE_SECONDS, "the finding")
    check_eq(alone.call("GET", "key:7"), b"right", "a key of the only copy")


def test_the_build_of_an_index_meets_damage():
    def with_index(count):
        cluster = damaged(count, prefixes=())
        check_eq(cluster.nodes[0].call("FT.CREATE", "i", "SCHEMA", "g", "TAG"), "OK", "FT.CREATE")
        return cluster

    cluster = with_index(3)
    wait_rebuilt(cluster)
    wait_built(cluster.nodes[-1], "i")
    (alone,) = with_index(1).nodes
    wait_until(lambda: "store-damaged" in findings(alone), SETTLE_SECONDS, "the finding")
    alone.stop()
    alone.start()
    check_eq(alone.call("FT.DROPINDEX", "i"), "OK", "FT.DROPINDEX at the only copy")
    check_eq(alone.call("SET", "new", 1), "OK", "a write")


def test_damage_does_not_halt_the_only_copy():
    (node,) = damaged(1).nodes
    check_says(node.verb("verify", status=1), "no majority")
    check(node.is_running(), f"the scrub has halted the node: {node.said()}")


def test_a_node_with_a_damaged_table_rebuilds_itself():
    cluster = damaged(3)
    node = cluster.nodes[-1]
    check_says(cluster.nodes[0].verb("verify"), "the replica on node 3", "replaced 1")
    wait_rebuilt(cluster)
    check(Path(node.data, "damaged.1/store").is_dir(), "the old files are gone")
    check_says(node.verb("verify"), "replaced 0")

    # The next node must wait for minutes, although its dropped replica calls for a compaction.
    waiting = cluster.nodes[1]
    damage(cluster, waiting)
    check_says(node.verb("verify"), "the replica on node 2", "replaced 1")
    for _ in range(SYNCS):
        check_says(node.verb("verify"), "replaced 0")
    check(waiting.is_running() and "store_damaged" not in waiting.said(), waiting.said())
    check_says(findings(node), "store-damaged", "Node 2 has a damaged table")

    # No scrub would find the damage again, as its rows belong to no replica any more.
    for end in (waiting.stop, waiting.kill):
        end()
        waiting.start()
        cluster.wait_healthy()
        for _ in range(SYNCS):
            check_says(node.verb("verify"), "replaced 0")
        check_says(findings(node), "Node 2 has a damaged table")
        check("Node 3 has a damaged" not in findings(node), "the damage outlasts the rebuild")


def test_a_restart_does_not_call_off_a_rebuild():
    cluster = damaged(3)
    first, _, node = cluster.nodes
    # With this reserve the disk has no room for a second copy, so the rebuild must wait.
    node.stop()
    node.options += ["--disk-reserve", str(shutil.disk_usage(node.data).free * 2 // 3)]
    node.start()
    cluster.wait_healthy()
    check_says(first.verb("verify"), "the replica on node 3", "replaced 1")
    check("store_damaged" not in node.said(), "the rebuild has not waited")
    node.kill()
    del node.options[-2:]
    node.start().wait_said("rebuild data=")


def test_a_scrub_leaves_no_old_log():
    (node,) = Members(1, 1).start().nodes
    node.call("SET", "key", "value")
    (segment,) = [
        path for path in Path(node.data, "log").iterdir() if b"value" in path.read_bytes()
    ]
    flip(segment, [segment.read_bytes().index(b"value")])
    node.verb("verify")
    wait_until(lambda: not segment.exists(), SETTLE_SECONDS, "the end of the damaged segment")
    node.kill()
    check_eq(node.start().call("GET", "key"), b"value", "the key")


def test_a_large_object_is_compared_in_pieces():
    (node,) = Members(1, 1, ["--snapshot-rate", "1mb"]).start().nodes
    with node.client() as client:
        client.pipeline([("RPUSH", "list", *[b"x" * 1000] * 100)] * 60)
    node.call("DOUGONG", "VERIFY")

    def compared():
        return int(re.search(rb"scrub_bytes:(\d+)", node.call("INFO"))[1])

    wait_until(lambda: compared() > 500_000, SETTLE_SECONDS, "the first chunk of the list")
    check(compared() < 6_000_000, "the list is one chunk, which backups would have to wait for")


@long()
def test_verify_names_the_node_that_it_waits_for():
    cluster = filled(3, 1)
    cluster.nodes[2].stop()
    check_says(cluster.nodes[0].verb("verify", status=1), "waits for node 3")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")], 300)
