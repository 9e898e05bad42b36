#!/usr/bin/env python3
"""Verbs, metrics and console show an outage, also with users (ACL-7). Each event is logged once."""

import json
from pathlib import Path

import helpers  # noqa: F401
from certificates import tool
from cluster import Cluster, as_dict
from lib import BINARY, ReplyError, Server, check, check_eq, long, paused, run, wait_until
from logins import ask, check_error, launch, log_in, ok, say, settled, whole_log
from test_http import WITH_KEYS, WITHOUT_KEYS, Web, with_http

WAIT_SECONDS = 30
PATIENT = ["--request-timeout", "60000"]


def lines(node, event):
    return [line.split(" ", 2)[2] for line in whole_log(node).splitlines() if f" {event}" in line]


def await_event(node, event):
    wait_until(lambda: lines(node, event), WAIT_SECONDS, f"node {node.number} logs {event}")


def check_named(node):
    def verb(*words):
        return tool("env", "DOUGONG_AUTH=", BINARY, *words, "--connect", f"127.0.0.1:{node.port}")

    said = verb("status", "--pass", "secret")
    check("no majority in" in said.stdout, said)
    findings = json.loads(verb("doctor", "--json", "--pass", "secret").stdout)["findings"]
    check_eq(findings[0]["nodes"], [2, 3], f"the nodes of {findings[0]}")
    check("NOAUTH" in verb("status").stderr, "a stranger is told to log in")
    said = verb("nodes", "--pass", "wrong")
    check("(missing nodes: 2,3)" in said.stderr and "password is wrong" in said.stderr, said)


def check_asked_last(node):
    def status():
        nodes = f"127.0.0.1:{node.port},127.0.0.1:{serving.port}"
        said = tool(BINARY, "status", "--pass", "secret", "--connect", nodes)
        check_eq(said.returncode, 0, said.stderr)
        return said.stdout

    serving = Server().start()
    ok(serving.client(), "CONFIG SET requirepass secret")
    check("no majority in" not in status(), "a node that serves is passed over")
    serving.kill()
    check("no majority in" in status(), "the last node is not asked")


def check_only_observed(node):
    web = Web(node.http)
    for target in WITHOUT_KEYS:
        web.expect(200, target, "default:secret")
        for login in None, "default:leaked":
            web.expect(401, target, login)
    for target in WITH_KEYS:
        web.expect(503, target, "default:secret")
    web.expect(200, "/metrics", "scraper:word")
    web.expect(403, "/api/nodes", "scraper:word")
    with log_in(node, "secret") as exporter:
        for line in "INFO all", "CONFIG GET *", "LATENCY LATEST", "SLOWLOG LEN":
            check(not isinstance(say(exporter, line), ReplyError), f"{line} is refused")
        check_error(say(exporter, "SLOWLOG GET"), "CLUSTERDOWN", "SLOWLOG GET")
        check(b"hot:name" not in say(exporter, "DOUGONG HEALTH"), "the checkup names a key")


def test_the_last_known_users_may_observe_also_after_a_restart():
    cluster = Cluster(3, 1, PATIENT)
    survivor, *others = cluster.nodes
    with_http(survivor, *PATIENT, "--requirepass", "leaked")
    launch(survivor)
    await_event(survivor, "http_listening")
    for target in WITHOUT_KEYS:
        Web(survivor.http).expect(200, target, "default:leaked")
    launch(*others)
    copy = Path(survivor.data, "users.last")
    wait_until(copy.exists, WAIT_SECONDS, "the password is stored")
    with log_in(survivor, "leaked") as admin:
        ok(admin, "CONFIG SET requirepass secret")
        ok(admin, "ACL SETUSER scraper on >word +dougong|metrics")
        admin.pipeline([("GET", "hot:name")] * 2000)
        check(b"hot:name" in say(admin, "DOUGONG HEALTH"), "the checkup names no key")
    for node in others:
        node.kill()
    await_event(survivor, "majority_lost")

    def is_saved() -> bool:
        try:
            return b"scraper" in copy.read_bytes()
        except FileNotFoundError:  # The node is replacing it.
            return False

    wait_until(is_saved, WAIT_SECONDS, "the users are saved")
    check_only_observed(survivor)

    def restart():
        survivor.kill()
        starts = len(lines(survivor, "http_listening"))
        launch(survivor)
        wait_until(lambda: len(lines(survivor, "http_listening")) > starts, WAIT_SECONDS, "a start")

    whole = copy.read_bytes()
    copy.write_bytes(whole.replace(b"scraper", b"scrapes"))
    restart()
    Web(survivor.http).expect(401, "/metrics", "scrapes:word")
    copy.write_bytes(whole)
    restart()
    check_only_observed(survivor)
    with log_in(survivor, "secret") as early, log_in(survivor, "scraper word"):
        launch(*others)
        check_eq(settled(early, "SET a b"), "OK", "a write after the outage")
        check_eq(say(early, "CLIENT KILL USER scraper"), 1, "idle connections with their user")


def test_an_outage_with_a_password():
    cluster = Cluster(3, 1, PATIENT).start()
    survivor, killed, stopped = cluster.nodes
    ok(survivor.client(), "CONFIG SET requirepass secret")
    check_eq(stopped.stop(), 0, "exit status")
    killed.kill()
    await_event(survivor, "majority_lost")
    check_named(survivor)
    check_asked_last(survivor)
    elections = len(lines(survivor, "leader_elected group=0"))
    launch(killed, stopped)
    check_eq(settled(log_in(survivor, "secret"), "SET a b"), "OK", "a write afterwards")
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


@long(
    "src/cluster/members/outages.c", "src/gateway/session/outage.c", "src/program/verbs/net/ask.c"
)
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
