#!/usr/bin/env python3
"""What `make install` puts on a machine works without the checkout."""

import os
import re
import signal
import subprocess
from pathlib import Path

import helpers  # noqa: F401
from lib import (
    BUILD,
    ROOT,
    Server,
    Skipped,
    check,
    check_eq,
    die_with_parent,
    free_ports,
    run,
    temp_dir,
    wait_until,
)

WATCHDOG_SECONDS = 120
COMMAND_SECONDS = 60
READY_SECONDS = 40
INSTALLED = [
    "bin/dougong",
    "bin/dougong-offsite",
    "include/dougong/ring.h",
    "lib/libdougong-ring.a",
    "lib/libdougong-ring.so",
    "lib/libdougong-ring.so.0",
    "lib/libdougong-ring.so.0.1.0",
    "lib/pkgconfig/dougong-ring.pc",
    "lib/systemd/system/dougong-backup-follow.service",
    "lib/systemd/system/dougong-offsite.service",
    "lib/systemd/system/dougong-standby.service",
    "lib/systemd/system/dougong.service",
    "lib/sysusers.d/dougong.conf",
    "share/bash-completion/completions/dougong",
    "share/doc/dougong/dougong.conf",
    "share/doc/dougong/dougong.default",
    "share/doc/dougong/examples/example.c",
    "share/dougong/alerts.yml",
    "share/dougong/dashboard.json",
    "share/man/man1/dougong.1",
    "share/man/man3/dougong-ring.3",
]
EXAMPLE_SAYS = """\
apple: west, then north
cherry: west, then north
plum: west, then south
without west:
apple: north, then south
cherry: north, then south
plum: south, then north
"""


def call(words, folder, **env):
    done = subprocess.run(
        [str(word) for word in words],
        cwd=folder,
        env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", **env},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=COMMAND_SECONDS,
    )
    return done.returncode, done.stdout, done.stderr


def install(folder):
    """The prefix below folder."""
    words = ["meson", "install", "-C", ROOT / BUILD, "--no-rebuild", "--destdir", folder]
    status, out, complaint = call(words, ROOT)
    check_eq(status, 0, f"exit status of meson install ({out}{complaint})")
    (program,) = Path(folder).rglob("bin/dougong")
    return program.parent.parent


def test_all_files_are_there():
    folder = temp_dir()
    prefix = install(folder)
    found = [str(p.relative_to(prefix)) for p in prefix.rglob("*") if p.is_file()]
    found = sorted(re.sub(r"^lib/[^/]+-linux-[^/]+/", "lib/", name) for name in found)
    check_eq(found, INSTALLED, "installed files")


def test_a_cluster_runs_from_there():
    folder = temp_dir()
    program = install(folder) / "bin/dougong"
    port = free_ports(3)
    words = [str(program), "local", "--data", "data", "--port", str(port)]
    local = subprocess.Popen(
        words, cwd=folder, env={}, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent
    )
    ask = [program, "status", "--connect", f"127.0.0.1:{port}"]
    try:
        wait_until(lambda: call(ask, folder)[0] == 0, READY_SECONDS, "an answer to status")
        set_and_get = ["redis-cli", "-p", port, "SET", "k", "v"]
        wait_until(
            lambda: call(set_and_get, folder)[1] == "OK\n", READY_SECONDS, "a write that is done"
        )
    finally:
        local.send_signal(signal.SIGTERM)
        check_eq(local.wait(COMMAND_SECONDS), 0, "exit status of local")


def test_a_server_runs_from_there():
    node = Server(binary=str(install(temp_dir()) / "bin/dougong")).start()
    with node.client() as client:
        check_eq(client.call("SET", "k", "v"), "OK", "SET")
    check_eq(node.stop(), 0, "exit status")


def test_the_manual_has_every_option():
    folder = temp_dir()
    prefix = install(folder)
    page = prefix / "share/man/man1/dougong.1"
    status, text, complaint = call(["man", "--warnings", "-l", page], folder, MANWIDTH="100")
    check_eq((status, complaint), (0, ""), "exit status and complaints of man")
    program = prefix / "bin/dougong"
    listed = call([program, "--help"], folder)[1].splitlines()
    verbs = [line.split()[0] for line in listed if line.startswith("  ")]
    usage = "".join(call([program, verb, "--help"], folder)[1] for verb in verbs)
    words = {word for word in usage.split() if word.startswith("--") and word.isascii()}
    words = {word.rstrip(".,;:)") for word in words if word[2:3].isalpha()}
    check(len(words) >= 20, f"too few options in --help: {words}")
    check_eq([w for w in sorted(words) if w not in text], [], "options that man does not show")


def test_bash_completes():
    folder = temp_dir()
    script = install(folder) / "share/bash-completion/completions/dougong"
    Path(folder, "some data").mkdir()
    cases = [
        (["dougong", "lo"], ["local", "lock", "locate", "locks"]),
        (["dougong", "help", "dr"], ["drain"]),
        (["dougong", "server", "--disk"], ["--disk-reserve"]),
        (["dougong", "groups", "--c"], ["--connect", "--cacert", "--crl", "--cert"]),
        (["dougong", "local", "--data", "so"], ["some data"]),
        (["dougong", "nosuch", "--"], []),
    ]
    for words, wanted in cases:
        typed = " ".join(f"'{word}'" for word in words)
        line = (
            f"compopt() {{ :; }}; . {script}; COMP_WORDS=({typed}); COMP_CWORD={len(words) - 1}; "
            "_dougong; ((${#COMPREPLY[@]} == 0)) || printf '%s\\n' \"${COMPREPLY[@]}\""
        )
        status, out, complaint = call(["bash", "-c", line], folder)
        check_eq((status, complaint), (0, ""), f"bash behind {words}")
        check_eq(out.splitlines(), wanted, f"what completes {words}")


def test_systemd_takes_the_unit():
    folder = temp_dir()
    prefix = install(folder)
    unit = prefix / "lib/systemd/system/dougong.service"
    # Where it is installed now; the rest of the unit stays as it is.
    reload = """\nExecReload=/bin/sh -c 'kill -HUP "$$MAINPID"'\n"""
    check(reload in unit.read_text(), "the unit cannot reload")
    own = Path(folder, "dougong.service")
    own.write_text(
        re.sub(r"(?m)^ExecStart=\S+", f"ExecStart={prefix}/bin/dougong", unit.read_text())
    )
    if not Path("/run/systemd").exists() and not os.access("/run", os.W_OK):
        raise Skipped("systemd does not run here, and only root could make its folder in /run")
    status, out, complaint = call(["systemd-analyze", "verify", "--man=no", own], folder)
    check_eq((status, out + complaint), (0, ""), "systemd-analyze verify")
    for other in unit.parent.glob("dougong-*"):
        own = Path(folder, other.name)
        own.write_text(
            re.sub(r"(?m)^ExecStart=\S+/", f"ExecStart={prefix}/bin/", other.read_text())
        )
        check_eq(output(["systemd-analyze", "verify", "--man=no", own], folder), "", other.name)


def output(words, folder, **env):
    status, out, complaint = call(words, folder, **env)
    check_eq((status, complaint), (0, ""), f"exit status and complaints of {words}")
    return out


def test_the_ring_example_builds_through_pkg_config():
    folder = temp_dir()
    prefix = install(folder)
    (described,) = prefix.rglob("dougong-ring.pc")
    staged = {"PKG_CONFIG_LIBDIR": str(described.parent), "PKG_CONFIG_SYSROOT_DIR": str(folder)}
    ways = [(["cc", "-std=c99"], []), (["c++", "-xc++"], []), (["cc", "-static"], ["--static"])]
    for compiler, asked in ways:
        flags = output(["pkg-config", "--cflags", "--libs", *asked, "dougong-ring"], "/", **staged)
        source = prefix / "share/doc/dougong/examples/example.c"
        output([*compiler, "-Wall", "-Wextra", "-Wpedantic", source, *flags.split()], folder)
        said = output(["./a.out"], folder, LD_LIBRARY_PATH=str(described.parent.parent))
        check_eq(said, EXAMPLE_SAYS, f"output of the example, built by {compiler}")
        is_shared = "[libdougong-ring.so.0]" in output(["readelf", "-d", "a.out"], folder)
        check_eq(is_shared, not asked, "whether it needs the shared library by its soname")


def test_the_ring_example_of_the_manual():
    folder = temp_dir()
    Path(folder, ".local").symlink_to(install(folder))
    blocks = re.findall(r"(?ms)^```\w+\n(.*?)^```", (ROOT / "docs/build/ring.md").read_text())
    source, exports, session = blocks
    Path(folder, source.split()[1]).write_text(source)
    command, shown = session.removeprefix("$ ").split("\n", 1)
    # The description names the prefix of the build, which lies below the folder.
    staged = {"HOME": str(folder), "PKG_CONFIG_SYSROOT_DIR": str(folder)}
    check_eq(output(["sh", "-ec", exports + command], folder, **staged), shown, command)


def test_the_ring_library_exports_and_documents_its_header():
    folder = temp_dir()
    prefix = install(folder)
    header = (prefix / "include/dougong/ring.h").read_text()
    functions = sorted(re.findall(r"(dougong_ring_\w+)\(", header))
    (shared,) = prefix.rglob("libdougong-ring.so")
    symbols = ["nm", "--defined-only", "--extern-only", "--just-symbols"]
    check_eq(sorted(output([*symbols, "-D", shared], folder).split()), functions, "exported")
    static = output([*symbols, shared.with_suffix(".a")], folder).split()
    check_eq([s for s in static if not s.startswith("dougong_ring_")], [], "names without prefix")
    page = prefix / "share/man/man3/dougong-ring.3"
    text = output(["man", "--warnings", "-l", page], folder, MANWIDTH="100")
    constants = re.findall(r"(DOUGONG_RING_\w+(?= =)|DOUGONG_RING_\w+_M(?:AX|IN))", header)
    check_eq([name for name in functions + constants if name not in text], [], "not in the manual")


if __name__ == "__main__":
    run(
        [
            test_all_files_are_there,
            test_a_cluster_runs_from_there,
            test_a_server_runs_from_there,
            test_the_manual_has_every_option,
            test_bash_completes,
            test_systemd_takes_the_unit,
            test_the_ring_example_builds_through_pkg_config,
            test_the_ring_example_of_the_manual,
            test_the_ring_library_exports_and_documents_its_header,
        ],
        WATCHDOG_SECONDS,
    )
