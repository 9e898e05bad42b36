#!/usr/bin/env python3
"""The port that is only a Sentinel. tests/clients has the real clients."""

import resource
from contextlib import suppress
from pathlib import Path

import helpers  # noqa: F401
from certificates import TlsClient, must, node_files
from lib import REDIS, Client, Server, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import Member, Members, check_says, facts_of
from siblings import servers, start
from connections.test_sentinel import ASK, PATIENT, SECONDS, SWITCH, RealSentinel, switch

WATCHDOG_SECONDS = 300
COMMAND_BYTES = 4096
SUBSCRIPTIONS = 64
CHANNEL_BYTES = 128
FILES = 512
COMMANDS = set(
    "auth client command hello info ping psubscribe punsubscribe quit role sentinel subscribe "
    "unsubscribe".split()
)
OF_CLIENT = {"getname", "help", "id", "info", "list", "setinfo", "setname"}


def give_port(node: Member, option: str = "--listen-sentinel") -> int:
    port = free_port()
    node.options += [option, f"127.0.0.1:{port}"]
    return port


def others(client: Client) -> list[tuple[int, str]]:
    rows = map(facts_of, client.call("SENTINEL", "SENTINELS", "mymaster"))
    return [(int(row["port"]), row["flags"]) for row in rows]


def await_others(client: Client, *ports: int) -> None:
    wanted = [(port, "sentinel") for port in ports]
    wait_until(lambda: others(client) == wanted, SECONDS, f"the other Sentinels are {ports}")


def await_event(listener: Client, channel: str, part: str) -> None:
    while (event := listener.read())[-2] != channel.encode() or part.encode() not in event[-1]:
        pass


def test_nothing_else_is_within_reach() -> None:
    node = Member(1, ["--requirepass", "secret"])
    port = give_port(node)
    owner, stranger, listener = node.start().client(), Client(port), Client(port)
    owner.call("ACL", "SETUSER", "app", "on", ">word", "+@all")
    check_eq(stranger.call(*ASK), [b"127.0.0.1", b"%d" % node.port], "the master")
    check_says(stranger.call("AUTH", "app", "word"), "WRONGPASS")
    shown = set()
    hidden = ["cluster|slots", "sync", "replicaof", "peer-address?"]
    for name in [*map(bytes.decode, owner.call("COMMAND", "LIST")), *hidden]:
        first, *rest = words = name.split("|")
        if first not in COMMANDS:
            check_says(stranger.call(*words, "a"), "ERR unknown command")
        elif first == "client" and not OF_CLIENT.issuperset(rest):
            arity = abs(owner.call("COMMAND", "INFO", name)[0][1])
            check_says(stranger.call(*words, *"1" * (arity - 2)), "is only a Sentinel")
        else:
            shown.add(name.encode())
            for count in range(4):
                with Client(port) as client:
                    client.call(*words, *["get"] * count)
    check_eq(set(stranger.call("COMMAND", "LIST")), shown, "COMMAND LIST")
    check_eq({row[0].decode() for row in stranger.call("COMMAND")}, COMMANDS, "COMMAND")
    check_eq(stranger.call("CLIENT", "LIST").count(b"\n"), 1, "the connections that it sees")
    titles = [line for line in stranger.call("INFO", "everything").splitlines() if b"#" in line]
    check_eq(titles, [b"# Server", b"# Clients", b"# Stats", b"# Sentinel"], "INFO")
    listener.pipeline([("PSUBSCRIBE", "*"), ("SUBSCRIBE", "news")])
    owner.pipeline([("CONFIG", "SET", "notify-keyspace-events", "KEA"), ("SET", "key", 1)])
    check_eq(owner.call("PUBLISH", "news", "private"), 0, "receivers")
    check_eq(owner.call("ACL", "LOG"), [], "what strangers have put into the log")
    owner.call("CLIENT", "PAUSE", 1000 * WATCHDOG_SECONDS)
    check_eq(listener.call("PING"), [b"pong", b""], "what the subscriber gets next")


def test_it_answers_like_redis() -> None:
    real = RealSentinel(Server(REDIS).start())
    with Path(real.data, "conf").open("a") as file:
        file.write("requirepass own\n")
    real.password = "own"
    file = Path(temp_dir(), "password")
    file.write_text("own\n")
    node = Member(1, ["--requirepass", "secret", "--sentinel-requirepass-file", str(file)])
    port = give_port(node)
    check_says(Client(node.start().port).call("AUTH", "own"), "WRONGPASS")
    pair = Client(port), Client(real.start().port)
    for line in (
        "PING;ROLE;INFO;SUBSCRIBE a;SENTINEL MASTERS;HELLO 2;GET a;AUTH secret;AUTH app own;"
        "HELLO 2 AUTH default secret;PING;AUTH own;AUTH default own;AUTH a b c;HELLO 4;PING;ROLE;"
        "INFO replication;SELECT 0;ECHO a;MULTI;CONFIG GET *;CLIENT SETNAME a;CLIENT GETNAME;"
        "COMMAND INFO get;SENTINEL;SENTINEL SLAVES mymaster;SENTINEL SENTINELS mymaster;"
        "SUBSCRIBE a;PSUBSCRIBE *;ROLE;PING x;UNSUBSCRIBE;PUNSUBSCRIBE;UNSUBSCRIBE;PING"
    ).split(";"):
        check_eq(*(client.call(*line.split()) for client in pair), line)
    check_eq(*(client.call("HELLO")[8:] for client in pair), "HELLO")
    check_eq(*(c.call("INFO", "sentinel").rpartition(b":")[0] for c in pair), "INFO")
    check_says(pair[0].call("INFO", "server"), "redis_mode:sentinel", f"tcp_port:{port}")
    said = must("redis-cli", "-3", "-p", port, "-a", "own", "--no-raw", "SENTINEL", "MASTER", "x")
    check_says(said, '"name" => "x"')
    check_says(node.call("DOUGONG", "DOCTOR"), "sentinel-logins-fail")


class Cramped(Member):
    def preexec(self) -> None:
        super().preexec()
        resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, FILES))


def test_its_limits_spare_the_other_ports() -> None:
    node = Cramped(1, ["--maxclients", "5", "--sentinel-maxclients", "8"])
    port = give_port(node)
    node.start()
    held = [Client(port) for _ in range(8)]
    check_says(Client(port).read(), "max number of clients")
    crowd = [Client(port) for _ in range(FILES)]
    check_eq(node.call("SET", "a", 1), "OK", "a write beside the crowd")
    for client in crowd:
        check_says(client.read(), "max number of clients")
    check("accept_paused" not in node.said(), "the crowd has used up the files")
    check_says(node.call("DOUGONG", "DOCTOR"), "sentinel-port-full")
    text = b"x" * (COMMAND_BYTES - len(Client.encode("PING", "x" * 1000)) + 1000)
    check_eq(held[0].pipeline([("PING", text)] * 20), [text] * 20, "the longest commands")
    check_says(held[0].call("PING", text + b"x"), "too long for a Sentinel")
    held[1].send(b"*1\r\n?\r\n")
    check_says(held[1].read(), "Protocol error")
    check_says(held[2].call("SUBSCRIBE", "x" * (CHANNEL_BYTES + 1)), "ERR a Sentinel takes")
    for client in held[2:4]:
        replies = client.pipeline([("SUBSCRIBE", n) for n in range(SUBSCRIPTIONS + 1)])
        check_eq(replies[-2][2], SUBSCRIPTIONS, "subscriptions")
        check_says(replies[-1], "ERR a Sentinel takes")
    check_says(held[4].call("SUBSCRIBE", "a"), "128 from all")
    check_eq(node.stop(), 0, "exit status")


def test_ports_come_one_by_one_and_outlast_the_majority() -> None:
    cluster = Members(3, 1, ["--requirepass", "secret", *node_files()])
    first, second, third = cluster.nodes
    with_tls = {node.port: free_port() for node in cluster.nodes}
    for node in cluster.nodes:
        node.options += ["--tls-port", str(with_tls[node.port])]
    port, tls_port = give_port(first), give_port(first, "--listen-sentinel-tls")
    first.options += ["--sentinel-requirepass", "own"]
    cluster.start()
    asker, listener = (Client(port, SECONDS, password="own") for _ in range(2))
    listener.call("PSUBSCRIBE", "*")
    check_eq(others(asker), [], "the other Sentinels")
    second.kill()
    give_port(second)
    announced, second_tls = free_port(), give_port(second, "--listen-sentinel-tls")
    second.options += ["--announce-sentinel-port", str(announced)]
    second.start()
    await_event(listener, "+sentinel", f" {announced} @ mymaster ")
    await_others(asker, announced)
    await_others(first.client(), second.port, third.port)
    check_eq(facts_of(asker.call("SENTINEL", "MASTER", "x"))["num-other-sentinels"], "1", "MASTER")
    with TlsClient(second_tls) as client:
        await_others(client, tls_port)
        check(int(client.call(*ASK)[1]) in with_tls.values(), "the master has no TLS")
    second.kill()
    await_event(listener, "+sdown", f" {announced} @ mymaster ")
    third.kill()
    wait_until(lambda: "IDONTKNOW" in asker.call(*ASK), SECONDS, "the node knows no master")
    with Client(port, password="own") as late:
        check_says(late.call("INFO"), "status=sdown")
        check_eq(late.call("SUBSCRIBE", SWITCH)[2], 1, "a subscription in the outage")
        third.start()
        await_event(late, SWITCH, "mymaster 127.0.0.1 ")


@long("src/ports/sentinel/")
def test_the_events_of_a_failover() -> None:
    cluster = Members(3, 1, PATIENT)
    ports = [give_port(node) for node in cluster.nodes]
    leader = cluster.start().leader()
    at = leader.number % 3
    listener = Client(ports[at], SECONDS)
    cluster.nodes[at].call(*ASK[:2], "private")
    listener.call("PSUBSCRIBE", "*")
    check_eq(leader.stop(), 0, "exit status")
    master = f"master mymaster 127.0.0.1 {leader.port}"
    await_event(listener, "+sdown", master)
    check_eq(listener.read()[2:], [b"+odown", master.encode()], "the second event")
    switches = [[SWITCH.encode(), switch(leader.port, n.port).encode()] for n in cluster.living()]
    check(listener.read()[2:] in switches, "the third event is no switch")


@long("src/ports/sentinel/port")
def test_clients_that_never_read_are_dropped() -> None:
    node = Member(1)
    port = give_port(node)
    node.start()
    asker, *deaf = (Client(port) for _ in range(41))
    for client in deaf:
        with suppress(ConnectionError):
            client.send((b"COMMAND DOCS" + b" sentinel" * 450 + b"\r\n") * 8)
    wait_until(lambda: b"clients:41" not in asker.call("INFO"), SECONDS, "some are dropped")
    check_eq(node.call("SET", "a", 1), "OK", "a write")


@long("src/ports/sentinel/", "src/base/config/options_siblings")
def test_siblings_are_one_sentinel() -> None:
    both = servers([2, 2], ["--sentinel-requirepass", "own"])
    ports = [give_port(server) for server in both]
    start(both)
    clients = [Client(ports[0], password="own") for _ in range(4)]
    check_eq(len({client.call("SENTINEL", "MYID") for client in clients}), 2, "nodes that answer")
    for client in clients:
        await_others(client, ports[1])
    await_others(both[0].client(), both[1].port)


if __name__ == "__main__":
    run(
        [
            test_nothing_else_is_within_reach,
            test_it_answers_like_redis,
            test_its_limits_spare_the_other_ports,
            test_ports_come_one_by_one_and_outlast_the_majority,
            test_the_events_of_a_failover,
            test_clients_that_never_read_are_dropped,
            test_siblings_are_one_sentinel,
        ],
        WATCHDOG_SECONDS,
    )
