#!/usr/bin/env python3
"""What 16 groups cost beside one, on three nodes: pipelines and contended work."""

import argparse
import time
from typing import Optional

from goals import CONTENDED, GET_16, MIXED, MSET_2, PIPE, SET_16, SET_50, SHARED_GET, SHARED_INCR
from goals import GOALS, AnyCell, Client, Goal, Load, Loaded, add_once, compare, once
from growth import WANTED_OF_16_GROUPS
from lib import NODES, Dougong, Report, run_bench, running

GOAL = 0.8
PIPELINED = (SET_16, GET_16, SHARED_INCR, SHARED_GET)
SPREAD_SECONDS = 30
TRANSFER = Load("a script on two of the same three keys, 100 clients", "transfer", 100, 1)


def on_all_nodes(cell: AnyCell) -> AnyCell:
    return cell._replace(name=f"{cell.name}, on all nodes", is_spread=True)


REQUIRED: dict[AnyCell, Optional[float]] = {
    CONTENDED: 0.4,
    TRANSFER: 0.4,
    PIPE: None,
    MIXED: None,
    SET_50: None,
    MSET_2: None,
    on_all_nodes(SET_16): None,
    on_all_nodes(CONTENDED): None,
    on_all_nodes(TRANSFER): None,
}


class OneGroup(Dougong):
    name = "one group"


class ManyGroups(Dougong):
    more = ("--groups", "16")

    def wait_ready(self) -> None:
        """Also waits until each node leads its share, so that no hand-over falls into a run."""
        super().wait_ready()
        end = time.monotonic() + SPREAD_SECONDS
        while time.monotonic() < end:
            leaders = self.values("GROUPS", ["leader"])[0][1:]
            if max(map(leaders.count, leaders)) <= len(leaders) // NODES + 1:
                return
            time.sleep(0.2)


def measure(options: argparse.Namespace) -> Report:
    goals = [Goal(cell, OneGroup.name, "rate", *WANTED_OF_16_GROUPS) for cell in PIPELINED]
    goals += [
        Goal(cell, OneGroup.name, "rate", required, GOAL if required else None)
        for cell, required in REQUIRED.items()
    ]
    goals = once(goals, options, controls=[g.cell for g in GOALS], systems=[OneGroup.name])
    client = Client(options.seconds)
    with running((OneGroup, ManyGroups), NODES) as systems:
        for system in systems:
            client.load_dataset(system)
        return compare([Loaded(system, client) for system in systems], goals, options)


if __name__ == "__main__":
    run_bench("16 groups", "groups", __doc__, measure, add_once)
