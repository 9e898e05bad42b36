#!/usr/bin/env python3
"""Objects of a million elements on three nodes: what they cost in rows, memory and loop time."""

import random
import struct
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster, Node, group_of
from lib import BINARY, Client, check, check_eq, long, run, sample_or_all, wait_until
from load import info
from released import VERSION_0_1, binary_of
from timed_cluster import BULK, WAIT_SECONDS, Command, TimedCluster, check_cost, element

MIB = 1 << 20
ELEMENTS = sample_or_all(250_000, 1_000_000)
BATCH = 250_000  # Each HSET rewrites most pages of the hash, so there must be few.
SAMPLES = 200
CHANGE_BYTES_MAX = 16 * 1024
LINDEX_PAGES_MAX = 8
MEMORY_BYTES_MAX = 64 * MIB
# After half a second a follower leaves the read to the leader, and its heap keeps some of the start.
ABANDONED_BYTES_MAX = 16 * MIB
STRING_BYTES = 64 * MIB
WATCHDOG_SECONDS = 280


def fill(cluster: TimedCluster, command: str) -> None:
    """A field of a hash has itself as its value."""
    repeats = 2 if command == "HSET" else 1
    head = Client.encode(command, "key").removeprefix(b"*2\r\n")
    with cluster.leader().client(WAIT_SECONDS) as client:
        for first in range(0, ELEMENTS, BATCH):
            client.send(b"*%d\r\n" % (2 + BATCH * repeats) + head)
            client.send(b"".join([BULK % n * repeats for n in range(first, first + BATCH)]))
            check_eq(client.read(), BATCH if command == "HSET" else first + BATCH, command)
        client.call("EXISTS", "key")  # A bulk write is answered before its pages are stored.


def check_changes(cluster: TimedCluster, commands: list[Command], wanted: list[Any]) -> None:
    replies = check_cost(cluster, commands, "row_bytes_written", CHANGE_BYTES_MAX)
    check_eq(replies, wanted, str(commands[0][0]))


def check_rename(cluster: TimedCluster) -> None:
    cluster.settle()
    pages, written = cluster.counts("pages"), cluster.counts("row_bytes_written")
    with cluster.in_short_turns("RENAME"):
        check_eq(cluster.call("RENAME", "key", "renamed"), "OK", "RENAME")
    check_eq(cluster.counts("pages"), pages, "pages after RENAME")
    for before, after in zip(written, cluster.counts("row_bytes_written")):
        check(after - before > ELEMENTS * len(element(0)), "the pages have not moved")


def check_delete(cluster: TimedCluster, key: str) -> None:
    check(all(cluster.counts("pages")), "there are no pages to delete")
    with cluster.in_short_turns("DEL"):
        check_eq(cluster.call("DEL", key), 1, "DEL")
    for name in ("pages", "pages_to_remove"):
        check_eq(cluster.counts(name), [0, 0, 0], name)


def test_list() -> None:
    cluster = TimedCluster().start()
    fill(cluster, "RPUSH")
    places = random.Random(1).sample(range(ELEMENTS), SAMPLES)
    values = [element(n) for n in places]
    reads: list[Command] = [("LINDEX", "key", n) for n in places]
    check_eq(check_cost(cluster, reads, "pages_read", LINDEX_PAGES_MAX), values, "LINDEX")
    check_changes(cluster, [("LSET", "key", n, element(-n)) for n in places], ["OK"] * SAMPLES)
    lengths = [ELEMENTS + 1 + n for n in range(SAMPLES)]
    for push, pop in (("LPUSH", "LPOP"), ("RPUSH", "RPOP")):
        check_changes(cluster, [(push, "key", value) for value in values], lengths)
        check_changes(cluster, [(pop, "key")] * SAMPLES, values[::-1])
    check_rename(cluster)
    check_eq(cluster.call("LINDEX", "renamed", places[0]), element(-places[0]), "LINDEX")
    check_delete(cluster, "renamed")

    fill(cluster, "RPUSH")
    for kept in (ELEMENTS // 2, 1000):
        length = cluster.call("LLEN", "key")
        cut, first = (length - kept) // 2, (ELEMENTS - kept) // 2
        with cluster.in_short_turns(f"LTRIM to {kept}"):
            check_eq(cluster.call("LTRIM", "key", cut, -cut - 1), "OK", "LTRIM")
        ends = [cluster.call("LINDEX", "key", at) for at in (0, -1)]
        check_eq(ends, [element(first), element(first + kept - 1)], "the ends")
    # A list keeps unused pages for later elements, unless most of it is gone.
    check(max(cluster.counts("pages")) < 20, f"LTRIM has left {cluster.counts('pages')} pages")


def hgetall(cluster: TimedCluster, gateway: Node) -> tuple[bytes, list[int]]:
    """Returns the elements of the reply, and how much more memory each node had at its peak."""
    cluster.settle()
    for node in cluster.nodes:
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # This resets VmHWM.
    before = [node.memory_bytes() for node in cluster.nodes]
    with gateway.client(WAIT_SECONDS) as client, client.socket.makefile("rb") as stream:
        client.send(client.encode("HGETALL", "key"))
        check_eq(stream.readline(), b"*%d\r\n" % (2 * ELEMENTS), "HGETALL")
        body = stream.read(2 * ELEMENTS * len(BULK % 0))
    return body, [node.memory_bytes("VmHWM") - b for node, b in zip(cluster.nodes, before)]


def check_hgetall(cluster: TimedCluster, gateway: Node, where: str) -> bytes:
    before = info(gateway)["reads_followed"]
    body, more = hgetall(cluster, gateway)
    has_abandoned = gateway is not cluster.leader() and info(gateway)["reads_followed"] == before
    most = MEMORY_BYTES_MAX + (ABANDONED_BYTES_MAX if has_abandoned else 0)
    print(f"    HGETALL through {where}: {[size // MIB for size in more]} MiB more")
    check(max(more) <= most, f"HGETALL through {where} took {more} bytes")
    return body


@long("src/model/keyspace/")
def test_hash() -> None:
    cluster = TimedCluster().start()
    fill(cluster, "HSET")
    fields = [element(n) for n in random.Random(2).sample(range(ELEMENTS), SAMPLES)]
    check_changes(cluster, [("HDEL", "key", f) for f in fields], [1] * SAMPLES)
    check_changes(cluster, [("HSET", "key", f, f) for f in fields], [1] * SAMPLES)
    # After a restart nothing is cached, and no write-back takes or frees memory meanwhile.
    cluster.settle()
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")
    cluster.start()
    wait_until(cluster.are_workers_idle, WAIT_SECONDS, "the end of compactions")
    body = check_hgetall(cluster, cluster.leader(), "the leader")
    check(check_hgetall(cluster, cluster.follower(), "a follower") == body, "the replies differ")
    seen = bytearray(ELEMENTS)
    for field, value in struct.iter_unpack("5x20s7x20s2x", body):
        seen[int(field)] = field == value
    check(all(seen), "a field is missing or has a wrong value")
    check_rename(cluster)
    check_eq(cluster.call("HMGET", "renamed", *fields), fields, "HMGET")
    check_delete(cluster, "renamed")


@long("src/model/keyspace/")
def test_string_of_a_released_build() -> None:
    cluster = TimedCluster()
    for node in cluster.nodes:
        node.binary = binary_of(VERSION_0_1)
    value = random.Random(3).randbytes(STRING_BYTES)
    check_eq(cluster.start().call("SET", "key", value), "OK", "SET")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")
    for node in cluster.nodes:
        node.binary = BINARY
    check_eq(cluster.start().call("LPOP", "none"), None, "a command that waits for the level")
    wait_until(lambda: len(cluster.leaders()) == cluster.groups + 1, WAIT_SECONDS, "leaders")
    with cluster.in_short_turns("the first SETRANGE"):
        check_eq(cluster.call("SETRANGE", "key", MIB, "new"), STRING_BYTES, "SETRANGE")
    check(cluster.call("GET", "key") == value[:MIB] + b"new" + value[MIB + 3 :], "GET")
    check_delete(cluster, "key")


@long("src/model/keyspace/")
def test_rename_between_groups() -> None:
    """The pages pass the gateway, a PREPARE and a COMMIT."""
    cluster = TimedCluster(groups=2).start()
    target = "{%s}renamed" % cluster.keys[3 - group_of("key", 2)]
    fill(cluster, "RPUSH")
    wait_until(lambda: len(cluster.leaders()) == cluster.groups + 1, WAIT_SECONDS, "leaders")
    with cluster.in_short_turns("RENAME between groups"):
        check_eq(cluster.call("RENAME", "key", target), "OK", "RENAME")
        check_eq(cluster.call("LLEN", target), ELEMENTS, "LLEN")
    for at in range(0, ELEMENTS, ELEMENTS // 7):
        check_eq(cluster.call("LINDEX", target, at), element(at), "LINDEX")


def test_moves_between_groups() -> None:
    """The gateway fetches what the moves need, not the list, which may be too large for that."""
    cluster = Cluster(count=1, groups=2).start()
    node, source, target = cluster.nodes[0], cluster.keys[1], cluster.keys[2]
    jobs = [element(n) * 250 for n in range(1000)]  # Each has a page of its own.
    with node.client() as client:
        client.call("DEL", source, target)
        check_eq(client.call("RPUSH", source, *jobs), len(jobs), "RPUSH")
        before = info(node)["pages_read"]
        moves = [("LMOVE", source, target, "LEFT", "RIGHT")] * 10
        check(client.pipeline([("MULTI",), *moves, ("EXEC",)])[-1] == jobs[:10], "EXEC")
        pages = info(node)["pages_read"] - before
        check(0 < pages < len(jobs) // 2, f"ten moves have read {pages} pages")
        check_eq(client.call("RENAME", source, target), "OK", "RENAME")
        check(client.call("LRANGE", target, 0, -1) == jobs[10:], "the renamed list")


if __name__ == "__main__":
    run(
        [
            test_list,
            test_hash,
            test_rename_between_groups,
            test_moves_between_groups,
            test_string_of_a_released_build,
        ],
        WATCHDOG_SECONDS,
    )
