#!/usr/bin/python3
"""`dougong server --nodes N`: the shared port, the supervisor, and a number that rises and falls."""

import os
import re
import shutil
import signal
import urllib.request
from pathlib import Path

import helpers  # noqa: F401
import lib
from certificates import TlsClient, client_context, must, node_files, tool
from lib import BINARY, Client, Server, check, check_eq, long, temp_dir, wait_until
from members import HALTED, Dataset, check_says, facts_of
from released import binary_of, damage_log
from siblings import PORT_STEP, SECONDS, Supervised, servers, start

WATCHDOG_SECONDS = 600


def node_at(client: Client) -> int:
    with client:
        return facts_of(client.call("DOUGONG", "STATUS"))["node"]


def test_options_are_checked() -> None:
    words = [BINARY, "server", "--check", "--data", temp_dir()]
    for given in ("0", "33", "-1", "two", ""):
        done = tool(*words, "--nodes", given)
        check_eq(done.returncode, 2, f"exit status with --nodes {given}")
        check_says(done.stderr, "--nodes")
    file = Path(temp_dir(), "dougong.conf")
    file.write_text("nodes AUTO\n")
    check(re.search(r"(?m)^nodes +[1-9]\d* .*conf:1", must(*words, "--config", file)), "the file")
    check(re.search(r"(?m)^nodes +3 ", must("env", "DOUGONG_NODES=3", *words)), "the variable")
    check_says(tool(*words, "--nodes", 2, "--peer", "127.0.0.1:65530").stderr, "over 65535")
    check_eq(os.listdir(words[-1]), [], "what the checks have made")


def test_a_lone_server() -> None:
    (server,) = start(servers([3], ["--requirepass", "of-all-siblings"]))
    data = Dataset(server, 20, 100)
    for pid in server.pids():
        check(b"of-all" not in Path(f"/proc/{pid}/cmdline").read_bytes(), "ps shows the password")
    Supervised(2, server.port, 2, []).check_refuses("sibling_ended")
    twin = Supervised(2, server.port + 1, 4, [])
    twin.data = server.data
    twin.check_refuses("in use by another process")

    server.process.send_signal(signal.SIGHUP)
    os.kill(server.pids(2)[0], signal.SIGKILL)
    wait_until(lambda: len(server.pids(2)) == 2, SECONDS, "the node is started again")
    server.wait_serving(3)
    check_eq(len(server.pids()), 4, "the processes so far")

    server.kill_with_nodes()
    server.count = 2
    folder = Path(server.data, "sibling.3")
    (folder / "replaced.1").mkdir()
    (folder / "backup").touch()
    server.spawn()
    wait_until(lambda: not (folder / "LOCK").exists(), SECONDS, "the third node is deleted")
    check_eq(sorted(os.listdir(folder)), ["backup", "replaced.1"], "what is left of it")
    server.wait_serving(2)
    data.verify(server)
    with server.client() as client:
        client.send(client.encode("SHUTDOWN"))
        check_eq(server.wait(), 0, "exit status after SHUTDOWN")


def test_one_port_never_has_two_clusters() -> None:
    (server,) = start(servers([3]))
    data = Dataset(server, 20, 100)
    check_eq(server.stop(), 0, "exit status")
    stranger = Server().start()
    stranger.stop()
    shutil.copytree(stranger.data, Path(server.data, "sibling.4"))
    os.remove(Path(server.data, "node"))
    for name in ("log", "store"):
        shutil.rmtree(Path(server.data, name))
    server.spawn()
    server.wait_said("sibling.4 belongs to another cluster")
    server.wait_serving(3)
    for _ in range(3):
        data.verify(server)


@long("src/program/main/", "adapters/uv/uv_shared", "src/base/config/options_siblings")
def test_all_ports_and_budgets() -> None:
    (server,) = servers([2], [*node_files(), "--tls-cluster", "yes", "--log-format", "json"])
    tls, zookeeper, http, cluster = range(server.port + 1, server.port + 5)
    server.options += ["--tls-port", str(tls), "--listen-zookeeper", f"127.0.0.1:{zookeeper}"]
    server.options += ["--listen-cluster-clients", f"127.0.0.1:{cluster}"]
    server.options += ["--http", f"127.0.0.1:{http}"]
    server.environment = ["DOUGONG_MAXCLIENTS=7"]
    start([server])
    check_says(server.log(), '"sibling":2,"node":2')
    check_eq({node_at(TlsClient(tls)) for _ in range(2)}, {1, 2}, "the nodes at the TLS port")
    for number in (1, 1, 2, 2):
        check_eq(node_at(Client(cluster + (number - 1) * PORT_STEP)), number, "Cluster mode")
        with Client(zookeeper) as client:
            client.send(b"ruok")
            check_eq(client.socket.recv(4), b"imok", "ZooKeeper's port")
        urllib.request.urlopen(f"https://127.0.0.1:{http}/readyz", context=client_context()).close()
        master = server.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        check_eq(int(master[1]), server.port, "the port that Sentinel names")
    total = re.search(rb"disk_total_bytes:(\d+)", server.call("INFO", "everything"))
    check_eq(int(total[1]), shutil.disk_usage(server.data).total // 2, "a node's part of the disk")
    held: list[Client] = []

    def admit() -> int:
        client = server.client()
        if client.call("PING") == "PONG":
            held.append(client)
        return len(held)

    wait_until(lambda: admit() == 7, SECONDS, "maxclients is reached")
    check_eq([admit(), admit()], [7, 7], "the clients of both nodes")


@long("src/program/main/", "adapters/uv/uv_shared")
def test_a_stalled_node_gets_no_connections() -> None:
    (server,) = start(servers([3]))
    stalled = server.node_of(2)
    witness = server.client()
    while facts_of(witness.call("DOUGONG", "STATUS"))["node"] == stalled:
        witness = server.client()
    os.kill(server.pids(2)[0], signal.SIGSTOP)

    def is_missed() -> bool:
        return facts_of(witness.call("DOUGONG", "NODES")[stalled - 1])["connected"] == 0

    wait_until(is_missed, SECONDS, "the others miss it")
    check_eq(server.serving(), {1, 2, 3} - {stalled}, "the nodes at the port")
    os.kill(server.pids(2)[0], signal.SIGCONT)
    server.wait_serving(3)


@long("src/program/main/")
def test_a_halted_node_waits_for_its_rebuild() -> None:
    (server,) = start(servers([3]))
    folder, old = Path(server.data, "sibling.2"), Path(temp_dir(), "old")
    server.stop()
    shutil.copytree(folder, old)
    start([server])
    data = Dataset(server, 20, 100)
    server.stop()
    shutil.rmtree(folder)
    shutil.copytree(old, folder)
    server.spawn()
    server.wait_said("sibling_halted sibling=2")
    check_says(server.log(), f"dougong rebuild --data {folder}")
    for count in (4, 5):
        os.kill(server.pids(3)[-1], signal.SIGKILL)
        wait_until(lambda: len(server.pids(3)) == count, SECONDS, "a crashed node starts again")
    check_eq(len(server.pids(2)), 3, "the starts of the halted node")
    check_eq(re.findall(r"signal=9 pause_ms=(\d+)", server.log()), ["100", "200"], "the pauses")
    must(BINARY, "rebuild", "--data", folder)
    server.wait_serving(3)
    server.wait_settled(3)
    data.verify(server)

    guest = Supervised(2, server.port + 1, 2, ["--join", server.address(), "--requirepass", "no"])
    guest.check_refuses("sibling_halted", HALTED)


@long("src/program/main/")
def test_a_node_that_cannot_drain_keeps_its_files() -> None:
    (server,) = start(servers([4]))
    data = Dataset(server, 20, 100)
    server.stop()
    folder = Path(server.data, "sibling.4")
    damage_log(str(folder))
    server.count = 3
    server.spawn()
    wait_until(lambda: not (folder / "node").exists(), SECONDS, "it is removed")
    check(list(folder.glob("replaced.1/log/*.log")), "its log is gone")
    server.restart(None)
    server.wait_folders("sibling.4")
    data.verify(server)


@long("src/program/main/", "src/replication/consensus/members", "src/planning/placement/map_edit")
def test_a_lone_server_goes_back_to_one_node() -> None:
    (server,) = start(servers([4], ["--groups", "8"]))
    data = Dataset(server, 100, 100)
    server.restart(None)
    server.wait_folders()
    for count in (None, 2):
        server.restart(count)
        server.wait_settled(count or 1)
        data.verify(server)
        check_eq(server.call("MSET", "a", 1, "b", 2), "OK", "a transaction")
        check_eq(server.call("PUBLISH", "channel", "text"), 0, "a message")


@long("src/program/main/", "src/cluster/map/")
def test_an_interrupted_fall() -> None:
    first, second, third = start(servers([3, 1, 1], ["--groups", "4"]))
    data = Dataset(first, 100, 1000)
    first.restart(1)
    wait_until(
        lambda: any(row["state"] != "member" for row in second.table("NODES")), SECONDS, "a removal"
    )
    first.kill_with_nodes()
    first.count = 3
    first.spawn()
    first.wait_said("joined node=6")
    first.wait_serving(3)
    first.wait_settled(5)

    for other in (second, third):
        other.kill()
    for aside in list(Path(first.data).glob("sibling.*/replaced.*")):
        shutil.rmtree(aside)
    first.restart(None)
    wait_until(first.serving, SECONDS, "the port answers")
    check_says(first.call("GET", "key"), "CLUSTERDOWN")
    check_says(first.verb("doctor", status=2), "majority")
    check_eq(first.folders(), ["sibling.2", "sibling.3"], "the folders without a majority")
    for other in (second, third):
        other.spawn()
    first.wait_folders()
    first.restart(None)
    first.wait_settled(3)
    check_says(first.call("INFO", "server"), f"process_id:{first.process.pid}")
    data.verify(first)


@long("src/base/config/options_siblings", "src/cluster/map/")
def test_servers_on_loopback_are_hosts() -> None:
    made = servers([3, None, None], ["--groups", "4"])
    for server in made:
        del server.options[server.options.index("--host") :]
    first, second, _ = start(made)
    hosts = {row["host"] for row in second.table("NODES")}
    check_eq(hosts, {server.peer() for server in made}, "the hosts")
    data = Dataset(first, 20, 100)
    first.kill_with_nodes()
    data.verify(second)


@long("src/program/main/", "src/program/verbs/drain")
def test_the_operator_removes_nodes() -> None:
    first, second, _ = start(servers([2, 2, 1]))
    data = Dataset(first, 20, 100)
    check_says(first.verb("remove", first.address(), status=1), "several nodes")
    first.verb("remove", 1)
    first.wait_said("sibling 1 was removed")
    for _ in range(2):
        first.restart(2)
        first.wait_serving(2)
        first.wait_settled(5)
    for number in first.serving():
        second.verb("remove", number)
    check_eq(first.wait(), 0, "exit status of a server without nodes")
    first.check_refuses("is a member any more")
    data.verify(second)


@long("src/program/main/", "src/cluster/members/")
def test_a_lost_volume() -> None:
    made = servers([2, 1, 1], ["--auto-join", "--await-init", "--requirepass", "old"])
    for server in made:
        server.spawn()
    made[0].wait_said("all founders are new")
    must(BINARY, "init", "--data", made[0].data)
    made[0].wait_settled(4)
    data = Dataset(made[0], 20, 100)
    check_eq(made[0].call("CONFIG", "SET", "requirepass", "new"), "OK", "another password")
    made[0].password = "new"
    made[0].kill_with_nodes()
    shutil.rmtree(made[0].data)
    made[0].spawn()
    wait_until(lambda: made[0].serving() == {5, 6}, SECONDS, "two new nodes serve")
    made[0].wait_settled(4)
    data.verify(made[0])


@long("src/program/main/siblings/")
def test_a_recovery_ends_a_removal() -> None:
    first, second, third = start(servers([2, 1, 1], ["--groups", "4"]))
    data = Dataset(first, 20, 100)
    folder = Path(first.data, "sibling.2")
    os.kill(first.pids(1)[0], signal.SIGSTOP)  # Only this node could take the votes of the other.
    second.verb("remove", 4, "--no-wait")
    wait_until(lambda: b"removing" in (folder / "node").read_bytes(), SECONDS, "it stores that")
    first.kill_with_nodes()
    third.kill()
    away = folder.rename(Path(first.data, "away"))
    first.count = 1
    first.spawn()
    first.wait_serving(1)
    second.verb("recover", 3, 4, "--accept-loss", "--lock-delay", "1s")
    away.rename(folder)
    first.restart(1)
    wait_until(lambda: not (folder / "node").exists(), SECONDS, "its directory is cleared")
    check(list(folder.glob("replaced.1/log/*.log")), "its log is gone")
    data.verify(first)


@long("src/program/main/")
def test_rescue_backup_and_restore() -> None:
    (server,) = start(servers([4], ["--groups", "8"]))
    data = Dataset(server, 100, 100)
    file = Path(temp_dir(), "file")
    server.verb("backup", file)
    server.kill_with_nodes()
    must(BINARY, "rescue", file, "--accept-loss", "--data", server.data)
    (fresh,) = servers([3], ["--await-restore"])
    fresh.spawn()
    fresh.wait_serving(3)
    for _ in range(3):
        check_says(fresh.call("SET", "early", 1), "LOADING")
    fresh.verb("restore", file)
    data.verify(fresh)


@long("src/program/main/siblings/")
def test_new_siblings_wait_for_the_upgrade() -> None:
    first, second, old = servers([2, None, None])
    old.binary = binary_of(18)
    for server in (first, second, old):
        server.spawn()
    first.wait_said("wait until all members are up and upgraded")
    check_eq((first.serving(), first.folders()), ({1}, []), "the nodes meanwhile")
    old.binary = BINARY
    old.restart(None)
    first.wait_serving(2)


if __name__ == "__main__":
    lib.run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
