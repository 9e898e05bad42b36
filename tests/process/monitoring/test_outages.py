#!/usr/bin/env python3
"""An outage is named by the verbs, also with a password (ACL-7), and each event is logged once."""

from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from certificates import tool
from cluster import Cluster, as_dict
from lib import BINARY, check, check_eq, long, run, wait_until
from logins import ask, launch, ok, paused, settled, whole_log

WAIT_SECONDS = 30
PATIENT = ["--request-timeout", "60000"]


def lines(node, event):
    return [line.split(" ", 2)[2] for line in whole_log(node).splitlines() if f" {event}" in line]


def await_event(node, event):
    wait_until(lambda: lines(node, event), WAIT_SECONDS, f"node {node.number} logs {event}")


def complaint_of(node, *words):
    done = tool("env", "DOUGONG_AUTH=", BINARY, *words, "--connect", f"127.0.0.1:{node.port}")
    check_eq((done.returncode, done.stdout), (1, ""), f"the result of {words}")
    return done.stderr


def check_named(node):
    asked = ["status --pass secret", "nodes --pass secret", "nodes --pass wrong", "status"]
    with ThreadPoolExecutor(len(asked)) as pool:
        said, *others = pool.map(lambda words: complaint_of(node, *words.split()), asked)
    check("does not reach a majority of group 0 (missing nodes: 2,3)" in said, said)
    check("dougong local" not in said and "RESP3" not in said, said)
    check_eq(others, [said] * len(others), "the other complaints")


def test_an_outage_with_a_password():
    cluster = Cluster(3, 1, PATIENT).start()
    survivor, killed, stopped = cluster.nodes
    ok(survivor.client(), "CONFIG SET requirepass secret")
    check_eq(stopped.stop(), 0, "exit status")
    killed.kill()
    await_event(survivor, "majority_lost")
    check_named(survivor)
    elections = len(lines(survivor, "leader_elected group=0"))
    launch(killed, stopped)
    check_eq(settled(survivor, "AUTH secret"), "OK", "a login afterwards")
    for event in ("peer_regained node=2", "peer_regained node=3", "majority_regained"):
        await_event(survivor, event)
    events = [line.split(" peer=")[0] for line in lines(survivor, "peer_")]
    wanted = ["lost node=2", "regained node=2", "regained node=3", "stopped node=3"]
    check_eq(sorted(events), [f"peer_{event}" for event in wanted], "the events of peers")
    wanted = ["majority_lost groups=2/2 missing_nodes=2,3", "majority_regained"]
    check_eq(lines(survivor, "majority_"), wanted, "the events of the majority")
    elected = lines(survivor, "leader_elected group=0")
    check(len(set(elected)) == len(elected) > elections > 0, f"the elections: {elected}")
    leaders = {line for node in cluster.nodes for line in lines(node, "leader_elected")}
    terms = {tuple(line.split()[1::2]) for line in leaders}
    check_eq(len(terms), len(leaders), f"the terms of {sorted(leaders)}")
    check_eq([len(lines(stopped, e)) for e in ("stopping node=3", "stopped took")], [1, 1], "stop")


@long("src/cluster/members/outages.c", "src/gateway/session/admission.c", "src/verbs/net/ask.c")
def test_nodes_that_hang_and_a_survivor_that_restarts():
    cluster = Cluster(3, 16, PATIENT).start()
    survivor, *others = cluster.nodes
    with paused(*others):
        await_event(survivor, "majority_lost")
        healing = as_dict(ask(survivor, "DOUGONG STATUS"))["healing"]
        check(b"no majority in 17 of 17 groups" in healing, healing)
    cluster.wait_ready()
    ok(survivor.client(), "CONFIG SET requirepass secret")
    with paused(*others):
        wait_until(lambda: len(lines(survivor, "majority_lost")) > 1, WAIT_SECONDS, "the outage")
        check_named(survivor)
        survivor.kill()
        launch(survivor)
        wait_until(lambda: len(lines(survivor, "majority_lost")) > 2, WAIT_SECONDS, "the outage")
        check_named(survivor)


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 200)
