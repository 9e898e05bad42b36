#!/usr/bin/env python3
"""FT.DROPINDEX and flushes remove the indexes that they have and nothing else."""

from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import keys_of_all_groups, shared_cluster
from lib import check_eq, run
from searching import send, wait_built

CREATE = "FT.CREATE i PREFIX 1 d: SCHEMA g TAG"
# DD deletes these group by group, which leaves others the time of 15 writes to come in between.
KEYS = sorted(keys_of_all_groups(16, "d").values())
ROUNDS = 6


def drop_while(nodes, interfere):
    """Calls `interfere` with a client once DD has deleted its first."""
    with nodes[0].client() as dropper, nodes[
        1
    ].client() as client, ThreadPoolExecutor() as pool:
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
        drop_while(
            nodes, lambda client: send(client, [("SET", key, 1) for key in KEYS[::-1]])
        )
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
                check_eq(
                    sorted(listener.read()[2].decode() for _ in KEYS), KEYS, "events"
                )
    with nodes[0].client() as client:
        send(client, [("CONFIG", "SET", "notify-keyspace-events", "")])


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        200,
    )
