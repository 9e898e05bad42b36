#!/usr/bin/python3
"""Runs the parts that the templates name, and writes their pages, plots and the README's figures.

    bench/run page                       both pages: about an hour
    bench/run page performance           the parts of docs/operate/performance.md: about 12 minutes
    bench/run page results               those of bench/results.md
    bench/run page PART...               these parts, even if they have figures
    bench/run page --render [NAME...]    measure nothing
    bench/run page --out FOLDER ...      a trial, which leaves the checkout alone

Only a clean tree is measured. Parts that have figures of this commit, program and machine are
skipped, so the same command goes on after an interruption. Pages are written only while all figures
in bench/saved have one commit, program and machine. It needs Debian's Python for Matplotlib.
"""

import argparse
import json
import os
import re
import shlex
import string
import subprocess
import sys
import textwrap
import time
from pathlib import Path
from typing import Any, NamedTuple, Optional

from lib import RESULTS, ROOT, RUN_SECONDS_MAX, changed_files, die_with_parent, origin, save
from plots import PLOTS, Records, beside_redis, draw
from summary import summary

PAGES = {"performance": "docs/operate/performance.md", "results": "bench/results.md"}
PROGRAM = os.environ.get("DOUGONG", str(ROOT / "build/trained/dougong"))
LOGS = RESULTS.relative_to(ROOT) / "page"
QUICK = " --seconds 0.2 --repeats 1"
FILES_NAMED_MAX = 5
COLUMNS = 120
SLOWER_ROWS = 10
# A part is taken to hang after so many times its usual length.
PATIENCE = 4

Result = dict[str, Any]
Results = dict[str, Result]  # by the part's name
Origin = dict[str, str]  # commit, program and machine


class Part(NamedTuple):
    """A line `@part NAME SECONDS ARGUMENTS` of a template. With `@run` its report is not shown."""

    name: str
    seconds: int
    arguments: str
    page: str


def template_of(page: str) -> str:
    return (ROOT / f"bench/{page}.md.in").read_text()


def read_parts(more_arguments: str) -> dict[str, Part]:
    parts = {}
    for page in PAGES:
        for line in template_of(page).splitlines():
            if line.startswith(("@part ", "@run ")):
                _, name, seconds, arguments = line.split(maxsplit=3)
                parts[name] = Part(name, int(seconds), arguments + more_arguments, page)
    return parts


def sections_of(page: str) -> dict[str, str]:
    """Returns the section of each part whose figures the page needs, in the page's order."""
    sections, section = {}, ""
    for line in template_of(page).splitlines():
        if line.startswith("## "):
            section = line[3:]
        elif line.startswith(("@part ", "@run ", "@show ")):
            sections[line.split()[1]] = section
    return sections


# ---- the saved figures ---------------------------------------------------------------------------


def saved_path(out: Path, page: str) -> Path:
    return out / f"bench/saved/{page}.json"


def saved(out: Path, parts: dict[str, Part]) -> Results:
    """Leaves out the figures of parts that no template names."""
    paths = {page: saved_path(out, page) for page in PAGES}
    found = {page: json.loads(path.read_text()) for page, path in paths.items() if path.exists()}
    return {n: found[p.page][n] for n, p in parts.items() if n in found.get(p.page, {})}


def keep(out: Path, parts: dict[str, Part], part: Part, result: Result) -> None:
    results = saved(out, parts) | {part.name: result}
    own = {n: results[n] for n in parts if n in results and parts[n].page == part.page}
    text = json.dumps(own, indent=1, ensure_ascii=False)
    # A list of numbers takes one line.
    text = re.sub(r"\[\n[-\d.,e\s]+\]", lambda found: json.dumps(json.loads(found[0])), text)
    # An interruption must not cost the figures of the other parts.
    path = saved_path(out, part.page)
    save(path.with_suffix(".new"), text + "\n")
    path.with_suffix(".new").replace(path)


def fault_of(part: Part, results: Results, wanted: Origin) -> str:
    """Returns why the part has to be measured, or nothing."""
    if part.name not in results:
        return "no figures"
    result = results[part.name]
    for what, fact in wanted.items():
        if result["facts"][what] != fact:
            return f"{what} {result['facts'][what]} instead of {fact}"
    return "other arguments" if result["arguments"] != part.arguments else ""


def newest_origin(results: Results) -> Origin:
    facts = sorted((result["facts"] for result in results.values()), key=lambda own: own["date"])
    return {what: facts[-1][what] for what in ("commit", "program", "machine")} if facts else {}


# ---- measuring -----------------------------------------------------------------------------------


def checked_origin(is_trial: bool) -> Origin:
    """Ends the program unless the tree may be measured."""
    now, files = origin(PROGRAM), changed_files()
    if files and not is_trial:
        names = ", ".join(files[:FILES_NAMED_MAX]) + ", ..." * (len(files) > FILES_NAMED_MAX)
        sys.exit(
            f"bench: the pages need a clean tree; these files are not committed: {names}\n"
            "For a trial, add --out FOLDER."
        )
    if now["program"] == "unknown":
        sys.exit(f"bench: there is no program {PROGRAM}; run `make bench`, or set DOUGONG")
    return now


def run(part: Part, logs: Path) -> Optional[Result]:
    """Each part is a process, whose servers end with it. Returns its figures, unless it fails."""
    log, report = logs / f"{part.name}.log", logs / f"{part.name}.json"
    argv = [str(ROOT / "bench/run"), *shlex.split(part.arguments), "--json", str(report)]
    env = {**os.environ, "DOUGONG": PROGRAM}
    started = time.monotonic()
    logs.mkdir(parents=True, exist_ok=True)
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
    is_done = process.wait() == 0
    verdict = "ok" if is_done else f"FAILED, see {log}"
    print(f"{part.name}: {time.monotonic() - started:.0f} s, {verdict}", flush=True)
    if not is_done:
        return None
    result = {"arguments": part.arguments, **json.loads(report.read_text())}
    result.pop("runs", None)  # The single runs stay beside the log.
    return result


def measure(out: Path, parts: dict[str, Part], due: list[Part], start: Origin) -> list[str]:
    """Returns the names of the parts that have failed."""
    failed = []
    for part in due:
        result = run(part, out / LOGS)
        for what, fact in checked_origin(out != ROOT).items():
            if fact != start[what]:
                sys.exit(f"bench: during {part.name}, the {what} {start[what]} has become {fact}")
        if result:
            keep(out, parts, part, result)
        else:
            failed.append(part.name)
    return failed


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
    sections = sections_of("results")
    if titles := dict.fromkeys(sections[name] for name in results if results[name]["missed"]):
        lines += ["", "These sections name requirements that are missed:", ""]
    return lines + [f"- [{title}](#{anchor(title)})" for title in titles]


def anchor(title: str) -> str:
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")


def fact_lines(results: Results) -> list[str]:
    """The date and the speed of the disk are those of the earliest part."""
    versions = sorted({f"{r['name']} {r['version']}" for r in records(results, "versions")})
    first = min((result["facts"] for result in results.values()), key=lambda own: own["date"])
    facts = first | {"beside": ", ".join(versions)}
    return ["| Measured | |", "|---|---|", *(f"| {a.title()} | {b} |" for a, b in facts.items())]


def part_lines(result: Result) -> list[str]:
    """Only a miss that no bold cell shows is put into words."""
    lines = [f"`bench/run {result['arguments']}`", *result["lines"]]
    marked = {each["miss"] for each in result.get("marked", [])}
    misses = "; ".join(miss.removeprefix("- ") for miss in result["missed"] if miss not in marked)
    return lines + (["", f"**Short of the requirement:** {misses}."] if misses else [])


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
        if line.startswith(("@part ", "@show ")):
            lines += map(wrapped, part_lines(results[line.split()[1]]))
        elif line.startswith("@run "):
            continue
        elif line.startswith("@"):
            lines += map(wrapped, blocks[line](results))
        else:
            lines.append(line)
        if plot := re.fullmatch(r"!\[.*\]\((.*/(\w+)\.svg)\)", line):
            save(folder / plot[1], draw(PLOTS[plot[2]], records(results, plot[2])))
    return re.sub(r"\n{3,}", "\n\n", "\n".join(lines)).strip()


def inserted(page: Path, text: str) -> str:
    between = r"(?s)(<!-- make bench -->\n).*?(<!-- end -->)"
    whole, count = re.subn(between, lambda found: f"{found[1]}{text}\n{found[2]}", page.read_text())
    if count != 1:
        sys.exit(f"bench: {page} needs the lines <!-- make bench --> and <!-- end --> once")
    return whole


def render(out: Path, page: str, results: Results) -> None:
    """What follows a line `@into FILE` goes between the markers of that file."""
    template, path = template_of(page), out / PAGES[page]
    if page == "performance":
        template = with_values(template, summary(results))
    own, *others = template.split("\n@into ")
    save(path, filled(own, path.parent, results) + "\n")
    for other in others:
        name, text = other.split("\n", 1)
        save(out / name, inserted(ROOT / name, filled(text, out, results)))
    print(f"{path} is written")


def write(out: Path, parts: dict[str, Part], needed: set[str], wanted: Origin) -> None:
    """Writes each page that has all its figures. No saved part may differ, whatever its page."""
    results, faults = saved(out, parts), dict[str, list[str]]()
    for name, part in parts.items():
        if (name in needed or name in results) and (fault := fault_of(part, results, wanted)):
            faults.setdefault(fault, []).append(name)
    due = [name for names in faults.values() for name in names]
    for page in PAGES if results.keys().isdisjoint(due) else ():
        if (own := sections_of(page)).keys() <= results.keys():
            render(out, page, {name: results[name] for name in own})
    if due:
        lines = ["bench: a page needs all its parts, and both one commit, program and machine"]
        lines += [f"- {fault}: {', '.join(names)}" for fault, names in faults.items()]
        sys.exit("\n".join([*lines, f"Repeat these parts: {' '.join(due)}"]))


def main() -> None:
    known = [*PAGES, *read_parts("")]
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(known))
    parser.add_argument("--render", action="store_true", help="measure nothing")
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FOLDER",
        help="for pages, figures and logs; allows a dirty tree",
    )
    parser.add_argument(
        "--quick", action="store_true", help=f"with --out: adds{QUICK} to each part"
    )
    options = parser.parse_args()
    names, out = set(options.names or PAGES), (options.out or ROOT).resolve()
    if names - set(known):
        parser.error(f"the names are {', '.join(known)}")
    if out == ROOT and (options.out or options.quick):
        parser.error("a trial needs --out with another folder than the checkout")
    parts = read_parts(QUICK * options.quick)
    needed = names.union(*(sections_of(page) for page in PAGES if page in names)) - set(PAGES)
    results = saved(out, parts)
    if options.render:
        return write(out, parts, needed, newest_origin(results))
    start = checked_origin(out != ROOT)
    own = [part for part in parts.values() if part.name in needed]
    due = [part for part in own if part.name in names or fault_of(part, results, start)]
    print(f"parts to measure: {' '.join(part.name for part in due) or 'none'}", flush=True)
    failed = measure(out, parts, due, start)
    write(out, parts, needed, start)
    if failed:
        sys.exit(f"bench: these parts have failed, and keep their figures: {' '.join(failed)}")


if __name__ == "__main__":
    main()
