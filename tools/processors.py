"""Finds C code whose result depends on the processor.

Replicas on x86-64 and on arm64 must stay equal, and a seed must give the same run on both. But
`long double` has another precision on each, libm rounds differently, and gcc evaluates the
arguments of a call from the right on one and from the left on the other.
"""

import collections
import re
from collections.abc import Iterator

LONG_DOUBLE = re.compile(r"long double|strtold")
FLOAT80 = "src/command/types/float80.h"
# IEEE 754 fixes each bit of sqrt, fmod, floor and their like, but not of these.
INEXACT = re.compile(
    r"(?:a?(?:sin|cos|tan)h?|atan2|sincos|exp(?:2|10|m1)?|log(?:2|10|1p)?|pow|cbrt|hypot|erfc?"
    r"|[lt]gamma)[fl]?"
)
# These files may call them, for these reasons.
INEXACT_USERS = {
    "src/command/geo/area.c": "only one node computes a distance, and the others get its result",
    "src/model/data/geo_point.c": "it measures for that file and for searches of an index",
    "src/model/index/plan.c": "a search of an index is never logged",
    "src/program/verbs/ring_svg.c": "it draws a picture",
}
# A call of one of these changes what the next returns. In sim, their callers count as well.
CONSUMERS = re.compile(
    r"prng_(?:next|below|between|chance)|env_random|decode_(?:u\d+|bool|bytes|sized|rest)"
)
CALL = re.compile(r"(?<![\w.>])(\w+)\(")
FUNCTION = re.compile(r"^(\w[^\n(;=]*?)(\w+)\([^;{]*\)\n\{\n((?:(?!\}).*\n)*)", re.MULTILINE)
PUNCTUATION = re.compile(r"(\w*)\(|[){},]")

# A function is known by its file and its name. The file is empty if others can call it.
Function = tuple[str, str]


def unordered(statement: str, consumers: set[str]) -> bool:
    """Whether two arguments of one call each call one of the consumers."""
    # Each open bracket has its text, and for each part so far whether that consumes.
    brackets: list[tuple[str, list[bool]]] = []
    for mark in PUNCTUATION.finditer(statement):
        if mark[0][-1] in "({":
            for _, parts in brackets if mark[1] in consumers else []:
                parts[-1] = True
            brackets.append((mark[0], [False]))
        elif brackets and mark[0] == ",":
            brackets[-1][1].append(False)
        elif brackets:
            opening, parts = brackets.pop()
            if len(opening) > 1 and sum(parts) > 1:
                return True
    return False


def consumers_by_file(codes: dict[str, str]) -> dict[str, set[str]]:
    callers: dict[Function, list[Function]] = collections.defaultdict(list)
    for name, code in codes.items():
        defined = FUNCTION.findall(code)
        own = {f: name for head, f, _ in defined if "static" in head and name.endswith(".c")}
        for _, function, body in defined:
            for called in set(CALL.findall(body)):
                callers[own.get(called, ""), called].append((own.get(function, ""), function))
    found = {function for function in callers if CONSUMERS.fullmatch(function[1])}
    queue = list(found)
    by_file = collections.defaultdict(set)
    for consumer in queue:
        for caller in callers[consumer]:
            if caller not in found:
                found.add(caller)
                queue.append(caller)
        by_file[consumer[0]].add(consumer[1])
    return by_file


def complaints(name: str, code: str, consumers: set[str]) -> Iterator[tuple[int, str]]:
    """Each complaint with its offset in the code."""
    for match in LONG_DOUBLE.finditer(code) if name != FLOAT80 else []:
        yield match.start(), f"{match[0]} differs between processors; use struct float80"
    for call in CALL.finditer(code) if "math.h>" in code and name not in INEXACT_USERS else []:
        if INEXACT.fullmatch(call[1]):
            yield call.start(), f"{call[1]} differs between processors"
    # Most statements have too few consumers to be worth parsing.
    calls = (CALL if name.startswith("sim/") else CONSUMERS).finditer(code)
    statements = collections.Counter(
        code.rfind(";", 0, call.start()) + 1 for call in calls if call[0].rstrip("(") in consumers
    )
    for start, count in statements.items():
        end = code.find(";", start)
        if count > 1 and unordered(code[start:end], consumers):
            yield end, "two arguments draw or decode, in an order that differs between processors"


def check(codes: dict[str, str]) -> Iterator[str]:
    """Takes the C files without their comments and strings."""
    in_sim = consumers_by_file({n: code for n, code in codes.items() if n.startswith("sim/")})
    for name, code in codes.items():
        consumers = {*CONSUMERS.findall(code), *in_sim[""], *in_sim[name]}
        for offset, complaint in complaints(name, code, consumers):
            line = code.count("\n", 0, offset) + 1
            yield f"{name}:{line}: {complaint}"
