#!/usr/bin/env python3
"""Each command that needs a right leaves a line when it is refused, on each port (AUDIT-1)."""

import contextlib
import functools
import re
import signal
from pathlib import Path
from typing import Any, Iterator

import helpers  # noqa: F401
import lib
import zk
import zk_sasl
from audited import SECONDS, SECRET, SENDER_LINES, Audited, await_lines, having, show
from certificates import TlsClient
from command_forms import Data, Form, all_forms
from lib import check, check_eq, sample_or_all, wait_until

SOURCES = Path(__file__).resolve().parents[3] / "src"
REDIS_PORTS = ["plain", "tls", "cluster-clients", "cluster-clients-tls"]
SCRIPT = "return redis.pcall(unpack(ARGV))"
ZK_READS = [
    *(read("/a") for read in (zk.exists, zk.get, zk.get_acl, zk.children, zk.sync, zk.ephemerals)),
    *(read("/a") for read in (zk.descendants, zk.add_watch, zk.check_watches, zk.remove_watches)),
    zk.children("/a", stat=True),
    zk.multi_read(zk.get("/a")),
]
ZK_WRITES = [
    *(zk.create("/a/b", SECRET, mode) for mode in (zk.PLAIN, zk.CONTAINER)),
    zk.create("/a/b", SECRET, zk.TTL, ttl=1000),
    zk.create("/a/b", SECRET, opcode=15),
    zk.set_data("/a", SECRET),
    zk.set_acl("/a", zk.OPEN),
    zk.delete("/a"),
    zk.check_version("/a", 0),
    zk.multi(zk.delete("/a")),
]


SHARED: list[Audited] = []


def node() -> Audited:
    if not SHARED or not SHARED[0].is_running():
        SHARED[:] = [Audited(has_tls=True)]
        lib.keep(SHARED)
    return SHARED[0]


@functools.cache
def guarded() -> list[Form]:
    forms = {form.name: form for form in all_forms(node().admin) if "no_auth" not in form.flags}
    check(len(forms) > 300, "the table is walked")
    return list(forms.values())


def call_of(form: Form) -> list[Any]:
    return form.call(Data(node().admin, []))


def begin_anew() -> None:
    """A rotation renews all allowances."""
    n = node()
    n.news()
    n.file.rename(n.file.with_suffix(".1"))
    n.process.send_signal(signal.SIGHUP)
    wait_until(n.file.exists, SECONDS, "a new file")
    n.seen = 0


def portions(forms: list[Form]) -> Iterator[list[Form]]:
    for at in range(0, len(forms), SENDER_LINES):
        begin_anew()
        yield forms[at : at + SENDER_LINES]


def check_lines(commands: list[str], port: str, **fields: object) -> None:
    lines = having(node().news(), event="access", outcome="refused")
    check_eq(show(lines, "command"), commands, f"refusals at {port} with {fields}")
    check_eq(having(lines, port=node().at(port), **fields), lines, f"lines with {fields}")


def test_commands_of_strangers_and_of_users_without_rights() -> None:
    for user, reason in ((None, "login"), (node().user("nopass"), "command")):
        for port in REDIS_PORTS:
            client = node().connect(port, user)
            for forms in portions(guarded()):
                client.pipeline([call_of(form) for form in forms])
                check_lines([form.name for form in forms], port, user=user, reason=reason)


def test_commands_in_transactions_and_scripts() -> None:
    user = node().user("nopass +multi +exec +eval")
    others = [form for form in guarded() if form.name not in ("multi", "exec", "eval")]
    for port in sample_or_all([REDIS_PORTS[lib.seed() % 4]], REDIS_PORTS):
        client = node().connect(port, user)
        for forms in portions(others):
            client.pipeline([["MULTI"], *map(call_of, forms), ["EXEC"]])
            check_lines([form.name for form in forms], port, user=user, context="multi")
        for forms in portions(others):
            replies = client.pipeline([["EVAL", SCRIPT, 0, *call_of(form)] for form in forms])
            names = [f.name for f, r in zip(forms, replies) if "not allowed from script" not in r]
            check_lines(names, port, user=user, context="lua")
        client.pipeline([["MULTI", "STRICT"], ["EVAL", SCRIPT, 0, "GET", "k"], ["EXEC"]])
        check_lines([""], port, user=user, reason="script")


def test_keys_and_channels() -> None:
    user = node().user("nopass +@all")
    client = node().connect("plain", user)
    for forms in portions([form for form in guarded() if form.slots]):
        refused = [form for form in forms if not re.search("unsubscribe|pubsub", form.name)]
        client.pipeline([call_of(form) for form in refused])
        lines = node().news()
        check_eq(show(lines, "command"), [form.name for form in refused], "commands")
        for form, line in zip(refused, lines):
            check(line["object"] in call_of(form) and line["object"][:3] == "rw:", f"{line}")


def test_refusals_that_acl_log_lacks() -> None:
    user = node().user("nopass +@all ~k")
    client = node().connect("plain", user)
    session = node().admin.call("SESSION.OPEN", "TTL", 60_000)
    begin_anew()
    client.pipeline([["SORT", "k", "BY", "*"], ["SESSION.CLOSE", session], ["DOUGONG", "SLOWLOG"]])
    client.pipeline([["MULTI"], ["EVAL", "return", 0]])
    node().admin.call("ACL", "SETUSER", user, "-eval")
    client.call("EXEC")
    wanted = ["sort sort", "session.close session", "dougong|slowlog all-keys", "eval command"]
    check_eq(show(having(node().news(), user=user), "command", "reason"), wanted, "lines")


def test_the_sentinel_ports() -> None:
    for port in ("sentinel", "sentinel-tls"):
        client = node().connect(port)
        begin_anew()
        names = [form.name for form in guarded() if client.call(*call_of(form))[:6] == "NOAUTH"]
        check("sentinel|masters" in names, f"{names}")
        check_lines(names, port, reason="login")


def test_the_http_port() -> None:
    routes = re.findall(
        r'"(/\S+)",\s+.words = {"(.*?)"}', (SOURCES / "node/http/routes.c").read_text()
    )
    names = [words.replace('", "', "|").lower() for _, words in routes]
    check(len(names) > 10, "the routes are walked")
    user = node().user("nopass")
    begin_anew()
    check_eq({node().get(f"{path}?name=n", f"{user}:") for path, _ in routes}, {403}, "statuses")
    check_lines(names, "http", user=user)
    check_eq({node().get(f"{path}?name=n") for path, _ in routes}, {401}, "statuses")
    check_lines(names, "http", user=None, reason="login")
    check_eq(node().get("/metrics", Host="example.invalid"), 421, "another host")
    check_lines([""], "http", reason="host")
    check_eq(node().get("/metrics", certificate=None), 403, "no certificate")
    check_lines([""], "http", reason="certificate")


def test_the_zookeeper_ports() -> None:
    reader, writer = (node().user(f">{SECRET} ~/ +zk|{right}") for right in ("read", "write"))
    cases = [(writer, [*ZK_READS, zk.set_watches(0)], "zk|read"), (reader, ZK_WRITES, "zk|write")]
    for port in ("zookeeper", "zookeeper-tls"):
        begin_anew()
        for user, requests, command in cases:
            for name in (user, None):
                client = node().zookeeper(port)
                client.ok(zk.auth(f"{name}:{SECRET}"))
                client.pipeline(requests)
                client.drop()
                check_lines([command] * len(requests), port, user=name)
    zk.word(node().ports["zookeeper"], "dump")
    check_lines(["dump"], "zookeeper", reason="login")


def test_the_acls_of_znodes() -> None:
    user = node().user(f">{SECRET} ~/ +zk|read +zk|write")
    client = node().zookeeper()
    client.ok(zk.auth(f"{user}:{SECRET}"))
    client.ok(zk.create("/closed", SECRET, acl=[(zk.ALL, "ip", "192.0.2.1")]))
    begin_anew()
    client.call(zk.get("/closed"))
    client.call(zk.multi_read(zk.get("/"), zk.children("/"), zk.get("/no"), zk.get("/closed")))
    client.call(zk.set_data("/closed", SECRET))
    client.call(zk.multi(zk.create("/open"), zk.set_data("/closed", SECRET), zk.delete("/open")))
    client.ok(zk.multi(zk.create("/open"), zk.delete("/open")))
    commands = ["zk|read", "zk|read", "zk|write", "zk|write"]
    check_lines(commands, "zookeeper", user=user, reason="znode", object="/closed")

    client.ok(zk.create("/mine"))
    acl = [(zk.ALL, "auth", SECRET), (1, "digest", f"bob:{SECRET}"), (6, "world", "anyone")]
    client.call(zk.set_acl("/closed", acl))
    client.call(zk.set_acl("/mine", [(1, "digest", SECRET)]))
    client.ok(zk.set_acl("/mine", acl))
    (line,) = having(node().news(), command="setacl")
    check_eq(show([line], "outcome", "user", "object"), [f"ok {user} /mine"], "setACL")
    check_eq(line["arguments"], ["auth::rwcda", "digest:bob:r", "world:anyone:wc"], "its ACL")

    client.password = bytes(16)
    check_eq(zk.Client(node().ports["zookeeper"], resume=client).session, 0, "a wrong password")
    check_eq(show(node().news(), "event", "outcome", "reason"), ["login refused session"], "lines")


def test_refused_certificates_and_peers() -> None:
    n = node()
    for port in [kind for kind in n.ports if kind.endswith("tls")] + ["http"]:
        with contextlib.suppress(OSError, EOFError):
            TlsClient(n.ports[port], "alien").call("PING")
        (line,) = await_lines(n.file, event="tls", outcome="refused", port=n.at(port))
        check("certificate" in line["reason"], f"{line}")
    with TlsClient(int(n.peer().split(":")[1]), "node").socket as caller:
        caller.sendall(SECRET.encode() * 200)
        await_lines(n.file, event="peer", outcome="refused", client="%s:%d" % caller.getsockname())
    with contextlib.suppress(OSError, EOFError):
        TlsClient(int(n.peer().split(":")[1]), "alien").call("PING")
    await_lines(n.file, event="tls", outcome="refused", context="peers")


def log_in(port: str, user: str, password: str, by_sasl: bool) -> None:
    if port == "http":
        node().get("/api/status", f"{user}:{password}")
    elif port.startswith("zookeeper"):
        client = node().zookeeper(port)
        if by_sasl:
            zk_sasl.log_in(client, user, password)
        else:
            client.ok(zk.auth(f"{user}:{password}"))
        client.drop()
    else:
        node().connect(port).call("AUTH", user, password)


def test_logins_and_a_password_in_the_place_of_the_name() -> None:
    ways = [(port, False) for port in node().ports] + [("zookeeper", True)]
    begin_anew()
    for port, by_sasl in ways:
        for user, password in (("default", SECRET), ("default", SECRET * 2), (SECRET, "default")):
            log_in(port, user, password, by_sasl)
        lines = having(node().news(), event="login", port=node().at(port))
        method = "sasl" if by_sasl else "password"
        wanted = [f"ok default {method}", "refused default password", "refused unknown-user"]
        check_eq(show(lines, "outcome", "user", "method", "reason"), wanted, port)


def test_logins_by_certificate() -> None:
    n = node()
    check_eq(n.admin.call("CONFIG", "SET", "tls-auth-clients-user", "CN"), "OK", "the setting")
    for rule, wanted in (("off", "refused tls-cert app"), ("on", "ok app certificate")):
        n.admin.call("ACL", "SETUSER", "app", rule, "~*", "+@all")
        begin_anew()
        for port in [kind for kind in n.ports if kind.endswith("tls")] + ["http"]:
            if port == "http":
                n.get("/metrics")
            elif port == "zookeeper-tls":
                n.zookeeper(port).pipeline([zk.auth("", "ip"), zk.get("/")])
            else:
                n.connect(port).pipeline([["PING"], ["PING"]])
            lines = having(n.news(), event="login", port=n.at(port))
            check_eq(show(lines, "outcome", "user", "method", "reason", "object"), [wanted], port)
    n.admin.call("CONFIG", "SET", "tls-auth-clients-user", "off")


if __name__ == "__main__":
    lib.run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
