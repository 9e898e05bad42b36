"""Set commands, for the generators of suites.py."""

import values
from generator import production
from grammar_hashes import in_order, judge_picks, pick_options
from sequence import Step

SETS: dict = {}
INTSET_MEMBERS = 512
PATTERNS = [b"*", b"1*", b"m?", b"*[05]", b"", b"nosuch", b"h*", b"-*", b"\xff*"]
WRONG_SCANS = [[b"x"], [b"0", b"COUNT", b"0"], [b"0", b"TYPE", b"set"], [b"0", b"MATCH"]]


def few_members(g) -> list[bytes]:
    return [g.member() for _ in range(g.pick([1, 1, 2, 4]))]


def counted(g, keys: list[bytes]) -> list[bytes]:
    """Returns the keys behind their number, which is sometimes wrong."""
    stated = b"%d" % len(keys) if g.chance(0.9) else g.pick([b"0", b"-1", b"x", b"1", b"2", b"9"])
    return [stated, *keys]


def card_limit(g) -> list[bytes]:
    most = b"%d" % g.pick([0, 1, 2, 5, 64, 65, 100]) if g.chance(0.85) else g.integer()
    return [g.word("LIMIT"), most] * g.pick([0, 1, 1, 1, 2])


def whole_scan(g, name: bytes) -> Step:
    if g.chance(0.15):
        return Step([[name, g.key(), *g.pick(WRONG_SCANS)]])
    options = [g.word("COUNT"), g.pick([b"30", b"100", b"9223372036854775807"])]
    if g.chance(0.6):
        options += [g.word("MATCH"), g.pick(PATTERNS)]
    return Step([[name, g.key(), b"0", *options]], how="to the end")


@production(2, SETS)
def fill(g) -> list:
    return [b"SADD", g.key(), *g.many_members()]


@production(1.5, SETS)
def drain(g) -> list:
    return [b"SREM", g.key(), *g.most_members()]


@production(0.15, SETS)
def around_the_intset_limit(g) -> Step:
    """Such a set has pages, and still is in ascending order until it gets one member too many."""
    key, other = g.key(), g.scratch()
    encoding = [b"OBJECT", b"ENCODING", key]
    if g.keeps_order:
        return Step([encoding])
    numbers = [b"%d" % n for n in g.random.sample(range(-300, 300), INTSET_MEMBERS)]
    last = g.pick([b"1000", b"1000", b"text", numbers[0]])
    growths = [
        [b"SADD", key, last],
        [b"SMOVE", other, key, last],
        [b"SUNIONSTORE", key, key, other],
    ]
    return Step(
        [
            [b"DEL", key, other],
            [b"SADD", key, *numbers],
            [b"SADD", other, last],
            [b"SSCAN", key, b"0", b"MATCH", b"*7", b"COUNT", b"1"],
            g.pick(growths),
            encoding,
            [b"SREM", key, *numbers[: g.pick([1, 400, 400, 500])]],
            encoding,
            [b"SINTERSTORE", key, key],
            encoding,
        ]
    )


@production(14, SETS)
def sadd(g) -> list:
    return [b"SADD", g.key(), *few_members(g)]


@production(8, SETS)
def srem(g) -> list:
    return [b"SREM", g.key(), *few_members(g)]


@production(10, SETS)
def sismember(g) -> list:
    if g.chance(0.4):
        return [b"SMISMEMBER", g.key(), *few_members(g)]
    return [b"SISMEMBER", g.key(), g.member()]


@production(4, SETS)
def scard(g) -> list:
    return [b"SCARD", g.key()]


@production(7, SETS)
def smove(g) -> list:
    return [b"SMOVE", g.key(), g.key(), g.member()]


def in_order_unless_intset(replies: list) -> list:
    encoding, members = replies
    return replies if encoding[1] == b"intset" else [encoding, in_order(members, 1)]


@production(3, SETS)
def smembers(g) -> Step:
    """Only an intset has an order that can be compared."""
    key = g.key()
    read = g.pick([b"SMEMBERS", b"SMEMBERS", b"SUNION", b"SINTER", b"SDIFF"])
    return Step(
        [[b"OBJECT", b"ENCODING", key], [read, key]],
        normalize=in_order_unless_intset,
    )


@production(5, SETS)
def combine(g) -> Step:
    words = [g.pick([b"SUNION", b"SINTER", b"SINTER", b"SDIFF"]), *g.keys()]
    return Step([words], normalize=lambda replies: [in_order(replies[0], 1)])


@production(4, SETS)
def combine_and_store(g) -> list:
    return [g.pick([b"SUNIONSTORE", b"SUNIONSTORE", b"SINTERSTORE"]), g.key(), *g.keys(3)]


@production(1.5, SETS)
def sdiffstore(g) -> Step:
    """With three operands the encoding depends on Redis' algorithm, until it is stored again."""
    key, sources = g.key(), g.keys()
    again = [[b"SUNIONSTORE", key, key]] if len(sources) > 2 else []
    return Step([[b"SDIFFSTORE", key, *sources], *again, [b"OBJECT", b"ENCODING", key]])


@production(4, SETS)
def sintercard(g) -> list:
    return [b"SINTERCARD", *counted(g, g.keys(3)), *card_limit(g)]


@production(1.5, SETS)
def sscan(g) -> Step:
    return whole_scan(g, b"SSCAN")


@production(1.5, SETS)
def srandmember(g) -> Step:
    key, options = g.key(), pick_options(g, "WITHVALUES")[: g.pick([1] * 9 + [2])]

    def judge(replies: list) -> list:
        kind, members = everything = in_order(replies[0], 1)
        pairs = members if kind == "-" else [member for member in members for _ in range(2)]
        return [everything, judge_picks((kind, pairs), replies[1], options)]

    return Step([[b"SMEMBERS", key], [b"SRANDMEMBER", key, *options]], normalize=judge)


def judge_pop(replies: list) -> list:
    """Replaces the popped members by their number, and whether the set has lost exactly those."""
    deleted, copied, popped, lost, *rest = replies
    if popped[0] == "-" or popped[1] is None:
        return replies
    members = [popped] if popped[0] == "$" else sorted(popped[1])
    verdict = f"{popped[0]} of {len(members)}, lost: {members == sorted(lost[1])}"
    return [deleted, copied, ("+", verdict.encode()), (lost[0], []), *rest]


@production(2, SETS)
def spop(g) -> Step:
    """The two sides pop different members, so a copy of the set then takes its place again."""
    key, copy = g.key(), g.scratch()
    count = b"%d" % g.pick([0, 1, 2, 3, 9, 140, 2**63 - 1])
    count = count if g.chance(0.9) else g.pick([b"-1", *values.BAD_INTEGERS])
    return Step(
        [
            [b"DEL", copy],
            [b"COPY", key, copy],
            [b"SPOP", key, *g.pick([[], [], [count], [count], [count], [count, count]])],
            [b"SDIFF", copy, key],
            [b"SCARD", key],
            [b"EXISTS", key],
            [b"RENAME", copy, key],
        ],
        normalize=judge_pop,
    )
