"""The examples share this way to outlast the death of a node."""

import itertools
import os
import time
from collections.abc import Callable
from typing import TypeVar

from redis import Redis, exceptions

T = TypeVar("T")

ADDRESSES = os.environ.get("NODES", "127.0.0.1:7379,127.0.0.1:7380,127.0.0.1:7381").split(",")
TRANSIENT_CODES = ("CLUSTERDOWN", "TRYAGAIN", "UNKNOWNRESULT", "FENCED")
TRANSIENT_ERRORS = (
    exceptions.ConnectionError,
    exceptions.TimeoutError,
    exceptions.ClusterDownError,
    exceptions.TryAgainError,
)

nodes = itertools.cycle(
    Redis.from_url(f"redis://{address}", decode_responses=True, socket_timeout=10)
    for address in ADDRESSES
)
node = next(nodes)


def retry(step: Callable[[Redis], T]) -> T:
    """Tries the nodes in turn. A step that fails may have run, so it must be safe to repeat."""
    global node
    while True:
        try:
            return step(node)
        except exceptions.RedisError as error:
            if not isinstance(error, TRANSIENT_ERRORS) and not str(error).startswith(
                TRANSIENT_CODES
            ):
                raise
        node = next(nodes)
        time.sleep(0.1)


def is_duplicate(error: Exception) -> bool:
    """A stream refuses an id that it has passed, so an XADD that names one is safe to repeat."""
    return "equal or smaller" in str(error)
