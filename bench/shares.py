"""Clusters whose nodes have equal shares of a core, and a load on them.

A throttled node takes long to accept its clients and to answer their last requests. So this file
has a client of its own, which counts only within a window, and on all nodes within the same one.
"""

import os
import random
import select
import socket
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from goals import IN_MEMORY, VALUE, request
from lib import RUN_SECONDS_MAX, Dougong
from nodes import wait_healthy

QUOTA_US, PERIOD_US = 2000, 40000
SHARE = QUOTA_US / PERIOD_US
LIMITED_WEIGHT = 16  # so that a node gets its quota beside other programs
KEYS = 21000
FILL_DEPTH = 1000
WARM_SECONDS = 1.2
GROWTH_SECONDS_MAX = 180
CLIENT_CORES_MAX = 0.8
OK = b"+OK\r\n"
REPLIES = {"SET": OK, "GET": f"${len(VALUE)}\r\n{VALUE}\r\n".encode()}
# The nodes are twenty times slower than usual, so they need more patience.
SLOWED = ("--election-timeout", "2000", "--request-timeout", "30000", "--io-threads", "1")
SMALL = ("--cache-memory", "256mb", "--buffer-memory", "256mb")
QUICK = ("--split-after", "3s", "--spread-after", "2s")


class Traffic(NamedTuple):
    command: str
    clients: int  # of each node
    depth: int
    is_by_key: bool = False


def cgroup_path(controller: str, name: str) -> tuple[Path, bool]:
    """Returns a place below our own cgroup, whose limits thus stay in force, and if it is of v1."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    own = {one: path for _, names, path in lines for one in names.split(",")}
    tree = controller if controller in own else ""
    parent = Path("/sys/fs/cgroup", tree, own[tree].lstrip("/"))
    return parent / f"dougong-bench-{os.getpid()}-{name}", bool(tree)


class Quota:
    """A cgroup of version 1 or 2."""

    def __init__(self, name: str) -> None:
        self.path, self.is_v1 = cgroup_path("cpu", name)

    def limit(self, is_limited: bool) -> None:
        weight = LIMITED_WEIGHT if is_limited else 1
        if self.is_v1:
            (self.path / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (self.path / "cpu.cfs_quota_us").write_text(str(QUOTA_US if is_limited else -1))
            (self.path / "cpu.shares").write_text(str(1024 * weight))
        else:
            (self.path / "cpu.max").write_text(f"{QUOTA_US if is_limited else 'max'} {PERIOD_US}")
            (self.path / "cpu.weight").write_text(str(100 * weight))


@contextmanager
def quota(name: str) -> Iterator[Quota]:
    with ExitStack() as stack:
        made = Quota(name)
        try:
            made.path.mkdir()
            stack.callback(made.path.rmdir)
            made.limit(False)
        except OSError as error:
            raise RuntimeError(f"cannot give a node its share of a core: {error}") from error
        yield made


def wait_even(system: Dougong) -> int:
    """Waits until groups are split, moved and led evenly. Returns their number."""
    nodes = system.count
    wait_healthy(system, nodes, GROWTH_SECONDS_MAX)
    for _ in range(GROWTH_SECONDS_MAX):
        system.wait_ready()  # A disk is judged by its last writes, and a slow one leads nothing.
        (splits,), (healthy,) = system.values("STATUS", ["splits", "healthy"])
        leaders = system.values("GROUPS", ["leader"])[0][1:]
        is_even = max(Counter(leaders).values()) < len(leaders) / nodes + 1
        is_split = nodes <= 5 or f"enough for {nodes} nodes" in splits
        if is_split and is_even and healthy == "1":
            return len(leaders)
        time.sleep(1)
    raise RuntimeError(f"{nodes} nodes do not come to rest: {splits}; leaders {leaders}")


class Rationed:
    """A filled cluster with a quota for each node. Its files are in memory: no disk is shared."""

    def __init__(self, nodes: int, keys: int, stack: ExitStack) -> None:
        self.system = system = Dougong(nodes)
        # A cgroup can be removed only after its node has ended.
        self.quotas = [
            stack.enter_context(quota(f"{system.folder.name}-{n}")) for n in range(nodes)
        ]
        system.folder = Path(tempfile.mkdtemp(prefix="dougong-bench-", dir=IN_MEMORY))
        system.more = SLOWED + SMALL + QUICK
        stack.callback(system.stop)
        system.start()
        for own, server in zip(self.quotas, system.servers):
            (own.path / "cgroup.procs").write_text(str(server.process.pid))
        system.wait_ready()
        self.groups = wait_even(system)
        names = [f"key:{number:012d}" for number in range(keys)]
        self.requests = {
            "SET": [request("SET", name, VALUE) for name in names],
            "GET": [request("GET", name) for name in names],
        }
        for first in range(0, keys, FILL_DEPTH):
            sets = self.requests["SET"][first : first + FILL_DEPTH]
            if not system.does_all(system.servers[0], b"".join(sets), len(sets)):
                raise RuntimeError("the keys cannot be written")


class Clients:
    """Each connection has one pipeline under way. Every reply is checked."""

    def __init__(self, clusters: list[Rationed], traffic: Traffic, stack: ExitStack) -> None:
        self.depth, self.reply = traffic.depth, REPLIES[traffic.command] * traffic.depth
        self.poll = stack.enter_context(select.epoll())
        self.conns: dict[int, tuple[socket.socket, list[bytes]]] = {}
        self.received: dict[int, bytes] = {}  # of the connections that wait
        for cluster in clusters:
            for server in cluster.system.servers * traffic.clients:
                address = ("127.0.0.1", server.port)
                conn = stack.enter_context(socket.create_connection(address, RUN_SECONDS_MAX))
                conn.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if traffic.is_by_key:
                    conn.sendall(request("CLIENT", "ORDER", "KEY"))
                    if (reply := conn.recv(1024)) != OK:
                        raise RuntimeError(f"CLIENT ORDER got {reply!r}")
                conn.settimeout(None)
                self.poll.register(conn, select.EPOLLIN)
                self.conns[conn.fileno()] = conn, cluster.requests[traffic.command]

    def send(self, fd: int) -> None:
        conn, requests = self.conns[fd]
        conn.sendall(b"".join(random.choices(requests, k=self.depth)))
        self.received[fd] = b""

    def serve(self, seconds: float, goes_on: bool = True) -> int:
        """Returns the number of answered requests."""
        done, end = 0, time.monotonic() + seconds
        while self.received and time.monotonic() < end:
            for fd, _ in self.poll.poll(0.05):
                more = self.conns[fd][0].recv(65536)
                got = self.received.pop(fd, b"") + more
                if got == self.reply:
                    done += self.depth
                    if goes_on:
                        self.send(fd)
                elif more and self.reply.startswith(got):
                    self.received[fd] = got
                else:
                    raise RuntimeError(f"a client got {got[-200:]!r}")
        return done


def rate(clusters: list[Rationed], traffic: Traffic, seconds: float) -> float:
    """Returns the requests of all clusters for each CPU second that a node is granted.

    A node that idles is charged all the same, and one that overdraws its quota is charged for that.
    """
    servers = [server for cluster in clusters for server in cluster.system.servers]
    with ExitStack() as stack:
        clients = Clients(clusters, traffic, stack)
        with ExitStack() as limits:
            for own in (own for cluster in clusters for own in cluster.quotas):
                own.limit(True)
                limits.callback(own.limit, False)
            for fd in clients.conns:
                clients.send(fd)
            clients.serve(WARM_SECONDS)
            before = [server.cpu_seconds() for server in servers]
            began, own_began = time.monotonic(), time.process_time()
            done = clients.serve(seconds)
            took, own_took = time.monotonic() - began, time.process_time() - own_began
            used = max(server.cpu_seconds() - cpu for server, cpu in zip(servers, before))
        clients.serve(RUN_SECONDS_MAX, goes_on=False)
    if own_took > CLIENT_CORES_MAX * took:
        raise RuntimeError("the client may have limited the rate; lower QUOTA_US")
    return done / max(took * SHARE, used)
