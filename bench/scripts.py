#!/usr/bin/env python3
"""Lua scripts on three nodes, beside redis-server with two replicas, checked against the ratios.

    bench/run scripts [--seconds 4] [--repeats 3] [--only TEXT]

Every call must do its work: each run checks afterwards that all its locks are gone, or all its jobs
active. The last lines name what is missed. A whole run is saved in build/bench-results.
"""

import argparse
import hashlib
import struct
from collections.abc import Iterable

from goals import AnyCell, Client, Goal, Load, Loaded, request
from large_objects import compare, converse, fill, integer, running
from lib import FOLDER, Dougong, Figures, run_bench
from run import Redis

REQUIRED = 0.6
OK = b"+OK\r\n"
TOKEN = "0123456789abcdef" * 2
HELD_MS = 3_600_000
PIPELINE = 1000
QUEUE_KEYS = ("list:waiting", "list:active", "deadlines")

# This is the script of python3-redis.
RELEASE_TEXT = """
    local token = redis.call('get', KEYS[1])
    if not token or token ~= ARGV[1] then
        return 0
    end
    redis.call('del', KEYS[1])
    return 1
"""
TAKE_TEXT = """
    local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
    if job then
        redis.call('HSET', KEYS[3], job, ARGV[1])
    end
    return job
"""

RELEASE = Load("release of a held lock, 50 clients", "release", 50, 1)
PAIR = Load("SET NX PX and its release in one write, 50 clients", "pair", 50, 1)
TAKE = Load("take and mark active, one queue, 100 clients", "take", 100, 1)
GOALS = [
    Goal(RELEASE, "redis", "rate", REQUIRED),
    Goal(TAKE, "redis", "rate", REQUIRED),
    Goal(PAIR, "redis", "rate", None),
]


def digest(text: str) -> str:
    return hashlib.sha1(text.encode()).hexdigest()


def acquisition(number: int) -> bytes:
    return request("SET", f"lock:{number}", TOKEN, "NX", "PX", HELD_MS)


def release(number: int) -> bytes:
    return request("EVALSHA", digest(RELEASE_TEXT), 1, f"lock:{number}", TOKEN)


class Scripted(Loaded):
    """Before a run it adds what the run takes, since a script that finds nothing writes nothing."""

    def load_scripts(self) -> None:
        for text in (RELEASE_TEXT, TAKE_TEXT):
            reply = f"$40\r\n{digest(text)}\r\n".encode()
            converse(self.system, [(request("SCRIPT", "LOAD", text), reply)])

    def expect(self, number: int, *words: object) -> None:
        converse(self.system, [(request(*words), integer(number))])

    def send(self, load: Load, count: int, units: Iterable[bytes], replies: int = 1) -> Figures:
        path = FOLDER / "units"
        path.write_bytes(b"".join(struct.pack("=II", len(u), replies) + u for u in units))
        return self.client.send(self.system, load, count, str(path), "in-order")

    def take_jobs(self, count: int) -> Figures:
        waiting, active, deadlines = QUEUE_KEYS
        fill(self.system, waiting, count + 1)
        call = request("EVALSHA", digest(TAKE_TEXT), len(QUEUE_KEYS), *QUEUE_KEYS, HELD_MS)
        figures = self.send(TAKE, count, [call])
        self.expect(count, "LLEN", active)
        self.expect(count, "HLEN", deadlines)
        self.expect(len(QUEUE_KEYS), "DEL", *QUEUE_KEYS)
        return figures

    def release_locks(self, load: Load, count: int) -> Figures:
        numbers = range(count)
        if load == RELEASE:
            converse(self.system, ((acquisition(n), OK) for n in numbers), PIPELINE)
            figures = self.send(load, count, map(release, numbers))
        else:
            figures = self.send(load, count, (acquisition(n) + release(n) for n in numbers), 2)
        for at in numbers[::PIPELINE]:
            self.expect(0, "EXISTS", *(f"lock:{n}" for n in numbers[at : at + PIPELINE]))
        return figures

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        assert isinstance(cell, Load)
        self.system.find_leader()
        return self.take_jobs(requests) if cell == TAKE else self.release_locks(cell, requests)


def measure(options: argparse.Namespace) -> list[str]:
    client = Client(options.seconds)
    with running(Redis) as redis, running(Dougong) as dougong:
        systems = [Scripted(redis, client), Scripted(dougong, client)]
        for system in systems:
            system.load_scripts()
        lines, missed = compare([*systems], GOALS, options)
    return [*lines, "", *(["Missed:", "", *missed] if missed else ["All that is required is met."])]


if __name__ == "__main__":
    run_bench("Scripts", "scripts", __doc__, measure)
