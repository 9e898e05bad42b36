#!/usr/bin/env python3
"""--zookeeper-max-buffer: its boundary, nodes that differ in it, and large znodes in the tools."""

import random
import subprocess
from pathlib import Path

import helpers  # noqa: F401
import zk
from lib import BINARY, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, check_says
from test_zookeeper_port import is_closed
from test_zookeeper_state import start, with_port
from test_zookeeper_tools import PATIENT, at, call, dougong, lone, session
from timed_cluster import LOADED_TURN_MS_MAX, TimedCluster

MIB = 1 << 20
OPTION = "--zookeeper-max-buffer"
WATCHDOG_SECONDS = 600


def filling(path, packet_bytes):
    """Returns the data with which a create is a packet of this size."""
    return random.Random(1).randbytes(packet_bytes - 8 - len(zk.create(path).body))


def check_data(server, path, data):
    with session(server) as client:
        check(client.ok(zk.get(path))[0] == data, f"the data of {path}")
        client.close()


def check_boundary(server, limit):
    client, data = session(server), filling("/a", limit)
    client.ok(zk.create("/a", data))
    check(is_closed(lambda: client.call(zk.create("/b", data + b"x"))), "a byte too many is taken")
    client = zk.Client(server.zk_port, resume=client)
    check_eq(client.call(zk.exists("/b")).error, zk.NO_NODE, "the refused znode")
    return data


def test_only_the_node_of_the_writer_needs_the_option():
    cluster = zk.Cluster(2, more=PATIENT)
    raised, usual = cluster.nodes
    raised.more += [OPTION, "3mb"]
    cluster.start()
    check_eq(call(raised, "CONFIG", "GET", OPTION[2:])[1], b"3145728", "the setting")
    data = check_boundary(raised, 3 * MIB)
    reason = f"3145729 bytes is beyond {OPTION} 3145728"
    wait_until(lambda: reason in Path(raised.output).read_text(), SETTLE_SECONDS, "the log")
    said = subprocess.run([BINARY, "doctor", *at(raised)], capture_output=True, text=True).stdout
    check_says(" ".join(said.split()), "WARNING Node 1 has refused", reason)
    check_data(usual, "/a", data)
    check(is_closed(lambda: session(usual).call(zk.set_data("/a", data))), "the default is raised")
    requests = [r for n in (1, 2) for r in (zk.set_data("/a", data[n:]), zk.get("/a"))]
    replies = session(raised).pipeline(requests)
    check([r.value[0] for r in replies[1::2]] == [data[1:], data[2:]], "reads among large writes")
    session(usual).ok(zk.delete("/a"))
    check_says(dougong("server", OPTION, "65mb", status=2), "must be 64mb or less")


def test_imports_need_the_option_and_restores_do_not():
    source, raised, usual = lone(more=[OPTION, "4mb"]), lone(more=[OPTION, "4mb"]), lone()
    data, file = filling("/a", 3 * MIB), f"{temp_dir()}/file"
    session(source).ok(zk.create("/a", data))
    words = "import", "--zookeeper", f"127.0.0.1:{source.zk_port}"
    check_says(dougong(*words, *at(usual), status=1), f"/a has {len(data)} bytes", OPTION)
    dougong(*words, *at(raised))
    dougong(*words[:2], f"{words[2]}/a", "--flush", *at(raised))
    dougong("backup", file, *at(raised))
    dougong("restore", file, "--flush", "--lock-delay", 0, *at(usual))
    check_data(usual, "/a", data)


@long("src/ports/front/zookeeper/large.c")
def test_zookeeper_has_the_same_boundary():
    original = zk.ZooKeeper()
    original.environment = ["JAVA_TOOL_OPTIONS=-Djute.maxbuffer=10485760"]
    data, node = check_boundary(original.start(), 10 * MIB), lone(more=[OPTION, "10mb"])
    dougong("import", "--zookeeper", f"127.0.0.1:{original.zk_port}", *at(node))
    check_data(node, "/a", data)


@long("src/model/znode/", "src/ports/front/zookeeper/large.c")
def test_the_largest_znode_takes_short_turns():
    cluster, data = TimedCluster(), filling("/a", 64 * MIB)
    for node in cluster.nodes:
        node.zk_port = free_port()
        node.more += ["--listen-zookeeper", f"127.0.0.1:{node.zk_port}", OPTION, "64mb"]
    cluster.start()
    with cluster.in_short_turns("64 MiB", LOADED_TURN_MS_MAX):
        owner = session(cluster.follower())
        owner.ok(zk.create("/a", data, zk.EPHEMERAL))
        check_data(cluster.leader(), "/a", data)
        owner.close()


@long("src/model/znode/", "src/ports/watches/")
def test_a_watcher_hears_all_of_a_large_multi():
    client = session(lone(more=[OPTION, "16mb"]))
    parent = "/" + "p" * 500
    paths = [f"{parent}/{n}" for n in range(28000)]
    client.ok(zk.create(parent))
    client.ok(zk.add_watch("/", recursive=True))
    client.ok(zk.multi(*map(zk.create, paths)))
    check(client.events_so_far() == [(zk.CREATED, path) for path in paths], "the events")
    check_eq(len(client.ok(zk.multi_read(*map(zk.get, paths)))), len(paths), "the parts")
    client.ok(zk.set_watches(0, paths))
    check_eq(len(client.events_so_far()), len(paths), "the missed events")


@long("src/model/znode/")
def test_large_znodes_in_sweeps_snapshots_and_rescues():
    cluster, first, client = start(1, [*PATIENT, OPTION, "20mb", "--cache-memory", "16mb"])
    data, file = filling("/a", 19 * MIB), f"{temp_dir()}/file"
    client.ok(zk.create("/a", data))
    client.ok(zk.create("/t", data, zk.TTL, ttl=1))
    wait_until(lambda: client.call(zk.exists("/t")).error, SETTLE_SECONDS, "the sweep")
    guests = [with_port(cluster.guest(first.peer())).start() for _ in range(2)]

    def all_vote():
        return all(len(group["voting"]) == 3 for group in first.table("GROUPS"))

    wait_until(all_vote, SETTLE_SECONDS, "3 voters")
    first.kill()
    check_data(guests[0], "/a", data)
    for node in guests:
        node.kill()
    dougong("rescue", "--data", guests[1].data, file, "--accept-loss")
    new = lone()
    dougong("restore", file, "--flush", "--lock-delay", 0, *at(new))
    check_data(new, "/a", data)


if __name__ == "__main__":
    run(
        [
            test_only_the_node_of_the_writer_needs_the_option,
            test_imports_need_the_option_and_restores_do_not,
            test_zookeeper_has_the_same_boundary,
            test_the_largest_znode_takes_short_turns,
            test_a_watcher_hears_all_of_a_large_multi,
            test_large_znodes_in_sweeps_snapshots_and_rescues,
        ],
        WATCHDOG_SECONDS,
    )
