#!/usr/bin/env python3
"""The console in a real browser, and the commands that exist for it."""

import base64
import json
import signal
import time

import helpers  # noqa: F401
from browser import PATIENCE_SECONDS, Page
from lib import check, check_eq, free_port, long, run, wait_until
from members import Member, Members, Dataset, check_says

WATCHDOG_SECONDS = 280
KIB = 1 << 10
MARKUP = "\"'><img src=x onerror=console.log(1)>&amp;+%41#</td>"
LEASE = ("TTL", 600_000)
SLOWLOG_ENTRIES = 32
HOUR_MS = 3_600_000

COUNT_OPEN_REQUESTS = """{
    const fetchNow = fetch;
    globalThis.openRequests = 0;
    globalThis.fetch = async (...args) => {
        openRequests += 1;
        try {
            const response = await fetchNow(...args);
            const body = await response.json();
            return Object.assign(response, { json: () => body });
        } finally {
            openRequests -= 1;
        }
    };
}"""
LAYOUT_FAULTS = """[
    ...[...document.querySelectorAll("html, .panel, .scroll, .verdict, td")]
        .filter((e) => e.scrollWidth > e.clientWidth + 1),
    ...[...document.querySelectorAll(".badge, .chip")].filter((e) => e.offsetHeight > 30),
].map((e) => e.textContent.slice(0, 40))"""
SET_HIDDEN = """{
    Object.defineProperty(document, "hidden", { value: %s, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
}"""


def start_with_console(cluster: Members) -> str:
    """Returns the address of the first node's console."""
    address = f"127.0.0.1:{free_port()}"
    cluster.nodes[0].options += ["--http", address]
    cluster.start()
    return f"http://{address}/"


def pass_time(page: Page, ms: int) -> None:
    """Moves the page's stopped clock, which so does not count how busy the machine is."""
    for _ in range(ms // 500):
        page.do("clock", "runFor", 500)
        wait_until(lambda: page.do("evaluate", "openRequests") == 0, PATIENCE_SECONDS, "answers")


def open_with_stopped_clock(page: Page, url: str) -> None:
    page.do("clock", "install", {"time": 0})
    page.do("clock", "pauseAt", HOUR_MS)
    page.do("addInitScript", COUNT_OPEN_REQUESTS)
    page.do("goto", url)


def heat(node: Member, key: str) -> None:
    with node.client() as client:
        client.pipeline([("GET", key)] * 50)


def check_markup_stays_text(page: Page, node: Member) -> None:
    def shows(selector: str, text: str) -> bool:
        heat(node, f"key{MARKUP}\0\u202e")
        pass_time(page, 1000)
        return text in page.text(selector)

    def wait_for(selector: str, text: str) -> None:
        wait_until(lambda: shows(selector, text), PATIENCE_SECONDS, f"{text} in {selector}")

    node.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
    node.call("LOCK.ACQUIRE", f"lock{MARKUP}", f"holder{MARKUP}", *LEASE)
    with node.client() as waiter:
        words = ("LOCK.ACQUIRE", f"lock{MARKUP}", f"waiter{MARKUP}", "WAIT", 600_000)
        waiter.send(waiter.encode(*words))
        wait_for("#hotkeys", rf"key{MARKUP}\x00\u202e")
        wait_for("#slowlog", f"GET key{MARKUP}")
        wait_for("#locks", f"lock{MARKUP}holder{MARKUP}")
        page.do("press", "#locks button", "Enter")
        wait_for("#locks .queue", f"waiter{MARKUP}")
    check_says(page.text("#nodes"), "<img>", "Lag", "0 µs")
    check_eq(page.count("main img"), 0, "elements made of names")
    check_eq(page.count("#locks button:focus"), 1, "the focus after some polls")


def check_holds_show(page: Page, node: Member) -> None:
    """The page belongs to another node."""

    def is_counted() -> bool:
        with node.client() as client:
            client.pipeline([("CLIENT", "PAUSE", 50, "WRITE"), ("SET", "held", 1)])
        return any(row["cause"] == "client_pause" for row in node.table("HOLDS"))

    wait_until(is_counted, PATIENCE_SECONDS, "a write waits for a pause")
    (row,) = (row for row in node.table("HOLDS") if row["cause"] == "client_pause")
    check_eq(row["node"], node.number, "the node that has held the write")
    check_says(node.call("INFO", "holds").decode(), f"hold_client_pause:{row['count']}\r")
    metric = f'dougong_holds_total{{cause="client_pause"}} {row["count"]}\n'
    check_says(node.call("DOUGONG", "METRICS").decode(), metric)
    pass_time(page, 3500)
    check_says(page.text("#holds"), "client_pause", "the pause ends")


def check_layout(page: Page) -> None:
    for width in 320, 390, 500, 768, 1060, 1280:
        page.do("setViewportSize", {"width": width, "height": 800})
        check_eq(page.do("evaluate", LAYOUT_FAULTS), [], f"what is cut or broken at {width} px")


def check_disk_bar(page: Page, node: Member) -> None:
    """The node's own figures are replaced, because a disk may be just half full."""
    row = {**node.about(node), "disk_free_bytes": 1, "disk_total_bytes": 4}
    bar = f"nodesView([{json.dumps(row)}])[0].querySelector('progress').position"
    script = f"import('./nodes.js').then(({{ nodesView }}) => {bar})"
    check_eq(page.do("evaluate", script), 0.25, "the bar of free space")


def test_names_stay_text_and_a_killed_node_shows() -> None:
    cluster = Members(3, more=["--requirepass", "secret"])
    first, second, third = cluster.nodes
    second.options += ["--zone", "<img>"]
    first.options += ["--zone", "z" * 60]
    with Page() as page:
        url = start_with_console(cluster)
        login = base64.b64encode(b"default:secret").decode()
        page.do("setExtraHTTPHeaders", {"Authorization": f"Basic {login}"})
        open_with_stopped_clock(page, url)
        check_markup_stays_text(page, second)
        check_holds_show(page, second)
        check_eq([r for r in page.do("requests") if not r.startswith(url)], [], "other hosts")

        third.kill()
        # This leaves the node one of the three seconds to notice.
        wait_until(lambda: not first.about(third)["connected"], PATIENCE_SECONDS, "noticed")
        pass_time(page, 2000)
        check_says(page.text("#nodes tr:has(.broken)"), third.address(), "down")
        check_says(page.text(".verdict:not(.healthy)").lower(), "node 3")
        check(page.count(".arc.broken") > 0, "the ring shows no missing copy")
        check_layout(page)
        check_disk_bar(page, first)

        second.kill()
        first.wait_said("majority_lost")
        pass_time(page, 5500)
        check_says(page.text(".verdict.broken li"), "majority")
        check_eq(page.count("#nodes .badge.broken"), 2, "nodes that are down")
        check_says(page.text("#locks"), "part of the cluster is down")
        check("CLUSTERDOWN" not in page.text(".panel"), "a panel shows the code of an error")

        first.kill()
        pass_time(page, 1000)
        check_says(page.text(".verdict.broken"), "This node does not answer")
        check_eq(page.count("section:not(.stale) > .body"), 0, "panels that look current")


def test_commands_list_slow_commands_events_and_some_locks() -> None:
    cluster = Members(3, groups=4).start()
    first, second, third = cluster.nodes
    for name in cluster.keys_named("lock"):
        first.call("LOCK.ACQUIRE", name, "me", *LEASE)
    check_eq(len(first.table("LOCKS")), 4, "all locks")
    check_eq(len(first.call("DOUGONG", "LOCKS", "COUNT", 3)), 3, "some locks")
    for words in [("COUNT",), ("COUNT", 0), ("MATCH", "x")]:
        check_says(first.call("DOUGONG", "LOCKS", *words), "ERR")

    for node in cluster.nodes:
        node.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        node.call("GET", f"at{node.number}")

    def lists_all() -> bool:
        listed = {(row["node"], row["command"]) for row in first.table("SLOWLOG")}
        return listed >= {(number, f"GET at{number}") for number in (1, 2, 3)}

    wait_until(lists_all, PATIENCE_SECONDS, "the slow commands of all nodes")
    heat(first, "many")
    check_eq(len(first.table("SLOWLOG")), SLOWLOG_ENTRIES, "slow commands")

    third.kill()
    second.kill()
    first.wait_said("majority_lost")
    events = {(row["event"], row["level"]) for row in first.table("EVENTS")}
    wanted = {(name, "info") for name in ("started", "cluster_formed", "leader_elected")}
    wanted |= {("peer_lost", "warning"), ("majority_lost", "warning")}
    check_eq(wanted - events, set(), "missing events")
    check_eq({row["node"] for row in first.table("SLOWLOG")}, {1}, "nodes that answer")


@long("src/node/console/", "src/node/http/")
def test_a_join_shows_its_progress() -> None:
    cluster = Members(1, more=["--snapshot-rate", str(256 * KIB), "--cache-memory", "8mb"])
    seen: set[int] = set()
    with Page() as page:
        page.do("goto", start_with_console(cluster))
        Dataset(cluster.nodes[0], 5000, 4 * KIB)
        second = cluster.join()

        def has_advanced() -> bool:
            seen.add(page.do("evaluate", "document.querySelector('#moves progress')?.value ?? 0"))
            return len(seen - {0}) > 1

        wait_until(has_advanced, PATIENCE_SECONDS, "the bar advances")
        page.wait_for("#moves", "copy group 1")
        page.wait_for("#nodes", second.address())
        page.wait_for("#ring .hollow.color-2")
        page.wait_for("#events", "node changed")


@long("src/node/console/", "src/node/http/")
def test_panels_fail_one_by_one_and_recover() -> None:
    cluster = Members(3, more=["--requirepass", "secret"])
    first, second, third = cluster.nodes
    with Page() as page:
        url = start_with_console(cluster)
        first.call("ACL", "SETUSER", "viewer", "on", ">word", "~own:*", "+@all")
        first.call("LOCK.ACQUIRE", "foreign", "me", *LEASE)
        page.do("goto", url.replace("//", "//viewer:word@"))
        page.wait_for("#verdict .healthy")
        for panel in ("#locks", "#hotkeys", "#slowlog"):
            page.wait_for(panel, "the right to read all keys")
        check("NOPERM" not in page.text("main"), "the page shows the code of an error")
        check(
            "probes-refused" not in str(first.call("DOUGONG", "DOCTOR")), "its login is a finding"
        )

        killed = time.monotonic()
        third.kill()
        page.wait_for("#nodes .broken", "down")
        page.wait_for("#verdict .verdict:not(.healthy)", "ode 3")
        print(f"a killed node showed after {time.monotonic() - killed:.1f} s")
        second.kill()
        page.wait_for("#verdict .broken h2", "Broken")
        second.spawn()
        third.spawn()
        page.wait_for("#verdict .healthy")

        first.process.send_signal(signal.SIGSTOP)
        page.wait_for("#verdict .broken", "This node does not answer")
        first.process.send_signal(signal.SIGCONT)
        page.wait_for("#verdict .healthy")
        page.wait_for("#nodes:not(.stale)", third.address())


@long("src/node/console/")
def test_many_groups_on_a_phone_by_keyboard_and_hidden() -> None:
    with Page(viewport={"width": 360, "height": 740}, colorScheme="dark") as page:
        open_with_stopped_clock(page, start_with_console(Members(1, groups=1024)))
        page.wait_for("#ring", "of 1024")
        pass_time(page, 1000)
        check(page.count(".ring *") < 20, "the ring has an element for each group")
        check_eq(page.do("evaluate", "document.documentElement.scrollWidth"), 360, "the width")

        background = "getComputedStyle(document.body).backgroundColor"
        dark = page.do("evaluate", background)
        for key in ("Tab", "Enter", "Tab", "ArrowLeft"):
            page.do("key", key)
        check(page.do("evaluate", background) != dark, "the page is still dark")
        check_says(page.text(".ring"), "Group 1024", "slots 16368-16383")

        page.do("evaluate", SET_HIDDEN % "true")
        page.do("requests")
        pass_time(page, 6000)
        check_eq(page.do("requests"), [], "requests of a hidden tab")
        page.do("evaluate", SET_HIDDEN % "false")
        wait_until(lambda: page.do("requests"), PATIENCE_SECONDS, "the tab polls again")


@long("src/node/console/")
def test_rates_and_quantiles_leave_out_restarted_nodes() -> None:
    script = """import("./history.js").then(({ record, samples, rate, quantile }) => {
        const node = (node, uptime_ms, reads, read_latency) => ({
            node, uptime_ms, reads, read_latency,
            answered: true, commands: reads, writes: 0, errors: 0, cpu_us: 0,
            zookeeper_reads: 0, zookeeper_writes: 0,
        });
        record([1, 2, 3].map((number) => node(number, 1000, 50, [0, 50, 0, 0])), Date.now());
        record([
            node(1, 2000, 150, [0, 50, 100, 0]),
            node(2, 3000, 150, [0, 50, 0, 100]),
            node(3, 200, 70, [70, 0, 0, 0]),
            { node: 4, answered: false },
        ], Date.now());
        const { intervals } = samples.at(-1);
        return [rate(intervals, "reads"), ...[0.5, 1].map((q) => quantile(intervals, "read_latency", q))];
    })"""
    with Page() as page:
        page.do("goto", start_with_console(Members(1)))
        check_eq(page.do("evaluate", script), [150, 4, 8], "the rate, the median and the maximum")


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
