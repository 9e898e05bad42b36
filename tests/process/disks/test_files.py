#!/usr/bin/env python3
"""A node with as few file handles as it starts with, many tables, and clients on all connections:
it shows every key and goes on taking writes.
"""

import ctypes
import os
import re
import subprocess

import helpers  # noqa: F401
from lib import BINARY, Client, Server, check, check_eq, long, run

KEYS = 30000
VALUE_BYTES = 100
TABLE_BYTES = 16 << 10
COMPACT_ALL = 2  # BottommostLevelCompaction::kForce
TABLES_MIN = 150  # more than a node with few handles keeps open
PIPELINE = 1000
WRITES = 4000  # of 10 KB: the log is freed behind syncs, and tables are made and compacted
WRITE_BYTES = 10000
FILES_MAX = 1024  # a node starts with these
CLIENTS_MAX = FILES_MAX
CONNECT_SECONDS = 0.5
WATCHDOG_SECONDS = 150
OPTIONS = ["--cache-memory", "8mb", "--log-size", "16mb"]


class LimitedServer(Server):
    """files: the hard limit of open files, so that the node cannot raise it."""

    files = FILES_MAX

    def argv(self):
        return ["prlimit", f"--nofile={self.files}", *super().argv()]

    def starts_with(self, files):
        self.files = files
        try:
            self.start()
        except RuntimeError:
            self.kill()
            return False
        check_eq(self.stop(), 0, f"exit status with {files} files")
        return True


def rocksdb():
    """The library that the binary is linked with."""
    linked = subprocess.run(["ldd", BINARY], capture_output=True, text=True, check=True).stdout
    found = re.search(r"librocksdb\S* => (\S+)", linked)
    check(found, "the binary is not linked with librocksdb")
    library = ctypes.CDLL(found[1])
    for name in ["rocksdb_options_create", "rocksdb_compactoptions_create", "rocksdb_open"]:
        getattr(library, name).restype = ctypes.c_void_p
    return library


def make_many_tables(data):
    """As if there were a hundred times as much data: tables of a few KiB."""
    library = rocksdb()
    options = ctypes.c_void_p(library.rocksdb_options_create())
    library.rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1)
    library.rocksdb_options_set_target_file_size_base(options, ctypes.c_uint64(TABLE_BYTES))
    error = ctypes.c_char_p()
    path = os.path.join(data, "store").encode()
    store = ctypes.c_void_p(library.rocksdb_open(options, path, ctypes.byref(error)))
    check(error.value is None, f"cannot open the store: {error.value}")
    how = ctypes.c_void_p(library.rocksdb_compactoptions_create())
    library.rocksdb_compactoptions_set_bottommost_level_compaction(how, COMPACT_ALL)
    none = ctypes.c_size_t(0)
    library.rocksdb_compact_range_opt(store, how, None, none, None, none)
    library.rocksdb_close(store)
    tables = [name for name in os.listdir(os.path.dirname(path) + b"/store") if b".sst" in name]
    check(len(tables) >= TABLES_MIN, f"only {len(tables)} tables")


def fill(client, name, count, value_bytes):
    for first in range(0, count, PIPELINE):
        commands = [
            ("SET", f"{name}:{i}", os.urandom(value_bytes)) for i in range(first, first + PIPELINE)
        ]
        check_eq(set(client.pipeline(commands)), {"OK"}, "replies of SET")


def all_keys(client):
    keys = set()
    cursor = 0
    while True:
        cursor, found = client.call("SCAN", cursor, "COUNT", 1000)
        keys.update(found)
        if int(cursor) == 0:
            return keys


def take_all_connections(server):
    """Those that the node has answered; the next one it refuses."""
    clients = []
    while len(clients) < CLIENTS_MAX:
        client = Client(server.port, CONNECT_SECONDS)
        try:
            reply = client.call("PING")
        except TimeoutError:  # With very few files, none is left for a refusal.
            reply = None
        if reply != "PONG":
            client.close()
            break
        client.socket.settimeout(60)
        clients.append(client)
    check(0 < len(clients) < CLIENTS_MAX, f"{len(clients)} connections were taken")
    return clients


def stopped_server_with_keys():
    server = LimitedServer(node_options=OPTIONS).start()
    with server.client() as client:
        fill(client, "key", KEYS, VALUE_BYTES)
    check_eq(server.stop(), 0, "exit status")
    make_many_tables(server.data)
    return server


def least_files(server):
    """The fewest that it starts with; with one less it says what to do."""
    refused, least = 16, FILES_MAX
    while refused + 1 < least:
        middle = (refused + least) // 2
        if server.starts_with(middle):
            least = middle
        else:
            refused = middle
    check(not server.starts_with(refused), f"it starts with {refused} files, too")
    check("ulimit -n" in server.said().splitlines()[-1], f"no hint what to do: {server.said()}")
    return least


def check_all_keys(server, files):
    server.files = files
    server.start()
    clients = take_all_connections(server)
    print(f"    {files} files, {len(clients)} connections")
    wanted = {f"key:{i}".encode() for i in range(KEYS)}
    check_eq(len(wanted - all_keys(clients[0])), 0, "keys that SCAN does not show")
    fill(clients[-1], "more", WRITES, WRITE_BYTES)
    check_eq(len(wanted - all_keys(clients[0])), 0, "keys that SCAN does not show after writes")
    check_eq(clients[0].call("DBSIZE"), KEYS + WRITES, "DBSIZE")
    check_eq(server.stop(), 0, "exit status in the end")


def test_as_many_connections_as_it_takes():
    server = stopped_server_with_keys()
    check_all_keys(server, FILES_MAX)


@long("src/storage/store/", "adapters/")
def test_as_few_files_as_it_starts_with():
    server = stopped_server_with_keys()
    check_all_keys(server, least_files(server))


run([test_as_many_connections_as_it_takes, test_as_few_files_as_it_starts_with], WATCHDOG_SECONDS)
