#!/usr/bin/python3
"""Those of kazoo's own tests that talk to a server, and need no control over it."""

import io
import logging
import os
import unittest
from collections.abc import Iterator
from fnmatch import fnmatch
from importlib import import_module
from multiprocessing import get_context
from types import SimpleNamespace

from zookeeper_site import Ensemble
import kazoo.testing.harness
from lib import check, die_with_parent, long, run

WATCHDOG_SECONDS = 600
PROCESSES = 3  # The tests mostly sleep.
TESTS_MIN = 350
MODULES = """partitioner cache lock client watchers connection barrier counter election interrupt lease
party queue gevent_handler eventlet_handler""".split()
# These stop servers or configure them.
NEED_CONTROL = [
    "*.test_update_host_list",
    "*.test_request_queuing_*",
    "TestReadOnlyMode.*",
    "TestReconfig.*",
    "TestSSLClient.*",
]
# These give the server a second or less, or race with kazoo's own threads, so a busy machine fails
# them with any server. They run only outside the tiers.
NEED_AN_IDLE_MACHINE = [
    "KazooPartitionerTests.*",
    "KazooPatientChildrenWatcherTests.test_watch*",
    "KazooLockingQueueTests.test_concurrent_execution",
    "KazooDataWatcherTests.test_no_such_node_for_children_watch",
    "KazooDoubleBarrierTests.test_t*_barrier",
    "TestConnectionDrop.*",
    "TestUnorderedXids.*",
]


def classes() -> Iterator[type]:
    for name in MODULES:
        module = import_module(f"kazoo.tests.test_{name}")
        for found in vars(module).values():
            if isinstance(found, type) and issubclass(found, kazoo.testing.KazooTestHarness):
                if found.__module__ == module.__name__:
                    yield found


def run_class(cases: type) -> tuple[int, str]:
    """Returns the number of tests, and a report unless all of them passed."""
    left_out = NEED_CONTROL + (NEED_AN_IDLE_MACHINE if "DOUGONG_TIER" in os.environ else [])
    suite = unittest.TestSuite(
        cases(name)
        for name in unittest.defaultTestLoader.getTestCaseNames(cases)
        if not any(fnmatch(f"{cases.__name__}.{name}", pattern) for pattern in left_out)
    )
    report = io.StringIO()
    result = unittest.TextTestRunner(report, warnings="ignore").run(suite)
    has_passed = result.wasSuccessful() and not result.skipped
    return result.testsRun, "" if has_passed else report.getvalue()


@long("src/model/znode/", "src/ports/front/zookeeper/", "src/ports/watches/")
def test_kazoo() -> None:
    addresses = Ensemble(groups=16).hosts.split(",")
    servers = [SimpleNamespace(address=address, running=True) for address in addresses]
    kazoo.testing.harness.get_global_cluster = lambda: servers
    logging.getLogger().addHandler(logging.NullHandler())
    wanted = list(classes())
    with get_context("fork").Pool(PROCESSES, die_with_parent) as pool:
        counts, reports = zip(*pool.map(run_class, wanted, chunksize=1))
    check(not any(reports), "".join(reports))
    check(sum(counts) >= TESTS_MIN, f"only {sum(counts)} tests were found")
    print(f"{sum(counts)} tests of kazoo pass")


if __name__ == "__main__":
    run([test_kazoo], WATCHDOG_SECONDS)
