"""The suites `redis74`, `redis8` and `valkey9`: what these added, but for hashes and streams.

Old commands keep the replies of Redis 7.0, so only those that have not changed are mixed in.
"""

import grammar_blocking
import grammar_strings
from generator import production
from grammar_scripts import Script, Scripted, step_of
from sequence import Step
from suites import STRING_PAGE_BYTES, noise

WAYS: dict = {}
OF_REDIS_74: dict = {}
OF_REDIS_8: dict = {}
OF_VALKEY_9: dict = {}
PAGED_BYTES = 3 * STRING_PAGE_BYTES
# A value may look like an option, and two may differ only in their last page.
VALUES = [b"v", b"v", b"", b"12", b"get", b"keepttl", *noise(21, 9000)]
VALUES += [bytes(PAGED_BYTES) + end for end in (b"a", b"b")]
DIGESTS = [b"f7042be43fb80714", b"F7042BE43FB80714", b"2d06800538d394c2", b"z" * 16]
BY_DIGEST = b"""local digest = redis.call('DIGEST', KEYS[1]) or string.rep('0', 16)
    ARGV[#ARGV + 1] = digest return redis.call(ARGV[1], KEYS[2], unpack(ARGV, 2))"""


def command(g) -> list[bytes]:
    g.pick_family()
    return g.steps_of(g.commands)[0].commands[0]


@production(60, WAYS)
def directly(g) -> Step:
    return Step([command(g)])


@production(10, WAYS)
def in_multi(g) -> Step:
    before = [[b"WATCH", g.key()], command(g)] if g.chance(0.4) else []
    return Step([*before, [b"MULTI"], *(command(g) for _ in range(g.pick([1, 2, 5]))), [b"EXEC"]])


@production(10, WAYS)
def in_script(g) -> Step:
    """Later servers word the errors of scripts differently, so none is raised."""
    script = Script(g)
    if g.chance(0.3):
        script.add_setresp()
    for words in [command(g) for _ in range(g.pick([1, 2, 4]))]:
        script.called.append(words[0].upper())
        script.keep(f"redis.pcall({', '.join(map(script.word, words))})")
    return Step([[b"EVAL", script.body().encode(), *script.arguments()]], called=script.called)


@production(10, WAYS)
def expiry(g) -> list:
    return [b"PEXPIRETIME", g.key()]


class Later(Scripted):
    steps = 400
    families = {b"string": {}}
    shares = [1]
    table = WAYS

    def value(self) -> bytes:
        return self.pick(VALUES)

    def time(self, unit, is_absolute, past_chance=0):
        return super().time(unit, is_absolute, 0.02)

    def contents(self) -> list[Step]:
        return []


# ---- Redis 7.2 and 7.4 ---------------------------------------------------------------------------


@production(5, OF_REDIS_74)
def push(g) -> list:
    return grammar_blocking.push(g, g.key())


@production(5, OF_REDIS_74)
def rank(g) -> list:
    g.family = b"zset" if g.chance(0.9) else g.family
    options = g.pick([[g.word("WITHSCORE")]] * 6 + [[], [b"WITHSCORES"]])
    return [g.pick([b"ZRANK", b"ZREVRANK"]), g.key(), g.member(), *options]


def pop_in_script(g) -> Step:
    """Redis 7.2 has changed which timeouts are out of range, so this one is valid."""
    g.pick_family()
    script = Script(g)
    script.call(grammar_blocking.pop(g, g.keys(3), [b"0"], bad_chance=0), may_fail=g.chance(0.2))
    return step_of(g, script)


def keyless(g) -> list:
    text = """CLIENT NO-TOUCH on; CLIENT NO-TOUCH OFF; CLIENT NO-TOUCH x; CLIENT NO-TOUCH;
        CLIENT SETINFO LIB-NAME x; CLIENT SETINFO lib-ver é; CLIENT SETINFO x y; CLUSTER MYSHARDID;
        CLIENT KILL MAXAGE 99999; CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE x; WAITAOF 2 0 0;
        WAITAOF x 0 0; WAITAOF 0 -1 0; WAITAOF 0 x 0; WAITAOF 0 0 -1; WAITAOF 0 0; ZRANK a b c d;
        EVAL return(type(os.clock())) 0; EVAL os.clock=1 0; EVAL return(os.exit) 0;
        EVAL return(#redis.call('WAITAOF',0,0,0)) 0; EVAL return(type(redis.call('WAIT',0,0))) 0;
        EVAL return(bit.rshift(redis.REDIS_VERSION_NUM,8)) 0; COMMAND INFO zrank zrevrank;
        COMMAND INFO blpop brpop blmove brpoplpush bzpopmin bzpopmax client|no-touch client|setinfo;
        CONFIG GET set-max-* stream-node-* hll-* activerehashing rdbcompression;
        CONFIG SET stream-node-max-bytes 4kb; CONFIG SET stream-node-max-entries 1kb;
        CONFIG SET tracking-table-max-keys -1; CONFIG SET activerehashing 1"""
    return g.pick(text.split(";")).split()


class Redis74(Later):
    reference = "redis74"
    families = {b"list": {}, b"zset": {}}
    shares = [1, 2]
    commands = OF_REDIS_74
    table = {**WAYS, "pop": (15, pop_in_script), "keyless": (25, keyless)}


# ---- Redis 8 and Valkey 9 ------------------------------------------------------------------------


@production(10, OF_REDIS_8)
@production(10, OF_VALKEY_9)
def around(g) -> list:
    key = g.key()
    paged = [b"SETRANGE", key, PAGED_BYTES, g.pick([b"a", b"b"])]
    usual = [[b"SET", key, g.value()], [b"GET", key], [b"DEL", key], paged]
    return g.pick(usual * 3 + [[b"RPUSH", key, b"v"]])


def comparison(g, digests: list[bytes]) -> list[bytes]:
    name = g.pick(g.comparisons)
    return [g.word(name), g.pick(digests) if "D" in name else g.value()]


@production(10, OF_REDIS_8)
@production(10, OF_VALKEY_9)
def set_if(g) -> list:
    """Redis overlooks NX or XX behind a comparison, and replies twice to GET with a bad digest."""
    options = grammar_strings.set_options(g)
    words = {word.upper() for word in options}
    condition = comparison(g, DIGESTS + ([] if b"GET" in words else [b"abc"]))
    is_last = words & {b"NX", b"XX"} or g.chance(0.5)
    return [b"SET", g.key(), g.value(), *(options + condition if is_last else condition + options)]


@production(5, OF_VALKEY_9)
def delifeq(g) -> list:
    return [b"DELIFEQ", g.key(), g.value()]


@production(5, OF_REDIS_8)
def delex(g) -> list:
    odd = g.pick([[], [], [b"IFEQ"], [b"IF", b"v"], [b"IFEQ", b"v", b"v"]])
    return [b"DELEX", g.key(), *(odd if g.chance(0.2) else comparison(g, [*DIGESTS, b""]))]


@production(4, OF_REDIS_8)
def digest(g) -> list:
    return [b"DIGEST", g.key()]


@production(8, OF_REDIS_8)
def msetex(g) -> list:
    pairs = [word for key in g.keys(3) for word in (key, g.value())]
    count = len(pairs) // 2 if g.chance(0.9) else g.pick([0, -1, 9, "x", 2**31])
    return [b"MSETEX", count, *pairs, *grammar_strings.set_options(g)]


@production(8, OF_REDIS_8)
def bitop(g) -> list:
    return [b"BITOP", g.word(g.pick(["DIFF", "DIFF1", "ANDOR", "ONE"])), g.key(), *g.keys(4)]


def by_digest(g) -> list:
    g.pick_family()
    words = [*g.pick([[b"DELEX"], [b"SET", g.value()]]), g.pick([b"IFDEQ", b"IFDNE"])]
    return [b"EVAL", BY_DIGEST, 2, g.key(), g.key(), *words]


def getkeys(g) -> list:
    text = "SET a b IFEQ c; SET a b IFDNE c GET; DELEX a; DELEX a IFNE b; MSETEX 2 a b c d EX 1"
    return [b"COMMAND", b"GETKEYSANDFLAGS", *g.pick(text.split(";")).split()]


class Redis8(Later):
    reference = "redis8"
    comparisons = ["IFEQ", "IFNE", "IFDEQ", "IFDNE"]
    commands = OF_REDIS_8
    table = {**WAYS, "by digest": (5, by_digest), "getkeys": (2, getkeys)}


class Valkey9(Later):
    reference = "valkey9"
    comparisons = ["IFEQ"]
    commands = OF_VALKEY_9


LATER = {suite.reference: suite for suite in (Redis74, Redis8, Valkey9)}
