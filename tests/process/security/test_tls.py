#!/usr/bin/env python3
"""TLS for clients: who gets in, large and slow traffic, new certificates, and the verbs."""

import os
import shutil
import signal
import socket
import ssl
import stat
import subprocess
import time
from pathlib import Path
from typing import Optional

import helpers  # noqa: F401
from certificates import (
    HOST,
    TlsClient,
    TlsNode,
    await_line,
    client_files,
    last_values,
    log_of,
    must,
    node_files,
    path,
    tool,
)
from lib import (
    BINARY,
    PEER_DISTANCE,
    Client,
    check,
    check_eq,
    free_port,
    is_free,
    run,
    temp_dir,
    wait_until,
)
from connections.test_listen import refusal

WATCHDOG_SECONDS = 200
MIB = 1 << 20


def s_client(port: int, *more: str, given: str = "") -> subprocess.CompletedProcess[str]:
    own = ["-cert", path("app.crt"), "-key", path("app.key"), "-CAfile", path("ca.crt")]
    words = ["-connect", f"{HOST}:{port}", "-verify_return_error", "-quiet", *own, *more]
    return tool("openssl", "s_client", *words, given=given)


def is_served(port: int, name: Optional[str]) -> bool:
    try:
        with TlsClient(port, name) as client:
            return bool(client.call("PING") == "PONG")
    except (ssl.SSLError, ConnectionError, EOFError):
        return False


def setting(client: Client, name: str) -> str:
    return str(client.call("CONFIG", "GET", name)[1].decode())


# ---- who gets in ---------------------------------------------------------------------------------


def test_the_usual_tools_work() -> None:
    node = TlsNode().start()
    cli = ["redis-cli", "-p", node.tls_port, *client_files()]
    check_eq(must(*cli, "SET", "k", "v"), "OK\n", "redis-cli")
    for version in ("-tls1_2", "-tls1_3"):
        done = s_client(node.tls_port, version, given="GET k\r\nQUIT\r\n")
        check_eq((done.returncode, done.stdout), (0, "$1\nv\n+OK\n"), f"{version}: {done.stderr}")
    with node.client() as plain:
        check_eq(plain.call("GET", "k"), b"v", "the plain port")
        names = ["port", "tls-port", "tls-auth-clients", "tls-cluster", "tls-cert-file"]
        wanted = [str(node.port), str(node.tls_port), "yes", "no", path("node.crt")]
        check_eq([setting(plain, name) for name in names], wanted, "CONFIG GET")
    check("warning" not in log_of(node), log_of(node))
    check_eq(node.stop(), 0, "exit status")


def test_port_0_closes_the_plain_port() -> None:
    node = TlsNode().start_closed()
    check(is_free(node.port), "the plain port is open")
    with TlsClient(node.tls_port) as client:
        check_eq(setting(client, "port"), "0", "CONFIG GET port")
    shown = must(BINARY, "nodes", "--connect", f"{HOST}:{node.tls_port}", *client_files())
    check(f"{HOST}:{node.tls_port}" in shown, shown)
    check(not is_free(node.port + PEER_DISTANCE), "the peer port has moved")


def test_both_ports_refuse_with_one_line() -> None:
    node = TlsNode(more=["--tls-cluster", "yes"]).start()
    for kind, port in (("clients", node.tls_port), ("peers", node.port + PEER_DISTANCE)):
        socket.create_connection((HOST, port)).close()  # A health check is not logged.
        for _ in range(2):
            for name in ("alien", "expired", None):
                check(not is_served(port, name), f"{name} is served at the port for {kind}")
            old = s_client(port, "-tls1_1", "-cipher", "DEFAULT@SECLEVEL=0", given="PING\r\n")
            check("alert protocol version" in old.stderr, old.stderr)
            with Client(port) as plain:
                plain.send(b"PING\r\n")
                said = plain.socket.recv(1000)
                check(b"TLS" in said and b"PONG" not in said, f"the answer is {said!r}")
        reasons = ["unknown authority", "has expired", "no certificate", "too old", "plain text"]
        for reason in reasons:
            await_line(node, f"tls_refused port={kind} from={HOST}:", reason)
        check_eq(len(await_line(node, f"tls_refused port={kind}")), len(reasons), log_of(node))
    check(is_served(node.tls_port, "app"), "a good client is refused")
    check_eq(node.stop(), 0, "exit status")


def test_settings_decide_who_gets_in() -> None:
    node = TlsNode(more=["--tls-auth-clients", "optional", "--tls-protocols", "TLSv1.3"]).start()
    names = ["app", None, "alien"]
    check_eq([is_served(node.tls_port, n) for n in names], [True, True, False], "optional")
    check(s_client(node.tls_port, "-tls1_2", given="QUIT\r\n").returncode != 0, "TLS 1.2 works")
    with node.client() as client:
        cipher = "ECDHE-ECDSA-AES128-GCM-SHA256"
        words = ["tls-auth-clients", "no", "tls-protocols", "TLSv1.2", "tls-ciphers", cipher]
        check_eq(client.call("CONFIG", "SET", *words), "OK", "CONFIG SET")
    check_eq([is_served(node.tls_port, n) for n in names], [True, True, True], "no")
    with TlsClient(node.tls_port) as client:
        check_eq(client.socket.cipher()[:2], (cipher, "TLSv1.2"), "the cipher")


def test_a_bad_start_says_what_is_wrong() -> None:
    port = ["--listen", f"{HOST}:{free_port()}", "--tls-port", str(free_port())]
    for option, value, complaint in [
        ("--tls-key-file", path("app.key"), "it is not the key of the certificate"),
        ("--tls-key-file", path("node.crt"), "it has no private key in PEM format"),
        ("--tls-cert-file", path("missing.crt"), "No such file or directory"),
        ("--tls-ca-cert-file", path("other"), "it is no regular file"),
        ("--tls-ca-cert-dir", path("other"), "run `openssl rehash`"),
        ("--tls-ciphers", "NONSENSE", "no cipher match"),
    ]:
        status, line = refusal(*port, *last_values([*node_files(), option, value]))
        check(status == 1 and f"{option[2:]} {value}: " in line and complaint in line, line)


def test_encrypted_keys_and_directories_of_authorities() -> None:
    files = Path(temp_dir())
    key = str(files / "key")
    must(
        "openssl", "ec", "-in", path("node.key"), "-aes128", "-passout", "pass:s3same", "-out", key
    )
    shutil.copy(path("other/ca.crt"), files)
    must("openssl", "rehash", files)
    node = TlsNode(more=["--tls-key-file", key, "--tls-ca-cert-dir", str(files)])
    check("no password is given" in refusal(*node.node_options)[1], "no complaint")
    node.node_options += ["--tls-key-file-pass", "s3same"]
    node.start()
    check(is_served(node.tls_port, "alien") and is_served(node.tls_port, "app"), "not served")
    with node.client() as client:
        shown = str(client.call("CONFIG", "GET", "*"))
    shown += log_of(node) + Path(f"/proc/{node.process.pid}/cmdline").read_text()
    check("s3same" not in shown, "the password is shown")


# ---- traffic -------------------------------------------------------------------------------------


def test_large_values_and_slow_readers() -> None:
    node = TlsNode().start()
    large, medium = os.urandom(20 * MIB), os.urandom(MIB // 4)
    with TlsClient(node.tls_port) as client, TlsClient(node.tls_port) as slow:
        replies = client.pipeline([("SET", "l", large), ("SET", "m", medium), ("GET", "l")])
        check_eq(replies, ["OK", "OK", large], "a large value")
        slow.send(Client.encode("GET", "m") * 200 + Client.encode("QUIT"))
        time.sleep(0.2)
        check_eq(client.call("PING"), "PONG", "another client")
        for number in range(200):
            check_eq(slow.read(), medium, f"reply {number}")
        check_eq(slow.read(), "OK", "the last reply")
        slow.socket.suppress_ragged_eofs = False
        check_eq(slow.socket.recv(1), b"", "a proper end")
        # This is written whole before anything is read, and is more than the sockets hold.
        check_eq(client.pipeline([("ECHO", medium)] * 60), [medium] * 60, "a long pipeline")
    check_eq(node.stop(), 0, "exit status")


def test_clients_that_leave_or_are_too_many() -> None:
    node = TlsNode().start()
    with node.client() as plain:
        with TlsClient(node.tls_port) as blocked:
            blocked.send(Client.encode("BLPOP", "q", 0))
            wait_until(lambda: b"blocked_clients:1" in plain.call("INFO"), 10, "it blocks")
        wait_until(lambda: b"connected_clients:1\r" in plain.call("INFO"), 10, "it is gone")
        check_eq(plain.call("CONFIG", "SET", "maxclients", 1), "OK", "CONFIG SET")
        with TlsClient(node.tls_port) as extra:
            check_eq(extra.read(), "ERR max number of clients reached", "one too many")
    with socket.create_connection((HOST, node.tls_port)) as unfinished:
        unfinished.sendall(b"\x16\x03")
        check_eq(node.stop(), 0, "exit status amid a handshake")


# ---- new certificates ----------------------------------------------------------------------------


def served_by(node: TlsNode) -> str:
    with TlsClient(node.tls_port) as client:
        return client.served_by()


def test_changed_files_are_loaded() -> None:
    files = Path(temp_dir())

    def install(name: str, *kinds: str) -> None:
        for kind in kinds:
            shutil.copy(path(f"{name}.{kind}"), files / "new")
            os.replace(files / "new", files / kind)

    install("node", "crt", "key")
    node = TlsNode(
        more=["--tls-cert-file", f"{files}/crt", "--tls-key-file", f"{files}/key"]
    ).start()
    with TlsClient(node.tls_port) as old:
        install("renewed", "crt")
        node.process.send_signal(signal.SIGHUP)
        await_line(node, "tls_not_loaded", "not the key of the certificate", "old files stay")
        check_eq(served_by(node), "node", "after half a change")
        install("renewed", "key")
        wait_until(lambda: served_by(node) == "renewed", 10, "the new certificate")
        check_eq(old.call("PING"), "PONG", "an old connection")


def test_config_set_loads_files() -> None:
    node = TlsNode().start()

    def change(name: str) -> tuple[str, ...]:
        return ("CONFIG", "SET", *(word.removeprefix("--") for word in node_files(name)))

    with TlsClient(node.tls_port) as client:
        asked = ("CONFIG", "GET", "tls-cert-file")
        wanted = [b"tls-cert-file", path("renewed.crt").encode()]
        check_eq(client.pipeline([change("renewed"), asked]), ["OK", wanted], "a good change")
        for command, complaint in [
            (change("expired"), "it has expired"),
            (change("missing"), "No such file"),
            (("CONFIG", "SET", "tls-key-file", ""), "needs tls-cert-file and tls-key-file"),
            (("CONFIG", "SET", "tls-protocols", "TLSv1.1"), "older versions are not safe"),
            ((*change("node"), "timeout", "1"), "apart from"),
        ]:
            reply, shown = client.pipeline([command, asked])
            check(reply.startswith("ERR CONFIG SET failed") and complaint in reply, reply)
            check_eq(shown, wanted, "the setting after a failure")
        check(
            "inside MULTI" in client.pipeline([("MULTI",), change("node"), ("EXEC",)])[2][0], "EXEC"
        )
    check_eq(served_by(node), "renewed", "the certificate in use")


# ---- the verbs -----------------------------------------------------------------------------------


def test_the_verbs_speak_tls() -> None:
    node = TlsNode().start()
    secure, plain = (["--connect", f"{HOST}:{port}"] for port in (node.tls_port, node.port))
    for verb in (["status"], ["locate", "k"]):
        must(BINARY, *verb, *secure, *client_files())
    wrong = TlsNode("elsewhere").start()
    for words, complaint in [
        (secure, "give --tls"),
        ([*plain, *client_files()], "leave out --tls"),
        ([*secure, "--tls"], "unknown authority"),
        ([*secure, *client_files()[:3]], "it requires a certificate"),
        ([*secure, *client_files("alien")], "does not know the authority of our certificate"),
        (["--connect", f"{HOST}:{wrong.tls_port}", *client_files()], "is for another host"),
    ]:
        done = tool(BINARY, "status", *words)
        check(done.returncode == 1 and complaint in done.stderr, f"{complaint}: {done.stderr}")
    await_line(wrong, "tls_refused port=clients", "may be for another host")


def test_the_verbs_log_in() -> None:
    file = Path(temp_dir()) / "password"
    for text, complaint in [
        (b"\nsecret", "is empty"),
        (b"secret \n", "a blank"),
        ("secret".encode("utf-16"), "UTF-16"),
        (b"secret" + b"x" * 507, "longer than 512 bytes"),
    ]:
        file.write_bytes(text)
        _, line = refusal("--requirepass-file", str(file))
        check(complaint in line and "secret" not in line, line)
    file.write_bytes("\ufeffopen sesame\r\nmore\r\n".encode())
    node = TlsNode(more=["--requirepass-file", str(file)]).start_closed()
    with TlsClient(node.tls_port) as client:
        adding = ("ACL", "SETUSER", "reader", "on", ">secret", "+get")
        check_eq(client.pipeline([("AUTH", "open sesame"), adding]), ["OK", "OK"], "a new user")
    status = [BINARY, "status", "--connect", f"{HOST}:{node.tls_port}", *client_files()]
    must("env", "DOUGONG_AUTH=open sesame", *status)
    must("env", "DOUGONG_AUTH=wrong", *status, "--user", "default", "--pass", "open sesame")
    for words, complaint in [
        ([], "NOAUTH it requires a password; give the password in DOUGONG_AUTH"),
        (["--pass", "wrong"], "check --user, and --pass"),
        (["--user", "reader", "--pass", "secret"], "give a --user who may"),
        (["--user", "reader"], "--user needs a password"),
    ]:
        done = tool("env", "DOUGONG_AUTH=", *status, *words)
        check(done.returncode != 0 and complaint in done.stderr, f"{complaint}: {done.stderr}")


def test_cert_protects_keys_and_overwrites_nothing() -> None:
    files = Path(temp_dir()) / "tls"
    must(BINARY, "cert", "--dir", files, "--node", "db1.example,::1,*.db.example")
    must(BINARY, "cert", "--dir", files, "--client", "app")
    modes = {file.name: stat.S_IMODE(file.stat().st_mode) for file in files.glob("*.key")}
    check_eq(modes, dict.fromkeys(["ca.key", "db1.example.key", "app.key"], 0o600), "the keys")
    verify = ["openssl", "verify", "-x509_strict", "-CAfile", files / "ca.crt"]
    must(*verify, "-purpose", "sslserver", "-verify_ip", "::1", files / "db1.example.crt")
    must(*verify, "-verify_hostname", "any.db.example", files / "db1.example.crt")
    must(*verify, "-purpose", "sslclient", files / "app.crt")
    before = {file: file.read_bytes() for file in files.iterdir()}
    for words, complaint in [
        (["--client", "new", "--client", "app"], "app.key exists"),
        (["--client", "ca"], "twice"),
        (["--node", "10.0.0.1:7379"], "without a port"),
        (["--node", "*.db.example"], "is no host"),
        (["--client", "../up"], "a name has only"),
        ([], "say for whom"),
    ]:
        done = tool(BINARY, "cert", "--dir", files, *words)
        check(done.returncode != 0 and complaint in done.stderr, f"{words}: {done.stderr}")
    check_eq({file: file.read_bytes() for file in files.iterdir()}, before, "the files")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
