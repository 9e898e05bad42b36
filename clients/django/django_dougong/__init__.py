"""Locks, fenced writes and transactions over several databases, for Django on Dougong."""

from .errors import (
    AccessDenied,
    DougongError,
    Fenced,
    LockLost,
    LockNotAcquired,
    OutcomeUnknown,
    Unavailable,
)
from .guards import guarded
from .locks import dougong_lock
from .transactions import distributed_transaction

__all__ = [
    "AccessDenied",
    "DougongError",
    "Fenced",
    "LockLost",
    "LockNotAcquired",
    "OutcomeUnknown",
    "Unavailable",
    "distributed_transaction",
    "dougong_lock",
    "guarded",
]
