"""Finds what a text names although it does not exist: rules, options, commands, pages and files.

Options and commands are looked up in the generated pages of docs/reference. Those are
checked against the program's tables, so nothing has to be built for this.
"""

import functools
import posixpath
import re
from collections.abc import Iterator

import files

RULES_FOLDER = "docs/internals/rules/"
RULE = re.compile(r"\b(?!(?:AES|UTF|CRC|SHA|CVE|BSD|L?GPL|LICENSE)-)(?:[A-Z]{2,}-|G)[1-9]\d*\b")
# A pattern that begins with a literal is found many times faster than one that looks behind first.
NUMBERED = re.compile(r"-(?<=[A-Z]-)[1-9]|G[1-9]")
VERB_SECTION = re.compile(r"(?ms)^## ([a-z]+)$(.*?)(?=^## |\Z)")
OPTION = re.compile(r"--(?<![\w-]--)[a-z]\w*(?:-\w+)*(?![\w-])")
CAPITALS = r"[A-Z][A-Z_-]*[A-Z](?![\w-])"
ADVICE = re.compile(rf"(?i:[;:.,] (?:see|use|try|run|send)) ({CAPITALS}(?:\.{CAPITALS})?)")
# A word after a bracket is an optional argument.
TWO_WORDS = re.compile(rf"(?<![\w\[])({CAPITALS}) (?=({CAPITALS}))")
FIRST_CELL = re.compile(r"(?m)^\|([^|]*)")
SPAN = re.compile(r"`([^`]+)`")
LINK = re.compile(r"\]\((?!\w+:)([^)#]*)(?:#([^)]*))?\)")
PATH = re.compile(
    r"(?<![\w./-])(?:adapters|bench|docs|fuzz|install|sim|src|tests|tools)/[a-z][\w./-]*"
)
# What may stand before the program in a command line: prompts, sudo, environment variables.
PRELUDE = re.compile(r"^\s*(?:(?:\$|sudo(?: -u \w+)?|[A-Z_]+=\S*) +)*")
# A command that is typed into redis-cli, at its prompt or as its arguments.
TYPED = re.compile(r"\s*(?:[\d.:]*(?:\(TX\))?>|(?:\$ )?redis-cli(?: -[hnp] \S+)*) ([A-Z.]+)\b")
# Prose may name a source file by the end of its path.
SOURCE_FILE = re.compile(r"(?<![\w./*<>-])[a-z][\w/]*\.[ch]\b(?![.>]\w)")
COMMON_OPTIONS = {"--help", "--version"}
FOREIGN_TEXTS = {
    # The program recognizes this text in what older builds send, and never shows it itself.
    "use --join",
    # This text of Redis names constants of Lua.
    "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
    # This one names options of DELEX.
    "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE",
    # This one names an option of FT.SEARCH.
    "results are not scored by relevance; use SORTBY",
}


def markdown_lines(text: str) -> Iterator[tuple[int, str, bool]]:
    """Yields the number of each line, the line, and whether it is part of a block of code."""
    is_fenced = is_indented = False
    is_after_blank = True
    for number, line in enumerate(text.splitlines(), 1):
        is_fence = line.lstrip().startswith("```")
        is_fenced ^= is_fence
        is_indented = line.startswith("    ") and (is_indented or is_after_blank)
        is_after_blank = not line.strip()
        yield number, line, is_fence or is_fenced or is_indented


@functools.cache
def anchors(text: str) -> set[str]:
    headings = re.findall(r"(?m)^#+ (.*)", text)
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}


def options_listed(tables: str) -> set[str]:
    return COMMON_OPTIONS | set(OPTION.findall("".join(FIRST_CELL.findall(tables))))


def strings(text: str) -> Iterator[tuple[int, str]]:
    """Yields the strings of C code with their line numbers, adjacent literals joined."""
    for match in files.COMMENT_OR_TEXT.finditer(text):
        if match[0].startswith('"'):
            joined = re.sub(r'(?<!\\)"[\s\\]*"', "", match[0][1:-1]).replace("\\n", " ")
            yield text.count("\n", 0, match.start()) + 1, joined


class Tree:
    """Everything that may be named, taken from the texts of all files."""

    def __init__(self, texts: dict[str, str]) -> None:
        self.texts = texts
        self.paths = "".join(f"/{name}\n" for name in texts)
        rules = "".join(text for name, text in texts.items() if name.startswith(RULES_FOLDER))
        self.rules = set(re.findall(r"(?m)^- \*\*(\S+)\*\*", rules))
        self.targets = set(re.findall(r"(?m)^([a-z-]+):", texts["Makefile"]))
        self.verbs = {
            verb: options_listed(section)
            for verb, section in VERB_SECTION.findall(texts["docs/reference/tools.md"])
        }
        self.verbs["server"] = options_listed(texts["docs/reference/options.md"])
        self.options = COMMON_OPTIONS.union(*self.verbs.values())
        self.mentions = {n: OPTION.findall(t) for n, t in texts.items() if not n.endswith(".md")}
        rows = re.findall(
            r"(?m)^\| `([A-Z ._-]+)` \| ([^|]*) \|", texts["docs/reference/commands.md"]
        )
        self.commands = {name for name, _ in rows}
        self.containers = {name.split()[0] for name in self.commands if " " in name}
        self.working = {name.split()[0] for name, how in rows if how not in ("not yet", "refused")}
        # Arguments of commands, error prefixes and constants are in capitals, too.
        code = "".join(text for name, text in texts.items() if not name.endswith(".md"))
        self.headers = set(re.findall(r"#include <(.*)>", code))
        self.words = set(re.findall(r"[A-Z]+", code)) | self.commands | self.containers
        self.words |= {word.upper() for word in re.findall(r'"([a-z]+)"', code)}

    def has_path(self, path: str) -> bool:
        return path in self.texts or any(name.startswith(path + "/") for name in self.texts)

    @functools.cache
    def options_below(self, folder: str) -> set[str]:
        """The options that the programs of a folder mention."""
        names = [n for n in self.mentions if n.startswith(folder + "/")]
        return {option for name in names for option in self.mentions[name]}

    def check_options(self, text: str, known: set[str]) -> Iterator[str]:
        return (f"no option {option}" for option in OPTION.findall(text) if option not in known)

    def check_subcommands(self, text: str) -> Iterator[str]:
        for first, second in TWO_WORDS.findall(text):
            if first in self.containers and f"{first} {second}" not in self.commands:
                yield f"no command {first} {second}"

    def check_code(self, code: str, bare_options: set[str]) -> Iterator[str]:
        """Checks one command line. The options of other people's programs are not known here."""
        program, word, *_ = [*PRELUDE.sub("", code).split(), "", ""]
        is_verb = re.fullmatch(r"[a-z][a-z-]*", word) is not None
        if typed := TYPED.match(code):
            if typed[1] not in self.commands | self.containers:
                yield f"no command {typed[1]}"
        elif "DOUGONG_OPTIONS=" in code:
            yield from self.check_options(code, self.verbs["server"])
        elif posixpath.basename(program) == "dougong":
            if is_verb and word not in self.verbs:
                yield f"no command dougong {word}"
            yield from self.check_options(code, self.verbs.get(word, self.options))
        elif program == "make" and is_verb and word not in self.targets:
            yield f"no command make {word}"
        elif program.endswith("dougong-sim"):
            yield from self.check_options(code, self.options_below("sim"))
        elif program in self.texts:
            known = COMMON_OPTIONS | self.options_below(posixpath.dirname(program))
            yield from self.check_options(code, known)
        elif program.startswith("--") or program in self.verbs:
            yield from self.check_options(code, bare_options)
        elif re.fullmatch(r"[A-Z]{3,}", program) and program not in self.words:
            yield f"no command {program}"

    def check_message(self, text: str) -> Iterator[str]:
        """Checks a string of the program: its advice must work today."""
        if text in FOREIGN_TEXTS:
            return
        yield from self.check_options(text, self.options)
        yield from self.check_subcommands(text)
        yield from (f"no command {w}" for w in ADVICE.findall(text) if w not in self.working)
        # After an article, as in "a dougong node", the name does not begin a command line.
        for code in re.findall(r"(?<!\ba )\bdougong [a-z][^`;,.:)]*", text):
            yield from self.check_code(code, self.options)

    def check_links(self, page: str, line: str) -> Iterator[str]:
        for path, anchor in LINK.findall(line):
            target = posixpath.normpath(posixpath.join(page, "..", path)) if path else page
            if not self.has_path(target):
                yield f"no page {path}"
            elif anchor and anchor not in anchors(self.texts.get(target, "")):
                yield f"no heading {path}#{anchor}"

    def check_paths(self, line: str) -> Iterator[str]:
        for match in PATH.finditer(line):
            is_pattern = line.startswith(("*", "<", "{"), match.end()) or not match[0].islower()
            if not is_pattern and not self.has_path(match[0].rstrip("./")):
                yield f"no file {match[0]}"
        for end in SOURCE_FILE.findall(PATH.sub("", line)):
            if f"/{end}\n" not in self.paths and end not in self.headers:
                yield f"no file {end}"

    def check_page(self, page: str) -> Iterator[tuple[int, str]]:
        # The README of a folder may speak of the options of that folder's programs.
        options = self.options | self.options_below(posixpath.dirname(page))
        for number, line, is_code in markdown_lines(self.texts[page]):
            prose = "" if is_code else SPAN.sub("", line)
            found = [
                *self.check_subcommands(line),
                *self.check_paths(line),
                *self.check_links(page, prose),
                *self.check_options(prose, options),
            ]
            for code in [line] if is_code else SPAN.findall(line):
                for command in re.split(r" \| | && |; | # ", code):
                    found += self.check_code(command, options)
            yield from ((number, complaint) for complaint in found)

    def check(self, name: str) -> Iterator[tuple[int, str]]:
        """Yields the line number and a complaint for each thing that the file names in vain."""
        text = self.texts[name]
        for start in sorted({text.rfind("\n", 0, m.start()) + 1 for m in NUMBERED.finditer(text)}):
            for rule in RULE.findall(text[start:].partition("\n")[0]):
                if rule not in self.rules:
                    yield text.count("\n", 0, start) + 1, f"no rule {rule} in {RULES_FOLDER}"
        if name.endswith(".md"):
            yield from self.check_page(name)
        elif name.startswith("install/dougong."):
            for number, line in enumerate(text.splitlines(), 1):
                yield from ((number, complaint) for complaint in self.check_message(line))
        elif name.startswith(("src/", "adapters/")) and name.endswith((".c", ".h", ".def")):
            for number, message in strings(text):
                yield from ((number, complaint) for complaint in self.check_message(message))
