#!/usr/bin/env python3
"""The load of groups and the hottest keys, as every node shows them."""

from typing import Any

import helpers  # noqa: F401
from cluster import as_dict, group_of, steady_leaders
from lib import BINARY, check, check_eq, run, wait_until
from members import SETTLE_SECONDS, Member, Members, check_says

WATCHDOG_SECONDS = 120
WINDOW_SECONDS = 4
GROUPS = 4
FIELDS = ("reads_per_second", "writes_per_second", "bytes_per_second")
WRITER = "return redis.call('SET', KEYS[1], 1)"
READER = "return redis.call('GET', KEYS[1])"

Load = dict[int, list[int]]


def load_at(node: Member) -> Load:
    return {row["group"]: [row[field] for field in FIELDS] for row in node.table("GROUPS")}


def hot_at(node: Member, *words: object) -> list[dict[str, Any]]:
    return [as_dict(row) for row in node.call("HOTKEYS", *words)]


def send(node: Member, commands: list[tuple[Any, ...]]) -> None:
    with node.client() as client:
        client.pipeline(commands)


def is_about(load: Load, counts: dict[int, tuple[int, int]]) -> bool:
    """Each node rounds its part up, and a late timer lengthens its window."""
    return all(
        0.85 * count <= rate * WINDOW_SECONDS <= 1.05 * count + (3 * WINDOW_SECONDS if count else 0)
        for group, pair in counts.items()
        for rate, count in zip(load[group], pair)
    )


def test_all_nodes_show_the_load_of_a_cluster() -> None:
    """With four nodes, each of them lacks a replica of one group."""
    cluster = Members(4, GROUPS, steady_leaders(BINARY)).start()
    first, second, *_, last = cluster.nodes
    read, written, queued, scripted = sorted(
        cluster.keys_named("hot"), key=lambda key: group_of(key, GROUPS)
    )
    first.call("SET", cluster.keys[1], 1)
    cluster.wait_all(lambda node: load_at(node)[1][1] > 0, "one write shows", SETTLE_SECONDS)
    cluster.wait_placed(lambda row: not any(row[field] for field in FIELDS), "no load is left")
    for node in cluster.nodes:
        send(node, [("GET", read)] * 150 + [("SET", written, "x" * 1000)] * 100)
    send(first, [("MULTI",), ("SELECT", 3), *[("INCR", queued)] * 200, ("EXEC",)])
    send(second, [("MULTI",), *[("GET", queued)] * 40, ("EXEC",)])
    send(second, [("EVAL", WRITER, 1, scripted)] * 40)
    send(second, [("EVAL_RO", READER, 1, scripted)] * 40)
    counts = {0: (0, 0), 1: (600, 0), 2: (0, 400), 3: (40, 200), 4: (40, 40)}
    cluster.wait_all(lambda node: is_about(load_at(node), counts), "the load", SETTLE_SECONDS)
    check(load_at(first)[2][2] > 80000, f"the bytes of the values count: {load_at(first)}")

    wanted = [(read, 0, 1), (written, 0, 2), (queued, 3, 3), (scripted, 0, 4), (queued, 0, 3)]
    for node in cluster.nodes:
        rows = node.verb_json("hotkeys")[: len(wanted)]
        check_eq([(r["key"], r["database"], r["group"]) for r in rows], wanted, "the hot keys")
        kinds = [tuple(row[field] > 0 for field in FIELDS[:2]) for row in rows]
        check_eq(kinds, [(1, 0), (0, 1), (0, 1), (1, 1), (1, 0)], "which are read and written")
    check_eq([row["key"] for row in hot_at(first, "COUNT", 1)], [read.encode()], "COUNT 1")
    check_says(first.verb("hotkeys"), "READS_PER_SECOND", read)

    send(last, [("GET", "last")] * 100000)
    wait_until(lambda: hot_at(first)[0]["key"] == b"last", SETTLE_SECONDS, "a new key is hot")
    last.kill()
    wait_until(lambda: not first.about(last)["connected"], SETTLE_SECONDS, "the node is missed")
    check(b"last" not in [row["key"] for row in hot_at(first)], "a dead node's keys are forgotten")
    cluster.stop_all()


def test_a_node_alone_shows_its_load_but_not_its_replay() -> None:
    cluster = Members(1, GROUPS).start()
    (node,) = cluster.nodes
    binary, long = b"\0\r\n\xff", "k" * 257
    send(node, [("GET", binary)] * 300 + [("GET", long)] * 200 + [("SET", long[:-1], 1)] * 100)
    rows = [(row["key"], row["truncated"]) for row in hot_at(node, "COUNT", 1 << 62)]
    check_eq(rows, [(binary, 0), (b"k" * 256, 1), (b"k" * 256, 0)], "keys of any bytes")
    check_eq(hot_at(node)[1]["group"], group_of(long, GROUPS), "the group of the whole key")
    check_says(node.verb("hotkeys"), r"\x00\x0d\x0a\xff")
    written = group_of(long[:-1], GROUPS)
    wait_until(lambda: load_at(node)[written][1] > 20, SETTLE_SECONDS, "the writes show")

    node.kill()
    node.start()
    check_eq(node.verb("hotkeys"), "none\n", "the keys after a restart")
    node.call("GET", long[:-1])
    wait_until(lambda: load_at(node)[written][0] > 0, SETTLE_SECONDS, "one read shows")
    check_eq(load_at(node)[written][1], 0, "writes after a replay")
    cluster.stop_all()


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
