"""Reads the tables of src, without a compiler."""

import re
from collections.abc import Iterator
from typing import NamedTuple

import files

TOKEN = re.compile(rf"{files.COMMENT_OR_TEXT.pattern}|\w+|\S", re.DOTALL)
DIRECTIVE = re.compile(r"(?m)^#(?:.*\\\n)*.*")
TEXT_MACRO = re.compile(rf"(?m)^#define (\w+)[\s\\]+((?:{files.LITERAL}[\s\\]*)+)$")


class TableError(Exception):
    """A table lacks something that its page needs."""


class Row(NamedTuple):
    kind: str
    arguments: list[str]  # A string is given by its contents, and anything else without blanks.


def read(name: str) -> str:
    return (files.ROOT / name).read_text()


def tokens(text: str) -> Iterator[re.Match[str]]:
    """Comments are left out, and adjacent literals are one token."""
    return (match for match in TOKEN.finditer(text) if not match[0].startswith(("/*", "//")))


def contents(literals: str) -> str:
    joined = "".join(literal[1:-1] for literal in re.findall(files.LITERAL, literals))
    return re.sub(r'\\(["\\])', r"\1", joined)


def rows(text: str) -> Iterator[Row]:
    """The rows of a .def file. A macro that the file defines as a string is replaced."""
    macros = dict(TEXT_MACRO.findall(text))
    row, depth = Row("", []), 0
    for match in tokens(DIRECTIVE.sub("", text)):
        token = macros.get(match[0], match[0])
        depth += (token == "(") - (token == ")")
        if depth == 0 and token == ")":
            yield row
        elif depth == 0:
            row = Row(token, [])
        elif depth == 1 and token in ("(", ","):
            row.arguments.append("")
        else:
            row.arguments[-1] += contents(token) if token.startswith('"') else token
