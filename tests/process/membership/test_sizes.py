#!/usr/bin/env python3
"""Groups know their bytes, also for old data, and a node with a small disk gets less."""

import os
import re
import time
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
from lib import Server, check, check_eq, long, run, wait_until
from members import SETTLE_SECONDS, Member, Members, Dataset, facts_of
from released import check_rows, open_cluster, read_rows, unpack, wait_leaders, wanted_rows
from small_disk import Disk

WATCHDOG_SECONDS = 450
KEY_BYTES = 50  # what a key counts besides its name and value
LEVEL = 8
GROUPS = 16
SHARE = 12  # of one node in four
REST_SECONDS = 3


def sizes(node: Server) -> list[Any]:
    with node.client() as client:
        return [facts_of(row)["bytes"] for row in client.call("DOUGONG", "GROUPS")[1:]]


def test_the_verbs_show_bytes() -> None:
    node = Members(1, 3).start().nodes[0]
    node.call("FLUSHALL")
    dataset = Dataset(node, 1000, 100)
    wanted = sum(KEY_BYTES + len(key) + dataset.size for key in dataset.keys)
    wait_until(lambda: node.about(node)["bytes"] == wanted, SETTLE_SECONDS, "the node's bytes")
    check_eq(sum(row["bytes"] for row in node.verb_json("groups")[1:]), wanted, "groups")
    check_eq(node.verb_json("ring")[0]["bytes"], wanted, "ring")
    [row] = node.verb_json("nodes")
    check(0 < row["disk_free_bytes"] <= row["disk_total_bytes"], f"the disk: {row}")


@long("src/model/keyspace/", "src/cluster/")
def test_old_keys_are_counted() -> None:
    """Deleting each key takes away what the pass has added, and leaves only FENCEMIN's marks."""
    cluster = open_cluster(unpack(LEVEL, "three"))
    cluster.spawn()
    wait_leaders(cluster)
    for node in cluster.nodes:
        wait_until(lambda: None not in sizes(node), SETTLE_SECONDS, "all groups are counted")
    rows = wanted_rows(LEVEL, "three")
    least = sum(KEY_BYTES + len(row[1]) + len(row[3]) for row in rows)
    check(sum(sizes(node)) >= least, f"{sizes(node)} are less than {least}")
    with node.client() as client:
        check_rows(read_rows(client), rows, "after the pass")
        for database, key, *_ in rows:
            replies = client.pipeline([("SELECT", database), ("DEL", key.encode("latin-1"))])
            check_eq(replies, ["OK", 1], "DEL")
    wait_until(lambda: sum(sizes(node)) < 10 * KEY_BYTES, SETTLE_SECONDS, "the bytes are gone")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


@long("src/model/keyspace/", "src/cluster/")
def test_a_split_divides_the_bytes() -> None:
    node = Members(3, None, ["--log-size", "2mb"]).start().nodes[0]
    node.call("FLUSHALL")
    dataset = Dataset(node, 600, 50_000)
    wanted = sum(KEY_BYTES + len(key) + dataset.size for key in dataset.keys)
    wait_until(lambda: sizes(node) == [wanted], SETTLE_SECONDS, "all bytes")
    node.verb("split")
    check_eq((len(sizes(node)), sum(sizes(node))), (2, wanted), "groups and their bytes")
    check_eq(node.call("DEL", *dataset.keys), len(dataset.keys), "DEL")
    wait_until(lambda: sizes(node) == [0, 0], SETTLE_SECONDS, "both halves are empty")


def wait_copies(node: Member, least: int, most: int) -> int:
    def copies() -> int:
        return sum(node.number in row["voting"] for row in node.table("GROUPS")[1:])

    def is_there() -> bool:
        return least <= copies() <= most and node.status()["healing"] == ""

    wait_until(is_there, 2 * SETTLE_SECONDS, f"the node has {least} to {most} copies")
    return copies()


def wait_at_rest(store: Path) -> None:
    def is_unchanged() -> bool:
        files = set(os.listdir(store))
        time.sleep(REST_SECONDS)
        return files == set(os.listdir(store))

    wait_until(is_unchanged, SETTLE_SECONDS, "the store is at rest")


def grow_and_fill_a_small_disk(is_at_rest: bool) -> None:
    cluster = Members(3, GROUPS, ["--log-size", "2mb", "--disk-reserve", "8mb"]).start()
    first = cluster.nodes[0]
    dataset = Dataset(first, 1760, 50_000)
    least = len(dataset.keys) * dataset.size
    cluster.wait_all(lambda n: sum(filter(None, sizes(n))) > least, "all bytes", SETTLE_SECONDS)
    wait_until(lambda: b"sizes" in first.call("DOUGONG", "MAP"), SETTLE_SECONDS, "figures")
    # One copy fits, though it may touch the reserve while log, store and a compaction all have it.
    with Disk(35) as disk:
        small = cluster.guest(first.peer())
        small.data = disk.data
        small.start()
        copies = wait_copies(small, 1, SHARE // 2)
        log = Path(small.output).read_text()
        check("writes are refused" not in log, f"the disk has filled up: {log}")
        check_eq(len(re.findall("replica created group=[1-9]", log)), copies, "copies begun")
        disk.grow(200)
        copies = wait_copies(small, SHARE - 1, SHARE)
        if is_at_rest:
            wait_at_rest(Path(disk.data, "store"))

        def has_lost_reserve() -> bool:
            """The end of a flush may free more than the reserve before the node looks."""
            disk.fill()
            return not Path(disk.data, "reserve").exists()

        wait_until(has_lost_reserve, SETTLE_SECONDS, "the node gives up its reserve")
        disk.fill()
        # Amid flushes, the other program takes their space too, and no copy may fit any more.
        wait_copies(small, 2 if is_at_rest else 0, copies - 1)
        wait_until(lambda: not small.status()["disks_full"], 2 * SETTLE_SECONDS, "free space")
        cluster.wait_healthy()
        dataset.verify(small)


@long("src/planning/placement/", "src/cluster/", "src/cluster/disk/")
def test_a_small_disk_gets_less() -> None:
    grow_and_fill_a_small_disk(is_at_rest=True)


@long("src/cluster/disk/", "src/storage/store/engine_rocks")
def test_a_disk_fills_amid_the_flushes_of_new_copies() -> None:
    grow_and_fill_a_small_disk(is_at_rest=False)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
