#!/usr/bin/env python3
"""Clients that write their whole pipeline before they read a reply, as redis-py and Jedis do.

Within the node's memory for clients they get all replies, in order. Above it the one that holds
most gets an error and is closed; nobody else notices. One that leaves unread is noticed.
"""

import socket
import threading
import time

import helpers  # noqa: F401
from lib import Client, ReplyError, Server, check, check_eq, run, wait_until

WATCHDOG_SECONDS = 240
MIB = 1024 * 1024
VALUE_BYTES = 100 * 1000
KEY_BYTES = 10 * 1000  # so that commands need memory, too, not only replies
KEYS = 4
LATENCY_SECONDS = 5.0  # of others; a node that waits for somebody to read takes for ever


def key(i: int) -> bytes:
    return b"%d:" % (i % KEYS) + b"k" * KEY_BYTES


def value(i: int) -> bytes:
    return b"%d:" % (i % KEYS) + b"v" * VALUE_BYTES


def start(buffer_memory: str) -> Server:
    server = Server(node_options=("--buffer-memory", buffer_memory)).start()
    with server.client() as client:
        for i in range(KEYS):
            check_eq(client.call("SET", key(i), value(i)), "OK", "SET")
    return server


class Onlooker(threading.Thread):
    """Somebody else, who asks all the time and must not notice."""

    def __init__(self, server: Server):
        super().__init__(daemon=True)
        self.server = server
        self.before = server.memory_bytes()
        self.is_done = False
        self.latency = 0.0
        self.memory = 0
        self.error: Exception | None = None

    def run(self) -> None:
        try:
            with self.server.client() as client:
                while not self.is_done:
                    started = time.monotonic()
                    check_eq(client.call("INCR", "onlooker") > 0, True, "INCR")
                    self.latency = max(self.latency, time.monotonic() - started)
                    self.memory = max(self.memory, self.server.memory_bytes() - self.before)
                    time.sleep(0.01)
        except Exception as error:  # any way to fail is the test's failure
            self.error = error

    def finish(self) -> None:
        self.is_done = True
        self.join()
        if self.error is not None:
            raise self.error
        print(
            f"  others waited {self.latency:.3f} s at most, memory grew by {self.memory >> 20} MiB"
        )
        check(self.latency < LATENCY_SECONDS, f"others waited for {self.latency:.1f} s")


def replies_until_error(client: Client, count: int) -> int:
    """How many values came, each the right one, before the error that is the last reply."""
    for i in range(count):
        reply = client.read()
        if isinstance(reply, ReplyError):
            check(reply.startswith("UNKNOWNRESULT "), f"an error that does not say enough: {reply}")
            try:
                client.read()
            except (EOFError, ConnectionError):
                return i
            check(False, "something came behind the last error")
        check(reply == value(i), f"reply {i} is of another command")
    return count


def test_all_replies_within_the_budget():
    server = start("64mb")
    onlooker = Onlooker(server)
    onlooker.start()
    with server.client() as client:
        count = 3000  # 30 MB of commands, 300 MB of replies
        client.send(b"".join(Client.encode("GET", key(i)) for i in range(count)))
        check_eq(replies_until_error(client, count), count, "replies")
        check_eq(client.call("PING"), "PONG", "what comes after it")
    onlooker.finish()
    check(onlooker.memory < 150 * MIB, "memory is not bounded")
    check_eq(server.stop(), 0, "exit status")


def test_above_the_budget_the_largest_is_closed():
    server = start("16mb")
    onlooker = Onlooker(server)
    onlooker.start()
    with server.client() as small, server.client() as large:
        small.send(Client.encode("GET", key(0)) * 100)
        count = 10000  # 100 MB of commands
        large.send(b"".join(Client.encode("GET", key(i)) for i in range(count)))
        told = replies_until_error(large, count)
        check(0 < told < count, f"{told} of {count} replies")
        for _ in range(100):
            check(small.read() == value(0), "a reply of a client that holds little")
    onlooker.finish()
    check(onlooker.memory < 100 * MIB, "memory is not bounded")
    check_eq(server.stop(), 0, "exit status")


def test_who_leaves_during_a_pause_is_noticed():
    """The end of its input lies behind more than a node would run at once."""
    server = start("64mb")
    with server.client() as client:
        check_eq(client.call("CLIENT", "PAUSE", 60000, "WRITE"), "OK", "CLIENT PAUSE")
        leaver = socket.create_connection(("127.0.0.1", server.port))
        leaver.sendall(Client.encode("SET", "left", "x" * 1000) * 10000)
        wait_until(lambda: client.call("CLIENT", "LIST").count(b"id=") == 2, 10, "it is there")
        leaver.close()
        wait_until(lambda: client.call("CLIENT", "LIST").count(b"id=") == 1, 10, "it is noticed")
        check_eq(client.call("CLIENT", "UNPAUSE"), "OK", "CLIENT UNPAUSE")
        time.sleep(0.5)
        check_eq(client.call("GET", "left"), None, "what nobody waits for")
    check_eq(server.stop(), 0, "exit status")


if __name__ == "__main__":
    run(
        [
            test_all_replies_within_the_budget,
            test_above_the_budget_the_largest_is_closed,
            test_who_leaves_during_a_pause_is_noticed,
        ],
        WATCHDOG_SECONDS,
    )
