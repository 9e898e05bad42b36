#!/usr/bin/python3
"""Libraries that rely on what surrounds a commit give the results that they give on Redis."""

import json
import subprocess
import sys
from pathlib import Path

import harness
import siblings
from cluster import Cluster
from lib import REDIS, ROOT, Server, Skipped, check_eq, long, run

PACKAGES = ROOT / "build/django/5.2"
SOURCES = "src/command/script/timestamps.", "src/shard/txn/told_time.", "src/messaging/notify/"
WATCHDOG_SECONDS = 400
ROUNDS = 200
RIGHT = {"admitted": 10, "tokens": 10, "misplaced": 0, "ties": 0, "stale": 0}


def by_node_js(ports):
    argv = ["node", "relied_on.js", *map(str, ports)]
    done = subprocess.run(
        argv,
        cwd=Path(__file__).parent,
        capture_output=True,
        text=True,
        timeout=harness.TEST_SECONDS,
        check=False,
    )
    check_eq(done.returncode, 0, done.stderr)
    return json.loads(done.stdout)


def stale_in_redis_py(port):
    if not PACKAGES.is_dir():
        raise Skipped("tools/setup gets redis-py 7 only through micromamba")
    sys.path.insert(0, str(PACKAGES))
    from redis import Redis
    from redis.cache import CacheConfig

    stale = 0
    with Redis("127.0.0.1", port, protocol=3, cache_config=CacheConfig()) as client:
        for i in range(ROUNDS):
            key = f"python:{port}:{i % 16}"
            client.get(key)
            client.set(key, i)
            stale += client.get(key) != b"%d" % i
    return stale


def check_libraries(nodes):
    ports = [node.port for node in nodes]
    check_eq(by_node_js(ports), RIGHT, "the libraries of Node.js")
    check_eq([stale_in_redis_py(port) for port in ports], [0] * len(ports), "redis-py's cache")
    for node in nodes:
        node.stop()


@long(*SOURCES)
def test_these_are_the_results_on_redis():
    """The cache of redis-py refuses a Redis before 7.4. A fast Redis tells some TIMEs twice."""
    redis = Server(REDIS, redis_options=["--appendonly", "no"]).start()
    check_eq({**by_node_js([redis.port]), "ties": 0}, RIGHT, "the libraries of Node.js")
    redis.stop()


@long(*SOURCES)
def test_one_group():
    check_libraries(Cluster(groups=1).start().nodes)


@long(*SOURCES)
def test_sixteen_groups():
    check_libraries(Cluster(groups=16).start().nodes)


@long(*SOURCES)
def test_a_shared_port():
    check_libraries(siblings.start(siblings.servers([3], ["--groups", "16"])))


run(
    [test_these_are_the_results_on_redis, test_one_group, test_sixteen_groups, test_a_shared_port],
    WATCHDOG_SECONDS,
)
