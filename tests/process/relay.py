"""Links with a delay and a rate on loopback, for process tests and benchmarks. It needs no root.

Links join *places*: the numbers of nodes, and CLIENT. A link starts without delay or limit, and may
change while it has connections. These share its rate, and each carries at most 4 MiB in a round
trip, as Linux allows by default. Nothing is lost, and connecting costs no round trip. A port at
which nobody listens accepts a connection and closes it.

The benchmarks import this file too, so it imports no other helper. distant.py has a cluster.
"""

import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path

CLIENT = 0
# The caller is the node that its HELLO names. A guest, and a node that speaks TLS, is a CLIENT.
NAMED = -1
# With this round trip nothing arrives, until the link gets a shorter one.
CUT_MS = 10**9
PLAIN_SECONDS = 60


class Relay:
    """Its process ends at close(), or with this one."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        # The runner's folder is in memory, from which many machines run no program.
        with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
            program = f"{folder}/relay"
            subprocess.run(["cc", "-o", program, Path(__file__).with_suffix(".c")], check=True)
            self.process = subprocess.Popen(
                [program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
            )

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def __enter__(self) -> "Relay":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ask(self, *words: object) -> int:
        assert self.process.stdout is not None
        with self.lock:
            print(*words, file=self.process.stdin, flush=True)
            return int(self.process.stdout.readline())

    def route(self, caller: int, callee: int, port: int) -> int:
        """Returns a new port that leads to the given one over the link between the two places."""
        return self._ask("route", caller, callee, port)

    def way(self, source: int, sink: int, delay_ms: float, mbit: float = 0) -> None:
        """Sets one direction of a link. A rate of 0 is no limit."""
        self._ask("way", source, sink, round(delay_ms * 1000), round(mbit * 125000))

    def link(self, a: int, b: int, round_trip_ms: float, mbit: float = 0) -> None:
        self.way(a, b, round_trip_ms / 2, mbit)
        self.way(b, a, round_trip_ms / 2, mbit)

    def carried(self, source: int, sink: int) -> int:
        """Returns the bytes that have been sent in this direction so far."""
        return self._ask("carried", source, sink)

    def plain_seconds(self, source: int, sink: int, size: int = 1) -> float:
        """Returns how long a plain connection takes to carry so many bytes, and one byte back."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(PLAIN_SECONDS)
            address = "127.0.0.1", self.route(source, sink, listener.getsockname()[1])
            near = socket.create_connection(address, PLAIN_SECONDS)
            with near, listener.accept()[0] as far:
                far.settimeout(PLAIN_SECONDS)
                room = bytearray(1 << 20)
                sender = threading.Thread(target=near.sendall, args=[bytes(size)], daemon=True)
                began = time.monotonic()
                sender.start()
                while size > 0:
                    if not (count := far.recv_into(room)):
                        raise ConnectionError("the relay has closed a connection")
                    size -= count
                far.sendall(b"!")
                near.recv(1)
                return time.monotonic() - began
