#!/usr/bin/env python3
"""Blocking pops on several nodes: who is served first, what faults do, and the limits."""

import itertools
import signal
import socket
import struct
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import helpers  # noqa: F401
from cluster import Cluster, Node, group_of, keys_of_all_groups
from distant import Distant
from lib import Client, ReplyError, Server, check, check_eq, long, run, wait_until
from waiting import (
    PATIENT,
    WAIT_SECONDS,
    answered,
    block,
    call,
    check_error,
    info,
    leader_of,
    line_up,
    others,
    wait_for_blocked,
    wait_for_tickets,
)

WATCHDOG_SECONDS = 280
GROUPS = 2
SHORT_TIMEOUT_MS = 1000
ROUNDS = 10
# These are the numbers of src/messaging/wait/waits.h and src/base/limits.h.
PROMISE_SECONDS = 0.5
WAIT_KEYS = 131072
WAIT_KEYS_BYTES = 16 << 20
KEY_BYTES = 64 << 10
COMMAND_KEYS = 65536
NAME_EXTRA_BYTES = 2
EXPIRY_TICK_SECONDS = 0.1
ABSENCE_KEYS = 64  # of src/gateway/txn/vote/absence.h

KEY, OTHER_KEY = keys_of_all_groups(GROUPS, "queue").values()
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "UNKNOWNRESULT")


def serve_one_by_one(pusher: Node, key: str, waiters: list[Client]) -> tuple[list[int], bool]:
    """Returns the order in which they were served, and whether no promise can have lapsed."""
    left, order, was_quick = list(waiters), [], True
    with pusher.client(WAIT_SECONDS) as client:
        while left:
            started = time.monotonic()
            check_eq(client.call("RPUSH", key, len(left)), 1, "the push")
            woken = answered(left)
            was_quick &= time.monotonic() - started < PROMISE_SECONDS
            check_eq(len(woken), 1, "the clients that one element wakes")
            with woken[0] as waiter:
                check_eq(waiter.read(), [key.encode(), b"%d" % len(left)], "the pop")
            left.remove(waiter)
            order.append(waiters.index(waiter))
    return order, was_quick


def check_order(one_round: Callable[[], tuple[list[int], bool]]) -> None:
    """A node that stands still is rightly passed over, so only a quick round has to be in order."""
    for _ in range(ROUNDS):
        order, was_quick = one_round()
        if order == sorted(order):
            return
        check(not was_quick, f"the waiters were served in the order {order}")
    check(False, f"none of {ROUNDS} rounds was in order")


def terms(cluster: Cluster) -> list[dict]:
    return [cluster.terms(node) for node in cluster.living()]


def served_in_turn(cluster: Cluster, nodes: Sequence[Node], key: str) -> tuple[list[int], bool]:
    before = terms(cluster)
    waiters = line_up(nodes, "BLPOP", OTHER_KEY + "unused", key, 0)
    order, was_quick = serve_one_by_one(nodes[0], key, waiters)
    return order, was_quick and terms(cluster) == before


def test_the_longest_waiter_of_all_nodes_is_served_first() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    nodes = [cluster.nodes[n] for n in (2, 0, 1, 1, 2, 0)]
    for key in (KEY, OTHER_KEY):
        check_order(lambda: served_in_turn(cluster, nodes, key))


def test_a_move_between_groups_wakes_nobody_for_its_source() -> None:
    """The last client would take the element at the destination, before an older one."""
    node = Server(node_options=["--groups", str(GROUPS), *PATIENT]).start()
    check_eq(call(node, "BLPOP", KEY, 0.001), None, "the node has the level for blocking pops")
    for _ in range(ROUNDS):
        check_eq(call(node, "EXISTS", KEY, OTHER_KEY), 0, "both rows are cached")
        with block(node, "BLMOVE", KEY, OTHER_KEY, "LEFT", "LEFT", 0) as mover:
            with block(node, "BLPOP", OTHER_KEY, 0) as older:
                with block(node, "BLPOP", KEY, OTHER_KEY, 0) as younger:
                    started = time.monotonic()
                    call(node, "RPUSH", KEY, "x")
                    woken = answered([older, younger])
                    if woken == [older]:
                        return check_eq(mover.read(), b"x", "the move")
                    check(time.monotonic() - started >= PROMISE_SECONDS, "the younger was served")
        wait_for_blocked(node, 0)
    check(False, f"none of {ROUNDS} rounds was in order")


def test_a_signal_that_expires_reaches_all_who_pass_it_on() -> None:
    """So django-cacheops ends its waits. One write after the other would take several seconds."""
    with Distant(3, 1) as cluster:
        cluster.start()
        cluster.links(70)
        waiters = [node.client(WAIT_SECONDS) for node in cluster.nodes for _ in range(20)]
        for waiter in waiters:
            waiter.send(Client.encode("BRPOPLPUSH", "signal", "signal", 0))
        for node in cluster.nodes:
            wait_for_blocked(node, 20)
        release = "redis.call('LPUSH', KEYS[1], 1) redis.call('EXPIRE', KEYS[1], 3)"
        cluster.nodes[0].call("EVAL", release, 1, "signal")
        check_eq([waiter.read() for waiter in waiters], [b"1"] * len(waiters), "the signal")
        cluster.kill_all()


def test_places_survive_the_kill_of_the_leader() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()

    def one_round() -> tuple[list[int], bool]:
        before, leader = terms(cluster), leader_of(cluster, KEY)
        first, second = others(cluster, leader)
        waiters = line_up([first, second, second, first, second, first], "BLPOP", KEY, 0)
        was_calm = terms(cluster) == before
        leader.kill()
        for node in (first, second):
            wait_for_tickets(node)
        before = terms(cluster)
        order, was_quick = serve_one_by_one(first, KEY, waiters)
        was_calm &= terms(cluster) == before
        if order != sorted(order):
            leader.start()
            cluster.wait_ready(seconds=WAIT_SECONDS)
        return order, was_quick and was_calm

    check_order(one_round)


def test_a_deletion_does_not_come_between_a_push_and_its_pop() -> None:
    """python-redis-lock 3 deletes its signal right behind the script that has pushed it."""
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    pushes = [
        [("RPUSH", KEY, "x")],
        [("MULTI",), ("RPUSH", KEY, "x"), ("EXEC",)],
        [("EVAL", "return redis.call('RPUSH', KEYS[1], 'x')", 1, KEY)],
    ]
    for node, other, push in itertools.product(cluster.nodes, cluster.nodes, pushes):
        (waiter,) = line_up([node], "BLPOP", KEY, 0)
        with waiter, other.client(WAIT_SECONDS) as client:
            commands = [*push, ("DEL", KEY)]
            client.send(b"".join(client.encode(*words) for words in commands))
            check_eq([client.read() for _ in commands][-1], 0, f"DEL behind {push}")
            check_eq(waiter.read(), [KEY.encode(), b"x"], "the pop")


def test_a_pipeline_of_signals_wakes_one_waiter_each() -> None:
    """The write behind a deletion must not hold up the pop for which that deletion waits."""
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    waiters = line_up(cluster.nodes * 5, "BLPOP", KEY, 0)
    signals = [b"%d" % i for i in range(len(waiters))]
    with cluster.nodes[0].client(WAIT_SECONDS) as client:
        replies = client.pipeline([c for x in signals for c in [("DEL", KEY), ("RPUSH", KEY, x)]])
    check_eq(replies, [0, 1] * len(waiters), "the pipeline")
    check_eq([waiter.read()[1] for waiter in waiters], signals, "the pops")


def test_a_deletion_does_not_come_between_an_entry_and_its_reader() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    reads = [("XREAD", "BLOCK", 0, "STREAMS", KEY, "$")]
    reads.append(("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", KEY, ">"))
    for node, other, read in itertools.product(cluster.nodes, cluster.nodes, reads):
        call(other, "XGROUP", "CREATE", KEY, "g", "$", "MKSTREAM")
        (waiter,) = line_up([node], *read)
        with waiter, other.client(WAIT_SECONDS) as client:
            check_eq(client.pipeline([("XADD", KEY, 1, "f", "v"), ("DEL", KEY)])[-1], 1, "DEL")
            check_eq(waiter.read(), [[KEY.encode(), [[b"1-0", [b"f", b"v"]]]]], read[0])


def test_a_signal_that_expires_in_a_stall_or_a_failover_still_wakes() -> None:
    """python-redis-lock and django-cacheops give their signals one second to live."""
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    unlock = "redis.call(unpack(ARGV, 2)) redis.call('PEXPIRE', KEYS[1], ARGV[1])"
    push, popped, near = ("LPUSH", KEY, "x"), [KEY.encode(), b"x"], f"{{{KEY}}}near"
    add, entries = ("XADD", KEY, 1, "f", "v"), [[KEY.encode(), [[b"1-0", [b"f", b"v"]]]]]
    for pop, write, reply, kills_leader in [
        (("BLPOP", KEY, 0), push, popped, False),
        (("BLPOP", near, KEY, 0), push, popped, False),
        (("BLPOP", KEY, OTHER_KEY, 0), push, popped, False),
        (("BRPOPLPUSH", KEY, KEY, 0), push, b"x", False),
        (("XREAD", "BLOCK", 0, "STREAMS", KEY, "$"), add, entries, False),
        (("XREAD", "BLOCK", 0, "STREAMS", near, KEY, "$", "$"), add, entries, False),
        (("BLPOP", KEY, 0), push, popped, True),
    ]:
        leader = leader_of(cluster, KEY)
        node, other = others(cluster, leader)
        (waiter,) = line_up([node], *pop)
        node.process.send_signal(signal.SIGSTOP)
        call(leader, "EVAL", unlock, 1, KEY, int(1000 * (PROMISE_SECONDS + 0.1)), *write)
        wait_until(lambda n=leader: call(n, "EXISTS", KEY) == 0, WAIT_SECONDS, "the expiry")
        time.sleep(2 * EXPIRY_TICK_SECONDS)
        if kills_leader:
            leader.kill()
        node.process.send_signal(signal.SIGCONT)
        with waiter:
            check_eq(waiter.read(), reply, f"{pop} after the expiry")
        check_eq(call(other, "BLPOP", KEY, 0.01), None, "a pop that began after the expiry")


def test_gateways_without_a_replica() -> None:
    cluster = Cluster(5, GROUPS, PATIENT).start()
    cluster.wait_planned()
    row = cluster.rows(cluster.nodes[0], "GROUPS")[group_of(KEY, GROUPS)]
    first, second = [node for node in cluster.nodes if node.number not in row["replicas"]]
    nodes = [first, leader_of(cluster, KEY), second, first]
    check_order(lambda: served_in_turn(cluster, nodes, KEY))
    check_eq(call(first, "BLPOP", KEY, OTHER_KEY, 0.01), None, "a timeout")
    mover = block(first, "BLMOVE", KEY, OTHER_KEY, "LEFT", "LEFT", 0)
    popper = block(second, "BLPOP", OTHER_KEY, 0)
    wait_for_tickets(first)
    victim = leader_of(cluster, KEY)
    victim.kill()
    check_eq(call(second, "RPUSH", KEY, "x"), 1, "a push after the leader's death")
    check_eq([mover.read(), popper.read()], [b"x", [OTHER_KEY.encode(), b"x"]], "the chain")


def test_each_element_is_given_once() -> None:
    """Workers on all nodes compete for two lists in different groups, some with short timeouts."""
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    pops = [("BLPOP", KEY, OTHER_KEY, 0), ("BLPOP", OTHER_KEY, KEY, 0.002), ("BLPOP", KEY, 0)]
    workers = [(node, pop) for node in cluster.nodes for pop in pops]
    elements = [b"%d" % number for number in range(100)]

    def work(node: Node, pop: tuple) -> list[bytes]:
        taken: list[bytes] = []
        with node.client(WAIT_SECONDS) as client:
            while b"end" not in taken:
                reply = client.call(*pop)
                check(not isinstance(reply, ReplyError), f"{pop}: {reply}")
                taken += reply[1:] if reply else []
        return taken[:-1]

    with ThreadPoolExecutor(len(workers)) as pool:
        results = [pool.submit(work, *worker) for worker in workers]
        clients = [node.client(WAIT_SECONDS) for node in cluster.nodes]
        for at, element in enumerate(elements):
            clients[at % len(clients)].call("RPUSH", (KEY, OTHER_KEY)[at % 2], element)
        wait_until(lambda: clients[0].call("EXISTS", KEY, OTHER_KEY) == 0, WAIT_SECONDS, "empty")
        clients[0].call("RPUSH", KEY, *["end"] * len(workers))
        taken = [element for result in results for element in result.result()]
    check_eq(sorted(taken), sorted(elements), "what the workers got")


def test_the_first_key_with_elements_is_popped() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    node, first, last = cluster.nodes[0], KEY.encode(), OTHER_KEY.encode()
    for place in (2, ABSENCE_KEYS, ABSENCE_KEYS + 1):
        keys = [KEY, *(f"{{{OTHER_KEY}}}{n}" for n in range(place - 2)), OTHER_KEY, "later"]
        call(node, "RPUSH", OTHER_KEY, "a", "b")
        reply = call(node, "BLMPOP", 0, len(keys), *keys, "RIGHT", "COUNT", 3)
        check_eq(reply, [last, [b"b", b"a"]], f"key number {place}")
    # The first key's element is promised to a client that cannot take it, so it wakes nobody else.
    node, leader = leader_of(cluster, KEY), leader_of(cluster, OTHER_KEY)
    frozen = next(other for other in others(cluster, node) if other is not leader)
    with line_up([frozen], "BLPOP", KEY, 0)[0]:
        frozen.process.send_signal(signal.SIGSTOP)
        call(node, "RPUSH", OTHER_KEY, "low")
        for timeout in (0.005, 0.01, 0.015, 0.02, 0):
            call(node, "RPUSH", KEY, "urgent")
            reply = call(node, "BLPOP", KEY, OTHER_KEY, timeout)
            check_eq(reply, [first, b"urgent"], f"the priority, with timeout {timeout}")
        frozen.process.send_signal(signal.SIGCONT)


def test_a_wait_outlasts_timeouts_and_the_loss_of_the_majority() -> None:
    cluster = Cluster(groups=GROUPS, more=["--request-timeout", str(SHORT_TIMEOUT_MS)]).start()
    node, *rest = cluster.nodes
    patient = block(node, "BZPOPMIN", KEY, 0)
    for other in rest:
        other.kill()
    reply = call(node, "BZPOPMIN", KEY, 0.01)
    check(isinstance(reply, ReplyError) and reply.startswith(PASSING[:2]), f"a timeout: {reply}")
    with node.client() as admin:
        admin.call("CLIENT", "SCOPE", "NODE")
        check_eq(admin.call("CONFIG", "SET", "timeout", 1), "OK", "CONFIG SET")
    with socket.create_connection(("127.0.0.1", node.port), WAIT_SECONDS) as idle:
        check_eq(idle.recv(1), b"", "a younger connection is closed as idle")
    check_eq(answered([patient], 0), [], "the waiter")
    rest[0].start()

    def is_served() -> bool:
        """With so short a timeout, a push or the pop may stay undecided."""
        call(rest[0], "ZADD", KEY, 1, "x")
        return bool(answered([patient], 1))

    wait_until(is_served, WAIT_SECONDS, "the waiter is served")
    reply = patient.read()
    check(reply == [KEY.encode(), b"x", b"1"] or str(reply).startswith(PASSING[2]), f"{reply}")


def test_nothing_is_popped_for_a_client_that_has_left() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    node, pusher, last = cluster.nodes
    closed, reset, ended = line_up([node] * 3, "BLPOP", KEY, OTHER_KEY, 0)
    busy = block(node, "BLPOP", KEY, 0, behind=Client.encode("SET", "late", "x" * 1000) * 2000)
    block(last, "BRPOPLPUSH", KEY, OTHER_KEY, 0).close()
    closed.close()
    reset.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    reset.close()
    ended.socket.shutdown(socket.SHUT_WR)
    busy.close()
    for each in (node, last):
        wait_for_blocked(each, 0)
    check_eq(ended.socket.recv(1), b"", "a client that has ended its input")
    staying = block(last, "BLPOP", KEY, 0)
    check_eq(call(pusher, "RPUSH", KEY, "a", "b", "c"), 3, "the push")
    check_eq(staying.read(), [KEY.encode(), b"a"], "the client that has stayed")
    check_eq(call(pusher, "LRANGE", KEY, 0, -1), [b"b", b"c"], "the rest")
    check_eq(call(pusher, "EXISTS", OTHER_KEY, "late"), 0, "what the others would have written")


def test_the_waiters_of_a_node_that_stops_or_dies_take_nothing() -> None:
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    node, pusher, last = cluster.nodes
    leaving, staying = line_up([node, last], "BLPOP", KEY, 0)
    check_eq(node.stop(), 0, "the exit status")
    check_eq(leaving.socket.recv(100), b"", "what a waiter of the stopped node gets")
    node.start()
    doomed, later = line_up([node, last], "BLPOP", KEY, 0)
    node.kill()
    check_eq(call(pusher, "RPUSH", KEY, "a", "b", "c"), 3, "the push")
    check_eq(sorted(c.read()[1] for c in (staying, later)), [b"a", b"b"], "the other waiters")
    check_eq(call(pusher, "LRANGE", KEY, 0, -1), [b"c"], "the rest")
    doomed.close()


def test_waiting_and_timing_out_write_nothing() -> None:
    """Elections and the last writes of the start add entries too, so one clean round is enough."""
    cluster = Cluster(groups=GROUPS, more=PATIENT).start()
    pops = [
        ("BLPOP", KEY),
        ("BZPOPMAX", KEY, OTHER_KEY),
        ("BLMOVE", KEY, OTHER_KEY, "LEFT", "LEFT"),
    ]

    def is_clean() -> bool:
        before = [info(node, "entries_proposed") for node in cluster.nodes]
        for node in cluster.nodes:
            for pop in pops:
                with block(node, *pop, 0):
                    check_eq(call(node, *pop, 0.01), None, f"the timeout of {pop}")
                wait_for_blocked(node, 0)
        return [info(node, "entries_proposed") for node in cluster.nodes] == before

    wait_until(is_clean, WAIT_SECONDS, "a round without a log entry")


def check_limit(fitting: list[list[str]], beyond: str, instead: str) -> None:
    """The last of the commands that fit has one key, in whose place `instead` is too much."""
    cluster = Cluster(groups=1, more=PATIENT).start()
    leader = leader_of(cluster, KEY)
    node, other = others(cluster, leader)
    refusal = "ERR the clients of a node may wait for at most"
    waiters = [block(node, "BLPOP", *keys, 0) for keys in fitting[:-1]]
    check_error(call(node, "BLPOP", *instead.split(), 0), refusal, "one beyond the limit")
    last = block(node, "BLPOP", *fitting[-1], 0)
    check_error(call(node, "BLPOP", beyond, 0), refusal, "a further client")
    check_eq(call(other, "BLPOP", beyond, 0.01), None, "a client of another node")
    check_eq(call(other, "RPUSH", fitting[-1][0], "x"), 1, "a push to the last key")
    check_eq(last.read(), [fitting[-1][0].encode(), b"x"], "the last client that fits")
    check_eq(call(node, "BLPOP", beyond, 0.01), None, "a client in its place")
    check_eq(answered(waiters, 0), [], "the others")


@long("src/messaging/wait/")
def test_the_limit_of_awaited_keys() -> None:
    keys = [str(number) for number in range(WAIT_KEYS - 1)]
    fitting = [keys[at : at + COMMAND_KEYS] for at in range(0, len(keys), COMMAND_KEYS)]
    check_limit([*fitting, ["last"]], "more", "last more")


def test_the_limit_of_their_bytes() -> None:
    size = KEY_BYTES - NAME_EXTRA_BYTES
    *keys, last = [f"{number:0{size}d}" for number in range(WAIT_KEYS_BYTES // KEY_BYTES)]
    check_limit([keys, [last]], "", last + "x")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
