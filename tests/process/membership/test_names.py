#!/usr/bin/env python3
"""Members with host names, and addresses that differ from the bound ones."""

import os
from functools import partial, update_wrapper

import helpers  # noqa: F401
import released
from certificates import must, tool
from lib import BINARY, Skipped, check, check_eq, long, run, temp_dir, wait_until
from named_network import SECONDS, Machine, enter, names, refusal, shell

WILDCARDS = ["--listen", "0.0.0.0:7379", "--listen-peers", "0.0.0.0:17379"]


def founders(*more: str) -> list[Machine]:
    nodes = [Machine() for _ in range(3)]
    for node in nodes:
        node.words = ["--peer", node.peer, "--cluster", ",".join(n.peer for n in nodes), *more]
    return nodes


def await_health(nodes: list[Machine]) -> None:
    wait_until(lambda: all(node.is_healthy() for node in nodes), SECONDS, "all are healthy")


def start(nodes: list[Machine]) -> list[Machine]:
    for node in nodes:
        node.publish()
        node.spawn()
    await_health(nodes)
    return nodes


def await_map(node: Machine, text: str) -> None:
    wait_until(lambda: text in str(node.call("DOUGONG", "MAP")), SECONDS, f"{text} is in the map")


def await_write(node: Machine) -> None:
    wait_until(lambda: node.call("SET", "k", "v") == "OK", SECONDS, "a write")


def test_all_nodes_return_with_other_addresses() -> None:
    nodes, tls = founders("--tls-cluster", "yes", "--requirepass", "secret"), temp_dir()
    must(BINARY, "cert", "--dir", tls, *(w for node in nodes for w in ("--node", node.name)))
    for node in nodes:
        own = f"{tls}/{node.name}"
        node.password = "secret"
        node.words += ["--tls-cert-file", f"{own}.crt", "--tls-key-file", f"{own}.key"]
        node.words += ["--tls-ca-cert-file", f"{tls}/ca.crt"]
        node.words += ["--listen", f"{node.name}:7379"] if node is nodes[0] else WILDCARDS
        node.spawn()
    nodes[0].await_log(f"not_listening address={nodes[0].peer} reason=the name does not resolve")
    for node in nodes:
        node.publish()
    await_health(nodes)
    await_write(nodes[0])
    for node in nodes:
        node.kill()
        node.move()
    # At first each name leads to the next member, as when pods have swapped their addresses.
    for node, other in zip(nodes, nodes[1:] + nodes[:1]):
        names.records[node.name] = [other.ip]
    for node in nodes:
        node.spawn()
    nodes[0].await_log("the name stands for no address of this machine")
    nodes[0].await_log("tls_refused")
    for node in nodes:
        node.publish()
    await_health(nodes)
    check_eq([node.call("GET", "k") for node in nodes], [b"v"] * 3, "the key")
    shown = must(BINARY, "nodes", "--connect", f"{nodes[1].name}:7379", "--pass", "secret")
    check(all(f"{node.name}:7379" in shown for node in nodes), shown)


def test_a_guest_announces_what_others_can_call() -> None:
    first, guest = Machine(), Machine()
    first.words = [*WILDCARDS, "--peer", first.peer]
    start([first])
    guest.words = ["--join", f"{first.name}:7379"]
    guest.spawn()
    check(guest.wait() not in (0, None), "a guest on loopback has not given up")
    guest.await_log("other machines cannot reach it at a loopback address")
    guest.words += [*WILDCARDS, "--peer", guest.peer, "--listen-cluster-clients", "0.0.0.0:7380"]
    guest.words += "--announce-host fd00::1 --announce-port 1 --announce-cluster-port 2".split()
    start([guest])
    await_map(first, f"{guest.peer} [fd00::1]:1 - {guest.name}\\nendpoints - [fd00::1]:2 -")


@long("src/cluster/members/reachability.c", "src/replication/peer/")
def test_a_node_that_nobody_can_call_says_so() -> None:
    lonely = founders(*WILDCARDS)
    for node in lonely[:2]:
        node.spawn()
    nodes, guest = start(founders(*WILDCARDS)), Machine()
    names.records[guest.name] = [nodes[2].ip]
    guest.words = [*WILDCARDS, "--peer", guest.peer, "--join", nodes[0].peer]
    guest.spawn()
    guest.await_log(f" unreachable peer={guest.peer} from_node=")
    doctor = [BINARY, "doctor", "--json", "--connect", f"{nodes[0].name}:7379"]
    wait_until(lambda: "peer-unreachable" in tool(*doctor).stdout, SECONDS, "the finding")
    guest.publish()
    guest.await_log(" reachable peer=")
    check("peer-unreachable" not in tool(*doctor).stdout, "the finding stays")
    check(not any(" unreachable" in node.log() for node in nodes), "a false alarm")
    lonely[0].await_log("peer_unreachable node=2 reason=the name does not resolve")
    lonely[1].await_log(f"no founder has reached this node at {lonely[1].peer}")


@long("adapters/uv/", "src/replication/peer/")
def test_look_ups_may_take_ten_seconds() -> None:
    nodes, guest = founders(*WILDCARDS), Machine()
    names.delays.update({node.name: 10 for node in nodes})
    start(nodes)
    stuck = [f"stuck{n}.test" for n in range(8)]
    names.delays.update({name: 1000 for name in stuck})
    seeds = ",".join([*(f"{name}:17379" for name in stuck), nodes[0].peer])
    guest.words = [*WILDCARDS, "--peer", guest.peer, "--join", seeds]
    guest.publish()
    guest.spawn()
    must(BINARY, "nodes", "--connect", f"{nodes[0].name}:7379")
    await_write(guest)
    check(set(stuck) <= names.asked, "a look-up has waited for another")
    check_eq(guest.stop(), 0, "the exit status")


@long("adapters/uv/")
def test_one_of_several_addresses_is_right() -> None:
    if not os.path.exists("/proc/net/if_inet6"):
        raise Skipped("this kernel has no IPv6")
    nodes = founders("--listen", "0.0.0.0:7379", "--listen-peers", "[::]:17379", "--groups", "16")
    for node, other in zip(nodes, nodes[1:] + nodes[:1]):
        shell(f"ip -n {node.space} address add {node.ip6}/64 dev wire nodad")
        names.records[node.name] = ["10.0.0.254", node.ip, other.ip6, node.ip6]
        node.spawn()
    await_health(nodes)


def move_to_names(first_binary: str) -> None:
    nodes = founders("--listen", "0.0.0.0:7379", "--listen-cluster-clients", "0.0.0.0:7380")
    named = [node.words for node in nodes]
    numbers = ",".join(f"{node.ip}:17379" for node in nodes)
    for node in nodes:
        node.binary = first_binary
        node.words = ["--listen", f"{node.ip}:7379", "--cluster", numbers]
    start(nodes)
    for node, words in reversed(list(zip(nodes, named))):
        check_eq(node.stop(), 0, "the exit status")
        node.binary, node.words = BINARY, words
        start([node])
        for other in nodes:
            await_map(other, node.peer)
            await_write(other)
    await_map(nodes[0], "endpoints - 0.0.0.0:7380 -")
    for node in nodes:
        check_eq(node.stop(), 0, "the exit status")
        node.move()
    check_eq(start(nodes)[0].call("GET", "k"), b"v", "the key")


@long("src/cluster/identity/directory.c")
def test_a_rolling_restart_moves_from_numbers_to_names() -> None:
    move_to_names(BINARY)


@long("src/planning/placement/map_text.c", "src/base/level.h")
def test_a_rolling_upgrade_moves_from_numbers_to_names() -> None:
    move_to_names(released.binary_of(released.VERSION_0_1))


def skip(reason: str) -> None:
    raise Skipped(reason)


if __name__ == "__main__":
    tests = [test for name, test in list(globals().items()) if name.startswith("test_")]
    if reason := refusal():
        tests = [update_wrapper(partial(skip, reason), test) for test in tests]
    else:
        enter()
    run(tests, 1500)
