#!/usr/bin/env python3
"""Transactions of the sizes that applications bring cause no long turn and no election."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from lib import check_eq, long, run, some_in_a_proof
from transactions.test_transactions_large import (
    BATCH,
    DELETE_BY_KEYS,
    DELETE_BY_SCAN,
    SUM,
    WAIT_SECONDS,
    fill,
    multi,
)
from timed_cluster import TimedCluster

WATCHDOG_SECONDS = 2400
MANY = 250_000
# A cache that knows its keys by tags drops them like this.
DROP_TAG = """local cursor, count = '0', 0
repeat
  local step = redis.call('SSCAN', KEYS[1], cursor, 'COUNT', 5000)
  cursor = step[1]
  for _, id in ipairs(step[2]) do count = count + redis.call('DEL', ARGV[1] .. id) end
until cursor == '0'
redis.call('DEL', KEYS[1])
return count"""


@contextlib.contextmanager
def undisturbed(cluster, what):
    """No turn is long, no leader changes, and another client is served all the time."""
    is_over = threading.Event()
    with cluster.nodes[2].client(WAIT_SECONDS) as other, ThreadPoolExecutor() as pool:

        def write_on():
            while not is_over.wait(0.02):
                check_eq(other.call("SET", "elsewhere", 1), "OK", f"a write during {what}")

        other.call("SELECT", 1)
        with cluster.in_short_turns(what):
            writing = pool.submit(write_on)
            try:
                yield
                cluster.call("EVAL", "return redis.call('DBSIZE')", 0)  # This waits for all pieces.
            finally:
                is_over.set()
                writing.result()


def timed(groups):
    cluster = TimedCluster(groups, WAIT_SECONDS * 1000).start()
    cluster.wait_planned()
    check_eq(cluster.call("FLUSHDB"), "OK", "FLUSHDB")
    return cluster


def check_many_keys(groups):
    cluster = timed(groups)
    keys = [f"k:{i}" for i in range(MANY)]
    with cluster.nodes[0].client(WAIT_SECONDS) as client:
        with undisturbed(cluster, "MULTI"):
            replies = multi(client, [("SET", key, i, "EX", 3600) for i, key in enumerate(keys)])
        check_eq(replies, ["OK"] * MANY, "EXEC")
        with undisturbed(cluster, "a script that reads"):
            check_eq(client.call("EVAL", SUM, 0, MANY), sum(range(MANY)), "the sum")
        with undisturbed(cluster, "WATCH"):
            check_eq(client.call("WATCH", *keys[:BATCH]), "OK", "WATCH")
            check_eq(multi(client, [("SET", "k:0", 0)]), ["OK"], "EXEC")
        for first in range(0, MANY, BATCH):
            client.call("SADD", "tag", *range(first, first + BATCH))
        with undisturbed(cluster, "a script that drops a tag"):
            check_eq(client.call("EVAL", DROP_TAG, 1, "tag", "k:"), MANY, "the dropped keys")
        check_eq(client.call("DBSIZE"), 0, "the keys that are left")
        members = [word for i in range(600_000) for word in (i, f"member:{i}")]
        with undisturbed(cluster, "ZADD"):
            check_eq(client.call("ZADD", "scores", *members), 600_000, "ZADD")
        fill(client, MANY)
        with undisturbed(cluster, "DEL"):
            check_eq(client.call("DEL", *keys), MANY, "DEL")
    cluster.kill_all()


@long("src/gateway/txn/", "src/shard/txn/participant")
def test_many_keys():
    for groups in some_in_a_proof((1, 16), 1):
        check_many_keys(groups)


@long("src/gateway/txn/", "src/shard/txn/participant")
def test_a_script_deletes_by_pattern_among_a_million_keys():
    for groups in some_in_a_proof((1, 16), 1):
        cluster = timed(groups)
        with cluster.nodes[0].client(WAIT_SECONDS) as client:
            fill(client, 1_000_000)
            for text, pattern in ((DELETE_BY_KEYS, "k:*1"), (DELETE_BY_SCAN, "k:*2")):
                with undisturbed(cluster, f"deleting {pattern}"):
                    check_eq(client.call("EVAL", text, 0, pattern), 100_000, "the deleted keys")
            check_eq(client.call("DBSIZE"), 800_000, "the keys that are left")
        cluster.kill_all()


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
