#!/usr/bin/env python3
"""A model of sequenced transactions (the rules SEQ), with random orders of messages.

Each group has one key and applies one message at a time. Transactions append their names to some
keys, and single reads look at one. A run must end with all work done, and with a history that is
strictly serializable. Each variant drops one rule, and must fail. The variant `skeen` orders by
the highest stamp that a group has proposed, and shows why there is a sequencer.
"""

import graphlib
import itertools
import random
import sys

GROUPS, TRANSACTIONS, READS, RUNS = 3, 4, 4, 1500


class Group:
    def __init__(self, clock):
        self.holders, self.aborted, self.history = set(), set(), []
        self.cutoff = None  # of the drain
        self.last = None  # The sequencer keeps this for the group.
        self.clock, self.stamps = clock, {}  # only for `skeen`


class World:
    """A process is a generator. It yields the condition on which it goes on."""

    def __init__(self, seed, variant):
        self.random, self.variant = random.Random(seed), variant
        self.groups = [Group(self.random.randrange(20)) for _ in range(GROUPS)]
        self.ready, self.now, self.began, self.ended, self.decisions = [], 0, {}, {}, {}
        self.parts = [self.random.sample(self.groups, 2) for _ in range(TRANSACTIONS)]
        for t in range(TRANSACTIONS):
            self.spawn(self.coordinate(t))
        for r in range(READS):
            self.spawn(self.read(f"read {r}", self.random.choice(self.groups)))

    def spawn(self, process):
        self.ready.append([lambda: True, process, self.random.choice((1, 30))])

    def read(self, name, g):
        self.began[name] = self.now
        while g.holders:
            if g.cutoff is None:
                g.cutoff = max(g.holders) if self.variant != "no_cutoff" else -1
            yield lambda: not g.holders or g.cutoff is None
        g.cutoff = None
        g.history.append(name)
        self.ended[name] = self.now

    def prepare(self, t, g, votes):
        yield lambda: g.cutoff is None or t <= g.cutoff
        if t not in g.aborted:
            g.holders.add(t)
            g.stamps[t] = g.clock = g.clock + 1
            if self.variant != "skeen" and self.random.random() < 0.1:
                self.spawn(self.recover(t))
        votes.append(g.clock if t in g.holders else None)

    def coordinate(self, t):
        self.began[t], votes = self.now, []
        if self.variant == "early_place":
            self.sequence(t)
        for g in self.parts[t]:
            self.spawn(self.prepare(t, g, votes))
        yield lambda: len(votes) == len(self.parts[t])
        if self.variant == "skeen":
            for g in self.parts[t]:
                self.spawn(self.deliver_by_stamp(t, g, max(votes)))
        else:
            if None not in votes:
                self.sequence(t)
            self.tell(t, self.decisions.get(t))
        yield lambda: not any(t in g.holders for g in self.parts[t])
        self.ended[t] = self.now

    def sequence(self, t):
        if t not in self.decisions:
            self.decisions[t] = {g: g.last for g in self.parts[t]}
            for g in self.parts[t]:
                g.last = t

    def recover(self, t):
        yield lambda: True
        if self.variant != "no_tombstone":
            self.decisions.setdefault(t, None)
        if self.variant != "early_place":
            self.tell(t, self.decisions.get(t))

    def tell(self, t, predecessors):
        for g in self.parts[t]:
            self.spawn(self.settle(t, g, predecessors))

    def settle(self, t, g, predecessors):
        before = predecessors[g] if predecessors and self.variant != "no_predecessor" else None
        yield lambda: before not in g.holders
        if not predecessors:
            g.aborted.add(t)
        elif t in g.holders:
            g.history.append(t)
        g.holders.discard(t)

    def deliver_by_stamp(self, t, g, stamp):
        g.stamps[t], g.clock = stamp, max(g.clock, stamp)
        yield lambda: t == min(g.holders, key=lambda u: (g.stamps[u], u))
        g.history.append(t)
        g.holders.remove(t)

    def run(self):
        """Returns what went wrong, or None."""
        while enabled := [p for p in self.ready if p[0]()]:
            self.now += 1
            (p,) = self.random.choices(enabled, [p[2] for p in enabled])
            p[0] = next(p[1], None)
            if p[0] is None:
                self.ready.remove(p)
        if self.ready:
            return "deadlock"
        if any(len({t in g.history for g in parts}) > 1 for t, parts in enumerate(self.parts)):
            return "half a transaction"
        edges = [pair for g in self.groups for pair in itertools.pairwise(g.history)]
        if has_cycle(edges):
            return "not serializable"
        edges += [(a, b) for a in self.ended for b in self.began if self.ended[a] < self.began[b]]
        return "against real time" if has_cycle(edges) else None


def has_cycle(edges):
    order = graphlib.TopologicalSorter()
    for earlier, later in edges:
        order.add(later, earlier)
    try:
        order.prepare()
    except graphlib.CycleError:
        return True
    return False


EXPECTED = {
    "all_rules": None,
    "skeen": "against real time",
    "early_place": "not serializable",
    "no_predecessor": "not serializable",
    "no_tombstone": "half a transaction",
    "no_cutoff": "deadlock",
}


def main(runs):
    failed = 0
    for variant, expected in EXPECTED.items():
        results = (World(seed, variant).run() for seed in range(runs))
        is_right = expected in results if expected else not any(results)
        print("ok" if is_right else "FAIL", f"{variant}: {expected or 'no failure'}")
        failed += not is_right
    print(f"{len(EXPECTED) - failed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if len(sys.argv) > 1 else RUNS))
