"""The task of Celery for test_restarts.py. REDIS_URL names the broker."""

import os
from collections.abc import Iterator

import redis
from celery import Celery, signals

# When Python collects the connection of a failed attempt to reconnect, Debian's kombu 5.2 takes
# that for the end of the present one, and never asks for a task again. It does so with Redis too,
# and kombu 5.4 has mended it. A socket closes itself when it is collected.
del redis.Connection.__del__

app = Celery("queue_celery", broker=os.environ["REDIS_URL"])
# The worker's own node may be down while it runs a task, so a task leaves its mark in a file.
DONE = os.environ["DONE_FILE"]


@app.task(name="note")
def note(number: int) -> None:
    with open(DONE, "a") as done:
        done.write(f"{number}\n")


class Callbacks(set):
    """A loop over these goes over a copy."""

    def __iter__(self) -> Iterator[object]:
        return iter(list(super().__iter__()))


@signals.worker_ready.connect
def survive_reconnections(sender, **_) -> None:
    """Debian's kombu 5.2 removes a closed connection's callback from a set while it loops over that
    set, which ends the worker. It does so with Redis too. Later versions loop over a copy."""
    sender.hub.on_tick = Callbacks(sender.hub.on_tick)
