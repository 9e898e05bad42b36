#!/usr/bin/env python3
"""Deleting a large list frees full disks, although its pages are removed only by later entries."""

import contextlib
import random
import time

import helpers  # noqa: F401
from cluster import Cluster
from lib import check_eq, long, run, wait_until
from load import info
from small_disk import MIB, RESUME_SECONDS, Disk, is_full, takes_writes

DISK_MIB = 300
LIST_MIB = 72
LEFT_MIB = 56  # This is enough for deletions and for nothing else.
# A node compacts once without a cause after two seconds of a full disk, which must be over.
FIRST_RECLAIM_SECONDS = 3
WATCHDOG_SECONDS = 200


def keep_full(disks: list[Disk]) -> None:
    """Takes the space that the nodes free on their own, until they have been quiet for a while."""
    taken_at = time.monotonic()
    while time.monotonic() - taken_at < FIRST_RECLAIM_SECONDS:
        for disk in disks:
            with open(disk.filler, "ab", buffering=0) as filler:
                while disk.free_bytes() > LEFT_MIB * MIB:
                    filler.write(bytes(MIB))
                    taken_at = time.monotonic()
        time.sleep(0.1)


def check_list_frees(element_bytes: int) -> None:
    cluster = Cluster(groups=1, more=["--log-size", "8mb"])
    rng = random.Random(element_bytes)
    count = MIB // element_bytes
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(Disk(DISK_MIB)) for _ in cluster.nodes]
        for node, disk in zip(cluster.nodes, disks):
            node.data = disk.data
        first = cluster.start().nodes[0]
        with first.client() as client:
            for number in range(1, LIST_MIB + 1):
                elements = [rng.randbytes(element_bytes) for _ in range(count)]
                check_eq(client.call("RPUSH", "list", *elements), number * count, "RPUSH")
        keep_full(disks)
        wait_until(lambda: is_full(first), RESUME_SECONDS, "MISCONF")
        with first.client() as client:
            check_eq(client.call("DEL", "list"), 1, "DEL on full disks")
        for node in cluster.nodes:
            wait_until(lambda: not info(node)["disk_full"], RESUME_SECONDS, "space comes back")
            wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume")
            wait_until(lambda: not info(node)["pages_to_remove"], RESUME_SECONDS, "no page is left")


@long("src/model/keyspace/", "src/shard/upkeep/chores")
def test_small_elements() -> None:
    check_list_frees(500)


@long("src/model/keyspace/", "src/shard/upkeep/chores")
def test_elements_of_a_mebibyte() -> None:
    check_list_frees(MIB)


if __name__ == "__main__":
    run([test_small_elements, test_elements_of_a_mebibyte], WATCHDOG_SECONDS)
