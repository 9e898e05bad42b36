#!/usr/bin/env python3
"""Large values stay within the memory of containers."""

import helpers  # noqa: F401
import heavy
from containers import MIB, contained
from lib import long, run


@long("src/base/env/shares", "src/node/node_memory")
def test_the_largest_values_of_16_groups_fit_into_256_mib() -> None:
    with contained([256] * 3, groups=16) as cluster:
        heavy.fill(cluster, 32)
        heavy.values(cluster, 9 * MIB, writers=6, readers=36)
        for key in cluster.keys.values():
            heavy.at_once(cluster, 1, lambda _: [[("SET", key, heavy.piece(0, 9 * MIB))]])
        heavy.at_once(cluster, 3, lambda _: [[("MGET", *cluster.keys.values())]])
        heavy.at_once(cluster, 3, lambda _: [[("SET", "k:0", heavy.NOISE)]])
        heavy.elements(cluster, 24)
        heavy.crash(cluster)


@long("src/storage/store/engine_rocks_level_0")
def test_many_of_the_largest_elements_fit_into_256_mib() -> None:
    """Each is a block, and there are enough of them to fill the first level of the store."""
    with contained([256] * 3, groups=16) as cluster:
        heavy.elements(cluster, 150, readers=48)
        heavy.crash(cluster)


if __name__ == "__main__":
    tests = [
        test_the_largest_values_of_16_groups_fit_into_256_mib,
        test_many_of_the_largest_elements_fit_into_256_mib,
    ]
    run(tests, 900)
