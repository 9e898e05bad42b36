#!/usr/bin/env python3
"""The examples of the README and the manual are typed word for word, and must print what is shown.

A page is played from top to bottom, and each block of code is one of these:

    ```console      `$ command` and what it prints, or a session that begins at redis-cli's prompt
    ```sh           commands that must succeed; one that ends in "# runs until Ctrl-C" stays
    ```any          a file, if its first line is a comment with its name; a later block must use it
    <!-- run by tests/... -->    in the line above a block: that test reads the block and runs it

A page that starts no cluster finds that of `dougong local`. Each page runs in namespaces of its
own, with a private loopback, an empty /usr/local and a disposable layer over the checkout. So it
neither meets a cluster of this machine nor changes a file on it.
"""

import os
import pty
import random
import re
import select
import signal
import subprocess
import sys
import tempfile
import termios
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import helpers  # noqa: F401
from lib import BINARY, BUILD, ROOT, Skipped, check, check_eq, run, sample_or_all, seed

PAGES = ("README.md", "docs/start/*.md", "docs/build/*.md", "docs/reference/*-commands.md")
# `make test` plays these pages, and `make test-more` so many of the others.
ALWAYS = ("README.md", "docs/start/")
SAMPLED_PAGES = 3
# The readers of these are in the checkout. All others have installed the program.
IN_THE_CHECKOUT = ("README.md", "docs/start/install.md")
COMMAND_SECONDS = 100
SETTLE_SECONDS = 30
WATCHDOG_SECONDS = 400
UNSHARE = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
if os.geteuid() != 0:
    UNSHARE.append("--map-root-user")
ISOLATE = """
    scratch=$1 checkout=$2
    shift 2
    /sbin/ip link set lo up
    mount -t tmpfs scratch "$scratch"
    cd "$scratch"
    mkdir upper work run
    ln -s "$checkout" lower
    mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work checkout "$checkout"
    mkdir -p "$checkout/build/run"
    mount --bind run "$checkout/build/run"
    HOME=$scratch exec "$@"
"""
PROMPT = r"127\.0\.0\.1:\d+(?:\(TX\))?> "
# These only look. They are repeated until the cluster has settled, as a reader types more slowly.
QUERIES = ("dougong status", "dougong locate")
STAYS = "until Ctrl-C"
# The test is root in its namespaces already.
SUDO = 'sudo() { "$@"; }\n'


class Terminal:
    """A command on a terminal, as redis-cli shows prompts and types only there."""

    def __init__(self, command: str, **more: str) -> None:
        self.command = command
        environment = {
            "PATH": f"/usr/local/bin:/usr/bin:{os.environ['PATH']}",
            "HOME": os.environ["HOME"],
            "TERM": "dumb",
            "MAKEFLAGS": f"BUILD={BUILD}",
            "NODE_PATH": str(ROOT / "tests/clients/node_modules"),
            "PYTHONPATH": str(ROOT / "clients/django"),
        }
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            os.execvpe("bash", ["bash", "-c", SUDO + command], environment | more)
        self.shown = ""

    def read(self, until: str = "") -> None:
        """Reads until new output matches the pattern; without one, until the command ends."""
        start = len(self.shown)
        end = time.monotonic() + COMMAND_SECONDS
        while not (until and re.search(until, self.shown[start:])):
            ready, _, _ = select.select([self.fd], [], [], max(0, end - time.monotonic()))
            check(ready, f"{self.command} hangs after: {self.shown}")
            try:
                self.shown += os.read(self.fd, 1 << 16).decode(errors="replace").replace("\r", "")
            except OSError:
                check(not until, f"{self.command} ended early: {self.shown}")
                return

    def finish(self) -> str:
        self.read()
        check_eq(os.waitpid(self.pid, 0)[1], 0, f"status of {self.command} ({self.shown})")
        return self.shown

    def interrupt(self) -> None:
        os.write(self.fd, bytes([termios.CINTR]))
        self.read()


def fits(shown: str, wanted: str) -> bool:
    """An ellipsis stands for any part of a line, or by itself for any number of lines."""
    lines = [
        r"(?:.*\n)*" if line == "…\n" else re.escape(line).replace("…", ".+")
        for line in wanted.splitlines(keepends=True)
    ]
    return re.fullmatch("".join(lines), shown) is not None


def play_command(command: str, wanted: str) -> str:
    terminal = Terminal(command)
    for typed in re.findall(rf"(?m)^{PROMPT}(.*\n)", wanted):
        terminal.read(until=PROMPT)
        os.write(terminal.fd, typed.encode())
    # redis-cli adds the time of a command that took over half a second, as on a busy machine.
    return re.sub(r"(?m)^\(\d+\.\d\ds\)\n", "", terminal.finish())


def play_console(block: str) -> None:
    if session := re.match(r"127\.0\.0\.1:(\d+)> ", block):
        block = f"$ redis-cli -p {session[1]}\n{block}{session[0]}exit\n"
    check(block.startswith("$ "), f"no command begins this block: {block}")
    for command, wanted in re.findall(r"(?ms)^\$ (.*?)(?<!\\)\n(.*?)(?=^\$ |\Z)", block):
        end = time.monotonic() + SETTLE_SECONDS
        while not fits(shown := play_command(command, wanted), wanted):
            may_settle = command.startswith(QUERIES) and time.monotonic() < end
            check(may_settle, f"{command} shows {shown!r}, not {wanted!r}")
            time.sleep(0.1)


def play_shell(block: str, serving: list[Terminal]) -> None:
    for command in block.replace("\\\n", "").splitlines():
        if STAYS in command:
            serving.append(Terminal(command))
            serving[-1].read(until="ready: |info ready ")
        elif command.startswith("make test "):
            # This test is part of `make test`, so make only says what it would run.
            shown = Terminal(command, MAKEFLAGS="--dry-run").finish()
            check("run-tests test" in shown, f"{command} would run: {shown}")
        else:
            Terminal(command).finish()


class Block(NamedTuple):
    run_by: str
    kind: str
    text: str

    @property
    def file(self) -> str:
        named = re.match(r"(?:#|//|--|/\*) ([\w/-]+\.\w+)(?: \*/)?\n", self.text)
        return named[1] if named else ""


def blocks_of(page: str) -> list[Block]:
    pattern = r"(?ms)(?:^<!-- run by (\S+) -->\n)?^```(\w*)\n(.*?)^```"
    blocks = [Block(*found) for found in re.findall(pattern, (ROOT / page).read_text())]
    # The reference shows the syntax of a command as plain text.
    return [b for b in blocks if b.kind != "text" or not page.startswith("docs/reference/")]


def played_blocks_of(page: str) -> list[Block]:
    return [block for block in blocks_of(page) if not block.run_by]


def pages() -> list[str]:
    return [str(path.relative_to(ROOT)) for glob in PAGES for path in sorted(ROOT.glob(glob))]


def play(page: str) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "prefix", "/usr/local"], check=True)
    blocks = played_blocks_of(page)
    serving: list[Terminal] = []
    if page in IN_THE_CHECKOUT:
        os.chdir(ROOT)
    else:
        Path("/usr/local/bin").mkdir()
        Path("/usr/local/bin/dougong").symlink_to(BINARY)
        os.chdir(tempfile.mkdtemp(dir=Path.home()))
        if not any(re.search(f"(?m)^dougong local .*{STAYS}", block.text) for block in blocks):
            play_shell(f"dougong local --data ~/cluster  # {STAYS}", serving)
    for block in blocks:
        if block.file:
            Path(block.file).parent.mkdir(parents=True, exist_ok=True)
            Path(block.file).write_text(block.text)
        elif block.kind == "console":
            play_console(block.text)
        else:
            play_shell(block.text, serving)
    for terminal in serving:
        terminal.interrupt()


def isolated(*words: str) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as scratch:
        argv = [*UNSHARE, "sh", "-ec", ISOLATE, "isolate", scratch, str(ROOT), *words]
        environment = os.environ | {"DOUGONG": os.path.abspath(BINARY)}
        return subprocess.run(
            argv, env=environment, capture_output=True, text=True, timeout=WATCHDOG_SECONDS - 10
        )


def check_page(page: str) -> None:
    trial = isolated("true")
    if trial.returncode != 0:
        raise Skipped(f"this machine does not allow the namespaces: {trial.stderr}")
    done = isolated(sys.executable, str(Path(__file__).resolve()), "--isolated", page)
    check(done.returncode == 0, done.stderr)


def test_all_code_is_run() -> None:
    for page in pages():
        indented = re.search(r"(?m)^ +```", (ROOT / page).read_text())
        check(not indented, f"{page} has a block that is indented, and so not played")
        blocks = blocks_of(page)
        for at, block in enumerate(blocks, 1):
            what = f"block {at} of {page}"
            if block.run_by:
                test = (ROOT / block.run_by).read_text()
                check(Path(page).name in test, f"{block.run_by} does not read {what}")
            elif block.file:
                is_used = any(Path(block.file).stem in later.text for later in blocks[at:])
                check(is_used, f"nothing uses {block.file}, {what}")
            else:
                check(block.kind in ("sh", "console"), f"nothing runs {what}")


def page_test(page: str) -> Callable[[], None]:
    def test() -> None:
        check_page(page)

    test.__name__ = "test_" + re.sub(r"\W", "_", page.removeprefix("docs/").removesuffix(".md"))
    return test


def pages_of_the_tier() -> list[str]:
    played = [page for page in pages() if played_blocks_of(page)]
    others = [page for page in played if not page.startswith(ALWAYS)]
    some = random.Random(seed()).sample(others, sample_or_all(SAMPLED_PAGES, len(others)))
    return [page for page in played if page.startswith(ALWAYS) or page in some]


if __name__ == "__main__":
    if sys.argv[1:2] == ["--isolated"]:
        play(sys.argv[2])
    else:
        run([test_all_code_is_run, *map(page_test, pages_of_the_tier())], WATCHDOG_SECONDS)
