#!/usr/bin/env python3
"""A disk quota is a full disk, although the file system goes on showing free space (STORE-8)."""

import subprocess
from pathlib import Path

import helpers
from lib import Server, check, check_eq, long, run, temp_dir, wait_until
from load import info, value_of
from logins import whole_log

VALUE_BYTES = 100_000
WAIT_SECONDS = 60


class QuotaNode(Server):
    """While the file `switch` exists, `call` fails for files with `path` in their names."""

    def __init__(self, call, path, *options):
        small = ["--log-size", "2mb", "--cache-memory", "16mb", "--disk-reserve", "16mb"]
        super().__init__(node_options=[*small, *options])
        self.switch = Path(temp_dir(), "reached")
        self.preloaded = self.switch.with_name("quota.so")
        self.refused = [f"QUOTA_CALL={call}", f"QUOTA_PATH={path}"]
        source = helpers.FOLDER / "quota.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.preloaded, source], check=True)

    def argv(self):
        preload = [f"LD_PRELOAD={self.preloaded}", f"QUOTA_WHILE={self.switch}"]
        return ["env", *preload, *self.refused, *super().argv()]


def outlast(call, path, *options):
    node = QuotaNode(call, path, *options).start()
    acknowledged = []

    def write():
        check(node.is_running(), f"the node has ended: {node.said()}")
        key = f"key:{len(acknowledged)}"
        with node.client() as client:
            reply = client.call("SET", key, value_of(key, VALUE_BYTES))
        if reply == "OK":
            acknowledged.append(key)
        return reply

    check_eq(write(), "OK", "a write before")
    node.switch.touch()
    wait_until(lambda: write().startswith("MISCONF"), WAIT_SECONDS, "writes are refused")
    check_eq(info(node)["disk_full"], 1, "disk_full")
    check("quota" in whole_log(node), f"the log names no quota: {node.said()}")
    node.switch.unlink()
    wanted = len(acknowledged) + 100
    wait_until(lambda: write() and len(acknowledged) >= wanted, WAIT_SECONDS, "writes resume")
    node.kill()
    with node.start().client() as client:
        for key in acknowledged:
            check(client.call("GET", key) == value_of(key, VALUE_BYTES), f"{key} is lost")


def test_a_quota_on_writing_tables():
    outlast("write", ".sst")


@long("src/storage/store/", "src/cluster/disk/")
def test_a_quota_on_other_calls():
    outlast("open", ".sst")
    outlast("fdatasync", ".sst")
    outlast("write", "MANIFEST")
    outlast("fsync", "/store")


@long("src/storage/store/")
def test_a_quota_on_an_encrypted_store():
    key = "--data-key-command", "echo " + "0123456789abcdef" * 4
    outlast("write", ".sst", *key)
    outlast("open", ".sst", *key)


def test_a_start_gives_up_the_reserve():
    node = QuotaNode("write", "/store/").start()
    reserve = Path(node.data, "reserve")
    wait_until(lambda: reserve.exists() and reserve.stat().st_size == 8 << 20, 20, "the reserve")
    check_eq(node.stop(), 0, "exit status")
    node.switch.touch()
    node.spawn()
    check_eq(node.wait(), 1, "exit status, with which a service is started again")
    line = node.said().splitlines()[-1]
    check("quota" in line and "backup" not in line, line)
    check(not reserve.exists(), "the reserve file still takes its share of the quota")
    node.switch.unlink()
    node.start()


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
