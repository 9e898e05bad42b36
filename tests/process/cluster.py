"""A cluster of real processes on this machine, for the process tests."""

import binascii
import functools
import subprocess

from lib import (
    START_SECONDS,
    Client,
    ReplyError,
    Server,
    check,
    check_eq,
    free_port,
    keep,
    wait_until,
)

SLOTS = 16384


@functools.cache
def steady_leaders(binary):
    """Tests find a leader and rely on it, or count elections and entries. So leaders are spread
    only in the clusters of members.py. Older builds spread none, and do not know the option."""
    said = subprocess.run([binary, "server", "--help"], capture_output=True, text=True).stdout
    return ["--spread-after", "1h"] if "--spread-after" in said else []


def crc16(data):
    return binascii.crc_hqx(data, 0)


def group_of(key, groups):
    return 1 + crc16(key.encode()) % SLOTS * groups // SLOTS


def keys_of_all_groups(groups, prefix="key"):
    """One key for each group: {group: key}."""
    found = {}
    number = 0
    while len(found) < groups:
        key = f"{prefix}:{number}"
        found.setdefault(group_of(key, groups), key)
        number += 1
    return found


class Node(Server):
    def __init__(self, cluster, number, port):
        super().__init__()
        self.cluster = cluster
        self.number = number
        self.port = port
        self.more = []  # options of this node alone

    def argv(self):
        words = [
            self.binary,
            "server",
            "--data",
            self.data,
            "--listen",
            f"127.0.0.1:{self.port}",
            "--peer",
            f"127.0.0.1:{self.port + 10000}",
            "--cluster",
            ",".join(f"127.0.0.1:{n.port + 10000}" for n in self.cluster.nodes),
            "--groups",
            str(self.cluster.groups),
        ]
        return words + steady_leaders(self.binary) + self.cluster.more + self.more


class Cluster:
    """Founders with the same list. start() returns when every group takes a write."""

    def __init__(self, count=3, groups=16, more=()):
        self.groups = groups
        self.more = list(more)
        self.nodes = []
        self.nodes += [Node(self, i + 1, free_port()) for i in range(count)]
        self.keys = keys_of_all_groups(groups)

    def spawn(self):
        for node in self.nodes:
            node.spawn()

    def start(self):
        self.spawn()
        self.wait_ready()
        for node in self.nodes:
            wait_until(lambda: self.has_level(node), START_SECONDS, f"the level of {node.number}")
        return self

    def wait_ready(self, nodes=None, seconds=START_SECONDS):
        for node in nodes or self.nodes:
            wait_until(lambda: self.takes_writes(node), seconds, f"node {node.number} takes writes")

    def wait_planned(self):
        """Founders that lack their share get it once all are in the map, which may be after start."""

        def is_planned(node):
            with node.client() as client:
                text, moves = client.pipeline([("DOUGONG", "MAP"), ("DOUGONG", "MOVES")])
            return not moves and all(f"127.0.0.1:{n.port}" in str(text) for n in self.nodes)

        for node in self.nodes:
            wait_until(lambda: is_planned(node), START_SECONDS, f"the map of node {node.number}")

    def has_level(self, node):
        """What the builds of all nodes can, the cluster does. The first release has no levels."""
        with node.client() as client:
            facts = as_dict(client.call("DOUGONG", "STATUS"))
        return facts.get("level") != 0 or facts["upgrades_awaited"] != []

    def takes_writes(self, node):
        check(node.is_running(), f"node {node.number} ended: {node.said()}")
        try:
            with Client(node.port, 10.0, password=node.password) as client:
                replies = client.pipeline([("SET", key, "ready") for key in self.keys.values()])
                return all(reply == "OK" for reply in replies)
        except (OSError, EOFError):
            return False

    def rows(self, node, what):
        """DOUGONG NODES or GROUPS as a list of dictionaries."""
        with node.client() as client:
            reply = client.call("DOUGONG", what)
        check(not isinstance(reply, ReplyError), f"DOUGONG {what}: {reply}")
        return [as_dict(row) for row in reply]

    def leaders(self, node=None):
        """{group: node number}, as one node sees it, of the groups with a known leader."""
        rows = self.rows(node or self.living()[0], "GROUPS")
        return {row["group"]: row["leader"] for row in rows if row["leader"]}

    def terms(self, node=None):
        return {row["group"]: row["term"] for row in self.rows(node or self.living()[0], "GROUPS")}

    def living(self):
        return [node for node in self.nodes if node.is_running()]

    def kill_all(self):
        for node in self.nodes:
            if node.is_running():
                node.process.kill()
        for node in self.nodes:
            node.process.wait(START_SECONDS)

    def stop_all(self):
        return [node.stop() for node in self.living()]


_shared = {}


def shared_cluster(groups=16, more=()):
    """Three nodes without keys, for tests that inject no fault and change no setting."""
    cluster = _shared.get((groups, more))
    if cluster is None or not cluster.living():  # A test that fails takes its cluster with it.
        cluster = _shared[groups, more] = Cluster(groups=groups, more=more).start()
        keep(cluster.nodes)
    with cluster.nodes[0].client() as client:
        check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL before the test")
    return cluster


def as_dict(flat):
    names = [name.decode() for name in flat[::2]]
    return dict(zip(names, flat[1::2]))
