#!/usr/bin/env python3
"""The audit log has outcomes and no secrets, and outlasts floods, rotations and bad disks."""

import os
import signal
import subprocess
from pathlib import Path

import helpers  # noqa: F401
import lib
import siblings
from audited import SECONDS, SECRET, SENDER_LINES, Audited, await_lines, having, lines_of, show
from certificates import await_line, must, tool
from lib import BINARY, check, check_eq, long, temp_dir, wait_until
from members import Member, Members, check_says
from small_disk import Disk

WRITER = ("src/security/audit/", "adapters/uv/uv_appender.c", "src/program/main/audit_file.c")
HIDDEN = "(redacted)"
CHANGE = ["CONFIG", "SET", "maxclients", 500]


def outcomes(node: Audited, commands: str) -> list[str]:
    node.news()
    node.admin.pipeline([command.split() for command in commands.split(";")])
    return show(node.news(), "command", "outcome", "reason")


def test_commands_have_outcomes_and_no_secrets() -> None:
    node = Audited(more="--loglevel notice")
    for commands, wanted in {
        "ACL SETUSER a on; GET k; CONFIG GET port": "acl|setuser begun, acl|setuser ok",
        "CONFIG SET maxmemory 1gb": "config|set begun, config|set ok",
        "DOUGONG REMOVE 9": "dougong|remove begun, dougong|remove failed ERR",
        "MULTI; FLUSHDB; DISCARD": "flushdb discarded",
        "MULTI; FLUSHDB; NONSENSE; FLUSHALL; EXEC": "flushall discarded, flushdb discarded",
        "MULTI; ACL DELUSER a; EXEC": "acl|deluser failed ERR",
        "WATCH k; SET k v; MULTI; FLUSHDB; EXEC": "flushdb begun, flushdb discarded",
        "MULTI; INCR k; FLUSHDB; PING; DEBUG x; EXEC": "flushdb begun, flushdb ok, debug failed ERR",
    }.items():
        check_eq(", ".join(outcomes(node, commands)), wanted, commands)

    library = f"#!lua name=l\nredis.register_function('f', function() return '{SECRET}' end)"
    rules = [f"({'~tenant:cache:* ' * 20}~* +@all)", "(%R~a", "-@read", "+acl|log", "allchannels)"]
    for call, shown in (
        (["ACL", "SETUSER", "a", f">{SECRET}", "+get"], ["a", HIDDEN, "+get"]),
        (["ACL", "SETUSER", "a", SECRET], ["a", HIDDEN]),
        (["ACL", "SETUSER", f">{SECRET}", "?"], [HIDDEN, HIDDEN]),
        (["CONFIG", "SET", "requirepass", SECRET], ["requirepass", HIDDEN]),
        (["CONFIG", "SET", "requirpass", SECRET], [HIDDEN, HIDDEN]),
        (["CONFIG", "SET", "timeout", "requirepass", SECRET], ["timeout", HIDDEN, HIDDEN]),
        (["CONFIG", "SET", "timeout", f"0 requirepass {SECRET}"], ["timeout", HIDDEN]),
        (["CONFIG", "SET", "tls-key-file", SECRET], ["tls-key-file", HIDDEN]),
        (["CONFIG", "SET", "maxmemory", "1gb"], ["maxmemory", "1gb"]),
        (["ACL", "SETUSER", f"app on >{SECRET} ~*"], [HIDDEN]),
        (["ACL", "SETUSER", f"app>{SECRET}"], [HIDDEN]),
        (["ACL", "SETUSER", "a", f"~*\t>{SECRET}", f"~* {SECRET}"], ["a", HIDDEN, HIDDEN]),
        (["ACL", "SETUSER", "a", *(c + SECRET for c in "+-%(")], ["a", *[HIDDEN] * 4]),
        (["ACL", "SETUSER", "a", *rules], ["a", *rules]),
        (["ACL", "DELUSER", SECRET, "a"], [HIDDEN, "a"]),
        (["CLIENT", "KILL", "USER", SECRET], ["USER", HIDDEN]),
        (["CLIENT", "KILL", "ADDR", "[::a]:1"], ["ADDR", "[::a]:1"]),
        (["DEBUG", "foo", SECRET, 1234], [HIDDEN] * 3),
        (["DOUGONG", "RECOVER", "AUHT", "a", SECRET, "CHECK"], [*[HIDDEN] * 3, "CHECK"]),
        (["DOUGONG", "PREFER", "ZONE", "west"], ["ZONE", "west"]),
        (["DOUGONG", "LOAD", "END", "load-a", 0], ["END", "load-a", "0"]),
        (["FLUSHALL", "-a", SECRET], [HIDDEN, HIDDEN]),
        (["FUNCTION", "DELETE", "l"], ["l"]),
        (["FUNCTION", "DELETE", library], [HIDDEN]),
        (["FUNCTION", "LOAD", "REPLACE", library], ["REPLACE", HIDDEN]),
        (["FUNCTION", "RESTORE", SECRET, "FLUSH"], [HIDDEN, "FLUSH"]),
    ):
        node.admin.call(*call)
        begun, ended = node.news()
        check_eq([ended["id"], ended["arguments"]], [begun["id"], shown], f"{call}")
    node.admin.call("CONFIG", "SET", "copies", 3)
    check_eq([line["arguments"][1] for line in node.news()], [HIDDEN, "3"], "free text")
    node.admin.call("LOCK.BREAK", b'"}\n{"\\\x00\xff\xe2\x80\xa8')
    check_eq(node.news()[-1]["arguments"], ['"}\n{"\\\x00\xff\u2028'], "any bytes")
    node.admin.call("LATENCY", "RESET", *["x"] * 1000)
    check_eq(node.news()[-1]["arguments"][-1], "... (487 more arguments)", "a long command")

    with node.client() as leaver:
        leaver.pipeline([["MULTI"], ["SLOWLOG", "RESET"]])
    await_lines(node.file, command="slowlog|reset", outcome="discarded")
    node.admin.send(node.admin.encode("SHUTDOWN"))
    node.wait()
    last = show(lines_of(node.file)[-2:], "event", "command", "outcome")
    check_eq(last, ["admin shutdown ok", "stop ok"], "the last lines")
    log = Path(node.output).read_text()
    check_says(log, '"SETUSER"')
    check_eq([line for line in log.splitlines() if SECRET in line], [], "secrets in the other log")


def test_backups_and_scripts_hide_nothing() -> None:
    node = Audited()
    got = outcomes(node, "DOUGONG BACKUP FOLLOW bad; DOUGONG CATALOG READ")
    check_eq(got[1::2], ["dougong|backup failed ERR", "dougong|catalog ok"], "a failed FOLLOW")

    user = node.user("nopass +@all ~* &*")
    flush = ["EVAL", "redis.pcall('flushdb', 'x') redis.call('flushall') error('late')", 0]
    undone = [["MULTI", "STRICT"], flush, ["EXEC"]]
    node.connect(user=user).pipeline([*undone, flush, ["AUTH", SECRET]])
    node.news()
    got = show(having(lines_of(node.file), context="lua"), "command", "outcome", "user")
    check_eq(sorted(set(got)), ["flushall begun", f"flushall ok {user}"], "a flush in a script")
    check_eq(got.count(f"flushall ok {user}"), 1, "flushes that stand")

    client = node.connect(user=node.user("nopass +@all"))
    script = ["EVAL", "for i = 1, 50 do redis.pcall('get', ARGV[1]) end error('x')", 0, "k" * 1000]
    client.call(*script)
    client.pipeline([["MULTI", "STRICT"], script, ["EXEC"]])
    check_eq(len(having(node.news(), reason="key")), 5, "refusals that fit")
    node.stop()
    (loss,) = having(lines_of(node.file), event="loss", reason="scripts")
    check(loss["dropped"] >= 95, f"{loss}")


@long("src/gateway/session/audit.c", "src/program/backup/take")
def test_a_follower_has_lines_for_full_backups_only() -> None:
    node, folder = Audited(), Path(temp_dir())
    check_eq(node.admin.call("CONFIG", "SET", "history-time", "1h"), "OK", "the history")
    node.admin.call("SET", "k", SECRET)

    def has_files(count: int) -> bool:
        node.admin.call("INCR", "n")
        return len(list(folder.rglob("*"))) >= count

    words = node.verb_words("backup", "--follow", folder, "--every", "30ms")
    with subprocess.Popen(list(map(str, words)), stdout=subprocess.DEVNULL) as follower:
        try:
            await_lines(node.file, event="backup")
            check(having(node.news(), command="dougong|pull", user="default"), "a full backup")
            wait_until(lambda: has_files(10), SECONDS, "deltas")
            check_eq(having(node.news(), command="dougong|pull"), [], "lines of deltas")
        finally:
            follower.kill()


@long("src/command/admin/login.c", "src/command/admin/client_audit.c")
def test_an_unchecked_password_is_not_called_wrong() -> None:
    node = Audited(more="--wrong-password-delay 4000")
    clients = [node.connect() for _ in range(40)]
    for number, client in enumerate(clients):
        client.send(client.encode("AUTH", f"{SECRET}{number}"))
    reasons = {"WRONGPASS": "password", "TRYAGAIN": "throttled"}
    wanted = ["%s:%d " % c.socket.getsockname() + reasons[c.read().split()[0]] for c in clients]
    got = show(having(node.news(), outcome="refused"), "client", "reason")
    check_eq(sorted(got), sorted(wanted), "reasons")
    check("throttled" in "".join(got), "all passwords were checked")


def test_a_flood_and_rotations() -> None:
    file = Path(temp_dir(), "audit.log")
    file.write_text('{"torn":"before its end"}')
    node = Audited(file)
    node.connect().pipeline([["SET", "k", SECRET]] * 2000)
    check_eq(len(having(node.news(), reason="login")), SENDER_LINES, "the lines of a flood")
    check_eq(node.figure("audit_lines_dropped"), 2000 - SENDER_LINES, "INFO")

    node.admin.send(node.admin.encode(*CHANGE) * 500)
    old = file.rename(file.with_suffix(".1"))
    node.process.send_signal(signal.SIGHUP)
    check_eq({node.admin.read() for _ in range(500)}, {"OK"}, "replies")
    await_lines(file, client="127.0.0.1", dropped=2000 - SENDER_LINES)
    node.stop()
    changes = having(lines_of(old) + lines_of(file), command="config|set", outcome="ok")
    check_eq([len(changes), file.stat().st_mode & 0o777], [500, 0o600], "changes, and the mode")


def test_no_node_starts_without_its_file() -> None:
    words = [BINARY, "server", "--data", temp_dir(), "--port", lib.free_port(), "--audit-log"]
    file = Path(temp_dir(), "audit.log")
    for more in ([], ["--check"]):
        done = tool(*words, file / "below", *more)
        check_eq(done.returncode, 1, "the exit status")
        check_says(done.stderr, "--audit-log", "No such file")
    must(*words, file, "--check")
    check(not file.exists(), "--check has made the file")


@long("src/cluster/members/join.c", "src/replication/peer/peers_connect.c")
def test_a_node_that_joins_with_a_wrong_password() -> None:
    node = Audited()
    # Until its first map, a cluster turns each guest away before it looks at the password.
    lib.wait_until(lambda: isinstance(node.admin.call("DOUGONG", "MAP"), bytes), 30, "a map")
    Member(2, ["--join", node.peer(), "--requirepass", SECRET * 2]).spawn()
    line = await_lines(node.file, event="peer", outcome="refused")[0]
    check_says(f"{line['client']} {line['reason']}", "127.0.0.1:", "pass")


@long(*WRITER)
def test_a_file_that_cannot_be_reopened_or_is_deleted() -> None:
    node = Audited()
    old = node.file.rename(node.file.with_suffix(".1"))
    node.file.mkdir()
    node.process.send_signal(signal.SIGHUP)
    await_line(node, "audit_log_failing", "Is a directory")
    await_lines(old, event="reopen")
    for remove in (node.file.rmdir, node.file.unlink):
        remove()
        node.admin.call(*CHANGE)
        await_lines(node.file, command="config|set", outcome="ok")


@long(*WRITER)
def test_a_full_disk_loses_and_tears_no_change() -> None:
    with Disk(16) as disk:
        node = Audited(Path(disk.path, "audit.log"))
        disk.fill()
        check_eq(set(node.admin.pipeline([CHANGE] * 200)), {"OK"}, "replies")
        await_line(node, "audit_log_failing", "No space")
        node.connect().call("GET", "k")
        disk.empty()
        wait_until(lambda: node.figure("audit_log_failing") == 0, SECONDS, "the recovery")
        node.stop()
        lines = lines_of(node.file)
        check_eq(len(having(lines, command="config|set", outcome="ok")), 200, "changes")
        check_eq(show(having(lines, event="loss"), "reason", "dropped"), ["disk 1"], "losses")


@long(*WRITER)
def test_a_stalled_file_holds_up_neither_clients_nor_a_stop() -> None:
    pipe = Path(temp_dir(), "pipe")
    os.mkfifo(pipe)
    node = Audited(pipe)
    check_eq(set(node.admin.pipeline([CHANGE] * 4000)), {"OK"}, "replies")
    await_line(node, "audit_log_failing", "takes no lines")
    check_eq(node.call("SET", "k", "v"), "OK", "a write")
    node.stop()
    check_eq(node.process.returncode, 0, "the exit status")
    await_line(node, "audit_log_incomplete")


@long(*WRITER, "src/program/main/siblings/")
def test_siblings_share_the_file_and_all_reopen_it() -> None:
    file = Path(temp_dir(), "audit.log")
    (server,) = siblings.start(siblings.servers([3], ["--audit-log", str(file)]))
    clients = [server.client() for _ in range(6)]
    for client in clients:
        client.send(client.encode("SLOWLOG", "RESET") * 200)
    lines = await_lines(file, 1200, command="slowlog|reset", outcome="ok")
    check_eq(len(set(show(lines, "node", "id"))), 1200, "different commands")
    file.rename(file.with_suffix(".1"))
    server.process.send_signal(signal.SIGHUP)
    check_eq(sorted(show(await_lines(file, 3, event="reopen"), "node")), list("123"), "nodes")


@long("src/security/audit/", "src/gateway/session/audit.c")
def test_members_settings_backups_and_restores() -> None:
    file, backup = Path(temp_dir(), "audit.log"), Path(temp_dir(), "backup")
    members = Members(3, 16, ["--audit-log", str(file)]).start()
    first = members.nodes[0]
    first.call("SET", "k", SECRET)
    first.call("ACL", "SETUSER", "a", f">{SECRET}")
    await_lines(file, event="users", node=3)
    first.call(*CHANGE)
    await_lines(file, event="setting", node=2, object="maxclients", state="500")
    guest = members.join()
    members.remove(guest)
    await_lines(file, command="dougong|remove", outcome="ok")
    await_lines(file, 2, event="member", node=2, object=guest.peer())
    first.verb("backup", backup)
    await_lines(file, event="backup")
    for node in members.nodes[1:3]:
        node.kill()
    code = first.call("FLUSHALL").split()[0]
    first.stop()
    # It gets no line if the node has already stopped trusting its users.
    wanted = ["begun", f"{'unknown' if code == 'UNKNOWNRESULT' else 'failed'} {code}"]
    got = show(having(lines_of(file), command="flushall"), "outcome", "reason")
    check(got == wanted or (code, got) == ("CLUSTERDOWN", []), f"without a majority: {got}")

    (target,) = Members(1, 1, ["--audit-log", str(file)]).start().nodes
    target.verb("restore", backup, "--flush")
    target.stop()
    steps = {line["arguments"][0] for line in having(lines_of(file), command="dougong|load")}
    check({"BEGIN", "END"} <= steps, f"the steps of a restore: {steps}")


if __name__ == "__main__":
    lib.run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
