#!/usr/bin/env python3
"""`dougong lock` runs a command under a named lock, and never lets it outlive the lease."""

import os
import pty
import select
import signal
import subprocess
import sys
from pathlib import Path

import helpers
from cluster import Cluster, as_dict, shared_cluster
from lib import (
    BINARY,
    REPLY_SECONDS,
    Server,
    check,
    check_eq,
    die_with_parent,
    long,
    run,
    temp_dir,
    wait_until,
)

WATCHDOG_SECONDS = 200
# This appends its token to a list for ever: with FENCE to "fenced", and without to "bare".
WRITER = """
import os, signal, sys, time
sys.path.insert(0, sys.argv[1])
from lib import Client
signal.signal(signal.SIGTERM, signal.SIG_IGN)
signal.alarm(60)
client, token = Client(int(sys.argv[2])), os.environ["DOUGONG_TOKEN"]
fence = ("FENCE", os.environ["DOUGONG_LOCK"], token)
for turn in range(int(sys.argv[3])):
    client.pipeline([("RPUSH", "bare", token), ["MULTI"], fence, ("RPUSH", "fenced", token), ["EXEC"]])
    if turn == 0:
        print(os.getpid(), flush=True)
    time.sleep(0.005)
"""


def argv(nodes, *words):
    return [BINARY, "lock", "--connect", ",".join(f"127.0.0.1:{n.port}" for n in nodes), *words]


def lock(nodes, *words, given=""):
    words = argv(nodes, *words)
    done = subprocess.run(words, input=given, capture_output=True, text=True, timeout=REPLY_SECONDS)
    return done.returncode, done.stdout, done.stderr


def start(nodes, *words):
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    return subprocess.Popen(argv(nodes, *words), text=True, preexec_fn=die_with_parent, **pipes)


def line_of(process):
    check(select.select([process.stdout], [], [], REPLY_SECONDS)[0], "the command says nothing")
    return process.stdout.readline().strip()


def hold(nodes, *words):
    """Its command prints the token, and runs until finish()."""
    return start(nodes, *words, "--", "sh", "-c", "echo $DOUGONG_TOKEN; cat")


def finish(process):
    complaint = process.communicate(timeout=REPLY_SECONDS)[1]
    return process.returncode, complaint


def info(node, name):
    with node.client() as client:
        reply = client.call("LOCK.INFO", name)
    return reply and as_dict(reply)


def await_waiter(node, name):
    wait_until(lambda: info(node, name)["waiters"], REPLY_SECONDS, "a waiter")


def is_alive(pid):
    return Path(f"/proc/{pid}").exists()


def writer(node, turns):
    """It is a grandchild in a session of its own, and ignores SIGTERM."""
    python = [sys.executable, "-c", WRITER, helpers.FOLDER, node.port, turns]
    return ["--", "sh", "-c", 'setsid "$@"; true', "sh", *map(str, python)]


def test_the_command_runs_as_it_would_without_a_lock():
    nodes = shared_cluster().nodes
    script = 'echo "$DOUGONG_LOCK" "$@"; cat; echo bad >&2; exit 7'
    said = lock(nodes, "a b", "--", "sh", "-c", script, "sh", "--pass", "x", "--help", given="in")
    check_eq(said, (7, "a b --pass x --help\nin", "bad\n"), "status and output")
    check_eq(info(nodes[0], "a b"), None, "the lock afterwards")
    for command, status in [(["sh", "-c", "kill -9 $$"], 137), (["/no/such"], 127), (["/"], 126)]:
        check_eq(lock(nodes, "a b", "--wait=0", "--", *command)[0], status, f"{command}")


def test_a_command_that_gets_no_lock_is_not_run():
    nodes = shared_cluster().nodes
    readers = [hold(nodes, "busy", "--shared") for _ in range(2)]
    tokens = [int(line_of(reader)) for reader in readers]
    for wait in ("0", "50ms"):
        said = lock(nodes, "--wait", wait, "busy", "--", "echo", "ran")
        check_eq(said, (1, "", "dougong: lock busy: not granted within --wait\n"), "a writer")
    waiter = hold(nodes, "busy")
    await_waiter(nodes[0], "busy")
    check_eq([finish(reader) for reader in readers], [(0, "")] * 2, "the readers")
    check(int(line_of(waiter)) > max(tokens), "the token has not risen")
    check_eq(finish(waiter), (0, ""), "the waiter")
    nobody = Server()
    check_eq(lock([nobody], "x", "--", "echo", "ran")[:2], (69, ""), "without a node")
    check_eq(lock(nodes, "x", "--pass=no", "--user=u", "--", "echo")[:2], (69, ""), "refused")
    check_eq(lock(nodes, "x", "echo", "ran")[:2], (2, ""), "without the dashes")


def test_signals_are_passed_on():
    nodes = shared_cluster().nodes
    names = ["HUP", "INT", "QUIT", "USR1", "USR2"]
    script = f"""
import signal, sys
wanted = signal.valid_signals()
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
print("ready", flush=True)
while (number := signal.sigwait(wanted)) != {signal.SIGTERM.value}:
    print(signal.Signals(number).name, flush=True)
sys.exit(3)
"""
    process = start(nodes, "signals", "--", sys.executable, "-c", script)
    check_eq(line_of(process), "ready", "the start")
    for name in names:
        process.send_signal(signal.Signals[f"SIG{name}"])
        check_eq(line_of(process), f"SIG{name}", "the signal")
    process.terminate()
    check_eq(finish(process), (3, ""), "the end")
    process = start(nodes, "signals", "--wait=0", "--", "sh", "-c", "sleep 60 & echo $!; wait")
    orphan = line_of(process)
    process.terminate()
    check_eq((finish(process), is_alive(orphan)), ((143, ""), False), "a shell and its child")


def test_the_command_has_the_terminal():
    words = argv(shared_cluster().nodes, "tty", "--", "sh", "-c", "read a; echo got $a; exec cat")
    pid, terminal = pty.fork()
    if pid == 0:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os.execv(BINARY, words)
    os.write(terminal, b"it\n")
    shown = b""
    while b"got it" not in shown:
        check(select.select([terminal], [], [], REPLY_SECONDS)[0], f"it shows {shown}")
        shown += os.read(terminal, 100)
    os.write(terminal, b"\x03")
    check_eq(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), 130, "the status after Ctrl-C")
    os.close(terminal)


def test_background_jobs_keep_the_lock_and_daemons_do_not():
    nodes = shared_cluster().nodes
    late = Path(temp_dir(), "late")
    quiet = ">/dev/null 2>&1"
    script = f"(sleep 0.2; touch {late}) {quiet} & setsid sleep 20 {quiet} & echo $!"
    status, daemon, _ = lock(nodes, "jobs", "--", "sh", "-c", script)
    check_eq((status, late.exists(), is_alive(daemon.strip())), (0, True, True), "the end")
    os.kill(int(daemon), signal.SIGKILL)


def test_a_stopped_or_killed_holder_never_overlaps_the_next():
    nodes = shared_cluster().nodes
    for blow in (signal.SIGSTOP, signal.SIGKILL):
        first = start(nodes, "job", "--ttl=2s", *writer(nodes[0], 10**6))
        pid = line_of(first)
        second = start(nodes, "job", *writer(nodes[1], 20))
        await_waiter(nodes[0], "job")
        first.send_signal(blow)
        line_of(second)
        check(not is_alive(pid), f"the first command runs beside the second after {blow.name}")
        check_eq(finish(second), (0, ""), "the second")
        first.send_signal(signal.SIGCONT)
        status, complaint = finish(first)
        if blow == signal.SIGSTOP:
            check(status == 75 and "not renewed in time" in complaint, f"{status}: {complaint}")
    with nodes[0].client() as client:
        for key in ("fenced", "bare"):
            tokens = [int(token) for token in client.call("LRANGE", key, 0, -1)]
            check_eq((len(set(tokens)), tokens), (4, sorted(tokens)), f"the writes to {key}")


def test_the_command_is_ended_when_the_lock_is_broken_or_the_guard_killed():
    nodes = shared_cluster().nodes
    for reason in ("the lock was lost", "its guard was killed"):
        process = start(
            nodes, "broken", "--ttl=3s", "--", "sh", "-c", "sleep 60 & echo $PPID $!; wait"
        )
        guard, child = line_of(process).split()
        if "guard" in reason:
            os.kill(int(guard), signal.SIGKILL)
        else:
            with nodes[0].client() as client:
                check_eq(client.call("LOCK.BREAK", "broken"), 1, "holders")
        status, complaint = finish(process)
        check(status == 75 and reason in complaint, f"{status}: {complaint}")
        check_eq((is_alive(child), info(nodes[0], "broken")), (False, None), "child and lock")


def test_the_command_is_warned_when_no_node_answers():
    node = Server().start()
    script = "trap 'echo warned; exit 0' TERM; echo ready; sleep 60 & wait"
    process = start([node], "alone", "--ttl=3s", "--", "sh", "-c", script)
    check_eq(line_of(process), "ready", "the start")
    node.kill()
    check_eq(line_of(process), "warned", "SIGTERM")
    status, complaint = finish(process)
    check(status == 75 and f"in time: 127.0.0.1:{node.port}" in complaint, f"{status}: {complaint}")


def outlast(blow, ttl_ms):
    """The holder and a waiter lose their node. The lock is kept for longer than one lease."""
    cluster = Cluster(groups=1).start()
    nodes = sorted(cluster.nodes, key=lambda node: node.number == cluster.leaders()[1])
    holder = hold(nodes, "kept", f"--ttl={ttl_ms}ms")
    token = int(line_of(holder))
    waiter = hold(nodes, "kept")
    await_waiter(nodes[2], "kept")
    nodes[0].process.send_signal(blow)
    with nodes[2].client() as client:
        check_eq(client.call("LOCK.ACQUIRE", "kept", "third", "WAIT", ttl_ms), None, "a third")
    check_eq(int(as_dict(info(nodes[2], "kept")["holders"][0])["token"]), token, "the holder")
    check_eq(finish(holder), (0, ""), "the holder's end")
    check(int(line_of(waiter)) > token, "the waiter's token")
    check_eq(finish(waiter), (0, ""), "the waiter's end")


def test_the_lock_outlasts_a_node_that_dies():
    outlast(signal.SIGKILL, 3000)


@long("src/program/verbs/lock.c", "src/program/verbs/net/ask.c")
def test_the_lock_outlasts_a_node_that_hangs():
    outlast(signal.SIGSTOP, 8000)


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
