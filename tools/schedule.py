"""Runs parts beside each other, the longest first, and reports on them.

Parts that start nodes mostly wait, so two of them run for each core. One part that only computes
runs for each core too, and gives way to them. No part ever has the machine to itself.
"""

import concurrent.futures
import dataclasses
import os
import queue
import re
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from typing import NamedTuple, Optional

import parts
from files import ROOT, lines_of
from parts import Part, Verdict

CORES = len(os.sched_getaffinity(0))
DURATIONS = ROOT / "tests/durations.txt"
DURATIONS_HEAD = (
    "# Seconds, CPU seconds and name of each slow part: tools/run-tests TIER --record\n"
)
SLOW_SECONDS = 0.4  # A part that computes for less is recorded only to correct a guess.
# Each part that starts nodes has one of these ranges to itself (tests/process/lib.py).
PORT_RANGES = [f"{first} {first + 450}" for first in range(20000, 22700, 450)]
MEMORY = "/dev/shm"
MEMORY_BYTES_MIN = 6 << 30
# A part gives way to any other busy program too, so at the lowest priority it would starve.
GIVE_WAY = ["nice", "-n", "5"]
# A part hangs when it has taken so many times its recorded duration, and at least so long.
# The least is high because a part that gives way to four scale tests gets a tenth of a core.
HANG_FACTOR = 10
HANG_SECONDS_MIN = 1200
SIGNAL_SECONDS = 0.25
PRINTED_LINES_MAX = 60
REPEATED_LINES_MAX = 20
SLOWEST = 10


class Duration(NamedTuple):
    seconds: float = 0
    cpu_seconds: float = 0


def read_durations() -> dict[str, Duration]:
    rows = [line.split(None, 2) for line in lines_of(DURATIONS)]
    return {name: Duration(float(seconds), float(cpu)) for seconds, cpu, name in rows}


RECORDED = read_durations()


def recorded(part: Part) -> Duration:
    guess = Duration(part.guessed_seconds, part.guessed_seconds)
    return RECORDED.get(part.name, recorded(part.like) if part.like else guess)


def record(ran: list[tuple[Part, Verdict]]) -> None:
    """Parts of one name get their mean. Those that did not run keep what they had."""
    durations = dict(RECORDED)
    for name in {part.name for part, _ in ran}:
        its = [verdict for part, verdict in ran if part.name == name]
        seconds, cpu = sum(v.seconds for v in its), sum(v.cpu_seconds for v in its)
        durations[name] = Duration(seconds / len(its), cpu / len(its))
    for part, _ in ran:
        if (
            not part.guessed_seconds
            and durations.get(part.name, Duration()).cpu_seconds < SLOW_SECONDS
        ):
            durations.pop(part.name, None)
    rows = [
        f"{seconds:6.1f} {cpu:6.1f} {name}\n" for name, (seconds, cpu) in sorted(durations.items())
    ]
    DURATIONS.write_text(DURATIONS_HEAD + "".join(rows))


def excerpt(lines: list[str], most: int) -> list[str]:
    """Returns the lines worth reading: no passes, and at most so many from the first failure on."""
    lines = [line for line in lines if not line.startswith(("ok ", "not reached: "))]
    if len(lines) <= most:
        return lines
    failure = next((at for at, line in enumerate(lines) if line.startswith("FAIL")), 0)
    first = max(0, failure - most // 4)
    if len(lines) - first <= most:
        return lines[-most:]
    return [*lines[first : first + most // 2], "...", *lines[-most // 2 :]]


class Report:
    """Prints each verdict when it comes, and the sum of all at the end."""

    def __init__(self) -> None:
        self.started = time.monotonic()
        self.verdicts: list[Verdict] = []
        self.lock = threading.Lock()

    def add(self, verdict: Verdict, shown: str = "") -> None:
        lines = [line for line in verdict.lines if re.search(shown or f"^{parts.SKIPPED}", line)]
        cost = f" ({verdict.seconds:.1f} s, CPU {verdict.cpu_seconds:.1f} s)"
        with self.lock:
            self.verdicts.append(verdict)
            print(
                f"{'FAIL' if verdict.failed else 'ok'} {verdict.name}"
                f"{cost if verdict.seconds else ''}: {verdict.passed} passed, {verdict.failed} failed"
            )
            for line in excerpt(verdict.lines, PRINTED_LINES_MAX) if verdict.failed else lines:
                print(f"    {line}")
            sys.stdout.flush()

    def repeat_findings(self) -> None:
        """Each line begins with a word by which .ci/run finds it, and repeats it once more."""
        for verdict in sorted(self.verdicts, key=lambda v: -v.seconds)[:SLOWEST]:
            print(f"slow: {verdict.seconds:4.0f} s {verdict.name}")
        known = [line for v in self.verdicts for line in v.lines if line.startswith(parts.KNOWN)]
        for line in {line.partition(":")[0]: line for line in sorted(known)}.values():
            print(f"known: {line.removeprefix(parts.KNOWN)}")
        for verdict in self.verdicts:
            for skip in verdict.skips:
                print(f"skipped: {verdict.name}: {skip}")
        for verdict in (v for v in self.verdicts if v.failed):
            print(f"failed: {verdict.name}")
            for line in excerpt(verdict.lines, REPEATED_LINES_MAX):
                print(f"failed:     {line}")

    def cost(self) -> str:
        minutes, seconds = divmod(round(time.monotonic() - self.started), 60)
        return f"{minutes} min {seconds} s, CPU {sum(v.cpu_seconds for v in self.verdicts):.0f} s"

    def close(self, what: str, counted: Optional[list[Verdict]] = None) -> int:
        """Returns the exit status. The last line sums up `counted`, or else all verdicts."""
        self.repeat_findings()
        counted = self.verdicts if counted is None else counted
        passed, failed = sum(v.passed for v in counted), sum(v.failed for v in counted)
        print(f"{what}: {self.cost()}, {sum(len(v.skips) for v in self.verdicts)} skipped")
        print(f"{passed} passed, {failed} failed")
        return 0 if passed and not failed else 1


def in_memory() -> Optional[str]:
    """Returns a folder in memory if the machine has room. On a shared disk each node's syncs wait
    for those of all others, and a test that only kills processes cannot tell the difference."""
    if not os.access(MEMORY, os.W_OK):
        return None
    space = os.statvfs(MEMORY)
    is_usable = space.f_bavail * space.f_frsize >= MEMORY_BYTES_MIN
    return MEMORY if is_usable and not space.f_flag & os.ST_NOEXEC else None


def places_for_nodes(cores: int) -> int:
    return min(2 * cores, len(PORT_RANGES))


def estimate(wanted: list[Part], cores: int) -> Duration:
    """Returns how long the parts take together, by whichever is scarcer: cores or places."""
    cpu = sum(recorded(part).cpu_seconds for part in wanted)
    waits = [recorded(part).seconds for part in wanted if part.starts_nodes]
    return Duration(max(cpu / cores, sum(waits) / places_for_nodes(cores), *waits), cpu)


def run_all(
    wanted: list[Part], report: Report, on_end: Callable[[Part, Verdict], None] = lambda *_: None
) -> list[Verdict]:
    """Returns the verdicts in the order of the parts. `on_end` gets each at once, except those of
    parts that an interruption has ended. If it raises an exception, that ends all parts."""
    is_over = threading.Event()
    free_ports: queue.SimpleQueue[str] = queue.SimpleQueue()
    for ports in PORT_RANGES:
        free_ports.put(ports)
    with_nodes = [part for part in wanted if part.starts_nodes]  # These have not ended yet.

    def run(part: Part) -> Verdict:
        limit = part.seconds or max(HANG_SECONDS_MIN, HANG_FACTOR * recorded(part).seconds)
        if part.starts_nodes:
            ports = free_ports.get()
            with tempfile.TemporaryDirectory(dir=in_memory(), prefix="dougong-") as folder:
                os.chmod(folder, 0o755)  # Some tests start servers as another user.
                env = {**part.env, "DOUGONG_PORTS": ports, "TMPDIR": folder}
                verdict = parts.run(dataclasses.replace(part, env=env), limit, folder)
            free_ports.put(ports)
            with_nodes.remove(part)
        else:
            argv = GIVE_WAY + part.argv if with_nodes else part.argv
            verdict = parts.run(dataclasses.replace(part, argv=argv), limit)
        if not is_over.is_set():
            on_end(part, verdict)
            report.add(verdict, part.shown or "")
        return verdict

    pools = {
        True: concurrent.futures.ThreadPoolExecutor(places_for_nodes(CORES)),
        False: concurrent.futures.ThreadPoolExecutor(CORES),
    }
    # A closed terminal or a cancelled job must end the parts too, and free their folders in memory.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, lambda number, _: sys.exit(128 + number))
    order = sorted(range(len(wanted)), key=lambda at: -recorded(wanted[at]).seconds)
    started = {}
    try:
        for at in order:
            started[at] = pools[wanted[at].starts_nodes].submit(run, wanted[at])
        pending = set(started.values())
        # A signal that another thread takes does not wake this one, which alone runs its handler.
        while pending:
            ended, pending = concurrent.futures.wait(pending, SIGNAL_SECONDS)
            for future in ended:
                future.result()
        return [started[at].result() for at in range(len(wanted))]
    finally:
        is_over.set()
        for pool in pools.values():
            pool.shutdown(wait=False, cancel_futures=True)
        parts.kill_all()
        # A thread may have been about to start its part.
        while running := [future for future in started.values() if future.running()]:
            concurrent.futures.wait(running, SIGNAL_SECONDS)
            parts.kill_all()
