#!/usr/bin/env python3
"""Pub/sub on three nodes: who gets a message and when, what faults do, and the limits."""

import re
import socket
import threading
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import helpers  # noqa: F401
from cluster import Cluster, Node
from lib import Client, ReplyError, check, check_eq, long, paused, run, shorten, wait_until
from members import Members

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
GROUPS = 2
SHORT_TIMEOUT_MS = 1000
ROUNDS = 40
PIPELINED = 1000
MIB = 1 << 20
# These are the numbers of src/base/limits.h.
CHANNEL_BYTES = 64 << 10
PATTERN_BYTES = 256
MESSAGE_BYTES = 16 * MIB
SCRIPT_MESSAGES = 65536
SCRIPT_MEMORY_BYTES = 256 * MIB
SUBSCRIBER_BYTES = 32 * MIB
SUBSCRIPTIONS = 131072
SUBSCRIPTIONS_BYTES = 32 * MIB
SUBSCRIBE_NAMES = 16384
MATCH_STEPS = 4_000_000
PUBLISH_STEPS = 16_000_000
PATTERN_STEPS = 4  # Trying a pattern at all costs so many steps (src/messaging/pubsub/topics.c).

MARK = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[2]) end "
SAY = "redis.call('PUBLISH', ARGV[1], ARGV[2]) "
CONFIRMATION = "*3\r\n$9\r\nsubscribe\r\n$%d\r\n%s\r\n:%d\r\n"

Words = tuple[object, ...]


class Listener(Client):
    """Also reads the part of RESP3 that a subscriber gets."""

    def __init__(self, node: Node, resp: int = 2) -> None:
        super().__init__(node.port, WAIT_SECONDS)
        self.what = f"a RESP{resp} subscriber of node {node.number}"
        self.push_kind = b">" if resp == 3 else b"*"
        if resp == 3:
            self.send(self.encode("HELLO", 3) + self.encode("PING"))
            while self._line() != b"+PONG":
                pass

    def push(self) -> list:
        line = self._line()
        check(line.startswith(self.push_kind), f"{self.what} got {shorten(line)} for a push")
        return [self.read() for _ in range(int(line[1:]))]

    def subscribe(self, verb: str, *names: str) -> "Listener":
        self.send(self.encode(verb, *names))
        for name in names:
            check_eq(self.push()[:2], [verb.lower().encode(), name.encode()], self.what)
        return self

    def texts(self, count: int) -> list[str]:
        return [self.push()[-1].decode() for _ in range(count)]

    def expect(self, wanted: bytes, what: str) -> None:
        """Comparing bytes is much faster than parsing a hundred thousand pushes."""
        check_eq(self._exactly(len(wanted)), wanted, f"{what}, {self.what}")

    def bytes_until_closed(self) -> int:
        size = len(self.buffer) - self.at
        try:
            while data := self.socket.recv(MIB):
                size += len(data)
        except ConnectionResetError:
            pass
        return size


def call(node: Node, *words: object):
    with node.client(WAIT_SECONDS) as client:
        return client.call(*words)


def pipeline(node: Node, commands: Sequence[Words]) -> list:
    with node.client(WAIT_SECONDS) as client:
        return client.pipeline(commands)


def check_error(reply: object, pattern: str, what: str) -> None:
    is_right = isinstance(reply, ReplyError) and re.search(pattern, reply)
    check(is_right, f"{what}: got {shorten(reply)}, wanted an error with {pattern!r}")


def check_published(replies: list, what: str) -> None:
    check_eq([reply for reply in replies if not isinstance(reply, int)], [], what)


def wait_for_reply(nodes: Sequence[Node], words: Words, wanted: object) -> None:
    """A node that is late learns of a subscription only after its confirmation."""
    for node in nodes:
        what = f"{shorten(words)} is {shorten(wanted)} at node {node.number}"
        wait_until(lambda: call(node, *words) == wanted, WAIT_SECONDS, what)


def wait_for_count(nodes: Sequence[Node], channel: str, count: int) -> None:
    wait_for_reply(nodes, ("PUBSUB", "NUMSUB", channel), [channel.encode(), count])


@contextmanager
def listening(nodes: Sequence[Node], channel: str) -> Iterator[list[Listener]]:
    """Gives one subscriber on each node, of which all these nodes know."""
    listeners = [Listener(node).subscribe("SUBSCRIBE", channel) for node in nodes]
    wait_for_count(nodes, channel, len(nodes))
    yield listeners
    for listener in listeners:
        listener.close()


def check_heard(listeners: list[Listener], node: Node, channel: str, texts: list[str], what: str):
    """A last message through the same node shows that no other is still under way."""
    check_published([call(node, "PUBLISH", channel, "last")], f"PUBLISH after {what}")
    wanted = b"".join(Client.encode("message", channel, text) for text in [*texts, "last"])
    for listener in listeners:
        listener.expect(wanted, what)


def check_all_hear_all(nodes: Sequence[Node], channel: str) -> None:
    with listening(nodes, channel) as listeners:
        for node in nodes:
            check_eq(call(node, "PUBLISH", channel, "hello"), len(nodes), "the receivers")
            check_heard(listeners, node, channel, ["hello"], f"PUBLISH at node {node.number}")


def started(timeout_ms: int = WAIT_SECONDS * 1000) -> Cluster:
    """A link that comes up long after a message would drop subscribers, so all are awaited."""
    cluster = Cluster(groups=GROUPS, more=["--request-timeout", str(timeout_ms)]).start()
    with listening(cluster.nodes, "linked"):
        return cluster


def keys_of(cluster: Cluster, name: str) -> list[str]:
    return [f"{{{cluster.keys[group]}}}{name}" for group in range(1, GROUPS + 1)]


def ways(cluster: Cluster, name: str) -> Iterator[tuple[Node, list[str], str]]:
    """Yields leaders and followers, each with the keys of no group, of one and of two."""
    for node in cluster.nodes:
        for count in range(GROUPS + 1):
            keys = keys_of(cluster, f"{name} {node.number} {count}")[:count]
            yield node, keys, f"at node {node.number} over {count} groups"


def script(text: str, keys: list[str], *args: object, verb: str = "EVAL") -> Words:
    return (verb, text, len(keys), *keys, *args)


# ---- delivery


def check_the_confirmation_is_enough(cluster: Cluster) -> None:
    for number in range(ROUNDS):
        here, there = cluster.nodes[number % 3], cluster.nodes[number // 3 % 3]
        channel = f"fresh {number}"
        with there.client(WAIT_SECONDS) as publisher, Listener(here) as listener:
            listener.subscribe("SUBSCRIBE", channel)
            check_published([publisher.call("PUBLISH", channel, "first")], "PUBLISH")
            check_eq(listener.texts(1), ["first"], f"{listener.what}, from node {there.number}")


def check_each_publisher_keeps_its_order(cluster: Cluster) -> None:
    """A shard channel has the name of the plain one here, but the two must not mix."""
    kinds = [
        ("SUBSCRIBE", "news", "PUBLISH", [b"message", b"news"]),
        ("PSUBSCRIBE", "n[a-e]w?", "PUBLISH", [b"pmessage", b"n[a-e]w?", b"news"]),
        ("SSUBSCRIBE", "news", "SPUBLISH", [b"smessage", b"news"]),
    ]
    listeners = [
        (Listener(node, resp).subscribe(verb, name), source, head)
        for node in cluster.nodes
        for resp in (2, 3)
        for verb, name, source, head in kinds
    ]
    each = len(listeners) // len(kinds)
    wait_for_count(cluster.nodes, "news", each)
    wait_for_reply(cluster.nodes, ("PUBSUB", "SHARDNUMSUB", "news"), [b"news", each])

    def publish(node: Node) -> list:
        commands = [
            (verb, "news", f"{node.number} {verb} {n}")
            for n in range(ROUNDS + PIPELINED)
            for verb in ("PUBLISH", "SPUBLISH")
        ]
        with node.client(WAIT_SECONDS) as client:
            replies = [client.call(*words) for words in commands[: 2 * ROUNDS]]
            return replies + client.pipeline(commands[2 * ROUNDS :])

    with ThreadPoolExecutor(len(cluster.nodes)) as pool:
        for replies in pool.map(publish, cluster.nodes):
            check_eq(set(replies[::2]), {2 * each}, "the receivers of PUBLISH")
            check_eq(set(replies[1::2]), {each}, "the receivers of SPUBLISH")
    for listener, source, head in listeners:
        counts = {str(node.number): 0 for node in cluster.nodes}
        for _ in range(len(counts) * (ROUNDS + PIPELINED)):
            push = listener.push()
            sender = push[-1].decode().split()[0]
            check_eq(push, [*head, f"{sender} {source} {counts[sender]}".encode()], listener.what)
            counts[sender] += 1
        listener.close()
    for question, nothing in (("CHANNELS", []), ("SHARDCHANNELS", []), ("NUMPAT", 0)):
        wait_for_reply(cluster.nodes, ("PUBSUB", question), nothing)


def check_a_message_follows_earlier_writes(cluster: Cluster) -> None:
    """Each message names a key, which is read through another node as soon as it arrives."""
    for node, other in zip(cluster.nodes, cluster.nodes[1:] + cluster.nodes[:1]):
        channel = f"written {node.number}"
        keys = [key for n in range(ROUNDS // 2) for key in keys_of(cluster, f"{channel} {n}")]
        commands = [words for key in keys for words in (("SET", key, 1), ("PUBLISH", channel, key))]
        with listening([other], channel) as (listener,):
            with node.client(WAIT_SECONDS) as writer, other.client(WAIT_SECONDS) as reader:
                writer.send(b"".join(writer.encode(*words) for words in commands))
                for key in keys:
                    check_eq(listener.texts(1), [key], listener.what)
                    check_eq(reader.call("GET", key), b"1", "the key that a message names")


def check_idle_subscribers_stay(cluster: Cluster) -> None:
    """A client that came after the subscribers is closed, so their time was up too."""
    node = cluster.nodes[0]
    names = {"SUBSCRIBE": "idle", "PSUBSCRIBE": "idl?", "SSUBSCRIBE": "idle"}
    listeners = [Listener(node).subscribe(verb, name) for verb, name in names.items()]
    with Listener(node) as former:
        former.subscribe("SUBSCRIBE", "idle").subscribe("UNSUBSCRIBE", "idle")
        check_eq(call(node, "CONFIG", "SET", "timeout", 1), "OK", "CONFIG SET")
        check_eq(former.bytes_until_closed(), 0, "what a former subscriber got")
    for listener in listeners:
        check_eq(listener.call("PING"), [b"pong", b""], "PING of an idle subscriber")


def test_delivery() -> None:
    cluster = started()
    check_the_confirmation_is_enough(cluster)
    check_each_publisher_keeps_its_order(cluster)
    check_a_message_follows_earlier_writes(cluster)
    check_idle_subscribers_stay(cluster)


# ---- transactions and scripts


def check_transactions(cluster: Cluster, listeners: list[Listener], channel: str) -> None:
    for node, keys, way in ways(cluster, "multi"):
        body = [("PUBLISH", channel, "a"), *(("SET", k, "text") for k in keys)]
        body += [script(SAY, [], channel, "b"), ("PUBLISH", channel, "c")]
        failing = ("INCR", keys[-1]) if keys else script("error('no')", [])
        for begin in (("MULTI",), ("MULTI", "STRICT")):
            replies = pipeline(node, [begin, *body, ("EXEC",)])
            check_eq(replies[-1], [3, *["OK"] * len(keys), None, 3], f"{begin} {way}")
            check_heard(listeners, node, channel, ["a", "b", "c"], f"{begin} {way}")

        pipeline(node, [("MULTI",), *body, failing, ("EXEC",)])
        check_heard(listeners, node, channel, ["a", "b", "c"], f"MULTI with an error {way}")

        replies = pipeline(node, [("MULTI", "STRICT"), *body, failing, ("EXEC",)])
        check_error(replies[-1], "^EXECABORT", f"MULTI STRICT with an error {way}")
        check_heard(listeners, node, channel, [], f"MULTI STRICT with an error {way}")

        replies = pipeline(node, [("MULTI",), *body, ("SUBSCRIBE", channel), ("EXEC",)])
        check_error(replies[-2], "not allowed inside a transaction", f"SUBSCRIBE in MULTI {way}")
        check_error(replies[-1], "^EXECABORT", f"MULTI with SUBSCRIBE {way}")
        pipeline(node, [("MULTI",), *body, ("DISCARD",)])
        check_heard(listeners, node, channel, [], f"discarded transactions {way}")

        for watched in keys_of(cluster, "watched"):
            with node.client(WAIT_SECONDS) as client:
                check_eq(client.call("WATCH", watched), "OK", "WATCH")
                call(node, "INCR", watched)
                replies = client.pipeline([("MULTI",), *body, ("EXEC",)])
            check_eq(replies[-1], None, f"EXEC after a conflict {way}")
        check_heard(listeners, node, channel, [], f"conflicts {way}")


def check_scripts(cluster: Cluster, listeners: list[Listener], channel: str) -> None:
    greedy = f"return #string.rep('x', {SCRIPT_MEMORY_BYTES + 1})"
    for node, keys, way in ways(cluster, "script"):
        reply = call(node, *script(MARK + "return " + SAY, keys, channel, "returned"))
        check_eq(reply, len(listeners), f"the receivers of a script {way}")
        reply = call(node, *script(MARK + SAY + "error('late')", keys, channel, "raised"))
        check_error(reply, "late", f"a script that raises {way}")
        check_heard(listeners, node, channel, ["returned", "raised"], f"scripts {way}")

        raising = script(MARK + SAY + "error('late')", keys, channel, "strict")
        replies = pipeline(node, [("MULTI", "STRICT"), raising, ("EXEC",)])
        check_error(replies[-1], "^EXECABORT", f"a strict script that raises {way}")
        reply = call(node, *script(MARK + SAY + greedy, keys, channel, "greedy"))
        check_error(reply, "memory", f"a script beyond its memory {way}")
        reply = call(node, *script(SAY, keys, channel, "read-only", verb="EVAL_RO"))
        check_error(reply, "not allowed from read-only scripts", f"EVAL_RO {way}")
        check_heard(listeners, node, channel, [], f"scripts without effect {way}")


def check_a_mixed_pipeline(cluster: Cluster, listeners: list[Listener], channel: str) -> None:
    """The messages take paths of different lengths, and each path comes after each other one."""
    first, second = keys_of(cluster, "pipelined")
    paths = [[], [first], [second], [first, second]]
    forms = [lambda text: [("PUBLISH", channel, text)]]
    for keys in paths:
        writes = [("SET", key, 1) for key in keys]
        forms += [
            lambda text, keys=keys: [script(MARK + SAY, keys, channel, text)],
            lambda text, w=writes: [("MULTI",), *w, ("PUBLISH", channel, text), ("EXEC",)],
        ]
    numbers = range(len(forms))
    chosen = [(n, f"{n} of {a} and {b}") for a in numbers for b in numbers for n in (a, b)]
    for node in cluster.nodes:
        replies = pipeline(node, [words for n, text in chosen for words in forms[n](text)])
        check_eq([r for r in replies if isinstance(r, ReplyError)], [], "errors of the pipeline")
        texts = [text for _, text in chosen]
        check_heard(listeners, node, channel, texts, f"a pipeline at node {node.number}")


def check_only_the_last_run_counts(cluster: Cluster, listeners: list[Listener], channel: str):
    """Scripts that fight for the same keys may run more than once."""
    keys = keys_of(cluster, "contended")
    text = """redis.call('INCR', KEYS[1])
        return redis.call('PUBLISH', ARGV[1], redis.call('INCR', KEYS[2]))"""
    commands = [script(text, keys, channel)] * ROUNDS
    with ThreadPoolExecutor(len(cluster.nodes)) as pool:
        for replies in pool.map(lambda node: pipeline(node, commands), cluster.nodes):
            check_published(replies, "contending scripts")
    count = ROUNDS * len(cluster.nodes)
    for listener in listeners:
        check_eq(sorted(map(int, listener.texts(count))), [*range(1, count + 1)], listener.what)
    for node in cluster.nodes:
        check_heard(listeners, node, channel, [], "contending scripts")


def test_only_what_is_committed_is_delivered() -> None:
    cluster = started()
    with listening(cluster.nodes, "events") as listeners:
        check_transactions(cluster, listeners, "events")
        check_scripts(cluster, listeners, "events")
        check_a_mixed_pipeline(cluster, listeners, "events")
        check_only_the_last_run_counts(cluster, listeners, "events")


# ---- faults


class Publisher(threading.Thread):
    """Publishes rising numbers through one node whenever that runs, until it is told to end."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.acknowledged: list[int] = []
        self.is_over = threading.Event()
        self.start()

    def run(self) -> None:
        number = 0
        while not self.is_over.wait(0.005):
            with suppress(OSError, EOFError), self.node.client(WAIT_SECONDS) as client:
                while not self.is_over.wait(0.001):
                    number += 1
                    if isinstance(
                        client.call("PUBLISH", "news", f"{self.node.number} {number}"), int
                    ):
                        self.acknowledged.append(number)

    def end(self) -> None:
        self.is_over.set()
        self.join(WAIT_SECONDS)

    def wait_for_more(self) -> None:
        wanted = len(self.acknowledged) + ROUNDS
        what = f"node {self.node.number} publishes"
        wait_until(lambda: len(self.acknowledged) >= wanted, WAIT_SECONDS, what)


def check_nothing_is_missing(listener: Listener, publishers: list[Publisher], got: dict) -> None:
    """`got` has the numbers that have been read so far from each node."""
    for publisher in publishers:
        numbers = got[publisher.node.number]
        while numbers[-1] < publisher.acknowledged[-1]:
            node, number = map(int, listener.texts(1)[0].split())
            check(number > got[node][-1], f"{listener.what} got {number} after {got[node][-1]}")
            got[node].append(number)
        check_eq(set(publisher.acknowledged) - set(numbers), set(), f"what {listener.what} lacks")


def test_subscribers_stay_while_other_nodes_restart_die_join_and_leave() -> None:
    cluster = Members(3, more=["--request-timeout", str(WAIT_SECONDS * 1000)]).start()
    here, second, third = cluster.nodes

    def wait_linked(node: Node) -> None:
        """Whoever acknowledges the later messages of the first node has answered its poll."""
        with listening(cluster.living(), f"linked {node.process.pid}"):
            pass
        wait_for_count(cluster.living(), f"linked {node.process.pid}", 0)
        publishers[0].wait_for_more()

    listener = Listener(here).subscribe("SUBSCRIBE", "news")
    publishers = [Publisher(node) for node in cluster.nodes]
    for node in (second, third):
        wait_linked(node)
        publishers[node.number - 1].wait_for_more()
        check_eq(node.stop(), 0, "exit status")
        node.start()
    wait_linked(third)
    publishers[1].end()
    got: dict[int, list[int]] = defaultdict(lambda: [0])
    check_nothing_is_missing(listener, publishers[1:2], got)
    second.kill()
    second.start()
    wait_linked(second)
    publishers.append(Publisher(cluster.join()))
    wait_linked(cluster.nodes[-1])
    publishers[-1].wait_for_more()
    cluster.remove(third)
    publishers[0].wait_for_more()
    for publisher in publishers:
        publisher.end()
    check_nothing_is_missing(listener, publishers, got)
    check_eq(listener.call("PING"), [b"pong", b""], "PING of the subscriber")


def test_a_stopped_node_is_not_waited_for() -> None:
    cluster = started()
    *others, sleeper = cluster.nodes
    with listening([sleeper], "asleep") as (listener,):
        with paused(sleeper):
            for node in others:
                replies = pipeline(node, [("PUBLISH", "asleep", node.number)] * ROUNDS)
                check_published(replies, f"PUBLISH at node {node.number}")
        # If the others have given up its links meanwhile, the subscriber must be told by a close.
        with suppress(EOFError, ConnectionResetError):
            wanted = [str(node.number) for node in others for _ in range(ROUNDS)]
            check_eq(sorted(listener.texts(len(wanted))), wanted, listener.what)


def test_without_a_majority() -> None:
    cluster = started(SHORT_TIMEOUT_MS)
    node, *others = cluster.nodes
    with listening([node], "quiet") as (listener,), paused(*others):
        check_error(call(node, "PUBLISH", "c", "x"), "^UNKNOWNRESULT", "the others are stopped")
        for other in others:
            other.kill()
        check_eq(listener.bytes_until_closed(), 0, "what the subscriber got")
    wait_until(
        lambda: call(node, "PUBLISH", "c", "x").startswith("CLUSTERDOWN"),
        WAIT_SECONDS,
        "the node misses both others",
    )
    commands = [(verb, "c", "x") for verb in ("PUBLISH", "SPUBLISH")]
    commands += [(verb, "c") for verb in ("SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE")]
    with ThreadPoolExecutor(len(commands)) as pool:
        for words, reply in zip(commands, pool.map(lambda words: call(node, *words), commands)):
            check_error(reply, "^CLUSTERDOWN", f"{words[0]} without a majority")
    check_eq(call(node, "UNSUBSCRIBE", "c"), [b"unsubscribe", b"c", 0], "UNSUBSCRIBE")


# ---- limits


def check_names(cluster: Cluster) -> None:
    here, there, _ = cluster.nodes
    for verb, source, most in (
        ("SUBSCRIBE", "PUBLISH", CHANNEL_BYTES),
        ("SSUBSCRIBE", "SPUBLISH", CHANNEL_BYTES),
        ("PSUBSCRIBE", "PUBLISH", PATTERN_BYTES),
    ):
        name = "n" * most
        with Listener(here) as listener:
            check_error(listener.call(verb, "short", name + "n"), f"^ERR .*{most}", verb)
            check_eq(listener.call("PING"), "PONG", f"PING after a refused {verb}")
            listener.subscribe(verb, name)
            check_published([call(there, source, name, "x")], f"{source} to the longest name")
            check_eq(listener.push()[-2:], [name.encode(), b"x"], f"{verb} of the longest name")
        reply = call(there, source, "n" * (CHANNEL_BYTES + 1), "x")
        check_error(reply, f"^ERR .*{CHANNEL_BYTES}", f"{source} to a longer name")


def check_messages(cluster: Cluster) -> None:
    node, channel, text = cluster.nodes[0], "big", "m" * MESSAGE_BYTES
    with listening(cluster.nodes, channel) as listeners:
        reply = call(node, "PUBLISH", channel, text + "m")
        check_error(reply, f"^ERR .*{MESSAGE_BYTES}", "a longer message")
        check_eq(call(node, "PUBLISH", channel, text), len(listeners), "the longest message")
        check_heard(listeners, node, channel, [text], "the longest message")


def check_messages_of_scripts(cluster: Cluster) -> None:
    """The call beyond a limit is an error like any other, so the messages before it stand."""
    node, channel, keys = cluster.nodes[0], "many", keys_of(cluster, "many")[:1]
    many = "for i = 1, ARGV[2] do redis.call('PUBLISH', ARGV[1], i) end "
    large = "for i = 2, 3 do redis.call('PUBLISH', ARGV[1], ('m'):rep(ARGV[i])) end "
    half = MESSAGE_BYTES // 2 - len(channel)
    numbers = [str(n + 1) for n in range(SCRIPT_MESSAGES)]
    with listening(cluster.nodes[1:2], channel) as listeners:
        for what, text, args, is_beyond, heard in (
            ("the most messages", many, [SCRIPT_MESSAGES], False, numbers),
            ("a message more", many, [SCRIPT_MESSAGES + 1], True, numbers),
            ("the most bytes", large, [half, half], False, ["m" * half] * 2),
            ("a byte more", large, [half, half + 1], True, ["m" * half]),
        ):
            reply = call(node, *script(text, keys, channel, *args))
            if is_beyond:
                check_error(reply, f"^ERR .*{SCRIPT_MESSAGES}.*{MESSAGE_BYTES}", what)
            else:
                check_eq(reply, None, what)
            check_heard(listeners, node, channel, heard, what)


def wait_for_no_subscriptions(cluster: Cluster) -> None:
    def has_none(node: Node) -> bool:
        counts = re.findall(rb"pubsub\w+:(\d+)", call(node, "INFO", "stats"))
        return set(counts) == {b"0"}

    wait_until(lambda: all(map(has_none, cluster.nodes)), WAIT_SECONDS, "no subscriptions")


def check_subscriptions(cluster: Cluster, names: list[str], batch: int) -> None:
    """The names fill one node exactly, whichever clients have them."""
    node, other, _ = cluster.nodes
    refusal = f"^ERR .*{SUBSCRIPTIONS} subscriptions.*{SUBSCRIPTIONS_BYTES}"
    wait_for_no_subscriptions(cluster)
    with Listener(node) as first, Listener(node) as second:
        for at in range(1, len(names), batch):
            some = names[at : at + batch]
            first.send(first.encode("SUBSCRIBE", *some))
            pushes = (CONFIRMATION % (len(name), name, n) for n, name in enumerate(some, at))
            first.expect("".join(pushes).encode(), "many subscriptions")
        check_error(second.call("SUBSCRIBE", names[0], "x"), refusal, "one more than fits")
        second.subscribe("SUBSCRIBE", names[0])
        for verb in ("SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"):
            check_error(call(node, verb, "x"), refusal, f"{verb} at a full node")
        check_eq(call(other, "SUBSCRIBE", "x"), [b"subscribe", b"x", 1], "another node")
        wait_for_count(cluster.nodes, names[0], 1)
        check_heard([first], other, names[-1], [], "a full node")
        second.subscribe("UNSUBSCRIBE", names[0]).subscribe("SUBSCRIBE", "x")


def check_match_steps(cluster: Cluster) -> None:
    """The pattern `X*` takes a step for each byte of the channel, and one for its star."""
    node, other, _ = cluster.nodes
    count = 100
    size = MATCH_STEPS // count - PATTERN_STEPS - 1
    patterns = ["?" * n + "*" for n in range(count)]
    wait_for_no_subscriptions(cluster)
    with Listener(node) as listener:
        listener.subscribe("PSUBSCRIBE", *patterns)
        wait_for_reply(cluster.nodes, ("PUBSUB", "NUMPAT"), count)
        for gateway in (node, other):
            reply = call(gateway, "PUBLISH", "c" * (size + 1), "beyond")
            check_error(reply, f"^ERR .*{MATCH_STEPS} steps", "a channel that takes more steps")
            check_eq(call(gateway, "PUBLISH", "c" * size, "fits"), count, "the most steps")
            check_eq(listener.texts(count), ["fits"] * count, "the most steps")

        most = PUBLISH_STEPS // MATCH_STEPS
        for words in (("PUBLISH", "c" * size, "fits"), script(SAY, [], "c" * size, "fits")):
            *fitting, last = pipeline(other, [("MULTI",), *[words] * (most + 1), ("EXEC",)])[-1]
            check_eq([r for r in fitting if isinstance(r, ReplyError)], [], "a long transaction")
            check_error(last, f"^ERR .*{PUBLISH_STEPS} steps", "its last message")
            check_eq(listener.texts(most * count), ["fits"] * most * count, "a long transaction")


def check_a_deaf_subscriber_is_cut_off(cluster: Cluster) -> None:
    node, other, _ = cluster.nodes
    text = "m" * MIB
    # The sockets hold some of the unread bytes, and the node does not count those.
    in_sockets = int(Path("/proc/sys/net/ipv4/tcp_wmem").read_text().split()[-1]) + MIB
    with listening(cluster.nodes, "flood") as listeners, Listener(node) as deaf:
        deaf.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        deaf.subscribe("SUBSCRIBE", "flood")

        def flood(count: int) -> int:
            for _ in range(count):
                check_published([call(other, "PUBLISH", "flood", text)], "PUBLISH")
                for listener in listeners:
                    check_eq(listener.texts(1), [text], listener.what)
            return call(node, "PUBSUB", "NUMSUB", "flood")[1]

        check_eq(flood(SUBSCRIBER_BYTES // MIB - 1), len(listeners) + 1, "below the limit")
        check_eq(flood(in_sockets // MIB + 2), len(listeners), "subscribers beyond the limit")
        check(deaf.bytes_until_closed() < in_sockets, "the node kept the unread messages")


@long("src/messaging/pubsub/")
def test_limits() -> None:
    cluster = started()
    check_names(cluster)
    check_messages(cluster)
    check_messages_of_scripts(cluster)
    check_subscriptions(cluster, [str(n) for n in range(SUBSCRIPTIONS)], SUBSCRIBE_NAMES)
    reply = call(cluster.nodes[0], "SUBSCRIBE", *range(SUBSCRIBE_NAMES + 1))
    check_error(reply, f"^ERR .*{SUBSCRIBE_NAMES} names", "too many names")
    longest = [str(n).ljust(CHANNEL_BYTES) for n in range(SUBSCRIPTIONS_BYTES // CHANNEL_BYTES)]
    check_subscriptions(cluster, longest, 8)
    check_match_steps(cluster)
    check_a_deaf_subscriber_is_cut_off(cluster)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
