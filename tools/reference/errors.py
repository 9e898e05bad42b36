"""The page of errors, and the check that their table has what src sends."""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import files
from reference import source
from reference.markdown import code, inline, table, title

TABLE = "src/gateway/router/error_codes.def"
STATUSES = "src/base/status.def"
# These rooms are clients of a node, or read the command line. They send no replies.
SILENT_ROOMS = (
    "src/base/config/",
    *(f"src/program/{room}/" for room in ("backup", "client", "migrate", "verbs")),
)
# This table only quotes errors.
QUOTES = "src/planning/doctor/failures.def"
# These words begin texts that look like error replies, but are none.
NO_CODES = {"NULL", "TLS"}
CODE = re.compile(r"-?([A-Z]{3,})(?: |\\r|$)")

INTRODUCTION = """
An error reply begins with a code in capitals. The code tells a client whether the command may have run, and what to
do next. Decide by the code, because the text behind it is for people and may change.

```console
127.0.0.1:7379> SET greeting hello
OK
127.0.0.1:7379> LPUSH greeting world
(error) WRONGTYPE Operation against a key holding the wrong kind of value
```

Only `UNKNOWNRESULT` and a broken connection leave the outcome open. After any other error of the table below, the
command has had no effect, unless a script gave the error. The exit codes of the program are listed under
[Command line](tools.md#exit-codes). [The doctor](doctor.md#what-makes-clients-fail) finds the causes.

## Errors that clients see
"""

EXCEPTIONS = """
A script may reply with any error, and its writes before that error stand. Dougong never sends `ASK` or `CROSSSLOT`.

## Errors of transactions

An error in place of EXEC's whole reply means for the transaction what the table says for a command. An error inside
the array that EXEC returns concerns only that one command. If EXEC returns nil, a watched key has changed and nothing
was executed, so start again from WATCH.

## Messages that need other steps
"""

UNKNOWN_RESULTS = """
## When the result is unknown

Treat `UNKNOWNRESULT` and a broken connection alike: the command may have run, and may still run.

- Repeat a read freely. Repeat a write only if running it twice does no harm, which rules out INCR and APPEND.
- A [marker key](../build/transactions.md#retrying-safely) makes any write safe to repeat.
- A transaction is still all or nothing, but it may commit later.
- Until an upgrade from version 0.1.0 is complete, FLUSHDB and FLUSHALL outside MULTI may have emptied only some groups.
"""


class Text(NamedTuple):
    where: str
    place: str  # the function that gets it, the table that holds it, or "" for a named text
    contents: str


def texts_of(name: str, text: str) -> Iterator[Text]:
    places = [""]
    before = ""
    for match in source.tokens(text):
        token = match[0]
        if token == "(":
            places.append(before if before.isidentifier() and before != "return" else places[-1])
        elif token == "{":
            places.append(f"{name}:{match.start()}" if before == "=" else places[-1])
        elif token in (")", "}") and len(places) > 1:
            places.pop()
        elif token.startswith('"'):
            line = text.count("\n", 0, match.start()) + 1
            yield Text(f"{name}:{line}", places[-1], source.contents(token))
        before = token


def codes_sent(texts: list[Text], known: set[str]) -> dict[str, str]:
    """Returns each code with one of its places.

    Help texts begin with capitals too. So a text counts as an error if it has the minus of RESP,
    or if it stands in a place where other texts begin with a known code.
    """
    coded = [(text, match[1]) for text in texts if (match := CODE.match(text.contents))]
    # A word alone is a keyword or the name of a command, unless it is written as a reply.
    coded = [(text, word) for text, word in coded if text.contents != word]
    places = {text.place for text, word in coded if word in known}
    return {
        word: text.where
        for text, word in coded
        if (text.place in places or text.contents.startswith("-")) and word not in NO_CODES
    }


def complaints(rows: list[source.Row], sources: Mapping[str, str]) -> Iterator[str]:
    """Compares the rows of the table with the files that may send replies."""
    known = {row.arguments[0] for row in rows if row.kind == "CODE"}
    texts = [text for name in sources for text in texts_of(name, sources[name])]
    sent = codes_sent(texts, known)
    sent |= {row.arguments[2]: STATUSES for row in source.rows(sources.get(STATUSES, ""))}
    for word in sorted(sent.keys() - known - {""}):
        yield f"{sent[word]} sends the code {word}, which {TABLE} lacks"
    for word in sorted(known - sent.keys()):
        yield f"src never sends the code {word} of {TABLE}"
    everything = "\n".join(text.contents for text in texts)
    for message in (row.arguments[0] for row in rows if row.kind == "MESSAGE"):
        # The code is often written apart from the text.
        for part in message.partition(" ")[2].split("..."):
            if part.strip() not in everything:
                yield f"src never sends '{part.strip()}', as {TABLE} says"


def senders() -> dict[str, str]:
    names = [n for n in files.tracked() if re.fullmatch(r"src/.*\.(?:c|h|def)", n)]
    return {
        n: source.read(n)
        for n in names
        if n not in (TABLE, QUOTES) and not n.startswith(SILENT_ROOMS)
    }


def page() -> list[str]:
    rows = list(source.rows(source.read(TABLE)))
    if found := list(complaints(rows, senders())):
        raise source.TableError("\n".join(found))
    codes = [
        [code(word), "**maybe**" if kind == "UNKNOWN" else "no", inline(cause), inline(advice)]
        for word, kind, cause, advice in (row.arguments for row in rows if row.kind == "CODE")
    ]
    messages = [
        [code(text.replace("...", "…")), inline(cause), inline(advice)]
        for text, cause, advice in (row.arguments for row in rows if row.kind == "MESSAGE")
    ]
    return [
        title("Errors", TABLE),
        INTRODUCTION,
        table(["Code", "Executed?", "Cause", "What to do"], codes),
        EXCEPTIONS,
        table(["Message", "Cause", "What to do"], messages),
        UNKNOWN_RESULTS,
    ]
