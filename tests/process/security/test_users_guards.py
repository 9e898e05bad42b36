#!/usr/bin/env python3
"""Passwords stay secret, guesses starve nobody, administration is logged, and limits hold."""

import base64
import hashlib
import re
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
import lib
from cluster import Cluster, as_dict
from lib import ROOT, Client, Server, check, check_eq, long, wait_until
from logins import (
    CLOSED,
    EVERYTHING,
    ask,
    check_error,
    hear,
    launch,
    log_in,
    ok,
    say,
    settled,
    tell,
    whole_log,
)

KIB = 1024
GUESSERS = 60
WAIT_SECONDS = 20


def digest_of(password: str) -> str:
    return hashlib.sha256(password.encode()).hexdigest()


def disguises(password: str) -> list[bytes]:
    plain = [password.encode(), bytes.fromhex(digest_of(password))]
    return [form for p in plain for form in (p, p.hex().encode(), base64.b64encode(p)[:16])]


def test_no_password_is_stored_or_shown() -> None:
    names = "option config rule hashed wrong hello absent typo selector spread queued".split()
    p = {name: f"{name}-Zq7pXw2LmK" for name in names}
    node = Server(node_options=["--requirepass", p["option"]])
    launch(node)
    check_eq(settled(node, f"AUTH {p['option']}"), "OK", "AUTH")
    admin, monitor = log_in(node, p["option"]), log_in(node, p["option"])
    ok(admin, "CONFIG SET slowlog-log-slower-than 0")
    ok(monitor, "MONITOR")
    lines = f"""CONFIG SET requirepass {p['config']}
        ACL SETUSER app on >{p['rule']} #{digest_of(p['hashed'])} {EVERYTHING}
        AUTH app {p['hashed']}; AUTH app {p['wrong']}; AUTH {p['wrong']}; AUTH a b {p['wrong']}
        HELLO 2 AUTH app {p['rule']}; HELLO 2 SETNAME name AUTH app {p['hello']}
        HELLO 9 AUTH app {p['hello']}; ACL SETUSER app <{p['absent']}
        ACL SETUSER app !{digest_of(p['absent'])}; ACL SETUSER app #{p['typo']}
        ACL SETUSER app (>{p['selector']}); ACL SETUSER app (+get >{p['spread']} ~key)
        CONFIG SET requirepass {p['typo']} timeout 0; CONFIG SET timeout 0 requirepass {p['typo']}
        MULTI; AUTH app {p['rule']}; CONFIG SET requirepass {p['queued']}; EXEC
        MULTI; ACL SETUSER app >{p['queued']}; EXEC
        ACL LIST; ACL GETUSER app; ACL GETUSER default; ACL LOG; CONFIG GET *; CLIENT LIST
        INFO everything; SET marker stored-as-it-is; SLOWLOG GET 128; ECHO end"""
    seen = {line: repr(say(admin, line)).encode() for line in re.split(r"[;\n]\s*", lines)}
    seen["MONITOR"] = " ".join(
        iter(lambda: hear(monitor).rpartition('"ECHO" ')[2], '"end"')
    ).encode()
    seen["command line"] = Path(f"/proc/{node.process.pid}/cmdline").read_bytes()
    check_eq(node.stop(), 0, "exit status")
    seen["log"] = whole_log(node).encode()
    seen["directory"] = b"".join(f.read_bytes() for f in Path(node.data).rglob("*") if f.is_file())
    for place in ("directory", "MONITOR", "SLOWLOG GET 128"):
        check(b"stored-as-it-is" in seen[place], f"the search cannot find anything in {place}")
    forms = [(name, form) for name in names for form in disguises(p[name])]
    found = {(name, place) for place in seen for name, form in forms if form in seen[place]}
    check_eq(found, set(), "passwords that can be found")


def test_administration_is_logged() -> None:
    node = Server().start()
    ok(node.client(), f"ACL SETUSER boss on nopass {EVERYTHING}")
    ok(node.client(), "ACL SETUSER x")
    client = log_in(node, "boss any")
    logged = ["ACL DELUSER x", "CONFIG SET timeout 0", "FLUSHALL", "FLUSHDB", "FUNCTION FLUSH"]
    logged += [
        "ACL LOG RESET",
        "LOCK.BREAK name",
        "CLIENT KILL ID 999",
        "DOUGONG DRAIN 9",
        "ACL SETUSER boss -flushdb",
    ]
    quiet = ["FLUSHDB", "SET key 1", "ACL LIST", "CONFIG GET dir", "CLIENT LIST", "SLOWLOG GET"]
    for line in [*logged, *quiet, "ACL LOG", "ACL SETUSER x >secret ~key", "MULTI", "FLUSHALL"]:
        say(client, line)
    client.pipeline(
        [["DISCARD"], ["LOCK.BREAK", 'a"\ninfo forged'], ["ACL", "DELUSER", *"x" * 999]]
    )
    wanted = ["command=" + " ".join(f'"{word}"' for word in line.split()) for line in logged]
    wanted += ['command="ACL" "SETUSER" "x" "(redacted)" "~key"', 'queued="FLUSHALL"']
    wanted += [r'command="LOCK.BREAK" "a\"\ninfo forged"']
    wait_until(lambda: "more arguments)" in whole_log(node), WAIT_SECONDS, "the last line")
    start = f'admin client=127.0.0.1:{client.socket.getsockname()[1]} user="boss" '
    lines = re.findall(re.escape(start) + "(.*)", whole_log(node))
    for got, line in zip(lines, wanted):
        check_eq(got, line, "a line")
    check_eq(len(lines), len(wanted) + 1, "lines")


def test_refusals_are_logged_where_the_client_is() -> None:
    nodes = Cluster(3, 2).start().nodes
    ok(nodes[0].client(), "ACL SETUSER app on nopass ~own:* +@all")
    for node in nodes:
        check_eq(ask(node, "ACL LOG"), [], "the log before")
        script = "redis.call('SET', 'own:a', 1) return redis.call('GET', 'other')"
        reply, _ = log_in(node, "app any").pipeline([["EVAL", script, 1, "own:a"], ["RESET"]])
        check_error(reply, "ERR The user", "EVAL")
        (entry,) = map(as_dict, ask(node, "ACL LOG"))
        facts = [entry[name] for name in ("count", "context", "object", "username")]
        check_eq(facts, [1, b"lua", b"other", b"app"], "the entry")


# ---- guesses -------------------------------------------------------------------------------------


def ticks_by_thread(node: Server) -> dict[str, int]:
    stats = {
        t.name: (t / "stat").read_text() for t in Path(f"/proc/{node.process.pid}/task").iterdir()
    }
    return {t: sum(map(int, s.rpartition(")")[2].split()[11:13])) for t, s in stats.items()}


def under_guesses() -> tuple[Server, Client, list[Client]]:
    """No password has been proved on the node, so each guess takes a run of scrypt."""
    node = Server(node_options=["--wrong-password-delay", "0"]).start()
    admin = node.client()
    ok(admin, "ACL SETUSER victim on >unknown")
    ok(admin, f"ACL SETUSER other on >secret {EVERYTHING}")
    guessers = [node.client() for _ in range(GUESSERS)]
    for number, guesser in enumerate(guessers):
        guesser.send(b"".join(b"AUTH victim %d.%d\r\n" % (number, turn) for turn in range(5)))
    check_error(hear(guessers[0]), "WRONGPASS", "a guess")
    return node, admin, guessers


def guesses(admin: Client) -> int:
    return as_dict(say(admin, "ACL LOG")[0])["count"]


def test_guesses_take_one_thread_and_starve_nobody() -> None:
    node, admin, _guessers = under_guesses()
    ticks, before = ticks_by_thread(node), guesses(admin)
    client = log_in(node, "other secret")
    ok(client, "ACL SETUSER third >another")
    check(guesses(admin) - before < 10, "a login and a change have waited behind the guesses")
    before = guesses(admin)
    for _ in range(50):
        ok(client, "SET key value")
    check(guesses(admin) - before < 25, "commands have taken turns with the guesses")
    while (answered := guesses(admin)) < 12:
        wait_until(lambda: guesses(admin) > answered, WAIT_SECONDS, "another guess is answered")
    *others, most = sorted(now - ticks.get(t, 0) for t, now in ticks_by_thread(node).items())
    check(sum(others) < most / 3, f"ticks of the worker: {most}, of other threads: {others}")


def test_a_stop_during_hashing() -> None:
    node, admin, guessers = under_guesses()
    tell(admin, "ACL SETUSER many " + " ".join(f">{number}" for number in range(16)))
    check_error(hear(guessers[1]), "WRONGPASS", "a guess")
    check_eq([node.stop(), hear(admin)], [0, CLOSED], "exit status, and the reply to the change")
    answered = sum(len(list(iter(lambda: hear(guesser), CLOSED))) for guesser in guessers)
    check(answered < GUESSERS / 2, f"it has gone on with {answered} guesses")
    check_eq(ask(node.start(), "ACL USERS"), [b"default", b"other", b"victim"], "users")


# ---- limits --------------------------------------------------------------------------------------


def check_limit(client: Client, call_of: Any, limit: int, error: str) -> None:
    before = say(client, "ACL LIST")
    check_error(client.call(*call_of(limit + 1)), error, "beyond the limit")
    check_eq(say(client, "ACL LIST"), before, "the users after a refusal")
    check_eq(client.call(*call_of(limit)), "OK", f"within the limit of {error!r}")


def test_limits_of_a_user() -> None:
    node = Server().start()
    admin = node.client()
    setuser = ["ACL", "SETUSER"]
    check_limit(admin, lambda n: [*setuser, "n" * n], 256, "ERR a user's name is longer")
    longest = 32 * KIB - len("on > ")
    check_limit(admin, lambda n: [*setuser, "a", "on", ">" + "p" * n], longest, "ERR more than")
    ok(node.client(), "AUTH a " + "p" * longest)
    check_error(ask(node, "AUTH a " + "p" * (32 * KIB + 1)), "WRONGPASS", "a longer password")
    around = len("3\t\t-@all")
    check_limit(
        admin, lambda n: [*setuser, "b", "~" + "k" * n], 16 * KIB - around, "ERR a user may"
    )
    for number in range(16):  # Hashing gives way to all other work, so no reply waits for many.
        ok(admin, f"ACL SETUSER c >{number}")
    check("at most 16 passwords" in say(admin, "ACL SETUSER c >16"), "17 passwords")
    check_limit(admin, lambda n: ["CONFIG", "SET", "acllog-max-len", n], 16384, "ERR CONFIG SET")
    check_limit(admin, lambda n: ["CONFIG", "SET", "requirepass", "p" * n], 512, "ERR a password")


def test_limits_of_all_users() -> None:
    node = Server().start()
    admin = node.client()
    calls = [["ACL", "SETUSER", f"large:{number}", "~" + "k" * 16000] for number in range(131)]
    *replies, last = admin.pipeline(calls)
    check_eq(replies, ["OK"] * 130, "users within 2 MiB")
    check_error(last, "ERR a cluster has at most", "a user beyond that")
    check_eq(len(ask(node, "ACL USERS")), 131, "users")


@long("src/security/acl/", "src/gateway/users/")
def test_limit_of_their_number() -> None:
    """Each change stores all users, so this takes half a minute."""
    node = Server().start()
    admin = node.client(120)
    *replies, last = admin.pipeline([["ACL", "SETUSER", number] for number in range(4096)])
    check_eq(replies, ["OK"] * 4095, "users beside the default one")
    check_error(last, "ERR a cluster has at most", "one more")
    check_eq(node.stop(), 0, "exit status")
    check_eq(len(ask(node.start(), "ACL USERS")), 4096, "users after a restart")


def test_limit_of_matching() -> None:
    node = Server().start()
    ok(node.client(), f"ACL SETUSER app on nopass +@all ~*{'a' * 8000}b")
    client = log_in(node, "app any")
    check_eq(say(client, f"GET {'a' * 9000}b"), None, "a key that matches in time")
    for command in (["GET"], ["EVAL", "return redis.pcall('GET', ARGV[1])", 0]):
        check_error(client.call(*command, "a" * 60000 + "b"), "ERR matching", "one that does not")


def test_limit_of_strangers() -> None:
    node = Server().start()
    ok(node.client(), "CONFIG SET requirepass secret")
    largest = "x" * (64 * KIB - len(Client.encode("ECHO", "x" * 60000)) + 60000)
    check_error(ask(node, f"ECHO {largest}"), "NOAUTH", "the largest command")
    for first in (b"", b"PING\r\n", b"AUTH secret\r\nRESET\r\n"):
        with node.client() as client:
            client.send(first + Client.encode("ECHO", "x" * KIB * KIB)[: 64 * KIB + 1])
            replies = list(iter(lambda: hear(client), CLOSED))
            check_error(
                replies[-1], "ERR Protocol error: unauthenticated", f"more, after {first!r}"
            )
    large = b"x" * KIB * KIB
    check_eq(node.client().pipeline([["AUTH", "secret"], ["ECHO", large]]), ["OK", large], "a user")


def test_the_example_of_the_docs() -> None:
    (example,) = re.findall(
        r"```console\n(.*?)```", (ROOT / "docs/operate/users.md").read_text(), re.DOTALL
    )
    client = Server().start().client()
    steps = re.findall(r"> (.*)\n(?:\(error\) )?(.*)\n", example)
    check_eq(2 * len(steps), len(example.splitlines()), "lines that are understood")
    for line, reply in steps:
        check_eq(say(client, line), reply, line)


if __name__ == "__main__":
    lib.run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
