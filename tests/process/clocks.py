"""Gives nodes clocks that a test can set or slow down."""

import os
import struct
import time
from pathlib import Path
from typing import Sequence

from certificates import must
from lib import Server, paused, temp_dir

CLOCK_MONOTONIC_COARSE = 6  # libuv may use this one.


def built(name: str) -> str:
    library = f"{temp_dir()}/{name}.so"
    must("cc", "-O2", "-shared", "-fPIC", "-o", library, Path(__file__).with_name(f"{name}.c"))
    return library


class Clocks:
    """Make it before the nodes start."""

    def __init__(self, nodes: Sequence[Server]) -> None:
        self.folder = temp_dir()
        library = built("skewed_clock")
        for node in nodes:
            node.environment = [f"LD_PRELOAD={library}", f"CLOCK_AHEAD={self.folder}/{node.port}"]

    def set(self, node: Server, ahead_seconds: int) -> None:
        os.symlink(str(ahead_seconds), f"{self.folder}/next")
        os.replace(f"{self.folder}/next", f"{self.folder}/{node.port}")


class SlowTime:
    """Make it before the nodes start."""

    def __init__(self, nodes: Sequence[Server]) -> None:
        self.nodes = nodes
        self.path = Path(temp_dir(), "since")
        self.path.write_bytes(bytes(8 * (time.CLOCK_BOOTTIME + 1)))
        library = built("slow_time")
        for node in nodes:
            node.environment += [f"LD_PRELOAD={library}", f"SLOW_TIME={self.path}"]

    def begin(self) -> None:
        """The nodes pause meanwhile, so that none sees time go back."""
        clocks = time.CLOCK_REALTIME, time.CLOCK_MONOTONIC, time.CLOCK_BOOTTIME
        with paused(*self.nodes), self.path.open("r+b") as file:
            for clock in (*clocks, CLOCK_MONOTONIC_COARSE):
                file.seek(8 * clock)
                file.write(struct.pack("q", time.clock_gettime_ns(clock)))
