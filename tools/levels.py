"""A release adds one level, so only one level may lie above the last release."""

import re
from collections.abc import Iterator, Mapping

HEADER = "src/base/level.h"


def released_in(text: str) -> list[int]:
    return [int(n) for n in re.findall(r"#define LEVELS_RELEASED (.*)", text)[0].split(",")]


def check(texts: Mapping[str, str]) -> Iterator[str]:
    text = texts[HEADER]
    released = released_in(text)
    for level in released:
        if f"tests/released/{level}/commit" not in texts:
            yield f"{HEADER}: level {level} is called released, but tests/released lacks it"
    unreleased = max(released) + 1
    for name, value in re.findall(r"(?m)^ +(LEVEL_\w+)(?: = ([^,]*))?,", text):
        is_alias = re.fullmatch(r"LEVEL_\w+", value)
        if not is_alias and (not value.isdigit() or int(value) > unreleased):
            yield f"{HEADER}: {name} must be {unreleased}, until that level is released"
