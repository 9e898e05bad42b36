#!/usr/bin/env python3
"""`dougong backup --partial` saves the groups that still have a majority (BACKUP-12)."""

import itertools
import re
import signal
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from lib import BINARY, check, check_eq, long, run, temp_dir
from members import VERB_SECONDS, Member, Members, check_says

WATCHDOG_SECONDS = 300
GROUPS = 8
GROUP_SLOTS = 16384 // GROUPS


def offline(*words: object) -> str:
    argv = [BINARY, *map(str, words)]
    return subprocess.check_output(argv, text=True, timeout=VERB_SECONDS)


def choose_victims(cluster: Members, loses_metadata: bool) -> tuple[list[Member], list[int]]:
    """Returns nodes whose loss leaves some groups of data, and the groups that it does not."""
    voters = [set(row["voting"]) for row in cluster.rows(cluster.nodes[0], "GROUPS")]
    for nodes in itertools.combinations(cluster.nodes, 3 if loses_metadata else 2):
        numbers = {node.number for node in nodes}
        lost = [group for group, own in enumerate(voters) if 2 * len(own & numbers) >= len(own)]
        if (0 in lost) == loses_metadata and 0 < len(set(lost) - {0}) < GROUPS:
            return list(nodes), lost
    raise AssertionError(f"no such nodes among {voters}")


def missing_slots(text: str) -> set[int]:
    ranges = re.findall(r"missing +slots (\d+)-(\d+)", text)
    return {slot for first, last in ranges for slot in range(int(first), int(last) + 1)}


def back_up_without(loses_metadata: bool) -> None:
    folder = Path(temp_dir())
    whole, partial = folder / "whole.dgb", folder / "partial.dgb"
    cluster = Members(6, GROUPS, ["--request-timeout", "2000"]).start()
    cluster.wait_planned()
    check_says(cluster.nodes[0].verb("backup", whole, "--partial"), "full backup")
    for groups in "", "x", "1,,2", "1025", "1,2,3,4,5,6,7,8":
        with cluster.nodes[0].client() as client:
            check_says(client.call("DOUGONG", "PARTIALCUT", 1, groups), "ERR the lost groups")
    victims, lost = choose_victims(cluster, loses_metadata)
    node = next(node for node in cluster.nodes if node not in victims)
    kept = [key for group, key in cluster.keys.items() if group not in lost]
    for key in cluster.keys.values():
        check_eq(node.call("SET", key, "new"), "OK", "SET")

    # The lost group gets its PREPARE and never answers, so nobody can know the outcome.
    for victim in victims:
        victim.process.send_signal(signal.SIGSTOP)
    with node.client() as client:
        reply = client.call("MSET", kept[0], "open", cluster.keys[lost[-1]], "open")
    for victim in victims:
        victim.kill()
    check_says(reply, "UNKNOWNRESULT")

    if loses_metadata:  # A whole backup first waits for the groups, so only the long test tries.
        check_says(node.verb("backup", partial, status=1), ",".join(map(str, lost)), "--partial")
    check_says(node.verb("backup", whole, "--partial", status=1), "exists")
    noted = Path(node.output).read_text().count("backup_done")
    for text in node.verb("backup", partial, "--partial"), offline("backup", "--verify", partial):
        check_says(text, " partial", "in doubt", f'db0 "{kept[0]}"')
        slots = {slot for slot in range(16384) if slot // GROUP_SLOTS + 1 in lost}
        check(missing_slots(text) == slots, f"the slots of {lost}: {text}")
        check_eq("missing  users" in text, loses_metadata, "whether the users are missing")
    check_eq(Path(node.output).read_text().count("backup_done"), noted, "noted successes")
    check_says(node.verb("backup", folder / "next", "--since", partial, status=1), "is a partial")
    check_says(offline("export", partial, folder / "dump.rdb"), "a partial backup", "in doubt: 1")
    cluster.kill_all()

    for words, other in ([partial, "--accept-loss"], None), ([partial, whole], b"ready"):
        target = Members(1).start().nodes[0]
        target.call("FLUSHALL")
        check_says(target.verb("restore", partial, status=1), "no file has the slots")
        check_says(target.verb("restore", *words), "a partial backup")
        for key in cluster.keys.values():
            check_eq(target.call("GET", key), b"new" if key in kept else other, key)


def test_groups_of_data_are_lost() -> None:
    back_up_without(loses_metadata=False)


@long("src/program/backup/", "src/gateway/backups/")
def test_the_metadata_is_lost_too() -> None:
    back_up_without(loses_metadata=True)


run([test_groups_of_data_are_lost, test_the_metadata_is_lost_too], WATCHDOG_SECONDS)
