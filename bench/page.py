#!/usr/bin/python3
"""Runs the parts that the templates name, and writes their pages, plots and the README's figures.

    bench/run page                       both pages: about 55 minutes
    bench/run page performance           docs/operate/performance.md: within 10 minutes
    bench/run page results               bench/results.md
    bench/run page PART...               only these parts, and the pages that show them
    bench/run page --render [NAME...]    measure nothing

The pages are written from the figures in bench/saved. A part that is not run, or that fails, keeps
those that it has there. It needs Debian's Python for Matplotlib.
"""

import argparse
import json
import os
import re
import shlex
import statistics
import string
import subprocess
import sys
import textwrap
import time
from pathlib import Path
from typing import Any, NamedTuple

from lib import RESULTS, ROOT, RUN_SECONDS_MAX, die_with_parent, save
from plots import PLOTS, Records, beside_redis, draw
from summary import summary

PAGES = {"performance": ROOT / "docs/operate/performance.md", "results": ROOT / "bench/results.md"}
LOGS = RESULTS / "page"
COLUMNS = 120
SLOWER_ROWS = 10
# A part is taken to hang after so many times its usual length.
PATIENCE = 4

Result = dict[str, Any]
Results = dict[str, Result]  # by the part's name


class Part(NamedTuple):
    """A line `@part NAME SECONDS ARGUMENTS` of a template. With `@run` its report is not shown."""

    name: str
    seconds: int
    arguments: str
    page: str
    section: str


def template_of(page: str) -> str:
    return (ROOT / f"bench/{page}.md.in").read_text()


def read_parts() -> dict[str, Part]:
    parts, section = {}, ""
    for page in PAGES:
        for line in template_of(page).splitlines():
            if line.startswith("## "):
                section = line[3:]
            elif line.startswith(("@part ", "@run ")):
                _, name, seconds, arguments = line.split(maxsplit=3)
                parts[name] = Part(name, int(seconds), arguments, page, section)
    return parts


# ---- measuring -----------------------------------------------------------------------------------


def saved_path(page: str) -> Path:
    return ROOT / f"bench/saved/{page}.json"


def saved(page: str) -> Results:
    return json.loads(saved_path(page).read_text()) if saved_path(page).exists() else {}


def keep(page: str, results: Results) -> None:
    text = json.dumps(results, indent=1, ensure_ascii=False)
    # A list of numbers takes one line.
    text = re.sub(r"\[\n[-\d.,e\s]+\]", lambda found: json.dumps(json.loads(found[0])), text)
    save(saved_path(page), text + "\n")


def run(part: Part) -> bool:
    """Each part is a process, whose servers end with it. Returns whether it has new figures."""
    log, report = LOGS / f"{part.name}.log", LOGS / f"{part.name}.json"
    argv = [str(ROOT / "bench/run"), *shlex.split(part.arguments), "--json", str(report)]
    env = {"DOUGONG": str(ROOT / "build/trained/dougong"), **os.environ}
    started = time.monotonic()
    LOGS.mkdir(parents=True, exist_ok=True)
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
    if is_done := process.wait() == 0:
        result = {"arguments": part.arguments, **json.loads(report.read_text())}
        result.pop("runs", None)  # The single runs stay beside the log.
        keep(part.page, saved(part.page) | {part.name: result})
    verdict = "ok" if is_done else f"FAILED, see {log}"
    print(f"{part.name}: {time.monotonic() - started:.0f} s, {verdict}", flush=True)
    return is_done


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


def slower(results: Results) -> list[str]:
    cells, rows = beside_redis(records(results, "ratios")), []
    for cell, systems in cells.items():
        ours = [systems.get(name) for name in ("dougong", "follower")]
        medians = [round(own[1], 2) if own else None for own in ours]
        if (least := min(filter(None, medians), default=1)) < 1:
            texts = (f"{median:.2f}" if median else "–" for median in medians)
            rows.append((least, f"| {cell} | {' | '.join(texts)} |"))
    lines = [
        f"Of the plot's {len(cells)} workloads, {len(rows)} are slower than Redis on some node."
    ]
    if rows:
        lines += ["", "| Lowest rates relative to Redis | Leader | Follower |", "|---|---:|---:|"]
        lines += [row for _, row in sorted(rows)[:SLOWER_ROWS]]
    parts = read_parts()
    if titles := dict.fromkeys(parts[name].section for name in results if results[name]["missed"]):
        lines += ["", "These sections name requirements that are missed:", ""]
    return lines + [f"- [{title}](#{anchor(title)})" for title in titles]


def anchor(title: str) -> str:
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")


def common_facts(results: Results) -> dict[str, str]:
    """Returns what most parts say, and the first date among those of that commit."""
    facts = [result["facts"] for result in results.values()]
    common = {name: statistics.mode(own[name] for own in facts) for name in facts[0]}
    dates = (own["date"] for own in facts if own["commit"] == common["commit"])
    return common | {"date": min(dates)}


def exceptions(subject: str, result: Result, results: Results) -> list[str]:
    common, own = common_facts(results), result["facts"]
    others = [name for name in ("commit", "program", "machine") if own[name] != common[name]]
    said = [f"{subject} was measured with another {name}: {own[name]}." for name in others]
    return ["", " ".join(said)] if said else []


def fact_lines(results: Results) -> list[str]:
    versions = sorted({f"{r['name']} {r['version']}" for r in records(results, "versions")})
    facts = common_facts(results) | {"beside": ", ".join(versions)}
    return ["| Measured | |", "|---|---|", *(f"| {a.title()} | {b} |" for a, b in facts.items())]


def part_lines(result: Result, results: Results) -> list[str]:
    lines = [f"`bench/run {result['arguments']}`", *result["lines"]]
    lines += exceptions("This part", result, results)
    return lines + (["", "**Missed:**", "", *result["missed"]] if result["missed"] else [])


def with_values(template: str, values: dict[str, str]) -> str:
    """Replaces each $name, and wraps its paragraph or its item of a list anew."""

    def replaced(found: re.Match[str]) -> str:
        text = string.Template(" ".join(found[0].split())).substitute(values)
        return wrapped(text) if "$" in found[0] else found[0]

    return re.sub(r"(?m)^[^\n@].*(\n(?!- |@).+)*", replaced, template)


def filled(template: str, folder: Path, results: Results) -> str:
    blocks = {"@slower": slower, "@facts": fact_lines}
    lines: list[str] = []
    for line in template.splitlines():
        if line.startswith("@part ") and line.split()[1] not in results:
            lines.append(
                f"This part has no figures; `bench/run page {line.split()[1]}` measures it."
            )
        elif line.startswith("@part "):
            lines += map(wrapped, part_lines(results[line.split()[1]], results))
        elif line.startswith("@run "):
            note = [*map(wrapped, exceptions("This section", results[line.split()[1]], results))]
            lines += note if note != lines[-len(note) :] else []  # A section may have two runs.
        elif line.startswith("@"):
            lines += map(wrapped, blocks[line](results))
        else:
            lines.append(line)
        if plot := re.fullmatch(r"!\[.*\]\((.*/(\w+)\.svg)\)", line):
            save(folder / plot[1], draw(PLOTS[plot[2]], records(results, plot[2])))
    return re.sub(r"\n{3,}", "\n\n", "\n".join(lines)).strip()


def insert(page: Path, text: str) -> None:
    between = r"(?s)(<!-- make bench -->\n).*?(<!-- end -->)"
    whole, count = re.subn(between, lambda found: f"{found[1]}{text}\n{found[2]}", page.read_text())
    if count != 1:
        sys.exit(f"bench: {page} needs the lines <!-- make bench --> and <!-- end --> once")
    save(page, whole)


def render(page: str, results: Results) -> None:
    """What follows a line `@into FILE` goes between the markers of that file."""
    template = template_of(page)
    if page == "performance":
        template = with_values(template, summary(results))
    own, *others = template.split("\n@into ")
    save(PAGES[page], filled(own, PAGES[page].parent, results) + "\n")
    for other in others:
        name, text = other.split("\n", 1)
        insert(ROOT / name, filled(text, ROOT, results))


def main() -> None:
    parts = read_parts()
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join([*PAGES, *parts]))
    parser.add_argument("--render", action="store_true", help="measure nothing")
    options = parser.parse_args()
    names = set(options.names or PAGES)
    if names - {*PAGES, *parts}:
        parser.error(f"the names are {', '.join([*PAGES, *parts])}")
    absent: list[str] = []
    for page in PAGES:
        own = [part for part in parts.values() if part.page == page]
        if not (due := [part for part in own if names & {page, part.name}]):
            continue
        absent += [part.name for part in due if not options.render and not run(part)]
        results = saved(page)
        never = [part.name for part in own if part.name not in results]
        # The summary's sentences are made of all its parts.
        if never and (page == "performance" or not results):
            absent += never
            print(f"bench: {PAGES[page].name} stays as it is", file=sys.stderr)
        else:
            render(page, {part.name: results[part.name] for part in own if part.name in results})
    if absent:
        sys.exit(f"bench: figures are due; run: bench/run page {' '.join(dict.fromkeys(absent))}")


if __name__ == "__main__":
    main()
