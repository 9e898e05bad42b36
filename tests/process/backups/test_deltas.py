#!/usr/bin/env python3
"""`dougong backup --follow` writes deltas that lead from each full backup to the next.

The files are read here, by docs/internals/disk-format.md, so no fault of a restore can hide one.
"""

import ctypes
import io
import random
import signal
import subprocess
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
from clocks import Clocks
from distant import Distant
from lib import check, check_eq, die_with_parent, long, run, seed, temp_dir, wait_until
from members import VERB_SECONDS, Dataset, Member, Members, check_says
from relay import CLIENT
from small_disk import Disk

HISTORY = ["--history-time", "1h", "--history-value-bytes", "1kb"]
OBJECT, PAGE, SCRIPT, LIBRARIES, USERS, DELETED, PATCH, PATCH_PAGE = 1, 2, 4, 5, 6, 7, 8, 9
ZSTD = ctypes.CDLL("libzstd.so.1")

Key = tuple[int, bytes]


def number(data: bytes) -> int:
    return int.from_bytes(data, "little")


def frames(path: Path) -> Iterator[bytes]:
    file, out = io.BytesIO(path.read_bytes()[64:]), ctypes.create_string_buffer(1 << 20)
    while head := file.read(9):
        body = file.read(number(head[1:5]) + 4)[:-4]
        size = ZSTD.ZSTD_decompress(
            out, ctypes.c_size_t(len(out)), body, ctypes.c_size_t(len(body))
        )
        yield ctypes.string_at(out, size)


class Image:
    """The rows, pages and catalog that some files add up to."""

    def __init__(self, full: Path) -> None:
        self.rows: dict[Key, bytes] = {}
        self.pages: dict[Key, dict[int, bytes]] = {}
        self.catalog: set[tuple[int, bytes]] = set()
        self.id = bytes(16)
        self.apply(full)

    def apply(self, path: Path) -> None:
        manifest, *blocks, _ = frames(path)
        check_eq(manifest[20:36], self.id, f"the base of {path.name}")
        self.id = manifest[4:20]
        flushed = number(manifest[: -18 * number(manifest[60:64])][-4:])
        self.rows = {key: row for key, row in self.rows.items() if not flushed >> key[0] & 1}
        self.catalog = set() if manifest[2] else self.catalog
        read = io.BytesIO(b"".join(blocks)).read
        pages: dict[int, bytes] = {}
        while kind := number(read(1)):
            if kind in (SCRIPT, LIBRARIES, USERS):
                self.catalog.add((kind, read(number(read(4)))))
            elif kind in (PAGE, PATCH_PAGE):
                at = number(read(4)) if kind == PATCH_PAGE else len(pages)
                pages[at] = read(number(read(4)))
            else:
                key = number(read(1)), read(number(read(4)))
                check(self.rows.pop(key, None) or kind != PATCH, f"a patch of the absent {key}")
                pages = {}
                if kind != DELETED:
                    self.rows[key] = read(number(read(4)))
                if kind == PATCH:
                    read(4)
                    count = number(self.rows[key][48:52])
                    pages = {at: page for at, page in self.pages[key].items() if at < count}
                self.pages[key] = pages

    def check_is(self, full: Path, is_quiet: bool) -> None:
        """Scripts are read after the cut, so they agree only if nobody was loading any."""
        other = Image(full)
        check_eq(self.id, other.id, f"the id of {full.name}")
        for kind, text in self.catalog ^ other.catalog:
            check(kind == SCRIPT and not is_quiet, f"{full.name} differs in {text!r}")
        for key in self.rows | other.rows:
            check_eq(self.rows.get(key), other.rows.get(key), f"{key} in {full.name}")
            check(self.pages[key] == other.pages[key], f"the pages of {key} in {full.name}")


def sequence(path: Path) -> int:
    return int(path.name.split("-")[0])


class Follower:
    """It runs within `with`, and is killed at the end."""

    def __init__(self, node: Member, *words: object) -> None:
        self.folder = Path(temp_dir(), "backups")
        self.output = self.folder.with_name("output")
        self.words = node.verb_words("backup", "--follow", self.folder, "--every", "30ms", *words)

    def start(self) -> None:
        with self.output.open("a") as out:
            self.process = subprocess.Popen(self.words, stderr=out, preexec_fn=die_with_parent)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> "Follower":
        self.start()
        self.catch_up()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def files(self, kind: str = "") -> list[Path]:
        return sorted(self.folder.glob(f"0*{kind}"))

    def last(self, kind: str = "") -> int:
        return max(map(sequence, self.files(kind)), default=0)

    def catch_up(self, kind: str = "") -> None:
        """Waits for a file whose cut begins after this call."""
        wanted = self.last() + 2
        try:
            wait_until(lambda: self.last(kind) >= wanted, VERB_SECONDS, f"cut {wanted}")
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.output.read_text()}") from None

    def breaks(self) -> set[int]:
        return {*range(2, self.last() + 1)} - {*map(sequence, self.files("delta"))}

    def check_chain(self) -> None:
        first, *rest = self.files()
        image = Image(first)
        check_eq(self.breaks(), set(), f"cuts without a delta ({self.output.read_text()})")
        for path in rest:
            if path.suffix == ".delta":
                image.apply(path)
            else:
                image.check_is(path, is_quiet=path == self.files("full")[-1])

    def check_paused(self, full: Path) -> None:
        later = [path for path in self.files("delta") if sequence(path) > sequence(full)]
        check(later and later[0].stat().st_mtime < full.stat().st_mtime, "deltas have waited")
        self.check_chain()


def random_write(dice: random.Random) -> tuple[Any, ...]:
    a, b, at = dice.randrange(3), dice.randrange(3), dice.randrange(200)
    kind, value = dice.choice("shlzx"), dice.randbytes(dice.choice([5, 900, 6000]))
    pairs = [word for field in range(at, at + 30) for word in (field, dice.randbytes(200))]
    common: list[tuple[Any, ...]] = [
        ("MSET", f"k{at}", value, "k" * at * 2, at),
        ("SET", f"k{at}", at, "PX", at + 1),
        ("SETRANGE", f"s{a}", at * 1000, value),
        ("HSET", f"h{a}", *pairs),
        ("HPEXPIRE", f"h{a}", at + 1, "FIELDS", 30, *pairs[::2]),
        ("RPUSH", f"l{a}", *pairs),
        ("LPOP", f"l{a}", at // 2),
        ("ZADD", f"z{a}", *pairs),
        ("ZPOPMIN", f"z{a}", at // 4),
        ("XADD", f"x{a}", "*", "field", value),
        ("XREADGROUP", "GROUP", "g", at % 2, "STREAMS", f"x{a}", ">"),
    ]
    rare: list[tuple[Any, ...]] = [
        ("DEL", f"{kind}{a}", f"k{at}"),
        ("RENAME", f"{kind}{a}", f"{kind}{b}"),
        ("COPY", f"{kind}{a}", f"{kind}{b}", "REPLACE", "DB", at % 2),
        ("MOVE", f"{kind}{a}", 1),
        ("XTRIM", f"x{a}", "MAXLEN", 2),
        ("XGROUP", "CREATE", f"x{a}", "g", 0) if b else ("XGROUP", "DESTROY", f"x{a}", "g"),
        ("SCRIPT", "LOAD", f"return {at}") if b else ("SCRIPT", "FLUSH"),
    ]
    return dice.choice(common * 2 + rare)


def write(node: Member, dice: random.Random, count: int = 150) -> None:
    with node.client() as client:
        client.pipeline([random_write(dice) for _ in range(count)])


def test_deltas_add_up_to_each_full_backup() -> None:
    dice = random.Random(seed())
    node = Members(3, 2, [*HISTORY, "--requirepass", "sesame"]).start().nodes[0]
    with Follower(node, "--full-every", "100ms") as follower:
        for _ in range(5):
            write(node, dice)
            follower.catch_up()
    write(node, dice)
    node.verb("split")
    write(node, dice)
    with node.client() as client:
        client.pipeline([("SELECT", 1), ("SET", "old", 1), ("FLUSHDB",), ("SET", "new", 1)])
    check_eq(node.call("ACL", "SETUSER", "reader", "on", "+get"), "OK", "SETUSER")
    with follower:
        follower.catch_up("full")
        node.kill()
        write(node.start(), dice)
        follower.catch_up("full")
    follower.check_chain()


def test_a_delta_has_only_the_changes_and_logs_nothing() -> None:
    node = Members(1, 1, HISTORY).start().nodes[0]
    Dataset(node, 200, 5000)
    node.call(
        "HSET", "large", *[word for at in range(4000) for word in (at, random.randbytes(250))]
    )
    node.call("SCRIPT", "LOAD", "return 1")
    with Follower(node) as follower:
        node.call("HSET", "large", 77, "changed")
        follower.catch_up()
        check_says(node.verb("backup", "--follow", follower.folder, status=1), "another `dougong")
        follower.process.terminate()
        check_eq(follower.process.wait(), 0, "exit status")
    deltas = follower.files("delta")
    size = sum(len(block) for path in deltas for block in [*frames(path)][1:-1])
    check(0 < size < 32_000, f"one field has taken {size} bytes")
    check(not any(next(frames(path))[2] for path in deltas), "an unchanged catalog was written")
    check_says(node.verb("backup", "--verify", deltas[0]), "OK", "delta; it follows")
    check_says(node.verb("restore", deltas[0], status=1), "is a delta")
    lines = [line for line in Path(node.output).read_text().splitlines() if " admin " in line]
    check(lines and all('"FOLLOW"' in line for line in lines), f"the log has {lines}")
    node.verb("backup", f"{temp_dir()}/file")
    node.wait_said('"CUT"')


def test_a_break_gets_a_full_backup_and_a_stranger_nothing() -> None:
    node = Members(1, 1).start().nodes[0]
    key = Path(temp_dir(), "key")
    key.write_text("a passphrase that is long enough")
    follower = Follower(node, "--key-file", key)
    again = ["--follow", follower.folder, "--key-file", key]
    check_says(node.verb("backup", *again, status=1), "CONFIG SET history-time")
    node.call("CONFIG", "SET", "history-time", "1h")
    with follower:
        node.call("CONFIG", "SET", "history-time", 0)
        node.call("SET", "unrecorded", 1)
        node.call("CONFIG", "SET", "history-time", "1h")
        follower.catch_up("delta")
    check_says(follower.output.read_text(), "does not reach back", "full backup of 1 key")
    last = follower.files()[-1]
    last.write_bytes(last.read_bytes()[:-1])
    with follower:
        check_says(follower.output.read_text(), f"{last.name}: it is cut off")
    check(sequence(last) + 1 in follower.breaks(), "a delta builds on a file that is cut off")
    before = follower.files()
    check_says(node.verb("backup", *again[:2], status=1), "it is encrypted")
    stranger = Members(1, 1, HISTORY).start().nodes[0]
    check_says(stranger.verb("backup", *again, status=1), "another cluster")
    check_eq(follower.files(), before, "the files")


def test_a_key_that_may_be_lost_is_reported() -> None:
    node = Members(1, 1, HISTORY).start().nodes[0]
    key = Path(temp_dir(), "key")
    for is_stopped in False, True:
        key.write_text("the first key")
        with Follower(node, "--key-file", key) as follower:
            said = follower.output.read_text
            if not is_stopped:
                key.unlink()
                wait_until(lambda: "the key that it had" in said(), VERB_SECONDS, "a warning")
                follower.catch_up()
            key.write_text("the second key")
            if is_stopped:
                follower.process.terminate()
            check_eq(follower.process.wait(VERB_SECONDS), 1, "the exit status")
            check_says(said(), "put the old key back")
    once = "backup", key.with_name("backup"), "--key-file"
    check_says(node.verb(*once, "/proc/sys/kernel/random/uuid", status=1), "another key")
    check(not once[1].exists(), "there is a backup that nothing opens")
    words = node.verb_words(*once, "/dev/stdin")
    piped = subprocess.run(words, input=b"a piped key", capture_output=True, timeout=VERB_SECONDS)
    check(piped.returncode == 0 and b"no proof" in piped.stderr, f"{piped}")


def test_pruning_relies_only_on_a_sound_full_backup() -> None:
    node = Members(1, 1, HISTORY).start().nodes[0]
    with Follower(node, "--full-every", "50ms") as follower:
        follower.catch_up("full")
    follower.words[follower.words.index("50ms")] = "1d"
    with follower:
        first, *_, full = follower.files("full")
    sound = full.read_bytes()
    full.write_bytes(sound[:-1])
    notes = follower.folder / "notes.full"
    notes.touch()
    follower.words += ["--keep", "1ms"]
    follower.words[follower.words.index("30ms")] = "1h"
    follower.start()
    wait_until(
        lambda: "are kept" in follower.output.read_text() or not first.exists(),
        VERB_SECONDS,
        "a decision",
    )
    follower.kill()
    check(first.exists(), "the only sound chain was removed")
    full.write_bytes(sound)
    follower.start()
    wait_until(lambda: not first.exists(), VERB_SECONDS, "pruning")
    follower.kill()
    left = [*map(sequence, follower.files("delta"))]
    check_eq(left, [*range(sequence(full), follower.last() + 1)], "the deltas")
    check(full.exists() and notes.exists(), "too much was removed")


@long("src/program/backup/")
def test_files_go_on_ageing_on_a_full_disk() -> None:
    cluster = Members(1, 1, HISTORY)
    clocks = Clocks(cluster.nodes)
    node = cluster.start().nodes[0]
    node.call("SET", "k", random.randbytes(4 << 20))
    with Disk(32) as disk:
        follower = Follower(node, "--keep", "10min")
        follower.folder.symlink_to(disk.path)
        with follower:
            for count in 2, 3:
                follower.process.send_signal(signal.SIGUSR1)
                wait_until(lambda: len(follower.files("full")) == count, VERB_SECONDS, "a backup")
        fulls = follower.files("full")
        disk.fill()
        follower.start()
        wait_until(lambda: "make room" in follower.output.read_text(), VERB_SECONDS, "a warning")
        follower.kill()
        check_eq(follower.files("full"), fulls, "the backups within --keep")
        node.stop()
        clocks.set(node, 900)
        node.start()
        with follower:
            check(fulls[-1].exists() and not fulls[0].exists(), "the oldest chain has gone")


@long("src/program/backup/", "src/program/verbs/backup.c")
def test_damage_a_signal_and_a_new_password() -> None:
    node = Members(1, 1, [*HISTORY, "--requirepass", "sesame"]).start().nodes[0]
    with Follower(node) as follower:
        follower.catch_up()
    follower.files("delta")[0].write_bytes(b"")
    with follower:
        wait_until(lambda: len(follower.files("full")) == 2, VERB_SECONDS, "a full backup")
        follower.process.send_signal(signal.SIGUSR1)
        wait_until(lambda: len(follower.files("full")) == 3, VERB_SECONDS, "another")
        with node.client() as client:
            client.call("ACL", "SETUSER", "default", "resetpass", ">new")
            client.call("CLIENT", "KILL", "TYPE", "normal")
        check_eq(follower.process.wait(VERB_SECONDS), 1, "exit status")
    check_eq(follower.breaks(), set(), "cuts without a delta")


@long("src/program/backup/")
def test_full_backups_without_deltas_become_rarer() -> None:
    node = Members(1, 1, HISTORY).start().nodes[0]
    follower = Follower(node)
    follower.words[follower.words.index("30ms")] = "500ms"

    def holds_back() -> bool:
        for time in 0, "1h":
            node.call("CONFIG", "SET", "history-time", time)
        return "the next one waits" in follower.output.read_text()

    with follower:
        wait_until(holds_back, VERB_SECONDS, "a pause")
        follower.catch_up("delta")


@long("src/program/backup/", "src/shard/snapshot/records.c")
def test_deltas_go_on_over_a_rolling_restart_far_away() -> None:
    dice = random.Random(seed())
    with Distant(3, groups=16, more=[*HISTORY, "--requirepass", "sesame"]) as cluster:
        first = cluster.start().nodes[0]
        follower = Follower(first, "--full-every", "3s")
        for node in cluster.nodes:
            cluster.relay.link(CLIENT, node.number, 70)
        far = ",".join(f"127.0.0.1:{cluster.far_port(node)}" for node in cluster.nodes)
        follower.words[follower.words.index(first.address())] = far
        with follower:
            for node in cluster.nodes:
                write(node, dice, 500)
                node.stop()
                follower.catch_up()
                node.start()
                cluster.wait_healthy()
            follower.catch_up("full")
    follower.check_chain()


@long("src/program/backup/", "src/shard/snapshot/records.c")
def test_a_large_delta_and_a_full_backup_that_pauses() -> None:
    node = Members(1, 2, [*HISTORY, "--snapshot-rate", "32mb"]).start().nodes[0]
    with Follower(node, "--full-every", "1s") as follower:
        pass
    node.call("HSET", "hash", "k" * 65536, random.randbytes(5 << 20))
    node.call("SET", "k" * 65536, random.randbytes(5 << 20))
    for batch in range(12):
        node.call("MSET", *[f"{batch}:{at}".ljust(2000 if at % 2 else 200) for at in range(4000)])
    with follower:
        node.call("HSET", "hash", "k" * 65536, random.randbytes(5 << 20))
        follower.catch_up("full")
    follower.check_paused(follower.files("full")[-1])
    with Follower(node) as fresh:
        pass
    fresh.check_paused(fresh.files()[0])


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")], 400)
