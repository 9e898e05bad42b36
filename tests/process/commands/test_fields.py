#!/usr/bin/env python3
"""Fields of hashes expire on real nodes: under contention, by the million, and in dumps."""

import concurrent.futures
import os
import time

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import ReplyError, Server, Skipped, check, check_eq, later_server, long, run, wait_until
from timed_cluster import ELEMENTS, WAIT_SECONDS, TimedCluster

FIELDS = int(os.environ.get("FIELDS", ELEMENTS))
FAR_MS = 4_000_000_000_000
ROUNDS = 20
AHEAD_MS = 3000
CRC_POLYNOMIAL = 0x95AC9329AC4BC9B5
WATCHDOG_SECONDS = 300


def with_footer(body):
    table = list(range(256))
    for _ in range(8):
        table = [crc >> 1 ^ (CRC_POLYNOMIAL if crc & 1 else 0) for crc in table]
    crc, data = 0, body + b"\x0c\0"
    for byte in data:
        crc = table[crc & 255 ^ byte] ^ crc >> 8
    return data + crc.to_bytes(8, "little")


def test_events_and_patterns():
    nodes = shared_cluster().nodes
    with nodes[0].client() as client, nodes[1].client() as listener:
        check_eq(
            listener.call("CONFIG", "SET", "notify-keyspace-events", "KA"), "OK", "the setting"
        )
        listener.call("SUBSCRIBE", "__keyspace@0__:h")
        client.call("RPUSH", "names", "h")
        for command, events in [
            ("HSETEX h EX 900 FIELDS 5 a 1 b 2 c 3 d 4 e 5", "hset hexpire"),
            ("HPERSIST h FIELDS 1 a", "hpersist"),
            ("HGETEX h PXAT 1 FIELDS 1 b", "hdel"),
            ("HGETDEL h FIELDS 1 c", "hdel"),
            ("HPEXPIRE h 1 FIELDS 1 d", "hexpire hexpired"),
            ("SORT_RO names BY nosort GET *->d GET *->e", ""),
            ("HPEXPIRE h 1 FIELDS 2 a e", "hexpire hexpired del"),
        ]:
            reply = client.call(*command.split())
            check(events or reply == [None, b"5"], f"{command} answers {reply}")
            check_eq([listener.read()[2].decode() for _ in events.split()], events.split(), command)
        listener.call("UNSUBSCRIBE")
        listener.call("CONFIG", "SET", "notify-keyspace-events", "")


@long("src/shard/", "src/gateway/txn/")
def test_nobody_starves_while_a_field_expires_each_millisecond():
    nodes = shared_cluster().nodes
    count = "redis.call('HINCRBY', KEYS[1], 'count', 1)"
    writes = [
        [("EVAL", count, 1, "h")],
        [("EVAL", f"{count} redis.call('INCR', KEYS[2])", 2, "h", "other")],
        [("EVAL", f"redis.call('DBSIZE') {count}", 1, "h")],
        [("MULTI",), ("HINCRBY", "h", "count", 1), ("INCR", "other"), ("EXEC",)],
    ]
    reads = [
        [("HLEN", "h")] * 10,
        [("WATCH", "h"), ("UNWATCH",)],
        [("EVAL_RO", "return redis.call('HLEN', KEYS[1])", 1, "h")],
        [("EVAL_RO", "return redis.call('EXISTS', KEYS[1], KEYS[2])", 2, "h", "other")],
        [("MULTI",), ("HLEN", "h"), ("GET", "other"), ("EXEC",)],
        [("COPY", "h", "copy", "REPLACE")],
    ]

    def repeat(number, commands):
        with nodes[number % len(nodes)].client(WAIT_SECONDS) as client:
            for _ in range(ROUNDS):
                replies = client.pipeline(commands)
                check(not any(isinstance(r, ReplyError) for r in replies), f"{commands}: {replies}")

    with nodes[0].client(WAIT_SECONDS) as client, concurrent.futures.ThreadPoolExecutor(10) as pool:
        client.call("HSET", "h", "count", 0)
        running, last_ms = [], int(time.time() * 1000)
        while not running or concurrent.futures.wait(running, 0.5).not_done:
            times = range(last_ms, last_ms := int(time.time() * 1000) + AHEAD_MS)
            client.pipeline([("HSETEX", "h", "PXAT", ms, "FIELDS", 1, ms, "v") for ms in times])
            running = running or [pool.submit(repeat, *each) for each in enumerate(writes + reads)]
        for each in running:
            each.result()
        check_eq(int(client.call("HGET", "h", "count")), ROUNDS * len(writes), "the count")


@long("src/model/keyspace/hash.c", "src/shard/upkeep/expiry.c", "src/command/keys/keys.c")
def test_a_million_fields_that_are_due_stall_no_turn():
    """They come in a dump whose time has passed, so no clock has to be awaited."""
    cluster = TimedCluster().start()
    fields = b"".join(b"\1\7%07d\1v" % number for number in range(FIELDS))
    body = b"\x18" + (1).to_bytes(8, "little") + b"\x80" + (FIELDS + 1).to_bytes(4, "big")
    payload = with_footer(body + b"\0\5stays\1v" + fields)
    with cluster.in_short_turns("expiry of fields"):
        check_eq(cluster.call("RESTORE", "key", 0, payload), "OK", "RESTORE")
        check_eq(cluster.call("HLEN", "key"), 1, "HLEN")
        check_eq(cluster.call("HRANDFIELD", "key"), b"stays", "HRANDFIELD")
        wait_until(
            lambda: b"subexpiry=0" in cluster.call("INFO", "keyspace"), 200, "all are purged"
        )
    check_eq(cluster.call("HGETALL", "key"), [b"stays", b"v"], "HGETALL")


@long("src/command/rdb/")
def test_dumps_pass_between_servers():
    def copy(source, target, count):
        asked = [
            ("HPEXPIRETIME", "h", "FIELDS", count, *range(count)),
            ("HMGET", "h", *range(count)),
        ]
        check_eq(
            target.call("RESTORE", "h", 0, source.call("DUMP", "h"), "REPLACE"), "OK", "RESTORE"
        )
        check_eq(target.pipeline(asked), source.pipeline(asked), f"{count} fields")

    for name in ("redis74", "redis8", "valkey9"):
        if later_server(name) is None:
            raise Skipped(f"{name} is not installed")
        other = Server(binary=later_server(name)).start()
        with other.client() as theirs, shared_cluster().nodes[0].client() as ours:
            for count in (4, 1000):
                theirs.pipeline([("HSET", "h", i, -i) for i in range(count)])
                times = {i: FAR_MS + (i % 7 << 33) for i in range(1, count)}
                theirs.pipeline([("HPEXPIREAT", "h", times[i], "FIELDS", 1, i) for i in times])
                copy(theirs, ours, count)
                if name != "valkey9":
                    copy(ours, theirs, count)


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
