#!/usr/bin/env python3
"""A disk that reads slowly and writes fast: nobody waits for those who read what is not in memory.

Reads stand still for as long as the test wants (slow_reads.c), so whoever waits for them gets no
reply at all, however fast or slow the machine is.
"""

import select
import subprocess
from pathlib import Path

import helpers
from lib import Client, Server, check_eq, run, temp_dir, wait_until

KEYS = 40_000  # They are five times the cache, so those that were written first are not in it.
VALUE = b"v" * 1000
READ_KEYS = range(100)
WRITTEN_KEYS = range(100, 120)
WRITTEN_TOGETHER = range(120, 184)
WORKERS = 8  # So many read for readers, and as many for writes (src/base/env/env.c).
SECONDS = 20
WATCHDOG_SECONDS = 120


class SlowReader(Server):
    """A node whose reads of tables wait while the file `gate` exists."""

    def __init__(self) -> None:
        super().__init__(node_options=["--cache-memory", "8mb"])
        self.preloaded = Path(temp_dir(), "slow_reads.so")
        self.gate = Path(temp_dir(), "gate")
        source = helpers.FOLDER / "slow_reads.c"
        words = ["cc", "-shared", "-fPIC", "-O1", "-o", self.preloaded, source, "-ldl"]
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL)

    def argv(self) -> list[str]:
        return ["env", f"LD_PRELOAD={self.preloaded}", f"SLOW_READS={self.gate}", *super().argv()]

    def has_begun(self, client: Client) -> bool:
        """A few old rows stay in the cache by chance, and their writes are answered at once."""
        return self.gate.stat().st_size > 0 or bool(select.select([client.socket], [], [], 0)[0])

    def await_all_workers(self, what: str) -> None:
        wait_until(lambda: self.gate.stat().st_size >= WORKERS, SECONDS, what)


def writes(keys: range) -> list[tuple]:
    return [("SET", f"k:{key}", VALUE) for key in keys]


def test_nobody_waits_for_reads_of_others() -> None:
    node = SlowReader().start()
    client = node.client()
    for at in range(0, KEYS, 500):
        check_eq(set(client.pipeline(writes(range(at, at + 500)))), {"OK"}, "replies")
    check_eq(client.call("SET", "hot", "old"), "OK", "SET")

    node.gate.touch()
    readers = [node.client() for _ in READ_KEYS]
    for key, reader in zip(READ_KEYS, readers):
        reader.send(Client.encode("GET", f"k:{key}"))
    node.await_all_workers("reads wait for the disk")
    gate_of_readers = node.gate.rename(node.gate.with_name("readers"))

    check_eq(client.call("SET", "hot", "new"), "OK", "a write of a row that is in memory")
    check_eq(client.call("GET", "hot"), b"new", "a read of a row that is in memory")
    # Quick reads share a worker. These are slow, so afterwards each read gets one of its own.
    for write in writes(WRITTEN_KEYS):
        node.gate.touch()
        client.send(Client.encode(*write))
        wait_until(lambda: node.has_begun(client), SECONDS, "a write gets at its old row")
        node.gate.unlink()
        check_eq(client.read(), "OK", "a write whose old row is not in memory")

    # The node reads its own metadata with the workers of the writes. Such a read may have met the
    # gate of the readers, so all those workers are free only once that is open.
    gate_of_readers.unlink()
    check_eq({reader.read() for reader in readers}, {VALUE}, "what the readers get")

    node.gate.touch()
    client.send(b"".join(Client.encode(*write) for write in writes(WRITTEN_TOGETHER)))
    node.await_all_workers("the old rows of writes that come together are read together")
    node.gate.unlink()
    check_eq({client.read() for _ in WRITTEN_TOGETHER}, {"OK"}, "writes that came together")
    check_eq(node.stop(), 0, "exit status")


run([test_nobody_waits_for_reads_of_others], WATCHDOG_SECONDS)
