#!/usr/bin/python3
"""ZooKeeper's clients for C, Node.js and Java, and its shell.

A program in zookeeper/ takes a connect string and a login. Once it has ephemerals and watches, it
prints "kill the nodes" and waits for a line. Then it checks that it still has them, and prints "done".
"""

import os
import re
import subprocess
import threading
from pathlib import Path

from zookeeper_site import LOGIN, SECONDS, Ensemble
from lib import check, check_eq, die_with_parent, long, run, temp_dir

WATCHDOG_SECONDS = 600
PROGRAMS = Path(__file__).resolve().parent / "zookeeper"
JARS = "zookeeper curator-client curator-framework curator-recipes guava slf4j-nop".split()
CLASS_PATH = ":".join(f"/usr/share/java/{name}.jar" for name in JARS)
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]  # They make a start cheaper.
CURATOR = ["java", *JAVA_OPTIONS, "-cp", CLASS_PATH, str(PROGRAMS / "Recipes.java")]
NODE = ["node", str(PROGRAMS / "client.js")]
# What is typed into zkCli, and the pattern of what it prints.
DIALOGUE = [
    ("sync /", "Sync is OK"),  # It waits for the thread that prints events.
    ("ls /zookeeper", r"\[config, quota\]"),
    ("create /app hello", "Created /app"),
    ("create /app", "Node already exists: /app"),
    ("create -s -e /app/m-", "Created /app/m-0000000000"),
    ("create -c /app/container", "Created /app/container"),
    ("create -t 3600000 /app/ttl", "Created /app/ttl"),
    ("addWatch -m PERSISTENT /app/ttl", ""),
    ("set /app/ttl changed", ""),
    ("sync /", "Sync is OK"),
    ("removewatches /app -d", "No such watcher"),
    ("set -v 7 /app x", "version No is not valid"),
    ("get -s /app", r"hello\ncZxid.*cversion = 3.*dataLength = 5\nnumChildren = 3"),
    ("ls -R /app", "/app\n/app/container\n/app/m-0000000000\n/app/ttl"),
    ("getEphemerals /app", r"\[/app/m-0000000000\]"),
    ("getAllChildrenNumber /app", "\n3\n"),
    ("addauth digest ann:secret", ""),
    ("whoami", "digest: ann"),
    ("setAcl /app auth::cdra", ""),
    ("getAcl /app", r"'digest,'ann:\S+=\n: cdra"),
    ("set /app x", "Insufficient permission"),
    ("deleteall /app", ""),
    ("ls /", r"\[zookeeper\]"),
    ("quit", ""),
]


def c_program() -> list[str]:
    program = f"{temp_dir()}/client"
    subprocess.run(["cc", "-o", program, PROGRAMS / "client.c", "-lzookeeper_mt"], check=True)
    return [program]


def drive(ensemble: Ensemble, *programs: list[str]) -> None:
    log = Path(temp_dir(), "log")
    with log.open("a") as errors:
        children = [
            subprocess.Popen(
                [*program, ensemble.hosts, LOGIN],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
                preexec_fn=die_with_parent,
            )
            for program in programs
        ]

    def await_line(wanted: str) -> None:
        for child in children:
            watchdog = threading.Timer(SECONDS, child.kill)
            watchdog.start()
            line = child.stdout.readline()
            watchdog.cancel()
            check_eq(line, f"{wanted}\n", f"{child.args[0]} ({log.read_text()[-2000:]})")

    try:
        await_line("kill the nodes")
        ensemble.kill_each()
        for child in children:
            print(file=child.stdin, flush=True)
        await_line("done")
    finally:
        for child in children:
            child.kill()
            child.wait()


def test_c_and_node_outlast_a_restart() -> None:
    drive(Ensemble(count=1), c_program(), NODE)


@long("src/ports/front/zookeeper/", "src/ports/watches/", "tests/clients/zookeeper")
def test_c_node_and_curator_log_in_and_outlast_each_node() -> None:
    drive(Ensemble(groups=16, password="sesame"), c_program(), NODE, CURATOR)


@long("src/model/znode/")
def test_zkcli() -> None:
    said = subprocess.run(
        ["/usr/share/zookeeper/bin/zkCli.sh", "-server", Ensemble(count=1).hosts],
        input="".join(f"{typed}\n" for typed, _ in DIALOGUE),
        env={**os.environ, "CLIENT_JVMFLAGS": " ".join(JAVA_OPTIONS)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=SECONDS,
    ).stdout
    check("type:NodeDataChanged path:/app/ttl" in said, f"no event in: {said}")
    for typed, pattern in DIALOGUE:
        found = re.search(pattern, said, re.DOTALL)
        check(found, f"{typed}: no {pattern!r} in: {said}")
        said = said[found.end() :]


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
