"""The backups that earlier builds have written, and a description of keys that fits any server."""

import hashlib
import json
import subprocess
from pathlib import Path
from typing import Any

from cluster import as_dict
from lib import BINARY, Client, check, check_eq
from released import DATABASES, FOLDER, READS, as_json
from released_state import done

SAMPLES = FOLDER / "backups"
KEY = SAMPLES / "key"
VERB_SECONDS = 300
STREAM = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "entries"]
GROUP = ["name", "last-delivered-id", "entries-read", "pending"]
CONSUMER = ["name", "seen-time", "pending"]

Keys = dict[str, str]


def verb(*words: Any, status: int = 0, says: str = "", **how: Any) -> bytes:
    """Runs the program, and returns its standard output."""
    how = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **how}
    ended = subprocess.run([BINARY, *map(str, words)], timeout=VERB_SECONDS, **how)
    output: bytes = ended.stdout or b""
    said = (output + (ended.stderr or b"")).decode("latin-1")
    check_eq(ended.returncode, status, f"{words} said {said[-500:]!r}; its status")
    check(says in said, f"{words} said {said[-500:]!r}, not {says!r}")
    return output


def digest(value: Any) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:16]


def value_of(client: Client, kind: str, key: bytes) -> Any:
    if kind == "stream":
        stream = as_dict(done(client, "XINFO", "STREAM", key, "FULL", "COUNT", 0))
        parts = [stream[name] for name in STREAM]
        for group in map(as_dict, stream["groups"]):
            parts += [group[name] for name in GROUP]
            parts += [as_dict(one)[name] for one in group["consumers"] for name in CONSUMER]
        return parts
    value = as_json(kind, done(client, READS[kind][0], key, *READS[kind][1:]))
    return list(zip(value[::2], map(float, value[1::2]))) if kind == "zset" else value


def describe(client: Client) -> Keys:
    """Each key has its type, its expiry and a digest. Fields that expire have an entry more."""
    keys = {}
    for database in reversed(range(DATABASES)):
        done(client, "SELECT", database)
        for key in done(client, "KEYS", "*"):
            kind, ends = client.pipeline([("TYPE", key), ("PEXPIRETIME", key)])
            name = f"{database} {key.decode('latin-1')}"
            keys[name] = f"{kind} {ends} {digest(value_of(client, kind, key))}"
            if kind == "hash":
                fields = sorted(done(client, "HKEYS", key))
                times = client.call("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
                if isinstance(times, list) and max(times) > 0:
                    keys[f"fields of {name}"] = digest(times)
    return keys


def check_keys(client: Client, wanted: Keys) -> None:
    check_eq(sorted(describe(client).items() ^ wanted.items()), [], "keys that differ")


def contents_of(folder: Path) -> Any:
    return json.loads((folder / "contents.json").read_text())
