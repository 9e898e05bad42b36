#!/usr/bin/env python3
"""Scripts on whole databases, transactions over very many keys, and the time of a script."""

from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import Cluster, shared_cluster
from lib import REDIS, Client, ReplyError, Server, check, check_eq, long, run, wait_until
from load import info

WATCHDOG_SECONDS = 1100
WAIT_SECONDS = 600
BATCH = 10_000
# These are the numbers of src/base/limits.h.
DIRECT_KEYS = 32768
WATCH_KEYS = 32768
MULTI_COMMANDS = 1 << 20
LARGE_KEYS = 1 << 21
BULK_ARGUMENTS = 262144  # This one is in src/gateway/txn/plan.c.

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
        pairs = [w for i in range(first, min(count, first + BATCH)) for w in (f"{prefix}{i}", i)]
        check_eq(client.call("MSET", *pairs), "OK", "MSET")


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
        mixed = [
            ("PING",),
            *sets[:BATCH],
            ("ECHO", "e"),
            *sets[BATCH:],
            ("EVAL", SUM, 0, 3),
            ("PING",),
        ]
        wanted = ["PONG", *["OK"] * BATCH, b"e", *["OK"] * (count - BATCH), 3, "PONG"]
        check_eq(multi(client, mixed), wanted, "EXEC")
        check_eq(client.call("EVAL", SUM, 0, count), sum(range(count)), "the values")
        check_error(client.call("WATCH", *keys), f"{WATCH_KEYS} keys", "one watch too many")


def test_a_script_may_name_other_keys_in_each_run():
    text = """local name = redis.sha1hex(redis.call('INFO'))
    for i = 1, 200 do redis.call('SET', name .. i, 1) end"""
    with shared_cluster().nodes[0].client(WAIT_SECONDS) as client:
        check_eq(client.call("EVAL", text, 0), None, "the script")
        check_eq(client.call("DBSIZE"), 200, "its keys")


@long("src/gateway/txn/")
def test_values_and_replies_beyond_one_message():
    server = Server(node_options=["--groups", "2", "--request-timeout", "120s"]).start()
    with server.client(WAIT_SECONDS) as client:
        client.call("MSET", "{a}", bytes(2200), "{b}", bytes(2200))
        gets = [("GET", "{a}"), ("GET", "{b}")] * (DIRECT_KEYS // 2 + 1)
        check(multi(client, gets) == [bytes(2200)] * len(gets), "replies that fit group by group")
        for i in range(125):
            client.call("SET", "{a}large:%d" % i, bytes(1_000_000))
        check_eq(client.call("EVAL", DELETE_BY_KEYS, 0, "*large*"), 125, "the deleted keys")


def test_a_bulk_write_runs_at_its_gateway():
    elements = range(BULK_ARGUMENTS)
    node = shared_cluster().nodes[0]
    with node.client(WAIT_SECONDS) as client:
        client.pipeline([("RPUSH", "list", "first"), ("EXPIRE", "list", 3600), ("SET", "s", 1)])
        before = info(node)["transactions_committed"]
        replies = client.pipeline([("RPUSH", "list", *elements), ("LINDEX", "list", -1)])
        check_eq(replies, [len(elements) + 1, b"%d" % elements[-1]], "RPUSH and a read behind it")
        check_eq(info(node)["transactions_committed"], before + 1, "the transactions")
        check(client.call("TTL", "list") > 0, "the list has lost its expiry")
        check_error(client.call("RPUSH", "s", *elements), "WRONGTYPE", "a string")


@long("src/gateway/txn/")
def test_a_bulk_write_with_too_many_pages_for_an_entry():
    """With those of the copy, the pages are far larger than the commands."""
    count = BULK_ARGUMENTS
    elements = [b"%0170d" % i for i in range(count)]
    server = Server(node_options=["--groups", "2", "--request-timeout", "120s"]).start()
    with server.client(WAIT_SECONDS) as client:
        client.call("WATCH", "{a}n")
        client.call("SET", "{a}n", 0)
        writes = [("INCR", "{a}n"), ("RPUSH", "{a}list", *elements), ("COPY", "{a}list", "{a}copy")]
        check_eq(multi(client, writes), None, "EXEC after a change")
        client.call("WATCH", "{a}n")
        before = info(server)["row_bytes_written"]
        check_eq(multi(client, writes), [1, count, 1], "EXEC")
        check(info(server)["row_bytes_written"] - before > 80 << 20, "the pages fit into an entry")
        check_eq(client.call("LINDEX", "{a}copy", -1), elements[-1], "the last element")


@long("src/gateway/txn/", "src/shard/txn/votes")
def test_groups_together_copy_as_much_as_one():
    """Each step exceeds another limit of a direct plan. The tags lie in different groups."""
    element = b"x" * (1 << 20)
    server = Server(node_options=["--groups", "2", "--request-timeout", "120s"]).start()
    with server.client(WAIT_SECONDS) as client:

        def grow(key, count):
            while client.call("RPUSH", key, element) < count:
                pass

        grow("{a}", 85)
        check_eq(multi(client, [("COPY", "{a}", "{a}2"), ("INCR", "{b}n")]), [1, 1], "a vote")
        check_eq(client.call("COPY", "{a}2", "{b}"), 1, "the writes to one group")
        grow("{b}", 120)
        check_eq(client.call("COPY", "{b}", "{a}", "REPLACE"), 1, "the reads from one group")
        check(all(client.call("LINDEX", "{a}", i) == element for i in range(120)), "the copy")
        grow("{b}", 129)
        refusal = client.call("COPY", "{b}", "{b}2")
        check_error(refusal, str(128 << 20), "COPY in one group")
        check_eq(client.call("COPY", "{b}", "{a}3"), refusal, "COPY beyond the limit")


@long("src/gateway/txn/fetched/transfer", "src/shard/txn/staging")
def test_rename_beyond_the_limit_of_a_copy():
    """The node is killed during the first RENAME, whose target is in a group without keys."""
    count = 130
    server = Server(node_options=["--groups", "2", "--request-timeout", "120s"]).start()

    def element(number):
        return bytes([number]) * (1 << 20)

    with server.client(WAIT_SECONDS) as client:
        for i in range(count):
            client.call("RPUSH", "{a}", element(i))
        before = info(server)["pages_read"]
        client.send(Client.encode("RENAME", "{a}", "{b}"))
        wait_until(lambda: info(server)["pages_read"] > before + 70, WAIT_SECONDS, "the transfer")
        server.kill()
    with server.start().client(WAIT_SECONDS) as client:
        check_eq(client.call("EXISTS", "{a}", "{b}"), 1, "the keys after the crash")
        source, target = ("{a}", "{b}") if client.call("EXISTS", "{a}") else ("{b}", "{a}")
        commands = [("LPOP", source), ("RENAME", source, target), ("LPUSH", target, element(0))]
        check_eq(multi(client, commands)[1:], ["OK", count], "EXEC")
        check(all(client.call("LINDEX", target, i) == element(i) for i in range(count)), "the list")
        check_eq(client.call("DEL", source, target), 1, "DEL")
    for name in ("pages", "pages_to_remove"):
        wait_until(lambda name=name: info(server)[name] == 0, WAIT_SECONDS, f"no {name}")


def test_the_time_of_a_script_is_a_setting():
    server = Server(node_options=["--request-timeout", "4000"]).start()
    with server.client() as client:
        check_eq(client.call("CONFIG", "GET", "lua-time-limit")[1], b"2000", "the default")
        check_eq(client.call("CONFIG", "SET", "lua-time-limit", 50), "OK", "CONFIG SET")
        check_eq(client.call("CONFIG", "GET", "busy-reply-threshold")[1], b"50", "its other name")
        reply = client.call("EVAL", "redis.call('SET', 'k', 1) while true do end", 0)
        check_error(reply, "more than 50 ms (see busy-reply-threshold)", "a script without end")
        check_eq(client.call("EXISTS", "k"), 0, "its write")
        fill(client, BATCH)
        reply = client.call("EVAL", "for i = 1, 1e9 do redis.call('KEYS', i .. ':*') end", 0)
        check_error(reply, "more than 50 ms", "listings without end")


@long("src/gateway/txn/", "src/shard/txn/participant")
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


@long("src/gateway/txn/", "src/shard/txn/participant")
def test_one_beyond_the_limits():
    server = Server(node_options=["--request-timeout", "120s"]).start()
    with server.client(WAIT_SECONDS) as client:
        endless = "for i = 1, 1e9 do redis.call('EXISTS', 'k:' .. i) end"
        check_error(client.call("EVAL", endless, 0), f"at most {LARGE_KEYS} keys", "all keys")
        client.call("MULTI")
        batch = Client.encode("GET", "k") * 1024
        for _ in range(MULTI_COMMANDS // 1024):
            client.send(batch)
            check_eq({client.read() for _ in range(1024)}, {"QUEUED"}, "queueing")
        check_error(client.call("GET", "k"), f"at most {MULTI_COMMANDS} commands", "one more")


if __name__ == "__main__":
    run(
        [value for name, value in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
