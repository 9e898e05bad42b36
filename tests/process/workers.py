"""Clients of named locks and blocking pops that run beside a History, on nodes that stay."""

from history import History, Witness
from lib import Client, check, check_eq
from members import Member
from released_state import WEEK_MS, done

LOCKS = [f"lock:{number}" for number in range(4)]
QUEUES = [f"queue:{number}" for number in range(4)]
SLEEPERS = 16


class Holder(Witness):
    """Counts under a lock, by a read and a later write, so two holders would lose a step."""

    session = None

    def operate(self, client: Client) -> None:
        self.session = self.session or done(client, "SESSION.OPEN", "TTL", WEEK_MS)
        name = self.rng.choice(LOCKS)
        token = done(client, "LOCK.ACQUIRE", name, self.session, "WAIT", WEEK_MS)[0]
        count, last = (int(n or 0) for n in done(client, "MGET", f"count {name}", f"token {name}"))
        check(int(token) > last, f"token {token} of {name} follows {last}")
        write = ("MSET", f"count {name}", count + 1, f"token {name}", token)
        replies = client.pipeline([("MULTI",), ("FENCE", name, token), write, ("EXEC",)])
        check_eq(replies[-1], ["OK", "OK"], "a fenced write")
        check_eq(client.call("LOCK.RELEASE", name, self.session, token), 1, "LOCK.RELEASE")


class Popper(Witness):
    """Blocks on all queues, and then pushes one element by another connection."""

    def run(self) -> None:
        self.pushed, self.popped = list[bytes](), list[bytes]()
        with self.node.client() as self.pusher:
            super().run()

    def operate(self, client: Client) -> None:
        client.send(client.encode("BLPOP", *QUEUES, 0))
        self.pushed.append(b"%d" % next(self.history.numbers))
        done(self.pusher, "RPUSH", self.rng.choice(QUEUES), self.pushed[-1])
        reply = client.read()
        check(isinstance(reply, list), f"BLPOP: {reply}")
        self.popped.append(reply[1])


class Workers:
    """Its sleepers stay blocked from the beginning to the end."""

    def __init__(self, history: History, nodes: list[Member]) -> None:
        self.holders = [Holder(history, node) for node in nodes]
        self.poppers = [Popper(history, node) for node in nodes]
        self.sleepers = {f"bed:{n}": nodes[n % len(nodes)].client() for n in range(SLEEPERS)}
        for key, client in self.sleepers.items():
            client.send(client.encode("BLPOP", key, 0))
        for worker in [*self.holders, *self.poppers]:
            history.witnesses.append(worker)
            worker.start()

    def verify(self, node: Member) -> None:
        """The history must be finished."""
        counted = sum(int(node.call("GET", f"count {name}") or 0) for name in LOCKS)
        check_eq(counted, sum(holder.count for holder in self.holders), "steps under locks")
        pushed = sorted(value for popper in self.poppers for value in popper.pushed)
        popped = sorted(value for popper in self.poppers for value in popper.popped)
        check_eq(popped, pushed, "the popped elements")
        for key, client in self.sleepers.items():
            with client:
                check_eq(node.call("RPUSH", key, "up"), 1, "RPUSH")
                check_eq(client.read(), [key.encode(), b"up"], "a sleeper's reply")
