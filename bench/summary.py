"""The tables and the phrases of performance.md.in that depend on what was measured."""

import statistics
from collections.abc import Iterable
from typing import Any

from headline import GET, LONE, READS, SET, WRITES
from lib import Dougong
from plots import NAMES
from rivals import DefaultRedis, Redis
from shares import SHARE

Result = dict[str, Any]
# Rates that differ by less are called equal, since runs differ by as much.
NOISE = 1.1


def table(heads: list[str], rows: Iterable[list[str]], texts: int = 1) -> str:
    """The first columns hold texts, and the others numbers."""
    first, *others = (f"| {' | '.join(row)} |" for row in (heads, *rows))
    return "\n".join([first, "|" + "---|" * texts + "---:|" * (len(heads) - texts), *others])


def speed(ratio: float) -> str:
    """Completes "Dougong is ... Redis"."""
    if ratio <= 1 / NOISE:
        return f"{1 / ratio:.1f} times slower than"
    return f"{ratio:.1f} times as fast as" if ratio >= NOISE else "about as fast as"


def option(result: Result, name: str) -> str:
    words: list[str] = result["arguments"].split()
    return words[words.index(name) + 1]


def of_rates(result: Result) -> dict[str, str]:
    found = {(each["load"], each["system"]): each for each in result["rates"]}
    loads = list(dict.fromkeys(load for load, _ in found))
    rates = {key: each["spread"][1] for key, each in found.items()}
    syncing, default = (
        {load: rates[load, Dougong.name] / rates[load, kind.name] for load in loads}
        for kind in (Redis, DefaultRedis)
    )

    def row(load: str) -> list[str]:
        return [load, *(f"{rates[load, name]:,}" for name in NAMES)]

    heads = ["Operations a second", *NAMES.values()]
    rows = ([*row(load), f"{syncing[load]:.2f}", f"{default[load]:.2f}"] for load in loads)
    worst = min(loads, key=syncing.__getitem__)
    behind = sum(round(ratio, 2) < 0.9 for ratio in syncing.values())
    writes = [default[load.name] for load in WRITES]
    values = {
        "rates": table([*heads, "Ratio to syncing", "Ratio to default"], rows),
        "few_rates": table(heads, (row(load.name) for load in (*READS, *WRITES[:2]))),
        "writes_default": f"{min(writes):.2f} to {max(writes):.2f}",
        "behind": f"{behind or 'none'} of the {len(loads)}",
        "lowest": f'{syncing[worst]:.2f}, for "{worst}"',
        "seconds": option(result, "--seconds"),
        "repeats": option(result, "--repeats"),
    }
    for word, ratios in ("syncing", syncing), ("default", default):
        # One workload alone may flatter either side, since its runs differ by a third.
        for kind, its in ("writing", WRITES), ("reading", READS):
            values[f"{kind}_{word}"] = speed(statistics.median(ratios[load.name] for load in its))
    for word, name in zip(("ours", "syncing", "default"), NAMES):
        values[f"cpu_{word}"] = f"{found[SET.name, name]['cpu_us']:.0f} µs"
        values[f"lone_{word}"] = f"{found[LONE.name, name]['p50']:.2f} ms"
    return values


def of_tails(result: Result) -> dict[str, str]:
    heads = ["Load", "System", "p50 ms", "p99 ms", "p99.9 ms", "Slowest ms"]
    rows = (
        [f"{each['size']:,} bytes, {each['rate']:,}/s", NAMES[each["system"]]]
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


def of_gains(measured: Result, simulated: Result) -> dict[str, str]:
    gains = {each["load"]: each["spread"][1] for each in measured["shares"]}
    heads = ["Relative rate", "9 nodes beside 3", "The same, simulated", "24 beside 9, simulated"]
    rows = []
    for each in simulated["gains"]:
        three, nine, most = each["rates"]
        ratios = gains[each["load"]], nine / three, most / nine
        rows.append([each["load"], *(f"{ratio:.2f}" for ratio in ratios)])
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
    values |= of_gains(results["growth"], results["simulated"])
    cores = results["headline"]["facts"]["machine"].split(", ")[-3]
    return values | {"cores": cores}
