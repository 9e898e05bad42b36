"""The lock of the package dougong, on the nodes that the settings name."""

import logging
from collections.abc import Callable
from typing import Any, Optional

from dougong.locks import TTL_SECONDS, Lock

from .nodes import get_nodes


class dougong_lock(Lock):
    """The settings are read at each acquisition, so a decorator works before Django is set up."""

    logger = logging.getLogger("django_dougong")

    def __init__(
        self,
        name: str,
        *,
        ttl: float = TTL_SECONDS,
        blocking: bool = True,
        timeout: Optional[float] = None,
        on_lost: Optional[Callable[[Any], object]] = None,
    ) -> None:
        super().__init__(
            get_nodes, name, ttl=ttl, blocking=blocking, timeout=timeout, on_lost=on_lost
        )
