#!/usr/bin/python3
"""redis-py's own tests of JSON and Bloom filters, the suite of RFC 9535, and node-redis."""

import json
import re
import subprocess
import sys
from pathlib import Path

import harness
from cluster import Cluster, shared_cluster
from lib import ROOT, ReplyError, Skipped, check, check_eq, long, run

HERE = Path(__file__).parent
REDIS_PY = ROOT / "build/redis-py/6.1"
SUITE = "node_modules/jsonpath-rfc9535/src/__tests__/jsonpath-compliance-test-suite/cts.json"
SOURCES = "src/model/json/", "src/command/json/", "src/command/bloom/"
WATCHDOG_SECONDS = 300
# Of test_bloom.py only the tests of BF run. This one also makes the types that are left out.
LEFT_OUT = "test_bf_reserve"
# redis-py skips test_clear and test_toggle on every server.
PASSED, SKIPPED = 51, 2
# These cases of the suite give another result here, for these reasons.
EXCEPTIONS = {
    r"\b(match|search) ?\(|\b(match|search)\s": "Regular expressions are refused.",
    r"^\$\.1$": "As in RedisJSON, a name without quotes may begin with a digit.",
}


@long(*SOURCES)
def test_the_own_tests_of_redis_py():
    if not REDIS_PY.is_dir():
        raise Skipped("tools/setup could not get the source of redis-py")
    for groups, protocol in (1, 2), (16, 2), (16, 3):
        url = f"redis://127.0.0.1:{shared_cluster(groups).nodes[1].port}/0"
        words = [
            "-q",
            "-o",
            "filterwarnings=",
            "-p",
            "no:cacheprovider",
            "tests/test_json.py",
            "tests/test_bloom.py",
        ]
        words += ["-k", f"(test_json.py or test_bf_) and not {LEFT_OUT}"]
        words += [f"--redis-url={url}", f"--redis-mod-url={url}", f"--protocol={protocol}"]
        said = subprocess.run(
            [sys.executable, "-B", "-m", "pytest", *words],
            cwd=REDIS_PY,
            capture_output=True,
            text=True,
            timeout=harness.TEST_SECONDS,
            check=False,
        )
        is_good = said.returncode == 0 and f"{PASSED} passed, {SKIPPED} skipped" in said.stdout
        check(is_good, f"RESP{protocol}: {said.stdout[-3000:]}{said.stderr[-1000:]}")


def is_right(client, case):
    client.call("JSON.SET", "case", "$", json.dumps(case.get("document")))
    reply = client.call("JSON.GET", "case", case["selector"].encode(errors="surrogatepass"))
    if isinstance(reply, ReplyError):
        return "invalid_selector" in case and reply.endswith("of the path")
    return "invalid_selector" not in case and json.loads(reply) in case.get(
        "results", [case.get("result")]
    )


@long(*SOURCES)
def test_the_suite_of_jsonpath():
    cases = json.loads((HERE / SUITE).read_text())["tests"]
    with shared_cluster(1).nodes[0].client() as client:
        wrong = [case["selector"] for case in cases if not is_right(client, case)]
    unexcused = [path for path in wrong if not any(re.search(e, path) for e in EXCEPTIONS)]
    check_eq(unexcused, [], "the cases with another result")
    check(len(cases) > 600, "the suite has its cases")
    print(f"    {len(cases) - len(wrong)} of {len(cases)} cases agree")


@long(*SOURCES)
def test_node_redis():
    cluster = Cluster(groups=16).start()
    with cluster.nodes[0].client() as client:
        check_eq(client.call("CONFIG", "SET", "requirepass", "secret"), "OK", "the password")
    argv = ["node", "module_types.js", f"redis://:secret@127.0.0.1:{cluster.nodes[0].port}"]
    said = subprocess.run(
        argv, cwd=HERE, capture_output=True, text=True, timeout=harness.TEST_SECONDS, check=False
    )
    check_eq(said.returncode, 0, said.stderr)


if __name__ == "__main__":
    run(
        [test_the_own_tests_of_redis_py, test_the_suite_of_jsonpath, test_node_redis],
        WATCHDOG_SECONDS,
    )
