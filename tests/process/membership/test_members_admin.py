#!/usr/bin/env python3
"""What an operator types and reads while nodes join and leave, and what is refused."""

import itertools
import re
import select
import socket
import subprocess
import tempfile
from typing import Any, Callable

import helpers  # noqa: F401
from history import History
from lib import Client, check, check_eq, die_with_parent, free_port, long, run, wait_until
from load import info
from members import HALTED, SETTLE_SECONDS, Facts, Member, Members, Dataset, check_says

WATCHDOG_SECONDS = 280
KIB = 1 << 10


def wait_for(holds: Callable[[], Any], what: str) -> None:
    wait_until(holds, SETTLE_SECONDS, what)


# ---- drain and remove ----------------------------------------------------------------------------


def test_drain_and_remove_on_three_nodes() -> None:
    cluster = Members(3, groups=4).start()
    history, node = History(cluster), cluster.leader()
    asked, last = [other for other in cluster.nodes if other is not node]
    check_says(asked.verb("drain", node.number), "nowhere to go")
    check_eq(node.status()["leaders"], 0, "groups that it leads")
    check_says(asked.status()["healing"], f"node {node.number} is draining", "nowhere to go")
    moves = {(move["node"], move["action"]) for move in asked.verb_json("moves")}
    check_eq(moves, {(node.number, "stuck")}, "moves")
    cluster.wait_voters(cluster.nodes)

    asked.verb("drain", node.number, "--undo")
    check_eq((asked.about(node)["state"], asked.status()["healing"]), ("member", ""), "after undo")
    check_says(asked.verb("remove", node.number, status=1), "two copies", "force")
    check_eq(asked.about(node)["state"], "member", "the state after a refusal")

    cluster.remove(history.excuse(node), "--force")
    cluster.wait_voters([asked, last])
    check_says(asked.status()["healing"], "no spare")
    check_says(asked.verb("remove", last.number, status=1), "join another node first")
    cluster.remove(history.excuse(last), "--force")
    cluster.wait_voters([asked])
    history.go_on()
    history.add(cluster.join())
    history.add(cluster.join())
    cluster.wait_voters(cluster.living())
    history.finish()


def test_a_drained_node_serves_without_copies() -> None:
    cluster = Members(4).start()
    history, node = History(cluster), cluster.leader()
    node.verb("drain", node.number)
    check_eq(node.about(node)["replicas"], 0, "its replicas")
    check_eq(node.status()["healing"], f"node {node.number} is drained", "the status")
    history.go_on()
    node.verb("drain", node.number, "--undo")
    cluster.wait_placed(lambda row: len(row["replicas"]) == 4, "four copies again")
    cluster.wait_healthy()
    history.finish()


def watch_through_the_next_address(verb: str, outcome: str) -> None:
    """The first address is a relay, which goes away as soon as it has passed the order on."""
    cluster = Members(4).start()
    cluster.wait_healthy()
    first, second, _, target = cluster.nodes
    with socket.create_server(("127.0.0.1", 0)) as relay:
        relay.settimeout(SETTLE_SECONDS)
        addresses = f"127.0.0.1:{relay.getsockname()[1]},{second.address()}"
        words = [first.binary, verb, str(target.number), "--connect", addresses]
        tool = subprocess.Popen(words, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        while verb.upper().encode() not in pass_on(relay.accept()[0], first):
            pass
    check_says(
        tool.communicate(timeout=SETTLE_SECONDS)[0].decode(), f"node {target.number} is {outcome}"
    )
    check_eq(tool.returncode, 0, "the exit status")


def pass_on(tool: socket.socket, node: Member) -> bytes:
    """Connects the tool with the node until one hangs up, and returns what the tool has sent."""
    sent = b""
    with tool, socket.create_connection(("127.0.0.1", node.port)) as server:
        while True:
            source = select.select([tool, server], [], [], SETTLE_SECONDS)[0][0]
            data = source.recv(64 * KIB)
            if not data:
                return sent
            sent += data if source is tool else b""
            (server if source is tool else tool).sendall(data)


def test_drain_turns_to_the_next_address() -> None:
    watch_through_the_next_address("drain", "drained")


@long("src/program/verbs/order", "src/program/verbs/drain")
def test_remove_turns_to_the_next_address() -> None:
    watch_through_the_next_address("remove", "removed")


def test_the_transaction_of_a_removed_node_is_ended() -> None:
    """It stays open for as long as its second group has no majority."""
    cluster = Members(5, groups=2, more=["--request-timeout", "60000"]).start()
    cluster.wait_planned()
    gateway = cluster.join()
    cluster.wait_healthy()
    _, first, second = [set(row["replicas"]) for row in gateway.table("GROUPS")]
    voters, paused = [[cluster.nodes[n - 1] for n in some] for some in (first, second - first)]
    witness = voters[0]
    keys = cluster.keys_named("open")

    def gateways() -> list[str]:
        return [row["gateway"] for n in voters for row in n.table("TRANSACTIONS")]

    for node in paused:
        node.kill()
    with gateway.client() as client:
        client.send(client.encode("MSET", keys[0], 1, keys[1], 1))
        wait_for(lambda: gateways() == ["connected"], "one group has voted")
        gateway.kill()
    wait_for(lambda: gateways() == ["absent"], "the gateway is absent")
    witness.verb("remove", gateway.number, "--no-wait")
    wait_for(lambda: gateways() == ["gone"], "the gateway is gone")
    check_eq(witness.about(gateway)["state"], "closing", "its state")
    check_says(witness.status()["healing"], "node 6 is being removed")
    for node in paused:
        node.start()
    cluster.wait_healthy()
    check_eq((witness.about(gateway)["state"], gateways()), ("gone", []), "in the end")
    check(witness.call("MGET", *keys) in ([None, None], [b"1", b"1"]), "half of it was done")


# ---- what is shown -------------------------------------------------------------------------------


@long("src/cluster/", "src/planning/placement/")
def test_four_and_five_founders_have_one_group() -> None:
    for count in (4, 5):
        cluster = Members(count).start()
        _, row = cluster.nodes[0].table("GROUPS")
        check_eq((len(row["replicas"]), len(row["voting"])), (count, 3), "copies and voters")
        for standby in [node for node in cluster.nodes if node.number not in row["voting"]]:
            before = info(standby)["reads_followed"]
            numbers = itertools.count()

            def answers_itself() -> bool:
                """After one slow sync it leaves all reads to the leader for a while (READ-7)."""
                for number in itertools.islice(numbers, 50):
                    check_eq(cluster.leader().call("SET", "key", number), "OK", "SET")
                    check_eq(standby.call("GET", "key"), b"%d" % number, "GET at a standby")
                return info(standby)["reads_followed"] - before > 25

            wait_for(answers_itself, "reads that the standby answers")
        check_eq(cluster.stop_all(), [0] * count, "exit status")


def test_a_node_without_copies_and_clients_knows_the_leaders() -> None:
    cluster = Members(5).start()
    sixth, dead = cluster.join(), cluster.leader()
    cluster.wait_healthy()
    check_eq(sixth.about(sixth)["replicas"], 0, "its replicas")
    dead.kill()
    wait_for(lambda: sixth.table("GROUPS")[1]["leader"] not in (None, dead.number), "a new leader")


def test_moves_show_the_progress_of_a_copy() -> None:
    rate = 2048 * KIB
    cluster = Members(1, more=["--snapshot-rate", str(rate), "--cache-memory", "8mb"]).start()
    first = cluster.nodes[0]
    check_eq(first.verb_json("moves"), [], "moves of a node that is alone")
    dataset, second = Dataset(first, 2500, 4 * KIB), cluster.join()
    seen: list[Facts] = []

    def is_copied() -> bool:
        rows = [row for row in first.table("MOVES") if row["group"] == 1]
        seen.extend(row for row in rows if row["percent"])
        return not rows

    wait_for(lambda: is_copied() or seen, "the copy has begun")
    check_says(first.status()["healing"], "being made")
    check_eq(first.status()["healthy"], 0, "healthy during a copy")
    with tempfile.TemporaryFile("w+") as output:
        words = first.verb_words("moves", "--watch")
        watcher = subprocess.Popen(words, stdout=output, stderr=output, preexec_fn=die_with_parent)
        wait_for(is_copied, "the copy is done")
        watcher.terminate()
        watcher.wait(SETTLE_SECONDS)
        output.seek(0)
        watched = output.read()
    check(
        len(set(re.findall(r"copy +(\d+)", watched))) > 1, f"--watch shows no progress: {watched}"
    )
    percents = [row["percent"] for row in seen]
    check(percents == sorted(percents) and percents[0] < percents[-1] <= 100, f"{set(percents)}")
    check(0 < seen[-1]["bytes_per_second"] < 2 * rate, f"the rate: {seen[-1]}")
    check(seen[0]["seconds_left"] > seen[-1]["seconds_left"], f"{seen[0]} and then {seen[-1]}")
    dataset.verify(second)


# ---- clients of a node that has joined -----------------------------------------------------------


def subscribe(node: Member, *channels: str) -> Client:
    client = node.client()
    for count, channel in enumerate(channels, 1):
        check_eq(client.call("SUBSCRIBE", channel)[2], count, "SUBSCRIBE")
    return client


def test_everything_works_through_a_joined_node() -> None:
    """The scripts, the setting and the founder's clients are older than the node that joins."""
    for cluster in (Members(1), Members(3, groups=2)):
        first = cluster.start().nodes[0]
        digest = first.call("SCRIPT", "LOAD", "return redis.call('RPUSH', KEYS[1], 'x')")
        library = "#!lua name=l\nredis.register_function('f', function() return 7 end)"
        check_eq(first.call("FUNCTION", "LOAD", library), b"l", "FUNCTION LOAD")
        check_eq(first.call("CONFIG", "SET", "notify-keyspace-events", "E$"), "OK", "CONFIG SET")
        # A subscriber may still hear of the SETs that probed the new cluster.
        channels = ("news", "__keyevent@0__:append")
        listeners, sleepers = [subscribe(first, *channels)], [first.client()]
        sleepers[0].send(Client.encode("BLPOP", "jobs", 0))
        joined = cluster.join()
        listeners.append(subscribe(joined, channels[0]))
        sleepers.append(joined.client())
        sleepers[1].send(Client.encode("BLPOP", "jobs", 0))
        cluster.wait_healthy()  # The arrival of a copy is a gap in the events of keys.
        check_eq(listeners[1].call("SUBSCRIBE", channels[1])[2], 2, "SUBSCRIBE")
        for node in (first, joined):
            check_eq(node.call("PUBLISH", "news", node.number), 2, f"PUBLISH at node {node.number}")
            check_eq(node.call("APPEND", node.number, 1), 1, "APPEND")
            for listener in listeners:
                heard = [listener.read()[1:] for _ in channels]
                check_eq(heard, [[c.encode(), b"%d" % node.number] for c in channels], "messages")
            check(node.call("EVALSHA", digest, 1, "jobs") in (1, 2), "EVALSHA")
        check_eq([sleeper.read() for sleeper in sleepers], [[b"jobs", b"x"]] * 2, "BLPOP")
        check_eq(joined.call("FCALL", "f", 0), 7, "FCALL")
        cluster.kill_all()


# ---- bad input -----------------------------------------------------------------------------------


def test_join_takes_the_address_for_clients() -> None:
    cluster = Members(1).start()
    check_eq(cluster.join(cluster.nodes[0].address()).status()["nodes"], 2, "nodes")


def test_a_node_waits_for_a_seed_that_is_dead() -> None:
    cluster = Members(1).start()
    first = cluster.nodes[0]
    check_eq(first.stop(), 0, "exit status")
    guest = cluster.guest(first.peer())
    guest.spawn()
    guest.wait_said(f"no node answers at {first.peer()}; is that its peer address?")
    check_eq(guest.stop(), 0, "exit status while it waits")
    guest.origin = []
    guest.check_refuses("has not joined yet; give --join")
    guest.origin = ["--join", first.address()]
    guest.spawn()
    first.start()
    guest.wait_said("joined node=2")
    cluster.wait_ready()


def test_a_node_that_dies_while_it_joins_harms_nobody() -> None:
    """Its port for Cluster mode is taken while it waits, which it finds out once it is admitted."""
    cluster = Members(1, more=["--request-timeout", "2000"]).start()
    first, guest = cluster.nodes[0], cluster.guest(cluster.nodes[0].peer())
    check_eq(first.stop(), 0, "exit status")
    port = free_port()
    guest.options += ["--listen-cluster-clients", f"127.0.0.1:{port}"]
    guest.spawn()
    guest.wait_said("no node answers")
    with socket.create_server(("127.0.0.1", port)):
        first.start()
        check_eq(guest.wait(), HALTED, f"exit status ({guest.said()})")
    check_says(guest.said().splitlines()[-1], f"127.0.0.1:{port}")
    check_eq((first.call("SET", "key", 1), first.call("PUBLISH", "news", 1)), ("OK", 0), "replies")
    cluster.remove(guest)
    cluster.wait_healthy()


def test_joins_that_are_refused() -> None:
    cluster, other = Members(3).start(), Members(1).start()
    seed, used = cluster.nodes[0].peer(), other.nodes[0]
    check_eq((used.call("SET", "key", "own"), used.stop()), ("OK", 0), "SET, and exit status")
    used.origin = ["--join", seed]
    used.check_refuses("--join needs an empty one")
    used.origin = []
    check_eq(used.start().call("GET", "key"), b"own", "what the directory had")
    for words, text, status in [
        (["--cluster", seed], "leave out --cluster", 2),
        (["--groups", "2"], "leave out --cluster and --groups", 2),
        (["--peer", f"0.0.0.0:{free_port()}", "--insecure"], "one address of this machine", 2),
        (["--join", "nowhere"], "HOST:PORT", 2),
        (["--down-out", "soon"], "say a number with s, m or h", 2),
        (["--store", "mem"], "--store mem", HALTED),
        (["--listen", f"127.0.0.1:{used.port}"], "address already in use", 1),
    ]:
        guest = Member(0, words)
        guest.origin = ["--join", seed]
        guest.check_refuses(text, status)
    check_eq(len(cluster.nodes[0].table("NODES")), 3, "nodes")


def test_orders_that_are_refused() -> None:
    node = Members(1).start().nodes[0]
    for verb in ("drain", "remove"):
        check_says(node.verb(verb, 9, status=1), "there is no node 9")
        check_says(node.verb(verb, 1, "--force", status=1), "join another node first")
        for words in ([], ["1", "2"]):
            check_eq(node.verb(verb, *words, status=2).count("\n"), 1, f"lines of {verb} {words}")
        check_says(node.verb(verb, "127.0.0.1:1", status=1), "no node has this address")
        for number in ("0", "-1", "one", "257"):
            check_says(node.call("DOUGONG", verb, number), "ERR a node is named by its number")
        check_eq(node.call("DOUGONG", verb, 1, "now"), "ERR syntax error", "another word")
        script = f"return redis.call('DOUGONG', '{verb}', 1)"
        check_says(node.call("EVAL", script, 0), "not allowed from script")
        with node.client() as client:
            _, queued, done = client.pipeline([("MULTI",), ("DOUGONG", verb, 1), ("EXEC",)])
        check_says(queued, "not allowed inside a transaction")
        check_says(done, "EXECABORT")
    check_says(node.verb("drain", 1, "--force", "--undo", status=2), "--undo")
    check_says(node.call("MAPSWAP", "map", "x"), "unknown command")
    check_eq((node.about(node)["state"], node.status()["healthy"]), ("member", 1), "afterwards")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
