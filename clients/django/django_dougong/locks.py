"""A named lock of Dougong, with a thread that keeps its lease."""

import functools
import inspect
import logging
import math
import os
import socket
import threading
import time
import uuid
from collections.abc import Callable
from types import TracebackType
from typing import Any, Optional, TypeVar, cast

from .errors import DougongError, Fenced, LockLost, LockNotAcquired, Unavailable
from .nodes import PAUSE_SECONDS, Command, Nodes, checked, get_nodes

Function = TypeVar("Function", bound=Callable[..., Any])
logger = logging.getLogger("django_dougong")

# The rest of a lease allows for clocks that run at different rates.
TRUSTED_PART = 7 / 8
RENEWALS_PER_LEASE = 3
# Dougong limits one wait, so a longer one asks again after this time.
WAIT_SECONDS_MAX = 24 * 3600.0


def now() -> float:
    """Unlike time.monotonic, this counts the time in which a Linux machine is suspended."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def milliseconds(seconds: float) -> int:
    return math.ceil(seconds * 1000)


class Grant:
    """One hold of a lock, from its grant to its release."""

    def __init__(self, lock: "dougong_lock", owner: str, reply: list[Any], sent: float) -> None:
        token, lease_ms, waited_ms = reply
        self.lock = lock
        self.owner = owner
        self.pid = os.getpid()
        self.token = int(token)
        self.trusted_until = sent + (waited_ms + lease_ms * TRUSTED_PART) / 1000
        self.has_ended = False
        self.is_releasing = threading.Event()

    def command(self, verb: str) -> Command:
        return (verb, self.lock.name, self.owner, self.token)

    def take_renewal(self, sent: float, left_ms: int) -> None:
        self.has_ended = self.has_ended or left_ms == 0
        self.trusted_until = max(self.trusted_until, sent + left_ms * TRUSTED_PART / 1000)

    @property
    def is_lost(self) -> bool:
        self.has_ended = self.has_ended or now() > self.trusted_until
        return self.has_ended

    def keep(self, nodes: Nodes) -> None:
        """Runs in the thread. A node that hangs must leave time to ask the next one."""
        period = self.lock.ttl / RENEWALS_PER_LEASE
        pause = period
        while not self.is_releasing.wait(pause) and not self.is_lost:
            sent = now()
            try:
                reply = nodes.attempt([self.command("LOCK.EXTEND")], timeout=period / 2)
                self.take_renewal(sent, checked(reply))
                pause = 0 if self.has_ended else period
            except DougongError:
                pause = PAUSE_SECONDS
        if not self.is_releasing.is_set():
            logger.warning("lock %r with token %d is lost", self.lock.name, self.token)
            if self.lock.on_lost is not None:
                self.lock.on_lost(self.lock)

    def release(self, nodes: Nodes) -> bool:
        """Returns whether the lock has been held all along, as far as that can be known."""
        was_trusted = not self.is_lost
        self.is_releasing.set()
        try:
            return bool(checked(nodes.attempt([self.command("LOCK.RELEASE")])))
        except DougongError:
            pass
        try:
            # The first attempt may have released it, so 0 proves nothing now.
            return bool(checked(nodes.insist(self.command("LOCK.RELEASE")))) or was_trusted
        except DougongError as error:
            logger.warning("lock %r stays until its lease ends: %s", self.lock.name, error)
            return was_trusted


class dougong_lock:
    """An exclusive lock over all workers, as a context manager or a decorator.

    One object serves one thread at a time, and is not reentrant. A decorated function gets a new
    one for each call. `on_lost` runs in the thread that keeps the lease.
    """

    def __init__(
        self,
        name: str,
        *,
        ttl: float = 30.0,
        blocking: bool = True,
        timeout: Optional[float] = None,
        on_lost: Optional[Callable[["dougong_lock"], object]] = None,
    ) -> None:
        if not isinstance(name, str):
            raise TypeError('a lock needs a name, as in @dougong_lock("name")')
        if not 0 < ttl < math.inf or (timeout is not None and not timeout >= 0):
            raise ValueError("ttl must be above 0 seconds, and timeout at least 0")
        if not blocking and timeout is not None:
            raise ValueError("a lock that does not block takes no timeout")
        self.name = name
        self.ttl = ttl
        self.on_lost = on_lost
        self.timeout = 0.0 if not blocking else math.inf if timeout is None else timeout
        self._grant: Optional[Grant] = None
        self._in_use = threading.Lock()

    def _held(self) -> Grant:
        if self._grant is None:
            raise RuntimeError(f"lock {self.name!r} has not been acquired")
        return self._grant

    @property
    def token(self) -> int:
        """This is higher than the token of every earlier holder."""
        return self._held().token

    @property
    def lost(self) -> bool:
        """This is true once the lease has ended, or may have. It asks no node."""
        return self._held().is_lost

    def check(self) -> None:
        """Raises LockLost if `lost` is true."""
        if self.lost:
            raise LockLost(f"lock {self.name!r} with token {self.token} is lost")

    def confirm(self) -> None:
        """Asks Dougong, and raises Fenced unless the token holds the lock."""
        grant, sent = self._held(), now()
        left_ms = checked(get_nodes().insist(grant.command("LOCK.EXTEND")))
        grant.take_renewal(sent, left_ms)
        if left_ms == 0:
            raise Fenced(f"token {grant.token} does not hold lock {self.name!r} any more")

    def _wait(self, nodes: Nodes) -> Optional[Grant]:
        """Asking again under the same owner keeps the place in the queue, or finds the grant."""
        owner = f"{socket.gethostname()}:{os.getpid()}:{uuid.uuid4().hex}"
        words = ("LOCK.ACQUIRE", self.name, owner, "TTL", milliseconds(self.ttl))
        deadline = now() + self.timeout
        wait = 0.0  # A try needs no connection of its own, so it comes first.
        failures: list[float] = []  # their times, since the last answer

        def probe(node: int) -> None:
            """No grant has this token, but only the leader of the lock's group can say so."""
            checked(nodes.attempt([("LOCK.EXTEND", self.name, owner, 1)], node=node))
            failures.clear()

        while True:
            sent = now()
            try:
                if wait:
                    reply = nodes.block((*words, "WAIT", milliseconds(wait)), wait, probe)
                else:
                    reply = checked(nodes.attempt([words]))
                if reply is not None:
                    return Grant(self, owner, reply, sent)
                if now() >= deadline:
                    return None
                failures.clear()
            except Unavailable:
                failures.append(now())
                if len(failures) >= len(nodes.urls) and now() >= failures[0] + nodes.timeout:
                    raise
                time.sleep(PAUSE_SECONDS)
            wait = min(max(deadline - now(), 0), WAIT_SECONDS_MAX)

    def acquire(self) -> bool:
        """Returns False if the lock was not granted in time."""
        nodes = get_nodes()
        # A second thread would put its token in the place of the first one's.
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(f"this object holds or awaits lock {self.name!r} already")
        try:
            self._grant = grant = self._wait(nodes)
        finally:
            if self._grant is None:
                self._in_use.release()
        if grant is not None:
            name = f"dougong_lock {self.name}"
            threading.Thread(target=grant.keep, args=[nodes], name=name, daemon=True).start()
        return grant is not None

    def release(self) -> None:
        """Raises LockLost if the lock had ended before. A forked child leaves it to its parent."""
        grant, self._grant = self._held(), None
        self._in_use.release()
        if grant.pid == os.getpid() and not grant.release(get_nodes()):
            raise LockLost(f"lock {self.name!r} with token {grant.token} ended before its release")

    def __enter__(self) -> "dougong_lock":
        if not self.acquire():
            raise LockNotAcquired(f"another holds lock {self.name!r}")
        return self

    def __exit__(
        self,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        try:
            self.release()
        except LockLost:
            if kind is None:
                raise

    def __call__(self, function: Function) -> Function:
        tests = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
        if any(test(function) for test in tests):
            raise TypeError("the body of a coroutine or generator would run without the lock")

        @functools.wraps(function)
        def locked(*args: Any, **kwargs: Any) -> Any:
            with dougong_lock(self.name, ttl=self.ttl, timeout=self.timeout, on_lost=self.on_lost):
                return function(*args, **kwargs)

        return cast(Function, locked)
