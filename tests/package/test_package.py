#!/usr/bin/env python3
"""The Debian package, from a clone of the last commit to its purge: `make package-test`.

One bare Debian builds the package. Another one is booted in a container without a network and
installs it. The tests are the steps of one story and depend on each other. In a third one a user who
has only sudo types the README's two commands. DEBIAN names the release. With MORE=1 that user also
runs `make test-more`.
"""

import json
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "process"))
from lib import ROOT, check, check_eq, die_with_parent, free_ports, run, wait_until  # noqa: E402

HOST_RELEASE = platform.freedesktop_os_release()["VERSION_CODENAME"]
RELEASE = os.environ.get("DEBIAN") or HOST_RELEASE
BASE = ROOT / "build/roots" / RELEASE
COMMAND_SECONDS = 3600
WAIT_SECONDS = 60
TEST_PACKAGES_MAX = 40  # `make test` may add so many to those of `make run`.
WATCHDOG_SECONDS = 900 + COMMAND_SECONDS
ENVIRONMENT = {
    "PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "LC_ALL": "C.UTF-8",
    "DEBIAN_FRONTEND": "noninteractive",
    "SYSTEMD_NSPAWN_TMPFS_TMP": "0",  # A container's /tmp in memory is too small for the tests.
}
CONTAINER = ["systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--link-journal=no"]
INSTALL = "apt-get install -y -q --no-install-recommends"
PEERS = "--cluster 127.0.0.1:17379,127.0.0.1:17380,127.0.0.1:17381"
DATA = "/var/lib/dougong"
AUTHORITIES = Path("/usr/local/share/ca-certificates")


def call(*words: object) -> str:
    done = subprocess.run(
        [str(word) for word in words],
        env={**os.environ, **ENVIRONMENT},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=COMMAND_SECONDS,
    )
    check(done.returncode == 0, f"{words[-1]}: status {done.returncode}\n{done.stdout[-4000:]}")
    return done.stdout.strip()


def bootstrap(work: Path) -> None:
    """Makes the bare Debian from this machine's mirror; later runs use it again."""
    wanted = [f"Codename: {HOST_RELEASE}", "Component: main", "Origin: Debian"]
    mirrors = call("apt-get", "indextargets", "--format", "$(REPO_URI)", *wanted).split()
    options = ["--variant=minbase", "--include=systemd,dbus"]
    call("debootstrap", *options, RELEASE, work / "base", *mirrors[:1])
    (work / "base").rename(BASE)


def prepare(root: Path, script: str) -> str:
    """Copies the bare Debian to root and runs the script there, with this machine's network."""
    call("cp", "-a", BASE, root)
    binds = ["--bind-ro=/etc/hosts", f"--bind={root.parent / 'exchange'}:/mnt"]
    # A network may have a certificate authority of its own, which npm must trust too.
    binds += [f"--bind-ro={AUTHORITIES}"] if AUTHORITIES.exists() else []
    script = f"export DEBIAN_FRONTEND=noninteractive; apt-get update -q; {script}"
    return call(
        *CONTAINER,
        *binds,
        "--hostname=localhost",
        "--pipe",
        "--directory",
        root,
        "sh",
        "-ec",
        script,
    )


class Machine:
    """A booted container, known by the pid of its systemd."""

    def __init__(self, pid: int) -> None:
        self.pid = pid

    def sh(self, script: str) -> str:
        return call("nsenter", "--all", "--target", self.pid, "sh", "-ec", script)

    def wait_for(self, script: str, wanted: str) -> None:
        wait_until(lambda: self.sh(f"{script} || true") == wanted, WAIT_SECONDS, script)

    def service(self, name: str) -> str:
        return self.sh(f"systemctl show --value --property {name} dougong")


def systemd_below(parent: int) -> int:
    """The pid of the container's first process, or 0 until that has become systemd."""
    words = ["pgrep", "--exact", "--parent", str(parent), "systemd"]
    return int(subprocess.run(words, capture_output=True).stdout or 0)


@contextmanager
def booted(root: Path) -> Iterator[Machine]:
    words = [*CONTAINER, "--boot", "--private-network", "--console=read-only", "-D", str(root)]
    container = subprocess.Popen(
        words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent
    )
    try:
        wait_until(lambda: systemd_below(container.pid), WAIT_SECONDS, "the container starts")
        started = Machine(systemd_below(container.pid))
        started.wait_for("systemctl is-active multi-user.target", "active")
        yield started
    finally:
        container.send_signal(signal.SIGTERM)
        container.wait(COMMAND_SECONDS)


def test_installing_starts_nothing() -> None:
    machine.sh(f"{INSTALL} /root/dougong_*.deb")
    machine.sh("dougong --version")  # Nothing but the package's dependencies is installed so far.
    check_eq(machine.service("ActiveState"), "inactive", "state of the service")
    check_eq(machine.service("UnitFileState"), "disabled", "start at boot")
    machine.sh(f"test ! -e {DATA}; {INSTALL} redis-tools man-db")


def test_systemd_accepts_the_unit() -> None:
    for unit in ("dougong", "dougong-backup-follow", "dougong-standby"):
        check_eq(machine.sh(f"systemd-analyze verify {unit}.service"), "", "complaints")
    machine.sh("dougong server --config /etc/dougong/dougong.conf --check")
    check("--cluster" in machine.sh("man dougong"), "the manual page lacks an option")


def test_the_package_lists_its_parts() -> None:
    listed = json.loads(machine.sh("cat /usr/share/dougong/sbom.cdx.json"))
    version = machine.sh("dpkg-query --show --showformat '${Version}' dougong")
    check_eq(listed["metadata"]["component"]["version"], version, "the version in the list")
    check("libraft-dev" in [part["name"] for part in listed["components"]], "libraft is missing")


def test_the_ring_library_works() -> None:
    """The example was built against the library that `make install` has installed."""
    check("without west" in machine.sh("/opt/ring-example"), "the example's output")
    check("dougong_ring_lookup" in machine.sh("man 3 dougong-ring"), "the library's manual page")
    machine.sh("ls /usr/include/dougong/ring.h /usr/lib/*/pkgconfig/dougong-ring.pc")


def test_local_answers_redis_cli() -> None:
    """The program in /opt is the one that `make install` has installed from the clone."""
    for program in ("/usr/bin/dougong", "/opt/dougong"):
        machine.sh(f"systemd-run --collect --unit local --uid nobody {program} local --data /tmp/d")
        machine.wait_for(f"redis-cli -p 7379 SET program {program}", "OK")
        machine.wait_for("redis-cli -p 7381 GET program", program)
        machine.sh("systemctl stop local")


def test_the_service_is_a_node_of_a_cluster() -> None:
    for port in (7380, 7381):
        machine.sh(
            f"systemd-run dougong server --data /srv/{port} --listen 127.0.0.1:{port} {PEERS}"
        )
    machine.sh(f"echo 'DOUGONG_OPTIONS=\"{PEERS}\"' >>/etc/default/dougong")
    machine.sh("systemctl enable --now dougong")
    machine.wait_for("redis-cli -p 7379 SET kept yes", "OK")
    check_eq(machine.sh(f"stat -c %U /proc/{machine.service('MainPID')}"), "dougong", "its user")
    owner = machine.sh(f"stat -c %U /proc/{machine.service('MainPID')}/mem")
    check_eq(owner, "root", "who may read the memory of a process that leaves no core dump")


def test_a_killed_node_is_restarted() -> None:
    machine.sh("systemctl kill --signal KILL --kill-whom main dougong")
    machine.wait_for("systemctl show --value --property NRestarts dougong", "1")
    machine.wait_for("redis-cli -p 7379 GET kept", "yes")


def test_a_restart_returns_when_the_node_serves() -> None:
    check_eq(machine.sh("systemctl restart dougong; redis-cli -p 7379 GET kept"), "yes", "a read")
    check_eq(machine.service("StatusText"), "Serving", "what systemd was told")
    machine.sh("systemctl reload dougong")
    machine.wait_for("systemctl is-active dougong", "active")


def test_a_frozen_node_is_restarted() -> None:
    machine.sh("systemctl kill --signal STOP --kill-whom main dougong")
    machine.wait_for("systemctl show --value --property NRestarts dougong", "1")
    machine.wait_for("redis-cli -p 7379 GET kept", "yes")


def test_the_service_starts_after_a_rebuild_by_root() -> None:
    machine.sh(f"systemctl stop dougong; dougong rebuild --data {DATA}")
    check_eq(machine.sh(f"find {DATA} ! -user dougong"), "", "files of other users")
    machine.sh("systemctl start dougong")
    machine.wait_for("redis-cli -p 7379 GET kept", "yes")


def test_the_units_of_the_tools_keep_a_standby() -> None:
    """The standby's unit starts first, so it finds neither a file nor a cluster."""
    connect = "--connect 127.0.0.1:7390"
    machine.sh(
        f"""
        echo 'DOUGONG_BACKUP_OPTIONS="--every 1s"' >/etc/default/dougong-backup-follow
        echo 'DOUGONG_STANDBY_OPTIONS="{connect}"' >/etc/default/dougong-standby
        systemctl start dougong-standby
        systemd-run --unit other dougong server --data /srv/other --port 7390 --await-restore
        """
    )
    machine.wait_for("redis-cli -p 7379 CONFIG SET history-time 1h history-size 64mb", "OK")
    for value in ("first", "after-a-restart"):
        machine.sh("systemctl restart dougong-backup-follow")
        machine.wait_for("redis-cli -p 7390 GET kept", "yes")
        machine.wait_for(f"redis-cli -p 7379 SET followed {value}", "OK")
        machine.wait_for("redis-cli -p 7390 GET followed", value)
        machine.sh("systemctl restart dougong-standby")
    check_eq(machine.sh(f"find {DATA}-deltas ! -user dougong -o -perm /077"), "", "open files")
    machine.sh(f"dougong restore {DATA}-deltas --promote {connect}")
    machine.wait_for("redis-cli -p 7390 SET promoted yes", "OK")
    machine.sh("systemctl stop dougong-backup-follow")
    for unit in ("dougong-standby", "dougong-backup-follow"):
        machine.wait_for(f"systemctl is-active {unit}", "inactive")
    machine.sh("systemctl stop other")


def test_an_upgrade_leaves_the_node_running() -> None:
    before = machine.service("MainPID")
    machine.sh("dpkg --install /root/dougong_*.deb")
    check_eq(machine.service("MainPID"), before, "pid of the node")
    check_eq(machine.service("UnitFileState"), "enabled", "start at boot")


def test_removal_and_purge_leave_the_data() -> None:
    pid = machine.service("MainPID")
    machine.sh(f"apt-get remove -y -q dougong; test ! -e /proc/{pid}; test ! -e /usr/bin/dougong")
    listing = f"find {DATA} -type f -printf '%u ' -exec cksum {{}} ';' | sort"
    before = machine.sh(listing)
    check(all(f"{DATA}/{name}" in before for name in ("node", "log/", "store/")), before)
    machine.sh("apt-get purge -y -q dougong; test ! -e /etc/default/dougong")
    machine.sh("test ! -e /etc/dougong/dougong.conf")
    check_eq(machine.sh(listing), before, "files after the purge")
    machine.sh("dpkg --install /root/dougong_*.deb")
    check_eq(machine.service("UnitFileState"), "disabled", "start at boot after a new install")
    machine.sh(f"echo 'DOUGONG_OPTIONS=\"{PEERS}\"' >>/etc/default/dougong")
    machine.sh("systemctl start dougong")
    machine.wait_for("redis-cli -p 7379 GET kept", "yes")


def test_exit_status_70_is_not_restarted() -> None:
    """A script stands in for the program, as it is the unit that is tested."""
    machine.sh("systemctl stop dougong; rm /usr/bin/dougong")
    machine.sh("printf '#!/bin/sh\\nexit 70\\n' >/usr/bin/dougong; chmod 755 /usr/bin/dougong")
    machine.sh("systemctl start dougong || true")
    machine.wait_for("systemctl show --value --property ExecMainStatus dougong", "70")
    machine.wait_for("systemctl show --value --property SubState dougong", "failed")


def test_a_user_with_sudo_types_the_two_commands() -> None:
    """The port is not the README's, as the container shares this machine's network."""
    port = free_ports(3)
    script = f"""
        make run PORT={port} &
        until redis-cli -p {port} SET a b 2>&1 | grep -x OK; do kill -0 $!; sleep 2; done
        kill $!
        wait
        before=$(dpkg-query --show | wc -l) began=$(date +%s)
        make test
        echo "added: $(($(dpkg-query --show | wc -l) - before)) packages"
        echo "test: $(($(date +%s) - began)) s with set-up and build"
        tools/run-tests encrypted
        {"make test-more" if os.environ.get("MORE") else ""}
        test -z "$(find . -user root)"
    """
    said = prepare(work / "newcomer", in_a_clone(script))
    for line in re.findall(r"(?m)^(?:(?:skipped|added|test|encrypted|more): |\d+ passed).*", said):
        print(f"    {line}")
    (added,) = re.findall(r"(?m)^added: (\d+) packages", said)
    check(int(added) <= TEST_PACKAGES_MAX, f"`make test` has installed {added} packages")


def in_a_clone(script: str) -> str:
    """Returns a script for root that runs this one as an ordinary user who may use sudo."""
    return f"""
        {INSTALL} git make sudo
        useradd --create-home builder
        echo 'builder ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/builder
        chown -R builder /mnt
        sudo -u builder sh -exc 'git clone file:///mnt/dougong.git ~/clone; cd ~/clone; {script}'
    """


# An ordinary user installs from a clone and builds the package, without a file of root in the clone.
BUILD = """
    sudo make install
    cc lib/example.c $(pkg-config --cflags --libs dougong-ring) -o /mnt/ring-example
    /mnt/ring-example
    make deb
    test -z "$(find . -user root)"
    cp build/dougong_*.deb /usr/local/bin/dougong /mnt
"""
DOWNLOAD = f"""
    cp /mnt/dougong_*.deb /root
    cp /mnt/dougong /mnt/ring-example /opt
    {INSTALL} --download-only /root/dougong_*.deb redis-tools man-db
"""

if __name__ == "__main__":
    if os.geteuid() != 0:
        sys.exit("test_package: only root can make and boot a container")
    BASE.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=BASE.parent) as folder:
        work = Path(folder)
        if not BASE.exists():
            bootstrap(work)
        call("git", "clone", "--bare", ROOT.as_uri(), work / "exchange/dougong.git")
        prepare(work / "builder", in_a_clone(BUILD))
        print(f"built {next(work.glob('exchange/*.deb')).name}", flush=True)
        prepare(work / "target", DOWNLOAD)
        with booted(work / "target") as machine:
            run(
                [
                    test_installing_starts_nothing,
                    test_systemd_accepts_the_unit,
                    test_the_package_lists_its_parts,
                    test_the_ring_library_works,
                    test_local_answers_redis_cli,
                    test_the_service_is_a_node_of_a_cluster,
                    test_a_killed_node_is_restarted,
                    test_a_restart_returns_when_the_node_serves,
                    test_a_frozen_node_is_restarted,
                    test_the_service_starts_after_a_rebuild_by_root,
                    test_the_units_of_the_tools_keep_a_standby,
                    test_an_upgrade_leaves_the_node_running,
                    test_removal_and_purge_leave_the_data,
                    test_exit_status_70_is_not_restarted,
                    test_a_user_with_sudo_types_the_two_commands,
                ],
                WATCHDOG_SECONDS,
            )
