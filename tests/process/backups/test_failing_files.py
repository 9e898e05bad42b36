#!/usr/bin/env python3
"""Each file operation of each tool fails in turn. Status 0 must still mean a whole result (FILE-4)."""

import errno
import itertools
import random
import re
import shutil
import ssl
import subprocess
from pathlib import Path
from typing import Callable, Iterator

import helpers
from backups.test_replay import Source, Tool, new_node
from lib import BINARY, check, check_eq, long, run, sample_or_all, temp_dir, wait_until
from members import VERB_SECONDS, Member, Members, check_says
from small_disk import MIB, Disk

WATCHDOG_SECONDS = 900
SOURCES = "src/program/verbs/", "src/program/main/", "adapters/uv/uv_disk.c"
OLDER = b"an older file"
# These stand for a mounted bucket that fails, and a local disk that fills.
KINDS = sample_or_all([errno.EIO], [errno.EIO, errno.ENOSPC])


def attempt(*argv: object) -> tuple[int, str]:
    done = subprocess.run([*map(str, argv)], capture_output=True, text=True, timeout=VERB_SECONDS)
    return done.returncode, done.stdout + done.stderr


def offline(*words: object, status: int = 0) -> str:
    got, said = attempt(BINARY, *words)
    check_eq(got, status, f"exit status of {words} ({said})")
    return said


def dump_of(*backups: object) -> bytes:
    """Returns all keys, without the dump's time and checksum."""
    dump = Path(temp_dir(), "dump.rdb")
    offline("export", *backups, dump)
    return re.sub(rb"ctime(\xc2.{4}|\n\d{10})", b"", dump.read_bytes()[:-8], 1, re.DOTALL)


def redirected(target: object, *argv: object) -> list[object]:
    return ["sh", "-c", f'exec "$@" >{target}', "sh", *argv]


class Mount:
    """A folder whose operations fail. Each round begins with a copy of `start`."""

    def __init__(self) -> None:
        self.start, self.path = Path(temp_dir()), Path(temp_dir(), "mount")
        self.path.mkdir()
        self.library = self.path.with_name("failing.so")
        source = helpers.FOLDER / "failing_files.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.library, source], check=True)

    def failing(self, at: object, error: int) -> list[str]:
        shutil.rmtree(self.path)
        shutil.copytree(self.start, self.path)
        words = ["env", f"LD_PRELOAD={self.library}", f"FAIL_PATH={self.path}", f"FAIL_AT={at}"]
        words += [f"FAIL_ERRNO={error}", f"TMPDIR={self.path}"]
        return words if error == errno.ENOSPC else [*words, "FAIL_NAMELESS=1"]

    def walk(self, *argv: object, tool: Callable[..., tuple[int, str]] = attempt) -> Iterator[bool]:
        """Runs a tool once for each of its operations, and yields whether it has claimed success."""
        for error in KINDS:
            for at in itertools.count(1):
                status, said = tool(*self.failing(at, error), *argv)
                try:
                    yield status == 0
                except GeneratorExit:
                    print(f"operation {at} of {argv}: status {status}: {said}")
                    raise
                if "injected" not in said:
                    check(status == 0 and at > 2, f"{argv} has {at - 1} operations: {said}")
                    break

    def walk_file(self, is_whole: Callable[[Path], bool], *argv: object) -> None:
        """The tool replaces `file`, which must stay as it was or be whole."""
        (self.start / "file").write_bytes(OLDER)
        file = self.path / "file"
        for has_succeeded in self.walk(*argv):
            is_kept = not has_succeeded and file.read_bytes() == OLDER
            check(is_kept or is_whole(file), "the file is not whole")
            check_eq([*self.path.glob(".dougong*")], [], "what is left behind")


def filled_source() -> tuple[Source, Path]:
    source, base = Source(Members(1, 1)), Path(temp_dir(), "base")
    with source.followed():
        source.node.call("SET", "large", random.randbytes(300_000))
        source.cut()
    source.node.verb("backup", base)
    return source, base


def test_backups_dumps_and_pictures() -> None:
    (source, base), mount = filled_source(), Mount()
    words, file, wanted = source.node.verb_words, mount.path / "file", dump_of(base)
    mount.walk_file(lambda f: dump_of(f) == wanted, *words("backup", file))
    mount.walk_file(lambda f: dump_of(base, f) == wanted, *words("backup", file, "--since", base))
    for has_succeeded in mount.walk(*redirected(file, *words("backup", "-"))):
        check(not has_succeeded or dump_of(file) == wanted, "the backup is not whole")
    offline("export", source.folder, mount.path / "dump")
    dump = (mount.path / "dump").read_bytes()
    mount.walk_file(lambda f: f.read_bytes() == dump, BINARY, "export", source.folder, file)
    mount.walk_file(lambda f: "</svg>" in f.read_text(), *words("ring", "--svg", file))
    for has_succeeded in mount.walk(*redirected(file, *words("status"))):
        check(not has_succeeded or "healthy" in file.read_text(), "the output is not whole")
    for argv in (
        words("doctor"),
        words("restore", source.folder, "--list"),
        words("backup", "--verify", base),
    ):
        for target in "/dev/full", "&-":
            status, said = attempt(*redirected(target, *argv))
            check(status != 0 and "standard output" in said, f"{argv} >{target}: {said}")

    follow = words("backup", "--follow", mount.path, "--every", "10ms")
    for call, error, wanted_status, text in (
        ("rename", errno.ENOSYS, 2, "cannot be renamed"),
        ("close", errno.EIO, 1, "attempts at a first file"),
        ("write", errno.ENOSPC, 1, "attempts at a first file"),
        ("write", errno.EFBIG, 1, "too large"),
    ):
        status, said = attempt(*mount.failing(call, error), *follow)
        check(status == wanted_status and text in said, f"without {call}: {status}, {said}")


@long(*SOURCES, "src/program/backup/follow.c")
def test_deltas_and_a_restore_from_a_pipe() -> None:
    (source, base), mount = filled_source(), Mount()
    folder, wanted = mount.path / "deltas", dump_of(base)

    def follow_once(*argv: str) -> tuple[int, str]:
        """Nothing is due after a full backup, except for the next attempt and the last delta."""
        with Tool(argv) as tool:
            wait_until(
                lambda: tool.process.poll() is not None or any(folder.glob("0*")),
                VERB_SECONDS,
                "a file",
            )
            tool.process.terminate()
            return tool.process.wait(VERB_SECONDS), tool.output.read_text()

    words = source.node.verb_words("backup", "--follow", folder, "--every", "1s")
    for has_succeeded in mount.walk(*words, tool=follow_once):
        if has_succeeded or any(folder.glob("0*")):
            offline("backup", "--verify", folder)
            check(dump_of(folder) == wanted, "the last moment is not whole")
    node = new_node()
    piped = ["sh", "-c", f'cat {base} | "$@"', "sh", *node.verb_words("restore", "-", "--flush")]
    for has_succeeded in mount.walk(*piped):
        check_eq(node.call("DEL", "large"), int(has_succeeded), "the restored keys")


@long(*SOURCES)
def test_certificates() -> None:
    mount = Mount()
    folder = mount.path / "tls"

    def check_pairs() -> None:
        for name in "ca", "app":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(folder / f"{name}.crt", folder / f"{name}.key")

    for has_succeeded in mount.walk(BINARY, "cert", "--dir", folder, "--client", "app"):
        if has_succeeded:
            check_pairs()
    shutil.copytree(folder, mount.start / "tls")
    old = (folder / "app.crt").read_bytes()
    for has_succeeded in mount.walk(BINARY, "cert", "--dir", folder, "--renew"):
        check_pairs()
        check(not has_succeeded or (folder / "app.crt").read_bytes() != old, "nothing is renewed")
    for has_succeeded in mount.walk(BINARY, "cert", "--dir", folder, "--revoke", "app"):
        check(not has_succeeded or "END X509 CRL" in (folder / "ca.crl").read_text(), "no CRL")


@long(*SOURCES)
def test_a_rescue() -> None:
    (source, base), mount = filled_source(), Mount()
    source.node.stop()
    wanted = dump_of(base)
    words = ["rescue", "--data", source.node.data, mount.path / "file", "--accept-loss"]
    mount.walk_file(lambda file: dump_of(file) == wanted, BINARY, *words)
    check(dump_of(mount.path / "file", source.folder) == wanted, "beside the deltas it differs")


@long(*SOURCES, "src/cluster/identity/")
def test_rekey_and_rebuild() -> None:
    mount, old, new = Mount(), Path(temp_dir(), "old"), Path(temp_dir(), "new")
    for key in old, new:
        key.write_text(random.randbytes(32).hex())
    node = Members(3, 1, ["--data-key-file", str(old), "--disk-reserve", "1mb"]).start().nodes[0]
    check_says(node.verb("backup", old.with_name("plain")), "not encrypted")
    node.call("ACL", "SETUSER", "saver", "on", ">secret", "+@admin")
    login = "--user", "saver", "--pass", "secret"
    check_says(node.verb("backup", "--follow", temp_dir(), *login, status=1), "not encrypted")
    node.stop()
    shutil.copytree(node.data, mount.start, dirs_exist_ok=True)
    old_identity = (mount.start / "node").read_bytes()
    rekey = ["rekey", "--data", mount.path, "--data-key-file", old, "--new-key-file", new]
    for has_succeeded in mount.walk(BINARY, *rekey):
        if has_succeeded or (mount.path / "node").read_bytes() != old_identity:
            check_says(offline(*rekey), "already had")
    for has_succeeded in mount.walk(BINARY, "rebuild", "--data", mount.path):
        if not has_succeeded:
            offline("rebuild", "--data", mount.path)
        check(any(mount.path.glob("damaged.*/store/CURRENT")), "the store is not kept")
        identity = (mount.path / "node").read_bytes()
        check(identity not in (b"", old_identity), "the identity is not new")


@long(*SOURCES)
def test_deltas_leave_the_reserve_to_the_node() -> None:
    for options, reserve in ([], 64), (["--disk-reserve", "100mb"], 100):
        with Disk(512) as disk:
            node = Member(1, ["--history-time", "1h", *options])
            node.data = disk.data
            node.start()
            wait_until(
                lambda: node.call("SET", "k", random.randbytes(8 * MIB)) == "OK",
                VERB_SECONDS,
                "SET",
            )
            words = ["--follow", f"{disk.path}/deltas", "--every", "50ms", "--full-every", "50ms"]
            with Tool(node.verb_words("backup", *words)) as tool:
                tool.wait_said("--keep-free")
                check(disk.free_bytes() > 2 * reserve * MIB, f"{disk.free_bytes()} bytes are free")
                check_eq(node.call("SET", "k", 1), "OK", "a write")
            node.kill()


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
