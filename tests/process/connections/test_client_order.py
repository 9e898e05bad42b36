#!/usr/bin/env python3
"""CLIENT ORDER and its defaults. The simulator's row `pipelines` has the faults."""

import select
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster, as_dict
from lib import Client, ReplyError, Server, check, check_eq, paused, run
from load import info

KEYS = [f"key{i}" for i in range(100)]


def test_the_connection_outranks_its_user_and_that_the_node() -> None:
    steps = """PING: key; CONFIG SET client-order strict: strict; CLIENT ORDER key: key
        RESET: strict; ACL SETUSER u on nopass +@all order-key: strict; AUTH u x: key
        CLIENT ORDER STRICT: strict; AUTH u x: strict; RESET: strict; AUTH u x: key
        ACL SETUSER u resetorder: strict; CONFIG SET client-order KEY: key
        ACL SETUSER u order-strict reset on nopass +@all: key
        ACL SETUSER u order-key order-strict: strict"""
    with Server(node_options=["--client-order", "key"]).start().client() as client:
        for step in steps.replace("\n", ";").split(";"):
            command, order = step.split(": ")
            reply = client.call(*command.split())
            check(not isinstance(reply, ReplyError), f"{command}: {reply}")
            check_eq(client.call("CLIENT", "ORDER"), order.encode(), f"after {command}")
        check(b"order-strict" in as_dict(client.call("ACL", "GETUSER", "u"))["flags"], "GETUSER")
        check_eq(client.call("CONFIG", "GET", "client-order")[1], b"key", "the setting")
        for bad in ("CLIENT ORDER any", "CLIENT ORDER KEY KEY", "CONFIG SET client-order any"):
            check(isinstance(client.call(*bad.split()), ReplyError), bad)


def behind_writes(client: Client, value: int, *commands: tuple[Any, ...]) -> Any:
    """Returns the last reply. The last write of each key has to wait for the third round."""
    writes = [c for k in KEYS for c in (("SET", k, value - 1), ("GET", k), ("INCR", k))]
    replies = client.pipeline(writes + list(commands) + [("SET", k, 0) for k in KEYS])
    check_eq(replies[: len(writes)], ["OK", b"%d" % (value - 1), value] * len(KEYS), "replies")
    return replies[-len(KEYS) - 1]


def test_only_commands_on_one_slot_pass_each_other() -> None:
    node, *others = Cluster(groups=4).start().nodes
    with node.client() as client:
        client.call("CLIENT", "ORDER", "KEY")
        before = info(node)["transactions_combined"]
        client.pipeline([("SET", key, 0) for key in KEYS])
        check_eq(info(node)["transactions_combined"], before, "combined commands")
        script = ("EVAL", "return redis.call('GET', ARGV[1])", 1, KEYS[0], KEYS[-1])
        check_eq(behind_writes(client, 2, ("MGET", *KEYS)), [b"2"] * len(KEYS), "MGET")
        check_eq(behind_writes(client, 4, script), b"4", "a script")
        check_eq(behind_writes(client, 6, ("MULTI",), ("GET", KEYS[0]), ("EXEC",)), [b"6"], "EXEC")
        check_eq(behind_writes(client, 8, ("FLUSHDB",), ("DBSIZE",)), 0, "keys after a flush")
        with node.client() as listener:
            listener.call("SUBSCRIBE", "done")
            commands = [*(("INCR", key) for key in KEYS), ("PUBLISH", "done", "")]
            with paused(*others):  # No write can commit, however fast the machine is.
                client.send(b"".join(client.encode(*c) for c in commands))
                check_eq(select.select([listener.socket], [], [], 0.2)[0], [], "an early message")
            listener.read()
            listener.call("UNSUBSCRIBE")
            check_eq(listener.call("MGET", *KEYS), [b"1"] * len(KEYS), "after the message")


if __name__ == "__main__":
    run(
        [
            test_the_connection_outranks_its_user_and_that_the_node,
            test_only_commands_on_one_slot_pass_each_other,
        ],
        200,
    )
