#!/usr/bin/env python3
"""Copies, leaders and load spread over the nodes, and `dougong ring` shows and foretells it."""

import json
import math
import re
import time
from collections import Counter
from itertools import combinations
from pathlib import Path
from typing import Any, Callable, Sequence
from xml.etree import ElementTree

import helpers  # noqa: F401
from history import History
from lib import check, check_eq, free_port, long, run, temp_dir, wait_until
from load import info
from members import SETTLE_SECONDS, Facts, Member, Members, Dataset, check_says

WATCHDOG_SECONDS = 280
COPIES = 3
SHARE_SECONDS = 30  # After the last move, each node leads its share within this time.
ROUND_SECONDS = 2
QUICK = ["--spread-after", f"{ROUND_SECONDS}s"]
HOT_ROUNDS = 3  # HOT_LEADER_ROUNDS
LOAD_MIN = 200  # With fewer commands a second, no node counts as hot.
WRITE_PAUSE_SECONDS = 0.2
ODD_ZONE = 'a<&"b'
SVG = "{http://www.w3.org/2000/svg}"
REPLICA_LINE = re.compile(r"replica (created|dropped) group=([1-9]\d*)")

Copy = tuple[int, int]  # group and node


def ring(node: Member, *words: object) -> list[Facts]:
    rows: list[Facts] = json.loads(node.verb("ring", "--json", *words))
    return rows


def copies_at(node: Member) -> set[Copy]:
    return {(row["group"], number) for row in node.table("GROUPS") for number in row["replicas"]}


def replica_events(node: Member) -> list[tuple[str, Copy]]:
    lines = REPLICA_LINE.findall(Path(node.output).read_text())
    return [(event, (int(group), node.number)) for event, group in lines]


def copies_made(cluster: Members, undone: Sequence[Copy] = ()) -> int:
    """Counts the replicas of data groups that were ever begun, also those that were given up.

    None may be created twice, except once for each time that it is in `undone`.
    """
    made, held, twice = 0, set[Copy](), Counter[Copy]()
    for node in cluster.nodes:
        for event, copy in replica_events(node):
            if event == "dropped":
                held.discard(copy)
            elif copy in held:
                twice[copy] += 1
            else:
                held.add(copy)
                made += 1
    check_eq(sorted(twice - Counter(undone)), [], "copies that were created twice")
    return made


def kill_amid_copies(node: Member) -> list[Copy]:
    """Returns the new replicas that may not be in its log yet, and that it then creates again."""
    voting = {row["group"] for row in node.table("GROUPS") if node.number in row["voting"]}
    node.kill()
    last = {copy: event for event, copy in replica_events(node)}
    return [copy for copy, event in last.items() if event == "created" and copy[0] not in voting]


def wait_moved(cluster: Members) -> None:
    """All nodes have the same map, and nothing in it is left to do."""

    def is_done() -> bool:
        maps = {node.call("DOUGONG", "MAP") for node in cluster.living()}
        return len(maps) == 1 and not cluster.living()[0].table("MOVES")

    wait_until(is_done, SETTLE_SECONDS, "the moves are done")


def write_a_little(cluster: Members) -> None:
    """A disk is judged by its last writes. After a slow one, an idle node is given no leadership."""
    cluster.takes_writes(cluster.living()[0])
    time.sleep(WRITE_PAUSE_SECONDS)


def wait_shares(cluster: Members, shares: Sequence[float]) -> None:
    """The living nodes hold so many copies within one, and lead a third of them, rounded."""
    wanted = {node.number: share for node, share in zip(cluster.living(), shares, strict=True)}

    def is_held(node: Member) -> bool:
        held = Counter(number for group, number in copies_at(node) if group > 0)
        return set(held) <= set(wanted) and all(abs(held[n] - wanted[n]) <= 1 for n in wanted)

    def is_led(node: Member) -> bool:
        write_a_little(cluster)
        rows = node.table("GROUPS")[1:]
        held = Counter(number for row in rows for number in row["replicas"])
        led = Counter(row["leader"] for row in rows)
        return None not in led and all(abs(led[n] - held[n] / COPIES) < 1 for n in wanted)

    cluster.wait_all(is_held, f"the nodes hold {wanted}", SETTLE_SECONDS)
    wait_moved(cluster)
    cluster.wait_all(lambda node: is_held(node) and is_led(node), "even leaders", SHARE_SECONDS)


def wait_even(cluster: Members) -> None:
    count = len(cluster.living())
    wait_shares(cluster, [COPIES * cluster.groups / count] * count)


def wait_zones(cluster: Members, zones: Sequence[str]) -> None:
    cluster.wait_placed(
        lambda row: row["group"] == 0
        or sorted(zones[n - 1] for n in row["replicas"]) == sorted(set(zones)),
        "a copy in each zone",
    )


def restart(node: Member, *words: str) -> None:
    check_eq(node.stop(), 0, "exit status")
    node.options = [*QUICK, *words]
    node.start()


# ---- growing and shrinking -----------------------------------------------------------------------


def test_a_join_with_a_crash_and_then_another_weight() -> None:
    cluster, zones = Members(3, 8, QUICK), ["a", "b", "c", "a"]
    for node, zone in zip(cluster.nodes, zones):
        node.options += ["--zone", zone]
    cluster.start().wait_planned()
    dataset, new = Dataset(cluster.nodes[0], 200, 100), cluster.guest(cluster.nodes[0].peer())
    new.options += ["--zone", zones[-1]]
    new.start()
    wait_until(lambda: replica_events(new), SETTLE_SECONDS, "a copy has begun")
    undone = kill_amid_copies(new)
    new.start()
    wait_moved(cluster)
    check_eq(copies_made(cluster, undone), 4, "the copies for half of a zone")
    restart(new, "--zone", zones[-1], "--weight", "3")
    wait_shares(cluster, [2, 8, 8, 6])
    wait_zones(cluster, zones)
    check_eq(copies_made(cluster, undone), 6, "the copies for three quarters of a zone")
    dataset.verify(new)


def join_with_a_crash(history: History, choose: Callable[[Facts], int]) -> list[Copy]:
    """While a group is copied to the new node, the node chosen from its row is killed."""
    cluster = history.cluster
    new = history.add(cluster.join())
    arriving: list[Facts] = []

    def is_copying() -> bool:
        groups = new.table("GROUPS")[1:]
        arriving[:] = [row for row in groups if row["here"] and new.number not in row["voting"]]
        return bool(arriving) and all(row["leader"] for row in arriving)

    wait_until(is_copying, SETTLE_SECONDS, "a copy is under way")
    victim = cluster.nodes[choose(arriving[-1]) - 1]
    undone = kill_amid_copies(history.excuse(victim))
    history.add(victim.start())
    wait_moved(cluster)
    history.go_on()
    return undone


@long("lib/", "src/cluster/", "src/node/", "src/planning/placement/")
def test_three_six_four_nodes_under_load() -> None:
    slow = ["--snapshot-rate", "4mb", "--cache-memory", "8mb", "--log-size", "2mb"]
    cluster = Members(3, 32, [*slow, "--down-out", "5s"]).start()
    dataset, history = Dataset(cluster.nodes[0], 2000, 8000), History(cluster)
    total = COPIES * cluster.groups

    def judge(what: str, optimum: int, before: int) -> int:
        made = copies_made(cluster, undone) - before
        print(f"    {what}: {made} copies, and the optimum is {optimum}")
        check(0 < made <= 1.05 * optimum, f"{what}: {made} copies instead of {optimum}")
        return before + made

    undone = join_with_a_crash(history, lambda row: len(cluster.nodes))
    undone += join_with_a_crash(history, lambda row: row["leader"])
    undone += join_with_a_crash(history, lambda row: cluster.leader(0).number)
    began = time.monotonic()
    wait_even(cluster)
    print(f"    six nodes led their shares {time.monotonic() - began:.1f} s after the last move")
    made = judge("three joins", sum(total // count for count in (4, 5, 6)), 0)

    leaving = history.excuse(cluster.leader(0))
    lost = ring(leaving)[leaving.number - 1]["copies"]
    cluster.remove(leaving)
    wait_moved(cluster)
    made = judge("a removal", lost, made)

    dead = history.excuse(cluster.leader(0))
    lost = sum(group > 0 and number == dead.number for group, number in copies_at(dead))
    dead.kill()
    wait_even(cluster)
    judge("a death", lost, made)
    history.finish()
    check(any(info(node)["snapshots_taken"] for node in cluster.living()), "no snapshot was needed")
    dataset.verify(cluster.living()[-1])


@long("lib/", "src/cluster/", "src/node/", "src/planning/placement/")
def test_an_outage_copies_nothing_and_the_leaders_come_back() -> None:
    cluster = Members(4, 8, QUICK).start()
    cluster.wait_planned()
    first, *_, away = cluster.nodes
    before = copies_at(first)
    away.kill()
    wait_until(lambda: first.about(away)["health"] == "down", SETTLE_SECONDS, "it is down")
    check_eq([row["leads"] for row in ring(first)][-1], 0, "groups that it leads")
    check_eq({row["to"] for row in ring(first, "--remove", away.number)}, {1, 2, 3}, "its heirs")
    check_says(first.verb("ring", "--add", "new:1"), "node 4 is down, so more may move")
    away.start()
    wait_even(cluster)
    check_eq([row["leads"] for row in ring(first)], [2] * 4, "groups that the nodes lead")
    check_eq((copies_at(first), copies_made(cluster)), (before, 0), "the copies, and new ones")


@long("lib/", "src/cluster/", "src/node/", "src/planning/placement/")
def test_restarts_with_another_weight_and_in_zones() -> None:
    cluster = Members(5, 12, QUICK).start()
    dataset, first = Dataset(cluster.nodes[0], 200, 100), cluster.nodes[0]

    restart(first, "--weight", "2")
    wait_shares(cluster, [12, 6, 6, 6, 6])
    check_eq([row["share"] for row in ring(first)], [12, 6, 6, 6, 6], "the shares")
    zones = ["a", "a", "b", "b", "c"]
    for node, zone in zip(cluster.nodes, zones):
        restart(node, "--zone", zone)
    wait_zones(cluster, zones)
    wait_shares(cluster, [6, 6, 6, 6, 12])
    for node in cluster.nodes[:2]:
        node.kill()
    dataset.verify(cluster.nodes[-1])


# ---- load ----------------------------------------------------------------------------------------


def test_a_node_with_a_full_disk_holds_up_no_repair() -> None:
    cluster = Members(4, 8).start()
    full = Member(5, ["--disk-reserve", "1000000gb"])
    full.origin = ["--join", cluster.nodes[0].peer()]
    full.start()
    cluster.remove(cluster.nodes[3])
    for row in cluster.nodes[0].table("GROUPS")[1:]:
        check_eq(sorted(row["voting"]), [1, 2, 3], f"the voters of group {row['group']}")
    check_says(cluster.nodes[0].status()["healing"], "node 5 has no room")


def load_two_groups(cluster: Members) -> float:
    """Reads two groups of one leader until they have two. Returns how long that took."""
    wait_even(cluster)
    leaders = {group: cluster.leader(group) for group in range(1, cluster.groups + 1)}
    busy = next(pair for pair in combinations(leaders, 2) if leaders[pair[0]] is leaders[pair[1]])
    # One pipeline a second is load enough, so the speed of this client does not matter.
    reads = [("GET", cluster.keys[group]) for group in busy] * LOAD_MIN
    began = time.monotonic()

    def read_and_look() -> bool:
        check_eq(set(client.pipeline(reads)), {b"ready"}, "GET")
        write_a_little(cluster)
        now = cluster.leaders()
        return len({now[group] for group in busy if group in now}) == 2

    with cluster.nodes[0].client() as client:
        wait_until(read_and_look, SETTLE_SECONDS, "the leaders follow the load")
    return time.monotonic() - began


def test_two_busy_groups_get_different_leaders() -> None:
    cluster = Members(3, 6, QUICK).start()
    load_two_groups(cluster)
    wait_even(cluster)


@long("lib/", "src/cluster/", "src/node/", "src/planning/placement/")
def test_a_brief_load_moves_no_leader() -> None:
    took = load_two_groups(Members(3, 6, QUICK).start())
    check(took > (HOT_ROUNDS - 1) * ROUND_SECONDS, f"a load of {took:.1f} s has moved a leader")


# ---- dougong ring --------------------------------------------------------------------------------


def check_picture(path: Path, copies: set[Copy]) -> str:
    """Returns all its text."""
    picture = ElementTree.parse(path).getroot()
    bands = [band.findtext(f"{SVG}title") for band in picture.iter(f"{SVG}path")]
    wanted = [f"group {group} on node {number}" for group, number in copies if group > 0]
    check_eq(Counter(bands), Counter(wanted), "the bands")
    return "".join(picture.itertext())


def check_forecast(cluster: Members, words: Sequence[object], change: Callable[[], Any]) -> None:
    node, picture = cluster.nodes[0], Path(temp_dir(), "ring.svg")
    text, before, made = node.call("DOUGONG", "MAP"), copies_at(node), copies_made(cluster)
    moves = ring(node, *words, "--svg", picture)
    check_eq(len(node.verb("ring", *words).splitlines()), len(moves) + 1, "lines of the table")
    check_eq(node.call("DOUGONG", "MAP"), text, "the map after a forecast")
    change()
    wait_moved(cluster)
    after = copies_at(node)
    check_eq(after - before, {(move["group"], move["to"]) for move in moves}, "new copies")
    given = {(move["group"], move["from"]) for move in moves if move["from"]}
    check_eq({c for c in before - after if c[0]}, {c for c in given if c[0]}, "dropped copies")
    check_eq(copies_made(cluster) - made, sum(move["group"] > 0 for move in moves), "copies made")
    check_picture(picture, after)


def check_ring(cluster: Members, joins: Sequence[Sequence[str]]) -> None:
    """Nodes join with these options, the last of them in ODD_ZONE, and then node 2 leaves."""
    cluster.wait_planned()
    first = cluster.nodes[0]
    for words in joins:
        guest = Member(len(cluster.nodes) + 1, words)
        guest.origin = ["--join", first.peer()]
        wait_moved(cluster)
        check_forecast(
            cluster, ["--add", guest.address(), *words], lambda: cluster.nodes.append(guest.start())
        )
    leaving = cluster.nodes[1]
    check_forecast(cluster, ["--remove", leaving.address()], lambda: cluster.remove(leaving))
    check_eq(first.verb("ring", "--remove", leaving.number), "nothing would move\n", "once more")

    picture = Path(temp_dir(), "ring.svg")
    rows = ring(first, "--svg", picture)
    shown = {(group, row["node"]) for row in rows for group in row["groups"]}
    check_eq(shown, {copy for copy in copies_at(first) if copy[0] > 0}, "who holds what")
    check_eq([row["node"] for row in rows], [1, *range(3, len(cluster.nodes) + 1)], "the nodes")
    check(math.isclose(sum(row["share"] for row in rows), len(shown), abs_tol=0.3), f"{rows}")
    check_says(check_picture(picture, shown), f"in {ODD_ZONE}: holds {rows[-1]['copies']}")


def test_ring_foretells_a_join_and_a_removal() -> None:
    check_ring(Members(3, 8).start(), [["--zone", ODD_ZONE, "--weight", "2"]])


@long("lib/", "src/cluster/", "src/node/", "src/planning/placement/")
def test_ring_for_seven_unequal_nodes() -> None:
    joins = [[], ["--weight", "2"], ["--zone", ODD_ZONE, "--host", "other"]]
    check_ring(Members(4, 16).start(), joins)


def test_ring_of_one_group_and_its_refusals() -> None:
    node, picture = Members(1).start().nodes[0], Path(temp_dir(), "ring.svg")
    (row,) = ring(node, "--svg", picture)
    check_eq((row["share"], row["copies"], row["leads"], row["groups"]), (1, 1, 1, [1]), "its row")
    check_picture(picture, {(1, 1)})
    new = f"127.0.0.1:{free_port()}"
    check_eq([row["group"] for row in ring(node, "--add", new, "--svg", picture)], [0, 1], "moves")
    check_picture(picture, {(1, 1), (1, 2)})
    for words, text, status in [
        (["1"], "unknown option", 2),
        (["--add", "nowhere"], "HOST:PORT", 2),
        (["--add", new, "--remove", "1"], "not both", 2),
        (["--add", new, "--weight", "0"], "from 1 to 1000", 2),
        (["--zone", "a"], "need --add", 2),
        (["--remove", "9"], "there is no node 9", 1),
        (["--remove", "4294967297"], "there is no node 4294967297", 1),
        (["--remove", new], "no node has this address", 1),
        (["--remove", "1"], "join another node first", 1),
        (["--svg", str(picture / "below")], f"{picture}/below: Not a directory", 1),
    ]:
        said = node.verb("ring", *words, status=status)
        check_says(said, "dougong: ", text)
        check_eq(said.count("\n"), 1, f"lines of {said!r}")
    check_eq(node.stop(), 0, "exit status")
    check_says(node.verb("ring", status=1), node.address())


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
