#!/usr/bin/env python3
"""Each finding of the doctor is provoked on real nodes, and a healthy cluster has none."""

import contextlib
import json
import os
import signal
import subprocess
import threading
import time
from typing import Any, Iterator, Sequence

import helpers  # noqa: F401
import released
from certificates import TlsNode, log_of, must, node_files, tool
from clocks import Clocks
from cluster import Cluster, keys_of_all_groups, shared_cluster
from distant import Distant
from lib import BINARY, Server, check, check_eq, long, run, temp_dir, wait_until
from load import Load
from members import Dataset, Facts, Members, check_says, facts_of
from small_disk import Disk
from monitoring.test_health import HangingCluster, follower_of, wait_healthy, write
from monitoring.test_metrics import scrape
from replication.test_leader import SlowCluster
from starting.test_three_machines import isolated, machines_folder

POLL_SECONDS = 0.1  # Each question starts a process.
WAIT_SECONDS = 60
WATCHDOG_SECONDS = 400
VERDICTS = ["healthy", "warning", "broken"]  # by exit status
# On a busy machine these may be true at any moment.
OF_STARVATION = {"disk-slow", "node-silent", "replica-lags"}


def doctor(port: int, *words: str) -> subprocess.CompletedProcess[str]:
    return tool(BINARY, "doctor", "--connect", f"127.0.0.1:{port}", *words)


def by_verb(node: Server, *words: str) -> dict[str, Facts]:
    done = doctor(node.port, "--json", *words)
    check_eq(done.stderr, "", "standard error")
    diagnosis = json.loads(done.stdout)
    check_eq(diagnosis["verdict"], VERDICTS[done.returncode], "the verdict of this exit status")
    return {finding["id"]: finding for finding in diagnosis["findings"]}


def by_command(node: Server) -> dict[str, Facts]:
    with node.client() as client:
        findings = map(facts_of, facts_of(client.call("DOUGONG", "DOCTOR"))["findings"])
    return {finding["id"]: finding for finding in findings}


def await_finding(
    node: Server, name: str, severity: str, nodes: Sequence[int], *words: str
) -> Facts:
    seen: dict[str, Facts] = {}

    def is_found() -> bool:
        nonlocal seen
        time.sleep(POLL_SECONDS)
        seen = by_verb(node, *words)
        return name in seen and [seen[name]["severity"], seen[name]["nodes"]] == [severity, nodes]

    try:
        wait_until(is_found, WAIT_SECONDS, f"{name} ({severity}) about {nodes}")
    except AssertionError as error:
        raise AssertionError(f"{error}; found {seen}") from None
    return seen[name]


def await_none(node: Server, *words: str) -> None:
    wait_until(lambda: not by_verb(node, *words), WAIT_SECONDS, "no finding")


def mend(finding: Facts, command: str, node: Server) -> None:
    check_says(finding["mend"], f"`dougong {command}`")
    must(BINARY, *command.split(), "--connect", f"127.0.0.1:{node.port}")


def check_no_verdict(done: subprocess.CompletedProcess[str], text: str) -> None:
    check_eq([done.returncode, done.stdout], [2, ""], "exit status and output")
    check_says(done.stderr, "no verdict", text)


@contextlib.contextmanager
def repeating(node: Server, commands: Sequence[Sequence[Any]]) -> Iterator[None]:
    is_over = threading.Event()

    def repeat() -> None:
        with node.client() as client:
            while not is_over.is_set():
                client.pipeline(commands)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def test_a_healthy_cluster_under_load_has_no_finding() -> None:
    cluster = shared_cluster()
    wait_healthy(cluster.nodes)
    load = Load(cluster.nodes)
    load.start()
    for node in cluster.nodes * 3:
        load.wait_writes(1000, WAIT_SECONDS)
        check_eq(by_verb(node).keys() - OF_STARVATION, set(), "findings")
    port = cluster.nodes[0].port
    text = "The cluster is healthy; 3 of 3 nodes reported.\n"
    wait_until(
        lambda: all(doctor(node.port).stdout == text for node in cluster.nodes),
        WAIT_SECONDS,
        "no finding at all, through each node in a row",
    )
    load.finish()
    vitals = json.loads(doctor(port, "--json").stdout)["nodes"]
    writes = sum(row["writes"] for row in vitals)
    check(writes >= 9000, f"{writes} writes are counted")
    check_eq(sum(sum(row["write_latency"]) for row in vitals), writes, "writes with a latency")


def test_a_far_voter_behind_a_thin_link() -> None:
    with Distant(3, groups=1) as cluster:
        leader = cluster.start().leader()
        near, far = (node for node in cluster.nodes if node is not leader)

        def shown(field: str) -> float:
            time.sleep(POLL_SECONDS)
            rows = json.loads(must(BINARY, "nodes", "--json", "--connect", near.address()))
            return float(rows[far.number - 1][field] or 0)

        for node in leader, near:
            cluster.relay.link(node.number, far.number, 70, mbit=1)
        wait_until(lambda: shown("round_trip_ms") >= 70, WAIT_SECONDS, "the distance")
        check("link-full" not in by_verb(near), "a link that is only long counts as full")
        Dataset(leader, 100, 100_000)
        full = await_finding(near, "link-full", "warning", [leader.number])
        check_says(full["what"], f"link to node {far.number}")
        await_finding(near, "replica-lags", "warning", [far.number])
        wait_until(lambda: shown("lag_seconds") >= 2, WAIT_SECONDS, "the lag, at a follower")
        values, peer = scrape(leader), f'peer="{far.number}"'
        check(values[f'replica_lag_seconds{{group="1",{peer},role="voter"}}'] >= 2, "the lag")
        check(values[f"peer_round_trip_seconds{{{peer}}}"] > 0, "the distance")
        check(values[f"peer_link_full_seconds{{{peer}}}"] > 0, "the full link")
        cluster.links(0)
        wait_until(lambda: shown("lag_seconds") == 0, WAIT_SECONDS, "it has caught up")
        await_none(near)


def test_work_across_groups() -> None:
    cluster = shared_cluster()
    with repeating(cluster.nodes[1], [("MGET", f"a{i}", f"b{i}") for i in range(200)]):
        await_finding(cluster.nodes[0], "cross-group", "warning", [])


def test_a_hot_key_is_named_only_to_those_who_may_read_it() -> None:
    node = Server().start()
    await_finding(node, "no-spare", "note", [])
    with node.client() as client, repeating(node, [("GET", "secret\x1b")] * 500):
        check_says(await_finding(node, "hot-key", "warning", [])["what"], '"secret\\u001b"')
        check(b"secret" in client.call("DOUGONG", "HEALTH"), "the report has the key")
        check_eq(client.call("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all"), "OK", "ACL")
        login = ["--user", "app", "--pass", "pw"]
        check_says(await_finding(node, "hot-key", "warning", [], *login)["what"], "One key")
        check_eq(client.call("AUTH", "app", "pw"), "OK", "AUTH")
        for name in ("HEALTH", "DOCTOR"):
            check("secret" not in str(client.call("DOUGONG", name)), f"{name} withholds the key")
    check_no_verdict(doctor(node.port, "--user", "app", "--pass", "wrong"), "WRONGPASS")
    check_no_verdict(doctor(node.port, "--jsno"), "--jsno")
    both = f"127.0.0.1:{node.port},127.0.0.1:{shared_cluster().nodes[0].port}"
    check_no_verdict(tool(BINARY, "doctor", "--connect", both), "not in the same cluster")


def test_from_the_first_founder_to_the_last_death() -> None:
    cluster = Members(3, more=["--host", "box"])
    first, second, third = cluster.nodes
    first.start()
    await_finding(first, "not-formed", "broken", [2, 3])
    second.start()
    await_finding(first, "not-formed", "broken", [3])
    third.start()
    cluster.wait_healthy()
    await_finding(first, "shared-host", "warning", [1, 2, 3])
    third.kill()
    check_says(await_finding(first, "node-down", "warning", [3])["what"], "refused")
    wait_until(lambda: "node-down" in by_command(first), WAIT_SECONDS, "the command agrees")
    await_finding(first, "no-spare", "warning", [3])
    second.kill()
    await_finding(first, "majority-lost", "broken", [2, 3])
    first.kill()
    await_finding(first, "unreachable", "broken", [])
    first.start()
    check_eq(next(iter(by_command(first))), "majority-lost", "the first finding after a restart")


def test_a_load_that_was_left() -> None:
    node = Server().start()
    with node.client() as client:
        client.call("DOUGONG", "LOAD", "BEGIN", "left")
    mend(await_finding(node, "loading", "broken", []), "restore --abort", node)
    check("loading" not in by_verb(node), "the cluster is open")


def test_a_certificate_near_its_end() -> None:
    folder = temp_dir()
    must(BINARY, "cert", "--dir", folder, "--node", "127.0.0.1", "--days", 5)
    ca, crt, key = (f"{folder}/{name}" for name in ("ca.crt", "127.0.0.1.crt", "127.0.0.1.key"))
    node = TlsNode(more=["--tls-ca-cert-file", ca, "--tls-cert-file", crt, "--tls-key-file", key])
    node.start_closed().port = node.tls_port
    tls = ["--tls", "--cacert", ca, "--cert", crt, "--key", key]
    check_says(await_finding(node, "certificate-expiry", "warning", [1], *tls)["what"], "4 days")
    must(BINARY, "cert", "--dir", folder, "--renew")
    node.process.send_signal(signal.SIGHUP)
    wait_until(
        lambda: "certificate-expiry" not in by_verb(node, *tls), WAIT_SECONDS, "it is renewed"
    )


def test_a_disk_that_fills() -> None:
    with Disk(256) as disk:
        node = Server(data=disk.data, node_options=["--disk-reserve", "32mb"]).start()
        disk.fill()
        what = await_finding(node, "disk-full", "broken", [1])["what"]
        check_says(what, "takes writes again with 57 MiB free")
        # This leaves 60 MiB beside the reserve file, or 44 if the filler took its space too.
        disk.give_back(60)
        await_finding(node, "disk-filling", "warning", [1])
        node.kill()


@long("src/planning/doctor/", "src/node/report/doctor.c")
def test_a_skewed_clock_and_a_port_without_room() -> None:
    cluster = Cluster(groups=1)
    first, second, _ = cluster.nodes
    Clocks([second]).set(second, 3)
    cluster.start()
    check_says(await_finding(first, "clock-skew", "warning", [2])["what"], "ahead")
    with second.client() as client:
        client.call("CLIENT", "SCOPE", "NODE")
        check_eq(client.call("CONFIG", "SET", "maxclients", 1), "OK", "CONFIG SET")
        await_finding(first, "maxclients-reached", "broken", [2])


@long("src/planning/doctor/", "src/node/report/doctor.c")
def test_a_slow_disk() -> None:
    cluster = SlowCluster().start()
    slow = follower_of(cluster)
    cluster.switch(slow).touch()
    with repeating(slow, [("SET", f"key{i}", 1) for i in range(10)]):
        finding = await_finding(slow, "disk-slow", "warning", [slow.number])
        cluster.switch(slow).unlink()
        mend(finding, f"drain {slow.number}", slow)
        mend(finding, f"drain {slow.number} --undo", slow)
        await_none(slow)


@long("src/planning/doctor/", "src/cluster/members/outages.c")
def test_a_replica_that_lags_and_cannot_vote() -> None:
    cluster = HangingCluster().start()
    wait_healthy(cluster.nodes)
    follower = follower_of(cluster)
    cluster.hang(follower)
    write(cluster.nodes[follower.number % 3])
    await_finding(follower, "replica-lags", "warning", [follower.number])
    cluster.nodes[cluster.leaders()[1] - 1].kill()
    await_finding(follower, "no-leader", "broken", [node.number for node in cluster.living()])


@long("src/planning/doctor/", "src/program/verbs/doctor.c")
def test_a_transaction_that_waits_for_a_disk() -> None:
    cluster = HangingCluster()
    cluster.nodes, cluster.groups = cluster.nodes[:1], 2
    node = cluster.start().nodes[0]
    wait_healthy([node])
    keys = keys_of_all_groups(2)
    with node.client() as client:
        switch = cluster.hang(node)
        client.send(client.encode("MSET", keys[1], 1, keys[2], 2))
        await_finding(node, "old-transaction", "warning", [1])
    switch.unlink()
    wait_until(lambda: "old-transaction" not in by_verb(node), WAIT_SECONDS, "it ends by itself")


@long("src/planning/doctor/", "src/program/verbs/doctor.c")
def test_hanging_nodes() -> None:
    first, *others = Members(3).start().nodes
    for node in others:
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
    early = by_command(first)  # A busy machine may take until they count as down.
    check("node-silent" in early or "node-down" in early, f"they are missed: {early}")
    check_eq(by_verb(first)["majority-lost"]["nodes"], [2, 3], "the first verdict of the verb")
    for node in others:
        node.process.send_signal(signal.SIGCONT)
    await_none(first)


@long("src/planning/doctor/", "src/program/verbs/doctor.c", "src/gateway/session/admission.c")
def test_a_cluster_with_a_password_is_mended_and_then_lost() -> None:
    cluster = Members(3, more=["--requirepass", "secret"]).start()
    first, second, third = cluster.nodes
    login = ["--pass", "secret"]
    check_no_verdict(doctor(first.port), "NOAUTH")
    third.kill()
    finding = await_finding(first, "node-down", "warning", [3], *login)
    check_says(finding["mend"], "--join", "`dougong remove 3`")
    fourth = cluster.join()
    cluster.remove(third)
    await_none(first, *login)
    second.kill()
    fourth.kill()
    await_finding(first, "majority-lost", "broken", [2, 4], *login)


@long("src/planning/doctor/", "src/program/verbs/doctor.c")
def test_nodes_that_run_but_do_not_hear_each_other() -> None:
    cluster = Members(3).start()
    first, _, third = cluster.nodes
    third.stop()
    third.options += ["--tls-cluster", "yes", *node_files()]
    third.start()
    await_finding(first, "link-down", "warning", [1, 2, 3])
    check_eq(by_verb(third).keys() - OF_STARVATION, {"link-down", "no-spare"}, "through node 3")


@long("src/planning/doctor/", "src/program/verbs/doctor.c")
def test_machines_with_wildcard_addresses_and_one_that_is_cut_off() -> None:
    """Node 2 takes clients only on its own loopback address, which must not be called from afar."""
    script = """
        n=0
        for listen in 0.0.0.0:7379 127.0.0.1:7380 0.0.0.0:7379; do
            n=$((n + 1))
            ip netns exec m$n dougong server --data d$n --listen $listen --peer 10.0.0.$n:17379 \\
                --cluster 10.0.0.1:17379,10.0.0.2:17379,10.0.0.3:17379 --groups 1 \\
                --insecure --requirepass secret >log$n 2>&1 &
        done
        export DOUGONG_AUTH=secret REDISCLI_AUTH=secret
        await() {
            until "${@:2}" >said 2>&1; grep -q "$1" said; do
                [ $SECONDS -lt 70 ] || { echo "no $1 in $(cat said)"; exit 1; }
                sleep 0.1
            done
        }
        # Only a cluster that has its users and its client addresses behaves as below.
        await '^OK' redis-cli -h 10.0.0.3 -p 7379 acl setuser app
        await '^2 .*127.0.0.1:7380' dougong nodes --connect 10.0.0.1:7379
        await '^3 .*10.0.0.3:7379' dougong nodes --connect 10.0.0.1:7379
        await '"findings": *..,' dougong doctor --json --connect 10.0.0.1:7379
        await '"findings": *..,' ip netns exec m1 dougong doctor --json
        ip -n m3 route add blackhole 10.0.0.1
        ip -n m3 route add blackhole 10.0.0.2
        await 'No node that was named reaches' dougong doctor --connect 10.0.0.3:7379 --pass x
        await 'link-down' dougong doctor --json --connect 10.0.0.1:7379
        await 'no verdict.*WRONGPASS' dougong doctor --connect 10.0.0.3:7379,10.0.0.1:7379 --pass x
    """
    done = isolated(script, machines_folder())
    check_eq(done.returncode, 0, f"status; {done.stdout} {done.stderr}")


@long("src/planning/doctor/", "src/program/verbs/doctor.c")
def test_a_rolling_upgrade() -> None:
    cluster = Members(3)
    for node in cluster.nodes:
        node.binary = released.binary_of(8)
    last = cluster.start().nodes[-1]
    check_no_verdict(doctor(last.port), "too old")
    for node in cluster.nodes:
        node.stop()
        node.binary = BINARY
        node.start()
        cluster.wait_healthy()
        if node is not last:
            await_finding(last, "mixed-builds", "warning", list(range(node.number + 1, 4)))
            check_eq(by_command(node).keys() - OF_STARVATION, {"mixed-builds"}, "the command")
    await_none(last)


@long("src/cluster/members/reachability.c")
def test_no_peer_is_called_unreachable_before_there_is_a_map() -> None:
    cluster = Cluster(groups=1)
    old, second, _ = cluster.nodes
    old.binary = released.binary_of(0)
    cluster.start()
    wait_until(lambda: scrape(second)["uptime_seconds"] >= 10, WAIT_SECONDS, "three probes are due")
    check("unreachable peer=" not in log_of(second), "node 3 may not call node 2 yet")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
