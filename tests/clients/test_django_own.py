#!/usr/bin/python3
"""Django's own tests of caches and sessions, from its source package, with the manual's settings."""

import io
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from multiprocessing import get_context
from typing import Any

from django_site import examples, run
from lib import check, check_eq
from python_site import urls_of

TESTS_MIN = 120


def backends() -> dict[str, dict[str, Any]]:
    """Django has had a backend of its own since 4.0."""
    import django

    found = {}
    for name, blocks in {"django-redis": 1, "Django's": 2}.items():
        found[name] = {}
        exec("".join(examples()[:blocks]), found[name])
    return found if django.VERSION >= (4, 0) else {"django-redis": found["django-redis"]}


# django-redis fails these against Redis, too: it takes a stored None for a missing key, does not
# warn of keys that memcached would refuse, and returns nothing from set_many.
NOT_OF_DJANGO_REDIS = [
    "test_incr_version",
    "test_decr_version",
    "test_invalid_key_characters",
    "test_invalid_key_length",
    "test_invalid_with_version_key_length",
    "test_set_many_empty_data",
    "test_set_many_returns_empty_list_on_success",
]


def set_up(chosen: dict[str, Any], url: str) -> None:
    import django
    from django.conf import settings
    from django.core.management import call_command

    sys.path.append(f"{django.__path__[0]}/../tests")
    settings.configure(
        CACHES={"default": chosen["CACHES"]["default"] | {"LOCATION": url}},
        SESSION_ENGINE=chosen["SESSION_ENGINE"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        INSTALLED_APPS=["django.contrib.sessions", "cache", "sessions_tests"],
        DEFAULT_AUTO_FIELD="django.db.models.AutoField",
        ALLOWED_HOSTS=["*"],
        SECRET_KEY="not secret",
        USE_TZ=False,
    )
    django.setup()
    call_command("migrate", run_syncdb=True, verbosity=0)


def cache_tests(name: str) -> Any:
    from cache import tests
    from django.conf import settings
    from django.test import TestCase, override_settings

    if name == "Django's":
        return tests.RedisCacheTests
    caches = tests.caches_setting_for_tests(settings.CACHES["default"], {"cull", "zero_cull"})
    left_out = dict.fromkeys(NOT_OF_DJANGO_REDIS)
    return override_settings(CACHES=caches)(
        type("DjangoRedisTests", (tests.BaseCacheTests, TestCase), left_out)
    )


def run_suites(name: str, url: str) -> tuple[int, str]:
    """Runs in a process of its own, because Django is configured only once."""
    set_up(backends()[name], url)
    from sessions_tests import tests

    del tests.SessionMiddlewareTests.test_empty_session_saved  # It reads the database's table.
    classes = [tests.CacheSessionTests, tests.CacheDBSessionTests, tests.SessionMiddlewareTests]
    load = unittest.defaultTestLoader.loadTestsFromTestCase
    suite = unittest.TestSuite(map(load, [cache_tests(name), *classes]))
    said = io.StringIO()
    result = unittest.TextTestRunner(said).run(suite)
    return result.testsRun - len(result.skipped), "" if result.wasSuccessful() else said.getvalue()


def count_in_threads(name: str, url: str) -> int:
    set_up(backends()[name], url)
    from django.core.cache import cache

    cache.set("counter", 0, None)
    with ThreadPoolExecutor(5) as pool:
        seen = list(pool.map(lambda _: [cache.incr("counter") for _ in range(200)], range(5)))
    check_eq(sorted(sum(seen, [])), list(range(1, 1001)), f"the results of incr with {name}")
    return int(cache.get("counter"))


def with_each_backend(cluster: Any, work: Any) -> dict[str, Any]:
    """Each gets a database, as the tests clear their cache. Django's wants none in its URL."""
    urls = urls_of(cluster, 1)[0], urls_of(cluster)[-1].removesuffix("/0")
    jobs = list(zip(backends(), urls))
    with get_context("fork").Pool(len(jobs), maxtasksperchild=1) as pool:
        return dict(zip(backends(), pool.starmap(work, jobs, chunksize=1)))


def test_caches_and_sessions(cluster: Any) -> None:
    for name, (count, failures) in with_each_backend(cluster, run_suites).items():
        check(not failures, f"with {name}:\n{failures}")
        check(count >= TESTS_MIN, f"only {count} tests have run with {name}")
        print(f"    {count} of Django's tests pass with {name} backend")


def test_incr_from_five_threads(cluster: Any) -> None:
    for name, count in with_each_backend(cluster, count_in_threads).items():
        check_eq(count, 1000, f"the counter with {name}")


run([test_caches_and_sessions, test_incr_from_five_threads])
