"""Which seeds the simulator runs in each tier, and what their runs must contain together."""

import collections
import random
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

import changes
from files import ROOT, lines_of
from parts import Part, Verdict, verdict_of

FAST, CHECKED = (
    "build/sim",
    "build/check",
)  # The second has sanitizers, and takes four times longer.
ARM64 = "build/arm64/sim"
EMULATION_FACTOR = 10
SEED_SECONDS = {FAST: 1.3, CHECKED: 6.0, ARM64: 1.3 * EMULATION_FACTOR}
PINNED = ROOT / "tests/seeds.txt"
CHUNK_SEEDS = 100  # A suite of so many seeds demands rare events by itself (sim/README.md).
CHECKED_PLANS = 2  # `make test` repeats one seed of so many plans with sanitizers.
SEED_LINE = re.compile(r"^(?:ok|FAIL) .*?\bseed=(\d+)\b.*\bhash=(\w+)")
TLS = 2_000_000  # From this seed on, nodes use TLS (sim/machine/tls.h).
SCRIPTS = 1_000_000  # From this seed on, runs have scripts.
FIVE = 3_000_000  # From this seed on, many plans have five copies (sim/plans/hosts.c).
HOSTS = 4_000_000  # From this seed on, some plans have nodes that share hosts.
CLUSTER_MODE = 5_000_000  # From this seed on, some plans have clients in Cluster mode.
ENCRYPTED = 6_000_000  # From this seed on, all nodes are encrypted.
SMALL = 7_000_000  # From this seed on, most nodes have little memory.
CACHE = 20_000  # From this seed on, some runs of most plans have a cache with a limit.
STEPS_OF_A_MOVE = ["proposer", "metadata_leader", "group_leader", "source", "target", "hand_over"]

# For the start of a line of counts: the least sum of each count, where "*" stands for all others.
# What is rare needs a goal (sim/plans/goals.c).
Quotas = dict[str, dict[str, int]]


@dataclass
class Plan:
    name: str  # If it is empty, each seed picks its plan.
    seeds: range  # `make test-long` runs all of them.
    sample: int  # `make test` runs so many, chosen by the commit.
    quick: Sequence[int] = ()  # `make quick` runs these, none of which computes for a second.
    checked: int = 0  # In `make test-long`, so many also run with sanitizers.
    sources: Sequence[str] = ()  # A change here makes CI run all seeds.
    quotas: Quotas = field(default_factory=dict)

    @property
    def title(self) -> str:
        variants = {TLS: " with TLS", SCRIPTS: " with scripts", CACHE: " with a cache"}
        variants |= {FIVE: " with five copies", HOSTS: " with hosts"}
        variants |= {CLUSTER_MODE: " with Cluster clients", ENCRYPTED: " with encryption"}
        variants |= {SMALL: " with little memory"}
        variant = variants.get(self.seeds[0] - 1, "")
        return f"sim {self.name or 'any plan'}{variant}"


def first(count: int, behind: int = 0) -> range:
    return range(behind + 1, behind + count + 1)


PLANS = [
    Plan(
        "",
        first(400),
        sample=2,
        quick=[7, 1, 2, 3, 5, 8],
        checked=24,
        sources=[
            "sim/",
            "src/replication/consensus/",
            "src/storage/log/",
            "src/model/format/",
            "src/shard/",
            "src/shard/snapshot/",
            "src/storage/store/",
            "src/gateway/txn/",
        ],
        quotas={
            "transactions": {"runs": 300},
            "deaths": {"*": 1},
            "holds": dict.fromkeys(
                ["log_sync", "log_backlog", "store_backlog", "handover", "client_memory"], 1
            ),
            "runs with early commits": {"answered": 100},
            "runs with distances": {"long": 15, "*": 25},
            "large values": {"heavy": 1},
            **{f"runs with {x}": {"*": 100} for x in ["pages", "sets", "scripts", "waiters"]},
        },
    ),
    Plan(
        "",
        first(8, SCRIPTS),
        sample=1,
        sources=["src/command/sandbox/", "src/gateway/scripts/", "src/gateway/routine/"],
    ),
    Plan("", first(6, TLS), sample=1, sources=["src/security/tls/"]),
    Plan("deals", first(15), sample=1, sources=["src/gateway/txn/"]),
    Plan("gateways", first(10), sample=1, sources=["src/gateway/txn/"]),
    Plan(
        "large",
        first(60),
        sample=1,
        quick=[1],
        checked=4,
        sources=["src/gateway/txn/", "src/shard/txn/participant"],
        quotas={"runs with listings": {"one_group": 20, "sixteen_groups": 8}},
    ),
    Plan(
        "combined",
        first(100),
        sample=2,
        quick=[1, 2],
        checked=6,
        sources=["src/gateway/txn/", "src/gateway/router/", "sim/plans/combined"],
        quotas={
            "runs with combinations": {"commands": 80, "transactions": 80, "unknown": 3, "*": 20},
            "runs with killed carriers": {"*": 8},
        },
    ),
    Plan(
        "splits",
        first(230),
        sample=2,
        quick=[2],
        checked=8,
        sources=[
            "src/cluster/map/split",
            "src/model/keyspace/loans",
            "src/node/",
            "src/shard/upkeep/split",
        ],
        quotas={
            "runs with splits": {"splits": 230, "unasked": 1, "replayed": 2, "*": 6},
            "runs with crashes in splits": {"*": 15},
        },
    ),
    Plan(
        "mixes", first(40), sample=1, sources=["src/gateway/txn/combine/join", "src/shard/script/"]
    ),
    Plan("spans", first(40), sample=1, sources=["src/gateway/router/", "src/shard/reads/reads"]),
    Plan("stale", first(40), sample=2, checked=2, sources=["src/gateway/", "src/shard/reads/"]),
    Plan("orders", first(40), sample=1, checked=2, sources=["src/gateway/router/"]),
    Plan("failover", first(4), sample=1, sources=["src/replication/consensus/"]),
    Plan("full", first(4), sample=1, sources=["src/storage/log/"]),
    Plan("waiters", first(20), sample=1, sources=["src/messaging/wait/"]),
    Plan(
        "streams",
        first(40),
        sample=1,
        quick=[2],
        checked=2,
        sources=[
            "src/messaging/wait/",
            "src/model/keyspace/stream",
            "src/command/stream/",
            "sim/clients/streams/",
        ],
        quotas={"runs with streams": {"*": 30}},
    ),
    Plan(
        "changes",
        first(80),
        sample=1,
        checked=1,
        sources=["src/gateway/changes/", "src/shard/history/", "sim/clients/changes/"],
        quotas={"runs with the change feed": {"*": 1, "whole": 40, "split": 20, "cuts": 20}},
    ),
    Plan(
        "backups",
        first(40),
        sample=1,
        checked=1,
        sources=[
            "src/program/backup/",
            "src/program/client/",
            "src/shard/snapshot/",
            "src/shard/loading/loading",
            "sim/clients/backup/",
        ],
        quotas={"runs with backups": {"backups": 20, "kept_out": 20, "aborted": 1, "*": 3}},
    ),
    Plan(
        "deltas",
        first(40),
        sample=1,
        checked=1,
        sources=[
            "src/program/backup/",
            "src/gateway/backups/standby",
            "src/model/keyspace/history",
            "src/model/keyspace/overlay",
            "src/shard/standby/",
            "src/shard/snapshot/",
            "sim/clients/deltas/",
        ],
        quotas={
            "runs with deltas": {"deltas": 15, "compared": 15, "patches": 10, "*": 1},
            "runs with replays": {"breaks": 0, "*": 5},
        },
    ),
    Plan(
        "evictions",
        first(60),
        sample=1,
        checked=2,
        sources=[
            "src/model/evict/",
            "src/shard/evict/",
            "src/node/node_eviction",
            "src/gateway/txn/vote/window",
            "sim/clients/cache/",
        ],
        quotas={
            "runs with evictions": {"evictions": 35, "upgraded": 1, "*": 3},
            "holds": {"eviction": 1, "vote_credit": 1},
        },
    ),
    Plan(
        "combined",
        first(10, CACHE),
        sample=1,
        sources=["src/shard/evict/"],
        quotas={"runs with evictions": {"evictions": 1}},
    ),
    Plan(
        "znodes",
        first(100),
        sample=1,
        checked=2,
        sources=[
            "src/model/znode/",
            "src/shard/runahead/",
            "src/shard/znodes/",
            "src/model/lock/zk_",
            "src/ports/front/zookeeper/",
            "src/ports/watches/",
            "sim/clients/znodes/",
            "sim/checkers/znodes/",
        ],
        quotas={"runs with znodes": {"znodes": 70, "holes": 1, "upgraded": 1, "*": 3}},
    ),
    Plan(
        "backlog",
        first(100),
        sample=1,
        checked=1,
        sources=[
            "src/shard/locks/",
            "src/shard/runahead/",
            "src/shard/writes/",
            "src/shard/apply/ahead.c",
            "src/storage/store/store_queues.c",
            "src/ports/front/zookeeper/renewals.c",
            "sim/clients/backlog/",
            "sim/plans/backlog.c",
        ],
        quotas={"holds": {"pending_entries": 1, "link": 1, "key_locks": 1}},
    ),
    Plan(
        "clocks",
        first(60),
        sample=2,
        checked=2,
        sources=[
            "src/replication/clock/",
            "src/cluster/time.c",
            "src/shard/upkeep/rewind",
            "sim/faults/clocks",
        ],
        quotas={"runs with clocks": {"minority": 40, "all_ahead": 8}, "holds": {"clock_doubt": 1}},
    ),
    Plan(
        "locks",
        first(150),
        sample=2,
        quick=first(2),
        checked=6,
        sources=["src/model/lock", "src/shard/runahead/"],
        quotas={"runs with locks": {"*": 100}},
    ),
    Plan("locks", first(1, TLS), sample=1, checked=1, sources=["src/security/tls/"]),
    Plan("leases", first(6), sample=1, quick=[4], sources=["src/model/lock", "sim/plans/leases"]),
    Plan(
        "users",
        first(64),
        sample=2,
        quick=first(2),
        checked=4,
        sources=["src/security/acl/", "src/gateway/users/"],
        quotas={"runs with users": {"*": 50}},
    ),
    Plan(
        "subscribers",
        first(80),
        sample=2,
        quick=first(3),
        checked=4,
        sources=["src/messaging/pubsub/", "src/messaging/notify/", "sim/plans/subscribers"],
        quotas={"runs with subscribers": {"*": 15}},
    ),
    Plan(
        "copies",
        first(48),
        sample=2,
        quick=[1, 8],
        checked=1,
        sources=["src/cluster/", "src/node/", "src/replication/peer/", "sim/plans/copies"],
        quotas={"runs with copies": {"*": 20}},
    ),
    Plan(
        "members",
        first(112),
        sample=2,
        quick=first(3),
        checked=6,
        sources=[
            "src/cluster/",
            "src/node/",
            "src/planning/placement/",
            "src/replication/consensus/",
        ],
        quotas={"runs with members": {"changes": 100, "*": 20}, "crashes in steps": {"*": 1}},
    ),
    Plan("members", first(2, TLS), sample=1, sources=["src/security/tls/"]),
    Plan("members", first(20, FIVE), sample=1, sources=["src/planning/placement/"]),
    Plan("members", first(40, HOSTS), sample=1, sources=["src/replication/consensus/"]),
    Plan(
        "clocks", first(10, HOSTS), sample=1, sources=["src/replication/clock/", "src/cluster/time"]
    ),
    Plan(
        "combined",
        first(10, FIVE),
        sample=1,
        sources=["src/replication/consensus/"],
        quotas={"runs with five copies": {"*": 5}},
    ),
    Plan(
        "hosts",
        first(100),
        sample=2,
        checked=2,
        sources=[
            "src/cluster/",
            "src/planning/placement/",
            "src/replication/consensus/",
            "sim/plans/hosts",
        ],
        quotas={"runs with outages": {"hosts": 70, "*": 5}},
    ),
    Plan(
        "five",
        first(60),
        sample=1,
        checked=2,
        sources=["src/cluster/", "src/planning/placement/", "sim/plans/hosts"],
        quotas={"runs with two nodes away": {"five": 30, "*": 5}},
    ),
    Plan(
        "members",
        first(60, CLUSTER_MODE),
        sample=2,
        checked=2,
        sources=[
            "src/model/data/topology",
            "src/model/data/master_scans",
            "src/node/node_topology",
        ],
        quotas={"runs with Cluster clients": {"*": 20}},
    ),
    Plan("spread", first(10, CLUSTER_MODE), sample=1, sources=["src/model/data/topology"]),
    Plan("heirs", first(1), sample=1, quick=[1], sources=["src/replication/consensus/"]),
    Plan("learners", first(20), sample=1, quick=[1], sources=["src/replication/consensus/"]),
    Plan("cuts", first(60), sample=1, checked=1, sources=["src/shard/txn/", "src/gateway/txn/"]),
    Plan("zones", first(40), sample=2, sources=["src/cluster/", "src/planning/placement/"]),
    Plan(
        "joins",
        first(20),
        sample=1,
        sources=["src/shard/snapshot/", "src/replication/consensus/"],
        quotas={"holds": {"snapshot": 1}},
    ),
    Plan(
        "volumes",
        first(200),
        sample=2,
        checked=4,
        sources=["src/cluster/", "src/replication/peer/", "sim/plans/volumes"],
        quotas={"runs with volumes": {"*": 5}},
    ),
    Plan("volumes", first(100, 2000), sample=2, sources=["src/cluster/identity/"]),
    Plan(
        "switchover",
        first(30),
        sample=1,
        checked=1,
        sources=["src/program/backup/", "src/shard/loading/", "sim/clients/switchover/"],
    ),
    Plan(
        "sealed",
        first(200),
        sample=3,
        checked=2,
        sources=[
            "src/security/cipher/",
            "src/storage/log/",
            "src/cluster/identity/",
            "sim/plans/sealed",
        ],
    ),
    *(
        Plan(
            name,
            first(10, ENCRYPTED),
            sample=0,
            sources=["src/security/cipher/", "src/storage/log/log_cipher"],
        )
        for name in ("sole", "garbage", "full", "rot", "copies", "members", "volumes")
    ),
    *(
        Plan(
            name, first(8, SMALL), sample=0, sources=["src/base/env/shares", "src/node/node_memory"]
        )
        for name in ("", "combined", "large", "copies", "spans")
    ),
    Plan(
        "recovery",
        first(240),
        sample=2,
        checked=8,
        sources=[
            "src/planning/recovery/",
            "src/cluster/",
            "src/gateway/backups/",
            "src/gateway/members/",
            "sim/plans/recovery",
        ],
        quotas={"runs with recoveries": {"refusals": 0, "*": 2}},
    ),
    Plan("rejoins", first(1), sample=1, sources=["src/replication/consensus/"]),
    Plan(
        "restarts",
        first(20),
        sample=1,
        quick=[2, 5],
        sources=["src/cluster/", "src/node/", "sim/plans/restarts"],
    ),
    Plan(
        "spread",
        first(58),
        sample=1,
        quick=[1],
        checked=1,
        sources=["src/planning/placement/"],
        quotas={
            "runs with spreading": {"shares": 50, "*": 4},
            "crashes in steps": dict.fromkeys(STEPS_OF_A_MOVE, 1),
        },
    ),
]

# `make arm64-test` compares these 50 seeds. They are cheap ones, as qemu runs them.
ON_BOTH_PROCESSORS = [
    Plan(name, seeds, sample=0, checked=len(seeds))
    for seeds, names in [
        (first(3), "clocks members sealed subscribers users volumes".split()),
        (first(2), "combined learners locks recovery spans splits stale waiters".split()),
        (first(1), "backups changes copies deltas evictions hosts large".split()),
        (first(1), "mixes orders streams znodes".split()),
        (first(1, SCRIPTS), [""]),
        (first(1, TLS), [""]),
        (first(1, FIVE), ["members"]),
        (first(1, CLUSTER_MODE), ["members"]),
        (first(1, ENCRYPTED), ["members"]),
    ]
    for name in names
]


def is_checked_by_make_test(plan: Plan) -> bool:
    plans = [each for each in PLANS if each.checked]
    return plan in random.Random(changes.commit_number()).sample(plans, CHECKED_PLANS)


def sample(plan: Plan) -> list[int]:
    """Returns seeds of `make test-long`, so that `make test` passes whenever that does. For the same
    reason the first, if it also runs with sanitizers, is one that does so there."""
    dice = random.Random(changes.commit_number())
    checked = dice.sample(plan.seeds[: plan.checked], int(is_checked_by_make_test(plan)))
    others = [seed for seed in plan.seeds if seed not in checked]
    return checked + dice.sample(others, plan.sample - len(checked))


def in_pieces(plan: Plan) -> list[Plan]:
    """A plan of many chunks costs more than CI has left for a change. Its pieces have no quotas."""
    if len(plan.seeds) <= 2 * CHUNK_SEEDS:
        return [plan]
    pieces = [plan.seeds[at : at + CHUNK_SEEDS] for at in range(0, len(plan.seeds), CHUNK_SEEDS)]
    return [
        replace(plan, seeds=piece, checked=0 if at else plan.checked, quotas={})
        for at, piece in enumerate(pieces)
    ]


def pinned() -> list[tuple[str, int]]:
    rows = [line.split() for line in lines_of(PINNED)]
    return [(plan.strip("-"), int(seed)) for plan, seed, *_ in rows]


def of_make_test(name: str) -> list[int]:
    """Returns the seeds that `make test` runs with the plan of that name."""
    return [seed for plan in PLANS if plan.name == name for seed in sample(plan)]


def part(title: str, build: str, plan: str, seeds: range) -> Part:
    argv = [f"{build}/dougong-sim", "suite", "--from", str(seeds[0]), "--count", str(len(seeds))]
    name = title + {CHECKED: ", sanitized", ARM64: ", arm64"}.get(build, "")
    if len(seeds) == 1:
        detail = f"(make sim SEED={seeds[0]}{plan and ' PLAN='}{plan})"
    else:
        name, detail = f"{name}, {len(seeds)} seeds", f"from {seeds[0]}"
    guess = len(seeds) * SEED_SECONDS[build]
    return Part(name, argv + (["--plan", plan] if plan else []), detail, guessed_seconds=guess)


def in_chunks(plan: Plan, build: str, seeds: range, size: int = CHUNK_SEEDS) -> list[Part]:
    chunks = [seeds[at : at + size] for at in range(0, len(seeds), size)]
    return [part(plan.title, build, plan.name, chunk) for chunk in chunks]


def one_by_one(plan: Plan, seeds: Sequence[int]) -> list[Part]:
    """The first seed runs once more, so that the two traces can be compared."""
    runs = [(FAST, seed) for seed in seeds]
    runs += [(CHECKED, seed) for seed in seeds[:1] if plan.checked]
    return [part(plan.title, build, plan.name, range(seed, seed + 1)) for build, seed in runs]


def all_seeds(plan: Plan) -> list[Part]:
    """Seeds with sanitizers also run twice without: one build must repeat its own trace too."""
    some = plan.seeds[: plan.checked]
    again = in_chunks(plan, CHECKED, some) + in_chunks(plan, FAST, some)
    return in_chunks(plan, FAST, plan.seeds) + again


def same_traces(plan: Plan, verdicts: list[Verdict]) -> Verdict:
    """Each seed that ran more than once gave one trace."""
    hashes = collections.defaultdict(list)
    for found in (SEED_LINE.match(line) for verdict in verdicts for line in verdict.lines):
        if found:
            hashes[found[1]].append(found[2])
    repeated = {seed: set(its) for seed, its in hashes.items() if len(its) > 1}
    wrong = [f"seed {seed} has different traces" for seed, its in repeated.items() if len(its) > 1]
    wrong += [] if repeated else ["no seed ran twice"]
    return verdict_of(f"{plan.title}: same traces", not wrong, *wrong)


def quotas(plan: Plan, verdicts: list[Verdict]) -> Iterator[Verdict]:
    """The runs contained enough of each thing. `verdicts` are those of `all_seeds`."""
    once = verdicts[: len(in_chunks(plan, FAST, plan.seeds))]
    for start, least in plan.quotas.items():
        sums = collections.Counter(dict.fromkeys(least.keys() - {"*"}, 0))
        for line in (line for verdict in once for line in verdict.lines):
            if line.startswith(f"{start}: "):
                sums.update({name: int(n) for name, n in re.findall(r"(\w+)=(\d+)", line)})
        wanted = {name: least.get(name, least.get("*", 0)) for name in sums}
        few = [f"{name} needs {n}" for name, n in wanted.items() if sums[name] < n]
        counts = " ".join(f"{name}={sums[name]}" for name, n in wanted.items() if n)
        yield verdict_of(f"{plan.title}: {start}: {counts}", bool(sums) and not few, *few)
