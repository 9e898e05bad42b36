#!/usr/bin/env python3
"""A redis.conf starts a node, unless the node would protect less than the file says."""

import hashlib
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import helpers  # noqa: F401
from lib import Client, Server, Skipped, check, check_eq, later_server, long, run, temp_dir
from test_config_file import SECRET, Checked, dougong

WATCHDOG_SECONDS = 900
HASH = "#" + hashlib.sha256(SECRET.encode()).hexdigest()
ALL = "~* &* +@all"
USELESS_COMMANDS = (
    "BGREWRITEAOF,BGSAVE,FAILOVER,MIGRATE 127.0.0.1 0 k 0 1,MODULE LOAD m,PFDEBUG GETREG k,"
    "PFSELFTEST,PSYNC ? -1,REPLCONF,REPLICAOF 127.0.0.1 0,SAVE,SLAVEOF 127.0.0.1 0,SWAPDB 0 1,SYNC"
).split(",")


def checked(*lines: str, status: int = 0) -> Checked:
    return Checked("\n".join(lines), "--data=d", status=status)


def test_a_default_user_that_restricts_nothing_is_accepted() -> None:
    rules = (
        "on nopass ~* +@all",
        "on nopass sanitize-payload ~* &* alldbs +@all",
        f"reset >{SECRET} ON NOPASS allkeys resetchannels allchannels -get allcommands +get # all",
    )
    c = checked('requirepass ""', *(f"user default {rule}" for rule in rules), "user old off ~a")
    c.says(*["restricts nothing"] * 3, "is off", "is empty").holds(requirepass="-")
    lines = [f"user default on {rule} {ALL}" for rule in (HASH, f">b >{SECRET}", "nopass")]
    c = checked(*lines, f'requirepass "{SECRET}"').holds(requirepass="(hidden)")
    c.says("only repeats", "only the password of", "only the password of")
    checked('requirepass ""', "requirepass a").says("is empty").holds(requirepass="(hidden)")
    Checked(lines[0], "--data=d", REQUIREPASS="new").says("the password is that of requirepass")


def test_a_file_without_a_password_serves_loopback() -> None:
    checked('requirepass ""').says("is empty").holds(requirepass="-", listen="127.0.0.1:7379")
    checked('requirepass ""', "protected-mode no", "insecure").says("no effect", "is empty")
    checked('requirepass ""', "bind *", status=2).says("is empty", "beyond loopback")
    lines = ("bind * -::* 127.0.0.1", "protected-mode yes", "port 9")
    c = checked(*lines, f"user default on nopass {ALL}")
    check(c.values["listen"] in ("127.0.0.1:9", "127.0.0.1:9,[::1]:9"), c.values["listen"])
    check("keeps bind to loopback" in c.lines[-1], f"the warnings are {c.lines}")
    for more in ("protected-mode no", "requirepass a", f"user default on >a {ALL}"):
        check("beyond loopback" in checked(*lines, more, status=2).lines[-1], more)


def test_all_that_would_protect_less_is_named_at_once() -> None:
    rules = [f"on nopass {ALL} {rule}" for rule in ("off", "-flushall", "resetkeys ~a*", "db=1")]
    rules += [f"on nopass {ALL} {rule}" for rule in ("resetchannels", "resetpass", HASH, ">")]
    rules += [f"on {ALL} {rule}" for rule in (f">a resetpass {HASH}", ">a <a", '">a nopass"')]
    rules += [f"on {ALL} >{'a' * 513}", "on nopass %R~* &* +@all", "on nopass ~* +@all", ""]
    lines = ['rename-command FLUSHALL ""'] * 51 + ["loadmodule ldap.so", "tls-replication yes"]
    lines += [f"user default {rule}" for rule in rules] + [f"user Default on nopass {ALL}"]
    c = checked(*lines, "acl-pubsub-default resetchannels", "bind *", status=2)
    c.says(*["Remove the line"] * len(lines), "beyond loopback")
    checked("requirepass old", f"user default on {HASH} {ALL}", status=2).says("is not that of")
    c = checked("insecure", 'requirepass ""', "tls-protocols TLSv1.1", status=2)
    c.says("older versions are not safe", "requirepass is empty")


def test_what_only_tunes_redis_gets_a_warning() -> None:
    values = {
        "log-format LEGACY": "text",
        "maxclients 4294967295": "1000000",
        "maxmemory-policy volatile-lrm": "volatile-lru",
        "busy-reply-threshold 7200000": "2h",
        "tcp-keepalive 86400": "32767",
        "notify-keyspace-events KEAmo": "KEA",
        'tls-protocols "TLSv1 TLSv1.1 TLSv1.2"': "TLSv1.2",
    }
    ignored = ["list-max-ziplist-value 64", "set-max-intset-entries 1k", "gopher-enabled no"]
    ignored += ["loadmodule /modules/rejson.so", "search-timeout 500", "json.max-path-limit 9"]
    c = checked(*values, *ignored)
    c.says(*["counts as"] * len(values), *["has no effect"] * len(ignored))
    c.holds(**{line.split()[0]: value for line, value in values.items()})
    folder = temp_dir()
    dougong(folder, "cert", "--dir=.", "--node=127.0.0.1").check_returncode()
    files = {"cert": "127.0.0.1.crt", "key": "127.0.0.1.key", "ca-cert": "ca.crt"}
    lines = [f"tls-{kind}-file {folder}/{name}" for kind, name in files.items()]
    checked("tls-replication yes", "tls-cluster yes", *lines).says("has no effect", "tls_loaded")


def test_patterns_are_included_in_order() -> None:
    files = {"[d]/c": "include *.conf\ninclude none/*\nweight 3", "[d]/2.conf": "zone b\nweight 2"}
    files["[d]/1.conf"] = "zone a\nhost a"
    Checked("data d\ninclude [d]/c", files=files).says().holds(zone="b", host="a", weight="3")
    Checked("include *", status=2).says("more than 16 files")


def test_only_a_file_has_decimal_units() -> None:
    text = "data d\nmaxmemory 3 M\ncache-memory 64m"
    Checked(text).holds(maxmemory="3000000", cache_memory="64mb")
    Checked(text, "--maxmemory=2g").holds(maxmemory="2gb")
    Checked(text, MAXMEMORY="2g").holds(maxmemory="2gb")


def test_values_mean_the_same_as_in_config_set() -> None:
    values = {
        "maxmemory": "2G",
        "maxmemory-policy": "ALLKEYS-LRU",
        "maxmemory-databases": "0-3,7",
        "lua-time-limit": "0",
        "loglevel": "nothing",
        "client-output-buffer-limit": "pubsub 8m 0 0",
        "hll-sparse-max-bytes": "3k",
    }
    lines = [*map(" ".join, values.items()), f"user default on >{SECRET} {ALL}"]
    lines += [f'rename-command {command.split()[0]} ""' for command in USELESS_COMMANDS]
    path = Path(temp_dir(), "redis.conf")
    path.write_text("\n".join(lines))
    node = Server(node_options=["--config", str(path)])
    node.password = SECRET
    with node.start().client() as client, Client(node.port) as stranger:
        check("NOAUTH" in stranger.call("PING"), "a stranger is served")
        for name, value in values.items():
            of_file = client.call("CONFIG", "GET", name)
            check_eq(client.call("CONFIG", "SET", name, value), "OK", name)
            check_eq(client.call("CONFIG", "GET", name), of_file, name)
        for command in USELESS_COMMANDS:
            is_idle = command in ("BGREWRITEAOF", "BGSAVE", "REPLCONF", "SAVE")
            check(client.call(*command.split()).startswith("ERR") != is_idle, f"{command} works")
        *_, dump = client.pipeline([("REPLCONF", "rdb-only", 1), ("SYNC",)])
        check("writes no dumps" in dump, "a renamed SYNC gives the data away")
    node.kill()


class Reference(Server):
    """A Redis or Valkey with a file. Its flags keep it on loopback and in its own directory."""

    def argv(self) -> list[str]:
        program, *flags = super().argv()
        own = ["--daemonize", "no", "--supervised", "no", "--logfile", "", "--pidfile", ""]
        return [program, f"{self.data}/redis.conf", *flags, *own, "--enable-debug-command", "yes"]


def files_of(program: str, shipped: str) -> Iterator[tuple[str, str | None]]:
    """Yields texts with their passwords. The last has every directive, also the hidden ones."""
    if shipped:
        yield shipped, None
    server = Reference(program)
    path = Path(server.data, "redis.conf")
    path.write_text(re.sub(r"(?m)^(dir|logfile) .*", "", shipped))  # These act as they are read.
    with server.start().client() as client:
        check_eq(client.call("CONFIG", "REWRITE"), "OK", "CONFIG REWRITE")
        yield path.read_text(), None
        password = "a \"b\" \\ #c 'é'"
        check_eq(client.call("CONFIG", "SET", "requirepass", password), "OK", "CONFIG SET")
        check_eq(client.call("DEBUG", "CONFIG-REWRITE-FORCE-ALL"), "OK", "the whole file")
        yield path.read_text(), password
    server.kill()


def forms_of(text: str) -> Iterator[tuple[str, str, list[str]]]:
    """Yields the path, the text and the variables of each way in which people keep a file."""
    commented = "# Grüße, привет, 你好, こんにちは, 안녕, 👩\u200d💻, 5 µm, № 1\n" + text
    for form in (
        text,
        commented,
        text.replace("\n", "\r\n"),
        text.replace("\n", "\r"),
        re.sub("(.*\n.*)\n", "\\1\r\n", text),
        text.rstrip("\n"),
        text + "\n\n\n",
        "\ufeff" + re.sub(r"(?m)^(\S+) ", "\\1\xa0", text).replace("\n", "  \n \n"),
    ):
        yield "etc/redis.conf", form, []
    for path in "my files (copy 2)/redis.conf", "é-配置/redis.conf", "etc/redis.CONF":
        yield path, text, []
    yield "etc/redis.conf", commented, ["LC_ALL=C", "LANG=C"]


def check_starts(text: str, password: str | None) -> None:
    node = Server()
    node.password = password
    first = None
    for name, form, node.environment in forms_of(text):
        path = Path(temp_dir(), name)
        path.parent.mkdir()
        path.write_bytes(form.encode())
        node.node_options = ["--config", str(path), "--log-size=2mb", "--disk-reserve=4mb"]
        with node.start().client() as client, Client(node.port) as stranger:
            check_eq(client.call("SET", "k", "v"), "OK", "SET")
            check_eq("NOAUTH" in stranger.call("PING"), password is not None, "a login is needed")
            settings = client.call("CONFIG", "GET", "*")
        first = first or settings
        check_eq(settings, first, f"the settings of {path}")
        check_eq(node.stop(), 0, "status")


@long("src/base/config/", "src/command/admin/settings_table.c")
def test_shipped_and_rewritten_files_start_a_node_in_all_forms() -> None:
    paths = {shutil.which(f"{n}-server"): Path(f"/etc/{n}/{n}.conf") for n in ("redis", "valkey")}
    for program in filter(None, map(later_server, ("redis74", "redis8", "valkey9"))):
        paths[program] = Path(program).parent.parent / "etc/redis.conf"
    paths.pop(None, None)
    if not paths:
        raise Skipped("there is no Redis or Valkey")
    check_starts("", None)
    for program, path in paths.items():
        # The package of Valkey 9 has no file, and only root may read those of Debian.
        shipped = path.read_text() if os.access(path, os.R_OK) else ""
        for text, password in files_of(program, shipped):
            check_starts(text, password)


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
