#!/usr/bin/env python3
"""Restores and backups stay within the memory of containers."""

import subprocess

import helpers  # noqa: F401
import heavy
from cluster import Cluster
from containers import MIB, check_refused, contained
from lib import BINARY, check, check_eq, long, run, temp_dir


def tool(cluster: Cluster, *args: str, status: int = 0) -> str:
    words = [BINARY, *args, "--connect", f"127.0.0.1:{cluster.nodes[0].port}"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=600)
    check_eq(done.returncode, status, done.stderr)
    return done.stderr


@long("src/base/env/shares", "src/program/backup/feed")
def test_a_restore_and_a_backup_fit_into_256_mib() -> None:
    with contained([1024], groups=1) as source:
        file = temp_dir() + "/backup"
        heavy.fill(source, 192)
        check_eq(heavy.call(source.nodes[0], "SET", "large:0", heavy.NOISE), "OK", "SET")
        tool(source, "backup", file)
    with contained([256, 256, 1024], groups=16) as cluster:
        tool(cluster, "restore", file, "--flush")
        tool(cluster, "backup", file + "2")
        check_refused(heavy.call(cluster.nodes[0], "GET", "large:0"))
        end = heavy.call(cluster.nodes[0], "GETRANGE", "large:0", -MIB, -1)
        check(end == heavy.NOISE[-MIB:], "the value has changed")
        heavy.crash(cluster)


@long("src/base/env/shares", "src/program/backup/preflight")
def test_a_restore_refuses_an_element_that_is_too_large() -> None:
    with contained([1024], groups=1) as source, contained([256], groups=1) as target:
        file = temp_dir() + "/backup"
        check_eq(heavy.call(source.nodes[0], "RPUSH", "l", heavy.piece(0, 5 * MIB)), 1, "RPUSH")
        tool(source, "backup", file)
        said = tool(target, "restore", file, "--flush", status=1)
        check("--memory-limit" in said, said)
        check_eq(heavy.call(target.nodes[0], "DBSIZE"), 1, "the keys after a refused --flush")
        tool(source, "restore", file, "--flush")


if __name__ == "__main__":
    run(
        [
            test_a_restore_and_a_backup_fit_into_256_mib,
            test_a_restore_refuses_an_element_that_is_too_large,
        ],
        900,
    )
