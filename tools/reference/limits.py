"""The page of limits, from the constants of limits.h and their comments."""

import re

from reference import command_line, source
from reference.markdown import code, duration, inline, sentence, size, table, title

HEADER_FILE = "src/base/limits.h"
ITEM = re.compile(
    r"(?m)^/\* -{4} (?P<topic>.*?) -+ \*/"
    r"|^(?:/\*(?P<comment>(?:[^*]|\*(?!/))*)\*/\n)?#define (?P<name>LIMIT_\w+) (?P<value>.*)"
)
COMMENT = re.compile(r"(?:Limits|Is) (.*?)\.(?: (.*))?")
UNITS = {"KIB": 1 << 10, "MIB": 1 << 20}
OPTIONS = [
    "--request-timeout",
    "--busy-reply-threshold",
    "--buffer-memory",
    "--maxmemory",
    "--disk-reserve",
]

INTRODUCTION = """
Dougong bounds the memory and the work that a client can ask of a node. This page lists those limits by topic. A request
beyond a limit gets an error, unless the notes say otherwise:

```console
127.0.0.1:7379> SELECT 16
(error) ERR DB index is out of range
```

The limits are part of the program, apart from [those that options set](#limits-that-options-set). The last column names
each one's constant in [`src/base/limits.h`](../../src/base/limits.h), where it begins with `LIMIT_`.
"""

# These follow the table of their topic.
REMARKS = {
    "Nodes and clusters": """
Round trips between nodes of up to 400 ms need no option, because
[timers follow them](../internals/time.md#timers-and-distance). The times in these tables do not. With users or a
password, a read must take under 0.9 s, or commands pause while a node confirms the users.
""",
    "Transactions": """
A command on a whole database counts its arguments once for each group. Until an upgrade from version 0.1.0 is complete,
a transaction that would start over as a large one fails instead. [How transactions work](../internals/transactions.md)
explains large transactions, and which ones run at the client's node.
""",
    "Scripts and functions": """
The time of a script is limited by [an option](#limits-that-options-set). The limits of a transaction on keys, written
data and replies apply to a script as well.
""",
}


def evaluate(expression: str, known: dict[str, int]) -> int:
    plain = re.sub(r"\(uint64_t\)|(?<=\d)u", "", expression).replace("/", "//")
    numbers = re.sub(r"[A-Z]\w+", lambda name: str(known.get(name[0], name[0])), plain)
    if not re.fullmatch(r"[\d ()*/+-]+", numbers):
        raise source.TableError(f"{expression} is not arithmetic on the limits above it")
    return int(eval(numbers))


def readable(name: str, value: int) -> str:
    if name.endswith("_BYTES"):
        return size(value)
    if name.endswith(("_MS", "_S")):
        return duration(value if name.endswith("_MS") else 1000 * value)
    return f"{value:,}"


def row_of(name: str, value: int, comment: str) -> list[str]:
    for_users = " ".join(comment.partition("\n *\n")[0].replace("\n *", " ").split())
    parts = COMMENT.fullmatch(for_users)
    if parts is None:
        raise source.TableError(f'{name} needs a comment of the form "Limits <what>."')
    what = sentence(parts[1]).removesuffix(".")
    return [what, readable(name, value), inline(parts[2] or ""), code(name.removeprefix("LIMIT_"))]


def topics(text: str) -> dict[str, list[list[str]]]:
    found: dict[str, list[list[str]]] = {}
    known = dict(UNITS)
    rows: list[list[str]] = []
    for item in ITEM.finditer(text):
        if item["topic"]:
            rows = found.setdefault(item["topic"], [])
        else:
            known[item["name"]] = evaluate(item["value"], known)
            rows.append(row_of(item["name"], known[item["name"]], item["comment"] or ""))
    return found


def page() -> list[str]:
    blocks = [title("Limits", HEADER_FILE), INTRODUCTION]
    found = topics(source.read(HEADER_FILE))
    if missing := REMARKS.keys() - found.keys():
        raise source.TableError(f"{HEADER_FILE} has no topic {missing.pop()}")
    for topic, rows in found.items():
        header = ["What", "Limit", "Notes", "Constant"]
        blocks += [f"## {topic}", table(header, rows), REMARKS.get(topic, "")]
    options = {option.name: option for option in command_line.verbs()["server"].options}
    return [
        *blocks,
        "## Limits that options set",
        "You choose these limits with [options of the server](options.md).",
        table(command_line.HEADER, (options[name].cells() for name in OPTIONS)),
    ]
