#!/usr/bin/python3
"""redis-py 7, unmodified: its client-side cache, which demands Redis 7.4, and its later commands."""

import shutil
import sys
import warnings

from harness import TEST_SECONDS, run
from lib import ROOT, check_eq, long, wait_until

PACKAGES = ROOT / "build/django/5.2"
if not PACKAGES.is_dir() and not shutil.which("micromamba"):
    print("SKIPPED redis-py 7: tools/setup gets it only through micromamba\n0 passed, 0 failed")
    sys.exit(0)
sys.path.insert(0, str(PACKAGES))

from redis import Redis  # noqa: E402
from redis.cache import CacheConfig  # noqa: E402


@long("src/messaging/notify/")
def test_client_side_cache(cluster) -> None:
    cached = Redis("127.0.0.1", cluster.nodes[0].port, protocol=3, cache_config=CacheConfig())
    writer = Redis("127.0.0.1", cluster.nodes[-1].port)

    def is_cached(value: bytes | None) -> bool:
        def gets() -> object:
            return cached.info("commandstats").get("cmdstat_get")

        before = gets()
        return [cached.get("key") for _ in range(10)] == [value] * 10 and gets() == before

    writer.set("key", "one")
    wait_until(lambda: is_cached(b"one"), TEST_SECONDS, "reads come from the cache")
    writer.set("key", "two", ifeq="one")
    wait_until(lambda: is_cached(b"two"), TEST_SECONDS, "the cache has another node's write")
    writer.pexpire("key", 1)
    wait_until(lambda: cached.get("key") is None, TEST_SECONDS, "the key expires from the cache")


@long("src/command/")
def test_later_commands(cluster) -> None:
    client = Redis("127.0.0.1", cluster.nodes[0].port)
    check_eq(client.client_info()["lib-name"], "redis-py", "CLIENT INFO")
    check_eq(client.msetex({"a": 1, "b": 2}, ex=999), 1, "MSETEX")
    check_eq(client.delex("a", ifdeq=client.digest("a")), 1, "DELEX")
    client.zadd("z", {"m": 1.5})
    check_eq(client.zrank("z", "m", withscore=True), [0, 1.5], "ZRANK")


warnings.filterwarnings("ignore", ".*experimental")
run([test_client_side_cache, test_later_commands])
