#!/usr/bin/python3
"""phpredis, Valkey GLIDE and ioredis in Cluster mode work on while their cluster changes.

The programs are writers as in failover.py, whose names have the form CLIENT/JOB. Each job has its
own client object, so that a subscriber learns nothing from a writer's redirections.

    writes   adds to the sets, and reports each number that was acknowledged
    scans    scans all masters again and again, and reports how many different keys it found
    listens  subscribes to the channels, and reports each message with its channel
"""

import contextlib
import itertools
import signal
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Sequence

from failover import Site, Writer, check_nothing_lost  # It finds the modules below.
from cluster import keys_of_all_groups
from lib import Client, check_eq, long, run, wait_until
from members import Dataset, Member
from test_ioredis import NODE_OF_IOREDIS_6, node_version

WATCHDOG_SECONDS = 1500
GROWTH_SECONDS = 180
PUBLISH_SECONDS = 0.3
GROWN_NODES = 9
KEYS = 600
SCAN_COUNT = 40
# These names are spread over all slots, however many groups there are.
CHANNELS = list(keys_of_all_groups(16, "channel").values())
SETS = list(keys_of_all_groups(16, "set").values())
NODE = ("node", "cluster_user.js")
PHP = ("php", "-d", "display_errors=stderr", "cluster_user.php")
JOBS = ("writes", "scans", "listens")
# These wait for as long as a master hangs, as they do with Redis Cluster.
PATIENT = ("glide/", "-default/", "-worker/")


class ChangingSite(Site):
    hung: Member | None = None

    def settings(self) -> dict[str, object]:
        return {**super().settings(), "channels": CHANNELS, "scanCount": SCAN_COUNT}

    def sets(self) -> list[str]:
        return SETS

    def awake(self) -> list[Member]:
        return [node for node in self.living() if node is not self.hung]

    def views(self) -> list[tuple[object, object]]:
        """Returns the slots and the epochs, as each node tells them."""
        views = []
        for node in self.awake():
            with Client(node.cluster_port, password=self.password) as client:
                views.append(tuple(client.pipeline([("CLUSTER", "SLOTS"), ("CLUSTER", "INFO")])))
        return views

    def wait_spread(self) -> None:
        has_split = "--split" in self.more and len(self.nodes) == GROWN_NODES
        wanted = len(self.nodes) if self.groups > 1 or has_split else 1

        def is_spread() -> bool:
            return len({node for group, node in self.leaders().items() if group > 0}) == wanted

        wait_until(is_spread, GROWTH_SECONDS, f"{wanted} nodes lead")
        self.wait_all(lambda node: node.status()["healthy"] == 1, "healthy", GROWTH_SECONDS)


class Application:
    def __init__(self, site: ChangingSite) -> None:
        self.site = site
        self.writers: list[Writer] = []
        self.published = 0
        self.is_over = threading.Event()

    def start(self) -> None:
        Dataset(self.site.nodes[0], KEYS, 8)
        threading.Thread(target=self.publish, daemon=True).start()
        names = [f"{client}/{job}" for client in ("glide", "ioredis") for job in JOBS]
        names += ["glide-renewed/writes", "ioredis-default/listens"]
        if node_version() >= NODE_OF_IOREDIS_6:
            names.append("ioredis6-default/listens")
        self.add(NODE, *names)
        for name in ("phpredis-worker/writes", *(f"phpredis/{job}" for job in JOBS)):
            self.add(PHP, name)

    def add(self, program: Sequence[str], *names: str) -> None:
        self.writers.append(Writer(self.site, program, names))

    def close(self) -> None:
        self.is_over.set()
        for writer in self.writers:
            writer.stop()

    def publish(self) -> None:
        """Sends no message again after an error, as the clients would: it might come twice."""
        while not self.is_over.wait(PUBLISH_SECONDS):
            self.published += 1
            nodes = self.site.awake()
            commands = itertools.product(("SPUBLISH", "PUBLISH"), CHANNELS, [self.published])
            with contextlib.suppress(OSError, EOFError):
                with nodes[self.published % len(nodes)].client(seconds=3) as client:
                    client.pipeline(list(commands))

    def doing(self, job: str) -> Iterator[tuple[Writer, str]]:
        for writer in self.writers:
            for name in writer.reports:
                is_excused = self.site.hung and any(kind in name for kind in PATIENT)
                if name.endswith(job) and not is_excused:
                    yield writer, name

    def await_news(self, job: str, is_enough: Callable[[list[str]], bool]) -> None:
        for writer, name, old in [(w, n, len(w.reports[n])) for w, n in self.doing(job)]:
            writer.wait(lambda: is_enough(writer.reports[name][old:]), name)

    def check_messages(self) -> None:
        before = self.published

        def has_all(news: list[str]) -> bool:
            heard = {channel for channel, number in map(str.split, news) if int(number) > before}
            return heard == set(CHANNELS)

        self.await_news("listens", has_all)
        for writer, name in self.doing("listens"):
            twice = [said for said, count in Counter(writer.reports[name]).items() if count > 1]
            check_eq(twice[:5], [], f"messages that {name} got twice")

    def check_scans(self) -> None:
        """Only GLIDE notices slots that move during a scan. The others get one without moves."""
        counts = {}

        def has_scanned_at_rest() -> bool:
            views = self.site.views()
            if any(slots != views[0][0] for slots, _ in views):
                return False
            self.await_news("scans", lambda news: len(news) >= 2)  # The first began earlier.
            for writer, name in self.doing("scans"):
                counts[name] = writer.reports[name][0 if name == "glide/scans" else -1 :]
            return self.site.views() == views

        wait_until(has_scanned_at_rest, GROWTH_SECONDS, "the slots stay where they are")
        for name, found in counts.items():
            check_eq(set(found), {str(KEYS)}, f"keys that {name} found")

    def check_works(self, when: str) -> None:
        try:
            self.check_scans()
            self.await_news("writes", lambda news: len(news) > len(SETS))
            self.check_messages()
        except AssertionError as error:
            raise AssertionError(f"{when}: {error}") from None


def kill(site: ChangingSite, application: Application) -> None:
    node = site.leader()
    node.kill()
    application.check_works("after a kill")
    application.add(PHP, "phpredis-late-worker/writes")  # It has never seen that node as a master.
    application.await_news("writes", bool)
    node.start()
    site.wait_spread()
    application.check_works("after the killed node's return")


def restart_all(site: ChangingSite, application: Application) -> None:
    for node in site.nodes:
        check_eq(node.stop(), 0, "exit status")
        node.start()
        site.wait_healthy()
    site.wait_spread()
    application.check_works("after a rolling restart")


def hang(site: ChangingSite, application: Application) -> None:
    node = site.hung = site.leader()
    node.process.send_signal(signal.SIGSTOP)
    application.check_works("while a node hangs")
    node.process.send_signal(signal.SIGCONT)
    site.hung = None
    site.wait_spread()
    application.check_works("after the hung node's return")


def grow(site: ChangingSite, application: Application) -> None:
    while len(site.nodes) < GROWN_NODES:
        site.join()
    site.wait_spread()
    application.check_works("after the growth")


def shrink(site: ChangingSite, application: Application) -> None:
    founders, guests = site.nodes[:3], site.nodes[3:]
    for node in guests:
        founders[0].verb("drain", node.number, "--no-wait")
    site.wait_voters(founders, GROWTH_SECONDS)
    application.check_works("after the drain")
    for node in guests:
        site.remove(node)
    application.check_works("after the removal")


def check_changes(groups: int, password: str | None = None, options: Sequence[str] = ()) -> None:
    site = ChangingSite(groups, password, options=["--spread-after", "2s", *options])
    site.start().wait_spread()
    if password:
        # Commands wait while the founders hash it, which takes long on a busy machine.
        site.wait_all(lambda n: n.call("ACL", "SETUSER", "idle") == "OK", "users", GROWTH_SECONDS)
    with contextlib.closing(Application(site)) as application:
        application.start()
        application.check_works("at the start")
        for change in (kill, restart_all, hang, grow, shrink):
            change(site, application)
        counts = {job: {n: len(w.reports[n]) for w, n in application.doing(job)} for job in JOBS}
        check_nothing_lost(site, counts["writes"])
    print("  %d writes, %d scans, %d messages" % tuple(sum(counts[job].values()) for job in JOBS))


@long("src/model/data/topology", "src/node/node_topology.c", "tests/clients/cluster_user")
def test_one_group() -> None:
    check_changes(1)


@long()
def test_a_group_that_splits_with_a_password() -> None:
    check_changes(1, "secret", ["--split", "on", "--split-after", "1s"])


@long("src/command/admin/cluster_mode.c", "src/gateway/session/cluster_mode.c")
def test_sixteen_groups() -> None:
    check_changes(16)


if __name__ == "__main__":
    run(
        [test_one_group, test_a_group_that_splits_with_a_password, test_sixteen_groups],
        WATCHDOG_SECONDS,
    )
