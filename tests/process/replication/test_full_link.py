#!/usr/bin/env python3
"""Thirty writers overload links of 70 ms and 20 Mbit/s, from the leader's node and from another.

A busy machine lowers every rate, so the test counts bytes: the links must carry each value once,
and little else. It prints the rates, and test_sim_full_links checks them in virtual time.
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from distant import Distant
from lib import check, check_eq, long, run

WRITERS, ROUNDS, MBIT = 30, 4, 20
VALUE = os.urandom(100_000)
TOTAL = WRITERS * ROUNDS * len(VALUE)


def overload(node):
    def write(number):
        with node.client() as client:
            return [client.call("SET", f"key{number}", VALUE) for _ in range(ROUNDS)]

    began = time.monotonic()
    with ThreadPoolExecutor(WRITERS) as pool:
        check_eq(list(pool.map(write, range(WRITERS))), [["OK"] * ROUNDS] * WRITERS, "the replies")
    share = TOTAL * 8e-6 / (time.monotonic() - began) / MBIT
    print(f"node {node.number} wrote at {share:.2f} of the link")


@long("src/replication/consensus/", "src/replication/peer/")
def test_each_value_crosses_a_full_link_once_and_nobody_is_elected():
    with Distant(3, more=["--requirepass", "secret"]) as cluster:
        cluster.links(70, MBIT)
        leader = cluster.start().leader()
        follower, third = (node for node in cluster.nodes if node is not leader)
        term = leader.table("GROUPS")[1]["term"]
        overload(leader)
        overload(follower)
        check_eq([n.table("GROUPS")[1]["term"] for n in cluster.nodes], [term] * 3, "the terms")
        for a, b, loads in (leader, follower, 2), (leader, third, 2), (follower, leader, 1):
            copies = cluster.relay.carried(a.number, b.number) / (loads * TOTAL)
            check(copies < 1.05, f"{copies:.2f} copies went from node {a.number} to {b.number}")


if __name__ == "__main__":
    run([test_each_value_crosses_a_full_link_once_and_nobody_is_elected], 120)
