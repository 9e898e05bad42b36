#!/usr/bin/python3
"""python3-redis and ioredis log in, and python3-redis manages users."""

import hashlib
import subprocess
from pathlib import Path
from typing import Any, Callable

import redis
from harness import run
from lib import START_SECONDS, check, check_eq, die_with_parent, wait_until

IOREDIS = """
const Redis = require("ioredis");
const [port, password] = process.argv.slice(1);
const r = new Redis({ host: "127.0.0.1", port, username: "node", password, retryStrategy: null });
const say = (outcome) => console.log(String(outcome.message ?? outcome).split(" ")[0]);
r.on("error", () => {});
(async () => {
  for (const call of [["acl", "whoami"], ["set", "node:key", 1], ["get", "other"]]) {
    await r.call(...call).then(say, say);
  }
  r.disconnect();
})();
"""


def connect(cluster: Any, node: int = 0, **login: str) -> Any:
    return redis.Redis(
        port=cluster.nodes[node % len(cluster.nodes)].port, decode_responses=True, **login
    )


def error_of(work: Callable[[], Any]) -> str:
    try:
        work()
    except redis.RedisError as error:
        return f"{type(error).__name__}: {error}"
    return "no error"


def test_python_manages_users(cluster: Any) -> None:
    r, other = connect(cluster), connect(cluster, 1)
    password = r.acl_genpass()
    r.acl_setuser(
        "app",
        enabled=True,
        passwords=[f"+{password}"],
        hashed_passwords=["+" + hashlib.sha256(b"second").hexdigest()],
        categories=["+@read"],
        commands=["+set", "+acl|whoami"],
        keys=["app:*"],
    )
    user = other.acl_getuser("app")
    facts = [user["enabled"], len(user["passwords"]), user["keys"], user["commands"]]
    check_eq(facts, [True, 2, ["~app:*"], ["+set", "+acl|whoami"]], "acl_getuser")
    check("app" in other.acl_users() and len(other.acl_list()) == len(r.acl_users()), "the users")
    check("read" in r.acl_cat() and "get" in r.acl_cat("read"), "acl_cat")
    check_eq(r.acl_dryrun("app", "SET", "app:key", 1), "OK", "acl_dryrun")

    app = connect(cluster, 1, username="app", password=password)
    check_eq([app.acl_whoami(), app.set("app:key", 1)], ["app", True], "the user's commands")
    check(other.acl_log_reset(), "acl_log_reset")
    check(error_of(lambda: app.get("other")).startswith("NoPermissionError"), "another key")
    (entry,) = other.acl_log()
    check_eq([entry["object"], entry["client-info"]["user"]], ["other", "app"], "acl_log")
    check_eq(connect(cluster, 2, username="app", password="second").get("app:key"), "1", "GET")
    check_eq(r.acl_deluser("app"), 1, "acl_deluser")
    check("invalid username-password" in error_of(lambda: app.get("app:key")), "a removed user")


def test_python_logs_in_again_after_a_restart(cluster: Any) -> None:
    admin = connect(cluster)
    admin.config_set("requirepass", "secret")
    try:
        check(error_of(connect(cluster, 1).ping).startswith("AuthenticationError"), "a stranger")
        r = redis.Redis.from_url(f"redis://:secret@127.0.0.1:{cluster.nodes[1].port}/3")
        r.set("key", "value")
        cluster.nodes[1].kill()
        cluster.nodes[1].spawn()
        wait_until(lambda: error_of(r.ping) == "no error", START_SECONDS, "the client is back")
        check_eq(r.get("key"), b"value", "GET")
    finally:
        admin.config_set("requirepass", "")


def test_ioredis_logs_in(cluster: Any) -> None:
    def outcomes(password: str) -> list[str]:
        words = ["node", "-e", IOREDIS, str(cluster.nodes[-1].port), password]
        here = Path(__file__).resolve().parent
        return subprocess.check_output(
            words, cwd=here, text=True, preexec_fn=die_with_parent
        ).split()

    connect(cluster).execute_command(*"ACL SETUSER node on >secret ~node:* +@all".split())
    check_eq(outcomes("secret"), ["node", "OK", "NOPERM"], "with the password")
    check_eq(outcomes("wrong")[0], "WRONGPASS", "with another")


run([value for name, value in list(globals().items()) if name.startswith("test_")])
