"""Which seeds the simulator runs in each tier, and what their runs must contain together."""

import collections
import itertools
import re
from collections.abc import Iterator

import changes
from files import ROOT, lines_of
from levels import HEADER, released_in
from parts import Part, Verdict, verdict_of

FAST = "build/sim"
CHECKED = "build/check"  # This has sanitizers.
ARM64 = "build/arm64/sim"
EMULATION_FACTOR = 10
SEED_SECONDS = {FAST: 0.9, CHECKED: 4.5, ARM64: 0.9 * EMULATION_FACTOR}
CHUNK_SECONDS = 45
CHECKED_EVERY = 30  # One new seed in so many runs with sanitizers too.
NEW_SEEDS = {"changed": 100, "proof": 3000}
JUDGED_SEEDS = 3000  # A swarm of so many must cover all that this file demands.
PAIR_RUNS_MIN = 5
LAST_RELEASE_SHARE_MIN = 0.4  # Half of the upgrades begin there, but for chance.
EXCUSED_SHARE_MAX = 0.05
ROWS_OF_A_TEST = 4
RECIPES_OF_A_FOLDER = 2
RARE_POINTS = ROOT / "tests/rare_points.txt"
# A swarm must raise the counters of these. Unit tests see to the others (reference/holds.py).
HOLDS = set(
    """client_memory clock_doubt eviction handover key_locks link log_backlog log_sync
    pending_entries snapshot store_backlog vote_credit""".split()
)


def names_in(table: str) -> list[str]:
    return re.findall(r"^[A-Z]+\(\w+, (\w+),", (ROOT / table).read_text(), re.M)


def releases() -> list[int]:
    return released_in((ROOT / HEADER).read_text())


def rows() -> list[str]:
    return names_in("sim/swarm/rows.def")


def conflicts() -> set[frozenset[str]]:
    text = (ROOT / "sim/swarm/conflicts.def").read_text().lower()
    return set(map(frozenset, re.findall(r"^conflict\((\w+), (\w+),", text, re.M)))


# ---- which seeds --------------------------------------------------------------------------------


def part(build: str, seeds: range, *options: str) -> Part:
    argv = [f"{build}/dougong-sim", "suite", "--from", str(seeds[0]), "--count", str(len(seeds))]
    name = " ".join(["sim", *options[-1:]])
    name += {CHECKED: ", sanitized", ARM64: ", arm64"}.get(build, "")
    name += f", {len(seeds)} seeds" if len(seeds) > 1 else ""
    guess = len(seeds) * SEED_SECONDS[build]
    return Part(name, [*argv, *options], f"from {seeds[0]}", guessed_seconds=guess)


def in_chunks(build: str, seeds: range) -> list[Part]:
    size = round(CHUNK_SECONDS / SEED_SECONDS[build])
    return [part(build, seeds[at : at + size]) for at in range(0, len(seeds), size)]


def swarm(seeds: range) -> list[Part]:
    return in_chunks(FAST, seeds) + in_chunks(CHECKED, seeds[: len(seeds) // CHECKED_EVERY + 1])


def each_row(build: str) -> list[Part]:
    """Deals the rows out like cards, so that each run has features, clients and faults."""
    hands: list[list[str]] = [[] for _ in rows()[::ROWS_OF_A_TEST]]
    never = conflicts()
    for row in rows():
        fit = [hand for hand in hands if not any({row, other} in never for other in hand)]
        min(fit, key=len).append(row)
    options = ("--plan", "swarm", "--only")
    return [part(build, range(n, n + 1), *options, ",".join(h)) for n, h in enumerate(hands, 1)]


def each_plan(build: str) -> list[Part]:
    plans = names_in("sim/plans/plans.def")
    return [part(build, range(1, 2), "--only", "none", "--plan", plan) for plan in plans]


def of_folder(folder: str) -> list[Part]:
    """Returns runs with the rows or plans that catch most of a folder's planted defects."""
    texts = (path.read_text() for path in sorted(ROOT.glob("tests/mutants/*.mutant")))
    recipes = collections.Counter(
        re.sub(r" --(from|count) \d+", "", options)
        for text in texts
        if text.startswith(f"file: {folder}/")
        for options in re.findall(r"(?m)^catch: sim( .*)", text)
    )
    return [
        part(FAST, range(1, 2), "--plan", "swarm", "--only", "none", *options.split())
        for options, _ in recipes.most_common(RECIPES_OF_A_FOLDER)
    ]


def of_tier(tier: str) -> list[Part]:
    """The tiers of every day have fixed seeds, so that they fail only because of a change."""
    if tier in NEW_SEEDS:
        first = changes.commit_number() * 10_000
        return swarm(range(first, first + NEW_SEEDS[tier]))
    if tier == "checked":
        return each_row(FAST) + each_row(CHECKED)
    builds = [FAST, ARM64] if tier == "arm64" else [FAST]
    kinds = [each_row] if tier == "quick" else [each_row, each_plan]
    return [one for build in builds for kind in kinds for one in kind(build)]


# ---- what they must contain ---------------------------------------------------------------------

Run = dict[str, str]  # the fields of the line of a seed that has passed


def fields_of(line: str) -> dict[str, str]:
    return dict(re.findall(r"([\w-]+)=(\S+)", line))


def runs_of(verdicts: list[Verdict]) -> list[Run]:
    lines = (line for verdict in verdicts for line in verdict.lines)
    return [fields_of(line) for line in lines if line.startswith("ok seed=")]


def recipe_of(run: Run) -> str:
    named = {row for field in ("active", "idle") for row in run.get(field, "none").split(",")}
    return f"{run['seed']} of {run.get('plan')} with {sorted(named - {'none'})}"


def same_traces(runs: list[Run]) -> Iterator[Verdict]:
    """Each seed that ran in several builds gave one trace."""
    hashes = collections.defaultdict(list)
    for run in runs:
        hashes[recipe_of(run)].append(run["hash"])
    repeated = {key: set(its) for key, its in hashes.items() if len(its) > 1}
    wrong = [f"seed {key} has different traces" for key, its in repeated.items() if len(its) > 1]
    if repeated:
        yield verdict_of(f"sim: {len(repeated)} seeds repeat their traces", not wrong, *wrong)


def pairs(runs: list[Run]) -> Verdict:
    met = collections.Counter(
        pair for run in runs for pair in itertools.combinations(run["active"].split(","), 2)
    )
    never = conflicts()
    due = [pair for pair in itertools.combinations(rows(), 2) if set(pair) not in never]
    few = [f"{a} met {b} in {met[a, b]} runs" for a, b in due if met[a, b] < PAIR_RUNS_MIN]
    name = f"sim: each of {len(due)} pairs was active in {min(met[pair] for pair in due)} runs"
    return verdict_of(f"{name} or more; {len(never)} cannot be", not few, *few)


def upgrades(runs: list[Run]) -> Verdict:
    levels = collections.Counter(int(run["older"]) for run in runs if "older" in run)
    released = releases()
    counts = ", ".join(f"{levels[level]} from level {level}" for level in released)
    has_all = all(levels[level] for level in released)
    is_good = has_all and levels[released[-1]] >= LAST_RELEASE_SHARE_MIN * levels.total()
    return verdict_of(f"sim: upgrades: {counts}", is_good)


def sums_of(verdicts: list[Verdict]) -> dict[str, collections.Counter[str]]:
    """Adds up each line of the form `title: name=count ...`."""
    sums: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for line in (line for verdict in verdicts for line in verdict.lines):
        if found := re.fullmatch(r"([a-z ]+):(?: [\w-]+=\d+)+", line):
            sums[found[1]].update({name: int(n) for name, n in fields_of(line).items()})
    return sums


def contents(verdicts: list[Verdict]) -> Verdict:
    sums = sums_of(verdicts)
    lacking = [f"holds: {name}" for name in sorted(HOLDS) if not sums["holds"][name]]
    for title in sorted(sums.keys() - {"holds", "excuses", "excused ms"}):
        lacking += [f"{title}: {name}" for name, count in sums[title].items() if not count]
    unreached = set.intersection(*({*verdict.lines} for verdict in verdicts))
    unreached -= {f"not reached: {point}" for point in lines_of(RARE_POINTS)}
    # A report leaves out lines that begin like those of a single part.
    lacking += sorted(f"in no run, {x}" for x in unreached if x.startswith("not reached: "))
    return verdict_of("sim: all faults, contents and coverage points occur", not lacking, *lacking)


def excuses(verdicts: list[Verdict]) -> Verdict:
    sums = sums_of(verdicts)
    judged_ms = sums["excused ms"].pop("judged", 0)
    shares = {name: ms / max(judged_ms, 1) for name, ms in sums["excused ms"].items()}
    large = [f"{name} covers {x:.1%}" for name, x in shares.items() if x > EXCUSED_SHARE_MAX]
    counts = " ".join(f"{name}={count}" for name, count in sums["excuses"].items())
    return verdict_of(f"sim: excuses: {counts}", judged_ms > 0 and not large, *large)


def judge(verdicts: list[Verdict]) -> Iterator[Verdict]:
    yield from same_traces(runs_of(verdicts))
    plain = [verdict for verdict in verdicts if "sanitized" not in verdict.name]
    if sum(verdict.passed + verdict.failed for verdict in plain) >= JUDGED_SEEDS:
        runs = runs_of(plain)
        yield from [pairs(runs), upgrades(runs), contents(plain), excuses(plain)]
