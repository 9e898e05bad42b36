#!/usr/bin/env python3
"""Crowds and slow readers stay within the memory of containers."""

from contextlib import ExitStack

import helpers  # noqa: F401
import heavy
from containers import contained
from lib import check_eq, long, run


@long("src/base/env/shares", "src/shard/reads/", "src/ports/front/budget")
def test_slow_readers_fit_into_256_mib() -> None:
    with contained([256] * 3, groups=16) as cluster:
        heavy.fill(cluster, 32)
        for size in (100_000, 900_000, 3_000_000):
            heavy.slow_readers(cluster, 150, size)
        heavy.check_equal(cluster)


@long("src/base/env/shares", "src/ports/front/budget")
def test_all_clients_at_once_fit_into_256_mib() -> None:
    with contained([256] * 3, groups=1) as cluster, ExitStack() as stack:
        node = cluster.nodes[0]
        heavy.fill(cluster, 32)
        check_eq(heavy.figure(node, "maxclients"), 4096, "maxclients")
        crowd = [stack.enter_context(node.client(heavy.SECONDS)) for _ in range(4000)]
        for i, client in enumerate(crowd):
            client.send(client.encode("SET", i, heavy.piece(i, 16_000)))
            client.send(client.encode("GET", "k:0:0"))
        for client in crowd:
            heavy.check_answered(client, 2)


if __name__ == "__main__":
    run([test_slow_readers_fit_into_256_mib, test_all_clients_at_once_fit_into_256_mib], 900)
