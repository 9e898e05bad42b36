"""A cluster that nodes join and leave, started and changed with the words that an operator types."""

import json
import subprocess
from pathlib import Path
from typing import Any, Callable, Optional, Sequence

from cluster import Cluster, as_dict, keys_of_all_groups
from lib import (
    BINARY,
    PEER_DISTANCE,
    Server,
    check,
    check_eq,
    die_with_parent,
    free_port,
    wait_until,
)
from load import value_of

SETTLE_SECONDS = 30
VERB_SECONDS = 60
HALTED = 70  # the exit status of a node that cannot go on
REMOVED = "was removed from the cluster"

Facts = dict[str, Any]


class Member(Server):
    """It has no --peer. `origin` says how it finds the others; without one it is alone."""

    def __init__(self, number: int, options: Sequence[str] = ()) -> None:
        super().__init__()
        self.number = number
        self.options = list(options)
        self.origin: list[str] = []
        if "--requirepass" in options:
            self.password = options[options.index("--requirepass") + 1]

    def argv(self) -> list[str]:
        return [*super().argv(), *self.origin, *self.options]

    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def peer(self) -> str:
        return f"127.0.0.1:{self.port + PEER_DISTANCE}"

    def move(self) -> None:
        """At its next start it has other addresses."""
        self.port = free_port()

    def call(self, *words: Any) -> Any:
        check(self.is_running(), f"node {self.number} ended: {self.said()}")
        with self.client() as client:
            return client.call(*words)

    def status(self) -> Facts:
        return facts_of(self.call("DOUGONG", "STATUS"))

    def table(self, what: str) -> list[Facts]:
        return [facts_of(row) for row in self.call("DOUGONG", what)]

    def about(self, other: "Member") -> Facts:
        return self.table("NODES")[other.number - 1]

    def verb_words(self, verb: str, *words: object) -> list[str]:
        login = ["--pass", self.password] if self.password else []
        return [BINARY, verb, *map(str, words), "--connect", self.address(), *login]

    def verb(self, verb: str, *words: object, status: int = 0) -> str:
        """Runs `dougong VERB` against this node. Returns all it printed."""
        done = subprocess.run(
            self.verb_words(verb, *words),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=VERB_SECONDS,
            preexec_fn=die_with_parent,
        )
        check_eq(done.returncode, status, f"exit status of {verb} {words} ({done.stdout})")
        return done.stdout

    def verb_json(self, verb: str) -> Any:
        return json.loads(self.verb(verb, "--json"))

    def wait_said(self, text: str, after: str = "") -> None:
        def has_said() -> bool:
            log = Path(self.output).read_text(errors="replace")
            return after in log and text in log[log.index(after) :]

        wait_until(has_said, SETTLE_SECONDS, f"node {self.number} says {text!r}")

    def check_refuses(self, text: str, status: int = 1) -> None:
        """It is started and ends by itself, and its last line says why."""
        self.spawn()
        check_eq(self.wait(), status, f"exit status ({self.said()})")
        check_says(self.said().splitlines()[-1], text)


def facts_of(flat: list[Any]) -> Facts:
    return {k: v.decode() if isinstance(v, bytes) else v for k, v in as_dict(flat).items()}


def check_says(text: object, *parts: str) -> None:
    for part in parts:
        check(part in str(text), f"{text!r} does not say {part!r}")


class Members(Cluster):
    """`nodes` has all that ever belonged to it. Without `groups` the founders use their default."""

    def __init__(self, count: int, groups: Optional[int] = None, more: Sequence[str] = ()) -> None:
        super().__init__(0, groups or 1, more)
        self.nodes: list[Member] = [self.member(number) for number in range(1, count + 1)]
        for node in self.nodes:
            if count > 1:
                node.origin += ["--cluster", ",".join(n.peer() for n in self.nodes)]
            if groups is not None:
                node.origin += ["--groups", str(groups)]

    def member(self, number: int) -> Member:
        return Member(number, self.more)

    def start(self) -> "Members":
        super().start()
        self.wait_healthy()
        return self

    def guest(self, seed: str) -> Member:
        """A node with an empty directory that is going to join; it is not started."""
        node = self.member(len(self.nodes) + 1)
        node.origin = ["--join", seed]
        self.nodes.append(node)
        return node

    def join(self, seed: Optional[str] = None) -> Member:
        node = self.guest(seed or self.living()[0].peer())
        node.start()
        check_eq(node.status()["node"], node.number, "the number of the new node")
        return node

    def remove(self, node: Member, *words: str) -> None:
        """If the node runs, it stops by itself."""
        was_running = node.is_running()
        asked = next(other for other in self.living() if other is not node)
        asked.verb("remove", node.number, *words)
        check_eq(asked.about(node)["state"], "gone", "the state after `remove`")
        if was_running:
            check_eq(node.wait(), 0, f"exit status of the removed node ({node.said()})")
            check_says(node.said(), REMOVED)

    def wait_all(self, holds: Callable[[Member], bool], what: str, seconds: float) -> None:
        for node in self.living():
            try:
                wait_until(lambda: holds(node), seconds, f"{what}, at node {node.number}")
            except AssertionError as error:
                raise AssertionError(f"{error}; {node.status()}; {node.table('GROUPS')}") from None

    def wait_healthy(self) -> None:
        self.wait_all(lambda node: node.status()["healthy"] == 1, "healthy", SETTLE_SECONDS)

    def wait_placed(
        self, holds: Callable[[Facts], bool], what: str, seconds: float = SETTLE_SECONDS
    ) -> None:
        """Until this holds for the row of every group, whichever node is asked."""
        self.wait_all(lambda node: all(map(holds, node.table("GROUPS"))), what, seconds)

    def wait_voters(self, nodes: Sequence[Member], seconds: float = SETTLE_SECONDS) -> None:
        wanted = sorted(node.number for node in nodes)
        self.wait_placed(lambda row: sorted(row["voting"]) == wanted, f"{wanted} vote", seconds)

    def leader(self, group: int = 1) -> Member:
        seen: dict[int, int] = {}  # A second look might fall into a hand-over.

        def has_leader() -> bool:
            seen.update(self.leaders())
            return group in seen

        wait_until(has_leader, SETTLE_SECONDS, f"group {group} has a leader")
        return self.nodes[seen[group] - 1]

    def keys_named(self, name: str) -> list[str]:
        """One in each group."""
        return list(keys_of_all_groups(self.groups, name).values())


class Dataset:
    """Values that are written once, and must be found through any node from then on."""

    def __init__(self, node: Member, count: int, size: int, name: str = "stock") -> None:
        self.keys = [f"{name}:{number}" for number in range(count)]
        self.size = size
        with node.client() as client:
            for at in range(0, count, 20):
                some = [("SET", key, value_of(key, size)) for key in self.keys[at : at + 20]]
                check_eq(client.pipeline(some), ["OK"] * len(some), "SET")

    def verify(self, node: Member) -> None:
        with node.client() as client:
            for key, value in zip(self.keys, client.pipeline([("GET", key) for key in self.keys])):
                check_eq(value, value_of(key, self.size), f"{key} at node {node.number}")
