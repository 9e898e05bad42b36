#!/usr/bin/env python3
"""The arguments in COMMAND DOCS are those of Redis, and redis-cli makes hints of them."""

import fcntl
import os
import pty
import re
import select
import shutil
import struct
import subprocess
import termios
from pathlib import Path

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import Server, Skipped, check, check_eq, later_server, run

LATER = ("redis74", "redis8", "valkey9")
# These have gained options since Redis 7.0, or Redis has described them better.
CHANGED = set(
    """bitop client|kill client|list command|getkeys command|getkeysandflags config|get geohash
    geopos georadius georadiusbymember hscan pfmerge psubscribe xinfo|stream xtrim zrank
    zrevrank""".split()
)
# These are like no server's, for the reason given.
OURS = {
    "debug": "Redis describes none of its forms.",
    "delex": "A digest is no integer.",
    "hotkeys": "It is another command than that of Redis 8.",
    "hsetex": "It has NX and XX of Valkey, which gives numfields a key spec.",
    "multi": "It has STRICT.",
    "replconf": "Redis describes none of its arguments.",
    "script|debug": "It accepts only NO.",
    "set": "A digest is no integer.",
    "xadd": "It has KEEPREF of Redis 8, but not IDMP.",
    **dict.fromkeys(
        ("zincrby", "zinter", "zinterstore", "zunion", "zunionstore"), "Scores are no integers."
    ),
}
HINT_SECONDS = 60
WATCHDOG_SECONDS = 200


def as_dict(pairs):
    return {name.decode(): value for name, value in zip(pairs[::2], pairs[1::2])}


def shape_of(arguments):
    """Leaves out the names, which differ between the versions of Redis too."""
    return [
        {
            **{field: a.get(field) for field in ("type", "token", "flags", "key_spec_index")},
            "arguments": shape_of(a.get("arguments", [])),
        }
        for a in map(as_dict, arguments)
    ]


def shapes_of(server):
    with server.client() as client:
        docs = {name: as_dict(doc) for name, doc in as_dict(client.call("COMMAND", "DOCS")).items()}
    for doc in list(docs.values()):
        docs |= {name: as_dict(sub) for name, sub in as_dict(doc.get("subcommands", [])).items()}
    return {name: shape_of(doc.get("arguments", [])) for name, doc in docs.items()}


def shapes_in(binary):
    if binary is None:
        raise Skipped("a reference server is not installed")
    server = Server(binary=binary).start()
    try:
        return shapes_of(server)
    finally:
        server.stop()


def test_the_trees_are_those_of_redis_7_0():
    ours, theirs = shapes_of(shared_cluster().nodes[0]), shapes_in(shutil.which("redis-server"))
    both = ours.keys() & theirs.keys()
    check(len(both) > 300, f"only {len(both)} commands are compared")
    differing = {name for name in both if ours[name] != theirs[name]}
    check_eq(differing ^ (both & (CHANGED | OURS.keys())), set(), "unexpectedly like or unlike")


def test_the_trees_are_those_of_later_servers():
    ours = shapes_of(shared_cluster().nodes[0])
    servers = [shapes_in(later_server(name)) for name in LATER]
    theirs = {name: [shapes[name] for shapes in servers if name in shapes] for name in ours}
    differing = {name for name in ours if theirs[name] and ours[name] not in theirs[name]}
    check_eq(differing ^ OURS.keys(), set(), "unexpectedly like or unlike")


def check_hint(program, typed, hint):
    """Types the words at the program's prompt, and waits until the hint follows them."""
    master, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 24, 400, 0, 0))
    child = subprocess.Popen(
        [program, "-p", str(shared_cluster().nodes[0].port)],
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
        env={"TERM": "xterm", "REDISCLI_HISTFILE": os.devnull},
    )
    shown = ""

    def wait_for(text):
        nonlocal shown
        while text not in re.sub(r"\x1b\[[\d;]*\w", "", shown):
            ready, _, _ = select.select([master], [], [], HINT_SECONDS)
            check(ready, f"{program} does not show {text!r}, but {shown[-500:]!r}")
            shown += os.read(master, 1 << 16).decode()

    try:
        wait_for("> ")
        os.write(master, typed.encode())
        wait_for(typed + hint)
    finally:
        child.kill()
        child.wait()
        os.close(master)
        os.close(terminal)


def check_hints(program):
    options = "[TTL ms] [WAIT ms] [SHARED] [PERMITS n] [DELAY ms] [DATA value]"
    check_hint(program, "LOCK.ACQUIRE ", f"name owner {options}")
    check_hint(program, "LOCK.ACQUIRE job ", f"owner {options}")
    check_hint(program, "SET ", "key value [NX|XX|IFEQ ifeq-value|IFNE ifne-value|")
    check_hint(program, "DOUGONG DRAIN ", "node [FORCE|UNDO]")


def test_redis_cli_shows_hints():
    check_hints(shutil.which("redis-cli"))


def test_later_versions_of_redis_cli_show_hints():
    for name in LATER:
        if later_server(name) is None:
            raise Skipped(f"{name} is not installed")
        check_hints(Path(later_server(name)).with_name("redis-cli"))


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
