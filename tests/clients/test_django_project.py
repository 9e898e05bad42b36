#!/usr/bin/python3
"""Fresh Django projects with the settings of docs/build/django.md, on SQLite and on MariaDB."""

import os
import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from django_site import SOURCE, START_SECONDS, examples
from python_site import PACKAGE, sample_user

# These come from the folders that the two above have put on the path.
import django
import lib
from certificates import TlsNode, folder
from lib import check, check_eq, long, temp_dir, wait_until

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
# The names are locked from the highest token down, so a shared row would fence all but the first.
FENCES = """
from contextlib import ExitStack
from django.core.management import call_command
from django.db import connection
from django_dougong import Fenced, dougong_lock, guarded
from django_dougong.models import Fence

def migrate(*target):
    call_command("migrate", "django_dougong", *target, verbosity=0)

migrate("0001")
with connection.cursor() as cursor:
    cursor.execute("INSERT INTO dougong_fence VALUES ('größe', %s)", [2**60])
migrate()
names = ["job", "Job", "jöb", "job ", "\\U0001f512" * 255, "\\U0001f513" * 255]
with ExitStack() as stack:
    for lock in reversed([stack.enter_context(dougong_lock(name)) for name in names]):
        with guarded(lock):
            pass
migrate("0001")
migrate()
try:
    with dougong_lock("größe") as lock, guarded(lock):
        print("The old row is forgotten.")
except Fenced:
    print(sorted(Fence.objects.values_list("name", flat=True)) == sorted([*names, "größe"]))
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
    cache, own_backend, package, *_, secure = examples()
    project.add_settings(cache + package)
    project.python("manage.py", "migrate")
    check_eq(project.run(USE), "2 2 ann\n", "without a password")
    admin, commands = node.client(), [sample_user(), "ACL SETUSER default off".split()]
    check_eq(admin.pipeline(commands), ["OK", "OK"], "the users")
    for more in [secure, own_backend] if django.VERSION >= (4, 0) else [secure]:
        project.add_settings(more)
        check_eq(project.run(USE), "2 2 ann\n", f"as the sample user, after {more}")
    manual = (lib.ROOT / "docs/reference/python.md").read_text()
    rows = " ".join(re.findall(r"(?m)^\| (?:cache and|a database other|`dougong_lock`).*", manual))
    rights = re.findall(r"[-+~][^ `]+", rows)
    check_eq(admin.call(*"ACL SETUSER shop -@all resetkeys".split(), *rights), "OK", "the rights")
    check_eq(project.run(USE), "2 2 ann\n", f"with only {rights}")


@contextmanager
def mariadb():
    """Yields the socket of a server of its own, whose database `shop` ignores case and accents."""
    check(os.path.exists("/usr/sbin/mariadbd"), "MariaDB is not installed: tools/setup more")
    data = Path(temp_dir())
    (data / "shop").mkdir()
    options = "--skip-grant-tables --skip-networking --innodb-log-file-size=4M --user=root"
    server = subprocess.Popen(
        ["/usr/sbin/mariadbd", "--no-defaults", f"--datadir={data}", f"--socket={data}/socket"]
        + [*options.split(), "--character-set-server=latin1", f"--log-error={data}/log"],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        preexec_fn=lib.die_with_parent,
    )
    try:
        wait_until((data / "socket").exists, START_SECONDS, "MariaDB starts")
        yield str(data / "socket")
    finally:
        server.kill()
        server.wait()


@long("clients/django/")
def test_each_name_has_its_own_fence_on_mysql():
    project = Project(TlsNode().start())
    with mariadb() as socket:
        database = {"ENGINE": "django.db.backends.mysql", "NAME": "shop", "HOST": socket}
        database["OPTIONS"] = {"charset": "utf8mb4"}
        project.add_settings(f"DATABASES = {{'default': {database}}}\n{examples()[2]}")
        check_eq(project.run(FENCES), "True\n", "whether the table has all names")


lib.run(
    [test_the_settings_work_on_sqlite, test_each_name_has_its_own_fence_on_mysql], WATCHDOG_SECONDS
)
