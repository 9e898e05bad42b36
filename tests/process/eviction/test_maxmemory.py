#!/usr/bin/env python3
"""The settings of maxmemory, and the OOM error. test_eviction.py has the policies at work."""

import re
import shutil
from pathlib import Path

import helpers  # noqa: F401
from cluster import as_dict, keys_of_all_groups
from lib import (
    BINARY,
    ReplyError,
    Server,
    Skipped,
    check,
    check_eq,
    long,
    run,
    temp_dir,
    wait_until,
)
from members import Members, check_says
from released import VERSION_0_1, VERSION_0_2, binary_of
from small_disk import MIB, Disk

WATCHDOG_SECONDS = 900
SECONDS = 30
OOM = "OOM command not allowed when used memory > 'maxmemory'."
VALUE = "v" * 1000
NAMES = ("maxmemory", "maxmemory-policy", "maxmemory-databases")
NOT_IN_FORCE = "options for maxmemory are not in force"


def settings(node):
    found = as_dict(node.call("CONFIG", "GET", *NAMES))
    return " ".join(found[name].decode() for name in NAMES)


def wait_settings(cluster, wanted):
    cluster.wait_all(lambda node: settings(node) == wanted, wanted, SECONDS)


def info(node):
    lines = node.call("INFO").decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


def configure(node, *words):
    check_eq(node.call("CONFIG", "SET", *words), "OK", f"CONFIG SET {words}")


def fill(node, count):
    with node.client() as client:
        replies = client.pipeline([("SET", f"fill:{i}", VALUE) for i in range(count)])
    check_eq(set(replies), {"OK"}, "the replies")


def restart(node, *options):
    check_eq(node.stop(), 0, "exit status")
    node.options = list(options)
    node.start()


def script(text, flags=None):
    first = "" if flags is None else f"#!lua flags={flags}\n"
    return ("EVAL", first + text, 2, "a", "b")


SETS = "redis.call('set', KEYS[1], 1) return redis.call('incr', KEYS[2])"
LIBRARY = """#!lua name=lib
local function add(keys) redis.call('incr', keys[1]) return redis.call('incr', keys[2]) end
redis.register_function('add', add)
redis.register_function{function_name='force', callback=add, flags={'allow-oom'}}"""
BEFORE = (
    "MSET a 1 b 2 c 3 d 4; RPUSH l 1 2 3 4 5; SADD s 1 2; HSET h f 1 g 2; ZADD z 1 m 2 n; "
    "XADD x 1-1 f v; XGROUP CREATE x g 0"
)
ABOVE = (
    "SET a 9; GET a; INCR b; DEL d; APPEND a x; MSET a 7 b 7; MSETNX p 1 q 1; COPY a b REPLACE; "
    "RPUSH l 6; LPOP l; BLPOP none l 1; LMOVE l m LEFT LEFT; BLMOVE l m LEFT LEFT 1; "
    "SUNIONSTORE t s; SMOVE s t 1; SORT l STORE u; HSET h f 2; HDEL h g; ZADD z 3 o; ZPOPMIN z; "
    "XADD x 2-1 f v; XREADGROUP GROUP g me STREAMS x >; XACK x g 1-1; XTRIM x MAXLEN 0; "
    "XGROUP CREATE x other 0; EXPIRE c 1000; RENAME c e; GETDEL e; SETBIT a 1 1; PFADD p 1; "
    "PUBLISH news 1; MGET a b p q; "
    "CONFIG SET maxmemory 1x; CONFIG SET maxmemory-policy lru; CONFIG SET maxmemory 0 timeout x; "
    "CONFIG SET maxmemory 0 MAXMEMORY 0; CONFIG SET maxmemory 0 nosuch 1; CONFIG GET maxmemory"
)
SCRIPTS = [
    script(SETS),
    script("return redis.call('mget', KEYS[1], KEYS[2])"),
    script("return {redis.pcall('set', KEYS[1], 1).err, redis.call('del', KEYS[2])}"),
    script("redis.call('del', KEYS[1]) " + SETS),
    script("redis.call('del', KEYS[1]) " + SETS, ""),
    script(SETS, "allow-oom"),
    script("return redis.call('get', KEYS[2])", "no-writes"),
    ("FCALL", "add", 2, "a", "b"),
    ("FCALL", "force", 2, "a", "b"),
    ("MGET", "a", "b"),
]


def commands_of(text):
    return [command.split() for command in text.split("; ")]


def replies_above_the_limit(server, await_limit):
    commands = commands_of(ABOVE) + SCRIPTS
    fill(server, 100)
    with server.client() as client:
        client.pipeline([*commands_of(BEFORE), ("FUNCTION", "LOAD", LIBRARY)])
        check_eq(client.call("CONFIG", "SET", "maxmemory", "50k"), "OK", "CONFIG SET")
        await_limit()
        replies = [client.call(*command) for command in commands] + client.pipeline(commands)
    return list(zip(commands * 2, replies))


def test_above_the_limit_commands_and_scripts_fare_as_in_redis():
    if not shutil.which("redis-server"):
        raise Skipped("redis-server is not installed")
    wanted = replies_above_the_limit(Server(shutil.which("redis-server")).start(), lambda: None)
    for count, groups in (1, 1), (3, 16):
        cluster = Members(count, groups).start()
        node = cluster.nodes[-1]
        got = replies_above_the_limit(node, lambda: wait_exhausted(cluster, "1"))
        for (command, reply), (_, redis) in zip(got, wanted):
            check_eq(reply, redis, f"{command} with {groups} groups")
        check_transactions_and_locks(node)
        check_reports(node)
        check_eq(node.call("FLUSHALL"), "OK", "FLUSHALL")
        wait_exhausted(cluster, "0")
        fill(node, 20)
        check_says(node.call("DOUGONG", "DOCTOR"), "% of maxmemory")


def wait_exhausted(cluster, flag):
    cluster.wait_all(lambda node: info(node)["maxmemory_exhausted"] == flag, "the census", SECONDS)


def check_transactions_and_locks(node):
    aborted = f"EXECABORT Transaction discarded because of: {OOM}"
    with node.client() as client:
        for body in [("SET", "b", 1)], [script("return 1"), ("INCR", "b")], [script(SETS, "")]:
            replies = client.pipeline([("MULTI",), ("DEL", "a"), *body, ("EXEC",), ("EXISTS", "a")])
            check_eq(replies[-2:], [aborted, 1], f"EXEC of {body}")
        replies = client.pipeline(commands_of("MULTI; DEL a; DEL b; EXEC"))
        check_eq(replies[-1], [1, 1], "a transaction that only deletes")
        for command in commands_of("LOCK.ACQUIRE n me TTL 60000; MULTI; FENCEMIN a 1; EXEC"):
            check(not isinstance(client.call(*command), ReplyError), f"{command} fails")
        replies = client.pipeline(commands_of("MULTI; CONFIG SET maxmemory 0; EXEC"))
        check_says(replies[-1][0], "cannot be changed inside MULTI")


def check_reports(node):
    facts = info(node)
    check(100_000 < int(facts["used_memory"]) < 120_000, facts["used_memory"])
    check_eq((facts["maxmemory"], facts["evicted_keys"]), ("50000", "0"), "INFO")
    check_says(node.call("DOUGONG", "METRICS"), "dougong_cluster_maxmemory_exhausted 1")
    check_says(node.verb("doctor", status=2), "maxmemory is 50000")


def test_a_pipeline_keeps_its_order_around_the_limit():
    node = Members(1).start().nodes[0]
    commands = commands_of(
        f"SET a {VALUE}; SET b {VALUE}; CONFIG SET maxmemory 1500 timeout 77; SET c 1; DEL a; "
        "SET c 2; CONFIG GET timeout"
    )
    with node.client() as client:
        wanted = ["OK", "OK", "OK", OOM, 1, "OK", [b"timeout", b"77"]]
        check_eq(client.pipeline(commands), wanted, "the replies")
        client.pipeline(commands_of("ACL SETUSER app on >p ~* +@all -@admin; AUTH app p"))
        check_says(client.call("CONFIG", "SET", "maxmemory", 0), "NOPERM")
    check_eq(settings(node), "1500 noeviction all", "the settings")


def test_a_deletion_over_groups_makes_room_for_the_next_command():
    node = Members(1, 16).start().nodes[0]
    for deletion in ["FLUSHALL"], ["DEL", *(f"fill:{i}" for i in range(20))]:
        configure(node, "maxmemory", 0)
        fill(node, 20)
        configure(node, "maxmemory", "5kb")
        with node.client() as client:
            replies = client.pipeline([("SET", "a", 1), deletion, ("SET", "a", 1)])
        check_eq(replies[::2], [OOM, "OK"], f"the writes around {deletion[0]}")


def test_a_busy_group_does_not_starve_the_next():
    node = Members(1, 64, ("--request-timeout", "60000")).start().nodes[0]
    keys = keys_of_all_groups(64)
    node.call("FLUSHALL")
    configure(node, "maxmemory", "3kb")
    with node.client(SECONDS) as first, node.client(SECONDS) as second:
        check_eq(second.call("SET", keys[2], 0), "OK", "SET")
        second.send(second.encode("INCR", keys[2]) * 600)
        first.pipeline([("INCR", keys[1])] * 200)
        count = int(first.call("GET", keys[2]))
    check(count > 100, f"the second group has had {count} writes")


def test_an_edited_option_holds_and_a_restart_undoes_nothing():
    login = ("--requirepass", "secret")
    policy = (*login, "--maxmemory-policy", "allkeys-lfu")
    cluster = Members(3, 4, (*policy, "--maxmemory", "1mb")).start()
    first, second, third = cluster.nodes
    configure(second, "maxmemory-databases", "1-2")
    wait_settings(cluster, "1048576 allkeys-lfu 1,2")
    configure(first, "maxmemory", "2m")
    restart(first, *first.options)
    first.wait_said(NOT_IN_FORCE)
    wait_settings(cluster, "2000000 allkeys-lfu 1,2")
    restart(first, *policy, "--maxmemory", "3mb")
    wait_settings(cluster, "3145728 allkeys-lfu 1,2")
    third.kill()
    restart(second, *login)
    wait_settings(cluster, "3145728 noeviction 1,2")
    third.start()
    third.wait_said(NOT_IN_FORCE)
    wait_settings(cluster, "3145728 noeviction 1,2")


def check_limits(node: Server, *starts: tuple[str, int]) -> None:
    """Starts the node with each text in its file. All starts but the first are of this build."""
    path = Path(temp_dir(), "redis.conf")
    node.node_options = ["--config", str(path)]
    for text, wanted in starts:
        path.write_text(f"maxmemory {text}")
        with node.start().client() as client:
            words = ("CONFIG", "SET", "maxmemory-databases", 1)
            wait_until(lambda: client.call(*words) == "OK", SECONDS, "the options are noted")
            check_eq(settings(client), f"{wanted} noeviction 1", text)
        check_eq(node.stop(), 0, "exit status")
        node.binary = BINARY


def test_an_edited_unit_holds() -> None:
    check_limits(Server(), ("2gb", 2 << 30), ("2g", 2 * 10**9), ("2gb", 2 << 30))


@long("src/gateway/settings/stored.c", "src/base/config/amount.c")
def test_an_upgrade_keeps_a_limit_in_the_old_units() -> None:
    old = binary_of(VERSION_0_2)
    check_limits(Server(old), *[("2g", 2 << 30)] * 3, ("2000m", 2 * 10**9))
    check_limits(Server(old), ("1gb", 1 << 30), ("1000mb", 1000 << 20))


def test_a_joining_node_brings_no_limit():
    cluster = Members(1).start()
    cluster.more = ["--maxmemory", "1kb", "--maxmemory-policy", "allkeys-lru"]
    cluster.join().wait_said(NOT_IN_FORCE)
    wait_settings(cluster, "0 noeviction all")


def test_a_load_is_neither_denied_nor_evicted():
    node = Members(1).start().nodes[0]
    node.call("FLUSHALL")
    with node.client() as loader:
        check_eq(loader.call("DOUGONG", "LOAD", "BEGIN", "x"), "OK", "LOAD BEGIN")
        configure(node, "maxmemory", "10kb", "maxmemory-policy", "allkeys-random")
        check_eq({loader.call("SET", i, VALUE) for i in range(50)}, {"OK"}, "the replies")
        check_eq(loader.call("DBSIZE"), 50, "keys")
        check_says(loader.call("DOUGONG", "LOAD", "END", "x"), "OOM", "maxmemory is 10240")
        check_says(node.call("DBSIZE"), "LOADING")
        configure(node, "maxmemory", "1mb")
        check_eq(loader.call("DOUGONG", "LOAD", "END", "x"), "OK", "LOAD END")
    check_eq(node.call("DBSIZE"), 50, "keys")


@long("src/model/evict/census.c", "src/node/node_eviction.c")
def test_new_settings_on_a_short_disk_begin_with_a_small_step():
    def is_short():
        disk.grow((shutil.disk_usage(disk.path).used + 26 * MIB) // MIB)
        return int(info(node)["disk_free_bytes"]) < 32 * MIB

    def steps():
        said = Path(node.output).read_text().partition("policy=allkeys-lru databases=all")[2]
        return re.findall(r"evictable_bytes_max=(\d+)\n", said)

    for policy, databases in ("noeviction", "all"), ("allkeys-lru", "1"):
        with Disk(256) as disk:
            node = Members(1, 4, ("--disk-reserve", "16mb")).nodes[0]
            node.data = disk.data
            node.start()
            configure(node, "maxmemory-policy", policy, "maxmemory-databases", databases)
            check_eq({node.call("SET", i, bytes(MIB // 4)) for i in range(80)}, {"OK"}, "replies")
            wait_until(is_short, SECONDS, "a short disk")
            configure(node, "maxmemory-policy", "allkeys-lru", "maxmemory-databases", "all")
            wait_until(lambda: is_short() and steps(), SECONDS, "a step")
            check(int(steps()[0]) > 18 * MIB, f"the steps from 20 MiB: {steps()}")
            node.kill()


@long("src/gateway/settings/stored.c", "src/node/node_limit.c")
def test_an_upgrade_wakes_no_line_that_was_ignored():
    path = Path(temp_dir()) / "conf"
    path.write_text("maxmemory 10kb\nmaxmemory-policy allkeys-lru\n")
    cluster = Members(3)
    first, newest = cluster.nodes[0], cluster.nodes[0].binary
    for node in cluster.nodes:
        node.binary = binary_of(VERSION_0_1)
    cluster.start()
    fill(first, 100)
    for node in cluster.nodes:
        node.binary = newest
        restart(node, "--config", str(path))
        cluster.wait_ready()
        if node is first:
            check_says(first.call("CONFIG", "SET", "maxmemory", "1gb"), "needs level 16")
            configure(first, "maxmemory", 0)
    for node in cluster.nodes:
        node.wait_said(NOT_IN_FORCE)
    check_eq(settings(first), "0 noeviction all", "the settings")
    configure(first, "maxmemory", "1mb")
    restart(first, *first.options)
    wait_until(lambda: first.said().count(NOT_IN_FORCE) == 2, SECONDS, "the second warning")
    check_eq(settings(first), "1048576 noeviction all", "the settings")
    check_eq(first.call("EXISTS", *(f"fill:{i}" for i in range(100))), 100, "keys")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
