#!/usr/bin/env python3
"""A tool succeeds if its LOAD END arrives late, just before it joins the load again."""

import select
import socket
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from backups.test_replay import Source, Tool, new_node, standby, wait_reply
from lib import check_eq, run
from members import SETTLE_SECONDS, Member, Members

WATCHDOG_SECONDS = 200
SOURCES = ("src/program/backup/",)
END = b"LOAD\r\n$3\r\nEND\r\n"
BEGIN = b"LOAD\r\n$5\r\nBEGIN\r\n"


def pass_on(tool: socket.socket, node: socket.socket, until: bytes) -> bytes:
    """Returns the command that it has held back, or nothing at the end of the connection."""
    while True:
        side = select.select([tool, node], [], [], SETTLE_SECONDS)[0][0]
        data: bytes = side.recv(1 << 16)
        if not data or (side is tool and until in data):
            return data
        (node if side is tool else tool).sendall(data)


def delay_end(listener: socket.socket, port: int) -> None:
    with socket.create_connection(("127.0.0.1", port), SETTLE_SECONDS) as first:
        with listener.accept()[0] as tool:
            end = pass_on(tool, first, END)
        with listener.accept()[0] as tool, socket.create_connection(("127.0.0.1", port)) as second:
            begin = pass_on(tool, second, BEGIN)
            first.sendall(end)
            check_eq(first.recv(100), b"+OK\r\n", "the reply to the late END")
            second.sendall(begin)
            pass_on(tool, second, BEGIN)


def check_opens(node: Member, *words: object) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(SETTLE_SECONDS)
        proxy = pool.submit(delay_end, listener, node.port)
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        program = node.verb_words("restore")[0]
        with Tool([program, "restore", *map(str, words), "--connect", address]) as tool:
            tool.check_ends()
        proxy.result()
    check_eq(node.call("INCR", "a"), 2, "the restored key")


def test_a_late_end_is_a_success() -> None:
    source = Source(Members(1, 1))
    source.do("SET a 1")
    with source.followed():
        pass
    check_opens(new_node(1), source.files()[0])
    check_opens(new_node(1), source.folder)
    node = new_node(1)
    with standby(node, source.folder):
        wait_reply(node, "EXISTS a", 1)
    check_opens(node, "--promote")


if __name__ == "__main__":
    run([test_a_late_end_is_a_success], WATCHDOG_SECONDS)
