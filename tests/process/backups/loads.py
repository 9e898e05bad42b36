"""The tests that send the commands of a load themselves share these."""

from typing import Any, Sequence

import helpers  # noqa: F401
from lib import Client, ReplyError, wait_until
from members import SETTLE_SECONDS, Member, Members

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
TRANSIENT = ("TRYAGAIN", "CLUSTERDOWN", "UNKNOWNRESULT")


def settled(client: Client | Member, *words: object) -> Any:
    """Repeats a command that may be repeated while groups elect their leaders."""
    replies = []

    def is_final() -> bool:
        replies.append(client.call(*words))
        return not (isinstance(replies[-1], ReplyError) and replies[-1].startswith(TRANSIENT))

    wait_until(is_final, SETTLE_SECONDS, f"an answer to {words[0]}")
    return replies[-1]


def order(client: Client | Member, *words: object) -> Any:
    return settled(client, "DOUGONG", "LOAD", *words)


def empty(count: int, groups: int | None = None, more: Sequence[str] = ()) -> Members:
    cluster = Members(count, groups, more).start()
    settled(cluster.nodes[0], "FLUSHALL")
    return cluster
