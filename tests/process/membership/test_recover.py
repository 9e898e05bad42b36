#!/usr/bin/env python3
"""`dougong recover` repairs in place the groups that have lost their majority."""

import contextlib
import re
import signal
import socket
import subprocess
import time
from datetime import datetime
from pathlib import Path

import helpers  # noqa: F401
import zk
from certificates import await_line, client_files, log_of, node_files
from distant import Distant
from lib import BINARY, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import REMOVED, SETTLE_SECONDS, Dataset, Members, check_says
from released import binary_of
from small_disk import Disk

WATCHDOG_SECONDS = 280
SOURCES = (
    "src/planning/recovery/",
    "src/gateway/members/recovery.c",
    "src/shard/upkeep/recovery.c",
)
ACCEPT = ["--accept-loss", "--lock-delay", "0"]
ROW = r"group (\d+), slots \d+-\d+: node \d+ .* writes after (\S+ \S+) UTC"


def token(node, owner):
    return int(node.call("LOCK.ACQUIRE", "lock", owner, "TTL", 100, "WAIT", 5000)[0])


def wait_current(cluster, survivor):
    rows = [row for node in cluster.living() for row in node.table("GROUPS") if row["here"]]

    def is_current():
        own = survivor.table("GROUPS")
        return all(own[row["group"]]["applied"] >= row["commit"] for row in rows)

    wait_until(is_current, SETTLE_SECONDS, "the survivor has all entries")


def recover_from_one_of_three(cluster):
    survivor, *lost = cluster.start().nodes
    values = Dataset(lost[0], 100, 100)
    check_eq(survivor.call("ACL", "SETUSER", "app", "on", ">app", "+get"), "OK", "a user")
    before = token(lost[0], "ann")
    check_says(survivor.verb("recover", 2, 3, *ACCEPT, status=1), "node 2 is not lost")
    wait_current(cluster, survivor)
    for node in lost:
        node.kill()

    said = survivor.verb("recover", 2, lost[1].address(), status=1)
    check_says(said, "group 0, users", "nothing was changed")
    check_eq(len(re.findall(ROW, said)), cluster.groups, f"the groups in {said}")
    for password, words, refusal in [
        (None, [], "NOAUTH"),
        ("wrong", [], "WRONGPASS"),
        ("app", ["--user", "app"], "NOPERM"),
        ("secret", [9], "no such node"),
    ]:
        survivor.password = password
        check_says(survivor.verb("recover", 2, 3, *words, *ACCEPT, status=1), refusal)
    check_says(survivor.verb("recover", 2, 3, *ACCEPT), "recovered")
    values.verify(survivor)
    check("secret" not in log_of(survivor), "the log hides the password")
    check(token(survivor, "bob") > before, "the token rises")

    for node in lost:
        node.check_refuses(REMOVED, 70)
    heirs = [cluster.join(), cluster.join()]
    cluster.wait_voters([survivor, *heirs])
    survivor.kill()
    cluster.wait_ready(heirs)
    values.verify(heirs[0])


def test_a_current_survivor_has_everything():
    recover_from_one_of_three(Members(3, more=["--requirepass", "secret"]))


@long(*SOURCES)
def test_a_distant_cluster_of_many_groups_is_recovered():
    with Distant(3, groups=16, more=["--requirepass", "secret"]) as cluster:
        cluster.links(70)
        recover_from_one_of_three(cluster)


@long(*SOURCES)
def test_a_lagging_survivor_lacks_what_was_announced():
    cluster = Members(3, groups=16, more=["--requirepass", "secret"]).start()
    survivor, *lost = cluster.nodes
    early = Dataset(lost[0], 200, 10, "early")
    wait_current(cluster, survivor)
    survivor.kill()
    cluster.wait_ready(lost)
    since = time.time()
    late = Dataset(lost[0], 200, 10, "late")
    before = token(lost[0], "ann")
    cluster.kill_all()
    restart(survivor)

    check_says(survivor.verb("recover", 2, status=1), "node 3 does not answer")
    rows = re.findall(ROW, survivor.verb("recover", 2, 3, "--accept-loss", "--lock-delay", "1s"))
    check_eq(len(rows), 16, "the announced groups")
    for _, text in rows:
        check(datetime.fromisoformat(text + "+00:00").timestamp() < since, f"the time {text}")
    early.verify(survivor)
    check_eq(survivor.call("EXISTS", *late.keys), 0, "the writes after those times")
    check(token(survivor, "bob") > before, "the token rises")


def flush_after_a_lost_flush(is_empty):
    """The metadata group keeps its majority, and the group of the first slot forgets one flush."""
    cluster = Members(5, groups=16).start()
    cluster.wait_planned()
    voters = cluster.nodes[0].table("GROUPS")[1]["voting"]
    survivor, *lost = (cluster.nodes[number - 1] for number in voters)
    if is_empty:
        check_eq(survivor.call("FLUSHALL"), "OK", "the flush that is kept")
    keys = survivor.call("DBSIZE")
    check_eq(keys == 0, is_empty, "whether the database is empty")
    commit = max(node.table("GROUPS")[1]["commit"] for node in lost)
    wait_until(lambda: survivor.table("GROUPS")[1]["applied"] >= commit, SETTLE_SECONDS, "its log")
    survivor.kill()
    wait_until(lambda: lost[0].call("DBSIZE") == keys, SETTLE_SECONDS, "every group answers")
    check_eq(lost[0].call("FLUSHALL"), "OK", "the flush that gets lost")
    check_eq(lost[0].call("FT.CREATE", "i", "SCHEMA", "g", "TAG"), "OK", "FT.CREATE")
    for node in lost:
        node.kill()
    restart(survivor)
    check_says(survivor.verb("recover", *(node.number for node in lost), *ACCEPT), "recovered")
    check_eq(survivor.call("FT._LIST"), [b"i"], "the indexes after the recovery")
    check_eq(survivor.call("FLUSHALL"), "OK", "the next flush")
    check_eq(survivor.call("FT._LIST"), [], "the indexes after that")


@long(*SOURCES, "src/gateway/search/catalog.c")
def test_a_flush_takes_an_index_whose_flush_was_lost():
    flush_after_a_lost_flush(is_empty=False)


@long(*SOURCES, "src/model/keyspace/view_local.c")
def test_so_does_a_flush_that_finds_no_key():
    flush_after_a_lost_flush(is_empty=True)


@long(*SOURCES)
def test_other_groups_serve_meanwhile():
    cluster = Members(5, groups=16).start()
    cluster.wait_planned()
    voters = {row["group"]: set(row["voting"]) for row in cluster.nodes[0].table("GROUPS")[1:]}
    lost = sorted(voters[1])[:2]
    stuck = {group for group, nodes in voters.items() if nodes.issuperset(lost)}
    healthy = [key for group, key in cluster.keys.items() if group not in stuck]
    cluster.nodes[lost[0] - 1].kill()
    survivor = next(node for node in cluster.nodes if node.number not in lost)
    check_says(survivor.verb("recover", lost[0], *ACCEPT, status=1), "no group has lost")
    values = Dataset(survivor, 200, 10)  # The only majorities that are left include the survivors.
    cluster.nodes[lost[1] - 1].kill()

    words = survivor.verb_words("recover", *lost, *ACCEPT)
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as tool:
        while tool.poll() is None:
            for key in healthy:
                check_eq(survivor.call("SET", key, "x"), "OK", "a write to a healthy group")
            time.sleep(0.05)
        said = tool.stdout.read()
    check_eq(tool.returncode, 0, f"the exit status ({said})")
    check_eq({int(group) for group, _ in re.findall(ROW, said)}, stuck, "the announced groups")
    cluster.wait_voters(cluster.living())
    cluster.wait_healthy()
    values.verify(survivor)


def restart(node):
    node.spawn()
    wait_until(lambda: is_listening(node), SETTLE_SECONDS, "the survivor listens")


def read_until(client, end):
    seen = b""
    while not seen.endswith(end):
        byte = client.socket.recv(1)
        check(byte, f"the connection has ended after {seen}")
        seen += byte


def is_closed(client):
    try:
        client.read()
    except (EOFError, ConnectionError):
        return True
    return False


@long(*SOURCES)
def test_sessions_end_because_their_locks_may_be_lost():
    cluster = Members(3)
    survivor, *lost = cluster.nodes
    ports = [free_port() for _ in cluster.nodes]
    for node, port in zip(cluster.nodes, ports):
        node.options += ["--listen-zookeeper", f"127.0.0.1:{port}"]
    cluster.start()
    session = survivor.call("SESSION.OPEN", "TTL", 600_000)
    keeper = zk.Client(ports[1])
    keeper.ok(zk.create("/kept"))
    keeper.ok(zk.create("/early", mode=zk.EPHEMERAL))
    wait_current(cluster, survivor)
    survivor.stop()
    cluster.wait_ready(lost)
    check(lost[0].call("LOCK.ACQUIRE", "lock", session), "the grant that gets lost")
    keeper.ok(zk.create("/late", mode=zk.EPHEMERAL))
    cluster.kill_all()
    restart(survivor)

    def is_done():
        return b"done" in list(
            survivor.call("DOUGONG", "RECOVER", "ACCEPT-LOSS", "2,3", 900_000, 0)
        )

    wait_until(is_done, SETTLE_SECONDS, "the recovery")
    check_says(survivor.call("SESSION.KEEPALIVE", session), "NOSESSION")
    check_eq(zk.Client(ports[0], resume=keeper).session, 0, "the session of ZooKeeper's client")
    check(survivor.status()["lock_delay_ms"] > 600_000, "the status has the delay")
    check_says(survivor.verb("restore", "--lock-delay", "5m"), "ends in 300 s")
    check_says(survivor.call("LOCK.ACQUIRE", "lock", "bob", "TTL", 100), "TRYAGAIN")
    check_says(survivor.verb("restore", "--lock-delay", 0), "no lock delay now")
    token(survivor, "bob")

    def is_swept():
        with contextlib.suppress(EOFError, ConnectionError), zk.Client(ports[0]) as heir:
            return heir.ok(zk.children("/")) == ["kept", "zookeeper"] and heir.zxid > keeper.zxid

    wait_until(is_swept, SETTLE_SECONDS, "a new session finds no old ephemeral")


@long(*SOURCES)
def test_a_gateway_with_a_full_disk_knows_more_than_its_logs():
    library = "#!lua name=l\nredis.register_function('f', function() return %d end)"
    with Disk(512) as disk:
        cluster = Members(3, groups=2)
        survivor, *lost = cluster.nodes
        survivor.data = disk.data
        cluster.start()
        survivor.call("CONFIG", "SET", "notify-keyspace-events", "KA")
        survivor.call("SET", "key", "early")
        wait_current(cluster, survivor)

        def is_spent():
            disk.fill()  # The node gives its reserve back in steps.
            return "writes are refused until" in log_of(survivor)

        wait_until(is_spent, SETTLE_SECONDS, "the disk has no room at all")
        cluster.wait_placed(lambda row: row["leader"] in (2, 3), "the full node leads nothing")
        cluster.wait_ready()
        for number in range(3):
            check_eq(survivor.call("FUNCTION", "LOAD", "REPLACE", library % number), b"l", "LOAD")
        survivor.call("CONFIG", "SET", "maxmemory", "100mb")
        Dataset(survivor, 200, 10)
        survivor.call("SET", "key", "late")
        cache, listener, waiter = (survivor.client() for _ in range(3))
        cache.send(b"HELLO 3\r\nCLIENT TRACKING ON\r\nGET key\r\n")
        read_until(cache, b"late\r\n")
        listener.call("SUBSCRIBE", "__keyspace@0__:key")
        waiter.send(waiter.encode("BLPOP", "jobs", 0))
        wait_until(lambda: b"blocked_clients:1" in survivor.call("INFO"), SETTLE_SECONDS, "BLPOP")
        for node in lost:
            node.process.send_signal(signal.SIGSTOP)

        check_says(survivor.verb("recover", 2, 3, *ACCEPT, status=1), "disk of node 1 is full")
        disk.empty()
        survivor.verb("recover", 2, 3, *ACCEPT)
        for node in lost:
            node.process.send_signal(signal.SIGCONT)
            check_eq(node.wait(), 70, "the exit status of a node that was frozen")
        check(is_closed(listener), "a subscriber of key events is disconnected")
        read_until(cache, b"invalidate\r\n_\r\n")
        cache.send(b"GET key\r\n")
        read_until(cache, b"early\r\n")
        survivor.call("SET", "key", "new")
        read_until(cache, b"invalidate\r\n*1\r\n$3\r\nkey\r\n")
        survivor.call("RPUSH", "jobs", "job")
        check_eq(waiter.read(), [b"jobs", b"job"], "the blocked pop")

        backup = temp_dir() + "/backup"
        survivor.verb("backup", backup)
        survivor.stop()
        rescue = [BINARY, "rescue", "--data", disk.data, backup + "2", "--accept-loss"]
        subprocess.run(rescue, check=True, capture_output=True)
    for file in backup, backup + "2":
        heir = Members(1).start().nodes[0]
        heir.call("FLUSHALL")
        heir.verb("restore", file, "--accept-loss")
        check_eq([heir.call("FCALL", "f", 0), heir.call("GET", "key")], [2, b"new"], file)
        check_says(heir.call("CONFIG", "GET", "maxmemory"), str(100 << 20))


@long(*SOURCES)
def test_stand_ins_wait_for_a_recovery_over_tls():
    cluster = Members(3, more=[*node_files(), "--tls-cluster", "yes"]).start()
    survivor, *lost = cluster.nodes
    values = Dataset(lost[0], 20, 10)
    wait_current(cluster, survivor)
    cluster.kill_all()
    for node in lost:
        node.data = temp_dir()
    port = free_port()
    survivor.options += ["--tls-port", str(port)]
    for node in cluster.nodes:
        node.options += ["--auto-join", "--await-restore"]
        node.spawn()
    for node in lost:
        node.wait_said("has no majority")
    words = ["recover", *(node.peer() for node in lost), *ACCEPT]
    words += ["--connect", f"localhost:{port}", *client_files()]
    check_says(subprocess.run([BINARY, *words], capture_output=True, timeout=60), "recovered;")
    cluster.wait_ready()
    values.verify(lost[0])


@long(*SOURCES)
def test_a_survivor_is_upgraded_after_the_loss():
    cluster = Members(3, groups=2)
    for node in cluster.nodes:
        node.binary = binary_of(18)
    survivor = cluster.start().nodes[0]
    values = Dataset(survivor, 20, 10)
    wait_current(cluster, survivor)
    cluster.kill_all()
    survivor.binary = BINARY
    restart(survivor)
    survivor.verb("recover", 2, 3, *ACCEPT)
    values.verify(survivor)
    cluster.nodes[1].check_refuses(REMOVED, 70)


@long(*SOURCES)
def test_a_restarted_node_without_its_last_users_needs_its_option():
    cluster = Members(2).start()
    survivor = cluster.nodes[0]
    survivor.call("ACL", "SETUSER", "ops", "on", ">ops", "+@all")
    survivor.call("CONFIG", "SET", "requirepass", "old")
    cluster.kill_all()
    Path(survivor.data, "users.last").unlink(missing_ok=True)
    restart(survivor)
    check_says(survivor.verb("recover", 2, *ACCEPT, status=1), "start it with --requirepass")
    survivor.kill()
    survivor.password = "new"
    survivor.options += ["--requirepass", "new"]
    restart(survivor)
    survivor.verb("recover", 2, *ACCEPT)
    survivor.password = "ops"
    survivor.verb("recover", 2, "--user", "ops", *ACCEPT)
    await_line(survivor, 'user="ops"', "ACCEPT-LOSS")


def is_listening(node):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", node.port)) == 0


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
