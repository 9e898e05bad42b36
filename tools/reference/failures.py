"""The table of the clients' failures, and the check that none is forgotten in it."""

import re
from collections.abc import Iterator, Mapping

from reference import errors, source
from reference.markdown import code, inline, table

TABLE = "src/planning/doctor/failures.def"
FINDINGS = "src/planning/doctor/findings.def"
UNCOUNTED = {"STATE": "", "MISTAKE": "the application's mistake", "ROUTINE": "routine"}
ENUMS = {"ZOOKEEPER": "zk_error", "HTTP": "http_status"}
# Only these rooms have connections of clients.
ROOMS = tuple(f"src/{room}/" for room in ("command", "ports", "gateway", "node"))
ENDS = re.compile(
    r"must_close = |\b(?:session_(?:close|cut|answer_last)|env_conn_close|zk_client_drop)\("
)
FUNCTION = re.compile(r"(?ms)^\w[^;{}()]*?(\w+)\([^;{}]*\)\n\{$(.*?)^\}")

INTRODUCTION = """
## What makes clients fail

Each node counts the failures of its clients. A finding about them appears from the number in this table on, which is
for one minute and all nodes together. It ends some time after the last failure, and is only a `note` in the second half
of that time. It shows the last client and its error only to a user who may run `CLIENT LIST`.
"""
ERRORS = """
The next table has every [error](errors.md), and every way in which a connection ends. Of the rows for replies, the
first that fits counts. An `EXECABORT` counts as the error that it quotes.
"""


def named(rows: list[source.Row], kind: str) -> list[str]:
    return [row.arguments[0] for row in rows if row.kind == kind]


def enders(sources: Mapping[str, str]) -> set[str]:
    """Returns the functions that end connections, as `file:function`."""
    return {
        f"{name.rpartition('/')[2].removesuffix('.c')}:{function}"
        for name, text in sources.items()
        if name.startswith(ROOMS) and name.endswith(".c") and ENDS.search(text)
        for function, body in FUNCTION.findall(text)
        if ENDS.search(body)
    }


def differences(kind: str, listed: set[str], existing: set[str]) -> Iterator[str]:
    for name in sorted(existing - listed):
        yield f"{TABLE} needs a row {kind} that says how the doctor sees {name}"
    for name in sorted(listed - existing):
        yield f"src does not have {name}, which a row {kind} of {TABLE} names"


def complaints_of_replies(starts: list[str], codes: list[source.Row], text: str) -> Iterator[str]:
    words = {start for start in starts if " " not in start}
    yield from differences("REPLY", words, set(named(codes, "CODE")))
    for message in named(codes, "MESSAGE"):
        head = message.partition("...")[0]
        fitting = [s for s in starts if s != "ERR" and (head.startswith(s) or s.startswith(head))]
        if not fitting:
            yield from differences("REPLY", set(), {message})
    for at, start in enumerate(starts):
        if start.partition(" ")[2] not in text:
            yield from differences("REPLY", {start}, set())
        if start.startswith(tuple(starts[:at])):
            yield f"an earlier row of {TABLE} hides {start}"


def complaints(sources: Mapping[str, str]) -> Iterator[str]:
    rows, findings, codes = (list(source.rows(sources[n])) for n in (TABLE, FINDINGS, errors.TABLE))
    text = "\n".join(sources[name] for name in sources if not name.endswith(".def"))
    yield from complaints_of_replies(named(rows, "REPLY"), codes, re.sub(r'"\s+"', "", text))
    for kind, enum in ENUMS.items():
        body = text.partition(f"enum {enum} {{")[2].partition("}")[0]
        existing = set(re.findall(r"\b[A-Z]+_(\w+) =", body)) - {"OK"}
        yield from differences(kind, set(named(rows, kind)), existing)
    yield from differences("END", set(" ".join(named(rows, "END")).split()), enders(sources))
    causes = {*named(rows, "CAUSE"), *UNCOUNTED}
    for row in rows:
        cause, ids = row.arguments[:2] if row.kind == "CAUSE" else row.arguments[-2:]
        yield from differences(row.kind, {cause} - causes, set())
        yield from differences(
            row.kind, set(ids.split()) - {f.arguments[0] for f in findings}, set()
        )
        if cause == "STATE" and not ids:
            yield f"{row.arguments[0]} of {TABLE} needs a finding"


def all_sources() -> dict[str, str]:
    return errors.senders() | {name: source.read(name) for name in (TABLE, errors.TABLE)}


def link(finding: str) -> str:
    return f"[{code(finding)}](#{finding})"


def section() -> list[str]:
    if found := list(complaints(all_sources())):
        raise source.TableError("\n".join(found))
    seen = dict(UNCOUNTED)
    counted, failures = [], []
    for kind, arguments in source.rows(source.read(TABLE)):
        if kind == "CAUSE":
            name, finding, note, warning, lasts, _ = arguments
            seen[name] = link(finding)
            counted.append(
                [link(finding), note, "never" if warning == "0" else warning, f"{lasts} s"]
            )
            continue
        what, cause, ids = arguments[-3:]
        labels = {
            "REPLY": code(f"{what} …"),
            "ZOOKEEPER": f"ZooKeeper's error: {what.lower().replace('_', ' ')}",
            "HTTP": f"HTTP status: {what.lower().replace('_', ' ')}",
            "END": inline(what),
        }
        failures.append(
            [labels[kind], ", ".join(filter(None, [seen[cause], *map(link, ids.split())]))]
        )
    return [
        INTRODUCTION,
        table(["Finding", "Note from", "Warning from", "Ends after"], counted),
        ERRORS,
        table(["What the client meets", "What the doctor makes of it"], failures),
    ]
