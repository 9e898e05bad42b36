#!/usr/bin/env python3
"""`maxclients` goes beyond its default, as far as the limit of open files allows."""

import re
import socket
from pathlib import Path

import helpers  # noqa: F401
from lib import Client, Server, Skipped, allow_files, check, check_eq, long, run, wait_until
from members import SETTLE_SECONDS, Members, check_says

WATCHDOG_SECONDS = 200
DEVICES = 12_000


class LimitedServer(Server):
    def argv(self) -> list[str]:
        return ["prlimit", "--nofile=256:600", *super().argv()]


def test_too_few_files() -> None:
    server = LimitedServer(node_options=["--maxclients", "100000"]).start()
    admin = server.client()
    most = int(admin.call("CONFIG", "GET", "maxclients")[1])
    check(256 < most < 600, f"maxclients is {most}")
    check_says(Path(server.output).read_text(), f"wanted=100000 maxclients={most}", "ulimit -Hn")
    check_says(admin.call("CONFIG", "SET", "maxclients", most + 1), f"clients, try with {most}")
    check_eq(admin.call("CONFIG", "SET", "maxclients", most), "OK", "the number that it names")
    clients = [server.client() for _ in range(most - 1)]
    check_eq({client.call("PING") for client in clients}, {"PONG"}, "those that fit")
    with Client(server.port) as client:
        check_says(client.read(), "max number of clients")
    check_eq(server.stop(), 0, "exit status")


@long("src/ports/front/", "src/messaging/pubsub/", "adapters/uv/")
def test_a_fleet_on_one_node_of_three() -> None:
    if allow_files(DEVICES + 2000) < DEVICES + 2000:
        raise Skipped("too few files may be open")
    first, second, _ = Members(3).start().nodes
    check_eq(first.call("CONFIG", "SET", "maxclients", DEVICES + 100), "OK", "CONFIG SET")
    devices = []
    for number in range(DEVICES):
        devices.append(socket.create_connection(("127.0.0.1", first.port), SETTLE_SECONDS))
        devices[-1].sendall(b"SUBSCRIBE all\r\n" if number > 0 else b"BLPOP job 0\r\n")
    check(all(device.recv(100).endswith(b":1\r\n") for device in devices[1:]), "confirmations")
    wait_until(
        lambda: second.call("PUBSUB", "NUMSUB", "all")[1] == DEVICES - 1, SETTLE_SECONDS, "NUMSUB"
    )
    check_says(first.call("INFO", "clients"), f"pubsub_clients:{DEVICES - 1}", "blocked_clients:1")
    listed = re.findall(" sub=1 ", str(first.call("CLIENT", "LIST")))
    check_eq(len(listed), DEVICES - 1, "subscribers in CLIENT LIST")
    check_eq(second.call("RPUSH", "job", "hi"), 1, "RPUSH")
    check(devices[0].recv(100).endswith(b"hi\r\n"), "the dormant worker gets its job")
    check_eq(second.call("PUBLISH", "all", "hi"), DEVICES - 1, "PUBLISH")
    check(all(device.recv(100).endswith(b"hi\r\n") for device in devices[1:]), "the message")
    check_eq(first.stop(), 0, "exit status")


run([test_too_few_files, test_a_fleet_on_one_node_of_three], WATCHDOG_SECONDS)
