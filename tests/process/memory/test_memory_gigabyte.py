#!/usr/bin/env python3
"""A container of 1 GiB takes values of 64 MiB."""

import helpers  # noqa: F401
import heavy
from containers import MIB, contained
from lib import check_eq, long, run


@long("src/base/env/shares")
def test_values_of_64_mib_fit_into_1_gib() -> None:
    with contained([1024] * 3, groups=16) as cluster:
        heavy.values(cluster, 64 * MIB, writers=3, readers=9)
        heavy.crash(cluster)


@long("src/base/env/shares")
def test_scripts_and_slow_readers_fit_into_1_gib() -> None:
    with contained([1024] * 3, groups=1) as cluster:
        heavy.scripts(cluster)
        heavy.slow_readers(cluster, 200, 900_000)


@long("src/base/env/shares", "src/storage/store/engine_rocks_options")
def test_elements_and_copies_fit_into_1_gib() -> None:
    with contained([1024], groups=16) as cluster:
        heavy.elements(cluster, 20)
        heavy.copies(cluster)
        heavy.transactions(cluster, 63, 1000)
        heavy.crash(cluster)


@long("src/base/env/shares")
def test_elements_of_64_mib_fit_into_2_gib() -> None:
    """The manifests for containers have this limit."""
    with contained([2048], groups=16) as cluster:
        check_eq(heavy.call(cluster.nodes[0], "HSET", "h:0", "f", heavy.NOISE), 1, "HSET")
        heavy.elements(cluster, 20)
        heavy.crash(cluster)


if __name__ == "__main__":
    run(
        [
            test_values_of_64_mib_fit_into_1_gib,
            test_scripts_and_slow_readers_fit_into_1_gib,
            test_elements_and_copies_fit_into_1_gib,
            test_elements_of_64_mib_fit_into_2_gib,
        ],
        900,
    )
