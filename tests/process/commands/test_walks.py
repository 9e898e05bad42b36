#!/usr/bin/env python3
"""What KEYS and SCAN cost over large values that are not in memory: they need the keys alone.

Judged by processor time, as other tests run beside this one; RocksDB compacts whenever it likes, so
its own threads do not count.
"""

import os
import time

import helpers  # noqa: F401
from lib import Server, check, check_eq, run

LARGE = 40
CPU_SECONDS_MAX = 2.0  # it takes 0.3 to 1.1
QUIET_SECONDS = 0.05  # of CPU time in half a second
WATCHDOG_SECONDS = 200


def cpu_seconds(node: Server) -> float:
    ticks = 0
    folder = f"/proc/{node.process.pid}/task"
    for task in os.listdir(folder):
        with open(f"{folder}/{task}/stat") as stat:
            name, _, rest = stat.read().partition("(")[2].rpartition(")")
        fields = rest.split()
        ticks += 0 if name.startswith("rocksdb") else int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def wait_until_quiet(node: Server) -> None:
    before = -1.0
    while node.cpu_seconds() - before > QUIET_SECONDS:
        before = node.cpu_seconds()
        time.sleep(0.5)


def test_over_large_values() -> None:
    node = Server(node_options=["--cache-memory", "8mb"]).start()
    with node.client(100) as client:
        for i in range(LARGE):
            check_eq(client.call("SET", f"large:{i}", b"x" * (1 << 20)), "OK", "SET")
        wait_until_quiet(node)
        before = cpu_seconds(node)
        names = {f"large:{i}".encode() for i in range(LARGE)}
        check_eq(set(client.call("KEYS", "*")), names, "KEYS")
        keys = cpu_seconds(node) - before
        cursor, seen = b"0", set()
        while True:
            cursor, found = client.call("SCAN", cursor)
            seen.update(found)
            if cursor == b"0":
                break
        check_eq(seen, names, "SCAN")
        took = cpu_seconds(node) - before
    print(f"    over {LARGE} MiB: KEYS {keys:.2f} s of CPU time, SCAN {took - keys:.2f} s")
    check(took < CPU_SECONDS_MAX, "walks read large values again and again")


run([test_over_large_values], WATCHDOG_SECONDS)
