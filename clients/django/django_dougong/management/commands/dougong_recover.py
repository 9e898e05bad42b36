import math
from argparse import ArgumentParser
from typing import Any

from django.core.management.base import BaseCommand, CommandError
from django.db import connections

from ...recovery import recover


class Command(BaseCommand):
    help = "Commits or rolls back the distributed transactions that dead workers have left."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument(
            "--database",
            action="append",
            choices=list(connections),
            help="look only here; by default in all PostgreSQL databases",
        )
        parser.add_argument(
            "--grace",
            type=float,
            default=2.0,
            metavar="SECONDS",
            help="leave living workers so long to finish by themselves (default: 2)",
        )

    def handle(self, *args: Any, **options: Any) -> None:
        if not 0 <= options["grace"] < math.inf:
            raise CommandError("--grace must be at least 0 seconds")
        has_failed = False
        for report in recover(options["database"] or (), options["grace"]):
            (self.stderr if report.is_failure else self.stdout).write(report.text)
            has_failed = has_failed or report.is_failure
        if has_failed:
            raise CommandError("some transactions may be left; mend the cause, and run this again")
