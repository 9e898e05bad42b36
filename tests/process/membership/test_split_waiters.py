#!/usr/bin/env python3
"""Locks, sessions, blocked clients and subscribers of key events go on while groups split."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from lib import check, check_eq, long, run, wait_until
from load import info
from members import SETTLE_SECONDS, Members, facts_of

WATCHDOG_SECONDS = 200
SPLITS = 3
LEASE_MS = 600_000
LEASES_MAX = 32_768
NAMES = [f"name:{number}" for number in range(16)]


def split_all(cluster: Members) -> None:
    for _ in range(SPLITS):
        cluster.nodes[0].verb("split")
        cluster.wait_healthy()


@long("src/model/lock/", "src/messaging/wait/", "src/gateway/locker/")
def test_holders_and_waiters() -> None:
    cluster = Members(3).start()
    first, second, third = cluster.nodes
    session = first.call("SESSION.OPEN", "TTL", LEASE_MS)
    grants = first.call("LOCK.ACQUIREALL", len(NAMES), *NAMES, session)
    lockers = [second.client() for _ in NAMES]
    poppers = [third.client() for _ in NAMES]
    for name, locker, popper in zip(NAMES, lockers, poppers):
        locker.send(locker.encode("LOCK.ACQUIRE", name, "next", "WAIT", LEASE_MS))
        popper.send(popper.encode("BLPOP", "urgent", name, 0))
    for node in second, third:
        wait_until(lambda: info(node)["blocked_clients"] == len(NAMES), SETTLE_SECONDS, "all wait")
    split_all(cluster)
    check_eq(info(first)["groups"], 1 + SPLITS, "the groups in INFO")
    check(second.call("SESSION.KEEPALIVE", session) > 0, "the session lives")
    holds = facts_of(third.call("SESSION.INFO", session))["holds"]
    check_eq(sorted(name.decode() for name in holds), sorted(NAMES), "its locks")
    fences = [("FENCE", name, grant[0]) for name, grant in zip(NAMES, grants)]
    with first.client() as client:
        replies = client.pipeline([("MULTI",), *fences, ("EXEC",)])
    check_eq(replies[-1], ["OK"] * len(NAMES), "fences with the old tokens")
    check_eq(first.call("SESSION.CLOSE", session), 1, "CLOSE")
    for name, grant, locker, popper in zip(NAMES, grants, lockers, poppers):
        check(int(locker.read()[0]) > int(grant[0]), f"the next token of {name}")
        first.call("RPUSH", name, "job")
        check_eq(popper.read(), [name.encode(), b"job"], "BLPOP")


@long("src/shard/upkeep/split.c")
def test_a_split_waits_for_fewer_locks() -> None:
    node = Members(3).start().nodes[0]
    with node.client() as client:
        client.pipeline([("LOCK.ACQUIRE", n, "me", "TTL", LEASE_MS) for n in range(LEASES_MAX + 1)])
    refused = subprocess.run(node.verb_words("split"), capture_output=True, check=False)
    check(b"too many named locks" in refused.stderr, f"the reason: {refused.stderr!r}")
    node.call("LOCK.BREAK", 0)
    node.verb("split")
    check_eq(info(node)["groups"], 2, "groups")


@long("src/messaging/notify/")
def test_each_event_comes_once() -> None:
    """A subscriber may still hear of the writes that probed the new cluster, in database 0."""
    cluster = Members(6).start()
    cluster.nodes[0].call("CONFIG", "SET", "notify-keyspace-events", "E$")
    subscribers = [node.client() for node in cluster.nodes]
    for subscriber in subscribers:
        subscriber.call("SUBSCRIBE", "__keyevent@1__:set")
    with ThreadPoolExecutor() as pool, cluster.nodes[1].client() as client:
        client.call("SELECT", 1)
        splitting = pool.submit(split_all, cluster)
        count = 0
        while not splitting.done():
            count += 1
            check_eq(client.call("SET", count, "x"), "OK", "SET")
            check_eq({int(subscriber.read()[2]) for subscriber in subscribers}, {count}, "events")
        splitting.result()


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
