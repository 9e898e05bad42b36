#!/usr/bin/env python3
"""The program is built with the compiler's defences, and dumps its memory only on request."""

import json
import os
import platform
import re
import resource
import shutil
import signal
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from certificates import must
from lib import BINARY, BUILD, ROOT, Client, Server, Skipped, check, check_eq, die_with_parent
from lib import free_port, free_ports, long, run, temp_dir, use_the_disk, wait_until

WATCHDOG_SECONDS = 200
WAIT_SECONDS = 60
VARIABLE = "DOUGONG_CORE_DUMPS"
USER = os.geteuid() or 65534
CORE_BYTES = 1 << 20
FLAGS = {"-fstack-protector-strong", "-fstack-clash-protection", "-D_FORTIFY_SOURCE=2"}
FLAGS_OF = {"x86_64": {"-fcf-protection=full"}, "aarch64": {"-mbranch-protection=standard"}}


def test_the_program_is_linked_with_all_defences() -> None:
    shown = must("env", "LC_ALL=C", "readelf", "--wide", "--segments", "--dynamic", BINARY)
    for wanted in (r"Flags:.* PIE", r"Flags:.* NOW", "GNU_RELRO", r"GNU_STACK.* RW "):
        check(re.search(wanted, shown), f"readelf does not show {wanted}")
    check_eq(re.findall(r" RWE |TEXTREL|RPATH|RUNPATH", shown), [], "what weakens the program")


def test_each_file_is_compiled_with_all_defences() -> None:
    """The program's symbols would prove nothing, as Debian's static libraries bring them too."""
    wanted = FLAGS | FLAGS_OF.get(platform.machine(), set())
    entries = json.loads((ROOT / BUILD / "compile_commands.json").read_text())
    check(entries, "no file is compiled")
    for entry in entries:
        check_eq(wanted - set(entry["command"].split()), set(), f"missing for {entry['file']}")


class Ordinary(Server):
    """A node of a user other than root, with a limit that allows dumps."""

    def __init__(self, asked: str = "") -> None:
        self.home = Path(temp_dir())
        os.chown(self.home, USER, -1)
        # That user may be unable to reach the checkout.
        super().__init__(shutil.copy(BINARY, self.home), str(self.home / "data"))
        self.environment = [f"{VARIABLE}={asked}"] if asked else []

    def preexec(self) -> None:
        os.chdir(self.home)
        if resource.getrlimit(resource.RLIMIT_CORE)[1] == resource.RLIM_INFINITY:
            resource.setrlimit(resource.RLIMIT_CORE, (CORE_BYTES, CORE_BYTES))
        os.setuid(USER)
        die_with_parent()

    def tool(self, verb: str, *words: str) -> subprocess.Popen[str]:
        argv = [self.binary, verb, "--connect", f"127.0.0.1:{self.port}", *words]
        return subprocess.Popen(
            ["env", *self.environment, *argv],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            preexec_fn=self.preexec,
        )

    def dumps_in_a_crash(self) -> bool:
        # SIGQUIT and SIGSEGV dump too, but a shell may ignore one and a sanitizer takes the other.
        self.process.send_signal(signal.SIGABRT)
        end = os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOWAIT)
        check_eq(self.wait(), -signal.SIGABRT, "how the node has ended")
        return end.si_code == os.CLD_DUMPED


def dumpable(pid: int) -> list[bool]:
    """Says it of the process and its descendants. The kernel gives root the files of a process that
    it would not dump, and decides so before it looks at core_pattern."""
    children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True).stdout.split()
    own = os.stat(f"/proc/{pid}/status").st_uid == USER
    return [own, *(each for child in children for each in dumpable(int(child)))]


def test_no_dump_of_a_node_or_a_tool() -> None:
    node, zookeeper = Ordinary(), free_port()
    node.node_options = ["--listen-zookeeper", f"127.0.0.1:{zookeeper}"]
    node.start()
    check_eq(dumpable(node.process.pid), [False], "the node")
    with node.tool("lock", "name", "--", "sh", "-c", "echo held; read line") as lock:
        check_eq(lock.stdout.readline(), "held\n", "the command's output")
        check_eq(dumpable(lock.pid), [False, False, True], "the tool, its guard and the command")
    # Both of these use /proc/self/fd, which now belongs to root.
    check_eq(node.tool("backup", "file").wait(WAIT_SECONDS), 0, "exit status of a backup")
    with Client(zookeeper) as client:
        client.send(b"mntr")
        figures = client.socket.makefile().read()
    check(re.search(r"open_file_descriptor_count\s[1-9]", figures), f"no open files: {figures}")
    check(not node.dumps_in_a_crash(), "the node has dumped its memory")


def test_a_dump_on_request() -> None:
    node = Ordinary("yes").start()
    check_eq(dumpable(node.process.pid), [True], "the node")
    check(VARIABLE not in Path(node.output).read_text(), "the node warns of the variable")
    is_local = re.fullmatch(r"[\w.%-]+\n", Path("/proc/sys/kernel/core_pattern").read_text())
    if not is_local or resource.getrlimit(resource.RLIMIT_CORE)[1] != resource.RLIM_INFINITY:
        raise Skipped("this machine would not put a dump into the test's folder")
    check(node.dumps_in_a_crash(), "the node has left no dump")


def test_another_value_is_refused() -> None:
    node = Server()
    node.environment = [f"{VARIABLE}=1"]
    node.spawn()
    check_eq((node.wait(), os.listdir(node.data)), (2, []), "exit status and files")
    check(f"{VARIABLE} must be yes or no" in node.said(), node.said())


class Parent(Ordinary):
    def __init__(self, verb: str, asked: str) -> None:
        super().__init__(asked)
        self.verb, self.port = verb, free_ports(2)

    def argv(self) -> list[str]:
        return [self.binary, self.verb, "--data=data", "--nodes=2", f"--port={self.port}"]


@long("src/program/main/", "src/program/verbs/core_dumps")
def test_the_nodes_of_a_parent_follow_it() -> None:
    for verb in ("server", "local"):
        for asked in ("no", "yes"):
            parent = Parent(verb, asked).start()
            wanted = [asked == "yes"] * 3
            wait_until(lambda: dumpable(parent.process.pid) == wanted, WAIT_SECONDS, verb)
            check_eq(parent.stop(), 0, f"exit status of {verb}")


use_the_disk()  # The runner's folder is closed to other users.
os.environ.pop(VARIABLE, None)
run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
