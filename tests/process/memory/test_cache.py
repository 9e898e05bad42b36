#!/usr/bin/env python3
"""The size of the cache, and what a row costs that it lacks."""

import os
import random
import re
from pathlib import Path

import helpers  # noqa: F401
from lib import Client, Server, check, check_eq, run, wait_until

GIB = 1 << 30
HASHES, FIELDS = 100, 1000
CLIENTS = 50


def cache_bytes(*options):
    node = Server(node_options=list(options)).start()
    with node.client() as client:
        return int(re.search(rb"cache_memory_max:(\d+)", client.call("INFO", "memory"))[1])


def test_only_a_server_with_memory_of_its_own_gets_a_large_cache():
    memory = cache_bytes("--cache-memory", "4000gb")  # This is cut to what there is.
    limit = min(memory, 16 * GIB)
    wanted = min(limit, 8 * GIB) / 8 + max(limit - 8 * GIB, 0) * 0.56
    check(abs(cache_bytes("--memory-limit", str(limit)) - wanted) < 100, "the cache of a container")
    check_eq(cache_bytes("--memory-limit", "1gb"), GIB // 8, "the cache of a small node")
    if memory == os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE"):
        check_eq(cache_bytes(), memory // 8, "the cache of a node on loopback")


def page_faults_of_loop(node):
    pid = node.process.pid
    return int(Path(f"/proc/{pid}/task/{pid}/stat").read_text().rpartition(")")[2].split()[7])


def test_cold_fields_fault_no_pages_and_show_in_the_doctor():
    node = Server(node_options=["--cache-memory", "4mb"]).start()
    clients = [node.client() for _ in range(CLIENTS)]
    for key in range(HASHES):
        pairs = [word for field in range(FIELDS) for word in (field, f"{key}.{field:0200}")]
        check_eq(clients[0].call("HSET", key, *pairs), FIELDS, "new fields")

    def read(rounds):
        for _ in range(rounds):
            asked = [(c, random.randrange(HASHES), random.randrange(FIELDS)) for c in clients]
            for client, key, field in asked:
                client.send(Client.encode("HGET", key, field))
            for client, key, field in asked:
                check_eq(client.read(), f"{key}.{field:0200}".encode(), "a field")

    def is_reported():
        return "small-cache" in str(clients[0].call("DOUGONG", "DOCTOR"))

    wait_until(lambda: read(100) or is_reported(), 60, "the doctor's advice")
    before = page_faults_of_loop(node)
    read(100)
    faults = (page_faults_of_loop(node) - before) / (100 * CLIENTS)
    check(faults < 1, f"a cold HGET makes {faults} page faults")
    wait_until(lambda: not is_reported(), 30, "the end of that advice")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")], 180)
