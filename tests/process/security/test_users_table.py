#!/usr/bin/env python3
"""What a user may not do is refused by every way and on every node, for all of COMMAND (ACL-1)."""

import collections
import contextlib
import itertools
import re
from typing import Any, Callable, Iterator

import helpers  # noqa: F401
import lib
from cluster import Cluster
from command_forms import Data, Form, all_forms
from lib import Client, ReplyError, check, check_eq, sample_or_all

Call = list[Any]
Way = Callable[[Client, list[Call]], list[Any]]

PREFIXES = {"rw": {"r", "w"}, "r": {"r"}, "w": {"w"}, "none": set()}
SEED = lib.seed()
BY_PREFIX = "~rw:* %R~r:* %W~w:* &rw:* &rw:channel:0 &rw:channel:1 +@all"
SCRIPT = "return redis.pcall(unpack(ARGV))"
OPEN_TO_ALL = {"auth", "hello", "quit", "reset"}
CARRIERS = ["multi", "exec", "eval", "fcall"]
CARRIER_RULES = " ".join(f"+{name}" for name in CARRIERS)
NOT_QUEUED = {"multi", "exec", "discard", "watch"}
WITHOUT_CHANNELS = re.compile(r"[ps]?unsubscribe|pubsub\|.*")
# These would end the test if they ran, so where they are allowed they get an argument too many.
SPOILED = {"shutdown", "config set requirepass other"}
# Even the default user gets an error from these, at least outside MULTI.
FAILING = set(
    """acl|load acl|save auth client|caching config|rewrite discard dougong|drain dougong|remove
    exec fence fencemin function|kill function|restore latency|graph object|freq object|idletime
    script|kill dougong|split dougong|pull dougong|load dougong|fill dougong|znodes dougong|copies
    dougong|recover dougong|verify changes.position changes.read sync""".split()
)
REFUSALS = {
    "command": r"NOPERM .*(run the '.*' command|execute the command)|ERR The user .* run this command",
    "key": r"NOPERM .* the keys|ERR The user .* the keys",
    "channel": r"NOPERM .* the channels|ERR The user .* the channel",
    "session": r"NOPERM .* another user's session",
    "pattern": r"ERR (BY|GET) option of SORT denied",
    "stranger": r"NOAUTH",
}
ANY_REFUSAL = re.compile("|".join([*REFUSALS.values(), "NOPERM", "CLUSTERDOWN"]))


# ---- the ways ------------------------------------------------------------------------------------


def direct(client: Client, calls: list[Call]) -> list[Any]:
    return [client.call(*call) for call in calls]


def pipelined(client: Client, calls: list[Call]) -> list[Any]:
    return client.pipeline(calls)


def in_multi(client: Client, calls: list[Call]) -> list[Any]:
    replies = client.pipeline([part for call in calls for part in (["MULTI"], call, ["EXEC"])])
    outcomes = []
    for queued, executed in zip(replies[1::3], replies[2::3]):
        check(queued == "QUEUED" or executed.startswith("EXECABORT"), f"{executed} after {queued}")
        is_run = isinstance(executed, list)
        outcomes.append(executed[0] if is_run else executed if queued == "QUEUED" else queued)
    return outcomes


def in_lua(client: Client, calls: list[Call]) -> list[Any]:
    return client.pipeline([["EVAL", SCRIPT, 0, *call] for call in calls])


def in_function(client: Client, calls: list[Call]) -> list[Any]:
    return client.pipeline([["FCALL", "attempt", 0, *call] for call in calls])


def in_lua_in_multi(client: Client, calls: list[Call]) -> list[Any]:
    return in_multi(client, [["EVAL", SCRIPT, 0, *call] for call in calls])


PLAIN_WAYS: list[Way] = [direct, pipelined]
SCRIPTED_WAYS: list[Way] = [in_lua, in_function, in_lua_in_multi]


class Table:
    """A cluster with the data of the forms, and a user whose rules change from case to case."""

    def __init__(self, prefixes: list[str]) -> None:
        self.nodes = Cluster(3, 4).start().nodes
        self.turns = itertools.cycle(self.nodes)
        self.admin = self.nodes[0].client()
        self.forms = all_forms(self.admin)
        self.data = Data(self.admin, prefixes)
        self.data.fill()
        self.counts: collections.Counter[str] = collections.Counter()
        self.admin.call(*"ACL SETUSER admin on nopass ~* &* +@all".split())
        self.give("")
        self.clients = [self.connect(node) for node in self.nodes]
        replies = in_lua(
            self.admin, [self.harmless(form, form.call(self.data)) for form in self.forms]
        )
        self.not_in_scripts = {
            form.name
            for form, reply in zip(self.forms, replies)
            if "not allowed from script" in str(reply)
        }
        self.data.fill()

    @staticmethod
    def connect(node: lib.Server, user: str = "user") -> Client:
        client = node.client()
        check_eq(client.call("AUTH", user, "any"), "OK", "AUTH")
        return client

    @staticmethod
    def harmless(form: Form, call: Call) -> Call:
        return [*call, "more"] if " ".join(form.words) in SPOILED else call

    def give(self, rules: str) -> None:
        words = ["ACL", "SETUSER", "user", "reset", "on", "nopass", *rules.split()]
        check_eq(self.admin.call(*words), "OK", rules)

    def chosen(self) -> list[Form]:
        stride = sample_or_all(6, 1)
        return self.forms[SEED % stride :: stride]

    def guarded(self) -> list[Form]:
        return [form for form in self.chosen() if form.name not in OPEN_TO_ALL]

    def ways_of(self, form: Form) -> list[Way]:
        ways = PLAIN_WAYS + ([] if form.name in NOT_QUEUED else [in_multi])
        return ways + ([] if form.name in self.not_in_scripts else SCRIPTED_WAYS)

    def check_refused(self, why: str, cases: list[tuple[Form, Call]]) -> None:
        for way in [*PLAIN_WAYS, in_multi, *SCRIPTED_WAYS]:
            calls = [call for form, call in cases if way in self.ways_of(form)]
            for client in self.clients:
                self.check_replies(why, way.__name__, calls, way(client, calls))

    def check_replies(self, why: str, way: str, calls: list[Call], replies: list[Any]) -> None:
        for call, reply in zip(calls, replies, strict=True):
            is_refused = isinstance(reply, ReplyError) and re.search(REFUSALS[why], reply)
            check(is_refused, f"{call} {way} is not refused by {why}: {reply!r}")
        self.counts[way] += len(calls)

    def check_allowed(self, form: Form, call: Call, ways: list[Way] | None = None) -> None:
        """Each attempt has a connection of its own, because many commands change theirs."""
        for way in ways or [way for way in self.ways_of(form) if way is not pipelined]:
            with self.connect(next(self.turns)) as client:
                (reply,) = way(client, [self.harmless(form, call)])
            is_refused = isinstance(reply, ReplyError) and ANY_REFUSAL.search(reply)
            check(not is_refused, f"{call} {way.__name__} is refused: {reply}")
            self.counts["allowed"] += 1
        if form.name in ("function|flush", "script|flush"):
            self.data.fill()

    @contextlib.contextmanager
    def without_effect(self) -> Iterator[None]:
        listener = self.connect(self.nodes[1], "admin")
        listener.pipeline([["PSUBSCRIBE", "*:channel:*"], ["SSUBSCRIBE", "rw:channel:0"]])
        listener.call("SSUBSCRIBE", "none:channel:0")
        before = self.state()
        yield
        check_eq(self.state(), before, "the state after refused commands")
        check_eq(listener.call("PING"), [b"pong", b""], "what a subscriber has heard")

    def state(self) -> list[Any]:
        self.give("")
        settings = []
        for node in self.nodes:
            with self.connect(node, "admin") as client:
                settings.append(client.call("CONFIG", "GET", "slowlog-max-len"))
        return self.data.state() + settings

    def report(self) -> None:
        counts = ", ".join(f"{count} {way}" for way, count in self.counts.items())
        print(f"  {len({form.name for form in self.forms})} commands: {counts}")


# ---- the tests -----------------------------------------------------------------------------------


def test_forms_are_valid_and_have_effects() -> None:
    """Otherwise the other tests would show nothing. A new command may need a line in FORMS."""
    t = Table(["rw"])
    wrong = []
    check_eq({form.name for form in t.forms if "no_auth" in form.flags}, OPEN_TO_ALL, "no_auth")
    for form in t.forms:
        call = form.call(t.data)
        keys = [call[slot.at].encode() for slot in form.slots if slot.kind != "channel"]
        told = t.admin.call("COMMAND", "GETKEYS", *call, *([] if len(call) > 1 else ["1"]))
        check_eq(keys, told if isinstance(told, list) else [], f"the keys of {call}")
        if "@pubsub" in form.categories and not WITHOUT_CHANNELS.fullmatch(form.name):
            check(form.slots, f"the form of {form.name} has no channel")
        if form.name in FAILING or " ".join(form.words) in SPOILED or form not in t.chosen():
            continue
        writes = "write" in form.flags and all(slot.needs != {"r"} for slot in form.slots[:1])
        # A cut is logged, but changes no key.
        writes = writes and form.name not in ("dougong|cut", "dougong|partialcut")
        before = t.data.state() if writes else None
        with t.nodes[0].client() as client:
            reply = client.call(*call)
        if isinstance(reply, ReplyError) or (writes and t.data.state() == before):
            wrong.append(f"{call}: {reply}")
        if "write" in form.flags or form.name == "script|flush":
            t.data.fill()
    check(not wrong, "these fail or change nothing:\n" + "\n".join(wrong))


def test_by_command() -> None:
    t = Table(["rw"])
    with t.without_effect():
        for form in t.guarded():
            call = form.call(t.data)
            is_queued = in_multi in t.ways_of(form) and "no_multi" not in form.flags
            t.give("~* &* +@all")
            with t.connect(next(t.turns)) as client:
                is_queued = is_queued and client.pipeline([["MULTI"], call])[1] == "QUEUED"
                for name in {form.name, form.name.partition("|")[0]}:
                    t.give(f"~* &* +@all -{name}")
                    t.check_refused("command", [(form, call)])
                if is_queued:
                    t.check_replies("command", "at EXEC", [call], [client.call("EXEC")])
    for form in t.guarded():
        t.give(f"~* &* {CARRIER_RULES} +{form.name}")
        t.check_allowed(form, form.call(t.data))
    t.report()


def test_by_category() -> None:
    t = Table(["rw"])
    categories = ["@" + name.decode() for name in t.admin.call("ACL", "CAT")]
    members = {c: [form for form in t.guarded() if c in form.categories] for c in categories}
    for form in t.forms:
        check(form.categories and set(form.categories) <= set(categories), f"{form}: categories")
    members["@all"] = t.guarded()
    with t.without_effect():
        for category, forms in members.items():
            cases = [(form, form.call(t.data)) for form in forms]
            t.give(f"~* &* +@all -{category} {CARRIER_RULES}")
            t.check_refused("command", [case for case in cases if case[0].name not in CARRIERS])
            t.give(f"~* &* +@all -{category}")
            calls = [call for form, call in cases if form.name in CARRIERS]
            t.check_replies("command", "direct", calls, direct(t.clients[1], calls))
    for category in categories:
        t.give(f"~* &* +{category}")
        for form in members[category]:
            t.check_allowed(form, form.call(t.data), [direct])
    t.report()


def test_by_key_lock_and_channel() -> None:
    t = Table(list(PREFIXES))
    refused: dict[str, list[tuple[Form, Call]]] = {"key": [], "channel": []}
    allowed = []
    for form in t.chosen():
        for slot, (prefix, has) in itertools.product(form.slots, PREFIXES.items()):
            why = "channel" if slot.kind == "channel" else "key"
            may = prefix == "rw" or (why == "key" and has and slot.needs <= has)
            if prefix != "rw" or slot is form.slots[0]:
                (allowed if may else refused[why]).append((form, form.call(t.data, slot, prefix)))
    sorts = [form for form in t.forms if form.name in ("sort", "sort_ro")]
    patterns = [(f, [*f.call(t.data), word, "rw:*"]) for f in sorts for word in ("BY", "GET")]
    with t.without_effect():
        for rules in (BY_PREFIX, f"{CARRIER_RULES} ({BY_PREFIX})"):
            t.give(rules)
            for why, cases in {**refused, "pattern": patterns}.items():
                t.check_refused(why, cases)
    t.give(BY_PREFIX)
    for case in allowed:
        t.check_allowed(*case)
    t.give(f"{BY_PREFIX} %R~*")
    for case in patterns:
        t.check_allowed(*case)
    t.report()


def test_a_script_asks_about_commands_without_arguments() -> None:
    t = Table(["rw"])
    t.give(BY_PREFIX)
    for form in t.forms:
        script = "return redis.acl_check_cmd(unpack(ARGV))"
        check_eq(t.clients[0].call("EVAL", script, 0, *form.name.split("|")), 1, form.name)


def test_by_session() -> None:
    t = Table(["rw"])
    forms = [form for form in t.forms if {"O", "S"} & set(form.words)]
    t.data.words["O"] = t.data.words["S"]
    with t.without_effect():
        t.give(BY_PREFIX)
        calls = [form.call(t.data) for form in forms]
        for way, client in itertools.product(PLAIN_WAYS, t.clients):
            t.check_replies("session", way.__name__, calls, way(client, calls))
    t.give(BY_PREFIX)
    t.data.words["O"] = t.data.words["S"] = t.clients[0].call("SESSION.OPEN")
    for form in forms:
        t.check_allowed(form, form.call(t.data), [direct])
    t.report()


def test_not_logged_in() -> None:
    t = Table(["rw"])
    calls = [form.call(t.data) for form in t.guarded()] + [["HELLO"], ["HELLO", 3]]
    wrapped = [["MULTI"], *calls, ["EXEC"]]
    wrapped += [
        [*head, 0, *call] for head in (["EVAL", SCRIPT], ["FCALL", "attempt"]) for call in calls
    ]
    for lock in ([">secret"], ["nopass", "off"]):
        check_eq(t.admin.call("ACL", "SETUSER", "default", *lock), "OK", "SETUSER")
        with t.without_effect():
            t.give("~* &* +@all")
            for node in t.nodes:
                has_failed, has_reset = node.client(), t.connect(node)
                check(has_failed.call("AUTH", "default", "wrong").startswith("WRONGPASS"), "AUTH")
                check_eq(has_reset.call("RESET"), "RESET", "RESET")
                t.check_replies("stranger", "direct", calls, direct(node.client(), calls))
                for client in (has_failed, has_reset):
                    t.check_replies("stranger", "pipelined", wrapped, pipelined(client, wrapped))
    t.report()


if __name__ == "__main__":
    lib.run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
