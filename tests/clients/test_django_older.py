#!/usr/bin/python3
"""All tests of Django once more, with its oldest supported version."""

import os
import subprocess
from pathlib import Path

from harness import lib
from lib import check, long

OLDEST = "3.2"
WATCHDOG_SECONDS = 900


def check_passes(name):
    env = os.environ | {"DJANGO_VERSION": OLDEST, "DOUGONG_TIER": "test"}
    done = subprocess.run(
        [Path(__file__).with_name(name)],
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        preexec_fn=lib.die_with_parent,
    )
    check(done.returncode == 0, f"{name} with Django {OLDEST}:\n{done.stdout}")


@long("clients/django/")
def test_own():
    check_passes("test_django_own.py")


@long("clients/django/")
def test_package():
    check_passes("test_django_package.py")


@long("clients/django/")
def test_crashes():
    check_passes("test_django_crashes.py")


lib.run([test_own, test_package, test_crashes], WATCHDOG_SECONDS)
