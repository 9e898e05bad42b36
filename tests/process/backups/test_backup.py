#!/usr/bin/env python3
"""`dougong backup` takes one moment of a serving cluster, which then fits one of any shape."""

import contextlib
import itertools
import random
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
from distant import Distant
from lib import (
    Client,
    check,
    check_eq,
    die_with_parent,
    long,
    run,
    sample_or_all,
    temp_dir,
    wait_until,
)
from load import info, value_of
from members import SETTLE_SECONDS, VERB_SECONDS, Member, Members, Dataset, check_says
from released_state import (
    MARK,
    check_refused,
    check_scripts,
    check_users,
    done,
    in_transaction,
    write_state,
)

WATCHDOG_SECONDS = 400
PASSWORD = ["--requirepass", "sesame"]
BUSY_DATABASE = 1
ACCOUNTS = [f"account:{number}" for number in range(12)]
STEPS = [f"step:{number}" for number in range(12)]
READS = {
    "string": ["GET"],
    "list": ["LRANGE", 0, -1],
    "hash": ["HGETALL"],
    "set": ["SMEMBERS"],
    "zset": ["ZRANGE", 0, -1, "WITHSCORES"],
}


def write_all_types(client, tag):
    for count in 3, 300:
        name = f"{tag}{count}"
        parts = [value_of(f"{name}.{at:03}", 300) for at in range(count)]
        pairs = [word for pair in enumerate(parts) for word in pair]
        done(client, "SET", f"s{name}", b"".join(parts), "EX", 86400)
        done(client, "RPUSH", f"l{name}", *parts)
        done(client, "HSET", f"h{name}", *pairs)
        done(client, "HEXPIRE", f"h{name}", 86400, "FIELDS", 1, 0)
        done(client, "SADD", f"m{name}", *parts)
        done(client, "ZADD", f"z{name}", *pairs)
        client.pipeline([("XADD", f"x{name}", "*", "field", part) for part in parts])
        done(client, "XGROUP", "CREATE", f"x{name}", "workers", 0)
        done(client, "XREADGROUP", "GROUP", "workers", "me", "COUNT", 2, "STREAMS", f"x{name}", ">")


def read_key(client, key):
    kind = done(client, "TYPE", key)
    if kind == "stream":
        value = done(client, "XINFO", "STREAM", key, "FULL", "COUNT", 0)
    else:
        value = done(client, READS[kind][0], key, *READS[kind][1:])
    fields = done(client, "HPEXPIRETIME", key, "FIELDS", 2, 0, 1) if kind == "hash" else None
    return kind, value, fields, done(client, "PEXPIRETIME", key)


def read_all(node):
    found = {}
    with node.client() as client:
        for database in 0, 15:
            done(client, "SELECT", database)
            found |= {(database, key): read_key(client, key) for key in done(client, "KEYS", "*")}
    return found


def transfer(client, count):
    giver, taker = random.sample(ACCOUNTS, 2)
    body = [("DECRBY", giver, count), ("INCRBY", taker, count)]
    client.pipeline([("MULTI",), *body, ("EXEC",)])


def step(client, count):
    """Only the client orders these writes, so no transaction helps the cut."""
    for key in STEPS:
        wait_until(lambda: client.call("SET", key, count) == "OK", SETTLE_SECONDS, "SET")


def read_numbers(node, keys):
    with node.client() as client:
        done(client, "SELECT", BUSY_DATABASE)
        return [int(value or 0) for value in done(client, "MGET", *keys)]


@contextlib.contextmanager
def busy(nodes):
    end = threading.Event()

    def repeat(node, work):
        with node.client() as client:
            done(client, "SELECT", BUSY_DATABASE)
            count = 0
            while not end.wait(sample_or_all(0.02, 0.002)):
                work(client, count := count + 1)

    with ThreadPoolExecutor() as pool:
        jobs = [pool.submit(repeat, *pair) for pair in zip(nodes, (step, transfer, transfer))]
        try:
            wait_until(lambda: all(read_numbers(nodes[0], STEPS)), SETTLE_SECONDS, "steps")
            yield
        finally:
            end.set()
    for job in jobs:
        job.result()


def check_one_moment(node, lowest_step):
    accounts, steps = read_numbers(node, ACCOUNTS), read_numbers(node, STEPS)
    check(any(accounts) and sum(accounts) == 0, f"accounts: {accounts}")
    is_ordered = steps == sorted(steps, reverse=True) and steps[0] - steps[-1] <= 1
    check(is_ordered and steps[-1] >= lowest_step, f"steps from {lowest_step} on: {steps}")


def restored(count, files, more=(), groups=None):
    cluster = Members(count, groups, more).start()
    cluster.nodes[0].call("FLUSHALL")
    cluster.nodes[0].verb("restore", *files, "--lock-delay", "0s")
    return cluster


def wait_frozen(cluster, holds):
    cluster.wait_all(lambda n: holds(info(n)["backup_frozen_groups"]), "frozen", SETTLE_SECONDS)


def round_trip(groups, sizes):
    cluster = Members(3, groups, PASSWORD).start()
    first, second, third = cluster.nodes
    full, later, key = (Path(temp_dir(), name) for name in ("full", "later", "key"))
    key.write_text("correct horse battery staple\n")
    with first.client() as client, busy(cluster.nodes):
        write_all_types(client, "old")
        done(client, "ACL", "SETUSER", "saver", "on", ">sesame", "+@admin")
        second.verb("backup", full, "--key-file", key, "--user", "saver")
        state = write_state(client, "kept")
        for words in "DEL lold300", "RENAME zold300 z", "HDEL hold300 7", "PERSIST sold3":
            done(client, *words.split())
        done(client, "SELECT", 15)
        write_all_types(client, "new")
        first.verb("split")
        wanted, lowest_step = read_all(first), read_numbers(first, STEPS)[-1]
        third.verb("backup", later, "--since", full, "--key-file", key)
    wait_frozen(cluster, lambda count: count == 0)
    highest = max(int(first.call("LOCK.ACQUIRE", name, "old")[0]) for name in STEPS)
    cluster.kill_all()
    for size in sizes:
        cluster = restored(size, [full, later, "--key-file", key], PASSWORD)
        node = cluster.nodes[-1]
        check_eq(read_all(node), wanted, f"the keys in {size} nodes")
        check_one_moment(node, lowest_step)
        with node.client() as client:
            for name in STEPS:
                token = done(client, "LOCK.ACQUIRE", name, "new", "WAIT", 5000)[0]
                check(int(token) > highest, f"token {token} follows {highest}")
            check(int(done(client, "OBJECT", "VERSION", "mold3")) > highest, "a version")
            stale = in_transaction(client, "FENCEMIN", "marked:kept", MARK - 1)
            check_refused(stale, "FENCED", "the mark")
            check_scripts(client, state)
            check_users(client, state)
        cluster.kill_all()


def test_one_group_that_splits() -> None:
    round_trip(1, [1])


@long("src/program/backup/", "src/shard/snapshot/")
def test_sixteen_groups_into_1_3_and_6_nodes() -> None:
    round_trip(16, [1, 3, 6])


@contextlib.contextmanager
def backing_up(cluster, file):
    words = cluster.nodes[0].verb_words("backup", file)
    words[-1] = ",".join(node.address() for node in cluster.nodes)
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(words, preexec_fn=die_with_parent, **pipes) as tool:
        try:
            wait_frozen(cluster, lambda count: count > 0)
            yield tool
        finally:
            tool.kill()


@long("src/program/backup/", "src/gateway/backups/")
def test_a_pipe_outlives_a_flush_and_its_node() -> None:
    """The tool stands still until its pipe is read. Its nodes hold only some of the groups."""
    cluster, file = Members(6).start(), Path(temp_dir(), "backup")
    values = {f"random:{n}": random.randbytes(100_000) for n in range(100)}
    element = random.randbytes(9 << 20)
    with cluster.nodes[0].client() as client:
        client.pipeline([("SET", *pair) for pair in values.items()] + [("RPUSH", "l", element)])
    with backing_up(cluster, "-") as tool:
        start = tool.stdout.read(1)
        check_eq(cluster.nodes[1].call("FLUSHALL"), "OK", "FLUSHALL")
        cluster.nodes[0].kill()
        file.write_bytes(start + tool.stdout.read())
        check_eq(tool.wait(VERB_SECONDS), 0, f"exit status ({tool.stderr.read()})")
    cluster.kill_all()
    node = restored(1, [file]).nodes[0]
    check_eq(node.call("MGET", *values), list(values.values()), "the values")
    check_eq(node.call("LRANGE", "l", 0, -1), [element], "a record that came in pieces")


@long("src/program/verbs/backup.c", "src/program/backup/take")
def test_a_kill_leaves_nothing_and_a_rolling_restart_starts_it_over() -> None:
    cluster, file = Members(3, more=["--snapshot-rate", "64kb"]).start(), Path(temp_dir(), "backup")
    dataset = Dataset(cluster.nodes[0], 200, 100_000)
    with backing_up(cluster, file):
        pass
    check_eq(list(file.parent.iterdir()), [], "files after a kill")
    with backing_up(cluster, file) as tool:
        wait_frozen(cluster, lambda count: count > 1)
        for node in cluster.nodes:
            node.stop()
            node.options = []
            node.start()
            cluster.wait_healthy()
        check_eq(tool.wait(VERB_SECONDS), 0, "exit status")
        check_says(tool.stderr.read().decode(), "starting over")
    dataset.verify(restored(1, [file]).nodes[0])


def test_no_backup_builds_on_what_the_cluster_has_lost() -> None:
    node = Members(1).start().nodes[0]
    early, late, file, copy = (Path(temp_dir(), n) for n in ("early", "late", "file", "copy"))
    done(node, "MSET", *range(3000))
    node.verb("backup", early)
    node.stop()
    shutil.copytree(node.data, copy)
    done(node.start(), "INCR", 2)
    node.verb("backup", late, "--since", early)
    node.kill()
    node.data = str(copy)
    check_says(node.start().verb("backup", file, "--since", late, status=1), "gone back")
    node.verb("backup", file, "--since", early)


def test_names_that_take_turns_do_not_cut_a_chain() -> None:
    node = Members(1).start().nodes[0]
    sunday, monday, tuesday = (Path(temp_dir(), "backup") for _ in range(3))
    for _ in "this week", "the next":
        node.verb("backup", sunday)
        for file, base in (monday, sunday), (tuesday, monday):
            node.verb("backup", file, "--since", base)
            check_says(node.verb("backup", sunday, "--since", file, status=1), "may build on")


@long("src/program/backup/take")
def test_users_that_change_without_a_pause() -> None:
    with Distant(3, 4) as cluster, ThreadPoolExecutor() as pool:
        first, second, _ = cluster.start().nodes
        cluster.links(70)
        done = threading.Event()

        def change_users() -> None:
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                check_eq(first.call("ACL", "SETUSER", f"job{number}"), "OK", "ACL SETUSER")

        check_eq(first.call("ACL", "SETUSER", "early"), "OK", "ACL SETUSER")
        changes = pool.submit(change_users)
        file = Path(temp_dir(), "users.dgb")
        try:
            second.verb("backup", file)
        finally:
            done.set()
        changes.result()
        cluster.kill_all()
    restored = Members(1).start().nodes[0]
    restored.verb("restore", file, "--flush")
    check({b"early", b"job0"} <= set(restored.call("ACL", "USERS")), "the restored users")


def load_function(client: Client, number: int) -> None:
    text = f"#!lua name=app\nredis.register_function('f', function() return {number} end)"
    check_eq(client.call("FUNCTION", "LOAD", "REPLACE", text), b"app", "FUNCTION LOAD")


@contextlib.contextmanager
def far_from(change: Callable[[Client, int], None]) -> Iterator[Member]:
    """Gives a node that leads nothing, while the two others make one change after another."""
    with Distant(3, 1) as cluster, ThreadPoolExecutor() as pool:
        near = cluster.start().leader(0)
        far = next(node for node in cluster.nodes if node not in (near, cluster.leader(1)))
        for node in cluster.nodes:
            if node is not far:
                cluster.relay.link(node.number, far.number, 100)
        done = threading.Event()

        def keep_changing() -> None:
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count(2)):
                change(client, number)

        with near.client() as client:
            change(client, 1)
            changes = pool.submit(keep_changing)
            try:
                yield far
            finally:
                done.set()
                changes.result()
        cluster.kill_all()


@long("src/gateway/routine/series.c")
def test_a_far_node_reads_functions_that_change_without_a_pause() -> None:
    loaded = []

    def change(client: Client, number: int) -> None:
        load_function(client, number)
        loaded.append(number)

    with far_from(change) as far:
        for _ in range(3):
            least = loaded[-1]
            result = far.call("FCALL", "f", 0)
            check(isinstance(result, int) and result >= least, f"{result} after loading {least}")
            state = far.call("DOUGONG", "CATALOG", "READ")
            check(isinstance(state, list), f"the catalog of a backup: {state}")


@long("src/program/backup/take")
def test_functions_and_indexes_that_change_without_a_pause() -> None:
    def change(client: Client, number: int) -> None:
        load_function(client, number)
        client.call("FT.CREATE", f"job{number}", "PREFIX", 1, "job:", "SCHEMA", "state", "TAG")
        client.call("FT.DROPINDEX", f"job{number - 1}")
        check_eq(client.call("SET", "number", number), "OK", "SET")

    file = Path(temp_dir(), "functions.dgb")
    with far_from(change) as far:
        far.verb("backup", file)
    restored = Members(1).start().nodes[0]
    restored.verb("restore", file, "--flush")
    at_cut = int(restored.call("GET", "number"))
    check(restored.call("FCALL", "f", 0) >= at_cut, "the function is older than the keys")
    indexes = [int(name[3:]) for name in restored.call("FT._LIST")]
    check(indexes and min(indexes) >= at_cut, f"the indexes {indexes} beside the keys of {at_cut}")


def test_loading_the_same_library_again_repeats_no_cut() -> None:
    node = Members(1).start().nodes[0]
    versions = []
    for result in 1, 1, 2:
        text = f"#!lua name=app\nredis.register_function('f', function() return {result} end)"
        check_eq(node.call("FUNCTION", "LOAD", "REPLACE", text), b"app", "FUNCTION LOAD")
        check_eq(node.call("FCALL", "f", 0), result, "the function")
        versions.append(node.call("DOUGONG", "CATALOG", "STATE"))
    check(versions[0] == versions[1] != versions[2], f"the versions are {versions}")


def test_refusals() -> None:
    node, other = (Members(1, more=m).start().nodes[0] for m in (PASSWORD, ["--store", "mem"]))
    file, next_file = Path(temp_dir(), "backup"), Path(temp_dir(), "next")
    check_says(other.verb("backup", file), "full backup of 1 key")
    check_says(node.verb("backup", next_file, "--since", file, status=1), "another cluster")
    check_says(other.verb("backup", file, "--since", file, status=1), "cannot replace")
    check_says(node.verb("backup", "/dev/full", status=1), "No space left")
    node.call("ACL", "SETUSER", "app", "on", ">sesame", "~*", "+@all", "-@admin")
    check_says(node.verb("backup", next_file, "--user", "app", status=1), "NOPERM")
    file.write_bytes(file.read_bytes()[:-1])
    check_says(other.verb("backup", next_file, "--since", file, status=1), "cut off")
    check(not next_file.exists(), "a file after failures")
    for words in "CUT 0", "CUT x", "BACKUP BEGIN -1", "BACKUP NOW 1", "PULL x":
        check_refused(node.call("DOUGONG", *words.split()), "ERR", words)
    check_eq(info(node)["backup_frozen_groups"], 0, "frozen groups")


if __name__ == "__main__":
    run(
        [value for name, value in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
