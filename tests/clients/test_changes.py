#!/usr/bin/python3
"""The change feed: its commands, the iterator of the package dougong, and examples/mirror.py."""

import asyncio
import itertools
import os
import sqlite3
import subprocess
import threading
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from unittest import mock

from harness import GROUPS, TEST_SECONDS, run
from python_site import raises, urls_of

# These come from the folders that the two above have put on the path.
from cluster import crc16
from dougong import Client, DougongError, PositionGone, Unavailable
from dougong.nodes import nodes_at
from lib import ROOT, check, check_eq, die_with_parent, temp_dir, wait_until

ACCOUNTS = [f"account:{i}" for i in range(8)]
SLOTS = 16384
VALUE_BYTES = 1024
# These are the numbers of src/base/limits.h.
FEED_CHANGES = 10000
FEED_REPLY_BYTES = 4 << 20
FEED_PREFIX_BYTES = 1024
INTERIM_BYTES = 4 << 20


def turn_on(c):
    reply = c.call("CONFIG", "SET", "history-time", "1h", "history-value-bytes", VALUE_BYTES)
    check_eq(reply, "OK", "turning the history on")
    return c.call("CHANGES.POSITION")


def replies_behind(c, position, *options):
    behind = 1
    while behind > 0:
        position, _, changes, behind = c.call("CHANGES.READ", position, *options)
        yield changes


def changes_behind(c, position, *options):
    """Leaves the versions out."""
    return [(*x[:4], x[5]) for changes in replies_behind(c, position, *options) for x in changes]


def check_error(reply, start):
    check(str(reply).startswith(start), f"{reply!r} does not begin with {start!r}")


def block(c, admin, position):
    number = c.call("CLIENT", "ID")
    c.send(c.encode("CHANGES.READ", position, "BLOCK", 0))
    wait_until(lambda: b"flags=b" in admin.call("CLIENT", "LIST", "ID", number), 20, "it blocks")
    return number


@contextmanager
def transfers(cluster):
    nodes, is_over = nodes_at(urls_of(cluster)[::-1], 10), threading.Event()

    def work():
        for giver, taker in itertools.cycle(itertools.permutations(ACCOUNTS, 2)):
            with suppress(Unavailable):
                nodes.send([["MULTI"], ["DECR", giver], ["INCR", taker], ["EXEC"]])
            if is_over.is_set():
                return

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def test_each_kind_of_change_has_its_fields(cluster):
    with cluster.nodes[0].client() as c, cluster.nodes[1].client() as other:
        position, value = turn_on(c), b"\xff" * VALUE_BYTES
        for command in (
            ["SET", "{k}a", value],
            ["APPEND", "{k}a", "x"],
            ["HSET", "{k}h", "field", 1],
            ["DEL", "{k}h", "{k}absent"],
            ["SET", "unwanted", 1],
            ["SELECT", 3],
            ["SET", "{k}b", ""],
            ["FLUSHDB"],
        ):
            c.call(*command)
        first = crc16(b"k") % SLOTS // (SLOTS // GROUPS) * (SLOTS // GROUPS)
        wanted = [
            (b"set", 0, b"{k}a", b"string", value),
            (b"set", 0, b"{k}a", b"string", None),
            (b"set", 0, b"{k}h", b"hash", None),
            (b"del", 0, b"{k}h", b"hash", None),
            (b"set", 3, b"{k}b", b"string", b""),
            (b"flushed", 3, None, None, [first, first + SLOTS // GROUPS - 1]),
        ]
        check_eq(changes_behind(other, position, "PREFIX", "{k}", "COUNT", 1), wanted[:4], "in 0")
        check_eq(changes_behind(c, position), wanted[4:], "in database 3")
        check_eq(changes_behind(c, position, "alldb", "prefix", "{k}"), wanted, "in all")
        position = c.pipeline([["SET", "a", 1], ["CHANGES.POSITION"], ["SET", "b", 1]])[1]
        check_eq([x[2] for x in changes_behind(c, position)], [b"b"], "amid a pipeline")


def test_writes_that_share_a_commit_have_a_change_each(cluster):
    def as_script(command):
        return ["EVAL", "redis.call(unpack(ARGV))", 1, command[1], *command]

    steps = [None, b"1", b"2", None, b"3", None, b"4", b"5", None]
    with cluster.nodes[0].client() as c:
        for keys, values in itertools.product(("a", "abc"), (steps, steps[1:-1])):
            plain = [["SET", k, v] if v else ["DEL", k] for v in values for k in keys]
            scripts = [as_script(command) for command in plain]
            transactions = [[["MULTI", "STRICT"], *body, ["EXEC"]] for body in (plain, scripts)]
            for commands in (plain, scripts, *transactions):
                c.call("SET", "a", 0)
                position = turn_on(c)
                c.pipeline(commands)
                got = [x[4] for x in changes_behind(c, position, "PREFIX", "a")]
                check_eq(got, values, f"the values of {commands[:2]}")
        key = "k" * (4096 - 16)
        for count, wanted in ((INTERIM_BYTES // 4096 + 1,) * 2, (INTERIM_BYTES // 4096 + 2, 1)):
            position = turn_on(c)
            c.call("EVAL", "for i = 1, ARGV[1] do redis.call('SET', KEYS[1], 1) end", 1, key, count)
            check_eq(len(changes_behind(c, position)), wanted, f"the changes of {count} writes")


def test_requests_that_overwrite_much_together_keep_their_changes(cluster):
    value_bytes = 16_000
    count = 3 * INTERIM_BYTES // value_bytes
    with cluster.nodes[0].client() as c:
        c.call("CONFIG", "SET", "history-time", "1h", "history-value-bytes", value_bytes)
        c.call("MSET", "a", "v" * value_bytes, "b", 0)
        write = ["SETRANGE", "a", 0, "w"]
        script = "for i = 1, 6 do redis.call('SETRANGE', KEYS[1], 0, i) end"
        for commands in (
            [["MULTI"], *[write] * 6, ["INCR", "b"], ["EXEC"]],
            [["EVAL", script, 2, "a", "b"]],
            [["EVAL", script, 1, "a"]],
        ):
            position = c.call("CHANGES.POSITION")
            c.pipeline(commands * (count // 6))
            changes = changes_behind(c, position, "PREFIX", "a")
            check_eq(len(changes), count, f"the changes of {commands[0]}")


def test_bad_input_is_refused(cluster):
    with cluster.nodes[0].client() as c:
        position = turn_on(c)
        altered = position[:9] + (b"B" if position[9:10] == b"A" else b"A") + position[10:]
        for bad in ("", "0", "$", "p", position[:-22], altered, position + b".", position * 99):
            check_error(c.call("CHANGES.READ", bad), "ERR this is not a position")
        for options in ("COUNT", "COUNT 0", "COUNT x", "BLOCK -1", "FAST 1", "PREFIX a PREFIX b"):
            check_error(c.call("CHANGES.READ", position, *options.split()), "ERR")
        longest = "p" * FEED_PREFIX_BYTES
        check_eq(changes_behind(c, position, "PREFIX", longest), [], "the longest prefix")
        check_error(c.call("CHANGES.READ", position, "PREFIX", longest + "p"), "ERR a prefix")
        check_error(c.pipeline([["MULTI"], ["CHANGES.POSITION"], ["DISCARD"]])[1], "ERR")
        check_error(c.call("EVAL", "return redis.call('CHANGES.POSITION')", 0), "ERR")
        c.call("CONFIG", "SET", "history-time", 0)
        check_error(c.call("CHANGES.POSITION"), "ERR the cluster keeps no history")
        check_error(c.call("CHANGES.READ", position), "GONE")
        turn_on(c)
        with raises(PositionGone):
            next(Client(urls_of(cluster)).changes(position.decode()))


def test_a_reply_is_bounded_and_the_next_has_the_rest(cluster):
    with cluster.nodes[0].client() as c:
        for most, size in ((FEED_CHANGES, 1), (FEED_REPLY_BYTES // VALUE_BYTES, VALUE_BYTES)):
            position = turn_on(c)
            c.call("MSET", *(word for i in range(most + 1) for word in (i, "v" * size)))
            counts = [len(x) for x in replies_behind(c, position, "COUNT", 1 << 40)]
            check(sum(counts) == most + 1 and max(counts) <= most, f"the replies have {counts}")


def test_a_user_gets_only_the_keys_that_it_may_read(cluster):
    with cluster.nodes[0].client() as admin, cluster.nodes[1].client() as c:
        position = turn_on(admin)
        rules = ["on", ">secret", "+@read", "+client", "~own:*", "%W~drop:*", "(+strlen ~size:*)"]
        admin.call("ACL", "SETUSER", "reader", *rules)
        c.call("AUTH", "reader", "secret")
        admin.call("MSET", "own:1", 1, "drop:1", 1, "size:1", 1, "other", 1)
        check_eq([x[2] for x in changes_behind(c, position)], [b"own:1"], "the keys")
        position = c.call("CHANGES.POSITION")
        block(c, admin, position)
        admin.call("ACL", "SETUSER", "reader", "resetkeys")
        admin.call("SET", "own:2", 1)
        check_eq(c.read()[:3], [position, 0, []], "the reply after the loss of the keys")
        check_error(c.call("CHANGES.READ", position, "BLOCK", 0), "GONE")
        block(c, admin, c.call("CHANGES.POSITION"))
        admin.call("ACL", "SETUSER", "reader", "-changes.read")
        check_error(c.read(), "NOPERM")
        admin.call("ACL", "DELUSER", "reader")


def test_other_rights_never_leave_a_silent_gap(cluster):
    def read(rules, position, *options, user="reader"):
        admin.call("ACL", "SETUSER", user, "reset", "on", "nopass", *rules.split())
        with next(nodes).client() as c:
            c.call("AUTH", user, "secret")
            return c.call("CHANGES.READ", position, *options)

    nodes, usual = itertools.cycle(cluster.nodes), "+@read ~a:* ~b:*"
    with cluster.nodes[0].client() as admin:
        handed_over = turn_on(admin)
        # Version 0.3.0 gave out positions without the 21 letters about the rights.
        position = read(usual, handed_over[21:])[0]
        prefixed = read(usual, handed_over, "PREFIX", "a:")[0]
        admin.call("SET", "a:1", 1)
        for keys in "", "~b:*", "%W~a:* ~b:*", "~b:* (+get ~a:*)", "~a:? ~b:*":
            check_error(read(f"+@read {keys}", position), "GONE")
            check_error(read(f"+@read {keys}", prefixed, "PREFIX", "a:"), "GONE")
        for keys in "~a:*", "~a* ~c:*", "allkeys":
            check_error(read(f"+@read {keys}", position), "GONE")
            reply = read(f"+@read {keys}", prefixed, "PREFIX", "a:", "BLOCK", 0)
            check_eq(reply[2][0][2], b"a:1", f"the change under {keys}")
        check_error(read("+@read", position, user="other"), "GONE")
        for rules in usual, "+@all &* %W~c:* %R~b:* (+changes.read ~a:* ~b:*)":
            reply = read(rules, position, "BLOCK", 0, user="other")
            check_eq(reply[2][0][2], b"a:1", f"the change under {rules}")
        admin.call("ACL", "DELUSER", "reader", "other")


def test_a_wait_ends_like_that_of_other_commands(cluster):
    with cluster.nodes[0].client() as admin, cluster.nodes[0].client() as c:
        position = turn_on(c)
        check_eq(c.call("CHANGES.READ", position, "BLOCK", 1)[2], [], "after the timeout")
        admin.call("CLIENT", "UNBLOCK", block(c, admin, position))
        check_eq(c.read()[:3], [position, 0, []], "after UNBLOCK")
        admin.call("CLIENT", "UNBLOCK", block(c, admin, position), "ERROR")
        check_error(c.read(), "UNBLOCKED")
        block(c, admin, position)
        c.close()
        wait_until(lambda: b"blocked_clients:0" in admin.call("INFO"), 20, "nobody is blocked")


def test_the_iterator_yields_whole_transfers_over_a_restart(cluster):
    with cluster.nodes[1].client() as c:
        turn_on(c)
    client, balances = Client(urls_of(cluster)), dict.fromkeys(map(str.encode, ACCOUNTS), 0)
    feed = client.changes(client.position(), prefix="account:", whole=True, count=25)

    def follow(count):
        while count > 0:
            for change in next(feed).changes:
                check_eq(abs(int(change.value) - balances[change.key]), 1, "a step")
                balances[change.key] = int(change.value)
                count -= 1
            check_eq(sum(balances.values()), 0, "the sum")

    with transfers(cluster):
        follow(50)
        cluster.nodes[0].stop()
        follow(200)


def test_the_iterator_holds_only_so_many_changes(cluster):
    with cluster.nodes[0].client() as c, mock.patch("dougong.changes.HELD_CHANGES_MAX", 2):
        client, position = Client(urls_of(cluster)), turn_on(c).decode()
        c.call("MSET", "a", 1, "b", 1, "c", 1)
        with raises(DougongError, "hold=False"):
            any(batch.changes for batch in client.changes(position, whole=True, count=1))
        count = 0
        for batch in client.changes(position, whole=True, hold=False, count=1):
            count += len(batch.changes)
            if batch.is_whole and count > 0:
                break
        check_eq(count, 3, "the changes up to a whole position")


def test_a_cancelled_wait_loses_no_change(cluster):
    async def main(c):
        url = f"redis://127.0.0.1:{cluster.nodes[0].port}?decode_responses=True"
        feed = Client(url).changes(turn_on(c).decode())
        waiter = asyncio.ensure_future(anext(feed))
        await asyncio.sleep(0)
        waiter.cancel()
        c.call("SET", "k", b"\xff")
        c.call("FLUSHALL")
        changes = []
        while len(changes) < 2:
            changes += (await anext(feed)).changes
        check_eq([change.event for change in changes], ["set", "flushed"], "the events")
        check(crc16(b"k") % SLOTS in changes[1].slots, "the flush has other slots")

    with cluster.nodes[0].client() as c:
        asyncio.run(main(c))


@contextmanager
def mirroring(cluster, path, login=""):
    nodes = ",".join(f"{login}127.0.0.1:{node.port}" for node in cluster.nodes)
    argv = [ROOT / "examples/mirror.py", path, "account:"]
    env = {**os.environ, "NODES": nodes}
    with subprocess.Popen(argv, env=env, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as p:
        try:
            yield p
        finally:
            p.kill()


def test_the_mirror_outlasts_kills_a_flush_and_a_gap(cluster):
    path = Path(temp_dir()) / "mirror.db"
    with closing(sqlite3.connect(path)) as db:
        db.execute("PRAGMA journal_mode = WAL")

    def rows():
        with suppress(sqlite3.OperationalError), closing(sqlite3.connect(path)) as db:
            found = dict(db.execute("SELECT key, value FROM strings, progress WHERE whole"))
            check_eq(sum(int(found.get(key.encode(), 0)) for key in ACCOUNTS), 0, "the sum")
            return found
        return {}

    def pass_on(c, key, value):
        check_eq(c.call("SET", key, value), "OK", "SET")
        wait_until(lambda: rows().get(key) == value, TEST_SECONDS, f"{key!r} is mirrored")

    def check_equal(c):
        keys = c.call("KEYS", "account:*")
        check_eq(rows(), dict(zip(keys, c.call("MGET", *keys))), "the rows")

    with cluster.nodes[2].client() as c:
        turn_on(c)
        with transfers(cluster):
            with mirroring(cluster, path):
                pass_on(c, b"account:first", b"1")
            c.call("FLUSHALL")
            with mirroring(cluster, path):
                pass_on(c, b"account:\xff", b"\xff" * (VALUE_BYTES + 1))
        with mirroring(cluster, path):
            pass_on(c, b"account:last", b"1")
            check_equal(c)
        c.call("CONFIG", "SET", "history-time", 0)
        c.call("DEL", "account:last")
        turn_on(c)
        with mirroring(cluster, path) as program:
            check(b"GONE" in program.stdout.readline(), "the gap is not noticed")
            pass_on(c, b"account:anew", b"1")
            check_equal(c)
        c.call("ACL", "SETUSER", "mirror", "on", ">secret", "~*", "+@read")
        with mirroring(cluster, path, "mirror:secret@"):
            pass_on(c, b"account:anew", b"2")
            c.call("ACL", "SETUSER", "mirror", "resetkeys", "~account:anew")
            wait_until(lambda: rows() == {b"account:anew": b"2"}, TEST_SECONDS, "revoked rows go")
        c.call("CONFIG", "SET", "history-value-bytes", 0)
        with transfers(cluster), mirroring(cluster, path), closing(sqlite3.connect(path)) as db:
            c.call("SET", "account:busy", 1)
            query = "SELECT 1 FROM strings WHERE key = ?", [b"account:busy"]
            wait_until(lambda: db.execute(*query).fetchall(), TEST_SECONDS, "a commit amid writes")
        path = path.with_name("first.db")

        def is_copied_amid_writes():
            c.pipeline([("MSET", *[f"account:hot{n // 2}" for n in range(200)])] * 5)
            with suppress(sqlite3.OperationalError), closing(
                sqlite3.connect(f"file:{path}?mode=ro", uri=True)
            ) as db:
                return db.execute(*query).fetchall()

        with transfers(cluster), mirroring(cluster, path):
            wait_until(is_copied_amid_writes, TEST_SECONDS, "the first copy")


run([test for name, test in list(globals().items()) if name.startswith("test_")])
