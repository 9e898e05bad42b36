"""What the last commits changed, and which share of the long work CI therefore runs."""

import functools
import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from files import ROOT

# A fresh clone does not say where a change began, so the newer a commit is, the more it counts.
COMMITS_RECENT = 20
# CI spends so many CPU seconds on each kind of long work, however much of it there is.
SUITES_SECONDS = 600
MUTANTS_SECONDS = 120  # On the machine of CI they take nearly twice their estimates.
ANALYZER_SECONDS = 180
# These targets of the Makefile are built only for a suite that needs them, and count once.
BUILD_SECONDS = {"": 0, "build-fuzz": 430, "build-released": 300, "build-scale": 15}
BUILD_SECONDS |= {"build-unit": 490, "build-check": 960, "build": 250, "build-threads": 190}
# This is about what one planted defect costs, by the kind of test that catches it.
MUTANT_SECONDS = {"unit": 2, "sim": 7, "process": 7, "long": 20}


class Candidate(NamedTuple):
    name: str
    cost: float
    sources: Sequence[str]  # A change to a path that begins with one of these touches it.
    needs: str = ""


def catcher_of_mutant(path: Path) -> tuple[str, str]:
    """Returns the kind of test that catches a planted defect, and the first word after that."""
    kind, word = re.findall(r"(?m)^catch: *(\w+) *(\S*)", path.read_text())[0]
    return kind, word


def candidate_of_mutant(path: Path) -> Candidate:
    text = path.read_text()
    kind, _ = catcher_of_mutant(path)
    sources = re.findall(r"(?m)^(?:file:|--- file) *(\S+)", text)
    return Candidate(path.stem, MUTANT_SECONDS[kind], [str(path.relative_to(ROOT)), *sources])


def git(*words: str) -> str:
    """Returns what git says, which is nothing where there is no history."""
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True).stdout


@functools.cache
def commit_number() -> int:
    """This chooses all samples and new seeds. The variable SEED takes its place, as in a proof."""
    head = git("rev-parse", "--quiet", "--verify", "HEAD")
    return int(os.environ.get("SEED") or int(head[:8] or "1", 16))


def ages() -> dict[str, int]:
    """Returns the files that changed lately: 0 if not yet committed, 1 if by the last commit, ..."""
    found = dict.fromkeys(git("diff", "--name-only", "HEAD").splitlines(), 0)
    log = git("log", "--no-merges", f"-{COMMITS_RECENT}", "--name-only", "--format=%x00")
    for age, names in enumerate(log.split("\0")):
        for name in names.split():
            found.setdefault(name, age)
    return found


def cost_of(candidates: list[Candidate]) -> float:
    builds = {candidate.needs for candidate in candidates}
    return sum(c.cost for c in candidates) + sum(BUILD_SECONDS[build] for build in builds)


def shares_of(candidates: list[Candidate], budget: float) -> list[list[Candidate]]:
    """A share takes half of what its build leaves of the budget. The rest is for changes."""
    shares: list[list[Candidate]] = []
    for candidate in sorted(candidates, key=lambda c: (-c.cost, c.name)):
        most = (budget + BUILD_SECONDS[candidate.needs]) / 2
        for share in shares:
            if share[0].needs == candidate.needs and cost_of([*share, candidate]) <= most:
                share.append(candidate)
                break
        else:
            shares.append([candidate])
    return shares


def choose(
    candidates: list[Candidate], changed: dict[str, int], turn: int, budget: float
) -> set[str]:
    """Fills the budget with one candidate that the latest change touches, then with the share whose
    turn it is, and then with all else that changes touch, the latest first."""
    by_age = []
    for candidate in candidates:
        sources = tuple(candidate.sources)
        if its := [age for path, age in changed.items() if path.startswith(sources)]:
            by_age.append((min(its), cost_of([candidate]), candidate))
    touched = [candidate for _, _, candidate in sorted(by_age)]
    shares = shares_of(candidates, budget)
    chosen: list[Candidate] = []
    for candidate in touched[:1] + shares[turn % len(shares)] + touched[1:]:
        if not chosen or (candidate not in chosen and cost_of([*chosen, candidate]) <= budget):
            chosen.append(candidate)
    return {candidate.name for candidate in chosen}


def share_of_ci(candidates: list[Candidate], budget: float) -> set[str]:
    return choose(candidates, ages(), commit_number(), budget)
