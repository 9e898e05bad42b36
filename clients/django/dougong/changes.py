"""An iterator over the change feed, which goes on through whichever node answers."""

import asyncio
import re
from typing import Any, NamedTuple, Optional, Union

from .calls import is_on_event_loop
from .errors import DougongError, PositionGone
from .nodes import Command, Nodes, checked, has_code, nodes_at

COUNT = 1000
HELD_CHANGES_MAX = 1_000_000
# Even an idle feed yields this often, so that a stored position does not grow old.
WAIT_SECONDS = 1.0


class Change(NamedTuple):
    """A flush has `slots` instead of a key and a type. Only short strings have a `value`."""

    event: str
    database: int
    key: Optional[bytes]
    type: Optional[str]
    version: int
    value: Optional[bytes] = None
    slots: Optional[range] = None


class Batch(NamedTuple):
    """`position` lies behind the changes, and `behind` counts the groups that may have more."""

    changes: list[Change]
    position: str
    behind: int
    is_whole: bool


def text_of(word: Union[str, bytes]) -> str:
    """A URL may have asked redis-py to decode all replies."""
    return word.decode() if isinstance(word, bytes) else word


def change_of(fields: list[Any]) -> Change:
    event, database, key, kind, version, value = fields
    if key is None:
        slots = range(value[0], value[1] + 1)
        return Change(text_of(event), database, None, None, int(version), slots=slots)
    return Change(text_of(event), database, key, text_of(kind), int(version), value)


class Changes:
    """Yields batches for ever. After an exception or a cancelled wait it goes on where it was."""

    def __init__(self, nodes: Nodes, position: str, options: Command, holds: bool) -> None:
        wait_ms = max(1, int(1000 * min(WAIT_SECONDS, nodes.timeout / 2)))
        # One binary value would stop a reader that decodes its replies.
        urls = [re.sub(r"(?<=[?&])decode_responses=[^&]*", "", url) for url in nodes.urls]
        self._nodes = nodes_at(urls, nodes.timeout)
        self._options = [*options, "BLOCK", wait_ms]
        self._holds = holds
        self._yielded = self._read = position
        self._held: list[Change] = []

    def _ask(self, position: str) -> Any:
        reply = self._nodes.insist(["CHANGES.READ", position, *self._options])
        if has_code(reply, "GONE"):
            raise PositionGone(str(reply)) from reply
        return checked(reply)

    def _take(self, reply: Any) -> Batch:
        position, is_whole, changes, behind = reply[:4]
        if len(self._held) + len(changes) > HELD_CHANGES_MAX:
            raise DougongError(
                f"no position is whole within {HELD_CHANGES_MAX} changes; pass hold=False"
            )
        self._held += [change_of(fields) for fields in changes]
        self._read = text_of(position)
        if behind > 0 and not changes:
            self._nodes.move_on()  # Another node may reach the group that this one does not.
        if self._holds and not is_whole:
            return Batch([], self._yielded, max(behind, 1), False)
        batch = Batch(self._held, self._read, behind, bool(is_whole))
        self._held, self._yielded = [], self._read
        return batch

    def __iter__(self) -> "Changes":
        return self

    def __next__(self) -> Batch:
        if is_on_event_loop():
            raise RuntimeError("waiting for changes would stop the event loop; use `async for`")
        return self._take(self._ask(self._read))

    def __aiter__(self) -> "Changes":
        return self

    async def __anext__(self) -> Batch:
        return self._take(await asyncio.to_thread(self._ask, self._read))
