"""Sources, targets and comparisons for the tests of `dougong import`."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import harness  # noqa: F401
from cluster import Cluster
from lib import (
    BINARY,
    REDIS,
    Client,
    ReplyError,
    Server,
    Skipped,
    check,
    check_eq,
    later_server,
    wait_until,
)
from test_valkey import OBJECTS, VALUES

SECONDS = 120
DATABASES = (0, 1, 15)
LATER_MS = 4_000_000_000_000
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 7 end)"


def library(name: str) -> str:
    return LIBRARY % (name, name)


def done(client: Client, *commands: Sequence[Any]) -> list[Any]:
    replies = client.pipeline(commands)
    for command, reply in zip(commands, replies):
        check(not isinstance(reply, ReplyError), f"{command[:2]}: {reply!r:.200}")
    return replies


def call(server: Server, *command: Any) -> Any:
    with server.client(SECONDS) as client:
        return done(client, command)[0]


def redis(*options: object, name: str = "") -> Server:
    """Returns a server that is not started yet: Debian's, or a later one."""
    binary = later_server(name) if name else REDIS
    if binary is None:
        raise Skipped(f"{name} is not installed")
    fixed = "--appendonly no --repl-diskless-sync-delay 0 --enable-debug-command yes".split()
    return Server(binary, redis_options=[*fixed, *map(str, options)])


def saved(server: Server) -> Path:
    call(server, "SAVE")
    return Path(server.data, "dump.rdb")


def empty_cluster(nodes: int = 1, groups: int = 1) -> Cluster:
    cluster = Cluster(nodes, groups).start()
    call(cluster.nodes[0], "FLUSHALL")
    return cluster


def address(*servers: Server) -> str:
    return ",".join(f"127.0.0.1:{server.port}" for server in servers)


class Import(Server):
    """A run of `dougong import`."""

    def __init__(self, cluster: Cluster, *words: object) -> None:
        super().__init__()
        self.words = [*map(str, words), "--connect", address(*cluster.nodes)]
        self.spawn()

    def argv(self) -> list[str]:
        return [BINARY, "import", *self.words]

    def text(self) -> str:
        return Path(self.output).read_text()

    def says(self, text: str, times: int = 1) -> "Import":
        wait_until(lambda: self.text().count(text) >= times or not self.is_running(), SECONDS, text)
        check(self.text().count(text) >= times, f"no {text!r} in {self.text()}")
        return self

    def ends(self, *texts: str, status: int = 0) -> "Import":
        check_eq(self.wait(SECONDS), status, f"exit status ({self.text()})")
        for text in texts:
            self.says(text)
        return self


def verb(*words: object, given: bytes = b"") -> None:
    argv = [BINARY, *map(str, words)]
    result = subprocess.run(argv, input=given, capture_output=True, timeout=SECONDS)
    check_eq(result.returncode, 0, f"{words}: {result.stderr!r}")


def stream_commands(key: str, value: str) -> list[Sequence[Any]]:
    """Some pending entries are deleted or trimmed, and one group and one consumer have none."""
    read = ("STREAMS", key, ">")
    return [
        *(("XADD", key, f"{i}-1", f"f{i // 150}", value, "n", i) for i in range(1, 301)),
        *(("XGROUP", "CREATE", key, group, 0) for group in ("a", "b", "idle")),
        *(("XREADGROUP", "GROUP", "a", name, "COUNT", 70, *read) for name in "xyx"),
        ("XREADGROUP", "GROUP", "b", "x", "COUNT", 9, *read),
        ("XGROUP", "CREATECONSUMER", key, "a", "idle"),
        ("XCLAIM", key, "a", "z", 0, "65-1", "129-1", "RETRYCOUNT", 900, "TIME", 12345),
        ("XACK", key, "a", "20-1"),
        ("XDEL", key, "8-1", "300-1"),
        ("XTRIM", key, "MINID", 4),
    ]


def fill(server: Server) -> None:
    """Writes every type in every encoding, and once so large that it is imported in pieces."""
    wide = [f"{i:08000}" for i in range(300)]
    pairs = [word for i, text in enumerate(wide) for word in (i / 7, text)]
    with server.client() as client:
        done(client, *((command, key, *args) for key, (command, args) in OBJECTS.items()))
        done(client, *(("SET", b"\0\xff%d" % i, value) for i, value in enumerate(VALUES)))
        done(client, ("SET", "", "".join(wide), "PXAT", LATER_MS), ("PFADD", "hll", 1, 2))
        done(client, ("RPUSH", "l", *wide), ("SADD", "s", *wide), ("HSET", "h", *pairs))
        done(client, ("ZADD", "z", *pairs, "-inf", "low"), ("PEXPIREAT", "z", LATER_MS))
        done(client, *stream_commands("x", wide[0]), *stream_commands("small stream", "v"))
        for key, field in ("small hash", "a"), ("large hash", "a"), ("h", 1.0):
            client.call("HPEXPIREAT", key, LATER_MS, "FIELDS", 1, field)  # Redis 7.0 refuses it.
        done(client, ("FUNCTION", "LOAD", library("first")), ("SELECT", 15))
        done(client, ("SET", "l", 1, "EX", 86400), ("XGROUP", "CREATE", "e", "g", 0, "MKSTREAM"))


def read_stream(full: list[Any], has_counters: bool) -> Any:
    stream = dict(zip(full[::2], full[1::2]))
    names = b"length last-generated-id max-deleted-entry-id entries-added entries".split()
    found = [stream[name] for name in names]
    for flat in stream[b"groups"]:
        group = dict(zip(flat[::2], flat[1::2]))
        found += [group[b"name"], group[b"last-delivered-id"], group[b"pending"]]
        found += [consumer[1] for consumer in group[b"consumers"] if consumer[1]]
        found.append(group[b"entries-read"] if has_counters else None)
    return found


def read_value(client: Client, key: bytes, kind: str, has_counters: bool) -> Any:
    if kind == "stream":
        return read_stream(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0), has_counters)
    if kind == "hash":
        flat = client.call("HGETALL", key)
        times = client.call("HPEXPIRETIME", key, "FIELDS", len(flat) // 2, *flat[::2])
        times = [-1] * len(flat) if isinstance(times, ReplyError) else times
        return sorted(zip(flat[::2], flat[1::2], times))
    if kind == "zset":
        flat = client.call("ZRANGE", key, 0, -1, "WITHSCORES")
        return flat[::2], list(map(float, flat[1::2]))
    if kind == "set":
        return sorted(client.call("SMEMBERS", key))
    return client.call(*(("GET", key) if kind == "string" else ("LRANGE", key, 0, -1)))


def contents(*servers: Server, has_counters: bool = True) -> dict[Any, Any]:
    """Redis 7.0 does not tell its replicas how many entries a consumer group has read."""
    found: dict[Any, Any] = {}
    for server in servers:
        with server.client(SECONDS) as client:
            for flat in done(client, ("FUNCTION", "LIST", "WITHCODE"))[0]:
                found[flat[1]] = flat[-1]
            for database in (d for d in DATABASES if client.call("SELECT", d) == "OK"):
                for key in done(client, ("KEYS", "*"))[0]:
                    kind, expiry = done(client, ("TYPE", key), ("PEXPIRETIME", key))
                    found[database, key] = kind, expiry, read_value(client, key, kind, has_counters)
    return found


def check_same(got: dict[Any, Any], wanted: dict[Any, Any]) -> None:
    check_eq(got.keys() ^ wanted.keys(), set(), "keys that only one side has")
    for key, value in wanted.items():
        check_eq(got[key], value, f"the value of {key}")
