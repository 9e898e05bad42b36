#!/usr/bin/env python3
"""Nodes behind links with a delay: copies beside plain TCP, and commands beside etcd.

    bench/run distance [--only copies | etcd | pairs] [--mib 96] [--mbit 200] [--ms 70] [--groups 1,16]

The links are those of tests/process/relay.py. The pairs take only --ms and --groups, and
--mbit 0 lifts the limit. A copy's rate is taken between 20 % and 90 % of its bytes, because a real
one is long, and the relay spares plain TCP its slow start. What is sent twice counts once.
"""

import argparse
import contextlib
import itertools
import socket
import statistics
import subprocess
import sys
import threading
import time
from typing import Callable, Iterator, NamedTuple

from goals import Client, Load, request
from lib import BINARY, FOLDER, NODES, ROOT, RUN_SECONDS_MAX, VALUE_BYTES, Cell, Dougong, Report
from lib import Server, System, die_with_parent, joined, run_bench, running
from nodes import add_node, count_info, fill, wait_healthy
from rivals import Etcd

sys.path.append(str(ROOT / "tests/process"))
from relay import CLIENT, NAMED, Relay  # noqa: E402

MIB = 1 << 20
FILE = FOLDER / "backup"
PLACES = range(1, NODES + 2)
SNAPSHOT_RATE = 64 * MIB
SHARE_MIN = 0.7
COUNTED_FROM, COUNTED_TO = 0.2, 0.9
SAMPLE_SECONDS = 0.02
COPY_SECONDS_MAX = 120
# A follower that lacks much more gets a snapshot.
LAG_BYTES = 32 * MIB
# Until then a leader still has the entries, and would send a new node those.
WRITE_BACK_SECONDS = 5
ROUND_TRIPS_MS = (2, 70)
# The shorter a link is, the more lone requests it takes to tell its round trips from noise.
LONE_REQUESTS = {0: 101, 2: 101, 70: 9}
CLIENTS = 500
PAIRS = 1000
PAIR_RUNS = 9
TIMES_SETS_MAX = 2.0
TIMES_ETCD_MIN = 2.0
VALUE = "x" * VALUE_BYTES
SWAP = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[1]) end"
# Each has its commands, in which # is a new number every time, and the call of etcd that does it.
OPERATIONS = {
    "read": ([["GET", "a"]], "get"),
    "write": ([["SET", "a", VALUE]], "set"),
    "two keys": ([["MULTI"], ["SET", "a", VALUE], ["SET", "b", VALUE], ["EXEC"]], "txn"),
    "compare and set": ([["EVAL", SWAP, "1", "a", VALUE]], "swap"),
    "take a lock": ([["LOCK.ACQUIRE", "lock:#", "owner"]], "swap"),
}
_numbers = itertools.count()


class Far(System):
    """Its servers reach each other through a relay of its own."""

    caller = NAMED

    def __init__(self, count: int) -> None:
        super().__init__(count)
        self.relay = Relay()

    def announced(self, number: int, port: int) -> int:
        return self.relay.route(self.caller, number, port)

    def links(self, round_trip_ms: float, mbit: float = 0) -> None:
        for a, b in itertools.combinations(PLACES, 2):
            self.relay.link(a, b, round_trip_ms, mbit)

    def stop(self) -> None:
        super().stop()
        self.relay.close()


class FarDougong(Far, Dougong):
    def lone_ms(self, operation: str, count: int) -> float:
        times = []
        with socket.create_connection(("127.0.0.1", self.servers[0].port), RUN_SECONDS_MAX) as conn:
            for number in itertools.islice(_numbers, count):
                commands = [*OPERATIONS[operation][0], ["PING"]]
                sent = [request(*(w.replace("#", str(number)) for w in c)) for c in commands]
                began, said = time.monotonic(), b"\n"
                conn.sendall(b"".join(sent))
                while not said.endswith(b"+PONG\r\n"):
                    said += (more := conn.recv(4096))
                    if not more or b"\n-" in said:
                        raise RuntimeError(f"{operation}: {said!r}")
                times.append(time.monotonic() - began)
        return statistics.median(times) * 1000

    def rate(self, test: str, seconds: float) -> float:
        load = Load(test, {"set": "single"}.get(test, test), CLIENTS, 1)
        return Client(seconds).timed(self, load, seconds)[0].rate


class FarEtcd(Far, Etcd):
    # The relay cannot tell its members apart. That changes nothing while all links are alike.
    caller = PLACES[-1]
    calls = Etcd.calls | {"txn": "Txn", "swap": "Txn.swap"}

    def find_leader(self) -> None:
        self.wait_ready()

    def lone_ms(self, operation: str, count: int) -> float:
        return self.measure(Cell("", OPERATIONS[operation][1], 1, 1, False), count).p50

    def rate(self, test: str, seconds: float) -> float:
        """Its clients share connections, as gRPC intends, with which etcd is fastest."""
        cell = Cell("", test, 10, CLIENTS // 10, False)
        return self.measure(cell, int(self.measure(cell, 4 * CLIENTS).rate * seconds)).rate


# ---- copies --------------------------------------------------------------------------------------


class Copy(NamedTuple):
    rate: float  # bytes of values a second
    seconds: float  # from the command to its end


def watch(carried: Callable[[], int], size: int, work: Callable[[], object]) -> Copy:
    """A node that gets only some groups is sent less than `size`."""
    before, began, is_done = carried(), time.monotonic(), threading.Event()
    samples = [(began, 0)]

    def sample() -> None:
        while not is_done.wait(SAMPLE_SECONDS):
            samples.append((time.monotonic(), carried() - before))

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        work()
    finally:
        is_done.set()
        sampler.join()
    samples.append((time.monotonic(), total := carried() - before))
    first = max(each for each in samples if each[1] <= COUNTED_FROM * total)
    last = min(each for each in samples if each[1] >= COUNTED_TO * total)
    rate = (last[1] - first[1]) / (last[0] - first[0]) * min(1, size / total)
    return Copy(rate, samples[-1][0] - began)


@contextlib.contextmanager
def cluster(groups: int) -> Iterator[FarDougong]:
    """Its servers stay in the order of their numbers."""
    system = FarDougong(NODES)
    system.more = ("--groups", str(groups))
    try:
        system.start()
        system.more = ()  # A node that joins refuses the option.
        system.wait_ready()
        wait_healthy(system, NODES, RUN_SECONDS_MAX)
        yield system
    finally:
        system.stop()


def run_verb(system: FarDougong, verb: str, far: str, options: argparse.Namespace) -> Copy:
    """The tool connects to the last node. Either it is far, or the nodes are from each other."""
    relay, number, link = system.relay, len(system.servers), (options.ms, options.mbit)
    system.links(*(link if far == "nodes" else (0, 0)))
    relay.link(CLIENT, number, *(link if far == "tool" else (0, 0)))
    port = relay.route(CLIENT, number, system.servers[-1].port)
    words = [BINARY, verb, str(FILE), "--connect", f"127.0.0.1:{port}"]

    def work() -> None:
        done = subprocess.run(
            words, capture_output=True, timeout=COPY_SECONDS_MAX, preexec_fn=die_with_parent
        )
        if done.returncode != 0:
            raise RuntimeError(f"{verb}: {done.stderr.decode()}")

    if verb == "restore":
        return watch(lambda: received(system, 1), options.mib * MIB, work)
    return watch(lambda: relay.carried(number, CLIENT), options.mib * MIB, work)


def received(system: FarDougong, number: int) -> int:
    return sum(system.relay.carried(other, number) for other in PLACES)


def wait_for(system: System, holds: Callable[[], bool], what: str) -> None:
    end = time.monotonic() + COPY_SECONDS_MAX
    while not holds():
        system.check_alive()
        if time.monotonic() > end:
            raise RuntimeError(f"{what} does not end")
        time.sleep(0.1)


def join(system: FarDougong, options: argparse.Namespace) -> Copy:
    size = options.mib * MIB

    def work() -> None:
        add_node(system)
        wait_for(system, lambda: received(system, PLACES[-1]) > size / 2, "a join")
        wait_for(
            system,
            lambda: system.servers[0].ask(request("DOUGONG", "MOVES")) == b"*0\r\n",
            "a move",
        )
        wait_healthy(system, NODES + 1, COPY_SECONDS_MAX)

    time.sleep(WRITE_BACK_SECONDS)
    system.links(options.ms, options.mbit)
    return watch(lambda: received(system, PLACES[-1]), size, work)


def catch_up(system: FarDougong, options: argparse.Namespace) -> Copy:
    """The last node misses some writes while it restarts."""
    away, size = system.servers.pop(), min(LAG_BYTES, options.mib * MIB)
    away.stop()
    fill(system, size)
    (wanted,) = system.values("GROUPS", ["applied"])

    def has_all() -> bool:
        (applied,) = system.values("GROUPS", ["applied"], system.servers[-1])
        return len(applied) == len(wanted) and all(
            int(a) >= int(b) for a, b in zip(applied, wanted)
        )

    for other in PLACES:
        system.relay.link(NODES, other, options.ms, options.mbit)
    system.servers.append(Server(away.name, away.port, away.process.args))
    return watch(
        lambda: received(system, NODES), size, lambda: wait_for(system, has_all, "catching up")
    )


def way_of(system: Dougong) -> str:
    return "snapshots" if count_info(system, "snapshots_sent") else "the log"


def copies_of(groups: int, options: argparse.Namespace) -> Iterator[tuple[str, Copy]]:
    with cluster(groups) as system:
        fill(system, options.mib * MIB)
        copy = join(system, options)
        yield f"a node joins, by {way_of(system)}", copy
        for far in "nodes", "tool":
            FILE.unlink(missing_ok=True)
            yield f"backup, far {far}", run_verb(system, "backup", far, options)
    for far in "nodes", "tool":
        with cluster(groups) as system:
            system.servers[0].ask(request("FLUSHALL"))
            yield f"restore, far {far}", run_verb(system, "restore", far, options)
    with cluster(groups) as system:
        copy = catch_up(system, options)
        yield f"a follower catches up, by {way_of(system)}", copy


def copies(options: argparse.Namespace) -> Report:
    with Relay() as relay:
        relay.link(1, 2, options.ms, options.mbit)
        size = options.mib * MIB
        plain = watch(lambda: relay.carried(1, 2), size, lambda: relay.plain_seconds(1, 2, size))
    limit = f"{options.mbit:g} Mbit/s" if options.mbit else "no limit"
    lines = [
        "",
        f"| {options.mib} MiB at {options.ms:g} ms and {limit} | groups | MiB/s "
        f"| of plain TCP (≥ {SHARE_MIN}) | seconds in all |",
        "|---|---:|---:|---:|---:|",
        f"| plain TCP | – | {plain.rate / MIB:.1f} | 1.00 | {plain.seconds:.1f} |",
    ]
    missed = []
    for groups in map(int, options.groups.split(",")):
        for name, (rate, seconds) in copies_of(groups, options):
            share = f"{rate / plain.rate:.2f}"
            lines.append(f"| {name} | {groups} | {rate / MIB:.1f} | {share} | {seconds:.1f} |")
            print(lines[-1], file=sys.stderr)
            if rate < SHARE_MIN * min(plain.rate, SNAPSHOT_RATE):
                missed.append(f"- with `--groups {groups}`, {name}: {share} of plain TCP")
    return lines, missed


# ---- beside etcd ---------------------------------------------------------------------------------


def each_node(systems: list[Far], round_trip_ms: int) -> Iterator[str]:
    """Puts the server that clients use first."""
    for node in "leader", "follower":
        for system in systems:
            system.links(round_trip_ms)
            system.find_leader()
            if node == "follower":
                system.servers.reverse()
        yield node


def etcd(options: argparse.Namespace) -> Report:
    """Round trips are what the delay adds to the time of a lone request, so syncs do not count."""
    rule = "|---|---:|---|---:|---:|"
    lone = ["", "| round trips (ms) | link, ms | node | dougong | etcd |", rule]
    many = f"| {CLIENTS} clients | link, ms | node | dougong /s | etcd /s "
    rates, missed = ["", f"{many}| ratio (≥ {TIMES_ETCD_MIN:g}) |", rule + "---:|"], []
    with running([FarDougong, FarEtcd]) as systems:
        Client(options.seconds).load_dataset(systems[0])
        systems[0].lone_ms("write", 1)
        near = {
            (node, name): [system.lone_ms(name, LONE_REQUESTS[0]) for system in systems]
            for node in each_node(systems, 0)
            for name in OPERATIONS
        }
        for ms in ROUND_TRIPS_MS:
            for node in each_node(systems, ms):
                where = f"at {ms} ms on a {node}"
                for name in OPERATIONS:
                    times = [system.lone_ms(name, LONE_REQUESTS[ms]) for system in systems]
                    trips = [(far - base) / ms for far, base in zip(times, near[node, name])]
                    cells = " | ".join(f"{n:.1f} ({t:.1f})" for n, t in zip(trips, times))
                    lone.append(f"| {name} | {ms} | {node} | {cells} |")
                    if trips[0] > trips[1] + 0.5:
                        missed.append(f"- {name} {where}: more round trips than etcd")
                for test in "set", "get":
                    ours, theirs = (system.rate(test, options.seconds) for system in systems)
                    cells = f"{ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f}"
                    rates.append(f"| {test.upper()} | {ms} | {node} | {cells} |")
                    if ours < TIMES_ETCD_MIN * theirs:
                        missed.append(f"- {test.upper()} {where}: {ours / theirs:.2f} of etcd")
    return lone + rates, missed


# ---- PUBLISH in a pipeline -----------------------------------------------------------------------


def pairs_ms(port: int, second: str) -> float:
    """Times one pipeline, in which each SET is followed by a SET or a PUBLISH."""
    commands = [request("SET", f"k{i}", VALUE) + request(second, "last", "1") for i in range(PAIRS)]
    with socket.create_connection(("127.0.0.1", port), RUN_SECONDS_MAX) as conn:
        began, said = time.monotonic(), b"\n"
        conn.sendall(b"".join(commands))
        while said.count(b"\r\n") < 2 * PAIRS:
            said += (more := conn.recv(MIB))
            if not more or b"\n-" in said:
                raise RuntimeError(f"pairs with {second}: {said[-200:]!r}")
        return (time.monotonic() - began) * 1000


def pairs(options: argparse.Namespace) -> Report:
    head = f"| {PAIRS:,} pairs, groups | link, ms | SET and SET, ms | SET and PUBLISH, ms "
    lines = ["", f"{head}| ratio (≤ {TIMES_SETS_MAX:g}) |", "|---|---:|---:|---:|---:|"]
    missed = []
    for groups in map(int, options.groups.split(",")):
        with cluster(groups) as system:
            for ms in 0, options.ms:
                system.links(ms)
                port = system.servers[-1].port
                runs = [[pairs_ms(port, w) for w in ("SET", "PUBLISH")] for _ in range(PAIR_RUNS)]
                sets, mixed = map(statistics.median, zip(*runs))
                lines.append(
                    f"| {groups} | {ms:g} | {sets:.1f} | {mixed:.1f} | {mixed / sets:.2f} |"
                )
                if mixed > TIMES_SETS_MAX * sets:
                    missed.append(f"- PUBLISH with {groups} groups at {ms:g} ms")
    return lines, missed


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mib", type=int, default=96, help="size of the values that are copied")
    parser.add_argument("--mbit", type=float, default=200, help="rate of each link")
    parser.add_argument("--ms", type=float, default=70, help="round trip of each link")
    parser.add_argument("--groups", default="1,16")
    parser.set_defaults(seconds=2.0)


def measure(options: argparse.Namespace) -> Report:
    parts = copies, etcd, pairs
    return joined([part(options) for part in parts if options.only in part.__name__])


if __name__ == "__main__":
    run_bench("Distance", "distance", __doc__, measure, add_options)
