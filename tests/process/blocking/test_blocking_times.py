#!/usr/bin/env python3
"""A time that holds clients up for hours needs a unit, is shown, and can be lifted."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
from lib import BINARY, check, check_eq, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, VERB_SECONDS, Member, Members, check_says
from released_state import done

WATCHDOG_SECONDS = 200
HOUR_MS = 3_600_000


def severity(node: Member, finding: str) -> str:
    words = node.verb_words("doctor", "--json")
    said = subprocess.run(words, capture_output=True, timeout=VERB_SECONDS).stdout
    return "".join(f["severity"] for f in json.loads(said)["findings"] if f["id"] == finding)


def test_hours_need_a_unit() -> None:
    server = f"server --check --data {temp_dir()}"
    for line in (
        "restore none --connect 127.0.0.1:0 --lock-delay 30000",
        "lock job --connect 127.0.0.1:0 --ttl 3601 -- true",
        f"{server} --busy-reply-threshold 3600001",
        f"{server} --zookeeper-min-session-timeout 4000000",
        f"{server} --zookeeper-max-session-timeout 4000000",
    ):
        ended = subprocess.run([BINARY, *line.split()], capture_output=True, timeout=VERB_SECONDS)
        check_eq(ended.returncode, 2, line)
        check_says(ended.stderr, "without a unit")
    for time in "3600000", "2h", "7200000 ms":
        words = [BINARY, *f"{server} --busy-reply-threshold {time}".split()]
        subprocess.run(words, capture_output=True, timeout=VERB_SECONDS, check=True)


def test_a_lock_delay_is_shown_shortened_and_lifted() -> None:
    cluster, file = Members(1, 4).start(), Path(temp_dir(), "backup")
    node = cluster.nodes[0]
    done(node, "FLUSHALL")
    node.verb("backup", file)
    check_says(node.verb("restore", "--lock-delay", 0, status=1), "no restore")
    node.verb("restore", file, "--lock-delay", "8h")
    check(node.status()["lock_delay_ms"] > 7 * HOUR_MS, "the status has the delay")
    check_eq(severity(node, "lock-delay"), "broken", "the doctor")
    check_says(node.verb("restore", file, "--lock-delay", 0), "already", "without a FILE")
    for time in "1h", "2h":
        check_says(node.verb("restore", "--lock-delay", time), "ends in 3")
        check_says(node.call("LOCK.ACQUIRE", "a", "me"), "TRYAGAIN")
    done(node, "FLUSHALL")
    node.verb("restore", file, "--lock-delay", 0)
    check_eq(node.status()["lock_delay_ms"], 0, "the delay after a restore without one")
    done(node, "FLUSHALL")
    node.verb("restore", file, "--lock-delay", "8h")
    check_says(node.verb("restore", "--lock-delay", 0), "no lock delay")
    for name in cluster.keys_named("lock"):
        check(done(node, "LOCK.ACQUIRE", name, "me"), "a grant")
    check_eq(severity(node, "lock-delay"), "", "the doctor")


def test_a_pause_is_found_and_ended_behind_a_password() -> None:
    node = Members(1, more=["--requirepass", "sesame"]).start().nodes[0]
    done(node, "CLIENT", "PAUSE", 2 * HOUR_MS, "ALL")
    check(node.verb_json("status")["paused_ms"] > HOUR_MS, "the status has the pause")
    check_eq(severity(node, "clients-paused"), "broken", "the doctor")
    done(node, "CLIENT", "UNPAUSE")
    check_eq((node.call("PING"), node.status()["paused_ms"]), ("PONG", 0), "afterwards")


@long("src/planning/doctor/checks_blocking.c", "src/node/report/blocking.c")
def test_an_endless_script_is_found_and_killed() -> None:
    node = Members(1, more=["--busy-reply-threshold", "2h"]).start().nodes[0]
    with ThreadPoolExecutor() as pool:
        pool.submit(node.call, "EVAL", "while true do end", 1, "a")
        wait_until(lambda: node.status()["script_age_ms"] > 10_000, SETTLE_SECONDS, "its age")
        check_eq(severity(node, "long-script"), "warning", "the doctor")
        done(node, "SCRIPT", "KILL")
    wait_until(lambda: node.status()["script_age_ms"] == 0, SETTLE_SECONDS, "its end")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
