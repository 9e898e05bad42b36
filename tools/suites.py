"""The suites of tests, of which tools/run-tests makes its tiers and tools/proof its stages."""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import changes
import schedule
import seeds
from files import ROOT, lines_of
from parts import SKIPPED, Part, Verdict

TREE = [
    ["tools/check-layers"],
    ["tools/tidy-tree"],
    ["tools/commands-doc", "--check"],
    ["tools/reference-doc", "--check"],
    ["tools/mutants", "--fit"],
]
FEATURES = ROOT / "tests/features.txt"
QUICK_CPU_SECONDS = 0.8  # `quick` leaves out the unit tests that compute for longer.
DIFFERENTIAL_SEQUENCES = {
    "quick": 20,
    "test": 30,
    "more": 30,
    "long": 500,
}  # Each has about 90 commands.
# Recording each allocation's whole stack costs a sixth of the time. A run by hand still shows it.
SHORT_STACKS = {"ASAN_OPTIONS": "malloc_context_size=5"}
# The sanitizer holds back 256 MB of freed memory, and each page of that costs a fault.
SAMPLED = {"DOUGONG_TIER": "test", "ASAN_OPTIONS": "malloc_context_size=5:quarantine_size_mb=32"}
# Debian's interpreter has the clients' packages, and needs a third less time than a self-built one.
PYTHON = "/usr/bin/python3"
GUESSED_SECONDS = {"test": 3, "full": 10, "long": 20}
# `make test-more` plays a sample of these, so CI plays all after a change to one.
PLAYED_PAGES = ["docs/build/", "tests/commands/pages/"]
FUZZ_RUNS = 100_000
# The inputs of these take longer.
FUZZ_RUNS_OF = {
    "acl": 40_000,
    "backup": 10_000,
    "clients": 5000,
    "config": 10_000,
    "tls": 500,
    "zookeeper": 2000,
}
# Beside other parts a file of process tests takes several times as long as alone. So its watchdog
# waits at least so many times its recorded duration, and still ends it before the runner does.
WATCHDOG_FACTOR = schedule.HANG_FACTOR // 2
# A planted defect hangs after so many times its estimate. One that is missed at first takes long.
MUTANT_HANG_FACTOR = 200
# These tests of crashes, damage and full disks run once more with encryption at rest.
ALSO_ENCRYPTED = re.compile(
    r"process/disks/test_(damage|disk|disk_freed|durability|pages_freed|quota)\.py"
    r"|unit/storage/store/test_(damaged_tables|engine|engine_rocks|store_random|store_sync)\.c"
)
DATA_KEY = {"DOUGONG_DATA_KEY_COMMAND": "echo the key of the tests"}
CIPHERS = [
    "src/security/cipher/",
    "src/storage/log/log_cipher",
    "src/storage/store/file_cipher",
    "src/storage/store/engine_rocks",
]
# These tests of imports, restores and clients run once more on nodes where features meet.
ALSO_ON_SMALL_NODES = re.compile(
    r"tests/clients/|/test_(await_restore|backup|backup_files|import_obstacles|loading|moments"
    r"|rehearsal|replay|restore|zookeeper_subtrees)\.py"
)
SMALL_NODES = DATA_KEY | {
    "DOUGONG_MEMORY_LIMIT": "256mb",
    "DOUGONG_HISTORY_TIME": "1h",
    "DOUGONG_GROUPS": "16",
}
# These tests of sockets run once more with I/O threads and the thread sanitizer.
ALSO_WITH_THREADS = re.compile(
    r"process/\w+/test_(io_threads|tls|clients_commands|stopping|blocking\w*|pubsub\w*|write_first"
    r"|listen|gone)\.py|unit/adapters/test_uv_io\.c"
)
# These unit tests run once more with the largest pages of arm64, as their code maps memory.
MAPS_MEMORY = re.compile(
    r"unit/program/(main|verbs)/"
    r"|/(base/test_fiber|sandbox/test_(bounds|sandbox)|store/test_engine)\.c"
)
BOTH_PROCESSORS_SECONDS = 300
LARGE_PAGES = {"QEMU_PAGESIZE": "65536"}


@dataclass
class Suite:
    """Parts that are chosen together, and may be judged together afterwards."""

    name: str
    parts: list[Part]
    sources: Sequence[str] = ()  # A change here makes CI run it.
    needs: str = ""  # This target of the Makefile is built only if the suite is chosen.
    judge: Callable[[list[Verdict]], Iterable[Verdict]] = lambda verdicts: ()
    path: str = ""  # This file has the tests.
    counts: str = "tests"  # A proof counts tests, checks, seeds and defects apart.


def single(part: Part, sources: Sequence[str] = (), needs: str = "", path: str = "") -> Suite:
    return Suite(part.name, [part], sources, needs, path=path)


def variant(suite: Suite, label: str, words: Sequence[str] = (), **env: str) -> Suite:
    """Returns a suite of one part under another name, with more arguments or variables."""
    (part,) = suite.parts
    name = f"{part.name}, {label}"
    part = replace(part, name=name, argv=[*part.argv, *words], env=part.env | env, like=part)
    return replace(suite, name=name, parts=[part])


def make(target: str) -> Verdict:
    done = subprocess.run([os.environ.get("MAKE", "make"), "-s", target], cwd=ROOT)
    return Verdict(f"make {target}", 0, int(done.returncode != 0))


def found(pattern: str) -> list[Path]:
    """Nothing to run is an error, as it would pass for ever."""
    paths = sorted(path.relative_to(ROOT) for path in ROOT.glob(pattern))
    if not paths:
        sys.exit(f"run-tests: there is no {pattern}")
    return paths


def tree() -> Iterator[Suite]:
    scripts = found("tests/tools/test_*.py") + found("tests/models/test_*.py")
    for argv in TREE + [[str(path)] for path in scripts]:
        suite = single(Part(f"tree {Path(argv[0]).name}", argv), path=argv[0])
        yield replace(suite, counts="checks") if argv in TREE else suite


def unit(tier: str, build: str = seeds.CHECKED) -> Iterator[Suite]:
    """Programs are named after their sources, so that one left from an old build does not run."""
    for source in found("tests/unit/**/test_*.c"):
        name = source.stem.replace("test_", f"test_{source.parent.name}_", 1)
        # Whole clusters take four times as long with sanitizers, so only the long tier has those.
        has_clusters = source.parent.name == "sim"
        is_spared = has_clusters and tier != "long" and build == seeds.CHECKED
        folder = seeds.FAST if is_spared else build
        part = Part(f"unit {name}", [f"{folder}/tests/unit/{name}"], env=SAMPLED)
        if tier == "long":
            if has_clusters or re.search(r"LONG_TEST|sample_or_all", (ROOT / source).read_text()):
                env = {**SHORT_STACKS, "DOUGONG_TIER": tier}
                part = Part(
                    f"{part.name}, long", part.argv, env=env, guessed_seconds=GUESSED_SECONDS[tier]
                )
                room = f"src/{source.parent.relative_to('tests/unit')}/"
                yield single(part, [str(source), *([room] if (ROOT / room).is_dir() else [])])
        elif tier == "test" or schedule.recorded(part).cpu_seconds < QUICK_CPU_SECONDS:
            yield single(part, path=str(source))


def simulated(parts: list[Part]) -> Suite:
    return Suite("sim", parts, ["sim/", "src/"], judge=seeds.judge, counts="seeds")


def sim(tier: str) -> Iterator[Suite]:
    yield simulated(seeds.of_tier(tier))


def sim_for(file: str) -> Suite:
    folder = os.path.dirname(file)
    if parts := seeds.of_folder(folder):
        return replace(simulated(parts), sources=[f"{folder}/"])
    return simulated(seeds.of_tier("quick"))


def scale() -> Suite:
    part = Part("sim with 256 nodes", [f"{seeds.FAST}/dougong-scale", "64", "256"], shown="^nodes=")
    return single(
        part,
        ["sim/measure/", "src/cluster/", "src/replication/peer/", "src/messaging/pubsub/"],
        "build-scale",
    )


def soak(wanted: range) -> list[Suite]:
    return [simulated(seeds.swarm(wanted))]


def tiers_in(source: str) -> dict[str, list[str]]:
    """A file of process tests belongs to each tier of which it has a test. Returns these tiers,
    with the sources that its marks name (`long` in tests/process/lib.py)."""
    tiers: dict[str, list[str]] = {}
    for decorators in re.findall(r"\n((?:@.*\n(?:[ )].*\n)*)*)def test_", source):
        mark = re.search(r"@long\(([^)]*)\)", decorators)
        sources = re.findall(r'"(.*?)"', mark[1]) if mark else []
        tiers.setdefault("long" if mark else "test", []).extend(sources)
    return (tiers or {"test": []}) | ({"full": []} if "sample_or_all" in source else {})


def process(tier: str) -> Iterator[Suite]:
    for path in found("tests/process/*/test_*.py") + found("tests/clients/test_*.py"):
        source = (ROOT / path).read_text()
        tiers = tiers_in(source)
        if tier not in tiers:
            continue
        name = f"{path.parts[1]} {path.name}" + ("" if tier == "test" else f", {tier}")
        shown = f"^{SKIPPED}|longest turns" if tier == "long" else None
        part = Part(
            name,
            [PYTHON, str(path)],
            env={"DOUGONG_TIER": tier},
            starts_nodes=True,
            shown=shown,
            guessed_seconds=GUESSED_SECONDS[tier],
        )
        part.env["TEST_WATCHDOG"] = f"{WATCHDOG_FACTOR * schedule.recorded(part).seconds:.0f}"
        needs = "build-released" if tier == "long" and "binary_of" in source else ""
        modules = re.findall(r"(?m)^from ([\w.]+) ", source)
        imported = [f"tests/process/{module.replace('.', '/')}.py" for module in modules]
        helpers = [helper for helper in imported if (ROOT / helper).exists()]
        helpers += PLAYED_PAGES if path.name == "test_manual.py" else []
        yield single(part, [str(path), *helpers, *tiers.get("long", [])], needs, str(path))


def divided_by_features() -> tuple[list[Suite], list[Suite]]:
    """Returns the process tests that tests/features.txt names, and all others that are not long."""
    others = {suite.path: suite for suite in process("test")}
    named = []
    for line in lines_of(FEATURES):
        path, *words = line.partition(":")[2].split()
        if (suite := others.pop(f"tests/{path}", None)) is None:
            sys.exit(f"{FEATURES}: {path} has no short test, or is named twice")
        named.append(variant(suite, "some", words) if words else suite)
        if words:
            others[suite.name] = variant(suite, "the others", ["--except", *words])
    return named, list(others.values())


def encrypted(*suites: Suite) -> Iterator[Suite]:
    for suite in (suite for suite in suites if ALSO_ENCRYPTED.search(suite.path)):
        yield replace(variant(suite, "encrypted", **DATA_KEY), sources=[suite.path, *CIPHERS])


def small() -> Iterator[Suite]:
    for suite in process("test"):
        if ALSO_ON_SMALL_NODES.search(suite.path):
            yield variant(suite, "small nodes", **SMALL_NODES)


def threads() -> Iterator[Suite]:
    for suite in [*unit("test", "build/threads"), *process("test")]:
        if ALSO_WITH_THREADS.search(suite.path):
            (part,) = variant(suite, "threads").parts
            yield single(replace(part, argv=["tools/test-threads", *part.argv]))


def differential(tier: str) -> Iterator[Suite]:
    """The same commands go to redis-server and to Dougong."""
    program = [PYTHON, "tests/differential/run"]
    argv = [*program, "--sequences", str(DIFFERENTIAL_SEQUENCES[tier])]
    argv += ["--strict-known"] if tier == "long" else []
    argv += ["--suite", "general"] if tier == "quick" else []
    argv += {"test": ["--against", "7.0"], "more": ["--against", "later"]}.get(tier, [])
    part = Part(f"differential, {tier}", argv, starts_nodes=True)
    yield single(part, ["tests/differential/", "src/command/", "src/model/data/"])
    if tier == "more":
        yield single(Part("differential, itself", [*program, "--self-test"], starts_nodes=True))


def arm64() -> Iterator[Suite]:
    for suite in unit("test", seeds.ARM64):
        (part,) = suite.parts
        seconds = schedule.recorded(part).cpu_seconds * seeds.EMULATION_FACTOR
        env = part.env | {"DOUGONG_SLOWDOWN": str(seeds.EMULATION_FACTOR)}
        part = replace(part, name=f"{part.name}, arm64", guessed_seconds=seconds, env=env)
        yield single(part)
        if MAPS_MEMORY.search(suite.path):
            yield single(replace(part, name=f"{part.name}, 64 KiB", env=part.env | LARGE_PAGES))
    # The machine's openssl.cnf may choose other handshakes than the sysroot's.
    yield simulated([replace(p, env={"OPENSSL_CONF": os.devnull}) for p in seeds.of_tier("arm64")])
    argv = [PYTHON, "tests/arm64/test_processors.py"]
    part = Part("both processors", argv, env=SAMPLED, starts_nodes=True, shown=".")
    yield single(replace(part, guessed_seconds=BOTH_PROCESSORS_SECONDS))


def fuzzers() -> list[str]:
    return [path.stem.removeprefix("fuzz_") for path in found("fuzz/fuzz_*.c")]


def corpus(name: str) -> list[str]:
    return [str(path) for path in found(f"fuzz/corpus/{name}/*")]


def replay() -> Iterator[Suite]:
    for name in fuzzers():
        argv = [f"build/check/fuzz/fuzz_{name}", *corpus(name)]
        yield single(Part(f"corpus {name}", argv, has_closing_line=False))


def fuzz(seconds: int = 0, seed: int = 1) -> Iterator[Suite]:
    """A search for some seconds goes on from what the last one found. Without a time, the seed
    alone decides the inputs: files are named, as folders are read in the file system's order, and
    compared values give no hints, as they include addresses."""
    for name in fuzzers():
        # Lines of progress would push the cause of a failure out of the excerpt.
        argv = [f"build/fuzz/fuzz/fuzz_{name}", "-verbosity=0", "-print_funcs=0", "-max_len=4096"]
        argv += ["-timeout=60", f"-artifact_prefix=build/fuzz-{name}-"]
        if seconds:
            (ROOT / "build/fuzz-found" / name).mkdir(parents=True, exist_ok=True)
            argv += [
                f"-max_total_time={seconds}",
                f"build/fuzz-found/{name}",
                f"fuzz/corpus/{name}",
            ]
        else:
            argv += [f"-runs={FUZZ_RUNS_OF.get(name, FUZZ_RUNS)}", f"-seed={seed}", "-use_cmp=0"]
            argv += ["-seed_inputs=" + ",".join(corpus(name))]
        limit = seconds + schedule.HANG_SECONDS_MIN
        source = f"fuzz/fuzz_{name}.c"
        headers = re.findall(r'#include "([\w/]+)\.h"', (ROOT / source).read_text())
        sources = [source, f"fuzz/corpus/{name}/"]
        sources += [f"src/{header}." for header in headers if (ROOT / f"src/{header}.h").exists()]
        part = Part(
            f"fuzz {name}",
            argv,
            has_closing_line=False,
            seconds=limit,
            guessed_seconds=GUESSED_SECONDS["long"],
        )
        yield single(part, sources, "build-fuzz")


def light() -> list[Suite]:
    """These are the suites of `make test`, which need only build/sim and `tools/setup test`."""
    units = [variant(suite, "gcc") for suite in unit("test", seeds.FAST)]
    return [*tree(), *units, *sim("test"), *divided_by_features()[0], *differential("test")]


def more() -> list[Suite]:
    """These are the suites of `make test-more`. Unit tests run again, this time with sanitizers."""
    units = [suite for suite in unit("test") if suite.parts[0].argv[0].startswith(seeds.CHECKED)]
    return [*units, *sim("checked"), *replay(), *divided_by_features()[1], *differential("more")]


def long_with_nodes() -> list[Suite]:
    again = encrypted(*process("test"), *process("long"))
    return [*process("full"), *process("long"), *again, *differential("long")]


def long_without_nodes(seed: int = 1) -> list[Suite]:
    return [*unit("long"), *encrypted(*unit("test")), scale(), *fuzz(seed=seed)]


def long() -> list[Suite]:
    return long_with_nodes() + long_without_nodes()


def planted() -> Iterator[Suite]:
    for path in found("tests/mutants/*.mutant"):
        name, cost, sources, _ = changes.candidate_of_mutant(ROOT / path)
        part = Part(
            f"mutant {name}",
            ["tools/mutants", str(path)],
            starts_nodes=True,
            seconds=MUTANT_HANG_FACTOR * cost,
            guessed_seconds=cost,
        )
        yield replace(single(part, sources), counts="defects")
