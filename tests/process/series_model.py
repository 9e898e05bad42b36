"""A time series as a dictionary, and its queries as list comprehensions."""

import math
from itertools import groupby

TIME_MAX = 2**63 - 1
GAP_MAX = 100_000
POLICIES = {
    "block": None,
    "first": lambda old, new: old,
    "last": lambda old, new: new,
    "min": min,
    "max": max,
    "sum": lambda old, new: old + new,
}


def total(values):
    """Adds in the given order, which `sum` does not promise."""
    result = 0.0
    for value in values:
        result += value
    return result


def variance(values, is_of_sample):
    """This is the formula of RedisTimeSeries, with its rounding."""
    n, a, b = len(values), total(values), total(v * v for v in values)
    of_all = (b - 2 * a * a / n + (a / n) * (a / n) * n) / n
    return 0.0 if n == 1 or of_all < 0 else of_all * n / (n - 1) if is_of_sample else of_all


AGGREGATORS = {
    "avg": lambda values: total(values) / len(values),
    "sum": total,
    "min": min,
    "max": max,
    "range": lambda values: max(values) - min(values),
    "count": lambda values: float(len(values)),
    "std.p": lambda values: math.sqrt(variance(values, False)),
    "std.s": lambda values: math.sqrt(variance(values, True)),
    "var.p": lambda values: variance(values, False),
    "var.s": lambda values: variance(values, True),
    "first": lambda values: values[0],
    "last": lambda values: values[-1],
}
REDUCERS = [name for name in AGGREGATORS if name not in ("first", "last")]


def buckets(samples, kind, duration, alignment, fills_gaps=False, halves=0):
    """The samples may be in either order of time, which is then that of the result."""
    found, before = [], None
    for number, members in groupby(samples, lambda sample: (sample[0] - alignment) // duration):
        values = [value for _, value in members]
        if fills_gaps and before is not None:
            assert abs(number - before[0]) < GAP_MAX, "the model would fill all memory"
            step = 1 if number > before[0] else -1
            earlier = before[1] if step == 1 else values[0]
            filler = {"sum": 0.0, "count": 0.0, "last": earlier}.get(kind, math.nan)
            found += [(empty, filler) for empty in range(before[0] + step, number, step)]
        found.append((number, AGGREGATORS[kind](values)))
        before = number, values[-1]
    offset = duration * halves // 2
    return [(min(max(0, alignment + n * duration) + offset, TIME_MAX), v) for n, v in found]


def reduced(members, reducer, is_reverse):
    """Returns what GROUPBY makes of some lists of samples."""
    by_time = {}
    for time, value in (sample for samples in members for sample in samples):
        by_time.setdefault(time, []).extend([] if math.isnan(value) else [value])
    of_none = 0.0 if reducer == "count" else math.nan
    return [
        (time, AGGREGATORS[reducer](values) if values else of_none)
        for time, values in sorted(by_time.items(), reverse=is_reverse)
    ]


class Series:
    def __init__(self, policy, retention):
        self.policy, self.retention = policy, retention
        self.samples = {}
        self.expired = {}  # They still count in the buckets of rules.

    def newest(self):
        return max(self.samples, default=0)

    def expire(self):
        oldest = self.newest() - self.retention if self.retention else 0
        for time in [time for time in self.samples if time < oldest]:
            self.expired[time] = self.samples.pop(time)

    def add(self, time, value, policy=None):
        """Returns the time, or None if the sample is refused."""
        policy, old = policy or self.policy, self.samples.get(time)
        if self.retention and time < self.newest() - self.retention:
            return None
        if old is not None and policy == "block":
            return None
        is_ignored = policy == "last" and time == self.newest() and value == old
        if not is_ignored:
            self.samples[time] = value if old is None else POLICIES[policy](old, value)
        self.expire()
        return time

    def delete(self, first, last):
        return len([self.samples.pop(time) for time in list(self.samples) if first <= time <= last])

    def destination(self, rule, is_latest):
        """Returns the samples that a rule has made, if it is as old as the series."""
        made = buckets(sorted((self.expired | self.samples).items()), *rule)
        return made if is_latest else made[:-1]


class Query:
    """A random range with its options. `pick_time` and `pick_value` make plausible arguments."""

    def __init__(self, rng, pick_time, pick_value, may_fill_gaps):
        self.is_reverse, self.is_latest = rng.random() < 0.5, rng.random() < 0.3
        self.span = sorted([pick_time(), pick_time()]) if rng.random() < 0.6 else [0, TIME_MAX]
        self.words = [*self.span, *["LATEST"] * self.is_latest]
        self.times = self.values = self.count = self.bucketing = None
        if rng.random() < 0.1:
            self.times = [pick_time() for _ in range(128)]
            self.words += ["FILTER_BY_TS", *self.times]
        if rng.random() < 0.2:
            self.values = sorted([pick_value(), pick_value()])
            self.words += ["FILTER_BY_VALUE", *self.values]
        if rng.random() < 0.3:
            self.count = rng.choice([1, 2, 30])
            self.words += ["COUNT", self.count]
        if rng.random() < 0.7:
            kind, duration = rng.choice(list(AGGREGATORS)), rng.choice(
                [1, 7, 100, 2**61, TIME_MAX]
            )
            aligned = {0: 0, 3: 3, TIME_MAX: TIME_MAX, "start": self.span[0], "end": self.span[1]}
            word, halves = rng.choice(list(aligned)), rng.randrange(3)
            fills_gaps = rng.random() < 0.5 and (may_fill_gaps or duration >= 2**61)
            self.bucketing = kind, duration, aligned[word], fills_gaps, halves
            self.words += ["ALIGN", word, "AGGREGATION", kind, duration]
            self.words += ["BUCKETTIMESTAMP", "-~+"[halves], *["EMPTY"] * fills_gaps]

    def run(self, samples):
        found = [
            (time, value)
            for time, value in sorted(samples, reverse=self.is_reverse)
            if self.span[0] <= time <= self.span[1]
            and (self.times is None or time in self.times)
            and (self.values is None or not (value < self.values[0] or value > self.values[1]))
        ]
        return (buckets(found, *self.bucketing) if self.bucketing else found)[: self.count]
