#!/usr/bin/env python3
"""Wrong passwords are slowed down. A busy machine cannot fail the lower bounds on time here."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

import helpers  # noqa: F401
import zk
import zk_sasl
from certificates import TlsClient
from every_port import PortsNode, scrape
from lib import Client, Server, check, check_eq, free_ports, long, run
from logins import CLOSED, EVERYTHING, check_error, hear, log_in, ok, say, tell
from siblings import PORT_STEP

AT_ONCE = 10
WAITING_MAX = 256
DELAY_SECONDS = 0.25


def test_every_port_is_slowed_down() -> None:
    node = PortsNode()
    node.start()
    for user in ("resp", "http", "digest", "sasl"):
        ok(node.client(), f"ACL SETUSER {user} on {EVERYTHING}")
    sentinel = TlsClient(node.sentinel_port)
    ways: dict[str, Callable[[int], bool]] = {
        "RESP": lambda n: "WRONGPASS" in say(Client(node.port), f"HELLO 3 AUTH resp {n}"),
        "repeated": lambda n: "WRONGPASS" in say(Client(node.port), "AUTH nobody stale"),
        "Sentinel": lambda n: "WRONGPASS" in say(sentinel, f"AUTH {n}"),
        "HTTP": lambda n: scrape(node.https(), f"http:{n}") == 401,
        "digest": lambda n: node.zookeeper().call(zk.auth(f"digest:{n}")).error == 0,
        "SASL": lambda n: not zk_sasl.log_in(node.zookeeper(), "sasl", str(n)),
    }

    def guess(way: str) -> None:
        start = time.monotonic()
        check(all(ways[way](n) for n in range(AT_ONCE + 4)), f"the answers of {way}")
        check(time.monotonic() - start > 3.5 * DELAY_SECONDS, f"{way} is not slowed down")

    with ThreadPoolExecutor(len(ways)) as pool:
        list(pool.map(guess, ways))
    ok(sentinel, "AUTH own")
    for waiter in (sentinel, Client(node.port)):
        waiter.send(b"AUTH nobody stale\r\n" * 100)
        check_error(hear(waiter), "WRONGPASS", "a pipeline")
    check_eq(node.stop(), 0, "the exit status amid guesses")


@long("src/security/acl/")
def test_a_crowd_of_guessers_shuts_nobody_out() -> None:
    node = PortsNode("--wrong-password-delay", "4000")
    node.start()
    ok(node.client(), f"ACL SETUSER other on >word {EVERYTHING}")
    check(zk_sasl.log_in(node.zookeeper(), "default", "sesame"), "SASL")
    crowd = [Client(node.port) for _ in range(WAITING_MAX + 50)]
    for number, guesser in enumerate(crowd):
        tell(guesser, f"AUTH {number}")
    log_in(node, "sesame")
    log_in(node, "other word")
    check_eq(scrape(node.https(), "default:sesame"), 200, "HTTP")
    check(zk_sasl.log_in(node.zookeeper(), "default", "sesame"), "SASL amid guesses")
    refused = [guesser for guesser in crowd if hear(guesser).startswith("TRYAGAIN too many")]
    check(len(refused) > WAITING_MAX, f"only {len(refused)} were refused")
    check_eq({hear(guesser) for guesser in refused}, {CLOSED}, "their connections")

    def is_dropped(number: int) -> bool:
        try:
            if number % 2:
                return zk_sasl.log_in(node.zookeeper(), "default", f"z{number}")
            node.zookeeper().pipeline([zk.get("/"), zk.auth(f"default:z{number}")])
            return False
        except (EOFError, OSError):
            return True

    with ThreadPoolExecutor(60) as pool:
        drops = pool.map(is_dropped, range(30))
        statuses = set(pool.map(lambda n: scrape(node.https(), f"default:h{n}"), range(30)))
        check(any(drops), "ZooKeeper's clients are all answered")
    check_eq(statuses - {401}, {503}, "HTTP")
    check_eq(node.stop(), 0, "the exit status")


@long("src/node/node_users.c")
def test_siblings_share_the_rate() -> None:
    server = Server(node_options=["--nodes", "2"])
    server.port = free_ports(PORT_STEP + 1)
    guesser = server.start().client()
    start = time.monotonic()
    guesser.pipeline([("AUTH", "nobody", n) for n in range(AT_ONCE + 2)])
    check(time.monotonic() - start > 3.5 * DELAY_SECONDS, "a node allows the whole rate")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 300)
