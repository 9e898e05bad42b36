"""Each term has one definition, and no identifier has a private word that was retired."""

import re
from collections.abc import Iterator, Mapping

import citations
import files

RETIRED = {
    "errand": "request or call",
    "office": "service",
    "stock": "available",
    "haste": "flush now",
    "hasten": "flush now",
    "mind": "the verb for what it does",
    "glut": "disk filler",
    "tenant": "lock client",
    "warden": "ACL admin",
    "bearer": "ACL client",
    "dealer": "transaction client",
    "ghost": "dying client",
    "weather": "fault-free period",
}
# Any character but a letter divides the words of an identifier, so "remind" passes.
RETIRED_WORD = re.compile(r"(?<![a-z])(" + "|".join(RETIRED) + r")(?:s|ed|ing)?(?![a-z])")
PYTHON_PROSE = re.compile(r"#[^\n]*|(\"{3}|'{3}|[\"'])(?:\\.|[^\\])*?\1", re.DOTALL)
HEADER = re.compile(r"\|\s*term\s*\|", re.IGNORECASE)
MARKUP = re.compile(r"\]\([^)]*\)|[\[`*]")


def defined_terms(text: str) -> Iterator[tuple[int, str]]:
    """The terms in the first column of each table that is headed "term", with their lines."""
    is_inside = False
    for number, line, is_code in citations.markdown_lines(text):
        if is_code or not line.startswith("|"):
            is_inside = False
        elif HEADER.match(line):
            is_inside = True
        elif is_inside:
            for term in MARKUP.sub("", line.split("|")[1]).lower().split(","):
                if term.strip(" :-"):
                    yield number, term.strip()


def check_definitions(texts: Mapping[str, str]) -> Iterator[str]:
    places: dict[str, str] = {}
    for name in sorted(name for name in texts if name.endswith(".md")):
        for number, term in defined_terms(texts[name]):
            key = term.replace("-", " ").removesuffix("s")
            if key in places:
                yield f'{name}:{number}: "{term}" is defined in {places[key]} already'
            places.setdefault(key, f"{name}:{number}")


def check_identifiers(name: str, text: str) -> Iterator[str]:
    """Comments and strings may have these words in their usual senses, as in "a stock client"."""
    text = text.lower()
    if not any(word in text for word in RETIRED):
        return
    prose = PYTHON_PROSE if name.endswith(".py") else files.COMMENT_OR_TEXT
    code = prose.sub(lambda m: " " + "\n" * m[0].count("\n"), text)
    for match in RETIRED_WORD.finditer(code):
        number = code.count("\n", 0, match.start()) + 1
        yield f'{name}:{number}: retired word "{match[1]}"; say {RETIRED[match[1]]}'


def check(texts: Mapping[str, str]) -> Iterator[str]:
    """The complaints about a tree, which is given as the text of each file."""
    yield from check_definitions(texts)
    for name, text in texts.items():
        # The examples speak the language of their applications, where a shop has a stock.
        if name.endswith((".c", ".h", ".def", ".py")) and not name.startswith("examples/"):
            yield from check_identifiers(name, text)
