#!/usr/bin/python3
"""Task queues, unmodified: each job is done once, also after the queue's leader has been killed.

Each job pushes its number to the list `done`. The files queue_* have the jobs and the producers.
"""

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness import GROUPS, TEST_SECONDS, run
from cluster import group_of
from lib import Server, check, check_eq, die_with_parent, temp_dir, wait_until

HERE = Path(__file__).resolve().parent
JOBS = 12  # before the kill, and again after it
PYTHON = "/usr/bin/python3"

Words = list[object]


@contextmanager
def running(node: Server, words: Words) -> Iterator[subprocess.Popen]:
    """What the program has said is shown if the test fails."""
    output = Path(temp_dir(), "output")
    url = f"redis://127.0.0.1:{node.port}"
    with open(output, "wb") as file:
        process = subprocess.Popen(
            [str(word).format(port=node.port, url=url) for word in words],
            cwd=HERE,
            env={**os.environ, "REDIS_URL": url},
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            preexec_fn=die_with_parent,
        )
    try:
        yield process
    except Exception:
        print(f"{words} said: {output.read_text(errors='replace')[-1500:]}")
        raise
    finally:
        process.kill()
        process.wait()


def call(node: Server, *words: object):
    with node.client(TEST_SECONDS) as client:
        return client.call(*words)


def wait_for(condition: Callable[[], bool], workers: list[subprocess.Popen], what: str) -> None:
    def is_true() -> bool:
        check(all(worker.poll() is None for worker in workers), "a worker has ended")
        return condition()

    wait_until(is_true, TEST_SECONDS, what)


def leader_of(cluster, key: str) -> Server:
    if len(cluster.nodes) == 1:
        return cluster.nodes[0]
    group, found = group_of(key, GROUPS), {}
    wait_until(lambda: found.update(cluster.leaders()) or group in found, TEST_SECONDS, "a leader")
    return cluster.nodes[found[group] - 1]


def check_queue(cluster, key: str, worker: Words, producer: Words) -> None:
    """The first producer uses the node that leads the key, and the workers use the others."""
    leader = leader_of(cluster, key)
    nodes = [node for node in cluster.nodes if node is not leader] or [leader]

    def all_wait() -> bool:
        return all(b"blocked_clients:0" not in call(node, "INFO", "clients") for node in nodes)

    def produce(node: Server, first: int, end: int) -> None:
        with running(node, [*producer, first, end]) as process:
            check_eq(process.wait(), 0, "the producer's exit status")
        wait_for(lambda: call(node, "LLEN", "done") >= end, workers, f"{end} jobs are done")
        wait_for(all_wait, workers, "the workers wait again")

    with ExitStack() as stack:
        workers = [stack.enter_context(running(node, worker)) for node in nodes]
        wait_for(all_wait, workers, "the workers wait")
        produce(leader, 0, JOBS)
        if leader not in nodes:
            leader.kill()
        produce(nodes[0], JOBS, 2 * JOBS)
        done = sorted(map(int, call(nodes[0], "LRANGE", "done", 0, -1)))
        check_eq(done, list(range(2 * JOBS)), "the jobs that were done")
        check_eq(call(nodes[0], "EXISTS", key), 0, "the queue")


def test_rq(cluster) -> None:
    worker = [PYTHON, "-m", "rq.cli", "worker", "--url", "{url}", "high", "low"]
    check_queue(cluster, "rq:queue:high", worker, [PYTHON, "queue_rq.py", "{port}"])


def test_sidekiq(cluster) -> None:
    worker = ["sidekiq", "-r", "./queue_sidekiq.rb", "-c", 2, "-q", "high", "-q", "low"]
    check_queue(cluster, "queue:high", worker, ["ruby", "queue_sidekiq.rb"])


def test_bee_queue(cluster) -> None:
    program = ["node", "queue_bee.js", "{port}"]
    check_queue(cluster, "bq:jobs:waiting", program, program)


# The queues would lose a job, or a worker, if an election outlasted a request.
run([test_rq, test_sidekiq, test_bee_queue], ["--request-timeout", str(TEST_SECONDS * 1000)])
