#!/usr/bin/env python3
"""Wrong clocks: those of a minority move nothing, and a time that has run ahead is set back."""

import re
import time

import helpers  # noqa: F401
import released
from clocks import Clocks
from lib import BINARY, check, check_eq, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, Members, check_says
from monitoring.test_doctor import await_finding, by_command

HOURS = 8 * 3600
YEARS = 10 * 365 * 86400
CARTS = [f"cart:{number}" for number in range(100)]
STAMP = "redis.call('SET', KEYS[1], 1, 'EX', 900) return redis.call('EXPIRETIME', KEYS[1]) - 900"


def fill(node):
    with node.client() as client:
        replies = client.pipeline([("SET", key, "v", "EX", 3600) for key in CARTS])
        check_eq(set(replies), {"OK"}, "SET")
        client.call("HSET", "hash", "stays", 1)
        check_eq(client.call("HSETEX", "hash", "EX", 3600, "FIELDS", 1, "ends", 1), 1, "HSETEX")


def check_time(node):
    before = time.time()
    told = [int(node.call("TIME")[0]), node.call("EVAL", STAMP, 3, "a", "b", "c")]
    told += [node.call("EVAL", STAMP, 1, f"stamp:{number}") for number in range(8)]
    check(all(before - 2 < each < time.time() + 2 for each in told), f"{told} at {before}")


def check_whole(node):
    check_time(node)
    check_eq(node.call("EXISTS", *CARTS), len(CARTS), "keys with an hour to live")
    check_eq(node.call("HLEN", "hash"), 2, "fields")


def check_recovered(node):
    """What has expired stays away, and new expiries hold."""
    check_time(node)
    check_eq(node.call("EXISTS", *CARTS), 0, "keys that had expired")
    check_eq(node.call("HSETEX", "hash", "EX", 600, "FIELDS", 1, "new", 1), 1, "HSETEX")
    check_eq(sorted(node.call("HKEYS", "hash")), [b"new", b"stays"], "fields")
    check_eq(node.call("SET", "absolute", 1, "EXAT", int(time.time()) + 600), "OK", "SET")
    check_eq(node.call("SET", "relative", 1, "PX", 50), "OK", "SET")
    wait_until(lambda: node.call("EXISTS", "relative") == 0, SETTLE_SECONDS, "a key expires")
    check_eq(node.call("EXISTS", "absolute"), 1, "a key with ten minutes to live")


def wait_rewound(node):
    wait_until(lambda: "time-ahead" not in by_command(node), SETTLE_SECONDS, "the time is set back")


def token_of(node, name):
    return int(node.call("LOCK.ACQUIRE", f"{{lock}}{name}", "me")[0])


def test_one_wrong_clock_moves_nothing():
    cluster = Members(3, groups=4)
    clocks = Clocks(cluster.nodes)
    cluster.start()
    wrong = cluster.nodes[cluster.leaders()[1] - 1]
    right, third = (node for node in cluster.nodes if node is not wrong)
    fill(right)
    clocks.set(wrong, HOURS)
    check_whole(wrong)
    wrong.wait_said("clock_off ahead_ms=")
    check_says(await_finding(right, "clock-skew", "warning", [wrong.number])["what"], "ahead")
    wait_until(lambda: wrong.number not in cluster.leaders().values(), SETTLE_SECONDS, "hand-overs")

    # With one node down, only the other's memory of the majority says which clock is right.
    check_eq(wrong.stop(), 0, "exit status")
    third.kill()
    clocks.set(wrong, -YEARS)
    wrong.start()
    cluster.wait_ready([wrong])
    check_whole(wrong)
    clocks.set(wrong, 0)
    wrong.wait_said("clock_right")


@long("src/replication/clock/", "src/cluster/time.c")
def test_two_that_start_with_different_clocks_wait_for_the_third():
    cluster = Members(3, groups=16, more=["--requirepass", "secret"])
    clocks = Clocks(cluster.nodes)
    first, second, third = cluster.start().nodes
    fill(first)
    cluster.kill_all()
    clocks.set(first, YEARS)
    first.spawn()
    second.spawn()
    second.wait_said("time_disputed")
    third.start()
    cluster.wait_ready()
    check_whole(first)
    first.wait_said("clock_off")


@long("src/replication/clock/", "src/cluster/time.c")
def test_the_doctor_names_a_dispute():
    cluster = Members(3)
    clocks = Clocks(cluster.nodes)
    first, second, _ = cluster.start().nodes
    cluster.kill_all()
    clocks.set(first, -5)
    first.start()
    second.start()
    await_finding(second, "time-disputed", "broken", [1, 2])
    check_says(first.call("TIME"), "CLUSTERDOWN", "clocks")
    clocks.set(first, 0)
    cluster.wait_ready([first, second])


@long("src/replication/clock/", "src/cluster/time.c")
def test_two_nodes_move_only_together_and_start_with_the_earlier_clock():
    cluster = Members(2)
    clocks = Clocks(cluster.nodes)
    first, second = cluster.start().nodes
    fill(first)
    for seconds in -HOURS, HOURS:
        clocks.set(first, seconds)
        check_whole(first)
        await_finding(second, "clock-skew", "warning", [1])
    cluster.kill_all()
    cluster.start()
    check_whole(first)
    second.wait_said("clocks_differ")
    await_finding(second, "clock-skew", "warning", [1, 2])


@long("src/replication/clock/", "src/cluster/time.c")
def test_two_of_five_that_boot_first_with_one_wrong_clock_wait_for_the_others():
    cluster = Members(5, groups=16, more=["--requirepass", "secret"])
    clocks = Clocks(cluster.nodes)
    fill(cluster.start().nodes[0])
    cluster.kill_all()
    for node in cluster.nodes[:2]:
        clocks.set(node, HOURS)
        node.spawn()
    cluster.nodes[0].wait_said("time_unconfirmed")
    for node in cluster.nodes[2:]:
        node.spawn()
    cluster.wait_ready()
    check_whole(cluster.nodes[0])


def run_ahead(cluster):
    """Lets all keys expire by wrong clocks, of which none is deleted. Returns a backup of that."""
    clocks = Clocks(cluster.nodes)
    first = cluster.start().nodes[0]
    backup = f"{temp_dir()}/ahead.dgb"
    fill(first)
    for node in cluster.nodes:
        check_eq(node.call("DEBUG", "SET-ACTIVE-EXPIRE", 0), "OK", "DEBUG")
        clocks.set(node, HOURS)
    cluster.wait_ready()
    check_eq(first.call("EXISTS", *CARTS), 0, "keys whose hour seems over")
    first.verb("backup", backup)
    token = token_of(first, "ahead")
    for node in cluster.nodes:
        clocks.set(node, 0)
    return backup, token


def check_restore(backup, token):
    node = Members(1, groups=2).start().nodes[0]
    node.call("FLUSHALL")
    floor = re.search(r"--token-floor (\d+)", node.verb("restore", backup, status=1))
    node.verb("restore", backup, "--token-floor", floor[1], "--lock-delay", 0)
    check_recovered(node)
    check(token_of(node, "restored") > token, "tokens rise over the restore")


def test_a_time_that_has_run_ahead_is_set_back():
    cluster = Members(1, groups=4)
    backup, token = run_ahead(cluster)
    node = cluster.nodes[0]
    node.wait_said("time_rewound")
    wait_rewound(node)
    check_recovered(node)
    node.kill()
    cluster.start()
    check_recovered(node)
    check(token_of(node, "after") > token, "tokens rise")
    check_restore(backup, token)


@long("src/replication/clock/", "src/shard/upkeep/rewind.c")
def test_an_upgrade_sets_the_time_of_a_released_build_back():
    cluster = Members(3, groups=16)
    for node in cluster.nodes:
        node.binary = released.binary_of(18)
    backup, token = run_ahead(cluster)
    for node in cluster.nodes:
        check_eq(node.stop(), 0, "exit status")
        node.binary = BINARY
        node.start()
        cluster.wait_healthy()
    wait_rewound(node)
    check_recovered(node)
    check(token_of(node, "after") > token, "tokens rise")
    check_restore(backup, token)


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 400)
