#!/usr/bin/env python3
"""Random pub/sub commands must give the same replies and pushes as in redis-server 7.0.

The runner of tests/differential wants one reply for each command, so this is a test of its own.
All connections go to one of three nodes, because counts from the others may be late.
SEED=n runs that sequence alone, and SEQUENCES=n runs more of them.
"""

import os
import random
import re
import sys
from contextlib import ExitStack
from itertools import groupby

import helpers  # noqa: F401
from cluster import Cluster
from lib import REDIS, ROOT, Server, check, run, sample_or_all, wait_until

sys.path.append(str(ROOT / "tests/differential"))

from resp import CLOSED, Connection, encode, show  # noqa: E402

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
SEQUENCES = int(os.environ.get("SEQUENCES", sample_or_all(5, 30)))
STEPS = 100
CONNECTIONS = 4
FENCE = b"end of the step"
CHANNELS = ["a", "b", "ab", "news.1", "", "a*", "\0\r\n\xff"]
PATTERNS = ["*", "a*", "?", "[ab]", "[^a]*", "news.*", "a\\*", "", "a", "["]
SUBSCRIBES = {"SUBSCRIBE": CHANNELS, "PSUBSCRIBE": PATTERNS, "SSUBSCRIBE": CHANNELS}
UNSUBSCRIBES = {"UNSUBSCRIBE": CHANNELS, "PUNSUBSCRIBE": PATTERNS, "SUNSUBSCRIBE": CHANNELS}
MISTAKES = """SUBSCRIBE; PSUBSCRIBE; SSUBSCRIBE; PUBLISH; PUBLISH a; PUBLISH a b c; SPUBLISH a;
    SPUBLISH a b c; PUBSUB; PUBSUB nothing; PUBSUB NUMPAT a; PUBSUB CHANNELS a b; PUBSUB HELP a;
    pubsub shardchannels a b; PING a b; RESET a; GET; NOTHING a; CLIENT REPLY; HELLO 4"""
OTHERS = """PING; PING a; GET key; SET key 1; ECHO a; CLIENT GETNAME; EXEC; DISCARD; SELECT 0;
    UNWATCH; PUBSUB HELP"""
SCRIPTS = [
    "return redis.call(unpack(ARGV))",
    "return {redis.pcall(unpack(ARGV)), redis.call('INCR', KEYS[1])}",
    "redis.call(unpack(ARGV)) return redis.error_reply('LATE failure')",
    "redis.setresp(3) return redis.call(unpack(ARGV))",
]
LISTED_FIELDS = rb" ((?:name|flags|sub|psub|ssub|multi|resp)=\S*)"

Words = list[str]
Step = list[Words]
Reply = tuple


class Generator:
    """Each step leaves its connection outside MULTI and with replies on, so PING can end it."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.messages = 0

    def one_of(self, commands: str) -> Words:
        return self.random.choice(commands.split(";")).split()

    def change(self, verbs: dict[str, Words], least: int) -> Words:
        verb = self.random.choice(list(verbs))
        return [verb, *self.random.choices(verbs[verb], k=self.random.randint(least, 3))]

    def publish(self) -> Words:
        self.messages += 1
        verb = self.random.choice(["PUBLISH", "publish", "SPUBLISH"])
        return [verb, self.random.choice(CHANNELS), f"message {self.messages}"]

    def question(self) -> Words:
        shard = self.random.choice(["", "SHARD"])
        return self.random.choice(
            [
                ["PUBSUB", "NUMPAT"],
                ["PUBSUB", shard + "NUMSUB", *self.change(SUBSCRIBES, 0)[1:]],
                ["PUBSUB", shard + "CHANNELS"],
                ["PUBSUB", shard + "CHANNELS", self.random.choice(PATTERNS)],
            ]
        )

    def script(self) -> Words:
        inner = self.random.choice([self.publish()] * 4 + [["SUBSCRIBE", "a"], ["PUBLISH", "a"]])
        return ["EVAL", self.random.choice(SCRIPTS), "1", "counter", *inner]

    def command(self) -> Words:
        makers = {
            lambda: self.change(SUBSCRIBES, 1): 5,
            lambda: self.change(UNSUBSCRIBES, 0): 4,
            self.publish: 8,
            self.question: 4,
            self.script: 2,
            lambda: self.one_of(MISTAKES): 2,
            lambda: self.one_of(OTHERS): 2,
            lambda: self.one_of("HELLO 2; HELLO 3; HELLO 3; RESET"): 3,
        }
        return self.random.choices(list(makers), list(makers.values()))[0]()

    def commands(self) -> Step:
        return [self.command() for _ in range(self.random.randint(1, 4))]

    def transaction(self) -> Step:
        """It has no (un)subscribe, which only Redis allows there."""
        makers = [self.publish] * 3 + [self.script, self.question, lambda: ["INCR", "counter"]]
        body = [self.random.choice(makers)() for _ in range(self.random.randint(1, 4))]
        return [["MULTI"], *body, self.one_of("EXEC; EXEC; EXEC; EXEC; DISCARD; RESET")]

    def silence(self) -> Step:
        """A RESP2 subscriber may not turn its replies on, so it has to leave first."""
        leave = self.random.choice([[["RESET"]], [[verb] for verb in UNSUBSCRIBES]])
        return [["CLIENT", "REPLY", "OFF"], *self.commands(), *leave, ["CLIENT", "REPLY", "ON"]]

    def step(self) -> Step:
        makers = {
            lambda: [self.command()]: 50,
            self.commands: 20,
            self.transaction: 10,
            self.silence: 3,
            lambda: [["CLIENT", "REPLY", "SKIP"], *self.commands()]: 4,
            lambda: [self.one_of("CLIENT LIST TYPE pubsub; CLIENT LIST TYPE normal")]: 4,
            lambda: [self.one_of("CLIENT KILL TYPE pubsub; QUIT")]: 1,
        }
        return self.random.choices(list(makers), list(makers.values()))[0]()


# ---- what may differ


def word(reply: Reply, at: int) -> object:
    kind, value = reply
    return value[at][1] if kind in "*>%" and value and len(value) > at else None


def plain(reply: Reply, step: Step) -> Reply:
    """Takes out what names the server or a connection, and the order of listed channels."""
    kind, value = reply
    if word(reply, 0) == b"server":
        return kind, value[4:6]
    if str(word(reply, 0)).startswith("b'PUBSUB <subcommand>"):
        return kind, []
    if kind in "$=" and value and b" addr=" in value:
        lines = sorted(b" ".join(re.findall(LISTED_FIELDS, line)) for line in value.splitlines())
        return "*", [(kind, line) for line in lines]
    if kind != "*" or not value:
        return reply
    is_listing = all(k == "$" and v.decode("latin-1") in CHANNELS for k, v in value if k != "_")
    if is_listing and any(w.endswith("CHANNELS") for words in step for w in words):
        return kind, sorted(value)
    return kind, [plain(element, step) for element in value]


def unordered_run(reply: Reply, step: Step) -> object:
    """Neighbours for which this is the same, and not None, may come in any order."""
    head = word(reply, 0)
    if head == b"pmessage":
        return reply[1][2:]
    return head if isinstance(head, bytes) and [head.decode("latin-1").upper()] in step else None


def messages_first(replies: list[Reply]) -> list[Reply]:
    """Here a RESP3 message may overtake the replies of a pipeline, but never a confirmation."""
    result = []
    for _, group in groupby(replies, lambda reply: reply[0] == ">" and not is_message(reply)):
        result += sorted(group, key=lambda reply: not is_message(reply))
    return result


def is_message(reply: Reply) -> bool:
    return reply[0] == ">" and word(reply, 0) in (b"message", b"pmessage", b"smessage")


def comparable(replies: list[Reply], step: Step) -> list[Reply]:
    """The names of a run are sorted, but its counts stay where they are."""
    result = []
    replies = messages_first(replies) if len(step) > 1 else replies
    for key, group in groupby(replies, lambda reply: unordered_run(reply, step)):
        run_of = list(group)
        if key is None:
            result += [plain(reply, step) for reply in run_of]
            continue
        names = sorted((value[1] for _, value in run_of), key=repr)
        result += [(kind, [v[0], name, *v[2:]]) for (kind, v), name in zip(run_of, names)]
    return result


# ---- running


class RedisConnection(Connection):
    """Redis 7.0 puts a client's own messages inside the array of EXEC, and does not count them."""

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.ready: list[Reply] = []
        self.depth = 0

    def _reply(self) -> Reply:
        self.depth += 1
        try:
            while is_message(reply := super()._reply()) and self.depth > 1:
                self.ready.append(reply)
            return reply
        finally:
            self.depth -= 1

    def read(self) -> Reply:
        if not self.ready:
            self.ready.append(super().read())
        return self.ready.pop(0)


class Side:
    def __init__(self, server: Server, kind: type[Connection]) -> None:
        self.connections = [kind(server.port) for _ in range(CONNECTIONS)]
        self.connections[0].call("FLUSHALL")
        for connection in self.connections:
            connection.call("PING")

    def exchange(self, number: int, step: Step) -> list[Reply]:
        """Returns all that arrives up to the reply of a PING behind the step."""
        connection = self.connections[number]
        commands = [[w.encode("latin-1") for w in words] for words in step]
        connection.send(b"".join(map(encode, [*commands, [b"PING", FENCE]])))
        replies = [connection.read()]
        while replies[-1] != CLOSED and FENCE not in (replies[-1][1], word(replies[-1], 1)):
            replies.append(connection.read())
        if replies[-1] == CLOSED:
            connection.close()
            connection.open()
            connection.call("PING")
        return replies

    def play(self, actor: int, step: Step) -> dict[int, list[Reply]]:
        seen = {actor: self.exchange(actor, step)}
        seen |= {n: self.exchange(n, []) for n in range(CONNECTIONS) if n != actor}
        return {number: comparable(replies, step) for number, replies in seen.items()}

    def close(self) -> None:
        for connection in self.connections:
            connection.call("QUIT")
            connection.read()
            connection.close()


def is_deserted(server: Server) -> bool:
    questions = [("PUBSUB", what) for what in ("CHANNELS", "SHARDCHANNELS", "NUMPAT")]
    with server.client(WAIT_SECONDS) as client:
        is_alone = client.call("CLIENT", "LIST").count(b"\n") == 1
        return is_alone and not any(client.pipeline(questions))


def first_difference(redis: Server, node: Server, name: str, steps: list[tuple[int, Step]]) -> str:
    for server in (redis, node):
        wait_until(lambda: is_deserted(server), WAIT_SECONDS, "the last sequence has left")
    theirs, ours = Side(redis, RedisConnection), Side(node, Connection)
    try:
        for at, (actor, step) in enumerate(steps):
            wanted, got = theirs.play(actor, step), ours.play(actor, step)
            for number in wanted:
                if got[number] != wanted[number]:
                    return (
                        f"\n{name}, step {at}: connection {actor} sent {step}"
                        f"\n  {number} got    {' '.join(map(show, got[number]))}"
                        f"\n  {number} wanted {' '.join(map(show, wanted[number]))}"
                    )
        return ""
    finally:
        theirs.close()
        ours.close()


def started() -> tuple[Server, Cluster]:
    """A link that comes up after the first message would drop subscribers, so all are awaited."""
    cluster = Cluster(groups=2, more=["--request-timeout", str(WAIT_SECONDS * 1000)]).start()
    with ExitStack() as stack:
        for node in cluster.nodes:
            stack.enter_context(node.client()).call("SUBSCRIBE", "linked")
        for client in [stack.enter_context(node.client()) for node in cluster.nodes]:
            words, wanted = ("PUBSUB", "NUMSUB", "linked"), [b"linked", len(cluster.nodes)]
            wait_until(lambda: client.call(*words) == wanted, WAIT_SECONDS, "all links")
    return Server(REDIS, redis_options=["--appendonly", "no"]).start(), cluster


def test_random_sequences() -> None:
    redis, cluster = started()
    found = ""
    for seed in [int(os.environ["SEED"])] if "SEED" in os.environ else range(SEQUENCES):
        generator = Generator(seed)
        steps = [(generator.random.randrange(CONNECTIONS), generator.step()) for _ in range(STEPS)]
        found += first_difference(redis, cluster.nodes[0], f"SEED={seed}", steps)
    check(not found, found)


def test_a_subscriber_changes_only_after_its_earlier_commands() -> None:
    """The script is still under way when the node reads the command behind it."""
    redis, cluster = started()
    subscribe = [["HELLO", "3"], ["SUBSCRIBE", "a"]]
    publish = ["EVAL", SCRIPTS[1], "1", "counter", "PUBLISH", "a", "message"]
    found = ""
    for change in (["UNSUBSCRIBE"], ["HELLO", "2"], ["RESET"], ["QUIT"]):
        steps = [(0, subscribe), (0, [publish, change])]
        found += first_difference(redis, cluster.nodes[0], change[0], steps)
    check(not found, found)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
