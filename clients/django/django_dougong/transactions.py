"""Two-phase commit over PostgreSQL databases, with one EXEC in Dougong as the decision."""

import logging
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Any, NoReturn, Optional

from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, Error, connections, transaction
from dougong import Lock
from dougong.nodes import Nodes, has_code, kind_of

from . import decisions
from .blocks import Block
from .errors import DougongError, Fenced, OutcomeUnknown
from .guards import raise_token
from .nodes import get_nodes
from .prepared import Part, check_can_prepare
from .writes import Writes

logger = logging.getLogger("django_dougong")


class Coordinator:
    def __init__(self, nodes: Nodes, aliases: Sequence[str], lock: Optional[Lock]) -> None:
        self.nodes = nodes
        self.lock = lock
        self.id = decisions.new_id(nodes)
        self.parts = [Part(using, f"{self.id}:{at}") for at, using in enumerate(aliases)]
        self.prepared: list[Part] = []  # also one whose PREPARE has failed, as it may be prepared
        self.hooks: dict[str, list[Any]] = {}
        self.may_commit = False

    def prepare(self) -> None:
        for part in self.parts:
            self.prepared.append(part)
            part.prepare()
            # The end of the atomic block would run the on_commit hooks, before any decision.
            connection = connections[part.using]
            self.hooks[part.using], connection.run_on_commit = connection.run_on_commit, []

    def decide(self, writes: Writes) -> None:
        """Returns if the transaction has committed."""
        guards = decisions.commit_commands(self.id)
        if self.lock is not None:
            guards.append(("FENCE", self.lock.name, self.lock.token))
        self.may_commit = True
        try:
            replies = self.nodes.send([("MULTI", "STRICT"), *guards, *writes.commands, ("EXEC",)])
        except DougongError as error:
            return self.find_out(error)
        if isinstance(replies[-1], list):
            writes.replies = replies[-1][len(guards) :]
        elif has_code(replies[-1], "UNKNOWNRESULT"):
            self.find_out(replies[-1])
        else:
            self.may_commit = False
            self.refuse(next(reply for reply in replies if isinstance(reply, Exception)))

    def refuse(self, cause: Exception) -> NoReturn:
        text = f"transaction {self.id} is rolled back: {cause}"
        if has_code(cause, "FENCED"):
            raise Fenced(text) from cause
        raise kind_of(cause)(text) from cause

    def find_out(self, cause: Exception) -> None:
        try:
            self.may_commit = decisions.has_committed(self.nodes, self.id)
        except DougongError as error:
            raise OutcomeUnknown(f"transaction {self.id} is left to dougong_recover") from error
        if not self.may_commit:
            self.refuse(cause)

    def finish(self, commits: bool) -> list[Part]:
        """Returns the parts that are finished. The outcome stands, so an error is only logged."""
        finished = []
        for part in self.prepared:
            try:
                part.finish(commits)
                finished.append(part)
            except Error as error:
                logger.error(
                    "%s in %r is left to dougong_recover: %s", part.name, part.using, error
                )
        return finished

    def complete(self, writes: Writes) -> None:
        finished = self.finish(commits=True)
        writes.is_complete = finished == self.parts
        if writes.is_complete:
            with suppress(DougongError):
                decisions.forget(self.nodes, self.id)
        for part in finished:
            connection = connections[part.using]
            connection.run_on_commit = self.hooks[part.using]
            connection.run_and_clear_commit_hooks()


def transaction_steps(aliases: Sequence[str], lock: Optional[Lock]) -> Iterator[Writes]:
    # One order of databases keeps two holders from waiting for each other's rows of tokens.
    ordered = sorted(set(aliases or [DEFAULT_DB_ALIAS]))
    places = {check_can_prepare(using) for using in ordered}
    if lock is not None and len(places) < len(ordered):
        raise ImproperlyConfigured(
            f"two of {ordered} are one database, and would wait for each other's row of the token"
        )
    coordinator, writes = Coordinator(get_nodes(), ordered, lock), Writes()
    try:
        with ExitStack() as blocks:
            for using in ordered:
                blocks.enter_context(transaction.atomic(using))
                if lock is not None:
                    raise_token(lock, using)
            if lock is not None:
                lock.confirm()
            yield writes
            coordinator.prepare()
        coordinator.decide(writes)
    except BaseException:
        if not coordinator.may_commit:
            coordinator.finish(commits=False)
        raise
    finally:
        writes.is_open = False
    coordinator.complete(writes)


def distributed_transaction(*aliases: str, lock: Optional[Lock] = None) -> Block[Writes]:
    """Makes what the block does in these databases, and the writes that it queues, all or nothing.

    With a lock, each database is guarded as by `guarded`, and the decision is fenced. Any exception
    but OutcomeUnknown, and those of on_commit hooks and signals, means that nothing was committed.
    """
    return Block("the distributed transaction", lambda: transaction_steps(aliases, lock))
