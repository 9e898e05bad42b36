"""Gives nodes wall clocks that a test can set."""

import os
from pathlib import Path
from typing import Sequence

from certificates import must
from lib import Server, temp_dir


class Clocks:
    """Make it before the nodes start."""

    def __init__(self, nodes: Sequence[Server]) -> None:
        self.folder = temp_dir()
        library = f"{self.folder}/skewed_clock.so"
        must("cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("skewed_clock.c"))
        for node in nodes:
            node.environment = [f"LD_PRELOAD={library}", f"CLOCK_AHEAD={self.folder}/{node.port}"]

    def set(self, node: Server, ahead_seconds: int) -> None:
        os.symlink(str(ahead_seconds), f"{self.folder}/next")
        os.replace(f"{self.folder}/next", f"{self.folder}/{node.port}")
