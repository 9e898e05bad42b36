#!/usr/bin/env python3
"""A cache at its limit: hit rates beside Redis, and the rate of writes beside no limit.

    bench/run eviction [hits] [writes] [--seconds 4] [--repeats 3] [--only lfu]

hits: a look-aside cache has room for a tenth of its keys, which are read by Zipf's law through all
nodes. Redis gets the same requests at the same time, and a limit that holds as many keys.
writes: new keys of ten times the limit, as fast as 50 clients with pipelines of 16 can send them.
"""

import argparse
import itertools
import random
import socket
import statistics
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

from goals import request
from lib import RUN_SECONDS_MAX, VALUE_BYTES, Cell, Dougong, Report, Server
from lib import chosen_parts, joined, record, run_bench, running
from rivals import Redis

KEYS = 200000
ZIPF_EXPONENT = 0.99
BATCH = 100
WARMUP_READS = 2 * KEYS
FAILOVER_SECONDS = 10
VALUE = "v" * VALUE_BYTES
REDIS_KEY_BYTES = 230  # This is a first guess, which the warm-up corrects.
POINTS_BEHIND_MAX = 5
LIMIT_BYTES = 16 << 20
RATE_RATIO_MIN = 0.7
PEAK_MAX = 1.1
NEW_KEYS = Cell("SET", "set", 50, 16, False, (("-r", "2000000000", "-t", "set"),))


def cluster_of(groups: int) -> type[Dougong]:
    return type("Cluster", (Dougong,), {"more": ("--groups", str(groups))})


def key_of(number: int) -> str:
    return f"key:{number:012d}"


class Connection:
    """Any error reply ends the benchmark, and so does a refused write."""

    def __init__(self, server: Server) -> None:
        self.socket = socket.create_connection(("127.0.0.1", server.port), RUN_SECONDS_MAX)
        self.replies = self.socket.makefile("rb")

    def read(self) -> Any:
        line = self.replies.readline()
        if line[:1] == b"$":
            return self.replies.read(int(line[1:]) + 2)[:-2] if line != b"$-1\r\n" else None
        if line[:1] == b"*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[:1] not in (b"+", b":"):
            raise RuntimeError(f"a command got {line!r}")
        return int(line[1:]) if line[:1] == b":" else line

    def pipeline(self, requests: list[bytes]) -> list[Any]:
        self.socket.sendall(b"".join(requests))
        return [self.read() for _ in requests]

    def call(self, *words: object) -> Any:
        return self.pipeline([request(*words)])[0]

    def look_aside(self, keys: list[str]) -> int:
        """Stores the keys that are missing, and returns the number of hits."""
        values = self.pipeline([f"GET {key}\r\n".encode() for key in keys])
        missed = [key for key, value in zip(keys, values) if value is None]
        self.pipeline([f"SET {key} {VALUE}\r\n".encode() for key in missed])
        return len(keys) - len(missed)

    def bytes_of_a_key(self) -> int:
        self.call("SET", key_of(0), VALUE)
        size: int = self.call("MEMORY", "USAGE", key_of(0))
        self.call("FLUSHALL")
        return size


class Caches:
    def __init__(self, ours: Dougong, theirs: Redis, policy: str) -> None:
        self.nodes = [Connection(server) for server in ours.servers]
        self.redis = Connection(theirs.servers[0])
        self.random = random.Random(1)
        self.keys = [key_of(number) for number in range(KEYS)]
        self.weights = list(itertools.accumulate((n + 1) ** -ZIPF_EXPONENT for n in range(KEYS)))
        limit = KEYS // 10 * self.nodes[0].bytes_of_a_key()
        self.nodes[0].call("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy)
        self.redis_limit = theirs.servers[0].info("memory")["used_memory"]
        self.redis.call("CONFIG", "SET", "appendonly", "no", "maxmemory-policy", policy)
        self.widen_redis(KEYS // 10)

    def widen_redis(self, keys: int) -> None:
        self.redis_limit += keys * REDIS_KEY_BYTES
        self.redis.call("CONFIG", "SET", "maxmemory", self.redis_limit)

    def sizes(self) -> tuple[int, int]:
        return self.nodes[0].call("DBSIZE"), self.redis.call("DBSIZE")

    def read_batch(self) -> tuple[int, int]:
        keys = self.random.choices(self.keys, cum_weights=self.weights, k=BATCH)
        return self.random.choice(self.nodes).look_aside(keys), self.redis.look_aside(keys)

    def warm_up(self) -> None:
        for reads in range(0, WARMUP_READS, BATCH):
            self.read_batch()
            if reads > WARMUP_READS // 3 and reads % (WARMUP_READS // 20) == 0:
                self.widen_redis(KEYS // 10 - self.redis.call("DBSIZE"))

    def hit_rates(self, seconds: float) -> list[float]:
        end = time.monotonic() + seconds
        hits = [self.read_batch()]
        while time.monotonic() < end:
            hits.append(self.read_batch())
        return [100 * statistics.mean(column) / BATCH for column in zip(*hits)]


def compare_hits(policy: str, groups: int, seconds: float) -> Report:
    with running([cluster_of(groups)]) as [ours], running([Redis], 1) as [theirs]:
        caches = Caches(ours, theirs, policy)
        caches.warm_up()
        rates = [caches.hit_rates(seconds)]
        sizes = caches.sizes()
        ours.find_leader()
        ours.servers[0].process.kill()
        caches.nodes = [Connection(server) for server in ours.servers[1:]]
        rates += [caches.hit_rates(FAILOVER_SECONDS), caches.hit_rates(seconds)]
    record("hits", policy=policy, groups=groups, sizes=sizes, rates=rates)
    cells = ["{:,} / {:,}".format(*sizes), *(f"{a:.1f} / {b:.1f}" for a, b in rates)]
    is_behind = any(b - a > POINTS_BEHIND_MAX for a, b in rates)
    missed = [f"- {policy}, groups {groups}: over {POINTS_BEHIND_MAX} points behind"] * is_behind
    return [f"| {policy} | {groups} | {' | '.join(cells)} |"], missed


def hits(options: argparse.Namespace) -> Report:
    head = "| Dougong / Redis | groups | keys | hits % | 10 s from a leader's death | after those |"
    policies = [name for name in ("allkeys-lru", "allkeys-lfu") if options.only in name]
    rows = [compare_hits(p, groups, options.seconds) for p in policies for groups in (1, 16)]
    return joined([(["", head, "|---|" + "---:|" * 5], []), *rows])


def write_new_keys(groups: int, is_limited: bool) -> tuple[float, float]:
    """Returns the rate, and the most data that was seen as a share of the limit."""
    with running([cluster_of(groups)]) as [system], ThreadPoolExecutor(1) as pool:
        admin = Connection(system.servers[0])
        room = LIMIT_BYTES // admin.bytes_of_a_key()
        if is_limited:
            admin.call("CONFIG", "SET", "maxmemory", LIMIT_BYTES, "maxmemory-policy", "allkeys-lru")
        load = pool.submit(lambda: [system.measure(NEW_KEYS, 2 * room).rate for _ in range(5)])
        peak = 0
        while not wait([load], 0.1).done:
            peak = max(peak, system.servers[0].info("memory")["used_memory"])
        return statistics.harmonic_mean(load.result()), peak / LIMIT_BYTES


def compare_writes(groups: int, repeats: int) -> Report:
    runs = [
        (write_new_keys(groups, False)[0], *write_new_keys(groups, True)) for _ in range(repeats)
    ]
    record("writes", groups=groups, runs=runs)
    free, limited, _ = map(statistics.median, zip(*runs))
    ratio, peak = statistics.median(b / a for a, b, _ in runs), max(peak for *_, peak in runs)
    missed = [f"- writes, groups {groups}: below {RATE_RATIO_MIN}"] * (ratio < RATE_RATIO_MIN)
    missed += [f"- data, groups {groups}: above {PEAK_MAX} of the limit"] * (peak > PEAK_MAX)
    return [f"| {groups} | {free:,.0f} | {limited:,.0f} | {ratio:.2f} | {peak:.2f} |"], missed


def writes(options: argparse.Namespace) -> Report:
    head = "| groups | SET/s without a limit | with allkeys-lru | ratio | most data : limit |"
    rows = [compare_writes(groups, options.repeats) for groups in (1, 16)]
    return joined([(["", head, "|" + "---:|" * 5], []), *rows])


def measure(options: argparse.Namespace) -> Report:
    parts = chosen_parts({"hits": hits, "writes": writes}, options.parts)
    return joined(part(options) for part in parts)


if __name__ == "__main__":
    run_bench(
        "Eviction", "eviction", __doc__, measure, lambda p: p.add_argument("parts", nargs="*")
    )
