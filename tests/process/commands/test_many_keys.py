#!/usr/bin/env python3
"""A million keys that are loaded, lie beside flushes and expire, without a long turn."""

import subprocess

import helpers  # noqa: F401
from lib import Client, check, check_eq, long, run, wait_until
from timed_cluster import LOADED_TURN_MS_MAX, TimedCluster

WATCHDOG_SECONDS = 1100
WAIT_SECONDS = 600
KEYS = 1_000_000
FLUSHES = 10_000


def switch_expiry(cluster, is_on):
    for node in cluster.nodes:
        with node.client() as client:
            check_eq(client.call("DEBUG", "SET-ACTIVE-EXPIRE", int(is_on)), "OK", "DEBUG")


def cpu_seconds(cluster):
    return sum(node.cpu_seconds() for node in cluster.nodes)


@long("src/storage/store/", "src/shard/upkeep/expiry", "src/shard/apply/turn")
def test_a_million_keys_come_and_expire():
    cluster = TimedCluster().start()
    check_eq(cluster.call("FLUSHDB"), "OK", "FLUSHDB")
    switch_expiry(cluster, False)
    sets = b"".join(Client.encode("SET", f"key:{i}", i, "PX", 1) for i in range(KEYS))
    with cluster.in_short_turns("one pipeline", LOADED_TURN_MS_MAX):
        words = ["redis-cli", "-p", str(cluster.follower().port), "--pipe"]
        subprocess.run(words, input=sets, check=True, stdout=subprocess.DEVNULL)
    writing = cpu_seconds(cluster)

    with cluster.leader().client(WAIT_SECONDS) as client, cluster.in_short_turns("flushes"):
        client.call("SELECT", 1)
        for _ in range(FLUSHES // 1000):
            check_eq(
                set(client.pipeline([("SET", "k", 1), ("FLUSHDB",)] * 1000)), {"OK"}, "flushes"
            )
    check_eq(cluster.call("DBSIZE"), KEYS, "the keys of the other database")

    before = cpu_seconds(cluster)
    with cluster.leader().client(WAIT_SECONDS) as client, cluster.in_short_turns("expiry"):
        switch_expiry(cluster, True)
        wait_until(lambda: client.call("DBSIZE") == 0, WAIT_SECONDS, "all keys have expired")
    ratio = (cpu_seconds(cluster) - before) / writing
    print(f"    expiring has cost {ratio:.2f} of writing")
    check(ratio < 3, f"expiring has cost {ratio:.2f} of writing")


run([test_a_million_keys_come_and_expire], WATCHDOG_SECONDS)
