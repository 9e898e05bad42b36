"""The suites `streams` and `streams8`: entries, consumer groups and their payloads."""

from generator import SPOILED_MODULES, production
from sequence import RESP2, RESP3, Sequence, Step
from suites import MOVES, Focused

STREAMS: dict = {}
LATER: dict = {}
AROUND = dict(MOVES)
SPOILED_MODULES.add(__name__)

FUTURE_MS = 9 * 10**12  # Behind such an id, "*" does not depend on the clock.
MOST = b"18446744073709551615"
ODD_IDS = [b"0", b"0-0", b"-", b"+", b"$", b"1-", b"-1", b"1--1", b"x", b"007", b" 5", MOST + b"0"]
ODD_IDS += [MOST, MOST + b"-" + MOST, b"(0-0", b"(" + MOST + b"-" + MOST, b"(-", b"5-*"]
GROUPS = [b"g", b"g", b"g", b"streams", b"G" * 70 + b"b", b"G" * 70 + b"a"]
CONSUMERS = [b"ann", b"ann", b"bob", b"", b"c" * 64, *(b"c" * 64 + b"%d" % n for n in range(3))]
STRINGS = [b"f", b"", b"12", b"-5000", b"\x00\xff", b"v" * 64, b"v" * 255]
LONG_STRINGS = [b"w" * size for size in (122, 123, 4090, 16378)]
HOUR = b"3600000"
OWN_FIELDS = (b"radix-tree", b"idmp-", b"pids-", b"iids-", b"nacked-")
LAG_FIELDS = (b"entries-read", b"lag")
TIME_FIELDS = (b"idle", b"inactive", b"seen-time", b"active-time")


def timeless(reply: tuple, hidden: tuple) -> tuple:
    """Leaves of each time only whether it is known, and of an idle time its hours."""
    kind, items = reply
    if kind == "-":  # Only Redis 8 names "+" in this error.
        return kind, items.replace(b"an ID, '+', or", b"an ID or")
    if kind not in "*%" or not items:
        return reply
    if items[0] in (("$", b"name"), ("$", b"length")):
        pairs = [(name, value) for (_, name), value in zip(items[::2], items[1::2])]
        pairs = [(n, (":", min(v[1], 0)) if n in TIME_FIELDS else v) for n, v in pairs]
        items = [x for n, v in pairs if not n.startswith(hidden) for x in (("$", n), v)]
    elif len(items) in (3, 4) and "".join(k for k, _ in items) in ("$::", "$$::"):
        hours = items[-2][1] // int(HOUR)
        items = [*items[:-2], (":", min(hours, 9)), items[-1]]
    return kind, [timeless(item, hidden) for item in items]


def maybe(g, chance: float, *words) -> list:
    return list(words) if g.chance(chance) else []


def count(g) -> list:
    return maybe(g, 0.8, g.word("COUNT"), g.pick([1, 1, 2, 5, 40, 200, 0, -1]))


def trimming(g) -> list:
    """How much "~" leaves is each server's own business, unless it is everything."""
    if g.chance(0.1):
        return [b"MAXLEN", b"~", 10**6, b"LIMIT", g.pick([0, 1000, -1])]
    by = [b"MAXLEN", g.pick([0, 3, 30, 100, 400, 400])] if g.chance(0.7) else [b"MINID", g.id()]
    return [by[0], *maybe(g, 0.3, b"="), by[1], *maybe(g, 0.03, b"LIMIT", 5)]


@production(14, STREAMS)
def xadd(g) -> list:
    options = maybe(g, 0.1, b"NOMKSTREAM") + (trimming(g) if g.chance(0.15) else [])
    wish = g.next_id() if g.chance(0.9) else g.pick([g.id(0), b"0-0", b"0-*", b"x", b"*-1"])
    return [b"XADD", g.key(), *options, wish, *g.pairs()]


@production(1, STREAMS)
def fill(g) -> Step:
    key = g.key()
    adds = [[b"XADD", key, g.next_id(), *g.pairs()] for _ in range(g.pick([5, 5, 30, 150]))]
    return Step([*adds, [b"XADD", key, b"*", b"f", b"v"]])


@production(2, STREAMS)
def xtrim(g) -> list:
    return [b"XTRIM", g.key(), *trimming(g)]


@production(3, STREAMS)
def xdel(g) -> list:
    return [b"XDEL", g.key(), *g.ids()]


@production(1, STREAMS)
def xsetid(g) -> list:
    options = maybe(g, 0.3, b"ENTRIESADDED", g.pick([0, 5, 5000, -1]))
    options += maybe(g, 0.3, b"MAXDELETEDID", g.id())
    return [b"XSETID", g.key(), g.pick([g.id(0), b"%d" % (g.ms + 1)]), *options]


@production(7, STREAMS)
def xrange(g) -> list:
    borders = [g.border(b"-"), g.border(b"+")]
    if g.chance(0.2):
        return [g.pick([b"XLEN", b"TYPE"]), g.key()]
    if g.chance(0.5):
        return [b"XREVRANGE", g.key(), *reversed(borders), *count(g)]
    return [b"XRANGE", g.key(), *borders, *count(g)]


@production(4, STREAMS)
def xread(g) -> list:
    keys = g.keys(3)
    ids = [g.pick([g.id(), g.id(), b"0", b"$"]) for _ in keys]
    return [b"XREAD", *count(g), g.word("STREAMS"), *keys, *ids]


@production(16, STREAMS)
def xreadgroup(g) -> list:
    keys = g.keys(g.pick([1, 1, 3]))
    ids = [g.pick([b">", b">", b">", b">", b"0", g.id()]) for _ in keys]
    options = [b"GROUP", g.group(), g.consumer(), *count(g), *maybe(g, 0.1, b"NOACK")]
    return [b"XREADGROUP", *options, b"STREAMS", *keys, *ids]


@production(8, STREAMS)
def xack(g) -> list:
    return [b"XACK", g.key(), g.group(), *g.ids()]


@production(8, STREAMS)
def position(g) -> list:
    verb = g.pick([b"CREATE", b"CREATE", b"SETID"])
    options = maybe(g, 0.1, b"ENTRIESREAD", g.pick([0, -1, -2])) + maybe(g, 0.2, b"MKSTREAM")
    return [b"XGROUP", verb, g.key(), g.group(), g.pick([b"0", b"$", g.id(0)]), *options]


@production(3, STREAMS)
def members(g) -> list:
    verb = g.pick([b"DESTROY", b"CREATECONSUMER", b"DELCONSUMER", b"DELCONSUMER"])
    return [b"XGROUP", verb, g.key(), g.group(), *([] if verb == b"DESTROY" else [g.consumer()])]


@production(7, STREAMS)
def xpending(g) -> list:
    query = [*maybe(g, 0.3, b"IDLE", HOUR), g.border(b"-"), g.border(b"+"), g.pick([0, 3, 100])]
    return [b"XPENDING", g.key(), g.group(), *maybe(g, 0.6, *query, *maybe(g, 0.4, g.consumer()))]


@production(6, STREAMS)
def xclaim(g) -> list:
    options = maybe(g, 0.3, b"IDLE", 9_000_000) + maybe(g, 0.1, b"TIME", g.pick([5, -1, 2**62]))
    options += maybe(g, 0.2, b"RETRYCOUNT", 7) + maybe(g, 0.3, b"FORCE") + maybe(g, 0.3, b"JUSTID")
    options += maybe(g, 0.1, b"LASTID", g.id(0))
    return [b"XCLAIM", g.key(), g.group(), g.consumer(), g.pick([0, 0, HOUR]), *g.ids(), *options]


@production(5, STREAMS)
def xautoclaim(g) -> list:
    query = [g.pick([0, 0, HOUR]), g.border(b"-"), *count(g), *maybe(g, 0.4, b"JUSTID")]
    return [b"XAUTOCLAIM", g.key(), g.group(), g.consumer(), *query]


@production(9, STREAMS)
def xinfo(g) -> list:
    full = maybe(g, 0.5, b"FULL", *maybe(g, 0.5, b"COUNT", g.pick([2, -1])))
    what, *rest = g.pick([[b"STREAM", *full], [b"GROUPS"], [b"CONSUMERS", g.group()]])
    return [b"XINFO", what, g.key(), *rest]


def references(g) -> list:
    return maybe(g, 0.8, g.word(g.pick(["KEEPREF", "DELREF", "ACKED", "ACKED"])))


@production(14, LATER)
def xdelex(g) -> list:
    ids = g.ids()
    start = g.pick([[b"XDELEX", g.key()], [b"XACKDEL", g.key(), g.group()]])
    return [*start, *references(g), b"IDS", len(ids), *ids]


@production(3, LATER)
def trim_with_references(g) -> list:
    return [b"XTRIM", g.key(), *trimming(g), *references(g)]


@production(1, LATER)
def last_entry(g) -> Step:
    return Step([[b"XREAD", b"STREAMS", g.key(), b"+"]])


@production(20, AROUND)
def multi(g) -> Step:
    steps = [step for _ in range(g.pick([1, 3, 6])) for step in g.steps_of(g.productions)]
    return Step([[b"MULTI"], *(command for s in steps for command in s.commands), [b"EXEC"]])


@production(10, AROUND)
def script(g) -> Step:
    add = b"redis.pcall('XADD', KEYS[1], ARGV[1], 'f', 'v')"
    read = b"redis.pcall('XREADGROUP', 'GROUP', 'g', 'lua', 'COUNT', 3, 'STREAMS', KEYS[2], '>')"
    return Step([[b"EVAL", b"return {%s, %s}" % (add, read), b"2", g.key(), g.key(), g.next_id()]])


@production(6, AROUND)
def payload(g) -> list[Step]:
    """What each side has dumped is restored on both."""
    key = g.key()
    restore = [b"RESTORE", key, b"0", b"?", b"REPLACE"]
    return [Step([[b"DUMP", g.key()], restore, whole(key)], how="crosswise")]


@production(4, AROUND)
def other_type(g) -> Step:
    key = g.key()
    uses = [command for _ in range(4) for command in g.steps_of(g.productions)[0].commands[:1]]
    before = [[name, key] for name in (b"GET", b"SORT", b"LLEN")] + [[b"OBJECT", b"ENCODING", key]]
    return Step([*before, [b"SET", key, b"1"], *uses, [b"DEL", key]])


@production(4, AROUND)
def getkeys(g) -> Step:
    words = g.pick([xread, xreadgroup, xinfo, position])(g)
    words = [word if isinstance(word, bytes) else b"%d" % word for word in words]
    return Step([[b"COMMAND", b"GETKEYS", *words]])


def whole(key: bytes) -> list:
    return [b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"]


class Streams(Focused):
    reference = "redis74"
    productions = STREAMS
    hidden = OWN_FIELDS
    long_strings = LONG_STRINGS
    steps = 500
    ms = FUTURE_MS

    def key(self) -> bytes:
        return self.random.choices(self.keys_of(b"stream"), [3, 1, 2])[0]

    def group(self) -> bytes:
        return self.pick(GROUPS)

    def consumer(self) -> bytes:
        return self.pick(CONSUMERS)

    def pairs(self) -> list[bytes]:
        pool = self.long_strings if self.chance(0.01) else STRINGS
        return self.random.choices(pool, k=self.pick([2, 2, 2, 6]))

    def next_id(self) -> bytes:
        self.ms += 1
        return b"%d" % self.ms + self.pick([b"", b"-0", b"-*", b"-*", b"", b"-3"])

    def id(self, odd_chance: float = 0.04) -> bytes:
        if self.chance(odd_chance):
            return self.pick(ODD_IDS)
        return b"%d" % (self.ms - self.random.randrange(self.pick([4, 30, 200])))

    def ids(self) -> list[bytes]:
        first = int(self.id(0))
        run = [b"%d-0" % (first + n) for n in range(self.pick([0, 0, 3, 40]))]
        return run + [self.id() for _ in range(self.pick([1, 3]))]

    def border(self, outermost: bytes) -> bytes:
        return self.pick([outermost, outermost, self.id(), b"(" + self.id()])

    def spoil(self, args: list) -> list:
        """Nothing may come to depend on the clock."""
        spoiled = super().spoil(args)
        return args if b"*" in spoiled else spoiled

    def sequence(self, is_alone: bool = False) -> Sequence:
        steps: list[Step] = []
        while len(steps) < self.steps:
            steps += self.steps_of(AROUND if self.chance(0.06) else self.productions)
        steps.append(Step([whole(key) for key in self.keys_of(b"stream")]))
        for at, step in enumerate(steps):
            step.connection = RESP3 if at // 60 % 2 else RESP2
            step.normalize = lambda replies: [timeless(reply, self.hidden) for reply in replies]
        return Sequence(self.seed, self.databases, steps, is_alone)


class LaterStreams(Streams):
    """Redis 8 reckons the lag differently from Redis 7.4, which the other suite compares."""

    reference = "redis8"
    productions = STREAMS | LATER
    hidden = OWN_FIELDS + LAG_FIELDS
    long_strings = LONG_STRINGS[:-1]  # Redis 7 and 8 disagree on listpacks with the last size.
