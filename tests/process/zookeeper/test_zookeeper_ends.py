#!/usr/bin/env python3
"""Sessions end with a close whose sender does not wait for the reply, and with their users."""

import contextlib
import itertools
import signal
import socket
import struct

import helpers  # noqa: F401
import certificates
import zk
import zk_sasl
from lib import Server, check, check_eq, free_port, long, run, wait_until

# No session runs out by itself while a test waits.
TIMEOUT_MS = 600_000
OPTIONS = [f"--zookeeper-max-session-timeout={TIMEOUT_MS}", "--request-timeout=60000"]
WRITES = 20
NAMES = (f"/n{n}" for n in itertools.count())


def lone_node(*more: str) -> Server:
    port = free_port()
    node = Server(node_options=[f"--listen-zookeeper=127.0.0.1:{port}", *OPTIONS, *more]).start()
    node.zk_port = port
    return node


def holder(port: int, *first: zk.Request, timeout_ms: int = TIMEOUT_MS, **more) -> zk.Client:
    client = zk.Client(port, timeout_ms, **more)
    client.path = next(NAMES)
    lock = zk.create(client.path + "/lock", mode=zk.EPHEMERAL)
    replies = client.pipeline([*first, zk.create(client.path), lock])
    check_eq(replies[-1].error, 0, "taking the lock")
    return client


def send_close(client: zk.Client) -> None:
    """Each write needs the one before it."""
    pairs = [(zk.get(client.path), zk.set_data(client.path, b"", n)) for n in range(WRITES)]
    client.send(*itertools.chain(*pairs), zk.CLOSE)


def reset(sock: socket.socket) -> None:
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


def half_close(sock: socket.socket) -> None:
    sock.shutdown(socket.SHUT_WR)


@contextlib.contextmanager
def frozen(*nodes: Server):
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    yield
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


def await_end(observer: zk.Client, client: zk.Client) -> int:
    """Returns how many of the client's writes have taken effect."""
    wait_until(lambda: not observer.ok(zk.children(client.path)), 60, f"the end of {client.path}")
    return observer.ok(zk.exists(client.path)).version


def test_a_close_counts_however_the_socket_ends() -> None:
    for threads in ["--io-threads=1"], ["--io-threads=2", "--io-threads-always-active"]:
        tls_port = free_port()
        tls = [f"--tls-port={free_port()}", f"--listen-zookeeper-tls=127.0.0.1:{tls_port}"]
        node = lone_node(*threads, *tls, *certificates.node_files())
        observer = zk.Client(node.zk_port)
        ports = (node.zk_port, None), (tls_port, certificates.client_context())
        endings = reset, socket.socket.close, half_close
        for (port, context), end, asleep in itertools.product(ports, endings, ([node], [])):
            client = holder(port, tls=context)
            with frozen(*asleep):
                send_close(client)
                end(client.socket)
            check_eq(await_end(observer, client), WRITES, "the writes before the close")


def test_a_close_behind_unread_replies_or_a_handshake() -> None:
    node = lone_node()
    node.client().call("ACL", "SETUSER", "default", ">p")
    login = zk.auth("default:p")
    observer, greedy, hasty = (holder(node.zk_port, login) for _ in range(3))
    observer.ok(zk.create("/large", bytes(200_000)))
    greedy.send(*[zk.get("/large")] * 100)
    send_close(greedy)
    greedy.read()
    greedy.drop()
    check_eq(await_end(observer, greedy), WRITES, "the writes behind unread replies")

    hasty.socket = socket.create_connection(("127.0.0.1", node.zk_port))
    hasty.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    hello = struct.pack(">iqiq", 0, 0, TIMEOUT_MS, hasty.session) + zk.sized(hasty.password)
    with frozen(node):
        hasty.socket.sendall(zk.sized(hello))
        hasty.send(login)
        send_close(hasty)
        reset(hasty.socket)
    check_eq(await_end(observer, hasty), WRITES, "the writes behind a handshake")


def test_closes_and_users_in_a_cluster() -> None:
    cluster = zk.Cluster(more=OPTIONS).start()
    first, second, third = cluster.nodes
    observer, admin = zk.Client(second.zk_port, TIMEOUT_MS), second.client()
    check_eq(admin.call("ACL", "SETUSER", "app", "on", ">p", "~*", "+@all"), "OK", "the user")
    away = holder(second.zk_port, zk.auth("app:p"))
    away.drop()
    check_eq(admin.call("ACL", "DELUSER", "app"), 1, "deleted users")
    wait_until(lambda: zk.Client(third.zk_port, resume=away).session == 0, 60, "the revocation")
    check_eq(observer.ok(zk.children(away.path)), ["lock"], "a lock within its timeout")

    client = holder(first.zk_port)
    send_close(client)
    client.read()
    client.drop()
    first.process.send_signal(signal.SIGTERM)
    await_end(observer, client)
    check_eq(first.wait(), 0, "exit status")


@long("src/ports/front/zookeeper/")
def test_a_close_outlasts_an_election_and_a_kill_but_not_a_move() -> None:
    cluster = zk.Cluster(more=OPTIONS).start()
    leader = cluster.nodes[cluster.leaders()[1] - 1]
    gateway, other = (node for node in cluster.nodes if node is not leader)
    leaves, killed, stale = (holder(gateway.zk_port) for _ in range(3))
    admin, source = gateway.client(), "%s:%d" % killed.socket.getsockname()
    with frozen(gateway):
        moved = zk.Client(other.zk_port, TIMEOUT_MS, resume=stale)
        leader.kill()
        for client in leaves, killed, stale:
            client.send(zk.PING)
            send_close(client)
        reset(leaves.socket)
    check_eq(moved.session, stale.session, "the session that has moved")
    # The command reaches all nodes, and a connection to another one may have the same address.
    admin.call("CLIENT", "KILL", "ADDR", source, "LADDR", f"127.0.0.1:{gateway.zk_port}")
    check_eq(await_end(moved, leaves), WRITES, "the writes before the close")
    await_end(moved, killed)
    check_eq(moved.ok(zk.children(stale.path)), ["lock"], "the lock of a session that has moved")


@long("src/ports/front/zookeeper/", "src/gateway/session/admission.c")
def test_sessions_without_a_login_end_when_one_is_needed() -> None:
    for options, change in [
        (["--zookeeper-user=guest"], "ACL SETUSER guest off"),
        ([], "ACL SETUSER default >p"),
    ]:
        node = lone_node(*options)
        admin = node.client()
        admin.call("ACL", "SETUSER", "guest", "on", "~*", "+@all")
        client = holder(node.zk_port, timeout_ms=4000)
        admin.call(*change.split())
        wait_until(lambda: zk.Client(node.zk_port, 4000, client).session == 0, 60, change)
        admin.call("ACL", "SETUSER", "default", ">p")
        await_end(holder(node.zk_port, zk.auth("default:p")), client)


@long("src/ports/front/zookeeper/")
def test_sessions_of_sasl_end_with_their_user_or_password() -> None:
    node = lone_node()
    admin = node.client()
    admin.call("ACL", "SETUSER", "default", ">p")
    for change, timeout_ms in ("off", TIMEOUT_MS), ("resetpass", 4000):
        admin.call("ACL", "SETUSER", "app", "on", ">p", "~/", "+zk|read")
        client = zk.Client(node.zk_port, timeout_ms)
        check(zk_sasl.log_in(client, "app", "p"), "the login fails")
        client.drop()
        admin.call("ACL", "SETUSER", "app", change)

        def is_expired() -> bool:
            with zk.Client(node.zk_port, timeout_ms, client) as again:
                with contextlib.suppress(EOFError, ConnectionError):
                    check(not zk_sasl.log_in(again, "app", "p"), "the old login works")
                return again.session == 0

        wait_until(is_expired, 60, change)


def test_named_locks_are_released_by_a_client_that_hangs_up() -> None:
    node = lone_node()
    admin = node.client()
    for closes in False, True:
        session = admin.call("SESSION.OPEN", "TTL", TIMEOUT_MS).decode()
        token = admin.call("LOCK.ACQUIRE", "lock", session)[0].decode()
        last = f"SESSION.CLOSE {session}" if closes else f"LOCK.RELEASE lock {session} {token}"
        with socket.create_connection(("127.0.0.1", node.port)) as raw:
            raw.sendall(("PING\n" + "LOCK.RELEASE a b 1\nDBSIZE\n" * WRITES + last + "\n").encode())
            raw.recv(1)
        wait_until(lambda: not admin.call("LOCK.INFO", "lock"), 60, last)


def test_a_user_who_is_off_keeps_no_session_of_named_locks() -> None:
    client = lone_node().client()
    session = client.call("SESSION.OPEN", "TTL", TIMEOUT_MS)
    client.call("ACL", "SETUSER", "default", "off")
    for command in ("SESSION.KEEPALIVE", session), ("LOCK.ACQUIRE", "lock", session):
        check("NOPERM" in str(client.call(*command)), f"{command} is allowed")
    check("NOPERM" not in str(client.call("SESSION.CLOSE", session)), "it may not close")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 300)
