"""Sends requests to whichever node answers, and never repeats one unless the caller says so."""

import functools
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Optional

import redis
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from redis.backoff import NoBackoff
from redis.retry import Retry

from .errors import DougongError, Unavailable

Command = Sequence[object]

# A node answers within its --request-timeout, which is 5 seconds by default.
TIMEOUT_SECONDS = 10.0
PAUSE_SECONDS = 0.05
PROBE_SECONDS = 1.0
# After these errors the same command may succeed. Newer redis-py has classes for the first two.
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "UNKNOWNRESULT", "ClusterDownError", "TryAgainError")


def has_code(reply: object, *codes: str) -> bool:
    return isinstance(reply, Exception) and (
        str(reply).startswith(codes) or type(reply).__name__ in codes
    )


@functools.lru_cache(maxsize=64)
def shared_client(url: str, seconds: float) -> Any:
    client = redis.Redis.from_url(
        url,
        socket_timeout=seconds,
        socket_connect_timeout=min(seconds, TIMEOUT_SECONDS),
        socket_keepalive=True,
        retry=Retry(NoBackoff(), 0),
    )
    client.response_callbacks.clear()  # They would try to parse the QUEUED of a transaction.
    return client


class Nodes:
    def __init__(self, urls: Sequence[str], timeout: float) -> None:
        self.urls = urls
        self.timeout = timeout
        self._current = 0

    @property
    def database(self) -> int:
        options = shared_client(self.urls[0], self.timeout).connection_pool.connection_kwargs
        return int(options.get("db", 0))

    @contextmanager
    def talking_to(self, node: int) -> Iterator[None]:
        """Turns the errors of redis-py into ours, and moves on from a node that has failed."""
        try:
            yield
        except (redis.ConnectionError, redis.TimeoutError) as error:
            self.pass_over(node)
            raise Unavailable(f"node {node + 1} of DOUGONG's LOCATION: {error}") from error
        except (redis.RedisError, UnicodeError) as error:
            if has_code(error, *PASSING):
                self.pass_over(node)
                raise Unavailable(str(error)) from error
            raise DougongError(str(error)) from error

    def pass_over(self, failed: int) -> None:
        self._current = (failed + 1) % len(self.urls)

    def send(
        self,
        commands: Sequence[Command],
        timeout: Optional[float] = None,
        node: Optional[int] = None,
    ) -> list[Any]:
        """Sends a pipeline once, and returns its replies, of which errors are exceptions.

        If this raises an exception, the commands may have run.
        """
        node = self._current if node is None else node
        client = shared_client(self.urls[node], timeout or self.timeout)
        pipeline = client.pipeline(transaction=False)
        for command in commands:
            pipeline.execute_command(*command)
        with self.talking_to(node):
            try:
                replies = list(pipeline.execute(raise_on_error=False))
            except BaseException:
                # After a signal, the next request would read the replies that are still to come.
                client.connection_pool.disconnect(inuse_connections=False)
                raise
        if has_code(replies[-1], *PASSING):
            self.pass_over(node)
        return replies

    def attempt(
        self,
        commands: Sequence[Command],
        timeout: Optional[float] = None,
        node: Optional[int] = None,
    ) -> Any:
        """Works like send, but returns the last reply, and raises Unavailable for a passing error."""
        reply = self.send(commands, timeout, node)[-1]
        if has_code(reply, *PASSING):
            raise Unavailable(str(reply))
        return reply

    def block(self, command: Command, seconds: float, probe: Callable[[int], None]) -> Any:
        """Runs a command that may wait so long, on a connection of its own.

        A node that stands still is as silent as one that waits, so `probe` asks it in between.
        """
        node, deadline = self._current, time.monotonic() + seconds + self.timeout
        pool = shared_client(self.urls[node], self.timeout).connection_pool
        connection = pool.connection_class(**pool.connection_kwargs)
        try:
            with self.talking_to(node):
                connection.send_command(*command)
                while not connection.can_read(timeout=PROBE_SECONDS):
                    if time.monotonic() >= deadline:
                        raise redis.TimeoutError("the wait has not ended in time")
                    probe(node)
                return connection.read_response()
        finally:
            connection.disconnect()

    def insist(self, *commands: Command) -> Any:
        """Repeats commands that may run twice, until each node has had its turn and time is up."""
        deadline = time.monotonic() + self.timeout
        failures = 0
        while True:
            try:
                return self.attempt(commands)
            except Unavailable:
                failures += 1
                if failures >= len(self.urls) and time.monotonic() >= deadline:
                    raise
            time.sleep(PAUSE_SECONDS)


def checked(reply: Any) -> Any:
    if isinstance(reply, Exception):
        raise DougongError(str(reply)) from reply
    return reply


@functools.lru_cache(maxsize=8)
def nodes_of(urls: tuple[str, ...], timeout: float) -> Nodes:
    try:
        databases = {Nodes([url], timeout).database for url in urls}
    except ValueError as error:
        raise ImproperlyConfigured(f"DOUGONG's LOCATION: {error}") from error
    if len(databases) > 1:
        raise ImproperlyConfigured("DOUGONG's LOCATION must name one database on all nodes")
    return Nodes(urls, timeout)


def get_nodes() -> Nodes:
    options = getattr(settings, "DOUGONG", None)
    if not isinstance(options, dict) or not options.get("LOCATION"):
        raise ImproperlyConfigured('set DOUGONG = {"LOCATION": ["redis://HOST:7379/0", ...]}')
    unknown = sorted(set(options) - {"LOCATION", "TIMEOUT"})
    timeout = options.get("TIMEOUT", TIMEOUT_SECONDS)
    if unknown:
        raise ImproperlyConfigured(f"DOUGONG takes LOCATION and TIMEOUT, not {', '.join(unknown)}")
    if not isinstance(timeout, (int, float)) or timeout <= 0:
        raise ImproperlyConfigured("DOUGONG's TIMEOUT must be a number of seconds above 0")
    location = options["LOCATION"]
    urls = location.split(",") if isinstance(location, str) else location
    return nodes_of(tuple(url.strip() for url in urls), float(timeout))
