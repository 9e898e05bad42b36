"""The way into the library."""

from collections.abc import Callable, Sequence
from typing import Optional, Union

from .changes import COUNT, Changes, text_of
from .locks import TTL_SECONDS, Lock
from .nodes import TIMEOUT_SECONDS, checked, nodes_at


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

    def position(self) -> str:
        """Returns the position behind which all later changes lie."""
        return text_of(checked(self._nodes.insist(["CHANGES.POSITION"])))

    def changes(
        self,
        position: str,
        *,
        prefix: Union[str, bytes] = "",
        all_databases: bool = False,
        whole: bool = False,
        hold: bool = True,
        count: int = COUNT,
    ) -> Changes:
        """Returns the changes behind the position. With `whole`, no batch ends in a transaction."""
        options = ["PREFIX", prefix, "COUNT", count, *(["ALLDB"] if all_databases else [])]
        options += ["WHOLE"] if whole else []
        return Changes(self._nodes, position, options, whole and hold)
