#!/usr/bin/env python3
"""The doctor sees what makes clients fail on each port, and its advice is followed literally."""

import contextlib
import re
import shlex
import signal
import socket
import struct
import subprocess
import types
from typing import Any

import helpers  # noqa: F401
import zk
from certificates import TlsClient, TlsNode, must, tool
from lib import (
    BINARY,
    Client,
    Server,
    check,
    check_eq,
    free_port,
    free_ports,
    long,
    paused,
    run,
    temp_dir,
    wait_until,
)
from members import Facts, Members, check_says
from monitoring.test_doctor import OF_STARVATION, WAIT_SECONDS, await_finding, by_verb
from siblings import PORT_STEP

WATCHDOG_SECONDS = 400
HOST = "127.0.0.1"
LOGIN = ["--pass", "secret"]
REFUSAL = "ERR max number of clients reached"


def quoted(pattern: str, text: str) -> str:
    found = re.findall(pattern, text)
    check(found, f"{pattern} is not in {text}")
    return str(found[0])


def ask(port: int, *words: object, password: str | None = None) -> Any:
    with contextlib.suppress(OSError, EOFError), Client(port) as client:
        if password is not None:
            client.call("AUTH", password)
        return client.call(*words)
    return None


def obey(node: Server, finding: Facts) -> None:
    words = shlex.split(quoted("`(CONFIG SET .*?)`", finding["mend"]))
    wait_until(
        lambda: ask(node.port, *words, password=node.password) == "OK", WAIT_SECONDS, f"{words}"
    )


def findings(node: Server, *words: str) -> set[str]:
    return by_verb(node, *words).keys() - OF_STARVATION - {"no-spare"}


def send(port: int, data: bytes) -> None:
    with socket.create_connection((HOST, port), WAIT_SECONDS) as s, contextlib.suppress(OSError):
        s.sendall(data)
        while s.recv(4096):
            pass


def fill_up(node: Server) -> list[Client]:
    clients = [Client(node.port)]
    while clients[-1].call("PING") != REFUSAL:
        clients.append(Client(node.port))
    return clients


def test_siblings_at_maxclients() -> None:
    node = Server(node_options=["--nodes", "2", "--maxclients", "20", "--requirepass", "secret"])
    node.port = free_ports(PORT_STEP + 1)
    node.password = "secret"
    node.start()
    clients: list[Client] = []

    def is_seen() -> bool:
        clients.extend(fill_up(node))  # The place of a connection that was closing may be free now.
        found = by_verb(node, *LOGIN).get("maxclients-reached", {})
        return [found.get("severity"), found.get("nodes")] == ["broken", [1, 2]]

    wait_until(is_seen, WAIT_SECONDS, "both siblings are full")
    for _ in range(150):  # A pool that logs in and waits must not keep the doctor out.
        with contextlib.suppress(OSError, EOFError):
            clients.append(node.client())
    finding = by_verb(node, *LOGIN)["maxclients-reached"]
    check_says(finding["what"], "maxclients allows 20")
    obey(node, finding)
    wait_until(lambda: "maxclients-reached" not in findings(node, *LOGIN), WAIT_SECONDS, "room")
    check_eq(node.stop(), 0, "exit status")


def test_too_few_files_for_the_default_of_maxclients() -> None:
    class Limited(Server):
        files = "256"

        def argv(self) -> list[str]:
            return ["prlimit", f"--nofile={self.files}", *super().argv()]

    node = Limited(node_options=["--groups", "1"]).start()
    clients = fill_up(node)
    node.process.send_signal(signal.SIGSTOP)  # It then finds them all at once.
    clients += [Client(node.port) for _ in range(40)]
    node.process.send_signal(signal.SIGCONT)
    await_finding(node, "file-limit", "warning", [1])
    mend = by_verb(node)["maxclients-reached"]["mend"]
    node.stop()
    node.files = quoted(r"`ulimit -n (\d+)`", mend)
    node.node_options += quoted("`(--maxclients .*?)`", mend).split()
    node.start()
    clients = [Client(node.port) for _ in clients]
    check_eq({client.call("PING") for client in clients}, {"PONG"}, "as many clients")
    check_eq(findings(node), set(), "findings")


def test_failures_on_each_port() -> None:
    ports = {
        name: free_port()
        for name in ("listen-cluster-clients", "listen-zookeeper", "listen-sentinel", "http")
    }
    cluster, zookeeper, sentinel, http = ports.values()
    options = [word for name, port in ports.items() for word in (f"--{name}", f"{HOST}:{port}")]
    options += ["--sentinel-requirepass", "other", "--sentinel-maxclients", "5"]
    node = TlsNode(more=[*options, "--groups", "1", "--requirepass", "secret"])
    node.password = "secret"
    admin = node.start().client()
    check_eq(admin.call("ACL", "SETUSER", "app", "on", ">pw", "+dougong", "+hello"), "OK", "ACL")
    wait_until(lambda: zk.serves(zookeeper), WAIT_SECONDS, "ZooKeeper's port")

    def sees(name: str, port: int, *parts: str) -> Facts:
        finding = await_finding(node, name, "warning", [1], *LOGIN)
        check_says(finding["what"], f"at {HOST}:{port} from {HOST}:", *parts)
        return finding

    for port in [node.port, node.tls_port, cluster, zookeeper, http] * 12:
        socket.create_connection((HOST, port)).close()
        check_says(admin.call("INCRBY", "k", "x"), "ERR")
    check_says(ask(node.port, "AUTH", "stray"), "WRONGPASS")
    check_eq(findings(node, *LOGIN), set(), "after probes, mistakes and a stray password")
    Client(node.port).pipeline([("PING",)] * 20)
    check_eq(findings(node, *LOGIN), {"probes-refused"}, "after health checks without a login")

    Client(cluster).pipeline([("GET", "k")] * 10)
    sees("logins-fail", cluster, "NOAUTH")
    with zk.Client(zookeeper) as client:
        client.call(zk.get("/"))
    sees("logins-fail", zookeeper, "password")
    Client(sentinel).pipeline([("AUTH", "secret")] * 10)
    sees("sentinel-logins-fail", sentinel, "WRONGPASS")
    Client(node.port).pipeline([("AUTH", "app", "pw"), *[("GET", "k")] * 10])
    sees("permission-denied", node.port, "NOPERM")
    hidden = by_verb(node, "--user", "app", "--pass", "pw")["permission-denied"]["what"]
    check(" from " not in hidden, f"a user without CLIENT LIST sees {hidden}")

    for _ in range(5):
        with contextlib.suppress(OSError, EOFError):
            TlsClient(node.tls_port, None).call("PING")
    sees("tls-refused", node.tls_port, "certificate")
    send(node.port, b"\x16\x03\x01\r\nQUIT\r\n")
    sees("tls-refused", node.port, "this port does not")
    for _ in range(10):
        send(zookeeper, struct.pack(">i", 1 << 30))
    sees("wrong-protocol", zookeeper, "too long")
    for _ in range(4):
        with TlsClient(http) as web:
            web.send(b"GET / HTTP/1.1\r\nHost: strange\r\n\r\n")
            check(b" 421 " in web.socket.recv(4096), "a strange name is refused")
    sees("http-refused", http, "--http-hosts")
    crowd = [Client(sentinel) for _ in range(6)]
    check(REFUSAL in [client.call("PING") for client in crowd], "the Sentinel port is full")
    check_says(sees("sentinel-port-full", sentinel)["mend"], "`--sentinel-maxclients 105`")

    check_eq(
        admin.call("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0"), "OK", "SET"
    )
    for receivers in (0, 1):
        with node.client() as subscriber:
            subscriber.call("SUBSCRIBE", "news")
            admin.call("PUBLISH", "news", b"x" * 2_000_000)
            if receivers == 0:
                obey(node, sees("output-unread", node.port, "1024 KiB"))
            else:
                check_eq(len(subscriber.read()[2]), 2_000_000, "the message")


def test_founders_and_guests_that_wait() -> None:
    cluster = Members(3, more=["--auto-join"])
    first, second, third = cluster.nodes
    guest = Server(node_options=["--join", f"{HOST}:{first.port}"])
    for node in first, second, guest:
        node.spawn()
    missing = f"{HOST}:{third.port + 10000} is missing"
    wait_until(
        lambda: missing in await_finding(first, "not-formed", "broken", [])["what"],
        WAIT_SECONDS,
        missing,
    )
    await_finding(guest, "not-joined", "broken", [])
    check_says(ask(guest.port, "PING"), "CLUSTERDOWN not joined yet")
    third.spawn()
    wait_until(lambda: ask(guest.port, "SET", "k", "v") == "OK", WAIT_SECONDS, "the guest serves")


def fill_one(node: Server) -> Client:
    client = node.client()
    client.call("CLIENT", "SCOPE", "NODE")
    check_eq(client.call("CONFIG", "SET", "maxclients", 1), "OK", "CONFIG SET")
    return client


def test_a_client_that_only_listens_is_told_of_maxclients() -> None:
    node = Server(node_options=["--groups", "1"]).start()
    with fill_one(node), node.client() as client:
        client.socket.shutdown(socket.SHUT_WR)
        check_eq(client.read(), REFUSAL, "the reply")


def test_verbs_pass_over_a_guest_and_a_full_node() -> None:
    guest = Server(node_options=["--join", f"{HOST}:{free_port()}"])
    guest.spawn()
    full, other, _ = Members(3, groups=1).start().nodes
    wait_until(lambda: bool(ask(guest.port, "PING")), WAIT_SECONDS, "the guest answers")
    nodes = ["--connect", f"{HOST}:{guest.port},{full.address()},{other.address()}"]
    check_says(tool(BINARY, "recover", "3", *nodes).stderr, "node 3 is not lost")
    file = f"{temp_dir()}/backup"
    with fill_one(full) as admin:
        must(BINARY, "backup", file, *nodes)
        check_says(tool(BINARY, "restore", file, *nodes).stderr, "empty")

        def count_refusals() -> int:
            return int(quoted(r"rejected_connections:(\d+)", admin.call("INFO", "stats").decode()))

        before, both = count_refusals(), f"{full.address()},{HOST}:{guest.port}"
        with subprocess.Popen([BINARY, "lock", "--connect", both, "name", "--", "true"]) as lock:
            wait_until(lambda: count_refusals() >= before + 2, WAIT_SECONDS, "a second try")
            admin.call("CONFIG", "SET", "maxclients", 100)
        check_eq(lock.returncode, 0, "the exit status of lock")


@long("src/planning/doctor/", "src/ports/front/zookeeper/")
def test_sessions_that_may_have_moved_on_are_not_called_expired() -> None:
    cluster = zk.Cluster().start()
    node = cluster.nodes[0]
    wait_until(lambda: zk.serves(node.zk_port), WAIT_SECONDS, "ZooKeeper's port")
    clients = [zk.Client(node.zk_port, 4000) for _ in range(10)]
    with paused(*cluster.nodes[1:]):
        for client in clients:
            check_eq(client.socket.recv(1), b"", "the end of the connection")
    check("sessions-expire" not in findings(node), "no client has found its session ended")


@long("src/planning/doctor/")
def test_scripts_sessions_modes_and_idle_clients() -> None:
    port = free_port()
    node = Server(node_options=["--groups", "1", "--listen-zookeeper", f"{HOST}:{port}"]).start()
    wait_until(lambda: zk.serves(port), WAIT_SECONDS, "ZooKeeper's port")
    client = node.client()
    client.call("CONFIG", "SET", "busy-reply-threshold", 10)
    client.pipeline([("EVAL", "while true do end", 1, "k"), ("CLUSTER", "SLOTS")] * 3)
    await_finding(node, "scripts-time-out", "warning", [1])
    await_finding(node, "wrong-mode", "note", [1])

    ended = zk.Client(port)
    ended.close()
    check_eq({zk.Client(port, resume=ended).session for _ in range(10)}, {0}, "sessions")
    await_finding(node, "sessions-expire", "warning", [1])
    foreign = types.SimpleNamespace(zxid=1 << 62, session=0, password=bytes(16))
    with contextlib.suppress(OSError, EOFError):
        zk.Client(port, resume=foreign)
    check_says(await_finding(node, "zookeeper-refused", "note", [1])["what"], "later zxid")

    client.call("CONFIG", "SET", "timeout", 1)
    obey(node, await_finding(node, "idle-timeout", "note", [1]))


def test_an_announced_port_that_leads_nowhere() -> None:
    options = ["--groups", "1", "--listen-cluster-clients", f"{HOST}:{free_port()}"]
    node = Server(node_options=[*options, "--announce-cluster-port", str(free_port())]).start()
    check_says(await_finding(node, "address-unusable", "warning", [1])["what"], "refused")
    node.stop()
    node.node_options = options
    node.start()
    wait_until(lambda: not findings(node), WAIT_SECONDS, "no finding")


def test_the_figure_for_maxmemory() -> None:
    node = Server(node_options=["--groups", "1"]).start()
    check_eq(ask(node.port, "SET", "large", b"x" * 3_000_000), "OK", "SET")
    check_eq(ask(node.port, "CONFIG", "SET", "maxmemory", "1mb"), "OK", "CONFIG SET")
    obey(node, await_finding(node, "maxmemory-reached", "broken", []))
    wait_until(lambda: ask(node.port, "SET", "k", "v") == "OK", WAIT_SECONDS, "writes resume")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
