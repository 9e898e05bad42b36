#!/usr/bin/env python3
"""The metrics and the doctor, whose reply the console shows, have the ages of delta and standby."""

import helpers  # noqa: F401
from backups.test_replay import AT_ONCE, Source, new_node, standby
from lib import check, check_eq, run, wait_until
from members import SETTLE_SECONDS, Member, Members
from monitoring.test_doctor import by_command, doctor
from monitoring.test_metrics import scrape

WATCHDOG_SECONDS = 200


def await_ageing(node: Member, metric: str) -> None:
    before = scrape(node)[metric]
    check(before < WATCHDOG_SECONDS, f"{metric} is {before}")
    wait_until(lambda: scrape(node)[metric] > before, SETTLE_SECONDS, f"a higher {metric}")


def test_both_ages_grow_without_their_tools_until_an_operator_ends_them() -> None:
    source, target = Source(Members(1, 1)), new_node(1)
    with source.followed(), standby(target, source.folder) as tool:
        tool.wait_said("follows")
    check(0 < scrape(source.node)["delta_interval_seconds"] < 1, "the interval is wrong")
    await_ageing(source.node, "delta_age_seconds")
    await_ageing(target, "standby_age_seconds")
    check("The last delta is " in doctor(source.node.port).stdout, "the doctor shows no delta")
    findings = by_command(target)
    check(" s old" in findings["standby"]["what"] and "loading" not in findings, f"{findings}")

    target.verb("restore", "--promote", *AT_ONCE)
    check_eq([scrape(target)[m] for m in ("standby", "standby_age_seconds")], [0, 0], "promoted")
    check("standby" not in by_command(target), "a promoted cluster counts as a standby")
    source.do("DOUGONG BACKUP DELTA 0")
    check_eq(scrape(source.node)["delta_age_seconds"], 0, "the age of deltas that are not expected")
    check("delta" not in doctor(source.node.port).stdout, "the doctor still expects deltas")


if __name__ == "__main__":
    run([t for name, t in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS)
