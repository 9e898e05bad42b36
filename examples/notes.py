#!/usr/bin/python3
"""Keeps the notes of several users, and finds them by a word or by likeness.

    notes.py add               reads lines of USER NAME TEXT
    notes.py find USER WORD    prints the user's notes with a form of this word
    notes.py like USER TEXT    prints the user's note that is most like this text
"""

import struct
import sys
import zlib
from typing import Any

from nodes import retry
from redis import Redis, ResponseError

DIMENSIONS = 256
SCHEMA = f"""user TAG CASESENSITIVE text TEXT
    vector VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE""".split()
NOTES_SHOWN = 100


def embed(text: str) -> bytes:
    """Counts runs of three letters. A real program would ask a language model."""
    counts = [0] * DIMENSIONS
    for at in range(len(text) - 2):
        counts[zlib.crc32(text[at : at + 3].lower().encode()) % DIMENSIONS] += 1
    return struct.pack(f"<{DIMENSIONS}f", *counts)


def create_index(r: Redis) -> None:
    try:
        r.execute_command("FT.CREATE", "notes", "PREFIX", 1, "note:", "SCHEMA", *SCHEMA)
    except ResponseError as error:
        if str(error) != "Index already exists":
            raise


def add(r: Redis, user: str, name: str, text: str) -> None:
    r.hset(f"note:{user}:{name}", mapping={"user": user, "text": text, "vector": embed(text)})


def search(r: Redis, query: str, user: str, value: str | bytes) -> list[Any]:
    """Input goes into parameters, so that it cannot change the query."""
    options = ["RETURN", 1, "text", "LIMIT", 0, NOTES_SHOWN, "DIALECT", 2]
    params = ["PARAMS", 4, "user", user, "value", value]
    return list(r.execute_command("FT.SEARCH", "notes", query, *options, *params))


def show(query: str, user: str, value: str | bytes) -> None:
    reply = retry(lambda r: search(r, query, user, value))
    for key, (_, text) in zip(reply[1::2], reply[2::2]):
        print(key, text)


match sys.argv[1:]:
    case ["add"]:
        retry(create_index)
        for user, name, text in (line.strip().split(maxsplit=2) for line in sys.stdin):
            retry(lambda r: add(r, user, name, text))
    case ["find", user, word]:
        show("@user:{$user} @text:$value", user, word)
    case ["like", user, text]:
        show("@user:{$user}=>[KNN 1 @vector $value]", user, embed(text))
    case _:
        sys.exit(__doc__)
