"""What a cluster keeps beside its keys: scripts, functions, users, locks and sessions.

One build writes them, and another must find them unchanged and in working order. All names end in
a tag, so that one cluster can hold several such sets.
"""

from typing import Any

from cluster import as_dict
from lib import Client, ReplyError, Server, check, check_eq

WEEK_MS = 7 * 24 * 3600 * 1000  # the longest lease; a restart gives it its full time again
MARK = 1000  # the token that FENCEMIN has seen
SESSION_LOCKS = 6  # so many that they are in several groups

State = dict[str, Any]  # what the writer was told, as JSON can hold it


def done(client: Client, *words: Any) -> Any:
    reply = client.call(*words)
    check(reply is not None and not isinstance(reply, ReplyError), f"{words}: {reply}")
    return reply


def check_refused(reply: Any, code: str, what: str) -> None:
    check(isinstance(reply, ReplyError) and reply.startswith(code), f"{what}: {reply}")


def in_transaction(client: Client, *words: Any) -> Any:
    return client.pipeline([("MULTI",), words, ("EXEC",)])[-1]


def library(tag: str) -> str:
    function = f"redis.register_function('echo_{tag}', function(_, a) return '{tag}' .. a[1] end)"
    return f"#!lua name=library_{tag}\n{function}"


def rule_of(client: Client, user: str) -> str:
    lines = [line.decode() for line in done(client, "ACL", "LIST")]
    return next((line for line in lines if line.split()[1] == user), "no such user")


# ---- writing -------------------------------------------------------------------------------------


def write_locks(client: Client, tag: str) -> State:
    """Each holder is its lock's name, its owner, its token and its data."""
    session = done(client, "SESSION.OPEN", "TTL", WEEK_MS, "NAME", f"worker {tag}").decode()
    closed = done(client, "SESSION.OPEN", "TTL", WEEK_MS).decode()
    asked = [
        ("exclusive", "alice", "an address", []),
        ("shared", "alice", "", ["SHARED"]),
        ("shared", "bob", "", ["SHARED"]),
        ("permits", "alice", "", ["PERMITS", 2]),
        ("permits", session, "", ["PERMITS", 2]),
        *[(f"of session {number}", session, "", []) for number in range(SESSION_LOCKS)],
    ]
    holders = []
    for name, owner, data, options in asked:
        options += ["TTL", WEEK_MS, *(["DATA", data] if data else [])]
        token = done(client, "LOCK.ACQUIRE", f"{name}:{tag}", owner, *options)[0]
        holders.append([f"{name}:{tag}", owner, int(token), data])
    done(client, "LOCK.ACQUIRE", f"delayed:{tag}", "alice", "DELAY", WEEK_MS)
    check_eq(client.call("LOCK.BREAK", f"delayed:{tag}"), 1, "LOCK.BREAK")
    released = done(client, "LOCK.ACQUIRE", f"released:{tag}", closed)[0]
    check_eq(client.call("SESSION.CLOSE", closed), 1, "SESSION.CLOSE")
    check_eq(in_transaction(client, "FENCEMIN", f"marked:{tag}", MARK), ["OK"], "FENCEMIN")
    return {"session": session, "closed": closed, "holders": holders, "released": int(released)}


def write_state(client: Client, tag: str) -> State:
    """It makes one key, in the client's database, for its version."""
    rights = [f"~{tag}:*", "%R~number", "&news:*", "+@read", "+set", "(~other:* +get)"]
    done(client, "ACL", "SETUSER", f"app_{tag}", "on", f">secret {tag}", *rights)
    done(client, "ACL", "SETUSER", f"off_{tag}", "off", f">secret {tag}", "+@all")
    done(client, "ACL", "SETUSER", f"deleted_{tag}", "on", "nopass", "+@all")
    done(client, "ACL", "DELUSER", f"deleted_{tag}")
    done(client, "FUNCTION", "LOAD", library(tag))
    done(client, "SET", f"versioned:{tag}", "x")
    return {
        "tag": tag,
        "script": done(client, "SCRIPT", "LOAD", f"return '{tag}' .. ARGV[1]").decode(),
        "users": {user: rule_of(client, user) for user in (f"app_{tag}", f"off_{tag}")},
        "version": int(done(client, "OBJECT", "VERSION", f"versioned:{tag}")),
        **write_locks(client, tag),
    }


# ---- reading back --------------------------------------------------------------------------------


def check_scripts(client: Client, state: State) -> None:
    tag = state["tag"]
    check_eq(client.call("EVALSHA", state["script"], 0, "!"), f"{tag}!".encode(), "EVALSHA")
    check_eq(client.call("FCALL", f"echo_{tag}", 0, "!"), f"{tag}!".encode(), "FCALL")
    (listed,) = done(client, "FUNCTION", "LIST", "LIBRARYNAME", f"library_{tag}", "WITHCODE")
    check_eq(as_dict(listed)["library_code"], library(tag).encode(), "FUNCTION LIST")


def check_users(client: Client, state: State) -> None:
    """The client is logged in as another user afterwards."""
    tag = state["tag"]
    for user, rule in state["users"].items():
        check_eq(rule_of(client, user), rule, "ACL LIST")
    for user, password in [("app", "wrong"), ("off", f"secret {tag}"), ("deleted", "")]:
        check_refused(client.call("AUTH", f"{user}_{tag}", password), "WRONGPASS", f"AUTH {user}")
    check_eq(client.call("AUTH", f"app_{tag}", f"secret {tag}"), "OK", "AUTH")
    check_eq(client.pipeline([("GET", f"{tag}:a"), ("GET", "other:a")]), [None, None], "GET")
    for words in [("GET", "foreign"), ("SET", "number", 1), ("DEL", f"{tag}:a")]:
        check_refused(client.call(*words), "NOPERM", str(words))


def check_locks(client: Client, state: State) -> None:
    tag = state["tag"]
    for name, owner, token, _ in state["holders"]:
        rows = [as_dict(row) for row in as_dict(done(client, "LOCK.INFO", name))["holders"]]
        shown = [[row["owner"].decode(), int(row["token"]), row["data"] or b""] for row in rows]
        wanted = [[h[1], h[2], h[3].encode()] for h in state["holders"] if h[0] == name]
        check_eq(shown, wanted, f"holders of {name}")
        check(done(client, "LOCK.EXTEND", name, owner, token) > 0, f"LOCK.EXTEND {name}")
        check_eq(in_transaction(client, "FENCE", name, token), ["OK"], f"FENCE {name}")
    for name, options in [("exclusive", []), ("permits", ["PERMITS", 2]), ("delayed", [])]:
        check_eq(client.call("LOCK.ACQUIRE", f"{name}:{tag}", "eve", *options), None, name)
    session = as_dict(done(client, "SESSION.INFO", state["session"]))
    check_eq(session["name"], f"worker {tag}".encode(), "the session's name")
    check_eq(len(session["holds"]), SESSION_LOCKS + 1, "the session's locks")
    check(done(client, "SESSION.KEEPALIVE", state["session"]) > 0, "SESSION.KEEPALIVE")
    check_refused(client.call("SESSION.KEEPALIVE", state["closed"]), "NOSESSION", "a closed one")


def check_tokens(client: Client, state: State) -> None:
    tag, old = state["tag"], state["released"]
    name = f"released:{tag}"
    check_refused(in_transaction(client, "FENCE", name, old), "FENCED", "a released token")
    token = done(client, "LOCK.ACQUIRE", name, "eve")[0]
    check(int(token) > old, f"token {token} follows {old}")
    check_eq(client.call("LOCK.RELEASE", name, "eve", token), 1, "LOCK.RELEASE")
    check_refused(in_transaction(client, "FENCEMIN", f"marked:{tag}", MARK - 1), "FENCED", "mark")
    check_eq(in_transaction(client, "FENCEMIN", f"marked:{tag}", MARK), ["OK"], "FENCEMIN")
    version = done(client, "OBJECT", "VERSION", f"versioned:{tag}")
    check_eq(int(version), state["version"], "OBJECT VERSION")


def check_state(node: Server, state: State) -> None:
    """It leaves everything as it was, so it can be repeated."""
    with node.client() as client:
        check_scripts(client, state)
        check_locks(client, state)
        check_tokens(client, state)
        check_users(client, state)
