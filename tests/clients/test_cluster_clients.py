#!/usr/bin/python3
"""Real clients in Cluster mode. test_failover.py kills nodes under them."""

import itertools
import logging
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness  # noqa: F401 (It finds the modules below.)
import redis
from cluster_mode import STEADY, Masters, slot_of
from lib import check, check_eq, die_with_parent, long, run, wait_until
from members import SETTLE_SECONDS, check_says

WATCHDOG_SECONDS = 580
GROWTH_SECONDS = 240
HOST = "127.0.0.1"
KEYS = 400
PAUSE_SECONDS = 0.01
MEASURED_COMMANDS = 1000
FORWARDED_MAX = 0.05

logging.getLogger("redis.cluster").disabled = True  # redis-py 4 logs each MOVED as an exception.


def tool(line: str, typed: str = "") -> str:
    done = subprocess.run(line.split(), input=typed, capture_output=True, text=True, timeout=120)
    check_eq(done.returncode, 0, f"{line}: {done.stdout} {done.stderr}")
    return done.stdout + done.stderr


def check_redis_py(port: int) -> None:
    client = redis.RedisCluster(HOST, port, password="secret", decode_responses=True)
    keys = sorted(f"key:{number}" for number in range(KEYS))
    check_eq(len(client.get_primaries()), 3, "masters")
    check(client.flushall(), "FLUSHALL")
    pipeline = client.pipeline()
    for key in keys:
        pipeline.set(key, key)
    check(all(pipeline.execute()), "a pipeline")
    check_eq(sorted(client.scan_iter()), keys, "SCAN")
    check_eq(client.dbsize(target_nodes=client.PRIMARIES), KEYS, "DBSIZE")
    check_eq(client.execute_command("MGET", *keys, target_nodes=client.RANDOM), keys, "MGET")
    check_eq(len(client.cluster_nodes()), 3, "CLUSTER NODES")
    check_eq(client.evalsha(client.script_load("return KEYS[1]"), 1, "k"), "k", "a script")
    client.xadd("stream", {"a": "b"})
    check_eq(len(client.xread({"stream": 0})), 1, "a command whose keys the server must find")
    client.rpush("list", "x")
    check_eq(client.blpop("list"), ("list", "x"), "BLPOP")
    with client.lock("lock", timeout=60), client.pubsub() as subscriber:
        subscriber.subscribe("news")
        messages = subscriber.listen()
        next(messages)
        client.publish("news", "text")
        check_eq(next(messages)["data"], "text", "a message")


def check_clients(groups: int) -> None:
    cluster = Masters(3, groups, ["--requirepass", "secret", *STEADY]).start()
    other = next(node for node in cluster.nodes if node is not cluster.master_of(slot_of("a")))
    port = cluster.ports[other]
    check_redis_py(port)
    said = tool(f"redis-benchmark --cluster -p {port} -a secret -c 6 -n 300 -q -t set,get,mset")
    check_says(said, "Cluster has 3 master nodes", "MSET (10 keys): ")
    check("WARNING" not in said and "rror" not in said, said)
    check_says(
        tool(f"redis-cli -a secret --cluster check {HOST}:{port}"), "All 16384 slots covered"
    )
    wait_until(lambda: "MOVED" in str(cluster.call(other, "GET", "a")), SETTLE_SECONDS, "MOVED")
    said = tool(f"redis-cli -c -p {port} -a secret", "SET a one\nMSET b two c three\nMGET a b c\n")
    check_says(said, "Redirected to slot", "one\ntwo\nthree")


def test_one_group() -> None:
    check_clients(1)


@long("src/command/admin/cluster_mode.c", "src/gateway/session/cluster_mode.c")
def test_sixteen_groups() -> None:
    check_clients(16)


def count(port: int, is_over: threading.Event) -> None:
    client = redis.RedisCluster(HOST, port)
    for i in itertools.count():
        check_eq(client.incr(f"redis-py:0:{i % KEYS}"), i // KEYS + 1, "INCR")
        if is_over.wait(PAUSE_SECONDS):
            return


def forwarded_share(cluster: Masters) -> float:
    """This also counts what the nodes forward on their own behalf."""
    nodes = [redis.Redis(HOST, node.port) for node in cluster.nodes]

    def commands() -> int:
        stats = [row for node in nodes for row in node.info("commandstats").items()]
        return sum(row["calls"] for name, row in stats if name.startswith("cmdstat_incr"))

    def forwarded() -> int:
        return sum(node.info("everything")["requests_forwarded"] for node in nodes)

    before, begun = forwarded(), commands()
    wait_until(lambda: commands() >= begun + MEASURED_COMMANDS, GROWTH_SECONDS, "commands")
    done = commands() - begun
    return (forwarded() - before) / done


@long("src/model/data/topology.c", "src/node/node_topology.c", "src/gateway/session/cluster_mode.c")
def test_three_nodes_grow_to_nine() -> None:
    quick = "--split-after 1s --spread-after 2s --request-timeout 30s --election-timeout 1s"
    cluster = Masters(3, more=quick.split()).start()
    first = cluster.nodes[0]
    program = ["node", Path(__file__).with_name("cluster_counter.js"), str(cluster.ports[first])]
    is_over = threading.Event()
    shares = []
    with ThreadPoolExecutor() as pool, subprocess.Popen(program, preexec_fn=die_with_parent) as js:
        python = pool.submit(count, cluster.ports[first], is_over)

        def wait_writing() -> None:
            keys = ("redis-py:0:0", "ioredis:0:0", "node-redis:0:0")
            for key, before in zip(keys, first.call("MGET", *keys)):
                wait(lambda: first.call("GET", key) != before, f"{key} is written")

        def wait(condition, what: str) -> None:
            def has_failed() -> bool:
                return python.done() or js.poll() is not None

            wait_until(lambda: has_failed() or condition(), GROWTH_SECONDS, what)
            check(not has_failed(), f"a client has failed: {python.done() and python.exception()}")

        def is_spread() -> bool:
            leaders = {node for group, node in cluster.leaders().items() if group > 0}
            return len(leaders) == 9 and first.status()["healthy"] == 1

        def is_direct() -> bool:
            shares.append(forwarded_share(cluster))
            return shares[-1] <= FORWARDED_MAX

        try:
            wait_writing()
            for _ in range(6):
                cluster.join()
            wait(is_spread, "each node leads")
            wait(is_direct, "commands go straight to their leaders")
            wait_writing()
        finally:
            is_over.set()
            js.kill()
    print("  forwarded after the growth:", ", then ".join(f"{share:.1%}" for share in shares))


if __name__ == "__main__":
    run([test_one_group, test_sixteen_groups, test_three_nodes_grow_to_nine], WATCHDOG_SECONDS)
