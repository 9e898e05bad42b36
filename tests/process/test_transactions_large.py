#!/usr/bin/env python3
"""Scripts on whole databases, transactions over very many keys, and the time of a script."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, shared_cluster
from lib import REDIS, Client, ReplyError, Server, check, check_eq, long, run, wait_until
from timed_cluster import TimedCluster

WATCHDOG_SECONDS = 900
WAIT_SECONDS = 240
MANY = 250_000
BATCH = 10_000
# These are the numbers of src/base/limits.h.
DIRECT_KEYS = 32768
WATCH_KEYS = 32768
MULTI_COMMANDS = 1 << 20
LARGE_KEYS = 1 << 21

SORTED_KEYS = "local keys = redis.call('KEYS', ARGV[1]) table.sort(keys) return keys"
SCAN_ALL = """local cursor, keys = '0', {}
repeat
  local step = redis.call('SCAN', cursor, unpack(ARGV))
  cursor = step[1]
  for _, key in ipairs(step[2]) do keys[#keys + 1] = key end
until cursor == '0'
table.sort(keys) return keys"""
DELETE_BY_KEYS = """local keys = redis.call('KEYS', ARGV[1])
for i = 1, #keys, 5000 do redis.call('DEL', unpack(keys, i, math.min(i + 4999, #keys))) end
return #keys"""
DELETE_BY_SCAN = """local cursor, count = '0', 0
repeat
  local step = redis.call('SCAN', cursor, 'MATCH', ARGV[1])
  cursor = step[1]
  for _, key in ipairs(step[2]) do count = count + redis.call('UNLINK', key) end
until cursor == '0'
return count"""
# A cache that knows its keys by tags drops them like this.
DROP_TAG = """local cursor, count = '0', 0
repeat
  local step = redis.call('SSCAN', KEYS[1], cursor, 'COUNT', 5000)
  cursor = step[1]
  for _, id in ipairs(step[2]) do count = count + redis.call('DEL', ARGV[1] .. id) end
until cursor == '0'
redis.call('DEL', KEYS[1])
return count"""
SUM = "local n = 0 for i = 0, ARGV[1] - 1 do n = n + redis.call('GET', 'k:' .. i) end return n"
OWN_CHANGES = "redis.call('SET', 'a:new', 1) redis.call('DEL', 'a:1') redis.call('INCR', 'a:2') "
AS_IN_REDIS = [
    (SORTED_KEYS, "*"),
    (SORTED_KEYS, "a:1*"),
    (SORTED_KEYS, "nothing"),
    (SCAN_ALL,),
    (SCAN_ALL, "COUNT", 1),
    (SCAN_ALL, "MATCH", "a:?", "COUNT", 1000),
    (SCAN_ALL, "TYPE", "hash"),
    ("return redis.call('SCAN', 0, 'MATCH', 'hash', 'COUNT', 1000)",),
    ("return redis.pcall('SCAN', 'x').err",),
    ("return redis.pcall('SCAN', 0, 'COUNT', 0).err",),
    ("return redis.call('EXISTS', redis.call('RANDOMKEY'))",),
    (OWN_CHANGES + SORTED_KEYS, "a:*"),
    ("redis.call('DEL', 'a:3') redis.call('HSET', 'a:3', 'f', 1) " + SCAN_ALL, "TYPE", "hash"),
    ("redis.call('SET', 'b', 1) redis.call('DEL', 'a:4', 'a:5') return redis.call('DBSIZE')",),
    ("redis.call('RENAME', 'list', 'moved') return redis.call('KEYS', 'mo*')",),
    ("return {redis.call('KEYS', 'mo*'), redis.call('LRANGE', 'moved', 1500, 1502)}",),
    ("redis.call('SELECT', 3) redis.call('SET', 'other', 1) return redis.call('KEYS', '*')",),
    (DELETE_BY_KEYS, "a:1*"),
    (DELETE_BY_SCAN, "a:2*"),
    (SORTED_KEYS, "*"),
    ("redis.call('SET', 'x', 1) redis.call('FLUSHDB') redis.call('SET', 'y', 1) " + SCAN_ALL,),
    ("local n = redis.call('DBSIZE') redis.call('SELECT', 3) return n, redis.call('DBSIZE')",),
    ("redis.call('FLUSHALL') return {redis.call('DBSIZE'), redis.call('RANDOMKEY')}",),
    ("redis.call('SELECT', 3) return redis.call('DBSIZE')",),
]


def fill(client, count, prefix="k:"):
    for first in range(0, count, BATCH):
        sets = [("SET", f"{prefix}{i}", i) for i in range(first, min(count, first + BATCH))]
        check_eq(set(client.pipeline(sets)), {"OK"}, "the SETs")


def multi(client, commands):
    check_eq(client.call("MULTI"), "OK", "MULTI")
    for first in range(0, len(commands), BATCH):
        check_eq(set(client.pipeline(commands[first : first + BATCH])), {"QUEUED"}, "queueing")
    return client.call("EXEC")


def check_error(reply, words, what):
    check(isinstance(reply, ReplyError) and words in reply, f"{what}: {str(reply)[:200]}")


def test_scripts_list_count_and_flush_as_in_redis():
    redis = Server(REDIS).start()
    for groups in (1, 16):
        with redis.client() as theirs, shared_cluster(groups).nodes[1].client() as ours:
            for client in (theirs, ours):
                fill(client, 300, "a:")
                client.call("HSET", "hash", "f", "v")
                client.call("RPUSH", "list", *(f"element {i}" for i in range(3000)))
            for text, *args in AS_IN_REDIS:
                words = ("EVAL", text, 0, *args)
                check_eq(ours.call(*words), theirs.call(*words), f"{groups} groups: {words}")
            both = [("SET", "m", 1), ("EVAL", SORTED_KEYS, 0, "*"), ("FLUSHDB",), ("DBSIZE",)]
            check_eq(multi(ours, both), multi(theirs, both), "a script beside a flush")
            refusal = ours.call("EVAL_RO", "return redis.call('FLUSHDB')", 0)
            check_error(refusal, "read-only", "a flush in a read-only script")


def test_a_listing_sees_a_moving_key_exactly_once():
    cluster = shared_cluster()
    with cluster.nodes[0].client() as mover, cluster.nodes[1].client() as lister:
        mover.call("SET", "token:0", 1)
        with ThreadPoolExecutor() as pool:
            moves = [("RENAME", f"token:{i}", f"token:{i + 1}") for i in range(200)]
            moving = pool.submit(mover.pipeline, moves)
            while not moving.done():
                check_eq(len(lister.call("EVAL", SORTED_KEYS, 0, "token:*")), 1, "the tokens")
        check_eq(set(moving.result()), {"OK"}, "the moves")


def test_a_transaction_in_pieces_is_whole_or_absent():
    count = DIRECT_KEYS + 1
    keys = [f"k:{i}" for i in range(count)]
    cluster = shared_cluster()
    with cluster.nodes[0].client(WAIT_SECONDS) as client, cluster.nodes[1].client() as other:
        sets = [("SET", key, i) for i, key in enumerate(keys)]
        check_eq(client.call("WATCH", *keys[:BATCH]), "OK", "WATCH")
        other.call("SET", keys[BATCH - 1], "other")
        check_eq(multi(client, sets), None, "EXEC after a change")
        check_eq(other.call("DBSIZE"), 1, "the keys after that")
        check_eq(multi(client, sets), ["OK"] * count, "EXEC")
        check_eq(client.call("EVAL", SUM, 0, count), sum(range(count)), "the values")
        check_error(client.call("WATCH", *keys), f"{WATCH_KEYS} keys", "one watch too many")


def test_the_time_of_a_script_is_a_setting():
    server = Server(node_options=["--request-timeout", "4000"]).start()
    with server.client() as client:
        check_eq(client.call("CONFIG", "GET", "lua-time-limit")[1], b"2000", "the default")
        check_eq(client.call("CONFIG", "SET", "lua-time-limit", 50), "OK", "CONFIG SET")
        check_eq(client.call("CONFIG", "GET", "busy-reply-threshold")[1], b"50", "its other name")
        reply = client.call("EVAL", "redis.call('SET', 'k', 1) while true do end", 0)
        check_error(reply, "more than 50 ms (see busy-reply-threshold)", "a script without end")
        check_eq(client.call("EXISTS", "k"), 0, "its write")


@long("src/txn/", "src/shard/participant")
def test_a_script_may_outlast_the_request_timeout_on_a_busy_key():
    """It also outlasts the patience of recovery, so its lock on the database must be renewed."""
    text = """local n, since = redis.call('GET', KEYS[1]), redis.call('TIME')[1]
    since = redis.call('TIME')[1]
    while redis.call('TIME')[1] - since < 7 do end
    redis.call('SET', KEYS[2], n) return n"""
    cluster = Cluster(groups=2, more=["--request-timeout", "3000"]).start()
    with cluster.nodes[0].client(WAIT_SECONDS) as client, cluster.nodes[1].client() as other:
        client.call("SET", "{a}busy", 0)
        check_eq(client.call("CONFIG", "SET", "busy-reply-threshold", 0), "OK", "no limit")
        with ThreadPoolExecutor() as pool:
            script = pool.submit(client.call, "EVAL", text, 2, "{a}busy", "{a}copy")
            while not script.done():
                other.call("INCR", "{a}busy")
        check_eq(client.call("GET", "{a}copy"), script.result(), "what the script has read")


@contextlib.contextmanager
def undisturbed(cluster, what):
    """No turn is long, no leader changes, and another client is served all the time."""
    terms = cluster.terms()
    served = []
    with cluster.nodes[2].client() as other, ThreadPoolExecutor() as pool:

        def read_on():
            while not served or served[0] is not None:
                served.append(other.call("GET", "elsewhere") or b"absent")

        with cluster.in_short_turns(what):
            reading = pool.submit(read_on)
            try:
                wait_until(lambda: served, WAIT_SECONDS, "the other client has begun")
                yield
            finally:
                served[0] = None
                reading.result()
    check_eq(set(served[1:]), {b"absent"}, f"the other client during {what}")
    check_eq(cluster.terms(), terms, f"the terms after {what}")


def timed(groups):
    cluster = TimedCluster(groups, timeout_ms=5000).start()
    cluster.wait_planned()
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


@long("src/txn/", "src/shard/participant")
def test_many_keys_in_one_group():
    check_many_keys(1)


@long("src/txn/", "src/shard/participant")
def test_many_keys_in_sixteen_groups():
    check_many_keys(16)


@long("src/txn/", "src/shard/participant")
def test_a_script_deletes_by_pattern_among_a_million_keys():
    for groups in (1, 16):
        cluster = timed(groups)
        with cluster.nodes[0].client(WAIT_SECONDS) as client:
            fill(client, 1_000_000)
            for text, pattern in ((DELETE_BY_KEYS, "k:*1"), (DELETE_BY_SCAN, "k:*2")):
                with undisturbed(cluster, f"deleting {pattern}"):
                    check_eq(client.call("EVAL", text, 0, pattern), 100_000, "the deleted keys")
            check_eq(client.call("DBSIZE"), 800_000, "the keys that are left")
        cluster.kill_all()


@long("src/txn/", "src/shard/participant")
def test_one_beyond_the_limits():
    server = Server().start()
    with server.client(WAIT_SECONDS) as client:
        endless = "for i = 1, 1e9 do redis.call('EXISTS', 'k:' .. i) end"
        check_error(client.call("EVAL", endless, 0), f"at most {LARGE_KEYS} keys", "all keys")
        client.call("MULTI")
        batch = Client.encode("GET", "k") * 1024
        for _ in range(MULTI_COMMANDS // 1024):
            client.send(batch)
            check_eq({client.read() for _ in range(1024)}, {"QUEUED"}, "queueing")
        check_error(client.call("GET", "k"), f"at most {MULTI_COMMANDS} commands", "one more")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
