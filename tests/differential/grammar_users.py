"""The suite `users`: ACL with random rules, logins, and commands of users with such rules.

A connection is the default user between productions, so that each stands by itself.
"""

import hashlib
import re
from dataclasses import replace
from pathlib import Path

from generator import production
from grammar_scripts import Scripted, is_exact
from resp import encode
from sequence import RESP2, RESP3, Sequence, Step
from suites import exact_commands

USERS: dict = {}
STEPS = 200
NAMES = [b"ann", b"bob", b"Ann"]
ROOT = Path(__file__).resolve().parent.parent.parent
PAGE = (ROOT / "docs/reference/commands.md").read_text()
IN_REDIS = re.findall(rb"(?m)^[^\t]+", (ROOT / "tests/commands/redis-7.0.15.tsv").read_bytes())
IN_DOUGONG = [
    name.lower().replace(" ", "|").encode()
    for name in re.findall(r"^\| `([^`]+)` \| (?:yes|differs) \|", PAGE, re.M)
]
IN_BOTH = [name for name in IN_DOUGONG if name in IN_REDIS]
CATEGORIES = b"""all keyspace read write set sortedset list hash string bitmap hyperloglog geo stream
    pubsub admin fast slow blocking dangerous connection transaction scripting""".split()
PATTERNS = rb"* * *list* {* *2 hash *set *set* ?ist *[gh] *[^2] *scratch string \* a)".split() + [
    b""
]
CHANNELS = [b"news", b"news*", b"n?ws", b"other", b"*", b""]
KEYWORDS = """on off nopass resetpass reset allkeys resetkeys allchannels resetchannels allcommands
    nocommands clearselectors sanitize-payload skip-sanitize-payload""".split()
INVALID = b"""+ - +@ -@nosuch +nosuch -nosuch +get| +|get +config|nosuch -config|nosuch -get|key
    +config|get|x +nosuch|x %X~a %RX~a %Ra nosuch ) (on) ((+get)) (+get (reset) (+get)) ++get""".split()
INVALID += [b"~a b", b"&a b", b"~a\tb", b"", b"()", b"( )", b" +get"]
OFTEN = b"""get set del multi exec eval publish select config config|get client client|id object
    object|encoding command command|count acl|whoami auth hello""".split()
FIRST_ARGS = [b"+select|0", b"+select|1", b"+echo|Hi", b"+get|string"]
SCRIPTS = [b"return redis.pcall(unpack(ARGV))", b"return redis.call(unpack(ARGV))"]
ASKING = b"return redis.acl_check_cmd(unpack(ARGV))"
COUNT_AT = dict.fromkeys(b"LMPOP ZMPOP SINTERCARD ZINTERCARD ZUNION ZINTER ZDIFF".split(), 1)
COUNT_AT |= dict.fromkeys(b"ZUNIONSTORE ZINTERSTORE ZDIFFSTORE".split(), 2)
AS_DEFAULT = [b"AUTH", b"default", b"any"]


def commands_of(text: str) -> list[list[bytes]]:
    return [[word.strip(b'"') for word in line.encode().split()] for line in text.split(";")]


KEYLESS = commands_of(
    """PING; ECHO hi; ECHO ho; ACL WHOAMI; CONFIG GET timeout; CLIENT GETNAME; COMMAND GETKEYS GET k;
    PUBLISH news m; PUBLISH newsletter m; SPUBLISH other m; UNWATCH; NOSUCH; GET; CONFIG NOSUCH"""
)
ONLY_TRIED = commands_of(
    """SELECT 0; SELECT 1; SUBSCRIBE news other; PSUBSCRIBE news*; PSUBSCRIBE n*; SSUBSCRIBE other;
    UNSUBSCRIBE other; SUNSUBSCRIBE other; PUBSUB NUMSUB other; CONFIG SET a b; CLIENT ID; COMMAND;
    COMMAND COUNT; CONFIG; AUTH a; HELLO; RESET; QUIT; MONITOR; SHUTDOWN; FLUSHALL; KEYS *; MULTI;
    WATCH list hash; OBJECT ENCODING list; MEMORY USAGE hash; BLPOP list hash 0; EVAL t 2 list hash;
    EVAL_RO t 1 list; FCALL f 1 set; BLMOVE list hash LEFT LEFT 0; BZMPOP 0 2 zset set MIN;
    PFMERGE string hash; PFCOUNT string; GEORADIUS zset 1 1 1 m STORE list; SORT list STORE hash;
    GEOSEARCHSTORE zset list FROMMEMBER m BYRADIUS 1 m; BITOP OR string list; COPY list hash"""
)


# ---- rules ---------------------------------------------------------------------------------------


def selector_rule(g) -> bytes:
    sign = g.pick([b"+", b"+", b"-"])
    makers = [
        lambda: sign + b"@" + g.word(g.pick(CATEGORIES[:4] if g.chance(0.5) else CATEGORIES)),
        lambda: sign + g.word(g.pick(OFTEN if g.chance(0.6) else IN_BOTH)),
        lambda: g.word(g.pick(["~", "~", "%R~", "%W~", "%RW~", "%WR~"])) + g.pick(PATTERNS),
        lambda: b"&" + g.pick(CHANNELS),
        lambda: g.pick(FIRST_ARGS),
    ]
    return g.random.choices(makers, [5, 4, 6, 2, 1])[0]()


def rules(g) -> list[bytes]:
    made: list[bytes] = []
    for _ in range(g.pick([0, 1, 2, 4, 7])):
        if g.chance(0.15):
            selector = b"(%s)" % b" ".join(selector_rule(g) for _ in range(g.pick([1, 3, 5])))
            made += selector.split(b" ") if g.chance(0.3) else [selector]
        elif g.chance(0.8):
            made.append(selector_rule(g))
        else:
            made.append(g.word(g.pick(KEYWORDS)) if g.chance(0.7) else g.pick(INVALID))
    return made


def without_command_rules(reply: tuple) -> tuple:
    """Each side has its own words for those, so `dryrun` compares their meaning."""
    kind, value = reply
    if isinstance(value, list):
        return kind, [without_command_rules(part) for part in value]
    if kind != "$" or value is None:
        return reply
    return kind, re.sub(rb"(^| )[+-][^ )]+| #\w{64}", b"", value)


@production(20, USERS)
def setuser(g) -> Step:
    name = g.pick(NAMES) if g.chance(0.97) else g.pick([b"a b", b"a\0b"])
    anew = [b"reset", g.pick([b"+@all", b"+@all", b"+@read"])] if g.chance(0.4) else []
    commands = [[b"ACL", b"SETUSER", name, *anew, *rules(g)], [b"ACL", b"GETUSER", name]]
    commands.append([b"ACL", g.pick([b"LIST", b"USERS"])])
    return Step(commands, normalize=lambda replies: list(map(without_command_rules, replies)))


@production(1, USERS)
def deluser(g) -> list:
    return [b"ACL", b"DELUSER", *g.random.choices([*NAMES, b"nobody"], k=g.pick([0, 1, 3]))]


# ---- using them ----------------------------------------------------------------------------------


def is_meant_to_differ(command: list[bytes]) -> bool:
    """These are known differences, which `meant_to_differ` shows."""
    name = command[0].upper()
    at = COUNT_AT.get(name, len(command))
    counts = [b"%d" % count for count in range(1, len(command) - at)]
    is_miscounted = at < len(command) and command[at] not in counts
    is_odd = name in (b"MULTI", b"PFMERGE") and len(command) in (2, 3)
    return is_miscounted or is_odd or name.startswith(b"SORT")


def on_keys(g, count: int) -> list[list[bytes]]:
    g.pick_family()
    return [c for c in exact_commands(g, count) if is_exact(c) and not is_meant_to_differ(c)]


@production(15, USERS)
def dryrun(g) -> Step:
    tried = [c for c in on_keys(g, 4) if b"\0" not in b"".join(c)]  # Redis cuts its text there.
    tried += g.random.sample(KEYLESS + ONLY_TRIED, 12)
    tried += [
        [*name.split(b"|"), *[b"1"] * g.pick([0, 1, 2])] for name in g.random.sample(IN_BOTH, 9)
    ]
    name = g.pick(NAMES)
    return Step([[b"ACL", b"DRYRUN", name, *c] for c in tried if not is_meant_to_differ(c)])


def without_times(replies: list) -> list:
    """An entry of ACL LOG ends with an age and a line about the client."""
    login, (kind, entries) = replies
    return [login, (kind, [(k, [*e[:11], (e[11][0], b""), e[12]]) for k, e in entries])]


def in_any_order(replies: list) -> list:
    """A script's refusals are logged with its reply, so those of later commands may come first."""
    login, (kind, entries) = without_times(replies)
    return [login, (kind, sorted(entries))]


def as_user(g, commands: list, are_scripts: bool = False) -> list[Step]:
    name = g.pick(NAMES)
    login = [[b"ACL", b"SETUSER", name, b"on", b"nopass"], [b"AUTH", name, b"any"]]
    log = [b"ACL", b"LOG", *([b"99"] if are_scripts else g.pick([[], [b"1"], [b"99"]]))]
    normalize = in_any_order if are_scripts else without_times
    return [
        Step([[b"ACL", b"LOG", b"RESET"], *login, *commands]),
        Step([AS_DEFAULT, log], is_apart=True, normalize=normalize),
    ]


def some_commands(g) -> list[list[bytes]]:
    commands = on_keys(g, g.pick([1, 3, 6])) + g.random.sample(KEYLESS, g.pick([0, 1, 2]))
    return commands * g.pick([1, 1, 2])


@production(15, USERS)
def directly(g) -> list[Step]:
    return as_user(g, some_commands(g))


@production(8, USERS)
def in_multi(g) -> list[Step]:
    return as_user(g, [[b"MULTI"], *some_commands(g)[: g.pick([1, 2, 9])], [b"EXEC"]])


@production(10, USERS)
def in_lua(g) -> list[Step]:
    called = [c for c in on_keys(g, 3) if len(c) < 100] + [g.pick(KEYLESS[7:10])]
    keys = g.pick([[b"0"], [b"0"], [b"1", g.key()]])
    calls = [[b"EVAL", g.pick(SCRIPTS), *keys, *command] for command in called]
    calls += [[b"EVAL", ASKING, b"0", *command] for command in g.random.sample(ONLY_TRIED, 3)]
    return as_user(g, [[b"MULTI"], *calls, [b"EXEC"]] if g.chance(0.2) else calls, are_scripts=True)


@production(1, USERS)
def disconnected(g) -> Step:
    last = g.pick(["ACL DELUSER gone", "CLIENT KILL USER gone SKIPME no"])
    text = f"ACL SETUSER gone on nopass +@all; AUTH gone any; CLIENT KILL USER gone; {last}"
    return Step(commands_of(text), how="closes", raw=b"".join(map(encode, commands_of(text))))


# ---- the other subcommands, and passwords --------------------------------------------------------


@production(2, USERS)
def cat(g) -> Step:
    def in_both(replies: list) -> list:
        ((kind, names),) = replies
        return [(kind, sorted(n for n in names if n[1] in IN_BOTH) if kind == "*" else names)]

    def without_modules(replies: list) -> list:
        ((kind, names),) = replies
        own = (b"json", b"bloom", b"search", b"timeseries")
        return [(kind, [n for n in names if n[1] not in own] if kind == "*" else names)]

    if g.chance(0.1):
        return Step([[b"ACL", b"CAT"]], normalize=without_modules)
    return Step([[b"ACL", b"CAT", g.word(g.pick(CATEGORIES))]], normalize=in_both)


@production(2, USERS)
def genpass(g) -> Step:
    def without_digits(replies: list) -> list:
        return [(k, re.sub(rb"[0-9a-f]", b"0", v) if k == "$" else v) for k, v in replies]

    bits = g.pick([[], [b"1"], [b"5"], [b"4096"], [b"4097"], [g.integer()], [b"1", b"2"]])
    return Step([[b"ACL", b"GENPASS", *bits]], normalize=without_digits)


@production(3, USERS)
def oddities(g) -> Step:
    text = """ACL; ACL NOSUCH; ACL CAT nosuch; ACL CAT read write; ACL WHOAMI; ACL WHOAMI x;
        ACL LOG x; ACL LOG 0; ACL LOG -1; ACL LOG 1 2; ACL GETUSER nobody; ACL GETUSER default;
        ACL DELUSER default; ACL DELUSER ann default; ACL SETUSER; ACL DRYRUN nobody GET k;
        ACL DRYRUN default; ACL USERS x; CLIENT KILL USER nobody; CLIENT KILL USER ann; AUTH any;
        AUTH nobody any; HELLO 2 AUTH nobody any; CONFIG GET requirepass; CONFIG SET requirepass "";
        CONFIG GET acllog-max-len; CONFIG GET acl-pubsub-default; CONFIG SET acllog-max-len -1"""
    return Step(g.random.sample(commands_of(text), 5))


def passwords(g) -> Step:
    """Each use of a password that is not yet known costs a run of scrypt, so there are few."""
    digest = hashlib.sha256(b"secret").hexdigest()
    add, remove = g.pick([">secret", f"#{digest}"]), g.pick(["<secret", f"!{digest}"])
    logins = "AUTH secret; AUTH wrong; AUTH eve secret; AUTH eve wrong; AUTH default secret; RESET;"
    logins += """HELLO; HELLO 3; HELLO 3 AUTH eve secret; HELLO 2 AUTH eve wrong; ACL WHOAMI; PING;
        HELLO 2 AUTH default secret SETNAME me; HELLO 3 SETNAME you; CLIENT GETNAME; NOSUCH; EXEC;
        GET; RESET; RESET; AUTH a b c"""
    tries = g.random.choices(commands_of(logins), k=40)
    before = f"ACL SETUSER eve reset on +@all {add}; CONFIG SET requirepass secret; RESET; PING"
    after = f"""AUTH secret; ACL SETUSER eve {g.pick(['off', 'resetpass', remove])}; AUTH eve secret;
        ACL WHOAMI; CONFIG SET requirepass ""; RESET; ACL WHOAMI; SELECT {g.databases[0]}"""
    return Step([*commands_of(before), *tries, *commands_of(after)], how="one by one")


def meant_to_differ() -> Step:
    text = f"""ACL SETUSER odd on #{'0' * 64} +@all -@read +get +sort +zunion +pfmerge ~list;
        ACL GETUSER odd; ACL LIST; ACL SETUSER odd #short; ACL DRYRUN odd SORT list BY w*;
        ACL SETUSER odd +xadd; ACL DRYRUN odd ZUNION 0 zset; ACL DRYRUN odd PFMERGE zset;
        ACL SETUSER odd %R; ACL SAVE; ACL HELP;
        MULTI; ACL DELUSER odd; DISCARD; ACL DELUSER odd"""
    return Step(commands_of(text))


class Users(Scripted):
    def sequence(self, is_alone: bool = False) -> Sequence:
        start = [[b"ACL", b"DELUSER", *NAMES, b"eve", b"gone", b"odd"]]
        steps = [Step(start, normalize=lambda replies: [(replies[0][0], 0)])]
        steps += [meant_to_differ()] if self.seed % 3 == 1 else []
        while len(steps) < STEPS:
            connection = self.pick([RESP2, RESP3])
            steps += [replace(step, connection=connection) for step in self.steps_of(USERS)]
        steps.append(passwords(self))
        return Sequence(self.seed, self.databases, steps)
