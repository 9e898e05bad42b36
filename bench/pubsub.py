#!/usr/bin/env python3
"""PUBLISH to 1,000 subscribers on three nodes, beside redis-server with two replicas.

    bench/run pubsub [--seconds 4] [--repeats 3] [--only TEXT]

Each server has a third of the subscribers. A run ends when each of them has got every message, byte
for byte. The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import socket
import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack

from goals import VALUE, AnyCell, Client, Goal, Load, Loaded, compare, request, save_units
from lib import RUN_SECONDS_MAX, Dougong, Figures, Report, System, run_bench, running
from rivals import Redis

REQUIRED = 0.5
SUBSCRIBERS = 1000
CHANNEL = "news"
CONFIRMATION = f"*3\r\n$9\r\nsubscribe\r\n${len(CHANNEL)}\r\n{CHANNEL}\r\n:1\r\n".encode()
MESSAGE = request("message", CHANNEL, VALUE)
READ_BYTES = 1 << 20
# Messages gather in the sockets meanwhile, so reading takes little of the servers' processors.
PAUSE_SECONDS = 0.05
CALIBRATION_MESSAGES = 200

MANY = Load(f"PUBLISH to {SUBSCRIBERS:,} subscribers, 50 clients", "publish", 50, 1)
ONE = Load(f"PUBLISH to {SUBSCRIBERS:,} subscribers, 1 client", "publish", 1, 1)
GOALS = [Goal(MANY, "redis", "rate", REQUIRED), Goal(ONE, "redis", "rate", None)]


class Subscribed(Loaded):
    """Its rate counts the time until the last subscriber has the last message."""

    def __init__(self, system: System, client: Client, stack: ExitStack) -> None:
        super().__init__(system, client)
        self.subscribers = [stack.enter_context(self.subscribe(n)) for n in range(SUBSCRIBERS)]

    def subscribe(self, number: int) -> socket.socket:
        server = self.system.servers[number % len(self.system.servers)]
        conn = socket.create_connection(("127.0.0.1", server.port), RUN_SECONDS_MAX)
        conn.sendall(request("SUBSCRIBE", CHANNEL))
        if (got := conn.recv(READ_BYTES)) != CONFIRMATION:
            raise RuntimeError(f"{self.name}: SUBSCRIBE got {got[:200]!r}")
        conn.setblocking(False)
        return conn

    def receive(self, count: int, publishers: Future[Figures]) -> None:
        wanted, buffer = MESSAGE * count, memoryview(bytearray(READ_BYTES))
        places = dict.fromkeys(self.subscribers, 0)
        end = time.monotonic() + RUN_SECONDS_MAX
        while places:
            if time.monotonic() > end:
                raise RuntimeError(f"{self.name}: {len(places)} subscribers miss messages")
            if wait([publishers], PAUSE_SECONDS).done:
                publishers.result()
            for conn, at in list(places.items()):
                try:
                    size = conn.recv_into(buffer)
                except BlockingIOError:
                    continue
                if size == 0 or not wanted.startswith(buffer[:size], at):
                    raise RuntimeError(f"{self.name}: a subscriber was closed or got wrong bytes")
                places[conn] += size
                if places[conn] == len(wanted):
                    del places[conn]

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        assert isinstance(cell, Load)
        self.system.find_leader()
        path = save_units("units", [request("PUBLISH", CHANNEL, VALUE)])
        with ThreadPoolExecutor(1) as pool:
            started, cpu = time.monotonic(), time.thread_time()
            publishers = pool.submit(self.client.send, self.system, cell, requests, path)
            self.receive(requests, publishers)
            took = time.monotonic() - started
        share = (time.thread_time() - cpu) / took
        print(f"{self.name}: reading took {share:.0%} of a core", file=sys.stderr)
        return publishers.result()._replace(rate=requests / took)

    def count(self, cell: AnyCell, seconds: float) -> int:
        """The usual calibration sends too many, since each message is written a thousand times."""
        rate = self.measure(cell, CALIBRATION_MESSAGES).rate
        rate = self.measure(cell, max(CALIBRATION_MESSAGES, int(rate / 2))).rate
        return max(CALIBRATION_MESSAGES, int(rate * seconds))


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    with running((Redis, Dougong)) as (redis, dougong), ExitStack() as stack:
        systems = [Subscribed(system, client, stack) for system in (redis, dougong)]
        return compare([*systems], GOALS, options)


if __name__ == "__main__":
    run_bench("Pub/sub", "pubsub", __doc__, measure)
