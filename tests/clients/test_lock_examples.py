#!/usr/bin/python3
"""The recipes of docs/build/locks.md are run as they stand, but for the port."""

import re
import sqlite3
from typing import Any

import redis
from harness import run
from lib import ROOT, check, check_eq


def examples(cluster: Any) -> dict[str, Any]:
    page = (ROOT / "docs/build/locks.md").read_text()
    blocks = re.findall(r"(?s)test_lock_examples\.py -->\n```python\n(.*?)```", page)
    names: dict[str, Any] = {}
    exec("\n".join(blocks).replace("7379", str(cluster.nodes[0].port)), names)
    return names


def error_of(work: Any) -> str:
    try:
        work()
    except (redis.ResponseError, RuntimeError) as error:
        return str(error)
    return "no error"


def test_a_nightly_job(cluster: Any) -> None:
    e = examples(cluster)
    check_eq(e["nightly"]("a", lambda: e["nightly"]("b", str)), "done", "the job")
    check_eq(e["r"].get("report"), b"another machine runs it", "what a second machine was told")
    error = error_of(lambda: e["nightly"]("a", lambda: e["call"]("LOCK.BREAK", "nightly")))
    check(error.startswith("FENCED"), f"a job that has lost its lock: {error}")


def test_leader_election(cluster: Any) -> None:
    e = examples(cluster)
    check_eq(e["leader"](), None, "the leader before the election")
    token = e["campaign"]("a", "10.0.0.1", 0)
    check_eq([e["campaign"]("b", "10.0.0.2", 10), e["leader"]()], [None, b"10.0.0.1"], "the result")
    check(e["still_leads"]("a", token), "the leader does not lead")
    e["call"]("LOCK.BREAK", "leader")
    check(not e["still_leads"]("a", token), "a deposed leader leads")


def test_a_semaphore(cluster: Any) -> None:
    e = examples(cluster)

    def nest() -> int:
        return 1 + (e["use_printer"](nest, 10) or 0)

    check_eq([e["use_printer"](nest, 10) for _ in range(2)], [3, 3], "workers at a time")


def test_a_read_write_lock(cluster: Any) -> None:
    e = examples(cluster)
    check(e["lock_for_reading"]("a", 0) and e["lock_for_reading"]("b", 0), "two readers")
    check_eq(e["lock_for_writing"]("c", 10), None, "a writer beside them")


def test_another_database(cluster: Any) -> None:
    e = examples(cluster)
    db = sqlite3.connect(":memory:")
    db.execute("CREATE TABLE accounts AS SELECT 1 AS id, 100 AS balance, 0 AS fence")
    old = e["call"]("LOCK.ACQUIRE", "account", "a", "TTL", 1)[0]
    new = e["call"]("LOCK.ACQUIRE", "account", "b", "WAIT", 20_000)[0]
    e["withdraw"](db, new, 1, 30)
    check_eq(error_of(lambda: e["withdraw"](db, old, 1, 5)), "a later holder has been here", "old")
    check_eq(db.execute("SELECT balance FROM accounts").fetchall(), [(70,)], "the balance")


run([value for name, value in list(globals().items()) if name.startswith("test_")])
