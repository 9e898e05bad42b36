#!/usr/bin/env python3
"""The ZooKeeper port: handshakes, order, moving sessions, elections, stops, limits, users and TLS."""

import contextlib
import signal
import socket
import struct
import types

import helpers  # noqa: F401
import certificates
import zk
from lib import REPLY_SECONDS, Server, check, check_eq, free_port, long, run, wait_until

MIB = 1 << 20


def lone_node(*more, option="--listen-zookeeper"):
    port = free_port()
    node = Server(node_options=[option, f"127.0.0.1:{port}", *more]).start()
    node.zk_port = port
    return node


def is_closed(action):
    try:
        action()
        return False
    except (EOFError, ConnectionError):
        return True


def until_close(port, data):
    with socket.create_connection(("127.0.0.1", port), REPLY_SECONDS) as raw:
        raw.sendall(data)
        return b"".join(iter(lambda: raw.recv(1 << 16), b""))


def errors(client, *requests):
    return [reply.error for reply in client.pipeline(requests)]


def test_reads_of_any_size_keep_their_places_among_writes():
    node = lone_node()
    client = zk.Client(node.zk_port)
    client.ok(zk.create("/n"))
    for sizes in [10] * 600, [10] * 40 + [50_000] + [10] * 40, [10, 20_000] * 10:
        values = [(b"%d" % n).ljust(size) for n, size in enumerate(sizes)]
        requests = [
            r for v in values for r in (zk.set_data("/n", v), zk.get("/n"), zk.exists("/n"))
        ]
        first = client.ok(zk.exists("/n")).version + 1
        replies = [reply.value for reply in client.pipeline(requests)]
        check([data for data, _ in replies[1::3]] == values, "a read has missed its place")
        versions = [stat.version - first for stat in replies[2::3]]
        check_eq(versions, list(range(len(sizes))), "the versions")


def test_handshakes_and_bad_input():
    port = lone_node().zk_port
    for asked, granted in (-1, 4000), (3999, 4000), (12345, 12345), (40001, 40000):
        check_eq(zk.Client(port, asked).timeout_ms, granted, f"the timeout for {asked}")
    first = zk.Client(port)
    first.ok(zk.create("/e", mode=zk.EPHEMERAL))

    def like_first(**changes):
        return zk.Client(port, resume=types.SimpleNamespace(**{**vars(first), **changes}))

    for wrong in {"password": bytes(16)}, {"password": None}, {"session": 7}, {"session": -1}:
        refused = like_first(**wrong)
        check_eq((refused.session, refused.timeout_ms), (0, 0), wrong)
        check(is_closed(refused.read), "an expired session keeps its connection")
    check(is_closed(lambda: like_first(zxid=1 << 62)), "a client from the future is served")
    check_eq(errors(first, zk.Request(16), zk.Request(4), zk.PING), [-123, -5, 0], "mild errors")
    check_eq(like_first().ok(zk.ephemerals()), ["/e"], "the moved session's nodes")
    check(is_closed(first.read), "the old connection stays")

    hello = zk.sized(struct.pack(">iqiqi", 0, 0, 40000, 0, 0))
    old = until_close(port, hello + zk.sized(zk.i32(1, -11)))
    check_eq((old[:4], len(old)), (zk.i32(36), 60), "no read-only flag, and a pipelined close")
    for junk in b"*1\r\n$4\r\nPING\r\n", b"GET / HTTP/1.1\r\n", zk.i32(-1), zk.sized(b"abc"):
        check_eq(until_close(port, junk), b"", junk)
    for junk in zk.i32(MIB), zk.sized(b"1234567"):
        check_eq(len(until_close(port, hello + junk)), 40, junk)
    for request, error in [
        (zk.Request(77), zk.UNIMPLEMENTED),
        (zk.Request(1000), zk.UNIMPLEMENTED),
        (zk.Request(zk.SASL, zk.sized(b"ticket")), zk.AUTH_FAILED),
        (zk.auth("x", "unknown"), zk.AUTH_FAILED),
    ]:
        client = zk.Client(port)
        check_eq(errors(client, zk.sync(), request), [0, error], request)
        check(is_closed(client.read), f"open after {request}")
    logins = [zk.auth(f"user{i}:x") for i in range(32)]
    check_eq(errors(zk.Client(port), *logins), [0] * 31 + [zk.AUTH_FAILED], "many identities")
    room = MIB - 1 - 8 - len(zk.create("/large").body)
    zk.Client(port).ok(zk.create("/large", bytes(room)))


def test_the_range_of_timeouts_can_be_set():
    options = "--zookeeper-min-session-timeout=30000", "--zookeeper-max-session-timeout=90000"
    port = lone_node(*options).zk_port
    for asked, granted in (29999, 30000), (60000, 60000), (90001, 90000):
        check_eq(zk.Client(port, asked).timeout_ms, granted, f"the timeout for {asked}")
    conf = zk.word(port, "conf")
    check("minSessionTimeout=30000\nmaxSessionTimeout=90000\n" in conf, conf)


def counting(path, count):
    return [zk.set_data(path, b""), zk.PING, zk.exists(path)] * count


def check_counted(client, path, count):
    before = client.ok(zk.exists(path)).version
    replies = client.pipeline(counting(path, count))
    check_versions(replies, before)


def check_versions(replies, before):
    """Pings pass the others while those stand still, so they have no fixed places."""
    check(all(reply.error == 0 for reply in replies), "an error in a pipeline")
    versions = [reply.value.version for reply in replies if reply.value]
    wanted = [before + 1 + i // 2 for i in range(len(versions))]
    check_eq(versions, wanted, "the versions that a pipeline sees")


def test_an_election_drops_no_connection_and_ends_no_session():
    cluster = zk.Cluster(more=["--request-timeout", "60000"]).start()
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    follower = next(node for node in cluster.nodes if node is not leader)
    stays, moves = zk.Client(follower.zk_port), zk.Client(leader.zk_port)
    stays.ok(zk.create("/stays", mode=zk.EPHEMERAL))
    moves.ok(zk.create("/moves", mode=zk.EPHEMERAL))
    stays.send(*counting("/stays", 100))
    replies = [stays.read()]
    leader.kill()
    stays.send(*counting("/stays", 10))
    check_versions(replies + [stays.read() for _ in range(329)], 0)
    moved = zk.Client(follower.zk_port, resume=moves)
    check_eq(moved.ok(zk.ephemerals()), ["/moves"], "the nodes of the session that has moved")
    moved.close()
    check_eq(stays.ok(zk.children("/")), ["stays", "zookeeper"], "the nodes after a close")


def test_users_over_tls():
    node = lone_node(
        *["--tls-port", str(free_port()), *certificates.node_files()],
        *["--io-threads", "2", "--io-threads-always-active"],
        option="--listen-zookeeper-tls",
    )

    def connect(*secrets, **more):
        client = zk.Client(node.zk_port, tls=certificates.client_context(), **more)
        client.pipeline([zk.auth(secret) for secret in secrets])
        return client

    def may(client):
        tries = zk.get("/"), zk.set_data("/", b""), zk.get("/private")
        return "".join({0: "y", zk.NO_AUTH: "n"}[error] for error in errors(client, *tries))

    check(is_closed(lambda: zk.Client(node.zk_port)), "a client without TLS is served")
    connect().ok(zk.create("/private", acl=[(zk.ALL, "digest", zk.digest("own:er"))]))
    check_eq(may(connect("default:any")), "yyn", "an open user must not pass ACLs")
    admin = node.client()
    for rules in "app on >p ~/ +zk|read +zk|write", "default >p":
        check_eq(admin.call("ACL", "SETUSER", *rules.split()), "OK", rules)
    for secrets, wanted in [
        (["nobody"], "nnn"),
        (["app:p"], "yyn"),
        (["app:wrong", "own:er"], "nnn"),
        (["own:er", "app:p"], "yyy"),
        (["default:p"], "yyy"),
    ]:
        check_eq(may(connect(*secrets)), wanted, secrets)
    late = zk.set_watches(0, exist=["/no"]), zk.get("/"), zk.get("/private"), zk.auth("app:p")
    check_eq(errors(connect(), *late), [0, 0, zk.NO_AUTH, 0], "requests before the login")
    client = connect("app:p")
    for rules, wanted in ("-@write", "ynn"), ("resetkeys ~app:* +@all", "nnn"):
        admin.call("ACL", "SETUSER", "app", *rules.split())
        check(is_closed(client.read), "a connection outlasts its rights")
        client = connect("app:p", resume=client)
        check_eq(may(client), wanted, rules)
    log = str(admin.call("ACL", "LOG"))
    check("zk|write" in log and "AUTH" in log, log)


@long("src/ports/front/zookeeper/", "src/gateway/session/foreign.c")
def test_a_user_without_a_login():
    node = lone_node("--zookeeper-user", "guest")
    admin = node.client()
    for rules, error in (None, zk.NO_AUTH), ("off ~* +@all", zk.NO_AUTH), ("on", 0):
        if rules:
            admin.call("ACL", "SETUSER", "guest", *rules.split())
        client = zk.Client(node.zk_port)
        check_eq(errors(client, zk.create("/a", acl=[(zk.ALL, "ip", "10.0.0.1")])), [error], rules)
    check_eq(errors(client, zk.get("/a")), [zk.NO_AUTH], "only a login passes ACLs")
    check("cmd=zk|read user=guest" in str(admin.call("CLIENT", "LIST")), "not in CLIENT LIST")
    admin.call("ACL", "DELUSER", "guest")
    check(is_closed(client.read), "a connection outlasts its user")


@long("src/ports/front/")
def test_limits_on_clients_and_memory():
    node = lone_node("--buffer-memory", "16mb")
    admin, greedy, other = node.client(), zk.Client(node.zk_port), zk.Client(node.zk_port)
    greedy.ok(zk.create("/large", bytes(MIB // 4)))
    before = node.memory_bytes("VmHWM")
    greedy.send(*[zk.get("/large")] * 2000)
    for _ in range(100):
        check_counted(other, "/", 1)
    check(all(greedy.read().error == 0 for _ in range(2000)), "a slow reader loses replies")
    grown = node.memory_bytes("VmHWM") - before
    check(grown < 100 * MIB, f"500 MiB of replies have taken {grown} bytes")
    hoarders = [zk.Client(node.zk_port) for _ in range(40)]
    for hoarder in hoarders:
        with contextlib.suppress(ConnectionError):
            hoarder.socket.sendall(zk.i32(MIB - 1) + bytes(MIB - 2))
    wait_until(lambda: "memory exhausted" in certificates.log_of(node), 30, "an eviction")
    check_counted(other, "/", 7000)
    check_eq(admin.call("CONFIG", "SET", "maxclients", 3), "OK", "the limit")
    check(is_closed(lambda: zk.Client(node.zk_port)), "a client beyond maxclients is served")


@long("src/ports/front/zookeeper/")
def test_a_split_and_a_rolling_restart_lose_no_reply():
    cluster = zk.Cluster(more=["--request-timeout", "60000"]).start()
    client = zk.Client(cluster.nodes[0].zk_port)
    client.ok(zk.create("/e", mode=zk.EPHEMERAL))
    admin = cluster.nodes[0].client()
    wait_until(lambda: isinstance(admin.call("DOUGONG", "SPLIT"), list), 60, "a plan")
    while 2 not in cluster.leaders():
        check_counted(client, "/e", 200)
    for node, following in zip(cluster.nodes, cluster.nodes[1:] + cluster.nodes):
        before = client.ok(zk.exists("/e")).version
        client.send(*counting("/e", 50))
        replies = [client.read()]
        node.process.send_signal(signal.SIGTERM)
        while not is_closed(lambda: replies.append(client.read())):
            pass
        check_versions(replies, before)
        client = zk.Client(following.zk_port, resume=client)
        answered = (sum(1 for reply in replies if reply.value) + 1) // 2
        check_eq(client.ok(zk.exists("/e")).version, before + answered, "the executed writes")
        check_eq(node.wait(), 0, "exit status")
        node.start()
        cluster.wait_ready()


@long("src/ports/front/zookeeper/")
def test_a_drained_node_goes_on_serving():
    cluster = zk.Cluster(4, more=["--request-timeout", "60000"]).start()
    node = cluster.nodes[cluster.leaders()[1] - 1]
    client, admin = zk.Client(node.zk_port), node.client()
    client.ok(zk.create("/e", mode=zk.EPHEMERAL))
    wait_until(lambda: admin.call("DOUGONG", "DRAIN", node.number) == "OK", 60, "the order")

    def is_drained():
        check_counted(client, "/e", 20)
        return cluster.rows(node, "NODES")[node.number - 1]["replicas"] == 0

    wait_until(is_drained, 120, "the drain")
    client.ok(zk.get("/e", watch=True))
    check_counted(client, "/e", 20)
    check_eq(client.events, [(zk.DATA, "/e")], "the events")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 300)
