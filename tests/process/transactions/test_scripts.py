#!/usr/bin/env python3
"""Scripts and functions on three nodes: who knows them, who ends them, and what survives faults."""

import hashlib
import re
import signal
import subprocess
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import Cluster, Node, group_of
from lib import BINARY, REDIS, Client, ReplyError, Server, check, check_eq, run, shorten
from lib import long, wait_until
from load import is_whole
from timed_cluster import TimedCluster

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
GROUPS = 2
TURN_MS_MAX = 100
HOSTILE_TIMEOUT_MS = 3000  # A script may take half of it.
# These are the numbers of src/base/limits.h.
SCRIPT_BYTES = 1 << 20
SCRIPT_MEMORY_BYTES = 256 << 20
SCRIPT_NUMERAL_BYTES = 4 << 10
SCRIPT_PATTERN_CHOICES = 1024
EVAL_TEXTS = 500
LIBRARIES_BYTES = 8 << 20
FUNCTIONS = 16384

MARK = "for _, key in ipairs(KEYS) do redis.call('SET', key, 'changed') end "
ENDLESS = "while true do pcall(function() while true do end end) end"
ADD_ONE = """for _, key in ipairs(KEYS) do
    redis.call('SET', key, (redis.call('GET', key) or 0) + 1) end return 1"""
TIME, MEMORY, STEPS = "busy-reply-threshold", "memory", "pattern"
# Each has the words of which its error must have one. On a busy machine the time may end first.
HOSTILE = {
    "a loop inside pcall": (ENDLESS, TIME),
    "a loop in a coroutine": (
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        TIME,
    ),
    "a backtracking pattern": (
        "return pcall(string.find, ('a'):rep(60), ('a*'):rep(30) .. 'b')",
        f"{STEPS}|{TIME}",
    ),
    "cjson.encode of 2^30 tables": (
        "local t = {} for i = 1, 30 do t = {t, t} end return pcall(cjson.encode, t)",
        f"{MEMORY}|{TIME}",
    ),
    "10 GB by string.rep": ("return pcall(string.rep, ('x'):rep(10000), 1000000)", MEMORY),
}
# One way of calling them is enough for these. None ends by itself.
NASTY = {
    "table.sort of millions": "local t = {} for i = 1, 2e6 do t[i] = i * 7919 % 1000003 end "
    "while true do table.sort(t) end",
    "comparing huge strings": "local a = ('x'):rep(2^24) local b = a .. 'y' " "while a < b do end",
    "a string that doubles": "local s = 'x' while true do s = s .. s end",
    "tables without end": "local t while true do t = {t, {}} end",
    "a plain search": "local s = ('a'):rep(2^22) while true do s:find(s:sub(2^21) .. 'b', 1, true) end",
    "cmsgpack.pack of 8^15 tables": "local t = {} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end "
    "cmsgpack.pack(t)",
    "a reply of 2^40 tables": "local t = {} for i = 1, 40 do t = {t, t} end return t",
    "a loop in an error handler": "xpcall(error, function() while true do end end)",
    "commands without end": "while true do redis.call('RPUSH', KEYS[1] .. 'list', 'x') end",
}
NASTY_AT_ONCE = 3
ENDLESS_EACH_WAY = 10


def digest(text: str) -> bytes:
    return hashlib.sha1(text.encode()).hexdigest().encode()


def call(node: Server, *words: object):
    with node.client(WAIT_SECONDS) as client:
        return client.call(*words)


def check_error(reply: object, pattern: str, what: str) -> None:
    is_right = isinstance(reply, ReplyError) and re.search(pattern, reply)
    check(is_right, f"{what}: got {shorten(reply)}, wanted an error with {pattern!r}")


def check_everywhere(cluster: Cluster, words: tuple, wanted: object, what: str) -> None:
    for node in cluster.living():
        check_eq(call(node, *words), wanted, f"{what}, at node {node.number}")


def started(*more: str) -> Cluster:
    """Neither a script nor a failover comes near its time limit here."""
    patient = ["--request-timeout", str(WAIT_SECONDS * 1000)]
    return Cluster(groups=GROUPS, more=[*patient, *more]).start()


def key_in(cluster: Cluster, group: int, name: str) -> str:
    return f"{{{cluster.keys[group]}}}{name}"


def leader_of(cluster: Cluster, key: str) -> Node:
    group = group_of(key[1 : key.index("}")], cluster.groups)
    wait_until(lambda: group in cluster.leaders(), WAIT_SECONDS, "a leader")
    return cluster.nodes[cluster.leaders()[group] - 1]


def after(cluster: Cluster, node: Node) -> Node:
    return cluster.nodes[node.number % len(cluster.nodes)]


def ways(cluster: Cluster, name: str) -> dict[str, tuple[Node, list[str]]]:
    """Returns the node to ask and the keys, for each path that a script can take."""
    first, second = key_in(cluster, 1, name), key_in(cluster, 2, name)
    leader = leader_of(cluster, first)
    return {
        "at the leader": (leader, [first]),
        "through a follower": (after(cluster, leader), [first]),
        "over two groups": (after(cluster, leader), [first, second]),
    }


def library(name: str, body: str) -> str:
    return f"#!lua name={name}\nredis.register_function('{name}', function(KEYS, ARGV) {body} end)"


# ---- scripts that try to hurt a node


def check_bytecode_is_refused(node: Node, keys: list[str], bytecode: bytes) -> None:
    changed = bytecode[:-40] + b"\xff" * 8 + bytecode[-32:]
    for code in (bytecode, changed):
        check_error(call(node, "EVAL", code, len(keys), *keys), "compiling", "bytecode as a script")
        for load in ("loadstring(ARGV[1])", "load(function() return table.remove(ARGV) end)"):
            reply = call(node, "EVAL", f"return assert({load})()", len(keys), *keys, code)
            check_error(reply, "^ERR ", f"bytecode by {load}")


def begin(cluster: Cluster, way: str, name: str, text: str) -> Client:
    """Sends a script that first writes keys of its own."""
    node, keys = ways(cluster, f"mark of {name}")[way]
    client = node.client()
    client.send(client.encode("EVAL", MARK + text, len(keys), *keys))
    return client


def check_end(client: Client, words: str, what: str) -> None:
    with client:
        check_error(client.read(), f"^ERR .*({words})", what)


def check_others_are_served(cluster: Cluster) -> None:
    for way, (node, keys) in ways(cluster, "other").items():
        commands = [("SET", keys[0], 0), ("EVAL", ADD_ONE, len(keys), *keys), ("GET", keys[0])]
        with node.client() as client:
            check_eq(client.pipeline(commands), ["OK", 1, b"1"], f"beside endless scripts, {way}")


@long("src/command/sandbox/", "src/command/script/", "src/shard/script/")
def test_hostile_scripts_leave_no_trace() -> None:
    bytecode = call(Server(REDIS).start(), "EVAL", "return string.dump(function() return 1 end)", 0)
    cluster = TimedCluster(GROUPS, HOSTILE_TIMEOUT_MS).start()
    for way, (node, keys) in ways(cluster, "mark").items():
        with cluster.in_short_turns(way, TURN_MS_MAX):
            clients = {name: begin(cluster, way, name, text) for name, (text, _) in HOSTILE.items()}
            for name, client in clients.items():
                check_end(client, HOSTILE[name][1], f"{name}, {way}")
            check_bytecode_is_refused(node, keys, bytecode)
    # A script gets only so far in its time, so few share the processor.
    for names in zip(*[iter(NASTY)] * NASTY_AT_ONCE, strict=True):
        with cluster.in_short_turns("; ".join(names), TURN_MS_MAX):
            clients = {name: begin(cluster, "at the leader", name, NASTY[name]) for name in names}
            for name, client in clients.items():
                check_end(client, f"{TIME}|{MEMORY}|{STEPS}|larger than", name)
    with cluster.in_short_turns("many endless scripts at once", TURN_MS_MAX):
        paths = list(ways(cluster, "mark")) * ENDLESS_EACH_WAY
        endless = [begin(cluster, way, str(n), ENDLESS) for n, way in enumerate(paths)]
        check_others_are_served(cluster)
        for client in endless:
            check_end(client, TIME, "one of many endless scripts")
    check_everywhere(cluster, ("KEYS", "*mark*"), [], "what the scripts wrote")

    cluster.kill_all()
    cluster.start()
    check_everywhere(cluster, ("KEYS", "*mark*"), [], "what the scripts wrote, after a restart")
    spent = [node.cpu_seconds(of_loop=True) for node in cluster.nodes]
    check(max(spent) < HOSTILE_TIMEOUT_MS / 2000, f"the restart took {spent} s of CPU time")


def check_killed_from_afar(cluster: Cluster) -> None:
    check_eq(call(cluster.nodes[0], "FUNCTION", "LOAD", library("f", MARK + ENDLESS)), b"f", "LOAD")
    for kind, words in (("SCRIPT", ("EVAL", MARK + ENDLESS)), ("FUNCTION", ("FCALL", "f"))):
        for way, (node, keys) in ways(cluster, "killed").items():
            killer = after(cluster, node)
            check_error(call(killer, kind, "KILL"), "^NOTBUSY", f"{kind} KILL of nothing")
            with node.client(WAIT_SECONDS) as client:
                client.send(client.encode(*words, len(keys), *keys))
                check_others_are_served(cluster)  # The kill shows that it was still running.
                wait_until(lambda: call(killer, kind, "KILL") == "OK", WAIT_SECONDS, "a kill")
                check_error(client.read(), "killed by user", f"{kind} KILL {way}")
                check_eq(client.call("EXISTS", *keys), 0, f"keys written before {kind} KILL {way}")


def check_a_function_outlives_its_library(cluster: Cluster) -> None:
    """This covers CVE-2026-23631."""
    node, keys = ways(cluster, "flushed")["at the leader"]

    def is_running() -> bool:
        running = call(node, "FUNCTION", "STATS")[1]
        return running is not None and running[:2] == [b"name", b"doomed"]

    check_eq(call(node, "FUNCTION", "LOAD", library("doomed", ENDLESS)), b"doomed", "LOAD")
    with node.client(WAIT_SECONDS) as client:
        client.send(client.encode("FCALL", "doomed", len(keys), *keys))
        wait_until(is_running, WAIT_SECONDS, "the function runs")
        for kind in ("FUNCTION", "SCRIPT"):
            check_eq(call(node, kind, "FLUSH"), "OK", f"{kind} FLUSH")
        check_everywhere(cluster, ("FCALL", "doomed", 0), "ERR Function not found", "flushed")
        check(is_running(), "the function has ended with its library")
        wait_until(lambda: call(node, "FUNCTION", "KILL") == "OK", WAIT_SECONDS, "a kill")
        check_error(client.read(), "killed by user", "the function without a library")


def check_there_is_no_debugger(node: Node) -> None:
    """This covers CVE-2021-32672."""
    for mode in ("YES", "SYNC"):
        check_error(call(node, "SCRIPT", "DEBUG", mode), "no debugger", f"SCRIPT DEBUG {mode}")


def check_limits(cluster: Cluster) -> None:
    node, (key,) = ways(cluster, "limited")["through a follower"]
    for words, text in (
        (("EVAL", None, 1, key), "return 1"),
        (("SCRIPT", "LOAD", None), "return 2"),
        (("FUNCTION", "LOAD", "REPLACE", None), library("long", "return 3")),
    ):
        fits, beyond = (
            call(node, *(text.ljust(size) if word is None else word for word in words))
            for size in (SCRIPT_BYTES, SCRIPT_BYTES + 1)
        )
        check(not isinstance(fits, ReplyError), f"{words[0]} of the longest text: {fits}")
        check_error(beyond, f"^ERR .*{SCRIPT_BYTES}", f"{words[0]} of a longer text")
    check_eq(call(node, "FCALL", "long", 1, key), 3, "FCALL in the longest library")
    allocate = MARK + "return #string.rep('x', ARGV[1])"
    reply = call(node, "EVAL", allocate, 1, key, SCRIPT_MEMORY_BYTES + 1)
    check_error(reply, MEMORY, "a string beyond the memory of a script")
    check_eq(call(node, "EXISTS", key), 0, "the key of a script beyond its memory")
    backtracking, _ = HOSTILE["a backtracking pattern"]
    check_error(call(node, "EVAL", backtracking, 1, key), "too many steps", "a pattern")
    size = SCRIPT_MEMORY_BYTES // 8
    check_eq(call(node, "EVAL", allocate, 1, key, size), size, "a large string")


def check_limits_inside(node: Node) -> None:
    """Each script gets a size, which is at its limit first and then beyond it."""
    choices = "return (('a'):rep(ARGV[1]):find(('a?'):rep(ARGV[1])))"
    numeral = "return assert(tonumber(('0'):rep(ARGV[1])), 'no number')"
    for text, most, words in (
        (choices, SCRIPT_PATTERN_CHOICES, "repeated items"),
        (numeral, SCRIPT_NUMERAL_BYTES, "no number"),
    ):
        fits = call(node, "EVAL", text, 1, "key", most)
        check(not isinstance(fits, ReplyError), f"{text}: {fits}")
        check_error(call(node, "EVAL", text, 1, "key", most + 1), words, text)


def check_limits_of_all_libraries(node: Node) -> None:
    def load(text: str) -> object:
        return call(node, "FUNCTION", "LOAD", text)

    check_eq(call(node, "FUNCTION", "FLUSH"), "OK", "FUNCTION FLUSH")
    many = (
        f"for i = 1, {FUNCTIONS} do redis.register_function('f' .. i, function() return i end) end"
    )
    check_eq(load(f"#!lua name=many\n{many}"), b"many", "the most functions")
    check_error(load(library("more", "")), f"{FUNCTIONS} functions", "one function more")
    check_eq(call(node, "FCALL", f"f{FUNCTIONS}", 0), FUNCTIONS, "the last function")
    check_eq(call(node, "FUNCTION", "FLUSH"), "OK", "FUNCTION FLUSH")
    names = [f"large{number}" for number in range(LIBRARIES_BYTES // SCRIPT_BYTES)]
    *fitting, beyond = (load(library(name, "").ljust(SCRIPT_BYTES)) for name in names)
    check_eq(fitting, [name.encode() for name in names[:-1]], "large libraries")
    check_error(beyond, f"{LIBRARIES_BYTES} bytes", "texts that leave no room for their names")


def check_errors_keep_earlier_writes(cluster: Cluster) -> None:
    for way, (node, keys) in ways(cluster, "failed").items():
        failing = ("EVAL", MARK + "error('midway')", len(keys), *keys)
        with node.client() as client:
            replies = client.pipeline([("MULTI", "STRICT"), failing, ("EXEC",), ("EXISTS", *keys)])
            check_error(replies[2], "midway", f"MULTI STRICT {way}")
            check_eq(replies[3], 0, f"keys written under MULTI STRICT {way}")
            check_error(client.call(*failing), "midway", way)
            check_eq(client.call("DEL", *keys), len(keys), f"keys written before an error {way}")


def test_kills_limits_and_errors() -> None:
    cluster = started()
    check_killed_from_afar(cluster)
    check_a_function_outlives_its_library(cluster)
    check_there_is_no_debugger(cluster.nodes[0])
    check_limits(cluster)
    check_limits_inside(cluster.nodes[0])
    check_limits_of_all_libraries(cluster.nodes[1])
    check_errors_keep_earlier_writes(cluster)


# ---- who knows a text


def check_eval_texts(cluster: Cluster) -> None:
    for node in cluster.nodes:
        text = f"return {node.number}"
        check_eq(call(node, "EVAL", text, 0), node.number, "EVAL")
        check_everywhere(cluster, ("EVALSHA", digest(text), 0), node.number, "EVALSHA after EVAL")
    loaded = call(cluster.nodes[0], "SCRIPT", "LOAD", "return 'loaded'")
    texts = [f"return {number} -- one of many" for number in range(EVAL_TEXTS + 1)]
    with cluster.nodes[0].client() as client:
        check_eq(client.pipeline([("EVAL", t, 0) for t in texts]), [*range(len(texts))], "EVAL")
        known = client.call("SCRIPT", "EXISTS", loaded, *map(digest, texts))
        check_eq(known, [1, 0] + [1] * EVAL_TEXTS, "the loaded text, the oldest, and the others")
        check_error(client.call("EVALSHA", digest(texts[0]), 0), "^NOSCRIPT", "the oldest text")


def check_flush_reaches_all(cluster: Cluster) -> None:
    for flusher in cluster.nodes:
        digests = [call(flusher, "SCRIPT", "LOAD", "return 0")]
        for node in cluster.nodes:
            text = f"return -{node.number}"
            call(node, "EVAL", text, 1, cluster.keys[1])
            digests.append(digest(text))
        check_everywhere(cluster, ("SCRIPT", "EXISTS", *digests), [1] * 4, "before the flush")
        check_eq(call(flusher, "SCRIPT", "FLUSH"), "OK", "SCRIPT FLUSH")
        for node in cluster.nodes:
            for each in digests:
                check_error(call(node, "EVALSHA", each, 0), "^NOSCRIPT", "after the flush")


def check_replacing_is_seen_at_once(cluster: Cluster) -> None:
    for version in range(12):
        node = cluster.nodes[version % len(cluster.nodes)]
        text = library("version", f"return {version}")
        check_eq(call(node, "FUNCTION", "LOAD", "REPLACE", text), b"version", "LOAD REPLACE")
        check_everywhere(cluster, ("FCALL", "version", 1, cluster.keys[1]), version, "FCALL")
    check_eq(call(node, "FUNCTION", "DELETE", "version"), "OK", "FUNCTION DELETE")
    check_everywhere(cluster, ("FCALL", "version", 0), "ERR Function not found", "after DELETE")


def check_concurrent_loads(cluster: Cluster) -> None:
    def load(number: int) -> object:
        with cluster.nodes[number % len(cluster.nodes)].client(WAIT_SECONDS) as client:
            own = client.call("FUNCTION", "LOAD", library(f"own{number}", f"return {number}"))
            check_eq(own, b"own%d" % number, "a library of its own")
            return client.call("FUNCTION", "LOAD", library("contested", f"return {number}"))

    with ThreadPoolExecutor(12) as pool:
        replies = list(pool.map(load, range(24)))
    wanted = {b"contested": 1, "ERR Library 'contested' already exists": len(replies) - 1}
    check_eq(Counter(replies), wanted, "loads of one name")
    check_everywhere(cluster, ("FCALL", "contested", 0), replies.index(b"contested"), "the winner")
    for number in range(len(replies)):
        check_everywhere(cluster, ("FCALL", f"own{number}", 0), number, "loaded beside others")


def check_dumps_fit_redis(cluster: Cluster) -> None:
    def listed(server: Server) -> list:
        return sorted(call(server, "FUNCTION", "LIST", "WITHCODE"))

    redis = Server(REDIS).start()
    first, second, third = cluster.nodes
    dump = call(first, "FUNCTION", "DUMP")
    check_eq(call(redis, "FUNCTION", "RESTORE", dump), "OK", "RESTORE at redis-server")
    check_eq(listed(redis), listed(second), "the libraries of redis-server")
    call(redis, "FUNCTION", "LOAD", library("compressed", f"return #'{'abc' * 1000}'"))
    dump = call(redis, "FUNCTION", "DUMP")
    check_error(call(second, "FUNCTION", "RESTORE", dump), "already exists", "RESTORE that appends")
    check_error(call(third, "FCALL", "compressed", 0), "not found", "after a refused RESTORE")
    check_eq(call(second, "FUNCTION", "RESTORE", dump, "REPLACE"), "OK", "RESTORE")
    check_eq(listed(third), listed(redis), "the restored libraries")
    check_everywhere(cluster, ("FCALL", "compressed", 0), 3000, "a restored function")


def check_loads_last(cluster: Cluster) -> None:
    def check_known(when: str) -> None:
        for words in (("EVALSHA", loaded), ("FCALL", "lasting")):
            check_everywhere(cluster, (*words, 1, key), b"value", f"{words[0]} {when}")
        check_everywhere(cluster, ("SCRIPT", "EXISTS", digest("return 0")), [0], f"flushed, {when}")

    first, second, third = cluster.nodes
    key, body = key_in(cluster, 1, "lasting"), "return redis.call('GET', KEYS[1])"
    call(first, "SET", key, "value")
    loaded = call(first, "SCRIPT", "LOAD", body)
    check_eq(call(second, "FUNCTION", "LOAD", library("lasting", body)), b"lasting", "LOAD")
    check_known("after the load")
    cluster.kill_all()
    cluster.start()
    check_known("after a kill of all nodes")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit statuses")
    rebuild = [BINARY, "rebuild", "--data", third.data]
    subprocess.run(rebuild, check=True, stdin=subprocess.DEVNULL, capture_output=True)
    cluster.spawn()
    wait_until(lambda: is_whole(cluster, third), WAIT_SECONDS, "the rebuilt node votes")
    first.kill()
    cluster.wait_ready([second, third])
    check_known("with a rebuilt node")


def test_all_nodes_know_the_same_texts() -> None:
    cluster = started()
    check_eval_texts(cluster)
    check_flush_reaches_all(cluster)
    check_replacing_is_seen_at_once(cluster)
    check_concurrent_loads(cluster)
    check_dumps_fit_redis(cluster)
    check_loads_last(cluster)


# ---- scripts beside each other

QUEUE_CLIENTS = 100
TAKES_EACH = 10
TAKE = """local job = redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT')
    redis.call('HSET', KEYS[3], job, ARGV[1]) return job"""
ADDITIONS_EACH = 40


def check_pipelines_keep_their_order(cluster: Cluster) -> None:
    append = "for _, key in ipairs(KEYS) do redis.call('APPEND', key, ARGV[1]) end"
    loaded = call(cluster.nodes[0], "SCRIPT", "LOAD", append)
    call(cluster.nodes[0], "FUNCTION", "LOAD", library("append", append))
    for node in cluster.nodes:
        key, other = (key_in(cluster, group, f"order{node.number}") for group in (1, 2))
        writes = [
            ("APPEND", key),
            ("EVAL", append, 1, key),
            ("EVALSHA", loaded, 2, other, key),
            ("EVALSHA", loaded, 1, key),
            ("EVAL", f"redis.call('APPEND', '{key}', ARGV[1])", 1, other),
            ("FCALL", "append", 1, key),
            ("EVAL", f"redis.call('APPEND', '{key}', ARGV[1])", 0),
        ]
        reads = [("GET", key), ("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key)]
        commands, wanted, value = [], {}, b""
        for number in range(len(writes) ** 2 * 2):
            # Each kind of write comes to follow each other kind.
            kind = number // 2 // len(writes) if number % 2 else number // 2 % len(writes)
            commands.append((*writes[kind], f"{number},"))
            value += b"%d," % number
            if number % 3 == 1:
                wanted[len(commands)] = value
                commands.append(reads[number % 2])
        with node.client(WAIT_SECONDS) as client:
            replies = client.pipeline(commands)
        check_eq({at: replies[at] for at in wanted}, wanted, f"reads at node {node.number}")


def check_a_pipeline_shares_entries(cluster: Cluster) -> None:
    """Among its scripts are one that must pause, one that meets a limit and one for the gateway."""

    def applied() -> int:
        return next(row["applied"] for row in cluster.rows(leader, "GROUPS") if row["group"] == 1)

    count = 640
    add = "return redis.call('INCR', KEYS[1])"
    key, other = (key_in(cluster, group, "joined") for group in (1, 2))
    leader = leader_of(cluster, key)
    commands = [("EVAL", add, 1, key)] * count
    commands[100] = ("EVAL", "for i = 1, 3000000 do end " + add, 1, key)
    commands[200] = ("EVAL", f"redis.call('SET', '{other}', 1) " + add, 1, key)
    commands.insert(300, ("EVAL", MARK + "return string.rep('x', 1e10)", 1, key))
    before = applied()
    with after(cluster, leader).client(WAIT_SECONDS) as client:
        replies = client.pipeline(commands)
    check_error(replies.pop(300), "memory", "the script that meets a limit")
    check_eq(replies, [*range(1, count + 1)], "the others")
    check(applied() - before <= count // 2, f"{applied() - before} entries for {count} scripts")


def check_nobody_starves(cluster: Cluster) -> None:
    """Each client goes on until all have done their share, so the contention never lets up."""
    key, other = (key_in(cluster, group, "hot") for group in (1, 2))
    kinds = [("INCR", key), ("EVAL", ADD_ONE, 1, key), ("EVAL", ADD_ONE, 2, key, other)]
    plans = [(node, words) for node in cluster.nodes for words in kinds]
    counts = [0] * len(plans)
    has_ended = threading.Event()

    def work(number: int) -> None:
        node, words = plans[number]
        try:
            with node.client(WAIT_SECONDS) as client:
                while min(counts) < ADDITIONS_EACH and not has_ended.is_set():
                    reply = client.call(*words)
                    check(isinstance(reply, int), f"{words[0]} of a contended key: {reply}")
                    counts[number] += 1
        finally:
            has_ended.set()

    with ThreadPoolExecutor(len(plans)) as pool:
        list(pool.map(work, range(len(plans))))
    sums = [b"%d" % sum(counts), b"%d" % sum(counts[2 :: len(kinds)])]
    check_everywhere(cluster, ("MGET", key, other), sums, "the counters")


def check_a_queue_shares_entries(cluster: Cluster) -> None:
    def applied() -> int:
        return next(row["applied"] for row in cluster.rows(leader, "GROUPS") if row["group"] == 1)

    keys = [key_in(cluster, 1, f"shared {name}") for name in ("waiting", "active", "owners")]
    leader = leader_of(cluster, keys[0])
    call(leader, "RPUSH", keys[0], *range(QUEUE_CLIENTS))
    clients = [leader.client(WAIT_SECONDS) for _ in range(QUEUE_CLIENTS)]
    for client in clients:
        client.call("PING")
    before = applied()
    # A stopped node finds all requests at once, however slowly they are sent.
    leader.process.send_signal(signal.SIGSTOP)
    for client in clients:
        client.send(client.encode("EVAL", TAKE, len(keys), *keys, "worker"))
    leader.process.send_signal(signal.SIGCONT)
    check_eq(sorted(int(client.read()) for client in clients), [*range(QUEUE_CLIENTS)], "jobs")
    entries = applied() - before
    print(f"    {QUEUE_CLIENTS} scripts on one queue took {entries} entries")
    check(entries <= QUEUE_CLIENTS // 10, f"{entries} entries for {QUEUE_CLIENTS} scripts")


def check_a_queue_outlives_its_leader(cluster: Cluster) -> None:
    keys = [key_in(cluster, 1, name) for name in ("waiting", "active", "owners")]
    leader = leader_of(cluster, keys[0])
    jobs = [b"%d" % number for number in range(QUEUE_CLIENTS * TAKES_EACH)]
    call(leader, "RPUSH", keys[0], *jobs)
    loaded = call(leader, "SCRIPT", "LOAD", TAKE)
    nodes = [cluster.nodes[number % len(cluster.nodes)] for number in range(QUEUE_CLIENTS)]
    clients = [node.client(WAIT_SECONDS) for node in nodes]
    for number, client in enumerate(clients):
        client.send(client.encode("EVALSHA", loaded, len(keys), *keys, number) * TAKES_EACH)
    told = [[client.read()] if client is clients[0] else [] for client in clients]
    leader.kill()
    for node, client, its in zip(nodes, clients, told):
        try:
            while len(its) < TAKES_EACH:
                its.append(client.read())
        except (EOFError, ConnectionError):
            check(node is leader, f"node {node.number} closed a connection")
    survivor = after(cluster, leader)
    snapshot = "return {redis.call('LRANGE', KEYS[2], 0, -1), redis.call('LRANGE', KEYS[1], 0, -1),"
    snapshot += " redis.call('HGETALL', KEYS[3])}"
    active, waiting, owners = call(survivor, "EVAL_RO", snapshot, len(keys), *keys)
    check_eq(active + waiting, jobs, "the active and the waiting jobs")
    owner_of = dict(zip(owners[::2], map(int, owners[1::2])))
    check_eq(set(owner_of), set(active), "the jobs that have an owner")
    for number, (node, its) in enumerate(zip(nodes, told)):
        taken = [job for job in active if owner_of[job] == number]
        # The last replies of the dead node may be lost.
        check_eq(its, taken[: len(its)] if node is leader else taken, f"jobs of client {number}")


def test_multi_is_aborted_if_nobody_can_be_asked_for_its_script() -> None:
    cluster = Cluster(groups=1, more=["--request-timeout", "500"]).start()
    alone, *others = cluster.nodes
    with alone.client() as client:
        wait_until(lambda: client.call("EVAL", "return 1", 0) == 1, WAIT_SECONDS, "scripts run")
        for node in others:
            node.kill()
        replies = client.pipeline([("MULTI",), ("PING",), ("EVALSHA", "0" * 40, 0), ("EXEC",)])
    check_error(replies[2], "^(CLUSTERDOWN|TRYAGAIN)", "EVALSHA in MULTI")
    check_error(replies[3], "^EXECABORT", "EXEC")


def test_scripts_beside_each_other() -> None:
    cluster = started("--election-timeout", "2000")  # An election would add to the counted entries.
    check_pipelines_keep_their_order(cluster)
    check_a_pipeline_shares_entries(cluster)
    check_nobody_starves(cluster)
    check_a_queue_shares_entries(cluster)
    check_a_queue_outlives_its_leader(cluster)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
