"""Two clusters with TLS, a password, encryption and a memory limit, and their operator's tools."""

import os
import subprocess
from pathlib import Path

import certificates
import zk
from backups.test_replay import Tool
from lib import BINARY, REPLY_SECONDS, check_eq, free_port, temp_dir, wait_until
from members import Member, Members

PASSWORD = "sesame"
MEMORY_LIMIT = "512mb"
PATIENCE_SECONDS = 300


def new_key():
    path = Path(temp_dir(), "key")
    path.write_text(os.urandom(32).hex())
    path.chmod(0o600)
    return str(path)


class Node(Member):
    """Applications and tools use its ports with TLS. The plain one only shows that it has started."""

    def __init__(self, number, options, binary):
        self.tls_port, self.zookeeper_port = free_port(), free_port()
        own = ["--tls-port", str(self.tls_port), "--tls-cluster", "yes", *certificates.node_files()]
        own += ["--listen-zookeeper-tls", f"127.0.0.1:{self.zookeeper_port}"]
        own += ["--requirepass", PASSWORD, "--data-key-file", new_key()]
        own += ["--memory-limit", MEMORY_LIMIT, "--log-size", "64mb", "--down-out", "1m"]
        super().__init__(number, [*own, *options])
        self.binary = binary

    def address(self):
        return f"127.0.0.1:{self.tls_port}"

    def client(self, seconds=REPLY_SECONDS):
        client = certificates.TlsClient(self.tls_port)
        client.socket.settimeout(seconds)
        client.call("AUTH", PASSWORD)
        return client

    def zookeeper(self, timeout_ms):
        session = zk.Client(self.zookeeper_port, timeout_ms, tls=certificates.client_context())
        session.call(zk.auth(f"default:{PASSWORD}"))
        return session

    def usage(self):
        """Returns its resident memory in MiB, its descriptors, and its directory's size in MiB."""
        descriptors = len(os.listdir(f"/proc/{self.process.pid}/fd"))
        du = subprocess.run(["du", "-sk", self.data], capture_output=True, text=True)
        return self.memory_bytes() >> 20, descriptors, int(du.stdout.split()[0]) >> 10


class Region(Members):
    """It has a cluster, and a directory for the deltas of that."""

    def __init__(self, name, binary, groups, more=()):
        self.name, self.binary = name, binary
        self.deltas, self.backup_key = temp_dir(), new_key()
        super().__init__(3, groups, more)

    def member(self, number):
        return Node(number, self.more, self.binary)

    def addresses(self):
        return ",".join(node.address() for node in self.living())

    def words(self, verb, *words):
        login = ["--pass", PASSWORD, *certificates.client_files()]
        return [BINARY, verb, *map(str, words), "--connect", self.addresses(), *login]

    def try_verb(self, verb, *words):
        return subprocess.run(
            self.words(verb, *words),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=PATIENCE_SECONDS,
        )

    def verb(self, verb, *words):
        done = self.try_verb(verb, *words)
        check_eq(done.returncode, 0, f"the status of {verb} in the {self.name} ({done.stdout})")
        return done.stdout

    def write_deltas(self):
        times = "--every", "5s", "--full-every", "3m", "--keep", "5m"
        key = "--key-file", self.backup_key
        return Tool(self.words("backup", "--follow", self.deltas, *times, *key))

    def follow(self, source):
        key = "--key-file", source.backup_key
        return Tool(self.words("restore", source.deltas, "--follow", *key))

    def wait_healthy(self):
        self.wait_all(lambda node: node.status()["healthy"] == 1, "healthy", PATIENCE_SECONDS)

    def wait_settled(self):
        self.wait_all(lambda node: not node.call("DOUGONG", "MOVES"), "no move", PATIENCE_SECONDS)
        self.wait_healthy()

    def wait_for_doctor(self):
        try:
            wait_until(lambda: self.try_verb("doctor").returncode == 0, PATIENCE_SECONDS, "")
        except AssertionError:
            self.verb("doctor")

    def upgrade(self):
        self.binary = BINARY
        for node in self.living():
            check_eq(node.stop(), 0, f"the status of node {node.number} ({node.said()})")
            node.binary = BINARY
            node.start()
            self.wait_healthy()
        self.wait_all(lambda node: not node.status()["upgrades_awaited"], "a new level", 60)
