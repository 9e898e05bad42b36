"""What released builds left: directories of theirs, what is in them, and the builds themselves.

docs/internals/disk-format.md says what there is, and how the next one is added.
"""

import collections
import json
import re
import struct
import subprocess
import tarfile
from pathlib import Path
from typing import Any, Iterator

from cluster import Cluster, as_dict
from lib import (
    ROOT,
    Client,
    ReplyError,
    Server,
    Skipped,
    check,
    check_eq,
    shorten,
    temp_dir,
    wait_until,
)
from released_state import State, done

FOLDER = ROOT / "tests/released"
LEVEL_HEADER = (ROOT / "src/base/level.h").read_text()
RELEASES = [int(n) for n in re.findall(r"#define LEVELS_RELEASED (.*)", LEVEL_HEADER)[0].split(",")]
FIRST = 0  # the level of the first released build
VERSION_0_1 = 8
VERSION_0_2 = 18
VERSION_0_3 = 24
FIRST_WITH_STATE = 8  # From this level on, directories hold all types and released_state.py's.
FIRST_WITH_TREE = 18  # And from this one streams, fields that expire, split groups and znodes.
BUILD_SECONDS = 600
SKIP_STATUS = 77  # of tools/build-released
DATABASES = 16
LEADER_SECONDS = 20
SPLIT_SECONDS = 60
COUNT_SECONDS = 5

# Log segments, as docs/internals/disk-format.md has them.
SEGMENT_HEADER_BYTES = 4096
BATCH_HEADER_BYTES = 48
RECORD_HEADER_BYTES = 40
RELOCATED_ENTRY = 8

Row = list[Any]  # database, key, type, value, when it ends (milliseconds since 1970) or None
# For each type, the command that reads all of a key, and the words that follow the key.
READS = {
    "string": ["GET"],
    "list": ["LRANGE", "0", "-1"],
    "hash": ["HGETALL"],
    "set": ["SMEMBERS"],
    "zset": ["ZRANGE", "0", "-1", "WITHSCORES"],
}
STREAM = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "entries"]
GROUP = ["name", "last-delivered-id", "entries-read", "pending"]
CONSUMER = ["name", "seen-time", "pending"]


def levels() -> list[int]:
    found = sorted(int(path.parent.name) for path in FOLDER.glob("*/commit"))
    check(found, f"nothing in {FOLDER}")
    return found


def binary_of(level: int) -> str:
    """The released node of that level, built from history where that has it. Each build takes
    minutes, so tests run only the releases."""
    done = subprocess.run(
        [ROOT / "tools/build-released", str(level)],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=BUILD_SECONDS,
    )
    if done.returncode == SKIP_STATUS:
        raise Skipped(f"no released build to test with: {done.stderr.strip()}")
    check(done.returncode == 0, f"tools/build-released {level}: {done.stderr[-2000:]}")
    return done.stdout.strip()


# ---- directories ---------------------------------------------------------------------------------


def unpack(level: int, name: str) -> Path:
    """A fresh copy of what was packed: a directory for each node, 1 and up."""
    folder = Path(temp_dir())
    with tarfile.open(FOLDER / f"{level}/{name}.tar.xz") as packed:
        packed.extractall(folder)
    return folder


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def rename_founders(data: str, founders: str) -> None:
    """DIR/node names the ports of the nodes, also in its map; a test has to take free ones."""
    path = Path(data, "node")
    text = path.read_text()
    body = text.partition("checksum ")[0]
    check_eq(text, f"{body}checksum {crc32c(body.encode()):08x}\n", f"{path}: checksum")
    before = re.search(r"(?m)^founders (.*)$", body)[1]
    renamed = dict(zip(before.split(","), founders.split(",")))
    body = re.sub(r"[\d.]+:\d+", lambda found: renamed.get(found[0], found[0]), body)
    path.write_text(f"{body}checksum {crc32c(body.encode()):08x}\n")


def open_cluster(folder: Path) -> Cluster:
    """A cluster on the directories in a folder; nothing is started."""
    identity = Path(folder, "1/node").read_text()
    groups = int(re.search(r"(?m)^groups (\d+)$", identity)[1])
    cluster = Cluster(count=len(list(folder.glob("*/node"))), groups=groups)
    founders = ",".join(f"127.0.0.1:{node.port + 10000}" for node in cluster.nodes)
    for node in cluster.nodes:
        node.data = str(folder / str(node.number))
        rename_founders(node.data, founders)
    return cluster


def batch_ends(segment: bytes) -> Iterator[int]:
    """Each batch names its segment, unlike the old ones that follow in a recycled file."""
    at = SEGMENT_HEADER_BYTES
    yield at
    while segment[at : at + 4] == b"DBat" and segment[at + 32 : at + 40] == segment[16:24]:
        at += BATCH_HEADER_BYTES + struct.unpack_from("<I", segment, at + 16)[0]
        yield at


def kinds_in_log(data: str) -> collections.Counter[int]:
    """How many records of which kind the log holds."""
    found: collections.Counter[int] = collections.Counter()
    for path in Path(data, "log").glob("*.log"):
        try:
            segment = path.read_bytes()
        except FileNotFoundError:
            continue  # A running node has just recycled it.
        ends = list(batch_ends(segment))
        for at, end in zip(ends, ends[1:]):
            at += BATCH_HEADER_BYTES
            while at < end:
                payload, _, kind = struct.unpack_from("<IHB", segment, at + 8)
                found[kind] += 1
                at += (RECORD_HEADER_BYTES + payload + 7) // 8 * 8
    return found


# ---- damage ----------------------------------------------------------------------------------


def flip(path: Path, *places: int) -> None:
    data = bytearray(path.read_bytes())
    for at in places:
        data[at] ^= 1
    path.write_bytes(data)


def damage_identity(data: str) -> None:
    """One digit of the node's id."""
    flip(Path(data, "node"), len("dougong 3\nnode "))


def damage_log(data: str) -> None:
    """One byte of its oldest record, behind which many others stand."""
    at = SEGMENT_HEADER_BYTES + BATCH_HEADER_BYTES + RECORD_HEADER_BYTES
    flip(min(Path(data, "log").glob("*.log")), at)


def damage_tables(data: str) -> None:
    """One byte in each block of all of them."""
    for path in Path(data, "store").glob("*.sst"):
        flip(path, *range(100, path.stat().st_size, 4096))


# ---- what is in them -----------------------------------------------------------------------------


def scan(client: Client) -> Iterator[bytes]:
    cursor = b"0"
    while True:
        cursor, keys = client.call("SCAN", cursor, "COUNT", "1000")
        yield from keys
        if cursor == b"0":
            return


def counts(client: Client, database: int) -> tuple[int, ...]:
    """Keys as the cluster counts them; as this node does; its `expires` and `subexpiry`."""
    text = client.call("INFO", "keyspace").decode()
    own = re.search(rf"db{database}:keys=(\d+),expires=(\d+)(?:.*subexpiry=(\d+))?", text)
    return client.call("DBSIZE"), *map(int, own.groups("0") if own else ("0", "0", "0"))


def read_command(kind: str, key: bytes) -> tuple[Any, ...]:
    if kind == "stream":
        return ("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    return (READS[kind][0], key, *READS[kind][1:])


def stream_parts(reply: Any) -> list[Any]:
    """All of a stream that does not depend on how it is stored."""
    stream = as_dict(reply)
    parts = [stream[name] for name in STREAM]
    for group in map(as_dict, stream["groups"]):
        parts += [group[name] for name in GROUP]
        parts += [as_dict(one)[name] for one in group["consumers"] for name in CONSUMER]
    return parts


def add_field_ends(client: Client, key: bytes, pairs: list[list[Any]]) -> None:
    """A field that expires gets the time behind its value. Older builds have no such fields."""
    fields = [field.encode("latin-1") for field, _ in pairs]
    ends = client.call("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
    for pair, end in zip(pairs, [] if isinstance(ends, ReplyError) else ends):
        pair += [end] if end > 0 else []


def expiry_counts(rows: list[Row]) -> list[tuple[int, int]]:
    """What INFO says with tallies, and what it says at the levels that have none."""
    own = {row[1] for row in rows if row[4] is not None}
    hashes = {row[1] for row in rows if row[2] == "hash" and any(len(p) > 2 for p in row[3])}
    return [(len(own), len(hashes)), (len(own | hashes), 0)]


def as_json(kind: str, reply: Any) -> Any:
    """The value of a key. Hashes and sets have no order, so they are sorted."""
    if kind == "string":
        return reply.decode("latin-1")
    if kind == "stream":
        return json.loads(json.dumps(stream_parts(reply), default=lambda b: b.decode("latin-1")))
    words = [word.decode("latin-1") for word in reply]
    if kind == "hash":
        return sorted(map(list, zip(words[::2], words[1::2])))
    return sorted(words) if kind == "set" else words


def read_rows(client: Client, is_all_here: bool = True) -> list[Row]:
    """Everything a node shows, in an order of its own; its counts must come to the same: keys that
    have just ended are counted until they are deleted, and a node may be a moment behind."""
    rows: list[Row] = []
    for database in range(DATABASES):
        check_eq(client.call("SELECT", database), "OK", "SELECT")
        keys = sorted(scan(client))
        kinds, ends = [client.pipeline([(w, key) for key in keys]) for w in ("TYPE", "PEXPIRETIME")]
        values = client.pipeline(list(map(read_command, kinds, keys)))
        for key, kind, value, end in zip(keys, kinds, values, ends):
            check(not isinstance(value, ReplyError), f"{kind} {key!r}: {value}")
            name = key.decode("latin-1")
            rows.append([database, name, kind, as_json(kind, value), None if end == -1 else end])
            if kind == "hash":
                add_field_ends(client, key, rows[-1][3])
        expiring = expiry_counts([row for row in rows if row[0] == database])
        known = None if is_all_here else 1
        wanted = [(len(keys), len(keys), *pair)[:known] for pair in expiring]
        wait_until(
            lambda: counts(client, database)[:known] in wanted,
            COUNT_SECONDS,
            f"the counts of database {database} are among {wanted}",
        )
    client.call("SELECT", "0")
    return rows


def read_changes(client: Client, position: str) -> list[int]:
    """Returns a checksum of each change behind the position. Groups have no order among them."""
    found: list[int] = []
    while True:
        reply = done(client, "CHANGES.READ", position, "COUNT", 1000, "BLOCK", 500)
        if not reply[2]:
            return sorted(found)
        position = reply[0]
        found += [crc32c(repr(change).encode()) for change in reply[2]]


def wanted_rows(level: int, name: str) -> list[Row]:
    lines = (FOLDER / f"{level}/{name}.txt").read_text().splitlines()
    return [json.loads(line) for line in lines]


def wanted_states(level: int, name: str) -> list[State]:
    if level < FIRST_WITH_STATE:
        return []
    states: list[State] = json.loads((FOLDER / f"{level}/{name}.json").read_text())
    return states


def check_rows(got: list[Row], wanted: list[Row], what: str) -> None:
    more = [row for row in got if row not in wanted]
    less = [row for row in wanted if row not in got]
    check(not more and not less, f"{what}: missing {shorten(less)}, not wanted {shorten(more)}")
    check_eq(len(got), len(wanted), f"{what}: keys")


# ---- nodes that serve ----------------------------------------------------------------------------


def wait_leaders(cluster: Cluster, seconds: float = LEADER_SECONDS) -> None:
    """Without writing a key."""

    def knows_all(node: Server) -> bool:
        check(node.is_running(), f"node ended: {node.said()}")
        try:
            rows = cluster.rows(node, "GROUPS")
            return len(rows) > cluster.groups and all(row["leader"] for row in rows)
        except (OSError, EOFError, AssertionError):  # With users, it first needs a majority.
            return False

    for node in cluster.nodes:
        wait_until(lambda: knows_all(node), seconds, f"node {node.number} knows all leaders")


def slots_of_groups(client: Client) -> list[str]:
    return [as_dict(row)["slots"].decode() for row in client.call("DOUGONG", "GROUPS")]


def split(client: Client, group: int) -> None:
    def leaders() -> list[int]:
        return [as_dict(row)["leader"] for row in client.call("DOUGONG", "GROUPS")]

    def is_planned() -> bool:
        return isinstance(client.call("DOUGONG", "SPLIT", group), list)

    before = len(leaders())
    wait_until(is_planned, SPLIT_SECONDS, "a plan")
    wait_until(lambda: sum(map(bool, leaders())) > before, SPLIT_SECONDS, "the child has a leader")


def prepared(client: Client) -> list[dict[str, Any]]:
    """One for each group that has voted and waits for the outcome."""
    rows = [as_dict(row) for row in client.call("DOUGONG", "TRANSACTIONS")]
    return [row for row in rows if row["state"] == b"prepared"]
