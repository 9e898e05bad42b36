#!/usr/bin/python3
"""CLIENT STALENESS with redis-py. The simulator's row `stale` has the faults."""

from typing import Any

import redis
from python_site import examples_in

# These come from the folder that python_site has put on the path.
from distant import Distant
from lib import ReplyError, Server, check, check_eq, run, wait_until

KEYS = ["a", "b", "c", "d"]
PASSWORD = "secret"


def test_the_bound_is_shown_checked_and_reset() -> None:
    with Server().start().client() as client:
        check_eq(client.call("CLIENT", "STALENESS"), 0, "the default")
        check_eq(client.call("CLIENT", "STALENESS", 3600000), "OK", "the limit")
        for bad in ("3600001", "-1", "1.5", "soon", "1 1"):
            check(isinstance(client.call("CLIENT", "STALENESS", *bad.split()), ReplyError), bad)
        check_eq(client.call("CLIENT", "STALENESS"), 3600000, "after errors")
        check(b" staleness=3600000" in client.call("CLIENT", "INFO"), "CLIENT INFO")
        client.call("RESET")
        check(b"staleness=" not in client.call("CLIENT", "INFO"), "after RESET")


def test_only_who_asks_is_answered_without_the_other_nodes() -> None:
    with Distant(3, groups=4) as cluster:
        cluster.start()
        cluster.links(30)
        port = cluster.nodes[0].port
        redis.Redis(port=port).config_set("requirepass", PASSWORD)
        strict: Any = redis.Redis(port=port, password=PASSWORD)
        manual: dict[str, Any] = {"redis": redis}
        exec(examples_in("build/guarantees.md")[0], manual)
        stale = manual["stale_client"](600000, port=port, password=PASSWORD)

        def count_stale(client: Any, commands: str) -> int:
            before = strict.info()["reads_stale"]
            for command in commands.split(";"):
                client.execute_command(*command.split())
            return int(strict.info()["reads_stale"] - before)

        for value in (b"1", b"2"):
            stale.mset(dict.fromkeys(KEYS, value))
            check_eq([stale.get(key) for key in KEYS], [value] * 4, "its own writes")
        reads = "GET a;MGET a b c d;EVAL_RO return(redis.call('GET',KEYS[1])) 1 a"
        token = strict.execute_command("LOCK.ACQUIRE", "l", "me", "TTL", 200000)[0]
        for commands in (
            f"EVAL_RO return(redis.call('FENCE','l',ARGV[1])) 0 {int(token)}",
            "WATCH a;GET a;UNWATCH",
            "MULTI;MGET a b;EXEC",
            "EVAL return(redis.call('GET',KEYS[1])) 1 a",
            "XREAD BLOCK 1 STREAMS s 0",
            "LOCK.INFO l",
            "CLIENT TRACKING ON;GET a;CLIENT TRACKING OFF",
        ):
            wait_until(lambda: count_stale(stale, reads) == 6, 30, "stale reads")
            check_eq(count_stale(stale, commands), 0, commands)
        check_eq(count_stale(strict, reads), 0, "another connection")

        # With a password, a node that is cut off soon serves nobody.
        strict.config_set("requirepass", "")
        wait_until(lambda: count_stale(stale, reads) == 6, 30, "stale reads")
        for node in cluster.nodes[1:]:
            node.kill()
        check_eq([stale.get(key) for key in KEYS], [b"2"] * 4, "without a majority")


if __name__ == "__main__":
    run(
        [
            test_the_bound_is_shown_checked_and_reset,
            test_only_who_asks_is_answered_without_the_other_nodes,
        ],
        200,
    )
