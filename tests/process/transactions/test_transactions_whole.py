#!/usr/bin/env python3
"""Whole databases inside MULTI: FLUSHDB, FLUSHALL, DBSIZE, KEYS, SCAN, RANDOMKEY, on three nodes
with one group and with 16. What is Redis' own is also true of the original, see test_transactions.py.
"""

import threading
import time

import helpers  # noqa: F401
from cluster import Cluster, as_dict, shared_cluster
from lib import (
    BINARY,
    ReplyError,
    Server,
    check,
    check_eq,
    is_redis,
    run,
    sample_or_all,
    wait_until,
)
from load import info

IS_REDIS = is_redis(BINARY)
GROUPS = (1, 16)
LIMIT = 10000  # LIMIT_MULTI_WALK_KEYS
LEVEL = 12  # LEVEL_SPLITS
STORM_SECONDS = sample_or_all(0.5, 1.5)
LOOKS_MIN = 20
PAIRS = 40


class World:
    """Three nodes, or one redis-server."""

    def __init__(self, groups, is_shared=True):
        if IS_REDIS:
            self.nodes = [Server().start()] * 3
            return
        self.cluster = shared_cluster(groups) if is_shared else Cluster(groups=groups).start()
        self.nodes = self.cluster.nodes
        for node in self.nodes:
            wait_until(lambda: self.has_level(node), 20, f"the level of {node.number}")

    @staticmethod
    def has_level(node):
        with node.client() as client:
            return as_dict(client.call("DOUGONG", "STATUS"))["level"] >= LEVEL


# Of KEYS, SCAN and what they answer only the order is free: it is sorted.
TRANSCRIPTS = """
FLUSHALL | MULTI | SET a 1 | DBSIZE | FLUSHDB | SET b 1 | KEYS * | EXEC -> [OK 1 OK OK [b]]
FLUSHALL | MULTI | FLUSHDB | SET a 1 | SET b 2 | EXEC -> [OK OK OK] | DBSIZE -> 2
FLUSHALL | MULTI | MSET a 1 b 2 c 3 d 4 | KEYS * | KEYS [ab] | SCAN 0 COUNT 100 | EXEC -> [OK [a b c d] [a b] [0 [a b c d]]]
FLUSHALL | MSET a 1 b 2 c 3 | MULTI | DEL b | SCAN 0 MATCH [bc] COUNT 100 | RANDOMKEY | DEL a c | RANDOMKEY | DBSIZE | EXEC -> [1 [0 [c]] ? 2 nil 0]
FLUSHALL | SET a 0 | MULTI | SELECT 2 | SET a 2 | DBSIZE | FLUSHDB | SELECT 0 | DBSIZE | KEYS * | EXEC -> [OK OK 1 OK OK 1 [a]] | SELECT 2 -> OK | DBSIZE -> 0 | SELECT 0 -> OK
FLUSHALL | SET a 0 | SELECT 3 | SET b 1 | MULTI | FLUSHALL ASYNC | SET c 1 | KEYS * | SELECT 0 | DBSIZE | EXEC -> [OK OK [c] OK 0] | SELECT 3 -> OK | KEYS * -> [c] | SELECT 0 -> OK
FLUSHALL | MULTI | DBSIZE | KEYS * | RANDOMKEY | SCAN 0 | EXEC -> [0 [] nil [0 []]]
FLUSHALL | SET a 1 | MULTI | DBSIZE | GET a | EXEC -> [1 1]
FLUSHALL | SET a 1 | MULTI | SCAN x | SCAN 0 COUNT 0 | SCAN 0 MATCH | FLUSHDB NOW | GET a | EXEC -> [ERR invalid cursor ERR syntax error ERR syntax error ERR syntax error 1]
FLUSHALL | SET w 1 | WATCH w | OTHER FLUSHDB | MULTI | PING | EXEC -> nil
FLUSHALL | SET w 1 | WATCH w | OTHER MULTI;FLUSHALL;EXEC | MULTI | PING | EXEC -> nil
FLUSHALL | WATCH w | OTHER MULTI;SET w 1;FLUSHDB;EXEC | MULTI | PING | EXEC -> nil
FLUSHALL | SET a 1 | WATCH w | OTHER MULTI;FLUSHDB;SET b 1;EXEC | MULTI | SET c 1 | DBSIZE | EXEC -> ? | SET a 1 -> OK
FLUSHALL | SET w 1 | WATCH w | MULTI | FLUSHDB | SET w 2 | GET w | DBSIZE | EXEC -> [OK OK 2 1]
FLUSHALL | SET a 1 PX 30 | SLEEP | MULTI | KEYS * | SET b 1 | KEYS * | RANDOMKEY | EXEC -> [[] OK [b] b]
FLUSHALL | MULTI | SET a 1 PX 1000000 | SETRANGE b 100 x | KEYS * | FLUSHDB | SETRANGE c 100 x | KEYS * | DBSIZE | EXEC -> [OK 101 [a b] OK 101 [c] 1]
FLUSHALL | MULTI | MSET a 1 b 2 | FLUSHDB | GET a | EXISTS a b | EXEC -> [OK OK nil 0] | MGET a b -> [nil nil]
"""


def shown(value):
    if isinstance(value, list):
        parts = [shown(v) for v in value]
        is_keys = all(isinstance(v, bytes) for v in value) and value != [b"0"]
        return "[" + " ".join(sorted(parts) if is_keys else parts) + "]"
    if value is None:
        return "nil"
    return value.decode() if isinstance(value, bytes) else str(value)


def play(world, client, said):
    words = said.split()
    if words[0] == "SLEEP":
        time.sleep(0.1)
        return None
    if words[0] == "OTHER":
        with world.nodes[1].client() as other:
            replies = other.pipeline([w.split() for w in said[len("OTHER ") :].split(";")])
        return replies[-1]
    return client.call(*words)


def test_transcripts():
    for groups in GROUPS:
        world = World(groups)
        for number, line in enumerate(TRANSCRIPTS.strip().splitlines()):
            with world.nodes[number % 3].client() as client:
                for step in line.split(" | "):
                    said, arrow, wanted = step.partition(" -> ")
                    got = shown(play(world, client, said))
                    if "?" in wanted:  # not the same each time
                        head, tail = wanted.split("?")
                        check(got.startswith(head) and got.endswith(tail), f"{got} in: {line}")
                    elif arrow:
                        check_eq(got, wanted, f"{groups} groups, {said} in: {line}")


def fill(client, count):
    client.call("FLUSHALL")
    for start in range(0, count, 500):
        pairs = [w for i in range(start, min(start + 500, count)) for w in (f"k:{i}", i)]
        check_eq(client.call("MSET", *pairs), "OK", "MSET")


def transact(client, *commands):
    return client.pipeline([["MULTI"], *[c.split() for c in commands], ["EXEC"]])[-1]


def is_too_many(reply):
    return isinstance(reply, ReplyError) and f"no more than {LIMIT} keys" in reply


def test_limit():
    """Up to the limit, in all groups together; one beyond it is an error, and the rest goes on."""
    if IS_REDIS:
        return
    for groups in GROUPS:
        world = World(groups)
        with world.nodes[0].client() as client:
            fill(client, LIMIT)
            replies = transact(client, "SET k:0 x", "KEYS *", "DBSIZE")
            check_eq([len(replies[1]), replies[2]], [LIMIT, LIMIT], "at the limit")
            replies = transact(client, "KEYS k:1", "KEYS k:1")
            check_eq(replies[0], [b"k:1"], "the first")
            check(is_too_many(replies[1]), f"both together: {shown(replies[1])[:200]}")
            client.call("SET", "one", "more")
            replies = transact(
                client, "KEYS k:1", "SCAN 0", "RANDOMKEY", "DBSIZE", "SET a 1", "FLUSHDB", "KEYS *"
            )
            for reply in replies[:3]:
                check(is_too_many(reply), f"beyond the limit: {shown(reply)[:200]}")
            check_eq(replies[3:6], [LIMIT + 1, "OK", "OK"], "the others")
            check(is_too_many(replies[6]), "what was looked at before counts")


def test_refused_alike():
    """What several groups cannot do is refused with one, too."""
    if IS_REDIS:
        return
    for groups in GROUPS:
        world = World(groups)
        with world.nodes[0].client() as client:
            client.call("SET", "a", 1)
            reply = transact(client, "FLUSHDB", "MSETNX a 1 b 2")
            check("'msetnx' of keys in several slots" in str(reply), f"{reply}")
            check_eq(client.call("GET", "a"), b"1", "nothing was done")
            check_eq(transact(client, "FLUSHDB", "MSETNX {x}a 1 {x}b 2"), ["OK", 1], "one slot")
            replies = client.pipeline([["MULTI", "STRICT"], ["FLUSHDB"], ["KEYS", "*"], ["EXEC"]])
            check("cannot be in a strict transaction" in str(replies[3]), f"{replies}")
            replies = client.pipeline([["MULTI", "STRICT"], ["DBSIZE"], ["FLUSHDB"], ["EXEC"]])
            check_eq(replies[3], [2, "OK"], "strict")


def test_a_flush_is_one_transaction():
    if IS_REDIS:
        return
    node = World(16).nodes[0]
    with node.client() as client:
        before = info(node)["transactions_committed"]
        replies = client.pipeline([["FLUSHALL"], ["FLUSHDB", "ASYNC"], ["FLUSHDB", "x"]])
        check_eq(replies, ["OK", "OK", "ERR syntax error"], "flushes")
        check_eq(info(node)["transactions_committed"] - before, 3, "transactions")
        reload = [["MULTI"], ["FLUSHDB"], ["SET", "a", bytes(6 << 20)], ["DEL", "a"], ["EXEC"]]
        check_eq(client.pipeline(reload)[-1], ["OK", "OK", 1], "a value counts once, not 16 times")


class Storm:
    """Pairs of keys come and go together, by whatever means: nobody ever sees a half."""

    def __init__(self, world):
        self.world = world
        self.errors = []
        self.seen = 0
        self.is_over = False
        self.threads = [
            threading.Thread(target=self.run, args=(step, i), daemon=True)
            for i, step in enumerate([self.write, self.write, self.flush, self.look, self.look])
        ]

    def run(self, step, number):
        nodes = self.world.nodes[1:]
        try:
            with nodes[number % len(nodes)].client() as client:
                while not self.is_over:
                    step(client)
        except (OSError, EOFError) as error:
            self.errors.append(f"connection: {error!r}")

    def go_on(self):
        """Lets it blow for a while, and on a busy machine until it has been looked at enough."""
        wanted = self.seen + LOOKS_MIN
        time.sleep(STORM_SECONDS)
        wait_until(lambda: self.errors or self.seen >= wanted, 60, "transactions look at the keys")

    def check(self, reply):
        """Of the transaction, or None: it came to nothing, and said so."""
        if isinstance(reply, ReplyError):
            if not reply.startswith(("TRYAGAIN", "CLUSTERDOWN", "UNKNOWNRESULT")):
                self.errors.append(str(reply))
            return None
        return reply

    def write(self, client):
        i = int(time.monotonic() * 1000) % PAIRS
        self.check(transact(client, f"SET left:{i} 1", f"SET right:{i} 1"))

    def flush(self, client):
        reply = self.check(transact(client, "FLUSHDB", "SET left:x 1", "SET right:x 1", "DBSIZE"))
        if reply is not None and reply != ["OK", "OK", "OK", 2]:
            self.errors.append(f"FLUSHDB and two keys: {reply}")
        self.check(client.call("FLUSHALL"))
        time.sleep(0.02)

    def look(self, client):
        reply = self.check(transact(client, "KEYS *", "DBSIZE"))
        if reply is None:
            return
        keys = {k.decode() for k in reply[0]}
        sides = [{k.split(":")[1] for k in keys if k.startswith(s)} for s in ("left", "right")]
        if len(keys) != reply[1] or sides[0] != sides[1]:
            self.errors.append(f"a half: {sorted(keys)} of {reply[1]}")
        self.seen += 1


def test_nobody_sees_a_half():
    """Also while the node that leads most is killed."""
    if IS_REDIS:
        return
    for groups in GROUPS:
        world = World(groups, is_shared=False)
        with world.nodes[0].client() as client:
            client.call("FLUSHALL")
        storm = Storm(world)
        for thread in storm.threads:
            thread.start()
        storm.go_on()
        world.nodes[0].kill()
        storm.go_on()
        storm.is_over = True
        for thread in storm.threads:
            thread.join()
        check_eq(storm.errors[:3], [], f"{groups} groups")
        world.cluster.kill_all()


if __name__ == "__main__":
    run(
        [
            test_transcripts,
            test_limit,
            test_refused_alike,
            test_a_flush_is_one_transaction,
            test_nobody_sees_a_half,
        ],
        seconds=240,
    )
