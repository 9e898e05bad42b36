"""The way into the library."""

from collections.abc import Callable, Sequence
from typing import Optional, Union

from .locks import TTL_SECONDS, Lock
from .nodes import TIMEOUT_SECONDS, nodes_at


class Client:
    """The nodes of one cluster. It connects on demand, and serves all threads, loops and forks."""

    def __init__(
        self, urls: Union[str, Sequence[str]], *, timeout: float = TIMEOUT_SECONDS
    ) -> None:
        self._nodes = nodes_at(urls, timeout)

    def lock(
        self,
        name: str,
        *,
        ttl: float = TTL_SECONDS,
        blocking: bool = True,
        timeout: Optional[float] = None,
        on_lost: Optional[Callable[[Lock], object]] = None,
    ) -> Lock:
        """Returns a lock that is not acquired yet."""
        return Lock(
            lambda: self._nodes, name, ttl=ttl, blocking=blocking, timeout=timeout, on_lost=on_lost
        )
