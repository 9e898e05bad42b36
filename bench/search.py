#!/usr/bin/env python3
"""Indexes on one node: what a search costs among more documents, what writes pay, and vectors.

    bench/run search [--seconds 4] [--repeats 3] [--only TEXT]

It needs NumPy, which gets one thread as a search does. The last lines name what is missed.
"""

import argparse
import importlib
import os
import socket
import statistics
import time
from typing import Any

from goals import KEY_BLANK, Client, Drawn, Goal, Load, Loaded, pairwise, request, run_all
from goals import save_units
from lib import Dougong, Report, System, joined, run_bench, running

SIZES = {"few": 100_000, "many": 1_000_000}
HITS = 10
WRITTEN_KEYS = 100_000
VECTORS = 100_000
DIMENSIONS = 768
VECTORS_AT_ONCE = 500
QUERIES = 10
NUMPY_TIMES_MAX = 2.0
NOTE = ("note", "n" * 60)
FIELDS = ("colour", "c??", "price", "??????", "owner", "u?????", *NOTE)
INDEXED = "colour TAG price NUMERIC owner TAG"


def search_in(name: str) -> Drawn:
    words = ("FT.SEARCH", name, "@tag:{" + KEY_BLANK + "}")
    return Drawn(f"ten hits among {SIZES[name]:,}", words, SIZES[name] // HITS, clients=4)


def write_to(name: str) -> Drawn:
    return Drawn(f"HSET, {name}", ("HSET", f"{name}:{KEY_BLANK}", *FIELDS), WRITTEN_KEYS)


GOALS = [
    Goal(search_in("many"), search_in("few"), "cpu_us", 1.5),
    Goal(write_to("indexed"), write_to("plain"), "rate", 0.5),
]


class Connection:
    def __init__(self, system: System) -> None:
        link = socket.create_connection(("127.0.0.1", system.servers[0].port))
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = link.makefile("rwb")

    def send(self, *words: object) -> None:
        parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        self.file.write(b"*%d\r\n" % len(parts))
        self.file.writelines(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)

    def take(self) -> Any:
        self.file.flush()
        line = self.file.readline()
        if line.startswith(b"*"):
            return [self.take() for _ in range(int(line[1:]))]
        if line.startswith(b"$"):
            return None if line.startswith(b"$-") else self.file.read(int(line[1:]) + 2)[:-2]
        if line[:1] not in (b"+", b":"):
            raise RuntimeError(f"the reply is {line!r}")
        return line[1:-2]

    def call(self, *words: object) -> Any:
        self.send(*words)
        return self.take()

    def create(self, name: str, schema: str) -> None:
        self.call("FT.CREATE", name, "PREFIX", 1, f"{name}:", "SCHEMA", *schema.split())


def load_documents(system: System, client: Client, name: str) -> None:
    """Those that share a tag are written far apart."""
    connection, size = Connection(system), SIZES[name]
    connection.create(name, "tag TAG number NUMERIC")
    sets = (
        request("HSET", f"{name}:{i}", "tag", f"{i % (size // HITS):012d}", "number", i, *NOTE)
        for i in range(size)
    )
    client.send(system, Load(name, "", 50, 16), size, save_units(name, sets), "in-order")
    if int(connection.call("FT.SEARCH", name, "@tag:{" + "0" * 12 + "}")[0]) != HITS:
        raise RuntimeError(f"a tag of {name} has not {HITS} hits")


def measure_goals(system: System, goals: list[Goal], options: argparse.Namespace) -> Report:
    client = Client(options.seconds)
    for name in SIZES if GOALS[0] in goals else ():
        load_documents(system, client, name)
    Connection(system).create("indexed", INDEXED)
    for name in ("indexed", "plain") if GOALS[1] in goals else ():
        client.draw(system, write_to(name)._replace(order="shuffled", pipeline=10), WRITTEN_KEYS)
    return pairwise(goals, run_all([Loaded(system, client)], goals, options))


def measure_vectors(system: System, options: argparse.Namespace) -> Report:
    os.environ["OPENBLAS_NUM_THREADS"] = "1"
    try:
        numpy = importlib.import_module("numpy")
    except ImportError as error:
        raise RuntimeError("the vectors need NumPy (python3-numpy)") from error
    draw = numpy.random.default_rng(1)
    matrix = draw.standard_normal((VECTORS, DIMENSIONS), dtype=numpy.float32)
    connection = Connection(system)
    connection.create("near", f"v VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC IP")
    for first in range(0, VECTORS, VECTORS_AT_ONCE):
        for i in range(first, first + VECTORS_AT_ONCE):
            connection.send("HSET", f"near:{i}", "v", matrix[i].tobytes())
        for _ in range(VECTORS_AT_ONCE):
            connection.take()
    system.settle()
    times = []
    for query in draw.standard_normal((QUERIES * options.repeats, DIMENSIONS), dtype=numpy.float32):
        words = f"*=>[KNN {HITS} @v $v]", "PARAMS", 2, "v", query.tobytes(), "NOCONTENT"
        started = time.perf_counter()
        found = connection.call("FT.SEARCH", "near", *words, "DIALECT", 2)[1:]
        between = time.perf_counter()
        nearest = numpy.argpartition(-(matrix @ query), HITS)[:HITS]
        times.append((between - started, time.perf_counter() - between))
        if set(found) != {b"near:%d" % i for i in nearest}:
            raise RuntimeError("NumPy finds other vectors")
    ratio = statistics.median(own / theirs for own, theirs in times)
    line = (
        f"The {HITS} nearest of {VECTORS:,} vectors of {DIMENSIONS} floats take "
        f"{statistics.median(own for own, _ in times) * 1e3:.0f} ms, {ratio:.2f} times as long as "
        f"in NumPy (at most {NUMPY_TIMES_MAX}). The first search takes {times[0][0] * 1e3:.0f} ms."
    )
    return ["", line], [f"- {line}"] if ratio > NUMPY_TIMES_MAX else []


def measure(options: argparse.Namespace) -> Report:
    kind = type("Cached", (Dougong,), {"more": ("--cache-memory", "1gb")})
    goals = [goal for goal in GOALS if options.only in goal.cell.name]
    reports = []
    if goals:
        with running((kind,), 1) as (system,):
            reports.append(measure_goals(system, goals, options))
    if options.only in "vectors":
        with running((kind,), 1) as (system,):
            reports.append(measure_vectors(system, options))
    return joined(reports)


if __name__ == "__main__":
    run_bench("Search", "search", __doc__, measure)
