#!/usr/bin/env python3
"""A join, a backup and a restore over links with a delay and a rate send their bytes once.

tests/unit/sim/test_transfers.c measures how fast they are.
"""

import struct
import subprocess

import helpers  # noqa: F401
from distant import Distant
from lib import check, check_eq, long, run, temp_dir
from members import VERB_SECONDS, Dataset, Member, Members, check_says
from relay import CLIENT

KEYS, VALUE_BYTES = 200, 30_000
OPTIONS = ["--requirepass", "a password"]


def check_once(cluster: Distant, sources: list[int], sink: int, what: str) -> None:
    copies = sum(cluster.relay.carried(source, sink) for source in sources) / KEYS / VALUE_BYTES
    check(0.95 < copies < 1.5, f"{what} has carried its values {copies:.2f} times")


def run_far(cluster: Distant, node: Member, verb: str, file: str) -> None:
    cluster.relay.link(CLIENT, node.number, 40, mbit=100)
    far = f"127.0.0.1:{cluster.far_port(node)}"
    words = [far if word == node.address() else word for word in node.verb_words(verb, file)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=VERB_SECONDS)
    check_eq(done.returncode, 0, f"exit status of {verb} ({done.stderr})")


@long("src/program/backup/", "src/shard/snapshot/")
def test_each_byte_crosses_once() -> None:
    file = f"{temp_dir()}/backup"
    with Distant(3, groups=4, more=OPTIONS) as cluster:
        values = Dataset(cluster.start().nodes[0], KEYS, VALUE_BYTES)
        cluster.links(20, mbit=100)
        new = cluster.join()
        cluster.wait_planned()
        cluster.wait_healthy()
        run_far(cluster, new, "backup", file)
        check_once(
            cluster, [1, 2, 3], 4, "the join, with the group that it has left to the backup,"
        )
        check_once(cluster, [4], CLIENT, "the backup")
        cluster.kill_all()
    with Distant(3, groups=4, more=OPTIONS) as cluster:
        node = cluster.start().nodes[0]
        check_eq(node.call("FLUSHALL"), "OK", "FLUSHALL")
        cluster.links(20, mbit=100)
        run_far(cluster, node, "restore", file)
        check_once(cluster, [CLIENT], 1, "the restore")
        cluster.links(0)
        values.verify(node)


def test_a_malformed_pull_is_refused() -> None:
    def pull(number: int, sections: bytes) -> object:
        return node.call("DOUGONG", "PULL", struct.pack("<4Q", 0, 7, 1, number) + sections)

    def section(backup: int) -> bytes:
        return struct.pack("<IQHQIBQI13x", 48, backup, 1, 5, 0, 0, 0, 1000)

    node = Members(1).start().nodes[0]
    check_eq([pull(0, section(7) * 1024), pull(1, b"")], [None, None], "pulls without a cut")
    check_says(pull(1, section(7)), "no request")
    for sections in b"", section(8), section(7)[:-1], section(7) * 1025:
        check_says(pull(0, sections), "no request")


if __name__ == "__main__":
    run([test_each_byte_crosses_once, test_a_malformed_pull_is_refused], 180)
