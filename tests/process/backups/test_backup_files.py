#!/usr/bin/env python3
"""Backups of released builds are verified, restored and exported, through all kinds of files."""

import os
import pty
import resource
import shutil
import subprocess
import threading
from pathlib import Path

import helpers  # noqa: F401
from lib import (
    BINARY,
    REDIS,
    Server,
    Skipped,
    check,
    check_eq,
    free_port,
    later_server,
    long,
    run,
    sample_or_all,
    temp_dir,
)
from released_backups import KEY, SAMPLES, check_keys, contents_of, describe, verb
from released_state import check_scripts, check_users, done
from released_tree import check_tree, with_zookeeper

WATCHDOG_SECONDS = 400
MIB = 1 << 20
FIRST = SAMPLES / "14"
FULL, INCREMENTAL, ENCRYPTED = (FIRST / name for name in ("full", "incremental", "encrypted"))
# Tokens follow the clock, and this machine's may be behind that of the samples.
TOKENS_OF_A_DAY = 1024 * 86_400_000


def check_export(server, words, says, wanted):
    other = Server(server, redis_options=["--appendonly", "no", "--sanitize-dump-payload", "yes"])
    verb("export", *words, Path(other.data, "dump.rdb"), says=says)
    with other.start().client() as client:
        check_keys(client, wanted)
    return other


def test_verify() -> None:
    said = verb("backup", "--verify", INCREMENTAL, FULL, says="chain of 2 files is complete")
    for line in b"kind     full", b"21: 17 in db0, 4 in db15", b"users, functions, 1 script\n":
        check(line in said, f"{line!r} in {said!r}")
    verb("backup", "--verify", "-", input=INCREMENTAL.read_bytes(), says="it needs the backup")
    for data, words, says in [
        (FULL.read_bytes()[:-1], ["-", FULL], "standard input: it is cut off"),
        (FULL.read_bytes() * 2, ["-"], "more follows its end"),
        (b"", [INCREMENTAL, INCREMENTAL], "is missing"),
        (b"", [ENCRYPTED], "give its key with --key-file"),
        (b"", [FULL, "--key-file", KEY], "it is not encrypted"),
        (b"", [FIRST], "it is a directory"),
        (b"", [FIRST / "absent"], "absent: No such file"),
    ]:
        verb("backup", "--verify", *words, input=data, status=1, says=says)
    # An unset variable in a script must not turn the encryption off.
    verb("backup", "--verify", FULL, "--key-file", "", status=2)


def test_released_backups_are_restored() -> None:
    for folder in SAMPLES.glob("[0-9]*"):
        contents = contents_of(folder)
        floor = contents["state"]["version"] + TOKENS_OF_A_DAY
        node = with_zookeeper(Server()).start()
        words = ["--connect", f"127.0.0.1:{node.port}", "--token-floor", floor, "--lock-delay", 0]
        verb("restore", folder / "incremental", "-", *words, input=(folder / "full").read_bytes())
        with node.client() as client:
            check_keys(client, contents["later"])
            check_scripts(client, contents["state"])
            check_users(client, contents["state"])
        for tree in contents.get("trees", []):
            check_tree(node, tree, is_restored=True)
        same = verb("export", folder / "full", folder / "incremental", "-")
        check_eq(verb("export", folder / "encrypted", "-", "--key-file", KEY), same, "the dump")


def test_released_deltas_are_restored() -> None:
    for folder in SAMPLES.glob("*/deltas"):
        contents = contents_of(folder.parent)
        floor = contents["state"]["version"] + TOKENS_OF_A_DAY
        moments = [("later", []), ("full", ["--until", contents["moment"]])]
        for name, until in sample_or_all(moments[:1], moments):
            node = with_zookeeper(Server()).start()
            words = ["--connect", f"127.0.0.1:{node.port}", "--token-floor", floor]
            verb("restore", folder, *until, *words, "--lock-delay", 0)
            with node.client() as client:
                check_keys(client, contents[name])
                check_users(client, contents["state"])
            check_tree(node, contents["trees"][0], is_restored=True)


def test_export_to_redis_7_0() -> None:
    contents = contents_of(FIRST)
    with check_export(REDIS, [FULL], "left out: users", contents["full"]).client() as client:
        check_eq(client.call("FCALL", "echo_saved", 0, "!"), b"saved!", "FCALL")
    chain = [FULL, INCREMENTAL]
    dump = verb("export", *chain, "-", says="older servers --field-expiry drop")
    check_eq(dump[:9], b"REDIS0012", "the version for fields that expire")
    lasting = {name: key for name, key in contents["later"].items() if name[0].isdigit()}
    check_export(REDIS, [*chain, "--field-expiry", "drop"], "stay for good (4)", lasting)
    verb("export", *chain, "-", "--field-expiry", "keep", status=2, says="redis, valkey or drop")


@long("src/program/migrate/export", "src/command/rdb/")
def test_export_to_later_servers() -> None:
    for name, form in ("redis74", "redis"), ("redis8", "redis"), ("valkey9", "valkey"):
        if later_server(name) is None:
            raise Skipped(f"{name} is not installed")
        words = [FULL, INCREMENTAL, "--field-expiry", form]
        check_export(later_server(name), words, f"for {form.title()}", contents_of(FIRST)["later"])


@long("src/program/migrate/export", "src/command/rdb/")
def test_strings_that_servers_encode_differently() -> None:
    node, backup = Server().start(), Path(temp_dir(), "backup")
    strings = [b"w" * (size + more) for size in (16_378, 2_097_146) for more in (-1, 0, 1)]
    with node.client() as client:
        done(client, "XADD", "stream", 1, *strings)
        wanted = describe(client)
    verb("backup", backup, "--connect", f"127.0.0.1:{node.port}")
    check_export(REDIS, [backup], "(2), on which Redis 8.8", wanted)
    for server in filter(None, map(later_server, ("redis8", "valkey9"))):
        check_export(server, [backup, "--new-listpacks"], "(2), on which Redis 7", wanted)


def test_outputs_of_every_kind() -> None:
    dump = verb("export", FULL, "-")
    folder = Path(temp_dir())
    file, link, fifo = folder / "file", folder / "link", folder / "fifo"
    link.symlink_to("file")
    verb("export", FULL, link, status=1, says="No such file")
    file.write_text("earlier")
    verb("export", FULL, "link", cwd=folder)
    check(link.is_symlink() and file.read_bytes() == dump, "the link's target is replaced")
    check_eq(file.stat().st_mode & 0o777, 0o600, "the mode")
    os.mkfifo(fifo)
    got = []
    reader = threading.Thread(target=lambda: got.append(fifo.read_bytes()), daemon=True)
    reader.start()
    verb("export", FULL, fifo)
    reader.join()
    check_eq(got, [dump], "from the FIFO")
    check_eq(verb("export", FULL, "/dev/fd/1"), dump, "standard output by its name")
    check_eq(sorted(folder.iterdir()), [fifo, file, link], "the files")


def test_a_failure_harms_no_earlier_file() -> None:
    def limit_files():
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))

    folder = Path(temp_dir())
    file = folder / "file"
    file.write_text("earlier key")
    verb("export", FULL, file, preexec_fn=limit_files, status=1, says="File too large")
    verb("export", INCREMENTAL, file, status=1, says="is missing")
    verb("export", FULL, file, "--key-file", file, status=1, says="is the key")
    verb("export", *[FULL] * 257, file, status=1, says="at most 256 backups")
    nobody = ["--connect", f"127.0.0.1:{free_port()}"]
    verb("backup", file, "--key-file", file, *nobody, status=1, says="is the key")
    verb("export", FULL, folder, status=1, says="Is a directory")
    piped = {"input": FULL.read_bytes(), "preexec_fn": limit_files}
    verb("export", "-", file, status=1, says="set TMPDIR", **piped)
    check_eq([path.read_text() for path in folder.iterdir()], ["earlier key"], "the files")
    shutil.copyfile(INCREMENTAL, file)
    verb("export", FULL, file, status=1, says="is a backup")
    reader, writer = os.pipe()
    os.close(reader)
    verb("export", FULL, "-", stdout=writer, status=1, says="standard output: Broken pipe")
    os.close(writer)


def test_a_terminal_gets_a_bar_and_no_data() -> None:
    screen, terminal = pty.openpty()
    verb("export", FULL, "-", stdout=terminal, status=1, says="is a terminal")
    verb("backup", "--verify", "-", stdin=terminal, status=1, says="is a terminal")
    env = {**os.environ, "TERM": "xterm"}
    said = verb("backup", "--verify", FULL, stderr=subprocess.STDOUT, env=env)
    check(b"\r" not in said, f"a journal gets {said!r}")
    verb("backup", "--verify", FULL, stderr=terminal, env=env)
    os.write(terminal, b"$")
    shown = b""
    while not shown.endswith(b"$"):
        shown += os.read(screen, 4096)
    check(shown.startswith(b"\rchecking [") and shown.endswith(b"\r\033[K$"), f"{shown!r}")
    os.close(terminal)
    os.close(screen)


def peak_of_export(backup, size):
    """The program cannot end while the last part of its dump is unread."""
    words = [BINARY, "export", backup, "-"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        process.stdout.read(size - MIB // 2)
        status = Path(f"/proc/{process.pid}/status").read_text()
        process.kill()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024


@long("src/program/migrate/export", "src/command/rdb/")
def test_objects_too_large_for_dump_take_little_memory() -> None:
    node = Server().start()
    backup = Path(temp_dir(), "backup")
    parts = [b"%07d" % number * 10_000 for number in range(1000)]
    with node.client() as client:
        for number, part in enumerate(parts, 1):
            client.pipeline([("RPUSH", "list", part), ("XADD", "stream", number, "f", part)])
    verb("backup", backup, "--connect", f"127.0.0.1:{node.port}")
    other = Server(REDIS, redis_options=["--appendonly", "no"])
    dump = Path(other.data, "dump.rdb")
    verb("export", backup, dump)
    with other.start().client() as client:
        check(done(client, "LRANGE", "list", 0, -1) == parts, "the list")
        check([e[1][1] for e in done(client, "XRANGE", "stream", "-", "+")] == parts, "the stream")
    more = peak_of_export(backup, dump.stat().st_size) - peak_of_export(FULL, MIB)
    check(more < 32 * MIB, f"{more} bytes more than for a small backup")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
