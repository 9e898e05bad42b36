#!/usr/bin/env python3
"""A cluster that loads keeps other clients out, and `dougong restore` goes on after any failure."""

import contextlib
import functools
import random
import select
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
from lib import check, check_eq, die_with_parent, long, run, temp_dir, wait_until
from load import info
from loads import LIBRARY, empty, order, settled
from members import SETTLE_SECONDS, VERB_SECONDS, Members, check_says
from released_state import check_refused, done
from small_disk import MIB, Disk

WATCHDOG_SECONDS = 400
# With four groups, the keys a, b, c and d lie in different ones.
SHUT_OUT = [
    *map(str.split, ("GET a", "SET a 1", "MGET a b", "MSET a 1 b 2", "RENAME a b", "WATCH a b")),
    *map(str.split, ("DBSIZE", "FLUSHALL", "KEYS *", "SCAN 0", "BLPOP a b 0", "DOUGONG CUT 1")),
    *map(str.split, ("LOCK.ACQUIRE a me", "LOCK.INFO a", "ACL SETUSER eve", "FUNCTION FLUSH")),
    ("EVAL", "return redis.call('GET', KEYS[1])", 1, "a"),
    ("EVAL", "return redis.call('DEL', KEYS[1], KEYS[2])", 2, "a", "b"),
]


def test_others_are_shut_out_and_nothing_expires() -> None:
    node = empty(1, 4).nodes[0]
    with node.client() as first, node.client() as second, node.client() as other:
        check_eq([order(c, "BEGIN", "move") for c in (first, second)], ["OK"] * 2, "BEGIN")
        check_says(order(other, "BEGIN", "else"), "NOTEMPTY", "'move'")
        writes = [("SET", key, 1, "PXAT", 1) for key in "abcd"]
        check_eq(first.pipeline(writes), ["OK"] * 4, "a pipeline over groups")
        body = "WATCH a b; MULTI; INCR a; RENAME b e; HSET h f 1; HPEXPIREAT h 1 FIELDS 1 f; EXEC"
        check_eq(second.pipeline([*map(str.split, body.split(";"))])[-1], [2, "OK", 1, [1]], "EXEC")
        check_eq(done(first, "EVAL", "return redis.call('INCR', 'c')", 1, "c"), 2, "a script")
        check_eq(done(first, "EVAL", "return #redis.call('KEYS', '*')", 0), 5, "all keys")
        for words in SHUT_OUT:
            check_refused(settled(other, *words), "LOADING", words[0])
        for reply in other.pipeline(writes):
            check_refused(reply, "LOADING", "a pipeline")
    node.kill()
    node.start()
    check_refused(settled(node, "GET", "a"), "LOADING", "after a restart")
    check_eq((node.call("PING"), info(node)["loading"]), ("PONG", 1), "PING and INFO")
    check_eq(node.verb_json("status")["loading"], "move", "the status")
    with node.client() as first, node.client() as second:
        check_eq([order(c, "BEGIN", "move") for c in (first, second)], ["OK"] * 2, "BEGIN")
        check_eq([done(first, "PERSIST", "e"), done(first, "HGET", "h", "f")], [1, b"1"], "late")
        check_refused(order(first, "END", "else"), "ERR", "END of another load")
        check_eq([order(first, "END", "move") for _ in "12"], ["OK"] * 2, "END")
        check_refused(second.call("SET", "a", 1), "ERR", "a write of the other loader")
        check_eq(done(first, "INCR", "e"), 2, "a write after END")
    wait_until(lambda: node.call("DBSIZE") == 1, SETTLE_SECONDS, "the other keys expire")


def test_refusals_floors_and_abort() -> None:
    node, file = empty(1).nodes[0], Path(temp_dir(), "backup")
    done(node, "SET", "a", 1)
    node.verb("backup", file)
    check_says(node.verb("restore", file, status=1), "not empty", "keys")
    check_says(node.verb("restore", "--abort", status=1), "no load")
    check_eq(done(node, "GETDEL", "a"), b"1", "the key after refusals")
    with node.client() as loader:
        for words in ["BEGIN", "x" * 65], ["BEGIN", "\n"], ["BEGIN", "x", 1 << 53, 0], ["GO"]:
            check_refused(order(loader, *words), "ERR", words)
        check_eq(order(loader, "BEGIN", "x" * 64), "OK", "BEGIN")
        check_refused(loader.call("DOUGONG", "FILL", "k", "x", "x"), "ERR", "bad records")
        done(loader, "SET", "b", 1)
        done(loader, "FUNCTION", "LOAD", LIBRARY)
        check_says(node.verb("restore", file, status=1), "is loading", "--abort")
        node.verb("restore", "--abort")
        check_refused(loader.call("SET", "b", 1), "ERR", "a write after the abort")
    check_eq([done(node, "DBSIZE"), done(node, "FUNCTION", "LIST")], [0, []], "what is left")
    done(node, "ACL", "SETUSER", "ann")
    check_says(node.verb("restore", file, status=1), "not empty", "users")
    done(node, "ACL", "DELUSER", "ann")
    check_says(node.verb("restore", file, "--token-floor", 1 << 53, status=1), "below 2^53")
    node.verb("restore", file, "--token-floor", 1 << 52, "--lock-delay", "600s")
    check_says(node.verb("restore", file), "already")
    check_says(node.verb("restore", file, "--token-floor", (1 << 52) + 1, status=1), "a lower")
    check(int(done(node, "OBJECT", "VERSION", "a")) > 1 << 52, "a version above the floor")
    check_says(node.call("LOCK.ACQUIRE", "a", "me"), "TRYAGAIN", "restored")
    done(node, "INCR", "a")
    check_says(node.verb("restore", file, status=1), "not empty", "in use since")
    node.verb("backup", file)
    check_says(empty(1).nodes[0].verb("restore", file, status=1), "clocks", "--token-floor")


@long("src/program/backup/", "src/shard/", "src/gateway/backups/")
def test_a_write_that_races_with_begin_wins_or_is_refused() -> None:
    first, second, _ = empty(3, 4).nodes
    with first.client() as loader, second.client() as other, ThreadPoolExecutor() as pool:
        for number in range(40):
            begun = pool.submit(order, loader, "BEGIN", number)
            for _ in range(number % 10):
                other.call("GET", "a")
            written = other.call(*[("SET", "a", 1), ("MSET", "a", 1, "d", 1)][number // 20])
            if begun.result() == "OK":
                check(written != "OK" and settled(loader, "DBSIZE") == 0, f"slipped in: {written}")
                check_eq(order(loader, "ABORT"), "OK", "ABORT")
            else:
                check_refused(begun.result(), "NOTEMPTY", "BEGIN")
                check_eq(settled(other, "MGET", "a", "b"), [b"1", None], "after a refusal")
                settled(other, "FLUSHALL")


@functools.cache
def sample():
    """Returns a backup of 25 MB with a password and a function, and its lists."""
    node, file = empty(1).nodes[0], Path(temp_dir(), "backup")
    lists = {f"list:{n}": [random.randbytes(3000) for _ in range(1 + n % 50)] for n in range(200)}
    lists["d"] = [random.randbytes(10 * MIB)]
    with node.client() as client:
        for key, elements in lists.items():
            done(client, "RPUSH", key, *elements)
        done(client, "FUNCTION", "LOAD", LIBRARY)
        done(client, "CONFIG", "SET", "requirepass", "sesame")
    node.password = "sesame"
    node.verb("backup", file)
    node.kill()
    return file.read_bytes(), lists


def sample_file():
    file = Path(temp_dir(), "backup")
    file.write_bytes(sample()[0])
    return file


def check_sample(node):
    check_refused(settled(node, "DBSIZE"), "NOAUTH", "without the backup's password")
    node.password = "sesame"
    with node.client() as client:
        wait_until(lambda: client.call("DBSIZE") == len(sample()[1]), SETTLE_SECONDS, "all keys")
        for key, elements in sample()[1].items():
            check_eq(settled(client, "LRANGE", key, 0, -1), elements, key)
        check_eq(settled(client, "FCALL", "one", 0), 1, "the function")


def relay(listener, node, most):
    """Passes so many bytes on to the node, or all up to the end of the load. Returns both ends."""
    while True:
        ends = [listener.accept()[0], socket.create_connection(("127.0.0.1", node.port))]
        with contextlib.suppress(ConnectionError):
            while data := (ready := select.select(ends, [], [])[0][0]).recv(65536):
                ends[ready is ends[0]].sendall(data)
                most -= len(data)
                if most <= 0 or b"LOAD\r\n$3\r\nEND" in data:
                    return ends
        for end in ends:
            end.close()


@contextlib.contextmanager
def stalled(nodes, file, most):
    """Runs a restore through the first node until it stalls there. It knows the others too."""
    words = nodes[0].verb_words("restore", file)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(VERB_SECONDS)
        ports = [listener.getsockname()[1], *(node.port for node in nodes[1:])]
        words[-1] = ",".join(f"127.0.0.1:{port}" for port in ports)
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(words, preexec_fn=die_with_parent, **pipes) as tool:
            try:
                ends = relay(listener, nodes[0], most)
                yield tool, ends[0]
            finally:
                tool.kill()


@long("src/program/backup/", "src/shard/", "src/gateway/backups/")
def test_it_goes_on_after_kills_a_split_and_a_lost_gateway() -> None:
    file, cluster = sample_file(), empty(3)
    first, second, third = cluster.nodes
    with stalled([first], file, 2000):
        first.verb("split")
    for node in second, third:
        with stalled([node], file, 8 * MIB):
            check_refused(settled(first, "LLEN", "d"), "LOADING", "half-way")
    cluster.kill_all()
    for node in cluster.nodes:
        node.start()
    cluster.wait_healthy()
    with third.client() as early:
        done(early, "PING")
        with stalled([first], file, 1000 * MIB):
            wait_until(lambda: "NOAUTH" in str(first.call("PING")), SETTLE_SECONDS, "the users")
            first.kill()
        check_sample(second)
        with contextlib.suppress(ConnectionError, EOFError):
            check_refused(settled(early, "DBSIZE"), "NOAUTH", "a connection from before the users")
    check_says(second.verb("restore", file), "restored")


@long("src/program/backup/", "src/shard/", "src/gateway/backups/")
def test_a_full_disk_and_an_abort_of_a_living_restore() -> None:
    file, cluster = sample_file(), Members(1)
    node = cluster.nodes[0]
    with Disk(600) as disk:
        node.data = disk.data
        settled(cluster.start().nodes[0], "FLUSHALL")
        with stalled([node, node], file, 2 * MIB) as (tool, connection):
            node.verb("restore", "--abort")
            connection.close()
            check_says(tool.communicate(timeout=VERB_SECONDS)[0], "given the restore up")
        with stalled([node, node], file, 2 * MIB) as (tool, connection):
            disk.grow(600 - disk.free_bytes() // MIB + 48)
            wait_until(lambda: info(node)["disk_full"], SETTLE_SECONDS, "a full disk")
            connection.close()
            check_says(tool.communicate(timeout=VERB_SECONDS)[0], "disks are full", "again")
        disk.grow(1200)
        wait_until(lambda: not info(node)["disk_full"], SETTLE_SECONDS, "room")
        node.verb("restore", file)
        check_sample(node)
        node.kill()


@long("src/program/backup/", "src/shard/", "src/gateway/backups/")
def test_an_abort_on_a_full_disk_is_not_called_refused() -> None:
    cluster = Members(1)
    node = cluster.nodes[0]
    with Disk(600) as disk:
        node.data = disk.data
        settled(cluster.start().nodes[0], "FLUSHALL")
        with node.client() as loader:
            check_eq(order(loader, "BEGIN", "move"), "OK", "BEGIN")
            done(loader, "FUNCTION", "LOAD", LIBRARY)
            disk.grow(600 - disk.free_bytes() // MIB + 48)
            wait_until(lambda: info(node)["disk_full"], SETTLE_SECONDS, "a full disk")
            check_refused(loader.call("DOUGONG", "LOAD", "ABORT"), "UNKNOWNRESULT", "ABORT")
            disk.grow(1200)
            check_eq(order(loader, "ABORT"), "OK", "ABORT with room")
        check_eq(done(node, "FUNCTION", "LIST"), [], "the functions")
        node.kill()


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
