#!/usr/bin/env python3
"""Keyspace notifications and CLIENT TRACKING, beside redis-server 7.0 where it has an answer.

With four nodes, each lacks a replica of some groups. Nothing here waits for a time: a later change
in the same group shows that all earlier ones have arrived.
SEED=n runs that sequence of commands alone, and SEQUENCES=n runs more of them.
"""

import os
import random
import re
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import Cluster, Node, as_dict
from lib import REDIS, ROOT, Server, check, check_eq, run, sample_or_all, wait_until

sys.path.append(str(ROOT / "tests/differential"))

from resp import CLOSED, Connection, encode, show  # noqa: E402

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
GROUPS = 4
SEQUENCES = int(os.environ.get("SEQUENCES", sample_or_all(1, 3)))
STEPS = 120
ROUNDS = 40
# So much is written that a node which was away needs a snapshot.
BEHIND_WRITES = 250
BEHIND_BYTES = 60_000
# These are the numbers of src/base/limits.h.
TRACKED_READ_KEYS = 8192
TRACKED_READ_BYTES = 4 << 20
KEY_BYTES = 64 << 10
PREFIX_BYTES = 1024
CLIENT_PREFIXES = 256
SUBSCRIBER_BYTES = 32 << 20

OK = ("+", b"OK")
EVERYTHING = None  # stands for the keys in an invalidation of all
# A capital letter stands for a key that mostly has that type, K for any key, U for an unused one,
# and N for a new number.
COMMANDS = """SET S N; SET S N EX 999; SET S N KEEPTTL; SET S N NX; SET S N XX GET; SETNX S N;
    SETEX S 999 N; PSETEX S 999999 N; GETSET S N; MSET S N S N S N; MSETNX S N S N; GETDEL S;
    INCR S; DECR S; INCRBY S 2; DECRBY S 2; INCRBYFLOAT S 1; APPEND S 1; SETRANGE S 0 N;
    SETBIT S 6 1; BITFIELD S INCRBY u4 4 1; BITOP OR K S S; GETEX S EX 999; GETEX S PERSIST;
    GETEX S EXAT 1; GET S; PFADD P N; PFMERGE U P P; DEL K; DEL K K K; UNLINK K; EXPIRE K 999;
    PEXPIRE K -1; PERSIST K; EXPIREAT K 4000000000 NX; PEXPIREAT K 1; RENAME K K; RENAMENX K K;
    COPY K K; COPY K K REPLACE; COPY K K DB 1 REPLACE; MOVE K 1; RESTORE K 0 PAYLOAD REPLACE;
    RESTORE K 1 PAYLOAD ABSTTL REPLACE; LPUSH L 1 2; RPUSH L 1; LPUSHX L 1; RPUSHX L 2; LPOP L;
    RPOP L 2; LPOP L 0; LMPOP 2 L L LEFT; LMPOP 2 L L RIGHT COUNT 9; LMOVE L L LEFT RIGHT;
    LMOVE L L RIGHT LEFT; RPOPLPUSH L L; LSET L 0 N; LINSERT L BEFORE 1 2; LREM L 0 1; LTRIM L 1 -1;
    SORT L STORE L; SORT L BY w* STORE K; HSET H a N; HMSET H b N; HSETNX H a 1; HINCRBY H a 1;
    HINCRBYFLOAT H b 1; HDEL H a; HDEL H a b; SADD T 1; SADD T 1 2; SREM T 1; SPOP T 9; SMOVE T T 1;
    SINTERSTORE T T T; SUNIONSTORE K T T; SDIFFSTORE T T T; ZADD Z 1 a; ZADD Z 1 incr 2 b;
    ZADD Z XX CH INCR 1 a; ZINCRBY Z 1 b; ZREM Z a; ZPOPMIN Z; ZPOPMAX Z 2; ZMPOP 2 Z Z MIN;
    ZMPOP 2 Z Z MAX COUNT 9; ZREMRANGEBYRANK Z 0 0; ZREMRANGEBYSCORE Z 0 1; ZREMRANGEBYLEX Z - +;
    ZINTERSTORE Z 2 Z Z; ZUNIONSTORE K 2 Z Z; ZDIFFSTORE Z 2 Z Z; ZRANGESTORE Z Z 0 0;
    GEOADD Z 0 0 g; GEORADIUS Z 0 0 1 km STORE Z; GEOSEARCHSTORE Z Z FROMLONLAT 0 0 BYRADIUS 1 km;
    GEORADIUSBYMEMBER Z g 1 km STOREDIST Z; BLPOP L L 0.002; BLMOVE L L RIGHT RIGHT 0.002;
    BLMPOP 0.002 2 L L RIGHT; BZPOPMAX Z 0.002"""
STREAM_COMMANDS = """XADD X N f v; XADD X 1 f v; XADD X MAXLEN 1 N f v; XTRIM X MAXLEN 0; XDEL X 1;
    XSETID X N; XGROUP CREATE X g 0 MKSTREAM; XGROUP CREATE X g $; XGROUP SETID X g 0; DEL X;
    XGROUP DESTROY X g; XGROUP CREATECONSUMER X g c; XGROUP DELCONSUMER X g c; XACK X g 1;
    XREADGROUP GROUP g c STREAMS X X 0 0"""
SCRIPT = """local at = 1
    while at <= #ARGV do
        redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
        at = at + ARGV[at] + 1
    end"""
DIALOGUE = """CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT CACHING YES; CLIENT TRACKING;
    CLIENT TRACKING x; CLIENT TRACKING ON x; CLIENT TRACKING ON PREFIX; CLIENT TRACKING ON PREFIX a;
    CLIENT TRACKING OFF; CLIENT TRACKING ON REDIRECT x; CLIENT TRACKING ON REDIRECT 99999;
    CLIENT TRACKING ON BCAST OPTIN; CLIENT TRACKING ON OPTIN OPTOUT; CLIENT TRACKING ON NOLOOP;
    CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT CACHING YES; CLIENT CACHING NO; CLIENT CACHING x;
    CLIENT TRACKING ON BCAST; CLIENT INFO; CLIENT TRACKING ON OPTIN; CLIENT TRACKING ON OPTOUT;
    CLIENT CACHING yes; CLIENT GETREDIR; CLIENT TRACKINGINFO; PING; CLIENT TRACKINGINFO; RESET;
    CLIENT TRACKINGINFO; HELLO 3; CLIENT TRACKING ON OPTOUT; CLIENT CACHING NO; CLIENT TRACKINGINFO;
    CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST PREFIX ab PREFIX a;
    CLIENT TRACKING ON BCAST PREFIX b PREFIX ab; CLIENT TRACKING ON BCAST PREFIX bc;
    CLIENT TRACKING ON BCAST PREFIX aa; CLIENT TRACKING ON; CLIENT TRACKINGINFO;
    CLIENT TRACKING ON BCAST; CLIENT TRACKINGINFO; CLIENT INFO; RESET"""
SETTINGS = ["", "KEA", "AKEn", "Kg$lshzxetd", "Elg", "nKx", "gn", "KK", "Ka", "K E"]

Words = list[object]
Reply = tuple


def pipeline(connection: Connection, commands: list[Words]) -> list[Reply]:
    send(connection, commands)
    return [connection.read() for _ in commands]


def send(connection: Connection, commands: list[Words]) -> None:
    raw = [[w if isinstance(w, bytes) else str(w).encode() for w in words] for words in commands]
    connection.send(b"".join(map(encode, raw)))


def started() -> Cluster:
    cluster = Cluster(4, GROUPS, ["--request-timeout", str(WAIT_SECONDS * 1000)]).start()
    for node in cluster.nodes:
        wait_until(lambda: is_linked(cluster, node), WAIT_SECONDS, f"the links of {node.number}")
    return cluster


def is_linked(cluster: Cluster, node: Node) -> bool:
    with node.client() as client:
        return as_dict(client.call("DOUGONG", "STATUS"))["healthy"] == 1


def keys_of(cluster: Cluster, name: str) -> list[bytes]:
    return [f"{{{tag}}}{name}".encode() for tag in cluster.keys.values()]


def wait_for_setting(cluster: Cluster, flags: bytes) -> None:
    for node in cluster.nodes:
        with node.client() as client:
            words = ("CONFIG", "GET", "notify-keyspace-events")
            wait_until(lambda: client.call(*words)[1] == flags, WAIT_SECONDS, "the setting")


# ---- keyspace notifications


class Generator:
    def __init__(self, seed: int, payload: bytes) -> None:
        self.random = random.Random(seed)
        self.payload = payload
        self.number = 10
        self.commands = (STREAM_COMMANDS if seed % 10 == 2 else COMMANDS).split(";")

    def word(self, word: str) -> object:
        self.number += 1
        if len(word) == 1 and word in "KSPLHTZX":
            kind = self.random.choice("SLHTZ") if word == "K" else word
            return f"key:{kind}{self.random.randrange(3)}"
        return {"N": self.number, "U": f"key:{self.number}", "PAYLOAD": self.payload}.get(
            word, word
        )

    def command(self) -> Words:
        return [self.word(word) for word in self.random.choice(self.commands).split()]

    def step(self) -> list[Words]:
        body = [self.command() for _ in range(self.random.randint(1, 4))]
        way = self.random.randrange(4)
        if way == 0:
            return [["MULTI"], *body, [self.random.choice(["EXEC", "EXEC", "EXEC", "DISCARD"])]]
        if way == 1:
            # Redis 7.0 lets scripts call only some of the blocking pops.
            body = [words for words in body if not str(words[0]).startswith(("BL", "BZ"))]
            keys = [w for words in body for w in words if str(w).startswith("key:")][:1]
            flat = [w for words in body for w in [len(words), *words]]
            return [["EVAL", SCRIPT, len(keys), *keys, *flat]]
        return body


def subscriber(server: Server) -> Connection:
    connection = Connection(server.port)
    check_eq(connection.call("PSUBSCRIBE", "__key*__:*")[0], "*", "PSUBSCRIBE")
    return connection


def events_by_key(connection: Connection, fences: list[bytes]) -> dict[str, list[str]]:
    """Reads until each fence has been set. Only the events of one key have an order."""
    events = defaultdict(list)
    left = set(fences)
    while left:
        reply = connection.read()
        check(reply != CLOSED, "the subscriber was disconnected")
        channel, text = reply[1][2][1], reply[1][3][1]
        place, subject = channel.split(b":", 1)
        key, event = (subject, text) if b"space" in place else (text, subject)
        if key not in fences:
            events[(place + b" " + key).decode()].append(event.decode())
        elif event == b"set" and b"event" in place:
            left.remove(key)
    return events


def compare_events(cluster: Cluster, redis: Server, seed: int) -> None:
    theirs, ours = Connection(redis.port), [Connection(node.port) for node in cluster.nodes]
    payload = pipeline(theirs, [["SET", "dumped", 1], ["DUMP", "dumped"]])[1][1]
    generator = Generator(seed, payload)
    listeners = [subscriber(server) for server in [redis, *cluster.nodes]]
    fences = keys_of(cluster, f"fence{seed}")
    steps = [generator.step() for _ in range(STEPS)]
    for step in [*steps, [["FLUSHALL"], *(["SET", fence, 1] for fence in fences)]]:
        pipeline(theirs, step)
        pipeline(generator.random.choice(ours), step)
    wanted, *heard = [events_by_key(listener, fences) for listener in listeners]
    for node, got in zip(cluster.nodes, heard):
        for name in sorted({*wanted, *got}):
            what = f"SEED={seed}, node {node.number}, {name}"
            check(got[name] == wanted[name], f"{what}:\n got {got[name]}\n not {wanted[name]}")
    for connection in [theirs, *ours, *listeners]:
        connection.close()


def check_expiry_and_aborts(cluster: Cluster) -> None:
    listeners = [subscriber(node) for node in cluster.nodes]
    writer = Connection(cluster.nodes[0].port)
    keys, fences = keys_of(cluster, "brief"), keys_of(cluster, "fence")
    sets = [["SET", key, "x"] for key in keys]
    for some in (sets[:1], sets):
        replies = pipeline(writer, [["MULTI", "STRICT"], *some, ["INCR", keys[0]], ["EXEC"]])
        check_eq(replies[-1][0], "-", "a strict transaction with an error")
    size = writer.call("DBSIZE")
    pipeline(writer, [["SET", key, 1, "PX", 1] for key in keys])
    wait_until(lambda: writer.call("EXISTS", *keys) == (":", 0), WAIT_SECONDS, "the expiry")
    # A read does not delete a key that group time has passed, and the event comes with the deletion.
    wait_until(lambda: writer.call("DBSIZE") == size, WAIT_SECONDS, "the deletion")
    pipeline(writer, [["SET", fence, 1] for fence in fences])
    for listener in listeners:
        events = events_by_key(listener, fences)
        for key in keys:
            got = events[f"__keyspace@0__ {key.decode()}"]
            check_eq(got, ["new", "set", "expire", "expired"], "the events of a brief key")


def test_events_are_those_of_redis() -> None:
    cluster, redis = started(), Server(REDIS, redis_options=["--appendonly", "no"]).start()
    theirs, ours = Connection(redis.port), Connection(cluster.nodes[0].port)
    name = "notify-keyspace-events"
    for flags in [*SETTINGS, "KEAn"]:
        words = [["CONFIG", "SET", name, flags], ["CONFIG", "GET", name]]
        check_eq(pipeline(ours, words), pipeline(theirs, words), f"the flags {flags!r}")
    wait_for_setting(cluster, ours.call("CONFIG", "GET", name)[1][1][1])
    check_expiry_and_aborts(cluster)
    for seed in [int(os.environ["SEED"])] if "SEED" in os.environ else range(SEQUENCES):
        compare_events(cluster, redis, seed)


# ---- tracking


class Cache(Connection):
    """A RESP3 client that keeps what it has read until it is invalidated."""

    def __init__(self, node: Node, *options: object) -> None:
        super().__init__(node.port)
        self.values: dict[bytes, Reply] = {}
        self.invalidated: list = []
        self.reader: Words = ["GET"]
        self.call("HELLO", 3)
        check_eq(self.call("CLIENT", "TRACKING", "ON", *options), OK, "CLIENT TRACKING")

    def take(self, push: Reply) -> None:
        check(push[0] == ">" and push[1][0][1] == b"invalidate", f"a push: {show(push)}")
        keys = push[1][1][1]
        self.invalidated += [key for _, key in keys] if keys else [EVERYTHING]
        for key in [key for _, key in keys] if keys else list(self.values):
            self.values.pop(key, None)

    def read(self) -> Reply:
        while (reply := super().read())[0] == ">":
            self.take(reply)
        return reply

    def fetch(self, keys: list[bytes]) -> None:
        missing = [key for key in keys if key not in self.values]
        send(self, [[*self.reader, key] for key in missing])
        for key in missing:
            self.values[key] = self.read()

    def listen_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self.take(super().read())

    def expect(self, keys: Iterable, what: str) -> None:
        wanted = set(keys)
        self.listen_until(lambda: wanted <= set(self.invalidated))
        check_eq(set(self.invalidated), wanted, what)
        self.invalidated.clear()


def writes(keys: list[bytes], value: object) -> list[list[Words]]:
    """Returns each way to write: plain, in one group, with a vote, at the gateway, by scripts."""
    sets = [["SET", key, value] for key in keys]
    script = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end"
    return [
        sets,
        [words for one in sets for words in (["MULTI"], one, ["EXEC"])],
        [["MULTI"], *sets, ["EXEC"]],
        [sets[0], *(["COPY", keys[0], key, "REPLACE"] for key in keys[1:])],
        [["EVAL", script, 1, key, value] for key in keys],
        [["EVAL", script, len(keys), *keys, value]],
    ]


def check_no_value_stays_stale(cluster: Cluster) -> None:
    keys = keys_of(cluster, "hot")
    caches = [Cache(node, *mode) for node in cluster.nodes for mode in ([], ["BCAST"])]
    for node in cluster.nodes:
        caches.append(Cache(node))
        caches[-1].reader = ["EVAL_RO", "return redis.call('GET', ARGV[1])", 1, keys[0]]
    writers = [Connection(node.port) for node in cluster.nodes]

    def write() -> None:
        for n in range(ROUNDS):
            pipeline(writers[n % len(writers)], random.Random(n).choice(writes(keys, n)))

    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        while not writing.done():
            for cache in caches:
                cache.call("PING")
                cache.fetch(keys)
        writing.result()
    last = writers[0].call("GET", keys[0])
    for cache in caches:
        cache.listen_until(lambda: all(value == last for value in cache.values.values()))
        cache.close()


def check_noloop(cluster: Cluster) -> None:
    own, fences = keys_of(cluster, "own"), keys_of(cluster, "own fence")
    prefixes = [word for key in own for word in ("PREFIX", key)]
    cache, other = Cache(cluster.nodes[1], "BCAST", "NOLOOP", *prefixes), Cache(cluster.nodes[2])
    for commands in writes(own, 1):
        pipeline(cache, commands)
    pipeline(other, [["MGET", *own], *(["SET", fence, 1] for fence in fences)])
    cache.expect(fences, "with NOLOOP")


def check_chosen_keys(cluster: Cluster, node: Node) -> None:
    """All keys share a tag, so their changes arrive in order."""
    writer = Connection(node.port)
    a, b, c, d = (keys_of(cluster, f"{name}{node.number}")[0] for name in "abcd")
    yes, no = ["CLIENT", "CACHING", "YES"], ["CLIENT", "CACHING", "NO"]
    plain, optin, optout = Cache(node), Cache(node, "OPTIN"), Cache(node, "OPTOUT")
    pipeline(plain, [["EVAL", "return redis.call('GET', KEYS[1])", 1, b], ["MGET", c, d]])
    pipeline(optin, [yes, ["MULTI"], ["TTL", b], ["GET", c], ["EXEC"], ["GET", a], yes, ["GET", d]])
    pipeline(optout, [no, ["GET", a], ["GET", b], ["MULTI"], ["EXISTS", c, d], ["EXEC"]])
    pipeline(writer, [["SET", a, 1], ["SET", b, 1], ["LPUSH", c, 1], ["SET", d, 1]])
    for cache in (plain, optin, optout):
        cache.expect([b, c, d], "the keys that were read")


def check_keys_of_scripts(cluster: Cluster, node: Node) -> None:
    """All keys but `far` share a tag, so their changes arrive in order."""
    names = ("declared", "written", "own", "built", "queued", "last")
    keys = [keys_of(cluster, f"{name}{node.number}")[0] for name in names]
    declared, written, own, built, queued, last = keys
    far = keys_of(cluster, "far")[-1]
    cache, writer = Cache(node, "NOLOOP"), Connection(node.port)
    script = "redis.call('SET', KEYS[2], 1) return redis.call('GET', ARGV[1])"
    cache.call("EVAL", script, 2, declared, written, built)
    cache.call("EVAL", "redis.call('GET', ARGV[1]) redis.call('INCR', ARGV[1])", 0, own)
    pipeline(cache, [["MULTI"], ["EVAL", script, 3, declared, written, far, queued], ["EXEC"]])
    cache.call("EVAL_RO", "return 1", 1, declared)
    cache.call("EVAL", "redis.call('GET', ARGV[1]) error('after a read')", 1, declared, last)
    pipeline(writer, [["SET", key, 2] for key in keys if key != own])
    cache.expect([built, queued, last], "the keys that scripts have read")
    writer.call("DEL", own)
    cache.expect([own], "the key that a script has read and written")
    if node.number == 1:
        many = f"for i = 0, {TRACKED_READ_KEYS} do redis.call('EXISTS', KEYS[1] .. i) end"
        cache.call("EVAL", many, 1, declared)
        cache.expect([EVERYTHING], "beyond the limit of keys")


def check_redirect(cluster: Cluster) -> None:
    node, key = cluster.nodes[3], keys_of(cluster, "redirected")[0]
    target = Connection(node.port)
    number = target.call("CLIENT", "ID")[1]
    target.call("SUBSCRIBE", "__redis__:invalidate")
    cache = Cache(node, "REDIRECT", number)
    check_eq(cache.call("CLIENT", "GETREDIR"), (":", number), "GETREDIR")
    pipeline(cache, [["GET", key], ["SET", key, 1, "PX", 1]])
    head = [("$", b"message"), ("$", b"__redis__:invalidate")]
    check_eq(target.read(), ("*", [*head, ("*", [("$", key)])]), "a redirected invalidation")
    cache.call("FLUSHALL")
    check_eq(target.read(), ("*", [*head, ("$", None)]), "a redirected flush")
    send(cache, [["CLIENT", "KILL", "ID", number], ["FLUSHALL"]])
    broken = (">", [("$", b"tracking-redir-broken"), (":", number)])
    check(broken in [Connection.read(cache) for _ in range(3)], "no word of the lost target")


def check_limits(cluster: Cluster) -> None:
    cache = Cache(cluster.nodes[0])
    cache.call("EXISTS", *range(TRACKED_READ_KEYS))
    pipeline(cache, [["PING"], ["SET", 0, 1]])
    cache.expect([b"0"], "at the limit of keys")
    cache.call("EXISTS", *range(TRACKED_READ_KEYS + 1))
    cache.expect([EVERYTHING], "beyond the limit of keys")
    long_keys = [f"{n}".ljust(KEY_BYTES) for n in range(TRACKED_READ_BYTES // KEY_BYTES)]
    cache.call("EXISTS", *long_keys)
    pipeline(cache, [["PING"], ["SET", long_keys[0], 1]])
    cache.expect([long_keys[0].encode()], "at the limit of bytes")
    cache.call("EXISTS", *long_keys, "x")
    cache.expect([EVERYTHING], "beyond the limit of bytes")
    client, bcast = Connection(cluster.nodes[0].port), ["CLIENT", "TRACKING", "ON", "BCAST"]
    many = [word for n in range(CLIENT_PREFIXES) for word in ("PREFIX", f"{n}".ljust(PREFIX_BYTES))]
    for words, kind in [
        ([*bcast, "PREFIX", "x" * (PREFIX_BYTES + 1)], "-"),
        ([*bcast, *many, "PREFIX", "x"], "-"),
        ([*bcast, *many], "+"),
        ([*bcast, "PREFIX", "x"], "-"),
    ]:
        check_eq(client.call(*words)[0], kind, f"{len(words)} words with prefixes")


def check_a_large_reply(cluster: Cluster) -> None:
    """The invalidation is held until the reply is in the output, and none of that is sent yet."""
    key, size = keys_of(cluster, "large")[0], SUBSCRIBER_BYTES + 1
    cache = Cache(cluster.nodes[0])
    cache.call("SETRANGE", key, size - 1, "x")
    send(cache, [["MULTI"], ["GET", key], ["EXISTS", *range(TRACKED_READ_KEYS)], ["EXEC"]])
    reply = [cache.read() for _ in range(4)][-1]
    check(reply != CLOSED and len(reply[1][0][1]) == size, "a large reply before an invalidation")
    cache.expect([EVERYTHING], "behind a large reply")
    cache.call("DEL", key)


def check_dialogue(cluster: Cluster) -> None:
    redis = Server(REDIS, redis_options=["--appendonly", "no"]).start()
    connections = Connection(cluster.nodes[0].port), Connection(redis.port)
    for words in map(str.split, DIALOGUE.split(";")):
        got, wanted = (connection.call(*words) for connection in connections)
        if words == ["CLIENT", "INFO"]:
            got, wanted = (re.findall(rb" (?:flags|redir)=\S*", r[1]) for r in (got, wanted))
        check(words[0] == "HELLO" or got == wanted, f"{words}: {got} instead of {wanted}")


def test_tracking() -> None:
    cluster = started()
    check_dialogue(cluster)
    check_noloop(cluster)
    for node in cluster.nodes:
        check_chosen_keys(cluster, node)
        check_keys_of_scripts(cluster, node)
    check_limits(cluster)
    check_a_large_reply(cluster)
    check_no_value_stays_stale(cluster)
    check_redirect(cluster)


# ---- gaps


def check_restarts_are_no_gap(cluster: Cluster, cache: Cache, listener: Connection) -> None:
    writer = Connection(cluster.nodes[0].port)

    def check_writes_are_heard(name: str) -> None:
        keys, fences = keys_of(cluster, name), keys_of(cluster, f"after {name}")
        cache.fetch(keys)
        pipeline(writer, writes(keys + fences, 1)[0])
        events = events_by_key(listener, fences)
        for key in keys:
            check_eq(events[f"__keyevent@0__ {key.decode()}"], ["set"], f"the events of {key!r}")
        cache.listen_until(lambda: not cache.values)

    for other in cluster.nodes[1:]:
        check_eq(other.stop(), 0, "exit status")
        check_writes_are_heard(f"without {other.number}")
        other.start()
        for each in cluster.nodes:
            wait_until(lambda: is_linked(cluster, each), WAIT_SECONDS, "all links")
        check_writes_are_heard(f"with {other.number}")
    check(EVERYTHING not in cache.invalidated, "a restart has invalidated everything")


def test_only_a_gap_is_told_and_the_setting_outlasts_a_restart() -> None:
    cluster = started()
    cluster.wait_planned()
    node = cluster.nodes[0]
    Connection(node.port).call("CONFIG", "SET", "notify-keyspace-events", "KEA")
    wait_for_setting(cluster, b"AKE")
    # These stay, because a new feed could begin at a source that still applies earlier writes.
    cache, listener = Cache(node), subscriber(node)
    check_restarts_are_no_gap(cluster, cache, listener)
    # Node 1 lacks a replica of some group, so two of these are its sources.
    for other in cluster.nodes[1:]:
        other.kill()
    for other in cluster.nodes[1:]:
        other.start()
    cache.listen_until(lambda: EVERYTHING in cache.invalidated)
    check_eq(listener.read(), CLOSED, "the subscriber")
    cluster.wait_ready()
    wait_for_setting(cluster, b"AKE")
    keys = keys_of(cluster, "later")
    cache.fetch(keys)
    pipeline(Connection(cluster.nodes[1].port), writes(keys, 1)[0])
    cache.listen_until(lambda: not cache.values)


def test_a_node_that_waits_for_a_snapshot_tells_of_the_gap() -> None:
    """It hears its leader and has nothing to apply, and at this rate the snapshot takes hours."""
    small = ["--log-size", "2mb", "--buffer-memory", "16mb"]
    cluster = Cluster(3, 1, [*small, "--snapshot-rate", "1kb"]).start()
    node, writer = cluster.nodes[2], Connection(cluster.nodes[0].port)
    node.stop()
    for number in range(BEHIND_WRITES):
        value = random.Random(number).randbytes(BEHIND_BYTES)
        wait_until(lambda: writer.call("SET", number, value) == OK, WAIT_SECONDS, "a write")
    node.start()
    asker, taking = Connection(node.port), b"snapshots_taking:1"
    wait_until(lambda: taking in asker.call("INFO", "everything")[1], WAIT_SECONDS, "a snapshot")
    cache = Cache(node)
    cache.fetch([b"key"])
    writer.call("SET", "key", 1)
    cache.listen_until(lambda: not cache.values)


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
