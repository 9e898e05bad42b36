#!/usr/bin/env python3
"""Random requests of several sessions get ZooKeeper's replies, Stats, errors and events.

A zxid is compared by the step that first showed it, and an owner by the number of its session.
"""

import random
import time
from collections import Counter

import helpers  # noqa: F401
import zk
from lib import check, check_eq, long, run, seed, shorten, wait_until

SESSIONS = 4
# ZooKeeper 3.8 keeps one mode for all watches of a connection on a path. So only this session has
# lasting watches, it has no others, and their mode follows from the path.
LASTING = 0
SECRETS = ["ann:one", "bob:two", "ann:wrong"]
IDS = [("world", "anyone")] * 4 + [("auth", "")] + [("digest", zk.digest(s)) for s in SECRETS[:2]]
IDS += [("ip", network) for network in ["127.0.0.1", "127.0.0.0/9", "127.128.0.0/9"]]
BAD_IDS = [("world", "me"), ("digest", "a"), ("digest", "a:b:c"), ("ip", "127.0.0.1/33"), ("x", "")]
ODD_ENDINGS = [
    "/",
    "//a",
    "/.",
    "/..",
    "/...",
    "/a\1",
    "/\x7f",
    "/é",
    "/斗",
    "/\ue000",
    "/\U00010000",
]
ODD_PATHS = ["a", "a/b", "/zookeeper/config", "/a\0"]
READS = {3, 4, 6, 8, 9, 12, 18, 22, 100, 103, 104, 106, 107}
HOUR_MS = 3_600_000


class Side:
    """The sessions of one server. Each action returns what must be the same on the other."""

    def __init__(self, ports):
        self.ports = ports
        self.zxids = [0]  # of each step
        self.steps = {0: 0}
        self.times = {0: 0}
        self.owners = {0: 0}
        self.clients = [self.connect() for _ in range(SESSIONS)]

    def connect(self, resume=None):
        self.ports.append(self.ports.pop(0))
        client = zk.Client(self.ports[0], resume=resume)
        self.owners.setdefault(client.session, len(self.owners))
        return client

    def moment(self, zxid, time_ms):
        if zxid not in self.times:
            check(abs(time_ms - time.time() * 1000) < HOUR_MS, f"the time {time_ms}")
        return self.steps[zxid], self.times.setdefault(zxid, time_ms) == time_ms

    def general(self, value):
        if isinstance(value, zk.Stat):
            czxid, ctime = self.moment(value.czxid, value.ctime)
            mzxid, mtime = self.moment(value.mzxid, value.mtime)
            value = value._replace(czxid=czxid, ctime=ctime, mzxid=mzxid, mtime=mtime)
            return value._replace(pzxid=self.steps[value.pzxid], owner=self.owners[value.owner])
        return list(map(self.general, value)) if isinstance(value, (list, tuple)) else value

    def ask(self, who, request):
        zxid, error, value = self.clients[who].call(request)
        check(request.opcode == 100 or zxid >= self.zxids[-1], "a zxid has gone back")
        self.steps.setdefault(zxid, len(self.zxids))
        self.zxids.append(max(zxid, self.zxids[-1]))
        if request.opcode == 6 and not error:
            value[0].sort()  # ZooKeeper puts the digests for "auth" in the order of a hash table.
        return error, self.general(value)

    def events(self):
        for client in self.clients:
            client.send(zk.sync())
        events = []
        for client in self.clients:
            check_eq(client.read().error, 0, "sync")
            events.append(client.events)
            client.events = []
        return events

    def call(self, who, request):
        """The last field counts the events that have preceded the reply."""
        error, value = self.ask(who, request)
        early = len(self.clients[who].events)
        # A wrong event behind a read shows up in a later step.
        return error, value, [] if request.opcode in READS else self.events(), early

    def end(self, who):
        """Ephemerals go in no certain order."""
        error, _ = self.ask(who, zk.CLOSE)
        self.clients[who].drop()
        with self.connect(self.clients[who]) as late:
            refusal = late.session, late.timeout_ms
        self.clients[who] = self.connect()
        return error, refusal, list(map(sorted, self.events()))

    def move(self, who, steps_ago, lists):
        with self.clients[who] as old:
            self.clients[who] = self.connect(old)
        check_eq(self.clients[who].session, old.session, "the session that has moved")
        return self.call(who, zk.set_watches(self.zxids[-steps_ago:][0], *lists))


class OwnSide(Side):
    """In ZooKeeper 3.8.0, checkWatches also finds the watches of other connections. So it is
    compared with removeWatches, which does not."""

    def ask(self, who, request):
        if request.opcode != 18:
            return super().ask(who, request)
        checked = self.clients[who].call(request._replace(opcode=17))
        error, value = super().ask(who, request)
        check_eq(checked.error, error, "checkWatches before removeWatches")
        return error, value


class Grammar(random.Random):
    """Makes the steps of a sequence, on a few paths below a root of its own."""

    def __init__(self, number):
        super().__init__(number)
        self.root = f"/{number}"
        self.made = [self.root]

    def path(self):
        path = self.choice(self.made[-10:] + [self.root])
        if self.random() < 0.04:
            return self.choice([path + ending for ending in ODD_ENDINGS] + ODD_PATHS)
        return path if self.random() < 0.75 else f"{path}/{self.choice('ab7')}"

    def watched(self):
        return self.choice(self.made[-10:] + [self.root]) + self.choice(["", "", "/a", "/b"])

    def data(self):
        size = self.choice([None, 0, 3, 3, 3, 1024, 1025, 20000])
        return None if size is None else self.randbytes(size)

    def version(self):
        return self.choice([-1] * 6 + [0, 0, 1, 2, -2])

    def acl(self):
        ids = IDS if self.random() < 0.85 else IDS + BAD_IDS
        count = self.choice([0, 1, 2, 2, 3, 3, 4, 5])
        return [(self.choice([31, self.randrange(32)]), *self.choice(ids)) for _ in range(count)]

    def create(self):
        mode = self.choice([0, 0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 6] * 3 + [7, -1])
        # A container gets no children here, because its end would be a matter of time.
        name = "box" if mode == zk.CONTAINER else self.choice(["a", "b", "7"] * 3 + [""])
        path = self.path() if mode == 0 and self.random() < 0.2 else f"{self.path()}/{name}"
        acl = zk.OPEN if self.random() < 0.75 else self.acl()
        ttl = self.choice([HOUR_MS] * 6 + [0, -1, 2**40 - 1, 2**40])
        opcode = self.choice([1, 15]) if mode < zk.CONTAINER else None
        return zk.create(path, self.data(), mode, acl, ttl, opcode)

    def change(self):
        path = self.path()
        deleted = path + self.choice([""] * 9 + ["/box"]) if path != self.root else "/zookeeper"
        others = [
            zk.delete(deleted, self.version()),
            zk.set_data(path, self.data(), self.version()),
        ]
        return self.create() if self.random() < 0.45 else self.choice(others)

    def multi(self):
        path = self.watched() + "/m"
        related = [zk.create(path, self.data()), zk.set_data(path, self.data(), 0)]
        related += [zk.create(path + "/x", mode=zk.EPHEMERAL), zk.check_version(path, 1)]
        related += [zk.delete(path + "/x"), zk.delete(path), zk.create(path), zk.delete(path)]
        parts = related[: self.choice([0, 0, 0, 3, 6, 7, 8])]
        for _ in range(self.randrange(4)):
            checked = zk.check_version(self.path(), self.version())
            parts.insert(self.randint(0, len(parts)), self.choice([self.change()] * 3 + [checked]))
        return zk.multi(*parts)

    def read(self, who):
        path, watch = self.path(), who != LASTING and self.random() < 0.7
        parts = [self.choice([zk.get, zk.children])(self.path(), watch) for _ in range(3)]
        usual = [zk.exists(path, watch), zk.get(path, watch)]
        usual += [zk.children(path, watch, self.random() < 0.5)]
        rare = [zk.get_acl(path), zk.descendants(path), zk.ephemerals(path), zk.multi_read(*parts)]
        rare += [self.choice([zk.WHO_AM_I, zk.descendants("/"), zk.get(""), zk.sync(self.root)])]
        return self.choice(usual * 3 + rare)

    def about_watches(self, who):
        path = self.watched()
        if who == LASTING and self.random() < 0.7:
            return zk.add_watch(path, recursive=path.count("/") % 2)
        kind = 3 if who == LASTING else self.randint(1, 3)
        return zk.remove_watches(path, kind)

    def restored(self, who):
        lists = [sorted({self.watched() for _ in range(self.randrange(3))}) for _ in range(3)]
        return lists if who != LASTING else [[], [], [], [self.root + "/a"], [self.root]]

    def step(self):
        who = self.randrange(SESSIONS)
        guarded = self.path()
        guarded += "/b" if guarded == self.root else ""
        productions = [
            (34, lambda: (Side.call, who, self.change())),
            (34, lambda: (Side.call, who, self.read(who))),
            (10, lambda: (Side.call, who, self.multi())),
            (10, lambda: (Side.call, who, self.about_watches(who))),
            (4, lambda: (Side.call, who, zk.set_acl(guarded, self.acl(), self.version()))),
            (3, lambda: (Side.call, who, zk.auth(self.choice(SECRETS)))),
            (2, lambda: (Side.move, who, self.randint(1, 30), self.restored(who))),
            (1, lambda: (Side.end, who)),
        ]
        weights, makers = zip(*productions)
        return self.choices(makers, weights)[0]()

    def learn(self, request, error, value):
        """Most requests should name nodes that exist."""
        if error == zk.NO_NODE and request.opcode in (2, 4, 5):
            gone = zk.Reader(request.body).text()
            self.made = [path for path in self.made if path != gone]
        elif not error and request.opcode in (1, 15, 21):
            path = value if request.opcode == 1 else value[0]
            self.made += [path] if path.startswith(self.root) else []


def compare(groups, sequences, steps=250):
    """Returns how often each error, each event and the success of each opcode has occurred."""
    original = zk.ZooKeeper().start()
    nodes = zk.Cluster(groups=groups).start().nodes
    sides = OwnSide([node.zk_port for node in nodes]), Side([original.port])
    seen = Counter()

    def both(grammar, action, *args):
        got, wanted = (action(side, *args) for side in sides)
        if got != wanted:
            what = f"{grammar.root}, step {len(sides[0].zxids)}: {action.__name__}{shorten(args)}"
            check(False, f"{what}\n   got {shorten(got, 2000)}\nwanted {shorten(wanted, 2000)}")
        error, value, events, *_ = wanted
        seen.update(("event", kind) for of_one in events for kind, _ in of_one)
        seen["error", error] += 1
        if action is Side.call:
            seen["opcode", args[1].opcode] += not error
            grammar.learn(args[1], error, value)

    first = seed() * 1000 + groups * sequences
    for grammar in map(Grammar, range(first, first + sequences)):
        both(grammar, Side.call, 1, zk.create(grammar.root))
        for _ in range(steps):
            both(grammar, *grammar.step())
        for path in grammar.made:
            both(grammar, Side.call, 1, zk.exists(path))
    events = sum(seen["event", kind] for kind in range(1, 5))
    print(f"{len(sides[0].zxids) - 1} replies and {events} events agree")
    return seen


def test_random_requests():
    compare(groups=1, sequences=2)


@long("src/model/znode/", "src/ports/watches/", "src/ports/front/zookeeper/", "src/shard/znodes/")
def test_many_random_requests_meet_every_outcome():
    seen = compare(groups=16, sequences=40)
    wanted = {
        "error": [-8, -101, -102, -103, -108, -110, -111, -114, -121],
        "event": range(1, 5),
        "opcode": [*range(1, 10), 12, 14, 15, 18, 19, 21, 22, 100, 103, 104, 106, 107],
    }
    missing = [(kind, n) for kind, numbers in wanted.items() for n in numbers if not seen[kind, n]]
    check_eq(missing, [], "what has never occurred")


@long("src/model/znode/")
def test_a_wide_and_heavy_tree_is_read_back_from_disk():
    cluster = zk.Cluster(count=1, more=["--cache-memory", "16mb"]).start()
    node, data = cluster.nodes[0], bytes(range(256)) * 4095
    client = zk.Client(node.zk_port, seconds=120)
    client.ok(zk.create("/wide"))
    for mode in [zk.SEQUENTIAL] * 80 + [zk.EPHEMERAL_SEQUENTIAL] * 20:
        client.ok(zk.multi(*[zk.create("/wide/n", mode=mode)] * 1000))
    for i in range(70):
        client.ok(zk.create(f"/heavy{i}", data, zk.EPHEMERAL))
    client.ok(zk.multi(*(zk.create("/d" * depth) for depth in range(1, 257))))
    client.drop()
    node.stop()
    cluster.start()
    client = zk.Client(node.zk_port, resume=client, seconds=120)
    names = [f"n{i:010}" for i in range(100_000)]
    check_eq(client.ok(zk.children("/wide")), names, "the children")
    check_eq(client.ok(zk.get("/heavy7"))[0], data, "the data")
    heavy = zk.multi_read(*(zk.get(f"/heavy{i}") for i in range(70)))
    check_eq(client.call(heavy).error, zk.MARSHALLING_ERROR, "a reply beyond the limit")
    client.ok(zk.delete("/d" * 256))
    check_eq(client.ok(zk.descendants("/d")), 254, "the descendants")
    client.close()
    client = zk.Client(node.zk_port, seconds=120)
    left = 3 + 80_001 + 255
    wait_until(lambda: client.ok(zk.descendants("/")) == left, 120, "all ephemerals are gone")
    check_eq(client.ok(zk.children("/wide")), names[:80_000], "the children that are left")


if __name__ == "__main__":
    tests = [
        test_random_requests,
        test_many_random_requests_meet_every_outcome,
        test_a_wide_and_heavy_tree_is_read_back_from_disk,
    ]
    run(tests, 900)
