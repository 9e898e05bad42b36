"""A light load on every node whose whole history is checked afterwards.

All clients push unique values onto the same few lists and ask for their lengths. The final lists give
the one order of the writes, and each reply names a place in it. So the check is exact, also for a
write whose connection broke. The *twins* are lists that only transactions change, always together.
"""

import bisect
import itertools
import random
import threading
import time
from dataclasses import dataclass
from typing import Optional

from lib import Client, check, check_eq, wait_until
from members import SETTLE_SECONDS, Member, Members

PAUSE_SECONDS = 0.01
TWINS = "twins"


@dataclass
class Operation:
    node: int
    subject: str  # a list, or TWINS
    value: Optional[bytes]  # None for a read
    began: float
    ended: float = float("inf")
    length: Optional[int] = None  # None if no reply came


class Witness(threading.Thread):
    """The client of one node. Any error reply is wrong, and so is an unexpected disconnection."""

    def __init__(self, history: "History", node: Member) -> None:
        super().__init__(daemon=True)
        self.history = history
        self.node = node
        self.rng = random.Random(node.number)
        self.count = 0
        self.may_close = False
        self.is_done = False
        self.wrong: Optional[str] = None

    def run(self) -> None:
        try:
            with self.node.client() as client:
                while not self.is_done:
                    self.operate(client)
                    self.count += 1
                    time.sleep(self.rng.uniform(0, 2 * PAUSE_SECONDS))
        except Exception as error:  # whatever it is, the test has to hear of it
            if not (self.may_close and isinstance(error, (EOFError, ConnectionError))):
                self.wrong = f"client of node {self.node.number}: {type(error).__name__}: {error}"

    def operate(self, client: Client) -> None:
        subject = self.rng.choice([*self.history.singles, TWINS])
        value = b"%d" % next(self.history.numbers) if self.rng.random() < 0.4 else None
        commands = [
            ("RPUSH", key, value) if value else ("LLEN", key)
            for key in self.history.keys_of(subject)
        ]
        operation = Operation(self.node.number, subject, value, time.monotonic())
        self.history.operations.append(operation)
        if subject == TWINS:
            lengths = client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]
        else:
            lengths = client.pipeline(commands)
        is_good = isinstance(lengths, list) and all(isinstance(n, int) for n in lengths)
        check(is_good and len(set(lengths)) == 1, f"{commands}: {lengths}")
        operation.length, operation.ended = lengths[0], time.monotonic()


class History:
    def __init__(self, cluster: Members) -> None:
        self.cluster = cluster
        self.singles = cluster.keys_named("single")
        self.twins = [*cluster.keys_named("twin"), "last twin"]
        self.numbers = itertools.count(1)
        self.operations: list[Operation] = []
        self.witnesses: list[Witness] = []
        for node in cluster.living():
            self.add(node)

    def keys_of(self, subject: str) -> list[str]:
        return self.twins if subject == TWINS else [subject]

    def add(self, node: Member) -> Member:
        self.witnesses.append(Witness(self, node))
        self.witnesses[-1].start()
        return node

    def excuse(self, node: Member) -> Member:
        """This node is going to be killed or removed, so its connection may close."""
        for witness in self.witnesses:
            witness.may_close |= witness.node is node
        return node

    def go_on(self, count: int = 20) -> None:
        """Until every node that stays has answered so many more commands."""
        wanted = {w: w.count + count for w in self.witnesses if not w.may_close}
        for w, least in wanted.items():
            what = f"node {w.node.number} answers"
            wait_until(lambda: w.wrong or w.count >= least, SETTLE_SECONDS, what)
        for w in self.witnesses:
            check(w.wrong is None, str(w.wrong))

    def finish(self) -> None:
        self.go_on()
        for w in self.witnesses:
            w.is_done = True
        for w in self.witnesses:
            w.join(SETTLE_SECONDS)
            check(
                not w.is_alive() and w.wrong is None, f"at the end: {w.wrong or 'a client hangs'}"
            )
        for subject in [*self.singles, TWINS]:
            own = [o for o in self.operations if o.subject == subject]
            check_order(own, self.final_list(subject))
        answered = [o.ended - o.began for o in self.operations if o.length is not None]
        print(
            f"    {len(answered)} replies, {len(self.operations) - len(answered)} without one; "
            f"the slowest took {max(answered):.2f} s"
        )

    def final_list(self, subject: str) -> list[bytes]:
        found: list[list[bytes]] = [
            node.call("LRANGE", key, 0, -1)
            for node in self.cluster.living()
            for key in self.keys_of(subject)
        ]
        for other in found:
            check_eq(other, found[0], f"{subject}, through another node or as another twin")
        return found[0]


def check_order(operations: list[Operation], final: list[bytes]) -> None:
    writes = {o.value: o for o in operations if o.value}
    check(len(set(final)) == len(final) and set(final) <= set(writes), "a value is there twice")
    answered = sorted((o for o in operations if o.length is not None), key=lambda o: o.ended)
    ends = [o.ended for o in answered]
    longest = [0, *itertools.accumulate((o.length or 0 for o in answered), max)]
    last_began = [0.0, *itertools.accumulate((writes[value].began for value in final), max)]
    for o in answered:
        length = o.length or 0
        check(length <= len(final), f"writes are lost: {len(final)} are left after {o}")
        check(not o.value or final[length - 1] == o.value, f"a write is lost or has moved: {o}")
        known = longest[bisect.bisect_left(ends, o.began)]
        check(length - bool(o.value) >= known, f"stale: the length was {known} before {o}")
        check(last_began[length] <= o.ended, f"it saw a write that began later: {o}")
