#!/usr/bin/env python3
"""tools/setup on imitated systems. Copies of the scripts see only a folder's files and programs."""

import io
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests/process"))

from lib import check, check_eq, run  # noqa: E402

WATCHDOG_SECONDS = 120
SCRIPTS = ("tools/setup", "tools/check-system", "tools/build-static")
REAL = """awk bash cat chmod cmp cp cut dirname grep gzip head mkdir mktemp mv pkg-config rm sed
    sha256sum sort tar""".split()
# The file `offered` has apt's exceptions, as lines of a name and a version.
MOCKS = {
    "uname": "echo Linux",
    "getconf": "[ $1 = LONG_BIT ] && echo 64 || echo glibc 2.39",
    "python3": "[ $1 != --version ] || echo Python 3.12.3",
    "meson": "echo 1.10.0",
    "ninja": "echo 1.11.1",
    "redis-server": "echo Redis server v=8.0.2",
    "id": "echo ${AS_USER:-1000}",
    "sudo": 'echo sudo >>~/calls; AS_USER=0 "$@"',
    "dpkg-query": """case $3 in
        *Package*) sed 's/$/ installed/' ~/installed ;;
        *) grep -q "^$4" ~/installed && echo installed 0.22.1-1 ;; esac""",
    "apt-cache": r"""shift; echo "$@" | awk 'NF == 2 && FILENAME != "-" { v[$1] = $2; next }
        { for (i = 1; i <= NF; i++) print $i ":\n  Candidate: " ($i in v ? v[$i] : "0.22.1-1") }
        ' ~/offered -""",
    "apt-get": r"""case $* in
        update*) echo lists >~/lists ;;
        indextargets*) cat ~/lists ;;
        --simulate*) cat ~/simulation ;;
        install*--no-remove) printf '%s\n' "$@" >>~/installed; postinst ;;
        *print-uris*) echo "'file:/pool/r/raft/libraft-dev_0.18.1_arm64.deb' name 1" ;;
        *) cat ~/build/*/apt/sources/* >>~/calls; exit 100 ;; esac""",
    "systemctl": 'echo "$@" >>~/calls',
    "apt-helper": 'echo "$5" >>~/calls; exit 100',
    **dict.fromkeys("gcc g++ git clang clang++ ld.lld redis-cli postinst".split(), ""),
}
STATIC = {"raft": "0.22.1", "lua-5.1": "5.1.5", "lua5.1-bitop": "1.0.2"}
# Each has the least version that the build takes, so the scripts must agree with meson.build.
MODULES = dict(
    re.findall(r"dependency\('(\w+)'(?:, version: '>=(.*?)')?", (ROOT / "meson.build").read_text())
)
MINT = 'ID=linuxmint\nID_LIKE="ubuntu debian"\nVERSION_CODENAME=wilma\nUBUNTU_CODENAME=noble'


class System:
    """It begins with all that a build needs, and with no package installed."""

    def __init__(self, release: str) -> None:
        self.folder = tempfile.TemporaryDirectory()
        self.root = Path(self.folder.name)
        self.write("etc/os-release", release)
        self.write("etc/apt/sources.list.d/no.list", "")
        for name in ("calls", "installed", "lists", "offered", "simulation"):
            self.write(name, "")
        for name in SCRIPTS:
            first, text = (ROOT / name).read_text().split("\n", 1)
            text = re.sub(r"/usr/(s?bin|lib/apt)\b", f"{self.root}/bin", text)
            text = re.sub(r"\{/etc,.*?\}", "/etc", text)
            self.write(name, first + "\n" + text.replace("/etc/", f"{self.root}/etc/"))
        for name, script in MOCKS.items():
            self.mock(name, script)
        for name in REAL:
            (self.root / "bin" / name).symlink_to(str(shutil.which(name)))
        for name, version in (MODULES | STATIC).items():
            self.module(name, version)

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text + "\n")
        path.chmod(0o755)

    def read(self, name: str) -> str:
        return (self.root / name).read_text().strip()

    def remove(self, *names: str) -> None:
        for name in names:
            (self.root / name).unlink()

    def mock(self, name: str, script: str) -> None:
        self.write(f"bin/{name}", f"#!/bin/sh\n{script}")

    def module(self, name: str, version: str) -> None:
        fields = f"Name: a\nDescription: a\nVersion: {version or 1}\nLibs: -l{name} -lm"
        self.write(f"lib/{name}.pc", f"libdir={self.root}/lib\n{fields}")
        self.write(f"lib/lib{name}.a", "")

    def setup(self, *words: str, status: int = 0, script: str = "tools/setup") -> str:
        env = {"HOME": self.root, "PATH": self.root / "bin", "PKG_CONFIG_LIBDIR": self.root / "lib"}
        done = subprocess.run([self.root / script, *words], env=env, capture_output=True, text=True)
        check_eq(done.returncode, status, f"the status, after {done.stdout}{done.stderr}")
        return done.stdout + done.stderr


def named_in(said: str) -> set[str]:
    return set(re.findall(r"(?m)^  (\S+)", said))


def check_says(said: str, *parts: str) -> None:
    check(all(part in said for part in parts), f"not all of {parts} are in: {said}")


def test_elsewhere_it_goes_on_or_names_all_at_once() -> None:
    system = System("ID=fedora")
    check_eq(system.setup(), "", "with all there")
    system.remove("bin/g++", "lib/libisal.pc", "lib/liblua-5.1.a")
    system.module("rocksdb", "6.11.4")
    system.module("raft", "0.22.2")
    said = system.setup(status=1)
    check_eq(named_in(said), {"g++", "libisal", "Lua", "rocksdb", "libraft"}, "what is missing")
    check_says(said, "rocksdb 7.8 or newer (found 6.11.4)")
    check_says(system.setup("deb", status=1), "needs Debian's packages")
    check_eq(system.read("calls") + system.read("lists"), "", "calls of sudo and apt")


def test_each_library_of_the_build_is_named_even_without_bash() -> None:
    system = System("ID=alpine")
    system.remove("bin/bash", "bin/gcc", "bin/getconf", *(f"lib/{name}.pc" for name in MODULES))
    said = system.setup(status=1, script="tools/check-system")
    wanted = [
        f"  {name} {MODULES[name]}".rstrip() for name in {*MODULES} - {"threads", "libcrypto"}
    ]
    check_says(said, "bash", "glibc", "libbsd", "libstemmer", "make dist", *wanted)


def test_a_wrong_platform_installs_nothing() -> None:
    system = System("ID=raspbian\nID_LIKE=debian\nVERSION_CODENAME=bookworm")
    system.mock("getconf", "echo 32")
    check_says(system.setup(status=1), "64-bit")
    system.mock("uname", "echo Darwin")
    check_says(system.setup(status=1), "needs Linux")
    check_eq(system.read("calls"), "", "calls")


def test_a_relative_goes_on_without_what_it_lacks() -> None:
    system = System(MINT)
    system.write("offered", "chromium (none)\nvalkey-server (none)\nlibraft-dev 0.18.1-1")
    system.write("etc/apt/sources.list.d/a.list", "deb file:/ppa noble main")
    own = "deb file:/mint wilma main\ndeb file:/ubuntu noble main universe"
    system.write("etc/apt/sources.list.d/official-package-repositories.list", own)
    for _ in range(2):
        said = system.setup("more")
        check_says(said, "lack chromium valkey-server;", "build/django/4.2", "without its 7.0")
    installed = set(system.read("installed").split())
    check_eq(installed & {"chromium", "libraft-dev", "haproxy"}, {"haproxy"}, "installed")
    calls = system.read("calls")
    check_eq(calls.count("sudo"), 1, "calls of sudo")
    check_says(calls, "file:/pool/r/raft/raft_0.22.1.orig.tar.gz", "deb-src file:/ubuntu noble")
    check_says(system.setup("deb", status=1), "lack libraft-dev=0.22.1")


def test_testing_takes_other_releases_from_its_mirror() -> None:
    system = System("ID=debian\nVERSION_CODENAME=forky")
    system.write("etc/apt/sources.list", "deb file:/debian testing main")
    system.setup("more")
    check_says(system.read("installed"), "libraft-dev")
    wanted = ["sudo", "deb file:/debian bookworm main", "deb-src file:/debian trixie main"]
    check_eq(system.read("calls").splitlines(), wanted, "calls")


def test_debian_12_leaves_nothing_out() -> None:
    system = System("ID=linuxmint\nID_LIKE=debian\nVERSION_CODENAME=faye\nDEBIAN_CODENAME=bookworm")
    system.write("etc/apt/sources.list.d/a.list", "deb file:/browser stable main")
    system.write("etc/apt/sources.list.d/b.list", "deb file:/debian bookworm main")
    system.write("offered", "clang (none)")
    check_says(system.setup("check", status=1), "without its 7.0")
    check_says(system.read("installed"), "\nclang\n", "libraft-dev/bookworm-backports")
    source = system.read("etc/apt/sources.list.d/dougong-backports.list")
    check_eq(source, "deb file:/debian bookworm-backports main", "the new source")


def test_make_test_needs_neither_clang_nor_clients() -> None:
    system = System("ID=fedora")
    system.remove("bin/clang", "bin/ld.lld")
    check_eq(named_in(system.setup("test")), {"ip", "openssl", "pgrep"}, "what is missing")
    check_says(system.setup("more", status=1), "clang", "javac")


def test_no_package_is_removed() -> None:
    system = System("ID=debian\nVERSION_CODENAME=trixie")
    system.write("simulation", "Remv mysql-server [8.0]\nInst mariadb-server-core (10.11)")
    check_says(system.setup("long", status=1), "would have to remove: mysql-server.")
    check_eq(system.read("installed"), "", "installed")


def test_only_new_units_are_disabled_even_after_a_failure() -> None:
    for status in (0, 1):
        system = System("ID=debian\nVERSION_CODENAME=trixie")
        system.write("etc/systemd/system/postgresql.service", "")
        system.mock("postinst", f": >~/etc/systemd/system/haproxy.service; exit {status}")
        system.setup("--packages", "long", status=status)
        check_eq(system.read("calls").splitlines(), ["sudo", "disable haproxy"], "calls")
        check(not (system.root / "bin/policy-rc.d").exists(), "services stay forbidden")


def test_another_source_is_not_built() -> None:
    system = System("ID=arch")
    system.write("build/static/v0.22.1.tar.gz", "an error page")
    check_says(system.setup(status=1), "v0.22.1.tar.gz is damaged")
    with tarfile.open(system.root / "build/static/v0.22.1.tar.gz", "w:gz") as archive:
        for name in ("raft/src/raft.c", "raft/include/raft.h.in"):
            archive.addfile(tarfile.TarInfo(name), io.BytesIO())
    check_says(system.setup(status=1), "or another source")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
