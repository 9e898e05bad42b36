#!/usr/bin/env python3
"""`dougong verify` ends although a member cannot keep up, and names that member."""

import random
import subprocess

import helpers  # noqa: F401
from distant import Distant
from lib import check, check_eq, die_with_parent, long, run, wait_until
from load import Load, info
from members import SETTLE_SECONDS, Dataset, check_says

SOURCES = "src/gateway/scrub/", "src/program/verbs/scrub.c"
VERIFY_SECONDS = 200
WRITES = 15_000


def verify(node, status):
    done = subprocess.run(
        node.verb_words("verify"),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=VERIFY_SECONDS,
        preexec_fn=die_with_parent,
    )
    check_eq(done.returncode, status, f"exit status of verify ({done.stdout})")
    return done.stdout


def slow_down(cluster, slow, mbit):
    for other in cluster.nodes:
        if other is not slow:
            cluster.relay.link(other.number, slow.number, 2, mbit)


def started(cluster):
    """Returns a node to ask, and one that never leads."""
    first, _, last = cluster.start().nodes
    first.verb("drain", last.number)
    return first, last


def join_behind(cluster, mbit):
    """A node without a vote gets a copy of each group, and no writer yields to it."""
    slow = cluster.guest(cluster.nodes[0].peer())
    slow.options.append("--non-voting")
    slow_down(cluster, slow, mbit)
    slow.start()

    def is_copying():
        moves = cluster.nodes[0].table("MOVES")
        return any(row["group"] == 1 and row["action"] == "copy" for row in moves)

    wait_until(is_copying, SETTLE_SECONDS, "the copy")
    return slow


@long(*SOURCES)
def test_a_voter_behind_a_full_link():
    with Distant(3, 1) as cluster:
        asked, slow = started(cluster)
        slow_down(cluster, slow, 1)
        load = Load([asked], keys=500)
        load.start()
        load.wait_writes(WRITES, SETTLE_SECONDS)
        check_says(verify(asked, 1), f"waits for node {slow.number}")
        load.finish()


@long(*SOURCES)
def test_a_voter_that_lacks_one_large_entry():
    with Distant(3, 1) as cluster:
        asked, slow = started(cluster)
        slow_down(cluster, slow, 0.5)
        check_eq(asked.call("SET", "large", random.randbytes(20_000_000)), "OK", "SET")
        check_says(verify(asked, 1), f"waits for node {slow.number}")


@long(*SOURCES)
def test_a_copy_that_never_catches_up():
    with Distant(3, 1) as cluster:
        asked = cluster.start().nodes[0]
        load = Load([asked], keys=500)
        load.start()
        load.wait_writes(WRITES, SETTLE_SECONDS)
        slow = join_behind(cluster, 0.5)
        check_says(verify(asked, 1), f"waits for node {slow.number}")
        load.finish()


@long(*SOURCES)
def test_a_slow_snapshot_is_waited_for():
    with Distant(3, 1) as cluster:
        asked = cluster.start().nodes[0]
        Dataset(asked, 1000, 10_000)
        asked.verb("verify")  # The log is written anew, so that a new replica needs a snapshot.
        for node in cluster.nodes:
            node.stop()
            node.start()
            cluster.wait_healthy()
        join_behind(cluster, 1)

        def has_snapshot():
            return any(row["bytes"] for row in asked.table("MOVES") if row["group"] == 1)

        wait_until(has_snapshot, SETTLE_SECONDS, "the snapshot")
        check_says(verify(asked, 0), "are equal", "replaced 0")


@long(*SOURCES)
def test_a_voter_that_returns_and_needs_a_slow_snapshot():
    """DOUGONG MOVES does not list this snapshot. It takes 48 s, of which the tool would wait 30."""
    with Distant(3, 1, ["--buffer-memory", "16mb"]) as cluster:
        asked, slow = started(cluster)
        slow.stop()
        Dataset(asked, 600, 10_000)  # The leader keeps only 4 MiB for an absent member.
        slow_down(cluster, slow, 1)
        slow.start()
        check_says(verify(asked, 0), "are equal", "replaced 0")
        check(info(slow)["snapshots_taken"] > 0, "it has got a snapshot")


@long(*SOURCES)
def test_a_slow_replay_is_waited_for():
    with Distant(3, 1) as cluster:
        asked = cluster.start().nodes[0]
        Dataset(asked, 1000, 10_000)
        join_behind(cluster, 1)
        check_says(verify(asked, 0), "are equal", "replaced 0")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")], 900)
