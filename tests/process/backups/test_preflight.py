#!/usr/bin/env python3
"""A tool that would fail says so before it changes the cluster, and a flush lets no client in."""

import contextlib
import os
import shutil
import struct
import threading
from pathlib import Path
from typing import Iterator

import helpers  # noqa: F401
from backups.test_replay import AT_ONCE, Source, Tool, new_node, standby, wait_reply
from lib import REDIS, Server, check, check_eq, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, Member, Members, check_says
from released import VERSION_0_3, binary_of
from released_state import done
from small_disk import MIB, Disk

WATCHDOG_SECONDS = 400
SOURCES = "src/program/backup/", "src/program/migrate/", "src/gateway/backups/"
SMALL = ["--memory-limit", "256mb"]
LARGE = b"x" * (5 * MIB)


def text(data: bytes) -> bytes:
    return b"\x80" + struct.pack(">I", len(data)) + data


def dump_of(*items: bytes) -> Path:
    path = Path(temp_dir(), "dump")
    path.write_bytes(b"REDIS0004" + b"".join(items) + b"\xff")
    return path


@contextlib.contextmanager
def overlooked_client(node: Member) -> Iterator[None]:
    stop = threading.Event()

    def visit() -> None:
        with node.client() as client:
            while not stop.wait(0.002):
                name = os.urandom(4).hex()
                client.pipeline([("INCR", "visits"), ("LOCK.ACQUIRE", name, "me", "TTL", 600_000)])

    thread = threading.Thread(target=visit)
    thread.start()
    try:
        wait_until(lambda: done(node, "LOCK.LIST")[1], SETTLE_SECONDS, "a lock")
        yield
    finally:
        stop.set()
        thread.join()


def flush_beside_a_client(count: int, groups: int) -> None:
    node = Members(count, groups).start().nodes[0]
    backup = Path(temp_dir(), "backup")
    done(node, "SET", "order", "restored")
    node.verb("backup", backup)
    with overlooked_client(node):
        node.verb("import", dump_of(b"\0" + text(b"order") + text(b"imported")), "--flush")
        check_eq(node.call("GET", "order"), b"imported", "the order")
        node.verb("restore", backup, "--flush", *AT_ONCE)
        check_eq(node.call("GET", "order"), b"restored", "the order")
        # These are the steps of tools that are killed. The two runs above were four loads.
        for step in "FLUSH 4 ZNODES HOLD", "BEGIN killed", "ABORT killed HOLD":
            done(node, "DOUGONG", "LOAD", *step.split())
            check_says(node.call("GET", "order"), "LOADING")
        check_says(node.verb("restore", "--abort", status=1), "--open")
        node.verb("restore", "--open")
        check_eq(node.call("GET", "order"), None, "the order")


def test_a_flush_lets_no_client_in() -> None:
    flush_beside_a_client(1, 2)


@long(*SOURCES, "src/shard/loading/")
def test_so_does_one_of_many_groups() -> None:
    flush_beside_a_client(3, 16)


def test_rights_and_memory_are_checked_first() -> None:
    source, small = Source(Members(1, 1)), new_node(1, SMALL)
    backup = Path(temp_dir(), "backup")
    with source.followed():
        done(source.node, "RPUSH", "jobs", "first", LARGE)
        done(source.node, "HSET", "job:7", "result", LARGE)
        source.node.verb("backup", backup)
        blocked = source.cut().name
        source.do("RPOP jobs", "DEL job:7")
        source.cut()
    dump = dump_of(
        b"\1" + text(b"jobs") + b"\1" + text(LARGE),
        b"\0" + text(b"job:7") + text(2 * LARGE),
        b"\0" + text(b"fits") + text(LARGE),
    )
    done(small, "SET", "kept", 1)
    flush = "--flush", "--user", "mover", "--pass", "any"

    def check_refused(lacks: str, words: list[object], *says: str) -> None:
        done(small, "ACL", "SETUSER", "mover", "on", "nopass", "~*", "+@all", *lacks.split())
        check_says(small.verb(*words, *flush, status=1), *says)
        check_eq(small.call("GET", "kept"), b"1", f"the key after {words}")

    for lack in "config|set", "dougong|fill", "dougong|catalog", "dougong|standby":
        check_refused(f"-{lack}", ["restore", source.folder], lack)
    check_refused("-time", ["restore", source.folder, "--follow"], "+time")
    check_refused("-exec", ["import", dump, "--skip"], "exec")
    copy = Path(shutil.copytree(source.folder, Path(temp_dir(), "copy")))
    for file in copy.glob("0*"):
        if file.name > blocked:
            file.unlink()
    for words in (
        ["restore", backup],
        ["restore", copy, "--follow"],
        ["restore", source.folder, "--until", blocked],
        ["import", dump],
    ):
        check_refused("-info", words, '"jobs"', '"job:7"', "--memory-limit")
    done(small, "CONFIG", "SET", "maxmemory", "1mb")
    check_refused("-info -config", ["import", dump, "--skip"], "maxmemory")
    check_refused("", ["restore", copy, "--follow", "--keep-settings"], "a maxmemory of")
    done(small, "CONFIG", "SET", "maxmemory", 0)
    check_says(small.verb("import", dump, "--skip", *flush), "imported keys: 1", "left out: 2")
    small.verb("restore", source.folder, "--flush")
    check_eq(small.call("LRANGE", "jobs", 0, -1), [b"first"], "the jobs")
    with standby(small, source.folder, "--flush", "--accept-loss") as tool:
        tool.wait_said("and follows")


@long(*SOURCES)
def test_a_restore_takes_only_the_rights_to_its_keys() -> None:
    source = Source(Members(1, 1))
    source.do("FLUSHALL", "MSET" + "".join(f" app:{i} 1" for i in range(1200)), "SET other 1")
    with source.followed():
        full = source.files()[0]
    for files in full, source.folder:
        node = new_node()
        done(node, "ACL", "SETUSER", "default", "resetkeys", "~app:*")
        check_says(node.verb("restore", files, status=1), "may not restore all keys")
        check_eq(node.call("DBSIZE"), 0, "an open cluster")
        done(node, "ACL", "SETUSER", "default", "~other")
        node.verb("restore", files)
        check_eq(node.call("DBSIZE"), 1201, "the keys")


def wait_warned(node: Member) -> None:
    def is_warned() -> bool:
        return "standby-over-limit" in str(node.call("DOUGONG", "DOCTOR"))

    wait_until(is_warned, SETTLE_SECONDS, "the doctor warns")


def test_a_smaller_standby_passes_a_large_value_and_evicts_nothing_unsaid() -> None:
    source = Source(Members(1, 1))
    small = new_node(2, SMALL)
    done(small, "CONFIG", "SET", "maxmemory", 50_000, "maxmemory-policy", "allkeys-lru")
    with source.followed(), standby(small, source.folder, "--keep-settings") as tool:
        tool.wait_said("and follows")
        done(source.node, "RPUSH", "jobs", *["x" * 1000] * 100, LARGE)
        tool.wait_said('"jobs" of database 0')
        source.do("RPOP jobs")
        wait_reply(small, "LLEN jobs", 100)
    source.cluster.kill_all()
    wait_warned(small)
    promote = "restore", source.folder, "--promote", "--keep-settings", "--accept-loss"
    check_says(small.verb(*promote, status=1), "would be evicted")
    check_says(small.call("SET", "k", 1), "READONLY")
    done(small, "CONFIG", "SET", "maxmemory", 99_000)
    check_says(small.verb(*promote), "will evict keys", "promoted")


@long(*SOURCES)
def test_disks_are_checked_by_the_compressed_size() -> None:
    source, backup = Source(Members(1, 1)), Path(temp_dir(), "backup")
    values = {b"%d" % number: os.urandom(MIB) for number in range(70)}
    with source.followed(), source.node.client(SETTLE_SECONDS) as client:
        client.pipeline([("SET", key, b"x" * MIB) for key in values])
        fitting = source.cut().name
        client.pipeline([("SET", *pair) for pair in values.items()])
        source.node.verb("backup", backup)
        source.cut()
    dump = dump_of(*[b"\0" + text(key) + text(value) for key, value in values.items()])
    with Disk(80) as disk:
        cluster = Members(1, 1, ["--disk-reserve", "16mb", "--log-size", "8mb"])
        node = cluster.nodes[0]
        node.data = disk.data
        cluster.start()
        done(node, "SET", "kept", 1)
        replay = "restore", source.folder
        for words in ("restore", backup), replay, (*replay, "--follow"), ("import", dump):
            check_says(node.verb(*words, "--flush", status=1), "disks are full at")
            check_eq(node.call("GET", "kept"), b"1", f"the key after {words}")
        node.verb("restore", source.folder, "--until", fitting, "--flush")
        check(node.call("GET", 69) == b"x" * MIB, "the last value")


@long(*SOURCES)
def test_short_disks_keep_an_evicting_standby_closed() -> None:
    source = Source(Members(1, 1))
    source.do("CONFIG SET maxmemory-policy allkeys-lru", "SET kept 1")
    with Disk(400) as disk:
        cluster = Members(1, 1, ["--disk-reserve", "64mb", "--log-size", "8mb"])
        node = cluster.nodes[0]
        node.data = disk.data
        done(cluster.start().nodes[0], "FLUSHALL")
        with source.followed(), standby(node, source.folder):
            wait_reply(node, "GET kept", b"1")
        disk.grow(400 - disk.free_bytes() // MIB + 110)
        wait_warned(node)
        promote = "restore", "--promote", "--accept-loss"
        check_says(node.verb(*promote, status=1), "disks are so short")
        done(node, "CONFIG", "SET", "maxmemory-policy", "noeviction")
        node.verb(*promote)
        check_eq(node.call("GET", "kept"), b"1", "the key")


@long(*SOURCES)
def test_a_live_import_names_what_is_too_large() -> None:
    redis, small = Server(REDIS).start(), new_node(4, SMALL)
    follow = "import", "--follow", f"127.0.0.1:{redis.port}"
    done(small, "SET", "kept", 1)
    with redis.client() as client:
        done(client, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
        done(client, "XADD", "events", "*", "a", LARGE[:MIB], "b", LARGE[:MIB], "c", "more")
        done(client, "RPUSH", "tiny", *[1] * 300_000)
        done(client, "SET", "fits", b"x" * (7 * MIB))
        small.call("ACL", "SETUSER", "mover", *"on nopass ~* +@all -incr -blpop -swapdb".split())
        said = small.verb(*follow, "--flush", "--user", "mover", "--pass", "any", status=1)
        check(said.count("cannot send") == 1 and "incr" in said, said)
        check_says(small.verb(*follow, "--flush", status=1), '"events"', "--skip")
        check_eq(small.call("GET", "kept"), b"1", "the key")
        with Tool(small.verb_words(*follow, "--flush", "--skip")) as tool:
            tool.wait_said("and following")
            done(client, "RPUSH", "jobs", LARGE)
            tool.wait_said('"jobs"')
            done(client, "SET", "huge", 4 * LARGE)
            tool.wait_said('"huge"')
            small.verb(*follow, "--switch", "--skip")
    check_eq(sorted(small.call("KEYS", "*")), [b"fits", b"tiny"], "the keys")


@long(*SOURCES)
def test_a_cluster_of_0_3_is_checked_and_flushed() -> None:
    cluster = Members(1, 2, SMALL)
    node = cluster.nodes[0]
    node.binary = binary_of(VERSION_0_3)
    cluster.start()
    done(node, "LOCK.ACQUIRE", "left", "me", "TTL", 600_000)
    dump = dump_of(b"\1" + text(b"jobs") + b"\1" + text(LARGE), b"\0" + text(b"k") + text(b"v"))
    check_says(node.verb("import", dump, "--flush", status=1), '"jobs"')
    check_says(node.verb("import", dump, "--flush", "--skip"), "upgraded", "imported keys: 1")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
