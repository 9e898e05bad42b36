#!/usr/bin/env python3
"""What monitors see at the ZooKeeper port, and what the log and the doctor say of lockouts."""

import contextlib
import os
import re
import signal
import socket
import ssl
from collections.abc import Sequence
from typing import Any

import helpers  # noqa: F401
import certificates
import siblings
import zk
from lib import REPLY_SECONDS, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import Member, Members, check_says, facts_of

WATCHDOG_SECONDS = 400
WAIT_SECONDS = 60
NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n"
PUBLIC = "srvr stat mntr conf cons dirs wchs".split()
PRIVATE = "wchc wchp dump crst srst".split()
SOURCES = "src/node/zookeeper/", "src/ports/front/zookeeper/"
# Go's client and Datadog need these fields in this order.
TOTALS = (
    r"Latency min/avg/max: \d+/[\d.]+/\d+\nReceived: \d+\nSent: \d+\nConnections: \d+\n"
    r"Outstanding: \d+\nZxid: 0x\w+\nMode: \w+\nNode count: \d+\n"
)
TIMES = r",lresp=\d{13},llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)\n"


def give_port(node: Any, option: str = "--listen-zookeeper") -> int:
    node.zk_port = port = free_port()
    node.options += [option, f"127.0.0.1:{port}"]
    return int(port)


def lone_node(*options: str) -> tuple[Member, int]:
    node = Member(1, options)
    port = give_port(node)
    node.start()
    wait_until(lambda: zk.word(port, "isro") == "rw", WAIT_SECONDS, "it serves")
    return node, port


def mntr(port: int) -> dict[str, str]:
    return dict(re.findall(r"(?m)^zk_(\w+)\t(.+)$", zk.word(port, "mntr")))


def members_of(port: int) -> list[str]:
    return re.findall(r"server\.(\d)", zk.word(port, "conf"))


def has(figures: dict[str, str], **wanted: object) -> bool:
    return all(figures.get(name) == str(value) for name, value in wanted.items())


def await_ensemble(ports: Sequence[int], **wanted: int) -> None:
    """As Solr does, this expects one leader that counts all others that answer."""

    def is_whole() -> bool:
        members = [mntr(port) for port in ports]
        leaders = [member for member in members if has(member, server_state="leader")]
        counts = dict.fromkeys(["followers", "learners", "synced_followers"], len(ports) - 1)
        return all(members) and len(leaders) == 1 and has(leaders[0], **(counts | wanted))

    wait_until(is_whole, WAIT_SECONDS, f"an ensemble of {len(ports)} with {wanted}")


def is_refused(port: int, **more: Any) -> bool:
    with contextlib.suppress(ConnectionError, EOFError, ssl.SSLError), zk.Client(port, **more):
        return False
    return True


def is_open(port: int) -> bool:
    with contextlib.suppress(ConnectionError):
        return bool(zk.word(port, "ruok") == "imok")
    return False


def finding(node: Member, name: str = "zookeeper-locked-out") -> dict[str, Any]:
    found = map(facts_of, facts_of(node.call("DOUGONG", "DOCTOR"))["findings"])
    return next((one for one in found if one["id"] == name), {})


def check_named(node: Member, text: str, name: str = "zookeeper-locked-out") -> None:
    node.wait_said(text)
    wait_until(lambda: text in finding(node, name).get("what", ""), WAIT_SECONDS, text)


def test_the_words_of_one_node() -> None:
    node, port = lone_node()
    check_says(zk.word(port, "srvr"), "Zxid: 0x0\nMode: leader\nNode count: 4\n", "-1/-1/-1\n")
    client = zk.Client(port)
    client.ok(zk.create("/a", bytes(5000), mode=zk.EPHEMERAL))
    client.ok(zk.get("/a", watch=True))
    sid = f"{client.session:#x}"
    line = rf" /127.0.0.1:{client.socket.getsockname()[1]}\[1\]\(queued=0,recved=3,sent=3"
    for word, pattern in {
        "ruok": "^imok$",
        "envi": f"\nzookeeper.version=3.8.0-(.*\n)+os.arch={os.uname().machine}\n",
        "conf": f"^clientPort={port}\n(.+=.+\n)+membership: \nserver.1={node.peer()}:.*\nversion=",
        "srvr": rf" UTC\n{TOTALS}Proposal sizes last/min/max: (5\d\d\d)/\d+/\1\n",
        "stat": rf"Clients:\n{line}\)\n\n{TOTALS}",
        "cons": rf"^{line},sid={sid},lop=GETD,est=\d{{13}},to=40000,lcxid=0x2,"
        f"lzxid={client.zxid:#x}{TIMES}",
        "dirs": r"^datadir_size: \d+\nlogdir_size: [1-9]\d*\n",
        "wchs": "^1 connections watching 1 paths\nTotal watches:1\n",
        "wchc": f"^{sid}\n\t/a\n\n",
        "wchp": f"^/a\n\t{sid}\n\n",
        "dump": rf"\(1\):\n{sid}\t40000ms\n.*\n.*\(1\):\n{sid}:\n\t/a\nConn.*\n.*Id: {sid}\n",
        "hash": "^hash is not executed because it is not in the whitelist.\n",
    }.items():
        answer = zk.word(port, word)
        check(re.search(pattern, answer), f"{word} says {answer!r}")
    figures = mntr(port)
    ones = "watch_count ephemerals_count global_sessions cnt_readlatency quorum_size".split()
    check(has(figures, **dict.fromkeys(ones, 1), znode_count=5, synced_followers=0), figures)
    check(has(figures, packets_received=3, packets_sent=3, outstanding_requests=0), figures)
    files = int(figures["open_file_descriptor_count"])
    check(5 < files < int(figures["max_file_descriptor_count"]), figures)

    check_eq(zk.word(port, "srst"), "Server stats reset.\n", "srst")
    check_eq(zk.word(port, "crst"), "Connection stats reset.\n", "crst")
    check_says(zk.word(port, "stat"), "recved=0,sent=0)", "Received: 0\nSent: 0\n")
    for _ in range(70):
        with zk.Client(port) as other:
            other.ok(zk.create("/b", mode=zk.EPHEMERAL | zk.SEQUENTIAL))
    check_eq(zk.word(port, "dump").count(":\n\t/b"), 70, "the ephemerals of many sessions")
    with socket.create_connection(("127.0.0.1", port), REPLY_SECONDS) as netcat:
        netcat.sendall(b"isro\n")
        netcat.shutdown(socket.SHUT_WR)
        check_eq(netcat.recv(9), b"rw", "the answer after the end of the input")


def test_strangers_see_only_figures() -> None:
    node, port = lone_node("--requirepass", "secret")
    client = zk.Client(port)
    check_eq(client.call(zk.auth("default:wrong")).error, 0, "a wrong digest")
    client.pipeline([zk.get("/")] * 3)
    check_named(node, "(--requirepass) and no usable --zookeeper-user", "logins-fail")
    client = zk.Client(port)
    client.ok(zk.auth("default:secret"))
    client.ok(zk.create("/hidden", mode=zk.EPHEMERAL))
    client.ok(zk.get("/hidden", watch=True))
    answers = "".join(zk.word(port, word) for word in [*PUBLIC, "envi"])
    for secret in "hidden", "sid=", "127.0.0.1", str(node.data), "os.":
        check(secret not in answers, f"a stranger sees {secret}")
    for word in PRIVATE:
        check_says(zk.word(port, word), "not in the whitelist")
    check(has(mntr(port), ephemerals_count=1, cnt_readlatency=1), "the figures")


def test_followers_and_the_loss_of_the_majority() -> None:
    cluster = Members(3, 1, ["--request-timeout", "10m"])
    ports = [give_port(node) for node in cluster.nodes]
    first, second, third = cluster.start().nodes
    await_ensemble(ports, quorum_size=3, synced_non_voting_followers=0)
    third.kill()
    await_ensemble(ports[:2])
    second.kill()
    check(is_refused(ports[0]), "a node without a majority gives a session")
    first.wait_said("connection dropped: this node reaches no majority")
    for word in PUBLIC + PRIVATE:
        check_eq(zk.word(ports[0], word), NOT_SERVING, word)
    first.kill()
    first.options += ["--requirepass", "secret"]
    first.spawn()
    wait_until(lambda: is_open(ports[0]), WAIT_SECONDS, "the port is open")
    check_eq(zk.word(ports[0], "isro"), "null", "a word that waits for the users")
    check(is_refused(ports[0]), "a node that starts alone gives a session")


@long(*SOURCES)
def test_more_nodes_than_voters() -> None:
    cluster = Members(3, 1, ["--spread-after", "1h"]).start()
    ports = []
    for options in ["--non-voting"], [], []:
        node = cluster.guest(cluster.nodes[0].peer())
        node.options += options
        ports.append(give_port(node))
        node.start()
    await_ensemble(ports, synced_followers=1, synced_observers=1)
    check(has(mntr(ports[0]), server_state="observer"), "the mode of a non-voting node")
    zk.Client(ports[0]).ok(zk.create("/a", mode=zk.EPHEMERAL))
    for port in ports:
        wait_until(lambda: has(mntr(port), global_sessions=1), WAIT_SECONDS, "the session")
        check_says(zk.word(port, "dump"), "\t/a\n")
        # A node that has just joined takes the others for members until it has met them.
        wait_until(lambda: members_of(port) == [*"456"], WAIT_SECONDS, "the members")
    cluster.nodes[4].process.send_signal(signal.SIGSTOP)
    await_ensemble(ports[::2], synced_followers=0)


@long(*SOURCES)
def test_siblings_answer_as_one() -> None:
    servers = siblings.servers([2, 2, 2], [])
    ports = [give_port(server) for server in servers]
    siblings.start(servers)
    await_ensemble(ports)
    for port in ports:
        ids = {re.findall("serverId=.*", zk.word(port, "conf"))[0] for _ in range(4)}
        check_eq(len(ids), 1, "the ids of one server")
    clients = [zk.Client(ports[0]) for _ in range(4)]

    def all_count(handshakes: int) -> bool:
        return all(has(mntr(ports[0]), connection_request_count=handshakes) for _ in range(2))

    wait_until(lambda: all_count(len(clients)), WAIT_SECONDS, "the sum of both siblings")
    zk.word(ports[0], "srst")
    wait_until(lambda: all_count(0), WAIT_SECONDS, "both are reset")
    for server in servers[1:]:
        server.kill_with_nodes()
    check(is_refused(ports[0]) and is_refused(ports[0]), "a session without a majority")


def test_a_user_that_locks_clients_out_is_named() -> None:
    node, port = lone_node("--zookeeper-user", "app")
    for rule, text in (
        ("", "there is no such"),
        ("off", "that user is off"),
        ("-@all", "that user may"),
    ):
        if rule:
            node.call("ACL", "SETUSER", "app", rule)
        check_named(node, f"has --zookeeper-user app, but {text}")
        check_eq(node.call(*finding(node)["mend"].split("`")[1].split()), "OK", "the advice")
        wait_until(lambda: not finding(node), WAIT_SECONDS, "the finding ends")
        zk.Client(port).ok(zk.set_data("/", b""))
    node.call("ACL", "SETUSER", "app", "-zk|write")
    zk.Client(port).pipeline([zk.create("/a")] * 3)
    check_named(node, "--zookeeper-user app needs ~/ +zk|write", "permission-denied")


def test_other_settings_are_named() -> None:
    node, port = lone_node(*[f"--zookeeper-{end}-session-timeout=120" for end in ("min", "max")])
    check_named(node, "--zookeeper-max-session-timeout")
    node.call("ACL", "SETUSER", "default", "resetkeys", "~app:*")
    check_named(node, "no user who can log in may read")
    for _ in range(2):
        check(is_refused(port, tls=certificates.client_context()), "TLS at the plain port")
    check_named(node, "needs --listen-zookeeper-tls", "tls-refused")
    with node.client() as admin:
        admin.call("CONFIG", "SET", "maxclients", 1)
        check(is_refused(port), "a client beyond maxclients")
    node.wait_said("as maxclients allows")


@long(*SOURCES, "src/node/node_tls.c")
def test_settings_of_ports_and_restores_are_named() -> None:
    node = Member(1, ["--zookeeper-user", "default"])
    node.start()
    check_named(node, "no --listen-zookeeper")
    backup = f"{temp_dir()}/backup"
    node.verb("backup", backup)

    node = Member(
        1, ["--await-restore", "--tls-port", str(free_port()), *certificates.node_files()]
    )
    port, secure = give_port(node), give_port(node, "--listen-zookeeper-tls")
    node.spawn()
    node.wait_said("ready listen")
    check(is_refused(port), "a session before the restore")
    node.wait_said("--await-restore waits")
    node.verb("restore", backup, "--lock-delay", "10m")
    check(is_refused(port), "a session in the lock delay")
    node.wait_said("during the --lock-delay")
    check(is_refused(secure) and is_refused(secure), "a session without TLS")
    check_named(node, "--listen-zookeeper-tls demands TLS", "tls-refused")
    node.stop()
    node.options += ["--port", "0"]
    node.spawn()
    node.wait_said("--port 0, which closes --listen-zookeeper")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
