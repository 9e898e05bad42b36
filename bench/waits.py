#!/usr/bin/env python3
"""What nobody should have to wait for: cold reads of others, keys that ended, leaders, a lost node.

    bench/run waits [--seconds 120] [--gib 2] [--only TEXT]

GOALS says what is wanted of three nodes with default options. The last lines name what is missed.
--seconds is how long keys that end are written; the other parts take as long as they need, or less
if that is short. DOUGONG names another binary than build/dougong. The parts:

cold reads          clients that read what is not in memory, while others use what is; tables are slow
keys that end       as many SETEX of a second as the nodes take: how many keys there are
reads at followers  a GET on a follower behind a SET on the leader's node, beside one that is forwarded
catching up         of a node that was rebuilt, while others write half of what the nodes can take
"""

import argparse
import os
import random
import signal
import statistics
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, Callable, NamedTuple, NoReturn, Optional

from goals import build_load, request
from lib import BINARY, FOLDER, NODES, ROOT, Report, die_with_parent, record, run_bench
from state import GIB, Cluster, connect, expect, fill, set_request, value_of

VALUE_BYTES = 1000
PART_SECONDS_MAX = 1200  # with --seconds and some for each GiB on top

READ_MS = 5  # of each read of a table
CACHE = "8mb"
COLD_KEYS = 100_000
HOT_KEYS = 100
READERS = 50
CLIENTS = 10
TURNS = 5
TURN_SECONDS = 2.0

FOLLOWER_SECONDS = 10.0
ANSWER_SECONDS = 0.15  # a follower does not wait so long for its leader; an election does
FORWARD_SECONDS = 0.35  # then it asks the leader for the answers themselves, for half a second
FOLLOW_SECONDS = 0.5

TICK_SECONDS = 0.01
PEAK_SECONDS = 10.0
LAG_SECONDS = 0.2  # as new as the others: it has what they had so long ago
CATCH_UP_SECONDS_MAX = 900.0


class Goal(NamedTuple):
    part: str
    what: str
    at_most: Optional[float]  # None: only shown
    unit: str = ""


GOALS = [
    Goal("cold reads", "p99 of GETs of hot keys, beside the same without cold reads", 2.0),
    Goal("cold reads", "p99 of SETs of hot keys, beside the same without cold reads", 2.0),
    Goal("cold reads", "p99 of SETs of cold keys, beside the same without cold reads", None),
    Goal("keys that end", "keys in the last third, beside the middle third", 1.2),
    Goal("keys that end", "the most keys, beside what a second writes", 5.0),
    Goal("reads at followers", "p50 of a GET on a follower, beside one it forwards", 1.5),
    Goal("catching up", "until a rebuilt node is as new as the others", 300.0, " s"),
]


class Found(NamedTuple):
    values: list[float]  # as GOALS has them; none: it failed
    notes: list[str]


# ---- load ----------------------------------------------------------------------------------------


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def write_units(name: str, requests: list[bytes]) -> Path:
    """For bench/load.c: each has one reply."""
    path = FOLDER / f"units-{name}"
    path.write_bytes(b"".join(struct.pack("=II", len(r), 1) + r for r in requests))
    return path


def keys(count: int) -> list[bytes]:
    """At random, of those that fill() has written."""
    return [b"key:%d" % random.randrange(count) for _ in range(50_000)]


def gets(name: str, count: int) -> Path:
    return write_units(name, [request("GET", key.decode()) for key in keys(count)])


def sets(name: str, count: int) -> Path:
    return write_units(name, [set_request(k, value_of(k, VALUE_BYTES)) for k in keys(count)])


class Nodes(Cluster):
    """Three of them, the leader first, as far as it is known; when something fails their logs are
    shown."""

    def __init__(self, *more: str) -> None:
        super().__init__(NODES, more)

    def __exit__(self, *error: object) -> None:
        if isinstance(error[1], Exception):
            for server in self.servers:
                say(f"{server.name}:\n{server.log.read_text(errors='replace')[-2000:]}")
        super().__exit__()

    def leader(self) -> Any:
        """It may be another one than before."""
        self.find_leader()
        return self.server


class Load:
    """Runs bench/load.c against the node that leads."""

    def __init__(self, nodes: Nodes) -> None:
        self.program = build_load()
        self.nodes = nodes

    def argv(self, units: Path, clients: int, tasks: int, requests: int) -> list[str]:
        counts = map(str, (self.nodes.leader().port, clients, tasks, requests))
        return [str(self.program), *counts, str(units)]

    def run(self, units: Path, clients: int, tasks: int, requests: int) -> tuple[float, float]:
        """Requests a second, and the 99th percentile of milliseconds."""
        words = self.argv(units, clients, tasks, requests)
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{units.name}: {done.stderr.strip()}")
        rate, _, p99 = map(float, done.stdout.split())
        return rate, p99

    def measure(self, units: Path, clients: int, tasks: int, seconds: float) -> tuple[float, float]:
        rate, _ = self.run(units, clients, tasks, 2000)
        return self.run(units, clients, tasks, max(2000, int(rate * seconds)))


class Background:
    """A program that loads a node until the end of `with`."""

    def __init__(self, argv: list[str]) -> None:
        self.name = Path(argv[0]).name
        self.process = subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent,
        )

    def __enter__(self) -> "Background":
        return self

    def __exit__(self, *error: object) -> None:
        is_alive = self.process.poll() is None
        self.process.kill()
        self.process.wait()
        if not is_alive and error[0] is None:
            raise RuntimeError(f"{self.name} gave up: it met an error")


def numbers(server: Any, section: str) -> dict[str, int]:
    """Of INFO."""
    words = ["redis-cli", "-p", str(server.port), "INFO", section]
    done = subprocess.run(words, capture_output=True, text=True, timeout=20, check=False)
    pairs = [line.split(":", 1) for line in done.stdout.splitlines() if ":" in line]
    return {name: int(value) for name, value in pairs if value.isdigit()}


# ---- cold reads ----------------------------------------------------------------------------------


class SlowTables(Nodes):
    """Reads of tables take READ_MS while the file `switch` exists."""

    def __init__(self) -> None:
        preloaded = FOLDER / "slow_reads.so"
        source = ROOT / "tests/process/slow_reads.c"
        words = ["cc", "-shared", "-fPIC", "-O1", "-o", str(preloaded), str(source), "-ldl"]
        subprocess.run(words, check=True)
        self.switch = FOLDER / "slow"
        slow = [f"SLOW_READS={self.switch}", f"SLOW_READS_US={READ_MS * 1000}"]
        self.before = ("env", f"LD_PRELOAD={preloaded}", *slow)
        super().__init__("--cache-memory", CACHE)


def cold_reads(options: argparse.Namespace) -> Found:
    seconds = min(options.seconds, TURN_SECONDS)
    with SlowTables() as nodes:
        fill(nodes.leader(), COLD_KEYS, VALUE_BYTES)
        load = Load(nodes)
        cells = [gets("hot-gets", HOT_KEYS), sets("hot-sets", HOT_KEYS), sets("sets", COLD_KEYS)]
        any_gets = gets("gets", COLD_KEYS)
        nodes.switch.touch()
        ratios: list[list[float]] = [[] for _ in cells]
        times: list[list[tuple[float, float]]] = [[] for _ in cells]
        fetches = []
        for turn in range(options.repeats):
            calm = [load.measure(units, CLIENTS, 1, seconds)[1] for units in cells]
            leader = nodes.leader()
            before, started = numbers(leader, "persistence")["store_fetches"], time.monotonic()
            with Background(load.argv(any_gets, READERS, 1, 1_000_000_000)):
                busy = [load.measure(units, CLIENTS, 1, seconds)[1] for units in cells[:2]]
                after = numbers(leader, "persistence")["store_fetches"]
                fetches.append((after - before) / (time.monotonic() - started))
                busy.append(load.measure(cells[2], CLIENTS, 1, seconds)[1])
            for i, pair in enumerate(zip(busy, calm)):
                times[i].append(pair)
                ratios[i].append(pair[0] / pair[1])
            shown = ", ".join(f"{a:.2f} : {b:.2f} ms" for a, b in zip(busy, calm))
            say(
                f"cold reads {turn + 1}/{options.repeats}: {shown}; {fetches[-1]:,.0f} cold reads a second"
            )
        nodes.check_alive()
    shown = "; ".join(
        " : ".join(f"{statistics.median(column):.2f}" for column in zip(*pairs)) for pairs in times
    )
    return Found(
        [statistics.median(each) for each in ratios],
        [
            f"{COLD_KEYS:,} keys of {VALUE_BYTES} bytes, `--cache-memory {CACHE}`, {READ_MS} ms for "
            f"each read of a table; {READERS} clients read any key, {CLIENTS} others are measured, "
            "all on the leader's node",
            f"p99 with and without cold reads, ms: {shown}; medians of {options.repeats} turns",
            f"{statistics.median(fetches):,.0f} cold reads a second",
        ],
    )


# ---- keys that end -------------------------------------------------------------------------------


def keys_that_end(options: argparse.Namespace) -> Found:
    words = "-c 50 -r 1000000000 -n 2000000000 -q SETEX key:__rand_int__ 1".split()
    with Nodes() as nodes:
        leader = nodes.leader()
        argv = ["redis-benchmark", "-p", str(leader.port), *words, "x" * 100]
        counts: list[int] = []
        before = numbers(leader, "stats")["commands_processed"]
        with connect(leader) as conn, Background(argv):
            started = time.monotonic()
            while len(counts) < max(3, options.seconds):
                time.sleep(max(0.0, started + len(counts) + 1 - time.monotonic()))
                conn.sendall(b"DBSIZE\r\n")
                counts.append(int(conn.recv(100)[1:]))
                if len(counts) % 10 == 0:
                    say(f"keys that end: {counts[-1]:,} after {len(counts)} s")
            took = time.monotonic() - started
            rate = (numbers(leader, "stats")["commands_processed"] - before) / took
        nodes.check_alive()
    third = len(counts) // 3
    middle = statistics.mean(counts[-2 * third : -third])
    last = statistics.mean(counts[-third:])
    return Found(
        [last / middle, max(counts) / rate],
        [
            f"{rate:,.0f} SETEX of 1 s a second by 50 clients for {len(counts)} s; DBSIZE: in the "
            f"middle third {middle:,.0f}, in the last {last:,.0f}, at most {max(counts):,}"
        ],
    )


# ---- reads at followers --------------------------------------------------------------------------


class Pair:
    """One client, connected to the leader's node and to a follower."""

    def __init__(self, leader: Any, follower: Any) -> None:
        self.leader = leader
        self.follower = follower
        self.writes = connect(leader)
        self.reads = connect(follower)
        self.count = 0

    def step(self) -> float:
        """Milliseconds that the GET took; it must show the SET before it."""
        self.count += 1
        value = b"%0100d" % self.count
        self.writes.sendall(set_request(b"pair", value))
        expect(self.writes, b"+OK\r\n")
        started = time.perf_counter()
        self.reads.sendall(request("GET", "pair"))
        expect(self.reads, b"$100\r\n%s\r\n" % value)
        return (time.perf_counter() - started) * 1e3

    def steps(self, seconds: float) -> tuple[list[float], int]:
        """What they took, and how many of them the follower forwarded."""
        before = numbers(self.follower, "stats")["reads_followed"]
        times = []
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            times.append(self.step())
        followed = numbers(self.follower, "stats")["reads_followed"] - before
        return times, len(times) - followed

    def have_forwarded(self) -> None:
        """
        A leader that is silent for longer than a follower waits (100 ms) and not as long as an
        election takes (300 ms): from then on the follower forwards all reads, for half a second.
        """
        os.kill(self.leader.process.pid, signal.SIGSTOP)
        try:
            self.reads.sendall(request("STRLEN", "pair"))
            time.sleep(ANSWER_SECONDS)
        finally:
            os.kill(self.leader.process.pid, signal.SIGCONT)
        expect(self.reads, b":100\r\n")

    def close(self) -> None:
        self.writes.close()
        self.reads.close()


def reads_at_followers(options: argparse.Namespace) -> Found:
    there: list[float] = []
    forwarded: list[float] = []
    with Nodes() as nodes:
        end = time.monotonic() + min(options.seconds, FOLLOWER_SECONDS)
        while time.monotonic() < end or not there or not forwarded:
            nodes.find_leader()  # the pause may have had another one elected
            pair = Pair(nodes.servers[0], nodes.servers[1])
            pair.steps(FOLLOW_SECONDS)
            times, others = pair.steps(FOLLOW_SECONDS)
            there += times if others < len(times) * 0.05 else []
            pair.have_forwarded()
            times, others = pair.steps(FORWARD_SECONDS)
            forwarded += times if others > len(times) * 0.95 else []
            pair.close()
            time.sleep(FOLLOW_SECONDS)
        nodes.check_alive()
    own, asked = statistics.median(there), statistics.median(forwarded)
    return Found(
        [own / asked],
        [
            f"p50 of a GET on a follower behind a SET of its key on the leader's node: {own:.3f} ms "
            f"answered there ({len(there):,}), {asked:.3f} ms forwarded ({len(forwarded):,}); one "
            "client, in Python",
            "the same GET is forwarded while a follower has paused its own reads: for half a second "
            "after its leader was stopped for 150 ms; INFO's reads_followed says which is which",
        ],
    )


# ---- catching up ---------------------------------------------------------------------------------


class Paced(threading.Thread):
    """So many SETs a second, some of them at a time."""

    def __init__(self, server: Any, count: int, rate: float) -> None:
        super().__init__(daemon=True)
        self.conn = connect(server)
        self.count = count
        self.each = max(1, int(rate * TICK_SECONDS))
        self.written = 0
        self.error = ""
        self.is_done = False
        self.started = time.monotonic()
        self.start()

    def run(self) -> None:
        try:
            while not self.is_done:
                some = [b"key:%d" % random.randrange(self.count) for _ in range(self.each)]
                self.conn.sendall(b"".join(set_request(k, value_of(k, VALUE_BYTES)) for k in some))
                expect(self.conn, b"+OK\r\n" * self.each)
                self.written += self.each
                due = self.started + self.written / self.each * TICK_SECONDS
                time.sleep(max(0.0, due - time.monotonic()))
        except (OSError, RuntimeError) as error:
            self.error = str(error)

    def finish(self) -> float:
        """Writes a second."""
        self.is_done = True
        self.join(60)
        self.conn.close()
        if self.error:
            raise RuntimeError(f"writes during the catch-up: {self.error}")
        return self.written / (time.monotonic() - self.started)


def applied(nodes: Nodes, server: Any) -> int:
    """Entries of the group that has all keys; -1 if it does not say."""
    (found,) = nodes.values("GROUPS", ["applied"], server)
    return int(found[1]) if len(found) == 2 and found[1].isdigit() else -1


def rebuild(server: Any) -> Any:
    """Stops the node, has it start over, and starts it again."""
    argv = server.process.args
    data = argv[argv.index("--data") + 1]
    server.stop()
    words = [BINARY, "rebuild", "--data", data]
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"rebuild: {done.stderr.strip()}")
    return type(server)(server.name, server.port, argv)


def wait_as_new(nodes: Nodes, away: Any) -> float:
    """Seconds until it has applied what the leader had LAG_SECONDS before."""
    started = told = time.monotonic()
    while time.monotonic() - started < CATCH_UP_SECONDS_MAX:
        target = applied(nodes, nodes.server)
        time.sleep(LAG_SECONDS)
        own = applied(nodes, away)
        if own >= target >= 0:
            return time.monotonic() - started
        nodes.check_alive()
        if time.monotonic() - told >= 10:
            told = time.monotonic()
            facts = numbers(away, "persistence")
            shown = ", ".join(f"{facts.get(f'snapshots_{w}', 0)} {w}" for w in ("taken", "failed"))
            say(f"catching up: {told - started:.0f} s, entry {own:,} of {target:,}; {shown}")
    return CATCH_UP_SECONDS_MAX


def catching_up(options: argparse.Namespace) -> Found:
    count = max(1000, int(options.gib * GIB / VALUE_BYTES))
    with Nodes() as nodes:
        leader = nodes.leader()
        took = fill(leader, count, VALUE_BYTES)
        say(f"catching up: {count:,} keys written in {took:.0f} s")
        load = Load(nodes)
        peak, _ = load.measure(sets("peak", count), 50, 16, min(options.seconds, PEAK_SECONDS))
        say(f"catching up: at most {peak:,.0f} SETs a second")
        writes = Paced(leader, count, peak / 2)
        nodes.servers[-1] = away = rebuild(nodes.servers[-1])
        seconds = wait_as_new(nodes, away)
        rate = writes.finish()
        facts = numbers(away, "persistence")
        nodes.check_alive()
    # One is enough: of the group that has all keys.
    taken, failed = facts.get("snapshots_taken", 0), facts.get("snapshots_failed", 0)
    is_over = seconds >= CATCH_UP_SECONDS_MAX
    return Found(
        [seconds],
        [
            f"{options.gib:g} GiB in values of {VALUE_BYTES} bytes; 50 clients with pipelines of 16 "
            f"wrote {peak:,.0f} a second before, {rate:,.0f} a second were written meanwhile",
            f"snapshots: {taken} taken, {failed} ended early; "
            + ("it had to be started over" if taken + failed > 1 else "it was not started over")
            + (f"; given up after {seconds:.0f} s" if is_over else ""),
        ],
    )


# ---- main ----------------------------------------------------------------------------------------

PARTS: dict[str, Callable[[argparse.Namespace], Found]] = {
    "cold reads": cold_reads,
    "keys that end": keys_that_end,
    "reads at followers": reads_at_followers,
    "catching up": catching_up,
}


def report(found: dict[str, Found]) -> tuple[list[str], list[str]]:
    """The table with notes, and what is missed."""
    lines = ["", "| Situation | Measured | Result | Required |", "|---|---|---:|---:|"]
    missed = []
    for part, (values, notes) in found.items():
        missed += [] if values else [f"- {part}: {notes[0]}"]
        for goal, value in zip([g for g in GOALS if g.part == part], values):
            wanted = f"≤ {goal.at_most:g}{goal.unit}" if goal.at_most else "–"
            lines.append(f"| {part} | {goal.what} | {value:.2f}{goal.unit} | {wanted} |")
            if goal.at_most and round(value, 2) > goal.at_most:
                missed.append(f"- {part}, {goal.what}: {value:.2f}{goal.unit}, wanted {wanted}")
    for part, (_, notes) in found.items():
        lines += ["", f"{part[0].upper()}{part[1:]}:", "", *(f"- {note}" for note in notes)]
    return lines, missed


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(seconds=120.0, repeats=TURNS)
    parser.add_argument("--gib", type=float, default=2.0, help="of data, in catching up")


def on_alarm(*_: object) -> NoReturn:
    raise RuntimeError("a part took too long")


def measure(options: argparse.Namespace) -> Report:
    parts = [part for part in PARTS if options.only.lower() in part]
    if not parts:
        raise RuntimeError(f"no such part; there are {', '.join(PARTS)}")
    signal.signal(signal.SIGALRM, on_alarm)
    found = {}
    for part in parts:
        say(f"{part} ...")
        signal.alarm(int(PART_SECONDS_MAX + options.seconds + 300 * options.gib))
        try:
            found[part] = PARTS[part](options)
        except (RuntimeError, OSError, subprocess.SubprocessError) as error:
            found[part] = Found([], [f"failed: {error}"])  # the others may still say something
            record("failures", part=part)
        signal.alarm(0)
    return report(found)


if __name__ == "__main__":
    run_bench("Waits", "waits", __doc__, measure, add_options)
