"""Named locks of a Dougong cluster, for threads and asyncio."""

from .client import Client
from .errors import AccessDenied, DougongError, Fenced, LockLost, LockNotAcquired, Unavailable
from .locks import Lock

__all__ = [
    "AccessDenied",
    "Client",
    "DougongError",
    "Fenced",
    "Lock",
    "LockLost",
    "LockNotAcquired",
    "Unavailable",
]
