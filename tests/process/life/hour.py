#!/usr/bin/env python3
"""An hour in the life of a cluster: it is upgraded, grows, splits, fails and switches over.

Applications use it all the while, and check at the end that nothing they were told is untrue.
`make life` runs this. It needs the history of git for 0.3.0, and root for a small disk.
"""

import argparse
import atexit
import contextlib
import sys
import time

import helpers  # noqa: F401
from certificates import path
from lib import Cost, Skipped, check, check_eq, clean_up, use_the_disk, wait_until
from life import applications
from life.regions import PATIENCE_SECONDS, Region
from load import info
from released import VERSION_0_3, binary_of
from small_disk import Disk

DISK_MIB = 1500
# Each chapter gets this part of the time, and the steady load gets the rest.
CHAPTER_SHARE = 0.06
SAMPLE_SECONDS = 5
# Compactions and the log make these figures go up and down, so they may rise by so much.
GROWTH = {"memory": (1.05, 8), "descriptors": (1.05, 8), "disk": (1.1, 32)}


class Life:
    def __init__(self, minutes, stack):
        self.seconds = 60 * minutes
        self.began = time.monotonic()
        self.stack = stack
        self.disk = None
        with contextlib.suppress(Skipped):
            self.disk = stack.enter_context(Disk(DISK_MIB))
        old = binary_of(VERSION_0_3)
        self.east = Region("east", old, 4)
        self.west = Region("west", old, 2, ["--await-restore"])
        self.source = self.east
        self.applications = []
        self.tools = []
        self.lost = []

    def nodes(self):
        """Applications know all nodes of the source, also those that do not run."""
        return self.source.nodes

    def workers(self):
        return [worker for application in self.applications for worker in application.workers]

    def add(self, *kinds):
        for kind in kinds:
            self.applications.append(kind(self))
            for worker in self.applications[-1].workers:
                worker.start()

    def copy(self, source, standby):
        self.tools.append(self.stack.enter_context(source.write_deltas()))
        self.tools.append(self.stack.enter_context(standby.follow(source)))

    def watch(self):
        for application in self.applications:
            for worker in application.workers:
                check(worker.failure is None, f"{type(application).__name__}: {worker.failure!r}")
        for node in self.east.nodes + self.west.nodes:
            check(node.is_running() or node in self.lost, f"a node has ended: {node.said()}")
        for tool in self.tools:
            check(tool.process.poll() is None, f"a tool has ended: {tool.output.read_text()}")

    def serve(self, seconds):
        """Returns after that time, and once each worker has made a further step."""
        end = time.monotonic() + seconds
        before = [worker.steps for worker in self.workers()]

        def has_served():
            self.watch()
            time.sleep(0.2)
            steps = [worker.steps for worker in self.workers()]
            return time.monotonic() >= end and all(a > b for a, b in zip(steps, before))

        wait_until(has_served, max(seconds, 0) + PATIENCE_SECONDS, "each application goes on")

    def wait_for_standby(self):
        standby = self.west if self.source is self.east else self.east
        began = time.monotonic()

        def is_current():
            return info(standby.living()[0])["standby_age_ms"] < 1000 * (time.monotonic() - began)

        wait_until(is_current, PATIENCE_SECONDS, "the standby has a later moment")

    def longest_pause(self):
        """Returns the text for the longest time without a step since the last call."""
        pauses = []
        for application in self.applications:
            for worker in application.workers:
                pauses.append((worker.longest_pause, type(application).__name__.lower()))
                worker.longest_pause = 0
        return "the longest pause was {:.1f} s, of the {}".format(*max(pauses))

    def show_logs(self):
        for region in self.east, self.west:
            for node in region.nodes:
                print(f"  {region.name} {node.number} said: {node.said()[-600:]}")
        for tool in self.tools:
            print(f"  {tool.process.args[1]} said: {tool.output.read_text()[-600:]}")

    # ---- chapters --------------------------------------------------------------------------------

    def found_on_the_last_release(self):
        if self.disk is not None:
            self.east.nodes[1].data = self.disk.data
        self.east.start()
        self.east.nodes[0].call("CONFIG", "SET", "history-time", "5m", "history-size", "64mb")
        for node in self.west.nodes:
            node.start()
        self.add(applications.Values, applications.Queue, applications.Bank)
        self.add(applications.Locks, applications.Znodes)
        self.copy(self.east, self.west)
        self.tools[-1].wait_said("and follows")

    def upgrade_both_clusters(self):
        self.west.upgrade()
        self.east.upgrade()

    def add_documents_and_series(self):
        self.add(applications.Documents, applications.Sensors)

    def grow_to_six_nodes(self):
        for _ in range(3):
            self.east.join()
        wait_until(
            lambda: all(info(node)["groups_voting"] > 0 for node in self.east.nodes),
            PATIENCE_SECONDS,
            "each node votes",
        )
        self.east.wait_settled()

    def split_groups(self):
        for group in 1, 3:
            self.east.verb("split", group)
            self.east.wait_settled()

    def lose_a_node_for_good(self):
        node = self.east.nodes[0]
        self.lost.append(node)
        node.kill()
        self.east.wait_placed(
            lambda row: node.number not in row["voting"] and len(row["voting"]) >= 3,
            "its copies are made anew",
            PATIENCE_SECONDS,
        )
        self.east.verb("remove", node.number)
        self.east.wait_settled()

    def fill_a_disk(self):
        if self.disk is None:
            raise Skipped("only root can mount a small disk")
        node = self.east.nodes[1]
        self.disk.fill()
        wait_until(lambda: info(node)["disk_full"] == 1, 60, "the node notices its full disk")
        self.serve(self.seconds * CHAPTER_SHARE / 2)
        self.disk.empty()
        self.east.wait_for_doctor()

    def switch_over(self):
        source = ["--source", self.east.addresses(), "--source-tls"]
        source += ["--source-cacert", path("ca.crt"), "--source-cert", path("app.crt")]
        self.west.verb("switchover", *source, "--source-key", path("app.key"))
        self.source = self.west
        self.copy(self.west, self.east)

    def stop_growing(self):
        """The first third lets caches fill. The last may need hardly more than the second."""
        nodes = [(region, node) for region in (self.east, self.west) for node in region.living()]
        samples = []
        while time.monotonic() < self.began + self.seconds or len(samples) < 3:
            self.serve(SAMPLE_SECONDS)
            samples.append([node.usage() for _, node in nodes])
        third = len(samples) // 3
        growing = []
        for at, (region, node) in enumerate(nodes):
            texts = []
            for kind, (name, (factor, slack)) in enumerate(GROWTH.items()):
                figures = [sample[at][kind] for sample in samples]
                before, after = max(figures[third:-third]), max(figures[-third:])
                texts.append(f"{name} {before} -> {after}")
                if after > before * factor + slack:
                    growing.append(f"{name} of {region.name} {node.number}")
            print(f"    {region.name} {node.number}: {', '.join(texts)}")
        check_eq(growing, [], "what still grows")

    def find_all_that_was_acknowledged(self):
        for worker in self.workers():
            worker.must_end = True
        for worker in self.workers():
            worker.join(60)
            check(not worker.is_alive(), "an application hangs")
        self.watch()
        with self.source.living()[0].client() as client:
            for application in self.applications:
                print(f"    {application.check(client)}")

    def satisfy_verify_and_the_doctor(self):
        for region in self.west, self.east:
            print(f"    {region.name}: {region.verb('verify').splitlines()[-1]}")
            region.wait_for_doctor()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=60, help="fewer are too few for caches")
    minutes = parser.parse_args().minutes
    use_the_disk()
    atexit.register(clean_up)
    passed = failed = 0
    with contextlib.ExitStack() as stack:
        life = Life(minutes, stack)
        changes = [life.found_on_the_last_release, life.upgrade_both_clusters]
        changes += [life.add_documents_and_series, life.grow_to_six_nodes, life.split_groups]
        changes += [life.lose_a_node_for_good, life.fill_a_disk, life.switch_over]
        checks = [life.find_all_that_was_acknowledged, life.satisfy_verify_and_the_doctor]
        for chapter in *changes, life.stop_growing, *checks:
            name, cost, began = chapter.__name__, Cost(), time.monotonic()
            try:
                chapter()
                if chapter in changes:
                    life.wait_for_standby()
                    life.serve(began + life.seconds * CHAPTER_SHARE - time.monotonic())
                pause = "" if chapter in checks else f"; {life.longest_pause()}"
                print(f"ok {name} ({cost}){pause}", flush=True)
                passed += 1
            except Skipped as reason:
                print(f"SKIPPED {name}: {reason}", flush=True)
            except (AssertionError, OSError, EOFError, RuntimeError) as error:
                print(f"FAIL {name}: {error!r}", flush=True)
                failed += 1
                if chapter in changes:
                    break
        if failed:
            life.show_logs()
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
