#!/usr/bin/env python3
"""Clients free disks that are full: deletions go through where other writes get MISCONF, and bring
them back."""

import os
import shutil
import time
from pathlib import Path

import helpers  # noqa: F401
from lib import Server, check, check_eq, long, run, temp_dir, wait_until
from load import value_of
from members import Members
from small_disk import MIB, RESUME_SECONDS, Disk, answers, ask, takes_writes

DISK_MIB = 260
HALF_RESERVE_MIB = 32
LARGE_BYTES = 100000
FULL_SECONDS = 5
WATCHDOG_SECONDS = 240


def fill_with_keys(node, full_seconds=0.0, least=0):
    """Until nothing goes in for so long; how many keys there are, k:0 and so on. With fewer than
    `least`, a refusal means that space is still being reclaimed."""
    count = 0
    acked_at = time.monotonic()
    with node.client() as client:
        reply = "OK"
        while reply == "OK" or count < least or time.monotonic() - acked_at < full_seconds:
            check(time.monotonic() - acked_at < RESUME_SECONDS, f"only {count} of {least} keys fit")
            reply = client.call("SET", f"k:{count}", value_of(f"k:{count}", LARGE_BYTES))
            if reply == "OK":
                count += 1
                acked_at = time.monotonic()
            else:
                check(str(reply).startswith("MISCONF"), f"SET: {reply!r}")
                time.sleep(0.05)
    return count


def check_deletions(node):
    """On a full disk: what deletes goes through, alone, in a pipeline and in a transaction."""
    with node.client() as client:
        check_eq(client.call("DEL", "k:0", "k:1", "k:2", "k:3"), 4, "DEL over several groups")
        check_eq(client.call("UNLINK", "k:4"), 1, "UNLINK")
        check_eq(client.call("GETDEL", "k:5"), value_of("k:5", LARGE_BYTES), "GETDEL")
        check_eq(client.call("EXPIRE", "k:6", "-1"), 1, "EXPIRE in the past")
        words = [("SET", "k:7", "x"), ("DEL", "k:7"), ("GET", "k:7")]
        replies, was_full = ask(client, words)
        is_refused = str(replies[0]).startswith("MISCONF")
        check(is_refused or not was_full, f"SET in a pipeline: {replies[0]!r}")
        check_eq(replies[1:], [1, None], "DEL behind a SET in a pipeline")
        words = [("MULTI",), ("DEL", "k:8"), ("EXISTS", "k:9"), ("UNLINK", "k:10"), ("EXEC",)]
        check_eq(client.pipeline(words)[-1], [1, 1, 1], "EXEC of deletions")
        words = [("MULTI",), ("DEL", "k:9"), ("SET", "k:11", "x"), ("EXEC",), ("GET", "k:9")]
        (*_, reply, value), was_full = ask(client, words)
        is_refused = str(reply).startswith("MISCONF")
        check(is_refused or not was_full, f"EXEC with a SET: {reply!r}")
        left = value_of("k:9", LARGE_BYTES) if is_refused else None
        check_eq(value, left, "what a refused EXEC did not delete")


def test_clients_free_a_full_disk():
    """By deletions alone, or by a flush: writes come back, again and again."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        count = fill_with_keys(node, FULL_SECONDS)
        check_deletions(node)
        with node.client() as client:
            check_eq(
                client.pipeline([("DEL", f"k:{i}") for i in range(11, count, 2)]).count(1),
                len(range(11, count, 2)),
                "DEL of every second key",
            )
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume after deletions")
        more = fill_with_keys(node)
        print(f"    {count} keys, {more} when half of them were deleted")
        with node.client() as client:
            check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL on a full disk")
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume after a flush")
        # Writes resume before all space is back, so the first refusal says nothing about how much is.
        again = fill_with_keys(node, least=count // 2 + 1)
        print(f"    {again} keys after a flush")
        node.kill()
        node.start()
        with node.client() as client:
            check_eq(
                client.call("DBSIZE"), again + 1, "keys after kill -9"
            )  # and that of refused()
        check_eq(node.stop(), 0, "exit status")


def fill_and_flush(node, words):
    fill_with_keys(node, FULL_SECONDS)
    with node.client() as client:
        check_eq(client.pipeline([("FLUSHALL",), words]), ["OK", "OK"], "FLUSHALL on a full disk")


@long("src/storage/log/", "src/storage/store/", "src/shard/writes/space")
def test_nobody_forgets_what_was_deleted():
    """Neither who begins the statistics anew nor who starts the node has anything left to delete:
    writes come back all the same."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        fill_and_flush(node, ("CONFIG", "RESETSTAT"))
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume after RESETSTAT")
        fill_and_flush(node, ("FLUSHALL",))
        check_eq(node.stop(), 0, "exit status")
        disk.fill()
        disk.give_back(HALF_RESERVE_MIB)
        node.start()
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume after a restart")
        check_eq(node.stop(), 0, "exit status")


def test_deletions_free_space_after_the_reserve_was_taken():
    """Another program fills the disk amid writes, and then takes what the node gives up."""
    for deletes_each in (False, True):
        with Disk(DISK_MIB + 100) as disk:  # Log and compactions must fit beside the keys.
            node = Server(data=disk.data).start()
            last = Path(disk.data, "reserve.last")
            keys = [f"k:{i}" for i in range(900)]
            with node.client() as client:
                for key in keys:
                    reply = client.call("SET", key, value_of(key, LARGE_BYTES))
                    check_eq(reply, "OK", "SET")
                wait_until(
                    lambda: last.exists() and last.stat().st_size == HALF_RESERVE_MIB * MIB // 2,
                    RESUME_SECONDS,
                    "the last reserve",
                )
                for _ in range(20):
                    disk.fill()
                    time.sleep(0.2)
                check(last.exists() and not takes_writes(node), "the disk is spent")
                check_eq(client.call("GET", "k:1"), value_of("k:1", LARGE_BYTES), "GET")
                for words in [("DEL", key) for key in keys] if deletes_each else [("FLUSHALL",)]:
                    wait_until(
                        lambda w=words: client.call(*w) in (1, "OK"), RESUME_SECONDS, words[0]
                    )
            wait_until(lambda: disk.free_bytes() > 50 * MIB, RESUME_SECONDS, "the space is back")
            node.kill()
            node.start()
            with node.client() as client:
                check_eq(client.call("DBSIZE"), 0, "keys after kill -9")
            node.kill()


def test_reads_go_on_after_a_restart_on_spent_disks():
    cluster = Members(3).start()
    check_eq(cluster.nodes[0].call("SET", "order", "paid"), "OK", "SET")
    cluster.kill_all()
    for node in cluster.nodes:
        node.options += ["--disk-reserve", str(8 * shutil.disk_usage(node.data).free)]
        node.spawn()
    for node in cluster.nodes:
        wait_until(lambda n=node: answers(n), RESUME_SECONDS, "a start")
        wait_until(lambda n=node: n.call("GET", "order") == b"paid", RESUME_SECONDS, "a read")
    check(not takes_writes(cluster.nodes[0]), "a write is taken")


def test_a_node_starts_and_frees_space_without_a_free_byte():
    """The other program has taken all that the running node has given up."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        with node.client() as client:
            for i in range(100):
                check_eq(client.call("SET", f"k:{i}", value_of(f"k:{i}", LARGE_BYTES)), "OK", "SET")
        wait_until(Path(disk.data, "reserve.start").exists, RESUME_SECONDS, "the space for a start")
        check_eq(node.stop(), 0, "exit status")
        for name in ("reserve", "reserve.last"):
            Path(disk.data, name).unlink(missing_ok=True)
        disk.fill()
        node.start()
        with node.client() as client:
            check_eq(client.call("GET", "k:1"), value_of("k:1", LARGE_BYTES), "GET")
            check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
        wait_until(lambda: disk.free_bytes() > 5 * MIB, RESUME_SECONDS, "the space is back")
        node.kill()


def test_reads_go_on_if_the_replayed_rows_do_not_fit():
    """An earlier copy of the store stands for one whose flushes have all failed."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        wait_until(Path(disk.data, "reserve.start").exists, RESUME_SECONDS, "the space for a start")
        check_eq(node.stop(), 0, "exit status")
        store = Path(disk.data, "store")
        earlier = shutil.copytree(store, Path(temp_dir(), "store"))
        # These are too few for a sync, which would free the log. With the small cache of the
        # replay they could outrun the write-backs, and a node that is behind syncs too.
        values = {f"k:{i}": os.urandom(LARGE_BYTES) for i in range(100)}
        with node.start().client() as client:
            for key, value in values.items():
                check_eq(client.call("SET", key, value), "OK", "SET")
        node.kill()
        shutil.rmtree(store)
        shutil.copytree(earlier, store)
        for name in ("reserve", "reserve.last"):
            Path(disk.data, name).unlink(missing_ok=True)
        disk.fill()
        node.node_options = ["--cache-memory", "8mb"]  # The values now fill several memtables.
        node.start()
        with node.client() as client:
            check(client.call("MGET", *values) == list(values.values()), "the values")
        disk.empty()
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume")
        check_eq(node.stop(), 0, "exit status")
        with node.start().client() as client:
            check(client.call("MGET", *values) == list(values.values()), "the values, later")
        check_eq(node.stop(), 0, "exit status")


@long("src/node/node_start.c")
def test_a_replay_that_fits_neither_disk_nor_memory_says_so():
    """A node with much memory has flushed nothing, and returns with little."""
    with Disk(4000) as disk:
        options = ["--disk-reserve", "256mb", "--memory-limit"]
        node = Server(data=disk.data, node_options=[*options, "4gb"]).start()
        values = {}
        with node.client() as client:
            for _ in range(115):
                values = {f"k:{i}": os.urandom(20000) for i in range(100)}
                client.pipeline([("SET", key, value) for key, value in values.items()])
        node.kill()
        # Another program has taken all that a start could free.
        for path in [*Path(disk.data).glob("reserve*"), *Path(disk.data).glob("log/*.new")]:
            path.unlink()
        disk.grow(4000 - disk.free_bytes() // MIB + 2)
        node = Server(data=disk.data, node_options=[*options, "256mb"])
        for _ in range(2):
            node.spawn()
            wait_until(lambda: answers(node) or not node.is_running(), RESUME_SECONDS, "a start")
            if node.is_running():  # On a busy machine, a sync may have shortened the replay.
                peak = node.memory_bytes("VmHWM") // MIB
                check(peak < 256, f"it has started with {peak} MiB")
                node.kill()
                break
            check_eq(node.process.returncode, 1, "exit status")
            check("does not fit into memory" in node.said().splitlines()[-1], node.said())
        disk.grow(4000)
        with node.start().client() as client:
            check(all(client.call("GET", key) == values[key] for key in values), "the values")
        check_eq(node.stop(), 0, "exit status")


def test_a_node_starts_whose_last_compaction_took_all_space():
    """A compaction that dies with its node leaves tables that the store does not name."""
    with Disk(DISK_MIB) as disk:
        node = Server(data=disk.data).start()
        values = {f"k:{i}": value_of(f"k:{i}", LARGE_BYTES) for i in range(100)}
        with node.client() as client:
            for key, value in values.items():
                check_eq(client.call("SET", key, value), "OK", "SET")
        check_eq(node.stop(), 0, "exit status")
        for reserve in Path(disk.data).glob("reserve*"):
            reserve.unlink()
        tables = set(Path(disk.data).glob("store/*.sst"))
        check(tables, "the store has no tables")
        disk.fill()
        node.spawn()
        check_eq(node.wait(), 1, "exit status while another's file takes all space")
        check_eq(set(Path(disk.data).glob("store/*.sst")), tables, "tables after that")
        Path(disk.filler).rename(Path(disk.data, "store/999999.sst"))
        node.start()
        wait_until(lambda: takes_writes(node), RESUME_SECONDS, "writes resume")
        with node.client() as client:
            check_eq(client.call("MGET", *values), list(values.values()), "the values")
        check_eq(node.stop(), 0, "exit status")


if __name__ == "__main__":
    run(
        [
            test_clients_free_a_full_disk,
            test_nobody_forgets_what_was_deleted,
            test_deletions_free_space_after_the_reserve_was_taken,
            test_reads_go_on_after_a_restart_on_spent_disks,
            test_a_node_starts_and_frees_space_without_a_free_byte,
            test_reads_go_on_if_the_replayed_rows_do_not_fit,
            test_a_replay_that_fits_neither_disk_nor_memory_says_so,
            test_a_node_starts_whose_last_compaction_took_all_space,
        ],
        WATCHDOG_SECONDS,
    )
