#!/usr/bin/env python3
"""ZooKeeper's tree in backups, rescues, imports, INFO and the console."""

import contextlib
import functools
import select
import socket
import struct
import subprocess
import threading

import helpers  # noqa: F401
import zk
from browser import Page
from lib import BINARY, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import check_says, facts_of
from released_state import done
from zk import tree_of

WAIT_SECONDS = 120
WATCHDOG_SECONDS = 500
SECRET = "app:secret"
PRIVATE = [(zk.ALL, "digest", zk.digest(SECRET))]
LOGIN = ["--source-user", "app", "--source-pass", "secret"]
PATIENT = ["--request-timeout", "60000"]
BEGIN, LOAD, COMPARE, OPEN, ABORT = range(1, 6)


def dougong(*words, status=0):
    argv = [str(word) for word in (BINARY, *words)]
    ended = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_SECONDS)
    check_eq(ended.returncode, status, f"{words}: {ended.stdout}{ended.stderr}")
    return ended.stdout + ended.stderr


def at(*nodes):
    return "--connect", ",".join(f"127.0.0.1:{node.port}" for node in nodes)


def lone(groups=1, more=()):
    return zk.Cluster(1, groups, [*PATIENT, *more]).start().nodes[0]


def call(node, *words):
    with node.client() as client:
        return client.call(*words)


def session(server, secret=SECRET):
    clients = []

    def opens():
        with contextlib.suppress(EOFError, ConnectionError):
            clients.append(zk.Client(server.zk_port))
        return clients

    wait_until(opens, WAIT_SECONDS, "a session")
    clients[0].ok(zk.auth(secret))
    return clients[0]


def plant(client, width=300):
    requests = [
        zk.set_data("/", b"root"),
        zk.create("/null", None),
        zk.create("/größe", b"x" * 1_000_000),
        zk.create("/private", b"old"),
        zk.create("/private/below"),
        zk.set_data("/private", b"new"),
        zk.set_acl("/private", PRIVATE),
        zk.create("/q"),
        *[zk.create("/q/item-", b"%d" % i, zk.SEQUENTIAL) for i in range(width)],
        zk.delete("/q/item-0000000007"),
    ]
    check_eq({reply.error for reply in client.pipeline(requests)}, {0}, "errors")


def check_tree(client, wanted, but=()):
    found = tree_of(client)
    for path in (found.keys() | wanted.keys()) - set(but):
        check_eq(found.get(path), wanted.get(path), path)


def figures(node):
    lines = call(node, "INFO", "zookeeper").decode().split()[2:]
    return {k.removeprefix("zookeeper_"): int(v) for k, v in (line.split(":") for line in lines)}


def check_restored(node, old, wanted):
    """The client `old` has had the ephemeral /locks/held."""
    client = session(node)
    check_tree(client, wanted, but=["/locks", "/locks/held"])
    names, stat = client.ok(zk.children("/locks", stat=True))
    check_eq((names, stat.cversion), ([], 2), "the parent of the ephemeral")
    check_eq(zk.Client(node.zk_port, resume=old).session, 0, "the old session")
    path, stat = client.ok(zk.create("/q/item-", mode=zk.SEQUENTIAL, opcode=15))
    check_eq(path, "/q/item-0000000300", "the next name")
    check(stat.czxid > old.zxid, "a zxid has gone back")


def holder(node):
    client = session(node)
    plant(client)
    client.ok(zk.multi(zk.create("/locks"), zk.create("/locks/held", mode=zk.EPHEMERAL)))
    return client


def test_backups_hold_the_tree_but_no_session():
    node, new = lone(2), lone(4)
    full, later, dump = (f"{temp_dir()}/file" for _ in range(3))
    client = holder(node)
    check_says(dougong("backup", full, *at(node)), "and 310 znodes")
    client.ok(zk.multi(zk.delete("/q/item-0000000008"), zk.set_data("/null", b"y" * 2000)))
    wanted = tree_of(client)
    dougong("backup", later, "--since", full, *at(node))
    client.ok(zk.create("/lost"))
    check_says(dougong("backup", "--verify", full, later), "znodes   309", "is complete")
    check_says(dougong("export", full, later, dump), "left out: znodes (309)")

    for emptied in node, new:
        call(emptied, "FLUSHALL")
    check_says(dougong("restore", full, *at(node), status=1), "not empty: it has znodes")
    session(new).close()
    early = session(new)
    early.call(zk.exists("/q", watch=True))
    check_says(dougong("restore", full, later, "--lock-delay", 0, *at(new)), "and 309 znodes")
    check_eq(early.socket.recv(1), b"", "the connection of a client that came too early")
    check_eq(zk.Client(new.zk_port, resume=early).session, 0, "its session")
    session(new).close()
    check_says(dougong("restore", full, later, *at(new)), "from this backup already")
    check_restored(new, client, wanted)
    check_says(dougong("restore", full, later, *at(new), status=1), "in use since")
    session(new).ok(zk.create("/rehearsed"))
    dougong("restore", full, later, "--flush", "--lock-delay", 0, *at(new))
    check_restored(new, client, wanted)


def test_only_a_restore_closes_the_tree():
    node = lone(2)
    file, dump = (f"{temp_dir()}/file" for _ in range(2))
    client = session(node)
    client.ok(zk.create("/held", mode=zk.EPHEMERAL))
    call(node, "SET", "key", "value")
    dougong("backup", file, *at(node))
    dougong("export", file, dump)
    call(node, "FLUSHALL")
    check_eq(call(node, "DOUGONG", "LOAD", "BEGIN", "import"), "OK", "a load")
    session(node).ok(zk.create("/meanwhile"))
    words = ["import", *at(node), "--skip", "--zookeeper", f"127.0.0.1:{node.zk_port}"]
    check_says(dougong(*words, status=1), "has to end first")
    dougong("restore", "--abort", *at(node))
    dougong("import", dump, *at(node))
    check_eq(call(node, "GET", "key"), b"value", "an imported key")
    check_eq(client.ok(zk.children("/")), ["held", "meanwhile", "zookeeper"], "the tree")


@long("src/program/rescue/", "src/shard/znodes/")
def test_a_rescue_saves_the_tree_and_sessions_wait_for_the_delay():
    cluster, file = zk.Cluster(2, 16, PATIENT).start(), f"{temp_dir()}/file"
    client = holder(cluster.nodes[0])
    wanted = tree_of(client)
    cluster.kill_all()
    said = dougong("rescue", "--data", cluster.nodes[1].data, file, "--accept-loss")
    check_says(said, "and 310 znodes")
    prompt, delayed = lone(), lone()
    for node, delay in (prompt, "0"), (delayed, "600s"):
        call(node, "FLUSHALL")
        dougong("restore", file, "--lock-delay", delay, *at(node))
    check_restored(prompt, client, wanted)
    wait_until(lambda: figures(delayed)["znodes"] == 309, WAIT_SECONDS, "the ephemeral goes")
    check(not zk.serves(delayed.zk_port), "a session during the delay")


@long("src/program/rescue/", "src/node/node_rescue.c")
def test_a_rescue_amid_an_import_of_keys_saves_only_the_tree():
    node, new, file = lone(), lone(), f"{temp_dir()}/file"
    client = holder(node)
    wanted = tree_of(client)
    with node.client() as loader:
        for words in "FLUSHALL", "DOUGONG LOAD BEGIN import", "SET half loaded":
            done(loader, *words.split())
    node.kill()
    said = dougong("rescue", "--data", node.data, file, "--accept-loss")
    check_says(said, "only its znodes are saved", "0 keys and 310 znodes")
    call(new, "FLUSHALL")
    dougong("restore", file, "--accept-loss", "--lock-delay", 0, *at(new))
    check_restored(new, client, wanted)


@contextlib.contextmanager
def relay(port, path, actions):
    """Yields an address that leads to the port. Before the nth getData of the path it calls
    actions[n], and drops the connection."""
    wanted = zk.i32(4) + zk.sized(path)

    def serve():
        count = 0
        while (near := listener.accept()[0]).recv(1, socket.MSG_PEEK):
            with near, socket.create_connection(("127.0.0.1", port)) as far:
                tail = b""
                with contextlib.suppress(ConnectionError):
                    while data := (ready := select.select([near, far], [], [])[0][0]).recv(1 << 16):
                        if ready is near:
                            tail = tail[1 - len(wanted) :] + data
                            count += wanted in tail
                        if count in actions:
                            actions.pop(count)()
                            break
                        (far if ready is near else near).sendall(data)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield "%s:%d" % listener.getsockname()
        socket.create_connection(listener.getsockname()).close()
        thread.join()
    check_eq(actions, {}, "actions that are left")


def test_an_import_fails_on_a_change_and_can_be_repeated():
    """The source is a Dougong, which starts faster than the original."""
    source, node = lone(), lone(2)
    client = session(source)
    plant(client, 20)
    call(node, "SET", "{06S}z", "mine")
    words = ["import", *at(node), "--zookeeper", f"127.0.0.1:{source.zk_port}"]
    check_says(dougong(*words, status=1), "/private may not be read", "nothing was written")
    early = session(node)
    check_says(dougong(*words, *LOGIN, status=1), "have sessions")
    early.close()

    def fail(change):
        with relay(source.zk_port, "/q", {3: lambda: client.ok(change)}) as address:
            said = dougong(*words[:-1], address, *LOGIN, status=1)
        check_says(said, "/q has changed", "stays closed")
        check(not zk.serves(node.zk_port), "a session in a closed tree")
        findings = facts_of(call(node, "DOUGONG", "DOCTOR"))["findings"]
        check_eq(facts_of(findings[0])["id"], "tree-closed", "the doctor's finding")

    fail(zk.set_data("/q", b""))
    check_says(call(node, "DOUGONG", "LOAD", "BEGIN", "x"), "an unfinished import from ZooKeeper")
    dougong("restore", "--abort", *at(node))
    check_eq(set(figures(node).values()), {0}, "the figures of an empty tree")
    fail(zk.delete("/q/item-0000000003"))
    check_says(dougong(*words, *LOGIN), "compared 27 znodes")
    check_says(dougong(*words, *LOGIN, status=1), "has znodes already", "--flush")
    client.ok(zk.delete("/q/item-0000000004"))
    check_says(dougong(*words, *LOGIN, "--flush"), "compared 26 znodes")
    check_says(dougong("restore", "--abort", *at(node), status=1), "no load to give up")
    check_tree(session(node), tree_of(client))
    check_eq(call(node, "GET", "{06S}z"), b"mine", "a key")


def take_step(node, kind, run, *parts, nodes=0, zxid=0, key="{06S}z"):
    multi = zk.i32(14) + zk.multi(*parts).body if parts else b""
    head = struct.pack(">iqqq", kind, run, nodes, zxid)
    return call(node, "DOUGONG", "ZNODES", key, head + multi)


def znode(path="/a", data=b"", acl=zk.OPEN, **fields):
    stat = struct.pack(">qqqqiiiqiiq", *zk.Stat(*[0] * 11)._replace(**fields))
    return zk.Request(1000, zk.sized(path) + zk.sized(data) + zk.encoded_acl(acl) + stat)


def test_steps_may_repeat_but_not_come_late():
    node = lone()
    step = functools.partial(take_step, node)
    large = [znode(data=bytes(700_000))] * 3
    check_says(step(LOAD, 1, *large), "has begun another")
    for bad in [0, 1], [10, 1], [BEGIN, 0], [LOAD, 1], [LOAD, 1, zk.delete("/a")]:
        check_says(step(*bad), "malformed")
    check_says(step(BEGIN, 1, key="other"), "malformed")
    check_eq([step(BEGIN, 1), step(LOAD, 1, znode("/old"))], ["OK"] * 2, "a first run")
    for words in [BEGIN, 2], [LOAD, 2, znode()], [LOAD, 2, znode()], [BEGIN, 2]:
        check_eq(step(*words), "OK", "a second run")
    check_says(step(LOAD, 1, znode("/late")), "has begun another")
    check_says(step(LOAD, 2, znode("/no/parent")), "cannot be stored")
    others = [znode(**{field: 2}) for field in zk.Stat._fields if field != "owner"]
    for other in [*others, znode(data=None), znode(data=b"x"), znode(acl=PRIVATE)]:
        check_eq(step(COMPARE, 2, znode(), other), b"/a", "what differs")
    check_eq(step(COMPARE, 2, znode(), znode("/old")), b"/old", "what is missing")
    check_says(step(OPEN, 2, nodes=6), "another number")
    check_eq([step(OPEN, 2, nodes=5) for _ in range(2)], ["OK"] * 2, "the end")
    for late in [BEGIN, 2], [LOAD, 2, znode("/late")]:
        check_says(step(*late), "has ended")
    check_eq(step(ABORT, 1), 0, "giving up too late")
    check_eq(session(node).ok(zk.children("/")), ["a", "zookeeper"], "the tree")


def test_zxids_from_a_high_epoch_never_go_back():
    node, new, file = lone(), lone(), f"{temp_dir()}/file"
    step = functools.partial(take_step, node)
    replies = [step(BEGIN, 1), step(LOAD, 1, znode("/")), step(OPEN, 1, nodes=4, zxid=1 << 60)]
    check_eq([*replies, step(BEGIN, 2), step(ABORT, 2)], ["OK"] * 5, "an import, and one given up")
    old = session(node)
    dougong("backup", file, *at(node))
    old.pipeline([zk.set_data("/", b"lost")] * 20)
    call(new, "FLUSHALL")
    dougong("restore", file, "--lock-delay", 0, *at(new))
    check_eq(zk.Client(new.zk_port, resume=old).session, 0, "the old session")
    check(session(new).call(zk.create("/a")).zxid > old.zxid > 1 << 60, "a zxid has gone back")


@long("src/program/migrate/zookeeper/", "src/model/znode/", "src/program/verbs/net/ensemble.c")
def test_an_import_from_zookeeper_outlives_the_leader():
    superuser = f"DigestAuthenticationProvider.superDigest={zk.digest('super:word')}"
    source = zk.ZooKeeper([superuser]).start()
    cluster = zk.Cluster(3, 16).start()
    client = session(source, "super:word")
    plant(client, 2000)
    client.ok(zk.create("/masked", acl=[*PRIVATE, (zk.READ, "world", "anyone")]))
    client.ok(zk.create("/container", mode=zk.CONTAINER))
    client.ok(zk.create("/ttl", mode=zk.TTL, ttl=10**9))
    client.ok(zk.create("/odd"))
    wanted = tree_of(client)
    client.ok(zk.create("/odd/" + "x" * 4092))
    client.ok(zk.create("/odd/held", mode=zk.EPHEMERAL))

    leader = cluster.nodes[cluster.leaders()[1] - 1]
    others = [node for node in cluster.nodes if node is not leader]
    words = ["import", *at(leader, *others), "--zookeeper"]
    said = dougong(*words, f"127.0.0.1:{free_port()},127.0.0.1:{source.port}", status=1)
    check_says(said, "4 of the znodes", "/masked hides", "held is ephemeral", "x... has a path")
    with relay(source.port, "/q/item-0000001000", {2: leader.kill}) as address:
        client.ok(zk.PING)
        said = dougong(*words, address, "--skip", "--source-user=super", "--source-pass=word")
    check_says(said, "left out: /odd/held", f"compared {len(wanted)} znodes")

    check_eq(zk.Client(others[0].zk_port, resume=client).session, 0, "ZooKeeper's session")
    client = session(others[0])
    check_tree(client, wanted, but=["/odd"])
    for path in "/q/item-0000002000", "/odd/0000000002", "/0000000008":
        check_eq(client.ok(zk.create(path[:-10], mode=zk.SEQUENTIAL)), path, "the next name")
    with others[1].client() as redis:
        check_eq(done(redis, "DBSIZE"), len(cluster.keys), "keys")


@long("src/node/console/", "src/node/report/")
def test_figures_outlast_a_restart_and_reach_the_console():
    address = f"127.0.0.1:{free_port()}"
    node = lone(more=["--http", address])
    with Page() as page:
        page.do("goto", f"http://{address}/")
        page.wait_for("#nodes", str(node.port))
        check_eq(page.count("#zookeeper:visible"), 0, "the panel of an unused tree")
        client = session(node)
        client.pipeline([zk.exists(path, watch=True) for path in ("/a", "/b")])
        client.ok(zk.create("/a", b"123", zk.EPHEMERAL))
        page.wait_for("#zookeeper:visible", "5 znodes · 1 ephemeral · 49 B · 1 session")
    tree = {"sessions": 1, "znodes": 5, "ephemerals": 1, "data_bytes": 49}
    own = {"connections": 1, "watches": 1, "events": 1, "watchers_dropped": 0, "importing": 0}
    check_eq(figures(node), tree | own, "INFO")
    metrics = call(node, "DOUGONG", "METRICS").decode()
    check_says(metrics, "\ndougong_zookeeper_znodes 5\n", "\ndougong_zookeeper_writes_total 1\n")
    node.stop()
    node.start()
    wait_until(lambda: figures(node).items() >= tree.items(), WAIT_SECONDS, "the tree's figures")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
