#!/usr/bin/env python3
"""I/O threads: the option, and clients and peers, also with TLS. `make test-threads` runs more."""

import contextlib
import os
import random
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
from certificates import TlsClient, TlsNode, await_line, node_files, tool
from cluster import Cluster
from lib import BINARY, REPLY_SECONDS, Client, Server, check, check_eq, run, temp_dir, wait_until

WATCHDOG_SECONDS = 200
CLOSE_LIMIT_SECONDS = 2
THREADS = ["--io-threads", "3", "--io-threads-always-active"]


def figure(client: Client, name: str) -> int:
    return int(client.call("INFO").decode().partition(f"\n{name}:")[2].split()[0])


def cpu_of_threads(node: Server, name: str = "dougong-io") -> list[str]:
    tasks = sorted(Path(f"/proc/{node.process.pid}/task").iterdir())
    own = [task for task in tasks if (task / "comm").read_text() == f"{name}\n"]
    return [(task / "schedstat").read_text() for task in own]


def tls_node() -> TlsNode:
    node = TlsNode()
    node.node_options += THREADS
    node.start()
    return node


def converse(number: int, client: Client) -> None:
    """The sizes make the socket go back and forth between a thread and the loop."""
    dice = random.Random(number)
    with client:
        for _ in range(20):
            value = dice.randbytes(dice.choice([1, 100, 600, 9000, 17000, 70000, 600000]))
            commands = [("SET", number, value), ("PING",), ("GET", number), ("ECHO", number)]
            check_eq(client.pipeline(commands), ["OK", "PONG", value, b"%d" % number], "replies")
        check_eq(client.call("QUIT"), "OK", "the last reply")
        check_eq(client.socket.recv(1), b"", "the end")


def converse_all(clients: list[Client]) -> None:
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(converse, range(len(clients)), clients))


def test_the_option_has_limits_and_shows() -> None:
    for count in (0, 257):
        done = tool(BINARY, "server", "--data", temp_dir(), "--check", "--io-threads", count)
        check(done.returncode != 0 and "--io-threads" in done.stderr, done.stderr)
    file = Path(temp_dir(), "redis.conf")
    for wanted, used in ((1, 1), (17, 16)):
        file.write_text(f"io-threads {wanted}\nio-threads-do-reads yes\n")
        node = Server(node_options=["--config", str(file)]).start()
        with node.client() as client:
            check_eq(client.call("CONFIG", "GET", "io-threads")[1], b"%d" % used, "CONFIG GET")
            check_eq(figure(client, "io_threads"), used, "INFO")
            check_eq(figure(client, "io_threaded_writes_processed"), 0, "writes for a lone client")
        check_eq(node.stop(), 0, "exit status")


def test_threads_serve_both_ports_and_then_sleep() -> None:
    node = tls_node()
    with node.client() as idle:
        for connect in (node.client, lambda: TlsClient(node.tls_port)):
            idle.call("CONFIG", "RESETSTAT")
            check(figure(idle, "io_threaded_writes_processed") < 5, "the count was not reset")
            converse_all([connect() for _ in range(6)])
            for kind in ("reads", "writes"):
                check(figure(idle, f"io_threaded_{kind}_processed") > 20, f"too few {kind}")
        seen = []

        def is_asleep() -> bool:
            seen.append(cpu_of_threads(node))
            return len(seen[-1]) == 2 and seen[-10:] == [seen[-1]] * 10

        wait_until(is_asleep, REPLY_SECONDS, "two sleeping threads")
        check_eq(node.stop(), 0, "exit status")


def test_tls_ends_and_fails_on_a_thread() -> None:
    node = tls_node()
    with TlsClient(node.tls_port) as ending, TlsClient(node.tls_port) as damaged:
        for client in (ending, damaged) * 3:
            check_eq(client.call("PING"), "PONG", "the reply")
        check_eq(ending.socket.unwrap().recv(1), b"", "the end after both notices")
        os.write(damaged.socket.fileno(), b"\x17\x03\x03\x00\x20" + bytes(32))
        await_line(node, "a record from it is damaged")
        with contextlib.suppress(OSError):
            check_eq(damaged.socket.recv(1), b"", "the end")
    check_eq(node.stop(), 0, "exit status")


def fill_sockets(admin: Client, clients: list[Client]) -> list[int]:
    """Each asks once less than the one before, so one's last reply is the first not to fit."""
    ids = [client.call("CLIENT", "ID") for client in clients]
    counts = [0] * len(clients)
    while b"events=rw" not in admin.call("CLIENT", "LIST", "ID", ids[0]):
        for i, client in enumerate(clients[: counts[0] + 1]):
            client.send(client.encode("GET", "value"))
            counts[i] += 1
        admin.call("GET", "value")
    return counts


def test_a_late_reader_that_has_ended_its_input_gets_the_last_reply() -> None:
    node = tls_node()
    value = b"v" * 16000
    owed = {}
    with node.client() as admin:
        admin.call("SET", "value", value)
        for connect in (node.client, lambda: TlsClient(node.tls_port)):
            clients = [connect() for _ in range(4)]
            owed.update(zip(clients, fill_sockets(admin, clients)))
    for client in owed:
        socket.socket.shutdown(client.socket, socket.SHUT_WR)  # That of ssl would stop decrypting.
    time.sleep(CLOSE_LIMIT_SECONDS + 0.5)
    for client, count in owed.items():
        with client:
            check(all(client.read() == value for _ in range(count)), "a reply is wrong")
            check_eq(client.socket.recv(1), b"", "the end")
    check_eq(node.stop(), 0, "exit status")


def test_a_cluster_answers_clients_that_have_ended_their_input() -> None:
    cluster = Cluster(more=THREADS).start()
    for node in cluster.nodes:
        with node.client() as client:
            check_eq(client.call("SET", "n", 0), "OK", "the reply")
            client.send(client.encode("INCR", "n") * 500)
            client.socket.shutdown(socket.SHUT_WR)
            check_eq([client.read() for _ in range(500)], list(range(1, 501)), "replies")
            check_eq(client.socket.recv(1), b"", "the end")


def test_a_thread_serves_encrypted_peers_across_a_kill() -> None:
    """The first node dials both others, and the last one accepts both. Neither has clients."""
    cluster = Cluster(groups=1, more=[*THREADS, "--tls-cluster", "yes", *node_files()]).start()
    first, gateway, last = cluster.nodes
    first.kill()
    first.start()
    cluster.wait_ready()
    with first.client() as dialling, last.client() as accepting:
        for client in dialling, accepting:
            client.call("CONFIG", "RESETSTAT")
        converse_all([gateway.client() for _ in range(3)])
        for client in dialling, accepting:
            for kind in ("reads", "writes"):
                check(figure(client, f"io_threaded_{kind}_processed") > 10, f"too few {kind}")
    check_eq(len(cpu_of_threads(first, "dougong-peers")), 1, "threads for peers")
    cluster.stop_all()


if __name__ == "__main__":
    for variable in ("DOUGONG_IO_THREADS", "DOUGONG_IO_THREADS_ALWAYS_ACTIVE"):
        os.environ.pop(variable, None)
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
