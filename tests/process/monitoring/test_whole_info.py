#!/usr/bin/env python3
"""INFO describes what its client takes it for: all keys, and the whole server of a shared port."""

import os
import signal

import helpers  # noqa: F401
import siblings
from lib import check, check_eq, long, run, wait_until
from members import SETTLE_SECONDS, Members

WATCHDOG_SECONDS = 300
DATABASES = 16
COMMANDS = 500


def fields(client):
    lines = client.call("INFO", "everything").decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


@long("src/node/report/key_counts.")
def test_nodes_without_a_replica_list_its_keys():
    cluster = Members(5, 2).start()

    def all_list(wanted):
        lines = [node.call("INFO", "keyspace").count(b":keys=1,") for node in cluster.nodes]
        return lines == [wanted] * len(cluster.nodes)

    with cluster.nodes[0].client() as client:
        client.call("FLUSHALL")  # The start has written a key to each group.
        client.pipeline([c for db in range(DATABASES) for c in (("SELECT", db), ("SET", db, 1))])
        wait_until(lambda: all_list(DATABASES), SETTLE_SECONDS, "each node lists each database")
        cluster.nodes[-1].stop()
        cluster.nodes[-1].start()
        wait_until(lambda: all_list(DATABASES), SETTLE_SECONDS, "also after a restart")
        client.call("FLUSHALL")
        wait_until(lambda: all_list(0), SETTLE_SECONDS, "none after a flush")
    cluster.kill_all()


def test_the_counters_of_a_shared_port_never_fall():
    (server,) = siblings.start(siblings.servers([3]))
    seen = []

    def scrape():
        for _ in range(6):
            with server.client() as client:
                info = fields(client)
            seen.append((int(info["total_commands_processed"]), info.get("cmdstat_incr", "")))

    with server.client() as client:
        client.pipeline([("INCR", "n")] * COMMANDS)
        owner = int(fields(client)["process_id"])
    scrape()
    os.kill(owner, signal.SIGKILL)
    wait_until(lambda: len(server.pids()) > 3, SETTLE_SECONDS, "the sibling starts again")
    server.wait_serving(3)
    scrape()
    totals = [total for total, _ in seen]
    check_eq(totals, sorted(totals), "total_commands_processed")
    check(all(calls.startswith(f"calls={COMMANDS},") for _, calls in seen), seen)
    server.stop()


if __name__ == "__main__":
    run([test for name, test in globals().items() if name.startswith("test_")], WATCHDOG_SECONDS)
