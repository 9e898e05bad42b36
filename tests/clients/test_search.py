#!/usr/bin/python3
"""LangGraph.js, redis-om, LangChain.js and RedisVL search, also amid a kill and a rolling restart.

The programs are in search/. They compute their vectors from hashes, and repeat no failed call. So
they use a node that stays while another goes.

Nothing that they try fails, except these parts, whose refusals are checked:
- RedisVL's TextQuery orders by relevance (SCORER, WITHSCORES).
- Its AggregateHybridQuery and SemanticRouter send FT.AGGREGATE.
- With a customSchema, LangChain's RedisVectorStore filters by `@metadata.color`, and does not
  escape the dot. FluentRedisVectorStore, its successor, works.
"""

import json
import os
import re
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import harness
from cluster import Cluster, Node
from lib import ROOT, Skipped, check, check_eq, die_with_parent, long, run, temp_dir, wait_until

PROGRAMS = Path(__file__).resolve().parent / "search"
REDISVL = ROOT / "build/reference/redisvl/bin/python"
WATCHDOG_SECONDS = 900
SECONDS = harness.TEST_SECONDS
# Each test runs with these numbers of groups and passwords.
VARIANTS = (1, "secret"), (16, None)
ROUNDS = 5  # of each program, before, amid and after a fault
SUITE_TESTS = 718
SUITE_SEARCHES = 649
NODE_CASES = {"LangGraph": 3, "store": 6, "redis-om": 54, "LangChain": 2, "LangChain, refused": 1}
REDISVL_CASES = {"RedisVL": 57, "RedisVL, refused": 3}
# A busy machine must not let requests time out.
PATIENT = ["--request-timeout", "30000"]


def node_js(*words: str) -> list[str]:
    version = subprocess.check_output(["node", "--version"], text=True)
    if tuple(map(int, re.findall(r"\d+", version))) < (20, 19):
        raise Skipped("these frameworks need Node.js 20.19")
    return ["node", *words]


def redisvl(program: str) -> list[str]:
    if not REDISVL.exists():
        raise Skipped("tools/setup gets RedisVL only through micromamba")
    return [str(REDISVL), "-B", program]


def clusters() -> Iterator[Cluster]:
    for groups, password in VARIANTS:
        cluster = Cluster(groups=groups, more=PATIENT).start()
        if password:
            with cluster.nodes[0].client() as client:
                check_eq(client.call("CONFIG", "SET", "requirepass", password), "OK", "password")
        for node in cluster.nodes:
            node.password = password
        cluster.wait_ready()
        yield cluster
        cluster.kill_all()


def url_of(node: Node) -> str:
    return f"redis://{f':{node.password}@' if node.password else ''}127.0.0.1:{node.port}"


class Program:
    def __init__(self, argv: list[str], **variables: str) -> None:
        self.output = Path(temp_dir(), "output")
        # With these variables, LangChain would send traces to its makers' service.
        inherited = {n: v for n, v in os.environ.items() if not re.match("LANG(CHAIN|SMITH)_", n)}
        with open(self.output, "wb") as file:
            self.process = subprocess.Popen(
                argv,
                cwd=PROGRAMS,
                env=inherited | variables,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                preexec_fn=die_with_parent,
            )

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def said(self) -> str:
        return self.output.read_text(errors="replace")

    def await_progress(self, condition: Callable[[], bool], what: str) -> None:
        def is_met() -> bool:
            check(self.process.poll() is None, f"ended before {what}: {self.said()[-3000:]}")
            return condition()

        wait_until(is_met, SECONDS, what)


def faults(cluster: Cluster) -> Iterator[tuple[Node, Node, Callable[[], object]]]:
    """Yields a node that is to go, one that stays, and the call that ends the first. The leader of
    most groups is killed, and then each node is stopped. The caller starts it again."""
    leaders = Counter(node for group, node in cluster.leaders().items() if group > 0)
    busiest = cluster.nodes[leaders.most_common(1)[0][0] - 1]
    yield busiest, cluster.nodes[busiest.number % harness.NODES], busiest.kill
    for node in cluster.nodes:
        other = cluster.nodes[node.number % harness.NODES]
        yield node, other, lambda: check_eq(node.stop(), 0, "exit status")


def bring_back(node: Node) -> None:
    node.spawn()
    node.cluster.wait_ready([node])


def check_cases(argv: list[str], wanted: dict[str, int]) -> None:
    for cluster in clusters():
        with Program([*argv, url_of(cluster.nodes[1])]) as program:
            status = program.process.wait(SECONDS)
        rest = re.sub(r"(?m)^ok .*\n", "", program.said())
        what = f"{cluster.groups} groups"
        check(status == 0 and "FAIL" not in rest, f"{what}: {rest[-4000:]}")
        check_eq(Counter(re.findall(r"(?m)^ok (.*?):", program.said())), wanted, what)
    print(f"    cases: {wanted}")


@long("src/model/query/", "src/model/index/", "src/gateway/search/", "tests/clients/search/")
def test_features_of_langgraph_redis_om_and_langchain() -> None:
    check_cases(node_js("cases.js"), NODE_CASES)


@long()
def test_features_of_redisvl() -> None:
    check_cases(redisvl("redisvl_cases.py"), REDISVL_CASES)


def searches_of(node: Node) -> int:
    with node.client() as client:
        calls = re.search(rb"ft\.search:calls=(\d+)", client.call("INFO", "commandstats"))
    return int(calls[1]) if calls else 0


def check_suite(argv: list[str], node: Node, fault: Callable[[], object]) -> None:
    with node.client() as client:
        check_eq(client.call("FLUSHALL"), "OK", "FLUSHALL")
    report = Path(temp_dir(), "report.json")
    before = searches_of(node)
    with Program([*argv, f"--outputFile={report}"], REDIS_URL=url_of(node)) as suite:
        suite.await_progress(lambda: searches_of(node) > before, "the suite searches")
        check(searches_of(node) < before + SUITE_SEARCHES, "the fault comes amid the searches")
        fault()
        status = suite.process.wait(SECONDS)
    results = json.loads(report.read_text())["testResults"][0]["assertionResults"]
    wrong = [(r["title"], r["failureMessages"]) for r in results if r["status"] != "passed"]
    check(status == 0 and not wrong, f"{len(wrong)} tests: {wrong[:3]} {suite.said()[-1000:]}")
    check_eq(len(results), SUITE_TESTS, "the tests of the suite")
    check_eq(searches_of(node) - before, SUITE_SEARCHES, "its searches")


@long()
def test_the_suite_of_langgraph_amid_faults() -> None:
    words = "node_modules/vitest/vitest.mjs run --globals --no-cache --reporter=json"
    argv = node_js(*words.split(), f"--testTimeout={SECONDS}000", f"--hookTimeout={SECONDS}000")
    for cluster in clusters():
        for node, other, end in faults(cluster):
            check_suite(argv, other, end)
            bring_back(node)
    print(f"    {SUITE_TESTS} tests pass amid each fault")


@contextmanager
def working(cluster: Cluster, argv: list[str]) -> Iterator[Callable[[Node], None]]:
    """Yields a call that moves the program to a node, and awaits some rounds there."""
    choice = Path(temp_dir(), "choice")
    choice.write_text("0")

    def work_on(node: Node) -> None:
        choice.with_name("next").write_text(str(node.number - 1))
        choice.with_name("next").replace(choice)
        line = f"round on {node.number - 1}"
        wanted = program.said().count(line) + ROUNDS
        program.await_progress(
            lambda: program.said().count(line) >= wanted, f"{ROUNDS} more rounds"
        )

    with Program([*argv, str(choice), *map(url_of, cluster.nodes)]) as program:
        yield work_on


def check_rounds(argv: list[str]) -> None:
    for cluster in clusters():
        with working(cluster, argv) as work_on:
            for node, other, end in faults(cluster):
                work_on(other)
                end()
                work_on(other)
                bring_back(node)
                work_on(node)


@long()
def test_langgraph_and_redis_om_go_on_amid_faults() -> None:
    check_rounds(node_js("steady.js"))


@long()
def test_redisvl_goes_on_amid_faults() -> None:
    check_rounds(redisvl("redisvl_steady.py"))


if __name__ == "__main__":
    run(
        [
            test_features_of_langgraph_redis_om_and_langchain,
            test_features_of_redisvl,
            test_the_suite_of_langgraph_amid_faults,
            test_langgraph_and_redis_om_go_on_amid_faults,
            test_redisvl_goes_on_amid_faults,
        ],
        WATCHDOG_SECONDS,
    )
