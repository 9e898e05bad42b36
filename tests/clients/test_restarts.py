#!/usr/bin/python3
"""A rolling restart of three nodes under load, which the clients of the other nodes do not notice.

A Celery worker stays with the first node, also while that restarts. The simulator's plan `restarts`
measures the pauses.
"""

import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from celery import Celery

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "process"))

import lib  # noqa: E402
from cluster import Cluster, Node  # noqa: E402
from lib import Client, ReplyError, check, check_eq, long, sample_or_all, wait_until  # noqa: E402

WATCHDOG_SECONDS = 240
SECONDS = 40
TASKS = 10  # before each stop, and again while the node is down
ROUNDS = 20  # of each client, before, amid and after a restart
# A busy machine must not cause elections, or let requests time out.
PATIENT = ["--election-timeout", "1500", "--request-timeout", "30000"]


class GuardedNode(Node):
    """Its clients log in, if the cluster has a password."""

    def client(self, seconds: float = SECONDS) -> Client:
        client = super().client(seconds)
        if self.cluster.password:
            check_eq(client.call("AUTH", self.cluster.password), "OK", "AUTH")
        return client

    def url(self) -> str:
        return f"redis://:{self.cluster.password}@127.0.0.1:{self.port}"

    def is_ready(self) -> bool:
        check(self.is_running(), f"node {self.number} has ended: {self.said()}")
        try:
            rows = self.cluster.rows(self, "NODES")
            with self.client() as client:
                is_written = client.call("SET", "ready", 1) == "OK"
            return is_written and all(row["connected"] == 1 for row in rows)
        except (OSError, EOFError, AssertionError):
            return False


def start_cluster(groups: int, password: str) -> Cluster:
    cluster = Cluster(groups=groups, more=PATIENT)
    cluster.nodes = [GuardedNode(cluster, node.number, node.port) for node in cluster.nodes]
    cluster.password = ""
    cluster.start()
    if password:
        with cluster.nodes[0].client() as client:
            check_eq(client.call("CONFIG", "SET", "requirepass", password), "OK", "the password")
        cluster.password = password
    for node in cluster.nodes:
        wait_until(node.is_ready, SECONDS, f"node {node.number} is ready")
    return cluster


class Load(threading.Thread):
    """One connection that writes, reads, pops, locks and publishes, and checks each reply."""

    def __init__(self, node: GuardedNode, name: str) -> None:
        super().__init__(daemon=True)
        self.client = node.client()
        self.key = f"{name}:{node.number}"
        self.rounds = 0
        self.failure: Exception | None = None
        self.is_over = threading.Event()
        self.start()

    def call(self, *words: object):
        reply = self.client.call(*words)
        check(not isinstance(reply, ReplyError), f"{words[0]} got {reply}")
        return reply

    def run(self) -> None:
        key = self.key
        try:
            while not self.is_over.wait(0.002):
                number = self.rounds + 1
                check_eq(self.call("INCR", key), number, "INCR")
                check_eq(self.call("GET", key), b"%d" % number, "GET")
                self.call("MSET", "left", key, "right", key)
                self.call("RPUSH", f"{key}:list", number)
                check_eq(self.call("BLPOP", f"{key}:list", 0)[1], b"%d" % number, "BLPOP")
                self.call("LOCK.ACQUIRE", key, "owner", "TTL", 60000, "WAIT", 60000)
                self.call("PUBLISH", key, number)
                self.rounds = number
        except Exception as error:  # The test's thread reports it.
            self.failure = error

    def await_rounds(self) -> None:
        wanted = self.rounds + ROUNDS
        wait_until(lambda: self.rounds >= wanted or self.failure, SECONDS, f"{self.key} goes on")
        check(self.failure is None, f"the client {self.key} has failed: {self.failure!r}")

    def end(self) -> None:
        self.await_rounds()
        self.is_over.set()
        self.join()
        check(self.failure is None, f"the client {self.key} has failed: {self.failure!r}")
        self.client.close()


def subscribe(node: GuardedNode) -> Client:
    client = node.client()
    check_eq(client.call("PSUBSCRIBE", "amid*")[0], b"psubscribe", "PSUBSCRIBE")
    return client


def check_messages(subscriber: Client, loads: list[Load]) -> None:
    """It has stayed, and has every message of each client once and in order."""
    wanted = {load.key.encode(): list(range(1, load.rounds + 1)) for load in loads}
    found: dict[bytes, list[int]] = {channel: [] for channel in wanted}
    for _ in range(sum(load.rounds for load in loads)):
        _, _, channel, text = subscriber.read()
        found[channel].append(int(text))
    check_eq(found, wanted, "the messages")
    check_eq(subscriber.call("PING"), [b"pong", b""], "the subscriber's connection")
    subscriber.close()


class Tasks:
    def __init__(self) -> None:
        self.done = Path(lib.temp_dir(), "done")
        self.done.touch()
        self.count = 0

    def send(self, node: GuardedNode) -> None:
        with Celery(broker=node.url()) as app:
            for number in range(self.count, self.count + TASKS):
                app.send_task("note", [number])
        self.count += TASKS

    def await_all(self, worker: subprocess.Popen) -> None:
        def are_done() -> bool:
            check(worker.poll() is None, "the worker has ended")
            return set(map(int, self.done.read_text().split())) == set(range(self.count))

        wait_until(are_done, SECONDS, f"{self.count} tasks are done")


@contextmanager
def working(node: GuardedNode, tasks: Tasks) -> Iterator[subprocess.Popen]:
    output = Path(lib.temp_dir(), "output")
    words = "-m celery --app queue_celery worker --pool solo --without-mingle"
    with open(output, "wb") as file:
        worker = subprocess.Popen(
            [sys.executable, *words.split()],
            cwd=Path(__file__).resolve().parent,
            env={**os.environ, "REDIS_URL": node.url(), "DONE_FILE": str(tasks.done)},
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            preexec_fn=lib.die_with_parent,
        )
    try:
        yield worker
    except Exception:
        print(f"the worker said: {output.read_text(errors='replace')[-1500:]}")
        raise
    finally:
        worker.kill()
        worker.wait()


def restart(cluster: Cluster, node: GuardedNode, tasks: Tasks) -> None:
    others = [other for other in cluster.nodes if other is not node]
    subscribers = [subscribe(other) for other in others]
    loads = [Load(other, f"amid{node.number}") for other in others]
    with node.client() as client:
        check_eq(client.call("PUBLISH", "elsewhere", "last words"), 0, "PUBLISH")
    for load in loads:
        load.await_rounds()
    tasks.send(others[0])
    check_eq(node.stop(), 0, "exit status")
    check(node.number not in cluster.leaders(others[0]).values(), "the stopped node still leads")
    tasks.send(others[0])
    for load in loads:
        load.await_rounds()
    node.spawn()
    wait_until(node.is_ready, SECONDS, f"node {node.number} is back")
    for load in loads:
        load.end()
    for subscriber in subscribers:
        check_messages(subscriber, loads)


def check_rolling_restart(groups: int, password: str) -> None:
    cluster = start_cluster(groups, password)
    tasks = Tasks()
    with working(cluster.nodes[0], tasks) as worker:
        tasks.send(cluster.nodes[1])
        for node in sample_or_all(cluster.nodes[:1], cluster.nodes):
            tasks.await_all(worker)
            restart(cluster, node, tasks)
        tasks.await_all(worker)


def test_one_group_with_a_password() -> None:
    check_rolling_restart(1, "secret")


@long("src/node/", "src/replication/consensus/")
def test_sixteen_groups() -> None:
    check_rolling_restart(16, "")


if __name__ == "__main__":
    lib.run([test_one_group_with_a_password, test_sixteen_groups], WATCHDOG_SECONDS)
