#!/usr/bin/env python3
"""The manifests and the manual's recipes work with the real controllers: `make kubernetes-test`."""

import base64
import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "process"))
from certificates import must  # noqa: E402
from containers import Container, Engine  # noqa: E402
from control_plane import PROGRAMS, SECONDS, ControlPlane  # noqa: E402
from kubelet import MISSING_TAG, Kubelet, Pod  # noqa: E402
from lib import ROOT, check, check_eq, run, temp_dir, wait_until  # noqa: E402
from members import Dataset, check_says  # noqa: E402
from named_network import enter  # noqa: E402

WATCHDOG_SECONDS = 3600
# What must not happen would have happened by then, such as a founding or the end of a hook.
QUIET_SECONDS = 15
MANUAL = "docs/operate/containers.md"
REFERENCE = "docs/reference/kubernetes.md"
MANIFEST = "install/container/kubernetes.yaml"
ROLLING_COMMIT = "f03ea22c"  # Its manifest leaves updates to Kubernetes.


def block(page: str, heading: str, index: int = 0) -> str:
    section = (ROOT / page).read_text().partition(f"# {heading}\n")[2]
    return str(re.findall(r"(?s)```sh\n(.*?)```", section)[index]).replace("\\\n", "")


class Site(Kubelet):
    """A namespace, and its operator's copy of the manifests."""

    def __init__(self, namespace: str, groups: int) -> None:
        super().__init__(plane, engine, namespace)
        self.folder = Path(temp_dir())
        self.groups = groups
        self.is_guarded = False
        self.acknowledged: list[str] = []
        (self.folder / MANIFEST).parent.mkdir(parents=True)
        must("cp", *(ROOT / MANIFEST).parent.glob("*.yaml"), (self.folder / MANIFEST).parent)
        self.set_manifest((ROOT / MANIFEST).read_text())

    def set_manifest(self, text: str) -> None:
        """Small files and a short wait only save time."""
        options = ["server", f"--groups={self.groups}", "--disk-reserve=4mb", "--log-size=64mb"]
        text = text.replace("- server\n", "- " + "\n            - ".join(options) + "\n")
        (self.folder / MANIFEST).write_text(text.replace("ReadySeconds: 30", "ReadySeconds: 2"))

    def type(self, script: str) -> str:
        """Returns the last line's output. Only a real kubelet could serve `exec` and `logs`."""
        kubectl = f'kubectl() {{ {shlex.join(plane.kubectl(self.namespace))} "$@"; }}'
        for line in script.splitlines():
            if found := re.match(r"kubectl exec dougong-(\d) -- (.*)", line):
                said = self.node(int(found[1])).sh(found[2])
            elif found := re.match(r"kubectl logs \w+/(\S+)", line):
                said = self.pod(found[1]).log()
            else:
                argv = ["bash", "-c", f"set -eo pipefail; exec 2>&1; {kubectl}; {line}"]
                done = subprocess.run(
                    argv, cwd=self.folder, capture_output=True, text=True, timeout=SECONDS
                )
                said = done.stdout
                check(done.returncode == 0, f"{line}: {said}")
        return said

    def wait(self, condition: Callable[[], object], what: str) -> None:
        def holds() -> bool:
            check(not self.errors, "\n".join(self.errors))
            if condition():
                return True
            time.sleep(1)
            return False

        wait_until(holds, SECONDS, what)

    def named(self, pattern: str) -> list[Pod]:
        return [p for p in self.pods.values() if re.match(pattern, p.name) and not p.is_gone]

    def nodes(self) -> list[Pod]:
        return self.named(r"dougong-\d$")

    def pod(self, pattern: str) -> Pod:
        self.wait(lambda: any(p.reported for p in self.named(pattern)[-1:]), f"{pattern} runs")
        return self.named(pattern)[-1]

    def node(self, ordinal: int) -> Pod:
        return self.pod(f"dougong-{ordinal}$")

    def found(self) -> Dataset:
        self.type(block(MANUAL, "Kubernetes"))
        self.settle(3)
        return Dataset(self.node(0), 100, 1000)

    def settle(self, count: int, options: str = "") -> None:
        """Waits until so many pods are up to date, and are the members of a healthy cluster."""

        def ask(verb: str) -> Any:
            return json.loads(self.node(0).sh(f"dougong {verb} --json {options} || :") or "{}")

        def is_settled() -> bool:
            seen = self.call("GET", "statefulsets/dougong", group="apps")
            fields = "replicas", "updatedReplicas", "availableReplicas"
            return (
                seen["status"].get("observedGeneration") == seen["metadata"]["generation"]
                and all(seen["status"].get(field) == count for field in fields)
                and [pod.is_ready() for pod in self.nodes()] == [True] * count
                and [r["state"] for r in ask("nodes") if r["state"] != "gone"] == ["member"] * count
                and ask("status").get("healthy")
                and ask("moves") == []
            )

        self.wait(is_settled, f"{count} pods have settled")

    def on_stop(self, pod: Pod) -> None:
        if "this node was removed" in pod.log().rpartition(" ready ")[2]:
            return  # It has ended by itself, and its container is just going.
        running = [p for p in self.nodes() if p.is_running() and not p.is_silent]
        fit = [p.name for p in running if p.has_started or p.passes("startupProbe")]
        if self.is_guarded and pod.name in fit and len(fit) < max(len(self.nodes()), 3):
            self.errors.append(f"{pod.name} is stopped while only {fit} are fit")

    def write(self) -> None:
        while self.is_guarded:
            for pod in [pod for pod in self.nodes() if pod.is_ready() and not pod.is_silent]:
                key = f"written:{len(self.acknowledged)}"
                with contextlib.suppress(OSError, EOFError, AssertionError), pod.client(5) as link:
                    if link.call("SET", key, "yes") == "OK":
                        self.acknowledged.append(key)
            time.sleep(0.5)

    @contextlib.contextmanager
    def keeping_majorities(self) -> Iterator[None]:
        self.is_guarded = True
        self.begin(self.write)
        try:
            yield
        finally:
            self.is_guarded = False
        keys = list(self.acknowledged)
        check_eq(self.node(0).call("EXISTS", *keys), len(keys), "acknowledged writes")

    def crash(self, ordinal: int) -> Pod:
        pod = self.node(ordinal)
        pod.is_down = True
        pod.kill()
        self.wait(lambda: not pod.is_ready(), f"{pod.name} is not ready")
        return pod

    def check_stay(self, *pods: Pod) -> None:
        time.sleep(QUIET_SECONDS)
        for pod in pods:
            check(pod.is_running() and not pod.is_deleted(), f"{pod.name} was taken")

    def check_drain_waits(self, machine: str) -> None:
        budget = "kubectl wait --for=jsonpath='{.status.disruptionsAllowed}'=0 pdb/dougong"
        self.type(f"{budget} --timeout={SECONDS}s")
        argv = [*plane.kubectl(self.namespace), "drain", machine]
        with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as drain:
            is_refused = any(b"disruption budget" in line for line in drain.stdout or [])
            drain.kill()
        check(is_refused, f"{machine} was drained")
        self.type(f"kubectl uncordon {machine}")


@contextlib.contextmanager
def new_site(namespace: str, groups: int = 1) -> Iterator[Site]:
    site = Site(namespace, groups)
    try:
        yield site
        check(not site.errors, "\n".join(site.errors))
    finally:
        site.close()


def test_names_and_a_restart_of_all() -> None:
    with new_site("names") as site:
        dataset = site.found()
        login = base64.b64encode(f"default:{site.node(0).password}".encode()).decode()
        wget = f"wget -q -O - --header 'Authorization: Basic {login}'"
        client = site.pod("dougong-controller")
        for name in "dougong", "dougong-nodes", "dougong-1.dougong-nodes":
            for rest in "", ".names", ".names.svc", f".{site.domain}", f".{site.domain}.":
                check_says(client.sh(f"{wget} http://{name}{rest}:7879/api/status"), "healthy")
        check_says(client.sh(f"! {wget} --header 'Host: other' http://dougong:7879/ 2>&1"), "421")
        check(site.node(0).passes("livenessProbe"), "the pod would be restarted")
        site.crash(1)
        site.type("kubectl delete pods --all")
        site.settle(3)
        dataset.verify(site.node(1))
        site.type("kubectl delete --cascade=foreground statefulset dougong")
        site.type(f"kubectl apply -f {MANIFEST}")
        site.settle(3)
        dataset.verify(site.node(2))


def test_updates_and_drains_wait_for_a_pod_that_is_down() -> None:
    with new_site("down") as site:
        site.found()
        with site.keeping_majorities():
            site.type("kubectl drain machine-0")
            site.type("kubectl set image statefulset/dougong dougong=localhost/dougong:2")
            site.wait(lambda: "update waits" in site.pod("dougong-con").log(), "the update waits")
            site.check_drain_waits("machine-1")
            site.check_stay(site.node(1), site.node(2))
            site.type("kubectl uncordon machine-0")
            site.settle(3)
            others = site.node(0), site.node(1)
            site.type(f"kubectl set image statefulset/dougong dougong=dougong{MISSING_TAG}")
            site.wait(lambda: any(not p.process for p in site.nodes()), "a pod lacks its image")
            site.check_stay(*others)
            site.type("kubectl rollout undo statefulset/dougong")
            site.settle(3)


def test_a_drain_waits_for_a_machine_whose_loss_is_not_noticed() -> None:
    with new_site("silent") as site:
        site.found()
        lost, drained, other = site.node(2), site.node(1), site.node(0)
        with site.keeping_majorities():
            lost.is_silent = True
            lost.signal(signal.SIGSTOP)
            site.begin(lambda: check_says(site.type("kubectl drain machine-1"), "drained"))
            site.wait(lambda: drained.is_in_hook, "the budget allows the eviction")
            site.check_stay(other)
            check_eq(drained.call("SET", "a", "b"), "OK", "a write at the evicted pod")
            lost.is_silent = False
            lost.signal(signal.SIGCONT)
            site.wait(lambda: drained.is_gone, "the drain ends")
            site.type("kubectl uncordon machine-1")
            site.settle(3)


def test_updates_and_drains_wait_for_a_pod_that_catches_up() -> None:
    with new_site("behind") as site:
        site.found()
        others = site.node(1), site.node(2)
        dataset = Dataset(others[0], 1000, 20_000, "large")
        with site.keeping_majorities():
            site.has_slow_links = True
            site.type("kubectl delete pvc/data-dougong-0 --wait=false")
            site.type("kubectl delete pod/dougong-0")
            site.type("kubectl rollout restart statefulset/dougong")
            site.wait(lambda: site.node(0).passes("readinessProbe"), "the new node serves")
            site.check_drain_waits("machine-2")
            site.check_stay(*others)
            site.has_slow_links = False
            site.node(0).shape("delete")
            site.settle(3)
        dataset.verify(site.node(0))


def test_shrinking_and_growing() -> None:
    def scale(count: int) -> None:
        site.type(f"kubectl scale statefulset dougong --replicas={count}")

    with new_site("scale", groups=16) as site:
        dataset = site.found()
        with site.keeping_majorities():
            scale(5)
            site.settle(5)
            leaving = site.node(3), site.node(4)
            scale(3)
            site.settle(3)
            for pod in leaving:
                check_says(pod.log(), "was removed from the cluster")
            dataset.verify(site.node(0))
            scale(5)
            site.settle(5)
            # Without the controller no node is removed, and its operator then thinks again.
            site.type("kubectl delete --cascade=foreground deployment dougong-controller")
            scale(3)
            site.check_stay(site.node(0))
            scale(5)
            site.settle(5)
            site.crash(4)
            site.type(f"kubectl apply -f {MANIFEST}")
            site.settle(3)
            scale(5)
            site.settle(5)
        # Two nodes are missing at once, so some groups wait for their volumes.
        scale(0)
        site.wait(lambda: not site.nodes(), "all pods are gone")
        scale(3)
        site.check_stay(*map(site.node, range(3)))
        scale(5)
        site.settle(5)
        dataset.verify(site.node(4))


def test_backup_and_restore() -> None:
    with new_site("backup") as site:
        dataset = site.found()
        check_says(site.type(block(MANUAL, "Backups")), "100 keys")
        check_says(site.type(block(MANUAL, "Restoring")), "OK, encrypted and authentic")
        first, init, rest = block(MANUAL, "Restoring", 1).partition("kubectl exec")
        site.type(first)
        time.sleep(QUIET_SECONDS)
        check_says(site.node(0).log(), "run `dougong init`")
        founding, _, rest = (init + rest).partition("\n")
        check_says(site.type(founding), "is founded")
        check(not any(pod.passes("readinessProbe") for pod in site.nodes()), "it is open")
        # A backup of the empty cluster would be the newest.
        check(site.node(0).execute("dougong", "backup", "/data/x").returncode, "it was backed up")
        check_says(site.type(rest), "restored 100 keys")
        site.settle(3)
        dataset.verify(site.node(2))


def test_recover() -> None:
    with new_site("recover", groups=16) as site:
        dataset = site.found()
        dataset.verify(site.node(0))
        for ordinal in 1, 2:
            site.crash(ordinal).is_silent = True
        # The dry run exits with 1.
        site.type(block(MANUAL, "A lost majority").replace("3\n", "3 | grep 'may be lost'\n"))
        site.settle(3)
        dataset.verify(site.node(2))


def test_from_the_rolling_manifest() -> None:
    """DOUGONG_BEFORE may name the program of the old pods."""
    with new_site("earlier") as site:
        old = must("git", "-C", ROOT, "show", f"{ROLLING_COMMIT}:{MANIFEST}")
        if "DOUGONG_BEFORE" in os.environ:
            site.programs["dougong:old"] = Path(os.environ["DOUGONG_BEFORE"])
        site.set_manifest(old.replace("localhost/dougong", "dougong:old"))
        dataset = site.found()
        with site.keeping_majorities():
            site.crash(0)
            site.set_manifest((ROOT / MANIFEST).read_text())
            site.type(block(REFERENCE, "From an earlier manifest"))
            site.settle(3)
        dataset.verify(site.node(0))


def test_tls() -> None:
    with new_site("shop") as site:
        certify, _, rest = block(REFERENCE, "TLS").partition("\n")
        maker = Container(engine, "maker", ["-ec", f"cd /data; {certify}"], {}, "/data")
        maker.entrypoint = ["sh"]
        maker.spawn()
        check_eq(maker.wait(SECONDS), 0, "exit status of cert")
        site.type(f"cp -r {maker.data}/tls .\n{rest}")
        options = "--tls --cacert /tls/ca.crt"
        site.type(block(MANUAL, "Kubernetes").replace("status\n", f"status {options}\n"))
        site.settle(3, options)
        check_says(site.type(block(MANUAL, "Backups")), "0 keys")
        for count in 4, 3:
            site.type(f"kubectl scale statefulset dougong --replicas={count}")
            site.settle(count, options)
        pod = site.node(0)
        pod.variables += re.findall(r"`(HEALTH_URL=.*?)`", (ROOT / MANUAL).read_text())
        check(pod.is_healthy(), "the image's own health check fails")
        site.type("kubectl drain machine-2\nkubectl rollout restart statefulset/dougong")
        site.wait(lambda: "a majority needs" in site.pod("dougong-con").log(), "the update waits")
        # kubectl 1.34 may wait for ever for an object that has already been made anew.
        site.type("kubectl delete pvc/data-dougong-2 pod/dougong-2 --wait=false")
        site.type("kubectl uncordon machine-2")
        site.settle(3, options)


def test_the_api_takes_the_offsite_manifests() -> None:
    """The image of rclone is not at hand, so test_offsite.py runs the commands of these pods."""
    folder = Path(temp_dir())
    (folder / "install").symlink_to(ROOT / "install")
    (folder / "rclone.conf").touch()
    kubectl = shlex.join([*plane.kubectl("default"), "--dry-run=server"])
    for index in 0, 1:
        script = block("docs/operate/offsite.md", "In Kubernetes", index)
        must("env", "-C", folder, "sh", "-ec", script.replace("kubectl", kubectl))


if __name__ == "__main__":
    if os.geteuid() != 0 or not (PROGRAMS / "kubectl").exists():
        sys.exit("test_kubernetes: this needs root, and micromamba for `make kubernetes-test`")
    enter()
    os.umask(0o022)
    with tempfile.TemporaryDirectory(dir=ROOT / "build", ignore_cleanup_errors=True) as folder:
        engine = Engine(ROOT / "build/dougong-image.tar", Path(folder))
        plane = ControlPlane(Path(folder))
        run(
            [
                test_names_and_a_restart_of_all,
                test_updates_and_drains_wait_for_a_pod_that_is_down,
                test_a_drain_waits_for_a_machine_whose_loss_is_not_noticed,
                test_updates_and_drains_wait_for_a_pod_that_catches_up,
                test_shrinking_and_growing,
                test_backup_and_restore,
                test_the_api_takes_the_offsite_manifests,
                test_recover,
                test_from_the_rolling_manifest,
                test_tls,
            ],
            WATCHDOG_SECONDS,
        )
