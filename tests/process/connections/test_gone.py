#!/usr/bin/env python3
"""Nothing of a client's pipeline starts once the client is gone: dead, killed, or too long idle.

What a client had under way with a group is finished; all that is behind it is dropped. So what
somebody else writes next, through the same node, is there to stay. A client that only closes, or
ends its input, gets everything run.
"""

import re
import socket
import struct
import time
from collections.abc import Callable, Iterator

import helpers  # noqa: F401
from cluster import Cluster, Node, keys_of_all_groups, shared_cluster
from lib import Client, check_eq, run, wait_until

WATCHDOG_SECONDS = 240
GROUPS = 16
# More than a node takes up of one connection: it has stopped to read the socket.
ROUNDS = 20000
WRITES_PER_SWEEP = 50
ANSWERED = 50  # replies that a client has got before it dies
NOTICE_SECONDS = 10.0
WATCH_SECONDS = 1.0  # a pipeline that goes on writes hundreds of keys in that time
IDLE_SECONDS = 1
BIG_BYTES = 1 << 20

Words = tuple[str, ...]


# ---- pipelines: each command is a run of its own, as it goes to another group than the last one


def writes(keys: list[str]) -> Iterator[Words]:
    for i in range(ROUNDS):
        yield "SET", keys[i % len(keys)], "old"


def transactions(keys: list[str]) -> Iterator[Words]:
    for i in range(ROUNDS // 4):
        yield ("MULTI",)
        yield "SET", keys[i % len(keys)], "old"
        yield "SET", keys[(i + 1) % len(keys)], "old"
        yield ("EXEC",)


def over_groups(keys: list[str]) -> Iterator[Words]:
    for i in range(ROUNDS):
        yield "MSET", keys[i % len(keys)], "old", keys[(i + 5) % len(keys)], "old"


def sweeps(keys: list[str]) -> Iterator[Words]:
    """A KEYS costs more than all the writes up to the next, so one is mostly under way."""
    for i, write in enumerate(writes(keys)):
        if i % WRITES_PER_SWEEP == 0:
            yield "KEYS", "nothing*"
        yield write


PIPELINES = {"set": writes, "exec": transactions, "mset": over_groups, "keys": sweeps}


# ---- clients


class Mortal:
    """A client with a full pipeline, on keys that nobody else writes before it is gone."""

    def __init__(self, node: Node, name: str, commands: Callable[[list[str]], Iterator[Words]]):
        self.name = name
        self.keys = list(keys_of_all_groups(GROUPS, name).values())
        self.client = Client(node.port)
        self.id = str(self.client.call("CLIENT", "ID"))
        data = b"".join(Client.encode(*words) for words in commands(self.keys))
        self.client.socket.settimeout(0.2)
        try:
            self.client.send(data)
        except TimeoutError:
            pass  # the node has stopped to read: the kernel has the rest of it
        self.client.socket.settimeout(NOTICE_SECONDS)
        for _ in range(ANSWERED):
            self.client.read()


Step = Callable[[Node, Mortal], None]


def is_there(node: Node, mortal: Mortal) -> bool:
    with node.client() as client:
        return client.call("CLIENT", "LIST", "ID", mortal.id) != b""


def reset(_node: Node, mortal: Mortal) -> None:
    """As a process that dies with replies unread."""
    mortal.client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    mortal.client.close()


def close(_node: Node, mortal: Mortal) -> None:
    """As a process that dies having read all: its end of input comes first, then writes fail."""
    mortal.client.socket.shutdown(socket.SHUT_WR)
    for _ in range(ANSWERED):
        mortal.client.read()
    mortal.client.close()


def count_writes(node: Node) -> int:
    with node.client() as client:
        text = client.call("INFO", "commandstats")
    return sum(map(int, re.findall(rb"cmdstat_m?set:calls=(\d+)", text)))


def wait_gone(node: Node, mortal: Mortal) -> None:
    wait_until(lambda: not is_there(node, mortal), NOTICE_SECONDS, f"{mortal.name} is gone")


def wait_run(node: Node, mortal: Mortal) -> None:
    """All that has arrived is run first. How long that takes depends on the machine and the build,
    so only a standstill fails."""
    while is_there(node, mortal):
        before = count_writes(node)
        time.sleep(WATCH_SECONDS / 4)
        wait_until(
            lambda: not is_there(node, mortal) or count_writes(node) > before,
            NOTICE_SECONDS,
            f"{mortal.name} goes on, or is gone",
        )


def kill(node: Node, mortal: Mortal) -> None:
    with node.client() as client:
        check_eq(client.call("CLIENT", "KILL", "ID", mortal.id), 1, "CLIENT KILL")


def check_stays(node: Node, mortals: list[Mortal]) -> None:
    keys = [key for mortal in mortals for key in mortal.keys]
    with node.client() as client:
        later = client.pipeline([("SET", key, "later") for key in keys])
        check_eq(set(later), {"OK"}, "what another client writes")
        end = time.monotonic() + WATCH_SECONDS
        while time.monotonic() < end:
            values = client.pipeline([("GET", key) for key in keys])
            undone = [key for key, value in zip(keys, values) if value != b"later"]
            check_eq(undone, [], "keys that a pipeline wrote after its client was gone")


def check_way(way: Step, wait: Step = wait_gone) -> None:
    cluster = shared_cluster(GROUPS)
    node = cluster.nodes[1]
    mortals = [Mortal(node, name, commands) for name, commands in PIPELINES.items()]
    for mortal in mortals:
        way(node, mortal)
    for mortal in mortals:
        wait(node, mortal)
    check_stays(node, mortals)


# ---- tests


def test_reset():
    check_way(reset)


def test_closed_by_a_client_that_had_read_all():
    check_way(close, wait_run)


def test_killed():
    check_way(kill)


def test_idle_for_too_long():
    """It does not take its replies, so what stands behind them waits for it."""
    cluster = Cluster(3, GROUPS).start()
    node = cluster.nodes[1]
    keys = list(keys_of_all_groups(GROUPS, "idle").values())
    with node.client() as client, Client(node.port) as idle:
        client.call("SET", "big", "x" * BIG_BYTES)
        check_eq(client.call("CONFIG", "SET", "timeout", IDLE_SECONDS), "OK", "CONFIG SET timeout")
        number = str(idle.call("CLIENT", "ID"))
        commands = [("GET", "big")] * 100 + [("SET", key, "old") for key in keys]
        idle.send(b"".join(Client.encode(*words) for words in commands))
        wait_until(
            lambda: client.call("CLIENT", "LIST", "ID", number) == b"",
            IDLE_SECONDS + NOTICE_SECONDS,
            "a client that takes no replies is closed",
        )
        time.sleep(WATCH_SECONDS / 2)
        values = client.pipeline([("GET", key) for key in keys])
        check_eq(set(values), {None}, "keys that it would have written next")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status of each")


def test_killed_while_it_waits():
    """Held back by CLIENT PAUSE, or asleep: what is behind that has not begun."""
    cluster = Cluster(3, GROUPS).start()
    node = cluster.nodes[1]
    with node.client() as client, Client(node.port) as held, Client(node.port) as asleep:
        numbers = [str(c.call("CLIENT", "ID")) for c in (held, asleep)]
        check_eq(client.call("CLIENT", "PAUSE", 60000, "WRITE"), "OK", "CLIENT PAUSE")
        held.send(Client.encode("SET", "held", "old") * 100)
        asleep.send(Client.encode("DEBUG", "SLEEP", "1") + Client.encode("SET", "asleep", "old"))
        question = ["CLIENT", "LIST", "ID", *numbers]
        wait_until(
            lambda: client.call(*question).count(b"flags=b") == 2, NOTICE_SECONDS, "both wait"
        )
        for number in numbers:
            check_eq(client.call("CLIENT", "KILL", "ID", number), 1, "CLIENT KILL")
        check_eq(client.call("CLIENT", "UNPAUSE"), "OK", "CLIENT UNPAUSE")
        time.sleep(1 + WATCH_SECONDS / 2)
        check_eq(client.call("MGET", "held", "asleep"), [None, None], "what waited")
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status of each")


def test_end_of_input_is_no_death():
    """As `nc -N`: everything is run and answered, then the node closes."""
    cluster = shared_cluster(GROUPS)
    node = cluster.nodes[1]
    keys = list(keys_of_all_groups(GROUPS, "half").values())
    count = 3000
    with Client(node.port) as client:
        commands = [("INCR", keys[i % GROUPS]) for i in range(count)] + [("MULTI",)]
        commands += [("INCR", key) for key in keys] + [("EXEC",)]
        commands += [("DEBUG", "SLEEP", "0.3"), ("SET", "end", "reached")]
        client.send(b"".join(Client.encode(*words) for words in commands))
        client.socket.shutdown(socket.SHUT_WR)
        for i in range(count):
            check_eq(client.read(), i // GROUPS + 1, f"reply {i}")
        check_eq(client.read(), "OK", "MULTI")
        check_eq({client.read() for _ in keys}, {"QUEUED"}, "replies to what is queued")
        totals = [len(range(i, count, GROUPS)) + 1 for i in range(GROUPS)]
        check_eq(client.read(), totals, "EXEC")
        check_eq([client.read(), client.read()], ["OK", "OK"], "DEBUG SLEEP, and what is behind it")
        check_eq(client.socket.recv(1), b"", "the node closes")


def test_commands_before_a_close_all_run():
    """Whether the kernel ends the connection or resets it depends on who is faster."""
    node = shared_cluster(GROUPS).nodes[1]
    keys = list(keys_of_all_groups(GROUPS, "hook").values())
    commands = [("SELECT", 0), ("INCR", keys[0]), ("DBSIZE",), ("INCR", keys[1])]
    hooks = 0
    for ending in [], [("QUIT",)]:
        for waits_for_a_reply in False, True:
            for _ in range(5):
                with Client(node.port) as hook:
                    hook.send(b"".join(Client.encode(*words) for words in commands + ending))
                    if waits_for_a_reply:
                        hook.socket.recv(1)
                hooks += 1
    with node.client() as client:
        counts = [str(hooks).encode()] * 2
        wait_until(lambda: client.call("MGET", *keys[:2]) == counts, NOTICE_SECONDS, "both counts")


def test_kill_of_oneself_answers_first():
    """Also what stands before it; nothing behind it is run."""
    cluster = shared_cluster(GROUPS)
    node = cluster.nodes[1]
    keys = list(keys_of_all_groups(GROUPS, "self").values())
    with Client(node.port) as client:
        number = str(client.call("CLIENT", "ID"))
        commands = [("SET", key, "v") for key in keys]
        commands += [("CLIENT", "KILL", "ID", number, "SKIPME", "no"), ("SET", "behind", "v")]
        client.send(b"".join(Client.encode(*words) for words in commands))
        replies = [client.read() for _ in commands[:-1]]
        check_eq(replies, ["OK"] * len(keys) + [1], "replies")
        check_eq(client.socket.recv(1), b"", "then it is closed")
    with node.client() as client:
        check_eq(client.call("GET", "behind"), None, "what stood behind it")


def test_the_nodes_stop_after_all_that():
    check_eq(shared_cluster(GROUPS).stop_all(), [0, 0, 0], "exit status of each")


if __name__ == "__main__":
    run(
        [
            test_reset,
            test_closed_by_a_client_that_had_read_all,
            test_killed,
            test_idle_for_too_long,
            test_killed_while_it_waits,
            test_end_of_input_is_no_death,
            test_commands_before_a_close_all_run,
            test_kill_of_oneself_answers_first,
            test_the_nodes_stop_after_all_that,
        ],
        WATCHDOG_SECONDS,
    )
