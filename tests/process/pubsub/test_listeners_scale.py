#!/usr/bin/env python3
"""Subscribers and tracking clients at their limits hold no node's loop for long."""

from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from lib import Client, allow_files, check, check_eq, long, run, wait_until
from load import info
from timed_cluster import WAIT_SECONDS, TimedCluster

WATCHDOG_SECONDS = 900
TOPICS = 131_000
NAMES_EACH = 16_384
NAMES = [b"topic:%d" % (i * 7919 % TOPICS) for i in range(TOPICS)]
COUNTERS = {"": "pubsub_channels", "p": "pubsub_patterns", "s": "pubsubshard_channels"}
DELIVERIES = 1_000_000
PUBLISHING = "for i = 1, ARGV[1] do redis.call('PUBLISH', 'news', i) end return 1"
TRACKED_KEYS_MAX = 262_144


def started():
    allow_files(8192)
    cluster = TimedCluster()
    cluster.start()
    return cluster


def expect(client, wanted, what):
    """Compares bytes, because parsing millions of replies would take most of the test's time."""
    check(client._exactly(len(wanted)) == wanted, what)


def confirmations(word, names, counts):
    frame = b"*3\r\n$%d\r\n%s\r\n" % (len(word), word.encode()) + b"$%d\r\n%s\r\n:%d\r\n"
    return b"".join(frame % (len(name), name, count) for name, count in zip(names, counts))


def await_topics(nodes, kind, count):
    wait_until(
        lambda: all(info(node)[COUNTERS[kind]] == count for node in nodes),
        WAIT_SECONDS,
        f"all nodes count {count} topics",
    )


def subscribe_to_all(cluster, node, kind=""):
    client = node.client(WAIT_SECONDS)
    word = kind + "subscribe"
    for at in range(0, TOPICS, NAMES_EACH):
        client.send(Client.encode(word, *NAMES[at : at + NAMES_EACH]))
    expect(client, confirmations(word, NAMES, range(1, TOPICS + 1)), "all are confirmed in order")
    await_topics(cluster.nodes, kind, TOPICS)
    return client


@long("src/messaging/pubsub/", "src/ports/front/", "src/gateway/session/", "src/command/pubsub.c")
def test_a_subscriber_of_very_many_topics_leaves():
    cluster = started()
    for kind, way in [("", "close"), ("p", "RESET"), ("p", "all"), ("s", "all"), ("", "names")]:
        word = kind + "unsubscribe"
        with cluster.in_short_turns(f"{kind}subscribe"):
            client = subscribe_to_all(cluster, cluster.leader(), kind)
        with client, cluster.in_short_turns(f"{word}, {way}"):
            if way == "close":
                client.close()
            elif way == "RESET":
                check_eq(client.pipeline([("RESET",), ("PUBSUB", "NUMPAT")]), ["RESET", 0], way)
            else:
                client.send(Client.encode(word, *(NAMES if way == "names" else [])) + b"PING\r\n")
                wanted = confirmations(word, NAMES, reversed(range(TOPICS))) + b"+PONG\r\n"
                expect(client, wanted, "all are confirmed before the next reply")
            await_topics(cluster.nodes, kind, 0)


@long("src/messaging/pubsub/", "src/ports/front/", "src/gateway/session/", "src/command/pubsub.c")
def test_many_subscribers_come_and_leave_together():
    cluster = started()
    node = cluster.leader()
    clients = [node.client(WAIT_SECONDS) for _ in range(500)]
    commands = [Client.encode("SUBSCRIBE", *NAMES[i :: len(clients)]) for i in range(len(clients))]
    with cluster.in_short_turns("they subscribe"):
        for client, command in zip(clients, commands):
            client.send(command)
        await_topics(cluster.nodes, "", TOPICS)
    with cluster.in_short_turns("they are killed"), node.client(WAIT_SECONDS) as killer:
        check_eq(killer.call("CLIENT", "KILL", "TYPE", "pubsub"), len(clients), "killed")
        await_topics(cluster.nodes, "", 0)


@long("src/messaging/pubsub/", "src/ports/front/", "src/gateway/session/", "src/command/pubsub.c")
def test_nodes_greet_and_forget_a_node_with_very_many_topics():
    cluster = started()
    # The death of a leader would cause an election by itself.
    victim = next(n for n in cluster.nodes if n.number not in cluster.leaders().values())
    others = [node for node in cluster.nodes if node is not victim]
    with subscribe_to_all(cluster, others[0]), subscribe_to_all(cluster, victim, "p"):
        with cluster.in_short_turns("a node is lost, and greeted when it returns"):
            victim.kill()
            await_topics(others, "p", 0)
            victim.start()
            await_topics(cluster.nodes, "", TOPICS)


def deliver_a_million(cluster, subscribers, publishers=1):
    count = DELIVERIES // subscribers
    node = cluster.leader()
    clients = [node.client(WAIT_SECONDS) for _ in range(subscribers)]
    for client in clients:
        client.call("SUBSCRIBE", "news")
    texts = range(1, count + 1)
    wanted = b"".join(Client.encode("message", "news", text) for text in texts) * publishers
    ways = {
        "script": [("EVAL", PUBLISHING, 0, count)],
        "MULTI": [("MULTI",), *(("PUBLISH", "news", text) for text in texts), ("EXEC",)],
    }
    for way, commands in ways.items():
        for where, gateway in [("their", node), ("another", cluster.follower())]:
            what = f"{publishers} x {way} for {subscribers} subscribers on {where} node"
            with cluster.in_short_turns(what):
                senders = [gateway.client(WAIT_SECONDS) for _ in range(publishers)]
                for sender in senders:
                    sender.send(b"".join(Client.encode(*command) for command in commands))
                for sender in senders:
                    last = [sender.read() for _ in commands][-1]
                    check_eq(last, 1 if way == "script" else [subscribers] * count, "the reply")
                    sender.close()
                for client in clients:
                    expect(client, wanted, "each message arrives once and in order")
    for client in clients:
        client.close()
    await_topics(cluster.nodes, "", 0)


@long("src/messaging/pubsub/", "src/ports/front/", "src/gateway/session/", "src/command/pubsub.c")
def test_transactions_with_a_million_deliveries():
    cluster = started()
    deliver_a_million(cluster, subscribers=100)
    deliver_a_million(cluster, subscribers=4000)
    deliver_a_million(cluster, subscribers=500, publishers=3)


def read_tracked(cluster, client_count, reads, width, key_count=1_000_003):
    node = cluster.leader()
    clients = [node.client(WAIT_SECONDS) for _ in range(client_count)]
    for client in clients:
        check_eq(client.call("CLIENT", "TRACKING", "ON"), "OK", "tracking")
    keys = (b"cached:%d" % (i * 7919 % key_count) for i in range(client_count * reads * width))
    bursts = [
        b"".join(Client.encode("MGET", *(next(keys) for _ in range(width))) for _ in range(reads))
        for _ in clients
    ]
    with cluster.in_short_turns(f"{client_count} x {reads} MGET of {width} keys"):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(Client.send, clients, bursts))
        for client in clients:
            expect(client, (b"*%d\r\n" % width + b"$-1\r\n" * width) * reads, "the replies")
    check_eq(info(node)["tracking_total_items"], TRACKED_KEYS_MAX, "tracked keys")
    with cluster.in_short_turns("they close"):
        for client in clients:
            client.close()
        wait_until(lambda: info(node)["tracking_total_items"] == 0, WAIT_SECONDS, "no key is left")


@long("src/messaging/notify/", "src/ports/front/", "src/gateway/session/")
def test_bursts_of_tracked_reads():
    cluster = started()
    read_tracked(cluster, client_count=1, reads=5000, width=100)
    read_tracked(cluster, client_count=500, reads=10, width=100)
    # These clients share their keys, so that the time goes to tracking and not to uncached rows.
    read_tracked(cluster, client_count=64, reads=1, width=8192, key_count=8192)


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
