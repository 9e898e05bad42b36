"""Members that also have a port for clients in Cluster mode."""

from collections import defaultdict
from typing import Any, Optional, Sequence

from cluster import SLOTS, crc16
from lib import Client, ReplyError, free_port, wait_until
from members import SETTLE_SECONDS, Member, Members

OPTION = "--listen-cluster-clients"


def slot_of(key: str) -> int:
    return crc16(key.encode()) % SLOTS


class Masters(Members):
    def __init__(self, count: int, groups: Optional[int] = None, more: Sequence[str] = ()) -> None:
        super().__init__(count, groups, more)
        self.ports: dict[Member, int] = defaultdict(free_port)
        for node in self.nodes:
            self.open_port(node)

    def open_port(self, node: Member) -> Member:
        node.options += [OPTION, f"127.0.0.1:{self.ports[node]}"]
        return node

    def guest(self, seed: str) -> Member:
        return self.open_port(super().guest(seed))

    def start(self) -> "Masters":
        super().start()
        self.wait_agreed()
        return self

    def client(self, node: Member) -> Client:
        return Client(self.ports[node], password=node.password)

    def call(self, node: Member, *words: Any) -> Any:
        with self.client(node) as client:
            return client.call(*words)

    def masters(self) -> list[Member]:
        return [node for node in self.living() if OPTION in node.options]

    def ask_all(self, *words: Any) -> list[Any]:
        return [self.call(node, *words) for node in self.masters()]

    def wait_agreed(self) -> None:
        """Until all living nodes with the port name each other, and give the same slots."""

        def agree() -> bool:
            first, *others = self.ask_all("CLUSTER", "SLOTS")
            if isinstance(first, ReplyError) or any(other != first for other in others):
                return False
            return {row[2][1] for row in first} == {self.ports[node] for node in self.masters()}

        wait_until(agree, SETTLE_SECONDS, "the nodes agree on CLUSTER SLOTS")

    def master_of(self, slot: int) -> Member:
        rows = self.call(self.masters()[0], "CLUSTER", "SLOTS")
        port = next(master[1] for first, last, master, *_ in rows if first <= slot <= last)
        return next(node for node in self.nodes if self.ports[node] == port)


# No leader changes unless a test causes it, also on a busy machine.
STEADY = ["--spread-after", "1h", "--election-timeout", "2s"]
