#!/usr/bin/env python3
"""`dougong recover` repairs in place the groups that have lost their majority."""

import re
import socket
import subprocess
import time
from datetime import datetime

import helpers  # noqa: F401
from distant import Distant
from lib import check, check_eq, long, run, wait_until
from members import REMOVED, SETTLE_SECONDS, Dataset, Members, check_says

WATCHDOG_SECONDS = 280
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


@long("src/recovery/", "src/gateway/catalog/recovery.c")
def test_a_distant_cluster_of_many_groups_is_recovered():
    with Distant(3, groups=16, more=["--requirepass", "secret"]) as cluster:
        cluster.links(70)
        recover_from_one_of_three(cluster)


@long("src/recovery/", "src/gateway/catalog/recovery.c")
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
    survivor.spawn()
    wait_until(lambda: is_listening(survivor), SETTLE_SECONDS, "the survivor listens")

    check_says(survivor.verb("recover", 2, status=1), "node 3 does not answer")
    rows = re.findall(ROW, survivor.verb("recover", 2, 3, "--accept-loss", "--lock-delay", "1s"))
    check_eq(len(rows), 16, "the announced groups")
    for _, text in rows:
        check(datetime.fromisoformat(text + "+00:00").timestamp() < since, f"the time {text}")
    early.verify(survivor)
    check_eq(survivor.call("EXISTS", *late.keys), 0, "the writes after those times")
    check(token(survivor, "bob") > before, "the token rises")


@long("src/recovery/", "src/gateway/catalog/recovery.c")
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


def is_listening(node):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", node.port)) == 0


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
