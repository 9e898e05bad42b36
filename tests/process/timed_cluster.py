"""Three nodes whose loops are timed, for the tests of huge objects and of hostile scripts."""

import contextlib
import mmap
import struct
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import Cluster, Node, group_of
from lib import check, temp_dir, wait_until
from load import info

ELEMENTS = 1_000_000
BULK = b"$20\r\n%020d\r\n"  # an element as it is sent
TURN_MS_MAX = 50
LOADED_TURN_MS_MAX = 150  # This is half an election timeout, for turns that serve many clients.
DELAY_MS_MAX = 30
LONGEST = struct.Struct("qqq")
# The bounds on turns are for a machine that touches so much new memory in so much CPU time.
REFERENCE_BYTES = 16 << 20
REFERENCE_SECONDS = 0.01
# The search for memory that the host has taken back goes through at most so much.
COLD_SEARCH_BYTES = 2 << 30
COLD_SLOWNESS_MAX = 3.0
IDLE_SECONDS = 0.3
WAIT_SECONDS = 60

Command = tuple[object, ...]


def element(number: int) -> bytes:
    return b"%020d" % number


def slowness() -> float:
    """Returns how many times slower than the reference this machine is now, and at least 1.

    CPU time is no fixed measure: in a virtual machine it includes page faults of the host, and
    depends on what other guests do to the core and its caches.
    """
    with mmap.mmap(-1, REFERENCE_BYTES, flags=mmap.MAP_PRIVATE) as memory:
        before = time.thread_time()
        memory[::4096] = bytes(REFERENCE_BYTES // 4096)
        return max(1.0, (time.thread_time() - before) / REFERENCE_SECONDS)


def cold_slowness() -> float:
    """Returns the slowness of huge pages that have been free for a while, up to a limit.

    Some hosts take those back, and the next touch costs fifty times as much. Small pages are
    spared, so slowness() does not see this. Nodes keep large values in huge pages.
    """
    most = 1.0
    with mmap.mmap(-1, COLD_SEARCH_BYTES, flags=mmap.MAP_PRIVATE) as memory:
        with contextlib.suppress(OSError):
            memory.madvise(mmap.MADV_HUGEPAGE)
        for at in range(0, COLD_SEARCH_BYTES, REFERENCE_BYTES):
            before = time.thread_time()
            memory[at : at + REFERENCE_BYTES : 4096] = bytes(REFERENCE_BYTES // 4096)
            most = max(most, (time.thread_time() - before) / REFERENCE_SECONDS)
            if most >= COLD_SLOWNESS_MAX:
                return COLD_SLOWNESS_MAX
    return most


class TimedCluster(Cluster):
    """Its nodes record the longest turn of their loops (longest_turn.c)."""

    def __init__(self, groups: int = 1, timeout_ms: int = WAIT_SECONDS * 1000) -> None:
        super().__init__(groups=groups, more=["--request-timeout", str(timeout_ms)])
        folder = Path(temp_dir())
        source, library = Path(__file__).with_name("longest_turn.c"), folder / "longest_turn.so"
        words = ["cc", "-shared", "-fPIC", "-O1", "-o", str(library), str(source), "-ldl"]
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL)
        self.records = [folder / str(node.number) for node in self.nodes]
        for node, record in zip(self.nodes, self.records):
            record.write_bytes(bytes(LONGEST.size))
            node.environment = [f"LD_PRELOAD={library}", f"LONGEST_TURN={record}"]

    def leader(self) -> Node:
        group = group_of("key", self.groups)
        wait_until(lambda: group in self.leaders(), WAIT_SECONDS, "a leader")
        return self.nodes[self.leaders()[group] - 1]

    def follower(self) -> Node:
        return self.nodes[self.leader().number % len(self.nodes)]

    def call(self, *words: object) -> Any:
        with self.leader().client(WAIT_SECONDS) as client:
            return client.call(*words)

    def counts(self, name: str) -> list[int]:
        return [info(node)[name] for node in self.nodes]

    def is_idle(self) -> bool:
        applied = {tuple(row["applied"] for row in self.rows(n, "GROUPS")) for n in self.nodes}
        return len(applied) == 1 and not any(self.counts("chores"))

    def workers(self) -> list[tuple[str, int]]:
        """Returns the state and the CPU ticks of each thread but the loops."""
        pids = [str(node.process.pid) for node in self.nodes]
        tasks = [t for pid in pids for t in Path(f"/proc/{pid}/task").iterdir() if t.name != pid]
        stats = [(task / "stat").read_text().rpartition(")")[2].split() for task in tasks]
        return [(stat[0], int(stat[11]) + int(stat[12])) for stat in stats]

    def are_workers_idle(self) -> bool:
        before = self.workers()
        time.sleep(IDLE_SECONDS)
        return self.workers() == before and all(state == "S" for state, _ in before)

    def settle(self) -> None:
        wait_until(self.is_idle, WAIT_SECONDS, "all is applied, and no chore is left")

    def elections(self) -> int:
        """Counts the terms that no leader has begun by handing over."""
        terms = sum(self.terms().values())
        logs = b"".join(Path(node.output).read_bytes() for node in self.nodes)
        return terms - logs.count(b"leadership handed over")

    @contextlib.contextmanager
    def in_short_turns(self, what: str, most_ms: int = TURN_MS_MAX) -> Iterator[None]:
        """Judges the commands of the block and the chores that they leave.

        With the usual bound an election fails too, unless the machine has kept a loop waiting.
        """
        self.settle()
        slow = slowness()
        for record in self.records:
            with record.open("r+b") as file:
                file.write(bytes(LONGEST.size))
        elections = self.elections()
        yield
        self.settle()
        elections = self.elections() - elections
        longest = [LONGEST.unpack(record.read_bytes()) for record in self.records]
        turns, delays, in_user = ([ns / 1e6 for ns in column] for column in zip(*longest))
        delay_ms, user_ms = max(delays), max(in_user)
        slow = max(slow, slowness())
        if user_ms <= most_ms * slow < max(turns):
            slow = max(slow, cold_slowness())  # It excuses only time in the kernel.
        found = (
            f"{what}: longest turns {', '.join(f'{ms:.0f}' for ms in turns)} ms, "
            f"{max(0, elections)} elections (slowness {slow:.1f}, delay {delay_ms:.0f} ms, "
            f"outside the kernel {user_ms:.0f} ms)"
        )
        print(f"    {found}")
        check(all(0 < ms <= most_ms * slow for ms in turns), found)
        check(elections <= 0 or delay_ms > DELAY_MS_MAX or most_ms > TURN_MS_MAX, found)


def check_cost(cluster: TimedCluster, commands: list[Command], counter: str, most: int) -> Any:
    """Checks how much the counter grows per command on the leader, and returns the replies."""
    leader = cluster.leader()
    before = info(leader)[counter]
    with leader.client(WAIT_SECONDS) as client:
        replies = client.pipeline(commands)
    each = (info(leader)[counter] - before) / len(commands)
    print(f"    {commands[0][0]}: {counter} {each:.1f}")
    check(0 < each <= most, f"{commands[0][0]}: {counter} grew by {each} per command")
    return replies
