#!/usr/bin/env python3
"""bench/page.py in a repository of its own, with parts that measure nothing."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests/process"))

from lib import check, check_eq, run, temp_dir  # noqa: E402

PAGES = ("README.md", "docs/operate/performance.md", "bench/results.md")
# The part NAME fails while build/NAME.fails exists, and runs the script build/NAME.sh.
PART = """if True:
    import json, os, sys, lib
    name = sys.argv[1]
    os.system(f"echo {name} >>build/ran; [ ! -e build/{name}.sh ] || sh build/{name}.sh")
    facts = {"date": "today", **lib.origin(lib.BINARY)}
    lines, missed = [lib.bold("0.5", "- in bold")], ["- in bold", "- in words"]
    report = {"facts": facts, "lines": lines, "missed": missed, **lib.RAW}
    lib.save(lib.Path(sys.argv[-1]), json.dumps(report))
    sys.exit(os.path.exists(f"build/{name}.fails"))"""
FILES = {
    ".gitignore": "build\n__pycache__\n",
    "README.md": "<!-- make bench -->\n<!-- end -->\n",
    "bench/performance.md.in": "@run one 9 one\n@facts\n@into README.md\n@facts\n",
    "bench/results.md.in": "@facts\n@show one\n@part two 9 two\n@part three 9 three\n",
    "bench/plots.py": "PLOTS = Records = beside_redis = draw = None\n",
    "bench/summary.py": "def summary(results): return {}\n",
    "bench/run": f"#!{sys.executable}\n{PART}\n",
    "build/trained/dougong": "#!/bin/sh\necho dougong\n",
}


class Tree:
    def __init__(self) -> None:
        self.root = Path(temp_dir()).resolve()
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("DOUGONG", "GIT_"))}
        for name, text in FILES.items():
            self.write(name, text)
            (self.root / name).chmod(0o755)
        for name in "page.py", "lib.py":
            shutil.copy(ROOT / "bench" / name, self.root / "bench")
        self.git("init")
        self.commit()

    def write(self, name: str, text: str = "") -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *words: str) -> str:
        argv = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words]
        return subprocess.check_output(
            argv, cwd=self.root, env=self.env, text=True, stderr=subprocess.STDOUT
        )

    def commit(self) -> str:
        self.git("add", ".")
        self.git("commit", "--allow-empty", "--no-gpg-sign", "-m", "next")
        return self.git("rev-parse", "--short=8", "HEAD").strip()

    def page(self, *words: str, ran: str, error: str = "") -> None:
        self.write("build/ran")
        argv = [sys.executable, "bench/page.py", *words]
        done = subprocess.run(argv, cwd=self.root, env=self.env, capture_output=True, text=True)
        check(bool(done.returncode) == bool(error) and error in done.stderr, done.stderr)
        check_eq((self.root / "build/ran").read_text().split(), ran.split(), "the measured parts")

    def pages_with(self, text: str, folder: str = "") -> int:
        paths = [self.root / folder / name for name in PAGES]
        return sum(path.exists() and text in path.read_text() for path in paths)


def test_a_dirty_tree_is_measured_only_in_a_trial() -> None:
    tree = Tree()
    tree.write("new.c")
    tree.page(ran="", error="not committed: new.c")
    tree.page("--out", ".", ran="", error="another folder")
    tree.page("--quick", ran="", error="another folder")
    tree.page("performance", "--out", "build/trial", "--quick", ran="one")
    check_eq(tree.pages_with("-dirty", "build/trial"), 2, "the pages of the trial")
    check_eq(tree.git("status", "--porcelain"), "?? new.c\n", "the changes of the checkout")


def test_a_run_goes_on_beside_its_own_outputs() -> None:
    tree = Tree()
    commit = tree.commit()
    tree.write("build/two.fails")
    tree.page(ran="one two three", error="Repeat these parts: two\n")
    tree.page("two", ran="two", error="no figures: two")
    (tree.root / "build/two.fails").unlink()
    tree.page(ran="two")
    tree.page("three", ran="three")
    check_eq(tree.pages_with(f"| {commit} |"), 3, "the pages that name the commit")
    check_eq([tree.pages_with(text) for text in ("in bold", "in words")], [0, 1], "named misses")


def test_no_page_is_written_from_two_origins() -> None:
    tree = Tree()
    tree.page(ran="one two three")
    commit = tree.commit()
    tree.page("--render", ran="")
    tree.page("performance", ran="one", error=f"instead of {commit}: two, three")
    tree.page("--render", ran="", error="Repeat these parts")
    check_eq(tree.pages_with(commit), 0, "the pages that name the new commit")
    tree.page(ran="two three")
    tree.write("build/trained/dougong", FILES["build/trained/dougong"] + "# another build\n")
    tree.page("two", ran="two", error="Repeat these parts: one three")
    tree.page(ran="one three")
    figures = tree.root / "bench/saved/performance.json"
    figures.write_text(figures.read_text().replace(" cores,", "0 cores,"))
    tree.page("results", "--render", ran="", error="- machine ")


def test_a_change_during_a_part_ends_the_run() -> None:
    for script, error in (
        ("touch new.c", "not committed: new.c"),
        ("echo >>build/trained/dougong", "during two, the program"),
    ):
        tree = Tree()
        tree.write("build/two.sh", script)
        tree.page(ran="one two", error=error)
        check(not (tree.root / "bench/saved/results.json").exists(), "its figures are kept")


if __name__ == "__main__":
    run(
        [
            test_a_dirty_tree_is_measured_only_in_a_trial,
            test_a_run_goes_on_beside_its_own_outputs,
            test_no_page_is_written_from_two_origins,
            test_a_change_during_a_part_ends_the_run,
        ],
        120,
    )
