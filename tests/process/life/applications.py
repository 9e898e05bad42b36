"""Applications that note what they were told, and afterwards check the cluster against that.

Each has a bounded set of keys, so that a steady load needs a steady amount of space.
"""

import json
import random
import threading
import time

import zk
from lib import ReplyError, check, check_eq
from load import value_of

# These errors promise that the command has no effect.
REFUSALS = {"CLUSTERDOWN", "TRYAGAIN", "MISCONF", "READONLY", "LOADING", "EXECABORT", "FENCED"}


class Refused(Exception):
    pass


class Unknown(Exception):
    pass


def judged(reply):
    if not isinstance(reply, ReplyError):
        return reply
    code = reply.partition(" ")[0]
    check(code in REFUSALS or code == "UNKNOWNRESULT", f"an error that no fault explains: {reply}")
    raise (Refused if code in REFUSALS else Unknown)(reply)


def ask(client, *words):
    return judged(client.call(*words))


def transact(client, *commands):
    replies = client.pipeline([("MULTI",), *commands, ("EXEC",)])
    return [judged(reply) for reply in judged(replies[-1])]


class Count:
    """Some writes that each add one to a number."""

    def __init__(self):
        self.told = self.unknown = 0

    def add(self, write):
        self.unknown += 1
        try:
            write()
            self.told += 1
        except Refused:
            self.unknown -= 1
            raise
        self.unknown -= 1

    def check(self, found, what):
        text = f"{what}: {found}, but {self.told} were acknowledged and {self.unknown} are unknown"
        check(self.told <= found <= self.told + self.unknown, text)


class Worker(threading.Thread):
    """It repeats a step on one node, and goes to another after a failure and now and then."""

    def __init__(self, world, step, rest, connect=lambda node: node.client()):
        super().__init__(daemon=True)
        self.world, self.step, self.rest, self.connect = world, step, rest, connect
        self.steps = 0
        self.stepped_at = time.monotonic()
        self.longest_pause = 0.0
        self.failure = None
        self.must_end = False

    def run(self):
        while not self.must_end and self.failure is None:
            try:
                with self.connect(random.choice(self.world.nodes())) as connection:
                    self.work(connection)
            except (OSError, EOFError, Refused, Unknown):
                time.sleep(0.1)
            except Exception as error:
                self.failure = error

    def work(self, connection):
        for _ in range(500):
            if self.must_end:
                return
            self.step(connection)
            now = time.monotonic()
            self.longest_pause = max(self.longest_pause, now - self.stepped_at)
            self.stepped_at = now
            self.steps += 1
            time.sleep(self.rest)


class Values:
    """It overwrites values, and reads some of them through the same connection."""

    KEYS, BATCH, BYTES = 10_000, 20, 500

    def __init__(self, world):
        self.version = 0
        self.told = {}
        self.unknown = {}
        self.workers = [Worker(world, self.write, 0.05)]

    def check_values(self, client, numbers):
        for number, value in zip(numbers, ask(client, "MGET", *(f"value:{n}" for n in numbers))):
            version = value and int(value.split()[0])
            possible = {self.told.get(number), *self.unknown.get(number, ())}
            check(version in possible, f"value:{number} has version {version}, not {possible}")
            check(value is None or value == value_of(str(version), self.BYTES), "a changed value")

    def write(self, client):
        versions = range(self.version + 1, self.version + 1 + self.BATCH)
        self.version = versions[-1]
        for version in versions:
            self.unknown.setdefault(version % self.KEYS, set()).add(version)
        sets = [("SET", f"value:{v % self.KEYS}", value_of(str(v), self.BYTES)) for v in versions]
        replies = client.pipeline(sets)
        for version, reply in zip(versions, replies):
            if reply == "OK":
                self.told[version % self.KEYS] = version
            if not reply.startswith("UNKNOWNRESULT"):
                self.unknown[version % self.KEYS].remove(version)
        list(map(judged, replies))
        self.check_values(client, random.sample(range(self.KEYS), 5))

    def check(self, client):
        for first in range(0, self.KEYS, 500):
            self.check_values(client, range(first, first + 500))
        return f"{len(self.told)} values have their last acknowledged version"


class Queue:
    """A job moves to its consumer's list, and leaves that together with its result."""

    FINISH = """if redis.call('LREM', KEYS[1], 1, ARGV[1]) == 1 then
        if redis.call('SETBIT', KEYS[2], ARGV[1], 1) == 1 then redis.call('INCR', KEYS[3]) end
    end"""

    def __init__(self, world):
        self.told, self.refused, self.pushed = [], [], 0
        self.lists = ["working:a", "working:b"]
        self.workers = [Worker(world, self.produce, 0.03)]
        self.workers += [Worker(world, lambda c, n=n: self.consume(c, n), 0) for n in self.lists]

    def produce(self, client):
        self.pushed += 1
        try:
            ask(client, "LPUSH", "jobs", self.pushed)
        except Refused:
            self.refused.append(self.pushed)
            raise
        self.told.append(self.pushed)

    def consume(self, client, own):
        job = ask(client, "LINDEX", own, 0)
        job = job or ask(client, "BLMOVE", "jobs", own, "RIGHT", "LEFT", 1)
        if job is not None:
            ask(client, "EVAL", self.FINISH, 3, own, "done", "twice", job)
        return job

    def check(self, client):
        for own in self.lists:
            while self.consume(client, own) is not None:
                pass
        bits = ask(client, "GET", "done").ljust(self.pushed // 8 + 1, b"\0")
        done = {job for job in range(self.pushed + 1) if bits[job // 8] & 0x80 >> job % 8}
        check_eq(sorted(set(self.told) - done), [], "the acknowledged jobs that are missing")
        check_eq(sorted(done & set(self.refused)), [], "the refused jobs that were done")
        check_eq(ask(client, "GET", "twice"), None, "the jobs that were done twice")
        return f"each of {len(self.told)} acknowledged jobs was done once"


class Bank:
    """Transfers span groups. An auditor sums all accounts meanwhile."""

    ACCOUNTS = [f"account:{number}" for number in range(100)]

    def __init__(self, world):
        self.counts = {"transfers:a": Count(), "transfers:b": Count()}
        self.workers = [
            Worker(world, lambda c, n=n: self.transfer(c, n), 0.05) for n in self.counts
        ]
        self.workers.append(Worker(world, self.audit, 0.2))

    def transfer(self, client, name):
        payer, payee = random.sample(self.ACCOUNTS, 2)
        amount = random.randrange(1, 1000)
        commands = ("DECRBY", payer, amount), ("INCRBY", payee, amount), ("INCR", name)
        self.counts[name].add(lambda: transact(client, *commands))

    def audit(self, client):
        balances = ask(client, "MGET", *self.ACCOUNTS)
        check_eq(sum(int(balance or 0) for balance in balances), 0, "the sum of the accounts")

    def check(self, client):
        self.audit(client)
        for name, count in self.counts.items():
            count.check(int(ask(client, "GET", name)), name)
        return f"the accounts add up after {sum(c.told for c in self.counts.values())} transfers"


class Locks:
    """Holders read a number and write the next. Now and then one sleeps beyond its lease."""

    LEASE_MS = 1000

    def __init__(self, world):
        self.written = []
        self.counts = {"ann": Count(), "bob": Count()}
        self.workers = [Worker(world, lambda c, n=n: self.hold(c, n), 0.05) for n in self.counts]

    def hold(self, client, name):
        owner = f"{name}:{random.getrandbits(64)}"
        grant = ask(client, "LOCK.ACQUIRE", "door", owner, "TTL", self.LEASE_MS, "WAIT", 3000)
        if grant is None:
            raise Refused
        number = int(ask(client, "GET", "guarded") or 0) + 1
        if random.random() < 0.002:
            time.sleep(1.2 * self.LEASE_MS / 1000)
        commands = ("FENCE", "door", grant[0]), ("SET", "guarded", number)
        self.counts[name].add(lambda: transact(client, *commands))
        self.written.append((number, int(grant[0])))
        ask(client, "LOCK.RELEASE", "door", owner, grant[0])

    def check(self, client):
        numbers, tokens = zip(*sorted(self.written))
        check_eq(len(set(numbers)), len(numbers), "the different numbers that holders wrote")
        check(all(a < b for a, b in zip(tokens, tokens[1:])), "the tokens do not rise")
        check(int(ask(client, "GET", "guarded")) >= numbers[-1], "the last fenced write is lost")
        return f"{len(numbers)} fenced writes have different numbers and rising tokens"


class Znodes:
    """A client of ZooKeeper counts by versions, and is a member of a group meanwhile."""

    SESSION_MS = 6000

    def __init__(self, world):
        self.world = world
        self.count = Count()
        self.workers = [Worker(world, self.step, 0.05, lambda n: n.zookeeper(self.SESSION_MS))]

    def ask(self, session, request, *expected):
        reply = session.call(request)
        if reply.error == zk.SESSION_EXPIRED:
            raise Refused
        check(reply.error in (0, *expected), f"ZooKeeper's error {reply.error} for {request}")
        return reply

    def step(self, session):
        if (reply := self.ask(session, zk.get("/count"), zk.NO_NODE)).error:
            self.ask(session, zk.create("/members"), zk.NODE_EXISTS)
            self.ask(session, zk.create("/count", b"0"), zk.NODE_EXISTS)
            return
        data, stat = reply.value
        self.count.check(int(data), "/count")
        member = self.ask(session, zk.create("/members/m", b"", zk.EPHEMERAL_SEQUENTIAL)).value

        def write():
            request = zk.set_data("/count", b"%d" % (int(data) + 1), stat.version)
            if self.ask(session, request, zk.BAD_VERSION).error:
                raise Refused

        self.count.add(write)
        self.ask(session, zk.delete(member))

    def check(self, _):
        time.sleep(2 * self.SESSION_MS / 1000)
        with self.world.nodes()[0].zookeeper(self.SESSION_MS) as session:
            self.count.check(int(session.ok(zk.get("/count"))[0]), "/count")
            check_eq(session.ok(zk.children("/members")), [], "the members of ended sessions")
        return f"a znode has its {self.count.told} acknowledged changes"


class Documents:
    """Each write is followed by a search, which must find just that document."""

    COUNT = 2000

    def __init__(self, world):
        self.version = 0
        self.told = set()
        self.workers = [Worker(world, self.write, 0.05)]
        schema = "$.version AS version NUMERIC $.colour AS colour TAG".split()
        with world.nodes()[0].client() as client:
            ask(client, "FT.CREATE", "docs", "ON", "JSON", "PREFIX", 1, "doc:", "SCHEMA", *schema)

    def write(self, client):
        self.version += 1
        key, version = f"doc:{self.version % self.COUNT}", self.version
        ask(client, "JSON.SET", key, "$", json.dumps({"version": version, "colour": "red"}))
        self.told.add(key.encode())
        found = ask(client, "FT.SEARCH", "docs", f"@version:[{version} {version}]", "NOCONTENT")
        check_eq(found, [1, key.encode()], f"the documents of version {version}")

    def check(self, client):
        found = ask(client, "FT.SEARCH", "docs", "*", "NOCONTENT", "LIMIT", 0, self.COUNT)
        check_eq(sorted(self.told - set(found[1:])), [], "the documents that the index lacks")
        return f"the index has all {len(self.told)} documents"


class Sensors:
    """Each round is repeated until it is acknowledged, so every bucket must have all its samples."""

    COUNT, BUCKET, RETENTION = 50, 10, 2000

    def __init__(self, world):
        self.time = 0
        self.workers = [Worker(world, self.add, 0.1)]
        options = "RETENTION", self.RETENTION, "DUPLICATE_POLICY", "LAST", "LABELS", "kind"
        with world.nodes()[0].client() as client:
            for i in range(self.COUNT):
                ask(client, "TS.CREATE", f"raw:{i}", *options, "raw")
                ask(client, "TS.CREATE", f"sum:{i}", *options, "sum")
                rule = "AGGREGATION", "sum", self.BUCKET
                ask(client, "TS.CREATERULE", f"raw:{i}", f"sum:{i}", *rule)

    def bucket(self, number, sensor):
        return [number * self.BUCKET, str(self.BUCKET * sensor)]

    def add(self, client):
        adds = [("TS.ADD", f"raw:{i}", self.time, i) for i in range(self.COUNT)]
        list(map(judged, client.pipeline(adds)))
        self.time += 1
        if (closed := (self.time - 1) // self.BUCKET - 1) >= 0:
            sensor = random.randrange(self.COUNT)
            words = "TS.RANGE", f"sum:{sensor}", *[closed * self.BUCKET] * 2
            check_eq(ask(client, *words), [self.bucket(closed, sensor)], f"{words}")

    def check(self, client):
        end = (self.time - 1) // self.BUCKET
        numbers = range(max(0, end - self.RETENTION // self.BUCKET + 1), end)
        span = numbers[0] * self.BUCKET, numbers[-1] * self.BUCKET
        found = ask(client, "TS.MRANGE", *span, "FILTER", "kind=sum")
        check_eq(len(found), self.COUNT, "the destinations")
        for key, _, buckets in found:
            sensor = int(key.partition(b":")[2])
            check_eq(buckets, [self.bucket(number, sensor) for number in numbers], str(key))
        return f"{self.COUNT} series have each of their last {len(numbers)} buckets"
