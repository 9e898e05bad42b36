#!/usr/bin/env python3
"""A backup and a split get through an overload that has no lull of its own."""

import time
from dataclasses import replace
from functools import partial, update_wrapper

import helpers  # noqa: F401
from backlog import KINDS, Backlog, Site
from lib import check_eq, long, run, some_in_a_proof

BACKLOG_SECONDS, BUILD_UP_SECONDS = 2.5, 2
# So many take turns, and the backlog of the others stays while one waits for its last reply.
CONNECTIONS_MIN = 8
LOADS = [
    ("pipeline", 1),
    ("pipeline", 16),
    ("multi", 2),
    ("script_writes", 2),
    ("transactions", 16),
]


@long("src/shard/writes/quota.c", "src/cluster/map/split_steps.c")
def test_beside(name, groups):
    kind = KINDS[name]
    kind = replace(kind, groups=groups, connections=max(kind.connections, CONNECTIONS_MIN))
    with Site(3, kind) as site:
        site.start().wait_planned()
        site.fill()
        backlog = Backlog(site, BACKLOG_SECONDS)
        backlog.start()
        try:
            for work in (site.back_up, site.split):
                time.sleep(BUILD_UP_SECONDS)
                work()
            check_eq(backlog.errors, set(), "errors of the load")
        finally:
            backlog.is_over = True


def beside(name, groups):
    test = update_wrapper(partial(test_beside, name, groups), test_beside)
    test.__name__ += f"_{name}_in_{groups}_groups"
    return test


if __name__ == "__main__":
    run(some_in_a_proof([beside(*load) for load in LOADS], 1), 900)
