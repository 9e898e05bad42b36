#!/usr/bin/python3
"""redis-py's own tests of time series, node-redis, and what Telegraf and Grafana send."""

import re
import subprocess
import sys
from pathlib import Path

import harness
from cluster import shared_cluster
from lib import ROOT, Skipped, check, check_eq, long, run

HERE = Path(__file__).parent
REDIS_PY = ROOT / "build/redis-py/6.1"
SOURCES = "src/model/keyspace/timeseries/", "src/command/timeseries/", "src/gateway/timeseries/"
WATCHDOG_SECONDS = 300
# redis-py skips the two tests of Redis 8's default policy, because the version here is 7.4.
PASSED, SKIPPED = 36, 2
# These tests fail, each with its text. Both ranges pass every check before that of `twa`.
EXCEPTIONS = {
    "test_range_advanced": "there is no time-weighted average",
    "test_rev_range": "there is no time-weighted average",
    # As in RedisTimeSeries 8, TS.INFO names the default policy. Earlier versions have null.
    "test_alter_duplicate_policy_prior_redis_8": "None == 'block'",
    "test_info_duplicate_policy_prior_redis_8": "None == 'block'",
    # Every series is compressed, so one with UNCOMPRESSED is no larger.
    "test_uncompressed": r"assert (\d+) < \1",
}


def output_of(argv, folder):
    return subprocess.run(
        argv, cwd=folder, capture_output=True, text=True, timeout=harness.TEST_SECONDS, check=False
    )


@long(*SOURCES)
def test_the_own_tests_of_redis_py():
    if not REDIS_PY.is_dir():
        raise Skipped("tools/setup could not get the source of redis-py")
    for groups, protocol in (1, 2), (16, 2), (16, 3):
        url = f"redis://127.0.0.1:{shared_cluster(groups).nodes[1].port}/0"
        words = "-q --tb=short -o filterwarnings= -p no:cacheprovider tests/test_timeseries.py"
        options = [f"--redis-url={url}", f"--redis-mod-url={url}", f"--protocol={protocol}"]
        said = output_of([sys.executable, "-B", "-m", "pytest", *words.split(), *options], REDIS_PY)
        failures = dict(re.findall(r"(?ms)^_+ (test_\w+) _+$.*?^E +(.*?)$", said.stdout))
        what = f"RESP{protocol}: {said.stdout[-1500:]}{said.stderr[-1000:]}"
        check(failures.keys() == EXCEPTIONS.keys(), what)
        check(f"{PASSED} passed, {SKIPPED} skipped" in said.stdout, what)
        for name, text in EXCEPTIONS.items():
            check(re.search(text, failures[name]), f"{name} fails otherwise: {failures[name]}")


@long(*SOURCES)
def test_node_redis():
    url = f"redis://127.0.0.1:{shared_cluster().nodes[0].port}"
    said = output_of(["node", "timeseries.js", url], HERE)
    check_eq(said.returncode, 0, said.stderr)


@long(*SOURCES)
def test_the_commands_of_telegraf_and_grafana():
    """They follow Telegraf's output redistimeseries, and pkg/redis-time-series.go of Grafana's
    data source. That one needs names and labels as bulk strings, which are bytes here."""
    nodes, start = shared_cluster().nodes, 1_700_000_040_000
    labels = [[b"cpu", b"cpu-total"], [b"host", b"web 1.example"]]
    tags = [word for pair in labels for word in pair]
    with nodes[0].client() as telegraf, nodes[1].client() as grafana:
        for i in range(12):
            at = start + i * 10_000
            idle = "TS.ADD", "cpu_usage_idle", at, 90.5 + i, "LABELS", *tags
            check_eq(telegraf.call(*idle), at, "a field")
            # go-redis writes a double without an exponent, and LABELS even without any tags.
            used = "TS.ADD", "mem_used", at, "18446744073709552000", "LABELS"
            check_eq(telegraf.pipeline([used, ("expire", "mem_used", 60)]), [at, 1], "with expiry")
        span, newest = (start, start + 120_000), [start + 110_000, "101.5"]
        check_eq(len(grafana.call("ts.range", "cpu_usage_idle", *span)), 12, "a range")
        for kind, wanted in {"avg": (93, 99), "count": (6, 6), "range": (5, 5)}.items():
            buckets = [[start + i * 60_000, str(value)] for i, value in enumerate(wanted)]
            options = "AGGREGATION", kind, 60_000
            check_eq(grafana.call("ts.range", "cpu_usage_idle", *span, *options), buckets, kind)
            found = grafana.call(
                "ts.mrange", *span, *options, "WITHLABELS", "FILTER", "cpu=cpu-total"
            )
            check_eq(found, [[b"cpu_usage_idle", labels, buckets]], f"{kind} by label")
        host = "host=web 1.example"
        found = grafana.call("ts.mget", "WITHLABELS", "FILTER", host)
        check_eq(found, [[b"cpu_usage_idle", labels, newest]], "ts.mget")
        check_eq(grafana.call("ts.queryindex", host), [b"cpu_usage_idle"], "ts.queryindex")
        check_eq(float(grafana.call("ts.get", "mem_used")[1]), 2.0**64, "ts.get")
        info = grafana.call("ts.info", "cpu_usage_idle")
        info = dict(zip(info[::2], info[1::2]))
        shown = [info[name] for name in ("firstTimestamp", "lastTimestamp", "labels", "rules")]
        check_eq(shown, [start, newest[0], labels, []], "ts.info")
        check(0 < grafana.call("TTL", "mem_used") <= 60, "the expiry")


if __name__ == "__main__":
    run(
        [
            test_the_own_tests_of_redis_py,
            test_node_redis,
            test_the_commands_of_telegraf_and_grafana,
        ],
        WATCHDOG_SECONDS,
    )
