#!/usr/bin/env python3
"""The recipes of docs/operate/offsite.md bring deltas to `rclone serve s3` on loopback, and back."""

import contextlib
import json
import os
import re
import shutil
import socket
import string
import subprocess
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
from backups.test_failing_files import attempt
from backups.test_replay import PASSWORD, Source, Tool, moment_of, new_node
from lib import BINARY, ROOT, Skipped, check, check_eq, free_port, long, run, temp_dir, wait_until
from members import VERB_SECONDS, Member, Members, check_says
from system import program

WATCHDOG_SECONDS = 900
SOURCES = "install/", "docs/operate/offsite.md", "src/program/backup/"
MANUAL = (ROOT / "docs/operate/offsite.md").read_text()
REMOTE = "offsite:backups/deltas"
RCLONE = Path(os.environ.get("DOUGONG_REFERENCES", ROOT / "build/reference"), "rclone/bin/rclone")


def block(heading: str) -> str:
    return str(re.findall(r"(?s)```\w+\n(.*?)```", MANUAL.partition(f"# {heading}\n")[2])[0])


class Site:
    """An operator's folder with the manual's files, and the folder that the server keeps."""

    def __init__(self, port: int) -> None:
        self.home, self.stored = Path(temp_dir()), Path(temp_dir(), "backups/deltas")
        self.key, self.config = self.home / "backup.key", self.home / "rclone.conf"
        self.stored.parent.mkdir()
        self.key.write_text("correct horse battery staple\n")
        config, count = re.subn(
            r"https://\S+", f"http://127.0.0.1:{port}", block("Backups at another site")
        )
        check_eq(count, 1, "endpoints")
        self.config.write_text(config)
        for target in Path(BINARY), RCLONE, ROOT / "install/dougong-offsite":
            (self.home / target.name).symlink_to(target.resolve())
        # Nothing is inherited, so rclone finds no proxy and no other remote.
        self.env = ["env", "-i", "-C", str(self.home), f"PATH={self.home}:/usr/bin:/bin"]
        self.env += [f"HOME={self.home}", f"TMPDIR={self.home}", f"RCLONE_CONFIG={self.config}"]
        self.env += ["OFFSITE_PAUSE_SECONDS=1"]

    def run(self, *words: object, status: int = 0) -> str:
        got, said = attempt(*self.env, *words)
        check_eq(got, status, f"exit status of {words} ({said})")
        return said

    def names(self) -> list[str]:
        return sorted(path.name for path in self.stored.glob("0*"))

    def restore(self, node: Member, status: int = 0) -> str:
        shutil.rmtree(self.home / "fetched", ignore_errors=True)
        script = block("Restoring").replace("10.0.1.1:7379", f"{node.address()} --flush")
        check_says(script, node.address())
        return self.run("sh", "-ec", script, status=status)


@contextlib.contextmanager
def served() -> Iterator[Site]:
    if not RCLONE.exists():
        raise Skipped("tools/setup could not install rclone")
    port = free_port()
    site = Site(port)

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    words = f"rclone serve s3 --addr 127.0.0.1:{port} --auth-key KEY,SECRET --dir-cache-time 0s"
    with Tool([*site.env, *words.split(), str(site.stored.parents[1])]):
        wait_until(listens, VERB_SECONDS, "the server")
        yield site


def unit_words(folder: Path) -> list[str]:
    unit = (ROOT / "install/dougong-offsite.service.in").read_text()
    line = re.findall(r"(?m)^ExecStart=@bindir@/(.*)", unit)[0]
    variables = dict(re.findall(r"echo (\w+)=(\S+)", block("With systemd")))
    return (
        string.Template(line)
        .substitute(variables)
        .replace("/var/lib/dougong-deltas", str(folder))
        .split()
    )


def add_cuts(source: Source, value: int, *more: object) -> None:
    """All new files have this value."""
    source.do(f"SET step {value}")
    with source.followed(*more):
        pass


@long(*SOURCES)
def test_the_last_moment_comes_back_and_a_cut_off_copy_says_so() -> None:
    source, node = Source(Members(1, 2)), new_node()
    steps: dict[Path, int] = {}
    with served() as site:
        with Tool([*site.env, *unit_words(source.folder)]) as tool:
            for step, full_every in enumerate(["1d", "1d", "10ms", "1d"]):
                add_cuts(source, step, "--key-file", site.key, "--full-every", full_every)
                steps = {file: steps.get(file, step) for file in source.files()}
                wait_until(lambda: len(site.names()) == len(steps), VERB_SECONDS, "the copy")
            add_cuts(source, 4, "--key-file", site.key)
            tool.process.terminate()
            tool.check_ends()
        files = source.files()
        source.cluster.kill_all()
        shutil.rmtree(source.folder)

        def check_restores(file: Path) -> None:
            said = site.restore(node)
            check_says(said, f"restored to the moment {moment_of(file)}")
            check_eq("cut off" in said, file != files[-1], f"the warning in {said}")
            check_eq(int(node.call("GET", "step")), steps.get(file, 4), "the value")

        # Several files travel at once, so a later one may have arrived.
        held = (site.stored / files[-2].name).rename(site.home / "held")
        check_restores(files[-3])
        held.rename(site.stored / files[-2].name)
        for file in reversed(files):
            check_restores(file)
            (site.stored / file.name).unlink()
        check_says(site.restore(node, status=1), "no full backup")


@long(*SOURCES)
def test_pruning_takes_only_old_chains_that_have_a_successor() -> None:
    source = Source(Members(1, 1))
    for full_every in "1d", "10ms", "1d":
        add_cuts(source, 1, "--full-every", full_every)
    with served() as site:

        def check_keeps_all(keep: str, folder: object = source.folder, status: int = 0) -> str:
            said = site.run(
                f"OFFSITE_KEEP={keep}", "dougong-offsite", "send", folder, REMOTE, status=status
            )
            check_eq(site.names(), wanted, "the remote's files")
            return said

        wanted = [file.name for file in source.files()]
        check_keeps_all("1ms")
        check_says(check_keeps_all("1ms", temp_dir(), status=1), "no backups")
        full = max(source.folder.glob("*.full"))
        for file in source.files():
            if file.stem < full.stem:
                file.unlink()
        check_keeps_all("30d")
        check_says(check_keeps_all("30", status=1), "unit")
        (site.stored / full.name).write_bytes(bytes(full.stat().st_size))
        check_says(check_keeps_all("1ms", status=1), "differ")
        (site.stored / full.name).unlink()
        wanted = [file.name for file in source.files()]
        check_keeps_all("1ms")
        shutil.rmtree(source.folder)
        add_cuts(source, 2)
        check_says(check_keeps_all("1ms", status=1), "another directory")


def containers(site: Site, manifest: str, node: Member) -> tuple[Path, list[list[str]]]:
    """Returns the pod's volume of deltas and its commands, with folders in place of its mounts."""
    script = "import json, sys, yaml; print(json.dumps([*yaml.safe_load_all(open(sys.argv[1]))]))"
    text = subprocess.check_output(
        ["/usr/bin/python3", "-c", script, ROOT / "install/container" / manifest]
    )
    pod = json.loads(text)[-1]["spec"]["template"]["spec"]
    volumes = {volume["name"]: Path(temp_dir()) for volume in pod["volumes"]}
    shutil.copy(site.key, volumes["key"] / "key")
    shutil.copy(site.config, volumes["rclone"])
    shutil.copy(ROOT / "install/dougong-offsite", volumes["script"])
    (volumes["secret"] / "password").write_text(node.password)
    # The image of rclone has only BusyBox.
    applets = temp_dir()
    subprocess.run([program("busybox"), "--install", "-s", applets], check=True)

    def words_of(container: Any) -> list[str]:
        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
        words = [f"{v['name']}={v['value']}" for v in container["env"] if "value" in v]
        line = " ".join([*words, *container["command"], *container.get("args", [])])
        line = re.sub(r"(?<=[ =])/\w+", lambda path: str(mounts[path[0]]), line)
        line = re.sub(r"--connect=\S+", f"--connect={node.address()}", line)
        return [f"PATH={site.home}:{applets}", *line.replace("$(REMOTE)", REMOTE).split()]

    return volumes["deltas"], [*map(words_of, pod["initContainers"] + pod["containers"])]


@long(*SOURCES)
def test_the_commands_of_the_pods() -> None:
    source, node = Source(Members(1, 1, PASSWORD)), new_node(2, PASSWORD)
    with served() as site:
        volume, (sidecar, writer) = containers(site, "kubernetes-offsite.yaml", source.node)
        source.folder = volume / "deltas"
        with Tool([*site.env, *sidecar]) as sender, Tool(
            [*site.env, *writer, "--every=1s"]
        ) as tool:
            wait_until(lambda: len(site.names()) > 2, VERB_SECONDS, "the first files")
            source.do("SET k last")
            source.cut()
            for container in tool, sender:
                container.process.terminate()
                container.check_ends()
        for words in containers(site, "kubernetes-offsite-restore.yaml", node)[1]:
            check("cut off" not in site.run(*words), "the last delta has stayed behind")
    check_eq(node.call("GET", "k"), b"last", "the last write")


run([test for name, test in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS)
