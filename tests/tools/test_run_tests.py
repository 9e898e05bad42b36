#!/usr/bin/env python3
"""The runner must not take for a pass what is none, nor leave out what it should run."""

import contextlib
import io
import os
import re
import runpy
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import TestCase, mock

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tools"), str(ROOT / "tests/process")]

import changes  # noqa: E402
import files  # noqa: E402
import schedule  # noqa: E402
import seeds  # noqa: E402
import suites  # noqa: E402
from lib import ReplyError, check, check_eq, chosen, run, temp_dir, wait_until  # noqa: E402
from parts import Part, Verdict  # noqa: E402

# What a program does, and how many tests of it count as passed and failed.
CASES = [
    ("passes", "echo 2 passed, 0 failed", 2, 0),
    ("fails", "echo 2 passed, 1 failed; exit 1", 2, 1),
    ("crashes", "echo ok a; kill -SEGV $$", 1, 1),
    ("crashes behind its totals", "echo 2 passed, 0 failed; kill -ABRT $$", 2, 1),
    ("says nothing", "true", 0, 1),
    ("runs nothing", "echo 0 passed, 0 failed", 0, 1),
    ("skips everything", "echo SKIPPED a: why; echo 0 passed, 0 failed", 0, 0),
    ("is not there", "exec /nonexistent", 0, 1),
    ("says less than its status", "echo 2 passed, 0 failed; exit 3", 2, 1),
    ("says more than its status", "echo 2 passed, 1 failed", 2, 2),
]


def shell(name, script, **more):
    return Part(name, ["sh", "-c", script], **more)


def schedule_of(*parts):
    """Returns the verdicts, the exit status and the printed lines."""
    report = schedule.Report()
    with contextlib.redirect_stdout(io.StringIO()) as output:
        verdicts = schedule.run_all(list(parts), report)
        status = report.close("tier")
    return verdicts, status, output.getvalue().splitlines()


def test_programs_are_counted():
    for what, script, passed, failed in CASES:
        (verdict,), status, _ = schedule_of(shell(what, script))
        check_eq((verdict.passed, verdict.failed), (passed, failed), f"a program that {what}")
        check_eq(status, int(failed > 0 or not passed), f"exit status after one that {what}")


def test_a_hang_a_missing_program_and_nothing_at_all_fail():
    check_eq(schedule_of(shell("hangs", "sleep 60", seconds=0.1))[1], 1, "a hang")
    check_eq(schedule_of(Part("gone", ["/nonexistent"], starts_nodes=True))[1], 1, "no program")
    check_eq(schedule_of(shell("fuzzer", "exit 1", has_closing_line=False))[1], 1, "a fuzzer")
    check_eq(schedule_of()[1], 1, "no parts")


def test_a_failure_is_repeated_at_the_end():
    noisy = shell("noisy", "seq 100; echo FAIL why; seq 100; echo last words; exit 1")
    lines = schedule_of(noisy, shell("later", "echo 1 passed, 0 failed"))[2]
    end = lines[-schedule.REPEATED_LINES_MAX - 4 :]
    for text in ["noisy", "FAIL why", "last words"]:
        check(any(line.startswith("failed: ") and text in line for line in end), f"{text}: {end}")


def test_skips_are_counted_and_a_known_failure_is_named_once():
    script = "echo SKIPPED a: why; echo KNOWN b: seed $$; echo 1 passed, 0 failed"
    _, status, lines = schedule_of(shell("p", script), shell("q", script))
    check("skipped: q: a: why" in lines and lines[-2].endswith(", 2 skipped"), lines)
    check_eq(sum(line.startswith("known: b: ") for line in lines), 1, "known failures")
    check_eq((lines[-1], status), ("2 passed, 0 failed", 0), "the end")


def test_the_longest_part_starts_first():
    cores, schedule.CORES = schedule.CORES, 1
    schedule.RECORDED.update(a=schedule.Duration(1), b=schedule.Duration(3))
    lines = schedule_of(*(shell(name, "true", has_closing_line=False) for name in "abc"))[2]
    schedule.CORES = cores
    check_eq([line.split()[1] for line in lines[:3]], ["b", "a", "c"], "order")


def test_parts_with_nodes_never_share_ports():
    with tempfile.TemporaryDirectory() as folder:
        script = f'cd {folder} && mkdir "$DOUGONG_PORTS" && sleep 0.05 && rmdir "$DOUGONG_PORTS"'
        parts = [shell("p", script, starts_nodes=True, has_closing_line=False)] * 12
        check_eq(schedule_of(*parts)[1], 0, "exit status")


def test_a_part_with_nodes_has_its_own_share_of_the_cores():
    argv = [sys.executable, "-c", "import os; print(os.getsid(0) == os.getpid())"]
    parts = [Part("p", argv, starts_nodes=has, has_closing_line=False) for has in (True, False)]
    check_eq([v.lines for v in schedule_of(*parts)[0]], [["True"], ["False"]], "leads a session")


def test_ci_runs_everything_in_turns_and_a_change_at_once():
    candidates = [changes.Candidate(f"t{i}", 1 + i % 3, [f"src/{i}/"]) for i in range(60)]
    turns = [changes.choose(candidates, {}, turn, 48) for turn in range(5)]
    check_eq(sorted(sum(map(list, turns), [])), sorted(c.name for c in candidates), "five turns")
    everything = {f"src/{i}/a.c": 1 if i == 7 else 2 for i in range(60)}
    for turn in range(5):
        check_eq(
            changes.choose(candidates, {"src/7/a.c": 1}, turn, 48), turns[turn] | {"t7"}, "one"
        )
        chosen = changes.choose(candidates, everything, turn, 48)
        check("t7" in chosen, "the latest change is left out")
        check_eq(sum(c.cost for c in candidates if c.name in chosen), 48, "two shares")


def test_a_build_counts_once_towards_the_budget():
    candidates = [changes.Candidate(f"t{i}", 10, ["src/"], "build-fuzz") for i in range(9)]
    budget = changes.BUILD_SECONDS["build-fuzz"] + 40
    check_eq(len(changes.choose(candidates, {"src/a.c": 1}, 0, budget)), 4, "chosen")


def test_each_short_test_runs_in_test_or_in_more():
    named, others = suites.divided_by_features()
    for whole in suites.process("test"):
        source = (ROOT / whole.path).read_text()
        tests = [type(name, (), {}) for name in re.findall(r"(?m)^def (test_\w+)", source)]
        ran = []
        for suite in (suite for suite in named + others if suite.path == whole.path):
            with mock.patch("sys.argv", suite.parts[0].argv[1:]):
                ran += chosen(tests)
        check_eq(sorted(ran, key=tests.index), tests, whole.path)


def test_an_error_reply_is_no_condition_that_holds():
    error = ReplyError("ERR no")
    for attempt in (lambda: check(error, "a grant"), lambda: wait_until(lambda: error, 0, "it")):
        with TestCase().assertRaisesRegex(AssertionError, error):
            attempt()


def test_a_file_finds_its_tests():
    runner = runpy.run_path(str(ROOT / "tools/run-tests"))

    def closest(file):
        with contextlib.redirect_stdout(io.StringIO()):
            return [suite.name for suite in runner["concerning"](file, wants_all=False)]

    check_eq(closest("src/base/bytes.h")[0], "unit test_base_bytes", "a header")
    check_eq(closest("tests/process/disks/test_disk.py"), ["process test_disk.py"], "a test")
    check("process test_manual.py" in closest("docs/start/tutorial.md"), "a page that is typed")
    kinds = {name.split()[0] for name in closest("src/messaging/pubsub/pubsub.c")}
    check(kinds >= {"unit", "sim", "mutant"}, f"a source file: {kinds}")


def test_ci_has_room_for_each_real_suite_that_a_change_touches():
    runner = runpy.run_path(str(ROOT / "tools/run-tests"))
    candidates = [runner["candidate"](suite) for suite in suites.long()]
    check_eq(len({c.name for c in candidates}), len(candidates), "different names")
    paths = files.tracked()
    for candidate in candidates:
        check(candidate.sources, f"no change touches {candidate.name}")
        for source in candidate.sources:
            check(any(path.startswith(source) for path in paths), f"there is no {source}")
    for candidate in sorted(candidates, key=lambda c: -changes.cost_of([c]))[::20]:
        alone = [c if c is candidate else c._replace(sources=()) for c in candidates]
        for turn in (0, -1):
            chosen = changes.choose(alone, {candidate.sources[0]: 1}, turn, changes.SUITES_SECONDS)
            check(candidate.name in chosen, f"no room for {candidate.name} in turn {turn}")


def test_a_signal_ends_the_parts_and_removes_their_folders():
    for number in (signal.SIGTERM, signal.SIGHUP):
        note = Path(temp_dir(), "note")
        script = f"echo $$ $TMPDIR >{note}.new; mv {note}.new {note}; exec sleep 60"
        program = f"""if True:
            import parts, schedule, signal
            signal.signal({number}, signal.SIG_DFL)
            part = parts.Part("p", ["sh", "-c", {script!r}], starts_nodes=True)
            schedule.run_all([part], schedule.Report())"""
        words = [sys.executable, "-c", program]
        with subprocess.Popen(words, cwd=ROOT / "tools", stdout=subprocess.DEVNULL) as runner:
            wait_until(note.exists, 20, "the part starts")
            # Any thread may get a signal for the process, and Linux prefers the one that is named.
            threads = {int(name) for name in os.listdir(f"/proc/{runner.pid}/task")}
            os.kill(min(threads - {runner.pid}), number)
        pid, folder = note.read_text().split()
        check(not Path("/proc", pid).exists(), "the part lives on")
        check(not Path(folder).exists(), "its folder is left")


def test_each_demand_on_a_swarm_can_fail():
    released = seeds.releases()

    def failures(*more, rows=seeds.rows(), levels=released + released[-1:] * 2):
        lines = [
            f"ok seed={seed} active={','.join(rows)} older={level} hash=a"
            for seed, level in enumerate(levels)
        ]
        lines += ["holds: " + " ".join(f"{name}=1" for name in seeds.HOLDS)]
        lines += ["excused ms: judged=100 waits=5", *more]
        return sum(v.failed for v in seeds.judge([Verdict("sim", seeds.JUDGED_SEEDS, 0, lines)]))

    check_eq(failures(), 0, "a swarm that has it all")
    check_eq(failures(rows=seeds.rows()[1:]), 1, "a row that meets no other")
    check_eq(failures(levels=released * 2), 1, "few upgrades from the last release")
    check_eq(failures(levels=released[-1:] * 6), 1, "none from the others")
    check_eq(failures("ok seed=9 active=none hash=a", "ok seed=9 active=none hash=b"), 1, "traces")
    for line in ["faults: kill=3 rot=0", "not reached: a new point", "excused ms: waits=1"]:
        check_eq(failures(line), 1, line)


def test_make_test_has_each_row_of_the_swarm():
    named = [row for part in seeds.each_row(seeds.FAST) for row in part.argv[-1].split(",")]
    check_eq(sorted(named), sorted(seeds.rows()), "rows")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")], 300)
