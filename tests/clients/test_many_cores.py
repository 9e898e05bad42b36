#!/usr/bin/python3
"""Three servers of version 0.2.0's directories go from one node each to three, and back to two.

Celery, BullMQ and redis-py's client-side cache stay at the first server's shared port, also while
that restarts. Plain clients of the servers that keep running must not see any error.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from test_restarts import PATIENT, Load, Tasks, working

import lib
import released
from lib import ROOT, check, check_eq, long, wait_until
from siblings import SECONDS, Supervised, servers, start

WATCHDOG_SECONDS = 600
LEVEL = 18
REDIS_PY = ROOT / "build/django/5.2"


def start_released() -> list[Supervised]:
    folder = released.unpack(LEVEL, "three")
    made = servers([1, 1, 1], [*PATIENT, "--split", "on", "--split-after", "1s"])
    for server in made:
        server.data = str(folder / str(server.number))
        released.rename_founders(server.data, server.origin[1])
    return start(made)


def check_released(server: Supervised) -> None:
    with server.client() as client:
        for database, name, kind, value, _ in released.wanted_rows(LEVEL, "three"):
            client.call("SELECT", database)
            key = name.encode("latin-1")
            found = released.as_json(kind, client.call(*released.read_command(kind, key)))
            if kind == "hash":
                released.add_field_ends(client, key, found)
            check_eq(found, value, f"the released key {name!r}")


@contextmanager
def printing(*words: str) -> Iterator[Callable[[], None]]:
    """Runs a program, and gives a function that waits until it has printed some more lines."""
    output = Path(lib.temp_dir(), "output")
    with open(output, "wb") as file:
        process = subprocess.Popen(
            words,
            cwd=Path(__file__).resolve().parent,
            env={**os.environ, "PYTHONPATH": str(REDIS_PY)},
            stdin=subprocess.DEVNULL,
            stdout=file,
            preexec_fn=lib.die_with_parent,
        )

    def lines() -> int:
        check(process.poll() is None, f"{words[1]} has ended")
        return output.read_text().count("\n")

    def goes_on() -> None:
        wanted = lines() + 3
        wait_until(lambda: lines() >= wanted, SECONDS, f"{words[1]} goes on")

    try:
        yield goes_on
    finally:
        process.kill()
        process.wait()


class Story:
    def __init__(self) -> None:
        self.servers = start_released()
        self.loads: list[Load] = []
        self.applications: list[Callable[[], None]] = []

    def await_applications(self) -> None:
        for goes_on in self.applications:
            goes_on()

    @contextmanager
    def load_beside(self, server: Supervised) -> Iterator[None]:
        name = f"load{len(self.loads)}"
        loads = [Load(other, name) for other in self.servers if other is not server]
        self.loads += loads
        self.await_applications()
        yield
        for load in loads:
            load.end()

    def settle(self, server: Supervised) -> None:
        server.wait_folders(*(f"sibling.{n}" for n in range(2, server.count + 1)))
        server.wait_serving(server.count)
        server.wait_settled(sum(other.count for other in self.servers))

    def resize(self, server: Supervised, count: int) -> None:
        with self.load_beside(server):
            server.restart(count)
            self.await_applications()
            self.settle(server)

    def kill(self, server: Supervised) -> None:
        with self.load_beside(server):
            server.kill_with_nodes()
            self.await_applications()
            check_released(self.servers[0])
        server.spawn()
        self.settle(server)

    def tell(self, resized: list[Supervised]) -> None:
        for server in resized:
            self.resize(server, 3)
        self.kill(resized[-1])
        for server in resized:
            self.resize(server, 2)
        self.await_applications()
        check_released(resized[-1])
        for load in self.loads:
            check_eq(int(resized[-1].call("GET", load.key)), load.rounds, load.key)


@long("src/program/main/", "src/planning/placement/", "adapters/uv/uv_shared")
def test_one_server_under_load() -> None:
    story = Story()
    story.tell(story.servers[-1:])


@long(
    "src/program/main/", "src/planning/placement/", "adapters/uv/uv_shared", "tests/clients/queue_"
)
def test_all_servers_with_applications() -> None:
    if not REDIS_PY.is_dir():
        raise lib.Skipped("tools/setup gets redis-py 7 only through micromamba")
    story = Story()
    first, tasks = story.servers[0], Tasks()
    with ExitStack() as stack:
        worker = stack.enter_context(working(first, tasks))
        story.applications = [
            stack.enter_context(printing("node", "queue_bullmq_steady.js", first.url())),
            stack.enter_context(printing(sys.executable, "cache_steady.py", first.url())),
            lambda: tasks.send(first),
            lambda: tasks.await_all(worker),
        ]
        story.tell(story.servers)


if __name__ == "__main__":
    lib.run([test_one_server_under_load, test_all_servers_with_applications], WATCHDOG_SECONDS)
