#!/usr/bin/env python3
"""TIME and the messages of scripts and transactions follow the order of their commits."""

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import Client, check, check_eq, long, run
from members import Members

WATCHDOG_SECONDS = 200
GAP_SECONDS = 20
ROUNDS = 100
SCRIPT = """
local time, count = redis.call('TIME'), 0
for _, key in ipairs(KEYS) do count = redis.call('INCR', key) end
redis.call('PUBLISH', 'counts', count)
return {time, count}
"""


def send_all(writers, commands):
    for writer in writers:
        writer.send(b"".join(Client.encode(*words) for words in commands))


def microseconds(time):
    return int(time[0]) * 1_000_000 + int(time[1])


def check_scripts(groups):
    cluster = shared_cluster(groups)
    writers = [node.client() for node in cluster.nodes]
    subscribers = [node.client() for node in cluster.nodes]
    for subscriber in subscribers:
        subscriber.call("SUBSCRIBE", "counts")
    send_all(writers, [("EVAL", SCRIPT, 1, "n"), ("EVAL", SCRIPT, 2, "other", "n")] * ROUNDS)
    replies = [writer.read() for writer in writers for _ in range(2 * ROUNDS)]
    times = [microseconds(time) for time, _ in sorted(replies, key=lambda reply: reply[1])]
    check_eq(times, sorted(set(times)), "the times in the order of the commits")
    for subscriber in subscribers:
        counts = [int(subscriber.read()[2]) for _ in replies]
        check_eq(counts, list(range(1, len(replies) + 1)), "the messages")
    for client in writers + subscribers:
        client.close()


def test_scripts_in_one_group():
    check_scripts(1)


def test_scripts_over_sixteen_groups():
    check_scripts(16)


def test_transactions():
    cluster = shared_cluster(16)
    writers = [node.client() for node in cluster.nodes]
    with cluster.nodes[0].client() as subscriber:
        subscriber.call("SUBSCRIBE", "writers")
        for at, writer in enumerate(writers):
            steps = [("TIME",), ("RPUSH", "log", at), ("PUBLISH", "writers", at)]
            send_all([writer], [("MULTI",), *steps, ("EXEC",)] * ROUNDS)
        replies = [[w.read() for _ in range(5)][-1] for w in writers for _ in range(ROUNDS)]
        times = [microseconds(reply[0]) for reply in sorted(replies, key=lambda reply: reply[1])]
        check_eq(times, sorted(set(times)), "the times in the order of the commits")
        heard = [subscriber.read()[2] for _ in replies]
        check_eq(heard, writers[0].call("LRANGE", "log", 0, -1), "the messages")
    for writer in writers:
        writer.close()


@long("src/messaging/pubsub/order.c", "src/node/node_pubsub.c")
def test_a_subscriber_hears_of_each_commit_or_is_disconnected():
    cluster = Members(3, 1).start()
    for _ in range(3):
        leader = cluster.leader()
        victim = cluster.nodes[leader.number % len(cluster.nodes)]
        leader.call("DEL", "n")
        subscriber = leader.client(GAP_SECONDS)
        subscriber.call("SUBSCRIBE", "counts")
        writers = [victim.client() for _ in range(8)]
        send_all(writers, [("EVAL", SCRIPT, 1, "n"), ("PUBLISH", "other", 1)] * 300)
        check(all(writers[0].read() is not None for _ in range(40)), "the first replies")
        victim.kill()
        try:
            for count in range(1, int(leader.call("GET", "n")) + 1):
                check_eq(int(subscriber.read()[2]), count, "the next message")
        except (EOFError, ConnectionError):
            pass
        victim.start()
        cluster.wait_healthy()
    cluster.kill_all()


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
