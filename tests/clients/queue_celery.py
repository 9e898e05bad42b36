"""The task of Celery for test_restarts.py. REDIS_URL names the broker."""

import os

from celery import Celery, signals

app = Celery("queue_celery", broker=os.environ["REDIS_URL"])
# The worker's own node may be down while it runs a task, so a task leaves its mark in a file.
DONE = os.environ["DONE_FILE"]


@app.task(name="note")
def note(number: int) -> None:
    with open(DONE, "a") as done:
        done.write(f"{number}\n")


class Callbacks(set):
    def remove(self, _: object) -> None:
        """The callback of a closed connection does nothing, so it may stay."""


@signals.worker_ready.connect
def survive_reconnections(sender, **_) -> None:
    """Debian's kombu 5.2 removes the callback that asks for tasks whenever any socket is closed,
    also a stale one after it has reconnected. The worker then stalls or ends, with Redis too.
    kombu has since mended this in the same way: it keeps the callback."""
    sender.hub.on_tick = Callbacks(sender.hub.on_tick)
