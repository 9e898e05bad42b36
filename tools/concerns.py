"""Which tests concern one file, the closest first, for `make test-for`.

Nobody keeps a list for this. The names of the tests, their includes and imports, the sources in
`@long(...)`, and the planted defects already say what belongs together.
"""

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import NamedTuple

from files import ROOT

# Two cores compute so much within 20 s, beside the build.
BUDGET_SECONDS = 24
ITSELF, NAMED_ALIKE, CATCHES_ITS_DEFECT, NAMES_IT, SAME_ROOM, UNRELATED = range(6)


class Test(NamedTuple):
    name: str  # Its first word is its kind.
    cost: float
    path: str  # The simulator has none.
    sources: Sequence[str]


def catchers(source: str) -> Iterator[str]:
    """Yields the programs that catch the planted defects of a source file."""
    for mutant in ROOT.glob("tests/mutants/*.mutant"):
        if f" {source}\n" in (text := mutant.read_text()):
            yield from re.findall(r"(?m)^catch: \w+ (test_\S+)", text)


def mention_of(file: PurePath) -> str:
    """Returns the pattern by which a test includes, imports or reads the file."""
    if file.suffix == ".py":
        return rf"(?m)^(?:from|import) (?:\w+\.)?{re.escape(file.stem)}\b"
    if file.parts[0] in ("src", "sim", "adapters", "lib") and file.suffix in (".c", ".cc", ".h"):
        return re.escape(f'{file.parent.name}/{file.stem}.h"')
    if file.parent.name == "transcripts":
        return '/transcripts"'
    return rf'["/]{re.escape(file.name)}"'


def distance(test: Test, file: PurePath, catching: set[str]) -> int:
    path = PurePath(test.path)
    subject = path.stem.removeprefix("test_")
    room = path.parent.name
    is_unit = test.path.startswith("tests/unit/")
    is_of_room = room in file.parts or (room, file.parts[0]) == ("ring", "lib")
    # Unit tests of other rooms have like names, and nearly all include the lowest headers.
    is_near = is_of_room or not is_unit or file.parts[0] == "tests"
    names = {file.stem, file.parent.name, f"{room}_{file.stem}", f"{file.parent.name}_{file.stem}"}
    if path == file:
        return ITSELF
    is_variant = room != file.stem and subject.startswith(file.stem)
    if is_near and (subject in names or is_variant):
        return NAMED_ALIKE
    # The test that plays the examples of a folder's pages names them by a pattern.
    if file.suffix == ".md" and test.path and f'"{file.parent}/*.md"' in (ROOT / path).read_text():
        return NAMED_ALIKE
    if test.name.split()[-1] in catching:
        return CATCHES_ITS_DEFECT
    if str(file).startswith(tuple(set(test.sources) - {"src/"})):
        return NAMES_IT
    if test.path and is_near and re.search(mention_of(file), (ROOT / path).read_text()):
        return NAMES_IT
    return SAME_ROOM if is_of_room else UNRELATED


def closest_first(tests: list[Test], file: str) -> list[Test]:
    path = PurePath(file)
    catching = set(catchers(str(path.with_suffix(".c"))))
    ranked = sorted((distance(test, path, catching), test.cost, test) for test in tests)
    farthest = ITSELF if ranked[0][0] == ITSELF else SAME_ROOM
    return [test for how_far, _, test in ranked if how_far <= farthest]


def within_budget(tests: list[Test]) -> list[Test]:
    """The closest test always runs. The closest of each other kind comes next."""
    firsts = {test.name.split()[0]: test for test in reversed(tests)}.values()
    chosen: list[Test] = []
    for test in sorted(tests, key=lambda test: test not in firsts):
        if not chosen or sum(t.cost for t in [*chosen, test]) <= BUDGET_SECONDS:
            chosen.append(test)
    return chosen
