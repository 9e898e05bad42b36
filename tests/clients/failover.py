"""Real clients write side by side, while each node of their cluster in turn is killed.

A writer is a program that gets the names of its clients as arguments, and their settings as JSON in
FAILOVER. Each client adds "NAME NUMBER" to one of the sets after the other, repeats that until it is
acknowledged, and then prints it.
"""

import json
import os
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import harness  # noqa: F401 (It finds the modules below.)
from certificates import HOST, node_files, path
from lib import ROOT, Server, check, check_eq, die_with_parent, free_port, temp_dir, wait_until
from members import Member, Members, facts_of

HERE = Path(__file__).resolve().parent
SECONDS = 60
RESUME_SECONDS = 2.0
ELECTION_SECONDS = 1.0  # of those. The simulator holds the cluster to it.


class Site(Members):
    """Three nodes with all their ports, and an HAProxy before them."""

    def __init__(
        self,
        groups: int,
        password: str | None = None,
        has_tls: bool = False,
        options: Sequence[str] = (),
    ) -> None:
        self.password = password
        self.has_tls = has_tls
        super().__init__(3, groups, [*options, *(["--requirepass", password] if password else [])])
        self.balancer = Balancer(self)

    def member(self, number: int) -> Member:
        node = super().member(number)
        node.http_port, node.cluster_port = free_port(), free_port()
        node.client_port = free_port() if self.has_tls else node.port
        option = "--listen-cluster-clients" + ("-tls" if self.has_tls else "")
        node.options += [option, f"{HOST}:{node.cluster_port}"]
        node.sentinel_port = free_port()
        option = "--listen-sentinel" + ("-tls" if self.has_tls else "")
        node.options += [option, f"{HOST}:{node.sentinel_port}"]
        node.options += ["--http", f"{HOST}:{node.http_port}"]
        if self.has_tls:
            node.options += ["--tls-port", str(node.client_port), *node_files()]
        return node

    def start(self) -> "Site":
        super().start()
        self.wait_serving()
        self.balancer.spawn()
        return self

    def wait_serving(self) -> None:
        def sees_all(node: Member) -> bool:
            others = node.call("SENTINEL", "SENTINELS", "mymaster")
            flags = [facts_of(row)["flags"] for row in others] if isinstance(others, list) else []
            return flags == ["sentinel"] * 2

        self.wait_all(sees_all, "all nodes serve", SECONDS)

    def settings(self) -> dict[str, object]:
        files = {"ca": "ca.crt", "cert": "app.crt", "key": "app.key"}
        return {
            "host": HOST,
            "ports": [node.client_port for node in self.nodes],
            "clusterPorts": [node.cluster_port for node in self.nodes],
            "sentinelPorts": [node.sentinel_port for node in self.nodes],
            "balancerPort": self.balancer.port,
            "password": self.password,
            "tls": {k: path(name) for k, name in files.items()} if self.has_tls else None,
            "sets": self.sets(),
        }

    def sets(self) -> list[str]:
        return [f"{{{key}}}:set" for key in self.keys.values()]


class Balancer(Server):
    """HAProxy, with the configuration of the manual."""

    def __init__(self, site: Site) -> None:
        super().__init__(shutil.which("haproxy") or "/usr/sbin/haproxy")
        text = re.search(
            r"```haproxy\n(.*?)```", (ROOT / "docs/build/connecting.md").read_text(), re.S
        )[1]
        text = text.replace(":6379", f":{self.port}")
        for node in site.nodes:
            place = f"{HOST}:{node.client_port} port {node.http_port}"
            text = text.replace(f"10.0.0.{node.number}:7379 port 7879", place)
        check("10.0.0." not in text, "the manual names other servers")
        if site.has_tls:
            text = text.replace(
                "default-server", f"default-server check-ssl ca-file {path('ca.crt')}"
            )
        Path(self.data, "haproxy.cfg").write_text(text)

    def argv(self) -> list[str]:
        return [self.binary, "-db", "-n", "100", "-f", f"{self.data}/haproxy.cfg"]


class Writer:
    def __init__(self, site: Site, program: Sequence[str], names: Sequence[str]) -> None:
        self.output = Path(temp_dir(), "output")
        self.times: dict[str, list[float]] = {name: [] for name in names}  # of acknowledgements
        self.reports: dict[str, list[str]] = {name: [] for name in names}
        with open(self.output, "wb") as errors:
            self.process = subprocess.Popen(
                [*program, *names],
                cwd=HERE,
                env={**os.environ, "FAILOVER": json.dumps(site.settings())},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
                preexec_fn=die_with_parent,
            )
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        for line in self.process.stdout:
            name, _, report = line.rstrip().partition(" ")
            self.times[name].append(time.monotonic())
            self.reports[name].append(report)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def wait(self, condition: Callable[[], bool], name: str) -> None:
        def holds() -> bool:
            status = self.process.poll()
            check(status is None, f"the program of {name} has ended with status {status}")
            return condition()

        try:
            wait_until(holds, SECONDS, f"{name} goes on")
        except AssertionError:
            print(f"the writer said: {self.output.read_text(errors='replace')[-1500:]}")
            raise

    def await_writes(self, name: str, count: int, since: float) -> list[float]:
        def later() -> list[float]:
            return [at for at in self.times[name] if at > since]

        self.wait(lambda: len(later()) >= count, name)
        return later()


def starved_seconds(pid: int) -> float:
    """The longest that one of its threads has waited for a core."""
    waits = [0.0]
    for thread in os.listdir(f"/proc/{pid}/task"):
        try:
            waits.append(
                int(Path(f"/proc/{pid}/task/{thread}/schedstat").read_text().split()[1]) / 1e9
            )
        except OSError:
            pass  # The thread has ended.
    return max(waits)


def outlast(site: Site, node: Member, writers: Sequence[Writer]) -> dict[str, float]:
    """Returns each client's longest pause. What a busy machine adds is not held against it."""
    others = [other for other in site.nodes if other is not node]
    shared = [os.getpid(), *(other.process.pid for other in others)]
    before = {pid: starved_seconds(pid) for pid in shared + [w.process.pid for w in writers]}

    def starved(pid: int) -> float:
        return max(0, starved_seconds(pid) - before[pid])

    killed = time.monotonic()
    node.kill()
    site.wait_ready(others[:1])
    elected = time.monotonic()
    pauses = {}
    for writer in writers:
        for name in writer.times:
            writer.await_writes(name, site.groups + 1, elected)
            times = writer.await_writes(name, 1, killed)
            pauses[name] = max(b - a for a, b in zip([killed, *times], times))
            excused = max(elected - killed - ELECTION_SECONDS, *map(starved, shared))
            allowed = RESUME_SECONDS + excused + starved(writer.process.pid)
            check(pauses[name] <= allowed, f"{name} paused {pauses[name]:.1f} s of {allowed:.1f} s")
    return pauses


def check_nothing_lost(site: Site, counts: dict[str, int]) -> int:
    wanted = {f"{name} {i}".encode() for name, count in counts.items() for i in range(count)}
    check_eq(wanted - set(site.nodes[0].call("SUNION", *site.sets())), set(), "lost writes")
    return len(wanted)


def check_failovers(
    site: Site, programs: dict[tuple[str, ...], list[str]], survivors: int = 0
) -> None:
    writers = [Writer(site, program, names) for program, names in programs.items()]
    spared = list(site.nodes)
    rounds = []
    try:
        while len(spared) > survivors:
            now = time.monotonic()
            for writer in writers:
                for name in writer.times:
                    writer.await_writes(name, site.groups + 1, now)
            master = spared[0].call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            node = max(spared, key=lambda n: b"%d" % n.port in (master or []))
            spared.remove(node)
            rounds.append(outlast(site, node, writers))
            node.start()
            site.wait_serving()
        counts = {name: len(times) for writer in writers for name, times in writer.times.items()}
        count = check_nothing_lost(site, counts)
    finally:
        for writer in writers:
            writer.stop()
    longest = ", ".join(f"{name} {max(r[name] for r in rounds):.2f}" for name in rounds[0])
    print(f"  {count} writes, none lost; longest pauses in s: {longest}")
