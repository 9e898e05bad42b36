#!/usr/bin/env python3
"""Where nodes listen: at several addresses, at both loopbacks, on machines that have only one."""

import ctypes
import fcntl
import os
import signal
import socket
import struct
import subprocess

import helpers  # noqa: F401
from lib import (
    BINARY,
    Client,
    Server,
    Skipped,
    check,
    check_eq,
    die_with_parent,
    free_port,
    run,
    temp_dir,
)
from starting.test_local import Local, query_json

WATCHDOG_SECONDS = 200
REFUSAL_SECONDS = 20
LISTEN_MAX = 16  # LIMIT_LISTEN_ADDRESSES
CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS = 0x8914
IFF_UP, IFF_RUNNING = 0x1, 0x40

_libc = ctypes.CDLL(None, use_errno=True)


# ---- what the tests share ------------------------------------------------------------------------


def need_ipv6() -> None:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError as error:
        raise Skipped(f"there is no ::1 here: {error}") from error


def refusal(*words: str) -> tuple[int, str]:
    """Exit status and complaint of a node that does not start."""
    done = subprocess.run(
        [BINARY, "server", "--data", os.path.join(temp_dir(), "data"), *words],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=REFUSAL_SECONDS,
    )
    lines = [line for line in done.stderr.splitlines() if line.startswith("dougong: ")]
    check_eq(len(lines), 1, f"complaints in {done.stderr!r}")
    return done.returncode, lines[0]


def enter_network_without_ipv6() -> None:
    """One of its own for a child that is about to start: it has 127.0.0.1 and nothing else."""
    die_with_parent()
    if _libc.unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "unshare")
    for name in ("all", "default"):
        with open(f"/proc/sys/net/ipv6/conf/{name}/disable_ipv6", "w") as switch:
            switch.write("1")
    with socket.socket() as any_socket:
        request = struct.pack("16sh14x", b"lo", IFF_UP | IFF_RUNNING)
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, request)


class LocalWithoutIPv6(Local):
    def preexec(self) -> None:
        enter_network_without_ipv6()


def need_networks() -> None:
    try:
        subprocess.run(["true"], preexec_fn=enter_network_without_ipv6, check=True)
    except subprocess.SubprocessError as error:
        raise Skipped("network name spaces are not allowed here") from error


def check_listens(host: str, port: int, shown: str) -> None:
    with Client(port, host=host) as client:
        check_eq(client.call("PING"), "PONG", f"PING to {shown}")
        about = client.call("CLIENT", "INFO").decode()
        check(f" laddr={shown} " in about, f"our own address is not {shown}: {about}")


# ---- one node ------------------------------------------------------------------------------------


def test_a_node_listens_at_all_its_addresses() -> None:
    need_ipv6()
    other = free_port()
    for is_list in (False, True):
        server = Server()
        more = [f"[::1]:{server.port}", f"127.0.0.2:{other}"]
        server.node_options = (
            ["--listen", ",".join(more)]
            if is_list
            else [word for address in more for word in ("--listen", address)]
        )
        server.start()
        first = f"127.0.0.1:{server.port}"
        check_listens("127.0.0.1", server.port, first)
        check_listens("::1", server.port, more[0])
        check_listens("127.0.0.2", other, more[1])
        with server.client() as client:
            # Redis has one port: what listens at another one is not in its list.
            bound = client.call("CONFIG", "GET", "bind", "port")
            wanted = {b"bind": b"127.0.0.1 ::1", b"port": b"%d" % server.port}
            check_eq(dict(zip(bound[::2], bound[1::2])), wanted, "CONFIG GET bind port")
        nodes = query_json(server.port, "nodes")
        check_eq([node["client"] for node in nodes], [first], "the address that others are told")
        check_eq(server.stop(), 0, "exit status")


def test_an_address_that_cannot_be_had_is_named() -> None:
    free, taken = free_port(), free_port()
    with socket.create_server(("127.0.0.1", taken)):
        status, line = refusal("--listen", f"127.0.0.1:{free}", "--listen", f"127.0.0.1:{taken}")
    check_eq(status, 1, "exit status")
    check(f"127.0.0.1:{taken}" in line and "in use" in line, line)


def test_the_number_of_addresses_has_a_limit() -> None:
    port = free_port()
    addresses = [f"127.0.0.{i + 1}:{port}" for i in range(LISTEN_MAX + 1)]
    server = Server()
    server.node_options = ["--listen", ",".join(addresses[: LISTEN_MAX - 1])]
    server.start()
    for i in range(LISTEN_MAX - 1):
        check_listens(f"127.0.0.{i + 1}", port, addresses[i])
    check_eq(server.stop(), 0, "exit status")
    status, line = refusal("--listen", ",".join(addresses))
    check_eq(status, 2, "exit status")
    check(f"more than {LISTEN_MAX} addresses" in line, line)


# ---- local ---------------------------------------------------------------------------------------


def test_local_listens_at_both_loopbacks() -> None:
    need_ipv6()
    cluster = Local().start().wait_ready()
    for port in cluster.ports():
        check_listens("127.0.0.1", port, f"127.0.0.1:{port}")
        check_listens("::1", port, f"[::1]:{port}")
    check_eq(cluster.end_with(signal.SIGINT), 0, f"exit status; it said {cluster.said()}")
    cluster.check_all_gone()


def test_local_without_ipv6() -> None:
    need_networks()
    cluster = LocalWithoutIPv6().start().wait_ready()
    check("::1" not in cluster.said(), f"it names an address that is not there: {cluster.said()}")
    check_eq(cluster.end_with(signal.SIGINT), 0, f"exit status; it said {cluster.said()}")
    cluster.check_all_gone()


def test_local_leaves_a_port_of_ipv6_to_who_has_it() -> None:
    """Clusters ran beside such a program before they listened there, too."""
    need_ipv6()
    cluster = Local()
    taken = cluster.port + 1
    with socket.create_server(("::1", taken), family=socket.AF_INET6):
        cluster.start().wait_ready()
        check(f"[::1]:{taken}" in cluster.said(), f"it does not tell: {cluster.said()}")
        check_listens("::1", cluster.port, f"[::1]:{cluster.port}")
        check_listens("127.0.0.1", taken, f"127.0.0.1:{taken}")
        check_eq(cluster.end_with(signal.SIGINT), 0, f"exit status; it said {cluster.said()}")
    cluster.check_all_gone()


if __name__ == "__main__":
    run(
        [
            test_a_node_listens_at_all_its_addresses,
            test_an_address_that_cannot_be_had_is_named,
            test_the_number_of_addresses_has_a_limit,
            test_local_listens_at_both_loopbacks,
            test_local_without_ipv6,
            test_local_leaves_a_port_of_ipv6_to_who_has_it,
        ],
        WATCHDOG_SECONDS,
    )
