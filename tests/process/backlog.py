"""Loads that give the tree's group far more commands than it can serve, and a cluster for them."""

import itertools
import os
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Iterator, Optional

import zk
from cluster import steady_leaders
from distant import Distant
from lib import BINARY, Client, ReplyError, check, free_port, temp_dir, wait_until
from members import SETTLE_SECONDS, Member

NEAR, FAR = (
    "{06S}",
    "{a}",
)  # The first slot stays with the tree, and the other is in the upper half.
SET, COPY, LARGE = NEAR + "set", NEAR + "copy", NEAR + "large"
COSTLY = ("SUNIONSTORE", COPY, SET)
CHEAP = ("INCR", NEAR + "count")
LARGE_VALUE = bytes(range(256)) * 4096
ROWS = 40_000
TIMEOUTS = ("UNKNOWNRESULT", "CLUSTERDOWN", "TRYAGAIN")
SAMPLE_SECONDS = 0.15
PATIENCE_SECONDS = 300

Commands = list[tuple[Any, ...]]
_rows = itertools.count(step=7919)


def rows(count: int) -> Iterator[str]:
    return (f"{NEAR}row:{next(_rows) % ROWS}" for _ in range(count))


def multi(commands: Commands) -> Commands:
    return [("MULTI",), *commands, ("EXEC",)]


def script(text: str) -> Commands:
    return [("EVAL", text, 2, COPY, SET)]


def loop(rounds: int) -> Commands:
    return script(f"for i = 1, {rounds} do end return redis.call('DEL', KEYS[1])")


class Site(Distant):
    """Each node has a zone of its own, and a port for ZooKeeper's clients."""

    def __init__(self, count: int, kind: "Kind") -> None:
        more = ["--cache-memory", "8mb"] if kind.is_cold else []
        # Behind a backlog a hand-over loses large replies, so only the load that wants one gets it.
        more += [] if kind.beside is Site.hand_over else steady_leaders(BINARY)
        super().__init__(count, kind.groups, more)
        self.kind = kind
        self.gate = Path(temp_dir(), "gate")
        self.zk_ports = [free_port() for _ in self.nodes]
        for node, port in zip(self.nodes, self.zk_ports):
            node.options += ["--listen-zookeeper", f"127.0.0.1:{port}", "--zone", f"z{node.number}"]
            node.options += ["--zookeeper-max-buffer", "4mb"] if kind.znodes else []
        if kind.is_cold:
            self.preload_slow_reads()

    def preload_slow_reads(self) -> None:
        library, source = self.gate.with_name("slow.so"), Path(__file__).with_name("slow_reads.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
        words = ["env", f"LD_PRELOAD={library}", f"SLOW_READS={self.gate}", "SLOW_READS_US=20000"]
        for node in self.nodes:
            setattr(node, "argv", (words + node.argv()).copy)

    def fill(self) -> None:
        """Writes the keys of the load, and then makes disks or links as slow as it wants them."""
        commands: Commands = [("SADD", SET, *(f"m{n}-{k}" for k in range(1000))) for n in range(20)]
        commands += [("COPY", SET, SET + "2"), ("SET", LARGE, LARGE_VALUE)]
        if self.kind.is_cold or self.kind.beside:
            commands += [("SET", row, os.urandom(1000)) for row in rows(ROWS)]
        with self.leader().client() as client:
            for at in range(0, len(commands), 500):
                check_served(client.pipeline(commands[at : at + 500]))
        self.gate.touch()
        if self.kind.mbit:
            self.links(4, self.kind.mbit)

    def follower(self) -> Member:
        row = next(row for row in self.leader().table("GROUPS") if row["group"] == 1)
        return self.nodes[min(set(row["voting"]) - {row["leader"]}) - 1]

    def back_up(self) -> None:
        words = self.follower().verb_words("backup", Path(temp_dir(), "backup.dgb"))
        done = subprocess.run(words, capture_output=True, timeout=PATIENCE_SECONDS)
        check(done.returncode == 0, f"the backup has failed: {done.stderr!r}")

    def move_replica(self) -> None:
        """The node without a replica gets one."""
        follower = self.follower()
        check_served([follower.call("DOUGONG", "DRAIN", follower.number)])
        self.wait_voters([node for node in self.nodes if node is not follower], PATIENCE_SECONDS)

    def split(self) -> None:
        child = self.kind.groups + 1
        check_served([self.leader().call("DOUGONG", "SPLIT", 1)])
        wait_until(lambda: child in self.leaders(), PATIENCE_SECONDS, "the group splits")

    def hand_over(self) -> None:
        heir = self.follower()
        check_served([heir.call("DOUGONG", "PREFER", "ZONE", f"z{heir.number}")])
        wait_until(lambda: self.leader() is heir, SETTLE_SECONDS, "the leader hands over")


def check_served(replies: list[Any]) -> None:
    errors = {reply for reply in replies if isinstance(reply, ReplyError)}
    check(not errors, f"errors: {errors}")


@dataclass
class Kind:
    connections: int
    batch: Callable[[int], Commands]  # Its cost is in proportion to the number.
    size: int = 0  # That number is measured, unless it is given here.
    groups: int = 2  # The fourth node then has no replica of the tree. With one, it is a standby.
    is_cold: bool = False
    mbit: int = 0
    beside: Optional[Callable[[Site], None]] = None
    znodes: Optional[Callable[[str], list[Any]]] = None  # a batch for a session at each node


def pipeline(count: int) -> Commands:
    return [COSTLY] * count


def parts(count: int) -> list[int]:
    """A command with more than about 200 of the sets would be refused as too large."""
    return [min(count - done, 100) for done in range(0, count, 100)]


def large_znodes(top: str) -> list[Any]:
    data = LARGE_VALUE[:1_000_000]
    return [zk.create(f"{top}/", data * n, zk.SEQUENTIAL) for n in (1, 1, 3, 1) * 2]


def multis(top: str) -> list[Any]:
    paths = [f"{top}/{n}" for n in range(5000)]
    return [zk.multi(*map(zk.create, paths)), zk.multi(*map(zk.delete, paths))] * 20


def locks(count: int) -> Commands:
    return [("LOCK.ACQUIRE", row, "flood", "TTL", 500) for row in rows(count)]


KINDS = {
    "pipeline": Kind(1, pipeline, groups=1),
    "crowd": Kind(300, lambda n: [(*COSTLY, *[SET] * n)]),
    "flood": Kind(16, lambda n: [CHEAP] * 100 * n, size=1000, groups=1),
    "costly_reads": Kind(12, lambda n: [("SINTERCARD", 2, SET, SET + "2")] * n),
    "long_write": Kind(1, lambda n: [("ZUNIONSTORE", COPY, k, *[SET] * k) for k in parts(n)]),
    "long_read": Kind(
        4, lambda n: [("ZINTERCARD", 2 * k, *[SET, SET + "2"] * k) for k in parts(n)]
    ),
    "multi": Kind(3, lambda n: multi(pipeline(n))),
    "short_scripts": Kind(8, lambda n: loop(30_000) * n),
    "long_scripts": Kind(4, lambda n: loop(10_000_000) * n),
    "script_writes": Kind(
        8, lambda n: script("return redis.call('SUNIONSTORE', unpack(KEYS))") * n
    ),
    "transactions": Kind(20, lambda n: multi([("INCR", FAR + "count"), COSTLY]) * n, groups=16),
    "cold_writes": Kind(4, lambda n: [("APPEND", row, "x") for row in rows(20 * n)], is_cold=True),
    "cold_reads": Kind(100, lambda n: [("STRLEN", row) for row in rows(20 * n)], is_cold=True),
    "large_writes": Kind(4, lambda n: [("SET", LARGE, LARGE_VALUE)] * n, size=20, mbit=20),
    "large_reads": Kind(4, lambda n: [("GET", LARGE)] * n, size=80, mbit=20),
    "backup": Kind(1, pipeline, mbit=20, beside=Site.back_up),
    "snapshot": Kind(1, pipeline, mbit=20, beside=Site.move_replica),
    "split": Kind(1, pipeline, groups=1, beside=Site.split),
    "hand_over": Kind(1, pipeline, beside=Site.hand_over),
    "bursts": Kind(1, lambda n: ([CHEAP] * 10 * n + pipeline(n)) * 3),
    "locks": Kind(16, locks, size=10_000),
    "znode_multis": Kind(0, pipeline, size=1, znodes=multis),
    "znode_writes": Kind(0, pipeline, size=1, mbit=20, znodes=large_znodes),
    "znode_reads": Kind(0, pipeline, size=1, mbit=20, znodes=lambda top: [zk.get(top)] * 200),
    "znodes_and_pipeline": Kind(1, pipeline, znodes=large_znodes),
}


class Backlog:
    """Each connection sends one batch after the other. Together, these are work for `seconds`."""

    def __init__(self, site: Site, seconds: float) -> None:
        self.site = site
        self.kind = site.kind
        self.size = self.kind.size or int(seconds / self.kind.connections / self.unit_seconds()) + 1
        self.served = 0
        self.errors: set[str] = set()
        self.sent_at: dict[int, float] = {}
        self.is_over = False

    def unit_seconds(self) -> float:
        """Unless the load waits for a disk, this is CPU time, which a busy machine leaves alone."""
        leader = self.site.leader()
        clock = time.monotonic if self.kind.is_cold else lambda: leader.cpu_seconds(of_loop=True)
        with leader.client() as client:
            size = 1
            while True:
                batch, began = self.kind.batch(size), clock()
                check_served(client.pipeline(batch))
                if (seconds := clock() - began) > SAMPLE_SECONDS:
                    return seconds / size
                size *= 2

    def start(self) -> None:
        for number in range(self.kind.connections):
            threading.Thread(target=self.send, args=(number,), daemon=True).start()
        for port in self.site.zk_ports if self.kind.znodes else []:
            threading.Thread(target=self.send_znodes, args=(port,), daemon=True).start()

    def send_znodes(self, port: int) -> None:
        assert self.kind.znodes
        batch = self.kind.znodes(f"/{port}")
        try:
            with zk.Client(port, seconds=PATIENCE_SECONDS) as client:
                client.ok(zk.create(f"/{port}", LARGE_VALUE[:400_000]))
                while not self.is_over:
                    self.sent_at[port] = time.monotonic()
                    self.errors |= {str(r.error) for r in client.pipeline(batch) if r.error}
                    self.rest(port)
        except (OSError, EOFError) as error:
            self.errors.add(repr(error))

    def send(self, number: int) -> None:
        try:
            with self.site.nodes[number % len(self.site.nodes)].client(PATIENCE_SECONDS) as client:
                while not self.is_over:
                    self.send_batch(number, client)
        except (OSError, EOFError) as error:
            self.errors.add(repr(error))

    def send_batch(self, number: int, client: Client) -> None:
        batch = self.kind.batch(self.size)
        encoded = {command: Client.encode(*command) for command in set(batch)}
        self.sent_at[number] = time.monotonic()
        client.send(b"".join(encoded[command] for command in batch))
        for _ in batch:
            reply = client.read()
            if not isinstance(reply, ReplyError):
                self.served += 1
            elif not reply.startswith(TIMEOUTS):
                self.errors.add(reply)
        self.rest(number)

    def rest(self, number: int) -> None:
        if time.monotonic() < self.sent_at.pop(number) + 1:
            time.sleep(1)  # This one has met no bottleneck, and would only take the CPU.

    def age(self) -> float:
        """Returns for how long the oldest batch has waited."""
        now = time.monotonic()
        return now - min(self.sent_at.copy().values(), default=now)
