#!/usr/bin/env python3
"""No backlog in the tree's group disturbs a session or a lease, or keeps that of a dead client.

There is a long test for each load of backlog.py. BACKLOG_SECONDS sets their length, from 10 on:

    BACKLOG_SECONDS=10 tests/process/zookeeper/test_zookeeper_backlog.py beside_crowd
"""

import os
import select
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial, update_wrapper
from typing import Any, Callable, Iterator

import helpers  # noqa: F401
import zk
from backlog import KINDS, NEAR, PATIENCE_SECONDS, Backlog, Site, check_served
from lib import Client, check, check_eq, long, run, some_in_a_proof, wait_until

SECONDS = float(os.environ.get("BACKLOG_SECONDS", 30))
SESSION_SECONDS, LEASE_SECONDS = 4, 2
# ZooKeeper ends a session up to 2 s late. Each bound has one more second for a busy machine.
SESSION_END_SECONDS, LEASE_END_SECONDS = SESSION_SECONDS + 3, LEASE_SECONDS + 2
USER, PASSWORD = "bystander", "secret"
SHARED, ORPHAN = NEAR + "shared", NEAR + "orphan"


class Bystanders:
    """Each client has a thread, which repeats one step and notes what harm ends it."""

    def __init__(self, site: Site, has_users: bool) -> None:
        self.site = site
        self.has_users = has_users
        self.harms: list[str] = []
        self.steps: dict[str, int] = {}
        self.told: dict[str, float] = {}  # when each has learnt of a death
        self.writes: list[tuple[float, float]] = []  # when each has begun and ended
        self.waiting: list[str] = []
        self.over = threading.Event()
        if has_users:
            rules = ["on", f">{PASSWORD}", "~*", "+@all", "-@admin"]
            check_served([site.leader().call("ACL", "SETUSER", USER, *rules)])

    def repeat(self, name: str, step: Callable[[], None], gap: float, end: threading.Event) -> None:
        def work() -> None:
            try:
                began = time.monotonic()
                while not end.wait(began + gap - time.monotonic()):
                    began = time.monotonic()
                    step()
                    self.steps[name] += 1
            except (OSError, EOFError, AssertionError) as error:
                self.harms.append(f"{name}: {error}")

        self.steps[name] = 0
        threading.Thread(target=work, daemon=True).start()

    def session(self, at: int, seconds: int) -> zk.Client:
        client = zk.Client(self.site.zk_ports[at], seconds * 1000)
        if self.has_users:
            client.ok(zk.auth(f"{USER}:{PASSWORD}"))
        return client

    def connection(self, at: int) -> Client:
        client: Client = self.site.nodes[at].client(PATIENCE_SECONDS)
        if self.has_users:
            check_served([client.call("AUTH", USER, PASSWORD)])
        return client

    def keep_session(self, at: int, seconds: int, is_active: bool) -> None:
        """Like Java's client, it pings after a third of the timeout, and gives up after two."""
        name = f"{'active' if is_active else 'idle'} session at {at + 1}"
        client = self.session(at, seconds)
        path = client.ok(zk.create("/alive", mode=zk.EPHEMERAL_SEQUENTIAL))
        self.waiting.append(name)
        if client.call(zk.get("/orphan", watch=True)).error == zk.NO_NODE:
            self.told[name] = time.monotonic()
        sent = asked = heard = time.monotonic()

        def hear_one() -> None:
            nonlocal sent, asked, heard
            while not client.buffer and not select.select([client.socket], [], [], 0.05)[0]:
                now = time.monotonic()
                check(now < heard + seconds * 2 / 3, "silence")
                if is_active and not client.pending and now > sent + 0.3:
                    client.send(zk.set_data(path, b"x"), zk.get(path))
                    sent = asked = now
                elif now > sent + min(seconds, SESSION_SECONDS) / 3:
                    client.send(zk.PING)
                    sent = now
            is_asking = any(xid > 0 for xid, _ in client.pending)  # A ping's xid is negative.
            reply, heard = client.receive(), time.monotonic()
            if is_asking:
                self.writes.append((asked, heard))
            if reply is None:
                check_eq(client.events, [(zk.DELETED, "/orphan")], "events")
                self.told[name] = heard
            else:
                check_eq(reply.error, 0, "the error of a reply")

        self.repeat(name, hear_one, 0, self.over)

    def keep_lock(self, at: int, lock: str, seconds: int, how: str, end: threading.Event) -> None:
        name, client = f"{how} of {lock.removeprefix(NEAR)} at {at + 1}", self.connection(at)
        renewed = time.monotonic()
        if how == "SESSION.KEEPALIVE":
            owner = client.call("SESSION.OPEN", "TTL", seconds * 1000)
            check_served([client.call("LOCK.ACQUIRE", lock, owner, "SHARED")])
            words: list[Any] = [owner]
        else:
            token, _, _ = client.call("LOCK.ACQUIRE", lock, name, "SHARED", "TTL", seconds * 1000)
            words = [lock, name, token]

        def renew() -> None:
            nonlocal renewed
            sent = time.monotonic()
            client.socket.settimeout(max(renewed + seconds - sent, 0.001))
            reply = client.call(how, *words)
            check(isinstance(reply, int) and reply > 0, f"the reply is {reply}")
            renewed = sent

        self.repeat(name, renew, LEASE_SECONDS / 3, end)

    def await_lock(self, at: int) -> None:
        client, granted = self.connection(at), threading.Event()

        def wait() -> None:
            reply = client.call("LOCK.ACQUIRE", ORPHAN, "heir", "WAIT", PATIENCE_SECONDS * 1000)
            check(isinstance(reply, list), f"the reply is {reply}")
            self.told["waiter"] = time.monotonic()
            granted.set()

        self.waiting.append("waiter")
        self.repeat("waiter", wait, 0, granted)

    def start(self, session_seconds: int, lease_seconds: int) -> None:
        self.await_lock(-1)
        for at in range(len(self.site.nodes)):
            for is_active in (False, True):
                self.keep_session(at, session_seconds, is_active)
            for how in ("LOCK.EXTEND", "SESSION.KEEPALIVE"):
                self.keep_lock(at, SHARED, lease_seconds, how, self.over)

    def excused_seconds(self, died: float) -> float:
        """A session's end passes no znodes that are in the log already (AHEAD-8), and its event
        follows theirs (ZK-14). That takes the longer the less CPU the nodes get, like any write."""
        until = died + SESSION_END_SECONDS
        waits = [ended - began for began, ended in self.writes if died < ended and began < until]
        return min(max(waits, default=0), SESSION_SECONDS) if self.site.kind.znodes else 0

    def note_late_ends(self, died: float) -> None:
        session_limit = SESSION_END_SECONDS + self.excused_seconds(died)
        for name in self.waiting:
            seconds = self.told.get(name, float("inf")) - died
            limit = LEASE_END_SECONDS if name == "waiter" else session_limit
            if not 0 < seconds < limit and not any(harm.startswith(name) for harm in self.harms):
                self.harms.append(f"{name}: learns of the death after {seconds:.1f}/{limit:.1f} s")


@contextmanager
def overloaded(name: str, nodes: int, has_users: bool) -> Iterator[tuple[Backlog, Bystanders]]:
    with Site(nodes, KINDS[name]) as site:
        site.start().wait_planned()
        site.fill()
        backlog, bystanders = Backlog(site, SECONDS), Bystanders(site, has_users)
        leader = site.leader().number
        try:
            yield backlog, bystanders
            harms = sorted(bystanders.harms)
            check(not harms, "\n  ".join([f"node {leader} has led", *harms]))
            check_eq(backlog.errors, set(), "errors of the load")
        finally:
            backlog.is_over = True
            bystanders.over.set()


def test_renewals_and_ends_pass_a_pipeline() -> None:
    """For a busy machine, the living have long leases and the load's progress is the clock."""
    with overloaded("pipeline", 3, has_users=True) as (backlog, bystanders):
        with bystanders.session(0, SESSION_SECONDS) as session, bystanders.connection(0) as client:
            session.ok(zk.create("/orphan", mode=zk.EPHEMERAL))
            check_served([client.call("LOCK.ACQUIRE", ORPHAN, "dead", "TTL", 5000)])
        bystanders.start(30, 30)
        time.sleep(SESSION_SECONDS)  # The load is dear, so it begins shortly before those two end.
        backlog.start()
        before = {name: count for name, count in bystanders.steps.items() if name != "waiter"}

        def have_passed() -> bool:
            check_eq(bystanders.harms, [], "harms")
            check(backlog.served < backlog.size, "the bystanders have waited for the pipeline")
            have_renewed = all(bystanders.steps[name] > count + 1 for name, count in before.items())
            return have_renewed and len(bystanders.told) == len(bystanders.waiting)

        wait_until(have_passed, 60, "all have renewed, and have learnt of the deaths")


def watch_backlog(backlog: Backlog, seconds: float) -> list[bool]:
    """Returns samples of whether it is there."""
    samples, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(0.1)
        samples.append(backlog.age() > 0.5)
    return samples


@long("src/shard/locks/", "src/ports/front/zookeeper/renewals.c")
def test_beside(name: str, has_users: bool) -> None:
    with overloaded(name, 4, has_users) as (backlog, bystanders):
        death, mortal = threading.Event(), bystanders.session(1, SESSION_SECONDS)
        mortal.ok(zk.create("/orphan", mode=zk.EPHEMERAL))
        bystanders.repeat("mortal session", lambda: mortal.ok(zk.PING), 1, death)
        bystanders.keep_lock(1, ORPHAN, LEASE_SECONDS, "LOCK.EXTEND", death)
        bystanders.start(SESSION_SECONDS, LEASE_SECONDS)
        backlog.start()
        samples = watch_backlog(backlog, 1)
        extra = backlog.kind.beside and ThreadPoolExecutor().submit(
            backlog.kind.beside, backlog.site
        )
        samples += watch_backlog(backlog, SECONDS / 4 - 1)
        death.set()
        died = time.monotonic()
        samples += watch_backlog(backlog, SECONDS * 3 / 4)
        backlog.is_over = True
        bystanders.note_late_ends(died)
        if sum(samples) < len(samples) * 2 / 3:
            bystanders.harms.append(f"a backlog in only {sum(samples)} of {len(samples)} samples")
        if extra and not bystanders.harms:
            extra.result()


def beside(name: str, has_users: bool) -> Any:
    test = update_wrapper(partial(test_beside, name, has_users), test_beside)
    test.__name__ += f"_{name}"
    return test


if __name__ == "__main__":
    tests = [beside(name, has_users=at % 2 == 1) for at, name in enumerate(KINDS)]
    tests = some_in_a_proof(tests, 3)
    run([test_renewals_and_ends_pass_a_pipeline, *tests], len(KINDS) * (SECONDS + 60))
