#!/usr/bin/env python3
"""JSON documents and Bloom filters on one node, beside SET, GET and a Kvrocks that syncs.

    bench/run module_types [--seconds 4] [--repeats 3] [--only TEXT]

50 clients work on 10,000 documents of 1 KB, on 1,000 of 10 KB, or on 100 filters for 100,000 items
each. The last lines name what is missed.
"""

import argparse
import json

from cold import SyncingKvrocks
from goals import KEY_BLANK, Client, Drawn, Goal, Loaded, pairwise, run_all
from lib import Dougong, Report, run_bench, running

KEYS = 10_000
FILTERS = 100
LINES_IN_1_KB = 12


def document(lines: int) -> str:
    """Returns an order as Python's clients send it. Each question mark becomes a random digit."""
    line = {"sku": "A-????????", "name": "stainless kettle", "price": 19.95, "gift": False}
    return json.dumps({"id": "????????????", "lines": [line] * lines, "visits": 0})


def cell(name: str, verb: str, prefix: str, *words: str, keys: int = KEYS) -> Drawn:
    return Drawn(name, (verb, f"{prefix}:{KEY_BLANK}", *words), keys)


SMALL, LARGE = document(LINES_IN_1_KB), document(10 * LINES_IN_1_KB)
SET = cell("SET of 1 KB", "SET", "text", SMALL)
WRITES = {
    "small": cell("JSON.SET of 1 KB", "JSON.SET", "small", "$", SMALL),
    "large": cell("JSON.SET of 10 KB", "JSON.SET", "large", "$", LARGE, keys=KEYS // 10),
}
RESERVE = cell("BF.RESERVE", "BF.RESERVE", "seen", "0.01", "100000", keys=FILTERS)


def by_size(verb: str, *words: str) -> list[Drawn]:
    return [
        cell(
            write.name.replace("JSON.SET", " ".join((verb, *words[:1]))), verb, size, *words
        )._replace(keys=write.keys)
        for size, write in WRITES.items()
    ]


READS, PATHS = by_size("JSON.GET"), by_size("JSON.GET", "$.visits")
EDITS = by_size("JSON.NUMINCRBY", "$.visits", "1")
ADD = cell("BF.ADD", "BF.ADD", "seen", "item:????????????", keys=FILTERS)
GOALS = [
    Goal(WRITES["small"], SET, "rate", 0.8),
    Goal(READS[0], cell("GET of 1 KB", "GET", "text"), "rate", 0.8),
    *(Goal(own, SyncingKvrocks.name, "rate", 1.0) for own in (PATHS[0], EDITS[0], ADD)),
    *(
        Goal(large, small, "cpu_us", 12.0)
        for small, large in (WRITES.values(), READS, PATHS, EDITS)
    ),
]


def measure(options: argparse.Namespace) -> Report:
    more = ("--rocksdb.write_options.sync", "yes")
    rival = type("Syncing", (SyncingKvrocks,), {"more": more})
    goals = [goal for goal in GOALS if options.only in goal.cell.name]
    client = Client(options.seconds)
    with running((Dougong, rival), 1) as systems:
        for system in systems:
            for loading in SET, *WRITES.values(), RESERVE:
                client.draw(system, loading._replace(order="shuffled", clients=10), loading.keys)
        return pairwise(goals, run_all([Loaded(s, client) for s in systems], goals, options))


if __name__ == "__main__":
    run_bench("JSON and Bloom filters", "module_types", __doc__, measure)
