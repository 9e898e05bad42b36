"""The task of Celery for test_restarts.py. REDIS_URL names the broker."""

import os

from celery import Celery

app = Celery("queue_celery", broker=os.environ["REDIS_URL"])
# The worker's own node may be down while it runs a task, so a task leaves its mark in a file.
DONE = os.environ["DONE_FILE"]


@app.task(name="note")
def note(number: int) -> None:
    with open(DONE, "a") as done:
        done.write(f"{number}\n")
