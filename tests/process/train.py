#!/usr/bin/env python3
"""Runs the main workloads through each node, so that an instrumented build leaves its profile."""

import itertools
import random

import zk
from cluster import Cluster
from lib import check_eq, run, wait_until
from workloads import CLIENTS, PATIENCE_SECONDS, WORKLOADS, fill, run_round

WATCHDOG_SECONDS = 600


def train(groups, rounds, options):
    cluster = Cluster(3, groups, ["--request-timeout", "60s", *options])
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    fill(cluster)
    for name, workload in WORKLOADS.items():
        random.seed(name)
        numbers = itertools.count()
        for node in cluster.nodes:
            clients = [node.client(PATIENCE_SECONDS) for _ in range(CLIENTS)]
            # Rounds of one client give the work of each turn and entry its real weight.
            for some in [clients, *[clients[:1]] * 10] * rounds:
                run_round(node, some, workload, numbers)
            for client in clients:
                client.close()
    check_eq(cluster.stop_all(), [0, 0, 0], "only a clean exit writes the profile")


def test_one_group():
    train(1, 15, ["--io-threads", "1"])


def test_many_groups_with_threads():
    train(16, 3, ["--io-threads", "2", "--io-threads-always-active"])


def test_zookeeper():
    cluster = zk.Cluster(more=["--request-timeout", "60s"])
    cluster.spawn()
    cluster.wait_ready(seconds=PATIENCE_SECONDS)
    for node in cluster.nodes:
        wait_until(lambda: zk.serves(node.zk_port), PATIENCE_SECONDS, "the port serves")
        with zk.Client(node.zk_port, seconds=PATIENCE_SECONDS) as client:
            queue, lock = (client.ok(zk.create("/", mode=zk.SEQUENTIAL)) for _ in range(2))
            requests = [
                *[zk.create(f"{queue}/", bytes(100), zk.SEQUENTIAL)] * 5,
                *[zk.set_data(queue, bytes(100))] * 5,
                *[zk.get(queue)] * 5,
                zk.create(f"{lock}/holder", mode=zk.EPHEMERAL),
                zk.children(lock),
                zk.exists(f"{lock}/holder", watch=True),
                zk.delete(f"{lock}/holder"),
            ]
            for _ in range(300):
                check_eq({reply.error for reply in client.pipeline(requests)}, {0}, "the errors")
    check_eq(cluster.stop_all(), [0, 0, 0], "only a clean exit writes the profile")


run([test_one_group, test_many_groups_with_threads, test_zookeeper], WATCHDOG_SECONDS)
