#!/usr/bin/env python3
"""`redis-cli --rdb` gets a dump of one moment, which Redis loads."""

import os
import random
import subprocess
import threading
import time

import helpers  # noqa: F401
from cluster import Cluster
from lib import REDIS, Client, Server, check, check_eq, run, seed, temp_dir, wait_until

SECONDS = 60
WATCHDOG_SECONDS = 300
MIB = 1 << 20
ACCOUNTS = [f"account:{i}" for i in range(200)]
DUMPS_MAX = 4


def redis_cli(node, *words):
    argv = ["redis-cli", "-p", str(node.port), "--no-auth-warning", *words]
    return subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS, check=False)


def loaded(folder):
    return Server(REDIS, data=folder, redis_options=["--appendonly", "no"]).start()


def ask_for_dump(node):
    client = node.client(SECONDS)
    check_eq(client.call("REPLCONF", "capa", "eof", "rdb-only", 1), "OK", "REPLCONF")
    client.send(client.encode("SYNC"))
    return client


def first_line(client):
    """Newlines come while the dump is being prepared."""
    line = b""
    while not line.endswith(b"\r\n") and (byte := client.socket.recv(1)):
        line = (line + byte).lstrip(b"\n")
    return line.rstrip()


def transfer(node, is_over, made):
    rng = random.Random(seed() + node.number)
    with node.client() as client:
        while not is_over.is_set():
            payer, payee = rng.sample(ACCOUNTS, 2)
            client.pipeline([("MULTI",), ("DECRBY", payer, 7), ("INCRBY", payee, 7), ("EXEC",)])
            made.append(payer)


def test_accounts_add_up_amid_transfers():
    cluster = Cluster(groups=16).start()
    with cluster.nodes[0].client() as client:
        client.call("MSET", *[word for account in ACCOUNTS for word in (account, 100)])
        client.call("RPUSH", "long list", *range(20_000))
    is_over, made = threading.Event(), []
    threads = [threading.Thread(target=transfer, args=(n, is_over, made)) for n in cluster.nodes]
    try:
        for thread in threads:
            thread.start()
        for node in cluster.nodes:
            folder, before = temp_dir(), len(made)
            wait_until(lambda: len(made) > before + 20, SECONDS, "transfers")
            done = redis_cli(node, "--rdb", os.path.join(folder, "dump.rdb"))
            check_eq(done.returncode, 0, done.stderr)
            redis = loaded(folder)
            with redis.client() as client:
                balances = [int(balance) for balance in client.call("MGET", *ACCOUNTS)]
                check_eq(sum(balances), 100 * len(ACCOUNTS), "the sum of the accounts")
                check(set(balances) != {100}, "the dump has transfers")
                check_eq(client.call("LLEN", "long list"), 20_000, "the list")
            redis.stop()
    finally:
        is_over.set()
        for thread in threads:
            thread.join()
    cluster.stop_all()


def test_a_slow_reader_costs_no_memory():
    node = Server(node_options=["--cache-memory", "16mb"]).start()
    size = 48 * MIB
    with node.client() as client:
        for i in range(size // MIB):
            client.pipeline([("SET", f"{i}:{k}", os.urandom(MIB // 16)) for k in range(16)])
        reader = ask_for_dump(node)
        head = first_line(reader)
        check(head.startswith(b"$EOF:"), head)
        before, got, tail = node.memory_bytes("RssAnon"), 0, b""
        time.sleep(1)  # The writer could finish meanwhile, if nothing held it back.
        check(node.memory_bytes("RssAnon") < before + size // 4, "the node's memory")
        check_eq(client.call("SET", "k", 1), "OK", "a write meanwhile")
        while piece := reader.socket.recv(MIB):
            got, tail = got + len(piece), (tail + piece)[-40:]
        check(got > size and tail == head[5:], f"{got} bytes end in the mark")

        client.call("DEL", *[f"{i}:{k}" for i in range(12, size // MIB) for k in range(16)])
        readers = [ask_for_dump(node) for _ in range(DUMPS_MAX)]
        check(all(first_line(r).startswith(b"$EOF:") for r in readers), "as many as allowed")
        check(b"at most 4 dumps" in first_line(ask_for_dump(node)), "one more")
        readers.pop().close()
        wait_until(lambda: first_line(ask_for_dump(node))[:1] == b"$", SECONDS, "a place is free")
    check_eq(node.stop(), 0, "the exit status amid dumps")


def test_the_dump_needs_the_rights_of_a_backup():
    node = Server(node_options=["--requirepass", "secret"])
    node.password = "secret"
    path = os.path.join(temp_dir(), "dump.rdb")
    with node.start().client() as client:
        client.call("SET", "k", 1)
        client.call("ACL", "SETUSER", "app", "on", ">a", "~*", "+sync", "+replconf")
        client.call("ACL", "SETUSER", "plain", "on", ">a", "~*", "+@all", "-@admin")
    for login, error in ([], "NOAUTH"), (["app"], "NOPERM"), (["plain"], "NOPERM"):
        words = ["--user", *login, "--pass", "a"] if login else []
        done = redis_cli(node, *words, "--rdb", path)
        check(done.returncode != 0 and error in done.stderr, f"{login}: {done.stderr}")
    check_eq(redis_cli(node, "--pass", "secret", "--rdb", path).returncode, 0, "with the password")
    node.stop()


def test_refusals_are_clear():
    node = Server()
    node.environment = ["TMPDIR=/nonexistent"]
    with node.start().client() as client:
        for words in ["SYNC"], ["PSYNC", "?", -1], ["REPLCONF", "listening-port", 1]:
            check("no replication stream" in client.call(*words), f"{words} of a replica")
    check(b"set TMPDIR" in first_line(ask_for_dump(node)), "no place for the temporary file")
    with Client(node.port) as client:
        check_eq(client.call("PING"), "PONG", "the node serves")
    node.stop()


if __name__ == "__main__":
    run(
        [
            test_accounts_add_up_amid_transfers,
            test_a_slow_reader_costs_no_memory,
            test_the_dump_needs_the_rights_of_a_backup,
            test_refusals_are_clear,
        ],
        WATCHDOG_SECONDS,
    )
