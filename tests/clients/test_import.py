#!/usr/bin/python3
"""`dougong import` of dumps that Redis and Valkey have written, and the way back."""

from pathlib import Path

import harness  # noqa: F401
from cluster import Cluster
from lib import check_eq, long, run, temp_dir, wait_until
from moving import (
    SECONDS,
    Import,
    address,
    call,
    check_same,
    contents,
    done,
    empty_cluster,
    fill,
    library,
    redis,
    saved,
    verb,
)

WATCHDOG_SECONDS = 400


def round_trip(name: str, groups: int, *export_options: str) -> None:
    source = redis(
        "--maxmemory-policy", "allkeys-lfu" if name else "allkeys-lru", name=name
    ).start()
    cluster = empty_cluster(1, groups)
    fill(source)
    wanted, dump = contents(source), saved(source)
    verb("import", "-", "--connect", address(*cluster.nodes), given=dump.read_bytes())
    check_eq(call(cluster.nodes[0], "DBSIZE"), call(source, "DBSIZE"), "DBSIZE")
    check_same(contents(*cluster.nodes), wanted)
    Import(cluster, dump).ends("nothing was changed")
    backup, back = Path(temp_dir(), "backup"), redis(name=name)
    verb("backup", backup, "--connect", address(*cluster.nodes))
    verb("export", backup, Path(back.data, "dump.rdb"), *export_options)
    check_same(contents(back.start()), wanted)


def test_redis_7_in_and_out() -> None:
    round_trip("", 16)


@long("src/program/migrate/", "src/command/rdb/")
def test_redis_8_in_and_out() -> None:
    round_trip("redis8", 1)


@long("src/program/migrate/", "src/command/rdb/")
def test_valkey_in_and_out() -> None:
    round_trip("valkey9", 1, "--field-expiry", "valkey")


def test_nothing_is_lost_or_overwritten_in_silence() -> None:
    first, second, cluster = redis("--databases", 17).start(), redis().start(), empty_cluster()
    node = cluster.nodes[0]
    with first.client() as client:
        done(client, ("MSET", "twice", 1, "k" * 65536, 1, "k" * 65537, 1))
        done(client, ("FUNCTION", "LOAD", library("f")), ("SELECT", 16), ("SET", "high", 1))
    with second.client() as client:
        done(client, ("MSET", "twice", 2, "{twice}", 2), ("FUNCTION", "LOAD", library("f") + " "))
    dumps = saved(first), saved(second)
    listed = ["longer than 64 KiB", '"high" of database 16', '"twice"', 'library "f"']
    Import(cluster, *dumps).ends(*listed, "(4 in all)", status=1)
    check_eq((call(node, "DBSIZE"), call(node, "SET", "twice", 0)), (0, "OK"), "an open cluster")
    Import(cluster, *dumps, "--skip").ends("NOTEMPTY", status=1)
    check_eq(call(node, "GETDEL", "twice"), b"0", "the cluster's own key")
    Import(cluster, *dumps, "--skip").ends(*listed, "keys: 3")
    check_eq(call(node, "MGET", "twice", "{twice}"), [b"1", b"2"], "the first file wins")
    Import(cluster, *dumps, "--skip").ends("nothing was changed")
    call(node, "FLUSHALL")
    Import(cluster, *dumps, "--skip").ends("only 0 keys", "has functions", status=1)
    call(node, "FUNCTION", "FLUSH")
    Import(cluster, *dumps, "--skip").ends("keys: 3")


@long("src/program/migrate/")
def test_types_of_redis_8_can_be_skipped() -> None:
    source, cluster = redis(name="redis8").start(), empty_cluster()
    with source.client() as client:
        done(client, ("ARSET", "a", 5, "short", 12, 1.5, "long" * 20), ("ARINSERT", "a", "x"))
        done(client, ("VADD", "v", "VALUES", 2, 1, 2, "e"), ("SETRANGE", "s", 64 << 20, "x"))
        done(client, ("SET", "k", 1))
    Import(cluster, saved(source), "--skip").ends("an array", "(vectorset)", "left out: 2")
    check_eq(sorted(call(cluster.nodes[0], "KEYS", "*")), [b"k", b"s"], "keys")
    check_eq(call(cluster.nodes[0], "GETRANGE", "s", -2, -1), b"\0x", "a string above 64 MiB")


def await_input(cluster: Cluster, running: Import, size: int) -> None:
    def has_come() -> bool:
        stats = call(cluster.nodes[0], "INFO", "stats").decode()
        return int(stats.split("total_net_input_bytes:")[1].split()[0]) > size

    wait_until(lambda: has_come() or not running.is_running(), SECONDS, "a part of the list")


@long("src/program/migrate/", "src/program/client/", "src/program/verbs/net/link.c")
def test_a_kill_and_the_loss_of_a_node() -> None:
    source, cluster = redis().start(), empty_cluster(3, 16)
    call(source, "RPUSH", "list", *(f"{i:02000}" for i in range(8000)))
    first = Import(cluster, saved(source))
    await_input(cluster, first, 3 << 20)
    first.kill()
    second = Import(cluster, first.words[0])
    await_input(cluster, second, 8 << 20)
    cluster.nodes[0].kill()
    second.ends()
    check_same(contents(cluster.nodes[1]), contents(source))


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
