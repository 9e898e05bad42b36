#!/usr/bin/env python3
"""What libraries and tools rely on answers as in Redis, and scripts also as in Valkey."""

import random
import struct
from typing import Any

import helpers  # noqa: F401
from cluster_mode import STEADY, Masters
from lib import Client, ReplyError, Server, check, check_eq, keep, later_server, long, run
from lib import Skipped, sample_or_all, seed, wait_until
from monitoring.test_doctor import by_verb
from released import levels, unpack

SECONDS = 30
WATCHDOG_SECONDS = 200
DAY_MS = 86_400_000
LIBRARY = """#!lua name=shop
server.register_function('put', function(keys)
  return server.call('set', keys[1], server.SERVER_NAME)
end)
server.register_function{function_name='look', flags={'no-writes'},
  callback=function() return 1 end}
"""

started: list[Masters] = []


def masters() -> Masters:
    if not started or not started[-1].living():  # A test that fails takes its cluster with it.
        started.append(Masters(3, 16, STEADY).start())
        keep(started[-1].nodes)
    return started[-1]


def connect() -> Any:
    return masters().nodes[0].client()


def emptied() -> Any:
    client = connect()
    check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
    return client


def info(client: Client) -> dict[str, str]:
    """The parts of the line db0 become fields too."""
    lines = client.call("INFO", "everything").decode().split("\r\n")
    found = dict(line.split(":", 1) for line in lines if ":" in line)
    return found | dict(part.split("=") for part in found.get("db0", "keys=0").split(","))


def await_info(client: Client, **wanted: int) -> None:
    texts = {(name, str(value)) for name, value in wanted.items()}
    wait_until(lambda: texts <= info(client).items(), SECONDS, f"INFO has {wanted}")


def blocked(*words: Any) -> Any:
    client = connect()
    client.send(client.encode(*words))
    return client


def check_one_call(keys: list[bytes], *options: Any) -> None:
    for replies in ([connect().call("SCAN", 0, *options)], masters().ask_all("SCAN", 0, *options)):
        check_eq({cursor for cursor, _ in replies}, {b"0"}, f"cursors with {options}")
        check_eq(sorted(key for _, page in replies for key in page), sorted(keys), "keys")


def test_scan_uses_up_its_count() -> None:
    client = emptied()
    few = [b"a", b"b", b"c"]
    client.pipeline([("SADD", key, 1) for key in few])
    check_one_call(few)
    check_one_call([b"a"], "MATCH", "a")
    check_one_call([], "MATCH", "", "TYPE", "")
    inside = [("MULTI",), ("SCAN", 0), ("EXEC",), ("EVAL", "return redis.call('SCAN', 0)", 0)]
    *_, (in_multi,), in_script = client.pipeline(inside)
    check_eq([in_multi, in_script], [client.call("SCAN", 0)] * 2, "in MULTI and in a script")

    many = [b"{t}%d" % i for i in range(4500)] + [b"k%d" % i for i in range(497)]
    client.call("MSET", *[word for key in many for word in (key, 1)])
    check_one_call(few + many, "COUNT", 100_000)
    check_one_call(few, "COUNT", 100_000, "TYPE", "set")
    check(int(client.call("SCAN", 0, "MATCH", "none")[0]) != 0, "COUNT bounds a search")
    cursor, seen = None, []
    while cursor != b"0":
        cursor, page = client.call("SCAN", cursor or 0, "COUNT", 300)
        check(len(page) <= 300, f"a page of {len(page)} keys")
        seen += page
    check_eq(sorted(seen), sorted(few + many), "all pages")


def test_info_counts_expiries() -> None:
    client = emptied()
    for key in ("some", "all", "own", "later"):
        client.call("HSET", key, "a", 1, "b", 2, "c", 3)
        client.call("HPEXPIRE", key, DAY_MS, "FIELDS", 1, "c")
    client.call("PEXPIRE", "own", 3 * DAY_MS)
    client.call("SET", "text", 1, "PX", DAY_MS)
    await_info(client, keys=5, expires=2, subexpiry=4, expired_subkeys=0)
    check_eq(round(int(info(client)["avg_ttl"]) / DAY_MS, 1), 2, "avg_ttl in days")
    client.call("HPEXPIRE", "some", 1, "FIELDS", 2, "a", "c")
    client.call("HPEXPIRE", "all", 1, "FIELDS", 3, "a", "b", "c")
    client.call("RENAME", "later", "text")
    for node in masters().nodes:
        await_info(node.client(), keys=3, expires=1, subexpiry=2, expired_subkeys=5)


def test_released_directories_are_tallied() -> None:
    for level in sample_or_all(list(levels())[-1:], levels()):
        node = Server(data=str(unpack(level, "one") / "1")).start()
        client = node.client()
        wait_until(lambda: client.call("EVAL", "return server.LOG_DEBUG", 0) == 0, SECONDS, "level")
        client.call("HSETEX", "new hash", "PX", DAY_MS, "FIELDS", 1, "f", 1)
        expires = subexpiry = 0
        for key in client.call("KEYS", "*"):
            expires += client.call("PTTL", key) > 0
            if client.call("TYPE", key) == "hash":
                fields = client.call("HKEYS", key)
                subexpiry += max(client.call("HPTTL", key, "FIELDS", len(fields), *fields)) > 0
        await_info(client, chores=0, expires=expires, subexpiry=subexpiry)
        node.stop()
        await_info(node.start().client(), chores=0, expires=expires, subexpiry=subexpiry)
        node.stop()


def test_info_counts_the_keys_of_clients() -> None:
    client = emptied()
    client.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
    others = [
        blocked("BLPOP", "a", "b", "a", 0),
        blocked("BZPOPMIN", "a", 0),
        blocked("XREAD", "BLOCK", 0, "STREAMS", "s", "$"),
        blocked("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">"),
    ]
    await_info(client, blocked_clients=4, total_blocking_keys=3, total_blocking_keys_on_nokey=1)
    client.pipeline([("RPUSH", "b", 1), ("DEL", "s")])
    await_info(client, total_blocking_keys=2, total_blocking_keys_on_nokey=0)
    for database in (0, 0, 1):
        others.append(connect())
        others[-1].pipeline([("SELECT", database), ("WATCH", "x", "y", "x")])
        others[-1].pipeline([("CLIENT", "TRACKING", "ON"), ("MGET", "x", "y")])
    await_info(client, total_watched_keys=4)
    others[-1].pipeline([("MULTI",), ("EXEC",)])
    await_info(client, total_watched_keys=2, tracking_total_keys=2)
    for other in others:
        other.close()
    await_info(client, total_blocking_keys=0, total_watched_keys=0, tracking_total_keys=0)


def test_scripts_may_say_server() -> None:
    client = emptied()
    check_eq(client.call("FUNCTION", "LOAD", "REPLACE", LIBRARY), b"shop", "FUNCTION LOAD")
    check_eq(client.call("FCALL", "put", 1, "k"), "OK", "FCALL")
    check_eq(client.call("EVAL", "return server.call('get', 'k')", 0), b"valkey", "EVAL")
    await_info(client, number_of_functions=2, number_of_libraries=1)


def test_a_pause_holds_what_may_replicate() -> None:
    client = emptied()
    reader = "#!lua flags=no-writes\nreturn 1"
    client.call("FUNCTION", "LOAD", "REPLACE", LIBRARY.replace("server", "redis"))
    held = [
        ("PFCOUNT", "h"),
        ("PUBLISH", "c", 1),
        ("SPUBLISH", "c", 1),
        ("EVAL", "return 'unseen'", 0),
        ("EVALSHA", client.call("SCRIPT", "LOAD", "return 2"), 0),
        ("FCALL", "put", 1, "k"),
    ]
    others = [connect() for _ in held]
    for other, words in zip(others, held):
        other.pipeline([("MULTI",), words])
    check_eq(client.call("CLIENT", "PAUSE", DAY_MS, "WRITE"), "OK", "CLIENT PAUSE")
    try:
        for other in others:
            other.send(other.encode("EXEC"))
        others += [blocked(*words) for words in held]
        await_info(client, blocked_clients=len(others))
        free = [("EVAL", reader, 0), ("EVAL_RO", "return 1", 0), ("FCALL", "look", 0)]
        check_eq(client.pipeline(free), [1, 1, 1], "scripts that cannot write")
        check_eq(client.pipeline([("MULTI",), *free, ("EXEC",)])[-1], [1, 1, 1], "those in MULTI")
        check_eq(client.call("DBSIZE"), 0, "keys")
    finally:
        connect().call("CLIENT", "UNPAUSE")
    replies = [0, 0, 0, b"unseen", 2, "OK"]
    check_eq([other.read() for other in others], [[r] for r in replies] + replies, "afterwards")


def test_each_port_describes_itself() -> None:
    node = masters().nodes[0]
    own = [b"cluster", b"cluster|slots", b"asking", b"readonly", b"readwrite"]
    for port, is_cluster in ((node.port, False), (masters().ports[node], True)):
        client = Client(port)
        flat = client.call("CONFIG", "GET", "*")
        settings = dict(zip(flat[::2], flat[1::2]))
        check_eq(len(settings), len(flat) // 2, "different names")
        check_eq(settings[b"cluster-enabled"], b"yes" if is_cluster else b"no", "cluster-enabled")
        check_eq(b"cluster-require-full-coverage" in settings, is_cluster, "further settings")
        check_eq(int(settings[b"port"]), port, "port")
        check_eq(client.call("CONFIG", "SET", "port", port), "OK", "setting the same port")
        check(isinstance(client.call("CONFIG", "SET", "port", 1), ReplyError), "another port")
        for named in (port, node.port if is_cluster else masters().ports[node]):
            client.call("CONFIG", "SET", "port", named, "maxmemory", f"{named}mb")
            check_eq(int(info(client)["maxmemory"]), port << 20, "all pairs are set or none")
        await_info(client, tcp_port=port, cluster_connections=2 * is_cluster)
        check_eq(b"cluster" in client.call("HELLO"), is_cluster, "HELLO")

        shown = own if is_cluster else []
        asked = [*own, "cluster|meet"]
        check_eq([row[0] for row in client.call("COMMAND", "INFO", *asked) if row], shown, "INFO")
        check_eq(client.call("COMMAND", "DOCS", *asked)[::2], shown, "DOCS")
        check_eq(set(own) & set(client.call("COMMAND", "LIST")), set(shown), "LIST")
        count = client.call("COMMAND", "COUNT")
        check_eq(len(client.call("COMMAND")), count, "commands")
        check_eq(len(client.call("COMMAND", "DOCS")), 2 * count, "their documents")
        problem = client.call("COMMAND", "GETKEYS", "CLUSTER", "KEYSLOT", "k")
        check_eq("no key arguments" in problem, is_cluster, problem)
        check_eq(b"asking" in client.call("ACL", "CAT", "connection"), is_cluster, "ACL CAT")
    check("cmdstat_cluster|slots" in info(client), "CLUSTER SLOTS is counted")
    check(b"cluster|slots" in client.call("LATENCY", "HISTOGRAM", "cluster"), "its histogram")


def test_scripts_count_subscribers() -> None:
    with connect() as subscriber, masters().nodes[1].client() as client:
        subscriber.call("SUBSCRIBE", "room")
        for words, wanted in ("NUMSUB room", [b"room", 1]), ("CHANNELS r*", [b"room"]):
            script = "return redis.call('PUBSUB', unpack(ARGV))"
            check_eq(client.call("EVAL", script, 1, "key", *words.split()), wanted, words)


def test_scores_are_short() -> None:
    client = emptied()
    check_eq(client.call("ZINCRBY", "prices", "3.3", "tea"), b"3.3", "ZINCRBY")
    script = "redis.call('SET', KEYS[1], 19.99) return redis.call('GET', KEYS[1])"
    check_eq(client.call("EVAL", script, 1, "price"), b"19.99", "a number as an argument")


@long("src/base/decimal_double.")
def test_scores_are_those_of_redis_8() -> None:
    """Redis' method misses the shortest digits in about one of a thousand numbers."""
    if (binary := later_server("redis8")) is None:
        raise Skipped("there is no Redis 8")
    rng = random.Random(seed())
    scores = [f"{d}e{e}" for d in (1, 25, -123456789, 1234567890123) for e in range(-30, 30)]
    scores += [repr(struct.unpack("d", rng.randbytes(7) + b"\x3f")[0]) for _ in range(1000)]
    commands = [("ZINCRBY", "scores", score, at) for at, score in enumerate(scores)]
    with Server(binary).start().client() as redis:
        pairs = list(zip(redis.pipeline(commands), emptied().pipeline(commands)))
    different = [(theirs, ours) for theirs, ours in pairs if theirs != ours]
    check(all(float(a) == float(b) and len(b) <= len(a) for a, b in different), different)
    check(len(different) < len(pairs) / 100, different)


def test_saves_succeed_and_the_doctor_tells() -> None:
    node = Server().start()
    with node.client() as client:
        check("save-without-backup" not in by_verb(node), "a finding before any save")
        check_eq(client.call("SAVE"), "OK", "SAVE")
        check_eq(client.call("BGSAVE"), "Background saving started", "BGSAVE")
        check_eq(by_verb(node)["save-without-backup"]["severity"], "note", "the finding")
    node.stop()


def test_config_set_takes_what_only_tunes_redis() -> None:
    client = connect()
    words = ["appendonly", "no", "save", "900 1", "repl-backlog-size", "1mb"]
    check_eq(client.call("CONFIG", "SET", *words), "OK", "CONFIG SET")
    check_eq(client.call("CONFIG", "GET", "appendonly"), [b"appendonly", b"yes"], "what holds")
    check("config_ignored name=save" in masters().nodes[0].said(), "the log does not tell")


def test_a_slow_script_gets_more_time() -> None:
    script = """local function ms() local t = redis.call('TIME') return t[1] * 1e3 + t[2] / 1e3 end
        local began = ms() while ms() < began + 750 do end return redis.call('INCR', KEYS[1])"""
    node = Server(node_options=["--request-timeout", "1000"]).start()
    with node.client() as client:
        check("more than 500 ms" in client.call("EVAL", script, 1, "runs"), "the first run")
        check_eq(client.call("EVAL", script, 1, "runs"), 1, "the second run")
        check("more than 500 ms" in client.call("EVAL", "while true do end", 0), "another script")
        client.call("CONFIG", "SET", "busy-reply-threshold", 500)
        check("more than 500 ms" in client.call("EVAL", script, 1, "runs"), "a limit that is set")
    node.stop()


if __name__ == "__main__":
    run(
        [
            test_scan_uses_up_its_count,
            test_info_counts_expiries,
            test_released_directories_are_tallied,
            test_info_counts_the_keys_of_clients,
            test_scripts_may_say_server,
            test_a_pause_holds_what_may_replicate,
            test_each_port_describes_itself,
            test_scripts_count_subscribers,
            test_scores_are_short,
            test_scores_are_those_of_redis_8,
            test_saves_succeed_and_the_doctor_tells,
            test_config_set_takes_what_only_tunes_redis,
            test_a_slow_script_gets_more_time,
        ],
        WATCHDOG_SECONDS,
    )
