#!/usr/bin/env python3
"""Balance, movement and speed of each scheme of the ring library, beside libmemcached.

    bench/run ring [--rounds 9] [--nodes 10 99 1000]

The last line says whether ketama is as fast as libmemcached. A run with the defaults is saved in
build/bench-results.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
from pathlib import Path

from lib import BINARY, FOLDER, RESULTS, ROOT, cpu_model, now_text, output_of

LIBRARY = Path(BINARY).resolve().parent / "lib"
RATIO_MAX = 1.0


def build() -> Path:
    """Both libraries are linked as shared ones, so that their calls cost the same."""
    program = FOLDER / "ring-bench"
    words = ["cc", "-O2", "-std=c11", "-D_GNU_SOURCE", f"-I{ROOT}/lib", f"{ROOT}/bench/ring.c"]
    words += [f"-L{LIBRARY}", f"-Wl,-rpath,{LIBRARY}", "-ldougong-ring", "-lmemcached"]
    subprocess.run([*words, "-o", program], check=True)
    return program


def measure(program: Path, nodes: int, rounds: int) -> dict[str, list[float]]:
    text = subprocess.check_output([program, str(nodes), str(rounds)], text=True)
    rows = (line.split("\t") for line in text.splitlines())
    return {name: [float(figure) for figure in figures] for name, *figures in rows}


def report(program: Path, options: argparse.Namespace) -> list[str]:
    lines = [
        f"# Ring library, figures of {now_text()}",
        "",
        f"- machine: {cpu_model()}, {os.cpu_count()} cores; commit "
        f"{output_of('git', 'describe', '--always', '--dirty')}",
        f"- CPU time, medians of {options.rounds} rounds that take turns; see docs/ring.md",
        "",
        "| Nodes | Scheme | Peak / average | Moved on add | Moved on remove | ns per lookup |",
        "|--:|---|--:|--:|--:|--:|",
    ]
    ratios = {}
    for nodes in options.nodes:
        found = measure(program, nodes, options.rounds)
        for name, (peak, added, removed, *ns) in found.items():
            figures = f"{peak:.3f} | {added:.2f} | {removed:.2f} | {statistics.median(ns):,.0f}"
            lines.append(f"| {nodes:,} | {name} | {figures} |")
        if "libmemcached" in found:
            pairs = zip(found["ketama"][3:], found["libmemcached"][3:])
            ratios[nodes] = statistics.median(ours / theirs for ours, theirs in pairs)
    if ratios:
        verdict = "met" if max(ratios.values()) <= RATIO_MAX else "MISSED"
        each = ", ".join(f"{ratio:.2f} at {nodes} nodes" for nodes, ratio in ratios.items())
        lines += ["", f"{verdict}: time of ketama / libmemcached, at most {RATIO_MAX:g}: {each}"]
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--nodes", type=int, nargs="+", default=[10, 99, 1000])
    options = parser.parse_args()
    FOLDER.mkdir(parents=True, exist_ok=True)
    try:
        text = "\n".join([*report(build(), options), ""])
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"bench: {error}\nbench: `make setup-bench build` prepares what is needed")
    finally:
        shutil.rmtree(FOLDER, ignore_errors=True)
    print(text, end="")
    if options == parser.parse_args([]):
        RESULTS.mkdir(parents=True, exist_ok=True)
        (RESULTS / "ring.md").write_text(text)


if __name__ == "__main__":
    main()
