#!/usr/bin/env python3
"""Clients on the node's machine connect to a Unix socket, as with Redis' `unixsocket`."""

import os
import socket
import stat
import subprocess
from pathlib import Path

import helpers  # noqa: F401
import siblings
from lib import BINARY, REPLY_SECONDS, Client, Server, check, check_eq, is_free, run, temp_dir
from lib import paused, wait_until

SECONDS = 30
WATCHDOG_SECONDS = 200
PATH_BYTES_MAX = 107


class LocalClient(Client):
    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(REPLY_SECONDS)
        self.socket.connect(path)
        self.buffer, self.at = b"", 0


def answers(path):
    try:
        with LocalClient(path) as client:
            return client.call("SET", "up", 1) == "OK"
    except (OSError, EOFError):
        return False


def new_path():
    return os.path.join(temp_dir(), "redis.sock")


def refusal(*options):
    node = Server(node_options=options)
    node.spawn()
    check(node.wait() not in (0, None), f"{options} is refused")
    return node.said()


def test_a_socket_serves_like_the_port():
    path, conf = new_path(), Path(temp_dir(), "redis.conf")
    conf.write_text(f"unixsocket {path}\nunixsocketperm 770\nrequirepass secret\n")
    node = Server(node_options=["--config", str(conf)])
    node.password = "secret"
    for _ in range(2):  # The second start finds the socket that the killed node has left.
        node.kill()
        node.start()
        check_eq(stat.S_IMODE(os.stat(path).st_mode), 0o770, "the permissions")
        with LocalClient(path) as client:
            check("NOAUTH" in client.call("GET", "k"), "the socket needs the password too")
            check_eq(client.pipeline([("AUTH", "secret"), ("SET", "k", 1)]), ["OK"] * 2, "SET")
            words = client.call("CLIENT", "INFO").decode().split()
            check({f"addr={path}:0", f"laddr={path}:0", "flags=U"} <= set(words), words)
            wanted = [b"unixsocket", path.encode(), b"unixsocketperm", b"770"]
            check_eq(client.call("CONFIG", "GET", "unixsocket*"), wanted, "CONFIG GET")
    check_eq(node.stop(), 0, "the exit status")
    check(not os.path.exists(path), "the socket is removed")


def test_commands_before_a_close_all_run():
    """The kernel reports such a close as a hang-up, while most of the commands are still unread."""
    first, last = 45_000, 5000  # The last fit into the socket.
    count = first + last
    for threads in "1", "2":
        path = new_path()
        options = ["--unixsocket", path, "--io-threads", threads, "--io-threads-always-active"]
        node = Server(node_options=options[: 4 if threads == "1" else 5]).start()
        with LocalClient(path) as client, node.client() as other:
            silent = client.encode("CLIENT", "REPLY", "OFF")
            client.send(silent + client.encode("INCR", "n") * first)
            wait_until(lambda: other.call("GET", "n") == b"%d" % first, SECONDS, "the first")
            with paused(node):
                client.send(client.encode("INCR", "n") * last)
                client.close()
        with LocalClient(path) as client:
            client.send(client.encode("BLPOP", "never", 0))
        with LocalClient(path) as client:
            client.send(client.encode("SET", "big", "x" * 100_000))
            client.send(client.encode("GET", "big") * 100)
        with node.client() as client:
            wait_until(lambda: client.call("GET", "n") == b"%d" % count, SECONDS, "all have run")
            wait_until(lambda: client.call("CLIENT", "LIST").count(b"\n") == 1, SECONDS, "closed")
        node.stop()


def test_a_node_may_have_only_a_socket():
    path = new_path()
    node = Server(node_options=["--port", "0", "--unixsocket", path])
    node.spawn()
    wait_until(lambda: answers(path), SECONDS, "the socket answers")
    check(is_free(node.port), "the port is closed")
    with LocalClient(path) as client:
        check(b"tcp_port:0\r\n" in client.call("INFO", "everything"), "INFO")
    backup = os.path.join(temp_dir(), "backup")
    for words in ["status"], ["doctor"], ["backup", backup]:
        argv = [BINARY, *words, "--connect", f"unix://{path}"]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS)
        check(done.returncode == 0 or words == ["doctor"], f"{words}: {done.stdout}{done.stderr}")
        check(path not in done.stderr and "unreachable" not in done.stdout, done)
    check_eq(node.stop(), 0, "the exit status")


def test_siblings_share_the_socket():
    path = new_path()
    options = ["--unixsocket", path, "--unixsocketperm", "700"]
    (server,) = siblings.start(siblings.servers([2], options))
    check_eq(stat.S_IMODE(os.stat(path).st_mode), 0o700, "the permissions")
    seen = set()
    for _ in range(4):
        with LocalClient(path) as client:
            client.call("CLIENT", "SCOPE", "NODE")
            seen |= {w for w in client.call("INFO", "server").split() if b"process_id" in w}
    check_eq(len(seen), 2, "the siblings that have answered")
    check_eq(server.stop(), 0, "the exit status")
    check(not os.path.exists(path), "the socket is removed")


def test_nothing_is_taken_from_others():
    path, file = new_path(), Path(new_path())
    node = Server(node_options=["--unixsocket", path]).start()
    check("in use" in refusal("--unixsocket", path), "the socket of a running node")
    check(answers(path), "that node keeps it")
    node.stop()
    file.write_text("precious")
    check("in use" in refusal("--unixsocket", str(file)), "a file")
    check_eq(file.read_text(), "precious", "its text")


def test_bad_options_are_named():
    folder = temp_dir() + "/"
    longest = folder.ljust(PATH_BYTES_MAX, "s")
    node = Server(node_options=["--unixsocket", longest]).start()
    check(answers(longest), "the longest path")
    node.stop()
    check("at most 107 bytes" in refusal("--unixsocket", longest + "s"), "one byte more")
    check(f"{folder}no/s" in refusal("--unixsocket", f"{folder}no/s"), "a missing directory")
    for mode in "778", "1777", "rw", "-1":
        check("in octal" in refusal("--unixsocket", new_path(), "--unixsocketperm", mode), mode)
    more = ["--port", "0", "--unixsocket", new_path(), "--listen-sentinel", "127.0.0.1:26379"]
    check("needs --tls-port" in refusal(*more), "a plain port beside --port 0")


if __name__ == "__main__":
    run(
        [
            test_a_socket_serves_like_the_port,
            test_commands_before_a_close_all_run,
            test_a_node_may_have_only_a_socket,
            test_siblings_share_the_socket,
            test_nothing_is_taken_from_others,
            test_bad_options_are_named,
        ],
        WATCHDOG_SECONDS,
    )
