#!/usr/bin/env python3
"""FT.SEARCH and its indexes on real nodes: results, errors, limits, and other commands."""

import json
import math
import random
import shlex
import time

import helpers  # noqa: F401
from cluster import keys_of_all_groups, shared_cluster
from commands.test_json_and_bloom import decoded
from lib import Server, check, check_eq, run, sample_or_all, seed, wait_until
from searching import Library, Resp3, found, index_info, libraries, packed, search, send, squared
from waiting import check_error

SEED = seed()
KIB = 1 << 10
WATCHDOG_SECONDS = 300
# These are the numbers of src/base/limits.h.
DEFINITION_BYTES = 64 * KIB
PREFIXES = 64
FIELDS = 1024
TEXT_FIELDS = 64
DIMENSIONS = 32768
EXTRACT_VALUES = 262144
EXTRACT_BYTES = 8 << 20
POSTED_KEY_BYTES = 32 << 20
SEARCH_BYTES = 1 << 20
DEPTH = 128
CLAUSES = 8192

# Each reply is JSON, or the start of an error behind a dash.
STEPS = r"""
FT.CREATE h PREFIX 1 h: SCHEMA t TEXT u TEXT n NUMERIC g TAG p GEO x TAG NOINDEX  -> "OK"
FT.CREATE h SCHEMA t TEXT                     -> -Index already exists
HSET h:1 t 'The Cats ran' u 'e\-mail' n 1 g a,b p 1,1 x z   -> 6
HSET h:2 t 'a cat' u 'e mail' n 2 g b x y     -> 5
FT.SEARCH h @n:[2]   -> [1, "h:2", ["t", "a cat", "u", "e mail", "n", "2", "g", "b", "x", "y"]]
FT.SEARCH h cat RETURN 4 n AS m p             -> [2, "h:1", ["m", "1", "p", "1,1"], "h:2", ["m", "2"]]
FT.SEARCH h cat RETURN 0                      -> [2, "h:1", "h:2"]
FT.SEARCH h cat LIMIT 0 0                     -> [2]
FT.SEARCH h cat NOCONTENT VERBATIM            -> [1, "h:2"]
FT.SEARCH h cat NOCONTENT INFIELDS 1 u        -> [0]
FT.SEARCH h cat NOCONTENT FILTER n (1 +inf    -> [1, "h:2"]
FT.SEARCH h cat NOCONTENT GEOFILTER p 1 1 1 m -> [1, "h:1"]
FT.SEARCH h * NOCONTENT SORTBY x              -> [2, "h:2", "h:1"]
FT.SEARCH h 'e\-mail' NOCONTENT               -> [1, "h:1"]
FT.SEARCH h '"ran cats"' NOCONTENT            -> [0]
FT.SEARCH h the NOCONTENT                     -> [0]
FT.SEARCH h @n!=1 NOCONTENT DIALECT 2         -> [1, "h:2"]
FT.SEARCH h 'ran dog|mail' NOCONTENT          -> [0]
FT.SEARCH h 'ran dog|mail' NOCONTENT DIALECT 2  -> [1, "h:2"]
FT.SEARCH h '@n:[1 x]'                        -> -ERR Syntax error at offset 6 near 'x]': expected a n
FT.SEARCH h '(cat dog'                        -> -ERR Syntax error at offset 8 near '': expected )
FT.SEARCH h 'cat) dog'                        -> -ERR Syntax error at offset 3 near ') dog'
FT.SEARCH h '@g:{a|}'                         -> -ERR Syntax error at offset 6 near '}': expected a tag
FT.SEARCH h '@p:[1 99 1 km]'                  -> -ERR Syntax error at offset 13
FT.SEARCH h 'cat @y:{a}'                      -> -ERR Unknown field at offset 5 near y
FT.SEARCH h @x:{y}                            -> -ERR A field with NOINDEX at offset 1
FT.SEARCH h @g:{$a}                           -> -ERR Syntax error at offset 6 near '}': No such param
FT.SEARCH h * PARAMS 4 a 1 a 2                -> -ERR Duplicate parameter
FT.SEARCH h * SORTBY y                        -> -ERR Property `y` not loaded nor in schema
FT.SEARCH h * LIMIT -1 1                      -> -ERR LIMIT needs an integer
FT.SEARCH h * RETURN 2 n                      -> -ERR RETURN has fewer arguments
FT.SEARCH h * DIALECT 0                       -> -ERR DIALECT needs
FT.SEARCH h * NONSENSE                        -> -ERR Unknown argument 'NONSENSE'
FT.SEARCH other *                             -> -ERR other: no such index
FT.CREATE j ON JSON PREFIX 1 j: STOPWORDS 0 SCHEMA $.a[*].b AS b TAG CASESENSITIVE $.t AS t TEXT  -> "OK"
JSON.SET j:1 $ '{"a":[{"b":"X,y"},{"b":true},{"b":null}],"t":["the end","game"]}'  -> "OK"
FT.SEARCH j '@b:{X\,y} @b:{true} the' RETURN 3 b $.t $.none  -> [1, "j:1", ["b", "X,y", "$.t", "[\"the end\",\"game\"]"]]
FT.SEARCH j * RETURN 1 b DIALECT 3            -> [1, "j:1", ["b", "[\"X,y\",true,null]"]]
FT.SEARCH j '@b:{x\,y} | @b:{X} | "end game"' -> [0]
JSON.DEL j:1 $.a                              -> 1
FT.SEARCH j game                              -> [1, "j:1", ["$", "{\"t\":[\"the end\",\"game\"]}"]]
FT.CREATE bad ON JSON SCHEMA $.a[ TAG         -> -ERR expected a name in quotes
FT.CREATE bad SCHEMA a TAG a TEXT             -> -ERR Duplicate field in schema - a
FT.CREATE bad SCHEMA v VECTOR FLAT 2 DIM 1    -> -ERR a VECTOR field needs TYPE, DIM and
FT.CREATE bad LANGUAGE klingon SCHEMA a TEXT  -> -ERR there is no stemmer
FT.CREATE bad PREFIX 1 a                      -> -ERR an index needs SCHEMA
FT._LIST                                      -> ["h", "j"]
SELECT 1                                      -> "OK"
FT.SEARCH h *                                 -> -ERR indexes exist only in database 0
FT.CREATE bad SCHEMA a TAG                    -> -ERR indexes exist only in database 0
SELECT 0                                      -> "OK"
EVAL "redis.call('FT.DROPINDEX','h')" 0       -> -ERR This Redis command is not allowed from script
MULTI                                         -> "OK"
FT.DROPINDEX h                                -> -ERR Command not allowed inside a transaction
DISCARD                                       -> "OK"
FT.DROPINDEX j                                -> "OK"
FT.DROPINDEX j                                -> -Unknown index name
SET h:3 string                                -> "OK"
FT.DROPINDEX h DD                             -> "OK"
EXISTS j:1 h:1 h:2 h:3                        -> 2
"""

# Each error has these words of its hint.
REFUSED = """
FT.AGGREGATE i *                              -> use FT.SEARCH
FT.ALTER i SCHEMA ADD b TAG                   -> create another
FT.ALIASADD other i                           -> create another
FT.SUGADD s word 1                            -> no scores, suggestions
FT.CONFIG SET DEFAULT_DIALECT 2               -> give DIALECT
FT.DROP i                                     -> use FT.DROPINDEX
VADD s VALUES 1 1 a                           -> FT.CREATE indexes the vectors
FT.SEARCH i a WITHSCORES                      -> use SORTBY
FT.SEARCH i a SCORER BM25                     -> use SORTBY
FT.SEARCH i a HIGHLIGHT                       -> in the application
FT.SEARCH i a SLOP 1                          -> a phrase in quotes
FT.SEARCH i a INKEYS 1 k                      -> a TAG field
FT.SEARCH i a TIMEOUT 1                       -> --request-timeout
FT.SEARCH i ~a                                -> only changes scores
FT.SEARCH i b=>{$slop:1}                      -> a phrase in quotes
FT.CREATE k FILTER @a>1 SCHEMA a TAG          -> a PREFIX of their own
FT.CREATE k TEMPORARY 9 SCHEMA a TAG          -> call FT.DROPINDEX
FT.CREATE k SKIPINITIALSCAN SCHEMA a TAG      -> always has all keys
FT.CREATE k SCHEMA a TEXT PHONETIC dm:en      -> spelled alike
FT.CREATE k SCHEMA a GEOSHAPE                 -> a GEO field
"""


def lines_of(table):
    for line in table.strip().splitlines():
        command, wanted = (part.strip() for part in line.split(" -> "))
        yield command, shlex.split(command), wanted


def fresh_nodes(groups=16):
    nodes = shared_cluster(groups).nodes
    with nodes[0].client() as client:
        send(client, [("FT.DROPINDEX", name) for name in client.call("FT._LIST")])
    return nodes


def fresh_client(*commands):
    client = fresh_nodes()[0].client()
    send(client, commands)
    return client


def test_replies():
    with fresh_client() as client:
        for command, words, wanted in lines_of(STEPS):
            reply = client.call(*words)
            if wanted.startswith("-"):
                check_error(reply, wanted[1:], command)
            else:
                check_eq(decoded(reply), json.loads(wanted), command)


def test_refusals_have_hints():
    with fresh_client("FT.CREATE i SCHEMA t TEXT") as client:
        for command, words, hint in lines_of(REFUSED):
            reply = client.call(*words)
            check_error(reply, "ERR", command)
            check(hint in reply, f"{command}: {reply}")
        check_eq(client.call("FT._LIST"), [b"i"], "the indexes")


def test_queries_equal_a_filter():
    for groups in 1, 16:
        first, second, third = fresh_nodes(groups)
        with first.client() as writer, second.client() as old, Resp3(third) as new:
            for library in libraries(writer, SEED + groups, 200):
                for reader in old, new:
                    library.change(writer, 40)
                    library.verify(reader, sample_or_all(25, 400))
            check_eq(new.call("FT._LIST"), {b"hash", b"json"}, "FT._LIST")
            for index in "hash", "json":
                check_eq(search(new, index, "@n>0"), search(old, index, "@n>0"), "the contents")
                fields = [field["attribute"] for field in index_info(new, index)["attributes"]]
                check_eq(fields, [f[3] for f in index_info(old, index)["attributes"]], "FT.INFO")


def test_a_wildcard_stands_for_a_character():
    with fresh_client("FT.CREATE i SCHEMA t TEXT", "HSET k t café") as client:
        check_eq(found(client, "i", "w'caf?'", "DIALECT", 2), ["k"], "one wildcard")
        check_eq(found(client, "i", "w'caf??'", "DIALECT", 2), [], "two")


def test_a_comparison_may_precede_knn():
    schema = "n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2"
    with fresh_client(f"FT.CREATE i SCHEMA {schema}", "HSET k n 1 v x") as client:
        check_eq(found(client, "i", "@n<3=>[KNN 1 @v $v]", "PARAMS", 2, "v", "x"), ["k"], "KNN")


def test_distances_equal_the_arithmetic():
    def inner(a, b):
        return sum(x * y for x, y in zip(a, b))

    metrics = {
        "L2": squared,
        "IP": lambda a, b: 1 - inner(a, b),
        "COSINE": lambda a, b: 1 - inner(a, b) / math.sqrt(inner(a, a) * inner(b, b)),
    }
    codes = {"FLOAT32": "f", "FLOAT64": "d", "FLOAT16": "e", "INT8": "b"}
    chance = random.Random(SEED)
    to, *vectors = [[chance.randint(-99, 99) for _ in range(37)] for _ in range(101)]
    shapes = [(metric, kind) for metric in metrics for kind in codes]
    schema = " ".join(
        f"{kind} AS {metric}{kind} VECTOR {'HNSW 8 M 4' if kind == 'FLOAT64' else 'FLAT 6'} "
        f"TYPE {kind} DIM 37 DISTANCE_METRIC {metric}"
        for metric, kind in shapes
    )
    with fresh_client(f"FT.CREATE i SCHEMA n NUMERIC {schema}") as client:
        for n, vector in enumerate(vectors):
            blobs = [word for kind, code in codes.items() for word in (kind, packed(vector, code))]
            send(client, [("HSET", n, "n", n, *blobs)])
        for metric, kind in shapes:
            field, more = metric + kind, ("PARAMS", 2, "to", packed(to, codes[kind]), "DIALECT", 2)
            ranks = sorted((metrics[metric](to, v), str(n)) for n, v in enumerate(vectors))
            radius = (ranks[7][0] + ranks[8][0]) / 2
            for query, wanted in [
                (f"*=>[KNN 9 @{field} $to AS d]", ranks[:9]),
                (f"(@n<3)=>[KNN 9 @{field} $to AS d]", [r for r in ranks if int(r[1]) < 3]),
                (f"@{field}:[VECTOR_RANGE {radius} $to]=>{{$YIELD_DISTANCE_AS: d}}", ranks[:8]),
            ]:
                total, hits = search(client, "i", query, "SORTBY", "d", "RETURN", 1, "d", *more)
                check_eq([total, *dict(hits)], [len(wanted), *(k for _, k in wanted)], query)
                for (_, content), (distance, _) in zip(hits, wanted):
                    check(abs(float(content["d"]) - distance) < 1e-5, f"{query}: {content}")
            nearest = sorted((key for _, key in ranks[:9]), key=int, reverse=True)
            query = f"*=>[KNN 9 @{field} $to]"
            check_eq(found(client, "i", query, "SORTBY", "n", "DESC", *more), nearest, "SORTBY")
        reply = client.call("FT.SEARCH", "i", query, "PARAMS", 2, "to", "short")
        check_error(reply, "ERR the query's vector has 5 bytes", "a short vector")


def test_pages_follow_the_order():
    chance = random.Random(SEED)
    choices = {"n": [-1e300, -1, 0, 0.5, 10], "t": ["", "a", "ab", "B", "b c", "é"]}
    documents = {
        f"k{i}": {f: chance.choice(own) for f, own in choices.items() if chance.random() < 0.8}
        for i in range(60)
    }
    with fresh_client("FT.CREATE i SCHEMA n NUMERIC SORTABLE t TEXT") as client:
        send(client, [("HSET", k, "x", 1, *sum(d.items(), ())) for k, d in documents.items()])
        for field, rank in ("n", float), ("t", str.lower):
            for direction in "ASC", "DESC":
                wanted = sorted(key for key in documents if field in documents[key])
                wanted.sort(key=lambda k: rank(documents[k][field]), reverse=direction == "DESC")
                wanted += sorted(documents.keys() - set(wanted))
                for at in range(0, 70, 7):
                    total, hits = search(
                        client, "i", "*", "SORTBY", field, direction, "LIMIT", at, 7
                    )
                    check_eq([total, *dict(hits)], [60, *wanted[at : at + 7]], f"{field} at {at}")
                    for key, content in hits:
                        check_eq(content.keys(), {"x", *documents[key]}, f"the fields of {key}")
        check_eq(list(dict(search(client, "i", "*")[1])), sorted(documents)[:10], "the default")


def test_limits_of_definitions():
    def many(count, kind):
        return ["SCHEMA", *(word for i in range(count) for word in (i, kind))]

    def vector(count):
        return f"SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM {count} DISTANCE_METRIC L2".split()

    def padded(size):
        """A definition has a head of 17 bytes, and each argument one of 4."""
        return ["SCHEMA", "x" * (size - 17 - 4 * 4 - len("iSCHEMATAG")), "TAG"]

    with fresh_client() as client:
        for limit, words, start in [
            (PREFIXES, lambda n: ["PREFIX", n, *range(n), *many(1, "TAG")], "ERR PREFIX needs"),
            (FIELDS, lambda n: many(n, "NUMERIC"), "ERR an index has at most"),
            (TEXT_FIELDS, lambda n: many(n, "TEXT"), "ERR an index has at most"),
            (DIMENSIONS, vector, "ERR DIM needs"),
            (DEFINITION_BYTES, padded, "ERR the arguments of FT.CREATE may have at most"),
        ]:
            check_error(client.call("FT.CREATE", "i", *words(limit + 1)), start, "one beyond")
            send(client, [("FT.CREATE", "i", *words(limit)), "FT.DROPINDEX i"])
        send(client, [("FT.CREATE", "n", *many(FIELDS, "NUMERIC"))])
        send(client, [("FT.CREATE", "t", *many(TEXT_FIELDS, "TEXT"))])
        send(client, [("FT.CREATE", "v", *vector(DIMENSIONS))])
        blob = packed([1] * DIMENSIONS)
        client.call("HSET", "k", FIELDS - 1, 7, 255, 7, TEXT_FIELDS - 1, 7, "v", blob)
        for index, query in [
            ("n", f"@{FIELDS - 1}:[7 +inf]"),
            ("n", "@255:[7 +inf]"),
            ("t", f"@{TEXT_FIELDS - 1}:7"),
            ("v", "@v:[VECTOR_RANGE 0 $v]"),
        ]:
            check_eq(found(client, index, query, "PARAMS", 2, "v", blob), ["k"], query)


def test_limits_of_searches():
    def padded(size):
        return ["word" + " " * (size - 8)]

    with fresh_client("FT.CREATE i SCHEMA t TEXT g TAG", "HSET k t word g 0") as client:
        # The word is a level of its own. The union and the root are clauses too.
        for limit, words, text in [
            (DEPTH, lambda n: ["(" * (n - 1) + "word" + ")" * (n - 1)], "nested too deeply"),
            (CLAUSES, lambda n: ["@g:{%s}" % "|".join(map(str, range(n - 2)))], "too many terms"),
            (SEARCH_BYTES, padded, "the arguments of FT.SEARCH may have at most"),
        ]:
            check_eq(search(client, "i", *words(limit))[0], 1, f"at the limit of {limit}")
            reply = client.call("FT.SEARCH", "i", *words(limit + 1))
            check(text in reply, f"beyond the limit of {limit}: {reply!r:.200}")


def test_limits_of_documents():
    """Each field has one further value, its first 256 bytes, by which it is sorted."""
    heads = 9 + 7 + 256
    with Server().start().client() as client:
        send(client, ["FT.CREATE i SCHEMA t TEXT g TAG"])
        for more, key in enumerate(["at", "beyond"]):
            client.call("HSET", f"{key}:values", "t", "x " * (EXTRACT_VALUES - 1 + more))
            client.call("HSET", f"{key}:bytes", "g", "x" * (EXTRACT_BYTES - heads + more))
            words = POSTED_KEY_BYTES // (4 * KIB) - 1 + more
            client.call("HSET", f"{key}:key".ljust(4 * KIB), "t", "x " * words)
        keys = [key.strip() for key in found(client, "i", "x | @g:{xx*}")]
        check_eq(keys, ["at:bytes", "at:key", "at:values"], "the documents")
        check_eq(int(index_info(client, "i")["hash_indexing_failures"]), 3, "the failures")


def test_parameters_stay_data():
    long = "x" * 200
    tags = ["a} | @g:{b", "*", "a*", "a|b", "$p", "\\", "a", "b", "a\0b", "a\1b", long, long + "y"]
    with fresh_client("FT.CREATE i SCHEMA g TAG t TEXT n NUMERIC") as client:
        send(client, [("HSET", i, "g", tag, "t", "word", "n", i) for i, tag in enumerate(tags)])
        for i, tag in enumerate(tags):
            check_eq(found(client, "i", "@g:{$p}", "PARAMS", 2, "p", tag), [str(i)], repr(tag))
        for text in "*", "wo*", "x|word", "-x", "%ward%", "@n:[0 9]":
            check_eq(found(client, "i", "$p", "PARAMS", 2, "p", text), [], text)
        check_eq(found(client, "i", "$p @n:[($n 2]", "PARAMS", 4, "p", "WORD", "n", 1), ["2"], "n")
        reply = client.call("FT.SEARCH", "i", "@n:[0 $p]", "PARAMS", 2, "p", "1] | @n:[2 3")
        check_error(reply, "ERR Syntax error", "a number")


def test_bad_documents_are_counted_and_left_out():
    bad = {
        "HASH": [("n", "x"), ("n", "nan"), ("p", "1"), ("p", "1,99"), ("v", "short")]
        + [("v", packed([1, 2, math.nan]))],
        "JSON": [("n", '"1"'), ("g", "1"), ("t", "{}"), ("t", '["a",1]'), ("p", "[1,2]")]
        + [("v", "[1,2]"), ("v", '[1,2,"3"]'), ("v", "[1,2,1e99]")],
    }
    with fresh_client() as client:
        for kind, cases in bad.items():
            library = Library(SEED, kind)
            library.create(client)
            library.fill(client, 20)
            store, remove = ("HSET", "HDEL") if kind == "HASH" else ("JSON.SET", "JSON.DEL")
            keys = [f"{library.name}:{i}" for i in range(len(cases))]
            send(client, [(store, key, *case) for key, case in zip(keys, cases)])
            check_eq(
                found(client, library.name, "*"), sorted(library.documents.keys() - keys), kind
            )
            failures = index_info(client, library.name)["hash_indexing_failures"]
            check_eq(int(failures), len(cases), "the failures")
            for key, (field, _) in zip(keys, cases):
                client.call(remove, key, field)
                library.documents[key].pop(field, None)
            library.verify(client, 3)
            check_eq(int(index_info(client, library.name)["hash_indexing_failures"]), 0, "mended")


def test_expired_keys_and_fields_are_not_found():
    with Server().start().client() as client:
        send(client, ["DEBUG SET-ACTIVE-EXPIRE 0"])
        library = Library(SEED)
        library.create(client)
        library.fill(client, 1500)
        wide = [word for i in range(3000) for word in (f"f{i}", "x" * 50)]
        send(client, [("HSET", "hash:0", *wide, "g", "red"), "PEXPIRE hash:1 999999"])
        library.verify(client, 0)
        commands = [("HPEXPIRE", "hash:0", 50, "FIELDS", 3001, *wide[::2], "g")]
        library.documents["hash:0"].pop("g", None)
        for i in range(2, 1400):
            field = "ngtupv"[i % 6]
            if i < 1200:
                commands.append(f"PEXPIRE hash:{i} 50")
                del library.documents[f"hash:{i}"]
            else:
                commands.append(f"HPEXPIRE hash:{i} 50 FIELDS 1 {field}")
                library.documents[f"hash:{i}"].pop(field, None)
        send(client, commands)
        time.sleep(0.1)
        wanted = sorted(key for key, d in library.documents.items() if "red" in d.get("g", []))
        check_eq(found(client, "hash", "@g:{red}"), wanted, "one tag")
        library.verify(client)
        # No key has an expiry of its own here, and a search by one tag then reads only postings.
        send(client, ["FLUSHALL", "FT.CREATE i SCHEMA g TAG", "HSET k g red n 1"])
        send(client, ["HPEXPIRE k 20 FIELDS 1 g"])
        time.sleep(0.05)
        check_eq(found(client, "i", "@g:{red}"), [], "the only field that expires")


def test_evicted_keys_are_not_found():
    with Server().start().client() as client:
        send(client, ["CONFIG SET maxmemory 2mb maxmemory-policy allkeys-lru"])
        send(client, ["FT.CREATE i SCHEMA g TAG"])
        for i in range(100):
            send(client, [("HSET", i, "g", "a", "pad", "x" * 50_000)])

        def agrees():
            keys = sorted(key.decode() for key in client.call("KEYS", "*"))
            return 0 < len(keys) < 50 and found(client, "i", "@g:{a}") == keys

        wait_until(agrees, 10, "the index has the keys that are left")


def test_rights():
    with Server().start().client() as client:
        send(client, ["FT.CREATE a PREFIX 1 a:x SCHEMA g TAG", "FT.CREATE all SCHEMA g TAG"])
        send(client, ["FT.CREATE ab PREFIX 2 a: b: SCHEMA g TAG", "HSET a:x1 g 1"])
        commands = sorted(decoded(client.call("ACL", "CAT", "search")))
        check_eq(commands, "ft._list ft.create ft.dropindex ft.info ft.search".split(), "@search")
        for rules, command, is_allowed in [
            ("+@search ~a:*", "FT.SEARCH a *", True),
            ("+@read %R~a:* %R~b*", "FT.SEARCH ab *", True),
            ("+@search ~a:*", "FT.SEARCH ab *", False),
            ("+@search ~a:*", "FT.INFO ab", False),
            ("+@search ~a:*", "FT.DROPINDEX ab", False),
            ("+@search ~a:*", "FT.SEARCH all *", False),
            ("+@search ~a:x1*", "FT.SEARCH a *", False),
            ("+@search ~a:x?", "FT.SEARCH a *", False),
            ("+@search %W~a:*", "FT.SEARCH a *", False),
            ("+@search (+get ~a:*)", "FT.SEARCH a *", False),
            ("+@all -@search ~*", "FT.SEARCH a *", False),
            ("+@search ~a:*", "FT.CREATE b PREFIX 1 b: SCHEMA g TAG", False),
            ("+@search ~b:*", "FT.CREATE b PREFIX 1 b: SCHEMA g TAG", True),
            ("+@search %R~a:*", "FT.DROPINDEX a DD", False),
            ("+@all -@dangerous ~*", "FT.DROPINDEX a DD", False),
            ("+@search ~a:*", "FT.DROPINDEX a DD", True),
        ]:
            check_eq(client.call("EXISTS", "a:x1"), 1, "the document")
            send(client, [f"ACL SETUSER app reset on nopass {rules}", "AUTH app any"])
            reply = client.call(*command.split())
            if is_allowed:
                check(reply, f"{command} with {rules}")
            else:
                check_error(reply, "NOPERM", f"{command} with {rules}")
            client.call("RESET")
        check_eq(client.call("EXISTS", "a:x1"), 0, "the deleted document")


def test_commands_that_move_keys():
    nodes = fresh_nodes()
    with nodes[0].client() as client, nodes[1].client() as reader:
        send(client, ["FT.CREATE i PREFIX 1 d: SCHEMA g TAG"])
        for pad in [], [word for i in range(2000) for word in (i, "x" * 50)]:
            client.call("HSET", "d:1", "g", "a", *pad)
            payload = client.call("DUMP", "d:1")
            for command, wanted in [
                ("RENAME d:1 d:2", "2"),
                ("COPY d:2 d:3", "23"),
                ("RENAME d:2 outside", "3"),
                ("COPY outside d:4 DB 1 REPLACE", "3"),
                ("MOVE d:3 1", ""),
                (("RESTORE", "d:5", 0, payload), "5"),
                ("SELECT 1", "5"),
                ("MOVE d:4 0", "45"),
                ("FLUSHDB", "45"),
                ("SELECT 0", "45"),
                ("SET d:4 string", "5"),
                ("COPY outside d:4 REPLACE", "45"),
                ("HSET d:4 g b", "5"),
                ("HDEL d:5 g", ""),
                (("EVAL", "redis.call('HSET', 'd:6', 'g', 'a')", 0), "6"),
                (("EVAL", "redis.call('DEL', 'd:4', 'd:5', 'd:6')", 0), ""),
            ]:
                send(client, [command])
                keys = [f"d:{digit}" for digit in wanted]
                check_eq(found(reader, "i", "@g:{a}"), keys, f"after {command!r:.50}")
        check_error(client.call("SWAPDB", 0, 1), "ERR databases cannot be swapped", "SWAPDB")


def test_a_flush_removes_an_index_that_was_just_created():
    nodes = fresh_nodes()
    for n in range(12):
        with nodes[0].client() as client, nodes[n % 3].client() as other:
            send(client, ["FT.CREATE i SCHEMA g TAG"])
            send(other, ["FLUSHALL"])
            check_eq(client.call("FT._LIST"), [], f"the indexes in round {n}")
        time.sleep(0.05)  # The nodes forget the index meanwhile.


def test_a_search_has_each_earlier_write():
    keys = sorted(keys_of_all_groups(16).values())
    nodes = fresh_nodes()
    with nodes[0].client() as client, nodes[2].client() as reader:
        create = "FT.CREATE i PREFIX 1 key: SCHEMA n NUMERIC"
        send(client, [create])
        for n in range(sample_or_all(10, 300)):
            flush = ["FLUSHALL"] if n % 5 == 4 else []
            send(client, ["MULTI", *flush, *(("HSET", key, "n", n) for key in keys), "EXEC"])
            send(client, [create] if flush else [])
            check_eq(found(reader, "i", f"@n:[{n}]"), keys, "after EXEC")
        ask = "FT.SEARCH", "i", "@n:[-1]", "LIMIT", 0, 0
        for order in "key", "strict":
            client.call("CLIENT", "ORDER", order)
            calls = [call for key in keys for call in (("HSET", key, "n", -1), ask, ("DEL", key))]
            check_eq(client.pipeline(calls)[1::3], [[1]] * len(keys), f"a pipeline by {order}")


def test_keys_and_scan_are_the_same_with_an_index():
    patterns = ["d:*", "d:1*", "d:?7", "d:[12]*", "d:\\**", "d:", "d*", "d:s*", "d:none*", "e:*1"]

    def scanned(client, *words):
        cursor, keys = None, []
        while cursor != b"0":
            cursor, more = client.call("SCAN", cursor or 0, "MATCH", *words)
            keys += more
        return sorted(keys)

    def listings(client):
        ways = [["COUNT", 3], ["COUNT", 1000], ["COUNT", 1000, "TYPE", "string"]]
        scans = [scanned(client, pattern, *way) for pattern in patterns for way in ways]
        return scans + [sorted(client.call("KEYS", pattern)) for pattern in patterns]

    with fresh_client() as client:
        send(client, [f"HSET {p}:{i} n {i if i % 9 else 'bad'}" for p in "de" for i in range(40)])
        send(client, ["SET d:s 1", "SADD d:set 1", "SET d: 1", "SET d:* 1", "SET d 1", "SET c:1 1"])
        send(client, ["SELECT 1", "SET d:elsewhere 1", "SELECT 0"])
        wanted = listings(client)
        send(client, ["FT.CREATE i PREFIX 2 d: e: SCHEMA n NUMERIC", "SET d:gone 1 PX 1"])
        check_eq(len(found(client, "i", "*")), 70, "the documents")
        time.sleep(0.01)
        check_eq(listings(client), wanted, "the keys")


def test_indexes_outlast_a_stop_and_a_kill():
    node = Server().start()
    with node.client() as client:
        both = libraries(client, SEED, 100)
    for end in node.stop, node.kill:
        with node.client() as client:
            for library in both:
                library.change(client, 50)
        end()
        with node.start().client() as client:
            for library in both:
                library.verify(client, 5)


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
