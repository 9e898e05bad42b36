#!/usr/bin/env python3
"""A small node keeps up with larger ones, and replays its log, within its memory."""

import helpers  # noqa: F401
import heavy
from containers import MIB, check_refused, contained
from lib import long, run, wait_until


@long("src/base/env/shares", "src/node/node_memory", "src/replication/consensus/replica_pull")
def test_a_small_follower_catches_up_with_large_leaders() -> None:
    with contained([8192, 8192, 256], groups=16) as cluster:
        *large, small = cluster.nodes
        for node in large:
            wait_until(lambda: heavy.figure(node, "element_bytes_max") == 2 * MIB, 60, "the limit")
        small.kill()
        check_refused(heavy.call(large[0], "SET", "k:0", heavy.NOISE))
        writes = [[("SET", key, heavy.piece(0, 9 * MIB))] for key in cluster.keys.values()]
        heavy.at_once(cluster, 1, lambda _: writes, may_fail=False)
        small.start()
        heavy.fill(cluster, 32)
        heavy.check_equal(cluster)


@long("src/base/env/shares", "src/node/node_memory")
def test_a_snapshot_fits_into_256_mib() -> None:
    with contained([256] * 3, groups=1) as cluster:
        cluster.nodes[2].kill()
        heavy.fill(cluster, 128)
        cluster.nodes[2].start()
        heavy.fill(cluster, 32, "meanwhile")
        heavy.check_equal(cluster)


@long("src/base/env/shares", "src/node/node_start")
def test_a_log_that_is_larger_than_the_memory_is_replayed() -> None:
    with contained([256], groups=1, more=["--log-size", "1gb"]) as cluster:
        # So short a row never fills a memtable, whose flush would shorten the replay.
        write = [("SET", "k:0", heavy.piece(0, MIB // 128))] * 128
        heavy.at_once(cluster, 1, lambda _: [write] * 300, may_fail=False)
        heavy.crash(cluster)


if __name__ == "__main__":
    run(
        [
            test_a_small_follower_catches_up_with_large_leaders,
            test_a_snapshot_fits_into_256_mib,
            test_a_log_that_is_larger_than_the_memory_is_replayed,
        ],
        900,
    )
