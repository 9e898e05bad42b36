#!/usr/bin/python3
"""Fresh Django projects with the settings of docs/django.md, on SQLite."""

import os
import re
import subprocess
import sys
from pathlib import Path

from django_site import SOURCE, examples
from python_site import PACKAGE, sample_user

# These come from the folders that the two above have put on the path.
import django
import lib
from certificates import TlsNode, folder
from lib import check_eq, temp_dir

WATCHDOG_SECONDS = 240
USE = """
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from django_dougong import dougong_lock, guarded

cache.set_many({"a": 1, "b": 2})
session = SessionStore()
session["user"] = "ann"
session.save()
with dougong_lock("shop:job") as lock, guarded(lock):
    print(cache.incr("a"), cache.get("b"), SessionStore(session.session_key)["user"])
"""


class Project:
    def __init__(self, node):
        self.node = node
        self.folder = Path(temp_dir())
        (self.folder / "tls").symlink_to(folder())
        self.python("-m", "django", "startproject", "mysite", ".")

    def python(self, *words):
        env = os.environ | {"PYTHONPATH": f"{SOURCE}:{PACKAGE}", "SHOP_PASSWORD": "s3cret"}
        env["PYTHONDONTWRITEBYTECODE"] = ""  # Compiling Django anew would take most of the time.
        argv = [sys.executable, *words]
        done = subprocess.run(argv, cwd=self.folder, env=env, capture_output=True, text=True)
        check_eq(done.returncode, 0, f"{words[:2]}: {done.stderr[-2000:]}")
        return done.stdout

    def add_settings(self, text):
        """Only the addresses change."""
        text = re.sub(r"127\.0\.0\.1:\d+", f"127.0.0.1:{self.node.port}", text)
        text = re.sub(r"db(\{n\})?\.example:\d+", f"localhost:{self.node.tls_port}", text)
        with open(self.folder / "mysite/settings.py", "a") as settings:
            settings.write(text)

    def run(self, script):
        start = "import os, django\nos.environ['DJANGO_SETTINGS_MODULE'] = 'mysite.settings'\n"
        return self.python("-c", f"{start}django.setup()\n{script}")


def test_the_settings_work_on_sqlite():
    node = TlsNode().start()
    project = Project(node)
    cache, own_backend, package, secure = examples()[:4]
    project.add_settings(cache + package)
    project.python("manage.py", "migrate")
    check_eq(project.run(USE), "2 2 ann\n", "without a password")
    admin, commands = node.client(), [sample_user(), "ACL SETUSER default off".split()]
    check_eq(admin.pipeline(commands), ["OK", "OK"], "the users")
    for more in [secure, own_backend] if django.VERSION >= (4, 0) else [secure]:
        project.add_settings(more)
        check_eq(project.run(USE), "2 2 ann\n", f"as the sample user, after {more}")
    manual = (lib.ROOT / "docs/django.md").read_text()
    rows = " ".join(re.findall(r"(?m)^\| (?:cache and|a database other|`dougong_lock`).*", manual))
    rights = re.findall(r"[-+~][^ `]+", rows)
    check_eq(admin.call(*"ACL SETUSER shop -@all resetkeys".split(), *rights), "OK", "the rights")
    check_eq(project.run(USE), "2 2 ann\n", f"with only {rights}")


lib.run([test_the_settings_work_on_sqlite], WATCHDOG_SECONDS)
