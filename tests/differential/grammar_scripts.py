"""The suite `scripts`: Lua scripts made of the other grammars' commands, called in every way."""

import collections
import hashlib
import re

import compare
import grammar_geo  # noqa: F401: registers its productions
import grammar_hyperloglog  # noqa: F401
from generator import production
from grammar_lua import SHOW, expand, literal
from sequence import RESP2, RESP3, Sequence, Step
from suites import MOVES, STRINGS, Small, exact_commands, general

CALLS = [b"EVAL", b"EVALSHA", b"EVAL_RO", b"EVALSHA_RO", b"FCALL", b"FCALL_RO"]
ON_ANY_KEY = MOVES | general("exists type expire pexpire expireat pexpireat persist restore")
RARE = general("geo geo_elsewhere pfadd pfcount pfmerge pf_wrong")
LEFT_OUT = {b"MULTI", b"EXEC", b"WATCH", b"COMMAND", b"OBJECT"}
UNORDERED = {b"SMEMBERS", b"SUNION", b"SINTER", b"SDIFF"}
SMALL_INTEGER = re.compile(rb"0|-?[1-9]\d{0,8}")
SORTED = "local function sorted(t) table.sort(t) return t end"
SHEBANGS = ["#!lua", "#!lua flags=no-writes", "#!lua flags=allow-oom,allow-stale", "#!lua flags="]
# These commands have replies that vary, so the script returns only what must be equal.
VARYING = [
    ("TTL", "(function(n) return n > 0 or n end)(redis.call('TTL', {key}))"),
    ("PTTL", "redis.call('PTTL', {key}) > 0"),
    ("PEXPIRETIME", "redis.call('PEXPIRETIME', {key}) > 0"),
    ("DUMP", "type(redis.call('DUMP', {key}))"),
    ("MEMORY", "type(redis.call('MEMORY', 'USAGE', {key}))"),
    ("SRANDMEMBER", "#redis.pcall('SRANDMEMBER', {key}, -3)"),
    ("HRANDFIELD", "#redis.pcall('HRANDFIELD', {key}, 2)"),
    ("ZRANDMEMBER", "#redis.pcall('ZRANDMEMBER', {key}, 2)"),
    ("HSCAN", "redis.pcall('HSCAN', {key}, 0)"),
    ("ZSCAN", "redis.pcall('ZSCAN', {key}, 0)"),
]

SCRIPTS: dict = {}


def digest(text: bytes) -> bytes:
    return hashlib.sha1(text).hexdigest().encode()


def count_calls(sequence: Sequence) -> collections.Counter:
    names = (command[0].upper() for step in sequence.steps for command in step.commands)
    return collections.Counter(name for name in names if name in CALLS)


def count_called(sequence: Sequence) -> collections.Counter:
    return collections.Counter(name for step in sequence.steps for name in step.called)


def is_exact(command: list[bytes]) -> bool:
    name = command[0].upper()
    may_differ = name == b"LPOS" and b"%d" % -(2**63) in command  # a known difference
    return name not in LEFT_OUT and compare.comparer_of(command) is compare.exact and not may_differ


class Script:
    """Gathers the lines of one script, whose results become the elements of its reply."""

    def __init__(self, g) -> None:
        self.g = g
        self.lines: list[str] = []
        self.keys: list[bytes] = []
        self.args: list[bytes] = []
        self.called: list[bytes] = []
        self.declared_chance = g.pick([1, 1, 1, 0.5, 0])
        self.resp = 2
        self.result = "r"

    def word(self, word: bytes) -> str:
        g = self.g
        if word in g.named_keys:
            if not g.chance(self.declared_chance):
                return f"{literal(word[:2])} .. {literal(word[2:])}"
            self.keys += [] if word in self.keys else [word]
            return f"KEYS[{self.keys.index(word) + 1}]"
        if SMALL_INTEGER.fullmatch(word) and g.chance(0.5):
            return word.decode()
        if len(word) < 100 and g.chance(0.6):
            return literal(word)
        self.args.append(word)
        return f"ARGV[{len(self.args)}]"

    def keep(self, expression: str) -> None:
        self.lines.append(f"r[#r + 1] = {expression} or false")

    def call(self, command: list[bytes], may_fail: bool) -> None:
        g, name = self.g, command[0].upper()
        if len(command) > 100:  # Lua has only so many registers.
            words = f"unpack(ARGV, {len(self.args) + 1}, {len(self.args) + len(command)})"
            self.args += command
        else:
            words = ", ".join(map(self.word, command))
        text = f"redis.{'call' if may_fail else 'pcall'}({words})"
        if name in UNORDERED:
            text = f"sorted({text})"
        if g.chance(0.05) and not may_fail:
            text = f"show({{pcall(redis.call, {words})}})" if name not in UNORDERED else text
        if g.chance(0.2) or (self.resp == 3 and name in (*UNORDERED, b"HGETALL")):
            text = f"show({text})"
        self.called.append(name)
        self.keep(text)

    def add_commands(self) -> None:
        """The commands of a step belong together, so none of several may end the script."""
        g = self.g
        g.pick_family()
        table = g.pick([g.families[g.family]] * 30 + [ON_ANY_KEY] * 5 + [RARE])
        steps = [step for step in g.steps_of(table) if step.how == "plain"]
        commands = [command for step in steps for command in step.commands if is_exact(command)]
        if any(step.normalize is not list for step in steps):
            commands = [c for c in commands if c[0].upper() in UNORDERED and len(commands) == 1]
        for command in commands:
            self.call(command, may_fail=len(commands) == 1 and g.chance(0.5))

    def add_varying(self) -> None:
        name, template = self.g.pick(VARYING)
        self.g.pick_family()
        self.called.append(name.encode())
        self.keep(template.format(key=self.word(self.g.key())))

    def add_computed_write(self) -> None:
        """What is written depends on what was read, maybe from another group."""
        g = self.g
        g.family = b"string"
        source, target = self.word(g.key()), self.word(g.key())
        value = g.pick(["cjson.encode(#r)", "cmsgpack.pack(n, 'x')", "n / 4", "n * 2^40", "n + 1"])
        self.lines.append(f"do local n = tonumber(redis.pcall('STRLEN', {source})) or -1")
        self.keep(f"redis.call('{g.pick(['SET', 'APPEND'])}', {target}, {value})")
        self.lines.append("end")

    def add_expression(self) -> None:
        expression = expand(self.g, "<expression>")
        if self.g.chance(0.85):
            expression = f"pcall(function() return {expression} end)"
        self.keep(f"show({{{expression}}})")

    def add_setresp(self) -> None:
        self.resp = self.g.pick([2, 3, 3])
        self.lines.append(f"redis.setresp({self.resp})")

    def add_select(self) -> None:
        self.call([b"SELECT", self.g.database()], may_fail=True)

    def add_failure(self) -> None:
        self.lines.append(expand(self.g, "<failure>"))

    def add_reply(self) -> None:
        self.keep(expand(self.g, "(<reply>)"))

    def body(self) -> str:
        text = "\n".join([*self.lines, f"return {self.result}"])
        helpers = [code for code, use in ((SHOW, "show("), (SORTED, "sorted(")) if use in text]
        return " ".join([*helpers, "local r = {};\n"]) + text.replace("\n", ";\n")

    def arguments(self) -> list[bytes]:
        return [b"%d" % len(self.keys), *self.keys, *self.args]


PIECES = {
    Script.add_commands: 60,
    Script.add_varying: 3,
    Script.add_computed_write: 3,
    Script.add_expression: 6,
    Script.add_setresp: 6,
    Script.add_select: 1,
    Script.add_failure: 3,
    Script.add_reply: 3,
}


def any_script(g) -> Script:
    script = Script(g)
    g.is_in_one_slot = g.chance(0.5)
    for add in g.random.choices(list(PIECES), PIECES.values(), k=g.pick([1, 1, 2, 3, 5, 9])):
        add(script)
    script.result = g.pick(["r", "r", "r", "r[#r]"])
    return script


def ways_to_call(g, script: Script, may_write: bool = True) -> tuple[list, list]:
    """Returns the commands that load the script, and the one that calls it."""
    may_differ = b"PFCOUNT" in script.called  # It is a known difference in a read-only script.
    suffix = b"_RO" if g.chance(0.1 if may_write else 0.4) and not may_differ else b""
    way = g.pick([b"EVAL"] * 5 + [b"EVALSHA"] * 2 + [b"FCALL"])
    if way == b"FCALL":
        g.libraries += 1
        name = f"lane{g.databases[0]}_{g.libraries % g.LIBRARIES}"
        flags = "'no-writes'" if g.chance(0.8 if suffix else 0.05) and not may_differ else ""
        text = (
            f"#!lua name={name}\nredis.register_function{{function_name='{name}', "
            f"flags={{{flags}}}, callback=function(KEYS, ARGV) {script.body()} end}}"
        )
        load = [b"FUNCTION", b"LOAD", b"REPLACE", text.encode()]
        return [load], [way + suffix, name.encode(), *script.arguments()]
    text = (g.pick(SHEBANGS) + "\n" if g.chance(0.1) and not may_differ else "") + script.body()
    if way == b"EVAL":
        return [], [g.word(way + suffix), text.encode(), *script.arguments()]
    call = [way + suffix, digest(text.encode()), *script.arguments()]
    return [[b"SCRIPT", b"LOAD", text.encode()]], call


def step_of(g, script: Script, may_write: bool = True) -> Step:
    loads, call = ways_to_call(g, script, may_write)
    return Step([*loads, call], called=script.called)


@production(50, SCRIPTS)
def one_script(g) -> Step:
    return step_of(g, any_script(g))


@production(20, SCRIPTS)
def computation(g) -> Step:
    script = Script(g)
    for _ in range(g.pick([1, 4, 8])):
        script.add_expression()
    return step_of(g, script, may_write=False)


@production(8, SCRIPTS)
def conversion(g) -> Step:
    script = Script(g)
    if g.chance(0.5):
        script.add_setresp()
    script.result = expand(g, "<reply>")
    return step_of(g, script, may_write=False)


@production(10, SCRIPTS)
def plain_command(g) -> Step:
    g.pick_family()
    return Step(exact_commands(g, 1))


@production(1, SCRIPTS)
def select(g) -> list:
    return [b"SELECT", g.database()]


@production(1.5, SCRIPTS)
def popped_by_chance(g) -> Step:
    """The set is whole again only if the members that it lost are those that the script saw."""
    g.family = b"set"
    key, taken = g.key(), g.scratch()
    pop = b"""redis.call('DEL', KEYS[2]) local members = redis.call('SPOP', KEYS[1], ARGV[1])
        return #members > 0 and redis.call('SADD', KEYS[2], unpack(members))"""
    call = [b"EVAL", pop, b"2", key, taken, g.pick([b"1", b"2", b"50"])]
    rest = [[b"SINTERCARD", b"2", key, taken], [b"SUNIONSTORE", key, key, taken], [b"DEL", taken]]
    return Step([call, *rest], called=[b"SPOP"])


@production(0.5, SCRIPTS)
def unsorted_set(g) -> Step:
    """Only in a script does SORT put a set in order although it is told not to."""
    script, key = Script(g), g.scratch()
    sort = [g.pick([b"SORT", b"SORT_RO"]), key, b"BY", b"nosort", *g.pick([[], [b"DESC"]])]
    for command in ([b"DEL", key], [b"SADD", key, b"9", b"10", b"-1"], sort):
        script.call(command, may_fail=False)
    return step_of(g, script)


def transaction(g) -> Step:
    loads, queued, called = [], [], []
    for _ in range(g.pick([1, 1, 2, 3])):
        script = any_script(g)
        load, call = ways_to_call(g, script)
        loads += load
        called += script.called
        queued += [call, *(plain_command(g).commands if g.chance(0.5) else [])]
    if g.chance(0.1):
        odd = [[b"EVALSHA", b"0" * 40, b"0"], [b"FCALL", b"nosuch", b"0"], [b"EVAL", b"(", b"0"]]
        odd += [[b"EVAL", b"return 1", b"2", b"k"], [b"EVAL", b"return 1"], select(g)]
        queued.insert(g.random.randint(0, len(queued)), g.pick(odd))
    end = b"DISCARD" if g.chance(0.05) else b"EXEC"
    return Step([*loads, [b"MULTI"], *queued, [end]], called=called)


@production(7, SCRIPTS)
def multi(g) -> Step:
    return transaction(g)


@production(5, SCRIPTS)
def watched(g) -> list[Step]:
    """The script in between runs on this connection, or on the other one."""
    between = one_script(g)
    between.is_of_other = g.chance(0.5)
    watch = Step([[b"WATCH", *g.keys_of(g.family)[: g.pick([1, 3])]]])
    return [watch, between, transaction(g)]


class Scripted(Small):
    steps = 120
    families = {**Small.families, b"string": STRINGS}
    shares = [*Small.shares, 5]
    table = SCRIPTS
    LIBRARIES = 4  # A lane reuses so many names, which is more than one transaction needs.

    def __init__(self, seed: int, databases: tuple) -> None:
        super().__init__(seed, databases)
        self.named_keys: set[bytes] = set()
        self.is_in_one_slot = False
        self.libraries = 0

    def pick_family(self) -> None:
        (self.family,) = self.random.choices(list(self.families), self.shares)

    def named(self, key: bytes) -> bytes:
        if self.is_in_one_slot and not key.startswith(b"{"):
            key = b"{%s}%s" % (self.tag.encode(), key)
        self.named_keys.add(key)
        return key

    def key(self) -> bytes:
        return self.named(super().key())

    def scratch(self) -> bytes:
        return self.named(super().scratch())

    def opening(self) -> list[Step]:
        return []

    def sequence(self, is_alone: bool = False) -> Sequence:
        steps = self.opening()
        connection, other = self.random.sample([RESP2, RESP3], 2)
        while len(steps) < self.steps:
            if self.chance(0.05):
                connection, other = other, connection
            for step in self.steps_of(self.table):
                step.connection = other if step.is_of_other else connection
                steps.append(step)
        return Sequence(self.seed, self.databases, steps + self.contents(), is_alone)
