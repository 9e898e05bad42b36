#!/usr/bin/env python3
"""The port for clients in Cluster mode, command by command. tests/clients has the real clients."""

import time
from binascii import crc_hqx
from typing import Any, Callable

import helpers  # noqa: F401
from cluster import SLOTS, as_dict, group_of
from cluster_mode import STEADY, Masters, slot_of
from lib import REDIS, Client, ReplyError, Server, check, check_eq, keep, long, run, wait_until
from members import SETTLE_SECONDS, Member, check_says

WATCHDOG_SECONDS = 400
KEYS = sorted(b"key:%d" % number for number in range(500))
REDIRECT_SECONDS = 1
TOPOLOGY_AGE_SECONDS = 0.2
FOUNDING_SECONDS = 2  # What a founder loses sooner does not make it a former master.
LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

_shared: list[Masters] = []


def fill(cluster: Masters) -> Masters:
    with cluster.living()[0].client() as client:
        check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
        check_eq(client.call("MSET", *(word for key in KEYS for word in (key, 1))), "OK", "MSET")
    return cluster


def shared() -> Masters:
    if not _shared or not _shared[0].living():
        _shared[:] = [Masters(3, 16, STEADY).start()]
        keep(_shared[0].nodes)
    return fill(_shared[0])


def scan(cluster: Masters, node: Member, cursor: bytes = b"0", match: str = "*") -> list[bytes]:
    found = []
    with cluster.client(node) as client:
        while True:
            cursor, keys = client.call("SCAN", cursor, "COUNT", 20, "MATCH", match)
            check(int(cursor) < 2**53, "JavaScript can hold the cursor")
            found += keys
            if cursor == b"0":
                return found


def counting_slot(key: str) -> int:
    """A home slot is odd, and its keys count at the master of the slot before."""
    return slot_of(key) & ~1


def keys_by_master(cluster: Masters, slot: Callable[[str], int]) -> dict[Member, list[bytes]]:
    rows = told_nodes(cluster, cluster.masters()[0]).items()
    return {node: [key for key in KEYS if slot(key.decode()) in row[2]] for node, row in rows}


def check_counted_once(cluster: Masters) -> None:
    parts = [sorted(scan(cluster, node)) for node in cluster.masters()]
    check_eq(sorted(sum(parts, [])), KEYS, "SCAN over all masters")
    check_eq([sorted(keys) for keys in cluster.ask_all("KEYS", "*")], parts, "KEYS")
    counted = keys_by_master(cluster, counting_slot)
    check_eq(cluster.ask_all("DBSIZE"), [len(counted[n]) for n in cluster.masters()], "DBSIZE")
    for _ in range(5):
        for key, part in zip(cluster.ask_all("RANDOMKEY"), parts):
            check(key in (part or [None]), f"RANDOMKEY gave {key}")


def shape(reply: Any) -> Any:
    return [shape(item) for item in reply] if isinstance(reply, list) else type(reply)


def test_replies_are_those_of_a_redis_cluster() -> None:
    redis = Server(REDIS, redis_options=["--cluster-enabled", "yes"]).start()
    cluster = Masters(1)
    node = cluster.nodes[0]
    cluster.start()
    with redis.client() as theirs, cluster.client(node) as ours:

        def both(line: str) -> list[Any]:
            return [client.call(*line.split()) for client in (ours, theirs)]

        theirs.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        ours.call("CLIENT", "SETINFO", "LIB-NAME", "test")
        for what in ("SLOTS", "MYID", "LINKS"):
            check_eq(*map(shape, both(f"CLUSTER {what}")), what)
        mine, other = (as_dict(shards[0][3][0]) for shards in both("CLUSTER SHARDS"))
        check_eq(list(mine), [name for name in other if name != "hostname"], "fields of SHARDS")
        infos = both("CLUSTER INFO")
        check_eq(*([row.split(b":")[0] for row in text.split()] for text in infos), "INFO")
        lines = [text.split() for text in both("CLUSTER NODES")]
        check_eq(*([len(w[0]), *w[2:5], *w[7:]] for w in lines), "NODES")
        for line in (
            "KEYSLOT a{b}c,KEYSLOT,NOSUCH,REPLICAS x,COUNT-FAILURE-REPORTS x,COUNTKEYSINSLOT 16383,"
            "COUNTKEYSINSLOT 16384,COUNTKEYSINSLOT x,GETKEYSINSLOT 0 0,GETKEYSINSLOT 0 -1,"
            "GETKEYSINSLOT -1 1,GETKEYSINSLOT 0 x"
        ).split(","):
            check_eq(*both(f"CLUSTER {line}"), line)
        for line in ("READONLY", "READWRITE", "ASKING", "INFO cluster", "SCAN x", "SCAN 0 COUNT 0"):
            got, wanted = both(line)
            check_eq(got[: len(wanted)], wanted, line)
        check_eq(as_dict(ours.call("HELLO"))["mode"], b"cluster", "HELLO")
        check_says(ours.call("INFO", "server"), "redis_mode:cluster")
        check_says(ours.call("CLUSTER", "HELP"), "CLUSTER <subcommand>", "SLOTS")
        check_says(ours.call("CLUSTER", "RESET"), "move by themselves")
        check_eq(ours.pipeline([["MULTI"], ["READONLY"], ["EXEC"]])[-1], ["OK"], "in MULTI")
    check_says(node.call("INFO"), "redis_mode:standalone", "cluster_enabled:0")
    check_says(node.call("CLUSTER", "SLOTS"), "cluster support disabled")


def test_masters_are_the_leaders_and_count_each_key_once() -> None:
    cluster = shared()
    leaders = cluster.leaders()
    for group in range(1, 17):
        check_eq(cluster.master_of((group - 1) * 1024).number, leaders[group], f"group {group}")
    check_counted_once(cluster)
    for node in cluster.nodes:
        own = [key for key in KEYS if leaders[group_of(key.decode(), 16)] == node.number]
        check_eq(sorted(scan(cluster, node)), keys_by_master(cluster, slot_of)[node], "its keys")
        check_says(cluster.call(node, "INFO", "keyspace"), f"keys={len(own)}," if own else "")
        check_eq(node.call("DBSIZE"), len(KEYS), "DBSIZE on the plain port")


def test_the_keys_of_a_slot() -> None:
    cluster = shared()
    keys = sorted(b"{tag}%d" % number for number in range(300))
    cluster.nodes[0].call("MSET", *(word for key in keys for word in (key, 1)))
    slot = slot_of("tag")
    with cluster.client(cluster.master_of(slot)) as client:
        check_eq(client.call("CLUSTER", "COUNTKEYSINSLOT", slot), 300, "the count")
        check_eq(client.call("CLUSTER", "COUNTKEYSINSLOT", slot - 1), 0, "the slot before")
        check_eq(sorted(client.call("CLUSTER", "GETKEYSINSLOT", slot, 301)), keys, "all keys")
        check_eq(len(client.call("CLUSTER", "GETKEYSINSLOT", slot, 299)), 299, "some keys")
        client.call("MULTI")
        check_says(client.call("CLUSTER", "COUNTKEYSINSLOT", slot), "not allowed")


def test_events_come_from_the_master_of_their_key() -> None:
    cluster = shared()
    first = cluster.nodes[0]
    first.call("CONFIG", "SET", "notify-keyspace-events", "E$")
    leaders = cluster.leaders()

    def hears_only_its_own(node: Member) -> bool:
        own = sorted(key.encode() for g, key in cluster.keys.items() if leaders[g] == node.number)
        with cluster.client(node) as client, node.client() as plain:
            for subscriber in (client, plain):
                subscriber.call("SUBSCRIBE", "__keyevent@0__:set")
            first.call("MSET", *(word for key in cluster.keys.values() for word in (key, 1)))
            check_eq(len({plain.read()[2] for _ in range(16)}), 16, "events on the plain port")
            client.send(client.encode("PING"))
            heard = sorted(event[2] for event in iter(client.read, [b"pong", b""]))
        check(set(own) <= set(heard), f"{heard} lacks some of {own}")
        return heard == own

    # For a moment, a node also announces the groups that it stood in for at its start.
    cluster.wait_all(hears_only_its_own, "only its own events", SETTLE_SECONDS)
    first.call("CONFIG", "SET", "notify-keyspace-events", "")


def test_the_replicas_of_one_group_share_its_slots() -> None:
    cluster = fill(Masters(3, 1, STEADY).start())
    rows = cluster.ask_all("CLUSTER", "SLOTS")[0]
    check_eq([row[:2] for row in rows], [[0, 5631], [5632, 11007], [11008, 16383]], "the shares")
    shares = {
        cluster.master_of(first): [key for key in KEYS if first <= slot_of(key.decode()) <= last]
        for first, last, *_ in rows
    }
    check_counted_once(cluster)
    cluster.nodes[0].call("CONFIG", "SET", "notify-keyspace-events", "E$")

    def hears_only_its_own(node: Member) -> bool:
        with cluster.client(node) as client, node.client() as plain:
            for subscriber in (client, plain):
                subscriber.call("SUBSCRIBE", "__keyevent@0__:set")
            node.call("MSET", *(word for key in KEYS for word in (key, 1)))
            check_eq(sorted(plain.read()[2] for _ in KEYS), KEYS, "events on the plain port")
            client.send(client.encode("PING"))
            return sorted(event[2] for event in iter(client.read, [b"pong", b""])) == shares[node]

    cluster.wait_all(hears_only_its_own, "only its own events", SETTLE_SECONDS)
    for node, own in shares.items():
        check_eq(sorted(scan(cluster, node)), own, "the keys of a master")
        check_says(cluster.call(node, "INFO", "keyspace"), f"keys={len(own)},")
    begun = {node: cluster.call(node, "SCAN", 0, "COUNT", 1) for node in shares}
    leader = cluster.leader()
    leader.stop()
    cluster.wait_agreed()
    check_counted_once(cluster)
    for node in cluster.living():
        check(set(shares[node]) <= set(scan(cluster, node)), "a living master has lost slots")
    leader.start()
    cluster.wait_healthy()
    cluster.wait_agreed()
    check_eq(cluster.ask_all("CLUSTER", "SLOTS")[0], rows, "the slots under another leader")
    leader.verb("split", 1)
    del begun[leader]
    for node, (cursor, keys) in begun.items():
        check(set(shares[node]) <= set(keys + scan(cluster, node, cursor)), "a SCAN over a split")


def check_no_error(replies: list[Any]) -> None:
    check_eq([reply for reply in replies if isinstance(reply, ReplyError)], [], "errors")


def test_a_restarted_founder_sends_phpredis_to_no_newcomer() -> None:
    cluster = Masters(1, 1).start()
    founder = cluster.nodes[0]
    founder.stop()
    founder.start()
    cluster.join()
    cluster.join()
    cluster.wait_voters(cluster.nodes)
    cluster.wait_agreed()
    key = next(key for key in "abc" if cluster.master_of(slot_of(key)) is not founder)
    for line in ("CLIENT SETINFO LIB-NAME other", "CLUSTER SLOTS", "SCAN 0", "KEYS *"):
        with cluster.client(founder) as client:
            client.call(*line.split())
            wait_until(lambda: "MOVED" in str(client.call("GET", key)), SETTLE_SECONDS, line)
    check_eq(cluster.call(founder, "GET", key), None, "the reply to what may be phpredis")


@long("src/gateway/session/cluster_mode.c")
def test_a_client_that_cannot_follow_is_served_in_the_end() -> None:
    cluster = shared()
    other = next(node for node in cluster.nodes if node is not cluster.master_of(slot_of("a")))
    with cluster.client(other) as client:
        wait_until(lambda: "MOVED" in str(client.call("GET", "a")), SETTLE_SECONDS, "MOVED")
        wait_until(lambda: client.call("GET", "a") is None, 2 * SETTLE_SECONDS, "an answer")


def test_moved_is_sent_only_where_it_is_safe() -> None:
    cluster = shared()
    master = cluster.master_of(slot_of("a"))
    other = next(node for node in cluster.nodes if node is not master)
    moved = f"MOVED {slot_of('a')} 127.0.0.1:{cluster.ports[master]}"
    wait_until(lambda: cluster.call(other, "GET", "a") == moved, SETTLE_SECONDS, "MOVED")
    check_eq(cluster.call(other, "INCR", "a"), moved, "a write")
    check_eq(cluster.call(other, "EVAL", "return 1", 1, "a"), moved, "a script")
    check_eq(
        [cluster.call(master, "GET", "a"), other.call("GET", "a")], [None] * 2, "it has not run"
    )
    for lines in (
        "MSET a 1 b 2",
        "MULTI,INCR a,INCR b,EXEC",
        "WATCH a,GET a",
        "SELECT 1,GET a",
        "SPUBLISH a text",
        "SSUBSCRIBE a",
        "DOUGONG LOCATE a",
    ):
        with cluster.client(other) as client:
            check_no_error([client.call(*line.split()) for line in lines.split(",")])
    neighbour = next(k for k in map(bytes.decode, KEYS) if group_of(k, 16) == group_of("a", 16))
    with cluster.client(other) as client:
        check_eq(client.pipeline([("INCR", "a")] * 3), [3, 4, 5], "a pipeline")
        check_no_error([client.call("GET", "a")] + client.pipeline([("GET", "a")] * 2))

        def is_judged() -> bool:
            """A round that a busy machine has stretched beyond the second says nothing."""
            began = time.monotonic()
            with cluster.client(other) as fresh:
                replies = [fresh.call("GET", "a"), fresh.call("GET", neighbour)]
                replies += fresh.pipeline([("SET", "a", 5), ("GET", neighbour)])
            is_in_time = time.monotonic() - began < REDIRECT_SECONDS - TOPOLOGY_AGE_SECONDS
            check(not is_in_time or replies == [moved, b"1"] * 2, f"after MOVED: {replies}")
            return is_in_time

        wait_until(is_judged, SETTLE_SECONDS, "a round within a second")


def test_no_write_overtakes_one_that_has_had_moved() -> None:
    cluster = shared()
    master = cluster.master_of(slot_of("a"))
    other = next(node for node in cluster.nodes if node is not master)
    neighbour = next(k for k in map(bytes.decode, KEYS) if group_of(k, 16) == group_of("a", 16))
    with cluster.client(other) as client:
        for key in ("a", neighbour):
            wait_until(lambda: "MOVED" in str(client.call("GET", key)), SETTLE_SECONDS, "MOVED")
        for reply in client.pipeline([("INCR", "a")] * 2):
            check_says(reply, "MOVED")
        check_says(client.pipeline([["MULTI"], ["INCR", "a"], ["EXEC"]]), "MOVED", "EXECABORT")
        both = client.pipeline([["MULTI"], ["INCR", "b"], ["INCR", "a"], ["EXEC"]])
        check_eq(both[-1], [1, 1], "a transaction that another key has brought here")
        check_eq(client.pipeline([["WATCH", "b"], ["GET", "a"]]), ["OK", b"1"], "under WATCH")


def test_what_clients_send_to_every_master() -> None:
    cluster = shared()
    first = cluster.nodes[0]
    check_eq(cluster.ask_all("FUNCTION", "LOAD", LIBRARY), [b"lib"] * 3, "FUNCTION LOAD")
    check_says(first.call("FUNCTION", "LOAD", LIBRARY), "'lib' already exists")
    check_says(cluster.call(first, "FUNCTION", "LOAD", LIBRARY + " "), "'lib' already exists")
    dump = first.call("FUNCTION", "DUMP")
    check_eq(cluster.ask_all("FUNCTION", "DELETE", "lib"), ["OK"] * 3, "FUNCTION DELETE")
    check_says(first.call("FUNCTION", "DELETE", "lib"), "not found")
    check_eq(cluster.ask_all("FUNCTION", "RESTORE", dump), ["OK"] * 3, "FUNCTION RESTORE")
    check_eq(cluster.ask_all("FCALL", "f", 0), [1] * 3, "FCALL")
    for line in ("SCRIPT LOAD return", "CONFIG SET maxmemory 0", "FUNCTION FLUSH", "FLUSHALL"):
        check_no_error(cluster.ask_all(*line.split()))
    check_eq(cluster.ask_all("DBSIZE"), [0] * 3, "after FLUSHALL")


def test_logins_and_rights_hold() -> None:
    cluster = Masters(1, more=["--requirepass", "secret"]).start()
    cluster.ask_all("ACL", "SETUSER", "app", "on", ">word", "+cluster|slots")
    with Client(cluster.ports[cluster.nodes[0]]) as client:
        check_says(client.call("CLUSTER", "SLOTS"), "NOAUTH")
        client.call("AUTH", "app", "word")
        check_no_error([client.call("CLUSTER", "SLOTS")])
        check_says(client.call("CLUSTER", "GETKEYSINSLOT", 0, 1), "NOPERM", "cluster|getkeysinslot")


def told_nodes(cluster: Masters, viewer: Member) -> dict[Member, tuple[str, int, set[int]]]:
    """Returns the flags, the epoch and the slots of each node."""
    by_address = {f"127.0.0.1:{port}@0": node for node, port in cluster.ports.items()}
    found = {}
    for words in map(str.split, cluster.call(viewer, "CLUSTER", "NODES").decode().splitlines()):
        ends = [[int(end) for end in word.split("-")] for word in words[8:]]
        slots = {slot for pair in ends for slot in range(pair[0], pair[-1] + 1)}
        found[by_address[words[1]]] = words[2].removeprefix("myself,"), int(words[6]), slots
    return found


def tag_in(slots: set[int]) -> str:
    return next(f"{{{n}}}" for n in range(10**6) if crc_hqx(b"%d" % n, 0) % SLOTS in slots)


def check_finds_tag(cluster: Masters, node: Member, tag: str, keys: list[bytes]) -> None:
    with cluster.client(node) as client:
        for pattern in (f"a{tag}*", f"*{tag}*", rf"a\{tag[:-1]}\}}*"):
            check_eq(client.call("KEYS", pattern), keys, f"KEYS {pattern}")
            check_eq(scan(cluster, node, b"0", pattern), keys, f"SCAN for {pattern}")


def test_a_master_fails_and_returns() -> None:
    cluster = shared()
    victim = cluster.leader()
    viewer = next(node for node in cluster.nodes if node is not victim)
    before = told_nodes(cluster, viewer)
    victim.stop()
    cluster.wait_agreed()
    during = told_nodes(cluster, viewer)
    check_eq(during[victim][::2], ("master,fail", set()), "the stopped node")
    for node, (_, epoch, slots) in during.items():
        check(slots <= before[node][2] or epoch > before[victim][1], "the epoch of an heir")
    rows = cluster.call(viewer, "CLUSTER", "SLOTS")
    check(all(len(row) == 4 for row in rows), "a master has no replica for phpredis")
    victim.start()
    cluster.wait_healthy()
    cluster.wait_agreed()
    cluster.wait_all(
        lambda node: told_nodes(cluster, node) == told_nodes(cluster, viewer),
        "the same epochs",
        SETTLE_SECONDS,
    )
    _, epoch, slots = told_nodes(cluster, viewer)[victim]
    check(slots & before[victim][2], "it has swapped all its slots")
    check(epoch > max(row[1] for row in during.values()), "the epoch after a restart")
    home, lost = tag_in(slots), tag_in(before[victim][2] - slots)
    viewer.call("CONFIG", "SET", "notify-keyspace-events", "E$")
    with cluster.client(victim) as subscriber:
        subscriber.call("SUBSCRIBE", "__keyevent@0__:set")
        viewer.call("SET", f"a{home}", 1)
        check_eq(subscriber.read()[2].decode(), f"a{home}", "the event of a home slot")
    viewer.call("CONFIG", "SET", "notify-keyspace-events", "")
    viewer.call("SET", f"a{lost}", 1)
    for tag in (home, lost):
        check_finds_tag(cluster, victim, tag, [f"a{tag}".encode()])
    check_eq(scan(cluster, victim, b"0", "a*"), [f"a{home}".encode()], "the keys of a home slot")
    check_eq(len(sum(cluster.ask_all("KEYS", "a*"), [])), 2, "KEYS at all masters")
    cluster.kill_all()


def test_shard_channels_leave_with_their_slots() -> None:
    cluster = Masters(3, 1, STEADY).start()
    victim = next(node for node in cluster.nodes if node is not cluster.leader())
    wait_until(lambda: len(told_nodes(cluster, victim)[victim][2]) > 1, SETTLE_SECONDS, "a share")
    moving = tag_in(told_nodes(cluster, victim)[victim][2])
    cluster.wait_agreed()
    time.sleep(FOUNDING_SECONDS)
    before = told_nodes(cluster, victim)
    victim.kill()
    cluster.wait_agreed()
    heir = cluster.master_of(slot_of(moving[1:-1]))
    staying = tag_in(before[heir][2])
    early = cluster.client(heir)
    early.call("SUBSCRIBE", f"__keyspace@0__:a{moving}")
    with cluster.client(heir) as client, cluster.client(heir) as ioredis, heir.client() as plain:
        ioredis.call("CLIENT", "SETINFO", "LIB-NAME", "ioredis")
        for subscriber in (client, ioredis, plain):
            subscriber.call("SSUBSCRIBE", moving)
            subscriber.call("SSUBSCRIBE", staying)
        victim.start()
        check_eq(client.read(), [b"sunsubscribe", moving.encode(), 1], "the slot leaves")
        check_eq(ioredis.socket.recv(1), b"", "the end of the connection")
        check_eq([heir.call("SPUBLISH", name, 1) for name in (moving, staying)], [1, 2], "counts")
        check_eq([plain.read()[1], client.read()[1]], [moving.encode(), staying.encode()], "heard")
    cluster.wait_agreed()
    wait_until(lambda: "MOVED" in cluster.call(heir, "SSUBSCRIBE", moving), SETTLE_SECONDS, "MOVED")
    heir.call("CONFIG", "SET", "notify-keyspace-events", "K$")
    with early, cluster.client(heir) as late:
        late.call("PSUBSCRIBE", f"__keyspace@*__:*{moving}*")
        heir.call("SET", f"a{moving}", 1)
        check_eq([early.read()[-1], late.read()[-1]], [b"set"] * 2, "events at a former master")
    for node in cluster.nodes:
        check_finds_tag(cluster, node, moving, [f"a{moving}".encode()] * (node in (heir, victim)))


def test_a_scan_outlasts_a_split_new_leaders_and_a_restart() -> None:
    cluster = shared()
    begun = cluster.ask_all("SCAN", 0, "COUNT", 1)

    def finished(node: Member) -> list[bytes]:
        cursor, keys = begun[node.number - 1]
        return sorted(keys + (scan(cluster, node, cursor) if cursor != b"0" else []))

    parts = {node: finished(node) for node in cluster.nodes}
    leader = cluster.leader()
    leader.verb("split", 1)
    check(set(parts[leader]) <= set(finished(leader)), "a split makes a SCAN miss keys")
    leader.stop()
    cluster.wait_agreed()
    for node in cluster.living():
        check_eq(finished(node), sorted(parts[node] + parts[leader]), "own and moved slots")
    leader.start()
    cluster.wait_healthy()
    cluster.wait_agreed()
    check(set(parts[leader]) <= set(finished(leader)), "a restart makes a SCAN miss keys")
    check_counted_once(cluster)
    for other in cluster.nodes[1:]:
        other.kill()
    cluster.wait_all(
        lambda last: "CLUSTERDOWN" in cluster.call(last, "CLUSTER", "SLOTS"), "down", SETTLE_SECONDS
    )
    check_says(cluster.ask_all("CLUSTER", "INFO"), "cluster_state:fail")
    cluster.kill_all()


@long("src/model/data/topology.c", "src/node/node_topology.c")
def test_a_rolling_restart_opens_the_ports_and_a_master_is_removed() -> None:
    cluster = Masters(3, 1, STEADY)
    for node in cluster.nodes[1:]:
        del node.options[-2:]
    check_counted_once(fill(cluster.start()))
    for node in cluster.nodes[1:]:
        node.stop()
        cluster.open_port(node).start()
        cluster.wait_healthy()
        cluster.wait_agreed()
        check_counted_once(cluster)
    cluster.join()
    cluster.remove(cluster.leader())
    cluster.wait_healthy()
    cluster.wait_agreed()
    check_counted_once(cluster)


def test_the_counts_of_subscribers_add_up() -> None:
    """The adapter of Socket.IO waits for as many answers as this sum says."""
    cluster = shared()
    for subscribe, count in ("SUBSCRIBE", "NUMSUB"), ("SSUBSCRIBE", "SHARDNUMSUB"):
        with cluster.client(cluster.nodes[0]) as one, cluster.client(cluster.nodes[1]) as other:
            one.call(subscribe, "room")
            other.call(subscribe, "room")
            counts = [reply[1] for reply in cluster.ask_all("PUBSUB", count, "room")]
            check_eq(counts, [1, 1, 0], count)


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
