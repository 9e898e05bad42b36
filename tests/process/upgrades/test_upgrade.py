#!/usr/bin/env python3
"""What released builds wrote is opened whole, and a cluster of theirs is upgraded while it serves."""

import subprocess
import time
from collections.abc import Sequence
from typing import Any

import helpers  # noqa: F401
from clocks import Clocks
from cluster import Cluster, as_dict
from history import History
from lib import BINARY, Server, check, check_eq, long, run, sample_or_all, wait_until
from load import info, is_whole
from members import Member, Members, Dataset, check_says
from released import (
    FIRST,
    FIRST_WITH_TREE,
    RELEASES,
    RELOCATED_ENTRY,
    VERSION_0_1,
    VERSION_0_2,
    VERSION_0_3,
    Row,
    binary_of,
    check_rows,
    damage_identity,
    damage_log,
    damage_tables,
    kinds_in_log,
    levels,
    open_cluster,
    read_changes,
    read_rows,
    slots_of_groups,
    unpack,
    wait_leaders,
    wanted_rows,
    wanted_states,
)
from released_backups import KEY
from released_state import check_state
from released_tree import check_tree, with_zookeeper
from visitors import Visitors

BEHIND_BYTES = 60_000
BEHIND_WRITES = 250
CAUGHT_UP_SECONDS = 10
HEALTHY_SECONDS = 20
LEVEL_SECONDS = 10
OUTCOME_SECONDS = 10
WATCHDOG_SECONDS = 280
PAGES = 3  # the level of lists, hashes and pages
MAP = 6  # the level from which nodes can join
PAGED_BYTES = 300_000
OLD_REFUSAL = "ERR DUMP payload version or checksum are wrong"
DUMP_OF_REDIS_7_2 = bytes.fromhex(
    "00036162630b00b0738d4ebced4b6b"
)  # "abc", in version 11 of the format


def check_strings_change(node: Server, rows: list[Row]) -> None:
    """Appends to all old strings, and to the longest ones so much that they get pages."""
    strings = [row for row in rows if row[2] == "string"]
    others = [row for row in rows if row[2] != "string"]
    longest = sorted(strings, key=lambda row: len(row[3]))[-3:]
    changed, commands = [], []
    for row in strings:
        database, key, kind, value, end = row
        more = "+" * (PAGED_BYTES if row in longest else 1)
        commands += [("SELECT", database), ("APPEND", key.encode("latin-1"), more)]
        changed.append([database, key, kind, value + more, end])
    with node.client() as client:
        check_eq(client.call("LPOP", "no list"), None, "a command that waits for the level")
        wait_until(lambda: status(node)["level"] >= PAGES, LEVEL_SECONDS, "all groups have it")
        check_eq(client.pipeline(commands)[1::2], [len(row[3]) for row in changed], "APPEND")
        check_rows(read_rows(client), changed + others, "after APPEND")
    wait_until(lambda: info(node)["pages"] > 0, CAUGHT_UP_SECONDS, "there are pages")
    wait_until(lambda: info(node)["chores"] == 0, CAUGHT_UP_SECONDS, "all keys are in their bands")
    with node.client() as client:
        check_rows(read_rows(client), changed + others, "in bands")


def check_holds(node: Server, level: int, name: str, what: str) -> None:
    """The node shows all that the released build has left in the archive of that name."""
    with node.client() as client:
        check_rows(read_rows(client), wanted_rows(level, name), f"level {level}, {what}")
        slots = slots_of_groups(client)
    states = wanted_states(level, name)
    for state in states:
        check_state(node, state)
    if level >= FIRST_WITH_TREE:
        check_eq(slots, states[-1]["slots"], "the slots of the groups")
        for state in states:
            check_tree(node, state["tree"])


def test_directory_of_one_node(
    chosen: Sequence[int] = sample_or_all(RELEASES[1:2], RELEASES)
) -> None:
    for level in chosen:
        node = with_zookeeper(Server(data=str(unpack(level, "one") / "1"))).start()
        check_holds(node, level, "one", "at the first start")
        check_eq(node.stop(), 0, "exit status")
        node.start()
        check_holds(node, level, "one", "at the second start")
        check_strings_change(node, wanted_rows(level, "one"))


def test_encrypted_directory_with_a_history() -> None:
    history = wanted_states(VERSION_0_3, "encrypted")[-1]["history"]
    data = str(unpack(VERSION_0_3, "encrypted") / "1")
    node = with_zookeeper(Server(data=data, node_options=["--data-key-file", str(KEY)]))
    # No history lasts longer than 30 days, so the node starts a minute after it was killed.
    Clocks([node]).set(node, history["time"] + 60 - int(time.time()))
    with node.start().client() as client:
        check_eq(read_changes(client, history["position"]), history["changes"], "the changes")
    check_holds(node, VERSION_0_3, "encrypted", "with its key")


@long("src/planning/placement/", "src/cluster/", "tests/released/")
def test_three_of_five_copies_have_all() -> None:
    cluster = open_cluster(unpack(VERSION_0_3, "five"))
    for node in cluster.nodes[2:]:
        with_zookeeper(node).spawn()
    del cluster.nodes[:2]
    wait_leaders(cluster)
    check_holds(cluster.nodes[-1], VERSION_0_3, "five", "without two nodes")


def recovered(cluster: Cluster) -> int:
    return sum(info(node, "transactions")["transactions_recovered"] for node in cluster.nodes)


def test_directories_of_three_nodes(
    chosen: Sequence[int] = sample_or_all((FIRST,), (FIRST, VERSION_0_2, VERSION_0_3))
) -> None:
    for level in chosen:
        cluster = open_cluster(unpack(level, "three"))
        for node in cluster.nodes[:2]:
            kinds = kinds_in_log(node.data)
            check(kinds[RELOCATED_ENTRY] > 0, f"no copied entries in the log: {kinds}")
        for node in cluster.nodes:
            with_zookeeper(node).spawn()
        wait_leaders(cluster)
        # One of them has no outcome yet, wherever one looks.
        wait_until(lambda: recovered(cluster) > 0, OUTCOME_SECONDS, "a transaction is recovered")
        for node in cluster.nodes:
            check_holds(node, level, "three", f"node {node.number}")
            with node.client() as client:
                check_eq(client.call("DOUGONG", "TRANSACTIONS"), [], "open transactions")
        check_strings_change(cluster.nodes[0], wanted_rows(level, "three"))
        check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def test_damage_in_an_old_directory(
    chosen: Sequence[int] = sample_or_all(RELEASES[1:2], RELEASES)
) -> None:
    """What an older build wrote is no excuse to pass over it."""
    for level in chosen:
        for damage in (damage_identity, damage_log, damage_tables):
            node = Server(data=str(unpack(level, "one") / "1"))
            damage(node.data)
            node.spawn()
            check(node.wait() not in (0, None), f"{damage.__name__}: it starts")
            check("damaged" in node.said(), f"{damage.__name__}: {node.said()}")


def status(node: Server) -> dict[str, Any]:
    with node.client() as client:
        return as_dict(client.call("DOUGONG", "STATUS"))


def exchange(cluster: Cluster, number: int, binary: str) -> None:
    """As an administrator would: stop one, start the other build, wait until all is well."""
    node = cluster.nodes[number - 1]
    check_eq(node.stop(), 0, f"exit status of node {number}")
    node.binary = binary
    node.start()
    for other in cluster.nodes:
        wait_until(
            lambda: status(other)["healthy"], HEALTHY_SECONDS, f"node {other.number} is healthy"
        )


def applied(cluster: Cluster, node: Server) -> list[int]:
    return [row["applied"] for row in cluster.rows(node, "GROUPS")]


def check_replicas(cluster: Cluster) -> None:
    """Each node shows its own replicas when it leads. That does the one that does not wait long,
    if no other has a longer log: so it has all there is, and is the last one to stop."""
    shown = []
    for node in cluster.nodes:
        cluster.wait_ready()  # no election is on its way
        wait_until(
            lambda: all(applied(cluster, n) == applied(cluster, node) for n in cluster.nodes),
            CAUGHT_UP_SECONDS,
            "all nodes have applied the same",
        )
        for other in sorted(cluster.nodes, key=lambda other: other is node):
            check_eq(other.stop(), 0, f"exit status of node {other.number}")
        for other in cluster.nodes:
            other.more = ["--election-timeout", "300" if other is node else "10000"]
        cluster.spawn()
        wait_leaders(cluster)
        check_eq(set(cluster.leaders().values()), {node.number}, "who leads")
        with node.client() as client:
            shown.append(read_rows(client))
    for node, rows in zip(cluster.nodes, shown):
        check_rows(rows, shown[0], f"replicas of node {node.number} beside those of node 1")


def wait_level(cluster: Cluster) -> None:
    """It rises by itself, when nobody is left who understands less."""
    for node in cluster.nodes:
        wait_until(lambda: status(node)["level"] > 0, LEVEL_SECONDS, "the level rises")
        check_eq(status(node)["upgrades_awaited"], [], "upgrades that are awaited")


def check_old_refuses(node: Server, old: str) -> None:
    """From here on there is no way back, and the build that is too old says what to do."""
    check_eq(node.stop(), 0, "exit status")
    new, node.binary = node.binary, old
    node.spawn()
    check(node.wait() not in (0, None), "an old build starts on a directory of a new level")
    check("upgrade this node" in node.said().splitlines()[-1], f"it says: {node.said()}")
    node.binary = new
    node.start()


def check_watch_sees_what_came_and_went(node: Server) -> None:
    with node.client() as client, node.client() as other:
        check_eq(client.pipeline([("WATCH", "absent"), ("GET", "absent")]), ["OK", None], "WATCH")
        check_eq(other.pipeline([("SET", "absent", 1), ("DEL", "absent")]), ["OK", 1], "SET, DEL")
        replies = client.pipeline([("MULTI",), ("SET", "absent", 2), ("EXEC",)])
        check_eq(replies, ["OK", "QUEUED", None], "EXEC")


def check_restore(cluster: Cluster, wanted: str) -> None:
    """Each node refuses what Redis 7.2 has dumped as long as one of them would when it applies."""
    for node in cluster.nodes:
        with node.client() as client:
            reply = client.call("RESTORE", f"dumped:{node.number}", 0, DUMP_OF_REDIS_7_2, "REPLACE")
            check_eq(reply, wanted, f"RESTORE at node {node.number}")


def todays_level() -> int:
    """A cluster of one is at the newest level that its build understands."""
    node = Server().start()
    wait_until(lambda: status(node)["level"] > FIRST, LEVEL_SECONDS, "the level rises")
    level: int = status(node)["level"]
    check_eq(node.stop(), 0, "exit status")
    return level


def check_awaits(cluster: Cluster, node: Server, builds: dict[int, int]) -> None:
    """The cluster rises as far as its oldest build, and awaits whoever is older than this one."""
    level = min(builds.values())
    wait_until(lambda: status(node)["level"] == level, LEVEL_SECONDS, f"level {level}")
    older = [number for number, build in builds.items() if build < builds[node.number]]
    check_eq(status(node)["upgrades_awaited"], older, "who is awaited")
    check_restore(cluster, "OK" if level > FIRST else OLD_REFUSAL)
    with node.client() as client:
        pushed, popped = client.pipeline([("LPUSH", "a list", "x"), ("RPOP", "a list")])
    if level < PAGES:
        check(f"needs level {PAGES}" in str(pushed), f"LPUSH beside an older build: {pushed}")
        check_eq(info(node)["pages"], 0, "pages beside an older build")
    else:
        check_eq([pushed, popped], [1, b"x"], "LPUSH and RPOP")


def change_long_string(cluster: Cluster, node: Server, value: bytearray) -> None:
    """Whichever build changes it, all builds read the same. `value` is changed along with it."""
    at = max(len(value), PAGED_BYTES)
    value += bytes(at - len(value)) + b"more"
    with node.client() as client:
        check_eq(client.call("SETRANGE", "long string", at, "more"), len(value), "SETRANGE")
    for reader in cluster.nodes:
        with reader.client() as client:
            check_eq(client.call("GET", "long string"), value, f"GET at node {reader.number}")


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_exchange_under_load() -> None:
    """Node by node from the first released build to 0.1.0 and to today's, all three at
    once in between; at each level there is a way back while one node is old."""
    middle, today = VERSION_0_1, todays_level()
    binaries = {level: binary_of(level) for level in (FIRST, middle)} | {today: BINARY}
    cluster = Cluster()
    builds = {node.number: FIRST for node in cluster.nodes}
    for node in cluster.nodes:
        node.binary = binaries[FIRST]
    cluster.start()
    visitors = Visitors(cluster.nodes)
    long_string = bytearray()
    change_long_string(cluster, cluster.nodes[0], long_string)
    to_middle = [(1, today), (2, today), (1, FIRST), (3, middle), (1, today)]
    for number, build in [*to_middle, (1, middle), (1, today), (3, today)]:
        visitors.check()
        exchange(cluster, number, binaries[build])
        builds[number] = build
        if build == today:
            check_awaits(cluster, cluster.nodes[number - 1], builds)
        change_long_string(cluster, cluster.nodes[number - 1], long_string)
    visitors.check()
    print(f"    {visitors.finish()}")
    for node in cluster.nodes:
        visitors.verify(node)
    check_watch_sees_what_came_and_went(cluster.nodes[0])
    check_old_refuses(cluster.nodes[1], binaries[FIRST])
    check_replicas(cluster)


def test_nobody_is_awaited_at_the_newest_level() -> None:
    """Also by a node that has not heard another one since its start."""
    cluster = Cluster(groups=1).start()
    first, _, third = cluster.nodes
    wait_level(cluster)
    check_eq(third.stop(), 0, "exit status")
    check_eq(first.stop(), 0, "exit status")
    first.start()
    wait_until(lambda: status(first)["level"] > 0, LEVEL_SECONDS, "it knows the level")
    check_eq(status(first)["upgrades_awaited"], [], "upgrades that are awaited")


def fall_behind(cluster: Cluster, node: Server, writer: Server) -> None:
    """So many bytes while it is away that the others keep them neither in memory nor in the log."""
    check_eq(node.stop(), 0, "exit status")
    with writer.client() as client:
        for number in range(BEHIND_WRITES):
            value = bytes([65 + number % 26]) * BEHIND_BYTES
            replies = client.pipeline(
                [("SET", f"{{{key}}}big", value) for key in cluster.keys.values()]
            )
            check_eq(replies, ["OK"] * cluster.groups, "SET")
    node.start()
    wait_until(
        lambda: info(node)["snapshots_taken"] >= cluster.groups,
        HEALTHY_SECONDS,
        "it has taken a snapshot of each group",
    )


def rebuild(cluster: Cluster, node: Server) -> None:
    """After a flipped byte in its log the node names the command that makes it whole again."""
    node.kill()
    damage_log(node.data)
    node.spawn()
    check(node.wait() not in (0, None), f"it serves a damaged log: {node.process.returncode}")
    check(f"dougong rebuild --data {node.data}" in node.said(), f"names no command: {node.said()}")
    words = [node.binary, "rebuild", "--data", node.data]
    subprocess.run(words, capture_output=True, check=True, timeout=30)
    node.start()
    wait_until(lambda: is_whole(cluster, node), HEALTHY_SECONDS, "it is whole again")


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_state_of_the_other_build() -> None:
    """Snapshots go from old to new nodes and back, to one that was away and to a rebuilt one; first
    at the level of the first released build, then at that of 0.1.0."""
    old, middle, new = binary_of(FIRST), binary_of(VERSION_0_1), BINARY
    cluster = Cluster(groups=1, more=["--log-size", "2mb", "--buffer-memory", "16mb"])
    first, second, third = cluster.nodes
    for node, binary in zip(cluster.nodes, (old, middle, new)):
        node.binary = binary
    cluster.start()
    fall_behind(cluster, third, first)
    rebuild(cluster, third)
    for number, binary in [(3, middle), (1, new), (2, new)]:
        exchange(cluster, number, binary)
    fall_behind(cluster, third, first)
    rebuild(cluster, third)
    rebuild(cluster, first)
    check_replicas(cluster)


@long(
    "src/model/data/",
    "src/storage/log/",
    "src/cluster/",
    "src/node/",
    "src/replication/peer/",
    "src/shard/",
)
def test_an_upgraded_cluster_is_joined() -> None:
    """The new node asks from the start, and is told why it waits. Then it replaces a founder."""
    cluster = Members(3, groups=2)
    founders = list(cluster.nodes)
    for node in founders:
        node.binary = binary_of(FIRST)
    cluster.start()
    dataset, visitors = Dataset(founders[0], 200, 1000), Visitors(founders)
    guest = Member(4)
    guest.origin = ["--join", founders[0].peer()]
    guest.spawn()
    guest.wait_said("cannot join yet: all nodes must be up and upgraded first")
    for node in founders:
        check("joined" not in guest.said(), f"it has joined too early: {guest.said()}")
        exchange(cluster, node.number, BINARY)
        visitors.check()
        if node is founders[0]:
            guest.wait_said("reason=all nodes must be up and upgraded first")
            check_says(node.verb("drain", 1, status=1), f"needs level {MAP}")
    guest.wait_said("ready listen=")
    visitors.finish()
    visitors.verify(guest)
    cluster.nodes.append(guest)
    history = History(cluster)
    cluster.remove(history.excuse(founders[0]))
    cluster.wait_voters(cluster.living())
    history.excuse(founders[1]).kill()
    history.finish()
    dataset.verify(guest)


def test_the_directory_of_one_node_is_joined(chosen: Sequence[int] = RELEASES[-1:]) -> None:
    for level in chosen:
        cluster = Members(1)
        cluster.nodes[0].data = str(unpack(level, "one") / "1")
        cluster.nodes[0].start()
        for _ in range(2):
            with_zookeeper(cluster.guest(cluster.nodes[0].peer())).start()
        cluster.wait_voters(cluster.nodes)
        cluster.nodes[0].kill()
        check_holds(cluster.nodes[2], level, "one", "a node that has joined")
        cluster.kill_all()


@long("src/", "tests/released/")
def test_the_other_levels() -> None:
    """Opens the directories that these tests leave out by default, to save time."""
    between = [level for level in levels() if level not in RELEASES]
    test_directory_of_one_node(between)
    test_directories_of_three_nodes([*between, VERSION_0_1])
    test_damage_in_an_old_directory(between)
    test_the_directory_of_one_node_is_joined(RELEASES[:-1])


if __name__ == "__main__":
    run(
        [
            test_directory_of_one_node,
            test_encrypted_directory_with_a_history,
            test_three_of_five_copies_have_all,
            test_directories_of_three_nodes,
            test_damage_in_an_old_directory,
            test_exchange_under_load,
            test_nobody_is_awaited_at_the_newest_level,
            test_state_of_the_other_build,
            test_an_upgraded_cluster_is_joined,
            test_the_directory_of_one_node_is_joined,
            test_the_other_levels,
        ],
        WATCHDOG_SECONDS,
    )
