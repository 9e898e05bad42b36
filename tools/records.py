"""What proofs remember in build/proof: the verdicts on each tree, and the caught defects."""

import dataclasses
import functools
import json
import os
import threading
import time
from pathlib import Path
from typing import Any, Optional

import changes
import files
import schedule
import suites
from parts import Verdict
from suites import Suite


class TreeChanged(Exception):
    """A verdict may be about other files than those whose hash it would be stored under."""


class Journal:
    """A table in a file that only grows, by one line for each change, so that a kill loses no more
    than the last line."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.lock = threading.Lock()
        self.rows: dict[str, Any] = {}
        for line in path.read_text().splitlines() if path.exists() else []:
            try:
                self.rows.update(json.loads(line))
            except ValueError:
                continue  # The line is empty or torn.

    def put(self, key: str, value: object) -> None:
        with self.lock, self.path.open("a") as file:
            file.write("\n" + json.dumps({key: value}))
            self.rows[key] = value


class Tree:
    """The files as they are now, committed or not."""

    def __init__(self) -> None:
        self.names = files.tracked()
        self.times = self.read_times()
        self.hash = files.hash_of_texts(map(files.hash_of_file, self.names))

    def read_times(self) -> list[int]:
        try:
            return [os.stat(f"{files.ROOT}/{name}").st_mtime_ns for name in self.names]
        except FileNotFoundError as error:
            raise TreeChanged from error

    def check_unchanged(self) -> None:
        if self.read_times() != self.times:
            raise TreeChanged


class Verdicts:
    """The verdicts on one tree."""

    def __init__(self, folder: Path, tree: Tree) -> None:
        self.tree = tree
        self.journal = Journal(folder / f"{tree.hash}.jsonl")

    def get(self, key: str) -> Optional[Verdict]:
        row = self.journal.rows.get(key)
        return Verdict(**row) if row else None

    def put(self, key: str, verdict: Verdict) -> None:
        self.tree.check_unchanged()
        self.journal.put(key, dataclasses.asdict(verdict))

    def is_final(self, key: str) -> bool:
        """A failure gets no second try. A skip does, as what it lacked may be there by now."""
        verdict = self.get(key)
        return verdict is not None and (verdict.failed > 0 or not verdict.skips)


class Seed:
    """This number chooses all seeds and samples of a proof, and comes from the hash of its tree.
    After a failure, later trees keep it until one is fit. Otherwise any edit would replace a failing
    seed by another, and so pass for its mend."""

    def __init__(self, folder: Path, tree: Tree) -> None:
        self.journal = Journal(folder / "seeds.jsonl")
        if tree.hash not in self.journal.rows:
            self.journal.put(tree.hash, self.journal.rows.get("failed") or int(tree.hash[:7], 16))
        self.number: int = self.journal.rows[tree.hash]

    def note_failure(self) -> None:
        self.journal.put("failed", self.number)

    def note_fit(self) -> None:
        if self.journal.rows.get("failed") == self.number:
            self.journal.put("failed", None)


@functools.cache
def paths_of_tests() -> dict[str, str]:
    units = {suite.name.split()[1]: suite.path for suite in suites.unit("test")}
    return units | {path.name: str(path) for path in suites.found("tests/process/*/test_*.py")}


def inputs_of(defect: Suite) -> list[str]:
    """Returns the mutant's file, the files that it changes, and that of its test if it has one."""
    test = paths_of_tests().get(changes.catcher_of_mutant(files.ROOT / defect.sources[0])[1])
    return [*defect.sources, *([test] if test else [])]


def hash_of(defect: Suite) -> str:
    return files.hash_of_texts(map(files.hash_of_file, inputs_of(defect)))


class Catches:
    """When each planted defect was last caught, on any tree, and the hash of its inputs then."""

    def __init__(self, folder: Path) -> None:
        self.journal = Journal(folder / "caught.jsonl")

    def time_of(self, defect: Suite) -> str:
        return str(self.journal.rows.get(defect.name, {}).get("time", ""))

    def put(self, defect: Suite, is_caught: bool) -> None:
        """A defect that was missed counts as changed and as never caught, so it comes first."""
        caught = {"time": time.strftime("%F %T", time.gmtime()), "inputs": hash_of(defect)}
        self.journal.put(defect.name, caught if is_caught else {"inputs": ""})

    def most_due(self, defects: list[Suite], budget: float) -> list[Suite]:
        """Fills the budget with those whose inputs have changed, and then with those that were
        caught longest ago. Without a record, the last commits say what has changed."""
        recent = changes.ages().keys()

        def rank(defect: Suite) -> tuple[bool, str, bool, str]:
            row = self.journal.rows.get(defect.name)
            is_same = (
                row["inputs"] == hash_of(defect) if row else recent.isdisjoint(inputs_of(defect))
            )
            lot = files.hash_of_texts([defect.name, str(changes.commit_number())])
            return is_same, self.time_of(defect), not row, lot

        chosen = []
        for defect in sorted(defects, key=rank):
            budget -= schedule.recorded(defect.parts[0]).cpu_seconds
            if budget < 0:
                break
            chosen.append(defect)
        return chosen
