#!/usr/bin/env python3
"""The one HTTP port of a server with --nodes speaks for all its nodes, whichever of them fails."""

import contextlib
import json
import os
import re
import signal
from collections.abc import Iterator
from http.client import HTTPException
from pathlib import Path

import helpers  # noqa: F401
from certificates import HOST, client_context, must, node_files
from lib import check, check_eq, long, run, wait_until
from siblings import SECONDS, Supervised, servers, start
from test_http import Web

WATCHDOG_SECONDS = 400
# These lie among the free ports behind a server's own.
HTTP_DISTANCE = 8
TLS_DISTANCE = 9


class Site:
    def __init__(self, counts: list[int], has_tls: bool = False) -> None:
        self.servers = servers(counts)
        self.server = self.servers[0]
        self.port = self.server.port + HTTP_DISTANCE
        self.context = client_context("app") if has_tls else None
        self.login: str | None = None
        tls = ["--tls-port", str(self.server.port + TLS_DISTANCE), *node_files()] if has_tls else []
        self.server.options += ["--http", f"{HOST}:{self.port}", *tls]
        start(self.servers)

    def connect(self) -> Web:
        return Web(self.port, self.context)

    def get(self, target: str) -> tuple[int, str]:
        """A node that is just ending may take a connection with it."""
        try:
            response = self.connect().send(target, self.login).link.getresponse()
            return response.status, response.read().decode()
        except (OSError, HTTPException):
            return 0, ""

    def await_status(self, target: str, status: int) -> None:
        wait_until(lambda: self.get(target)[0] == status, SECONDS, f"{target} answers {status}")

    def await_up(self, *wanted: int) -> str:
        texts = []

        def is_shown() -> bool:
            texts.append(self.get("/metrics")[1])
            return values(texts[-1], "sibling_up") == dict(enumerate(wanted, 1))

        wait_until(is_shown, SECONDS, f"the siblings are up as in {wanted}")
        living = [sibling for sibling, is_up in enumerate(wanted, 1) if is_up]
        check_eq(list(values(texts[-1], "node_info")), living, "siblings with series")
        return texts[-1]


def values(text: str, name: str, labels: str = ".*") -> dict[int, int]:
    found = re.findall(rf'(?m)^dougong_{name}{{sibling="(\d+)"{labels}}} (\d+)$', text)
    return {int(sibling): int(value) for sibling, value in found}


@contextlib.contextmanager
def kept_dead(server: Supervised, sibling: int) -> Iterator[None]:
    identity = Path(server.data, f"sibling.{sibling}" if sibling > 1 else "", "node")
    pid = server.pids(sibling)[-1]
    os.kill(pid, signal.SIGSTOP)
    whole = identity.read_bytes()
    identity.write_bytes(b"damaged")
    os.kill(pid, signal.SIGKILL)
    yield
    identity.write_bytes(whole)


def test_one_scrape_has_all_nodes_even_without_the_first() -> None:
    site = Site([3], has_tls=True)
    site.await_status("/startupz", 200)
    check_eq(site.get("/stopz")[0], 503, "the status of /stopz, though each node could be spared")

    def answering() -> set[int]:
        return {json.loads(site.get("/api/status")[1])["node"] for _ in range(6)}

    wait_until(lambda: answering() == {1}, SECONDS, "the console sees only the first node")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(site.server.client()) for _ in range(3)]
        for total in 3, 6:
            for client in clients:
                client.call("ECHO", "x")
            text = site.await_up(1, 1, 1)
            calls = values(text, "command_calls_total", ',command="echo"')
            check_eq(sum(calls.values()), total, "calls")
        check_eq(sum(values(text, "clients").values()), 3, "clients")
    series = [line.rsplit(" ", 1)[0] for line in text.splitlines()]
    check_eq(len(set(series)), len(series), "different lines")
    must("promtool", "check", "metrics", given=text)

    site.server.call("ACL", "SETUSER", "scraper", "on", ">word", "+dougong|metrics")
    site.server.call("ACL", "SETUSER", "default", ">secret")
    site.await_status("/metrics", 401)
    site.login = "scraper:word"
    with kept_dead(site.server, 1):
        for target in "/healthz", "/readyz", "/metrics":
            site.await_status(target, 200)
        check_eq(values(site.get("/metrics")[1], "sibling_up").get(1, 0), 0, "the dead node is up")
        site.await_up(0, 1, 1)
        check_eq(site.get("/startupz")[0], 503, "the status of /startupz")
    site.await_up(1, 1, 1)
    site.await_status("/startupz", 200)
    check_eq(site.server.stop(), 0, "exit status")


@long("src/program/main/siblings/", "src/node/http/")
def test_a_node_that_hangs_an_outage_and_fewer_nodes() -> None:
    site = Site([3, 1, 1])
    site.await_up(1, 1, 1)
    os.kill(site.server.pids(2)[-1], signal.SIGSTOP)
    crowd = [site.connect().send("/metrics") for _ in range(200)]  # more than the port keeps
    site.await_up(1, 0, 1)
    for web in crowd:
        web.link.close()
    os.kill(site.server.pids(2)[-1], signal.SIGCONT)
    check_eq(len(site.server.pids()), 3, "processes that were started")

    for server in site.servers[1:]:
        server.kill()
    site.await_status("/readyz", 503)
    site.await_status("/healthz", 200)
    must("promtool", "check", "metrics", given=site.await_up(1, 1, 1))
    for server in site.servers[1:]:
        server.spawn()

    site.server.restart(1)
    site.server.wait_folders()
    site.await_up(1)
    site.await_status("/startupz", 200)
    site.server.restart(1)
    site.await_status("/metrics", 200)
    check('sibling="' not in site.get("/metrics")[1], "a single node has the label")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
