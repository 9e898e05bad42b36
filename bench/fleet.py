#!/usr/bin/env python3
"""What 100,000 idle subscribers on one node cost, or as many as `ulimit -Hn` allows.

    bench/run fleet [--seconds 4] [--repeats 3] [--only plain|threads|TLS] [--subscribers N]

Each listens to a channel of its own and to a common one. Runs of other clients alternate between
that node and one without subscribers, and both are asked for INFO ten times a second. Memory is
the growth of the resident size, without the kernel's sockets.
The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import re
import resource
import socket
import ssl
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from lib import BINARY, FOLDER, RUN_SECONDS_MAX, Cell, Dougong, Report, Server
from lib import calibrate, free_port, joined, run_bench, running

BYTES_MAX = 4000
RATIO_MAX = 2.0
SPARE_FILES = 2000
BATCH = 200
PER_ADDRESS = 10_000  # One address of the loopback has too few ports for all.
TLS_SUBSCRIBERS_MAX = 5000
CELLS = [Cell(f"{test.upper()}, 10 clients", test, 10, 1, False) for test in ("get", "set")]
GREETING = b"CLIENT SETINFO LIB-NAME bench\r\nCLIENT SETINFO LIB-VER 1.0\r\n"  # as libraries do
FILES = FOLDER / "tls"
WAYS = {
    "plain": ["--io-threads", "1"],
    "I/O threads": ["--io-threads", "2", "--io-threads-always-active"],
    "TLS": ["--io-threads", "1", "--tls-auth-clients", "no"]
    + ["--tls-cert-file", f"{FILES}/127.0.0.1.crt", "--tls-key-file", f"{FILES}/127.0.0.1.key"],
}


def resident_bytes(server: Server) -> int:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(r"RssAnon:\s+(\d+)", status)[0]) * 1024


def expect(conns: list[socket.socket], end: bytes) -> None:
    for conn in conns:
        got = b""
        while not got.endswith(end):
            if not (more := conn.recv(4096)) or more.startswith(b"-"):
                raise RuntimeError(f"a client got {got + more!r}")
            got += more


def subscribe(port: int, count: int, is_tls: bool, stack: ExitStack) -> list[socket.socket]:
    context = ssl.create_default_context(cafile=FILES / "ca.crt") if is_tls else None
    conns: list[socket.socket] = []
    for first in range(0, count, BATCH):
        for number in range(first, min(first + BATCH, count)):
            source = (f"127.0.0.{2 + number // PER_ADDRESS}", 0)
            conn = socket.create_connection(("127.0.0.1", port), RUN_SECONDS_MAX, source)
            if context:
                conn = context.wrap_socket(conn, server_hostname="127.0.0.1")
            conns.append(stack.enter_context(conn))
            conn.sendall(GREETING + b"SUBSCRIBE all device:%d\r\n" % number)
        expect(conns[first:], b":2\r\n")
    return conns


@contextmanager
def repeated(action: Callable[[], object], pause: float) -> Iterator[list[float]]:
    """Yields the milliseconds that the action takes, each time."""
    ended, times = threading.Event(), [0.0]

    def repeat() -> None:
        while not ended.wait(pause):
            began = time.monotonic()
            action()
            times.append(1000 * (time.monotonic() - began))

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield times
    finally:
        ended.set()
        thread.join()


def p99s(systems: list[Dougong], cell: Cell, options: argparse.Namespace) -> list[float]:
    def run(system: Dougong) -> float:
        with repeated(lambda: system.servers[0].info("clients"), 0.1):
            p99: float = system.measure(cell, requests).p99
        system.settle()
        return p99

    requests = calibrate(systems[0], cell, options.seconds)
    rounds = [[run(system) for system in systems] for _ in range(options.repeats)]
    return [statistics.median(runs) for runs in zip(*rounds)]


def longest_ping_amid_message(server: Server, conns: list[socket.socket]) -> float:
    with repeated(lambda: server.ask(b"PING\r\n"), 0.001) as times:
        server.ask(b"PUBLISH all hello\r\n")
        expect(conns[-1:], b"hello\r\n")
    expect(conns[:-1], b"hello\r\n")
    return max(times)


def measure_way(name: str, count: int, options: argparse.Namespace) -> Report:
    is_tls, tls_port = name == "TLS", free_port()
    count = min(count, TLS_SUBSCRIBERS_MAX) if is_tls else count

    class Empty(Dougong):
        name = "empty"

    class Crowded(Dougong):
        name = "crowded"

    Empty.more = (*WAYS["plain" if is_tls else name], "--maxclients", str(count + 100))
    Crowded.more = (*WAYS[name], *Empty.more[-2:], *(["--tls-port", str(tls_port)] * is_tls))
    with ExitStack() as stack, running((Empty, Crowded), 1) as systems:
        server = systems[1].servers[0]
        before = resident_bytes(server)
        conns = subscribe(tls_port if is_tls else server.port, count, is_tls, stack)
        ping = longest_ping_amid_message(server, conns)
        each = (resident_bytes(server) - before) // count
        pairs = [p99s(systems, cell, options) for cell in CELLS]
    missed = [f"- {name}: {each:,} bytes each"] if each > BYTES_MAX and not is_tls else []
    for cell, (alone, beside) in zip(CELLS, pairs):
        if beside > RATIO_MAX * alone:
            missed.append(f"- {name}, {cell.name}: p99 is {beside / alone:.1f} times as long")
    shown = " | ".join(f"{alone:.2f} / {beside:.2f}" for alone, beside in pairs)
    return [f"| {name} | {count:,} | {each:,} | {shown} | {ping:.1f} |"], missed


def measure(options: argparse.Namespace) -> Report:
    count = min(options.subscribers, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - SPARE_FILES)
    if count < 1:
        raise RuntimeError("there is no subscriber; see `ulimit -Hn`")
    subprocess.run(
        [BINARY, "cert", "--dir", str(FILES), "--node", "127.0.0.1"],
        check=True,
        capture_output=True,
    )
    names = " | ".join(f"{cell.name}: p99 without / with them, ms" for cell in CELLS)
    head = f"| | subscribers | bytes each | {names} | longest PING amid a message to all, ms |"
    ratio = f"≤ {RATIO_MAX:.0f} ×"
    required = f"| required | | ≤ {BYTES_MAX:,} without TLS | {ratio} | {ratio} | |"
    lines, missed = joined(measure_way(way, count, options) for way in WAYS if options.only in way)
    return ["", head, "|---|" + "---:|" * 5, *lines, required], missed


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--subscribers", type=int, default=100_000)


if __name__ == "__main__":
    run_bench("Idle subscribers", "fleet", __doc__, measure, add_options)
