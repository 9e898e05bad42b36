"""Small disks for the process tests, and what a node says on them.

They are tmpfs in a mount name space of this process: they go with it. Without the right to mount,
a test that needs one is skipped.
"""

import ctypes
import errno
import functools
import os
import subprocess
import time

from lib import Skipped, check, check_eq, temp_dir, wait_until

MIB = 1 << 20
RESUME_SECONDS = 15
CLONE_NEWNS = 0x00020000
MS_REC, MS_PRIVATE = 1 << 14, 1 << 18


@functools.cache
def leave_mount_name_space():
    """What is mounted from here on is seen by our children only. False: not allowed."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNS) != 0:
        return False
    return libc.mount(b"none", b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None) == 0


def mount(path, options):
    done = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", options, "dougong-test", path],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    check(done.returncode == 0, f"mount {options}: {done.stderr}")


class Disk:
    """A small disk, unmounted at the end of a with block."""

    def __init__(self, mib):
        if not leave_mount_name_space():
            raise Skipped("no right to mount a small disk")
        self.path = temp_dir()
        self.data = os.path.join(self.path, "data")
        self.filler = os.path.join(self.path, "filler")
        mount(self.path, f"size={mib}m")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        subprocess.run(["umount", "-l", self.path], stdin=subprocess.DEVNULL, check=False)

    def grow(self, mib):
        mount(self.path, f"remount,size={mib}m")

    def free_bytes(self):
        space = os.statvfs(self.path)
        return space.f_bavail * space.f_frsize

    def fill(self):
        """Takes all that is free, at once, whoever else is writing."""
        with open(self.filler, "ab", buffering=0) as filler:
            for size in (MIB, 4096):
                try:
                    while True:
                        filler.write(bytes(size))
                except OSError as error:
                    check(error.errno == errno.ENOSPC, f"filling the disk: {error}")

    def give_back(self, mib):
        os.truncate(self.filler, os.path.getsize(self.filler) - mib * MIB)

    def empty(self):
        os.unlink(self.filler)


def refused(node, key="probe"):
    """Whether a write is refused for lack of space; anything but that and OK is wrong."""
    with node.client() as client:
        reply = client.call("SET", key, "x")
    check(reply == "OK" or str(reply).startswith("MISCONF"), f"SET on a full disk: {reply!r}")
    return reply != "OK"


def takes_writes(node):
    check(node.is_running(), f"the node is dead ({node.process.returncode}): {node.said()}")
    return not refused(node)


def is_full(node):
    return not takes_writes(node)


def ask(client, commands):
    """Replies of a pipeline, and whether the disk was full all the while, as INFO says. A compaction
    that ends gives room back at any moment; only who still writes takes that."""
    before, *replies, after = client.pipeline([("INFO",), *commands, ("INFO",)])
    return replies, all(b"disk_full:1" in text for text in (before, after))


def check_refuses(node, what, times=10):
    """Writes are refused as long as the disk is full."""
    seen = 0

    def is_seen():
        nonlocal seen
        time.sleep(0.05)
        with node.client() as client:
            [reply], was_full = ask(client, [("SET", "probe", "x")])
        is_refused = str(reply).startswith("MISCONF")
        check(is_refused or not was_full, f"{what}: SET on a full disk: {reply!r}")
        seen += was_full
        return seen == times

    wait_until(is_seen, RESUME_SECONDS, f"{what}: a full disk")


def start_on_full_disk(disk, node):
    """It reads, or says that there is no space at all; then a little is enough."""
    node.spawn()
    try:
        wait_until(lambda: answers(node) or not node.is_running(), RESUME_SECONDS, "a start")
    finally:
        disk.fill()  # what the dead node gave back, too
    if not node.is_running():
        check_eq(node.process.returncode, 1, "exit status without any space")
        check("free" in node.said().splitlines()[-1], f"names no space: {node.said()}")
        disk.give_back(8)
        node.start()
    wait_until(lambda: is_full(node), RESUME_SECONDS, "MISCONF after kill -9")


def answers(node):
    try:
        with node.client(2) as client:
            return client.call("PING") == "PONG"
    except (OSError, EOFError):
        return False
