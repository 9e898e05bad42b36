#!/usr/bin/env python3
"""JSON documents and Bloom filters on real nodes: replies, limits, and where they meet the rest."""

import json
import math
import shlex
from pathlib import Path

import helpers  # noqa: F401
from cluster import Cluster, keys_of_all_groups, shared_cluster
from lib import ReplyError, Server, check, check_eq, long, run, temp_dir, wait_until
from released_backups import verb
from timed_cluster import TimedCluster

SOURCES = "src/model/json/", "src/command/json/", "src/command/bloom/"
MIB = 1 << 20
MURMUR = 0xC6A4A7935BD1E995
WORD = (1 << 64) - 1
WATCHDOG_SECONDS = 300

# Each reply is JSON, or the start of an error behind a dash.
STEPS = r"""
JSON.SET d $ '{"a": [1, 2.50, "x"], "b": {"a": [[3], true]}}'  -> "OK"
JSON.GET d                                -> "{\"a\":[1,2.5,\"x\"],\"b\":{\"a\":[[3],true]}}"
JSON.GET d a[0] .b.a[1] a[0]              -> "{\"a[0]\":1,\".b.a[1]\":true}"
JSON.GET d a[0] $.c                       -> "{\"a[0]\":[1],\"$.c\":[]}"
JSON.GET d INDENT > NEWLINE | $.b.a[0]    -> "[|>[|>>3|>]|]"
JSON.GET d .c                             -> -ERR Path '.c' does not exist
JSON.GET d FORMAT EXPAND $                -> -ERR FORMAT is not supported
JSON.GET d $.a[                           -> -ERR expected a name in quotes, an index
JSON.SET d $.a[3] 0                       -> -ERR array index out of range
JSON.SET d $..c 0                         -> -ERR wrong static path
JSON.SET d $.c.d 0                        -> null
JSON.SET d $.c 0 XX                       -> null
JSON.SET d $.c '[1,]'                     -> -ERR expected value at line 1 column 4
JSON.SET d $.c 9223372036854775807 NX     -> "OK"
JSON.NUMINCRBY d c 1                      -> "9223372036854775808"
JSON.NUMMULTBY d $..* 2                   -> -ERR numeric overflow
JSON.NUMMULTBY d $.a.* 2                  -> "[2,5.0,null]"
JSON.NUMMULTBY d $.a[1] 1e308             -> -ERR result is not a number
JSON.ARRAPPEND d $..* 0                   -> [4, null, null, null, null, null, 3, 2, null, null]
JSON.ARRINSERT d $..a 4 0                 -> -ERR index out of bounds
JSON.ARRTRIM d $.b..* 0 0                 -> [1, 1, null, null, null, null]
JSON.ARRPOP d $..a 0                      -> ["2", "[3]"]
JSON.ARRINDEX d a 5                       -> -1
JSON.ARRINDEX d a 5.0                     -> 0
JSON.STRAPPEND d $.a.* '"\u00e9\n"'       -> [null, 4, null]
JSON.STRAPPEND d $.a.* 1                  -> -ERR the value must be a JSON string
JSON.STRLEN d a                           -> -WRONGTYPE wrong type of path value
JSON.RESP d a                             -> ["[", "5", "x\u00e9\n", 0]
JSON.TYPE d $.*                           -> ["array", "object", "integer"]
JSON.DEBUG MEMORY d b                     -> 8
JSON.CLEAR d $..*                         -> 3
JSON.MSET d $.b.x 1 e $ [] e $[0] 1       -> -ERR array index out of range
JSON.MSET d $.b.x 1 e $ {} e $.y 2        -> "OK"
JSON.MGET d e absent $..['x']             -> -ERR expected a name in quotes
JSON.MGET d e absent $..*                 -> ["[[],{\"x\":1},0,1]", "[2]", null]
OBJECT ENCODING d                         -> "raw"
APPEND d x                                -> -WRONGTYPE
BF.ADD d x                                -> -WRONGTYPE
BF.EXISTS d x                             -> 0
JSON.SET e $ '{"a":{"a":[1]}}'            -> "OK"
JSON.ARRPOP e "$.a['a','a']"              -> -ERR the path selects a value twice
JSON.MERGE e $..a {}                      -> -ERR the path selects a value twice, or one within
JSON.DEL e $.a                            -> 1
EXISTS e                                  -> 0
JSON.DEL d $                              -> 1
JSON.TOGGLE d $                           -> -ERR could not perform this operation
BF.INSERT f CAPACITY 2 NONSCALING ITEMS a b a  -> [1, 1, 0]
BF.ADD f c                                -> -ERR non scaling filter is full
BF.INFO f EXPANSION                       -> [null]
BF.INSERT f ITEMS                         -> -ERR wrong number of arguments
BF.INSERT g ERROR 0 ITEMS a               -> -ERR error rate must be in the range
BF.RESERVE g 0.001 1000000000             -> -ERR could not create filter: it may have at most 512
BF.RESERVE g 5e-324 1                     -> -ERR error rate must be in the range
BF.LOADCHUNK g 1 nonsense                 -> -ERR received bad data
BF.LOADCHUNK f 100 x                      -> -ERR invalid chunk
EXISTS g                                  -> 0
JSON.GET f                                -> -WRONGTYPE
CF.ADD c x                                -> -ERR there are no cuckoo filters
"""


def decoded(reply):
    if isinstance(reply, list):
        return [decoded(part) for part in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


def check_error(reply, start, what=""):
    check(isinstance(reply, ReplyError) and reply.startswith(start), f"{what}: {reply!r:.200}")


def fresh_client():
    client = shared_cluster().nodes[0].client(60)
    check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
    return client


def test_replies():
    with fresh_client() as client:
        for line in STEPS.strip().splitlines():
            command, wanted = (part.strip() for part in line.split(" -> "))
            reply = client.call(*shlex.split(command))
            if wanted.startswith(("-E", "-W")):
                check_error(reply, wanted[1:], command)
            else:
                check_eq(decoded(reply), json.loads(wanted), command)
        modules = [module[1] for module in client.call("MODULE", "LIST")]
        check_eq(modules, [b"ReJSON", b"bf", b"search", b"timeseries"], "MODULE LIST")


def test_limits_change_nothing():
    deep = "[" * 128 + "]" * 128
    # Each replica works up to a limit before it refuses, so three would compete for the cores.
    node = Server().start()
    with node.client(60) as client:
        check_eq(client.call("JSON.SET", "d", "$", deep), "OK", "128 levels")
        client.call("JSON.SET", "wide", "$", [0] * 3000)
        for words, start in [
            (["JSON.SET", "d", "$", f"[{deep}]"], "ERR more than 128 levels"),
            (["JSON.SET", "d", "$[0]", deep], "ERR the document would have more than 128"),
            (["JSON.ARRAPPEND", "d", "$..*", "[]"], "ERR the document would have more than 128"),
            (["JSON.DEL", "d", "$" + "..*" * 9 + ".a"], "ERR the path needs more than 64 passes"),
            (["JSON.DEL", "d", "$[?" + "(" * 16 + "@" + ")" * 16 + "]"], "ERR more than 16 levels"),
            (["JSON.DEL", "d", "a" * (65536 + 1)], "ERR a path may have at most"),
            (["JSON.SET", "wide", "$[*]", '"' + "x" * 30000 + '"'], "ERR a document or a reply"),
        ]:
            check_error(client.call(*words), start, words[0])
        paths = [f"$[{i}]" for i in range(3000)]
        check_eq(len(json.loads(client.call("JSON.GET", "wide", *paths))), 3000, "many plain paths")
        client.call("BF.INSERT", "f", "CAPACITY", 1, "EXPANSION", 1, "ITEMS", *range(100))
        check_error(
            client.call("BF.MADD", "f", "new", *[0] * 200_000), "ERR the command would test"
        )
        check_eq(client.call("BF.EXISTS", "f", "new"), 0, "the filter")
        check_eq(client.call("JSON.GET", "d"), deep.encode(), "the document")
        check_eq(client.call("JSON.DEBUG", "MEMORY", "wide"), 6001, "the other one")
    check_eq(node.stop(), 0, "exit status")


def test_transactions_scripts_and_types_over_all_groups():
    keys = list(keys_of_all_groups(16).values())
    with fresh_client() as client:
        client.call("JSON.MSET", *[word for key in keys for word in (key, "$", '{"n":0}')])
        adds = [("JSON.NUMINCRBY", key, "n", 1) for key in keys]
        visit = [("BF.ADD", "seen", "a"), ("RPUSH", "queue", "a")]
        replies = client.pipeline([("MULTI",), *adds, *visit, ("EXEC",)])
        check_eq(replies[-1], [b"1"] * 16 + [1, 1], "EXEC")
        failing = [("MULTI", "STRICT"), ("BF.ADD", "seen", "b"), ("JSON.TOGGLE", keys[0], "n")]
        check(isinstance(client.pipeline([*failing, ("EXEC",)])[-1], ReplyError), "a strict MULTI")
        script = """for _, key in ipairs(KEYS) do redis.call('JSON.SET', key, 'm', ARGV[1]) end
            return redis.call('BF.MADD', 'seen', 'a', 'b')"""
        check_eq(client.call("EVAL", script, 16, *keys, 2), [0, 1], "a script")
        check_eq(client.call("JSON.MGET", *keys, "seen", "$.*"), [b"[1,2]"] * 16 + [None], "MGET")
        cursor, found = None, []
        while cursor != b"0":
            cursor, more = client.call("SCAN", cursor or 0, "TYPE", "MBbloom--")
            found += more
        check_eq(found, [b"seen"], "SCAN")


def test_events_tracking_rights_and_the_feed():
    node = Server().start()
    with node.client() as client, node.client() as listener, node.client() as cache:
        client.call("CONFIG", "SET", "history-time", "1h", "history-value-bytes", "1kb")
        client.call("CONFIG", "SET", "notify-keyspace-events", "Edg")
        listener.call("PSUBSCRIBE", "__keyevent@0__:*")
        cache_id = cache.call("CLIENT", "ID")
        cache.call("SUBSCRIBE", "__redis__:invalidate")
        client.call("CLIENT", "TRACKING", "ON", "REDIRECT", cache_id)
        position = client.call("CHANGES.POSITION")
        client.call("JSON.GET", "d")
        for command in "JSON.SET d $ [1],JSON.DEL d $.a,JSON.ARRPOP d,BF.ADD f a,JSON.DEL d".split(
            ","
        ):
            client.call(*command.split())
        events = [listener.read()[2].partition(b":")[2] for _ in range(5)]
        check_eq(events, b"json.set json.arrpop bf.add json.del del".split(), "the events")
        check_eq(cache.read()[2], [b"d"], "the invalidation")
        changes = [(c[0], c[3], c[5]) for c in client.call("CHANGES.READ", position)[2]]
        document, seen = b"ReJSON-RL", (b"set", b"MBbloom--", None)
        wanted = [(b"set", document, b"[1]"), (b"set", document, b"[]"), seen]
        check_eq(changes, [*wanted, (b"del", document, None)], "the feed")
        client.call("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@json")
        client.call("AUTH", "app", "secret")
        check_eq(client.call("JSON.SET", "app:1", "$", 1), "OK", "its own key")
        for command in "BF.ADD app:2 a", "JSON.MGET app:1 d $", "JSON.MSET app:1 $ 1 d $ 1":
            check_error(client.call(*command.split()), "NOPERM", command)
    node.stop()


def murmur(data, seed):
    hashed = seed ^ len(data) * MURMUR & WORD
    for at in range(0, len(data), 8):
        word = int.from_bytes(data[at : at + 8], "little")
        if at + 8 <= len(data):
            word = word * MURMUR & WORD
            word = (word ^ word >> 47) * MURMUR & WORD
        hashed = (hashed ^ word) * MURMUR & WORD
    hashed = (hashed ^ hashed >> 47) * MURMUR & WORD
    return hashed ^ hashed >> 47


def model_bits(items, capacity, error, expansion):
    """Returns the bits of all parts, as RedisBloom sets them."""
    parts, room = [], 0

    def probes(item, part):
        first = murmur(item, MURMUR)
        step = murmur(item, first)
        return {(first + i * step & WORD) % part[0] for i in range(part[1])}

    for item in items:
        if any(probes(item, part) <= part[2] for part in parts):
            continue
        if room == 0:
            error, room, capacity = error / 2, capacity, capacity * expansion
            each = -math.log(error) / math.log(2) ** 2
            parts.append((-(-int(room * each) // 64) * 64, math.ceil(each * math.log(2)), set()))
        parts[-1][2].update(probes(item, parts[-1]))
        room -= 1
    return b"".join(sum(1 << b for b in p[2]).to_bytes(p[0] // 8, "little") for p in parts)


def chunks_of(client, key):
    chunks = [client.call("BF.SCANDUMP", key, 0)]
    while chunks[-1][0] != 0:
        chunks.append(client.call("BF.SCANDUMP", key, chunks[-1][0]))
    return chunks[:-1]


def test_a_growing_filter_has_the_bits_of_redis():
    items = [b"https://example.org/%d" % i for i in range(700)]
    with fresh_client() as client:
        client.call("BF.RESERVE", "f", 0.01, 5, "EXPANSION", 100)
        client.call("BF.MADD", "f", *items[:3])
        client.call("BF.MADD", "f", *items[3:])
        chunks = chunks_of(client, "f")
        check(b"".join(c[1] for c in chunks[1:]) == model_bits(items, 5, 0.01, 100), "the bits")
        client.pipeline([("BF.LOADCHUNK", "g", *chunk) for chunk in chunks])
        check_eq(client.call("RESTORE", "h", 0, client.call("DUMP", "g")), "OK", "RESTORE")
        check(chunks_of(client, "h") == chunks, "the copy of a copy")


def contents(node):
    with node.client(60) as client:
        keys = sorted(client.call("KEYS", "*"))
        return [
            (key, client.call("EXPIRETIME", key), client.call("BF.DEBUG", key))
            + (client.call("JSON.GET", key), client.call("BF.MEXISTS", key, *range(1200)))
            for key in keys
        ]


def test_values_of_each_size_move_by_backup_export_and_import():
    folder = Path(temp_dir())
    source = Server().start()
    with source.client(60) as client:
        for size in 10, 100_000, 500_000:
            client.call("JSON.SET", f"document{size}", "$", list(range(size)))
        for capacity in 10, 100_000, 3_000_000, 20_000_000, 60_000_000:
            client.call("BF.INSERT", f"filter{capacity}", "CAPACITY", capacity, "ITEMS", *range(99))
        client.pipeline([("EXPIREAT", k, 4_000_000_000) for k in ("document500000", "filter10")])
        check_error(client.call("DUMP", "filter60000000"), "ERR the payload would be larger")
    wanted = contents(source)
    verb("backup", folder / "backup", "--connect", f"127.0.0.1:{source.port}")
    verb("export", folder / "backup", folder / "dump.rdb", says="types of modules (8)")
    source.stop()
    for words in ("restore", folder / "backup"), ("import", folder / "dump.rdb"):
        target = Cluster(1, 4).start()
        verb(*words, "--flush", "--connect", f"127.0.0.1:{target.nodes[0].port}")
        check(contents(target.nodes[0]) == wanted, f"the keys after the {words[0]}")
        target.stop_all()


def test_the_largest_filters_take_ten_thousand_items_at_once():
    node = Server().start()
    with node.client(60) as client:
        client.call("BF.RESERVE", "seen", 0.001, 250_000_000)
        check_eq(sum(client.call("BF.MADD", "seen", *range(10_000))), 10_000, "new items")
        check_error(client.call("BF.MADD", "seen", *range(10_000, 30_000)), "ERR")
        check_eq(client.call("BF.MEXISTS", "seen", 9_999, 10_000), [1, 0], "after the refusal")
    node.stop()


def test_both_count_towards_maxmemory_and_are_evicted():
    node = Server().start()
    with node.client() as client:
        check_eq(client.call("CONFIG", "SET", "maxmemory", "4mb"), "OK", "the limit")
        check_error(client.call("BF.RESERVE", "huge", 0.01, 10_000_000), "OOM")
        client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        for i in range(60):
            check_eq(client.call("BF.RESERVE", f"f{i}", 0.01, 70_000), "OK", "a filter")
            check_eq(client.call("JSON.SET", f"d{i}", "$", [0] * 50_000), "OK", "a document")
        wait_until(lambda: client.call("DBSIZE") < 50, 10, "most keys are evicted")
    node.stop()


@long(*SOURCES)
def test_large_values_hold_no_loop():
    cluster = TimedCluster().start()
    document = json.dumps({"a": [{"n": i, "x": i / 7} for i in range(700_000)]})
    wide = json.dumps({f"k{i}": i for i in range(2_000_000)})
    with cluster.in_short_turns("documents"):
        check_eq(cluster.call("JSON.SET", "key", "$", document), "OK", "JSON.SET")
        check_eq(cluster.call("JSON.GET", "key", "$..[?@.n==7].x"), b"[1.0]", "a filter")
        check_eq(cluster.call("JSON.CLEAR", "key", "$.a[::-1].*"), 1_399_998, "JSON.CLEAR")
        check_eq(cluster.call("JSON.MERGE", "key", "$", wide), "OK", "JSON.MERGE")
        payload = cluster.call("DUMP", "key")
        check_eq(cluster.call("RESTORE", "key", 0, payload, "REPLACE"), "OK", "RESTORE")
        check_eq(cluster.call("JSON.OBJLEN", "key"), 2_000_001, "JSON.OBJLEN")
        client = cluster.leader().client(60)
        client.call("JSON.SET", "key", "$", [0] * (4 * MIB + 1))
        check_error(client.call("JSON.DEL", "key", "$[*]"), "ERR a path may select at most")
    with cluster.in_short_turns("filters"):
        check_eq(client.call("BF.RESERVE", "filter", 0.01, 40_000_000), "OK", "BF.RESERVE")
        check_eq(sum(client.call("BF.MADD", "filter", *range(100_000))), 100_000, "BF.MADD")


if __name__ == "__main__":
    run(
        [
            test_replies,
            test_limits_change_nothing,
            test_transactions_scripts_and_types_over_all_groups,
            test_events_tracking_rights_and_the_feed,
            test_a_growing_filter_has_the_bits_of_redis,
            test_values_of_each_size_move_by_backup_export_and_import,
            test_the_largest_filters_take_ten_thousand_items_at_once,
            test_both_count_towards_maxmemory_and_are_evicted,
            test_large_values_hold_no_loop,
        ],
        WATCHDOG_SECONDS,
    )
