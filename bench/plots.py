"""The plots of docs/operate/performance.md. Each is drawn from the records of one kind."""

import io
import statistics
from typing import Any, Callable

import matplotlib
from matplotlib.figure import Figure

Records = list[dict[str, Any]]

# These colours differ for colour-blind readers too.
BLUE, ORANGE, GREY = "#0072b2", "#d55e00", "#777777"
SERIES = {
    "dougong": ("Dougong, on the leader", BLUE, "o"),
    "follower": ("on a follower", ORANGE, "s"),
    "valkey": ("Valkey", GREY, "^"),
}
STYLE = {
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
    """Returns the rounds' ratios of rates, by workload and system, from the first part with each."""
    cells: dict[str, dict[str, list[float]]] = {}
    for each in records:
        if (each["beside"], each["by"]) == ("Redis", "rate"):
            cells.setdefault(each["cell"], {}).setdefault(each["system"], each["ratios"])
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
        for y, rounds in rows.items():
            outer = (len(rounds) + 1) // 6
            axes.hlines(y, sorted(rounds)[outer], sorted(rounds)[-1 - outer], colour, alpha=0.5)
        medians = [statistics.median(rounds) for rounds in rows.values()]
        axes.plot(medians, list(rows), marker, color=colour, label=label, markersize=4.5)
    axes.axvline(1, color="black", linewidth=1)
    axes.set_yticks(range(len(cells)), list(cells))
    axes.set(xlim=(0, None), ylim=(len(cells) - 0.4, -0.6))
    axes.set_xlabel("Rate relative to Redis: the median, and the middle rounds")
    axes.legend(loc="lower right", bbox_to_anchor=(1, 1), ncol=len(SERIES))


def tails(figure: Figure, records: Records) -> None:
    sizes = sorted({each["size"] for each in records})
    for size, axes in zip(sizes, figure.subplots(1, len(sizes), sharey=True, squeeze=False)[0]):
        own = [each for each in records if each["size"] == size]
        for each, colour, line in zip(own, (GREY, BLUE), ("--", "-")):
            rarities = [100 / (100 - percent) for percent in each["percents"]]
            axes.loglog(rarities, each["ms"], line, color=colour, label=each["system"])
        axes.set_xticks([2, 10, 100, 1000, 10000], ["p50", "p90", "p99", "p99.9", "p99.99"])
        axes.yaxis.set_major_formatter("{x:g} ms")
        axes.minorticks_off()
        axes.set_title(f"SET of {size:,} bytes")
        axes.legend()


def gains(figure: Figure, records: Records) -> None:
    axes = figure.subplots()
    for command, colour, line in ("GET", BLUE, "o-"), ("SET", ORANGE, "s--"):
        points = {each["nodes"]: each["gain"] for each in records if each["command"] == command}
        axes.plot(list(points), list(points.values()), line, color=colour, label=command)
    axes.set(xticks=list(points), xlabel="Nodes", ylim=(0, None))
    axes.set_title("Requests per CPU second of the busiest node, relative to 3 nodes")
    axes.legend()


PLOTS = {plot.__name__: plot for plot in (ratios, tails, gains)}


def draw(plot: Callable[[Figure, Records], None], records: Records) -> str:
    """Returns SVG."""
    with matplotlib.rc_context(STYLE), io.StringIO() as text:
        figure = Figure(figsize=(8.5, 3.4), layout="constrained")
        plot(figure, records)
        figure.savefig(text, format="svg", metadata={"Date": None})
        return "".join(f"{line.rstrip()}\n" for line in text.getvalue().splitlines())
