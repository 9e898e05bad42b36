"""Machines that are known only by name: network namespaces on a bridge, and a name server.

The bridge leads nowhere else, and the C library is told of no other source of names.
"""

import itertools
import os
import socket
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

from lib import Client, Server, wait_until

HUB = "10.0.0.1"
SECONDS = 60
# A pod's name is longer than the subject of a certificate may be.
DOMAIN = "dougong-headless." + "a-long-namespace-" * 3 + "x.svc.cluster.test"
SETUP = f"""
    mount -t tmpfs run /run
    printf 'nameserver {HUB}\\nsearch .\\noptions timeout:30 attempts:1\\n' >/run/resolv.conf
    echo 'hosts: dns' >/run/nsswitch.conf
    for file in resolv.conf nsswitch.conf; do
        target=$(readlink -m /etc/$file)  # It may be a link into /run.
        case $target in /run/*) install -D /dev/null "$target" ;; esac
        mount --bind /run/$file "$target"
    done
    ip link set lo up
    ip link add name bridge address 02:00:00:00:00:01 type bridge
    ip address add {HUB}/24 dev bridge
    ip link set bridge up
"""
_numbers = itertools.count(2)


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True, stdin=subprocess.DEVNULL)


def unshare() -> list[str]:
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    words = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
    return words + (["--map-root-user"] if os.geteuid() != 0 else [])


def refusal() -> str:
    """Returns why this machine does not allow the namespaces, as a container may not, or ""."""
    trial = subprocess.run([*unshare(), "ip", "link", "set", "lo", "up"], capture_output=True)
    if trial.returncode == 0:
        return ""
    return f"this machine does not allow the namespaces: {trial.stderr.decode().strip()}"


def enter() -> None:
    """Runs the script anew in namespaces of its own."""
    if os.getpid() != 1 or "NAMED_NETWORK" not in os.environ:
        os.environ["NAMED_NETWORK"] = "yes"
        os.execvp("unshare", [*unshare(), sys.executable, *sys.argv])
    shell(SETUP)
    names.start()


class NameServer(threading.Thread):
    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.records: dict[str, list[str]] = {}
        self.delays: dict[str, float] = {}
        self.asked: set[str] = set()

    def start(self) -> None:
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((HUB, 53))
        super().start()

    def run(self) -> None:
        while True:
            query = self.socket.recvfrom(512)
            threading.Thread(target=self.answer, args=query, daemon=True).start()

    def answer(self, query: bytes, asker: tuple[str, int]) -> None:
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode())
            at += 1 + query[at]
        name, kind = ".".join(labels), query[at + 2]
        family = socket.AF_INET if kind == 1 else socket.AF_INET6
        self.asked.add(name)
        time.sleep(self.delays.get(name, 0))
        known = self.records.get(name, [])
        found = [socket.inet_pton(family, a) for a in known if ("." in a) == (kind == 1)]
        head = struct.pack(">5H", 0x8180 if known else 0x8183, 1, len(found), 0, 0)
        rows = b"".join(struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(a)) + a for a in found)
        self.socket.sendto(query[:2] + head + query[12 : at + 5] + rows, asker)


names = NameServer()


class Machine(Server):
    def __init__(self) -> None:
        super().__init__()
        self.move()
        self.name = f"db-{self.space}.{DOMAIN}"
        self.peer = f"{self.name}:17379"
        self.words: list[str] = []

    def move(self) -> None:
        """The next start has another namespace and other addresses."""
        n = next(_numbers)
        self.space, self.ip, self.ip6 = f"m{n}", f"10.0.0.{n}", f"fd00::{n}"
        shell(
            f"""
            ip netns add m{n}
            ip link add port{n} type veth peer name wire netns m{n}
            ip link set port{n} master bridge up
            ip -n m{n} address add {self.ip}/24 dev wire
            ip -n m{n} link set wire up
            ip -n m{n} link set lo up
            """
        )

    def publish(self) -> None:
        names.records[self.name] = [self.ip]

    def argv(self) -> list[str]:
        server = [self.binary, "server", "--data", self.data, "--insecure"]
        return ["ip", "netns", "exec", self.space, *server, *self.words]

    def call(self, *words: object) -> object:
        """Returns None if nothing listens, or a guest hangs up."""
        try:
            with Client(7379, host=self.ip, password=self.password) as client:
                return client.call(*words)
        except (ConnectionError, EOFError):
            return None

    def is_healthy(self) -> bool:
        status = self.call("DOUGONG", "STATUS")
        return isinstance(status, list) and status[status.index(b"healthy") + 1] == 1

    def log(self) -> str:
        return Path(self.output).read_text()

    def await_log(self, text: str) -> None:
        wait_until(lambda: text in self.log(), SECONDS, f"{self.space} logs {text}")
