"""The jobs and the producer of RQ for test_queues.py: queue_rq.py URL FIRST END."""

import sys
import time

from redis import Redis
from rq import Queue, Retry, get_current_job

POLL_SECONDS = 0.05


def note(number: int) -> int:
    get_current_job().connection.rpush("done", number)
    return -number


def fail() -> None:
    raise ValueError("as planned")


if __name__ == "__main__":
    first, end = map(int, sys.argv[2:])
    queues = [Queue(name, connection=Redis.from_url(sys.argv[1])) for name in ("high", "low")]
    broken = queues[0].enqueue("queue_rq.fail", retry=Retry(1))
    for number in range(first, end):
        queues[number % 2].enqueue("queue_rq.note", number, job_id=f"job{number}")
    # RQ keeps results in streams. Those of an earlier producer must still be there.
    jobs = [queues[number % 2].fetch_job(f"job{number}") for number in range(end)]
    while not (broken.is_failed and all(job.is_finished for job in jobs)):
        time.sleep(POLL_SECONDS)
    for number, job in enumerate(jobs):
        assert [result.return_value for result in job.results()] == [-number]
    assert "as planned" in broken.latest_result().exc_string
