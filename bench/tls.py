#!/usr/bin/env python3
"""The servers' CPU time per command with and without TLS, on one node and on three.

    bench/run tls [--seconds 4] [--repeats 3] [--only TEXT]

The runs alternate. Each is measured for a quarter of --seconds, once all its clients are connected,
so handshakes do not count. With TLS, the nodes use it between them too.
The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import statistics
import subprocess
import sys
import time

from lib import BINARY, FOLDER, KEYS, START_SECONDS, VALUE_BYTES, Cell, Dougong, Report, Server
from lib import die_with_parent, free_port, record, run_bench, running

ALLOWED = 1.5
HOST = "127.0.0.1"
FILES = FOLDER / "tls"
CELLS = [
    Cell(f"{test.upper()}, 50 clients{name}", test, 50, pipeline, False)
    for test in ("set", "get")
    for name, pipeline in (("", 1), (", pipelines of 16", 16))
]


class Plain(Dougong):
    def access(self, server: Server) -> list[str]:
        return ["-p", str(server.port)]

    def await_clients(self, count: int) -> None:
        end = time.monotonic() + START_SECONDS
        while self.servers[0].info("clients")["connected_clients"] != count + 1:
            if time.monotonic() > end:
                raise RuntimeError(f"{self.name} does not get {count} clients")
            time.sleep(0.02)

    def cpu_clocks(self) -> dict[str, float]:
        """A run is judged by the one of these that advances most."""
        return {"all": self.cpu_seconds()}

    def sample(self) -> tuple[float, int, dict[str, float]]:
        commands = self.servers[0].info("stats")["total_commands_processed"]
        return time.monotonic(), commands, self.cpu_clocks()

    def run(self, cell: Cell, seconds: float) -> tuple[float, float]:
        """Returns the commands per second, and the microseconds of CPU time for each."""
        self.find_leader()
        self.await_clients(0)
        words = ["-t", cell.test, "-c", cell.clients, "-P", cell.pipeline, "-d", VALUE_BYTES]
        words += ["-r", KEYS, "-n", 10**9, "-q", *self.access(self.servers[0])]
        argv = ["redis-benchmark", *map(str, words)]
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as load:
            try:
                self.await_clients(cell.clients)
                before = self.sample()
                time.sleep(seconds)
                after = self.sample()
                if load.poll() is not None:
                    raise RuntimeError(f"redis-benchmark of {self.name} has ended")
            finally:
                load.terminate()
        self.settle()
        took, commands = after[0] - before[0], after[1] - before[1]
        cpu = max(now - before[2].get(name, 0) for name, now in after[2].items())
        rate, cpu_us = commands / took, cpu * 1e6 / commands
        record("runs", cell=cell.name, system=self.name, nodes=self.count, rate=rate, cpu_us=cpu_us)
        print(
            f"{cell.name} | {self.name} x{self.count}: {rate:.0f}/s, {cpu_us:.2f} µs",
            file=sys.stderr,
        )
        return rate, cpu_us


class Encrypted(Plain):
    """Its plain port only serves to watch it."""

    name = "tls"

    def __init__(self, count: int) -> None:
        super().__init__(count)
        self.tls_ports: dict[int, int] = {}

    def options_of(self, port: int) -> list[str]:
        self.tls_ports[port] = free_port()
        words = ["--tls-port", str(self.tls_ports[port]), "--tls-cluster", "yes"]
        words += ["--tls-cert-file", f"{FILES}/{HOST}.crt", "--tls-key-file", f"{FILES}/{HOST}.key"]
        return [*words, "--tls-ca-cert-file", f"{FILES}/ca.crt"]

    def access(self, server: Server) -> list[str]:
        words = ["-p", str(self.tls_ports[server.port]), "--tls", "--cacert", f"{FILES}/ca.crt"]
        return [*words, "--cert", f"{FILES}/bench.crt", "--key", f"{FILES}/bench.key"]


def compare(count: int, options: argparse.Namespace, missed: list[str]) -> list[str]:
    lines = []
    with running((Plain, Encrypted), count) as systems:
        for cell in (cell for cell in CELLS if options.only in cell.name):
            runs = [
                [s.run(cell, options.seconds / 4) for s in systems] for _ in range(options.repeats)
            ]
            (plain_rate, plain_us), (rate, us) = (
                map(statistics.median, zip(*own)) for own in zip(*runs)
            )
            lines.append(
                f"| {cell.name} | {count} | {rate:,.0f} | {rate / plain_rate:.2f} | "
                f"{us:.2f} | {us / plain_us:.2f} |"
            )
            if round(us / plain_us, 2) > ALLOWED:
                missed.append(
                    f"- {cell.name}, TLS in a cluster of {count}: {us / plain_us:.2f}, at most {ALLOWED}"
                )
    return lines


def make_certificates() -> None:
    words = ["cert", "--dir", str(FILES), "--node", HOST, "--client", "bench"]
    subprocess.run([BINARY, *words], check=True, stdout=subprocess.DEVNULL)


def measure(options: argparse.Namespace) -> Report:
    make_certificates()
    lines = ["", "| | nodes | TLS /s | TLS : plain | TLS CPU µs | TLS : plain |"]
    lines.append("|---|" + "---:|" * 5)
    missed: list[str] = []
    for count in (1, 3):
        lines += compare(count, options, missed)
    return lines, missed


if __name__ == "__main__":
    run_bench("TLS", "tls", __doc__, measure)
