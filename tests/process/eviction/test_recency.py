#!/usr/bin/env python3
"""Which commands count as uses of their keys, and which nodes know of them.

RESTORE makes keys look old, so that no test has to wait for that.
"""

import helpers  # noqa: F401
from cluster import Cluster
from lib import START_SECONDS, ReplyError, check, check_eq, run, wait_until
from members import Members

WATCHDOG_SECONDS = 120
OLD = 100000
USED_KEYS_MAX = 65536
GET = "return redis.call('GET', ARGV[1])"

# In these commands, "@" stands for the key.
USES = {
    "get": [("GET", "@")],
    "rider": [("GET", "{@}other"), ("STRLEN", "@")],
    "groups": [("MGET", "a", "b", "c", "@")],
    "write": [("APPEND", "@", "x")],
    "vain write": [("SET", "@", "x", "NX")],
    "multi": [("SELECT", 1), ("MULTI",), ("GET", "a"), ("SELECT", 0), ("GET", "@"), ("EXEC",)],
    "script": [("EVAL", GET, 1, "@", "@")],
    "undeclared": [("EVAL", "#!lua flags=no-cluster\n" + GET, 2, "a", "b", "@")],
    "pattern": [("RPUSH", "list", "@"), ("SORT", "list", "BY", "nosort", "GET", "*")],
    "touch": [("CLIENT", "NO-TOUCH", "ON"), ("TOUCH", "@")],
    "last of many": [("TOUCH", *["{@}"] * (USED_KEYS_MAX - 1), "@")],
}
LOOKS = {
    "looks": [(name, "@") for name in ("EXISTS", "TYPE", "TTL", "PEXPIRETIME", "WATCH", "KEYS")],
    "object": [("OBJECT", "ENCODING", "@"), ("MEMORY", "USAGE", "@"), ("SCAN", 0)],
    "no-touch": [("CLIENT", "NO-TOUCH", "ON"), ("GET", "@"), ("EVAL", GET, 1, "@", "@")],
    "declared": [("EVAL", "return 1", 1, "@")],
    "database": [("SELECT", 1), ("GET", "@")],
    "beyond many": [("TOUCH", *["{@}"] * USED_KEYS_MAX, "@")],
}


def ask(node, *commands):
    """Returns the last reply."""
    with node.client() as client:
        replies = client.pipeline(commands)
    check(not any(isinstance(reply, ReplyError) for reply in replies), f"{replies}")
    return replies[-1]


def wait_all(nodes, what, key, holds):
    def is_so(node):
        with node.client() as client:
            reply = client.call("OBJECT", what, key)
        return isinstance(reply, int) and holds(reply)

    for node in nodes:
        wait_until(lambda: is_so(node), START_SECONDS, f"{what} of '{key}' on node {node.number}")


def restore(nodes, key, what, number):
    payload = ask(nodes[0], ("SET", "model", "v"), ("DUMP", "model"))
    ask(nodes[0], ("RESTORE", key, 0, payload, what, number))
    wait_all(nodes, what, key, lambda got: got >= number - 2)


def test_commands_that_count():
    nodes = Cluster().start().nodes
    for number, (key, commands) in enumerate({**LOOKS, **USES}.items()):
        restore(nodes, key, "IDLETIME", OLD)
        ask(nodes[number % 3], *([str(w).replace("@", key) for w in words] for words in commands))
    for key in USES:
        wait_all(nodes, "IDLETIME", key, lambda idle: idle < OLD)
    for key in LOOKS:
        wait_all(nodes, "IDLETIME", key, lambda idle: idle >= OLD)
    with nodes[0].client() as client:
        replies = client.pipeline([("SET", "busy", 1), ("RESTORE", "busy", 0, "", "IDLETIME", OLD)])
        check("BUSYKEY" in replies[1], "the key is there")
        check(client.call("OBJECT", "IDLETIME", "busy") < OLD, "a RESTORE that fails gives no time")

    look = ("OBJECT", "IDLETIME", "looks")
    script = "return redis.call('OBJECT', 'IDLETIME', KEYS[1])"
    check(ask(nodes[1], ("EVAL", script, 1, "looks")) >= OLD, "a script sees the estimate")
    check(ask(nodes[1], ("MULTI",), look, ("EXEC",))[0] >= OLD, "so does a transaction that reads")
    logged = ask(nodes[1], ("MULTI",), look, ("SET", "{looks}", 1), ("EXEC",))
    check(
        logged[0] < OLD, "all replicas run a transaction that writes, so it sees only the version"
    )


def test_frequency_outlasts_restarts_and_reaches_a_new_node():
    cluster = Members(3, 1).start()
    first = cluster.nodes[0]
    ask(first, ("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"), ("MSET", "hot", 1, "cold", 1))
    wait_all(cluster.nodes, "FREQ", "cold", lambda points: points <= 5)
    check("LFU maxmemory policy is selected" in first.call("OBJECT", "IDLETIME", "hot"), "IDLETIME")
    fresh = ask(first, ("MULTI",), ("SET", "new", 1), ("OBJECT", "FREQ", "new"), ("EXEC",))
    check_eq(fresh, ["OK", 5], "FREQ in a transaction that writes")
    restore(cluster.nodes, "given", "FREQ", 100)
    for node in cluster.nodes:
        ask(node, *[("GET", "hot")] * 1000)
    for node in cluster.nodes:
        wait_all(cluster.nodes, "FREQ", "hot", lambda points: 27 <= points <= 30)
        node.stop()
        node.spawn()
        cluster.wait_ready()
    joined = cluster.join()
    cluster.remove(first)
    wait_until(
        lambda: b"recency_memory:0\r" not in joined.call("INFO", "memory"), START_SECONDS, "a table"
    )
    wait_all([joined], "FREQ", "hot", lambda points: points >= 27)


run(
    [test_commands_that_count, test_frequency_outlasts_restarts_and_reaches_a_new_node],
    WATCHDOG_SECONDS,
)
