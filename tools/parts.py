"""A part of a suite is one program. This runs it, and says what passed and what failed.

A part counts by its own closing line "N passed, N failed". One that crashes, hangs, ends without
that line, runs nothing, or says something else than its exit status counts as one failure more.
A program may run nothing only if it says what it has skipped. A line "KNOWN name: text" tells of a
known failure, which fails nothing.
"""

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Optional

from files import ROOT

CLOSING = re.compile(r"^(\d+) passed, (\d+) failed$")
SKIPPED = "SKIPPED "
KNOWN = "KNOWN "


@dataclass
class Part:
    name: str  # Its duration is recorded under this name.
    argv: list[str]
    detail: str = ""  # This follows the name in the output.
    env: dict[str, str] = field(default_factory=dict)
    starts_nodes: bool = False
    has_closing_line: bool = True  # Without one it is a single test, judged by its exit status.
    shown: Optional[str] = None  # Lines with this pattern are printed even if it passes.
    seconds: Optional[float] = None  # It hangs after so long. None leaves that to the schedule.
    guessed_seconds: float = 0  # This stands in for a duration that is not recorded.
    like: Optional["Part"] = None  # The duration of this part is a better guess.


@dataclass
class Verdict:
    name: str
    passed: int
    failed: int
    lines: list[str] = field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0

    @property
    def skips(self) -> list[str]:
        return [line.removeprefix(SKIPPED) for line in self.lines if line.startswith(SKIPPED)]


def verdict_of(name: str, is_good: bool, *lines: str) -> Verdict:
    return Verdict(name, int(is_good), int(not is_good), list(lines))


def close_check(is_good: bool) -> int:
    """Ends a check of the tree, which counts once however much it has read. Returns its status."""
    print(f"{int(is_good)} passed, {int(not is_good)} failed")
    return int(not is_good)


_running: set[int] = set()
_starting = threading.Lock()  # Whoever holds it finds every started part in _running.


def kill(group: int) -> None:
    try:
        os.killpg(group, signal.SIGKILL)
    except ProcessLookupError:
        pass


def kill_all() -> None:
    """Parts have process groups of their own, which Ctrl-C does not reach."""
    with _starting:
        for group in list(_running):
            kill(group)


@contextlib.contextmanager
def dying_with_us(group: int, folder: str = "") -> Iterator[None]:
    """If this process is killed meanwhile, a guard sees its pipe close. It then ends the process
    group, whose nodes would keep the ports of the next run, and removes the folder."""
    script = 'read -r _ || { kill -9 "-$0"; sleep 1; rm -rf --one-file-system ${1:+"$1"}; }'
    argv, quiet = ["sh", "-c", script, str(group), folder], subprocess.DEVNULL
    guard = subprocess.Popen(
        argv, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet, start_new_session=True
    )
    try:
        yield
    finally:
        guard.communicate(b"\n")


def count(lines: list[str], status: int) -> tuple[int, int, str]:
    """Returns how many tests passed and failed, and what was wrong with the program itself."""
    closing = CLOSING.match(lines[-1]) if lines else None
    if closing is None:
        passed = sum(line.startswith("ok ") for line in lines)
        failed = sum(line.startswith("FAIL ") for line in lines)
        return passed, failed + 1, "no closing line"
    passed, failed = int(closing[1]), int(closing[2])
    if passed + failed == 0 and not any(line.startswith(SKIPPED) for line in lines):
        return 0, 1, "nothing ran"
    if (status != 0) != (failed > 0):
        return passed, failed + 1, "the closing line contradicts the exit status"
    return passed, failed, ""


def explain(status: int, has_hung: bool, limit: float) -> str:
    if has_hung:
        return f"did not end within {limit:.0f} s"
    return f"killed by {signal.Signals(-status).name}" if status < 0 else f"exit status {status}"


def run(part: Part, limit: float, folder: str = "") -> Verdict:
    """Runs the part, and ends it and what it started after `limit` seconds. `folder` has only its
    temporary files."""
    name = f"{part.name} {part.detail}".strip()
    started = time.monotonic()
    with tempfile.TemporaryFile() as output:
        try:
            with _starting:
                child = subprocess.Popen(
                    part.argv,
                    cwd=ROOT,
                    env={**os.environ, **part.env},
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=subprocess.STDOUT,
                    # Linux divides the cores equally among process sessions (see autogroup in
                    # sched(7)). Within one, a small part would starve beside a test at scale.
                    start_new_session=part.starts_nodes,
                    process_group=None if part.starts_nodes else 0,
                )
                _running.add(child.pid)
        except OSError as error:
            return verdict_of(name, False, str(error))
        timer = threading.Timer(limit, kill, [child.pid])
        timer.start()
        with dying_with_us(child.pid, folder):
            _, how, usage = os.wait4(child.pid, 0)
        timer.cancel()
        _running.remove(child.pid)
        status = child.returncode = os.waitstatus_to_exitcode(how)
        output.seek(0)
        lines = output.read().decode(errors="replace").splitlines()
    seconds = time.monotonic() - started
    if part.has_closing_line:
        passed, failed, wrong = count(lines, status)
    else:
        passed, failed, wrong = (0, 1, "it failed") if status else (1, 0, "")
    if wrong:
        lines.append(f"{wrong}: {explain(status, seconds >= limit, limit)}")
    return Verdict(name, passed, failed, lines, seconds, usage.ru_utime + usage.ru_stime)
