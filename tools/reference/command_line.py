"""The pages of the server's options and of the verbs, from the tables of src/base/config."""

import dataclasses
import functools
import subprocess
from typing import NamedTuple

from files import ROOT
from reference.markdown import code, duration, inline, paragraph, sentence, table, title
from reference.source import TableError

PROGRAM = "build/sim/install/dougong-manual"
HEADER = ["Option", "Default", "Meaning"]
# Every verb that talks to a node has the rows from the first of these to the second.
CONNECTING = ("--connect", "--pass-file")

OPTIONS_INTRODUCTION = """
These are the options of `dougong server`, which runs nodes. Only `--data` is required. The other verbs are
described under [Command line](tools.md).

```sh
dougong server --data node1 --listen 127.0.0.1:7379 --cache-memory 2gb --request-timeout 3s
```

Each option can also stand in [a file or a variable](../operate/config-file.md). Add `--check` to see the value that
each option gets, and where it comes from, without starting the node. If an option is repeated, the last value counts,
except that each `--listen` or `--join` adds an address.
"""

TOOLS_INTRODUCTION = """
The program `dougong` is both the server and the tool that manages a cluster. Its first argument is a verb, and
`dougong VERB --help` shows what this page says about that verb. These commands ask a cluster how it is, and back it up:

```sh
dougong status --connect 127.0.0.1:7379
dougong backup monday.backup --connect 127.0.0.1:7379
```
"""


class Option(NamedTuple):
    topic: str
    name: str
    value: str
    help: str
    fallback: str
    bounds: str  # "least most", followed by "ms" for a time

    def cells(self) -> list[str]:
        meaning, _, described = self.help.partition(" Default: ")
        default = code(self.fallback) or inline(described.removesuffix("."))
        if meaning.endswith(" Required."):
            meaning, default = meaning.removesuffix(" Required."), "required"
        meaning = sentence(meaning)
        if self.bounds:
            least, most, *unit = self.bounds.split()
            ends = [duration(int(end)) if unit else end for end in (least, most)]
            meaning += f" The range is {ends[0]} to {ends[1]}."
        return [code(f"{self.name} {self.value}".strip()), default, meaning]


@dataclasses.dataclass
class Verb:
    name: str
    usage: str
    summary: str
    about: str
    behind: str
    heading: str  # Only the first verb of a group has one.
    options: list[Option] = dataclasses.field(default_factory=list)
    outcomes: list[list[str]] = dataclasses.field(default_factory=list)

    def cells(self) -> list[str]:
        return [self.heading, f"[`{self.name}`](#{self.name})", f"It {inline(self.summary)}."]

    def connecting(self) -> list[Option]:
        names = [option.name for option in self.options]
        if CONNECTING[0] not in names:
            return []
        return self.options[names.index(CONNECTING[0]) : names.index(CONNECTING[1]) + 1]


@functools.cache
def verbs() -> dict[str, Verb]:
    """The verb without a name stands for the whole program; see manual_tables()."""
    if not (ROOT / PROGRAM).exists():
        raise TableError(f"there is no {PROGRAM}; `make quick` builds it")
    found: list[Verb] = []
    topic = ""
    for line in subprocess.check_output([ROOT / PROGRAM, "tables"], text=True).splitlines():
        kind, *fields = line.split("\t")
        if kind == "verb":
            name, usage, summary, about, behind, heading = fields
            found.append(Verb(name, usage, summary, about, behind, heading))
            topic = ""
        elif kind == "topic":
            topic = fields[0]
        elif kind == "option":
            found[-1].options.append(Option(topic, *fields))
        else:
            found[-1].outcomes.append([fields[0], sentence(fields[1])])
    return {verb.name: verb for verb in found}


def options_page() -> list[str]:
    options = verbs()["server"].options
    blocks = [title("Server options", "src/base/config/options_table.c"), OPTIONS_INTRODUCTION]
    blocks.append(paragraph(verbs()[""].behind))
    for topic in dict.fromkeys(option.topic for option in options):
        its = [option for option in options if option.topic == topic]
        if not topic:
            raise TableError(f"the option {its[0].name} has no topic")
        blocks += [f"## {topic}", table(HEADER, (option.cells() for option in its))]
    return blocks


def options_of(verb: Verb) -> str:
    if verb.name == "server":
        return "Its options have [a page of their own](options.md)."
    shared = verb.connecting()
    rows = [option.cells() for option in verb.options if option not in shared]
    if shared:
        rows.append(
            [code(*(option.name for option in shared)), "", "See [Connecting](#connecting)."]
        )
    return table(HEADER, rows)


def tools_page() -> list[str]:
    program, *named = verbs().values()
    blocks = [
        title("Command line", "the tables of src/base/config"),
        TOOLS_INTRODUCTION,
        paragraph(program.behind),
        table(
            ["Purpose", "Verb", "What it does"],
            (verb.cells() for verb in named),
        ),
        "## Connecting",
        "Most verbs talk to a running node, and take these options.",
        table(HEADER, (option.cells() for option in verbs()["status"].connecting())),
        "## Exit codes",
        "A verb prints an error as one line on the standard error. It exits with one of these codes,"
        " unless its own section\nsays more.",
        table(["Exit code", "Meaning"], program.outcomes),
    ]
    for verb in named:
        blocks += [
            f"## {verb.name}",
            f"```text\ndougong {verb.name}{verb.usage}\n```",
            paragraph(sentence(f"`dougong {verb.name}` {verb.about or verb.summary}")),
            options_of(verb),
            paragraph(inline(verb.behind)),
            table(["Exit code", "Meaning"], verb.outcomes),
        ]
    return blocks
