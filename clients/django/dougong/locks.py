"""A named lock of Dougong, with a thread that keeps its lease.

Async code uses the same blocking requests, each in a thread of its own. In a pool of threads the
waiters could take all places, and leave none for the release that they wait for.
"""

import asyncio
import copy
import functools
import inspect
import logging
import math
import os
import socket
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from types import TracebackType
from typing import Any, Optional, TypeVar, cast

from . import calls
from .calls import Function
from .errors import DougongError, Fenced, LockLost, LockNotAcquired
from .nodes import PAUSE_SECONDS, Command, Failures, Nodes, checked

Result = TypeVar("Result")
AnyLock = TypeVar("AnyLock", bound="Lock")

TTL_SECONDS = 30.0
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


def in_thread(work: Callable[[], Result], *, daemon: bool = False) -> "Future[Result]":
    """The work goes on to its end even if the task that awaits it is cancelled."""
    future: "Future[Result]" = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, name="dougong request", daemon=daemon).start()
    return future


class Abandoned(Exception):
    """The task that has waited for a lock is cancelled."""


class Grant:
    """One hold of a lock, from its grant to its release."""

    def __init__(
        self, lock: "Lock", nodes: Nodes, owner: str, reply: list[Any], sent: float
    ) -> None:
        token, lease_ms, waited_ms = reply
        self.lock = lock
        self.nodes = nodes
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

    def keep(self) -> None:
        """Runs in the thread. A node that hangs must leave time to ask the next one."""
        period = self.lock.ttl / RENEWALS_PER_LEASE
        pause, cause = period, ""
        while not self.is_releasing.wait(pause) and not self.is_lost:
            sent = now()
            try:
                reply = self.nodes.attempt([self.command("LOCK.EXTEND")], timeout=period / 2)
                self.take_renewal(sent, checked(reply))
                pause, cause = 0 if self.has_ended else period, ""
            except DougongError as error:
                pause, cause = PAUSE_SECONDS, f": {error}"
        if not self.is_releasing.is_set():
            self.lock.logger.warning(
                "lock %r with token %d is lost%s", self.lock.name, self.token, cause
            )
            if self.lock.on_lost is not None:
                self.lock.on_lost(self.lock)

    def release(self) -> bool:
        """Returns whether the lock has been held all along, as far as that can be known."""
        was_trusted = not self.is_lost
        self.is_releasing.set()
        try:
            return bool(checked(self.nodes.attempt([self.command("LOCK.RELEASE")])))
        except DougongError:
            pass
        try:
            # The first attempt may have released it, so 0 proves nothing now.
            return bool(checked(self.nodes.insist(self.command("LOCK.RELEASE")))) or was_trusted
        except DougongError as error:
            self.lock.logger.warning(
                "lock %r stays until its lease ends: %s", self.lock.name, error
            )
            return was_trusted


def give_back(waiting: "Future[Optional[Grant]]") -> None:
    """Releases a grant that has come for a cancelled task."""
    grant = None if waiting.exception() else waiting.result()
    if grant is not None:
        in_thread(grant.release)


class Lock:
    """An exclusive lock over all workers, for `with`, `async with`, or as a decorator.

    One object serves one thread or task at a time, and is not reentrant. A decorated function gets
    a new one for each call. `on_lost` runs in the thread that keeps the lease.
    """

    logger = logging.getLogger("dougong")

    def __init__(
        self,
        find_nodes: Callable[[], Nodes],
        name: str,
        *,
        ttl: float,
        blocking: bool,
        timeout: Optional[float],
        on_lost: Optional[Callable[["Lock"], object]],
    ) -> None:
        if not isinstance(name, str):
            raise TypeError("a lock needs a name, which is a string, also as a decorator")
        if calls.is_async(on_lost):
            raise TypeError("on_lost runs in a thread, so it must be a plain function")
        if not 0 < ttl < math.inf or (timeout is not None and not timeout >= 0):
            raise ValueError("ttl must be above 0 seconds, and timeout at least 0")
        if not blocking and timeout is not None:
            raise ValueError("a lock that does not block takes no timeout")
        self.name = name
        self.ttl = ttl
        self.on_lost = on_lost
        self.timeout = 0.0 if not blocking else math.inf if timeout is None else timeout
        self._find_nodes = find_nodes
        self._grant: Optional[Grant] = None
        self._in_use = threading.Lock()

    def _unused_copy(self) -> "Lock":
        lock = copy.copy(self)
        lock._grant, lock._in_use = None, threading.Lock()
        return lock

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
        left_ms = checked(grant.nodes.insist(grant.command("LOCK.EXTEND")))
        grant.take_renewal(sent, left_ms)
        if left_ms == 0:
            raise Fenced(f"token {grant.token} does not hold lock {self.name!r} any more")

    async def confirm_async(self) -> None:
        await asyncio.wrap_future(in_thread(self.confirm, daemon=True))

    def _wait(self, nodes: Nodes, is_abandoned: threading.Event) -> Optional[Grant]:
        """Asking again under the same owner keeps the place in the queue, or finds the grant."""
        owner = f"{socket.gethostname()}:{os.getpid()}:{uuid.uuid4().hex}"
        words = ("LOCK.ACQUIRE", self.name, owner, "TTL", milliseconds(self.ttl))
        deadline = now() + self.timeout
        wait = 0.0  # A try needs no connection of its own, so it comes first.
        failures = Failures(nodes)

        def probe(node: int) -> None:
            """No grant has this token, but only the leader of the lock's group can say so."""
            if is_abandoned.is_set():
                raise Abandoned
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
                    return Grant(self, nodes, owner, reply, sent)
                if now() >= deadline or is_abandoned.is_set():
                    return None
                failures.clear()
            except Abandoned:
                deadline = now()  # A last try finds a grant that was on its way.
            except DougongError as error:
                failures.pause_or_raise(error, time.monotonic())
            wait = min(max(deadline - now(), 0), WAIT_SECONDS_MAX)

    def _take(self, nodes: Nodes, is_abandoned: threading.Event) -> Optional[Grant]:
        grant = self._wait(nodes, is_abandoned)
        if grant is not None:
            name = f"dougong_lock {self.name}"
            threading.Thread(target=grant.keep, name=name, daemon=True).start()
        return grant

    @contextmanager
    def _acquiring(self) -> Iterator[Nodes]:
        nodes = self._find_nodes()
        # A second thread or task would put its token in the place of the first one's.
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(f"this object holds or awaits lock {self.name!r} already")
        try:
            yield nodes
        finally:
            if self._grant is None:
                self._in_use.release()

    def acquire(self) -> bool:
        """Returns False if the lock was not granted in time."""
        if self.timeout > 0 and calls.is_on_event_loop():
            raise RuntimeError(
                f"waiting for lock {self.name!r} would stop the event loop, and so its holder; "
                "use `async with`, acquire_async(), or decorate an `async def`"
            )
        with self._acquiring() as nodes:
            self._grant = grant = self._take(nodes, threading.Event())
        return grant is not None

    async def acquire_async(self) -> bool:
        """A cancelled task leaves the queue, and passes on a grant that has come meanwhile."""
        is_abandoned = threading.Event()
        with self._acquiring() as nodes:
            waiting = in_thread(lambda: self._take(nodes, is_abandoned), daemon=True)
            try:
                self._grant = grant = await asyncio.wrap_future(waiting)
            except BaseException:
                is_abandoned.set()
                waiting.add_done_callback(give_back)
                raise
        return grant is not None

    def _let_go(self) -> Grant:
        grant, self._grant = self._held(), None
        self._in_use.release()
        return grant

    def _end(self, grant: Grant) -> None:
        if grant.pid == os.getpid() and not grant.release():
            raise LockLost(f"lock {self.name!r} with token {grant.token} ended before its release")

    def release(self) -> None:
        """Raises LockLost if the lock had ended before. A forked child leaves it to its parent."""
        self._end(self._let_go())

    async def release_async(self) -> None:
        grant = self._let_go()
        await asyncio.wrap_future(in_thread(lambda: self._end(grant)))

    def __enter__(self: AnyLock) -> AnyLock:
        if not self.acquire():
            raise LockNotAcquired(f"another holds lock {self.name!r}")
        return self

    async def __aenter__(self: AnyLock) -> AnyLock:
        if not await self.acquire_async():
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

    async def __aexit__(
        self,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        try:
            await self.release_async()
        except LockLost:
            if kind is None:
                raise

    def __call__(self, function: Function) -> Function:
        calls.refuse_generator(function, "the lock")
        wraps_async = calls.is_async(function, unwraps=True)

        @functools.wraps(function)
        async def locked_async(*args: Any, **kwargs: Any) -> Any:
            async with self._unused_copy():
                result = function(*args, **kwargs)
                return await result if inspect.isawaitable(result) else result

        @functools.wraps(function)
        def locked(*args: Any, **kwargs: Any) -> Any:
            # Outside a loop, a plain wrapper around a coroutine may be one that runs it to its end.
            if calls.is_async_dispatch(function, args) or (
                wraps_async and calls.is_on_event_loop()
            ):
                return locked_async(*args, **kwargs)
            with self._unused_copy():
                return calls.finished(function, function(*args, **kwargs), "the lock")

        return cast(Function, locked_async if calls.is_async(function) else locked)
