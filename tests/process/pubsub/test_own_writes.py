#!/usr/bin/env python3
"""A tracking client gets the invalidation for its own write with the reply, on any node."""

import sys

import helpers  # noqa: F401
from cluster import Cluster, keys_of_all_groups
from lib import ROOT, check, check_eq, run

sys.path.insert(0, str(ROOT / "tests/differential"))
from resp import Connection, encode, show  # noqa: E402

WATCHDOG_SECONDS = 120
FAILING = "redis.call('SET', ARGV[1], 1) return redis.call('LPUSH', ARGV[1], 1)"
# Other nodes hear of a flush a moment later, and then invalidate all keys. So these come last, and
# no test has a shared cluster, which is flushed before each.
FLUSHES = {"FLUSHDB": [["FLUSHDB"]], "a script's flush": [["EVAL", "redis.call('FLUSHDB')", 0]]}


def writes_of(key, other):
    """Each of these changes `key`, and some also `other`, which is in another of 16 groups."""
    return {
        "SET": [["SET", key, 1]],
        "MSET": [["MSET", other, 1, key, 1]],
        "RENAME": [["SET", other, 1], ["RENAME", other, key]],
        "EXEC": [["MULTI"], ["SET", other, 1], ["SET", key, 1], ["EXEC"]],
        "a script": [["EVAL", "redis.call('SET', KEYS[1], 1)", 1, key]],
        "an undeclared key": [["EVAL", "redis.call('SET', ARGV[1], 1)", 1, other, key]],
        "a script that fails": [["EVAL", FAILING, 0, key]],
    }


def tracking(node, *options):
    client = Connection(node.port)
    client.call("HELLO", 3)
    check_eq(client.call("CLIENT", "TRACKING", "ON", *options), ("+", b"OK"), "CLIENT TRACKING")
    return client


def send(client, commands):
    client.send(b"".join(encode([str(word).encode() for word in words]) for words in commands))


def next_reply(client):
    """Returns it with the keys that were invalidated before it. None stands for all."""
    keys = []
    while (frame := client.read())[0] == ">":
        keys += [key.decode() for _, key in frame[1][1][1]] if frame[1][1][1] else [None]
    return frame, keys


def check_write(node, options, name, commands, key):
    client = tracking(node, *options)
    send(client, [["GET", key]])
    next_reply(client)
    # The read behind the write must not hold its invalidation back.
    send(client, [*commands, ["GET", "later"]])
    keys = []  # The feed may be faster than the reply.
    for _ in commands:
        reply, early = next_reply(client)
        keys += early
    keys += next_reply(client)[1]
    what = f"node {node.number} {options}, behind {name} with the reply {show(reply)}"
    check((None if name in FLUSHES else key) in keys, f"{what}: only {keys} were invalidated")
    client.close()


def check_cluster(groups):
    cluster = Cluster(3, groups).start()
    key, other, *_ = keys_of_all_groups(16, "own").values()
    for name, commands in (writes_of(key, other) | FLUSHES).items():
        for node in cluster.nodes:
            for options in [], ["BCAST", "PREFIX", "own"]:
                check_write(node, options, name, commands, key)


def test_one_group():
    check_cluster(1)


def test_sixteen_groups():
    check_cluster(16)


def test_a_key_that_is_read_again_stays_tracked():
    cluster = Cluster(3, 16).start()
    for node in cluster.nodes:
        client = tracking(node)
        send(client, [["GET", "again"], ["SET", "again", 1], ["GET", "again"]])
        for _ in range(3):
            next_reply(client)
        with cluster.nodes[0].client() as other:
            other.call("SET", "again", 2)
        frame = client.read()
        check_eq(frame[1][1][1], [("$", b"again")], "the keys of the next push")
        client.close()


def test_noloop_and_errors_invalidate_nothing():
    node = Cluster(3, 16).start().nodes[1]
    for options, write in (["NOLOOP"], ["SET", "quiet", 1]), ([], ["LPUSH", "quiet", 1]):
        client = tracking(node, *options)
        for words in ["GET", "quiet"], write, ["PING"]:
            send(client, [words])
            check_eq(next_reply(client)[1], [], f"invalidations before the reply to {words}")
        client.close()


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
