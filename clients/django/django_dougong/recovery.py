"""Ends the prepared transactions that dead or paused workers have left."""

import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from django.db import Error, connections

from . import decisions
from .errors import DougongError
from .nodes import get_nodes
from .prepared import Part, find_parts, is_postgresql


class Report(NamedTuple):
    text: str
    is_failure: bool


def parts_in(aliases: Sequence[str], failures: dict[str, str]) -> list[Part]:
    """One database that is down must not keep the others waiting."""
    parts = []
    for using in aliases:
        try:
            parts += find_parts(using)
        except Error as error:
            failures[using] = str(error).strip()
    return parts


def recover_part(part: Part, origin: str) -> Iterator[Report]:
    where = f"{part.using}: {part.name}"
    if not part.name.startswith(f"{origin}:"):
        yield Report(f"{where}: its decision is in another cluster or database than {origin}", True)
        return
    commits = decisions.has_committed(get_nodes(), part.transaction_id)
    try:
        if part.finish(commits):
            yield Report(f"{where}: {'committed' if commits else 'rolled back'}", False)
    except Error as error:
        yield Report(f"{where}: {str(error).strip()}", True)


def recover(aliases: Sequence[str] = (), grace: float = 2.0) -> Iterator[Report]:
    """Takes those that stay prepared for `grace` seconds. Aborting a slow worker is safe, too."""
    aliases = [using for using in aliases or connections if is_postgresql(using)]
    failures: dict[str, str] = {}
    parts = parts_in(aliases, failures)
    if parts:
        time.sleep(grace)
        remaining = set(parts_in(aliases, failures))
        parts = [part for part in parts if part in remaining]
    yield from (Report(f"{using}: {error}", True) for using, error in failures.items())
    try:
        origin = decisions.origin_of(get_nodes()) if parts else ""
        for part in parts:
            yield from recover_part(part, origin)
    except DougongError as error:
        yield Report(f"Dougong: {error}", True)
