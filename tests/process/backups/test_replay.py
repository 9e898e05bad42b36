#!/usr/bin/env python3
"""`dougong restore DIR` goes back to a moment, or keeps a standby until that is promoted."""

import contextlib
import re
import shutil
import subprocess
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any, Iterator, Sequence

import helpers  # noqa: F401
from backups.test_backup import ACCOUNTS, PASSWORD, STEPS, busy, check_one_moment
from backups.test_backup import read_all, read_numbers, write_all_types
from clocks import Clocks
from lib import check, check_eq, die_with_parent, long, run, temp_dir, wait_until
from members import SETTLE_SECONDS, Dataset, Member, Members, check_says
from relay import CLIENT, Relay
from released_state import done

WATCHDOG_SECONDS = 400
SOURCES = "src/program/backup/", "src/shard/loading/", "src/program/verbs/replay.c"
AT_ONCE = ["--lock-delay", "0s"]
LIBRARY = "#!lua name=kept\nredis.register_function('one', function() return 1 end)"


class Tool:
    """A verb that runs beside the test, and is killed at the end of its block."""

    def __init__(self, words: Sequence[str]) -> None:
        self.output = Path(temp_dir(), "output")
        with self.output.open("w") as file:
            self.process = subprocess.Popen(
                words, stdout=file, stderr=file, preexec_fn=die_with_parent
            )

    def __enter__(self) -> "Tool":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        if failure:
            print(self.process.args, self.output.read_text())

    def wait_said(self, text: str) -> None:
        wait_until(lambda: text in self.output.read_text(), SETTLE_SECONDS, text)

    def check_ends(self, status: int = 0) -> None:
        check_eq(self.process.wait(SETTLE_SECONDS), status, "the exit status")


class Source:
    """A cluster with a history, and its directory."""

    def __init__(self, cluster: Members) -> None:
        self.cluster = cluster.start()
        self.node = cluster.nodes[0]
        self.folder = Path(temp_dir())
        self.do("CONFIG SET history-time 1h")

    def do(self, *commands: str) -> None:
        with self.node.client() as client:
            for command in commands:
                done(client, *command.split())

    @contextlib.contextmanager
    def followed(self, *more: object) -> Iterator[None]:
        words = self.node.verb_words("backup", "--follow", self.folder, "--every", "200ms")
        with Tool([*words, *map(str, more)]):
            self.cut()
            yield

    def files(self) -> list[Path]:
        return sorted(self.folder.glob("0*"))

    def cut(self) -> Path:
        """Returns a file whose cut has begun after this call."""
        count = len(self.files())
        wait_until(lambda: len(self.files()) >= count + 2, SETTLE_SECONDS, "two more files")
        return self.files()[-1]


def new_node(groups: int = 2, more: Sequence[str] = ()) -> Member:
    node: Member = Members(1, groups, more).start().nodes[0]
    node.call("FLUSHALL")
    return node


def standby(node: Member, folder: Path, *more: str) -> Tool:
    return Tool([*node.verb_words("restore", folder, "--follow"), *more])


def far(relay: Relay, node: Member, mbit: float = 0) -> list[str]:
    relay.link(CLIENT, 1, 70, mbit)
    return ["--connect", f"127.0.0.1:{relay.route(CLIENT, 1, node.port)}"]


def wait_reply(node: Member, command: str, wanted: Any) -> None:
    wait_until(lambda: node.call(*command.split()) == wanted, SETTLE_SECONDS, command)


def tokens(node: Member) -> list[int]:
    with node.client() as client:
        return [int(done(client, "LOCK.ACQUIRE", key, "me", "WAIT", 5000)[0]) for key in STEPS]


def time_of(file: Path) -> datetime:
    return datetime.strptime(file.stem.partition("-")[2], "%Y%m%dT%H%M%S.%f%z")


def moment_of(file: Path) -> str:
    return time_of(file).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def undo_a_flushall(count: int, groups: int) -> None:
    source = Source(Members(count, groups, PASSWORD))
    node, key = source.node, Path(temp_dir(), "key")
    key.write_text("correct horse battery staple\n")
    restore = ["restore", source.folder, "--key-file", key, *AT_ONCE]
    with node.client() as client:
        write_all_types(client, "old")
        done(client, "FUNCTION", "LOAD", LIBRARY)
    with source.followed("--key-file", key):
        with node.client() as client, busy(source.cluster.nodes * 3):
            write_all_types(client, "new")
            source.do("LPOP lold300 200", "RENAME zold300 z", "HDEL hold300 7", "DEL sold3")
            source.do("ACL SETUSER late on >secret +get")
            wanted, step = read_all(node), read_numbers(node, STEPS)[-1]
            good = source.cut()
            source.do("FLUSHALL", "ACL DELUSER late", "SET afterwards 1")
            source.cut()
        highest = max(tokens(node))
        when = time_of(good).astimezone(timezone(-timedelta(hours=3, minutes=30)))
        check_says(node.verb("restore", source.folder, "--list"), moment_of(good))
        check_says(node.verb(*restore, "--until", when, status=1), "not empty", "--flush")
        said = node.verb(*restore, "--until", when, "--flush")
        check_says(said, f"restored to the moment {moment_of(good)}")
        check_eq(read_all(node), wanted, "the keys")
        check_one_moment(node, step)
        check_eq(node.call("FCALL", "one", 0), 1, "the function")
        check_eq(node.call("AUTH", "late", "secret"), "OK", "the user of a delta")
        check(min(tokens(node)) > highest, "the tokens rise")
        source.cut()
    if count == 1:
        return
    other = new_node(3, PASSWORD)
    other.verb(*restore)
    check_says(other.verb(*restore), "nothing was done")
    check_eq(read_all(other), wanted, "what the directory has after the restore")


def test_a_flushall_is_undone_in_one_node() -> None:
    undo_a_flushall(1, 2)


@long(*SOURCES)
def test_a_flushall_is_undone_in_three_nodes() -> None:
    undo_a_flushall(3, 1)
    undo_a_flushall(3, 16)


@long(*SOURCES)
def test_a_distant_standby_is_promoted() -> None:
    source = Source(Members(3, 16))
    first, second, third = nodes = Members(3, 4).start().nodes
    first.call("FLUSHALL")
    with Relay() as relay, source.followed(*far(relay, source.node)):
        with standby(first, source.folder) as tool:
            with busy(source.cluster.nodes):
                tool.wait_said("and follows")
                second.verb("split")
                for node in nodes:
                    node.stop()
                    node.start()
                    step = read_numbers(source.node, STEPS)[-1]
                    source.cut()
                    check_eq(sum(read_numbers(third, ACCOUNTS)), 0, "the standby's accounts")
                check_says(third.call("SET", "k", 1), "READONLY")
            highest = max(tokens(source.node))
            source.cluster.kill_all()
            check_says(second.verb("restore", source.folder, "--promote", *AT_ONCE), "promoted")
            tool.check_ends()
    check_one_moment(third, step)
    check(min(tokens(third)) > highest, "the tokens rise")


def test_bad_files_are_refused_or_awaited() -> None:
    source, stranger, node = Source(Members(1, 1)), Source(Members(1, 1)), new_node()
    with source.followed(), stranger.followed():
        source.do("SET k new")
        source.cut()
    file = source.files()[1]
    whole = file.read_bytes()
    node.call("SET", "k", "own")
    foreign = Path(shutil.copy(stranger.files()[0], source.folder))
    for more in [], ["--follow"]:
        said = node.verb("restore", source.folder, "--flush", *more, status=1)
        check_says(said, foreign.name, "another cluster")
    foreign.unlink()
    for contents, text in (whole[:-1], "cut off"), (stranger.files()[1].read_bytes(), ""):
        file.write_bytes(contents)
        check_says(node.verb("restore", source.folder, "--flush", status=1), file.name, text)
    file.unlink()
    check_says(node.verb("restore", source.folder, "--flush", status=1), f"{file.name} is missing")
    check_says(node.verb("restore", source.folder, "--list", status=1), "is missing")
    check_says(node.verb("restore", "--promote", status=1), "no standby")
    check_eq(node.call("GET", "k"), b"own", "the cluster's key")
    with standby(node, source.folder, "--flush") as tool:
        tool.wait_said(f"{file.name} is missing")
        file.write_bytes(whole[:-1])
        tool.wait_said("cut off")
        said = node.verb("restore", source.folder, "--promote", status=1)
        check_says(said, file.name, "--accept-loss")
        file.write_bytes(whole)
        wait_reply(node, "GET k", b"new")
        check_says(node.verb("restore", stranger.folder, "--follow", status=1), "another cluster")
        for word in "--open", "--abort", source.folder:
            check_says(node.verb("restore", word, status=1), "--promote")
        check_says(node.verb("restore", temp_dir(), "--promote", status=1), "has no backups")
        node.verb("restore", source.folder / "lost", "--promote", "--accept-loss")
        tool.check_ends()
    check_eq(node.call("SET", "k", "own"), "OK", "a write")
    check_says(node.verb("restore", "--promote"), "nothing was done")
    check_says(node.verb("restore", source.folder, "--follow"), "has been promoted")
    with standby(node, source.folder, "--flush") as tool:
        tool.check_ends(1)
    check_eq(node.call("GET", "k"), b"own", "the key after the promotion")
    with standby(node, source.folder, "--flush", "--accept-loss"):
        wait_reply(node, "GET k", b"new")
    node.verb("restore", "--abort", "--accept-loss")
    node.verb("restore", source.folder)
    for target, text in (node, "--accept-loss"), (source.node, "is the source"):
        check_says(target.verb("restore", source.folder, "--follow", "--flush", status=1), text)


def test_a_standby_gets_over_breaks() -> None:
    source, node = Source(Members(1, 1)), new_node()
    source.do("SET gone 1", "CONFIG SET notify-keyspace-events KEA maxmemory 1gb")
    source.node.call("FUNCTION", "LOAD", LIBRARY)
    with standby(node, source.folder) as tool:
        tool.wait_said("no full backup yet")
        with source.followed():
            wait_reply(node, "GET gone", b"1")
            check_says(node.call("FUNCTION", "LIST"), "kept")
            check_says(node.call("CONFIG", "GET", "maxmemory"), str(2**30))
        script = source.node.call("SCRIPT", "LOAD", "return 1")
        source.do("DEL gone", "SET k 1", "FUNCTION FLUSH")
        source.node.call("CONFIG", "SET", "notify-keyspace-events", "")
        tool.process.terminate()
        tool.check_ends()
    for file in source.files():
        file.unlink()
    with source.followed(), standby(node, source.folder):
        wait_reply(node, "MGET gone k", [None, b"1"])
        wait_reply(node, "FUNCTION LIST", [])
        check_eq(node.call("SCRIPT", "EXISTS", script), [1], "the script")
        check_eq(node.call("CONFIG", "GET", "notify-keyspace-events")[1], b"", "the events")
        source.node.verb("restore", source.folder, "--flush")
        source.do("RENAME k last")
        wait_reply(node, "MGET k last", [None, b"1"])


@long(*SOURCES)
def test_passwords_arrive_with_the_files() -> None:
    source, node = Source(Members(1, 1, PASSWORD)), new_node()
    with source.followed(), standby(node, source.folder) as tool:
        tool.check_ends(1)
        tool.wait_said("users of its source")
    node = new_node()
    with source.followed(), standby(node, source.folder, "--pass", "sesame") as tool:
        tool.wait_said("and follows")
        check_says(node.call("GET", "k"), "NOAUTH")
        node.password = "sesame"
        source.do("ACL SETUSER late on >secret ~* +@admin +time", "SET k 1")
        wait_reply(node, "GET k", b"1")
    source.do("SET k 2")
    with source.followed(), standby(node, source.folder, "--user", "late", "--pass", "secret"):
        wait_reply(node, "GET k", b"2")


def test_flushed_scripts_go() -> None:
    source, node = Source(Members(1, 1)), new_node()

    def load(target: Member, number: int) -> str:
        return str(target.call("SCRIPT", "LOAD", f"return {number}").decode())

    exist = f"SCRIPT EXISTS {load(source.node, 1)} {load(source.node, 2)}"
    with source.followed():
        with standby(node, source.folder) as tool:
            tool.wait_said("and follows")
            own = load(node, 3)
            source.do("SCRIPT FLUSH")
            wait_reply(node, f"{exist} {own}", [0, 0, 1])
            load(source.node, 1)
            wait_reply(node, exist, [1, 0])
        source.do("SCRIPT FLUSH")
        load(source.node, 2)
        source.cut()
    for word in "--promote", "--flush":
        node.verb("restore", source.folder, word)
        check_eq(node.call(*exist.split()), [0, 1], f"the scripts after {word}")


def lose_all_keys(node: Member) -> None:
    """Empties database 0 of a standby by a delta from its moment to the same."""
    with node.client() as client:
        state = done(client, "DOUGONG", "STANDBY", "STATE")
        layout = rb"(standby-\w{16}-\w{16}).{16}(.{8})(.)\0\0\0(.*)"
        load, time, size, rest = re.findall(layout, state, re.DOTALL)[0]
        moment = rest[: size[0]]
        done(client, "DOUGONG", "LOAD", "BEGIN", load, 1, 0, "DELTAS")
        delta = [moment, moment, int.from_bytes(time, "little"), 1, 1]
        attempt = done(client, "DOUGONG", "STANDBY", "BEGIN", load, *delta)
        done(client, "DOUGONG", "STANDBY", "COMMIT", load, attempt, 0)


@long(*SOURCES)
def test_a_standby_that_differs_awaits_a_full_backup() -> None:
    source, node = Source(Members(1, 1)), new_node()
    with source.followed():
        source.do("SET k 1")
        source.cut()
    with standby(node, source.folder) as tool:
        tool.wait_said("and follows")
    lose_all_keys(node)
    check_says(node.verb("restore", "--promote", status=1), "other numbers of keys")
    with standby(node, source.folder) as tool:
        tool.wait_said("other numbers of keys")
        with source.followed("--full-every", "1s"):
            wait_reply(node, "GET k", b"1")


@long(*SOURCES)
def test_many_deltas_take_few_decisions() -> None:
    source, node, other = Source(Members(1, 1)), new_node(), new_node()
    source.node.call("HSET", "hash", *[f"{at:0100}" for at in range(4000)])
    with source.followed():
        for at in range(20):
            source.do(f"HSET hash {at * 200:0100} new", f"RPUSH list {at:03000}")
            source.cut()
    node.verb("restore", source.folder)
    with standby(other, source.folder) as tool:
        tool.wait_said("and follows")
    for target in node, other:
        check_eq(read_all(target), read_all(source.node), "the keys")
        state = target.call("DOUGONG", "STANDBY", "STATE")
        attempts = re.findall(rb"-\w{16}-\w{16}(.{8})", state, re.DOTALL)[0]
        check_eq(int.from_bytes(attempts, "little"), 2, "the decisions")


@long(*SOURCES)
def test_backups_of_a_promoted_standby_need_no_floor() -> None:
    source, heir = Source(Members(1, 1)), Source(Members(1, 2))
    with source.followed(), standby(heir.node, source.folder, "--flush") as tool:
        tool.wait_said("and follows")
    heir.node.verb("restore", "--promote", *AT_ONCE)
    heir.do("SET k heir")
    with heir.followed():
        last = heir.cut()
    highest = max(tokens(heir.node))
    shutil.copytree(heir.folder, source.folder, dirs_exist_ok=True)
    for words in [heir.folder], heir.files()[:1], [source.folder, f"--until={last.name}"]:
        node = new_node()
        node.verb("restore", *words, *AT_ONCE)
        check_eq(node.call("GET", "k"), b"heir", "the key")
        check(min(tokens(node)) > highest, "the tokens rise")


def wait_amid_data(relay: Relay) -> None:
    before = relay.carried(CLIENT, 1)
    wait_until(lambda: relay.carried(CLIENT, 1) > before + 300_000, SETTLE_SECONDS, "records")


@long(*SOURCES)
def test_a_promotion_needs_no_tool_no_files_and_no_right_clock() -> None:
    cluster, node = Members(1, 2), new_node()
    Clocks(cluster.nodes).set(cluster.nodes[0], 86400)
    source = Source(cluster)
    with source.followed():
        source.do("SET k old")
        source.cut()
    check_says(node.verb("restore", source.folder, status=1), "--token-floor")
    with Relay() as relay, standby(node, source.folder, *far(relay, node, 1)) as tool:
        tool.wait_said("and follows")
        source.do("SET k new")
        Dataset(source.node, 1000, 10_000)
        with source.followed():
            wait_amid_data(relay)
    highest = max(tokens(source.node))
    shutil.rmtree(source.folder)
    node.verb("restore", "--promote", *AT_ONCE)
    check_eq([node.call("GET", "k"), node.call("EXISTS", "stock:0")], [b"old", 0], "the moment")
    check(min(tokens(node)) > highest, "the tokens rise")


@long(*SOURCES)
def test_a_killed_restore_goes_on_whatever_is_pruned() -> None:
    source, node = Source(Members(1, 1)), new_node()
    source.node.call("SET", "gone", "x" * 10_000_000)
    with source.followed(), Relay() as relay:
        with Tool([*node.verb_words("restore", source.folder), *far(relay, node, 1)]):
            wait_amid_data(relay)
    shutil.rmtree(source.folder)
    source.do("DEL gone")
    with source.followed():
        for number in range(3):
            source.do(f"SET k{number} 1")
            source.cut()
    with Relay() as relay:
        with Tool([*node.verb_words("restore", source.folder), *far(relay, node)]) as tool:
            tool.wait_said("the moment is")
            shutil.rmtree(source.folder)
            tool.check_ends()
    check_eq(read_all(node), read_all(source.node), "the keys")


if __name__ == "__main__":
    run(
        [value for name, value in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
