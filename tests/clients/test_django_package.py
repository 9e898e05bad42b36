#!/usr/bin/python3
"""Locks, guarded blocks and transactions of clients/django, and the examples of django.md."""

import asyncio
import os
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from decimal import Decimal
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest import mock

from django_site import ALIASES, count_prepared, examples, recover, run_on_site, site
from lib import ROOT, check, check_eq, free_port, wait_until
from python_site import PACKAGE, install, raises, sample_user, urls_of

# These come from the folders that django_site has put on the path.
import django
import dougong.nodes as library
import redis
from asgiref.sync import async_to_sync
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import DatabaseError, IntegrityError, connections, transaction
from django.http import HttpResponse
from django.test import AsyncClient, RequestFactory, override_settings
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from django.views.decorators.csrf import csrf_exempt
from django_dougong import (
    AccessDenied,
    DougongError,
    Fenced,
    LockLost,
    LockNotAcquired,
    OutcomeUnknown,
    Unavailable,
    distributed_transaction,
    dougong_lock,
    guarded,
)
from django_dougong.nodes import Nodes, get_nodes
from django_dougong.prepared import Part
from django_dougong.writes import READS

SECONDS = 20


def call(*words: object) -> Any:
    return get_nodes().insist(words)


def names(using: str) -> list[str]:
    return sorted(site.Account.objects.using(using).values_list("name", flat=True))


def write_everywhere(dougong: Any) -> None:
    for using in ALIASES:
        site.Account.objects.using(using).create(name="new")
    dougong.set("new", "1")


def check_everywhere(has_committed: bool) -> None:
    found = [names(using) == ["new"] for using in ALIASES] + [call("GET", "new") == b"1"]
    check_eq(found, [has_committed] * 3, "whether the databases and Dougong have the write")
    check_eq(count_prepared(), 0, "prepared transactions")


@contextmanager
def around_the_decision(around: Callable[[Callable[[], Any]], Any]) -> Iterator[None]:
    send = Nodes.send

    def hooked(nodes: Nodes, commands: Any, *args: Any) -> Any:
        if commands[0] == ("MULTI", "STRICT"):
            return around(lambda: send(nodes, commands, *args))
        return send(nodes, commands, *args)

    with mock.patch.object(Nodes, "send", hooked):
        yield


def node_in_use(cluster: Any) -> Any:
    return cluster.nodes[get_nodes()._current]


def test_a_lock_blocks_and_tries(_cluster: Any) -> None:
    def wait_for_it() -> int:
        with dougong_lock("one") as lock:
            return int(lock.token)

    with ThreadPoolExecutor(1) as pool:
        with dougong_lock("one") as lock:
            first, waiter = lock.token, pool.submit(wait_for_it)
            check_eq(dougong_lock("one", blocking=False).acquire(), False, "a try")
            started = time.monotonic()
            with raises(LockNotAcquired), dougong_lock("one", timeout=0.5):
                pass
            check(time.monotonic() - started >= 0.5, "the wait has ended early")
            check(not waiter.done(), "the waiter has got a lock that is held")
        check(waiter.result(SECONDS) > first, "the next token is not higher")


def test_a_decorated_function_runs_alone(_cluster: Any) -> None:
    @dougong_lock("counter")
    def count(step: int) -> None:
        call("SET", "counter", int(call("GET", "counter") or 0) + step)

    with ThreadPoolExecutor(5) as pool:
        list(pool.map(count, [2] * 50))
    check_eq(call("GET", "counter"), b"100", "the counter")


def is_awaited(name: str) -> bool:
    info = call("LOCK.INFO", name)
    return bool(info[info.index(b"waiters") + 1])


def test_a_holder_and_a_waiter_outlast_their_node(cluster: Any) -> None:
    """A node that stands still is worse than a dead one, as its connections stay open."""
    options = {"LOCATION": urls_of(cluster), "TIMEOUT": 3}
    waiter = dougong_lock("kept", timeout=2 * SECONDS)
    with override_settings(DOUGONG=options), ThreadPoolExecutor(1) as pool, ExitStack() as stopped:
        with dougong_lock("kept", ttl=9) as lock:
            waiting = pool.submit(waiter.acquire)
            wait_until(lambda: is_awaited("kept"), SECONDS, "the waiter stands in the queue")
            process = node_in_use(cluster).process
            process.send_signal(signal.SIGSTOP)
            stopped.callback(process.send_signal, signal.SIGCONT)
            time.sleep(9)
            lock.check()
            with guarded(lock):
                pass
        check(waiting.result(SECONDS), "the waiter has not got the lock")
        # The node finds that its waiter has gone, and must not end the grant for that.
        stopped.close()
        cluster.wait_ready()
        waiter.release()


@mock.patch("dougong.nodes.PROBE_SECONDS", 0.1)
def test_a_waiter_outlasts_failures_that_are_far_apart(cluster: Any) -> None:
    waiter = dougong_lock("patient", timeout=SECONDS)
    options = {"LOCATION": urls_of(cluster)[0], "TIMEOUT": 1}
    with override_settings(DOUGONG=options), ThreadPoolExecutor(1) as pool:
        with dougong_lock("patient"):
            waiting = pool.submit(waiter.acquire)
            wait_until(lambda: is_awaited("patient"), SECONDS, "the waiter stands in the queue")
            call("CLIENT", "KILL", "TYPE", "normal")
            time.sleep(1.5)
            call("CLIENT", "KILL", "TYPE", "normal")
        check(waiting.result(SECONDS), "the waiter has not got the lock")
        waiter.release()


def test_a_lock_belongs_to_one_thread_and_process(_cluster: Any) -> None:
    shared = dougong_lock("own", timeout=SECONDS)
    with ThreadPoolExecutor(1) as pool:
        with dougong_lock("own") as lock:
            if (child := os.fork()) == 0:
                try:
                    lock.release()
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            lock.confirm()
            waiting = pool.submit(shared.acquire)
            wait_until(lambda: is_awaited("own"), SECONDS, "the waiter stands in the queue")
            with raises(RuntimeError, "already"):
                shared.acquire()
        check(waiting.result(SECONDS), "the waiter has not got the lock")
    shared.release()


def async_views(body: Callable[[], Any]) -> list[Any]:
    lock = dougong_lock("view")

    async def with_block(_request: Any) -> Any:
        async with dougong_lock("view"):
            return await body()

    @lock
    async def decorated(_request: Any) -> Any:
        return await body()

    class Plain(View):
        async def get(self, _request: Any) -> Any:
            return await body()

    @method_decorator(lock, name="dispatch")
    class Named(Plain):
        pass

    @method_decorator([lock, csrf_exempt], name="dispatch")
    class Stacked(Plain):
        pass

    class Direct(Plain):
        @lock
        def dispatch(self, *args: Any) -> Any:
            return super().dispatch(*args)

    class Awaiting(Plain):
        @method_decorator(lock)
        async def dispatch(self, *args: Any) -> Any:
            return await super().dispatch(*args)

    classes = [lock(Plain.as_view()), *(c.as_view() for c in (Named, Stacked, Direct, Awaiting))]
    return [with_block, decorated, *(classes if django.VERSION >= (4, 1) else [])]


def test_three_async_requests_are_never_inside_one_lock(_cluster: Any) -> None:
    """Each stays inside until all that are left stand in the queue, so they do overlap."""
    events: list[str] = []

    def claims() -> list[int]:
        info = call("LOCK.INFO", "view")
        check(info is not None, "the view runs without the lock")
        return [len(info[info.index(field) + 1]) for field in (b"holders", b"waiters")]

    async def body() -> Any:
        events.append("in")
        wanted = [1, 3 - events.count("in")]
        await asyncio.to_thread(wait_until, lambda: claims() == wanted, SECONDS, "the others wait")
        events.append("out")
        return HttpResponse()

    async def three(url: str) -> list[int]:
        responses = await asyncio.gather(*(AsyncClient().get(url) for _ in range(3)))
        return [response.status_code for response in responses]

    urls = ModuleType("urls")
    urls.urlpatterns = [path(str(at), view) for at, view in enumerate(async_views(body))]
    with override_settings(ROOT_URLCONF=urls, ALLOWED_HOSTS=["*"]):
        for at in range(len(urls.urlpatterns)):
            events.clear()
            check_eq(asyncio.run(three(f"/{at}")), [200] * 3, f"the statuses of view {at}")
            check_eq(events, ["in", "out"] * 3, f"the requests of view {at}")


def test_blocks_decorate_only_what_ends_inside_them(_cluster: Any) -> None:
    async def coroutine() -> None:
        pass

    with dougong_lock("blocks") as lock:
        for block in guarded(lock), distributed_transaction(lock=lock):
            inside = block(lambda: connections["default"].in_atomic_block)
            check_eq([inside(), inside()], [True, True], "whether a function is in a transaction")
            for function in coroutine, lambda: coroutine(), lambda: (yield):
                with raises(TypeError, "would run outside"):
                    block(function)()


def test_a_lost_lock_says_so(_cluster: Any) -> None:
    told = threading.Event()
    with raises(LockLost, "before its release"):
        with dougong_lock("lost", ttl=3, on_lost=lambda _lock: told.set()) as lock:
            call("LOCK.BREAK", "lost")
            check(told.wait(SECONDS) and lock.lost, "nobody was told")
            with raises(LockLost, "is lost"):
                lock.check()
    with raises(KeyError), dougong_lock("lost"):
        call("LOCK.BREAK", "lost")
        raise KeyError("The block's own error is the one that counts.")


def kill_all(cluster: Any, stack: ExitStack) -> None:
    """Waiting for the whole TIMEOUT would show nothing more."""
    cluster.kill_all()
    stack.enter_context(mock.patch.object(get_nodes(), "timeout", 0.2))


def test_a_lock_without_nodes_is_lost(cluster: Any) -> None:
    with ExitStack() as stack:
        with raises(LockLost), dougong_lock("alone", ttl=2) as lock:
            kill_all(cluster, stack)
            wait_until(lambda: lock.lost, SECONDS, "the lock counts as lost")
        with raises(Unavailable):
            dougong_lock("alone").acquire()


def test_bad_input(cluster: Any) -> None:
    for options in {"ttl": 0}, {"timeout": -1}, {"blocking": False, "timeout": 1}:
        with raises(ValueError):
            dougong_lock("bad", **options)
    with raises(TypeError, "needs a name"):
        dougong_lock(print)
    with raises(TypeError, "generator"):
        dougong_lock("bad")(lambda: (yield))
    with raises(RuntimeError, "not been acquired"), guarded(dougong_lock("bad")):
        pass
    with dougong_lock("n" * 255) as lock, guarded(lock):
        pass
    with raises(ValueError, "at most 255"), dougong_lock("n" * 256) as lock, guarded(lock):
        pass
    mixed = [urls_of(cluster, 0)[0], urls_of(cluster, 1)[1]]
    for options in None, {"LOCATION": "host"}, {"LOCATION": mixed}, {"LOCATION": mixed[0], "X": 1}:
        with override_settings(DOUGONG=options), raises(ImproperlyConfigured):
            dougong_lock("bad").acquire()


def test_guarded_refuses_an_earlier_holder(_cluster: Any) -> None:
    for using in "default", "lite":
        for later_commits in True, False:
            name = f"guard {using} {later_commits}"
            with raises(LockLost), dougong_lock(name) as early:
                call("LOCK.BREAK", name)
                with suppress(KeyError), dougong_lock(name) as late, guarded(late, using):
                    if not later_commits:
                        raise KeyError
                said = "has seen a later holder" if later_commits else "does not hold"
                with raises(Fenced, said), guarded(early, using):
                    site.Account.objects.using(using).create(name="late")
            check_eq(names(using), [], "the accounts")


def test_a_transaction_commits_before_its_hooks(_cluster: Any) -> None:
    seen = []
    with distributed_transaction(*ALIASES) as dougong:
        write_everywhere(dougong)
        dougong.incrby("count", 7)
        transaction.on_commit(lambda: seen.append((count_prepared(), names("ledger"))))
    check_everywhere(True)
    check_eq((dougong.replies, dougong.is_complete), ([b"OK", 7], True), "the result")
    check_eq(seen, [(0, ["new"])], "what the hook has seen")
    with raises(RuntimeError, "has ended"):
        dougong.set("late", "1")


def test_a_transaction_makes_up_no_reply(_cluster: Any) -> None:
    call("SET", "there", "1")
    with distributed_transaction() as dougong:
        for read in dougong.get, dougong.exists, dougong.hgetall, dougong.__getitem__:
            with raises(ValueError, "no reply before"):
                read("there")
        count, value = dougong.incr("there"), dougong.queue("GET", "there")
        for use in bool, int, str, "{}".format, list, lambda reply: reply == 2:
            with raises(TypeError, "replies[0]"):
                use(count)
    check_eq([dougong.replies[reply.index] for reply in (count, value)], [2, b"2"], "the replies")


def test_all_reads_are_known(_cluster: Any) -> None:
    """The writes of backups and restores are refused in any transaction."""
    rows = [row for command in call("COMMAND") for row in (command, *command[9])]
    rows = [row for row in rows if not {b"write", b"admin", b"no_multi"} <= set(row[2])]

    def flagged(flag: bytes) -> set[str]:
        return {row[0].decode().upper().partition("|")[0] for row in rows if flag in row[2]}

    check_eq(flagged(b"readonly") - READS, {"FENCE"}, "reads that are queued")
    check_eq(flagged(b"write") & READS, set(), "writes that are refused")


def test_a_failure_anywhere_leaves_nothing(_cluster: Any) -> None:
    def swallow_an_error(_dougong: Any) -> None:
        with suppress(Exception), connections["ledger"].cursor() as cursor:
            cursor.execute("SELECT 1 / 0")

    def swallow_a_duplicate(_dougong: Any) -> None:
        with suppress(IntegrityError):
            site.Account.objects.using("ledger").create(name="new")

    def fail_in_prepare(_dougong: Any) -> None:
        with connections["ledger"].cursor() as cursor:
            cursor.execute("CREATE TABLE late (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
            cursor.execute("INSERT INTO late VALUES (1), (1)")

    failures: list[tuple[Callable[[Any], object], type[Exception]]] = [
        (lambda _: 1 / 0, ZeroDivisionError),
        (swallow_an_error, transaction.TransactionManagementError),
        (swallow_a_duplicate, transaction.TransactionManagementError),
        (
            lambda _: transaction.set_rollback(True, "ledger"),
            transaction.TransactionManagementError,
        ),
        (fail_in_prepare, IntegrityError),
        (lambda dougong: dougong.lpush("new", "wrong type"), DougongError),
        (lambda dougong: dougong.execute_command("NO-SUCH-COMMAND"), DougongError),
        (lambda dougong: dougong.execute_command("EXEC"), ValueError),
        (lambda dougong: dougong.execute_command(" exec"), ValueError),
        (lambda dougong: dougong.incrby("cannot be encoded", Decimal(1)), DougongError),
        (lambda _: call("LOCK.BREAK", "all or nothing"), Fenced),
    ]
    hooks: list[int] = []
    for fail, kind in failures:
        with raises(kind), dougong_lock("all or nothing") as lock:
            with distributed_transaction(*ALIASES, lock=lock) as dougong:
                write_everywhere(dougong)
                transaction.on_commit(lambda: hooks.append(1))
                fail(dougong)
        check_everywhere(False)
    check_eq(hooks, [], "hooks that have run")


def test_a_transaction_refuses_what_cannot_work(_cluster: Any) -> None:
    with raises(ImproperlyConfigured, "max_prepared_transactions = 0"):
        with distributed_transaction("default", "unprepared"):
            pass
    with raises(ImproperlyConfigured, "only PostgreSQL"), distributed_transaction("lite"):
        pass
    with raises(transaction.TransactionManagementError, "cannot begin inside"):
        with transaction.atomic(), distributed_transaction():
            pass
    connections["twin"] = connections["default"].copy("twin")
    with raises(ImproperlyConfigured, "one database"), dougong_lock("twins") as lock:
        with distributed_transaction("default", "twin", lock=lock):
            pass


def test_a_node_without_a_majority_is_passed_over(cluster: Any) -> None:
    exchange, cut_off = library.exchange, node_in_use(cluster).port

    def refuse(connection: Any, commands: Any) -> Any:
        if connection.port == cut_off and commands[0][0] == "MULTI":
            return [redis.ResponseError("CLUSTERDOWN group 0 has no leader")]
        return exchange(connection, commands)

    with mock.patch.object(library, "exchange", refuse):
        with raises(Unavailable, "rolled back"), distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
        with distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
    check_everywhere(True)


def test_an_interrupted_request_leaves_no_reply_behind(_cluster: Any) -> None:
    call("PING")  # This leaves an open connection, so the interrupt does not hit a login.
    with mock.patch.object(redis.Connection, "read_response", side_effect=KeyboardInterrupt):
        with raises(KeyboardInterrupt):
            call("BLPOP", "empty", 0.5)
    check_eq(call("ECHO", "mine"), b"mine", "the next reply")


def test_a_part_that_another_is_finishing_is_waited_for(_cluster: Any) -> None:
    run, busy = Part.run, [DatabaseError("prepared transaction is busy")]
    busy[0].__cause__ = type("Busy", (Exception,), {"pgcode": "55000"})()

    def run_or_be_busy(part: Part, verb: str) -> str:
        if verb == "COMMIT PREPARED" and busy:
            raise busy.pop()
        return run(part, verb)

    with mock.patch.object(Part, "run", run_or_be_busy):
        with distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
    check_everywhere(True)


def test_a_node_dies_before_the_decision(cluster: Any) -> None:
    def kill_first(send: Any) -> Any:
        node_in_use(cluster).kill()
        return send()

    with around_the_decision(kill_first), raises(Unavailable, "rolled back"):
        with distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
    check_everywhere(False)


def lose_the_reply(send: Any) -> None:
    send()
    raise Unavailable("The reply is lost.")


def answer_unknown(send: Any) -> Any:
    return [*send()[:-1], redis.ResponseError("UNKNOWNRESULT the transaction's replies are lost")]


def test_the_reply_to_the_decision_is_lost(_cluster: Any) -> None:
    for lose in lose_the_reply, answer_unknown:
        with around_the_decision(lose), distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
        check_everywhere(True)
        check_eq(dougong.replies, None, "the replies")
        call("DEL", "new")
        for using in ALIASES:
            site.Account.objects.using(using).delete()


def test_the_decision_arrives_after_the_rollback(_cluster: Any) -> None:
    delayed = []

    def delay(send: Any) -> None:
        delayed.append(send)
        raise Unavailable("The request is still on its way.")

    with around_the_decision(delay), raises(Unavailable, "rolled back"):
        with distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
    delayed[0]()
    check_everywhere(False)


def test_all_nodes_die_after_the_decision(cluster: Any) -> None:
    def kill_afterwards(send: Any) -> None:
        send()
        kill_all(cluster, stack)
        raise Unavailable("The reply is lost.")

    with ExitStack() as stack:
        with around_the_decision(kill_afterwards), raises(OutcomeUnknown):
            with distributed_transaction(*ALIASES) as dougong:
                write_everywhere(dougong)
        with raises(CommandError):
            recover()
    cluster.start()
    check_eq(len(recover()), 2, "lines of recovery")
    check_everywhere(True)


def test_recovery_aborts_a_worker_without_a_lock(_cluster: Any) -> None:
    def recover_first(send: Any) -> Any:
        check_eq(len(recover("--database=ledger")), 1, "lines of recovery")
        return send()

    with around_the_decision(recover_first), raises(Fenced):
        with distributed_transaction(*ALIASES) as dougong:
            write_everywhere(dougong)
    check_everywhere(False)


def test_a_database_dies_after_the_decision(cluster: Any) -> None:
    """The decision outlasts FLUSHALL, and is not looked for in another database of Dougong."""

    def crash(send: Any) -> Any:
        site.servers["ledger"].crash()
        return send()

    with around_the_decision(crash), distributed_transaction(*ALIASES) as dougong:
        write_everywhere(dougong)
    check_eq((dougong.is_complete, names("default")), (False, ["new"]), "the other database")
    with raises(CommandError):
        recover()
    site.servers["ledger"].start()
    connections.close_all()
    call("FLUSHALL")
    for location in urls_of(cluster, 1), f"redis://127.0.0.1:{free_port()}":
        with override_settings(DOUGONG={"LOCATION": location, "TIMEOUT": 1}), raises(CommandError):
            recover()
    check_eq([line.rpartition(": ")[2] for line in recover()], ["committed"], "recovery")
    check_eq((names("ledger"), recover()), (["new"], []), "the ledger, and a second recovery")


def test_the_library_is_found_under_its_earlier_names(_cluster: Any) -> None:
    errors = "DougongError Fenced LockLost LockNotAcquired Unavailable"
    for module, names in ("errors", errors), ("nodes", "Command Nodes checked has_code"):
        old, new = (import_module(f"{prefix}dougong.{module}") for prefix in ("django_", ""))
        for name in names.split():
            check(getattr(old, name) is getattr(new, name), f"{module}.{name} differs")


def test_the_migration_fits_the_model(_cluster: Any) -> None:
    call_command("makemigrations", "django_dougong", check=True, dry_run=True, verbosity=0)


def test_it_installs_from_git_as_a_wheel(_cluster: Any) -> None:
    def files_in(root: Path) -> set[Path]:
        return {path.relative_to(root) for path in root.glob("*dougong/**/*.*[!c]")}

    folder, needs = install("django")
    check_eq(files_in(folder), files_in(PACKAGE), "the installed files")
    check_eq(needs, ["Django", "redis"], "what it needs")


def logged_in(cluster: Any, login: str) -> Any:
    urls = [url.replace("//", f"//{login}@") for url in urls_of(cluster)]
    return override_settings(DOUGONG={"LOCATION": urls})


def test_each_listed_right_is_needed_and_all_suffice(cluster: Any) -> None:
    manual = (ROOT / "docs/reference/python.md").read_text()
    rows = " ".join(
        re.findall(r"(?m)^(?:\| )?`(?:dougong_lock|distributed_transaction)`.*", manual)
    )
    rights = [*re.findall(r"[+~][^ `]+", rows), "+set", "~new"]
    call("ACL", "SETUSER", "least", "on", ">secret")

    def work(allowed: list[str]) -> None:
        check_eq(call(*"ACL SETUSER least -@all resetkeys ~job".split(), *allowed), b"OK", "ACL")
        with logged_in(cluster, "least:secret"), dougong_lock("job") as lock:
            with distributed_transaction(*ALIASES, lock=lock) as dougong:
                write_everywhere(dougong)

    for missing in set(rights) - {"+lock.release"}:  # Without that one, the lease runs out.
        with raises(AccessDenied):
            work([right for right in rights if right != missing])
        check_everywhere(False)
    work(rights)
    check_everywhere(True)
    check_eq((call("LOCK.INFO", "job"), len(rights)), (None, 11), "the lock, and the rights")


@mock.patch.dict(os.environ, SHOP_PASSWORD="s3cret")
def test_the_examples_of_the_manual(cluster: Any) -> None:
    database = {"ENGINE": "django.db.backends.postgresql", "OPTIONS": {"options": "-c jit=off"}}
    manual = {"INSTALLED_APPS": [], "DATABASES": {"default": database}} | vars(site)
    exec("".join(examples()), manual)
    check(re.fullmatch("-c jit=off -c idle_in.*", database["OPTIONS"]["options"]), str(database))
    call(*sample_user())
    with logged_in(cluster, "shop:s3cret"):
        check_eq(manual["send_newsletter"](lambda: "sent"), "sent", "the newsletter")
        site.Account.objects.create(name="ann", balance=100)
        site.Account.objects.using("ledger").create(name="bob")
        manual["pay"]("ann", "bob", 70)
        with raises(ValueError, "not enough"):
            manual["pay"]("ann", "bob", 70)
        with dougong_lock("shop:close-the-day"):
            check_eq(manual["close_the_day"]("monday"), "another worker does it", "the second job")
        check_eq(manual["close_the_day"]("monday"), "done", "the job")
        async_to_sync(manual["open_account"])(None, "eve")
        if django.VERSION >= (4, 1):
            response = async_to_sync(manual["Stock"].as_view())(RequestFactory().get("/"))
            check_eq(response.content, b"2", "the number of accounts")
    bob = site.Account.objects.using("ledger").get().balance
    sums = site.Report.objects.get().total, bob, call("GET", "shop:turnover")
    check_eq(sums, (30, 70, b"70"), "sums")


TESTS = [test for name, test in list(globals().items()) if name.startswith("test_")]
run_on_site(TESTS, unprepared=0)
