#!/usr/bin/env python3
"""Named locks on three nodes, beside SETs and beside ZooKeeper's lock recipe on three servers.

    bench/run locks [--seconds 4] [--repeats 3] [--only TEXT]

--only takes a part of a row's name or of what it is beside, such as "idle", "SET" or "zookeeper".
Idle locks are watched for 5 x seconds x repeats, and ZooKeeper warms up for 6 to 15 runs of each
load. The last lines name what is missed. A whole run takes 5 minutes and is saved in
build/bench-results.
"""

import argparse
import itertools
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from blocking import PAUSE_SECONDS, SETTLE_SECONDS, connect, log_entries
from goals import Goal, beside_name, cpu_lines, report, request, run_all
from idle import percents
from lib import FOLDER, ROOT, Dougong, Figures, Report, Server, System, free_port, joined, measured
from lib import output_of, record, run_bench, run_together, running

# ---- ZooKeeper -----------------------------------------------------------------------------------

JARS = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar"
# The times are those of Debian's zoo.cfg. The administration server would listen on all addresses.
SETTINGS = """tickTime=2000
initLimit=10
syncLimit=5
forceSync=yes
maxClientCnxns=0
admin.enableServer=false
clientPortAddress=127.0.0.1
"""


class ZooKeeper(System):
    name = "zookeeper"
    heap: tuple[str, ...] = ("-Xms1g", "-Xmx1g")

    def start(self) -> None:
        version = output_of("dpkg-query", "-W", "-f", "${Version}", "zookeeper")
        record("versions", name="ZooKeeper", version=version.partition("-")[0])
        members = "".join(
            f"server.{i + 1}=127.0.0.1:{free_port()}:{free_port()}\n" for i in range(self.count)
        )
        for i in range(self.count):
            port, folder = free_port(), self.folder / str(i)
            folder.mkdir()
            (folder / "myid").write_text(f"{i + 1}\n")
            own = f"clientPort={port}\ndataDir={folder}\n"
            (folder / "zoo.cfg").write_text(SETTINGS + members + own)
            argv = ["java", *self.heap, "-Djava.net.preferIPv4Stack=true", "-cp", JARS]
            argv += ["-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
            argv += ["org.apache.zookeeper.server.quorum.QuorumPeerMain", str(folder / "zoo.cfg")]
            self.servers.append(Server(f"{self.name}-{i}", port, argv))

    def is_ready(self) -> bool:
        return all(self.mode(server) for server in self.servers)

    def find_leader(self) -> None:
        self.servers.sort(key=lambda server: self.mode(server) != b"leader")

    @staticmethod
    def mode(server: Server) -> bytes:
        """Is empty while the server does not serve."""
        try:
            with connect(server) as conn, conn.makefile("rb") as stream:
                conn.sendall(b"srvr")
                return stream.read().partition(b"Mode: ")[2].partition(b"\n")[0]
        except OSError:
            return b""


# ---- speed ---------------------------------------------------------------------------------------

WAITERS = 100
WARM_UP_SECONDS = 2
WARM_UP_RUNS_MIN = 6
WARM_UP_RUNS_MAX = 15
# The JVM optimizes a method fully after some 15,000 calls. Before that, only noise looks settled.
WARM_UP_ROUNDS_MIN = 20000
ROUNDS_PER_CLIENT_MIN = 5
ROUNDS_MIN = 200


class Rounds(NamedTuple):
    """The fields are the arguments of bench/lock_client.c."""

    name: str
    clients: int
    lock: str
    kind: str
    pause_seconds: float = 0.0
    is_on_follower: bool = False


TWO_SETS = Rounds("two SETs, 50 clients", 50, "own", "two-sets")
LEASES = Rounds("acquire + release, 50 clients, own leases", 50, "own", "lease")
SESSIONS = Rounds("acquire + release, 50 clients, sessions", 50, "own", "session")
CONTENDED = Rounds(f"one lock, {WAITERS} waiters, no pause", WAITERS + 1, "shared", "session")
SET = Rounds("SET, 1 client", 1, "own", "set", PAUSE_SECONDS)
HAND_OVER = CONTENDED._replace(name=f"hand-over, {WAITERS} waiters", pause_seconds=PAUSE_SECONDS)
FAR_SET, FAR_HAND_OVER = (
    cell._replace(name=f"{cell.name}, on a follower's node", is_on_follower=True)
    for cell in (SET, HAND_OVER)
)
GOALS = [
    Goal(LEASES, TWO_SETS, "rate", 0.8),
    Goal(SESSIONS, TWO_SETS, "rate", 0.8),
    Goal(HAND_OVER, SET, "p50", 2.0),
    Goal(FAR_HAND_OVER, FAR_SET, "p50", None),
    Goal(SESSIONS, ZooKeeper.name, "rate", 2.0, 5.0),
    Goal(CONTENDED, ZooKeeper.name, "rate", 2.0, 5.0),
    Goal(CONTENDED, ZooKeeper.name, "p50", None),
]


def build(name: str, *libraries: str) -> Path:
    words = ["cc", "-O2", "-std=c11", "-D_GNU_SOURCE", f"{ROOT}/bench/{name}.c", *libraries]
    subprocess.run([*words, "-o", FOLDER / name], check=True)
    return FOLDER / name


class Locking:
    """A system with its client program, as goals.run_all takes it."""

    def __init__(self, system: System, program: Path) -> None:
        self.system = system
        self.program = program
        self.name = system.name
        self.settle = system.settle
        self.warmed = 0  # rounds of all loads, which run much the same code
        self.notes: list[str] = []

    def can(self, _cell: Rounds) -> bool:
        return True

    def cpu_seconds(self) -> float:
        return self.system.cpu_seconds()

    def measure(self, cell: Rounds, rounds: int) -> Figures:
        self.system.find_leader()
        port = self.system.servers[1 if cell.is_on_follower else 0].port
        words = [self.program, port, cell.clients, rounds, cell.lock, int(cell.pause_seconds * 1e6)]
        words += [cell.kind] if isinstance(self.system, Dougong) else []
        (text,) = run_together([list(map(str, words))])
        return Figures(*map(float, text.splitlines()[-1].split()))

    def count(self, cell: Rounds, seconds: float) -> int:
        """Returns the rounds of one run."""
        rounds = rounds_in(cell, self.measure(cell, rounds_in(cell, 0)).rate * seconds / 8)
        rounds = rounds_in(cell, self.measure(cell, rounds).rate * seconds)
        if self.name != ZooKeeper.name:
            return rounds
        return rounds_in(cell, self.warm_up(cell, rounds) * seconds)

    def warm_up(self, cell: Rounds, rounds: int) -> float:
        """Returns the rate once the JVM has compiled its code, which shows in its CPU time."""
        costs: list[float] = []
        while len(costs) < WARM_UP_RUNS_MAX and not has_settled(costs, self.warmed):
            figures = measured(self, cell, rounds)
            costs.append(figures.cpu_us)
            self.warmed += rounds
            rounds = rounds_in(cell, figures.rate * WARM_UP_SECONDS)
            said = f"{figures.rate:.0f}/s, CPU {figures.cpu_us:.1f} µs"
            print(f"{cell.name} | {self.name} warms up: {said}", file=sys.stderr)
        verdict = "had settled" if has_settled(costs, self.warmed) else "**had not settled**"
        self.notes.append(
            f"- {cell.name}: after {self.warmed:,} rounds, ZooKeeper's CPU time {verdict}"
        )
        return figures.rate


def rounds_in(cell: Rounds, wanted: float) -> int:
    return max(ROUNDS_MIN, ROUNDS_PER_CLIENT_MIN * cell.clients, int(wanted))


def has_settled(costs: list[float], rounds: int) -> bool:
    """Is true if none of the last three runs was 5 % cheaper than the best before them."""
    is_enough = len(costs) >= WARM_UP_RUNS_MIN and rounds >= WARM_UP_ROUNDS_MIN
    return is_enough and min(costs[-3:]) > 0.95 * min(costs[:-3])


def speed(options: argparse.Namespace) -> Report:
    goals = [g for g in GOALS if options.only.lower() in f"{g.cell.name} {beside_name(g)}".lower()]
    if not goals:
        return [], []
    with ExitStack() as stack:
        systems = []
        if any(goal.beside == ZooKeeper.name for goal in goals):
            recipe = build("lock_recipe", "-pthread", "-lzookeeper_mt")
            systems.append(Locking(*stack.enter_context(running([ZooKeeper])), recipe))
        systems.append(Locking(*stack.enter_context(running([Dougong])), build("lock_client")))
        runs = run_all(systems, goals, options)
    lines, missed = report(goals, runs)
    notes = [note for system in systems for note in system.notes]
    return [*lines, *cpu_lines(goals, runs), "", *notes], missed


# ---- idle locks ----------------------------------------------------------------------------------

HOLDERS = 100
LOCKS_EACH = 100
TTL_MS = 30000
PERCENT_MAX = 5.0
IDLE = f"{HOLDERS * LOCKS_EACH:,} idle locks"


class Shape(NamedTuple):
    name: str
    has_sessions: bool
    at_once: int  # renewals that a holder sends in one write


SHAPES = [
    Shape(f"{IDLE}, {HOLDERS} sessions of {LOCKS_EACH}", True, 1),
    Shape(f"{IDLE}, own leases, LOCK.EXTEND in pipelines of {LOCKS_EACH}", False, LOCKS_EACH),
    Shape(f"{IDLE}, own leases, LOCK.EXTEND one by one", False, 1),
]


class Holder:
    """A connection that takes its locks, and then renews them in turn."""

    def __init__(self, conn: socket.socket, number: int, shape: Shape) -> None:
        self.conn, self.stream, self.unread = conn, conn.makefile("rb"), 0
        owner, more = f"client-{number}", ["TTL", TTL_MS]
        if shape.has_sessions:
            conn.sendall(request("SESSION.OPEN", *more))
            owner, more = self.string(), []
        names = [f"lock-{number}-{n}" for n in range(LOCKS_EACH)]
        conn.sendall(b"".join(request("LOCK.ACQUIRE", name, owner, *more) for name in names))
        self.claims = [(name, owner, self.token()) for name in names]
        renewals = [request("LOCK.EXTEND", *claim, *more) for claim in self.claims]
        if shape.has_sessions:
            renewals = [request("SESSION.KEEPALIVE", owner)]
        self.renewals = itertools.cycle(renewals)
        self.renewal_count = len(renewals)

    def number(self, kind: bytes) -> int:
        """Reads a line of that kind. Its number is above 0 unless a lock is refused or lost."""
        line = self.stream.readline()
        if not line.startswith(kind) or int(line[1:]) <= 0:
            raise RuntimeError(f"the holder of idle locks got {line!r}")
        return int(line[1:])

    def string(self) -> str:
        return self.stream.read(self.number(b"$") + 2)[:-2].decode()

    def token(self) -> str:
        self.number(b"*")
        token = self.string()
        self.number(b":")
        self.stream.readline()
        return token

    def send(self, requests: list[bytes]) -> None:
        """Replies are read before the next write, so that a slow one delays no other holder."""
        for _ in range(self.unread):
            self.number(b":")
        self.conn.sendall(b"".join(requests))
        self.unread = len(requests)

    def release(self) -> None:
        """Fails unless all its locks were still held."""
        self.send([request("LOCK.RELEASE", *claim) for claim in self.claims])
        self.send([])
        self.stream.close()


def renew(holders: list[Holder], at_once: int, stop: threading.Event) -> float:
    """Renews each lease at a third of its TTL, evenly spread. Returns the renewals per second."""
    gap = TTL_MS / 3000 * at_once / sum(holder.renewal_count for holder in holders)
    started, writes = time.monotonic(), 0
    while not stop.wait(started + writes * gap - time.monotonic()):
        holder = holders[writes % len(holders)]
        holder.send(list(itertools.islice(holder.renewals, at_once)))
        writes += 1
    return writes * at_once / (time.monotonic() - started)


def watch(system: Dougong, shape: Shape, seconds: float) -> tuple[float, int, list[float]]:
    """Returns the renewals per second, the new log entries, and each node's percent of a core."""
    with ExitStack() as stack:
        servers = itertools.cycle(system.servers)
        conns = [stack.enter_context(connect(next(servers))) for _ in range(HOLDERS)]
        holders = [Holder(conn, number, shape) for number, conn in enumerate(conns)]
        stop = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            renewing = pool.submit(renew, holders, shape.at_once, stop)
            try:
                time.sleep(SETTLE_SECONDS)
                before = log_entries(system)
                used = percents(system, seconds)
                entries = log_entries(system) - before
            finally:
                stop.set()
        rate = renewing.result()
        for holder in holders:
            holder.release()
    return rate, entries, used


def idle(options: argparse.Namespace) -> Report:
    """The shapes have a cluster each and run at the same time, as they leave the machine idle."""
    shapes = [shape for shape in SHAPES if options.only.lower() in shape.name.lower()]
    if not shapes:
        return [], []
    seconds = 5 * options.seconds * options.repeats
    with ExitStack() as stack, ThreadPoolExecutor(len(shapes)) as pool:
        # A system's name is also that of its folder.
        kinds = [type("Idle", (Dougong,), {"name": f"idle{n}"}) for n in range(len(shapes))]
        systems = stack.enter_context(running(kinds))
        results = list(pool.map(watch, systems, shapes, itertools.repeat(seconds)))
    lines = [
        "",
        f"| in {seconds:g} s, TTL {TTL_MS / 1000:g} s | renewals /s | log entries "
        "| % of a core: leader | followers |",
        "|---|---:|---:|---:|---:|",
    ]
    missed = []
    for shape, (rate, entries, used) in zip(shapes, results):
        followers = ", ".join(f"{percent:.2f}" for percent in used[1:])
        lines.append(f"| {shape.name} | {rate:,.0f} | {entries} | {used[0]:.2f} | {followers} |")
        if entries > 0 or max(used) > PERCENT_MAX:
            missed.append(f"- {shape.name}: {entries} log entries, {max(used):.2f} % of a core")
    return [*lines, f"| required | | 0 | ≤ {PERCENT_MAX:g} | ≤ {PERCENT_MAX:g} |"], missed


def measure(options: argparse.Namespace) -> Report:
    return joined([speed(options), idle(options)])


if __name__ == "__main__":
    run_bench("Named locks", "locks", __doc__, measure)
