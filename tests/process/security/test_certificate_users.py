#!/usr/bin/env python3
"""A certificate chooses the user, on every port with TLS."""

from pathlib import Path

import helpers  # noqa: F401
import zk
from certificates import HOST, TlsClient, client_files, must, node_files, path
from cluster import Cluster, as_dict
from every_port import PortsNode, scrape
from lib import BINARY, check, check_eq, free_port, long, run, temp_dir
from logins import CLOSED, EVERYTHING, check_error, hear, launch, ok, say, settled
from zk_sasl import issue

BY_NAME = ["--tls-auth-clients-user", "CN"]


def admissions(node: PortsNode) -> list[bool]:
    ports = node.tls_port, node.cluster_port, node.sentinel_port
    return [
        *(say(TlsClient(port), "PING") == "PONG" for port in ports),
        scrape(node.https()) == 200,
        node.zookeeper().pipeline([zk.auth("", "ip"), zk.get("/")])[1].error == 0,
    ]


def test_the_life_of_a_user() -> None:
    node = PortsNode(*BY_NAME)
    admin = node.start().client()
    check_eq(admissions(node), [False] * 5, "an unknown user")
    entry = as_dict(say(admin, "ACL LOG")[0])
    check_eq([entry["reason"], entry["username"]], [b"tls-cert", b"app"], "ACL LOG")
    ok(admin, f"ACL SETUSER app off {EVERYTHING} -del")
    check_eq(admissions(node), [False] * 5, "a user that is off")
    ok(admin, "ACL SETUSER app on")
    check_eq(admissions(node), [True] * 5, "a user that is on")
    check_eq(scrape(node.https(), "default:wrong"), 401, "credentials outrank the certificate")
    must(BINARY, "status", "--connect", f"{HOST}:{node.tls_port}", *client_files())
    client, idle = TlsClient(node.tls_port), TlsClient(node.tls_port)
    for _ in range(2):
        check_eq(client.call("SET", "k", "v" * 300000), "OK", "more than a stranger may send")
        check_error(say(client, "DEL k"), "NOPERM", "the user's rights")
        ok(client, "AUTH sesame")
        check_eq([say(client, "DEL k"), say(client, "RESET")], [1, "RESET"], "another user")
    ok(admin, "CONFIG SET tls-auth-clients-user off")
    check_eq(admissions(node), [False] * 5, "without the setting")
    check_eq(say(admin, "ACL DELUSER app"), 1, "DELUSER")
    check_eq([hear(client), hear(idle)], [CLOSED] * 2, "its connections")


@long("src/security/tls/subject.c")
def test_only_the_exact_name_counts() -> None:
    node = PortsNode(*BY_NAME)
    admin = node.start().client()
    for user in ("zoë", "spiffe://x/b"):
        ok(admin, f"ACL SETUSER {user} on {EVERYTHING}")
    for number, subject in enumerate(["/CN=zoë\nx", "/CN=zoë/CN=default", "/O=zoë", "/CN=Zoë"]):
        issue(f"near{number}", subject)
        check_error(say(TlsClient(node.tls_port, f"near{number}"), "PING"), "NOAUTH", subject)
    issue("wide", "/O=x/CN=zoë", "MASK:0x800")
    check_eq(say(TlsClient(node.tls_port, "wide"), "ACL WHOAMI"), "zoë".encode(), "a BMPString")
    issue("uri", "/CN=zoë")
    names = Path(temp_dir(), "names")
    names.write_text("subjectAltName=DNS:default,URI:spiffe://x/a,URI:spiffe://x/b")
    signer = ["-CA", path("ca.crt"), "-CAkey", path("ca.key"), "-extfile", names]
    request = must("openssl", "req", "-new", "-key", path("uri.key"), "-subj", "/CN=default")
    must("openssl", "x509", "-req", *signer, "-out", path("uri.crt"), given=request)
    ok(admin, "CONFIG SET tls-auth-clients-user uri")
    check_eq(say(TlsClient(node.tls_port, "uri"), "ACL WHOAMI"), b"spiffe://x/b", "a URI")
    check_error(say(admin, "CONFIG SET tls-auth-clients-user O"), "ERR", "another field")
    check_error(say(admin, "CONFIG SET tls-auth-clients no"), "ERR", "no certificates")


@long("src/gateway/session/outage.c", "src/program/verbs/net/")
def test_tools_and_an_outage() -> None:
    cluster, port = Cluster(count=3, groups=16, more=["--requirepass", "sesame"]), free_port()
    for node in cluster.nodes:
        node.password = "sesame"
    first, *others = cluster.nodes
    first.more = ["--tls-port", str(port), *node_files(), *BY_NAME]
    cluster.start()
    ok(first.client(), f"ACL SETUSER app on {EVERYTHING}")
    access = ["--connect", f"{HOST}:{port}", *client_files()]
    must(BINARY, "backup", *access, Path(temp_dir(), "backup"))
    must(BINARY, "lock", *access, "job", "--", "true")
    for node in cluster.nodes:
        node.stop()
    launch(first)
    client, other = TlsClient(port), TlsClient(port)
    check(b"redis_version" in settled(client, "INFO server"), "INFO in an outage")
    check_error(say(client, "GET k"), "CLUSTERDOWN", "a key in an outage")
    ok(other, "AUTH sesame")
    launch(*others)
    check_eq([settled(c, "ACL WHOAMI") for c in (client, other)], [b"app", b"default"], "users")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 300)
