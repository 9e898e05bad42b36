#!/usr/bin/env python3
"""Data beyond the cache: one node beside Kvrocks and the bare RocksDB, with the same memory.

    bench/run cold [--cache-mib 64] [--times 4,40] [--values 100,1024,16384] [--keys uniform,zipf]
                   [--workloads get,get-16,hget,set,set-16,hset,zadd] [--memory-mib N]
                   [--systems dougong,kvrocks,kvrocks-sync,db_bench]

For each size of values and of data, new servers load strings in random order and one large hash, and
then take turns with the workloads. `--workloads ""` only loads. Other collections are added just
before their workloads. The last lines name what is missed. bench/README.md explains the figures.
"""

import argparse
import math
import re
import resource
import shlex
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import Callable, NamedTuple

from goals import KEY_BLANK, TITLES, AnyCell, Client, Drawn, Goal, Loaded, Runs, judge, run_all
from goals import ratios_of, value_blank
from lib import LULL_SECONDS, Dougong, Figures, Report, System, joined, measured, run_bench
from lib import run_together, running, typical
from rivals import Kvrocks, add_systems, chosen, record_version
from shares import cgroup_path
from state import MIB, folder_bytes, status_bytes

# The required ratios to Kvrocks and their goals, with values of 100 bytes.
WANTED = {
    ("get", "uniform"): (0.9, 1.5),
    ("get-16", "uniform"): (1.15, 1.5),
    ("hget", "uniform"): (0.95, 1.5),
    ("set", "uniform"): (0.9, 1.2),
    ("set-16", "uniform"): (1.3, 2.0),
    ("hset", "uniform"): (0.9, 1.5),
    ("zadd", "zipf"): (0.65, 1.5),
}
WANTED_BESIDE_SYNCS = (4.0, 6.0)
WANTED_VALUE_BYTES = 100
KEPT_RATIO_MIN = 0.75  # of the ratio with the least data
WRITE_TIMES = 3  # A run of writes is so much longer, so that it spans flushes and compactions.
GROWTH_MAX, GROWTH_GOAL = 1.5, 1.2
CLIENTS = 50
PIPELINE = 16
ELEMENTS = 10  # of a hash or a sorted set; one random digit picks a field
LARGE_HASH_BYTES = 200_000  # One has as many fields as fit, rounded down to a power of ten.
MEMTABLES = 4
LOADING_SECONDS_MAX = 3600
BLOCK_BYTES = 512  # the unit of ru_oublock
KEY = f"key:{KEY_BLANK}"
SCORE = "1????????"
WORKLOADS = ("get", "get-16", "hget", "set", "set-16", "hset", "zadd")
ORDERS = {"uniform": "", "zipf": ", Zipf"}


class Data(NamedTuple):
    value_bytes: int
    times: int  # the size of the strings' keys and values, relative to the cache
    cache_mib: int
    collection_times: int  # that of the hashes, and that of the sorted sets

    def __str__(self) -> str:
        return f"{self.value_bytes:,} B, {self.times} × the cache"

    @property
    def key_bytes(self) -> int:
        return len(KEY) + self.value_bytes

    @property
    def keys(self) -> int:
        """Is a whole number of pipelines."""
        return math.ceil(self.times * self.cache_mib * MIB / self.key_bytes / PIPELINE) * PIPELINE

    @property
    def field_digits(self) -> int:
        return max(1, int(math.log10(LARGE_HASH_BYTES / self.key_bytes)))

    def loading(self, verb: str) -> Drawn:
        """Creates each key of this command's type once."""
        value, name = value_blank(self.value_bytes), f"loading, {self}"
        if verb in ("GET", "SET"):
            return Drawn(name, ("SET", KEY, value), self.keys, "shuffled", CLIENTS, PIPELINE)
        names = [f"field:{n}" if verb == "HSET" else SCORE for n in range(ELEMENTS)]
        if verb == "HGET":
            names = [f"field:{n:0{self.field_digits}}" for n in range(10**self.field_digits)]
        start = ("ZADD" if verb == "ZADD" else "HSET", f"{verb[:2]}:{KEY_BLANK}")
        words = (*start, *(w for name in names for w in (name, value)))
        keys = self._replace(times=self.collection_times).keys // len(names)
        return Drawn(name, words, keys, "shuffled", 4 if verb == "HGET" else CLIENTS * 4)

    def workload(self, name: str, order: str) -> Drawn:
        verb, _, pipeline = name.upper().partition("-")
        loading, value = self.loading(verb), value_blank(self.value_bytes)
        rest = {"GET": (), "SET": (value,), "HSET": ("field:?", value), "ZADD": (SCORE, value)}
        rest["HGET"] = ("field:" + "?" * self.field_digits,)
        title = f"{verb}, pipeline {pipeline}" if pipeline else verb
        if verb not in ("GET", "SET") and self.collection_times != self.times:
            title += f" on {self.collection_times} × the cache"
        title += f"{ORDERS[order]}, {self}"
        words = (verb, loading.words[1], *rest[verb])
        return Drawn(title, words, loading.keys, order, CLIENTS, int(pipeline or 1))


def is_read(cell: Drawn) -> bool:
    return cell.words[0].endswith("GET")


# ---- systems -------------------------------------------------------------------------------------


class Bare(System):
    """db_bench has no server: each run opens the store, and calls it from one thread."""

    name = "db_bench"
    programs = ("db_bench",)
    more: tuple[str, ...] = ()

    def start(self) -> None:
        record_version("db_bench", "db_bench")

    def is_ready(self) -> bool:
        return True

    def can(self, cell: Drawn) -> bool:
        return cell.words[0] == "GET" or (cell.words[0] == "SET" and cell.order != "zipf")

    def run(self, cell: Drawn, data: Data, seconds: float) -> Figures:
        argv = ["db_bench", f"--db={self.folder}", f"--num={cell.keys}", *self.more, "--histogram"]
        argv += [f"--value_size={data.value_bytes}", f"--batch_size={cell.pipeline}"]
        argv += ["--compression_type=lz4", "--bloom_bits=10", "--cache_index_and_filter_blocks"]
        argv += ["--level_compaction_dynamic_level_bytes", "--partition_index_and_filters"]
        argv += ["--pin_top_level_index_and_filter", "--multiread_batched"]
        if cell.order == "shuffled":
            argv += ["--benchmarks=filluniquerandom,flush,waitforcompaction"]
        else:
            read = "multireadrandom" if cell.pipeline > 1 else "readrandom"
            argv += [f"--benchmarks={read if cell.words[0] == 'GET' else 'overwrite,flush'}"]
            argv += ["--use_existing_db", f"--duration={math.ceil(seconds)}"]
        if cell.order == "zipf":
            argv += [f"--read_random_exp_range={math.log(cell.keys)}"]
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        (text,) = run_together([argv], LOADING_SECONDS_MAX)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        pattern = r"(?s)(\d+) ops/sec .*?(\d+) operations.*?P50: (\S+).*?P99: (\S+) P99.9: (\S+)"
        if not (found := re.search(pattern, text)):
            raise RuntimeError(f"db_bench: {text[-500:]}")
        rate, count, p50, p99, p999 = map(float, found.groups())
        cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        written = (after.ru_oublock - before.ru_oublock) * BLOCK_BYTES
        return Figures(rate, p50 / 1e3, p99 / 1e3, cpu * 1e6 / count, p999 / 1e3, written / count)


class SyncingKvrocks(Kvrocks):
    """It runs only SET, and without data: its SET reads nothing, and loading would take an hour."""

    name = "kvrocks-sync"


KINDS = (Dougong, Kvrocks, SyncingKvrocks, Bare)


def configured(kind: type[System], options: argparse.Namespace) -> type[System]:
    """The others get all of the cache for blocks, and Dougong's buffers for their memtables."""
    cache, buffers = options.cache_mib, options.buffer_mib
    memtable = max(1, buffers // MEMTABLES)
    words = {
        Dougong: f"--cache-memory {cache}mb --buffer-memory {buffers}mb {options.dougong}",
        Kvrocks: f"--rocksdb.block_cache_size {cache} --rocksdb.write_buffer_size {memtable} "
        f"--rocksdb.max_write_buffer_number {MEMTABLES} {options.kvrocks}",
        Bare: f"--cache_size={cache * MIB} --write_buffer_size={memtable * MIB} "
        f"--max_write_buffer_number={MEMTABLES}",
    }
    words[SyncingKvrocks] = words[Kvrocks] + " --rocksdb.write_options.sync yes"
    return type(kind.__name__, (kind,), {"more": tuple(shlex.split(words[kind]))})


@contextmanager
def confined(system: System, mib: int) -> Iterator[None]:
    """Limits the server's memory together with its part of the page cache. That needs root."""
    path, is_v1 = cgroup_path("memory", system.name)
    path.mkdir()
    try:
        (path / ("memory.limit_in_bytes" if is_v1 else "memory.max")).write_text(str(mib * MIB))
        (path / "cgroup.procs").write_text(str(system.servers[0].process.pid))
        yield
    finally:
        system.stop()
        path.rmdir()


def read_files(folder: Path) -> None:
    """Some kernels evict idle pages although memory is free, as while the others have their turn."""
    space = bytearray(MIB)
    for path in folder.rglob("*.sst"):
        with suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
            while file.readinto(space):
                pass


class Stored(Loaded):
    """Counts what a server writes. What it does between two runs is charged to the second."""

    written = 0
    is_confined = False

    def measure(self, cell: AnyCell, requests: int) -> Figures:
        assert isinstance(cell, Drawn)
        if not self.is_confined:
            read_files(self.system.folder)
        figures = self.client.draw(self.system, cell, requests, LOADING_SECONDS_MAX)
        if cell.order == "shuffled" and isinstance(self.system, Dougong):
            time.sleep(LULL_SECONDS)
        self.settle()
        before, self.written = self.written, self.system.servers[0].written_bytes()
        return figures._replace(written=(self.written - before) / requests)

    def load(self, cell: Drawn) -> Figures:
        self.written = self.system.servers[0].written_bytes()
        figures = measured(self, cell, cell.keys)
        said = f"{cell.keys:,} {cell.words[0]}s, {figures.rate:.0f}/s, CPU {figures.cpu_us:.1f} µs"
        print(f"{cell.name} | {self.name}: {said}", file=sys.stderr)
        return figures


# ---- measuring -----------------------------------------------------------------------------------


class Result(NamedTuple):
    data: Data
    goals: list[Goal]  # The first is that of loading.
    runs: Runs
    memory: dict[str, int]  # the peak of each server until the strings were loaded
    disk: dict[str, int]  # the size of its files then
    peak: dict[str, int]  # its peak memory at the end

    def loading(self, name: str) -> Figures:
        return self.runs[self.goals[0].cell.name, name][0]


def goals_of(data: Data, workload: str, order: str, is_least: bool) -> list[Goal]:
    cell, is_judged = (
        data.workload(workload, order),
        is_least and data.value_bytes == WANTED_VALUE_BYTES,
    )
    wanted = {Kvrocks.name: WANTED.get((workload, order), (None, None))}
    if (workload, order) == ("set", "uniform"):
        wanted[SyncingKvrocks.name] = WANTED_BESIDE_SYNCS
    return [
        Goal(cell, name, "rate", *(two if is_judged else [None])) for name, two in wanted.items()
    ]


def run_data(data: Data, kinds: list[type[System]], options: argparse.Namespace) -> Result:
    client, strings = Client(options.seconds), data.loading("SET")
    result = Result(data, [Goal(strings, Kvrocks.name, "rate", None)], {}, {}, {}, {})
    pairs = [(w, o) for w in options.workloads for o in options.keys or ORDERS]
    pairs = [pair for pair in pairs if options.keys or pair in WANTED]
    sets = [goals_of(data, *pair, data.times == options.times[0]) for pair in pairs]
    sets = [goals for goals in sets if options.only.lower() in goals[0].cell.name.lower()]
    cells, loaded = [goals[0].cell for goals in sets], {strings}
    with ExitStack() as stack:
        systems = stack.enter_context(running([k for k in kinds if not issubclass(k, Bare)], 1))
        servers = [Stored(system, client) for system in systems]
        for own in servers if options.memory_mib else []:
            stack.enter_context(confined(own.system, options.memory_mib))
            own.is_confined = True
        filled = [own for own in servers if own.name != SyncingKvrocks.name]
        for own in filled:
            result.runs[strings.name, own.name] = [own.load(strings)]
            result.memory[own.name] = status_bytes(own.system.servers[0], "VmHWM")
            result.disk[own.name] = folder_bytes(own.system.folder)
            client.draw(own.system, data.loading("HGET")._replace(keys=1, clients=1), 1)
        for cell, goals in zip(cells, sets):
            if (loading := data.loading(cell.words[0])) not in loaded:
                loaded.add(loading)
                for own in filled:
                    own.load(loading)
            seconds = options.seconds * (1 if is_read(cell) else WRITE_TIMES)
            timed = argparse.Namespace(**vars(options) | {"seconds": seconds})
            result.goals.extend(goals)
            result.runs.update(run_all([*servers], goals, timed))
        for own in filled:
            result.peak[own.name] = status_bytes(own.system.servers[0], "VmHWM")
    with running([kind for kind in kinds if issubclass(kind, Bare)], 1) as systems:
        for bare in systems:
            for cell in filter(bare.can, [strings, *cells]):
                result.runs[cell.name, bare.name] = [bare.run(cell, data, options.seconds)]
    return result


# ---- what it says --------------------------------------------------------------------------------


def head(*columns: str) -> list[str]:
    return ["", f"| {' | '.join(columns)} |", "|---|" + "---:|" * (len(columns) - 1)]


def rates(result: Result, names: list[str]) -> Report:
    data, missed = result.data, list[str]()
    titles = [f"{TITLES.get(name, name)} /s" for name in names]
    costs = ("CPU µs", "p99.9 ms", "Bytes written for a byte")
    lines = head(f"{data}: {data.keys:,} keys", *titles, "Dougong : Kvrocks", *costs)
    for goal in result.goals:
        its_names = [goal.beside if name == Kvrocks.name else name for name in names]
        found = [result.runs.get((goal.cell.name, name)) for name in its_names]

        def each(text: Callable[[Figures], str], between: str = " / ") -> str:
            return between.join(text(typical(runs)) if runs else "–" for runs in found)

        texts = [
            goal.cell.name.removesuffix(f", {data}")
            + (", Kvrocks syncs" if goal.beside == SyncingKvrocks.name else ""),
            each(lambda f: f"{f.rate:,.0f}", " | "),
            judge(goal, result.runs, Dougong.name, missed),
            each(lambda f: f"{f.cpu_us:.1f}"),
            each(lambda f: f"{f.p999:.1f}"),
            "–" if is_read(goal.cell) else each(lambda f: f"{f.written / data.key_bytes:.1f}"),
        ]
        lines.append(f"| {' | '.join(texts)} |")
    peaks = ", ".join(f"{TITLES[name]} {size / MIB:.0f}" for name, size in result.peak.items())
    if result.peak.get(Dougong.name, 0) > result.peak.get(Kvrocks.name, math.inf):
        missed.append(f"- {data}: more memory than Kvrocks, in MiB: {peaks}")
    return [*lines, "", f"Peak memory in MiB: {peaks}."], missed


def kept_ratios(results: list[Result]) -> Report:
    """More data must not cost Dougong much more than it costs Kvrocks."""
    judged, missed = [r for r in results if r.data.value_bytes == WANTED_VALUE_BYTES], []
    for result in judged[1:]:
        for least, goal in zip(judged[0].goals, result.goals):
            before, now = ratios_of(least, judged[0].runs), ratios_of(goal, result.runs)
            if least.required and now and (kept := median(now) / median(before)) < KEPT_RATIO_MIN:
                what = f"{goal.cell.name}, beside {goal.beside}"
                missed.append(f"- {what}: {kept:.2f} of its ratio, required ≥ {KEPT_RATIO_MIN}")
    return [], missed


def growth(results: list[Result], names: list[str], memory_max: int) -> Report:
    """Compares each loading with that of the least data with such values."""
    title = f"Loading: {' / '.join(TITLES.get(name, name) for name in names)}"
    lines = head(title, "Time for a key", "CPU for a key", "Peak memory, MiB", "Files, MiB")
    missed = []
    for result in results:
        least = next(r for r in results if r.data.value_bytes == result.data.value_bytes)
        times = {n: least.loading(n).rate / result.loading(n).rate for n in names}
        cpus = {n: result.loading(n).cpu_us / least.loading(n).cpu_us for n in names}
        memory, disk = (
            {n: size / MIB for n, size in own.items()} for own in (result.memory, result.disk)
        )
        texts = [str(result.data)]
        for what, found, digits, most in (
            ("relative time for a key", times, 2, GROWTH_MAX),
            ("relative CPU for a key", cpus, 2, GROWTH_MAX),
            ("MiB of memory", memory, 0, memory_max),
            ("MiB of files", disk, 0, math.inf),
        ):
            texts.append(
                " / ".join(f"{found[n]:,.{digits}f}" if n in found else "–" for n in names)
            )
            if (ours := round(found.get(Dougong.name, 0), digits)) > most:
                missed.append(f"- loading, {result.data}, {what}: {ours:g}, required ≤ {most}")
        lines.append(f"| {' | '.join(texts)} |")
    wanted = f"≤ {GROWTH_MAX} ({GROWTH_GOAL})"
    return [*lines, f"| required (goal) | {wanted} | {wanted} | ≤ {memory_max} | |"], missed


# ---- main ----------------------------------------------------------------------------------------


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def numbers(text: str) -> list[int]:
    return sorted(set(map(positive, text.split(","))))


def add_options(parser: argparse.ArgumentParser) -> None:
    def add_list(option: str, *known: str) -> None:
        def names(text: str) -> list[str]:
            if set(text.split(",")) - {"", *known}:
                raise ValueError(text)
            return [name for name in known if name in text.split(",")]

        parser.add_argument(
            option, type=names, default=",".join(known), help=f"some of {','.join(known)}"
        )

    add_systems(parser, KINDS)
    add_list("--workloads", *WORKLOADS)
    add_list("--keys", *ORDERS)
    parser.set_defaults(seconds=1.0, keys=[])  # Each workload then has the keys that are judged.
    parser.add_argument("--cache-mib", type=positive, default=64, help="Dougong's --cache-memory")
    parser.add_argument("--buffer-mib", type=positive, default=64, help="its --buffer-memory")
    parser.add_argument("--memory-mib", type=positive, help="for a server and its page cache")
    parser.add_argument("--times", type=numbers, default="4,40", help="data, relative to the cache")
    parser.add_argument("--values", type=numbers, default="100,1024,16384", help="sizes, in bytes")
    parser.add_argument("--collection-times", type=positive, help="a limit for HSET's and ZADD's")
    parser.add_argument("--dougong", default="", metavar="OPTIONS", help="more for that server")
    parser.add_argument("--kvrocks", default="", metavar="OPTIONS", help="more for that server")


def measure(options: argparse.Namespace) -> Report:
    if not (kinds := [configured(kind, options) for kind in chosen(KINDS, options)]):
        return [], []
    sets = [
        Data(size, n, options.cache_mib, min(n, options.collection_times or n))
        for size in options.values
        for n in options.times
    ]
    results = [run_data(data, kinds, options) for data in sets]
    names = [kind.name for kind in kinds if kind.name != SyncingKvrocks.name]
    memory_max = options.cache_mib + options.buffer_mib
    return joined(
        [
            *(rates(r, names) for r in results),
            kept_ratios(results),
            growth(results, names, memory_max),
        ]
    )


if __name__ == "__main__":
    run_bench("Data beyond the cache", "cold", __doc__, measure, add_options)
