#!/usr/bin/env python3
"""tools/proof with stages of small scripts, and the cache of tools/lint, in trees of their own."""

import json
import os
import runpy
import shutil
import signal
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tools"), str(ROOT / "tests/process")]

import changes  # noqa: E402
import records  # noqa: E402
import schedule  # noqa: E402
import suites  # noqa: E402
from lib import check, check_eq, run, temp_dir, wait_until  # noqa: E402

SECONDS = 60
PASSES = "echo 1 passed, 0 failed"
# Each script is a stage. It counts what its name says, and notes that it has run.
PROOF = """if True:
    import json, runpy, signal, sys, parts, suites
    def stage(name, script):
        argv = ["sh", "-c", f"cd build; echo {name} >>ran; {script}"]
        suite = suites.Suite(name, [parts.Part(name, argv, starts_nodes=True)], counts=name)
        suite.judge = lambda its: [parts.verdict_of("rare", False)] * its[0].lines.count("rare")
        return main.__globals__["Stage"](name, "target", [suite])
    main, scripts = runpy.run_path("proof")["main"], json.loads(sys.argv.pop(1))
    main.__globals__["stages_with"] = lambda _: [stage(*each) for each in scripts.items()]
    suites.planted = list
    signal.signal(signal.SIGINT, signal.default_int_handler)
    sys.exit(main())"""
LINT = """if True:
    import runpy, sys
    lint = runpy.run_path("lint")
    sys.exit(lint["run"]([(lint["TIDY"], sorted(lint["compiled"]()))]))"""


class Checkout:
    def __init__(self, **scripts: str) -> None:
        self.root = Path(temp_dir())
        self.scripts = scripts
        self.make = "true"
        leave_out = shutil.ignore_patterns("node_modules")
        shutil.copytree(ROOT / "tools", self.root / "tools", ignore=leave_out)
        self.write("tests/durations.txt", "")
        self.write("build/ran", "")

    def write(self, name: str, text: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        (self.root / name).chmod(0o755)

    def start(self, *words: str, program: str = PROOF) -> subprocess.Popen[str]:
        argv = [sys.executable, "-B", "-c", program, json.dumps(self.scripts), *words]
        env = os.environ | {"MAKE": self.make, "PATH": f"{self.root}/bin:{os.environ['PATH']}"}
        return subprocess.Popen(
            argv, cwd=self.root / "tools", env=env, stdout=subprocess.PIPE, text=True
        )

    def check_end(self, process: subprocess.Popen[str], last: str, status: int, ran: str) -> str:
        said = process.communicate()[0]
        has_run = " ".join(sorted((self.root / "build/ran").read_text().split()))
        check_eq((said.splitlines()[-1], process.returncode, has_run), (last, status, ran), said)
        self.write("build/ran", "")
        return said

    def prove(self, word: str, ran: str, *words: str) -> str:
        status = {"FIT": 0, "UNFIT": 1, "INCOMPLETE": 3}[word]
        return self.check_end(self.start(*words), word, status, ran)


def test_stages_add_up_until_the_tree_changes() -> None:
    known = "echo KNOWN slow: text"
    seeds = f"{known}; printf 'ok seed=%s\\n' 1 2 2; echo 5 passed, 0 failed"
    tree = Checkout(tests=f"{known}; {PASSES}", seeds=seeds)
    tree.prove("INCOMPLETE", "seeds", "seeds")
    said = tree.prove("FIT", "tests")
    check("1 tests, 0 checks, 2 seeds, 0 defects passed; 0 failed, 0 skipped" in said, said)
    check_eq(said.count("known: slow"), 1, "known failures")
    tree.write("new.c", "")
    tree.prove("FIT", "seeds tests")


def test_a_failure_stays_and_so_do_the_lines_for_a_judge() -> None:
    for script in (f"! mkdir tried && {PASSES}", f"echo rare; {PASSES}"):
        tree = Checkout(tests=script)
        tree.prove("UNFIT", "tests")
        tree.prove("UNFIT", "")


def test_the_seeds_of_a_failure_stay_until_a_tree_is_fit() -> None:
    tree = Checkout(tests=f"echo $SEED >>seeds; [ -e ../mend ] && {PASSES}")
    for edit, word in ("a", "UNFIT"), ("b", "UNFIT"), ("mend", "FIT"), ("c", "FIT"):
        tree.write(edit, edit)
        tree.prove(word, "tests")
    seeds = (tree.root / "build/seeds").read_text().split()
    check_eq([seed == seeds[0] for seed in seeds], [True, True, True, False], "the same seeds")


def test_a_build_and_a_skip_are_tried_again() -> None:
    tree = Checkout(tests=f"! mkdir tried || echo SKIPPED a: why; {PASSES}")
    tree.make = "false"
    tree.prove("UNFIT", "")
    tree.make = "true"
    check("1 skipped" in tree.prove("INCOMPLETE", "tests"), "the skip is not counted")
    tree.prove("FIT", "tests")


def test_no_verdict_is_stored_while_a_file_differs() -> None:
    tree = Checkout(tests=f"! mkdir tried || echo >../tests/durations.txt; {PASSES}")
    tree.prove("INCOMPLETE", "tests")
    tree.write("tests/durations.txt", "")
    tree.prove("FIT", "tests")


def test_it_goes_on_after_a_signal() -> None:
    waits = "[ -e note ] || { echo $$ $TMPDIR >new; mv new note; exec sleep 600; }"
    tree = Checkout(checks=PASSES, tests=f"{waits}; {PASSES}")
    note = tree.root / "build/note"
    for number in (signal.SIGKILL, signal.SIGINT, signal.SIGALRM):
        note.unlink(missing_ok=True)
        proof = tree.start()
        wait_until(note.exists, SECONDS, "the part starts")
        pid, folder = note.read_text().split()
        guard = ["pgrep", "--parent", str(proof.pid), "--full", "read -r"]
        wait_until(lambda: subprocess.run(guard, capture_output=True).stdout, SECONDS, "its guard")
        proof.send_signal(number)
        if number == signal.SIGKILL:
            tree.check_end(proof, "stage tests: 1 parts are left", -number, "checks tests")
        else:
            tree.check_end(proof, "INCOMPLETE", 3, "tests")
        for path in (f"/proc/{pid}/cwd", folder):
            wait_until(lambda: not os.path.exists(path), SECONDS, f"{path} goes")
    for journal in tree.root.glob("build/proof/*.jsonl"):
        journal.write_text(journal.read_text() + '\n{"torn')
    tree.prove("FIT", "tests")
    tree.prove("FIT", "")


def test_changed_defects_come_first_and_then_the_oldest() -> None:
    fresh, old, changed, missed = defects = list(suites.planted())[:4]
    catches = records.Catches(Path(temp_dir()))
    catches.put(fresh, is_caught=True)
    catches.put(missed, is_caught=False)
    catches.journal.put(old.name, {"time": "2000", "inputs": records.hash_of(old)})
    catches.journal.put(changed.name, {"time": "2001", "inputs": "others"})
    budget = sum(defect.parts[0].guessed_seconds for defect in defects) - 1
    check_eq(catches.most_due(defects, budget), [missed, changed, old], "the chosen")


def test_the_real_stages_have_all_suites_and_fit_two_cores() -> None:
    proof = runpy.run_path(str(ROOT / "tools/proof"))
    stages = proof["stages_with"]([])
    keys = [key for stage in stages for key, _, _ in stage.work()]
    check_eq(len(set(keys)), len(keys), "different keys")
    names = {suite.name.removesuffix(", sampled") for stage in stages for suite in stage.suites}
    check_eq({suite.name for suite in suites.long()} - names, set(), "long suites left out")
    took = {s.name: schedule.estimate([p for _, _, p in s.work()], 2).seconds for s in stages}
    took["others"] = (proof["DEFECTS_SECONDS"] + sum(changes.BUILD_SECONDS.values())) / 2
    check(sum(took.values()) <= 60 * proof["MINUTES_MAX"], f"the proof is too long: {took}")


def test_lint_checks_again_what_has_failed_or_has_other_inputs() -> None:
    tree = Checkout()
    entries = [{"file": f"../../{name}", "output": name, "command": "cc"} for name in "abcde"]
    tree.write("build/check/compile_commands.json", json.dumps(entries))
    tree.write("bin/ninja", "#!/bin/sh\nprintf '%s: (VALID)\\n  ../../%s.h\\n\\n' a a b b c c d d")
    script = '[ $# = 1 ] && exit; shift 3; echo "$@" >>build/ran; ! grep -qs bad "$@"'
    tree.write("bin/clang-tidy-14", f"#!/bin/sh\n{script}")
    # Nothing is known about the headers of e, so it is always checked.
    for name, text, failed, ran in [
        ("a", "", 0, "a b c d e"),
        ("b.h", "new", 0, "b e"),
        (".clang-tidy", "new", 0, "a b c d e"),
        ("c", "bad", 1, "c e"),
        ("c", "bad", 1, "c e"),
    ]:
        tree.write(name, text)
        last = f"{1 - failed} passed, {failed} failed"
        tree.check_end(tree.start(program=LINT), last, failed, ran)


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], 10 * SECONDS)
