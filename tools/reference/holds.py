"""The page on what holds a write back, and the check that some test raises each counter."""

import collections
import re

import seeds
from files import ROOT
from reference import source
from reference.markdown import code, inline, table

TABLE = "src/base/holds.def"
INTRODUCTION = f"""
# Why writes wait

<!-- tools/reference-doc makes this page from {TABLE}. Do not edit it. -->

A *hold* keeps a write waiting, in order to guard some resource. When writes are slow, look for the cause whose count
has begun to rise:

| Where | What it shows |
|---|---|
| the [console](http.md#the-console), `DOUGONG HOLDS` | all nodes |
| `INFO holds` | one node, as `hold_CAUSE` |
| `rate(dougong_holds_total[1m])` in Prometheus | all nodes over time, with the label `cause` |

A count rises when a wait begins, and says nothing about its length. Writes that wait together count once: those of one
connection at the front and the gateway, and those of one entry of the log. The front also holds reads.
`CONFIG RESETSTAT` resets the counts. If none rises, `INFO stages` shows where the time goes.
"""


def tested() -> set[str]:
    """Returns the causes that a swarm must raise, or whose counter a test looks at."""
    names = set(seeds.HOLDS)
    for test in ROOT.glob("tests/unit/**/test_*.c"):
        names |= {name.lower() for name in re.findall(r"holds\[HOLD_(\w+)\]", test.read_text())}
    return names


def page() -> list[str]:
    places = collections.defaultdict(list)
    place, raised = "", tested()
    for kind, arguments in source.rows(source.read(TABLE)):
        if kind == "PLACE":
            place = arguments[0]
        elif arguments[1] in raised:
            places[place].append([code(arguments[1]), *map(inline, arguments[2:])])
        else:
            raise source.TableError(f"no test or seed raises the counter of {arguments[1]}")
    header = ["Cause", "It guards", "Its bound", "A write waits until"]
    return [INTRODUCTION, *(f"## {at}\n\n{table(header, rows)}" for at, rows in places.items())]
