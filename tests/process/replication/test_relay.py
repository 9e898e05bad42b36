#!/usr/bin/env python3
"""The relay behind which other tests put their nodes really delays, limits and counts.

A busy machine only makes things slower, so every time is checked against a lower bound.
"""

import time

import helpers  # noqa: F401
from distant import Distant
from lib import Client, check, check_eq, run
from members import Dataset
from relay import CLIENT, Relay


def test_a_link_has_its_delay_and_its_rate() -> None:
    with Relay() as relay:
        relay.link(1, 2, 100, mbit=8)
        check(relay.plain_seconds(1, 2, 200_000) >= 0.299, "the bytes arrived too early")
        counts = [relay.carried(*way) for way in ((1, 2), (2, 1), (1, 3))]
        check_eq(counts, [200_000, 1, 0], "the bytes carried")


def test_living_connections_follow_their_links() -> None:
    with Distant(3) as cluster:
        leader = cluster.start().leader()
        Dataset(leader, 20, 100_000).verify(cluster.join())
        check(sum(cluster.relay.carried(leader.number, n) for n in (1, 2, 3)) > 2e6, "not relayed")
        with Client(cluster.far_port(leader)) as client:
            cluster.links(60)
            cluster.relay.link(CLIENT, leader.number, 100)
            began = time.monotonic()
            check_eq(client.call("SET", "key", 1), "OK", "SET")
            check(time.monotonic() - began >= 0.16, "a write took less than both round trips")


if __name__ == "__main__":
    run([test_a_link_has_its_delay_and_its_rate, test_living_connections_follow_their_links], 120)
