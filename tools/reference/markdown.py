"""Turns the plain texts of the tables into Markdown."""

import re
import textwrap
from collections.abc import Iterable, Sequence

COLUMNS = 120
# These are Markdown already: a span of code, or a link.
MARKED = r"`[^`]*`|\[[^\]]*\]\([^)]*\)"
UNBREAKABLE = "\0"
SIZE_UNITS = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
TIME_UNITS = [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes"), (1000, "s")]


def code(*words: str) -> str:
    return ", ".join(f"`{word}`" for word in words if word)


def inline(text: str) -> str:
    """Sets options, variables and stars as code, which a terminal does not need."""
    bare = r"--split on|--[a-z][a-z-]*(?: 0\b| yes\b)?|-- KEY|\$?\b(?:DOUGONG_[A-Z_]+|TMPDIR)|\*|\[::1?\]|\\u00XX"
    return re.sub(rf"({MARKED})|{bare}", lambda m: m[1] or code(m[0]), text.strip())


def sentence(text: str) -> str:
    """Gives a text its capital letter and its full stop."""
    text = inline(text)
    return text[:1].upper() + text[1:] + ("." if text and not text.endswith(".") else "")


def paragraph(text: str) -> str:
    whole = re.sub(MARKED, lambda m: m[0].replace(" ", UNBREAKABLE), text)
    wrapped = textwrap.fill(whole, COLUMNS, break_long_words=False, break_on_hyphens=False)
    return wrapped.replace(UNBREAKABLE, " ")


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns nothing if there are no rows."""
    lines = ["| " + " | ".join(row) + " |" for row in (header, *rows)]
    lines.insert(1, "|---" * len(header) + "|")
    return "\n".join(lines) if len(lines) > 2 else ""


def title(text: str, source: str) -> str:
    return (
        f"# {text}\n\n<!-- tools/reference-doc makes this page from {source}. Do not edit it. -->"
    )


def size(count: int) -> str:
    for unit, name in SIZE_UNITS:
        if count >= unit and 2 * count % unit == 0:
            return f"{count / unit:g} {name}"
    return f"{count:,} bytes"


def duration(ms: int) -> str:
    for unit, name in TIME_UNITS:
        if ms >= unit and ms % unit == 0:
            is_one = ms == unit and name != "s"
            return f"{ms // unit} {name.removesuffix('s') if is_one else name}"
    return f"{ms:,} ms" if ms else "0"
