#!/usr/bin/env python3
"""The start on three machines of docs/operate/deploying.md is typed word for word.

Each machine has a network of its own, on a bridge that leads nowhere else, and a disposable copy
of /etc. Only sudo and systemctl are stand-ins; the second runs the unit's own command.
"""

import re
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from lib import BINARY, ROOT, Skipped, check, check_eq, run, temp_dir
from starting.test_manual import UNSHARE

WATCHDOG_SECONDS = 100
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
    systemctl() { COMMAND >log 2>&1 & }
"""
AWAIT = """
    for try in $(seq 200); do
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


def test_the_commands_work() -> None:
    folder = machines_folder()
    page = (ROOT / "docs/operate/deploying.md").read_text()
    section = re.findall(r"(?ms)^## Three machines\n(.*?)^## ", page)[0]
    make, install, use = re.findall(r"(?ms)^```sh\n(.*?)^```", section)
    check("--insecure" not in install, "it needs --insecure")
    unit = (ROOT / "install/dougong.service.in").read_text()
    command = re.findall(r"(?m)^ExecStart=@bindir@/(.*)", unit)[0].replace(
        "/var/lib/dougong", "data"
    )
    command = " ".join([*re.findall(r"(?m)^Environment=(.*)", unit), command])
    script = make
    for n in (1, 2, 3):
        typed = install.replace("ME=10.0.0.1", f"ME=10.0.0.{n}")
        (folder / f"machine{n}").write_text(MACHINE.replace("COMMAND", command) + typed)
        script += f"ip netns exec m{n} bash -e machine{n} {n} >/dev/null\n"
    done = isolated(script + AWAIT.replace("STATUS", use.splitlines()[0]) + use, folder)
    logs = "".join(log.read_text() for log in folder.glob("m?/log"))
    check_eq(done.returncode, 0, f"status; {done.stderr} {logs}")
    lines = [" ".join(line.split()) for line in done.stdout.splitlines()]
    check("healthy yes" in lines and lines[-1] == "OK", done.stdout)
    check((folder / "tls/password").read_text().strip() not in logs, "the password is logged")


if __name__ == "__main__":
    run([test_the_commands_work], WATCHDOG_SECONDS)
