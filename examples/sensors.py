#!/usr/bin/python3
"""Simulates a thousand thermometers, whose hourly means are kept by rules.

    sensors.py simulate HOURS    adds the readings of so many past hours
    sensors.py plot              prints the hourly means of each site as SVG
"""

import math
import random
import sys
import time

from nodes import retry
from redis import Redis, ResponseError

SENSORS = 1000
SITES = {"cairo": 27, "lisbon": 19, "oslo": 9, "tromso": 2}  # with their mean temperatures
COLOURS = "#d55e00", "#e69f00", "#009e73", "#0072b2"
HOUR_MS = 3_600_000
READING_MS = HOUR_MS // 12
KEPT_MS = 7 * 24 * HOUR_MS
WIDTH, HEIGHT, MARGIN = 720, 360, 60


def site_of(sensor: int) -> str:
    return list(SITES)[sensor % len(SITES)]


def create(r: Redis) -> None:
    pipeline = r.pipeline(transaction=False)
    for sensor in range(SENSORS):
        raw, hourly = f"celsius:{sensor}", f"celsius:{sensor}:hourly"
        labels = "LABELS", "site", site_of(sensor), "kind"
        # With this policy, a reading that is sent again changes nothing.
        options = "RETENTION", KEPT_MS, "DUPLICATE_POLICY", "LAST"
        pipeline.execute_command("TS.CREATE", raw, *options, *labels, "reading")
        pipeline.execute_command("TS.CREATE", hourly, *labels, "hourly")
        pipeline.execute_command("TS.CREATERULE", raw, hourly, "AGGREGATION", "avg", HOUR_MS)
    for reply in pipeline.execute(raise_on_error=False):
        if isinstance(reply, ResponseError) and "already" not in str(reply):
            raise reply


def measure(sensor: int, time_ms: int) -> float:
    daylight = math.sin((time_ms / HOUR_MS - 9) / 24 * math.tau)
    return round(random.gauss(SITES[site_of(sensor)] + 5 * daylight, 1), 1)


def add(r: Redis, readings: list[tuple[str, int, float]]) -> None:
    for reply in r.ts().madd(readings):
        if isinstance(reply, ResponseError):
            raise reply


def simulate(hours: int) -> None:
    retry(create)
    end_ms = int(time.time() * 1000) // HOUR_MS * HOUR_MS
    # The last reading begins a new hour, and so closes the one before it.
    for time_ms in range(end_ms - hours * HOUR_MS, end_ms + 1, READING_MS):
        readings = [(f"celsius:{i}", time_ms, measure(i, time_ms)) for i in range(SENSORS)]
        retry(lambda r: add(r, readings))


def means_by_site(r: Redis) -> dict[str, list[tuple[int, float]]]:
    groups = r.ts().mrange("-", "+", ["kind=hourly"], groupby="site", reduce="avg")
    return {name: samples for group in groups for name, (_, samples) in group.items() if samples}


def plot(lines: dict[str, list[tuple[int, float]]]) -> None:
    times, values = zip(*(sample for samples in lines.values() for sample in samples))
    first, last = int(min(times)), int(max(times))
    low, high = int(min(values) // 5) * 5, int(max(values) // 5) * 5 + 5

    def x(time_ms: int) -> float:
        return round(MARGIN + (WIDTH - 3 * MARGIN) * (time_ms - first) / max(last - first, 1), 1)

    def y(celsius: float) -> float:
        return round(HEIGHT - MARGIN - (HEIGHT - 2 * MARGIN) * (celsius - low) / (high - low), 1)

    print(f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}"')
    print('  font-family="sans-serif" font-size="12" style="background: white">')
    print(f'<text x="{MARGIN}" y="{MARGIN // 2}">Hourly means of {SENSORS} sensors</text>')
    for celsius in range(low, high + 1, 5):
        print(f'<path d="M{x(first)} {y(celsius)} H{x(last)}" stroke="#ddd"/>')
        print(f'<text x="{MARGIN // 4}" y="{y(celsius) + 4}">{celsius} &#176;C</text>')
    for time_ms in first, last:
        when = time.strftime("%d %b %H:%M UTC", time.gmtime(time_ms / 1000))
        print(f'<text x="{x(time_ms)}" y="{y(low) + 20}" text-anchor="middle">{when}</text>')
    for (name, samples), colour in zip(lines.items(), COLOURS):
        points = " ".join(f"{x(time_ms)},{y(celsius)}" for time_ms, celsius in samples)
        print(f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2"/>')
        print(f'<text x="{x(last) + 8}" y="{y(samples[-1][1]) + 4}" fill="{colour}">{name}</text>')
    print("</svg>")


match sys.argv[1:]:
    case ["simulate", hours] if hours.isdecimal():
        simulate(int(hours))
    case ["plot"]:
        plot(retry(means_by_site) or sys.exit("There are no means yet. Run `simulate` first."))
    case _:
        sys.exit(__doc__)
