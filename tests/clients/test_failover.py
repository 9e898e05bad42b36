#!/usr/bin/python3
"""Clients in Sentinel mode, in Cluster mode and behind HAProxy outlast the death of each node."""

import sys

from failover import Site, check_failovers
from lib import ROOT, long, run, sample_or_all
from test_ioredis import node_version

WATCHDOG_SECONDS = 400
NODE_OF_REDIS_6 = 20  # the oldest Node.js that it runs on
PASSWORD = "secret"
LATER_PACKAGES = ROOT / "build/django/5.2"  # tools/setup gets them only through micromamba.
PYTHON = (sys.executable, "failover_writer.py")
LATER_PYTHON = ("env", f"PYTHONPATH={LATER_PACKAGES}", *PYTHON)
NODE = ("node", "failover_writer.js")
RUBY = ("ruby", "failover_writer.rb")
USUAL = {
    PYTHON: ["redis-py/sentinel", "redis-py/sentinel-port", "redis-py/cluster", "redis-py/haproxy"],
    NODE: ["ioredis/sentinel", "ioredis/sentinel-port", "ioredis/cluster", "node-redis/sentinel"],
}
USUAL[NODE].append(
    "node-redis6/cluster" if node_version() >= NODE_OF_REDIS_6 else "node-redis/cluster"
)


def test_with_a_password_and_tls() -> None:
    check_failovers(Site(4, PASSWORD, has_tls=True).start(), USUAL, survivors=sample_or_all(2, 0))


@long("src/ports/sentinel/", "src/cluster/reports/serving.c", "docs/build/connecting.md")
def test_sixteen_groups_without_a_password() -> None:
    check_failovers(Site(16).start(), USUAL)


@long("src/ports/sentinel/", "tests/clients/failover_writer")
def test_one_group_with_more_clients() -> None:
    programs = {
        PYTHON: [*USUAL[PYTHON], "redis-py/django", "redis-py/celery"],
        NODE: sorted(
            {
                *USUAL[NODE],
                "node-redis/sentinel-resp3",
                "node-redis/sentinel-port",
                "node-redis/cluster",
            }
        ),
        RUBY: ["sidekiq"],
    }
    if LATER_PACKAGES.is_dir():
        programs[LATER_PYTHON] = [
            "redis-py7/sentinel",
            "redis-py7/sentinel-resp3",
            "redis-py7/cluster",
            "redis-py7/django",
        ]
    check_failovers(Site(1, PASSWORD).start(), programs)


if __name__ == "__main__":
    run(
        [
            test_with_a_password_and_tls,
            test_sixteen_groups_without_a_password,
            test_one_group_with_more_clients,
        ],
        WATCHDOG_SECONDS,
    )
