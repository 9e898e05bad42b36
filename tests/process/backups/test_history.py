#!/usr/bin/env python3
"""The settings of the history, and its way through splits, moves, restarts and upgrades."""

import os
from typing import Any

import helpers  # noqa: F401
from cluster import as_dict
from lib import check, check_eq, long, run, wait_until
from members import Member, Members, check_says
from released import VERSION_0_2, binary_of
from small_disk import MIB, Disk

WATCHDOG_SECONDS = 600
SECONDS = 60
NAMES = ("history-time", "history-size", "history-value-bytes")


def settings(node: Member) -> str:
    found = as_dict(node.call("CONFIG", "GET", "history-*"))
    return " ".join(found[name].decode() for name in NAMES)


def configure(node: Member, *words: object) -> None:
    check_eq(node.call("CONFIG", "SET", *words), "OK", f"CONFIG SET {words}")


def history_bytes(node: Member) -> int:
    return int(node.call("INFO", "persistence").split(b"history_bytes:")[1].split()[0])


def write(node: Member, name: str, count: int) -> list[bytes]:
    keys = [f"{name}:{i:0200}".encode() for i in range(count)]
    with node.client(SECONDS) as client:
        check_eq(set(client.pipeline([("SET", key, "v") for key in keys])), {"OK"}, "the replies")
    return keys


def check_changes(node: Member, position: bytes, keys: list[bytes]) -> None:
    found: list[bytes] = []

    def has_all() -> bool:
        nonlocal position
        reply: Any = node.call("CHANGES.READ", position, "COUNT", 1000)
        check(isinstance(reply, list), f"CHANGES.READ: {reply}")
        position = reply[0]
        found.extend(change[2] for change in reply[2] if len(change[2]) > 200)
        return len(found) >= len(keys)

    wait_until(has_all, SECONDS, "all changes")
    check_eq(sorted(found), sorted(keys), "the changed keys")


def restart(node: Member, *options: str) -> None:
    check_eq(node.stop(), 0, "the exit status")
    node.options = list(options)
    node.start()


def test_settings_have_limits_and_follow_edited_options() -> None:
    node = Members(1).start().nodes[0]
    check_eq(settings(node), "0 1073741824 0", "the defaults")
    wrong = {
        "history-time": ("2592000001ms", "-1", "", "1h\0", "9" * 99),
        "history-size": ("1023", "0"),
        "history-value-bytes": ("16385",),
    }
    for name, values in wrong.items():
        for value in values:
            check_says(node.call("CONFIG", "SET", name, value), "ERR CONFIG SET failed", name)
    configure(node, "history-time", "30d", "history-size", "1kb", "history-value-bytes", "16kb")
    check_eq(settings(node), "2592000 1024 16384", "the settings")
    write(node, "k", 100)
    check_eq(history_bytes(node), 1024, "the size")
    restart(node, "--history-time", "500ms")
    wait_until(lambda: settings(node) == "500ms 1024 16384", SECONDS, "the option")
    wait_until(lambda: history_bytes(node) == 0, SECONDS, "a trim")


def test_a_busy_group_takes_the_room_of_older_changes() -> None:
    options = "--history-time 1h --history-size 1mb".split()
    nodes = Members(3, 16, options).start().nodes
    wait_until(lambda: isinstance(nodes[0].call("CHANGES.POSITION"), bytes), SECONDS, "a history")
    for tag in "{first}", "{second}":
        write(nodes[0], "spread", 6000)
        position = nodes[1].call("CHANGES.POSITION")
        keys = write(nodes[0], tag, 3000)
        wait_until(lambda: max(map(history_bytes, nodes)) <= MIB, SECONDS, "the limit holds")
        check_changes(nodes[2], position, keys)


def test_a_position_is_gone_until_the_rights_are_back() -> None:
    node = Members(1, 1).start().nodes[0]
    configure(node, "history-time", "1h")
    position = node.call("CHANGES.POSITION")
    keys = write(node, "order", 3)
    node.call("ACL", "SETUSER", "default", "resetkeys")
    check_says(node.call("CHANGES.READ", position), "GONE")
    node.call("ACL", "SETUSER", "default", "allkeys")
    check_changes(node, position, keys)


def test_the_history_moves_with_its_groups() -> None:
    cluster = Members(3, more=("--log-size", "2mb")).start()
    first, second, third = cluster.nodes
    configure(first, "history-time", "1h")
    position = first.call("CHANGES.POSITION")
    keys = write(first, "before", 500)
    first.verb("split")
    keys += write(first, "after", 500)
    for key in keys[:12]:  # These push the earlier entries out of the log.
        check_eq(first.call("SET", key, bytes(MIB // 2)), "OK", "a large value")
        keys.append(key)
    fourth = cluster.join()
    cluster.remove(third)
    cluster.wait_voters([first, second, fourth])
    check(b"snapshots_taken:0" not in fourth.call("INFO"), "it has got snapshots")
    fourth.kill()
    fourth.start()
    cluster.wait_healthy()
    wait_until(lambda: history_bytes(fourth) == history_bytes(first), SECONDS, "equal sizes")
    check_changes(fourth, position, keys)


@long("src/gateway/settings/stored.c", "src/model/evict/settings.c")
def test_an_option_waits_for_the_last_upgrade() -> None:
    cluster = Members(3, 16)
    first, newest = cluster.nodes[0], cluster.nodes[0].binary
    for node in cluster.nodes:
        node.binary = binary_of(VERSION_0_2)
    cluster.start()
    for number in (1, 2, 3):
        cluster.nodes[number - 1].binary = newest
        options = ("--history-time", "1h", "--maxmemory", "1gb") if number == 1 else ()
        restart(cluster.nodes[number - 1], *options)
        cluster.wait_ready()
        if number == 1:
            check_says(first.call("CONFIG", "SET", "history-time", 5), "needs level 24")
            configure(first, "history-time", 0)
            check_eq(settings(first), "0 1073741824 0", "the settings beside older builds")
    cluster.wait_all(lambda node: settings(node) == "3600 1073741824 0", "the option", SECONDS)
    configure(first, "history-size", "2gb")
    position = first.call("CHANGES.POSITION")
    restart(first, *first.options)
    check_changes(first, position, write(first, "k", 100))


@long("src/shard/history/", "src/node/node_eviction.c")
def test_a_filling_disk_trims_the_history() -> None:
    with Disk(384) as disk:
        node = Members(1, 4, ("--log-size", "16mb")).nodes[0]
        node.data = disk.data
        node.start()
        configure(node, "history-time", "1h", "history-value-bytes", "16kb")
        with node.client(SECONDS) as client:

            def write_a_mib() -> bool:
                commands = [("SET", i, os.urandom(MIB // 64)) for i in range(64)]
                return set(client.pipeline(commands)) == {"OK"}

            for _ in range(600):
                wait_until(write_a_mib, SECONDS, "space")
        node.wait_said("trimming the history for a short disk")
        node.kill()


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
