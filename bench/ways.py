#!/usr/bin/env python3
"""What each optional way of a read or a write gains, on the load that it was made for.

The product has no switches for them. So this builds a copy of the tree in which a variable turns
one way off, and runs that program beside itself. docs/internals/ways.md has the figures.
"""

import argparse
import re
import subprocess
from typing import NamedTuple

import lib
from goals import GET_16, MIXED, SET_16, SHARED_GET, SHARED_INCR
from goals import AnyCell, Client, Goal, Load, Loaded, compare
from groups import ManyGroups
from lib import NODES, ROOT, Dougong, Follower, Report, joined, run_bench, running

COPY = ROOT / "build/ways"
GAIN_MIN = 1.05
SCRIPTS = Load("a script, 50 tasks on one connection", "transfer", 1, 50)


class Way(NamedTuple):
    name: str
    file: str  # in src/gateway/router
    function: str  # which chooses the way
    refusal: str  # what that returns to leave it out
    kind: type[Dougong]
    cell: AnyCell
    nodes: int = NODES


class LoneNode(Dougong):
    more = ManyGroups.more


WAYS = [
    Way("follower read", "batch.c", "can_follow", "false", Follower, GET_16),
    Way("rider", "round.c", "has_riders", "false", Dougong, GET_16),
    Way("warmed rider", "riders.c", "router_warm_riders", "", Dougong, SHARED_GET),
    Way("span", "round.c", "take_span", "false", ManyGroups, GET_16),
    Way("logged read", "round.c", "count_places", "0", Dougong, MIXED),
    Way("combination", "round.c", "choose_combined", "false", ManyGroups, SET_16),
    Way("joined requests", "round.c", "choose_joined", "false", Dougong, SCRIPTS),
    Way("run over groups", "round.c", "share_a_run", "a == b", LoneNode, SHARED_INCR, 1),
]
SWITCH = """
    static int is_off = -1;
    if (is_off < 0) is_off = strcmp(getenv("WAY_OFF"), "{name}") == 0;
    if (is_off) return {refusal};"""


def build() -> str:
    """Returns the path of the program with the switches."""
    COPY.mkdir(parents=True, exist_ok=True)
    copying = "git ls-files -z | xargs -0 cp -P --parents --preserve=timestamps -t build/ways"
    subprocess.run(copying, shell=True, cwd=ROOT, check=True)
    for way in WAYS:
        path = COPY / "src/gateway/router" / way.file
        head = rf"(?m)^\w.* {way.function}\([^;{{]*\n{{"
        text, count = re.subn(head, r"\g<0>" + SWITCH.format(**way._asdict()), path.read_text())
        if count != 1:
            raise RuntimeError(f"{way.file} has no function {way.function}")
        path.write_text("#include <stdlib.h>\n" + text)
    subprocess.run(["make", "-s", "build"], cwd=COPY, check=True)
    return str(COPY / "build/dougong")


def gain(way: Way, options: argparse.Namespace) -> Report:
    without = f"no {way.name}"
    kinds = [
        type(name, (way.kind,), {"name": name, "before": ("env", f"WAY_OFF={off}")})
        for name, off in ((without, way.name), (Dougong.name, ""))
    ]
    client = Client(options.seconds)
    with running(kinds, way.nodes) as systems:
        for system in systems:
            client.load_dataset(system)
        goal = Goal(way.cell, without, "rate", GAIN_MIN)
        return compare([Loaded(system, client) for system in systems], [goal], options)


def measure(options: argparse.Namespace) -> Report:
    lib.BINARY = build()
    return joined(gain(way, options) for way in WAYS if options.only in way.cell.name)


if __name__ == "__main__":
    run_bench("The ways of reads and writes", "ways", __doc__, measure)
