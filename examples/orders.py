#!/usr/bin/python3
"""Sells from a stock that any number of shops share, and never more than there is.

    orders.py    reads lines of ORDER ITEM QUANTITY, and prints what has become of each
"""

import sys
import uuid

from nodes import retry
from redis import Redis

LEASE_MS = 5000


def place(r: Redis, owner: str, order: str, item: str, quantity: int) -> str:
    # An owner that asks again, through any node, keeps its place or its token.
    grant = None
    while grant is None:
        grant = r.execute_command("LOCK.ACQUIRE", item, owner, "TTL", LEASE_MS, "WAIT", LEASE_MS)
    token = grant[0]

    outcome, stock = r.mget(f"order:{order}", f"stock:{item}")
    if outcome is None:
        left = int(stock or 0) - quantity
        outcome = "accepted" if left >= 0 else "refused"
        # This process may stand still here until its lease is over and others have sold the stock.
        # FENCE then fails the transaction, and the order starts again.
        transaction = r.pipeline()
        transaction.execute_command("FENCE", item, token)
        transaction.set(f"order:{order}", outcome)
        if left >= 0:
            transaction.set(f"stock:{item}", left)
        transaction.execute()

    r.execute_command("LOCK.RELEASE", item, owner, token)
    return str(outcome)


for order, item, quantity in map(str.split, sys.stdin):
    owner = uuid.uuid4().hex
    print(order, retry(lambda r: place(r, owner, order, item, int(quantity))), flush=True)
