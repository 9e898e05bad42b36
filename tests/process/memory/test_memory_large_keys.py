#!/usr/bin/env python3
"""Short commands on large keys are refused by all replicas, also when they replay their logs."""

import helpers  # noqa: F401
import heavy
from cluster import Cluster
from containers import MIB, check_refused, contained
from lib import Server, check_eq, long, run

LIST, SET, STREAM, STRING, NEW, COUNT, SHORT = (f"{{a}}:{number}" for number in range(7))
ROUNDS = 100
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.pcall(unpack(ARGV))"
TOO_LARGE = [
    ("LREM", LIST, 0, "gap"),
    ("LPOP", LIST, 60_000),
    ("BLMPOP", 0, 1, LIST, "RIGHT", "COUNT", 60_000),
    ("LRANGE", LIST, 0, 60_000),
    ("DUMP", LIST),
    ("COPY", LIST, NEW),
    ("SORT", LIST, "ALPHA", "LIMIT", 0, 1, "STORE", NEW),
    ("SPOP", SET, 20_000),
    ("SUNIONSTORE", NEW, SET, NEW),
    ("MGET", *[SHORT] * 1000),
    ("GETDEL", STRING),
    ("SET", STRING, "v", "GET"),
    ("DUMP", STRING),
    ("BITOP", "ONE", NEW, STRING),
]


def create_keys(cluster: Cluster) -> None:
    def writes(turn: int) -> list[heavy.Command]:
        pieces = [heavy.piece(turn * 1000 + i, 1000) for i in range(1000)]
        return [
            ("RPUSH", LIST, *(each for piece in pieces for each in (piece, "gap"))),
            ("SADD", SET, *pieces[:250]),
            ("XADD", STREAM, "*", "f", heavy.piece(turn, MIB // 4)),
        ]

    last = [("XGROUP", "CREATE", STREAM, "g", 0), ("SETRANGE", STRING, 64 * MIB - 1, "x")]
    last += [("SET", SHORT, bytes(60_000))]
    heavy.at_once(cluster, 1, lambda _: [*map(writes, range(ROUNDS)), last], may_fail=False)


def compressed_payload() -> bytes:
    with Server(node_options=["--memory-limit", "8gb"]).start().client(heavy.SECONDS) as client:
        client.call("SETRANGE", "s", 60 * MIB, "x")
        return bytes(client.call("DUMP", "s"))


def refuse_all(groups: int) -> None:
    with contained([256, 256, 8192], groups) as cluster:
        commands = [*TOO_LARGE, ("RESTORE", NEW, 0, compressed_payload())]
        create_keys(cluster)
        versions = [
            ("OBJECT", "VERSION", key) for key in (LIST, SET, STREAM, STRING, NEW, COUNT, "n")
        ]
        with cluster.nodes[0].client(heavy.SECONDS) as client:
            before = client.pipeline(versions)
            for command in commands:
                check_refused(client.call(*command))
                check_refused(client.pipeline([("MULTI",), ("INCR", "n"), command, ("EXEC",)])[-1])
                check_refused(client.call("EVAL", SCRIPT, 1, COUNT, *command), "memory")
                check_eq(client.pipeline(versions), before, f"the keys after {command[0]}")
        heavy.crash(cluster)
        with cluster.nodes[0].client(heavy.SECONDS) as client:
            check_eq(client.pipeline(versions), before, "the keys after the replay")
            for read in (
                ("XREAD", "STREAMS", STREAM, 0),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", STREAM, ">"),
            ):
                check_eq(len(client.call(*read)[0][1]), 20, f"entries of {read[0]}")
            shrinking = [
                ("LREM", LIST, 1000, "gap"),
                ("RENAME", LIST, NEW),
                ("LTRIM", NEW, 0, 45_000),
                ("XTRIM", STREAM, "MAXLEN", 1),
                ("DEL", SET, STRING),
            ]
            check_eq(client.pipeline(shrinking), [1000, "OK", "OK", ROUNDS - 1, 2], "what fits")


@long("src/base/env/shares", "src/model/keyspace/budget")
def test_large_keys_of_one_group_fit_into_256_mib() -> None:
    refuse_all(1)


@long("src/base/env/shares", "src/model/keyspace/budget")
def test_large_keys_of_16_groups_fit_into_256_mib() -> None:
    refuse_all(16)


@long("src/model/keyspace/budget")
def test_a_list_is_trimmed_in_place_if_no_copy_fits() -> None:
    with contained([256], groups=1) as cluster:
        push = [("RPUSH", LIST, *[bytes(MIB // 8)] * 8)]
        heavy.at_once(cluster, 1, lambda _: [push] * 200, may_fail=False)
        check_eq(heavy.call(cluster.nodes[0], "LTRIM", LIST, 0, 199), "OK", "LTRIM")
        heavy.crash(cluster)
        check_eq(heavy.call(cluster.nodes[0], "LLEN", LIST), 200, "LLEN")


if __name__ == "__main__":
    run(
        [
            test_large_keys_of_one_group_fit_into_256_mib,
            test_large_keys_of_16_groups_fit_into_256_mib,
            test_a_list_is_trimmed_in_place_if_no_copy_fits,
        ],
        900,
    )
