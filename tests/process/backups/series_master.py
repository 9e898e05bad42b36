"""Stands in for a Redis with RedisTimeSeries, which no distribution packages.

A node keeps the data and answers the reads. This adds what a master has besides: a dump, in which
a series has no samples, a stream with all writes as they were sent, and a pause.
"""

import socket
import socketserver
import struct
import threading
from typing import Any, Callable

from lib import Client, ReplyError, Server, check
from released_state import done

ID = "a" * 40
DATABASES = 0, 5
LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
TYPE_ID = sum(LETTERS.index(c) << 58 - 6 * i for i, c in enumerate("TSDB-TYPE")) + 8
SERIES_PAYLOAD = b"\7\x81" + struct.pack(">Q", TYPE_ID) + b"\5\6chunks\0" + b"\x0a\0" + bytes(8)


def encoded(value: Any) -> bytes:
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encoded, value))
    if isinstance(value, str):
        return (b"-" if isinstance(value, ReplyError) else b"+") + value.encode() + b"\r\n"
    if isinstance(value, int):
        return b":%d\r\n" % value
    return b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value)


def payload(client: Client, key: bytes) -> Any:
    return SERIES_PAYLOAD if client.call("TYPE", key) == "TSDB-TYPE" else client.call("DUMP", key)


class SeriesMaster:
    def __init__(self, store: Server) -> None:
        self.store = store
        self.writer = store.client()
        self.lock = threading.RLock()
        self.stream = b""
        self.replicas: list[socket.socket] = []
        self.is_paused = False
        self.acknowledged = 0
        # It sees each command with its reply, and returns the reply to give.
        self.meddle: Callable[[list[bytes], Any], Any] = lambda _, reply: reply
        self.server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), self.serve)  # type: ignore
        self.server.daemon_threads = True
        self.address = f"127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def write(self, *commands: str) -> None:
        """As RedisTimeSeries may, it also passes on a command of series that has failed."""
        with self.lock:
            for words in map(str.split, commands):
                reply = self.writer.call(*words)
                check(words[0][:3] == "TS." or not isinstance(reply, ReplyError), f"{words}")
                self.stream += Client.encode(*words)
                for replica in list(self.replicas):
                    try:
                        replica.sendall(Client.encode(*words))
                    except OSError:
                        self.replicas.remove(replica)

    def dump(self) -> bytes:
        parts = [b"REDIS0010"]
        with self.store.client() as client:
            for database in DATABASES:
                done(client, "SELECT", database)
                parts.append(bytes([0xFE, database]))
                for key in client.call("KEYS", "*"):
                    value, expiry = payload(client, key), client.call("PEXPIRETIME", key)
                    parts.append(b"\xfc" + struct.pack("<Q", expiry) if expiry > 0 else b"")
                    parts.append(value[:1] + bytes([len(key)]) + key + value[1:-10])
        return b"".join(parts) + b"\xff" + bytes(8)

    def info(self) -> bytes:
        lines = ["# Server", "redis_version:8.0.0", "role:master", f"master_replid:{ID}"]
        lines.append(f"master_repl_offset:{len(self.stream)}")
        with self.store.client() as client:
            for d in DATABASES:
                lines.append(f"db{d}:keys={client.pipeline([('SELECT', d), ('DBSIZE',)])[1]},")
        return "\r\n".join(lines).encode()

    def synchronize(self, words: list[bytes]) -> bytes:
        if words[1] == ID.encode():
            return encoded(f"CONTINUE {ID}") + self.stream[int(words[2]) - 1 :]
        return encoded(f"FULLRESYNC {ID} {len(self.stream)}") + encoded(self.dump())[:-2]

    def answer(self, client: Client, words: list[bytes]) -> Any:
        if words[0] == b"CLIENT":
            self.is_paused = words[1] == b"PAUSE"
        if words[0] in (b"CLIENT", b"REPLCONF"):
            return "OK"
        if words[0] == b"INFO":
            return self.info()
        return payload(client, words[1]) if words[0] == b"DUMP" else client.call(*words)

    def serve(self, connection: socket.socket, *_: object) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        peer = Client.__new__(Client)
        peer.socket, peer.buffer, peer.at = connection, b"", 0
        try:
            with self.store.client() as client:
                while words := peer.read():
                    with self.lock:
                        if words[0] == b"PSYNC":
                            connection.sendall(self.synchronize(words))
                            self.replicas.append(connection)
                        elif words[:2] == [b"REPLCONF", b"ACK"]:
                            self.acknowledged = max(self.acknowledged, int(words[2]))
                        else:
                            reply = self.meddle(words, self.answer(client, words))
                            connection.sendall(encoded(reply))
        except (EOFError, OSError):
            pass
