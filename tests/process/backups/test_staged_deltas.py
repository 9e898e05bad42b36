#!/usr/bin/env python3
"""A standby is at a whole moment, or on its way to one, wherever the sender of a delta stops."""

import itertools
import struct
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import helpers  # noqa: F401
from cluster import crc16
from lib import ReplyError, check, check_eq, long, run, sample_or_all, temp_dir, wait_until
from loads import LIBRARY, TRANSIENT, empty, order, settled
from members import SETTLE_SECONDS, Member, check_says
from released_state import check_refused, done

WATCHDOG_SECONDS = 300
KEYS = sorted("abcd", key=lambda key: crc16(key.encode()) % 16384)  # one in each of four groups
FILL_RECORDS = 2048
READ_ALL = "return redis.call('MGET', unpack(KEYS))"
FIND_ALL = "return redis.call('MGET', unpack(redis.call('KEYS', '*')))"


def sized(data: bytes) -> bytes:
    return struct.pack("<I", len(data)) + data


class Sender:
    """At the moment n, all keys have the value n. The cluster must have one group for each."""

    def __init__(self, node: Member) -> None:
        self.client = node.client()
        self.attempt = self.size = 0
        check_eq(order(self.client, "BEGIN", "x", 1, 0, "DELTAS"), "OK", "LOAD BEGIN")

    def call(self, *words: object) -> Any:
        return settled(self.client, "DOUGONG", "STANDBY", *words)

    def stage(self, moment: int, floor: int = 0, only: Sequence[list[str]] = ()) -> "Sender":
        """`only` has the keys of each group, if the delta is to replace all others by them."""
        serve = ["SERVE"] if moment == 1 else []
        words = moment - 1 or "", moment, 1, floor, 1 if only else 0, *serve
        self.attempt = self.call("BEGIN", "x", *words)
        self.size = 0
        for keys in only or [[key] for key in KEYS]:
            row = sized(struct.pack("<4Q", 1, 1, 1, 0) + b"%d" % moment)
            for at in range(0, len(keys), FILL_RECORDS):
                names = keys[at : at + FILL_RECORDS]
                records = b"".join(b"\1\0" + sized(name.encode()) + row for name in names)
                head = struct.pack("<QQBQ", self.size if at else 0, self.size, 2, self.attempt)
                done(self.client, "DOUGONG", "FILL", names[0], head, records)
                self.size += len(records)
        return self

    def commit_words(self) -> tuple[object, ...]:
        return "DOUGONG", "STANDBY", "COMMIT", "x", self.attempt, self.size

    def commit(self) -> None:
        check_eq(settled(self.client, *self.commit_words()), "OK", "COMMIT")


def check_at(node: Member, moment: int) -> None:
    check_eq(settled(node, "MGET", *KEYS), [b"%d" % moment] * len(KEYS), "the moment")


def test_clients_read_and_an_undecided_delta_is_dropped() -> None:
    node = empty(1, 4).nodes[0]
    sender = Sender(node).stage(1, floor=1 << 52)
    check_refused(node.call("GET", "a"), "LOADING", "before the first moment")
    sender.commit()
    lines = node.said().count(" admin ")
    with node.client() as caching, node.client() as listener:
        done(caching, "CLIENT", "TRACKING", "ON", "REDIRECT", done(listener, "CLIENT", "ID"))
        done(listener, "SUBSCRIBE", "__redis__:invalidate")
        done(caching, "GET", "a")
        sender.stage(2).commit()
        check_eq(listener.read()[2], [b"a"], "what a caching client hears")
    sender.call("STATE")
    order(sender.client, "STATE")
    wait_until(lambda: '"LOAD" "STATE"' in node.said(), SETTLE_SECONDS, "the line of LOAD STATE")
    check_eq(node.said().count(" admin "), lines + 1, "lines in the log")
    sender.stage(3)
    with node.client() as client:
        writes = "SET a 1; MSET a 1 b 2; RENAME a b; FLUSHALL; BLPOP a 0; LOCK.ACQUIRE a me"
        for text in f"{writes}; ACL SETUSER eve; FUNCTION FLUSH".split(";"):
            check_refused(client.call(*text.split()), "READONLY", text)
        for keys in "a", "ab":
            script = "return redis.call('DEL', unpack(KEYS))"
            check_says(client.call("EVAL", script, len(keys), *keys), "READONLY")
        mixed = [words for key in KEYS for words in (("SET", key, 9), ("GET", key))]
        check_eq(client.pipeline(mixed)[1::2], [b"2"] * 4, "reads among writes")
        digest = done(client, "SCRIPT", "LOAD", FIND_ALL)
        check_eq(client.call("EVALSHA", digest, 0), [b"2"] * 4, "a script")
        check_says(client.call(*sender.commit_words()), "LOAD BEGIN")
    check_refused(sender.client.call("SET", "a", 1), "READONLY", "a write of the sender")
    check_says(sender.call("COMMIT", "x", sender.attempt, sender.size + 1), "all records")
    check_says(sender.call("BEGIN", "x", 1, 3, 1, 0, 0), "another moment")
    check_says(sender.call("BEGIN", "x", 2, "m" * 129, 1, 0, 0), "too long")
    check_says(sender.call("BEGIN", "x", 2, 3, 1, 0, 1 << 19), "out of range")
    for kind in "USERS", "LIBRARIES":
        check_says(sender.call("STORE", sender.attempt, kind, "x"), "no sense")
    check_says(node.verb("backup", f"{temp_dir()}/backup"), "4 keys")
    check(node.status()["standby"], "the status shows a standby")
    node.stop()
    node.start()
    check_at(node, 2)
    check_eq(settled(Sender(node).client, *sender.commit_words()), "OK", "COMMIT after a restart")
    sender = Sender(node).stage(4)
    check_eq(order(node, "END", "x"), "OK", "the promotion")
    check_says(sender.client.call(*sender.commit_words()), "has ended")
    check_at(node, 3)
    check(int(done(node, "OBJECT", "VERSION", "a")) > 1 << 52, "a version above the floor")


def read_until(node: Member, is_over: threading.Event, first: int) -> int:
    """Each way of reading must show one moment, and none before the last. Returns that."""
    ways: list[list[tuple[object, ...]]] = [
        [("MGET", *KEYS)],
        [("EVAL", READ_ALL, 4, *KEYS)],
        [("MULTI",), *(("GET", key) for key in KEYS), ("EXEC",)],
        [("EVAL", FIND_ALL, 0)],
        *([("MGET", key)] for key in KEYS),
    ]
    last = 0
    with node.client() as client:
        for way in itertools.islice(itertools.cycle(ways), first, None):
            if is_over.is_set():
                break
            values = client.pipeline(way)[-1]
            if not (isinstance(values, ReplyError) and values.startswith(TRANSIENT)):
                check(len(set(values)) == 1 and int(values[0]) >= last, f"{values} after {last}")
                last = int(values[0])
    return last


def test_reads_see_one_moment_and_never_go_back() -> None:
    nodes, is_over = empty(3, 4).nodes, threading.Event()
    sender = Sender(nodes[0])
    sender.stage(1).commit()
    with ThreadPoolExecutor() as pool:
        readers = [pool.submit(read_until, node, is_over, node.number) for node in nodes]
        try:
            for moment in range(2, sample_or_all(15, 200)):
                sender.stage(moment).commit()
                check_at(nodes[moment % 3], moment)
        finally:
            is_over.set()
    check(max(reader.result() for reader in readers) > 1, "the readers have seen deltas")


def count_until(node: Member, is_over: threading.Event, words: list[str]) -> set[int]:
    counts = set()
    with node.client() as client:
        while not is_over.is_set():
            reply = settled(client, *words)
            counts.add(len(reply) if isinstance(reply, list) else reply)
    return counts


def test_dbsize_and_keys_see_one_moment() -> None:
    by_slot = sorted({crc16(b"%d" % i) % 16384: str(i) for i in range(30000)}.items())
    groups = [[key for slot, key in by_slot if slot // 4096 == group] for group in range(4)]
    nodes, is_over = empty(3, 4).nodes, threading.Event()
    sender = Sender(nodes[0]).stage(1)
    reads = ["DBSIZE"], ["KEYS", "*"]
    for words in reads:
        check_refused(settled(nodes[1], *words), "LOADING", "before the first moment")
    sender.commit()
    last = sample_or_all(7, 20)
    with ThreadPoolExecutor() as pool:
        readers = [pool.submit(count_until, n, is_over, w) for n in nodes[1:] for w in reads]
        try:
            for moment in range(2, last):
                sender.stage(moment, only=[keys[:moment] for keys in groups]).commit()
        finally:
            is_over.set()
    for reader in readers:
        check_eq({count for count in reader.result() if count % 4}, set(), "counts of no moment")
    sender.stage(last, only=[keys[:2501] for keys in groups]).commit()
    check_eq(len(settled(nodes[1], "KEYS", "*")), 10004, "more keys than MULTI may list")


def test_a_large_transaction_of_one_whole_command_is_no_cut() -> None:
    with empty(1, 4).nodes[0].client() as client:
        done(client, "WATCH", *range(32768))
        check_eq(client.pipeline([("MULTI",), ("DBSIZE",), ("EXEC",)])[-1], [0], "EXEC")


def test_a_split_does_not_wait_for_the_sender() -> None:
    node = empty(3, 4).nodes[0]
    sender = Sender(node)
    sender.stage(1).commit()
    sender.stage(2)
    node.verb("split", 1)
    check_says(sender.client.call(*sender.commit_words()), "TRYAGAIN", "dropped")
    check_at(node, 1)
    sender.stage(2).commit()
    check_at(node, 2)


@long("src/shard/standby/", "src/gateway/backups/")
def test_a_staged_delta_moves_and_is_finished_without_its_gateway() -> None:
    source = empty(1).nodes[0]
    done(source, "FUNCTION", "LOAD", LIBRARY)
    done(source, "ACL", "SETUSER", "ann")
    records = done(source, "DOUGONG", "CATALOG", "READ")[4]
    end = 5 + struct.unpack_from("<I", records, 1)[0]
    cluster = empty(3, 4)
    first, second, third = cluster.nodes
    sender = Sender(first)
    sender.stage(1).commit()
    sender.stage(2)
    for kind, stored in ("LIBRARIES", records[5:end]), ("USERS", records[end + 5 :]):
        check_eq(sender.call("STORE", sender.attempt, kind, stored), "OK", kind)
    joined = cluster.join()
    cluster.remove(third)
    check_eq(settled(second, "FUNCTION", "LIST"), [], "functions before the decision")
    # The gateway waits for a lease between the catalog and the groups.
    sender.client.send(sender.client.encode(*sender.commit_words()))
    wait_until(lambda: second.call("FCALL", "one", 0) == 1, SETTLE_SECONDS, "the decision")
    first.kill()
    wait_until(lambda: joined.call("GET", "a") == b"2", SETTLE_SECONDS, "the next moment")
    check_at(joined, 2)
    Sender(second).stage(3).commit()
    check_eq(settled(joined, "FCALL", "one", 0), 1, "a function after a delta without any")
    check_says(settled(second, "ACL", "USERS"), "ann")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
