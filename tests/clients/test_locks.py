#!/usr/bin/python3
"""What python3-redis and django-redis do with scripts: locks, registered scripts and counters."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

from harness import NODES, run
from lib import check, check_eq, wait_until

try:
    import django.conf
    import redis

    django.conf.settings.configure()  # django-redis reads them when it is imported.
    from django_redis.cache import RedisCache
    from redis.exceptions import LockNotOwnedError
except ImportError:
    print("python3-django-redis is not installed: tools/setup more\n0 passed, 1 failed")
    sys.exit(1)

ANSWER_SECONDS = 20
HELD_SECONDS = 1000  # No lock with this timeout expires during a test.
POLL_SECONDS = 0.005
THREADS = 9
ROUNDS = 10
INCREMENTS = 60
ADD = "return redis.call('INCRBY', KEYS[1], ARGV[1])"


def port_of(cluster, node):
    return cluster.nodes[node % len(cluster.nodes)].port


def connect(cluster, node):
    return redis.Redis(port=port_of(cluster, node), socket_timeout=ANSWER_SECONDS)


def cache_of(cluster, node):
    options = {"OPTIONS": {"SOCKET_TIMEOUT": ANSWER_SECONDS}}
    return RedisCache(f"redis://127.0.0.1:{port_of(cluster, node)}/1", options)


def in_threads(work):
    with ThreadPoolExecutor(THREADS) as pool:
        return list(pool.map(work, range(THREADS)))


def check_raises(kind, call, *args):
    try:
        got = call(*args)
    except kind:
        return
    check(False, f"{got!r} instead of {kind.__name__}")


def test_a_lock_is_acquired_and_released(cluster):
    for node in range(NODES):
        lock = connect(cluster, node).lock("lock", timeout=HELD_SECONDS)
        rival = connect(cluster, node + 1).lock("lock", timeout=HELD_SECONDS)
        check_eq(lock.acquire(blocking=False), True, "acquire")
        check_eq(rival.acquire(blocking=False), False, "acquire at another node")
        check_eq((lock.owned(), rival.owned(), rival.locked()), (True, False, True), "who has it")
        lock.release()
        check_eq(rival.locked(), False, "locked after the release")


def test_a_lock_is_extended_and_reacquired(cluster):
    lock = connect(cluster, 0).lock("lock", timeout=HELD_SECONDS)
    other = connect(cluster, 1)

    def check_left(times, what):
        left = other.ttl("lock")
        check(times - 1 < left / HELD_SECONDS <= times, f"{left} s are left after {what}")

    check_eq(lock.acquire(), True, "acquire")
    check_eq(lock.extend(2 * HELD_SECONDS), True, "extend")
    check_left(3, "extend")
    check_eq(lock.extend(2 * HELD_SECONDS, replace_ttl=True), True, "extend with replace_ttl")
    check_left(2, "extend with replace_ttl")
    check_eq(lock.reacquire(), True, "reacquire")
    check_left(1, "reacquire")


def test_an_expired_lock_leaves_its_successor_alone(cluster):
    late = connect(cluster, 0).lock("lock", timeout=0.05)
    successor = connect(cluster, 1).lock("lock", timeout=HELD_SECONDS)
    check_eq(late.acquire(), True, "acquire")
    wait_until(lambda: successor.acquire(blocking=False), ANSWER_SECONDS, "the lock expires")
    check_raises(LockNotOwnedError, late.extend, 1)
    check_raises(LockNotOwnedError, late.reacquire)
    check_raises(LockNotOwnedError, late.release)
    check_eq(successor.owned(), True, "the successor has it")


def test_a_contended_lock_guards_a_counter(cluster):
    def work(thread):
        r = connect(cluster, thread)
        for _ in range(ROUNDS):
            with r.lock("lock", timeout=HELD_SECONDS, sleep=POLL_SECONDS):
                r.set("guarded", int(r.get("guarded") or 0) + 1)

    in_threads(work)
    wanted = [b"%d" % (THREADS * ROUNDS), None]
    check_eq(connect(cluster, 0).mget("guarded", "lock"), wanted, "the counter and the lock")


def test_a_registered_script_is_loaded_again_after_a_flush(cluster):
    add = connect(cluster, 0).register_script(ADD)
    for node in range(NODES):
        check_eq(connect(cluster, node + 1).script_flush(), True, "SCRIPT FLUSH")
        r = connect(cluster, node)
        check_raises(redis.exceptions.NoScriptError, r.evalsha, add.sha, 1, "sum", 1)
        check_eq(add(["sum"], [1], client=r), node + 1, "the script")


def test_registered_scripts_in_pipelines(cluster):
    for node in range(NODES):
        for is_transaction in (False, True):
            r = connect(cluster, node)
            r.script_flush()
            add = r.register_script(ADD)
            pipe = r.pipeline(transaction=is_transaction).mset({"a": 10, "b": 20})
            add(["a"], [1], client=pipe)
            pipe.incr("a")
            add(["b"], [2], client=pipe)
            add(["a"], [3], client=pipe)
            wanted = [True, 11, 12, 22, 15, [b"15", b"22"]]
            check_eq(pipe.mget("a", "b").execute(), wanted, f"transaction={is_transaction}")


def test_django_incr_loses_nothing(cluster):
    """If EVAL fails, django-redis silently falls back to GET and SET, which loses increments."""
    cache_of(cluster, 0).set("hits", 0, HELD_SECONDS)

    def work(thread):
        cache = cache_of(cluster, thread)
        return [cache.incr("hits") for _ in range(INCREMENTS)]

    seen = sorted(sum(in_threads(work), []))
    check_eq(seen, list(range(1, THREADS * INCREMENTS + 1)), "what incr returned")
    cache = cache_of(cluster, 1)
    check_eq(cache.decr("hits", len(seen)), 0, "decr")
    check(0 < cache.ttl("hits") <= HELD_SECONDS, "the timeout is kept")


def test_django_incr_of_other_values(cluster):
    cache = cache_of(cluster, 2)
    check_raises(ValueError, cache.incr, "missing")
    check_eq(cache.incr("missing", 5, ignore_key_check=True), 5, "incr that creates the key")
    cache.set("huge", 2**63 - 1, HELD_SECONDS)
    check_eq(cache.incr("huge"), 2**63, "incr beyond 64 bits, after the script's error")


def test_django_lock_guards_a_value(cluster):
    def work(thread):
        cache = cache_of(cluster, thread)
        for _ in range(ROUNDS):
            with cache.lock("lock", timeout=HELD_SECONDS, sleep=POLL_SECONDS):
                visits = cache.get("visits", [])
                time.sleep(0.001)
                cache.set("visits", [*visits, thread])

    in_threads(work)
    cache = cache_of(cluster, 0)
    check_eq(sorted(cache.get("visits")), sorted([*range(THREADS)] * ROUNDS), "visits")
    check_eq(cache.has_key("lock"), False, "the lock is left")


if __name__ == "__main__":
    run([value for name, value in list(globals().items()) if name.startswith("test_")])
