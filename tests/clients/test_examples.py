#!/usr/bin/python3
"""The programs of examples/ run side by side, and the node that they all use is killed."""

import os
import subprocess
from collections import Counter
from contextlib import ExitStack
from xml.etree import ElementTree

import redis
from harness import GROUPS, TEST_SECONDS, run

from cluster import group_of
from lib import ROOT, check, check_eq, die_with_parent, wait_until

LOG = [(str(200 + i % 3), f"/{i % 7}") for i in range(120)]
READINGS = [("boiler", i, 20 + i) for i in range(1, 41)]
ORDERS = [(f"o{i}", "tea", 2) for i in range(24)]
TEA_COUNT = 41


def start(stack, nodes, name, *words):
    program = subprocess.Popen(
        [ROOT / "examples" / name, *words],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "NODES": ",".join(f"127.0.0.1:{node.port}" for node in nodes)},
        preexec_fn=die_with_parent,
    )
    stack.enter_context(program)
    stack.callback(program.kill)
    return program


def type_in(program, rows):
    program.stdin.writelines(" ".join(map(str, row)) + "\n" for row in rows)
    program.stdin.flush()


def finish(program):
    output = program.communicate()[0]
    check_eq(program.returncode, 0, f"the exit status of {program.args}")
    return output


def check_devices(r, reporter, watcher):
    finish(reporter)
    kept = [float(fields["celsius"]) for _, fields in r.xrange("readings:boiler")]
    check_eq(kept, [celsius for *_, celsius in READINGS], "the readings")
    for alert in ("kettle is hot\n", "kettle is silent\n"):
        check(alert in watcher.stdout, f"the watcher has ended before it said: {alert}")


def check_orders(r, shops):
    first, second = (dict(map(str.split, finish(shop).splitlines())) for shop in shops)
    check_eq(first, second, "what two shops were told about the same orders")
    check_eq(Counter(first.values()), {"accepted": 20, "refused": 4}, "the outcomes")
    check_eq(r.get("stock:tea"), "1", "the stock")


def check_logs(r, feeder):
    def is_counted():
        (group,) = r.xinfo_groups("log")
        return group["pending"] == 0 and group["last-delivered-id"] == f"{len(LOG)}-0"

    finish(feeder)
    wait_until(is_counted, TEST_SECONDS, "all lines are counted")
    statuses = {status: int(count) for status, count in r.hgetall("statuses").items()}
    check_eq(statuses, Counter(status for status, _ in LOG), "the statuses")
    paths = dict(r.zrange("paths", 0, -1, withscores=True))
    check_eq(paths, Counter(path for _, path in LOG), "the paths")


def has_subscriber(node):
    with node.client() as client:
        client.call("CLIENT", "SCOPE", "NODE")
        return b" psub=2 " in client.call("CLIENT", "LIST")


def test_they_outlast_their_node(cluster):
    victim = cluster.nodes[cluster.leaders()[group_of("log", GROUPS)] - 1]
    nodes = sorted(cluster.nodes, key=lambda node: node is not victim)
    r = redis.Redis(port=nodes[-1].port, decode_responses=True)
    r.set("stock:tea", TEA_COUNT)
    with ExitStack() as stack:
        watcher, reporter = (start(stack, nodes, "devices.py", v) for v in ("watch", "report"))
        consumers = [start(stack, nodes, "logs.py", "count", name) for name in ("anna", "ben")]
        feeder = start(stack, nodes, "logs.py", "feed")
        shops = [start(stack, nodes, "orders.py") for _ in range(2)]
        inputs = {reporter: READINGS, feeder: LOG, shops[0]: ORDERS, shops[1]: ORDERS[::-1]}
        for program, rows in inputs.items():
            type_in(program, rows[:1])
        begun = ["devices", "statuses", "order:o0", "order:o23"]
        wait_until(lambda: r.exists(*begun) == len(begun), TEST_SECONDS, "all programs work")
        for program, rows in inputs.items():
            type_in(program, rows[1:-1])
        wait_until(lambda: r.xlen("log") > 1, TEST_SECONDS, "they are amid their work")
        victim.kill()
        consumers[0].kill()
        for program, rows in inputs.items():
            type_in(program, rows[-1:])
        wait_until(lambda: any(map(has_subscriber, nodes[1:])), TEST_SECONDS, "the watcher is back")
        type_in(reporter, [("kettle", 1, 100)])
        check_orders(r, shops)
        check_logs(r, feeder)
        check_devices(r, reporter, watcher)


def test_sensors_outlast_their_node(cluster):
    r = redis.Redis(port=cluster.nodes[-1].port, decode_responses=True)
    with ExitStack() as stack:
        simulator = start(stack, cluster.nodes, "sensors.py", "simulate", "6")
        wait_until(lambda: r.exists("celsius:999"), TEST_SECONDS, "the sensors exist")
        wait_until(lambda: r.ts().get("celsius:0"), TEST_SECONDS, "the first reading")
        cluster.nodes[0].kill()
        check(simulator.poll() is None, "the node was killed amid the simulation")
        finish(simulator)
        plot = ElementTree.fromstring(finish(start(stack, cluster.nodes, "sensors.py", "plot")))
    matches = r.ts().mrange("-", "+", ["kind=(reading,hourly)"])
    series = {key: samples for match in matches for key, (_, samples) in match.items()}
    for sensor in range(1000):
        values = [value for _, value in series[f"celsius:{sensor}"]]
        hourly = series[f"celsius:{sensor}:hourly"]
        check_eq(len(values), 6 * 12 + 1, "the readings of a sensor")
        wanted = [sum(values[at : at + 12]) / 12 for at in range(0, 6 * 12, 12)]
        errors = [abs(mean - value) for mean, (_, value) in zip(wanted, hourly, strict=True)]
        check(max(errors) < 1e-9, f"the hourly means: {hourly}")
    lines = [line.get("points").split() for line in plot.iterfind("{*}polyline")]
    check_eq([len(points) for points in lines], [6] * 4, "the points of each site")


def test_notes(cluster):
    def notes(*words, rows=()):
        with ExitStack() as stack:
            program = start(stack, cluster.nodes, "notes.py", *words)
            type_in(program, rows)
            return finish(program)

    roast, water = "Roast the coffee beans", "Water the tomatoes"
    notes("add", rows=[("anna", 1, roast), ("anna", 2, water), ("ben", 1, "Roasting a duck")])
    check_eq(notes("find", "anna", "roasted"), f"note:anna:1 {roast}\n", "by a word")
    check_eq(notes("like", "anna", "tomato soup"), f"note:anna:2 {water}\n", "by likeness")


run([test_they_outlast_their_node, test_sensors_outlast_their_node, test_notes])
