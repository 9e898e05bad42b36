#!/usr/bin/env python3
"""The CPU time that scraping and an open console cost, with one group and with 1,024.

    bench/run monitoring [--seconds 4] [--repeats 3] [--only "1 group"]

Three nodes are scraped, and the first also gets the requests of a console. With many groups, the CPU
of an idle node drifts by more than these cost. So the requests of each second are made in a short
window, and compared with an idle window just before. A run covers the rarest request's period.
The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import shutil
import statistics
import time
from collections.abc import Callable
from http.client import HTTPConnection

from idle import REST_SECONDS, percents
from lib import RUN_SECONDS_MAX, Dougong, Report, free_port, run_bench, run_together
from nodes import wait_healthy

NODES = 3
PERCENT_MAX = 2.0
SCRAPE_SECONDS = 5  # Most installations scrape less often.
WINDOW_SECONDS = 0.3


def console_periods(groups: int) -> dict[str, float]:
    """Returns the seconds between the requests of src/node/console/page/state.js."""
    return {
        **dict.fromkeys(["doctor", "nodes"], 1),
        **dict.fromkeys(["status", "events", "hotkeys"], 2),
        **dict.fromkeys(["slowlog", "transactions"], 5),
        "holds": 3,
        "moves": max(1, groups * 0.002),
        "groups": max(2, groups * 0.01),
        "locks?count=200": max(3, groups * 0.06),
    }


class Watched(Dougong):
    def __init__(self, groups: int) -> None:
        super().__init__(NODES)
        self.groups = groups
        self.http_ports: list[int] = []

    def options_of(self, port: int) -> tuple[str, ...]:
        self.http_ports.append(free_port())
        return ("--groups", str(self.groups), "--http", f"127.0.0.1:{self.http_ports[-1]}")


def get(connection: HTTPConnection, path: str) -> None:
    connection.request("GET", path)
    reply = connection.getresponse()
    body = reply.read()
    if reply.status != 200:
        raise RuntimeError(f"{path}: {reply.status} {body[:200]!r}")


def one_second(system: Watched, due: list[tuple[HTTPConnection, str]]) -> list[tuple[float, float]]:
    """Returns the idle CPU and the cost of each node, in percent of a core."""
    idle = percents(system, WINDOW_SECONDS)
    started, before = time.monotonic(), [server.cpu_seconds() for server in system.servers]
    for request in due:
        get(*request)
    time.sleep(max(0, started + WINDOW_SECONDS - time.monotonic()))
    used = [server.cpu_seconds() - earlier for server, earlier in zip(system.servers, before)]
    took = time.monotonic() - started
    return [(percent, 100 * seconds - percent * took) for percent, seconds in zip(idle, used)]


def by_node(average: Callable, rows: list) -> list[list[float]]:
    return [[average(figures) for figures in zip(*of_node)] for of_node in zip(*rows)]


def one_run(system: Watched, seconds: float) -> list[list[float]]:
    """It keeps its connections, as browsers and Prometheus do."""
    ends = [HTTPConnection("127.0.0.1", port, RUN_SECONDS_MAX) for port in system.http_ports]
    periods = {(ends[0], f"/api/{name}"): s for name, s in console_periods(system.groups).items()}
    periods |= {(end, "/metrics"): SCRAPE_SECONDS for end in ends}
    rows = [
        one_second(system, [request for request, period in periods.items() if second % period < 1])
        for second in range(int(max(seconds, *periods.values())))
    ]
    for end in ends:
        end.close()
    return by_node(statistics.mean, rows)


def medians(groups: int, options: argparse.Namespace) -> list[list[float]]:
    system = Watched(groups)
    try:
        system.start()
        system.wait_ready()
        wait_healthy(system, NODES, RUN_SECONDS_MAX)
        for server in system.servers:  # Each command that has run adds a histogram.
            run_together([f"redis-benchmark -q -n 20 -c 1 -p {server.port}".split()])
        time.sleep(REST_SECONDS)
        runs = [one_run(system, options.seconds) for _ in range(options.repeats)]
        system.check_alive()
    finally:
        system.stop()
        shutil.rmtree(system.folder, ignore_errors=True)
    return by_node(statistics.median, runs)


def measure(options: argparse.Namespace) -> Report:
    head = "| % of a core | idle | more on the console's node | on another | required |"
    lines = ["", head, "|---|---:|---:|---:|---:|"]
    missed = []
    for name, groups in ("1 group", 1), ("1,024 groups", 1024):
        if options.only in name:
            idle, costs = zip(*medians(groups, options))
            figures = f"{statistics.mean(idle):.2f} | {costs[0]:.2f} | {max(costs[1:]):.2f}"
            lines.append(f"| {name} | {figures} | ≤ {PERCENT_MAX:.0f} |")
            missed += [f"- {name}: {max(costs):.2f} %"] if max(costs) > PERCENT_MAX else []
    return lines, missed


if __name__ == "__main__":
    run_bench("Monitoring", "monitoring", __doc__, measure)
