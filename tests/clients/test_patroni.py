#!/usr/bin/python3
"""Patroni manages two PostgreSQL servers, with Dougong in the place of ZooKeeper."""

import ctypes
import json
import logging
import os
import pwd
import signal
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from zookeeper_site import SECONDS, Ensemble
import psycopg2
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from lib import PR_SET_PDEATHSIG, Server, check_eq, free_port, long, run, wait_until

WATCHDOG_SECONDS = 600
SCOPE = "/service/shop"
# The ttl is the session's timeout. Patroni 4 takes none below 20 s.
TIMES = {"ttl": 20, "loop_wait": 1, "retry_timeout": 9}
# PostgreSQL refuses to run as root.
USER = pwd.getpwnam("nobody").pw_uid if os.geteuid() == 0 else os.geteuid()


class Patroni(Server):
    """`port` is that of its PostgreSQL."""

    def __init__(self, name: str, hosts: str) -> None:
        super().__init__("patroni")
        self.name = name
        self.hosts = hosts
        os.chown(self.data, USER, -1)

    def argv(self) -> list[str]:
        settings = {
            "scope": Path(SCOPE).name,
            "name": self.name,
            "zookeeper": {"hosts": self.hosts.split(",")},
            "restapi": {"listen": f"127.0.0.1:{free_port()}"},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": TIMES, "initdb": ["no-sync", {"locale": "C"}, {"auth": "trust"}]},
            "postgresql": {
                "listen": f"127.0.0.1:{self.port}",
                "bin_dir": str(max(Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent),
                "data_dir": f"{self.data}/data",
                "pgpass": f"{self.data}/pgpass",
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator"},
                },
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "parameters": {
                    "fsync": "off",
                    "shared_buffers": "16MB",
                    "unix_socket_directories": self.data,
                },
            },
        }
        path = Path(self.data, "patroni.yml")
        path.write_text(json.dumps(settings))
        return ["patroni", str(path)]

    def preexec(self) -> None:
        """PostgreSQL outlives a Patroni that is killed, so the test's death sends SIGTERM."""
        os.chdir(self.data)
        os.setuid(USER)
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)

    def kill(self) -> None:
        """Ends both at once, as the loss of their machine would."""
        if not self.is_running():
            return
        super().kill()
        lock = Path(self.data, "data/postmaster.pid")
        with suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(lock.read_text().split()[0])), signal.SIGQUIT)
            wait_until(lambda: not lock.exists(), SECONDS, "PostgreSQL ends")

    def query(self, text: str) -> Any:
        place = {"host": "127.0.0.1", "port": self.port, "user": "postgres"}
        with closing(psycopg2.connect(**place)) as connection, connection:
            cursor = connection.cursor()
            cursor.execute(text)
            return cursor.fetchone()[0] if cursor.description else None

    def await_answer(self, text: str, wanted: Any) -> None:
        def has_it() -> bool:
            time.sleep(0.2)  # Each connection costs a process.
            with suppress(psycopg2.Error):
                return self.query(text) == wanted
            return False

        wait_until(has_it, SECONDS, f"{self.name} answers {wanted} to {text}")


@long("src/ports/front/zookeeper/", "src/shard/znodes/")
def test_one_primary_while_nodes_die_and_another_when_it_dies() -> None:
    ensemble = Ensemble(groups=16)
    tree = KazooClient(ensemble.hosts, 40, command_retry={"max_tries": -1, "max_delay": 1})
    tree.start(SECONDS)
    primary, standby = (Patroni(name, ensemble.hosts) for name in ("first", "second"))

    def read(path: str) -> Any:
        """A member deletes and creates its znode when its state changes."""
        while True:
            with suppress(NoNodeError):
                return tree.retry(tree.get, SCOPE + path)
            wait_until(lambda: tree.retry(tree.exists, SCOPE + path), SECONDS, f"{path} exists")

    primary.spawn()
    leader = read("/leader")
    primary.query("CREATE TABLE orders (id serial)")
    started = primary.query("SELECT pg_postmaster_start_time()")
    standby.spawn()
    standby.await_answer("SELECT count(*) FROM orders", 0)
    session = read("/members/second")[1].ephemeralOwner
    orders = []

    def take_an_order() -> None:
        """Both report their positions in the log, which shows that they can write to the tree."""
        orders.append(primary.query("INSERT INTO orders DEFAULT VALUES RETURNING id"))
        position = primary.query("SELECT pg_current_wal_lsn() - '0/0'")

        def has_reported(name: str) -> bool:
            return json.loads(read(f"/members/{name}")[0]).get("xlog_location", 0) >= position

        wait_until(lambda: has_reported("first") and has_reported("second"), SECONDS, "the reports")
        check_eq(read("/leader"), leader, "the leader's znode")
        check_eq(primary.query("SELECT pg_postmaster_start_time()"), started, "the primary's start")
        check_eq(standby.query("SELECT pg_is_in_recovery()"), True, "the standby's recovery")

    ensemble.kill_each(take_an_order)
    take_an_order()

    primary.kill()
    standby.await_answer("SELECT pg_is_in_recovery()", False)
    name, stat = read("/leader")
    check_eq((name, stat.ephemeralOwner), (b"second", session), "the new leader and its session")
    check_eq(tree.retry(tree.get_children, f"{SCOPE}/members"), ["second"], "the members")
    orders.append(standby.query("INSERT INTO orders DEFAULT VALUES RETURNING id"))
    check_eq(standby.query("SELECT array_agg(id ORDER BY id) FROM orders"), orders, "the orders")
    tree.stop()


if __name__ == "__main__":
    logging.getLogger().addHandler(logging.NullHandler())
    run([test_one_primary_while_nodes_die_and_another_when_it_dies], WATCHDOG_SECONDS)
