#!/usr/bin/env python3
"""All directories of a cluster go back to a backup. Its tokens and versions must still rise, because
another database remembers the highest that it has seen."""

import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import Cluster, as_dict
from lib import BINARY, Server, check, check_eq, long, run, temp_dir, wait_until
from released import binary_of
from released_state import done

WAIT_SECONDS = 20
PATIENT = ["--request-timeout", str(WAIT_SECONDS * 1000)]
BEFORE_FLOOR = 8  # the last level at which the operation counter does not follow the time
FLOOR_WAIT_SECONDS = 3  # as in src/cluster/members/level.c
LATE_SECONDS = 0.2  # The last node starts so long after the first write has been sent.
WATCHDOG_SECONDS = 200


def back_up(cluster: Cluster) -> str:
    cluster.stop_all()
    backup = temp_dir()
    for node in cluster.nodes:
        shutil.copytree(node.data, f"{backup}/{node.number}")
    return backup


def restore(cluster: Cluster, backup: str) -> None:
    cluster.kill_all()
    for node in cluster.nodes:
        shutil.rmtree(node.data)
        shutil.copytree(f"{backup}/{node.number}", node.data)


def start(nodes: list[Server]) -> None:
    """Nothing is written, and the level is not waited for."""
    for node in nodes:
        node.start()


def numbers(cluster: Cluster) -> list[list[int]]:
    """For each group, a token and the version of a new key."""
    found = []
    with cluster.nodes[0].client() as client:
        for key in cluster.keys.values():
            token = done(client, "LOCK.ACQUIRE", key, "me")[0]
            done(client, "LOCK.RELEASE", key, "me", token)
            done(client, "DEL", key)
            done(client, "SET", key, "x", "NX")
            found.append([int(token), int(done(client, "OBJECT", "VERSION", key))])
    return found


def check_above(after: list[list[int]], before: list[list[int]]) -> None:
    for group, (new, old) in enumerate(zip(after, before), 1):
        check(min(new) > max(old), f"group {group}: {old} before the restore, {new} after it")


def check_restores(count: int, groups: int) -> None:
    """The same backup is used twice, so the terms repeat too."""
    cluster = Cluster(count, groups, PATIENT).start()
    before = numbers(cluster)
    backup = back_up(cluster)
    for _ in range(3):
        start(cluster.nodes)
        after = numbers(cluster)
        check_above(after, before)
        before = numbers(cluster)
        restore(cluster, backup)


@long("src/cluster/", "src/node/", "src/model/lock/")
def test_one_group() -> None:
    check_restores(3, 1)


def test_sixteen_groups() -> None:
    check_restores(3, 16)


def test_a_cluster_of_one() -> None:
    check_restores(1, 2)


def restore_level_8(count: int) -> tuple[Cluster, list[list[int]]]:
    """Returns a stopped cluster of today's build on a backup of 0.1.0, and the numbers that
    0.1.0 has given out after the backup."""
    cluster = Cluster(count, 2, PATIENT)
    for node in cluster.nodes:
        node.binary = binary_of(BEFORE_FLOOR)
    numbers(cluster.start())
    backup = back_up(cluster)
    start(cluster.nodes)
    before = numbers(cluster)
    restore(cluster, backup)
    for node in cluster.nodes:
        node.binary = BINARY
    return cluster, before


def check_first_writes(cluster: Cluster, before: list[list[int]]) -> None:
    """Nothing is promised if the machine is so busy that the level takes longer than writes wait."""
    began = time.monotonic()
    after = numbers(cluster)
    if time.monotonic() - began < FLOOR_WAIT_SECONDS:
        check_above(after, before)
    else:
        print("    the level came too late to judge the tokens")


@long("src/cluster/", "src/node/", "src/model/lock/")
def test_a_backup_of_one_node_of_level_8() -> None:
    cluster, before = restore_level_8(1)
    start(cluster.nodes)
    check_first_writes(cluster, before)


@long("src/cluster/", "src/node/", "src/model/lock/")
def test_a_backup_of_level_8_with_a_late_node() -> None:
    """Two nodes are a majority, but the level rises only with the third."""
    cluster, before = restore_level_8(3)
    start(cluster.nodes[:2])
    wait_until(lambda: len(cluster.leaders()) == 3, WAIT_SECONDS, "leaders")
    with ThreadPoolExecutor(1) as pool:
        checked = pool.submit(check_first_writes, cluster, before)
        time.sleep(LATE_SECONDS)
        cluster.nodes[2].spawn()
        checked.result()


@long("src/cluster/", "src/node/", "src/model/lock/")
def test_a_backup_of_level_8_serves_without_a_node() -> None:
    cluster, _ = restore_level_8(3)
    start(cluster.nodes[:2])
    numbers(cluster)
    with cluster.nodes[0].client() as client:
        check_eq(as_dict(client.call("DOUGONG", "STATUS"))["level"], BEFORE_FLOOR, "the level")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
