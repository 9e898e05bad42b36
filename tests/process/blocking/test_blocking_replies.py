#!/usr/bin/env python3
"""Blocking pops that sleep must wake when they do in redis-server 7.0, and with the same replies.

The cluster has one node, where a waiter has its place as soon as CLIENT LIST shows it. Steps avoid
the differences that docs/build/blocking.md lists: each fills at most one key, reads nothing after it, and
begins only when the leaders have looked at the keys of all waiters.
SEED=n runs that sequence alone, and SEQUENCES=n runs more of them.
"""

import os
import random
import re
import sys
import time
from collections.abc import Callable
from typing import NamedTuple, Optional

import helpers  # noqa: F401
from cluster import group_of
from lib import REDIS, ROOT, Server, check, run, sample_or_all

sys.path.append(str(ROOT / "tests/differential"))

from resp import Connection, encode, show  # noqa: E402

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 30
POLL_SECONDS = 0.001
UNSETTLED_SECONDS = (
    0.004  # more than UNSETTLED_MS in src/messaging/wait/queues.c, however a timer rounds it
)
SEQUENCES = int(os.environ.get("SEQUENCES", sample_or_all(2, 6)))
STEPS = 100
CONNECTIONS = 6
GROUPS = 4
KEYS = ["a", "b", "c", "{a}2"]
DATABASES = [0, 0, 0, 0, 1]
ENDS = {"list": ["LEFT", "RIGHT"], "zset": ["MIN", "MAX"]}
VERBS = {
    "list": ["BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BLMPOP"],
    "zset": ["BZPOPMIN", "BZPOPMAX", "BZMPOP"],
}
SHORT_TIMEOUT = "0.002"
CALL = "return redis.call(unpack(ARGV))"
CONTENT = """local type = redis.call('TYPE', KEYS[1]).ok
    if type == 'list' then return redis.call('LRANGE', KEYS[1], 0, -1) end
    return type == 'zset' and redis.call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES') or type"""

Words = list
Reply = tuple


class IdOf(NamedTuple):
    """Stands for a connection's id, which differs between the servers."""

    number: int


class Pop(NamedTuple):
    words: Words
    database: int
    keys: list[str]
    may_race: bool  # with others that the same push wakes


class Step(NamedTuple):
    actor: int
    commands: list[Words]
    pop: Optional[Pop] = None
    behind: list[Words] = []  # These follow the pop in the same write.
    leaver: Optional[int] = None  # Its connection is closed, by the commands or else by itself.


class Generator:
    """It is told who sleeps in Redis, so that it can avoid races."""

    def __init__(self, seed: int, groups: int, dump: Callable[[Words], bytes]) -> None:
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.groups = groups
        self.dump = dump
        self.elements = 0
        self.asleep: dict[int, Pop] = {}

    def addition(self, kind: str, key: str, count: int) -> Words:
        names = [f"e{self.elements + n}" for n in range(count)]
        self.elements += count
        if kind == "list":
            return [self.pick(["LPUSH", "RPUSH"]), key, *names]
        return ["ZADD", key, *(w for name in names for w in (self.pick([1, 2.5, "-inf"]), name))]

    def pop(self, kind: str, database: int, keys: list[str], timeout: str) -> Pop:
        verb, ends = self.pick(VERBS[kind]), self.random.choices(ENDS[kind], k=2)
        if verb in ("BLMOVE", "BRPOPLPUSH"):
            words = [verb, keys[0], self.pick(KEYS), *(ends if verb == "BLMOVE" else []), timeout]
            return Pop(words, database, keys[:1], True)
        words = [verb, *keys, timeout]
        if verb.endswith("MPOP"):
            count = self.pick([[], ["COUNT", 2], ["COUNT", 100]])
            words = [verb, timeout, len(keys), *keys, ends[0], *count]
        groups = {group_of(key.partition("}")[0].lstrip("{"), self.groups) for key in keys}
        return Pop(words, database, keys, len(groups) > 1)

    def any_kind(self) -> str:
        return self.pick(["list", "list", "zset"])

    def target(self) -> tuple[str, int, str]:
        """Returns a type, a database and a key, which are mostly those of a waiter."""
        if not self.asleep or self.random.random() < 0.15:
            return self.any_kind(), self.pick(DATABASES), self.pick(KEYS)
        pop = self.pick(list(self.asleep.values()))
        kind = "list" if pop.words[0] in VERBS["list"] else "zset"
        return self.pick([kind] * 9 + [self.any_kind()]), pop.database, self.pick(pop.keys)

    def filling(self, kind: str, database: int, key: str, count: int) -> list[Words]:
        """Only the last of these commands touches a key that is waited for."""
        add = self.addition(kind, key, count)
        dataset = [["DEL", "stock"], [add[0], "stock", *add[2:]]]
        # Redis 7.0 wakes nobody when a result is stored over a key of another type.
        cleared = [*dataset, ["DEL", key]]
        ways = [
            [add],
            [add],
            [*dataset, ["RENAME", "stock", key]],
            [*dataset, ["RENAMENX", "stock", key]],
            [*dataset, ["COPY", "stock", key, "REPLACE"]],
            [["SELECT", 2], *dataset, ["COPY", "stock", key, "DB", database]],
            [["SELECT", 2], ["DEL", key], add, ["MOVE", key, database]],
            [["RESTORE", key, 0, self.dump(add), "REPLACE"]],
            [["EVAL", CALL, *self.pick([[0], [1, key]]), *add]],
            [["MULTI"], ["SET", key, "text"], ["DEL", key], add, ["INCR", "count"], ["EXEC"]],
        ]
        if kind == "list":
            ways += [
                [*dataset, ["LMOVE", "stock", key, "LEFT", "RIGHT"]],
                [*cleared, ["SORT", "stock", "ALPHA", "STORE", key]],
            ]
        else:
            ways += [
                [
                    *cleared,
                    [self.pick(["ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE"]), key, 1, "stock"],
                ],
                [*cleared, ["ZRANGESTORE", key, "stock", 0, -1]],
                [self.pick([["ZINCRBY", key, 3, add[-1]], ["GEOADD", key, 13, 52, add[-1]]])],
            ]
        return [["SELECT", database], *self.pick(ways)]

    def fill(self, actor: int) -> Step:
        kind, database, key = self.target()
        rivals = [p for p in self.asleep.values() if p.database == database and key in p.keys]
        is_race = len(rivals) > 1 and any(pop.may_race for pop in rivals)
        return Step(
            actor, self.filling(kind, database, key, 1 if is_race else self.pick([1, 2, 5]))
        )

    def fill_and_wait(self, actor: int) -> Step:
        """The pusher must not overtake those that wait."""
        kind, database, key = self.target()
        commands = [*self.filling(kind, database, key, 1), ["SELECT", database]]
        return Step(actor, commands, self.pop(kind, database, [key], "0"))

    def tease(self, actor: int) -> Step:
        """These leave no element, so they must wake nobody."""
        kind, database, key = self.target()
        add = self.addition(kind, key, 1)
        take = self.pick([["DEL", key], ["SET", key, "text"], ["PEXPIREAT", key, 1]])
        ways = [
            [["MULTI"], add, take, ["EXEC"]],
            [["MULTI"], add, ["BLPOP" if kind == "list" else "BZPOPMIN", key, 0], ["EXEC"]],
            [["MULTI"], add, ["DISCARD"]],
            [["EVAL", "redis.pcall(unpack(ARGV)) return redis.call('DEL', ARGV[2])", 0, *add]],
            [self.pick([["SET", key, "text"], ["SADD", key, "member"], ["LPUSHX", key, "x"]])],
            [["SELECT", 2], ["DEL", key], add],
        ]
        return Step(actor, [["SELECT", database], *self.pick(ways)])

    def clear(self, actor: int) -> Step:
        words = self.pick([["DEL", *KEYS], ["DEL", *KEYS], ["FLUSHDB"], ["FLUSHALL"]])
        return Step(actor, [["SELECT", self.pick(DATABASES)], words])

    def wait(self, actor: int) -> Step:
        """What is behind the pop has a key of its own."""
        database, own = self.pick(DATABASES), f"own{actor}"
        keys = self.random.choices(KEYS, k=self.pick([1, 1, 2, 3]))
        timeout = self.pick(["0", "0", "0", "1000", "1e6", SHORT_TIMEOUT])
        behind = [
            [],
            [],
            [["PING"], ["INCR", own], ["DEL", own]],
            [["RPUSH", own, "x"], ["BLPOP", own, 0]],
            [["MULTI"], ["BLPOP", own, 0], ["EXEC"], ["NOTHING"]],
        ]
        pop = self.pop(self.any_kind(), database, keys, timeout)
        return Step(actor, [["SELECT", database]], pop, self.pick(behind))

    def disturb(self, actor: int) -> Step:
        other = self.pick([*self.asleep] or [n for n in range(CONNECTIONS) if n != actor])
        how = self.pick([[], ["TIMEOUT"], ["error"]])
        return self.pick(
            [
                Step(actor, [["CLIENT", "UNBLOCK", IdOf(other), *how]]),
                Step(
                    actor, [["CLIENT", "UNBLOCK", IdOf(self.random.randrange(CONNECTIONS)), *how]]
                ),
                Step(actor, [["CLIENT", "KILL", "ID", IdOf(other)]], leaver=other),
                Step(actor, [], leaver=other),
            ]
        )

    def step(self) -> Step:
        awake = [n for n in range(CONNECTIONS) if n not in self.asleep]
        makers = {self.fill: 25, self.tease: 8, self.clear: 12, self.disturb: 6}
        if len(awake) > 1:
            makers |= {self.wait: 60, self.fill_and_wait: 6}
        return self.random.choices(list(makers), list(makers.values()))[0](self.pick(awake))


class Side:
    """Each write ends by naming its connection, so CLIENT LIST shows how far that has come."""

    def __init__(self, server: Server) -> None:
        self.port = server.port
        self.observer = Connection(self.port)
        self.observer.call("FLUSHALL")
        self.connections: dict[int, Connection] = {}
        self.ids: dict[int, int] = {}
        self.names: dict[int, str] = {}
        self.owed: dict[int, int] = {}  # the number of replies that are still to be read
        for number in range(CONNECTIONS):
            self.connect(number)

    def connect(self, number: int) -> None:
        connection = self.connections[number] = Connection(self.port)
        connection.call("HELLO", 2 + number % 2, "SETNAME", "new")
        self.ids[number] = connection.call("CLIENT", "ID")[1]
        self.names[number], self.owed[number] = "new", 0

    def word(self, word: object) -> bytes:
        word = self.ids[word.number] if isinstance(word, IdOf) else word
        return word if isinstance(word, bytes) else str(word).encode()

    def listed(self) -> dict[int, dict[str, str]]:
        lines = self.observer.call("CLIENT", "LIST")[1].decode().splitlines()
        return {int(f["id"]): f for f in (dict(re.findall(r"(\S+?)=(\S*)", x)) for x in lines)}

    def states(self) -> dict[int, str]:
        listed, states = self.listed(), {}
        for number, its_id in self.ids.items():
            fields = listed[its_id]
            if fields["name"] != self.names[number] or "b" in fields["flags"]:
                states[number] = " ".join(fields[name] for name in ("flags", "db", "cmd"))
        return states

    def begin(self, step: Step, name: str) -> list[Reply]:
        """Returns the replies that precede the pop."""
        rest = [*([step.pop.words] if step.pop else []), *step.behind, ["CLIENT", "SETNAME", name]]
        connection = self.connections[step.actor]
        connection.send(b"".join(encode([*map(self.word, c)]) for c in step.commands + rest))
        self.names[step.actor], self.owed[step.actor] = name, len(rest)
        replies = [connection.read() for _ in step.commands]
        if step.leaver is not None:
            if step.commands:
                replies.append(self.connections[step.leaver].read())
            self.connections[step.leaver].close()
            check(soon(lambda: self.ids[step.leaver] not in self.listed()), "a client stays listed")
            self.connect(step.leaver)
        return replies

    def collect(self, asleep: dict[int, str]) -> dict[int, list[Reply]]:
        replies = {}
        for number, connection in self.connections.items():
            if number not in asleep:
                replies[number] = [connection.read() for _ in range(self.owed[number])]
                self.owed[number] = 0
        return replies

    def await_first_look(self, pop: Pop) -> None:
        """A leader looks for a new waiter only when no transaction has locked the key. A write that
        changes nothing waits for that, too, and the leader's timer fires before a later command."""
        self.observer.call("SELECT", pop.database)
        for key in dict.fromkeys(pop.keys):
            self.observer.call("PERSIST", key)
        time.sleep(UNSETTLED_SECONDS)
        self.observer.call("PING")

    def contents(self) -> list[Reply]:
        replies = []
        for database in sorted(set(DATABASES)):
            self.observer.call("SELECT", database)
            replies += [self.observer.call("EVAL", CONTENT, 1, key) for key in KEYS]
        return replies

    def dump(self, addition: Words) -> bytes:
        self.observer.call(addition[0], "dumped", *addition[2:])
        payload = self.observer.call("DUMP", "dumped")[1]
        self.observer.call("DEL", "dumped")
        return payload

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()
        check(soon(lambda: len(self.listed()) == 1), "closed clients stay listed")
        self.observer.call("QUIT")
        self.observer.read()
        self.observer.close()


def soon(condition: Callable[[], bool]) -> bool:
    end, pause = time.monotonic() + WAIT_SECONDS, POLL_SECONDS
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(pause)
        pause = min(2 * pause, 100 * POLL_SECONDS)
    return True


def check_same(got: list[Reply], wanted: list[Reply], what: str) -> None:
    if got != wanted:
        texts = [" ".join(map(show, replies)) for replies in (got, wanted)]
        raise AssertionError(f"{what}\n  got    {texts[0]}\n  wanted {texts[1]}")


def play(theirs: Side, ours: Side, step: Step, name: str) -> dict[int, str]:
    """Returns who sleeps afterwards."""

    def is_settled() -> bool:
        states = theirs.states()
        will_time_out = step.pop and SHORT_TIMEOUT in step.pop.words and step.actor in states
        return not will_time_out and all(state.startswith("b ") for state in states.values())

    wanted = theirs.begin(step, name)
    check(soon(is_settled), "Redis does not settle")
    asleep = theirs.states()
    check_same(ours.begin(step, name), wanted, "the first replies")
    got = ours.collect(asleep)
    for number, replies in theirs.collect(asleep).items():
        check_same(got[number], replies, f"connection {number}")
    check(soon(lambda: ours.states() == asleep), f"{ours.states()} sleep, wanted {asleep}")
    if step.pop and step.actor in asleep:
        ours.await_first_look(step.pop)
    return asleep


def first_difference(redis: Server, node: Server, seed: int, groups: int) -> str:
    theirs, ours = Side(redis), Side(node)
    generator = Generator(seed, groups, theirs.dump)
    try:
        for at in range(STEPS):
            step = generator.step()
            where = f"SEED={seed}, step {at}: {step}\n  while {generator.asleep} slept"
            if at % 10 == 0 or step.commands[-1:] == [["FLUSHALL"]]:
                check_same(ours.contents(), theirs.contents(), "the keys before it")
            pops = {**generator.asleep, step.actor: step.pop}
            generator.asleep = {n: pops[n] for n in play(theirs, ours, step, f"step{at}")}
        check_same(ours.contents(), theirs.contents(), "the keys after it")
        return ""
    except (AssertionError, TimeoutError) as error:
        return f"{where}: {error}"
    finally:
        theirs.close()
        ours.close()


def passed_over(node: Server) -> int:
    with node.client(WAIT_SECONDS) as client:
        return int(re.findall(rb"waiters_passed_over:(\d+)", client.call("INFO", "everything"))[0])


def compare(groups: int, first_seed: int) -> None:
    redis = Server(REDIS, redis_options=["--appendonly", "no"]).start()
    options = ["--groups", str(groups), "--request-timeout", str(WAIT_SECONDS * 1000)]
    node = Server(node_options=options).start()
    seeds = range(first_seed, first_seed + SEQUENCES)
    for seed in [int(os.environ["SEED"])] if "SEED" in os.environ else seeds:
        found, before = "not run", -1
        # A node that has stood still for half a second rightly serves in another order.
        while found and before < (before := passed_over(node)):
            found = first_difference(redis, node, seed, groups)
        check(not found, found)


def test_one_group() -> None:
    compare(1, 0)


def test_several_groups() -> None:
    compare(GROUPS, SEQUENCES)


run([test_one_group, test_several_groups], WATCHDOG_SECONDS)
