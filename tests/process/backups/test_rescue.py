#!/usr/bin/env python3
"""`dougong rescue` makes a backup of what survivors have, and says what it may lack."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import threading
import time
import zlib
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
from cluster import Cluster, keys_of_all_groups
from lib import BINARY, Server, check, check_eq, long, run, temp_dir, wait_until
from load import info
from members import VERB_SECONDS, Member, Members, Dataset, check_says
from released import (
    batch_ends,
    check_rows,
    damage_log,
    damage_tables,
    kinds_in_log,
    levels,
    read_rows,
    unpack,
    wanted_rows,
    wanted_states,
)
from released_state import check_scripts, check_users, done
from released_tree import check_tree, with_zookeeper

WATCHDOG_SECONDS = 280
WAIT_SECONDS = 60
SMALL = ["--log-size", "16mb", "--disk-reserve", "2mb", "--request-timeout", "60000"]
WRITERS = 4
TRANSFERS = 20
LARGE_KEYS = 3000
INSTALL = 7  # the kind of the record with which a child adopts its first state
WHOLE = "it has every acknowledged write"


def fingerprint(*dirs: Any) -> dict[Path, tuple[int, int]]:
    paths = [path for top in dirs for path in [Path(top), *Path(top).rglob("*")]]
    return {
        path: (path.stat().st_ctime_ns, zlib.crc32(path.read_bytes()) if path.is_file() else 0)
        for path in paths
    }


def words_of(file: Any, *dirs: Any) -> list[str]:
    return [BINARY, "rescue", str(file), "--accept-loss", *(f"--data={path}" for path in dirs)]


class Rescue:
    """One run, which must leave the directories as they were, and nothing beside its file."""

    def __init__(self, *dirs: Any, status: int = 0) -> None:
        self.file = Path(temp_dir(), "rescued")
        before = fingerprint(*dirs)
        self.said = output_of(words_of(self.file, *dirs), status)
        check_eq(fingerprint(*dirs), before, "the directories")
        check_eq(os.listdir(self.file.parent), [] if status else ["rescued"], "what is left")

    def number(self, pattern: str) -> int:
        return int(re.findall(pattern, self.said)[0])

    def key_count(self) -> int:
        return self.number(r"Rescued (\d+) key")

    def restore(self, *more: Any) -> Member:
        node = Member(1, SMALL)
        with_zookeeper(node).start()
        node.verb("restore", self.file, *more)
        return node


def output_of(words: list[str], status: int) -> str:
    ended = subprocess.run(words, capture_output=True, text=True, timeout=VERB_SECONDS)
    check_eq(ended.returncode, status, f"exit status of {words} ({ended.stderr})")
    return ended.stdout + ended.stderr


def last_segment(data: Any) -> Path:
    return max(Path(data, "log").glob("*.log"))


def wait_logged(node: Server, text: str) -> None:
    wait_until(lambda: text.encode() in last_segment(node.data).read_bytes(), WAIT_SECONDS, text)


def copy_of(node: Server) -> Path:
    """The directory as a kill would leave it now."""
    node.process.send_signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    copy = shutil.copytree(node.data, Path(temp_dir(), "copy"))
    node.process.send_signal(signal.SIGCONT)
    return Path(copy)


def each_crash(copy: Path, node: Server) -> Iterator[Path]:
    """Lets the log of an earlier copy grow into that of the stopped node, batch by batch."""
    path = last_segment(copy)
    check_eq(last_segment(node.data).name, path.name, "the last segment")
    later = last_segment(node.data).read_bytes()
    start = max(batch_ends(path.read_bytes()))
    for end in batch_ends(later):
        if end >= start:
            path.write_bytes(later[:end].ljust(len(later), b"\0"))
            yield copy


class Transfers(threading.Thread):
    """Moves one unit after the other between two groups, until its node dies."""

    def __init__(self, node: Server, number: int) -> None:
        super().__init__(daemon=True)
        self.keys = list(keys_of_all_groups(16, f"account{number}").values())[:2]
        self.client = node.client(WAIT_SECONDS)
        self.sent = self.acknowledged = 0
        self.start()

    def run(self) -> None:
        transfer = [("MULTI",), ("DECR", self.keys[0]), ("INCR", self.keys[1]), ("EXEC",)]
        try:
            while True:
                self.sent += 1
                self.acknowledged += isinstance(self.client.pipeline(transfer)[-1], list)
        except (OSError, EOFError):
            self.client.close()

    def verify(self, node: Member) -> None:
        self.join()
        taken, given = map(int, node.call("MGET", *self.keys))
        check_eq(-taken, given, "both halves of the transfers")
        check(self.acknowledged <= given <= self.sent, f"{given} of {self.acknowledged} transfers")


def check_current_survivors(count: int, groups: int) -> str:
    """With two nodes left, each write needs both. One leads and one follows; either has it all."""
    cluster = Cluster(count, groups, SMALL).start()
    for node in cluster.nodes[2:]:
        node.stop()
    writers = [Transfers(cluster.nodes[n % 2], n) for n in range(WRITERS)]
    wait_until(lambda: all(w.acknowledged > TRANSFERS for w in writers), WAIT_SECONDS, "transfers")
    cluster.kill_all()
    for survivor in cluster.nodes[:2]:
        rescue = Rescue(survivor.data)
        check("\nTransaction " not in rescue.said, rescue.said)
        restored = rescue.restore()
        for writer in writers:
            writer.verify(restored)
    return rescue.said


def test_a_survivor_of_three_with_16_groups() -> None:
    said = check_current_survivors(3, 16)
    check_says(said, "Slots 0-1023 (group 1) come from node 2", "1 of 3 voters", "0 may be torn")
    check(WHOLE not in said, said)


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_a_survivor_of_three_with_one_group() -> None:
    check_says(check_current_survivors(3, 1), "was a voter", "later writes may be missing")


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_a_survivor_of_two() -> None:
    check_says(check_current_survivors(2, 1), f"1 of 2 voters here, {WHOLE}")


def test_what_a_start_would_repair_stays() -> None:
    node = Member(1, SMALL).start()
    dataset = Dataset(node, 3, 300_000)
    check_says(output_of(words_of(Path(temp_dir(), "f"), node.data), 1), "stop it first")
    node.stop()
    node.start()
    check_eq(node.call("SET", "last", "write"), "OK", "SET")
    node.kill()
    segment = last_segment(node.data)
    with segment.open("r+b") as file:
        file.seek(max(batch_ends(segment.read_bytes())))
        file.write(b"a torn tail")
    orphans = [f"store/{number:06}.sst" for number in range(100)]
    for path in (Path(node.data, n) for n in ["log/00000000000000ff.log.new", "spool.1", *orphans]):
        if not path.exists():
            path.write_bytes(b"unfinished")
    check_eq(Rescue(node.data).key_count(), 4, "keys")
    subprocess.run(["chmod", "-R", "a-w", node.data], check=True)
    try:
        restored = Rescue(node.data).restore()
    finally:
        subprocess.run(["chmod", "-R", "u+w", node.data], check=True)
    dataset.verify(restored)
    check_eq(restored.call("GET", "last"), b"write", "the entry without a commit record")


def test_refusals() -> None:
    check_says(Rescue(temp_dir(), status=1).said, "no node's data directory")
    node = Members(1, 1, SMALL).start().nodes[0]
    with node.client() as client:
        for words in ["FLUSHALL", "DOUGONG LOAD BEGIN id", "SET half loaded"]:
            done(client, *words.split())
    node.kill()
    check_says(Rescue(node.data, status=1).said, "amid a restore")
    one, other = [unpack(level, "three") / "1" for level in levels()[:2]]
    check_says(Rescue(one, other, status=1).said, "another cluster")
    check_says(output_of(words_of(one / "node", one), 1), "must stay as it is")
    damage_log(str(one))
    check_says(Rescue(one, status=1).said, str(one), "The log is damaged")
    damage_tables(str(other))
    check_says(Rescue(other, status=1).said, str(other))
    shutil.rmtree(other / "store")
    check_says(Rescue(other, status=1).said, "leave this directory out")


@long(
    "src/program/rescue/",
    "src/node/",
    "src/shard/",
    "src/replication/consensus/",
    "src/program/main/work_dir.c",
)
def test_a_pipe_a_key_and_a_kill() -> None:
    node = Member(1, SMALL).start()
    check_eq(node.call("SET", "more than a pipe holds", os.urandom(2_000_000)), "OK", "SET")
    node.stop()
    work, key, file = temp_dir(), Path(temp_dir(), "key"), Path(temp_dir(), "file")
    key.write_text("a long secret")
    words = [*words_of("-", node.data), "--work-dir", work, "--key-file", str(key)]
    file.write_bytes(subprocess.run(words, capture_output=True, check=True).stdout)
    output_of([BINARY, "backup", "--verify", str(file), "--key-file", str(key)], 0)
    output_of([BINARY, "backup", "--verify", str(file)], 1)
    with subprocess.Popen(words, stdout=subprocess.PIPE) as stuck:
        check(stuck.stdout and stuck.stdout.read(1) and os.listdir(work), "it has begun")
        node.check_refuses("in use")
        stuck.kill()
    wait_until(lambda: not os.listdir(work), WAIT_SECONDS, "the temporary files are gone")
    check_eq(node.start().call("DBSIZE"), 1, "keys of the old node")


@long(
    "src/program/rescue/",
    "src/node/",
    "src/shard/",
    "src/replication/consensus/",
    "tests/released/",
)
def test_directories_of_released_builds() -> None:
    for level, name in [(levels()[0], "one"), *itertools.product(levels(), ["three"])]:
        node = Rescue(*sorted(unpack(level, name).iterdir())).restore("--lock-delay", 0)
        with node.client() as client:
            check_rows(read_rows(client), wanted_rows(level, name), f"level {level}, {name}")
        for state in wanted_states(level, name):
            with node.client() as client:
                check_scripts(client, state)
                check_users(client, state)
            if "tree" in state:
                check_tree(node, state["tree"], is_restored=True)
        node.kill()


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_each_crash_in_a_large_transaction() -> None:
    node = Members(1, 2, SMALL).start().nodes[0]
    copy = copy_of(node)
    before = node.call("DBSIZE")
    with node.client(WAIT_SECONDS) as client:
        script = "for i = 1, ARGV[1] do redis.call('SET', i, '') end return redis.call('DBSIZE')"
        done(client, "EVAL", script, 0, LARGE_KEYS)
        done(client, "KEYS", "wait for the last piece")
    node.kill()
    seen = {
        (rescue.number(r"(\d+) open"), rescue.key_count() - before)
        for rescue in map(Rescue, each_crash(copy, node))
    }
    check_eq(seen | {(0, LARGE_KEYS)}, {*itertools.product((0, 1), (0, LARGE_KEYS))}, "open, keys")


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_each_crash_in_a_split() -> None:
    cluster = Members(3, None, SMALL).start()
    node = cluster.leader()
    dataset = Dataset(node, 40, 10)
    wait_logged(node, dataset.keys[-1])
    unsplit, copy = copy_of(node), copy_of(node)
    keys = node.call("DBSIZE")
    node.verb("split")
    later = Dataset(node, 40, 10, "later")
    wait_until(lambda: kinds_in_log(node.data)[INSTALL] > 0, WAIT_SECONDS, "the child is born")
    cluster.kill_all()
    said = ""
    for crash in each_crash(copy, node):
        if kinds_in_log(str(crash))[INSTALL] > 0:
            break  # From here on, the log needs a later store.
        for with_map in (unsplit, node.data):
            shutil.copy(Path(with_map, "node"), crash)
            rescue = Rescue(crash)
            check(rescue.key_count() >= keys and "no copy" not in rescue.said, rescue.said)
            said += rescue.said
    check_says(said, "Slots 0-16383 (group 1)", "Slots 0-8191 (group 1)")
    restored = Rescue(unsplit, *(other.data for other in cluster.nodes), unsplit).restore()
    dataset.verify(restored)
    later.verify(restored)


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_survivors_of_six_nodes() -> None:
    cluster = Cluster(6, 6, SMALL).start()
    cluster.wait_planned()
    first = cluster.nodes[0]
    rows = {row["group"]: row for row in cluster.rows(first, "GROUPS")[1:]}
    old = Path(temp_dir(), "old")
    output_of([BINARY, "backup", str(old), "--connect", f"127.0.0.1:{first.port}"], 0)
    # Node a has group g and not h, and node b has h and not g.
    g, h, a, b = next(
        (g, h, cluster.nodes[a - 1], cluster.nodes[b - 1])
        for g, h in itertools.permutations(rows, 2)
        for a in set(rows[g]["voting"]) - set(rows[h]["voting"])
        for b in set(rows[h]["voting"]) - set(rows[g]["voting"])
    )
    pair = keys_of_all_groups(6, "pair")
    copy = copy_of(a)
    with first.client(WAIT_SECONDS) as client:
        done(client, "MSET", pair[g], 1, pair[h], 1)
        wait_until(lambda: not client.call("DOUGONG", "TRANSACTIONS"), WAIT_SECONDS, "it ends")
        # This transaction makes the groups forget the first.
        done(client, "MSET", *(w for key in cluster.keys.values() for w in (key, "the new value")))
        for group in rows:
            done(client, "SET", cluster.keys[group], f"the end of group {group}")
    for node, group in [(a, g), (b, h)]:
        wait_logged(node, f"the end of group {group}")
    cluster.kill_all()

    def values(node: Member) -> list[bool]:
        got = node.call("MGET", *(cluster.keys[group] for group in rows))
        check(None not in got, f"a key is missing: {got}")
        return [value.startswith(b"the end") for value in got]

    most = Rescue(*(node.data for node in cluster.nodes[1:]))
    check("may be missing" not in most.said and all(values(most.restore())), most.said)
    alone = Rescue(a.data)
    check_says(alone.said, "have no copy here", "an older backup")
    are_new = values(alone.restore(old))
    check(are_new[g - 1] and not are_new[h - 1], f"new values: {are_new}")

    rescues = [Rescue(crash, b.data) for crash in each_crash(copy, a)]
    torn = f'part in group {g} is missing.\nIts other parts wrote:\n  "{pair[h]}" in database 0\n'
    check_says(rescues[0].said, torn)
    prepared = next(rescue for rescue in rescues if torn not in rescue.said)
    check("taken as committed" not in prepared.said, prepared.said)
    check_eq(prepared.restore(old).call("MGET", pair[g], pair[h]), [b"1", b"1"], "both halves")


@long("src/program/rescue/", "src/node/", "src/shard/", "src/replication/consensus/")
def test_half_a_snapshot_is_ignored() -> None:
    cluster = Members(3, 1, [*SMALL, "--log-size", "2mb", "--snapshot-rate", "100kb"]).start()
    late = cluster.nodes[2]
    cluster.nodes[1].stop()
    Dataset(late, 10, 10)
    keys = late.call("DBSIZE")
    cluster.nodes[1].start()
    cluster.wait_healthy()
    late.stop()
    with cluster.nodes[0].client(WAIT_SECONDS) as client:
        for key in range(300):
            done(client, "SET", key, os.urandom(60_000))
    for node in cluster.nodes[:2]:
        node.stop()
        node.start()
    late.start()
    wait_until(lambda: info(late)["snapshots_taking"] > 0, WAIT_SECONDS, "a snapshot comes")
    time.sleep(1)  # The whole of it takes three minutes.
    late.stop()
    check_eq(Rescue(late.data).key_count(), keys, "keys")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
