#!/usr/bin/env python3
"""Each excuse of the simulator's checkers is used, and quotes a sentence that the manual has."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests/process"))

from lib import check, check_eq, run  # noqa: E402

TABLE = (ROOT / "sim/checkers/excuses.def").read_text()
ROWS = re.findall(r'(?m)^EXCUSE\((\w+), (\w+), \w+, "(.*?)",((?:\s+".*")+)\)$', TABLE)


def test_the_manual_allows_each_excuse():
    check_eq(len(ROWS), TABLE.count("\nEXCUSE("), "the rows with a page and a sentence")
    for _, name, page, literals in ROWS:
        sentence = "".join(re.findall(r'"(.*)"', literals))
        text = " ".join((ROOT / "docs" / page).read_text().split())
        check(sentence in text, f"docs/{page} lacks the sentence that allows {name}")


def test_a_checker_uses_each_excuse():
    code = "".join(path.read_text() for path in ROOT.glob("sim/**/*.c"))
    unused = [name for constant, name, _, _ in ROWS if f"EXCUSE_{constant}" not in code]
    check_eq(unused, [], "the excuses that no checker needs")


if __name__ == "__main__":
    run([test_the_manual_allows_each_excuse, test_a_checker_uses_each_excuse], 60)
