#!/usr/bin/env python3
"""Nodes for x86-64 and for arm64 share directories, backups and a cluster: `make arm64-test`."""

import os
import random
import re
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / "process"), str(TESTS / "differential")]
import lib  # noqa: E402
import runner  # noqa: E402
import servers  # noqa: E402
from cluster import Cluster  # noqa: E402
from compare import is_short_form  # noqa: E402
from known import KnownList  # noqa: E402
from lib import BINARY, ROOT, Client, Server, check, check_eq, run, wait_until  # noqa: E402
from released import DATABASES, check_rows, read_command, read_rows  # noqa: E402
from released_backups import KEY, verb  # noqa: E402
from released_keys import write_all_kinds, write_the_last  # noqa: E402
from released_state import check_scripts, check_state, check_users, done  # noqa: E402
from released_tree import check_tree, with_zookeeper  # noqa: E402

X86_64 = BINARY
ARM64 = os.environ.get("ARM64_DOUGONG", str(ROOT / "build/arm64/sim/dougong"))
ELF_MACHINES = {X86_64: 62, ARM64: 183}
BOTH_WAYS = [(X86_64, ARM64), (ARM64, X86_64)]
WATCHDOG_SECONDS = 2400
SECONDS = 120
HOUR_MS = 3_600_000
# An emulated node stands still while qemu translates code that it has not run yet.
OPTIONS = "--election-timeout 3000 --request-timeout 20000 --wrong-password-delay 0".split()
SEQUENCES = {"general": 40, "small": 3, "scripts": 3}  # Each other suite runs one.
COMPARED_KEYS_MIN = 200
NUMBER_ROUNDS = 300


class Alone(Server):
    def client(self, seconds: float = SECONDS) -> Client:
        return super().client(seconds)


def started(binary: str, data: str | None = None, *options: str) -> Server:
    """A node that is alone has pages of 64 KiB if it is emulated."""
    node = with_zookeeper(Alone(binary, data, node_options=[*options, *OPTIONS]))
    node.environment = ["QEMU_PAGESIZE=65536"]
    return node.start()


def check_directory(writer: str, reader: str, *options: str) -> None:
    """One part of the data is in the store's tables, and the other only in the log."""
    node = started(writer, None, *options)
    with node.client() as client:
        states = [write_all_kinds(node, client)]
    check_eq(node.stop(), 0, "exit status")
    with node.start().client() as client:
        states.append(write_the_last(node, client))
        rows = read_rows(client)
    node.kill()
    check(any(Path(node.data, "store").glob("*.sst")), "the store has no table")
    node = started(reader, node.data, *options)
    with node.client() as client:
        check_rows(read_rows(client), rows, f"the directory of {writer}")
    for state in states:
        check_state(node, state)
        check_tree(node, state["tree"])
    check_eq(node.stop(), 0, "exit status")


def test_directories() -> None:
    for writer, reader in BOTH_WAYS:
        check_directory(writer, reader)


def test_encrypted_directories() -> None:
    for writer, reader in BOTH_WAYS:
        check_directory(writer, reader, "--data-key-command", "echo the key of the tests")


def test_backups() -> None:
    for writer, reader in BOTH_WAYS:
        old = started(writer)
        with old.client() as client:
            state = write_all_kinds(old, client)
            rows = read_rows(client)
        for name, options in (("plain", []), ("encrypted", ["--key-file", str(KEY)])):
            file = Path(old.output).with_name(name)
            verb("backup", file, "--connect", f"127.0.0.1:{old.port}", *options, binary=writer)
            new = started(reader)
            verb("restore", file, "--connect", f"127.0.0.1:{new.port}", *options, binary=reader)
            with new.client() as client:
                check_rows(read_rows(client), rows, f"the {name} backup of {writer}")
                check_scripts(client, state)
                check_users(client, state)
            check_tree(new, state["tree"], is_restored=True)
            new.kill()
        old.kill()


# ---- a mixed cluster -----------------------------------------------------------------------------


def mixed(groups: int, *binaries: str) -> Cluster:
    cluster = Cluster(len(binaries), groups, OPTIONS)
    for node, binary in zip(cluster.nodes, binaries):
        node.binary = binary
    cluster.spawn()
    cluster.wait_ready(seconds=SECONDS)
    wait_until(lambda: all(map(cluster.has_level, cluster.nodes)), SECONDS, "the level")
    return cluster


def stale_reads(client: Client) -> int:
    return int(re.findall(rb"\breads_stale:(\d+)", client.call("INFO", "everything"))[0])


def read_replica(node: Server, database: int, reads: list[Any]) -> list[Any]:
    """The node's counter proves that its own replicas have answered, not their leaders."""
    replies: list[Any] = []

    def is_answered_here() -> bool:
        before = stale_reads(observer)
        replies[:] = client.pipeline(reads)
        return stale_reads(observer) - before == len(reads)

    with node.client() as client, node.client() as observer:
        done(client, "SELECT", database)
        done(client, "CLIENT", "STALENESS", HOUR_MS)
        wait_until(is_answered_here, SECONDS, "a replica answers by itself")
    return replies


def wait_applied(cluster: Cluster) -> None:
    def applied(node: Server) -> list[int]:
        return [row["applied"] for row in cluster.rows(node, "GROUPS")]

    last = [max(indexes) for indexes in zip(*map(applied, cluster.nodes))]
    for node in cluster.nodes:
        wait_until(lambda: all(a >= b for a, b in zip(applied(node), last)), SECONDS, "catching up")


def compare_replicas(cluster: Cluster, databases: Iterable[int]) -> int:
    """Returns how many keys were compared."""
    wait_applied(cluster)
    count = 0
    for database in databases:
        with cluster.nodes[0].client() as client:
            done(client, "SELECT", database)
            keys = done(client, "KEYS", "*")
            reads = list(map(read_command, client.pipeline([("TYPE", key) for key in keys]), keys))
            for key in [read[1] for read in reads if read[0] == "HGETALL"]:
                fields = done(client, "HKEYS", key)
                reads.append(("HPEXPIRETIME", key, "FIELDS", len(fields), *fields))
        reads += [("PEXPIRETIME", key) for key in keys]
        first, *others = [read_replica(node, database, reads) for node in cluster.nodes]
        for number, replies in enumerate(others, 2):
            for read, got, wanted in zip(reads, replies, first):
                check_eq(got, wanted, f"{read} on node {number}, beside node 1")
        count += len(keys)
    return count


def test_differential_commands() -> None:
    """Each sequence empties its databases, so the replicas are compared after each."""
    cluster = mixed(servers.GROUPS, X86_64, ARM64, X86_64)
    subject = servers.Running([node.port for node in cluster.nodes])
    commands = keys = 0
    for suite in ("general", *runner.SUITES):
        name = runner.reference_of(suite)
        if servers.program_of(name) is None:
            print(f"SKIPPED the suite {suite}: {name} needs `tools/setup long`")
            continue
        reference = servers.Redis(reference=name).start()
        compared = runner.Run(reference, subject, KnownList(), suite)
        for seed in range(1, SEQUENCES.get(suite, 1) + 1):
            compared.one(seed)
            keys += compare_replicas(cluster, runner.databases_of(seed))
        compared.report()
        check(not compared.failed, f"the suite {suite} got other replies than from {name}")
        commands += compared.commands
        reference.kill()
    keys += compare_replicas(cluster, range(DATABASES))
    print(f"{commands} commands, and {keys} keys on each replica")
    check(keys >= COMPARED_KEYS_MIN, "too few keys were compared")


def commands_with_numbers(dice: random.Random, key: int) -> list[tuple[Any, ...]]:
    def number() -> str:
        return f"{dice.uniform(-9, 9):.20f}e{dice.randint(-6, 22)}"

    def place() -> tuple[float, float]:
        return dice.uniform(-180, 180), dice.uniform(-85, 85)

    nearest = ("FROMLONLAT", *place(), "BYRADIUS", 15000, "km", "COUNT", 20)
    return [
        *[("INCRBYFLOAT", f"float:{key}", number()) for _ in range(3)],
        *[("HINCRBYFLOAT", "floats", key, number()) for _ in range(3)],
        ("ZINCRBY", "scores", number(), dice.choice([b"a", b"\x7f", b"\x80", b"\xff"])),
        ("ZUNIONSTORE", f"sum:{key}", 2, "scores", "scores", "WEIGHTS", number(), number()),
        ("PFADD", "counted", *[dice.randbytes(7) for _ in range(20)]),
        ("PFCOUNT", "counted"),
        ("GEOADD", "{geo}", *place(), key % 50),
        ("GEODIST", "{geo}", 0, key % 50),
        ("GEOSEARCHSTORE", f"{{geo}}:{key}", "{geo}", *nearest, "STOREDIST"),
    ]


def test_numbers() -> None:
    """Each result keeps a key, so that no later command hides a difference in its last bit."""
    cluster = mixed(1, X86_64, ARM64, ARM64)
    dice = random.Random(1)
    with servers.Redis().start().client() as reference:
        for key in range(NUMBER_ROUNDS):
            commands = commands_with_numbers(dice, key)
            with cluster.nodes[key % 2].client() as client:
                for command, reply in zip(commands, client.pipeline(commands)):
                    wanted = done(reference, *command)
                    if command[0] != "ZINCRBY" or not is_short_form(reply, wanted):
                        check_eq(reply, wanted, str(command))
    check(compare_replicas(cluster, [0]) > 2 * NUMBER_ROUNDS, "too few keys were compared")


def test_scrubs() -> None:
    """The digests cover the rows of every kind, and the locks and sessions in memory."""
    cluster = Cluster(3, 4, OPTIONS)
    for node, binary in zip(cluster.nodes, (X86_64, ARM64, X86_64)):
        node.binary = binary
    first = with_zookeeper(cluster.nodes[0])
    cluster.spawn()
    cluster.wait_ready(seconds=SECONDS)
    wait_until(lambda: all(map(cluster.has_level, cluster.nodes)), SECONDS, "the level")
    dice = random.Random(1)
    with first.client(SECONDS) as client:
        write_all_kinds(first, client)
        client.pipeline([each for key in range(20) for each in commands_with_numbers(dice, key)])
    verb("verify", "--connect", f"127.0.0.1:{first.port}", says="replaced 0")


if __name__ == "__main__":
    lib.START_SECONDS = SECONDS
    for program, machine in ELF_MACHINES.items():
        check_eq(Path(program).read_bytes()[18], machine, f"the processor of {program}")
    tests = [test_directories, test_encrypted_directories, test_backups]
    run([*tests, test_differential_commands, test_numbers, test_scrubs], WATCHDOG_SECONDS)
