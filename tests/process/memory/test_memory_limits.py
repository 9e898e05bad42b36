#!/usr/bin/env python3
"""The limits that follow from --memory-limit, and one beyond each."""

import helpers  # noqa: F401
from cluster import Cluster
from containers import MIB, check_refused
from lib import Server, check, check_eq, run, wait_until
from members import Members, check_says

REQUEST_BYTES = 128 * MIB // 14 + 128 * 1024


def test_a_small_node_refuses_what_would_not_fit() -> None:
    options = ["--memory-limit", "256mb", "--request-timeout", "60s"]
    with Server(node_options=options).start().client(60) as client:
        most = REQUEST_BYTES - len("ECHO") - 2 * 32
        check_eq(len(client.call("ECHO", bytes(most))), most, "the largest command")
        check_refused(client.call("ECHO", bytes(most + 1)))
        check_eq(client.call("RPUSH", "list", bytes(2 * MIB)), 1, "the largest element")
        check_refused(client.call("RPUSH", "list", bytes(2 * MIB + 1)))
        push = "return redis.call('RPUSH', KEYS[1], string.rep('x', 2^21 + 1))"
        check_refused(client.call("EVAL", push, 1, "list"))
        check_refused(client.call("EVAL", "return #string.rep('x', 2^25)", 0), "32 MiB")

        half = ("SET", "new", bytes(most // 2))
        replies = client.pipeline([("MULTI",), half, half, ("EXEC",)])
        check_refused(replies[2])
        check_refused(replies[3], "EXECABORT")
        client.call("SETRANGE", "sparse", 20 * MIB, "x")
        check_refused(client.call("GET", "sparse"))
        check_refused(client.call("GETDEL", "sparse"))
        check_refused(client.call("BITOP", "NOT", "new", "sparse"))
        check_eq(client.call("EXISTS", "new"), 0, "keys of refused commands")
        check_eq(client.call("COPY", "list", "new"), 1, "a copy that fits")

        client.send(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % (64 * MIB))
        check_refused(client.read())


def test_a_small_node_takes_what_django_sets_at_once() -> None:
    """Its set_many sends pickled values, and their timeouts, in one transaction."""
    options = ["--memory-limit", "256mb", "--request-timeout", "60s"]
    keys = [f"shop:1:views.decorators.cache.{i}" for i in range(20_000)]
    values = ("MSET", *(word for key in keys for word in (key, bytes(115))))
    commands = [("MULTI",), values, *(("EXPIRE", key, 300) for key in keys), ("EXEC",)]
    with Server(node_options=options).start().client(60) as client:
        check_eq(client.pipeline(commands)[-1], ["OK", *[1] * len(keys)], "the replies")


def test_the_smallest_node_sets_the_limits_of_all() -> None:
    cluster = Cluster(2, groups=1)
    large, small = cluster.nodes
    large.more, small.more = ["--memory-limit", "8gb"], ["--memory-limit", "256mb"]
    cluster.start()
    with large.client() as client:
        wait_until(lambda: b":%d\r" % REQUEST_BYTES in client.call("INFO"), 60, "the limit")
        check_refused(client.call("RPUSH", "list", bytes(2 * MIB + 1)))
        check_says(client.call("DOUGONG", "DOCTOR"), "Node 2 has a memory limit of 256 MiB")


def test_what_was_stored_can_be_read_and_removed_beside_a_small_node() -> None:
    job = b"j" * (25 * MIB)
    for role in (["--non-voting"], []):
        cluster = Members(1, 1, ["--election-timeout", "2s", "--request-timeout", "60s"]).start()
        large = cluster.nodes[0]
        for i in range(12):
            large.call(
                "HSET", "hash", *(word for j in range(100) for word in (f"{i}:{j}", job[:10000]))
            )
        large.call("RPUSH", "jobs", job, job, job, "last")
        small = cluster.guest(large.peer())
        small.options += ["--memory-limit", "256mb", *role]
        small.start()
        finding = "small-non-voter" if role else "small-node"
        wait_until(lambda: finding in str(large.call("DOUGONG", "DOCTOR")), 60, finding)
        check_eq(len(large.call("HGETALL", "hash")), 2400, "the hash at the large node")
        check_refused(small.call("HGETALL", "hash"))
        check_eq(large.call("RPUSH", "more", bytes(3 * MIB)) == 1, bool(role), "a large write")
        check(small.call("LINDEX", "jobs", 0) == job, "one element at the small node")
        check(small.call("LPOP", "jobs") == job, "a pop")
        check(large.call("LMOVE", "jobs", "taken", "LEFT", "LEFT") == job, "a move")
        with large.client() as client:
            replies = client.pipeline([("MULTI",), ("LPOP", "jobs"), ("LPOP", "jobs"), ("EXEC",)])
        check(replies[-1] == [job, b"last"], "pops in a transaction")
        cluster.kill_all()


def test_the_oldest_members_of_a_large_sorted_set_can_be_removed() -> None:
    """They are spread over 30 MB of its hash, which the sweep then cleans in the background."""
    options = ["--memory-limit", "256mb", "--groups", "4", "--request-timeout", "60s"]
    server = Server(node_options=options).start()
    with server.client(60) as client:
        for first in range(0, 60_000, 5000):
            pairs = (word for i in range(first, first + 5000) for word in (i, f"{i:0500}"))
            client.call("ZADD", "seen", *pairs)
        size = client.call("MEMORY", "USAGE", "seen")
        remove = "return redis.call('ZREMRANGEBYRANK', KEYS[1], 0, 9999)"
        check_eq(client.call("EVAL", remove, 1, "seen"), 10_000, "in a script")
        both = [("MULTI",), ("ZREMRANGEBYSCORE", "seen", 0, 19_999), ("INCR", "a"), ("EXEC",)]
        check_eq(client.pipeline(both)[-1], [10_000, 1], "in a transaction")
        check_eq(client.call("ZREMRANGEBYSCORE", "seen", 0, 29_999), 10_000, "alone")
    server.kill()
    with server.start().client(60) as client:
        client.call("WATCH", "seen")
        check_eq(client.call("ZSCORE", "seen", f"{1:0500}"), None, "a removed member")
        wait_until(lambda: b"\nchores:0\r" in client.call("INFO", "all"), 60, "the sweep")
        replies = client.pipeline([("MULTI",), ("ZCARD", "seen"), ("EXEC",)])
        check_eq(replies[-1], [30_000], "what WATCH has seen of the sweep")
        check(client.call("MEMORY", "USAGE", "seen") < size * 0.6, "the space is not freed")


def test_rename_into_another_group_works_at_any_size() -> None:
    options = ["--memory-limit", "256mb", "--groups", "4", "--request-timeout", "60s"]
    with Server(node_options=options).start().client(60) as client:
        for mib in (2, 3, 12):
            client.pipeline([("RPUSH", "tmp", *["x" * 1000] * 1000)] * mib)
            check_eq(client.call("RENAME", "tmp", "a"), "OK", f"{mib} MB")
            check_eq(client.call("LLEN", "a"), 1000 * mib, "the elements")


if __name__ == "__main__":
    run(
        [
            test_a_small_node_refuses_what_would_not_fit,
            test_a_small_node_takes_what_django_sets_at_once,
            test_the_smallest_node_sets_the_limits_of_all,
            test_what_was_stored_can_be_read_and_removed_beside_a_small_node,
            test_the_oldest_members_of_a_large_sorted_set_can_be_removed,
            test_rename_into_another_group_works_at_any_size,
        ],
        900,
    )
