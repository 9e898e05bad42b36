"""The tables and the phrases of performance.md.in that depend on what was measured."""

import statistics
from collections.abc import Iterable
from typing import Any

from headline import GET, LONE, NAMES, PAIRS, READS, SET, WRITES
from lib import Dougong, OneNode
from locks import ZooKeeper
from rivals import Etcd, Kvrocks, Redis, RedisCluster
from shares import SHARE
from zookeeper import GET_DATA, SET_DATA

Result = dict[str, Any]
# Rates that differ by less are called equal, since runs differ by as much.
NOISE = 1.1
# Each other system, with the Dougong beside it and what it guarantees.
OTHERS = {
    RedisCluster.name: (
        Dougong.name,
        "Redis Cluster, 3 primaries, 3 replicas",
        "unsynced; a failover can lose writes",
    ),
    Kvrocks.name: (OneNode.name, "Kvrocks, 1 server", "unsynced; a power cut can lose writes"),
    Etcd.name: (Dougong.name, "etcd, 3 members", "a majority syncs; linearizable reads"),
    ZooKeeper.name: (Dougong.name, "ZooKeeper, 3 servers", "a majority syncs; reads may be stale"),
}


def table(heads: list[str], rows: Iterable[list[str]], texts: int = 1) -> str:
    """The first columns hold texts, and the others numbers."""
    first, *others = (f"| {' | '.join(row)} |" for row in (heads, *rows))
    return "\n".join([first, "|" + "---|" * texts + "---:|" * (len(heads) - texts), *others])


def speed(ratio: float) -> str:
    """Completes "Dougong is ... Redis"."""
    if ratio <= 1 / NOISE:
        return f"{1 / ratio:.1f} times slower than"
    return f"{ratio:.1f} times as fast as" if ratio >= NOISE else "about as fast as"


def listed(texts: Iterable[str]) -> str:
    *others, last = texts
    return f"{', '.join(others)} and {last}"


def option(result: Result, name: str) -> str:
    """The last one counts."""
    words: list[str] = result["arguments"].split()[::-1]
    return words[words.index(name) - 1]


def of_rates(result: Result) -> dict[str, str]:
    found = {(each["load"], each["system"]): each for each in result["rates"]}
    loads = list(dict.fromkeys(load for load, _ in found))
    values = {name: option(result, f"--{name}") for name in ("seconds", "repeats")}
    heads, rows = ["Operations a second"], {load: [load] for load in loads}
    for word, (ours, theirs) in zip(("one", "three"), PAIRS):
        heads += [NAMES[ours], NAMES[theirs], "Ratio"]
        ratios = {}
        for load in loads:
            own, other = (found[load, name]["spread"][1] for name in (ours, theirs))
            ratios[load] = own / other
            rows[load] += [f"{own:,}", f"{other:,}", f"{ratios[load]:.2f}"]
        # One workload alone may flatter either side, since its runs differ by a third.
        for kind, its in ("writing", WRITES), ("reading", READS):
            values[f"{kind}_{word}"] = speed(statistics.median(ratios[load.name] for load in its))
        worst = min(loads, key=ratios.__getitem__)
        behind = sum(round(ratio, 2) < 0.9 for ratio in ratios.values())
        values[f"behind_{word}"] = f"{behind or 'none'} of the {len(loads)}"
        values[f"lowest_{word}"] = f'{ratios[worst]:.2f}, for "{worst}"'
    names = [name for pair in PAIRS for name in pair]
    return values | {
        "rates": table(heads, rows.values()),
        "few_rates": table(heads, (rows[load.name] for load in (*READS, *WRITES[:2]))),
        "lone": listed(f"{found[LONE.name, name]['p50']:.2f}" for name in names),
        "cpu": listed(f"{found[SET.name, name]['cpu_us']:.0f}" for name in names),
    }


def of_others(headline: Result, znodes: Result) -> dict[str, str]:
    """A system that is not installed has no row."""
    rates = {(each["load"], each["system"]): each["spread"][1] for each in headline["rates"]}
    rates |= {(each["load"], each["system"]): each["rate"] for each in znodes["medians"]}
    rows = []
    for theirs, (ours, *texts) in OTHERS.items():
        loads = (SET_DATA, GET_DATA) if theirs == ZooKeeper.name else (SET, GET)
        if (loads[0].name, theirs) in rates:
            rows.append(texts + [f"{rates[a.name, b]:,}" for a in loads for b in (theirs, ours)])
    heads = ["System", "Guarantee", "Writes/s", "Dougong's", "Reads/s", "Dougong's"]
    return {"others": table(heads, rows, texts=2)}


def of_tails(result: Result) -> dict[str, str]:
    heads = ["Load", "System", "p50 ms", "p99 ms", "p99.9 ms", "Slowest ms"]
    rows = (
        [f"{each['size']:,} bytes, {each['rate']:,}/s", NAMES[each["system"]].partition(",")[0]]
        + [f"{ms:.1f}" for ms in each["shown"]]
        for each in result["tails"]
    )
    p999 = {(each["size"], each["system"]): each["shown"][2] for each in result["tails"]}
    ratios = (
        f"{ms / p999[size, Redis.name]:.2f} times as long with {size:,} bytes"
        for (size, system), ms in p999.items()
        if system == Dougong.name
    )
    return {
        "tails": table(heads, rows, texts=2),
        "tail_ratios": " and ".join(ratios),
        "tail_seconds": option(result, "--seconds"),
    }


def of_gains(measured: Result) -> dict[str, str]:
    gains = {each["load"]: each["spread"][1] for each in measured["shares"]}
    heads = ["Relative rate", "9 nodes beside 3"]
    rows = ([load, f"{gain:.2f}"] for load, gain in gains.items())
    worst = min(gains, key=lambda load: gains[load])
    return {
        "gains": table(heads, rows),
        "gain_get": f"{gains[GET.name]:.1f}",
        "gain_set": f"{gains[SET.name]:.1f}",
        "worst_load": f'"{worst}"',
        "worst_gain": speed(gains[worst]),
        "share": f"{100 * SHARE:g} %",
    }


def summary(results: dict[str, Result]) -> dict[str, str]:
    values = of_rates(results["headline"]) | of_tails(results["tail"])
    values |= of_gains(results["growth"])
    values |= of_others(results["headline"], results["znodes"])
    facts = results["headline"]["facts"]
    return values | {"cores": facts["machine"].split(", ")[-3], "commit": facts["commit"]}
