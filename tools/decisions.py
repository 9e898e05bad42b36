"""Finds C code that decides by words which were written for people.

Whoever rewords an error cannot know that a distant file looks for its old words. So code decides by
a status or by the code of a reply. If a reply has no code of its own, its writer and its reader
share one named text.

Likewise, whoever adds a command cannot know of a distant list of names. So what sets a command apart
is a column of its row, and only the table compares names.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

import files

SEARCHES = r"str(?:case)?str|memmem|glob_matches|contains|(?:starts|begins|ends)_with|\w*has_prefix"
CALL = re.compile(rf"\b({SEARCHES}|strn?(?:case)?cmp|memcmp|bytes_equal\w*)\s*\(")
# Two words, of which one is not in capitals. A keyword or an error's code is no English.
ENGLISH = re.compile(r"[a-z]{2}[,:;]? [A-Za-z]|[A-Za-z,:;] [a-z]{2}")
ERROR_TEXT = re.compile(r"\berror(?:\.|->)text\b")
# These files may read English, for these reasons.
READERS = {
    "src/storage/store/engine_rocks.c": "RocksDB's C interface gives a failure only as a text",
}
TABLE = "src/command/table.c"
ROW_VARIABLE = re.compile(r"\bstruct command \*(?:const )?(\w+)")


class Comparison(NamedTuple):
    line: int
    function: str
    arguments: str  # as they are written, between the parentheses


def comparisons(text: str) -> Iterator[Comparison]:
    """Each call that compares or searches texts, however many lines it takes."""
    code = files.COMMENT_OR_TEXT.sub(lambda m: " " * len(m[0]), text)
    for call in CALL.finditer(code):
        end, depth = call.end(), 1
        while depth > 0 and end < len(code):
            depth += (code[end] == "(") - (code[end] == ")")
            end += 1
        yield Comparison(text.count("\n", 0, call.start()) + 1, call[1], text[call.end() : end - 1])


def reads_english(comparison: Comparison) -> bool:
    literals = re.findall(files.LITERAL, comparison.arguments)
    if ERROR_TEXT.search(comparison.arguments):
        # Two whole errors may be compared, so that the same one is not logged twice.
        return bool(literals) or comparison.function != "strcmp"
    return any(ENGLISH.search(literal) for literal in literals)


def reads_command_name(comparison: Comparison, rows: set[str]) -> bool:
    """`rows` are the variables that point to rows of the command table."""
    owners = re.findall(r"(\w+)->(?:name|container)\b", comparison.arguments)
    is_first_word = re.search(r'(?:\.|->)args\[0\],\s*"|\bcommand_name\(', comparison.arguments)
    return bool(is_first_word or rows.intersection(owners))


def check(name: str, text: str) -> Iterator[str]:
    """The complaints about one C file of the product."""
    rows = {"command", *ROW_VARIABLE.findall(text)}
    for comparison in comparisons(text):
        if name != TABLE and reads_command_name(comparison, rows):
            yield f"{name}:{comparison.line}: compares a command's name; use a column of its row"
        if name not in READERS and reads_english(comparison):
            yield (
                f"{name}:{comparison.line}: decides by the English of an error; "
                "use its code, or a named text that its writer shares"
            )
