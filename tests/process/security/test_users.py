#!/usr/bin/env python3
"""Users belong to the cluster: changes, restarts, failures and --requirepass (ACL-2 to ACL-5)."""

import concurrent.futures
import contextlib
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import helpers  # noqa: F401
import lib
from cluster import Cluster, as_dict
from lib import BINARY, Client, Server, check, check_eq, long, paused, temp_dir, wait_until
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
from members import Members
from released import FIRST, binary_of
from replication.test_leader import SlowCluster

REVOKED_SECONDS = 2.0
TIMEOUT_SECONDS = 1.0
IMPATIENT = ["--request-timeout", "1000"]
WAIT_SECONDS = 20
LOST = "NOPERM this user has lost the permissions"


def with_user(more: Any = (), groups: int = 2) -> tuple[Cluster, Client]:
    """Returns a cluster with the user `app`, who may do everything, and the default user's client."""
    cluster = Cluster(3, groups, more).start()
    admin = cluster.nodes[0].client()
    ok(admin, f"ACL SETUSER app on nopass {EVERYTHING}")
    return cluster, admin


def by_role(cluster: Cluster) -> list[Any]:
    """Returns the nodes, beginning with the leader of the group that has the users."""
    leader = cluster.leaders()[0]
    return sorted(cluster.nodes, key=lambda node: node.number != leader)


def wait_missed(admin: Client, node: Any) -> None:
    def is_missed() -> bool:
        return not as_dict(say(admin, "DOUGONG NODES")[node.number - 1])["connected"]

    wait_until(is_missed, WAIT_SECONDS, f"node {node.number} is missed")


def wait_blocked(node: Server, count: int) -> None:
    line = b"blocked_clients:%d\r" % count
    wait_until(lambda: line in ask(node, "INFO clients"), WAIT_SECONDS, f"{count} clients wait")


def check_guards(node: Server) -> None:
    """The node knows the users that `protect` has made."""
    check_error(settled(node, "GET app:key"), "NOAUTH", "a stranger")
    check_error(settled(node, "AUTH app wrong"), "WRONGPASS", "a wrong password")
    with log_in(node, "app secret") as client:
        check_eq(settled(client, "GET app:key"), b"value", "the user's key")
        check_error(say(client, "GET other"), "NOPERM", "another key")


def protect(admin: Client) -> None:
    ok(admin, "SET app:key value")
    check_eq(settled(admin, "ACL SETUSER app reset on >secret ~app:* +@all"), "OK", "SETUSER")
    ok(admin, "ACL SETUSER default off")


# ---- changes -------------------------------------------------------------------------------------


def test_a_change_holds_everywhere_at_once() -> None:
    cluster, _ = with_user()
    admins = [node.client() for node in cluster.nodes]
    clients = [log_in(node, "app any") for node in cluster.nodes]
    for turn in range(60):
        ok(admins[turn % 3], f"ACL SETUSER app resetkeys ~own:{turn}")
        for client in clients:
            old, new = client.pipeline([("GET", f"own:{turn - 1}"), ("GET", f"own:{turn}")])
            check_error(old, "NOPERM", "what was revoked")
            check_eq(new, None, "what was granted")


@long("src/security/acl/", "src/gateway/users/")
def test_concurrent_changes_lose_nothing() -> None:
    cluster = Cluster(3, 1).start()
    names = [[f"{writer}.{turn}" for turn in range(25)] for writer in range(6)]

    def change(writer: int) -> None:
        with cluster.nodes[writer % 3].client() as client:
            for name in names[writer]:
                ok(client, f"ACL SETUSER shared ~{name}")
                ok(client, f"ACL SETUSER {name}")

    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(change, range(len(names))))
    wanted = {name.encode() for some in names for name in some}
    for node in cluster.nodes:
        check_eq(set(ask(node, "ACL USERS")), wanted | {b"default", b"shared"}, "users")
        patterns = as_dict(ask(node, "ACL GETUSER shared"))["keys"].split()
        check_eq(set(patterns), {b"~" + name for name in wanted}, "patterns")


def test_a_removed_user_is_disconnected() -> None:
    cluster, admin = with_user()
    clients = [log_in(node, "app any") for node in cluster.nodes]
    ok(admin, "ACL SETUSER app off")
    for node, client in zip(cluster.nodes, clients):
        check_eq(say(client, "PING"), "PONG", "a connection of a user that is off")
        check_error(ask(node, "AUTH app any"), "WRONGPASS", "its next login")
    tell(clients[1], "BLPOP list 0")
    wait_blocked(cluster.nodes[1], 1)
    with paused(cluster.nodes[2]):
        wait_missed(admin, cluster.nodes[2])
        check_eq(settled(admin, "ACL DELUSER app"), 1, "DELUSER")
        ok(admin, f"ACL SETUSER app on nopass {EVERYTHING}")
    check_eq([hear(client) for client in clients], [CLOSED] * 3, "also if there is a namesake")
    with log_in(cluster.nodes[1], "app any") as client:
        client.send(b"ACL DELUSER app\r\nSET key late\r\n")
        check_eq([hear(client), hear(client)], [1, CLOSED], "a user that removes itself")
    check_eq(settled(admin, "GET key"), None, "its next command")


def test_listeners_that_lose_their_right_are_disconnected() -> None:
    cluster, admin = with_user()
    ok(admin, "ACL SETUSER app resetchannels &kept &lost*")
    lines = ["SUBSCRIBE kept lost", "PSUBSCRIBE lost*", "SSUBSCRIBE lost", "MONITOR"]
    losers = [(line, log_in(node, "app any")) for node in cluster.nodes for line in lines]
    keeper = log_in(cluster.nodes[1], "app any")
    say(keeper, "SUBSCRIBE kept")
    for line, client in losers:
        say(client, line)
    ok(admin, "ACL SETUSER app resetchannels &kept -monitor")
    published = [say(admin, f"{verb} secret") for verb in ("PUBLISH lost", "SPUBLISH lost")]
    check_eq(published, [0, 0], "receivers")
    for line, client in losers:
        for heard in iter(lambda: hear(client), CLOSED):
            check("secret" not in str(heard), f"{line} has heard {heard}")
    check_eq(
        [say(admin, "PUBLISH kept news"), hear(keeper)[2]], [1, b"news"], "who keeps its right"
    )


def test_no_message_follows_a_revocation() -> None:
    """A node with a slow disk reads the change long after it is stored."""
    cluster = SlowCluster().start()
    leader, _, slow = by_role(cluster)
    admin = leader.client()
    ok(admin, f"ACL SETUSER app on nopass {EVERYTHING}")
    subscriber = log_in(slow, "app any")
    say(subscriber, "SUBSCRIBE channel")
    cluster.switch(slow).touch()
    ok(admin, "ACL SETUSER app resetchannels")
    check_eq([say(admin, "PUBLISH channel late"), hear(subscriber)], [0, CLOSED], "the message")


def test_waits_that_lose_their_right_end() -> None:
    cluster, admin = with_user()
    say(admin, "LOCK.ACQUIRE lost:lock holder TTL 60000")
    lines = [
        "BLPOP kept:other lost 0",
        "BLMOVE kept:source lost LEFT LEFT 0",
        "BZPOPMIN kept:set 0",
    ]
    lines += ["LOCK.ACQUIRE lost:lock me WAIT 60000", "LOCK.ACQUIREALL 1 lost:lock you WAIT 60000"]
    node = cluster.nodes[1]
    waiters = {line: log_in(node, "app any") for line in [*lines, "BLPOP kept:list 0"]}
    for line, client in waiters.items():
        tell(client, line)
    wait_blocked(node, len(waiters))
    ok(admin, "ACL SETUSER app resetkeys ~kept:* -bzpopmin")
    for key in ("lost", "kept:source", "kept:list"):
        check_eq(say(admin, f"RPUSH {key} element"), 1, "RPUSH")
    for line in lines:
        check_error(hear(waiters[line]), LOST, line)
        check_eq(say(waiters[line], "PING"), "PONG", "the connection afterwards")
    check_eq(hear(waiters["BLPOP kept:list 0"]), [b"kept:list", b"element"], "who keeps its right")
    check_eq(say(admin, "EXISTS lost kept:source"), 2, "lists that nobody may pop")
    check_eq(say(admin, "LOCK.BREAK lost:lock"), 1, "LOCK.BREAK")
    check(say(admin, "LOCK.ACQUIRE lost:lock next WAIT 1000"), "a refused waiter has the lock")


def test_exec_checks_again() -> None:
    cluster, admin = with_user()
    script = "EVAL", "return redis.pcall('GET', ARGV[1])", 0
    commands = [("SET", "lost", 1), (*script, "kept:count"), (*script, "lost")]
    clients = [log_in(cluster.nodes[1], "app any") for _ in commands]
    for client, command in zip(clients, commands):
        replies = client.pipeline([("MULTI",), ("INCR", "kept:count"), command])
        check_eq(replies, ["OK", "QUEUED", "QUEUED"], str(command))
    ok(admin, "ACL SETUSER app resetkeys ~kept:*")
    check_error(
        say(clients[0], "EXEC"), "EXECABORT Transaction discarded because of: NOPERM", "EXEC"
    )
    check_eq(say(clients[1], "EXEC"), [1, b"1"], "a transaction that is still allowed")
    check_error(say(clients[2], "EXEC")[1], "ERR The user executing the script", "a lost right")


# ---- failures ------------------------------------------------------------------------------------


def test_a_node_without_a_majority_stops_serving() -> None:
    cluster, _ = with_user(IMPATIENT)
    leader, follower, _ = by_role(cluster)
    for node in (follower, leader):
        client = log_in(node, "app any")
        with paused(*(other for other in cluster.nodes if other is not node)):
            cut = sent = time.monotonic()
            while (reply := say(client, "ECHO local")) == b"local":
                check(sent < cut + REVOKED_SECONDS, "it serves for too long")
                time.sleep(0.02)
                sent = time.monotonic()
            check_error(reply, "CLUSTERDOWN", "ECHO")
            check(time.monotonic() - sent > 0.9 * TIMEOUT_SECONDS, "the command was not held")
            check_error(say(log_in(node, "app any"), "ECHO local"), "CLUSTERDOWN", "a new login")
            check_eq([say(client, line) for line in ("MULTI", "DISCARD")], ["OK"] * 2, "MULTI")
        check_eq(settled(client, "ECHO local"), b"local", "afterwards")
        cluster.wait_ready()


def test_a_revocation_holds_on_a_node_that_was_away() -> None:
    cluster, _ = with_user(IMPATIENT)
    leader, other, away = by_role(cluster)
    admin = leader.client()
    client, popper = log_in(away, "app any"), log_in(away, "app any")
    tell(popper, "BLPOP list 0")
    wait_blocked(away, 1)
    with paused(away):
        wait_missed(admin, away)
        ok(admin, "ACL SETUSER app -echo -blpop")
        changed = time.monotonic()
        check_eq(settled(leader, "RPUSH list element"), 1, "RPUSH")
        time.sleep(max(0.0, changed + REVOKED_SECONDS - time.monotonic()))
        tell(client, "ECHO early")
        with paused(leader, other):
            away.process.send_signal(signal.SIGCONT)
            check_error(hear(client), "CLUSTERDOWN", "while it is cut off")
    check_error(settled(client, "ECHO late"), "NOPERM", "when it is back")
    check_error(hear(popper), LOST, "BLPOP")
    check_eq(settled(client, "LLEN list"), 1, "the list")


def test_the_death_of_the_leader_costs_no_errors() -> None:
    cluster, _ = with_user()
    leader, *others = by_role(cluster)
    clients = [log_in(node, "app any") for node in others]
    leader.kill()
    count, end = 0, time.monotonic() + REVOKED_SECONDS + 1
    while time.monotonic() < end:
        for node, client in zip(others, clients):
            count += 1
            check_eq(
                [say(client, "INCR count"), ask(node, "AUTH app any")], [count, "OK"], "replies"
            )
        time.sleep(0.02)
    ok(clients[0], "ACL SETUSER app -incr")
    check_error(say(clients[1], "INCR count"), "NOPERM", "a change without the dead node")


def test_restarts() -> None:
    cluster, admin = with_user(IMPATIENT)
    protect(admin)
    first = cluster.nodes[0]
    # A node saves its last known users in the background, and earlier ones let `default` observe.
    with log_in(first, "app secret") as client:
        ok(client, "ACL SETUSER newest")

    def has_saved() -> bool:
        with contextlib.suppress(FileNotFoundError):
            return b"newest" in Path(first.data, "users.last").read_bytes()
        return False

    wait_until(has_saved, 30, "the last known users")
    cluster.kill_all()
    launch(first)
    lines = [
        "PING",
        "GET app:key",
        "AUTH default any",
        "ACL LIST",
        "SHUTDOWN",
    ]
    clients = [first.client() for _ in lines]
    for client, line in zip(clients, lines):
        tell(client, line)
    for client, line in zip(clients, lines):
        check_error(hear(client), "CLUSTERDOWN", f"{line} without a majority")
    launch(*cluster.nodes[1:])
    for node in cluster.nodes:
        check_guards(node)
    check_eq(cluster.stop_all(), [0, 0, 0], "exit status")


@long("src/security/acl/", "src/gateway/users/")
def test_a_new_node_and_a_rebuilt_one() -> None:
    cluster = Members(3, groups=2).start()
    protect(cluster.nodes[0].client())
    guest = cluster.guest(cluster.nodes[0].peer())
    guest.spawn()
    guest.wait_said("ready listen=")
    check_guards(guest)
    rebuilt = cluster.nodes[1]
    rebuilt.kill()
    subprocess.run([BINARY, "rebuild", "--data", rebuilt.data], check=True, capture_output=True)
    with paused(*cluster.living()):
        rebuilt.options += IMPATIENT
        launch(rebuilt)
        check_error(ask(rebuilt, "ECHO local"), "CLUSTERDOWN", "a rebuilt node by itself")
    check_guards(rebuilt)


@long("src/security/acl/", "src/gateway/users/")
def test_a_node_that_was_down_during_the_first_change() -> None:
    cluster = Cluster(3, 2).start()
    leader, other, late = by_role(cluster)
    late.kill()
    protect(leader.client())
    late.more = IMPATIENT
    with paused(leader, other):
        launch(late)
        early = late.client()
        for line in ("GET app:key", "SUBSCRIBE channel", "ACL LIST"):
            check_error(say(early, line), "CLUSTERDOWN", line)
    check_guards(late)
    check_error(say(early, "PING"), "NOAUTH", "a client that came early")


def test_a_node_that_was_cut_off_during_the_first_change() -> None:
    cluster = Cluster(3, 2).start()
    leader, other, away = by_role(cluster)
    admin, early = leader.client(), away.client()
    check_eq(say(early, "PING"), "PONG", "PING")
    with paused(away):
        wait_missed(admin, away)
        wait_missed(other.client(), away)
        protect(admin)
    check_eq(hear(early), CLOSED, "a connection that it has let in")
    check_guards(away)


def test_a_cluster_without_users_takes_no_leases() -> None:
    cluster = Cluster(3, 1).start()
    cluster.kill_all()
    node = cluster.nodes[0].start()
    check(isinstance(ask(node, "DOUGONG STATUS"), list), "DOUGONG STATUS without a majority")
    check(not Path(node.data, "users").exists(), "the file `users`")


# ---- --requirepass -------------------------------------------------------------------------------


def wait_for(node: Server, line: str, reply: str) -> None:
    """A node that has just started may not be connected to all, so a change can take a moment."""
    wait_until(lambda: ask(node, line) == reply, WAIT_SECONDS, f"{line} gives {reply}")


def check_password(nodes: Any, right: str, *wrong: str) -> None:
    for node in nodes:
        wait_for(node, f"AUTH {right}", "OK")
        check_error(settled(node, "PING"), "NOAUTH", "a stranger")
        for password in wrong:
            check_error(settled(node, f"AUTH {password}"), "WRONGPASS", f"AUTH {password}")


def restart(node: Any, *more: str) -> None:
    check_eq(node.stop(), 0, "exit status")
    node.more = list(more)
    launch(node)
    settled(node, "AUTH nobody nothing")


@long("src/security/acl/", "src/gateway/users/")
def test_founders_with_a_password() -> None:
    file = Path(temp_dir(), "password")
    file.write_text("first\nignored\n")
    cluster = Cluster(3, 2, ["--requirepass-file", str(file)])
    first, second, third = cluster.nodes
    launch(first)
    early = first.client()
    tell(early, "CONFIG GET dir")
    launch(second, third)
    check(hear(early).startswith(("NOAUTH", "CLUSTERDOWN")), "a client before the founding")
    check_password(cluster.nodes, "first", "ignored")

    ok(log_in(second, "first"), "CONFIG SET requirepass second")
    restart(first)
    check_password(cluster.nodes, "second", "first")
    check(
        "is not valid any more" in whole_log(first), "the node does not say that its value is old"
    )

    file.write_text("third\n")
    restart(third)
    check_password(cluster.nodes, "third", "second")
    file.write_text("first\n")
    restart(third)
    check_password([third], "third", "first")

    check_eq(log_in(first, "third").call("CONFIG", "SET", "requirepass", ""), "OK", "no password")
    for node in cluster.nodes:
        wait_for(node, "PING", "PONG")
    restart(second)
    check_password(cluster.nodes, "first")


def test_the_option_does_not_undo_an_early_change() -> None:
    node = Server(node_options=["--requirepass", "first"])
    launch(node)
    ok(log_in(node, "first"), "CONFIG SET requirepass second")
    check_password([node], "second", "first")


def test_the_option_of_one_node_protects_all() -> None:
    cluster = Cluster(3, 1).start()
    restart(cluster.nodes[1], "--requirepass", "secret")
    check_password(cluster.nodes, "secret")
    restart(cluster.nodes[1])
    check_password([cluster.nodes[1]], "secret")


def test_config_set_requirepass() -> None:
    node = Server().start()
    admin = node.client()
    ok(admin, "CONFIG SET requirepass secret")
    check_eq(say(admin, "CONFIG GET requirepass"), [b"requirepass", b"(hidden)"], "CONFIG GET")
    ok(admin, "CONFIG SET requirepass (hidden)")
    check_error(say(admin, "CONFIG SET requirepass other timeout 0"), "ERR", "with another setting")
    for line in ("CONFIG SET requirepass other", "ACL SETUSER default >other", "ACL DELUSER x"):
        replies = [say(admin, line) for line in ("MULTI", line, "EXEC")]
        check("ERR" in str(replies), f"{line} in MULTI: {replies}")
    check_password([node], "secret", "(hidden)", "other")


@long("src/security/acl/", "src/gateway/users/")
def test_an_upgrade() -> None:
    cluster = Cluster(3, 2)
    for node in cluster.nodes:
        node.binary = binary_of(FIRST)
    first, second, third = cluster.start().nodes
    for node in cluster.nodes:
        node.binary = BINARY
    restart(first, "--requirepass", "secret")
    check_password([first], "secret", "wrong")
    admin = log_in(first, "secret")
    check_eq(settled(admin, "SET key value"), "OK", "SET")
    check_error(say(admin, "ACL SETUSER app on"), "ERR", "SETUSER beside older builds")
    restart(second)
    check_eq([settled(node, "GET key") for node in (second, third)], [b"value"] * 2, "other nodes")
    restart(third)
    check_password(cluster.nodes, "secret")
    protect(admin)
    check_guards(third)


if __name__ == "__main__":
    lib.run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
