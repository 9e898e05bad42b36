#!/usr/bin/env python3
"""Disks that get full: writes are refused with MISCONF, reads go on, nothing acknowledged is lost,
and writes come back by themselves when there is space again.
"""

import time

import helpers  # noqa: F401
from cluster import Cluster
from lib import Server, check, check_eq, long, run, sample_or_all, wait_until
from load import Load, info
from small_disk import (
    MIB,
    RESUME_SECONDS,
    Disk,
    check_refuses,
    is_full,
    start_on_full_disk,
    takes_writes,
)

DISK_MIB = sample_or_all(260, 400)
VALUE_BYTES = 20000
WRITES = sample_or_all(1000, 3000)
FILL_SECONDS = 120
FULL_SECONDS = 6
WATCHDOG_SECONDS = 280


@long("src/storage/log/", "src/storage/store/", "src/cluster/disk/")
def test_a_node_that_fills_its_disk():
    """Filled by its own data; made larger (as a volume is), it goes on; then kill -9."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        load = Load([node], value_bytes=VALUE_BYTES, keys=1 << 30)
        load.start()
        # Full, the node first drops what it can; then nothing goes any more.
        wait_until(lambda: time.monotonic() - load.acked_at > FULL_SECONDS, FILL_SECONDS, "MISCONF")
        check_refuses(node, "full")
        load.finish()
        check_eq(set(load.refused), {"MISCONF"}, "refusals")
        check(load.count * VALUE_BYTES > DISK_MIB * MIB // 10, f"full after {load.count} writes")
        print(
            f"    full after {load.count * VALUE_BYTES / MIB:.0f} MiB on a disk of {DISK_MIB} MiB, "
            f"{disk.free_bytes() / MIB:.0f} MiB left"
        )
        load.verify(node, "full")
        disk.grow(2 * DISK_MIB)
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume on a larger disk")
        more = Load([node], "more", value_bytes=VALUE_BYTES, keys=1000)
        more.start()
        more.wait_writes(1000, 20)
        node.kill()
        more.finish()
        node.start()
        load.verify(node, "after kill -9")
        more.verify(node, "after kill -9")
        check_eq(node.stop(), 0, "exit status")


def test_a_file_that_takes_all_space():
    """All at once under load, several times; killed and started while there is none."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        load = Load([node], value_bytes=2000, keys=4000)
        load.start()
        for round_number in range(sample_or_all(2, 3)):
            load.wait_writes(WRITES, 20, f"round {round_number}: writes go on")
            disk.fill()
            wait_until(lambda: is_full(node), RESUME_SECONDS, f"round {round_number}: MISCONF")
            if round_number == 1:
                node.kill()
                start_on_full_disk(disk, node)
            time.sleep(1)
            check_refuses(node, f"round {round_number}")
            disk.empty()
            wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume")
        disk.fill()
        check_refuses(node, "at the end")
        load.finish()
        load.verify(node, "full")
        disk.empty()
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume")
        node.kill()
        node.start()
        print(f"    {load.count} acknowledged writes of {load.verify(node, 'at the end')} keys")
        check_eq(node.stop(), 0, "exit status")


@long("src/storage/log/", "src/storage/store/", "src/cluster/disk/")
def test_little_data_on_a_small_disk():
    """The log must not need a disk many times as large as the data: the same keys, overwritten."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        load = Load([node], value_bytes=VALUE_BYTES, keys=200, size_max=2 * DISK_MIB * MIB)
        load.start()
        wait_until(lambda: load.is_done or load.wrong, 60, "all is written")
        load.finish()
        print(
            f"    {load.count * VALUE_BYTES / MIB:.0f} MiB written, longest pause "
            f"{load.longest_pause:.1f} s, refused {load.refused}"
        )
        check(load.longest_pause < RESUME_SECONDS, f"writes stood for {load.longest_pause:.0f} s")
        check(load.count * VALUE_BYTES > DISK_MIB * MIB, f"only {load.count} writes were taken")
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes are taken in the end")
        load.verify(node, "at the end")
        check_eq(node.stop(), 0, "exit status")


def check_all_take_writes(cluster, what, nodes=None):
    cluster.wait_ready(nodes, RESUME_SECONDS)
    for node in nodes or cluster.nodes:
        check(node.is_running(), f"{what}: node {node.number} is dead: {node.said()}")


def test_one_of_three_has_no_space():
    """Others lead its groups; it reads on, and catches up by itself."""
    with Disk(DISK_MIB) as disk:
        cluster = Cluster()
        small = cluster.nodes[1]
        small.data = disk.data
        cluster.start()
        load = Load(cluster.nodes, value_bytes=2000, keys=4000)
        load.start()
        load.wait_writes(WRITES, 20)
        disk.fill()
        wait_until(lambda: info(small).get("disk_full") == 1, RESUME_SECONDS, "disk_full in INFO")
        load.wait_writes(WRITES, 20, "two of three go on")
        time.sleep(2)
        check_eq(len(cluster.living()), 3, "living nodes")
        load.finish()
        for node in cluster.nodes:
            load.verify(node, f"full, by node {node.number}")

        load = Load(cluster.nodes, "second", value_bytes=2000, keys=4000)
        load.start()
        load.wait_writes(WRITES, 20, "two of three go on")
        disk.empty()
        check_all_take_writes(cluster, "with space again")
        wait_until(lambda: info(small)["disk_full"] == 0, RESUME_SECONDS, "disk_full in INFO")
        load.finish()
        cluster.nodes[0].kill()  # so the small one counts
        check_all_take_writes(cluster, "without the first", cluster.nodes[1:])
        load.verify(small, "by the small one")
        print(f"    refused meanwhile: {load.refused}")
        cluster.kill_all()


if __name__ == "__main__":
    tests = [
        test_a_node_that_fills_its_disk,
        test_a_file_that_takes_all_space,
        test_little_data_on_a_small_disk,
        test_one_of_three_has_no_space,
    ]
    run(tests, WATCHDOG_SECONDS)
