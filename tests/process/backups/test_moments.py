#!/usr/bin/env python3
"""A moment of the deltas is checked, exported, and restored beside other backups."""

import os
import random
import re
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from backups.test_backup import write_all_types
from backups.test_deltas import Follower, write
from backups.test_failing_files import dump_of, offline
from backups.test_replay import AT_ONCE, Source, moment_of, new_node
from lib import BINARY, check, check_eq, long, run, seed, temp_dir, wait_until
from members import VERB_SECONDS, Members, check_says

WATCHDOG_SECONDS = 600
SOURCES = "src/program/backup/", "src/program/verbs/"
ORDERS = [f"order:{number}" for number in range(200)]


def test_what_a_restore_would_lack_fails_each_check() -> None:
    source, early = Source(Members(1, 2)), Path(temp_dir(), "early")
    folder = source.folder
    with source.followed(), source.node.client() as client:
        write_all_types(client, "old")
        source.node.verb("backup", early)
        good = source.cut()
        source.do("FLUSHALL")
        source.cut()
    check(dump_of(folder, "--until", good) == dump_of(good) == dump_of(early), "the dumps differ")
    first, second, *_, last = source.files()

    def check_all(status: int, text: str = "") -> None:
        for words in [folder], source.files(), [last]:
            check_says(offline("backup", "--verify", *words, status=status), text)
        check_says(offline("restore", folder, "--list", status=status), text)
        check_says(offline("export", folder, "/dev/null", status=status), text)

    check_all(0)
    check_says(
        source.node.verb("restore", early, folder, "--fill-slots", "0-9", status=1), "do not show"
    )
    never = "--follow", folder, "--keep-free", "1000000gb"
    check_says(source.node.verb("backup", *never, status=1), "never have room")
    for file in first, second:
        whole = file.read_bytes()
        file.unlink()
        check_all(1, "is missing")
        file.write_bytes(whole[:-1])
        check_all(1, "cut off")
        file.write_bytes(whole)
    last.unlink()
    for until in last.name, moment_of(last):
        for more in [], ["--list"]:
            said = source.node.verb("restore", folder, "--until", until, *more, status=1)
            check_says(said, "missing")
    check_says(offline("restore", folder, "--list", "--until", "2999-01-01T00:00Z"), "earlier than")
    check_says(offline("backup", "--verify", temp_dir(), status=1), "no full backup")
    for slots in "", "1-", "2-1", "0-16384", "1,,2", "1 2":
        offline("restore", early, folder, "--fill-slots", slots, status=2)


def test_a_follower_replaces_a_removed_chain_also_when_it_stops() -> None:
    source = Source(Members(1, 2))
    source.do("SET order paid")
    with Follower(source.node) as follower:
        follower.files("full")[0].unlink()
        wait_until(lambda: follower.files("full"), VERB_SECONDS, "another full backup")
        # The tool now pauses its looks, so only the stop can notice this.
        follower.files("full")[0].unlink()
        follower.process.terminate()
        check_eq(follower.process.wait(VERB_SECONDS), 0, "the exit status")
    check(b"paid" in dump_of(follower.folder), "the order is lost")
    other, file = new_node(), Path(temp_dir(), "other")
    other.verb("backup", file)
    check_says(other.verb("restore", file, follower.folder, status=1), "they have all its data")


def test_a_follower_replaces_a_damaged_chain_also_when_it_stops() -> None:
    source = Source(Members(1, 1))
    source.do("SET order paid")
    with Follower(source.node) as follower:
        follower.files("full")[0].write_bytes(b"")
        wait_until(lambda: follower.files("full")[1:], VERB_SECONDS, "another full backup")
        # The tool now pauses its checks, so only the stop can notice this.
        follower.files("full")[1].write_bytes(b"")
        follower.process.terminate()
        check_eq(follower.process.wait(VERB_SECONDS), 0, "the exit status")
    check(b"paid" in dump_of(follower.folder), "the order is lost")


@long(*SOURCES)
def test_many_large_deltas_add_up_in_little_memory() -> None:
    source, dice = Source(Members(1, 4)), random.Random(seed())
    with source.followed("--every", "30ms"):
        for number in range(70):
            # A delta of this size is not merged, so that one stack cannot hold all.
            source.node.call("SET", f"large{number % 3}", bytes([number]) * (9 << 20))
            for _ in range(2):
                write(source.node, dice, 40)
                source.cut()
    with source.followed("--full-every", "10ms"):
        source.cut()
    *others, full = sorted(source.folder.glob("*.full"))[1:]
    wanted, delta = dump_of(full), full.with_suffix(".delta")
    for file in *others, full:
        file.unlink()
    check(dump_of(delta) == wanted, "the moment differs from its full backup")
    del wanted
    tool = subprocess.Popen([BINARY, "export", delta, "/dev/null"], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(tool.pid, 0)
    check(status == 0 and usage.ru_maxrss < 300 << 10, f"it has taken {usage.ru_maxrss} KiB")


@long(*SOURCES)
def test_deltas_fill_a_lost_group_before_and_after_a_recovery() -> None:
    source, files = Source(Members(6, 8, ["--request-timeout", "2000"])), Path(temp_dir())
    cluster, key = source.cluster, ["--key-file", files / "key"]
    (files / "key").write_text("correct horse battery staple\n")
    cluster.wait_planned()
    rows = source.node.table("GROUPS")
    lost = next(
        row["replicas"] for row in rows[1:] if set(rows[0]["voting"]) - set(row["replicas"])
    )
    source.node = node = next(node for node in cluster.nodes if node.number not in lost)
    wanted: list[bytes | None] = [b"paid"] * len(ORDERS)

    def check_restores(*words: object) -> None:
        target = new_node()
        target.verb("restore", *words, *key)
        check_eq(target.call("MGET", *ORDERS), wanted, "the orders")
        wait_until(
            lambda: b"delta_interval_ms:200" in target.call("INFO"), VERB_SECONDS, "the interval"
        )
        target.kill()

    with source.followed(*key):
        source.do(*[f"SET {order} paid" for order in ORDERS])
        last = source.cut()
    warning = f"the last moment before that is {moment_of(source.files()[-1])}"
    for number in lost:
        cluster.nodes[number - 1].kill()
    node.verb("backup", files / "rest", "--partial", *key)
    check_restores(files / "rest", source.folder)
    check_restores(files / "rest", last)

    said = node.verb("recover", *lost, "--accept-loss", *AT_ONCE)
    check_says(said, "deltas", "standby")
    advice = re.findall(r"DIR (--until .*) --connect", said)[0].split()
    again, gone, *_ = (i for i, got in enumerate(node.call("MGET", *ORDERS)) if got is None)
    with source.followed(*key):
        source.cut()
        source.do(f"SET {ORDERS[again]} again", f"SET {ORDERS[gone]} void", f"DEL {ORDERS[gone]}")
        source.cut()
    check_says(node.verb("restore", files / "rest", source.folder, *key, status=1), "--until")
    check_restores(files / "rest", source.folder, *advice[:2])
    wanted[again], wanted[gone] = b"again", None
    node.verb("backup", files / "now", *key)
    with source.followed(*key):
        source.do(f"DEL {ORDERS[again]}")
        source.cut()
    said = node.verb("restore", files / "now", source.folder, *key, *advice[2:], status=1)
    check_says(said, "both from after")
    check_restores(files / "now", source.folder, *advice)
    check_says(offline("restore", source.folder, "--list"), "only their names", last.name)
    check_says(new_node().verb("restore", source.folder, *key), warning)
    check_says(offline("restore", source.folder, "--list", *key), warning)
    check_says(offline("export", source.folder, "/dev/null", *key), warning)
    check(warning not in offline("export", last, "/dev/null", *key), "an earlier moment is blamed")
    last.write_bytes(last.read_bytes()[:-1])
    check_says(offline("restore", source.folder, "--list", status=1), "cut off")


run([test for name, test in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS)
