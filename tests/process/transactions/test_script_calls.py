#!/usr/bin/env python3
"""What scripts reply, and what MONITOR and INFO show of their calls, beside redis-server."""

import re
import socket

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import REDIS, Client, ReplyError, Server, check, check_eq, run, wait_until

WATCHDOG_SECONDS = 200
WAIT_SECONDS = 60
MONITOR_SCRIPT_BYTES = 1 << 20  # as in src/base/limits.h

CALLS = """redis.call('SET', KEYS[1], 'x\\r\\n"') redis.pcall('incr', KEYS[1]) redis.pcall('get')
    redis.pcall('nothing') redis.call('rpush', ARGV[1], 1.5) redis.call('sort', ARGV[1])
    redis.call('object', 'refcount', KEYS[1]) redis.call('publish', 'news', 1)
    redis.call('del', KEYS[1], ARGV[1]) redis.call('select', 2) redis.call('info', 'server')
    return redis.call('get', KEYS[1])"""
LIBRARY = "#!lua name=l\nredis.register_function('f', function(k) redis.call('get', k[1]) end)"
# The second key of a script is not declared. With 16 groups, "b" sends it back to its gateway.
DIALOGUE = [
    ("EVAL", CALLS, 1, "a", "{a}2"),
    ("EVAL", CALLS, 1, "a", "b"),
    ("EVAL", "redis.call('set', 'c', 'x') redis.call('incr', 'c')", 0),
    ("EVAL_RO", "redis.pcall('set', KEYS[1], 1) return redis.call('ttl', KEYS[1])", 1, "a"),
    ("FCALL", "f", 1, "a"),
    ("MULTI",),
    ("EVAL", "return redis.call('strlen', KEYS[1])", 1, "a"),
    ("EVAL", "return redis.call('strlen', KEYS[1])", 1, "{a}2"),
    ("EXEC",),
    *[("EVAL", "return redis.call('exists', KEYS[1])", 1, "a")] * 5,
]
COUNTED = "set get incr rpush sort object|refcount publish del select ttl strlen exists".split()


def gateways() -> list[Server]:
    """One node of each cluster leads the key, and the others forward."""
    return [node for groups in (1, 16) for node in shared_cluster(groups).nodes]


def monitored(server: Server, commands: list[tuple]) -> list[str]:
    """Returns the lines of the calls of scripts, without their time."""
    with server.client() as monitor, server.client() as client:
        check_eq(monitor.call("MONITOR"), "OK", "MONITOR")
        client.pipeline(commands)
        client.call("ECHO", "the end")
        lines = []
        while not (line := monitor.read()).endswith('"the end"'):
            lines += re.findall(r"^\d+\.\d{6} (\[\d+ lua\] .*)", line)
    return lines


def shown(server: Server) -> tuple[list[str], dict[str, tuple]]:
    with server.client() as client:
        client.pipeline([("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("CONFIG", "RESETSTAT")])
        lines = monitored(server, DIALOGUE)
        text = client.call("INFO", "commandstats").decode()
    rows = re.findall(r"cmdstat_(.*):calls=(\d+),.*rejected_calls=(\d+),failed_calls=(\d+)", text)
    return lines, {name: numbers for name, *numbers in rows if name in COUNTED}


def test_monitor_and_commandstats_show_each_call_once() -> None:
    lines, counts = shown(Server(REDIS).start())
    check_eq(sorted(counts), sorted(COUNTED), "the commands that Redis has counted")
    for node in gateways():
        got = shown(node)
        check_eq(got[0], lines, "MONITOR")
        check_eq(got[1], counts, "commandstats")


def test_monitor_shows_the_start_of_a_long_script() -> None:
    size, calls = 1024, MONITOR_SCRIPT_BYTES // 1024 + 10
    script = f"for i = 1, {calls} do redis.call('echo', ARGV[1]) end"
    *lines, last = monitored(shared_cluster(1).nodes[0], [("EVAL", script, 0, "x" * size)])
    check(calls * 0.9 < len(lines) < calls, f"{len(lines)} lines")
    check_eq(last, f'[0 lua] "... ({calls - len(lines)} more calls)"', "the last line")


def test_a_script_closes_its_own_monitor_if_that_does_not_read() -> None:
    node = shared_cluster(1).nodes[0]
    script = "for i = 1, 16 do redis.call('echo', ('x'):rep(65000)) end"
    with node.client() as monitor, node.client() as client:
        monitor.send(Client.encode("MONITOR") + Client.encode("EVAL", script, 0) * 60)
        check_eq(monitor.read(), "OK", "MONITOR")
        wait_until(lambda: b"monitors:0" in client.call("INFO", "clients"), WAIT_SECONDS, "its end")


def raw(server: Server, *commands: tuple) -> bytes:
    """No parser in Python would take these replies."""
    with socket.create_connection(("127.0.0.1", server.port), WAIT_SECONDS) as connection:
        connection.sendall(b"".join(Client.encode(*words) for words in [*commands, ("QUIT",)]))
        return connection.makefile("rb").read()


def test_deep_replies_and_seeds_are_those_of_redis() -> None:
    nested = "local t = 1 for i = 1, ARGV[1] do t = {t} end return t"
    drawn = """math.randomseed(ARGV[1])
        return {math.random(1e6), tostring(math.random()), math.random(-5, 5)}"""
    cycles = ["t[1], t[2] = t, 7", "t.map = {k = t}", "t.map = {[t] = 1}", "t.set = {[t] = 1}"]
    commands = [
        *(("EVAL", nested, 1, "a", levels) for levels in (61, 256, 257, 7994, 7995)),
        *(("EVAL", f"local t = {{}} {cycle} return t", 2, "a", "b") for cycle in cycles),
        ("MULTI",),
        ("EVAL", f"redis.call('set', KEYS[1], 'kept') {nested}", 1, "a", 9000),
        ("EXEC",),
        ("GET", "a"),
        *(("EVAL", drawn, 0, seed) for seed in (0, 1, -1, 1.9, 2**31, 2**32 + 5, 10**18)),
    ]
    wanted = raw(Server(REDIS).start(), *commands)
    for node in gateways():
        check(raw(node, *commands) == wanted, f"the replies of node {node.number}")


def test_scripts_read_info() -> None:
    script = """redis.call('mset', KEYS[1], 1, KEYS[2], 1)
        return redis.call('info', unpack(ARGV)):match('redis_version:([%d.]+)')"""
    for node in gateways():
        with node.client() as client:
            version = re.search(rb"redis_version:(\S+)", client.call("INFO"))[1]
            for words in (("a", "{a}2"), ("a", "b", "server"), ("a", "b", "everything")):
                check_eq(client.call("EVAL", script, 2, *words), version, f"INFO with {words}")
            check_eq(client.call("EVAL_RO", "return redis.call('info', 'no')", 0), b"", "nothing")


def test_keys_may_differ_in_each_run() -> None:
    node = shared_cluster(16).nodes[0]

    def count_runs() -> int:
        with open(node.output, "rb") as log:
            return log.read().count(b"naming keys")

    for name in ("redis.sha1hex(redis.call('info'))", "table.concat(redis.call('time'))"):
        script = f"""redis.log(redis.LOG_WARNING, 'naming keys') redis.call('time')
            for i = 1, 8 do redis.call('set', i .. {name}, 1) end"""
        with node.client() as client:
            keys, runs = client.call("DBSIZE"), count_runs()
            check_eq(client.call("EVAL", script, 0), None, f"keys named by {name}")
            check_eq(client.call("DBSIZE"), keys + 8, "the keys of the last run")
        runs = count_runs() - runs
        check(0 < runs < 50, f"{runs} runs")


def test_a_script_that_finds_many_keys_runs_once() -> None:
    node = shared_cluster(16).nodes[0]
    names = [f"{i * 2654435761 % 2**32:x}" for i in range(3000)]
    script = """redis.log(redis.LOG_WARNING, 'adding up') local total = 0
        for _, name in ipairs(redis.call('smembers', 'names')) do
            total = total + redis.call('getdel', 'user:' .. name .. ':age')
        end
        return total"""
    with node.client() as client:
        client.call("MSET", *[word for name in names for word in (f"user:{name}:age", 2)])
        client.call("SADD", "names", *names)
        check_eq(client.call("EVAL", script, 0), 2 * len(names), "the total")
        check_eq(client.call("KEYS", "user:*:age"), [], "the keys that are left")
    with open(node.output, "rb") as log:
        check_eq(log.read().count(b"adding up"), 1, "runs")


def test_info_in_a_script_needs_the_right() -> None:
    node = Server().start()
    with node.client() as client:
        user = ("ACL", "SETUSER", "u", "on", "nopass", "+@all", "-info")
        wait_until(lambda: client.call(*user) == "OK", WAIT_SECONDS, "a user")
        client.call("AUTH", "u", "any")
        reply = client.call("EVAL", "return redis.call('info')", 0)
    check(isinstance(reply, ReplyError) and "can't run this command" in reply, f"{reply}")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
