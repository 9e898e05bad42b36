#!/usr/bin/env python3
"""Logins by SASL and by certificates, and the passwords behind them.

tests/clients/test_zookeeper_logins.py compares the answers with ZooKeeper's.
"""

import contextlib
import hashlib
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
import zk
from certificates import await_line, log_of, must, path, tool
from lib import BINARY, check, check_eq, long, run, temp_dir, wait_until
from zk_sasl import (
    PASSWORDS,
    RIGHTS,
    SecuredZooKeeper,
    connect,
    issue,
    log_in,
    respond,
    secret_of,
    secured_node,
    set_user,
    token,
)

WATCHDOG_SECONDS = 400
WAIT_SECONDS = 60


def admits(node: Any, user: str, password: str) -> bool:
    with zk.Client(node.zk_port) as client:
        return log_in(client, user, password)


def errors(client: zk.Client, *requests: zk.Request) -> list[int]:
    return [reply.error for reply in client.pipeline(requests)]


def is_stored(node: Any, user: str, password: str) -> bool:
    """The log has each change of the users before it is acknowledged."""
    segments = Path(node.data, "log").iterdir()
    return any(secret_of(user, password) in segment.read_bytes() for segment in segments)


def guarded(count: int, groups: int, *more: str) -> zk.Cluster:
    cluster = zk.Cluster(count, groups, ["--requirepass", "sesame", *more])
    for node in cluster.nodes:
        node.password = "sesame"
    return cluster


def test_names_and_subjects_in_acls() -> None:
    node = secured_node("ann", "root")
    issue("odd", "/O=A, B=C/CN=x+UID=ü /emailAddress=a@b")
    subject = r"1.2.840.113549.1.9.1=#1603614062,CN=x+UID=ü\ ,O=A\, B\=C"
    ids = [("sasl", "ann"), ("x509", subject)]
    owner = connect(node, "ann", "odd")
    check_eq(owner.ok(zk.WHO_AM_I), [("ip", "127.0.0.1"), *ids], "the identities")
    owner.ok(zk.create("/a", acl=[(zk.ALL, "auth", "")]))
    check_eq(sorted(owner.ok(zk.get_acl("/a"))[0]), [(zk.ALL, *one) for one in ids], "the ACL")
    for who, may in [(["ann"], 1), (["root"], 1), ([None, "odd"], 1), ([None, "app"], 0), ([], 0)]:
        client = connect(node, *who)
        client.ok(zk.add_watch("/", recursive=True))
        owner.ok(zk.set_data("/a", b""))
        check_eq(errors(client, zk.get("/a")), [0 if may else zk.NO_AUTH], who)
        check_eq(len(client.events_so_far()), may, f"the events of {who}")
    client = connect(node)
    check(log_in(client, "ann", "one", authzid="root"), "an authzid is refused")
    check_eq(client.ok(zk.WHO_AM_I)[1:], ids[:1], "the identity with an authzid")

    check(not admits(node, "default", "any"), "a user without a password has proved one")
    await_line(node, "login refused", "has a password", 'user="default"')
    check(not admits(node, "ann", "r"), "a wrong password passes")
    await_line(node, "login refused", "password is wrong", 'user="ann"')
    check(b"ann" in node.client().call("ACL", "LOG")[0], "ACL LOG lacks the user")
    ticket = token(bytes.fromhex("6082020b06092a864886f712010202") + bytes(512))
    check_eq(connect(node).call(ticket)[1:], (zk.AUTH_FAILED, None), "a ticket of Kerberos")
    await_line(node, "login refused", "SASL mechanism")
    response, _ = respond(connect(node).ok(token()), "ann", "one")
    check_eq(errors(connect(node), token(), response), [0, zk.AUTH_FAILED], "a replay")


def test_which_passwords_serve() -> None:
    node = guarded(1, 1).start().nodes[0]
    client = connect(node)
    early, _ = client.pipeline([zk.get("/"), token()])
    check_eq(early.error, zk.NO_AUTH, "a request before the exchange")
    for password, wanted in ("sesame", [0, 0]), ("wrong", [zk.NO_AUTH, zk.AUTH_FAILED]):
        client = connect(node)
        response, _ = respond(client.ok(token()), "default", password)
        check_eq(errors(client, zk.get("/"), response), wanted, "a request within the exchange")

    set_user(node, "app", "on", ">new", "#" + hashlib.sha256(b"old").hexdigest())
    set_user(node, "app", *RIGHTS)
    check(admits(node, "app", "new") and not admits(node, "app", "old"), "a password and a hash")
    await_line(node, "login refused", "ACL SETUSER NAME >PASSWORD", 'user="app"')
    set_user(node, "app", ">old")
    check(admits(node, "app", "new") and admits(node, "app", "old"), "two passwords")
    set_user(node, "app", "off")
    check(not admits(node, "app", "new"), "a user that is off logs in")

    set_user(node, "cache", "on", ">p", "~cache:*", "+@all")
    check(not admits(node, "cache", "p"), "a user of Redis has a secret")
    await_line(node, "login refused", "+zk|read", 'user="cache"')
    logins = ("app", "new"), ("cache", "p"), ("default", "sesame")
    check_eq([is_stored(node, *login) for login in logins], [True, False, False], "the secrets")
    check_eq(node.client().call("CONFIG", "SET", "requirepass", "other"), "OK", "a new password")
    check(admits(node, "default", "other"), "the new password is refused")
    check(not admits(node, "default", "sesame"), "the replaced --requirepass still holds")


def test_a_connection_ends_with_each_user_that_it_has_proved() -> None:
    node = secured_node("ann", "bob", "eve")
    clients = [connect(node, "bob"), connect(node), connect(node)]
    for client, name in zip(clients[1:], ["bob", "eve"]):
        client.ok(zk.auth("ann:one"))
        check(log_in(client, name, PASSWORDS[name]), "a login behind a digest")
    set_user(node, "bob", "resetpass", ">new")
    for client in clients:
        client.ok(zk.get("/"))
    set_user(node, "eve", "off")
    check_eq(node.client().call("ACL", "DELUSER", "bob"), 1, "the deleted users")
    for client in clients:
        with contextlib.suppress(EOFError, ConnectionError):
            check(False, f"a lost user is served: {client.call(zk.get('/'))}")


def check_import(source: Any) -> None:
    owner = connect(source, "zoë", "app")
    owner.ok(zk.create("/s", acl=[(zk.ALL, "sasl", "zoë"), (zk.READ, "sasl", "nn/host@REALM")]))
    owner.ok(zk.create("/s/x", acl=[(zk.ALL, "x509", "CN=app"), (zk.READ, "x509", "cn=a, o=b")]))
    node = secured_node("zoë")
    plain = [f"127.0.0.1:{source.zk_port}"]
    tls = [f"127.0.0.1:{source.zk_tls_port}", "--source-tls", "--source-cacert", path("ca.crt")]
    tls += ["--source-cert", path("app.crt"), "--source-key", path("app.key")]
    login = ["--source-sasl", "--source-user", "zoë", "--source-pass"]
    for words, wanted in [
        ([*plain, "--source-sasl"], "needs --zookeeper and --source-user"),
        ([*plain, *login, "wrong"], "does not confirm the login"),
        (tls, "/s may not be read"),
        ([*plain, *login, "café"], "/s/x may not be read"),
        ([*tls, *login, "café"], "imported and compared"),
    ]:
        done = tool(BINARY, "import", "--connect", f"127.0.0.1:{node.port}", "--zookeeper", *words)
        check(wanted in done.stdout + done.stderr, f"{words}: {done.stderr}")
    check_eq(zk.tree_of(connect(node, "zoë", "app"), "/s"), zk.tree_of(owner, "/s"), "the copy")
    check_eq(errors(connect(node), zk.get("/s"), zk.get("/s/x")), [zk.NO_AUTH] * 2, "a stranger")


def test_an_import_logs_in_and_keeps_the_acls() -> None:
    check_import(secured_node("zoë"))


@long("src/program/migrate/zookeeper/", "src/security/acl/digest_md5.c")
def test_an_import_from_a_secured_zookeeper() -> None:
    check_import(SecuredZooKeeper().start())


@long("src/security/acl/", "src/gateway/users/users.c", "src/ports/front/zookeeper/sasl.c")
def test_secrets_reach_all_nodes_and_outlast_restarts_and_restores() -> None:
    cluster = guarded(3, 16)
    portless, *others = cluster.nodes
    del portless.more[-2:]
    cluster.start()

    def has_heard_of_the_port() -> bool:
        set_user(portless, "admin", "on", ">p", "~*", "+@all")
        return is_stored(portless, "admin", "p")

    wait_until(has_heard_of_the_port, WAIT_SECONDS, "a node without the port makes secrets")
    set_user(portless, "app", "on", ">secret", *RIGHTS)
    acl = [(zk.ALL, "sasl", "app")]
    client = connect(others[0])
    check(log_in(client, "app", "secret"), "the first login")
    client.ok(zk.create("/a", acl=acl))
    cluster.kill_all()
    cluster.start()
    client = zk.Client(others[1].zk_port, resume=client)
    check_eq(errors(client, zk.get("/a")), [zk.NO_AUTH], "a resumed session without a login")
    file = Path(temp_dir(), "backup")
    restored = guarded(1, 1).start().nodes[0]
    for node, verb in (portless, ["backup"]), (
        restored,
        ["restore", "--flush", "--lock-delay", "0"],
    ):
        must(BINARY, *verb, file, "--connect", f"127.0.0.1:{node.port}", "--pass", "sesame")
    for node in *others, restored:
        wait_until(lambda: zk.serves(node.zk_port), WAIT_SECONDS, "sessions begin")
        client = connect(node)
        check(log_in(client, "app", "secret"), log_of(node))
        check_eq(client.ok(zk.get_acl("/a"))[0], acl, "the ACL")
        check(admits(node, "default", "sesame") and admits(node, "admin", "p"), "the others")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
