#!/usr/bin/env python3
"""Bit offsets reach 2^32, and the zeros in between take no room."""

import os
import random
import subprocess

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import BINARY, REDIS, ReplyError, Server, check, check_eq, long, run, seed, temp_dir

SECONDS = 60
WATCHDOG_SECONDS = 400
BITS = 1 << 32
WHOLE_BITS = 1 << 29  # A longer string is sparse.
PAGE_BITS = 1 << 16
DIRECTORY_BITS = 1 << 27


def offsets(rng, count):
    """Half of them are at the edges of pages, of directories, or of the two forms."""
    steps = [PAGE_BITS, DIRECTORY_BITS, WHOLE_BITS]
    edges = [rng.randrange(0, BITS, rng.choice(steps)) + rng.randint(-2, 2) for _ in range(count)]
    return [at % BITS for at in edges] + [rng.randrange(BITS) for _ in range(count)]


def set_bits(client, key, bits):
    client.pipeline([("SETBIT", key, at, 1) for at in bits])
    return set(bits)


def check_bits(client, key, bits):
    check_eq(client.call("BITCOUNT", key), len(bits), f"BITCOUNT {key}")
    check_eq(client.call("BITPOS", key, 1), min(bits, default=-1), f"BITPOS {key}")
    check_eq(set(client.pipeline([("GETBIT", key, at) for at in bits])) - {1}, set(), key)


def test_bits_are_those_of_a_set():
    rng = random.Random(seed())
    with shared_cluster(16).nodes[0].client(SECONDS) as client:
        client.call("SET", "a", b"\x80")
        a = {0} | set_bits(client, "a", [3 * PAGE_BITS, BITS - 1, *offsets(rng, 40)])
        b = set_bits(client, "b", [WHOLE_BITS, *offsets(rng, 40), *sorted(a)[::3]])
        c = set_bits(client, "c", [0, 5, PAGE_BITS])
        check_eq(client.call("STRLEN", "a"), BITS // 8, "STRLEN")
        check(client.call("MEMORY", "USAGE", "a") < 2 << 20, "the zeros take no room")
        results = {
            "AND a b": a & b,
            "AND a c": a & c,
            "OR c a b": a | b | c,
            "XOR a b c": a ^ b ^ c,
            "DIFF a b c": a - b - c,
            "DIFF1 c a": a - c,
            "ANDOR a b c": a & (b | c),
            "ONE a b c": (a ^ b ^ c) - (a & b & c),
        }
        for words, bits in results.items():
            operator, *sources = words.split()
            check_eq(client.call("BITOP", operator, words, *sources), BITS // 8, words)
            check_bits(client, words, bits)
        check_eq(client.pipeline([("COPY", "a", "d"), ("RENAME", "d", "e")]), [1, "OK"], "moves")
        script = "return {redis.call('SETBIT', 'e', ARGV[1], 0), redis.call('GETBIT', 'c', 5)}"
        check_eq(client.call("EVAL", script, 2, "e", "c", BITS - 1), [1, 1], "in a script")
        check_bits(client, "e", a - {BITS - 1})
        check_bits(client, "a", a)


def test_limits_are_clear():
    with shared_cluster(16).nodes[0].client(SECONDS) as client:
        check("out of range" in client.call("SETBIT", "k", BITS, 1), "one bit too far")
        check("out of range" in client.call("BITFIELD", "k", "SET", "u2", BITS - 1, 1), "a field")
        check_eq(client.call("BITFIELD", "k", "SET", "u8", BITS - 8, 65), [0], "the last byte")
        check_eq(client.call("GETRANGE", "k", -2, -1), b"\0A", "GETRANGE")
        client.call("RPUSH", "list", "k")
        whole = "GET k,GETDEL k,SET k 1 GET,DUMP k,MGET k k,GETRANGE k 0 -1,INCR k,APPEND k x"
        for words in (whole + ",PFADD k 1,LCS k k,SORT list GET * BY no,BITOP NOT n k").split(","):
            check(isinstance(client.call(*words.split()), ReplyError), words)
        check_eq(client.call("BITCOUNT", "k"), 2, "the bitmap is unchanged")
        check_eq(client.pipeline([("SET", "k", 1), ("GET", "k")]), ["OK", b"1"], "SET replaces it")


def test_a_restart_and_a_backup_keep_them():
    first, backup = Server().start(), os.path.join(temp_dir(), "backup")
    bits = set_bits(first.client(), "k", offsets(random.Random(seed()), 100))
    first.stop()
    check_bits(first.start().client(), "k", bits)
    second = Server(node_options=["--await-restore"]).start()
    for verb, node in ("backup", first), ("restore", second):
        argv = [BINARY, verb, backup, "--connect", f"127.0.0.1:{node.port}"]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS)
        check_eq(done.returncode, 0, done.stderr)
    check_bits(second.client(), "k", bits)
    first.stop()
    second.stop()


@long("src/program/migrate/recreate.", "src/program/migrate/rdb_file.")
def test_a_dump_of_redis_is_imported():
    redis, node = Server(REDIS, redis_options=["--appendonly", "no"]).start(), Server().start()
    with redis.client(SECONDS) as client:
        bits = set_bits(client, "k", [BITS - 1, *offsets(random.Random(seed()), 100)])
        client.call("SAVE")
    argv = [BINARY, "import", f"{redis.data}/dump.rdb", "--connect", f"127.0.0.1:{node.port}"]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS)
    check_eq(done.returncode, 0, done.stderr)
    check_bits(node.client(), "k", bits)
    check_eq(node.client().call("STRLEN", "k"), BITS // 8, "STRLEN")
    redis.stop()
    node.stop()


@long("src/model/keyspace/string/sparse.", "src/command/types/bit")
def test_replies_are_those_of_redis():
    rng = random.Random(seed())
    commands = []
    for at in offsets(rng, 100):
        byte, key = at // 8, rng.choice("ab")
        commands += [
            ("SETBIT", key, at, rng.randint(0, 1)),
            ("BITFIELD", key, "INCRBY", "i37", min(at, BITS - 37), rng.getrandbits(36)),
            ("SETRANGE", key, max(byte - 9000, 0), rng.randbytes(rng.choice([1, 9000]))),
            ("GETRANGE", key, max(byte - 9000, 0), byte + 9000),
            ("BITCOUNT", key, max(at - 70_000, 0), at + 3, "BIT"),
            ("BITPOS", key, rng.randint(0, 1), byte, byte + 100_000),
            ("STRLEN", key),
        ]
    redis = Server(REDIS, redis_options=["--appendonly", "no"]).start()
    with redis.client(SECONDS) as theirs, shared_cluster(16).nodes[0].client(SECONDS) as ours:
        for words in commands:
            check_eq(ours.call(*words), theirs.call(*words), words[:4])
    redis.stop()


if __name__ == "__main__":
    run(
        [
            test_bits_are_those_of_a_set,
            test_limits_are_clear,
            test_a_restart_and_a_backup_keep_them,
            test_a_dump_of_redis_is_imported,
            test_replies_are_those_of_redis,
        ],
        WATCHDOG_SECONDS,
    )
