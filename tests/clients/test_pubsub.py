#!/usr/bin/python3
"""The pub/sub of python3-redis, with publishers and subscribers on different nodes."""

import asyncio
import queue
import sys

from harness import NODES, run
from lib import check, check_eq, wait_until

try:
    import redis
    import redis.asyncio
    from redis.client import PubSub
except ImportError:
    print("python3-redis is not installed: tools/setup test\n0 passed, 1 failed")
    sys.exit(1)

ANSWER_SECONDS = 20
POLL_SECONDS = 0.01
MESSAGES = 200


def port_of(cluster, node: int) -> int:
    return cluster.nodes[node % len(cluster.nodes)].port


def connect(cluster, node: int, **options: object) -> redis.Redis:
    return redis.Redis(port=port_of(cluster, node), socket_timeout=ANSWER_SECONDS, **options)


def check_next(pubsub: PubSub, kind: str, channel: object, data: object, pattern: object = None):
    wanted = {"type": kind, "pattern": pattern, "channel": channel, "data": data}
    check_eq(pubsub.get_message(timeout=ANSWER_SECONDS), wanted, "the next message")


def wait_for_count(client: redis.Redis, channel: bytes, count: int) -> None:
    """A node that is late learns of a subscription only after its confirmation."""
    wanted = [(channel, count)]
    wait_until(lambda: client.pubsub_numsub(channel) == wanted, ANSWER_SECONDS, f"{wanted}")


def test_every_node_counts_all_subscribers(cluster) -> None:
    """This comes first, because it also waits for all links between the nodes."""
    clients = [connect(cluster, node) for node in range(NODES)]
    pubsubs = [client.pubsub() for client in clients]
    for pubsub in pubsubs:
        pubsub.subscribe("all")
    for client in clients:
        wait_for_count(client, b"all", NODES)
    for pubsub in pubsubs:
        pubsub.close()


def test_channels_and_patterns(cluster) -> None:
    with connect(cluster, 0).pubsub() as pubsub:
        pubsub.psubscribe("news.*")
        check_next(pubsub, "psubscribe", b"news.*", 1)
        pubsub.subscribe("news.art")
        check_next(pubsub, "subscribe", b"news.art", 2)
        for node in range(NODES):
            client, data = connect(cluster, node), bytes(range(node, 256))
            wait_for_count(client, b"news.art", 1)
            check_eq(client.pubsub_channels("news.*"), [b"news.art"], "pubsub_channels")
            check_eq(client.pubsub_numpat(), 1, "pubsub_numpat")
            check_eq(client.publish("news.art", data), 2, "the receivers")
            check_next(pubsub, "message", b"news.art", data)
            check_next(pubsub, "pmessage", b"news.art", data, b"news.*")
        pubsub.ping("there")
        check_next(pubsub, "pong", None, b"there")
        pubsub.unsubscribe()
        pubsub.punsubscribe()
        kinds = [message["type"] for message in pubsub.listen()]
        check_eq(kinds, ["unsubscribe", "punsubscribe"], "what ends listen()")


def test_a_handler_in_a_thread(cluster) -> None:
    heard: queue.Queue[dict] = queue.Queue()
    pubsub = connect(cluster, 1, decode_responses=True, health_check_interval=1).pubsub()
    pubsub.subscribe(jobs=heard.put)
    check_next(pubsub, "subscribe", "jobs", 1)
    thread = pubsub.run_in_thread(sleep_time=POLL_SECONDS, daemon=True)
    texts = [f"斗拱 {n}" for n in range(MESSAGES)]
    pipeline = connect(cluster, 2).pipeline(transaction=False)
    for text in texts:
        pipeline.publish("jobs", text)
    pipeline.execute()
    check_eq([heard.get(timeout=ANSWER_SECONDS)["data"] for _ in texts], texts, "the messages")
    thread.stop()
    thread.join(ANSWER_SECONDS)


def test_transactions_and_scripts(cluster) -> None:
    reader, writer = connect(cluster, 0), connect(cluster, 1)
    announce = writer.register_script("redis.call('PUBLISH', ARGV[1], redis.call('INCR', KEYS[1]))")
    with reader.pubsub() as pubsub:
        pubsub.subscribe("changes")
        check_next(pubsub, "subscribe", b"changes", 1)
        writer.pipeline().publish("changes", "set").mset({"a": 1, "b": 2}).execute()
        check_next(pubsub, "message", b"changes", b"set")
        check_eq(reader.mget("a", "b"), [b"1", b"2"], "what the transaction wrote")
        with writer.pipeline() as pipeline:
            pipeline.watch("a")
            reader.incr("a")
            pipeline.multi()
            try:
                pipeline.publish("changes", "lost").execute()
                check(False, "no WatchError")
            except redis.WatchError:
                pass
        announce(keys=["a"], args=["changes"])
        check_next(pubsub, "message", b"changes", b"3")


def test_asyncio(cluster) -> None:
    async def converse() -> None:
        reader, writer = (redis.asyncio.Redis(port=port_of(cluster, node)) for node in (2, 0))
        async with reader, writer, reader.pubsub() as pubsub:
            await pubsub.subscribe("tasks")
            messages = pubsub.listen()
            check_eq((await anext(messages))["type"], "subscribe", "the confirmation")
            await asyncio.gather(*(writer.publish("tasks", n) for n in range(MESSAGES)))
            heard = [int((await anext(messages))["data"]) for _ in range(MESSAGES)]
            check_eq(sorted(heard), [*range(MESSAGES)], "the messages")

    asyncio.run(converse())


def test_subscribing_again_after_a_disconnection(cluster) -> None:
    """A subscriber that may have missed a message is closed. The library subscribes again."""
    client = connect(cluster, 0)
    with client.pubsub() as pubsub:
        pubsub.subscribe("alarms")
        check_next(pubsub, "subscribe", b"alarms", 1)
        client.client_kill_filter(_type="pubsub")
        try:
            pubsub.get_message(timeout=ANSWER_SECONDS)
            check(False, "no ConnectionError")
        except redis.ConnectionError:
            pubsub.connection.connect()
        check_next(pubsub, "subscribe", b"alarms", 1)
        connect(cluster, 1).publish("alarms", "again")
        check_next(pubsub, "message", b"alarms", b"again")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")])
