#!/usr/bin/python3
"""Logins by SASL and by certificates get the same answers from a node as from ZooKeeper."""

import functools
import logging
import random
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from zookeeper_site import SECONDS
import zk
import zk_sasl
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import CREATOR_ALL_ACL
from lib import check, check_eq, keep, long, run, seed, temp_dir, wait_until
from test_zookeeper import CLASS_PATH, JAVA_OPTIONS, PROGRAMS
from zk_sasl import PASSWORDS, connect, log_in, token

WATCHDOG_SECONDS = 600
SOURCES = [
    "src/security/acl/digest_md5.c",
    "src/ports/front/zookeeper/sasl.c",
    "src/security/tls/subject.c",
    "src/model/znode/",
]
# ZooKeeper 3.8.0 would admit an unknown name with the password of the user before it.
LOGINS = [*PASSWORDS.items(), ("ann", "wrong"), ("nobody", "none")]
SUBJECTS = [
    ("/C=DE/ST=Bay/L=Ulm/street=Weg 1/O=Acme, Inc./OU=a/OU=b/CN=kafka", "default"),
    ("/DC=org/DC=example/UID=7+CN=long name+OU=x/emailAddress=a@b.c", "utf8only"),
    ('/CN=  a  b  /O=#1#<2>;"3"=\\+\\\\\\//OU=Zoë €\t', "utf8only"),
    ("/serialNumber=12/title=Dr/SN=S/GN=G/postalCode=1/dnQualifier=q/CN=*.a_b", "nombstr"),
]
IDS = {
    "sasl": ["", "a b", "a/b/c", "a@R", "a/h@R", "@", "a@b@c", "a/b/c@R", "a@R/x", "a:b"],
    "x509": r"""|app|CN=|=a|cn = a , o=b|CN=a;O=b|CN=a+O=b|CN=a,|,CN=a|CN=a+|CN=a,b|XY=a|E=a|CN=a=b
    |EMAILADDRESS=a@b|S=a,T=b,DNQ=c,SURNAME=d|1.2.3=a|OID.1.2.3=a|1=a|1..2=a|CN="a,b"|CN="a|CN="a"b
    |CN=a\,b|CN=a\|CN=a\x|CN=\c3\a9|CN=\c|CN=#0c0161|CN=#0|CN=#x|CN=a#|CN=<|CN=>| |*|CN=a"b|CN=é""".split(
        "|"
    ),
}


@functools.cache
def servers() -> list[Any]:
    both = [zk_sasl.SecuredZooKeeper().start(), zk_sasl.secured_node(*PASSWORDS)]
    keep(both)
    return both


def compare(ask: Callable[[Any], Iterator[Any]]) -> list[Any]:
    if not servers()[0].is_running():  # A test that fails ends all servers.
        servers.cache_clear()
    wanted, got = (list(ask(server)) for server in servers())
    different = [pair for pair in zip(wanted, got, strict=True) if pair[0] != pair[1]]
    check(not different, f"ZooKeeper's answers, and ours: {different[:10]}")
    return got


def with_kazoo(server: Any, user: str, password: str) -> Any:
    login = {"mechanism": "DIGEST-MD5", "username": user, "password": password}
    client = KazooClient(f"127.0.0.1:{server.zk_port}", timeout=40, sasl_options=login)
    states: list[str] = []
    client.add_listener(states.append)
    client.start_async()
    try:
        wait_until(lambda: states, SECONDS, "kazoo connects")
        first = client.exists_async("/")
        wait_until(lambda: first.successful() or "LOST" in states, SECONDS, "a verdict")
        if "LOST" in states:
            return "it has given up"
        client.ensure_path("/kazoo", acl=CREATOR_ALL_ACL)
        return [tuple(entry.id) for entry in client.get_acls("/kazoo")[0]]
    except NoAuthError:
        return "NoAuthError"
    finally:
        client.stop()
        client.close()


def test_kazoo_logs_in() -> None:
    node = zk_sasl.secured_node("ann")
    check_eq(with_kazoo(node, "ann", "one"), [("sasl", "ann")], "the creator's ACL")


@long(*SOURCES)
def test_kazoo_beside_zookeeper() -> None:
    got = compare(lambda server: (with_kazoo(server, *login) for login in LOGINS))
    check_eq(got[:2], [[("sasl", "ann")], "NoAuthError"], "the owner and another")


@long(*SOURCES)
def test_java_beside_zookeeper() -> None:
    def ask(server: Any) -> Iterator[str]:
        lines = [f"127.0.0.1:{server.zk_port} plain {user} {word}" for user, word in LOGINS]
        lines.append(f"127.0.0.1:{server.zk_tls_port} tls ann one")
        words = ["java", *JAVA_OPTIONS, "-cp", ":".join([CLASS_PATH, *zk_sasl.NETTY])]
        words += [f"-Dzookeeper.{setting}" for setting in zk_sasl.java_tls("app")]
        words.append(str(PROGRAMS / "Logins.java"))
        said = subprocess.check_output(words, input="\n".join(lines).encode(), timeout=2 * SECONDS)
        yield from said.decode().splitlines()

    got = compare(ask)
    check("NodeDataChanged" in got[0] and "NOAUTH" in got[1] and "x509" in got[-1], got)
    check_eq(got.count("[AuthFailed, AUTH_FAILED]"), 2, "the clients that have given up")


@long(*SOURCES)
def test_cyrus_beside_zookeeper() -> None:
    program = f"{temp_dir()}/cyrus"
    subprocess.run(["cc", "-o", program, PROGRAMS / "cyrus.c", "-lsasl2"], check=True)

    def ask(server: Any) -> Iterator[bool]:
        for login in LOGINS:
            client, sent = connect(server), b""
            pipe = subprocess.PIPE
            with subprocess.Popen([program, *login], stdin=pipe, stdout=pipe, bufsize=0) as cyrus:
                for _ in range(2):
                    cyrus.stdin.write((client.call(token(sent)).value or b"") + b"\n")
                    sent = cyrus.stdout.readline().rstrip()
            yield cyrus.returncode == 0

    check_eq(compare(ask), [PASSWORDS.get(user) == word for user, word in LOGINS], "the logins")


@long(*SOURCES)
def test_odd_exchanges_ids_and_subjects() -> None:
    changes = dict(authzid="bob", realm="r", nonce="n", nc="00000002", qop="auth-int", other="x")
    changes |= {"digest-uri": "zookeeper/host", "charset": "latin-1", "maxbuf": "1024"}
    for number, subject in enumerate(SUBJECTS):
        zk_sasl.issue(f"subject{number}", *subject)

    def ask(server: Any) -> Iterator[Any]:
        for name, value in changes.items():
            client = connect(server)
            yield name, log_in(client, "ann", "one", **{name: value}) and client.ok(zk.WHO_AM_I)
        for request in zk.auth("ann:one", "sasl"), zk.auth("", "x509"):
            yield request, [connect(server, None, c).call(request)[1:] for c in (None, "app")]
        former, _ = zk_sasl.respond(b'nonce="former"', "ann", "one")
        yield "a response at once", connect(server).ok(former).split(b",")[0]
        yield "again", connect(server, "ann").call(token())[1:]
        for number in range(len(SUBJECTS)):
            yield connect(server, None, f"subject{number}").ok(zk.WHO_AM_I)
        client = connect(server)
        for scheme, ids in IDS.items():
            for one in ids:
                yield one, client.call(
                    zk.create("/id", b"", zk.SEQUENTIAL, [(1, scheme, one)])
                ).error

    compare(ask)


@long(*SOURCES)
def test_random_acls() -> None:
    first = seed()
    ids = [("sasl", "ann"), ("sasl", "bob"), ("x509", "CN=app"), ("x509", "cn=app"), ("auth", "")]
    ids += [("digest", zk.digest("d:p")), ("world", "anyone"), ("sasl", "CN=app")]
    logins = [[], ["ann"], ["bob", "app"], [None, "app"], ["super"], ["root"]]

    def ask(server: Any) -> Iterator[Any]:
        dice = random.Random(first)
        clients = [connect(server, *login) for login in logins]
        clients[2].ok(zk.auth("d:p"))
        for client in clients:
            client.ok(zk.add_watch("/", recursive=True))
        for _ in range(1500):
            path = dice.choice(["/a", "/b", "/a/c"])
            acl = [(dice.randrange(32), *one) for one in dice.sample(ids, dice.randint(1, 3))]
            writes = zk.create(path, acl=acl), zk.set_acl(path, acl), zk.set_data(path, b"")
            request = dice.choice([*writes, zk.delete(path), zk.get(path), zk.get_acl(path)])
            who = dice.randrange(len(clients))
            _, error, value = clients[who].call(request)
            is_acl = request == zk.get_acl(path) and not error
            yield error, logins[who], request, sorted(value[0]) if is_acl else None
        yield from (("events", client.events_so_far()) for client in clients)

    check({0, zk.NO_AUTH, zk.INVALID_ACL} <= {answer[0] for answer in compare(ask)}, "too tame")


if __name__ == "__main__":
    logging.disable()
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
