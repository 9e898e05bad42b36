#!/usr/bin/env python3
"""What the nodes answer and announce as Sentinels. tests/clients has the real clients."""

import re
import signal
import socket
import time
from pathlib import Path
from typing import Sequence

import helpers  # noqa: F401
from certificates import must
from lib import REDIS, REPLY_SECONDS, Client, Server, check, check_eq, long, run, wait_until
from members import Member, Members, check_says, facts_of
from connections.test_listen import enter_network_without_ipv6, need_networks

WATCHDOG_SECONDS = 300
SECONDS = 60
SETTLE_SECONDS = 10
NAMES_MAX = 16
NAME_BYTES_MAX = 255
SWITCH = "+switch-master"
ASK = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
HOSTS = [f"127.0.0.{n}" for n in range(1, 25)]
PATIENT = ["--spread-after", "1h", "--election-timeout", "1500"]


class Visitor(Client):
    """A client on one of the loopback addresses."""

    def __init__(self, node: Member, host: str = HOSTS[0]) -> None:
        self.socket = socket.create_connection((HOSTS[0], node.port), REPLY_SECONDS, (host, 0))
        self.buffer, self.at = b"", 0

    def listen(self, command: str = "SUBSCRIBE", topic: str = SWITCH) -> "Visitor":
        check_eq(self.call(command, topic)[0], command.lower().encode(), command)
        return self

    def event(self) -> str:
        return self.read()[-1].decode()

    def check_silent(self) -> None:
        check_eq(self.call("PING"), [b"pong", b""], "what a subscriber gets next")


def master_at(node: Member, host: str = HOSTS[0]) -> int | None:
    with Visitor(node, host) as client:
        reply = client.call(*ASK)
    return reply and int(reply[1])


def agreed(nodes: Sequence[Member], masters: Sequence[Member]) -> dict[str, int]:
    """Waits until the nodes send each host to the same one of the masters, and use them all."""
    views = []

    def agree() -> bool:
        views[:] = [{host: master_at(node, host) for host in HOSTS} for node in nodes]
        return views == views[:1] * len(nodes) and {*views[0].values()} == {n.port for n in masters}

    wait_until(agree, SECONDS, f"the masters are {[node.number for node in masters]}")
    return views[0]


def switch(old: int, new: int, name: str = "mymaster") -> str:
    return f"{name} 127.0.0.1 {old} 127.0.0.1 {new}"


class RealSentinel(Server):
    def __init__(self, master: Server) -> None:
        super().__init__(REDIS)
        Path(self.data, "conf").write_text(
            f"bind 127.0.0.1\nport {self.port}\n"
            f"sentinel monitor mymaster 127.0.0.1 {master.port} 2\n"
        )

    def argv(self) -> list[str]:
        return [REDIS, f"{self.data}/conf", "--sentinel"]


def shape(server: Server, resp: int, *words: str) -> str:
    """redis-cli shows the types. Ids and numbers are blanked."""
    text = must("redis-cli", "-p", server.port, f"-{resp}", "--no-raw", "SENTINEL", *words)
    return re.sub(r'"\d+"', "NUMBER", re.sub(r"[0-9a-f]{40}", "ID", text))


@long("src/ports/sentinel/")
def test_shapes_are_those_of_redis() -> None:
    master = Server(REDIS).start()
    real, *_ = [RealSentinel(master).start() for _ in range(3)]
    nodes = Members(3, 4).start().nodes
    agreed(nodes, nodes)
    wait_until(
        lambda: shape(real, 2, "SENTINELS", "mymaster").count('"sentinel"') == 2,
        SECONDS,
        "the real Sentinels have met",
    )
    named = "MASTER GET-MASTER-ADDR-BY-NAME SENTINELS REPLICAS SLAVES CKQUORUM".split()
    for words in [["MASTERS"], ["MYID"], ["MASTER"], *([word, "mymaster"] for word in named)]:
        for resp in (2, 3):
            check_eq(shape(nodes[0], resp, *words), shape(real, resp, *words), f"{words} {resp}")


def test_names_and_rights() -> None:
    names = [f"name{n}" for n in range(NAMES_MAX - 1)] + ["x" * NAME_BYTES_MAX]
    for wrong in ("a,,b", "a b", names[-1] + "x", ",".join([*names, "more"])):
        Member(1, ["--sentinel-masters", wrong]).check_refuses("--sentinel-masters", 2)
    node = Member(1, ["--sentinel-masters", ",".join(names), "--requirepass", "secret"]).start()
    address = [b"127.0.0.1", b"%d" % node.port]
    check_eq(node.call(*ASK[:2], "y" * NAME_BYTES_MAX), address, "the master of any name")
    check_eq([facts_of(row)["name"] for row in node.call("SENTINEL", "MASTERS")], names, "MASTERS")
    for wrong in ("", "a b", "a\r\n", "a\0", "y" * (NAME_BYTES_MAX + 1)):
        check_says(node.call(*ASK[:2], wrong), "ERR the name of a master")
    check(b"run_id:" + node.call("SENTINEL", "MYID") in node.call("INFO"), "MYID is not run_id")
    check_says(node.call("SENTINEL", "FAILOVER", "mymaster"), "DOUGONG DRAIN")
    check_says(node.call("PUBLISH", SWITCH, switch(1, 2)), "ERR only the nodes")
    script = f"return redis.call('publish', '{SWITCH}', 'x')"
    check_says(node.call("EVAL", script, 0), "ERR only the nodes")
    node.call("ACL", "SETUSER", "app", "on", "nopass", "+@all", "-@dangerous")
    with Visitor(node) as client:
        check_says(client.call(*ASK), "NOAUTH", "the same login as the master")
        check_eq(client.pipeline([("AUTH", "app", "x"), ASK]), ["OK", address], "an application")
        check_says(client.call("SUBSCRIBE", SWITCH), "NOPERM")
        node.call("ACL", "SETUSER", "app", "-sentinel")
        check_says(client.call(*ASK), "NOPERM")


class Everywhere(Member):
    """It listens at all addresses of a network of its own."""

    def argv(self) -> list[str]:
        return [word.replace(HOSTS[0], "0.0.0.0") for word in super().argv()] + ["--insecure"]

    def preexec(self) -> None:
        enter_network_without_ipv6()


def test_a_wildcard_becomes_the_address_that_was_dialled() -> None:
    need_networks()
    node = Everywhere(1)
    node.spawn()
    node.wait_said("ready listen=")
    inside = ["nsenter", "--net", "--target", node.process.pid]
    said = must(*inside, "redis-cli", "-h", HOSTS[4], "-p", node.port, *ASK)
    check_eq(said.split(), [HOSTS[4], str(node.port)], "the master")


class TwoHomed(Member):
    """It listens at loopback, and then at another address of a network of its own."""

    HOST = "192.0.2.1"

    def argv(self) -> list[str]:
        setup = ["sh", "-c", f'ip address add {self.HOST} dev lo && exec "$@"', "sh"]
        both = f"{self.address()},{self.HOST}:{self.port}"
        words = [word.replace(self.address(), both) for word in super().argv()]
        more = ["--listen-cluster-clients", f"{HOSTS[0]}:7479,{self.HOST}:7479", "--insecure"]
        return setup + words + more

    def preexec(self) -> None:
        enter_network_without_ipv6()


def test_clients_are_not_sent_to_loopback_if_there_is_more() -> None:
    need_networks()
    node = TwoHomed(1)
    node.spawn()
    node.wait_said("ready listen=")
    cli = ["nsenter", "--net", "--target", node.process.pid, "redis-cli", "-h", node.HOST, "-p"]
    check_eq(must(*cli, node.port, *ASK).split(), [node.HOST, str(node.port)], "the master")
    check_says(must(*cli, 7479, "CLUSTER", "NODES"), f"{node.HOST}:7479")


def test_a_death_moves_only_the_clients_of_that_node() -> None:
    cluster = Members(3, 4)
    first, second, third = cluster.nodes
    second.options += ["--sentinel-masters", "cache"]
    before = agreed(cluster.start().nodes, cluster.nodes)
    listeners = {host: Visitor(first, host).listen() for host in HOSTS}
    host = next(host for host in HOSTS if before[host] == third.port)
    unaware, aware = (Visitor(node, host).listen("PSUBSCRIBE", "*") for node in (first, second))
    presence = Visitor(first).listen("PSUBSCRIBE", "[-+]sdown")
    asked = [f"name{n}" for n in range(NAMES_MAX + 1)]
    for name in [*asked[:-1], asked[0], asked[-1]]:
        first.call(*ASK[:2], name)
    third.kill()
    after = agreed([first, second], [first, second])
    check_says(presence.event(), "sentinel ", f" 127.0.0.1 {third.port} @ mymaster 127.0.0.1 ")
    check_eq(aware.event(), switch(third.port, after[host], "cache"), "what * gets if it is wanted")
    unaware.check_silent()
    for host, listener in listeners.items():
        if before[host] == third.port:
            for name in ["mymaster", *asked[2:-1], asked[0], asked[-1]]:
                check_eq(listener.event(), switch(third.port, after[host], name), "the event")
        else:
            check_eq(after[host], before[host], f"the master of {host}")
        listener.check_silent()
    flags = [facts_of(row)["flags"] for row in first.call("SENTINEL", "SENTINELS", "mymaster")]
    check_eq(flags, ["sentinel", "s_down,sentinel"], "the other nodes")
    second.kill()
    wait_until(lambda: master_at(first) is None, SECONDS, "the last node knows no master")
    check_eq(first.call("SENTINEL", "MASTERS"), [], "MASTERS")
    check_says(first.call("SENTINEL", "MASTER", "mymaster"), "CLUSTERDOWN")
    check_says(first.call("SENTINEL", "CKQUORUM", "mymaster"), "NOQUORUM")


def test_a_leader_that_stops_sends_its_clients_on() -> None:
    cluster = Members(3, 1, PATIENT).start()
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    agreed(cluster.nodes, [leader])
    listeners = [Visitor(node).listen() for node in cluster.nodes]
    check_eq(leader.stop(), 0, "exit status")
    check(int(re.findall(r"stopped took_ms=(\d+)", leader.said())[0]) >= 490, "clients got no time")
    events = [switch(leader.port, node.port) for node in cluster.living()]
    for listener in listeners:
        while listener.event() not in events:
            pass  # The first election may have been announced late.
    agreed(cluster.living(), [cluster.nodes[cluster.leaders()[1] - 1]])


@long("src/ports/sentinel/", "src/cluster/reports/serving.c")
def test_nodes_that_hang_return_and_drain() -> None:
    cluster = Members(4, 4).start()
    *others, last = cluster.nodes
    before = agreed(cluster.nodes, cluster.nodes)
    host = next(host for host in HOSTS if before[host] == last.port)
    listener = Visitor(others[0], host).listen()
    last.process.send_signal(signal.SIGSTOP)
    stand_in = agreed(others, others)[host]
    check_eq(listener.event(), switch(last.port, stand_in), "after a hang")
    last.kill()
    time.sleep(SETTLE_SECONDS)  # The others settle, which shows nowhere.
    started = time.monotonic()
    agreed([last.start(), *others], others)
    check_eq(listener.event(), switch(stand_in, last.port), "after the return")
    check(time.monotonic() - started >= SETTLE_SECONDS, "the node took clients too early")
    check_eq(agreed(cluster.nodes, cluster.nodes), before, "the masters")
    others[0].call("DOUGONG", "DRAIN", last.number)
    check_eq(listener.event(), switch(last.port, stand_in), "after a drain")
    agreed(cluster.nodes, others)
    for node in others:
        node.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: master_at(last) is None, SECONDS, "a node that hears nobody knows no master")


if __name__ == "__main__":
    run(
        [
            test_shapes_are_those_of_redis,
            test_names_and_rights,
            test_a_wildcard_becomes_the_address_that_was_dialled,
            test_clients_are_not_sent_to_loopback_if_there_is_more,
            test_a_death_moves_only_the_clients_of_that_node,
            test_a_leader_that_stops_sends_its_clients_on,
            test_nodes_that_hang_return_and_drain,
        ],
        WATCHDOG_SECONDS,
    )
