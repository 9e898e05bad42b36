#!/usr/bin/python3
"""The package dougong without Django, and the examples of docs/build/python.md."""

import asyncio
import functools
import logging
import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from unittest import mock

import redis
from harness import run
from python_site import examples_in, install, raises, urls_of

# These come from the folders that the two above have put on the path.
import dougong
from certificates import HOST, TlsNode, path
from dougong import AccessDenied, Client, Fenced, LockLost, LockNotAcquired
from dougong.nodes import Nodes, borrowed, shared_pool
from lib import check, check_eq, wait_until

SECONDS = 20

logging.getLogger("dougong").addHandler(logging.NullHandler())


def call(cluster, *words):
    with cluster.nodes[0].client() as client:
        return client.call(*words)


def claims(cluster, name):
    """Returns the numbers of holders and waiters."""
    info = call(cluster, "LOCK.INFO", name) or [b"holders", [], b"waiters", []]
    return tuple(len(info[info.index(field) + 1]) for field in (b"holders", b"waiters"))


async def until_claims(cluster, name, wanted):
    def has_them():
        return claims(cluster, name) == wanted

    await asyncio.to_thread(wait_until, has_them, SECONDS, f"{wanted} hold and await {name}")


def test_more_tasks_than_a_pool_has_threads_take_turns(cluster):
    client, tokens, count = Client(urls_of(cluster)), [], 40

    async def work():
        async with client.lock("turns") as lock:
            tokens.append(lock.token)
            if len(tokens) == 1:
                await until_claims(cluster, "turns", (1, count - 1))
            await lock.confirm_async()
            check_eq(tokens[-1], lock.token, "the last task to come in")

    async def main():
        await asyncio.gather(*(work() for _ in range(count)))

    asyncio.run(main())
    check_eq((len(tokens), tokens), (count, sorted(set(tokens))), "the tokens")


def passing_on(function):
    @functools.wraps(function)
    def wrapper():
        return function()

    return wrapper


def test_a_decorator_covers_the_body_or_refuses(cluster):
    client = Client(urls_of(cluster))
    lock = client.lock("body")

    async def body():
        await asyncio.sleep(0)
        return claims(cluster, "body")

    class Callable:
        async def __call__(self):
            return await body()

    async def main():
        for function in body, functools.partial(body), Callable(), passing_on(body):
            check_eq(await lock(function)(), (1, 0), f"the claims inside {function}")
        with raises(TypeError, "returned a task"):
            client.lock("body", blocking=False)(lambda: asyncio.create_task(body()))()
        await asyncio.sleep(0)
        check_eq(len(asyncio.all_tasks()), 1, "the tasks after the refusal")

    def generator():
        yield

    async def async_generator():
        yield

    asyncio.run(main())
    runs_it = functools.wraps(body)(lambda: asyncio.run(body()))
    check_eq(lock(runs_it)(), (1, 0), "the claims inside a function that runs its own loop")
    for function in passing_on(body), lambda: body():
        with raises(TypeError, "returned a coroutine"):
            lock(function)()
    for function in generator, async_generator, passing_on(generator), contextmanager(generator):
        with raises(TypeError, "generator"):
            lock(function)()
    check_eq(claims(cluster, "body"), (0, 0), "the claims at the end")


def test_a_plain_wait_on_the_loop_is_refused(cluster):
    client = Client(urls_of(cluster))

    async def main():
        with raises(RuntimeError, "async with"), client.lock("loop"):
            pass
        with raises(RuntimeError, "async with"):
            client.lock("loop", timeout=1)(print)()
        with client.lock("loop", blocking=False):
            with raises(LockNotAcquired):
                async with client.lock("loop", timeout=0.05):
                    pass

    asyncio.run(main())


@mock.patch("dougong.nodes.PROBE_SECONDS", 0.05)
def test_a_cancelled_task_leaves_nothing(cluster):
    """The leases outlast the test, so only a release can free the lock."""
    client = Client(urls_of(cluster))

    async def hold():
        async with client.lock("cancel", ttl=600):
            await asyncio.Event().wait()

    async def start(wanted):
        task = asyncio.create_task(hold())
        await until_claims(cluster, "cancel", wanted)
        return task

    async def main():
        holder, waiter = await start((1, 0)), await start((1, 1))
        for task, left in (waiter, (1, 0)), (holder, (0, 0)):
            task.cancel()
            await until_claims(cluster, "cancel", left)
        # The loop stands still here, so the grant has come before the task hears of it.
        late = asyncio.create_task(hold())
        await asyncio.sleep(0)
        wait_until(lambda: claims(cluster, "cancel") == (1, 0), SECONDS, "the grant")
        late.cancel()
        await until_claims(cluster, "cancel", (0, 0))

    asyncio.run(main())


def test_a_task_hears_of_a_lost_lock(cluster):
    lock = Client(urls_of(cluster)).lock("lost")

    async def main():
        with raises(LockLost, "before its release"):
            async with lock:
                with raises(RuntimeError, "already"):
                    await lock.acquire_async()
                call(cluster, "LOCK.BREAK", "lost")
                with raises(Fenced):
                    await lock.confirm_async()
        with raises(KeyError):
            async with lock:
                call(cluster, "LOCK.BREAK", "lost")
                raise KeyError("The block's own error is the one that counts.")

    asyncio.run(main())


def test_the_defaults_of_redis_py_8_do_not_apply(cluster):
    original = redis.ConnectionPool.__init__

    def with_new_defaults(pool, *, max_connections=None, **options):
        if redis.VERSION >= (5,):
            options.setdefault("protocol", 3)
        original(pool, max_connections=max_connections or 100, **options)

    with mock.patch.object(redis.ConnectionPool, "__init__", with_new_defaults):
        pool = shared_pool.__wrapped__(urls_of(cluster)[0], SECONDS)
    with ExitStack() as stack:
        stack.callback(pool.disconnect)
        connections = [stack.enter_context(borrowed(pool)) for _ in range(101)]
        connections[-1].send_command("CLIENT", "INFO")
        check(b"resp=2" in connections[-1].read_response(), "it does not speak RESP2")


def test_bad_input(cluster):
    url = urls_of(cluster)[0]
    unreadable = url.replace("redis:", "rediss:") + "?ssl_ca_certs=missing.crt"
    for urls in [], "", "host:7379", f"{url}?colour=red", unreadable, [url, urls_of(cluster, 1)[1]]:
        with raises(ValueError):
            Client(urls)
    with raises(ValueError, "timeout"):
        Client(url, timeout=0)
    with raises(TypeError, "plain function"):
        Client(url).lock("bad", on_lost=asyncio.sleep)


def check_denied(urls, text, requests=1):
    with mock.patch.object(Nodes, "send", autospec=True, side_effect=Nodes.send) as send:
        with raises(AccessDenied, text):
            Client(urls).lock("mine").acquire()
    # A node may close a connection before its alert is read, which takes one more request.
    check(send.call_count <= requests, f"{send.call_count} requests to {urls}")


def test_a_refusal_is_not_retried(cluster):
    node = TlsNode().start()
    check_denied(f"redis://:guess@{HOST}:{node.port}", "without any password")
    call_node = node.client().call
    call_node(*"ACL SETUSER app on >secret ~other +lock.acquire".split())
    call_node(*"ACL SETUSER default off".split())
    for login, text in ("", "equired"), ("app:guess@", "password"), ("app:secret@", "permissions"):
        check_denied([f"redis://{login}{HOST}:{node.port}"] * 2, text)
    call_node(*"ACL SETUSER app ~mine +lock.extend +lock.release".split())

    def url(name, authority="ca.crt"):
        own = (
            f"&ssl_certfile={path(name + '.crt')}&ssl_keyfile={path(name + '.key')}" if name else ""
        )
        return f"rediss://app:secret@{HOST}:{node.tls_port}?ssl_ca_certs={path(authority)}{own}"

    distrusted = url("app", "other/ca.crt")
    for refused in url(""), url("alien"), url("expired"), distrusted:
        check_denied(refused, "SSL", requests=3)
    with Client([distrusted, url("app")]).lock("mine") as lock:
        lock.confirm()


def test_nothing_is_sent_behind_a_refused_multi(cluster):
    node = TlsNode().start()
    with node.client() as admin:
        admin.call(*"ACL SETUSER default -multi".split())
        nodes = Nodes([f"redis://{HOST}:{node.port}"], SECONDS)
        with raises(AccessDenied, "multi"):
            nodes.insist(("MULTI",), ("SET", "key", 1), ("EXEC",))
        check_eq(admin.call("GET", "key"), None, "the key")
        admin.call(*"ACL SETUSER default +multi".split())
    with suppress(dougong.DougongError):
        nodes.send([("MULTI",), ("SET", "key", object()), ("EXEC",)])
    check_eq(nodes.insist(("ECHO", "outside")), b"outside", "the reply after a broken transaction")


def test_it_installs_and_runs_without_django(cluster):
    site, needs = install("python")
    check_eq((needs, sorted(os.listdir(site))[0]), (["redis"], "dougong"), "what it needs and has")
    script = f"""import dougong, sys
with dougong.Client({urls_of(cluster)}).lock("alone"):
    print(dougong.__file__, "django" in sys.modules)"""
    said = subprocess.check_output([sys.executable, "-c", script], cwd=site, text=True)
    check_eq(said.split(), [f"{site}/dougong/__init__.py", "False"], "what it says")


def test_the_examples_of_the_manual(cluster):
    manual = {}
    with mock.patch.object(dougong, "Client", lambda _urls: Client(urls_of(cluster))):
        exec("".join(examples_in("build/python.md")), manual)
    r = redis.Redis(port=cluster.nodes[0].port)
    manual["write_report"](r, lambda: "first")
    with raises(redis.ResponseError, "FENCED"):
        manual["write_report"](r, lambda: call(cluster, "LOCK.BREAK", "report"))
    check_eq(r.get("report"), b"first", "the report")
    token = asyncio.run(manual["refresh"](lambda token: asyncio.sleep(0, token)))
    sent = asyncio.run(manual["send_newsletter"](lambda: asyncio.sleep(0, "sent")))
    check_eq((token > 0, sent), (True, "sent"), "the results")


run([test for name, test in list(globals().items()) if name.startswith("test_")])
