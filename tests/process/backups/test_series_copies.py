#!/usr/bin/env python3
"""Time series go through backups, standbys and imports, and no dump drops one in silence."""

from pathlib import Path
from typing import Any

import helpers  # noqa: F401
from backups.test_replay import AT_ONCE, Source, Tool, new_node, standby
from lib import check, check_eq, long, run, temp_dir, wait_until
from loads import empty, settled
from members import SETTLE_SECONDS, Member, Members, check_says
from released_backups import verb
from released_state import done
from series_master import DATABASES, SeriesMaster

WATCHDOG_SECONDS = 300
SOURCES = "src/program/migrate/", "src/model/keyspace/timeseries/"
SIZES = "memoryUsage", "chunkCount"
QUERY = "TS.MRANGE - + WITHLABELS FILTER kind=(raw,mean)".split()
# Each rule has an open bucket with several samples, and IGNORE would drop some samples of "calm".
FIRST = [
    "TS.CREATE raw DUPLICATE_POLICY SUM CHUNK_SIZE 128 LABELS kind raw site 1",
    "TS.CREATE mean ENCODING UNCOMPRESSED LABELS kind mean",
    "TS.CREATE total RETENTION 500",
    "TS.CREATERULE raw mean AGGREGATION avg 100",
    "TS.CREATERULE raw total AGGREGATION sum 70 5",
    *(f"TS.ADD raw {time} {time / 7}" for time in range(0, 2050, 10)),
    "TS.CREATE calm DUPLICATE_POLICY LAST LABELS kind raw",
    "TS.CREATE count",
    "TS.CREATERULE calm count AGGREGATION count 1000",
    "TS.MADD calm 1 5 calm 2 5 calm 3 5.1",
    "TS.ALTER calm IGNORE 10 0.5",
    "TS.CREATE empty",
    "TS.CREATE gone LABELS kind raw",
    "PEXPIREAT calm 4000000000000",
    "SET plain 1",
    *(f"TS.ADD {key} 1 1" for key in ("renamed", "deleted", "replaced", "moved")),
    "SELECT 5",
    "TS.ADD raw 9223372036854775807 1e21 LABELS kind raw",
    "SELECT 0",
]
SECOND = [
    "TS.ADD raw 2040 1",
    "TS.ADD raw 15 3",
    "TS.DEL raw 300 450",
    "TS.MADD raw 2110 1 raw 2120 2 absent 1 1",
    "TS.ADD plain 1 1",
    "TS.ADD clock * 1 LABELS kind raw",
    "TS.INCRBY counter 2",
    "TS.INCRBY counter 3",
    "TS.ALTER empty LABELS kind mean",
    "RENAME renamed other",
    "COPY other twin",
    "MOVE moved 5",
    "DEL deleted gone",
    "SET replaced text",
    "PEXPIREAT counter 4000000000000",
]
LAST = "TS.ADD raw 3000 1", "TS.ADD calm 4 5.2", "TS.ADD calm 2000 9"


def described(info: list[Any]) -> dict[str, Any]:
    return {name: value for name, value in zip(info[::2], info[1::2]) if name not in SIZES}


def contents(node: Member) -> dict[Any, Any]:
    found: dict[Any, Any] = {}
    with node.client(SETTLE_SECONDS) as client:
        for database in DATABASES:
            done(client, "SELECT", database)
            found[database] = settled(client, *QUERY)
            for key in settled(client, "KEYS", "*"):
                value = [settled(client, "PEXPIRETIME", key)]
                if settled(client, "TYPE", key) == "TSDB-TYPE":
                    value.append(described(settled(client, "TS.INFO", key)))
                    value.append(settled(client, "TS.RANGE", key, "-", "+", "LATEST"))
                else:
                    value.append(settled(client, "GET", key))
                found[database, key] = value
    return found


def check_same(node: Member, source: Member) -> None:
    got, wanted = contents(node), contents(source)
    check_eq(got.keys() ^ wanted.keys(), set(), "keys that only one side has")
    for key, value in wanted.items():
        check_eq(got[key], value, f"the value of {key}")


def send(node: Member, commands: Any) -> None:
    with node.client(SETTLE_SECONDS) as client:
        client.pipeline([command.split() for command in commands])


def check_goes_on(node: Member, source: Member) -> None:
    """The buckets that were open are closed alike, and reach the destination's own row."""
    check_same(node, source)
    for each in node, source:
        send(each, LAST)
    check_same(node, source)
    check_eq(node.call("TS.RANGE", "count", "-", "+"), [[0, "3"]], "the bucket that was open")
    buckets = node.call("TS.RANGE", "mean", "-", "+")

    def is_delivered() -> bool:
        done(node, "COPY", "mean", "stored", "REPLACE")
        return bool(node.call("TS.RANGE", "stored", "-", "+") == buckets)

    wait_until(is_delivered, SETTLE_SECONDS, "the courier")
    node.verb("verify")


def add_long_series(node: Member, count: int) -> None:
    with node.client(SETTLE_SECONDS) as client:
        done(client, "TS.CREATE", "long")
        for at in range(0, count, 4096):
            done(client, "TS.MADD", *(w for t in range(at, at + 4096) for w in ("long", t, t / 3)))


def test_a_backup_is_verified_and_restored() -> None:
    source, node, file = new_node(4), new_node(3), Path(temp_dir(), "backup")
    send(source, FIRST + SECOND)
    add_long_series(source, 8192)
    source.verb("backup", file)
    verb("backup", "--verify", file)
    node.verb("restore", file, *AT_ONCE)
    check_goes_on(node, source)


def keep_a_standby(count: int) -> None:
    source, node = Source(Members(count, 4)), empty(count, 3).nodes[0]
    send(source.node, FIRST)
    with source.followed(), standby(node, source.folder):
        for step, commands in enumerate(([], SECOND)):
            send(source.node, [*commands, f"SET step {step}"])
            wait_until(lambda: node.call("GET", "step") == b"%d" % step, SETTLE_SECONDS, "a delta")
            check_same(node, source.node)
    verb("backup", "--verify", source.folder)
    node.verb("restore", source.folder, "--promote", *AT_ONCE)
    check_goes_on(node, source.node)


def test_a_standby_answers_queries_and_goes_on_when_promoted() -> None:
    keep_a_standby(1)


@long(*SOURCES)
def test_a_standby_of_three_nodes_does_so_too() -> None:
    keep_a_standby(3)


def test_no_dump_is_written_before_each_series_is_named() -> None:
    source, node, folder = new_node(), new_node(), Path(temp_dir())
    send(source, ["TS.ADD first 1 1", "SET plain 1", "SELECT 5", "TS.CREATE second"])
    add_long_series(source, 8192)
    done(source, "SET", "large", "x" * 1_000_000)
    source.verb("backup", folder / "backup")
    for name in '"first" of database 0', '"second" of database 5', "--skip":
        check_eq(verb("export", folder / "backup", "-", status=1, says=name), b"", "the output")
    verb("export", folder / "backup", folder / "dump", status=1, says="(3 in all)")
    check_eq([path.name for path in folder.iterdir()], ["backup"], "the files")
    verb("export", folder / "backup", folder / "dump", "--skip", says="left out: time series (3)")
    node.verb("import", folder / "dump")
    check_eq(sorted(node.call("KEYS", "*")), [b"large", b"plain"], "the keys of the dump")
    with source.client(SETTLE_SECONDS) as client:
        done(client, "REPLCONF", "rdb-only", 1)
        client.send(client.encode("SYNC"))
        line = client.socket.makefile("rb")
        said = next(text for text in line if text.strip()).decode()
        check_says(said, "-ERR no dump", 'the time series "', "--skip")


def new_master() -> SeriesMaster:
    master = SeriesMaster(new_node(1))
    master.write(*FIRST)
    return master


def following(node: Member, master: SeriesMaster) -> Tool:
    tool = Tool(node.verb_words("import", "--follow", master.address))
    tool.wait_said("up to date")
    return tool


def switch(node: Member, master: SeriesMaster, *more: str, status: int = 0) -> str:
    return node.verb("import", "--follow", master.address, "--switch", *more, status=status)


def test_a_series_in_a_file_is_named_and_can_be_skipped() -> None:
    node, file = new_node(), Path(temp_dir(), "dump.rdb")
    file.write_bytes(new_master().dump())
    check_says(node.verb("import", file, status=1), '"raw" of database 5', "--follow", "--skip")
    check_eq(node.call("DBSIZE"), 0, "the keys of the open cluster")
    node.verb("import", file, "--skip")
    check_eq(node.call("KEYS", "*"), [b"plain"], "the other keys")


def test_series_come_from_a_running_master() -> None:
    master, node = new_master(), new_node(4)
    add_long_series(master.store, 32768)
    with following(node, master) as tool:
        tool.wait_said("copied only by --switch")
        master.write(*SECOND)
        check_says(switch(node, master), "its time series are stored: 13", "switched")
    check_eq(master.acknowledged, 0, "what WAIT counts while the copy has no series")
    check_goes_on(node, master.store)


def test_no_flush_for_a_user_who_could_not_follow_the_documents() -> None:
    master, node = new_master(), new_node()
    master.write("JSON.SET document $ [1]")
    done(node, "SET", "kept", 1)
    done(node, *"ACL SETUSER mover on nopass ~* +@all -json.arrappend -bf.add".split())
    words = "import", "--follow", master.address, "--flush", "--user", "mover", "--pass", "any"
    said = node.verb(*words, status=1)
    check(said.count("cannot send") == 1 and "json.arrappend" in said, said)
    check_eq(node.call("GET", "kept"), b"1", "the key")


def test_a_later_run_finds_the_series_and_those_that_no_command_names() -> None:
    master, node = new_master(), new_node()
    asked: list[list[bytes]] = []

    def note(words: list[bytes], reply: Any) -> Any:
        asked.append(words[:2])
        return reply

    master.meddle = note
    with following(node, master):
        pass
    with following(node, master):
        master.write("SELECT 5", "FLUSHDB", "SELECT 0", "TS.CREATE young", "RENAME moved zulu")
        send(master.store, ["TS.CREATE default", "TS.CREATERULE young default AGGREGATION max 10"])
        master.write("TS.ADD young 1 4", "TS.ADD young 11 5")
        wait_until(lambda: [b"DUMP", b"zulu"] in asked, SETTLE_SECONDS, "a look at the new name")
        switch(node, master)
    check_goes_on(node, master.store)


def test_a_write_that_ends_the_pause_is_not_lost() -> None:
    master, node = new_master(), new_node()
    late = ["TS.ADD raw 2045 7"]

    def write_once(words: list[bytes], reply: Any) -> Any:
        if words[:2] == [b"TS.RANGE", b"total"] and late:
            master.write("TS.DEL total 0 1900", late.pop())
        return reply

    master.meddle = write_once
    check_says(switch(node, master), "letting the source write again", "switched")
    check_goes_on(node, master.store)


def test_a_series_may_expire_amid_the_pause() -> None:
    master, node = new_master(), new_node()
    info = master.info()
    is_gone = []

    def expire(words: list[bytes], reply: Any) -> Any:
        if words[:2] == [b"TS.INFO", b"deleted"]:
            is_gone.append(master.store.call("DEL", "deleted"))
        return info if words[0] == b"INFO" else reply

    master.meddle = expire
    switch(node, master)
    check_eq(is_gone, [1], "the expiry")
    check_same(node, master.store)


def test_what_a_series_cannot_have_here_is_named() -> None:
    master, node = new_master(), new_node()

    def spoil(words: list[bytes], reply: Any) -> Any:
        if words[:2] == [b"TS.INFO", b"calm"]:
            reply[reply.index("rules") + 1][0][2] = "TWA"
        if words[:2] == [b"TS.INFO", b"empty"]:
            reply[reply.index("labels") + 1] = [[b"RETENTION", b"5"]]
        return [[1, "1"], [2, "nan"]] if words[:2] == [b"TS.RANGE", b"moved"] else reply

    master.meddle = spoil
    check_says(switch(node, master, status=1), 'from "calm" to "count"', '"empty"', "(2 in all)")
    check(not master.is_paused, "the source writes again")
    check_says(switch(node, master, "--skip"), '"moved"', "not a finite number", "switched")
    check_eq(node.call("EXISTS", "empty", "moved"), 0, "the series that are left out")
    check_eq(described(node.call("TS.INFO", "calm"))["rules"], [], "the rules of the other")
    check_eq(len(node.call("TS.RANGE", "calm", "-", "+")), 3, "its samples")


def test_the_series_of_a_lost_master_are_named() -> None:
    master, node = new_master(), new_node()
    with following(node, master):
        master.stop()
    check_says(switch(node, master, "--accept-loss"), '"raw" of database 5 is missing')
    check_eq(node.call("KEYS", "*"), [b"plain"], "the keys")


@long(*SOURCES)
def test_thousands_of_rules_come_to_three_nodes() -> None:
    master, node = new_master(), empty(3, 8).nodes[0]
    rule = "TS.CREATE s#,TS.CREATE d#,TS.CREATERULE s# d# AGGREGATION sum 10,TS.MADD s# 1 # s# 11 1"
    send(master.store, [c for i in range(2500) for c in rule.replace("#", str(i)).split(",")])
    switch(node, master)
    check_goes_on(node, master.store)


if __name__ == "__main__":
    run(
        [
            test_a_backup_is_verified_and_restored,
            test_a_standby_answers_queries_and_goes_on_when_promoted,
            test_a_standby_of_three_nodes_does_so_too,
            test_no_dump_is_written_before_each_series_is_named,
            test_a_series_in_a_file_is_named_and_can_be_skipped,
            test_series_come_from_a_running_master,
            test_no_flush_for_a_user_who_could_not_follow_the_documents,
            test_a_later_run_finds_the_series_and_those_that_no_command_names,
            test_a_write_that_ends_the_pause_is_not_lost,
            test_a_series_may_expire_amid_the_pause,
            test_what_a_series_cannot_have_here_is_named,
            test_the_series_of_a_lost_master_are_named,
            test_thousands_of_rules_come_to_three_nodes,
        ],
        WATCHDOG_SECONDS,
    )
