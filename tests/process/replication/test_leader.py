#!/usr/bin/env python3
"""Everything waits for one leader: what clients notice when it dies, or when its disk is full or slow.

Other work on this machine can lengthen any pause, so pauses are only shown. The simulator judges
them in virtual time (sim/plans/failover.h).

KILLS=n: how often the long test kills a leader.
"""

import os
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

import helpers
from cluster import Cluster
from lib import Client, Server, check, check_eq, long, run, temp_dir, wait_until
from load import info, is_whole
from small_disk import Disk

KILLS = int(os.environ.get("KILLS", 3))
HEAL_SECONDS = 20
GROUP = 1
WRITES = 10
PATIENT = ["--request-timeout", str(HEAL_SECONDS * 1000)]
DISK_MIB = 200
SMALL = ["--disk-reserve", "16mb", "--log-size", "4mb"]
TENURE_SECONDS = 2.2  # who has just come to lead does not hand over yet
# A sync takes 0.1 to 2 ms where these tests run.
SLOW_MS = 100
WATCHDOG_SECONDS = 200 + 10 * KILLS


class Writer(threading.Thread):
    """Writes through one node, one SET after the other, and notes when, how long, and errors."""

    def __init__(self, node: Server) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.writes: list[tuple[float, float]] = []  # began, took
        self.wrong: str | None = None
        self.is_done = False
        self.start()

    def run(self) -> None:
        try:
            with self.node.client() as client:
                while not self.is_done:
                    self.write(client)
        except (OSError, EOFError) as error:
            self.wrong = f"{type(error).__name__}: {error}"

    def write(self, client: Client) -> None:
        began = time.monotonic()
        reply = client.call("SET", f"{self.name}:{len(self.writes) % 100}", len(self.writes))
        self.writes.append((began, time.monotonic() - began))
        if reply != "OK":
            self.wrong = self.wrong or f"SET: {reply!r}"
        time.sleep(0.002)  # the machine is for the nodes

    def finish(self) -> float:
        """How long the slowest write took: a client that waits sees nothing else of a pause."""
        self.is_done = True
        self.join(30)
        check(not self.is_alive(), "a writer hangs")
        check(self.wrong is None, f"by {self.node.port}: {self.wrong}")
        return max(took for _, took in self.writes)


def wait_writes(writers: list[Writer], most_seconds: float = HEAL_SECONDS) -> None:
    """Waits until each has made some more writes, and counts only those that were so fast."""
    since = time.monotonic()

    def has_written(writer: Writer) -> bool:
        check(writer.wrong is None, f"by {writer.node.port}: {writer.wrong}")
        return sum(began > since and took < most_seconds for began, took in writer.writes) >= WRITES

    what = f"writes of less than {most_seconds} s through each node"
    wait_until(lambda: all(map(has_written, writers)), HEAL_SECONDS, what)


def leader_of(cluster: Cluster) -> Any:
    """The node that leads the group of data, as all see it."""
    seen: set[int] = set()

    def is_known() -> bool:
        seen.clear()
        seen.update(cluster.leaders(node).get(GROUP, 0) for node in cluster.living())
        return len(seen) == 1 and 0 not in seen

    wait_until(is_known, HEAL_SECONDS, "one leader is known to all")
    return cluster.nodes[seen.pop() - 1]


def check_deaths(kills: int) -> None:
    cluster = Cluster(groups=1, more=PATIENT).start()
    pauses = []
    for _ in range(kills):
        leader = leader_of(cluster)
        writers = [Writer(node) for node in cluster.nodes if node is not leader]
        wait_writes(writers)
        leader.kill()
        wait_writes(writers)
        pauses.append(max([writer.finish() for writer in writers]))
        leader.start()
        wait_until(lambda: is_whole(cluster, leader), HEAL_SECONDS, "it is back")
    print(f"    {kills} kills, no error, pauses of {min(pauses):.2f} to {max(pauses):.2f} s")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


def test_a_leader_that_dies() -> None:
    check_deaths(1)


@long("src/replication/consensus/", "src/gateway/router/")
def test_leaders_that_die_in_turn() -> None:
    check_deaths(KILLS)


def tenured_leader(cluster: Cluster) -> Any:
    """Returns a leader that has led long enough to hand over at once."""
    since: dict[int, float] = {}

    def has_tenure() -> bool:
        now = time.monotonic()
        term = cluster.terms(leader_of(cluster))[GROUP]
        return now - since.setdefault(term, time.monotonic()) >= TENURE_SECONDS

    wait_until(has_tenure, HEAL_SECONDS, "a leader stays")
    return leader_of(cluster)


def check_writes_go_on(cluster: Cluster, bad: Any, writers: list[Writer], what: str) -> None:
    """No write that waits for a slow sync can be fast, however idle this machine is."""
    wait_until(lambda: leader_of(cluster) is not bad, HEAL_SECONDS, f"{what}: another node leads")
    wait_writes(writers, SLOW_MS / 1000)
    pause = max([writer.finish() for writer in writers])
    print(f"    {what}: no error, a pause of {pause:.2f} s")


def test_a_leader_with_a_full_disk() -> None:
    with Disk(DISK_MIB) as one, Disk(DISK_MIB) as two, Disk(DISK_MIB) as three:
        disks = [one, two, three]
        cluster = Cluster(groups=1, more=SMALL + PATIENT)
        for node, disk in zip(cluster.nodes, disks):
            node.data = disk.data
        cluster.start()
        writers = [Writer(node) for node in cluster.nodes]
        bad = tenured_leader(cluster)
        disk = disks[bad.number - 1]
        disk.fill()
        wait_until(lambda: info(bad)["disk_full"] == 1, HEAL_SECONDS, "disk_full in INFO")
        check_writes_go_on(cluster, bad, writers, "a full disk")
        disk.empty()
        wait_until(lambda: info(bad)["disk_full"] == 0, HEAL_SECONDS, "it has space again")
        check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


class SlowCluster(Cluster):
    """The disk of each node can be made slow, by a file of its own."""

    def __init__(self) -> None:
        super().__init__(groups=1)
        self.preloaded = os.path.join(temp_dir(), "slow_syncs.so")
        source = helpers.FOLDER / "slow_syncs.c"
        words = ["cc", "-shared", "-fPIC", "-O1", "-o", self.preloaded, str(source), "-ldl"]
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL)
        for node in self.nodes:
            node.environment = [
                f"LD_PRELOAD={self.preloaded}",
                f"SLOW_SYNCS={self.switch(node)}",
                f"SLOW_SYNCS_US={SLOW_MS * 1000}",
            ]

    @staticmethod
    def switch(node: Server) -> Path:
        return Path(node.output).with_name("slow")


def slow_down_leader(cluster: SlowCluster) -> Any:
    """Only a leader finds its disk slow (NODE-17), so the harm follows any election before that."""
    bad = leader_of(cluster)

    def has_noticed() -> bool:
        nonlocal bad
        leader = leader_of(cluster)
        if cluster.switch(bad).exists() and info(bad)["disk_slow"] == 1:
            return True
        if leader is not bad:
            cluster.switch(bad).unlink(missing_ok=True)
            bad = leader
        cluster.switch(bad).touch()
        return False

    wait_until(has_noticed, HEAL_SECONDS, "disk_slow in INFO")
    return bad


def test_a_leader_with_a_slow_disk() -> None:
    """Its pace is compared with that of the other disks, which no other test may slow down."""
    with Disk(3 * DISK_MIB) as disk:
        cluster = SlowCluster()
        cluster.more += SMALL + PATIENT
        for node in cluster.nodes:
            node.data = f"{disk.data}{node.number}"
        check_slow_disk(cluster.start())


def check_slow_disk(cluster: SlowCluster) -> None:
    writers = [Writer(node) for node in cluster.nodes]
    wait_writes(writers)
    bad = slow_down_leader(cluster)
    check_writes_go_on(cluster, bad, writers, "a slow disk")
    check_eq(info(bad)["disk_slow"], 1, "disk_slow in INFO, as a follower")
    cluster.switch(bad).unlink()

    def has_healed() -> bool:
        """Its writes tell that, so there must be some."""
        with bad.client() as client:
            for number in range(10):
                check_eq(client.call("SET", "fast", number), "OK", "SET")
        return info(bad)["disk_slow"] == 0

    wait_until(has_healed, HEAL_SECONDS, "its disk is as good as others")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


if __name__ == "__main__":
    run(
        [
            test_a_leader_that_dies,
            test_leaders_that_die_in_turn,
            test_a_leader_with_a_full_disk,
            test_a_leader_with_a_slow_disk,
        ],
        WATCHDOG_SECONDS,
    )
