"""The plots of performance.md and results.md. Each is drawn from the records of one kind."""

import io
from typing import Any, Callable

import matplotlib
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from headline import NAMES, PAIRS
from tail import PLOTTED

Records = list[dict[str, Any]]

# These colours differ for colour-blind readers too.
BLUE, SKY, ORANGE, GREY = "#0072b2", "#56b4e9", "#d55e00", "#777777"
SERIES = {
    "dougong": ("Dougong, on the leader", BLUE, "o"),
    "follower": ("on a follower", ORANGE, "s"),
    "valkey": ("Valkey", GREY, "^"),
}
COLOURS = dict(zip((name for pair in PAIRS for name in pair), (SKY, ORANGE, BLUE, GREY)))
STYLE = {
    "axes.axisbelow": True,
    "savefig.facecolor": "white",  # With its own background a plot is legible on a dark page.
    "svg.fonttype": "none",
    "svg.hashsalt": "dougong",  # The same figures then give the same file.
    "axes.grid": True,
    "axes.spines.right": False,
    "axes.spines.top": False,
    "grid.color": "#e5e5e5",
    "legend.frameon": False,
}


def beside_redis(records: Records) -> dict[str, dict[str, list[float]]]:
    """Returns the spreads of the ratios, by workload and system, from the first part with each."""
    cells: dict[str, dict[str, list[float]]] = {}
    for each in records:
        cells.setdefault(each["cell"], {}).setdefault(each["system"], each["spread"])
    return cells


def ratios(figure: Figure, records: Records) -> None:
    cells, axes = beside_redis(records), figure.subplots()
    figure.set_figheight(1.2 + 0.3 * len(cells))
    for place, (system, (label, colour, marker)) in enumerate(SERIES.items()):
        rows = {
            at + (place - 1) / 4: own[system]
            for at, own in enumerate(cells.values())
            if system in own
        }
        for y, (low, _, high) in rows.items():
            axes.hlines(y, low, high, colour, alpha=0.5)
        medians = [median for _, median, _ in rows.values()]
        axes.plot(medians, list(rows), marker, color=colour, label=label, markersize=4.5)
    axes.axvline(1, color="black", linewidth=1)
    axes.set_yticks(range(len(cells)), list(cells))
    axes.set(xlim=(0, None), ylim=(len(cells) - 0.4, -0.6))
    axes.set_xlabel("Rate relative to Redis: the median, and the middle rounds")
    axes.legend(loc="lower right", bbox_to_anchor=(1, 1), ncol=len(SERIES))


def rates(figure: Figure, records: Records) -> None:
    """The bars of a pair are shares of its higher rate, as the workloads differ a hundredfold."""
    found = {(each["load"], each["system"]): each["spread"] for each in records}
    loads = list(dict.fromkeys(load for load, _ in found))
    figure.set_figheight(1.2 + 0.35 * len(loads))
    for pair, axes in zip(PAIRS, figure.subplots(1, len(PAIRS), sharex=True, sharey=True)):
        tops = [max(found[load, system][1] for system in pair) for load in loads]
        for place, system in enumerate(pair):
            ys = [at + (place - 0.5) / 3 for at in range(len(loads))]
            shares = ([x / top for x in found[load, system]] for load, top in zip(loads, tops))
            lows, medians, highs = zip(*shares)
            axes.barh(ys, medians, 0.31, color=COLOURS[system], label=NAMES[system])
            axes.hlines(ys, lows, highs, "black", linewidth=0.8)
        axes.set_yticks(range(len(loads)), loads)
        axes.set(ylim=(len(loads) - 0.4, -0.6))
        axes.grid(False, axis="y")
        axes.legend(loc="lower left", bbox_to_anchor=(0, 1))
    label = "Rate relative to the faster of the two: the median, and the range of the runs"
    figure.supxlabel(label, fontsize="medium")


def tails(figure: Figure, records: Records) -> None:
    sizes = sorted({each["size"] for each in records})
    rarities = [100 / (100 - percent) for percent in PLOTTED]
    for size, axes in zip(sizes, figure.subplots(1, len(sizes), sharey=True, squeeze=False)[0]):
        own = [each for each in records if each["size"] == size]
        for each, line in zip(own, ("--", "-")):
            name = each["system"]
            axes.loglog(rarities, each["ms"], line, color=COLOURS[name], label=NAMES[name])
        axes.set_xticks([2, 10, 100, 1000, 10000], ["p50", "p90", "p99", "p99.9", "p99.99"])
        axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        axes.yaxis.set_major_formatter("{x:g} ms")
        axes.minorticks_off()
        axes.set_title(f"SET of {size:,} bytes")
        axes.legend()


def gains(figure: Figure, records: Records) -> None:
    axes, counts = figure.subplots(), records[0]["nodes"]
    axes.plot(counts, [nodes / 3 for nodes in counts], ":", color=GREY, label="linear growth")
    for each in records:
        load, ratios = each["load"], [rate / each["rates"][0] for rate in each["rates"]]
        colour, marker = (BLUE, "o") if load.startswith("GET") else (ORANGE, "s")
        line = "-." if "by key" in load else "--" if "pipeline" in load else "-"
        axes.plot(counts, ratios, marker + line, color=colour, label=load)
    axes.set(xticks=counts, xlabel="Simulated nodes", ylabel="Rate relative to 3 nodes")
    axes.set_ylim(bottom=0)
    axes.legend(loc="center left", bbox_to_anchor=(1, 0.5), handlelength=3.5)


PLOTS = {plot.__name__: plot for plot in (ratios, rates, tails, gains)}


def draw(plot: Callable[[Figure, Records], None], records: Records) -> str:
    """Returns SVG."""
    with matplotlib.rc_context(STYLE), io.StringIO() as text:
        figure = Figure(figsize=(8.5, 3.4), layout="constrained")
        plot(figure, records)
        figure.savefig(text, format="svg", metadata={"Date": None})
        return "".join(f"{line.rstrip()}\n" for line in text.getvalue().splitlines())
