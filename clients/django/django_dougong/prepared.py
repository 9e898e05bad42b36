"""PostgreSQL's prepared transactions. Each is named by the id of its whole and its position."""

import re
import time
from typing import NamedTuple

from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, connections
from django.db.transaction import TransactionManagementError
from dougong.nodes import PAUSE_SECONDS

from .decisions import PREFIX

NAME = re.compile(rf"({PREFIX}:[0-9a-f]+:\d+:[0-9a-f]+):\d+")
UNDEFINED_OBJECT = "42704"
# Another session is just finishing the prepared transaction.
BUSY = "55000"
BUSY_TRIES = 40


class Part(NamedTuple):
    using: str
    name: str

    @property
    def transaction_id(self) -> str:
        return self.name.rpartition(":")[0]

    def run(self, verb: str) -> str:
        """These statements take no parameters, but a name that fits NAME needs no escaping."""
        if not NAME.fullmatch(self.name):
            raise ValueError(f"{self.name!r} is not the name of a prepared transaction")
        with connections[self.using].cursor() as cursor:
            cursor.execute(f"{verb} '{self.name}'")
            return str(cursor.statusmessage)

    def prepare(self) -> None:
        # PostgreSQL turns the PREPARE of a failed transaction into a ROLLBACK, without an error.
        if self.run("PREPARE TRANSACTION") != "PREPARE TRANSACTION":
            raise TransactionManagementError(
                f"a statement has failed in database {self.using!r}, and its error was caught "
                "outside an atomic block of its own"
            )

    def finish(self, commits: bool, tries: int = BUSY_TRIES) -> bool:
        """Returns False if it is not prepared, as when another has finished it."""
        connection = connections[self.using]
        if connection.errors_occurred:
            connection.close_if_unusable_or_obsolete()
        try:
            self.run("COMMIT PREPARED" if commits else "ROLLBACK PREPARED")
        except DatabaseError as error:
            # The two versions of psycopg have different names for the code.
            codes = [getattr(error.__cause__, name, None) for name in ("pgcode", "sqlstate")]
            if BUSY in codes and tries > 1:
                time.sleep(PAUSE_SECONDS)
                return self.finish(commits, tries - 1)
            if UNDEFINED_OBJECT not in codes:
                raise
            return False
        return True


def is_postgresql(using: str) -> bool:
    return bool(connections[using].vendor == "postgresql")


def check_can_prepare(using: str) -> tuple[object, ...]:
    """Returns what tells whether two aliases lead to the same tables."""
    connection = connections[using]
    if not is_postgresql(using):
        raise ImproperlyConfigured(
            f"database {using!r} is {connection.vendor}, and only PostgreSQL can take part in a "
            "distributed transaction"
        )
    if connection.in_atomic_block or not connection.get_autocommit():
        raise TransactionManagementError(
            f"a distributed transaction cannot begin inside a transaction of database {using!r}; "
            "with ATOMIC_REQUESTS, give the view @transaction.non_atomic_requests"
        )
    with connection.cursor() as cursor:
        cursor.execute(
            "SELECT current_setting('max_prepared_transactions'), "
            "pg_postmaster_start_time(), current_database(), current_schema()"
        )
        most, *place = cursor.fetchone()
    if int(most) == 0:
        raise ImproperlyConfigured(
            f"database {using!r} has max_prepared_transactions = 0; set it to max_connections "
            "in postgresql.conf, and restart PostgreSQL"
        )
    return tuple(place)


def find_parts(using: str) -> list[Part]:
    with connections[using].cursor() as cursor:
        cursor.execute(
            "SELECT gid FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared"
        )
        return [Part(using, name) for (name,) in cursor.fetchall() if NAME.fullmatch(name)]
