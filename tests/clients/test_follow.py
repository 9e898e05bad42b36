#!/usr/bin/python3
"""`dougong import --follow` behind running servers, until the switch."""

import contextlib
import itertools
import shlex
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import harness  # noqa: F401
from certificates import client_files, node_files
from cluster import Cluster
from lib import Server, check, check_eq, free_port, long, run, wait_until
from moving import (
    SECONDS,
    Import,
    address,
    call,
    check_same,
    contents,
    done,
    empty_cluster,
    library,
    redis,
    stream_commands,
)

WATCHDOG_SECONDS = 400
CURRENT = "up to date"
RIGHTS = "+psync +replconf +info +client|pause +client|unpause +pubsub|channels +function|dump"
# A server that lacks one of these commands refuses it. Masters rewrite many of the others.
WRITES = """
set gone 1; flushall; select 1; set gone 1; flushdb async; set k 1; move k 15; select 0;
set k v ex 9000; set k w get keepttl; getex k ex 8000; expire k 9999 gt; set k x ifeq w;
setex e 9000 1; incrbyfloat e 0.1; copy e c db 1; increx n; msetex 2 m1 1 m2 2 ex 9000;
delex m1 ifeq 1; delifeq m2 2; setbit b 9 1; bitop not nb b; bitfield b incrby u8 0 3;
hset h a 1 b 2 c 3; hexpire h 9000 fields 1 a; hsetex h ex 9000 fields 1 b 3;
hincrbyfloat h b 1.5; hgetex h persist fields 1 a; hgetdel h fields 1 c;
sadd q 1 2 3 4; spop q 2; sunionstore u q; sort q store l; blmove l l2 left right 1;
multi; rename l2 l3; select 15; flushdb; set k 2; select 0; lpush l3 x; exec;
zadd z 1 a 2 b 3 c; bzmpop 1 1 z min; geoadd g 1 2 p; geosearchstore g2 g frommember p byradius 1 m;
xadd s 1-1 limit 1; xadd s 2-1 a 1; xadd s nomkstream maxlen ~ 100 limit 10 * a 1;
xadd s idmp p i * a 1; xadd s idmpauto p * a 1; xcfgset s idmp-duration 10; xgroup create s g 0;
xreadgroup group g c count 2 streams s >; xreadgroup group g c count 1 noack streams s >;
xautoclaim s g d 0 0 count 1; xnack s g fail ids 1 1-1; xnack s g fatal ids 1 2-1;
xsetid s 9999999999999-0; xadd t * a 1; xtrim t maxlen ~ 0 limit 100;
pfadd p a; pfcount p; del p; publish a b; spublish a b; script flush;
eval "redis.call('incr', 'x') redis.call('set', 'y', redis.call('time')[2])" 0
"""
# The results of these depend on how Redis sorts, or on the levels of a skip list. Others use them.
UNCERTAIN = """
config set zset-max-listpack-entries 0; rpush ids h g f e d c b a; sadd set h g f e d c b a;
sort ids by town:* alpha limit 0 3 store page; copy page copied db 1; lmove page moved left left;
expire page 9000; sort set by town:* alpha store all; rename all renamed;
sort ids alpha store temporary; del temporary ids; select 15;
geoadd places 1 2 a 1 2 b 1 2 c 1 2 d 1 2 e 1 2 f 1 2 g 1 2 h;
geosearchstore near places frommember a byradius 1 km count 3; georadius places 1 2 1 km count 3 store r;
georadiusbymember places a 1 km count 2 desc storedist m; zdiffstore far 2 places near;
zadd mixed 1 m 2 z 3 b 4 y 5 c 6 x 7 d 8 w 9 e 10 v; zrangestore part mixed [c [w bylex;
zremrangebylex mixed [n [x; zadd one 0.1 a; zadd two 0.2 a; zadd three 0.3 a;
zunionstore sum 3 three one two; zinterstore cut 3 two three one; select 0
"""


def follow(cluster: Cluster, source: Server, *words: object) -> Import:
    return Import(cluster, "--follow", address(source), *words)


def check_copy(cluster: Cluster, *sources: Server) -> None:
    got = contents(cluster.living()[0], has_counters=False)
    check_same(got, contents(*sources, has_counters=False))


def await_stored(source: Server) -> None:
    with source.client(SECONDS) as client:
        done(client, ("INCR", "waited"), ("WAIT", 1, 0))


def write_uncertain(source: Server) -> None:
    """One of the last lists becomes empty. If that is another in the copy, RENAME fails there."""
    commands = [shlex.split(line) for line in UNCERTAIN.split(";")]
    for name in "abcdefgh":
        commands.append(f"sort set by town:* alpha limit 0 1 store first:{name}".split())
        commands += [
            ["LREM", f"first:{name}", "0", name],
            ["RENAME", f"first:{name}", f"no:{name}"],
        ]
    with source.client() as client:
        client.pipeline(commands)


@contextlib.contextmanager
def under_load(source: Server) -> Iterator[None]:
    """The writer ends up paused. Each WAIT keeps it from outrunning a slow machine."""

    def write() -> None:
        with contextlib.suppress(OSError, EOFError), source.client(None) as client:
            for i in itertools.count():
                block = [("INCR", f"n{i % 7}"), ("RPUSH", f"list{i % 5}", i), ("DECR", "sum")]
                block += [f"SORT list{i % 5} BY no:* ALPHA LIMIT 1 3 STORE page{i % 3}".split()]
                block += [("LMOVE", f"page{i % 2}", "picked", "LEFT", "LEFT")]
                client.pipeline([("SELECT", i // 9 % 2), ("MULTI",), *block, ("EXEC",)] * 5)
                client.call("WAIT", 1, 10)

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    yield
    source.kill()
    writer.join()


def check_killed_twice(cluster: Cluster, *options: object) -> None:
    source = redis("--repl-backlog-size", "64mb", *options).start()
    with under_load(source):
        for _ in range(2):
            follower = follow(cluster, source).says(CURRENT)
            await_stored(source)
            follower.kill()
        follower = follow(cluster, source).says("going on at offset")
        with cluster.nodes[0].client() as client:
            check(client.call("GET", "sum").startswith("LOADING"), "the cluster is closed")
        if len(cluster.nodes) > 1:
            cluster.nodes[0].kill()
            call(source, "CLIENT", "KILL", "TYPE", "replica")
            follower.says("going on at offset", 2)
        follow(cluster, source, "--switch").ends("switched")
        follower.ends()
        check(b"sync_full:1\r" in call(source, "INFO"), "one full sync was enough")
        check_copy(cluster, source)


def test_killed_twice_under_load() -> None:
    check_killed_twice(empty_cluster(), "--repl-diskless-sync", "no")


@long("src/program/migrate/", "src/program/verbs/net/replication.c")
def test_killed_twice_with_16_groups_and_a_lost_node() -> None:
    check_killed_twice(empty_cluster(3, 16))


def test_a_flush_waits_for_the_check_of_the_dump() -> None:
    source, cluster = redis("--databases", 17).start(), empty_cluster()
    node = cluster.living()[0]
    call(node, "SET", "rehearsed", 1)
    call(source, "MSET", "k", 1, "far", 1)
    call(source, "MOVE", "far", 16)
    follow(cluster, source, "--flush").ends('"far"', status=1)
    check_eq(call(node, "KEYS", "*"), [b"rehearsed"], "an untouched cluster")
    follower = follow(cluster, source, "--flush", "--skip").says(CURRENT)
    check_eq(follower.text().count('"far"'), 1, "listings")
    await_stored(source)
    follower.kill()
    follow(cluster, source, "--flush", "--skip").says("going on at offset")
    follow(cluster, source, "--switch", "--skip").ends("switched")
    check_eq(sorted(call(node, "KEYS", "*")), [b"k", b"waited"], "keys")


def test_a_flush_spares_a_load_that_has_overtaken_it() -> None:
    source, cluster = redis().start(), empty_cluster()
    call(source, "CONFIG", "SET", "repl-diskless-sync", "yes", "repl-diskless-sync-delay", 9999)
    follower = follow(cluster, source, "--flush")
    wait_until(lambda: b"connected_slaves:1" in call(source, "INFO"), SECONDS, "a replica")
    with cluster.living()[0].client() as client:
        for command in "DOUGONG LOAD BEGIN other", "SET k 1", "DOUGONG LOAD END other":
            done(client, command.split())
    call(source, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
    follower.ends("nothing was deleted", status=1)
    check_eq(call(cluster.living()[0], "GET", "k"), b"1", "the other load's key")


def test_sentinels_must_stop_first() -> None:
    source, cluster = redis().start(), empty_cluster()
    follow(cluster, source).says(CURRENT)
    with source.client() as sentinel:
        sentinel.call("SUBSCRIBE", "__sentinel__:hello")
        follow(cluster, source, "--switch").ends("Sentinels watch", status=1)
        call(source, "SET", "not paused", 1)
        sentinel.call("UNSUBSCRIBE")
    follow(cluster, source, "--switch").ends("switched")
    check_copy(cluster, source)


def test_a_source_above_maxmemory_is_refused_and_not_left_paused() -> None:
    source, cluster = redis().start(), empty_cluster()
    node = cluster.living()[0]
    call(source, "SET", "first", "x" * 5000)
    call(node, "CONFIG", "SET", "maxmemory", 4000, "maxmemory-policy", "allkeys-lru")
    follow(cluster, source).ends("would be evicted", status=1)
    call(node, "CONFIG", "SET", "maxmemory", 8000)
    follow(cluster, source).says(CURRENT)
    call(source, "SET", "second", "x" * 5000)
    follow(cluster, source, "--switch").ends("stays closed", status=1)
    call(source, "SET", "not paused", 1)
    call(node, "CONFIG", "SET", "maxmemory", 0)
    follow(cluster, source, "--switch").ends("switched")
    check_copy(cluster, source)


def check_all_writes(name: str, groups: int) -> None:
    source, cluster = redis(name=name).start(), empty_cluster(1, groups)
    call(source, "FUNCTION", "LOAD", library("old"))
    follow(cluster, source).says(CURRENT)
    with source.client() as client:
        client.pipeline([shlex.split(line) for line in WRITES.split(";")])
        done(client, ("FUNCTION", "DELETE", "old"), ("FUNCTION", "LOAD", library("new")))
        done(client, *stream_commands("stream", "v"))
    write_uncertain(source)
    follow(cluster, source, "--switch").ends("switched")
    check_copy(cluster, source)


def test_the_writes_of_redis_7() -> None:
    check_all_writes("", 16)


def test_the_writes_of_json_and_bloom_filters() -> None:
    """This source has no modules, but DEBUG REPLICATE makes it send what one with them would."""
    source, cluster = redis().start(), empty_cluster(1, 16)
    follow(cluster, source).says(CURRENT)
    call(source, "MSET", "a", 0, "b", 0, "seen", 0)  # The switch compares the numbers of keys.
    writes = """DEL a b seen; JSON.MSET a $ [1] b $ {}; JSON.ARRAPPEND a $ 2 3; JSON.NUMINCRBY a $[0] 4;
        JSON.ARRPOP a $ 1; JSON.SET b $.n 1; BF.RESERVE seen 0.01 2; BF.MADD seen x y z"""
    for line in writes.split(";"):
        call(source, "DEBUG", "REPLICATE", *line.split())
    follow(cluster, source, "--switch").ends("switched")
    node = cluster.nodes[0]
    check_eq(call(node, "JSON.MGET", "a", "b", "."), [b"[5,3]", b'{"n":1}'], "the documents")
    check_eq(call(node, "BF.MEXISTS", "seen", *"xyzw"), [1, 1, 1, 0], "the filter")


def check_outlives(cluster: Cluster, restarts: bool) -> None:
    source = redis().start()
    call(source, "FUNCTION", "LOAD", library("old"))
    follower = follow(cluster, source).says(CURRENT)
    call(source, "FUNCTION", "LOAD", library("restored"))
    libraries = call(source, "FUNCTION", "DUMP")
    for words in ("FLUSH",), ("RESTORE", libraries), ("DELETE", "old"), ("LOAD", library("new")):
        call(source, "FUNCTION", *words)
    write_uncertain(source)
    await_stored(source)
    wanted = contents(source)
    source.kill()
    if restarts:
        call(source.start(), "DEBUG", "POPULATE", 100)
        follower.ends("The copy is kept", status=1)
    else:
        follow(cluster, source, "--switch").ends("--accept-loss", status=1)
    follow(cluster, source, "--switch", "--accept-loss").ends("is lost", "switched")
    check_same(contents(cluster.nodes[0]), wanted)
    source.kill()
    follow(cluster, source, "--switch", "--accept-loss").ends("open already", status=1)


def test_the_copy_outlives_a_dead_source() -> None:
    check_outlives(empty_cluster(), restarts=False)


def test_the_copy_outlives_a_source_that_restarts_empty() -> None:
    check_outlives(empty_cluster(1, 16), restarts=True)


@long("src/program/migrate/")
def test_a_source_that_restarts_without_its_user() -> None:
    source, cluster = redis().start(), empty_cluster()
    call(source, "ACL", "SETUSER", "mover", "on", ">secret", "~*", "&*", "+@all")
    login = ("--source-user", "mover", "--source-pass", "secret")
    follow(cluster, source, *login).says(CURRENT).kill()
    source.kill()
    source.start()
    follow(cluster, source, *login, "--switch", "--accept-loss").ends("another login", status=1)
    follow(cluster, source, "--switch", "--accept-loss").ends("")
    check_eq(cluster.nodes[0].client().call("SET", "k", 1), "OK", "a write to the copy")


@long("src/program/migrate/")
def test_a_source_that_restarts_from_an_old_dump() -> None:
    source, cluster = redis().start(), empty_cluster()
    follower = follow(cluster, source).says(CURRENT)
    await_stored(source)
    call(source, "SAVE")
    await_stored(source)
    source.kill()
    call(source.start(), "SET", "so that its offset is ahead", "x" * 1000)
    follower.ends("The copy is kept", status=1)
    follower = follow(cluster, source, "--replace").says(CURRENT)
    source.kill()
    source.start()
    follower.ends("The copy is kept", status=1)
    follow(cluster, source, "--replace").says(CURRENT)
    follow(cluster, source, "--switch", "--accept-loss").ends("takes no writes for 24 hours")
    check_copy(cluster, source)


@long("src/program/migrate/")
def test_a_source_that_has_been_the_replica_of_an_empty_server() -> None:
    source, empty, cluster = redis().start(), redis().start(), empty_cluster()
    call(source, "SET", "k", 1)
    wanted = contents(source)
    follow(cluster, source).says(CURRENT).kill()
    call(source, "REPLICAOF", "127.0.0.1", empty.port)
    wait_until(lambda: b"link_status:up" in call(source, "INFO"), SECONDS, "it is a replica")
    follow(cluster, source, "--switch").ends("promote the replica", "--abort`", status=1)
    call(source, "REPLICAOF", "NO", "ONE")
    call(source, "SET", "so that its offset is ahead", "x" * 1000)
    follow(cluster, source, "--switch").ends("The copy is kept", status=1)
    follow(cluster, source, "--switch", "--accept-loss").ends("is lost", "switched")
    check_same(contents(cluster.nodes[0]), wanted)


@long("src/program/migrate/", "src/program/verbs/net/replication.c")
def test_results_come_from_whole_dumps_without_the_right_to_keys() -> None:
    source, cluster = redis().start(), empty_cluster()
    call(source, "ACL", "SETUSER", "mover", "on", ">sesame", *RIGHTS.split())
    login = "--source-user", "mover", "--source-pass", "sesame"
    follower = follow(cluster, source, *login).says(CURRENT)
    call(source, "RPUSH", "large", *(f"{i:08000}" for i in range(400)))
    call(source, "SORT", "large", "BY", "no:*", "ALPHA", "LIMIT", 1, 390, "STORE", "pieces")
    await_stored(source)
    follower.says("from a whole dump")
    write_uncertain(source)
    follow(cluster, source, "--switch", *login).ends("from a whole dump", "switched")
    check_copy(cluster, source)


@long("src/program/migrate/")
def test_the_writes_of_redis_8() -> None:
    check_all_writes("redis8", 1)


@long("src/program/migrate/")
def test_the_writes_of_valkey() -> None:
    check_all_writes("valkey9", 1)


@long("src/program/migrate/", "src/program/verbs/net/replication.c")
def test_a_late_persist_obstacles_and_a_new_full_sync() -> None:
    source, cluster = redis("--databases", 17).start(), empty_cluster()
    call(source, "SET", "stale", 1)
    follow(cluster, source).says(CURRENT).kill()
    with source.client() as client:
        done(client, ("DEL", "stale"), ("DEBUG", "CHANGE-REPL-ID"))
        follower = follow(cluster, source).says("a full sync replaces").says(CURRENT)
        done(client, ("SETRANGE", "huge", 64 << 20, "x"), ("APPEND", "huge", "y"))
        follower.ends('"SETRANGE" to "huge"', "--skip", status=1)
        done(client, ("MULTI",), ("SET", "kept", 1, "PX", 50), ("PERSIST", "kept"), ("EXEC",))
        done(client, ("SELECT", 16), ("SET", "high", 1))
    time.sleep(0.05)  # The first expiry of that key is past now.
    follow(cluster, source, "--skip").says('leaving out "huge"').says('"high"')
    follow(cluster, source, "--switch", "--skip").ends("switched")
    wanted = [key for key in call(source, "KEYS", "*") if key != b"huge"]
    check_eq(call(cluster.nodes[0], "KEYS", "*"), wanted, "keys")


@long(
    "src/program/migrate/", "src/program/verbs/net/replication.c", "src/program/verbs/net/remote.c"
)
def test_tls_and_a_user() -> None:
    port, cluster = free_port(), empty_cluster()
    source = redis("--tls-port", port, *node_files(), "--requirepass", "other")
    source.password = "other"
    call(source.start(), "ACL", "SETUSER", "mover", "on", ">sesame", *RIGHTS.split())
    call(source, "DEBUG", "POPULATE", 20)
    words = ["--follow", f"127.0.0.1:{port}", "--switch"]
    words += [f"--source{word[1:]}" if word[:2] == "--" else word for word in client_files()]
    Import(cluster, *words).ends("DOUGONG_SOURCE_AUTH or with --source-pass", status=1)
    Import(cluster, *words, "--source-user", "mover", "--source-pass", "sesame").ends("switched")
    check_copy(cluster, source)
    Import(cluster, *words, "--source-pass", "other").ends("has made the switch", status=1)


def two_masters() -> list[Server]:
    """The first has the key "b", and the second "c"."""
    masters = [redis("--cluster-enabled", "yes").start() for _ in range(2)]
    call(masters[0], "CLUSTER", "ADDSLOTSRANGE", 0, 4999, 12000, 16383)
    call(masters[1], "CLUSTER", "ADDSLOTSRANGE", 5000, 11999)
    call(masters[0], "CLUSTER", "MEET", "127.0.0.1", masters[1].port)
    for master in masters:
        wait_until(lambda: b"state:ok" in call(master, "CLUSTER", "INFO"), SECONDS, "Cluster")
    return masters


def check_redis_cluster(loses_one: bool) -> None:
    masters, cluster = two_masters(), empty_cluster(1, 16)

    def write(prefix: str) -> None:
        for master in masters:
            with master.client() as client:
                client.pipeline([("INCR", f"{prefix}{i}") for i in range(50)])  # Half are MOVED.

    write("dumped")
    follower = follow(cluster, masters[1]).says("2 masters").says(CURRENT)
    call(masters[0], "FLUSHALL")
    call(masters[1], "FUNCTION", "LOAD", library("one"))
    write("streamed")
    follower.kill()
    follow(cluster, masters[0]).says("going on at offset")
    wanted = contents(*masters)
    if loses_one:
        with masters[1].client(SECONDS) as client:
            done(client, ("SET", "c", 1), ("DEL", "c"), ("WAIT", 1, 0))
        masters[1].kill()
        follow(cluster, masters[0], "--switch").ends("--accept-loss", status=1)
        follow(cluster, masters[0], "--switch", "--accept-loss").ends("is lost", "pausing")
    else:
        follow(cluster, masters[0], "--switch").ends("switched")
    check_same(contents(cluster.nodes[0]), wanted)


@long("src/program/migrate/")
def test_a_redis_cluster() -> None:
    check_redis_cluster(loses_one=False)


@long("src/program/migrate/")
def test_a_redis_cluster_that_loses_a_master() -> None:
    check_redis_cluster(loses_one=True)


@long("src/program/migrate/")
def test_a_master_is_lost_amid_its_flush_and_another_needs_a_full_sync() -> None:
    (living, lost), cluster = two_masters(), empty_cluster()
    call(lost, "FUNCTION", "LOAD", library("one"))
    call(lost, "EVAL", "for i = 1, 20000 do redis.call('set', '{c}' .. i, 1) end", 1, "c")
    follower = follow(cluster, living).says(CURRENT)
    call(lost, "FLUSHALL")
    node = cluster.nodes[0]
    wait_until(lambda: b"cmdstat_del:" in call(node, "INFO", "commandstats"), SECONDS, "it flushes")
    follower.kill()
    lost.kill()
    for value in "beyond the backlog" * 100_000, "x" * 2_000_000, "last":
        call(living, "SET", "b", value)
    follow(cluster, living, "--switch", "--accept-loss").ends("a full sync replaces", "switched")
    check_eq([call(node, "GET", "b"), call(node, "FCALL", "one", 0)], [b"last", 7], "the copy")


@long("src/program/migrate/", "src/program/verbs/net/replication.c")
def test_masters_that_restart_on_empty_volumes() -> None:
    """They return as strangers, so their Cluster lists their slots without an address."""
    masters = [redis("--cluster-enabled", "yes").start() for _ in range(3)]
    living = masters[0]
    for master, slots in zip(masters, [(0, 4999), (5000, 11999), (12000, 16383)]):
        call(master, "CLUSTER", "ADDSLOTSRANGE", *slots)
        call(master, "CLUSTER", "MEET", "127.0.0.1", living.port)
    for master, key in zip(masters, "bca"):
        wait_until(lambda: b"state:ok" in call(master, "CLUSTER", "INFO"), SECONDS, "it serves")
        call(master, "SET", key, 1)
    wanted, cluster = contents(*masters), empty_cluster()
    follower = follow(cluster, living).says(CURRENT)
    for master in masters[1:]:
        master.kill()
        Path(master.data, "nodes.conf").unlink()
        master.start()
    wait_until(lambda: call(living, "CLUSTER", "NODES").count(b"noaddr") == 2, SECONDS, "noaddr")
    follow(cluster, living, "--switch").ends("no address", "--accept-loss", status=1)
    follow(cluster, living, "--switch", "--accept-loss").ends("pausing").says("is lost", 2)
    follower.kill()
    check_same(contents(cluster.nodes[0]), wanted)


@long("src/program/migrate/")
def test_a_slot_that_is_half_way_to_a_new_master() -> None:
    """A master without slots is not followed, and the old one only reports a DEL."""
    old, new = (redis("--cluster-enabled", "yes").start() for _ in range(2))
    call(old, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    call(old, "CLUSTER", "MEET", "127.0.0.1", new.port)
    cluster, slot = empty_cluster(), call(old, "CLUSTER", "KEYSLOT", "k")
    for node, other, state in (new, old, "IMPORTING"), (old, new, "MIGRATING"):
        name = call(other, "CLUSTER", "MYID")
        wait_until(lambda: name in call(node, "CLUSTER", "NODES"), SECONDS, "they have met")
        wait_until(lambda: b"state:ok" in call(node, "CLUSTER", "INFO"), SECONDS, "Cluster")
        if node is old:
            call(old, "SET", "k", 1)
        call(node, "CLUSTER", "SETSLOT", slot, state, name)
    call(old, "MIGRATE", "127.0.0.1", new.port, "k", 0, SECONDS * 1000)
    follow(cluster, old, "--switch").ends("write again", "slots are moving", status=1)
    for node in new, old:
        call(node, "CLUSTER", "SETSLOT", slot, "NODE", call(new, "CLUSTER", "MYID"))
    follow(cluster, old, "--switch").ends("copied anew", "switched")
    check_copy(cluster, old, new)


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
