"""Certificates, and nodes and clients that use them, for the tests of TLS."""

import atexit
import functools
import shutil
import ssl
import subprocess
import tempfile
from pathlib import Path
from typing import Optional, Sequence

from lib import BINARY, REPLY_SECONDS, Client, Server, check, free_port, wait_until

HOST = "127.0.0.1"
LOG_SECONDS = 10


def tool(*words: object, given: str = "") -> subprocess.CompletedProcess[str]:
    argv = [str(word) for word in words]
    return subprocess.run(argv, input=given, capture_output=True, text=True, timeout=REPLY_SECONDS)


def must(*words: object, given: str = "") -> str:
    done = tool(*words, given=given)
    check(done.returncode == 0, f"{words}: {done.stderr}")
    return done.stdout


@functools.cache
def folder() -> Path:
    """It has NAME.crt and NAME.key for ca, node, renewed, elsewhere, expired, alien and app."""
    made = Path(tempfile.mkdtemp(prefix="dougong-certificates-"))
    atexit.register(shutil.rmtree, made, ignore_errors=True)
    nodes = [f"node,{HOST},localhost", f"renewed,{HOST}", f"expired,{HOST}", "elsewhere"]
    must(
        BINARY, "cert", "--dir", made, "--client", "app", *(w for n in nodes for w in ("--node", n))
    )
    request = must("openssl", "req", "-new", "-key", made / "expired.key", "-subj", "/CN=expired")
    signer = ["-CA", made / "ca.crt", "-CAkey", made / "ca.key"]
    must(
        "openssl", "x509", "-req", *signer, "-days", 0, "-out", made / "expired.crt", given=request
    )
    must(BINARY, "cert", "--dir", made / "other", "--node", f"alien,{HOST}")
    for name in ("alien.crt", "alien.key"):
        shutil.copy(made / "other" / name, made)
    return made


def path(name: str) -> str:
    return str(folder() / name)


def node_files(name: str = "node") -> list[str]:
    own = ["--tls-cert-file", path(f"{name}.crt"), "--tls-key-file", path(f"{name}.key")]
    return [*own, "--tls-ca-cert-file", path("ca.crt")]


def last_values(words: Sequence[str]) -> list[str]:
    """Of options with values, drops those that a later one overrides."""
    return [word for pair in dict(zip(words[::2], words[1::2])).items() for word in pair]


def client_files(name: str = "app") -> list[str]:
    """The options of redis-cli and of the verbs."""
    own = ["--cert", path(f"{name}.crt"), "--key", path(f"{name}.key")]
    return ["--tls", "--cacert", path("ca.crt"), *own]


@functools.cache
def client_context(name: Optional[str] = "app") -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=path("ca.crt"))
    if name is not None:
        context.load_cert_chain(path(f"{name}.crt"), path(f"{name}.key"))
    return context


class TlsClient(Client):
    def __init__(self, port: int, name: Optional[str] = "app") -> None:
        super().__init__(port)
        self.socket = client_context(name).wrap_socket(self.socket, server_hostname=HOST)

    def served_by(self) -> str:
        """The first name of the node's certificate."""
        return str(self.socket.getpeercert()["subjectAltName"][0][1])


def log_of(server: Server) -> str:
    return Path(server.output).read_text(errors="replace")


def await_line(server: Server, *parts: str) -> list[str]:
    """Returns the lines of the log that have all parts, once there is one."""

    def lines() -> list[str]:
        return [line for line in log_of(server).splitlines() if all(p in line for p in parts)]

    wait_until(lines, LOG_SECONDS, f"a line with {parts}")
    return lines()


class TlsNode(Server):
    """A node with a plain port and a TLS port."""

    def __init__(self, name: str = "node", more: Sequence[str] = ()) -> None:
        super().__init__()
        self.tls_port = free_port()
        self.node_options = last_values(
            ["--tls-port", str(self.tls_port), *node_files(name), *more]
        )

    def start_closed(self) -> "TlsNode":
        """Starts it without the plain port."""
        self.node_options += ["--port", "0"]
        self.spawn()
        await_line(self, "ready listen=")
        return self
