#!/usr/bin/env python3
"""FT.DROPINDEX and flushes remove the indexes that they have found, and nothing else."""

from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import keys_of_all_groups, shared_cluster
from disks.test_quota import QuotaNode
from distant import Distant
from lib import check_eq, long, run, wait_until
from searching import found, send, wait_built
from waiting import check_error

CREATE = "FT.CREATE i PREFIX 1 d: SCHEMA g TAG"
# DD deletes these group by group, which leaves others the time of 15 writes to come in between.
KEYS = sorted(keys_of_all_groups(16, "d").values())
ROUNDS = 6


def drop_while(nodes, interfere):
    """Calls `interfere` with a client once DD has deleted its first."""
    with nodes[0].client() as dropper, nodes[1].client() as client, ThreadPoolExecutor() as pool:
        send(client, ["FLUSHALL", CREATE, *(("HSET", key, "g", "a") for key in KEYS)])
        wait_built(client, "i")
        dropping = pool.submit(dropper.call, "FT.DROPINDEX", "i", "DD")
        while client.call("EXISTS", KEYS[0]) == 1 and not dropping.done():
            pass
        interfere(client)
        check_eq(dropping.result(), "OK", "FT.DROPINDEX")


def test_dd_spares_a_key_that_has_got_another_type():
    nodes = shared_cluster().nodes
    for _ in range(ROUNDS):
        drop_while(nodes, lambda client: send(client, [("SET", key, 1) for key in KEYS[::-1]]))
        with nodes[2].client() as client:
            check_eq(
                client.call("MGET", *KEYS),
                [b"1"] * len(KEYS),
                "the acknowledged strings",
            )


def test_dd_spares_a_new_index_of_the_name():
    def replace(client):
        client.call("FT.DROPINDEX", "i")
        send(client, [CREATE])

    nodes = shared_cluster().nodes
    for _ in range(ROUNDS):
        drop_while(nodes, replace)
        with nodes[2].client() as client:
            check_eq(client.call("FT._LIST"), [b"i"], "the acknowledged index")


def test_dd_announces_its_deletions_on_any_node():
    nodes = shared_cluster().nodes
    with nodes[0].client() as listener:
        send(listener, ["CONFIG SET notify-keyspace-events Eg"])
        listener.call("SUBSCRIBE", "__keyevent@0__:del")
        for node in nodes:
            with node.client() as client:
                send(
                    client,
                    [
                        "FT.CREATE j ON JSON PREFIX 1 d: SCHEMA $.g TAG",
                        "HSET d:hash g a",
                    ],
                )
                send(
                    client,
                    [
                        *(("JSON.SET", key, "$", "{}") for key in KEYS),
                        "FT.DROPINDEX j DD",
                    ],
                )
                check_eq(client.call("KEYS", "*"), [b"d:hash"], "what is left")
                check_eq(sorted(listener.read()[2].decode() for _ in KEYS), KEYS, "events")
    with nodes[0].client() as client:
        send(client, [("CONFIG", "SET", "notify-keyspace-events", "")])


def script(text):
    return "EVAL", f"local call, try = redis.call, redis.pcall {text}", 0


FLUSHES = [
    ["FLUSHDB"],
    ["SELECT 1", "FLUSHALL ASYNC", "SELECT 0"],
    ["MULTI", "FLUSHALL", "EXEC"],
    ["SELECT 1", "MULTI", "SELECT 0", "FLUSHDB", "PUBLISH c m", "EXEC"],
    [script("call('FLUSHALL')")],
    [script("call('FLUSHDB') error('afterwards')")],
    ["SELECT 1", script("call('SELECT', 0) call('FLUSHDB')"), "SELECT 0"],
    ["MULTI", script("call('FLUSHDB')"), "EXEC"],
]
OTHERS = [
    ["SELECT 1", "FLUSHDB", "SELECT 0"],
    ["FLUSHALL NONSENSE"],
    ["MULTI", "FLUSHALL NONSENSE", "EXEC"],
    ["MULTI", "FLUSHALL", "DISCARD"],
    ["MULTI", "SELECT 1", "FLUSHDB", "SELECT 0", "EXEC"],
    ["WATCH w", "SET w 1", "MULTI", "FLUSHALL", "EXEC"],
    ["MULTI STRICT", "FLUSHALL", "SET w x", "INCR w", "EXEC"],
    [script("call('SELECT', 1) call('FLUSHDB')")],
    [script("try('FLUSHALL', 'NONSENSE')")],
]


def words(command):
    return command.split() if isinstance(command, str) else command


def flush_and_create(client, commands):
    """Returns the reply to an FT.CREATE that is pipelined behind the commands."""
    return client.pipeline([words(command) for command in [*commands, CREATE]])[-1]


def test_just_a_flush_of_database_0_removes_the_indexes():
    for groups in 1, 16:
        with shared_cluster(groups).nodes[0].client() as client:
            for commands in FLUSHES:
                send(client, ["FT.CREATE other SCHEMA g TAG", "HSET d:1 g a"])
                check_eq(
                    flush_and_create(client, commands),
                    "OK",
                    f"FT.CREATE after {commands}",
                )
                check_eq(client.call("FT._LIST"), [b"i"], f"the indexes after {commands}")
            send(client, ["HSET d:2 g a"])
            for commands in OTHERS:
                check_error(flush_and_create(client, commands), "Index already", str(commands))
            check_eq(found(client, "i", "*"), ["d:2"], "the documents")


def test_a_flush_spares_an_index_that_is_created_after_it():
    """The flusher is far away, so the other client comes between the keys and the indexes."""
    with Distant(3, groups=1) as cluster, ThreadPoolExecutor() as pool:
        cluster.start()
        leaders = cluster.leaders()
        far = next(node for node in cluster.nodes if node.number not in (leaders[0], leaders[1]))
        near = [node for node in cluster.nodes if node is not far]
        for node in near:
            cluster.relay.link(far.number, node.number, 100)
        with far.client() as flusher, near[0].client() as client:
            for number, flush in enumerate([FLUSHES[0], FLUSHES[2], FLUSHES[4]]):
                send(client, ["SET witness 1", f"FT.CREATE old{number} SCHEMA g TAG"])
                flushing = pool.submit(flusher.pipeline, [words(command) for command in flush])
                while client.call("EXISTS", "witness") == 1:
                    pass
                send(client, [f"FT.CREATE new{number} SCHEMA g TAG"])
                flushing.result()
                check_eq(client.call("FT._LIST"), [b"new%d" % number], f"the indexes after {flush}")


def test_a_script_behind_a_flush_finds_no_index():
    for groups in 1, 16:
        with shared_cluster(groups).nodes[0].client() as client:
            for commands in FLUSHES:
                send(client, [f"FT.CREATE many{i} SCHEMA g TAG" for i in range(16)])
                calls = [*map(words, commands), script("return call('FT._LIST')")]
                check_eq(client.pipeline(calls)[-1], [], f"the indexes behind {commands}")


def test_flushes_of_an_empty_database_0_let_a_long_script_end():
    node = shared_cluster(1).nodes[0]
    body = "redis.call('INCR', KEYS[1]) for i = 1, 2e7 do end return redis.call('INCR', KEYS[1])"
    with node.client() as client, node.client() as flusher, ThreadPoolExecutor() as pool:
        send(client, ["FLUSHALL", "SELECT 1"])
        running = pool.submit(client.call, "EVAL", body, 1, "count")
        while not running.done():
            send(flusher, ["FLUSHDB"])
        check_eq(running.result(), 2, "the script")


@long("src/gateway/session/flush.c", "src/command/search_removal.c")
def test_a_full_disk_lets_indexes_go():
    node = QuotaNode("write", ".sst").start()
    with node.client() as client:
        send(client, [CREATE, "FT.CREATE j SCHEMA g TAG"])
        node.switch.touch()
        writes = (client.call("SET", key, "x" * 100_000) for key in range(1 << 30))
        wait_until(lambda: next(writes).startswith("MISCONF"), 60, "writes are refused")
        check_eq(client.call("FT.DROPINDEX", "j"), "OK", "FT.DROPINDEX")
        check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
        check_eq(client.call("FT._LIST"), [], "the indexes")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        200,
    )
