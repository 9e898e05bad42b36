#!/usr/bin/env python3
"""The image runs alone, and with the settings of the Compose file: `make image-test`."""

import json
import os
import re
import signal
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "process"))
from certificates import must  # noqa: E402
from containers import Container, Engine  # noqa: E402
from lib import ROOT, check, check_eq, run, wait_until  # noqa: E402
from members import Dataset, check_says  # noqa: E402
from named_network import SECONDS, enter  # noqa: E402

WATCHDOG_SECONDS = 600
PASSWORD = "open sesame"
FOUNDING_SECONDS = 12  # Without --await-init, new founders would have founded by then.
# This runs beside a node, in the read-only root. Pipes make the tools use temporary files.
EVERY_VERB = """
    set -o pipefail
    serves() { until redis-cli -p $1 DBSIZE | grep -q '^[0-9]'; do kill -0 $!; sleep 0.2; done; }
    redis-cli -p 7379 SET a b
    dougong help; dougong version; dougong init; dougong status; dougong nodes; dougong groups
    dougong transactions; dougong moves; dougong locate a; dougong locks; dougong hotkeys
    dougong ring --svg /data/ring.svg; dougong copies; dougong prefer --undo; dougong verify
    dougong lock door -- true
    dougong doctor --json >/data/findings || grep -q severity /data/findings
    dougong cert --dir /data/tls --node 127.0.0.1
    dougong backup - | cat >/data/full
    dougong backup /data/more --since /data/full
    cat /data/full | dougong export - /data/dump
    cat /data/dump | dougong import - --flush
    cat /data/full | dougong restore - --flush --lock-delay 0
    for key in old new; do (umask 077; openssl rand -hex 32 >/data/$key); done
    dougong server --data /data/b --listen 127.0.0.1:7380 --http 127.0.0.1:7880 \\
        --join 127.0.0.1:7379 &
    serves 7380
    dougong drain 2; dougong remove 2 --force; wait $!
    dougong local --data /data/c --port 7400 --data-key-file /data/old &
    serves 7400
    until dougong status --connect 127.0.0.1:7400 | grep 'healthy *yes'; do sleep 0.2; done
    dougong split 1 --connect 127.0.0.1:7400; kill $!; wait $!
    set -- /data/c/*/node
    dougong rekey --data ${1%/*} --data-key-file /data/old --new-key-file /data/new
    dougong rescue --data ${1%/*} --data-key-file /data/new - --accept-loss | cat >/data/rescued
    dougong rebuild --data ${2%/*}
    dougong recover 1 2>/data/refusal || cat /data/refusal
    dougong server --data /data/d --listen 127.0.0.1:7381 --http 127.0.0.1:7881 & others=$!
    serves 7381
    redis-cli -p 7379 CONFIG SET history-time 1h; mkdir /data/deltas
    dougong backup --follow /data/deltas --every 1s & others="$! $others"
    dougong restore /data/deltas --follow --connect 127.0.0.1:7381 & others="$! $others"
    until redis-cli -p 7381 GET a | grep -qx b; do kill -0 $!; sleep 0.2; done
    dougong switchover --source 127.0.0.1:7379 --connect 127.0.0.1:7381
    kill $others; wait
"""
if "QEMU_LD_PREFIX" in os.environ:
    print("SKIPPED the command of `dougong lock`: qemu refuses PR_SET_CHILD_SUBREAPER")
    EVERY_VERB = EVERY_VERB.replace("door -- true", "--help")


def documents(name: str) -> Any:
    """Only Debian's interpreter is sure to have the module."""
    script = "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(sys.stdin))))"
    text = (ROOT / "install/container" / name).read_text()
    return json.loads(must("/usr/bin/python3", "-c", script, given=text))


def service(name: str, spec: Any) -> Container:
    check_says(spec["image"], engine.name.partition(":")[0])
    given = spec["environment"].items()
    variables = {k: re.sub(r"\$\{DOUGONG_AUTH:.*\}", PASSWORD, v) for k, v in given}
    return Container(engine, name, spec["command"], variables, spec["volumes"][0].split(":")[1])


def init(node: Container) -> None:
    node.await_log("dougong init")
    check_says(node.sh("dougong init"), "is founded")


def check_founded_once(*nodes: Container) -> None:
    for node in nodes:
        node.kill()
        node.new_volume()
    for node in nodes:
        node.spawn()
    time.sleep(FOUNDING_SECONDS)
    check(not any(node.is_healthy() for node in nodes), "empty volumes have founded a cluster")


def start(*nodes: Container, is_first: bool = False) -> None:
    for node in nodes:
        node.spawn()
    if is_first:
        init(nodes[0])
    for node in nodes:
        wait_until(node.is_healthy, SECONDS, f"{node.name} is healthy")


def wait_members(node: Container, numbers: list[int]) -> None:
    def has_them() -> bool:
        rows = json.loads(node.sh("dougong nodes --json"))
        members = [row["node"] for row in rows if row["state"] != "gone"]
        return members == numbers and json.loads(node.sh("dougong status --json"))["healthy"]

    wait_until(has_them, SECONDS, f"the members are {numbers}")


def test_one_node() -> None:
    (mount,) = engine.config["Volumes"]
    node = Container(engine, "alone", engine.config["Cmd"], {}, mount)
    node.spawn()
    check_eq(node.wait(), 2, "exit status of a node that would be open to all")
    node.args = ["server", "--insecure"]
    start(node)
    check_eq(node.sh("cat /proc/1/comm; stat -c %U /proc/1"), "dougong\ndougong", "process 1")
    check_eq(node.sh("redis-cli -p 7379 SET a b"), "OK", "SET")
    check_eq(node.sh("dougong backup - | dougong backup --verify - >&2"), "", "a backup")
    node.sh("cd /usr/share/doc; ls dougong/copyright libc6/copyright librocksdb*/copyright")
    check_says(node.sh("cat /usr/share/dougong/sbom.cdx.json"), "pkg:deb/debian/libraft-dev@")
    orphan = node.sh("sleep 1 >/dev/null 2>&1 & echo $!")
    wait_until(lambda: orphan not in node.sh("ls /proc").split(), SECONDS, "an orphan is reaped")
    watch = ["status", "--watch", "--connect", f"{node.ip}:7379"]
    watcher = Container(engine, "watcher", watch, {}, mount)
    watcher.spawn()
    watcher.await_log("healthy")
    check_eq(watcher.end(signal.SIGTERM), 128 + signal.SIGTERM, "exit status without a handler")
    node.stop()


def test_every_verb() -> None:
    """`recover` has nothing to do here; test_kubernetes.py gives it work."""
    node = Container(engine, "alone", ["server", "--listen=127.0.0.1:7379"], {}, "/data")
    start(node)
    verbs = set(re.findall(r"(?m)^  (\w+)  ", node.sh("dougong help")))
    check_eq(set(re.findall(r"dougong (\w+)", EVERY_VERB)), verbs, "the verbs that are tried")
    node.sh(EVERY_VERB)
    check_eq(node.sh("redis-cli -p 7379 GET a"), "b", "the restored key")


def test_compose() -> None:
    nodes = [service(*pair) for pair in documents("compose.yaml")[0]["services"].items()]
    start(*nodes, is_first=True)
    dataset = Dataset(nodes[0], 100, 1000)
    check_eq(nodes[1].sh("redis-cli -c -p 7479 SET a b"), "OK", "a client in Cluster mode")
    master = nodes[2].sh("redis-cli -p 7379 SENTINEL GET-MASTER-ADDR-BY-NAME any").split()
    check(master in [[node.name, "7379"] for node in nodes], f"the master is {master}")
    check_says(nodes[0].sh("env -u REDISCLI_AUTH redis-cli -p 7379 GET a"), "NOAUTH")
    for node in nodes[1:]:
        node.stop()
    wait_until(lambda: not nodes[0].is_healthy(), SECONDS, "a node without majority is unhealthy")
    nodes[0].stop()
    nodes[0].new_volume()
    start(*nodes)
    wait_members(nodes[0], [2, 3, 4])
    dataset.verify(nodes[0])
    check_founded_once(*nodes)


if __name__ == "__main__":
    if os.geteuid() != 0:
        sys.exit("test_image: only root can run containers")
    enter()
    os.umask(0o022)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:
        engine = Engine(ROOT / "build/dougong-image.tar", Path(folder))
        run([test_one_node, test_every_verb, test_compose], WATCHDOG_SECONDS)
