#!/usr/bin/env python3
"""The commands of README and tutorial are typed word for word, and must print what is shown.

They run in namespaces of their own, with a private loopback, an empty /usr/local and a disposable
layer over the checkout. So they neither meet a cluster of this machine nor change a file on it.
"""

import os
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import termios
import time
from pathlib import Path

import helpers  # noqa: F401
from lib import BINARY, BUILD, ROOT, Skipped, check, check_eq, run

README = "README.md"
TUTORIAL = "docs/start/tutorial.md"
COMMAND_SECONDS = 100
SETTLE_SECONDS = 30
WATCHDOG_SECONDS = 200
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
# The test is root in its namespaces already.
SUDO = 'sudo() { "$@"; }\n'


class Terminal:
    """A command on a terminal, as redis-cli shows prompts and types only there."""

    def __init__(self, command: str, **more: str) -> None:
        self.command = command
        environment = {
            "PATH": f"/usr/local/bin:{os.environ['PATH']}",
            "HOME": os.environ["HOME"],
            "TERM": "dumb",
            "MAKEFLAGS": f"BUILD={BUILD}",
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
    return terminal.finish()


def play_console(block: str) -> None:
    for command, wanted in re.findall(r"(?ms)^\$ (.*?)\n(.*?)(?=^\$ |\Z)", block):
        end = time.monotonic() + SETTLE_SECONDS
        while not fits(shown := play_command(command, wanted), wanted):
            may_settle = command.startswith(QUERIES) and time.monotonic() < end
            check(may_settle, f"{command} shows {shown!r}, not {wanted!r}")
            time.sleep(0.1)


def play_shell(block: str, serving: list[Terminal]) -> None:
    for command in block.splitlines():
        if "until Ctrl-C" in command:
            serving.append(Terminal(command))
            serving[-1].read(until="ready: |info ready ")
        elif command.startswith("make test "):
            # This test is part of `make test`, so make only says what it would run.
            shown = Terminal(command, MAKEFLAGS="--dry-run").finish()
            check("run-tests test" in shown, f"{command} would run: {shown}")
        else:
            Terminal(command).finish()


def code_blocks(page: str) -> list[tuple[str, str]]:
    return re.findall(r"(?ms)^```(\w*)\n(.*?)^```", (ROOT / page).read_text())


def play(page: str) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "prefix", "/usr/local"], check=True)
    if page == TUTORIAL:
        # Its reader has installed the program, and is in an empty directory.
        Path("/usr/local/bin").mkdir()
        Path("/usr/local/bin/dougong").symlink_to(BINARY)
        os.chdir(tempfile.mkdtemp(dir=Path.home()))
    else:
        os.chdir(ROOT)
    serving: list[Terminal] = []
    for kind, block in code_blocks(page):
        if kind == "console":
            play_console(block)
        else:
            play_shell(block, serving)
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


def test_all_code_is_of_a_kind_that_is_run() -> None:
    for page in (README, TUTORIAL):
        check_eq({kind for kind, _ in code_blocks(page)}, {"sh", "console"}, f"code in {page}")


def test_the_readme_works() -> None:
    check_page(README)


def test_the_tutorial_works() -> None:
    check_page(TUTORIAL)


TESTS = [test_all_code_is_of_a_kind_that_is_run, test_the_readme_works, test_the_tutorial_works]

if __name__ == "__main__":
    if sys.argv[1:2] == ["--isolated"]:
        play(sys.argv[2])
    else:
        run(TESTS, WATCHDOG_SECONDS)
