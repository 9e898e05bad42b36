#!/usr/bin/env python3
"""A standby is a replica to its clients, serves them amid large deltas, and can be rescued."""

import http.client
import itertools
import subprocess
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
from backups.test_replay import AT_ONCE, Source, new_node, standby, wait_reply
from cluster import as_dict
from lib import BINARY, Client, check, check_eq, free_port, long, run, temp_dir, wait_until
from load import info
from loads import empty, settled
from members import SETTLE_SECONDS, Member, Members, check_says
from released_state import done

WATCHDOG_SECONDS = 400
SOURCES = "src/shard/standby/", "src/model/keyspace/overlay", "src/program/rescue/"
KEYS = 12000
SAMPLE = range(100, KEYS, 500)
MOMENTS_MAX = 20
READ_ALL = "return redis.call('MGET', unpack(KEYS))"


def value_of(moment: int) -> bytes:
    return b"%0800d" % moment


def keys_of(moment: int) -> range:
    """Each moment deletes a key, adds two, and changes all others."""
    return range(moment, KEYS + 2 * moment)


def write_moment(source: Source, moment: int, breaks_chain: bool) -> None:
    if breaks_chain:
        source.do("CONFIG SET history-time 0")
    with source.node.client(SETTLE_SECONDS) as client:
        done(client, "MSET", *(word for key in keys_of(moment) for word in (key, value_of(moment))))
        done(client, "DEL", moment - 1)
    source.do("CONFIG SET history-time 1h")
    with source.followed():
        pass


def read_moment(client: Client, way: int) -> int:
    if way == 0:
        return int(settled(client, "DBSIZE")) - KEYS
    if way == 1:
        keys = sorted(map(int, settled(client, "KEYS", "*")))
        check(keys == list(keys_of(keys[0])), "KEYS lists one moment")
        return keys[0]
    ways: list[list[tuple[Any, ...]]] = [
        [("MGET", *SAMPLE)],
        [("EVAL_RO", READ_ALL, len(SAMPLE), *SAMPLE)],
        [("MULTI",), *(("GET", key) for key in SAMPLE), ("EXEC",)],
    ]
    values = client.pipeline(ways[way - 2])[-1]
    check(isinstance(values, list) and len(set(values)) == 1, f"one moment: {values}")
    return int(values[0])


def is_read_amid_delta(node: Member, moment: int) -> bool:
    """Reads up to the moment. The rows of an overlay count as pages that are to be removed."""
    with node.client(SETTLE_SECONDS) as client:
        for way in itertools.cycle((0, 2, 3, 4)):
            found = read_moment(client, way)
            check(found in (moment - 1, moment), f"moment {found} instead of {moment}")
            if found == moment:
                break
    return bool(info(node, "persistence")["pages_to_remove"] > 0)


def check_at(node: Member, moment: int) -> None:
    with node.client(SETTLE_SECONDS) as client:
        check_eq([read_moment(client, way) for way in range(5)], [moment] * 5, "the moments")


def rescue(file: Path, *nodes: Member) -> str:
    words = [word for node in nodes for word in ("--data", node.data)]
    return subprocess.run(
        [BINARY, "rescue", file, "--accept-loss", *words],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
        timeout=SETTLE_SECONDS,
    ).stdout


def serve_amid_deltas(count: int, groups: int) -> None:
    source, cluster = Source(Members(1, 1)), empty(count, groups)
    node, moments = cluster.nodes[-1], iter(range(2, MOMENTS_MAX))

    def get_amid_delta(breaks_chain: bool) -> int:
        for moment in moments:
            write_moment(source, moment, breaks_chain)
            with standby(cluster.nodes[0], source.folder):
                if is_read_amid_delta(node, moment):
                    return moment
        raise AssertionError("no read was answered amid a delta")

    source.do("FLUSHALL")
    write_moment(source, 1, False)
    with standby(node, source.folder):
        wait_reply(node, "DBSIZE", KEYS + 1)
    check_at(node, get_amid_delta(False))
    moment = get_amid_delta(True)
    for member in cluster.nodes:
        member.kill()
    file, new = Path(temp_dir(), "rescued"), new_node()
    check_says(rescue(file, *cluster.nodes), "was a standby", "have the moment")
    new.verb("restore", file)
    check_at(new, moment)
    for member in cluster.nodes:
        member.start()
    check_at(node, moment)


def test_one_node_is_read_and_rescued_amid_a_delta() -> None:
    serve_amid_deltas(1, 1)


@long(*SOURCES)
def test_three_nodes_are_read_and_rescued() -> None:
    serve_amid_deltas(3, 2)


def roles(node: Member) -> list[Any]:
    return [
        node.call("ROLE")[0],
        info(node, "replication")["role"],
        as_dict(node.call("HELLO"))["role"],
        len(node.call("SENTINEL", "REPLICAS", "mymaster")),
    ]


def probes(port: int) -> list[int]:
    statuses = []
    for path in "/readyz", "/writez":
        link = http.client.HTTPConnection("127.0.0.1", port, timeout=SETTLE_SECONDS)
        link.request("GET", path)
        statuses.append(link.getresponse().status)
        link.close()
    return statuses


def be_replicas_until_promoted(count: int) -> Members:
    source, cluster, port = Source(Members(1, 1)), Members(count, 1), free_port()
    node = cluster.nodes[0]
    node.options = [*node.options, "--http", f"127.0.0.1:{port}"]
    cluster.start()
    settled(node, "FLUSHALL")
    source.do("SET a 1")
    with source.followed(), standby(node, source.folder):
        wait_reply(node, "GET a", b"1")
    replica, master = [b"slave", "slave", b"replica", 1], [b"master", "master", b"master", 0]
    cluster.wait_all(lambda n: roles(n) == replica, "all are replicas", SETTLE_SECONDS)
    wait_until(lambda: probes(port) == [200, 503], SETTLE_SECONDS, "it is ready only for reads")
    check_eq(info(node)["master_link_status"], "up", "the link")
    node.verb("restore", "--promote", "--accept-loss", *AT_ONCE)
    cluster.wait_all(lambda n: roles(n) == master, "all are masters", SETTLE_SECONDS)
    check_eq(probes(port), [200, 200], "the probes")
    return cluster


def test_a_standby_is_a_replica_until_it_is_promoted() -> None:
    be_replicas_until_promoted(1)


@long("src/node/node_loading.c")
def test_a_node_without_copies_knows_its_role() -> None:
    nodes = be_replicas_until_promoted(7).nodes
    check(any(info(node)["groups_here"] == 0 for node in nodes), "a node has no copies")


@long(*SOURCES)
def test_a_rescue_names_copies_of_different_moments() -> None:
    """A node may serve a moment that its own log lacks, so each waits for one moment more."""
    source, cluster = Source(Members(1, 1)), empty(5, 16)
    early, late = cluster.nodes[:2]
    with source.followed(), standby(late, source.folder):
        for node in early, late:
            for value in f"{node.number}a", f"{node.number}b":
                source.do(f"SET a {value}")
                wait_reply(node, "GET a", value.encode())
            node.kill()
    check_says(rescue(Path(temp_dir(), "rescued"), early, late), "not of one moment", "slots 0-")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
