#!/usr/bin/env python3
"""What dashboards read of INFO, beside the INFO of redis-server."""

import re
import time
from typing import Any

import helpers  # noqa: F401
from cluster import Cluster
from lib import REDIS, Client, Server, check, check_eq, run, wait_until

WATCHDOG_SECONDS = 120
QUIET_SECONDS = 10
VALUE_BYTES = 1000

# Fields that prometheus-redis-exporter and collectd ask for; those of other machinery are left out.
WANTED = """
    blocked_clients connected_clients connected_slaves evicted_keys expired_keys
    instantaneous_input_kbps instantaneous_ops_per_sec instantaneous_output_kbps keyspace_hits
    keyspace_misses latest_fork_usec loading maxclients maxmemory mem_fragmentation_bytes
    mem_fragmentation_ratio
    pubsub_channels pubsub_patterns rdb_changes_since_last_save rejected_connections
    total_commands_processed total_connections_received total_error_replies total_net_input_bytes
    total_net_output_bytes total_system_memory uptime_in_seconds used_cpu_sys used_cpu_sys_children
    used_cpu_user used_cpu_user_children used_memory used_memory_dataset used_memory_dataset_perc
    used_memory_overhead used_memory_peak used_memory_peak_perc used_memory_rss used_memory_startup
""".split()

# Every command that looks at keys, where there are s, t and n, but neither "no" nor what is made.
COMMANDS = """
    GET s|GET no|MGET s no s|STRLEN s|STRLEN no|GETRANGE s 0 1|SUBSTR s 0 1|EXISTS s no s|TOUCH s no
    TYPE s|TYPE no|TTL s|PTTL no|EXPIRETIME s|GETBIT s 1|BITCOUNT s|BITPOS s 1|BITPOS no 1
    BITFIELD s GET u8 0|BITFIELD s SET u8 0 97|BITFIELD_RO no GET u8 0|LCS s t|LCS s no|DUMP s|DUMP no
    OBJECT ENCODING s|OBJECT REFCOUNT no|MEMORY USAGE s|APPEND s x|SETRANGE s 0 a|SETBIT s 1 1|INCR n
    INCRBYFLOAT n 1|SET t t|SET t t GET|SET new t GET|SET t t NX|SETNX t 1|GETSET t 1|GETEX t
    GETEX no|GETDEL t|GETDEL t|MSETNX s 1|BITOP AND made s no|COPY s copy|COPY s copy|COPY no copy
    RENAME copy moved|MOVE moved 1|EXPIRE s 100|PERSIST s|DEL made|UNLINK no|KEYS *|SCAN 0|DBSIZE
    GET|INCR s|SET s t BOGUS|WATCH s|UNWATCH
""".replace(
    "\n", "|"
).split(
    "|"
)


def fields(client: Client, *sections: str) -> dict[str, str]:
    lines = client.call("INFO", *sections).decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


def both() -> list[Server]:
    return [Server(binary=REDIS).start(), Server().start()]


def form(value: str) -> str:
    """ "12.34%" has the form "0.00%": digits before the point do not matter."""
    whole = re.sub(r"^-?\d+", "0", value)
    return re.sub(r"\d", "0", whole)


def test_fields_have_the_form_of_redis() -> None:
    redis, ours = (fields(server.client()) for server in both())
    for name in WANTED:
        check(name in redis, f"redis-server has no {name}")
        check(name in ours, f"no {name}")
        check_eq(form(ours[name]), form(redis[name]), f"form of {name}")


def lookups(servers: list[Server]) -> tuple[int, int]:
    """Of all of them together: a key is looked up where its group is led."""
    hits = misses = 0
    for server in servers:
        with server.client() as client:
            stats = fields(client, "stats")
        hits += int(stats["keyspace_hits"])
        misses += int(stats["keyspace_misses"])
    return hits, misses


def test_hits_and_misses() -> None:
    """On three nodes with 16 groups, so that commands and transactions are over several."""
    redis = [Server(binary=REDIS).start()]
    cluster = Cluster().start()
    check_eq(lookups(cluster.nodes), (0, 0), "what no client has asked")
    clients = [redis[0].client(), cluster.nodes[1].client()]
    for client in clients:
        client.pipeline([("SET", "s", "abc"), ("SET", "t", "abd"), ("SET", "n", 5)])
    for text in filter(None, map(str.strip, COMMANDS)):
        for client in clients:
            client.call(*text.split())
        check_eq(lookups(cluster.nodes), lookups(redis), f"hits and misses after {text}")
    for body in ("GET s|MGET s no|SET x 1", "GET s|GET no|GET n", "GET s|RENAME s moved|GET no"):
        commands = [tuple(text.split()) for text in body.split("|")]
        replies = [client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1] for client in clients]
        check_eq(replies[1], replies[0], body)
        check_eq(lookups(cluster.nodes), lookups(redis), f"hits and misses after {body}")
    check(min(lookups(redis)) > 10, "some were counted")


def counts(client: Client) -> dict[str, str]:
    """Of commands and errors; without the times."""
    stats = fields(client, "commandstats", "errorstats")
    totals = fields(client, "stats")
    stats["processed"] = totals["total_commands_processed"]
    stats["errors"] = totals["total_error_replies"]
    return {name: re.sub(r"usec=.*?,rej", "rej", line) for name, line in stats.items()}


def test_counts_of_commands_and_errors() -> None:
    script: list[tuple[Any, ...]] = [
        ("SET", "k", "text"), ("GET", "k"), ("INCR", "k"), ("GET",), ("NOSUCH",), ("CONFIG", "GET"),
        ("CONFIG", "GET", "port"), ("MULTI",), ("INCR", "k"), ("GET", "k"), ("PING",), ("EXEC",),
        ("MULTI",), ("GET",), ("EXEC",), ("DEL", "k", "l"),
        ("EVAL", "redis.call('SET', KEYS[1], 1) redis.call('GET', 'l') redis.call('PING')", 1, "k"),
    ]  # fmt: skip
    shown = []
    for server in both():
        with server.client() as client:
            client.call("CONFIG", "RESETSTAT")
            client.pipeline(script)
            shown.append(counts(client))
            every = fields(client, "commandstats")["cmdstat_get"]
            pattern = (
                r"calls=\d+,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=\d+,failed_calls=\d+"
            )
            check(re.fullmatch(pattern, every), f"cmdstat_get:{every}")
            latency = fields(client, "latencystats")["latency_percentiles_usec_get"]
            found = re.fullmatch(r"p50=(\d+\.\d{3}),p99=(\d+\.\d{3}),p99.9=(\d+\.\d{3})", latency)
            check(found is not None, f"latency_percentiles_usec_get:{latency}")
            check(0 <= float(found[1]) <= float(found[2]) <= float(found[3]), latency)
            client.call("CONFIG", "RESETSTAT")
            left = set(fields(client, "commandstats", "latencystats"))
            check("cmdstat_get" not in left and "latency_percentiles_usec_get" not in left, left)
    redis, ours = shown
    check_eq(ours, redis, "counts beside those of redis-server")


def test_rates() -> None:
    server = Server().start()
    with server.client() as client:
        started = time.monotonic()
        count = 0
        while time.monotonic() - started < 2:
            client.pipeline([("SET", "k", "v" * VALUE_BYTES)] * 100)
            count += 100
        stats = fields(client, "stats")
        average = count / (time.monotonic() - started)
        rate = float(stats["instantaneous_ops_per_sec"])
        check(average / 5 < rate < average * 5, f"{rate} commands a second, {average} on average")
        kib = float(stats["instantaneous_input_kbps"])
        wanted = rate * VALUE_BYTES / 1024
        check(wanted <= kib < 1.2 * wanted, f"{kib} KiB a second with {rate} values of 1000 bytes")
        check(0 < float(stats["instantaneous_output_kbps"]) < kib, "less goes out")

        def is_quiet() -> bool:
            return fields(client, "stats")["instantaneous_input_kbps"] == "0.00"

        time.sleep(2)
        wait_until(is_quiet, QUIET_SECONDS, "nothing is left of it")


def test_memory() -> None:
    """All that is used is in used_memory, so its part of the process is no alarm."""
    server = Server().start()
    with server.client() as client:
        for filled in (False, True):
            if filled:
                for part in range(20):
                    keys = range(part * 2000, part * 2000 + 2000)
                    client.pipeline([("SET", f"key:{i}", "v" * VALUE_BYTES) for i in keys])
            info = fields(client, "memory")
            used, dataset = int(info["used_memory"]), int(info["used_memory_dataset"])
            check_eq(dataset + int(info["used_memory_overhead"]), used, "dataset and overhead")
            ratio = float(info["mem_fragmentation_ratio"])
            check(1 <= ratio < 2, f"mem_fragmentation_ratio {ratio}")
            check_eq(dataset > 20 * 2000 * VALUE_BYTES, filled, f"a dataset of {dataset} bytes")
        check(client.call("MEMORY", "STATS"), "MEMORY STATS")


if __name__ == "__main__":
    run(
        [
            test_fields_have_the_form_of_redis,
            test_hits_and_misses,
            test_counts_of_commands_and_errors,
            test_rates,
            test_memory,
        ],
        WATCHDOG_SECONDS,
    )
