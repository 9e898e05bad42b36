#!/usr/bin/env python3
"""Groups split, by order or as nodes join, and the cluster spreads them while it serves."""

import contextlib
import math
import time
from pathlib import Path
from typing import Any, Iterator
from xml.etree import ElementTree

import helpers  # noqa: F401
from cluster import SLOTS
from history import History
from lib import check, check_eq, long, run, temp_dir, wait_until
from load import value_of
from members import SETTLE_SECONDS, Facts, Member, Members, Dataset, check_says, facts_of
from released import read_rows, rename_founders, unpack, wanted_rows, wanted_states
from released_state import check_state, done, write_state
from workers import Workers

WATCHDOG_SECONDS = 580
GROWTH_SECONDS = 180
SLOTS_SHARE_MAX = 0.45
DISK_SHARE_MAX = 0.6
RELEASED = 8  # the level of the last released directories without splits
QUICK = ["--split-after", "1s", "--spread-after", "2s"]
SVG = "{http://www.w3.org/2000/svg}"
RING_CENTRE = 320


def slots_of(row: Facts) -> range:
    first, last = map(int, row["slots"].split("-"))
    return range(first, last + 1)


def wait_splits(cluster: Members, text: str) -> None:
    cluster.wait_all(lambda node: text in node.status()["splits"], text, SETTLE_SECONDS)


def wait_groups(cluster: Members, count: int) -> None:
    cluster.wait_all(lambda node: node.status()["groups"] > count, "splits", GROWTH_SECONDS)


def grow(cluster: Members, count: int) -> list[Member]:
    return [cluster.join() for _ in range(count - len(cluster.nodes))]


# ---- orders and options --------------------------------------------------------------------------


def check_picture(node: Member, ranges: dict[int, range]) -> None:
    path = Path(temp_dir(), "ring.svg")
    node.verb("ring", "--svg", path)
    for band in ElementTree.parse(path).iter(f"{SVG}path"):
        group = int(band.findtext(f"{SVG}title", "").split()[1])
        x, y = (float(word) - RING_CENTRE for word in band.attrib["d"][1:].split()[:2])
        slot = round(math.atan2(x, -y) / math.tau * SLOTS) % SLOTS
        check_eq(slot, ranges[group].start, f"where group {group} begins in the picture")


def test_an_operator_splits_and_all_reports_follow() -> None:
    cluster = Members(3).start()
    first, _, last = cluster.nodes
    dataset = Dataset(first, 100, 100)
    wait_splits(cluster, "none: up to three nodes")
    check_eq(first.verb("split"), "group 1 has given its slots from 8192 on to group 2\n", "split")
    check_says(last.verb("split", 1, "--no-wait"), "is giving its slots from 4096 on to group 3")
    wait_groups(cluster, 3)
    cluster.wait_healthy()
    ranges = {1: range(4096), 3: range(4096, 8192), 2: range(8192, SLOTS)}
    check_eq({row["group"]: slots_of(row) for row in last.table("GROUPS")[1:]}, ranges, "ranges")
    for key in dataset.keys[:20]:
        place = facts_of(last.call("DOUGONG", "LOCATE", key))
        check(place["slot"] in ranges[place["group"]], f"LOCATE: {place}")
    check_picture(last, ranges)
    dataset.verify(last)
    check_says(first.verb("split", 4, status=1), "there is no group 4")
    check_says(first.verb("split", 1, 2, status=2), "one group at a time")
    for word in (0, 1025, "x"):
        check_says(first.verb("split", word, status=1), "by its number")


def test_what_cannot_split() -> None:
    check_says(Members(1).start().nodes[0].verb("split", status=1), "needs three nodes")
    Member(1, ["--split", "no"]).check_refuses("there are on and off", 2)
    cluster = Members(3)
    cluster.nodes[1].options += ["--store", "mem"]
    wait_splits(cluster.start(), "none: node 2 has --store mem")
    check_says(cluster.nodes[0].verb("split", status=1), "node 2 has --store mem")


@long("src/cluster/", "src/planning/placement/")
def test_options_and_transactions_keep_six_nodes_from_splitting() -> None:
    cluster = Members(1, 1, ["--split-after", "1h"]).start()
    first = cluster.nodes[0]
    wait_splits(cluster, "none: founded with --groups")
    first.stop()
    first.origin = []
    first.start()
    wait_splits(cluster, "none: founded with --groups")
    cluster.more += ["--split", "on"]
    grow(cluster, 6)
    wait_splits(cluster, "planned: from 1 to 16 groups, to use all nodes, in ")
    with cluster.nodes[-1].client() as client:
        for _ in range(10):
            client.pipeline([("MULTI",), ("GET", "a"), ("GET", "b"), ("EXEC",)] * 150)
    wait_splits(cluster, "of the requests would cross the new borders")
    cluster.more[-1] = "off"
    cluster.join()
    wait_splits(cluster, "none: node 7 has --split off")


@long("src/gateway/session/sample.c", "src/planning/placement/splits.c", "src/model/data/traffic.c")
def test_only_strict_pipelines_keep_six_nodes_from_splitting() -> None:
    cluster = Members(3, None, ["--split-after", "1h"]).start()
    writes = [("SET", f"key{number}", 1) for number in range(5000)]
    with grow(cluster, 6)[-1].client() as client:
        client.pipeline(writes)
        wait_splits(cluster, "most in strict pipelines")
        client.pipeline([("CLIENT", "ORDER", "KEY"), *writes])
        wait_splits(cluster, "planned: from 1 to 16 groups")


# ---- from three nodes to nine --------------------------------------------------------------------


def objects() -> Iterator[tuple[list[Any], list[Any], Any]]:
    """Yields 100 MB, of each type in small objects and in paged ones: write, read and reply."""
    for number, count in enumerate([3] * 1000 + [170] * 100):
        parts = [value_of(f"{number}.{at:03}", 1000) for at in range(count)]
        pairs = [word for pair in enumerate(parts) for word in pair]
        text = b"".join(parts)
        yield ["SET", f"s{number}", text, "EX", 86400], ["GET"], text
        yield ["RPUSH", f"l{number}", *parts], ["LRANGE", 0, -1], parts
        yield ["HSET", f"h{number}", *pairs], ["HMGET", *range(count)], parts
        yield ["SADD", f"m{number}", *parts], ["SMISMEMBER", *parts], [1] * count
        yield ["ZADD", f"z{number}", *pairs], ["ZRANGE", 0, -1], parts


def disk_bytes(node: Member, pattern: str) -> int:
    total = 0
    for path in Path(node.data).glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def share_of(node: Member) -> float:
    rows = node.table("GROUPS")[1:]
    return sum(len(slots_of(row)) for row in rows if node.number in row["replicas"]) / SLOTS


def does_its_part(node: Member) -> bool:
    leads = any(row["leader"] == node.number for row in node.table("GROUPS")[1:])
    return leads and share_of(node) <= SLOTS_SHARE_MAX and node.status()["healthy"] == 1


@long("src/cluster/", "src/cluster/disk/", "src/node/", "src/planning/placement/")
def test_nine_nodes_share_what_three_held() -> None:
    cluster = Members(3).start()
    founders = list(cluster.nodes)
    with founders[0].client() as client:
        for write, _, _ in objects():
            done(client, *write)
    began = time.monotonic()
    grow(cluster, 9)
    wait_groups(cluster, 3)
    whole = max(disk_bytes(node, "store/*.sst") for node in founders)  # A split syncs the store.
    wait_until(lambda: all(map(does_its_part, cluster.nodes)), GROWTH_SECONDS, "all do their part")
    most = max(map(share_of, cluster.nodes))
    print(f"    after {time.monotonic() - began:.0f} s, a node holds at most {most:.2f}")
    wait_splits(cluster, "none: 16 groups are enough for 9 nodes")
    with cluster.nodes[-1].client() as client:
        for (_, key, *_), (command, *words), reply in objects():
            check_eq(client.call(command, key, *words), reply, f"{command} {key}")

    def left() -> int:
        return max(disk_bytes(node, "store/*.sst") for node in founders)

    wait_until(lambda: left() <= DISK_SHARE_MAX * whole, GROWTH_SECONDS, "the space comes back")
    print(
        f"    after {time.monotonic() - began:.0f} s, {left() >> 20} of {whole >> 20} MiB are left"
    )


# ---- growing and shrinking under load ------------------------------------------------------------


def grow_and_shrink(cluster: Members, nodes: int, groups: int) -> None:
    """Nodes are killed amid splits and moves. Nodes 4 and 5 are spared, for their workers."""
    dataset = Dataset(cluster.nodes[0], 500, 2000)
    with cluster.nodes[0].client() as client:
        state = write_state(client, "grown")
    founded = cluster.nodes[0].status()["groups"] - 1
    spared = grow(cluster, 5)
    cluster.groups = 8  # The history takes a key from each of so many ranges.
    history = History(cluster)
    workers = Workers(history, spared)

    def crash(node: Member) -> None:
        node = cluster.nodes[0] if node in spared else node
        history.excuse(node).kill()
        history.add(node.start())
        history.go_on(5)

    for node in grow(cluster, nodes):
        history.add(node)
    wait_groups(cluster, founded + 1)
    crash(cluster.leader(1))
    wait_groups(cluster, (founded + groups) // 2)
    crash(cluster.leader(0))
    wait_groups(cluster, groups)
    crash(cluster.nodes[-1])
    wait_until(lambda: all(map(does_its_part, cluster.nodes)), GROWTH_SECONDS, "all do their part")
    for node in cluster.nodes[:2] + cluster.nodes[7:]:
        cluster.remove(history.excuse(node))
    cluster.wait_healthy()
    history.finish()
    workers.verify(spared[0])
    dataset.verify(cluster.living()[-1])
    check_state(cluster.living()[-1], state)
    wait_splits(cluster, f"none: {groups} groups are enough for 5 nodes")


@long("src/cluster/", "src/gateway/", "src/node/", "src/planning/placement/", "src/shard/")
def test_three_nine_five_nodes_with_a_password() -> None:
    grow_and_shrink(Members(3, None, [*QUICK, "--requirepass", "secret"]).start(), 9, 16)


@long("src/cluster/", "src/node/", "src/planning/placement/")
def test_three_nine_five_nodes_from_released_directories() -> None:
    cluster, folder = Members(3, None, QUICK), unpack(RELEASED, "three")
    cluster.keys = {1: "ready"}  # The usual probe would overwrite a key of these directories.
    for node in cluster.nodes:
        node.data = str(folder / str(node.number))
        rename_founders(node.data, node.origin[1])
    wait_splits(cluster.start(), "none: founded with --groups")
    cluster.more += ["--split", "on"]
    grow_and_shrink(cluster, 9, 16)
    node = cluster.living()[-1]
    with node.client() as client:
        rows = read_rows(client, is_all_here=False)
    check_eq([row for row in wanted_rows(RELEASED, "three") if row not in rows], [], "lost keys")
    for state in wanted_states(RELEASED, "three"):
        check_state(node, state)


@long("src/cluster/", "src/node/", "src/planning/placement/")
def test_sixteen_founded_groups_split_across_a_rolling_restart() -> None:
    cluster = Members(6, None, QUICK).start()
    wait_splits(cluster, "none: 16 groups are enough for 6 nodes")
    cluster.groups = 8
    dataset, history = Dataset(cluster.nodes[0], 500, 2000), History(cluster)
    grow(cluster, 11)
    wait_groups(cluster, 17)
    for node in cluster.nodes:
        check_eq(history.excuse(node).stop(), 0, "exit status")
        history.add(node.start())
        history.go_on(5)
    wait_groups(cluster, 32)
    cluster.wait_healthy()
    history.finish()
    dataset.verify(cluster.nodes[-1])


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
