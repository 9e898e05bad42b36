"""Logins by SASL and by certificates for zk.py, and a ZooKeeper and a node that take the same."""

import hashlib
import re
from pathlib import Path
from typing import Any

import certificates
import zk
from certificates import must, path
from lib import check_eq, free_port, temp_dir

REALM = "zk-sasl-md5"
RIGHTS = ["~/", "+zk|read", "+zk|write"]
SUPERUSER = "root"
PASSWORDS = {"ann": "one", "bob": 't"w:o,', "zoë": "café", "eve": "é€", "super": "s", "root": "r"}
NETTY = [
    f"/usr/share/java/netty-{part}.jar"
    for part in ("codec", "resolver", "transport-native-unix-common")
]


def token(text: bytes | str | None = b"") -> zk.Request:
    return zk.Request(zk.SASL, zk.sized(text))


def secret_of(user: str, password: str) -> bytes:
    parts = [p.encode("latin-1" if max(p) <= "\xff" else "utf-8") for p in (user, REALM, password)]
    return hashlib.md5(b":".join(parts)).digest()


def respond(challenge: bytes, user: str, password: str, **changes: str) -> tuple[zk.Request, bytes]:
    """Returns the response, and the confirmation that it should get."""
    nonce = re.findall('nonce="(.*?)"', challenge.decode())[0]
    f = dict(username=user, realm=REALM, nonce=nonce, cnonce="c", nc="00000001", qop="auth")
    f |= {"charset": "utf-8", "digest-uri": f"zookeeper/{REALM}", **changes}
    tail = "".join(f":{f[name]}" for name in ("nonce", "cnonce", "authzid") if name in f)
    key = hashlib.md5(secret_of(user, password) + tail.encode()).hexdigest()

    def proof(method: str) -> str:
        purpose = hashlib.md5(f"{method}:{f['digest-uri']}".encode()).hexdigest()
        parts = key, f["nonce"], f["nc"], f["cnonce"], f["qop"], purpose
        return hashlib.md5(":".join(parts).encode()).hexdigest()

    fields = "".join(f'{name}="{value}",' for name, value in f.items())
    return token(f"{fields}response={proof('AUTHENTICATE')}"), f"rspauth={proof('')}".encode()


def log_in(client: zk.Client, user: str, password: str, **changes: str) -> bool:
    response, confirmation = respond(client.ok(token()), user, password, **changes)
    reply = client.call(response)
    check_eq(reply[1:], (zk.AUTH_FAILED, None) if reply.error else (0, confirmation), "the verdict")
    return not reply.error


def issue(name: str, subject: str, string_mask: str = "utf8only") -> None:
    """Adds a client's certificate to those of certificates.py."""
    config = Path(temp_dir(), "config")
    config.write_text(f"[req]\ndistinguished_name=dn\nstring_mask={string_mask}\n[dn]\n")
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    files = ["-keyout", path(f"{name}.key"), "-out", path(f"{name}.crt"), "-config", config]
    signer = ["-CA", path("ca.crt"), "-CAkey", path("ca.key")]
    must("openssl", "req", "-utf8", "-subj", subject, *key, *files, *signer)


def java_tls(name: str) -> list[str]:
    """Returns the properties with which Java shows this certificate."""
    # ZooKeeper reads the file at its first handshake, so it must outlast the current test.
    store = Path(path(f"{name}.crt")).with_suffix(".pem")
    store.write_text("".join(Path(path(f"{name}.{kind}")).read_text() for kind in ("key", "crt")))
    trust = [f"ssl.trustStore.location={path('ca.crt')}", "ssl.trustStore.type=PEM"]
    return [f"ssl.keyStore.location={store}", *trust, "ssl.hostnameVerification=false"]


class SecuredZooKeeper(zk.ZooKeeper):
    """It has the users of PASSWORDS, and a `zk_tls_port`."""

    def __init__(self) -> None:
        own = "org.apache.zookeeper.server"
        sasl = [f"authProvider.1={own}.auth.SASLAuthenticationProvider", f"superUser={SUPERUSER}"]
        super().__init__(
            [*sasl, f"serverCnxnFactory={own}.NettyServerCnxnFactory", *java_tls("node")]
        )
        self.zk_tls_port = free_port()

    def argv(self) -> list[str]:
        java, *words = super().argv()
        with open(words[-1], "a") as config:
            config.write(
                f"secureClientPort={self.zk_tls_port}\nsecureClientPortAddress=127.0.0.1\n"
            )
        users = " ".join('user_%s="%s"' % (u, p.replace('"', '\\"')) for u, p in PASSWORDS.items())
        module = "org.apache.zookeeper.server.auth.DigestLoginModule"
        jaas = Path(self.data, "jaas.conf")
        jaas.write_text(f"Server {{ {module} required {users}; }};", encoding="utf-8")
        words[words.index(str(zk.JAR))] = ":".join([str(zk.JAR), *NETTY])
        return [java, f"-Djava.security.auth.login.config={jaas}", *words]


def set_user(node: Any, name: str, *rules: str) -> None:
    with node.client() as admin:
        check_eq(admin.call("ACL", "SETUSER", name, *rules), "OK", f"the user {name}")


def secured_node(*users: str) -> Any:
    """Starts its counterpart, with these of the users."""
    port = free_port()
    more = ["--listen-zookeeper-tls", f"127.0.0.1:{port}", "--tls-port", str(free_port())]
    node = zk.Cluster(1, 1, [*more, *certificates.node_files()]).start().nodes[0]
    node.zk_tls_port = port
    for name in users:
        rights = [*RIGHTS, "+zk|super"] if name == SUPERUSER else RIGHTS
        set_user(node, name, "on", f">{PASSWORDS[name]}", *rights)
    return node


def connect(server: Any, user: str | None = None, certificate: str | None = None) -> zk.Client:
    tls = certificates.client_context(certificate) if certificate else None
    client = zk.Client(server.zk_tls_port if tls else server.zk_port, tls=tls)
    check_eq(user is None or log_in(client, user, PASSWORDS[user]), True, f"the login of {user}")
    return client
