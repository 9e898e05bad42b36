#!/usr/bin/env python3
"""The start and the rolling restart of docs/operate/deploying.md are typed word for word.

Each machine has a network of its own, on a bridge that leads nowhere else, and a disposable copy
of /etc. Only sudo and systemctl are stand-ins; the second runs the unit's own command.
"""

import re
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from lib import BINARY, ROOT, Skipped, check, check_eq, long, run, temp_dir
from starting.test_manual import UNSHARE

WATCHDOG_SECONDS = 200
NETWORK = """
    mount -t tmpfs run /run
    ip link add bridge type bridge
    ip address add 10.0.0.9/24 dev bridge
    ip link set bridge up
    for n in 1 2 3; do
        ip netns add m$n
        ip link add port$n type veth peer name wire netns m$n
        ip link set port$n master bridge up
        ip -n m$n address add 10.0.0.$n/24 dev wire
        ip -n m$n link set wire up
        ip -n m$n link set lo up
    done
"""
MACHINE = """
    mkdir m$1
    cp tls/ca.crt tls/password tls/10.0.0.$1.* m$1
    cd m$1
    cp -dR /etc /run/etc$1 2>/dev/null || true  # An ordinary user cannot read all of it.
    mount --bind /run/etc$1 /etc
    rm -rf /etc/dougong /etc/group
    echo dougong:x:0: >/etc/group
    sudo() { "$@"; }
    systemctl() {
        if [ $1 = restart ]; then kill $! && wait $!; fi
        COMMAND >>log 2>&1 &
    }
"""
# A machine's shell stays, and types the recipe when its turn has come.
ON_ITS_TURN = """
    until [ -e turn ]; do sleep 0.1; done
    RECIPE
    touch restarted
"""
# While node 3 hangs, node 1 must not stop. Afterwards the other nodes take writes throughout.
TAKE_TURNS = """
    ask() {
        REDISCLI_AUTH=$(cat tls/password) redis-cli -e -p 7379 --tls --cacert tls/ca.crt -h "$@"
    }
    pid_of() { ask 10.0.0.$1 INFO server | grep -oP 'process_id:\\K\\d+'; }
    first=$(pid_of 1) third=$(pid_of 3)
    kill -STOP $third
    touch m1/turn
    until [ $(grep -c 'error: 503' said1) -ge 7 ]; do kill -0 $first; sleep 0.1; done
    kill -CONT $third
    count=0
    for n in 1 2 3; do
        before=$(pid_of $n)
        touch m$n/turn
        until [ -e m$n/restarted ]; do
            count=$((count + 1))
            [ "$(ask 10.0.0.$((n % 3 + 1)) INCR count)" = $count ]
            sleep 0.1
        done
        [ $(pid_of $n) != $before ]
    done
"""
AWAIT = """
    for try in $(seq 900); do
        STATUS 2>&1 | grep 'healthy *yes' >/dev/null && break
        sleep 0.1
    done
"""


def isolated(script: str, folder: Path) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": f"{Path(BINARY).resolve().parent}:/usr/sbin:/usr/bin:/sbin:/bin"}
    argv = [*UNSHARE, "bash", "-ec", NETWORK + script]
    return subprocess.run(
        argv,
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=WATCHDOG_SECONDS - 10,
    )


def machines_folder() -> Path:
    folder = Path(temp_dir())
    trial = isolated("true", folder)
    if trial.returncode != 0:
        raise Skipped(f"this machine does not allow the namespaces: {trial.stderr}")
    return folder


def blocks_of(heading: str) -> list[str]:
    page = (ROOT / "docs/operate/deploying.md").read_text()
    section = re.findall(rf"(?ms)^## {heading}\n(.*?)^## ", page)[0]
    return re.findall(r"(?ms)^```sh\n(.*?)^```", section)


def deploy(then_on_machines: str = "", then_outside: str = "") -> None:
    folder = machines_folder()
    make, install, use = blocks_of("Three machines")
    check("--insecure" not in install, "it needs --insecure")
    unit = (ROOT / "install/dougong.service.in").read_text()
    command = re.findall(r"(?m)^ExecStart=@bindir@/(.*)", unit)[0].replace(
        "/var/lib/dougong", "data"
    )
    command = " ".join([*re.findall(r"(?m)^Environment=(.*)", unit), command])
    script = make
    for n in (1, 2, 3):
        typed = install.replace("ME=10.0.0.1", f"ME=10.0.0.{n}") + then_on_machines
        (folder / f"machine{n}").write_text(MACHINE.replace("COMMAND", command) + typed)
        script += f"ip netns exec m{n} bash -e machine{n} {n} >said{n} 2>&1 &\n"
    script += AWAIT.replace("STATUS", use.splitlines()[0]) + use + then_outside
    done = isolated(script, folder)
    logs = "".join(log.read_text() for log in [*folder.glob("said?"), *folder.glob("m?/log")])
    check_eq(done.returncode, 0, f"status; {done.stderr} {logs}")
    lines = [" ".join(line.split()) for line in done.stdout.splitlines()]
    check("healthy yes" in lines and lines[-1] == "OK", done.stdout)
    check((folder / "tls/password").read_text().strip() not in logs, "the password is logged")


def test_the_commands_work() -> None:
    deploy()


@long("docs/operate/deploying.md", "src/cluster/members/catch_up.c", "src/node/readiness.c")
def test_a_rolling_restart_fails_no_write() -> None:
    deploy(ON_ITS_TURN.replace("RECIPE", blocks_of("A rolling restart")[0]), TAKE_TURNS)


if __name__ == "__main__":
    run([test_the_commands_work, test_a_rolling_restart_fails_no_write], WATCHDOG_SECONDS)
