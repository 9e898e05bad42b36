#!/usr/bin/env python3
"""Commands about connections and settings through different nodes. tests/unit/sim has the faults."""

import os
from typing import Any

import helpers  # noqa: F401
from certificates import TlsClient, node_files
from cluster import Cluster
from cluster_mode import STEADY, Masters
from lib import (
    START_SECONDS,
    Client,
    allow_files,
    check,
    check_eq,
    free_port,
    keep,
    run,
    sample_or_all,
    temp_dir,
    wait_until,
)
from siblings import servers, start

IDS_PER_NODE = 10**13
CHANNEL = b"__redis__:invalidate"

_shared: list[Cluster] = []


def shared() -> Cluster:
    """The FLUSHALL of shared_cluster could reach a node late, as an invalidation."""
    if not _shared or not _shared[0].living():
        _shared[:] = [Cluster(groups=2).start()]
        keep(_shared[0].nodes)
    return _shared[0]


def one_on_each(cluster: Cluster | None = None) -> list[Client]:
    return [node.client() for node in (cluster or shared()).nodes]


def say(client: Client, command: str) -> Any:
    return client.call(*command.split())


def rows(text: bytes) -> list[dict[str, str]]:
    return [dict(f.split("=", 1) for f in line.split()) for line in text.decode().splitlines()]


def listed(client: Client, words: str = "") -> list[int]:
    return [int(row["id"]) for row in rows(say(client, f"CLIENT LIST {words}"))]


def own(client: Client, field: str = "id") -> str:
    return rows(say(client, "CLIENT INFO"))[0][field]


def receive(client: Client, part: bytes) -> None:
    """Client reads no RESP3."""
    got = b""
    while part not in got:
        more = client.socket.recv(1)
        check(more, f"closed after {got!r}")
        got += more


def check_closed(client: Client) -> None:
    check_eq(client.socket.recv(1), b"", "the end of the connection")


def test_list_with_each_filter() -> None:
    a, b, c = one_on_each()
    ids = [say(client, "CLIENT ID") for client in (a, b, c)]
    check_eq([i // IDS_PER_NODE for i in ids], [1, 2, 3], "the nodes in the ids")
    check_eq([i for i in listed(b) if i in ids], ids, "all")
    say(c, "SUBSCRIBE x")
    check_eq(listed(a, "TYPE pubsub"), ids[2:], "by type")
    check_eq(listed(a, "TYPE master"), [], "by a type that nobody has")
    asked = [ids[2], -1, ids[0], ids[1] + 999, ids[1], 2**62, ids[2]] * 200
    check_eq(listed(a, "ID " + " ".join(map(str, asked))), [i for i in asked if i in ids], "by id")
    check_eq(say(a, f"CLIENT LIST ID {ids[1]} x"), "ERR Invalid client ID", "a bad id")
    a.send(b"HELLO 3\r\nCLIENT LIST ID %d\r\n" % ids[1])
    receive(a, b"\r\ntxt:id=%d " % ids[1])


def test_a_list_of_many_pages() -> None:
    count = min(sample_or_all(1000, 9000), allow_files(20_000) - 100)
    a, b, _ = one_on_each()
    node = shared().nodes[1]
    crowd = [node.client() for _ in range(count)]
    names = [("SETNAME",), ("SETINFO", "lib-name"), ("SETINFO", "lib-ver")]
    hello = [("CLIENT", *words, "n" * 256) for words in names] + [("CLIENT", "ID")]
    for client in crowd:
        client.send(b"".join(Client.encode(*command) for command in hello))
    ids = {[client.read() for _ in hello][-1] for client in crowd}
    for client in (a, b):
        check_eq([i for i in listed(client) if i in ids], sorted(ids), "each once")


def test_kill_in_each_form() -> None:
    nodes = shared().nodes
    a = nodes[0].client()
    for form, field, reply in (("", "addr", "OK"), ("ADDR", "addr", 1), ("ID", "id", 1)):
        victim = nodes[1].client()
        check_eq(say(a, f"CLIENT KILL {form} {own(victim, field)}"), reply, f"KILL {form}")
        check_closed(victim)
    check_eq(say(a, "CLIENT KILL 127.0.0.1:1"), "ERR No such client", "an unknown address")
    say(a, "CLIENT KILL TYPE normal")
    victims = [node.client() for node in nodes * 2]
    addresses = [own(victim, "laddr") for victim in victims]
    check_eq(say(a, "CLIENT KILL MAXAGE 100000"), 0, "by age")
    check_eq(say(a, f"CLIENT KILL LADDR {addresses[2]}"), 2, "by the node's address")
    check_eq(say(a, "CLIENT KILL USER default SKIPME no"), 5, "by user")
    for client in victims + [a]:
        check_closed(client)


def test_transactions_and_pipelines() -> None:
    a, b, c = one_on_each()
    blocked, victim = own(b), own(c)
    b.send(b"BLPOP nothing 0\r\n")
    wait_until(lambda: b"flags=b" in say(a, f"CLIENT LIST ID {blocked}"), 10, "the wait")
    steps = f"""MULTI; CLIENT KILL ID {victim}; DISCARD; MULTI; CLIENT LIST ID {victim}; INCR n
        ; CLIENT KILL ID {victim}; CLIENT UNBLOCK {blocked} ERROR; PUBLISH c m; EXEC; INCR n"""
    *_, replies, last = a.pipeline([step.split() for step in steps.split(";")])
    check_eq([rows(replies[0])[0]["id"], *replies[1:], last], [victim, 1, 1, 1, 0, 2], "EXEC")
    check(b.read().startswith("UNBLOCKED"), "the blocked client")
    check_eq(say(a, f"CLIENT UNBLOCK {blocked}"), 0, "a client that does not wait")
    a.send(f"CLIENT REPLY SKIP\r\nCLIENT KILL ID {blocked}\r\n".encode())
    check_eq(say(a, "PING"), "PONG", "behind a skipped reply")
    check_closed(b)


def test_redirect() -> None:
    for mode in ("", "BCAST PREFIX k", "OPTIN", "NOLOOP"):
        reader, target, writer = one_on_each()
        number = own(target)
        target.call("SUBSCRIBE", CHANNEL)
        check_eq(say(reader, f"CLIENT TRACKING ON REDIRECT {number} {mode}"), "OK", mode)
        if mode == "NOLOOP":
            reader.pipeline([("GET", "{k}own"), ("SET", "{k}own", 1)])
        reader.pipeline([("CLIENT", "CACHING", "YES"), ("GET", "k")])
        say(writer, "SET k 1")
        check_eq(target.read(), [b"message", CHANNEL, [b"k"]], f"the invalidation with {mode}")
        check_eq(say(reader, f"CLIENT TRACKING OFF REDIRECT {number}"), "OK", "OFF")


def test_redirect_in_resp3_until_it_breaks() -> None:
    reader, target, writer = one_on_each()
    number = own(target)
    target.send(b"HELLO 3\r\nPING\r\n")
    receive(target, b"PONG")
    reader.send(f"HELLO 3\r\nCLIENT TRACKING ON BCAST REDIRECT {number}\r\n".encode())
    receive(reader, b"+OK")
    say(writer, "SET k 1")
    receive(target, b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n")
    reader.send(f"CLIENT KILL ID {number}\r\nSET k 2\r\n".encode())
    receive(reader, f"tracking-redir-broken\r\n:{number}".encode())
    check("not exist" in say(writer, f"CLIENT TRACKING ON REDIRECT {number}"), "a dead target")


def test_monitor() -> None:
    monitor, b, c = one_on_each()
    near, beside = (shared().nodes[0].client() for _ in range(2))
    check_eq(near.pipeline([("CLIENT", "SCOPE", "NODE"), ("MONITOR",)]), ["OK"] * 2, "one node")
    check_eq(say(monitor, "MONITOR"), "OK", "MONITOR")
    say(b, "AUTH user secret")
    check(monitor.read().endswith('"AUTH" "(redacted)" "(redacted)"'), "a password")
    c.pipeline([("MULTI",), ("EVAL", "redis.call('GET', 'k')", 0), ("EXEC",)])
    shown = [monitor.read().split('"')[1] for _ in range(4)]
    check_eq(shown, ["MULTI", "EVAL", "EXEC", "GET"], "a script in a transaction")
    say(beside, "PING")
    check("PING" in near.read(), "the monitor of one node")


def test_settings_outlast_a_restart_but_not_an_edited_file() -> None:
    cluster = Cluster(groups=1).start()
    a, b, c = one_on_each(cluster)
    check_eq(say(a, "CONFIG SET timeout 500 slowlog-max-len 7 maxmemory 1gb"), "OK", "SET")
    check(say(b, "CONFIG SET timeout 1 hz x").startswith("ERR"), "a bad value")
    say(b, "CLIENT SCOPE NODE"), say(b, "CONFIG SET timeout 600")
    check_eq(say(c, "CONFIG RESETSTAT"), "OK", "RESETSTAT")
    check(b"config|set" not in say(a, "INFO commandstats"), "the figures of another node")
    check_eq([say(x, "CONFIG GET timeout")[1] for x in (a, b, c)], [b"500", b"600", b"500"], "GET")
    check_eq([say(b, "RESET"), say(b, "CLIENT SCOPE")], ["RESET", b"cluster"], "RESET")
    node = cluster.nodes[2]
    check_eq(node.stop(), 0, "the stop")
    node.more = ["--config", os.path.join(temp_dir(), "edited.conf")]
    with open(node.more[1], "w") as file:
        file.write("timeout 700\n")
    c = node.start().client()
    wait_until(lambda: say(c, "CONFIG GET slowlog-max-len")[1] == b"7", START_SECONDS, "settings")
    check_eq(say(c, "CONFIG GET timeout")[1], b"700", "the edited setting")
    say(a, "ACL SETUSER u on nopass +@all -@admin"), say(a, "AUTH u x")
    check(say(a, f"CLIENT KILL ID {own(c)}").startswith("NOPERM"), "a user without the right")
    check_eq(say(c, "CLIENT KILL USER u"), 1, "by user")


def test_cluster_mode_addresses_one_node() -> None:
    cluster = Masters(3, 3, STEADY).start()
    a, b = (cluster.client(node) for node in cluster.nodes[:2])
    other = int(own(b))
    check(other not in listed(a), "the list of one node")
    check_eq(say(a, f"CLIENT KILL ID {other}"), 0, "KILL on one node")
    check_eq(say(a, "CLIENT SCOPE CLUSTER"), "OK", "SCOPE")
    check_eq(say(a, f"CLIENT KILL ID {other}"), 1, "KILL on all")


def test_settings_of_tls_reach_only_the_siblings() -> None:
    ours, theirs = servers([2, 1])
    tls_port = free_port()
    ours.origin += ["--tls-port", str(tls_port), *node_files("node")]
    start([ours, theirs])
    siblings: dict[int, Client] = {}

    def has_both() -> bool:
        client = ours.client()
        siblings[say(client, "CLIENT ID") // IDS_PER_NODE] = client
        return len(siblings) == 2

    wait_until(has_both, START_SECONDS, "a connection to each sibling")
    admin, other = siblings.values()
    reply = say(admin, "CONFIG SET tls-cert-file /nowhere")
    check(reply.startswith("ERR CONFIG SET failed") and "/nowhere" in reply, reply)
    # A sibling that has missed a change gets no new connections, and catches up by itself after a
    # second. So only an older connection shows whether the reply has waited for that sibling.
    for value in ("no", "optional", "no"):
        check_eq(say(admin, f"CONFIG SET tls-auth-clients {value}"), "OK", "CONFIG SET")
        check_eq(say(other, "CONFIG GET tls-auth-clients")[1], value.encode(), "the sibling")
    served: set[int] = set()

    def both_take_a_stranger() -> bool:
        served.add(say(TlsClient(tls_port, None), "CLIENT ID") // IDS_PER_NODE)
        return len(served) == 2

    wait_until(both_take_a_stranger, START_SECONDS, "both siblings")
    check_eq(theirs.call("CONFIG", "GET", "tls-auth-clients")[1], b"yes", "another server")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 300)
