"""The calls that a released build has accepted, and the ways in which it has."""

import shlex
from typing import Any

from cluster import as_dict
from command_forms import FILLINGS, LIBRARY, SPARE, SPARE_INDEX, Data, all_forms
from lib import ROOT, Client, ReplyError, Server, wait_until
from released import FOLDER, binary_of

Call = list[str]

# In the way "queued" the call itself may fail, as long as the rest of its transaction runs.
WAYS = ["direct", "queued", "multi", "strict", "script"]
SCRIPT = "return redis.pcall(unpack(ARGV))"
ENDS_THE_TEST = (["shutdown"], ["config", "set", "requirepass", "other"])
NOT_QUEUED = ("multi", "exec", "discard", "watch", "quit", "reset")


def redis_commands() -> list[tuple[Call, list[str]]]:
    """Returns a call and the flags of each command of Redis, since COMMAND hides refused ones."""
    lines = (ROOT / "tests/commands/redis-7.0.15.tsv").read_text().splitlines()
    commands = []
    for name, _, _, arity, flags, *_ in (x.split("\t") for x in lines):
        head = name.split("|")
        commands.append((head + ["1"] * (abs(int(arity)) - len(head)), flags.split()))
    return commands


def prepare(node: Server, client: Client, call: Call) -> list[Any]:
    """Creates what the call works on, and fills in the words of command_forms.py."""
    words = {**Data(client, []).words, "PORT": node.port}
    commands: list[list[Any]] = []
    for key in (word for word in call if word.startswith("rw:")):
        kind = key.split(":")[1]
        commands += [["DEL", key], FILLINGS.get(kind, "PING").replace("K", key).split()]
        if call[0].startswith("lock."):
            commands.append(["LOCK.BREAK", key])
    if call[0].startswith(("evalsha", "fcall", "function")):
        commands += [["FUNCTION", "LOAD", "REPLACE", t] for t in (LIBRARY, SPARE % ("spare", "s"))]
        commands.append(["SCRIPT", "LOAD", "return"])
    if call[0].startswith("ft."):
        commands += [["FT.DROPINDEX", "another"], SPARE_INDEX]
    client.pipeline(commands)
    if "T" in call:
        words["T"] = client.call("LOCK.ACQUIRE", call[1], words["O"], "TTL", 600_000)[0]
    if "S" in call:
        words["S"] = client.call("SESSION.OPEN", "TTL", 600_000)
    return [words.get(word, word) for word in call]


def refusal(node: Server, call: Call, way: str) -> str | None:
    with node.client() as client:
        words = prepare(node, client, call)
        if way in ("direct", "script"):
            replies = [client.call(*(["EVAL", SCRIPT, 0] if way == "script" else []), *words)]
        else:
            begin = ["MULTI", "STRICT"] if way == "strict" else ["MULTI"]
            replies = client.pipeline([begin, ["SET", "beside", 1], words, ["EXEC"]])
            if way != "queued" and isinstance(replies[-1], list):
                replies += replies[-1]
    return next((reply for reply in replies if isinstance(reply, ReplyError)), None)


def record(level: int) -> None:
    with Server().start().client() as client:
        data = Data(client, [])
        data.words.clear()
        forms = all_forms(client)
    calls = [form.call(data) for form in forms]
    heads = [form.name.split("|") for form in forms]
    calls += [call for call, _ in redis_commands() if [w for w in call if w != "1"] not in heads]
    node = Server(binary_of(level)).start()
    with node.client() as client:
        wait_until(lambda: client.call("SET", "beside", 1) == "OK", 20, "the node takes writes")
        settings = {**as_dict(client.call("CONFIG", "GET", "*")), "port": b"PORT", "dir": b"/"}
    calls += [["config", "get", name] for name in sorted(settings)]
    calls += [["config", "set", name, value.decode()] for name, value in sorted(settings.items())]
    lines = []
    for call in (call for call in calls if call not in ENDS_THE_TEST):
        tried = ["direct"] if call[0] in NOT_QUEUED else WAYS
        ways = [way for way in tried if refusal(node, call, way) is None]
        if "multi" in ways:
            ways.remove("queued")
        if ways:
            lines.append(f"{','.join(ways)} {shlex.join(call)}\n")
    (FOLDER / f"{level}/calls.txt").write_text("".join(lines))


def recorded() -> list[tuple[Call, str]]:
    """Returns each call and way once, however many releases have accepted it."""
    found = {}
    for path in sorted(FOLDER.glob("*/calls.txt")):
        for ways, *call in map(shlex.split, path.read_text().splitlines()):
            found.update({(*call, way): (call, way) for way in ways.split(",")})
    return list(found.values())
