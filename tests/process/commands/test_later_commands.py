#!/usr/bin/env python3
"""Commands that came after Redis 7.0, where tests/differential cannot judge them."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster, as_dict, shared_cluster
from lib import BINARY, Client, ReplyError, Server, check, check_eq, long, run, wait_until
from load import info
from released import binary_of, levels
from upgrades.test_upgrade import exchange, status

LEVEL = 13
WAIT_SECONDS = 30
ROUNDS = 30
LARGE_BYTES = 3 << 20
SCRIPT = "return redis.pcall(unpack(ARGV))"
# In this order they succeed again and again.
CALLS = [
    text.split()
    for text in """SET s v IFNE w; DIGEST s; BITOP ONE t s; BITOP DIFF t s u; DELEX t;
    MSETEX 2 t v u v EX 999; DELIFEQ t v; ZRANK z m WITHSCORE; ZREVRANK z m WITHSCORE;
    XADD log * f v; XREAD BLOCK 1 STREAMS log 0; HSCAN h 0 NOVALUES; HTTL h FIELDS 1 f""".split(
        ";"
    )
]


def test_compare_and_set_loses_no_update() -> None:
    def count(node: Server) -> None:
        with node.client() as client:
            done = 0
            while done < ROUNDS:
                seen = client.call("GET", "n")
                done += client.call("SET", "n", int(seen) + 1, "IFEQ", seen) == "OK"

    nodes = shared_cluster().nodes
    with nodes[0].client() as client, ThreadPoolExecutor() as pool:
        client.call("SET", "n", 0)
        list(pool.map(count, nodes))
        check_eq(int(client.call("GET", "n")), ROUNDS * len(nodes), "the count")


def test_msetex_is_atomic_over_groups() -> None:
    cluster = shared_cluster()
    keys = list(cluster.keys.values())

    def claim(node: Server) -> Any:
        with node.client() as client:
            pairs = [word for key in keys for word in (key, node.port)]
            return client.call("MSETEX", len(keys), *pairs, "NX", "EX", 999)

    with cluster.nodes[0].client() as client, ThreadPoolExecutor() as pool:
        for _ in range(5):
            check_eq(sorted(pool.map(claim, cluster.nodes)), [0, 0, 1], "the replies")
            for read in ("GET", "PEXPIRETIME"):
                check_eq(len(set(client.pipeline([(read, key) for key in keys]))), 1, read)
            check_eq(client.call("DEL", *keys), len(keys), "DEL")


def test_large_values() -> None:
    one, other = (bytes(LARGE_BYTES) + end for end in (b"1", b"2"))
    with shared_cluster().nodes[0].client() as client:
        check_eq(client.call("MSETEX", 2, "a", one, "b", other, "EX", 999), 1, "MSETEX")
        check_eq(client.call("SET", "a", 1, "IFEQ", other), None, "SET with another end")
        delex = ("DELEX", "b", "IFDEQ", client.call("DIGEST", "b"))
        replies = client.pipeline([["MULTI", "STRICT"], ["DELIFEQ", "a", one], delex, ["EXEC"]])
        check_eq(replies[-1], [1, 1], "EXEC")


def test_waitaof_as_redisson_sends_it() -> None:
    with shared_cluster().nodes[1].client() as client:
        check_eq(client.pipeline([("WAIT", 0, 0), ("WAITAOF", 0, 0, 0)]), [1, [1, 1]], "the probe")
        lock = ("EVAL", SCRIPT, 0, "HINCRBY", "lock", "me", 1)
        check_eq(client.pipeline([lock, ("WAITAOF", 1, 0, 1000)]), [1, [1, 1]], "a lock")
        check_eq(client.call("EVAL", SCRIPT, 0, "WAITAOF", 1, 2, 0), [1, 1], "in a script")
        spin = "local began = os.clock() while os.clock() - began < 0.001 do end return 1"
        check_eq(client.call("EVAL", spin, 0), 1, "a script that waits for its clock")


def test_events() -> None:
    cases = {
        "MSETEX 2 a keepttl b v EX 99": "set a, expire a, set b, expire b",
        "SET a v IFEQ keepttl EX 99": "set a, expire a",
        "SET a v IFEQ v KEEPTTL": "set a",
        "MSETEX 1 a v KEEPTTL": "set a",
        "MSETEX 2 c v a v NX": "",
        "SET a w IFNE v": "",
        "DELEX a IFNE v": "",
        "BITOP ONE c a": "set c",
        "BITOP DIFF c x y": "del c",
        "DELEX a IFEQ v": "del a",
        "DELIFEQ b v": "del b",
    }
    node = Server().start()
    with node.client() as client, node.client() as listener:
        client.call("CONFIG", "SET", "notify-keyspace-events", "EA")
        listener.call("PSUBSCRIBE", "__keyevent@0__:*")
        for text, wanted in cases.items():
            client.pipeline([text.split(), ("INCR", "end")])
            events = []
            while (message := listener.read())[3] != b"end":
                events.append(b" ".join(message[2:]).decode().partition(":")[2])
            check_eq(", ".join(events), wanted, text)


def test_fields_of_info() -> None:
    node = Server().start()
    with node.client() as client, node.client() as listener:
        listener.call("SUBSCRIBE", "news")
        client.call("ACL", "SETUSER", "ann", "on", "nopass", "+@all", "-del", "~a")
        for text in "AUTH ann any; WATCH a; DEL a; GET b; GET b; AUTH nobody any".split(";"):
            client.call(*text.split())
        clients, stats = info(node, "clients"), info(node, "stats")
        check_eq([clients["pubsub_clients"], clients["watching_clients"]], [1, 1], "clients")
        denied = [stats[f"acl_access_denied_{what}"] for what in ("auth", "cmd", "key", "channel")]
        check_eq(denied, [1, 1, 2, 0], "denials")
        client.call("CONFIG", "RESETSTAT")
        check_eq(info(node, "stats")["acl_access_denied_key"], 0, "denials after RESETSTAT")


def versions(client: Client) -> set[bytes]:
    in_info = client.call("INFO", "server").split(b"redis_version:")[1].split()[0]
    in_lua = client.call("EVAL", "return redis.REDIS_VERSION", 0)
    return {in_info, in_lua, as_dict(client.call("HELLO"))["version"]}


def check_held_back(node: Server) -> None:
    with node.client() as client:
        check_eq(versions(client), {b"7.0.15"}, "the version")
        for call in CALLS:
            ways = [call, ["EVAL", SCRIPT, 0, *call], ["MULTI"], call, ["EXEC"]]
            direct, scripted, _, queued, _ = client.pipeline(ways)
            check(all(isinstance(r, ReplyError) for r in (direct, scripted)), f"{call} has run")
            if node.binary == BINARY:
                check(all(f"needs level {LEVEL}" in r for r in (direct, queued)), direct)
        check_eq(client.call("EXISTS", "s", "t", "u"), 0, "keys of refused commands")
        check_eq(client.call("ZRANK", "z", "m"), 0, "an old command without its new option")


@long("src/command/", "src/cluster/members/level.c", "src/gateway/session/")
def test_they_wait_for_the_whole_upgrade() -> None:
    cluster = Cluster(groups=4)
    for node in cluster.nodes:
        node.binary = binary_of(max(level for level in levels() if level < LEVEL))
    with cluster.start().nodes[0].client() as client:
        client.pipeline([("ZADD", "z", 1, "m"), ("HSET", "h", "f", "v")])
    for number in (1, 2):
        exchange(cluster, number, BINARY)
        with cluster.nodes[0].client() as client:
            reply = client.call("ACL", "SETUSER", f"user{number}", "+delex", "+client|no-touch")
            check_eq(reply, "OK", "rules that an older node must bear")
        for node in cluster.nodes:
            check_held_back(node)
    exchange(cluster, 3, BINARY)
    for node in cluster.nodes:
        wait_until(lambda: status(node)["level"] >= LEVEL, WAIT_SECONDS, "the level rises")
    for node in cluster.nodes:
        with node.client() as client:
            check_eq(versions(client), {b"7.4.7"}, "the version")
            replies = client.pipeline(CALLS + [["EVAL", SCRIPT, 0, *call] for call in CALLS])
            check(all(r and not isinstance(r, ReplyError) for r in replies), f"{replies}")


if __name__ == "__main__":
    run(
        [
            test_compare_and_set_loses_no_update,
            test_msetex_is_atomic_over_groups,
            test_large_values,
            test_waitaof_as_redisson_sends_it,
            test_events,
            test_fields_of_info,
            test_they_wait_for_the_whole_upgrade,
        ],
        280,
    )
