#!/usr/bin/env python3
"""Named locks on real nodes. L1 and its kind are the cases that a lock service is known to fail."""

import json
import os
import signal
import subprocess
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster, Node, as_dict, group_of, keys_of_all_groups
from lib import (
    BINARY,
    Client,
    ReplyError,
    Server,
    allow_files,
    check,
    check_eq,
    long,
    run,
    shorten,
    wait_until,
)
from load import info
from released import FIRST, binary_of

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
LONG = 600_000  # No lease or wait of so many milliseconds ends during a test.
GROUPS = 4
PATIENT = ["--request-timeout", str(WAIT_SECONDS * 1000)]
NAMES = list(keys_of_all_groups(GROUPS, "lock").values())
NAME, FAR = NAMES[:2]
FENCED_INCR = "redis.call('INCR', KEYS[1]) redis.pcall('FENCE', ARGV[1], ARGV[2]) return 1"
# These are the numbers of src/base/limits.h.
WEEK_MS = 7 * 24 * 3600 * 1000
LOCKS_AT_ONCE = 256


class Resp3(Client):
    """Keeps the pushes that come between the replies."""

    def __init__(self, node: Server) -> None:
        super().__init__(node.port, WAIT_SECONDS)
        self.pushes: list[Any] = []
        self.call("HELLO", 3)

    def read(self) -> Any:
        line = self._line()
        kind, rest = line[:1], line[1:]
        if kind == b">":
            self.pushes.append([self.read() for _ in range(int(rest))])
            return self.read()
        if kind == b"%":
            return as_dict([self.read() for _ in range(2 * int(rest))])
        if kind == b"*":
            return [self.read() for _ in range(int(rest))]
        if kind == b"$":
            return self._exactly(int(rest) + 2)[:-2]
        return None if kind == b"_" else int(rest) if kind == b":" else rest.decode()

    def wait_pushes(self, count: int) -> list[Any]:
        wait_until(lambda: self.call("PING") and len(self.pushes) >= count, WAIT_SECONDS, "pushes")
        return self.pushes


def start(groups: int = GROUPS) -> Cluster:
    return Cluster(groups=groups, more=PATIENT).start()


def call(node: Server, *words: object) -> Any:
    with node.client(WAIT_SECONDS) as client:
        return client.call(*words)


def check_error(reply: object, start: str, what: object) -> None:
    is_right = isinstance(reply, ReplyError) and reply.startswith(start)
    check(is_right, f"{what}: got {shorten(reply)}, wanted {start}")


def token_of(grant: Any) -> int:
    check(isinstance(grant, list) and grant[0].isdigit(), f"got {shorten(grant)} for a grant")
    return int(grant[0])


def acquire(node: Server, name: str, owner: object, *options: object) -> int:
    ttl = () if "TTL" in options else ("TTL", LONG)
    return token_of(call(node, "LOCK.ACQUIRE", name, owner, *ttl, *options))


def owners(node: Server, name: str, field: str = "holders") -> list[str]:
    lock = as_dict(call(node, "LOCK.INFO", name) or [])
    return [as_dict(claim)["owner"].decode() for claim in lock.get(field, [])]


def wait_owners(node: Server, name: str, wanted: list[str], field: str = "holders") -> None:
    wait_until(lambda: owners(node, name, field) == wanted, WAIT_SECONDS, f"{field} {wanted}")


def line_up(node: Server, name: str, owner: str, *options: object) -> Client:
    client = node.client(WAIT_SECONDS)
    client.send(client.encode("LOCK.ACQUIRE", name, owner, "TTL", LONG, "WAIT", LONG, *options))
    wait_until(lambda: owner in owners(node, name, "waiters"), WAIT_SECONDS, f"{owner} waits")
    return client


def transact(client: Client, *commands: Sequence[object]) -> Any:
    return client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def leader_of(cluster: Cluster, name: str) -> Node:
    group = group_of(name, cluster.groups)
    wait_until(lambda: group in cluster.leaders(), WAIT_SECONDS, "a leader")
    leader: Node = cluster.nodes[cluster.leaders()[group] - 1]
    return leader


def others(cluster: Cluster, node: Node) -> list[Node]:
    return [other for other in cluster.nodes if other is not node]


def test_replies() -> None:
    node = Server().start()
    client = Resp3(node)
    token, lease_ms, waited_ms = client.call("LOCK.ACQUIRE", "a", "me", "DATA", "here")
    check_eq([lease_ms, waited_ms], [30000, 0], "the grant")
    check(abs(int(token) / 1024 / 1000 - time.time()) < 600, f"token {token} is not of this time")
    check_eq(client.call("LOCK.ACQUIRE", "a", "me", "TTL", LONG), [token, LONG, 0], "asking again")
    check_eq(client.call("LOCK.ACQUIRE", "a", "you"), None, "a try")
    check_eq(client.call("LOCK.ACQUIRE", "a", "you", "WAIT", 20), None, "a short wait")
    lock = client.call("LOCK.INFO", "a")
    holder = lock.pop("holders")[0]
    wanted = {"name": b"a", "mode": b"exclusive", "permits": 1, "delay_ms": 0, "waiters": []}
    check_eq(lock, wanted, "LOCK.INFO")
    check_eq([holder["owner"], holder["token"], holder["data"]], [b"me", token, b"here"], "holder")
    check_eq(client.call("LOCK.EXTEND", "a", "me", token, "TTL", 2 * LONG), 2 * LONG, "EXTEND")
    check(client.call("LOCK.EXTEND", "a", "me", token, "TTL", 1) > LONG, "EXTEND has shortened")
    check_eq([client.call("FLUSHALL"), client.call("DBSIZE")], ["OK", 0], "FLUSHALL")
    for verb in ("LOCK.EXTEND", "LOCK.RELEASE"):
        check_eq(client.call(verb, "a", "you", token), 0, f"{verb} by another owner")
        check_eq(client.call(verb, "a", "me", int(token) + 1), 0, f"{verb} with another token")
    check_eq([client.call("LOCK.RELEASE", "a", "me", token) for _ in "12"], [1, 0], "RELEASE")
    check_eq(client.call("LOCK.INFO", "a"), None, "a lock that is not in use")
    check(acquire(node, "a", "me") > int(token), "L15: the token of a lock that is made anew")
    session = client.call("SESSION.OPEN", "TTL", LONG, "NAME", "worker")
    check_eq(client.call("LOCK.ACQUIRE", "b", session)[1:], [LONG, 0], "a session's grant")
    shown = client.call("SESSION.INFO", session)
    check_eq([shown["name"], shown["holds"], shown["awaits"]], [b"worker", [b"b"], []], "INFO")
    check_eq(client.call("SESSION.KEEPALIVE", session), LONG, "KEEPALIVE")
    check_eq(client.call("SESSION.LIST"), [session], "SESSION.LIST")
    check_eq([client.call("SESSION.CLOSE", session) for _ in "12"], [1, 0], "CLOSE")
    check_error(call(node, "SESSION.KEEPALIVE", session), "NOSESSION", "KEEPALIVE after CLOSE")
    check_error(call(node, "LOCK.ACQUIRE", "b", session), "NOSESSION", "ACQUIRE after CLOSE")
    check_eq(client.call("LOCK.LIST"), [b"0", [b"a"]], "LOCK.LIST")
    check_eq(client.pushes, [], "pushes")


def test_bad_input() -> None:
    node = Server().start()
    acquire(node, "shared", "me", "SHARED")
    acquire(node, "three", "me", "PERMITS", 3)
    many = [str(number) for number in range(LOCKS_AT_ONCE + 1)]
    for error, *words in [
        ("ERR wrong number", "LOCK.ACQUIRE", "a"),
        ("ERR syntax", "LOCK.ACQUIRE", "a", "me", "TTL"),
        ("ERR syntax", "LOCK.ACQUIRE", "a", "me", "TTL", 5, "TTL", 5),
        ("ERR syntax", "LOCK.ACQUIRE", "a", "me", "NAME", "x"),
        ("ERR TTL must", "LOCK.ACQUIRE", "a", "me", "TTL", 0),
        ("ERR TTL must", "SESSION.OPEN", "TTL", WEEK_MS + 1),
        ("ERR WAIT must", "LOCK.ACQUIRE", "a", "me", "WAIT", -1),
        ("ERR DELAY must", "LOCK.ACQUIRE", "a", "me", "DELAY", "1.5"),
        ("ERR PERMITS must", "LOCK.ACQUIRE", "a", "me", "PERMITS", 0),
        ("ERR SHARED and PERMITS", "LOCK.ACQUIRE", "a", "me", "PERMITS", 2, "SHARED"),
        ("ERR the name of the lock is longer", "LOCK.INFO", "a" * 4097),
        ("ERR the owner is longer", "LOCK.ACQUIRE", "a", "o" * 1025),
        ("ERR DATA is longer", "LOCK.ACQUIRE", "a", "me", "DATA", "d" * 65537),
        ("ERR the owner holds the lock SHARED", "LOCK.ACQUIRE", "shared", "me", "WAIT", LONG),
        ("ERR the lock is in use with PERMITS 3", "LOCK.ACQUIRE", "three", "you"),
        ("ERR the lock is in use with PERMITS 3", "LOCK.ACQUIREALL", 2, "a", "three", "you"),
        ("ERR the count", "LOCK.ACQUIREALL", 2, "a", "me"),
        ("ERR the count", "LOCK.ACQUIREALL", len(many), *many, "me"),
        ("ERR a name is given twice", "LOCK.ACQUIREALL", 2, "a", "a", "me"),
        ("ERR the token", "LOCK.RELEASE", "a", "me", "-1"),
        ("ERR invalid cursor", "LOCK.LIST", "x"),
        ("ERR COUNT must", "LOCK.LIST", 0, "COUNT", 0),
        ("NOSESSION", "SESSION.KEEPALIVE", "me"),
        ("ERR 'fence' guards nothing", "FENCE", "a", 1),
        ("ERR This Redis command is not allowed", "EVAL", "redis.call('LOCK.BREAK', 'a')", 0),
    ]:
        check_error(call(node, *words), str(error), words[:6])
    with node.client() as client:
        check_error(transact(client, ("LOCK.BREAK", "a")), "EXECABORT", "a lock command in MULTI")
        check_error(transact(client, ("SET", "k", 1), ("FENCE", "a", "x")), "EXECABORT", "FENCE")
        check_eq([client.call("GET", "k"), client.call("LOCK.INFO", "a")], [None, None], "effects")
    largest = ("a" * 4096, "o" * 1024, "TTL", WEEK_MS, "DATA", "d" * 65536)
    token_of(call(node, "LOCK.ACQUIRE", *largest))
    check_eq(len(call(node, "LOCK.ACQUIREALL", len(many) - 1, *many)), LOCKS_AT_ONCE, "the most")


def check_fences(client: Client, token: int, holds: bool) -> None:
    """Each way of a transaction: one group, votes, reads alone, the gateway, and both of scripts."""
    near, fence = f"{{{NAME}}}n", ("FENCE", NAME, token)
    client.call("MSET", near, 0, FAR, 0)
    replies = [
        transact(client, ("INCR", near), fence),
        transact(client, ("INCR", FAR), fence),
        transact(client, ("GET", FAR), fence),
        transact(client, ("COPY", FAR, near, "REPLACE"), fence),
        transact(client, ("EVAL", "return redis.call('INCR', KEYS[1])", 1, near), fence),
        client.call("EVAL", FENCED_INCR, 1, near, NAME, token),
        client.call("EVAL", FENCED_INCR, 1, FAR, NAME, token),
    ]
    if holds:
        check_eq(replies, [[1, "OK"], [1, "OK"], [b"1", "OK"], [1, "OK"], [2, "OK"], 1, 1], "ways")
    for number, reply in enumerate([] if holds else replies):
        check_error(reply, "FENCED", f"way {number}")
    check_eq(client.call("MGET", near, FAR), [b"3", b"2"] if holds else [b"0", b"0"], "the data")


def test_fences_in_every_way() -> None:
    cluster = start()
    for node in cluster.nodes:
        token = acquire(node, NAME, "me")
        with node.client(WAIT_SECONDS) as client, line_up(node, NAME, "next") as waiter:
            check_fences(client, token, True)
            check_fences(client, token + 1, False)
            check_eq(client.call("LOCK.BREAK", NAME), 1, "L20: BREAK")
            check_fences(client, token, False)
            check_eq(
                client.call("LOCK.RELEASE", NAME, "next", token_of(waiter.read())), 1, "RELEASE"
            )


def test_marks_and_versions_of_keys() -> None:
    node = start().nodes[0]
    with node.client(WAIT_SECONDS) as client:

        def write(token: object) -> Any:
            return transact(client, ("FENCEMIN", NAME, token), ("MSET", NAME, token, FAR, token))

        check_eq([write(5), write(5), write(7)], [["OK", "OK"]] * 3, "rising tokens")
        check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
        check_error(write(6), "FENCED", "a lower token")
        check_eq(client.call("DBSIZE"), 0, "the keys")
        check_eq([client.call("SELECT", 1), write(6)], ["OK", ["OK", "OK"]], "another database")
        check_eq([write("FORGET"), write(1)], [["OK", "OK"]] * 2, "a mark that is forgotten")
        take = (("SET", "job", "me", "NX", "PX", LONG), ("OBJECT", "VERSION", "job"))
        taken, first = transact(client, *take)
        check_eq([taken, client.call("PEXPIRE", "job", 2 * LONG)], ["OK", 1], "SET NX")
        check_eq(client.call("OBJECT", "VERSION", "job"), first, "the version after a change")
        client.call(
            "EVAL", "redis.call('DEL', KEYS[1]) redis.call('SET', KEYS[1], 'you')", 1, "job"
        )
        check(int(client.call("OBJECT", "VERSION", "job")) > int(first), "a key that is made anew")
        check_eq(client.call("OBJECT", "VERSION", "absent"), None, "no key")


def stopped_holder(node: Node, report: int) -> None:
    """Runs in a child process, which stops itself between its read and its writes."""
    with node.client(WAIT_SECONDS) as client:
        token = acquire(node, NAME, "sleeper", "TTL", 300)
        seen = int(client.call("GET", FAR))
        os.kill(os.getpid(), signal.SIGSTOP)
        replies = [
            transact(client, ("FENCE", NAME, token), ("SET", FAR, seen + 1)),
            client.call("EVAL", FENCED_INCR, 1, FAR, NAME, token),
            transact(client, ("FENCEMIN", FAR, token), ("SET", FAR, seen + 1)),
            client.call("LOCK.EXTEND", NAME, "sleeper", token),
            client.call("LOCK.RELEASE", NAME, "sleeper", token),
            client.call("SET", "unfenced", seen + 1),
        ]
    os.write(report, json.dumps([str(reply).split()[0] for reply in replies]).encode())


def test_a_stopped_holder_writes_nothing() -> None:
    """L1; and L2, which shows that without the token it would."""
    first, second, _ = start().nodes
    call(first, "MSET", FAR, 0, "unfenced", 0)
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            stopped_holder(first, writing)
        finally:
            os._exit(0)
    os.close(writing)
    try:
        check(os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1]), "the holder has not stopped")
        token = acquire(second, NAME, "next", "WAIT", LONG)
        with second.client(WAIT_SECONDS) as client:
            guards = ("FENCE", NAME, token), ("FENCEMIN", FAR, token)
            check_eq(transact(client, *guards, ("MSET", FAR, 7, "unfenced", 7)), ["OK"] * 3, "EXEC")
    finally:
        os.kill(child, signal.SIGCONT)
    with os.fdopen(reading) as report:
        check_eq(json.load(report), ["FENCED"] * 3 + ["0", "0", "OK"], "what the old holder got")
    os.waitpid(child, 0)
    check_eq(call(first, "MGET", FAR, "unfenced"), [b"7", b"1"], "the data")
    check_eq(owners(first, NAME), ["next"], "the holder")


def test_order_readers_and_permits() -> None:
    nodes = start().nodes
    token = acquire(nodes[0], NAME, "first")
    line = {"r1": ["SHARED"], "r2": ["SHARED"], "w": [], "r3": ["SHARED"]}
    waiters = {o: line_up(nodes[i % 3], NAME, o, *line[o]) for i, o in enumerate(line)}
    leaving = {"first": token}
    for granted in (["r1", "r2"], ["w"], ["r3"]):
        for owner, held in leaving.items():
            check_eq(call(nodes[1], "LOCK.RELEASE", NAME, owner, held), 1, f"RELEASE by {owner}")
        check_eq(owners(nodes[2], NAME), granted, "the holders")
        if granted != ["r3"]:
            check_eq(call(nodes[2], "LOCK.ACQUIRE", NAME, "late", "SHARED"), None, "overtaking")
        leaving = {owner: token_of(waiters[owner].read()) for owner in granted}
        check(token < min(leaving.values()), f"tokens {leaving} after {token}")
        token = max(leaving.values())
    tokens = [acquire(nodes[0], FAR, owner, "PERMITS", 2) for owner in "aba"]
    check(tokens[0] == tokens[2] < tokens[1], f"the tokens of a semaphore: {tokens}")
    with line_up(nodes[1], FAR, "c", "PERMITS", 2) as third:
        check_eq(call(nodes[2], "LOCK.RELEASE", FAR, "b", tokens[1]), 1, "RELEASE")
        check(token_of(third.read()) > tokens[1], "the third's token")
    check_eq(owners(nodes[0], FAR), ["a", "c"], "the holders of the semaphore")


def test_a_thousand_waiters() -> None:
    """L11."""
    allow_files(4096)
    nodes = start(1).nodes
    acquire(nodes[0], NAME, "crashed")
    waiters = {f"w{number}": nodes[number % 3].client(WAIT_SECONDS) for number in range(1000)}
    for owner, client in waiters.items():
        client.send(client.encode("LOCK.ACQUIRE", NAME, owner, "WAIT", LONG))
    wait_until(lambda: len(owners(nodes[0], NAME, "waiters")) == 1000, WAIT_SECONDS, "all wait")
    order, tokens = owners(nodes[0], NAME, "waiters"), []
    check_eq(call(nodes[0], "LOCK.BREAK", NAME), 1, "BREAK")
    for owner in order:
        with waiters[owner] as client:
            tokens.append(token_of(client.read()))
            check_eq(client.call("LOCK.RELEASE", NAME, owner, tokens[-1]), 1, "RELEASE")
    check_eq(tokens, sorted(set(tokens)), "the tokens")


def test_waiters_that_go() -> None:
    """L3 and L10: nobody is left holding a lock without knowing it."""
    cluster = start()
    leader = leader_of(cluster, NAME)
    near, doomed = others(cluster, leader)
    token = acquire(near, NAME, "holder")
    line_up(near, NAME, "closes").close()
    wait_owners(near, NAME, [], "waiters")
    with near.client(WAIT_SECONDS) as client:
        number = client.call("CLIENT", "ID")
        client.send(client.encode("LOCK.ACQUIRE", NAME, "x", "WAIT", LONG) + client.encode("PING"))
        wait_owners(near, NAME, ["x"], "waiters")
        check_eq(call(near, "CLIENT", "UNBLOCK", number), 1, "CLIENT UNBLOCK")
        check_eq([client.read(), client.read()], [None, "PONG"], "the replies after it")
        check_eq(owners(near, NAME, "waiters"), [], "the waiters after nil")
    session = call(near, "SESSION.OPEN", "TTL", 500)
    check_error(call(near, "LOCK.ACQUIRE", NAME, session, "WAIT", LONG), "NOSESSION", "L3")
    with line_up(doomed, NAME, "orphan"), line_up(near, NAME, "last") as last:
        doomed.kill()
        check_eq(call(near, "LOCK.RELEASE", NAME, "holder", token), 1, "RELEASE")
        check(token_of(last.read()) > token, "the waiter behind that of a dead node")


def test_delay() -> None:
    """L22."""
    node = Server().start()
    check_eq(call(node, "LOCK.RELEASE", "a", "me", acquire(node, "a", "me", "DELAY", LONG)), 1, "1")
    started = time.monotonic()
    acquire(node, "a", "lost", "TTL", 100, "DELAY", 600)
    acquire(node, "a", "next", "WAIT", LONG, "DELAY", LONG)
    check(time.monotonic() - started >= 0.7, "a grant within the delay")
    check_eq(
        [call(node, "LOCK.BREAK", "a"), call(node, "LOCK.ACQUIRE", "a", "x")], [1, None], "BREAK"
    )
    check_eq(as_dict(call(node, "LOCK.INFO", "a"))["mode"], b"delayed", "the mode")
    check_eq(call(node, "LOCK.BREAK", "a"), 1, "a second BREAK")
    acquire(node, "a", "x")


def test_several_names_under_kills() -> None:
    """L16 and L17: workers take two locks in either order, and move money under their fences."""
    cluster = start()
    accounts = [f"{{{name}}}account" for name in NAMES[2:]]
    call(cluster.nodes[0], "MSET", accounts[0], 0, accounts[1], 0)
    done: list[int] = []
    unsure: list[int] = []
    stop = threading.Event()

    def move(client: Client, owner: str, names: list[str]) -> None:
        grants = client.call(
            "LOCK.ACQUIREALL", len(names), *names, owner, "WAIT", LONG, "TTL", 3000
        )
        if isinstance(grants, ReplyError):
            return check_error(grants, "UNKNOWNRESULT", "ACQUIREALL")
        held = {name: token_of(grant) for name, grant in zip(names, grants)}
        seen = int(client.call("GET", accounts[0]))
        unsure.append(seen)
        write = ("MSET", accounts[0], seen + 1, accounts[1], -seen - 1)
        reply = transact(client, ("FENCE", NAME, held[NAME]), write)
        if not isinstance(reply, ReplyError):
            done.append(seen)
        for name, token in held.items():
            client.call("LOCK.RELEASE", name, owner, token)

    def work(number: int) -> None:
        names = [[NAME, FAR], [FAR, NAME], [NAME]][number % 3]
        while not stop.is_set():
            try:
                with cluster.nodes[number // 2].client(WAIT_SECONDS) as client:
                    move(client, f"worker {number}", names)
            except (OSError, EOFError):
                time.sleep(0.05)

    def go_on() -> None:
        before = len(done)
        wait_until(lambda: len(done) > before + 30, WAIT_SECONDS, "the workers go on")

    with ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, number) for number in range(6)]
        try:
            for name in (NAME, FAR):
                go_on()
                leader = leader_of(cluster, name)
                leader.kill()
                go_on()
                leader.start()
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    first, second = map(int, call(cluster.nodes[0], "MGET", *accounts))
    check_eq(len(done), len(set(done)), "the moves that started from a balance of their own")
    check(
        len(done) <= first == -second <= len(unsure), f"{first}, {second} after {len(done)} moves"
    )


def test_a_session_over_all_groups() -> None:
    cluster = start()
    first, second, third = cluster.nodes
    session = call(first, "SESSION.OPEN", "TTL", LONG)
    acquire(third, NAMES[-1], "other")
    check_eq(call(first, "LOCK.ACQUIREALL", 4, *NAMES, session), None, "all, while one is held")
    check_eq(call(first, "LOCK.LIST"), [b"0", [NAMES[-1].encode()]], "the locks after nil")
    check_eq(call(third, "LOCK.BREAK", NAMES[-1]), 1, "BREAK")
    tokens = [token_of(grant) for grant in call(first, "LOCK.ACQUIREALL", 4, *NAMES, session)]
    check_eq([acquire(second, name, session) for name in NAMES], tokens, "asking again")
    holds = as_dict(call(third, "SESSION.INFO", session))["holds"]
    check_eq(sorted(holds), sorted(name.encode() for name in NAMES), "SESSION.INFO")

    def entries() -> int:
        return sum(info(node)["entries_proposed"] for node in cluster.nodes)

    own = acquire(first, "own", "me")
    renewals = [("SESSION.KEEPALIVE", session), ("LOCK.EXTEND", "own", "me", own, "TTL", LONG)]
    before = entries()
    with second.client(WAIT_SECONDS) as client:
        check_eq(client.pipeline(renewals * 200), [LONG] * 400, "the renewals")
    check(entries() - before < 20, f"{entries() - before} entries for 400 renewals")
    check_eq(call(third, "SESSION.CLOSE", session), 1, "CLOSE")
    check_eq(call(first, "LOCK.LIST"), [b"0", [b"own"]], "the locks after CLOSE")


def test_lists_and_the_verb() -> None:
    node = start().nodes[0]
    names = [f"job:{number}".encode() for number in range(250)]
    grants = call(node, "LOCK.ACQUIREALL", len(names), *names, "me", "TTL", LONG)
    found, cursor = [], b"0"
    while not found or cursor != b"0":
        cursor, page = call(node, "LOCK.LIST", cursor, "COUNT", 40)
        check(len(page) <= 40, f"a page of {len(page)} names")
        found += page
    check_eq(sorted(found), sorted(names), "all pages")
    check_eq(call(node, "LOCK.LIST", "MATCH", "job:249")[1], [names[-1]], "MATCH")
    words = [BINARY, "locks", "--connect", f"127.0.0.1:{node.port}"]
    rows = json.loads(subprocess.run([*words, "--json"], capture_output=True, check=True).stdout)
    wanted = {name.decode(): grant[0].decode() for name, grant in zip(names, grants)}
    check_eq({row["name"]: row["token"] for row in rows}, wanted, "dougong locks --json")
    table = subprocess.run(words, capture_output=True, check=True, text=True).stdout
    check_eq(table.split()[:4], ["NAME", "MODE", "OWNER", "TOKEN"], "dougong locks")


def test_lists_that_ask_groups_ahead() -> None:
    node = Cluster(count=1, groups=64).start().nodes[0]
    crowded = keys_of_all_groups(64)[40]  # Its names take more than one answer.
    names = [f"{number}:job".encode() for number in range(60)]
    names += [f"{{{crowded}}}:{number}:{'x' * 4000}".encode() for number in range(300)]
    with node.client() as client:
        client.pipeline([("LOCK.ACQUIRE", name, "me", "TTL", LONG) for name in names])
        listed = [as_dict(row)["name"] for row in client.call("DOUGONG", "LOCKS")]
        check_eq(sorted(listed), sorted(names), "DOUGONG LOCKS")
        for count in 3, 7, 25, 1000:
            found, cursor = [], b"0"
            while not found or cursor != b"0":
                cursor, page = client.call("LOCK.LIST", cursor, "COUNT", count)
                check(len(page) <= count, f"{len(page)} names for COUNT {count}")
                found += page
            check_eq(found, listed, f"the pages of {count}")


def test_notices() -> None:
    cluster = start()
    leader = leader_of(cluster, NAME)
    for node in (leader, others(cluster, leader)[0]):
        holder, waiter, listener = Resp3(node), Resp3(node), node.client(WAIT_SECONDS)
        listener.call("SUBSCRIBE", f"__lock__:{NAME}")
        old = holder.call("LOCK.ACQUIRE", NAME, "old", "TTL", 1500)[0]
        new = waiter.call("LOCK.ACQUIRE", NAME, "new", "WAIT", LONG)[0]
        waiter.call("LOCK.ACQUIRE", NAME, "new", "DATA", "address")
        waiter.call("LOCK.RELEASE", NAME, "new", new)
        pushes = [[b"lock", event, NAME.encode(), old] for event in (b"danger", b"lost")]
        check_eq(holder.wait_pushes(2), pushes, "the holder's pushes")
        check_eq(waiter.wait_pushes(1), [[b"lock", b"granted", NAME.encode(), new]], "the waiter's")
        wanted = [b"%s %s old" % (event, old) for event in (b"granted", b"danger", b"lost")]
        wanted += [b"%s %s new" % (event, new) for event in (b"granted", b"changed", b"released")]
        check_eq([listener.read()[2] for _ in wanted], wanted, "the channel")


def test_restarts_and_a_new_cluster() -> None:
    """L13 and L14."""
    cluster = start()
    node = cluster.nodes[0]
    session = call(node, "SESSION.OPEN", "TTL", LONG)
    tokens = [acquire(node, name, session) for name in NAMES]
    for stop in (cluster.kill_all, cluster.stop_all):
        stop()
        cluster.spawn()
        wait_until(lambda: cluster.takes_writes(node), WAIT_SECONDS, "the cluster is back")
        check_eq(call(node, "SESSION.KEEPALIVE", session), LONG, "KEEPALIVE")
        check_eq([acquire(node, name, session) for name in NAMES], tokens, "the tokens")
    check_eq(call(node, "SESSION.CLOSE", session), 1, "CLOSE")
    later = acquire(node, NAME, "me")
    cluster.kill_all()
    check(tokens[0] < later, "the token after the restarts")
    anew = Cluster(groups=1, more=PATIENT)
    anew.spawn()
    wait_until(lambda: anew.takes_writes(anew.nodes[0]), WAIT_SECONDS, "the very first write")
    check(later < int(call(anew.nodes[0], "OBJECT", "VERSION", anew.keys[1])), "its version")
    check(later < acquire(anew.nodes[0], NAME, "me"), "the token of a cluster that is built anew")


@long("src/model/lock")
def test_an_upgrade() -> None:
    """The counter rises with the level. L23: a later exchange of each node keeps the lock."""
    cluster = Cluster(groups=GROUPS, more=PATIENT)
    for node in cluster.nodes:
        node.binary = binary_of(FIRST)
    first = cluster.start().nodes[0]

    def exchange(node: Node) -> None:
        check_eq(node.stop(), 0, "exit status")
        node.binary = BINARY
        node.start()
        cluster.wait_ready()

    exchange(first)
    check_error(call(first, "LOCK.ACQUIRE", NAME, "me"), "ERR the command 'lock.acquire' needs", 1)
    for node in cluster.nodes[1:]:
        exchange(node)
    wait_until(lambda: call(first, "SESSION.LIST") == [], WAIT_SECONDS, "the level")
    token = acquire(first, NAME, "me")
    check(abs(token / 1024 / 1000 - time.time()) < 600, f"token {token} is not of this time")
    check(int(call(first, "OBJECT", "VERSION", cluster.keys[1])) < 1000, "an old key's version")
    for node in cluster.nodes:
        exchange(node)
    check_eq(call(first, "LOCK.EXTEND", NAME, "me", token), LONG, "EXTEND")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
