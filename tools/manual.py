"""The parts of the manual, and the bounds that keep its pages short enough to be read."""

import posixpath
import re
from collections.abc import Iterator

import citations

PARTS = ("start", "build", "operate", "reference", "internals")
# People look things up in these, and do not read them through.
UNBOUNDED = ("docs/reference/", "docs/internals/")
LINES_MAX = 250
LINES_MAX_OF = {"ARCHITECTURE.md": 200, "docs/operate/performance.md": 150}
SOURCE_INDEX = "src/README.md"
# A feature that needs more first moves details to the reference.
WORDS_MAX = 36_400
# Users know versions. Only these pages say what the levels of the format are.
WITH_LEVELS = ("docs/internals/", "docs/operate/upgrades.md")
LEVEL = re.compile(r"(?i)\blevels?(?:\]\([^)]*\))?\s\d")


def index_of(folder: str) -> str:
    """Returns the page that lists a folder's pages: a part's README, or the page beside a
    subfolder that has its name."""
    return f"{folder}.md" if folder.count("/") > 1 else f"{folder}/README.md"


def linked_from(page: str, text: str) -> list[str]:
    """Returns the files to which a page links, each once and in the order of the text."""
    lines = [line for _, line, is_code in citations.markdown_lines(text) if not is_code]
    paths = [path for line in lines for path, _ in citations.LINK.findall(line) if path]
    return list(dict.fromkeys(posixpath.normpath(posixpath.join(page, "..", p)) for p in paths))


def pages_of(texts: dict[str, str]) -> dict[str, str]:
    return {n: text for n, text in texts.items() if n.startswith("docs/") and n.endswith(".md")}


def words(texts: dict[str, str]) -> int:
    """Counts the words of all pages outside reference and internals."""
    return sum(len(t.split()) for n, t in pages_of(texts).items() if not n.startswith(UNBOUNDED))


def check_page(page: str, texts: dict[str, str]) -> Iterator[str]:
    text, most = texts[page], LINES_MAX_OF.get(page, LINES_MAX)
    if not page.startswith(UNBOUNDED) and (lines := text.count("\n")) > most:
        yield f"{page}: {lines} lines, at most {most}"
    if not page.startswith(WITH_LEVELS) and (level := LEVEL.search(text)):
        number = text.count("\n", 0, level.start()) + 1
        yield f"{page}:{number}: names a level; users know versions"
    index = index_of(posixpath.dirname(page))
    needs_listing = page.count("/") > 1 and page != index and index in texts
    if needs_listing and page not in linked_from(index, texts[index]):
        yield f"{page}: {index} does not list it"


def check_source_index(texts: dict[str, str]) -> Iterator[str]:
    """Each room must be in the picture and have a link, and each folder of a feature must exist."""
    text = texts.get(SOURCE_INDEX, "")
    links = linked_from(SOURCE_INDEX, text)
    drawn = " ".join(s for _, s, is_code in citations.markdown_lines(text) if is_code).split()
    folders = {posixpath.dirname(name) for name in texts if name.startswith("src/")}
    for room in sorted(folder for folder in folders if f"{folder}/meson.build" in texts):
        if f"{room}/README.md" not in links or posixpath.basename(room) not in drawn:
            yield f"{SOURCE_INDEX}: the picture or the table lacks the room {room}"
    for folder in re.findall(r"[|,] `(\w+/[\w/]+)`", text):
        if f"src/{folder}" not in folders:
            yield f"{SOURCE_INDEX}: no folder {folder}"


def check(texts: dict[str, str]) -> Iterator[str]:
    for page in sorted(texts.keys() & {*pages_of(texts), *LINES_MAX_OF}):
        yield from check_page(page, texts)
    yield from check_source_index(texts)
    if (count := words(texts)) > WORDS_MAX:
        yield f"docs: {count} words outside reference and internals, at most {WORDS_MAX}"
