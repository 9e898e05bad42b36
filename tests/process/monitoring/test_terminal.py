#!/usr/bin/env python3
"""On a terminal, status, nodes, groups and doctor fit 100 columns. Pipes and JSON do not adapt."""

import contextlib
import json
import os
import re
import subprocess

import helpers  # noqa: F401
from lib import check, check_eq, die_with_parent, run, wait_until
from members import SETTLE_SECONDS, Member, Members, check_says

WIDTH = 100
HOSTS = ["db1", "2001:db8:85a3:8d3:1319:8a2e:370:7348", "db3." + "example." * 8 + "com"]
HOSTS += ["h" * 255, "db5"]


def on_terminal(node: Member, *words: str) -> str:
    screen, terminal = os.openpty()
    shown = b""
    with subprocess.Popen(node.verb_words(*words), stdout=terminal, preexec_fn=die_with_parent):
        os.close(terminal)
        with contextlib.suppress(OSError):  # Linux ends the output of a terminal with EIO.
            while data := os.read(screen, 4096):
                shown += data
    os.close(screen)
    return shown.decode().replace("\r\n", "\n")


def check_fits(node: Member) -> dict[str, str]:
    shown = {verb: on_terminal(node, verb) for verb in ("status", "nodes", "groups", "doctor")}
    for verb, text in shown.items():
        check(max(map(len, text.splitlines())) <= WIDTH, f"{verb} is too wide:\n{text}")
    return shown


def test_five_copies_with_long_names_and_findings() -> None:
    cluster = Members(5, groups=2, more=["--copies", "5", "--maxmemory", "100mb"])
    for node, host in zip(cluster.nodes, HOSTS):
        node.options += ["--host", host, "--zone", f"ap-southeast-{node.number}a"]
    asked = cluster.start().nodes[0]
    wait_until(lambda: asked.about(asked)["disk_total_bytes"], SETTLE_SECONDS, "sizes are known")

    shown = check_fits(asked)
    for row in asked.table("NODES"):
        names = [row[field] for field in ("peer", "client", "zone", "host")]
        check_says("".join(shown["nodes"].split()), *names)
    check(re.search(r"\d\.\d [MGT]iB", shown["nodes"]), f"no units:\n{shown['nodes']}")
    check_says(shown["groups"], "READS/S", "APPLIED")

    for verb in ("nodes", "groups"):
        [line] = on_terminal(asked, verb, "--json").splitlines()
        rows = json.loads(line)
        heading, *piped = [text.split() for text in asked.verb(verb).splitlines()]
        check_eq(heading, [field.upper() for field in rows[0]], "the headings in a pipe")
        check_eq([len(cells) for cells in piped], [len(row) for row in rows], "cells in a pipe")

    for node in cluster.nodes[3:]:
        node.kill()
    wait_until(lambda: asked.status()["healing"], SETTLE_SECONDS, "the loss is noticed")
    advice = check_fits(asked)["doctor"]
    check_says(advice, "`dougong ")
    check(all(line.count("`") % 2 == 0 for line in advice.splitlines()), f"cut commands:\n{advice}")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 120)
