"""The exceptions of this package."""


class DougongError(Exception):
    """Dougong has refused a request. This is also the base of the other exceptions."""


class Unavailable(DougongError):
    """No node has given an answer in time."""


class AccessDenied(DougongError):
    """A password is wrong, a right is missing, or a certificate was refused. No retry mends it."""


class LockNotAcquired(DougongError):
    """Another holds the lock, and the time to wait for it is up."""


class LockLost(DougongError):
    """The lock has ended before it was released. What was committed under it stays."""


class Fenced(LockLost):
    """A block was refused and has changed nothing, because another has taken over."""


class PositionGone(DougongError):
    """The history lacks the changes behind a position. Take a new one, and copy the keys again."""
