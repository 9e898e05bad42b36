#!/usr/bin/env python3
"""Encryption at rest: what the files of nodes and tools show, and how a cluster gets there."""

import contextlib
import os
import random
import shutil
import subprocess
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
from distant import Distant
from lib import BINARY, check, check_eq, die_with_parent, long, run, temp_dir, wait_until
from load import Load, info, is_whole
from members import VERB_SECONDS, Dataset, Member, Members, check_says, facts_of

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
SMALL = ["--log-size", "2mb", "--cache-memory", "1mb", "--disk-reserve", "2mb"]
SMALL += ["--request-timeout", "20000"]
KEY, VALUE, USER, SCRIPT = MARKS = ["Kq7zXw3Jv9", "Vb5nYp8Gh2", "Ur4mZc6Ft1", "Sd0kWx2Lj8"]
# RocksDB has one of the last two words in nearly all of its files.
TELLING = [*MARKS, "Comparator", "MANIFEST"]


def new_key() -> list[str]:
    path = Path(temp_dir(), "key")
    path.touch(0o600)
    path.write_text(os.urandom(32).hex())
    return ["--data-key-file", str(path)]


def tool(*words: Any, status: int = 0) -> str:
    argv = [BINARY, *map(str, words)]
    ended = subprocess.run(argv, capture_output=True, text=True, timeout=VERB_SECONDS)
    check_eq(ended.returncode, status, f"exit status of {words} ({ended.stderr})")
    return ended.stdout + ended.stderr


def contents(folder: Any) -> Iterator[tuple[str, bytes]]:
    for path in Path(folder).rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            yield str(path.relative_to(folder)), path.read_bytes()


def shown(folder: Any) -> set[tuple[str, str]]:
    return {(name, w) for name, data in contents(folder) for w in TELLING if w.encode() in data}


def write_marks(node: Member) -> None:
    check_eq(node.call("SET", KEY, VALUE), "OK", "SET")
    check_eq(node.call("ACL", "SETUSER", USER), "OK", "ACL SETUSER")
    check_eq(len(node.call("SCRIPT", "LOAD", f"return '{SCRIPT}'")), 40, "SCRIPT LOAD")


def tables(node: Member) -> set[Path]:
    return set(Path(node.data, "store").glob("*.sst"))


def plain_nodes(node: Member) -> list[int]:
    findings = map(facts_of, facts_of(node.call("DOUGONG", "DOCTOR"))["findings"])
    return next((f["nodes"] for f in findings if f["id"] == "mixed-encryption"), [])


@long(
    "src/security/cipher/",
    "src/storage/store/",
    "src/storage/log/",
    "src/shard/snapshot/",
    "src/program/main/rescue",
)
def test_no_file_shows_what_clients_wrote() -> None:
    """The third node is plain at first, which proves that the search finds what there is."""
    cluster = Members(3, 1, [*SMALL, "--snapshot-rate", "8mb"])
    first, second, third = cluster.nodes
    first.options += new_key()
    second.options += new_key()
    cluster.start()
    write_marks(first)
    seen: set[Path] = set()

    def look(*nodes: Member) -> None:
        for node in nodes:
            check_eq(shown(node.data), set(), f"what the files of node {node.number} show")

    def has_written_enough() -> bool:
        look(first, second)
        Dataset(first, 40, 50_000, KEY)
        seen.update(tables(first))
        has_first_segment = any(
            Path(n.data, "log", f"{1:016x}.log").exists() for n in cluster.nodes
        )
        return not has_first_segment and len(seen - tables(first)) > 1

    wait_until(has_written_enough, WAIT_SECONDS, "a compaction")
    wait_until(lambda: plain_nodes(first) == [3], WAIT_SECONDS, "the doctor names the plain node")
    third.kill()
    check_eq({word for _, word in shown(third.data)}, set(TELLING), "what a plain node shows")
    tool("rebuild", "--data", third.data)
    shutil.rmtree(Path(third.data, "damaged.1"))
    for node in (first, second):  # They forget their old entries, and so must send a snapshot.
        node.kill()
        node.spawn()
    cluster.wait_ready([first, second])
    third.options += new_key()
    third.start()

    def has_returned() -> bool:
        Dataset(first, 4, 50_000, KEY)
        look(*cluster.nodes)
        return is_whole(cluster, third)

    wait_until(has_returned, WAIT_SECONDS, "the rebuilt node votes")
    check(info(third)["snapshots_taken"] > 0, "no snapshot was sent")
    check_eq(plain_nodes(first), [], "the doctor's finding")
    write_marks(third)
    cluster.kill_all()
    look(*cluster.nodes)
    check_rescue(second, third)


def check_rescue(one: Member, other: Member) -> None:
    """The two have different secrets."""
    file = Path(temp_dir(), "rescued")
    words = ["rescue", file, "--accept-loss", "--data", one.data, "--data", other.data]
    before = dict(contents(other.data))
    check_says(tool(*words, status=1), one.data, "--data-key-file")
    said = tool(*words, *one.options[-2:], status=1)
    check(other.data in said and "key" in said and "damaged" not in said, f"a wrong key: {said}")
    tool(*words, *other.options[-2:], "--data-key-command", f"cat {one.options[-1]}")
    check(dict(contents(other.data)) == before, "the rescue has changed a directory")
    node = Member(1, [*SMALL, *new_key()]).start()
    node.verb("restore", file)
    check_eq(node.call("GET", KEY), VALUE.encode(), "the rescued key")
    check_eq(shown(node.data), set(), "what the restored node shows")


@long("src/security/cipher/", "src/cluster/identity/")
def test_it_is_turned_on_node_by_node() -> None:
    """Then one node loses its secret and gets another, and at last becomes plain again."""
    with Distant(3, 16, [*SMALL, "--requirepass", "a password"]) as cluster:
        cluster.links(70)
        turn_on_node_by_node(cluster.start())


def turn_on_node_by_node(cluster: Members) -> None:
    dataset = Dataset(cluster.nodes[0], 300, 10_000, KEY)
    load = Load(cluster.nodes, VALUE, keys=200, pipeline=5)
    load.start()
    steps = [(1, new_key(), [2, 3]), (2, new_key(), [3]), (3, new_key(), [])]
    for number, key, plain in [*steps, (1, new_key(), []), (1, [], [1])]:
        node = cluster.nodes[number - 1]
        check_eq(node.stop(), 0, "exit status")
        node.options = [*cluster.more, *key]
        node.spawn()
        check(node.wait() not in (0, None), "it starts without a rebuild")
        tool("rebuild", "--data", node.data)
        if not key:
            node.check_refuses("was encrypted before its rebuild")
            Path(node.data, "needs-key").unlink()
        node.spawn()
        wait_until(lambda: is_whole(cluster, node), WAIT_SECONDS, f"node {number} votes")
        shutil.rmtree(Path(node.data, "damaged.1"))
        load.wait_writes(50, WAIT_SECONDS)
        check_eq(info(node)["data_encrypted"], int(bool(key)), "INFO")
        check_eq(bool(shown(node.data)), not key, "whether its files show something")
        wait_until(lambda: plain_nodes(node) == plain, WAIT_SECONDS, f"the doctor names {plain}")
    load.finish()
    for node in cluster.nodes:
        dataset.verify(node)
        load.verify(node, "afterwards")


def test_a_single_node_is_replaced_by_an_encrypted_one() -> None:
    cluster = Members(1, more=SMALL).start()
    old = cluster.nodes[0]
    dataset = Dataset(old, 300, 10_000, KEY)
    write_marks(old)
    cluster.more += new_key()
    new = cluster.join()
    load = Load([new], VALUE, keys=200, pipeline=5)
    load.start()
    cluster.wait_voters([old, new])
    cluster.remove(old, "--force")
    load.wait_writes(50, WAIT_SECONDS)
    check_eq(load.finish().refused, {}, "refused writes")
    new.kill()
    check_eq(shown(new.data), set(), "what its files show")

    keep = ["rebuild", "--data", new.data, "--keep-data"]
    check_says(tool(*keep, status=1), "--data-key-file")
    tool(*keep, *new.options[-2:])
    new.port = old.port
    new.start()
    dataset.verify(new)
    load.verify(new, "at the old address")


def temporary_bytes(process: subprocess.Popen, folder: str) -> bytes:
    found = b""
    for link in Path(f"/proc/{process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found += link.read_bytes() if os.readlink(link).startswith(folder) else b""
    return found


def test_temporary_files_show_nothing() -> None:
    """Each tool waits at a pipe while its file is read. Two equal values need the export's."""
    node, folder, file = Member(1).start(), temp_dir(), Path(temp_dir(), "backup")
    rng = random.Random(1)
    value = b"".join(VALUE.encode() + rng.randbytes(9000) for _ in range(1100))
    check_eq([node.call("SET", key, value) for key in "ab"], ["OK"] * 2, "SET")
    node.verb("backup", file)
    # Without core dumps, only root could read the tools' files in /proc.
    env = os.environ | {"TMPDIR": folder, "DOUGONG_CORE_DUMPS": "yes"}
    how = {"env": env, "preexec_fn": die_with_parent}
    how |= {"stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}

    dump, held = b"", []
    with subprocess.Popen([BINARY, "export", file, "-"], **how) as export:
        for size in (len(value) // 2, len(value)):
            dump += export.stdout.read(size)
            held.append(temporary_bytes(export, folder))
        dump += export.stdout.read()
    check(held[0][-64:] != held[1][-64:], "two values share a keystream")

    check_eq(node.call("FLUSHALL"), "OK", "FLUSHALL")
    with subprocess.Popen(node.verb_words("import", "-"), stdin=subprocess.PIPE, **how) as load:
        load.stdin.write(dump)
        held.append(temporary_bytes(load, folder))
        load.communicate(timeout=VERB_SECONDS)
    check_eq([export.returncode, load.returncode], [0, 0], "exit statuses")
    for data in held:
        check(len(data) >= len(value) and VALUE.encode() not in data, "a temporary file is plain")
    check(node.call("MGET", "a", "b") == [value] * 2, "the imported values differ")


if __name__ == "__main__":
    run(
        [
            test_no_file_shows_what_clients_wrote,
            test_it_is_turned_on_node_by_node,
            test_a_single_node_is_replaced_by_an_encrypted_one,
            test_temporary_files_show_nothing,
        ],
        WATCHDOG_SECONDS,
    )
