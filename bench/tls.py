#!/usr/bin/env python3
"""The servers' CPU time per command with and without TLS, on one node and on three.

    bench/run tls [--seconds 4] [--repeats 3] [--only TEXT]

The runs alternate, and each takes a quarter of --seconds. With TLS, the nodes use it between them
too. The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import subprocess

from lib import (
    BINARY,
    FOLDER,
    Cell,
    Dougong,
    Server,
    free_port,
    run_bench,
    run_systems,
)

ALLOWED = 1.5
HOST = "127.0.0.1"
FILES = FOLDER / "tls"
CELLS = [
    Cell(f"{test.upper()}, 50 clients{name}", test, 50, pipeline, False)
    for test in ("set", "get")
    for name, pipeline in (("", 1), (", pipelines of 16", 16))
]


class Plain(Dougong):
    def wait_ready(self) -> None:
        super().wait_ready()
        self.find_leader()


class Encrypted(Plain):
    """Its plain port only serves to see that it is ready."""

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


def measure(options: argparse.Namespace) -> list[str]:
    words = ["cert", "--dir", str(FILES), "--node", HOST, "--client", "bench"]
    subprocess.run([BINARY, *words], check=True, stdout=subprocess.DEVNULL)
    options.seconds /= 4
    cells = [cell for cell in CELLS if options.only in cell.name]
    lines = ["", "| | nodes | plain /s | TLS /s | plain CPU µs | TLS CPU µs | TLS : plain |"]
    lines.append("|---|" + "---:|" * 6)
    missed = []
    for count in (1, 3):
        results = run_systems([Plain, Encrypted], count, cells, options)
        for cell in cells:
            plain, tls = (results[(cell.name, kind.name)] for kind in (Plain, Encrypted))
            ratio = tls.cpu_us / plain.cpu_us
            lines.append(
                f"| {cell.name} | {count} | {plain.rate:,.0f} | {tls.rate:,.0f} | "
                f"{plain.cpu_us:.2f} | {tls.cpu_us:.2f} | {ratio:.2f} |"
            )
            if ratio > ALLOWED:
                missed.append(f"- {cell.name}, {count} nodes: {ratio:.2f}, at most {ALLOWED}")
    return [*lines, "", *(["Missed:", "", *missed] if missed else ["All that is required is met."])]


if __name__ == "__main__":
    run_bench("TLS", "tls", __doc__, measure)
