"""What the tests of clients/django share: a version of Django, PostgreSQL, and a project.

DJANGO_VERSION names the version; the default is the newest one that Debian has.
"""

import functools
import io
import logging
import os
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import harness
import lib
import system
from python_site import examples_in, urls_of

DEFAULT_VERSION = "4.2"
SOURCES = lib.ROOT / "build/django"  # tools/setup unpacks each version there.
START_SECONDS = 60
IDLE_SECONDS = 8
ALIASES = ["default", "ledger"]

# This runs on import, so that a test can import Django below this module.
SOURCE = SOURCES / os.environ.get("DJANGO_VERSION", DEFAULT_VERSION)
if not SOURCE.is_dir() and not system.IS_COMPLETE:
    print(f"SKIPPED Django: {SOURCE} is missing\n0 passed, 0 failed")
    sys.exit()
if not SOURCE.is_dir():
    sys.exit(f"{SOURCE} is missing: tools/setup long")
sys.path.insert(0, str(SOURCE))


class Postgres:
    """A server of its own, which listens only on a socket in its directory."""

    def __init__(self, prepared_max: int, model: "Postgres | None") -> None:
        programs = sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
        lib.check(programs, "PostgreSQL is not installed: tools/setup more")
        self.programs = programs[-1].parent
        self.prepared_max = prepared_max
        self.folder = tempfile.mkdtemp(prefix="dougong-postgres-")
        # PostgreSQL refuses to run as root.
        self.user = pwd.getpwnam("nobody").pw_uid if os.geteuid() == 0 else None
        os.chown(self.folder, self.user or -1, -1)
        if model is None:
            words = [
                "--no-sync",
                "--auth=trust",
                "--username=test",
                "--encoding=UTF8",
                "--locale=C",
            ]
            lib.check_eq(self.spawn("initdb", *words, "data").wait(START_SECONDS), 0, "initdb")
        else:  # Copying a server that has not started yet is much faster than initdb.
            subprocess.run(["cp", "-a", f"{model.folder}/data", self.folder], check=True)

    def spawn(self, program: str, *words: str) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(
            [self.programs / program, *words],
            cwd=self.folder,
            user=self.user,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            preexec_fn=lib.die_with_parent,
        )

    def start(self) -> None:
        settings = ["listen_addresses=", "fsync=off", "max_connections=150", "shared_buffers=16MB"]
        settings.append(f"max_prepared_transactions={self.prepared_max}")
        options = [f"--{setting}" for setting in settings]
        self.process = self.spawn("postgres", "-D", "data", "-k", self.folder, *options)

        def is_ready() -> bool:
            return self.spawn("pg_isready", "-h", self.folder, "-U", "test").wait() == 0

        lib.wait_until(is_ready, START_SECONDS, "PostgreSQL starts")

    def crash(self) -> None:
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(START_SECONDS)

    def settings(self) -> dict[str, Any]:
        return {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": "postgres",
            "USER": "test",
            "HOST": self.folder,
            "OPTIONS": {"options": f"-c idle_in_transaction_session_timeout={IDLE_SECONDS}s"},
        }


@contextmanager
def postgres(prepared_max: int, model: Postgres | None) -> Iterator[Postgres]:
    server = Postgres(prepared_max, model)
    try:
        yield server
    finally:
        if hasattr(server, "process"):
            server.crash()
        shutil.rmtree(server.folder, ignore_errors=True)


def examples() -> list[str]:
    return examples_in("build/django.md")


# The project's models, and its servers by their aliases.
site = SimpleNamespace(servers={})


def make_models() -> None:
    from django.core.management import call_command
    from django.db import connections, models

    class Account(models.Model):
        name = models.TextField(primary_key=True)
        balance = models.IntegerField(default=0)
        history = models.TextField(default="")

        class Meta:
            app_label = "bank"

    class Report(models.Model):
        day = models.TextField(primary_key=True)
        total = models.IntegerField()

        class Meta:
            app_label = "bank"

    site.Account, site.Report = Account, Report
    for using in connections:
        call_command("migrate", "django_dougong", database=using, verbosity=0)
        with connections[using].schema_editor() as editor:
            editor.create_model(Account)
            editor.create_model(Report)


def open_site(cluster: Any) -> None:
    """Django is configured once, and each test finds its tables empty."""
    import django
    from django.conf import settings
    from django.db import connections

    if not settings.configured:
        databases = {using: server.settings() for using, server in site.servers.items()}
        settings.configure(
            DATABASES=databases
            | {"lite": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
            INSTALLED_APPS=["django_dougong"],
            DOUGONG={"LOCATION": urls_of(cluster)},
        )
        django.setup()
        logging.getLogger("django_dougong").addHandler(logging.NullHandler())
        make_models()
    connections.close_all()
    for using in connections:
        site.Account.objects.using(using).delete()


def run_on_site(tests: list[Callable[[Any], None]], **prepared_max: int) -> None:
    """Each alias gets a PostgreSQL server of its own."""

    def on_site(test: Callable[[Any], None]) -> Callable[[Any], None]:
        @functools.wraps(test)
        def wrapped(cluster: Any) -> None:
            open_site(cluster)
            test(cluster)

        return wrapped

    with ExitStack() as stack:
        for using, most in (dict.fromkeys(ALIASES, 100) | prepared_max).items():
            site.servers[using] = stack.enter_context(postgres(most, site.servers.get("default")))
        for server in site.servers.values():
            server.start()
        harness.run([on_site(test) for test in tests])


def recover(*words: str) -> list[str]:
    """Runs manage.py dougong_recover, and returns the lines that it prints."""
    from django.core.management import call_command

    said = io.StringIO()
    call_command("dougong_recover", "--grace=0", *words, stdout=said, stderr=io.StringIO())
    return said.getvalue().splitlines()


def count_prepared() -> int:
    from django_dougong.prepared import find_parts

    return sum(len(find_parts(using)) for using in ALIASES)


run = harness.run
