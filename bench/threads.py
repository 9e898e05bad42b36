#!/usr/bin/env python3
"""The CPU time of the leader's busiest thread per command, with I/O threads and without.

    bench/run threads [--seconds 4] [--repeats 3] [--only TEXT]

Its inverse bounds the rate that enough cores could give, and two cores suffice to measure it.
The runs alternate, as those of `bench/run tls` do. The last lines name what is missed.
"""

import argparse
import statistics
from pathlib import Path

from lib import Report, run_bench, running
from tls import CELLS, Encrypted, Plain, make_certificates

ALLOWED, GOAL = 0.5, 0.3
THREADS = 4


class Alone(Plain):
    threads = 1

    def __init__(self, count: int) -> None:
        self.name = f"{self.name}-threads-{self.threads}"
        super().__init__(count)

    def options_of(self, port: int) -> list[str]:
        """A slow machine might not reach the load at which the threads begin to work."""
        words = ["--io-threads", str(self.threads), "--io-threads-always-active"]
        return [*super().options_of(port), *words]

    def cpu_clocks(self) -> dict[str, float]:
        tasks = Path(f"/proc/{self.servers[0].process.pid}/task").iterdir()
        return {t.name: int((t / "schedstat").read_text().split()[0]) / 1e9 for t in tasks}


class Helped(Alone):
    threads = THREADS


class EncryptedAlone(Alone, Encrypted):
    pass


class EncryptedHelped(Helped, Encrypted):
    pass


def measure(options: argparse.Namespace) -> Report:
    make_certificates()
    lines = [
        "",
        f"| busiest thread | µs with 1 thread | µs with {THREADS} | ratio | required | goal |",
    ]
    lines.append("|---|" + "---:|" * 5)
    missed = []
    for suffix, kinds in (("", (Alone, Helped)), (", TLS", (EncryptedAlone, EncryptedHelped))):
        with running(kinds, 3) as systems:
            for cell in (cell for cell in CELLS if options.only in cell.name + suffix):
                runs = [
                    [system.run(cell, options.seconds / 4)[1] for system in systems]
                    for _ in range(options.repeats)
                ]
                alone, helped = map(statistics.median, zip(*runs))
                name, ratio = cell.name + suffix, round(helped / alone, 2)
                wanted = f"≤ {ALLOWED} | ≤ {GOAL}" if cell.pipeline == 1 else "– | –"
                lines.append(f"| {name} | {alone:.2f} | {helped:.2f} | {ratio:.2f} | {wanted} |")
                if cell.pipeline == 1 and ratio > ALLOWED:
                    missed.append(f"- {name}: {ratio:.2f}, at most {ALLOWED}")
    return lines, missed


if __name__ == "__main__":
    run_bench("I/O threads", "threads", __doc__, measure)
