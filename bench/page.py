#!/usr/bin/python3
"""Runs the parts that performance.md.in names, and writes docs/operate/performance.md from their results.

    bench/run page              all parts
    bench/run page PART...      only these; the others keep their saved results
    bench/run page --render     none

It also writes the plots, and the figures of the README. What follows a line `@into PAGE` goes
between the markers of that page of docs. It needs Debian's Python for Matplotlib.
"""

import argparse
import json
import os
import re
import shlex
import statistics
import subprocess
import sys
import textwrap
import time
from pathlib import Path
from typing import Any, NamedTuple

from goals import GET_16, GET_50, SET_16, SET_50, SINGLE, TITLES, AnyCell
from lib import RESULTS, ROOT, RUN_SECONDS_MAX, Dougong, Follower, die_with_parent, save
from plots import PLOTS, Records, beside_redis, draw

TEMPLATE = ROOT / "bench/performance.md.in"
SAVED = RESULTS / "page"
COLUMNS = 120
SLOWER_ROWS = 10
# A part is taken to hang after so many times its usual length.
PATIENCE = 4

# ---- measuring -----------------------------------------------------------------------------------


class Part(NamedTuple):
    """A line `@part NAME SECONDS ARGUMENTS` of the template."""

    name: str
    seconds: int
    arguments: str
    section: str  # a link to it

    @property
    def path(self) -> Path:
        return SAVED / f"{self.name}.json"


Results = dict[Part, dict[str, Any]]


def read_parts() -> dict[str, Part]:
    parts, page, section = {}, "", ""
    for line in TEMPLATE.read_text().splitlines():
        if line.startswith("## "):
            section = f"[{line[3:]}]({page}#{anchor(line[3:])})"
        elif line.startswith("@into "):
            page = line.split()[1]
        elif line.startswith("@part "):
            _, name, seconds, arguments = line.split(maxsplit=3)
            parts[name] = Part(name, int(seconds), arguments, section)
    return parts


def run(part: Part) -> None:
    """Each part is a process, whose servers end with it."""
    argv = [str(ROOT / "bench/run"), *shlex.split(part.arguments), "--json", str(part.path)]
    env = {"DOUGONG": str(ROOT / "build/trained/dougong"), **os.environ}
    started, log = time.monotonic(), part.path.with_suffix(".log")
    with log.open("w") as out:
        process = subprocess.Popen(
            argv, stdout=out, stderr=out, env=env, preexec_fn=die_with_parent
        )
    for seconds, end in (PATIENCE * part.seconds, process.terminate), (
        RUN_SECONDS_MAX,
        process.kill,
    ):
        try:
            process.wait(seconds)
        except subprocess.TimeoutExpired:
            end()
    verdict = "ok" if process.wait() == 0 else f"FAILED, see {log}"
    print(f"{part.name}: {time.monotonic() - started:.0f} s, {verdict}", flush=True)


# ---- writing -------------------------------------------------------------------------------------


def records(results: Results, kind: str) -> Records:
    return [each for result in results.values() for each in result.get(kind, [])]


def wrapped(line: str) -> str:
    if line.startswith("|"):
        return line
    indent = "  " if line.startswith("- ") else ""
    return textwrap.fill(
        line, COLUMNS, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False
    )


def headline(results: Results) -> list[str]:
    of_goals = records({p: result for p, result in results.items() if p.name == "goals"}, "ratios")
    found = {(r["cell"], r["system"], r["beside"]): r for r in of_goals if r["by"] == "rate"}

    def ratio(cell: AnyCell, system: str = Dougong.name, beside: str = "redis") -> str:
        own = found.get((cell.name, system, TITLES[beside]))
        return f"{statistics.median(own['ratios']):.2f}" if own else "–"

    def row(system: str) -> str:
        return " | ".join(ratio(cell, system) for cell in (GET_50, SET_50, GET_16, SET_16))

    return [
        "These are the rates of three nodes with 50 clients, relative to a Redis that syncs every "
        "write and does not wait for its two replicas. All share one machine.",
        "",
        "| Clients connect to | GET | SET | GET, pipeline 16 | SET, pipeline 16 |",
        "|---|---:|---:|---:|---:|",
        f"| the leader | {row(Dougong.name)} |",
        f"| a follower | {row(Follower.name)} |",
        "",
        f"On the leader, SET has {ratio(SINGLE, beside='redis-wait')} times the rate of a Redis "
        f"whose clients WAIT for a replica. GET has {ratio(GET_50, beside='etcd')} times the rate "
        f"of etcd, and SET {ratio(SET_50, beside='etcd')} times.",
    ]


def slower(results: Results) -> list[str]:
    cells, rows = beside_redis(records(results, "ratios")), []
    for cell, systems in cells.items():
        ours = [systems.get(name) for name in (Dougong.name, Follower.name)]
        medians = [round(statistics.median(own), 2) if own else None for own in ours]
        if (least := min(filter(None, medians), default=1)) < 1:
            texts = (f"{median:.2f}" if median else "–" for median in medians)
            rows.append((least, f"| {cell} | {' | '.join(texts)} |"))
    lines = [
        f"Of the plot's {len(cells)} workloads, {len(rows)} are slower than Redis on some node."
    ]
    if rows:
        lines += ["", "| Lowest rates relative to Redis | Leader | Follower |", "|---|---:|---:|"]
        lines += [row for _, row in sorted(rows)[:SLOWER_ROWS]]
    if sections := dict.fromkeys(p.section for p, result in results.items() if result["missed"]):
        lines += ["", "These sections name requirements that are missed:", ""]
    return lines + [f"- {link}" for link in sections]


def anchor(title: str) -> str:
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")


def common_facts(results: Results) -> dict[str, str]:
    """Returns what most parts say."""
    facts = [result["facts"] for result in results.values()]
    return {name: statistics.mode(own[name] for own in facts) for name in facts[0]}


def fact_lines(results: Results) -> list[str]:
    versions = sorted({f"{r['name']} {r['version']}" for r in records(results, "versions")})
    first = min(result["facts"]["date"] for result in results.values())
    facts = common_facts(results) | {"date": first, "beside": ", ".join(versions)}
    return [
        "| `make bench` | |",
        "|---|---|",
        *(f"| {a.title()} | {b} |" for a, b in facts.items()),
    ]


def part_lines(part: Part, results: Results) -> list[str]:
    if part not in results:
        return [f"**Not measured:** `bench/run {part.arguments}` gave no result."]
    result, common = results[part], common_facts(results)
    lines = [f"`bench/run {part.arguments}`", *result["lines"]]
    for name in "commit", "program", "machine":
        if result["facts"][name] != common[name]:
            lines += ["", f"This part was measured with another {name}: {result['facts'][name]}."]
    return lines + (["", "**Missed:**", "", *result["missed"]] if result["missed"] else [])


def filled(template: str, parts: dict[str, Part], results: Results) -> str:
    blocks = {"@headline": headline, "@slower": slower, "@facts": fact_lines}
    lines: list[str] = []
    for line in template.splitlines():
        if line.startswith("@part "):
            lines += map(wrapped, part_lines(parts[line.split()[1]], results))
        elif line.startswith("@"):
            lines += map(wrapped, blocks[line](results))
        elif plot := re.fullmatch(r"!\[.*\]\((\.\./plots/(\w+)\.svg)\)", line):
            if figures := records(results, plot[2]):
                save(ROOT / "docs/operate" / plot[1], draw(PLOTS[plot[2]], figures))
                lines.append(line)
        else:
            lines.append(line)
    return re.sub(r"\n{3,}", "\n\n", "\n".join(lines))


def insert(page: Path, text: str) -> None:
    between = r"(?s)(?<=<!-- make bench -->\n).*(?=\n<!-- end -->)"
    save(page, re.sub(between, lambda _: text, page.read_text()))


def render(parts: dict[str, Part], results: Results) -> None:
    own, *others = TEMPLATE.read_text().split("\n@into ")
    save(ROOT / "docs/operate/performance.md", filled(own, parts, results) + "\n")
    for other in others:
        page, template = other.split("\n", 1)
        insert(ROOT / "docs/build" / page, filled(template, parts, results))
    if parts["goals"] in results:
        insert(ROOT / "README.md", "\n".join(map(wrapped, headline(results))))


def main() -> None:
    parts = read_parts()
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(parts))
    parser.add_argument("--render", action="store_true", help="measure nothing")
    options = parser.parse_args()
    if set(options.parts) - set(parts):
        parser.error(f"the parts are {', '.join(parts)}")
    due = [] if options.render else [parts[name] for name in options.parts or parts]
    SAVED.mkdir(parents=True, exist_ok=True)
    # An interrupted run must not leave older results among its own.
    for part in due:
        part.path.unlink(missing_ok=True)
    for part in due:
        run(part)
    results = {p: json.loads(p.path.read_text()) for p in parts.values() if p.path.exists()}
    if results:
        render(parts, results)
    if absent := [n for n, p in parts.items() if p not in results or "failures" in results[p]]:
        sys.exit(f"bench: results are missing; run: bench/run page {' '.join(absent)}")


if __name__ == "__main__":
    main()
