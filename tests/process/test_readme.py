#!/usr/bin/env python3
"""The commands of README.md are typed word for word, and must print what it shows.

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

from lib import ROOT, Skipped, check, check_eq, run

COMMAND_SECONDS = 100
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
        }
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(ROOT)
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


def play_console(block: str) -> None:
    for command, wanted in re.findall(r"(?ms)^\$ (.*?)\n(.*?)(?=^\$ |\Z)", block):
        terminal = Terminal(command)
        for typed in re.findall(rf"(?m)^{PROMPT}(.*\n)", wanted):
            terminal.read(until=PROMPT)
            os.write(terminal.fd, typed.encode())
        check_eq(terminal.finish(), wanted, f"what {command} shows")


def play_shell(block: str, serving: list[Terminal]) -> None:
    for command in block.splitlines():
        if "until Ctrl-C" in command:
            serving.append(Terminal(command))
            serving[-1].read(until="ready: ")
        elif command.startswith("make test "):
            # This test is part of `make test`, so make only says what it would run.
            shown = Terminal(command, MAKEFLAGS="--dry-run").finish()
            check("run-tests test" in shown, f"{command} would run: {shown}")
        else:
            Terminal(command).finish()


def code_blocks() -> list[tuple[str, str]]:
    return re.findall(r"(?ms)^```(\w*)\n(.*?)^```", (ROOT / "README.md").read_text())


def play() -> None:
    subprocess.run(["mount", "-t", "tmpfs", "prefix", "/usr/local"], check=True)
    serving: list[Terminal] = []
    for kind, block in code_blocks():
        if kind == "console":
            play_console(block)
        else:
            play_shell(block, serving)
    for terminal in serving:
        terminal.interrupt()


def isolated(*words: str) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as scratch:
        argv = [*UNSHARE, "sh", "-ec", ISOLATE, "isolate", scratch, str(ROOT), *words]
        return subprocess.run(argv, capture_output=True, text=True, timeout=WATCHDOG_SECONDS - 10)


def test_all_code_is_of_a_kind_that_is_run() -> None:
    check_eq({kind for kind, _ in code_blocks()}, {"sh", "console"}, "kinds of code in the README")


def test_the_commands_work() -> None:
    trial = isolated("true")
    if trial.returncode != 0:
        raise Skipped(f"this machine does not allow the namespaces: {trial.stderr}")
    done = isolated(sys.executable, str(Path(__file__).resolve()), "--isolated")
    check(done.returncode == 0, done.stderr)


if __name__ == "__main__":
    if sys.argv[1:] == ["--isolated"]:
        play()
    else:
        run([test_all_code_is_of_a_kind_that_is_run, test_the_commands_work], WATCHDOG_SECONDS)
