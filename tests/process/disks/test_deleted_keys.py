#!/usr/bin/env python3
"""The deletions of many keys leave the store although nothing is written after them."""

import helpers  # noqa: F401
from lib import Server, check_eq, run, wait_until

KEYS = 60_000
BATCH = 1000
SCANS = 50
SECONDS = 60
WATCHDOG_SECONDS = 150


def test_scans_do_not_step_over_deleted_keys_for_good():
    """Another database has more keys than are deleted, and keeps them."""
    node = Server(node_options=["--cache-memory", "8mb"]).start()
    batches = [[f"key:{i}" for i in range(at, at + BATCH)] for at in range(0, KEYS, BATCH)]
    with node.client() as client:

        def seconds_of_scans():
            before = node.cpu_seconds()
            for _ in range(SCANS):
                check_eq(client.call("SCAN", 0), [b"0", [b"kept"]], "SCAN")
            return node.cpu_seconds() - before

        began = node.cpu_seconds()
        for database in (1, 0):
            client.call("SELECT", database)
            for keys in [["kept"], *batches]:
                check_eq(client.call("MSET", *(w for key in keys for w in (key, 1))), "OK", "MSET")
        loading = node.cpu_seconds() - began
        for keys in batches:
            check_eq(client.call("DEL", *keys), BATCH, "DEL")
        wait_until(lambda: client.call("SCAN", 0)[0] == b"0", SECONDS, "a write-back")
        wait_until(lambda: seconds_of_scans() < loading, SECONDS, "scans are cheap")
        client.call("SELECT", 1)
        check_eq(client.call("DBSIZE"), KEYS + 1, "keys of the other database")
    check_eq(node.stop(), 0, "exit status")


if __name__ == "__main__":
    run([test_scans_do_not_step_over_deleted_keys_for_good], WATCHDOG_SECONDS)
