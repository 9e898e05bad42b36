#!/usr/bin/env python3
"""Connections by the thousand, kept or thrown away: bounded memory, nobody gets a reply of others,
everybody else is served, and no loop computes for so long that a group would lose its leader.

SEED=n repeats the random choices of a run (not its timing). STORM_SECONDS=n: how long it blows.
CONNECTIONS=n: how many are kept (default: all that a node takes).
"""

import multiprocessing
import os
import random
import socket
import struct
import time

import helpers  # noqa: F401
from lib import (
    Client,
    Server,
    allow_files,
    check,
    check_eq,
    die_with_parent,
    long,
    run,
    sample_or_all,
    seed,
    wait_until,
)
from timed_cluster import LOADED_TURN_MS_MAX, TimedCluster

MIB = 1 << 20
STORM_SECONDS = float(os.environ.get("STORM_SECONDS", sample_or_all(1.5, 5)))
STORMERS = 3  # processes
CONNECTIONS = int(os.environ.get("CONNECTIONS", 10000))  # the default of maxclients
BYTES_PER_CONNECTION_MAX = 4096
STORM_GROWTH_MAX = 96 * MIB
BUSY_SECONDS_MAX = 3.0  # what a node may compute before it answers somebody else
VANISHED_MAX = 100  # of each stormer
WATCHDOG_SECONDS = 200
TCP_REPAIR = 19

SEED = seed()


def open_files(server):
    return len(os.listdir(f"/proc/{server.process.pid}/fd"))


def reset(conn):
    conn.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    conn.close()


def vanish(conn):
    """Away like a machine that lost its power: the other side hears nothing. False: not allowed."""
    try:
        conn.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
    except OSError:
        reset(conn)
        return False
    conn.close()
    return True


# ---- connections that stay -----------------------------------------------------------------------


@long("src/ports/front/", "src/gateway/session/", "adapters/")
def test_connections_cost_little():
    """Each has said PING and written 1 KiB; so many, and not one more.

    The writes themselves take more memory than their connections do. So a second node gets the same
    ones through a single connection, and only the difference counts.
    """
    files = allow_files(CONNECTIONS + 1000)
    count = min(CONNECTIONS, files - 700)
    server, control = Server().start(), Server().start()
    single = control.client()
    clients = []
    for i in range(count):
        clients.append(server.client())
        check_eq(clients[-1].call("PING"), "PONG", f"PING of connection {i}")
        check_eq(clients[-1].call("SET", f"c{i}", b"x" * 1024), "OK", f"SET of connection {i}")
        check_eq(single.call("SET", f"c{i}", b"x" * 1024), "OK", "SET of the single connection")
    single.close()
    each = (server.memory_bytes() - control.memory_bytes()) / count
    print(f"    {count} connections: {each:.0f} bytes of memory each")
    check(each <= BYTES_PER_CONNECTION_MAX, f"a connection costs {each:.0f} bytes")
    if count == 10000:
        with server.client() as refused:
            said = refused.read()
            check_eq(said, "ERR max number of clients reached", "one connection too many")
    for i in range(0, count, 97):
        check_eq(clients[i].call("GET", f"c{i}"), b"x" * 1024, f"GET of connection {i}")
    for client in clients[: count // 2]:
        client.close()
    wait_until(lambda: open_files(server) < count // 2 + 200, 10, "closed connections are gone")
    with server.client() as client:
        check_eq(client.call("PING"), "PONG", "a new one in a place that became free")
    for client in clients[count // 2 :]:
        client.close()
    check_eq(server.stop(), 0, "exit status")


# ---- connections that come and go ----------------------------------------------------------------


class Stormer:
    """Runs in a process of its own: opens and drops connections in all ways there are."""

    def __init__(self, number, ports, seconds):
        self.rng = random.Random(SEED + number)
        self.source = f"127.0.1.{number + 1}"  # its own supply of port numbers
        self.ports = ports
        self.number = number
        self.end = time.monotonic() + seconds
        self.opened = self.answered = self.vanished = self.unreachable = 0
        self.wrong = ""

    def open(self):
        return socket.create_connection(
            ("127.0.0.1", self.rng.choice(self.ports)), 10, (self.source, 0)
        )

    def expect(self, conn, request, wanted):
        conn.sendall(request)
        got = b""
        while len(got) < len(wanted):
            data = conn.recv(65536)
            if not data:
                break
            got += data
        if got == wanted:
            self.answered += 1
        else:
            self.wrong = f"sent {request[:80]!r}, got {got[:80]!r}"

    def one(self, conn):
        kind = self.rng.randrange(10)
        token = f"{self.number}:{self.opened}:{'x' * self.rng.choice((0, 40, 2000))}"
        if kind == 0:
            pass
        elif kind == 1:
            conn.sendall(b"*3\r\n$3\r\nSET\r\n$5\r\nstorm\r\n$1000000\r\n" + b"y" * 3000)
        elif kind == 2:
            conn.sendall(Client.encode("GET", "large") * 20)
        elif kind == 3:
            conn.sendall(Client.encode("SET", f"storm:{self.number}", token))
        elif kind == 4:
            key = f"storm:{self.number}:{self.rng.randrange(1000)}"
            request = Client.encode("SET", key, token) + Client.encode("GET", key)
            self.expect(conn, request, b"+OK\r\n$%d\r\n%s\r\n" % (len(token), token.encode()))
        else:
            request = Client.encode("ECHO", token)
            self.expect(conn, request, b"$%d\r\n%s\r\n" % (len(token), token.encode()))
        if self.vanished < VANISHED_MAX and self.rng.random() < 0.05:
            self.vanished += vanish(conn)
        elif self.rng.random() < 0.5:
            reset(conn)
        else:
            conn.close()

    def run(self):
        while time.monotonic() < self.end and not self.wrong:
            try:
                conn = self.open()
                self.opened += 1
                self.one(conn)
            except OSError:
                self.unreachable += 1
        return self.opened, self.answered, self.vanished, self.unreachable, self.wrong


def blow(number, ports, seconds, results):
    die_with_parent()
    results.put(Stormer(number, ports, seconds).run())


def start_storm(ports):
    results = multiprocessing.Queue()
    processes = [
        multiprocessing.Process(target=blow, args=(i, ports, STORM_SECONDS, results), daemon=True)
        for i in range(STORMERS)
    ]
    for process in processes:
        process.start()
    return processes, results


def slow_readers(node, count):
    """Each asks for 100 MiB and takes nothing."""
    readers = []
    for _ in range(count):
        conn = socket.socket()
        conn.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        conn.connect(("127.0.0.1", node.port))
        conn.sendall(Client.encode("GET", "large") * 1000)
        readers.append(conn)
    return readers


def silent_peers(node, count):
    """On the port for other nodes: some never say a word, some are gone without one."""
    peers = []
    for i in range(count):
        conn = socket.create_connection(("127.0.0.1", node.port + 10000), 5)
        if i % 2:
            peers.append(conn)
        else:
            vanish(conn)
    return peers


def serve_others(cluster, number):
    """One round of a well-behaved client of each node: how long a loop computed before it answered."""
    slowest = 0.0
    for node in cluster.nodes:
        with node.client() as client:
            for key in cluster.keys.values():
                started = node.cpu_seconds(of_loop=True)
                check_eq(client.call("SET", key, number), "OK", f"SET by node {node.number}")
                check_eq(client.call("GET", key), str(number).encode(), f"GET by {node.number}")
                slowest = max(slowest, node.cpu_seconds(of_loop=True) - started)
    return slowest


def test_connections_come_and_go_in_a_cluster():
    cluster = TimedCluster(groups=16).start()
    nodes = cluster.nodes
    with nodes[0].client() as client:
        check_eq(client.call("SET", "large", b"l" * 100000), "OK", "SET")
    time.sleep(1)
    memory = [node.memory_bytes() for node in nodes]
    files = max(open_files(node) for node in nodes)
    kept = [conn for node in nodes for conn in slow_readers(node, 5) + silent_peers(node, 60)]

    slowest, rounds = 0.0, 0
    with cluster.in_short_turns("the storm", LOADED_TURN_MS_MAX):
        processes, results = start_storm([node.port for node in nodes])
        while any(process.is_alive() for process in processes):
            slowest = max(slowest, serve_others(cluster, rounds))
            rounds += 1
    opened, answered, vanished, unreachable, wrong = zip(*(results.get() for _ in processes))
    for process in processes:
        process.join(10)
    grown = max(node.memory_bytes("VmHWM") - m for node, m in zip(nodes, memory))
    print(
        f"    {sum(opened) / STORM_SECONDS:.0f} connections a second, {sum(answered)} of them "
        f"with right replies, {sum(vanished)} vanished, {sum(unreachable)} not taken; others: "
        f"{rounds} rounds, busiest call {slowest * 1000:.0f} ms; {grown / MIB:.0f} MiB more"
    )
    check(not any(wrong), f"replies of others: {wrong}")
    check(min(answered) > 0, f"replies {answered}")
    check(sum(unreachable) <= sum(opened) // 100, f"{sum(unreachable)} connections not taken")
    check(rounds > 0 and slowest < BUSY_SECONDS_MAX, f"others waited for {slowest:.1f} s")
    check(grown < STORM_GROWTH_MAX, f"memory grew by {grown / MIB:.0f} MiB")

    for conn in kept:
        reset(conn)
    # What vanished is found by keep-alive only, minutes later; all else is gone.
    wait_until(
        lambda: max(open_files(node) for node in nodes) <= files + sum(vanished) + 20,
        20,
        "connections are gone",
    )
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


if __name__ == "__main__":
    run([test_connections_cost_little, test_connections_come_and_go_in_a_cluster], WATCHDOG_SECONDS)
