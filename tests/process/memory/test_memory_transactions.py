#!/usr/bin/env python3
"""Transactions, scripts and commands that copy stay within the memory of containers."""

import helpers  # noqa: F401
import heavy
from containers import contained
from lib import long, run


def transact(limit_mib: int, groups: int, mib: int, keys: int) -> None:
    with contained([limit_mib] * 3, groups) as cluster:
        heavy.fill(cluster, 16)
        heavy.transactions(cluster, mib, keys)
        heavy.transactions(cluster, 12, 300_000)
        heavy.scripts(cluster)
        heavy.copies(cluster)
        heavy.crash(cluster)


@long("src/base/env/shares", "src/command/growth")
def test_transactions_of_one_group_fit_into_256_mib() -> None:
    transact(256, 1, 9, 88_000)


@long("src/base/env/shares", "src/command/growth")
def test_transactions_of_16_groups_fit_into_256_mib() -> None:
    transact(256, 16, 9, 88_000)


if __name__ == "__main__":
    run(
        [
            test_transactions_of_one_group_fit_into_256_mib,
            test_transactions_of_16_groups_fit_into_256_mib,
        ],
        900,
    )
