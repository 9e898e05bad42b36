"""The exceptions of this package."""

from dougong.errors import (
    AccessDenied,
    DougongError,
    Fenced,
    LockLost,
    LockNotAcquired,
    Unavailable,
)

__all__ = [
    "AccessDenied",
    "DougongError",
    "Fenced",
    "LockLost",
    "LockNotAcquired",
    "OutcomeUnknown",
    "Unavailable",
]


class OutcomeUnknown(DougongError):
    """A transaction will be all or nothing after recovery, but it is not known which."""
