"""The job and the producer of RQ for test_queues.py: queue_rq.py PORT FIRST END."""

import sys

from redis import Redis
from rq import Queue, get_current_job


def note(number: int) -> None:
    get_current_job().connection.rpush("done", number)


if __name__ == "__main__":
    port, first, end = map(int, sys.argv[1:])
    queues = [Queue(name, connection=Redis(port=port)) for name in ("high", "low")]
    for number in range(first, end):
        # RQ would keep a result in a stream.
        queues[number % 2].enqueue("queue_rq.note", number, result_ttl=0)
