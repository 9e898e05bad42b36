#!/usr/bin/env python3
"""A switch-over loses no write, and a standby follows its source into no loss."""

import contextlib
import random
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
import zk
from backups.test_backup import ACCOUNTS, PASSWORD, read_all, write_all_types
from backups.test_replay import AT_ONCE, Source, Tool, new_node, standby, tokens, wait_reply
from clocks import Clocks
from lib import BINARY, check, check_eq, free_port, long, run, sample_or_all, seed, temp_dir
from lib import wait_until
from members import SETTLE_SECONDS, VERB_SECONDS, Members, check_says
from relay import CLIENT, Relay
from released import VERSION_0_3, binary_of

WATCHDOG_SECONDS = 900
SOURCES = (
    "src/program/backup/",
    "src/shard/loading/",
    "src/gateway/backups/",
    "src/program/verbs/switchover.c",
)


def switch(source, target, *more, status=0):
    return target.verb("switchover", "--source", source.address(), *more, status=status)


def doctor(node):
    return subprocess.run(node.verb_words("doctor"), capture_output=True, text=True).stdout


def make_standby(source, node):
    """Neither tool runs afterwards."""
    node.call("FLUSHALL")
    with source.followed(), standby(node, source.folder) as tool:
        tool.wait_said("and follows")


def image_of(node):
    node.stop()
    image = shutil.copytree(node.data, f"{temp_dir()}/image")
    node.start()
    return image


def go_back(node, image):
    node.stop()
    node.data = image
    node.start()


def wait_refused(node, code):
    wait_until(lambda: code in str(node.call("SET", "k", 1)), SETTLE_SECONDS, code)


def check_roles(source, other):
    check_eq(source.call("SET", "role", source.port), "OK", "a write at the source")
    check_says(other.call("SET", "role", "wrong"), "READONLY")


def test_there_and_back_while_all_tools_run():
    ports = free_port(), free_port()
    options = [[*PASSWORD, "--listen-zookeeper", f"127.0.0.1:{port}"] for port in ports]
    east, west = Source(Members(1, 1, options[0])), Source(Members(1, 3, options[1]))
    a, b = east.node, west.node
    b.call("FLUSHALL")
    with east.followed(), standby(b, east.folder) as at_b:
        at_b.wait_said("and follows")
        check_says(switch(b, a, status=1), "no standby")
        with a.client() as client, zk.Client(ports[0], 6000) as session:
            write_all_types(client, "first")
            session.ok(zk.auth("default:sesame"))
            session.ok(zk.create("/kept", b"data"))
            token = client.call("LOCK.ACQUIRE", "door", "me", "TTL", 600_000)[0]
            client.send(client.encode("BLPOP", "jobs", 0))
            check_says(switch(a, b), "no write is lost", "grants locks in 600 s")
            check_says(client.read(), "READONLY")
        check_eq(read_all(b), read_all(a), "the keys")
        check(not re.search("lock-delay|has not finished", doctor(a)), "a needless finding")
        check_says(switch(a, b), "nothing was done")
        check_says(switch(a, b, "--abort", status=1), "handed over")
        load = re.search(rb"standby-\w{16}-\w{16}", a.call("DOUGONG", "LOAD", "STATE"))[0]
        check_says(a.call("DOUGONG", "LOAD", "DEMOTE", load, 1, "UNDO"), "handed over")
        check_says(a.verb("restore", "--promote", status=1), "--accept-loss")
        check_says(b.call("LOCK.ACQUIRE", "door", "you"), "TRYAGAIN")
        check_says(b.call("INFO"), "delta_interval_ms:200\\r")
        at_b.wait_said("is the source now")
        check_roles(b, a)
        with west.followed(), standby(a, west.folder):
            wait_reply(a, "GET role", b.call("GET", "role"))
            west.do("LPOP lfirst300 100", "RENAME zfirst300 z", "XTRIM xfirst300 MAXLEN 5")
            check("all data" not in switch(b, a, *AT_ONCE), "the way back has copied all data")
            check_roles(a, b)
            wait_reply(b, "GET role", a.call("GET", "role"))
        check_eq(at_b.output.read_text().count("loading"), 1, "the full backups that were loaded")
    check_eq(read_all(b), read_all(a), "the keys after the way back")
    check(int(a.call("LOCK.ACQUIRE", "door", "you")[0]) > int(token), "the token rises")
    with zk.Client(ports[0]) as session:
        session.ok(zk.auth("default:sesame"))
        check_eq(session.ok(zk.get("/kept"))[0], b"data", "the znode")


def promote_after_the_last_delta(source):
    node = new_node()
    promote = node.verb_words("restore", source.folder, "--promote")
    make_standby(source, node)
    words = source.node.verb_words("backup", "--follow", source.folder, "--every", "1h")
    with Tool(words) as tool:
        tool.wait_said("delta of")
        source.do("SET stopped 1")
        tool.process.terminate()
        tool.check_ends()
    with standby(node, source.folder):
        wait_reply(node, "GET stopped", b"1")
    # The last file promises the next in an hour, so only a further one ends the wait.
    with Tool(promote) as tool:
        tool.wait_said("for the next delta")
        for _ in range(2):
            source.do("INCR orders")
            with Tool(words) as writer:
                writer.wait_said("delta of")
            wait_reply(node, "GET orders", source.node.call("GET", "orders"))
        tool.check_ends(1)
        tool.wait_said("still changing")
    source.do("INCR orders")
    with Tool(promote) as tool:
        tool.wait_said("for the next delta")
        with source.followed():
            tool.check_ends()
    check_eq(node.call("INCR", "orders"), 4, "the orders")


def test_a_promotion_needs_the_last_delta():
    promote_after_the_last_delta(Source(Members(1, 1)))


@long(*SOURCES)
def test_a_clock_that_is_ahead_makes_no_late_delta_the_last():
    cluster, node = Members(1, 1), new_node()
    Clocks(cluster.nodes).set(cluster.nodes[0], 3600)
    source, copy = Source(cluster), temp_dir()
    words = source.node.verb_words("backup", "--follow", source.folder, "--every", "1h")
    for command in "PING", "PING", "INCR orders", "INCR orders":
        source.do(command)
        with Tool(words) as writer:
            writer.wait_said(" of ")
    full, empty, *changes = source.files()
    shutil.move(full, copy)
    with standby(node, copy) as tool:
        tool.wait_said("and follows")
    with Tool(node.verb_words("restore", copy, "--promote")) as tool:
        tool.wait_said("for the next delta")
        before = node.call("DOUGONG", "LOAD", "STATE")
        shutil.move(empty, copy)
        wait_until(
            lambda: node.call("DOUGONG", "LOAD", "STATE") != before, SETTLE_SECONDS, "a delta"
        )
        time.sleep(1)  # A tool that is misled opens the standby now.
        for count, file in enumerate(changes, 1):
            shutil.move(file, copy)
            wait_reply(node, "GET orders", b"%d" % count)
        node.verb("restore", copy, "--promote", "--accept-loss")
        tool.check_ends()
    check_eq(node.call("INCR", "orders"), 3, "the orders")


def test_deltas_cannot_stop_unnoticed():
    source = Source(Members(1, 1))
    node = source.node
    with Tool(node.verb_words("backup", "--follow", source.folder, "--every", "200ms")) as tool:
        source.cut()
        node.kill()
        node.data = temp_dir()
        node.start()
        tool.check_ends(1)
        tool.wait_said("another cluster")
    check_says(node.call("INFO"), "delta_interval_ms:200\\r")
    other = new_node()
    check_says(other.verb("restore", source.folder), "backup --follow")
    check_says(other.call("INFO"), "delta_interval_ms:200\\r")
    check_says(doctor(other), "No delta has been written")


def check_waits_for_decision(source, node, tool, cause):
    tool.wait_said(cause)
    check_says(node.verb("restore", source.folder, "--promote", status=1), cause)
    wait_until(lambda: "lost writes" in doctor(node), SETTLE_SECONDS, "the doctor's finding")
    if sample_or_all(False, True):
        check_says(switch(source.node, node, status=1), cause, "as it was")
    check_eq(node.call("GET", "order"), b"paid", "the standby's key")
    with standby(node, source.folder, "--accept-loss"):
        wait_reply(node, "GET order", None)
    check("lost writes" not in doctor(node), "the finding has stayed")


def test_a_standby_does_not_follow_old_disks():
    source, node = Source(Members(1, 2)), new_node()
    make_standby(source, node)
    image = image_of(source.node)
    with standby(node, source.folder) as tool:
        with source.followed():
            source.do("SET order paid")
            wait_reply(node, "GET order", b"paid")
        go_back(source.node, image)
        # The history is then longer than it was, and begins behind the last file.
        source.do("CONFIG SET history-time 0", "CONFIG SET history-time 1h")
        source.do(*[f"SET later:{number} 1" for number in range(20)])
        with source.followed():
            check_waits_for_decision(source, node, tool, "old disks")


@long(*SOURCES)
def test_a_standby_does_not_follow_a_recovery():
    source, node = Source(Members(3, 1)), new_node()
    survivor, *lost = source.cluster.nodes
    survivor.stop()
    source.node = lost[0]
    with standby(node, source.folder) as tool:
        with source.followed():
            source.do("SET order paid")
            wait_reply(node, "GET order", b"paid")
        source.cluster.kill_all()
        source.node = survivor
        survivor.start()

        def recovers():
            with Tool(survivor.verb_words("recover", 2, 3, "--accept-loss")) as recovery:
                return recovery.process.wait(VERB_SECONDS) == 0

        wait_until(recovers, VERB_SECONDS, "the recovery")
        with source.followed():
            check_waits_for_decision(source, node, tool, "dougong recover")


@long(*SOURCES)
def test_the_source_opens_again_if_the_standby_is_lost():
    source, node = Source(Members(1, 2)), new_node()
    a = source.node
    source.do("ACL SETUSER keeper on >secret +@admin +time -acl|setuser ~*")
    make_standby(source, node)
    said = switch(a, node, "--user", "keeper", "--pass", "secret", status=1)
    check_says(said, "NOPERM", "as it was")
    with Relay() as relay:
        relay.link(CLIENT, 1, 200)
        far = f"127.0.0.1:{relay.route(CLIENT, 1, a.port)}"
        for kills_tool in False, True:
            with Tool(node.verb_words("switchover", "--source", far)) as tool:
                wait_until(lambda: a.call("SET", "k", 1) != "OK", VERB_SECONDS, "the demotion")
                node.kill()
                if not kills_tool:
                    check_eq(tool.process.wait(VERB_SECONDS), 1, "the exit status")
                    tool.wait_said("the source takes writes again")
            if kills_tool:
                a.stop()
                a.start()
                check_says(a.verb("restore", "--promote", status=1), "unfinished switch-over")
                check_says(doctor(a), "has not finished")
                check_says(switch(a, a, "--abort", status=1), "not the standby")
                check_says(switch(a, node, "--abort"), "the source takes writes", "nobody promotes")
            node.start()
            check_roles(a, node)
    source.do("CONFIG SET history-time 0", "DEL k", "CONFIG SET history-time 1h")
    check_says(switch(a, node), "all data is copied")
    check_eq(read_all(node), read_all(a), "the keys")


@long(*SOURCES)
def test_a_standby_does_not_follow_old_disks_with_their_directory():
    source, node = Source(Members(1, 1)), new_node()
    make_standby(source, node)
    image = image_of(source.node)
    files = shutil.copytree(source.folder, Path(temp_dir(), "files"))
    source.do("SET order paid")
    with source.followed(), standby(node, source.folder):
        wait_reply(node, "GET order", b"paid")
    count, source.folder = len(source.files()), files
    go_back(source.node, image)
    with source.followed():
        wait_until(lambda: len(source.files()) > count, SETTLE_SECONDS, "more files than before")
        for more, text in ([], "old disks"), (["--accept-loss"], "SIGUSR1"):
            with standby(node, source.folder, *more) as tool:
                tool.wait_said(text)
    check_eq(node.call("GET", "order"), b"paid", "the standby's key")


@long(*SOURCES)
def test_no_outdated_cluster_opens_after_the_hand_over():
    source, b, second = Source(Members(1, 1)), new_node(), new_node()
    a = source.node
    make_standby(source, b)
    image = image_of(b)
    source.do("SET order paid")
    with source.followed(), standby(second, source.folder):
        switch(a, b)
        wait_reply(second, "GET order", b"paid")
        check_says(second.verb("restore", source.folder, "--promote", status=1), "still arriving")
    b.call("CONFIG", "SET", "history-time", 0)
    check_says(switch(b, a, status=1), "history")
    check_says(a.verb("restore", "--promote", status=1), "since it handed over")
    go_back(b, image)
    check_says(switch(a, b, status=1), "old disks", "opens the source")
    a.verb("restore", "--promote", "--accept-loss")
    check_roles(a, b)
    check_eq(a.call("GET", "order"), b"paid", "the order")


@long(*SOURCES)
def test_a_source_with_full_disks_hands_over():
    for factor in 2, 1000:
        source, node = Source(Members(1, 2)), new_node()
        make_standby(source, node)
        source.do("SET order paid")
        source.node.stop()
        source.node.options += ["--disk-reserve", str(shutil.disk_usage(node.data).free * factor)]
        source.node.start()
        wait_refused(source.node, "MISCONF")
        switch(source.node, node)
        check_eq(node.call("GETDEL", "order"), b"paid", "the order")


@long(*SOURCES)
def test_a_promotion_sees_the_writes_of_an_older_source():
    cluster = Members(1, 1)
    cluster.nodes[0].binary = binary_of(VERSION_0_3)
    promote_after_the_last_delta(Source(cluster))


class Payers:
    """They try both clusters at all times. Each transfer takes the next number of one counter."""

    def __init__(self):
        self.numbers = []
        self.end = threading.Event()

    def pay(self, node):
        while not self.end.wait(0.05):
            with contextlib.suppress(OSError, EOFError, AssertionError), node.client() as client:
                while not self.end.wait(0.02):
                    giver, taker = random.sample(ACCOUNTS, 2)
                    body = ("DECRBY", giver, 7), ("INCRBY", taker, 7), ("INCR", "transfers")
                    reply = client.pipeline([("MULTI",), *body, ("EXEC",)])[-1]
                    if isinstance(reply, list):
                        self.numbers.append(reply[2])

    def wait_for_more(self):
        count = len(self.numbers)
        wait_until(lambda: len(self.numbers) > count + 5, SETTLE_SECONDS, "more transfers")


def switch_amid_a_fault(words, nodes, dice):
    with Tool(words) as tool:
        tool.wait_said("stops taking writes")
        time.sleep(dice.uniform(0, 3))
        if dice.random() < 0.5:
            victim = dice.choice(nodes)
            victim.kill()
            victim.start()
            tool.process.wait(VERB_SECONDS)
    with Tool(words) as tool:
        tool.check_ends()


def switch_amid_transfers(groups):
    dice = random.Random(seed())
    sites = [Source(Members(3, groups, PASSWORD)) for _ in range(2)]
    nodes = sites[0].cluster.nodes + sites[1].cluster.nodes
    make_standby(sites[0], sites[1].node)
    payers, highest = Payers(), 0
    with Relay() as relay, ThreadPoolExecutor(4) as pool:
        relay.link(CLIENT, 1, 70)
        addresses = [
            ",".join(f"127.0.0.1:{relay.route(CLIENT, 1, node.port)}" for node in nodes[:3]),
            ",".join(node.address() for node in nodes[3:]),
        ]
        jobs = [pool.submit(payers.pay, node) for node in nodes[1:5]]
        try:
            for turn in range(1, 21):
                old, new = (turn + 1) % 2, turn % 2
                words = [BINARY, "switchover", "--source", addresses[old], *AT_ONCE]
                words += ["--connect", addresses[new], "--pass", PASSWORD[1]]
                switch_amid_a_fault(words, nodes, dice)
                payers.wait_for_more()
                check_roles(sites[new].node, sites[old].node)
                granted = tokens(sites[new].node)
                check(min(granted) > highest, "the tokens rise")
                highest = max(granted)
        finally:
            payers.end.set()
    for job in jobs:
        job.result()
    check_eq(len(set(payers.numbers)), len(payers.numbers), "the numbers that were given only once")
    check(int(nodes[0].call("GET", "transfers")) >= max(payers.numbers), "a transfer is lost")
    check_eq(sum(map(int, nodes[0].call("MGET", *ACCOUNTS))), 0, "the sum of the accounts")


@long(*SOURCES)
def test_ten_times_there_and_back_with_one_group():
    switch_amid_transfers(1)


@long(*SOURCES)
def test_ten_times_there_and_back_with_sixteen_groups():
    switch_amid_transfers(16)


if __name__ == "__main__":
    run(
        [value for name, value in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
