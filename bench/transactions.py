#!/usr/bin/env python3
"""Transactions beside single SETs, and beside etcd's Txn: three nodes, all cells taking turns.

    bench/run transactions [--seconds 4] [--repeats 3] [--only TEXT] [--systems etcd,dougong]

A transaction of two keys is an MSET, the shortest of them: the same way as MULTI and EXEC, in one
command. Its keys are random, so 15 of 16 are over two groups. Prints a table and writes
build/bench-results/transactions.md if nothing was left out. DOUGONG names another binary than
build/dougong.
"""

import argparse

from goals import SET_1, SET_50, UNIT_OF, VALUE, Client, Goal, Load, Loaded, add_once, compare, key
from goals import once, request
from groups import ManyGroups
from lib import Cell, Dougong, Report, calibrate, measured, run_bench, running
from rivals import Etcd, add_systems, chosen

RANDOM = "key:__rand_int__"
TWO_KEYS = ("MSET", RANDOM, VALUE, RANDOM, VALUE)
# These keys lie in three groups of 16.
PAIRS = tuple(
    ("MSET", one, VALUE, other, VALUE) for one, other in (("a", "b"), ("b", "c"), ("a", "c"))
)
COUNTED = ("committed", "conflicts", "ordered", "lock_waits")


UNIT_OF["tagged-pair"] = lambda: (
    b"".join(request("SET", "{a}" + key(), VALUE) for _ in range(2)),
    2,
)
UNIT_OF["tagged-mset"] = lambda: (request("MSET", "{a}" + key(), VALUE, "{a}" + key(), VALUE), 1)

TXN_1 = Cell("two keys, 1 client", "txn", 1, 1, False, (TWO_KEYS,))
TXN_50 = Cell("two keys, 50 clients", "txn", 50, 1, False, (TWO_KEYS,))
PAIR = Load("a pipelined pair of SETs, one group, 50 clients", "tagged-pair", 50, 1)
ONE = Load("two keys, one group, 50 clients", "tagged-mset", 50, 1)
CONTENTION = Cell("two of the same three keys, 100 clients", "same", 100, 1, False, PAIRS)

GOALS = [
    Goal(TXN_1, SET_1, "p50", 1.5),
    Goal(TXN_50, SET_50, "rate", 0.5),
    Goal(ONE, PAIR, "rate", 0.9),
    *(Goal(cell, "etcd", "rate", None) for cell in (SET_1, TXN_1, SET_50, TXN_50)),
]


class EtcdTxn(Etcd):
    calls = {"set": "Put", "txn": "Txn"}  # a Txn with two puts


KINDS = (EtcdTxn, ManyGroups)


def contention(system: Dougong, seconds: float) -> list[str]:
    requests = calibrate(system, CONTENTION, seconds)
    before = system.servers[0].info("transactions")
    rate = measured(system, CONTENTION, requests).rate
    after = system.servers[0].info("transactions")
    committed, conflicts, ordered, waits = (
        after[f"transactions_{name}"] - before[f"transactions_{name}"] for name in COUNTED
    )
    return [
        "",
        f"MSET of {CONTENTION.name}: {rate:,.0f} /s. Of {committed:,} transactions, {ordered:,} "
        f"went group by group, after {conflicts:,} conflicts and {waits:,} waits for a lock.",
    ]


def measure(options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    goals = once(GOALS, options, lambda goal: (goal.cell, goal.beside) == (SET_50, Etcd.name))
    with running(chosen(KINDS, options)) as systems:
        lines, missed = compare([Loaded(system, client) for system in systems], goals, options)
        for system in systems:
            if isinstance(system, Dougong) and options.only.lower() in CONTENTION.name:
                lines += contention(system, options.seconds)
    return lines, missed


def add_options(parser: argparse.ArgumentParser) -> None:
    add_systems(parser, KINDS)
    add_once(parser)


if __name__ == "__main__":
    run_bench("Transactions", "transactions", __doc__, measure, add_options)
