#!/usr/bin/env python3
"""FT.SEARCH within MULTI and scripts: it sees their own writes, and nothing comes between."""

import threading
import time

import helpers  # noqa: F401
from cluster import shared_cluster
from lib import Server, check, check_eq, run, sample_or_all, seed, wait_until
from searching import Resp3, found, libraries, packed, send, wait_built
from waiting import call, check_error, info

SEED = seed()
WATCHDOG_SECONDS = 300
CREATE = "FT.CREATE i PREFIX 1 d: SCHEMA g TAG"
CALL = "return redis.pcall(unpack(ARGV))"
CLAIM = """
if redis.call('FT.SEARCH', 'i', '@g:{' .. ARGV[1] .. '}', 'LIMIT', 0, 0)[1] > 0 then return 0 end
return redis.call('HSET', 'd:' .. ARGV[2], 'g', ARGV[1])
"""
SHORT_TIMEOUT = ["--request-timeout", "1000"]


def in_multi(client, *commands):
    calls = [command.split() if isinstance(command, str) else command for command in commands]
    return client.pipeline([("MULTI",), *calls, ("EXEC",)])[-1]


def pending_changes(library, count):
    r = library.random
    changes = []
    for _ in range(count):
        key = f"{library.name}:{r.randrange(90)}"
        others = [("DEL", key), ("RENAME", key, f"{library.name}:{r.randrange(90)}")]
        changes.append(library.write(key) if r.random() < 0.7 else r.choice(others))
    return [*changes, ("SET", f"{library.name}:text", 1), ("SET", "elsewhere", 1)]


def searches(library):
    more = (
        "DIALECT",
        2,
        "PARAMS",
        4,
        "zero",
        packed([0, 0, 0]),
        "to",
        packed(library.vector()),
    )
    for text in "*", "@g:{red}", library.query()[0], library.query()[0]:
        for query, options in [
            (text, ()),
            (text, ("LIMIT", 0, 0)),
            (text, ("NOCONTENT", "LIMIT", 0, 1000)),
            (text, ("SORTBY", "n", "DESC", "LIMIT", 33, 5, "RETURN", 1, "n")),
            (f"({text})=>[KNN 7 @v $to AS d]", ("RETURN", 1, "d")),
            (f"({text})=>[KNN 7 @v $to]", ("SORTBY", "n")),
        ]:
            yield "FT.SEARCH", library.name, query, *options, *more


def check_equal_to_after_commit(client):
    for library in libraries(client, SEED, 70):
        for _ in range(sample_or_all(2, 6)):
            asked = list(searches(library))
            within = in_multi(client, *pending_changes(library, 25), *asked)[-len(asked) :]
            for words, reply in zip(asked, within):
                check_eq(reply, client.call(*words), repr(words[2:8]))


def test_a_search_finds_what_it_will_find_after_the_commit():
    with Server().start().client() as client:
        check_equal_to_after_commit(client)
    with Resp3(shared_cluster().nodes[0]) as client:
        check_equal_to_after_commit(client)


def test_each_search_sees_the_writes_before_it():
    ask = "FT.SEARCH i @g:{a} NOCONTENT"
    large = (
        "HSET",
        "d:large",
        "g",
        "a",
        *(word for n in range(3000) for word in (n, "x" * 50)),
    )
    with shared_cluster().nodes[0].client() as client:
        send(client, [CREATE, "HSET d:1 g a", large])
        replies = in_multi(client, ask, "HSET d:2 g a", "DEL d:1", "HSET d:large 7 y", ask)
        check_eq(
            replies[::4],
            [[2, b"d:1", b"d:large"], [2, b"d:2", b"d:large"]],
            "two searches",
        )
        replies = in_multi(client, "DEL d:2", ("EVAL", CALL, 0, *ask.split()), "FT._LIST")
        check_eq(replies, [1, [1, b"d:large"], [b"i"]], "a script within MULTI")
        send(client, ["HSET d:3 g a", "PEXPIRE d:3 20"])
        time.sleep(0.02)
        check_eq(in_multi(client, ask, "EXISTS d:3"), [[1, b"d:large"], 0], "an expired key")
        replies = in_multi(client, "SET s 1", "FT.SEARCH i @g:{", "FT.INFO j", "FLUSHDB", ask)
        check_error(replies[1], "ERR Syntax error", "a bad query fails alone")
        check_error(replies[2], "Unknown index name", "an unknown index")
        check_error(replies[4], "ERR i: no such index", "a search behind a flush")
        replies = client.pipeline([c.split() for c in (CREATE, "FLUSHALL", "MULTI", ask, "EXEC")])
        check_error(replies[-1][0], "ERR i: no such index", "a search behind an earlier flush")


def test_a_script_keeps_a_value_unique():
    nodes = shared_cluster().nodes
    values = range(sample_or_all(15, 50))

    def claim_all(number):
        with nodes[number].client() as own:
            for value in values:
                send(own, [("EVAL", CLAIM, 0, value, f"{number}:{value}")])

    with nodes[0].client() as client:
        send(client, [CREATE])
        threads = [threading.Thread(target=claim_all, args=(n,)) for n in range(len(nodes))]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        claimed = sorted(int(key.split(":")[2]) for key in found(client, "i", "*"))
        check_eq(claimed, list(values), "the values of all documents")


def test_the_rights_at_exec_count():
    node = Server().start()
    ask = "FT.SEARCH", "i", "*", "NOCONTENT"
    with node.client() as admin, node.client() as client:
        send(admin, [CREATE, "HSET d:1 g a", "ACL SETUSER u on >secret +@all ~d:*"])
        send(client, ["AUTH u secret"])
        check_eq(
            in_multi(client, ask, ("EVAL", CALL, 0, *ask)),
            [[1, b"d:1"]] * 2,
            "with rights",
        )
        send(client, ["MULTI", ask, ("EVAL", CALL, 0, *ask), "DEL d:2", ask])
        send(admin, ["ACL SETUSER u resetkeys ~d:2"])
        replies = client.call("EXEC")
        for reply in *replies[:2], replies[3]:
            check_error(reply, "NOPERM", "without the right to the prefix")


def test_only_a_flush_of_database_0_hides_the_indexes():
    with Server().start().client() as client:
        send(client, [CREATE])
        for flush, names in ("FLUSHDB", [b"i"]), ("FLUSHALL", []):
            replies = in_multi(client, "SELECT 1", flush, "FT._LIST", "FT.SEARCH i *")
            check_eq(replies[2], names, f"the list behind {flush}")
            check_error(replies[3], "ERR indexes exist only in database 0", flush)


def test_a_search_is_carried_out_once():
    node = Server().start()
    ask = "FT.SEARCH i @g:{a} NOCONTENT"
    with node.client() as client:
        send(client, [CREATE, "HSET d:1 g a h b"])
        wait_built(client, "i")

        def count(*commands):
            before = info(node, "searches")
            check([1, b"d:1"] in in_multi(client, *commands), f"the result of {commands}")
            return info(node, "searches") - before

        alone = count(ask)
        check(alone > 0, "searches are counted")
        for commands in (ask, "INCR x"), ("INCR x", ask), ("HSET d:1 h c", ask):
            check_eq(count(*commands), alone, f"the searches of {commands}")


def test_searches_do_not_keep_the_lock_for_long():
    endless = "for i = 1, 1e9 do redis.call('FT.SEARCH', 'i', '@g:{a' .. i .. '}') end"
    pairs = [c for i in range(5000) for c in (f"HSET d:{i} g a", "FT.SEARCH i * LIMIT 0 0")]
    with Server(node_options=SHORT_TIMEOUT).start().client(10) as client:
        send(client, [CREATE])
        wait_built(client, "i")
        start = time.monotonic()
        reply = client.call("EVAL", f"redis.call('SET', 'x', 1) {endless}", 0)
        check_error(reply, "ERR the script ran for more than 500 ms", "a loop of searches")
        check(time.monotonic() - start < 2, "the script ends soon")
        check_error(
            in_multi(client, *pairs),
            "ERR the searches of the transaction",
            "many pairs",
        )
        check_eq(client.call("DBSIZE"), 0, "the keys afterwards")


def start_with_texts(count, options):
    """Returns a node whose index is still being built, and a search that takes very long."""
    node = Server(node_options=options).start()
    text = " ".join(f"word{i}" for i in range(100_000))
    with node.client() as client:
        for key in range(count):
            send(client, [("HSET", key, "t", text)])
        send(client, ["FT.CREATE i SCHEMA t TEXT"])
    return node, ("FT.SEARCH", "i", "|".join(f"%%%wordxyzw{i}%%%" for i in range(8000)))


def test_a_slow_search_fails_alone_but_a_second_one_ends_the_transaction():
    node, slow = start_with_texts(1, ["--request-timeout", "3000"])
    with node.client() as client:
        wait_built(client, "i")
        replies = in_multi(client, slow, "INCR x")
        check_error(replies[0], "ERR the search has taken more than", "one slow search")
        reply = in_multi(client, "INCR x", slow, (*slow, "NOCONTENT"))
        check_error(reply, "TRYAGAIN the searches of the transaction", "two slow searches")
        check_eq(client.call("GET", "x"), b"1", "only the first has committed")
    check_eq(node.stop(), 0, "the exit status")


def test_kill_does_not_wait_for_a_search():
    node, slow = start_with_texts(1, ["--request-timeout", "30s"])
    with node.client(5) as client:
        wait_built(client, "i")
        client.send(client.encode("EVAL", CALL, 0, *slow))
        time.sleep(0.5)
        wait_until(lambda: call(node, "SCRIPT", "KILL") == "OK", 5, "the script is killed")
        check_error(client.read(), "ERR Script killed", "the reply of the script")
        check_eq(client.call("SET", "x", 1), "OK", "a write afterwards")
    node.kill()


def test_a_transaction_learns_that_the_index_is_being_built():
    node, _ = start_with_texts(100, SHORT_TIMEOUT)
    with node.client() as client:
        reply = in_multi(client, "SET x 1", "FT.SEARCH i word1")
        check_error(reply, "TRYAGAIN the index is being built, and has", "in MULTI")
        check_eq(client.call("EXISTS", "x"), 0, "the write beside it")
    node.kill()


run(
    [test for name, test in list(globals().items()) if name.startswith("test_")],
    WATCHDOG_SECONDS,
)
