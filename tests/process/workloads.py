"""The main workloads, which have budgets of instructions and train the compiler."""

import hashlib
import random
from typing import Callable, NamedTuple

from lib import Client, ReplyError, check, paused

PATIENCE_SECONDS = 120
CLIENTS = 50
KEYS = 4000
VALUE = "x" * 128
RELEASE = (
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"
)
TAKE = """local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
          if job then redis.call('HSET', KEYS[3], job, ARGV[1]) end
          return job"""


def any_of(kind):
    return f"{kind}:{random.randrange(KEYS):012d}"


def script(text, *words):
    return ("EVALSHA", hashlib.sha1(text.encode()).hexdigest(), *words)


def dataset(i):
    """Returns the commands that store what the workloads find."""
    return [
        ("MSET", f"key:{i:012d}", VALUE, f"counter:{i:012d}", i),
        ("SET", f"lock:{i}", "token", "PX", 3_600_000),
    ]


class Workload(NamedTuple):
    unit: Callable  # returns the commands of the unit with this number
    pipeline: int
    budgets: tuple  # of the leader, and of the follower that has the clients if one has them
    is_on_follower: bool = False


def get(_):
    return [("GET", any_of("key"))]


def set_(_):
    return [("SET", any_of("key"), VALUE)]


# A budget is at least a tenth above its figure in bench/README.md.
WORKLOADS = {
    "get": Workload(get, 1, (12900, 900)),
    "get-16": Workload(get, 16, (7100, 500)),
    "get-16-follower": Workload(get, 16, (500, 7100), True),
    "set": Workload(set_, 1, (15700, 6300)),
    "set-16": Workload(set_, 16, (11600, 5500)),
    "set-16-follower": Workload(set_, 16, (7800, 11300), True),
    "incr-16": Workload(lambda _: [("INCR", any_of("counter"))], 16, (11300, 5700)),
    "multi": Workload(lambda i: [("MULTI",), *set_(i), *set_(i), ("EXEC",)], 1, (48500, 17700)),
    "lpush": Workload(lambda _: [("LPUSH", "list", VALUE)], 1, (20000, 10800)),
    "hset": Workload(lambda _: [("HSET", "hash", any_of("element"), VALUE)], 1, (22400, 13000)),
    "sadd": Workload(lambda _: [("SADD", "set", any_of("other"))], 1, (21300, 12200)),
    "zadd": Workload(
        lambda i: [("ZADD", "zset", random.randrange(KEYS), any_of("element"))], 1, (31600, 23200)
    ),
    "xadd": Workload(lambda _: [("XADD", "stream", "*", "field", VALUE)], 1, (22800, 13300)),
    "release": Workload(lambda i: [script(RELEASE, 1, f"lock:{i}", "token")], 1, (70000, 15400)),
    "take": Workload(
        lambda i: [script(TAKE, 3, "list", "active", "deadlines", i)], 1, (140000, 33500)
    ),
}


def fill(cluster):
    elements = [f"element:{i:012d}" for i in range(KEYS)]
    commands = [("SCRIPT", "LOAD", RELEASE), ("SCRIPT", "LOAD", TAKE)]
    commands += [("RPUSH", "list", *elements), ("SADD", "set", *elements)]
    commands += [("HSET", "hash", *(word for name in elements for word in (name, VALUE)))]
    commands += [("ZADD", "zset", *(word for pair in enumerate(elements) for word in pair))]
    commands += [command for i in range(KEYS) for command in dataset(i)]
    with cluster.nodes[0].client(PATIENCE_SECONDS) as client:
        check_replies(client.pipeline(commands))


def check_replies(replies):
    wrong = [reply for reply in replies if reply is None or isinstance(reply, ReplyError)]
    check(not wrong, f"replies: {wrong[:3]}")


def run_round(node, clients, workload, numbers):
    """The node is stopped while the commands arrive, so that they always share one turn."""
    size = range(workload.pipeline)
    batches = [[c for _ in size for c in workload.unit(next(numbers))] for _ in clients]
    with paused(node):
        for client, batch in zip(clients, batches):
            client.send(b"".join(Client.encode(*command) for command in batch))
    for client, batch in zip(clients, batches):
        check_replies([client.read() for _ in batch])
