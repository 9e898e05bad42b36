#!/usr/bin/env python3
"""Indexes stay right through builds, splits, snapshots, backups, damage and a lack of room."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import helpers  # noqa: F401
from backups.loads import settled
from backups.test_replay import AT_ONCE, Source, new_node, standby, wait_reply
from cluster import keys_of_all_groups
from disks.test_quota import QuotaNode
from disks.test_scrub import alter, lost
from lib import ReplyError, Server, check, check_eq, long, run, seed, temp_dir, wait_until
from load import info
from members import SETTLE_SECONDS, Dataset, Members, check_says
from memory.containers import contained
from searching import TRANSIENT, Library, found, index_info, libraries, packed, search, send
from searching import wait_built
from waiting import check_error

SEED = seed()
WATCHDOG_SECONDS = 600
# These are the numbers of src/base/limits.h.
INDEXES = 1024
INDEXES_BYTES = 4 << 20
HITS = 100_000


def verify(node, both, queries=10):
    with node.client() as client:
        for library in both:
            wait_built(client, library.name)
            library.verify(client, queries)


def change(node, both, count=100):
    with node.client() as client:
        for library in both:
            library.change(client, count)


def fill(node, count=500):
    with node.client() as client:
        return libraries(client, SEED, count)


def add_large_documents(client, both):
    """Their values lie in pages."""
    hashes, documents = both
    wide = [word for i in range(3000) for word in (f"f{i}", "x" * 500)]
    send(client, [hashes.write("hash:large"), ("HSET", "hash:large", *wide)])
    send(client, [documents.write("json:large"), ("JSON.SET", "json:large", "pad", [0] * 900_000)])


def check_undamaged(cluster):
    """The scrub compares the indexes of all replicas, also of those that have answered nothing."""
    before = [info(node)["indexes_checked"] for node in cluster.living()]
    cluster.living()[0].verb("verify")
    for node, checked in zip(cluster.living(), before):
        held = info(node)["groups_voting"] - 1
        wait_until(lambda: info(node)["indexes_checked"] >= checked + held, 30, "the checks")
        check_eq(info(node)["indexes_damaged"], 0, f"damaged indexes at node {node.number}")


@long("src/model/index/")
def test_a_build_while_writes_go_on():
    cluster = Members(3, 4).start()
    first, second, third = cluster.nodes
    library = Library(SEED)
    with first.client() as client:
        library.fill(client, 40_000)
        library.create(client)
        library.change(client, 200)
        third.kill()
        third.start()
        cluster.wait_ready()
        end = time.monotonic() + 120
        while int(index_info(client, "hash")["indexing"]):
            check(time.monotonic() < end, "the build ends")
            library.change(client, 200)
        library.change(client, 200)
    verify(second, [library], 3)
    cluster.wait_healthy()
    first.kill()
    cluster.wait_ready(cluster.living())
    verify(third, [library], 3)


@long("src/model/index/", "src/planning/doctor/checks_servers.c")
def test_the_doctor_shows_a_build():
    node = Server().start()
    words = " ".join(f"word{i}" for i in range(100))
    with node.client() as client:
        send(client, [("HSET", f"d:{i}", "t", words) for i in range(20_000)])
        send(client, ["FT.CREATE i SCHEMA t TEXT"])

        def is_shown():
            return "indexes-building" in str(client.call("DOUGONG", "DOCTOR"))

        wait_until(is_shown, 10, "the doctor shows the build")
        wait_built(client, "i")
        wait_until(lambda: not is_shown(), 10, "the finding ends")


@long("src/model/index/", "src/storage/store/store_write_back.c")
def test_a_search_sees_one_instant_under_writes():
    """A token moves between the keys of one group, whose vectors are cached."""
    node = Server().start()
    schema = "g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
    with node.client() as client:
        send(client, [f"FT.CREATE i PREFIX 1 k: SCHEMA {schema}"])
        send(client, [("HSET", "k:0", "g", "a", "n", 0, "v", packed([0]))])
    end, acknowledged = time.monotonic() + 5, [0]

    def write():
        with node.client() as client:
            while time.monotonic() < end:
                n = acknowledged[0] + 1
                put = "HSET", f"k:{n}", "g", "a", "n", n, "v", packed([n])
                send(client, ["MULTI", f"DEL k:{n - 1}", put, "EXEC"])
                acknowledged[0] = n

    def read(query):
        with node.client() as client:
            while time.monotonic() < end:
                least = acknowledged[0]
                total, hits = search(client, "i", query, "PARAMS", 2, "v", packed([0]))
                check_eq((total, len(hits)), (1, 1), query)
                key, content = hits[0]
                check(key == f"k:{int(content['n'])}" and int(content["n"]) >= least, f"{hits}")

    with ThreadPoolExecutor(5) as pool:
        queries = "*", "@g:{a}", "@n>=0", "*=>[KNN 5 @v $v]"
        for future in [pool.submit(write), *(pool.submit(read, query) for query in queries)]:
            future.result()


@long("src/model/index/", "src/shard/upkeep/split.c")
def test_splits():
    """The bounds of three founding groups lie within bands."""
    for groups in 1, 3:
        cluster = Members(3, groups).start()
        first, second, third = cluster.nodes
        both = fill(first)
        for _ in range(3):
            with ThreadPoolExecutor(1) as pool:
                splitting = pool.submit(second.verb, "split")
                while not splitting.done():
                    verify(third, both, 1)
                splitting.result()
            cluster.wait_healthy()
            change(first, both)
            verify(third, both)
        check_undamaged(cluster)
        cluster.kill_all()
        cluster.start()
        verify(second, both)
        first.call("EVAL", "redis.call('FLUSHALL')", 0)
        for library in both:
            library.documents.clear()
            with first.client() as client:
                library.create(client)
        change(first, both)
        verify(third, both)
        cluster.stop_all()


@long("src/model/index/", "src/shard/snapshot/")
def test_nodes_that_join_or_return_get_snapshots():
    cluster = Members(1, 4, ["--log-size", "32mb", "--buffer-memory", "64mb"]).start()
    first = cluster.nodes[0]
    both = fill(first)
    with first.client() as client:
        add_large_documents(client, both)
    Dataset(first, 1000, 100_000)
    second, third = cluster.join(), cluster.join()
    cluster.wait_voters(cluster.nodes)
    verify(third, both)
    third.kill()
    cluster.wait_ready(cluster.living())
    change(first, both)
    with first.client() as client:
        send(client, ["FT.DROPINDEX json"])
        both[1].create(client)
    Dataset(first, 2000, 100_000)
    third.start()
    wait_until(lambda: info(third)["snapshots_taken"] > 0, SETTLE_SECONDS, "it gets a snapshot")
    cluster.wait_healthy()
    cluster.remove(first, "--force")
    cluster.wait_ready(cluster.living())
    change(second, both)
    for node in second, third:
        verify(node, both)
    check_undamaged(cluster)


@long("src/model/index/partitions.c")
def test_children_of_splits_move_to_other_nodes():
    cluster = Members(3, 1, ["--spread-after", "2s"]).start()
    first = cluster.nodes[0]
    both = fill(first, 2000)
    for _ in range(5):
        first.verb("split")
        cluster.wait_healthy()
    guests = [cluster.join(), cluster.join()]
    for guest in guests:
        wait_until(lambda: info(guest)["groups_voting"] > 1, 60, "it has groups")
    cluster.wait_planned()
    change(first, both)
    verify(guests[0], both)
    for guest in guests:
        cluster.remove(guest)
    change(first, both)
    for node in cluster.living():
        verify(node, both)
    check_undamaged(cluster)


@long("src/gateway/search/gather.c")
def test_a_missing_group_is_an_error():
    cluster = Members(5, 16, ["--request-timeout", "1500"]).start()
    cluster.wait_planned()
    node, keys = cluster.nodes[0], sorted(keys_of_all_groups(16, "d").values())
    with node.client() as client:
        send(client, ["FT.CREATE i PREFIX 1 d: SCHEMA g TAG", *(f"HSET {k} g a" for k in keys)])
    voters = {row["group"]: set(row["voting"]) for row in node.table("GROUPS")}
    metadata = voters.pop(0)
    pairs = [{a, b} for own in voters.values() for a in own for b in own if a < b]
    gone = next(pair for pair in pairs if len(metadata - pair) > len(metadata) / 2)
    for number in gone:
        cluster.nodes[number - 1].kill()
    node = cluster.living()[0]
    check_eq(settled(node, "FT._LIST"), [b"i"], "the catalog")
    for command in "FT.SEARCH i *", "FT.INFO i", "KEYS d:*", "FT.DROPINDEX i DD", "FLUSHALL":
        reply = node.call(*command.split())
        check(isinstance(reply, ReplyError) and reply.startswith(TRANSIENT), f"{command}: {reply}")
    cluster.nodes[min(gone) - 1].start()
    check_eq(settled(node, "FT.SEARCH", "i", "*", "LIMIT", 0, 0), [16], "with the group")


@long("src/gateway/backups/records.c", "src/program/backup/catalog.c")
def test_backups_and_deltas_have_the_definitions():
    source, whole = Source(Members(1, 2)), Path(temp_dir(), "backup")
    source.do("FT.CREATE early SCHEMA g TAG")
    with source.followed():
        source.do("FT.DROPINDEX early")
        both = fill(source.node)
        source.cut()
        with source.node.client() as client:
            add_large_documents(client, both)
        change(source.node, both)
        source.cut()
    source.node.verb("backup", whole)
    target = new_node(3)
    for origin in whole, source.folder, whole:
        target.call("FT.CREATE", "own", "SCHEMA", "g", "TAG")
        target.call("FT.CREATE", "hash", "SCHEMA", "other", "TAG")
        target.call("HSET", "hash:own", "n", 1)
        target.verb("restore", origin, "--flush", *AT_ONCE)
        check_eq(target.call("FT._LIST"), [b"hash", b"json"], "the indexes")
        verify(target, both)


@long("src/gateway/backups/standby.c", "src/shard/standby/")
def test_a_standby_answers_and_is_promoted():
    source, cluster = Source(Members(1, 2)), Members(3, 3).start()
    node = cluster.nodes[1]
    node.call("FLUSHALL")
    both = fill(source.node)

    def catch_up(step):
        source.do(f"SET step {step}")
        wait_reply(node, "GET step", str(step).encode())

    with standby(node, source.folder) as tool:
        with source.followed():
            for step, count in enumerate([0, 50, 8000, 50]):
                change(source.node, both, count)
                with source.node.client() as client:
                    add_large_documents(client, both)
                catch_up(step)
                verify(node, both, 5)
            for command in (
                "FT.CREATE own SCHEMA g TAG",
                "FT.DROPINDEX hash",
                "FT.DROPINDEX json DD",
            ):
                check_error(node.call(*command.split()), "READONLY", command)
            check_error(node.call("FLUSHALL"), "READONLY", "FLUSHALL")
            check_eq(node.call("FT._LIST"), [b"hash", b"json"], "the indexes")
            source.do("FT.DROPINDEX json", "FT.CREATE late PREFIX 1 e: SCHEMA g TAG n NUMERIC")
            wait_reply(node, "FT._LIST", [b"hash", b"late"])
            source.do("HSET e:key g a", "HSET e:field g a n 1", "HSET e:stays g a")
            source.do("PEXPIRE e:key 3000", "HPEXPIRE e:field 3000 FIELDS 1 g")
            catch_up("last")
        wait_reply(node, "HMGET e:field g", [None])
        with node.client() as client:
            check_eq(found(client, "late", "@g:{a}"), ["e:stays"], "what has not expired")
            check_eq(search(client, "late", "-@g:{a}"), (1, [("e:field", {"n": b"1"})]), "the rest")
            check_eq(sorted(client.call("KEYS", "e:*")), [b"e:field", b"e:stays"], "KEYS")
        node.verb("restore", source.folder, "--promote", *AT_ONCE)
        tool.check_ends()
    change(node, both[:1])
    verify(node, both[:1])
    check_undamaged(cluster)


@long("src/model/index/check.c")
def test_the_scrub_has_a_wrong_index_built_anew():
    cluster = Members(3, 1).start()
    node = cluster.nodes[0]
    # The rows of an index end with the key, and sort before its object, which has two more zeros.
    key = b"k\0\0"
    with node.client() as client:
        send(client, ["FT.CREATE i SCHEMA g TAG", ("HSET", key, "g", "a")])
        check_eq(found(client, "i", "@g:{a}"), [key.decode()], "at first")
    check_undamaged(cluster)
    alter(node, b"a\0k", lost)
    cluster.wait_healthy()
    node.verb("verify")
    wait_until(lambda: info(node)["indexes_damaged"] == 1, SETTLE_SECONDS, "the finding")
    check_says(Path(node.output).read_text(), "index_damaged")
    wait_until(lambda: node.call("FT.SEARCH", "i", "@g:{a}")[0] == 1, SETTLE_SECONDS, "the key")
    checked = info(node)["indexes_checked"]
    node.verb("verify")
    wait_until(lambda: info(node)["indexes_checked"] > checked, SETTLE_SECONDS, "another check")
    check_eq([info(own)["indexes_damaged"] for own in cluster.nodes], [1, 0, 0], "the findings")


@long("src/model/index/jobs.c")
def test_the_scrub_condemns_no_right_index():
    cluster = Members(3, 4).start()
    fill(cluster.nodes[0], 20)
    for _ in range(10):
        check_undamaged(cluster)


@long("src/storage/store/store_write_back.c")
def test_a_full_disk_gives_errors_and_no_old_results():
    node = QuotaNode("write", ".sst").start()
    acknowledged = []
    with node.client() as client:

        def write():
            key = f"d:{len(acknowledged):05}"
            reply = client.call("HSET", key, "g", "a", "pad", "x" * 100_000)
            acknowledged.extend([] if isinstance(reply, ReplyError) else [key])
            total = client.call("FT.SEARCH", "i", "@g:{a}", "LIMIT", 0, 0)
            if not isinstance(total, ReplyError) or not total.startswith(("MISCONF", *TRANSIENT)):
                check_eq(total, [len(acknowledged)], "the total")
            return str(reply)

        send(client, ["FT.CREATE i PREFIX 1 d: SCHEMA g TAG"])
        node.switch.touch()
        wait_until(lambda: write().startswith("MISCONF"), 60, "writes are refused")
        check_eq(len(client.call("KEYS", "d:*")), len(acknowledged), "KEYS")
        node.switch.unlink()
        wait_until(lambda: write() == "2", 60, "writes resume")
        wait_built(client, "i")
    node.kill()
    with node.start().client() as client:
        check_eq(found(client, "i", "@g:{a}"), acknowledged, "after a kill")


@long("src/gateway/search/catalog.c")
def test_limits_of_the_catalog():
    with Server().start().client(60) as client:
        send(client, [f"FT.CREATE {i} PREFIX 1 k SCHEMA g TAG" for i in range(INDEXES)])
        reply = client.call(*"FT.CREATE more SCHEMA g TAG".split())
        check_error(reply, "ERR there may be at most 1024 indexes", "one more")
        client.call("HSET", "k", "g", "a")
        for index in 0, INDEXES - 1:
            wait_built(client, index)
            check_eq(found(client, index, "@g:{a}"), ["k"], "the key")
        send(client, [f"FT.DROPINDEX {i}" for i in range(INDEXES)])
        size = 60_000
        replies = [client.call("FT.CREATE", i, "SCHEMA", "x" * size, "TAG") for i in range(80)]
        check_eq(replies.count("OK"), INDEXES_BYTES // size, "large definitions")
        check_error(replies[-1], "ERR there may be at most", "one more")


@long("src/gateway/search/find.c")
def test_the_limit_of_hits():
    schema = "g TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2"
    pages = [["*", "LIMIT", at, 1] for at in (HITS - 1, HITS)]
    more = "PARAMS", 2, "v", "x", "SORTBY", "g"
    nearest = [[f"*=>[KNN {count} @v $v]", *more] for count in (HITS, HITS + 1)]
    with Members(1, 2, ["--request-timeout", "60s"]).start().nodes[0].client(60) as client:
        send(client, [f"FT.CREATE i PREFIX 1 d: SCHEMA {schema}"])
        send(client, [f"HSET d:{i} g a v x" for i in range(HITS)])
        for words in pages + nearest:
            check_eq(search(client, "i", *words)[0], HITS, f"{words} with no more keys")
        client.call("HSET", "d:more", "g", "a", "v", "x")
        for within, beyond in pages, nearest:
            check(search(client, "i", *within)[1], f"{within} has hits")
            check_says(client.call("FT.SEARCH", "i", *beyond), f"at most {HITS}")


@long("src/gateway/search/drop.c")
def test_dd_deletes_many_documents():
    node = Members(3, 16).start().nodes[0]
    with node.client() as client:
        send(client, ["FLUSHALL", "SET d:string 1", "HSET other g a"])
        send(client, [f"HSET d:{i} g a" for i in range(5500)])
        send(client, ["FT.CREATE i PREFIX 1 d: SCHEMA g TAG", "FT.DROPINDEX i DD"])
        check_eq(sorted(client.call("KEYS", "*")), [b"d:string", b"other"], "what is left")


@long("src/model/index/vectors.c")
def test_little_memory_serves_more_vectors_than_it_holds():
    count, dimensions = 40_000, 2048
    with contained([256], 4) as cluster, cluster.nodes[0].client(200) as client:
        vector = f"v VECTOR FLAT 6 TYPE FLOAT32 DIM {dimensions} DISTANCE_METRIC L2"
        send(client, [f"FT.CREATE i PREFIX 1 d: SCHEMA t TEXT {vector}"])
        rest = packed(range(dimensions - 1))
        for at in range(0, count, 1000):
            blobs = {i: packed([i]) + rest for i in range(at, at + 1000)}
            send(client, [("HSET", f"d:{i}", "v", v, "t", f"w{i} all") for i, v in blobs.items()])
        for i in 7, count - 2, 7:
            more = "PARAMS", 2, "v", packed([i + 0.25]) + rest
            wanted = [f"d:{i}", f"d:{i + 1}", f"d:{i - 1}"]
            check_eq(found(client, "i", "all=>[KNN 3 @v $v]", *more), wanted, "the nearest")
        reply = client.call("FT.SEARCH", "i", "all", "LIMIT", 0, count)
        check_error(reply, "ERR the results have more than", "all documents at once")


@long("src/model/index/derive.c")
def test_a_long_key_with_many_words_fits_into_memory():
    with contained([256], 1) as cluster, cluster.nodes[0].client(60) as client:
        send(client, ["FT.CREATE i SCHEMA t TEXT", "HSET short t w1"])
        send(client, [("HSET", "k" * 4000, "t", " ".join(f"w{i}" for i in range(60_000)))])
        wait_built(client, "i")
        check("short" in found(client, "i", "w1"), "the other document")


def check_index_is_kept(commands):
    with contained([256], 1) as cluster, cluster.nodes[0].client(200) as client:
        send(client, ["FT.CREATE i SCHEMA t TEXT"])
        for some in commands:
            send(client, some)
            wait_built(client, "i")
        said = Path(cluster.nodes[0].output).read_text()
        check("index_rebuilt" not in said, "the index was built anew")


def words(first, count):
    return " ".join(f"w{number % 50_000:x}" for number in range(first, first + count))


@long("src/model/index/indexes.c")
def test_a_bulk_of_writes_keeps_the_index():
    check_index_is_kept([[("HSET", f"{i:064}", "t", words(i * 200, 200)) for i in range(4000)]])


@long("src/model/index/indexes.c")
def test_a_bulk_of_deletions_keeps_the_index():
    writes = [[("HSET", i, "t", words(i * 5000, 5000))] for i in range(150)]
    check_index_is_kept([*writes, [("DEL", i) for i in range(150)]])


@long("src/model/index/derive.c")
def test_a_kill_amid_rows_that_are_stored_ahead():
    """The deletion waits behind them, so the kill may or may not undo it."""
    writes = [("HSET", i, "t", "all " + words(i * 4000, 4000)) for i in range(200)]
    for seconds in 0.5, 1.5:
        with contained([256], 1) as cluster:
            node = cluster.nodes[0]
            with node.client(200) as client:
                send(client, ["FT.CREATE i SCHEMA t TEXT"])
                wait_built(client, "i")
                send(client, ["MULTI", *writes, "EXEC"])
                client.send(client.encode("DEL", *range(1, 200, 2)))
                time.sleep(seconds)
                node.kill()
            with node.start().client(200) as client:
                wait_built(client, "i")
                wanted = sorted(key.decode() for key in client.call("KEYS", "[0-9]*"))
                check(len(wanted) in (100, 200), f"{len(wanted)} keys")
                check_eq(found(client, "i", "all"), wanted, f"after {seconds} s")
                check_eq(found(client, "i", "*"), wanted, f"all after {seconds} s")
                check_eq(int(index_info(client, "i")["num_docs"]), len(wanted), "num_docs")


@long("src/gateway/search/gather.c")
def test_a_late_page_needs_no_room_for_earlier_ones():
    for groups in 1, 4:
        with contained([256], groups) as cluster, cluster.nodes[0].client(60) as client:
            send(client, ["FT.CREATE i SCHEMA n NUMERIC"])
            send(client, [("HSET", n, "n", n, "pad", "x" * 10_000) for n in range(3000)])
            total, hits = search(client, "i", "*", "SORTBY", "n", "LIMIT", 2999, 1)
            check_eq([total, *dict(hits)], [3000, "2999"], "the last page")


@long("src/model/index/find.c")
def test_a_document_with_many_matching_terms_is_judged_once():
    with Server().start().client() as client:
        send(client, ["FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC"])
        send(client, [("JSON.SET", "k", "$", '{"n":%s}' % list(range(100_000)))])
        wait_built(client, "i")
        check_eq(found(client, "i", "@n:[0 +inf]"), ["k"], "the document")


@long("src/model/query/query_match.c")
def test_a_search_that_has_timed_out_frees_its_worker():
    node = Server(node_options=["--request-timeout", "1000"]).start()
    with node.client() as client:
        send(client, ["FT.CREATE i SCHEMA t TEXT"])
        send(client, [("HSET", "k", "t", " ".join(f"word{i}" for i in range(100_000)))])
        wait_built(client, "i")
        client.call("FT.SEARCH", "i", "|".join(f"%%%wordxyzw{i}%%%" for i in range(8000)))

    def is_idle():
        before = node.cpu_seconds()
        time.sleep(0.5)
        return node.cpu_seconds() - before < 0.1

    wait_until(is_idle, 10, "the node is idle")
    check_eq(node.stop(), 0, "the exit status")


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
