#!/usr/bin/env python3
"""A PUBLISH amid a pipeline follows the commands before it, although those behind it go on."""

import helpers  # noqa: F401
from cluster import keys_of_all_groups, shared_cluster
from lib import Client, check, check_eq, run

WATCHDOG_SECONDS = 120
ROUNDS = 300
SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('PUBLISH', 'events', ARGV[1])"


def announced(key, number):
    """The ways to store a number and to publish it take turns."""
    plain = [("SET", key, number), ("PUBLISH", "events", number)]
    ways = [plain, plain, [("EVAL", SCRIPT, 1, key, number)], [("MULTI",), *plain, ("EXEC",)]]
    return ways[number % len(ways)]


def check_order(groups):
    cluster = shared_cluster(groups)
    keys = list(keys_of_all_groups(16).values())
    for node in cluster.nodes:
        node_of_reader = cluster.nodes[node.number % len(cluster.nodes)]
        with node.client() as writer, node_of_reader.client() as reader:
            with node_of_reader.client() as subscriber:
                writer.call("FLUSHALL")
                subscriber.call("SUBSCRIBE", "events")
                commands = [c for i in range(ROUNDS) for c in announced(keys[i % len(keys)], i)]
                writer.send(b"".join(Client.encode(*words) for words in commands))
                for i in range(ROUNDS):
                    check_eq(int(subscriber.read()[2]), i, "the next message")
                    stored = reader.call("GET", keys[i % len(keys)])
                    check(stored and int(stored) >= i, f"message {i} announces {stored}")
                replies = [writer.read() for _ in commands]
                counts = [r for words, r in zip(commands, replies) if words[0] == "PUBLISH"]
                check_eq(set(counts), {1, "QUEUED"}, "replies to PUBLISH")


def test_one_group():
    check_order(1)


def test_sixteen_groups():
    check_order(16)


if __name__ == "__main__":
    run([test_one_group, test_sixteen_groups], WATCHDOG_SECONDS)
