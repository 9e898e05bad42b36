"""A cluster whose nodes reach each other only through a relay (relay.py).

    with Distant(3, groups=16) as cluster:
        cluster.start()
        cluster.links(70, mbit=20)        # between all nodes, also those that join later
        cluster.relay.link(1, 3, 150)     # between two
        cluster.relay.link(CLIENT, 1, 70) # for who connects to cluster.far_port(cluster.nodes[0])
        cluster.relay.carried(1, 2)

A node's own port, which client() and verb() use, has no delay.
"""

import itertools
from typing import Optional, Sequence

from members import Member, Members
from relay import CLIENT, NAMED, Relay

NODES_MAX = 9


class DistantMember(Member):
    def __init__(self, number: int, options: Sequence[str], relay: Relay) -> None:
        super().__init__(number, options)
        listening = super().peer()
        self.relayed_port = relay.route(NAMED, number, int(listening.partition(":")[2]))
        self.options += ["--listen-peers", listening, "--peer", self.peer()]

    def peer(self) -> str:
        return f"127.0.0.1:{self.relayed_port}"


class Distant(Members):
    def __init__(self, count: int, groups: Optional[int] = None, more: Sequence[str] = ()) -> None:
        self.relay = Relay()
        super().__init__(count, groups, more)

    def __enter__(self) -> "Distant":
        return self

    def __exit__(self, *_: object) -> None:
        self.relay.close()

    def member(self, number: int) -> Member:
        return DistantMember(number, self.more, self.relay)

    def links(self, round_trip_ms: float, mbit: float = 0) -> None:
        for a, b in itertools.combinations(range(1, NODES_MAX + 1), 2):
            self.relay.link(a, b, round_trip_ms, mbit)

    def far_port(self, node: Member) -> int:
        """Returns a port for clients that lies behind the link between CLIENT and the node."""
        return self.relay.route(CLIENT, node.number, node.port)
