"""Sends requests to whichever node answers, and never repeats one unless the caller says so."""

import functools
import math
import os
import re
import ssl
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Optional, Union

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from .errors import AccessDenied, DougongError, Unavailable

Command = Sequence[object]

# A node answers within its --request-timeout, which is 5 seconds by default.
TIMEOUT_SECONDS = 10.0
PAUSE_SECONDS = 0.05
PROBE_SECONDS = 1.0
# After these errors the same command may succeed. Newer redis-py has classes for the first two.
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "UNKNOWNRESULT", "ClusterDownError", "TryAgainError")
# redis-py replaces some of these codes by classes, depending on its version, and drops EXECABORT.
DENIED = (
    "WRONGPASS",
    "AuthenticationError",
    "NoPermissionError",
    "AUTH <password> called without",
    "Transaction discarded because of: NOPERM",
)
# These reasons of OpenSSL mean that one side has refused the other, not that a connection broke.
TLS_REFUSAL = re.compile(
    "CERTIFICATE|UNKNOWN_CA|ALERT_(HANDSHAKE_FAILURE|DECRYPT_ERROR)|KEY_VALUES"
)
TLS_FILES = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")
# Each thread needs a connection at once, but redis-py 8 refuses more than 100 by default.
CONNECTIONS_MAX = 2**31
REDIS_PY = tuple(int(number) for number in re.findall(r"\d+", redis.__version__)[:2])


def has_code(reply: object, *codes: str) -> bool:
    return isinstance(reply, Exception) and (
        str(reply).startswith(codes) or type(reply).__name__ in codes
    )


def is_tls_refusal(error: Optional[BaseException]) -> bool:
    """redis-py raises a ConnectionError of its own while it handles that of OpenSSL."""
    while isinstance(error, redis.ConnectionError):
        error = error.__cause__ or error.__context__
    reason = getattr(error, "reason", None) if isinstance(error, ssl.SSLError) else None
    return reason is not None and TLS_REFUSAL.search(reason) is not None


def kind_of(error: Exception) -> type[DougongError]:
    """Returns which of our exceptions stands for an error of redis-py."""
    if isinstance(error, DougongError):
        return type(error)
    if has_code(error, *DENIED) or is_tls_refusal(error):
        return AccessDenied
    if has_code(error, *PASSING) or isinstance(error, (redis.ConnectionError, redis.TimeoutError)):
        return Unavailable
    return DougongError


def checked(reply: Any) -> Any:
    if isinstance(reply, Exception):
        raise kind_of(reply)(str(reply)) from reply
    return reply


@functools.lru_cache(maxsize=64)
def shared_pool(url: str, seconds: float) -> Any:
    # redis-py 8 would choose RESP3, in which the notices of a lock arrive between the replies.
    protocol = {"protocol": 2} if REDIS_PY >= (5, 0) else {}
    return redis.ConnectionPool.from_url(
        url,
        max_connections=CONNECTIONS_MAX,
        socket_timeout=seconds,
        socket_connect_timeout=min(seconds, TIMEOUT_SECONDS),
        socket_keepalive=True,
        retry=Retry(NoBackoff(), 0),
        **protocol,
    )


@contextmanager
def borrowed(pool: Any) -> Iterator[Any]:
    connection = pool.get_connection() if REDIS_PY >= (5, 3) else pool.get_connection("")
    try:
        yield connection
    except BaseException:
        # The next request would read the replies that are still to come, or land inside MULTI.
        connection.disconnect()
        raise
    finally:
        pool.release(connection)


def exchange(connection: Any, commands: Sequence[Command]) -> list[Any]:
    """Returns the replies, of which errors are exceptions."""
    connection.send_packed_command(connection.pack_commands(commands), check_health=False)
    replies = []
    for _ in commands:
        try:
            replies.append(connection.read_response())
        except redis.ResponseError as error:
            replies.append(error)
    return replies


class Failures:
    """Counts the requests that have failed since the last answer, and says when to give up."""

    def __init__(self, nodes: "Nodes") -> None:
        self.nodes = nodes
        self.clear()

    def clear(self) -> None:
        self.count = 0
        self.since = 0.0

    def pause_or_raise(self, error: DougongError, began: float) -> None:
        """Each node gets its turn, also after a refused certificate, which may be one node's."""
        if self.count == 0:
            self.since = began
        self.count += 1
        has_tried_all = self.count >= len(self.nodes.urls)
        if isinstance(error, Unavailable):
            if has_tried_all and time.monotonic() >= self.since + self.nodes.timeout:
                raise error
            time.sleep(PAUSE_SECONDS)
        elif has_tried_all or not is_tls_refusal(error.__cause__):
            raise error


class Nodes:
    def __init__(self, urls: Sequence[str], timeout: float) -> None:
        self.urls = urls
        self.timeout = timeout
        self._current = 0

    @property
    def database(self) -> int:
        return int(shared_pool(self.urls[0], self.timeout).connection_kwargs.get("db", 0))

    @contextmanager
    def talking_to(self, node: int) -> Iterator[None]:
        """Turns the errors of redis-py into ours, and moves on from a node that has failed."""
        try:
            yield
        except (redis.RedisError, UnicodeError) as error:
            kind = kind_of(error)
            if kind is Unavailable or is_tls_refusal(error):
                self.pass_over(node)
            raise kind(f"node {node + 1} of {len(self.urls)}: {error}") from error

    def pass_over(self, failed: int) -> None:
        self._current = (failed + 1) % len(self.urls)

    def move_on(self) -> None:
        self.pass_over(self._current)

    def send(
        self,
        commands: Sequence[Command],
        timeout: Optional[float] = None,
        node: Optional[int] = None,
    ) -> list[Any]:
        """Sends a pipeline once, and returns its replies, of which errors are exceptions.

        If this raises an exception, the commands may have run. Commands behind MULTI are sent only
        once that has succeeded, or each would run by itself; if it fails, its error is all replies.
        """
        node = self._current if node is None else node
        pool = shared_pool(self.urls[node], timeout or self.timeout)
        is_transaction = commands[0][0] == "MULTI"
        replies: list[Any] = []
        try:
            with self.talking_to(node), borrowed(pool) as connection:
                if is_transaction:
                    replies.append(checked(*exchange(connection, commands[:1])))
                replies += exchange(connection, commands[len(replies) :])
        except DougongError as error:
            if replies or not is_transaction:
                raise
            replies = [error]
        if isinstance(replies[-1], Exception) and kind_of(replies[-1]) is Unavailable:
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
        if isinstance(reply, DougongError):
            raise reply
        if has_code(reply, *PASSING):
            raise Unavailable(str(reply))
        return reply

    def block(self, command: Command, seconds: float, probe: Callable[[int], None]) -> Any:
        """Runs a command that may wait so long, on a connection of its own.

        A node that stands still is as silent as one that waits, so `probe` asks it in between.
        """
        node, deadline = self._current, time.monotonic() + seconds + self.timeout
        pool = shared_pool(self.urls[node], self.timeout)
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
        failures, began = Failures(self), time.monotonic()
        while True:
            try:
                return self.attempt(commands)
            except DougongError as error:
                failures.pause_or_raise(error, began)


def check_url(url: str, timeout: float) -> None:
    """Finds the slips that would otherwise look like a node that is down."""
    try:
        pool = shared_pool(url, timeout)
        pool.connection_class(**pool.connection_kwargs)
    except (TypeError, redis.RedisError) as error:
        raise ValueError(f"a URL has an unusable option: {error}") from error
    for option in TLS_FILES:
        path = pool.connection_kwargs.get(option)
        if path is not None and not os.access(path, os.R_OK):
            raise ValueError(f"cannot read {path!r}, the {option} of a URL")


@functools.lru_cache(maxsize=8)
def shared_nodes(urls: tuple[str, ...], timeout: float) -> Nodes:
    for url in urls:
        check_url(url, timeout)
    if len({Nodes([url], timeout).database for url in urls}) != 1:
        raise ValueError("the URLs must name one database on all nodes")
    return Nodes(urls, timeout)


def nodes_at(location: Union[str, Sequence[str]], timeout: float) -> Nodes:
    """Takes URLs in a list, or with commas between them. Raises ValueError for unusable ones."""
    if not isinstance(timeout, (int, float)) or not 0 < timeout < math.inf:
        raise ValueError("the timeout must be a number of seconds above 0")
    if not location:
        raise ValueError("give at least one URL, such as redis://127.0.0.1:7379")
    urls = location.split(",") if isinstance(location, str) else location
    return shared_nodes(tuple(url.strip() for url in urls), float(timeout))
