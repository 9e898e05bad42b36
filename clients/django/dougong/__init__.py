"""Named locks and the change feed of a Dougong cluster, for threads and asyncio."""

from .changes import Batch, Change, Changes
from .client import Client
from .errors import (
    AccessDenied,
    DougongError,
    Fenced,
    LockLost,
    LockNotAcquired,
    PositionGone,
    Unavailable,
)
from .locks import Lock

__all__ = [
    "AccessDenied",
    "Batch",
    "Change",
    "Changes",
    "Client",
    "DougongError",
    "Fenced",
    "Lock",
    "LockLost",
    "LockNotAcquired",
    "PositionGone",
    "Unavailable",
]
