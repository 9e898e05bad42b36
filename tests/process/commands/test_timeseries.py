#!/usr/bin/env python3
"""Time series on real nodes: replies, a model, rules, limits, and where they meet the rest."""

import io
import json
import os
import random
import shlex
import socket
import struct
import time
from pathlib import Path

import helpers  # noqa: F401
from cluster import Cluster, keys_of_all_groups, shared_cluster
from lib import ROOT, ReplyError, Server, Skipped, check, check_eq, long, run
from lib import sample_or_all, seed, wait_until
from searching import Resp3
from series_model import AGGREGATORS, POLICIES, REDUCERS, TIME_MAX, Query, Series, reduced
from timed_cluster import TimedCluster
from waiting import info

SOURCES = "src/model/keyspace/timeseries/", "src/command/timeseries/", "src/gateway/timeseries/"
# The replies of RedisTimeSeries 8.0.1 are not ours, so they lie outside the repository.
RECORDED = Path(os.environ.get("DOUGONG_RECORDED", ROOT.parent / "shared/plans/recorded"))
WATCHDOG_SECONDS = 600
SAMPLES_MAX = QUEUED_MAX = 1 << 20
AWKWARD = [0.0, -0.0, 5e-324, 2.2250738585072014e-308, 1.7976931348623157e308, -1e308, 0.1 + 0.2]
AWKWARD += [
    2.0**53,
    2.0**53 + 2,
    -(2.0**63),
    1e15,
    1e22,
    1e23,
    1 / 3,
    123456789.12345678,
    1e-7,
]

# Each reply is JSON, in which a sample's value is a text.
STEPS = r"""
TS.CREATE a RETENTION 100 LABELS kind heat room 1   -> "OK"
TS.GET a                                            -> []
TS.ADD b 10 0.1 DUPLICATE_POLICY SUM LABELS kind heat -> 10
TS.ADD b 10 0.2 LABELS these count-only-at-first    -> 10
TS.GET b                                            -> [10, "0.30000000000000004"]
TS.ADD b 10 5 ON_DUPLICATE MAX                      -> 10
TS.CREATE mean LABELS kind mean                     -> "OK"
TS.CREATERULE a mean AGGREGATION avg 10             -> "OK"
TS.MADD a 200 1 b 20 -2e3 a 201 2 a 230 4           -> [200, 20, 201, 230]
TS.RANGE mean - +                                   -> [[200, "1.5"]]
TS.GET mean LATEST                                  -> [230, "4"]
TS.RANGE a - + AGGREGATION max 15 EMPTY             -> [[195, "2"], [210, "NaN"], [225, "4"]]
TS.REVRANGE a - + COUNT 1                           -> [[230, "4"]]
TS.RANGE a 230 200                                  -> []
TS.INCRBY b 1 TIMESTAMP 30                          -> 30
TS.DECRBY b 1 TIMESTAMP 30                          -> 30
TS.MGET SELECTED_LABELS room FILTER kind=heat room= -> [["b", [["room", null]], [30, "-2000"]]]
TS.QUERYINDEX kind=(heat,mean) room!=1              -> ["b", "mean"]
TS.QUERYINDEX kind=heat room!=                      -> ["a"]
TS.QUERYINDEX kind=HEAT                             -> []
TS.ALTER b IGNORE 5 1 DUPLICATE_POLICY LAST LABELS kind "a b=*" -> "OK"
TS.ADD b 35 -2001                                   -> 30
TS.QUERYINDEX "kind=a b=*"                          -> ["b"]
TS.MRANGE 0 10 WITHLABELS FILTER "kind=a b=*"       -> [["b", [["kind", "a b=*"]], [[10, "5"]]]]
TS.DEL b - 20                                       -> 2
TS.ADD short 100 7 RETENTION 10                     -> 100
TS.ADD short 200 1                                  -> 200
TS.DEL short 200 200                                -> 1
TS.INCRBY short 1 TIMESTAMP 50                      -> 50
TS.RANGE short - +                                  -> [[50, "1"]]
TS.ADD last 9223372036854775807 1e308               -> 9223372036854775807
TYPE a                                              -> "TSDB-TYPE"
SET text x                                          -> "OK"
"""
# These follow the steps above. Each error contains the words behind its command.
REFUSALS = r"""
TS.CREATE a                                   -> key already exists
TS.CREATE text                                -> key already exists
TS.CREATE new RETENTION -1                    -> parse RETENTION
TS.CREATE new RETENTION                       -> parse RETENTION
TS.CREATE new CHUNK_SIZE 49                   -> multiple of 8
TS.CREATE new ENCODING zip                    -> unknown ENCODING
TS.CREATE new DUPLICATE_POLICY avg            -> Unknown DUPLICATE_POLICY
TS.CREATE new IGNORE 1 -1                     -> parse IGNORE
TS.CREATE new kind heat                       -> unknown option
TS.CREATE new LABELS kind                     -> parse LABELS
TS.ALTER a RETENTION 1 LABELS kind a,b        -> parse LABELS
TS.ALTER new RETENTION 1                      -> does not exist
TS.ADD new 1 nan                              -> invalid value
TS.ADD new 1 inf                              -> invalid value
TS.ADD new 1 1e999                            -> invalid value
TS.ADD new 1 ""                               -> invalid value
TS.ADD new -1 1                               -> nonnegative
TS.ADD new 1.5 1                              -> invalid timestamp
TS.ADD new 9223372036854775808 1              -> invalid timestamp
TS.ADD new 1 1 LABELS kind ""                 -> parse LABELS
TS.ADD a 129 1                                -> older than retention
TS.ADD a 200 9                                -> BLOCK mode
TS.ADD text 1 1                               -> not a TSDB key
TS.MADD a 300 1 b 300                         -> wrong number of arguments
TS.INCRBY a 1 TIMESTAMP 229                   -> equal to or higher
TS.INCRBY new 1 TIMESTAMP x                   -> invalid timestamp
TS.INCRBY last 1e308 TIMESTAMP 9223372036854775807 -> invalid increase
TS.DEL a 0 x                                  -> wrong toTimestamp
TS.DEL new - +                                -> does not exist
TS.GET text                                   -> WRONGTYPE
TS.GET new                                    -> does not exist
TS.INFO a DEBUG                               -> leave out DEBUG
TS.RANGE a - + COUNT 0                        -> parse COUNT
TS.RANGE a - + AGGREGATION twa 10             -> use avg
TS.RANGE a - + AGGREGATION avg 0              -> greater than zero
TS.RANGE a - + AGGREGATION avg                -> parse AGGREGATION
TS.RANGE a - + ALIGN start AGGREGATION avg 1  -> explicit start
TS.RANGE a - + EMPTY                          -> EMPTY flag
TS.RANGE a - + FILTER_BY_VALUE nan 1          -> parse MIN
TS.RANGE a - + FILTER kind=heat               -> unknown option
TS.QUERYINDEX kind                            -> parsing labels
TS.QUERYINDEX =heat                           -> parsing labels
TS.QUERYINDEX kind=(heat                      -> parsing labels
TS.QUERYINDEX kind!=heat                      -> at least one matcher
TS.MGET WITHLABELS FILTER                     -> at least one matcher
TS.MGET WITHLABELS SELECTED_LABELS a FILTER kind=heat      -> together
TS.MRANGE - + FILTER kind=heat GROUPBY room                -> GROUPBY needs
TS.MRANGE - + FILTER kind=heat GROUPBY room REDUCE first   -> Invalid reducer
TS.CREATERULE a a AGGREGATION avg 1           -> should be different
TS.CREATERULE a new AGGREGATION avg 1         -> does not exist
TS.CREATERULE a text AGGREGATION avg 1        -> WRONGTYPE
TS.CREATERULE b mean AGGREGATION avg 1        -> already has a src rule
TS.CREATERULE mean b AGGREGATION avg 1        -> already has a source rule
TS.CREATERULE b a AGGREGATION avg 1           -> already has a dst rule
TS.DELETERULE b mean                          -> rule does not exist
TS.DELETERULE a a                             -> rule does not exist
TSDELIVER mean x                              -> unknown command
APPEND a x                                    -> WRONGTYPE
DUMP a                                        -> TS.RANGE
"""


def lines_of(table):
    for line in table.strip().splitlines():
        command, wanted = (part.strip() for part in line.split(" -> "))
        yield shlex.split(command), wanted


def decoded(reply):
    if isinstance(reply, list):
        return [decoded(part) for part in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


def check_error(reply, words, what=""):
    check(isinstance(reply, ReplyError) and words in reply, f"{what}: {reply!r:.200}")


def send(client, *commands):
    """Each command is a text or a sequence of words, and none may fail."""
    replies = client.pipeline([c.split() if isinstance(c, str) else c for c in commands])
    for command, reply in zip(commands, replies):
        check(not isinstance(reply, ReplyError), f"{command!r:.200}: {reply!r:.200}")
    return replies


def samples_of(reply):
    check(isinstance(reply, list), f"no samples: {reply!r:.200}")
    return [(at, float(value)) for at, value in reply]


def whole(client, key):
    return samples_of(client.call("TS.RANGE", key, "-", "+"))


def facts(client, key):
    reply = send(client, ("TS.INFO", key))[0]
    return dict(zip(reply[::2], reply[1::2]))


def stored_count(client, destination):
    """A copy has no source, so it shows only what has arrived."""
    fields = send(client, ("COPY", destination, "copy"), "TS.INFO copy", "DEL copy")[1]
    return fields[fields.index("totalSamples") + 1]


def madd(key, times):
    return ["TS.MADD", *(word for at in times for word in (key, at, at % 1000))]


def fill(client, key, count):
    for first in range(0, count, 20_000):
        times = range(first, min(first + 20_000, count))
        check_eq(client.call(*madd(key, times)), list(times), "TS.MADD")


def test_replies_and_refusals():
    nodes = shared_cluster().nodes
    with nodes[0].client() as client, Resp3(nodes[1]) as modern:
        for words, wanted in lines_of(STEPS):
            check_eq(decoded(client.call(*words)), json.loads(wanted), words)

        def state():
            # A source shrinks when it learns that its bucket has arrived.
            keys, any_size = ("a", "b", "mean", "last"), {"memoryUsage": 0}
            series = [(whole(client, key), facts(client, key) | any_size) for key in keys]
            return sorted(client.call("KEYS", "*")), client.call("GET", "text"), series

        before = state()
        for words, wanted in lines_of(REFUSALS):
            check_error(client.call(*words), wanted, words)
            check_error(modern.call(*words), wanted, words)
        check_eq(state(), before, "the keys after all refusals")
        mixed = client.call(*"TS.MADD a 231 6 new 1 1 a 231 2 text 1 1 a 232 x b 99 1".split())
        check_eq([r for r in mixed if not isinstance(r, ReplyError)], [231, 99], "TS.MADD")
        for command, wanted in {
            "TS.GET mean": [200, 1.5],
            "TS.QUERYINDEX kind=heat": {b"a"},
            "TS.MGET WITHLABELS FILTER kind=mean": {"mean": [{"kind": b"mean"}, [200, 1.5]]},
            "TS.MRANGE 230 + AGGREGATION sum 10 FILTER room=1": {
                "a": [{}, {"aggregators": [b"sum"]}, [[230, 10.0]]]
            },
            "TS.MREVRANGE - + COUNT 1 FILTER room=1 GROUPBY kind REDUCE max": {
                "kind=heat": [{}, {"reducers": [b"max"]}, {"sources": [b"a"]}, [[231, 6.0]]]
            },
        }.items():
            check_eq(modern.call(*command.split()), wanted, command)
        now = client.call("TS.ADD", "clock", "*", 1)
        check(abs(now / 1000 - time.time()) < 60, f"the time of a star: {now}")


def parse(stream):
    """Returns a reply with its types. Numbers in a text count by their value."""
    line = stream.readline()[:-2]
    kind, rest = line[:1], line[1:]
    if kind in b"*~%":
        parts = [parse(stream) for _ in range(int(rest) * (2 if kind == b"%" else 1))]
        if b"+memoryUsage" in parts:
            parts[parts.index(b"+memoryUsage") + 1] = None
        return [kind, *parts]
    if kind == b"$":
        return None if int(rest) < 0 else stream.read(int(rest) + 2)
    try:
        return (kind, repr(float(rest))) if kind in b"+," else line
    except ValueError:
        return line


def test_recorded_from_redis():
    path = RECORDED / "series-and-bloom.jsonl"
    if not path.exists():
        raise Skipped("DOUGONG_RECORDED names no folder with the replies of RedisTimeSeries")
    records = [json.loads(line) for line in path.read_text().splitlines()]
    records = [record for record in records if not record["command"].startswith("BF.")]
    check(len(records) > 500, "the recording has its commands")
    for protocol in 2, 3:
        with socket.create_connection(("127.0.0.1", shared_cluster().nodes[1].port), 20) as peer:
            stream = peer.makefile("rb")
            peer.sendall(b"HELLO %d\r\n" % protocol)
            parse(stream)
            for record in records:
                peer.sendall(record["command"].encode() + b"\r\n")
                wanted = parse(io.BytesIO(record[f"resp{protocol}"].encode()))
                check_eq(parse(stream), wanted, f"RESP{protocol}: {record['command']}")


class Trial:
    """Makes random commands on a few series, each with the reply that the model expects."""

    WIDTH = 3000

    def __init__(self, rng, base, is_wild):
        self.rng, self.base, self.is_wild = rng, base, is_wild
        self.front = 0
        self.series, self.rules, self.creation = {}, {}, []
        for i, policy in enumerate(POLICIES):
            key, retention = f"s{i}", [0, 0, 400][(i + base) % 3]
            self.series[key] = Series(policy, retention)
            options = f"RETENTION {retention} DUPLICATE_POLICY {policy}"
            self.creation.append(f"TS.CREATE {key} {options} LABELS all 1 part {i % 2}")
        for i, kind in enumerate(AGGREGATORS):
            # Only a wild trial has distant times, because the others ask for every empty bucket.
            duration = rng.choice([1, 10, 333, 2**62 if is_wild else 1000])
            rule = kind, duration, rng.choice([0, 7, TIME_MAX])
            key, source = f"d{i:02}", f"s{i % 4}"
            self.rules[key] = source, rule
            self.creation.append(f"TS.CREATE {key} LABELS all 1 part {i % 2}")
            self.creation.append(("TS.CREATERULE", source, key, "AGGREGATION", *rule))

    def time(self):
        rng = self.rng
        if self.is_wild and rng.random() < 0.1:
            return rng.choice([0, 1, TIME_MAX, TIME_MAX - 1, rng.getrandbits(rng.randint(1, 63))])
        self.front = min(self.front + (rng.random() < 0.3), self.WIDTH)
        return self.base + max(0, self.front - int(rng.expovariate(rng.choice([0.3, 0.003]))))

    def value(self):
        rng = self.rng
        if self.is_wild and rng.random() < 0.3:
            bits = rng.getrandbits(64) & ~(1 << rng.randint(52, 62))
            return rng.choice([rng.choice(AWKWARD), *struct.unpack("d", struct.pack("Q", bits))])
        return round(rng.gauss(20, 30), rng.choice([0, 1, 1, 2, 12]))

    def samples(self, key, is_latest):
        if key in self.series:
            return list(self.series[key].samples.items())
        source, rule = self.rules[key]
        return self.series[source].destination(rule, is_latest)

    def write(self):
        rng, key = self.rng, self.rng.choice(list(self.series))
        series, choice = self.series[key], rng.random()
        has_rules = any(source == key for source, _ in self.rules.values())
        if choice < 0.4:
            adds = [(rng.choice(list(self.series)), self.time(), self.value()) for _ in range(40)]
            wanted = [self.series[key].add(at, value) for key, at, value in adds]
            return ["TS.MADD", *(word for add in adds for word in add)], wanted
        if choice < 0.55:
            first = self.time()
            last = min(first + rng.choice([0, 5, 5, 50, 500]), TIME_MAX)
            # A source forgets the expired samples that an earlier bucket would need to reopen.
            if not (has_rules and series.retention and last >= series.newest()):
                return ["TS.DEL", key, first, last], series.delete(first, last)
        if choice < 0.6 and not has_rules:
            series.retention = rng.choice([0, 30, 400, TIME_MAX])
            series.expire()
            return ["TS.ALTER", key, "RETENTION", series.retention], "OK"
        at, value, policy = self.time(), self.value(), rng.choice(list(POLICIES))
        return ["TS.ADD", key, at, value, "ON_DUPLICATE", policy], series.add(at, value, policy)

    def read(self):
        rng, keys = self.rng, sorted([*self.series, *self.rules])
        front, key, choice = self.front, rng.choice(keys), rng.random()
        query = Query(rng, self.time, self.value, not self.is_wild)
        self.front = front
        name = "REVRANGE" if query.is_reverse else "RANGE"
        if choice < 0.15:
            newest = max(self.samples(key, query.is_latest), default=[])
            return ["TS.GET", key, *["LATEST"] * query.is_latest], newest
        if choice < 0.85:
            return [f"TS.{name}", key, *query.words], query.run(self.samples(key, query.is_latest))
        found = {key: query.run(self.samples(key, query.is_latest)) for key in keys}
        words = [f"TS.M{name}", *query.words, "FILTER", "all=1"]
        if choice < 0.92:
            return words, [[key, [], samples] for key, samples in found.items()]
        reducer, wanted = rng.choice(REDUCERS), []
        for part in 0, 1:
            members = [found[key] for key in keys if int(key[1:]) % 2 == part]
            samples = reduced(members, reducer, query.is_reverse)[: query.count]
            wanted.append([f"part={part}", [], samples])
        return [*words, "GROUPBY", "part", "REDUCE", reducer], wanted


def plain(value):
    """Makes replies and the model's values comparable, also NaN and the two zeros."""
    if isinstance(value, (list, tuple)):
        return [plain(part) for part in value]
    if isinstance(value, ReplyError):
        return None if "retention" in value or "BLOCK" in value else value
    if isinstance(value, float) or (isinstance(value, str) and value[0] not in "Osdp"):
        return repr(float(value))
    return decoded(value)


def check_same(got, wanted, what):
    """Names the first part that differs."""
    if got != wanted and isinstance(got, list) and isinstance(wanted, list):
        for i, (one, other) in enumerate(zip(got, wanted)):
            check_same(one, other, f"{what} [{i}]")
    check_eq(got, wanted, what)


def test_random_commands_equal_a_model():
    """Each batch is a pipeline or a transaction that reads destinations amid its writes."""
    rng = random.Random(seed())
    for base, is_wild, database in (0, False, 0), (TIME_MAX - Trial.WIDTH, False, 5), (2, True, 0):
        clients = [node.client() for node in shared_cluster().nodes]
        for client in clients:
            client.call("SELECT", database)
        trial = Trial(rng, base, is_wild)
        send(clients[0], *trial.creation)
        for _ in range(sample_or_all(20, 150)):
            steps = [rng.choice([trial.write, trial.read])() for _ in range(rng.choice([2, 30]))]
            client, commands = rng.choice(clients), [words for words, _ in steps]
            if rng.random() < 0.25:
                replies = send(client, "MULTI", *commands, "EXEC")[-1]
            else:
                replies = client.pipeline(commands)
            for (words, wanted), reply in zip(steps, replies, strict=True):
                check_same(plain(reply), plain(wanted), f"{words!r:.300}")
        for key in [*trial.series, *trial.rules]:
            wanted = sorted(trial.samples(key, False))
            check_eq(facts(clients[0], key)["totalSamples"], len(wanted), f"the count of {key}")
            if key in trial.rules:
                send(clients[0], ("TS.DELETERULE", trial.rules[key][0], key))
            check_same(plain(whole(clients[1], key)), plain(wanted), f"{key} at the end")
        for client in clients:
            client.close()


def test_rules_reach_all_groups_before_the_next_read():
    source, *destinations = keys_of_all_groups(16).values()
    clients = [node.client() for node in shared_cluster().nodes]
    send(clients[0], ("TS.ADD", source, 0, 0))
    for key in destinations:
        send(clients[0], f"TS.CREATE {key} LABELS is sum")
        send(clients[0], f"TS.CREATERULE {source} {key} AGGREGATION sum 1")
    send(clients[0], ("TS.ADD", source, 1, 1))
    script = "redis.call('TS.ADD', KEYS[1], ARGV[1], ARGV[1]) return redis.call(unpack(ARGV, 2))"
    for at, key in enumerate(destinations, 2):
        writer, reader, closed = clients[at % 3], clients[(at + 1) % 3], [at - 1, str(at - 1)]
        if at % 2 == 0:
            send(writer, ("TS.ADD", source, at, at))
        else:
            words = ["TS.GET", key] if at % 4 == 1 else ["TS.MGET", "FILTER", "is=sum"]
            reply = writer.call("EVAL", script, 1, source, at, *words)
            check_eq(reply if at % 4 == 1 else reply[-1][2], closed, f"{words[0]} in a script")
        get, many = send(reader, ("TS.GET", key), "TS.MGET FILTER is=sum")
        check_eq([get, *(match[2] for match in many)], [closed] * 16, "the newest buckets")
    failing = ["MULTI STRICT", f"TS.ADD {source} 99 1", f"TS.ADD {source} 99 1", "EXEC"]
    check_error(clients[0].pipeline([c.split() for c in failing])[-1], "BLOCK", "a strict MULTI")
    for key in destinations:
        wait_until(lambda: stored_count(clients[1], key) == 15, 10, f"the buckets reach {key}")
        check_eq(whole(clients[2], key), [(at, at) for at in range(1, 16)], key)


def test_no_command_overlooks_a_bucket_that_was_shown():
    reads = "TS.RANGE d - +", "TS.GET d", "TS.INFO d", "TS.MRANGE - + FILTER k=d"
    for groups in 1, 16:
        with shared_cluster(groups).nodes[0].client() as client:
            for read in reads * 3:
                send(client, "DEL a d", "TS.CREATE a", "TS.CREATE d LABELS k d")
                send(client, "TS.CREATERULE a d AGGREGATION sum 10")
                calls = "TS.MADD a 1 1 a 11 2 a 21 3", read, "TS.DEL d - +", "TS.RANGE d - +"
                replies = client.pipeline([call.split() for call in calls])
                check_eq(replies[2:], [2, []], f"what TS.DEL finds behind {read}")


def test_a_removed_source_delivers_its_queue():
    add = madd("source", range(10_001))
    rule = "TS.CREATERULE source each AGGREGATION last 1"
    script = (
        "for i = 0, 10000 do redis.call('TS.ADD', KEYS[1], i, 1) end redis.call('DEL', KEYS[1])"
    )
    removals = ["DEL source", "SET source x", "RENAME source other", "PEXPIREAT source 1"]
    removals += ["RENAME {source}2 source", "COPY {source}2 source REPLACE", "MOVE source 1"]
    cases = [[add, removal] for removal in removals]
    cases += [["MULTI", add, "DEL source", "EXEC"], [("EVAL", script, 1, "source")]]
    cases += [["MULTI", add, "DEL source", "TS.CREATE source", rule, "EXEC"]]
    cases += [[add, "DEL source", "TS.CREATE source", rule]]
    for groups in 1, 16:
        with shared_cluster(groups).nodes[0].client() as client:
            for number, commands in enumerate(cases):
                send(client, "FLUSHALL", "TS.CREATE source", "TS.CREATE {source}2")
                send(client, "TS.CREATE each", rule)
                if number % 2 == groups % 2:
                    newest = send(client, *commands, "TS.GET each")[-1]
                    check_eq(newest[:1], [9999], f"a read right behind case {number}")
                else:
                    send(client, *commands)
                wait_until(lambda: stored_count(client, "each") == 10_000, 10, f"case {number}")


def test_a_transaction_has_series_beside_whole_databases():
    with shared_cluster().nodes[0].client() as client:
        commands = "FLUSHDB", "TS.CREATE s", "TS.CREATE d", "TS.CREATERULE s d AGGREGATION sum 5"
        replies = send(
            client, "MULTI", *commands, madd("s", [1, 2, 7]), "TS.GET d", "DBSIZE", "EXEC"
        )
        check_eq(replies[-1][-2:], [[0, "3"], 2], "the bucket and the number of keys")


def test_a_pipeline_reads_destinations_together():
    for groups in 1, 16:
        node = shared_cluster(groups).nodes[0]
        with node.client() as client:
            send(client, "FLUSHALL")
            for i in range(30):
                send(client, f"TS.CREATE s{i}", f"TS.CREATE d{i}")
                send(
                    client, f"TS.CREATERULE s{i} d{i} AGGREGATION sum 100", madd(f"s{i}", [i, 100])
                )
            before = info(node, "transactions_combined")
            replies = send(client, *(f"TS.GET d{i}" for i in range(30)))
            check_eq(replies, [[0, str(i)] for i in range(30)], "the buckets")
            check(info(node, "transactions_combined") >= before + 15, "most reads were combined")


def test_a_group_answers_a_large_query_in_parts():
    with shared_cluster().nodes[0].client(60) as client:
        keys = [b"{gap}%d" % i for i in range(7)]
        send(client, "FLUSHALL")
        for key in keys:
            send(client, ("TS.CREATE", key, "LABELS", "is", "gap"), madd(key, [0, 69_999]))
        found = send(client, "TS.MRANGE - + AGGREGATION count 1 EMPTY FILTER is=gap")[0]
        check_eq([(m[0], len(m[2])) for m in found], [(key, 70_000) for key in keys], "the series")


def test_a_rule_ends_with_either_key():
    with shared_cluster().nodes[0].client() as client:
        for end in "source", "sum":
            for removal in "DEL {}", "RENAME {} other", "MOVE {} 1", "PEXPIRE {} 1", "SET {} x":
                what = removal.format(end)
                send(client, "FLUSHALL", "TS.CREATE source LABELS a 1", "TS.CREATE sum LABELS a 1")
                send(client, "TS.CREATERULE source sum AGGREGATION sum 10", what)
                wait_until(lambda: client.call("TYPE", end) != "TSDB-TYPE", 10, what)
                left = {b"source", b"sum"} - {end.encode()}
                left |= {b"other"} if "RENAME" in what else set()
                check_eq(set(client.call("TS.QUERYINDEX", "a=1")), left, f"labels after {what}")
                send(client, ("DEL", end), ("TS.CREATE", end), madd("source", [1, 11, 21]))
                check_eq(whole(client, "sum"), [], f"the destination after {what}")
                links = facts(client, "source")["rules"], facts(client, "sum")["sourceKey"]
                check_eq(links, ([], None), f"the links after {what}")
                send(client, "TS.CREATERULE source sum AGGREGATION sum 10")
                send(client, "COPY source twin", madd("twin", [77, 88]), madd("source", [31, 41]))
                check_eq(whole(client, "sum"), [(30, 31)], f"a new rule after {what}")


def test_databases_are_apart():
    with shared_cluster().nodes[0].client() as client:
        for database in 0, 1, 15:
            send(client, ("SELECT", database), "TS.CREATE a", "TS.CREATE sum LABELS is sum")
            send(client, "TS.CREATERULE a sum AGGREGATION sum 10", madd("a", [database + 20, 99]))
        for database in 0, 1, 15:
            at = database + 20
            wanted = [[b"sum", [], [at // 10 * 10, str(at)]]]
            replies = send(client, ("SELECT", database), "TS.MGET FILTER is=sum")
            replies += send(client, "MULTI", "TS.MGET FILTER is=sum", "EXEC")
            check_eq([replies[1], *replies[-1]], [wanted] * 2, f"database {database}")
            wait_until(lambda: stored_count(client, "sum") == 1, 10, "the bucket arrives")
            check_eq(send(client, "FLUSHDB", "TS.QUERYINDEX is=sum")[1], [], "after FLUSHDB")


def test_rights_events_and_watch():
    node = Server().start()
    with node.client() as client, node.client() as other, node.client() as listener:
        send(client, "CONFIG SET notify-keyspace-events Kd")
        listener.call("PSUBSCRIBE", "__keyspace@0__:*")
        for command, wanted in {
            "TS.CREATE app:a LABELS is raw all 1": "app:a ts.create",
            "TS.ADD sum 0 0 LABELS all 1": "sum ts.add",
            "TS.ALTER sum RETENTION 1000": "sum ts.alter",
            "TS.INCRBY app:a 1 TIMESTAMP 1": "app:a ts.incrby",
            "TS.DECRBY app:a 1 TIMESTAMP 2": "app:a ts.decrby",
            "TS.DEL app:a 2 2": "app:a ts.del",
            "TS.CREATERULE app:a sum AGGREGATION sum 10": "app:a ts.createrule:src,"
            "sum ts.createrule:dest",
            "TS.MADD app:a 10 1 app:a 20 1": "app:a ts.add,sum ts.add:dest",
        }.items():
            send(client, command)
            events = [decoded(listener.read()) for _ in wanted.split(",")]
            events = [f"{event[2].partition(':')[2]} {event[3]}" for event in events]
            check_eq(sorted(events), wanted.split(","), command)

        def commits(key, meanwhile):
            send(client, ("WATCH", key), ("TS.GET", key))
            other.call(*meanwhile.split())
            return send(client, "MULTI", "SET x 1", "EXEC")[-1] is not None

        check(commits("app:a", "TS.ADD app:a 20 5"), "a refused sample is no change")
        check(not commits("app:a", "TS.ADD app:a 21 5"), "a sample is a change")
        send(client, "TS.ADD app:a 30 1", "WATCH app:a")
        wait_until(lambda: stored_count(other, "sum") == 3, 10, "the bucket arrives")
        check_eq(send(client, "MULTI", "SET x 1", "EXEC")[-1], ["OK"], "its source is unchanged")
        send(client, "WATCH sum")
        send(other, "TS.ADD app:a 40 1")
        wait_until(lambda: stored_count(other, "sum") == 4, 10, "the bucket arrives")
        check_eq(send(client, "MULTI", "SET x 1", "EXEC")[-1], None, "a bucket is a change")

        send(client, "ACL SETUSER app on >secret ~app:* +@timeseries +eval +multi +exec")
        send(client, "AUTH app secret", "TS.ADD app:a 50 1")
        check_eq(client.call("TS.QUERYINDEX", "is=raw"), [b"app:a"], "its own key")
        for command in [
            "TS.GET sum",
            "TS.MADD app:a 60 1 sum 60 1",
            "TS.DELETERULE app:a sum",
            "TS.CREATERULE app:a sum AGGREGATION sum 1",
            "TS.QUERYINDEX all=1",
            "TS.MGET FILTER all=1",
            "TS.MRANGE - + FILTER all=1 GROUPBY all REDUCE sum",
        ]:
            check_error(client.call(*command.split()), "NOPERM", command)
        within = send(client, "MULTI", "TS.MGET FILTER all=1", "EXEC")[-1][0]
        check_error(within, "NOPERM", "in MULTI")
        script = "return redis.call('TS.MGET', 'FILTER', 'all=1')"
        check_error(client.call("EVAL", script, 0), "NOPERM", "in a script")
        check_eq(other.call("TS.GET", "app:a"), [50, "1"], "the source")
        check_eq(other.call("TS.GET", "sum"), [40, "1"], "a rule needs no right of the writer")
        send(other, "ACL SETUSER app resetkeys %R~sum")
        check_eq(client.call("TS.GET", "sum"), [40, "1"], "its reader needs none to the source")
    node.stop()


def test_small_limits_and_one_beyond():
    with shared_cluster().nodes[0].client() as client:
        value = "v" * (65536 - 8 - 1)
        send(client, ("TS.CREATE", "a", "LABELS", "n", value))
        check_error(client.call("TS.ALTER", "a", "LABELS", "n", value + "v"), "65536 bytes")
        check_eq(client.call("TS.QUERYINDEX", f"n={value}"), [b"a"], "the longest label")
        other = "m!=" + "v" * (131072 - 2 * 4 - len(f"n={value}") - 3)
        check_eq(client.call("TS.QUERYINDEX", f"n={value}", other), [b"a"], "the longest query")
        check_error(client.call("TS.QUERYINDEX", f"n={value}", other + "v"), "131072 bytes")
        many = [word for i in range(3000) for word in (f"n{i}", i)]
        send(client, ("TS.CREATE", "b", "LABELS", *many))
        filters = [f"n{i}={i}" for i in range(0, 3000, 30)]
        check_eq(client.call("TS.QUERYINDEX", *filters), [b"b"], "many labels and filters")
        choices = ",".join(map(str, range(4000)))
        check_eq(client.call("TS.QUERYINDEX", f"n2999=({choices})"), [b"b"], "many choices")
        check_eq(client.call("TS.QUERYINDEX", *["n=x"] * 4000), [], "the most filters")
        check_error(client.call("TS.QUERYINDEX", f"n2999=({choices})", "n0=0"), "4000 values")
        send(client, *(f"TS.CREATE d{i}" for i in range(33)))
        send(client, *(f"TS.CREATERULE a d{i} AGGREGATION max 1" for i in range(32)))
        check_error(client.call(*"TS.CREATERULE a d32 AGGREGATION max 1".split()), "32 rules")
        send(client, "DEL d0", "TS.CREATERULE a d32 AGGREGATION max 1", madd("a", [1, TIME_MAX]))
        check_eq(whole(client, "d32"), [(1, 1)], "the rule in the place of a void one")
        check_error(client.call("TS.RANGE", "a", 0, 1, "FILTER_BY_TS", *range(129)), "at most 128")
        gaps = "TS.RANGE a - + AGGREGATION sum 1 EMPTY".split()
        check_error(client.call(*gaps), "at most 1048576 samples")
        check_eq(len(client.call(*gaps, "COUNT", 5)), 5, "with COUNT")


@long(*SOURCES)
def test_large_limits_and_one_beyond():
    node = Server(node_options=["--groups", "1", "--request-timeout", "120s"]).start()
    with node.client(120) as client:
        send(client, "TS.CREATE a LABELS is long", "TS.CREATE each")
        send(client, "TS.CREATERULE a each AGGREGATION last 1")
        # No bucket can leave the queue within one transaction.
        times = range(QUEUED_MAX + 1)
        adds = [madd("a", times[at : at + 100_000]) for at in times[::100_000]]
        beyond = madd("a", [QUEUED_MAX + 1]), "TS.DEL a 0 0"
        last = send(client, "MULTI", *adds, *beyond, "EXEC")[-1]
        check_eq(last[-3][-1], QUEUED_MAX, "the last sample that finds room")
        check_error(last[-2], "TRYAGAIN", "a sample beyond")
        check_error(last[-1], "TRYAGAIN", "a deletion")
        check_eq(len(whole(client, "each")), SAMPLES_MAX, "the longest reply")
        for command in "TS.RANGE a - +", "TS.MRANGE - + FILTER is=long":
            check_error(client.call(*command.split()), "at most 1048576 samples", command)
        wait_until(lambda: stored_count(client, "each") == QUEUED_MAX, 120, "the queue drains")
        send(client, ("TS.ADD", "a", QUEUED_MAX + 1, 0), "TS.ADD b 0 0 LABELS is long")
        check_error(client.call(*"TS.MRANGE 0 1048575 FILTER is=long".split()), "1048576 samples")

        keys = [f"k{i}" for i in range(100_001)]
        for first in range(0, 100_000, 5000):
            send(client, *(f"TS.CREATE {key} LABELS is one" for key in keys[first : first + 5000]))
        words = [word for key in keys[:65537] for word in (key, 1, 1)]
        check_error(client.call("TS.MADD", *words), "at most 65536 series")
        check_eq(client.call("TS.MADD", *words[:-3]), [1] * 65536, "the most series")
        check_eq(len(send(client, "TS.MGET FILTER is=one")[0]), 100_000, "the most matches")
        send(client, f"TS.CREATE {keys[-1]} LABELS is one")
        check_error(client.call("TS.QUERYINDEX", "is=one"), "at most 100000 series")
    node.stop()


@long(*SOURCES)
def test_long_ranges_hold_no_loop():
    cluster = TimedCluster().start()
    with cluster.leader().client(60) as client:
        send(client, "TS.CREATE key DUPLICATE_POLICY LAST LABELS is long", "TS.CREATE sum")
        send(client, "TS.CREATERULE key sum AGGREGATION sum 2000000")
        fill(client, "key", 2_000_001)
        for command, size in {
            "TS.RANGE key - + AGGREGATION std.p 1000000": 3,
            "TS.REVRANGE key - + COUNT 1000000": 1_000_000,
            "TS.MRANGE - + COUNT 500000 FILTER is=long GROUPBY is REDUCE sum": 1,
            "TS.MADD key 5 1 key 6 1 key 7 1": 3,
        }.items():
            with cluster.in_short_turns(command):
                check_eq(len(send(client, command)[0]), size, command)
        with cluster.in_short_turns("TS.DEL and retention"):
            check_eq(client.call("TS.DEL", "key", 1, 1_000_000), 1_000_000, "TS.DEL")
            send(client, "TS.DELETERULE key sum", "TS.ALTER key RETENTION 9")
            check_eq(facts(client, "key")["totalSamples"], 10, "the samples that are left")
        wait_until(lambda: facts(client, "key")["memoryUsage"] < 2000, 30, "the sweep")


@long(*SOURCES)
def test_a_small_node_refuses_or_answers():
    options = ["--memory-limit", "256mb", "--groups", "4", "--request-timeout", "60s"]
    node = Server(node_options=options).start()
    with node.client(60) as client:
        send(client, "TS.CREATE a LABELS is long", "TS.CREATE each LABELS is long")
        send(client, "TS.CREATERULE a each AGGREGATION last 1")
        fill(client, "a", 1_000_000)
        check_eq(client.call("TS.GET", "each"), [999_998, "998"], "the newest bucket")
        means = send(client, "TS.MRANGE - + AGGREGATION avg 1000 FILTER is=long")[0]
        check_eq([len(match[2]) for match in means], [1000, 1000], "the means")
        check_eq(len(send(client, "TS.RANGE a - + COUNT 100000")[0]), 100_000, "a part")
        for i in range(200):
            send(client, f"TS.CREATE gap{i} LABELS is gap", madd(f"gap{i}", [0, 1_000_000]))
        gaps = "TS.MRANGE - + AGGREGATION sum 1 EMPTY FILTER is=gap"
        check(isinstance(client.call(*gaps.split()), ReplyError), "200 million samples")
        within = client.pipeline([["MULTI"], gaps.split(), ["EXEC"]])[-1]
        check(isinstance(within, ReplyError) or isinstance(within[0], ReplyError), "in MULTI")
        check_eq(client.call("TS.DEL", "a", "-", "+"), 1_000_000, "TS.DEL")
        check_eq(whole(client, "each"), [], "the destination")
    node.stop()


def test_series_count_towards_maxmemory_and_are_evicted():
    node = Server().start()
    with node.client() as client:
        send(client, "CONFIG SET maxmemory 1mb", "TS.ADD a 1 1")

        def create(key):
            return client.call("TS.CREATE", key, "LABELS", "is", "big", "text", "x" * 30_000)

        keys = (f"k{i}" for i in range(10_000))
        wait_until(lambda: create(next(keys)).startswith("OOM"), 20, "the limit is reached")
        check_error(client.call("TS.ADD", "a", 2, 2), "OOM")
        check_eq(client.call("TS.DEL", "a", 1, 1), 1, "a deletion")
        send(client, "CONFIG SET maxmemory-policy allkeys-lru")
        check_eq([create(next(keys)) for _ in range(100)], ["OK"] * 100, "with a policy")

        def are_evicted():
            found, left = send(client, "TS.QUERYINDEX is=big", "KEYS k*")
            return 0 < len(left) < 50 and found == sorted(left)

        wait_until(are_evicted, 10, "most series are evicted, and leave the index")
    node.stop()


def test_queued_buckets_outlast_a_kill_of_all_nodes():
    count, databases = 60_000, (0, 3)
    cluster = Cluster(groups=4).start()
    source, destination, *_ = keys_of_all_groups(4, "series").values()
    with cluster.nodes[0].client(60) as client:
        adds = []
        for database in databases:
            send(client, ("SELECT", database), ("TS.CREATE", source))
            send(client, f"TS.CREATE {destination} LABELS is each")
            send(client, f"TS.CREATERULE {source} {destination} AGGREGATION last 1")
            adds += [("SELECT", database), madd(source, range(count + 1))]
        send(client, *adds, ("DEL", source))
        cluster.kill_all()
    cluster.start()
    with cluster.nodes[1].client(60) as client:
        wanted = [(at, at % 1000) for at in range(count)]
        for database in databases:
            send(client, ("SELECT", database))
            print(f"    database {database}: {stored_count(client, destination)} had arrived")
            wait_until(lambda: stored_count(client, destination) == count, 30, "all arrive")
            check_eq(whole(client, destination), wanted, "the buckets")


if __name__ == "__main__":
    run(
        [
            test_replies_and_refusals,
            test_recorded_from_redis,
            test_random_commands_equal_a_model,
            test_rules_reach_all_groups_before_the_next_read,
            test_no_command_overlooks_a_bucket_that_was_shown,
            test_a_removed_source_delivers_its_queue,
            test_a_transaction_has_series_beside_whole_databases,
            test_a_pipeline_reads_destinations_together,
            test_a_group_answers_a_large_query_in_parts,
            test_a_rule_ends_with_either_key,
            test_databases_are_apart,
            test_rights_events_and_watch,
            test_small_limits_and_one_beyond,
            test_series_count_towards_maxmemory_and_are_evicted,
            test_queued_buckets_outlast_a_kill_of_all_nodes,
            test_large_limits_and_one_beyond,
            test_long_ranges_hold_no_loop,
            test_a_small_node_refuses_or_answers,
        ],
        WATCHDOG_SECONDS,
    )
