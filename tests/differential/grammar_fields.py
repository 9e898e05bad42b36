"""The suite `fields`: hashes whose fields expire, compared with Redis 8."""

from generator import production
from grammar_hashes import HASHES, few_fields, first_fields, pairs, whole
from grammar_keys import GONE_AFTER_MS
from sequence import Step
from suites import AROUND, Large, exact_commands

FIELDS = {name: row for name, row in HASHES.items() if "listpack" not in name}
FORMS = [("s", False), ("ms", False), ("s", True), ("ms", True)]
SETTERS = [b"HEXPIRE", b"HPEXPIRE", b"HEXPIREAT", b"HPEXPIREAT"]
OPTIONS = [b"EX", b"PX", b"EXAT", b"PXAT"]
GETTERS = [b"HTTL", b"HPTTL", b"HEXPIRETIME", b"HPEXPIRETIME"]


def listed(g, fields: list[bytes], has_values: bool = False) -> list[bytes]:
    return [g.word("FIELDS"), b"%d" % len(fields), *(pairs(g, fields) if has_values else fields)]


def some_fields(g) -> list[bytes]:
    return first_fields(g.many()) if g.chance(0.1) else few_fields(g)


def timed(g, words: list[bytes]) -> list[bytes]:
    word, form = g.pick(list(zip(words, FORMS)))
    return [g.word(word), g.time(*form)]


def shuffled(g, *parts: list[bytes]) -> list[bytes]:
    """Options may come before or behind the fields."""
    return [word for part in g.random.sample(parts, len(parts)) for word in part]


def inexact(command: list[bytes], **more) -> Step:
    """Returns a step that exact_commands keeps out of transactions."""
    return Step([command], normalize=lambda replies: replies, **more)


@production(30, FIELDS)
def hexpire(g) -> list:
    name, time = timed(g, SETTERS)
    conditions = [g.word(g.pick(["NX", "XX", "GT", "LT"])) for _ in range(g.pick([0, 0, 1, 1, 2]))]
    return [name, g.key(), time, *shuffled(g, conditions, listed(g, some_fields(g)))]


@production(20, FIELDS)
def httl(g) -> Step:
    command = [g.pick(GETTERS), g.key(), *listed(g, some_fields(g))]
    return inexact(g.spoil(command) if g.chance(0.07) else command)


@production(10, FIELDS)
def hpersist(g) -> list:
    return [g.pick([b"HPERSIST", b"HGETDEL"]), g.key(), *listed(g, some_fields(g))]


@production(12, FIELDS)
def hgetex(g) -> list:
    option = g.pick([[], [b"PERSIST"], timed(g, OPTIONS), timed(g, OPTIONS)])
    return [b"HGETEX", g.key(), *shuffled(g, option, listed(g, few_fields(g)))]


@production(20, FIELDS)
def hsetex(g) -> list:
    option = g.pick([[], [b"KEEPTTL"], timed(g, OPTIONS), timed(g, OPTIONS)])
    condition = g.pick([[], [], [b"FNX"], [b"FXX"]])
    return [b"HSETEX", g.key(), *shuffled(g, option, condition, listed(g, some_fields(g), True))]


@production(1, FIELDS)
def novalues(g) -> Step:
    """One call returns all fields."""
    return Step(
        [[b"HSCAN", g.key(), b"0", *shuffled(g, [g.word("NOVALUES")], [b"COUNT", b"4000"])]],
        normalize=lambda replies: [
            ("*", sorted(r[1][1][1])) if r[0] == "*" else r for r in replies
        ],
    )


@production(2, FIELDS)
def gone_by_themselves(g) -> list[Step]:
    """Redis counts an expired field until a command has asked for it."""
    key, fields = g.key(), sorted(set(some_fields(g)))
    return [
        inexact([b"HPEXPIRE", key, b"1", *listed(g, fields)], pause_ms=GONE_AFTER_MS),
        Step([[b"HMGET", key, *fields], [b"HLEN", key], [b"EXISTS", key]]),
        whole(g, b"HGETALL", key),
    ]


BESIDE = {name: AROUND[name] for name in "del rename copy move exists type ttl multi".split()}
BESIDE |= {name: AROUND[name] for name in "expire persist scan select watched".split()}


@production(12, BESIDE)
def in_a_script(g) -> Step:
    """A second key sends most scripts to the gateway."""
    name, *rest = g.pick(exact_commands(g, 1))
    text = b"local r = redis.pcall(unpack(ARGV)) return type(r) == 'table' and r.err and 0 or r"
    return Step([[b"EVAL", text, b"1", g.key(), name, *rest]])


@production(2, BESIDE)
def wrong_type(g) -> Step:
    key = g.key()
    return Step([[b"SET", key, b"1"], *exact_commands(g, 6), [b"DEL", key]])


class Fields(Large):
    reference = "redis8"
    steps = 600
    families = {b"hash": FIELDS}
    shares = [1]
    around = BESIDE
    sizes = [3, 6, 10, 150]

    def spoil(self, args: list[bytes]) -> list[bytes]:
        """HSETEX also takes Valkey's NX and XX, which Redis does not know."""
        spoiled = super().spoil(args)
        has_more = args[0].upper() == b"HSETEX" and {b"NX", b"XX"} & set(map(bytes.upper, spoiled))
        return args if has_more else spoiled

    def contents(self) -> list[Step]:
        fields = listed(self, self.all_fields)
        return [Step([[b"HPEXPIRETIME", key, *fields]]) for key in self.keys_of(b"hash")]
