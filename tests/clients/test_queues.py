#!/usr/bin/python3
"""Task queues, unmodified: each job is done once, also after the queue's leader has been killed.

The files queue_* have the jobs and the producers. That of BullMQ judges its own run; in the others,
each job pushes its number to the list `done`.
"""

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness import NODES, TEST_SECONDS, run
from cluster import Cluster, group_of
from lib import Server, check, check_eq, die_with_parent, long, temp_dir, wait_until

HERE = Path(__file__).resolve().parent
JOBS = 12  # before the kill, and again after it
PYTHON = "/usr/bin/python3"
# The queues would lose a job, or a worker, if an election outlasted a request.
OPTIONS = ["--request-timeout", str(TEST_SECONDS * 1000)]
PASSWORD = "of-the-queues"

Words = list[object]


def url_of(node: Server) -> str:
    login = f":{node.password}@" if node.password else ""
    return f"redis://{login}127.0.0.1:{node.port}"


@contextmanager
def running(node: Server, words: Words) -> Iterator[subprocess.Popen]:
    """What the program has said is shown if the test fails."""
    output = Path(temp_dir(), "output")
    url = url_of(node)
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
    group, found = group_of(key, cluster.groups), {}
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
    check_queue(cluster, "rq:queue:high", worker, [PYTHON, "queue_rq.py", "{url}"])


def test_sidekiq(cluster) -> None:
    worker = ["sidekiq", "-r", "./queue_sidekiq.rb", "-c", 2, "-q", "high", "-q", "low"]
    check_queue(cluster, "queue:high", worker, ["ruby", "queue_sidekiq.rb"])


def test_bee_queue(cluster) -> None:
    program = ["node", "queue_bee.js", "{port}"]
    check_queue(cluster, "bq:jobs:waiting", program, program)


@long("src/command/stream/", "src/messaging/wait/", "src/gateway/txn/", "tests/clients/queue_")
def test_bullmq(cluster) -> None:
    leader = leader_of(cluster, "bull:jobs:events")
    nodes = [node for node in cluster.nodes if node is not leader] or [leader]
    with running(nodes[0], ["node", "queue_bullmq.js", "{url}", url_of(nodes[-1])]) as process:
        wait_for(lambda: call(nodes[0], "EXISTS", "ready") == 1, [process], "jobs are under way")
        if leader not in nodes:
            leader.kill()
        call(nodes[0], "RPUSH", "killed", 1)
        check_eq(process.wait(), 0, "the exit status")


@long("src/command/stream/", "src/messaging/wait/", "src/shard/script/", "tests/clients/queue_")
def test_in_one_group_with_a_password(_) -> None:
    for test in (test_bullmq, test_rq):
        cluster = Cluster(NODES, 1, [*OPTIONS, "--requirepass", PASSWORD])
        for node in cluster.nodes:
            node.password = PASSWORD
        test(cluster.start())
        cluster.kill_all()


run(
    [test_rq, test_sidekiq, test_bee_queue, test_bullmq, test_in_one_group_with_a_password], OPTIONS
)
