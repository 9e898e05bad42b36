#!/usr/bin/env python3
"""Pipelines and contended work over many groups are combined, and no client can tell."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from threading import Event
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster, shared_cluster
from lib import BINARY, Client, Server, check, check_eq, long, run, wait_until
from load import info
from released import VERSION_0_1, binary_of
from upgrades.test_upgrade import applied, exchange

WRITES = 2000
CLIENTS = 12
ROUNDS = 5
WAIT_SECONDS = 30
WATCHDOG_SECONDS = 200
COUNT_BOTH = "redis.call('INCR', KEYS[1]) return {redis.call('INCR', KEYS[2]), ARGV[1]}"


def combined(node: Server) -> int:
    return int(info(node, "transactions")["transactions_combined"])


def encode(commands: list[Any]) -> bytes:
    return b"".join(Client.encode(*command) for command in commands)


def combining(cluster: Cluster) -> Cluster:
    """Returns the cluster once each node knows all leaders and the level."""
    for node in cluster.nodes:
        wait_until(lambda: cluster.takes_writes(node) and combined(node), WAIT_SECONDS, "combining")
    return cluster


def test_pipelines_take_few_entries() -> None:
    """By runs, 15 of 16 writes would take an entry of their own."""
    cluster = combining(shared_cluster())
    node = cluster.nodes[0]
    commands = [("INCR", f"count:{i}") for i in range(WRITES)]
    before = sum(applied(cluster, node))
    words = ["redis-cli", "-p", str(node.port), "--pipe"]
    done = subprocess.run(words, input=encode(commands), capture_output=True, timeout=WAIT_SECONDS)
    check(f"errors: 0, replies: {WRITES}" in done.stdout.decode(), f"redis-cli: {done}")
    with node.client() as client:
        check_eq(client.pipeline(commands), [2] * WRITES, "the pipeline")
    entries = sum(applied(cluster, node)) - before
    check(entries < WRITES / 2, f"{2 * WRITES} writes took {entries} entries")


def test_each_client_gets_its_own_outcome() -> None:
    cluster = combining(shared_cluster())
    before = sum(combined(node) for node in cluster.nodes)

    def work(number: int) -> list[int]:
        name, counts = b"client %d" % number, []
        commands = [
            ("EVAL", COUNT_BOTH, 2, "a", "b", name),
            ("EVAL", "return redis.error_reply('OWN ' .. ARGV[1])", 2, "a", "b", name),
            *[("MULTI",), ("INCR", "a"), ("LPOP", "a"), ("INCR", "b"), ("EXEC",)],
        ]
        with cluster.nodes[number % 3].client() as client:
            for _ in range(ROUNDS):
                (count, echo), error, *_, (a, wrong, b) = client.pipeline(commands)
                check_eq([echo, error], [name, f"OWN client {number}"], "its own replies")
                check(count < a == b and wrong.startswith("WRONGTYPE"), f"{count} {a} {wrong} {b}")
                counts += [count, a]
        return counts

    with ThreadPoolExecutor(CLIENTS) as pool:
        counts = [count for some in pool.map(work, range(CLIENTS)) for count in some]
    check_eq(sorted(counts), list(range(1, 2 * CLIENTS * ROUNDS + 1)), "all counts")
    check(sum(combined(node) for node in cluster.nodes) > before, "nothing was combined")


def read_until(listener: Client, last: object) -> list[Any]:
    return list(iter(lambda: listener.read()[-1], last))


def test_others_see_what_a_pipeline_creates_and_deletes() -> None:
    """The carrier leaves no row of that key, yet events, caches and WATCH must know of it."""
    cluster = combining(Cluster(groups=4).start())
    node = cluster.nodes[0]
    with ExitStack() as stack:
        writer, watcher, events, cache = (stack.enter_context(node.client()) for _ in range(4))
        check_eq(writer.call("CONFIG", "SET", "notify-keyspace-events", "KA"), "OK", "CONFIG")
        tracking = ("CLIENT", "TRACKING", "ON", "REDIRECT", cache.call("CLIENT", "ID"))
        events.call("SUBSCRIBE", "__keyspace@0__:brief")
        cache.call("SUBSCRIBE", "__redis__:invalidate")
        check_eq(writer.call(*tracking), "OK", "TRACKING")
        for between in [("MSET", "a", 1, "b", 1), ("EVAL", COUNT_BOTH, 2, "a", "b", "")]:
            before = combined(node)
            watcher.call("WATCH", "brief")
            commands = [("SET", "brief", 1), between, ("INCR", "brief"), ("GET", "brief")]
            check_eq(writer.pipeline([*commands, ("DEL", "brief")])[2:], [2, b"2", 1], "replies")
            check_eq(combined(node) - before, 5, "combined commands")
            check_eq(read_until(events, b"del"), [b"set", b"incrby"], "events")
            read_until(cache, [b"brief"])
            check_eq(watcher.pipeline([("MULTI",), ("INCR", "a"), ("EXEC",)])[-1], None, "EXEC")


def test_each_user_keeps_its_rights() -> None:
    cluster = combining(Cluster(groups=4).start())
    node = cluster.nodes[0]
    script = ("EVAL", "return redis.call('INCR', 'secret')", 2, "a", "b")
    commands = [script, ("INCR", "a"), ("INCR", "secret"), script, ("INCR", "b")]
    before = combined(node)
    with node.client() as admin:
        rules = ["on", ">word", "~a", "~b", "+@all"]
        check_eq(admin.call("ACL", "SETUSER", "guest", *rules), "OK", "SETUSER")
        check_eq(admin.call("ACL", "SETUSER", "default", ">pass"), "OK", "SETUSER")
    with node.client() as admin, node.client() as guest, node.client() as stranger:
        check_eq(
            [admin.call("AUTH", "pass"), guest.call("AUTH", "guest", "word")], ["OK"] * 2, "AUTH"
        )
        for client in (admin, guest, stranger):
            client.send(encode(commands * ROUNDS))
        for client, allowed in [(admin, range(5)), (guest, (1, 4)), (stranger, ())]:
            got = [isinstance(client.read(), int) for _ in commands * ROUNDS]
            check_eq(got, [i in allowed for i in range(5)] * ROUNDS, "which commands succeed")
        check_eq(int(admin.call("GET", "secret")), 3 * ROUNDS, "the secret")
        check_eq(admin.call("ACL", "SETUSER", "default", "nopass"), "OK", "SETUSER")
    check(combined(node) > before, "nothing was combined")


def test_pipelines_of_all_nodes_share_keys_and_starve_nobody() -> None:
    cluster = combining(shared_cluster())
    keys = [f"{{{key}}}busy" for key in cluster.keys.values()]
    end = Event()

    def sequenced() -> int:
        return sum(int(info(n, "transactions")["transactions_sequenced"]) for n in cluster.nodes)

    def count(node: Server) -> int:
        done = 0
        with node.client() as client:
            while not end.is_set():
                counts = client.pipeline([("MULTI",), *[("INCR", k) for k in keys], ("EXEC",)])[-1]
                check_eq(len(set(counts)), 1, f"different counts in {counts}")
                done += 1
        return done

    with ThreadPoolExecutor(2 * len(cluster.nodes)) as pool, cluster.nodes[0].client() as other:
        wanted = sequenced() + 4 * ROUNDS
        counters = [pool.submit(count, node) for node in cluster.nodes * 2]
        try:
            wait_until(lambda: sequenced() >= wanted, WAIT_SECONDS, "sequenced transactions")
            for _ in range(ROUNDS):
                seen = [
                    other.call("GET", keys[-1]),
                    other.call("INCRBY", keys[0], 0),
                    other.call("EVAL", "return redis.call('INCRBY', KEYS[1], 0)", 1, keys[1]),
                    *other.call("MGET", *keys[2:4]),
                ]
                check_eq([int(n) for n in seen], sorted(map(int, seen)), "what another client sees")
        finally:
            end.set()
        total = sum(counter.result() for counter in counters)
        check_eq({int(n) for n in other.call("MGET", *keys)}, {total}, "the counts")


def count_until(cluster: Cluster, node: Server, end: Event) -> None:
    """A client of a node that stays up gets no error, and each write counts once."""
    keys = [f"{{{key}}}{node.port}" for key in cluster.keys.values()]
    with node.client() as client:
        count = int(client.call("GET", keys[0]) or 0)
        while not end.wait(0.01):
            count += 1
            check_eq(client.pipeline([("INCR", k) for k in keys]), [count] * len(keys), "counts")


def exchange_amid_pipelines(cluster: Cluster, number: int) -> None:
    end = Event()
    with ThreadPoolExecutor() as pool:
        others = [node for node in cluster.nodes if node.number != number]
        counters = [pool.submit(count_until, cluster, node, end) for node in others]
        try:
            exchange(cluster, number, BINARY)
        finally:
            end.set()
        for counter in counters:
            counter.result()


@long("src/gateway/txn/", "src/model/format/")
def test_pipelines_across_an_upgrade_and_a_restart() -> None:
    cluster = Cluster()
    for node in cluster.nodes:
        node.binary = binary_of(VERSION_0_1)
    cluster.start()
    for number in (1, 2):
        exchange_amid_pipelines(cluster, number)
    check_eq(combined(cluster.nodes[0]), 0, "combined beside an older build")
    exchange_amid_pipelines(cluster, 3)
    combining(cluster)
    for number in (1, 2, 3):
        exchange_amid_pipelines(cluster, number)


if __name__ == "__main__":
    run(
        [
            test_pipelines_take_few_entries,
            test_each_client_gets_its_own_outcome,
            test_others_see_what_a_pipeline_creates_and_deletes,
            test_each_user_keeps_its_rights,
            test_pipelines_of_all_nodes_share_keys_and_starve_nobody,
            test_pipelines_across_an_upgrade_and_a_restart,
        ],
        WATCHDOG_SECONDS,
    )
