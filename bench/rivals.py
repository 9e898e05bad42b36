"""Redis, Redis Cluster, Valkey, Kvrocks and etcd, as the benchmarks start and load them."""

import base64
import json
import os
import re
import shutil
import sys
import urllib.request

from lib import VALUE_BYTES, Dougong, Figures, Follower, RespSystem, Server, System, free_port
from lib import ROOT, SLOTS, output_of, record, run_together, shares, together

AOF_REWRITE_BYTES_MIN = 64 << 20
ETCD_KEY = b"key:000000000001"
ETCD_OTHER_KEY = b"key:000000000002"
ETCD_COMPARES_VALUE = b"\x10\x03"  # the field `target` of a Compare


def record_version(name, program):
    found = re.search(r"\d+(\.\d+)+", output_of(program, "--version"))
    record("versions", name=name, version=found[0] if found else "unknown")


class Redis(RespSystem):
    name = "redis"
    programs = ("redis-server",)
    settings: tuple[str, ...] = ("--appendonly", "yes", "--appendfsync", "always", "--save", "")

    def role_of(self, ports: list[int], number: int) -> list[str]:
        """Returns the options that make this server what it is among the others."""
        return ["--replicaof", "127.0.0.1", str(ports[0])] if number else []

    def start(self):
        (program,) = self.programs
        record_version(program.removesuffix("-server").title(), program)
        ports = [free_port() for _ in range(self.count)]
        for i, port in enumerate(ports):
            data = self.folder / str(i)
            data.mkdir()
            argv = [
                program,
                *("--port", str(port), "--bind", "127.0.0.1"),
                *("--repl-diskless-sync-delay", "0"),
                *self.settings,
                "--dir",
                str(data),
                *self.role_of(ports, i),
            ]
            self.servers.append(Server(f"{self.name}-{i}", port, argv))

    def is_ready(self):
        """A replica may be online for a second before it gets any writes."""
        said = self.servers[0].ask(b"INFO replication\r\n")
        if said.count(b"state=online") != self.count - 1:
            return False
        self.servers[0].ask(b"SET ready 1\r\n")
        return all(server.ask(b"GET ready\r\n").startswith(b"$1") for server in self.servers)

    def has_work(self):
        """A rewrite runs in a child, and begins up to 100 ms after the AOF has doubled."""
        return super().has_work() or any(
            info["aof_rewrite_in_progress"]
            or info["rdb_bgsave_in_progress"]
            or info.get("aof_current_size", 0)
            > max(AOF_REWRITE_BYTES_MIN, 2 * info.get("aof_base_size", 0))
            for info in (server.info("persistence") for server in self.servers)
        )

    def can(self, cell):
        return not cell.is_spread  # replicas take no writes


class DefaultRedis(Redis):
    """One server as it comes: no AOF, no replicas, and a snapshot now and then."""

    name = "redis-default"
    settings = ()

    def __init__(self, count: int) -> None:
        super().__init__(1)


class SingleRedis(DefaultRedis):
    """One server that syncs every write, as one node of Dougong does."""

    name = "redis-single"
    settings = Redis.settings


class RedisCluster(Redis):
    """Primaries with a replica each, which follow them in `servers`. The settings are default."""

    name = "redis-cluster"
    settings = ("--cluster-enabled", "yes")

    def __init__(self, count: int) -> None:
        super().__init__(2 * count)
        self.shards = tuple(
            range(SLOTS * n // count, SLOTS * (n + 1) // count) for n in range(count)
        )
        self.bus_ports = [free_port() for _ in range(self.count)]

    def role_of(self, ports: list[int], number: int) -> list[str]:
        return ["--cluster-port", str(self.bus_ports[number])]

    def is_ready(self) -> bool:
        """Also forms the cluster. Each step is repeated until gossip has made it possible."""
        if not all(server.ask(b"PING\r\n") for server in self.servers):
            return False
        primaries, replicas = self.servers[: len(self.shards)], self.servers[len(self.shards) :]
        for primary, slots in zip(primaries, self.shards):
            primary.ask(b"CLUSTER ADDSLOTSRANGE %d %d\r\n" % (slots[0], slots[-1]))
        for server in self.servers[1:]:
            if b"cluster_known_nodes:1\r" in server.ask(b"CLUSTER INFO\r\n"):
                ports = primaries[0].port, self.bus_ports[0]
                server.ask(b"CLUSTER MEET 127.0.0.1 %d %d\r\n" % ports)
        for primary, replica in zip(primaries, replicas):
            if b"role:master" in replica.ask(b"INFO replication\r\n"):
                name = primary.ask(b"CLUSTER MYID\r\n").partition(b"\n")[2].strip()
                replica.ask(b"CLUSTER REPLICATE %s\r\n" % name)
        has_replicas = all(b"state=online" in s.ask(b"INFO replication\r\n") for s in primaries)
        return has_replicas and all(
            b"cluster_state:ok" in server.ask(b"CLUSTER INFO\r\n") for server in self.servers
        )

    def can(self, cell: object) -> bool:
        return False  # Only Client.timed sends each key to its server.


class Valkey(Redis):
    name = "valkey"
    programs = ("valkey-server",)


class WaitingRedis(Redis):
    """WAIT goes out in one write with the commands, so it costs the client no round trip."""

    name = "redis-wait"
    trailer = b"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"

    def can(self, cell):
        return False  # redis-benchmark cannot send the trailer


class Kvrocks(RespSystem):
    """One server, which does not sync. KVROCKS names another program than that of tools/setup."""

    name = "kvrocks"
    programs = (os.environ.get("KVROCKS", str(ROOT / "build/reference/kvrocks/bin/kvrocks")),)
    more: tuple[str, ...] = ()  # options

    def start(self) -> None:
        (program,), port = self.programs, free_port()
        record_version("Kvrocks", program)
        argv = [program, "--bind", "127.0.0.1", "--port", str(port), "--dir", str(self.folder)]
        argv += ["--log-dir", "stdout", "--workers", str(len(os.sched_getaffinity(0)))]
        # It would otherwise keep three hours of its log for replicas.
        argv += ["--rocksdb.wal_ttl_seconds", "0", "--rocksdb.wal_size_limit_mb", "0"]
        self.servers.append(Server(self.name, port, [*argv, *self.more]))

    def is_ready(self) -> bool:
        return self.servers[0].ask(b"PING\r\n") == b"+PONG\r\n"


def protobuf_bytes(field, value):
    """A length-delimited protobuf field; lengths below 16 KiB."""
    size = len(value)
    varint = bytes([size]) if size < 128 else bytes([size & 127 | 128, size >> 7])
    return bytes([field << 3 | 2]) + varint + value


def grpc_frame(message):
    return b"\0" + len(message).to_bytes(4, "big") + message


class Etcd(System):
    """gRPC by h2load, which posts one body again and again: always the same key."""

    name = "etcd"
    programs = ("etcd", "h2load")
    calls = {"set": "Put", "get": "Range"}

    def start(self):
        record_version("etcd", "etcd")
        ports = [(free_port(), free_port()) for _ in range(self.count)]
        urls = [f"http://127.0.0.1:{self.announced(i + 1, p)}" for i, (_, p) in enumerate(ports)]
        members = ",".join(f"m{i}={url}" for i, url in enumerate(urls))
        for i, (port, peer) in enumerate(ports):
            client_url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
            argv = [
                "etcd",
                "--name",
                f"m{i}",
                "--data-dir",
                str(self.folder / str(i)),
                "--listen-client-urls",
                client_url,
                "--advertise-client-urls",
                client_url,
                "--listen-peer-urls",
                peer_url,
                "--initial-advertise-peer-urls",
                urls[i],
                "--initial-cluster",
                members,
                "--initial-cluster-state",
                "new",
                "--logger",
                "zap",
                "--log-level",
                "error",
            ]
            self.servers.append(Server(f"etcd-{i}", port, argv))
        put = self.put(ETCD_KEY)
        puts = [protobuf_bytes(2, self.put(key)) for key in (ETCD_KEY, ETCD_OTHER_KEY)]
        txn = b"".join(protobuf_bytes(2, put) for put in puts)
        has_value = ETCD_COMPARES_VALUE + protobuf_bytes(3, ETCD_KEY)
        has_value += protobuf_bytes(7, b"x" * VALUE_BYTES)
        swap = protobuf_bytes(1, has_value) + protobuf_bytes(2, puts[0])
        (self.folder / "Txn.swap").write_bytes(grpc_frame(swap))
        (self.folder / "Put").write_bytes(grpc_frame(put))
        (self.folder / "Txn").write_bytes(grpc_frame(txn))
        (self.folder / "Range").write_bytes(grpc_frame(protobuf_bytes(1, ETCD_KEY)))

    @staticmethod
    def put(key):
        return protobuf_bytes(1, key) + protobuf_bytes(2, b"x" * VALUE_BYTES)

    @staticmethod
    def call(server, path, body):
        """Over the JSON gateway of etcd; None if it does not answer."""
        url = f"http://127.0.0.1:{server.port}/v3/{path}"
        request = urllib.request.Request(url, json.dumps(body).encode())
        try:
            with urllib.request.urlopen(request, timeout=2) as reply:
                return json.load(reply)
        except (OSError, ValueError):
            return None

    def is_ready(self):
        """Once all know the leader (it becomes servers[0], where etcd is fastest) and it writes."""
        said = [self.call(s, "maintenance/status", {}) for s in self.servers]
        if not all(s and s.get("leader", "0") != "0" for s in said):
            return False
        leads = [s["header"]["member_id"] == s["leader"] for s in said]
        if leads.count(True) != 1:
            return False
        leader = self.servers[leads.index(True)]
        self.servers.sort(key=lambda s: s is not leader)
        pair = {"key": base64.b64encode(ETCD_KEY), "value": base64.b64encode(b"x" * VALUE_BYTES)}
        return self.call(leader, "kv/put", {k: v.decode() for k, v in pair.items()}) is not None

    def can(self, cell):
        return cell.test in self.calls

    def state(self):
        """(revision, whether the key is there with its value)."""
        key = base64.b64encode(ETCD_KEY).decode()
        said = self.call(self.servers[0], "kv/range", {"key": key})
        if said is None:
            raise RuntimeError("etcd does not answer")
        values = [base64.b64decode(pair["value"]) for pair in said.get("kvs", [])]
        return int(said["header"]["revision"]), values == [b"x" * VALUE_BYTES]

    def measure(self, cell, requests):
        """h2load does not look at the status of gRPC, so etcd's own counter is compared."""
        loads = shares(cell, self.servers)
        each = max(cell.clients * cell.pipeline, requests // len(loads))
        call = self.calls[cell.test]
        logs = [self.folder / f"h2load-{i}" for i in range(len(loads))]
        argvs = [
            [
                "h2load",
                "-n",
                str(each),
                "-c",
                str(clients),
                "-m",
                str(cell.pipeline),
                "-d",
                str(self.folder / call),
                "-H",
                "content-type: application/grpc",
                "-H",
                "te: trailers",
                "--log-file",
                str(log),
                f"http://127.0.0.1:{server.port}/etcdserverpb.KV/{call.partition('.')[0]}",
            ]
            for (server, clients), log in zip(loads, logs)
        ]
        before = self.state()[0]
        texts = run_together(argvs)
        revision, is_there = self.state()
        if call != "Range" and revision - before != each * len(loads):
            raise RuntimeError(f"etcd made {revision - before} of {each * len(loads)} writes")
        if not is_there:
            raise RuntimeError("etcd does not have what was put")
        parts = [self.figures_of(text, log, each) for text, log in zip(texts, logs)]
        return together(parts, each)

    @staticmethod
    def figures_of(text, log, requests):
        rate = re.search(r"finished in [^,]+, ([0-9.]+) req/s", text)
        done = re.search(r"(\d+) succeeded, 0 failed, 0 errored, 0 timeout", text)
        if rate is None or done is None or int(done[1]) != requests:
            raise RuntimeError(f"h2load: {text[-500:]}")
        times = sorted(int(line.split()[2]) for line in log.read_text().splitlines())
        log.unlink()
        if len(times) != requests:
            raise RuntimeError(f"h2load wrote {len(times)} of {requests} times")
        p50, p99 = times[len(times) // 2], times[len(times) * 99 // 100]
        return Figures(float(rate[1]), p50 / 1000, p99 / 1000)


# These run every workload whose rate is compared with that of Redis.
SIDE_BY_SIDE = (Valkey, Dougong, Redis, Follower)


def add_systems(parser, kinds=SIDE_BY_SIDE):
    names = ",".join(kind.name for kind in kinds)
    parser.add_argument("--systems", default=names, help=f"some of {names}")


def chosen(kinds, options):
    """Those that --systems names, as far as they are installed."""
    wanted = [kind for kind in kinds if kind.name in options.systems.split(",")]
    absent = [kind for kind in wanted if not all(map(shutil.which, kind.programs))]
    for kind in absent:
        print(f"bench: without {kind.name}; `tools/setup bench` installs it", file=sys.stderr)
    return [kind for kind in wanted if kind not in absent]
