#!/usr/bin/python3
"""Keeps the readings of devices, and tells when one runs hot or falls silent.

    devices.py report    reads lines of DEVICE MILLISECONDS CELSIUS
    devices.py watch     prints each change of a device's state
"""

import sys

from nodes import is_duplicate, retry
from redis import Redis, ResponseError

HOT_CELSIUS = 80
SILENT_SECONDS = 2
READINGS_KEPT = 100_000


def report(r: Redis, device: str, time_ms: int, celsius: float) -> None:
    state = "hot" if celsius >= HOT_CELSIUS else "fine"
    transaction = r.pipeline()
    transaction.xadd(f"readings:{device}", {"celsius": celsius}, time_ms, maxlen=READINGS_KEPT)
    transaction.sadd("devices", device)
    transaction.set(f"present:{device}", state, ex=SILENT_SECONDS)
    transaction.publish(f"state:{device}", state)
    try:
        transaction.execute()
    except ResponseError as error:
        if not is_duplicate(error):
            raise


def watch(r: Redis, states: dict[str, str]) -> None:
    def show(device: str, state: str) -> None:
        if states.get(device) != state:
            states[device] = state
            print(device, "is", state, flush=True)

    def look_at(device: str) -> None:
        show(device, r.get(f"present:{device}") or "silent")

    r.config_set("notify-keyspace-events", "Kx")
    with r.pubsub() as subscription:
        subscription.psubscribe("state:*", "__keyspace@0__:present:*")
        while True:
            match subscription.get_message(timeout=60):
                case {"type": "psubscribe"}:
                    # A subscriber that may have missed something is disconnected, and gets here.
                    for device in r.smembers("devices"):
                        look_at(device)
                case {"channel": channel, "data": "expired"}:
                    look_at(channel.removeprefix("__keyspace@0__:present:"))
                case {"channel": channel, "data": state}:
                    show(channel.removeprefix("state:"), state)


match sys.argv[1:]:
    case ["report"]:
        for device, time_ms, celsius in map(str.split, sys.stdin):
            retry(lambda r: report(r, device, int(time_ms), float(celsius)))
    case ["watch"]:
        states: dict[str, str] = {}
        retry(lambda r: watch(r, states))
    case _:
        sys.exit(__doc__)
