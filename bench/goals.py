#!/usr/bin/env python3
"""What people do most, beside Redis, Valkey and etcd: is it fast enough?

    bench/run goals [--seconds 4] [--repeats 3] [--only TEXT] [--systems redis,etcd,dougong] [--tmpfs]

GOALS says what is wanted. All take turns, so each ratio is the median of what neighbouring runs say.
CPU is that of all server processes together, per command. It is left out for runs of less than 2 s,
which are charged the write-backs of earlier workloads. The last lines name what is missed.
--tmpfs measures once more with all data in memory (BENCH_FOLDER=/dev/shm), where only CPU counts.
DOUGONG names another binary than build/dougong.
"""

import argparse
import binascii
import itertools
import os
import random
import statistics
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Callable, NamedTuple, Optional, Union

from lib import FOLDER, KEYS, REST_CORES, ROOT, RUN_SECONDS_MAX, SLOTS, VALUE_BYTES, Cell, Dougong
from lib import Figures, Follower, Report, RespSystem, Server, System, bold, calibrate, joined
from lib import measured, record, run_bench, run_together, running, together, typical
from rivals import SIDE_BY_SIDE, Etcd, Kvrocks, Redis, Valkey, WaitingRedis, add_systems, chosen

KINDS = (*SIDE_BY_SIDE, WaitingRedis, Etcd)
FOLLOWER_SHARE = 0.8  # of what is required on the leader
PREPARED_REQUESTS = 100000
PIPED = 1000000
PIPED_SHORT = 50000  # when runs last less than a second
TRIES_MAX = 3
CPU_SECONDS_MIN = 2
SYNC_WRITERS = 3
IN_MEMORY = "/dev/shm"
VALUE = "x" * VALUE_BYTES
KEY_BLANK = "#" * 12
ALL_SLOTS = range(SLOTS)


# ---- what clients send ---------------------------------------------------------------------------


def request(*words: object) -> bytes:
    parts = [str(w).encode() for w in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts)


def key() -> str:
    """As redis-benchmark names them."""
    return f"key:{random.randrange(KEYS):012d}"


def value_blank(size: int) -> str:
    return "~" * size


def pairs(count: int) -> list[str]:
    return [word for _ in range(count) for word in (key(), VALUE)]


def mixed() -> tuple[bytes, int]:
    kinds = [("SET", VALUE)] * 8 + [("GET",)] * 8
    random.shuffle(kinds)
    return b"".join(request(kind[0], key(), *kind[1:]) for kind in kinds), 16


def transaction() -> tuple[bytes, int]:
    sets = request("SET", key(), VALUE) + request("SET", key(), VALUE)
    return request("MULTI") + sets + request("EXEC"), 4


def contended() -> tuple[bytes, int]:
    one, other = random.sample("abc", 2)
    return request("MSET", one, VALUE, other, VALUE), 1


def transfer() -> tuple[bytes, int]:
    script = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"
    return request("EVAL", script, 2, *random.sample(["{a}n", "{b}n", "{c}n"], 2)), 1


UNIT_OF: dict[str, Callable[[], tuple[bytes, int]]] = {
    "single": lambda: (request("SET", key(), VALUE), 1),
    "set-16": lambda: (b"".join(request("SET", key(), VALUE) for _ in range(16)), 16),
    "set-4k": lambda: (request("SET", key(), random.randbytes(2048).hex()), 1),
    "incr": lambda: (request("INCR", f"counter:{random.randrange(KEYS):012d}"), 1),
    "get": lambda: (request("GET", key()), 1),
    "get-16": lambda: (b"".join(request("GET", key()) for _ in range(16)), 16),
    "mixed": mixed,
    "mset-2": lambda: (request("MSET", *pairs(2)), 1),
    "mset-10": lambda: (request("MSET", *pairs(10)), 1),
    "transaction": transaction,
    "contended": contended,
    "transfer": transfer,
}


def save_units(name: str, units: Iterable[bytes], replies: int = 1) -> str:
    """Writes a file for bench/load.c, and returns its path."""
    with open(FOLDER / name, "wb") as file:
        file.writelines(struct.pack("=II", len(unit), replies) + unit for unit in units)
        # The kernel would otherwise write the file during some run, and delay its syncs.
        file.flush()
        os.fsync(file)
    return file.name


def within(slots: range, units: Iterable[bytes]) -> Iterable[bytes]:
    """Returns the units whose first key, which has no hash tag, lies in these slots."""
    if slots == ALL_SLOTS:
        return units
    return (u for u in units if binascii.crc_hqx(u.split(b"\r\n")[4], 0) % SLOTS in slots)


def shards_of(system: RespSystem) -> list[tuple[Server, range]]:
    return list(zip(system.servers, system.shards or [ALL_SLOTS]))


@cache
def write_units(test: str, trailer: bytes = b"", slots: range = ALL_SLOTS) -> str:
    """The prepared bytes of one kind, for bench/load.c."""
    random.seed(test)
    _, replies = UNIT_OF[test]()
    units = (UNIT_OF[test]()[0] + trailer for _ in range(PREPARED_REQUESTS // replies))
    name = f"units-{test}-{len(trailer)}-{slots.start}-{slots.stop}"
    return save_units(name, within(slots, units), replies + bool(trailer))


@cache
def write_dataset(slots: range) -> tuple[str, int]:
    """Returns the path of the file, and the number of its SETs."""
    kinds = ("key", VALUE), ("counter", 0)
    sets = (request("SET", f"{kind}:{n:012d}", value) for n in range(KEYS) for kind, value in kinds)
    own = list(within(slots, sets))
    return save_units(f"stock-{slots.start}-{slots.stop}", own), len(own)


def write_piped(count: int) -> Path:
    path = FOLDER / f"piped-{count}"
    if not path.exists():
        with open(path, "wb") as file:
            for i in range(count):
                file.write(request("SET", f"piped:{i}", VALUE))
    return path


# ---- cells ---------------------------------------------------------------------------------------


class Load(NamedTuple):
    """Like a Cell, but by bench/load.c: so many units under way on each connection."""

    name: str
    test: str  # in UNIT_OF; or "pipe": redis-cli --pipe
    clients: int
    pipeline: int
    is_spread: bool = False
    each: int = 1  # commands that a unit counts as


class Drawn(NamedTuple):
    """One command, whose keys and values are drawn as it is sent: see bench/blanks.h."""

    name: str
    words: tuple[str, ...]
    keys: int
    order: str = "uniform"
    clients: int = 50
    pipeline: int = 1  # commands in one write


AnyCell = Union[Cell, Load, Drawn]

SET_1 = Cell("SET, 1 client", "set", 1, 1, False)
SET_50 = Cell("SET, 50 clients", "set", 50, 1, False)
SET_200 = Cell("SET, 200 clients", "set", 200, 1, False)
SET_16 = Cell("SET, 50 clients, pipeline 16", "set", 50, 16, False)
INCR_16 = Cell("INCR, 50 clients, pipeline 16", "incr", 50, 16, False)
GET_50 = Cell("GET, 50 clients", "get", 50, 1, False)
GET_16 = Cell("GET, 50 clients, pipeline 16", "get", 50, 16, False)
SHARED_INCR = Load("INCR, 50 tasks on one connection", "incr", 1, 50)
SHARED_GET = Load("GET, 50 tasks on one connection", "get", 1, 50)
MIXED = Load("half GET, half SET, 50 clients, pipeline 16", "mixed", 50, 1, each=16)
PIPE = Load("SETs piped through redis-cli", "pipe", 1, 1)  # PIPED of them
SINGLE = Load("single SETs, 50 clients", "single", 50, 1)
LONE = Load("single SETs, 1 client", "single", 1, 1)
BATCH = Load("16 SETs in one write, 50 clients", "set-16", 50, 1, each=16)
MSET_2 = Load("MSET of 2 keys, 50 clients", "mset-2", 50, 1)
MSET_10 = Load("MSET of 10 keys, 50 clients", "mset-10", 50, 1)
TRANSACTION = Load("MULTI, SET, SET, EXEC, 50 clients", "transaction", 50, 1)
CONTENDED = Load("MSET of two of the same three keys, 100 clients", "contended", 100, 1)
SCATTERED = Load("MSET of two random keys, 100 clients", "mset-2", 100, 1)


class Goal(NamedTuple):
    cell: AnyCell
    beside: Union[str, AnyCell]  # a system's name, "sync", or a cell of dougong itself
    by: str  # of Figures: rate is to be high, the others are to be low
    required: Optional[float]  # None: only shown
    goal: Optional[float] = None
    follower_share: float = FOLLOWER_SHARE
    # These pairs of a cell and a system run only for a ratio, since another part shows them.
    controls: frozenset[tuple[AnyCell, str]] = frozenset()


GOALS = [
    *(Goal(cell, "redis", "rate", 1.0, 1.5) for cell in (GET_50, GET_16, SET_16)),
    *(
        Goal(cell, "redis", "rate", 0.9, 1.2)
        for cell in (SET_50, INCR_16, TRANSACTION, SHARED_GET, SHARED_INCR)
    ),
    Goal(SET_200, "redis", "rate", 0.7, 1.0),
    Goal(MIXED, "redis", "rate", 0.5, 1.0),
    Goal(PIPE, "redis", "rate", 0.5, 1.0),
    Goal(MSET_10, "redis", "rate", None),
    *(Goal(cell, WaitingRedis.name, "rate", None) for cell in (LONE, SINGLE, BATCH, TRANSACTION)),
    *(Goal(cell, "etcd", "rate", 6.0, 10.0) for cell in (SET_50, GET_50)),
    Goal(SET_50, "redis", "cpu_us", 2.0, 1.5),
    Goal(GET_50, "redis", "cpu_us", 1.3, 1.0),
    Goal(MSET_2, SINGLE, "rate", 0.9),
    Goal(TRANSACTION, SINGLE, "rate", 0.7),
    Goal(CONTENDED, SCATTERED, "rate", 0.9),
    Goal(LONE, "sync", "p50", 3.0, 2.0),
]
# These are among the workloads of `bench/run headline`.
HEADLINED = (GET_50, GET_16, SET_50, SET_16, TRANSACTION, SINGLE, LONE, BATCH)


def add_once(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--once",
        action="store_true",
        help="leave out the figures that another part of the pages has",
    )


def once(
    goals: list[Goal],
    options: argparse.Namespace,
    dropped: Callable[[Goal], bool] = lambda goal: False,
    controls: Iterable[AnyCell] = (),
    systems: Iterable[str] = (Dougong.name, Redis.name),
) -> list[Goal]:
    """With --once, drops some goals, and hides the figures of these systems in the `controls`."""
    if not options.once:
        return goals
    pairs = frozenset(itertools.product(controls, systems))
    return [goal._replace(controls=pairs) for goal in goals if not dropped(goal)]


# ---- measuring -----------------------------------------------------------------------------------


def piped(seconds: float) -> int:
    return PIPED if seconds >= 1 else PIPED_SHORT


@cache
def build_load() -> Path:
    path = FOLDER / "load"
    source = ROOT / "bench/load.c"
    words = ["cc", "-O2", "-std=c11", "-D_GNU_SOURCE", "-o", str(path), str(source), "-lm"]
    subprocess.run(words, check=True)
    return path


class Client:
    """Runs a Load against a system; a Cell is the system's own business."""

    def __init__(self, seconds: float) -> None:
        self.program = build_load()
        self.piped = piped(seconds)

    def measure(self, system: System, load: Load, requests: int) -> Figures:
        if load.test == "pipe":
            return self.pipe(str(system.servers[0].port))
        units = max(load.clients * load.pipeline, requests // load.each)
        source = write_units(load.test, system.trailer)
        if not load.is_spread:
            return self.send(system, load, units, source)
        each = units // system.count
        counts = [str(load.clients // system.count), str(load.pipeline), str(each)]
        argvs = [[str(self.program), str(s.port), *counts, source] for s in system.servers]
        return together([Figures(*map(float, text.split())) for text in run_together(argvs)], each)

    def send(self, system: System, load: Load, units: int, *source: str, at: int = 0) -> Figures:
        """The source is the last arguments of bench/load.c. It goes to the server `at`."""
        counts = [system.servers[at].port, load.clients, load.pipeline, units]
        words = [str(self.program), *map(str, counts), *source]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{load.name}, {system.name}: {done.stderr.strip()}")
        rate, p50, p99 = map(float, done.stdout.split())
        return Figures(rate * load.each, p50, p99)

    def draw(
        self, system: System, cell: Drawn, requests: int, seconds_max: float = RUN_SECONDS_MAX
    ) -> Figures:
        source = save_units("drawn", [request(*cell.words) * cell.pipeline], cell.pipeline)
        words = [self.program, "-k", cell.keys, "-o", cell.order, system.servers[0].port]
        words += [cell.clients, 1, requests // cell.pipeline, source]
        (text,) = run_together([list(map(str, words))], seconds_max)
        rate, p50, p99, p999 = map(float, text.split())
        return Figures(rate * cell.pipeline, p50, p99, p999=p999)

    def timed(self, system: System, load: Load, seconds: float) -> tuple[Figures, int]:
        """Returns the figures of a run of this length, and the number of its commands."""
        shards = [(s, ALL_SLOTS) for s in system.servers] if load.is_spread else shards_of(system)
        argvs = []
        for at, (server, slots) in enumerate(shards):
            clients = len(range(at, load.clients, len(shards)))
            words = [self.program, server.port, clients, load.pipeline, f"{seconds}s"]
            argvs.append([*map(str, words), write_units(load.test, b"", slots)])
        rates, p50s, p99s, units = zip(*(map(float, text.split()) for text in run_together(argvs)))
        longest = max(count / rate for count, rate in zip(units, rates))
        commands = int(sum(units)) * load.each
        return Figures(commands / longest, max(p50s), max(p99s)), commands

    def load_dataset(self, system: System) -> None:
        """Writes all keys, so that each GET finds one in every system, however short the runs."""
        for at, (_, slots) in enumerate(shards_of(system)):
            path, count = write_dataset(slots)
            self.send(system, Load("stock", "", 50, 32), count, path, "in-order", at=at)
        system.settle()

    def pipe(self, port: str) -> Figures:
        with open(write_piped(self.piped), "rb") as file:
            started = time.monotonic()
            words = ["redis-cli", "-p", port, "--pipe"]
            done = subprocess.run(words, stdin=file, capture_output=True, text=True, check=False)
            took = time.monotonic() - started
        if f"errors: 0, replies: {self.piped}" not in done.stdout:
            raise RuntimeError(f"redis-cli --pipe: {done.stdout[-300:]}{done.stderr[-300:]}")
        return Figures(self.piped / took, 0.0, 0.0)


class Loaded:
    """A system whose measure() takes all kinds of cells."""

    def __init__(self, system: System, client: Client) -> None:
        self.system = system
        self.client = client
        self.name = system.name
        self.settle = system.settle
        self.unmeasured_seconds = 0.0

    def can(self, cell: AnyCell) -> bool:
        if isinstance(cell, (Load, Drawn)):
            return isinstance(self.system, RespSystem)
        return self.system.can(cell)

    def cpu_seconds(self) -> float:
        return self.system.cpu_seconds() - self.unmeasured_seconds

    @contextmanager
    def unmeasured(self) -> Iterator[None]:
        """Keeps what prepares or checks a run out of that run, and out of its CPU time."""
        self.settle()
        before = self.system.cpu_seconds()
        yield
        self.settle()
        self.unmeasured_seconds += self.system.cpu_seconds() - before

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        self.system.find_leader()
        if isinstance(cell, Load):
            return self.client.measure(self.system, cell, requests)
        if isinstance(cell, Drawn):
            return self.client.draw(self.system, cell, requests)
        return self.system.measure(cell, requests)

    def count(self, cell: AnyCell, seconds: float) -> int:
        """Requests of one run."""
        is_pipe = isinstance(cell, Load) and cell.test == "pipe"
        return self.client.piped if is_pipe else calibrate(self, cell, seconds)


def sync_ms(seconds: float) -> float:
    """One write of 4 KiB and its fdatasync, while as many writers as there are nodes do the same."""
    times: list[list[float]] = [[] for _ in range(SYNC_WRITERS)]
    prepared = threading.Barrier(SYNC_WRITERS, timeout=RUN_SECONDS_MAX)

    def write(number: int) -> None:
        path = FOLDER / f"sync-{number}"
        fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
        os.pwrite(fd, bytes(16 << 20), 0)
        os.fsync(fd)
        prepared.wait()
        end = time.monotonic() + min(seconds, 2.0)
        while time.monotonic() < end:
            started = time.perf_counter()
            os.pwrite(fd, b"x" * 4096, len(times[number]) % 4096 * 4096)
            os.fdatasync(fd)
            times[number].append((time.perf_counter() - started) * 1e3)
        os.close(fd)
        path.unlink()

    threads = [threading.Thread(target=write, args=(i,)) for i in range(SYNC_WRITERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return statistics.median(t for each in times for t in each)


Runs = dict[tuple[str, str], list[Figures]]


def is_side_by_side(goal: Goal) -> bool:
    return goal.beside == Redis.name and goal.by == "rate"


def is_leader_elsewhere(goal: Goal) -> bool:
    """Another part compares the leader with Redis, which leaves the follower and Valkey."""
    return is_side_by_side(goal) and (goal.cell, Dougong.name) in goal.controls


def cells_of(goal: Goal) -> list[AnyCell]:
    return [goal.cell] + ([] if isinstance(goal.beside, str) else [goal.beside])


def wants(goal: Goal, name: str) -> list[AnyCell]:
    """The cells that a system has to run for it."""
    if name == Dougong.name:
        return [] if is_leader_elsewhere(goal) else cells_of(goal)
    if name in (Valkey.name, Follower.name) and is_side_by_side(goal):
        return [goal.cell]
    return [goal.cell] if goal.beside == name else []


def undisturbed(own: Loaded, cell: AnyCell, count: int, owed: dict[System, float]) -> Figures:
    """
    A system may begin work long after its run, as Dougong syncs its store in a lull. A run that
    this disturbs is repeated, and that system's next run is charged the CPU seconds that it owes.
    """
    for _ in range(TRIES_MAX):
        started, before = time.monotonic(), {s: s.cpu_seconds() for s in owed if s != own.system}
        figures = measured(own, cell, count)
        allowed = REST_CORES * (time.monotonic() - started)
        busy = [s for s, cpu in before.items() if s.cpu_seconds() - cpu > allowed * s.count]
        for system in busy:
            system.settle()
            owed[system] += system.cpu_seconds() - before[system]
            print(f"{system.name} has disturbed a run of {own.name}", file=sys.stderr)
        if not busy:
            break
    late, owed[own.system] = owed[own.system], 0.0
    return figures._replace(cpu_us=figures.cpu_us + late * 1e6 / count)


def take_turns(systems: list[Loaded], goals: list[Goal], options: argparse.Namespace) -> Runs:
    able: list[tuple[Loaded, AnyCell]] = []
    cells = list(dict.fromkeys(c for g in goals for s in systems for c in wants(g, s.name)))
    for cell in cells:
        for system in systems:
            if system.can(cell) and any(cell in wants(g, system.name) for g in goals):
                able.append((system, cell))
    counts = [system.count(cell, options.seconds) for system, cell in able]
    runs: Runs = {}
    owed = {loaded.system: 0.0 for loaded in systems}
    for repeat in range(options.repeats):
        # Every other round goes backwards, so that no system always comes first.
        for (system, cell), count in list(zip(able, counts))[:: -1 if repeat % 2 else 1]:
            figures = undisturbed(system, cell, count, owed)
            system.system.check_alive()
            runs.setdefault((cell.name, system.name), []).append(figures)
            print(
                f"{cell.name} | {system.name} {repeat + 1}/{options.repeats}: {figures.rate:.0f}/s, "
                f"p50 {figures.p50:.2f} ms, CPU {figures.cpu_us:.1f} µs",
                file=sys.stderr,
            )
        if any(g.beside == "sync" for g in goals):
            times = runs.setdefault(("", "sync"), [])
            times.append(Figures(0.0, sync_ms(options.seconds), 0.0))
    return runs


def run_all(systems: list[Loaded], goals: list[Goal], options: argparse.Namespace) -> Runs:
    """Only workloads that are compared take turns, so that few write-backs are of another's rows."""
    sets: list[set[AnyCell]] = []
    for goal in goals:
        own = set(cells_of(goal))
        sets = [s for s in sets if not s & own] + [own.union(*(s for s in sets if s & own))]
    runs: Runs = {}
    for cells in sets:
        runs |= take_turns(systems, [goal for goal in goals if goal.cell in cells], options)
    return runs


# ---- what it says --------------------------------------------------------------------------------


TITLES = {
    Dougong.name: "Dougong",
    Follower.name: "on a follower",
    Redis.name: "Redis",
    Valkey.name: "Valkey",
    WaitingRedis.name: "Redis with WAIT",
    Etcd.name: "etcd",
    Kvrocks.name: "Kvrocks",
    "kvrocks-sync": "a Kvrocks that syncs",
    "zookeeper": "ZooKeeper",
    "sync": "4 KiB and fdatasync",
}


def beside_of(goal: Goal, runs: Runs) -> list[Figures]:
    if goal.beside == "sync":
        return runs.get(("", "sync"), [])
    if isinstance(goal.beside, str):
        return runs.get((goal.cell.name, goal.beside), [])
    return runs.get((goal.beside.name, Dougong.name), [])


def ratios_of(goal: Goal, runs: Runs, name: str = Dougong.name) -> list[float]:
    """One for each round; but for CPU time, which is uneven, only that of the means."""
    ours, theirs = runs.get((goal.cell.name, name), []), beside_of(goal, runs)
    if goal.by == "cpu_us" and ours and theirs:
        ours, theirs = [typical(ours)], [typical(theirs)]
    return [getattr(a, goal.by) / getattr(b, goal.by) for a, b in zip(ours, theirs)]


def spread(rounds: list[float]) -> list[float]:
    """Returns the lowest of the middle rounds, the median, and the highest of the middle rounds."""
    outer, ordered = (len(rounds) + 1) // 6, sorted(rounds)
    return [round(x, 4) for x in (ordered[outer], statistics.median(rounds), ordered[-1 - outer])]


def is_met(goal: Goal, ratio: float, wanted: float) -> bool:
    return ratio >= wanted if goal.by == "rate" else ratio <= wanted


def unit_text(goal: Goal, runs: list[Figures], cell: AnyCell, name: str) -> str:
    if not runs or (cell, name) in goal.controls:
        return "–"
    value = getattr(typical(runs), goal.by)
    return {"rate": f"{value:,.0f} /s", "cpu_us": f"{value:.1f} µs"}.get(goal.by, f"{value:.2f} ms")


def name_of(goal: Goal) -> str:
    return goal.cell.name + {"rate": "", "cpu_us": ", CPU"}.get(goal.by, f", {goal.by}")


def beside_name(goal: Goal) -> str:
    return (
        TITLES.get(goal.beside, goal.beside) if isinstance(goal.beside, str) else goal.beside.name
    )


def wanted_text(goal: Goal, wanted: Optional[float]) -> str:
    return f"{'≥' if goal.by == 'rate' else '≤'} {wanted:g}" if wanted else "–"


def judge(goal: Goal, runs: Runs, name: str, missed: list[str]) -> str:
    """Returns the text of this system's ratio, and adds to `missed` if it falls short."""
    ratios = ratios_of(goal, runs, name)
    if not ratios or (name == Dougong.name and is_leader_elsewhere(goal)):
        return "–"
    if is_side_by_side(goal):
        record("ratios", cell=goal.cell.name, system=name, spread=spread(ratios))
    ratio, what, required = round(statistics.median(ratios), 2), name_of(goal), goal.required
    if required and name == Follower.name:
        what, required = f"{what}, on a follower", round(goal.follower_share * required, 2)
    if not required or name == Valkey.name or is_met(goal, ratio, required):
        return f"{ratio:.2f}"
    missed.append(
        f"- {what}, beside {beside_name(goal)}: {ratio:.2f}, required {wanted_text(goal, required)}"
    )
    return bold(f"{ratio:.2f}", missed[-1])


def row(goal: Goal, *texts: str) -> str:
    wanted = (wanted_text(goal, value) for value in (goal.required, goal.goal))
    return f"| {' | '.join([name_of(goal), *texts, *wanted])} |"


def side_by_side(goals: list[Goal], runs: Runs) -> Report:
    lines = [
        "",
        "| Workload | Redis | Dougong | Valkey : Redis | Leader : Redis | Follower : Redis "
        "| Required | Goal |",
        "|---|" + "---:|" * 7,
    ]
    missed: list[str] = []
    for goal in goals:
        rates = [
            unit_text(goal, runs.get((goal.cell.name, name), []), goal.cell, name)
            for name in (Redis.name, Dougong.name)
        ]
        ratios = [judge(goal, runs, kind.name, missed) for kind in (Valkey, Dougong, Follower)]
        lines.append(row(goal, *rates, *ratios))
    return lines if goals else [], missed


def pairwise(goals: list[Goal], runs: Runs) -> Report:
    lines = [
        "",
        "| Workload | Beside | Dougong | The other | Ratio | Required | Goal |",
        "|---|---|" + "---:|" * 5,
    ]
    missed: list[str] = []
    for goal in goals:
        ours = unit_text(
            goal, runs.get((goal.cell.name, Dougong.name), []), goal.cell, Dougong.name
        )
        name = goal.beside if isinstance(goal.beside, str) else Dougong.name
        theirs = unit_text(goal, beside_of(goal, runs), cells_of(goal)[-1], name)
        lines.append(
            row(goal, beside_name(goal), ours, theirs, judge(goal, runs, Dougong.name, missed))
        )
    return lines if goals else [], missed


def cpu_lines(goals: list[Goal], runs: Runs) -> list[str]:
    cells = dict.fromkeys(goal.cell.name for goal in goals)
    names = [name for name in TITLES if any((cell, name) in runs for cell in cells)]
    lines = ["", "| CPU of all servers, µs | " + " | ".join(TITLES[name] for name in names) + " |"]
    lines.append("|---|" + "---:|" * len(names))
    for cell in cells:
        found = [runs.get((cell, name)) for name in names]
        texts = [f"{typical(own).cpu_us:.1f}" if own else "–" for own in found]
        lines.append(f"| {cell} | " + " | ".join(texts) + " |")
    return lines if goals else []


def report(goals: list[Goal], runs: Runs, has_cpu: bool = True) -> Report:
    goals = [goal for goal in goals if has_cpu or goal.by != "cpu_us"]
    has_more = any(name in (Valkey.name, Follower.name) for _, name in runs)
    wide = [goal for goal in goals if has_more and is_side_by_side(goal)]
    rest = [goal for goal in goals if goal not in wide]
    whole = [goal for goal in goals if is_side_by_side(goal) and not is_leader_elsewhere(goal)]
    costs = cpu_lines(whole if has_cpu else [], runs)
    return joined([side_by_side(wide, runs), pairwise(rest, runs), (costs, [])])


def compare(
    systems: list[Loaded], goals: list[Goal], options: argparse.Namespace, has_cpu: bool = True
) -> Report:
    goals = [goal for goal in goals if options.only.lower() in goal.cell.name.lower()]
    return report(goals, run_all(systems, goals, options), has_cpu)


# ---- main ----------------------------------------------------------------------------------------


def add_options(parser: argparse.ArgumentParser) -> None:
    add_systems(parser, KINDS)
    add_once(parser)
    parser.add_argument("--tmpfs", action="store_true", help="then once more, all data in memory")


def is_elsewhere(goal: Goal) -> bool:
    """`headline` has etcd and the CPU time, and `cached` the follower's GETs."""
    return goal.beside == Etcd.name or goal.by == "cpu_us" or goal.cell in (GET_50, GET_16)


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    goals = [g for g in GOALS if g.beside != "sync" or not FOLDER.is_relative_to(IN_MEMORY)]
    goals = once(goals, options, is_elsewhere, HEADLINED)
    with running(chosen(KINDS, options)) as systems:
        for system in systems:
            if isinstance(system, RespSystem):
                client.load_dataset(system)
        loaded = [Loaded(system, client) for system in systems]
        return compare(loaded, goals, options, has_cpu=options.seconds >= CPU_SECONDS_MIN)


def main() -> None:
    name = "goals-in-memory" if FOLDER.is_relative_to(IN_MEMORY) else "goals"
    if run_bench("Goals", name, __doc__, measure, add_options).tmpfs:
        words = [word for word in sys.argv if word != "--tmpfs"]
        env = {**os.environ, "BENCH_FOLDER": IN_MEMORY}
        sys.exit(subprocess.run([sys.executable, *words], env=env, check=False).returncode)


if __name__ == "__main__":
    main()
