#!/usr/bin/python3
"""Counts the lines of a web server's log by status and by path, each exactly once.

    logs.py feed          reads lines of STATUS PATH, and skips those that an earlier run has fed
    logs.py count NAME    works as one of any number of consumers
"""

import sys

from nodes import is_duplicate, retry
from redis import Redis, ResponseError

BATCH = 100
STALLED_MS = 1000
# A line may be delivered again, but only one XACK returns 1, and a script is one transaction.
COUNT_ONCE = """
for i = 1, #ARGV, 3 do
    if redis.call('XACK', KEYS[1], 'counters', ARGV[i]) == 1 then
        redis.call('HINCRBY', KEYS[2], ARGV[i + 1], 1)
        redis.call('ZINCRBY', KEYS[3], 1, ARGV[i + 2])
    end
end
"""


def feed(r: Redis, number: int, status: str, path: str) -> None:
    try:
        r.xadd("log", {"status": status, "path": path}, id=number)
    except ResponseError as error:
        if not is_duplicate(error):
            raise


def create_group(r: Redis) -> None:
    try:
        r.xgroup_create("log", "counters", id=0, mkstream=True)
    except ResponseError as error:
        if "BUSYGROUP" not in str(error):
            raise


def count_batch(r: Redis, me: str) -> None:
    """Lines stay pending if their consumer has died or its reply was lost. Those come first."""
    lines = r.xautoclaim("log", "counters", me, STALLED_MS, count=BATCH)[1]
    if not lines:
        new = r.xreadgroup("counters", me, {"log": ">"}, count=BATCH, block=STALLED_MS)
        lines = dict(new).get("log", [])
    if lines:
        words = [word for number, line in lines for word in (number, line["status"], line["path"])]
        r.eval(COUNT_ONCE, 3, "log", "statuses", "paths", *words)


match sys.argv[1:]:
    case ["feed"]:
        for number, (status, path) in enumerate(map(str.split, sys.stdin), start=1):
            retry(lambda r: feed(r, number, status, path))
    case ["count", name]:
        retry(create_group)
        while True:
            retry(lambda r: count_batch(r, name))
    case _:
        sys.exit(__doc__)
