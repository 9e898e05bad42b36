"""The suite `catalog`: SCRIPT and FUNCTION on a few texts. All clients share them, so it runs alone."""

from generator import production
from grammar_scripts import CALLS, Scripted, digest
from sequence import RESP3, Step

CATALOG: dict = {}
TEXTS = [
    b"return 1",
    b"",
    b"return {KEYS, ARGV}",
    b"return redis.call('INCR', 'counter')",
    b"return '\0\xff' -- comment",
    b"#!lua flags=no-writes\nreturn redis.call('GET', 'counter')",
    b"#!lua flags=no-writes\nreturn redis.call('DEL', 'counter')",
    b"#!lua\n\nerror('in line 3')",
    b"#!lua flags=no-cluster,allow-cross-slot-keys\nreturn 2",
]
BAD_TEXTS = [
    b"return (",
    b"x = = 1",
    b"\n\nreturn 'open",
    b"\x1bLua",
    b"#!lua",
    b"#!\nreturn 1",
    b"#!python\nreturn 1",
    b"#!lua flags=nosuch\nreturn 1",
    b"#!lua name=x\nreturn 1",
    b'#!lua "open\nreturn 1',
]
LIBRARIES = ["one", "two", "One", "lib_3"]
FUNCTIONS = ["f", "g", "h", "F", "long_name_9"]
BODIES = ["return {keys, args}", "return redis.call('INCR', 'counter')", "error('no')", "return %d"]
BODIES += ["return %d", "redis.register_function('late', function() end)"]
OPTIONS = ["", "description='does it'", "flags={'no-writes'}", "flags={'allow-oom', 'no-cluster'}"]
ODD_HEADS = [
    *("", "#!lua", "#!lua name=", "#!lua name=a-b", "#!js name=one", "#!lua name=one name=two"),
    *("#!lua name=one x=1", "#!LUA NAME=one", '#!lua name="one"', " #!lua name=one"),
]
BAD_LINES = [
    "return (",
    "error('while loading')",
    "redis.call('PING')",
    "leaked = 1",
    "local x = math.random()",
    "local x = cjson.encode(1)",
    "redis.setresp(3)",
    "redis.log(redis.LOG_DEBUG, 'loading')",
    "redis.register_function()",
    "redis.register_function('x')",
    "redis.register_function('x', 1)",
    "redis.register_function({}, function() end)",
    "redis.register_function('a b', function() end)",
    "redis.register_function('', function() end)",
    "redis.register_function('x', function() end, 3)",
    "redis.register_function{function_name='x'}",
    "redis.register_function{callback=function() end}",
    "redis.register_function{function_name='x', callback=function() end, nosuch=1}",
    "redis.register_function{function_name='x', callback=function() end, flags={'nosuch'}}",
    "redis.register_function{function_name='x', callback=function() end, flags=1}",
    "redis.register_function{function_name='x', callback=function() end, description={}}",
]
SUBCOMMANDS = {
    b"SCRIPT": b"LOAD EXISTS FLUSH KILL DEBUG NOSUCH".split(),
    b"FUNCTION": b"LOAD DELETE FLUSH KILL RESTORE STATS NOSUCH".split(),
}
# The productions avoid these known differences.
MEANT_TO_DIFFER = [
    [b"EVAL", b"return redis.call('COMMAND', 'COUNT') and 'ran'", b"0"],
    [b"EVAL_RO", b"return redis.pcall('PFCOUNT', 'absent')", b"0"],
    [b"EVAL", b"return (pcall(redis.acl_check_cmd, 'nosuch')) and 'allowed' or 'unknown'", b"0"],
    [b"EVAL", b"return {big_number='letters'}", b"0"],
    [b"COMMAND", b"GETKEYS", b"EVAL", b"text", b"01", b"key"],
]


def text(g) -> bytes:
    return g.pick(TEXTS if g.chance(0.8) else BAD_TEXTS)


def any_digest(g) -> bytes:
    known = digest(text(g))
    return g.pick([known] * 9 + [known.upper(), known[:39], known + b"0", b"", b"z" * 40])


def arguments(g) -> list[bytes]:
    count = g.pick([b"0", b"0", b"1", b"2"] if g.chance(0.85) else [b"-1", b"3", b"x", b"", b"01"])
    return [count, b"counter", b"other"]


def library(g) -> bytes:
    """It has at most one name that another library may have, as Redis reports any of several."""
    is_plain = g.chance(0.9)
    name = g.pick(LIBRARIES) if is_plain else "one"
    lines = [f"#!lua name={name}" if is_plain else g.pick(ODD_HEADS)]
    names = [g.pick(FUNCTIONS), f"of_{LIBRARIES.index(name)}"]
    for function in (names + names)[: g.pick([1, 1, 1, 1, 2, 2, 2, 0, 3])]:
        body = g.pick(BODIES).replace("%d", str(g.random.randrange(100)))
        callback = f"function(keys, args) {body} end"
        named = f"{{function_name='{function}', callback={callback}, {g.pick(OPTIONS)}}}"
        lines.append("redis.register_function" + g.pick([named, f"('{function}', {callback})"]))
    if g.chance(0.25):
        lines.insert(g.random.randint(1, len(lines)), g.pick(BAD_LINES))
    return "\n".join(lines).encode()


def in_order(reply: tuple) -> tuple:
    """Libraries and their functions come in the order of a hash table."""
    kind, elements = reply
    if kind not in "*%" or not elements:
        return reply
    elements = [in_order(element) for element in elements]
    are_records = kind == "*" and all(element[0] in "*%" for element in elements)
    return kind, sorted(elements, key=repr) if are_records else elements


def listed(commands: list) -> Step:
    return Step(commands, normalize=lambda replies: [in_order(reply) for reply in replies])


@production(6, CATALOG)
def script_load(g) -> list:
    return [b"SCRIPT", g.word("LOAD"), text(g)]


@production(6, CATALOG)
def script_exists(g) -> list:
    return [b"SCRIPT", g.word("EXISTS"), *(any_digest(g) for _ in range(g.pick([1, 2, 5])))]


@production(3, CATALOG)
def flush(g) -> list:
    how = g.pick([[], [], [g.word("SYNC")], [b"ASYNC"], [b"NOW"], [b"SYNC", b"SYNC"]])
    return [g.pick([b"SCRIPT", b"SCRIPT", b"FUNCTION"]), g.word("FLUSH"), *how]


def call(g) -> list[bytes]:
    name = g.pick(CALLS)
    if name.startswith(b"FCALL"):
        return [name, g.pick([*FUNCTIONS, "of_0", ""]).encode(), *arguments(g)]
    return [name, any_digest(g) if b"SHA" in name else text(g), *arguments(g)]


@production(30, CATALOG)
def one_call(g) -> list:
    return call(g)


@production(18, CATALOG)
def function_load(g) -> list:
    how = g.pick([[], [], [g.word("REPLACE")], [g.word("REPLACE")], [b"REPLACE"], [b"NOSUCH"]])
    return [b"FUNCTION", g.word("LOAD"), *how, library(g)]


@production(3, CATALOG)
def function_delete(g) -> list:
    return [b"FUNCTION", g.word("DELETE"), g.pick([*LIBRARIES, "", "f"])]


@production(7, CATALOG)
def function_list(g) -> Step:
    pattern = [g.word("LIBRARYNAME"), g.pick([b"*", b"o*", b"ONE", b"[lt]*", b"nosuch", b""])]
    options = [[g.word("WITHCODE")], pattern] * 3 + [[b"LIBRARYNAME"], [b"x"]]
    chosen = g.random.sample(options, g.pick([0, 1, 1, 2]))
    return listed([[b"FUNCTION", b"LIST", *(word for option in chosen for word in option)]])


@production(3, CATALOG)
def function_restore(g) -> list[Step]:
    """Each side restores what each has dumped. Which of several conflicts is told would vary."""
    how = g.pick([[b"FLUSH"], [g.word("REPLACE")], [b"NOSUCH"], [b"FLUSH", b"x"]])
    commands = [[b"FUNCTION", b"DUMP"], [b"FUNCTION", b"RESTORE", b"?", *how]]
    return [
        Step(commands, how="libraries crosswise"),
        listed([[b"FUNCTION", b"LIST", b"WITHCODE"]]),
    ]


@production(6, CATALOG)
def odd_subcommand(g) -> Step:
    """It begins a pipeline, because Redis refuses SCRIPT DEBUG while a reply is unsent."""
    name = g.pick(list(SUBCOMMANDS))
    words = g.pick([[], [], [b"no"], [b"x" * 20], [b"x", b"y"]])
    words = [g.word(g.pick(SUBCOMMANDS[name])), *words] if g.chance(0.95) else []
    return Step([[name, *words]], is_apart=True)


@production(3, CATALOG)
def about(g) -> list:
    if g.chance(0.4):
        return [b"COMMAND", b"INFO", g.pick(CALLS)]
    words = [word for word in call(g) if word != b"01"]
    return [b"COMMAND", g.pick([b"GETKEYS", b"GETKEYSANDFLAGS"]), *words]


@production(4, CATALOG)
def multi(g) -> Step:
    """Loads come first, because they run when they are queued, before any script."""
    loads = [script_load(g) for _ in range(g.pick([0, 1, 2]))]
    asks = [script_exists(g), [b"FUNCTION", b"STATS"], [b"FUNCTION", b"LIST"]]
    calls = [call(g) for _ in range(g.pick([1, 2]))]
    return listed([[b"MULTI"], *loads, *g.random.sample(asks, g.pick([0, 1])), *calls, [b"EXEC"]])


class Catalog(Scripted):
    steps = 150
    table = CATALOG

    def opening(self) -> list[Step]:
        return [Step([[b"SCRIPT", b"FLUSH"], [b"FUNCTION", b"FLUSH"]])]

    def contents(self) -> list[Step]:
        exists = [b"SCRIPT", b"EXISTS", *map(digest, TEXTS + BAD_TEXTS)]
        differing = Step(MEANT_TO_DIFFER, connection=RESP3)
        return [listed([exists, [b"FUNCTION", b"LIST", b"WITHCODE"]]), differing]
