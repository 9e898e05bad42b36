#!/usr/bin/env python3
"""What a released build has accepted is still accepted, and settings do what they say."""

import os
from pathlib import Path

import helpers  # noqa: F401
import lib
from lib import Client, Server, check, check_eq, wait_until
from released_calls import recorded, redis_commands, refusal

KEEPALIVE_TIMER = 2  # in /proc/net/tcp
MIB = 1 << 20
CONFIGS = (["config", "get"], ["config", "set"])


def test_replay() -> None:
    node = Server().start()
    # The first release queued even those for which Redis aborts the transaction.
    aborting = [call for call, flags in redis_commands() if "no_multi" in flags]
    aborting += [["module", name, "1"] for name in ("load", "loadex", "unload")]
    calls = recorded()
    check(len(calls) > 1000, f"only {len(calls)} calls are recorded")
    wrong = []
    with node.client() as client:
        for call, way in calls:
            error = refusal(node, call, way)
            if (error is not None) != (way == "queued" and call in aborting):
                wrong.append(f"{way} {call}: {error}")
            elif call[:2] in CONFIGS and way != "queued" and call[2] != "1":
                shown = [word.decode() for word in client.call("CONFIG", "GET", call[2])]
                wanted = [word.replace("PORT", str(node.port)) for word in call[2:]]
                check_eq(shown[: len(wanted)], wanted, "CONFIG GET")
    check(not wrong, f"{len(wrong)} of {len(calls)} calls:\n" + "\n".join(wrong))


def seconds_to_probe(node: Server, client: Client) -> float | None:
    """Returns 0 if the node's socket has no timer, and None while it has another."""
    ports = [f"{port:04X}" for port in (node.port, client.socket.getsockname()[1])]
    for row in map(str.split, Path("/proc/net/tcp").read_text().splitlines()):
        if [address[-4:] for address in row[1:3]] == ports:
            timer, ticks = (int(word, 16) for word in row[5].split(":"))
            return ticks / os.sysconf("SC_CLK_TCK") if timer in (0, KEEPALIVE_TIMER) else None
    return None


def test_keepalive() -> None:
    node = Server().start()
    for seconds in (0, 32767, 300):
        with node.client() as client:
            check_eq(client.call("CONFIG", "SET", "tcp-keepalive", seconds), "OK", "CONFIG SET")

        def has_timer() -> bool:
            left = seconds_to_probe(node, client)
            return left is not None and seconds / 2 <= left <= seconds

        with node.client() as client:
            client.call("PING")
            wait_until(has_timer, 20, f"a keepalive of {seconds} s")


def test_limit_of_subscribers() -> None:
    node = Server().start()
    for limit, staying in (("128mb", 1), ("32mb", 0)):
        with node.client() as client, node.client() as subscriber:
            setting = ("client-output-buffer-limit", f"pubsub {limit} 0 0")
            check_eq(client.call("CONFIG", "SET", *setting), "OK", "CONFIG SET")
            subscriber.call("SUBSCRIBE", limit)
            for _ in range(128):
                client.call("PUBLISH", limit, bytes(MIB // 2))
            check_eq(client.call("PUBSUB", "NUMSUB", limit)[1], staying, f"subscribers at {limit}")


if __name__ == "__main__":
    lib.run([test_replay, test_keepalive, test_limit_of_subscribers], 300)
